//! The receive window: decides which packets of one source to deliver, to request and to give up (RFC 3208,
//! section 6). It does no I/O: the caller passes the time and the random back-offs.
//!
//! A packet is **known** once the window has learned that the source sent it or a later one. It is
//! **missing** while it is known, but has neither arrived nor been given up as **lost**. Sequence numbers
//! wrap around.
//!
//! # Properties for Part D
//!
//! 1. **Order.** The application gets each packet exactly once and in sequence, as data or as a loss, as soon
//!    as no earlier one is missing. It must never miss a message without a report.
//! 2. **Persistence.** Every missing packet, and no other, is requested again and again, because a NAK, its
//!    NCF and its repair can each be lost. Only properties 3 and 4 delay a request.
//! 3. **No implosion.** Many receivers miss the same packet at the same moment, and time out together too.
//!    Every NAK therefore comes at the end of one back-off of its own. Only property 4 may cancel a back-off, and
//!    nothing moves its end.
//! 4. **Suppression.** While an answer may be on its way, another request would only add load. A packet has no
//!    back-off for `patience.confirmation` after its NAK, or for `patience.repair` after an NCF for it,
//!    whichever receiver has caused that NCF. Only the latest of these events counts.
//! 5. **No endless wait.** A missing packet blocks all later ones. It is lost as soon as, and only if, the
//!    source no longer has it, it is not among the newest `patience.size` known packets, or it has had
//!    `patience.tries` NAKs and property 4 gives no more reason to wait. It is never requested again, but
//!    the provided `fill` still accepts it until its loss is reported.
//! 6. **No waste.** A packet that has arrived is delivered, whatever the source has discarded since. Only a
//!    jump, as defined below, may turn it into a loss.
//!
//! # Choices that the tests fix
//!
//! - Only `ask` notices that a deadline has come, which it has once `now` reaches it. A wait counts from the
//!   `now` of the call that begins it, and a back-off lasts for that call's `back_off`.
//! - The tests never set `patience.tries` to 0.
//! - Consecutive lost packets are read as one [`Next::Lost`].
//! - A call that has nothing to do leaves the window equal (`==`) to what it was.
//! - A **jump** is a `reach` that makes at least `patience.size` packets known, or a `give_up_before` that
//!   makes more than that many known.
//!
//! The tests jump by billions of packets, which is too many to give each a slot.

use crate::packet::Data;
use crate::serial::Sqn;
use simnet::Time;
use std::collections::VecDeque;
use std::time::Duration;

/// The timeouts and limits of a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Patience {
    /// The maximum random delay before a receiver sends a retransmission request (NAK). RFC 3208 calls it
    /// `NAK_BO_IVL`.
    pub back_off: Duration,
    /// How long to wait for the source's confirmation (NCF) after sending a retransmission request (NAK). RFC
    /// 3208 calls it `NAK_RPT_IVL`.
    pub confirmation: Duration,
    /// How long to wait for the retransmission after the source has confirmed the request with an NCF packet.
    /// RFC 3208 calls it `NAK_RDATA_IVL`.
    pub repair: Duration,
    /// The maximum number of NAKs for one packet. After that, the packet is reported as lost.
    pub tries: u32,
    /// How many packets the window holds.
    pub size: u32,
}

impl Default for Patience {
    /// Returns the default timeouts and limits of OpenPGM, the PGM implementation that ZeroMQ uses.
    fn default() -> Self {
        Patience {
            back_off: Duration::from_millis(50),
            confirmation: Duration::from_millis(200),
            repair: Duration::from_millis(200),
            tries: 50,
            size: 80,
        }
    }
}

/// The state of one sequence number. `until` is the state's deadline, and `tries` counts the NAKs sent so
/// far.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Slot {
    /// The packet is missing, and its back-off is running.
    BackOff { until: Time, tries: u32 },
    /// The packet is missing, and the receiver waits for the source's confirmation (NCF).
    WaitNcf { until: Time, tries: u32 },
    /// The packet is missing, and the receiver waits for the retransmission.
    WaitData { until: Time, tries: u32 },
    /// The packet has arrived, and is buffered until it can be delivered in order.
    Received(Data),
    /// The packet is unrecoverable.
    Lost,
}

impl Slot {
    /// Returns the deadline of a missing packet.
    fn deadline(&self) -> Option<Time> {
        match self {
            Slot::BackOff { until, .. } | Slot::WaitNcf { until, .. } | Slot::WaitData { until, .. } => {
                Some(*until)
            }
            Slot::Received(_) | Slot::Lost => None,
        }
    }
}

/// The next item to deliver from a source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// The payload of the next packet.
    Data(Data),
    /// This many consecutive packets are unrecoverable.
    Lost(u32),
}

/// The state of one source's packets, from the next one to deliver up to the newest one known to exist.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ReceiveWindow {
    patience: Patience,
    /// The sequence number of the next packet to deliver.
    next: Sqn,
    /// `slots[i]` is the state of packet `next + i`.
    slots: VecDeque<Slot>,
    /// The number of lost packets before `next` that have not been reported yet.
    lost: u32,
}

impl ReceiveWindow {
    /// Creates an empty window that starts delivering at packet `next`.
    pub fn new(next: Sqn, patience: Patience) -> Self {
        ReceiveWindow { patience, next, slots: VecDeque::new(), lost: 0 }
    }

    /// Returns the sequence number of the next packet to deliver.
    pub fn next(&self) -> Sqn {
        self.next
    }

    /// Returns whether every packet known to exist has been delivered or reported as lost.
    pub fn is_complete(&self) -> bool {
        self.slots.is_empty() && self.lost == 0
    }

    /// Returns whether packet `sqn` is missing, and the receiver is still in the random delay before it
    /// requests a retransmission.
    pub fn backs_off(&self, sqn: Sqn) -> bool {
        matches!(self.slot(sqn), Some(Slot::BackOff { .. }))
    }

    /// Returns whether the receiver still needs the packet: it has not arrived and is not known to be lost.
    pub fn lacks(&self, sqn: Sqn) -> bool {
        sqn.ahead_of(self.next) >= 0 && !matches!(self.slot(sqn), Some(Slot::Received(_) | Slot::Lost))
    }

    /// Returns whether `lead` is newer than every packet that the receiver knows of.
    pub fn is_behind(&self, lead: Sqn) -> bool {
        self.index(lead).is_some_and(|index| index >= self.slots.len())
    }

    /// Returns the index that packet `sqn` has or would have in `slots`, or `None` if it is before `next`.
    fn index(&self, sqn: Sqn) -> Option<usize> {
        usize::try_from(sqn.ahead_of(self.next)).ok()
    }

    fn slot(&self, sqn: Sqn) -> Option<&Slot> {
        self.slots.get(self.index(sqn)?)
    }

    /// Returns the slot of packet `sqn`, if it has one.
    fn slot_mut(&mut self, sqn: Sqn) -> Option<&mut Slot> {
        let index = self.index(sqn)?;
        self.slots.get_mut(index)
    }

    /// Records that the source has sent all packets up to and including `lead`, with properties 2, 3, 5 and 6.
    ///
    /// It may use `index`, `give_up` and `skip_to`.
    pub fn reach(&mut self, lead: Sqn, now: Time, back_off: Duration) {
        // solution: begin — Part D: detect missing packets
        let Some(ahead) = self.index(lead) else { return };
        // Packets that no longer fit in the window are abandoned.
        let excess = (ahead + 1).saturating_sub(self.patience.size as usize);
        if excess > self.slots.len() {
            self.skip_to(self.next.plus(excess as u32));
        } else {
            for slot in self.slots.iter_mut().take(excess) {
                give_up(slot);
            }
        }

        let Some(ahead) = self.index(lead) else { return };
        if ahead >= self.slots.len() {
            // All newly missing packets get the same deadline, so that a single retransmission request (NAK)
            // covers them.
            self.slots.resize(ahead + 1, Slot::BackOff { until: now + back_off, tries: 0 });
        }
        // solution: end
    }

    /// Records that the source has sent all packets before `trail` and no longer has them, with properties 5
    /// and 6.
    ///
    /// It may use `index`, `give_up` and `skip_to`.
    pub fn give_up_before(&mut self, trail: Sqn) {
        // solution: begin — Part D: give up on unrecoverable packets
        let Some(gone) = self.index(trail) else { return };
        for slot in self.slots.iter_mut().take(gone) {
            give_up(slot);
        }
        if gone > self.slots.len() {
            // These packets were sent and dropped from the transmit window before the receiver knew of them.
            let unseen = gone - self.slots.len();
            if unseen > self.patience.size as usize {
                self.skip_to(trail);
            } else {
                self.slots.resize(gone, Slot::Lost);
            }
        }
        // solution: end
    }

    /// Empties the window and moves it to `next`. All packets before `next` are counted as lost.
    fn skip_to(&mut self, next: Sqn) {
        self.lost = self.lost.saturating_add(next.ahead_of(self.next).unsigned_abs());
        self.slots.clear();
        self.next = next;
    }

    /// Stores a packet's payload, and returns whether it was stored. It ignores a duplicate, and a packet that
    /// has no slot.
    pub fn fill(&mut self, sqn: Sqn, data: Data) -> bool {
        match self.slot_mut(sqn) {
            None | Some(Slot::Received(_)) => false,
            Some(slot) => {
                *slot = Slot::Received(data);
                true
            }
        }
    }

    /// Records the source's confirmation (NCF) of some receiver's NAK for packet `sqn`, with properties 4 to 6.
    /// This call does not make a packet known.
    ///
    /// It may use `slot_mut`.
    pub fn confirm(&mut self, sqn: Sqn, now: Time) {
        // solution: begin — Part D: suppress a NAK after an NCF
        let until = now + self.patience.repair;
        let Some(slot) = self.slot_mut(sqn) else { return };
        match *slot {
            Slot::BackOff { tries, .. } | Slot::WaitNcf { tries, .. } | Slot::WaitData { tries, .. } => {
                *slot = Slot::WaitData { until, tries };
            }
            Slot::Received(_) | Slot::Lost => {}
        }
        // solution: end
    }

    /// Acts on the deadlines that have come, with properties 2 to 5. Returns the packets to request now, in any
    /// order.
    pub fn ask(&mut self, now: Time, back_off: Duration) -> Vec<Sqn> {
        // solution: begin — Part D: collect the NAKs that are due
        let mut asked = Vec::new();
        let again = now + back_off;
        for (index, slot) in (0..).zip(&mut self.slots) {
            match *slot {
                Slot::BackOff { until, tries } if until <= now => {
                    asked.push(self.next.plus(index));
                    *slot = Slot::WaitNcf { until: now + self.patience.confirmation, tries: tries + 1 };
                }
                Slot::WaitNcf { until, tries } | Slot::WaitData { until, tries } if until <= now => {
                    *slot = if tries < self.patience.tries {
                        Slot::BackOff { until: again, tries }
                    } else {
                        Slot::Lost
                    };
                }
                _ => {}
            }
        }
        asked
        // solution: end
    }

    /// Returns the earliest deadline of a missing packet, or `None` if no packet is missing.
    pub fn wakes_at(&self) -> Option<Time> {
        self.slots.iter().filter_map(Slot::deadline).min()
    }

    /// Removes and returns the next item for the application, if there is one yet, with property 1.
    pub fn read(&mut self) -> Option<Next> {
        // solution: begin — Part D: deliver packets in order
        while let Some(Slot::Lost) = self.slots.front() {
            self.slots.pop_front();
            self.next = self.next.plus(1);
            self.lost = self.lost.saturating_add(1);
        }
        if self.lost > 0 {
            return Some(Next::Lost(std::mem::take(&mut self.lost)));
        }

        if !matches!(self.slots.front(), Some(Slot::Received(_))) {
            return None;
        }
        self.next = self.next.plus(1);
        match self.slots.pop_front() {
            Some(Slot::Received(data)) => Some(Next::Data(data)),
            _ => unreachable!("the front slot was just checked"),
        }
        // solution: end
    }
}

/// Marks a slot as lost, unless its packet has arrived.
fn give_up(slot: &mut Slot) {
    if !matches!(slot, Slot::Received(_)) {
        *slot = Slot::Lost;
    }
}
