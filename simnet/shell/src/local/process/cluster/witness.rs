//! A running member's part in detecting old directories: what it announces, what it remembers, and when it saves that.
//! This module does no I/O, so that its tests can interrupt a member between any two steps.
//!
//! A member announces a count only once `starts.json` has it durably. Its directory therefore always has every count
//! that a peer has seen, however the member stops.

use super::history::{MEMORY, Verdict};
use super::postscript::Postscript;
use super::starts::Starts;

/// The shortest time between two rises of the count, and the pause after a failed save, in microseconds.
pub(super) const SAVE_INTERVAL_US: u64 = 2_000_000;

/// The history of one member's directory, and its knowledge of the others.
#[derive(Debug, Default)]
pub(super) struct Witness {
    /// The next contents of `starts.json`.
    starts: Starts,
    /// The highest count that is durable.
    synced_count: u64,
    /// Whether the member has written a log, to a directory or to memory.
    has_log: bool,
    /// Whether the member had a log when it started. If not, its directory is later than any that a peer has seen.
    had_log_at_start: bool,
    /// Whether the log has grown since the count last rose.
    has_grown: bool,
    /// Whether `starts` has changed since the last save began, or that save has failed.
    is_unsaved: bool,
    /// When the count may rise again, in microseconds.
    next_rise_us: u64,
    /// When the next save may begin, in microseconds.
    next_save_us: u64,
}

/// The result of a peer's postscript.
#[derive(Debug)]
pub(super) struct Received {
    /// The verdict on the peer's directory.
    pub verdict: Verdict,
    /// Whether this member has learned of a directory that its own replaces, which it must announce.
    pub must_announce: bool,
}

impl Witness {
    /// Begins a start with the random `token`. The caller must save [`Witness::starts`] before it announces anything.
    pub fn start(mut starts: Starts, has_log: bool, token: u64) -> Self {
        starts.own.add_start(token);
        let synced_count = starts.own.count();
        Witness { starts, synced_count, has_log, had_log_at_start: has_log, ..Witness::default() }
    }

    /// Returns the next contents of `starts.json`.
    pub fn starts(&self) -> &Starts {
        &self.starts
    }

    /// Returns the highest count that is durable.
    pub fn synced_count(&self) -> u64 {
        self.synced_count
    }

    /// Notes that the member is about to write to its log. Returns whether it had none before.
    pub fn begin_log(&mut self) -> bool {
        !std::mem::replace(&mut self.has_log, true)
    }

    /// Notes that a write to the log has been synced.
    pub fn log_has_grown(&mut self) {
        self.has_grown = true;
    }

    /// Returns what to announce to the member `peer`.
    pub fn postscript_for(&self, peer: &str) -> Postscript {
        let mut history = self.starts.own.clone();
        history.set_count(self.synced_count);
        let seen = self.starts.seen.get(peer).cloned().unwrap_or_default();
        Postscript { history, has_log: self.has_log, seen, is_version_1: false }
    }

    /// Takes the postscript of the member `peer`. Returns `None` if it shows that this member's directory is old. The
    /// caller must then save [`Witness::starts`], and stop.
    pub fn receive(&mut self, peer: &str, mut postscript: Postscript) -> Option<Received> {
        let own = &mut self.starts.own;
        if postscript.seen.shows_old(own) {
            self.starts.stale_for = Some(peer.to_string());
            return None;
        }

        // From now on, a backup that knows only this member's earlier directory cannot order the two.
        if postscript.has_log && postscript.history.directory != MEMORY {
            self.is_unsaved |= std::mem::take(&mut own.is_migrated);
        }

        let replaced_before = own.replaces.len();
        own.replaces.extend(postscript.seen.replaced);
        if !self.had_log_at_start {
            let directories = postscript.seen.histories.iter().map(|history| history.directory);
            own.replaces.extend(directories.filter(|token| ![own.directory, MEMORY].contains(token)));
        }
        let must_announce = own.replaces.len() > replaced_before;
        self.is_unsaved |= must_announce;
        if own.directory == MEMORY {
            return Some(Received { verdict: Verdict::Current, must_announce });
        }

        let seen = self.starts.seen.entry(peer.to_string()).or_default();
        let verdict = seen.judge(&postscript.history);
        if verdict == Verdict::OldCopy
            && postscript.history.is_migrated
            && seen.history_of(postscript.history.directory).is_none()
        {
            // A member that has never met the peer may accept the directory, which then no longer counts as migrated.
            self.is_unsaved |= seen.replaced.insert(postscript.history.directory);
        }
        // A start without a log may be a mistake, which must not make the member's real directory old.
        if verdict == Verdict::Current && postscript.has_log {
            if postscript.is_version_1 {
                // Such a member records no replaced directories, and its latest one replaces all others.
                let directories = seen.histories.iter().map(|history| history.directory);
                let latest = postscript.history.directory;
                postscript.history.replaces =
                    directories.filter(|token| ![latest, MEMORY].contains(token)).collect();
            }
            self.is_unsaved |= seen.remember(postscript.history);
        }
        Some(Received { verdict, must_announce })
    }

    /// Returns when to call [`Witness::begin_save`], in microseconds, or `None` if there is nothing to save.
    pub fn save_due_us(&self) -> Option<u64> {
        if self.is_unsaved {
            Some(self.next_save_us)
        } else if self.has_grown {
            Some(self.next_rise_us)
        } else {
            None
        }
    }

    /// Raises the count if that is due, and returns what to save. Until [`Witness::finish_save`], no other save may begin.
    pub fn begin_save(&mut self, now_us: u64) -> Starts {
        if self.has_grown && now_us >= self.next_rise_us {
            self.starts.own.set_count(self.starts.own.count().saturating_add(1));
            self.has_grown = false;
            self.next_rise_us = now_us.saturating_add(SAVE_INTERVAL_US);
        }
        self.is_unsaved = false;
        self.starts.clone()
    }

    /// Notes that the save has been synced, so that its count may be announced.
    pub fn finish_save(&mut self) {
        self.synced_count = self.starts.own.count();
    }

    /// Notes that the save has failed, and schedules another.
    pub fn fail_save(&mut self, now_us: u64) {
        self.is_unsaved = true;
        self.next_save_us = now_us.saturating_add(SAVE_INTERVAL_US);
    }
}

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
