//! A map keyed by pairs of nodes. For large clusters, its size grows with the pairs in use instead of
//! quadratically.

#![allow(
    clippy::disallowed_types,
    reason = "the hasher is deterministic, and callers sort the pairs when order matters"
)]

use crate::node::NodeId;
use crate::node::hash::TraceHash;
use std::collections::HashMap;
use std::hash::BuildHasherDefault;

/// Pairs of node ids below this limit are stored in a dense matrix, so that small clusters need no hashing.
pub(crate) const MAX_DENSE_NODES: usize = 64;

/// A value for each ordered pair of nodes. Pairs that were never accessed have the default value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pairs<T> {
    /// The number of rows, and of columns, in the dense matrix.
    side: usize,
    dense: Vec<T>,
    sparse: HashMap<u64, T, BuildHasherDefault<TraceHash>>,
}

impl<T: Clone + Default> Pairs<T> {
    /// Creates a map whose dense matrix is sized for a cluster of `nodes` nodes.
    pub fn new(nodes: usize) -> Self {
        let side = nodes.min(MAX_DENSE_NODES);
        Pairs { side, dense: vec![T::default(); side * side], sparse: HashMap::default() }
    }

    /// Returns the value for `(from, to)`, inserting the default if there is none.
    #[inline]
    pub fn at(&mut self, from: NodeId, to: NodeId) -> &mut T {
        let row = from.index();
        let column = to.index();
        if row < self.side && column < self.side {
            return &mut self.dense[row * self.side + column];
        }
        self.sparse.entry(sparse_key(from, to)).or_default()
    }

    /// Iterates over the stored values, in unspecified order.
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.dense.iter().chain(self.sparse.values())
    }

    /// Iterates over the stored pairs and their values, in unspecified order.
    pub fn iter(&self) -> impl Iterator<Item = ((NodeId, NodeId), &T)> {
        let dense = self.dense.iter().enumerate().map(|(index, value)| (self.dense_pair(index), value));
        let sparse = self.sparse.iter().map(|(key, value)| (sparse_pair(*key), value));
        dense.chain(sparse)
    }

    /// Returns the pair whose value is at `index` in the dense matrix.
    fn dense_pair(&self, index: usize) -> (NodeId, NodeId) {
        let row = index / self.side;
        let column = index % self.side;
        (NodeId(row as u32), NodeId(column as u32))
    }
}

/// Packs a pair into one word, which is faster to hash.
#[inline]
fn sparse_key(from: NodeId, to: NodeId) -> u64 {
    u64::from(from.0) << 32 | u64::from(to.0)
}

/// The inverse of [`sparse_key`].
fn sparse_pair(key: u64) -> (NodeId, NodeId) {
    (NodeId((key >> 32) as u32), NodeId(key as u32))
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
            let nonzero: BTreeMap<_, _> = pairs.iter().filter(|(_, value)| **value > 0).collect();
            let expected = if nodes == 1 { vec![3] } else { vec![1, 2] };
            assert_eq!(nonzero.values().map(|value| **value).collect::<Vec<_>>(), expected, "{nodes} nodes");
        }
    }
}
