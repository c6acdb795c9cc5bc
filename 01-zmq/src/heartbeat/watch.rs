//! Runs the heartbeat failure detector over a pair of DEALER sockets. Provided code.

use super::heart::{Act, Heart, Pace};
use crate::endpoint::EndpointError;
use crate::reconnect::{Arrival, Dealer};
use crate::relay::Inbound;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};
use zeromq::{DealerSocket, Socket, SocketRecv, SocketSend};

/// A change in the peer's presumed state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// The peer is alive: its first message has arrived, or its first after it was presumed dead.
    There,
    /// The peer is presumed dead.
    Lost,
}

/// One end of the heartbeat connection.
pub enum End {
    /// The end that listens.
    Bound(DealerSocket, Inbound),
    /// The end that connects, and reconnects after a failure.
    Connected(Dealer),
}

impl End {
    /// Listens on `endpoint`, and also returns the actual endpoint.
    ///
    /// # Errors
    /// Fails if the endpoint is invalid or in use.
    pub async fn bind(endpoint: &str) -> Result<(Self, String), EndpointError> {
        let mut socket = DealerSocket::new();
        let inbound = Inbound::open(endpoint, &mut socket).await?;
        let endpoint = inbound.address.clone();
        Ok((End::Bound(socket, inbound), endpoint))
    }

    /// Connects to the end that listens on `endpoint`.
    ///
    /// # Errors
    /// Fails if no peer responds within `timeout`.
    pub async fn connect(endpoint: &str, timeout: Duration) -> Result<Self, EndpointError> {
        Ok(End::Connected(Dealer::connect(endpoint, timeout).await?))
    }

    /// Waits for the next message of any content. Connection events are skipped.
    async fn recv(&mut self) {
        match self {
            End::Bound(socket, _) => while socket.recv().await.is_err() {},
            End::Connected(dealer) => while !matches!(dealer.recv().await, Arrival::Message(_)) {},
        }
    }

    /// Sends a heartbeat. Errors are ignored, because the failure detector reports a missing peer.
    async fn beat(&mut self) {
        match self {
            End::Bound(socket, _) => _ = socket.send("".into()).await,
            End::Connected(dealer) => _ = dealer.send(vec![Vec::new()]).await,
        }
    }
}

/// Sends heartbeats and monitors the peer's, until the future is dropped.
pub async fn watch(mut end: End, pace: Pace, mut observe: impl FnMut(Event)) {
    let start = Instant::now();
    let mut heart = Heart::new(pace, Duration::ZERO);
    let mut has_received = false;
    loop {
        tokio::select! {
            // Read waiting messages before presuming the peer dead.
            biased;
            () = end.recv() => {
                let was_presumed_dead = heart.heard(start.elapsed());
                if was_presumed_dead || !has_received {
                    observe(Event::There);
                }
                has_received = true;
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
