//! Transports: ways to send frames to other processes.
//!
//! | transport | guarantee |
//! |---|---|
//! | [`tcp`](super::tcp) | in order; messages under way when a connection breaks are lost; no duplicates |
//! | [`udp`](super::udp) | in order, exactly once between two lives, by our own [`reliable`](super::reliable) link |
//! | [`datagram`](super::datagram) | none: messages may be lost, duplicated and reordered |
//! | `zmq` | as ZeroMQ's DEALER and ROUTER: in order; messages under way when a connection breaks are lost |
//!
//! **Full queues drop messages.** A process never waits for its network. For each peer at most [`QUEUE`] messages of [`QUEUE_BYTES`] wait; a new one
//! beyond that is dropped and counted. The course's protocols tolerate that: messages may be lost.
//!
//! **Long messages.** Each transport carries messages up to a [stated length](TransportKind::longest_message). A protocol splits what may grow beyond it,
//! with [`parts`](simnet_core::parts) or by itself. The simulation breaks a rule at a longer message; a live node drops it, with a warning.

use super::datagram::Datagram;
use super::fault_injector::{BadWire, FaultInjector, InjectedFaults};
use super::frame::{Frame, FrameError, Hello, Letter};
use super::queue::{Receiver, Sender};
use super::tcp::Tcp;
use super::udp::Udp;
use crate::local::Boxed;
use serde::{Deserialize, Serialize};
use simnet_core::NodeId;
use simnet_core::text::warn;
use simnet_core::trace::Name;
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

/// How many messages may wait for one peer, and how many may wait to be read.
pub const QUEUE: usize = 4096;
/// How many bytes these messages may have together: at least the longest one.
pub const QUEUE_BYTES: usize = 16 << 20;

/// After the first failure to reach a peer, how long to wait; each further failure doubles it up to the second.
#[doc(hidden)]
pub const FIRST_PAUSE: Duration = Duration::from_millis(10);
/// The longest wait between two attempts to reach a peer.
#[doc(hidden)]
pub const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// How long a new connection may take to send its hello.
pub(crate) const PATIENCE: Duration = Duration::from_secs(5);
/// How many connections may be open beside one for each peer: room for those that are being replaced.
pub(crate) const MOST_SPARE: usize = 16;

/// The address of each node; `None` while it is unknown. It changes when a node starts again elsewhere.
pub type Addresses = watch::Receiver<Vec<Option<SocketAddr>>>;

/// The kind of transport.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TransportKind {
    /// TCP streams.
    #[default]
    Tcp,
    /// UDP datagrams with our own retransmission.
    Udp,
    /// ZeroMQ sockets.
    #[cfg(feature = "zmq")]
    Zmq,
    /// UDP datagrams, each a message, without any guarantee.
    Datagram,
}

impl TransportKind {
    /// All kinds that this build has.
    pub const ALL: &'static [TransportKind] = &[
        TransportKind::Tcp,
        TransportKind::Udp,
        #[cfg(feature = "zmq")]
        TransportKind::Zmq,
        TransportKind::Datagram,
    ];

    /// Whether messages travel as datagrams, so that a [`BadWire`] can be put below it.
    pub fn has_datagrams(self) -> bool {
        matches!(self, TransportKind::Udp | TransportKind::Datagram)
    }

    /// The most bytes that a message of a protocol may have, encoded. Around it a frame has room for the clock of 500 nodes and more.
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
            format!("read the transport `{text}`, expected one of: {}", known.join(" "))
        })
    }
}

/// A process' place: its run, its node and its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    /// The run. Nodes of other runs are refused.
    pub run: u64,
    /// The node.
    pub me: NodeId,
    /// How many nodes there are.
    pub nodes: u32,
    /// Which of the node's lives: above 0, and higher with each start.
    pub life: u64,
}

impl Place {
    /// The first frame from this node to `to`.
    pub(crate) fn hello(&self, to: NodeId) -> Frame {
        Frame::Hello(Hello { run: self.run, from: self.me, to, nodes: self.nodes })
    }

    /// Checks that the sender of this hello is a peer.
    pub(crate) fn admit(&self, hello: &Hello) -> Result<NodeId, Stranger> {
        let Hello { run, from, to, nodes } = *hello;
        if (run, nodes) != (self.run, self.nodes) || from.0 >= nodes {
            Err(Stranger::OtherCluster(from))
        } else if from == self.me {
            Err(Stranger::Twin)
        } else if to != self.me {
            Err(Stranger::Mistaken(from))
        } else {
            Ok(from)
        }
    }

    /// The letter of a peer that has sent its hello.
    pub(crate) fn letter(&self, from: NodeId, frame: Frame) -> Result<Letter, Stranger> {
        match frame {
            Frame::Letter(letter) if letter.from == from && letter.clock.len() == self.nodes as usize => {
                Ok(letter)
            }
            _ => Err(Stranger::Changed(from)),
        }
    }
}

/// Why a connection or a message is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Stranger {
    #[error("{0}")]
    Frame(#[from] FrameError),
    #[error(
        "it belongs to another cluster, or was started with another list of nodes or other flags beside it, such as --founders; \
         start all nodes with the same list and flags"
    )]
    OtherCluster(NodeId),
    #[error("it was started as this same node; start each node of the list once")]
    Twin,
    #[error(
        "it looks for another node here, which has left this address, or else the lists differ; start all nodes with the same list"
    )]
    Mistaken(NodeId),
    #[error("its messages name another sender than its first one; start all nodes from the same build")]
    Changed(NodeId),
    #[error("it did not say which node it is; start all nodes from the same build")]
    Unknown,
    #[error("read nothing for {0:?}, expected a hello")]
    Silent(Duration),
    #[error("read a datagram of {0} bytes, expected a hello and one letter")]
    Datagram(usize),
    #[error("{0} connections are open already, as many as nodes may need")]
    TooMany(usize),
    #[error("{0}")]
    Zmtp(#[from] super::zmtp::ZmtpError),
    #[error("{0}")]
    Packet(#[from] super::packet::PacketError),
    #[error("{0}")]
    Io(#[from] io::Error),
}

impl Stranger {
    /// The node that the sender says it is.
    fn from(&self) -> Option<NodeId> {
        match self {
            Stranger::OtherCluster(from) | Stranger::Mistaken(from) | Stranger::Changed(from) => Some(*from),
            _ => None,
        }
    }
}

/// The nodes as whoever started them knows them, by id.
#[derive(Debug)]
pub(crate) struct Known {
    pub(crate) names: Vec<Name>,
    /// Their addresses as they were typed. Empty where nobody typed any.
    pub(crate) hosts: Vec<String>,
}

/// The counters of a transport, taken at the sockets: with all heads and retransmissions.
#[derive(Debug, Default)]
pub struct WireCounts {
    sent: AtomicU64,
    received: AtomicU64,
    dropped: AtomicU64,
    refused: AtomicU64,
    lines: AtomicU64,
    injected: Mutex<InjectedFaults>,
    known: OnceLock<Known>,
}

/// How many lines a node writes about strangers and unsent messages; further ones are only counted.
const MOST_LINES: u64 = 10;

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

    /// Sets how the lines of these counters name the nodes.
    pub(crate) fn know(&self, known: Known) {
        let _ = self.known.set(known);
    }

    /// The address of a node as it was typed.
    fn typed(&self, node: NodeId) -> Option<&String> {
        self.known.get()?.hosts.get(node.index())
    }

    /// A node as whoever started it knows it: `m1 (alpha:5555)`.
    pub(crate) fn node(&self, node: NodeId) -> String {
        let name = self.known.get().and_then(|known| known.names.get(node.index()));
        let name = name.map_or_else(|| node.to_string(), Name::to_string);
        self.typed(node).map_or_else(|| name.clone(), |host| format!("{name} ({host})"))
    }

    /// Reports in one line who was refused and why.
    pub(crate) fn refuse(&self, me: NodeId, who: &dyn fmt::Display, why: &Stranger) {
        self.refused.fetch_add(1, Ordering::Relaxed);
        // A connection comes from a port that nobody typed. A node without an address of its own has that of another one.
        let typed = why.from().and_then(|from| self.typed(from)).filter(|host| Some(*host) != self.typed(me));
        let typed = typed.map_or_else(String::new, |host| format!(", by this node's list {host}"));
        self.say(format_args!("{}: refused a program at {who}{typed}: {why}", self.node(me)));
    }

    /// Writes a line, unless too many have been written.
    pub(crate) fn say(&self, line: fmt::Arguments<'_>) {
        match self.lines.fetch_add(1, Ordering::Relaxed) + 1 {
            ..MOST_LINES => warn(line),
            MOST_LINES => warn(format_args!("{line}; what more there is of this kind is only counted")),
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

    /// Messages that did not fit a queue, or were under way when a connection broke.
    pub fn messages_dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// The injected faults, in datagrams.
    pub fn mischief_done(&self) -> InjectedFaults {
        *self.injected.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How many connections or messages were refused.
    pub fn refusals(&self) -> u64 {
        self.refused.load(Ordering::Relaxed)
    }
}

/// A message on its way to a node, as a whole frame.
pub(crate) type Parcel = (NodeId, Vec<u8>);

/// A transport at work. Dropped, it closes its sockets.
#[derive(Debug)]
pub struct Wire {
    /// For each node the queue that leads there.
    pub(crate) queues: Vec<Sender<Parcel>>,
    pub(crate) letters: Receiver<Letter>,
    pub(crate) counts: Arc<WireCounts>,
    pub(crate) _tasks: JoinSet<()>,
}

impl Wire {
    /// Sends a letter, or drops it when the queue is full; returns whether it was accepted.
    ///
    /// # Panics
    /// When there is no node `to`.
    pub fn send(&self, to: NodeId, letter: Letter) -> bool {
        let taken = self.queues[to.index()].try_send((to, Frame::Letter(letter).encode()));
        if !taken {
            self.counts.dropped(1);
        }
        taken
    }

    /// The next letter that arrives. Dropping this future while it waits loses no letter.
    pub async fn receive(&mut self) -> Letter {
        match self.letters.recv().await {
            Some(letter) => letter,
            // The transport's tasks have ended, as at a shutdown: no letter comes any more.
            None => pending().await,
        }
    }

    /// Letters that have come meanwhile, `most` at most.
    pub(crate) fn waiting(&mut self, most: usize) -> Vec<Letter> {
        std::iter::from_fn(|| self.letters.try_recv()).take(most).collect()
    }

    /// The counters.
    pub fn counts(&self) -> &WireCounts {
        &self.counts
    }
}

/// A way to send frames to other processes.
pub trait Transport: Sized {
    /// Binds an address; port 0 is any free one.
    ///
    /// # Errors
    /// When it cannot be bound. The message names it.
    fn bind(address: SocketAddr) -> impl Future<Output = io::Result<Self>>;

    /// Its address.
    fn address(&self) -> SocketAddr;

    /// Begins to send and to listen, as tasks of the current tokio runtime.
    fn start(self, place: Place, addresses: Addresses) -> Wire;
}

/// A transport of any kind, bound to its address.
#[derive(Debug)]
pub enum Bound {
    /// TCP.
    Tcp(Tcp),
    /// UDP.
    Udp(Udp),
    /// ZeroMQ.
    #[cfg(feature = "zmq")]
    Zmq(super::zmq::Zmq),
    /// Datagrams.
    Datagram(Datagram),
}

impl Bound {
    /// Binds an address for a transport of this kind.
    ///
    /// # Errors
    /// When it cannot be bound.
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
                io::Error::new(error.kind(), format!("could not listen on {address} by {kind}: {error}"))
            })
        })
    }

    /// Injects faults of this seed below datagrams. Other transports stay as they are.
    pub fn over(self, seed: u64, wire: BadWire) -> Self {
        match self {
            Bound::Udp(udp) => Bound::Udp(udp.over(FaultInjector::new(seed, wire))),
            Bound::Datagram(datagram) => Bound::Datagram(datagram.over(FaultInjector::new(seed, wire))),
            other => other,
        }
    }

    /// Whether messages of one node to another arrive in the order of sending.
    pub fn keeps_order(&self) -> bool {
        !matches!(self, Bound::Datagram(_))
    }

    /// Its address.
    pub fn address(&self) -> SocketAddr {
        match self {
            Bound::Tcp(tcp) => tcp.address(),
            Bound::Udp(udp) => udp.address(),
            #[cfg(feature = "zmq")]
            Bound::Zmq(zmq) => zmq.address(),
            Bound::Datagram(datagram) => datagram.address(),
        }
    }

    /// Begins to send and to listen.
    pub fn start(self, place: Place, addresses: Addresses) -> Wire {
        match self {
            Bound::Tcp(tcp) => tcp.start(place, addresses),
            Bound::Udp(udp) => udp.start(place, addresses),
            #[cfg(feature = "zmq")]
            Bound::Zmq(zmq) => zmq.start(place, addresses),
            Bound::Datagram(datagram) => datagram.start(place, addresses),
        }
    }
}

/// Waits until the address of `peer` is known, and returns it.
pub(crate) async fn address_of(peer: NodeId, addresses: &mut Addresses) -> SocketAddr {
    let of_peer = |book: &[Option<SocketAddr>]| book[peer.index()];
    match addresses.wait_for(|book| of_peer(book).is_some()).await.ok().and_then(|book| of_peer(&book)) {
        Some(address) => address,
        // The address will never become known.
        None => pending().await,
    }
}

/// Waits until the address of `peer` is another one than `address`.
pub(crate) async fn moved(peer: NodeId, address: SocketAddr, addresses: &mut Addresses) {
    if addresses.wait_for(|book| book[peer.index()] != Some(address)).await.is_err() {
        pending().await
    }
}
