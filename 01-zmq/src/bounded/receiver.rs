//! The receiving side of credit-based flow control: a ROUTER that grants credit.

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
    /// The return path of the message that the application is processing. The message counts as consumed at
    /// the next call of `recv`.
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

    /// Returns the body of the next message from any sender, and grants credit.
    ///
    /// - Calling `recv` marks the previously returned message as consumed. Its sender must get 1 credit
    ///   before this call waits for the next message. It gets that credit once, even if the call is dropped
    ///   while it waits.
    /// - An [`Envelope`] with an empty body is a new sender's request for credit. It is answered with the
    ///   whole window, and is not returned. An empty body has no frames, so a body of one empty frame is a
    ///   message.
    /// - A message that is not a valid envelope is ignored.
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
