//! The messages. Each is one frame of JSON, and each request gets at most one reply.

use serde::{Deserialize, Serialize};

/// The number of a period of leadership. A later leader has a higher epoch.
pub type Epoch = i32;

/// One line of a publisher's input.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The publisher's name.
    pub publisher: String,
    /// The position in that publisher's input, from 1. It lets a broker recognize a retry.
    pub number: u64,
    /// The line, without its newline.
    pub text: String,
}

/// A message to a broker. Repeating a request is harmless.
#[derive(Serialize, Deserialize)]
pub enum Request {
    /// A publisher adds a record.
    Append(Record),
    /// A subscriber that has printed `offset` records asks for the next ones.
    Fetch { offset: usize },
    /// The leader of `epoch` sends the standby the records that follow its first `offset`.
    Copy { epoch: Epoch, offset: usize, records: Vec<Record> },
}

/// A broker's answer.
#[derive(Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The records of an `Append` or a `Copy` are durable.
    Stored,
    /// The answer to `Fetch`. It is empty if no record has arrived for a while.
    Records(Vec<Record>),
    /// The broker does not have the role that the request needs.
    Refused,
}
