//! Runs a job step by step. A test sees only the [`Output`]s and the sizes of messages, so it fits any
//! design.

#![allow(dead_code, reason = "each part uses only some of the functions")]

use mapreduce::{Node, Output, Roles, Task};
use serde_json::Value;
use simnet::hub::{Copies, Envelope, Hub};
use simnet::lab::{Setup, TestCase};
use simnet::sim::TimedOutput;
use simnet::{DiskOutcome, NodeId, Random, RandomSource, Sim, Trial, Violation};
use std::collections::BTreeMap;
use std::time::Duration;

/// The default timeout of a job.
pub const TIMEOUT: Duration = Duration::from_millis(150);
/// The time within which anything that a test waits for must happen, unless the test states another.
pub const DEADLINE: Duration = Duration::from_secs(60);

/// Builds a job from the keys of `[roles]`, which `docs/roles.md` lists. Backups are off unless `keys` has
/// them.
pub fn job(mut keys: Value) -> Roles {
    if keys["backups"].is_null() {
        keys["backups"] = false.into();
    }
    let roles: Roles = serde_json::from_value(keys).expect("the test's keys are roles");
    roles.check().expect("the test's roles are valid");
    roles
}

/// Creates the simulation of a job, with the invariants and without faults.
pub fn begin(keys: Value, trial: &Trial) -> Sim<Node> {
    TestCase::fault_free(job(keys)).begin(trial)
}

/// Runs until a node emits an output that `is_awaited` accepts, and returns that node. Earlier outputs do not
/// count. Returns `None` if the run has violated a rule, which it does by missing `deadline`.
pub fn wait_for(
    sim: &mut Sim<Node>,
    rule: &str,
    deadline: Duration,
    is_awaited: impl Fn(&TimedOutput<Output>) -> bool,
) -> Option<NodeId> {
    let mut seen = sim.outputs().len();
    let mut node = None;
    sim.must_reach(rule, deadline, |sim| {
        if let Some(timed) = sim.outputs()[seen..].iter().find(|timed| is_awaited(timed)) {
            node = Some(timed.node);
        }
        seen = sim.outputs().len();
        node.is_some()
    });
    node
}

/// Runs until `task` starts again, and returns its worker. If it misses `deadline`, the report has its earlier steps.
pub fn wait_for_start(sim: &mut Sim<Node>, rule: &str, deadline: Duration, task: Task) -> Option<NodeId> {
    let mut seen = sim.outputs().len();
    let mut worker = None;
    let has_started = |sim: &Sim<Node>| {
        for timed in &sim.outputs()[seen..] {
            if matches!(timed.output, Output::Started { task: started, .. } if started == task) {
                worker = Some(timed.node);
            }
        }
        seen = sim.outputs().len();
        worker.is_some()
    };

    sim.must_reach_explained(rule, deadline, has_started, &|sim, node| missing_start(sim, node, task));
    worker
}

/// Describes the start of `task` that is overdue, if `node` is the coordinator, which must cause it.
fn missing_start(sim: &Sim<Node>, node: NodeId, task: Task) -> Option<String> {
    if sim.name(node) != "coord" {
        return None;
    }
    Some(format!("another start of {task} ({})", steps_of(sim, task).replace('\n', "; ")))
}

/// Runs until the next execution of a map task starts, and returns its worker.
pub fn wait_for_map(sim: &mut Sim<Node>) -> Option<NodeId> {
    wait_for(sim, "a map task starts", DEADLINE, |timed| is_map_start(&timed.output))
}

/// Runs until the next execution of a reduce task starts, and returns its worker.
pub fn wait_for_reduce(sim: &mut Sim<Node>) -> Option<NodeId> {
    wait_for(sim, "a reduce task starts", DEADLINE, |timed| is_reduce_start(&timed.output))
}

/// Runs until the job has ended, and then a little longer, because a late message must not damage the output.
pub fn finish(sim: &mut Sim<Node>) {
    finish_within(sim, Roles::GOAL, DEADLINE);
}

/// Like [`finish`], but a job that does not end within `deadline` from now violates `rule`.
pub fn finish_within(sim: &mut Sim<Node>, rule: &str, deadline: Duration) {
    let has_ended = sim.outputs().iter().any(|timed| Roles::is_answer(&timed.output));
    if !has_ended {
        wait_for(sim, rule, deadline, |timed| Roles::is_answer(&timed.output));
    }
    sim.run_for(3 * TIMEOUT);
}

/// Crashes `worker`, and restarts it after `downtime`.
pub fn restart(sim: &mut Sim<Node>, worker: NodeId, disk: DiskOutcome, downtime: Duration) {
    sim.crash(worker, disk);
    sim.run_for(downtime);
    sim.restart(worker);
}

pub fn is_map_start(output: &Output) -> bool {
    matches!(output, Output::Started { task: Task::Map(_), .. })
}

pub fn is_reduce_start(output: &Output) -> bool {
    matches!(output, Output::Started { task: Task::Reduce(_), .. })
}

/// Returns the workers that have started each task so far, in order.
pub fn executions(sim: &Sim<Node>) -> BTreeMap<Task, Vec<NodeId>> {
    let mut executions: BTreeMap<Task, Vec<NodeId>> = BTreeMap::new();
    for timed in sim.outputs() {
        if let Output::Started { task, .. } = timed.output {
            executions.entry(task).or_default().push(timed.node);
        }
    }
    executions
}

/// Lists the starts and ends of the executions of `task`, one per line. A failure that names a task includes them,
/// because they may be long before the last steps of the run.
pub fn steps_of(sim: &Sim<Node>, task: Task) -> String {
    const MAX_STEPS: usize = 8;

    let mut lines = Vec::new();
    for timed in sim.outputs() {
        let event = match timed.output {
            Output::Started { task: started, .. } if started == task => "Started",
            Output::Ended { task: ended } if ended == task => "Ended",
            _ => continue,
        };
        lines.push(format!("at {} on {}: {event} {task:?}", timed.at, sim.name(timed.node)));
    }

    if lines.len() > MAX_STEPS {
        let omitted = lines.len() - MAX_STEPS;
        lines.truncate(MAX_STEPS);
        lines.push(format!("and {omitted} more"));
    }
    lines.join("\n")
}

/// Checks that no task has been started more often than `limit` allows. It receives the task and its first
/// worker.
pub fn limit_executions(sim: &mut Sim<Node>, rule: &str, limit: impl Fn(Task, NodeId) -> usize) {
    for (task, workers) in executions(sim) {
        let limit = limit(task, workers[0]);
        if workers.len() > limit {
            let names: Vec<&str> = workers.iter().map(|worker| sim.name(*worker)).collect();
            let expected = format!("at most {} of {task}", simnet::text::plural(limit, "execution"));
            let got =
                format!("{} executions, on {}\n{}", workers.len(), names.join(", "), steps_of(sim, task));
            sim.violate(Violation::new(rule, expected, got));
        }
    }
}

/// The executions of map tasks that crashes have cost so far. Each allows one more execution of its task.
#[derive(Default)]
struct Losses(BTreeMap<Task, usize>);

impl Losses {
    /// Crashes `worker` and wipes its disk. That must be its first crash.
    fn wipe(&mut self, sim: &mut Sim<Node>, worker: NodeId) {
        for (task, workers) in executions(sim).range(..Task::Reduce(0)) {
            *self.0.entry(*task).or_default() += usize::from(workers.contains(&worker));
        }
        sim.crash(worker, DiskOutcome::Wipe);
    }

    /// Runs until every lost map task has been computed again and a reduce task starts, and then wipes the disk of
    /// the worker that has ended the latest map task, unless that is `first`.
    fn wipe_a_second_holder(&mut self, sim: &mut Sim<Node>, first: NodeId) {
        let mut lost: Vec<Task> =
            self.0.iter().filter(|(_, losses)| **losses > 0).map(|(task, _)| *task).collect();
        let mut seen = sim.outputs().len();
        let mut holder = first;
        let is_reducing_again = sim.run_until(DEADLINE, |sim| {
            let mut is_reducing = false;
            for timed in &sim.outputs()[seen..] {
                if let Output::Ended { task: task @ Task::Map(_) } = timed.output {
                    lost.retain(|other| *other != task);
                    holder = timed.node;
                }
                is_reducing |= lost.is_empty() && is_reduce_start(&timed.output);
            }
            seen = sim.outputs().len();
            is_reducing
        });
        if is_reducing_again && holder != first {
            self.wipe(sim, holder);
        }
    }

    /// Checks that no map task has been executed more often than its losses allow.
    fn check(&self, sim: &mut Sim<Node>) {
        limit_executions(sim, "only lost map output is recomputed, and only once", |task, _| match task {
            Task::Map(_) => 1 + self.0.get(&task).copied().unwrap_or(0),
            Task::Reduce(_) => usize::MAX,
        });
    }
}

/// Runs until the first reduce task starts, when the later ones still need all map output. Returns a worker
/// that holds some.
pub fn wait_for_holder(sim: &mut Sim<Node>) -> Option<NodeId> {
    wait_for_reduce(sim)?;
    let holders: Vec<NodeId> =
        executions(sim).range(..Task::Reduce(0)).map(|(_, workers)| workers[0]).collect();
    assert!(!holders.is_empty(), "a reduce task has started before any map task");
    Some(holders[sim.seed() as usize % holders.len()])
}

/// Wipes the disk of a holder in the reduce phase, and restarts it if `returns`. In half of the runs, the worker
/// that recomputes its output then dies too. Checks that only lost output is recomputed.
pub fn lose_map_output(sim: &mut Sim<Node>, returns: bool) {
    let Some(holder) = wait_for_holder(sim) else { return };
    let mut losses = Losses::default();
    losses.wipe(sim, holder);
    if returns {
        sim.restart(holder);
    }
    if sim.seed() / 4 % 2 == 1 {
        losses.wipe_a_second_holder(sim, holder);
    }
    finish(sim);
    losses.check(sim);
}

/// A network that delivers every message twice: after 1 to 10 ms, and again up to 300 ms later.
pub struct LateDuplicates;

impl<M> Hub<M> for LateDuplicates {
    fn route(&mut self, _envelope: &Envelope<'_, M>, random: &mut Random, copies: &mut Copies) {
        let delay = random.duration(Duration::from_millis(1)..Duration::from_millis(10));
        let longest = Duration::from_millis(*random.pick(&[10, 60, 300]));
        copies.deliver_after(delay);
        copies.deliver_after(delay + random.duration(Duration::ZERO..longest));
    }
}
