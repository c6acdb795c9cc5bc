//! The client's side of one session. A background thread reads from the server, and reconnects until the session ends,
//! whether or not the program is making a call. Provided code.

#![allow(clippy::disallowed_types, reason = "a real client runs in real time")]

use crate::error::Error;
use crate::front::connection::{Connection, IO_TIMEOUT};
use crate::front::wire::{self, ServerFrame};
use crate::message::{Granted, Handshake};
use crate::request::{Change, Event, EventType, Request, Response, SavedWatches, SessionId, Zxid};
use std::collections::VecDeque;
use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

/// The pause before each attempt to reconnect.
pub(super) const RECONNECT_DELAY: Duration = Duration::from_millis(100);
/// The xid (request id) that ZooKeeper reserves for pings.
const PING_XID: i32 = -2;
/// The xid of the requests whose replies are ignored.
const UNAWAITED_XID: i32 = 0;

/// A session, which the program's thread and the background thread share.
pub(super) struct Session {
    server: String,
    requested_timeout: Duration,
    state: Mutex<State>,
    /// Signals every change of `state`.
    changed: Condvar,
}

struct State {
    granted: Granted,
    connection: Option<Arc<Connection>>,
    /// Whether the session has expired or was closed.
    has_ended: bool,
    failed_reconnects: u64,
    last_zxid: Zxid,
    last_xid: i32,
    /// The request with the id `last_xid`, until its reply arrives or its connection breaks.
    pending_request: Option<Request>,
    reply: Option<Result<Response, Error>>,
    watches: SavedWatches,
    /// The successful `addAuth` requests. Identities belong to a connection, so each new one repeats them.
    credentials: Vec<Request>,
    events: Vec<Event>,
    /// When each unanswered ping of the current connection was sent, oldest first.
    pings_sent_at: VecDeque<Timestamp>,
    /// When the last answered ping was sent. The server restarted the session's timeout no earlier than that.
    renewed_at: Timestamp,
}

/// A reading of both clocks, because the monotonic one stops while a laptop sleeps, and the other can be set back.
#[derive(Clone, Copy)]
struct Timestamp {
    monotonic: Instant,
    wall: SystemTime,
}

impl Timestamp {
    fn now() -> Self {
        Timestamp { monotonic: Instant::now(), wall: SystemTime::now() }
    }

    fn elapsed(self) -> Duration {
        self.monotonic.elapsed().max(self.wall.elapsed().unwrap_or_default())
    }
}

impl Session {
    /// Opens a new session, which lasts until it expires or [`close`](Self::close) is called.
    pub fn open(server: &str, timeout: Duration, credentials: Vec<Request>) -> io::Result<Arc<Self>> {
        let renewed_at = Timestamp::now();
        let Some((connection, granted)) = Connection::open(server, &Handshake::new(0, timeout, None))? else {
            return Err(io::Error::other(format!("{server}: the server refused to open a session")));
        };
        for request in &credentials {
            connection.send(UNAWAITED_XID, request);
        }

        let connection = Arc::new(connection);
        let state = State {
            granted,
            connection: Some(connection.clone()),
            has_ended: false,
            failed_reconnects: 0,
            last_zxid: 0,
            last_xid: 0,
            pending_request: None,
            reply: None,
            watches: SavedWatches::default(),
            credentials,
            events: Vec::new(),
            pings_sent_at: VecDeque::new(),
            renewed_at,
        };
        let session = Arc::new(Session {
            server: server.to_string(),
            requested_timeout: timeout,
            state: Mutex::new(state),
            changed: Condvar::new(),
        });
        let background = session.clone();
        thread::Builder::new().name("session".to_string()).spawn(move || background.run(connection))?;
        Ok(session)
    }

    /// Returns the session's id, or `None` if it is known to have ended.
    pub fn id(&self) -> Option<SessionId> {
        let state = self.lock();
        if state.has_ended { None } else { Some(state.granted.session) }
    }

    /// Returns the session's timeout, which the server may have raised or lowered.
    pub fn granted_timeout(&self) -> Duration {
        Duration::from_millis(self.lock().granted.timeout_ms.into())
    }

    /// Returns whether the server cannot have expired the session yet. A tenth of the timeout is left as a margin for
    /// clock drift.
    pub fn is_certainly_alive(&self) -> bool {
        let lease = self.granted_timeout() * 9 / 10;
        let state = self.lock();
        !state.has_ended && state.renewed_at.elapsed() < lease
    }

    pub fn credentials(&self) -> Vec<Request> {
        self.lock().credentials.clone()
    }

    pub fn take_events(&self) -> Vec<Event> {
        std::mem::take(&mut self.lock().events)
    }

    /// Sends `request`, and waits for its reply. Only one thread may do so at a time.
    pub fn ask(&self, request: &Request) -> Result<Response, Error> {
        loop {
            let mut state = self.await_connection();
            if state.has_ended {
                return Err(Error::SessionExpired);
            }
            let connection = state.connection.clone().ok_or(Error::ConnectionLoss)?;
            let xid = state.last_xid.wrapping_add(1).max(1);
            state.last_xid = xid;
            state.pending_request = Some(request.clone());
            drop(state);

            connection.send(xid, request);
            let mut state = self.wait_until(Duration::MAX, |state| state.pending_request.is_none());
            match state.reply.take() {
                Some(reply) => return reply,
                // The connection broke. A read is sent again, but a write may already have been applied.
                None if matches!(request, Request::Write(_)) => return Err(Error::ConnectionLoss),
                None => {}
            }
        }
    }

    /// Waits until there is a connection, the session has ended, or the server has proved unreachable.
    fn await_connection(&self) -> MutexGuard<'_, State> {
        // The current attempt may have begun before the server returned, so the one after it must fail too.
        let limit = self.lock().failed_reconnects + 2;
        self.wait_until(IO_TIMEOUT, |state| {
            state.connection.is_some() || state.has_ended || state.failed_reconnects >= limit
        })
    }

    /// Waits for a watch event on `path`. Gives up after one session timeout without a connection.
    pub fn wait_for(&self, path: &str) -> Result<Event, Error> {
        loop {
            let mut state = self.wait_until(Duration::MAX, |state| {
                state.event_index(path).is_some() || state.has_ended || state.connection.is_none()
            });
            if state.has_ended {
                return Err(Error::SessionExpired);
            }
            if let Some(index) = state.event_index(path) {
                return Ok(state.events.remove(index));
            }
            drop(state);

            let timeout = self.granted_timeout().max(self.requested_timeout);
            let state = self.wait_until(timeout, |state| state.connection.is_some() || state.has_ended);
            if state.connection.is_none() && !state.has_ended {
                return Err(Error::ConnectionLoss);
            }
        }
    }

    /// Ends the session and its thread, and waits at most `max_wait` for the server to confirm that.
    pub fn close(&self, max_wait: Duration) {
        let mut state = self.lock();
        if state.has_ended {
            return;
        }
        state.end();
        self.changed.notify_all();
        let Some(connection) = state.connection.clone() else { return };
        drop(state);

        connection.send(UNAWAITED_XID, &Request::Write(Change::CloseSession));
        // The server closes the connection after it has closed the session.
        drop(self.wait_until(max_wait, |state| state.connection.is_none()));
        connection.close();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn wait_until(&self, timeout: Duration, condition: impl Fn(&State) -> bool) -> MutexGuard<'_, State> {
        let waited = self.changed.wait_timeout_while(self.lock(), timeout, |state| !condition(state));
        let (state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        state
    }
}

/// The background thread.
impl Session {
    fn run(&self, first: Arc<Connection>) {
        self.serve(&first);
        drop(first);
        while !self.wait_until(RECONNECT_DELAY, |state| state.has_ended).has_ended {
            let granted = self.lock().granted.clone();
            let handshake = Handshake::new(self.lock().last_zxid, self.requested_timeout, Some(&granted));
            match Connection::open(&self.server, &handshake) {
                Ok(Some((connection, granted))) => self.resume(Arc::new(connection), granted),
                Ok(None) => self.lock().end(),
                Err(_) => self.lock().failed_reconnects += 1,
            }
            self.changed.notify_all();
        }
    }

    /// Restores the session's identities and watches on a new connection, and serves it.
    fn resume(&self, connection: Arc<Connection>, granted: Granted) {
        let requests = self.lock().restoring_requests();
        for request in &requests {
            connection.send(UNAWAITED_XID, request);
        }
        // The reply to this ping follows the events that the client has missed.
        self.ping(&connection);

        let mut state = self.lock();
        if state.has_ended {
            // The program has closed the session during the handshake.
            connection.send(UNAWAITED_XID, &Request::Write(Change::CloseSession));
            return;
        }
        state.granted = granted;
        state.connection = Some(connection.clone());
        drop(state);
        self.changed.notify_all();

        self.serve(&connection);
    }

    /// Sends pings and handles the server's frames, until the connection breaks.
    fn serve(&self, connection: &Connection) {
        thread::scope(|scope| {
            let (_keep_pinging, dropped) = channel();
            let builder = thread::Builder::new().name("pings".to_string());
            if builder.spawn_scoped(scope, move || self.ping_until(&dropped, connection)).is_ok() {
                self.read_frames(connection);
            }
            connection.close();
        });

        let mut state = self.lock();
        state.connection = None;
        state.pending_request = None;
        state.pings_sent_at.clear();
        self.changed.notify_all();
    }

    fn read_frames(&self, connection: &Connection) {
        while let Ok(body) = connection.receive()
            && let Ok(frame) = wire::read_server_frame(&body)
        {
            self.lock().handle_frame(frame);
            self.changed.notify_all();
        }
    }

    fn ping_until(&self, dropped: &Receiver<()>, connection: &Connection) {
        let interval = self.granted_timeout() / 3;
        while dropped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
            self.ping(connection);
        }
    }

    fn ping(&self, connection: &Connection) {
        self.lock().pings_sent_at.push_back(Timestamp::now());
        connection.send(PING_XID, &Request::Ping);
    }
}

impl State {
    fn handle_frame(&mut self, frame: ServerFrame<'_>) {
        match frame {
            ServerFrame::Event(event) => {
                self.forget_fired_watches(&event);
                self.events.push(event);
            }
            ServerFrame::Answer { xid: PING_XID, result, .. } => {
                if let Some(sent_at) = self.pings_sent_at.pop_front()
                    && result.is_ok()
                {
                    self.renewed_at = sent_at;
                }
            }
            ServerFrame::Answer { xid, zxid, result } => {
                if xid == self.last_xid
                    && let Some(request) = self.pending_request.take()
                {
                    let reply = result.and_then(|body| wire::read_response(&request, body));
                    self.last_zxid = self.last_zxid.max(zxid);
                    self.record_request(request, reply.is_ok());
                    self.reply = Some(reply);
                }
            }
        }
    }

    /// Forgets the one-shot watches that `event` has used up. The others on its path must survive a reconnection.
    fn forget_fired_watches(&mut self, event: &Event) {
        match event.became {
            EventType::Deleted => self.watches.fired(&event.path),
            EventType::ChildrenChanged => self.watches.children.retain(|path| *path != event.path),
            EventType::Created | EventType::DataChanged => {
                self.watches.data.retain(|path| *path != event.path);
                self.watches.missing.retain(|path| *path != event.path);
            }
        }
    }

    /// Records the effect that an answered request has had on the session.
    fn record_request(&mut self, request: Request, succeeded: bool) {
        self.watches.note(&request, succeeded);
        match request {
            Request::Authenticate { .. } if succeeded && !self.credentials.contains(&request) => {
                self.credentials.push(request);
            }
            Request::Write(Change::CloseSession) => self.end(),
            _ => {}
        }
    }

    fn restoring_requests(&self) -> Vec<Request> {
        let mut requests = self.credentials.clone();
        if self.watches != SavedWatches::default() {
            requests.push(Request::SetWatches(SavedWatches { seen: self.last_zxid, ..self.watches.clone() }));
        }
        requests
    }

    fn event_index(&self, path: &str) -> Option<usize> {
        self.events.iter().position(|event| event.path == path)
    }

    fn end(&mut self) {
        self.has_ended = true;
        self.events.clear();
    }
}
