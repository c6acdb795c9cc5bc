//! A model of TCP over a topology: slow start, per-packet loss, and retransmission.

use super::route::{CUT, MAX_SEGMENT_BYTES, Routed};
use crate::network::hub::{Copies, Envelope, Hub};
use crate::node::NodeId;
use crate::node::process::{Message, encoded_len};
use crate::node::random::Random;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::time::Duration;

/// The minimum retransmission timeout, to which the round-trip time is added. The timeout doubles after each
/// attempt.
const MIN_TIMEOUT_US: u64 = 200_000;
/// The first retransmission timeout of the handshake.
const HANDSHAKE_TIMEOUT_US: u64 = 1_000_000;
/// The upper bound of the retransmission timeout.
const MAX_TIMEOUT_US: u64 = 120_000_000;
/// The number of retransmissions after which TCP gives up: Linux's `tcp_retries2`.
const MAX_RETRANSMISSIONS: u32 = 15;
/// The number of duplicate acknowledgments that trigger a fast retransmit (RFC 5681).
const DUPLICATE_ACK_THRESHOLD: u32 = 3;
/// The initial congestion window, in packets (RFC 6928).
const INITIAL_WINDOW: usize = 10;
/// The smallest congestion window, in packets.
const MIN_WINDOW: usize = 4;
/// The largest congestion window, in packets: Linux's default send buffer limit of 4 MiB.
const MAX_WINDOW: usize = (4 << 20) / MAX_SEGMENT_BYTES as usize;

/// A hub that routes messages like [`Routed`], but over a TCP connection from each sender to each receiver.
///
/// - A connection starts with a handshake of one round trip, which is retried after 1 s during an outage.
/// - A message is split into packets, and a link drops each packet independently.
/// - The congestion window starts at 10 packets and doubles every round trip (slow start). A loss reduces it by
///   30%, and it then grows by one packet per round trip.
/// - A lost packet is retransmitted once 3 later packets are acknowledged (fast retransmit), or else after a
///   timeout that doubles with each attempt. That includes packets lost to an outage.
/// - Messages arrive in order. A message is lost only if one of its packets fails 16 times, which takes about
///   15 minutes.
///
/// A link's loss rate applies to data and to the acknowledgments that trigger a fast retransmit, but not to
/// handshakes. Acknowledgments are immediate, and the receiver's window is unlimited.
#[derive(Clone, Debug)]
pub struct Streamed {
    routed: Routed,
    connections: BTreeMap<(NodeId, NodeId), Connection>,
    /// Whether a later message may speed up the retransmission of an earlier one.
    repairs_earlier_messages: bool,
}

/// The sender's state of one connection.
///
/// A hub schedules a message when it is sent, before later messages exist. A lost packet is therefore first
/// scheduled to be repaired by its timeout, and is moved forward if later packets reveal the loss.
#[derive(Clone, Debug, Default)]
struct Connection {
    /// The time at which the last packet was first sent, or `None` before the handshake.
    last_sent_us: Option<u64>,
    /// The congestion window, in packets.
    window: usize,
    /// The window at which slow start ends.
    threshold: usize,
    /// The acknowledgments that count toward the next increase of the window after slow start.
    credit: usize,
    /// The window is reduced at most once per round trip, so not again before this time.
    recovers_us: u64,
    /// The time at which each packet in flight will be acknowledged, except for those in `losses`.
    acks_us: BinaryHeap<Reverse<u64>>,
    losses: Vec<Loss>,
    /// The messages that have not arrived yet, oldest first.
    messages: VecDeque<Scheduled>,
}

/// A lost packet that has not been acknowledged yet.
#[derive(Clone, Debug)]
struct Loss {
    message: u64,
    bytes: u64,
    /// The time of the last failed transmission that a later packet can reveal.
    sent_us: u64,
    /// The time of the retransmission that succeeds.
    resent_us: u64,
    arrives_us: u64,
    /// The number of later packets that have been acknowledged, which TCP calls duplicate acknowledgments.
    later_acks: u32,
}

/// A message whose delivery is scheduled.
#[derive(Clone, Debug)]
struct Scheduled {
    id: u64,
    /// The time by which its packets arrive, except for those in [`Connection::losses`].
    received_us: u64,
    delivered_us: u64,
}

/// The path of one connection, while one message is being sent on it.
struct Path<'a> {
    routed: &'a mut Routed,
    random: &'a mut Random,
    ends: (NodeId, NodeId),
    now_us: u64,
    one_way_us: u64,
    /// Whether an outage has dropped a packet.
    was_cut: bool,
}

impl Path<'_> {
    /// Sends a packet with `bytes` of payload, and returns its arrival time or the reason for its loss.
    fn send(&mut self, ends: (NodeId, NodeId), leaves_us: u64, bytes: u64) -> Result<u64, &'static str> {
        let result = self.routed.forward(ends, self.now_us, leaves_us, &|| bytes, self.random);
        self.was_cut |= result == Err(CUT);
        result
    }

    /// Retries `attempt` with exponential backoff, and returns the time of the successful attempt and its result.
    /// `wake_us` is a time at which to retry even if the timeout has not expired.
    fn retransmit(
        &mut self,
        mut sent_us: u64,
        mut timeout_us: u64,
        wake_us: u64,
        attempt: impl Fn(&mut Self, u64) -> Result<u64, &'static str>,
    ) -> Result<(u64, u64), &'static str> {
        let mut result = Err(CUT);
        for _ in 0..MAX_RETRANSMISSIONS {
            let expires_us = sent_us.saturating_add(timeout_us);
            sent_us = if wake_us > sent_us { expires_us.min(wake_us) } else { expires_us };
            result = attempt(self, sent_us);
            if result.is_ok() {
                break;
            }
            timeout_us =
                timeout_us.saturating_mul(2).clamp(self.timeout_us().min(MAX_TIMEOUT_US), MAX_TIMEOUT_US);
        }
        result.map(|arrives_us| (sent_us, arrives_us))
    }

    fn timeout_us(&self) -> u64 {
        MIN_TIMEOUT_US + 2 * self.one_way_us
    }

    /// Returns the time at which the handshake completes.
    fn handshake(&mut self) -> Result<u64, &'static str> {
        if let Ok(answered_us) = self.try_handshake(self.now_us) {
            return Ok(answered_us);
        }
        let (_, answered_us) = self.retransmit(self.now_us, HANDSHAKE_TIMEOUT_US, 0, Self::try_handshake)?;
        Ok(answered_us)
    }

    /// Attempts the handshake once at `at_us`, and returns the time at which the answer arrives.
    fn try_handshake(&mut self, at_us: u64) -> Result<u64, &'static str> {
        let (from, to) = self.ends;
        let received_us = self.routed.forward_lossless((from, to), at_us);
        let result = received_us.and_then(|at_us| self.routed.forward_lossless((to, from), at_us));
        self.was_cut |= result.is_err();
        result
    }
}

impl Connection {
    /// Sends the packets of a message, and returns the time by which those that are not lost arrive.
    fn send(&mut self, path: &mut Path<'_>, message: u64, mut bytes: u64) -> Result<u64, &'static str> {
        let mut at_us = match self.last_sent_us {
            Some(last_us) => {
                // After an idle period, the window no longer reflects the network (RFC 2861).
                if path.now_us > last_us.saturating_add(path.timeout_us()) {
                    self.process_acks(path.now_us, path.one_way_us);
                    self.window = self.window.min(INITIAL_WINDOW);
                }
                last_us.max(path.now_us)
            }
            None => {
                self.window = INITIAL_WINDOW;
                self.threshold = MAX_WINDOW;
                path.handshake()?
            }
        };

        let mut received_us = 0;
        loop {
            self.process_acks(at_us, path.one_way_us);
            if self.in_flight() >= self.window {
                at_us = self.next_ack_us(path.one_way_us).unwrap_or(at_us);
                continue;
            }

            let length = bytes.min(MAX_SEGMENT_BYTES);
            match path.send(path.ends, at_us, length) {
                Ok(arrives_us) => {
                    received_us = received_us.max(arrives_us);
                    let ack_us = arrives_us.saturating_add(path.one_way_us);
                    self.acks_us.push(Reverse(ack_us));
                    // A lost acknowledgment reveals no loss. It has no other effect, because the next is cumulative.
                    let (from, to) = path.ends;
                    if !self.losses.is_empty() && path.send((to, from), arrives_us, 0).is_ok() {
                        self.fast_retransmit(path, at_us, ack_us);
                    }
                }
                Err(_) => self.lose(path, message, length, at_us)?,
            }

            bytes -= length;
            if bytes == 0 {
                self.last_sent_us = Some(at_us);
                return Ok(received_us);
            }
        }
    }

    fn in_flight(&self) -> usize {
        self.acks_us.len() + self.losses.len()
    }

    /// Returns the earliest time at which a packet in flight is acknowledged, including retransmitted packets.
    fn next_ack_us(&self, one_way_us: u64) -> Option<u64> {
        let repairs = self.losses.iter().map(|loss| loss.arrives_us.saturating_add(one_way_us));
        repairs.chain(self.acks_us.peek().map(|ack| ack.0)).min()
    }

    /// Resets the connection, so that the next message opens a new one. Scheduled deliveries keep their times.
    fn reset(&mut self) {
        let mut messages = std::mem::take(&mut self.messages);
        for message in &mut messages {
            message.received_us = message.delivered_us;
        }
        *self = Connection { messages, ..Connection::default() };
    }

    /// Processes the acknowledgments that have arrived by `at_us`.
    fn process_acks(&mut self, at_us: u64, one_way_us: u64) {
        // The window grows only while the sender uses at least half of it.
        let is_used = 2 * self.in_flight() >= self.window;
        while self.acks_us.peek().is_some_and(|ack| ack.0 <= at_us) {
            self.acks_us.pop();
            self.credit += usize::from(is_used);
            if is_used && (self.window < self.threshold || self.credit >= self.window) {
                self.window = (self.window + 1).min(MAX_WINDOW);
                self.credit = 0;
            }
        }
        for loss in self.losses.extract_if(.., |loss| loss.arrives_us.saturating_add(one_way_us) <= at_us) {
            if let Some(message) = self.messages.iter_mut().rfind(|message| message.id == loss.message) {
                message.received_us = message.received_us.max(loss.arrives_us);
            }
        }
    }

    /// Schedules the retransmissions of a packet that was lost at `sent_us`, assuming that no later packet is sent.
    fn lose(
        &mut self,
        path: &mut Path<'_>,
        message: u64,
        bytes: u64,
        sent_us: u64,
    ) -> Result<(), &'static str> {
        let round_trip_us = 2 * path.one_way_us;
        if sent_us >= self.recovers_us {
            self.threshold = (self.window * 7 / 10).max(MIN_WINDOW);
            self.window = self.threshold;
            self.recovers_us = sent_us.saturating_add(round_trip_us + 1);
        }

        // With several packets in flight, the sender probes after 2 round trips (RFC 8985).
        let probe_us = if self.in_flight() > 0 { 2 * round_trip_us + 2_000 } else { u64::MAX };
        // The repair of an earlier loss reveals this one.
        let wake_us = self.losses.last().map_or(0, |loss| loss.arrives_us.saturating_add(path.one_way_us));
        let timeout_us = path.timeout_us().min(probe_us);
        let (resent_us, arrives_us) =
            path.retransmit(sent_us, timeout_us, wake_us, |path, at_us| path.send(path.ends, at_us, bytes))?;
        self.losses.push(Loss { message, bytes, sent_us, resent_us, arrives_us, later_acks: 0 });
        Ok(())
    }

    /// Retransmits the losses that the acknowledgment at `ack_us` of a packet sent at `sent_us` reveals.
    fn fast_retransmit(&mut self, path: &mut Path<'_>, sent_us: u64, ack_us: u64) {
        for loss in self.losses.iter_mut().filter(|loss| loss.sent_us <= sent_us && ack_us < loss.resent_us) {
            loss.later_acks += 1;
            if loss.later_acks < DUPLICATE_ACK_THRESHOLD {
                continue;
            }
            match path.send(path.ends, ack_us, loss.bytes) {
                Ok(arrives_us) => {
                    loss.resent_us = ack_us;
                    loss.arrives_us = arrives_us.min(loss.arrives_us);
                }
                Err(_) => loss.sent_us = ack_us.saturating_add(1),
            }
        }
    }

    /// Returns the time by which all packets of `message` arrive.
    fn completed_us(&self, message: &Scheduled) -> u64 {
        let repairs = self.losses.iter().filter(|loss| loss.message == message.id);
        repairs.fold(message.received_us, |at_us, loss| at_us.max(loss.arrives_us))
    }

    /// Moves deliveries forward after a fast retransmit.
    fn reschedule(&mut self, now_us: u64, copies: &mut Copies) {
        let mut previous_us = now_us + 1;
        for index in 0..self.messages.len() {
            previous_us = previous_us.max(self.completed_us(&self.messages[index]));
            let message = &mut self.messages[index];
            if previous_us < message.delivered_us {
                message.delivered_us = previous_us;
                copies.expedite(message.id, previous_us);
            }
        }
    }
}

impl Streamed {
    /// Creates a hub whose connections use the links of `routed`.
    ///
    /// Fast retransmit moves the deliveries of earlier messages forward, so do not wrap this hub in one that adds
    /// delays or copies. [`Placed::transport_hub`](super::Placed::transport_hub) supports those.
    pub fn over(routed: Routed) -> Self {
        Streamed { routed, connections: BTreeMap::new(), repairs_earlier_messages: true }
    }

    /// Limits fast retransmit to the packets of one message, so that scheduled deliveries never move.
    pub(super) fn with_fixed_deliveries(self) -> Self {
        Streamed { repairs_earlier_messages: false, ..self }
    }

    fn send(
        &mut self,
        ends: (NodeId, NodeId),
        now_us: u64,
        id: u64,
        bytes: u64,
        random: &mut Random,
        copies: &mut Copies,
    ) {
        let (one_way_us, is_detour) = self.routed.delay_us(ends, now_us);
        let mut path = Path { routed: &mut self.routed, random, ends, now_us, one_way_us, was_cut: false };
        let connection = self.connections.entry(ends).or_default();
        while connection.messages.pop_front_if(|message| message.delivered_us <= now_us).is_some() {}

        let had_losses = !connection.losses.is_empty();
        connection.messages.push_back(Scheduled { id, received_us: 0, delivered_us: 0 });
        let sent = connection.send(&mut path, id, bytes);
        let mut message = connection.messages.pop_back().expect("it was just added");
        match sent {
            Ok(received_us) => message.received_us = message.received_us.max(received_us),
            Err(why) => {
                connection.reset();
                copies.lose(why);
                return;
            }
        }

        if had_losses && self.repairs_earlier_messages {
            connection.reschedule(now_us, copies);
        }
        if path.was_cut || is_detour {
            copies.count_fault(CUT);
        }

        let previous_us = connection.messages.back().map_or(0, |previous| previous.delivered_us);
        message.delivered_us =
            connection.completed_us(&message).max(previous_us).max(now_us.saturating_add(1));
        copies.deliver_after(Duration::from_micros(message.delivered_us - now_us));
        connection.messages.push_back(message);
    }
}

impl<M: Message> Hub<M> for Streamed {
    fn route(&mut self, envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        let bytes = encoded_len(envelope.message);
        self.send((envelope.from, envelope.to), envelope.at.0, envelope.id, bytes, random, copies);
    }
}
