//! The transmit queue for one direction of a link. Packets are transmitted one at a time and arrive in that
//! order.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included};

/// How long a packet's slot is kept after it arrives, in microseconds. Faults can delay a message's entry
/// into the network, so messages are not always routed in order of entry time.
const RETENTION_US: u64 = 1_000_000;

/// The position of a slot in its queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    enters_us: u64,
    /// Orders the slots that enter at the same time.
    serial: u64,
}

impl Position {
    /// Returns the position behind all slots that enter by `enters_us`.
    fn behind(enters_us: u64) -> Self {
        Position { enters_us, serial: u64::MAX }
    }
}

/// The interval in which a payload is transmitted, with its arrival time.
#[derive(Clone, Copy, Debug)]
struct Slot {
    starts_us: u64,
    ends_us: u64,
    arrives_us: u64,
}

/// A payload that enters a link. A long datagram consists of several packets, which are sent in a row.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transmission {
    /// The time at which its message was sent.
    pub sent_us: u64,
    pub enters_us: u64,
    /// The time that the link needs to transmit it.
    pub takes_us: u64,
    /// The propagation delay.
    pub delay_us: u64,
    /// The number of its packets, or 0 if the queue has no limit, and so need not count them.
    pub packets: u64,
}

/// The packets that are scheduled on one direction of a link.
///
/// A hub schedules a message's entire path when the message is sent. A link can therefore be given a packet
/// that enters it earlier than packets that are already scheduled. Scheduled packets never move, so the new
/// packet uses the first gap that is large enough.
#[derive(Clone, Debug, Default)]
pub(super) struct Queue {
    /// The order of the keys is the order of transmission.
    slots: BTreeMap<Position, Slot>,
    next_serial: u64,
    backlog: Backlog,
}

impl Queue {
    /// Returns the number of packets that wait for their transmission at `at_us`, if `packets` more enter then.
    pub fn waiting_with(&mut self, packets: u64, at_us: u64) -> u64 {
        let previous = self.slots.range(..Position::behind(at_us)).next_back();
        let is_idle = previous.is_none_or(|(_, slot)| slot.ends_us <= at_us);
        self.backlog.at(at_us) + packets - u64::from(is_idle)
    }

    /// Schedules a transmission and returns its arrival time. No packet overtakes one that is transmitted before
    /// it.
    pub fn pass(&mut self, transmission: Transmission) -> u64 {
        let Transmission { sent_us, enters_us, takes_us, delay_us, packets } = transmission;
        self.forget_before(sent_us);

        let position = Position::behind(enters_us);
        let mut starts_us = enters_us;
        let mut earliest_arrival_us = 0;
        if let Some((_, previous)) = self.slots.range(..position).next_back() {
            starts_us = starts_us.max(previous.ends_us);
            earliest_arrival_us = previous.arrives_us;
        }

        let mut latest_arrival_us = u64::MAX;
        while let Some((&next_position, &next)) = self.slots.range(position..).next() {
            if next.starts_us >= starts_us.saturating_add(takes_us) {
                latest_arrival_us = next.arrives_us;
                break;
            }
            // The gap before `next` is too short. Give it the new entry time, so that the keys stay in order.
            self.slots.remove(&next_position);
            self.insert(enters_us, next);
            starts_us = starts_us.max(next.ends_us);
            earliest_arrival_us = next.arrives_us;
        }

        let ends_us = starts_us.saturating_add(takes_us);
        let arrives_us = ends_us.saturating_add(delay_us).max(earliest_arrival_us).min(latest_arrival_us);
        self.insert(enters_us, Slot { starts_us, ends_us, arrives_us });
        for packet in 0..packets {
            self.backlog.add(enters_us, starts_us.saturating_add(takes_us / packets * packet));
        }
        arrives_us
    }

    fn insert(&mut self, enters_us: u64, slot: Slot) {
        self.slots.insert(Position { enters_us, serial: self.next_serial }, slot);
        self.next_serial += 1;
    }

    /// Removes the slots that cannot affect a message that is sent at `sent_us`.
    fn forget_before(&mut self, sent_us: u64) {
        while let Some(first) = self.slots.first_entry()
            && first.get().arrives_us.saturating_add(RETENTION_US) < sent_us
        {
            first.remove();
        }
        self.backlog.forget_before(sent_us.saturating_sub(RETENTION_US));
    }
}

/// The number of waiting packets over time. Successive questions are about similar times, so each starts from the
/// previous answer, and its cost does not depend on the length of the queue.
#[derive(Clone, Debug, Default)]
struct Backlog {
    /// By how much the number changes at each time.
    changes: BTreeMap<u64, i64>,
    /// The time of the previous question.
    cursor_us: u64,
    /// The sum of the changes up to and including `cursor_us`.
    waiting: i64,
}

impl Backlog {
    fn add(&mut self, enters_us: u64, starts_us: u64) {
        *self.changes.entry(enters_us).or_default() += 1;
        *self.changes.entry(starts_us).or_default() -= 1;
        self.waiting += i64::from((enters_us..starts_us).contains(&self.cursor_us));
    }

    fn at(&mut self, at_us: u64) -> u64 {
        let between = (Excluded(at_us.min(self.cursor_us)), Included(at_us.max(self.cursor_us)));
        let change: i64 = self.changes.range(between).map(|(_, change)| change).sum();
        self.waiting += if at_us >= self.cursor_us { change } else { -change };
        self.cursor_us = at_us;
        self.waiting.max(0) as u64
    }

    fn forget_before(&mut self, before_us: u64) {
        while let Some(first) = self.changes.first_entry()
            && *first.key() < before_us.min(self.cursor_us)
        {
            first.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::random::{Purpose, Random, RandomSource};

    fn pass(queue: &mut Queue, sent_us: u64, enters_us: u64, takes_us: u64, delay_us: u64) -> u64 {
        queue.pass(Transmission { sent_us, enters_us, takes_us, delay_us, packets: 1 })
    }

    #[test]
    fn packets_queue_behind_earlier_packets() {
        let mut queue = Queue::default();
        assert_eq!(pass(&mut queue, 0, 0, 10, 100), 110);
        assert_eq!(pass(&mut queue, 0, 0, 10, 100), 120);
        assert_eq!(pass(&mut queue, 15, 15, 10, 100), 130);
        assert_eq!(pass(&mut queue, 50, 50, 10, 100), 160);
    }

    #[test]
    fn a_packet_uses_a_gap_before_an_already_scheduled_packet() {
        let mut queue = Queue::default();
        assert_eq!(pass(&mut queue, 0, 1_000, 10, 100), 1_110);
        assert_eq!(pass(&mut queue, 5, 5, 10, 100), 115);
        // The 5 us gap before the packet at 1,000 is too short, so this packet is transmitted after it.
        assert_eq!(pass(&mut queue, 6, 995, 10, 100), 1_120);
        // A smaller packet would fit in the gap, but must not overtake the one that entered at 995.
        assert_eq!(pass(&mut queue, 7, 996, 1, 100), 1_121);
    }

    #[test]
    fn jitter_does_not_reorder_packets() {
        let mut queue = Queue::default();
        assert_eq!(pass(&mut queue, 0, 0, 0, 100), 100);
        assert_eq!(pass(&mut queue, 10, 10, 0, 50), 100);
        assert_eq!(pass(&mut queue, 20, 20, 0, 100), 120);
    }

    #[test]
    fn the_packet_in_transmission_does_not_count_as_waiting() {
        let mut queue = Queue::default();
        for _ in 0..3 {
            pass(&mut queue, 0, 0, 10, 100);
        }
        assert_eq!([0, 9, 20, 10, 30].map(|at_us| queue.waiting_with(1, at_us)), [3, 3, 1, 2, 0]);
    }

    #[test]
    fn the_packets_of_a_datagram_wait_one_by_one() {
        let mut queue = Queue::default();
        assert_eq!(queue.waiting_with(3, 0), 2);
        queue.pass(Transmission { sent_us: 0, enters_us: 0, takes_us: 30, delay_us: 0, packets: 3 });
        assert_eq!([0, 10, 20].map(|at_us| queue.waiting_with(1, at_us)), [3, 2, 1]);
    }

    /// With a cost per packet that grew with the queue, this test would take many minutes.
    #[test]
    fn a_queue_of_300_000_packets_is_counted_exactly() {
        let mut queue = Queue::default();
        for sent_us in 1..=300_000 {
            pass(&mut queue, sent_us, sent_us, 1_000_000, 0);
            assert_eq!(queue.waiting_with(1, sent_us), sent_us);
        }
    }

    /// Schedules a packet by scanning a list of (entry time, slot) pairs, which is in order of transmission.
    fn pass_by_scan(slots: &mut Vec<(u64, Slot)>, enters_us: u64, takes_us: u64, delay_us: u64) -> u64 {
        let mut index = slots.iter().rposition(|(entry, _)| *entry <= enters_us).map_or(0, |last| last + 1);
        let mut starts_us = enters_us.max(slots[..index].last().map_or(0, |(_, slot)| slot.ends_us));
        while index < slots.len() && slots[index].1.starts_us < starts_us + takes_us {
            starts_us = starts_us.max(slots[index].1.ends_us);
            index += 1;
        }
        let ends_us = starts_us + takes_us;
        let earliest_us = slots[..index].last().map_or(0, |(_, slot)| slot.arrives_us);
        let latest_us = slots.get(index).map_or(u64::MAX, |(_, slot)| slot.arrives_us);
        let arrives_us = (ends_us + delay_us).max(earliest_us).min(latest_us);
        slots.insert(index, (enters_us, Slot { starts_us, ends_us, arrives_us }));
        arrives_us
    }

    #[test]
    fn the_queue_agrees_with_a_linear_scan_on_random_packets() {
        for seed in 0..100 {
            let mut random = Random::new(seed, Purpose::Workload);
            let mut queue = Queue::default();
            let mut slots = Vec::new();
            for sent_us in (0..5_000).step_by(10) {
                let enters_us = sent_us + random.below(1 + 10 * seed);
                let takes_us = random.below(20);
                let delay_us = random.below(50);
                let expected = pass_by_scan(&mut slots, enters_us, takes_us, delay_us);
                assert_eq!(pass(&mut queue, sent_us, enters_us, takes_us, delay_us), expected, "seed {seed}");
            }
        }
    }
}
