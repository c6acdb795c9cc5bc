//! The slow joiner problem, and a handshake that confirms subscriptions. Provided code.
//!
//! A publisher sends a message only to subscribers whose subscriptions it has received. When `subscribe`
//! returns, the subscription is still in flight. The subscriber misses everything that is published until it
//! arrives, and neither side gets an error. Starting the subscriber first, or adding a `sleep`, only makes
//! the loss less likely.
//!
//! A handshake solves this:
//!
//! 1. The subscriber connects, subscribes to its topics, and subscribes **last** to a unique join topic:
//!    `join/` and a random number.
//! 2. The publisher is an XPUB, so it sees subscriptions, and those of one subscriber arrive in order. When
//!    it sees the join topic, it has all the others. It then publishes a **welcome** on the join topic.
//! 3. The subscriber waits for its welcome, and buffers any messages that arrive first. It receives every
//!    message that was published after its subscriptions arrived, in order and without gaps.
//!
//! A publisher that must wait for all of its subscribers counts the join topics.
//!
//! [`gate`] does no I/O, [`publisher`] and [`subscriber`] own the sockets, and [`at_once`] demonstrates the
//! problem.

pub mod at_once;
pub mod gate;
pub mod publisher;
pub mod subscriber;
