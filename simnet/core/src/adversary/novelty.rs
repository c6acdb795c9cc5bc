//! The novelty strategy: random runs that mostly continue from the kinds of state that have been rare so far.
//!
//! A coverage-guided fuzzer keeps the inputs that reach new code. This strategy keeps one run for each class of
//! states, so that it need not reach a rare state again by chance before it can try another continuation.

use super::STEPS_PER_RUN;
use super::faults::FaultyScheduler;
use super::run::Run;
use super::scheduler::Delays;
use crate::node::hash::TraceHash;
use crate::node::random::{Chance, Random};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;

/// The probability that a run continues from a saved state, instead of starting from the beginning.
const CONTINUE: Chance = Chance::percent(80);
/// The number of steps of such a continuation.
const STEPS_PER_CONTINUATION: usize = 80;
/// The number of random saved states among which the least visited one is continued.
const TOURNAMENT_SIZE: usize = 8;
/// The probability that a state replaces the saved state of its class, although its run is not shorter.
const REPLACE: Chance = Chance::percent(3);
/// States are saved only from runs with fewer steps than this, so that counterexamples stay short.
const MAX_SAVED_STEPS: usize = 500;
/// The maximum number of saved states, which bounds the memory.
const MAX_SAVED_STATES: usize = 5_000;

/// A state from which runs can continue.
struct SavedState {
    run: Run,
    delays: Delays,
    /// How often the state has been continued, or another of its class has been reached.
    visits: u32,
}

/// One saved state for each class that has been reached.
#[derive(Default)]
struct Corpus {
    states: Vec<SavedState>,
    /// The index in `states` for each class.
    classes: BTreeMap<u64, usize>,
}

impl Corpus {
    /// Counts a visit of `class`, and saves `run` if it is the first or the shortest to reach that class. Any other
    /// run is saved with the probability [`REPLACE`]. A full corpus ignores new classes.
    fn visit(&mut self, class: u64, run: &Run, delays: &Delays, random: &mut Random) {
        if let Some(index) = self.classes.get(&class) {
            let saved = &mut self.states[*index];
            saved.visits += 1;
            if run.steps.len() < saved.run.steps.len() || random.happens(REPLACE) {
                saved.run = run.fork();
                saved.delays = delays.clone();
            }
        } else if self.states.len() < MAX_SAVED_STATES {
            self.classes.insert(class, self.states.len());
            self.states.push(SavedState { run: run.fork(), delays: delays.clone(), visits: 0 });
        }
    }

    /// Chooses a rarely visited state, and counts the visit. The corpus must not be empty.
    fn choose_rare(&mut self, random: &mut Random) -> &SavedState {
        let count = self.states.len() as u64;
        let mut index = random.between(0..count) as usize;
        for _ in 1..TOURNAMENT_SIZE {
            let rival = random.between(0..count) as usize;
            if self.states[rival].visits < self.states[index].visits {
                index = rival;
            }
        }

        self.states[index].visits += 1;
        &self.states[index]
    }
}

/// Continues `start` in different ways until `max_events` are spent, and returns the first run that fails.
pub(super) fn search(start: &Run, max_events: u64, random: &mut Random) -> Option<Run> {
    let mut corpus = Corpus::default();
    while start.events_of_search() < max_events {
        let mut run;
        if !corpus.states.is_empty() && random.happens(CONTINUE) {
            let saved = corpus.choose_rare(random);
            run = saved.run.fork();
            let mut scheduler = FaultyScheduler::sample(saved.delays.clone(), random);
            if random.happens(Chance::percent(50)) {
                scheduler.inject_fault(&mut run, None, random);
            }
            extend(&mut run, scheduler, STEPS_PER_CONTINUATION, &mut corpus, random);
        } else {
            run = start.fork();
            let scheduler = FaultyScheduler::sample(Delays::default(), random);
            extend(&mut run, scheduler, STEPS_PER_RUN, &mut corpus, random);
        }

        let must_report = run.finish();
        if must_report {
            return Some(run);
        }
    }
    None
}

/// Takes up to `steps` steps, and offers each state that differs from the previous one to `corpus`.
fn extend(
    run: &mut Run,
    mut scheduler: FaultyScheduler,
    steps: usize,
    corpus: &mut Corpus,
    random: &mut Random,
) {
    let mut previous = None;
    for _ in 0..steps {
        let changed = scheduler.take_step(run, random);
        if run.has_failed() {
            return;
        }
        if changed.is_none() || run.steps.len() >= MAX_SAVED_STEPS {
            continue;
        }

        let class = classify(run);
        if previous != Some(class) {
            corpus.visit(class, run, scheduler.delays(), random);
        }
        previous = Some(class);
    }
}

/// Returns the class of a state: the target's features, or else the coverage goals that the run has reached and
/// the kinds of message in flight.
fn classify(run: &Run) -> u64 {
    if let Some(features) = run.world.features() {
        return features;
    }
    let mut hash = TraceHash::default();
    for (goal, _) in run.world.coverage().iter() {
        goal.hash(&mut hash);
    }
    let kinds: BTreeSet<&str> = run.in_flight.iter().map(|packet| packet.kind).collect();
    kinds.hash(&mut hash);
    hash.value()
}
