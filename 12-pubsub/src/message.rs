//! The messages between publishers, brokers and subscribers. Provided code.

use crate::contract::{Offer, Policy, Request};
use crate::directory;
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use simnet::trace::Name;
use std::collections::BTreeMap;

/// One published value of a topic.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Sample {
    /// The sequence number within the publisher's session, starting at 1.
    pub number: u64,
    /// The number of the sample that was sent before this one. The numbers in between were shadowed: a broker
    /// dropped them because another publisher owned the topic.
    pub previous: u64,
    /// The payload, such as a sensor reading.
    pub value: u32,
}

/// A reader's position in the sample stream of one publisher. It serves as a cumulative acknowledgment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Place {
    /// The publisher's session number, which increases at every restart. `next` refers to the samples of this
    /// session.
    pub session: u64,
    /// The lowest sequence number that the reader has not yet delivered, skipped or counted as lost.
    pub next: u64,
}

/// The fencing token of a message: the group and epoch of the broker that sent it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Epoch {
    /// The epoch, which increases with every new leader of the group. It is 0 for a publisher.
    pub epoch: u64,
    /// The broker group, numbered from 1. It is 0 for a publisher.
    pub group: u32,
}

impl Epoch {
    /// The token of a message that comes directly from a publisher, which needs no fencing.
    pub const PUBLISHER: Epoch = Epoch { epoch: 0, group: 0 };
}

/// What a reader subscribes to.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Wants {
    /// The samples of one topic, with the requested QoS.
    Topic(Name, Request),
    /// All samples of all topics that the leading broker has. Its backups subscribe to this, to replicate its
    /// state.
    All,
}

/// The reply to a subscription, with the earlier samples that the reader is missing.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct History {
    /// The node that published the samples.
    pub publisher: NodeId,
    /// The sequence number of the sender's next sample.
    pub next: u64,
    /// The number at which this reply starts. Earlier samples will not be sent.
    pub first: u64,
    /// The samples from `first` on, in order, except those that a broker dropped because another publisher
    /// owned the topic.
    pub samples: Vec<Sample>,
    /// Whether this is a welcome: the reply to a new reader, which does not count samples before `first` as
    /// missed.
    pub welcome: bool,
    /// The publisher's session, which increases at every restart.
    pub session: u64,
    /// The publisher's topic.
    pub topic: Name,
    /// The QoS that the publisher offers.
    pub offer: Offer,
}

/// A message between two nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// A message between the directory components of two nodes.
    Directory(directory::Message),
    /// Starts or renews a subscription at a publisher or broker, and requests any missing samples.
    Subscribe {
        /// The reader's position in the stream of each publisher that it knows.
        places: BTreeMap<NodeId, Place>,
        /// What the reader subscribes to.
        wants: Wants,
    },
    /// Reports that the offered and the requested QoS are incompatible.
    Refused {
        /// The node that made the offer.
        publisher: NodeId,
        /// The node that made the request.
        subscriber: NodeId,
        /// The first incompatible policy.
        policy: Policy,
    },
    /// The reply to a compatible subscription.
    History {
        /// The samples that the reader is missing, possibly none.
        history: History,
        /// The sending broker's group and epoch, with which the receiver rejects messages from a deposed
        /// leader.
        by: Epoch,
    },
    /// A newly published sample.
    Sample {
        /// The node that published the sample, which differs from the sender if a broker forwards it.
        publisher: NodeId,
        /// The sequence number and the payload.
        sample: Sample,
        /// The publisher's session, which increases at every restart.
        session: u64,
        /// The publisher's topic.
        topic: Name,
        /// The sending broker's group and epoch, with which the receiver rejects messages from a deposed
        /// leader.
        by: Epoch,
    },
    /// Replicates a subscription from the leader to a backup, which serves it after a failover.
    Replica {
        /// The leader's fencing token.
        by: Epoch,
        /// The node that subscribed.
        subscriber: NodeId,
        /// The subscriber's topic and requested QoS.
        wants: Wants,
        /// The number of active broker groups.
        active: u32,
    },
    /// A packet of lab 08's multicast protocol, which carries or repairs samples.
    Multicast(mcast::Packet),
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Directory(message) => message.name(),
            Message::Subscribe { .. } => "Subscribe",
            Message::Refused { .. } => "Refused",
            Message::History { .. } => "History",
            Message::Sample { .. } => "Sample",
            Message::Replica { .. } => "Replica",
            Message::Multicast(packet) => packet.name(),
        }
    }

    fn waits_for_sync(&self) -> bool {
        match self {
            Message::Directory(message) => message.waits_for_sync(),
            _ => true,
        }
    }

    fn label(&self, names: &simnet::Names) -> Option<String> {
        crate::labels::message(self, names)
    }
}
