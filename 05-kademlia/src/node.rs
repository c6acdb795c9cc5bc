//! A node of the run: a member of the network, or a client, as a [`Process`]. Given whole.

use crate::client::Client;
use crate::contact::Address;
use crate::message::{Message, Output, Timer};
use crate::peer::Peer;
use serde::Serialize;
use simnet::{Context, Names, NodeId, Observe, Process};

/// A node's access to time, timers, messages and storage.
pub type Ctx<'a> = Context<'a, Node>;

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(clippy::large_enum_variant, reason = "nearly all nodes are the large one")]
pub enum Node {
    /// A member of the network.
    Peer(Peer),
    /// A client.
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
            (Node::Client(_), message) => ctx.note(format!("ignored {message:?}: clients only ask")),
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match self {
            Node::Peer(peer) => peer.alarm(timer, ctx),
            Node::Client(client) => client.alarm(timer, ctx),
        }
    }
}

/// The part of a node's state that pictures show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum View {
    /// A member of the network.
    Peer {
        /// How many contacts it has.
        contacts: usize,
        /// How many values it keeps.
        values: usize,
        /// How many searches are under way.
        searches: usize,
    },
    /// A client.
    Client {
        /// How many requests have no answer yet.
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
            Node::Peer(peer) if !peer.has_joined => Some("an answer of a seed".to_string()),
            Node::Peer(peer) => (!peer.searches.is_empty()).then(|| "answers to its searches".to_string()),
            Node::Client(client) => (client.waits() > 0).then(|| "answers to its requests".to_string()),
        }
    }
}
