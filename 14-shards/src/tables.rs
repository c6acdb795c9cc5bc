//! The indexed tables in which a shard keeps its versions and locks. Provided code.
//!
//! No method scans a table, so the work per command does not grow with the stored data.

use crate::bytes::{Key, Value};
use crate::message::{Holder, Lock, Timestamp, Version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The committed versions of a shard's keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Versions {
    rows: BTreeMap<(Key, Timestamp), Option<Value>>,
    /// The versions that [`pop_overwrite`](Self::pop_overwrite) has yet to return.
    overwrites: BTreeSet<(Timestamp, Key)>,
}

impl Versions {
    /// Returns the newest version of `key` with a commit timestamp below `timestamp`. If there is none, the
    /// result has the commit timestamp 0 and no value. Pass `Timestamp::MAX` to get the newest of all.
    pub fn newest_below(&self, key: &Key, timestamp: Timestamp) -> Version {
        match self.rows.range((key.clone(), 0)..(key.clone(), timestamp)).next_back() {
            Some(((_, commit_ts), value)) => Version { commit_ts: *commit_ts, value: value.clone() },
            None => Version { commit_ts: 0, value: None },
        }
    }

    /// Adds a version of `key`. The versions of one key must be added in the order of their timestamps.
    pub fn insert(&mut self, key: Key, version: Version) {
        let is_tombstone = version.value.is_none();
        // `newest_below` returns the commit timestamp 0 if there is no older version.
        if is_tombstone || self.newest_below(&key, version.commit_ts).commit_ts > 0 {
            self.overwrites.insert((version.commit_ts, key.clone()));
        }
        self.rows.insert((key, version.commit_ts), version.value);
    }

    /// Removes the version of `key` at `commit_ts`, if it exists.
    pub fn remove(&mut self, key: &Key, commit_ts: Timestamp) {
        self.rows.remove(&(key.clone(), commit_ts));
        self.overwrites.remove(&(commit_ts, key.clone()));
    }

    /// Returns the oldest **overwrite** below `timestamp` that this method has not returned before. An
    /// overwrite is a version that is a tombstone, or that was added when its key had an older version. The
    /// version itself stays in the table.
    pub fn pop_overwrite(&mut self, timestamp: Timestamp) -> Option<(Key, Version)> {
        let (oldest, _) = self.overwrites.first()?;
        if *oldest >= timestamp {
            return None;
        }
        let (commit_ts, key) = self.overwrites.pop_first()?;
        let version = self.newest_below(&key, commit_ts + 1);
        Some((key, version))
    }

    /// Returns all versions, ordered by key and then by timestamp.
    pub fn iter(&self) -> impl Iterator<Item = (Key, Version)> {
        self.iter_from(Key::default(), 0)
    }

    pub(crate) fn iter_from(&self, key: Key, commit_ts: Timestamp) -> impl Iterator<Item = (Key, Version)> {
        let rows = self.rows.range((key, commit_ts)..);
        rows.map(|((key, ts), value)| (key.clone(), Version { commit_ts: *ts, value: value.clone() }))
    }
}

/// The locks on a shard's keys. A key has at most one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Locks {
    by_key: BTreeMap<Key, Lock>,
    by_holder: BTreeSet<(Timestamp, Key)>,
}

impl Locks {
    /// Returns the transaction that has locked `key`, if any.
    pub fn holder(&self, key: &Key) -> Option<&Holder> {
        self.by_key.get(key).map(|lock| &lock.holder)
    }

    /// Returns the lock holder with the lowest start timestamp, if there are any locks.
    pub fn oldest_holder(&self) -> Option<&Holder> {
        self.by_holder.first().and_then(|(_, key)| self.holder(key))
    }

    /// Locks `key`, replacing any lock that it has.
    pub fn insert(&mut self, key: Key, lock: Lock) {
        let start_ts = lock.holder.start_ts;
        if let Some(replaced) = self.by_key.insert(key.clone(), lock) {
            self.by_holder.remove(&(replaced.holder.start_ts, key.clone()));
        }
        self.by_holder.insert((start_ts, key));
    }

    /// Removes and returns all locks of the transaction that started at `start_ts`.
    pub fn take(&mut self, start_ts: Timestamp) -> Vec<(Key, Lock)> {
        let from_first = self.by_holder.range((start_ts, Key::default())..);
        let held: Vec<_> = from_first.take_while(|(holder, _)| *holder == start_ts).cloned().collect();
        let mut taken = Vec::new();
        for (_, key) in held {
            self.by_holder.remove(&(start_ts, key.clone()));
            if let Some(lock) = self.by_key.remove(&key) {
                taken.push((key, lock));
            }
        }
        taken
    }

    /// Returns all locks, ordered by key.
    pub fn iter(&self) -> impl Iterator<Item = (Key, Lock)> {
        self.iter_from(Key::default())
    }

    pub(crate) fn iter_from(&self, key: Key) -> impl Iterator<Item = (Key, Lock)> {
        self.by_key.range(key..).map(|(key, lock)| (key.clone(), lock.clone()))
    }
}
