//! The [`Process`] that simnet runs: either a Kademlia node or the workload generator. Provided code.

use crate::client::Client;
use crate::contact::Address;
use crate::message::{Message, Output, Timer};
use crate::peer::Peer;
use serde::Serialize;
use serde_json::json;
use simnet::text::truncate;
use simnet::{Context, Names, NodeId, Observe, Process};

/// A node's access to time, timers, messages and storage.
pub type Ctx<'a> = Context<'a, Node>;

/// How much of a peer's state the page of a run shows. Its `contacts` and `values` count everything.
const MAX_SHOWN_CONTACTS: usize = 20;
const MAX_SHOWN_KEYS: usize = 8;
const MAX_SHOWN_VALUE_CHARS: usize = 24;

/// The role of a process in the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(clippy::large_enum_variant, reason = "almost every node is a `Peer`, so boxing would save nothing")]
pub enum Node {
    /// A Kademlia node.
    Peer(Peer),
    /// The workload generator.
    Client(Client),
}

impl Process for Node {
    type Message = Message;
    type Timer = Timer;
    type Output = Output;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        match self {
            Node::Peer(peer) => peer.start(ctx),
            Node::Client(client) => client.start(ctx),
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match (self, message) {
            (Node::Peer(peer), Message::Outside { peer: address, message }) => {
                if peer.gateway == Some(from) {
                    peer.receive(address.into(), *message, ctx);
                }
            }
            (Node::Peer(peer), message) => peer.receive(Address::Node(from), message, ctx),
            (Node::Client(client), Message::Done { rpc, value, copies, steps }) => {
                client.answered(rpc, value, copies, steps, ctx);
            }
            (Node::Client(_), message) => {
                ctx.note(format!("ignored {message:?}: the client serves no requests"))
            }
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match self {
            Node::Peer(peer) => peer.alarm(timer, ctx),
            Node::Client(client) => client.alarm(timer, ctx),
        }
    }

    fn output_label(output: &Self::Output, _names: &Names) -> Option<String> {
        crate::labels::output(output)
    }
}

/// The part of a node's state that diagrams show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// A Kademlia node.
    Peer {
        /// The number of contacts in its routing table.
        contacts: usize,
        /// The number of values that it stores.
        values: usize,
        /// The number of searches in progress.
        searches: usize,
    },
    /// The workload generator.
    Client {
        /// The number of pending requests.
        waits: usize,
    },
}

impl Observe for Node {
    type View = View;

    fn view(&self) -> View {
        match self {
            Node::Peer(peer) => View::Peer {
                contacts: peer.table().contacts().count(),
                values: peer.values().iter().count(),
                searches: peer.searches.len(),
            },
            Node::Client(client) => View::Client { waits: client.waits() },
        }
    }

    fn waits_for(&self, _names: &Names) -> Option<String> {
        match self {
            Node::Peer(peer) if !peer.has_joined => Some("a reply from a bootstrap node".to_string()),
            Node::Peer(peer) if !peer.searches.is_empty() => {
                Some(format!("replies to its lookups ({} in progress)", peer.searches.len()))
            }
            Node::Client(client) if client.waits() > 0 => {
                Some(format!("replies to its requests ({} pending)", client.waits()))
            }
            Node::Peer(_) | Node::Client(_) => None,
        }
    }

    fn recorded_state(&self) -> serde_json::Value {
        let mut state = json!(self.view());
        if let Node::Peer(peer) = self {
            state["id"] = json!(format!("{:?}", peer.id()));
            state["buckets"] = shown_buckets(peer);
            state["keys"] = shown_keys(peer);
        }
        state
    }

    fn protocol_state(&self, _names: &Names) -> serde_json::Value {
        self.recorded_state()
    }
}

/// Returns the ids in a peer's nearest buckets, by the number of leading bits that they share with its own.
fn shown_buckets(peer: &Peer) -> serde_json::Value {
    let mut shown = json!({});
    let mut remaining = MAX_SHOWN_CONTACTS;
    for (shared_bits, bucket) in peer.table().buckets().iter().enumerate().rev() {
        let entries = bucket.entries().iter().take(remaining);
        let mut ids: Vec<String> = entries.map(|entry| format!("{:?}", entry.contact.id)).collect();
        remaining -= ids.len();
        if ids.is_empty() {
            continue;
        }
        if ids.len() < bucket.entries().len() {
            ids.push("…".to_owned());
        }
        shown[shared_bits.to_string()] = json!(format!("[{}]", ids.join(" ")));
    }
    shown
}

/// Returns a peer's first keys, each with the beginning of its value.
fn shown_keys(peer: &Peer) -> serde_json::Value {
    let mut shown = json!({});
    for (key, kept) in peer.values().iter().take(MAX_SHOWN_KEYS) {
        shown[format!("{key:?}")] = json!(truncate(&format!("{:?}", kept.value), MAX_SHOWN_VALUE_CHARS));
    }
    shown
}
