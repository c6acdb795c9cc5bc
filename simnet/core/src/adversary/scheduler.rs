//! Chooses the next step of a run at random: a delivery, a sync or a timer.

use super::node_set::NodeSet;
use super::run::Run;
use super::world::{Outcome, Packet};
use crate::node::NodeId;
use crate::node::random::{Chance, Random};

/// Random messages are lost while more than this many are in flight, so that a backlog cannot stall the run.
const MAX_IN_FLIGHT: usize = 64;
/// The maximum number of timers that fire in a row at one node. Some designs count ticks until a timeout.
const MAX_TICKS: usize = 40;

/// The probability that a delivered message replaces one in a full sample of old messages.
const KEEP_DELIVERED: Chance = Chance::percent(20);

/// The probabilities with which the scheduler deviates from a reliable, first-in, first-out network.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Chances {
    /// A random message or sync is next, instead of the oldest.
    pub reorder: Chance,
    /// A timer fires although a message or a sync could be next.
    pub timer: Chance,
    /// The timer of a random node fires, instead of the earliest of all.
    pub random_timer: Chance,
    /// A client's timer fires if it is due, which usually starts or repeats a request.
    pub request: Chance,
    /// The message that is next is lost.
    pub loss: Chance,
    /// An old message arrives.
    pub old_message: Chance,
    /// A leader whose state has just changed receives the messages that were [held](super::held) for it.
    pub held_messages: Chance,
}

impl Chances {
    /// Samples the probabilities for one run. As in swarm testing, each is zero or extreme in some runs.
    pub fn sample(random: &mut Random) -> Self {
        Chances {
            reorder: pick_percent(random, &[0, 20, 100]),
            timer: pick_percent(random, &[0, 1, 5]),
            random_timer: pick_percent(random, &[10, 40, 90]),
            request: pick_percent(random, &[2, 10, 30]),
            loss: pick_percent(random, &[0, 0, 3, 15]),
            old_message: pick_percent(random, &[0, 2, 10]),
            held_messages: pick_percent(random, &[0, 0, 30]),
        }
    }
}

/// Returns one of `percentages` as a probability.
pub(super) fn pick_percent(random: &mut Random, percentages: &[u32]) -> Chance {
    Chance::percent(*random.pick(percentages))
}

/// The links from each node of one set to each node of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cut {
    pub from: NodeSet,
    pub to: NodeSet,
}

/// The faults that currently delay steps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Delays {
    /// The links whose messages are held.
    pub cuts: Vec<Cut>,
    /// Messages of this kind are held.
    pub held_kind: Option<&'static str>,
    /// The nodes whose syncs do not complete.
    pub slow_disks: NodeSet,
    /// The nodes whose timers do not fire.
    pub stopped_timers: NodeSet,
    /// A node whose timers usually fire before those of all others.
    pub first_to_time_out: Option<NodeId>,
}

impl Delays {
    /// Replaces the cuts with a partition between `side` and the rest of `all`.
    pub fn partition(&mut self, side: NodeSet, all: NodeSet) {
        let rest = all.without(side);
        self.cuts = vec![Cut { from: side, to: rest }, Cut { from: rest, to: side }];
    }

    pub fn holds(&self, packet: &Packet) -> bool {
        self.held_kind == Some(packet.kind)
            || self.cuts.iter().any(|cut| cut.from.contains(packet.from) && cut.to.contains(packet.to))
    }
}

/// A step that has been taken.
#[derive(Clone, Copy, Debug)]
pub(super) struct Taken {
    pub node: NodeId,
    pub outcome: Outcome,
}

/// A step that is possible without waiting.
#[derive(Clone, Copy)]
enum Ready {
    Sync(NodeId),
    /// The message with this index in [`Run::in_flight`].
    Message(usize),
}

/// Takes random steps.
#[derive(Clone, Debug, Default)]
pub(super) struct Scheduler {
    pub chances: Chances,
    pub delays: Delays,
}

impl Scheduler {
    /// Takes up to `steps` steps.
    pub fn take_steps(&self, run: &mut Run, steps: usize, random: &mut Random) {
        for _ in 0..steps {
            self.take_step(run, random);
        }
    }

    /// Takes one step, which held messages may follow.
    /// Returns `None` if no step was possible, or if a message was lost instead.
    pub fn take_step(&self, run: &mut Run, random: &mut Random) -> Option<Taken> {
        let taken = self.take_ordinary_step(run, random)?;
        if taken.outcome.has_changed && random.happens(self.chances.held_messages) {
            for packet in run.held.released_to(taken.node) {
                run.deliver(&packet);
            }
        }
        Some(taken)
    }

    /// Loses random messages beyond [`MAX_IN_FLIGHT`], and takes one step.
    fn take_ordinary_step(&self, run: &mut Run, random: &mut Random) -> Option<Taken> {
        while run.in_flight.len() > MAX_IN_FLIGHT {
            run.in_flight.remove(random.between(0..run.in_flight.len() as u64) as usize);
        }
        if !run.old.is_empty() && random.happens(self.chances.old_message) {
            let packet = random.pick(&run.old).clone();
            return Some(Taken { node: packet.to, outcome: run.deliver(&packet) });
        }
        if random.happens(self.chances.request)
            && let Some(client) = self.clients_with_due_timer(run).pick(random)
        {
            return Some(Taken { node: client, outcome: run.fire_timer(client) });
        }

        let ready = self.choose_ready(run, random);
        match ready {
            None => self.fire_timer(run, random),
            Some(_) if random.happens(self.chances.timer) => self.fire_timer(run, random),
            Some(Ready::Sync(node)) => Some(Taken { node, outcome: run.complete_sync(node) }),
            Some(Ready::Message(index)) => self.deliver_or_lose(run, index, random),
        }
    }

    /// Iterates over the syncs that can complete, and then over the messages that can arrive, oldest first.
    fn ready<'a>(&'a self, run: &'a Run) -> impl Iterator<Item = Ready> + 'a {
        let syncs = run.roles.all.without(self.delays.slow_disks).iter();
        let syncs = syncs.filter(|node| run.world.is_syncing(*node)).map(Ready::Sync);
        let messages = (0..run.in_flight.len()).filter(|index| !self.delays.holds(&run.in_flight[*index]));
        syncs.chain(messages.map(Ready::Message))
    }

    fn choose_ready(&self, run: &Run, random: &mut Random) -> Option<Ready> {
        if !random.happens(self.chances.reorder) {
            return self.ready(run).next();
        }
        let count = self.ready(run).count();
        self.ready(run).nth(random.between(0..count as u64) as usize)
    }

    fn deliver_or_lose(&self, run: &mut Run, index: usize, random: &mut Random) -> Option<Taken> {
        let packet = run.in_flight.remove(index);
        let taken = if random.happens(self.chances.loss) {
            None
        } else {
            Some(Taken { node: packet.to, outcome: run.deliver(&packet) })
        };
        run.keep_as_old(packet, KEEP_DELIVERED, random);
        taken
    }

    fn clients_with_due_timer(&self, run: &Run) -> NodeSet {
        let now = run.next_step_time();
        let clients = run.roles.clients().without(self.delays.stopped_timers).iter();
        clients.filter(|client| run.next_timer(*client).is_some_and(|due| due <= now)).collect()
    }

    /// Chooses the node whose timer fires next. The due timers of clients are left to [`Chances::request`],
    /// because clients would otherwise never be idle.
    fn choose_timer(&self, run: &Run, random: &mut Random) -> Option<NodeId> {
        if let Some(node) = self.delays.first_to_time_out
            && random.happens(Chance::percent(75))
            && run.next_timer(node).is_some()
        {
            return Some(node);
        }
        let running = run.roles.all.without(self.delays.stopped_timers);
        if random.happens(self.chances.random_timer) {
            let with_timer: NodeSet = running.iter().filter(|node| run.next_timer(*node).is_some()).collect();
            return with_timer.pick(random);
        }
        let candidates = running.without(self.clients_with_due_timer(run)).iter();
        let timers = candidates.filter_map(|node| Some((node, run.next_timer(node)?)));
        let (earliest, _) = timers.min_by_key(|(_, due)| *due)?;
        Some(earliest)
    }

    /// Fires the timers of one node until one of them has a visible effect.
    fn fire_timer(&self, run: &mut Run, random: &mut Random) -> Option<Taken> {
        let Some(node) = self.choose_timer(run, random) else {
            run.idle();
            return None;
        };
        let initially_in_flight = run.in_flight.len();
        let mut outcome = run.fire_timer(node);
        for _ in 1..MAX_TICKS {
            let has_sent = run.in_flight.len() > initially_in_flight;
            if outcome.has_changed || has_sent || run.world.is_syncing(node) {
                break;
            }
            outcome = run.fire_timer(node);
        }
        Some(Taken { node, outcome })
    }
}
