//! Part C: the cost of broadcast, in messages, latency and bytes.

mod harness;

use harness::{bytes_between_nodes, check, for_each_seed};
use simnet::this_test;

/// The conditions of challenges 3d and 3e of Gossip Glomers.
const WIDE_AREA: &str = "-w broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100";

#[test]
fn part_c_values_spread_quickly() {
    for_each_seed(this_test!(), 1, |seed| {
        let report = seed.run(WIDE_AREA);
        seed.check_latency(&report, 400, 600);
        seed.check_messages(&report, 30);
    });
}

#[test]
fn part_c_values_spread_cheaply() {
    for_each_seed(this_test!(), 1, |seed| {
        let report = seed.run(WIDE_AREA);
        seed.check_messages(&report, 8);
        seed.check_latency(&report, 1_000, 2_000);
    });
}

#[test]
fn part_c_large_cluster_survives_partitions() {
    let flags = "-w broadcast --node-count 25 --time-limit 6 --rate 30 --latency 100 \
                 --nemesis partition --nemesis-interval 6";
    check(this_test!(), 2, flags);

    // With about 3 values, most nodes get none from a client, and must still help to repair the others.
    let few_values = "-w broadcast --node-count 25 --time-limit 2 --rate 3 \
                      --nemesis partition --nemesis-interval 200 --extend-faults 1";
    for_each_seed(this_test!(), 5, |seed| {
        // So few requests may all be reads, and the verdict is then unknown.
        seed.run_unless_broken(few_values);
    });
}

#[test]
fn part_c_long_partition_causes_no_flood_of_retries() {
    let flags =
        "-w broadcast --node-count 5 --time-limit 40 --rate 30 --nemesis partition --nemesis-interval 80";
    for_each_seed(this_test!(), 2, |seed| seed.check_messages(&seed.run(flags), 8));

    // One node misses 1,000 to 2,000 values, and must get all of them within 5 s.
    let large_backlog = "-w broadcast --node-count 3 --time-limit 20 --rate 300 \
                         --nemesis partition --nemesis-interval 200 --extend-faults 1";
    check(this_test!(), 1, large_backlog);

    // There is only one client, so all the values that `n1` misses come from `n0`.
    let single_origin = "-w broadcast --node-count 2 --concurrency 1 --time-limit 20 --rate 190 \
                         --nemesis partition --nemesis-interval 200 --extend-faults 1";
    check(this_test!(), 1, single_origin);
}

#[test]
fn part_c_idle_nodes_do_not_resend_their_values() {
    const NODES: u64 = 5;
    const IDLE_SECONDS: u64 = 20;
    const MAX_BYTES_PER_SECOND: u64 = 1_000;

    // Messages are lost only during the requests. Values then arrive out of order, and once the gaps are
    // filled, the nodes must stop sending the values that follow them.
    let requests = format!("-w broadcast --node-count {NODES} --time-limit 10 --rate 300 --nemesis loss");
    for_each_seed(this_test!(), 1, |seed| {
        // The two runs are identical, except that the second stays idle for longer before its final reads.
        let [short, long] = [5, 5 + IDLE_SECONDS].map(|seconds| {
            let flags = format!("{requests} --recovery-time {seconds}");
            bytes_between_nodes(&seed.run(&flags))
        });
        let rate = long.saturating_sub(short) / NODES / IDLE_SECONDS;
        if rate >= MAX_BYTES_PER_SECOND {
            seed.fail(
                "idle nodes stay within the bandwidth budget",
                &format!("fewer than {MAX_BYTES_PER_SECOND} bytes per node and second, once all nodes have all values"),
                &format!("{rate} bytes per node and second"),
            );
        }
    });
}
