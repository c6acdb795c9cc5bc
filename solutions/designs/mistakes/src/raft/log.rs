//! The log, in memory and in storage. Its methods write, and leave the sync to the caller.

use super::Ctx;
use super::message::Request;
use super::mistake::Mistake;
use super::state::State;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Entry {
    pub term: u64,
    /// A write, or `None` for a no-op.
    pub request: Option<Request>,
}

/// The state after the entry at `index`, which has the term `term`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Snapshot {
    pub index: u64,
    pub term: u64,
    pub state: State,
}

/// A snapshot and the entries after it. Storage has a `Log` as its checkpoint, followed by each later entry
/// with its index.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Log {
    pub snapshot: Snapshot,
    entries: Vec<Entry>,
}

impl Log {
    pub fn recover(ctx: &mut Ctx<'_>) -> Log {
        let mut log: Log = ctx.storage().last_checkpoint().unwrap_or_default();
        for (index, entry) in ctx.storage().log::<(u64, Entry)>() {
            let position = log.position(index);
            if Mistake::RecoveryKeepsTruncatedEntries.is_planted() && position < log.entries.len() {
                log.entries[position] = entry;
            } else {
                log.entries.truncate(position);
                log.entries.push(entry);
            }
        }
        log
    }

    pub fn last_index(&self) -> u64 {
        self.snapshot.index + self.entries.len() as u64
    }

    pub fn last_term(&self) -> u64 {
        self.entries.last().map_or(self.snapshot.term, |entry| entry.term)
    }

    /// Returns the entry at `index`, unless it is compacted or beyond the end.
    pub fn entry(&self, index: u64) -> Option<&Entry> {
        if index <= self.snapshot.index {
            return None;
        }
        self.entries.get(self.position(index))
    }

    /// Returns the term at `index`, which is also known for the last compacted entry.
    pub fn term(&self, index: u64) -> Option<u64> {
        if index == self.snapshot.index {
            return Some(self.snapshot.term);
        }
        Some(self.entry(index)?.term)
    }

    /// Returns up to `limit` entries from `first` on, which must follow the snapshot.
    pub fn batch(&self, first: u64, limit: usize) -> Vec<Entry> {
        self.entries.iter().skip(self.position(first)).take(limit).cloned().collect()
    }

    /// Makes `entry` the last entry, at `index`.
    pub fn put(&mut self, index: u64, entry: Entry, ctx: &mut Ctx<'_>) {
        ctx.storage().append(&(index, &entry));
        self.entries.truncate(self.position(index));
        self.entries.push(entry);
    }

    /// Replaces the entries that `snapshot` covers, in memory. The later ones stay if they continue it.
    pub fn compact(&mut self, snapshot: Snapshot) {
        if self.term(snapshot.index) == Some(snapshot.term) {
            self.entries.drain(..self.position(snapshot.index + 1));
        } else {
            self.entries.clear();
        }
        self.snapshot = snapshot;
    }

    fn position(&self, index: u64) -> usize {
        (index - self.snapshot.index - 1) as usize
    }
}
