//! The order of the events to come.
//!
//! A heap that is in no cache takes most of the time of a simple event, and a large network has timers for hours ahead, hundreds of thousands of them.
//! So when there are many entries, the heap has the next ones only. The others lie beside it in parts, each later than the one after it, and only the
//! part that is next is divided further.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;
use std::mem::take;

/// When an event is due. An entry is two words, so that a heap of a thousand stays in the nearest cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub at_us: u64,
    /// The place in the order of planning, and below it the slot.
    pub seq_and_slot: u64,
}

impl Entry {
    #[inline]
    fn key(self) -> u128 {
        u128::from(self.at_us) << 64 | u128::from(self.seq_and_slot)
    }
}

impl Ord for Entry {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        // The heap has its greatest on top: the earliest is the greatest. No two have one seq, so the slot decides nothing.
        other.key().cmp(&self.key())
    }
}

impl PartialOrd for Entry {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// So few entries become a heap.
const FEW: usize = 2_048;
/// A heap of so many is divided.
const MANY: usize = 4 * FEW;
/// A larger part is divided into one in so many entries, which are next, and the others.
const PARTS: usize = 8;

/// The entries, earliest first.
#[derive(Debug)]
pub(super) struct Order {
    /// The entries below `horizon`. It is empty only when `later` is empty, too.
    next: BinaryHeap<Entry>,
    /// The entries from `horizon` on, the last part first.
    later: Vec<Part>,
    horizon: u128,
}

/// Entries in no order, all before those of the part that was there before it.
#[derive(Debug)]
struct Part {
    /// No entry is earlier.
    from: u128,
    entries: Vec<Entry>,
}

impl Order {
    pub fn new() -> Self {
        Order { next: BinaryHeap::new(), later: Vec::new(), horizon: u128::MAX }
    }

    #[inline]
    pub fn push(&mut self, entry: Entry) {
        let key = entry.key();
        if key >= self.horizon {
            let part = self.later.iter_mut().find(|part| part.from <= key);
            return part.expect("the nearest part begins at the horizon").entries.push(entry);
        }
        self.next.push(entry);
        if self.next.len() >= MANY {
            self.divide();
        }
    }

    #[inline]
    pub fn peek(&self) -> Option<&Entry> {
        self.next.peek()
    }

    #[inline]
    pub fn pop(&mut self) -> Option<Entry> {
        let entry = self.next.pop();
        if self.next.is_empty() && !self.later.is_empty() {
            self.refill();
        }
        entry
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.next.len() + self.later.iter().map(|part| part.entries.len()).sum::<usize>()
    }

    /// Removes the entries that `keep` rejects.
    pub fn retain(&mut self, mut keep: &mut dyn FnMut(&Entry) -> bool) {
        self.next.retain(&mut keep);
        self.later.iter_mut().for_each(|part| part.entries.retain(&mut keep));
        if self.next.is_empty() {
            self.refill();
        }
    }

    /// Keeps the earliest entries of the heap in it.
    #[cold]
    fn divide(&mut self) {
        self.later.push(Part { from: 0, entries: take(&mut self.next).into_vec() });
        self.refill();
    }

    /// Fills the empty heap with the next entries.
    #[cold]
    fn refill(&mut self) {
        while let Some(part) = self.later.last_mut()
            && self.next.is_empty()
        {
            let count = part.entries.len();
            if count <= FEW {
                self.next = take(&mut part.entries).into();
                self.later.pop();
                continue;
            }
            // The next entries go to the end, where they are cut off.
            let others = count - (count / PARTS).max(FEW / 2);
            part.entries.select_nth_unstable_by_key(others - 1, |entry| Reverse(entry.key()));
            let next = Part { from: part.from, entries: part.entries.split_off(others) };
            part.from = part.entries[others - 1].key();
            self.later.push(next);
        }
        self.horizon = self.later.last().map_or(u128::MAX, |part| part.from);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::{Purpose, Random, RandomSource};
    use std::collections::BTreeSet;

    /// Beside a tree that is always in order: as many entries as a large network has, and as few as none.
    #[test]
    fn entries_come_in_order_however_many_there_are() {
        let mut random = Random::new(7, Purpose::Network);
        let (mut order, mut expected) = (Order::new(), BTreeSet::new());
        let (mut now, mut seq, mut most) = (0, 0, 0);
        for most_pending in [10, 100_000, 0, 50_000, 3, 20_000, 0] {
            for _ in 0..200_000 {
                if expected.len() < most_pending && random.below(3) > 0 {
                    // Most events are soon, others in an hour.
                    let within = if random.below(3) == 0 { 3_600_000_000 } else { 10_000 };
                    seq += 1;
                    let entry = Entry { at_us: now + random.below(within), seq_and_slot: seq };
                    order.push(entry);
                    expected.insert(entry.key());
                } else {
                    let popped = order.pop();
                    assert_eq!(popped.map(Entry::key), expected.pop_first());
                    now = popped.map_or(now, |entry| entry.at_us);
                }
                assert_eq!(order.peek().map(|entry| entry.key()), expected.first().copied());
                most = most.max(order.later.len());
            }
            // Of the entries of later, all or some go.
            let is_soon = |at_us: u64| at_us < now + 10_000;
            let keeps =
                |at_us: u64, seq: u64| is_soon(at_us) || most_pending == 20_000 && !seq.is_multiple_of(3);
            order.retain(&mut |entry| keeps(entry.at_us, entry.seq_and_slot));
            expected.retain(|key| keeps((key >> 64) as u64, *key as u64));
            assert_eq!(order.len(), expected.len());
        }
        assert!(most > 1, "{most} parts lay beside the heap");
    }
}
