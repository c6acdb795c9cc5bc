//! Applies `--delay` and the [rules of faults](super::fault_rules) to the messages that a node sends. This module
//! does no I/O.
//!
//! **Invariant:** a node applies network faults only here. It bypasses the outbox if it has neither a fault nor
//! `--delay`.
//!
//! Each message waits in one queue until it is due. A cut holds a message by making it due at the cut's end.

use super::fault_rules::{Effect, FaultReport, NEVER, Rule};
use crate::local::wire::frame::Envelope;
use crate::local::wire::transport::{QUEUE, QUEUE_BYTES};
use simnet_core::NodeId;
use simnet_core::delay::Delay;
use simnet_core::fault::Late;
use simnet_core::random::{Purpose, Random};
use simnet_core::trace::Name;
use std::collections::{BTreeMap, BTreeSet};

/// The cause in the trace of a message that did not fit in the queue.
const OVERFLOW: &str = "the send queue is full";

/// A message on its way to the transport.
#[derive(Debug)]
pub(super) struct Outgoing {
    pub to: NodeId,
    pub name: &'static str,
    pub envelope: Envelope,
}

/// A message that will never be sent.
#[derive(Debug)]
pub(super) struct Dropped {
    pub message: Outgoing,
    pub why: Name,
}

/// A message's place in the queue.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    due_us: u64,
    /// A random number for messages that are to be shuffled, and otherwise 0.
    rank: u64,
    /// Message IDs increase, so messages that are due together stay in order.
    id: u64,
}

/// The messages that wait for one receiver.
#[derive(Clone, Default)]
struct Backlog {
    messages: usize,
    bytes: usize,
    /// When the latest message was first due. On a stream, no later one is due before it.
    last_due_us: u64,
}

pub(super) struct Outbox {
    delay: Delay,
    /// Whether the transport retransmits messages and keeps their order.
    is_stream: bool,
    random: Random,
    rules: Vec<Rule>,
    queue: BTreeMap<Position, Outgoing>,
    /// Indexed by the receiver's ID.
    backlogs: Vec<Backlog>,
    /// Everything that was ever added to `reports`, or `None` if no driver has sent rules.
    reported: Option<BTreeSet<FaultReport>>,
    /// What the caller has yet to send to the driver.
    pub reports: Vec<FaultReport>,
    /// What the caller has yet to record in the trace.
    pub dropped: Vec<Dropped>,
}

impl Outbox {
    pub fn new(nodes: usize, delay: Delay, is_stream: bool, seed: u64) -> Self {
        Outbox {
            delay,
            is_stream,
            random: Random::new(seed, Purpose::Faults),
            rules: Vec::new(),
            queue: BTreeMap::new(),
            backlogs: vec![Backlog::default(); nodes],
            reported: None,
            reports: Vec::new(),
            dropped: Vec::new(),
        }
    }

    /// Returns whether every message would leave at once, so that the caller can bypass the outbox.
    pub fn is_transparent(&self) -> bool {
        self.rules.is_empty() && self.delay == Delay::NONE
    }

    pub fn add_rules(&mut self, mut rules: Vec<Rule>, now_us: u64) {
        self.reported.get_or_insert_default();
        rules.sort_by_key(|rule| rule.from_us);
        for rule in rules {
            // As in the simulation, pausing a paused node has no effect.
            if rule.effect == Effect::Pause && self.paused_until(rule.from_us).is_some() {
                continue;
            }
            if rule.from_us < now_us {
                self.report(FaultReport::BeganLate { fault: rule.fault, at_us: now_us });
            }
            self.rules.push(rule);
        }
    }

    /// Returns the end of the pause that is active at `at_us`, if there is one.
    pub fn paused_until(&self, at_us: u64) -> Option<u64> {
        let pause = self.rules.iter().find(|rule| rule.effect == Effect::Pause && rule.is_active(at_us))?;
        Some(pause.until_us)
    }

    /// Takes a message that the process sends at `now_us`.
    pub fn push(&mut self, message: Outgoing, now_us: u64) {
        let mut due_us = now_us.saturating_add(self.delay.sample_us(&mut self.random));
        for index in 0..self.rules.len() {
            let rule = &self.rules[index];
            if !rule.applies(message.to, now_us) {
                continue;
            }
            match &rule.effect {
                Effect::Drop { message: name, chance } => {
                    let is_named = name.as_deref().is_none_or(|name| name == message.name);
                    if is_named && self.random.happens(*chance) {
                        return self.block(message, index);
                    }
                }
                Effect::Cut if !self.is_stream => return self.block(message, index),
                Effect::Slow { by_us } => {
                    due_us = due_us.saturating_add(*by_us);
                    self.report(FaultReport::TookEffect { fault: rule.fault });
                }
                // On a stream, the message must first queue behind the earlier ones.
                Effect::Cut | Effect::Pause => {}
            }
        }

        if self.is_stream {
            let backlog = &mut self.backlogs[message.to.index()];
            due_us = due_us.max(backlog.last_due_us);
            backlog.last_due_us = due_us;
        }
        self.enqueue(Position { due_us, rank: 0, id: message.envelope.id }, message);
    }

    /// Returns the next message that may leave at `now_us`.
    pub fn pop(&mut self, now_us: u64) -> Option<Outgoing> {
        while self.next_due_us()? <= now_us {
            let (Position { due_us, .. }, message) = self.queue.pop_first()?;
            let backlog = &mut self.backlogs[message.to.index()];
            backlog.messages -= 1;
            backlog.bytes -= message.envelope.message.len();

            // With the current time instead of `due_us`, a node that wakes late would let this message overtake
            // those that the cut already holds.
            let is_cutting = |rule: &Rule| rule.effect == Effect::Cut && rule.applies(message.to, due_us);
            match self.rules.iter().position(is_cutting) {
                Some(cut) => self.block(message, cut),
                None => return Some(message),
            }
        }
        None
    }

    /// Returns when to call [`Outbox::pop`] next.
    pub fn next_due_us(&self) -> Option<u64> {
        self.queue.first_key_value().map(|(position, _)| position.due_us)
    }

    /// Queues `report` for the driver, unless it has been sent before.
    pub fn report(&mut self, report: FaultReport) {
        if let Some(reported) = &mut self.reported
            && reported.insert(report)
        {
            self.reports.push(report);
        }
    }

    /// Holds `message` until the rule with this index ends, or drops it.
    fn block(&mut self, message: Outgoing, index: usize) {
        self.report(FaultReport::TookEffect { fault: self.rules[index].fault });
        let rule = &self.rules[index];
        let late = if self.is_stream && rule.effect == Effect::Cut { Late::InOrder } else { rule.late };
        if late == Late::Never || rule.until_us == NEVER {
            self.dropped.push(Dropped { message, why: rule.kind.clone() });
            return;
        }

        let rank = if late == Late::Shuffled { self.random.bits() } else { 0 };
        self.enqueue(Position { due_us: rule.until_us, rank, id: message.envelope.id }, message);
    }

    fn enqueue(&mut self, position: Position, message: Outgoing) {
        let backlog = &mut self.backlogs[message.to.index()];
        let bytes = backlog.bytes + message.envelope.message.len();
        // `--delay` alone never drops a message.
        if !self.rules.is_empty() && (backlog.messages >= QUEUE || bytes > QUEUE_BYTES) {
            self.report(FaultReport::Overflowed { to: message.to });
            self.dropped.push(Dropped { message, why: OVERFLOW.into() });
            return;
        }

        backlog.messages += 1;
        backlog.bytes = bytes;
        self.queue.insert(position, message);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use simnet_core::random::Chance;
    use std::ops::Range;

    const PEER: NodeId = NodeId(1);

    fn rule(effect: Effect, during: Range<u64>) -> Rule {
        let Range { start: from_us, end: until_us } = during;
        Rule {
            fault: 0,
            kind: "test".into(),
            from_us,
            until_us,
            receivers: vec![PEER],
            effect,
            late: Late::Never,
        }
    }

    fn stream(rules: Vec<Rule>) -> Outbox {
        let mut outbox = Outbox::new(3, Delay::NONE, true, 7);
        outbox.add_rules(rules, 0);
        outbox
    }

    fn datagrams(rules: Vec<Rule>) -> Outbox {
        Outbox { is_stream: false, ..stream(rules) }
    }

    fn ping(id: u64, bytes: usize) -> Outgoing {
        let envelope = Envelope { from: NodeId(0), id, clock: Vec::new(), message: vec![0; bytes] };
        Outgoing { to: PEER, name: "Ping", envelope }
    }

    /// Sends a message at each of `times`, with that time as its ID.
    fn send(outbox: &mut Outbox, times: impl IntoIterator<Item = u64>) {
        for at_us in times {
            outbox.push(ping(at_us, 1), at_us);
        }
    }

    fn released(outbox: &mut Outbox, now_us: u64) -> Vec<u64> {
        std::iter::from_fn(|| outbox.pop(now_us)).map(|message| message.envelope.id).collect()
    }

    #[test]
    fn overlapping_cuts_keep_a_stream_in_order() {
        let slow = rule(Effect::Slow { by_us: 8 }, 5..6);
        let mut outbox = stream(vec![rule(Effect::Cut, 10..20), rule(Effect::Cut, 15..30), slow]);

        send(&mut outbox, [1, 5, 7, 12]);
        outbox.push(Outgoing { to: NodeId(2), ..ping(13, 1) }, 13);
        assert_eq!(released(&mut outbox, 25), [1, 13]);

        send(&mut outbox, [26, 31]);
        assert_eq!(released(&mut outbox, 31), [5, 7, 12, 26, 31]);
    }

    #[test]
    fn cut_datagrams_follow_late() {
        let after_cut = |late| {
            let mut outbox = datagrams(vec![Rule { late, ..rule(Effect::Cut, 0..20) }]);
            send(&mut outbox, 0..20);
            assert_eq!(released(&mut outbox, 19), [0; 0]);
            released(&mut outbox, 20)
        };

        assert_eq!(after_cut(Late::Never), [0; 0]);
        assert_eq!(after_cut(Late::InOrder), Vec::from_iter(0..20));
        let shuffled = after_cut(Late::Shuffled);
        assert!(shuffled.len() == 20 && !shuffled.is_sorted(), "{shuffled:?}");
    }

    #[test]
    fn only_datagrams_overtake_a_slowed_message() {
        let rules = vec![rule(Effect::Slow { by_us: 50 }, 0..5); 2];
        for (mut outbox, early) in [(stream(rules.clone()), 0), (datagrams(rules), 1)] {
            send(&mut outbox, [1, 6]);

            assert_eq!(released(&mut outbox, 100).len(), early);
            assert_eq!(released(&mut outbox, 101)[0], 1);
        }
    }

    #[test]
    fn filter_drops_its_share_of_one_type() {
        let filter = |name: &str, chance| rule(Effect::Drop { message: Some(name.into()), chance }, 0..NEVER);
        let mut outbox = stream(vec![filter("Pong", Chance::ALWAYS), filter("Ping", Chance::percent(25))]);

        send(&mut outbox, 0..4_000);

        assert!((900..1_100).contains(&outbox.dropped.len()), "{} dropped", outbox.dropped.len());
        assert_eq!(released(&mut outbox, 4_000).len() + outbox.dropped.len(), 4_000);
    }

    #[test]
    fn overflow_drops_the_newest_and_is_reported_once() {
        for (bytes, capacity) in [(1, QUEUE as u64), (QUEUE_BYTES / 4, 4)] {
            let mut outbox = stream(vec![rule(Effect::Cut, 0..10)]);

            for id in 0..capacity + 2 {
                outbox.push(ping(id, bytes), 1);
                assert!(outbox.pop(1).is_none());
            }

            assert_eq!(released(&mut outbox, 10), Vec::from_iter(0..capacity));
            assert_eq!(
                outbox.reports,
                [FaultReport::TookEffect { fault: 0 }, FaultReport::Overflowed { to: PEER }]
            );
        }
    }

    #[test]
    fn second_pause_does_not_extend_the_first() {
        let outbox = stream(vec![rule(Effect::Pause, 15..30), rule(Effect::Pause, 10..20)]);
        assert_eq!([9, 10, 19, 20].map(|at_us| outbox.paused_until(at_us)), [None, Some(20), Some(20), None]);
    }
}
