//! Peer addresses for a cluster whose nodes are started manually: on one machine, in containers, or on
//! several machines.

use super::dns;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// The retry interval for a name that does not resolve yet, because its host may start later.
const RESOLVE_RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// The interval at which resolved names are refreshed, because a host's address may change.
const RESOLVE_REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// A host and a port, as `alpha:5555`, `10.0.0.2:5555` or `[fd00::2]:5555`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Host {
    /// The host's name, or its address without brackets.
    pub name: String,
    /// The port, from 1 to 65535.
    pub port: u16,
}

impl Host {
    /// Returns the socket address if the host is an IP address, or `None` if it is a name.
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
        let (name, port) = text.rsplit_once(':').ok_or_else(|| wrong("the port is missing"))?;
        let port = match port.parse::<u16>() {
            Ok(port) if port > 0 => port,
            _ => return Err(wrong("the port must be 1–65535")),
        };
        let name = match name.strip_circumfix('[', ']') {
            Some(name) if name.parse::<IpAddr>().is_ok_and(|address| address.is_ipv6()) => name,
            Some(_) => return Err(wrong("brackets are for IPv6 addresses")),
            None if name.contains(':') => return Err(wrong("an IPv6 address must be in brackets")),
            None => name,
        };
        if name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || "-._:".contains(c)) {
            return Err(wrong("the host name is invalid"));
        }
        Ok(Host { name: name.to_string(), port })
    }
}

/// The nodes of a cluster and their hosts, in any order: `p1=alpha:5555,a1=10.0.0.2:5555`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerList(Vec<(String, Host)>);

impl PeerList {
    /// Parses `argument` as a list if it contains `=`, or else as the path of a file with one entry per line.
    /// `#` starts a comment.
    ///
    /// # Errors
    /// Fails if the file cannot be read or an entry is invalid. The message names the entry.
    pub fn read(argument: &str) -> Result<Self, String> {
        let list = Self::from_argument(argument)?;
        // This is not an error, because two clients can use one address in turn.
        if let Some((first, second, host)) = list.shared_address() {
            crate::local::console::warn(format_args!(
                "warning: {first} and {second} both have the address {host}, so they cannot run at the same time; \
                 next: give each node its own port"
            ));
        }
        Ok(list)
    }

    /// Returns two nodes that have the same address, and that address.
    fn shared_address(&self) -> Option<(&str, &str, &Host)> {
        for (index, (name, host)) in self.0.iter().enumerate() {
            if let Some((earlier, _)) = self.0[..index].iter().find(|(_, other)| other == host) {
                return Some((earlier, name, host));
            }
        }
        None
    }

    fn from_argument(argument: &str) -> Result<Self, String> {
        if argument.contains('=') {
            return argument.parse();
        }
        let text = simnet_core::text::read(argument).map_err(|error| {
            let error = error.why;
            format!("peers must be a list such as p1=alpha:5555,a1=beta:5555 or a file that contains one, got `{argument}`: {error}")
        })?;
        text.parse().map_err(|error| format!("{argument}: {error}"))
    }

    /// Returns the node names in alphabetical order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| name.as_str())
    }

    /// Returns the host of the node `name`, if it is listed.
    pub fn host(&self, name: &str) -> Option<&Host> {
        Some(&self.0[self.position(name).ok()?].1)
    }

    /// Adds a node, unless it is already listed.
    pub fn add(&mut self, name: &str, host: Host) {
        if let Err(position) = self.position(name) {
            self.0.insert(position, (name.to_string(), host));
        }
    }

    /// Returns the index of `name`, or else the index at which to insert it.
    fn position(&self, name: &str) -> Result<usize, usize> {
        self.0.binary_search_by_key(&name, |(name, _)| name)
    }

    /// Counts the nodes whose name is `kind`, optionally followed by a number.
    pub fn count(&self, kind: &str) -> u32 {
        let is_of = |name: &&str| {
            name.strip_prefix(kind).is_some_and(|number| number.chars().all(|digit| digit.is_ascii_digit()))
        };
        u32::try_from(self.names().filter(is_of).count()).unwrap_or(u32::MAX)
    }

    /// Returns the host of each of the cluster's `nodes`, in the same order.
    ///
    /// # Errors
    /// Fails if a node appears in only one of the list and the cluster.
    pub fn by_id(&self, nodes: &[&str]) -> Result<Vec<Host>, String> {
        if let Some(unknown) = self.names().find(|name| !nodes.contains(name)) {
            return Err(format!(
                "the peer list contains `{unknown}`, but the cluster's nodes are {}",
                nodes.join(" ")
            ));
        }
        let host = |name: &&str| {
            self.host(name).cloned().ok_or_else(|| {
                format!(
                    "the peer list must contain every node of the cluster ({}): {name} is missing",
                    nodes.join(" ")
                )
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
                format!("a peer entry must be NAME=HOST:PORT, such as a1=alpha:5555, got `{entry}`")
            })?;
            let name = name.trim();
            let host = host.trim().parse().map_err(|error| format!("{entry}: {error}"))?;
            if list.host(name).is_some() {
                return Err(format!("the peer list contains `{name}` twice"));
            }
            list.add(name, host);
        }
        if list.0.is_empty() {
            return Err("the peer list is empty, but it needs at least one node".to_string());
        }
        Ok(list)
    }
}

/// Starts tasks that keep the addresses of `hosts` current in `address_book`, for a node that listens on `listen`.
///
/// Each host has its own task, because the lookup of a machine that is switched off can take many seconds.
pub(crate) fn resolve_hosts(hosts: &[Host], listen: SocketAddr, address_book: &AddressBook) {
    let nodes = address_book.borrow().len();
    for (index, host) in hosts.iter().take(nodes).enumerate() {
        resolve_host(host, index, listen, address_book);
    }
}

/// Keeps the address of `host` current at `index` of `address_book`.
pub(super) fn resolve_host(host: &Host, index: usize, listen: SocketAddr, address_book: &AddressBook) {
    match host.address() {
        Some(known) => address_book.send_modify(|book| book[index] = reachable(&[known], listen)),
        None => _ = tokio::spawn(resolve_name(host.clone(), index, listen, address_book.clone())),
    }
}

/// The address of each node, if it is known.
type AddressBook = watch::Sender<Vec<Option<SocketAddr>>>;

/// Resolves `host` repeatedly, and stores its address at `index`. A failed lookup keeps the previous address, which may
/// still be valid.
async fn resolve_name(host: Host, index: usize, listen: SocketAddr, address_book: AddressBook) {
    let mut interval = RESOLVE_RETRY_INTERVAL;
    while !address_book.is_closed() {
        if let Ok(addresses) = dns::lookup(&host.name, host.port).await
            && let Some(address) = reachable(&addresses, listen)
        {
            address_book.send_if_modified(|book| book[index].replace(address) != Some(address));
            interval = RESOLVE_REFRESH_INTERVAL;
        }
        sleep(interval).await;
    }
}

/// Picks an address that a socket bound to `listen` can send to: one of the same family if possible, or else
/// an IPv4-mapped IPv6 address.
fn reachable(addresses: &[SocketAddr], listen: SocketAddr) -> Option<SocketAddr> {
    let same_family = addresses.iter().find(|address| address.is_ipv4() == listen.is_ipv4());
    same_family.or(addresses.first()).map(|address| match address {
        SocketAddr::V4(v4) if listen.is_ipv6() => SocketAddr::new(v4.ip().to_ipv6_mapped().into(), v4.port()),
        other => *other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peers_file_saved_on_windows_is_read() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let utf16 = "\u{feff}a1=alpha:1\r\na2=beta:2\r\n".encode_utf16().flat_map(u16::to_le_bytes);
        std::fs::write(&file, utf16.collect::<Vec<u8>>()).unwrap();
        assert_eq!(PeerList::read(file.path().to_str().unwrap()), "a1=alpha:1,a2=beta:2".parse());
    }

    #[test]
    fn host_parses_from_a_name_or_an_ipv4_or_ipv6_address() {
        for text in
            ["alpha:5555", "10.0.0.2:1", "[fd00::2]:65535", "a2.paxos.svc.cluster.local:80", "paxos_a1:7"]
        {
            assert_eq!(text.parse::<Host>().unwrap().to_string(), text);
        }
        for (text, why) in [
            ("alpha", "the port is missing"),
            ("alpha:0", "the port must be 1–65535"),
            ("alpha:65536", "the port must be 1–65535"),
            ("fd00::2:5555", "an IPv6 address must be in brackets"),
            ("[alpha]:5555", "brackets are for IPv6 addresses"),
            (":5555", "the host name is invalid"),
            ("tcp//alpha:5555", "the host name is invalid"),
        ] {
            let message = text.parse::<Host>().unwrap_err();
            assert!(message.ends_with(why) && message.contains(text), "{message}");
        }
    }

    #[test]
    fn a_list_may_be_unordered_and_contain_comments() {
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
    fn an_address_that_two_nodes_share_is_found() {
        let list: PeerList = "a1=x:1,a2=x:2,b1=y:1".parse().unwrap();
        assert_eq!(list.shared_address(), None);
        let list: PeerList = "b1=x:1,a2=x:2,a1=x:1".parse().unwrap();
        assert_eq!(list.shared_address(), Some(("a1", "b1", &"x:1".parse().unwrap())));
    }

    #[test]
    fn errors_name_the_invalid_entry() {
        let wrong = |text: &str| text.parse::<PeerList>().unwrap_err();
        assert_eq!(wrong("a1=x:1,a1=y:1"), "the peer list contains `a1` twice");
        assert_eq!(wrong(" , \n#"), "the peer list is empty, but it needs at least one node");
        assert!(wrong("a1=x:1,alpha:5555").contains("got `alpha:5555`"));
        let list: PeerList = "a1=x:1,b1=y:1".parse().unwrap();
        let missing = list.by_id(&["a1", "a2", "b1"]).unwrap_err();
        assert_eq!(missing, "the peer list must contain every node of the cluster (a1 a2 b1): a2 is missing");
        let unknown = list.by_id(&["a1"]).unwrap_err();
        assert_eq!(unknown, "the peer list contains `b1`, but the cluster's nodes are a1");
    }

    #[test]
    fn resolved_peer_address_matches_the_ip_version_of_the_listening_socket() {
        let [v4, v6] = ["10.0.0.2:7", "[fd00::2]:7"].map(|address| address.parse::<SocketAddr>().unwrap());
        let [any4, any6] = ["0.0.0.0:0", "[::]:0"].map(|address| address.parse::<SocketAddr>().unwrap());
        assert_eq!(reachable(&[v6, v4], any4), Some(v4));
        assert_eq!(reachable(&[v4, v6], any6), Some(v6));
        assert_eq!(reachable(&[v4], any6), Some("[::ffff:10.0.0.2]:7".parse().unwrap()));
        assert_eq!(reachable(&[], any4), None);
    }
}
