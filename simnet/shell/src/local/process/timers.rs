//! The pending timers of a process. Every operation takes logarithmic time, because a node that stores 10,000
//! values may have one or two timers for each.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hash};

/// A timer's deadline in microseconds since the run began, and a sequence number that breaks ties.
type Deadline = (u64, u64);

/// A queue of pending timers. Timers with the same deadline fire in the order in which they were set.
pub(super) struct TimerQueue<T> {
    /// The timers, by slot. Free slots are `None`.
    timers: Vec<Option<T>>,
    index: Index,
}

/// The hash of a timer, and its slot (its index in `TimerQueue::timers`).
type Key = (u64, u64);

/// The part of the queue that does not depend on the timer type. Both maps have the same type, so their code
/// is compiled only once.
#[derive(Default)]
#[allow(
    clippy::disallowed_types,
    reason = "clients can choose timer values, so hashes must be unpredictable; hash order is never observed"
)]
struct Index {
    hasher: std::hash::RandomState,
    by_timer: BTreeMap<Key, Deadline>,
    by_time: BTreeMap<Deadline, Key>,
    free: Vec<usize>,
    sequence: u64,
}

impl Index {
    /// Adds a timer, and returns its slot.
    fn add(&mut self, hash: u64, at_us: u64) -> usize {
        let slot = self.free.pop().unwrap_or(self.by_timer.len());
        self.sequence += 1;
        let key = (hash, slot as u64);
        let deadline = (at_us, self.sequence);
        self.by_time.insert(deadline, key);
        self.by_timer.insert(key, deadline);
        slot
    }

    /// Removes the timer with this hash whose slot satisfies `matches`, and returns the slot.
    fn remove(&mut self, hash: u64, matches: &dyn Fn(usize) -> bool) -> Option<usize> {
        let mut of_hash = self.by_timer.range((hash, 0)..=(hash, u64::MAX));
        let (&(_, slot), deadline) = of_hash.find(|((_, slot), _)| matches(*slot as usize))?;
        self.by_time.remove(deadline);
        self.by_timer.remove(&(hash, slot));
        self.free.push(slot as usize);
        Some(slot as usize)
    }

    /// Returns the time and the key of the earliest timer.
    fn next(&self) -> Option<(u64, Key)> {
        self.by_time.first_key_value().map(|((at_us, _), key)| (*at_us, *key))
    }
}

impl<T: Eq + Hash> TimerQueue<T> {
    /// Creates an empty queue.
    pub fn new() -> Self {
        TimerQueue { timers: Vec::new(), index: Index::default() }
    }

    /// Schedules `timer` for `at_us`, replacing any earlier deadline.
    pub fn set(&mut self, timer: T, at_us: u64) {
        self.cancel(&timer);
        let slot = self.index.add(self.index.hasher.hash_one(&timer), at_us);
        match self.timers.get_mut(slot) {
            Some(free) => *free = Some(timer),
            None => self.timers.push(Some(timer)),
        }
    }

    /// Cancels `timer` if it is pending.
    pub fn cancel(&mut self, timer: &T) {
        let matches = |slot: usize| self.timers[slot].as_ref() == Some(timer);
        if let Some(slot) = self.index.remove(self.index.hasher.hash_one(timer), &matches) {
            self.timers[slot] = None;
        }
    }

    /// Returns the earliest deadline, in microseconds since the run began.
    pub fn next_us(&self) -> Option<u64> {
        Some(self.index.next()?.0)
    }

    /// Removes and returns the earliest timer if it is due.
    pub fn due(&mut self, now_us: u64) -> Option<T> {
        let (at_us, (hash, slot)) = self.index.next()?;
        if at_us > now_us {
            return None;
        }
        let freed = self.index.remove(hash, &|other| other as u64 == slot)?;
        self.timers[freed].take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_fire_in_deadline_order() {
        let mut queue = TimerQueue::new();
        for (timer, at_us) in [("late", 9), ("first", 5), ("second", 5), ("moved", 1), ("cancelled", 2)] {
            queue.set(timer, at_us);
        }
        queue.set("moved", 5);
        queue.cancel(&"cancelled");
        assert_eq!((queue.next_us(), queue.due(4)), (Some(5), None));
        let due: Vec<_> = std::iter::from_fn(|| queue.due(5)).collect();
        assert_eq!((due, queue.next_us()), (vec!["first", "second", "moved"], Some(9)));
    }
}
