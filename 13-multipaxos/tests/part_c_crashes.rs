//! Part C: crashes and durability. A server restarts with only what it has synced.
//!
//! `run` checks the specification's invariants 1 to 9 in every run. `must_answer_all(n)` waits until each
//! client has `n` more responses (invariant 10), and `must_converge` until every running server has applied
//! what any of them has (invariant 11). `Roles::from_seed` chooses 3 to 5 servers and 1 to 3 clients.
//! `reaching` and `firing` name the coverage goals and faults that must occur in some run of the reference
//! solution. Your design passes without them.
//!
//! `with_crashes` lets storms and randomly chosen attacks crash servers. A nemesis that a test calls in order
//! to crash servers does so with or without it.

mod schedules;

use multipaxos::design::Node;
use multipaxos::harness::{run, run_with};
use multipaxos::nemesis;
use multipaxos::rules::{LEADER_CHANGED, LOG_RECOVERED};
use multipaxos::search::{Scope, search};
use multipaxos::setup::{Roles, silent_storm, storm};
use simnet::{Campaign, Delay, NetworkConditions, this_test};
use std::time::Duration;

/// Syncs that take about as long as messages, so that a crash often interrupts one.
const SLOW_SYNC: Delay = Delay::Uniform { min_us: 1_000, max_us: 15_000 };

/// Each server in turn is down for 3 commands of every client, and must catch up after its restart.
#[test]
fn part_c_servers_restart_one_at_a_time() {
    Campaign::new(this_test!()).seeds(15).reaching(&[LOG_RECOVERED]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            cluster.must_answer_all(3);

            for server in cluster.servers.clone() {
                let crash = cluster.crash(server);
                cluster.must_answer_all(3);

                // Ending a crash restarts the server.
                cluster.sim.end(crash);
                cluster.must_converge();
            }
        })
    });
}

/// All servers crash at once right after a response, 3 times in a row. A majority must still hold every
/// decided value (invariant 5), and later reads must return the answered writes (invariant 7).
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

    // The servers must recover a log of 450 commands, which may be more than a design handles in one batch.
    Campaign::new(this_test!()).seeds(1).reaching(&[LOG_RECOVERED]).run(|trial| {
        let servers = 3;
        let clients = 3;
        let commands_per_client = 150;
        run::<Node>(trial, Roles::new(servers, clients), |cluster| {
            cluster.must_answer_all(commands_per_client);

            cluster.crash_and_restart(&cluster.servers.clone());
            cluster.must_have_leader();
        })
    });

    // A new leader fills a gap with a no-op, and then the power fails. The no-op must be as durable as a command
    // (invariant 5), because the old leader still has another value for that slot.
    Campaign::new(this_test!()).seeds(12).reaching(&[LEADER_CHANGED]).run(|trial| {
        let servers = 3;
        let clients = 2;
        run::<Node>(trial, Roles::new(servers, clients), |cluster| {
            cluster.must_answer_all(3);
            let old_leader = cluster.must_have_leader();
            let followers = cluster.others(old_leader);
            schedules::leave_gap(cluster, old_leader, &followers);
            let crash = cluster.crash(old_leader);

            // The clients are paused, because the sync of a later command would also cover the no-op.
            let pauses = [cluster.pause(cluster.clients[0]), cluster.pause(cluster.clients[1])];
            cluster.must_have_leader();
            let time_to_decide = Duration::from_millis(100);
            cluster.sim.run_for(time_to_decide);

            cluster.crash_and_restart(&followers);
            cluster.sim.end(crash);
            cluster.end_all(pauses);
            cluster.must_answer_all(1);
        })
    });
}

/// Servers restart after they have joined an epoch. If they forget it, the epoch loses its majority
/// (invariant 2), or gets a second leader (invariant 1).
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

    // The first candidate's requests arrive only after a rival has won and all other servers have restarted.
    Campaign::new(this_test!()).seeds(50).firing(&["crash", "late"]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            nemesis::delay_candidate(cluster);
            cluster.must_answer_all(1);
        })
    });

    // A server joins an epoch only by accepting a value, restarts, and then gets the previous leader's
    // proposals.
    Campaign::new(this_test!()).seeds(24).firing(&["crash", "late"]).run(|trial| {
        let servers = 5 + (trial.seed % 3) as u32;
        let clients = 2 + (trial.seed % 4) as u32;
        let roles = Roles::new(servers, clients);
        run::<Node>(trial, roles, nemesis::delay_proposal)
    });
}

/// Servers crash right after an election, a decision or a response, or partway through a handler
/// (`crash_amid`). The invariants 2 and 5 must hold with what they have synced.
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

    // A server crashes while it changes its log to catch up, and keeps only some of its unsynced writes.
    Campaign::new(this_test!()).seeds(80).firing(&["disk_torn"]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            nemesis::crash_during_repair(cluster);
            cluster.must_answer_all(2);
            cluster.must_converge();
        })
    });
}

/// Runs storms in which servers also crash and restart. Each storm checks the invariants 1 to 9, and that the
/// cluster recovers once the faults stop.
#[test]
fn part_c_survives_storms_with_crashes() {
    let campaign =
        Campaign::new(this_test!()).seeds(150).firing(&["crash", "crash_amid", "disk_full", "partition"]);
    campaign
        .reaching(&[LEADER_CHANGED, LOG_RECOVERED])
        .run(|trial| storm::<Node>(trial, Roles::from_seed(trial.seed).with_crashes()));

    // In a silent storm the clients crash early, and every server must still apply every decided slot
    // (invariant 11).
    Campaign::new(this_test!())
        .seeds(150)
        .run(|trial| silent_storm::<Node>(trial, Roles::from_seed(trial.seed).with_crashes()));
}

/// Searches schedules that include crashes and restarts for a violation of a safety invariant.
#[test]
fn part_c_search_finds_no_violation_with_crashes() {
    let events = 1_500_000;
    search::<Node>(this_test!(), Scope::Crashes, events);
}
