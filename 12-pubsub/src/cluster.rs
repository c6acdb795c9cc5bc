//! The configuration of a cluster: the number of nodes in each role, their QoS and their timeouts. Provided
//! code.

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

/// How samples travel from a publisher to the subscribers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Way {
    /// Publishers send to each subscriber.
    Direct,
    /// Publishers send to a broker, which forwards to the subscribers.
    #[default]
    Broker,
    /// Publishers send to all subscribers with lab 08's reliable multicast, and subscribers filter by topic.
    Multicast,
}

/// The QoS profile that all publishers offer and all subscribers request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Contract {
    /// Best effort and volatile: lost samples are not retransmitted, and a late joiner receives only new
    /// ones.
    None,
    /// Reliable and transient local: lost samples are retransmitted, and a late joiner receives the latest
    /// ones.
    History,
    /// Reliable delivery with a history for late joiners, plus exclusive ownership: only the samples of a
    /// topic's strongest live publisher are delivered.
    #[default]
    Exclusive,
}

/// The `[roles]` table of an experiment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The number of publishers, named `pub1`, `pub2`, … The first has the highest ownership strength.
    pub publishers: u32,
    /// The number of subscribers, named `sub1`, `sub2`, …
    pub subscribers: u32,
    /// The number of brokers, named `b1`, `b2`, … It is ignored unless `way` is `broker`.
    pub brokers: u32,
    /// The number of directory nodes, named `d1`, `d2`, … The default is 5 for `chord` and `kademlia`, and 1
    /// otherwise. Several `coordination` nodes form a Raft-replicated ZooKeeper ensemble (lab 10).
    pub directories: Option<u32>,
    /// The kind of directory: `central`, `chord`, `kademlia` or `coordination`.
    pub directory: Kind,
    /// How samples travel: `direct`, `broker` or `multicast`.
    pub way: Way,
    /// The QoS profile: `none`, `history` or `exclusive`.
    pub contract: Contract,
    /// The number of topics. Publishers and subscribers are assigned to them round-robin.
    pub topics: u32,
    /// The number of broker groups. Each group has one leader.
    pub groups: u32,
    /// The number of samples that each publisher publishes.
    pub samples: u64,
    /// The interval between two samples of a publisher.
    pub every: Micros,
    /// The delay before publishers start their first interval, which excludes the directory's startup from
    /// measurements.
    pub begins: Micros,
    /// The history depth: the number of samples that a publisher retains and a late joiner requests.
    pub history: u32,
    /// The DEADLINE period. An exclusive publisher that sends no sample for longer loses its topic.
    pub deadline: Micros,
    /// The LIVELINESS lease duration. Records and subscriptions also expire unless they are renewed within
    /// it.
    pub lease: Micros,
    /// The duration of a broker's leadership lease.
    pub election: Micros,
    /// The minimum interval between two retries of a request.
    pub look: Micros,
    /// The delay after which the last subscriber starts.
    pub late: Micros,
    /// The number of subscribers, counted from the last, that request more history than any publisher offers.
    pub demanding: u32,
    /// A group is added if the mean load per group exceeds this many samples per second.
    pub high: u32,
    /// A group is removed if the mean load of the remaining groups would be below this many samples per
    /// second.
    pub low: u32,
}

impl Default for Roles {
    /// Returns a cluster with two publishers, two brokers and one subscriber.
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

/// The names of the first topics. Further ones are called `topic7`, `topic8`, …
const TOPICS: [&str; 6] = ["humidity", "light", "pressure", "temperature", "wind", "rain"];

/// Converts a time to whole milliseconds, saturating at `u32::MAX`.
fn ms(time: Micros) -> u32 {
    u32::try_from(time.0 / 1_000).unwrap_or(u32::MAX)
}

impl Roles {
    /// Returns the node IDs of the publishers, strongest first.
    pub fn publishers(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.publishers).map(NodeId)
    }

    /// Returns the node IDs of the brokers. There are none unless `way` is `broker`.
    pub fn brokers(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.publishers;
        let brokers = if self.way == Way::Broker { self.brokers } else { 0 };
        (first..first + brokers).map(NodeId)
    }

    /// Returns the node IDs of the subscribers.
    pub fn subscribers(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.publishers + self.brokers().count() as u32;
        (first..first + self.subscribers).map(NodeId)
    }

    /// Returns the node IDs of the directory's nodes.
    pub fn directories(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.publishers + self.brokers().count() as u32 + self.subscribers;
        let usual = if matches!(self.directory, Kind::Chord | Kind::Kademlia) { 5 } else { 1 };
        (first..first + self.directories.unwrap_or(usual)).map(NodeId)
    }

    /// Returns the topic of the publisher or subscriber with this index within its role.
    pub fn topic(&self, index: u32) -> Name {
        let number = index % self.topics.max(1);
        match TOPICS.get(number as usize) {
            Some(name) => (*name).into(),
            None => format!("topic{}", number + 1).into(),
        }
    }

    /// Returns the QoS that the publisher with this index offers.
    pub fn offer(&self, index: u32) -> Offer {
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
                strength: self.publishers - index,
                ..history
            },
        }
    }

    /// Returns the QoS that the subscriber with this index requests.
    pub fn request(&self, index: u32) -> Request {
        let request = self.offer(0).as_it_is();
        let is_demanding = index >= self.subscribers.saturating_sub(self.demanding);
        let history = if is_demanding { request.history + 1 } else { request.history };
        Request { history, lease_ms: None, ..request }
    }

    /// Returns the timeouts that all nodes use.
    pub fn pace(&self) -> Pace {
        Pace { lease: self.lease.into(), look: self.look.into(), election: self.election.into() }
    }

    /// Returns the group, numbered from 1, of the broker with this index.
    pub fn group(&self, index: u32) -> u32 {
        index % self.groups.max(1) + 1
    }

    /// Returns the directory's configuration, which every node knows from the start.
    pub fn layout(&self) -> Layout {
        let brokers = self.brokers().count() as u32;
        Layout {
            kind: self.directory,
            members: self.directories().collect(),
            records: self.publishers.div_ceil(self.topics.max(1)).max(brokers),
            has_brokers: brokers > 0,
            pace: self.pace(),
            asks_first: false,
        }
    }

    /// Builds the cluster. Node IDs are assigned to publishers, brokers, subscribers and directory nodes, in
    /// that order.
    pub fn cluster(&self) -> Cluster<Node> {
        self.cluster_with(self.layout(), &|index| self.offer(index))
    }

    /// Builds the cluster with `layout` and `offer` in place of [`Roles::layout`] and [`Roles::offer`].
    pub(crate) fn cluster_with(&self, layout: Layout, offer: &dyn Fn(u32) -> Offer) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        let pace = self.pace();
        let node = move |me: NodeId, role: Role| Node::new(Directory::new(me, &layout), role, pace);

        let group: Vec<NodeId> =
            if self.way == Way::Multicast { self.subscribers().collect() } else { Vec::new() };
        for (index, me) in (0..).zip(self.publishers()) {
            let work = Work {
                topic: self.topic(index),
                offer: offer(index),
                samples: self.samples,
                every: self.every.into(),
                begins: self.begins.into(),
                group: group.clone(),
            };
            let node = node.clone();
            cluster.node(format!("pub{}", index + 1), move || {
                node(me, Role::Publisher(Box::new(Publisher::new(work.clone(), pace.lease))))
            });
        }

        for (index, me) in (0..).zip(self.brokers()) {
            let group = self.group(index);
            let is_first = index < self.groups;
            let limits = Limits { high: self.high, low: self.low, looks: 3 };
            let node = node.clone();
            cluster.node(format!("b{}", index + 1), move || {
                node(me, Role::Broker(Box::new(Broker::new(group, is_first, limits, pace))))
            });
        }

        for (index, me) in (0..).zip(self.subscribers()) {
            let topic = self.topic(index);
            let request = self.request(index);
            let behind_broker = self.way == Way::Broker;
            let multicast = if self.way == Way::Multicast {
                let members = self.publishers().chain(self.subscribers()).collect();
                Some(Multicast::receiver(members, pace.look))
            } else {
                None
            };
            let node = node.clone();
            let make = move || {
                let mut subscriber = Subscriber::new(topic.clone(), request, behind_broker, pace);
                subscriber.multicast.clone_from(&multicast);
                node(me, Role::Subscriber(Box::new(subscriber)))
            };
            let name = format!("sub{}", index + 1);
            if self.late.0 > 0 && index + 1 == self.subscribers {
                cluster.joining(name, self.late.into(), make);
            } else {
                cluster.node(name, make);
            }
        }

        for (index, me) in (0..).zip(self.directories()) {
            let node = node.clone();
            cluster.node(format!("d{}", index + 1), move || node(me, Role::Directory));
        }
        cluster
    }
}
