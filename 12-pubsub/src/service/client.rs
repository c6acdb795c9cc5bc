//! The protocol between a client and the gateway, and the limits of the service. Provided code.
//!
//! A client is either a publisher, which starts with [`Request::Offer`], or a subscriber, which starts with
//! [`Request::Listen`]. Its connection is reliable and ordered.

use crate::contract::{self, Offer, Policy};
use serde::{Deserialize, Serialize};

/// The maximum size of a payload, in bytes.
pub const MAX_PAYLOAD_BYTES: usize = 1 << 20;
/// The maximum length of a topic name or prefix, in bytes.
pub const MAX_TOPIC_BYTES: usize = 1_024;
/// The maximum history depth, in messages.
pub const MAX_HISTORY: u32 = 10_000;
/// The maximum size of the payloads that a server stores for one stream, as [`cost`] counts it. A whole
/// history must fit in one message of the transport.
pub const MAX_HISTORY_BYTES: usize = 4 << 20;
/// The maximum number of **streams**. A stream is a publisher node, which serves one topic with one QoS.
pub const MAX_STREAMS: u32 = 256;
/// The maximum number of connected clients.
pub const MAX_CLIENTS: usize = 256;
/// The maximum number of filters of one client, and of pairs of a client and a topic that it receives.
pub const MAX_SUBSCRIPTIONS: usize = 1_024;
/// The size of a publishing client's unsettled messages, as [`cost`] counts it, at which the gateway stops
/// reading its connection.
pub const MAX_UNSETTLED_BYTES: usize = 2 << 20;

/// Identifies a client's connection. The gateway's process never uses the same ID twice.
pub type ClientId = u64;
/// A topic name or a payload. Both may contain any bytes.
pub type Bytes = serde_bytes::ByteBuf;

/// Returns how much `bytes` count against a limit. The overhead makes empty messages count too.
pub fn cost(bytes: &[u8]) -> usize {
    bytes.len() + 128
}

/// Formats a topic name for a message to the user.
pub fn show(topic: &[u8]) -> String {
    format!("`{}`", String::from_utf8_lossy(topic))
}

/// Checks the length of a topic name or prefix.
///
/// # Errors
/// Fails if it is longer than [`MAX_TOPIC_BYTES`].
pub fn check_topic(topic: &[u8]) -> Result<(), String> {
    match topic.len() {
        0..=MAX_TOPIC_BYTES => Ok(()),
        length => Err(format!("a topic name may have at most {MAX_TOPIC_BYTES} bytes, got {length}")),
    }
}

/// Checks the sizes of a message's topic name and payload.
///
/// # Errors
/// Fails if they exceed [`MAX_TOPIC_BYTES`] or [`MAX_PAYLOAD_BYTES`].
pub fn check_message(topic: &[u8], payload: &[u8]) -> Result<(), String> {
    check_topic(topic)?;
    match payload.len() {
        0..=MAX_PAYLOAD_BYTES => Ok(()),
        length => Err(format!("a payload may have at most {MAX_PAYLOAD_BYTES} bytes, got {length}")),
    }
}

/// Selects the topics that a subscriber receives.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Filter {
    /// The topic with this name.
    Exact(Bytes),
    /// Every topic whose name starts with these bytes, as in ZeroMQ.
    Prefix(Bytes),
}

impl Filter {
    pub(super) fn matches(&self, topic: &[u8]) -> bool {
        match self {
            Filter::Exact(name) => **name == topic,
            Filter::Prefix(prefix) => topic.starts_with(prefix),
        }
    }
}

/// A message from a client to the gateway.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Request {
    /// Makes the client a publisher. The gateway replies with [`Event::Status`].
    Offer {
        /// The QoS of its messages.
        offer: Offer,
        /// A message waits until its topic has this many compatible subscribers.
        min_subscribers: u32,
    },
    /// Publishes a message. The gateway replies with [`Event::Settled`].
    Publish {
        /// The name of the topic.
        topic: Bytes,
        /// The contents of the message.
        payload: Bytes,
    },
    /// Makes the client a subscriber. The gateway replies with [`Event::Status`], and the client receives
    /// every matching message that is published after that.
    Listen {
        /// The weakest QoS that the client accepts.
        request: contract::Request,
        /// Its first filter, if any.
        filter: Option<Filter>,
    },
    /// Adds a filter.
    Subscribe(Filter),
    /// Removes a filter.
    Unsubscribe(Filter),
    /// Acknowledges this many further [`Event::Message`]s and [`Event::Gap`]s.
    Ack(usize),
    /// Asks for an [`Event::Status`].
    Status,
    /// Ends the client's session. Its messages that are still queued are not published.
    Close,
}

/// A message from the gateway to a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Event {
    /// No subscriber is waiting for one of the client's messages any longer. The messages of one topic settle
    /// in order.
    Settled {
        /// The [`cost`] of the message's topic and payload.
        cost: usize,
        /// The number of reliable subscribers that have acknowledged the message, plus the best-effort ones
        /// that it was sent to.
        receivers: u32,
        /// Why a subscriber did not receive the message, unless all did. Losses at best-effort subscribers
        /// do not count.
        loss: Option<Loss>,
    },
    /// A message for a subscriber.
    Message {
        /// The name of the topic.
        topic: Bytes,
        /// The contents of the message.
        payload: Bytes,
    },
    /// A subscriber has missed messages.
    Gap {
        /// The name of the topic.
        topic: Bytes,
        /// The number of messages.
        count: u64,
    },
    /// A publisher and a subscriber of a topic have incompatible QoS. Both clients receive this event.
    Incompatible {
        /// The name of the topic.
        topic: Bytes,
        /// The first incompatible policy.
        policy: Policy,
    },
    /// What a publisher's oldest unsettled message is waiting for, if there is one.
    Status(Option<Wait>),
    /// The gateway has refused a request for this reason, and has ended the client's session.
    Refused(String),
}

/// Why a subscriber did not receive a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Loss {
    /// Another exclusive publisher owned the topic.
    Shadowed,
    /// The message was lost, and could not be retransmitted.
    Missed,
    /// A reliable subscriber disconnected or unsubscribed before it acknowledged the message.
    Disconnected,
}

/// Why a message has not settled yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Wait {
    /// The topic has only this many compatible subscribers, which is fewer than the client requires.
    Subscribers(u32),
    /// A subscriber has not acknowledged the messages that it was sent.
    SlowSubscriber,
    /// The brokers have not forwarded the message yet.
    Brokers,
}
