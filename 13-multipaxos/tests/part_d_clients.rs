//! Part D: exactly-once commands and linearizable reads. Clients share their keys, and append to them.
//!
//! `run` checks the specification's invariants 1 to 9 in every run. `must_answer_all(n)` waits until each
//! client has `n` more responses (invariant 10), and `must_converge` until every running server has applied
//! what any of them has (invariant 11). `Roles::from_seed` chooses 3 to 5 servers and 1 to 3 clients.
//! `reaching` and `firing` name the coverage goals and faults that must occur in some run of the reference
//! solution. Your design passes without them.
//!
//! An `Append` that is executed twice and a stale read both violate linearizability (invariant 7). In a
//! `Fault::OneWay`, an empty list stands for all nodes.
//!
//! `cluster.block` begins a fault like `cluster.sim.begin`, but in half of the cases the blocked messages are
//! delivered when the fault ends.

mod schedules;

use multipaxos::design::Node;
use multipaxos::harness::{Harness, run};
use multipaxos::nemesis;
use multipaxos::rules::LEADER_CHANGED;
use multipaxos::search::{Scope, search};
use multipaxos::setup::{Roles, storm};
use multipaxos::workload::Workload;
use simnet::{Campaign, Fault, RandomSource, this_test};
use std::time::Duration;

/// Drops all messages to the clients for a while, so that they retry commands that have been executed. Calls
/// `meanwhile` before the clients can receive again.
fn lose_responses(cluster: &mut Harness<'_, Node>, meanwhile: impl Fn(&mut Harness<'_, Node>)) {
    for _ in 0..3 {
        cluster.must_answer_all(3);
        let fault =
            cluster.sim.begin(Fault::OneWay { from: Vec::new(), to: cluster.names(&cluster.clients) });
        cluster.sim.run_for(Duration::from_millis(300));
        meanwhile(cluster);
        cluster.sim.end(fault);
    }
    cluster.must_answer_all(5);
}

/// The responses are lost for a while, so the clients retry commands that have been executed. Each `Append`
/// must still take effect once.
#[test]
fn part_d_retried_command_is_executed_once() {
    Campaign::new(this_test!()).seeds(15).run(|trial| {
        let roles = Roles::from_seed(trial.seed).workload(Workload::Mixed);
        run::<Node>(trial, roles, |cluster| lose_responses(cluster, |_| {}))
    });

    // The servers must keep the sessions of many clients. More keys keep the history quick to check.
    Campaign::new(this_test!()).seeds(2).run(|trial| {
        let servers = 3;
        let clients = 20;
        let mut roles = Roles::new(servers, clients).workload(Workload::Mixed);
        roles.keys = 40;
        run::<Node>(trial, roles, |cluster| lose_responses(cluster, |_| {}))
    });

    // Old requests arrive again, after their clients have completed later commands.
    Campaign::new(this_test!()).seeds(15).firing(&["replay"]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed).workload(Workload::Mixed), |cluster| {
            nemesis::replay_old_messages(cluster);
            cluster.must_answer_all(5);
        })
    });
}

/// The clients retry while their commands are undecided, so the leader may put one command into several
/// slots. It must still take effect once.
#[test]
fn part_d_command_that_is_retried_before_its_decision_is_executed_once() {
    Campaign::new(this_test!()).seeds(15).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed).workload(Workload::Mixed), |cluster| {
            for _ in 0..3 {
                cluster.must_answer_all(3);

                // The leader receives the clients' retries, but no acknowledgment from a follower.
                let leader = cluster.must_have_leader();
                let followers = cluster.others(leader);
                let fault = cluster
                    .block(Fault::OneWay { from: cluster.names(&followers), to: cluster.names(&[leader]) });
                cluster.sim.run_for(Duration::from_secs(1));
                cluster.sim.end(fault);
            }

            cluster.must_answer_all(5);
        })
    });

    // A second copy of a command is decided after its client's next command, an `Append`. Skipping that copy
    // must leave the session unchanged, or a retry of the `Append` is executed again.
    Campaign::new(this_test!()).seeds(3).reaching(&[LEADER_CHANGED]).run(|trial| {
        let servers = 3;
        let clients = 4;
        let mut roles = Roles::new(servers, clients).workload(Workload::Mixed);
        roles.workload_seed = trial.seed;
        // With many keys, another client's `Put` is unlikely to hide a repeated `Append`.
        roles.keys = 40;
        run::<Node>(trial, roles, |cluster| {
            cluster.must_answer_all(1);
            schedules::revive_old_command(cluster, &roles);
            cluster.must_answer_all(1);
        })
    });
}

/// All servers restart between the execution of a command and its retry, so they must recover the sessions.
#[test]
fn part_d_duplicates_are_detected_after_all_servers_restart() {
    Campaign::new(this_test!()).seeds(20).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed).workload(Workload::Mixed), |cluster| {
            lose_responses(cluster, |cluster| cluster.crash_and_restart(&cluster.servers.clone()));
        })
    });
}

/// One client only reads a key, and another only writes it. A partitioned leader must not answer the reader
/// from its own store after its successor has completed writes.
#[test]
fn part_d_partitioned_leader_serves_no_stale_read() {
    Campaign::new(this_test!()).seeds(15).run(|trial| {
        let servers = 3 + (trial.seed % 3) as u32;
        let clients = 2;
        run::<Node>(trial, Roles::new(servers, clients).workload(Workload::OneReader), |cluster| {
            cluster.must_answer_all(3);
            let leader = cluster.must_have_leader();
            let reader = cluster.clients[0];
            let writer = cluster.clients[1];

            // The leader keeps the reader, and any number of followers that is short of a majority.
            let mut side = cluster.others(leader);
            side.truncate(cluster.random.below(cluster.max_failures() as u64) as usize);
            side.extend([leader, reader]);
            // With a slow clock, the leader does not notice in time that it has lost its majority.
            let speed_percent = 20;
            let faults = [cluster.set_clock_speed(leader, speed_percent), cluster.partition(&side)];

            cluster.must_answer(&[writer], 10);
            cluster.end_all(faults);
            cluster.must_answer_all(2);
        })
    });

    // A read reaches a new leader right after its election, when it may not have applied the latest write.
    Campaign::new(this_test!()).seeds(20).reaching(&[LEADER_CHANGED]).run(|trial| {
        let servers = 3 + (trial.seed % 3) as u32;
        let clients = 2 + (trial.seed % 2) as u32;
        let roles = Roles::new(servers, clients);
        run::<Node>(trial, roles.workload(Workload::OneReader), |cluster| {
            for _ in 0..3 {
                cluster.must_answer_all(2);
                nemesis::read_from_new_leader(cluster);
            }
        })
    });

    // The followers' confirmations for one read reach the old leader only after its successor has completed a
    // write, and a second read has arrived.
    Campaign::new(this_test!()).seeds(15).reaching(&[LEADER_CHANGED]).run(|trial| {
        let servers = 3 + (trial.seed % 3) as u32;
        let clients = 3;
        run::<Node>(trial, Roles::new(servers, clients).workload(Workload::OneWriter), |cluster| {
            cluster.must_answer_all(3);
            nemesis::delay_confirmations(cluster);
            cluster.must_answer_all(2);
        })
    });
}

/// The leader and a reader are partitioned and paused, while a new leader completes 3 writes. When they
/// resume, the old leader must not answer the reader from its own store.
#[test]
fn part_d_paused_leader_serves_no_stale_read() {
    Campaign::new(this_test!()).seeds(15).run(|trial| {
        let servers = 3 + (trial.seed % 3) as u32;
        let clients = 2;
        let roles = Roles::new(servers, clients).workload(Workload::OneReader);
        run::<Node>(trial, roles, |cluster| {
            cluster.must_answer_all(3);
            let leader = cluster.must_have_leader();
            let reader = cluster.clients[0];
            let writer = cluster.clients[1];

            let partition = cluster.partition(&[leader, reader]);
            let pauses = [cluster.pause(leader), cluster.pause(reader)];
            cluster.must_answer(&[writer], 3);

            cluster.end_all(pauses);
            cluster.sim.run_for(Duration::from_millis(300));

            cluster.sim.end(partition);
            cluster.must_answer_all(2);
        })
    });
}

/// Runs storms with crashes, in which the clients get, put and append on the same keys. Each storm checks
/// that their history is linearizable (invariant 7).
#[test]
fn part_d_history_is_linearizable_in_storms() {
    Campaign::new(this_test!()).seeds(150).reaching(&[LEADER_CHANGED]).run(|trial| {
        storm::<Node>(trial, Roles::from_seed(trial.seed).workload(Workload::Mixed).with_crashes())
    });
}

/// Searches schedules in which clients share a key for a history that is not linearizable, or for a violation
/// of another safety invariant.
#[test]
fn part_d_search_finds_no_violation_with_shared_keys() {
    let events = 1_500_000;
    search::<Node>(this_test!(), Scope::Clients, events);
}
