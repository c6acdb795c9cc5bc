//! The channel API for applications, modeled on `tokio::sync::mpsc`. Provided code.

use crate::body::Body;
pub use crate::front::addresses::SPARE;
use crate::front::addresses::{AddressBook, address_of};
use crate::front::grpc::{self, Transport};
use crate::front::hosted::Hosted;
use crate::front::long::{Fetched, Lost, Offer, Offers};
use crate::front::nulls::{self, Format};
use crate::front::{callback, encoding, joining};
use crate::gossip::OVERHEAD;
use crate::message::{Call, Event, Message, Outcome, Sending};
use crate::node::{Node, User};
use crate::peer::{Pace, Peer};
use serde::Serialize;
use serde::de::DeserializeOwned;
use simnet::NodeId;
use simnet::local::address::listen_address;
use simnet::local::cluster::Membership;
use simnet::local::embedded::Embedded;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::marker::PhantomData;
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::io::AsyncRead;
use tokio::net::TcpListener;
use tokio::sync::{
    AcquireError, Notify, OwnedSemaphorePermit, Semaphore, TryAcquireError, mpsc, oneshot, watch,
};

/// The maximum encoded size of a message. Use [`Channels::offer`] for larger ones.
pub const MAX_MESSAGE_BYTES: usize = 1 << 20;
/// The maximum length of a channel's name.
pub const MAX_NAME_BYTES: usize = 255;

/// How long a node keeps running after its last handle is dropped, so that it can deregister.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(2);

/// The settings of a node.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The data directory for the Raft log of the registry (the replicated list of each channel's receivers).
    /// A registry member that restarts without its data gets the log from the others, which works only for a
    /// minority at a time.
    pub data: Option<PathBuf>,
    /// How many nodes at the start of the address list are Raft voters for the registry (the replicated list
    /// of each channel's receivers). The default is 3. Spare IDs never vote, and a node that
    /// [joins later](Channels::join_through) ignores this setting.
    pub founders: Option<u32>,
    /// The protocol's timeouts and limits.
    pub pace: Pace,
}

/// The reason why a message was not sent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// The sender's buffer is full.
    #[error("the sender's buffer has reached its limit of messages or bytes")]
    Full,
    /// The sender's buffer stayed full until the timeout.
    #[error("the sender's buffer was still full after {0:?}")]
    Timeout(Duration),
    /// The node has left or failed.
    #[error("the node has shut down")]
    Closed,
    /// The message cannot be encoded and read back, or is too large, or the sender's settings are invalid.
    #[error("the message cannot be sent: {0}")]
    Malformed(String),
}

/// The reason why no message was received.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecvError {
    /// The node has left or failed.
    #[error("the node has shut down")]
    Closed,
    /// A message could not be decoded as the receiver's type, and is discarded. The receiver remains usable.
    #[error(
        "received a message that does not fit the type {0}; next: use the same type at both ends. If you do, wrap it in \
         `Json`, with which `send` explains why a value cannot be decoded"
    )]
    Malformed(&'static str),
    /// This many broadcasts were dropped because the listener's buffer was full.
    #[error("the listener's buffer was full; broadcasts missed: {0}")]
    Missed(u64),
    /// The channel's name or the capacity is invalid.
    #[error("the receiver cannot be opened: {0}")]
    Refused(String),
}

/// A message's reservation in a buffer, which is released when this value is dropped.
#[derive(Debug)]
struct Permit {
    _message: OwnedSemaphorePermit,
    _bytes: OwnedSemaphorePermit,
}

/// The capacity of a buffer, in messages and in bytes.
struct Capacity {
    messages: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
    /// The byte limit. A larger message reserves the whole buffer.
    max_bytes: usize,
}

impl Capacity {
    fn new(messages: u32, max_bytes: usize) -> Self {
        // On 32-bit targets, a semaphore has fewer permits than a `u32` can request.
        let max_permits = Semaphore::MAX_PERMITS.min(u32::MAX as usize);
        let max_messages = (messages as usize).min(max_permits);
        let max_bytes = max_bytes.min(max_permits);
        Capacity {
            messages: Arc::new(Semaphore::new(max_messages)),
            bytes: Arc::new(Semaphore::new(max_bytes)),
            max_bytes,
        }
    }

    async fn acquire(&self, bytes: usize) -> Result<Permit, AcquireError> {
        let _message = self.messages.clone().acquire_owned().await?;
        let bytes = bytes.min(self.max_bytes) as u32;
        Ok(Permit { _message, _bytes: self.bytes.clone().acquire_many_owned(bytes).await? })
    }

    fn try_acquire(&self, bytes: usize) -> Result<Permit, TryAcquireError> {
        let _message = self.messages.clone().try_acquire_owned()?;
        let bytes = bytes.min(self.max_bytes) as u32;
        Ok(Permit { _message, _bytes: self.bytes.clone().try_acquire_many_owned(bytes)? })
    }
}

/// A received message.
struct Arrived {
    body: Body,
    /// For a broadcast, its reservation in the listener's buffer.
    _permit: Option<Permit>,
}

/// A sent message whose outcome is not known yet.
struct Unsettled {
    /// The message's reservation in the sender's buffer.
    _permit: Permit,
    outcome: oneshot::Sender<Outcome>,
}

/// The node's side of a subscription to a channel's broadcasts.
struct Listener {
    channel: String,
    queue: mpsc::UnboundedSender<Arrived>,
    limit: Capacity,
    missed: Arc<AtomicU64>,
}

impl Listener {
    /// Queues a broadcast, or counts it as missed if the buffer is full. Returns whether the listener is
    /// still open.
    fn dispatch(&self, body: &Body) -> bool {
        match self.limit.try_acquire(body.bytes().len() + OVERHEAD) {
            Ok(permit) => self.queue.send(Arrived { body: body.clone(), _permit: Some(permit) }).is_ok(),
            Err(_) => {
                self.missed.fetch_add(1, Ordering::Relaxed);
                !self.queue.is_closed()
            }
        }
    }
}

/// The application's handles that are waiting for events from the node.
#[derive(Default)]
struct Waiting {
    /// The sent messages whose outcome is not known yet, by tag.
    sent: BTreeMap<u64, Unsettled>,
    receivers: BTreeMap<u32, mpsc::UnboundedSender<Arrived>>,
    listeners: Vec<Listener>,
    /// The reservations of this application's broadcasts that the node is still gossiping, oldest first.
    broadcasts: VecDeque<Permit>,
}

/// The state that all handles of a node share. The node leaves when the last of them is dropped.
struct Shared {
    me: NodeId,
    /// The address that the node listens on.
    bound: SocketAddr,
    calls: mpsc::UnboundedSender<Message>,
    waiting: Arc<Mutex<Waiting>>,
    /// The number that was assigned to the most recently opened sender or receiver.
    last_end: AtomicU32,
    /// The counter from which message tags are taken.
    last_message: AtomicU64,
    /// The byte limit of each buffer.
    buffer: usize,
    /// Limits the number and total size of this node's own broadcasts that are still being gossiped.
    broadcast_limit: Capacity,
    book: AddressBook,
    /// Whether the node is the registry's leader.
    leads: watch::Receiver<bool>,
    long: Offers,
    /// Whether the node has sent all its messages and deregistered.
    has_left: Arc<AtomicBool>,
    /// Closes when the node has shut down.
    running: watch::Receiver<()>,
    /// Closes when this value is dropped, which starts the node's shutdown.
    _used: watch::Sender<()>,
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.call(Call::Leave);
    }
}

impl Shared {
    fn next_end(&self) -> u32 {
        self.last_end.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Passes `call` to the node. Returns false if the node has shut down.
    fn call(&self, call: Call) -> bool {
        self.calls.send(Message::Call(call)).is_ok()
    }
}

fn lock(waiting: &Mutex<Waiting>) -> MutexGuard<'_, Waiting> {
    waiting.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A handle to an application's node, from which senders and receivers are opened.
#[derive(Clone)]
pub struct Channels(Arc<Shared>);

impl Channels {
    /// Starts the node with index `me` in `nodes`, a list of `HOST:PORT` addresses. All nodes must use the
    /// same list, but they may start at different times. The list may end in [`SPARE`] entries, which leave room
    /// for nodes that [join later](Channels::join_through).
    ///
    /// # Errors
    /// Fails if the node cannot listen on its address or use its data directory.
    pub async fn join(me: usize, nodes: &[String], options: Options) -> io::Result<Self> {
        let listener = bind(address_of(me, nodes)?).await?;
        Self::listen(listener, me, nodes, options)
    }

    /// Starts a node whose `address` is not in the node list, knowing only the running node at `contact`. `me` is
    /// the index of a [`SPARE`] entry in the cluster's list. The other nodes must be able to reach `address`. If its port
    /// is 0, the operating system chooses one.
    ///
    /// The node does not vote in the registry. It shuts down if another node takes its ID while it is unreachable, or
    /// at the same moment.
    ///
    /// # Errors
    /// Fails like [`join`](Channels::join), and also if `contact` does not reply, a running node cannot reach `address`, or
    /// `me` is not spare. If a running node holds `me`, the error's kind is [`AlreadyExists`](io::ErrorKind::AlreadyExists).
    pub async fn join_through(me: usize, address: &str, contact: &str, options: Options) -> io::Result<Self> {
        callback::check_specific(address)?;
        let listener = bind(address).await?;
        let socket = listener.local_addr()?;
        let address = match address.strip_suffix(":0") {
            Some(host) => format!("{host}:{}", socket.port()),
            None => address.to_string(),
        };
        let book = joining::take_id(me, &address, &listener, contact).await?;
        Self::start(listener, address, book, options)
    }

    /// Fetches the node list from the node at `address`, so that a node that is in the list needs to know only one
    /// other node. Any other node must use [`join_through`](Channels::join_through).
    ///
    /// # Errors
    /// Fails if that node does not reply.
    pub async fn nodes_of(address: &str) -> io::Result<Vec<String>> {
        Ok(joining::ask(address).await?.list)
    }

    /// Like [`join`](Channels::join), but with a listener that is already bound.
    ///
    /// # Errors
    /// Fails if `me` or `options.founders` is out of range, an address is malformed, or the data directory
    /// cannot be used.
    pub fn listen(listener: TcpListener, me: usize, nodes: &[String], options: Options) -> io::Result<Self> {
        let address = address_of(me, nodes)?.clone();
        let book = AddressBook::new(me, nodes, options.founders)?;
        Self::start(listener, address, book, options)
    }

    /// Returns the address that the node listens on.
    pub(crate) fn bound_address(&self) -> SocketAddr {
        self.0.bound
    }

    /// Returns whether the node votes in the registry.
    pub(crate) fn is_voter(&self) -> bool {
        self.0.me.0 < self.0.book.voters
    }

    /// Starts the node that owns `book`, and that the others reach at `address`.
    fn start(
        listener: TcpListener,
        address: String,
        book: AddressBook,
        options: Options,
    ) -> io::Result<Self> {
        let me = book.me;
        let bound = listener.local_addr()?;
        let count = book.list.len() as u32;
        let buffer = options.pace.buffer;
        let initial_members = book.voters;
        let membership = Membership::new("11-channels", (0..count).map(NodeId))
            .with_initial_members(initial_members as usize)
            .with_unassigned_ids((count - book.listed()) as usize);
        let mut pace = options.pace;
        pace.log.listed_nodes = Some(book.listed());
        let peer = Peer::new(me, count, initial_members, pace);
        let node = Node::new(peer, User::Program(NodeId(count)));
        let (leadership, leads) = watch::channel(false);
        let node = Hosted { node, book: book.clone(), fanout: options.pace.fanout, leads: leadership };
        let names = (1..=count).map(|number| format!("n{number}").into()).chain(["program".into()]);
        let node = Embedded::member(node, me, names.collect(), membership, options.data.as_deref())
            // Convert the error to text, because `main` often prints errors with `Debug`.
            .map_err(|error| io::Error::other(error.to_string()))?;

        let long = Offers::new();
        let (transport, envelopes) = Transport::open(listener, book.clone(), long.clone());
        let (calls, called) = mpsc::unbounded_channel();
        let (alive, running) = watch::channel(());
        let (_used, mut used) = watch::channel(());
        let waiting = Arc::<Mutex<Waiting>>::default();
        let has_left = Arc::<AtomicBool>::default();

        let node_book = book.clone();
        let node_offers = long.clone();
        let node_waiting = waiting.clone();
        let node_has_left = has_left.clone();
        tokio::spawn(async move {
            let on_left = Notify::new();
            let on_event = |message| {
                if message == Message::Event(Event::Left) {
                    on_left.notify_one();
                }
                dispatch(&mut lock(&node_waiting), message);
                ControlFlow::Continue(())
            };
            let run = node.run_from(envelopes, called, |to, envelope| transport.send(to, envelope), on_event);
            let left = async {
                on_left.notified().await;
                // Other nodes learn that this node's receivers are closed with the next Raft heartbeat. Until
                // then, keep running and refusing their messages, so that they try another receiver.
                tokio::time::sleep(3 * options.pace.log.heartbeat).await;
                node_offers.finish_fetches().await;
                node_has_left.store(true, Ordering::SeqCst);
            };
            let unused = async {
                let _ = used.changed().await;
                tokio::time::sleep(SHUTDOWN_GRACE).await;
            };
            tokio::select! {
                result = run => {
                    if let Err(error) = result {
                        eprintln!("the channels node has failed: {error}");
                    }
                }
                error = joining::wait_until_replaced(&node_book, &address) => {
                    eprintln!("the channels node has failed: {error}");
                }
                () = left => {}
                () = unused => {}
            }

            // Dropping the waiters wakes all pending calls with an error.
            let unsettled = std::mem::take(&mut *lock(&node_waiting)).sent.len();
            if unsettled > 0 {
                eprintln!("the channels node has shut down; messages whose outcome is unknown: {unsettled}");
            }
            transport.close().await;
            drop(alive);
        });

        Ok(Channels(Arc::new(Shared {
            me,
            bound,
            calls,
            waiting,
            last_end: AtomicU32::new(0),
            last_message: AtomicU64::new(0),
            buffer,
            broadcast_limit: Capacity::new(u32::MAX, buffer),
            book,
            leads,
            long,
            has_left,
            running,
            _used,
        })))
    }

    /// Returns a channel that holds whether this node is the registry's leader.
    pub(crate) fn leads(&self) -> watch::Receiver<bool> {
        self.0.leads.clone()
    }

    /// Waits until the node has shut down, and has printed the reason if it has failed.
    pub(crate) async fn stopped(&self) {
        let _ = self.0.running.clone().changed().await;
    }

    /// Opens a sender on `channel`. Its messages wait until the channel has a receiver.
    ///
    /// If the channel's name is too long or the capacity is 0, every send fails.
    pub fn sender<T: Serialize + DeserializeOwned>(&self, channel: &str, sending: Sending) -> Sender<T> {
        let number = self.0.next_end();
        let refusal = refusal(channel, sending.capacity);
        if refusal.is_none() {
            self.0.call(Call::OpenSender { sender: number, channel: channel.to_string(), sending });
        }
        let limit = Capacity::new(sending.capacity, self.0.buffer);
        Sender { end: Arc::new(SendingEnd { node: self.0.clone(), number, limit, refusal }), of: PhantomData }
    }

    /// Opens a receiver on `channel` that buffers up to `capacity` messages. Each message goes to one of the
    /// channel's receivers.
    ///
    /// If the channel's name is too long or the capacity is 0, [`recv`](Receiver::recv) fails.
    pub fn receiver<T: DeserializeOwned>(&self, channel: &str, capacity: u32) -> Receiver<T> {
        let number = self.0.next_end();
        let refusal = refusal(channel, capacity);
        let (queue, messages) = mpsc::unbounded_channel();
        lock(&self.0.waiting).receivers.insert(number, queue);
        let open = Call::OpenReceiver { receiver: number, channel: channel.to_string(), capacity };
        let is_open = match refusal {
            Some(_) => false,
            None => self.0.call(open),
        };
        if !is_open {
            // Drop the queue, so that `recv` returns an error instead of waiting forever.
            lock(&self.0.waiting).receivers.remove(&number);
        }
        let missed = Arc::default();
        Receiver { node: self.0.clone(), number: Some(number), messages, missed, refusal, of: PhantomData }
    }

    /// Broadcasts a message to all nodes. Each [listener](Channels::listener) receives it at most once.
    ///
    /// # Errors
    /// Fails if the message is invalid, the node has shut down, or the buffer for outgoing broadcasts is
    /// full.
    pub fn broadcast<T: Serialize + DeserializeOwned>(
        &self,
        channel: &str,
        message: &T,
    ) -> Result<(), SendError> {
        let bytes = encode(message, refusal(channel, 1))?;
        let permit =
            self.0.broadcast_limit.try_acquire(bytes.len() + OVERHEAD).map_err(|_| SendError::Full)?;
        let mut waiting = lock(&self.0.waiting);
        let is_running = self.0.call(Call::Broadcast { channel: channel.to_string(), body: bytes.into() });
        if !is_running {
            return Err(SendError::Closed);
        }
        waiting.broadcasts.push_back(permit);
        Ok(())
    }

    /// Subscribes to future broadcasts on `channel`. While the listener's buffer is full, broadcasts are
    /// dropped, and [`recv`](Receiver::recv) reports how many.
    pub fn listener<T: DeserializeOwned>(&self, channel: &str) -> Receiver<T> {
        let (queue, messages) = mpsc::unbounded_channel();
        let missed = Arc::<AtomicU64>::default();
        let refusal = refusal(channel, 1);
        let mut waiting = lock(&self.0.waiting);
        if refusal.is_none() && !self.0.calls.is_closed() {
            let limit = Capacity::new(u32::MAX, self.0.buffer);
            let channel = channel.to_string();
            let missed = missed.clone();
            waiting.listeners.push(Listener { channel, queue, limit, missed });
        }
        drop(waiting);
        Receiver { node: self.0.clone(), number: None, messages, missed, refusal, of: PhantomData }
    }

    /// Offers the bytes of `reader`, which may have any size. Send the returned handle through a channel, so
    /// that its receiver can [fetch](Channels::fetch) them. The node keeps `reader` until then, or until the
    /// offer is [withdrawn](Channels::withdraw).
    pub fn offer(&self, reader: impl AsyncRead + Send + Unpin + 'static) -> Offer {
        self.0.long.offer(self.0.me, reader)
    }

    /// Cancels an offer of this node, such as one whose handle was lost with its receiver, and drops its
    /// reader. Returns false if the offer is unknown or a fetch has already started.
    pub fn withdraw(&self, offer: Offer) -> bool {
        offer.node == self.0.me && self.0.long.withdraw(offer.key)
    }

    /// Starts fetching an offered message. Each offer can be fetched once.
    ///
    /// # Errors
    /// Fails if the offer was already fetched, or its node does not reply.
    pub async fn fetch(&self, offer: Offer) -> Result<Fetched, Lost> {
        let route = self.0.book.route(offer.node);
        let route =
            route.ok_or_else(|| tonic::Status::not_found("the offering node's address is unknown"))?;
        Ok(Fetched(Some(grpc::fetch(route.connection, offer.key).await?)))
    }

    /// Closes all endpoints, sends the buffered messages, deregisters from the other nodes, waits for the running
    /// fetches of its offers, and releases its address and its directory. Offers that no receiver has begun to fetch are lost.
    /// Call this before `main` returns, because the node cannot outlive its runtime.
    ///
    /// Returns whether that finished `within` the given time, which it does not if the node has failed. Otherwise the
    /// node keeps trying until shortly after its last handle is dropped.
    pub async fn leave(self, within: Duration) -> bool {
        self.0.call(Call::Leave);
        let mut running = self.0.running.clone();
        let has_stopped = tokio::time::timeout(within, running.changed()).await.is_ok();
        has_stopped && self.0.has_left.load(Ordering::SeqCst)
    }
}

async fn bind(address: &str) -> io::Result<TcpListener> {
    let bound = async { TcpListener::bind(listen_address(address)?).await }.await;
    bound.map_err(|error| io::Error::new(error.kind(), format!("could not listen on {address}: {error}")))
}

/// Returns the error message if `channel` or `capacity` is invalid for an endpoint.
fn refusal(channel: &str, capacity: u32) -> Option<String> {
    let length = channel.len();
    if length > MAX_NAME_BYTES {
        Some(format!("a channel's name must be at most {MAX_NAME_BYTES} bytes, got {length}"))
    } else if capacity == 0 {
        Some("the capacity must be at least 1 message, got 0".to_string())
    } else {
        None
    }
}

/// Routes an event from the node to the handle that is waiting for it.
fn dispatch(waiting: &mut Waiting, message: Message) {
    match message {
        Message::Event(Event::Settled { tag, fate, .. }) => {
            if let Some(sent) = waiting.sent.remove(&tag) {
                // Ignore the error, because the caller may have dropped its `Receipt` without waiting for the
                // outcome.
                let _ = sent.outcome.send(fate);
            }
        }
        Message::Event(Event::Message { receiver, body, .. }) => {
            if let Some(queue) = waiting.receivers.get(&receiver) {
                let _ = queue.send(Arrived { body, _permit: None });
            }
        }
        Message::Event(Event::Broadcast { channel, body, .. }) => {
            // Pass the broadcast to the channel's listeners, and remove those that turn out to be closed.
            waiting.listeners.retain(|listener| {
                if listener.channel != channel {
                    return true;
                }
                listener.dispatch(&body)
            });
        }
        Message::Event(Event::Notice(what)) => eprintln!("this channels node {what}"),
        Message::Event(Event::Told) => {
            waiting.broadcasts.pop_front();
        }
        _ => {}
    }
}

/// Encodes a message. Fails if it is too large, if a receiver of the same type would discard it, or if `refusal` is set,
/// which means that the sender was opened with an invalid channel name or capacity.
fn encode<T: Serialize + DeserializeOwned>(
    message: &T,
    refusal: Option<String>,
) -> Result<Vec<u8>, SendError> {
    if let Some(refusal) = refusal {
        return Err(SendError::Malformed(refusal));
    }
    nulls::check(message, Format::Cbor).map_err(|error| SendError::Malformed(error.to_string()))?;
    let bytes = encoding::encode(message).map_err(SendError::Malformed)?;
    if bytes.len() > MAX_MESSAGE_BYTES {
        let why = format!(
            "it must be at most {MAX_MESSAGE_BYTES} bytes, got {}; next: send it with `offer`",
            bytes.len()
        );
        return Err(SendError::Malformed(why));
    }
    if encoding::decode::<T>(&bytes).is_none() {
        return Err(SendError::Malformed(format!(
            "its own type `{}` cannot read it back, so a receiver would discard it; next: see \"Message types\" in the appendix of lab 11 for the usual causes",
            std::any::type_name::<T>()
        )));
    }
    Ok(bytes)
}

struct SendingEnd {
    node: Arc<Shared>,
    number: u32,
    limit: Capacity,
    /// The reason why the sender is unusable, if its settings were invalid.
    refusal: Option<String>,
}

impl Drop for SendingEnd {
    fn drop(&mut self) {
        self.node.call(Call::CloseSender(self.number));
    }
}

/// The sending half of a channel. It closes when its last clone is dropped. Buffered messages are still sent
/// while the node runs.
///
/// # Encoding
///
/// A message travels as CBOR, with the names of its fields and variants, so the two ends may order them differently.
/// `recv` fails unless the receiver's type holds everything that was sent: on an unknown variant, an unknown or missing
/// field, or a number that does not fit. `send` refuses a value that its own type cannot read back in that way, and
/// also `Some(None)` and `Some(())`, which would arrive as `None`.
///
/// No encoding can reveal that a value has changed its meaning, for example its unit, or its position among the
/// elements of a tuple that have one type. A missing field that is an `Option` or has a default is no error.
pub struct Sender<T> {
    end: Arc<SendingEnd>,
    of: PhantomData<fn(T)>,
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Sender { end: self.end.clone(), of: PhantomData }
    }
}

impl<T: Serialize + DeserializeOwned> Sender<T> {
    /// Waits for buffer space, and sends a message. This is cancel safe: if the future is dropped while it
    /// waits, nothing has been sent.
    ///
    /// # Errors
    /// Fails if the message is invalid, or the node has shut down.
    pub async fn send(&self, message: &T) -> Result<Receipt, SendError> {
        let bytes = encode(message, self.end.refusal.clone())?;
        let mut running = self.end.node.running.clone();
        let permit = tokio::select! {
            permit = self.end.limit.acquire(bytes.len()) => permit.map_err(|_| SendError::Closed)?,
            _ = running.changed() => return Err(SendError::Closed),
        };
        self.submit(bytes, permit)
    }

    /// Sends a message if the buffer has space for it now.
    ///
    /// # Errors
    /// Fails like [`send`](Sender::send), and also if the buffer is full.
    pub fn try_send(&self, message: &T) -> Result<Receipt, SendError> {
        let bytes = encode(message, self.end.refusal.clone())?;
        let permit = self.end.limit.try_acquire(bytes.len()).map_err(|_| SendError::Full)?;
        self.submit(bytes, permit)
    }

    /// Like [`send`](Sender::send), but waits at most `within` for buffer space.
    ///
    /// # Errors
    /// Fails like [`send`](Sender::send), and also if the time runs out.
    pub async fn send_timeout(&self, message: &T, within: Duration) -> Result<Receipt, SendError> {
        tokio::time::timeout(within, self.send(message)).await.unwrap_or(Err(SendError::Timeout(within)))
    }

    fn submit(&self, bytes: Vec<u8>, permit: Permit) -> Result<Receipt, SendError> {
        let node = &self.end.node;
        let tag = node.last_message.fetch_add(1, Ordering::Relaxed);
        let (outcome, receipt) = oneshot::channel();
        lock(&node.waiting).sent.insert(tag, Unsettled { _permit: permit, outcome });
        let is_running = node.call(Call::Send { sender: self.end.number, tag, body: bytes.into() });
        if !is_running {
            lock(&node.waiting).sent.remove(&tag);
            return Err(SendError::Closed);
        }
        Ok(Receipt(receipt))
    }
}

/// A handle to the outcome of a sent message. Dropping it does not cancel the delivery.
#[derive(Debug)]
pub struct Receipt(oneshot::Receiver<Outcome>);

impl Receipt {
    /// Waits until the message is delivered, or its outcome is permanently unknown. [`Outcome`] defines what
    /// counts as delivered. A timeout around this call does not cancel the message, which can still be delivered.
    pub async fn outcome(self) -> Outcome {
        self.0.await.unwrap_or(Outcome::Unknown)
    }
}

/// The receiving half of a channel. It closes when it is dropped. Its buffered messages then go to another
/// receiver if they were sent with [`AtLeastOnce`](crate::Guarantee::AtLeastOnce), and are lost otherwise.
pub struct Receiver<T> {
    node: Arc<Shared>,
    /// The endpoint's number, or `None` for a broadcast listener.
    number: Option<u32>,
    messages: mpsc::UnboundedReceiver<Arrived>,
    /// How many broadcasts were dropped since the last call to `recv`.
    missed: Arc<AtomicU64>,
    /// The reason why the receiver is unusable, if its settings were invalid.
    refusal: Option<String>,
    of: PhantomData<fn() -> T>,
}

impl<T: Serialize + DeserializeOwned> Receiver<T> {
    /// Waits for the next message. This is cancel safe: if the future is dropped while it waits, no message
    /// is consumed.
    ///
    /// # Errors
    /// Fails if the receiver is invalid, the node has shut down, the message [cannot be decoded](Sender#encoding), or
    /// broadcasts were missed.
    pub async fn recv(&mut self) -> Result<T, RecvError> {
        if let Some(refusal) = &self.refusal {
            return Err(RecvError::Refused(refusal.clone()));
        }
        let missed = self.missed.swap(0, Ordering::Relaxed);
        if missed > 0 {
            return Err(RecvError::Missed(missed));
        }
        let arrived = self.messages.recv().await.ok_or(RecvError::Closed)?;
        if let Some(receiver) = self.number {
            self.node.call(Call::Took { receiver, count: 1 });
        }
        encoding::decode(arrived.body.bytes()).ok_or(RecvError::Malformed(std::any::type_name::<T>()))
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        if let Some(number) = self.number {
            lock(&self.node.waiting).receivers.remove(&number);
            self.node.call(Call::CloseReceiver(number));
        }
    }
}
