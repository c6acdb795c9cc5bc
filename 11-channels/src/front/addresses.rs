//! A node's copy of the cluster's addresses. Provided code.
//!
//! The **node list** is fixed, and is the same on all nodes. It may end in [`SPARE`] entries, whose IDs are free for
//! **joiners**: nodes whose addresses are not in the list. Nodes exchange the joiners' addresses, and keep the one with the
//! highest version for each ID.

use crate::front::grpc::connect_lazy;
use simnet::NodeId;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use tokio::sync::watch;
use tonic::transport::Channel;

/// An entry at the end of a node list that leaves room for one node to
/// [join later](crate::Channels::join_through).
pub const SPARE: &str = "spare";
/// The maximum length of a node list that has spare entries. Each entry makes every message a little larger.
pub(crate) const MAX_ROOM: usize = 256;
/// The default number of the registry's voters.
const DEFAULT_VOTERS: u32 = 3;

/// The addresses that one node knows, as it sends them to another.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Addresses {
    /// The node list.
    #[prost(string, repeated, tag = "1")]
    pub(crate) list: Vec<String>,
    #[prost(message, repeated, tag = "2")]
    joiners: Vec<Joiner>,
    /// The ID of the node that sends this message.
    #[prost(uint32, tag = "3")]
    pub(crate) from: u32,
    /// The number of the registry's voters.
    #[prost(uint32, tag = "4")]
    pub(crate) voters: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Joiner {
    #[prost(uint32, tag = "1")]
    id: u32,
    #[prost(string, tag = "2")]
    address: String,
    #[prost(uint64, tag = "3")]
    version: u64,
}

/// The address of a node, and the connection to it.
#[derive(Clone)]
pub(crate) struct Route {
    pub(crate) address: String,
    /// A number that increases whenever a joiner takes the ID. It is 0 for a listed node.
    pub(crate) version: u64,
    pub(crate) connection: Channel,
}

impl Route {
    fn new(address: &str, version: u64) -> io::Result<Self> {
        let connection = connect_lazy(address).map_err(|error| {
            io::Error::other(format!("an address must be HOST:PORT, got `{address}`: {error}"))
        })?;
        Ok(Route { address: address.to_string(), version, connection })
    }

    /// Returns the key by which all nodes choose among routes for one ID. The highest wins.
    fn rank(&self) -> (u64, &str) {
        (self.version, &self.address)
    }
}

/// The routes that a node knows. Clones share them.
#[derive(Clone)]
pub(crate) struct AddressBook {
    pub(crate) me: NodeId,
    pub(crate) list: Arc<[String]>,
    /// How many nodes at the start of the list vote in the registry. None of them is spare.
    pub(crate) voters: u32,
    routes: watch::Sender<BTreeMap<NodeId, Route>>,
}

impl AddressBook {
    /// Creates the book of the node with index `me`, which knows no joiner yet. Fails if an argument is invalid.
    pub(crate) fn new(me: usize, list: &[String], voters: Option<u32>) -> io::Result<Self> {
        entry_of(me, list)?;
        if voters == Some(0) {
            return Err(io::Error::other("the number of initial members must be at least 1, got 0"));
        }
        let listed = count_listed(list)?;

        let mut routes = BTreeMap::new();
        for (id, address) in (0..).zip(&list[..listed]) {
            routes.insert(NodeId(id), Route::new(address, 0)?);
        }
        Ok(AddressBook {
            me: NodeId(me as u32),
            list: list.into(),
            voters: voters.unwrap_or(DEFAULT_VOTERS).min(listed as u32),
            routes: watch::Sender::new(routes),
        })
    }

    /// Returns whether the list leaves room for joiners.
    pub(crate) fn has_spares(&self) -> bool {
        self.list.last().is_some_and(|entry| entry == SPARE)
    }

    /// Returns whether `node` is an ID for a joiner, whether or not one has taken it.
    pub(crate) fn is_spare(&self, node: NodeId) -> bool {
        self.list.get(node.index()).is_some_and(|entry| entry == SPARE)
    }

    /// Returns the number of listed nodes, which are the entries of the list that are not spare.
    pub(crate) fn listed(&self) -> u32 {
        self.list.iter().filter(|entry| *entry != SPARE).count() as u32
    }

    /// Returns the number of IDs whose addresses are known.
    pub(crate) fn known(&self) -> u32 {
        self.routes.borrow().len() as u32
    }

    pub(crate) fn knows(&self, node: NodeId) -> bool {
        self.routes.borrow().contains_key(&node)
    }

    pub(crate) fn route(&self, node: NodeId) -> Option<Route> {
        self.routes.borrow().get(&node).cloned()
    }

    /// Waits until `node` has a route other than `old`, and returns it.
    pub(crate) async fn next_route(&self, node: NodeId, old: Option<&Route>) -> Route {
        let mut routes = self.routes.subscribe();
        let routes =
            routes.wait_for(|routes| routes.get(&node).map(Route::rank) > old.map(Route::rank)).await;
        routes.expect("this book keeps the channel open")[&node].clone()
    }

    /// Records that the joiner `node` is at `address`, unless a later address is known.
    pub(crate) fn learn(&self, node: NodeId, address: &str, version: u64) -> io::Result<()> {
        if self.route(node).is_some_and(|known| known.rank() >= (version, address)) {
            return Ok(());
        }
        let route = Route::new(address, version)?;
        self.routes.send_modify(|routes| {
            // Another task may have learned a later address since the check above.
            if routes.get(&node).is_none_or(|known| known.rank() < route.rank()) {
                routes.insert(node, route);
            }
        });
        Ok(())
    }

    /// Learns the joiners that another node knows, unless that node has a different list.
    pub(crate) fn merge(&self, theirs: &Addresses) {
        if theirs.list[..] != self.list[..] {
            return;
        }
        for joiner in &theirs.joiners {
            if self.is_spare(NodeId(joiner.id)) {
                // A joiner checks its own address, so no node of this cluster sends a malformed one.
                let _ = self.learn(NodeId(joiner.id), &joiner.address, joiner.version);
            }
        }
    }

    pub(crate) fn to_message(&self) -> Addresses {
        let mut joiners = Vec::new();
        for (node, route) in self.routes.borrow().iter() {
            if self.is_spare(*node) {
                joiners.push(Joiner { id: node.0, address: route.address.clone(), version: route.version });
            }
        }
        Addresses { list: self.list.to_vec(), joiners, from: self.me.0, voters: self.voters }
    }
}

/// Returns the entry of the node with index `me`, or an error if there is no such node.
fn entry_of(me: usize, list: &[String]) -> io::Result<&String> {
    list.get(me).ok_or_else(|| {
        io::Error::other(format!("the node must be one of 0–{}, got {me}", list.len().saturating_sub(1)))
    })
}

/// Returns the address of the node with index `me`, or an error if the list does not have it.
pub(crate) fn address_of(me: usize, list: &[String]) -> io::Result<&String> {
    let entry = entry_of(me, list)?;
    if entry == SPARE {
        return Err(io::Error::other(format!(
            "n{} is a spare ID, which has no address in the node list; next: join through a running node (--join and --listen)",
            me + 1
        )));
    }
    Ok(entry)
}

/// Returns the number of addresses in a list, or an error if its spare entries are misplaced or too many.
fn count_listed(list: &[String]) -> io::Result<usize> {
    let Some(listed) = list.iter().position(|entry| entry == SPARE) else { return Ok(list.len()) };
    if listed == 0 || list[listed..].iter().any(|entry| entry != SPARE) {
        return Err(io::Error::other(format!(
            "a node list must have at least one address, and its `{SPARE}` entries at the end, got {}",
            list.join(",")
        )));
    }
    if list.len() > MAX_ROOM {
        return Err(io::Error::other(format!(
            "a node list with `{SPARE}` entries may have at most {MAX_ROOM} entries, got {}",
            list.len()
        )));
    }
    Ok(listed)
}
