//! Part C: failed workers and an unreliable network. No worker that holds map output crashes.

mod harness;

use harness::{
    DEADLINE, LateDuplicates, TIMEOUT, begin, executions, finish, finish_within, is_map_start,
    is_reduce_start, job, limit_executions, restart, wait_for, wait_for_map, wait_for_start,
};
use mapreduce::{Node, Output, Roles, Task};
use serde_json::{Value, json};
use simnet::lab::{Setup, TestCase};
use simnet::trace::Name;
use simnet::{
    Campaign, Chance, Coverage, DiskOutcome, Fault, Message, Monitor, MonitorEvent, NetworkConditions,
    NodeId, Nodes, Sim, Time, Trial, Violation, this_test,
};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

const REASSIGNED: &str = "the task of a crashed worker starts again within 3 timeouts";
const ALIVE: &str = "a task whose worker is alive is not executed again";
const ALL_REDUCE: &str = "several workers take part in the reduce phase";

/// Crashes a worker during a map task or a reduce task, while another worker is idle. The crashed worker
/// holds no map output, and restarts at once if `restarts`. Returns it when its task has started again.
fn crash_during_a_task(sim: &mut Sim<Node>, restarts: bool) -> Option<NodeId> {
    let mut victim = wait_for_map(sim)?;
    if sim.seed() % 2 == 1 {
        let holder = victim;
        victim = wait_for(sim, ALL_REDUCE, DEADLINE, |timed| {
            is_reduce_start(&timed.output) && timed.node != holder
        })?;
    }
    let (task, _) = executions(sim).into_iter().find(|(_, workers)| workers.contains(&victim))?;
    // In some runs, the worker crashes before it has sent anything about its task.
    sim.run_for(Duration::from_millis(sim.seed() / 2 % 4 * 90));

    sim.crash(victim, DiskOutcome::LoseUnsynced);
    if restarts {
        sim.restart(victim);
    }
    wait_for_start(sim, REASSIGNED, 3 * TIMEOUT, task)?;
    Some(victim)
}

fn job_with_idle_workers() -> Value {
    json!({"workers": 4, "maps": 1, "reduces": 2, "map_time": "1s", "reduce_time": "1s", "replicas": 0})
}

/// Kills one worker after another during the job's only map task. The limit of 3 timeouts holds for each crash,
/// however often the task has been assigned before.
fn kill_the_workers_of_one_task(trial: &Trial) -> Sim<Node> {
    const CRASHES: usize = 4;

    let keys = json!({"workers": CRASHES + 2, "maps": 1, "reduces": 1, "map_time": "1s", "replicas": 0});
    let mut sim = begin(keys, trial);
    let Some(mut mapper) = wait_for_map(&mut sim) else { return sim };

    for _ in 0..CRASHES {
        sim.run_for(TIMEOUT);
        sim.crash(mapper, DiskOutcome::LoseUnsynced);
        let next = wait_for_start(&mut sim, REASSIGNED, 3 * TIMEOUT, Task::Map(0));
        let Some(next) = next else { return sim };
        mapper = next;
    }

    finish(&mut sim);
    limit_executions(&mut sim, ALIVE, |task, _| if task == Task::Map(0) { 1 + CRASHES } else { 1 });
    sim
}

#[test]
fn part_c_task_of_a_dead_worker_is_reassigned() {
    Campaign::new(this_test!()).seeds(33).run(|trial| {
        if trial.seed % 33 == 32 {
            return kill_the_workers_of_one_task(trial);
        }
        let mut sim = begin(job_with_idle_workers(), trial);
        let Some(victim) = crash_during_a_task(&mut sim, false) else { return sim };
        if trial.seed % 16 >= 8 {
            // The worker returns, but its task now belongs to another.
            sim.run_for(TIMEOUT);
            sim.restart(victim);
        }
        finish(&mut sim);
        limit_executions(&mut sim, ALIVE, |_, first| if first == victim { 2 } else { 1 });
        sim
    });
}

#[test]
fn part_c_task_of_a_restarted_worker_is_executed_again() {
    Campaign::new(this_test!()).seeds(24).run(|trial| {
        let mut sim = begin(job_with_idle_workers(), trial);
        crash_during_a_task(&mut sim, true);
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_c_slow_task_or_short_silence_is_no_failure() {
    Campaign::new(this_test!()).seeds(6).run(|trial| {
        // Tasks take 80 timeouts, and in one run 4,000.
        let time = if trial.seed % 6 == 5 { "600s" } else { "12s" };
        let mut keys = json!({"maps": 2, "reduces": 1, "map_time": time, "reduce_time": time});
        // In one run, the job has a longer timeout, which allows longer pauses.
        let timeout = if trial.seed % 6 == 4 { 10 * TIMEOUT } else { TIMEOUT };
        keys["timeout"] = format!("{}ms", timeout.as_millis()).into();

        let mut sim = begin(keys, trial);
        let Some(mapper) = wait_for_map(&mut sim) else { return sim };
        for _ in 0..5 {
            sim.run_for(Duration::from_millis(410));
            let pause = sim.begin(Fault::Pause { node: sim.name(mapper).into() });
            sim.run_for(timeout / 3);
            sim.end(pause);
        }
        finish_within(&mut sim, Roles::GOAL, Duration::from_secs(1_400));
        limit_executions(&mut sim, ALIVE, |_, _| 1);
        sim
    });
}

/// A reducer's first request for a region.
#[derive(Clone, Copy)]
struct Fetch {
    reducer: NodeId,
    message: &'static str,
    at: Time,
}

/// The workers' messages in a job in which each region has over 1,000 bytes, and no worker has a split.
#[derive(Default)]
struct Heartbeats {
    /// For each worker, when it last sent a message to the coordinator, or else started its map task.
    latest: BTreeMap<NodeId, Time>,
    mappers: BTreeSet<NodeId>,
    /// The longest time for which a worker has sent no such message during a map task.
    longest_interval: Duration,
    first_fetch: Option<Fetch>,
}

fn is_short(message: &impl serde::Serialize) -> bool {
    postcard::to_vec(message).is_ok_and(|bytes| bytes.len() < 500)
}

#[derive(Clone, Default)]
struct HeartbeatMonitor(Rc<RefCell<Heartbeats>>);

impl Monitor<Node> for HeartbeatMonitor {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        _coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let mut seen = self.0.borrow_mut();
        let is_worker = |node: NodeId| nodes.name(node).starts_with('w');
        match *event {
            MonitorEvent::Output { node, output } if is_map_start(output) => {
                seen.mappers.insert(node);
                seen.latest.insert(node, at);
            }
            MonitorEvent::Output { node, output: Output::Ended { .. } } => {
                seen.mappers.remove(&node);
            }
            MonitorEvent::Sent { from, to, .. } if nodes.name(to) == "coord" => {
                let previous = seen.latest.insert(from, at).unwrap_or(at);
                if seen.mappers.contains(&from) {
                    seen.longest_interval = seen.longest_interval.max(at - previous);
                }
            }
            // A long message between workers is a region, whose sender is not the reducer.
            MonitorEvent::Sent { from, to, message }
                if from != to && is_worker(from) && is_worker(to) && is_short(message) =>
            {
                seen.first_fetch.get_or_insert(Fetch { reducer: from, message: message.name(), at });
            }
            _ => {}
        }
        Ok(())
    }
}

/// Delays the first shuffle by dropping the messages between workers. The reducer must send a heartbeat within
/// the timeout, unless mappers send theirs more rarely too.
///
/// The test cannot wait for a second execution instead, because a reducer may give up after one timeout.
fn delay_the_shuffle(trial: &Trial) -> Sim<Node> {
    let monitor = HeartbeatMonitor::default();
    let keys = json!({
        "maps": 3, "reduces": 1, "map_time": "1s", "replicas": 0, "words": 500, "vocabulary": 500,
        "block_bytes": 10_000,
    });
    let mut sim = begin(keys, trial).with_monitor(monitor.clone());
    let workers = ["w1", "w2", "w3"].map(Name::from).to_vec();
    let loss = sim.begin(Fault::Loss { from: workers.clone(), to: workers, chance: Chance::ALWAYS });

    sim.run_until(Duration::from_secs(3), |_| monitor.0.borrow().first_fetch.is_some());
    let interval = monitor.0.borrow().longest_interval;
    let limit = Duration::max(interval + TIMEOUT / 3, TIMEOUT - Duration::from_millis(5));
    sim.run_for(limit);
    let silent = monitor.0.borrow().first_fetch.filter(|fetch| {
        monitor.0.borrow().latest.get(&fetch.reducer).is_none_or(|latest| *latest <= fetch.at)
    });
    if let Some(Fetch { reducer, message, .. }) = silent {
        let rule = "a reducer sends heartbeats while it waits for regions";
        let reducer = sim.name(reducer);
        let expected = format!("a message from {reducer} to coord within {limit:.0?} of its first {message}");
        sim.violate(Violation::new(rule, expected, "none"));
    }

    sim.end(loss);
    finish(&mut sim);
    sim
}

#[test]
fn part_c_long_commit_is_no_failure() {
    Campaign::new(this_test!()).seeds(10).run(|trial| {
        if trial.seed % 2 == 0 {
            return delay_the_shuffle(trial);
        }
        let keys = json!({"maps": 120, "reduces": 1, "map_time": "5ms", "vocabulary": 200, "block_bytes": 1});
        let mut sim = begin(keys, trial);
        finish(&mut sim);
        limit_executions(&mut sim, ALIVE, |_, _| 1);
        sim
    });
}

/// Pauses one of two workers 4 times, while map tasks are ready.
fn pause_repeatedly(trial: &Trial) -> Sim<Node> {
    let mut sim = begin(json!({"workers": 2, "maps": 80, "reduces": 1, "map_time": "200ms"}), trial);
    let Some(worker) = wait_for_map(&mut sim) else { return sim };
    for _ in 0..4 {
        let pause = sim.begin(Fault::Pause { node: sim.name(worker).into() });
        sim.run_for(4 * TIMEOUT);
        sim.end(pause);
        let rule = "a worker that returns gets tasks again, however often it has been silent";
        wait_for(&mut sim, rule, 20 * TIMEOUT, |timed| timed.node == worker && is_map_start(&timed.output));
    }
    finish(&mut sim);
    sim
}

#[test]
fn part_c_worker_that_returns_gets_tasks_again() {
    Campaign::new(this_test!()).seeds(14).run(|trial| {
        if trial.seed % 7 == 6 {
            return pause_repeatedly(trial);
        }
        let mut sim = begin(json!({"workers": 1, "maps": 2, "reduces": 2}), trial);
        let Some(worker) = wait_for_map(&mut sim) else { return sim };
        let node = sim.name(worker).into();
        let fault = sim.begin(match trial.seed % 3 {
            0 => Fault::Pause { node },
            1 => Fault::Isolate { node },
            _ => Fault::Crash { node, disk: DiskOutcome::LoseUnsynced },
        });
        sim.run_for(if trial.seed % 2 == 0 { 2 * TIMEOUT } else { 500 * TIMEOUT });
        sim.end(fault);
        finish(&mut sim);
        sim
    });
}

/// A job in which all 3 workers reduce at the same time, and 2 of them hold no map output.
fn job_with_long_files() -> Value {
    json!({"maps": 1, "reduces": 3, "reduce_time": "500ms", "words": 300, "vocabulary": 60, "block_bytes": 1})
}

/// Runs until the store has the first block from a worker that holds no map output. Returns that worker.
fn wait_for_writer(sim: &mut Sim<Node>) -> Option<NodeId> {
    let holder = wait_for_map(sim)?;
    let holder = sim.name(holder).to_owned();
    wait_for(
        sim,
        ALL_REDUCE,
        DEADLINE,
        |timed| matches!(&timed.output, Output::Appended { writer } if *writer != holder),
    )?;
    let writer = sim.outputs().iter().rev().find_map(|timed| match &timed.output {
        Output::Appended { writer } => Some(writer),
        _ => None,
    })?;
    sim.nodes().find(|node| sim.name(*node) == writer)
}

#[test]
fn part_c_reducer_crashes_while_it_writes() {
    Campaign::new(this_test!()).seeds(20).reaching(&["a reduce task is computed twice"]).run(|trial| {
        let mut sim = begin(job_with_long_files(), trial);
        let Some(writer) = wait_for_writer(&mut sim) else { return sim };
        match trial.seed % 4 {
            0 => _ = sim.crash(writer, DiskOutcome::Wipe),
            1 => restart(&mut sim, writer, DiskOutcome::Wipe, Duration::ZERO),
            2 => restart(&mut sim, writer, DiskOutcome::LoseUnsynced, Duration::ZERO),
            _ => restart(&mut sim, writer, DiskOutcome::LoseUnsynced, 2 * TIMEOUT),
        }
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_c_paused_reducer_returns_after_its_task_was_reassigned() {
    Campaign::new(this_test!()).seeds(20).reaching(&["a reduce task is computed twice"]).run(|trial| {
        let mut sim = begin(job_with_long_files(), trial);
        let Some(writer) = wait_for_writer(&mut sim) else { return sim };
        let pause = sim.begin(Fault::Pause { node: sim.name(writer).into() });

        // The worker returns while its replacement writes, or after the end of the job.
        if trial.seed % 2 == 0 {
            let started = executions(&sim);
            let is_its_task =
                |task: &Task| started.get(task).is_some_and(|workers| workers.contains(&writer));
            wait_for(
                &mut sim,
                "the task of a silent worker is reassigned",
                DEADLINE,
                |timed| matches!(&timed.output, Output::Ended { task } if is_its_task(task)),
            );
            sim.run_for(Duration::from_millis(trial.seed % 20 * 5));
        } else {
            finish(&mut sim);
        }
        sim.end(pause);
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_c_any_kind_of_message_can_be_lost() {
    let keys = json!({"maps": 3, "reduces": 2, "replicas": 0});
    Campaign::new(this_test!()).seeds(60).run(|trial| {
        // A run without faults shows which kinds of message the design has.
        let mut rehearsal = TestCase::fault_free(job(keys.clone())).begin(&Trial::new(0, false));
        finish(&mut rehearsal);
        let names: Vec<&str> = rehearsal.tally().by_name().into_keys().collect();

        let mut sim = begin(keys.clone(), trial);
        if rehearsal.violation().is_none() {
            let message = names[trial.seed as usize % names.len()].into();
            let filter =
                sim.begin(Fault::Filter { message, from: vec![], to: vec![], chance: Chance::ALWAYS });
            sim.run_for(Duration::from_secs(2));
            sim.end(filter);
        }
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_c_old_messages_arrive_again() {
    Campaign::new(this_test!()).seeds(100).run(|trial| {
        let workers = 1 + trial.seed % 3;
        let keys =
            json!({"workers": workers, "maps": 4, "reduces": 6, "map_time": "5ms", "reduce_time": "5ms"});
        let mut sim = begin(keys, trial).with_hub(LateDuplicates);
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_c_job_ends_on_a_lossy_network() {
    let network = NetworkConditions {
        loss: Chance::percent(20),
        duplication: Chance::percent(10),
        straggling: Chance::percent(5),
        ..NetworkConditions::default()
    };
    Campaign::new(this_test!()).seeds(100).run(|trial| {
        let mut sim =
            begin(json!({"map_time": "20ms", "reduce_time": "20ms"}), trial).with_hub(network.hub());
        sim.run_for(Duration::from_secs(2));
        let nodes: Vec<NodeId> = sim.nodes().collect();
        sim.stop_faults(&nodes, NetworkConditions::default().hub());
        finish(&mut sim);
        sim
    });
}
