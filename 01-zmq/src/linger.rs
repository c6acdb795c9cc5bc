//! Waits until a socket's messages have left, before the socket is closed. A shell.
//!
//! `send` of PUSH, DEALER and ROUTER puts a message into a queue, and a task writes it. A program that ends after its last `send` ends that task too,
//! and the messages in the queue are lost. libzmq keeps a closed socket for as long as `ZMQ_LINGER` says; here [`close`] does.
//!
//! The crate does not report when the queue is empty. But each writing task holds the socket's shared state, with its stream of events. So that
//! stream ends when the last of these tasks has ended.
//!
//! REQ, REP and XPUB write before `send` returns, so they need not linger. Behind an [inbound](crate::relay::Inbound) or
//! [outbound](crate::relay::Outbound) proxy the written bytes of any socket may still be in the proxy: finish that after the socket. **PUB cannot linger**: when it is dropped it forgets its
//! subscribers at once, and discards its queue. Use XPUB if the last publications must not be lost.

use crate::attach;
use futures_util::StreamExt;
use std::time::Duration;
use thiserror::Error;
use tokio::time::timeout;
use zeromq::{DealerSocket, PushSocket, RouterSocket, Socket};

/// A socket with a queue that outlives it.
pub trait Queued: Socket {}
impl Queued for PushSocket {}
impl Queued for DealerSocket {}
impl Queued for RouterSocket {}

/// Some messages were not written in time; they are lost when the program ends.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "not all that was sent left within {0:?}: the other side reads too slowly, or not at all; wait longer, or send less"
)]
pub struct Lingering(pub Duration);

/// Closes a socket when all its messages are written, or its connection has broken; waits at most for `bound`.
///
/// `Ok` means that the system or the proxy has the bytes, not that the peer has them. The stream of the socket's events ends.
///
/// # Errors
/// When that took too long. The writing goes on as long as the program does.
pub async fn close(mut socket: impl Queued, bound: Duration) -> Result<(), Lingering> {
    let events = attach::watch(&mut socket);
    drop(socket);
    timeout(bound, events.count()).await.map(|_| ()).map_err(|_| Lingering(bound))
}
