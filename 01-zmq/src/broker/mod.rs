//! A request-reply broker (ROUTER, DEALER), with many requests in flight. Provided code.
//!
//! ```text
//!   clients                     broker                      servers
//!   DEALER ──[n, "", text]──▶ ROUTER ─ DEALER ──[id, n, "", text]──▶ DEALER or REP
//!          ◀──[n, "", text]──               ◀──[id, n, "", text]──
//! ```
//!
//! A client numbers its requests, and puts the number before the empty delimiter frame, among the return
//! addresses ([`crate::envelope`]). Every server sends those frames back, so the client can match replies
//! that arrive in any order, and the broker needs no table of clients. The broker queues requests only while
//! no server is connected. When its queue is full it stops reading, which blocks the clients (backpressure).
//!
//! [`flow`] does no I/O; [`serve`], [`server`] and [`client`] own the sockets.

pub mod client;
pub mod flow;
pub mod serve;
pub mod server;
