//! Part D: replicated sets and counters.

mod harness;

use harness::{LASTING_PARTITION, QUIET_PERIOD, check, check_each, check_tiny_runs, for_each_seed};
use simnet::this_test;

const CLUSTER: &str = "--node-count 5 --time-limit 10 --rate 20";
const PARTITIONS: [&str; 3] = ["--nemesis partition --nemesis-interval 4", LASTING_PARTITION, QUIET_PERIOD];
const STORM: &str = "--latency 200 --latency-dist uniform --nemesis storm,duplicate --nemesis-interval 1";
/// One node with 10 clients. Each client numbers its own requests, so different requests have the same `msg_id`.
const SHARED_NODE: &str = "--node-count 1 --concurrency 10";

#[test]
fn part_d_set_converges_after_partitions() {
    check_each(this_test!(), 3, &format!("-w g-set {CLUSTER}"), &PARTITIONS);

    // The set grows to about 500 elements, which may be more than a design puts in one message.
    let large_set = "--rate 100 --nemesis partition --nemesis-interval 200 --extend-faults 1";
    check(this_test!(), 1, &format!("-w g-set {CLUSTER} {large_set}"));
}

#[test]
fn part_d_set_converges_after_any_storm() {
    check_each(this_test!(), 4, &format!("-w g-set {CLUSTER}"), &[STORM, SHARED_NODE]);
    check_tiny_runs(this_test!(), "-w g-set");
}

#[test]
fn part_d_counter_adds_the_deltas_of_all_nodes() {
    check_each(this_test!(), 2, &format!("-w g-counter {CLUSTER}"), &[SHARED_NODE, ""]);
}

#[test]
fn part_d_counter_converges_after_partitions() {
    check_each(this_test!(), 3, &format!("-w g-counter {CLUSTER}"), &PARTITIONS);
}

#[test]
fn part_d_counter_can_decrease() {
    check(this_test!(), 2, &format!("-w pn-counter {CLUSTER}"));
}

#[test]
fn part_d_counter_converges_after_any_storm() {
    check(this_test!(), 4, &format!("-w pn-counter {CLUSTER} {STORM}"));
    check_tiny_runs(this_test!(), "-w pn-counter");
}

#[test]
fn part_d_busy_counter_sends_few_messages() {
    let flags = "-w pn-counter --node-count 5 --time-limit 10 --rate 500";
    for_each_seed(this_test!(), 1, |seed| seed.check_messages(&seed.run(flags), 1));
}
