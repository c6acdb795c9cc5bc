//! Messages and timers.

use super::log::{Entry, Snapshot};
use judge::{Command, Response};
use serde::{Deserialize, Serialize};
use simnet::NodeId;

/// The command with the sequence number `number` of `client`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Request {
    pub client: NodeId,
    pub number: u64,
    pub command: Command,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Message {
    Request(Request),
    Reply { number: u64, response: Response },
    Redirect { leader: NodeId },
    Peer { term: u64, rpc: Rpc },
}

/// A message between servers, without the sender's term.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Rpc {
    RequestVote {
        last_term: u64,
        last_index: u64,
    },
    Vote,
    Append(Append),
    InstallSnapshot(Snapshot),
    /// The follower's log equals the leader's up to `matched`. `round` repeats that of the `Append`.
    Appended {
        matched: u64,
        round: u64,
    },
    /// The follower needs the entries from `next` on, or the receiver's term is outdated.
    Rejected {
        next: u64,
        round: u64,
    },
}

/// The paper's AppendEntries.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Append {
    pub previous_index: u64,
    pub previous_term: u64,
    pub entries: Vec<Entry>,
    pub commit: u64,
    /// The number of reads that the leader has received in this term.
    pub round: u64,
}

impl simnet::Message for Message {
    fn name(&self) -> &'static str {
        match self {
            Message::Request(_) => "Request",
            Message::Reply { .. } => "Reply",
            Message::Redirect { .. } => "Redirect",
            Message::Peer { rpc, .. } => match rpc {
                Rpc::RequestVote { .. } => "RequestVote",
                Rpc::Vote => "Vote",
                Rpc::Append(_) => "Append",
                Rpc::InstallSnapshot(_) => "InstallSnapshot",
                Rpc::Appended { .. } => "Appended",
                Rpc::Rejected { .. } => "Rejected",
            },
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Timer {
    Election,
    Heartbeat,
    Apply,
    Retry,
}
