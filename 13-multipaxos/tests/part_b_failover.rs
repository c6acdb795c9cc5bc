//! Part B: leader failure and partitions. A server that crashes never restarts, so nothing needs to be stored.
//!
//! `run` checks the specification's invariants 1 to 9 in every run. `must_answer_all(n)` waits until each
//! client has `n` more responses (invariant 10), and `must_converge` until every running server has applied
//! what any of them has (invariant 11). `Roles::from_seed` chooses 3 to 5 servers and 1 to 3 clients.
//! `reaching` and `firing` name the coverage goals and faults that must occur in some run of the reference
//! solution. Your design passes without them. `reaching_often(n, …)` asks for each goal `n` times, summed
//! over all seeds.

use multipaxos::design::Node;
use multipaxos::harness::{run, run_with};
use multipaxos::nemesis;
use multipaxos::rules::{LEADER_CHANGED, VALUE_REPLACED};
use multipaxos::search::{Scope, search};
use multipaxos::setup::{Roles, silent_storm, storm};
use simnet::{Campaign, Chance, Delay, NetworkConditions, this_test};
use std::time::Duration;

/// One leader after another crashes, until only a bare majority is left. That majority must keep answering.
#[test]
fn part_b_survives_the_failure_of_a_minority() {
    Campaign::new(this_test!()).seeds(20).reaching(&[LEADER_CHANGED]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            for _ in 0..cluster.max_failures() {
                cluster.must_answer_all(3);
                let leader = cluster.must_have_leader();
                cluster.crash(leader);
            }

            cluster.must_answer_all(5);
            cluster.must_converge();
        })
    });

    // The leader is partitioned right after a response. The others must apply every slot that it has applied.
    Campaign::new(this_test!()).seeds(20).reaching(&[LEADER_CHANGED]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            let commands = cluster.random.between(1..6) as u32;
            cluster.must_answer_all(commands);

            // The clients are disconnected too, so no later command helps the others to decide the last slots.
            let leader = cluster.must_have_leader();
            let decided = cluster.status(leader).map_or(0, |status| status.applied);
            cluster.partition(&[&cluster.clients[..], &[leader]].concat());

            let majority = cluster.others(leader);
            cluster.must_apply(&majority, decided);
        })
    });
}

/// The leader and the only client are partitioned with too few followers for a majority. The client must get
/// no response until the partition heals.
#[test]
fn part_b_no_write_is_answered_without_a_majority() {
    Campaign::new(this_test!()).seeds(12).run(|trial| {
        let servers = 3 + (trial.seed % 3) as u32;
        let clients = 1;
        run::<Node>(trial, Roles::new(servers, clients), |cluster| {
            // The client has just received its third response, and its fourth command is a Put.
            cluster.must_answer_all(3);
            let leader = cluster.must_have_leader();
            let client = cluster.clients[0];

            // With the leader, this side has half of the servers, rounded down.
            let mut side = cluster.others(leader);
            side.truncate(cluster.servers.len() / 2 - 1);
            side.extend([leader, client]);
            let partition = cluster.partition(&side);

            let before = cluster.answered(client);
            cluster.sim.run_for(Duration::from_secs(2));
            let more = cluster.answered(client) - before;
            let expected =
                format!("no response while only {} are connected", cluster.names(&side).join(", "));
            cluster.expect("a write needs a majority", more == 0, &expected, &format!("responses: {more}"));

            cluster.sim.end(partition);
            cluster.must_answer_all(3);
        })
    });
}

/// The leader and two clients are partitioned in a minority, and the third client is with the majority. That
/// client must get responses, and the minority must catch up after the partition.
#[test]
fn part_b_majority_continues_and_minority_catches_up() {
    Campaign::new(this_test!()).seeds(30).reaching(&[VALUE_REPLACED]).run(|trial| {
        let servers = 3 + (trial.seed % 3) as u32;
        let clients = 3;
        run::<Node>(trial, Roles::new(servers, clients), |cluster| {
            // The partition begins before a read in some runs, and before a write in others.
            let commands = cluster.random.between(1..4) as u32;
            cluster.must_answer_all(commands);
            let leader = cluster.must_have_leader();
            let clients = cluster.clients.clone();

            // With the leader, this side has as many servers as may fail.
            let mut side = cluster.others(leader);
            side.truncate(cluster.max_failures() - 1);
            side.extend([leader, clients[0], clients[1]]);
            let partition = cluster.partition(&side);

            cluster.must_answer(&clients[2..], 10);

            cluster.sim.end(partition);
            cluster.must_answer_all(3);
            cluster.must_converge();
        })
    });
}

/// The network loses and duplicates messages throughout. A straggling message arrives long after it was sent.
#[test]
fn part_b_tolerates_lost_and_duplicated_messages() {
    let loss = Chance::percent(10);
    let duplication = Chance::percent(20);
    let straggling = Chance::percent(5);
    let network = NetworkConditions { loss, duplication, straggling, ..NetworkConditions::default() };
    let sync_time = Delay::NONE;

    Campaign::new(this_test!()).seeds(30).firing(&["drop", "duplicate"]).run(|trial| {
        run_with::<Node>(trial, Roles::from_seed(trial.seed), network, sync_time, |cluster| {
            cluster.must_answer_all(15);
            cluster.must_converge();
        })
    });
}

/// One of three servers misses some commands, and returns just as the leader crashes. The two remaining
/// servers must elect a leader and continue.
#[test]
fn part_b_lagging_server_does_not_prevent_an_election() {
    Campaign::new(this_test!()).seeds(20).run(|trial| {
        let servers = 3;
        let clients = 1 + (trial.seed % 3) as u32;
        run::<Node>(trial, Roles::new(servers, clients), |cluster| {
            cluster.must_answer_all(2);
            let leader = cluster.must_have_leader();
            let lagging = cluster.others(leader)[0];

            // With a fast clock, the server that lacks the latest values is always the first to time out.
            let speed_percent = 200;
            cluster.set_clock_speed(lagging, speed_percent);
            let partition = cluster.partition(&[lagging]);
            let missed = cluster.random.between(2..12) as u32;
            cluster.must_answer_all(missed);

            cluster.crash(leader);
            cluster.sim.end(partition);

            cluster.must_answer_all(3);
            cluster.must_converge();
        })
    });
}

/// Three schedules try to give one epoch two leaders (invariant 1), or a leader without a majority (invariant
/// 2).
#[test]
fn part_b_contested_elections_have_one_winner() {
    // Several servers run for election at once, and their messages are delayed or repeated.
    Campaign::new(this_test!()).seeds(60).firing(&["pause", "replay"]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            nemesis::contest_elections(cluster);
            cluster.must_answer_all(2);
        })
    });

    // The votes for the first candidate arrive only when it has moved on to a later epoch.
    Campaign::new(this_test!())
        .seeds(20)
        .firing(&["late"])
        .run(|trial| run::<Node>(trial, Roles::from_seed(trial.seed), nemesis::delay_votes));

    // The largest possible minority is disconnected while messages are duplicated. It elects a leader if a
    // candidate counts votes instead of voters.
    let network = NetworkConditions { duplication: Chance::percent(20), ..NetworkConditions::default() };
    let sync_time = Delay::NONE;
    Campaign::new(this_test!()).seeds(12).firing(&["duplicate"]).run(|trial| {
        let servers = 4 + (trial.seed % 4) as u32;
        let clients = 1;
        let roles = Roles::new(servers, clients).requests(3);
        run_with::<Node>(trial, roles, network, sync_time, nemesis::isolate_followers)
    });
}

/// Leaders are replaced while they have undecided values. All servers must still decide the same value for a
/// slot (invariant 4), and a majority must hold it (invariant 5).
#[test]
fn part_b_decisions_survive_a_series_of_leaders() {
    // Up to 8 successive leaders are removed, which leaves values of different epochs in one slot.
    Campaign::new(this_test!()).seeds(150).reaching_often(20, &[VALUE_REPLACED]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            nemesis::depose_leaders(cluster);
            cluster.must_answer_all(2);
            cluster.must_converge();
        })
    });

    // A leader is deposed and elected again, and then receives acknowledgments from its earlier epoch.
    Campaign::new(this_test!()).seeds(60).firing(&["late"]).run(|trial| {
        let servers = 5;
        let clients = 3 + (trial.seed % 4) as u32;
        run::<Node>(trial, Roles::new(servers, clients), nemesis::reelect_leader)
    });
}

/// Runs storms of network faults, pauses and wrong clocks. Each storm checks the invariants 1 to 9, and that
/// the cluster recovers once the faults stop.
#[test]
fn part_b_survives_storms() {
    let campaign = Campaign::new(this_test!()).seeds(200).firing(&["partition", "pause", "clock", "late"]);
    campaign
        .reaching(&[LEADER_CHANGED, VALUE_REPLACED])
        .run(|trial| storm::<Node>(trial, Roles::from_seed(trial.seed)));

    // In a silent storm the clients crash early, and every server must still apply every decided slot
    // (invariant 11).
    Campaign::new(this_test!())
        .seeds(150)
        .run(|trial| silent_storm::<Node>(trial, Roles::from_seed(trial.seed)));
}

/// Searches schedules of network faults and late timers for a violation of a safety invariant.
#[test]
fn part_b_search_finds_no_violation() {
    let events = 1_000_000;
    search::<Node>(this_test!(), Scope::Network, events);
}
