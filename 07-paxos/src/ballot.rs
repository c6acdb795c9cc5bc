//! Ballots, values and proposals. Provided code.

use serde::{Deserialize, Serialize};
use simnet::NodeId;
use simnet::checked::Rename;
use std::fmt;
use std::sync::Arc;

/// A proposal number (*n* in *Paxos Made Simple* §2.2), displayed as `round.proposer`.
///
/// Ballots are ordered by round and then by proposer ID, so two proposers never use the same ballot.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Rename, Serialize, Deserialize)]
pub struct Ballot {
    /// Increases with every attempt. A proposer uses each round at most once, even across restarts.
    pub round: u64,
    /// The proposer that owns the ballot, which breaks ties between equal rounds.
    pub proposer: NodeId,
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.round, self.proposer.0)
    }
}

impl fmt::Debug for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// A value that the cluster can choose. It is an immutable string, and cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Rename, Serialize, Deserialize)]
pub struct Value(Arc<str>);

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Value(text.into())
    }
}

impl Value {
    /// Returns the value as a string slice.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A value together with the ballot in which it was proposed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename, Serialize, Deserialize)]
pub struct Proposal {
    /// The ballot in which the value was proposed.
    pub ballot: Ballot,
    /// The proposed value. All proposals with the same ballot have the same value.
    pub value: Value,
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at ballot {}", self.value, self.ballot)
    }
}
