//! Interning: a value that occurs in many states is stored once and identified by a number.
//!
//! A cluster has millions of states but each node has few, so a cluster state can be a short list of numbers.

use crate::node::hash::TraceHash;
use crate::node::random::mix;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, RwLock, RwLockReadGuard};

/// An interned value, with its number and its hash under each renaming (permutation of interchangeable
/// nodes). `hashes[0]` is the hash of the unrenamed value.
pub(super) struct Interned<T> {
    pub number: u32,
    pub value: T,
    pub hashes: Box<[u64]>,
}

/// A thread-safe interner that numbers values consecutively from 0.
pub(super) struct Table<T>(RwLock<Entries<T>>);

/// The values of a [`Table`] by number, and their numbers by hash.
pub(super) struct Entries<T> {
    interned: Vec<Arc<Interned<T>>>,
    numbers: BTreeMap<u64, u32>,
}

impl<T: Hash + Eq> Table<T> {
    pub fn new() -> Self {
        Table(RwLock::new(Entries { interned: Vec::new(), numbers: BTreeMap::new() }))
    }

    /// Interns `value`. If it is new, `renamed` is called to compute its hash under each permutation of
    /// interchangeable nodes other than the identity.
    ///
    /// # Panics
    /// Panics if two different values have the same 64-bit hash, because the search would treat them as
    /// equal.
    pub fn intern(&self, value: T, renamed: impl FnOnce(&T) -> Vec<u64>) -> Arc<Interned<T>> {
        let hash = hash_of(&value);
        let lookup = |entries: &Entries<T>| {
            let interned = &entries.interned[*entries.numbers.get(&hash)? as usize];
            assert!(interned.value == value, "hash collision between two different values");
            Some(interned.clone())
        };
        if let Some(interned) = lookup(&self.read()) {
            return interned;
        }
        let hashes = std::iter::once(hash).chain(renamed(&value)).collect();
        let mut entries = self.0.write().expect(NOT_POISONED);
        // Another thread may have inserted the value since the read lock was released.
        if let Some(interned) = lookup(&entries) {
            return interned;
        }
        let number = u32::try_from(entries.interned.len()).expect("fewer than 2^32 different values");
        let interned = Arc::new(Interned { number, value, hashes });
        entries.interned.push(interned.clone());
        entries.numbers.insert(hash, number);
        interned
    }

    /// Locks the table for reading. [`intern`](Self::intern) blocks on a new value until the guard is
    /// dropped.
    pub fn read(&self) -> RwLockReadGuard<'_, Entries<T>> {
        self.0.read().expect(NOT_POISONED)
    }

    pub fn get(&self, number: u32) -> Arc<Interned<T>> {
        self.read().get(number).clone()
    }
}

impl<T> Entries<T> {
    pub fn get(&self, number: u32) -> &Arc<Interned<T>> {
        &self.interned[number as usize]
    }
}

/// The `expect` message for the search's locks, which are never poisoned.
pub(super) const NOT_POISONED: &str = "no thread panics while it holds a lock of the search";

/// Returns a well-mixed hash of `value`, suitable as a term of the sum that forms a state's hash.
pub(super) fn hash_of(value: &impl Hash) -> u64 {
    let mut hasher = TraceHash::default();
    // Start from a nonzero word. Otherwise every all-zero value would hash to 0, regardless of its length.
    hasher.word(1);
    value.hash(&mut hasher);
    mix(hasher.finish())
}
