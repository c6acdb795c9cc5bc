//! The description of a cluster to search.

use super::node_set::{MAX_NODES, NodeSet};
use crate::judge::calls::TimedOutput;
use crate::judge::monitor::{Judgement, Monitor, Nodes};
use crate::node::NodeId;
use crate::node::cluster::Cluster;
use crate::node::process::{Observe, Process};
use std::fmt;

/// A monitor that can be copied together with a run.
pub(super) trait CloneMonitor<P: Process>: Monitor<P> {
    fn clone_box(&self) -> Box<dyn CloneMonitor<P>>;
}

impl<P: Process, M: Monitor<P> + Clone + 'static> CloneMonitor<P> for M {
    fn clone_box(&self) -> Box<dyn CloneMonitor<P>> {
        Box::new(self.clone())
    }
}

type Predicate<P> = Box<dyn Fn(&P) -> bool>;
type Judge<O> = Box<dyn Fn(&[TimedOutput<O>]) -> Judgement>;

/// What the adversary may do with each node.
#[derive(Clone, Copy, Debug)]
pub(super) struct NodeRoles {
    pub all: NodeSet,
    /// The nodes among which majorities are formed.
    pub servers: NodeSet,
    pub may_crash: NodeSet,
}

impl NodeRoles {
    /// Returns the nodes that are not servers.
    pub fn clients(self) -> NodeSet {
        self.all.without(self.servers)
    }
}

/// A cluster for the [`Adversary`](super::Adversary) to search, with its invariants and its failure model.
///
/// The workload is part of the cluster: clients are processes that start their requests from `start` or from
/// a timer.
pub struct Target<P: Process> {
    pub(super) cluster: Cluster<P>,
    pub(super) monitor: Box<dyn CloneMonitor<P>>,
    pub(super) roles: NodeRoles,
    pub(super) judge: Judge<P::Output>,
    pub(super) features: Option<fn(&dyn Nodes<P>) -> u64>,
    pub(super) is_leader: Option<Predicate<P>>,
    pub(super) description: String,
}

impl<P: Observe> Target<P> {
    /// Creates a target whose invariants `monitor` checks. All nodes count as servers, and none crashes.
    ///
    /// # Panics
    /// Panics if the cluster is empty or has more than 64 nodes, or if its nodes are async programs, whose
    /// state cannot be copied.
    pub fn new(cluster: &Cluster<P>, monitor: impl Monitor<P> + Clone + 'static) -> Self {
        let count = cluster.names().len();
        assert!((1..=MAX_NODES).contains(&count), "the search needs 1 to {MAX_NODES} nodes, got {count}");
        assert!(cluster.kernel.is_none(), "the search copies processes, so it cannot run async programs");

        let all: NodeSet = (0..count as u32).map(NodeId).collect();
        Target {
            cluster: cluster.clone(),
            monitor: Box::new(monitor),
            roles: NodeRoles { all, servers: all, may_crash: NodeSet::EMPTY },
            judge: Box::new(|_| Judgement::Held),
            features: None,
            is_leader: None,
            description: String::new(),
        }
    }

    /// Sets the nodes that form majorities. The adversary treats all other nodes as clients.
    ///
    /// # Panics
    /// Panics if `servers` is empty, or has a node that is not in the cluster.
    #[must_use]
    pub fn with_servers(mut self, servers: &[NodeId]) -> Self {
        assert!(!servers.is_empty(), "the search needs at least one server");
        self.roles.servers = self.set_of(servers);
        self
    }

    /// Lets the adversary crash any of `nodes`, also all at once. A crash keeps some prefix of the unsynced
    /// writes, and the node restarts immediately.
    ///
    /// # Panics
    /// Panics if a node is not in the cluster.
    #[must_use]
    pub fn with_crashes(mut self, nodes: &[NodeId]) -> Self {
        self.roles.may_crash = self.set_of(nodes);
        self
    }

    /// Checks the outputs at the end of every run with `judge`, for example for linearizability. It must accept
    /// a run that ends with requests outstanding.
    #[must_use]
    pub fn with_judge(mut self, judge: impl Fn(&[TimedOutput<P::Output>]) -> Judgement + 'static) -> Self {
        self.judge = Box::new(judge);
        self
    }

    /// Sets the function that classifies states for the novelty search. States with the same result count as
    /// similar.
    ///
    /// A good function has a few thousand results. It describes relations, such as "a server holds a value that
    /// conflicts with a decided one", and ignores node names and absolute numbers. By default, a state is
    /// classified by the coverage goals that its run has reached, and the kinds of message in flight.
    #[must_use]
    pub fn with_features(mut self, features: fn(&dyn Nodes<P>) -> u64) -> Self {
        self.features = Some(features);
        self
    }

    /// Lets the adversary recognize a server that acts as the leader, which the round-based strategy requires.
    #[must_use]
    pub fn with_leaders(mut self, is_leader: impl Fn(&P) -> bool + 'static) -> Self {
        self.is_leader = Some(Box::new(is_leader));
        self
    }

    /// Sets the description in the header of a counterexample's trace.
    #[must_use]
    pub fn described(mut self, description: impl Into<String>) -> Self {
        self.description = description.into();
        self
    }

    fn set_of(&self, nodes: &[NodeId]) -> NodeSet {
        let count = self.cluster.names().len();
        for node in nodes {
            assert!(node.index() < count, "the cluster has {count} nodes, so it has no node {node}");
        }
        nodes.iter().copied().collect()
    }
}

impl<P: Process> fmt::Debug for Target<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Target").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}
