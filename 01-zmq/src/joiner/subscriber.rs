//! The subscriber's side of the join handshake.
//!
//! The publisher may already be running, and other subscribers may be joining at the same time.
//!
//! # Properties for Part E
//!
//! 1. **Joined means subscribed.** When joining succeeds, the publisher has all of this subscriber's subscriptions,
//!    so that nothing that it publishes afterward is missed.
//! 2. **The handshake is invisible to the application**, which could not detect a gap. [`Subscriber::recv`] returns
//!    every application message that the socket has received, whole and in order, and nothing else.
//! 3. **The wait is bounded**, because a plain PUB never sends a welcome. Joining fails if it has not succeeded
//!    within `timeout` of the call, whatever arrives meanwhile.
//!
//! # Choices that the tests fix
//!
//! - A welcome is a message whose first frame equals the join topic that it confirms.
//! - A subscriber that has joined is no longer subscribed to its join topic.

use super::gate::{JOIN, is_welcome};
use crate::attach;
use crate::endpoint::EndpointError;
use crate::envelope::Frames;
use crate::relay::{outbound, with_dead_host_note};
use std::collections::VecDeque;
use std::time::Duration;
use thiserror::Error;
use tokio::time::{Instant, timeout_at};
use zeromq::util::PeerIdentity;
use zeromq::{Socket, SocketRecv, SubSocket, ZmqError};

/// Why joining or receiving failed.
#[derive(Debug, Error)]
pub enum SubscribeError {
    /// The subscriber could not connect to the publisher.
    #[error(transparent)]
    Attach(#[from] EndpointError),
    /// The publisher did not confirm the subscriptions in time.
    #[error("no welcome from {endpoint} within {patience:?}; does that publisher confirm subscriptions?")]
    NoWelcome {
        /// The publisher's endpoint.
        endpoint: String,
        /// The timeout that expired.
        patience: Duration,
    },
    /// No message arrived within this timeout.
    #[error(
        "nothing was published within {0:?}; {advice}",
        advice = with_dead_host_note("is the publisher waiting for other subscribers?")
    )]
    Silent(Duration),
    /// The socket failed.
    #[error("could not receive: {0}")]
    Broken(#[from] ZmqError),
}

/// A subscriber whose subscriptions the publisher has confirmed. Dropping it closes its connection.
pub struct Subscriber {
    socket: SubSocket,
    /// The messages that `recv` returns before it reads from the socket, oldest first.
    early: VecDeque<Frames>,
    timeout: Duration,
}

impl Subscriber {
    /// Connects to `endpoint` and [joins](Subscriber::join_on). `timeout` applies to every wait.
    ///
    /// # Errors
    /// Fails if the publisher does not respond, or sends no welcome.
    pub async fn join(endpoint: &str, topics: &[String], timeout: Duration) -> Result<Self, SubscribeError> {
        let mut socket = SubSocket::new();
        outbound::connect(&mut socket, endpoint, timeout).await?;
        Self::join_on(socket, endpoint, topics, timeout).await
    }

    /// Performs the join handshake on a socket that is already connected to `endpoint`, with properties 1 to 3.
    ///
    /// `topics` are the application's prefixes, and the empty one matches everything. It may use [`is_welcome`].
    ///
    /// # Errors
    /// Returns [`SubscribeError::NoWelcome`] if joining times out.
    pub async fn join_on(
        mut socket: SubSocket,
        endpoint: &str,
        topics: &[String],
        timeout: Duration,
    ) -> Result<Self, SubscribeError> {
        let timeout = timeout.min(crate::MAX_TIMEOUT);
        let number: String = PeerIdentity::new().iter().map(|byte| format!("{byte:02x}")).collect();
        let join_topic = format!("{JOIN}{number}");
        let mut early = VecDeque::new();
        let deadline = Instant::now() + timeout;
        // solution: begin — Part E: subscribe, and wait for the welcome
        for topic in topics {
            socket.subscribe(topic).await?;
        }
        socket.subscribe(&join_topic).await?;
        loop {
            let Ok(message) = timeout_at(deadline, socket.recv()).await else {
                return Err(SubscribeError::NoWelcome { endpoint: endpoint.to_string(), patience: timeout });
            };
            let frames = attach::frames(message?);
            let topic = frames.first().map(Vec::as_slice).unwrap_or_default();
            if topic == join_topic.as_bytes() {
                break;
            }
            if !is_welcome(topic) {
                early.push_back(frames);
            }
        }
        socket.unsubscribe(&join_topic).await?;
        // solution: end
        Ok(Subscriber { socket, early, timeout })
    }

    /// Returns the next application message, skipping subscription confirmations (welcomes).
    ///
    /// # Errors
    /// Fails if no message arrives within the timeout, or if the connection breaks.
    pub async fn recv(&mut self) -> Result<Frames, SubscribeError> {
        if let Some(frames) = self.early.pop_front() {
            return Ok(frames);
        }
        let deadline = Instant::now() + self.timeout;
        loop {
            let Ok(message) = timeout_at(deadline, self.socket.recv()).await else {
                return Err(SubscribeError::Silent(self.timeout));
            };
            let frames = attach::frames(message?);
            if !frames.first().is_some_and(|topic| is_welcome(topic)) {
                return Ok(frames);
            }
        }
    }
}
