//! A DEALER socket that reconnects to its server.
//!
//! # Properties for Part D
//!
//! 1. **`send` drops nothing.** A message that the socket has not accepted goes back to the caller unchanged, so
//!    that the caller can send it elsewhere.
//! 2. **`send` does not wait for an absent server**, because the caller may have other servers to use meanwhile.
//! 3. **`recv` reports the whole history, in order.** Each connection's messages precede its one [`Arrival::Lost`],
//!    and each new connection begins with one [`Arrival::Back`]. The caller decides from these what to resend, so
//!    none may be missing, even if a failed `send` was the first sign of the disconnection.
//! 4. **The dealer never gives up** on its server, because an outage can have any length.
//! 5. **`recv` is cancel safe**, because callers use it in `select!`. Properties 3 and 4 hold even if a call is
//!    dropped at any `.await`.
//!
//! # What the socket does
//!
//! - It reports a disconnection only as [`SocketEvent::Disconnected`], and does not reconnect by itself.
//! - An error of its `recv` says nothing about the connection.

use crate::attach::{self, Events};
use crate::endpoint::{self, EndpointError};
use crate::envelope::Frames;
use crate::relay::outbound;
use futures_util::StreamExt;
use std::time::Duration;
use zeromq::{DealerSocket, Socket, SocketEvent, SocketRecv, SocketSend, ZmqError};

/// A message from the server, or a change in the connection's state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Arrival {
    /// The server sent this message.
    Message(Frames),
    /// The connection was lost. The server may or may not have received the unanswered requests.
    Lost,
    /// The connection has been reestablished, possibly to a restarted server.
    Back,
}

/// The error for a send while the server is disconnected. It returns the unsent message to the caller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Away(pub Frames);

/// A DEALER that reconnects to its server. It notices a disconnection only in [`Dealer::recv`], so keep a
/// call of it pending.
pub struct Dealer {
    socket: DealerSocket,
    events: Events,
    endpoint: String,
    connected: bool,
}

impl Dealer {
    /// Connects to the server, retrying for at most `timeout`.
    ///
    /// # Errors
    /// Fails if no compatible server responds in time.
    pub async fn connect(endpoint: &str, timeout: Duration) -> Result<Self, EndpointError> {
        let endpoint = endpoint::endpoint(endpoint, None)?;
        let mut socket = DealerSocket::new();
        let events = attach::watch(&mut socket);
        outbound::connect(&mut socket, &endpoint, timeout).await?;
        Ok(Dealer { socket, events, endpoint, connected: true })
    }

    /// Returns the server's endpoint.
    pub fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// Passes a message to the socket, with properties 1 to 3 at the top of this file.
    ///
    /// # Errors
    /// Returns the message in [`Away`] if it was not sent.
    pub async fn send(&mut self, frames: Frames) -> Result<(), Away> {
        // solution: begin — Part D: send a message, or return it if disconnected
        if !self.connected {
            return Err(Away(frames));
        }
        // Only one of the socket's errors returns the message, so send a copy.
        match self.socket.send(attach::message(frames.clone())).await {
            Ok(()) => Ok(()),
            Err(_) => Err(Away(frames)),
        }
        // solution: end
    }

    /// Waits for the next message or connection event, with properties 3 to 5 at the top of this file. It is cancel
    /// safe.
    ///
    /// It may use [`attach::connect_again`].
    pub async fn recv(&mut self) -> Arrival {
        // solution: begin — Part D: detect a disconnection and reconnect
        loop {
            if !self.connected {
                attach::connect_again(&mut self.socket, &self.endpoint).await;
                self.connected = true;
                return Arrival::Back;
            }
            tokio::select! {
                // Return the messages that arrived before the disconnection first.
                biased;
                message = self.socket.recv() => match message {
                    Ok(message) => return Arrival::Message(attach::frames(message)),
                    Err(ZmqError::NoMessage) => tokio::task::yield_now().await,
                    // A malformed frame. If it closes the connection, an event follows.
                    Err(_) => {}
                },
                event = self.events.next() => if let Some(SocketEvent::Disconnected(_)) = event {
                    self.connected = false;
                    return Arrival::Lost;
                },
            }
        }
        // solution: end
    }
}
