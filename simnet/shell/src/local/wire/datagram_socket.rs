//! A UDP socket with fault injection.

use super::fault_injector::{FaultInjector, WireFaults};
use super::frame::Envelope;
use super::loss::Loss;
use super::queue::{Receiver, Sender, queue};
use super::transport::{Addresses, Identity, OutgoingFrame, Wire, WireCounts};
use simnet_core::NodeId;
use socket2::SockRef;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Arc;
use tokio::net::UdpSocket;
use tokio::task::JoinSet;

/// The size of the send buffer, in bytes. On macOS it also limits the size of a datagram, by default to 9,216.
const SEND_BUFFER_BYTES: usize = 256 << 10;

/// A bound UDP socket whose outgoing datagrams pass through a [`FaultInjector`].
#[derive(Debug)]
pub(crate) struct DatagramSocket {
    socket: UdpSocket,
    address: SocketAddr,
    injector: FaultInjector,
}

/// The state of a datagram transport's task.
pub(super) struct TransportTask {
    pub socket: DatagramSocket,
    pub identity: Identity,
    pub addresses: Addresses,
    pub outgoing: Receiver<OutgoingFrame>,
    pub arrived: Sender<Envelope>,
    pub counts: Arc<WireCounts>,
}

impl TransportTask {
    /// Counts and reports a message to `peer` that will not be sent.
    pub(super) fn drop_message(&self, peer: NodeId, loss: Loss) {
        self.counts.dropped(1);
        self.counts.warn_of_loss(self.identity.me, peer, loss);
    }
}

impl DatagramSocket {
    pub(crate) async fn bind(address: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind(address).await?;
        SockRef::from(&socket).set_send_buffer_size(SEND_BUFFER_BYTES)?;
        let injector = FaultInjector::new(0, WireFaults::NONE);
        Ok(DatagramSocket { address: socket.local_addr()?, socket, injector })
    }

    /// Binds the port of `group` on all interfaces, and joins that multicast group. The socket receives unicast
    /// datagrams too, because a second socket would reorder the two kinds.
    pub(crate) async fn join(group: SocketAddrV4) -> io::Result<Self> {
        let joined = DatagramSocket::bind((Ipv4Addr::UNSPECIFIED, group.port()).into()).await?;
        joined.socket.join_multicast_v4(*group.ip(), Ipv4Addr::UNSPECIFIED)?;
        joined.socket.set_multicast_loop_v4(false)?;
        Ok(joined)
    }

    pub(crate) fn over(self, injector: FaultInjector) -> Self {
        DatagramSocket { injector, ..self }
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Starts the transport as a single task, created by `run`, which owns the socket and the outgoing queue
    /// for all peers.
    pub(super) fn start<F: Future<Output = ()> + Send + 'static>(
        self,
        identity: Identity,
        addresses: Addresses,
        run: impl FnOnce(TransportTask) -> F,
    ) -> Wire {
        let counts = Arc::new(WireCounts::default());
        let (arrived, envelopes) = queue();
        let (outgoing_sender, outgoing) = queue();
        let mut tasks = JoinSet::new();
        tasks.spawn(run(TransportTask {
            socket: self,
            identity,
            addresses,
            outgoing,
            arrived,
            counts: counts.clone(),
        }));
        let queues = vec![outgoing_sender; identity.nodes as usize];
        Wire { me: identity.me, queues, envelopes, counts, tasks, dialers: JoinSet::new() }
    }

    /// Sends a datagram, which the fault injector may drop, duplicate or reorder. Fails if the OS refuses it.
    pub(crate) async fn send(
        &mut self,
        datagram: Vec<u8>,
        to: SocketAddr,
        counts: &WireCounts,
    ) -> io::Result<()> {
        counts.sent(datagram.len());
        let datagrams = self.injector.pass(datagram);
        counts.injected(self.injector.injected());
        let mut result = Ok(());
        for datagram in datagrams {
            let sent = self.socket.send_to(&datagram, to).await;
            // Send the remaining datagrams after an error too, and return the first error.
            if result.is_ok()
                && let Err(error) = sent
            {
                result = Err(error);
            }
        }
        result
    }

    /// Receives the next datagram, and returns its length and sender. This method is cancel safe.
    pub(crate) async fn receive(&self, buffer: &mut [u8], counts: &WireCounts) -> (usize, SocketAddr) {
        loop {
            // Ignore errors, which are caused by an earlier send to a closed port.
            if let Ok((length, remote)) = self.socket.recv_from(buffer).await {
                counts.received(length);
                return (length, remote);
            }
        }
    }
}
