//! TCP connections from external clients: one accept loop for the [gateways](gateway) of all labs, with
//! limits that protect the server from overload.
//!
//! | resource | limit |
//! |---|---|
//! | file descriptors | [`Limits::connections`]; further connections are closed immediately |
//! | connection slots | the first request must arrive within [`Limits::first_request`] |
//! | memory | [`Limits::unread`] for one client, and [`Limits::all`] for all clients together |
//! | time | a client that reads nothing for [`Limits::stalled`] is disconnected |
//! | dead connections | a client whose machine stops responding is disconnected after about 30 s |
//!
//! The loop applies backpressure: it forwards a request to the process only when there is memory for both the
//! request and its response. Until then, that request and all later ones stay in the client's socket. As a
//! result, 60 KB of requests for 2 GB of responses cost the server only a few megabytes. Each rejection is
//! logged to stderr with its reason, subject to a rate limit.
//!
//! A lab implements a [`Conversation`], which decodes bytes into messages, and a function that encodes the
//! process's messages as bytes:
//!
//! ```no_run
//! use simnet::NodeId;
//! use simnet::local::clients::{self, Conversation, Limits, Request};
//! use simnet::local::gateway::Gateway;
//! use tokio::net::TcpListener;
//!
//! /// A request or a response: the connection ID and one byte.
//! type Message = (u64, u8);
//!
//! /// A protocol whose requests and responses are one byte long.
//! struct Bytes(u64);
//!
//! impl Conversation for Bytes {
//!     type Message = Message;
//!
//!     fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<Message>>, String> {
//!         match bytes.first() {
//!             None => Ok(None),
//!             Some(0) => Err("a request must be 1–255, got 0".to_string()),
//!             // The request is 1 byte long, and its response at most 1 byte.
//!             Some(byte) => Ok(Some(Request::new(1, (self.0, *byte)).with_answer(1))),
//!         }
//!     }
//! }
//!
//! fn open(listener: TcpListener, outside: NodeId) -> Gateway<Message> {
//!     let begin = |id, _| Bytes(id);
//!     let respond = |clients: &clients::Clients, (id, byte): Message| {
//!         clients.answer(id, |bytes| bytes.push(byte));
//!     };
//!     let (gateway, _) = clients::open(listener, outside, Limits::default(), begin, respond);
//!     gateway
//! }
//! ```

pub mod gateway;
mod memory_budget;

use self::gateway::Gateway;
use self::memory_budget::{Connection, Reservation, Table, Wakeups};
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

/// The number of file descriptors that [`Limits::default`] reserves for the node's files and its connections
/// to other nodes.
pub const RESERVED_DESCRIPTORS: usize = 100;
/// The bytes that each connection may buffer regardless of the others, so that pings and small writes still
/// succeed once [`Limits::all`] is reached.
pub const PER_CONNECTION_BYTES: usize = 64 << 10;

/// How often a blocked connection checks again for free resources, unless it is woken earlier.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long a client's machine may fail to acknowledge packets before its connection is closed.
const DEAD_CLIENT_TIMEOUT: Duration = Duration::from_secs(30);
/// The size of one socket read, in bytes.
const READ_CHUNK_BYTES: usize = 16 << 10;
/// The maximum number of warnings printed per minute. Further warnings are only counted.
const MAX_WARNINGS_PER_MINUTE: u32 = 20;

/// Limits on the resources that clients may use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum number of concurrent connections.
    pub connections: usize,
    /// The maximum number of concurrent connections from one IP address; 0 means no limit. Programs set it
    /// with `--max-connections`.
    pub from_one_address: usize,
    /// How long a new connection may take to send its first complete request.
    pub first_request: Duration,
    /// The maximum bytes held for one client: requests in flight, their expected responses, and responses
    /// that it has not read. One request may always be in flight, however large its response.
    pub unread: usize,
    /// The maximum bytes held for all clients together, not counting [`PER_CONNECTION_BYTES`] for each.
    pub all: usize,
    /// How long a client may go without reading while responses are waiting for it.
    pub stalled: Duration,
}

impl Default for Limits {
    /// Allows as many connections as the open file limit permits, 10 s for the first request (as in
    /// ZooKeeper), 32 MiB per client, 256 MiB in total, and a stall of 30 s.
    fn default() -> Self {
        Limits {
            connections: open_file_limit().saturating_sub(RESERVED_DESCRIPTORS.min(open_file_limit() / 2)),
            from_one_address: 0,
            first_request: Duration::from_secs(10),
            unread: 32 << 20,
            all: 256 << 20,
            stalled: Duration::from_secs(30),
        }
    }
}

/// Returns this process's limit on open files.
fn open_file_limit() -> usize {
    let limit: Option<u64> = cfg_select! {
        unix => rustix::process::getrlimit(rustix::process::Resource::Nofile).current,
        _ => None,
    };
    match limit {
        Some(limit) => usize::try_from(limit).unwrap_or(usize::MAX),
        None => usize::MAX,
    }
}

/// A request that a [`Conversation`] has decoded.
#[derive(Debug)]
pub struct Request<M> {
    length: usize,
    message: Option<M>,
    number: Option<u64>,
    answer: usize,
    direct_reply: Vec<u8>,
}

impl<M> Request<M> {
    /// Creates a request that consumes `length` input bytes and sends `message` to the process. It reserves
    /// 256 bytes for the response; see [`Request::with_answer`].
    pub fn new(length: usize, message: M) -> Self {
        Request { length, message: Some(message), number: None, answer: 256, direct_reply: Vec::new() }
    }

    /// Consumes `length` input bytes without sending a message to the process, because the connection's
    /// decoder (its `Conversation`) has handled them itself.
    pub fn skip(length: usize) -> Self {
        Request { length, message: None, number: None, answer: 0, direct_reply: Vec::new() }
    }

    /// Consumes `length` input bytes and responds with `answer` without involving the process, for example to
    /// reject a request.
    pub fn answered(length: usize, answer: impl Into<Vec<u8>>) -> Self {
        Request { direct_reply: answer.into(), ..Request::skip(length) }
    }

    /// Sets the maximum size of the response. If the size depends on stored data, pass the largest size that
    /// can be stored.
    pub fn with_answer(self, max_bytes: usize) -> Self {
        Request { answer: max_bytes, ..self }
    }

    /// Sets the number by which [`Clients::answer_to`] identifies this request. A later request with the same
    /// number replaces this one. Requests without numbers must be answered in order.
    pub fn with_number(self, number: u64) -> Self {
        Request { number: Some(number), ..self }
    }
}

/// The decoder for one connection, which turns its bytes into messages for the process.
pub trait Conversation: Send + 'static {
    /// The message type of the process.
    type Message: Send + 'static;

    /// Decodes the request at the start of `bytes`, or returns `None` if it is incomplete. The method is then
    /// called again with more bytes, so it must reject an oversized request as early as it can.
    ///
    /// # Errors
    /// Returns the reason for closing the connection, which the server logs.
    fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<Self::Message>>, String>;

    /// Returns the message that notifies the process that the connection has closed, if the protocol needs
    /// one.
    fn gone(self) -> Option<Self::Message>
    where
        Self: Sized,
    {
        None
    }
}

/// Accepts connections from `listener`, and returns the gateway that serves them.
///
/// `outside` is the node that represents the clients. `begin` creates the [`Conversation`] for a connection,
/// given its ID and address. `answer` writes a message from the process to the right connection, using
/// [`Clients`]. Messages submitted through the returned sender also come from `outside`.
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
    let extra_requests = requests.clone();
    clients.accept_all(
        listener,
        Box::new(move |number, address| {
            Box::new(Typed { conversation: begin(number, address), requests: requests.clone(), read: None })
        }),
    );
    (gateway, extra_requests)
}

/// A type-erased [`Conversation`], so that the connection code is compiled only once.
trait ErasedConversation: Send {
    /// Decodes a request, and stores its message for [`ErasedConversation::forward`].
    fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<()>>, String>;
    /// Sends the stored message to the process. Returns whether the node is still running.
    fn forward(&mut self) -> Boxed<'_, bool>;
    /// Notifies the process that the connection has closed.
    fn gone(self: Box<Self>) -> Boxed<'static, bool>;
}

struct Typed<C: Conversation> {
    conversation: C,
    requests: mpsc::Sender<C::Message>,
    read: Option<C::Message>,
}

impl<C: Conversation> ErasedConversation for Typed<C> {
    fn read(&mut self, bytes: &[u8]) -> Result<Option<Request<()>>, String> {
        let Some(Request { length, message, number, answer, direct_reply }) =
            self.conversation.read(bytes)?
        else {
            return Ok(None);
        };
        self.read = message;
        let placeholder = if self.read.is_some() { Some(()) } else { None };
        Ok(Some(Request { length, message: placeholder, number, answer, direct_reply }))
    }

    fn forward(&mut self) -> Boxed<'_, bool> {
        send(self.requests.clone(), self.read.take())
    }

    fn gone(self: Box<Self>) -> Boxed<'static, bool> {
        send(self.requests, self.conversation.gone())
    }
}

/// Sends `message`, if there is one, to the process. Returns `false` if that fails because the node has stopped.
fn send<M: Send + 'static>(requests: mpsc::Sender<M>, message: Option<M>) -> Boxed<'static, bool> {
    Box::pin(async move {
        let Some(message) = message else { return true };
        requests.send(message).await.is_ok()
    })
}

/// Accepts the next connection, retrying on errors.
///
/// An `accept(2)` error must not stop a server: it either affects only the new connection, or reports a
/// temporary shortage of descriptors or memory.
pub async fn accept(listener: &TcpListener) -> (TcpStream, SocketAddr) {
    let mut warned = false;
    loop {
        match listener.accept().await {
            Ok(accepted) => return accepted,
            Err(error) if is_connection_error(&error) => tokio::task::yield_now().await,
            Err(error) => {
                if !warned {
                    warned = true;
                    warn(format_args!("cannot accept a connection: {error}; retrying"));
                }
                sleep(RETRY_INTERVAL).await;
            }
        }
    }
}

/// Returns whether an `accept(2)` error concerns only the new connection, rather than the server.
fn is_connection_error(error: &io::Error) -> bool {
    #[cfg(unix)]
    {
        use rustix::io::Errno;
        let server_errors =
            [Errno::MFILE, Errno::NFILE, Errno::NOMEM, Errno::BADF, Errno::INVAL, Errno::NOTSOCK];
        Errno::from_io_error(error).is_some_and(|errno| !server_errors.contains(&errno))
    }
    #[cfg(not(unix))]
    {
        matches!(error.kind(), io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset)
    }
}

/// A handle for writing responses to client connections. Writes to a closed connection are ignored.
#[derive(Clone)]
pub struct Clients(Arc<Shared>);

struct Shared {
    limits: Limits,
    table: Mutex<Table>,
    warnings: Mutex<Warnings>,
}

impl Clients {
    /// Responds to the oldest unanswered request of `connection`. `write` appends the response to the output
    /// buffer.
    pub fn answer(&self, connection: u64, write: impl FnOnce(&mut Vec<u8>)) {
        self.add(connection, Connection::oldest, write);
    }

    /// Responds to the request with [this number](Request::with_number).
    pub fn answer_to(&self, connection: u64, number: u64, write: impl FnOnce(&mut Vec<u8>)) {
        self.add(connection, |_| Some(number), write);
    }

    /// Sends bytes that are not a response to any request, such as a watch notification.
    pub fn push(&self, connection: u64, write: impl FnOnce(&mut Vec<u8>)) {
        self.add(connection, |_| None, write);
    }

    /// Buffers output for connection `number`. `answered` selects the request, if any, whose reservation is
    /// released. If memory is short, this may close a stalled connection.
    fn add(
        &self,
        number: u64,
        answered: impl FnOnce(&Connection) -> Option<u64>,
        write: impl FnOnce(&mut Vec<u8>),
    ) {
        let limits = &self.0.limits;
        let mut table = self.table();
        let started = Instant::now();
        table.with(number, |connection| {
            if connection.closing {
                return;
            }
            if let Some(request) = answered(connection) {
                connection.answered(request);
            }
            connection.add(limits, write);
        });
        table.discount_pause(started.elapsed());
        table.reclaim_memory(limits.all);
    }

    /// Closes a connection once its buffered output has been written.
    pub fn end(&self, connection: u64) {
        self.table().with(connection, |connection| {
            connection.closing = true;
            connection.wakeups.answers.notify_one();
        });
    }

    /// Returns the IDs of all open connections.
    pub fn connections(&self) -> Vec<u64> {
        self.table().connections.keys().copied().collect()
    }

    /// Returns the remote address of a connection, or `None` if it is closed.
    pub fn address(&self, connection: u64) -> Option<SocketAddr> {
        self.table().connections.get(&connection).map(|connection| connection.address)
    }

    /// Prints a warning about a client. Beyond 20 per minute, warnings are only counted.
    pub fn warn(&self, line: impl fmt::Display) {
        self.0.warnings.lock().unwrap_or_else(PoisonError::into_inner).warn(&line);
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers a new connection, or returns `None` if that would exceed a connection limit.
    fn admit(&self, number: u64, address: SocketAddr) -> Option<Arc<Wakeups>> {
        let ip = address.ip();
        let limits = &self.0.limits;
        let refusal = {
            let mut table = self.table();
            let from_same_ip = || table.connections.values().filter(|other| other.address.ip() == ip).count();
            if table.connections.len() >= limits.connections {
                let limit = limits.connections;
                format!(
                    "the limit of {limit} connections is reached; next: raise the open file limit (ulimit -n)"
                )
            } else if limits.from_one_address > 0 && from_same_ip() >= limits.from_one_address {
                let limit = limits.from_one_address;
                format!("the limit of {limit} per address is reached; next: raise --max-connections")
            } else {
                let connection = Connection::new(address);
                let wakeups = connection.wakeups.clone();
                table.connections.insert(number, connection);
                return Some(wakeups);
            }
        };
        self.warn(format_args!("refused a connection from {ip}: {refusal}"));
        None
    }

    /// Serves each connection of `listener` in its own task.
    fn accept_all(
        self,
        listener: TcpListener,
        mut begin: Box<dyn FnMut(u64, SocketAddr) -> Box<dyn ErasedConversation> + Send>,
    ) {
        tokio::spawn(async move {
            for number in 0..=u64::MAX {
                let (stream, address) = accept(&listener).await;
                let Some(wakeups) = self.admit(number, address) else { continue };
                tokio::spawn(self.clone().serve((stream, address), number, wakeups, begin(number, address)));
            }
        });
    }

    async fn serve(
        self,
        (stream, address): (TcpStream, SocketAddr),
        number: u64,
        wakeups: Arc<Wakeups>,
        mut conversation: Box<dyn ErasedConversation>,
    ) {
        let _ = stream.set_nodelay(true);
        keep_alive(&stream, self.0.limits.stalled);
        let (reader, writer) = stream.into_split();
        let done = tokio::select! {
            done = self.read_requests(reader, number, &wakeups, &mut *conversation) => done,
            done = self.write(writer, number, &wakeups) => done,
            () = wakeups.closed.notified() => Ok(()),
        };
        let connection = self.table().remove(number);
        let closed_by_server = connection.and_then(|connection| connection.closed);
        if let Some(why) = done.err().or(closed_by_server) {
            self.warn(format_args!("closed the connection of {address}: {why}"));
        }
        conversation.gone().await;
    }

    /// Reads the client's requests, and forwards each one once there is memory for its response. An error is
    /// the reason for closing the connection.
    async fn read_requests(
        &self,
        mut reader: OwnedReadHalf,
        number: u64,
        wakeups: &Wakeups,
        conversation: &mut dyn ErasedConversation,
    ) -> Result<(), String> {
        let first_request_timeout = self.0.limits.first_request;
        let mut deadline = Some(Instant::now() + first_request_timeout);
        let mut bytes = Vec::new();
        let mut sequence = 0;
        loop {
            let mut consumed = 0;
            while let Some(request) = conversation.read(&bytes[consumed..])? {
                deadline = None;
                sequence += 1;
                consumed += request.length;
                if !request.direct_reply.is_empty() {
                    self.push(number, |bytes| bytes.extend(request.direct_reply));
                }
                if request.message.is_none() {
                    continue;
                }
                let needed = request.length + request.answer;
                self.reserve_memory(number, wakeups, request.number.unwrap_or(sequence), needed).await;
                if !conversation.forward().await {
                    return Ok(()); // The node has stopped.
                }
            }
            bytes.drain(..consumed);
            if bytes.is_empty() {
                bytes.shrink_to(READ_CHUNK_BYTES);
            }

            while !self.table().may_read_more(number, bytes.len(), &self.0.limits) {
                sleep(RETRY_INTERVAL).await;
            }
            bytes.reserve(if bytes.len() < READ_CHUNK_BYTES {
                READ_CHUNK_BYTES
            } else {
                PER_CONNECTION_BYTES
            });
            let received = match deadline {
                Some(at) => timeout_at(at, reader.read_buf(&mut bytes)).await,
                None => Ok(reader.read_buf(&mut bytes).await),
            };
            let too_late =
                |_| format!("its first request did not arrive within {} s", first_request_timeout.as_secs());
            match received.map_err(too_late)? {
                Ok(0) => break,
                Ok(_) => {}
                Err(_) => return Ok(()), // The client has disconnected.
            }
        }
        // The client has shut down its sending side, but may still be reading responses.
        while !self.table().with(number, |connection| connection.is_done()).unwrap_or(true) {
            let _ = timeout(RETRY_INTERVAL, wakeups.capacity.notified()).await;
            self.table().with(number, Connection::expire_unanswered);
        }
        Ok(())
    }

    /// Waits until memory has been reserved for a request and its response.
    async fn reserve_memory(&self, number: u64, wakeups: &Wakeups, request: u64, needed: usize) {
        let reserve_memory = || self.table().reserve_memory(number, request, needed, &self.0.limits);
        while let Some(Reservation::ClientFull | Reservation::TotalFull) = reserve_memory() {
            let _ = timeout(RETRY_INTERVAL, wakeups.capacity.notified()).await;
            self.table().with(number, Connection::expire_unanswered);
        }
    }

    /// Writes buffered responses to the socket in batches. An error is the reason for closing the connection.
    async fn write(&self, mut writer: OwnedWriteHalf, number: u64, wakeups: &Wakeups) -> Result<(), String> {
        let stalled = self.0.limits.stalled;
        let mut bytes = Vec::new();
        loop {
            let closing = self.table().with(number, |connection| {
                std::mem::swap(&mut connection.answers, &mut bytes);
                connection.writing = bytes.len();
                connection.closing
            });
            let mut written = 0;
            while written < bytes.len() {
                let Ok(done) = timeout(stalled, writer.write(&bytes[written..])).await else {
                    let left = bytes.len() - written;
                    let time = stalled.as_secs();
                    return Err(format!(
                        "the client has read nothing for {time} s, with {left} bytes of responses pending"
                    ));
                };
                let Ok(done) = done else { return Ok(()) }; // The client has disconnected.
                written += done;
                self.table().with(number, |connection| {
                    connection.writing = bytes.len() - written;
                    connection.last_progress = Instant::now();
                });
            }
            if written > 0 {
                bytes.clear();
                bytes.shrink_to(READ_CHUNK_BYTES);
                wakeups.capacity.notify_one();
            } else if closing != Some(false) {
                // All output is written, and the connection is closing or already gone.
                let _ = writer.shutdown().await;
                return Ok(());
            } else {
                wakeups.answers.notified().await;
            }
        }
    }
}

impl fmt::Debug for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Clients").field("limits", &self.0.limits).finish_non_exhaustive()
    }
}

/// Makes the OS close the connection once the client's machine has not responded for [`DEAD_CLIENT_TIMEOUT`],
/// because a machine that loses power or its network never closes its connections.
fn keep_alive(stream: &TcpStream, stalled: Duration) {
    let socket = socket2::SockRef::from(stream);
    // Wait for half of the timeout, and spread three probes over the other half.
    let keepalive = socket2::TcpKeepalive::new().with_time(DEAD_CLIENT_TIMEOUT / 2);
    #[cfg(any(target_os = "linux", target_os = "macos"))]
    let keepalive = keepalive.with_interval(DEAD_CLIENT_TIMEOUT / 6).with_retries(3);
    let _ = socket.set_tcp_keepalive(&keepalive);
    // Keepalive probes are sent only on an idle connection. This option also limits retransmissions. It
    // applies to a client that does not read, too, so it must not expire before `stalled` does.
    #[cfg(target_os = "linux")]
    let _ = socket.set_tcp_user_timeout(Some(DEAD_CLIENT_TIMEOUT.max(stalled)));
    #[cfg(not(target_os = "linux"))]
    let _ = stalled;
}

/// A rate limiter for warnings, because clients can trigger any number of them.
#[derive(Default)]
struct Warnings {
    /// The start of the current one-minute window, and the number of warnings in it.
    minute: Option<(Instant, u32)>,
    suppressed: u64,
}

impl Warnings {
    fn warn(&mut self, line: &dyn fmt::Display) {
        let now = Instant::now();
        let (window_start, count) = match self.minute {
            Some((start, count)) if now - start < Duration::from_mins(1) => (start, count),
            _ => (now, 0),
        };
        self.minute = Some((window_start, count.saturating_add(1)));
        if count >= MAX_WARNINGS_PER_MINUTE {
            self.suppressed += 1;
            return;
        }
        let suppressed = std::mem::take(&mut self.suppressed);
        if suppressed > 0 {
            warn(format_args!("suppressed client warnings: {suppressed}"));
        }
        warn(line);
        if count + 1 == MAX_WARNINGS_PER_MINUTE {
            warn("suppressing further client warnings for the rest of this minute");
        }
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn idle_and_busy_connections_both_time_out_when_the_client_is_dead() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        keep_alive(&stream, Duration::from_secs(1));
        let socket = socket2::SockRef::from(&stream);
        let probing = socket.tcp_keepalive_interval().unwrap() * socket.tcp_keepalive_retries().unwrap();
        assert!(socket.keepalive().unwrap());
        assert_eq!(socket.tcp_keepalive_time().unwrap() + probing, DEAD_CLIENT_TIMEOUT);
        assert_eq!(socket.tcp_user_timeout().unwrap(), Some(DEAD_CLIENT_TIMEOUT));
    }
}
