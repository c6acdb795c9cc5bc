//! The network of one node: its ports, connections and datagrams.

use super::packet::{Kind, Packet};
use super::tcp::Tcp;
use super::waiters::Waiters;
use crate::node::{Names, NodeId};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::io::{Error, ErrorKind, Result};
use std::net::SocketAddr;
use std::task::{Poll, Waker};

/// Connections that the program has not accepted yet, for each port.
const BACKLOG: usize = 1_024;
/// Datagrams that were not received yet, in bytes, for each port: more are lost.
const DATAGRAMS: usize = 212_992;
/// The longest datagram.
pub(super) const LONGEST_DATAGRAM: usize = 65_507;
/// The first port of those that the system gives.
const GIVEN: u16 = 32_768;
/// What is left of a connection answers late packets for so long.
const LINGERS_US: u64 = 60_000_000;

/// A connection or a socket of this node: no later one has the same.
pub(super) type Key = u64;

/// The other node, this node's port, and the other's.
type Link = (NodeId, u16, u16);

#[derive(Debug)]
pub(super) struct Connection {
    pub tcp: Tcp,
    pub link: Link,
    /// The number by which it was asked for.
    asked: u64,
    /// That number with the other end's added, which both ends know: so a packet of an earlier connection belongs to none of today's.
    id: u64,
    pub reader: Waiters,
    pub writer: Waiters,
    /// When the stack looks after it.
    due: Option<u64>,
    /// It is on the list of those that may have something to send.
    is_changed: bool,
    /// A program has it. Otherwise it waits at its port to be accepted.
    is_accepted: bool,
}

impl Connection {
    /// Whether a packet between these ports is of this connection.
    fn has(&self, packet: &Packet) -> bool {
        match packet.kind {
            Kind::Syn | Kind::SynAck => packet.connection == self.asked,
            Kind::Rst => [self.asked, self.id].contains(&packet.connection),
            _ => packet.connection == self.id,
        }
    }

    /// Whether no program has it, or will.
    fn is_left(&self) -> bool {
        self.tcp.is_done() || !self.is_accepted && self.tcp.is_broken()
    }
}

#[derive(Debug, Default)]
struct Listener {
    /// Only programs of this node reach it.
    is_local: bool,
    waiting: VecDeque<Key>,
    acceptor: Waiters,
}

#[derive(Debug, Default)]
pub(super) struct Mailbox {
    is_local: bool,
    /// The only node and port that it hears.
    pub peer: Option<(NodeId, SocketAddr)>,
    /// The datagrams that were not received yet, with their senders' ports.
    datagrams: VecDeque<(NodeId, u16, Vec<u8>)>,
    bytes: usize,
    pub reader: Waiters,
}

impl Mailbox {
    /// The next datagram.
    pub fn take(&mut self) -> Option<(NodeId, u16, Vec<u8>)> {
        let datagram = self.datagrams.pop_front()?;
        self.bytes -= datagram.2.len();
        Some(datagram)
    }

    pub fn is_empty(&self) -> bool {
        self.datagrams.is_empty()
    }

    fn hears(&self, me: NodeId, peer: NodeId, port: u16) -> bool {
        (!self.is_local || peer == me)
            && self.peer.is_none_or(|(node, address)| (node, address.port()) == (peer, port))
    }
}

/// The ports of a node, and all that goes through them.
#[derive(Debug)]
pub(super) struct Stack {
    pub me: NodeId,
    /// Drawn at the start: so a connection is not taken for one of an earlier life.
    pub life: u64,
    keys: Key,
    connections: BTreeMap<Key, Connection>,
    links: BTreeMap<Link, Key>,
    listeners: BTreeMap<u16, Listener>,
    mailboxes: BTreeMap<u16, Mailbox>,
    /// The connections that may have something to send.
    changed: Vec<Key>,
    /// When to look after which connection. The earliest time is right; others may be outdated.
    due: BinaryHeap<Reverse<(u64, Key)>>,
    /// Connections that nobody uses any more, and until when they are kept.
    left: VecDeque<(u64, Key)>,
    /// The tasks that an event has made ready.
    pub woken: Vec<Waker>,
    /// The packets to be sent.
    pub out: Vec<(NodeId, Packet)>,
}

impl Stack {
    pub fn new(me: NodeId, life: u64) -> Self {
        Stack {
            me,
            life,
            keys: 0,
            connections: BTreeMap::new(),
            links: BTreeMap::new(),
            listeners: BTreeMap::new(),
            mailboxes: BTreeMap::new(),
            changed: Vec::new(),
            due: BinaryHeap::new(),
            left: VecDeque::new(),
            woken: Vec::new(),
            out: Vec::new(),
        }
    }

    /// The port `wanted`, or for 0 any that nobody has. The first of these differs from life to life: the other end may still have a connection of
    /// the last one.
    fn free_port(&self, wanted: u16, is_taken: &dyn Fn(&u16) -> bool) -> Result<u16> {
        if wanted != 0 {
            return if is_taken(&wanted) { Err(ErrorKind::AddrInUse.into()) } else { Ok(wanted) };
        }
        let given = u64::from(u16::MAX - GIVEN) + 1;
        let mut ports = (0..given).map(|next| GIVEN + (self.number().wrapping_add(next) % given) as u16);
        ports
            .find(|port| !is_taken(port))
            .ok_or_else(|| Error::new(ErrorKind::AddrInUse, "all ports are in use"))
    }

    /// Asks a node for a connection.
    pub fn connect(&mut self, peer: NodeId, port: u16) -> Result<Key> {
        let is_taken =
            |mine: &u16| self.links.contains_key(&(peer, *mine, port)) || self.listeners.contains_key(mine);
        let mine = self.free_port(0, &is_taken)?;
        let asked = self.number();
        Ok(self.add(Tcp::asking(), (peer, mine, port), asked, asked, true))
    }

    /// A number that no other connection of this node has, in this life or another.
    fn number(&self) -> u64 {
        self.life.wrapping_add(self.keys)
    }

    fn add(&mut self, tcp: Tcp, link: Link, asked: u64, id: u64, is_accepted: bool) -> Key {
        self.keys += 1;
        let key = self.keys;
        let connection = Connection {
            tcp,
            link,
            asked,
            id,
            reader: Waiters::default(),
            writer: Waiters::default(),
            due: None,
            is_changed: false,
            is_accepted,
        };
        self.connections.insert(key, connection);
        self.links.insert(link, key);
        self.touch(key);
        key
    }

    /// The connection that a program has.
    pub fn connection(&mut self, key: Key) -> &mut Connection {
        self.connections.get_mut(&key).expect("a connection is there as long as its stream")
    }

    /// The connection may have something to send at the end of this event.
    pub fn touch(&mut self, key: Key) {
        let connection = self.connections.get_mut(&key).expect("a connection that changes is there");
        if !std::mem::replace(&mut connection.is_changed, true) {
            self.changed.push(key);
        }
    }

    /// Lets older connections send first, whichever changed first.
    pub fn sort_changed(&mut self) {
        self.changed.sort_unstable();
    }

    /// Opens a port for connections; `0` is any.
    pub fn listen(&mut self, port: u16, is_local: bool) -> Result<u16> {
        let port = self.free_port(port, &|port| self.listeners.contains_key(port))?;
        self.listeners.insert(port, Listener { is_local, ..Listener::default() });
        Ok(port)
    }

    /// The next connection to a port; until there is one, `waker` waits for it.
    pub fn accept(&mut self, port: u16, waker: &Waker) -> Poll<Key> {
        let listener = self.listeners.get_mut(&port).expect("a port is open as long as its listener");
        while let Some(key) = listener.waiting.pop_front() {
            // One that broke long ago is gone.
            if let Some(connection) = self.connections.get_mut(&key) {
                connection.is_accepted = true;
                return Poll::Ready(key);
            }
        }
        listener.acceptor.add(waker)
    }

    /// Closes a port, and breaks the connections that nobody has accepted.
    pub fn stop_listening(&mut self, port: u16) {
        for key in self.listeners.remove(&port).into_iter().flat_map(|listener| listener.waiting) {
            if let Some(connection) = self.connections.get_mut(&key) {
                connection.tcp.break_off();
                self.touch(key);
            }
        }
    }

    /// The program has dropped a connection.
    pub fn leave(&mut self, key: Key) {
        let connection = self.connection(key);
        (connection.reader, connection.writer) = Default::default();
        connection.tcp.abandon();
        self.touch(key);
    }

    /// Opens a port for datagrams; `0` is any.
    pub fn bind(&mut self, port: u16, is_local: bool) -> Result<u16> {
        let port = self.free_port(port, &|port| self.mailboxes.contains_key(port))?;
        // The next socket gets another port, as on Linux: late answers to this one do not reach it.
        self.keys += 1;
        self.mailboxes.insert(port, Mailbox { is_local, ..Mailbox::default() });
        Ok(port)
    }

    pub fn mailbox(&mut self, port: u16) -> &mut Mailbox {
        self.mailboxes.get_mut(&port).expect("a port is open as long as its socket")
    }

    /// Sends a datagram.
    pub fn post(&mut self, from: u16, peer: NodeId, to: u16, bytes: Vec<u8>) {
        self.out.push((peer, Packet::datagram(from, to, bytes)));
    }

    pub fn unbind(&mut self, port: u16) {
        self.mailboxes.remove(&port);
    }

    /// A packet has arrived.
    pub fn receive(&mut self, now: u64, peer: NodeId, packet: Packet) {
        if packet.kind == Kind::Datagram {
            return self.receive_datagram(peer, packet);
        }
        let link = (peer, packet.to, packet.from);
        let known = self.links.get(&link).map(|key| (*key, &self.connections[key]));
        let is_same = known.is_some_and(|(_, connection)| connection.has(&packet));
        let is_over = known.is_none_or(|(_, Connection { tcp, .. })| tcp.is_done() || tcp.is_broken());
        match (packet.kind, known.map(|(key, _)| key)) {
            // A restarted server agrees under a new number, so only a refusal of this very packet reaches its connection.
            (Kind::SynAck, Some(key)) if self.connections[&key].tcp.is_broken() => {
                self.out.push((peer, packet.refusal()))
            }
            (_, Some(key)) if is_same => {
                let connection = self.connection(key);
                if packet.kind == Kind::SynAck && connection.tcp.is_asking() {
                    connection.id = connection.asked.wrapping_add(packet.at);
                }
                connection.tcp.receive(now, packet);
                self.settle(key);
            }
            (Kind::Rst, _) => {}
            (Kind::Syn, _) if is_over && self.is_open_to(peer, packet.to) => {
                let id = packet.connection.wrapping_add(self.number());
                self.add(Tcp::agreeing(), link, packet.connection, id, false);
            }
            // The other node has started anew and uses the port again. It answers that the old connection is gone, and this one follows.
            (Kind::Syn, Some(key)) if !is_over => {
                self.connection(key).tcp.remind();
                self.touch(key);
            }
            _ => self.out.push((peer, packet.refusal())),
        }
    }

    /// Whether a node may connect to this port.
    fn is_open_to(&self, peer: NodeId, port: u16) -> bool {
        self.listeners.get(&port).is_some_and(|listener| {
            (!listener.is_local || peer == self.me) && listener.waiting.len() < BACKLOG
        })
    }

    /// Wakes whoever waits for what has happened to a connection.
    fn settle(&mut self, key: Key) {
        let connection = self.connections.get_mut(&key).expect("a connection that changes is there");
        let tcp = &connection.tcp;
        if tcp.is_readable() {
            connection.reader.wake(&mut self.woken);
        }
        if tcp.is_writable() {
            connection.writer.wake(&mut self.woken);
        }
        if !connection.is_accepted && tcp.is_open() {
            let port = connection.link.1;
            match self.listeners.get_mut(&port) {
                Some(listener) if !listener.waiting.contains(&key) => {
                    listener.waiting.push_back(key);
                    listener.acceptor.wake(&mut self.woken);
                }
                Some(_) => {}
                None => connection.tcp.break_off(),
            }
        }
        self.touch(key);
    }

    fn receive_datagram(&mut self, peer: NodeId, packet: Packet) {
        let Some(mailbox) = self.mailboxes.get_mut(&packet.to) else { return };
        if !mailbox.hears(self.me, peer, packet.from) || mailbox.bytes + packet.bytes.len() > DATAGRAMS {
            return;
        }
        mailbox.bytes += packet.bytes.len();
        mailbox.datagrams.push_back((peer, packet.from, packet.bytes));
        mailbox.reader.wake(&mut self.woken);
    }

    /// When [`alarm`](Stack::alarm) wants to be called.
    pub fn due(&self) -> Option<u64> {
        self.due.peek().map(|Reverse((at, _))| *at)
    }

    /// Time has passed.
    pub fn alarm(&mut self, now: u64) {
        while let Some(Reverse((at, key))) = self.due.peek().copied().filter(|Reverse((at, _))| *at <= now) {
            self.due.pop();
            if let Some(connection) = self.connections.get_mut(&key).filter(|known| known.due == Some(at)) {
                connection.due = None;
                connection.tcp.alarm(now);
                self.settle(key);
            }
        }
    }

    /// Sends what connections have to send.
    pub fn send(&mut self, now: u64) {
        let mut changed = std::mem::take(&mut self.changed);
        for key in changed.drain(..) {
            let connection = self.connections.get_mut(&key).expect("a connection that changes is there");
            connection.is_changed = false;
            let Connection { link: (peer, from, to), asked, id, .. } = *connection;
            let out = &mut self.out;
            connection.tcp.send(now, |tcp, kind, at, bytes| {
                let (ack, window) = tcp.answer();
                let (connection, at) = match kind {
                    Kind::Syn => (asked, at),
                    Kind::SynAck => (asked, id.wrapping_sub(asked)),
                    _ => (id, at),
                };
                out.push((peer, Packet { kind, from, to, window, connection, at, ack, bytes }));
            });
            if let Some(at) = connection.tcp.due()
                && connection.due.is_none_or(|due| at < due)
            {
                connection.due = Some(at);
                self.due.push(Reverse((at, key)));
            }
            if connection.is_left() {
                self.left.push_back((now + LINGERS_US, key));
            }
        }
        self.changed = changed;
        while let Some((_, key)) = self.left.front().copied().filter(|(until, _)| *until <= now) {
            self.left.pop_front();
            // A program may have accepted it since.
            if let Some(connection) = self.connections.get(&key).filter(|connection| connection.is_left()) {
                if self.links.get(&connection.link) == Some(&key) {
                    self.links.remove(&connection.link);
                }
                self.connections.remove(&key);
            }
        }
    }

    /// What tasks wait for at this node's ports, in words.
    pub fn waits(&self, names: &Names) -> Vec<String> {
        let mut what = Vec::new();
        for Connection { link: (peer, _, port), reader, writer, tcp, .. } in self.connections.values() {
            let peer = format!("{}:{port}", names.of(*peer));
            match (reader.any(), writer.any()) {
                (_, true) if tcp.is_asking() => what.push(format!("a connection to {peer}")),
                (_, true) => what.push(format!("room for more bytes to {peer}")),
                (true, false) => what.push(format!("bytes from {peer}")),
                (false, false) => {}
            }
        }
        let ports = self.listeners.iter().filter(|(_, listener)| listener.acceptor.any());
        what.extend(ports.map(|(port, _)| format!("connections to its port {port}")));
        let ports = self.mailboxes.iter().filter(|(_, mailbox)| mailbox.reader.any());
        what.extend(ports.map(|(port, _)| format!("datagrams to its port {port}")));
        what
    }
}
