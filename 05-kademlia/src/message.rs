//! The paper's four RPCs (§2.3) and their replies, the client interface, and a node's timers and outputs.
//! Provided code.

use crate::contact::{Address, Contact};
use crate::id::Id;
use crate::value::Value;
use serde::{Deserialize, Serialize};

use std::net::SocketAddr;
use std::time::Duration;

/// A request or a reply. A reply is matched to its request by the RPC id alone, because addresses can change
/// and several requests to one node can be in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// PING: checks whether the receiver is alive.
    Ping {
        /// A random id, which the reply echoes.
        rpc: Id,
        /// The sender's node id.
        me: Id,
    },
    /// The reply to `Ping`, or to a `Store` that was refused.
    Pong {
        /// The id of the request.
        rpc: Id,
        /// The sender's node id.
        me: Id,
    },
    /// FIND_NODE: requests the receiver's k contacts closest to `target`.
    FindNode {
        /// A random id, which the reply echoes.
        rpc: Id,
        /// The sender's node id.
        me: Id,
        /// The id being looked up, which need not belong to a node.
        target: Id,
    },
    /// FIND_VALUE: requests the value under `key`. If the receiver has none, this acts like `FindNode`.
    FindValue {
        /// A random id, which the reply echoes.
        rpc: Id,
        /// The sender's node id.
        me: Id,
        /// The key being looked up.
        key: Id,
    },
    /// The reply to `FindNode`, or to a `FindValue` for a key that the receiver does not store.
    Nodes {
        /// The id of the request.
        rpc: Id,
        /// At most k contacts, closest to the target first.
        nodes: Vec<Contact>,
    },
    /// The reply to a `FindValue` for a key that the receiver stores.
    Found {
        /// The id of the request.
        rpc: Id,
        /// The stored value.
        value: Value,
        /// The value's remaining time to live (TTL).
        lives: Duration,
    },
    /// STORE: asks the receiver to store a key-value pair.
    Store {
        /// A random id, which the reply echoes.
        rpc: Id,
        /// The sender's node id.
        me: Id,
        /// The key to store the value under.
        key: Id,
        /// The value to store.
        value: Value,
        /// The value's remaining time to live (TTL).
        lives: Duration,
    },
    /// Acknowledges a `Store`. A node that has no capacity for the value replies with `Pong` instead.
    Stored {
        /// The id of the request.
        rpc: Id,
    },
    /// Client to node: publishes a value, with the node as its original publisher.
    Put {
        /// A request id, which the `Done` reply repeats.
        rpc: Id,
        /// The key to store the value under.
        key: Id,
        /// The value to publish.
        value: Value,
    },
    /// Client to node: looks up a value.
    Get {
        /// A request id, which the `Done` reply repeats.
        rpc: Id,
        /// The key to look up.
        key: Id,
    },
    /// Node to client: the result of a `Put` or a `Get`.
    Done {
        /// The id of the request.
        rpc: Id,
        /// The value that a `Get` found, if any.
        value: Option<Value>,
        /// The number of nodes that acknowledged a `Put`.
        copies: u32,
        /// The nodes that the lookup queried, closest first.
        steps: Vec<Step>,
    },
    /// Wraps a message from or to an external node, on its way through the gateway that owns the UDP socket.
    Outside {
        /// The external node's address.
        peer: SocketAddr,
        /// The wrapped request or reply.
        message: Box<Message>,
    },
    /// A request from the program that embeds the node. The node saves its state, and replies with `Done`
    /// once the state is durable.
    Save {
        /// A request id, which the `Done` reply repeats.
        rpc: Id,
    },
}

/// One query of a lookup, as reported to the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Step {
    /// The address of the queried node.
    pub node: Address,
    /// The common prefix length of that node's id and the key.
    pub shared: u8,
    /// The number of hops from the node that started the lookup: 1 if the queried node came from that node's
    /// routing table, 2 if a hop-1 node returned it, and so on.
    pub hop: u8,
    /// Whether the query timed out.
    pub failed: bool,
}

impl Message {
    /// Returns the RPC id and the sender's node id if this is one of the four RPC requests, and `None` for
    /// replies and client messages.
    pub fn asker(&self) -> Option<(Id, Id)> {
        match self {
            Message::Ping { rpc, me }
            | Message::FindNode { rpc, me, .. }
            | Message::FindValue { rpc, me, .. }
            | Message::Store { rpc, me, .. } => Some((*rpc, *me)),
            _ => None,
        }
    }
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Ping { .. } => "Ping",
            Message::Pong { .. } => "Pong",
            Message::FindNode { .. } => "FindNode",
            Message::FindValue { .. } => "FindValue",
            Message::Nodes { .. } => "Nodes",
            Message::Found { .. } => "Found",
            Message::Store { .. } => "Store",
            Message::Stored { .. } => "Stored",
            Message::Put { .. } => "Put",
            Message::Get { .. } => "Get",
            Message::Done { .. } => "Done",
            Message::Outside { message, .. } => message.name(),
            Message::Save { .. } => "Save",
        }
    }

    /// Returns whether the message must not be sent until the node's disk writes are synced. This applies
    /// only to acknowledgments, because only they promise durability.
    fn waits_for_sync(&self) -> bool {
        match self {
            Message::Stored { .. } | Message::Done { .. } => true,
            Message::Outside { message, .. } => message.waits_for_sync(),
            _ => false,
        }
    }

    fn label(&self, names: &simnet::Names) -> Option<String> {
        Some(crate::labels::message(self, names))
    }
}

/// The timers of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// The timeout of the request with this RPC id.
    Answer(Id),
    /// Retries joining, unless the routing table has gained a contact in the meantime.
    Join,
    /// Pings the bootstrap nodes, so that one that has restarted rediscovers the network.
    Greet,
    /// Pings every contact, to remove dead ones.
    Check,
    /// Refreshes the bucket with this index, whose range has had no lookup for the refresh interval.
    Refresh(usize),
    /// Republishes the stored value with this key, for which no STORE has arrived for the refresh interval.
    Replicate(Id),
    /// Renews the value that this node originally published under this key.
    Publish(Id),
    /// Deletes the value with this key when its TTL runs out.
    Expire(Id),
    /// Saves the node's id and closest contacts.
    Save,
    /// Makes the node leave the network, to simulate churn.
    Leave,
    /// Client: sends the next request of the workload.
    Work,
    /// Client: looks up all stored values again.
    Audit,
}

/// The outputs of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Output {
    /// The node has joined the network, and has this many contacts.
    Joined(u32),
    /// Client: a `Put` has completed.
    Stored {
        /// The key that was published.
        key: Id,
        /// The value that was published.
        value: Value,
        /// The number of nodes that stored it.
        copies: u32,
        /// The nodes that the lookup queried.
        steps: Vec<Step>,
    },
    /// Client: a `Get` has completed.
    Looked {
        /// The key that was looked up.
        key: Id,
        /// The value, if it was found.
        value: Option<Value>,
        /// The nodes that the lookup queried.
        steps: Vec<Step>,
    },
    /// Client: a request has timed out, and will be retried.
    Unanswered,
    /// Client: the workload is complete. Periodic audits follow.
    Finished,
    /// Client: an audit (a round that looks up every stored value again) is complete, and did not find these
    /// keys.
    Missed(Vec<Id>),
}
