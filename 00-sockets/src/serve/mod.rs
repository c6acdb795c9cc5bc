//! A TCP server in four concurrency models. All of them implement the same protocol.
//!
//! | model | each connection occupies | a slow client delays |
//! |---|---|---|
//! | [`iterative`] | the whole server | all other clients |
//! | [`threads`] | a thread | no other client |
//! | [`poll`] | an entry in a table | no other client |
//! | [`asynchronous`] | a tokio task | no other client |
//!
//! This module uses real sockets, threads and clocks, unlike the simulated code of Part D.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the servers use real threads and clocks"
)]

pub mod asynchronous;
mod finish;
pub mod iterative;
pub mod poll;
pub mod session;
pub mod threads;

use crate::frame;
use crate::message;
use crate::stream::StreamError;
use serde::{Deserialize, Serialize};
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

/// A concurrency model: how a server handles several connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Model {
    /// One connection at a time.
    Iterative,
    /// One thread per connection.
    Threads,
    /// A single-threaded event loop that uses `poll(2)` and nonblocking sockets.
    Poll,
    /// One tokio task per connection.
    Async,
}

impl Model {
    /// All models, in the order in which the handout introduces them.
    pub const ALL: [Model; 4] = [Model::Iterative, Model::Threads, Model::Poll, Model::Async];

    /// Returns the model's name, as used by `--model`.
    pub fn name(self) -> &'static str {
        match self {
            Model::Iterative => "iterative",
            Model::Threads => "threads",
            Model::Poll => "poll",
            Model::Async => "async",
        }
    }
}

impl FromStr for Model {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Model::ALL.into_iter().find(|model| model.name() == text).ok_or_else(|| {
            format!("unknown model `{text}`; expected one of: {}", Model::ALL.map(Model::name).join(", "))
        })
    }
}

impl std::fmt::Display for Model {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

/// The limits that a server enforces on each connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The maximum payload of a frame, in bytes. The default is 1024.
    pub longest_frame: usize,
    /// The idle timeout: a connection is closed if no bytes can be read or written for this long. The default
    /// is 30 seconds, and [`serve`] limits it to 24 days.
    pub patience: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Settings { longest_frame: 1024, patience: Duration::from_secs(30) }
    }
}

/// How a connection ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The client closed its side between two frames, which is the normal end.
    Done,
    /// The client sent a frame that is too long, and was sent this error message.
    Refused(String),
    /// The idle timeout expired.
    Silent,
    /// The connection failed, or the stream ended inside a frame. The string describes the error.
    Gone(String),
}

impl Ending {
    /// Determines how a connection ended from the result of serving it with blocking I/O.
    pub fn of(result: &Result<(), StreamError>) -> Self {
        use io::ErrorKind::{TimedOut, WouldBlock};
        match result {
            Ok(()) => Ending::Done,
            Err(StreamError::TooLong(why)) => Ending::Refused(why.to_string()),
            // A timeout on a blocking socket is reported as `WouldBlock` on Unix, and as `TimedOut` on
            // Windows.
            Err(StreamError::Io(error)) if matches!(error.kind(), TimedOut | WouldBlock) => Ending::Silent,
            Err(error) => Ending::Gone(error.to_string()),
        }
    }
}

impl std::fmt::Display for Ending {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Ending::Done => f.write_str("done"),
            Ending::Refused(why) => write!(f, "rejected: {why}"),
            Ending::Silent => f.write_str("closed after the idle timeout"),
            Ending::Gone(why) => write!(f, "disconnected: {why}"),
        }
    }
}

/// An event that a server reports to its [`Observer`]. The address is the client's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A connection was accepted.
    Accepted(SocketAddr),
    /// A request was answered.
    Answered(SocketAddr),
    /// A connection ended.
    Closed(SocketAddr, Ending),
    /// Accepting a connection failed with this temporary error. The server keeps running.
    NotAccepted(String),
}

/// A callback that receives a server's events. The binary logs them, and the tests check them.
pub type Observer = Arc<dyn Fn(Event) + Send + Sync>;

/// Maps a request's payload to the reply's payload, or to `None` if the request needs no reply.
pub type Service = Arc<dyn Fn(&[u8]) -> Option<Vec<u8>> + Send + Sync>;

/// The server's context: the settings and callbacks that all connections share. It is cheap to clone.
#[derive(Clone)]
pub struct House {
    /// The maximum frame size and the idle timeout.
    pub settings: Settings,
    /// The application logic, which computes the replies.
    pub service: Service,
    /// The callback for events.
    pub observer: Observer,
    /// The shutdown flag. The server checks it whenever it accepts a connection.
    pub stop: Arc<AtomicBool>,
}

impl House {
    /// Creates the shared state of a server that computes factorials and reports its events to `observer`.
    pub fn new(settings: Settings, observer: Observer) -> Self {
        let service = Arc::new(|request: &[u8]| Some(message::answer(request)));
        House { settings, service, observer, stop: Arc::default() }
    }

    /// Returns the reply to a request's payload as a complete frame, including the header. The result is
    /// empty if the request needs no reply.
    pub fn answer(&self, request: &[u8]) -> Vec<u8> {
        let mut answer = Vec::new();
        if let Some(reply) = (self.service)(request) {
            frame::encode(&reply, &mut answer);
        }
        answer
    }

    /// Reports `event` to the observer.
    pub fn tell(&self, event: Event) {
        (self.observer)(event);
    }

    /// Returns whether the shutdown flag is set.
    pub fn is_closing(&self) -> bool {
        self.stop.load(Ordering::SeqCst)
    }
}

/// Creates a TCP listener on `address`, which may be IPv4 or IPv6, with the given `backlog`: the limit on
/// connections that are waiting to be accepted. The listener is blocking, as a new socket is by default.
///
/// The socket must have `SO_REUSEADDR` set before it is bound. Otherwise, connections of a previous server
/// that are still in `TIME_WAIT` block the port for about a minute.
///
/// # Errors
/// Returns any error from the OS, such as `AddrInUse` if another socket is listening on the port.
pub fn listen(address: SocketAddr, backlog: i32) -> io::Result<TcpListener> {
    // solution: begin — Part B: create a listening socket
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(backlog)?;
    Ok(socket.into())
    // solution: end
}

/// The longest timeout that `poll(2)` accepts on every system, rounded down to whole days.
const MAX_IDLE_TIMEOUT: Duration = Duration::from_secs(24 * 24 * 3600);

/// Serves connections with the concurrency model `model`, until the shutdown flag `house.stop` is set.
///
/// # Errors
/// Fails if the listener becomes unusable.
pub fn serve(model: Model, listener: TcpListener, house: &House) -> io::Result<()> {
    let mut house = house.clone();
    house.settings.patience = house.settings.patience.min(MAX_IDLE_TIMEOUT);
    match model {
        Model::Iterative => iterative::serve(&listener, &house),
        Model::Threads => threads::serve(&listener, &house),
        Model::Poll => poll::serve(&listener, &house),
        Model::Async => asynchronous::serve(listener, &house),
    }
}

/// Accepts connections and passes each to `handle`, until the shutdown flag `house.stop` is set.
///
/// # Errors
/// Fails if the listener becomes unusable.
fn accept_each(
    listener: &TcpListener,
    house: &House,
    mut handle: impl FnMut(TcpStream, SocketAddr),
) -> io::Result<()> {
    loop {
        match listener.accept() {
            Ok(_) if house.is_closing() => return Ok(()),
            Ok((stream, peer)) => {
                house.tell(Event::Accepted(peer));
                handle(stream, peer);
            }
            Err(error) => std::thread::sleep(not_accepted(error, house)?),
        }
    }
}

/// How long to stop accepting when file descriptors or memory run out, because an immediate retry would fail
/// too.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(10);

/// Handles an error from `accept`, and returns how long to wait before accepting again.
///
/// A network error affects only the new connection (accept(2), "Error handling"), and a shortage of file
/// descriptors or memory is temporary. Linux keeps the new connection waiting meanwhile, and macOS closes it.
/// The function fails only if the listening socket itself is unusable.
///
/// The caller does the waiting, because a single-threaded server must keep serving its clients meanwhile.
fn not_accepted(error: io::Error, house: &House) -> io::Result<Duration> {
    use rustix::io::Errno;
    match Errno::from_io_error(&error) {
        Some(Errno::MFILE | Errno::NFILE) => {
            let next = "raise the limit (ulimit -n) or serve fewer clients";
            house.tell(Event::NotAccepted(format!("{error}; {next}")));
            Ok(ACCEPT_BACKOFF)
        }
        Some(Errno::NOBUFS | Errno::NOMEM) => {
            house.tell(Event::NotAccepted(error.to_string()));
            Ok(ACCEPT_BACKOFF)
        }
        None | Some(Errno::BADF | Errno::FAULT | Errno::INVAL | Errno::NOTSOCK) => Err(error),
        Some(_) => Ok(Duration::ZERO),
    }
}

/// A server on a background thread, for tests and benchmarks. Dropping it stops the server, and
/// [`finish`](Self::finish) first waits for the clients that it has accepted.
pub struct Running {
    /// The address that the server listens on.
    pub address: SocketAddr,
    stop: Arc<AtomicBool>,
    connections: Arc<finish::OpenConnections>,
    thread: Option<JoinHandle<io::Result<()>>>,
}

impl Running {
    /// Starts a factorial server on a free loopback port.
    ///
    /// # Errors
    /// Fails if the listener cannot be created.
    pub fn start(model: Model, settings: Settings, observer: Observer) -> io::Result<Self> {
        let listener = listen((Ipv4Addr::LOCALHOST, 0).into(), 128)?;
        Self::on(listener, model, House::new(settings, observer))
    }

    /// Starts a server on an existing listener.
    ///
    /// # Errors
    /// Fails if the listener's address cannot be read.
    pub fn on(listener: TcpListener, model: Model, mut house: House) -> io::Result<Self> {
        let address = listener.local_addr()?;
        let stop = Arc::clone(&house.stop);
        let connections = finish::OpenConnections::count_for(&mut house);
        let thread = std::thread::spawn(move || serve(model, listener, &house));
        Ok(Running { address, stop, connections, thread: Some(thread) })
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::SeqCst);
        // Connect once to wake a server that is blocked in `accept`, so that it sees the shutdown flag.
        drop(TcpStream::connect(self.address));
        let Some(thread) = self.thread.take() else { return };
        let ended = thread.join().ok();
        if !matches!(ended, Some(Ok(()))) && !std::thread::panicking() {
            panic!("the server at {} did not shut down cleanly: {ended:?}", self.address);
        }
    }
}
