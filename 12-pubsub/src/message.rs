//! The messages between publishers, brokers and subscribers. Given whole.

use crate::contract::{Offer, Policy, Request};
use crate::directory;
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use simnet::trace::Name;
use std::collections::BTreeMap;

/// A sample: one value of a topic.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Sample {
    /// Its number in the publisher's life, from 1.
    pub number: u64,
    /// The number of the sample that was passed on before it. A broker passes on only the samples of a topic's owner: those in between are shadowed.
    pub previous: u64,
    /// The value.
    pub value: u32,
}

/// A reader's place in the samples of a publisher.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Place {
    /// The publisher's life.
    pub session: u64,
    /// The first sample that the reader does not have.
    pub next: u64,
}

/// The reign under which something was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Epoch {
    /// Its number: 0 for a publisher, which needs none.
    pub epoch: u64,
    /// The group of brokers.
    pub group: u32,
}

impl Epoch {
    /// What a publisher sends.
    pub const PUBLISHER: Epoch = Epoch { epoch: 0, group: 0 };
}

/// What a reader wants.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Wants {
    /// The samples of a topic, by this contract.
    Topic(Name, Request),
    /// All that the leader has: a backup's wish.
    All,
}

/// Samples that were published before: for a newcomer, or for a reader that has missed some.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct History {
    /// The publisher.
    pub publisher: NodeId,
    /// The number of the next sample.
    pub next: u64,
    /// Samples before this one will not come any more.
    pub first: u64,
    /// The samples from `first` on that were passed on.
    pub samples: Vec<Sample>,
    /// Whether the reader is new, so that earlier samples do not count.
    pub welcome: bool,
    /// The publisher's life.
    pub session: u64,
    /// Its topic.
    pub topic: Name,
    /// Its offer.
    pub offer: Offer,
}

/// The messages.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// Between the directories of two nodes.
    Directory(directory::Message),
    /// Reader to publisher or broker: send me this. It is repeated, and each time says up to where the reader has all samples.
    Subscribe {
        /// The reader's place in the samples of each publisher.
        places: BTreeMap<NodeId, Place>,
        /// What it wants.
        wants: Wants,
    },
    /// The answer: offer and request do not fit.
    Refused {
        /// The publisher.
        publisher: NodeId,
        /// The subscriber.
        subscriber: NodeId,
        /// The first policy that does not fit.
        policy: Policy,
    },
    /// The answer: the samples that the reader lacks.
    History {
        /// The samples.
        history: History,
        /// The sender's reign.
        by: Epoch,
    },
    /// A new sample.
    Sample {
        /// The publisher.
        publisher: NodeId,
        /// The sample.
        sample: Sample,
        /// The publisher's life.
        session: u64,
        /// Its topic.
        topic: Name,
        /// The sender's reign.
        by: Epoch,
    },
    /// Leader to its backups: this subscriber is mine. It will be yours, should you lead.
    Replica {
        /// The leader's reign.
        by: Epoch,
        /// The subscriber.
        subscriber: NodeId,
        /// What it wants.
        wants: Wants,
        /// How many groups share the topics.
        active: u32,
    },
    /// A packet of lab 08: samples for all subscribers, or their repair.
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
}
