//! Decides whether a data directory is an old copy, by comparing histories. This module does no I/O.
//!
//! A directory's [`History`] has a random token for each of its starts, and a **count** that rises while its log grows.
//! A copy has the same history up to the moment at which it was taken. For example, m2 is copied during its second
//! start, keeps writing, and is later started on the copy:
//!
//! ```text
//! seen by m3:  start 1 (token a, count 4)   start 2 (token b, count 70)
//! the copy:    start 1 (token a, count 4)   start 2 (token b, count 10)   start 3 (token c, count 10)
//! ```
//!
//! The two histories part at the count 10, and m3 has seen a higher one, so the copy lacks entries. A file's inode or
//! time cannot replace a history, because copying a backup over a directory can preserve both.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// How many starts a history keeps. A member that has missed more of them cannot judge the history.
pub(super) const KEPT_STARTS: usize = 64;
/// The directory token of a member that keeps its data in memory.
pub(super) const MEMORY: u64 = 0;

/// One start of a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Start {
    pub token: u64,
    /// The latest count of this start. A start continues with the count of the previous one.
    pub count: u64,
}

/// The starts of one data directory. The default is the history of a member without one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct History {
    /// The token that identifies the directory and its copies, or [`MEMORY`].
    pub directory: u64,
    /// Whether the directory had a log before it got that token, and has not been accepted by a member with a log since.
    pub is_migrated: bool,
    /// The latest starts, by their numbers.
    pub starts: BTreeMap<u64, Start>,
    /// The tokens of the member's earlier directories.
    pub replaces: BTreeSet<u64>,
}

/// The last point that two histories of one directory have in common.
struct Parting {
    number: u64,
    count: u64,
}

impl History {
    /// Adds a start with the random `token`.
    pub fn add_start(&mut self, token: u64) {
        self.starts.insert(self.last_number().saturating_add(1), Start { token, count: self.count() });
        if self.starts.len() > KEPT_STARTS {
            self.starts.pop_first();
        }
    }

    /// Returns the count of the latest start.
    pub fn count(&self) -> u64 {
        self.starts.last_key_value().map_or(0, |(_, start)| start.count)
    }

    /// Sets the count of the latest start.
    pub fn set_count(&mut self, count: u64) {
        if let Some(mut latest) = self.starts.last_entry() {
            latest.get_mut().count = count;
        }
    }

    /// Returns the number of the latest start, or 0 if there is none.
    pub fn last_number(&self) -> u64 {
        self.starts.last_key_value().map_or(0, |(number, _)| *number)
    }

    fn parting_from(&self, other: &History) -> Option<Parting> {
        for (number, own) in self.starts.iter().rev() {
            if let Some(theirs) = other.starts.get(number)
                && theirs.token == own.token
            {
                return Some(Parting { number: *number, count: own.count.min(theirs.count) });
            }
        }
        None
    }

    /// Returns whether `later` begins with this history.
    pub fn is_prefix_of(&self, later: &History) -> bool {
        let Some(parting) = self.parting_from(later) else { return false };
        parting.number == self.last_number() && parting.count == self.count()
    }

    /// Returns whether this history lacks a part of `seen`, which is a history of the same directory.
    fn is_behind(&self, seen: &History) -> bool {
        let Some(parting) = self.parting_from(seen) else {
            // Either this history has dropped all starts of `seen`, or it has never had them.
            return self.starts.keys().any(|number| *number <= seen.last_number());
        };
        if seen.count() > parting.count {
            return true;
        }

        // The log of `seen` has not grown since the parting, so either side may be the copy. For example, a copy is
        // started once, and only the member that has not seen the original's last start or write remembers that. The
        // original must then not be refused. So the starts of `seen` count only if this side has nothing but its present one.
        let has_moved_on = self.count() > parting.count || self.last_number() - parting.number > 1;
        seen.last_number() > parting.number && !has_moved_on
    }
}

/// What a member concludes from the history that a peer has announced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Nothing shows that the peer has a later start or directory.
    #[default]
    Current,
    /// The announcement was delayed, and the same directory has been started again since.
    EarlierStart,
    /// The directory is an old copy, or has been replaced.
    OldCopy,
}

/// What a member knows about the directories of one other member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Seen {
    /// The directories that are not known to be replaced, with the most recently announced one last. There are several
    /// only if none of them is known to be the latest.
    pub histories: Vec<History>,
    /// The tokens of the directories that are replaced.
    pub replaced: BTreeSet<u64>,
}

impl Seen {
    /// Returns whether the directory whose present history is `history` is old.
    pub fn shows_old(&self, history: &History) -> bool {
        if history.directory == MEMORY {
            return false;
        }
        if self.replaced.contains(&history.directory) {
            return true;
        }
        match self.history_of(history.directory) {
            Some(seen) => history.is_behind(seen),
            // A directory that has just lost its history, such as a salvaged one, is a copy of one that had it.
            None => history.is_migrated && !self.histories.is_empty(),
        }
    }

    /// Judges an announced history, which its directory may have extended since.
    pub fn judge(&self, history: &History) -> Verdict {
        match self.history_of(history.directory) {
            Some(seen) if history.is_prefix_of(seen) => {
                if history.last_number() == seen.last_number() {
                    Verdict::Current
                } else {
                    Verdict::EarlierStart
                }
            }
            _ if self.shows_old(history) => Verdict::OldCopy,
            _ => Verdict::Current,
        }
    }

    /// Remembers the history of a directory that has a log and is not old. Returns whether it was new.
    pub fn remember(&mut self, mut history: History) -> bool {
        let before = self.clone();
        self.replaced.append(&mut history.replaces);
        if !self.history_of(history.directory).is_some_and(|seen| history.is_prefix_of(seen)) {
            self.histories.retain(|seen| seen.directory != history.directory);
            self.histories.push(history);
        }
        self.histories.retain(|seen| !self.replaced.contains(&seen.directory));
        *self != before
    }

    /// Returns the remembered history of `directory`, unless that is unknown or replaced.
    pub fn history_of(&self, directory: u64) -> Option<&History> {
        self.histories.iter().find(|seen| seen.directory == directory)
    }
}
