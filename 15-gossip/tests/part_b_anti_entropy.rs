//! Part B: broadcast on a network that loses messages.

mod harness;

use harness::{LASTING_PARTITION, QUIET_PERIOD, check, check_each, check_tiny_runs};
use simnet::this_test;

#[test]
fn part_b_values_survive_partitions() {
    let flags = "-w broadcast --node-count 5 --time-limit 20 --rate 10";
    check_each(this_test!(), 4, flags, &["--nemesis partition --nemesis-interval 5", QUIET_PERIOD]);
}

#[test]
fn part_b_values_survive_message_loss() {
    let flags = "-w broadcast --node-count 5 --time-limit 10 --rate 30 --latency 20 --nemesis loss";
    check(this_test!(), 4, flags);

    // Four sources of loss together drop about 75% of the messages, until 10 s after the last request. A repair
    // is then often lost too, and must be repeated although no state has changed and no third node can help.
    let lost_repairs = "-w broadcast --node-count 2 --time-limit 2 --rate 10 \
                        --nemesis loss,loss,loss,loss --nemesis-interval 200 --extend-faults 10";
    check(this_test!(), 4, lost_repairs);
}

#[test]
fn part_b_nodes_catch_up_soon_after_a_long_partition() {
    let flags = "-w broadcast --node-count 3 --time-limit 10 --rate 5";
    let busy_partition = "--time-limit 100 --rate 1 --nemesis partition --nemesis-interval 200";
    check_each(this_test!(), 3, flags, &[busy_partition, LASTING_PARTITION]);

    // The partition heals 10 minutes after the last request, when even a slowly growing backoff exceeds 5 s.
    let idle_partition = "-w broadcast --node-count 2 --time-limit 10 --rate 10 \
                          --nemesis partition --nemesis-interval 200 --extend-faults 600";
    check(this_test!(), 1, idle_partition);
}

#[test]
fn part_b_values_survive_any_storm() {
    let flags = "-w broadcast --node-count 6 --time-limit 10 --rate 20 --latency 50 --latency-dist uniform \
                 --nemesis storm,duplicate --nemesis-interval 1";
    check(this_test!(), 6, flags);
    check_tiny_runs(this_test!(), "-w broadcast");
}
