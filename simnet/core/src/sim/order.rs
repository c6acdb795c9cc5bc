//! A priority queue of event times that stays fast when it is very large.
//!
//! A large cluster has hundreds of thousands of timers set hours ahead. A binary heap of that size does not
//! fit in the CPU cache, and would dominate the cost of a simple event. The heap therefore holds only the
//! earliest entries. The rest are kept in unsorted buckets, each covering a range of time, and only the
//! earliest bucket is split further, as in incremental quicksort.

use std::cmp::{Ordering, Reverse};
use std::collections::BinaryHeap;
use std::mem::take;

/// The sort key of a queued event. It takes 16 bytes, so that a heap of 1,000 entries fits in the L1 cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub at_us: u64,
    /// The event's sequence number, which breaks ties, in the high bits, and the index at which the event is
    /// stored in the low bits.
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
        // Reversed, because `BinaryHeap` is a max-heap. Sequence numbers are unique, so the slot never
        // affects the order.
        other.key().cmp(&self.key())
    }
}

impl PartialOrd for Entry {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A bucket with at most this many entries is moved into the heap whole.
const MAX_REFILL: usize = 2_048;
/// The heap is split when it reaches this many entries.
const MAX_HEAP_LEN: usize = 4 * MAX_REFILL;
/// Splitting a large bucket moves the earliest 1/`SPLIT_FACTOR` of its entries into a new bucket.
const SPLIT_FACTOR: usize = 8;

/// A priority queue that pops the earliest entry first.
#[derive(Clone, Debug)]
pub(super) struct Order {
    /// A heap of the earliest entries: those whose key is below the `horizon` field. It is empty only if the
    /// whole queue is empty.
    next: BinaryHeap<Entry>,
    /// The remaining entries, with the latest bucket first.
    later: Vec<Bucket>,
    horizon: u128,
}

/// Unsorted entries, all of which are earlier than those of the preceding bucket in `later`.
#[derive(Clone, Debug)]
struct Bucket {
    /// A lower bound on the keys in this bucket.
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
            let bucket = self.later.iter_mut().find(|bucket| bucket.from <= key);
            bucket.expect("the earliest bucket begins at the horizon").entries.push(entry);
            return;
        }
        self.next.push(entry);
        if self.next.len() >= MAX_HEAP_LEN {
            self.split_heap();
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
        self.next.len() + self.later.iter().map(|bucket| bucket.entries.len()).sum::<usize>()
    }

    /// Removes the entries for which `keep` returns false.
    pub fn retain(&mut self, mut keep: &mut dyn FnMut(&Entry) -> bool) {
        self.next.retain(&mut keep);
        for bucket in &mut self.later {
            bucket.entries.retain(&mut keep);
        }
        if self.next.is_empty() {
            self.refill();
        }
    }

    /// Moves all but the earliest entries from the heap into buckets.
    #[cold]
    fn split_heap(&mut self) {
        self.later.push(Bucket { from: 0, entries: take(&mut self.next).into_vec() });
        self.refill();
    }

    /// Refills the empty heap with the earliest entries, splitting buckets as needed.
    #[cold]
    fn refill(&mut self) {
        while let Some(bucket) = self.later.last_mut()
            && self.next.is_empty()
        {
            let count = bucket.entries.len();
            if count <= MAX_REFILL {
                self.next = take(&mut bucket.entries).into();
                self.later.pop();
                continue;
            }
            // Partition the bucket so that its earliest entries are at the end, then split them off.
            let moved = (count / SPLIT_FACTOR).max(MAX_REFILL / 2);
            let kept = count - moved;
            bucket.entries.select_nth_unstable_by_key(kept - 1, |entry| Reverse(entry.key()));
            let earliest = Bucket { from: bucket.from, entries: bucket.entries.split_off(kept) };
            bucket.from = bucket.entries[kept - 1].key();
            self.later.push(earliest);
        }
        self.horizon = self.later.last().map_or(u128::MAX, |bucket| bucket.from);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::random::{Purpose, Random, RandomSource};
    use std::collections::BTreeSet;

    /// Compares the queue with a `BTreeSet` while its size varies between 0 and 100,000 entries.
    #[test]
    fn entries_pop_in_order_at_every_queue_size() {
        let mut random = Random::new(7, Purpose::Network);
        let mut order = Order::new();
        let mut expected = BTreeSet::new();
        let mut now = 0;
        let mut seq = 0;
        let mut max_buckets = 0;
        for max_pending in [10, 100_000, 0, 50_000, 3, 20_000, 0] {
            for _ in 0..200_000 {
                if expected.len() < max_pending && random.below(3) > 0 {
                    // Most events are due within 10 ms, and the others within an hour.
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
                max_buckets = max_buckets.max(order.later.len());
            }
            // Test `retain` by removing entries that are due 10 ms or more from now: 1 in 3 of them in the
            // round with 20,000 entries, and all of them in the other rounds.
            let is_soon = |at_us: u64| at_us < now + 10_000;
            let keeps =
                |at_us: u64, seq: u64| is_soon(at_us) || max_pending == 20_000 && !seq.is_multiple_of(3);
            order.retain(&mut |entry| keeps(entry.at_us, entry.seq_and_slot));
            expected.retain(|key| keeps((key >> 64) as u64, *key as u64));
            assert_eq!(order.len(), expected.len());
        }
        assert!(max_buckets > 1, "the test must create several buckets, got {max_buckets}");
    }
}
