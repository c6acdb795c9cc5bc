//! The transition system of the cluster: the steps that each state enables, and their successor states.

use super::obsolete_messages::{self, ObsoleteMessages};
use super::protocol::Value;
use super::reaction::{Cause, Envelope, InternedEnvelope, NodeModel, Reaction};
use super::state::{MonitorState, PackedState, State, View};
use super::symmetry::Renaming;
use super::table::{NOT_POISONED, hash_of};
use super::{Duplicates, Order, Search, counterexample};
use crate::explain::trace::{Header, Trace};
use crate::judge::monitor::Violation;
use crate::node::NodeId;
use crate::node::hash::TraceHash;
use crate::node::random::mix;
use stateright::{Model, Path, Property};
use std::cell::Cell;
use std::hash::BuildHasherDefault;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, RwLock};

/// The name of the only `stateright` property. The actual invariants are in the monitor and in the processes'
/// assertions.
pub(super) const PROPERTY_NAME: &str = "no invariant is violated";

/// A step together with its successor state. The successor is computed eagerly, because it shows whether the
/// step has any effect.
#[derive(Clone)]
pub(super) struct Step {
    pub reaction: Arc<Reaction>,
    next: State,
}

impl PartialEq for Step {
    fn eq(&self, other: &Self) -> bool {
        self.reaction.number == other.reaction.number
    }
}

/// The result of checking one node's step with the invariant monitor: the monitor's next state, or a
/// violation.
type Verdict = Result<Arc<MonitorState>, Arc<Violation>>;

/// Cached verdicts, keyed by the monitor's hash and the reaction's number. The map is never iterated, so its
/// order cannot affect the search.
#[allow(
    clippy::disallowed_types,
    reason = "the search does a lookup for every step, and never iterates over the map"
)]
type Verdicts = std::collections::HashMap<(u64, u32), Verdict, BuildHasherDefault<TraceHash>>;

/// The cache is cleared at this size. The search proceeds level by level, so old verdicts are rarely needed
/// again.
const MAX_CACHED_VERDICTS: usize = 1 << 18;

/// An initial state of the cluster.
struct InitialState {
    state: State,
    /// The node steps that led to the state: node starts and initial requests.
    startup: Vec<Arc<Reaction>>,
}

/// The result of a reaction on an unordered network.
struct Successor {
    state: State,
    /// Whether the reaction had no effect, in which case `state` has no fingerprint.
    is_no_op: bool,
}

/// An event that can happen next in a state.
struct EnabledEvent {
    node: NodeId,
    cause: Cause,
    /// For a delivery, the index of the message in the network.
    message_index: Option<usize>,
}

/// A [`Question`](super::Question) expressed as a `stateright` model.
pub(super) struct ClusterModel {
    pub node_model: NodeModel,
    verdicts: RwLock<Verdicts>,
    obsolete: Option<ObsoleteMessages>,
    initial_states: Vec<InitialState>,
    search: Search,
    /// The number of states that have been expanded.
    visited: AtomicUsize,
}

/// The number of states visited between two progress reports.
const PROGRESS_INTERVAL: usize = 1 << 20;

impl ClusterModel {
    pub fn new(search: &Search, node_model: NodeModel) -> Self {
        // Obsolete messages (those that can no longer affect their receiver) are removed only on an unordered
        // network. On a FIFO link they still matter, because they block the messages behind them.
        let removes_obsolete = search.forgets_spent && search.order == Order::Any;
        let mut checked = ClusterModel {
            obsolete: if removes_obsolete {
                obsolete_messages::explore(&node_model, &search.requests)
            } else {
                None
            },
            node_model,
            verdicts: RwLock::default(),
            initial_states: Vec::new(),
            search: search.clone(),
            visited: AtomicUsize::new(0),
        };
        checked.initial_states = checked.build_initial_states();
        checked
    }

    fn nodes(&self) -> usize {
        self.node_model.names.len()
    }

    /// Returns the states in which all nodes have started and all requests have been delivered: one for each
    /// outcome of the random choices.
    fn build_initial_states(&self) -> Vec<InitialState> {
        let unstarted = self.node_model.unstarted().number;
        let mut state = State {
            packed: PackedState::new(self.node_model.ids().map(|_| unstarted), &[]),
            monitor_state: self.hash_monitor(self.search.monitor.clone()),
            crashes: 0,
            duplicates: 0,
            violation: None,
            fingerprint: 0,
        };
        state.fingerprint = self.fingerprint(&state);
        let mut initial_states = vec![InitialState { state, startup: Vec::new() }];

        let without_crash = |state: &State, node, cause| {
            self.node_model.reactions_in_search(node, state.packed.node(node), cause).without_crash.clone()
        };
        for node in self.node_model.ids().filter(|node| self.node_model.has_process(*node)) {
            initial_states =
                self.advance_all(initial_states, &|state| without_crash(state, node, Cause::Start));
        }
        for envelope @ Envelope { from, to, .. } in &self.search.requests {
            let number = self.node_model.intern_envelope(envelope).number;
            let sent = |state: &State| vec![self.node_model.request(envelope, state.packed.node(*from))];
            initial_states = self.advance_all(initial_states, &sent);
            initial_states =
                self.advance_all(initial_states, &|state| without_crash(state, *to, Cause::Deliver(number)));
        }
        initial_states
    }

    /// Replaces each state by its successors, one for each node step that `reactions` returns for it. A state
    /// that has no such step, or has a violation, is kept unchanged.
    fn advance_all(
        &self,
        initial_states: Vec<InitialState>,
        reactions: &dyn Fn(&State) -> Vec<Arc<Reaction>>,
    ) -> Vec<InitialState> {
        let mut after = Vec::new();
        for InitialState { state, startup } in initial_states {
            let reactions = reactions(&state);
            if state.violation.is_some() || reactions.is_empty() {
                after.push(InitialState { state, startup });
                continue;
            }
            let sums = self.sums(&state.packed);
            for reaction in reactions.into_iter().filter(|reaction| !reaction.exceeds_bounds) {
                let next = match self.search.order {
                    Order::Any => self.unordered_successor(&state, &sums, &reaction).state,
                    _ => {
                        self.fifo_successor(&state, self.delivered_index(&state.packed, &reaction), &reaction)
                    }
                };
                after.push(InitialState { state: next, startup: [&startup[..], &[reaction]].concat() });
            }
        }
        after
    }

    /// Returns the successor on an unordered network. `sums` must be the result of [`sums`](Self::sums) for `state`.
    fn unordered_successor(&self, state: &State, sums: &[u64], reaction: &Arc<Reaction>) -> Successor {
        let nodes = self.nodes();
        let delivered =
            if self.search.duplicates == Duplicates::Any { None } else { reaction.delivered.as_ref() };
        let is_first = delivered.is_some_and(|interned| {
            let mut entries = state.packed.entries(nodes);
            entries.any(|entry| entry.number == interned.number && entry.pending)
        });

        let end = reaction.end.number;
        let new = self.added_by(&state.packed, reaction);
        let numbers: Vec<u32> = new.iter().map(|interned| interned.number).collect();
        let changed = end != reaction.begin.number && reaction.panic.is_none();
        let removed = if changed { self.made_obsolete_by(&state.packed, reaction) } else { Vec::new() };
        let packed = state.packed.after(
            nodes,
            (reaction.node, end),
            delivered.map(|interned| interned.number),
            &numbers,
            |number| removed.iter().any(|(interned, _)| interned.number == number),
        );

        let mut next = self.successor(state, reaction, packed);
        next.duplicates += u32::from(delivered.is_some() && !is_first);
        let is_no_op = next.violation.is_none()
            && new.is_empty()
            && reaction.begin.number == reaction.end.number
            && next.monitor_state.hashes[0] == state.monitor_state.hashes[0];
        if is_no_op {
            return Successor { state: next, is_no_op: true };
        }

        let sum = |(index, renaming): (usize, &Renaming)| {
            let renamed_node = renaming.of(reaction.node);
            let mut sum = sums[index]
                .wrapping_sub(node_hash(renamed_node, reaction.begin.hashes[index]))
                .wrapping_add(node_hash(renamed_node, reaction.end.hashes[index]));
            if is_first && let Some(interned) = delivered {
                sum = sum
                    .wrapping_sub(entry_hash(interned.hashes[index], true))
                    .wrapping_add(entry_hash(interned.hashes[index], false));
            }
            for interned in &new {
                sum = sum.wrapping_add(entry_hash(interned.hashes[index], true));
            }
            for (interned, pending) in &removed {
                let pending =
                    *pending && delivered.is_none_or(|delivered| delivered.number != interned.number);
                sum = sum.wrapping_sub(entry_hash(interned.hashes[index], pending));
            }
            sum
        };
        next.fingerprint = self.canonical_hash(&next, self.node_model.renamings.iter().enumerate().map(sum));

        // The fingerprint (the state's hash) was updated incrementally, and a mistake would silently merge
        // distinct states. Recomputing it from scratch is slow, so verify only 1 state in 64.
        if next.fingerprint.is_multiple_of(64) {
            assert_eq!(next.fingerprint, self.fingerprint(&next), "the incremental fingerprint is wrong");
        }
        Successor { state: next, is_no_op: false }
    }

    /// Returns the successor state on a FIFO network. `delivered` is the index of the message that the
    /// reaction delivers. Older messages on the same link are lost.
    fn fifo_successor(&self, state: &State, delivered: Option<usize>, reaction: &Arc<Reaction>) -> State {
        let envelopes = self.node_model.envelopes.read();
        let link = |number: u32| envelopes.get(number).value.link();
        let mut entries: Vec<u32> = state.packed.entries(self.nodes()).map(|entry| entry.number).collect();
        if let Some(index) = delivered {
            let own_link = link(entries[index]);
            let oldest = entries.partition_point(|number| link(*number) < own_link);
            entries.drain(oldest..=index);
        }

        let capacity =
            if let Order::Lossy { most: capacity } = self.search.order { capacity } else { usize::MAX };
        // Unlike on an unordered network, a message that is sent twice is queued twice.
        for interned in
            reaction.sends.iter().filter(|interned| self.node_model.has_process(interned.value.to))
        {
            let own_link = interned.value.link();
            let oldest = entries.partition_point(|number| link(*number) < own_link);
            let end = entries.partition_point(|number| link(*number) <= own_link);
            if end - oldest < capacity {
                entries.insert(end, interned.number);
            }
        }
        drop(envelopes);

        let number = |node| if node == reaction.node { reaction.end.number } else { state.packed.node(node) };
        let mut next =
            self.successor(state, reaction, PackedState::new(self.node_model.ids().map(number), &entries));
        next.fingerprint = self.fingerprint(&next);
        next
    }

    /// Checks `reaction` with the invariant monitor, and builds the successor state, whose nodes and network
    /// are `packed`. The caller must set the fingerprint (the hash) of that state.
    fn successor(&self, state: &State, reaction: &Reaction, packed: PackedState) -> State {
        let (monitor_state, violation) = match self.verdict(state, reaction) {
            Ok(monitor_state) => (monitor_state, None),
            Err(violation) => (state.monitor_state.clone(), Some(violation)),
        };
        let crashes = state.crashes + u32::from(reaction.crashes);
        State { packed, monitor_state, crashes, duplicates: state.duplicates, violation, fingerprint: 0 }
    }

    /// Returns the index of the message that `reaction` delivers. Among equal messages, this is the oldest.
    fn delivered_index(&self, packed: &PackedState, reaction: &Reaction) -> Option<usize> {
        let delivered = reaction.delivered.as_ref()?;
        packed.entries(self.nodes()).position(|entry| entry.number == delivered.number)
    }

    fn is_obsolete(&self, node: NodeId, state: u32, message: u32) -> bool {
        self.obsolete.as_ref().is_some_and(|obsolete| obsolete.contains(node, state, message))
    }

    /// Returns the messages that `reaction` adds to an unordered network: those that are not in it yet and
    /// can affect their receiver.
    fn added_by<'a>(&self, packed: &PackedState, reaction: &'a Reaction) -> Vec<&'a InternedEnvelope> {
        let mut added = Vec::new();
        for interned in &reaction.distinct_sends {
            let to = interned.value.to;
            if !self.node_model.has_process(to) || packed.has(self.nodes(), interned.number) {
                continue;
            }
            let receiver_state = if to == reaction.node { reaction.end.number } else { packed.node(to) };
            if !self.is_obsolete(to, receiver_state, interned.number) {
                added.push(interned);
            }
        }
        added
    }

    /// Returns the messages in the network that can no longer affect their receiver after `reaction`, each
    /// with whether it was still awaiting its first delivery.
    fn made_obsolete_by(&self, packed: &PackedState, reaction: &Reaction) -> Vec<(InternedEnvelope, bool)> {
        let Some(obsolete) = &self.obsolete else { return Vec::new() };
        let envelopes = self.node_model.envelopes.read();
        let mut removed = Vec::new();
        for entry in packed.entries(self.nodes()) {
            let interned = envelopes.get(entry.number);
            if interned.value.to == reaction.node
                && obsolete.contains(reaction.node, reaction.end.number, interned.number)
            {
                removed.push((interned.clone(), entry.pending));
            }
        }
        removed
    }

    fn fingerprint(&self, state: &State) -> u64 {
        self.canonical_hash(state, self.sums(&state.packed).into_iter())
    }

    /// Returns the hash of the nodes and the network under each renaming (permutation of interchangeable
    /// nodes). Each hash is a sum over nodes and messages, so that a step can update it incrementally.
    fn sums(&self, packed: &PackedState) -> Vec<u64> {
        let mut sums = vec![0_u64; self.node_model.renamings.len()];
        let table = self.node_model.nodes.read();
        for node in self.node_model.ids() {
            let hashes = &table.get(packed.node(node)).hashes;
            for ((sum, hash), renaming) in sums.iter_mut().zip(hashes).zip(&self.node_model.renamings) {
                *sum = sum.wrapping_add(node_hash(renaming.of(node), *hash));
            }
        }
        drop(table);

        let table = self.node_model.envelopes.read();
        // On FIFO links, the hash includes each message's position: the number of older messages on its link.
        let mut previous_link = None;
        let mut older = 0_u64;
        for entry in packed.entries(self.nodes()) {
            let interned = table.get(entry.number);
            if self.search.order != Order::Any {
                let link = Some(interned.value.link());
                older = if link == previous_link { older + 1 } else { 0 };
                previous_link = link;
            }
            for (sum, hash) in sums.iter_mut().zip(&interned.hashes) {
                *sum = sum.wrapping_add(entry_hash(hash.wrapping_add(older << 1), entry.pending));
            }
        }
        sums
    }

    /// Returns the fingerprint of a state: its minimum hash over all permutations of interchangeable nodes.
    /// States that differ only by such a permutation therefore have the same fingerprint.
    fn canonical_hash(&self, state: &State, sums: impl Iterator<Item = u64>) -> u64 {
        let whole =
            sums.zip(&state.monitor_state.hashes).map(|(sum, hash)| mix(sum.wrapping_add(*hash))).min();
        let broken = state.violation.as_ref().map(|violation| violation.rule.as_str());
        let bounds_hash = hash_of(&(state.crashes, state.duplicates, broken));
        whole.unwrap_or_default() ^ bounds_hash
    }

    fn hash_monitor(&self, monitor: Value) -> Arc<MonitorState> {
        let renamed =
            self.node_model.renamed(&|renamer, renaming| (renamer.monitor)(&monitor, renaming).hash);
        let hashes = std::iter::once(monitor.hash).chain(renamed).collect();
        Arc::new(MonitorState { monitor, hashes })
    }

    /// Checks `reaction` with the invariant monitor, and returns the monitor's next state or a violation.
    /// Results are cached, because the same checks recur and dominate the cost of a step.
    fn verdict(&self, state: &State, reaction: &Reaction) -> Verdict {
        let key = (state.monitor_state.hashes[0], reaction.number);
        if let Some(verdict) = self.verdicts.read().expect(NOT_POISONED).get(&key) {
            return verdict.clone();
        }
        let read_other_nodes = Cell::new(false);
        let verdict = self.judge(state, reaction, &read_other_nodes);
        // The cache key covers only the monitor and the node that took the step. If the monitor also read
        // other nodes, its verdict must not be cached.
        if !read_other_nodes.get() {
            let mut verdicts = self.verdicts.write().expect(NOT_POISONED);
            if verdicts.len() >= MAX_CACHED_VERDICTS {
                verdicts.clear();
            }
            verdicts.insert(key, verdict.clone());
        }
        verdict
    }

    fn judge(&self, state: &State, reaction: &Reaction, read_other_nodes: &Cell<bool>) -> Verdict {
        let table = self.node_model.nodes.read();
        let nodes: Vec<_> =
            self.node_model.ids().map(|node| table.get(state.packed.node(node)).clone()).collect();
        drop(table);

        let view = View {
            nodes: &nodes,
            reacting_node: reaction.node,
            reacting_process: reaction.begin.value.process.as_ref(),
            names: &self.node_model.names,
            read_other_nodes,
        };
        let changed = self.node_model.protocol.judge(&state.monitor_state.monitor, reaction, view)?;
        if let Some(violation) = &reaction.panic {
            return Err(Arc::new(violation.clone()));
        }
        match changed {
            Some(monitor) => Ok(self.hash_monitor(monitor)),
            None => Ok(state.monitor_state.clone()),
        }
    }

    /// Returns the deliveries, timers and crashes that can happen next in `state`.
    fn enabled_events(&self, state: &State, may_crash: bool) -> Vec<EnabledEvent> {
        let may_duplicate = match self.search.duplicates {
            Duplicates::Any => true,
            Duplicates::AtMost(max) => state.duplicates < max,
        };

        let mut events = Vec::new();
        let mut previous_link = None;
        let envelopes = self.node_model.envelopes.read();
        for (index, entry) in state.packed.entries(self.nodes()).enumerate() {
            let link @ (_, receiver) = envelopes.get(entry.number).value.link();
            let may_arrive = match self.search.order {
                Order::Any => entry.pending || may_duplicate,
                // Only the oldest message on each link can be delivered.
                Order::Reliable => previous_link != Some(link),
                Order::Lossy { .. } => true,
            };
            if may_arrive {
                let cause = Cause::Deliver(entry.number);
                events.push(EnabledEvent { node: receiver, cause, message_index: Some(index) });
            }
            previous_link = Some(link);
        }
        drop(envelopes);

        let table = self.node_model.nodes.read();
        for node in self.node_model.ids() {
            let timers = table.get(state.packed.node(node)).value.timers.len();
            for index in 0..timers as u32 {
                events.push(EnabledEvent { node, cause: Cause::Timer(index), message_index: None });
            }
            if may_crash {
                events.push(EnabledEvent { node, cause: Cause::Crash, message_index: None });
            }
        }
        events
    }

    /// Appends every step that `state` enables, except steps that have no effect.
    fn steps(&self, state: &State, steps: &mut Vec<Step>) {
        let may_crash = state.crashes < self.search.crashes;
        let sums = if self.search.order == Order::Any { Some(self.sums(&state.packed)) } else { None };
        for EnabledEvent { node, cause, message_index } in self.enabled_events(state, may_crash) {
            let reactions = self.node_model.reactions_in_search(node, state.packed.node(node), cause);
            let with_crash = if may_crash { &reactions.with_crash[..] } else { &[] };
            for reaction in reactions.without_crash.iter().chain(with_crash) {
                if reaction.exceeds_bounds {
                    continue;
                }
                let next = match &sums {
                    Some(sums) => {
                        let successor = self.unordered_successor(state, sums, reaction);
                        if successor.is_no_op {
                            continue;
                        }
                        successor.state
                    }
                    None => self.fifo_successor(state, message_index, reaction),
                };
                steps.push(Step { reaction: reaction.clone(), next });
            }
        }
    }

    /// Converts the path of a counterexample into its violation and its trace.
    pub fn explain(&self, path: Path<State, Step>, lab: &str, description: &str) -> (Violation, Trace) {
        let path = path.into_vec();
        let first = &path[0].0;
        let last = &path[path.len() - 1].0;
        let violation = last.violation.as_ref().expect("a counterexample ends in a violation");

        let initial = self
            .initial_states
            .iter()
            .find(|initial| initial.state == *first)
            .expect("a path begins at an initial state");
        let mut schedule: Vec<_> = initial.startup.iter().map(|reaction| (0, &**reaction)).collect();
        let steps = path.iter().filter_map(|(_, step)| step.as_ref());
        for (number, step) in (1..).zip(steps) {
            schedule.push((number, &*step.reaction));
        }

        let header = Header::of("checked", lab, 0, &self.node_model.names, description);
        let events = counterexample::trace_events(&self.node_model, &schedule, violation);
        (Violation::clone(violation), Trace { header, events })
    }
}

fn node_hash(node: NodeId, state: u64) -> u64 {
    mix(state.wrapping_add(u64::from(node.0)))
}

fn entry_hash(envelope: u64, pending: bool) -> u64 {
    mix(envelope ^ u64::from(pending))
}

impl Model for ClusterModel {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<Self::State> {
        self.initial_states.iter().map(|initial| initial.state.clone()).collect()
    }

    fn actions(&self, state: &Self::State, steps: &mut Vec<Self::Action>) {
        if state.violation.is_some() || self.node_model.asymmetry.get().is_some() {
            return;
        }
        let visited = self.visited.fetch_add(1, Ordering::Relaxed) + 1;
        if visited.is_multiple_of(PROGRESS_INTERVAL)
            && let Some(progress) = &self.search.progress
        {
            progress(visited);
        }
        self.steps(state, steps);
    }

    fn next_state(&self, _state: &Self::State, steps: Self::Action) -> Option<Self::State> {
        Some(steps.next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always(PROPERTY_NAME, |_, state: &Self::State| state.violation.is_none())]
    }
}
