//! Multicast endpoints in ZeroMQ's syntax: `epgm://eth0;239.192.1.1:5555`. Provided code.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::str::FromStr;

/// A multicast group, and the local network interface through which to reach it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The interface's name or address. If it is empty, the first interface other than the loopback is used.
    pub interface: String,
    /// The group's address and port.
    pub group: SocketAddrV4,
}

impl Endpoint {
    /// Returns the IPv4 address of the interface.
    ///
    /// # Errors
    /// Fails if no interface matches. The error lists the available ones.
    pub fn address(&self) -> anyhow::Result<Ipv4Addr> {
        let wanted = if self.interface == "localhost" { "127.0.0.1" } else { &self.interface };
        let mut known = Vec::new();
        for interface in if_addrs::get_if_addrs()? {
            let IpAddr::V4(address) = interface.ip() else { continue };
            let is_named = interface.name == wanted || address.to_string() == wanted;
            if is_named || (wanted.is_empty() && !address.is_loopback()) {
                return Ok(address);
            }
            known.push(format!("{} ({address})", interface.name));
        }

        let known = known.join(", ");
        if wanted.is_empty() {
            anyhow::bail!("no interface other than the loopback has an IPv4 address; choose one of: {known}");
        }
        anyhow::bail!("no interface `{wanted}` has an IPv4 address; choose one of: {known}")
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "epgm://{};{}", self.interface, self.group)
    }
}

impl FromStr for Endpoint {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = |why: &str| {
            format!(
                "an endpoint must be epgm://INTERFACE;GROUP:PORT, such as epgm://eth0;239.192.1.1:5555, got `{text}`: {why}"
            )
        };
        if text.starts_with("pgm://") {
            return Err(wrong("pgm:// needs raw sockets; epgm:// is the same over UDP"));
        }
        let rest = text.strip_prefix("epgm://").ok_or_else(|| wrong("it does not begin with epgm://"))?;
        // An unquoted `;` ends a shell command, so this is the most likely mistake.
        let (interface, group) = rest
            .rsplit_once(';')
            .ok_or_else(|| wrong("it has no `;`; in a shell, put the endpoint in quotes"))?;
        if interface.contains(';') {
            return Err(wrong("separate groups for sending and receiving are not supported"));
        }
        let group: SocketAddrV4 =
            group.parse().map_err(|_| wrong("the group is not an IPv4 address and port"))?;
        if !group.ip().is_multicast() || group.port() == 0 {
            return Err(wrong("a group address is 224.0.0.0 to 239.255.255.255, and its port is not 0"));
        }
        Ok(Endpoint { interface: interface.to_string(), group })
    }
}
