//! The directory (discovery service), which lists the publishers of each topic and the leader of each group.
//! Provided code.
//!
//! Every node contains a [`Directory`] component. A role sends it [`Ask`]s and receives [`Answer`]s, and does
//! not depend on the implementation.
//!
//! | Request | Reply | Served by |
//! |---|---|---|
//! | [`Ask::Put`] | [`Answer::Stored`] | the experiment's directory |
//! | [`Ask::Find`] | [`Answer::Found`], possibly without records | the experiment's directory |
//! | [`Ask::Lead`] | [`Answer::Led`], with the leader and epoch | [`central`], or a lock of lab 06 |
//!
//! All implementations have the same semantics:
//!
//! - **Clients poll.** Requests and replies may be lost, so the roles repeat their requests.
//! - **Records are soft state.** A record expires one lease after its last `Put`. Its node renews it after a
//!   third of the lease.
//! - **A record is identified by its topic and node.** A higher session replaces a lower one, never the
//!   reverse.
//!
//! | Kind | Modules | Built on |
//! |---|---|---|
//! | `central` | [`central`] | one server |
//! | `chord` | [`ring`], [`rules`] | part A |
//! | `kademlia` | [`slots`] | lab 05 |
//! | `coordination` | [`service`], [`sessions`] | lab 06, or lab 10's ensemble on several nodes |
//!
//! A distributed hash table (DHT) cannot elect a leader, because two of its nodes may briefly claim the same
//! key. In a cluster with brokers, its first three nodes therefore also run lab 10's ensemble, which holds
//! the locks.

pub mod central;
mod recipes;
pub mod ring;
pub mod rules;
pub mod service;
pub mod sessions;
pub mod slots;

use crate::chord;
use crate::contract::Offer;
use crate::node::Pace;
use central::Central;
use raft::node::Notice;
use ring::Ring;
use serde::{Deserialize, Serialize};
use service::Service;
use sessions::{Purpose, Sessions};
use simnet::trace::Name;
use simnet::{Context, NodeId, Process};
use slots::Slots;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A directory's access to time, timers, messages and storage.
type Ctx<'a> = Context<'a, Directory>;

/// The directory implementation, which an experiment selects with the key `directory`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// One server stores all records.
    #[default]
    Central,
    /// The Chord ring of part A stores the records.
    Chord,
    /// Lab 05's Kademlia stores the records.
    Kademlia,
    /// Lab 06's coordination service stores the records and elects the leaders.
    Coordination,
}

/// The directory's configuration, which every node knows from the start.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Layout {
    /// The implementation to use.
    pub kind: Kind,
    /// The directory's nodes, `d1`, `d2`, … There is at least one.
    pub members: Arc<[NodeId]>,
    /// The maximum number of records of one topic.
    pub records: u32,
    /// Whether the cluster has brokers, whose leaders the directory must elect.
    pub has_brokers: bool,
    /// The timeouts that all nodes use.
    pub pace: Pace,
    /// Whether a server of an ensemble that starts with an empty disk asks all others whether they have data.
    pub asks_first: bool,
}

impl Layout {
    /// Returns the directory nodes that run the ZooKeeper-like coordination service. The result is empty if
    /// that service is not used, in which case the first directory node elects the brokers' leaders with
    /// leases.
    pub fn servers(&self) -> &[NodeId] {
        match self.kind {
            Kind::Coordination => &self.members,
            // The first three members elect the leaders. With fewer members, the service is not used.
            Kind::Chord | Kind::Kademlia if self.has_brokers => self.members.get(..3).unwrap_or_default(),
            _ => &[],
        }
    }

    /// Returns the name of `node`, or `None` if it is not a directory node.
    fn name(&self, node: NodeId) -> Option<String> {
        self.members.iter().position(|member| *member == node).map(|index| format!("d{}", index + 1))
    }

    /// Returns the time after which a DHT member that has not replied is presumed dead.
    fn request_timeout(&self) -> Duration {
        self.pace.election / 3
    }
}

/// A directory record, which announces a publisher of a topic or the leader of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record {
    /// The publisher's topic, or [`BROKERS`] for a leader.
    pub topic: Name,
    /// The node that the record announces.
    pub node: NodeId,
    /// The record's version: the publisher's session number, which increases at every restart, or the
    /// leader's epoch.
    pub session: u64,
    /// The time to live after each `Put`, in milliseconds.
    pub lease_ms: u32,
    /// The details of the publisher or leader.
    pub entry: Entry,
}

impl Record {
    /// Encodes the record as one line of JSON, for directories that store text.
    fn text(&self) -> String {
        serde_json::to_string(self).expect("records are plain data")
    }

    /// Decodes the output of `text`, and returns `None` if it is malformed.
    fn read(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }
}

/// The reserved topic under which the leaders of all groups register.
pub const BROKERS: &str = "brokers";

/// The role-specific part of a [`Record`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Entry {
    /// The node publishes the topic with this QoS.
    Publisher(Offer),
    /// The node is a broker that leads a group.
    Leader {
        /// The group, numbered from 1.
        group: u32,
        /// The number of samples per second that the leader receives.
        load: u32,
        /// The number of active groups. Only the value from the leader of group 1 is authoritative.
        active: u32,
    },
}

/// A request from a publisher, broker or subscriber to the directory (the discovery service).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Ask {
    /// Stores or renews this record.
    Put(Record),
    /// Requests the records of this topic.
    Find(Name),
    /// Requests or renews a leadership lease.
    Lead {
        /// The group that this node wants to lead.
        group: u32,
        /// The epoch in which this node believes it already leads.
        holding: Option<u64>,
    },
}

/// A reply from the directory.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Answer {
    /// The node's record for this topic has been stored.
    Stored(Name),
    /// The unexpired records of this topic.
    Found(Name, Vec<Record>),
    /// The current leader of a group.
    Led {
        /// The group that the request named.
        group: u32,
        /// The group's current epoch.
        epoch: u64,
        /// The broker that holds the lease in this epoch.
        leader: NodeId,
        /// The time until the lease expires unless it is renewed, in milliseconds.
        left_ms: u32,
    },
}

/// The directory component of one node, which acts as a server, a client or both.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Directory {
    part: Part,
    /// The coordination server, if this node runs one.
    service: Option<Service>,
    /// The coordination client, if this node needs one.
    sessions: Option<Box<Sessions>>,
    /// Elects the leaders unless the coordination service does, and stores the records of [`Kind::Central`].
    central: Central,
    /// The nodes in the latest `Found` reply for each topic. Only the monitor and the log of operations read it.
    pub(crate) found: BTreeMap<Name, Vec<NodeId>>,
    /// The directory's first node, `d1`. The others have the following IDs.
    first_member: NodeId,
    /// What the coordination server has yet to tell the operator.
    notices: Vec<Notice>,
}

/// The backend that stores the records.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Part {
    /// The central directory server stores the records; see [`Directory::central`].
    Central,
    Ring(Box<Ring>),
    Slots(Box<Slots>),
    /// The ZooKeeper-like coordination service of lab 06 stores the records.
    Coordination,
}

/// A message between the directory components of two nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// A message of the central directory.
    Central(central::Message),
    /// A message of the Chord ring.
    Chord(chord::Message),
    /// A message of lab 05's Kademlia.
    Kademlia(Box<kademlia::Message>),
    /// A message between a client and a server of lab 06's coordination service.
    Service(Box<coordination::Message>),
    /// A Raft message between the nodes that replicate the coordination service (lab 10).
    Raft(Box<raft::Message<coordination::tree::Tree>>),
}

/// The timers of the directory component.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// A timer of the Chord ring.
    Chord(chord::Timer),
    /// A timer of lab 05's Kademlia.
    Kademlia(kademlia::message::Timer),
    /// A timer of a coordination server.
    Service(raft::ensemble::Timer),
    /// A timer of one of the coordination client's sessions.
    Session(Purpose, coordination::node::Timer),
    /// This node has not renewed its record within the lease, so the record must be deleted from the
    /// coordination service.
    Lapse,
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Central(message) => message.name(),
            Message::Chord(message) => message.name(),
            Message::Kademlia(message) => message.name(),
            Message::Service(message) => message.name(),
            Message::Raft(message) => message.name(),
        }
    }

    /// Messages other than Raft's always wait for a disk sync, because a record contains its publisher's
    /// session number, which must be durable before the record is sent.
    fn waits_for_sync(&self) -> bool {
        match self {
            Message::Raft(message) => message.waits_for_sync(),
            _ => true,
        }
    }
}

impl Directory {
    /// Creates the directory component of the node `me`.
    pub fn new(me: NodeId, layout: &Layout) -> Self {
        let part = match layout.kind {
            Kind::Central => Part::Central,
            Kind::Chord => Part::Ring(Box::new(Ring::new(me, layout))),
            Kind::Kademlia => Part::Slots(Box::new(Slots::new(me, layout))),
            Kind::Coordination => Part::Coordination,
        };
        let is_server = layout.servers().contains(&me);
        let service = if is_server { Some(Service::new(me, layout)) } else { None };
        let is_client = !layout.servers().is_empty() && !layout.members.contains(&me);
        let sessions = if is_client { Some(Box::new(Sessions::new(layout.clone()))) } else { None };
        let central = Central::new(layout.members[0], layout.pace.election);
        Directory {
            part,
            service,
            sessions,
            central,
            found: BTreeMap::new(),
            first_member: layout.members[0],
            notices: Vec::new(),
        }
    }

    /// Takes the notices of this node's coordination server, each as a sentence about the node `me`.
    pub(crate) fn take_notices(&mut self, me: NodeId) -> Vec<String> {
        let name = |node: NodeId| format!("d{}", node.0 - self.first_member.0 + 1);
        self.notices.drain(..).map(|notice| format!("{} {}", name(me), notice.describe(name))).collect()
    }

    /// Returns the node's Chord component, if the directory is a Chord ring.
    pub fn ring(&self) -> Option<&Ring> {
        if let Part::Ring(ring) = &self.part { Some(ring) } else { None }
    }

    /// Clears the outputs that were retained for the monitor. It is called at the start of each event.
    pub(crate) fn next_event(&mut self) {
        if let Part::Ring(ring) = &mut self.part {
            ring.outputs.clear();
        }
    }

    /// Submits a request. The reply is an output of this or a later handler.
    pub fn ask(&mut self, ask: Ask, ctx: &mut Ctx<'_>) {
        if let Some(sessions) = &mut self.sessions {
            if self.part == Part::Coordination || matches!(ask, Ask::Lead { .. }) {
                sessions.ask(ask, ctx);
                return;
            }
            // Also store a leader's record in the coordination service, where its backups look for it.
            if matches!(&ask, Ask::Put(record) if &*record.topic == BROKERS) {
                sessions.ask(ask.clone(), ctx);
            }
        }
        match (&mut self.part, ask) {
            (Part::Ring(ring), Ask::Put(record)) => ring.put(&record, ctx),
            (Part::Ring(ring), Ask::Find(topic)) => ring.find(&topic, ctx),
            (Part::Slots(slots), Ask::Put(record)) => slots.put(record, ctx),
            (Part::Slots(slots), Ask::Find(topic)) => slots.find(&topic, ctx),
            (_, ask) => self.central(ctx, |central, ctx| central.ask(ask, ctx)),
        }
    }

    /// Runs a handler of the central directory's component, and outputs its replies.
    fn central(&mut self, ctx: &mut Ctx<'_>, react: impl FnOnce(&mut Central, &mut Context<'_, Central>)) {
        let never = |timer: central::Timer| match timer {};
        let answers = ctx.part(Message::Central, never, |ctx| react(&mut self.central, ctx));
        for answer in answers {
            ctx.output(answer);
        }
    }
}

/// Logs and drops a message from a node that was configured with another kind of directory.
fn ignore(message: &Message, ctx: &mut Ctx<'_>) {
    ctx.note(format!("ignored {}: it is for another kind of directory", simnet::Message::name(message)));
}

impl Process for Directory {
    type Message = Message;
    type Timer = Timer;
    type Output = Answer;

    fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.central(ctx, |central, ctx| central.start(ctx));
        match &mut self.part {
            Part::Ring(ring) => ring.react(ctx, |node, ctx| node.start(ctx)),
            Part::Slots(slots) => slots.react(ctx, |peer, ctx| peer.start(ctx)),
            Part::Central | Part::Coordination => {}
        }
        if let Some(service) = &mut self.service {
            self.notices.extend(service.start(ctx));
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        match (&mut self.part, message) {
            (Part::Ring(ring), Message::Chord(message)) => {
                ring.react(ctx, |node, ctx| node.receive(from, message, ctx));
            }
            (Part::Slots(slots), Message::Kademlia(message)) => {
                slots.react(ctx, |peer, ctx| peer.receive(from, *message, ctx));
            }
            (_, Message::Central(message)) => {
                self.central(ctx, |central, ctx| central.receive(from, message, ctx));
            }
            (_, message) => match (&mut self.service, &mut self.sessions, message) {
                (Some(service), _, message) => self.notices.extend(service.receive(from, message, ctx)),
                (_, Some(sessions), Message::Service(message)) => sessions.receive(from, *message, ctx),
                (_, _, message) => ignore(&message, ctx),
            },
        }
    }

    fn alarm(&mut self, timer: Timer, ctx: &mut Ctx<'_>) {
        match (&mut self.part, timer) {
            (Part::Ring(ring), Timer::Chord(timer)) => ring.react(ctx, |node, ctx| node.alarm(timer, ctx)),
            (Part::Slots(slots), Timer::Kademlia(timer)) => {
                slots.react(ctx, |peer, ctx| peer.alarm(timer, ctx))
            }
            (_, timer) => match (&mut self.service, &mut self.sessions, timer) {
                (Some(service), _, Timer::Service(timer)) => self.notices.extend(service.alarm(timer, ctx)),
                (_, Some(sessions), Timer::Session(purpose, timer)) => sessions.alarm(purpose, timer, ctx),
                (_, Some(sessions), Timer::Lapse) => sessions.lapse(ctx),
                (_, _, timer) => unreachable!("{timer:?} belongs to another kind of directory"),
            },
        }
    }
}
