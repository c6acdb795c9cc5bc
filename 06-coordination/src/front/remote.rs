//! A session with a real server, ours or any ZooKeeper: the [client API](crate::zk) over a socket. Each call waits for its answer. Given whole.

use crate::error::Error;
use crate::front::wire::{self, Told};
use crate::message::{Granted, Handshake};
use crate::node::Output;
use crate::request::{Change, Event, Remembered, Request, Response, SessionId, Zxid};
use crate::zk::{Step, Stop, Zk};
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpStream, ToSocketAddrs};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

/// How long a connection may take to come about.
const PATIENCE: Duration = Duration::from_secs(5);
/// The number that pings have in the place of a request's.
const PING: i32 = -2;

/// A session with a real server.
pub struct Remote {
    server: String,
    timeout: Duration,
    session: Option<Granted>,
    seen: Zxid,
    xid: i32,
    watches: Remembered,
    events: Vec<Event>,
    connection: Option<Connection>,
    tell: Box<dyn FnMut(&Output) + Send>,
}

/// A connection, with a thread that reads and one that sends pings. Both end with it.
struct Connection {
    stream: TcpStream,
    bodies: Receiver<Vec<u8>>,
    _alive: Sender<()>,
}

impl Drop for Connection {
    fn drop(&mut self) {
        let _ = self.stream.shutdown(Shutdown::Both);
    }
}

impl Remote {
    /// Begins a session with the server at `host:port`. The outputs of a program go to `tell`.
    ///
    /// # Errors
    /// When there is no ZooKeeper server at this address.
    pub fn connect(
        server: &str,
        timeout: Duration,
        tell: impl FnMut(&Output) + Send + 'static,
    ) -> io::Result<Self> {
        let mut remote = Remote {
            server: server.to_string(),
            timeout,
            session: None,
            seen: 0,
            xid: 0,
            watches: Remembered::default(),
            events: Vec::new(),
            connection: None,
            tell: Box::new(tell),
        };
        remote.open()?;
        Ok(remote)
    }

    /// Connects, and goes on with the session if there is one. When it has expired, its watches and events are dropped.
    fn open(&mut self) -> io::Result<()> {
        self.connection = None;
        let failed = |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", self.server));
        let mut stream = Err(io::Error::new(io::ErrorKind::NotFound, "no such host"));
        for address in self.server.to_socket_addrs().map_err(failed)? {
            stream = stream.or_else(|_| TcpStream::connect_timeout(&address, PATIENCE));
        }
        let mut stream = stream.map_err(failed)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        let mut bytes = Vec::new();
        wire::write_handshake(&Handshake::new(self.seen, self.timeout, self.session.as_ref()), &mut bytes);
        stream.write_all(&bytes)?;
        let no_zookeeper = |_| {
            let why = format!("{}: the server there is no ZooKeeper", self.server);
            io::Error::new(io::ErrorKind::InvalidData, why)
        };
        let answer = read_body(&mut stream).map_err(failed)?;
        self.session = wire::read_granted(&answer).map_err(no_zookeeper)?;
        stream.set_read_timeout(None)?;
        let Some(granted) = &self.session else {
            (self.watches, self.seen) = (Remembered::default(), 0);
            self.events.clear();
            return Ok(());
        };
        let every = Duration::from_millis(u64::from(granted.timeout_ms)) / 3;
        self.connection = Some(Connection::start(stream, every)?);
        if self.watches != Remembered::default() {
            let had = Remembered { seen: self.seen, ..self.watches.clone() };
            // No call waits for the answer: no other request has the number 0.
            self.write(0, &Request::SetWatches(had));
        }
        Ok(())
    }

    fn write(&mut self, xid: i32, request: &Request) {
        let mut bytes = Vec::new();
        wire::write_request(xid, request, &mut bytes);
        if let Some(connection) = &mut self.connection
            && connection.stream.write_all(&bytes).is_err()
        {
            self.connection = None;
        }
    }

    /// Reads until `request` is answered. `None` when the connection breaks first.
    fn answer(&mut self, asked: i32, request: &Request) -> Option<Result<Response, Error>> {
        loop {
            let body = self.connection.as_ref()?.bodies.recv_timeout(self.timeout).ok()?;
            match wire::read_told(&body).ok()? {
                Told::Event(event) => self.heard(event),
                Told::Answer { xid, zxid, result } => {
                    self.seen = self.seen.max(zxid);
                    if xid == asked {
                        return Some(result.and_then(|body| wire::read_response(request, body)));
                    }
                }
            }
        }
    }

    fn heard(&mut self, event: Event) {
        self.watches.fired(&event.path);
        self.events.push(event);
    }

    /// Events that have come and that no call has waited for.
    pub fn news(&mut self) -> Vec<Event> {
        while let Some(Ok(body)) = self.connection.as_ref().map(|connection| connection.bodies.try_recv()) {
            if let Ok(Told::Event(event)) = wire::read_told(&body) {
                self.heard(event);
            }
        }
        std::mem::take(&mut self.events)
    }
}

impl Drop for Remote {
    /// Ends the session, so that its ephemeral nodes do not wait for the time-out.
    fn drop(&mut self) {
        // Only a session has a connection.
        self.write(0, &Request::Write(Change::CloseSession));
        if let Some(connection) = &self.connection {
            // The server closes the connection when it is done.
            while connection.bodies.recv_timeout(PATIENCE).is_ok() {}
        }
    }
}

impl Connection {
    fn start(stream: TcpStream, every: Duration) -> io::Result<Self> {
        let (send, bodies) = channel();
        let mut reader = stream.try_clone()?;
        std::thread::Builder::new().name("reads".to_string()).spawn(move || {
            while let Ok(body) = read_body(&mut reader) {
                if send.send(body).is_err() {
                    break;
                }
            }
        })?;
        let (alive, ended) = channel::<()>();
        let mut writer = stream.try_clone()?;
        std::thread::Builder::new().name("pings".to_string()).spawn(move || {
            let mut ping = Vec::new();
            wire::write_request(PING, &Request::Ping, &mut ping);
            while ended.recv_timeout(every) == Err(RecvTimeoutError::Timeout) {
                // A frame is one write: it does not come amid another.
                if writer.write_all(&ping).is_err() {
                    break;
                }
            }
        })?;
        Ok(Connection { stream, bodies, _alive: alive })
    }
}

fn read_body(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = i32::from_be_bytes(length);
    // Memory is allocated for received bytes, not for the announced length.
    let mut body = Vec::new();
    let length = u64::try_from(length).map_err(|_| io::ErrorKind::InvalidData)?;
    if stream.take(length).read_to_end(&mut body)? as u64 == length {
        Ok(body)
    } else {
        Err(io::ErrorKind::UnexpectedEof.into())
    }
}

impl Zk for Remote {
    fn ask(&mut self, request: Request) -> Step<Response> {
        loop {
            if self.connection.is_none() && self.open().is_err() {
                return Err(Error::ConnectionLoss.into());
            }
            if self.session.is_none() {
                // The next request begins a new session.
                return Err(Error::SessionExpired.into());
            }
            self.xid = self.xid.wrapping_add(1).max(1);
            let xid = self.xid;
            self.write(xid, &request);
            if let Some(result) = self.answer(xid, &request) {
                self.watches.note(&request, result.is_ok());
                if request == Request::Write(Change::CloseSession) {
                    (self.session, self.connection) = (None, None);
                    self.watches = Remembered::default();
                    self.events.clear();
                    self.open().map_err(|_| Error::ConnectionLoss)?;
                }
                return result.map_err(Stop::Error);
            }
            self.connection = None;
            if matches!(request, Request::Write(_)) {
                return Err(Error::ConnectionLoss.into());
            }
        }
    }

    fn wait_for(&mut self, path: &str) -> Step<Event> {
        loop {
            if let Some(place) = self.events.iter().position(|event| event.path == path) {
                return Ok(self.events.remove(place));
            }
            let body = self.connection.as_ref().and_then(|connection| connection.bodies.recv().ok());
            match body.as_deref().map(wire::read_told) {
                Some(Ok(Told::Event(event))) => self.heard(event),
                Some(Ok(Told::Answer { .. })) => {}
                _ => {
                    self.open().map_err(|_| Error::ConnectionLoss)?;
                    if self.session.is_none() {
                        return Err(Error::SessionExpired.into());
                    }
                }
            }
        }
    }

    #[allow(clippy::disallowed_methods, reason = "this is a real session: its time is real")]
    fn pause(&mut self, time: Duration) -> Step<()> {
        std::thread::sleep(time);
        Ok(())
    }

    fn tell(&mut self, output: Output) {
        (self.tell)(&output);
    }

    fn store(&mut self, token: Zxid) {
        // There is no store, so the write is only shown.
        (self.tell)(&Output::Stored { token });
    }

    fn session(&mut self) -> SessionId {
        self.session.as_ref().map_or(0, |granted| granted.session)
    }
}
