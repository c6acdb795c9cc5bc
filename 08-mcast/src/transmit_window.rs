//! The transmit window: the packets that a source can still retransmit (RFC 3208, section 3.3).

use crate::packet::Data;
use crate::serial::Sqn;
use std::collections::VecDeque;

/// The payloads of a source's most recent packets, indexed by sequence number.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TransmitWindow {
    /// The sequence number of the oldest packet, or of the next packet if the window is empty.
    trail: Sqn,
    packets: VecDeque<Data>,
    /// The maximum number of packets in the window.
    size: usize,
}

impl TransmitWindow {
    /// Creates an empty window for `size` packets. The first packet gets the sequence number `first`.
    ///
    /// # Panics
    /// Panics if `size` is 0.
    pub fn new(first: Sqn, size: usize) -> Self {
        assert!(size > 0, "a transmit window keeps at least one packet");
        TransmitWindow { trail: first, packets: VecDeque::new(), size }
    }

    /// Returns the trailing edge: the oldest packet that can be retransmitted.
    pub fn trail(&self) -> Sqn {
        self.trail
    }

    /// Returns the leading edge: the newest packet, or `trail - 1` if the window is empty.
    pub fn lead(&self) -> Sqn {
        // Sequence numbers wrap around, so adding `u32::MAX` subtracts 1.
        self.trail.plus(self.packets.len() as u32).plus(u32::MAX)
    }

    /// Stores the next packet, and returns its sequence number, which is the new leading edge. Every
    /// payload is stored, even an empty or a repeated one.
    ///
    /// The window never holds more than `size` packets. If it is full, the oldest packet is evicted, and the
    /// trailing edge advances.
    pub fn push(&mut self, tsdu: Data) -> Sqn {
        // solution: begin — Part A: the transmit window
        if self.packets.len() == self.size {
            self.packets.pop_front();
            self.trail = self.trail.plus(1);
        }
        self.packets.push_back(tsdu);
        self.lead()
        // solution: end
    }

    /// Returns the payload of packet `sqn`, or `None` if it has been evicted or has not been sent yet.
    pub fn get(&self, sqn: Sqn) -> Option<&Data> {
        // solution: begin — Part A: the transmit window
        let index = usize::try_from(sqn.ahead_of(self.trail)).ok()?;
        self.packets.get(index)
        // solution: end
    }
}
