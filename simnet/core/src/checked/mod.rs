//! The checked world: every schedule, up to stated bounds.
//!
//! A [`Question`] is a cluster and its bounds; [`Question::check`] explores every order of deliveries and alarms, with every pattern of late and lost
//! messages, and with crashes between any two effects. The search itself is `stateright`'s; the process is the very one that runs elsewhere.
//!
//! Abstractions, and why they hide no safety bug:
//! - **Time.** `now` is 0, and a pending alarm may go off at any moment: every real schedule is among these.
//! - **Lost messages** are those that never arrive. A schedule need not deliver every message, so losses need no bound.
//! - **Duplicates.** Either at most so many deliveries of a message beyond its first, where sending an equal message again counts as one too; or any
//!   number ([`Duplicates::Any`]), where a message stays in the network for ever. Any number covers every smaller one, and has *fewer* states, since
//!   these need not record earlier deliveries.
//! - **A crash and the restart** are one step: messages arriving in between would be late or lost anyway. The crash may come after any number of the
//!   effects of one handler, and keeps any prefix of the unsynced writes.
//! - **Syncs** take no time: a crash before a sync ends is a crash before the sync.
//! - **A random choice** ([`Context::random`](crate::Context::random)) is a branch. A random duration is none: alarms go off at any time as it is.
//!
//! Steps and states that the search omits, and why that hides no safety bug:
//! - **Steps that make no difference.** A step that leaves the nodes and the monitor as they were, and sends only messages that the network has
//!   already, leads to a state that allows no new step: a delivery without effect equals a lost message, a crash that loses nothing equals no crash.
//! - **A crash between two messages** that one handler sends, one after the other, is the crash after both, with the second lost.
//! - **Messages that can no longer change anything** are forgotten (a vote for a ballot that was given up). They are determined before the search,
//!   from each node alone with all messages that any node may ever send; the file `spent.rs` explains how.
//! - **Symmetry**, where the question declares it ([`Question::with_symmetry`]): of states that differ in names only, one is explored. A
//!   schedule from another is a schedule from this one with other names, and breaks a rule when that does. The claim is
//!   checked for each reaction that the search meets.
//!
//! Speed: a step of a cluster is a step of one node, and nodes have few states. So each reaction of a node is computed once, with its random choices
//! and crashes, and a state of the cluster is a list of small numbers.

mod answer;
mod local;
mod model;
mod protocol;
mod script;
mod spent;
mod state;
mod story;
mod symmetry;
mod table;

use crate::cluster::Cluster;
use crate::monitor::Monitor;
use crate::node::{Name, NodeId};
use crate::process::{Observe, Process};
pub use answer::Answer;
use local::{Envelope, Machine};
use model::{BROKEN, Checked};
use protocol::{Protocol, Typed, Value};
pub use simnet_derive::Rename;
use stateright::{Checker, HasDiscoveries, Model};
use std::fmt;
use std::hash::Hash;
use std::marker::PhantomData;
use std::str::FromStr;
use std::sync::Arc;
pub use symmetry::{Rename, Renaming};
use symmetry::{Renamer, renamed};

/// How often a message may be delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Duplicates {
    /// At most so many deliveries beyond the first, of all messages together.
    AtMost(u32),
    /// Any number of times.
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
                .map_err(|_| format!("read `{text}`, expected a number of duplicates, or `any`")),
        }
    }
}

/// The order in which messages from one node to another arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// In any order, late or lost. A message sent again is the same message: see [`Duplicates`].
    Any,
    /// In the order of sending, each once, and none is lost before a later one arrives: the network of papers that assume reliable channels. Bounds
    /// on duplicates do not apply.
    Reliable,
    /// In the order of sending, but any may be lost. A link holds at most so many: messages sent beyond that are lost. Bounds on duplicates do not
    /// apply; a protocol duplicates its messages by itself when it sends them again.
    Lossy {
        /// How many messages a link holds.
        most: usize,
    },
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Order::Any => f.write_str("messages late or lost at will"),
            Order::Reliable => f.write_str("messages late at will, in order on each link"),
            Order::Lossy { most } => {
                write!(f, "messages late or lost at will, in order on each link, which holds at most {most}")
            }
        }
    }
}

/// A callback that gets the number of visited states from time to time.
type OnProgress = dyn Fn(usize) + Send + Sync;

/// The question: does some schedule within these bounds break a rule?
pub struct Question<P: Process, M> {
    protocol: Typed<P, M>,
    search: Search,
}

/// The bounds of a question, and how its schedules are explored.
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
    /// Interchangeable nodes.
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
    /// A question about `cluster` under the rules of `monitor`, with no crash and no duplicate.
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

    /// A message that is delivered right after the start, before anything else.
    pub fn with_request(mut self, from: NodeId, to: NodeId, message: P::Message) -> Self {
        self.search.requests.push(Envelope { from, to, message: Value::new(message) });
        self
    }

    /// At most so many crashes in a schedule, of these nodes.
    pub fn with_crashes(mut self, crashes: u32, nodes: &[NodeId]) -> Self {
        (self.search.crashes, self.search.may_crash) = (crashes, nodes.to_vec());
        self
    }

    /// How often messages may be delivered.
    pub fn with_duplicates(mut self, duplicates: Duplicates) -> Self {
        self.search.duplicates = duplicates;
        self
    }

    /// The order in which messages from one node to another arrive.
    pub fn with_order(mut self, order: Order) -> Self {
        self.search.order = order;
        self
    }

    /// Schedules end where a process is not `within` any more: a bound on ballots, terms, rounds.
    pub fn within(mut self, within: impl Fn(&P) -> bool + Send + Sync + 'static) -> Self {
        self.protocol.within = Box::new(within);
        self
    }

    /// Uses so many threads.
    pub fn threads(mut self, threads: usize) -> Self {
        self.search.threads = threads.max(1);
        self
    }

    /// Gives up after about so many steps. The answer is then not complete.
    pub fn at_most_states(mut self, states: usize) -> Self {
        self.search.most_states = Some(states);
        self
    }

    /// Calls `progress` from time to time with the number of states visited so far.
    pub fn on_progress(mut self, progress: impl Fn(usize) + Send + Sync + 'static) -> Self {
        self.search.progress = Some(Arc::new(progress));
        self
    }

    /// Counts states as one that differ only in the names of the nodes within each of these groups: nodes that play one role, and that the rules
    /// treat alike. There are up to *n*! times fewer states for a group of *n*.
    ///
    /// The search checks that the nodes do react alike. If they do not, it begins again without symmetry, and the answer reports that. The author of
    /// the monitor must ensure that it treats them alike. The nodes' storage is not renamed: it may name no node of a group.
    ///
    /// # Panics
    /// In [`check`](Question::check), when a node is in two groups or is not in the cluster, or when the groups allow more than 720 permutations.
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

    /// Distinguishes all nodes again.
    pub fn without_symmetry(mut self) -> Self {
        self.search.groups.clear();
        self
    }

    /// Keeps messages in the network that can no longer change anything. There are more states then; use it for comparison.
    pub fn keeping_spent_messages(mut self) -> Self {
        self.search.forgets_spent = false;
        self
    }

    /// Explores the schedules, shortest first. `lab` and `description` go into the trace of a counterexample.
    pub fn check(self, lab: &str, description: &str) -> Answer {
        self.erased().check(lab, description)
    }

    #[doc(hidden)]
    pub fn erased(self) -> AnyQuestion {
        AnyQuestion { protocol: Arc::new(self.protocol), search: self.search }
    }
}

/// A question without the lab's types.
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
        Answer { asymmetry, ..answer.expect("without symmetry, none is missing") }
    }

    /// Searches; fails when the cluster is not as symmetric as declared.
    fn search(
        &self,
        symmetric: bool,
        threads: usize,
        lab: &str,
        description: &str,
    ) -> Result<Answer, String> {
        let most_states = self.search.most_states.filter(|most| *most > 0);
        let model = Checked::new(&self.search, Machine::new(&self.search, self.protocol.clone(), symmetric));
        let mut builder = model.checker().threads(threads).finish_when(HasDiscoveries::Any);
        if let Some(most) = most_states {
            builder = builder.target_state_count(most);
        }
        let checker = builder.spawn_bfs().join();
        if let Some(why) = checker.model().machine.asymmetry.get() {
            return Err(why.clone());
        }
        let broken = checker.discovery(BROKEN);
        if broken.is_some() && threads > 1 {
            // Several threads do not explore in order: one finds the shortest.
            return self.search(symmetric, 1, lab, description);
        }
        let broken = broken.map(|path| checker.model().explain(path, lab, description));
        Ok(Answer {
            states: checker.state_count(),
            unique_states: checker.unique_state_count(),
            depth: checker.max_depth().saturating_sub(1),
            complete: broken.is_none() && most_states.is_none_or(|most| checker.state_count() < most),
            broken,
            asymmetry: None,
        })
    }
}
