//! The hosts of a cluster whose nodes are started by hand: on one machine, in containers, or on several machines.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// The pause between two attempts to look up a name that is not known yet: its host may start later.
const UNTIL_KNOWN: Duration = Duration::from_millis(250);
/// The pause before a known name is looked up again: its host may have moved.
const ONCE_KNOWN: Duration = Duration::from_secs(5);

/// A host and a port, as `alpha:5555`, `10.0.0.2:5555` or `[fd00::2]:5555`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// The host's name, or its address without brackets.
    pub name: String,
    /// The port, from 1.
    pub port: u16,
}

impl Host {
    /// The address, when the host is not a name.
    pub fn address(&self) -> Option<SocketAddr> {
        Some(SocketAddr::new(self.name.parse().ok()?, self.port))
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name.contains(':') {
            write!(f, "[{}]:{}", self.name, self.port)
        } else {
            write!(f, "{}:{}", self.name, self.port)
        }
    }
}

impl FromStr for Host {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = |why: &str| {
            format!("an address must be HOST:PORT, such as alpha:5555 or [fd00::2]:5555, got `{text}`: {why}")
        };
        let (name, port) = text.rsplit_once(':').ok_or_else(|| wrong("it has no port"))?;
        let port = match port.parse::<u16>() {
            Ok(port) if port > 0 => port,
            _ => return Err(wrong("the port must be 1–65535")),
        };
        let name = match name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) {
            Some(name) if name.parse::<IpAddr>().is_ok_and(|address| address.is_ipv6()) => name,
            Some(_) => return Err(wrong("brackets are for IPv6 addresses")),
            None if name.contains(':') => return Err(wrong("an IPv6 address stands in brackets")),
            None => name,
        };
        let is_name = |letter: char| letter.is_alphanumeric() || "-._".contains(letter);
        if name.is_empty() || !name.chars().all(|letter| is_name(letter) || letter == ':') {
            return Err(wrong("that is no host"));
        }
        Ok(Host { name: name.to_string(), port })
    }
}

/// The nodes of a cluster and their hosts, in any order: `p1=alpha:5555,a1=10.0.0.2:5555`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerList(Vec<(String, Host)>);

impl PeerList {
    /// Reads a list, or the file that has it, an entry a line; `#` begins a remark.
    ///
    /// # Errors
    /// Names the entry and its fault.
    pub fn read(argument: &str) -> Result<Self, String> {
        if argument.contains('=') {
            return argument.parse();
        }
        let text = std::fs::read_to_string(argument).map_err(|error| {
            format!("peers must be a list such as p1=alpha:5555,a1=beta:5555 or a file that has it, got `{argument}`: {error}")
        })?;
        text.parse().map_err(|error| format!("{argument}: {error}"))
    }

    /// The nodes' names, in the order of the alphabet.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| name.as_str())
    }

    /// The host of a node.
    pub fn host(&self, name: &str) -> Option<&Host> {
        Some(&self.0[self.place(name).ok()?].1)
    }

    /// Adds a node, unless the list has it.
    pub fn add(&mut self, name: &str, host: Host) {
        if let Err(place) = self.place(name) {
            self.0.insert(place, (name.to_string(), host));
        }
    }

    /// Where a name stands in the order of the alphabet, or else where it belongs.
    fn place(&self, name: &str) -> Result<usize, usize> {
        self.0.binary_search_by_key(&name, |(name, _)| name)
    }

    /// How many nodes of a kind there are: those whose names are `kind` and a number, or `kind` alone.
    pub fn count(&self, kind: &str) -> u32 {
        let is_of = |name: &&str| {
            name.strip_prefix(kind).is_some_and(|number| number.chars().all(|digit| digit.is_ascii_digit()))
        };
        u32::try_from(self.names().filter(is_of).count()).unwrap_or(u32::MAX)
    }

    /// The hosts by id, in a cluster of these nodes.
    ///
    /// # Errors
    /// Names the node that only one of the two has.
    pub fn by_id(&self, nodes: &[&str]) -> Result<Vec<Host>, String> {
        if let Some(stranger) = self.names().find(|name| !nodes.contains(name)) {
            return Err(format!("peers name `{stranger}`, and the cluster's nodes are {}", nodes.join(" ")));
        }
        let host = |name: &&str| {
            self.host(name).cloned().ok_or_else(|| {
                format!("peers must name each node of the cluster ({}): {name} is missing", nodes.join(" "))
            })
        };
        nodes.iter().map(host).collect()
    }
}

impl FromStr for PeerList {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut list = PeerList::default();
        let lines = text.lines().map(|line| line.split('#').next().unwrap_or_default());
        for entry in lines.flat_map(|line| line.split(',')).map(str::trim).filter(|entry| !entry.is_empty()) {
            let (name, host) = entry.split_once('=').ok_or_else(|| {
                format!("an entry of peers must be NAME=HOST:PORT, such as a1=alpha:5555, got `{entry}`")
            })?;
            let (name, host) =
                (name.trim(), host.trim().parse().map_err(|error| format!("{entry}: {error}"))?);
            if list.host(name).is_some() {
                return Err(format!("peers name `{name}` twice"));
            }
            list.add(name, host);
        }
        if list.0.is_empty() {
            return Err("peers must name at least one node, got an empty list".to_string());
        }
        Ok(list)
    }
}

/// Keeps `book` up to date with the addresses of `hosts`, for a node that listens on `listen`.
pub(crate) async fn look_up(
    hosts: Vec<Host>,
    listen: SocketAddr,
    book: watch::Sender<Vec<Option<SocketAddr>>>,
) {
    loop {
        let mut found = book.borrow().clone();
        for (host, address) in hosts.iter().zip(&mut found) {
            let addresses = match host.address() {
                Some(known) => vec![known],
                None => match tokio::net::lookup_host((host.name.as_str(), host.port)).await {
                    Ok(addresses) => addresses.collect(),
                    // The known address may still be right.
                    Err(_) => continue,
                },
            };
            *address = reachable(&addresses, listen).or(*address);
        }
        let all = found.iter().all(Option::is_some);
        if *book.borrow() != found {
            book.send_replace(found);
        }
        if all && hosts.iter().all(|host| host.address().is_some()) {
            return;
        }
        sleep(if all { ONCE_KNOWN } else { UNTIL_KNOWN }).await;
    }
}

/// The address that a socket bound to `listen` can send to: one of its own family first, an IPv4 address in IPv6's form otherwise.
fn reachable(addresses: &[SocketAddr], listen: SocketAddr) -> Option<SocketAddr> {
    let own = addresses.iter().find(|address| address.is_ipv4() == listen.is_ipv4());
    own.or(addresses.first()).map(|address| match address {
        SocketAddr::V4(v4) if listen.is_ipv6() => SocketAddr::new(v4.ip().to_ipv6_mapped().into(), v4.port()),
        other => *other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_names_and_addresses_of_both_families() {
        for text in
            ["alpha:5555", "10.0.0.2:1", "[fd00::2]:65535", "a2.paxos.svc.cluster.local:80", "paxos_a1:7"]
        {
            assert_eq!(text.parse::<Host>().unwrap().to_string(), text);
        }
        for (text, why) in [
            ("alpha", "it has no port"),
            ("alpha:0", "the port must be 1–65535"),
            ("alpha:65536", "the port must be 1–65535"),
            ("fd00::2:5555", "an IPv6 address stands in brackets"),
            ("[alpha]:5555", "brackets are for IPv6 addresses"),
            (":5555", "that is no host"),
            ("tcp//alpha:5555", "that is no host"),
        ] {
            let said = text.parse::<Host>().unwrap_err();
            assert!(said.ends_with(why) && said.contains(text), "{said}");
        }
    }

    #[test]
    fn a_list_has_any_order_and_a_file_may_have_remarks() {
        let list: PeerList =
            "a2 = beta:5555, p1=alpha:5555\r\n\n# the third machine\r\na1=[::1]:7 # near\n".parse().unwrap();
        assert_eq!(list.names().collect::<Vec<_>>(), ["a1", "a2", "p1"]);
        assert_eq!((list.count("a"), list.count("p"), list.count("l")), (2, 1, 0));
        let hosts = list.by_id(&["p1", "a1", "a2"]).unwrap();
        assert_eq!(
            hosts.iter().map(Host::to_string).collect::<Vec<_>>(),
            ["alpha:5555", "[::1]:7", "beta:5555"]
        );
    }

    #[test]
    fn a_wrong_list_is_refused_by_its_entry() {
        let wrong = |text: &str| text.parse::<PeerList>().unwrap_err();
        assert_eq!(wrong("a1=x:1,a1=y:1"), "peers name `a1` twice");
        assert_eq!(wrong(" , \n#"), "peers must name at least one node, got an empty list");
        assert!(wrong("a1=x:1,alpha:5555").contains("got `alpha:5555`"));
        let list: PeerList = "a1=x:1,b1=y:1".parse().unwrap();
        let missing = list.by_id(&["a1", "a2", "b1"]).unwrap_err();
        assert_eq!(missing, "peers must name each node of the cluster (a1 a2 b1): a2 is missing");
        let stranger = list.by_id(&["a1"]).unwrap_err();
        assert_eq!(stranger, "peers name `b1`, and the cluster's nodes are a1");
    }

    #[test]
    fn a_socket_sends_to_addresses_of_its_family() {
        let [v4, v6] = ["10.0.0.2:7", "[fd00::2]:7"].map(|address| address.parse::<SocketAddr>().unwrap());
        let [any4, any6] = ["0.0.0.0:0", "[::]:0"].map(|address| address.parse::<SocketAddr>().unwrap());
        assert_eq!(reachable(&[v6, v4], any4), Some(v4));
        assert_eq!(reachable(&[v4, v6], any6), Some(v6));
        assert_eq!(reachable(&[v4], any6), Some("[::ffff:10.0.0.2]:7".parse().unwrap()));
        assert_eq!(reachable(&[], any4), None);
    }
}
