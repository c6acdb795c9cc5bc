//! How a server of the store sends messages over a slow link. Provided code.
//!
//! The protocol's timeouts assume that a message arrives within milliseconds, but a large one may take seconds.
//! Servers are connected by TCP, which delivers in order, so three rules are enough to tolerate that:
//!
//! 1. **A `Prepare` or a large message is not retransmitted while it is in transit.** A `Ping` follows it. Once the
//!    `Pong` has arrived, the receiver either has the message or will never get it. A small `Prepare` is usually
//!    acknowledged at once, so its `Ping` is sent only when the first retransmission is due.
//! 2. **A large message is announced** to the whole group, because it delays the sender's other messages, such as
//!    heartbeats. The others extend their view change timeout until the sender's next message arrives.
//! 3. **The size of a batch follows the throughput**, so that many small requests do not form a large message.
//!
//! An announcement is a [`Part`] that has a length but no bytes.

use crate::client_table::Known;
use crate::message::{ClientId, Message, Request};
use crate::node::{Ctx, Timer};
use crate::replica::{Replica, Status};
use crate::view::View;
use serde::Serialize;
use simnet::admission::Window;
use simnet::parts::Part;
use simnet::{NodeId, StateMachine, Time};
use std::collections::BTreeMap;
use std::time::Duration;

/// The size in bytes from which a message counts as large.
const LARGE_BYTES: usize = 8 << 10;
/// The size in bytes up to which a `Prepare` is retransmitted freely, because a `Ping` and its `Pong` cost as much.
const TINY_BYTES: usize = 256;
/// The lowest bandwidth that an announcement allows for, which is 1 Mbit/s.
const MIN_BYTES_PER_MS: u64 = 125;
/// The size that a batch may have on any link.
pub(crate) const MIN_BATCH_BYTES: usize = 4 << 10;
/// A full batch should take a second divided by this number, which is well below the view change timeout.
const BATCHES_PER_SECOND: usize = 8;
/// The value of [`Part::of`] in an announcement. That field identifies the message that a chunk belongs to, and an
/// announcement belongs to none.
const NO_MESSAGE: u64 = 0;

/// One of the two sequences of paced messages to another replica. A message is **paced** if rule 1 applies to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Stream {
    to: NodeId,
    /// Whether the stream has `NewState` and `RecoveryResponse` messages, as in [`Message::Part`].
    is_state: bool,
}

/// The latest paced message of a stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Transfer {
    view: View,
    /// The op-number of the last request in the message. It is 0 in a stream of states, where every message of the
    /// same view counts as a retransmission.
    op: u64,
    transit: Transit,
}

/// Whether a message may still be on its way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Transit {
    /// No `Ping` has followed the message yet.
    #[default]
    Unknown,
    /// The `Ping` with this number has followed the message, and has not been answered.
    Pinged(u64),
    /// The message has arrived or is lost.
    Ended,
}

/// The paced messages that a replica has sent, and its throughput.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Pacing {
    /// The number of the latest [`numbered_ping`].
    last_ping: u64,
    /// The latest paced message of each stream.
    transfers: BTreeMap<Stream, Transfer>,
    /// The bytes of requests that were prepared in the last second.
    throughput: Window,
    /// The configured size of a batch, which a fast link reaches.
    max_batch_bytes: usize,
}

impl Pacing {
    pub(crate) fn new(max_batch_bytes: usize) -> Self {
        let throughput = Window::new(MIN_BATCH_BYTES * BATCHES_PER_SECOND, Duration::from_secs(1));
        Pacing { last_ping: 0, transfers: BTreeMap::new(), throughput, max_batch_bytes }
    }

    /// Records that `bytes` bytes of requests have been prepared, and returns the size for the next batch.
    pub(crate) fn next_batch_bytes(&mut self, bytes: usize, now: Time) -> usize {
        self.throughput.record(bytes, now);
        self.max_batch_bytes.min(self.throughput.limit(now) / BATCHES_PER_SECOND)
    }

    /// Handles a `Pong`, which shows that nothing that was sent to `from` before that `Ping` is still in transit.
    pub(crate) fn receive_pong(&mut self, from: NodeId, ping: u64) {
        for (stream, transfer) in &mut self.transfers {
            if stream.to == from && matches!(transfer.transit, Transit::Pinged(awaited) if awaited <= ping) {
                transfer.transit = Transit::Ended;
            }
        }
    }
}

fn encoded_size(value: &impl Serialize) -> usize {
    postcard::serialized_size(value).expect("a message can always be serialized")
}

/// Returns the `Ping` with this `number`, which the receiver's `Pong` repeats.
///
/// Servers use the same message as clients do. Its only field is a client-id, so that field holds the number, although
/// no client is involved.
fn numbered_ping<S: StateMachine>(number: u64) -> Message<S> {
    Message::Ping { client: ClientId(number) }
}

/// Returns the announcement of a message of `length` bytes, which is an empty chunk at the end of that message.
fn announcement<S: StateMachine>(length: u64) -> Message<S> {
    let part = Part { of: NO_MESSAGE, length, offset: length, bytes: Vec::new() };
    Message::Part { is_state: false, part }
}

/// Returns whether `part` only announces a large message.
pub(crate) fn is_announcement(part: &Part) -> bool {
    part.bytes.is_empty()
}

impl<S: StateMachine> Replica<S> {
    /// Sends a message, unless it is a `Prepare` or large, and an earlier copy is still in transit.
    pub(crate) fn send_paced(&mut self, to: NodeId, message: Message<S>, ctx: &mut Ctx<'_, S>) {
        let Some(pacing) = &mut self.pacing else { return };
        let bytes = encoded_size(&message);
        let is_large = bytes >= LARGE_BYTES;
        let is_paced = is_large || (bytes > TINY_BYTES && matches!(message, Message::Prepare { .. }));
        if !is_paced {
            self.transmit(to, message, ctx);
            return;
        }
        let Some(view) = message.view() else {
            // This is a reply to a client, which the primary never retransmits by itself.
            self.announce(bytes, ctx);
            self.transmit(to, message, ctx);
            return;
        };

        let op = match &message {
            Message::Prepare { op, .. } => *op,
            Message::DoViewChange { log, .. } | Message::StartView { log, .. } => log.op_number(),
            _ => 0,
        };
        let stream = Stream { to, is_state: message.is_state() };
        let previous = pacing.transfers.get(&stream);
        let is_retransmission = previous.is_some_and(|previous| previous.view == view && previous.op >= op);
        if is_retransmission && let Some(previous) = previous {
            match previous.transit {
                // Find out whether the earlier copy is still in transit, instead of sending another.
                Transit::Unknown => return self.send_ping(stream, ctx),
                // Repeat only the `Ping`, in case it was lost.
                Transit::Pinged(ping) => return ctx.send(to, numbered_ping(ping)),
                Transit::Ended => {}
            }
        }
        pacing.transfers.insert(stream, Transfer { view, op, transit: Transit::Unknown });

        // A view change that cannot complete must time out, so its retransmissions do not extend any timeout.
        if !is_retransmission || self.is_normal() {
            self.announce(bytes.min(self.settings.longest_message), ctx);
        }
        self.transmit(to, message, ctx);
        if is_large || is_retransmission {
            self.send_ping(stream, ctx);
        }
    }

    /// Sends a chunk that the replica `to` has requested.
    pub(crate) fn send_next_part(&mut self, to: NodeId, is_state: bool, part: Part, ctx: &mut Ctx<'_, S>) {
        self.announce(part.bytes.len(), ctx);
        ctx.send(to, Message::Part { is_state, part });
        self.send_ping(Stream { to, is_state }, ctx);
    }

    /// Sends the `Ping` that follows the latest message of `stream`.
    fn send_ping(&mut self, stream: Stream, ctx: &mut Ctx<'_, S>) {
        let Some(pacing) = &mut self.pacing else { return };
        pacing.last_ping += 1;
        pacing.transfers.entry(stream).or_default().transit = Transit::Pinged(pacing.last_ping);
        ctx.send(stream.to, numbered_ping(pacing.last_ping));
    }

    /// Announces the reply to `request`, if the primary is about to answer it from the client table.
    pub(crate) fn announce_cached_reply(&self, request: &Request<S>, ctx: &mut Ctx<'_, S>) {
        if self.pacing.is_none() || !self.is_normal() || !self.is_primary() {
            return;
        }
        if let Known::Answered(answer) = self.clients.look_up(request.client, request.number) {
            self.announce(encoded_size(&answer), ctx);
        }
    }

    /// Announces to the group that a message of `bytes` bytes follows, if that message is large.
    fn announce(&self, bytes: usize, ctx: &mut Ctx<'_, S>) {
        if self.pacing.is_none() || bytes < LARGE_BYTES {
            return;
        }
        let length = bytes as u64;
        ctx.broadcast(self.configuration.replicas(), announcement(length));
        // During a view change, the sender waits for the effect of its own message.
        self.receive_announcement(self.me, length, ctx);
    }

    /// Extends the view change timeout by the time that `from` may need to send `bytes` bytes.
    pub(crate) fn receive_announcement(&self, from: NodeId, bytes: u64, ctx: &mut Ctx<'_, S>) {
        let is_waiting_for_sender = match self.status {
            Status::Normal => !self.is_primary() && from == self.configuration.primary(self.view),
            Status::ViewChange { .. } => true,
            _ => false,
        };
        if is_waiting_for_sender {
            let bytes = bytes.min(self.settings.longest_message as u64);
            let usual_timeout = self.patience();
            let transfer_time = Duration::from_millis(bytes / MIN_BYTES_PER_MS);
            ctx.set_timer(Timer::ViewChange, usual_timeout + transfer_time);
        }
    }
}
