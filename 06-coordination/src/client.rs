//! A ZooKeeper client as a state machine: a session, and a program that uses it. Provided code.
//!
//! Like ZooKeeper's client libraries, it sends pings, reconnects when the connection breaks, resumes its
//! session and re-registers its watches.
//!
//! The program is a [`Script`]: either one of this lab's [`Program`]s, or one from another lab. Other labs
//! embed the client as a [part](simnet::Context::part) of a node, which forwards messages and timers to it. A
//! node can have several clients if each has its own [number](Client::numbered).

use crate::error::Error;
use crate::message::{Granted, Handshake, Message};
use crate::node::{Ctx, Output, Timer};
use crate::request::{Change, Event, Request, Response, SavedWatches, SessionId, Zxid};
use crate::workload::Program;
use crate::zk::{Script, Step, Stop, Zk};
use simnet::NodeId;
use std::time::Duration;

/// The low 56 bits of a connection id are a counter. The high 8 bits are the client's number.
const COUNTER_BITS: u32 = 56;
const COUNTER_MASK: u64 = (1 << COUNTER_BITS) - 1;

/// A program that makes this many calls while it is blocked is assumed to retry forever.
const MAX_BLOCKED_CALLS: usize = 1_000;

/// A completed step of the program. Whenever the program can continue, it is rerun from its beginning, and
/// these records supply the results of the calls that it has already made.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(clippy::large_enum_variant, reason = "most records are replies, which are the largest variant")]
enum StepRecord {
    /// A request and its result.
    Answer(Request, Box<Result<Response, Error>>),
    /// A watch event that `wait_for` returned.
    Event(Event),
    /// A pause that has elapsed.
    Paused,
    /// An output that was emitted, and must not be emitted again.
    Emitted(Output),
    /// A write that was sent to the store (the storage node that the lock protects), and must not be sent
    /// again.
    Stored,
    /// The session id that the program's call of `Zk::session` returned.
    Session(SessionId),
}

/// A request that the server has not answered yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Pending {
    /// The request's id.
    xid: i32,
    request: Request,
}

/// A client that maintains a session with one server and runs the program `P` in it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client<P = Program> {
    name: String,
    server: NodeId,
    /// The storage service that locks protect, if the cluster has one.
    store: Option<NodeId>,
    /// The session timeout that the client requests.
    timeout: Duration,
    program: P,
    /// The number of rounds (complete runs of `Script::run`) that the program has finished.
    round: u32,
    /// The completed steps of the current round, in order.
    history: Vec<StepRecord>,
    /// Watch events that the program has not yet consumed with `wait_for`.
    events: Vec<Event>,
    /// The path for which the program is blocked in `wait_for`. It is used only to report why a client is
    /// stuck.
    awaited_path: Option<String>,
    /// The request in flight. The client sends one request at a time.
    pending: Option<Pending>,
    /// Whether the program is blocked in `pause`.
    pausing: bool,
    /// Whether the server has accepted the handshake of the current connection.
    is_open: bool,
    /// Distinguishes this client from other clients on the same node.
    number: u8,
    connection: u64,
    sent: u64,
    received: u64,
    /// The number of requests sent since the client started, including pings.
    pub(crate) messages: u32,
    /// The number of pings sent since the client started.
    pub(crate) pings: u32,
    /// When the client last received a message or began to connect, in microseconds.
    last_contact_us: u64,
    session: Option<Granted>,
    /// The highest zxid (transaction id) in any reply that this client has received.
    seen: Zxid,
    /// The id of the program's latest request.
    xid: i32,
    watches: SavedWatches,
}

impl<P: Script> Client<P> {
    /// Creates a client of `server` that runs `program`, which is passed `name` to identify itself.
    pub fn new(name: String, server: NodeId, store: Option<NodeId>, timeout: Duration, program: P) -> Self {
        Client {
            name,
            server,
            store,
            timeout,
            program,
            round: 0,
            history: Vec::new(),
            events: Vec::new(),
            awaited_path: None,
            pending: None,
            pausing: false,
            is_open: false,
            number: 0,
            connection: 0,
            sent: 0,
            received: 0,
            messages: 0,
            pings: 0,
            last_contact_us: 0,
            session: None,
            seen: 0,
            xid: 0,
            watches: SavedWatches::default(),
        }
    }

    /// Sets the client's number, which must be unique among the clients of one node. The node passes every
    /// message to all of its clients, and each ignores those for other clients' connections.
    pub fn numbered(self, number: u8) -> Self {
        Client { number, ..self }
    }

    /// Abandons the current program and starts `program` in the same session.
    pub fn run(&mut self, program: P, ctx: &mut Ctx<'_>) {
        self.program = program;
        self.round = 0;
        self.reset_round(ctx);
        self.drive(ctx);
    }

    /// Connects to the server. Call this when the node starts.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.connect(ctx);
    }

    /// Opens a new connection. Messages still in flight on the previous connection will be ignored.
    fn connect(&mut self, ctx: &mut Ctx<'_>) {
        // Deriving the id from the clock keeps it unique across restarts of this node.
        let count = ctx.now().as_micros().max((self.connection & COUNTER_MASK) + 1);
        self.connection = (u64::from(self.number) << COUNTER_BITS) | count;
        self.is_open = false;
        self.sent = 0;
        self.received = 0;
        self.last_contact_us = ctx.now().as_micros();
        let handshake = Handshake::new(self.seen, self.timeout, self.session.as_ref());
        ctx.send(self.server, Message::Open { connection: self.connection, address: None, handshake });
        ctx.set_timer(Timer::Check, self.timeout / 3);
    }

    /// Handles one of the client's timers.
    pub fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match timer {
            Timer::Check => self.check(ctx),
            Timer::Resume => self.resume(ctx),
            Timer::Expire | Timer::CleanUp => unreachable!("only servers set {timer:?}"),
        }
    }

    /// Sends a ping, or reconnects if nothing has arrived from the server for 2/3 of the session timeout.
    pub fn check(&mut self, ctx: &mut Ctx<'_>) {
        let silent = Duration::from_micros(ctx.now().as_micros().saturating_sub(self.last_contact_us));
        if silent >= self.timeout * 2 / 3 {
            self.reconnect(ctx);
            return;
        }
        if self.is_open {
            self.pings += 1;
            self.send(0, Request::Ping, ctx);
        }
        ctx.set_timer(Timer::Check, self.timeout / 3);
    }

    /// Abandons the current connection and opens a new one.
    fn reconnect(&mut self, ctx: &mut Ctx<'_>) {
        // A read can simply be resent. A write may already have been applied, so the program gets
        // `ConnectionLoss` and must find out for itself.
        let pending_write = self.pending.take_if(|pending| matches!(pending.request, Request::Write(_)));
        if let Some(write) = pending_write {
            self.history.push(StepRecord::Answer(write.request, Box::new(Err(Error::ConnectionLoss))));
        }
        self.connect(ctx);
    }

    /// Handles a message from the server.
    pub fn receive(&mut self, message: Message, ctx: &mut Ctx<'_>) {
        match message {
            Message::Opened { connection, granted } if connection == self.connection && !self.is_open => {
                self.handle_opened(granted, ctx);
            }
            Message::Answer { connection, place, xid, zxid, result } if connection == self.connection => {
                if !self.accept_in_order(place, ctx) {
                    return;
                }
                self.seen = self.seen.max(zxid);
                self.handle_reply(xid, result, ctx);
            }
            Message::Notify { connection, place, event } if connection == self.connection => {
                if !self.accept_in_order(place, ctx) {
                    return;
                }
                self.watches.fired(&event.path);
                self.events.push(event);
                self.drive(ctx);
            }
            Message::Close { connection } if connection == self.connection => self.reconnect(ctx),
            // The message is a duplicate, or belongs to another connection.
            _ => {}
        }
    }

    /// Returns whether `sequence` is the next expected sequence number, and if so, advances it. A gap means
    /// that a message was lost, so the client reconnects.
    fn accept_in_order(&mut self, sequence: u64, ctx: &mut Ctx<'_>) -> bool {
        if sequence > self.received {
            self.reconnect(ctx);
            return false;
        }
        if sequence < self.received || !self.is_open {
            return false;
        }
        self.received += 1;
        self.last_contact_us = ctx.now().as_micros();
        true
    }

    fn handle_opened(&mut self, granted: Option<Granted>, ctx: &mut Ctx<'_>) {
        self.last_contact_us = ctx.now().as_micros();
        let Some(granted) = granted else {
            // The session has expired, and its ephemeral znodes and watches are gone, so the program restarts
            // its round in a new session.
            ctx.output(Output::Expired);
            self.session = None;
            self.seen = 0;
            self.watches = SavedWatches::default();
            self.reset_round(ctx);
            self.connect(ctx);
            return;
        };

        self.is_open = true;
        self.session = Some(granted);
        if self.watches != SavedWatches::default() {
            let saved = SavedWatches { seen: self.seen, ..self.watches.clone() };
            self.send(0, Request::SetWatches(saved), ctx);
        }
        if let Some(Pending { xid, request }) = self.pending.clone() {
            self.send(xid, request, ctx);
        }
        self.drive(ctx);
    }

    fn reset_round(&mut self, ctx: &mut Ctx<'_>) {
        self.history.clear();
        self.events.clear();
        self.awaited_path = None;
        self.pending = None;
        self.pausing = false;
        ctx.cancel_timer(Timer::Resume);
    }

    fn handle_reply(&mut self, xid: i32, result: Result<Response, Error>, ctx: &mut Ctx<'_>) {
        // Ignore replies that the program is not waiting for, such as those to pings.
        let Some(Pending { request, .. }) = self.pending.take_if(|pending| pending.xid == xid) else {
            return;
        };

        let succeeded = result.is_ok();
        self.watches.note(&request, succeeded);
        let closed = request == Request::Write(Change::CloseSession) && succeeded;
        self.history.push(StepRecord::Answer(request, Box::new(result)));
        if closed {
            // The program has closed its session, so connect again to give it a new one.
            self.session = None;
            self.watches = SavedWatches::default();
            self.events.clear();
            self.connect(ctx);
        } else {
            self.drive(ctx);
        }
    }

    /// Continues the client's program once the time that it passed to `Zk::pause` has elapsed.
    pub fn resume(&mut self, ctx: &mut Ctx<'_>) {
        if self.pausing {
            self.pausing = false;
            self.history.push(StepRecord::Paused);
            self.drive(ctx);
        }
    }

    /// Reruns the client's program from the start of its round, replaying the recorded steps, until it blocks
    /// or ends.
    fn drive(&mut self, ctx: &mut Ctx<'_>) {
        if !self.is_open {
            return;
        }
        let end = loop {
            self.awaited_path = None;
            let program = self.program.clone();
            let name = self.name.clone();
            let round = self.round;
            let mut playback = Playback { client: self, ctx, next_step: 0 };
            match program.run(&name, round, &mut playback) {
                Err(Stop::NotYet) => return,
                // The round is complete, but it was not the last one.
                Ok(false) => {
                    self.round += 1;
                    self.reset_round(ctx);
                }
                Ok(true) => break Output::Done,
                Err(Stop::Error(error)) => break Output::Failed(error),
            }
        };

        // A later event reruns the finished program, so report its end only the first time.
        if !self.history.contains(&StepRecord::Emitted(end.clone())) {
            self.history.push(StepRecord::Emitted(end.clone()));
            ctx.output(end);
        }
    }

    fn send(&mut self, xid: i32, request: Request, ctx: &mut Ctx<'_>) {
        let place = self.sent;
        self.sent += 1;
        self.messages += 1;
        ctx.send(self.server, Message::Ask { connection: self.connection, place, xid, request });
    }

    /// Returns the id of the client's session. The server may already have expired it.
    pub fn session(&self) -> Option<SessionId> {
        self.session.as_ref().map(|granted| granted.session)
    }

    /// Returns the fencing token of the lock that the program holds. While the client has no connection it returns `None`,
    /// because its session may have expired.
    pub(crate) fn held_token(&self) -> Option<Zxid> {
        let mut held = None;
        for step in &self.history {
            match step {
                StepRecord::Emitted(Output::Holds { token, .. }) if self.is_open => held = Some(*token),
                StepRecord::Emitted(Output::Releases { .. }) => held = None,
                _ => {}
            }
        }
        held
    }

    /// Describes what the program is blocked on, or returns `None` if it has finished.
    pub fn waits_for(&self) -> Option<String> {
        if self.history.iter().any(|step| matches!(step, StepRecord::Emitted(Output::Done))) {
            return None;
        }
        let awaited = match &self.pending {
            Some(pending) => format!("the reply to its {} request", pending.request.name()),
            None if self.pausing => "the end of a pause".to_string(),
            None if !self.is_open => "the reply to its handshake".to_string(),
            None => match &self.awaited_path {
                Some(path) if self.watches.contains(path) => format!("its watch on {path} to fire"),
                Some(path) => format!("an event on {path}, but has no watch on it"),
                None => "nothing, because its program has failed".to_string(),
            },
        };
        Some(awaited)
    }

    /// Returns the program that the client is running.
    pub fn program(&self) -> &P {
        &self.program
    }
}

/// The simulator's implementation of the client API, [`Zk`]. Calls that the program made in an earlier run
/// return their recorded results, and the first call without a record is actually performed.
struct Playback<'a, 'b, 'c, P> {
    client: &'a mut Client<P>,
    ctx: &'b mut Ctx<'c>,
    /// The index in `client.history` of the program's next call.
    next_step: usize,
}

impl<P> Playback<'_, '_, '_, P> {
    /// Advances to the next step, and returns its record if it completed in an earlier run.
    fn replay_step(&mut self) -> Option<StepRecord> {
        let step = self.client.history.get(self.next_step).cloned();
        self.next_step += 1;
        assert!(
            self.next_step <= self.client.history.len() + MAX_BLOCKED_CALLS,
            "the recipe made {MAX_BLOCKED_CALLS} more calls after one had returned `Stop::NotYet`; it must return that error to its caller"
        );
        step
    }
}

impl<P: Script> Zk for Playback<'_, '_, '_, P> {
    fn ask(&mut self, request: Request) -> Step<Response> {
        match self.replay_step() {
            Some(StepRecord::Answer(recorded, result)) => {
                assert_eq!(
                    request, recorded,
                    "the recipe is not deterministic: when it was rerun, it sent a different request (left) than before (right)"
                );
                result.map_err(Stop::Error)
            }
            Some(step) => panic!(
                "the recipe is not deterministic: when it was rerun, it sent {request:?} where it had recorded {step:?}"
            ),
            None => {
                if self.client.pending.is_none() {
                    self.client.xid += 1;
                    let xid = self.client.xid;
                    self.client.pending = Some(Pending { xid, request: request.clone() });
                    self.client.send(xid, request, self.ctx);
                }
                Err(Stop::NotYet)
            }
        }
    }

    fn wait_for(&mut self, path: &str) -> Step<Event> {
        if let Some(step) = self.replay_step() {
            let StepRecord::Event(event) = step else {
                panic!(
                    "the recipe is not deterministic: when it was rerun, it waited for {path} where it had recorded {step:?}"
                )
            };
            return Ok(event);
        }
        let Some(index) = self.client.events.iter().position(|event| event.path == path) else {
            self.client.awaited_path = Some(path.to_string());
            return Err(Stop::NotYet);
        };
        let event = self.client.events.remove(index);
        self.client.history.push(StepRecord::Event(event.clone()));
        Ok(event)
    }

    fn pause(&mut self, time: Duration) -> Step<()> {
        if self.replay_step().is_some() {
            return Ok(());
        }
        if !self.client.pausing {
            self.client.pausing = true;
            self.ctx.set_timer(Timer::Resume, time);
        }
        Err(Stop::NotYet)
    }

    fn tell(&mut self, output: Output) {
        if self.replay_step().is_none() {
            self.client.history.push(StepRecord::Emitted(output.clone()));
            self.ctx.output(output);
        }
    }

    fn store(&mut self, token: Zxid) {
        if self.replay_step().is_none() {
            self.client.history.push(StepRecord::Stored);
            if let Some(store) = self.client.store {
                self.ctx.send(store, Message::Store { token });
            }
        }
    }

    fn session(&mut self) -> SessionId {
        if let Some(StepRecord::Session(session)) = self.replay_step() {
            return session;
        }
        let session = self.client.session().unwrap_or(0);
        self.client.history.push(StepRecord::Session(session));
        session
    }
}
