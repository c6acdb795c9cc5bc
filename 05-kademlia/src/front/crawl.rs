//! The crawler: finds all nodes of a network by asking each for its contacts. Given whole.

use crate::contact::{Address, Contact};
use crate::id::Id;
use crate::message::Message;
use crate::wire::{Datagram, read, write};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout_at};

/// How long a node may take to answer.
const PATIENCE: Duration = Duration::from_millis(1_500);
/// How many requests are under way: more would lose datagrams.
const AT_ONCE: usize = 64;
/// Each node is asked for contacts near itself, and in so many of its far ranges.
const RANGES: usize = 6;
/// The crawl ends with so many nodes.
const MOST: usize = 100_000;

/// A node that was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Its address.
    pub address: SocketAddr,
    /// The contacts that it has named.
    pub contacts: BTreeSet<Id>,
    /// Whether it has answered.
    pub answers: bool,
}

/// A network that was crawled. It is empty when no node has answered.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Network(pub BTreeMap<Id, Found>);

/// Finds the nodes of the network of `seed`, through a socket on `listen`.
///
/// # Errors
/// When the socket cannot be used.
#[allow(clippy::disallowed_types, reason = "this is the shell: it waits for real answers")]
pub async fn crawl(listen: SocketAddr, seed: SocketAddr) -> anyhow::Result<Network> {
    let socket = UdpSocket::bind(listen).await?;
    let me = Id::CLIENT;
    let secret = Id::of(format!("crawler at {}", socket.local_addr()?));
    let mut network = Network::default();
    let mut asked: BTreeMap<Id, (Option<Id>, Instant)> = BTreeMap::new();
    let mut to_ask: VecDeque<(Option<Id>, SocketAddr, Id)> = VecDeque::from([(None, seed, me)]);
    let mut room = vec![0; 65_536];
    let mut requests: u64 = 0;
    loop {
        while asked.len() < AT_ONCE {
            let Some((id, address, target)) = to_ask.pop_front() else { break };
            requests += 1;
            let rpc = Id::of([&secret.0[..], &requests.to_be_bytes()].concat());
            let request = match id {
                None => Message::Ping { rpc, me },
                Some(_) => Message::FindNode { rpc, me, target },
            };
            asked.insert(rpc, (id, Instant::now() + PATIENCE));
            socket.send_to(&write(&request).unwrap_or_default(), address).await?;
        }
        let Some(next) = asked.values().map(|(_, until)| *until).min() else { break };
        let received = match timeout_at(next, socket.recv_from(&mut room)).await {
            Ok(Ok((length, from))) => read(&room[..length]).ok().map(|datagram| (datagram, from)),
            Ok(Err(_)) => None,
            Err(_) => {
                asked.retain(|_, (_, until)| *until > next);
                None
            }
        };
        let contacts = match received {
            Some((Datagram::Message(Message::Pong { rpc, me: id }), from))
                if asked.remove(&rpc).is_some() =>
            {
                vec![Contact { id, address: from.into() }]
            }
            Some((Datagram::Message(Message::Nodes { rpc, nodes }), _)) => {
                let Some((Some(id), _)) = asked.remove(&rpc) else { continue };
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
            if id == me || network.0.len() >= MOST || network.0.contains_key(&id) {
                continue;
            }
            let address = SocketAddr::new(ip, port);
            network.0.insert(id, Found { address, contacts: BTreeSet::new(), answers: false });
            let far =
                (0..RANGES).map(|shared| id.sharing(shared, Id::of([&id.0[..], &[shared as u8]].concat())));
            to_ask.extend([id].into_iter().chain(far).map(|target| (Some(id), address, target)));
        }
    }
    Ok(network)
}

impl fmt::Display for Network {
    /// A line a node, in the order of the ids, with a mark where the id stands in the space of all ids.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const WIDTH: usize = 32;
        let answer = self.0.values().filter(|found| found.answers).count();
        write!(f, "{} nodes, {answer} of them answer", self.0.len())?;
        if self.0.is_empty() {
            return Ok(());
        }
        write!(f, "\n\n{:8}  {:<21}  {:>8}  place among all ids", "id", "address", "contacts")?;
        for (id, found) in &self.0 {
            let place = usize::from(id.0[0]) * WIDTH / 256;
            let map: String = (0..WIDTH).map(|column| if column == place { '●' } else { '·' }).collect();
            let contacts =
                if found.answers { found.contacts.len().to_string() } else { "silent".to_string() };
            write!(f, "\n{id:.8}  {:<21}  {contacts:>8}  {map}", found.address.to_string())?;
        }
        Ok(())
    }
}
