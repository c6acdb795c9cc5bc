//! A blocking implementation of the [client API](crate::zk) over TCP. It works with this lab's server and
//! with any ZooKeeper server. Provided code.

use crate::error::Error;
use crate::front::wire::{self, ServerFrame};
use crate::message::{Granted, Handshake};
use crate::node::Output;
use crate::request::{Change, Event, Request, Response, SavedWatches, SessionId, Zxid};
use crate::zk::{Step, Stop, Zk};
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The timeout for connecting, for the handshake, and for closing a session.
const IO_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after a failed attempt to reconnect.
const RECONNECT_DELAY: Duration = Duration::from_millis(100);
/// The xid (request id) that ZooKeeper reserves for pings.
const PING_XID: i32 = -2;

/// A session with a real server. It reconnects when necessary, and closes the session when it is dropped.
pub struct Remote {
    server: String,
    timeout: Duration,
    session: Option<Granted>,
    seen: Zxid,
    xid: i32,
    watches: SavedWatches,
    /// The successful `addAuth` requests. Identities belong to a connection, so each new one repeats them.
    credentials: Vec<Request>,
    events: Vec<Event>,
    connection: Option<Connection>,
    on_output: Box<dyn FnMut(&Output) + Send>,
}

/// A TCP connection with two threads, one to read frames and one to send pings. Both exit when it is dropped.
struct Connection {
    stream: TcpStream,
    /// The same socket. The lock keeps a ping from being written into the middle of a large request.
    writer: Arc<Mutex<TcpStream>>,
    bodies: Receiver<Vec<u8>>,
    _alive: Sender<()>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

impl Remote {
    /// Opens a session with the server at `host:port`. A program's outputs are passed to `on_output`.
    ///
    /// # Errors
    /// Fails if no ZooKeeper server responds at this address.
    pub fn connect(
        server: &str,
        timeout: Duration,
        on_output: impl FnMut(&Output) + Send + 'static,
    ) -> io::Result<Self> {
        let mut remote = Remote {
            server: server.to_string(),
            timeout,
            session: None,
            seen: 0,
            xid: 0,
            watches: SavedWatches::default(),
            credentials: Vec::new(),
            events: Vec::new(),
            connection: None,
            on_output: Box::new(on_output),
        };
        remote.open()?;
        Ok(remote)
    }

    /// Returns the timeout of the current session, which the server may have raised or lowered.
    pub(super) fn granted_timeout(&self) -> Option<Duration> {
        self.session.as_ref().map(|granted| Duration::from_millis(granted.timeout_ms.into()))
    }

    /// Connects, and resumes the session if there is one. If the session has expired, its watches and pending
    /// events are discarded.
    fn open(&mut self) -> io::Result<()> {
        self.connection = None;
        let failed = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", self.server));
        let mut stream = connect(&self.server).map_err(failed)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(IO_TIMEOUT))?;

        let mut bytes = Vec::new();
        wire::write_handshake(&Handshake::new(self.seen, self.timeout, self.session.as_ref()), &mut bytes);
        stream.write_all(&bytes)?;
        let answer = read_body(&mut stream).map_err(failed)?;
        let Ok(session) = wire::read_granted(&answer) else {
            let why = "the reply is not a ZooKeeper handshake; next: check the address and the port";
            return Err(failed(io::Error::new(io::ErrorKind::InvalidData, why)));
        };

        self.session = session;
        let Some(granted) = &self.session else {
            self.watches = SavedWatches::default();
            self.seen = 0;
            self.events.clear();
            return Ok(());
        };
        let timeout = Duration::from_millis(u64::from(granted.timeout_ms).max(1));
        self.connection = Some(Connection::start(stream, timeout)?);
        for request in self.credentials.clone() {
            self.write(0, &request);
        }
        if self.watches != SavedWatches::default() {
            let saved = SavedWatches { seen: self.seen, ..self.watches.clone() };
            // Restore the watches without waiting for the reply. `await_reply` will skip that reply, because
            // no other request uses the id 0.
            self.write(0, &Request::SetWatches(saved));
        }
        Ok(())
    }

    /// Calls `open`, and pauses if it fails, because callers such as `ensure` retry at once.
    fn reconnect(&mut self) -> Step<()> {
        if self.open().is_ok() {
            return Ok(());
        }
        self.pause(RECONNECT_DELAY)?;
        Err(Error::ConnectionLoss.into())
    }

    /// Tries to reconnect for one session timeout, which gives the server time to restart.
    #[allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "a real client runs in real time")]
    fn keep_reconnecting(&mut self) -> Step<()> {
        let started = std::time::Instant::now();
        loop {
            match self.reconnect() {
                Err(_) if started.elapsed() < self.timeout => {}
                result => return result,
            }
        }
    }

    /// Sends a request if there is a connection, and drops the connection if that fails.
    fn write(&mut self, xid: i32, request: &Request) {
        let mut bytes = Vec::new();
        wire::write_request(xid, request, &mut bytes);
        let Some(connection) = &self.connection else { return };
        if send_frame(&connection.writer, &bytes).is_err() {
            self.connection = None;
        }
    }

    /// Reads frames until the reply with xid `awaited_xid` arrives. Returns `None` if the connection breaks
    /// or times out first.
    fn await_reply(&mut self, awaited_xid: i32, request: &Request) -> Option<Result<Response, Error>> {
        loop {
            let body = self.connection.as_ref()?.bodies.recv_timeout(self.timeout).ok()?;
            match wire::read_server_frame(&body).ok()? {
                ServerFrame::Event(event) => self.record_event(event),
                ServerFrame::Answer { xid, zxid, result } => {
                    self.seen = self.seen.max(zxid);
                    if xid == awaited_xid {
                        return Some(result.and_then(|body| wire::read_response(request, body)));
                    }
                }
            }
        }
    }

    /// Records what a later connection must restore. After `CloseSession`, it opens a new session instead.
    fn record_reply(&mut self, request: &Request, succeeded: bool) -> Step<()> {
        self.watches.note(request, succeeded);
        match request {
            Request::Authenticate { .. } if succeeded && !self.credentials.contains(request) => {
                self.credentials.push(request.clone());
            }
            Request::Write(Change::CloseSession) => {
                self.session = None;
                self.watches = SavedWatches::default();
                self.events.clear();
                self.open().map_err(|_| Error::ConnectionLoss)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn record_event(&mut self, event: Event) {
        self.watches.fired(&event.path);
        self.events.push(event);
    }

    /// Removes and returns the watch events that have arrived but were not consumed by `wait_for`. Does not
    /// block.
    pub fn news(&mut self) -> Vec<Event> {
        while let Some(connection) = &self.connection
            && let Ok(body) = connection.bodies.try_recv()
        {
            if let Ok(ServerFrame::Event(event)) = wire::read_server_frame(&body) {
                self.record_event(event);
            }
        }
        std::mem::take(&mut self.events)
    }
}

impl Drop for Remote {
    /// Closes the session, so that its ephemeral znodes are deleted at once rather than after the timeout.
    fn drop(&mut self) {
        // Without a session there is no connection, and this write does nothing.
        self.write(0, &Request::Write(Change::CloseSession));
        if let Some(connection) = &self.connection {
            // The server closes the connection after it has closed the session.
            while connection.bodies.recv_timeout(IO_TIMEOUT).is_ok() {}
        }
    }
}

impl Connection {
    fn start(stream: TcpStream, session_timeout: Duration) -> io::Result<Self> {
        // The server answers every ping, so a connection that is silent for this long is dead.
        stream.set_read_timeout(Some(session_timeout))?;
        stream.set_write_timeout(Some(session_timeout))?;
        let ping_interval = session_timeout / 3;

        let (send, bodies) = channel();
        let mut reader = stream.try_clone()?;
        std::thread::Builder::new().name("reads".to_string()).spawn(move || {
            while let Ok(body) = read_body(&mut reader) {
                if send.send(body).is_err() {
                    break;
                }
            }
        })?;

        // Nothing is sent on this channel. Dropping `alive` stops the thread that sends pings.
        let (alive, ended) = channel::<()>();
        let writer = Arc::new(Mutex::new(stream.try_clone()?));
        let ping_writer = writer.clone();
        std::thread::Builder::new().name("pings".to_string()).spawn(move || {
            let mut ping = Vec::new();
            wire::write_request(PING_XID, &Request::Ping, &mut ping);
            while ended.recv_timeout(ping_interval) == Err(RecvTimeoutError::Timeout) {
                if send_frame(&ping_writer, &ping).is_err() {
                    break;
                }
            }
        })?;
        Ok(Connection { stream, writer, bodies, _alive: alive })
    }
}

/// Connects to the first address of `server` that accepts a connection.
fn connect(server: &str) -> io::Result<TcpStream> {
    let mut last_error = io::Error::new(io::ErrorKind::NotFound, "no such host");
    for address in server.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, IO_TIMEOUT) {
            Ok(stream) => return Ok(stream),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

fn send_frame(writer: &Mutex<TcpStream>, frame: &[u8]) -> io::Result<()> {
    writer.lock().unwrap_or_else(PoisonError::into_inner).write_all(frame)
}

fn read_body(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut prefix = [0; 4];
    stream.read_exact(&mut prefix)?;
    let length = u64::try_from(i32::from_be_bytes(prefix)).map_err(|_| io::ErrorKind::InvalidData)?;

    // Let the buffer grow as bytes arrive, because the length field is untrusted.
    let mut body = Vec::new();
    stream.take(length).read_to_end(&mut body)?;
    if body.len() as u64 == length { Ok(body) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}

impl Zk for Remote {
    fn ask(&mut self, request: Request) -> Step<Response> {
        loop {
            if self.connection.is_none() {
                self.reconnect()?;
            }
            if self.session.is_none() {
                // Reconnecting revealed that the session has expired. The next request will open a new one.
                return Err(Error::SessionExpired.into());
            }

            self.xid = self.xid.wrapping_add(1).max(1);
            self.write(self.xid, &request);
            if let Some(result) = self.await_reply(self.xid, &request) {
                self.record_reply(&request, result.is_ok())?;
                return result.map_err(Stop::Error);
            }

            // No reply has arrived. A read is sent again, but a write may already have been applied.
            self.connection = None;
            if matches!(request, Request::Write(_)) {
                return Err(Error::ConnectionLoss.into());
            }
        }
    }

    fn wait_for(&mut self, path: &str) -> Step<Event> {
        loop {
            if let Some(index) = self.events.iter().position(|event| event.path == path) {
                return Ok(self.events.remove(index));
            }
            let body = self.connection.as_ref().and_then(|connection| connection.bodies.recv().ok());
            match body.as_deref().map(wire::read_server_frame) {
                Some(Ok(ServerFrame::Event(event))) => self.record_event(event),
                Some(Ok(ServerFrame::Answer { .. })) => {}
                // The connection is gone, or the frame is malformed.
                _ => {
                    self.keep_reconnecting()?;
                    if self.session.is_none() {
                        return Err(Error::SessionExpired.into());
                    }
                }
            }
        }
    }

    #[allow(clippy::disallowed_methods, reason = "a real client runs in real time")]
    fn pause(&mut self, time: Duration) -> Step<()> {
        std::thread::sleep(time);
        Ok(())
    }

    fn tell(&mut self, output: Output) {
        (self.on_output)(&output);
    }

    fn store(&mut self, token: Zxid) {
        // Only simulated clusters have a storage node to write to, so just report the write as an output.
        (self.on_output)(&Output::Stored { token });
    }

    fn session(&mut self) -> SessionId {
        self.session.as_ref().map_or(0, |granted| granted.session)
    }
}
