//! Endpoints as ZeroMQ writes them: `epgm://eth0;239.192.1.1:5555`.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};
use std::str::FromStr;

/// A group on an interface of this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The interface: a name, an address, or nothing for the machine's first that is not the loopback.
    pub interface: String,
    /// The group's address and port.
    pub group: SocketAddrV4,
}

impl Endpoint {
    /// The address of the interface.
    ///
    /// # Errors
    /// Names the interfaces that there are.
    pub fn address(&self) -> anyhow::Result<Ipv4Addr> {
        let (wanted, mut known) = (&self.interface, Vec::new());
        for interface in if_addrs::get_if_addrs()? {
            let IpAddr::V4(address) = interface.ip() else { continue };
            let is_named = interface.name == *wanted || address.to_string() == *wanted;
            if is_named || (wanted.is_empty() && !address.is_loopback()) {
                return Ok(address);
            }
            known.push(format!("{} ({address})", interface.name));
        }
        anyhow::bail!("the interface must be one with an IPv4 address: {}, got `{wanted}`", known.join(", "))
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
        // A shell ends the command at a `;` without quotes.
        let (interface, group) = rest
            .rsplit_once(';')
            .ok_or_else(|| wrong("it has no `;`; in a shell it must stand in quotes"))?;
        if interface.contains(';') {
            return Err(wrong("one group is for both ways here"));
        }
        let group: SocketAddrV4 =
            group.parse().map_err(|_| wrong("the group is no IPv4 address and port"))?;
        if !group.ip().is_multicast() || group.port() == 0 {
            return Err(wrong("a group is 224.0.0.0 to 239.255.255.255, with a port from 1"));
        }
        Ok(Endpoint { interface: interface.to_string(), group })
    }
}
