//! Part E: log compaction and catch-up.

use multipaxos::Slot;
use multipaxos::design::Node;
use multipaxos::harness::{Harness, run};
use multipaxos::nemesis;
use multipaxos::rules::{LOG_RECOVERED, SNAPSHOT_INSTALLED};
use multipaxos::search::{Scope, search};
use multipaxos::setup::{Lab, Roles, silent_storm};
use multipaxos::workload::Workload;
use simnet::lab::TestCase;
use simnet::{Campaign, Fault, NodeId, this_test};
use std::time::Duration;

const SNAPSHOT_EVERY: u64 = 5;
/// The maximum number of applied slots that a server may keep in its log.
const MAX_KEPT: u64 = 4 * SNAPSHOT_EVERY;
/// A number of commands from one client after which the slots before them must have been compacted.
const MANY: u32 = MAX_KEPT as u32 + 10;

fn roles(servers: u32, clients: u32) -> Roles {
    Roles::new(servers, clients).workload(Workload::Mixed).snapshot_every(SNAPSHOT_EVERY)
}

/// Checks that `server` has compacted all but its last [`MAX_KEPT`] applied slots.
fn expect_compacted(cluster: &mut Harness<'_, Node>, server: NodeId) {
    let Some(applied) = cluster.status(server).map(|status| status.applied) else { return };
    let is_kept = |index: &u64| cluster.slot(server, *index) != Some(Slot::Compacted);
    let kept = (1..=applied).filter(is_kept).count() as u64;
    cluster.expect(
        "a server keeps at most 4 × snapshot_every applied slots",
        kept <= MAX_KEPT,
        &format!("at most {MAX_KEPT} slots"),
        &format!("{} keeps {kept} of {} applied slots", cluster.name(server), applied),
    );
}

/// Runs enough commands for the log to be compacted, and checks that every running server has done so.
fn run_past_compaction(cluster: &mut Harness<'_, Node>, clients: &[NodeId]) {
    // A Get need not use a slot, and a third of the commands are Gets.
    cluster.must_answer(clients, 2 * MANY);
    for server in cluster.servers.clone() {
        expect_compacted(cluster, server);
    }
}

#[test]
fn part_e_log_is_compacted_while_a_server_is_down() {
    Campaign::new(this_test!()).seeds(5).run(|trial| {
        run::<Node>(trial, roles(3, 1), |cluster| {
            cluster.crash(cluster.servers[(trial.seed % 3) as usize]);
            run_past_compaction(cluster, &cluster.clients.clone());
        })
    });
}

#[test]
fn part_e_servers_restart_from_their_snapshots() {
    Campaign::new(this_test!()).seeds(10).reaching(&[LOG_RECOVERED]).run(|trial| {
        run::<Node>(trial, roles(3, 2), |cluster| {
            run_past_compaction(cluster, &cluster.clients.clone());
            for commands in 1..=4 {
                cluster.crash_and_restart(&cluster.servers.clone());
                cluster.must_answer_all(commands);
            }
            cluster.must_converge();
        })
    });
}

#[test]
fn part_e_lagging_server_catches_up_from_a_snapshot() {
    Campaign::new(this_test!()).seeds(20).reaching(&[SNAPSHOT_INSTALLED]).run(|trial| {
        run::<Node>(trial, roles(3, 1), |cluster| {
            cluster.must_answer_all(2);
            let leader = cluster.must_have_leader();
            let lagging = cluster.others(leader)[0];
            let partition = cluster.partition(&[lagging]);
            run_past_compaction(cluster, &cluster.clients.clone());
            // In half of the runs, the lagging server takes part in an election before it has caught up.
            if trial.seed.is_multiple_of(2) {
                cluster.crash(leader);
            }
            cluster.sim.end(partition);
            cluster.must_converge();
            cluster.must_answer_all(5);
        })
    });
}

#[test]
fn part_e_snapshot_replaces_undecided_values() {
    Campaign::new(this_test!()).seeds(40).run(|trial| {
        run::<Node>(trial, roles(3, 8).snapshot_every(2), |cluster| {
            cluster.must_answer_all(1);
            // The old leader keeps 7 clients, so its log grows longer than the snapshot that it will need.
            let leader = cluster.must_have_leader();
            let clients = cluster.clients.clone();
            let partition = cluster.partition(&[&[leader], &clients[1..]].concat());
            cluster.must_answer(&clients[..1], 3 + (trial.seed % 5) as u32);
            // Without new commands, no later snapshot can repair a server that mishandles this one.
            let pauses: Vec<_> = clients.iter().map(|client| cluster.pause(*client)).collect();
            let blocked = cluster.sim.begin(Fault::OneWay { from: cluster.names(&clients), to: Vec::new() });
            cluster.sim.end(partition);
            cluster.must_converge();
            cluster.sim.end(blocked);
            cluster.end_all(pauses);
            cluster.must_answer_all(2);
        })
    });
}

#[test]
fn part_e_duplicates_are_detected_after_compaction() {
    Campaign::new(this_test!()).seeds(15).run(|trial| {
        run::<Node>(trial, roles(3, 3), |cluster| {
            cluster.must_answer_all(3);
            // Two clients miss their responses, and retry only after their commands have been compacted.
            let clients = cluster.clients.clone();
            let deaf =
                cluster.sim.begin(Fault::OneWay { from: Vec::new(), to: cluster.names(&clients[1..]) });
            cluster.sim.run_for(Duration::from_millis(50));
            let pauses = [cluster.pause(clients[1]), cluster.pause(clients[2])];
            run_past_compaction(cluster, &clients[..1]);
            cluster.crash_and_restart(&cluster.servers.clone());
            cluster.sim.end(deaf);
            cluster.end_all(pauses);
            cluster.must_answer_all(5);
        })
    });
}

#[test]
fn part_e_late_snapshot_loses_nothing() {
    Campaign::new(this_test!()).seeds(60).reaching(&[SNAPSHOT_INSTALLED]).run(|trial| {
        run::<Node>(trial, roles(3, 5).snapshot_every(2), |cluster| {
            nemesis::delay_followers(cluster);
            cluster.must_answer_all(2);
            cluster.must_converge();
        })
    });
}

#[test]
fn part_e_survives_storms_with_snapshots() {
    let campaign = Campaign::new(this_test!()).seeds(200).reaching(&[SNAPSHOT_INSTALLED, LOG_RECOVERED]);
    campaign.run(|trial| TestCase::<Lab<Node>>::from_seed(trial.seed).check_safety_and_liveness(trial));
    Campaign::new(this_test!()).seeds(300).run(|trial| {
        let roles = Roles::from_seed(trial.seed).workload(Workload::Mixed).with_crashes();
        silent_storm::<Node>(trial, roles.snapshot_every(2))
    });
}

#[test]
fn part_e_search_finds_no_violation_with_snapshots() {
    search::<Node>(this_test!(), Scope::Snapshots, 2_000_000);
}
