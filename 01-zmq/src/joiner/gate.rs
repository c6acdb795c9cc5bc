//! The publisher's side of the join handshake. No I/O.
//!
//! # Properties for Part E
//!
//! 1. **A welcome is a proof**, because a subscriber relies on it. The publisher sends one only on a join topic to
//!    which it has received a subscription, and only in response to that subscription.
//! 2. **No subscriber waits in vain**, not even one that repeats its subscription because it has missed the welcome.
//! 3. **The count is exact.** [`Gate::joined`] is the number of different subscribers that have ever been welcomed,
//!    because the publisher starts when that number is high enough.
//!
//! # Format
//!
//! A subscription is the byte 1 followed by a topic, which may be any bytes. An unsubscription starts with the
//! byte 0. A subscriber can also send any other frame, even an empty one.

use std::collections::BTreeSet;

/// The prefix of join topics. Each subscriber subscribes to a unique join topic, on which the publisher
/// confirms its subscriptions with a welcome message. Application topics must not start with this prefix.
pub const JOIN: &str = "join/";

/// Returns whether `topic` starts with `JOIN`, and so carries a subscription confirmation (a welcome). A
/// subscriber to all topics also receives the welcomes of other subscribers.
pub fn is_welcome(topic: &[u8]) -> bool {
    topic.starts_with(JOIN.as_bytes())
}

/// The publisher's record of the subscribers that have joined. Each is identified by the unique `join/…`
/// topic that it subscribed to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Gate {
    joined: BTreeSet<Vec<u8>>,
}

impl Gate {
    /// Handles a frame from a subscriber, with properties 1 to 3. Returns the topic on which to publish a welcome,
    /// if any.
    ///
    /// It may use [`is_welcome`].
    pub fn hear(&mut self, frame: &[u8]) -> Option<Vec<u8>> {
        // solution: begin — Part E: track the subscribers that have joined
        let [1, topic @ ..] = frame else { return None };
        if !is_welcome(topic) {
            return None;
        }
        self.joined.insert(topic.to_vec());
        Some(topic.to_vec())
        // solution: end
    }

    /// Returns the number of subscribers that have ever joined, including those that have since left.
    pub fn joined(&self) -> usize {
        self.joined.len()
    }
}
