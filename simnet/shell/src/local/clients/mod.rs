//! Connections of programs outside the cluster: one accept loop for the [gateways](gateway) of all labs, with the limits that keep a
//! service alive.
//!
//! | what a client could take | what holds |
//! |---|---|
//! | descriptors | [`Limits::connections`] leaves [`KEPT_DESCRIPTORS`] of them for the node's own files and for other nodes; one more connection is closed at once |
//! | a place, without a word | the first request must come [within a time](Limits::first_request) |
//! | memory | [`Limits::unread`] bounds what one client has asked and not read, [`Limits::all`] that of all clients |
//! | time | a client whose socket takes nothing for [`Limits::stalled`] loses its connection |
//!
//! The loop makes backpressure: a request is passed on to the process only when there is room for it and for its answer. Until then it waits in the
//! client's own socket, and with it all later ones. So 60 KB of requests for 2 GB of answers cost the server a few megabytes.
//! Each refusal is told on standard error, with its reason; when there are many, the rest is counted.
//!
//! A lab writes a [`Conversation`], which turns bytes into messages, and a function that turns the process' messages into bytes:
//!
//! ```no_run
//! use simnet::NodeId;
//! use simnet::local::clients::{self, Conversation, Limits, Request};
//! use simnet::local::gateway::Gateway;
//! use tokio::net::TcpListener;
//!
//! /// A request or an answer: the connection, and a byte.
//! type Message = (u64, u8);
//!
//! /// A protocol whose requests and answers have one byte.
//! struct Bytes(u64);
//!
//! impl Conversation for Bytes {
//!     type Message = Message;
//!
//!     fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<Message>>, String> {
//!         match bytes.first() {
//!             None => Ok(None),
//!             Some(0) => Err("a request must be 1–255, got 0".to_string()),
//!             // The request has 1 byte, and its answer 1 at most.
//!             Some(byte) => Ok(Some(Request::new(1, (self.0, *byte)).with_answer(1))),
//!         }
//!     }
//! }
//!
//! fn open(listener: TcpListener, outside: NodeId) -> Gateway<Message> {
//!     let begin = |connection, _| Bytes(connection);
//!     let (gateway, _) = clients::open(listener, outside, Limits::default(), begin, |clients, (connection, byte)| {
//!         clients.answer(connection, |bytes| bytes.push(byte));
//!     });
//!     gateway
//! }
//! ```

pub mod gateway;
mod room;

use self::gateway::Gateway;
use self::room::{Connection, Room, Signals, Table};
use crate::local::Boxed;
use simnet_core::NodeId;
use simnet_core::text::warn;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// So many file descriptors are never given to clients: they are for the node's files and for its connections to other nodes.
pub const KEPT_DESCRIPTORS: usize = 100;
/// Each connection may hold so many bytes, whatever the others hold: so pings and small writes go on when [`Limits::all`] is reached.
pub const OWN: usize = 64 << 10;

/// How often a client that waits for room looks again, should nothing wake it before.
const LOOKS: Duration = Duration::from_millis(100);
/// How much is read at once, in bytes.
const CHUNK: usize = 16 << 10;
/// So many warnings a minute are printed, and the rest is counted.
const WARNINGS: u32 = 20;

/// What clients may take.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The most connections at the same time.
    pub connections: usize,
    /// The most connections from one address at the same time; 0 is any number. Programs take it from their flag `--max-connections`.
    pub from_one_address: usize,
    /// The time from the connection to its first whole request.
    pub first_request: Duration,
    /// The most bytes that wait for one client: requests under way, their expected answers, and answers that it has not read. One request may
    /// always be under way, however long its answer is.
    pub unread: usize,
    /// The most bytes that wait for all clients together, beyond [`OWN`] for each.
    pub all: usize,
    /// The longest time in which the client's socket takes nothing, though answers wait.
    pub stalled: Duration,
}

impl Default for Limits {
    /// As many connections as the limit of open files allows, 10 s for the first request as in ZooKeeper, 32 MiB for a client and 256 MiB for all, and
    /// 30 s for a client that reads nothing.
    fn default() -> Self {
        Limits {
            connections: descriptors().saturating_sub(KEPT_DESCRIPTORS.min(descriptors() / 2)),
            from_one_address: 0,
            first_request: Duration::from_secs(10),
            unread: 32 << 20,
            all: 256 << 20,
            stalled: Duration::from_secs(30),
        }
    }
}

/// How many files this program may have open.
fn descriptors() -> usize {
    #[cfg(unix)]
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    #[cfg(not(unix))]
    let limit = None;
    limit.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX))
}

/// A request that a [`Conversation`] has read.
#[derive(Debug)]
pub struct Request<M> {
    length: usize,
    message: Option<M>,
    number: Option<u64>,
    answer: usize,
    said: Vec<u8>,
}

impl<M> Request<M> {
    /// A request of so many bytes, as a message to the process. Its answer is expected to be short.
    pub fn new(length: usize, message: M) -> Self {
        Request { length, message: Some(message), number: None, answer: 256, said: Vec::new() }
    }

    /// Bytes that ask nothing of the process: the conversation has dealt with them itself.
    pub fn skip(length: usize) -> Self {
        Request { length, message: None, number: None, answer: 0, said: Vec::new() }
    }

    /// Bytes that the conversation answers by itself, such as a request that it refuses.
    pub fn answered(length: usize, answer: impl Into<Vec<u8>>) -> Self {
        Request { said: answer.into(), ..Request::skip(length) }
    }

    /// The most bytes that its answer may have. When the size depends on what is stored, this is the most that may be stored.
    pub fn with_answer(self, most_bytes: usize) -> Self {
        Request { answer: most_bytes, ..self }
    }

    /// The number by which [`Clients::answer_to`] names it. A later request of the same number takes its place. Without numbers, answers come in
    /// the order of the requests.
    pub fn with_number(self, number: u64) -> Self {
        Request { number: Some(number), ..self }
    }
}

/// What one connection says: its bytes, as messages to the process.
pub trait Conversation: Send + 'static {
    /// The messages of the process.
    type Message: Send + 'static;

    /// Reads the request at the start of `bytes`; `None` while a part of it is missing. It is called again with more bytes, so it must refuse a
    /// request that is too long as soon as it can tell.
    ///
    /// # Errors
    /// Why the connection must end. The server's terminal says it.
    fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<Self::Message>>, String>;

    /// The message that tells the process that the connection has ended, if it needs one.
    fn gone(self) -> Option<Self::Message>
    where
        Self: Sized,
    {
        None
    }
}

/// Takes connections from `listener`. `outside` is the node that stands for the clients. `begin` starts the conversation of a connection, given its
/// number and address; `answer` writes a message of the process, by [`Clients`]. Messages that are sent by the returned sender come from `outside`,
/// too.
pub fn open<C: Conversation>(
    listener: TcpListener,
    outside: NodeId,
    limits: Limits,
    mut begin: impl FnMut(u64, SocketAddr) -> C + Send + 'static,
    mut answer: impl FnMut(&Clients, C::Message) + Send + 'static,
) -> (Gateway<C::Message>, mpsc::Sender<C::Message>) {
    let shared = Shared { limits, table: Mutex::default(), warnings: Mutex::default() };
    let clients = Clients(Arc::new(shared));
    let answers = clients.clone();
    let (gateway, requests) = Gateway::new(outside, move |message| answer(&answers, message));
    let own = requests.clone();
    clients.accept_all(
        listener,
        Box::new(move |number, address| {
            Box::new(Typed { conversation: begin(number, address), requests: requests.clone(), read: None })
        }),
    );
    (gateway, own)
}

/// A [`Conversation`] without the type of its messages, so that connections are compiled once.
trait Reader: Send {
    /// Reads a request, and keeps its message.
    fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<()>>, String>;
    /// Passes that message on. Returns whether the node still runs.
    fn pass_on(&mut self) -> Boxed<'_, bool>;
    /// Tells the process that the connection has ended.
    fn gone(self: Box<Self>) -> Boxed<'static, bool>;
}

struct Typed<C: Conversation> {
    conversation: C,
    requests: mpsc::Sender<C::Message>,
    read: Option<C::Message>,
}

impl<C: Conversation> Reader for Typed<C> {
    fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<()>>, String> {
        let Some(Request { length, message, number, answer, said }) = self.conversation.read(bytes)? else {
            return Ok(None);
        };
        self.read = message;
        Ok(Some(Request { length, message: self.read.is_some().then_some(()), number, answer, said }))
    }

    fn pass_on(&mut self) -> Boxed<'_, bool> {
        send(self.requests.clone(), self.read.take())
    }

    fn gone(self: Box<Self>) -> Boxed<'static, bool> {
        send(self.requests, self.conversation.gone())
    }
}

fn send<M: Send + 'static>(requests: mpsc::Sender<M>, message: Option<M>) -> Boxed<'static, bool> {
    Box::pin(async move {
        let Some(message) = message else { return true };
        requests.send(message).await.is_ok()
    })
}

/// The next connection. Errors of accept(2) do not end a server: one of the new connection is that connection's alone, and a lack of descriptors or
/// memory passes.
pub async fn accept(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    let mut told = false;
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) if is_of_the_connection(&error) => tokio::task::yield_now().await,
            Err(error) => {
                if !std::mem::replace(&mut told, true) {
                    warn(format_args!("cannot take a connection, and tries again: {error}"));
                }
                sleep(LOOKS).await;
            }
        }
    }
}

/// Whether the new connection has failed, and not the server: accept(2) passes on its errors.
fn is_of_the_connection(error: &io::Error) -> bool {
    #[cfg(unix)]
    {
        use rustix::io::Errno;
        let lacks = [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::BADF, Errno::INVAL, Errno::NOTSOCK];
        Errno::from_io_error(error).is_some_and(|errno| !lacks.contains(&errno))
    }
    #[cfg(not(unix))]
    {
        matches!(error.kind(), io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset)
    }
}

/// The connections, for the function that answers them. A connection that has ended needs no answer: then these methods do nothing.
#[derive(Clone)]
pub struct Clients(Arc<Shared>);

struct Shared {
    limits: Limits,
    table: Mutex<Table>,
    warnings: Mutex<Warnings>,
}

impl Clients {
    /// Answers the oldest request of a connection. `write` adds the answer's bytes to those that wait.
    pub fn answer(&self, connection: u64, write: impl FnOnce(&mut Vec<u8>)) {
        self.add(connection, Connection::oldest, write);
    }

    /// Answers the request with [this number](Request::with_number).
    pub fn answer_to(&self, connection: u64, number: u64, write: impl FnOnce(&mut Vec<u8>)) {
        self.add(connection, |_| Some(number), write);
    }

    /// Tells a client what it has not asked for.
    pub fn tell(&self, connection: u64, write: impl FnOnce(&mut Vec<u8>)) {
        self.add(connection, |_| None, write);
    }

    fn add(
        &self,
        number: u64,
        answered: impl FnOnce(&Connection) -> Option<u64>,
        write: impl FnOnce(&mut Vec<u8>),
    ) {
        let limits = &self.0.limits;
        let mut table = self.table();
        table.with(number, |connection| {
            if connection.ends {
                return;
            }
            if let Some(request) = answered(connection) {
                connection.answered(request);
            }
            connection.add(limits, write);
        });
        table.make_room(limits.all);
    }

    /// Closes a connection, when all that waits for it is written.
    pub fn end(&self, connection: u64) {
        self.table().with(connection, |connection| {
            connection.ends = true;
            connection.signals.answers.notify_one();
        });
    }

    /// The numbers of all connections.
    pub fn connections(&self) -> Vec<u64> {
        self.table().connections.keys().copied().collect()
    }

    /// The address of a connection, if it is open.
    pub fn address(&self, connection: u64) -> Option<SocketAddr> {
        self.table().connections.get(&connection).map(|connection| connection.address)
    }

    /// Prints a warning about a client, unless there were too many of late: then it is counted.
    pub fn warn(&self, line: impl fmt::Display) {
        self.0.warnings.lock().unwrap_or_else(PoisonError::into_inner).warn(&line);
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a new connection up, unless there are too many.
    fn admit(&self, number: u64, address: SocketAddr) -> Option<Arc<Signals>> {
        let (ip, limits) = (address.ip(), &self.0.limits);
        let refusal = {
            let mut table = self.table();
            let from_there = || table.connections.values().filter(|other| other.address.ip() == ip).count();
            if table.connections.len() >= limits.connections {
                let most = limits.connections;
                format!(
                    "{most} are open, the most that it takes; a higher limit of open files allows more (ulimit -n)"
                )
            } else if limits.from_one_address > 0 && from_there() >= limits.from_one_address {
                let most = limits.from_one_address;
                format!("it has {most} already, the most for one address, see --max-connections")
            } else {
                let connection = Connection::new(address);
                let signals = connection.signals.clone();
                table.connections.insert(number, connection);
                return Some(signals);
            }
        };
        self.warn(format_args!("refused a connection from {ip}: {refusal}"));
        None
    }

    /// Serves each connection of `listener` in a task of its own.
    fn accept_all(
        self,
        listener: TcpListener,
        mut begin: Box<dyn FnMut(u64, SocketAddr) -> Box<dyn Reader> + Send>,
    ) {
        tokio::spawn(async move {
            for number in 0.. {
                let (stream, address) = accept(&listener).await;
                let Some(signals) = self.admit(number, address) else { continue };
                tokio::spawn(self.clone().serve((stream, address), number, signals, begin(number, address)));
            }
        });
    }

    async fn serve(
        self,
        (stream, address): (TcpStream, SocketAddr),
        number: u64,
        signals: Arc<Signals>,
        mut conversation: Box<dyn Reader>,
    ) {
        let _ = stream.set_nodelay(true);
        keep_alive(&stream);
        let (reader, writer) = stream.into_split();
        let done = tokio::select! {
            done = self.hear(reader, number, &signals, &mut *conversation) => done,
            done = self.write(writer, number, &signals) => done,
            () = signals.closed.notified() => Ok(()),
        };
        let connection = self.table().remove(number);
        if let Some(why) = done.err().or(connection.and_then(|connection| connection.closed)) {
            self.warn(format_args!("closed the connection of {address}: {why}"));
        }
        conversation.gone().await;
    }

    /// Passes on the client's requests, each when there is room for its answer. An error is the server's reason to close the connection.
    async fn hear(
        &self,
        mut reader: OwnedReadHalf,
        number: u64,
        signals: &Signals,
        conversation: &mut dyn Reader,
    ) -> Result<(), String> {
        let first = self.0.limits.first_request;
        let mut deadline = Some(Instant::now() + first);
        let (mut bytes, mut place) = (Vec::new(), 0);
        loop {
            let mut read = 0;
            while let Some(request) = conversation.read(&bytes[read..])? {
                (deadline, place) = (None, place + 1);
                read += request.length;
                if !request.said.is_empty() {
                    self.tell(number, |bytes| bytes.extend(request.said));
                }
                if request.message.is_none() {
                    continue;
                }
                let needed = request.length + request.answer;
                self.take_room(number, signals, request.number.unwrap_or(place), needed).await;
                if !conversation.pass_on().await {
                    return Ok(()); // The node has ended.
                }
            }
            bytes.drain(..read);
            if bytes.is_empty() {
                bytes.shrink_to(CHUNK);
            }
            while !self.table().may_go_on(number, bytes.len(), &self.0.limits) {
                sleep(LOOKS).await;
            }
            bytes.reserve(if bytes.len() < CHUNK { CHUNK } else { OWN });
            let received = match deadline {
                Some(at) => timeout_at(at, reader.read_buf(&mut bytes)).await,
                None => Ok(reader.read_buf(&mut bytes).await),
            };
            let too_late = |_| format!("its first request did not come within {} s", first.as_secs());
            match received.map_err(too_late)? {
                Ok(0) => break,
                Ok(_) => {}
                Err(_) => return Ok(()), // The client has gone.
            }
        }
        // The client says no more, and may still read.
        while !self.table().with(number, |connection| connection.is_done()).unwrap_or(true) {
            let _ = timeout(LOOKS, signals.room.notified()).await;
            self.table().with(number, Connection::forget_unanswered);
        }
        Ok(())
    }

    /// Waits until there is room for a request and its answer.
    async fn take_room(&self, number: u64, signals: &Signals, request: u64, needed: usize) {
        let take_room = || self.table().take_room(number, request, needed, &self.0.limits);
        while let Some(Room::Full | Room::FullForAll) = take_room() {
            let _ = timeout(LOOKS, signals.room.notified()).await;
            self.table().with(number, Connection::forget_unanswered);
        }
    }

    /// Writes the answers, all that wait at once. An error is the server's reason to close the connection.
    async fn write(&self, mut writer: OwnedWriteHalf, number: u64, signals: &Signals) -> Result<(), String> {
        let stalled = self.0.limits.stalled;
        let mut bytes = Vec::new();
        loop {
            let ends = self.table().with(number, |connection| {
                std::mem::swap(&mut connection.answers, &mut bytes);
                connection.writing = bytes.len();
                connection.ends
            });
            let mut written = 0;
            while written < bytes.len() {
                let Ok(done) = timeout(stalled, writer.write(&bytes[written..])).await else {
                    let (left, time) = (bytes.len() - written, stalled.as_secs());
                    return Err(format!(
                        "{left} bytes of answers wait for it, and it has read none for {time} s"
                    ));
                };
                let Ok(done) = done else { return Ok(()) }; // The client has gone.
                written += done;
                self.table().with(number, |connection| {
                    (connection.writing, connection.moved) = (bytes.len() - written, Instant::now());
                });
            }
            if written > 0 {
                bytes.clear();
                bytes.shrink_to(CHUNK);
                signals.room.notify_one();
            } else if ends != Some(false) {
                let _ = writer.shutdown().await;
                return Ok(());
            } else {
                signals.answers.notified().await;
            }
        }
    }
}

impl fmt::Debug for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Clients").field("limits", &self.0.limits).finish_non_exhaustive()
    }
}

/// Lets the system ask a silent client whether it is still there: a machine that has lost its power says no farewell.
fn keep_alive(stream: &TcpStream) {
    let keepalive = socket2::TcpKeepalive::new().with_time(Duration::from_secs(60));
    let _ = socket2::SockRef::from(stream).set_tcp_keepalive(&keepalive);
}

/// Warnings about clients, which can cause as many as they like.
#[derive(Default)]
struct Warnings {
    /// When this minute began, and how many there were in it.
    minute: Option<(Instant, u32)>,
    left_out: u64,
}

impl Warnings {
    fn warn(&mut self, line: &dyn fmt::Display) {
        let now = Instant::now();
        let (begun, count) =
            self.minute.filter(|(begun, _)| now - *begun < Duration::from_secs(60)).unwrap_or((now, 0));
        self.minute = Some((begun, count.saturating_add(1)));
        if count >= WARNINGS {
            self.left_out += 1;
            return;
        }
        let left_out = std::mem::take(&mut self.left_out);
        if left_out > 0 {
            warn(format_args!("{left_out} more warnings about clients were left out"));
        }
        warn(line);
        if count + 1 == WARNINGS {
            warn("more warnings about clients in this minute are only counted");
        }
    }
}
