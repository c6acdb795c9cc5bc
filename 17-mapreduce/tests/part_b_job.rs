//! Part B: a job without faults.

mod harness;

use harness::{DEADLINE, TIMEOUT, begin, finish, is_map_start, is_reduce_start, limit_executions};
use mapreduce::{Node, Output, Task};
use serde_json::json;
use simnet::{
    Campaign, Coverage, Message, Monitor, MonitorEvent, Nodes, Sim, Time, Trial, Violation, this_test,
};
use std::collections::BTreeSet;
use std::time::Duration;

const NO_IDLE_WORKER: &str = "no worker stays idle while a task is ready";

fn run_to_the_end(keys: serde_json::Value, trial: &Trial) -> Sim<Node> {
    let mut sim = begin(keys, trial);
    finish(&mut sim);
    sim
}

#[test]
fn part_b_one_worker_runs_one_map_and_one_reduce() {
    let keys = json!({"workers": 1, "maps": 1, "reduces": 1, "words": 6, "vocabulary": 4});
    Campaign::new(this_test!()).seeds(5).run(|trial| run_to_the_end(keys.clone(), trial));
}

#[test]
fn part_b_both_applications_give_the_sequential_result() {
    Campaign::new(this_test!()).seeds(20).run(|trial| {
        let application = if trial.seed % 2 == 0 { "word_count" } else { "inverted_index" };
        run_to_the_end(json!({"application": application, "maps": 12}), trial)
    });
}

#[test]
fn part_b_jobs_of_any_shape_end() {
    let shapes = [
        json!({"workers": 8, "maps": 2, "reduces": 1}),
        json!({"workers": 1, "maps": 5, "reduces": 7}),
        json!({"workers": 2, "maps": 40, "reduces": 3, "map_time": "1ms", "reduce_time": "1ms"}),
        // Most partitions are empty.
        json!({"maps": 3, "reduces": 8, "vocabulary": 2}),
        json!({"words": 0}),
        // All splits have the same output.
        json!({"vocabulary": 1}),
        json!({"replicas": 0, "vocabulary": 200, "block_bytes": 1}),
    ];
    // Each of these jobs runs only once, because it takes longer.
    let large_shapes = [
        json!({"maps": 2, "reduces": 70, "reduce_time": "1ms"}),
        json!({"maps": 300, "reduces": 1, "words": 2, "map_time": "1ms"}),
        // The counter of one split does not fit into 16 bits.
        json!({"maps": 1, "reduces": 1, "words": 66_000, "replicas": 0}),
        // The output file has about 300 blocks.
        json!({"workers": 1, "maps": 1, "reduces": 1, "words": 1_500, "vocabulary": 300, "block_bytes": 1}),
    ];
    Campaign::new(this_test!()).seeds(30).run(|trial| {
        let index = trial.seed as usize % 30;
        let keys = match large_shapes.get(index) {
            Some(keys) => keys,
            None => &shapes[index % shapes.len()],
        };
        run_to_the_end(keys.clone(), trial)
    });
}

/// Runs a job with 9 tasks of one kind and 3 workers, which must take 3 rounds of at most 1.1 s.
fn run_in_parallel(keys: serde_json::Value, is_start: fn(&Output) -> bool, trial: &Trial) -> Sim<Node> {
    let mut sim = begin(keys, trial);
    harness::wait_for(&mut sim, "a task starts", DEADLINE, |timed| is_start(&timed.output));

    // Each round also has time for an idle worker to get its task, and for a shuffle and a commit.
    let round = Duration::from_millis(1_100) + 3 * TIMEOUT;
    sim.run_for(2 * round + 2 * TIMEOUT);
    let starts: Vec<_> = sim.outputs().iter().filter(|timed| is_start(&timed.output)).collect();
    if starts.len() < 9 {
        let workers: BTreeSet<&str> = starts.iter().map(|timed| sim.name(timed.node)).collect();
        let got = format!("{} have started, on {}", starts.len(), Vec::from_iter(workers).join(", "));
        sim.violate(Violation::new(NO_IDLE_WORKER, "3 workers have started 9 tasks of 1 s after 3.4 s", got));
    }
    finish(&mut sim);
    sim
}

/// Runs a job in which one of 3 workers takes 20 s for a task of the kind `slow_tasks`. Meanwhile, the other two
/// must start the other 8 tasks of that kind, in 4 rounds.
fn run_with_a_slow_worker(slow_tasks: &str, is_start: fn(&Output) -> bool, trial: &Trial) -> Sim<Node> {
    let keys = json!({
        "maps": 9, "reduces": 9, "map_time": "1s", "reduce_time": "1s", "replicas": 0, "block_bytes": 10_000,
        "stragglers": 1, "slowdown": 20, "slow_tasks": slow_tasks,
    });
    let mut sim = begin(keys, trial);
    harness::wait_for(&mut sim, "a task starts", DEADLINE, |timed| is_start(&timed.output));

    sim.run_for(Duration::from_secs(10));
    let started = sim.outputs().iter().filter(|timed| is_start(&timed.output)).count();
    if started < 9 {
        let expected =
            format!("after 10 s, w2 and w3 have started the 8 {slow_tasks} tasks that the slow w1 has not");
        sim.violate(Violation::new(NO_IDLE_WORKER, expected, format!("{started} of all 9 have started")));
    }
    finish(&mut sim);
    limit_executions(&mut sim, "without faults, each task is executed once", |_, _| 1);
    sim
}

fn count_outputs(sim: &Sim<Node>, is_counted: fn(&Output) -> bool) -> usize {
    sim.outputs().iter().filter(|timed| is_counted(&timed.output)).count()
}

/// Runs a job with a map task for each worker of a large cluster. All of them must start at about the same time.
fn run_on_a_large_cluster(trial: &Trial) -> Sim<Node> {
    const WORKERS: usize = 70;

    let keys = json!({
        "workers": WORKERS, "maps": WORKERS, "reduces": 1, "words": 2, "map_time": "500ms", "replicas": 0,
    });
    let mut sim = begin(keys, trial);
    harness::wait_for_map(&mut sim);

    sim.run_for(2 * TIMEOUT);
    let started = count_outputs(&sim, is_map_start);
    if started < WORKERS {
        let expected = format!("{WORKERS} workers start {WORKERS} map tasks within 2 timeouts of the first");
        sim.violate(Violation::new(NO_IDLE_WORKER, expected, format!("{started} have started")));
    }
    finish(&mut sim);
    sim
}

#[test]
fn part_b_maps_run_in_parallel() {
    let keys = json!({"maps": 9, "map_time": "1s", "replicas": 0});
    Campaign::new(this_test!()).seeds(14).run(|trial| match trial.seed % 7 {
        0 | 1 => run_with_a_slow_worker("map", is_map_start, trial),
        2 => run_on_a_large_cluster(trial),
        _ => run_in_parallel(keys.clone(), is_map_start, trial),
    });
}

fn is_map_end(output: &Output) -> bool {
    matches!(output, Output::Ended { task: Task::Map(_) })
}

/// Runs a job in which the slow w1 maps for about 25 s, so that the other workers are idle for about 20 s. When
/// its task ends, each worker must get a reduce task as promptly as if it had only just become idle.
fn run_after_a_long_wait(trial: &Trial) -> Sim<Node> {
    const WORKERS: usize = 6;

    let keys = json!({
        "workers": WORKERS, "maps": WORKERS, "reduces": WORKERS, "map_time": "5s", "reduce_time": "1s",
        "replicas": 0, "block_bytes": 10_000, "stragglers": 1, "slowdown": 5, "slow_tasks": "map",
    });
    let mut sim = begin(keys, trial);
    sim.must_reach("all map tasks end", DEADLINE, |sim| count_outputs(sim, is_map_end) >= WORKERS);

    // A worker may stay idle for one timeout. The other two are for w1's report and for the shuffle.
    sim.run_for(3 * TIMEOUT);
    let started = count_outputs(&sim, is_reduce_start);
    if started < WORKERS {
        let expected =
            format!("{WORKERS} reduce tasks start within 3 timeouts of the end of the last map task");
        sim.violate(Violation::new(NO_IDLE_WORKER, expected, format!("{started} have started")));
    }
    finish(&mut sim);
    sim
}

#[test]
fn part_b_reduces_run_in_parallel() {
    let keys = json!({"maps": 3, "reduces": 9, "reduce_time": "1s", "block_bytes": 10_000});
    Campaign::new(this_test!()).seeds(14).run(|trial| match trial.seed % 7 {
        0 | 1 => run_with_a_slow_worker("reduce", is_reduce_start, trial),
        2 => run_after_a_long_wait(trial),
        _ => run_in_parallel(keys.clone(), is_reduce_start, trial),
    });
}

/// A job in which a commit takes about 1 s. The slow w1 is in the middle of its first commit when w2 needs its
/// regions for the third reduce task.
fn job_with_a_shuffle_during_a_commit() -> serde_json::Value {
    json!({
        "workers": 2, "maps": 4, "reduces": 3, "words": 300, "vocabulary": 300, "block_bytes": 1,
        "reduce_time": "20ms", "stragglers": 1, "slowdown": 30, "slow_tasks": "reduce",
    })
}

#[test]
fn part_b_each_task_is_executed_once() {
    Campaign::new(this_test!()).seeds(30).run(|trial| {
        let time = ["1ms", "20ms", "100ms"][trial.seed as usize % 3];
        let keys = match trial.seed % 10 {
            9 => job_with_a_shuffle_during_a_commit(),
            _ => json!({"workers": 4, "maps": 7, "reduces": 5, "map_time": time, "reduce_time": time}),
        };
        let mut sim = run_to_the_end(keys, trial);
        limit_executions(&mut sim, "without faults, each task is executed once", |_, _| 1);
        sim
    });
}

/// Limits the sizes of messages, in a job whose regions have about 4,000 bytes each.
struct MessageSizes;

impl Monitor<Node> for MessageSizes {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        _coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let MonitorEvent::Sent { from, to, message } = *event else { return Ok(()) };
        let (rule, limit) = if nodes.name(from) == "coord" || nodes.name(to) == "coord" {
            ("no region passes through the coordinator", 2_000)
        } else {
            ("a message has at most one region", 6_000)
        };
        let bytes = postcard::to_vec(message).expect("a message can be encoded").len();
        if bytes > limit {
            let got = format!(
                "{} from {} to {} has {bytes} bytes",
                message.name(),
                nodes.name(from),
                nodes.name(to)
            );
            return Err(Violation::new(
                rule,
                format!("at most {limit} bytes, as a region has about 4000"),
                got,
            ));
        }
        Ok(())
    }
}

#[test]
fn part_b_regions_travel_one_by_one_between_workers() {
    // Every split is local, so that no message carries one.
    let keys = json!({
        "maps": 6, "reduces": 3, "words": 3_400, "vocabulary": 2_000, "replicas": 3, "block_bytes": 4_000,
    });
    Campaign::new(this_test!()).seeds(3).run(|trial| {
        let mut sim = begin(keys.clone(), trial).with_monitor(MessageSizes);
        finish(&mut sim);
        sim
    });
}
