//! The `tcp` transport: for each pair of nodes two connections, one for each direction, each opened for its first message.

use super::accept;
use super::dial::Dialer;
use super::framing::Framing;
use super::queue::queue;
use super::transport::{Addresses, Place, Transport, Wire, WireCounts};
use simnet_core::NodeId;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// How many bytes to write or read at once: many small messages make one packet.
pub(super) const BATCH: usize = 64 << 10;

/// A listening TCP socket.
#[derive(Debug)]
pub struct Tcp {
    listener: TcpListener,
    address: SocketAddr,
}

impl Transport for Tcp {
    async fn bind(address: SocketAddr) -> io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        Ok(Tcp { address: listener.local_addr()?, listener })
    }

    fn address(&self) -> SocketAddr {
        self.address
    }

    fn start(self, place: Place, addresses: Addresses) -> Wire {
        self.start_with(Framing::Bare, place, &addresses)
    }
}

impl Tcp {
    /// Starts a dialer for each peer, and a task that listens.
    pub(super) fn start_with(self, framing: Framing, place: Place, addresses: &Addresses) -> Wire {
        let counts = Arc::new(WireCounts::default());
        let (arrived, letters) = queue();
        let mut tasks = JoinSet::new();
        let mut queues = Vec::new();
        for peer in (0..place.nodes).map(NodeId) {
            let (parcels_in, parcels) = queue();
            queues.push(parcels_in);
            let (addresses, counts) = (addresses.clone(), counts.clone());
            tasks.spawn(Dialer { framing, place, peer, parcels, counts, addresses }.run());
        }
        tasks.spawn(accept::serve(self.listener, framing, place, arrived, counts.clone()));
        Wire { queues, letters, counts, _tasks: tasks }
    }
}
