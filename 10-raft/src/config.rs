//! Cluster configurations and their majorities.

use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::collections::BTreeSet;

/// A configuration: the voters and learners of a cluster.
///
/// Configurations are stored as log entries. A member uses the latest one in its log, whether or not it is
/// committed (thesis §4.1).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Config {
    /// The members whose votes and acknowledgments count toward a majority.
    pub voters: BTreeSet<NodeId>,
    /// The members that receive the log but do not count toward a majority. A new member catches up as a learner.
    ///
    /// A learner still answers candidates, because it may have been promoted without knowing it.
    pub learners: BTreeSet<NodeId>,
}

impl Config {
    /// Creates a configuration with these voters and no learners.
    pub fn of(voters: impl IntoIterator<Item = NodeId>) -> Self {
        Config { voters: voters.into_iter().collect(), learners: BTreeSet::new() }
    }

    /// Returns all voters and learners except `me`.
    pub fn others(&self, me: NodeId) -> impl Iterator<Item = NodeId> {
        self.voters.iter().chain(&self.learners).copied().filter(move |node| *node != me)
    }

    /// Returns whether `nodes` contains more than half of the voters. Learners and other nodes do not count.
    pub fn has_majority(&self, nodes: &BTreeSet<NodeId>) -> bool {
        // solution: begin — Part A: check for a majority of the voters
        self.voters.intersection(nodes).count() > self.voters.len() / 2
        // solution: end
    }

    /// Returns the highest value that a majority of the voters has reached or exceeded.
    ///
    /// `reached` returns one voter's value, such as its matchIndex. For 9, 8, 3, 2 and 1 the result is 3, and
    /// for 5 and 3 it is also 3. Learners do not count. Without voters, the result is `T::default()`.
    pub fn reached_by_majority<T: Ord + Default>(&self, reached: impl Fn(NodeId) -> T) -> T {
        // solution: begin — Part B: find the highest value that a majority has reached
        let mut reached: Vec<T> = self.voters.iter().map(|voter| reached(*voter)).collect();
        reached.sort_unstable();
        reached.reverse();
        // In descending order, the values at indexes 0 to n / 2 belong to a majority.
        reached.into_iter().nth(self.voters.len() / 2).unwrap_or_default()
        // solution: end
    }
}
