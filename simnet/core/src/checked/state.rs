//! A state of the cluster: the nodes, the network, the monitor, and the crashes and duplicates used so far.

use super::protocol::Value;
use super::reaction::NodeState;
use super::table::Interned;
use crate::judge::monitor::{Nodes, Violation};
use crate::node::{Name, NodeId};
use std::cell::Cell;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// A message in the network: its number in the envelope table, and whether its first delivery is still
/// pending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct NetworkEntry {
    pub number: u32,
    pub pending: bool,
}

/// The state number of each node, followed by the messages in the network. They share one allocation because
/// a search holds millions of states.
///
/// A message is encoded as `number << 1 | pending`. Messages are sorted by number on an unordered network,
/// and by link and then oldest first on a FIFO network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PackedState(Box<[u32]>);

impl PackedState {
    pub fn node(&self, node: NodeId) -> u32 {
        self.0[node.index()]
    }

    /// Packs the nodes' state numbers and the numbers of pending messages, keeping the messages in the given
    /// order.
    pub fn new(nodes: impl Iterator<Item = u32>, entries: &[u32]) -> Self {
        PackedState(nodes.chain(entries.iter().map(|number| number << 1 | 1)).collect())
    }

    /// Iterates over the messages in the network. `nodes` is the size of the cluster.
    pub fn entries(&self, nodes: usize) -> impl Iterator<Item = NetworkEntry> {
        self.0[nodes..].iter().map(|code| NetworkEntry { number: code >> 1, pending: code & 1 == 1 })
    }

    pub fn has(&self, nodes: usize, number: u32) -> bool {
        self.0[nodes..].binary_search_by_key(&number, |code| code >> 1).is_ok()
    }

    /// Returns a copy in which `node` has its new state, `delivered` is no longer pending, the `sent`
    /// messages are added, and the `removed` messages are removed.
    pub fn after(
        &self,
        nodes: usize,
        (node, node_state): (NodeId, u32),
        delivered: Option<u32>,
        sent: &[u32],
        removed: impl Fn(u32) -> bool,
    ) -> Self {
        let mut packed = Vec::with_capacity(self.0.len() + sent.len());
        packed.extend_from_slice(&self.0[..nodes]);
        packed[node.index()] = node_state;
        let entries = self.entries(nodes).filter(|entry| !removed(entry.number));
        packed.extend(entries.map(|entry| {
            let pending = entry.pending && delivered != Some(entry.number);
            entry.number << 1 | u32::from(pending)
        }));
        for number in sent {
            let index = packed[nodes..].partition_point(|code| code >> 1 < *number);
            packed.insert(nodes + index, number << 1 | 1);
        }
        PackedState(packed.into_boxed_slice())
    }
}

/// The state of the invariant monitor, with its hash under each permutation of interchangeable nodes.
pub(super) struct MonitorState {
    pub monitor: Value,
    pub hashes: Box<[u64]>,
}

/// A vertex of the state space. Equality and hashing use only the fingerprint.
#[derive(Clone)]
pub(super) struct State {
    pub packed: PackedState,
    pub monitor_state: Arc<MonitorState>,
    pub crashes: u32,
    pub duplicates: u32,
    /// The violation in this state, if any. A state with a violation has no successors.
    pub violation: Option<Arc<Violation>>,
    /// A hash of the whole state that is equal for symmetric states.
    pub fingerprint: u64,
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.fingerprint == other.fingerprint
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.fingerprint);
    }
}

/// What the invariant monitor can read of the nodes while it checks one node's step.
pub(super) struct View<'a> {
    pub nodes: &'a [Arc<Interned<NodeState>>],
    pub reacting_node: NodeId,
    /// The current process of `reacting_node`, or `None` while that node is down.
    pub reacting_process: Option<&'a Value>,
    pub names: &'a [Name],
    /// Set when the monitor reads a node other than the one taking the step. Its verdict then depends on that
    /// node too, and must not be cached.
    pub read_other_nodes: &'a Cell<bool>,
}

impl<P: 'static> Nodes<P> for View<'_> {
    fn process(&self, node: NodeId) -> Option<&P> {
        if node == self.reacting_node {
            return Some(self.reacting_process?.get());
        }
        self.read_other_nodes.set(true);
        Some(self.nodes[node.index()].value.process.as_ref()?.get())
    }

    fn name(&self, node: NodeId) -> &str {
        &self.names[node.index()]
    }

    fn count(&self) -> usize {
        self.nodes.len()
    }
}
