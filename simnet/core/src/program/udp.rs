//! The UDP sockets of one node: binding, sending, and the receive queues.

use super::address::{self, Family, Hosts};
use super::errors::{message_too_long, os_error};
use super::packet::{Addresses, Kind, Packet};
use super::socket_options::Options;
use super::stack::{Key, Link, Stack};
use super::waiters::Waiters;
use crate::node::NodeId;
use std::collections::VecDeque;
use std::io::{Error, ErrorKind, Result};
use std::net::{IpAddr, SocketAddr};
use tokio::io::Ready;

/// The size of a receive buffer, in bytes. Datagrams that arrive while it is full are dropped.
const BUFFER_SIZE: usize = 212_992;
/// The buffer space that Linux needs for each datagram in addition to its payload, roughly.
const OVERHEAD: usize = 768;
/// The maximum payload over IPv4 and over IPv6, in bytes.
const MAX_PAYLOAD_V4: usize = 65_507;
const MAX_PAYLOAD_V6: usize = 65_527;

/// The state of one UDP socket.
#[derive(Debug)]
pub(super) struct Udp {
    pub family: Family,
    pub address: SocketAddr,
    /// For a connected socket, the only peer whose datagrams are accepted.
    pub peer: Option<SocketAddr>,
    pub options: Options,
    /// The multicast groups that the socket has joined.
    pub groups: Vec<IpAddr>,
    /// The queued datagrams, each with its sender.
    datagrams: VecDeque<(SocketAddr, Vec<u8>)>,
    queued_bytes: usize,
    /// Whether the peer's port was closed. The next send or receive reports this, once.
    is_refused: bool,
    /// Whether a datagram has arrived since a receive last found the queue empty. tokio reports the socket as
    /// readable until then.
    pub seems_readable: bool,
    pub reader: Waiters,
}

impl Udp {
    /// Returns the readiness that tokio would report for this socket. Sending never blocks.
    pub fn readiness(&self) -> Ready {
        let when = |holds, ready| if holds { ready } else { Ready::EMPTY };
        let is_readable = self.seems_readable || !self.datagrams.is_empty();
        Ready::WRITABLE | when(is_readable, Ready::READABLE) | when(self.is_refused, Ready::ERROR)
    }

    pub fn take_error(&mut self) -> Result<()> {
        if self.is_refused {
            self.is_refused = false;
            Err(os_error(ErrorKind::ConnectionRefused))
        } else {
            Ok(())
        }
    }

    /// Returns the oldest datagram and its sender.
    pub fn peek(&self) -> Option<(SocketAddr, &[u8])> {
        self.datagrams.front().map(|(from, bytes)| (self.family.export(*from), &bytes[..]))
    }

    /// Removes the oldest datagram.
    pub fn consume(&mut self) {
        if let Some((_, bytes)) = self.datagrams.pop_front() {
            self.queued_bytes -= bytes.len() + OVERHEAD;
        }
    }

    fn accepts(&self, from: SocketAddr, to: SocketAddr) -> bool {
        self.address.port() == to.port()
            && address::covers(self.address.ip(), to.ip())
            && self.peer.is_none_or(|peer| peer == from)
    }
}

impl Stack {
    /// Creates a UDP socket that is bound to `wanted`. Port 0 selects a free port.
    pub fn bind_udp(&mut self, wanted: SocketAddr) -> Result<Key> {
        let family = Family::of(wanted);
        let wanted = family.import(wanted)?;
        if !address::is_group(wanted.ip()) {
            address::check_local(self.me, wanted.ip())?;
        }
        let is_taken =
            |wanted| self.udp_sockets.values().any(|other| address::overlap(other.address, wanted));
        let socket = Udp {
            family,
            address: self.free_address(wanted, is_taken)?,
            peer: None,
            options: Options::default(),
            groups: Vec::new(),
            datagrams: VecDeque::new(),
            queued_bytes: 0,
            is_refused: false,
            seems_readable: false,
            reader: Waiters::default(),
        };
        let key = self.next_key();
        self.udp_sockets.insert(key, socket);
        Ok(key)
    }

    pub fn udp(&mut self, key: Key) -> &mut Udp {
        self.udp_sockets.get_mut(&key).expect("a socket is not used after its process has ended")
    }

    /// Returns the receiver and the addresses of a datagram to `to`. Broadcast and multicast datagrams have no
    /// single receiver, and neither have those for an address without a node.
    fn route_udp(&mut self, hosts: &Hosts, key: Key, to: SocketAddr) -> Result<(Option<NodeId>, Addresses)> {
        let me = self.me;
        let socket = self.udp(key);
        let to = socket.family.import(to)?.ip();
        if !address::is_group(to) {
            return hosts.route(me, socket.address.ip(), to);
        }
        if !to.is_multicast() && !socket.options.broadcast {
            return Err(Error::new(
                ErrorKind::PermissionDenied,
                "broadcasting requires `set_broadcast(true)`",
            ));
        }
        let (_, Addresses { from, .. }) = hosts.route(me, socket.address.ip(), address::address(me))?;
        let receiver = if from.is_loopback() { Some(me) } else { None };
        Ok((receiver, Addresses { from, to }))
    }

    /// Connects a UDP socket to `to`. As on Linux, a wildcard socket gets the local address of that route.
    pub fn connect_udp(&mut self, hosts: &Hosts, key: Key, to: SocketAddr) -> Result<()> {
        let (_, addresses) = self.route_udp(hosts, key, to)?;
        let socket = self.udp(key);
        if socket.address.ip().is_unspecified() {
            socket.address = SocketAddr::new(addresses.from, socket.address.port());
        }
        socket.peer = Some(SocketAddr::new(addresses.to, to.port()));
        Ok(())
    }

    /// Queues a datagram for sending. Returns `false` if it is lost, because no node has the address.
    pub fn send_datagram(&mut self, hosts: &Hosts, key: Key, to: SocketAddr, bytes: &[u8]) -> Result<bool> {
        let me = self.me;
        let (receiver, addresses) = self.route_udp(hosts, key, to)?;
        let limit = if addresses.to.is_ipv4() { MAX_PAYLOAD_V4 } else { MAX_PAYLOAD_V6 };
        if bytes.len() > limit {
            return Err(message_too_long());
        }
        if to.port() == 0 {
            return Err(Error::new(ErrorKind::InvalidInput, "a datagram cannot be sent to port 0"));
        }

        let socket = self.udp(key);
        socket.take_error()?;
        let is_group = address::is_group(addresses.to);
        // Only a connected socket learns of a closed port, so other senders need no response.
        let wants_unreachable = !is_group && socket.peer == Some(SocketAddr::new(addresses.to, to.port()));
        let mut packet = Packet::datagram(socket.address.port(), to.port(), bytes.to_vec());
        packet.set_wants_unreachable(wants_unreachable);
        if is_group || receiver == Some(me) {
            packet.addresses = Some(Box::new(addresses));
        }

        let loops_back = !addresses.to.is_multicast() || socket.options.multicast_loop_v4;
        match receiver {
            Some(node) => self.out.push((node, packet)),
            None if !is_group => return Ok(false),
            None => {
                let nodes = hosts.nodes().filter(|node| *node != me || loops_back);
                self.out.extend(nodes.map(|node| (node, packet.clone())));
            }
        }
        Ok(true)
    }

    /// Handles a `Datagram` or an `Unreachable` from `peer`.
    pub fn receive_udp(&mut self, peer: NodeId, packet: Packet) {
        let link = Link::of_incoming(peer, &packet);
        let from = link.remote();
        let to = link.local(self.me);
        if to.ip().is_multicast() && !self.udp_sockets.values().any(|socket| socket.groups.contains(&to.ip()))
        {
            return;
        }
        let Some(socket) = self.udp_sockets.values_mut().find(|socket| socket.accepts(from, to)) else {
            if packet.wants_unreachable() {
                self.out.push((peer, packet.rejection()));
            }
            return;
        };

        let needed_space = packet.bytes.len() + OVERHEAD;
        if packet.kind == Kind::Unreachable {
            // Only a connected socket learns of a closed port.
            socket.is_refused |= socket.peer.is_some();
        } else if socket.queued_bytes + needed_space <= BUFFER_SIZE {
            socket.queued_bytes += needed_space;
            socket.datagrams.push_back((from, packet.bytes));
            socket.seems_readable = true;
        }
        socket.reader.move_to(&mut self.woken);
    }
}
