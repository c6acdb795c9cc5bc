//! A PUSH socket that reconnects to its receiver.

use crate::attach::{self, Events};
use crate::endpoint::{self, EndpointError};
use crate::envelope::Frames;
use crate::relay::outbound;
use futures_util::{FutureExt, StreamExt};
use std::time::Duration;
use tokio::time::timeout;
use zeromq::{PushSocket, Socket, SocketEvent, SocketSend};

/// A PUSH with one receiver, to which it reconnects after a failure.
pub struct Push {
    socket: PushSocket,
    events: Events,
    endpoint: String,
    /// The timeout for reconnecting.
    pub patience: Duration,
    connected: bool,
    returns: u64,
}

impl Push {
    /// Connects to the receiver. `timeout` applies to this and to every later connection attempt.
    ///
    /// # Errors
    /// Fails if no compatible receiver responds in time.
    pub async fn connect(endpoint: &str, timeout: Duration) -> Result<Self, EndpointError> {
        let endpoint = endpoint::endpoint(endpoint, None)?;
        let mut socket = PushSocket::new();
        let events = attach::watch(&mut socket);
        outbound::connect(&mut socket, &endpoint, timeout).await?;
        Ok(Push { socket, events, endpoint, patience: timeout, connected: true, returns: 0 })
    }

    /// Returns how many times the socket has reconnected.
    pub fn returns(&self) -> u64 {
        self.returns
    }

    /// Passes a message to the socket, reconnecting first if the receiver is known to have disconnected.
    ///
    /// A disconnection is known from a pending [`SocketEvent::Disconnected`], or from a failed send, in which
    /// case the message is sent again on the new connection. Each reconnect increments [`Push::returns`], and
    /// later messages reuse that connection.
    ///
    /// # Errors
    /// Returns [`EndpointError::Unreachable`] if reconnecting takes longer than `self.patience`. The message
    /// was then not sent, and the attempt does not count as a reconnect.
    pub async fn send(&mut self, frames: &Frames) -> Result<(), EndpointError> {
        // solution: begin — Part E: reconnect before sending
        loop {
            while let Some(Some(event)) = self.events.next().now_or_never() {
                if let SocketEvent::Disconnected(_) = event {
                    self.connected = false;
                }
            }
            if !self.connected {
                let again = attach::connect_again(&mut self.socket, &self.endpoint);
                if timeout(self.patience, again).await.is_err() {
                    return Err(EndpointError::Unreachable(self.endpoint.clone(), self.patience));
                }
                self.connected = true;
                self.returns += 1;
            }
            match self.socket.send(attach::message(frames.clone())).await {
                Ok(()) => return Ok(()),
                Err(_) => self.connected = false,
            }
        }
        // solution: end
    }
}
