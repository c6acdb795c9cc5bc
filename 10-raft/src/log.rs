//! The in-memory log: the entries that follow the compacted prefix. It does no I/O.

use crate::config::Config;
use crate::sessions::Serial;
use serde::{Deserialize, Serialize};
use simnet::StateMachine;

/// The term and index that identify a log entry. An empty log ends at `Position::default()`.
///
/// Positions are ordered by term and then by index, so the log with the greater last position is more
/// up-to-date (paper §5.4.1).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Position {
    /// The term of the leader that created the entry.
    pub term: u64,
    /// The entry's index in the log, counted from 1.
    pub index: u64,
}

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Entry<S: StateMachine> {
    /// The term of the leader that created the entry.
    pub term: u64,
    /// What is applied when the entry is committed.
    pub payload: Payload<S>,
}

impl<S: StateMachine> Entry<S> {
    /// Returns the entry's encoded size, in bytes.
    pub fn size(&self) -> usize {
        postcard::serialized_size(self).expect("an entry is serializable")
    }
}

/// The content of an entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Payload<S: StateMachine> {
    /// An entry without effect. Each leader appends one at the start of its term.
    Noop,
    /// Opens a client session, whose id is the entry's index.
    Open,
    /// A client's command.
    Command {
        /// The session and sequence number, for detecting duplicates.
        serial: Serial,
        /// The command for the state machine.
        command: S::Command,
    },
    /// A new configuration, which takes effect as soon as it is in the log.
    Config(Config),
}

/// A member's log. Entries up to and including [`base`](Log::base) have been compacted into a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Log<S: StateMachine> {
    /// The position of the last compacted entry.
    base: Position,
    /// The configuration in effect at `base`.
    base_config: Config,
    entries: Vec<Entry<S>>,
    /// The total size of `entries`, in bytes.
    bytes: u64,
    /// The index of the latest configuration's entry.
    config_index: u64,
    /// The latest configuration.
    config: Config,
}

impl<S: StateMachine> Log<S> {
    /// Creates an empty log that continues after `base`, with the configuration `config`.
    pub fn new(base: Position, config: Config) -> Self {
        let base_config = config.clone();
        Log { base, base_config, entries: Vec::new(), bytes: 0, config_index: base.index, config }
    }

    /// Returns the position of the last compacted entry, or the default position if nothing has been
    /// compacted.
    pub fn base(&self) -> Position {
        self.base
    }

    /// Returns the position of the last entry. If the log holds no entries, this is `base`, the position of
    /// the last compacted entry.
    pub fn last(&self) -> Position {
        match self.entries.last() {
            None => self.base,
            Some(entry) => Position { term: entry.term, index: self.base.index + self.entries.len() as u64 },
        }
    }

    /// Returns the latest configuration, whether or not it is committed.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// Returns the index of the latest configuration's entry.
    pub fn config_index(&self) -> u64 {
        self.config_index
    }

    /// Returns the term of the entry at `index`, which may be the base. Returns `None` before the base and
    /// after the last entry.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        if index == self.base.index { Some(self.base.term) } else { self.get(index).map(|entry| entry.term) }
    }

    /// Returns the entry at `index`, or `None` if it is compacted or does not exist.
    pub fn get(&self, index: u64) -> Option<&Entry<S>> {
        let offset = index.checked_sub(self.base.index + 1)?;
        self.entries.get(usize::try_from(offset).ok()?)
    }

    /// Returns up to `max_entries` entries, starting at `index`.
    pub fn from(&self, index: u64, max_entries: usize) -> &[Entry<S>] {
        let rest = &self.entries[self.offset(index)..];
        &rest[..rest.len().min(max_entries)]
    }

    /// Returns how many elements of `entries` lie before `index`.
    fn offset(&self, index: u64) -> usize {
        let offset = index.saturating_sub(self.base.index + 1) as usize;
        offset.min(self.entries.len())
    }

    /// Returns the entries for one message, starting at `index`: up to `max_entries`, with a total size of up
    /// to `bytes`. A first entry that exceeds `bytes` is returned alone.
    pub fn batch(&self, index: u64, max_entries: usize, bytes: usize) -> &[Entry<S>] {
        let entries = self.from(index, max_entries);
        let mut total = 0;
        for (count, entry) in entries.iter().enumerate() {
            total += entry.size();
            if total > bytes {
                return &entries[..count.max(1)];
            }
        }
        entries
    }

    /// Returns the total size of the entries, in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the index to compact to, so that up to `max_entries` entries that end at `end` are kept, with
    /// a total size of up to `bytes`.
    pub fn before_last(&self, end: u64, max_entries: u64, bytes: u64) -> u64 {
        let candidates = &self.entries[..(end - self.base.index) as usize];
        let mut kept = 0;
        let mut total = 0;
        for entry in candidates.iter().rev().take(max_entries as usize) {
            total += entry.size() as u64;
            if total > bytes {
                break;
            }
            kept += 1;
        }
        end - kept
    }

    /// Appends an entry in memory only. Members use `save_entries`, which also writes it to storage.
    pub fn push(&mut self, entry: Entry<S>) {
        self.bytes += entry.size() as u64;
        if let Payload::Config(config) = &entry.payload {
            self.config_index = self.last().index + 1;
            self.config = config.clone();
        }
        self.entries.push(entry);
    }

    /// Removes all entries from `index` on. If that removes the latest configuration, the previous one takes
    /// effect again.
    pub fn truncate(&mut self, index: u64) {
        for entry in self.entries.drain(self.offset(index)..) {
            self.bytes -= entry.size() as u64;
        }
        if self.config_index >= index && self.config_index > self.base.index {
            (self.config_index, self.config) = self.config_at(self.last().index);
        }
    }

    /// Returns the index and the contents of the configuration in effect at `index`.
    pub fn config_at(&self, index: u64) -> (u64, Config) {
        let count = self.offset(index.saturating_add(1));
        for (offset, entry) in self.entries[..count].iter().enumerate().rev() {
            if let Payload::Config(config) = &entry.payload {
                return (self.base.index + 1 + offset as u64, config.clone());
            }
        }
        (self.base.index, self.base_config.clone())
    }

    /// Discards the entries up to and including `index`, which becomes the new `base` (the last compacted
    /// entry).
    ///
    /// # Panics
    /// Panics if `index` is before the base or after the last entry.
    pub fn compact(&mut self, index: u64) {
        let term = self.term_at(index).expect("cannot compact to an index that is not in the log");
        (_, self.base_config) = self.config_at(index);
        for entry in self.entries.drain(..self.offset(index + 1)) {
            self.bytes -= entry.size() as u64;
        }
        self.base = Position { term, index };
    }

    /// Returns the position of the last entry whose index is at most `at.index` and whose term is at most
    /// `at.term`.
    ///
    /// Terms never decrease along a log, so no later entry can match another log that contains `at`. Follower
    /// and leader both use this to skip whole terms after a failed consistency check (§5.3, in etcd's
    /// variant).
    ///
    /// `at.index` may be beyond the end of the log. The search stops at the base, which is returned whatever
    /// its term. If `at.index` is before the base, the result has that index and term 0.
    pub fn last_possible_match(&self, at: Position) -> Position {
        // solution: begin — Part B: skip a whole term at a time
        let mut index = at.index.min(self.last().index);
        while index > self.base.index && self.term_at(index).is_some_and(|term| term > at.term) {
            index -= 1;
        }
        Position { term: self.term_at(index).unwrap_or(0), index }
        // solution: end
    }
}
