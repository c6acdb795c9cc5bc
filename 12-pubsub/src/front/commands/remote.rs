//! A command's connection to the gateway. Provided code.

use super::connection::{Activity, Connection, HEARTBEAT, MAX_SILENT_HEARTBEATS, decode, ticker};
use anyhow::{Context, anyhow, bail};
use pubsub::service::client::{Event, Request};
use simnet::local::address::remote_advice;
use simnet::local::peers::Host;
use simnet::local::zmtp;
use tokio::net::TcpStream;
use tokio::time::{Interval, timeout};

/// A session with the gateway, which sends heartbeats and notices when the gateway stops sending them.
pub struct Remote {
    pub connection: Connection,
    gateway: Host,
    heartbeats: Interval,
}

impl Remote {
    /// Connects to the gateway, and returns once it has accepted `first`, the request that starts a session.
    pub async fn open(gateway: &Host, first: &Request) -> anyhow::Result<Self> {
        let connect = TcpStream::connect((gateway.name.as_str(), gateway.port));
        let stream = match timeout(MAX_SILENT_HEARTBEATS * HEARTBEAT, connect).await {
            Ok(connected) => connected,
            Err(elapsed) => Err(elapsed.into()),
        };
        let stream = stream.map_err(|error| {
            let advice = remote_advice(gateway, "--listen");
            anyhow!("cannot connect to {gateway}: {error}; next: start `pubsub up`, or pass its address with --gateway{advice}")
        })?;
        let mut connection = Connection::new(stream);
        connection.write(&zmtp::handshake("DEALER"));
        connection.send(first);
        let mut remote = Remote { connection, gateway: gateway.clone(), heartbeats: ticker(HEARTBEAT) };
        // The first event shows that the gateway has accepted the request, because a refusal is an error.
        while remote.next().await?.is_none() {}
        Ok(remote)
    }

    /// Waits for the next event. Returns `None` after other progress, such as a write. This method is cancel
    /// safe.
    ///
    /// # Errors
    /// Fails if the gateway refuses a request, or if the connection ends.
    pub async fn next(&mut self) -> anyhow::Result<Option<Event>> {
        let lost = || format!("lost the connection to the gateway at {}", self.gateway);
        tokio::select! {
            activity = self.connection.next(true) => match activity.with_context(lost)? {
                Activity::Message(frames) => match decode(&frames).with_context(lost)? {
                    Event::Refused(reason) => bail!(reason),
                    event => return Ok(Some(event)),
                },
                Activity::Skipped(reason) => bail!("{}: {reason}", lost()),
                Activity::Closed => bail!(lost()),
                Activity::Ready(_) | Activity::Progress => {}
            },
            _ = self.heartbeats.tick() => {
                if self.connection.has_timed_out() {
                    bail!("{}: it has been silent for {:?}", lost(), MAX_SILENT_HEARTBEATS * HEARTBEAT);
                }
                self.connection.ping();
            }
        }
        Ok(None)
    }
}
