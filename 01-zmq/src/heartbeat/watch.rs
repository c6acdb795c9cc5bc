//! Heartbeats between two sockets. A shell.

use super::heart::{Act, Heart, Pace};
use crate::endpoint::EndpointError;
use crate::reconnect::{Arrival, Dealer};
use crate::relay::Inbound;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};
use zeromq::{DealerSocket, Socket, SocketRecv, SocketSend};

/// An event between the two sides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// The first message of the other side has come, or the first after a silence.
    There,
    /// The other side is silent.
    Lost,
}

/// One of the two ends.
pub enum End {
    /// The one that listens.
    Bound(DealerSocket, Inbound),
    /// The one that connects, and connects again.
    Connected(Dealer),
}

impl End {
    /// Listens, and returns the address.
    ///
    /// # Errors
    /// When the endpoint cannot be used.
    pub async fn bind(endpoint: &str) -> Result<(Self, String), EndpointError> {
        let mut socket = DealerSocket::new();
        let inbound = Inbound::open(endpoint, &mut socket).await?;
        let endpoint = inbound.address.clone();
        Ok((End::Bound(socket, inbound), endpoint))
    }

    /// Connects.
    ///
    /// # Errors
    /// When no peer answers.
    pub async fn connect(endpoint: &str, patience: Duration) -> Result<Self, EndpointError> {
        Ok(End::Connected(Dealer::connect(endpoint, patience).await?))
    }

    /// Waits for the next message, whatever it says; other events of the connection are skipped.
    async fn hear(&mut self) {
        match self {
            End::Bound(socket, _) => while socket.recv().await.is_err() {},
            End::Connected(dealer) => while !matches!(dealer.recv().await, Arrival::Message(_)) {},
        }
    }

    /// A beat without a peer is no error: the counting detects the missing peer.
    async fn beat(&mut self) {
        match self {
            End::Bound(socket, _) => _ = socket.send("".into()).await,
            End::Connected(dealer) => _ = dealer.send(vec![Vec::new()]).await,
        }
    }
}

/// Sends beats, and watches those of the other side, until it is dropped.
pub async fn watch(mut end: End, pace: Pace, mut observe: impl FnMut(Event)) {
    let start = Instant::now();
    let mut heart = Heart::new(pace, Duration::ZERO);
    let mut met = false;
    loop {
        tokio::select! {
            // Read waiting messages before taking the other side for gone.
            biased;
            () = end.hear() => {
                if heart.heard(start.elapsed()) || !met {
                    observe(Event::There);
                }
                met = true;
            }
            () = sleep_until(start + heart.next_wake()) => for act in heart.wake(start.elapsed()) {
                match act {
                    Act::Beat => end.beat().await,
                    Act::Lost => observe(Event::Lost),
                }
            },
        }
    }
}
