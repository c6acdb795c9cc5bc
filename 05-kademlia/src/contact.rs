//! Contacts: the pairs of id and address that routing tables store and that nodes exchange. Provided code.

use crate::id::Id;
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

/// The information needed to route to a node: the paper's ⟨IP address, UDP port, node ID⟩ triple.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Contact {
    /// The node's position in the 160-bit id space.
    pub id: Id,
    /// Where to send messages for the node.
    pub address: Address,
}

/// The address of a node: either a node of the same simnet cluster, or an external node that is reached over
/// UDP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Address {
    /// A node in the same simnet cluster.
    Node(NodeId),
    /// An external node that uses the UDP protocol of the Python package `kademlia`. See
    /// [`wire`](crate::wire).
    Udp(IpAddr, u16),
}

impl From<SocketAddr> for Address {
    fn from(socket: SocketAddr) -> Self {
        // An IPv4-mapped IPv6 address must compare equal to the plain IPv4 address.
        Address::Udp(socket.ip().to_canonical(), socket.port())
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Node(node) => write!(f, "{node}"),
            Address::Udp(ip, port) => write!(f, "{}", SocketAddr::new(*ip, *port)),
        }
    }
}
