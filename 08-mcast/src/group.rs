//! [`Group`], an async API for one member of a multicast group on a real network. Provided code.

use crate::endpoint::Endpoint;
use crate::losses::Losses;
use crate::node::{Node, Output, Work};
use crate::packet::{Data, Packet, Tsi};
use crate::receive_window::Patience;
use crate::receiver::Receiver;
use crate::socket::{self, Role, Transmitted};
use crate::source::{Pace, Source};
use crate::stream::Parts;
use anyhow::{Context, ensure};
use simnet::lab::fresh_seed;
use simnet::local::node::{NodeError, Notification, Report, unix_us};
use simnet::local::standalone::{Standalone, run_standalone};
use simnet::text::{plural, warn};
use simnet::{Cluster, NodeId, Tally};
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use tokio::task::coop::unconstrained;
use tokio::task::{JoinHandle, JoinSet, yield_now};
use tokio::time::{Instant, sleep};

/// The packet size, in bytes, that ZeroMQ assumes when it computes the size of a window.
const PACKET_BYTES: u64 = 1_500;
/// The size of a source's queue of unsent messages, in bytes. While the queue is full, sending waits (backpressure).
const MAX_UNSENT_BYTES: u64 = 1 << 20;
/// The maximum number of messages in that queue, because the work per packet grows with it.
const MAX_UNSENT_MESSAGES: u64 = 10_000;
/// The size of a receiver's queue of unread messages, in bytes.
const MAX_UNREAD_BYTES: usize = 64 << 20;
/// How often [`Group::recv`] yields although messages are queued, so that the caller's timers and signals still work.
const YIELD_INTERVAL: Duration = Duration::from_millis(100);
/// The number of source path messages (SPMs) with which a source announces itself before it sends its first data.
const ANNOUNCEMENTS: u32 = 16;
/// The placeholder node id that stands for all other members of the group.
const NETWORK: NodeId = NodeId(1);

/// The settings of a [`Group`]. The defaults are those of `mcast publish` and `mcast subscribe`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The maximum rate, which must be at least 1,000. The default is 100 Mbit/s.
    pub bytes_per_second: u64,
    /// How long a packet remains available for retransmission at that rate. The default is 1 s.
    pub recovery: Duration,
    /// The directory in which to record a trace, if any.
    pub traces: Option<PathBuf>,
}

impl Default for Options {
    fn default() -> Self {
        Options { bytes_per_second: 12_500_000, recovery: Duration::from_secs(1), traces: None }
    }
}

impl Options {
    /// Returns the number of packets that the rate allows within the recovery interval.
    fn window_packets(&self) -> u32 {
        let bytes = self.recovery.as_millis().saturating_mul(self.bytes_per_second.into()) / 1_000;
        (bytes / u128::from(PACKET_BYTES)).clamp(1, 1 << 20) as u32
    }

    fn source(&self, tsi: Tsi, interface: Ipv4Addr) -> Node {
        // A burst is the data of 10 ms, but at least 2 packets.
        let burst = (self.bytes_per_second / 100).max(2 * PACKET_BYTES);
        let pace = Pace { rate: self.bytes_per_second, burst, window: self.window_packets() };
        let source = Source::new(tsi, interface, vec![NETWORK], pace).announced(ANNOUNCEMENTS);
        Node::Source { source: Box::new(source), work: Work::default(), sent: 0 }
    }

    fn receiver(&self) -> Node {
        let limits = Patience { size: self.window_packets(), ..Patience::default() };
        Node::Receiver(Receiver::new(vec![NETWORK], limits))
    }
}

/// Why a call on a [`Group`] has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum GroupError {
    /// Messages are missing, or may be, for the given reason. The handle still works.
    #[error("{0}")]
    Lost(String),
    /// The call is not allowed, such as `send` on a receiver. It has had no effect.
    #[error("{0}")]
    Invalid(&'static str),
    /// The node has stopped, for the given reason.
    #[error("{0}")]
    Stopped(String),
}

/// The final counters of a [`Group`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Summary {
    /// The packets that the node has sent, by type.
    pub tally: Tally,
    /// What a source has handed to its socket.
    pub transmitted: Transmitted,
    /// The number of bytes that were still in a source's queue.
    pub unsent_bytes: u64,
    /// The number of received datagrams that could not be decoded for this group.
    pub ignored_datagrams: u64,
}

/// One member of a multicast group, which is either a source or a receiver. A program that is both opens two handles.
/// `examples/group.rs` is a complete program.
///
/// Dropping the handle stops the node at once, so a source should call [`finish`](Self::finish) first.
#[derive(Debug)]
pub struct Group {
    /// The session of a source, or `None` for a receiver.
    session: Option<Tsi>,
    requests: mpsc::Sender<Packet>,
    /// The number of messages that have been passed to the source.
    accepted_messages: u64,
    /// The size of those messages in the message stream.
    accepted_bytes: u64,
    /// The number of messages whose first byte has been sent.
    begun_messages: watch::Receiver<u64>,
    transmitted: watch::Receiver<Transmitted>,
    /// How many of [`Transmitted::failures`] have been returned as an error.
    reported_failures: u64,
    deliveries: mpsc::UnboundedReceiver<Delivery>,
    ignored_datagrams: Arc<AtomicU64>,
    yielded_at: Instant,
    /// Dropping this sender stops the node.
    keep_running: Option<oneshot::Sender<()>>,
    task: JoinHandle<Result<Report, NodeError>>,
    /// The result of `task`, which can be awaited only once.
    task_result: Option<Result<Tally, GroupError>>,
}

impl Group {
    /// Joins the group at `endpoint`, such as `epgm://eth0;239.192.1.1:5555`, with the default [`Options`].
    ///
    /// Two sources on one machine need different ports, because each NAK would reach only one of them. A source prints a
    /// warning if its port is shared.
    ///
    /// # Errors
    /// Fails if the endpoint is invalid, its interface does not exist, or a socket cannot be opened.
    ///
    /// # Panics
    /// Panics outside a tokio runtime.
    pub fn open(role: Role, endpoint: &str) -> anyhow::Result<Self> {
        Self::open_with(role, endpoint, &Options::default())
    }

    /// Like [`open`](Self::open), with other `options`.
    ///
    /// # Errors
    /// Fails like [`open`](Self::open), and if the rate is too low.
    pub fn open_with(role: Role, endpoint: &str, options: &Options) -> anyhow::Result<Self> {
        let rate = options.bytes_per_second;
        ensure!(rate >= 1_000, "the rate must be at least 1000 bytes per second, got {rate}");
        let endpoint: Endpoint = endpoint.parse().map_err(anyhow::Error::msg)?;
        let interface = endpoint.address()?;
        let (name, session, node) = match role {
            Role::Source => {
                warn_if_shared(SocketAddrV4::new(interface, endpoint.group.port()));
                let tsi = random_session();
                ("source", Some(tsi), options.source(tsi, interface))
            }
            Role::Receiver => ("receiver", None, options.receiver()),
        };

        let (counter, transmitted) = watch::channel(Transmitted::default());
        let mut socket_tasks = JoinSet::new();
        let opened = socket::open(&mut socket_tasks, role, interface, endpoint.group, NETWORK, counter);
        let (gateway, requests, ignored_datagrams) =
            opened.with_context(|| format!("{endpoint} cannot be opened"))?;

        let mut cluster = Cluster::new();
        cluster.node(name, move || node.clone());
        cluster.outsider("network");
        let standalone = Standalone {
            lab: "08-mcast".to_string(),
            described: format!("a {name} of {endpoint}"),
            // NAK suppression works only if each receiver chooses different back-offs.
            seed: fresh_seed(),
            epoch_us: unix_us(),
            traces: options.traces.clone(),
            data: None,
        };

        let (mut queue, deliveries) = DeliveryQueue::new();
        let (begun_counter, begun_messages) = watch::channel(0);
        let notify = move |notification: Notification<'_, Output>| match notification {
            Notification::Output(Output::Published { messages, .. }) => {
                begun_counter.send_modify(|count| *count += u64::from(*messages));
            }
            Notification::Output(output) => queue.push(output),
            _ => {}
        };
        let (keep_running, dropped) = oneshot::channel();
        let stop = async { _ = dropped.await };
        let task = tokio::spawn(async move {
            let ended = run_standalone(&cluster, standalone, gateway, notify, stop).await;
            socket_tasks.shutdown().await;
            ended
        });

        Ok(Group {
            session,
            requests,
            accepted_messages: 0,
            accepted_bytes: 0,
            begun_messages,
            transmitted,
            reported_failures: 0,
            deliveries,
            ignored_datagrams,
            yielded_at: Instant::now(),
            keep_running: Some(keep_running),
            task,
            task_result: None,
        })
    }

    /// Returns the identifier of a source's session, or `None` for a receiver.
    pub fn session(&self) -> Option<Tsi> {
        self.session
    }

    /// Queues a message of one part. It first waits while 1 MiB is unsent. This method is cancel safe.
    ///
    /// # Errors
    /// Returns [`GroupError::Lost`] if the operating system has refused packets since the previous call, for example
    /// because the interface's address has changed. The new message is queued nevertheless.
    ///
    /// Also fails if this is a receiver, or if the node has stopped.
    pub async fn send(&mut self, message: impl Into<Vec<u8>>) -> Result<(), GroupError> {
        self.send_batch(vec![vec![Data::from(message.into())]]).await
    }

    /// Like [`send`](Self::send), for several messages with any number of parts. Small messages then share packets.
    ///
    /// # Errors
    /// Fails like [`send`](Self::send), and if a message has no part.
    pub async fn send_batch(&mut self, messages: Vec<Parts>) -> Result<(), GroupError> {
        if self.session.is_none() {
            return Err(GroupError::Invalid(
                "a receiver cannot send; next: open another handle with Role::Source",
            ));
        }
        if messages.iter().any(Vec::is_empty) {
            return Err(GroupError::Invalid("a message must have at least 1 part, got 0"));
        }

        self.wait_until_unsent(MAX_UNSENT_BYTES).await?;
        let count = messages.len() as u64;
        let bytes: u64 = messages.iter().flatten().map(frame_bytes).sum();
        self.request(Packet::Publish(messages)).await?;
        self.accepted_messages += count;
        self.accepted_bytes += bytes;
        self.check_failures()
    }

    /// Waits until every queued message has been sent once. This method is cancel safe.
    ///
    /// # Errors
    /// Fails if the operating system has refused packets since the previous call, or if the node has stopped.
    pub async fn flush(&mut self) -> Result<(), GroupError> {
        self.wait_until_unsent(0).await?;
        self.check_failures()
    }

    /// Sends the queued messages, repairs losses for another `linger`, and announces the end of the session. Send
    /// nothing afterward. A source never learns what has arrived, so only `linger` protects its last messages.
    ///
    /// It waits for no receiver, so the queue takes only as long as the rate requires. Call [`stop`](Self::stop) next.
    ///
    /// # Errors
    /// Fails like [`flush`](Self::flush).
    pub async fn finish(&mut self, linger: Duration) -> Result<(), GroupError> {
        if self.session.is_none() {
            return Ok(());
        }
        self.wait_until_unsent(0).await?;
        sleep(linger).await;
        self.request(Packet::End).await?;
        // The node sends the announcement in the step in which it takes the request from its queue.
        drop(self.requests.reserve_many(self.requests.max_capacity()).await);
        self.check_failures()
    }

    /// Waits for the next message, and returns its parts. The messages of each source arrive in order. This method is
    /// cancel safe.
    ///
    /// # Errors
    /// Returns [`GroupError::Lost`] in place of messages that could not be repaired, or that arrived while 64 MiB were
    /// unread. The next call continues after them.
    ///
    /// Also fails if this is a source, or if the node has stopped.
    pub async fn recv(&mut self) -> Result<Parts, GroupError> {
        if self.session.is_some() {
            return Err(GroupError::Invalid(
                "a source cannot receive; next: open another handle with Role::Receiver",
            ));
        }
        if self.yielded_at.elapsed() >= YIELD_INTERVAL {
            self.yielded_at = Instant::now();
            yield_now().await;
        }
        // By default, tokio would make this task yield after every 128 messages, and a busy node would fill the queue.
        match unconstrained(self.deliveries.recv()).await {
            Some(delivery) => delivery.result,
            None => Err(self.exit_error().await),
        }
    }

    /// Stops the node at once, closes its sockets, and returns its counters.
    ///
    /// # Errors
    /// Fails if the node had already failed.
    pub async fn stop(mut self) -> Result<Summary, GroupError> {
        self.keep_running = None;
        let tally = self.join().await?;
        let transmitted = self.transmitted.borrow().clone();
        Ok(Summary {
            tally,
            unsent_bytes: self.accepted_bytes.saturating_sub(transmitted.stream_bytes),
            transmitted,
            ignored_datagrams: self.ignored_datagrams.load(Ordering::Relaxed),
        })
    }

    /// Waits until the source's queue has at most `max_bytes`, and at most [`MAX_UNSENT_MESSAGES`].
    async fn wait_until_unsent(&mut self, max_bytes: u64) -> Result<(), GroupError> {
        let needed_messages = self.accepted_messages.saturating_sub(MAX_UNSENT_MESSAGES);
        let needed_bytes = self.accepted_bytes.saturating_sub(max_bytes);
        let is_running = self.begun_messages.wait_for(|begun| *begun >= needed_messages).await.is_ok()
            && self.transmitted.wait_for(|sent| sent.stream_bytes >= needed_bytes).await.is_ok();
        if is_running { Ok(()) } else { Err(self.exit_error().await) }
    }

    async fn request(&mut self, request: Packet) -> Result<(), GroupError> {
        match self.requests.send(request).await {
            Ok(()) => Ok(()),
            Err(_) => Err(self.exit_error().await),
        }
    }

    fn check_failures(&mut self) -> Result<(), GroupError> {
        let transmitted = self.transmitted.borrow();
        let new_failures = transmitted.failures - self.reported_failures;
        self.reported_failures = transmitted.failures;
        match &transmitted.last_error {
            Some(error) if new_failures > 0 => Err(GroupError::Lost(format!(
                "the operating system refused to send {}: {error}; next: check that the interface is up, and start \
                 again if its address has changed",
                plural(new_failures, "packet")
            ))),
            _ => Ok(()),
        }
    }

    async fn join(&mut self) -> Result<Tally, GroupError> {
        if let Some(result) = &self.task_result {
            return result.clone();
        }
        let result = match (&mut self.task).await {
            Ok(Ok(report)) => Ok(report.tally),
            Ok(Err(error)) => Err(GroupError::Stopped(error.to_string())),
            Err(error) => Err(GroupError::Stopped(error.to_string())),
        };
        self.task_result = Some(result.clone());
        result
    }

    async fn exit_error(&mut self) -> GroupError {
        self.join().await.expect_err("while its handle exists, a node stops only by failing")
    }
}

/// One result of [`Group::recv`], with its share of [`MAX_UNREAD_BYTES`].
#[derive(Debug)]
struct Delivery {
    result: Result<Parts, GroupError>,
    reserved_bytes: Option<OwnedSemaphorePermit>,
}

/// The node's end of the queue of unread messages. The semaphore bounds it in bytes.
struct DeliveryQueue {
    sender: mpsc::UnboundedSender<Delivery>,
    free_bytes: Arc<Semaphore>,
    /// Whether the newest entry reports that the queue was full.
    ends_with_overflow: bool,
    losses: Losses,
}

impl DeliveryQueue {
    fn new() -> (Self, mpsc::UnboundedReceiver<Delivery>) {
        let (sender, receiver) = mpsc::unbounded_channel();
        let free_bytes = Arc::new(Semaphore::new(MAX_UNREAD_BYTES));
        (DeliveryQueue { sender, free_bytes, ends_with_overflow: false, losses: Losses::default() }, receiver)
    }

    fn push(&mut self, output: &Output) {
        if let Output::Delivered { message, .. } = output {
            let bytes = message.iter().map(|part| size_of::<Data>() + part.0.len()).sum();
            self.enqueue(bytes, Ok(message.clone()));
        } else if let Some(warning) = self.losses.check(output) {
            self.enqueue(warning.len(), Err(GroupError::Lost(warning)));
        }
    }

    fn enqueue(&mut self, bytes: usize, result: Result<Parts, GroupError>) {
        // Even the largest message is charged only half of the queue, so that its neighbors fit too.
        let charged_bytes = (size_of::<Delivery>() + bytes).min(MAX_UNREAD_BYTES / 2);
        let delivery = match self.free_bytes.clone().try_acquire_many_owned(charged_bytes as u32) {
            Ok(permit) => Delivery { result, reserved_bytes: Some(permit) },
            Err(_) if self.ends_with_overflow => return,
            Err(_) => {
                let warning =
                    format!("lost: messages were discarded, because {MAX_UNREAD_BYTES} bytes were unread");
                Delivery { result: Err(GroupError::Lost(warning)), reserved_bytes: None }
            }
        };
        self.ends_with_overflow = delivery.reserved_bytes.is_none();
        // Sending fails only if the handle was dropped, which stops the node.
        let _ = self.sender.send(delivery);
    }
}

/// Warns if a UDP socket already receives at `nak_address`. The node's own sockets do not reveal that, because they
/// allow their port to be shared.
fn warn_if_shared(nak_address: SocketAddrV4) {
    if UdpSocket::bind(nak_address).is_err_and(|error| error.kind() == ErrorKind::AddrInUse) {
        warn(format_args!(
            "another program also receives at {nak_address}, and may be another user's; if it is a publisher, each NAK \
             reaches only one of the two and repairs can fail, so give each publisher its own port in the endpoint"
        ));
    }
}

/// Returns the size of a part's frame in the message stream: its length field, its flags and its bytes.
fn frame_bytes(part: &Data) -> u64 {
    let flags_and_body = 1 + part.0.len() as u64;
    // The length is 1 byte, or the marker 0xff followed by 8 bytes.
    let length_field = if flags_and_body < 0xff { 1 } else { 9 };
    length_field + flags_and_body
}

/// Generates a random session identifier, because no two sources on a network may share one.
fn random_session() -> Tsi {
    let [gsi @ .., high, low] = fresh_seed().to_be_bytes();
    Tsi { gsi, port: u16::from_be_bytes([high, low]).max(1) }
}
