//! The adversarial search of the graded tests and of `cargo course search 13`. Provided code.
//!
//! [`simnet::adversary`] explains the method. This module only chooses the clusters, and classifies their states.

use crate::interface::{Design, Digest, Slot, Status};
use crate::node::Observed;
use crate::setup::{Lab, Roles};
use crate::workload::Workload;
use simnet::adversary::Adversary;
use simnet::campaign::TestId;
use simnet::delay::Micros;
use simnet::lab::Setup;
use simnet::random::Purpose;
use simnet::{NodeId, Nodes, Random, TraceHash};
use std::collections::BTreeSet;
use std::hash::Hash;

/// The number of slots on each side of the last decision that the class of a state describes.
const NEARBY_SLOTS: u64 = 2;

/// What a search requires of a design. Each scope includes the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Scope {
    /// Part B: network faults and late timers.
    Network,
    /// Part C: crashes and restarts.
    Crashes,
    /// Part D: clients that share a key, whose history must be linearizable.
    Clients,
    /// Part E: frequent snapshots.
    Snapshots,
}

/// Searches `events` events for a safety violation of the design `D`.
///
/// # Panics
/// Panics with a shrunk counterexample if it finds one.
pub fn search<D: Design>(test: TestId, scope: Scope, events: u64) {
    Adversary::new(test).events(events).run(|seed| {
        // Without the scope, the tests of all parts would search clusters of the same sizes.
        let salt = (scope as u64) << 32;
        let random = &mut Random::new(seed ^ salt, Purpose::Swarm);
        Lab::<D>::new(cluster(scope, random)).target()
    });
}

/// Generates a cluster for one seed of the search.
pub(crate) fn cluster(scope: Scope, random: &mut Random) -> Roles {
    // A wrong majority of an even number shows within a few steps, so those sizes need only a few seeds.
    let mut roles = Roles::new(*random.pick(&[2, 3, 3, 3, 3, 4, 5, 5, 5, 5]), 3);
    roles.workload_seed = random.bits();
    // The adversary decides when a client continues.
    roles.think_time = Micros(0);
    roles.crashes = scope >= Scope::Crashes;
    if scope >= Scope::Clients {
        roles.workload = *random.pick(&[Workload::Mixed, Workload::OneReader]);
        roles.keys = 1;
    }
    if scope >= Scope::Snapshots {
        roles.snapshot_every = *random.pick(&[2, 2, 3]);
    }
    roles
}

/// How one slot of a server relates to the other servers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Relation {
    /// The slot is decided or compacted, or no server has decided it and it is empty.
    Ordinary,
    /// The slot is empty, although another server has applied it.
    Missing,
    /// The slot is empty, although another server has compacted it.
    MissingAndCompacted,
    /// The server has accepted a value in a later epoch than it reports.
    AheadOfEpoch,
    /// The server has accepted a value that no server has decided.
    Undecided,
    /// The value is undecided, and another server has accepted a different one in a later epoch.
    UndecidedAndOutranked,
    /// The server has accepted the value that another has decided.
    Winning,
    /// The value is decided, but another server has accepted a different one in a later epoch.
    WinningAndOutranked,
    /// The server has accepted a value, but another has decided a different one.
    Losing,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Role {
    Follower,
    /// The server acts as a leader, although another has joined a later epoch.
    DeposedLeader,
    Leader,
}

/// A running server.
struct Server<'a, D> {
    node: &'a Observed<D>,
    status: Status<'a>,
}

/// Classifies a state for the novelty search: by the relations that hold for some server near the last decision,
/// and by the number of leaders.
pub(crate) fn features<D: Design>(nodes: &dyn Nodes<Observed<D>>) -> u64 {
    let running = (0..nodes.count() as u32).filter_map(|id| nodes.process(NodeId(id)));
    let servers: Vec<Server<'_, D>> =
        running.filter_map(|node| Some(Server { node, status: node.status()? })).collect();
    let applied = servers.iter().map(|server| server.status.applied).max().unwrap_or(0);
    let latest_epoch = servers.iter().map(|server| server.status.epoch).max().unwrap_or(0);

    let mut relations = BTreeSet::new();
    for index in applied.saturating_sub(NEARBY_SLOTS) + 1..=applied + NEARBY_SLOTS {
        let slots: Vec<Slot> = servers.iter().map(|server| server.node.slot(index)).collect();
        for (server, slot) in servers.iter().zip(&slots) {
            let role = match server.status.leads {
                None => Role::Follower,
                Some(epoch) if epoch < latest_epoch => Role::DeposedLeader,
                Some(_) => Role::Leader,
            };
            let is_applied_somewhere = index <= applied;
            relations.insert((role, relation(*slot, server.status.epoch, &slots, is_applied_somewhere)));
        }
    }

    let leaders = servers.iter().filter(|server| server.status.leads.is_some()).count();
    let mut class = TraceHash::default();
    (relations, leaders.min(3)).hash(&mut class);
    class.value()
}

/// Compares `slot`, at a server in `epoch`, with the same slot at `all` servers.
fn relation(slot: Slot, epoch: u64, all: &[Slot], is_applied_somewhere: bool) -> Relation {
    match slot {
        Slot::Empty if all.contains(&Slot::Compacted) => Relation::MissingAndCompacted,
        Slot::Empty if is_applied_somewhere => Relation::Missing,
        Slot::Accepted { epoch: accepted, .. } if accepted > epoch => Relation::AheadOfEpoch,
        Slot::Accepted { epoch: accepted, value } => relation_of_accepted(value, accepted, all),
        Slot::Empty | Slot::Decided(_) | Slot::Compacted => Relation::Ordinary,
    }
}

fn relation_of_accepted(value: Digest, epoch: u64, all: &[Slot]) -> Relation {
    let mut decided = None;
    let mut is_outranked = false;
    for other in all {
        match *other {
            Slot::Decided(other) => decided = Some(other),
            Slot::Accepted { epoch: later, value: other } if later > epoch && other != value => {
                is_outranked = true;
            }
            _ => {}
        }
    }

    match decided {
        None if is_outranked => Relation::UndecidedAndOutranked,
        None => Relation::Undecided,
        Some(decided) if decided != value => Relation::Losing,
        Some(_) if is_outranked => Relation::WinningAndOutranked,
        Some(_) => Relation::Winning,
    }
}
