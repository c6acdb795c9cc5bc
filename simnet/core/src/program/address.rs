//! Names and addresses of nodes: a node's name is its host name, and its address one of 10.0.0.1 and on.

use super::here::{self, Here};
use crate::node::{Name, NodeId};
use std::collections::BTreeMap;
use std::io::{Error, ErrorKind, Result};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};

/// The address of the first node.
const FIRST: u32 = 0x0A00_0001;

/// The names of all nodes.
#[derive(Clone, Debug, Default)]
pub(super) struct Hosts(BTreeMap<Name, NodeId>);

impl Hosts {
    pub fn add(&mut self, name: Name, node: NodeId) {
        self.0.insert(name, node);
    }

    /// The address of a host.
    fn find(&self, host: &str) -> Result<IpAddr> {
        if let Ok(address) = host.parse() {
            return Ok(address);
        }
        match self.0.get(host) {
            Some(node) => Ok(address(*node)),
            None if host == "localhost" => Ok(Ipv4Addr::LOCALHOST.into()),
            None => {
                let names: Vec<&str> = self.0.keys().take(10).map(|name| &**name).collect();
                let more = if self.0.len() > names.len() { " …" } else { "" };
                let text = format!("no node is called `{host}`; the nodes are {}{more}", names.join(" "));
                Err(Error::new(ErrorKind::NotFound, text))
            }
        }
    }

    /// The node at an address, seen from `me`.
    pub fn at(&self, address: IpAddr, me: NodeId) -> Result<NodeId> {
        if address.is_loopback() || address.is_unspecified() {
            return Ok(me);
        }
        let place = match address {
            IpAddr::V4(address) => u32::from(address).checked_sub(FIRST),
            IpAddr::V6(_) => None,
        };
        place.filter(|place| (*place as usize) < self.0.len()).map(NodeId).ok_or_else(|| {
            let text = format!("{address} is no node of this run; a simulated program reaches no other host");
            Error::new(ErrorKind::HostUnreachable, text)
        })
    }
}

/// The address of a node.
pub(super) fn address(node: NodeId) -> IpAddr {
    Ipv4Addr::from(FIRST + node.0).into()
}

/// A port of this node that a program asks for: the port, whether only this node's own programs reach it, and the address.
pub(super) fn own(here: &Here, addresses: &[SocketAddr]) -> Result<(u16, bool, IpAddr)> {
    let me = here.stack.me;
    let wanted = addresses
        .first()
        .ok_or_else(|| Error::new(ErrorKind::InvalidInput, "there is no address to bind"))?;
    if here.hosts.at(wanted.ip(), me)? != me {
        let text = format!("{} is another node's address; expected 0.0.0.0 or {}", wanted.ip(), address(me));
        return Err(Error::new(ErrorKind::AddrNotAvailable, text));
    }
    Ok((wanted.port(), wanted.ip().is_loopback(), wanted.ip()))
}

/// A value that names an address: an address, or the name of a node with a port, as in `"server:80"` and `("server", 80)`.
pub trait ToSocketAddrs {
    #[doc(hidden)]
    fn addresses(&self) -> Result<Vec<SocketAddr>>;
}

impl ToSocketAddrs for (&str, u16) {
    fn addresses(&self) -> Result<Vec<SocketAddr>> {
        let address = here::with(|here| here.hosts.find(self.0))?;
        Ok(vec![SocketAddr::new(address, self.1)])
    }
}

impl ToSocketAddrs for str {
    fn addresses(&self) -> Result<Vec<SocketAddr>> {
        if let Ok(address) = self.parse() {
            return Ok(vec![address]);
        }
        let parts = self.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let wrong =
            || Error::new(ErrorKind::InvalidInput, format!("`{self}` is no address; expected `host:port`"));
        parts.ok_or_else(wrong)?.addresses()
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

macro_rules! are_addresses {
    ($($kind:ty),*) => {$(
        impl ToSocketAddrs for $kind {
            fn addresses(&self) -> Result<Vec<SocketAddr>> {
                Ok(vec![(*self).into()])
            }
        }
    )*};
}
are_addresses!(SocketAddr, SocketAddrV4, SocketAddrV6, (IpAddr, u16), (Ipv4Addr, u16), (Ipv6Addr, u16));

/// The addresses of a host, `"server:80"`.
///
/// # Errors
/// When no node has that name; the error lists the names.
pub async fn lookup_host<T: ToSocketAddrs>(host: T) -> Result<impl Iterator<Item = SocketAddr>> {
    Ok(host.addresses()?.into_iter())
}
