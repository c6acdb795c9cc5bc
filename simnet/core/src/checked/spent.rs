//! Spent messages: those that can no longer change their reader, whatever else happens to it. A state need not remember them.
//!
//! Before the search, each node is explored by itself: from each of its states, with every message that any node may ever send, in any order and any
//! number, every alarm, every crash. That covers more than any schedule does. A message is spent in a state of its reader when its delivery has no
//! effect in all states reachable so from there. So its presence makes no difference to any schedule. This needs nothing from the lab, and holds for
//! the process as it really behaves.

use super::local::{Cause, Envelope, Machine, Reaction};
use crate::node::NodeId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// Beyond so many reactions the exploration of a node costs more than it saves.
const MOST_REACTIONS: usize = 100_000;

/// A node that changes so often in a row grows without end, such as one that stores every message. Each of its states is larger than the one before,
/// so they would fill the memory before they reach the limit on reactions.
const MOST_CHANGES: u32 = 1_000;

/// The messages that still matter.
#[derive(Debug)]
pub(super) struct Spent {
    /// For each node, and each of its states by number: the messages that may still change something, a bit each.
    useful: Vec<Vec<Box<[u64]>>>,
}

impl Spent {
    /// Whether the message of this number has become useless to `node` in `state`.
    pub fn is(&self, node: NodeId, state: u32, message: u32) -> bool {
        let words = self.useful[node.index()].get(state as usize).filter(|words| !words.is_empty());
        let words = words.expect("a node alone reaches each state that it reaches among others");
        words.get(message as usize / 64).is_none_or(|word| word >> (message % 64) & 1 == 0)
    }
}

/// One node, alone with every message that it may ever get.
#[derive(Default)]
struct Alone {
    inbox: BTreeSet<u32>,
    states: BTreeMap<u32, Reached>,
    /// The deliveries that change something: state and message.
    useful: Vec<(u32, u32)>,
}

/// How a state of one node is reached.
#[derive(Default)]
struct Reached {
    /// The states from which a reaction leads to it.
    before: BTreeSet<u32>,
    /// How many changes it is away from the beginning, at least.
    changes: u32,
}

/// The exploration of all nodes at once, since one node's messages are another's input.
struct Exploration<'a> {
    machine: &'a Machine,
    nodes: Vec<Alone>,
    /// Nearest first, to detect a state that grows without end while it is still small.
    open: VecDeque<(NodeId, u32, Cause)>,
}

/// Explores each node by itself. `None` when one has too many reactions, or grows without end.
pub(super) fn explore(machine: &Machine, requests: &[Envelope]) -> Option<Spent> {
    let nodes = machine.ids().map(|_| Alone::default()).collect();
    let mut exploration = Exploration { machine, nodes, open: VecDeque::new() };
    let unborn = machine.unborn().number;
    for node in machine.ids().filter(|node| machine.has_process(*node)) {
        exploration.nodes[node.index()].states.insert(unborn, Reached::default());
        exploration.open.push_back((node, unborn, Cause::Start));
    }
    requests.iter().for_each(|sent| exploration.message(sent.to, machine.enter_envelope(sent).number));
    let mut reactions = 0;
    while let Some((node, state, cause)) = exploration.open.pop_front() {
        reactions += 1;
        if reactions > MOST_REACTIONS || exploration.nodes[node.index()].states[&state].changes > MOST_CHANGES
        {
            return None;
        }
        exploration.react(node, state, cause);
    }
    Some(Spent { useful: exploration.nodes.iter().map(Alone::useful_later).collect() })
}

impl Exploration<'_> {
    fn react(&mut self, node: NodeId, state: u32, cause: Cause) {
        let reactions = self.machine.reactions(node, state, cause);
        let within = |reaction: &&Arc<Reaction>| !reaction.leaves;
        if let Cause::Deliver(message) = cause
            && reactions.calm.iter().any(|reaction| within(&reaction))
        {
            self.nodes[node.index()].useful.push((state, message));
        }
        for reaction in reactions.calm.iter().chain(&reactions.crashed).filter(within) {
            for sealed in reaction.sent.iter().filter(|sealed| self.machine.has_process(sealed.value.to)) {
                self.message(sealed.value.to, sealed.number);
            }
            if reaction.panic.is_none() {
                self.state(node, state, reaction.end.number, reaction.end.value.alarms.len());
            }
        }
    }

    fn message(&mut self, node: NodeId, message: u32) {
        if self.nodes[node.index()].inbox.insert(message) {
            let states = self.nodes[node.index()].states.keys();
            self.open.extend(states.map(|state| (node, *state, Cause::Deliver(message))));
        }
    }

    fn state(&mut self, node: NodeId, from: u32, to: u32, alarms: usize) {
        let alone = &mut self.nodes[node.index()];
        let (is_new, changes) = (!alone.states.contains_key(&to), alone.states[&from].changes + 1);
        alone.states.entry(to).or_insert(Reached { before: BTreeSet::new(), changes }).before.insert(from);
        if is_new {
            self.open.extend(alone.inbox.iter().map(|message| (node, to, Cause::Deliver(*message))));
            self.open.extend((0..alarms as u32).map(|place| (node, to, Cause::Alarm(place))));
            self.open.push_back((node, to, Cause::Crash));
        }
    }
}

impl Alone {
    /// For each state, the messages that change something there or in a state that may follow.
    fn useful_later(&self) -> Vec<Box<[u64]>> {
        let words = self.inbox.last().map_or(1, |message| *message as usize / 64 + 1);
        let states = self.states.keys().last().map_or(0, |state| *state as usize + 1);
        let mut useful = vec![Box::<[u64]>::default(); states];
        for state in self.states.keys() {
            useful[*state as usize] = vec![0; words].into_boxed_slice();
        }
        for (state, message) in &self.useful {
            useful[*state as usize][*message as usize / 64] |= 1 << (message % 64);
        }
        let mut open: Vec<u32> = self.states.keys().copied().collect();
        while let Some(state) = open.pop() {
            for before in &self.states[&state].before {
                let (later, mut grown) = (useful[state as usize].clone(), false);
                for (word, later) in useful[*before as usize].iter_mut().zip(&later) {
                    grown |= *later & !*word != 0;
                    *word |= later;
                }
                if grown {
                    open.push(*before);
                }
            }
        }
        useful
    }
}
