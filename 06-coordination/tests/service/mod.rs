//! Helpers for testing a tree, or a single server without a network.
#![allow(dead_code, reason = "each test file uses only some of the helpers")]

pub mod incarnation;
pub mod interleaving;
pub mod model;

use coordination::Message;
use coordination::acl::{Acl, Identity};
use coordination::error::Error;
use coordination::message::{Granted, Handshake};
use coordination::node::Node;
use coordination::request::{Change, Event, EventType, Kind, Operation, Request, Response, SessionId, Stat};
use coordination::server::{Server, Settings};
use coordination::tree::{Applied, Transaction, Tree};
use coordination::znode::Nodes;
use simnet::rule::expect;
use simnet::solo::Sent;
use simnet::{NodeId, Solo, StateMachine};

/// The node that all clients of these tests run on.
pub const CLIENT: NodeId = NodeId(1);

/// Builds an operation that creates a znode with the data "data" and an ACL that allows everything.
pub fn create(path: &str, kind: Kind, sequential: bool) -> Operation {
    let path = path.to_string();
    let data = Some(b"data".to_vec());
    Operation::Create { path, data, acl: Acl::open(), kind, sequential, with_stat: true }
}

/// Builds an operation that creates a persistent, non-sequential znode.
pub fn plain(path: &str) -> Operation {
    create(path, Kind::Persistent, false)
}

/// Builds an operation that creates a persistent znode with null data, whose ACL grants `perms` to everyone.
pub fn granting(path: &str, perms: u32) -> Operation {
    let path = path.to_string();
    let acl = vec![Acl { perms, identity: Identity::new("world", "anyone") }];
    Operation::Create { path, data: None, acl, kind: Kind::Persistent, sequential: false, with_stat: false }
}

pub fn delete(path: &str, version: i32) -> Operation {
    Operation::Delete { path: path.to_string(), version }
}

pub fn set(path: &str, data: &str, version: i32) -> Operation {
    Operation::SetData { path: path.to_string(), data: Some(data.into()), version }
}

/// Builds a transaction of an unauthenticated client at the given time.
pub fn at(time_ms: u64, session: SessionId, change: Change) -> Transaction {
    Transaction { time_ms, session, identities: [].into(), change }
}

/// Applies one operation in session 1, and returns its result.
pub fn apply(tree: &mut Tree, operation: Operation) -> Result<Response, Error> {
    tree.apply(at(0, 1, Change::One(operation))).result
}

/// Returns a tree with one open session, whose id is 1.
pub fn tree() -> Tree {
    let mut tree = Tree::default();
    tree.apply(at(0, 0, Change::OpenSession { timeout_ms: 1_000, password: [7; 16] }));
    tree
}

pub fn close_session(tree: &mut Tree, session: SessionId) -> Applied {
    tree.apply(at(0, session, Change::CloseSession))
}

pub fn stat(tree: &Tree, path: &str) -> Stat {
    tree.nodes()
        .get(path)
        .map(coordination::znode::Znode::stat)
        .unwrap_or_else(|| panic!("{path} is missing"))
}

/// Panics unless the two maps are equal, and then shows the first znode that differs.
#[track_caller]
pub fn expect_same_znodes(rule: &str, expected: &Nodes, got: &Nodes) {
    for (path, _) in expected.iter().chain(got.iter()) {
        expect(format!("{rule}, including {path}"), expected.get(&path), got.get(&path));
    }
}

/// Panics unless the two trees are equal, and then shows the first part that differs.
#[track_caller]
pub fn expect_same_tree(rule: &str, expected: &Tree, got: &Tree) {
    let zxid = |tree: &Tree| format!("last zxid {}", tree.zxid());
    expect(rule, zxid(expected), zxid(got));
    expect_same_znodes(rule, expected.nodes(), got.nodes());
    expect(format!("{rule}, including its sessions"), expected.sessions(), got.sessions());
    expect(rule, expected, got);
}

pub fn event(became: EventType, path: &str) -> Event {
    Event { became, path: path.to_string() }
}

/// A single server, driven by a test that plays the clients. Each client has its own connection id.
pub struct Service {
    pub solo: Solo<Node>,
    /// The next sequence number on each connection.
    next_sequence: std::collections::BTreeMap<u64, u64>,
}

impl Service {
    pub fn start() -> Self {
        Service::with(Settings::default())
    }

    pub fn with(settings: Settings) -> Self {
        let make = move || Node::Server(Box::new(Server::new(settings.clone())));
        Service { solo: Solo::start(NodeId(0), make).0, next_sequence: Default::default() }
    }

    pub fn server(&self) -> &Server {
        let Node::Server(server) = self.solo.process() else { panic!("the node is a server") };
        server
    }

    /// Opens a connection. Returns `None` if the server refuses the session.
    pub fn open(&mut self, connection: u64, handshake: Handshake) -> Option<Granted> {
        self.next_sequence.insert(connection, 0);
        let address = Some("10.0.0.1".to_string());
        let sent = self.solo.receive(CLIENT, Message::Open { connection, address, handshake });
        sent.into_iter().find_map(|sent| match sent.message {
            Message::Opened { granted, .. } => granted,
            _ => None,
        })
    }

    /// Opens a connection with a new session, whose timeout is 4 seconds.
    pub fn session(&mut self, connection: u64) -> Granted {
        let handshake = Handshake { timeout_ms: 4_000, ..Handshake::default() };
        self.open(connection, handshake).expect("a new session is granted")
    }

    /// Sends a request, and returns every message that the server sends in response.
    pub fn ask(&mut self, connection: u64, request: Request) -> Vec<Sent<Message>> {
        let place = self.next_sequence.entry(connection).or_default();
        let ask = Message::Ask { connection, place: *place, xid: *place as i32 + 1, request };
        *place += 1;
        self.solo.receive(CLIENT, ask)
    }

    pub fn write(&mut self, connection: u64, operation: Operation) -> Vec<Sent<Message>> {
        self.ask(connection, Request::Write(Change::One(operation)))
    }
}

/// Returns the result in the last reply among the `sent` messages.
pub fn answer(sent: &[Sent<Message>]) -> Result<Response, Error> {
    let mut answers = sent.iter().filter_map(|sent| match &sent.message {
        Message::Answer { result, .. } => Some(result.clone()),
        _ => None,
    });
    answers.next_back().expect("the server replies to every request")
}

/// Returns the watch events among the `sent` messages, each with the id of its connection.
pub fn events(sent: &[Sent<Message>]) -> Vec<(u64, Event)> {
    let events = sent.iter().filter_map(|sent| match &sent.message {
        Message::Notify { connection, event, .. } => Some((*connection, event.clone())),
        _ => None,
    });
    events.collect()
}

pub fn get(path: &str, watch: bool) -> Request {
    Request::GetData { path: path.to_string(), watch }
}

pub fn exists(path: &str, watch: bool) -> Request {
    Request::Exists { path: path.to_string(), watch }
}

pub fn children(path: &str, watch: bool) -> Request {
    Request::GetChildren { path: path.to_string(), watch, with_stat: false }
}

pub fn me() -> Identity {
    Identity::new("ip", "10.0.0.1")
}
