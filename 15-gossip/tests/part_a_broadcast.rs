//! Part A: broadcast on a reliable network.

mod harness;

use harness::{check, for_each_seed};
use simnet::this_test;

#[test]
fn part_a_echo_example_works() {
    check(this_test!(), 1, "-w echo --node-count 2 --time-limit 5 --rate 10");
}

#[test]
fn part_a_single_node_stores_values() {
    for_each_seed(this_test!(), 1, |seed| {
        // The only request is the final read, whose list of values is empty.
        seed.run_unless_broken("-w broadcast --node-count 1 --time-limit 1 --rate 0");
        seed.run("-w broadcast --node-count 1 --time-limit 10 --rate 10");
    });
}

#[test]
fn part_a_values_reach_every_node() {
    check(this_test!(), 2, "-w broadcast --node-count 5 --time-limit 10 --rate 10");

    // Many values are in flight at once, and come from nodes with similar names, such as `n1`, `n10` and `n11`.
    let busy_cluster = "-w broadcast --node-count 12 --time-limit 1 --rate 100 --latency 100";
    check(this_test!(), 1, busy_cluster);
}

#[test]
fn part_a_values_travel_several_hops() {
    let flags = "-w broadcast --node-count 8 --topology line --time-limit 5 --rate 10 --latency 20";
    check(this_test!(), 2, flags);
}

#[test]
fn part_a_values_survive_reordering_and_duplication() {
    let flags = "-w broadcast --node-count 5 --topology total --time-limit 5 --rate 40 \
                 --latency 100 --latency-dist exponential --nemesis duplicate";
    check(this_test!(), 2, flags);
}
