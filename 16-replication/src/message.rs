//! Tags, requests, messages and outputs. Provided code.

use crate::causal::{Token, Update};
use crate::history::{Key, Value};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Identifies one operation of one client.
///
/// No two operations have the same ID, even if they belong to different clients or a client has restarted
/// between them. An ID is never 0. A later operation may have a lower ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OperationId(pub u64);

/// Orders the writes to one key. Tags are compared by their first number, and then by their second, the
/// **tie-breaker**.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tag(pub u64, pub u64);

/// Formats `Tag(1, 5)` as `[1 5]`, as diagrams and scenarios do.
impl fmt::Debug for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{} {}]", self.0, self.1)
    }
}

/// A value with the tag of the write that stored it.
///
/// The default is the **initial version**, which has the lowest tag, `Tag(0, 0)`, and the value 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Version {
    /// The tag of the write.
    pub tag: Tag,
    /// The value that was written.
    pub value: Value,
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with tag {:?}", self.value, self.tag)
    }
}

/// An operation that an application asks its client to perform.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Request {
    /// Return the value of a key.
    Read {
        /// The key to read.
        key: Key,
    },
    /// Replace the value of a key.
    Write {
        /// The key to write.
        key: Key,
        /// The value to store.
        value: Value,
    },
}

impl Request {
    /// Returns the key that the request reads or writes.
    pub fn key(self) -> Key {
        match self {
            Request::Read { key } | Request::Write { key, .. } => key,
        }
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Read { key } => write!(f, "r({key})"),
            Request::Write { key, value } => write!(f, "w({key},{value})"),
        }
    }
}

/// The result of a [`Request`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Response {
    /// A read has returned this value.
    Value(Value),
    /// A write has completed.
    Written,
}

/// The messages of all three stores.
///
/// The quorum store and ABD use the first four. The others belong to the causal store, and only provided code
/// sends and receives them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Message {
    /// From a client to a replica: report your version of `key`.
    Query {
        /// The operation, which the reply repeats.
        id: OperationId,
        /// The key to report.
        key: Key,
    },
    /// The reply to a `Query`.
    Value {
        /// The ID in the `Query`.
        id: OperationId,
        /// The replica's version of the key.
        version: Version,
    },
    /// From a client to a replica: store `version`, unless you have a higher tag for `key`.
    Store {
        /// The operation, which the reply repeats.
        id: OperationId,
        /// The key to update.
        key: Key,
        /// The value and its tag.
        version: Version,
    },
    /// The reply to a `Store`: the replica durably holds that tag or a higher one.
    Stored {
        /// The ID in the `Store`.
        id: OperationId,
    },
    /// From a client to a causal replica: execute `request`.
    Request {
        /// The operation, which the reply repeats.
        id: OperationId,
        /// The read or write.
        request: Request,
        /// The session's token before the operation.
        token: Token,
    },
    /// The reply to a `Request`.
    Reply {
        /// The ID in the `Request`.
        id: OperationId,
        /// The result of the operation.
        response: Response,
        /// The session's token after the operation.
        token: Token,
    },
    /// From the causal replica that has executed a write to another replica.
    Update {
        /// The position among the sender's updates, counting from 1.
        number: u64,
        /// The description of the write.
        update: Update,
    },
    /// The reply to an `Update`, which ends its retransmission.
    Ack {
        /// The number in the `Update`.
        number: u64,
    },
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Query { .. } => "Query",
            Message::Value { .. } => "Value",
            Message::Store { .. } => "Store",
            Message::Stored { .. } => "Stored",
            Message::Request { .. } => "Request",
            Message::Reply { .. } => "Reply",
            Message::Update { .. } => "Update",
            Message::Ack { .. } => "Ack",
        }
    }
}

/// The timers. Only provided code sets them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Timer {
    /// A client starts its next operation.
    Next,
    /// A client or a causal replica retransmits.
    Tick,
    /// A client abandons its operation.
    Abandon,
}

/// What clients report. The history of a run is built from these outputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Output {
    /// The client has started an operation. If its previous one has not completed, it never will.
    Asked(Request),
    /// The client's latest operation has completed.
    Answered(Response),
    /// The client has no more operations.
    Finished,
}
