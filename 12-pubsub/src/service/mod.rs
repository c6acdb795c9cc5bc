//! The service that `pubsub up` runs: the lab's protocol, carrying the payloads of real clients. Provided
//! code.
//!
//! A [`Server`] wraps the lab's [`Node`]s. It attaches payloads to the messages that carry samples, and
//! removes them again at the receiver, so that the nodes handle only sequence numbers.
//!
//! ```text
//!                ┌─────────── gateway ───────────┐      ┌────────────────┐
//!   publish ────>│ a publisher node per topic    ├─────>│ b1, the leader ├───> b2, a backup
//!   subscribe <──┤ a subscriber node per client  │<─────┤                │
//!                └───────────────┬───────────────┘      └───────┬────────┘
//!                                └────> d1, the directory <─────┘
//! ```
//!
//! A cluster has a fixed list of servers, whereas clients come and go. The **gateway** therefore creates
//! publisher and subscriber nodes on demand, inside its own process, and a [`Packet::Routed`] names the nodes
//! at both ends.
//!
//! | Module | Contents |
//! |---|---|
//! | [`client`] | The requests and events between a client and the gateway, and their limits |
//! | `hosted` | Running a node inside a server |
//! | `payloads` | Storing payloads, and attaching them to messages |
//! | `readers` | Tracking the samples that are on their way to each reader |
//! | `retransmission` | Limiting the large histories that a server sends |
//! | `stream` | Flow control and acknowledgments for one publisher node |
//! | `gateway` | Mapping clients to publisher and subscriber nodes |

pub mod client;
mod gateway;
mod hosted;
mod payloads;
mod readers;
mod retransmission;
mod stream;

use crate::balance::Limits;
use crate::broker::Broker;
use crate::directory::central::EPOCHS;
use crate::message::Message;
use crate::node::{self, Node, Output, Pace, Role, wall_clock_ms};
use crate::referee::Reign;
use client::{Bytes, ClientId, Event, Request};
use gateway::Gateway;
use hosted::Hosted;
use payloads::Payloads;
use retransmission::Retransmissions;
use serde::{Deserialize, Serialize};
use simnet::{Cluster, Context, NodeId, Observe, Process};
use std::collections::BTreeMap;
use std::time::Duration;

/// The server that clients connect to.
pub const GATEWAY: NodeId = NodeId(0);
/// The server of the central directory.
const DIRECTORY: NodeId = NodeId(1);
/// The first broker. The others have the following IDs.
const FIRST_BROKER: NodeId = NodeId(2);
/// The lowest ID of a node inside the gateway. Every lower ID belongs to a server.
const FIRST_GATEWAY_NODE: u32 = 1_000;

/// The timeouts of all nodes of the service.
pub const PACE: Pace = Pace {
    lease: Duration::from_millis(1_500),
    look: Duration::from_millis(50),
    election: Duration::from_secs(1),
};

/// How long a broker keeps a subscription that is not renewed. A broker discards the log of a topic without
/// subscribers, so after a longer pause of the gateway, it fetches every history again. A broker's record
/// in the directory lasts as long, and `hosted.rs` keeps its renewals at the shorter interval of the other nodes.
const BROKER_LEASE: Duration = Duration::from_secs(10);

type Ctx<'a> = Context<'a, Server>;

/// Builds a cluster of the servers `gateway`, `d1`, `b1`, `b2`, … Its last node, `clients`, has no process,
/// and represents all clients.
pub fn cluster(brokers: u8) -> Cluster<Server> {
    let mut cluster = Cluster::new();
    let clients = NodeId(FIRST_BROKER.0 + u32::from(brokers));
    cluster.node("gateway", move || Server(Kind::Gateway(Box::new(Gateway::new(clients)))));
    cluster.node("d1", || Server::of(DIRECTORY, Role::Directory));
    for index in 0..u32::from(brokers) {
        cluster.node(format!("b{}", index + 1), move || {
            // All brokers form one group, so the load thresholds are never used.
            let limits = Limits { high: 0, low: 0, looks: 1 };
            let broker = Broker::new(1, index == 0, limits, Pace { lease: BROKER_LEASE, ..PACE });
            Server::of(NodeId(FIRST_BROKER.0 + index), Role::Broker(Box::new(broker)))
        });
    }
    cluster.outsider("clients");
    cluster
}

/// A message to or from a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Packet {
    /// A message between two of the lab's nodes.
    Routed {
        /// The node that sent the message.
        from: NodeId,
        /// The node that receives the message.
        to: NodeId,
        /// The message of the lab's protocol.
        message: Message,
        /// The payload of each sample in `message`, by sequence number.
        payloads: BTreeMap<u64, Bytes>,
    },
    /// A client's request to the gateway.
    Request(ClientId, Request),
    /// The gateway's event for a client.
    Event(ClientId, Event),
}

impl simnet::Message for Packet {
    fn name(&self) -> &'static str {
        match self {
            Packet::Routed { message, .. } => message.name(),
            Packet::Request(..) => "Request",
            Packet::Event(..) => "Event",
        }
    }
}

/// What a server reports to its operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub enum Notice {
    /// The server has read its storage and is running.
    Started,
    /// This broker has become the leader.
    Leads,
    /// The gateway has discarded the history of this topic, to stay within [`client::MAX_STREAMS`].
    Evicted(Bytes),
}

/// One process of the service: the gateway, the directory or a broker.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Server(Kind);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Kind {
    Gateway(Box<Gateway>),
    /// The directory or a broker.
    Single(Box<Hosted>, Payloads, Retransmissions),
}

/// The storage key under which the directory's server saves the storage of its node.
const NODE_STORAGE: &str = "node";

impl Server {
    fn of(id: NodeId, role: Role) -> Self {
        Server(Kind::Single(Box::new(Hosted::new(id, role)), Payloads::default(), Retransmissions::default()))
    }

    /// Returns the size of the payloads that this server stores, as [`client::cost`] counts it.
    pub fn stored_bytes(&self) -> usize {
        match &self.0 {
            Kind::Gateway(gateway) => gateway.payloads.bytes(),
            Kind::Single(_, payloads, _) => payloads.bytes(),
        }
    }
}

/// Runs a handler of the directory's or a broker's node, and executes its effects.
fn run_single(
    node: &mut Hosted,
    payloads: &Payloads,
    retransmissions: &mut Retransmissions,
    ctx: &mut Ctx<'_>,
    react: impl FnOnce(&mut Node, &mut node::Ctx<'_>),
) {
    let effects = node.run(ctx, react);
    if effects.needs_sync {
        ctx.storage().write(NODE_STORAGE, &node.storage.as_writes().collect::<Vec<_>>());
        ctx.storage().sync();
    }
    if effects.outputs.iter().any(|output| matches!(output, Output::Leads { .. })) {
        ctx.output(Notice::Leads);
    }
    node.send(effects.messages, payloads, retransmissions, ctx);
}

/// Raises the stored epoch to the wall-clock time. Epochs then keep increasing even if the directory's disk
/// was lost or restored from a backup, which matters because nodes reject an epoch below one that they know.
fn raise_epoch(ctx: &mut node::Ctx<'_>) {
    let Some(now_ms) = wall_clock_ms(ctx) else { return };
    let mut reigns: BTreeMap<u32, Reign> = ctx.storage().read(EPOCHS).unwrap_or_default();
    let reign = reigns.entry(1).or_insert(Reign { epoch: 0, leader: FIRST_BROKER });
    reign.epoch = reign.epoch.max(now_ms);
    ctx.storage().write(EPOCHS, &reigns);
}

impl Process for Server {
    type Message = Packet;
    /// A timer of the node with this ID.
    type Timer = (NodeId, node::Timer);
    type Output = Notice;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        ctx.output(Notice::Started);
        match &mut self.0 {
            Kind::Gateway(gateway) => gateway.start(ctx),
            Kind::Single(node, payloads, retransmissions) => {
                let writes: Vec<_> = ctx.storage().read(NODE_STORAGE).unwrap_or_default();
                for write in writes {
                    node.storage.apply(write);
                }
                run_single(node, payloads, retransmissions, ctx, |node, ctx| {
                    if ctx.me() == DIRECTORY {
                        raise_epoch(ctx);
                    }
                    node.start(ctx);
                });
            }
        }
    }

    fn receive(&mut self, _: NodeId, packet: Packet, ctx: &mut Ctx<'_>) {
        match (&mut self.0, packet) {
            (Kind::Gateway(gateway), Packet::Request(client, request)) => {
                gateway.request(client, request, ctx);
            }
            (Kind::Gateway(gateway), Packet::Routed { from, to, message, payloads }) => {
                gateway.receive(from, to, message, payloads, ctx);
            }
            (Kind::Single(node, stored, retransmissions), Packet::Routed { from, message, payloads, .. }) => {
                retransmissions.readers.record_renewal(from, &message, ctx.steady());
                if let Some((publisher, session)) = payloads::origin(&message) {
                    for (number, payload) in payloads {
                        stored.insert(publisher, session, number, payload);
                    }
                }
                run_single(node, stored, retransmissions, ctx, |node, ctx| node.receive(from, message, ctx));
            }
            (_, packet) => ctx.note(format!("ignored {packet:?}: it is for another kind of server")),
        }
    }

    fn alarm(&mut self, (id, timer): Self::Timer, ctx: &mut Ctx<'_>) {
        match &mut self.0 {
            Kind::Gateway(gateway) => gateway.alarm(id, timer, ctx),
            Kind::Single(node, payloads, retransmissions) => {
                retransmissions.readers.forget_silent(ctx.steady());
                run_single(node, payloads, retransmissions, ctx, |node, ctx| node.alarm(timer, ctx))
            }
        }
    }
}

impl Observe for Server {
    /// The state of the directory's or a broker's node. The gateway shows none.
    type View = Option<node::View>;

    fn view(&self) -> Self::View {
        match &self.0 {
            Kind::Gateway(_) => None,
            Kind::Single(hosted, ..) => Some(hosted.node.view()),
        }
    }
}
