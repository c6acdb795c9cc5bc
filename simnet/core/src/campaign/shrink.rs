//! Shrinking: making a failing run as short as possible while it still violates the same invariant.
//!
//! The run is first converted into a schedule, an explicit list of steps such as "deliver this message",
//! "fire this timer" and "crash this node". A schedule needs no random delays or network faults, because a
//! lost message is simply one that no step delivers.
//!
//! Steps are then removed, first in large chunks and then in small ones, as in delta debugging (Zeller and
//! Hildebrandt, 2002). A step that has become impossible, because its message is no longer sent, is dropped
//! as well. The passes remove crashes, then whole nodes, then messages and timers, then the
//! operations that clients [can skip](crate::Context::skips_operation), and then pairs of steps.
//! In a long schedule, a step may also deliver a similar message instead of its own, such as one with a lower
//! sequence number. Finally, the remaining steps are spaced 1 ms apart if the violation does not depend on timing.
//!
//! A finite schedule cannot violate a liveness property, which only requires that something happens
//! eventually. For such a failure, faults and nodes are removed from the seeded run instead. A rule that holds only
//! under the test's own faults ([`Sim::with_premise`](crate::Sim::with_premise)) is not shrunk at all, because a
//! correct solution could violate it in the shorter run too.
//!
//! Shrinking uses at most [`MAX_RUNS`] runs and [`MAX_EVENTS`] events, so its result is the same on every
//! machine. A wall-clock limit is only a backstop for very slow events.

use crate::campaign::{RunMode, Trial};
use crate::judge::work_limit;
use crate::node::operations::Operation;
use crate::node::storage::DiskOutcome;
use crate::node::{Name, NodeId};
use crate::sim::scenario::{Action, Script, Step, Syncs, Verb, split_rank};
use crate::sim::{Item, Results, Run, Size};
use crate::text::plural;
use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// The result of shrinking one failing run.
#[derive(Clone, Debug)]
pub(crate) struct ShrinkResult {
    /// The mode that reproduces the shrunk run.
    pub mode: RunMode,
    /// The size of the original run.
    pub before: Size,
    /// The size of the shrunk run.
    pub after: Size,
    /// The limit that ended shrinking before it had tried everything.
    pub stopped_by: Option<Limit>,
    /// The number of runs that shrinking took, and their total number of events.
    #[cfg_attr(not(test), expect(dead_code, reason = "tests check that the budget is respected"))]
    pub cost: (u32, u64),
}

/// A limit that can end shrinking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    Budget,
    WallClock,
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Limit::Budget => "stopped by its budget of events, so a shorter run may exist",
            Limit::WallClock => {
                "stopped by the wall-clock limit, so a faster machine may report a shorter run"
            }
        })
    }
}

impl ShrinkResult {
    /// Returns whether the shrunk run has fewer events than the original, and no more messages.
    pub fn is_shorter(&self) -> bool {
        self.after.events < self.before.events && self.after.messages <= self.before.messages
    }

    /// Returns the schedule, if the run could be converted into one.
    pub fn script(&self) -> Option<&Arc<Script>> {
        match &self.mode {
            RunMode::Scripted(script) => Some(script),
            _ => None,
        }
    }
}

impl fmt::Display for ShrinkResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let before = &self.before;
        let after = &self.after;
        let mut counts = vec![
            (after.messages, before.messages, "message"),
            (after.alarms, before.alarms, "timer"),
            (after.crashes, before.crashes, "crash"),
        ];
        // A schedule replaces network faults by the messages that it does not deliver, so they cannot be counted.
        if self.script().is_none() {
            counts.push((after.faults as u64, before.faults as u64, "other fault"));
        }

        let mut needs = Vec::new();
        for (kept, all, noun) in counts {
            if kept > all {
                needs.push(plural(kept, noun));
            } else if all > 0 {
                needs.push(format!("{kept} of {}", plural(all, noun)));
            }
        }
        match &needs[..] {
            [] => write!(f, "it needs no message, timer or crash")?,
            [only] => write!(f, "it needs {only}")?,
            [others @ .., last] => write!(f, "it needs {} and {last}", others.join(", "))?,
        }
        if let Some(script) = self.script()
            && !script.without.is_empty()
        {
            let without: Vec<&str> = script.without.iter().map(|name| &**name).collect();
            write!(f, ", and runs without {}", without.join(", "))?;
        }
        Ok(())
    }
}

/// The maximum number of runs for shrinking one failure.
pub const MAX_RUNS: u32 = 10_000;
/// The maximum total number of events in those runs. Sending a message counts as an event.
pub const MAX_EVENTS: u64 = 1_000_000;
/// Removing pairs of steps takes quadratic time, so it is tried only on schedules up to this length.
const MAX_STEPS_FOR_PAIRS: usize = 60;

/// A schedule that is still longer than this is also shrunk with approximate steps.
const MAX_STEPS_FOR_EXACT: usize = 30;

/// A schedule that is longer than this is first shrunk by passes that need few runs.
const MAX_STEPS_FOR_FINE: usize = 128;

/// Shrinking stops when this percentage of the time limit for explaining a failure has elapsed.
const SHRINK_PERCENT: u32 = 80;

/// One part in this many of the budget is reserved for the last passes, which make a schedule easier to read.
const RESERVE_DIVISOR: u32 = 20;

/// The maximum number of runs and events for shrinking one seed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Budget {
    pub runs: u32,
    pub events: u64,
}

impl Budget {
    /// Divides the total budget equally among `searches` seeds.
    pub fn shared_by(searches: u32) -> Self {
        Budget { runs: MAX_RUNS / searches.max(1), events: MAX_EVENTS / u64::from(searches.max(1)) }
    }
}

/// Shrinks the run of `seed` while it still violates the invariant named `rule`. `attempt` runs the test
/// once, and returns `None` if the test panics. Returns `None` if the run cannot be shrunk.
pub(crate) fn shrink(
    seed: u64,
    rule: &str,
    budget: Budget,
    attempt: &dyn Fn(Trial) -> Option<Box<dyn Run>>,
) -> Option<ShrinkResult> {
    let trial = |mode: RunMode| Trial { seed, record: false, mode };
    let logged_run = attempt(trial(RunMode::Logged))?;
    let original = logged_run.results();
    if original.needs_premise {
        return None;
    }
    let before = original.size();

    let max_events = 2 * original.events + 1_000;
    let mut search = Search {
        rule,
        budget,
        runs: 1,
        events: original.events,
        max_events,
        stopped_by: None,
        attempt: &|mode| attempt(trial(mode)),
    };
    let (mode, after) = work_limit::with_event_limit(max_events, || {
        // A script cannot reproduce a liveness failure, because missing a deadline is not a violation there.
        if !original.liveness_failed
            && let Some(schedule) = search.shrink_schedule(original.logged)
        {
            return schedule;
        }
        search.shrink_seeded_run(&original)
    });
    Some(ShrinkResult {
        mode,
        before,
        after,
        stopped_by: search.stopped_by,
        cost: (search.runs, search.events),
    })
}

/// The state of shrinking one seed. `runs` and `events` count how much of the budget has been used.
struct Search<'a> {
    rule: &'a str,
    budget: Budget,
    runs: u32,
    events: u64,
    /// A candidate is aborted after this many events, because it then cannot be an improvement.
    max_events: u64,
    stopped_by: Option<Limit>,
    attempt: &'a dyn Fn(RunMode) -> Option<Box<dyn Run>>,
}

impl Search<'_> {
    /// Returns whether a limit has been reached, and remembers which.
    fn is_exhausted(&mut self) -> bool {
        if self.runs >= self.budget.runs || self.events >= self.budget.events {
            self.stopped_by.get_or_insert(Limit::Budget);
            return true;
        }
        if work_limit::has_elapsed(SHRINK_PERCENT) {
            self.stopped_by = Some(Limit::WallClock);
            return true;
        }
        false
    }

    /// Runs a candidate, and returns the run if it violates the invariant. Returns `None` without running it
    /// if the budget is exhausted.
    fn failing_run(&mut self, mode: RunMode) -> Option<Box<dyn Run>> {
        if self.is_exhausted() {
            return None;
        }
        self.failing_run_ignoring_budget(mode)
    }

    /// Runs a candidate even if the shrinking budget is exhausted, and returns the run if it violates the
    /// invariant.
    fn failing_run_ignoring_budget(&mut self, mode: RunMode) -> Option<Box<dyn Run>> {
        self.runs += 1;
        // A run that panics or is aborted reports no events, so it is charged an estimate.
        let estimate = match &mode {
            RunMode::Scripted(script) => script.steps.len() as u64,
            _ => self.max_events,
        };
        let Some(sim) = (self.attempt)(mode) else {
            self.events += estimate;
            return None;
        };
        let results = sim.results();
        self.events += results.events + results.tally.messages().count;
        if results.breaks(self.rule) { Some(sim) } else { None }
    }

    /// Runs `script`. If it violates the invariant, returns the steps that were actually executed up to the
    /// violation.
    fn run_script(&mut self, script: &Script) -> Option<FailingSchedule> {
        let sim = self.failing_run(RunMode::Scripted(Arc::new(script.clone())))?;
        let results = sim.results();
        let mut steps = Vec::new();
        let mut idle = Vec::new();
        for (index, is_idle) in results.taken? {
            steps.push(results.executed_step(script, *index));
            idle.push(*is_idle);
        }
        Some(FailingSchedule {
            script: Script { steps, ..script.clone() },
            idle,
            operations: results.operations.to_vec(),
            names: results.names.to_vec(),
        })
    }

    /// Returns the shortest failing schedule found, or `None` if the logged `steps` do not reproduce the
    /// violation.
    fn shrink_schedule(&mut self, steps: &[Step]) -> Option<(RunMode, Size)> {
        let lenient = Script { steps: steps.to_vec(), lenient: true, ..Script::default() };
        // First replay the steps with disk syncs that complete instantly. Fall back to explicit `sync` steps
        // (`ByHand`), which are needed only if a crash interrupted a sync.
        let by_hand = Script { syncs: Syncs::ByHand, ..lenient.clone() };
        let mut found = match self.run_script(&lenient) {
            Some(found) => found,
            None => self.run_script(&by_hand)?,
        };

        let whole_budget = self.budget;
        self.budget.runs -= whole_budget.runs / RESERVE_DIVISOR;
        self.budget.events -= whole_budget.events / u64::from(RESERVE_DIVISOR);
        self.remove_steps(&mut found);
        self.budget = whole_budget;

        self.simplify_skips(&mut found);
        self.simplify_crashes(&mut found);
        self.simplify_syncs(&mut found);
        self.omit_unused_nodes(&mut found);
        self.normalize_timing(&mut found);

        // While shrinking, impossible steps are skipped (`lenient`). Replaying a saved scenario skips
        // nothing, so check that the result still fails without skipping.
        let script = Arc::new(Script { lenient: false, ..found.script });
        let confirmed = self.failing_run_ignoring_budget(RunMode::Scripted(script.clone()))?;
        Some((RunMode::Scripted(script), confirmed.results().size()))
    }

    /// Repeats the passes that remove steps, until none of them succeeds.
    fn remove_steps(&mut self, found: &mut FailingSchedule) {
        self.try_removing(found, &|_, step| {
            matches!(step.action, Action::Clock { .. } | Action::Disk { .. })
        });
        self.remove_crashes(found);
        self.remove_idle_deliveries(found);
        self.remove_steps_by_node(found);
        self.shrink_coarsely(found);
        loop {
            let previous_len = found.script.steps.len();
            self.simplify_syncs(found);
            self.remove_operations(found);
            self.remove_chunks(found, 1);
            self.shrink_approximately(found);
            if found.script.steps.len() == previous_len || found.script.steps.len() <= MAX_STEPS_FOR_EXACT {
                self.remove_pairs(found);
            }
            if found.script.steps.len() == previous_len || self.is_exhausted() {
                return;
            }
        }
    }

    /// Removes large parts of a long schedule, because trying its steps one by one would use up the budget.
    fn shrink_coarsely(&mut self, found: &mut FailingSchedule) {
        for chunks in [8, 32] {
            if found.script.steps.len() <= MAX_STEPS_FOR_FINE {
                return;
            }
            self.simplify_syncs(found);
            self.remove_steps_by_kind(found);
            for approximate in [false, true] {
                found.script.approximate = approximate;
                self.remove_steps_by_node(found);
                let min_size = (found.script.steps.len() / chunks).max(1);
                self.remove_chunks(found, min_size);
            }
            found.script.approximate = false;
        }
    }

    /// Tries to remove all duplicates, and then all messages or timers with one name, for one name at a time.
    fn remove_steps_by_kind(&mut self, found: &mut FailingSchedule) {
        self.try_removing(found, &|_, step| {
            matches!(step.action, Action::Message { verb: Verb::Repeat, .. })
        });
        let names: BTreeSet<String> =
            found.script.steps.iter().filter_map(name_of).map(str::to_owned).collect();
        for name in &names {
            self.try_removing(found, &|_, step| name_of(step) == Some(name.as_str()));
        }
    }

    /// Removes the steps selected by `remove`, if the schedule still fails without them. Returns whether it
    /// did.
    fn try_removing(&mut self, found: &mut FailingSchedule, remove: &dyn Fn(usize, &Step) -> bool) -> bool {
        if self.is_exhausted() {
            return false;
        }
        let mut steps = Vec::new();
        for (index, step) in found.script.steps.iter().enumerate() {
            if !remove(index, step) {
                steps.push(step.clone());
            }
        }
        if steps.len() == found.script.steps.len() {
            return false;
        }

        deliver_before_repeating(&mut steps);
        self.try_adopting(found, Script { steps, ..found.script.clone() })
    }

    /// Adopts `script` if it still fails and is no longer than the current schedule. Returns whether it did.
    fn try_adopting(&mut self, found: &mut FailingSchedule, script: Script) -> bool {
        match self.run_script(&script) {
            Some(shorter) if shorter.script.steps.len() <= found.script.steps.len() => {
                *found = shorter;
                true
            }
            _ => false,
        }
    }

    /// Tries to remove all crashes and restarts at once, and otherwise one crash at a time.
    fn remove_crashes(&mut self, found: &mut FailingSchedule) {
        if self.try_removing(found, &|_, step| step.action.is_fault()) {
            return;
        }
        for index in (0..found.script.steps.len()).rev() {
            let steps = &found.script.steps;
            let Some(Step { action: Action::Crash { node, .. }, .. }) = steps.get(index) else { continue };
            // Remove the crash together with the restart that follows it.
            let restart =
                (index..steps.len()).find(|at| steps[*at].action == Action::Restart { node: node.clone() });
            self.try_removing(found, &|at, _| at == index || Some(at) == restart);
        }
    }

    /// Removes deliveries that did not change the receiver's state. Most deliveries in a long run are of this
    /// kind.
    fn remove_idle_deliveries(&mut self, found: &mut FailingSchedule) {
        let script = Script { finds_idle_deliveries: true, ..found.script.clone() };
        if let Some(FailingSchedule { idle, .. }) = self.run_script(&script) {
            self.try_removing(found, &|index, _| idle.get(index) == Some(&true));
        }
    }

    /// Tries to remove all steps that involve a node, for one node at a time.
    fn remove_steps_by_node(&mut self, found: &mut FailingSchedule) {
        for node in found.nodes().iter().rev() {
            self.try_removing(found, &|_, step| step.action.nodes().contains(&node));
        }
    }

    /// Tries to remove all steps, then halves, quarters and so on, down to `min_size` steps. It works backward,
    /// because late steps are more often irrelevant.
    fn remove_chunks(&mut self, found: &mut FailingSchedule, min_size: usize) {
        let mut size = found.script.steps.len().next_power_of_two();
        while size >= min_size && !self.is_exhausted() {
            let mut end = found.script.steps.len();
            while end > 0 && !self.is_exhausted() {
                let start = end.saturating_sub(size);
                self.try_removing(found, &|index, _| (start..end).contains(&index));
                // A removal may also shorten the schedule before `start`, because only executed steps are kept.
                end = start.min(found.script.steps.len());
            }
            size /= 2;
        }
    }

    /// Tries to skip each operation that its client follows with another one. A client's last operation needs no
    /// skipping, because removing its steps is enough.
    fn remove_operations(&mut self, found: &mut FailingSchedule) {
        for index in (0..found.operations.len()).rev() {
            for script in found.without_operation(index) {
                if self.try_adopting(found, script) {
                    found.script.approximate = false;
                    break;
                }
            }
            if self.is_exhausted() {
                return;
            }
        }
    }

    /// Shrinks a long schedule further, by letting each step deliver the most similar message if its own no longer
    /// exists. Removing an early request or election changes the numbers in all later messages, so an exact
    /// schedule cannot do without it.
    fn shrink_approximately(&mut self, found: &mut FailingSchedule) {
        if found.script.steps.len() <= MAX_STEPS_FOR_EXACT {
            return;
        }
        found.script.approximate = true;
        self.remove_steps_by_field(found);
        self.remove_steps_by_node(found);
        self.remove_chunks(found, 1);
        found.script.approximate = false;
    }

    /// Tries to remove all messages that have a field in common, such as `slot=3`, for one field at a time.
    fn remove_steps_by_field(&mut self, found: &mut FailingSchedule) {
        let all = found.script.steps.iter().flat_map(fields_of);
        let fields: BTreeSet<String> = all.map(str::to_owned).collect();
        for field in fields.iter().rev() {
            self.try_removing(found, &|_, step| fields_of(step).any(|other| other == field));
        }
    }

    /// Tries to remove two steps at once, for steps that cannot be removed separately, such as a request and
    /// its reply.
    fn remove_pairs(&mut self, found: &mut FailingSchedule) {
        let mut first = 0;
        while first < found.script.steps.len() && found.script.steps.len() <= MAX_STEPS_FOR_PAIRS {
            // After a removal, another step is at this index.
            if !self.remove_pair_starting_at(found, first) {
                first += 1;
            }
            if self.is_exhausted() {
                return;
            }
        }
    }

    /// Tries to remove the step at index `first` together with each later step. Returns whether it removed a pair.
    fn remove_pair_starting_at(&mut self, found: &mut FailingSchedule, first: usize) -> bool {
        for second in (first + 1..found.script.steps.len()).rev() {
            if self.try_removing(found, &|index, _| index == first || index == second) {
                return true;
            }
        }
        false
    }

    /// Stops skipping each client's last operations, as far as the remaining steps do not depend on that.
    fn simplify_skips(&mut self, found: &mut FailingSchedule) {
        for (client, numbers) in found.script.skipped.clone() {
            for first_restored in numbers {
                let mut script = found.script.clone();
                script.skipped.entry(client.clone()).or_default().retain(|number| *number < first_restored);
                script.skipped.retain(|_, numbers| !numbers.is_empty());
                if self.try_adopting(found, script) {
                    break;
                }
            }
        }
    }

    /// Replaces each crash by one that only loses unsynced writes, the easiest kind to understand, if the
    /// schedule still fails.
    fn simplify_crashes(&mut self, found: &mut FailingSchedule) {
        for index in 0..found.script.steps.len() {
            let mut script = found.script.clone();
            if let Some(Step { action: Action::Crash { disk, .. }, .. }) = script.steps.get_mut(index)
                && !matches!(disk, DiskOutcome::LoseUnsynced)
            {
                *disk = DiskOutcome::LoseUnsynced;
                self.try_adopting(found, script);
            }
        }
    }

    /// Lets syncs complete at once, if the schedule still fails, so that it needs no steps for them.
    fn simplify_syncs(&mut self, found: &mut FailingSchedule) {
        if found.script.syncs == Syncs::ByHand {
            let script = Script { syncs: Syncs::AtOnce, ..found.script.clone() };
            self.try_adopting(found, script);
        }
    }

    /// Prevents nodes that appear in no step from starting, if the schedule still fails without them.
    fn omit_unused_nodes(&mut self, found: &mut FailingSchedule) {
        let used = found.nodes();
        let unused: Vec<_> = found.names.iter().filter(|name| !used.contains(*name)).cloned().collect();

        // Try to omit all of them at once, and otherwise one at a time.
        let mut without_all = found.script.clone();
        without_all.without.extend(unused.iter().cloned());
        if self.try_adopting(found, without_all) {
            return;
        }
        for name in unused {
            let mut candidate = found.script.clone();
            candidate.without.insert(name);
            self.try_adopting(found, candidate);
        }
    }

    /// Spaces the steps 1 ms apart, if the violation does not depend on timing.
    fn normalize_timing(&mut self, found: &mut FailingSchedule) {
        let mut script = found.script.clone();
        for (index, step) in script.steps.iter_mut().enumerate() {
            step.at_us = 1_000 * (index as u64 + 1);
        }
        self.try_adopting(found, script);
    }

    /// Removes faults and nodes from the seeded run, for a failure that no schedule reproduces.
    fn shrink_seeded_run(&mut self, original: &Results<'_>) -> (RunMode, Size) {
        let faults = (0..original.faults.len()).map(Item::Fault);
        // Keep all nodes for a liveness failure, because a cluster without its nodes trivially makes no
        // progress.
        let removable_nodes = if original.liveness_failed { 0 } else { original.names.len() as u32 };
        let nodes = (0..removable_nodes).map(|node| Item::Node(NodeId(node)));
        let items: Vec<Item> = faults.chain(nodes).collect();

        let mut omitted = BTreeSet::new();
        let mut best = original.size();
        let mut group_len = items.len().next_power_of_two();
        while group_len >= 1 {
            for group in items.rchunks(group_len) {
                let mut candidate: BTreeSet<Item> = omitted.clone();
                candidate.extend(group);
                if candidate == omitted {
                    continue;
                }
                // Reject a candidate that has more events, even though it has fewer faults or nodes.
                if let Some(sim) = self.failing_run(RunMode::Without(candidate.clone()))
                    && sim.results().events <= best.events
                {
                    omitted = candidate;
                    best = sim.results().size();
                }
            }
            group_len /= 2;
        }
        (RunMode::Without(omitted), best)
    }
}

/// Turns the first `repeat` of a message into a `deliver`, if the step that delivered it has been removed.
fn deliver_before_repeating(steps: &mut [Step]) {
    let mut delivered = BTreeSet::new();
    for step in steps {
        if let Action::Message { verb: verb @ (Verb::Deliver | Verb::Repeat), from, to, words } =
            &mut step.action
        {
            let is_first = delivered.insert((&*from, &*to, split_rank(words).1));
            if is_first {
                *verb = Verb::Deliver;
            }
        }
    }
}

/// Returns the name of the message or the timer of `step`, without its fields.
fn name_of(step: &Step) -> Option<&str> {
    match &step.action {
        Action::Message { words, .. } => split_rank(words).1.split(' ').next(),
        Action::Alarm { timer, .. } => timer.split([' ', '(']).next(),
        _ => None,
    }
}

/// Iterates over the fields of the message of `step`, such as `slot=3`.
fn fields_of(step: &Step) -> impl Iterator<Item = &str> {
    let words = match &step.action {
        Action::Message { words, .. } => words.as_str(),
        _ => "",
    };
    words.split(|c: char| c.is_whitespace() || "()[]{}".contains(c)).filter(|word| word.contains('='))
}

/// A schedule that violates the invariant.
struct FailingSchedule {
    script: Script,
    /// For each step, whether it was a delivery that left the receiver's state unchanged.
    idle: Vec<bool>,
    operations: Vec<Operation>,
    /// The names of all nodes, indexed by ID.
    names: Vec<Name>,
}

impl FailingSchedule {
    /// Returns the candidates that skip the operation with this `index`, and lack the client's steps for it.
    fn without_operation(&self, index: usize) -> Vec<Script> {
        let Some([operation, later @ ..]) = self.operations.get(index..) else { return Vec::new() };
        let Some(next) = later.iter().find(|next| next.client == operation.client) else { return Vec::new() };
        let client = &self.names[operation.client.index()];

        // The next operation either keeps the step that begins it, or takes over that of the skipped one.
        let keeping_its_step = operation.steps.saturating_sub(1)..next.steps.saturating_sub(1);
        let mut candidates = Vec::new();
        for removed in [keeping_its_step, operation.steps..next.steps] {
            let mut script = Script { steps: Vec::new(), ..self.script.clone() };
            script.skipped.entry(client.clone()).or_default().insert(operation.number);
            for (position, step) in self.script.steps.iter().enumerate() {
                if !removed.contains(&position) || !step.action.nodes().contains(&client) {
                    script.steps.push(step.clone());
                }
            }
            candidates.push(script.clone());
            candidates.push(Script { approximate: true, ..script });
        }
        candidates
    }

    /// Returns the nodes that appear in any step.
    fn nodes(&self) -> BTreeSet<Name> {
        self.script.steps.iter().flat_map(|step| step.action.nodes()).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::monitor::Violation;
    use crate::node::cluster::Cluster;
    use crate::node::context::Context;
    use crate::node::process::{Message, Process};
    use crate::sim::Sim;
    use serde::{Deserialize, Serialize};
    use std::panic::catch_unwind;
    use std::time::Duration;

    /// A number that two nodes pass back and forth, incrementing it each time.
    #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    struct Count(u64);

    impl Message for Count {
        fn name(&self) -> &'static str {
            "Count"
        }
    }

    #[derive(Clone, PartialEq, Eq, Hash)]
    struct Counter {
        last: u64,
    }

    impl Process for Counter {
        type Message = Count;
        type Timer = ();
        type Output = ();

        fn start(&mut self, ctx: &mut Context<'_, Self>) {
            ctx.send(NodeId(1 - ctx.me().0), Count(1));
        }

        fn receive(&mut self, from: NodeId, Count(number): Count, ctx: &mut Context<'_, Self>) {
            self.last = self.last.max(number);
            ctx.send(from, Count(number + 1));
        }
    }

    impl crate::node::process::Observe for Counter {
        type View = u64;

        fn view(&self) -> u64 {
            self.last
        }
    }

    /// Runs two independent message chains, and fails when either reaches length `goal`. Every message of
    /// that chain is needed for the failure.
    fn count_to(goal: u64, trial: &Trial) -> Sim<Counter> {
        let mut cluster = Cluster::new();
        let nodes = ["a", "b"].map(|name| cluster.node(name, || Counter { last: 0 }));
        let mut sim = trial.mode.apply_to(Sim::new(trial.seed, &cluster));
        let reached = |sim: &Sim<Counter>| {
            nodes.iter().any(|node| sim.process(*node).is_some_and(|counter| counter.last >= goal))
        };
        if sim.run_until(Duration::from_hours(1), reached) {
            sim.violate(Violation::new("the count stays below the goal", "a lower count", goal.to_string()));
        }
        sim
    }

    fn shrink_count_to(goal: u64, budget: Budget) -> ShrinkResult {
        shrink(3, "the count stays below the goal", budget, &|trial| Some(Box::new(count_to(goal, &trial))))
            .expect("the run fails")
    }

    #[test]
    fn shrinking_removes_the_irrelevant_message_chain() {
        let short = shrink_count_to(12, Budget::shared_by(1));
        assert_eq!(short.script().expect("a schedule").steps.len(), 12);
        assert!(short.before.messages >= 20, "{:?}", short.before);
        assert_eq!(short.after.messages, 12);
    }

    /// Counts the ticks of a timer, and sends that count to the next node when a second timer fires.
    #[derive(Clone, PartialEq, Eq, Hash)]
    struct Ticker {
        ticks: u64,
    }

    impl Process for Ticker {
        type Message = Count;
        type Timer = &'static str;
        type Output = ();

        fn start(&mut self, ctx: &mut Context<'_, Self>) {
            if ctx.me() == NodeId(0) {
                ctx.set_timer("tick", Duration::from_millis(1));
                ctx.set_timer("send", Duration::from_millis(50));
            }
        }

        fn receive(&mut self, _from: NodeId, _count: Count, _ctx: &mut Context<'_, Self>) {
            panic!("no count arrives: got one");
        }

        fn alarm(&mut self, timer: &'static str, ctx: &mut Context<'_, Self>) {
            if timer == "send" {
                ctx.send(NodeId(1), Count(self.ticks));
            } else {
                self.ticks += 1;
                ctx.set_timer("tick", Duration::from_millis(1));
            }
        }
    }

    impl crate::node::process::Observe for Ticker {
        type View = ();

        fn view(&self) {}
    }

    #[test]
    fn steps_are_removed_although_that_changes_a_later_message() {
        let run = |trial: Trial| -> Option<Box<dyn Run>> {
            let mut cluster = Cluster::new();
            for name in ["a", "b"] {
                cluster.node(name, || Ticker { ticks: 0 });
            }
            let mut sim = trial.sim(&cluster);
            sim.run_for(Duration::from_secs(1));
            Some(Box::new(sim))
        };
        let short = shrink(3, "no count arrives", Budget::shared_by(1), &run).expect("the run fails");
        let steps = &short.script().expect("a schedule").steps;
        let steps: Vec<String> = steps.iter().map(|step| step.action.to_string()).collect();
        assert_eq!(steps, ["alarm a \"send\"", "deliver a→b Count 0"]);
    }

    #[test]
    fn run_is_aborted_when_it_exceeds_the_event_cap() {
        fn events_until_the_violation() -> u64 {
            let sim = count_to(500, &Trial::new(3, false));
            assert!(sim.violation().is_some());
            sim.events()
        }
        let run = |cap| catch_unwind(|| work_limit::with_event_limit(cap, events_until_the_violation)).ok();
        assert!(run(u64::MAX).is_some_and(|events| events > 400));
        assert_eq!(run(200), None);
        assert!(events_until_the_violation() > 400, "the cap no longer applies after the closure returns");
    }

    #[test]
    fn shrinking_says_whether_the_wall_clock_has_stopped_it() {
        assert_eq!(shrink_count_to(12, Budget::shared_by(1)).stopped_by, None);
        // Only the search sees the expired limit. It would abort the runs too.
        let run = |trial: Trial| -> Option<Box<dyn Run>> {
            Some(Box::new(work_limit::with_timeout(Duration::from_hours(1), || count_to(12, &trial))))
        };
        let short = work_limit::with_timeout(Duration::ZERO, || {
            shrink(3, "the count stays below the goal", Budget::shared_by(1), &run)
        });
        assert_eq!(short.expect("the run fails").stopped_by, Some(Limit::WallClock));
    }

    #[test]
    fn shrinking_respects_its_budget_when_no_step_can_be_removed() {
        for budget in [Budget { runs: 100, events: u64::MAX }, Budget { runs: u32::MAX, events: 40_000 }] {
            let short = shrink_count_to(500, budget);
            let (runs, events) = short.cost;
            assert!(runs <= budget.runs.saturating_add(1), "{runs} runs");
            // Allow 2 runs' worth of extra events: the run that exhausts the budget finishes, and the final
            // schedule is run once more to confirm it. Each delivery also sends a message.
            assert!(events <= budget.events.saturating_add(4 * short.before.events), "{events} events");
            assert_eq!(short.stopped_by, Some(Limit::Budget));
            assert!(short.after.messages >= 500, "{:?}", short.after);
        }
    }
}
