//! A UDP socket, with fault injection below it.

use super::fault_injector::{BadWire, FaultInjector};
use super::frame::Letter;
use super::queue::{Receiver, Sender, queue};
use super::transport::{Addresses, Parcel, Place, Wire, WireCounts};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::UdpSocket;
use tokio::task::JoinSet;

/// A bound UDP socket over a wire that may be bad.
#[derive(Debug)]
pub(crate) struct DatagramSocket {
    socket: UdpSocket,
    address: SocketAddr,
    injector: FaultInjector,
}

/// The state of a datagram transport's task.
pub(super) struct Post {
    pub socket: DatagramSocket,
    pub place: Place,
    pub addresses: Addresses,
    pub parcels: Receiver<Parcel>,
    pub arrived: Sender<Letter>,
    pub counts: Arc<WireCounts>,
}

impl DatagramSocket {
    pub(crate) async fn bind(address: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind(address).await?;
        let injector = FaultInjector::new(0, BadWire::NONE);
        Ok(DatagramSocket { address: socket.local_addr()?, socket, injector })
    }

    pub(crate) fn over(self, injector: FaultInjector) -> Self {
        DatagramSocket { injector, ..self }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// A transport at work: one task, which `run` makes, has the socket and the parcels for all peers.
    pub(super) fn start<F: Future<Output = ()> + Send + 'static>(
        self,
        place: Place,
        addresses: Addresses,
        run: impl FnOnce(Post) -> F,
    ) -> Wire {
        let counts = Arc::new(WireCounts::default());
        let (arrived, letters) = queue();
        let (post_box, parcels) = queue();
        let mut tasks = JoinSet::new();
        tasks.spawn(run(Post { socket: self, place, addresses, parcels, arrived, counts: counts.clone() }));
        Wire { queues: vec![post_box; place.nodes as usize], letters, counts, _tasks: tasks }
    }

    /// Sends a datagram over the wire, which may lose, duplicate or delay it.
    pub(crate) async fn send(&mut self, datagram: Vec<u8>, to: SocketAddr, counts: &WireCounts) {
        counts.sent(datagram.len());
        let datagrams = self.injector.pass(datagram);
        counts.injected(self.injector.done());
        for datagram in datagrams {
            // A datagram that the system refuses counts as lost.
            let _ = self.socket.send_to(&datagram, to).await;
        }
    }

    /// The next datagram. Dropping this future while it waits loses no datagram.
    pub(crate) async fn receive(&self, buffer: &mut [u8], counts: &WireCounts) -> (usize, SocketAddr) {
        loop {
            // An error here comes from an earlier send to a closed port.
            if let Ok((length, who)) = self.socket.recv_from(buffer).await {
                counts.received(length);
                return (length, who);
            }
        }
    }
}
