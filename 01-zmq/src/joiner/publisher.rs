//! A publisher that confirms subscriptions, and can wait for its subscribers. Provided code.

use super::gate::Gate;
use crate::attach;
use crate::endpoint::EndpointError;
use crate::envelope::Frames;
use crate::linger::Lingering;
use crate::relay::Inbound;
use futures_util::FutureExt;
use std::time::Duration;
use thiserror::Error;
use tokio::time::{Instant, timeout, timeout_at};
use zeromq::{Socket, SocketRecv, SocketSend, XPubSocket, ZmqError};

/// Why publishing failed.
#[derive(Debug, Error)]
pub enum PublishError {
    /// Too few subscribers joined within the timeout.
    #[error("{joined} of {expected} subscribers have joined within {patience:?}; are the others running?")]
    Missing {
        /// The number of subscribers that joined.
        joined: usize,
        /// The number of subscribers that were expected.
        expected: usize,
        /// The timeout that expired.
        patience: Duration,
    },
    /// A subscriber has stopped reading for this long, and its connection's buffer is full.
    #[error("a subscriber has read nothing for {0:?} and is blocking the publisher; stop that subscriber")]
    Stalled(Duration),
    /// The socket failed.
    #[error("could not publish: {0}")]
    Broken(#[from] ZmqError),
}

/// A publisher that confirms each new subscriber's subscriptions by sending it a welcome message.
///
/// It does so only during [`publish`](Self::publish) and [`wait_for`](Self::wait_for), so a subscriber of an idle
/// publisher cannot join. A program with long pauses can publish every second on an unused topic.
pub struct Publisher {
    socket: XPubSocket,
    inbound: Inbound,
    /// The endpoint that the publisher listens on.
    pub endpoint: String,
    gate: Gate,
    /// How long to wait for subscribers to join, for a send to complete, and for queued messages when
    /// closing.
    pub patience: Duration,
}

impl Publisher {
    /// Listens on `endpoint`. `timeout` applies to every later wait.
    ///
    /// # Errors
    /// Fails if the endpoint is invalid or in use.
    pub async fn bind(endpoint: &str, timeout: Duration) -> Result<Self, EndpointError> {
        let mut socket = XPubSocket::new();
        let inbound = Inbound::open(endpoint, &mut socket).await?;
        Ok(Publisher {
            socket,
            endpoint: inbound.address.clone(),
            inbound,
            gate: Gate::default(),
            patience: timeout,
        })
    }

    /// Closes the publisher after all published messages have been sent, and frees its endpoint. A program that
    /// exits without this call can lose its last messages.
    ///
    /// # Errors
    /// Fails if that takes longer than the timeout.
    pub async fn close(self) -> Result<(), Lingering> {
        self.inbound.finish_publisher(self.socket, self.patience).await
    }

    /// Returns the number of subscribers that have ever joined.
    pub fn joined(&self) -> usize {
        self.gate.joined()
    }

    /// Waits until `expected` subscribers have joined.
    ///
    /// # Errors
    /// Fails if too few join within the timeout.
    pub async fn wait_for(&mut self, expected: usize) -> Result<(), PublishError> {
        let deadline = Instant::now() + self.patience.min(crate::MAX_TIMEOUT);
        while self.gate.joined() < expected {
            let Ok(received) = timeout_at(deadline, self.socket.recv()).await else {
                let joined = self.gate.joined();
                let timeout = self.patience;
                return Err(PublishError::Missing { joined, expected, patience: timeout });
            };
            self.handle_subscription(received).await?;
        }
        Ok(())
    }

    /// Confirms the subscriptions of any new subscribers, then publishes a message. The first frame must
    /// start with the topic.
    ///
    /// # Errors
    /// Fails if a subscriber has stalled. That subscriber, and those that are served after it, may have
    /// missed the message.
    pub async fn publish(&mut self, frames: Frames) -> Result<(), PublishError> {
        // An XPUB applies subscriptions only when the program receives them.
        while let Some(received) = self.socket.recv().now_or_never() {
            self.handle_subscription(received).await?;
        }
        self.send(frames).await
    }

    /// Handles one message from a subscriber, and sends a welcome if it subscribes to a join topic. Receive
    /// errors are ignored, because they only mean that a subscriber disconnected.
    async fn handle_subscription(
        &mut self,
        received: Result<zeromq::ZmqMessage, ZmqError>,
    ) -> Result<(), PublishError> {
        let Ok(message) = received else { return Ok(()) };
        let frames = attach::frames(message);
        let Some(frame) = frames.first() else { return Ok(()) };
        match self.gate.hear(frame) {
            Some(welcome) => self.send(vec![welcome]).await,
            None => Ok(()),
        }
    }

    async fn send(&mut self, frames: Frames) -> Result<(), PublishError> {
        match timeout(self.patience, self.socket.send(attach::message(frames))).await {
            Ok(sent) => Ok(sent?),
            Err(_) => Err(PublishError::Stalled(self.patience)),
        }
    }
}
