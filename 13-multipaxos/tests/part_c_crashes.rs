//! Part C: crashes and durability. A server restarts with only what it has synced.

use multipaxos::design::Node;
use multipaxos::harness::{run, run_with};
use multipaxos::nemesis;
use multipaxos::rules::{LEADER_CHANGED, LOG_RECOVERED};
use multipaxos::search::{Scope, search};
use multipaxos::setup::{Roles, silent_storm, storm};
use simnet::{Campaign, Delay, NetworkConditions, this_test};

/// Syncs that take about as long as messages, so that a crash often interrupts one.
const SLOW_SYNC: Delay = Delay::Uniform { min_us: 1_000, max_us: 15_000 };

#[test]
fn part_c_servers_restart_one_at_a_time() {
    Campaign::new(this_test!()).seeds(15).reaching(&[LOG_RECOVERED]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            cluster.must_answer_all(3);
            for server in cluster.servers.clone() {
                let crash = cluster.crash(server);
                cluster.must_answer_all(3);
                cluster.sim.end(crash);
                cluster.must_converge();
            }
        })
    });
}

#[test]
fn part_c_answered_write_survives_a_power_failure() {
    Campaign::new(this_test!()).seeds(30).reaching(&[LOG_RECOVERED]).run(|trial| {
        run_with::<Node>(
            trial,
            Roles::from_seed(trial.seed),
            NetworkConditions::default(),
            SLOW_SYNC,
            |cluster| {
                for _ in 0..3 {
                    let commands = cluster.random.between(1..5) as u32;
                    cluster.must_answer_all(commands);
                    cluster.crash_and_restart(&cluster.servers.clone());
                }
                cluster.must_answer_all(6);
                cluster.must_converge();
            },
        )
    });
}

#[test]
fn part_c_election_survives_a_crash_of_the_voters() {
    Campaign::new(this_test!()).seeds(30).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            for _ in 0..3 {
                // The voters restart before they receive any message that the new leader sends.
                let leader = cluster.must_have_leader();
                let partition = cluster.partition(&[leader]);
                let voters = cluster.others(leader);
                cluster.crash_and_restart(&voters);
                cluster.must_answer_all(1);
                cluster.sim.end(partition);
                cluster.crash_and_restart(&cluster.servers.clone());
            }
            cluster.must_answer_all(2);
        })
    });
    Campaign::new(this_test!()).seeds(50).firing(&["crash", "late"]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            nemesis::delay_candidate(cluster);
            cluster.must_answer_all(1);
        })
    });
    Campaign::new(this_test!()).seeds(24).firing(&["crash", "late"]).run(|trial| {
        let roles = Roles::new(5 + (trial.seed % 3) as u32, 2 + (trial.seed % 4) as u32);
        run::<Node>(trial, roles, nemesis::delay_proposal)
    });
}

#[test]
fn part_c_survives_crashes_at_the_worst_moments() {
    let campaign =
        Campaign::new(this_test!()).seeds(80).firing(&["crash", "crash_amid", "disk_unsynced_lost"]);
    campaign.run(|trial| {
        let roles = Roles::from_seed(trial.seed).with_crashes();
        run_with::<Node>(trial, roles, NetworkConditions::default(), SLOW_SYNC, |cluster| {
            nemesis::crash_servers(cluster);
            cluster.must_answer_all(3);
            cluster.must_converge();
        })
    });
    Campaign::new(this_test!()).seeds(80).firing(&["disk_torn"]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            nemesis::crash_during_repair(cluster);
            cluster.must_answer_all(2);
            cluster.must_converge();
        })
    });
}

#[test]
fn part_c_survives_storms_with_crashes() {
    let campaign =
        Campaign::new(this_test!()).seeds(150).firing(&["crash", "crash_amid", "disk_full", "partition"]);
    campaign
        .reaching(&[LEADER_CHANGED, LOG_RECOVERED])
        .run(|trial| storm::<Node>(trial, Roles::from_seed(trial.seed).with_crashes()));
    Campaign::new(this_test!())
        .seeds(150)
        .run(|trial| silent_storm::<Node>(trial, Roles::from_seed(trial.seed).with_crashes()));
}

#[test]
fn part_c_search_finds_no_violation_with_crashes() {
    search::<Node>(this_test!(), Scope::Crashes, 1_500_000);
}
