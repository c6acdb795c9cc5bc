//! The nodes of a run, and how each is built.

use crate::node::{Name, NodeId};
use crate::process::Process;
use crate::time::Time;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// How a process is built, at the start and again after each crash.
pub(crate) type Factory<P> = Arc<dyn Fn() -> P + Send + Sync>;

/// The nodes of a run: their names, and for each the factory of its process.
pub struct Cluster<P: Process> {
    roster: Arc<Roster>,
    factories: Vec<Option<Factory<P>>>,
}

/// The nodes of a run, without their processes.
#[derive(Clone, Default)]
#[doc(hidden)]
pub struct Roster {
    /// The names, by id.
    pub names: Vec<Name>,
    /// The place of each name.
    places: BTreeMap<Name, NodeId>,
    /// The start times of nodes that join during the run.
    joining: BTreeMap<NodeId, Time>,
}

impl Roster {
    fn add(self: &mut Arc<Self>, name: Name, after: Duration) -> NodeId {
        assert!(self.find(&name).is_none(), "two nodes are named `{name}`: give each a name of its own");
        let node = NodeId(u32::try_from(self.names.len()).expect("fewer than 2^32 nodes"));
        let roster = Arc::make_mut(self);
        roster.places.insert(name.clone(), node);
        roster.names.push(name);
        if Time::ZERO + after > Time::ZERO {
            roster.joining.insert(node, Time::ZERO + after);
        }
        node
    }

    pub fn find(&self, name: &str) -> Option<NodeId> {
        self.places.get(name).copied()
    }

    /// The nodes that join during the run, and when.
    pub fn joining(&self) -> Vec<(NodeId, Duration)> {
        self.joining.iter().map(|(node, at)| (*node, *at - Time::ZERO)).collect()
    }
}

impl<P: Process> Cluster<P> {
    /// A cluster without nodes.
    pub fn new() -> Self {
        Cluster { roster: Arc::default(), factories: Vec::new() }
    }

    /// Adds a node. `make` builds its process, also after a crash: so it must not carry over any state that the crash destroyed.
    ///
    /// # Panics
    /// When the name is taken.
    pub fn node(&mut self, name: impl Into<Name>, make: impl Fn() -> P + Send + Sync + 'static) -> NodeId {
        self.add(name.into(), Duration::ZERO, Some(Arc::new(make)))
    }

    /// Adds a node that joins during the run: it starts `after` so long, and is down until then.
    ///
    /// In a world of real sockets its program starts with the others, and its process begins when it is due.
    ///
    /// # Panics
    /// When the name is taken.
    pub fn joining(
        &mut self,
        name: impl Into<Name>,
        after: Duration,
        make: impl Fn() -> P + Send + Sync + 'static,
    ) -> NodeId {
        self.add(name.into(), after, Some(Arc::new(make)))
    }

    /// When `node` starts: at the beginning of the run, or later.
    pub fn joins_at(&self, node: NodeId) -> Time {
        self.roster.joining.get(&node).copied().unwrap_or(Time::ZERO)
    }

    /// Adds a node without a process: the test sends as it ([`Sim::inject`](crate::Sim::inject)) and reads what it
    /// received ([`Sim::mailbox`](crate::Sim::mailbox)).
    ///
    /// # Panics
    /// When the name is taken.
    pub fn outsider(&mut self, name: impl Into<Name>) -> NodeId {
        self.add(name.into(), Duration::ZERO, None)
    }

    fn add(&mut self, name: Name, after: Duration, make: Option<Factory<P>>) -> NodeId {
        let node = self.roster.add(name, after);
        self.factories.push(make);
        node
    }

    /// The node of this name.
    pub fn find(&self, name: &str) -> Option<NodeId> {
        self.roster.find(name)
    }

    /// The nodes' names, by id.
    pub fn names(&self) -> impl ExactSizeIterator<Item = &Name> {
        self.roster.names.iter()
    }

    /// A new process of `node`; `None` for an outsider.
    pub fn build(&self, node: NodeId) -> Option<P> {
        Some(self.factory(node)?())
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
        Cluster { roster: self.roster.clone(), factories: self.factories.clone() }
    }
}

impl<P: Process> fmt::Debug for Cluster<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.names()).finish()
    }
}
