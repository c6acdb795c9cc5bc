//! The TCP sockets of one node that are not connections, and the rules by which sockets share a port.

use super::address::{self, Family};
use super::errors::os_error;
use super::socket_options::Options;
use super::stack::{Key, Owner, Stack};
use super::waiters::Waiters;
use std::collections::VecDeque;
use std::io::{Error, ErrorKind, Result};
use std::net::SocketAddr;

/// The first ephemeral port, as on Linux.
const FIRST_EPHEMERAL_PORT: u16 = 32_768;
/// The largest backlog: Linux's default for `net.core.somaxconn`.
const MAX_BACKLOG: u32 = 4_096;

/// A TCP socket that is not a connection: it is new, bound or listening.
#[derive(Debug)]
pub(super) struct Endpoint {
    pub family: Family,
    /// The local address. Its port is 0 until the socket is bound.
    pub address: SocketAddr,
    pub options: Options,
    pub listener: Option<Listener>,
}

impl Endpoint {
    /// Returns the local address in the form that the program sees.
    pub fn local_address(&self) -> SocketAddr {
        self.family.export(self.address)
    }
}

#[derive(Debug, Default)]
pub(super) struct Listener {
    backlog: usize,
    /// The established connections that the program has not yet accepted.
    pub waiting: VecDeque<Key>,
    pub acceptor: Waiters,
}

impl Listener {
    /// Returns whether new connection requests are ignored. Linux queues one more connection than `backlog`.
    pub fn is_full(&self) -> bool {
        self.waiting.len() > self.backlog
    }
}

impl Stack {
    /// Returns an ephemeral port that is not taken. The first one differs between incarnations, because a
    /// peer may still have a connection to the previous incarnation. As on Linux, consecutive sockets get
    /// different ports, so that one does not receive late replies to the other.
    pub fn ephemeral_port(&self, is_taken: impl Fn(u16) -> bool) -> Option<u16> {
        let count = u64::from(u16::MAX - FIRST_EPHEMERAL_PORT) + 1;
        (0..count)
            .map(|next| FIRST_EPHEMERAL_PORT + (self.number().wrapping_add(next) % count) as u16)
            .find(|port| !is_taken(*port))
    }

    /// Returns `wanted` unless it is taken. If its port is 0, selects an ephemeral port.
    pub fn free_address(
        &self,
        wanted: SocketAddr,
        is_taken: impl Fn(SocketAddr) -> bool,
    ) -> Result<SocketAddr> {
        if wanted.port() != 0 {
            return if is_taken(wanted) { Err(os_error(ErrorKind::AddrInUse)) } else { Ok(wanted) };
        }
        let with_port = |port| SocketAddr::new(wanted.ip(), port);
        match self.ephemeral_port(|port| is_taken(with_port(port))) {
            Some(port) => Ok(with_port(port)),
            None => Err(Error::new(ErrorKind::AddrInUse, "all ports are in use")),
        }
    }

    /// Creates a TCP socket that is not bound.
    pub fn open(&mut self, family: Family, options: Options) -> Key {
        let key = self.next_key();
        self.endpoints.insert(key, Endpoint { family, address: family.wildcard(), options, listener: None });
        key
    }

    pub fn endpoint(&mut self, key: Key) -> &mut Endpoint {
        self.endpoints.get_mut(&key).expect("a socket is not used after its process has ended")
    }

    /// Returns whether a socket other than `key` keeps `key` from using `wanted`. If `may_share` is set,
    /// `SO_REUSEPORT` on both sockets permits sharing, and so does `SO_REUSEADDR` unless the other one listens.
    fn is_taken(&self, key: Key, wanted: SocketAddr, may_share: bool) -> bool {
        let ours = &self.endpoints[&key].options;
        let conflicts = |address, theirs: &Options, is_listening: bool| {
            let both_reuse_port = ours.reuseport && theirs.reuseport;
            let both_reuse_address = ours.reuseaddr && theirs.reuseaddr;
            let is_shared = may_share && (both_reuse_port || (both_reuse_address && !is_listening));
            address::overlap(address, wanted) && !is_shared
        };
        let mut endpoints = self.endpoints.iter().filter(|(other, _)| **other != key);
        let mut connections = self.connections.values().filter(|other| other.tcp.occupies_port());
        endpoints.any(|(_, other)| conflicts(other.address, &other.options, other.listener.is_some()))
            || connections.any(|other| conflicts(other.link.local(self.me), &other.tcp.options, false))
    }

    /// Binds a TCP socket to `wanted`. Port 0 selects a free port.
    pub fn bind(&mut self, now: u64, key: Key, wanted: SocketAddr) -> Result<()> {
        self.remove_expired(now);
        let Endpoint { family, address, .. } = *self.endpoint(key);
        if family != Family::of(wanted) {
            let text = format!("the socket and the address {wanted} have different IP versions");
            return Err(Error::new(ErrorKind::InvalidInput, text));
        }
        let wanted = family.import(wanted)?;
        address::check_local(self.me, wanted.ip())?;
        if address.port() != 0 {
            return Err(Error::new(
                ErrorKind::InvalidInput,
                format!("the socket is already bound to {address}"),
            ));
        }

        let may_share = wanted.port() != 0;
        let address = self.free_address(wanted, |address| self.is_taken(key, address, may_share))?;
        self.endpoint(key).address = address;
        Ok(())
    }

    /// Makes a TCP socket listen. A socket that is not bound gets a free port.
    pub fn listen(&mut self, now: u64, key: Key, backlog: u32) -> Result<()> {
        let address = self.endpoint(key).address;
        if address.port() == 0 {
            self.bind(now, key, address)?;
        } else if self.is_taken(key, address, true) {
            return Err(os_error(ErrorKind::AddrInUse));
        }
        let backlog = backlog.min(MAX_BACKLOG) as usize;
        self.endpoint(key).listener = Some(Listener { backlog, ..Listener::default() });
        Ok(())
    }

    /// Returns the listener that receives a connection request for `to`. A specific address takes precedence
    /// over a wildcard, and the client's port selects among listeners that share a port.
    pub fn listener_for(&self, to: SocketAddr, client_port: u16) -> Option<Key> {
        let listeners = |is_wildcard: bool| {
            self.endpoints.iter().filter(move |(_, Endpoint { address, listener, .. })| {
                listener.is_some()
                    && address.port() == to.port()
                    && address.ip().is_unspecified() == is_wildcard
                    && address::covers(address.ip(), to.ip())
            })
        };
        // A listener on a specific address takes precedence over one on the wildcard address.
        for is_wildcard in [false, true] {
            let count = listeners(is_wildcard).count();
            if count > 0 {
                let (key, _) = listeners(is_wildcard).nth(usize::from(client_port) % count)?;
                return Some(*key);
            }
        }
        None
    }

    pub fn listener(&mut self, key: Key) -> &mut Listener {
        self.endpoint(key).listener.as_mut().expect("a `TcpListener` listens")
    }

    /// Takes the next connection from a listener's backlog. As on Linux, it may already have been reset.
    pub fn accept(&mut self, key: Key) -> Option<Key> {
        let key = self.listener(key).waiting.pop_front()?;
        self.connection(key).owner = Owner::Program;
        Some(key)
    }
}
