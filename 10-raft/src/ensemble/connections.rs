//! The client connections of one member, and admission control for their requests. Provided code.
//!
//! The leader holds back every response until all earlier writes are committed, so a long backlog in its log would
//! delay the pings of all clients. Requests therefore wait at the member that has received them, also at the leader,
//! until its [window](FlowControl) has room. The connections take turns.
//!
//! A ZooKeeper client closes a connection that is silent for two thirds of its session timeout. If a connection's turn
//! has not come after one third, its next request is therefore sent anyway. A large write is **shed** instead, unless the
//! connection has an earlier request in flight, because its client would still have to wait for that one.
//!
//! Shedding closes the connection. An error for that write alone would let the writes behind it take effect, whereas
//! ZooKeeper guarantees that the writes of a connection take effect in order and without a gap.
//!
//! The leader restarts a session's timeout with every request that it receives. The queue of a client that has stopped
//! would keep its session alive, so a connection is also closed if nothing has arrived on it for a whole session timeout.

use super::forwarding::FlowControl;
use crate::member::encoded_size;
use coordination::message::Message;
use coordination::request::Request;
use simnet::Time;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// A request up to this size, such as a ping, needs no room in the window if its connection has nothing in flight.
const SMALL_REQUEST_BYTES: usize = 256;
/// What a member prints when it sheds a write under overload.
const OVERLOADED: &str = "the ensemble is overloaded, and a write has waited for a third of the session timeout; \
                          next: write less at a time, or raise the session timeout";
/// What a member prints when it discards the queue of a silent client.
const SILENT: &str =
    "no request was read from it for its session timeout, so its waiting requests were discarded";

/// One client connection of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Connection {
    /// The number of responses and events forwarded to the client so far.
    forwarded: u64,
    /// The size of each request that the leader has not answered yet, oldest first.
    in_flight: VecDeque<usize>,
    /// The requests that wait for the window. The gateway limits their size.
    queued: VecDeque<Message>,
    /// When a request was last sent or answered, or arrived while the connection was idle.
    last_progress: Time,
    /// When the latest request arrived.
    last_arrival: Time,
    /// The session timeout, once the session is open.
    timeout: Option<Duration>,
}

impl Connection {
    /// Returns whether the next request is small, and the only one that would be in flight.
    fn has_small_request(&self) -> bool {
        self.in_flight.is_empty()
            && self.queued.front().is_some_and(|next| encoded_size(next) <= SMALL_REQUEST_BYTES)
    }

    fn is_overdue(&self, now: Time) -> bool {
        self.timeout.is_some_and(|timeout| now >= self.last_progress + timeout / 3)
    }

    fn is_silent(&self, now: Time) -> bool {
        self.timeout.is_some_and(|timeout| now >= self.last_arrival + timeout)
    }

    /// Returns whether the next request is a large write, and the only one that would be in flight.
    fn has_only_large_write(&self) -> bool {
        self.in_flight.is_empty()
            && !self.has_small_request()
            && matches!(self.queued.front(), Some(Message::Ask { request: Request::Write(_), .. }))
    }
}

/// What happens to a request that leaves its queue.
pub(super) enum Turn {
    /// The request goes to the leader's server.
    Send(Message),
    /// The request and all later ones have been discarded, and their connection closed, for the reason `why`.
    Shed { connection: u64, why: &'static str },
}

/// The open client connections of a member, with their requests to the leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Connections {
    open: BTreeMap<u64, Connection>,
    /// The connections that have queued requests, in the order of their turns.
    turns: VecDeque<u64>,
    flow: FlowControl,
}

impl Connections {
    /// Creates the state for an ensemble with this election timeout.
    pub fn new(election: Duration) -> Self {
        Connections { open: BTreeMap::new(), turns: VecDeque::new(), flow: FlowControl::new(election / 2) }
    }

    pub fn open(&mut self, id: u64) {
        self.close(id);
        self.open.insert(id, Connection::default());
    }

    pub fn close(&mut self, id: u64) {
        let Some(closed) = self.open.remove(&id) else { return };
        self.turns.retain(|other| *other != id);
        for bytes in closed.in_flight {
            self.flow.release(bytes);
        }
    }

    /// Returns the ids of the open connections.
    pub fn ids(&self) -> impl Iterator<Item = u64> {
        self.open.keys().copied()
    }

    /// Returns the sequence number of the next response or event, or `None` if the connection is closed.
    pub fn next_place(&self, id: u64) -> Option<u64> {
        self.open.get(&id).map(|connection| connection.forwarded)
    }

    /// Records that a message of the server is being passed to its client.
    pub fn record_forwarded(&mut self, message: &Message, now: Time) {
        let Some(id) = message.to_client() else { return };
        let Some(connection) = self.open.get_mut(&id) else { return };
        match message {
            Message::Opened { granted: Some(granted), .. } => {
                connection.timeout = Some(Duration::from_millis(granted.timeout_ms.into()));
            }
            Message::Answer { .. } => {
                connection.forwarded += 1;
                connection.last_progress = now;
                if let Some(bytes) = connection.in_flight.pop_front() {
                    self.flow.complete(bytes, now);
                }
            }
            Message::Notify { .. } => connection.forwarded += 1,
            Message::Close { .. } | Message::Inspected { .. } => self.close(id),
            _ => {}
        }
    }

    /// Queues a request for the leader. It is discarded if the connection is closed.
    pub fn push(&mut self, id: u64, request: Message, now: Time) {
        let Some(connection) = self.open.get_mut(&id) else { return };
        if connection.queued.is_empty() {
            self.turns.push_back(id);
            if connection.in_flight.is_empty() {
                connection.last_progress = now;
            }
        }
        connection.last_arrival = now;
        connection.queued.push_back(request);
    }

    /// Removes the next request that may be sent or must be shed. Call this until it returns `None`, after every event.
    pub fn pop(&mut self, now: Time) -> Option<Turn> {
        let has_room = self.flow.has_room(now);
        let position = self.turns.iter().position(|id| {
            let connection = &self.open[id];
            has_room || connection.has_small_request() || connection.is_overdue(now)
        })?;
        let id = self.turns[position];
        let connection = self.open.get_mut(&id)?;

        if connection.is_silent(now) {
            self.close(id);
            return Some(Turn::Shed { connection: id, why: SILENT });
        }
        if !has_room && connection.has_only_large_write() {
            self.close(id);
            return Some(Turn::Shed { connection: id, why: OVERLOADED });
        }

        let request = connection.queued.pop_front()?;
        connection.in_flight.push_back(self.flow.start(&request));
        connection.last_progress = now;

        // A connection that has bypassed the window keeps its place for its next request.
        if connection.queued.is_empty() {
            self.turns.remove(position);
        } else if has_room {
            self.turns.rotate_left(1);
        }
        Some(Turn::Send(request))
    }
}
