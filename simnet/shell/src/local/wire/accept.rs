//! Accepts and reads connections from other nodes, limits their number, and logs each rejection.

use super::frame::{Envelope, Frame};
use super::framing::Framing;
use super::keepalive::detect_dead_peer;
use super::listener::ShutdownOnDrop;
use super::loss::Loss;
use super::queue::Sender;
use super::tcp::BATCH;
use super::transport::{
    HELLO_TIMEOUT, Identity, LONGEST_PAUSE, MAX_SPARE_CONNECTIONS, Rejection, WireCounts,
};
use simnet_core::NodeId;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time;

/// The position of one connection among those that a node has accepted.
///
/// A peer that gives up on a connection opens a new one, possibly while the old one still has unread
/// messages. Delivering those after the new connection's messages would reorder them.
struct Generation {
    /// Increases with each accepted connection.
    number: u64,
    /// For each peer, the number of the newest connection that has delivered a message.
    newest: Arc<[AtomicU64]>,
}

impl Generation {
    /// Claims the right to deliver a message from `peer`. Fails if a newer connection has delivered one.
    fn claim(&self, peer: NodeId) -> bool {
        self.newest[peer.index()].fetch_max(self.number, Ordering::Relaxed) <= self.number
    }
}

/// Accepts connections forever. Each runs in its own task, which puts the received envelopes into `arrived`.
pub(super) async fn serve(
    listener: ShutdownOnDrop,
    framing: Framing,
    identity: Identity,
    arrived: Sender<Envelope>,
    counts: Arc<WireCounts>,
) {
    let limit = identity.nodes as usize + MAX_SPARE_CONNECTIONS;
    let mut connections = JoinSet::new();
    let newest: Arc<[AtomicU64]> = (0..identity.nodes).map(|_| AtomicU64::new(0)).collect();
    for number in 0..=u64::MAX {
        let Ok((stream, remote)) = listener.accept().await else {
            // The usual cause is too many open files, which takes a while to clear, so back off instead of
            // spinning.
            time::sleep(LONGEST_PAUSE).await;
            continue;
        };
        // Remove the tasks of closed connections, so that they do not count against the limit.
        while connections.try_join_next().is_some() {}
        if connections.len() >= limit {
            counts.refuse(identity.me, &remote, &Rejection::TooMany(limit));
            continue;
        }
        let arrived = arrived.clone();
        let counts = counts.clone();
        let generation = Generation { number, newest: newest.clone() };
        connections.spawn(async move {
            if let Err(why) = read(stream, framing, identity, &generation, &arrived, &counts).await {
                counts.refuse(identity.me, &remote, &why);
            }
        });
    }
}

/// Reads one connection until it closes, and answers its heartbeats. A peer that crashes is not an error.
async fn read(
    mut stream: TcpStream,
    framing: Framing,
    identity: Identity,
    generation: &Generation,
    arrived: &Sender<Envelope>,
    counts: &WireCounts,
) -> Result<(), Rejection> {
    let (greeting, mut frames) = framing.accept();
    // Ignore these errors: a peer that has already disconnected may have left messages to read.
    let _ = detect_dead_peer(&stream);
    let _ = stream.write_all(&greeting).await;
    let mut buffer = vec![0; BATCH];
    let mut peer = None;
    loop {
        let reading = stream.read(&mut buffer);
        let result = match peer {
            Some(_) => reading.await,
            None => {
                time::timeout(HELLO_TIMEOUT, reading).await.map_err(|_| Rejection::Silent(HELLO_TIMEOUT))?
            }
        };
        let length = match result {
            Ok(0) | Err(_) => return Ok(()),
            Ok(length) => length,
        };
        counts.received(length);

        let mut bytes = &buffer[..length];
        while let Some(frame) = frames.read(&mut bytes)? {
            match (peer, frame) {
                (None, Frame::Hello(hello)) => peer = Some(identity.admit(&hello)?),
                (None, Frame::Letter(_)) => return Err(Rejection::MissingHello),
                (Some(from), frame) => {
                    let is_newest = generation.claim(from);
                    if !is_newest {
                        counts.dropped(1);
                        counts.warn_of_loss(identity.me, from, Loss::Superseded);
                        return Ok(());
                    }
                    let is_node_running = arrived.send(identity.envelope(from, frame)?).await;
                    if !is_node_running {
                        return Ok(());
                    }
                }
            }
        }
        if let Some(pong) = frames.pong() {
            // As with the greeting, the next read reports a closed connection.
            let _ = stream.write_all(&pong).await;
        }
    }
}
