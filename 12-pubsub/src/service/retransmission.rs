//! Limits the large histories that a server sends. Provided code.
//!
//! The lab's protocol answers every `Subscribe` with all the samples that the reader lacks. With payloads, that can be
//! megabytes, several times per second and topic. Lease renewals would wait behind these copies, and every lease that
//! expires causes more of them, so the service might never recover from a short pause.
//!
//! A large history is therefore sent again only after a pause, and only a few are on their way to one server at a
//! time. A history that is held back is sent empty or not at all, and the reader asks again.

use super::PACE;
use super::client::MAX_HISTORY_BYTES;
use super::readers::Readers;
use crate::message::History;
use simnet::{NodeId, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// A history is limited if its payloads have at least this many bytes.
const LARGE_BYTES: usize = 16 << 10;
/// The limit on the unconfirmed histories for one server, which is half of the transport's queue.
const WINDOW_BYTES: usize = 2 * MAX_HISTORY_BYTES;
/// How long a history counts as being on its way. This doubles with each copy, up to [`MAX_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// A reader of one publisher's samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Key {
    server: NodeId,
    reader: NodeId,
    publisher: NodeId,
}

/// A large history that a reader has asked for, and has not confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Transfer {
    session: u64,
    /// The reader's position once it has the history.
    end: u64,
    bytes: usize,
    last_asked: Time,
    /// How long the next copy will count as being on its way.
    next_pause: Duration,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum State {
    /// The history waits for room in the window. Lower tickets go first.
    Waiting { ticket: u64 },
    /// A copy is assumed to be on its way.
    Sent { until: Time },
}

impl Transfer {
    /// Returns whether the reply `history` shows that the reader no longer needs this transfer.
    fn is_confirmed_by(&self, history: &History) -> bool {
        history.session != self.session || (!history.welcome && history.first >= self.end)
    }

    /// Returns whether the transfer has a claim to the window before the one with `ticket`.
    fn is_ahead_of(&self, ticket: u64, now: Time) -> bool {
        match self.state {
            State::Waiting { ticket: own } => own < ticket,
            State::Sent { until } => now < until,
        }
    }
}

/// The large histories of all nodes in one server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Retransmissions {
    transfers: BTreeMap<Key, Transfer>,
    tickets: u64,
    pub readers: Readers,
}

impl Retransmissions {
    /// Returns whether `history`, whose payloads have `bytes` bytes, may be sent to `reader` in `server` now.
    pub fn admit(
        &mut self,
        server: NodeId,
        reader: NodeId,
        history: &History,
        bytes: usize,
        now: Time,
    ) -> bool {
        if self.readers.is_on_its_way(reader, history, now) {
            return false;
        }
        let key = Key { server, reader, publisher: history.publisher };
        let earlier = self.transfers.remove(&key);
        if bytes < LARGE_BYTES {
            return true;
        }

        // A reader that has stopped asking is gone, and must not hold up the others.
        self.transfers.retain(|_, transfer| now < transfer.last_asked + PACE.lease);
        let mut next_pause = FIRST_PAUSE;
        self.tickets += 1;
        let mut ticket = self.tickets;
        if let Some(earlier) = earlier
            && !earlier.is_confirmed_by(history)
        {
            next_pause = earlier.next_pause;
            match earlier.state {
                State::Waiting { ticket: own } => ticket = own,
                State::Sent { until } if now < until => {
                    self.transfers.insert(key, Transfer { last_asked: now, ..earlier });
                    return false;
                }
                State::Sent { .. } => {}
            }
        }

        let has_room = self.bytes_ahead_of(ticket, server, now) + bytes <= WINDOW_BYTES;
        let mut state = State::Waiting { ticket };
        if has_room {
            state = State::Sent { until: now + next_pause };
            next_pause = MAX_PAUSE.min(2 * next_pause);
        }
        let History { session, next: end, .. } = *history;
        self.transfers.insert(key, Transfer { session, end, bytes, last_asked: now, next_pause, state });
        has_room
    }

    fn bytes_ahead_of(&self, ticket: u64, server: NodeId, now: Time) -> usize {
        let transfers = self.transfers.iter();
        transfers
            .filter(|(key, transfer)| key.server == server && transfer.is_ahead_of(ticket, now))
            .map(|(_, transfer)| transfer.bytes)
            .sum()
    }
}
