//! Flow control for the ZooKeeper messages between a member and the leader. Provided code.
//!
//! These messages share a connection with Raft's. If heartbeats or their acknowledgments wait behind them for an
//! election timeout, the leader changes, which closes all client connections. So each side keeps only as many bytes
//! in flight as arrive in a fraction of that timeout, and queues the rest.

use crate::member::encoded_size;
use coordination::message::Message;
use simnet::Time;
use simnet::admission::Window;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The bytes that may be in flight before the throughput is known.
const MIN_WINDOW_BYTES: usize = 8 << 10;
/// The window has no room while this many bytes are in flight, because a transport drops messages when its queue
/// is full. Together with the largest message, that leaves space for Raft's own messages.
const MAX_WINDOW_BYTES: usize = 4 << 20;
/// What each message counts against that maximum in addition to its size, because a transport also limits their number.
const MESSAGE_COST_BYTES: usize = 2 << 10;
/// The limit on the responses and events that the leader queues for one follower, in bytes.
pub(super) const MAX_OUTBOX_BYTES: usize = 512 << 20;

/// Returns about how many bytes a queued message occupies.
fn memory(message: &Message) -> usize {
    encoded_size(message) + size_of::<Message>()
}

/// Counts the messages in flight in one direction, and limits them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct FlowControl {
    window: Window,
    bytes: usize,
    messages: usize,
}

impl FlowControl {
    /// Creates a limit under which a message is in flight for about `target_delay` on a busy link.
    pub fn new(target_delay: Duration) -> Self {
        FlowControl { window: Window::new(MIN_WINDOW_BYTES, target_delay), bytes: 0, messages: 0 }
    }

    /// Returns whether another message of any size may be sent.
    pub fn has_room(&self, now: Time) -> bool {
        self.bytes < self.window.limit(now)
            && self.bytes + self.messages * MESSAGE_COST_BYTES < MAX_WINDOW_BYTES
    }

    /// Counts a message that is being sent, and returns its size.
    pub fn start(&mut self, message: &Message) -> usize {
        let bytes = encoded_size(message);
        self.bytes += bytes;
        self.messages += 1;
        bytes
    }

    /// Frees the room of a message that has arrived, and counts it toward the throughput.
    pub fn complete(&mut self, bytes: usize, now: Time) {
        self.window.record(bytes, now);
        self.release(bytes);
    }

    /// Frees the room of a message whose arrival will not be reported.
    pub fn release(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.messages -= 1;
    }
}

/// A message that may still be in the transport's queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct InFlight {
    /// The heartbeat round during which it was sent.
    round: u64,
    bytes: usize,
}

/// The leader's messages for the clients of one follower. The connections take turns.
///
/// Raft's heartbeats share the connection with these messages. Once the follower acknowledges a heartbeat
/// round, all messages from before that round have therefore left the transport's queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Outbox {
    /// The messages of each connection that has any.
    queued: BTreeMap<u64, VecDeque<Message>>,
    queued_bytes: usize,
    /// The lowest id of a connection that has not had its turn in this cycle.
    next_turn: u64,
    in_flight: VecDeque<InFlight>,
    flow: FlowControl,
}

impl Outbox {
    /// Creates an outbox for an ensemble with this election timeout.
    pub fn new(election: Duration) -> Self {
        Outbox {
            queued: BTreeMap::new(),
            queued_bytes: 0,
            next_turn: 0,
            in_flight: VecDeque::new(),
            flow: FlowControl::new(election / 4),
        }
    }

    /// Queues a message for `connection`, regardless of the limit.
    pub fn push(&mut self, connection: u64, message: Message) {
        self.queued_bytes += memory(&message);
        self.queued.entry(connection).or_default().push_back(message);
    }

    /// Returns whether the queue exceeds [`MAX_OUTBOX_BYTES`].
    pub fn is_over_limit(&self) -> bool {
        self.queued_bytes > MAX_OUTBOX_BYTES
    }

    /// Discards the queued messages for a connection that is closed.
    pub fn discard(&mut self, connection: u64) {
        for message in self.queued.remove(&connection).unwrap_or_default() {
            self.queued_bytes -= memory(&message);
        }
    }

    /// Returns the next message if the window allows sending it. `round` is the current heartbeat round, and
    /// `acknowledged` is the latest one that the follower has acknowledged.
    pub fn pop(&mut self, round: u64, acknowledged: u64, now: Time) -> Option<Message> {
        while let Some(oldest) = self.in_flight.pop_front_if(|oldest| oldest.round < acknowledged) {
            self.flow.complete(oldest.bytes, now);
        }
        if self.queued.is_empty() || !self.flow.has_room(now) {
            return None;
        }

        let message = self.take_turn()?;
        self.queued_bytes -= memory(&message);
        self.in_flight.push_back(InFlight { round, bytes: self.flow.start(&message) });
        Some(message)
    }

    /// Removes the first message of the connection whose turn it is.
    fn take_turn(&mut self) -> Option<Message> {
        let (&connection, _) = self.queued.range(self.next_turn..).chain(&self.queued).next()?;
        self.next_turn = connection.wrapping_add(1);

        let messages = self.queued.get_mut(&connection)?;
        let message = messages.pop_front();
        if messages.is_empty() {
            self.queued.remove(&connection);
        }
        message
    }

    /// Returns whether messages are waiting for the acknowledgment of a round after `round`.
    pub fn needs_round_after(&self, round: u64) -> bool {
        !self.queued.is_empty() && self.in_flight.back().is_some_and(|newest| newest.round == round)
    }
}
