//! The `tcp` transport. Each pair of nodes has one connection per direction, opened when the first message is
//! sent.

use super::accept;
use super::dial::Dialer;
use super::framing::Framing;
use super::listener::ShutdownOnDrop;
use super::queue::queue;
use super::transport::{Addresses, Identity, Transport, Wire, WireCounts};
use simnet_core::NodeId;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// The number of bytes to write or read at once, so that small messages share a packet.
pub(super) const BATCH: usize = 64 << 10;

/// A listening TCP socket.
#[derive(Debug)]
pub struct Tcp {
    listener: ShutdownOnDrop,
    address: SocketAddr,
}

impl Transport for Tcp {
    async fn bind(address: SocketAddr) -> io::Result<Self> {
        let listener = ShutdownOnDrop(TcpListener::bind(address).await?);
        Ok(Tcp { address: listener.local_addr()?, listener })
    }

    fn address(&self) -> SocketAddr {
        self.address
    }

    fn start(self, identity: Identity, addresses: Addresses) -> Wire {
        self.start_with(Framing::Bare, identity, &addresses)
    }
}

impl Tcp {
    /// Starts a dialer for each peer, and a task that accepts connections.
    pub(super) fn start_with(self, framing: Framing, identity: Identity, addresses: &Addresses) -> Wire {
        let counts = Arc::new(WireCounts::default());
        let (arrived, envelopes) = queue();
        let mut tasks = JoinSet::new();
        let mut dialers = JoinSet::new();
        let mut queues = Vec::new();
        for peer in (0..identity.nodes).map(NodeId) {
            let (outgoing_sender, outgoing) = queue();
            queues.push(outgoing_sender);
            let addresses = addresses.clone();
            let counts = counts.clone();
            dialers.spawn(Dialer { framing, identity, peer, outgoing, counts, addresses }.run());
        }
        tasks.spawn(accept::serve(self.listener, framing, identity, arrived, counts.clone()));
        Wire { me: identity.me, queues, envelopes, counts, tasks, dialers }
    }
}
