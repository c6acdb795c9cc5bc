//! Views and configurations, which determine the primary and the quorum size (§2, §4, §7). Provided code.

use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::fmt;

/// A period with one primary, displayed as `epoch.number`.
///
/// Views are ordered by epoch and then by number, so a single comparison finds the newer of two messages.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct View {
    /// The *epoch-number*, which each reconfiguration increments (§7).
    pub epoch: u32,
    /// The *view-number* within the epoch.
    pub number: u32,
}

impl View {
    /// Returns the next view in the same epoch.
    pub fn next(self) -> View {
        View { number: self.number + 1, ..self }
    }

    /// Returns view 0 of the next epoch.
    pub fn next_epoch(self) -> View {
        View { epoch: self.epoch + 1, number: 0 }
    }
}

impl fmt::Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.epoch, self.number)
    }
}

impl fmt::Debug for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// The *configuration*: the members of the group, sorted by ID so that all replicas agree on their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Configuration(Vec<NodeId>);

impl Configuration {
    /// Creates a configuration, sorting `replicas` and removing duplicates.
    pub fn new(replicas: impl IntoIterator<Item = NodeId>) -> Self {
        let mut replicas: Vec<NodeId> = replicas.into_iter().collect();
        replicas.sort_unstable();
        replicas.dedup();
        Configuration(replicas)
    }

    /// Returns the members, sorted by ID.
    pub fn replicas(&self) -> &[NodeId] {
        &self.0
    }

    /// Returns whether `node` is a member.
    pub fn has(&self, node: NodeId) -> bool {
        self.0.binary_search(&node).is_ok()
    }

    /// Returns *f*, the number of simultaneous failures that the group tolerates.
    pub fn failures(&self) -> usize {
        self.0.len().saturating_sub(1) / 2
    }

    /// Returns the quorum size, which is all members but *f*. Any two quorums share a replica. For 2*f* + 1
    /// members, it is *f* + 1.
    pub fn quorum(&self) -> usize {
        self.0.len() - self.failures()
    }

    /// Returns the primary of `view`. The role rotates through the members in order.
    ///
    /// # Panics
    ///
    /// Panics if the configuration is empty.
    pub fn primary(&self, view: View) -> NodeId {
        self.0[view.number as usize % self.0.len()]
    }
}
