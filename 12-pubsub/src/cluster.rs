//! The nodes of a run: how many of each role, and their contracts. Given whole.

use crate::balance::Limits;
use crate::broker::Broker;
use crate::contract::{Offer, Ownership, Reliability, Request};
use crate::directory::{Directory, Kind, Layout};
use crate::multicast::Multicast;
use crate::node::{Node, Pace, Role};
use crate::publisher::{Publisher, Work};
use crate::subscriber::Subscriber;
use serde::{Deserialize, Serialize};
use simnet::delay::Micros;
use simnet::trace::Name;
use simnet::{Cluster, NodeId};
use std::fmt;

/// The way of a sample from its publisher to the subscribers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Way {
    /// Publishers send to each subscriber.
    Direct,
    /// Publishers send to a broker, which sends to the subscribers.
    #[default]
    Broker,
    /// Publishers send to all subscribers by lab 08's reliable multicast, and these choose by topic.
    Multicast,
}

/// What publishers offer and subscribers ask for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Contract {
    /// Nothing: lost samples are lost, and a late joiner hears what comes from now on.
    None,
    /// Lost samples come again, and a late joiner gets the last ones.
    History,
    /// The same, and of the publishers of a topic only the strongest is heard.
    #[default]
    Exclusive,
}

/// An experiment's roles.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// Publishers: `pub1`, `pub2`, … The first is the strongest.
    pub publishers: u32,
    /// Subscribers: `sub1`, `sub2`, …
    pub subscribers: u32,
    /// Brokers: `b1`, `b2`, … They are there only when samples go that way.
    pub brokers: u32,
    /// Nodes that keep the directory: `d1`, `d2`, … By default five for `chord` and `kademlia`, else one. Several for `coordination` are lab 10's ensemble.
    pub directories: Option<u32>,
    /// The kind of the directory: `central`, `chord`, `kademlia` or `coordination`.
    pub directory: Kind,
    /// The way of the samples: `direct`, `broker` or `multicast`.
    pub way: Way,
    /// What publishers offer and subscribers ask for: `none`, `history` or `exclusive`.
    pub contract: Contract,
    /// How many topics there are. Publishers and subscribers take them in turn.
    pub topics: u32,
    /// How many groups the brokers form. One of each leads.
    pub groups: u32,
    /// How many samples each publisher publishes.
    pub samples: u64,
    /// The time between two.
    pub every: Micros,
    /// Publishers wait so long before their first period, so that a measurement leaves out the start of the directory.
    pub begins: Micros,
    /// How many samples a publisher keeps, and a late joiner wants.
    pub history: u32,
    /// The longest time between two samples of an exclusive publisher, before another one is heard.
    pub deadline: Micros,
    /// A node that says nothing for so long is forgotten.
    pub lease: Micros,
    /// How long a broker leads without asking again.
    pub election: Micros,
    /// The time between two questions when something is missing.
    pub look: Micros,
    /// The last subscriber joins so late.
    pub late: Micros,
    /// How many subscribers, the last ones, want more earlier samples than any publisher offers.
    pub demanding: u32,
    /// Above so many samples a second in a group, another group helps.
    pub high: u32,
    /// Below so many in each of the groups that would remain, one is taken away.
    pub low: u32,
}

impl Default for Roles {
    /// Two publishers, two brokers, one subscriber.
    fn default() -> Self {
        Roles {
            publishers: 2,
            subscribers: 1,
            brokers: 2,
            directories: None,
            directory: Kind::default(),
            way: Way::default(),
            contract: Contract::default(),
            topics: 1,
            groups: 1,
            samples: 20,
            every: Micros(20_000),
            begins: Micros(0),
            history: 10,
            deadline: Micros(100_000),
            lease: Micros(300_000),
            election: Micros(150_000),
            look: Micros(20_000),
            late: Micros(0),
            demanding: 0,
            high: 100,
            low: 50,
        }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Roles { publishers, subscribers, brokers, directory, way, contract, .. } = self;
        write!(f, "publishers {publishers}, subscribers {subscribers}, way {way:?}")?;
        if *way == Way::Broker {
            write!(f, " of {brokers}")?;
        }
        write!(f, ", contract {contract:?}, directory {directory:?}")
    }
}

/// What the topics are called.
const TOPICS: [&str; 6] = ["humidity", "light", "pressure", "temperature", "wind", "rain"];

/// Whole milliseconds.
fn ms(time: Micros) -> u32 {
    u32::try_from(time.0 / 1_000).unwrap_or(u32::MAX)
}

impl Roles {
    /// The publishers.
    pub fn publishers(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.publishers).map(NodeId)
    }

    /// The brokers; none when samples go another way.
    pub fn brokers(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.publishers;
        let brokers = if self.way == Way::Broker { self.brokers } else { 0 };
        (first..first + brokers).map(NodeId)
    }

    /// The subscribers.
    pub fn subscribers(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.publishers + self.brokers().count() as u32;
        (first..first + self.subscribers).map(NodeId)
    }

    /// The nodes of the directory.
    pub fn directories(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.publishers + self.brokers().count() as u32 + self.subscribers;
        let usual = if matches!(self.directory, Kind::Chord | Kind::Kademlia) { 5 } else { 1 };
        (first..first + self.directories.unwrap_or(usual)).map(NodeId)
    }

    /// The topic of the publisher, or subscriber, with this place among its like.
    pub fn topic(&self, place: u32) -> Name {
        let number = place % self.topics.max(1);
        match TOPICS.get(number as usize) {
            Some(name) => (*name).into(),
            None => format!("topic{}", number + 1).into(),
        }
    }

    /// What the publisher with this place offers.
    pub fn offer(&self, place: u32) -> Offer {
        let nothing = Offer {
            reliability: Reliability::BestEffort,
            history: 0,
            deadline_ms: None,
            lease_ms: ms(self.lease),
            ownership: Ownership::Shared,
            strength: 0,
        };
        let history = Offer { reliability: Reliability::Reliable, history: self.history, ..nothing };
        match self.contract {
            Contract::None => nothing,
            Contract::History => history,
            Contract::Exclusive => Offer {
                deadline_ms: Some(ms(self.deadline)),
                ownership: Ownership::Exclusive,
                strength: self.publishers - place,
                ..history
            },
        }
    }

    /// What the subscriber with this place asks for.
    pub fn request(&self, place: u32) -> Request {
        let request = self.offer(0).as_it_is();
        let is_demanding = place >= self.subscribers.saturating_sub(self.demanding);
        Request { history: request.history + u32::from(is_demanding), lease_ms: None, ..request }
    }

    /// How long nodes wait.
    pub fn pace(&self) -> Pace {
        Pace { lease: self.lease.into(), look: self.look.into(), election: self.election.into() }
    }

    /// The group of the broker with this place, from 1.
    pub fn group(&self, place: u32) -> u32 {
        place % self.groups.max(1) + 1
    }

    /// The directory, as each node knows it.
    pub fn layout(&self) -> Layout {
        let brokers = self.brokers().count() as u32;
        Layout {
            kind: self.directory,
            members: self.directories().collect(),
            records: self.publishers.div_ceil(self.topics.max(1)).max(brokers),
            has_brokers: brokers > 0,
            pace: self.pace(),
        }
    }

    /// The nodes, in the order of their ids: publishers, brokers, subscribers, directories.
    pub fn cluster(&self) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let pace = self.pace();
        let layout = self.layout();
        let node = move |me: NodeId, role: Role| Node::new(Directory::new(me, &layout), role, pace);
        let group: Vec<NodeId> =
            if self.way == Way::Multicast { self.subscribers().collect() } else { Vec::new() };
        for (place, me) in (0..).zip(self.publishers()) {
            let (samples, every) = (self.samples, self.every.into());
            let (topic, offer) = (self.topic(place), self.offer(place));
            let work =
                Work { topic, offer, samples, every, begins: self.begins.into(), group: group.clone() };
            let node = node.clone();
            cluster.node(format!("pub{}", place + 1), move || {
                node(me, Role::Publisher(Box::new(Publisher::new(work.clone(), pace.lease))))
            });
        }
        for (place, me) in (0..).zip(self.brokers()) {
            let (group, is_first) = (self.group(place), place < self.groups);
            let limits = Limits { high: self.high, low: self.low, looks: 3 };
            let node = node.clone();
            cluster.node(format!("b{}", place + 1), move || {
                node(me, Role::Broker(Box::new(Broker::new(group, is_first, limits, pace))))
            });
        }
        for (place, me) in (0..).zip(self.subscribers()) {
            let (topic, request) = (self.topic(place), self.request(place));
            let behind_broker = self.way == Way::Broker;
            let multicast = (self.way == Way::Multicast).then(|| {
                Multicast::receiver(self.publishers().chain(self.subscribers()).collect(), pace.look)
            });
            let node = node.clone();
            let make = move || {
                let mut subscriber = Subscriber::new(topic.clone(), request, behind_broker, pace);
                subscriber.multicast.clone_from(&multicast);
                node(me, Role::Subscriber(Box::new(subscriber)))
            };
            let name = format!("sub{}", place + 1);
            if self.late.0 > 0 && place + 1 == self.subscribers {
                cluster.joining(name, self.late.into(), make);
            } else {
                cluster.node(name, make);
            }
        }
        for (place, me) in (0..).zip(self.directories()) {
            let node = node.clone();
            cluster.node(format!("d{}", place + 1), move || node(me, Role::Directory));
        }
        cluster
    }
}
