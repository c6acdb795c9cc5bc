//! Part A: agreement without faults. Messages are delayed and reordered, but never lost or duplicated.
//!
//! `run` checks the specification's invariants 1 to 9 in every run. `must_answer_all(n)` waits until each
//! client has `n` more responses (invariant 10), and `must_converge` until every running server has applied
//! what any of them has (invariant 11). `Roles::from_seed` chooses 3 to 5 servers and 1 to 3 clients.

mod schedules;

use multipaxos::design::Node;
use multipaxos::harness::{DEADLINE, Harness, leader, run, run_with, statuses};
use multipaxos::setup::Roles;
use multipaxos::workload::Workload;
use multipaxos::{Command, Response, Store, nemesis, workload};
use schedules::MAX_DELAY;
use simnet::delay::Micros;
use simnet::rule::expect;
use simnet::{Campaign, Delay, Fault, NetworkConditions, this_test};
use std::time::Duration;

/// Delays the leader's proposal of the first client's next command, so that the commands of all other clients
/// overtake it. Every client must be between two commands, for at most `think_time`.
fn overtake_first_command(cluster: &mut Harness<'_, Node>, think_time: Duration) {
    let clients = cluster.clients.clone();
    let first_pause = cluster.pause(clients[0]);
    let other_pauses: Vec<_> = clients[1..].iter().map(|client| cluster.pause(*client)).collect();
    cluster.sim.run_for(think_time);
    let leader = cluster.must_have_leader();
    let followers = cluster.others(leader);

    let delay = Micros(50_000);
    let fault = Fault::Slow { from: cluster.names(&[leader]), to: cluster.names(&followers), by: delay };
    let slow_links = cluster.sim.begin(fault);
    cluster.sim.end(first_pause);
    cluster.sim.run_for(MAX_DELAY);
    cluster.sim.end(slow_links);

    cluster.end_all(other_pauses);
}

#[test]
fn part_a_store_executes_commands() {
    let mut store = Store::default();
    let key = || "k".to_string();
    let rule = "the provided store executes commands";
    expect(rule, Response::NotFound, store.execute(&Command::Get { key: key() }));
    expect(rule, Response::Written, store.execute(&Command::Put { key: key(), value: "a".into() }));
    let appended = store.execute(&Command::Append { key: key(), suffix: "b".into() });
    expect(rule, Response::Value("ab".into()), appended.clone());
    expect(rule, appended, store.execute(&Command::Get { key: key() }));
}

/// A single client submits one `Get`, and must get its response.
#[test]
fn part_a_one_command_is_answered() {
    let servers = 3;
    let clients = 1;
    let roles = Roles::new(servers, clients).workload(Workload::OneReader).requests(1);

    Campaign::new(this_test!())
        .seeds(10)
        .run(|trial| run::<Node>(trial, roles, |cluster| cluster.must_answer_all(1)));
}

/// Each client submits 20 commands. Every server's store must then equal one that has executed all of them.
#[test]
fn part_a_every_server_applies_every_command() {
    let servers = 3;
    let clients = 3;
    let roles = Roles::new(servers, clients).requests(20);

    // The clients use different keys, so the order of their commands does not affect the final store.
    let mut expected = Store::default();
    for client in 1..=roles.clients {
        for number in 1..=roles.requests {
            expected.execute(&workload::command(&roles, client, number));
        }
    }

    Campaign::new(this_test!()).seeds(20).run(|trial| {
        run::<Node>(trial, roles, |cluster| {
            cluster.must_answer_all(roles.requests);
            let rule = "every server's store contains every write, also if no further command arrives";
            cluster
                .sim
                .must_reach(rule, DEADLINE, |sim| statuses(sim).all(|(_, status)| *status.store == expected));
        })
    });

    // The responses are delayed until the clients retry. A client must not take the response to a retry for
    // that of its next command (invariants 7 and 8).
    Campaign::new(this_test!()).seeds(10).firing(&["slow"]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            cluster.must_answer_all(1);
            nemesis::delay_responses(cluster);
            cluster.must_answer_all(3);
        })
    });

    // One client submits more commands than a `u8` can number.
    Campaign::new(this_test!()).seeds(1).run(|trial| {
        let clients = 1;
        let commands = 300;
        run::<Node>(trial, Roles::new(servers, clients), |cluster| cluster.must_answer_all(commands))
    });

    // The last commands of 9 clients wait for one earlier slot. Its decision must let the servers apply all of
    // them, because no further command arrives (invariants 10 and 11).
    Campaign::new(this_test!()).seeds(3).run(|trial| {
        let clients = 10;
        let mut roles = Roles::new(servers, clients).requests(2);
        roles.think_time = Micros(500_000);
        run::<Node>(trial, roles, |cluster| {
            cluster.must_answer_all(1);

            overtake_first_command(cluster, roles.think_time.into());

            cluster.must_answer_all(1);
            cluster.must_converge();
        })
    });
}

/// Clusters of every size answer 10 commands of each client, and all of their servers apply them.
#[test]
fn part_a_works_with_1_to_7_servers() {
    Campaign::new(this_test!()).seeds(21).run(|trial| {
        let servers = 1 + (trial.seed % 7) as u32;
        let clients = 2;
        run::<Node>(trial, Roles::new(servers, clients), |cluster| {
            cluster.must_answer_all(10);
            cluster.must_converge();
        })
    });
}

/// Every message takes exactly 5 ms, so the network never breaks a tie between two candidates.
#[test]
fn part_a_elects_a_leader_when_all_delays_are_equal() {
    let network = NetworkConditions { delay: Delay::Fixed { us: 5_000 }, ..NetworkConditions::default() };
    let sync_time = Delay::NONE;

    Campaign::new(this_test!()).seeds(10).run(|trial| {
        run_with::<Node>(trial, Roles::from_seed(trial.seed), network, sync_time, |cluster| {
            cluster.must_have_leader();
            cluster.must_answer_all(5);
        })
    });
}

/// The server that leads 1 second after the first responses must still lead the same epoch 5 seconds later.
#[test]
fn part_a_leader_is_stable() {
    Campaign::new(this_test!()).seeds(10).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed).requests(40), |cluster| {
            cluster.must_answer_all(1);
            cluster.sim.run_for(Duration::from_secs(1));
            cluster.must_have_leader();
            let first = leader(cluster.sim);

            cluster.sim.run_until(Duration::from_secs(5), |sim| leader(sim) != first);

            let describe = |leader| match leader {
                Some((node, epoch)) => format!("{} leads epoch {epoch}", cluster.name(node)),
                None => "no leader".to_string(),
            };
            let last = leader(cluster.sim);
            let expected = describe(first);
            let got = describe(last);
            cluster.expect("without faults, the leader does not change", last == first, &expected, &got);
        })
    });
}

/// Runs the same cluster twice with one seed, and compares the hashes of the two traces.
#[test]
fn part_a_same_seed_gives_the_same_run() {
    Campaign::new(this_test!()).seeds(5).run(|trial| {
        let servers = 5;
        let clients = 3;
        let roles = Roles::new(servers, clients);
        let first = run::<Node>(trial, roles, |cluster| cluster.must_answer_all(10)).hash();

        run::<Node>(trial, roles, |cluster| {
            cluster.must_answer_all(10);
            let rule = "a design is deterministic";
            let second = cluster.sim.hash();
            let got =
                format!("{second}; next: replace any HashMap, HashSet, system clock or global variable");
            cluster.expect(rule, first == second, &format!("the trace hash {first} again"), &got);
        })
    });
}
