//! Name resolution and routing. A node's name is its host name, and nodes have consecutive IPv4 addresses from
//! 10.0.0.1. Each node also has the loopback addresses 127.0.0.0/8 and `::1`.

use super::current_node;
use super::pacing::pace;
use super::packet::Addresses;
use crate::node::{Name, NodeId};
use std::collections::BTreeMap;
use std::io::{Error, ErrorKind, Result};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};

/// 10.0.0.1, the address of the first node.
const FIRST_ADDRESS: u32 = 0x0A00_0001;

/// Maps host names to nodes, like `/etc/hosts`.
#[derive(Clone, Debug, Default)]
pub(super) struct Hosts(BTreeMap<Name, NodeId>);

impl Hosts {
    pub fn add(&mut self, name: Name, node: NodeId) {
        self.0.insert(name, node);
    }

    /// Resolves an IP address literal, a node's name or `localhost`.
    pub fn find(&self, host: &str) -> Result<IpAddr> {
        if let Ok(address) = host.parse() {
            return Ok(address);
        }
        match self.0.get(host) {
            Some(node) => Ok(address(*node)),
            None if host == "localhost" => Ok(Ipv4Addr::LOCALHOST.into()),
            None => {
                let names: Vec<&str> = self.0.keys().take(10).map(|name| &**name).collect();
                let more = if self.0.len() > names.len() { " …" } else { "" };
                let text = format!("unknown host `{host}`; the nodes are {}{more}", names.join(" "));
                Err(Error::new(ErrorKind::NotFound, text))
            }
        }
    }

    /// Returns all nodes, in order of their addresses.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.0.len() as u32).map(NodeId)
    }

    /// Returns the node that has `address`, if any. Loopback addresses refer to `me`.
    fn node_at(&self, address: IpAddr, me: NodeId) -> Option<NodeId> {
        let index = match address {
            _ if address.is_loopback() => return Some(me),
            IpAddr::V4(address) => u32::from(address).checked_sub(FIRST_ADDRESS)?,
            IpAddr::V6(_) => return None,
        };
        if (index as usize) < self.0.len() { Some(NodeId(index)) } else { None }
    }

    /// Returns the node, if there is one, that receives what a socket of `me`, bound to `bound`, sends to `to`,
    /// and the addresses that its packets have. A wildcard destination means this node, as on Linux.
    pub fn route(&self, me: NodeId, bound: IpAddr, to: IpAddr) -> Result<(Option<NodeId>, Addresses)> {
        let loopback = if to.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() };
        let bound = if bound.is_unspecified() || is_group(bound) { None } else { Some(bound) };
        if let Some(bound) = bound
            && bound.is_ipv4() != to.is_ipv4()
        {
            let text = format!("a socket bound to {bound} cannot reach {to}, which has another IP version");
            return Err(Error::new(ErrorKind::NetworkUnreachable, text));
        }

        let to = if to.is_unspecified() { bound.unwrap_or(loopback) } else { to };
        let node = self.node_at(to, me);
        if node.is_none() && to.is_ipv6() {
            return Err(no_node(to));
        }

        let from = match bound {
            Some(bound) => bound,
            None if to.is_loopback() => loopback,
            None => address(me),
        };
        if node != Some(me) && from.is_loopback() {
            let text = format!("a socket bound to {from} cannot reach {to}; bind it to 0.0.0.0");
            return Err(Error::new(ErrorKind::InvalidInput, text));
        }
        Ok((node, Addresses { from, to }))
    }
}

/// Returns the error for an address that no node has.
pub(super) fn no_node(address: IpAddr) -> Error {
    let text = format!("no node has the address {address}; a simulated program cannot reach real hosts");
    Error::new(ErrorKind::HostUnreachable, text)
}

/// Returns the IP address at which other nodes reach `node`.
pub(super) fn address(node: NodeId) -> IpAddr {
    Ipv4Addr::from(FIRST_ADDRESS + node.0).into()
}

/// Returns whether `address` is the broadcast address or an IPv4 multicast address.
pub(super) fn is_group(address: IpAddr) -> bool {
    matches!(address, IpAddr::V4(address) if address.is_broadcast() || address.is_multicast())
}

/// Checks that the node `me` can bind a socket to `wanted`.
pub(super) fn check_local(me: NodeId, wanted: IpAddr) -> Result<()> {
    if wanted.is_loopback() || wanted.is_unspecified() || wanted == address(me) {
        return Ok(());
    }
    let text = format!("{wanted} is not an address of this node; expected 0.0.0.0 or {}", address(me));
    Err(Error::new(ErrorKind::AddrNotAvailable, text))
}

/// Returns whether a socket bound to `bound` receives packets for `to`. The IPv6 wildcard includes IPv4.
pub(super) fn covers(bound: IpAddr, to: IpAddr) -> bool {
    let is_matching_wildcard = bound.is_unspecified() && (bound.is_ipv6() || to.is_ipv4());
    bound == to || is_matching_wildcard
}

/// Returns whether two sockets with these addresses would compete for some packets.
pub(super) fn overlap(a: SocketAddr, b: SocketAddr) -> bool {
    a.port() == b.port() && (covers(a.ip(), b.ip()) || covers(b.ip(), a.ip()))
}

/// The address family of a socket. An IPv6 socket sees IPv4 addresses as `::ffff:a.b.c.d`, whereas the network
/// stack always stores them as IPv4 addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Family {
    V4,
    V6,
}

impl Family {
    pub fn of(address: SocketAddr) -> Self {
        if address.is_ipv4() { Family::V4 } else { Family::V6 }
    }

    /// Returns the address of a socket that is not bound.
    pub fn wildcard(self) -> SocketAddr {
        match self {
            Family::V4 => (Ipv4Addr::UNSPECIFIED, 0).into(),
            Family::V6 => (Ipv6Addr::UNSPECIFIED, 0).into(),
        }
    }

    /// Converts an address that a program passes to a socket of this family to the stack's form.
    pub fn import(self, address: SocketAddr) -> Result<SocketAddr> {
        if self == Family::V4 && address.is_ipv6() {
            let text = format!("an IPv4 socket cannot use the IPv6 address {address}");
            return Err(Error::new(ErrorKind::InvalidInput, text));
        }
        Ok(SocketAddr::new(address.ip().to_canonical(), address.port()))
    }

    /// Converts an address of the stack to the form in which a socket of this family reports it.
    pub fn export(self, address: SocketAddr) -> SocketAddr {
        match (self, address) {
            (Family::V6, SocketAddr::V4(address)) => (address.ip().to_ipv6_mapped(), address.port()).into(),
            _ => address,
        }
    }
}

/// Returns the error for an empty list of addresses.
pub(super) fn no_address() -> Error {
    Error::new(ErrorKind::InvalidInput, "could not resolve to any address")
}

/// Calls `attempt` with each address in turn. Returns the first success, or else the last error.
pub(super) async fn try_each<T>(
    addresses: impl ToSocketAddrs,
    mut attempt: impl FnMut(SocketAddr) -> Result<T>,
) -> Result<T> {
    pace().await;
    let mut last_error = None;
    for address in addresses.addresses()? {
        match attempt(address) {
            Ok(value) => return Ok(value),
            Err(error) => last_error = Some(error),
        }
    }
    Err(last_error.unwrap_or_else(no_address))
}

/// A value that resolves to socket addresses: an address, or a node's name with a port, such as `"server:80"`
/// or `("server", 80)`.
pub trait ToSocketAddrs {
    #[doc(hidden)]
    fn addresses(&self) -> Result<Vec<SocketAddr>>;
}

impl ToSocketAddrs for (&str, u16) {
    fn addresses(&self) -> Result<Vec<SocketAddr>> {
        let address = current_node::with(|current| current.hosts.find(self.0))?;
        Ok(vec![SocketAddr::new(address, self.1)])
    }
}

impl ToSocketAddrs for str {
    fn addresses(&self) -> Result<Vec<SocketAddr>> {
        if let Ok(address) = self.parse() {
            return Ok(vec![address]);
        }
        if let Some((host, port)) = self.rsplit_once(':')
            && let Ok(port) = port.parse::<u16>()
        {
            return (host, port).addresses();
        }
        Err(Error::new(ErrorKind::InvalidInput, format!("invalid address `{self}`; expected `host:port`")))
    }
}

impl ToSocketAddrs for String {
    fn addresses(&self) -> Result<Vec<SocketAddr>> {
        self.as_str().addresses()
    }
}

impl ToSocketAddrs for (String, u16) {
    fn addresses(&self) -> Result<Vec<SocketAddr>> {
        (self.0.as_str(), self.1).addresses()
    }
}

impl ToSocketAddrs for [SocketAddr] {
    fn addresses(&self) -> Result<Vec<SocketAddr>> {
        Ok(self.to_vec())
    }
}

impl<T: ToSocketAddrs + ?Sized> ToSocketAddrs for &T {
    fn addresses(&self) -> Result<Vec<SocketAddr>> {
        (**self).addresses()
    }
}

macro_rules! impl_to_socket_addrs {
    ($($kind:ty),*) => {$(
        impl ToSocketAddrs for $kind {
            fn addresses(&self) -> Result<Vec<SocketAddr>> {
                Ok(vec![(*self).into()])
            }
        }
    )*};
}
impl_to_socket_addrs!(
    SocketAddr,
    SocketAddrV4,
    SocketAddrV6,
    (IpAddr, u16),
    (Ipv4Addr, u16),
    (Ipv6Addr, u16)
);

/// Resolves a host and port, such as `"server:80"`.
///
/// # Errors
/// Fails if no node has that name. The error lists the existing names.
pub async fn lookup_host<T: ToSocketAddrs>(host: T) -> Result<impl Iterator<Item = SocketAddr>> {
    pace().await;
    Ok(host.addresses()?.into_iter())
}
