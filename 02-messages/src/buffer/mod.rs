//! Part A: the asynchronous network model, in which the network is a message buffer. Provided code.
//!
//! A [`Buffer`](simnet::buffer::Buffer) has two operations. `send(p, m)` adds message *m* for process *p*.
//! `recv(p)` either removes and returns a message for *p*, or returns the null message, `None`. The buffer
//! chooses which message to return and how often to return null. Each implementation here uses that freedom
//! differently:
//!
//! | module | behavior |
//! |---|---|
//! | [`fifo`] | always returns the oldest message |
//! | [`reordering`] | returns messages in random order, with bounded overtaking |
//! | [`delaying`] | returns null a bounded number of times while a message is waiting |
//! | [`own`] | your own network model, usable as a buffer and in the simulator |
//! | [`laws`] | checks the invariants that every buffer must satisfy |

pub mod delaying;
pub mod fifo;
pub mod laws;
pub mod own;
pub mod reordering;

pub use delaying::Delaying;
pub use fifo::Fifo;
pub use own::Own;
pub use reordering::Reordering;
