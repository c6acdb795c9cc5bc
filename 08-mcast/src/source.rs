//! The source: sends numbered data, heartbeats and retransmissions (RFC 3208, section 5).
//!
//! [`Packet`] says what each packet means. The source sends every packet to the whole group.
//!
//! # Properties for Part C
//!
//! 1. **The rate limit is the only delay.** New data leaves as early as the token bucket allows, even if
//!    nothing more is published. It never leaves earlier, because a burst overflows the network's queues.
//! 2. **Nothing is skipped.** Everything that is published leaves exactly once as ODATA, in order and with
//!    consecutive numbers, because a gap in the numbers is a receiver's only evidence of a loss.
//! 3. **Edges are current.** The edges in a packet are those of the transmit window when that packet leaves,
//!    and a packet that has left has entered the window. Receivers decide from the edges what to request.
//! 4. **A lost last packet is detected soon.** Any ODATA or RDATA may be the last for a long time, and may be
//!    lost. The whole series of heartbeats follows it, from the shortest interval on.
//! 5. **A busy source still sends its address.** No heartbeat is due while data flows, but a receiver can
//!    request nothing until it has an SPM.
//! 6. **Confirmations are early and true.** The group learns of every request that the source can serve, even
//!    a repeated one, before any repair for it, so that other receivers need not send theirs. No other packet
//!    is confirmed, because receivers would wait for a repair that cannot come.
//! 7. **One repair serves all.** Many receivers request the same packet, so its repairs are at least
//!    [`REPAIRED`] apart. A repair can be lost too, so nothing else delays or prevents the repair of a
//!    requested packet that the source still has.
//!
//! # Choices that the tests fix
//!
//! - New data costs the length of its payload plus [`HEADS`]. Other packets, including repairs, cost nothing.
//! - While data waits, `Timer::Rate` is due exactly when the next packet can leave.
//! - Each ODATA is reported at once, as `Output::Published`.
//! - For property 5, an SPM directly follows each of the session's first `INITIAL_PACKETS` data packets, and
//!   any that leaves `AMBIENT_SPM_INTERVAL` or more after the previous SPM. New data causes no other SPM.
//! - A NAK gets at most one NCF, which is never empty and may list its packets in any order. A NAK for an
//!   evicted packet may also get an SPM.

use crate::node::{Ctx, Output, Timer};
use crate::packet::{Packet, Tsi};
use crate::rate::TokenBucket;
use crate::serial::Sqn;
use crate::stream::{Packer, Parts};
use crate::transmit_window::TransmitWindow;
use simnet::{NodeId, Time};
use std::collections::VecDeque;
use std::net::Ipv4Addr;
use std::time::Duration;

/// The interval between heartbeats right after data or a retransmission (`IHB_MIN` in RFC 3208). A heartbeat
/// is a source path message (SPM). The interval is short, because only an SPM reveals the loss of the last
/// packet.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
/// The number of heartbeats at the short interval, before the interval grows.
///
/// Many are needed because libzmq's receiver, once it has delivered messages, requests no retransmission
/// until another packet arrives. At 50% loss, it misses all 16 heartbeats with a probability of 1 in 65,536.
const FAST_HEARTBEATS: usize = 16;
/// The growing intervals between the heartbeats that follow the first `FAST_HEARTBEATS`. The last interval
/// repeats.
const SLOW_INTERVALS: [Duration; 5] = [
    Duration::from_millis(1_300),
    Duration::from_secs(7),
    Duration::from_secs(16),
    Duration::from_secs(25),
    Duration::from_secs(30),
];
/// The minimum interval between two retransmissions of a packet. One multicast repair serves all receivers.
pub const REPAIRED: Duration = Duration::from_millis(100);
/// The number of data packets at the start of a session that are each followed by a source path message
/// (SPM). A receiver needs the address in an SPM before it can request retransmissions.
const INITIAL_PACKETS: i32 = 8;
/// The interval between source path messages (SPMs) while data is flowing ("ambient SPMs" in RFC 3208, §5.1.4).
const AMBIENT_SPM_INTERVAL: Duration = Duration::from_secs(1);
/// The interval between the source path messages (SPMs) that announce a new source.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(10);
/// The minimum time since the previous source path message (SPM) before the source sends another at a
/// receiver's request.
const MIN_SPM_INTERVAL: Duration = Duration::from_millis(100);
/// The total size of the IP, UDP and PGM headers, in bytes. They count toward the rate limit.
pub const HEADS: u64 = 20 + 8 + 24;

/// The rate limit and window size of a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Pace {
    /// The rate limit in bytes per second, including headers.
    pub rate: u64,
    /// The maximum burst, in bytes, which is the capacity of the token bucket.
    pub burst: u64,
    /// The number of packets that the source keeps for retransmission.
    pub window: u32,
}

/// The protocol state of a source.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Source {
    tsi: Tsi,
    /// The source's own address, to which receivers send their retransmission requests (NAKs).
    path: Ipv4Addr,
    group: Vec<NodeId>,
    window: TransmitWindow,
    /// The messages that have been published but not sent yet.
    packer: Packer,
    bucket: TokenBucket,
    /// The sequence number of the next source path message (SPM).
    spm: Sqn,
    /// When the last source path message (SPM) was sent.
    last_spm_at: Time,
    /// The number of source path messages (SPMs) that the source must still send to announce itself. No data
    /// is sent until it is 0.
    announcements: u32,
    /// The number of heartbeats since the last data or repair, which selects the next interval.
    heartbeat: usize,
    /// Retransmitted packets, each with a time, for property 7. No provided code uses this.
    repaired: VecDeque<(Sqn, Time)>,
}

impl Source {
    /// Creates a source that multicasts to `group` and accepts NAKs addressed to `path`.
    pub fn new(tsi: Tsi, path: Ipv4Addr, group: Vec<NodeId>, pace: Pace) -> Self {
        Source {
            tsi,
            path,
            group,
            window: TransmitWindow::new(Sqn(0), pace.window as usize),
            packer: Packer::default(),
            bucket: TokenBucket::new(pace.rate, pace.burst),
            spm: Sqn(0),
            last_spm_at: Time::ZERO,
            announcements: 0,
            heartbeat: 0,
            repaired: VecDeque::new(),
        }
    }

    /// Makes the source send `announcements` source path messages (SPMs) before its first data.
    ///
    /// A receiver without an SPM starts at the first packet that reaches it, and never requests earlier ones.
    /// At 50% loss, a receiver misses all of 16 SPMs with a probability of 1 in 65,536.
    #[must_use]
    pub fn announced(self, announcements: u32) -> Self {
        Source { announcements, ..self }
    }

    /// Returns the source's session identifier.
    pub fn tsi(&self) -> Tsi {
        self.tsi
    }

    /// Starts the session with 3 source path messages (SPMs), because any one of them may be lost.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        for _ in 0..3 {
            self.send_spm(false, ctx);
        }
        self.restart_heartbeat(ctx);
    }

    /// Ends the session by multicasting 3 source path messages (SPMs) with the `fin` (finished) flag set.
    pub fn end(&mut self, ctx: &mut Ctx<'_>) {
        for _ in 0..3 {
            self.send_spm(true, ctx);
        }
    }

    /// Queues messages, and sends as many as the rate limit allows.
    pub fn publish(&mut self, messages: &[Parts], ctx: &mut Ctx<'_>) {
        for message in messages {
            self.packer.push(message);
        }
        self.transmit(ctx);
    }

    /// Handles newly queued messages and `Timer::Rate`, with properties 1 to 5.
    ///
    /// It may use `send`, `send_spm` and `restart_heartbeat`.
    pub fn transmit(&mut self, ctx: &mut Ctx<'_>) {
        if self.announcements > 0 {
            return;
        }
        // solution: begin — Part C: transmit queued packets
        while let Some(length) = self.packer.next_length() {
            if let Err(wait) = self.bucket.take(length as u64 + HEADS, ctx.now()) {
                ctx.set_timer(Timer::Rate, wait);
                return;
            }
            let Some((tsdu, messages)) = self.packer.take() else { return };
            let sqn = self.window.push(tsdu.clone());
            self.send(Packet::Odata { tsi: self.tsi, sqn, trail: self.window.trail(), tsdu }, ctx);
            ctx.output(Output::Published { sqn, messages });
            if (0..INITIAL_PACKETS).contains(&sqn.ahead_of(Sqn(0)))
                || ctx.now() >= self.last_spm_at + AMBIENT_SPM_INTERVAL
            {
                self.send_spm(false, ctx);
            }
            self.restart_heartbeat(ctx);
        }
        // solution: end
    }

    /// Handles a packet from the network, or a `Publish` or `End` request from the local program.
    pub fn packet(&mut self, packet: &Packet, ctx: &mut Ctx<'_>) {
        match packet {
            Packet::Publish(messages) => self.publish(messages, ctx),
            Packet::End => self.end(ctx),
            // Ignore the packets of other sessions in the group.
            packet if packet.tsi() != Some(self.tsi) => {}
            Packet::Nak { sqns, source, .. } if *source == self.path => self.repair(sqns, ctx),
            Packet::Spmr { .. } if ctx.now() >= self.last_spm_at + MIN_SPM_INTERVAL => {
                self.send_spm(false, ctx)
            }
            _ => {}
        }
    }

    /// Handles a NAK for `sqns`, with properties 3, 4, 6 and 7.
    ///
    /// It may use `send`, `send_spm` and `restart_heartbeat`.
    fn repair(&mut self, sqns: &[Sqn], ctx: &mut Ctx<'_>) {
        // solution: begin — Part C: handle a NAK
        let now = ctx.now();
        self.repaired.retain(|(_, at)| now < *at + REPAIRED);
        let mut available = sqns.to_vec();
        available.retain(|sqn| self.window.get(*sqn).is_some());
        if available.len() < sqns.len() && now >= self.last_spm_at + MIN_SPM_INTERVAL {
            // Send a source path message (SPM). It names the oldest packet that is still available, so
            // receivers learn that the requested packets are unrecoverable.
            self.send_spm(false, ctx);
        }
        if available.is_empty() {
            return;
        }

        self.send(Packet::Ncf { tsi: self.tsi, sqns: available.clone(), source: self.path }, ctx);
        for sqn in available {
            if self.repaired.iter().any(|(repaired, _)| *repaired == sqn) {
                continue;
            }
            let Some(tsdu) = self.window.get(sqn).cloned() else { continue };
            self.send(Packet::Rdata { tsi: self.tsi, sqn, trail: self.window.trail(), tsdu }, ctx);
            self.repaired.push_back((sqn, now));
        }
        self.restart_heartbeat(ctx);
        // solution: end
    }

    /// Sends a source path message (SPM) as a heartbeat, and schedules the next one. After the last SPM that
    /// announces the source, it also starts to send the queued data.
    pub fn beat(&mut self, ctx: &mut Ctx<'_>) {
        self.send_spm(false, ctx);
        if self.announcements > 0 {
            self.announcements -= 1;
            self.restart_heartbeat(ctx);
            self.transmit(ctx);
            return;
        }

        self.heartbeat = (self.heartbeat + 1).min(FAST_HEARTBEATS + SLOW_INTERVALS.len() - 1);
        let wait = if self.heartbeat < FAST_HEARTBEATS {
            HEARTBEAT_INTERVAL
        } else {
            SLOW_INTERVALS[self.heartbeat - FAST_HEARTBEATS]
        };
        ctx.set_timer(Timer::Heartbeat, wait);
    }

    /// Starts the series of heartbeats again, from its shortest interval.
    fn restart_heartbeat(&mut self, ctx: &mut Ctx<'_>) {
        self.heartbeat = 0;
        let wait = if self.announcements > 0 { ANNOUNCE_INTERVAL } else { HEARTBEAT_INTERVAL };
        ctx.set_timer(Timer::Heartbeat, wait);
    }

    /// Multicasts a source path message (SPM), which announces the oldest and newest packets of the transmit
    /// window. `fin` marks the end of the session.
    fn send_spm(&mut self, fin: bool, ctx: &mut Ctx<'_>) {
        let trail = self.window.trail();
        let lead = self.window.lead();
        self.send(Packet::Spm { tsi: self.tsi, number: self.spm, trail, lead, path: self.path, fin }, ctx);
        self.spm = self.spm.plus(1);
        self.last_spm_at = ctx.now();
    }

    /// Multicasts `packet` to the group.
    fn send(&self, packet: Packet, ctx: &mut Ctx<'_>) {
        ctx.broadcast(&self.group, packet);
    }
}
