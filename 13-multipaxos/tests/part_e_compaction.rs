//! Part E: log compaction and catch-up.
//!
//! `run` checks the specification's invariants 1 to 9 in every run. `must_answer_all(n)` waits until each
//! client has `n` more responses (invariant 10), and `must_converge` until every running server has applied
//! what any of them has (invariant 11). `reaching` and `firing` name the coverage goals and faults that must
//! occur in some run of the reference solution. Your design passes without them. In a `Fault::OneWay`, an
//! empty list stands for all nodes.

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

/// Returns a cluster whose clients share their keys, and which takes a snapshot every [`SNAPSHOT_EVERY`] slots.
fn roles(servers: u32, clients: u32) -> Roles {
    Roles::new(servers, clients).workload(Workload::Mixed).snapshot_every(SNAPSHOT_EVERY)
}

/// Checks that `server` has compacted all but its last `max_kept` applied slots.
fn expect_compacted(cluster: &mut Harness<'_, Node>, server: NodeId, max_kept: u64) {
    let Some(applied) = cluster.status(server).map(|status| status.applied) else { return };
    let is_kept = |index: &u64| cluster.slot(server, *index) != Some(Slot::Compacted);
    let kept = (1..=applied).filter(is_kept).count() as u64;
    cluster.expect(
        "a server keeps at most 4 × snapshot_every applied slots",
        kept <= max_kept,
        &format!("at most {max_kept} slots"),
        &format!("{} keeps {kept} of {} applied slots", cluster.name(server), applied),
    );
}

/// Runs enough commands for the log to be compacted, and checks that every running server has done so.
fn run_past_compaction(cluster: &mut Harness<'_, Node>, clients: &[NodeId]) {
    // A Get need not use a slot, and a third of the commands are Gets.
    cluster.must_answer(clients, 2 * MANY);
    for server in cluster.servers.clone() {
        expect_compacted(cluster, server, MAX_KEPT);
    }
}

/// One server is down from the start. `run_past_compaction` checks that the other two compact their logs
/// anyway.
#[test]
fn part_e_log_is_compacted_while_a_server_is_down() {
    Campaign::new(this_test!()).seeds(5).run(|trial| {
        let servers = 3;
        let clients = 1;
        run::<Node>(trial, roles(servers, clients), |cluster| {
            cluster.crash(cluster.servers[(trial.seed % 3) as usize]);
            run_past_compaction(cluster, &cluster.clients.clone());
        })
    });

    // The limit also holds for the smallest `snapshot_every`, and after each command.
    Campaign::new(this_test!()).seeds(1).run(|trial| {
        let servers = 3;
        let clients = 1;
        let snapshot_every = 2;
        run::<Node>(trial, roles(servers, clients).snapshot_every(snapshot_every), |cluster| {
            cluster.crash(cluster.servers[0]);

            for _ in 0..MANY {
                cluster.must_answer_all(1);
                for server in cluster.servers.clone() {
                    expect_compacted(cluster, server, 4 * snapshot_every);
                }
            }
        })
    });
}

/// After a compaction, all servers crash and restart 4 times, with 1 to 4 commands of each client after a
/// restart. They must recover equal stores (invariant 6) and every answered write (invariant 7).
#[test]
fn part_e_servers_restart_from_their_snapshots() {
    Campaign::new(this_test!()).seeds(10).reaching(&[LOG_RECOVERED]).run(|trial| {
        let servers = 3;
        let clients = 2;
        run::<Node>(trial, roles(servers, clients), |cluster| {
            run_past_compaction(cluster, &cluster.clients.clone());

            for commands in 1..=4 {
                cluster.crash_and_restart(&cluster.servers.clone());
                cluster.must_answer_all(commands);
            }

            cluster.must_converge();
        })
    });
}

/// A follower is partitioned until the others have compacted the slots that it lacks, so only a snapshot can
/// bring it up to date.
#[test]
fn part_e_lagging_server_catches_up_from_a_snapshot() {
    Campaign::new(this_test!()).seeds(20).reaching(&[SNAPSHOT_INSTALLED]).run(|trial| {
        let servers = 3;
        let clients = 1;
        run::<Node>(trial, roles(servers, clients), |cluster| {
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

/// A deposed leader has undecided values in slots that its successor has decided and compacted. After the
/// partition, it must end up with the same store as the others (invariant 6).
#[test]
fn part_e_snapshot_replaces_undecided_values() {
    Campaign::new(this_test!()).seeds(40).run(|trial| {
        let servers = 3;
        let clients = 8;
        run::<Node>(trial, roles(servers, clients).snapshot_every(2), |cluster| {
            cluster.must_answer_all(1);

            // The old leader keeps 7 clients, so its log grows longer than the snapshot that it will need.
            let leader = cluster.must_have_leader();
            let clients = cluster.clients.clone();
            let partition = cluster.partition(&[&[leader], &clients[1..]].concat());
            let commands = 3 + (trial.seed % 5) as u32;
            cluster.must_answer(&clients[..1], commands);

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

/// Clients retry commands whose slots have been compacted, after all servers have restarted. Only the
/// sessions in the snapshot can keep an `Append` from taking effect twice (invariant 7).
#[test]
fn part_e_duplicates_are_detected_after_compaction() {
    Campaign::new(this_test!()).seeds(15).run(|trial| {
        let servers = 3;
        let clients = 3;
        run::<Node>(trial, roles(servers, clients), |cluster| {
            cluster.must_answer_all(3);

            // Two clients miss their responses, and retry only after their commands have been compacted.
            let clients = cluster.clients.clone();
            let lost_responses =
                cluster.sim.begin(Fault::OneWay { from: Vec::new(), to: cluster.names(&clients[1..]) });
            cluster.sim.run_for(Duration::from_millis(50));
            let pauses = [cluster.pause(clients[1]), cluster.pause(clients[2])];

            run_past_compaction(cluster, &clients[..1]);
            cluster.crash_and_restart(&cluster.servers.clone());

            cluster.sim.end(lost_responses);
            cluster.end_all(pauses);
            cluster.must_answer_all(5);
        })
    });
}

/// With a snapshot every 2 slots, followers miss messages and the leader misses acknowledgments, so snapshots
/// arrive late. Installing one must neither undo applied slots (invariant 9) nor discard accepted values (3
/// and 5).
#[test]
fn part_e_late_snapshot_loses_nothing() {
    Campaign::new(this_test!()).seeds(60).reaching(&[SNAPSHOT_INSTALLED]).run(|trial| {
        let servers = 3;
        let clients = 5;
        run::<Node>(trial, roles(servers, clients).snapshot_every(2), |cluster| {
            nemesis::delay_followers(cluster);
            cluster.must_answer_all(2);
            cluster.must_converge();
        })
    });
}

/// Runs storms that combine every fault of the lab with snapshots. Each storm checks the invariants 1 to 9,
/// and that the cluster recovers once the faults stop.
#[test]
fn part_e_survives_storms_with_snapshots() {
    let campaign = Campaign::new(this_test!()).seeds(200).reaching(&[SNAPSHOT_INSTALLED, LOG_RECOVERED]);
    campaign.run(|trial| TestCase::<Lab<Node>>::from_seed(trial.seed).check_safety_and_liveness(trial));

    // In a silent storm the clients crash early, and every server must still apply every decided slot
    // (invariant 11).
    Campaign::new(this_test!()).seeds(300).run(|trial| {
        let roles = Roles::from_seed(trial.seed).workload(Workload::Mixed).with_crashes();
        silent_storm::<Node>(trial, roles.snapshot_every(2))
    });
}

/// Searches schedules with frequent snapshots for a violation of a safety invariant.
#[test]
fn part_e_search_finds_no_violation_with_snapshots() {
    let events = 2_000_000;
    search::<Node>(this_test!(), Scope::Snapshots, events);
}
