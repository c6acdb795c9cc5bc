//! The members of a cluster, and their majorities.

use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::collections::BTreeSet;

/// The members of a cluster. The log has it as an entry, in force as soon as it is there, committed or not (thesis §4.1).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Config {
    /// The members that vote, and whose copies of the log count.
    pub voters: BTreeSet<NodeId>,
    /// Members that get the log and have no vote: a new member catches up as one.
    pub learners: BTreeSet<NodeId>,
}

impl Config {
    /// These voters, and no learner.
    pub fn of(voters: impl IntoIterator<Item = NodeId>) -> Self {
        Config { voters: voters.into_iter().collect(), learners: BTreeSet::new() }
    }

    /// All members but `me`.
    pub fn others(&self, me: NodeId) -> impl Iterator<Item = NodeId> {
        self.voters.iter().chain(&self.learners).copied().filter(move |node| *node != me)
    }

    /// Whether `nodes` has a majority of the voters.
    pub fn has_majority(&self, nodes: &BTreeSet<NodeId>) -> bool {
        // solution: begin — Part A: a majority of the voters
        self.voters.intersection(nodes).count() > self.voters.len() / 2
        // solution: end
    }

    /// The largest number that a majority of the voters has reached, where `reached` says how far each has come.
    pub fn reached_by_majority<T: Ord + Default>(&self, reached: impl Fn(NodeId) -> T) -> T {
        // solution: begin — Part B: how far has a majority come?
        let mut reached: Vec<T> = self.voters.iter().map(|voter| reached(*voter)).collect();
        reached.sort_unstable();
        reached.reverse();
        // In falling order, the number in the middle is one that a majority has reached.
        reached.into_iter().nth(self.voters.len() / 2).unwrap_or_default()
        // solution: end
    }
}
