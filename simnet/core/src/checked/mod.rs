//! Bounded model checking: explores every schedule of a small cluster. Traces call this world `checked`.
//!
//! **Invariant:** a counterexample is an ordinary trace.
//!
//! A [`Question`] is a cluster, its invariants, and the bounds that keep its state space finite.
//! [`Question::check`] explores every interleaving of message deliveries and timers, every pattern of delayed
//! and lost messages, and a crash between any two effects. It returns the shortest **counterexample**, a
//! schedule that violates an invariant, if there is one. The breadth-first search is done by the `stateright`
//! crate, on the same [`Process`] that runs in the other worlds.
//!
//! # Abstractions
//!
//! The model simplifies reality in these ways, none of which hides a safety bug:
//!
//! - **Time.** `now` is always 0, and a pending timer may fire at any moment. This includes every real
//!   schedule.
//! - **Message loss.** A schedule need not deliver every message, so a lost message is simply one that is
//!   never delivered. Losses need no bound.
//! - **Duplicates.** [`Duplicates::AtMost`] bounds the number of redeliveries, where resending an equal
//!   message also counts as a duplicate. With [`Duplicates::Any`], a message stays in the network forever.
//!   That subsumes every finite bound and has *fewer* states, because a state need not record earlier
//!   deliveries.
//! - **A crash and its restart** are one step, because a message that arrives in between is equivalent to a
//!   delayed or lost one. The crash may follow any number of a handler's effects, and any prefix of the
//!   unsynced writes may survive it.
//! - **Syncs** take no time. A crash during a sync is equivalent to a crash before it.
//! - **A random choice** ([`Context::random`](crate::Context::random)) branches the search. A random duration
//!   does not, because timers may fire at any moment anyway.
//!
//! # State space reduction
//!
//! The search omits these steps and states, again without hiding a safety bug:
//!
//! - **Steps without effect.** A step that changes neither the nodes nor the monitor, and sends only messages
//!   that are already in the network, enables no new step. Such a delivery is equivalent to a lost message,
//!   and such a crash to no crash.
//! - **A crash between two consecutive sends** of one handler is equivalent to a crash after both in which
//!   the second message is lost.
//! - **Obsolete messages**, which can no longer affect their receiver, are removed from the network. An
//!   example is a vote for an abandoned ballot. They are identified before the search, as
//!   `obsolete_messages.rs` explains.
//! - **Symmetry reduction** ([`Question::with_symmetry`]) explores only one of the states that differ just by
//!   a permutation of node names. Any schedule from the other states is a renamed schedule from this one, and
//!   violates the same invariants. The declared symmetry is checked for every reaction that the search
//!   computes.
//!
//! # Performance
//!
//! Each step of the cluster is a step of a single node, and a single node has few states. So each reaction of
//! a node to an event is computed once, with all its random choices and crashes, and a cluster state is
//! stored as a list of small integers.

mod answer;
mod counterexample;
mod model;
mod obsolete_messages;
mod protocol;
mod reaction;
mod script;
mod state;
mod symmetry;
mod table;

use crate::campaign::threads::with_available;
use crate::judge::monitor::Monitor;
use crate::node::cluster::Cluster;
use crate::node::process::{Observe, Process};
use crate::node::{Name, NodeId};
pub use answer::Answer;
use model::{ClusterModel, PROPERTY_NAME};
use protocol::{Protocol, Typed, Value};
use reaction::{Envelope, NodeModel};
pub use simnet_derive::Rename;
use stateright::{Checker, HasDiscoveries, Model};
use std::fmt;
use std::hash::Hash;
use std::marker::PhantomData;
use std::str::FromStr;
use std::sync::Arc;
pub use symmetry::{Rename, Renaming};
use symmetry::{Renamer, renamed};

/// The bound on duplicate deliveries in a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duplicates {
    /// At most this many redeliveries, summed over all messages.
    AtMost(u32),
    /// Every message may be delivered any number of times.
    Any,
}

impl fmt::Display for Duplicates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Duplicates::AtMost(0) => f.write_str("no duplicates"),
            Duplicates::AtMost(1) => f.write_str("at most 1 duplicate"),
            Duplicates::AtMost(count) => write!(f, "at most {count} duplicates"),
            Duplicates::Any => f.write_str("any number of duplicates"),
        }
    }
}

impl FromStr for Duplicates {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "any" => Ok(Duplicates::Any),
            number => number
                .parse()
                .map(Duplicates::AtMost)
                .map_err(|_| format!("invalid number of duplicates `{text}`; expected an integer or `any`")),
        }
    }
}

/// The ordering guarantee of each link, that is, of the messages from one node to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Messages may be reordered, delayed or lost. Resending an equal message counts as a duplicate: see
    /// [`Duplicates`].
    Any,
    /// Reliable FIFO channels, as many papers assume: each message is delivered once, in the order of
    /// sending, and none is skipped. The bound on duplicates does not apply.
    Reliable,
    /// Lossy FIFO channels: messages are delivered in the order of sending, but any of them may be lost. The
    /// bound on duplicates does not apply, although a protocol that retransmits creates duplicates itself.
    Lossy {
        /// The capacity of a link, in messages. A message sent to a full link is lost.
        most: usize,
    },
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Order::Any => f.write_str("messages may be delayed, reordered or lost"),
            Order::Reliable => f.write_str("messages may be delayed, on reliable FIFO links"),
            Order::Lossy { most: capacity } => {
                write!(f, "messages may be delayed or lost, on FIFO links of capacity {capacity}")
            }
        }
    }
}

/// A callback that periodically receives the number of states visited so far.
type OnProgress = dyn Fn(usize) + Send + Sync;

/// A model checking problem: does any schedule of this cluster, within these bounds, violate an invariant of
/// the monitor `M`?
pub struct Question<P: Process, M> {
    protocol: Typed<P, M>,
    search: Search,
}

/// The bounds and search options of a [`Question`], which do not depend on the lab's types.
#[derive(Clone)]
#[doc(hidden)]
pub struct Search {
    names: Vec<Name>,
    monitor: Value,
    requests: Vec<Envelope>,
    crashes: u32,
    may_crash: Vec<NodeId>,
    duplicates: Duplicates,
    order: Order,
    pub threads: usize,
    pub most_states: Option<usize>,
    /// The groups of interchangeable nodes, for symmetry reduction.
    pub groups: Vec<Vec<NodeId>>,
    renamer: Option<Renamer>,
    pub forgets_spent: bool,
    pub progress: Option<Arc<OnProgress>>,
}

impl<P, M> Question<P, M>
where
    P: Observe + Send + Sync,
    P::Message: Send + Sync,
    P::Timer: Send + Sync,
    P::Output: Send + Sync,
    M: Monitor<P> + Clone + Eq + Hash + Send + Sync + 'static,
{
    /// Creates a model checking problem that checks `cluster` against the invariants of `monitor`. By
    /// default, there are no crashes and no duplicates.
    pub fn new(cluster: &Cluster<P>, monitor: M) -> Self {
        let search = Search {
            names: cluster.roster().names.clone(),
            monitor: Value::new(monitor),
            requests: Vec::new(),
            crashes: 0,
            may_crash: Vec::new(),
            duplicates: Duplicates::AtMost(0),
            order: Order::Any,
            threads: 1,
            most_states: None,
            groups: Vec::new(),
            renamer: None,
            forgets_spent: true,
            progress: None,
        };
        let protocol = Typed { cluster: cluster.clone(), within: Box::new(|_| true), monitor: PhantomData };
        Question { protocol, search }
    }

    /// Adds a request that is delivered right after the nodes start, before any other event.
    pub fn with_request(mut self, from: NodeId, to: NodeId, message: P::Message) -> Self {
        self.search.requests.push(Envelope { from, to, message: Value::new(message) });
        self
    }

    /// Allows at most `crashes` crashes per schedule, in total over `nodes`. Other nodes never crash.
    pub fn with_crashes(mut self, crashes: u32, nodes: &[NodeId]) -> Self {
        self.search.crashes = crashes;
        self.search.may_crash = nodes.to_vec();
        self
    }

    /// Sets the bound on duplicate deliveries.
    pub fn with_duplicates(mut self, duplicates: Duplicates) -> Self {
        self.search.duplicates = duplicates;
        self
    }

    /// Sets the ordering guarantee of the links. The default is [`Order::Any`].
    pub fn with_order(mut self, order: Order) -> Self {
        self.search.order = order;
        self
    }

    /// Bounds the state of the processes, for example their ballots, terms or rounds. A step after which
    /// `within` returns `false` for the process is not explored.
    pub fn within(mut self, within: impl Fn(&P) -> bool + Send + Sync + 'static) -> Self {
        self.protocol.within = Box::new(within);
        self
    }

    /// Sets the maximum number of search threads. The default is 1.
    pub fn threads(mut self, threads: usize) -> Self {
        self.search.threads = threads.max(1);
        self
    }

    /// Stops the search after it has generated about `states` states. The answer is then incomplete.
    pub fn with_max_states(mut self, states: usize) -> Self {
        self.search.most_states = Some(states);
        self
    }

    /// Enables symmetry reduction: states that differ only by a permutation of the nodes within each group
    /// count as one state. A group of *n* nodes shrinks the state space by a factor of up to *n*!.
    ///
    /// The nodes of a group must have the same role. The search verifies that they react identically; if they
    /// do not, it restarts without symmetry reduction and reports why in [`Answer::asymmetry`]. Two
    /// requirements are not verified: the monitor must treat the nodes of a group identically, and storage
    /// must not refer to them, because storage is not renamed.
    ///
    /// # Panics
    /// [`check`](Question::check) panics if a node is in two groups or is not in the cluster, or if the
    /// groups allow more than 720 permutations.
    pub fn with_symmetry(mut self, groups: &[&[NodeId]]) -> Self
    where
        P: Rename,
        P::Message: Rename,
        P::Timer: Rename,
        M: Rename,
    {
        self.search.groups = groups.iter().copied().map(<[_]>::to_vec).collect();
        self.search.renamer = Some(Renamer {
            process: renamed::<P>,
            message: renamed::<P::Message>,
            timer: renamed::<P::Timer>,
            monitor: renamed::<M>,
        });
        self
    }

    /// Keeps messages in the network even when they can no longer affect their receiver. This enlarges the
    /// state space, and is useful for measuring or cross-checking the reduction.
    pub fn keeping_obsolete_messages(mut self) -> Self {
        self.search.forgets_spent = false;
        self
    }

    /// Explores the state space breadth-first, so a counterexample is as short as possible. `lab` and
    /// `description` are stored in the header of its trace.
    pub fn check(self, lab: &str, description: &str) -> Answer {
        self.erased().check(lab, description)
    }

    #[doc(hidden)]
    pub fn erased(self) -> AnyQuestion {
        AnyQuestion { protocol: Arc::new(self.protocol), search: self.search }
    }
}

/// A [`Question`] whose process and monitor types are erased.
#[doc(hidden)]
pub struct AnyQuestion {
    protocol: Arc<dyn Protocol>,
    pub search: Search,
}

impl AnyQuestion {
    pub fn check(self, lab: &str, description: &str) -> Answer {
        let mut asymmetry = None;
        if !self.search.groups.is_empty() {
            match self.search(true, self.search.threads, lab, description) {
                Ok(answer) => return answer,
                Err(why) => asymmetry = Some(why),
            }
        }
        let answer = self.search(false, self.search.threads, lab, description);
        Answer { asymmetry, ..answer.expect("only symmetry reduction can make a search fail") }
    }

    /// Runs one search. Fails with the reason if `symmetric` is set and the declared symmetry does not hold.
    fn search(
        &self,
        symmetric: bool,
        threads: usize,
        lab: &str,
        description: &str,
    ) -> Result<Answer, String> {
        let max_states = self.search.most_states.filter(|max| *max > 0);
        let model =
            ClusterModel::new(&self.search, NodeModel::new(&self.search, self.protocol.clone(), symmetric));
        let mut builder = model.checker().finish_when(HasDiscoveries::Any);
        if let Some(max) = max_states {
            builder = builder.target_state_count(max);
        }
        let checker = with_available(threads, |count| builder.threads(count).spawn_bfs()).join();
        if let Some(why) = checker.model().node_model.asymmetry.get() {
            return Err(why.clone());
        }
        let broken = checker.discovery(PROPERTY_NAME);
        if broken.is_some() && threads > 1 {
            // A parallel search is not strictly breadth-first. Repeat it on one thread to get the shortest
            // counterexample.
            return self.search(symmetric, 1, lab, description);
        }
        let broken = broken.map(|path| checker.model().explain(path, lab, description));
        Ok(Answer {
            states: checker.state_count(),
            unique_states: checker.unique_state_count(),
            depth: checker.max_depth().saturating_sub(1),
            complete: broken.is_none() && max_states.is_none_or(|max| checker.state_count() < max),
            broken,
            asymmetry: None,
        })
    }
}
