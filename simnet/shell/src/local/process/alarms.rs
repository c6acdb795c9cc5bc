//! The pending alarms of a process. Each operation takes about as long with ten thousand of them as with one: a node that keeps as many values has an
//! alarm or two for each.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hash};

/// When an alarm goes off, in microseconds since the run began, and its place among those that were set.
type When = (u64, u64);

/// The pending alarms. Of several that are due at one time the one that was set first is the next.
pub(super) struct Alarms<T> {
    /// The timers, by number.
    timers: Vec<Option<T>>,
    index: Index,
}

/// The hash of a timer, and its number.
type Key = (u64, u64);

/// The alarms without the timers' type, so that these maps, which are of one type, are compiled once.
#[derive(Default)]
#[allow(
    clippy::disallowed_types,
    reason = "clients choose some timers, and nothing is read in the order of the hashes"
)]
struct Index {
    hasher: std::hash::RandomState,
    by_timer: BTreeMap<Key, When>,
    by_time: BTreeMap<When, Key>,
    free: Vec<usize>,
    set: u64,
}

impl Index {
    /// Adds an alarm, and returns its number.
    fn add(&mut self, hash: u64, at_us: u64) -> usize {
        let number = self.free.pop().unwrap_or(self.by_timer.len());
        self.set += 1;
        let (key, when) = ((hash, number as u64), (at_us, self.set));
        self.by_time.insert(when, key);
        self.by_timer.insert(key, when);
        number
    }

    /// Removes the alarm of this hash that `is_it` picks, and returns its number.
    fn remove(&mut self, hash: u64, is_it: &dyn Fn(usize) -> bool) -> Option<usize> {
        let mut of_hash = self.by_timer.range((hash, 0)..=(hash, u64::MAX));
        let (&key, when) = of_hash.find(|(key, _)| is_it(key.1 as usize))?;
        self.by_time.remove(when);
        self.by_timer.remove(&key);
        self.free.push(key.1 as usize);
        Some(key.1 as usize)
    }

    fn next(&self) -> Option<(u64, Key)> {
        self.by_time.first_key_value().map(|((at_us, _), key)| (*at_us, *key))
    }
}

impl<T: Eq + Hash> Alarms<T> {
    /// No alarms.
    pub fn new() -> Self {
        Alarms { timers: Vec::new(), index: Index::default() }
    }

    /// Sets the alarm for `timer`, or moves it.
    pub fn set(&mut self, timer: T, at_us: u64) {
        self.cancel(&timer);
        let number = self.index.add(self.index.hasher.hash_one(&timer), at_us);
        match self.timers.get_mut(number) {
            Some(free) => *free = Some(timer),
            None => self.timers.push(Some(timer)),
        }
    }

    /// Forgets the alarm for `timer`, if there is one.
    pub fn cancel(&mut self, timer: &T) {
        let is_it = |number: usize| self.timers[number].as_ref() == Some(timer);
        if let Some(number) = self.index.remove(self.index.hasher.hash_one(timer), &is_it) {
            self.timers[number] = None;
        }
    }

    /// When the next one goes off.
    pub fn next_us(&self) -> Option<u64> {
        Some(self.index.next()?.0)
    }

    /// Takes the next one, if it is due.
    pub fn due(&mut self, now_us: u64) -> Option<T> {
        let (_, (hash, number)) = self.index.next().filter(|(at_us, _)| *at_us <= now_us)?;
        self.timers[self.index.remove(hash, &|other| other as u64 == number)?].take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_go_off_in_the_order_of_their_times() {
        let mut alarms = Alarms::new();
        for (timer, at_us) in [("late", 9), ("first", 5), ("second", 5), ("moved", 1), ("cancelled", 2)] {
            alarms.set(timer, at_us);
        }
        alarms.set("moved", 5);
        alarms.cancel(&"cancelled");
        assert_eq!((alarms.next_us(), alarms.due(4)), (Some(5), None));
        let due: Vec<_> = std::iter::from_fn(|| alarms.due(5)).collect();
        assert_eq!((due, alarms.next_us()), (vec!["first", "second", "moved"], Some(9)));
    }
}
