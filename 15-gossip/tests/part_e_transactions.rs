//! Part E: totally available transactions.

mod harness;

use harness::{LASTING_PARTITION, QUIET_PERIOD, check, check_each, check_tiny_runs, for_each_seed};
use simnet::{Campaign, this_test};
use std::time::Duration;

const WORKLOAD: &str = "-w txn-rw-register --concurrency 2n --time-limit 5 --rate 100 --max-txn-length 6 \
                        --key-count 4 --key-dist uniform";
const COMMITTED: &str = "--consistency-models read-committed --convergence";
const STORM: &str = "--latency 50 --latency-dist uniform --nemesis storm,duplicate --nemesis-interval 1";

#[test]
fn part_e_single_node_is_serializable() {
    let flags = "--node-count 1 --consistency-models serializable --convergence";
    check(this_test!(), 1, &format!("{WORKLOAD} {flags}"));
}

#[test]
fn part_e_replicas_converge() {
    let flags =
        format!("{WORKLOAD} --node-count 3 --latency 20 --consistency-models read-uncommitted --convergence");
    check(this_test!(), 3, &flags);
}

#[test]
fn part_e_all_keys_order_transactions_alike() {
    // Each key is written only a few times, so its final value often reveals the order of concurrent writers.
    let flags = format!("{WORKLOAD} {COMMITTED} --latency 100 --key-count 3");
    let busy = "--node-count 3 --rate 300 --max-writes-per-key 3";
    // At a low rate, concurrent transactions often have the same counter in their timestamps.
    let calm = "--node-count 5 --rate 40 --time-limit 30 --max-writes-per-key 4";
    check_each(this_test!(), 4, &flags, &[busy, calm]);
}

#[test]
fn part_e_transactions_read_only_committed_values() {
    let flags = format!("{WORKLOAD} {COMMITTED} --node-count 3 --latency 20 --latency-dist exponential");
    // Each key is in use for long enough that nodes read the writes of other nodes.
    let long_lived_keys = "--key-count 20 --max-writes-per-key 50";
    // Many values are final, and so reveal whether a transaction has lost to one that it has read.
    let short_lived_keys = "--key-count 6 --max-writes-per-key 3";
    check_each(this_test!(), 3, &flags, &[long_lived_keys, short_lived_keys]);
}

#[test]
fn part_e_transactions_commit_during_partitions() {
    let flags = format!("{WORKLOAD} {COMMITTED} --node-count 3 --rate 30");
    // A partition lasts longer than a client waits, so a node cannot delay its reply until the network heals.
    let partitions = "--time-limit 20 --nemesis partition --nemesis-interval 15";
    check_each(this_test!(), 3, &flags, &[partitions, LASTING_PARTITION, QUIET_PERIOD]);

    // Each node commits over 1,000 transactions that write, and at least half of them during the partition. The
    // oldest of those arrive long after their timestamps, and still hold the latest writes of some keys.
    let large_backlog = "--node-count 2 --time-limit 10 --rate 280 \
                         --nemesis partition --nemesis-interval 200 --extend-faults 1";
    check(this_test!(), 1, &format!("{flags} {large_backlog}"));
}

#[test]
fn part_e_transactions_converge_after_any_storm() {
    check(this_test!(), 4, &format!("{WORKLOAD} {COMMITTED} {STORM} --node-count 5 --key-count 10"));
    check_tiny_runs(this_test!(), &format!("{WORKLOAD} {COMMITTED}"));

    // Two sources of loss drop about half of the messages, so a node gets old and new writes of several nodes at
    // once. Its next transaction must be ordered after all that it reads. The transactions are long and each key
    // has only 3 writes, so that the final values reveal a wrong order.
    let mixed_repairs = "--node-count 5 --time-limit 20 --rate 15 --concurrency 1n \
                         --max-txn-length 30 --key-count 40 --max-writes-per-key 3 \
                         --nemesis loss,loss --nemesis-interval 200";
    check(this_test!(), 2, &format!("{WORKLOAD} {COMMITTED} {mixed_repairs}"));
}

#[test]
fn part_e_all_services_converge_after_any_storm() {
    for_each_seed(this_test!(), 2, |seed| {
        for workload in ["broadcast", "g-set", "pn-counter", &format!("txn-rw-register {COMMITTED}")] {
            seed.run(&format!("-w {workload} --node-count 4 --time-limit 2 --rate 50 {STORM}"));
        }
    });
    // Rust nodes also run in the milder storms of `gossip simulate`, whose failures this test replays. Shrinking
    // their schedules would remove the gossip, which makes any solution fail to converge.
    if !gossip::runner::has_external_programs().unwrap_or_else(|error| panic!("{error:#}")) {
        Campaign::new(this_test!()).seeds(20).explanation_timeout(Duration::ZERO).run(gossip::storm);
    }
}
