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

mod accept;
mod context;
mod model;

use accept::{accept_each, not_accepted};
pub use context::{Ending, Event, House, Observer, Service, Settings};
pub use model::Model;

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
const MAX_IDLE_TIMEOUT: Duration = Duration::from_hours(24 * 24);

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
