//! The receiving side of credit-based flow control: a ROUTER that grants credit.
//!
//! A message is **consumed** when the application, which got it from `recv`, calls `recv` again.
//!
//! # Properties for Part E
//!
//! 1. **The window is never exceeded**, because it bounds the memory of all queues. For each sender, its unspent
//!    credit and its messages that are not yet consumed add up to at most `window`.
//! 2. **No credit is held back.** A sender gets credit as soon as property 1 allows that, because a sender without
//!    credit sends nothing that could wake the receiver.
//! 3. **The application gets every message once, and nothing else.** It knows nothing about credit, and a faulty peer
//!    must not make it fail.
//! 4. **A call may be dropped while it waits for a message**, because callers use it in `select!`. The other
//!    properties still hold then.
//!
//! # Format
//!
//! - A sender sends only [`Envelope`]s. Its first, and no other, has a body without frames, and requests credit. Every other body is
//!   a message, even if it is one empty frame.
//! - Credit that is due to a sender at one moment goes into a single grant.

use crate::attach;
use crate::endpoint::EndpointError;
use crate::envelope::{Envelope, Frames};
use crate::relay::Inbound;
use zeromq::{RouterSocket, Socket, SocketRecv, SocketSend, ZmqError};

/// A receiver that limits how many messages each sender may have in flight, by granting credit: one credit
/// permits one message.
pub struct Receiver {
    socket: RouterSocket,
    _inbound: Inbound,
    /// The endpoint that the receiver listens on.
    pub endpoint: String,
    window: u64,
    /// The return path of the message that the application is processing, if any.
    taken_from: Option<Frames>,
}

impl Receiver {
    /// Listens on `endpoint`. Each sender may have `window` messages in flight; a window of 0 is treated as
    /// 1.
    ///
    /// # Errors
    /// Fails if the endpoint is invalid or in use.
    pub async fn bind(endpoint: &str, window: u64) -> Result<Self, EndpointError> {
        let mut socket = RouterSocket::new();
        let inbound = Inbound::open(endpoint, &mut socket).await?;
        Ok(Receiver {
            socket,
            endpoint: inbound.address.clone(),
            _inbound: inbound,
            window: window.max(1),
            taken_from: None,
        })
    }

    /// Returns the body of the next message from any sender, with properties 1 to 4. It may use `grant`.
    ///
    /// # Errors
    /// Fails if the socket fails.
    pub async fn recv(&mut self) -> Result<Frames, ZmqError> {
        // solution: begin — Part E: grant credit
        if let Some(path) = self.taken_from.take() {
            self.grant(path, 1).await;
        }
        loop {
            let frames = attach::frames(self.socket.recv().await?);
            // A message without an empty frame is not from one of our senders.
            let Ok(envelope) = Envelope::open(frames) else { continue };
            if envelope.body.is_empty() {
                self.grant(envelope.path, self.window).await;
            } else {
                self.taken_from = Some(envelope.path);
                return Ok(envelope.body);
            }
        }
        // solution: end
    }

    /// Sends `count` credits along the return path `path`. Errors are ignored, because a disconnected sender
    /// needs no credit.
    async fn grant(&mut self, path: Frames, count: u64) {
        let body = vec![count.to_string().into_bytes()];
        let frames = Envelope { path, body }.seal();
        let _ = self.socket.send(attach::message(frames)).await;
    }
}
