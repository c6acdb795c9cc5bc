//! A DEALER socket that reconnects to its server.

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

    /// Passes a message to the socket. Never waits for a reconnect.
    ///
    /// # Errors
    /// Returns the unchanged message in [`Away`] if the dealer is disconnected, or if the socket rejects it.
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

    /// Returns the next message or connection event. Must be cancel safe: dropping the future loses nothing.
    ///
    /// After a disconnection, returns the messages that had already arrived, and then [`Arrival::Lost`] once.
    /// The next call waits without a timeout until it has reconnected, and returns [`Arrival::Back`]. A
    /// disconnection shows up only as [`SocketEvent::Disconnected`]; receive errors are ignored. Every
    /// disconnection is reported, even one that has already made [`Dealer::send`] fail.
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
