//! Channels in a program, as `tokio::sync::mpsc` has them inside one. Given whole.

use crate::body::Body;
use crate::front::grpc::{self, Wire, line};
use crate::front::long::{Fetched, Long, Lost, Offer};
use crate::gossip::OVERHEAD;
use crate::message::{Call, Event, Fate, Message, Sending};
use crate::node::{Node, User};
use crate::peer::{Pace, Peer};
use serde::Serialize;
use serde::de::DeserializeOwned;
use simnet::NodeId;
use simnet::local::embedded::Embedded;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::marker::PhantomData;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::io::AsyncRead;
use tokio::net::TcpListener;
use tokio::sync::{
    AcquireError, Notify, OwnedSemaphorePermit, Semaphore, TryAcquireError, mpsc, oneshot, watch,
};
use tonic::transport::Channel;

/// The most bytes of one message. Longer ones are [offered](Channels::offer).
pub const LONGEST: usize = 1 << 20;
/// The most bytes of a channel's name.
pub const LONGEST_NAME: usize = 255;

/// The time that a node has to tell the others that its program has left it.
const LAST_WORDS: Duration = Duration::from_secs(2);

/// The settings of a node.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The folder for the registry's log. A founder that starts again without it gets its log from the others: at most a minority may do so at a time.
    pub data: Option<PathBuf>,
    /// The first so many nodes of the list keep the registry [default: the first three].
    pub founders: Option<u32>,
    /// The protocol's times.
    pub pace: Pace,
}

/// Why a message is not sent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SendError {
    /// As many messages wait as the sender has room for.
    #[error("there is no room: as many messages, or as many bytes, as may wait do")]
    Full,
    /// There was no room in time.
    #[error("the sender had no room within {0:?}")]
    Timeout(Duration),
    /// The node has left or failed.
    #[error("this program's node has ended")]
    Closed,
    /// It cannot be encoded, or is too long.
    #[error("the message cannot be sent: {0}")]
    Malformed(String),
}

/// Why no message is received.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecvError {
    /// The node has left or failed.
    #[error("this program's node has ended")]
    Closed,
    /// A message has come that is of another type. The next one may be right.
    #[error("a message has come that is no {0}")]
    Malformed(&'static str),
    /// So many broadcasts have come while too many bytes of earlier ones were unread. They are lost here.
    #[error("{0} broadcasts are lost: too many bytes of earlier ones were unread")]
    Missed(u64),
    /// There is no such channel, or no such buffer.
    #[error("the receiver cannot be opened: {0}")]
    Refused(String),
}

/// The place of a message in a buffer: it is free again with the end of this value.
#[derive(Debug)]
struct Place {
    _message: OwnedSemaphorePermit,
    _bytes: OwnedSemaphorePermit,
}

/// The room of a sender: for messages, and for their bytes.
struct Room {
    messages: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
    /// A longer message needs all of the room.
    most_bytes: usize,
}

impl Room {
    fn new(messages: u32, most_bytes: usize) -> Self {
        // A semaphore of a 32-bit machine has fewer permits than a `u32` can ask for.
        let most_permits = Semaphore::MAX_PERMITS.min(u32::MAX as usize);
        let [messages, most_bytes] = [messages as usize, most_bytes].map(|room| room.min(most_permits));
        let [messages, bytes] = [messages, most_bytes].map(|room| Arc::new(Semaphore::new(room)));
        Room { messages, bytes, most_bytes }
    }

    async fn place(&self, bytes: usize) -> Result<Place, AcquireError> {
        let _message = self.messages.clone().acquire_owned().await?;
        let bytes = bytes.min(self.most_bytes) as u32;
        Ok(Place { _message, _bytes: self.bytes.clone().acquire_many_owned(bytes).await? })
    }

    fn place_now(&self, bytes: usize) -> Result<Place, TryAcquireError> {
        let _message = self.messages.clone().try_acquire_owned()?;
        let bytes = bytes.min(self.most_bytes) as u32;
        Ok(Place { _message, _bytes: self.bytes.clone().try_acquire_many_owned(bytes)? })
    }
}

/// A message for a receiver, or a broadcast with its place among the unread ones.
type Arrived = (Body, Option<Place>);

/// A part of the program that hears the broadcasts of a channel.
struct Listener {
    channel: String,
    queue: mpsc::UnboundedSender<Arrived>,
    room: Room,
    missed: Arc<AtomicU64>,
}

impl Listener {
    /// Passes on a broadcast, if there is room for it. Returns whether anybody listens still.
    fn hear(&self, body: &Body) -> bool {
        match self.room.place_now(body.bytes().len() + OVERHEAD) {
            Ok(place) => self.queue.send((body.clone(), Some(place))).is_ok(),
            Err(_) => {
                self.missed.fetch_add(1, Ordering::Relaxed);
                !self.queue.is_closed()
            }
        }
    }
}

/// The parts of the program that wait for events of the node.
#[derive(Default)]
struct Waiting {
    /// Messages without a fate, each with its place in its sender.
    sent: BTreeMap<u64, (Place, oneshot::Sender<Fate>)>,
    receivers: BTreeMap<u32, mpsc::UnboundedSender<Arrived>>,
    listeners: Vec<Listener>,
    /// The places of this program's broadcasts that its node still tells of, the oldest first.
    broadcasts: VecDeque<Place>,
}

/// The state that all handles of a node share. The node leaves when the last of them is dropped.
struct Shared {
    me: NodeId,
    calls: mpsc::UnboundedSender<Message>,
    waiting: Arc<Mutex<Waiting>>,
    /// The number of the last end …
    last_end: AtomicU32,
    /// … and of the last message.
    last_message: AtomicU64,
    /// The most bytes that wait in a buffer.
    buffer: usize,
    /// The room for broadcasts that the node tells of.
    telling: Room,
    lines: Vec<Channel>,
    long: Long,
    /// Closed when the node has ended.
    runs: watch::Receiver<()>,
    /// Closed when this is dropped.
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

    fn call(&self, call: Call) -> bool {
        self.calls.send(Message::Call(call)).is_ok()
    }
}

fn lock(waiting: &Mutex<Waiting>) -> MutexGuard<'_, Waiting> {
    waiting.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A program's node.
#[derive(Clone)]
pub struct Channels(Arc<Shared>);

impl Channels {
    /// Starts the node `me` of the list `nodes`, whose entries are `HOST:PORT`. All nodes have the same list; some may start later.
    ///
    /// # Errors
    /// When it cannot listen there, or its data cannot be used.
    pub async fn join(me: usize, nodes: &[String], options: Options) -> io::Result<Self> {
        let address = nodes.get(me).ok_or_else(|| {
            io::Error::other(format!("the node must be one of 0–{}, got {me}", nodes.len().saturating_sub(1)))
        })?;
        let listener = TcpListener::bind(address).await;
        let named = |error: io::Error| {
            io::Error::new(error.kind(), format!("could not listen on {address}: {error}"))
        };
        Self::listen(listener.map_err(named)?, me, nodes, options)
    }

    /// The list of all nodes, as the one at `address` has it: a node that starts late needs to know no other.
    ///
    /// # Errors
    /// When that node does not answer.
    pub async fn nodes_of(address: &str) -> io::Result<Vec<String>> {
        let failed = |why: String| io::Error::other(format!("{address} does not tell the nodes: {why}"));
        let line = line(address).map_err(|error| failed(error.to_string()))?;
        grpc::nodes(line).await.map_err(|status| failed(status.message().to_string()))
    }

    /// The same as [`join`](Channels::join), for a node that listens already.
    ///
    /// # Errors
    /// When an address of the list is malformed, or its data cannot be used.
    pub fn listen(listener: TcpListener, me: usize, nodes: &[String], options: Options) -> io::Result<Self> {
        let lines: Result<Vec<Channel>, _> = nodes.iter().map(|address| line(address)).collect();
        let lines =
            lines.map_err(|error| io::Error::other(format!("an address must be HOST:PORT: {error}")))?;
        let (me, count) = (NodeId(me as u32), nodes.len() as u32);
        let buffer = options.pace.buffer;
        let peer = Peer::new(me, count, options.founders.unwrap_or(3), options.pace);
        let node = Node::new(peer, User::Program(NodeId(count)));
        let names = (1..=count).map(|number| format!("n{number}").into()).chain(["program".into()]);
        let node = Embedded::new(node, me, names.collect(), options.data.as_deref())
            // As text: many programs print an error that ends them by its parts.
            .map_err(|error| io::Error::other(error.to_string()))?;
        let long = Long::default();
        let (wire, letters) = Wire::open(listener, nodes, &lines, long.clone());
        let (calls, called) = mpsc::unbounded_channel();
        let ((alive, runs), (_used, mut used)) = (watch::channel(()), watch::channel(()));
        let waiting = Arc::<Mutex<Waiting>>::default();
        let told = waiting.clone();
        tokio::spawn(async move {
            let has_left = Notify::new();
            let tell = |message| {
                if message == Message::Event(Event::Left) {
                    has_left.notify_one();
                }
                hear(&mut lock(&told), message);
                ControlFlow::Continue(())
            };
            tokio::select! {
                ended = node.run_from(letters, called, |to, letter| wire.send(to, letter), tell) => if let Err(error) = ended {
                    eprintln!("a node of channels has failed: {error}");
                },
                () = async {
                    has_left.notified().await;
                    // The others learn of it with the next heartbeat. Until then this node refuses their messages, which go elsewhere.
                    tokio::time::sleep(3 * options.pace.log.heartbeat).await;
                } => {}
                () = async {
                    let _ = used.changed().await;
                    tokio::time::sleep(LAST_WORDS).await;
                } => {}
            }
            // Ends all waiting calls.
            *lock(&told) = Waiting::default();
            drop(alive);
        });
        Ok(Channels(Arc::new(Shared {
            me,
            calls,
            waiting,
            last_end: AtomicU32::new(0),
            last_message: AtomicU64::new(0),
            buffer,
            telling: Room::new(u32::MAX, buffer),
            lines,
            long,
            runs,
            _used,
        })))
    }

    /// Opens a sender. Its messages wait until the channel has a receiver. When the channel's name is too long or the sender has room for no message,
    /// each message is refused.
    pub fn sender<T: Serialize>(&self, channel: &str, sending: Sending) -> Sender<T> {
        let (number, refusal) = (self.0.next_end(), refusal(channel, sending.capacity));
        if refusal.is_none() {
            self.0.call(Call::OpenSender { sender: number, channel: channel.to_string(), sending });
        }
        let room = Room::new(sending.capacity, self.0.buffer);
        Sender { end: Arc::new(SendingEnd { node: self.0.clone(), number, room, refusal }), of: PhantomData }
    }

    /// Opens a receiver with room for `capacity` messages, at least 1. Each message of the channel goes to one of its receivers. When the channel's name
    /// is too long or there is no room, [`recv`](Receiver::recv) returns an error.
    pub fn receiver<T: DeserializeOwned>(&self, channel: &str, capacity: u32) -> Receiver<T> {
        let (number, refusal) = (self.0.next_end(), refusal(channel, capacity));
        let (queue, messages) = mpsc::unbounded_channel();
        lock(&self.0.waiting).receivers.insert(number, queue);
        let open = Call::OpenReceiver { receiver: number, channel: channel.to_string(), capacity };
        if refusal.is_some() || !self.0.call(open) {
            // Without its queue, `recv` returns an error instead of waiting for ever.
            lock(&self.0.waiting).receivers.remove(&number);
        }
        let missed = Arc::default();
        Receiver { node: self.0.clone(), number: Some(number), messages, missed, refusal, of: PhantomData }
    }

    /// Sends a message to all nodes. Those that [listen](Channels::listener) receive it once.
    ///
    /// # Errors
    /// When the message cannot be sent, or too many bytes of earlier broadcasts are still on their way.
    pub fn broadcast<T: Serialize>(&self, channel: &str, message: &T) -> Result<(), SendError> {
        let bytes = encode(message, refusal(channel, 1))?;
        let place = self.0.telling.place_now(bytes.len() + OVERHEAD).map_err(|_| SendError::Full)?;
        let mut waiting = lock(&self.0.waiting);
        if !self.0.call(Call::Broadcast { channel: channel.to_string(), body: bytes.into() }) {
            return Err(SendError::Closed);
        }
        waiting.broadcasts.push_back(place);
        Ok(())
    }

    /// Receives the broadcasts of a channel from now on. When too many bytes are unread, later ones are lost here, and [`recv`](Receiver::recv) says how
    /// many.
    pub fn listener<T: DeserializeOwned>(&self, channel: &str) -> Receiver<T> {
        let (queue, messages) = mpsc::unbounded_channel();
        let (missed, refusal) = (Arc::<AtomicU64>::default(), refusal(channel, 1));
        let mut waiting = lock(&self.0.waiting);
        if refusal.is_none() && !self.0.calls.is_closed() {
            let room = Room::new(u32::MAX, self.0.buffer);
            let (channel, missed) = (channel.to_string(), missed.clone());
            waiting.listeners.push(Listener { channel, queue, room, missed });
        }
        drop(waiting);
        Receiver { node: self.0.clone(), number: None, messages, missed, refusal, of: PhantomData }
    }

    /// Offers the bytes of `reader`, of any length. Send the offer through a channel: its receiver [fetches](Channels::fetch) the bytes.
    pub fn offer(&self, reader: impl AsyncRead + Send + Unpin + 'static) -> Offer {
        self.0.long.offer(self.0.me, reader)
    }

    /// Begins to fetch an offered message. It can be fetched once.
    ///
    /// # Errors
    /// When it was fetched before, or its node does not answer.
    pub async fn fetch(&self, offer: Offer) -> Result<Fetched, Lost> {
        let line = self.0.lines.get(offer.node.index());
        let line = line.ok_or_else(|| tonic::Status::not_found("its node is not in the list"))?;
        Ok(Fetched(grpc::fetch(line.clone(), offer.key).await?))
    }

    /// Closes all ends, sends the waiting messages, and tells the other nodes. Returns whether all that was done `within` this time; the node ends in
    /// either case.
    pub async fn leave(self, within: Duration) -> bool {
        self.0.call(Call::Leave);
        let mut runs = self.0.runs.clone();
        tokio::time::timeout(within, runs.changed()).await.is_ok()
    }
}

/// Why no end of this channel can be opened with room for so many messages.
fn refusal(channel: &str, capacity: u32) -> Option<String> {
    let length = channel.len();
    match capacity {
        _ if length > LONGEST_NAME => {
            Some(format!("a channel's name must have at most {LONGEST_NAME} bytes, got {length}"))
        }
        0 => Some("it must have room for at least 1 message, got 0".to_string()),
        _ => None,
    }
}

/// Handles an event of the node.
fn hear(waiting: &mut Waiting, message: Message) {
    match message {
        Message::Event(Event::Settled { tag, fate, .. }) => {
            if let Some((_place, sent)) = waiting.sent.remove(&tag) {
                // The program may have dropped the receipt.
                let _ = sent.send(fate);
            }
        }
        Message::Event(Event::Message { receiver, body, .. }) => {
            if let Some(queue) = waiting.receivers.get(&receiver) {
                let _ = queue.send((body, None));
            }
        }
        Message::Event(Event::Broadcast { channel, body, .. }) => {
            waiting.listeners.retain(|listener| listener.channel != channel || listener.hear(&body));
        }
        Message::Event(Event::Notice(what)) => eprintln!("this node of channels {what}"),
        Message::Event(Event::Told) => drop(waiting.broadcasts.pop_front()),
        _ => {}
    }
}

/// The bytes of a message, unless it is too long or its channel has a [`refusal`].
fn encode<T: Serialize>(message: &T, refusal: Option<String>) -> Result<Vec<u8>, SendError> {
    if let Some(refusal) = refusal {
        return Err(SendError::Malformed(refusal));
    }
    let bytes = postcard::to_allocvec(message).map_err(|error| SendError::Malformed(error.to_string()))?;
    if bytes.len() > LONGEST {
        let why = format!("it must have at most {LONGEST} bytes, got {}: offer it instead", bytes.len());
        return Err(SendError::Malformed(why));
    }
    Ok(bytes)
}

struct SendingEnd {
    node: Arc<Shared>,
    number: u32,
    room: Room,
    /// Why it takes no messages.
    refusal: Option<String>,
}

impl Drop for SendingEnd {
    fn drop(&mut self) {
        self.node.call(Call::CloseSender(self.number));
    }
}

/// The sending end of a channel. It closes when the last clone is dropped; waiting messages are still sent, as long as the node runs.
pub struct Sender<T> {
    end: Arc<SendingEnd>,
    of: PhantomData<fn(T)>,
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Sender { end: self.end.clone(), of: PhantomData }
    }
}

impl<T: Serialize> Sender<T> {
    /// Sends a message, as soon as there is room for it. Dropped while it waits, it has sent nothing.
    ///
    /// # Errors
    /// When the message cannot be sent.
    pub async fn send(&self, message: &T) -> Result<Receipt, SendError> {
        let bytes = encode(message, self.end.refusal.clone())?;
        let mut runs = self.end.node.runs.clone();
        let place = tokio::select! {
            place = self.end.room.place(bytes.len()) => place.map_err(|_| SendError::Closed)?,
            _ = runs.changed() => return Err(SendError::Closed),
        };
        self.hand_in(bytes, place)
    }

    /// Sends a message if there is room for it.
    ///
    /// # Errors
    /// When there is none, or the message cannot be sent.
    pub fn try_send(&self, message: &T) -> Result<Receipt, SendError> {
        let bytes = encode(message, self.end.refusal.clone())?;
        let place = self.end.room.place_now(bytes.len()).map_err(|_| SendError::Full)?;
        self.hand_in(bytes, place)
    }

    /// Sends a message if there is room for it in time.
    ///
    /// # Errors
    /// When there is none, or the message cannot be sent.
    pub async fn send_timeout(&self, message: &T, within: Duration) -> Result<Receipt, SendError> {
        tokio::time::timeout(within, self.send(message)).await.unwrap_or(Err(SendError::Timeout(within)))
    }

    fn hand_in(&self, bytes: Vec<u8>, place: Place) -> Result<Receipt, SendError> {
        let node = &self.end.node;
        let tag = node.last_message.fetch_add(1, Ordering::Relaxed);
        let (sent, fate) = oneshot::channel();
        lock(&node.waiting).sent.insert(tag, (place, sent));
        if node.call(Call::Send { sender: self.end.number, tag, body: bytes.into() }) {
            return Ok(Receipt(fate));
        }
        lock(&node.waiting).sent.remove(&tag);
        Err(SendError::Closed)
    }
}

/// A message that was sent. It is delivered whether or not the program asks for its fate.
#[derive(Debug)]
pub struct Receipt(oneshot::Receiver<Fate>);

impl Receipt {
    /// Waits until a receiver has the message, or its fate is unknown for good. [`Fate`] says what counts as delivered.
    pub async fn fate(self) -> Fate {
        self.0.await.unwrap_or(Fate::Unknown)
    }
}

/// The receiving end of a channel. It closes when it is dropped. Messages that it has not taken go to another receiver, if they were sent at least once; the
/// others are lost.
pub struct Receiver<T> {
    node: Arc<Shared>,
    /// `None` for a listener.
    number: Option<u32>,
    messages: mpsc::UnboundedReceiver<Arrived>,
    /// How many broadcasts were lost here since the last call.
    missed: Arc<AtomicU64>,
    /// Why it was not opened.
    refusal: Option<String>,
    of: PhantomData<fn() -> T>,
}

impl<T: DeserializeOwned> Receiver<T> {
    /// The next message. Dropped while it waits, it has taken none.
    ///
    /// # Errors
    /// When the node has ended, the message is of another type, or broadcasts were missed.
    pub async fn recv(&mut self) -> Result<T, RecvError> {
        if let Some(refusal) = &self.refusal {
            return Err(RecvError::Refused(refusal.clone()));
        }
        let missed = self.missed.swap(0, Ordering::Relaxed);
        if missed > 0 {
            return Err(RecvError::Missed(missed));
        }
        let (body, _place) = self.messages.recv().await.ok_or(RecvError::Closed)?;
        if let Some(receiver) = self.number {
            self.node.call(Call::Took { receiver, count: 1 });
        }
        let malformed = RecvError::Malformed(std::any::type_name::<T>());
        match postcard::take_from_bytes(body.bytes()) {
            Ok((message, [])) => Ok(message),
            _ => Err(malformed),
        }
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
