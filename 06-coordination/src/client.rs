//! A client as a process: a session with a server, and a program that uses it. Given whole.
//!
//! It works as the client libraries of ZooKeeper do: it sends pings, reconnects when the connection breaks, goes on with its session, and sets its
//! watches anew.
//!
//! The program is a [`Script`]: one of this lab's [`Program`]s, or another lab's own. There the client is a [part](simnet::Context::part) of a node, which
//! hands it its messages and alarms. A node that leads one group and follows another has two clients, [numbered](Client::numbered).

use crate::error::Error;
use crate::message::{Granted, Handshake, Message};
use crate::node::{Ctx, Output, Timer};
use crate::request::{Change, Event, Remembered, Request, Response, SessionId, Zxid};
use crate::workload::Program;
use crate::zk::{Script, Step, Stop, Zk};
use simnet::NodeId;
use std::time::Duration;

/// The bits of a connection's number that count. The others are the client's own number.
const COUNT: u64 = u64::MAX >> 8;

/// An earlier step of the program. The program is called again from its beginning, and gets the same results each time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(clippy::large_enum_variant, reason = "nearly all of them are answers, the largest")]
enum Known {
    /// The answer to this request.
    Answer(Request, Box<Result<Response, Error>>),
    /// An event that it has waited for.
    Event(Event),
    /// A pause that is over.
    Paused,
    /// An output.
    Told(Output),
    /// A write to the store has left.
    Stored,
    /// The session that it had.
    Session(SessionId),
}

/// A client.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Client<P = Program> {
    name: String,
    server: NodeId,
    /// The storage service that locks protect.
    store: Option<NodeId>,
    /// How long the session should outlive the client's last message.
    timeout: Duration,
    program: P,
    /// How often the program has ended, and begun again.
    round: u32,
    known: Vec<Known>,
    /// Events that the program has not waited for yet.
    events: Vec<Event>,
    /// The request under way. The client has one at a time.
    asked: Option<(i32, Request)>,
    /// Whether the program waits for a time.
    pausing: bool,
    /// Whether the server has answered the handshake of the connection.
    is_open: bool,
    /// Which of its node's clients this is.
    number: u8,
    connection: u64,
    sent: u64,
    received: u64,
    /// How many requests it has sent in its life.
    pub(crate) messages: u32,
    heard_us: u64,
    session: Option<Granted>,
    seen: Zxid,
    xid: i32,
    watches: Remembered,
}

impl<P: Script> Client<P> {
    /// A client of `server` that runs `program` under this name.
    pub fn new(name: String, server: NodeId, store: Option<NodeId>, timeout: Duration, program: P) -> Self {
        Client {
            name,
            server,
            store,
            timeout,
            program,
            round: 0,
            known: Vec::new(),
            events: Vec::new(),
            asked: None,
            pausing: false,
            is_open: false,
            number: 0,
            connection: 0,
            sent: 0,
            received: 0,
            messages: 0,
            heard_us: 0,
            session: None,
            seen: 0,
            xid: 0,
            watches: Remembered::default(),
        }
    }

    /// Tells the client from others on the same node: each needs a number of its own. The node hands each message to all of them, and each takes what is its own.
    pub fn numbered(self, number: u8) -> Self {
        Client { number, ..self }
    }

    /// Runs another program, in the session that the client has. The earlier one ends where it is.
    pub fn run(&mut self, program: P, ctx: &mut Ctx<'_>) {
        (self.program, self.round) = (program, 0);
        self.begin_again(ctx);
        self.go_on(ctx);
    }

    /// The node starts.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.connect(ctx);
    }

    /// Begins a connection. Messages that were under way by the last one are lost.
    fn connect(&mut self, ctx: &mut Ctx<'_>) {
        // A number that neither an earlier life of this node has used nor another client on it.
        let count = ctx.now().as_micros().max((self.connection & COUNT) + 1);
        self.connection = u64::from(self.number) << COUNT.count_ones() | count;
        (self.is_open, self.sent, self.received) = (false, 0, 0);
        self.heard_us = ctx.now().as_micros();
        let handshake = Handshake::new(self.seen, self.timeout, self.session.as_ref());
        ctx.send(self.server, Message::Open { connection: self.connection, address: None, handshake });
        ctx.set_timer(Timer::Check, self.timeout / 3);
    }

    /// An alarm has gone off.
    pub fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match timer {
            Timer::Check => self.check(ctx),
            Timer::Resume => self.resume(ctx),
            Timer::Expire | Timer::CleanUp => unreachable!("only servers set {timer:?}"),
        }
    }

    /// Sends a ping. When the server has been silent for two thirds of the time-out, it reconnects instead.
    pub fn check(&mut self, ctx: &mut Ctx<'_>) {
        let silent = Duration::from_micros(ctx.now().as_micros().saturating_sub(self.heard_us));
        if silent >= self.timeout * 2 / 3 {
            self.lose(ctx);
            return;
        }
        if self.is_open {
            self.send(0, Request::Ping, ctx);
        }
        ctx.set_timer(Timer::Check, self.timeout / 3);
    }

    /// The connection is lost.
    fn lose(&mut self, ctx: &mut Ctx<'_>) {
        // Reads are sent again. A write may have been carried out or not: the program has to find out.
        if let Some((_, write)) = self.asked.take_if(|(_, request)| matches!(request, Request::Write(_))) {
            self.known.push(Known::Answer(write, Box::new(Err(Error::ConnectionLoss))));
        }
        self.connect(ctx);
    }

    /// A message of the server has come.
    #[allow(clippy::collapsible_match, reason = "to ask for the place of a message changes the client")]
    pub fn receive(&mut self, message: Message, ctx: &mut Ctx<'_>) {
        match message {
            Message::Opened { connection, granted } if connection == self.connection && !self.is_open => {
                self.opened(granted, ctx);
            }
            Message::Answer { connection, place, xid, zxid, result }
                if connection == self.connection && self.is_next(place, ctx) =>
            {
                self.seen = self.seen.max(zxid);
                self.answered(xid, result, ctx);
            }
            Message::Notify { connection, place, event }
                if connection == self.connection && self.is_next(place, ctx) =>
            {
                self.watches.fired(&event.path);
                self.events.push(event);
                self.go_on(ctx);
            }
            Message::Close { connection } if connection == self.connection => self.lose(ctx),
            // It belongs to a connection that was given up.
            _ => {}
        }
    }

    /// Whether a message is the next of its stream. After a gap the client reconnects.
    fn is_next(&mut self, place: u64, ctx: &mut Ctx<'_>) -> bool {
        if place > self.received {
            self.lose(ctx);
        }
        let next = place == self.received && self.is_open;
        if next {
            self.received += 1;
            self.heard_us = ctx.now().as_micros();
        }
        next
    }

    fn opened(&mut self, granted: Option<Granted>, ctx: &mut Ctx<'_>) {
        self.heard_us = ctx.now().as_micros();
        let Some(granted) = granted else {
            // The session has ended, and all that the program has built on it: it begins again.
            ctx.output(Output::Expired);
            (self.session, self.seen) = (None, 0);
            self.watches = Remembered::default();
            self.begin_again(ctx);
            return self.connect(ctx);
        };
        self.is_open = true;
        self.session = Some(granted);
        if self.watches != Remembered::default() {
            let had = Remembered { seen: self.seen, ..self.watches.clone() };
            self.send(0, Request::SetWatches(had), ctx);
        }
        if let Some((xid, request)) = self.asked.clone() {
            self.send(xid, request, ctx);
        }
        self.go_on(ctx);
    }

    fn begin_again(&mut self, ctx: &mut Ctx<'_>) {
        self.known.clear();
        self.events.clear();
        self.asked = None;
        self.pausing = false;
        ctx.cancel_timer(Timer::Resume);
    }

    fn answered(&mut self, xid: i32, result: Result<Response, Error>, ctx: &mut Ctx<'_>) {
        let Some((_, request)) = self.asked.take_if(|(asked, _)| *asked == xid) else { return };
        let there = result.is_ok();
        self.watches.note(&request, there);
        let closed = request == Request::Write(Change::CloseSession) && there;
        self.known.push(Known::Answer(request, Box::new(result)));
        if closed {
            // The program goes on with a new session.
            (self.session, self.watches) = (None, Remembered::default());
            self.events.clear();
            return self.connect(ctx);
        }
        self.go_on(ctx);
    }

    /// A pause of the program is over.
    pub fn resume(&mut self, ctx: &mut Ctx<'_>) {
        if std::mem::take(&mut self.pausing) {
            self.known.push(Known::Paused);
            self.go_on(ctx);
        }
    }

    /// Runs the program as far as it comes.
    fn go_on(&mut self, ctx: &mut Ctx<'_>) {
        if !self.is_open {
            return;
        }
        let end = loop {
            let (program, name, round) = (self.program.clone(), self.name.clone(), self.round);
            let mut playback = Playback { client: self, ctx, place: 0 };
            match program.run(&name, round, &mut playback) {
                Err(Stop::NotYet) => return,
                Ok(false) => {
                    self.round += 1;
                    self.begin_again(ctx);
                }
                Ok(true) => break Output::Done,
                Err(Stop::Error(error)) => break Output::Failed(error),
            }
        };
        if !self.known.contains(&Known::Told(end.clone())) {
            self.known.push(Known::Told(end.clone()));
            ctx.output(end);
        }
    }

    fn send(&mut self, xid: i32, request: Request, ctx: &mut Ctx<'_>) {
        let place = self.sent;
        self.sent += 1;
        self.messages += 1;
        ctx.send(self.server, Message::Ask { connection: self.connection, place, xid, request });
    }

    /// The client's session, as far as it knows.
    pub fn session(&self) -> Option<SessionId> {
        self.session.as_ref().map(|granted| granted.session)
    }

    /// The answer, event or time that the program waits for, in words.
    pub fn waits_for(&self) -> Option<String> {
        if self.known.iter().any(|known| matches!(known, Known::Told(Output::Done))) {
            return None;
        }
        Some(match &self.asked {
            Some((_, request)) => format!("the answer to {}", request.name()),
            None if self.pausing => "the end of a pause".to_string(),
            None if !self.is_open => "a session".to_string(),
            None => "a watch".to_string(),
        })
    }

    /// The client's program.
    pub fn program(&self) -> &P {
        &self.program
    }
}

/// The program's view of its session, from the beginning of the round.
struct Playback<'a, 'b, 'c, P> {
    client: &'a mut Client<P>,
    ctx: &'b mut Ctx<'c>,
    /// How many of the known steps the program has repeated.
    place: usize,
}

impl<P> Playback<'_, '_, '_, P> {
    /// The result that the program got at this place, the last time.
    fn known(&mut self) -> Option<Known> {
        let known = self.client.known.get(self.place).cloned();
        self.place += 1;
        known
    }
}

impl<P: Script> Zk for Playback<'_, '_, '_, P> {
    fn ask(&mut self, request: Request) -> Step<Response> {
        match self.known() {
            Some(Known::Answer(asked, result)) => {
                assert_eq!(
                    request, asked,
                    "a recipe asks the same when it is called again: it may depend on nothing but the answers"
                );
                result.map_err(Stop::Error)
            }
            Some(known) => panic!(
                "a recipe does the same when it is called again: it asked {request:?}, after {known:?}"
            ),
            None => {
                if self.client.asked.is_none() {
                    self.client.xid += 1;
                    let xid = self.client.xid;
                    self.client.asked = Some((xid, request.clone()));
                    self.client.send(xid, request, self.ctx);
                }
                Err(Stop::NotYet)
            }
        }
    }

    fn wait_for(&mut self, path: &str) -> Step<Event> {
        if let Some(known) = self.known() {
            let Known::Event(event) = known else {
                panic!(
                    "a recipe does the same when it is called again: it waited for {path}, after {known:?}"
                )
            };
            return Ok(event);
        }
        let place = self.client.events.iter().position(|event| event.path == path).ok_or(Stop::NotYet)?;
        let event = self.client.events.remove(place);
        self.client.known.push(Known::Event(event.clone()));
        Ok(event)
    }

    fn pause(&mut self, time: Duration) -> Step<()> {
        if self.known().is_some() {
            return Ok(());
        }
        if !std::mem::replace(&mut self.client.pausing, true) {
            self.ctx.set_timer(Timer::Resume, time);
        }
        Err(Stop::NotYet)
    }

    fn tell(&mut self, output: Output) {
        if self.known().is_none() {
            self.client.known.push(Known::Told(output.clone()));
            self.ctx.output(output);
        }
    }

    fn store(&mut self, token: Zxid) {
        if self.known().is_none() {
            self.client.known.push(Known::Stored);
            if let Some(store) = self.client.store {
                self.ctx.send(store, Message::Store { token });
            }
        }
    }

    fn session(&mut self) -> SessionId {
        if let Some(Known::Session(session)) = self.known() {
            return session;
        }
        let session = self.client.session().unwrap_or(0);
        self.client.known.push(Known::Session(session));
        session
    }
}
