//! The messages, timers and outputs of a Chord node. Provided code.

use super::id::Id;
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::time::Duration;

/// A reference to one incarnation of a node, as stored in successor lists and finger tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Contact {
    /// The node's position on the ring, which is the same in every incarnation.
    pub id: Id,
    /// The address to which messages for the node are sent.
    pub node: NodeId,
    /// The node's incarnation, a random number chosen at each start, or 0 if it is unknown. A restarted node
    /// has lost its records, so it counts as a different node.
    pub life: u32,
}

/// A record as it is sent between nodes. One key can hold several records, each under a different name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Item {
    /// The hash of the record's topic, which determines the nodes that store it.
    pub key: Id,
    /// Distinguishes this record from others with the same key.
    pub name: String,
    /// Of two records with the same key and name, the one with the higher version replaces the other.
    pub version: u64,
    /// The payload, which Chord does not interpret.
    pub value: String,
    /// The remaining time to live (TTL).
    pub lives: Duration,
}

/// One node's answer to a lookup: the nodes that it knows before and after the key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Route {
    /// The known nodes strictly between the answering node and the key. These are the candidates for the next
    /// hop.
    pub nearer: Vec<Contact>,
    /// The entries of the successor list that are at or after the key, in ring order. If `nearer` is empty,
    /// these are the key's replicas, and the first is its owner.
    pub keepers: Vec<Contact>,
}

/// The body of a request to another node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Question {
    /// Asks for the receiver's predecessor and successor list. It also serves as a ping.
    Neighbours,
    /// Asks for the receiver's [`Route`] to this key: the nodes that it knows before and after the key.
    Way(Id),
    /// Asks the receiver to store these records.
    Keep(Vec<Item>),
    /// Asks for the records that the receiver stores under this key.
    Fetch(Id),
}

/// The body of the reply to a [`Question`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Answer {
    /// The reply to [`Question::Neighbours`].
    Neighbours {
        /// The sender's predecessor, if it knows one.
        predecessor: Option<Contact>,
        /// The sender's successor list, nearest first.
        successors: Vec<Contact>,
    },
    /// The reply to [`Question::Way`]: the nodes that the sender knows before and after the key.
    Way(Route),
    /// The reply to [`Question::Keep`], which confirms that the records are stored.
    Kept,
    /// The reply to [`Question::Fetch`]: the records that the sender stores under the key.
    Records(Vec<Item>),
    /// The sender is not a member of the ring, or is not the incarnation that the request was addressed to.
    Outside,
}

/// A message to a Chord node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// A request, which the receiver replies to with [`Message::Answer`].
    Request {
        /// The request ID, which the reply repeats.
        number: u64,
        /// The incarnation that the request is addressed to, or 0 for any.
        life: u32,
        /// What the sender asks for.
        question: Question,
    },
    /// The reply to a [`Message::Request`].
    Answer {
        /// The ID of the request.
        number: u64,
        /// The sender, with its current incarnation.
        me: Contact,
        /// The result of the request.
        answer: Answer,
    },
    /// Informs the receiver that it is the sender's first successor (the paper's `notify`).
    Notify {
        /// The sender, which may be the receiver's new predecessor.
        me: Contact,
    },
    /// Creates the ring. An initial member sends it to the others once all are running, and lists them all.
    Begin(Vec<Contact>),
    /// A request from the application to store this record.
    Put(Item),
    /// A request from the application to fetch the records under this key.
    Get(Id),
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Request { question, .. } => match question {
                Question::Neighbours => "Ask",
                Question::Way(_) => "Find",
                Question::Keep(_) => "Keep",
                Question::Fetch(_) => "Fetch",
            },
            Message::Answer { answer, .. } => match answer {
                Answer::Neighbours { .. } => "Neighbours",
                Answer::Way(_) => "Way",
                Answer::Kept => "Kept",
                Answer::Records(_) => "Records",
                Answer::Outside => "Outside",
            },
            Message::Notify { .. } => "Notify",
            Message::Begin(_) => "Begin",
            Message::Put(_) => "Put",
            Message::Get(_) => "Get",
        }
    }

    /// Chord writes nothing to stable storage, so no message has to wait for a sync.
    fn waits_for_sync(&self) -> bool {
        false
    }

    fn label(&self, names: &simnet::Names) -> Option<String> {
        crate::labels::chord_message(self, names)
    }
}

/// The timers of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// Starts the next attempt to join the ring.
    Arrive,
    /// Starts the periodic maintenance: stabilization, finger refresh and expiry of records.
    Period,
    /// The request with this ID has timed out.
    Answer(u64),
}

/// The outputs of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Output {
    /// The node has become a member of the ring.
    Joined,
    /// All replicas have acknowledged a record.
    Stored {
        /// The record's key.
        key: Id,
        /// The record's name.
        name: String,
    },
    /// The application has requested the records under this key.
    Asked(Id),
    /// A request for the records under a key has completed.
    Found {
        /// The key that was requested.
        key: Id,
        /// The newest version of each record. It is empty if the key has no records.
        items: Vec<Item>,
        /// The number of nodes that answered a routing request during the lookup.
        hops: u32,
    },
}
