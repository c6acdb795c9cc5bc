//! One direction of a link: packets leave it one after the other, and arrive in that order.

use std::collections::VecDeque;

/// How long after its arrival a packet is remembered, in microseconds: a fault may bring a message that entered the network earlier than the last
/// one.
const REMEMBERED_US: u64 = 1_000_000;

/// A packet that has its place on the link.
#[derive(Clone, Copy, Debug)]
struct Slot {
    enters_us: u64,
    starts_us: u64,
    ends_us: u64,
    arrives_us: u64,
}

/// The packets on one direction of a link.
///
/// A hub handles a message when it is sent, and decides at once when it passes each link of its path. So a link may get packets that enter it later
/// before others that enter it now. A packet keeps its place; one that enters earlier takes the free time before it.
#[derive(Clone, Debug, Default)]
pub(super) struct Queue {
    /// In the order in which they leave.
    slots: VecDeque<Slot>,
}

impl Queue {
    /// When a packet arrives at the other end if it enters the link at `enters_us`, takes `takes_us` to leave and `delay_us` on its way. `sent_us` is
    /// when its message was sent. No packet overtakes one that entered before it.
    pub fn pass(&mut self, sent_us: u64, enters_us: u64, takes_us: u64, delay_us: u64) -> u64 {
        while self.slots.front().is_some_and(|slot| slot.arrives_us.saturating_add(REMEMBERED_US) < sent_us) {
            self.slots.pop_front();
        }
        let mut place =
            self.slots.iter().rposition(|slot| slot.enters_us <= enters_us).map_or(0, |last| last + 1);
        let mut starts_us = enters_us.max(place.checked_sub(1).map_or(0, |last| self.slots[last].ends_us));
        while let Some(slot) = self.slots.get(place)
            && slot.starts_us < starts_us.saturating_add(takes_us)
        {
            starts_us = starts_us.max(slot.ends_us);
            place += 1;
        }
        let ends_us = starts_us.saturating_add(takes_us);
        let mut arrives_us = ends_us.saturating_add(delay_us);
        if let Some(before) = place.checked_sub(1) {
            arrives_us = arrives_us.max(self.slots[before].arrives_us);
        }
        if let Some(after) = self.slots.get(place) {
            arrives_us = arrives_us.min(after.arrives_us);
        }
        self.slots.insert(place, Slot { enters_us, starts_us, ends_us, arrives_us });
        arrives_us
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_wait_for_those_before_them() {
        let mut queue = Queue::default();
        assert_eq!(queue.pass(0, 0, 10, 100), 110);
        assert_eq!(queue.pass(0, 0, 10, 100), 120);
        assert_eq!(queue.pass(15, 15, 10, 100), 130);
        assert_eq!(queue.pass(50, 50, 10, 100), 160);
    }

    #[test]
    fn a_packet_takes_the_time_that_is_free_before_a_later_one() {
        let mut queue = Queue::default();
        assert_eq!(queue.pass(0, 1_000, 10, 100), 1_110);
        assert_eq!(queue.pass(5, 5, 10, 100), 115);
        // The 5 us before the packet at 1,000 are too few, so this one leaves after it.
        assert_eq!(queue.pass(6, 995, 10, 100), 1_120);
        // A small packet that enters later doesn't overtake it either.
        assert_eq!(queue.pass(7, 996, 1, 100), 1_121);
    }

    #[test]
    fn jitter_lets_no_packet_overtake() {
        let mut queue = Queue::default();
        assert_eq!(queue.pass(0, 0, 0, 100), 100);
        assert_eq!(queue.pass(10, 10, 0, 50), 100);
        assert_eq!(queue.pass(20, 20, 0, 100), 120);
    }
}
