//! The directory: who publishes a topic, and which broker leads a group. Given whole.
//!
//! Each node has a [`Directory`] as a part of itself. A role never sees which kind of directory it is: it has [`Ask`]s, and gets [`Answer`]s.
//!
//! | ask | answer | kept by |
//! |---|---|---|
//! | [`Ask::Put`] a record | [`Answer::Stored`] | the directory of the experiment |
//! | [`Ask::Find`] the records of a topic | [`Answer::Found`], also when there are none | the directory of the experiment |
//! | [`Ask::Lead`] a group | [`Answer::Led`]: who leads it, in which epoch | [`central`], or the lock of the coordination service |
//!
//! Rules that all directories share:
//! - **They only answer.** An ask or an answer may be lost. The roles ask again.
//! - **A record lives for its lease**, counted from the last time that it was put. Its node puts it again after a third of the lease.
//! - **A record's name** is its topic and its node. One with a later session replaces one with an earlier session, never the reverse.
//!
//! | kind | files | built on |
//! |---|---|---|
//! | `central` | [`central`] | one server |
//! | `chord` | [`ring`], [`rules`] | part A |
//! | `kademlia` | [`slots`] | lab 05 |
//! | `coordination` | [`service`], [`sessions`] | lab 06; with several nodes, lab 10's ensemble |
//!
//! A hash table cannot decide who leads: two of its nodes may take one key for theirs. So in a run with brokers its first three nodes are lab 10's
//! ensemble, too, and have the locks.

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

/// The kinds of directories: the experiment's key `directory`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// One server has all records.
    #[default]
    Central,
    /// Part A's ring has them.
    Chord,
    /// Lab 05's hash table has them.
    Kademlia,
    /// Lab 06's service has them, and elects the leaders.
    Coordination,
}

/// The directory of a run, as each node knows it from the start.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Layout {
    /// The kind.
    pub kind: Kind,
    /// The nodes that keep it: `d1`, `d2`, … There is at least one.
    pub members: Arc<[NodeId]>,
    /// The most records of one topic.
    pub records: u32,
    /// Whether there are leaders to elect.
    pub has_brokers: bool,
    /// How long nodes wait.
    pub pace: Pace,
}

impl Layout {
    /// The members that run the coordination service; none where the referee on the first one decides who leads.
    pub fn servers(&self) -> &[NodeId] {
        match self.kind {
            Kind::Coordination => &self.members,
            Kind::Chord | Kind::Kademlia if self.has_brokers => self.members.get(..3).unwrap_or_default(),
            _ => &[],
        }
    }

    /// The name of a member.
    fn name(&self, node: NodeId) -> Option<String> {
        self.members.iter().position(|member| *member == node).map(|place| format!("d{}", place + 1))
    }

    /// A member of a hash table that does not answer within this time counts as dead.
    fn patience(&self) -> Duration {
        self.pace.election / 3
    }
}

/// A record: who publishes a topic, or who leads a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record {
    /// The topic; [`BROKERS`] for a broker.
    pub topic: Name,
    /// The node.
    pub node: NodeId,
    /// Its life, or its epoch: a later one has a greater number.
    pub session: u64,
    /// The record lives for so long after it was put.
    pub lease_ms: u32,
    /// What the node says of itself.
    pub entry: Entry,
}

impl Record {
    /// The record as one line of JSON, for directories that keep text.
    fn text(&self) -> String {
        serde_json::to_string(self).expect("records are plain data")
    }

    /// The record of such a line.
    fn read(text: &str) -> Option<Self> {
        serde_json::from_str(text).ok()
    }
}

/// The topic under which leading brokers are found.
pub const BROKERS: &str = "brokers";

/// What a node says of itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Entry {
    /// It publishes the topic.
    Publisher(Offer),
    /// It is a broker, and leads a group.
    Leader {
        /// The group.
        group: u32,
        /// How many samples a second come to it.
        load: u32,
        /// How many groups share the topics, as the leader of the first group has decided.
        active: u32,
    },
}

/// What a role asks of the directory.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Ask {
    /// Keep this record of mine.
    Put(Record),
    /// Who is there for this topic?
    Find(Name),
    /// Let me lead this group.
    Lead {
        /// The group.
        group: u32,
        /// The epoch in which this node leads it already, and wants to go on.
        holding: Option<u64>,
    },
}

/// What the directory answers.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Answer {
    /// The record is kept.
    Stored(Name),
    /// The records of this topic.
    Found(Name, Vec<Record>),
    /// The state of a group.
    Led {
        /// The group.
        group: u32,
        /// The present epoch.
        epoch: u64,
        /// Who leads in it.
        leader: NodeId,
        /// For how long at least, in milliseconds, unless the leader asks again.
        left_ms: u32,
    },
}

/// The directory, as a part of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Directory {
    part: Part,
    /// Its share in the coordination service: a server, or a client.
    service: Option<Service>,
    sessions: Option<Box<Sessions>>,
    /// Decides who leads, unless the coordination service does, and keeps the records of [`Kind::Central`].
    central: Central,
    /// The nodes whose records this node has found last, by topic: for the rules to judge.
    pub(crate) found: BTreeMap<Name, Vec<NodeId>>,
}

/// The part that keeps the records.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Part {
    /// [`Directory::central`] does.
    Central,
    Ring(Box<Ring>),
    Slots(Box<Slots>),
    /// The coordination service does.
    Coordination,
}

/// The messages between the nodes' directories.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Of the central directory.
    Central(central::Message),
    /// Of the ring.
    Chord(chord::Message),
    /// Of lab 05.
    Kademlia(Box<kademlia::Message>),
    /// Of lab 06.
    Service(Box<coordination::Message>),
    /// Between the members of lab 10's ensemble.
    Raft(Box<raft::Message<coordination::tree::Tree>>),
}

/// The alarms.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    /// Of the ring.
    Chord(chord::Timer),
    /// Of lab 05.
    Kademlia(kademlia::message::Timer),
    /// Of a server of the coordination service.
    Service(raft::ensemble::Timer),
    /// Of a client of the coordination service.
    Session(Purpose, coordination::node::Timer),
    /// The lease of that client's record is over.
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

    /// A record names its publisher's session, which must be durable first.
    fn waits_for_sync(&self) -> bool {
        match self {
            Message::Raft(message) => message.waits_for_sync(),
            _ => true,
        }
    }
}

impl Directory {
    /// The directory's part on the node `me`.
    pub fn new(me: NodeId, layout: &Layout) -> Self {
        let part = match layout.kind {
            Kind::Central => Part::Central,
            Kind::Chord => Part::Ring(Box::new(Ring::new(me, layout))),
            Kind::Kademlia => Part::Slots(Box::new(Slots::new(me, layout))),
            Kind::Coordination => Part::Coordination,
        };
        let service = layout.servers().contains(&me).then(|| Service::new(me, layout));
        let is_client = !layout.servers().is_empty() && !layout.members.contains(&me);
        let sessions = is_client.then(|| Box::new(Sessions::new(layout.clone())));
        let central = Central::new(layout.members[0], layout.pace.election);
        Directory { part, service, sessions, central, found: BTreeMap::new() }
    }

    /// The node's part in the ring, where that is the directory.
    pub fn ring(&self) -> Option<&Ring> {
        if let Part::Ring(ring) = &self.part { Some(ring) } else { None }
    }

    /// The node's next event begins: the rules have judged the outputs of the last one.
    pub(crate) fn next_event(&mut self) {
        if let Part::Ring(ring) = &mut self.part {
            ring.told.clear();
        }
    }

    /// Asks the directory. It answers by an output, now or later.
    pub fn ask(&mut self, ask: Ask, ctx: &mut Ctx<'_>) {
        if let Some(sessions) = &mut self.sessions {
            if self.part == Part::Coordination || matches!(ask, Ask::Lead { .. }) {
                return sessions.ask(ask, ctx);
            }
            // A backup reads its leader's record where the lock is.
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

    fn central(&mut self, ctx: &mut Ctx<'_>, react: impl FnOnce(&mut Central, &mut Context<'_, Central>)) {
        let never = |timer: central::Timer| match timer {};
        let answers = ctx.part(Message::Central, never, |ctx| react(&mut self.central, ctx));
        answers.into_iter().for_each(|answer| ctx.output(answer));
    }
}

/// Notes a message of a node that was started with another experiment.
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
            service.start(ctx);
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
                (Some(service), _, message) => service.receive(from, message, ctx),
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
                (Some(service), _, Timer::Service(timer)) => service.alarm(timer, ctx),
                (_, Some(sessions), Timer::Session(purpose, timer)) => sessions.alarm(purpose, timer, ctx),
                (_, Some(sessions), Timer::Lapse) => sessions.lapse(ctx),
                (_, _, timer) => unreachable!("no directory sets {timer:?} for another"),
            },
        }
    }
}
