//! Part C: broadcast by gossip.

mod harness;

use channels::gossip::rounds;
use channels::message::{Call, Event, Id, Message};
use channels::rules::coverage_goal;
use channels::setup::{self, Roles};
use channels::user::Output;
use harness::*;
use simnet::delay::Micros;
use simnet::lab::TestCase;
use simnet::random::{Chance, Purpose};
use simnet::rule::expect_that;
use simnet::{Campaign, NetworkConditions, Random, this_test};
use std::time::Duration;

fn id(number: u64) -> Id {
    Id { node: OTHER, life: 5, number }
}

fn rumor(number: u64) -> Message {
    Message::Rumor { id: id(number), channel: "news".to_string(), body: "hello".into() }
}

/// Counts the messages in `sent` that announce the broadcast `number`.
fn announced(sent: &[Message], number: u64) -> usize {
    sent.iter().filter(|message| matches!(message, Message::Heard(ids) if ids.contains(&id(number)))).count()
}

#[test]
fn part_c_broadcast_is_delivered_once_despite_duplicates() {
    let mut node = TestNode::new();
    // The broadcasts arrive out of order, and each arrives twice.
    for number in [1, 0, 1, 2, 0, 2] {
        node.receive(rumor(number));
    }
    let heard: Vec<u64> = node
        .events()
        .into_iter()
        .filter_map(|event| match event {
            Event::Broadcast { id, .. } => Some(id.number),
            _ => None,
        })
        .collect();
    expect_value(
        "each broadcast is delivered once, in order of arrival",
        "broadcast numbers",
        vec![1, 0, 2],
        heard,
    );
    // The set is private, so this looks for it in the node's debug output.
    let state = format!("{:?}", node.node());
    let above = state.split("above: ").nth(1).and_then(|rest| rest.split_inclusive('}').next());
    expect_value("`above` holds only numbers that follow a gap", "above:", Some("{}"), above);
    for other in [Id { life: 6, ..id(0) }, Id { life: 4, ..id(0) }, Id { node: ME, ..id(0) }] {
        for is_new in [true, false] {
            node.receive(Message::Rumor { id: other, channel: "news".to_string(), body: "hello".into() });
            let is_delivered = node.events().iter().any(|event| matches!(event, Event::Broadcast { .. }));
            let rule =
                format!("each incarnation of each node has its own numbers, so {other:?} is delivered once");
            expect_value(rule, "delivered:", is_new, is_delivered);
        }
    }
}

#[test]
fn part_c_node_asks_only_for_broadcasts_that_it_does_not_know() {
    let mut node = TestNode::new();
    node.receive(rumor(1));
    node.sent();
    let sent = node.receive(Message::Heard(vec![id(0), id(1), id(2)]));
    expect_that(
        "a node requests only the broadcasts that it lacks",
        "Want with the numbers 0 and 2",
        sent.contains(&Message::Want(vec![id(0), id(2)])),
        &sent,
    );
}

#[test]
fn part_c_node_announces_a_broadcast_for_the_configured_rounds() {
    let mut node = TestNode::new();
    node.call(Call::Broadcast { channel: "news".to_string(), body: "hello".into() });
    node.wait(Duration::from_secs(10));
    let announcements = node.sent().iter().filter(|message| matches!(message, Message::Heard(_))).count();
    expect_value(
        "a broadcast is announced `rounds(nodes)` times, including the first",
        "announcements:",
        rounds(2) as usize,
        announcements,
    );

    // The second rumor arrives between two rounds of the first, and the third after both have ended.
    let mut sent = Vec::new();
    for (number, pause_ms) in [(0, 120), (1, 1_000), (2, 1_000)] {
        sent.extend(node.receive(rumor(number)));
        node.wait(Duration::from_millis(pause_ms));
        sent.extend(node.sent());
        if number == 0 {
            expect_value(
                "a round takes `pace.round` (100 ms)",
                "announcements after 150 ms:",
                2,
                announced(&sent, 0),
            );
        }
    }
    let counts = [0, 1, 2].map(|number| announced(&sent, number));
    expect_value("each rumor has its own rounds", "announcements:", [rounds(2) as usize; 3], counts);
    let rule = "a rumor without rounds is removed, so a request for it gets no reply";
    expect_value(rule, "sent", vec![], node.receive(Message::Want(vec![id(0), id(1), id(2)])));
}

#[test]
fn part_c_a_hundred_nodes_hear_a_broadcast_in_a_few_rounds() {
    // The limit is twice the 7 rounds that a broadcast would need to reach 100 nodes if it doubled its reach
    // in each round.
    const ROUNDS: u32 = 14;
    setup::run(&Campaign::new(this_test!()).seeds(5), &|trial| {
        let roles = Roles { nodes: 100, senders: 0, receivers: 0, broadcasts: 1, ..Roles::default() };
        let round = Duration::from(roles.round);
        let mut test_case = TestCase::fault_free(roles);
        test_case.storm.weather =
            NetworkConditions { loss: Chance::percent(20), ..NetworkConditions::default() };
        let mut sim = test_case.begin(trial);
        let heard = |sim: &simnet::Sim<_>| {
            sim.outputs().iter().filter(|timed| matches!(timed.output, Output::Heard(_))).count()
        };
        assert!(
            sim.run_until(Duration::from_secs(30), |sim| heard(sim) > 0),
            "the first node must start its broadcast within 30 s"
        );
        sim.must_reach(
            "a broadcast reaches all 100 nodes within 14 rounds, despite 20% message loss",
            round * ROUNDS,
            |sim| heard(sim) == 100,
        );
        // Keep running, so that the monitor can catch late duplicates.
        sim.run_for(Duration::from_secs(5));
        let count = |name: &str| sim.tally().by_name().get(name).map_or(0, |count| count.count);
        expect_that(
            "the contents are sent at most twice per node on average",
            "at most 200 Rumor messages",
            count("Rumor") <= 200,
            count("Rumor"),
        );
        sim
    });
}

#[test]
fn part_c_broadcasts_are_heard_once_in_any_storm() {
    let campaign = Campaign::new(this_test!())
        .seeds(200)
        .firing(&["duplicate", "replay"])
        .reaching(&[coverage_goal::HEARD]);
    setup::run(&campaign, &|trial| {
        let roles =
            Roles { senders: 0, receivers: 0, broadcasts: 3, round: Micros(20_000), ..Roles::default() };
        let random = &mut Random::new(trial.seed, Purpose::Swarm);
        // A node that is partitioned during the gossip misses the broadcast, so only safety is checked.
        TestCase::in_a_storm(roles, Duration::from_secs(2), random).check_safety(trial)
    });
}
