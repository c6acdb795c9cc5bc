//! Backpressure: a bounded queue, and credit-based flow control. Provided code.
//!
//! The PUSH, DEALER and ROUTER sockets of `zeromq` have a fixed high-water mark of 100,000 messages per peer.
//! With messages of 1 MB, memory runs out long before `send` blocks. The crate does not report its queue
//! length, so a queue of our own in front of it would not help: messages would pass through ours and pile up
//! in the crate's.
//!
//! Instead, the receiver limits the number of messages in flight by granting **credit**. The sender spends
//! one credit per message, and gets one back for each message that the receiving application has consumed. A
//! sender without credit either waits or gets an error, so nothing is dropped silently. This bounds the total
//! size of all queues between the two programs.
//!
//! [`queue`] and [`credit`] do no I/O; [`sender`] and [`receiver`] own the sockets.

pub mod credit;
pub mod queue;
pub mod receiver;
pub mod sender;
