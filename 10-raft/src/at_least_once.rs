//! Commands without a client session ([`Ask::DoAtLeastOnce`](crate::Ask::DoAtLeastOnce)). Provided code.
//!
//! A session allows one command in flight, and opening it takes a round trip. A service whose commands are
//! idempotent needs neither. Every command in the log must have a serial, though, so the leader opens one
//! session for all such commands, and numbers them with their log indexes. These numbers only increase, so
//! the session filters nothing.

use crate::log::Payload;
use crate::member::Member;
use crate::node::Ctx;
use crate::sessions::{MOST_SESSIONS, Serial};
use simnet::StateMachine;

/// The session that a leader has opened for commands that have none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct LeaderSession {
    /// The term of the session's entries. A later leader may have overwritten those of an earlier term.
    term: u64,
    /// The serial of the latest command.
    latest: Serial,
}

impl<S: StateMachine> Member<S> {
    /// Returns a serial for the next entry of the leader's log. Opens a session first, unless the leader has
    /// one that cannot have been evicted.
    pub(crate) fn next_own_serial(&mut self, ctx: &mut Ctx<'_, S>) -> Serial {
        let last = self.log.last().index;
        let session = match self.deployment.own_session {
            // A serial's number is its entry's index. Evicting the session takes `MOST_SESSIONS` later entries.
            Some(own) if own.term == self.term && last - own.latest.number < MOST_SESSIONS as u64 => {
                own.latest.session
            }
            _ => {
                self.propose(Payload::Open, None, ctx);
                // A session's id is the index of the entry that opens it.
                last + 1
            }
        };
        let latest = Serial { session, number: self.log.last().index + 1 };
        self.deployment.own_session = Some(LeaderSession { term: self.term, latest });
        latest
    }
}
