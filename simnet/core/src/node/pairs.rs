//! A value for each pair of nodes, in memory that grows with the pairs that have met, not with the square of the cluster.

#![allow(
    clippy::disallowed_types,
    reason = "the map is hashed alike in every run, and read in the order of the pairs"
)]

use crate::hash::TraceHash;
use crate::node::NodeId;
use std::collections::HashMap;
use std::hash::BuildHasherDefault;

/// Pairs of nodes below this id have a place in a square table: a cluster of this size pays no hashing.
pub(crate) const NEAR: usize = 64;

/// A value for each pair of nodes, the default one for pairs that were never asked for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pairs<T> {
    /// The length of a side of the square table.
    side: usize,
    near: Vec<T>,
    far: HashMap<u64, T, BuildHasherDefault<TraceHash>>,
}

impl<T: Clone + Default> Pairs<T> {
    /// Pairs of a cluster of so many nodes.
    pub fn new(nodes: usize) -> Self {
        let side = nodes.min(NEAR);
        Pairs { side, near: vec![T::default(); side * side], far: HashMap::default() }
    }

    /// The value of a pair.
    #[inline]
    pub fn at(&mut self, from: NodeId, to: NodeId) -> &mut T {
        let (row, column) = (from.index(), to.index());
        if row < self.side && column < self.side {
            return &mut self.near[row * self.side + column];
        }
        self.far.entry(u64::from(from.0) << 32 | u64::from(to.0)).or_default()
    }

    /// All values, in no order.
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.near.iter().chain(self.far.values())
    }

    /// All pairs that have a value, in no order.
    pub fn iter(&self) -> impl Iterator<Item = ((NodeId, NodeId), &T)> {
        let near = self.near.iter().enumerate().map(|(place, value)| {
            ((NodeId((place / self.side) as u32), NodeId((place % self.side) as u32)), value)
        });
        let far =
            self.far.iter().map(|(pair, value)| ((NodeId((pair >> 32) as u32), NodeId(*pair as u32)), value));
        near.chain(far)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn each_pair_has_its_own_value_in_a_cluster_of_any_size() {
        for nodes in [1, 5, 64, 65, 1_000] {
            let mut pairs: Pairs<u64> = Pairs::new(nodes);
            let last = NodeId(nodes as u32 - 1);
            *pairs.at(NodeId(0), last) += 1;
            *pairs.at(last, NodeId(0)) += 2;
            let met: BTreeMap<_, _> = pairs.iter().filter(|(_, value)| **value > 0).collect();
            let expected = if nodes == 1 { vec![3] } else { vec![1, 2] };
            assert_eq!(met.values().map(|value| **value).collect::<Vec<_>>(), expected, "{nodes} nodes");
        }
    }
}
