//! The nodes that take part in a run, and the factories that build their processes.

use crate::node::kernel::KernelFactory;
use crate::node::process::Process;
use crate::node::time::Time;
use crate::node::{Name, NodeId};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Builds a node's process when the node starts, and again after each crash.
pub(crate) type Factory<P> = Arc<dyn Fn() -> P + Send + Sync>;

/// The nodes of a run, each with a name and a factory that builds its process.
pub struct Cluster<P: Process> {
    roster: Arc<Roster>,
    factories: Vec<Option<Factory<P>>>,
    pub(crate) kernel: Option<KernelFactory<P>>,
}

/// The names and start times of a cluster's nodes, independent of the process type.
#[derive(Clone, Default)]
#[doc(hidden)]
pub struct Roster {
    /// The node names, indexed by id.
    pub names: Vec<Name>,
    /// The id for each name.
    ids: BTreeMap<Name, NodeId>,
    /// The start times of nodes that join during the run.
    joining: BTreeMap<NodeId, Time>,
}

impl Roster {
    /// Creates a roster of nodes that all start at once.
    pub fn of(names: &[Name]) -> Self {
        let ids = names.iter().cloned().zip((0..).map(NodeId)).collect();
        Roster { names: names.to_vec(), ids, joining: BTreeMap::new() }
    }

    fn add(self: &mut Arc<Self>, name: Name, after: Duration) -> NodeId {
        assert!(self.find(&name).is_none(), "two nodes are named `{name}`: node names must be unique");
        let node = NodeId(u32::try_from(self.names.len()).expect("fewer than 2^32 nodes"));
        let roster = Arc::make_mut(self);
        roster.ids.insert(name.clone(), node);
        roster.names.push(name);
        let joins_at = Time::ZERO + after;
        if joins_at > Time::ZERO {
            roster.joining.insert(node, joins_at);
        }
        node
    }

    pub fn find(&self, name: &str) -> Option<NodeId> {
        self.ids.get(name).copied()
    }

    /// Returns the nodes that join during the run, each with its delay from the start.
    pub fn joining(&self) -> Vec<(NodeId, Duration)> {
        self.joining.iter().map(|(node, at)| (*node, *at - Time::ZERO)).collect()
    }
}

impl<P: Process> Cluster<P> {
    /// Creates an empty cluster.
    pub fn new() -> Self {
        Cluster { roster: Arc::default(), factories: Vec::new(), kernel: None }
    }

    /// Adds a node and returns its id.
    ///
    /// `make` builds the node's process at the start and again after every crash, so it must not carry over
    /// any state that a crash should destroy.
    ///
    /// # Panics
    /// Panics if another node has the same name.
    pub fn node(&mut self, name: impl Into<Name>, make: impl Fn() -> P + Send + Sync + 'static) -> NodeId {
        self.add(name.into(), Duration::ZERO, Some(Arc::new(make)))
    }

    /// Adds a node that is down at first, and starts when `after` has elapsed.
    ///
    /// In a run with real sockets, the node's operating system process is launched with the others, but waits
    /// until then before it starts the protocol.
    ///
    /// # Panics
    /// Panics if another node has the same name.
    pub fn joining(
        &mut self,
        name: impl Into<Name>,
        after: Duration,
        make: impl Fn() -> P + Send + Sync + 'static,
    ) -> NodeId {
        self.add(name.into(), after, Some(Arc::new(make)))
    }

    /// Returns the time at which `node` starts, which is [`Time::ZERO`] unless it joins later.
    pub fn joins_at(&self, node: NodeId) -> Time {
        self.roster.joining.get(&node).copied().unwrap_or(Time::ZERO)
    }

    /// Adds a node that has no process and is controlled by the test.
    ///
    /// The test sends messages on its behalf with [`Sim::inject`](crate::Sim::inject), and reads the messages
    /// that it receives with [`Sim::mailbox`](crate::Sim::mailbox).
    ///
    /// # Panics
    /// Panics if another node has the same name.
    pub fn outsider(&mut self, name: impl Into<Name>) -> NodeId {
        self.add(name.into(), Duration::ZERO, None)
    }

    fn add(&mut self, name: Name, after: Duration, make: Option<Factory<P>>) -> NodeId {
        let node = self.roster.add(name, after);
        self.factories.push(make);
        node
    }

    /// Returns the id of the node called `name`, if there is one.
    pub fn find(&self, name: &str) -> Option<NodeId> {
        self.roster.find(name)
    }

    /// Iterates over the node names, in order of id.
    pub fn names(&self) -> impl ExactSizeIterator<Item = &Name> {
        self.roster.names.iter()
    }

    /// Builds a new process for `node`. Returns `None` for an unknown id, or for an
    /// [outsider](Cluster::outsider) (a node that the test controls).
    pub fn build(&self, node: NodeId) -> Option<P> {
        let make = self.factory(node)?;
        Some(make())
    }

    #[doc(hidden)]
    pub fn roster(&self) -> &Arc<Roster> {
        &self.roster
    }

    #[doc(hidden)]
    pub fn factory(&self, node: NodeId) -> Option<&Factory<P>> {
        self.factories.get(node.index())?.as_ref()
    }
}

impl<P: Process> Default for Cluster<P> {
    fn default() -> Self {
        Cluster::new()
    }
}

impl<P: Process> Clone for Cluster<P> {
    fn clone(&self) -> Self {
        Cluster {
            roster: self.roster.clone(),
            factories: self.factories.clone(),
            kernel: self.kernel.clone(),
        }
    }
}

impl<P: Process> fmt::Debug for Cluster<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.names()).finish()
    }
}
