//! Values that occur in many states, each stored once and identified by a number.
//!
//! A cluster has millions of states, and few states of one node: a state of the cluster is a list of numbers.

use crate::hash::TraceHash;
use crate::random::mix;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, RwLock, RwLockReadGuard};

/// A value, its number, and its hash under each renaming of the nodes. The first is the hash of the value as it is.
pub(super) struct Known<T> {
    pub number: u32,
    pub value: T,
    pub hashes: Box<[u64]>,
}

/// All values of one kind that have been met.
pub(super) struct Table<T>(RwLock<Entries<T>>);

/// The contents of a table.
pub(super) struct Entries<T> {
    known: Vec<Arc<Known<T>>>,
    numbers: BTreeMap<u64, u32>,
}

impl<T: Hash + Eq> Table<T> {
    pub fn new() -> Self {
        Table(RwLock::new(Entries { known: Vec::new(), numbers: BTreeMap::new() }))
    }

    /// The value with its number; a new one when the table lacks the value. `renamed` gives its hashes under the other renamings.
    ///
    /// # Panics
    /// When two different values have one hash of 64 bits: the search would confuse them.
    pub fn enter(&self, value: T, renamed: impl FnOnce(&T) -> Vec<u64>) -> Arc<Known<T>> {
        let own = hash_of(&value);
        let same = |inside: &Entries<T>| {
            let known = &inside.known[*inside.numbers.get(&own)? as usize];
            assert!(known.value == value, "two values of one hash");
            Some(known.clone())
        };
        if let Some(known) = same(&self.read()) {
            return known;
        }
        let hashes = std::iter::once(own).chain(renamed(&value)).collect();
        let mut inside = self.0.write().expect(UNBROKEN);
        // Another thread may have been faster.
        if let Some(known) = same(&inside) {
            return known;
        }
        let number = u32::try_from(inside.known.len()).expect("fewer than 2^32 different values");
        let known = Arc::new(Known { number, value, hashes });
        inside.known.push(known.clone());
        inside.numbers.insert(own, number);
        known
    }

    /// Nothing can be entered while the result is held.
    pub fn read(&self) -> RwLockReadGuard<'_, Entries<T>> {
        self.0.read().expect(UNBROKEN)
    }

    pub fn get(&self, number: u32) -> Arc<Known<T>> {
        self.read().get(number).clone()
    }
}

impl<T> Entries<T> {
    pub fn get(&self, number: u32) -> &Arc<Known<T>> {
        &self.known[number as usize]
    }
}

/// Why taking a lock cannot fail: no thread panics while it holds one.
pub(super) const UNBROKEN: &str = "no thread panics while it holds a lock of the search";

/// The hash of a value, well mixed: the hash of a state is a sum of such hashes.
pub(super) fn hash_of(value: &impl Hash) -> u64 {
    let mut hasher = TraceHash::default();
    // Otherwise a value of zeros would hash to zero, however long.
    hasher.word(1);
    value.hash(&mut hasher);
    mix(hasher.finish())
}
