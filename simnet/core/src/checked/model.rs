//! The transitions: the steps that a state allows, and the states they lead to.

use super::local::{Cause, Envelope, Machine, Reaction, Sealed};
use super::protocol::Value;
use super::spent::{self, Spent};
use super::state::{Memory, Parts, State, View};
use super::story;
use super::symmetry::Renaming;
use super::table::{UNBROKEN, hash_of};
use super::{Duplicates, Order, Search};
use crate::hash::TraceHash;
use crate::monitor::Violation;
use crate::node::NodeId;
use crate::random::mix;
use crate::trace::{Header, Trace};
use stateright::{Model, Path, Property};
use std::cell::Cell;
use std::hash::BuildHasherDefault;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, RwLock};

/// The one property that is checked: monitors and assertions have the rules.
pub(super) const BROKEN: &str = "no rule is broken";

/// A step, and the state it leads to: only taking it shows whether it is a step at all.
#[derive(Clone)]
pub(super) struct Taken {
    pub reaction: Arc<Reaction>,
    next: State,
}

impl PartialEq for Taken {
    fn eq(&self, other: &Self) -> bool {
        self.reaction.number == other.reaction.number
    }
}

/// A monitor's verdict on a reaction.
type Verdict = Result<Arc<Memory>, Arc<Violation>>;

/// Verdicts by the monitor's hash and the reaction's number. They are looked up and never listed, so their order does not matter.
#[allow(
    clippy::disallowed_types,
    reason = "it is looked up for every step of the search; nothing depends on the order"
)]
type Verdicts = std::collections::HashMap<(u64, u32), Verdict, BuildHasherDefault<TraceHash>>;

/// So many verdicts are remembered. Schedules of one length are explored together, so old ones soon become useless.
const MOST_VERDICTS: usize = 1 << 18;

/// A state before the first step, with the reactions that led to it.
type Opening = (State, Vec<Arc<Reaction>>);

/// A question as a `stateright` model.
pub(super) struct Checked {
    pub machine: Machine,
    verdicts: RwLock<Verdicts>,
    spent: Option<Spent>,
    openings: Vec<Opening>,
    search: Search,
    /// The number of states whose steps have been listed.
    visited: AtomicUsize,
}

/// So many states are visited between two reports.
const REPORT_EVERY: usize = 1 << 20;

impl Checked {
    pub fn new(search: &Search, machine: Machine) -> Self {
        // Where links keep messages in order, a message that changes nothing still blocks those behind it.
        let forgets = search.forgets_spent && search.order == Order::Any;
        let mut checked = Checked {
            spent: if forgets { spent::explore(&machine, &search.requests) } else { None },
            machine,
            verdicts: RwLock::default(),
            openings: Vec::new(),
            search: search.clone(),
            visited: AtomicUsize::new(0),
        };
        checked.openings = checked.open();
        checked
    }

    fn nodes(&self) -> usize {
        self.machine.names.len()
    }

    /// The states after all nodes have started and the requests have been delivered, with every outcome of random choices.
    fn open(&self) -> Vec<Opening> {
        let unborn = self.machine.unborn().number;
        let mut state = State {
            parts: Parts::new(self.machine.ids().map(|_| unborn), &[]),
            memory: self.remember(self.search.monitor.clone()),
            crashes: 0,
            duplicates: 0,
            violation: None,
            fingerprint: 0,
        };
        state.fingerprint = self.fingerprint(&state);
        let mut openings = vec![(state, Vec::new())];
        let calm = |state: &State, node, cause| {
            self.machine.reactions_in_search(node, state.parts.node(node), cause).calm.clone()
        };
        for node in self.machine.ids().filter(|node| self.machine.has_process(*node)) {
            openings = self.all_after(openings, &|state| calm(state, node, Cause::Start));
        }
        for envelope @ Envelope { from, to, .. } in &self.search.requests {
            let number = self.machine.enter_envelope(envelope).number;
            let sent = |state: &State| vec![self.machine.request(envelope, state.parts.node(*from))];
            openings = self.all_after(openings, &sent);
            openings = self.all_after(openings, &|state| calm(state, *to, Cause::Deliver(number)));
        }
        openings
    }

    fn all_after(
        &self,
        openings: Vec<Opening>,
        reactions: &dyn Fn(&State) -> Vec<Arc<Reaction>>,
    ) -> Vec<Opening> {
        let mut after = Vec::new();
        for (state, story) in openings {
            let reactions = reactions(&state);
            if state.violation.is_some() || reactions.is_empty() {
                after.push((state, story));
                continue;
            }
            let sums = self.sums(&state.parts);
            for reaction in reactions.into_iter().filter(|reaction| !reaction.leaves) {
                let next = match self.search.order {
                    Order::Any => self.after(&state, &sums, &reaction).0,
                    _ => self.after_in_order(&state, self.place_of(&state.parts, &reaction), &reaction),
                };
                after.push((next, [&story[..], &[reaction]].concat()));
            }
        }
        after
    }

    /// The state after a reaction, and whether the reaction made no difference.
    fn after(&self, state: &State, sums: &[u64], reaction: &Arc<Reaction>) -> (State, bool) {
        let nodes = self.nodes();
        let delivered = reaction.delivered.as_ref().filter(|_| self.search.duplicates != Duplicates::Any);
        let is_first = delivered.is_some_and(|sealed| {
            let mut letters = state.parts.letters(nodes);
            letters.any(|letter| letter.number == sealed.number && letter.pending)
        });
        let end = reaction.end.number;
        let reader = |sealed: &Sealed| {
            let to = sealed.value.to;
            if to == reaction.node { end } else { state.parts.node(to) }
        };
        let new: Vec<_> = reaction
            .sent
            .iter()
            .filter(|sealed| {
                self.machine.has_process(sealed.value.to)
                    && !state.parts.has(nodes, sealed.number)
                    && !self.is_spent(sealed.value.to, reader(sealed), sealed.number)
            })
            .collect();
        let numbers: Vec<u32> = new.iter().map(|sealed| sealed.number).collect();
        let changed = end != reaction.begin.number && reaction.panic.is_none();
        let forgotten = if changed { self.spent_by(&state.parts, reaction) } else { Vec::new() };
        let parts = state.parts.after(
            nodes,
            (reaction.node, end),
            delivered.map(|sealed| sealed.number),
            &numbers,
            |number| forgotten.iter().any(|(sealed, _)| sealed.number == number),
        );
        let mut next = self.successor(state, reaction, parts);
        next.duplicates += u32::from(delivered.is_some() && !is_first);
        let is_idle = next.violation.is_none()
            && new.is_empty()
            && reaction.begin.number == reaction.end.number
            && next.memory.hashes[0] == state.memory.hashes[0];
        if is_idle {
            return (next, true);
        }
        let sum = |(index, renaming): (usize, &Renaming)| {
            let place = renaming.of(reaction.node);
            let mut sum = sums[index]
                .wrapping_sub(node_hash(place, reaction.begin.hashes[index]))
                .wrapping_add(node_hash(place, reaction.end.hashes[index]));
            if let Some(sealed) = delivered.filter(|_| is_first) {
                sum = sum
                    .wrapping_sub(letter_hash(sealed.hashes[index], true))
                    .wrapping_add(letter_hash(sealed.hashes[index], false));
            }
            for sealed in &new {
                sum = sum.wrapping_add(letter_hash(sealed.hashes[index], true));
            }
            for (sealed, pending) in &forgotten {
                let pending = *pending && delivered.is_none_or(|delivered| delivered.number != sealed.number);
                sum = sum.wrapping_sub(letter_hash(sealed.hashes[index], pending));
            }
            sum
        };
        next.fingerprint = self.least(&next, self.machine.renamings.iter().enumerate().map(sum));
        // A wrong sum would silently merge states. Summing all anew is slow, so every 64th is.
        if next.fingerprint.is_multiple_of(64) {
            assert_eq!(next.fingerprint, self.fingerprint(&next), "what a step changes adds up to the whole");
        }
        (next, false)
    }

    /// The state after a reaction in a network that keeps messages of a link in order. `taken` is the place of the message that it delivers: the
    /// messages it has overtaken are lost.
    fn after_in_order(&self, state: &State, taken: Option<usize>, reaction: &Arc<Reaction>) -> State {
        let envelopes = self.machine.envelopes.read();
        let link = |number: u32| envelopes.get(number).value.link();
        let mut letters: Vec<u32> = state.parts.letters(self.nodes()).map(|letter| letter.number).collect();
        if let Some(place) = taken {
            let own = link(letters[place]);
            let oldest = letters.partition_point(|number| link(*number) < own);
            letters.drain(oldest..=place);
        }
        let most = if let Order::Lossy { most } = self.search.order { most } else { usize::MAX };
        // Here a message sent twice arrives twice.
        for sealed in reaction.sends.iter().filter(|sealed| self.machine.has_process(sealed.value.to)) {
            let own = sealed.value.link();
            let oldest = letters.partition_point(|number| link(*number) < own);
            let end = letters.partition_point(|number| link(*number) <= own);
            if end - oldest < most {
                letters.insert(end, sealed.number);
            }
        }
        drop(envelopes);
        let number = |node| if node == reaction.node { reaction.end.number } else { state.parts.node(node) };
        let mut next = self.successor(state, reaction, Parts::new(self.machine.ids().map(number), &letters));
        next.fingerprint = self.fingerprint(&next);
        next
    }

    /// The state with these parts that a reaction leads to, as the monitor judges it. Its fingerprint is still to be set.
    fn successor(&self, state: &State, reaction: &Reaction, parts: Parts) -> State {
        let (memory, violation) = match self.verdict(state, reaction) {
            Ok(memory) => (memory, None),
            Err(violation) => (state.memory.clone(), Some(violation)),
        };
        let crashes = state.crashes + u32::from(reaction.crashes);
        State { parts, memory, crashes, duplicates: state.duplicates, violation, fingerprint: 0 }
    }

    /// The place of the message that a reaction delivers: of several equal ones, the oldest.
    fn place_of(&self, parts: &Parts, reaction: &Reaction) -> Option<usize> {
        let delivered = reaction.delivered.as_ref()?;
        parts.letters(self.nodes()).position(|letter| letter.number == delivered.number)
    }

    fn is_spent(&self, node: NodeId, state: u32, message: u32) -> bool {
        self.spent.as_ref().is_some_and(|spent| spent.is(node, state, message))
    }

    /// The letters that a reaction makes useless, with whether they were pending before it.
    fn spent_by(&self, parts: &Parts, reaction: &Reaction) -> Vec<(Sealed, bool)> {
        let Some(spent) = &self.spent else { return Vec::new() };
        let envelopes = self.machine.envelopes.read();
        let letters =
            parts.letters(self.nodes()).map(|letter| (envelopes.get(letter.number), letter.pending));
        letters
            .filter(|(sealed, _)| {
                sealed.value.to == reaction.node
                    && spent.is(reaction.node, reaction.end.number, sealed.number)
            })
            .map(|(sealed, pending)| (sealed.clone(), pending))
            .collect()
    }

    fn fingerprint(&self, state: &State) -> u64 {
        self.least(state, self.sums(&state.parts).into_iter())
    }

    /// The hash of nodes and network, under each renaming. It is a sum, so that a step need only add its changes.
    fn sums(&self, parts: &Parts) -> Vec<u64> {
        let mut sums = vec![0_u64; self.machine.renamings.len()];
        let known = self.machine.nodes.read();
        for node in self.machine.ids() {
            let hashes = &known.get(parts.node(node)).hashes;
            for ((sum, hash), renaming) in sums.iter_mut().zip(hashes).zip(&self.machine.renamings) {
                *sum = sum.wrapping_add(node_hash(renaming.of(node), *hash));
            }
        }
        drop(known);
        let known = self.machine.envelopes.read();
        // How many older letters are before a letter on its link, where that makes a difference.
        let (mut link, mut older) = (None, 0_u64);
        for letter in parts.letters(self.nodes()) {
            let sealed = known.get(letter.number);
            if self.search.order != Order::Any {
                let own = Some(sealed.value.link());
                older = if std::mem::replace(&mut link, own) == own { older + 1 } else { 0 };
            }
            for (sum, hash) in sums.iter_mut().zip(&sealed.hashes) {
                *sum = sum.wrapping_add(letter_hash(hash.wrapping_add(older << 1), letter.pending));
            }
        }
        sums
    }

    /// The fingerprint of a state: the least hash among all its renamings.
    fn least(&self, state: &State, sums: impl Iterator<Item = u64>) -> u64 {
        let whole = sums.zip(&state.memory.hashes).map(|(sum, hash)| mix(sum.wrapping_add(*hash))).min();
        let broken = state.violation.as_ref().map(|violation| violation.rule.as_str());
        let used_up = hash_of(&(state.crashes, state.duplicates, broken));
        whole.unwrap_or_default() ^ used_up
    }

    fn remember(&self, monitor: Value) -> Arc<Memory> {
        let renamed = self.machine.renamed(&|renamer, renaming| (renamer.monitor)(&monitor, renaming).hash);
        let hashes = std::iter::once(monitor.hash).chain(renamed).collect();
        Arc::new(Memory { monitor, hashes })
    }

    /// The monitor's verdict on a reaction. Computing it is most of a step's cost, and the same verdicts recur.
    fn verdict(&self, state: &State, reaction: &Reaction) -> Verdict {
        let key = (state.memory.hashes[0], reaction.number);
        if let Some(verdict) = self.verdicts.read().expect(UNBROKEN).get(&key) {
            return verdict.clone();
        }
        let looked_around = Cell::new(false);
        let verdict = self.judge(state, reaction, &looked_around);
        // A monitor that has looked at other nodes may judge differently in another state.
        if !looked_around.get() {
            let mut verdicts = self.verdicts.write().expect(UNBROKEN);
            if verdicts.len() >= MOST_VERDICTS {
                verdicts.clear();
            }
            verdicts.insert(key, verdict.clone());
        }
        verdict
    }

    fn judge(&self, state: &State, reaction: &Reaction, looked_around: &Cell<bool>) -> Verdict {
        let known = self.machine.nodes.read();
        let nodes: Vec<_> =
            self.machine.ids().map(|node| known.get(state.parts.node(node)).clone()).collect();
        drop(known);
        let current = (reaction.node, reaction.begin.value.process.as_ref());
        let view = View { nodes: &nodes, current, names: &self.machine.names, looked_around };
        let changed = self.machine.protocol.judge(&state.memory.monitor, reaction, view)?;
        match &reaction.panic {
            Some(violation) => Err(Arc::new(violation.clone())),
            None => Ok(changed.map_or_else(|| state.memory.clone(), |monitor| self.remember(monitor))),
        }
    }

    /// The events that may come next, each with its node; a delivery also with the place of its letter.
    fn causes(&self, state: &State, may_crash: bool) -> Vec<(NodeId, Cause, Option<usize>)> {
        let again = match self.search.duplicates {
            Duplicates::Any => true,
            Duplicates::AtMost(most) => state.duplicates < most,
        };
        let (mut causes, mut before) = (Vec::new(), None);
        let envelopes = self.machine.envelopes.read();
        for (place, letter) in state.parts.letters(self.nodes()).enumerate() {
            let link @ (_, reader) = envelopes.get(letter.number).value.link();
            let may_arrive = match self.search.order {
                Order::Any => letter.pending || again,
                // Only the oldest of its link.
                Order::Reliable => before.replace(link) != Some(link),
                Order::Lossy { .. } => true,
            };
            causes.extend(may_arrive.then_some((reader, Cause::Deliver(letter.number), Some(place))));
        }
        drop(envelopes);
        let known = self.machine.nodes.read();
        for node in self.machine.ids() {
            let alarms = known.get(state.parts.node(node)).value.alarms.len();
            causes.extend((0..alarms as u32).map(|place| (node, Cause::Alarm(place), None)));
            causes.extend(may_crash.then_some((node, Cause::Crash, None)));
        }
        causes
    }

    /// Adds all steps that `state` allows, except those that make no difference.
    fn steps(&self, state: &State, taken: &mut Vec<Taken>) {
        let may_crash = state.crashes < self.search.crashes;
        let sums = (self.search.order == Order::Any).then(|| self.sums(&state.parts));
        for (node, cause, place) in self.causes(state, may_crash) {
            let reactions = self.machine.reactions_in_search(node, state.parts.node(node), cause);
            let crashed = if may_crash { &reactions.crashed[..] } else { &[] };
            for reaction in reactions.calm.iter().chain(crashed).filter(|reaction| !reaction.leaves) {
                let (next, is_idle) = match &sums {
                    Some(sums) => self.after(state, sums, reaction),
                    None => (self.after_in_order(state, place, reaction), false),
                };
                if !is_idle {
                    taken.push(Taken { reaction: reaction.clone(), next });
                }
            }
        }
    }

    /// Builds the trace of the schedule that leads from an opening through these steps to a broken rule.
    pub fn explain(&self, path: Path<State, Taken>, lab: &str, description: &str) -> (Violation, Trace) {
        let path = path.into_vec();
        let (first, last) = (&path[0].0, &path[path.len() - 1].0);
        let violation = last.violation.as_ref().expect("the schedule breaks a rule");
        let (_, opening) =
            self.openings.iter().find(|(state, _)| state == first).expect("a schedule begins with one");
        let mut schedule: Vec<_> = opening.iter().map(|reaction| (0, &**reaction)).collect();
        schedule.extend((1..).zip(path.iter().filter_map(|(_, taken)| Some(&*taken.as_ref()?.reaction))));
        let header = Header::of("checked", lab, 0, &self.machine.names, description);
        let events = story::tell(&self.machine, &schedule, violation);
        (Violation::clone(violation), Trace { header, events })
    }
}

fn node_hash(place: NodeId, state: u64) -> u64 {
    mix(state.wrapping_add(u64::from(place.0)))
}

fn letter_hash(envelope: u64, pending: bool) -> u64 {
    mix(envelope ^ u64::from(pending))
}

impl Model for Checked {
    type State = State;
    type Action = Taken;

    fn init_states(&self) -> Vec<Self::State> {
        self.openings.iter().map(|(state, _)| state.clone()).collect()
    }

    fn actions(&self, state: &Self::State, taken: &mut Vec<Self::Action>) {
        if state.violation.is_some() || self.machine.asymmetry.get().is_some() {
            return;
        }
        let visited = self.visited.fetch_add(1, Ordering::Relaxed) + 1;
        if let (true, Some(progress)) = (visited.is_multiple_of(REPORT_EVERY), &self.search.progress) {
            progress(visited);
        }
        self.steps(state, taken);
    }

    fn next_state(&self, _state: &Self::State, taken: Self::Action) -> Option<Self::State> {
        Some(taken.next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always(BROKEN, |_, state: &Self::State| state.violation.is_none())]
    }
}
