//! A crawler, which discovers the nodes of a network by querying each node for its contacts. Provided code.

use crate::contact::{Address, Contact};
use crate::front::dht::bind;
use crate::id::Id;
use crate::message::Message;
use crate::wire::{Datagram, read, write};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// How long to wait for each reply.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The maximum number of concurrent requests. Larger bursts cause datagrams to be dropped.
const MAX_IN_FLIGHT: usize = 64;
/// The crawler asks each node for the contacts closest to that node's own id, and to one id in each of its
/// farthest buckets. This is the number of those buckets.
const FAR_BUCKETS: usize = 6;
/// Further nodes are ignored once this many have been discovered.
const MAX_NODES: usize = 100_000;

/// A node that the crawler has discovered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The node's UDP address.
    pub address: SocketAddr,
    /// The ids of all contacts that the node has returned.
    pub contacts: BTreeSet<Id>,
    /// Whether the node has replied to a FIND_NODE request.
    pub answers: bool,
}

/// The discovered nodes, by id. The map is empty if the bootstrap node did not respond.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Network(pub BTreeMap<Id, Found>);

impl Network {
    /// Returns whether the crawler has reached its limit of nodes, so that there may be more.
    pub fn is_truncated(&self) -> bool {
        self.0.len() >= MAX_NODES
    }
}

/// A request that the crawler has yet to send.
struct Query {
    /// The receiver's id, or `None` for the bootstrap node, which is pinged to learn its id.
    node: Option<Id>,
    address: SocketAddr,
    target: Id,
}

/// A request whose reply has not arrived yet.
struct InFlight {
    /// The receiver's id, as in [`Query`].
    node: Option<Id>,
    deadline: Instant,
}

/// Crawls the network that the node at `seed` belongs to, from a socket bound to `listen`.
///
/// # Errors
/// Fails if the socket cannot be bound, or nothing can be sent to `seed`.
#[allow(clippy::disallowed_types, reason = "the crawler runs outside the simulation and needs real timeouts")]
pub async fn crawl(listen: SocketAddr, seed: SocketAddr) -> anyhow::Result<Network> {
    let socket = bind(listen).await?;
    let me = Id::CLIENT;
    let secret = Id::of(format!("crawler at {}", socket.local_addr()?));
    let mut network = Network::default();
    let mut asked: BTreeMap<Id, InFlight> = BTreeMap::new();
    let mut to_ask = VecDeque::from([Query { node: None, address: seed, target: me }]);
    let mut buffer = vec![0; 65_536];
    let mut requests: u64 = 0;

    loop {
        while asked.len() < MAX_IN_FLIGHT {
            let Some(Query { node, address, target }) = to_ask.pop_front() else { break };
            requests += 1;
            let rpc = Id::of([&secret.0[..], &requests.to_be_bytes()].concat());
            let request = match node {
                None => Message::Ping { rpc, me },
                Some(_) => Message::FindNode { rpc, me, target },
            };
            asked.insert(rpc, InFlight { node, deadline: Instant::now() + REQUEST_TIMEOUT });
            let sent = socket.send_to(&write(&request).unwrap_or_default(), address).await;
            // A contact that this host cannot reach, such as one with an IPv6 address, is listed without a reply.
            if node.is_none() {
                sent?;
            }
        }

        let Some(deadline) = asked.values().map(|request| request.deadline).min() else { break };
        let Ok(received) = timeout_at(deadline, socket.recv_from(&mut buffer)).await else {
            asked.retain(|_, request| request.deadline > deadline);
            continue;
        };
        // Ignore socket errors, and anything that is not the reply to a pending request.
        let Ok((length, from)) = received else { continue };
        let Ok(Datagram::Message(reply)) = read(&buffer[..length]) else { continue };
        let contacts = match reply {
            Message::Pong { rpc, me: id } => {
                if asked.remove(&rpc).is_none() {
                    continue;
                }
                vec![Contact { id, address: from.into() }]
            }
            Message::Nodes { rpc, nodes } => {
                let Some(InFlight { node: Some(id), .. }) = asked.remove(&rpc) else { continue };
                if let Some(found) = network.0.get_mut(&id) {
                    found.answers = true;
                    found
                        .contacts
                        .extend(nodes.iter().map(|contact| contact.id).filter(|other| *other != me));
                }
                nodes
            }
            _ => Vec::new(),
        };

        for Contact { id, address } in contacts {
            let Address::Udp(ip, port) = address else { continue };
            if id == me || network.is_truncated() || network.0.contains_key(&id) {
                continue;
            }
            let address = SocketAddr::new(ip, port);
            network.0.insert(id, Found { address, contacts: BTreeSet::new(), answers: false });
            to_ask.push_back(Query { node: Some(id), address, target: id });
            for bucket in 0..FAR_BUCKETS {
                let random = Id::of([&id.0[..], &[bucket as u8]].concat());
                to_ask.push_back(Query { node: Some(id), address, target: id.sharing(bucket, random) });
            }
        }
    }
    Ok(network)
}

impl fmt::Display for Network {
    /// Prints one line per node, sorted by id, with a dot that marks the node's position in the id space.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const WIDTH: usize = 32;
        let responding = self.0.values().filter(|found| found.answers).count();
        write!(f, "nodes discovered: {}, responding: {responding}", self.0.len())?;
        if self.0.is_empty() {
            return Ok(());
        }
        write!(f, "\n\n{:8}  {:<21}  {:>8}  position in the id space", "id", "address", "contacts")?;
        for (id, found) in &self.0 {
            let position = usize::from(id.0[0]) * WIDTH / 256;
            let map: String = (0..WIDTH).map(|column| if column == position { '●' } else { '·' }).collect();
            let contacts =
                if found.answers { found.contacts.len().to_string() } else { "no reply".to_string() };
            write!(f, "\n{id:.8}  {:<21}  {contacts:>8}  {map}", found.address.to_string())?;
        }
        Ok(())
    }
}
