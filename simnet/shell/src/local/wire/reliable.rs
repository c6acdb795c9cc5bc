//! A reliable link over datagrams: messages arrive exactly once and in order, even if the network loses,
//! duplicates and reorders datagrams.
//!
//! A [`Link`] is one node's end of a bidirectional link. It uses no socket and no clock: the caller passes in
//! packets ([`Link::receive`]) and the time, takes the packets to send ([`Link::poll`]), and asks when to
//! poll again ([`Link::wakes_at`]).
//!
//! **Fragments.** A message is split into fragments that each fit in a packet. Each fragment has a sequence
//! number, which wraps around, so numbers are compared by serial number arithmetic (RFC 1982). The receiver
//! orders the fragments and reassembles the message.
//!
//! **Window.** At most [`WINDOW`] fragments are in flight, so the receiver never has to buffer more.
//!
//! **Acknowledgments.** Each packet holds the next sequence number that its sender expects, and the later
//! ones that have already arrived, like TCP's selective acknowledgments (RFC 2018). A fragment that three
//! later ones have overtaken is retransmitted after one round trip; the wait allows for mere reordering, as
//! in RFC 8985. Any other fragment is retransmitted after a timeout that is derived from the measured
//! round-trip time (Jacobson 1988; RFC 6298) and doubles with each attempt. Retransmitted fragments are
//! excluded from the measurement (Karn 1987).
//!
//! **Incarnations.** A node loses its sequence numbers when it restarts, so each start has a new, higher
//! incarnation number. A link sends fragments only to a known incarnation of its peer, and accepts only
//! fragments addressed to its own. When the peer turns out to have restarted, messages that were already in
//! flight are abandoned, because the previous incarnation may have received them. So no message is delivered
//! twice, even across restarts. Messages that are still queued go to the new incarnation.

use super::packet::{Fragment, MAX_FRAGMENT, Segment};
use super::transport::QUEUE_BYTES;
use std::collections::VecDeque;

/// The maximum number of fragments in flight. One packet's acknowledgments can cover them all.
pub const WINDOW: usize = 64;

/// A fragment is presumed lost once this many later ones have been acknowledged.
const DUPLICATE_ACK_THRESHOLD: u32 = 3;

/// After this many attempts, the peer is presumed unreachable, and only the oldest fragment is retransmitted.
const UNREACHABLE_AFTER_ATTEMPTS: u32 = 6;

/// The limits and timeouts of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The sequence number of the first fragment. Both sides must agree.
    pub first_seq: u32,
    /// The maximum number of messages queued for sending. Further ones are refused.
    pub most_waiting: usize,
    /// The maximum length of a message, in bytes.
    pub longest_message: usize,
    /// The retransmission timeout before any round trip has been measured, in microseconds.
    pub first_timeout_us: u64,
    /// The minimum and maximum retransmission timeouts, in microseconds.
    pub timeouts_us: (u64, u64),
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            first_seq: 0,
            most_waiting: 4096,
            longest_message: super::frame::HEAD + super::frame::MAX_BODY,
            first_timeout_us: 50_000,
            timeouts_us: (5_000, 1_000_000),
        }
    }
}

/// The counters of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Fragments sent for the first time.
    pub sent: u64,
    /// Fragments retransmitted.
    pub sent_again: u64,
    /// Duplicate fragments received.
    pub duplicates: u64,
    /// Messages abandoned because the peer restarted.
    pub lost: u64,
}

/// Why a link refused to send a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// The send queue is full.
    #[error("the send queue is full (length {waiting})")]
    Full {
        /// The number of queued messages.
        waiting: usize,
    },
    /// The message exceeds the size limit.
    #[error("the message has {length} bytes, but the limit is {longest}")]
    TooLong {
        /// The length of the message, in bytes.
        length: usize,
        /// The limit, in bytes.
        longest: usize,
    },
}

/// A fragment in the send window: either sent, or about to be.
#[derive(Debug)]
struct InFlight {
    more: bool,
    bytes: Vec<u8>,
    acknowledged: bool,
    attempts: u32,
    last_sent_us: u64,
    overtaken_by: u32,
}

/// One side of a link.
#[derive(Debug)]
pub struct Link {
    settings: Settings,
    incarnation: u64,
    peer_incarnation: Option<u64>,
    /// When to request the peer's incarnation next, in microseconds. `asked` counts the requests so far.
    ask_at_us: u64,
    asked: u32,
    /// Whether the first packet, which announces this node's incarnation number, is still to be sent. It lets
    /// peers detect a restart without losing a message.
    must_announce: bool,

    waiting: VecDeque<Vec<u8>>,
    waiting_bytes: usize,
    /// The message that is being fragmented, and the offset of its next fragment.
    fragmenting: Option<(Vec<u8>, usize)>,
    /// The sequence number of the next new fragment.
    next_seq: u32,
    in_flight: VecDeque<InFlight>,
    /// The smoothed round-trip time and its variation; `None` before the first measurement.
    round_trip_us: Option<(u64, u64)>,

    /// The next sequence number to deliver. `out_of_order` buffers fragments that arrived out of order,
    /// indexed from this number.
    expected: u32,
    out_of_order: VecDeque<Option<Fragment>>,
    /// The message that is being reassembled; `None` while skipping one that is too long.
    reassembling: Option<Vec<u8>>,
    ready: VecDeque<Vec<u8>>,
    owes_ack: bool,
    counts: Counts,
}

impl Link {
    /// Creates a link for incarnation `incarnation` of a node, which must be above 0 and increase with every
    /// restart.
    pub fn new(incarnation: u64, settings: Settings) -> Self {
        assert!(incarnation > 0, "the incarnation must not be 0, which is reserved for unknown");
        Link {
            settings,
            incarnation,
            peer_incarnation: None,
            ask_at_us: 0,
            asked: 0,
            must_announce: true,
            waiting: VecDeque::new(),
            waiting_bytes: 0,
            fragmenting: None,
            next_seq: settings.first_seq,
            in_flight: VecDeque::new(),
            round_trip_us: None,
            expected: settings.first_seq,
            out_of_order: VecDeque::new(),
            reassembling: Some(Vec::new()),
            ready: VecDeque::new(),
            owes_ack: false,
            counts: Counts::default(),
        }
    }

    /// Queues a message for sending.
    ///
    /// # Errors
    /// Fails if the queue is full or the message is too long.
    pub fn send(&mut self, message: Vec<u8>) -> Result<(), Refused> {
        if message.len() > self.settings.longest_message {
            return Err(Refused::TooLong { length: message.len(), longest: self.settings.longest_message });
        }
        // An empty queue accepts a message of any permitted size.
        let has_capacity = self.waiting.is_empty() || self.waiting_bytes + message.len() <= QUEUE_BYTES;
        if self.waiting.len() >= self.settings.most_waiting || !has_capacity {
            return Err(Refused::Full { waiting: self.waiting.len() });
        }
        self.waiting_bytes += message.len();
        self.waiting.push_back(message);
        Ok(())
    }

    /// Takes the next fully received message, if there is one.
    pub fn take(&mut self) -> Option<Vec<u8>> {
        self.ready.pop_front()
    }

    /// Returns the counters accumulated since the link was created.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Whether everything sent has been acknowledged.
    pub fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.fragmenting.is_none() && self.in_flight.is_empty()
    }

    /// Handles a received packet.
    pub fn receive(&mut self, segment: Segment, now_us: u64) {
        match self.peer_incarnation {
            Some(known) if segment.life < known => return, // The packet is from an earlier incarnation.
            Some(known) if segment.life == known => {}
            _ => self.reset_for_peer(segment.life),
        }
        if segment.asks || segment.to_life != self.incarnation {
            // The peer does not know this node's current incarnation number. Every packet carries it, so send
            // an acknowledgment.
            self.owes_ack = true;
        }
        if segment.to_life == self.incarnation {
            self.acknowledged(segment.ack, segment.sack, now_us);
            if let Some(fragment) = segment.fragment {
                self.arrived(fragment);
            }
        }
    }

    /// Resets the link for a new incarnation of the peer, which knows nothing of what was sent to the
    /// previous one.
    fn reset_for_peer(&mut self, incarnation: u64) {
        self.peer_incarnation = Some(incarnation);
        // Count each message once: by its last fragment, or as the message that is still being fragmented.
        let last_fragments = self.in_flight.iter().filter(|fragment| !fragment.more).count();
        self.counts.lost += last_fragments as u64;
        if self.fragmenting.is_some() {
            self.counts.lost += 1;
        }

        self.fragmenting = None;
        self.in_flight.clear();
        self.next_seq = self.settings.first_seq;
        self.expected = self.settings.first_seq;
        self.out_of_order.clear();
        self.reassembling = Some(Vec::new());
        self.asked = 0;
    }

    /// Returns the sequence number of the oldest fragment in flight.
    fn oldest(&self) -> u32 {
        self.next_seq.wrapping_sub(self.in_flight.len() as u32)
    }

    /// Removes the fragments before sequence number `ack` from the window, and marks those in the bitmap `sack`.
    /// Ignores both if `ack` covers a fragment that has not been sent.
    fn acknowledged(&mut self, ack: u32, sack: u64, now_us: u64) {
        let count = ack.wrapping_sub(self.oldest()) as usize;
        // Ignore a stale acknowledgment. It is behind the window, so the subtraction wraps to a large count.
        if count > self.in_flight.len()
            || self.in_flight.iter().take(count).any(|fragment| fragment.attempts == 0)
        {
            return;
        }

        for _ in 0..count {
            let fragment = self.in_flight.pop_front().expect("counted above");
            if !fragment.acknowledged {
                self.measure_trip(fragment.attempts, fragment.last_sent_us, now_us);
            }
        }
        if count > 0 {
            // The peer is reachable, so retransmit the whole window again, not one fragment per round trip.
            for fragment in &mut self.in_flight {
                fragment.attempts = fragment.attempts.min(UNREACHABLE_AFTER_ATTEMPTS - 1);
            }
        }

        self.acknowledged_selectively(sack, now_us);
    }

    /// Marks the fragments in the bitmap `sack` as acknowledged.
    fn acknowledged_selectively(&mut self, sack: u64, now_us: u64) {
        // The oldest fragment in flight is missing, and bit i represents the fragment at index i + 1.
        for index in (0..64).filter(|bit| sack >> bit & 1 == 1).map(|bit| bit + 1) {
            let Some(fragment) = self.in_flight.get_mut(index) else { break };
            if fragment.attempts == 0 {
                break;
            }
            if !fragment.acknowledged {
                fragment.acknowledged = true;
                let attempts = fragment.attempts;
                let last_sent_us = fragment.last_sent_us;
                self.measure_trip(attempts, last_sent_us, now_us);
                for earlier in self.in_flight.iter_mut().take(index).filter(|earlier| !earlier.acknowledged) {
                    earlier.overtaken_by += 1;
                }
            }
        }
    }

    /// Updates the round-trip estimate. Retransmitted fragments are skipped, because the acknowledgment could
    /// be for either copy (Karn's algorithm).
    fn measure_trip(&mut self, attempts: u32, last_sent_us: u64, now_us: u64) {
        if attempts != 1 {
            return;
        }
        let trip = now_us.saturating_sub(last_sent_us);
        // As in RFC 6298, a new sample has a weight of 1/8 in the average and 1/4 in the variation.
        self.round_trip_us = Some(match self.round_trip_us {
            None => (trip, trip / 2),
            Some((smooth, variation)) => {
                ((7 * smooth + trip) / 8, (3 * variation + smooth.abs_diff(trip)) / 4)
            }
        });
    }

    /// Buffers a received fragment, and reassembles all fragments that are now in order.
    fn arrived(&mut self, fragment: Fragment) {
        self.owes_ack = true;
        let index = fragment.seq.wrapping_sub(self.expected) as usize;
        // A fragment outside the window must be an old duplicate, because no sender runs ahead of the window.
        if index >= WINDOW || self.out_of_order.get(index).is_some_and(Option::is_some) {
            self.counts.duplicates += 1;
            return;
        }
        if self.out_of_order.len() <= index {
            self.out_of_order.resize(index + 1, None);
        }
        self.out_of_order[index] = Some(fragment);
        while let Some(slot) = self.out_of_order.front_mut()
            && let Some(fragment) = slot.take()
        {
            self.out_of_order.pop_front();
            self.expected = self.expected.wrapping_add(1);
            self.reassemble(fragment);
        }
    }

    /// Adds the next fragment to its message, and makes the message ready if it is complete. A message that is
    /// too long is discarded.
    fn reassemble(&mut self, fragment: Fragment) {
        if let Some(partial) = &mut self.reassembling {
            if partial.len() + fragment.bytes.len() <= self.settings.longest_message {
                partial.extend_from_slice(&fragment.bytes);
            } else {
                self.reassembling = None;
            }
        }

        if !fragment.more {
            if let Some(message) = self.reassembling.take() {
                self.ready.push_back(message);
            }
            self.reassembling = Some(Vec::new());
        }
    }

    /// Returns the next packet to send, if one is due.
    pub fn poll(&mut self, now_us: u64) -> Option<Segment> {
        if self.peer_incarnation.is_none() {
            return self.ask(now_us);
        }
        self.must_announce = false;
        self.fill_window();
        if let Some(index) = (0..self.in_flight.len()).find(|index| self.due_us(*index) <= now_us) {
            let seq = self.oldest().wrapping_add(index as u32);
            let fragment = &mut self.in_flight[index];
            if fragment.attempts == 0 {
                self.counts.sent += 1;
            } else {
                self.counts.sent_again += 1;
            }
            fragment.attempts += 1;
            fragment.last_sent_us = now_us;
            fragment.overtaken_by = 0;
            let fragment = Fragment { seq, more: fragment.more, bytes: fragment.bytes.clone() };
            return Some(self.segment(Some(fragment)));
        }
        if self.owes_ack { Some(self.segment(None)) } else { None }
    }

    /// Requests the peer's incarnation: once at startup, and then repeatedly while messages are queued.
    fn ask(&mut self, now_us: u64) -> Option<Segment> {
        let must_announce = std::mem::take(&mut self.must_announce);
        let is_due = !self.waiting.is_empty() && now_us >= self.ask_at_us;
        if !must_announce && !is_due {
            return None;
        }

        self.ask_at_us = now_us.saturating_add(self.backed_off(self.settings.first_timeout_us, self.asked));
        self.asked += 1;
        Some(Segment { asks: true, ..self.segment(None) })
    }

    /// Returns when the fragment at window index `index` must be sent, in microseconds; `u64::MAX` means
    /// never.
    fn due_us(&self, index: usize) -> u64 {
        let fragment = &self.in_flight[index];
        if fragment.acknowledged {
            return u64::MAX;
        }
        if fragment.attempts == 0 {
            return 0;
        }
        if fragment.overtaken_by >= DUPLICATE_ACK_THRESHOLD {
            // The fragment may only have been reordered, so allow one round trip for its acknowledgment.
            let round_trip_us = self.round_trip_us.map_or(0, |(smooth, _)| smooth);
            return fragment.last_sent_us.saturating_add(round_trip_us);
        }
        if index > 0 && fragment.attempts >= UNREACHABLE_AFTER_ATTEMPTS {
            // Only the oldest fragment is retransmitted to an unreachable peer.
            return u64::MAX;
        }
        fragment.last_sent_us.saturating_add(self.backed_off(self.timeout_us(), fragment.attempts - 1))
    }

    /// Returns the retransmission timeout before any backoff, by the formula of RFC 6298.
    fn timeout_us(&self) -> u64 {
        match self.round_trip_us {
            Some((smooth, variation)) => smooth + 4 * variation,
            None => self.settings.first_timeout_us,
        }
    }

    /// Doubles `timeout_us` this many `times`, within the configured minimum and maximum.
    fn backed_off(&self, timeout_us: u64, times: u32) -> u64 {
        const MAX_DOUBLINGS: u32 = 16;
        let (shortest, longest) = self.settings.timeouts_us;
        let doubled = timeout_us.max(shortest) << times.min(MAX_DOUBLINGS);
        doubled.min(longest)
    }

    /// Splits queued messages into fragments until the window is full.
    fn fill_window(&mut self) {
        while self.in_flight.len() < WINDOW {
            let (message, begin) = match self.fragmenting.take() {
                Some(unfinished) => unfinished,
                None => {
                    let Some(message) = self.waiting.pop_front() else { return };
                    self.waiting_bytes -= message.len();
                    (message, 0)
                }
            };
            let end = message.len().min(begin + MAX_FRAGMENT);
            let more = end < message.len();
            self.in_flight.push_back(InFlight {
                more,
                bytes: message[begin..end].to_vec(),
                acknowledged: false,
                attempts: 0,
                last_sent_us: 0,
                overtaken_by: 0,
            });
            self.next_seq = self.next_seq.wrapping_add(1);
            if more {
                self.fragmenting = Some((message, end));
            }
        }
    }

    /// Builds a segment to send. It acknowledges everything received, so no acknowledgment is owed afterwards.
    fn segment(&mut self, fragment: Option<Fragment>) -> Segment {
        self.owes_ack = false;

        // The first slot is for the expected fragment, and the bitmap describes the 64 after it.
        let mut sack: u64 = 0;
        for (bit, slot) in self.out_of_order.iter().skip(1).take(64).enumerate() {
            if slot.is_some() {
                sack |= 1 << bit;
            }
        }

        Segment {
            life: self.incarnation,
            to_life: self.peer_incarnation.unwrap_or(0),
            ack: self.expected,
            sack,
            asks: false,
            fragment,
        }
    }

    /// Returns when to [poll](Link::poll) again if no packet arrives first, in microseconds, or `None` if
    /// nothing is pending.
    pub fn wakes_at(&self) -> Option<u64> {
        if self.peer_incarnation.is_none() {
            if self.must_announce {
                return Some(0);
            }
            if self.waiting.is_empty() {
                return None;
            }
            return Some(self.ask_at_us);
        }

        let can_send_more =
            self.in_flight.len() < WINDOW && (self.fragmenting.is_some() || !self.waiting.is_empty());
        if self.owes_ack || can_send_more {
            return Some(0);
        }
        (0..self.in_flight.len()).map(|index| self.due_us(index)).min().filter(|due| *due < u64::MAX)
    }
}
