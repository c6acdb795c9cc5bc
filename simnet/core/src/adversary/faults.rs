//! Injects faults into a run, preferably at a node whose state has just changed.

use super::node_set::NodeSet;
use super::run::Run;
use super::scheduler::{Chances, Cut, Delays, Scheduler, pick_percent};
use super::world::Packet;
use crate::node::NodeId;
use crate::node::random::{Chance, Random};

/// The probability that a fault strikes the node that has just taken a step, instead of a random server.
const STRIKE_ACTIVE_NODE: Chance = Chance::percent(70);

/// The probability that a lost message replaces one in a full sample of old messages.
const KEEP_LOST: Chance = Chance::percent(70);

#[derive(Clone, Copy, Debug)]
enum Fault {
    /// A partition leaves the victim with the smallest possible majority.
    BareMajority,
    /// A partition separates the victim and some clients from the rest.
    Isolate,
    /// All delays end.
    Heal,
    /// The victim restarts.
    Restart,
    /// All nodes, or a random subset, restart.
    RestartMany,
    /// Messages to the victim are held.
    HoldIncoming,
    /// The victim's messages to all other servers, or to some of them, are held.
    HoldOutgoing,
    /// One kind of message is held.
    HoldKind,
    /// The victim's syncs stop, or all syncs resume.
    SlowDisk,
    /// The timers of some nodes stop.
    StopTimers,
}

const FAULTS: [Fault; 10] = [
    Fault::BareMajority,
    Fault::Isolate,
    Fault::Heal,
    Fault::Restart,
    Fault::RestartMany,
    Fault::HoldIncoming,
    Fault::HoldOutgoing,
    Fault::HoldKind,
    Fault::SlowDisk,
    Fault::StopTimers,
];

/// A scheduler that also injects faults.
#[derive(Clone, Debug)]
pub(super) struct FaultyScheduler {
    scheduler: Scheduler,
    /// The faults of this run. The more often one is listed, the likelier it is.
    faults: Vec<Fault>,
    /// The probability of a fault after a step that has changed a node's state.
    after_change: Chance,
    /// The probability of a fault after any other step.
    otherwise: Chance,
}

impl FaultyScheduler {
    /// Samples the probabilities for one run, which starts with `delays`.
    pub fn sample(delays: Delays, random: &mut Random) -> Self {
        let mut faults = vec![Fault::BareMajority];
        for fault in FAULTS {
            let weight = *random.pick(&[0, 1, 1, 4]);
            faults.extend(std::iter::repeat_n(fault, weight));
        }
        FaultyScheduler {
            scheduler: Scheduler { chances: Chances::sample(random), delays },
            faults,
            after_change: pick_percent(random, &[3, 10, 30]),
            otherwise: Chance::millionths(*random.pick(&[5_000, 20_000, 50_000])),
        }
    }

    pub fn delays(&self) -> &Delays {
        &self.scheduler.delays
    }

    /// Takes one step, which a fault may follow. Returns the node that took it, if its state has changed.
    pub fn take_step(&mut self, run: &mut Run, random: &mut Random) -> Option<NodeId> {
        let taken = self.scheduler.take_step(run, random);
        let changed = match taken {
            Some(taken) if taken.outcome.has_changed => Some(taken.node),
            _ => None,
        };

        let chance = if changed.is_some() { self.after_change } else { self.otherwise };
        if random.happens(chance) {
            self.inject_fault(run, taken.map(|taken| taken.node), random);
        }
        changed
    }

    /// Injects a random fault. `active` is the node that has just taken a step.
    pub fn inject_fault(&mut self, run: &mut Run, active: Option<NodeId>, random: &mut Random) {
        let possible_victims = run.roles.servers.union(run.roles.may_crash);
        let victim = match active {
            Some(node) if possible_victims.contains(node) && random.happens(STRIKE_ACTIVE_NODE) => node,
            _ => possible_victims.pick(random).expect("a target has a server"),
        };
        let old_delays = self.scheduler.delays.clone();
        let fault = *random.pick(&self.faults);
        apply(fault, victim, run, &mut self.scheduler.delays, random);

        // In half of the cases, the messages that the previous fault has held are lost.
        if old_delays.cuts != self.scheduler.delays.cuts && random.happens(Chance::percent(50)) {
            lose_delayed_messages(run, &old_delays, random);
        }
    }
}

/// Removes the messages that `delays` holds from those in flight. Some of them are kept as old messages.
pub(super) fn lose_delayed_messages(run: &mut Run, delays: &Delays, random: &mut Random) {
    let lost: Vec<Packet> = run.in_flight.extract_if(.., |packet| delays.holds(packet)).collect();
    for packet in lost {
        run.keep_as_old(packet, KEEP_LOST, random);
    }
}

fn apply(fault: Fault, victim: NodeId, run: &mut Run, delays: &mut Delays, random: &mut Random) {
    let roles = run.roles;
    let only_victim = NodeSet::only(victim);
    match fault {
        Fault::BareMajority => {
            let majority = extend_to_majority(only_victim, roles.servers, roles.servers, random);
            // Three quarters of the clients are on the majority's side.
            let cut_off_clients = roles.clients().random_subset(random).random_subset(random);
            delays.partition(majority.union(roles.clients().without(cut_off_clients)), roles.all);
        }
        Fault::Isolate => delays.partition(roles.clients().random_subset(random).with(victim), roles.all),
        Fault::Heal => *delays = Delays::default(),
        Fault::Restart => run.restart(only_victim, random),
        Fault::RestartMany => run.restart(all_or_some(roles.all, random), random),
        Fault::HoldIncoming => delays.cuts = vec![Cut { from: roles.all, to: only_victim }],
        Fault::HoldOutgoing => {
            delays.cuts.retain(|cut| cut.from != only_victim);
            delays.cuts.push(Cut { from: only_victim, to: all_or_some(roles.servers, random) });
        }
        Fault::HoldKind if delays.held_kind.is_some() || run.in_flight.is_empty() => delays.held_kind = None,
        Fault::HoldKind => delays.held_kind = Some(random.pick(&run.in_flight).kind),
        Fault::SlowDisk if delays.slow_disks == NodeSet::EMPTY => delays.slow_disks = only_victim,
        Fault::SlowDisk => delays.slow_disks = NodeSet::EMPTY,
        // Halving the set twice selects a quarter of the nodes.
        Fault::StopTimers => delays.stopped_timers = roles.all.random_subset(random).random_subset(random),
    }
}

fn all_or_some(nodes: NodeSet, random: &mut Random) -> NodeSet {
    if random.happens(Chance::percent(50)) { nodes } else { nodes.random_subset(random) }
}

/// Adds random `candidates` to `nodes` until they include a majority of `servers`, or no candidate is left.
pub(super) fn extend_to_majority(
    mut nodes: NodeSet,
    candidates: NodeSet,
    servers: NodeSet,
    random: &mut Random,
) -> NodeSet {
    while nodes.intersection(servers).len() <= servers.len() / 2
        && let Some(node) = candidates.without(nodes).pick(random)
    {
        nodes = nodes.with(node);
    }
    nodes
}
