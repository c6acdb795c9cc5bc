//! The transmit queue for one direction of a link. Packets are transmitted one at a time and arrive in that
//! order.

use std::collections::VecDeque;

/// How long a packet's slot is kept after it arrives, in microseconds. Faults can delay a message's entry
/// into the network, so messages are not always routed in order of entry time.
const RETENTION_US: u64 = 1_000_000;

/// The interval in which one packet is transmitted, with its entry and arrival times.
#[derive(Clone, Copy, Debug)]
struct Slot {
    enters_us: u64,
    starts_us: u64,
    ends_us: u64,
    arrives_us: u64,
}

/// The packets that are scheduled on one direction of a link.
///
/// A hub schedules a message's entire path when the message is sent. A link can therefore be given a packet
/// that enters it earlier than packets that are already scheduled. Scheduled packets never move, so the new
/// packet uses the first gap that is large enough.
#[derive(Clone, Debug, Default)]
pub(super) struct Queue {
    /// Sorted by transmission time.
    slots: VecDeque<Slot>,
}

impl Queue {
    /// Schedules a packet and returns its arrival time. No packet overtakes one that is transmitted before
    /// it.
    ///
    /// The packet's message was sent at `sent_us`, and the packet enters this link at `enters_us`. `takes_us`
    /// is its transmission time, and `delay_us` is its propagation delay.
    pub fn pass(&mut self, sent_us: u64, enters_us: u64, takes_us: u64, delay_us: u64) -> u64 {
        while self.slots.front().is_some_and(|slot| slot.arrives_us.saturating_add(RETENTION_US) < sent_us) {
            self.slots.pop_front();
        }

        let mut index =
            self.slots.iter().rposition(|slot| slot.enters_us <= enters_us).map_or(0, |last| last + 1);
        let mut starts_us = enters_us;
        if index > 0 {
            starts_us = starts_us.max(self.slots[index - 1].ends_us);
        }
        while let Some(slot) = self.slots.get(index)
            && slot.starts_us < starts_us.saturating_add(takes_us)
        {
            starts_us = starts_us.max(slot.ends_us);
            index += 1;
        }

        let ends_us = starts_us.saturating_add(takes_us);
        let mut arrives_us = ends_us.saturating_add(delay_us);
        if let Some(before) = index.checked_sub(1) {
            arrives_us = arrives_us.max(self.slots[before].arrives_us);
        }
        if let Some(after) = self.slots.get(index) {
            arrives_us = arrives_us.min(after.arrives_us);
        }
        self.slots.insert(index, Slot { enters_us, starts_us, ends_us, arrives_us });
        arrives_us
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_queue_behind_earlier_packets() {
        let mut queue = Queue::default();
        assert_eq!(queue.pass(0, 0, 10, 100), 110);
        assert_eq!(queue.pass(0, 0, 10, 100), 120);
        assert_eq!(queue.pass(15, 15, 10, 100), 130);
        assert_eq!(queue.pass(50, 50, 10, 100), 160);
    }

    #[test]
    fn a_packet_uses_a_gap_before_an_already_scheduled_packet() {
        let mut queue = Queue::default();
        assert_eq!(queue.pass(0, 1_000, 10, 100), 1_110);
        assert_eq!(queue.pass(5, 5, 10, 100), 115);
        // The 5 us gap before the packet at 1,000 is too short, so this packet is transmitted after it.
        assert_eq!(queue.pass(6, 995, 10, 100), 1_120);
        // A smaller packet would fit in the gap, but must not overtake the one that entered at 995.
        assert_eq!(queue.pass(7, 996, 1, 100), 1_121);
    }

    #[test]
    fn jitter_does_not_reorder_packets() {
        let mut queue = Queue::default();
        assert_eq!(queue.pass(0, 0, 0, 100), 100);
        assert_eq!(queue.pass(10, 10, 0, 50), 100);
        assert_eq!(queue.pass(20, 20, 0, 100), 120);
    }
}
