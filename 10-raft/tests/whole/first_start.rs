//! When members with empty disks start a new cluster, and when they must wait.

use crate::cluster::{Cluster, put, raft, values};
use raft::node::Notice;
use raft::store::Store;
use raft::{Config, Member, Node, Output, Pace};
use simnet::test_kit::Program;
use simnet::{DiskOutcome, NodeId, Sim};
use std::ops::Range;
use std::time::Duration;

/// Far longer than any timeout of a member.
const LONG_TIME: Duration = Duration::from_mins(1);

/// Simulates `listed` servers, of which the first `initial` are initial members. Only those in `running` start.
fn simulate(listed: u32, initial: u32, running: Range<u32>) -> Sim<Node<Store>> {
    let mut cluster = simnet::Cluster::new();
    let pace = Pace { listed_nodes: Some(listed), ..Pace::default() };
    for index in 0..listed {
        let start = if running.contains(&index) { Duration::ZERO } else { 100 * LONG_TIME };
        let member = Member::new(Config::of((0..initial).map(NodeId)), listed, pace).asking_first();
        cluster.joining(format!("m{}", index + 1), start, move || Node::Member(Box::new(member.clone())));
    }
    let mut sim = Sim::new(1, &cluster);
    sim.run_for(LONG_TIME);
    sim
}

fn count_notices(sim: &Sim<Node<Store>>, notice: Notice) -> usize {
    sim.outputs().iter().filter(|timed| timed.output == Output::Noticed(notice)).count()
}

#[test]
fn cluster_needs_all_initial_members_and_a_majority_of_the_list() {
    for (listed, initial, running, awaited) in
        [(3, 3, 1..3, 0), (3, 1, 0..1, 1), (5, 2, 0..2, 2), (4, 2, 0..2, 2)]
    {
        let sim = simulate(listed, initial, running.clone());

        let case = format!("{running:?} of {listed} nodes with {initial} initial members");
        assert_eq!(count_notices(&sim, Notice::Serves), 0, "{case}");
        assert_eq!(count_notices(&sim, Notice::AwaitsReply(NodeId(awaited))), running.len(), "{case}");
    }
}

#[test]
fn cluster_starts_without_a_minority_of_spares() {
    for (listed, initial, running) in [(1, 1, 1), (3, 1, 2), (5, 3, 3), (5, 1, 3)] {
        let sim = simulate(listed, initial, 0..running);

        assert_eq!(count_notices(&sim, Notice::Serves), initial as usize, "{running} of {listed} nodes");
    }
}

#[test]
fn spares_that_have_seen_a_cluster_start_no_second_one() {
    let mut sim = simulate(3, 1, 0..3);
    assert_eq!(count_notices(&sim, Notice::Serves), 1);

    sim.crash(NodeId(0), DiskOutcome::Wipe);
    for spare in [NodeId(1), NodeId(2)] {
        sim.crash(spare, DiskOutcome::LoseUnsynced);
        sim.restart(spare);
    }
    sim.restart(NodeId(0));
    sim.run_for(LONG_TIME);

    assert_eq!(count_notices(&sim, Notice::Serves), 1);
    assert_eq!(count_notices(&sim, Notice::Returns), 1);
}

#[test]
fn new_servers_wait_for_the_one_that_has_run_alone() {
    let mut cluster = Cluster::new("serve");
    let alone = format!("m1={}:7101", cluster.address);
    let _m1 =
        Program::start(raft().args(["serve", "m1", "--members", &alone, "--data"]).arg(cluster.folder(0)));
    put(&mut cluster.client(), 1);

    for member in [1, 2] {
        cluster.run(member, &[]);
    }

    for member in [1, 2] {
        cluster.wait_for_log(member, "waits and starts no cluster, because m1 has not replied");
    }
}

#[test]
fn server_keeps_its_data_unless_it_is_told_otherwise() {
    for (flags, kept) in [(&[][..], 1), (&["--in-memory"], 0)] {
        let cluster = Cluster::new("serve");
        let directory = cluster.directory.path();
        let alone = format!("m1={}:7101", cluster.address);
        let start = || {
            Program::start(
                raft().current_dir(directory).args(["serve", "m1", "--members", &alone]).args(flags),
            )
        };
        let first = start();
        put(&mut cluster.client(), 1);
        drop(first);

        let _second = start();

        assert_eq!(values(&mut cluster.client()).len(), kept, "{flags:?}");
        assert_eq!(directory.join("raft-m1-7101").exists(), kept > 0, "{flags:?}");
    }
}

#[test]
fn shell_names_the_member_that_a_new_cluster_waits_for() {
    let mut cluster = Cluster::new("serve");
    for member in 0..2 {
        cluster.run(member, &[]);
    }
    for member in 0..2 {
        cluster.wait_for_log(member, "waits and starts no cluster");
    }

    let (_, printed) = cluster.shell(&["--timeout", "1", "-c", "key"]);

    assert!(printed.contains("waits for its first start: there is no data on m1"), "{printed}");
    assert!(printed.contains("m3. A new cluster needs all initial members"), "{printed}");
}
