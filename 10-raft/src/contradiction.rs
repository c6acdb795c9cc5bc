//! Keeping committed entries that a leader's log lacks. Provided code.
//!
//! Leader Completeness (paper §5.4) holds only if no member forgets what it has stored. A member that is restored from a
//! backup does, and it can then elect a member that lags. A follower that obeyed this leader would erase the only copy
//! of acknowledged writes. A server therefore compares the leader's messages with its committed entries, and
//! [stops](stop_contradicted) at a difference. A simulated member does none of this, so that the monitors report the
//! broken invariant.
//!
//! Two things are stored only for this comparison:
//!
//! - the position of the last committed entry, because the commit index of a restarted member is that of its snapshot;
//! - at the end of a snapshot, the first position of each term, because a snapshot has no entries to compare.

use crate::config::Config;
use crate::log::{Entry, Position};
use crate::member::Member;
use crate::message::Message;
use crate::node::Ctx;
use serde_bytes::Bytes;
use simnet::local::cluster::stop_contradicted;
use simnet::{NodeId, StateMachine, Time};

/// The storage record that holds the position of the last committed entry.
const COMMITTED: &str = "committed";
/// How many of the latest terms a snapshot lists.
const MAX_LISTED_TERMS: usize = 1_000;
/// The size of the largest entry that is sent only for comparison.
const MAX_COMPARED_BYTES: usize = 1 << 10;

/// The state of the record [`COMMITTED`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct StoredCommit {
    /// The record's value. After a restart, it can be ahead of the commit index.
    last: Position,
    /// The end of the log after the previous event.
    log_end: Position,
    /// Whether the record has changed since it was last synced for its own sake.
    needs_sync: bool,
    /// The earliest time of the next such sync.
    next_sync: Time,
}

impl<S: StateMachine> Member<S> {
    /// Returns whether this member stores real data.
    fn is_server(&self) -> bool {
        self.asks_first && self.pace.listed_nodes.is_some()
    }

    /// Reads the last committed position, which recovery would release together with the rest of the storage.
    pub(crate) fn read_commit(ctx: &mut Ctx<'_, S>) -> Position {
        ctx.storage().read(COMMITTED).unwrap_or_default()
    }

    /// Takes the result of [`read_commit`](Self::read_commit), unless the repair of a damaged log has discarded that entry.
    pub(crate) fn restore_commit(&mut self, last: Position) {
        if self.log.term_at(last.index) == Some(last.term) {
            self.deployment.stored_commit.last = last;
        }
    }

    /// Writes the last committed position if it has advanced. It gets a sync of its own at most once per election timeout.
    ///
    /// In between, it is written only together with an entry, or if all entries are committed. At any other time, it could
    /// cause a further sync for which acknowledgments wait.
    pub(crate) fn store_commit(&mut self, ctx: &mut Ctx<'_, S>) {
        if !self.is_server() {
            return;
        }
        let last = self.last_committed();
        let log_end = self.log.last();
        let stored = &mut self.deployment.stored_commit;
        let may_sync = ctx.steady() >= stored.next_sync;
        let delays_nothing = log_end != stored.log_end || log_end == last;
        stored.log_end = log_end;

        if last != stored.last && (may_sync || delays_nothing) {
            ctx.storage().write(COMMITTED, &last);
            stored.last = last;
            stored.needs_sync = true;
        }
        if stored.needs_sync && may_sync {
            ctx.storage().sync();
            stored.needs_sync = false;
            stored.next_sync = ctx.steady() + self.pace.election;
        }
    }

    /// Returns the position of the last entry that this member knows, or has known before a restart, to be committed.
    fn last_committed(&self) -> Position {
        let term = self.log.term_at(self.commit).unwrap_or_default();
        Position { term, index: self.commit }.max(self.deployment.stored_commit.last)
    }

    /// Stops a server if `message` comes from a current leader whose log differs from the committed entries, or has another
    /// entry at one of its positions.
    pub(crate) fn check_for_contradiction(&self, message: &Message<S>) {
        if !self.is_server() {
            return;
        }
        match message {
            Message::AppendEntries { term, prev, entries, .. } if *term >= self.term => {
                self.check_position(*prev);
                for (index, entry) in (prev.index + 1..=self.log.last().index).zip(entries) {
                    self.check_entry(index, entry);
                }
            }
            Message::InstallSnapshot { term, last, .. } if *term >= self.term => self.check_position(*last),
            _ => {}
        }
    }

    /// Stops unless a log with an entry `at` this position can have all committed entries.
    fn check_position(&self, at: Position) {
        let committed = self.last_committed();
        // Terms never decrease along a log.
        let is_possible = match self.log.term_at(at.index) {
            _ if at.index > committed.index => at.term >= committed.term,
            Some(term) => at.term == term,
            None => at.term <= self.log.base().term,
        };
        if !is_possible {
            self.stop_at(at);
        }
    }

    /// Stops if `entry` differs from the committed entry at `index`, or from any entry of its term there. Members that have
    /// forgotten their votes can elect a second leader for a term, so the position is not enough.
    fn check_entry(&self, index: u64, entry: &Entry<S>) {
        let at = Position { term: entry.term, index };
        self.check_position(at);
        // Equal commands may have different encodings, and fields that are not sent may differ.
        if let Some(own) = self.log.get(index)
            && own.term == entry.term
            && own != entry
            && postcard::to_vec(own) != postcard::to_vec(entry)
        {
            stop_contradicted(format_args!(
                "it has an entry at (term {0}, index {index}), but the leader's log differs there, so term {0} had two leaders",
                entry.term
            ));
        }
    }

    /// In a server that leads, sends the entry at `index` before a probe that names only its position. The follower can then
    /// tell it from that of another leader of the same term. A large entry is left out, because it would delay the probe.
    pub(crate) fn send_for_comparison(&self, to: NodeId, round: u64, index: u64, ctx: &mut Ctx<'_, S>) {
        if self.is_server()
            && let Some(entry) = self.log.get(index).filter(|entry| entry.size() <= MAX_COMPARED_BYTES)
            && let Some(term) = self.log.term_at(index - 1)
        {
            let prev = Position { term, index: index - 1 };
            let entries = vec![entry.clone()];
            ctx.send(to, Message::AppendEntries { term: self.term, round, prev, entries, commit: 0 });
        }
    }

    /// Stops a server that is about to install the snapshot `bytes`, if that lacks the last committed entry.
    pub(crate) fn check_terms_of_snapshot(&self, bytes: &[u8]) {
        let index = self.last_committed().index;
        if self.is_server()
            && let Some(first) = terms_of(bytes).iter().rfind(|first| first.index <= index)
        {
            self.check_position(Position { term: first.term, index });
        }
    }

    /// In a server, appends the first position of each term to `bytes`, the snapshot that ends at the commit index.
    pub(crate) fn append_terms(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        if !self.is_server() {
            return bytes;
        }
        let mut terms = terms_of(&self.image.bytes);
        for index in self.image.last.index + 1..=self.commit {
            if let Some(term) = self.log.term_at(index)
                && terms.last().is_none_or(|first| first.term != term)
            {
                terms.push(Position { term, index });
            }
        }
        let listed = &terms[terms.len().saturating_sub(MAX_LISTED_TERMS)..];
        postcard::to_extend(listed, &mut bytes).expect("positions are serializable");
        bytes
    }

    fn stop_at(&self, at: Position) -> ! {
        let committed = self.last_committed();
        stop_contradicted(format_args!(
            "its entries up to (term {}, index {}) are committed, but the leader's log differs at (term {}, index {})",
            committed.term, committed.index, at.term, at.index
        ))
    }
}

/// Returns the first known position of each term in a snapshot. The list is optional, and may lack the oldest terms.
fn terms_of(snapshot: &[u8]) -> Vec<Position> {
    match postcard::from_bytes::<(Config, &Bytes, Vec<Position>)>(snapshot) {
        Ok((_, _, terms)) => terms,
        Err(_) => Vec::new(),
    }
}
