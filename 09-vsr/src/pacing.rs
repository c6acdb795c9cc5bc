//! How a server of the store sends large messages over a slow link. Provided code.
//!
//! The protocol's timeouts assume that a message arrives within milliseconds, but a large one may take seconds.
//! Servers are connected by TCP, which delivers in order, so two rules are enough to tolerate that:
//!
//! 1. **A large message is not retransmitted while it is in transit.** A `Ping` follows it. Once the `Pong` has
//!    arrived, the receiver either has the message or will never get it.
//! 2. **A large message is announced** to the whole group, because it delays the sender's other messages, such as
//!    heartbeats. The others extend their view change timeout until the sender's next message arrives.
//!
//! An announcement is a [`Part`] that has a length but no bytes. Older releases ignore it.

use crate::client_table::Known;
use crate::message::{ClientId, Message, Request};
use crate::node::{Ctx, Timer};
use crate::replica::{Replica, Status};
use crate::view::View;
use serde::Serialize;
use simnet::parts::Part;
use simnet::{NodeId, StateMachine};
use std::collections::BTreeMap;
use std::time::Duration;

/// The size in bytes from which a message counts as large.
const LARGE_BYTES: usize = 8 << 10;
/// The lowest bandwidth that an announcement allows for, which is 1 Mbit/s.
const MIN_BYTES_PER_MS: u64 = 125;

/// One of the two sequences of large messages to another replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Stream {
    to: NodeId,
    /// Whether the stream has `NewState` and `RecoveryResponse` messages, as in [`Message::Part`].
    is_state: bool,
}

/// The latest large message of a stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Transfer {
    view: View,
    /// The op-number of the last request in the message. It is 0 in a stream of states, where every message of the
    /// same view counts as a retransmission.
    op: u64,
    /// The number of the `Ping` that followed the message, until its `Pong` arrives.
    awaited_ping: Option<u64>,
}

/// The large messages that a replica has sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Pacing {
    /// The number of the latest `Ping`. It is sent in place of a client-id, which the `Pong` echoes.
    last_ping: u64,
    transfers: BTreeMap<Stream, Transfer>,
}

impl Pacing {
    /// Handles a `Pong`, which shows that nothing that was sent to `from` before that `Ping` is still in transit.
    pub(crate) fn receive_pong(&mut self, from: NodeId, ping: u64) {
        for (stream, transfer) in &mut self.transfers {
            if stream.to == from && transfer.awaited_ping.is_some_and(|awaited| awaited <= ping) {
                transfer.awaited_ping = None;
            }
        }
    }
}

fn encoded_size(value: &impl Serialize) -> usize {
    postcard::experimental::serialized_size(value).expect("a message can always be serialized")
}

/// Returns whether `part` only announces a large message.
pub(crate) fn is_announcement(part: &Part) -> bool {
    part.bytes.is_empty()
}

impl<S: StateMachine> Replica<S> {
    /// Sends a message, unless it is large and an earlier copy is still in transit.
    pub(crate) fn send_paced(&mut self, to: NodeId, message: Message<S>, ctx: &mut Ctx<'_, S>) {
        let Some(pacing) = &mut self.pacing else { return };
        let bytes = encoded_size(&message);
        if bytes < LARGE_BYTES {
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
        if is_retransmission
            && let Some(previous) = previous
            && let Some(ping) = previous.awaited_ping
        {
            // Repeat only the `Ping`, in case it was lost.
            ctx.send(to, Message::Ping { client: ClientId(ping) });
            return;
        }
        pacing.transfers.insert(stream, Transfer { view, op, awaited_ping: None });

        // A view change that cannot complete must time out, so its retransmissions do not extend any timeout.
        if !is_retransmission || self.is_normal() {
            self.announce(bytes.min(self.settings.longest_message), ctx);
        }
        self.transmit(to, message, ctx);
        self.send_ping(stream, ctx);
    }

    /// Sends a chunk that the replica `to` has requested.
    pub(crate) fn send_next_part(&mut self, to: NodeId, is_state: bool, part: Part, ctx: &mut Ctx<'_, S>) {
        self.announce(part.bytes.len(), ctx);
        ctx.send(to, Message::Part { is_state, part });
        self.send_ping(Stream { to, is_state }, ctx);
    }

    /// Sends the `Ping` that follows a large message, and marks that message as in transit.
    fn send_ping(&mut self, stream: Stream, ctx: &mut Ctx<'_, S>) {
        let Some(pacing) = &mut self.pacing else { return };
        pacing.last_ping += 1;
        pacing.transfers.entry(stream).or_default().awaited_ping = Some(pacing.last_ping);
        ctx.send(stream.to, Message::Ping { client: ClientId(pacing.last_ping) });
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
        // An announcement is a chunk without bytes.
        let part = Part { of: 0, length, offset: length, bytes: Vec::new() };
        ctx.broadcast(self.configuration.replicas(), Message::Part { is_state: false, part });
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
            ctx.set_timer(
                Timer::ViewChange,
                self.patience() + Duration::from_millis(bytes / MIN_BYTES_PER_MS),
            );
        }
    }
}
