//! The slow joiner problem, and a handshake that confirms subscriptions. Provided code.
//!
//! A publisher sends a message only to subscribers whose subscriptions it has received. When `subscribe`
//! returns, the subscription is still in flight. The subscriber misses everything that is published until it
//! arrives, and neither side gets an error. Starting the subscriber first, or adding a `sleep`, only makes
//! the loss less likely.
//!
//! A handshake solves this. Each subscriber has a unique **join topic**: `join/` and a random number. The
//! publisher is an XPUB, so it sees subscriptions, and those of one subscriber arrive in the order in which they
//! were made. It confirms a subscription to a join topic by publishing a **welcome** on that topic.
//!
//! A publisher that must wait for all of its subscribers counts the join topics.
//!
//! [`gate`] does no I/O, [`publisher`] and [`subscriber`] own the sockets, and [`at_once`] demonstrates the
//! problem.

pub mod at_once;
pub mod gate;
pub mod publisher;
pub mod subscriber;
