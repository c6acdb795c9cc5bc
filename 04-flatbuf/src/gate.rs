//! Truncates oversized messages before the `zeromq` crate allocates memory for them. This module does no I/O;
//! [`proxy`](crate::proxy) runs it on a connection.
//!
//! The crate allocates whatever length a frame announces, so checking a message after it has been received is
//! too late. A filter, the **gate**, therefore inspects the frame headers of ZeroMQ's wire protocol,
//! [ZMTP](simnet::local::zmtp), before the crate sees them.
//!
//! Valid messages may follow an oversized one, so the gate keeps the connection open. It forwards one byte
//! more than the limit and discards the rest. The receiver then sees that the message is too long, reports
//! it, and continues.

use simnet::local::zmtp::{MORE, Part, Reader};

pub use simnet::local::zmtp::{Head, ZmtpError as GateError};

/// The maximum length of a subscription (a message prefix), in bytes.
pub const LONGEST_SUBSCRIPTION: usize = 1024;

/// The hard limit on the length of a frame, in bytes. An oversized frame up to this length is truncated, but
/// a peer that announces a longer one is disconnected.
pub const LONGEST_FRAME: usize = 1 << 30;

/// The minimum number of bytes that a frame counts toward its message's size limit, because the `zeromq`
/// crate allocates a handle even for an empty frame.
const MIN_FRAME_COST: u64 = 64;

/// Filters the byte stream from one untrusted peer: a publisher connected to our SUB socket, or a subscriber
/// connected to our XPUB socket. It never buffers a frame's body.
#[derive(Clone, Debug)]
pub struct Gate {
    /// The maximum number of bytes of one message that are forwarded. It is the size limit plus 1, so that
    /// the receiver can tell that a truncated message was too long.
    budget: u64,
    /// How many more bytes of the current message may be forwarded. It starts at `budget` for each message.
    remaining: u64,
    /// The number of bytes of the current frame's body that are still to be forwarded.
    body_remaining: u64,
    reader: Reader,
}

impl Gate {
    /// Creates a filter that forwards messages of at most `longest` bytes intact, and truncates longer ones.
    pub fn new(longest: usize) -> Self {
        let budget = longest.saturating_add(1);
        Gate {
            budget: budget as u64,
            remaining: budget as u64,
            body_remaining: 0,
            reader: Reader::new(LONGEST_FRAME.max(budget)),
        }
    }

    /// Returns the PONG to send to the peer, if a heartbeat PING has arrived since the last call.
    pub fn pong(&mut self) -> Option<Vec<u8>> {
        self.reader.pong()
    }

    /// Processes the next `bytes` from the peer, and appends those that may be forwarded to `passed`.
    ///
    /// # Errors
    /// If the peer violates ZMTP or announces a frame above the hard limit. The caller must close the
    /// connection.
    pub fn pass(&mut self, mut bytes: &[u8], passed: &mut Vec<u8>) -> Result<(), GateError> {
        while let Some(part) = self.reader.read(&mut bytes)? {
            match part {
                Part::Greeting(handshake) | Part::Ready(handshake) => passed.extend(handshake),
                // Drop ZeroMQ protocol commands such as PING, because `zeromq`'s SUB and XPUB treat any
                // command after the READY handshake as an error.
                Part::Command(_) => {}
                Part::Head(head) => match self.truncate_frame(head) {
                    Some(truncated) => {
                        self.body_remaining = truncated.length;
                        passed.extend(truncated.to_bytes());
                    }
                    None => self.body_remaining = 0,
                },
                Part::Body(body) => {
                    let remaining = usize::try_from(self.body_remaining).unwrap_or(usize::MAX);
                    let length = body.len().min(remaining);
                    self.body_remaining -= length as u64;
                    passed.extend(&body[..length]);
                }
            }
        }
        Ok(())
    }

    /// Decides how much of the frame with the header `head` to forward. Returns the header to forward, with
    /// the same flags and a possibly smaller length, or `None` to drop the frame.
    ///
    /// - A frame's length is cut to `remaining`, the budget that its message has left.
    /// - Each frame uses up its forwarded length, but at least `MIN_FRAME_COST`. `remaining` stops at 0.
    /// - A frame is dropped if `remaining` is 0 when it arrives, unless it is the last frame of its message.
    ///   That one is always forwarded, if necessary with length 0, so that the receiver sees the message end.
    /// - The next message starts with the full `budget`.
    fn truncate_frame(&mut self, head: Head) -> Option<Head> {
        let is_last = head.flags & MORE == 0;
        // solution: begin — Part C: truncate an oversized frame
        let length = head.length.min(self.remaining);
        let is_forwarded = is_last || self.remaining > 0;
        let left = self.remaining.saturating_sub(length.max(MIN_FRAME_COST));
        self.remaining = if is_last { self.budget } else { left };
        if is_forwarded { Some(Head { length, ..head }) } else { None }
        // solution: end
    }
}
