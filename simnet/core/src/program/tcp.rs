//! One end of a TCP connection (RFC 9293), without any I/O: it takes packets, the time and what its program writes, and says what to send.
//!
//! Left out are congestion control and urgent data. Lengths of time and limits are those of Linux.

use super::packet::{Kind, Packet};
use std::collections::{BTreeMap, VecDeque};
use std::io::{ErrorKind, Result};

/// The most bytes of a packet: what Ethernet carries.
const SEGMENT: usize = 1_460;
/// How many bytes wait at each end, one way.
pub(super) const BUFFER: usize = 64 << 10;
/// An acknowledgement waits so long for bytes that go the same way.
const ACK_WITHIN_US: u64 = 40_000;
/// A first packet without an answer is sent again after a second, then after two, and so on, so many times: for 127 seconds in all.
const FIRST_SYN_US: u64 = 1_000_000;
const MOST_SYNS: u32 = 6;
/// Other packets are sent again after at least 200 ms, then after twice as long, up to two minutes, so many times: for about 15 minutes in all.
const SHORTEST_US: u64 = 200_000;
const LONGEST_US: u64 = 120_000_000;
const MOST_RESENDS: u32 = 15;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    /// This end has asked for the connection.
    #[default]
    Asking,
    /// This end has agreed to it, and waits for the other's first packet.
    Agreeing,
    Open,
    /// Over before its time.
    Broken(ErrorKind),
}

/// One end of a connection. Each byte of a stream has a number, from 0; its end has the next one.
#[derive(Debug, Default)]
pub(super) struct Tcp {
    state: State,
    /// The bytes written and not acknowledged yet. The first has the number `acked`.
    unacked: VecDeque<u8>,
    acked: u64,
    /// How many bytes the program has written.
    written: u64,
    /// It will write no more.
    is_closed: bool,
    /// The next number to be sent for the first time.
    next: u64,
    /// The other end has room up to this number.
    allowed: u64,
    /// The bytes that have arrived in order and were not read yet, and the number after them.
    unread: VecDeque<u8>,
    expected: u64,
    /// Packets that came too early, by their first number.
    early: BTreeMap<u64, Vec<u8>>,
    /// The number of the other stream's end.
    ends_at: Option<u64>,
    /// What the last packet said: all before this number has arrived, and there is room up to that.
    told: u64,
    told_room: u64,
    /// An acknowledgement is due: now, or at this time.
    owes_ack: bool,
    ack_at: Option<u64>,
    /// The oldest packet is to be sent, perhaps again.
    again: bool,
    resend_at: Option<u64>,
    resends: u32,
    /// After a loss: what was sent until then is sent again packet by packet, each as soon as the one before it has arrived.
    lost_before: u64,
    /// The number whose acknowledgement is timed, and since when.
    timed: Option<(u64, u64)>,
    /// The time from a packet to its acknowledgement, and its mean deviation (RFC 6298); 0 before the first.
    round_trip_us: u64,
    deviation_us: u64,
    /// Nobody reads any more.
    is_abandoned: bool,
}

impl Tcp {
    /// The end that asks for a connection.
    pub fn asking() -> Self {
        Tcp { told_room: BUFFER as u64, again: true, ..Tcp::default() }
    }

    /// The end that was asked, and agrees.
    pub fn agreeing() -> Self {
        Tcp { state: State::Agreeing, ..Tcp::asking() }
    }

    /// Whether both ends have agreed.
    pub fn is_open(&self) -> bool {
        self.state == State::Open
    }

    /// Whether this end still waits for the other's agreement.
    pub fn is_asking(&self) -> bool {
        self.state == State::Asking
    }

    pub fn is_broken(&self) -> bool {
        matches!(self.state, State::Broken(_))
    }

    /// Whether a read returns at once: with bytes, with the end of the stream, or with an error.
    pub fn is_readable(&self) -> bool {
        !self.unread.is_empty() || self.has_ended() || self.is_broken()
    }

    /// Whether a write returns at once.
    pub fn is_writable(&self) -> bool {
        self.is_broken() || self.is_closed || self.is_open() && self.unacked.len() < BUFFER
    }

    /// Whether the program has left this end, and the other one has all that was written.
    pub fn is_done(&self) -> bool {
        self.is_abandoned && (self.is_broken() || self.acked > self.written)
    }

    /// All bytes of the other stream have arrived.
    fn has_ended(&self) -> bool {
        self.ends_at.is_some_and(|end| self.expected > end)
    }

    /// The bytes to be read next: as many as lie together.
    ///
    /// `Ok(None)` asks to wait; no bytes are the end of the stream.
    pub fn peek(&self) -> Result<Option<&[u8]>> {
        match self.state {
            _ if !self.unread.is_empty() => Ok(Some(self.unread.as_slices().0)),
            State::Broken(kind) => Err(kind.into()),
            _ => Ok(self.has_ended().then_some(&[])),
        }
    }

    /// So many of the bytes that [`peek`](Tcp::peek) showed were read.
    pub fn consume(&mut self, bytes: usize) {
        self.unread.drain(..bytes);
        // The other end may have stopped for lack of room.
        self.owes_ack |= self.room() >= self.told_room + BUFFER as u64 / 2;
    }

    /// Takes bytes to be sent, as many as there is room for. `None` asks to wait.
    pub fn write(&mut self, bytes: &[u8]) -> Result<Option<usize>> {
        self.unbroken()?;
        if self.is_closed {
            return Err(ErrorKind::BrokenPipe.into());
        }
        let room = (BUFFER - self.unacked.len()).min(bytes.len());
        if room == 0 && !bytes.is_empty() {
            return Ok(None);
        }
        self.unacked.extend(&bytes[..room]);
        self.written += room as u64;
        Ok(Some(room))
    }

    /// Ends the stream to the other end. The other direction stays open.
    pub fn close(&mut self) -> Result<()> {
        self.is_closed = true;
        self.unbroken()
    }

    /// The program has dropped this end. What it has written is still delivered, unless it left bytes unread: then the connection breaks.
    pub fn abandon(&mut self) {
        self.is_abandoned = true;
        self.is_closed = true;
        if self.is_asking() {
            self.fail(ErrorKind::ConnectionAborted);
        } else if !self.unread.is_empty() && !self.is_broken() {
            self.break_off();
        }
    }

    /// Breaks the connection, and tells the other end.
    pub fn break_off(&mut self) {
        self.fail(ErrorKind::ConnectionReset);
        self.again = true;
    }

    /// The connection is no more.
    fn fail(&mut self, why: ErrorKind) {
        self.state = State::Broken(why);
        self.unacked = VecDeque::new();
        self.early = BTreeMap::new();
        (self.again, self.owes_ack, self.resend_at, self.ack_at) = (false, false, None, None);
    }

    /// Fails with the error of a connection that is broken, or did not come about.
    pub fn unbroken(&self) -> Result<()> {
        if let State::Broken(kind) = self.state { Err(kind.into()) } else { Ok(()) }
    }

    /// Tells the other end of this connection, as it seems to have forgotten it.
    pub fn remind(&mut self) {
        if self.is_open() { self.owes_ack = true } else { self.again = true }
    }

    /// When [`alarm`](Tcp::alarm) wants to be called.
    pub fn due(&self) -> Option<u64> {
        self.ack_at.into_iter().chain(self.resend_at).min()
    }

    /// Time has passed.
    pub fn alarm(&mut self, now: u64) {
        self.owes_ack |= self.ack_at.is_some_and(|at| at <= now);
        if self.resend_at.is_none_or(|at| at > now) {
            return;
        }
        let most = if self.is_open() { MOST_RESENDS } else { MOST_SYNS };
        if self.resends == most {
            return self.fail(ErrorKind::TimedOut);
        }
        self.resends += 1;
        self.again = true;
        self.lost_before = self.next;
        // Its acknowledgement could be that of the first copy (Karn).
        self.timed = None;
    }

    /// A packet of this connection has arrived.
    pub fn receive(&mut self, now: u64, packet: Packet) {
        match (self.state, packet.kind) {
            (State::Broken(_), Kind::Rst) => return,
            // The other end does not know yet.
            (State::Broken(_), _) => return self.again = true,
            (State::Asking, Kind::Rst) => return self.fail(ErrorKind::ConnectionRefused),
            (_, Kind::Rst) => return self.fail(ErrorKind::ConnectionReset),
            // Our agreement was lost, or is late.
            (State::Agreeing, Kind::Syn) => return self.again = true,
            (State::Asking, Kind::SynAck) => {
                self.opens(now);
                self.owes_ack = true;
            }
            // It was overtaken.
            (State::Asking, _) => return,
            (State::Agreeing, _) => self.opens(now),
            (State::Open, Kind::Syn | Kind::SynAck) => self.owes_ack = true,
            (State::Open, _) => {}
        }
        self.acknowledged(now, &packet);
        match packet.kind {
            Kind::Data => self.arrives(now, packet.at, packet.bytes),
            Kind::Fin => {
                self.ends_at = Some(packet.at);
                self.owes_ack = true;
            }
            _ => {}
        }
        if self.ends_at == Some(self.expected) {
            self.expected += 1;
        }
    }

    fn opens(&mut self, now: u64) {
        self.state = State::Open;
        self.measure(now);
        (self.again, self.resend_at, self.resends) = (false, None, 0);
    }

    /// The other end has all bytes before a number, and room for more.
    fn acknowledged(&mut self, now: u64, packet: &Packet) {
        self.allowed = self.allowed.max(packet.ack + u64::from(packet.window));
        if self.acked == self.next {
            // The other end lives, and only has no room.
            self.resends = 0;
        }
        let ack = packet.ack.min(self.next);
        if ack <= self.acked {
            return;
        }
        let bytes = (ack - self.acked).min(self.unacked.len() as u64) as usize;
        self.unacked.drain(..bytes);
        self.acked = ack;
        if self.timed.is_some_and(|(number, _)| number < ack) {
            self.measure(now);
        }
        self.resends = 0;
        self.resend_at = (self.acked < self.next).then(|| now + self.patience_us());
        self.again = self.acked < self.lost_before;
    }

    /// The packet that is timed has arrived.
    fn measure(&mut self, now: u64) {
        let Some((_, sent_at)) = self.timed.take() else { return };
        let took = now - sent_at;
        if self.round_trip_us == 0 {
            (self.round_trip_us, self.deviation_us) = (took, took / 2);
        } else {
            self.deviation_us = (3 * self.deviation_us + self.round_trip_us.abs_diff(took)) / 4;
            self.round_trip_us = (7 * self.round_trip_us + took) / 8;
        }
    }

    /// How long to wait for an acknowledgement.
    fn patience_us(&self) -> u64 {
        let first = match self.state {
            State::Open => self.round_trip_us + (4 * self.deviation_us).max(SHORTEST_US),
            _ => FIRST_SYN_US,
        };
        (first << self.resends).min(LONGEST_US)
    }

    /// Bytes of the other stream have arrived.
    fn arrives(&mut self, now: u64, at: u64, mut bytes: Vec<u8>) {
        let end = at + bytes.len() as u64;
        if end <= self.expected {
            // Our acknowledgement was lost, or the other end asks whether there is room.
            return self.owes_ack = true;
        }
        if self.is_abandoned {
            return self.break_off();
        }
        if at > self.expected {
            self.owes_ack = true;
            let known = self.early.get(&at).map_or(0, Vec::len);
            if bytes.len() > known && end <= self.told_room {
                self.early.insert(at, bytes);
            }
            return;
        }
        bytes.truncate(self.told_room.saturating_sub(at) as usize);
        self.append(at, &bytes);
        while let Some(entry) = self.early.first_entry().filter(|entry| *entry.key() <= self.expected) {
            let (at, bytes) = entry.remove_entry();
            self.append(at, &bytes);
        }
        if self.expected - self.told >= 2 * SEGMENT as u64 {
            self.owes_ack = true;
        } else {
            self.ack_at.get_or_insert(now + ACK_WITHIN_US);
        }
    }

    /// Adds those of these bytes that are new.
    fn append(&mut self, at: u64, bytes: &[u8]) {
        let known = (self.expected - at) as usize;
        if let Some(new) = bytes.get(known..) {
            self.unread.extend(new);
            self.expected += new.len() as u64;
        }
    }

    /// Up to which number there is room.
    fn room(&self) -> u64 {
        self.expected + (BUFFER - self.unread.len().min(BUFFER)) as u64
    }

    /// Hands to `packet` all that is to be sent now: its kind, its number and its bytes.
    pub fn send(&mut self, now: u64, mut packet: impl FnMut(&Self, Kind, u64, Vec<u8>)) {
        let again = std::mem::take(&mut self.again);
        let first = match self.state {
            State::Asking => Kind::Syn,
            State::Agreeing => Kind::SynAck,
            State::Open => return self.send_stream(now, again, packet),
            State::Broken(_) => Kind::Rst,
        };
        if again {
            packet(self, first, 0, Vec::new());
            if first != Kind::Rst {
                self.timed = (self.resends == 0).then_some((0, now));
                self.resend_at = Some(now + self.patience_us());
            }
        }
    }

    fn send_stream(&mut self, now: u64, again: bool, mut packet: impl FnMut(&Self, Kind, u64, Vec<u8>)) {
        let mut has_sent = again;
        if again {
            // The oldest bytes in flight; none when the other end has no room: any packet makes it answer.
            let bytes = (self.next.min(self.written).saturating_sub(self.acked) as usize).min(SEGMENT);
            let kind = if bytes == 0 && self.acked < self.next { Kind::Fin } else { Kind::Data };
            packet(self, kind, self.acked, self.copy(self.acked, bytes));
            self.resend_at = Some(now + self.patience_us());
        }
        while self.next < self.written.min(self.allowed) {
            let bytes = ((self.written.min(self.allowed) - self.next) as usize).min(SEGMENT);
            packet(self, Kind::Data, self.next, self.copy(self.next, bytes));
            self.timed.get_or_insert((self.next, now));
            self.next += bytes as u64;
            has_sent = true;
        }
        if self.is_closed && self.next == self.written {
            packet(self, Kind::Fin, self.next, Vec::new());
            self.next += 1;
            has_sent = true;
        }
        if self.owes_ack && !has_sent {
            packet(self, Kind::Ack, self.next, Vec::new());
            has_sent = true;
        }
        if has_sent {
            (self.told, self.told_room, self.owes_ack, self.ack_at) =
                (self.expected, self.room(), false, None);
        }
        if self.resend_at.is_none() && (self.acked < self.next || self.next < self.written) {
            self.resend_at = Some(now + self.patience_us());
        }
    }

    /// Bytes that were written and not acknowledged.
    fn copy(&self, at: u64, length: usize) -> Vec<u8> {
        let start = (at - self.acked) as usize;
        let (front, back) = self.unacked.as_slices();
        let mut bytes = Vec::with_capacity(length);
        if let Some(front) = front.get(start..) {
            bytes.extend_from_slice(&front[..front.len().min(length)]);
        }
        let start = start.saturating_sub(front.len());
        let rest = length - bytes.len();
        bytes.extend_from_slice(&back[start.min(back.len())..][..rest]);
        bytes
    }

    /// The acknowledgement that a packet sent now has, and the room behind it.
    pub fn answer(&self) -> (u64, u32) {
        (self.expected, (self.room() - self.expected) as u32)
    }
}
