//! Part D: workers fail after they have produced map output.

mod harness;

use harness::{
    DEADLINE, LateDuplicates, TIMEOUT, begin, executions, finish, is_reduce_start, limit_executions,
    lose_map_output, restart, wait_for, wait_for_holder, wait_for_map,
};
use mapreduce::{Node, Output, Roles, Task};
use serde_json::json;
use simnet::lab::{Setup, TestCase};
use simnet::random::Purpose;
use simnet::{Campaign, DiskOutcome, Fault, NodeId, Random, Sim, Trial, this_test};
use std::time::Duration;

const RECOMPUTED: &str = "a map task is computed twice";

fn begin_with_many_reduces(trial: &Trial) -> Sim<Node> {
    // With short map tasks, a recomputation can end before every reducer has noticed the loss. With long ones, it
    // outlasts many timeouts.
    let map_time = ["2ms", "20ms", "100ms", "3s"][trial.seed as usize % 4];
    begin(json!({"workers": 4, "maps": 8, "reduces": 12, "map_time": map_time}), trial)
}

fn lose_holders(returns: bool, trial: &Trial) -> Sim<Node> {
    let mut sim = begin_with_many_reduces(trial);
    lose_map_output(&mut sim, returns);
    sim
}

#[test]
fn part_d_output_of_a_dead_worker_is_recomputed() {
    Campaign::new(this_test!()).seeds(40).reaching(&[RECOMPUTED]).run(|trial| lose_holders(false, trial));
}

#[test]
fn part_d_output_on_a_wiped_disk_is_recomputed() {
    Campaign::new(this_test!()).seeds(80).reaching(&[RECOMPUTED]).run(|trial| lose_holders(true, trial));
}

#[test]
fn part_d_output_survives_a_short_restart() {
    Campaign::new(this_test!()).seeds(35).run(|trial| {
        let mut timeout = TIMEOUT;
        let mut sim = match trial.seed % 7 {
            // The output of an empty split must survive too.
            0 => begin(json!({"workers": 4, "maps": 8, "reduces": 12, "words": 0}), trial),
            // Each worker holds the output of about 20 splits.
            1 => begin(json!({"workers": 2, "maps": 40, "reduces": 4, "map_time": "2ms"}), trial),
            // A longer timeout allows a longer downtime.
            2 => {
                timeout = Duration::from_secs(3);
                begin(json!({"workers": 4, "maps": 8, "reduces": 12, "timeout": "3s"}), trial)
            }
            _ => begin_with_many_reduces(trial),
        };
        let Some(holder) = wait_for_holder(&mut sim) else { return sim };
        let downtime = if trial.seed / 4 % 2 == 0 { Duration::ZERO } else { timeout / 3 };
        restart(&mut sim, holder, DiskOutcome::LoseUnsynced, downtime);
        sim.run_for(timeout);
        restart(&mut sim, holder, DiskOutcome::LoseUnsynced, downtime);

        finish(&mut sim);
        limit_executions(&mut sim, "map output survives a restart", |task, _| match task {
            Task::Map(_) => 1,
            Task::Reduce(_) => usize::MAX,
        });
        sim
    });
}

#[test]
fn part_d_committed_output_is_not_recomputed() {
    Campaign::new(this_test!()).seeds(10).run(|trial| {
        let mut sim = begin(json!({"workers": 2, "maps": 2, "reduces": 6, "reduce_time": "500ms"}), trial);
        wait_for(&mut sim, "an output file appears", DEADLINE, |timed| {
            matches!(timed.output, Output::Visible { .. })
        });
        let committed = sim.outputs().iter().find_map(|timed| match timed.output {
            Output::Visible { partition, .. } => Some(Task::Reduce(partition)),
            _ => None,
        });
        let Some(committed) = committed else { return sim };
        let reducer = executions(&sim)[&committed][0];

        sim.run_for(TIMEOUT);
        sim.crash(reducer, DiskOutcome::Wipe);
        if trial.seed % 2 == 1 {
            sim.restart(reducer);
        }
        finish(&mut sim);
        let rule = "a reduce task whose output file exists is not executed again";
        limit_executions(&mut sim, rule, |task, _| if task == committed { 1 } else { usize::MAX });
        sim
    });
}

#[test]
fn part_d_last_worker_finishes_the_job() {
    Campaign::new(this_test!()).seeds(60).reaching(&[RECOMPUTED]).run(|trial| {
        let random = &mut Random::new(trial.seed, Purpose::Workload);
        let mut sim = begin(json!({"workers": 4, "maps": 6, "reduces": 8}), trial);
        let mut workers: Vec<NodeId> = sim.nodes().filter(|node| sim.name(*node).starts_with('w')).collect();
        random.shuffle(&mut workers);
        for worker in &workers[1..] {
            sim.run_for(Duration::from_millis(random.between(0..500)));
            sim.crash(*worker, DiskOutcome::Wipe);
        }
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_d_counter_is_exact_after_repeated_losses() {
    Campaign::new(this_test!()).seeds(60).reaching(&[RECOMPUTED]).run(|trial| {
        let random = &mut Random::new(trial.seed, Purpose::Workload);
        let keys = json!({"maps": 5, "reduces": 6, "map_time": "20ms", "reduce_time": "20ms"});
        let mut sim = begin(keys, trial).with_hub(LateDuplicates);
        let workers: Vec<NodeId> = sim.nodes().filter(|node| sim.name(*node).starts_with('w')).collect();
        for _ in 0..6 {
            sim.run_for(Duration::from_millis(random.between(0..200)));
            let downtime = Duration::from_millis(*random.pick(&[0, 0, 200]));
            restart(&mut sim, *random.pick(&workers), DiskOutcome::Wipe, downtime);
        }
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_d_counter_is_exact_if_the_job_ends_during_a_recomputation() {
    Campaign::new(this_test!()).seeds(20).run(|trial| {
        let mut sim = begin(json!({"workers": 5, "maps": 1, "reduces": 2, "map_time": "2s"}), trial);
        let Some(holder) = wait_for_map(&mut sim) else { return sim };
        let reducer =
            wait_for(&mut sim, "several workers take part in the reduce phase", DEADLINE, |timed| {
                is_reduce_start(&timed.output) && timed.node != holder
            });
        let Some(reducer) = reducer else { return sim };

        // The paused reducer has its input, but its replacement finds that the input is lost.
        let pause = sim.begin(Fault::Pause { node: sim.name(reducer).into() });
        sim.run_for(TIMEOUT / 3);
        sim.crash(holder, DiskOutcome::Wipe);
        let rule = "(5) once faults stop, lost map output is recomputed";
        wait_for(&mut sim, rule, DEADLINE, |timed| harness::is_map_start(&timed.output));
        sim.end(pause);
        finish(&mut sim);
        sim
    });
}

#[test]
fn part_d_correct_and_live_in_storms_without_backups() {
    Campaign::new(this_test!()).seeds(600).reaching(&[RECOMPUTED]).firing(&["crash", "pause"]).run(|trial| {
        let random = &mut Random::new(trial.seed, Purpose::Swarm);
        let mut keys = json!(Roles::draw(random));
        keys["backups"] = false.into();
        let length = Duration::from_millis(*random.pick(&[300, 600]));
        TestCase::in_a_storm(harness::job(keys), length, random).check_safety_and_liveness(trial)
    });
}

#[test]
fn part_d_search_finds_no_violation() {
    mapreduce::search(this_test!(), 500_000);
}
