//! A set of nodes that is cheap to copy.

use crate::node::NodeId;
use crate::node::random::Random;

/// The maximum number of nodes in a searched cluster.
pub(super) const MAX_NODES: usize = 64;

/// A set of nodes, as one bit per node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct NodeSet(u64);

impl NodeSet {
    pub const EMPTY: NodeSet = NodeSet(0);

    pub fn only(node: NodeId) -> Self {
        NodeSet(1 << node.0)
    }

    pub fn contains(self, node: NodeId) -> bool {
        self.0 & (1 << node.0) != 0
    }

    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    pub fn with(self, node: NodeId) -> Self {
        self.union(NodeSet::only(node))
    }

    pub fn union(self, other: NodeSet) -> Self {
        NodeSet(self.0 | other.0)
    }

    pub fn intersection(self, other: NodeSet) -> Self {
        NodeSet(self.0 & other.0)
    }

    pub fn without(self, other: NodeSet) -> Self {
        NodeSet(self.0 & !other.0)
    }

    /// Iterates over the nodes in ascending order.
    pub fn iter(self) -> impl Iterator<Item = NodeId> {
        let end = u64::BITS - self.0.leading_zeros();
        (0..end).map(NodeId).filter(move |node| self.contains(*node))
    }

    /// Returns a random node, or `None` if the set is empty.
    pub fn pick(self, random: &mut Random) -> Option<NodeId> {
        self.iter().nth(random.between(0..self.len() as u64) as usize)
    }

    /// Returns a subset that contains each node with a probability of 50%.
    pub fn random_subset(self, random: &mut Random) -> Self {
        NodeSet(self.0 & random.bits())
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        nodes.into_iter().fold(NodeSet::EMPTY, NodeSet::with)
    }
}
