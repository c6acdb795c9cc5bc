//! Transports, which carry frames between the nodes' processes.
//!
//! | transport | guarantee |
//! |---|---|
//! | [`tcp`](super::tcp) | in order, no duplicates; messages in flight are lost if a connection breaks |
//! | [`udp`](super::udp) | in order and exactly once until a restart, by a [reliable link](super::reliable) |
//! | [`datagram`](super::datagram) | none: messages may be lost, duplicated and reordered |
//! | `zmq` | like ZeroMQ's DEALER and ROUTER: in order; messages in flight are lost if a connection breaks |
//!
//! **Full queues drop messages.** A process never blocks on the network. The queue for each peer holds at
//! most [`QUEUE`] messages and [`QUEUE_BYTES`] bytes; further messages are dropped and counted, with a
//! warning. The course's protocols tolerate message loss.
//!
//! **Outages.** Messages flow again within about 5 s after an outage ends, however long it lasted. Both ends
//! close a connection whose peer has acknowledged nothing for 10 s, each attempt to connect is limited to 3 s,
//! and the reliable link retransmits at least once per second.
//!
//! **Large messages.** Each transport has a [maximum message size](TransportKind::longest_message). A
//! protocol must split anything that can grow beyond it, for example with [`parts`](simnet_core::parts). An
//! oversized message is an invariant violation in the simulation; a live node drops it with a warning.

use super::datagram::Datagram;
use super::fault_injector::{FaultInjector, InjectedFaults, WireFaults};
use super::frame::{Envelope, Frame, FrameError, Hello};
use super::loss::Loss;
use super::queue::{Receiver, Sender};
use super::tcp::Tcp;
use super::udp::Udp;
use crate::local::Boxed;
use crate::local::console::warn;
use serde::{Deserialize, Serialize};
use simnet_core::NodeId;
use simnet_core::trace::Name;
use std::collections::BTreeSet;
use std::fmt;
use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The maximum number of messages in each peer's send queue, and in the receive queue.
pub const QUEUE: usize = 4096;
/// The maximum total bytes in one queue. It is large enough for the largest message.
pub const QUEUE_BYTES: usize = 16 << 20;

/// The delay after the first failed attempt to reach a peer. Each further failure doubles it, up to
/// [`LONGEST_PAUSE`].
#[doc(hidden)]
pub const FIRST_PAUSE: Duration = Duration::from_millis(10);
/// The maximum delay between attempts to reach a peer.
#[doc(hidden)]
pub const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// How long a new connection may take to send its `Hello`, the first frame, which identifies the sender.
pub(crate) const HELLO_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of connections allowed beyond one per node, which leaves capacity for reconnections.
pub(crate) const MAX_SPARE_CONNECTIONS: usize = 16;

/// The address of each node, or `None` while it is unknown. An address changes when its node restarts
/// elsewhere.
pub type Addresses = watch::Receiver<Vec<Option<SocketAddr>>>;

/// The kind of transport.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TransportKind {
    /// TCP streams.
    #[default]
    Tcp,
    /// UDP with simnet's own acknowledgments and retransmission.
    Udp,
    /// ZeroMQ sockets.
    #[cfg(feature = "zmq")]
    Zmq,
    /// One UDP datagram per message, with no delivery guarantees.
    Datagram,
}

impl TransportKind {
    /// Every transport enabled in this build.
    pub const ALL: &'static [TransportKind] = &[
        TransportKind::Tcp,
        TransportKind::Udp,
        #[cfg(feature = "zmq")]
        TransportKind::Zmq,
        TransportKind::Datagram,
    ];

    /// Returns whether messages travel as datagrams, so that [`WireFaults`] can be injected.
    pub fn has_datagrams(self) -> bool {
        matches!(self, TransportKind::Udp | TransportKind::Datagram)
    }

    /// Returns the maximum size of an encoded protocol message, in bytes. The limit leaves space in a frame
    /// for the vector clock of at least 500 nodes.
    pub const fn longest_message(self) -> usize {
        match self {
            TransportKind::Datagram => 60_000,
            _ => 8_000_000,
        }
    }

    fn as_str(self) -> &'static str {
        match self {
            TransportKind::Tcp => "tcp",
            TransportKind::Udp => "udp",
            #[cfg(feature = "zmq")]
            TransportKind::Zmq => "zmq",
            TransportKind::Datagram => "datagram",
        }
    }
}

impl fmt::Display for TransportKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for TransportKind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        TransportKind::ALL.iter().copied().find(|kind| kind.as_str() == text).ok_or_else(|| {
            let known: Vec<&str> = TransportKind::ALL.iter().map(|kind| kind.as_str()).collect();
            format!("unknown transport `{text}`; expected one of: {}", known.join(" "))
        })
    }
}

/// Identifies one incarnation of a node within a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The run ID. Nodes with a different one are rejected.
    pub run: u64,
    /// This node's ID, which is less than `nodes`.
    pub me: NodeId,
    /// The number of nodes in the cluster.
    pub nodes: u32,
    /// The incarnation number, which is above 0 and increases with every restart.
    pub life: u64,
}

impl Identity {
    /// Returns the hello that this node sends to `to`.
    pub(crate) fn hello(&self, to: NodeId) -> Frame {
        Frame::Hello(Hello { run: self.run, from: self.me, to, nodes: self.nodes })
    }

    /// Checks that a hello is addressed to this node by a peer in the same run, and returns that peer.
    pub(crate) fn admit(&self, hello: &Hello) -> Result<NodeId, Rejection> {
        let Hello { run, from, to, nodes } = *hello;
        if (run, nodes) != (self.run, self.nodes) || from.0 >= nodes {
            Err(Rejection::OtherCluster(from))
        } else if from == self.me {
            Err(Rejection::SameNode)
        } else if to != self.me {
            Err(Rejection::WrongReceiver(from))
        } else {
            Ok(from)
        }
    }

    /// Extracts the envelope from a frame, and checks that it matches the peer that sent the hello.
    pub(crate) fn envelope(&self, from: NodeId, frame: Frame) -> Result<Envelope, Rejection> {
        match frame {
            Frame::Letter(envelope)
                if envelope.from == from && envelope.clock.len() == self.nodes as usize =>
            {
                Ok(envelope)
            }
            _ => Err(Rejection::SenderMismatch(from)),
        }
    }
}

/// Why a connection or a message is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Rejection {
    #[error("{0}")]
    Frame(#[from] FrameError),
    #[error(
        "it belongs to another cluster, or was started with a different node list or different cluster flags; \
         next: start all nodes with the same list and flags. If a node already has data, give the others its list"
    )]
    OtherCluster(NodeId),
    #[error("it has the same identity as this node; next: start each node only once")]
    SameNode,
    #[error(
        "it expected a different node at this address. This is harmless if that node had the address before it \
         stopped or moved; otherwise the two nodes' lists give it different addresses"
    )]
    WrongReceiver(NodeId),
    #[error("its message does not match its hello; next: start all nodes from the same build")]
    SenderMismatch(NodeId),
    #[error("it sent a message before its hello; next: start all nodes from the same build")]
    MissingHello,
    #[error("the peer sent no hello within {0:?}")]
    Silent(Duration),
    #[error("a datagram of {0} bytes does not consist of a hello and one envelope")]
    Datagram(usize),
    #[error("the limit of {0} peer connections is reached")]
    TooMany(usize),
    #[error("{0}")]
    Zmtp(#[from] super::zmtp::ZmtpError),
    #[error("{0}")]
    Packet(#[from] super::packet::PacketError),
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl Rejection {
    /// Returns the node that the sender claims to be, if known.
    fn claimed_sender(&self) -> Option<NodeId> {
        match self {
            Rejection::OtherCluster(from)
            | Rejection::WrongReceiver(from)
            | Rejection::SenderMismatch(from) => Some(*from),
            _ => None,
        }
    }
}

/// The names and addresses by which warnings refer to nodes, indexed by node ID.
#[derive(Debug)]
pub(crate) struct NodeLabels {
    pub(crate) names: Vec<Name>,
    /// The addresses as the user configured them; empty if the parent process assigned them.
    pub(crate) hosts: Vec<String>,
}

/// The counters of a transport. Bytes are counted at the sockets, and include headers and retransmissions.
#[derive(Debug, Default)]
pub struct WireCounts {
    sent: AtomicU64,
    received: AtomicU64,
    dropped: AtomicU64,
    refused: AtomicU64,
    warnings: AtomicU64,
    /// The losses that have been reported for each peer since it was last reached.
    reported_losses: Mutex<BTreeSet<(NodeId, Loss)>>,
    injected: Mutex<InjectedFaults>,
    labels: OnceLock<NodeLabels>,
}

/// The maximum number of warnings that a node prints about rejected peers and dropped messages. Further ones
/// are only counted.
const MAX_WARNINGS: u64 = 10;

impl WireCounts {
    pub(crate) fn sent(&self, bytes: usize) {
        self.sent.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(crate) fn received(&self, bytes: usize) {
        self.received.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(crate) fn dropped(&self, messages: u64) {
        self.dropped.fetch_add(messages, Ordering::Relaxed);
    }

    pub(crate) fn injected(&self, done: InjectedFaults) {
        *self.injected.lock().unwrap_or_else(PoisonError::into_inner) = done;
    }

    /// Sets the node names and addresses to use in warnings.
    pub(crate) fn set_labels(&self, labels: NodeLabels) {
        let _ = self.labels.set(labels);
    }

    /// Returns a node's address as the user configured it.
    pub(crate) fn configured_host(&self, node: NodeId) -> Option<&String> {
        self.labels.get()?.hosts.get(node.index())
    }

    /// Formats a node for a warning, such as `m1 (alpha:5555)`.
    pub(crate) fn node(&self, node: NodeId) -> String {
        let name = self.labels.get().and_then(|labels| labels.names.get(node.index()));
        let name = match name {
            Some(name) => name.to_string(),
            None => node.to_string(),
        };
        match self.configured_host(node) {
            Some(host) => format!("{name} ({host})"),
            None => name,
        }
    }

    /// Counts and logs the rejection of `remote`.
    pub(crate) fn refuse(&self, me: NodeId, remote: &dyn fmt::Display, why: &Rejection) {
        self.refused.fetch_add(1, Ordering::Relaxed);
        // The source port of a connection means nothing to the user, so add the address that `--peers` lists
        // for the sender. Omit it if it equals this node's own address, because it then does not identify the
        // sender.
        let mut configured_host = String::new();
        if let Some(from) = why.claimed_sender()
            && let Some(host) = self.configured_host(from)
            && Some(host) != self.configured_host(me)
        {
            configured_host = format!(" (listed as {host})");
        }
        self.warn_limited(format_args!(
            "{}: refused a program at {remote}{configured_host}: {why}",
            self.node(me)
        ));
    }

    /// Warns that messages to or from `peer` were lost, unless that warning has already been printed since the
    /// peer was last [reached](Self::reached).
    pub(crate) fn warn_of_loss(&self, me: NodeId, peer: NodeId, loss: Loss) {
        let is_new = self.reported_losses.lock().unwrap_or_else(PoisonError::into_inner).insert((peer, loss));
        if is_new {
            warn(format_args!("{}: {}", self.node(me), loss.describe(&self.node(peer))));
        }
    }

    /// Records a new connection to `peer`, so that the losses of the next outage are reported again.
    pub(crate) fn reached(&self, peer: NodeId) {
        self.reported_losses.lock().unwrap_or_else(PoisonError::into_inner).retain(|(of, _)| *of != peer);
    }

    /// Prints a warning, unless [`MAX_WARNINGS`] have been printed.
    pub(crate) fn warn_limited(&self, line: fmt::Arguments<'_>) {
        match self.warnings.fetch_add(1, Ordering::Relaxed) + 1 {
            ..MAX_WARNINGS => warn(line),
            MAX_WARNINGS => warn(format_args!("{line}; suppressing further warnings of this kind")),
            _ => {}
        }
    }

    /// Bytes written to the sockets.
    pub fn bytes_sent(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }

    /// Bytes read from the sockets.
    pub fn bytes_received(&self) -> u64 {
        self.received.load(Ordering::Relaxed)
    }

    /// Messages that are known to be lost, for example because a queue was full or a write failed.
    pub fn messages_dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// Returns the number of datagrams affected by each injected fault.
    pub fn injected_faults(&self) -> InjectedFaults {
        *self.injected.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of rejected connections and messages.
    pub fn refusals(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }
}

/// An encoded frame, with its destination.
pub(crate) type OutgoingFrame = (NodeId, Vec<u8>);

/// A running transport. Dropping it closes its sockets.
#[derive(Debug)]
pub struct Wire {
    pub(crate) me: NodeId,
    /// The send queue for each node, indexed by node ID.
    pub(crate) queues: Vec<Sender<OutgoingFrame>>,
    pub(crate) envelopes: Receiver<Envelope>,
    pub(crate) counts: Arc<WireCounts>,
    /// The tasks that own the bound socket.
    pub(crate) tasks: JoinSet<()>,
    /// The tasks of the outgoing connections. Each ends once its queue is closed and empty.
    pub(crate) dialers: JoinSet<()>,
}

impl Wire {
    /// Queues an envelope for `to`, or drops it if the queue is full. Returns whether it was queued.
    ///
    /// # Panics
    /// Panics if node `to` does not exist.
    pub fn send(&self, to: NodeId, envelope: Envelope) -> bool {
        let taken = self.queues[to.index()].try_send((to, Frame::Letter(envelope).encode()));
        if !taken {
            self.counts.dropped(1);
            self.counts.warn_of_loss(self.me, to, Loss::QueueFull);
        }
        taken
    }

    /// Waits for the next envelope. This method is cancel safe.
    pub async fn receive(&mut self) -> Envelope {
        match self.envelopes.recv().await {
            Some(envelope) => envelope,
            // The transport's tasks have ended, as during shutdown, so nothing more will arrive.
            None => pending().await,
        }
    }

    /// Returns up to `limit` envelopes that have already arrived, without waiting.
    pub(crate) fn try_receive_many(&mut self, limit: usize) -> Vec<Envelope> {
        std::iter::from_fn(|| self.envelopes.try_recv()).take(limit).collect()
    }

    /// Stops receiving, and waits at most `timeout` for the running peers to read the messages that are queued for their
    /// connections. Nothing may be sent afterwards.
    pub(crate) async fn flush(&mut self, timeout: Duration) {
        // Two nodes that stop together would otherwise wait for each other to read.
        self.tasks.shutdown().await;
        self.queues.clear();
        let sent = async { while self.dialers.join_next().await.is_some() {} };
        if tokio::time::timeout(timeout, sent).await.is_err() {
            warn(format_args!(
                "{}: its last messages may be lost, because a peer has not read them within {timeout:?}",
                self.counts.node(self.me)
            ));
        }
    }

    /// Discards the queued messages, and waits until the address is free.
    pub(crate) async fn close(&mut self) {
        self.dialers.shutdown().await;
        self.tasks.shutdown().await;
    }

    /// Returns the counters, which update while the transport runs.
    pub fn counts(&self) -> &WireCounts {
        &self.counts
    }
}

/// A bound socket that can carry frames between nodes.
pub trait Transport: Sized {
    /// Binds `address`. Port 0 means any free port.
    ///
    /// # Errors
    /// Fails if the address cannot be bound.
    fn bind(address: SocketAddr) -> impl Future<Output = io::Result<Self>>;

    /// Returns the bound address, with the actual port.
    fn address(&self) -> SocketAddr;

    /// Starts sending and receiving, in tasks on the current tokio runtime.
    fn start(self, identity: Identity, addresses: Addresses) -> Wire;
}

/// A transport of any kind, bound to its address.
#[derive(Debug)]
pub enum Bound {
    /// A listener for [`TransportKind::Tcp`].
    Tcp(Tcp),
    /// A socket for [`TransportKind::Udp`].
    Udp(Udp),
    /// A listener for [`TransportKind::Zmq`].
    #[cfg(feature = "zmq")]
    Zmq(super::zmq::Zmq),
    /// A socket for [`TransportKind::Datagram`].
    Datagram(Datagram),
}

impl Bound {
    /// Binds an address for a transport of this kind.
    ///
    /// # Errors
    /// Fails if the address cannot be bound. The message includes the address.
    pub fn bind(kind: TransportKind, address: SocketAddr) -> Boxed<'static, io::Result<Self>> {
        Box::pin(async move {
            let bound = match kind {
                TransportKind::Tcp => Tcp::bind(address).await.map(Bound::Tcp),
                TransportKind::Udp => Udp::bind(address).await.map(Bound::Udp),
                #[cfg(feature = "zmq")]
                TransportKind::Zmq => super::zmq::Zmq::bind(address).await.map(Bound::Zmq),
                TransportKind::Datagram => Datagram::bind(address).await.map(Bound::Datagram),
            };
            bound.map_err(|error| {
                io::Error::new(error.kind(), format!("could not listen on {address} over {kind}: {error}"))
            })
        })
    }

    /// Adds seeded fault injection to a datagram-based transport. Other transports are returned unchanged.
    pub fn over(self, seed: u64, wire: WireFaults) -> Self {
        match self {
            Bound::Udp(udp) => Bound::Udp(udp.over(FaultInjector::new(seed, wire))),
            Bound::Datagram(datagram) => Bound::Datagram(datagram.over(FaultInjector::new(seed, wire))),
            other => other,
        }
    }

    /// Returns whether messages from one node to another arrive in the order sent.
    pub fn keeps_order(&self) -> bool {
        !matches!(self, Bound::Datagram(_))
    }

    /// Returns the bound address, with the actual port.
    pub fn address(&self) -> SocketAddr {
        match self {
            Bound::Tcp(tcp) => tcp.address(),
            Bound::Udp(udp) => udp.address(),
            #[cfg(feature = "zmq")]
            Bound::Zmq(zmq) => zmq.address(),
            Bound::Datagram(datagram) => datagram.address(),
        }
    }

    /// Starts sending and receiving, in tasks on the current tokio runtime.
    pub fn start(self, identity: Identity, addresses: Addresses) -> Wire {
        match self {
            Bound::Tcp(tcp) => tcp.start(identity, addresses),
            Bound::Udp(udp) => udp.start(identity, addresses),
            #[cfg(feature = "zmq")]
            Bound::Zmq(zmq) => zmq.start(identity, addresses),
            Bound::Datagram(datagram) => datagram.start(identity, addresses),
        }
    }
}

/// Waits until the address of `peer` is known, and returns it.
pub(crate) async fn address_of(peer: NodeId, addresses: &mut Addresses) -> SocketAddr {
    if let Ok(address_book) = addresses.wait_for(|address_book| address_book[peer.index()].is_some()).await
        && let Some(address) = address_book[peer.index()]
    {
        return address;
    }
    // The channel is closed, so the address will never become known.
    pending().await
}

/// Waits until the address of `peer` differs from `address`.
pub(crate) async fn address_changed(peer: NodeId, address: SocketAddr, addresses: &mut Addresses) {
    if addresses.wait_for(|address_book| address_book[peer.index()] != Some(address)).await.is_err() {
        pending().await
    }
}
