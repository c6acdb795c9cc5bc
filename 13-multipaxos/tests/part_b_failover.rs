//! Part B: leader failure and partitions. A server that crashes never restarts, so nothing needs to be stored.

use multipaxos::design::Node;
use multipaxos::harness::{run, run_with};
use multipaxos::nemesis;
use multipaxos::rules::{LEADER_CHANGED, VALUE_REPLACED};
use multipaxos::search::{Scope, search};
use multipaxos::setup::{Roles, silent_storm, storm};
use simnet::{Campaign, Chance, Delay, NetworkConditions, this_test};
use std::time::Duration;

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

#[test]
fn part_b_no_write_is_answered_without_a_majority() {
    Campaign::new(this_test!()).seeds(12).run(|trial| {
        run::<Node>(trial, Roles::new(3 + (trial.seed % 3) as u32, 1), |cluster| {
            // The client has just received its third response, and its fourth command is a Put.
            cluster.must_answer_all(3);
            let leader = cluster.must_have_leader();
            let client = cluster.clients[0];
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

#[test]
fn part_b_majority_continues_and_minority_catches_up() {
    Campaign::new(this_test!()).seeds(30).reaching(&[VALUE_REPLACED]).run(|trial| {
        run::<Node>(trial, Roles::new(3 + (trial.seed % 3) as u32, 3), |cluster| {
            // The partition begins before a read in some runs, and before a write in others.
            let commands = cluster.random.between(1..4) as u32;
            cluster.must_answer_all(commands);
            let leader = cluster.must_have_leader();
            let clients = cluster.clients.clone();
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

#[test]
fn part_b_tolerates_lost_and_duplicated_messages() {
    let loss = Chance::percent(10);
    let duplication = Chance::percent(20);
    let straggling = Chance::percent(5);
    let network = NetworkConditions { loss, duplication, straggling, ..NetworkConditions::default() };
    Campaign::new(this_test!()).seeds(30).firing(&["drop", "duplicate"]).run(|trial| {
        run_with::<Node>(trial, Roles::from_seed(trial.seed), network, Delay::NONE, |cluster| {
            cluster.must_answer_all(15);
            cluster.must_converge();
        })
    });
}

#[test]
fn part_b_lagging_server_does_not_prevent_an_election() {
    Campaign::new(this_test!()).seeds(20).run(|trial| {
        run::<Node>(trial, Roles::new(3, 1 + (trial.seed % 3) as u32), |cluster| {
            cluster.must_answer_all(2);
            let leader = cluster.must_have_leader();
            let lagging = cluster.others(leader)[0];
            // With a fast clock, the server that lacks the latest values is always the first to time out.
            cluster.set_clock_speed(lagging, 200);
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

#[test]
fn part_b_contested_elections_have_one_winner() {
    Campaign::new(this_test!()).seeds(60).firing(&["pause", "replay"]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            nemesis::contest_elections(cluster);
            cluster.must_answer_all(2);
        })
    });
    Campaign::new(this_test!())
        .seeds(20)
        .firing(&["late"])
        .run(|trial| run::<Node>(trial, Roles::from_seed(trial.seed), nemesis::delay_votes));
    let network = NetworkConditions { duplication: Chance::percent(20), ..NetworkConditions::default() };
    Campaign::new(this_test!()).seeds(12).firing(&["duplicate"]).run(|trial| {
        let roles = Roles::new(4 + (trial.seed % 4) as u32, 1).requests(3);
        run_with::<Node>(trial, roles, network, Delay::NONE, nemesis::isolate_followers)
    });
}

#[test]
fn part_b_decisions_survive_a_series_of_leaders() {
    Campaign::new(this_test!()).seeds(150).reaching_often(20, &[VALUE_REPLACED]).run(|trial| {
        run::<Node>(trial, Roles::from_seed(trial.seed), |cluster| {
            nemesis::depose_leaders(cluster);
            cluster.must_answer_all(2);
            cluster.must_converge();
        })
    });
    Campaign::new(this_test!())
        .seeds(60)
        .firing(&["late"])
        .run(|trial| run::<Node>(trial, Roles::new(5, 3 + (trial.seed % 4) as u32), nemesis::reelect_leader));
}

#[test]
fn part_b_survives_storms() {
    let campaign = Campaign::new(this_test!()).seeds(200).firing(&["partition", "pause", "clock", "late"]);
    campaign
        .reaching(&[LEADER_CHANGED, VALUE_REPLACED])
        .run(|trial| storm::<Node>(trial, Roles::from_seed(trial.seed)));
    Campaign::new(this_test!())
        .seeds(150)
        .run(|trial| silent_storm::<Node>(trial, Roles::from_seed(trial.seed)));
}

#[test]
fn part_b_search_finds_no_violation() {
    search::<Node>(this_test!(), Scope::Network, 1_000_000);
}
