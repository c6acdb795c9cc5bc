//! Part E: backup tasks and locality.

mod harness;

use harness::{
    DEADLINE, TIMEOUT, begin, executions, finish, finish_within, is_map_start, is_reduce_start,
    limit_executions, lose_map_output, restart, steps_of, wait_for, wait_for_map, wait_for_reduce,
    wait_for_start,
};
use mapreduce::{Node, Output, Roles, Task};
use serde_json::{Value, json};
use simnet::lab::Setup;
use simnet::{Campaign, DiskOutcome, NodeId, Sim, Time, Trial, Violation, this_test};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const BACKED_UP: &str = "a late task gets a backup";

/// A job with backups, in which w1 takes 30 times as long for `slow_tasks`. Other tasks take about 1 s.
fn job_with_straggler(slow_tasks: &str) -> Value {
    json!({
        "workers": 4, "maps": 8, "reduces": 8, "map_time": "1s", "reduce_time": "1s", "replicas": 0,
        "block_bytes": 10_000, "backups": true, "stragglers": 1, "slowdown": 30, "slow_tasks": slow_tasks,
    })
}

/// The time for a phase of that job: the straggler's task is late after 4 tasks' time, and its backup takes a
/// fifth. Each has 1.1 s, and 0.5 s for messages.
const PHASE: Duration = Duration::from_secs(8);

/// Checks that no worker has been idle for 2 timeouts while the only execution of a map task is late. The
/// median of the job's `maps` tasks must be about 1 s.
fn check_late_maps(sim: &mut Sim<Node>, maps: usize) {
    let mut starts: BTreeMap<Task, Vec<Time>> = BTreeMap::new();
    let mut ended = BTreeSet::new();
    let mut idle_since = BTreeMap::new();
    for timed in sim.outputs() {
        match timed.output {
            Output::Started { task, .. } => {
                starts.entry(task).or_default().push(timed.at);
                idle_since.remove(&timed.node);
            }
            Output::Ended { task } => {
                ended.insert(task);
                idle_since.insert(timed.node, timed.at);
            }
            _ => {}
        }
    }

    let now = sim.now();
    let Some((&idle, _)) = idle_since.iter().find(|(_, since)| now - **since > 2 * TIMEOUT) else { return };
    for (task, times) in starts {
        let age = now - times[0];
        if times.len() == 1
            && age > Duration::from_secs(5)
            && !ended.contains(&task)
            && 2 * ended.len() >= maps
        {
            let got = format!(
                "{task} has run for {age:.1?} without a backup, and {} is idle\n{}",
                sim.name(idle),
                steps_of(sim, task)
            );
            sim.violate(Violation::new(
                BACKED_UP,
                "a backup after at most 4 times the median of about 1 s",
                got,
            ));
        }
    }
}

/// Runs the map phase of a job with several stragglers, and checks it for late tasks every 100 ms.
fn map_with_stragglers(workers: u32, stragglers: u32, maps: usize, trial: &Trial) -> Sim<Node> {
    let mut keys = job_with_straggler("map");
    keys["workers"] = workers.into();
    keys["stragglers"] = stragglers.into();
    keys["maps"] = maps.into();
    let mut sim = begin(keys, trial);

    let is_reducing = |sim: &Sim<Node>| sim.outputs().iter().any(|timed| is_reduce_start(&timed.output));
    while sim.violation().is_none() && !is_reducing(&sim) && sim.now() - Time::ZERO < DEADLINE {
        check_late_maps(&mut sim, maps);
        sim.run_for(Duration::from_millis(100));
    }
    sim
}

/// A job in which w1 takes 100 times as long for `slow_tasks`, and several workers are idle in each phase.
fn job_with_spare_workers(slow_tasks: &str) -> Value {
    let mut keys = job_with_straggler(slow_tasks);
    keys["workers"] = 10.into();
    keys["maps"] = 10.into();
    keys["reduces"] = 10.into();
    keys["slowdown"] = 100.into();
    keys
}

fn is_straggler(sim: &Sim<Node>, node: NodeId) -> bool {
    sim.name(node) == "w1"
}

/// The straggler's task, and the workers of its two executions.
struct Race {
    task: Task,
    straggler: NodeId,
    backup: NodeId,
}

/// Runs until the backup of the straggler's first task of one kind starts. Returns `None` if the straggler gets no
/// such task, or if the run has violated a rule.
fn wait_for_backup(sim: &mut Sim<Node>, is_start: fn(&Output) -> bool) -> Option<Race> {
    wait_for(sim, "a task starts", DEADLINE, |timed| is_start(&timed.output))?;
    sim.run_for(3 * TIMEOUT);
    let slow_start =
        sim.outputs().iter().find(|timed| is_straggler(sim, timed.node) && is_start(&timed.output))?;
    let Output::Started { task, .. } = slow_start.output else { return None };
    let straggler = slow_start.node;

    let backup = wait_for_start(sim, BACKED_UP, PHASE, task)?;
    Some(Race { task, straggler, backup })
}

/// Returns the map tasks that `worker` has executed to their end.
fn maps_ended_by(sim: &Sim<Node>, worker: NodeId) -> BTreeSet<Task> {
    let mut tasks = BTreeSet::new();
    for timed in sim.outputs() {
        if let Output::Ended { task: task @ Task::Map(_) } = timed.output
            && timed.node == worker
        {
            tasks.insert(task);
        }
    }
    tasks
}

/// Runs until each of the `lost` map tasks has ended again, or for the time of a phase. Returns whether they have.
fn run_until_recomputed(sim: &mut Sim<Node>, mut lost: BTreeSet<Task>) -> bool {
    let mut seen = sim.outputs().len();
    sim.run_until(PHASE, |sim| {
        for timed in &sim.outputs()[seen..] {
            if let Output::Ended { task } = timed.output {
                lost.remove(&task);
            }
        }
        seen = sim.outputs().len();
        lost.is_empty()
    })
}

/// Kills the worker that runs the backup of the straggler's task. That task then needs another backup.
fn kill_a_backup(keys: Value, is_start: fn(&Output) -> bool, trial: &Trial) -> Sim<Node> {
    let mut sim = begin(keys, trial);
    let Some(Race { task, backup, .. }) = wait_for_backup(&mut sim, is_start) else { return sim };
    sim.run_for(Duration::from_millis(trial.seed % 5 * 100));
    sim.crash(backup, DiskOutcome::Wipe);

    let rule = "a late task gets another backup if the worker of its backup dies";
    if let Task::Map(_) = task {
        wait_for_start(&mut sim, rule, 5 * TIMEOUT, task);
        return sim;
    }

    // The backup of a reduce task may wait while map output is lost. A design need not recompute that output,
    // because the straggler has already fetched its regions.
    let starts = executions(&sim)[&task].len();
    let lost = maps_ended_by(&sim, backup);
    let is_backup_due = lost.is_empty() || run_until_recomputed(&mut sim, lost);
    if is_backup_due && executions(&sim)[&task].len() == starts {
        wait_for_start(&mut sim, rule, PHASE, task);
    }
    sim
}

/// A job in which w1 is slow in the reduce phase, and only one worker holds map output.
fn job_with_one_holder() -> Value {
    let mut keys = job_with_spare_workers("reduce");
    keys["maps"] = 1.into();
    keys
}

/// Kills a holder just before the reduce phase, so that the straggler may get one of its map tasks. That task then
/// needs a backup, even if it has had one before.
fn recompute_beside_a_straggler(trial: &Trial) -> Sim<Node> {
    let mut keys = job_with_spare_workers("map");
    keys["workers"] = 6.into();
    keys["maps"] = 26.into();
    keys["reduces"] = 1.into();
    let mut sim = begin(keys, trial);

    let mut ended = BTreeSet::new();
    let mut holder = None;
    while ended.len() < 26 {
        let has_mapped = |output: &Output| matches!(output, Output::Ended { task: Task::Map(_) });
        let Some(node) = wait_for(&mut sim, BACKED_UP, PHASE, |timed| has_mapped(&timed.output)) else {
            return sim;
        };
        for timed in sim.outputs() {
            if let Output::Ended { task } = timed.output {
                ended.insert(task);
            }
        }
        // Alternate between the worker that ends the phase, and the one before it.
        if ended.len() < 26 || trial.seed.is_multiple_of(2) {
            holder = Some(node);
        }
    }
    sim.run_for(Duration::from_millis(trial.seed % 4 * 5));
    sim.crash(holder.expect("a map task has ended"), DiskOutcome::Wipe);
    finish_within(&mut sim, "a late recomputation gets a backup, so that the job ends in time", 3 * PHASE);
    sim
}

#[test]
fn part_e_slow_map_gets_a_backup() {
    Campaign::new(this_test!()).seeds(35).run(|trial| {
        let mut sim = match trial.seed % 7 {
            0 => {
                // With one replica, the straggler may be the only worker that has its split.
                let mut keys = job_with_straggler("map");
                keys["replicas"] = usize::from(trial.seed % 5 != 0).into();
                let mut sim = begin(keys, trial);
                let rule = format!("{BACKED_UP}, so that the reduce phase begins in time");
                wait_for(&mut sim, &rule, PHASE, |timed| is_reduce_start(&timed.output));
                sim
            }
            // 8 tasks become late at the same time.
            1 => map_with_stragglers(16, 8, 16, trial),
            // Some slow tasks complete, which raises the mean but not the median.
            2 => map_with_stragglers(4, 3, 36, trial),
            3 => kill_a_backup(job_with_spare_workers("map"), is_map_start, trial),
            _ => recompute_beside_a_straggler(trial),
        };
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_e_slow_reduce_gets_a_backup() {
    Campaign::new(this_test!()).seeds(15).run(|trial| {
        if trial.seed % 3 == 2 {
            let keys =
                if trial.seed % 2 == 0 { job_with_one_holder() } else { job_with_spare_workers("reduce") };
            return kill_a_backup(keys, is_reduce_start, trial);
        }
        // The durations of the map tasks say nothing about those of the reduce tasks.
        let mut keys = job_with_straggler("reduce");
        keys["maps"] = 12.into();
        keys["map_time"] = "6s".into();
        let mut sim = begin(keys, trial);
        wait_for_reduce(&mut sim);
        finish_within(&mut sim, &format!("{BACKED_UP}, so that the job ends in time"), PHASE);
        sim
    });
}

const ON_TIME: &str = "a task that is on time gets no backup";

/// Runs a job without stragglers, in which 4 workers are idle in the last round of each phase.
fn run_with_idle_workers(map_time: &str, reduce_time: &str, trial: &Trial) -> Sim<Node> {
    let keys = json!({
        "workers": 5, "maps": 11, "reduces": 6, "map_time": map_time, "reduce_time": reduce_time, "replicas": 0,
        "block_bytes": 10_000, "backups": true,
    });
    let mut sim = begin(keys, trial);
    finish_within(&mut sim, Roles::GOAL, 5 * DEADLINE);
    limit_executions(&mut sim, ON_TIME, |_, _| 1);
    sim
}

/// Runs a job with one long task of each kind, beside an idle worker. No task of that kind is complete while it
/// runs, so there is no median by which it could be late.
fn run_without_a_median(trial: &Trial) -> Sim<Node> {
    const TASK_TIME: &str = "70s";

    let keys = json!({
        "workers": 2, "maps": 1, "reduces": 1, "map_time": TASK_TIME, "reduce_time": TASK_TIME, "backups": true,
    });
    let mut sim = begin(keys, trial);
    finish_within(&mut sim, Roles::GOAL, 5 * DEADLINE);
    limit_executions(&mut sim, "a task gets no backup before any task of its kind is complete", |_, _| 1);
    sim
}

/// Kills 4 workers in a row shortly before they complete one map task. Each of its executions is on time, although
/// the task has been in progress for much longer than the others took.
fn kill_the_workers_of_one_task(trial: &Trial) -> Sim<Node> {
    let keys = json!({"workers": 12, "maps": 4, "map_time": "2s", "replicas": 0, "backups": true});
    let mut sim = begin(keys, trial);
    let Some(mut worker) = wait_for_map(&mut sim) else { return sim };
    let Some((task, _)) = executions(&sim).into_iter().find(|(_, workers)| workers.contains(&worker)) else {
        return sim;
    };

    for starts in 1..=4 {
        sim.run_for(Duration::from_millis(1_700));
        limit_executions(&mut sim, ON_TIME, |other, _| if other == task { starts } else { usize::MAX });
        sim.crash(worker, DiskOutcome::Wipe);
        let rule = "the task of a crashed worker starts again within 3 timeouts";
        let Some(next) = wait_for_start(&mut sim, rule, 3 * TIMEOUT, task) else { return sim };
        worker = next;
    }
    finish(&mut sim);
    limit_executions(&mut sim, ON_TIME, |other, _| if other == task { 5 } else { usize::MAX });
    sim
}

/// Runs a job in which 15 of 16 workers take 3 s for each of their `slow_tasks`, and w16 takes 0.5 s. One phase has
/// 26 tasks, so most workers are idle in its second round.
fn run_with_one_fast_worker(slow_tasks: &str, trial: &Trial) -> Sim<Node> {
    let (maps, reduces) = if slow_tasks == "map" { (26, 1) } else { (1, 26) };
    let keys = json!({
        "workers": 16, "maps": maps, "reduces": reduces, "map_time": "500ms", "reduce_time": "500ms", "replicas": 0,
        "block_bytes": 10_000, "backups": true, "stragglers": 15, "slowdown": 6, "slow_tasks": slow_tasks,
    });
    let mut sim = begin(keys, trial);
    finish(&mut sim);
    check_no_backup_once_most_tasks_are_slow(&mut sim, "w16", &BTreeSet::new());
    sim
}

/// Runs three rounds of reduce tasks, for which 6 workers take 3 s each. The fast w7 is up only for about 3 tasks of
/// 0.5 s, from `delay` after the start of the phase. In the last round, most workers are idle.
///
/// If w7 works in the first round, its tasks are the middle ones in the order of assignment. If it works in the second,
/// they are the middle ones in the order of completion. In neither case is their duration the median.
fn run_with_fast_tasks_in_the_middle(delay: Duration, trial: &Trial) -> Sim<Node> {
    let keys = json!({
        "workers": 7, "maps": 1, "reduces": 17, "reduce_time": "500ms", "replicas": 0,
        "block_bytes": 10_000, "backups": true, "stragglers": 6, "slowdown": 6, "slow_tasks": "reduce",
    });
    let mut sim = begin(keys, trial);
    let fast_worker = sim.nodes().find(|node| sim.name(*node) == "w7").expect("the job has 7 workers");

    // The fast worker misses the map phase, so that its second crash loses no map output.
    wait_for_map(&mut sim);
    sim.crash(fast_worker, DiskOutcome::Wipe);
    wait_for_reduce(&mut sim);
    sim.run_for(delay);
    sim.restart(fast_worker);
    sim.run_for(Duration::from_millis(1_900));
    sim.crash(fast_worker, DiskOutcome::Wipe);

    let mut maybe_interrupted = BTreeSet::new();
    for (task, workers) in executions(&sim) {
        if workers.contains(&fast_worker) {
            maybe_interrupted.insert(task);
        }
    }
    finish(&mut sim);
    check_no_backup_once_most_tasks_are_slow(&mut sim, "w7", &maybe_interrupted);
    sim
}

/// Checks that no task starts again once most completed tasks of its kind have run only on the slow workers. The
/// median is then the duration of a slow task, so every execution is on time. The `exempt` tasks may start again.
fn check_no_backup_once_most_tasks_are_slow(sim: &mut Sim<Node>, fast_worker: &str, exempt: &BTreeSet<Task>) {
    let mut started = BTreeSet::new();
    let mut fast = BTreeSet::new();
    let mut slow_ends = BTreeMap::new();
    for timed in sim.outputs().to_vec() {
        match timed.output {
            Output::Ended { task } if sim.name(timed.node) == fast_worker => {
                fast.insert(task);
                slow_ends.remove(&task);
            }
            Output::Ended { task } if !fast.contains(&task) => {
                slow_ends.entry(task).or_insert(timed.at);
            }
            Output::Started { task, .. } if !started.insert(task) && !exempt.contains(&task) => {
                // The coordinator may not know yet of the tasks that have just ended.
                let known = slow_ends.iter().filter(|(_, end)| timed.at - **end > 2 * TIMEOUT);
                let slow_count = known.filter(|(other, _)| is_same_kind(**other, task)).count();
                let fast_count = fast.iter().filter(|other| is_same_kind(**other, task)).count();
                if slow_count > fast_count {
                    let expected = format!(
                        "no backup, because {slow_count} tasks took 3 s, and {fast_count} took 0.5 s"
                    );
                    let got =
                        format!("a backup of {task} on {}\n{}", sim.name(timed.node), steps_of(sim, task));
                    sim.violate(Violation::new(ON_TIME, expected, got));
                }
            }
            _ => {}
        }
    }
}

fn is_same_kind(one: Task, other: Task) -> bool {
    matches!((one, other), (Task::Map(_), Task::Map(_)) | (Task::Reduce(_), Task::Reduce(_)))
}

#[test]
fn part_e_task_that_is_on_time_gets_no_backup() {
    Campaign::new(this_test!()).seeds(40).run(|trial| match trial.seed % 20 {
        0 => run_with_idle_workers("40s", "1s", trial),
        1..4 => run_with_idle_workers("500ms", "3s", trial),
        4 => run_without_a_median(trial),
        5..8 => kill_the_workers_of_one_task(trial),
        16 => run_with_one_fast_worker("map", trial),
        17 => run_with_one_fast_worker("reduce", trial),
        18 => run_with_fast_tasks_in_the_middle(2 * TIMEOUT, trial),
        19 => run_with_fast_tasks_in_the_middle(Duration::from_millis(3_600), trial),
        // A recomputation is on time too, however long ago its task first started.
        _ => {
            let keys = json!({"workers": 6, "maps": 8, "reduces": 18, "map_time": "2s", "replicas": 0, "backups": true});
            let mut sim = begin(keys, trial);
            lose_map_output(&mut sim, trial.seed % 2 == 0);
            sim
        }
    });
}

const ONE_BACKUP: &str = "a task gets no backup while one of its executions is on time";

/// Runs a job in which several workers are idle while the straggler's task is late.
fn run_with_one_straggler(trial: &Trial) -> Sim<Node> {
    let mut keys = job_with_straggler("all");
    keys["workers"] = 8.into();
    let mut sim = begin(keys, trial);
    finish(&mut sim);

    let straggler = sim.nodes().find(|node| is_straggler(&sim, *node));
    limit_executions(&mut sim, ONE_BACKUP, |_, first| if Some(first) == straggler { 2 } else { 1 });
    sim
}

/// Kills the straggler as soon as its task has a backup. That backup is on time, so the task needs no third execution.
fn kill_the_straggler(keys: Value, is_start: fn(&Output) -> bool, trial: &Trial) -> Sim<Node> {
    let mut sim = begin(keys, trial);
    let Some(Race { task, straggler, .. }) = wait_for_backup(&mut sim, is_start) else { return sim };
    let loses_output = !maps_ended_by(&sim, straggler).is_empty();
    sim.crash(straggler, DiskOutcome::Wipe);
    sim.run_for(5 * TIMEOUT);

    // While map output is lost, a reducer may give up its task.
    if !loses_output {
        let rule = format!("{ONE_BACKUP}, even if the worker of another one dies");
        limit_executions(&mut sim, &rule, |other, _| if other == task { 2 } else { usize::MAX });
    }
    sim
}

#[test]
fn part_e_late_task_gets_only_one_backup() {
    Campaign::new(this_test!()).seeds(14).run(|trial| match trial.seed % 7 {
        5 => kill_the_straggler(job_with_spare_workers("map"), is_map_start, trial),
        6 => kill_the_straggler(job_with_one_holder(), is_reduce_start, trial),
        _ => run_with_one_straggler(trial),
    });
}

#[test]
fn part_e_backups_can_be_switched_off() {
    Campaign::new(this_test!()).seeds(3).run(|trial| {
        let mut keys = job_with_straggler("all");
        keys["backups"] = false.into();
        keys["slowdown"] = 10.into();
        let mut sim = begin(keys, trial);
        finish(&mut sim);
        limit_executions(&mut sim, "without `job.backups`, no task gets a backup", |_, _| 1);
        sim
    });
}

/// Checks that no worker has started one of the `ready` tasks locally after it started a remote one. Only the outputs
/// from the index `since` on count, and each task in `ready` must be ready from then until it starts.
fn check_local_splits_come_first(sim: &mut Sim<Node>, since: usize, mut ready: BTreeSet<Task>) {
    let mut remote_tasks = BTreeMap::new();
    let outputs = sim.outputs()[since..].to_vec();
    for timed in outputs {
        let Output::Started { task: task @ Task::Map(_), is_local } = timed.output else { continue };
        let was_ready = ready.remove(&task);
        if !is_local {
            remote_tasks.insert(timed.node, task);
        } else if was_ready && let Some(remote) = remote_tasks.get(&timed.node) {
            let worker = sim.name(timed.node);
            let expected = format!("{worker} starts {task} first, because it has that split");
            let got = format!(
                "{worker} starts {remote} first, whose split it does not have\n{}\n{}",
                steps_of(sim, *remote),
                steps_of(sim, task)
            );
            sim.violate(Violation::new("a worker gets a local split if one is ready", expected, got));
        }
    }
}

/// Kills all workers but one while they map, so that the survivor executes their tasks again. With `recompute`, the
/// interrupted executions are themselves recomputations, because all disks are wiped in the reduce phase.
fn leave_one_mapper(recompute: bool, trial: &Trial) -> Sim<Node> {
    let keys = json!({"workers": 8, "maps": 8, "reduces": 10, "map_time": "2s", "replicas": 4, "block_bytes": 10_000});
    let mut sim = begin(keys, trial);
    let workers: Vec<NodeId> = sim.nodes().filter(|node| sim.name(*node).starts_with('w')).collect();
    if recompute {
        wait_for_reduce(&mut sim);
        for worker in &workers {
            restart(&mut sim, *worker, DiskOutcome::Wipe, Duration::ZERO);
        }
    }

    let before_maps = sim.outputs().len();
    let Some(survivor) = wait_for_map(&mut sim) else { return sim };
    sim.run_for(3 * TIMEOUT);
    let mut interrupted = BTreeSet::new();
    for timed in &sim.outputs()[before_maps..] {
        if let Output::Started { task: task @ Task::Map(_), .. } = timed.output
            && timed.node != survivor
        {
            interrupted.insert(task);
        }
    }
    for worker in workers {
        if worker != survivor {
            sim.crash(worker, DiskOutcome::Wipe);
        }
    }

    // The coordinator learns of a crash within 3 timeouts, and the survivor is busy for longer than that.
    sim.run_for(3 * TIMEOUT);
    let after_crashes = sim.outputs().len();
    finish(&mut sim);
    check_local_splits_come_first(&mut sim, after_crashes, interrupted);
    sim
}

#[test]
fn part_e_maps_run_where_their_splits_are() {
    Campaign::new(this_test!()).seeds(21).run(|trial| {
        let case = trial.seed % 7;
        if case >= 5 {
            return leave_one_mapper(case == 6, trial);
        }

        let locality = case != 4;
        let keys = json!({"workers": 8, "maps": 80, "reduces": 1, "replicas": 3, "locality": locality});
        let mut sim = begin(keys, trial);
        if case < 2 {
            // The dead worker's tasks become ready again while many others still are.
            sim.run_for(3 * TIMEOUT);
            let Some(worker) = wait_for_map(&mut sim) else { return sim };
            sim.crash(worker, DiskOutcome::Wipe);
        }
        finish(&mut sim);

        let is_local = |output: &Output| matches!(output, Output::Started { is_local: true, .. });
        let local = sim.outputs().iter().filter(|timed| is_local(&timed.output)).count();
        if locality {
            // A task is ready from the beginning until its first start.
            check_local_splits_come_first(&mut sim, 0, (0..80).map(Task::Map).collect());
        } else if local > 56 {
            let expected = "about 30 local map tasks of 80, because a worker has 3 in 8 of the splits";
            sim.violate(Violation::new(
                "without `job.locality`, replicas are ignored",
                expected,
                local.to_string(),
            ));
        }
        sim
    });
}

#[test]
fn part_e_worker_without_a_local_split_still_maps() {
    Campaign::new(this_test!()).seeds(10).run(|trial| {
        // With one replica of each of 8 splits, some of the 8 workers have two and others have none.
        let mut sim = begin(json!({"workers": 8, "maps": 8, "map_time": "2s", "replicas": 1}), trial);
        wait_for_map(&mut sim);
        sim.run_for(2 * TIMEOUT);
        let started = sim.outputs().iter().filter(|timed| is_map_start(&timed.output)).count();
        if started < 8 {
            let rule = "no worker stays idle while a task is ready";
            sim.violate(Violation::new(
                rule,
                "8 workers have started 8 map tasks",
                format!("{started} have started"),
            ));
        }
        // The only replica of the dead worker's split may be on that worker.
        if trial.seed % 2 == 1
            && let Some((&task, workers)) = executions(&sim).iter().nth(trial.seed as usize / 2 % 8)
        {
            sim.crash(workers[0], DiskOutcome::Wipe);
            let deadline = Duration::from_millis(2_200) + 5 * TIMEOUT;
            wait_for_start(
                &mut sim,
                "an idle worker starts the task of a dead one, wherever its split is",
                deadline,
                task,
            );
        }
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_e_correct_and_live_in_any_storm() {
    Campaign::new(this_test!())
        .seeds(600)
        .reaching(&["a map task is computed twice", "a reduce task is computed twice"])
        .firing(&["crash", "pause"])
        .run(mapreduce::storm);
}
