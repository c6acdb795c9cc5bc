//! The messages between nodes, and between a node and its user (the local application). Provided code.

use crate::body::Body;
use crate::registry::Registry;
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::fmt;

/// The globally unique id of an endpoint, which is a sender or a receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct End {
    /// The node that the endpoint is on.
    pub node: NodeId,
    /// The node's incarnation number, which increases with every restart.
    pub life: u64,
    /// The endpoint's number within that incarnation.
    pub number: u32,
}

/// The globally unique id of a message or a broadcast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Id {
    /// The sender's node.
    pub node: NodeId,
    /// The sender's incarnation number.
    pub life: u64,
    /// The sequence number within that incarnation.
    pub number: u64,
}

/// A user's message together with its delivery metadata.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Parcel {
    /// The sequence number within the sender's incarnation. It is the same in every attempt.
    pub number: u64,
    /// Set for exactly-once delivery, in which the receiver must first claim the message (obtain the
    /// exclusive right to it from the registry). The value is the lowest number of the sender's messages that
    /// may still be claimed.
    pub claim: Option<u64>,
    /// The user's data.
    pub body: Body,
}

/// A receiver's answer to an attempt to deliver a message to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Answer {
    /// The receiving application has taken the message from the buffer. If the sender [does not wait for
    /// that](crate::link::waits_for_user), it means only that the message is buffered.
    Taken,
    /// The buffer is full. This attempt will never be accepted, so the sender may safely start another one.
    Full,
    /// The receiver is closed. This attempt will never reach the user, so the sender may safely try another
    /// receiver.
    Closed,
    /// The receiver's node has restarted, so it does not know whether an earlier incarnation took the
    /// message.
    Forgotten,
    /// The message is buffered. The final answer follows when the receiving application has taken it.
    Pending,
    /// The registry has granted this exactly-once message to another delivery attempt, and it is unknown
    /// whether that one reached an application. A receiver also answers this to a [`Message::Reminder`] for an
    /// exactly-once message whose final answer it has discarded, even if its own application took the message.
    Elsewhere,
}

/// The messages between nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    /// A Raft message of the cluster that replicates the registry (the list of each channel's receivers).
    Log(raft::Message<Registry>),
    /// An attempt to deliver a message to a receiver.
    Deliver {
        /// The receiver that the attempt is addressed to.
        to: End,
        /// The sender's incarnation number.
        life: u64,
        /// The attempt's number on this link. A retransmission has the same number.
        attempt: u64,
        /// The sender's watermark: it will not retransmit attempts below this number.
        settled: u64,
        /// The message to deliver.
        parcel: Parcel,
    },
    /// The receiver's reply to a `Deliver`.
    Receipt {
        /// The incarnation number of the attempt's sender.
        life: u64,
        /// The number of the attempt.
        attempt: u64,
        /// What the receiver has done with the message.
        answer: Answer,
        /// How many more messages fit into the receiver's buffer.
        room: u32,
    },
    /// A flow control update: it tells a sender that was last told of a full buffer that there is space
    /// again.
    Room {
        /// The receiver whose buffer has space again.
        end: End,
        /// How many more messages fit into its buffer.
        room: u32,
    },
    /// Asks a node to show that it is alive.
    Ping,
    /// The reply to a ping.
    Pong,
    /// Announces the ids of broadcasts that the sender has.
    Heard(Vec<Id>),
    /// Requests the contents of announced broadcasts.
    Want(Vec<Id>),
    /// The contents of a broadcast.
    Rumor {
        /// The broadcast's id.
        id: Id,
        /// The channel's name.
        channel: String,
        /// The user's data.
        body: Body,
    },
    /// A request from the user (the local application) to its node.
    Call(Call),
    /// A notification from a node to its user (the local application).
    Event(Event),
    /// Asks a receiver to repeat its answers to delivery attempts that it answered with `Pending`, in case a
    /// final answer was lost.
    Reminder {
        /// The receiver that has buffered the messages.
        to: End,
        /// The sender's incarnation number.
        life: u64,
        /// The attempt numbers, each with whether its message is sent with exactly-once delivery.
        attempts: Vec<(u64, bool)>,
    },
}

/// A delivery guarantee.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Guarantee {
    /// A message is never received twice, but is lost if its receiver fails or closes before the user takes
    /// it.
    #[default]
    AtMostOnce,
    /// A message that may have been lost is sent to another receiver, so it may be received more than once.
    AtLeastOnce,
    /// A message is retried like `AtLeastOnce`, but only the first receiver to claim it in the registry gets
    /// it. Claims cost a Raft commit, and a claimed message is lost if its receiver fails or closes.
    ExactlyOnce,
}

/// A load balancing policy, which selects the receiver of the next message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Spread {
    /// Each receiver with free space in turn.
    #[default]
    RoundRobin,
    /// The receiver with the most free space.
    LeastLoaded,
}

/// The settings of a sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Sending {
    /// The capacity of the sender's buffer: the maximum number of messages that are queued or in flight. It
    /// must be at least 1.
    pub capacity: u32,
    /// The delivery guarantee of the sender's messages.
    pub guarantee: Guarantee,
    /// How the sender chooses among receivers.
    pub spread: Spread,
}

impl Default for Sending {
    fn default() -> Self {
        Sending { capacity: 64, guarantee: Guarantee::default(), spread: Spread::default() }
    }
}

/// A request from the user (the local application) to its node. The user numbers its senders and receivers
/// from 1, and never reuses a number.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Call {
    /// Open a sender.
    OpenSender {
        /// The new sender's number.
        sender: u32,
        /// The channel's name.
        channel: String,
        /// The sender's settings.
        sending: Sending,
    },
    /// Open a receiver.
    OpenReceiver {
        /// The new receiver's number.
        receiver: u32,
        /// The channel's name.
        channel: String,
        /// The capacity of its buffer, in messages.
        capacity: u32,
    },
    /// Send a message.
    Send {
        /// The number of the sender to use.
        sender: u32,
        /// A number that [`Event::Settled`] echoes.
        tag: u64,
        /// The user's data.
        body: Body,
    },
    /// Report that the user has taken the oldest messages from a receiver's buffer.
    Took {
        /// The receiver's number.
        receiver: u32,
        /// How many messages the user has taken.
        count: u32,
    },
    /// Close a sender. Its buffered messages are still sent.
    CloseSender(u32),
    /// Close a receiver.
    CloseReceiver(u32),
    /// Send a message to all nodes.
    Broadcast {
        /// The channel's name.
        channel: String,
        /// The user's data.
        body: Body,
    },
    /// Close all endpoints. [`Event::Left`] follows once the registry has been updated.
    Leave,
}

/// The events that a node reports to its user (the local application).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Event {
    /// The node has reached the registry and received this incarnation number, which is unique across all
    /// nodes.
    Alive(u64),
    /// The receiver with this number is registered, so senders can find it.
    Open(u32),
    /// A message is ready for the user to take.
    Message {
        /// The number of the receiver that has buffered it.
        receiver: u32,
        /// The message's id.
        id: Id,
        /// The sending user's data.
        body: Body,
    },
    /// A message has its final outcome, and no longer occupies the sender's buffer.
    Settled {
        /// The number of the sender.
        sender: u32,
        /// The tag of the [`Call::Send`].
        tag: u64,
        /// The message's outcome.
        fate: Outcome,
    },
    /// A new broadcast has arrived.
    Broadcast {
        /// The broadcast's id.
        id: Id,
        /// The channel's name.
        channel: String,
        /// The sending user's data.
        body: Body,
    },
    /// All endpoints are closed and deregistered.
    Left,
    /// The node has finished gossiping the oldest broadcast of its local application, which frees that
    /// broadcast's buffer space.
    Told,
    /// A notice for the operator.
    Notice(String),
}

/// The final outcome of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Outcome {
    /// A receiver's user has taken the message. For [`Guarantee::AtMostOnce`], a receiver has only buffered
    /// it.
    Delivered,
    /// The message may or may not have been received, because its receiver stopped responding or restarted,
    /// or answered [`Answer::Elsewhere`]. For an exactly-once message, one lost final answer can cause that.
    Unknown,
    /// The message was not sent, because the sender's buffer was full.
    Full,
    /// The message was not sent, because the sender was not open.
    Closed,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Outcome::Delivered => "delivered",
            Outcome::Unknown => "unknown",
            Outcome::Full => "full",
            Outcome::Closed => "closed",
        })
    }
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Log(message) => message.name(),
            Message::Deliver { .. } => "Deliver",
            Message::Receipt { .. } => "Receipt",
            Message::Room { .. } => "Room",
            Message::Ping => "Ping",
            Message::Pong => "Pong",
            Message::Heard(_) => "Heard",
            Message::Want(_) => "Want",
            Message::Rumor { .. } => "Rumor",
            Message::Call(_) => "Call",
            Message::Event(_) => "Event",
            Message::Reminder { .. } => "Reminder",
        }
    }

    fn waits_for_sync(&self) -> bool {
        match self {
            Message::Log(message) => message.waits_for_sync(),
            _ => true,
        }
    }

    fn label(&self, names: &simnet::Names) -> Option<String> {
        crate::labels::message(self, names)
    }
}
