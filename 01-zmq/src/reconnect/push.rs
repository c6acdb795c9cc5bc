//! A PUSH socket that reconnects to its receiver.
//!
//! # Properties for Part E
//!
//! 1. **No message is lost knowingly.** `send` succeeds only if the socket has accepted the message, once, on a
//!    connection that was not known to be broken. The caller does not send that message again.
//! 2. **A working connection is kept**, because messages on different connections can overtake each other.
//! 3. **The wait is bounded.** A call waits `patience` for a connection to an absent receiver, and no longer. A later call does so
//!    again, because the receiver may still return.
//! 4. **Reconnects are visible.** Messages may have been lost before each one, so [`Push::returns`] is exactly the
//!    number of connections that were established after the first.
//!
//! # What the socket does
//!
//! It shows a broken connection by a [`SocketEvent::Disconnected`] or by a failed send, and does not
//! reconnect by itself.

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

    /// Passes a message to the socket, with properties 1 to 4 at the top of this file.
    ///
    /// It may use [`attach::connect_again`].
    ///
    /// # Errors
    /// Returns [`EndpointError::Unreachable`] if the receiver stays absent. The message was then not sent.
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
