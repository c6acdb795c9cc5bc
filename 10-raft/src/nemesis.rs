//! A nemesis, in Jepsen's sense, that partitions or crashes one leader after another at the worst moments.
//! Provided code.
//!
//! Faults at random times rarely make logs diverge as in the paper's Figures 7 and 8, so storms add these
//! targeted ones.

use crate::member::{Member, Role};
use crate::node::Node;
use crate::progress::Leadership;
use crate::setup::{self, Roles, member};
use crate::store::Store;
use simnet::fault::Late;
use simnet::random::Purpose;
use simnet::storage::DiskOutcome;
use simnet::{Fault, NodeId, Random, RandomSource, Sim};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

/// A state of the leader in which the nemesis (the fault injector) crashes or partitions it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trigger {
    /// No other member has the leader's last entry.
    UnreplicatedEntry,
    /// A majority has an entry of an earlier term but none of the current term, as in the paper's Figure 8
    /// (c). If that does not occur, the fault is injected once the leader's no-op entry is committed.
    OldEntryOnMajority,
    /// The leader's no-op entry is committed, and no other member has its last entry.
    UnreplicatedAfterCommit,
}

/// Partitions or crashes up to 9 successive leaders. At most a minority is affected at once, and the last
/// faults are still active on return.
pub fn depose(roles: &Roles, sim: &mut Sim<Node<Store>>) {
    let random = &mut Random::new(sim.seed(), Purpose::Placement);
    let timeout = 4 * Duration::from(roles.election);
    let max_faulty = (roles.members as usize).saturating_sub(1) / 2;
    if max_faulty == 0 {
        return;
    }

    let mut faulty = VecDeque::new();
    let mut term = 0;
    for _ in 0..random.between(3..10) {
        let faulty_nodes: Vec<NodeId> = faulty.iter().map(|(node, _)| *node).collect();
        let trigger = *random.pick(&[
            Trigger::UnreplicatedEntry,
            Trigger::UnreplicatedEntry,
            Trigger::OldEntryOnMajority,
            Trigger::UnreplicatedAfterCommit,
        ]);
        sim.run_until(timeout, |sim| {
            leader(sim, &faulty_nodes, term).is_some_and(|node| trigger.has_occurred(node, sim))
        });
        let Some(node) = leader(sim, &faulty_nodes, term) else { continue };
        if let Some(member) = member(sim, node) {
            term = member.term;
        }

        // Choose whether the messages that the fault blocks are dropped, or are delivered late when it ends.
        let late = *random.pick(&[Late::Never, Late::Never, Late::InOrder, Late::Shuffled]);
        let fault = choose_fault(roles, node, sim, random);
        let new_fault = sim.begin_late(fault, late);
        if faulty.len() == max_faulty
            && let Some((_, oldest_fault)) = faulty.pop_front()
        {
            sim.end(oldest_fault);
        }
        faulty.push_back((node, new_fault));
    }
}

/// Combines membership changes with elections and snapshots, for up to 7 changes.
///
/// One node is isolated until the leader has appended a configuration entry and may have replicated it. The
/// leader then crashes, or is partitioned together with its learners and some other nodes. The isolated node
/// returns for the election that follows, and may need a snapshot to learn the configuration.
pub(crate) fn interrupt_changes(roles: &Roles, sim: &mut Sim<Node<Store>>, random: &mut Random) {
    let timeout = 4 * Duration::from(roles.election);
    for _ in 0..random.between(2..8) {
        let lagging = NodeId(random.below((roles.members + roles.spares).into()) as u32);
        let isolation = sim.begin(Fault::Isolate { node: sim.name(lagging).into() });
        sim.run_until(timeout, |sim| uncommitted_change(roles, sim).is_some());
        let change = uncommitted_change(roles, sim);
        sim.run_for(Duration::from_micros(*random.pick(&[0, 2_000, 10_000, 50_000])));
        sim.end(isolation);

        let Some(UncommittedChange { leader: node, term, learners }) = change else { continue };
        let fault = if random.below(3) == 0 {
            choose_fault(roles, node, sim, random)
        } else {
            cut_off(sim, &mut |other| other == node || learners.contains(&other) || random.below(5) == 0)
        };
        let fault = sim.begin_late(fault, *random.pick(&[Late::Never, Late::InOrder, Late::Shuffled]));
        sim.run_until(timeout, |sim| leader(sim, &[node], term).is_some());
        sim.run_for(Duration::from(roles.heartbeat) * random.below(4) as u32);
        sim.end(fault);
    }
}

/// A configuration entry that a leader has appended and not committed.
struct UncommittedChange {
    leader: NodeId,
    term: u64,
    learners: BTreeSet<NodeId>,
}

fn uncommitted_change(roles: &Roles, sim: &Sim<Node<Store>>) -> Option<UncommittedChange> {
    for node in roles.members() {
        if let Some(member) = member(sim, node)
            && member.leads()
            && member.log.config_index() > member.commit
        {
            let learners = member.log.config().learners.clone();
            return Some(UncommittedChange { leader: node, term: member.term, learners });
        }
    }
    None
}

/// Chooses a fault for the leader `node`: a crash, or a partition together with some of the clients.
fn choose_fault(roles: &Roles, node: NodeId, sim: &Sim<Node<Store>>, random: &mut Random) -> Fault {
    if !roles.volatile && random.below(3) == 0 {
        return Fault::Crash { node: sim.name(node).into(), disk: DiskOutcome::LoseUnsynced };
    }
    let with_all_clients = random.below(2) == 0;
    cut_off(sim, &mut |other| {
        let is_client = other.0 >= roles.members + roles.spares;
        other == node || (is_client && (with_all_clients || random.below(3) == 0))
    })
}

/// Returns a partition between the nodes for which `apart` is true and all others.
pub(crate) fn cut_off(sim: &Sim<Node<Store>>, apart: &mut dyn FnMut(NodeId) -> bool) -> Fault {
    let (with, others) = sim.nodes().partition(|node| apart(*node));
    let side = |nodes: Vec<NodeId>| nodes.into_iter().map(|node| sim.name(node).into()).collect();
    Fault::Partition { sides: vec![side(with), side(others)] }
}

/// Returns a leader of a term after `term` that is not in `faulty_nodes`.
fn leader(sim: &Sim<Node<Store>>, faulty_nodes: &[NodeId], term: u64) -> Option<NodeId> {
    let leads = |node: &NodeId| member(sim, *node).is_some_and(|member| member.leads() && member.term > term);
    sim.nodes().find(|node| leads(node) && !faulty_nodes.contains(node))
}

impl Trigger {
    fn has_occurred(self, leader: NodeId, sim: &Sim<Node<Store>>) -> bool {
        let Some(member) = member(sim, leader) else { return false };
        let Role::Leader(lead) = &member.role else { return false };
        let mut others =
            sim.nodes().filter(|node| *node != leader).filter_map(|node| setup::member(sim, node));
        let has_committed_noop = member.commit >= lead.first;
        match self {
            Trigger::UnreplicatedAfterCommit if !has_committed_noop => false,
            Trigger::UnreplicatedEntry | Trigger::UnreplicatedAfterCommit => {
                let last = member.log.last();
                last.index > member.commit
                    && !others.any(|other| other.log.term_at(last.index) == Some(last.term))
            }
            Trigger::OldEntryOnMajority if has_committed_noop => true,
            Trigger::OldEntryOnMajority => {
                let known_commit = others.map(|other| other.commit).max().unwrap_or_default();
                (known_commit + 1..lead.first).contains(&index_on_majority(member, lead))
            }
        }
    }
}

/// Returns the highest index that a majority has stored, as far as `leader` knows. This does not use
/// `reached_by_majority`, because that is one of the tasks.
fn index_on_majority(leader: &Member<Store>, lead: &Leadership<Store>) -> u64 {
    let mut matched = Vec::new();
    for voter in &leader.log.config().voters {
        match lead.peers.get(voter) {
            Some(peer) => matched.push(peer.matched),
            // This voter is the leader itself.
            None => matched.push(leader.log.last().index),
        }
    }
    matched.sort_unstable();
    // In ascending order, the lower median and the values after it belong to a majority.
    let lower_median = matched.len().saturating_sub(1) / 2;
    matched.get(lower_median).copied().unwrap_or_default()
}
