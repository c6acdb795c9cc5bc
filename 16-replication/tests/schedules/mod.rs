//! Runs the student's clients and replicas step by step. Nothing happens unless the test asks for it.
//!
//! Clients and replicas are numbered from 1, as their names `c1` and `r1` are.

#![allow(dead_code, reason = "each test file uses only some of these functions")]

pub mod properties;
pub mod random;

use replication::abd::AbdClient;
use replication::client::Client;
use replication::history::{self, Key, Operation, Value};
use replication::message::{Message, OperationId, Request, Response, Tag, Version};
use replication::node::{Ctx, Node};
use replication::quorum::QuorumClient;
use replication::rules::{Model, RESPONSE, UNIQUE_TAGS};
use replication::schedule::Step;
use simnet::random::Purpose;
use simnet::storage::Disk;
use simnet::{DiskOutcome, Effect, Judgement, NodeId, Random, Solo, Time, Violation};
use std::collections::BTreeMap;
use std::fmt;

/// The number of clients in every run.
pub const CLIENTS: u32 = 4;

pub const C1: u32 = 1;
pub const C2: u32 = 2;
pub const C3: u32 = 3;
pub const C4: u32 = 4;

pub const R1: u32 = 1;
pub const R2: u32 = 2;
pub const R3: u32 = 3;
pub const R4: u32 = 4;
pub const R5: u32 = 5;

pub const COMPLETES: &str = "an operation completes within its round trips once a quorum replies";

pub fn read(key: Key) -> Request {
    Request::Read { key }
}

pub fn write(key: Key, value: Value) -> Request {
    Request::Write { key, value }
}

/// The store under test, and its size.
#[derive(Clone, Copy)]
pub enum Store {
    Quorum { replicas: u32, read_quorum: u32, write_quorum: u32 },
    Abd { replicas: u32 },
}

impl Store {
    pub fn replicas(self) -> Vec<u32> {
        let (Store::Quorum { replicas, .. } | Store::Abd { replicas }) = self;
        (1..=replicas).collect()
    }

    /// Returns the number of replicas that each round trip of `request` needs.
    pub fn quorum(self, request: Request) -> usize {
        match (self, request) {
            (Store::Quorum { read_quorum, .. }, Request::Read { .. }) => read_quorum as usize,
            (Store::Quorum { write_quorum, .. }, Request::Write { .. }) => write_quorum as usize,
            (Store::Abd { replicas }, _) => replicas as usize / 2 + 1,
        }
    }

    /// Returns the maximum number of round trips of an operation.
    pub fn round_trips(self) -> u32 {
        match self {
            Store::Quorum { .. } => 1,
            Store::Abd { .. } => 2,
        }
    }

    /// Returns all sets of replicas that are just large enough for `request`.
    pub fn quorums(self, request: Request) -> Vec<Vec<u32>> {
        let replicas = self.replicas();
        let masks =
            (0..1_u32 << replicas.len()).filter(|mask| mask.count_ones() as usize == self.quorum(request));
        let members =
            |mask: u32| replicas.iter().copied().filter(|replica| mask >> (replica - 1) & 1 == 1).collect();
        masks.map(members).collect()
    }

    fn client(self) -> Box<dyn Client> {
        let ids = self.replicas().into_iter().map(|replica| NodeId(replica - 1)).collect();
        match self {
            Store::Quorum { read_quorum, write_quorum, .. } => {
                Box::new(QuorumClient::new(ids, read_quorum as usize, write_quorum as usize))
            }
            Store::Abd { .. } => Box::new(AbdClient::new(ids)),
        }
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Store::Quorum { replicas, read_quorum, write_quorum } => {
                write!(f, "N = {replicas}, R = {read_quorum}, W = {write_quorum}")
            }
            Store::Abd { replicas } => write!(f, "N = {replicas}"),
        }
    }
}

/// A message between a client and a replica, in either direction.
#[derive(Clone)]
struct Packet {
    client: u32,
    replica: u32,
    message: Message,
}

impl Packet {
    fn is_reply(&self) -> bool {
        matches!(self.message, Message::Value { .. } | Message::Stored { .. })
    }
}

/// One line of a failure report.
enum Event {
    Delivered(Packet),
    Other(String),
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Packet { client, replica, message } = match self {
            Event::Delivered(packet) => packet,
            Event::Other(text) => return f.write_str(text),
        };
        match message {
            Message::Query { id, key } => write!(f, "  c{client}→r{replica} Query #{} {key}", id.0),
            Message::Value { id, version } => write!(f, "  r{replica}→c{client} Value #{} {version}", id.0),
            Message::Store { id, key, version } => {
                write!(f, "  c{client}→r{replica} Store #{} {key} = {version}", id.0)
            }
            Message::Stored { id } => write!(f, "  r{replica}→c{client} Stored #{}", id.0),
            other => write!(f, "  c{client}→r{replica} {other:?}"),
        }
    }
}

struct ClientNode {
    client: Box<dyn Client>,
    disk: Disk,
    /// The time that a wrong clock shows.
    stopped_clock: Option<u64>,
    in_progress: Option<Invocation>,
    /// The response to the latest operation.
    response: Option<Response>,
    /// The compare-and-swap whose read is in progress.
    swap: Option<Swap>,
}

#[derive(Clone, Copy)]
struct Invocation {
    request: Request,
    start: u64,
}

#[derive(Clone, Copy)]
struct Swap {
    expected: Value,
    write: Request,
}

/// A cluster, with the messages in flight and the history so far.
pub struct Run {
    pub store: Store,
    clients: BTreeMap<u32, ClientNode>,
    replicas: BTreeMap<u32, Solo<Node>>,
    random: Random,
    /// The correct time, in microseconds.
    now: u64,
    in_flight: Vec<Packet>,
    delivered: Vec<Packet>,
    history: Vec<Operation>,
    /// The value of every tag that a client has sent.
    values: BTreeMap<(Key, Tag), Value>,
    log: Vec<Event>,
    violation: Option<Violation>,
}

impl Run {
    pub fn new(store: Store) -> Self {
        let mut clients = BTreeMap::new();
        for number in 1..=CLIENTS {
            let node = ClientNode {
                client: store.client(),
                disk: Disk::default(),
                stopped_clock: None,
                in_progress: None,
                response: None,
                swap: None,
            };
            clients.insert(number, node);
        }
        let mut replicas = BTreeMap::new();
        for number in store.replicas() {
            replicas.insert(number, Solo::start(NodeId(number - 1), Node::replica).0);
        }
        Run {
            store,
            clients,
            replicas,
            random: Random::new(0, Purpose::Workload),
            now: 0,
            in_flight: Vec::new(),
            delivered: Vec::new(),
            history: Vec::new(),
            values: BTreeMap::new(),
            log: Vec::new(),
            violation: None,
        }
    }

    /// Executes a student's schedule.
    pub fn play(&mut self, steps: &[Step]) {
        for &step in steps {
            let (client, replica) = match step {
                Step::Exchange { client, replica } => (client, replica),
                Step::Read { client, .. } | Step::Write { client, .. } | Step::Swap { client, .. } => {
                    (client, 1)
                }
            };
            let exist = (1..=3).contains(&client) && (1..=3).contains(&replica);
            simnet::rule::expect_that("a schedule names existing nodes", "numbers from 1 to 3", exist, step);

            match step {
                Step::Read { key, .. } => self.invoke(client, read(key)),
                Step::Write { key, value, .. } => self.invoke(client, write(key, value)),
                Step::Swap { key, expected, new, .. } => {
                    self.invoke(client, read(key));
                    self.node(client).swap = Some(Swap { expected, write: write(key, new) });
                }
                Step::Exchange { .. } => self.exchange(client, &[replica]),
            }
        }
    }

    /// Starts an operation, and abandons the one in progress.
    pub fn invoke(&mut self, client: u32, request: Request) {
        self.now += 1;
        let start = self.now;
        // Multiplication modulo a prime gives IDs that are unique, but not increasing.
        let id = OperationId(start * 37_997 % 100_003);
        self.log.push(Event::Other(format!("c{client} invokes {request} as #{}", id.0)));
        if let Request::Write { key, value } = request {
            self.history.push(Operation::pending_write(client, key, value, start));
        }

        let node = self.node(client);
        node.in_progress = Some(Invocation { request, start });
        node.response = None;
        node.swap = None;
        self.call(client, |client, ctx| {
            client.invoke(id, request, ctx);
            None
        });
    }

    /// Performs one round trip between `client` and each of `replicas`, one after another.
    pub fn exchange(&mut self, client: u32, replicas: &[u32]) {
        for &replica in replicas {
            self.deliver_requests(client, &[replica]);
            self.deliver_all(|packet| packet.client == client && packet.replica == replica);
        }
    }

    /// Delivers the messages from `client` to `replicas`. The replies stay in flight.
    pub fn deliver_requests(&mut self, client: u32, replicas: &[u32]) {
        self.deliver_all(|packet| {
            packet.client == client && replicas.contains(&packet.replica) && !packet.is_reply()
        });
    }

    /// Delivers all replies that have ever been sent to `client`, whether or not they have arrived before.
    pub fn repeat_replies(&mut self, client: u32) {
        let mut replies = self.delivered.clone();
        replies.retain(|packet| packet.client == client && packet.is_reply());
        for packet in replies {
            self.handle(packet);
        }
        self.deliver_all(|packet| packet.client == client && packet.is_reply());
    }

    /// Drops all messages to and from `client`.
    pub fn lose(&mut self, client: u32) {
        self.log.push(Event::Other(format!("the messages in flight to and from c{client} are lost")));
        self.in_flight.retain(|packet| packet.client != client);
    }

    /// Calls `tick`, if `client` has an operation in progress.
    pub fn tick(&mut self, client: u32) {
        if self.is_busy(client) {
            self.now += 1;
            self.log.push(Event::Other(format!("c{client} ticks")));
            self.call(client, |client, ctx| {
                client.tick(ctx);
                None
            });
        }
    }

    pub fn restart_client(&mut self, client: u32) {
        self.log.push(Event::Other(format!("c{client} crashes and restarts")));
        let node = self.clients.get_mut(&client).expect("the client exists");
        node.client = self.store.client();
        node.disk.crash(DiskOutcome::LoseUnsynced, &mut self.random);
        node.in_progress = None;
        node.response = None;
    }

    pub fn restart_replica(&mut self, replica: u32) {
        self.log.push(Event::Other(format!("r{replica} crashes and restarts")));
        self.replica(replica).crash_and_restart(DiskOutcome::LoseUnsynced);
    }

    /// Makes the clock of `client` show `micros` from now on.
    pub fn stop_clock(&mut self, client: u32, micros: u64) {
        self.log.push(Event::Other(format!("c{client}'s clock is stuck at {micros} µs")));
        self.node(client).stopped_clock = Some(micros);
    }

    /// Stores `version` on `replicas`, as an unfinished write of another client would.
    pub fn preload(&mut self, replicas: &[u32], key: Key, version: Version) {
        for &replica in replicas {
            self.log.push(Event::Other(format!("r{replica} has {key} = {version}")));
            let outsider = self.client_id(CLIENTS + 1);
            self.replica(replica).receive(outsider, Message::Store { id: OperationId(1), key, version });
        }
        self.history.push(Operation::pending_write(CLIENTS + 1, key, version.value, self.now));
    }

    /// Exchanges messages with `replicas` until the operation of `client` completes, which it must.
    pub fn complete(&mut self, client: u32, replicas: &[u32]) {
        for _ in 0..self.store.round_trips() {
            if self.is_busy(client) {
                self.exchange(client, replicas);
            }
        }
        if self.is_busy(client) {
            self.violate(COMPLETES, format!("a response at c{client}"), "no response".to_owned());
        }
    }

    /// Invokes `request`, and completes it with `replicas`.
    pub fn perform(&mut self, client: u32, request: Request, replicas: &[u32]) {
        self.invoke(client, request);
        self.complete(client, replicas);
    }

    pub fn is_busy(&self, client: u32) -> bool {
        self.clients[&client].in_progress.is_some()
    }

    pub fn history(&self) -> &[Operation] {
        &self.history
    }

    /// Returns the versions in the `Store`s that are in flight from `client`.
    pub fn stores_in_flight(&self, client: u32) -> Vec<Version> {
        let mut versions = Vec::new();
        for packet in &self.in_flight {
            if let Message::Store { version, .. } = packet.message
                && packet.client == client
            {
                versions.push(version);
            }
        }
        versions
    }

    /// Returns the version of `key` that `replica` reports.
    pub fn version_at(&mut self, replica: u32, key: Key) -> Option<Version> {
        let outsider = self.client_id(CLIENTS + 1);
        let replies = self.replica(replica).receive(outsider, Message::Query { id: OperationId(1), key });
        replies.into_iter().find_map(|sent| match sent.message {
            Message::Value { version, .. } => Some(version),
            _ => None,
        })
    }

    /// Panics if `got` differs from `expected`, or if an invariant has been violated before.
    #[track_caller]
    pub fn expect<T: fmt::Debug + PartialEq>(&mut self, rule: &str, expected: T, got: T) {
        if got != expected {
            self.violate(rule, format!("{expected:?}"), format!("{got:?}"));
        }
        self.expect_no_violation();
    }

    /// Panics unless the latest operation of `client` has this response. `None` means that it is in progress.
    #[track_caller]
    pub fn expect_response(&mut self, rule: &str, client: u32, expected: Option<Response>) {
        self.expect(rule, expected, self.clients[&client].response);
    }

    /// Panics unless the history belongs to `model`.
    #[track_caller]
    pub fn expect_model(&mut self, model: Model) {
        self.check(model);
        self.expect_no_violation();
    }

    /// Panics with a violation of `rule` that draws the history.
    #[track_caller]
    pub fn fail(&mut self, rule: &str, expected: &str) {
        self.violate(rule, expected.to_owned(), format!("this history\n{}", history::draw(&self.history)));
        self.expect_no_violation();
    }

    #[track_caller]
    fn expect_no_violation(&self) {
        if let Some(violation) = &self.violation {
            panic!("{violation}");
        }
    }

    fn check(&mut self, model: Model) {
        match model.check(&self.history) {
            Judgement::Held => {}
            Judgement::Broken(Violation { rule, expected, got }) => self.violate(&rule, expected, got),
            Judgement::Unknown(why) => panic!("could not check {why}"),
        }
    }

    /// Records the first violation, with the steps that have led to it.
    fn violate(&mut self, rule: &str, expected: String, got: String) {
        if self.violation.is_none() {
            let steps: Vec<String> = self.log.iter().map(|event| format!("  {event}")).collect();
            let got =
                format!("{}\nafter these steps, with {}:\n{}", got.trim_end(), self.store, steps.join("\n"));
            self.violation = Some(Violation::new(rule, expected, got));
        }
    }

    fn node(&mut self, client: u32) -> &mut ClientNode {
        self.clients.get_mut(&client).expect("the client exists")
    }

    fn replica(&mut self, replica: u32) -> &mut Solo<Node> {
        self.replicas.get_mut(&replica).expect("the replica exists")
    }

    fn client_id(&self, client: u32) -> NodeId {
        NodeId(self.replicas.len() as u32 + client - 1)
    }

    /// Delivers the selected messages that are in flight now, oldest first.
    fn deliver_all(&mut self, is_selected: impl Fn(&Packet) -> bool) {
        let packets: Vec<Packet> = self.in_flight.extract_if(.., |packet| is_selected(packet)).collect();
        for packet in packets {
            self.deliver(packet);
        }
    }

    fn deliver(&mut self, packet: Packet) {
        self.delivered.push(packet.clone());
        self.handle(packet);
    }

    fn handle(&mut self, packet: Packet) {
        self.log.push(Event::Delivered(packet.clone()));
        let Packet { client, replica, message } = packet;
        let from = NodeId(replica - 1);
        match message {
            Message::Value { id, version } => {
                self.call(client, |client, ctx| client.on_value(from, id, version, ctx))
            }
            Message::Stored { id } => self.call(client, |client, ctx| client.on_stored(from, id, ctx)),
            request => {
                let client_id = self.client_id(client);
                for sent in self.replica(replica).receive(client_id, request) {
                    if sent.to == client_id {
                        self.in_flight.push(Packet { client, replica, message: sent.message });
                    }
                }
            }
        }
    }

    /// Calls a method of a client, and executes its effects.
    fn call(&mut self, client: u32, method: impl FnOnce(&mut dyn Client, &mut Ctx<'_>) -> Option<Response>) {
        let id = self.client_id(client);
        let node = self.clients.get_mut(&client).expect("the client exists");
        let now = Time(node.stopped_clock.unwrap_or(self.now));
        let mut effects = Vec::new();
        let mut ctx = Ctx::new(id, now, &mut self.random, &mut node.disk.contents, &mut effects);
        let response = method(&mut *node.client, &mut ctx);

        for effect in effects {
            let disk = &mut self.node(client).disk;
            match effect {
                Effect::Write(write) => disk.write(*write),
                Effect::Sync => disk.synced(disk.sync_point()),
                Effect::Send { to, message } => self.send(Packet { client, replica: to.0 + 1, message }),
                _ => {}
            }
        }
        if let Some(response) = response {
            self.respond(client, response);
        }
    }

    fn send(&mut self, packet: Packet) {
        if let Message::Store { key, version, .. } = packet.message {
            let value = *self.values.entry((key, version.tag)).or_insert(version.value);
            if value != version.value {
                let earlier = Version { value, ..version };
                let expected = format!("a new tag, because an earlier Store for {key} had {earlier}");
                self.violate(UNIQUE_TAGS, expected, format!("c{} sends a Store of {version}", packet.client));
            }
        }
        if self.replicas.contains_key(&packet.replica) {
            self.in_flight.push(packet);
        }
    }

    fn respond(&mut self, client: u32, response: Response) {
        self.now += 1;
        self.log.push(Event::Other(format!("c{client} returns {response:?}")));
        self.node(client).response = Some(response);
        let Some(Invocation { request, start }) = self.node(client).in_progress.take() else {
            let expected = format!("None, because c{client} has no operation in progress");
            self.violate(RESPONSE, expected, format!("{response:?}"));
            return;
        };

        match (request, response) {
            (Request::Read { key }, Response::Value(value)) => {
                self.history.push(Operation::read(client, key, value, start..self.now));
                if let Some(swap) = self.node(client).swap.take()
                    && value == swap.expected
                {
                    self.invoke(client, swap.write);
                }
            }
            (Request::Write { .. }, Response::Written) => {
                let write =
                    self.history.iter_mut().find(|write| write.session == client && write.start == start);
                write.expect("the write was recorded at its invocation").end = Some(self.now);
            }
            _ => self.violate(RESPONSE, format!("a response to {request}"), format!("{response:?}")),
        }
    }
}
