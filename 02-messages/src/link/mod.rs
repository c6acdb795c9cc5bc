//! Part B: a reliable FIFO link over a network that loses, duplicates and reorders packets. Provided code.
//!
//! The algorithms of Parts C and D assume that every message is delivered exactly once, in the order in which
//! it was sent. This module provides that guarantee from one [`sender`] to one [`receiver`], using a sliding
//! window with selective repeat:
//!
//! 1. The sender splits each message into **fragments** that fit in a packet. Each fragment is sent as a
//!    segment with the next **sequence number**. Sequence numbers wrap around to 0.
//! 2. The sender keeps up to one **window** of unacknowledged segments, and retransmits them after a timeout.
//!    The timeout doubles each time (**exponential backoff**).
//! 3. The receiver buffers segments that arrive out of order, and discards duplicates.
//! 4. The receiver **acknowledges** every segment, including duplicates, because an earlier acknowledgment
//!    may have been lost. An acknowledgment names both the segment that arrived and the next one expected.
//! 5. The receiver **reassembles** consecutive segments into messages, and delivers them.
//!
//! | module | contents |
//! |---|---|
//! | [`message`] | segments, acknowledgments and settings |
//! | [`number`] | sequence number arithmetic |
//! | [`fragment`] | fragmentation and reassembly |
//! | [`sender`] | the send window, retransmission and backoff |
//! | [`receiver`] | ordering, duplicate detection and acknowledgments |
//! | [`node`] | both ends as one [`Process`](simnet::Process) |
//! | [`rules`] | a monitor for the invariants |
//! | [`setup`] | workload parameters, faults and the liveness goal |

pub mod fragment;
pub mod message;
pub mod node;
pub mod number;
pub mod receiver;
pub mod rules;
pub mod sender;
pub mod setup;
mod text;

pub use message::{Message, Output, Settings, Timer};
pub use node::{Node, View};
