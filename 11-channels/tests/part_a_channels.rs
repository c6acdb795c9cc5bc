//! Part A: the registry and load balancing.

mod harness;

use channels::body::Body;
use channels::message::{Call, End, Event, Guarantee, Sending, Spread};
use channels::node::Node;
use channels::registry::{Command, Registry};
use channels::sender::{Sender, Space};
use channels::setup::{self, Roles};
use harness::*;
use simnet::lab::TestCase;
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, DiskOutcome, NodeId, Sim, StateMachine, this_test};
use std::time::Duration;

fn end(node: u32, life: u64) -> End {
    End { node: NodeId(node), life, number: 1 }
}

fn open(registry: &mut Registry, end: End) {
    registry.apply(Command::Open { channel: "jobs".to_string(), end, capacity: 4 });
}

fn receivers(registry: &Registry) -> Vec<End> {
    registry.receivers("jobs").map(|(end, _)| end).collect()
}

#[test]
fn part_a_message_is_text_in_traces_and_bytes_on_the_wire() {
    for body in [Body::from("a job"), Body::from(vec![0, 255])] {
        let json = serde_json::to_string(&body).unwrap();
        expect("a body survives a JSON round trip", &body, &serde_json::from_str(&json).unwrap());
        let bytes = postcard::to_vec(&body).unwrap();
        expect("a body survives a postcard round trip", &body, &postcard::from_bytes(&bytes).unwrap());
        expect_value(
            "a short body is encoded as one length byte and its contents",
            "bytes:",
            1 + body.bytes().len(),
            bytes.len(),
        );
    }
    expect(
        "a text body appears as a string in traces",
        r#""a job""#,
        &serde_json::to_string(&Body::from("a job")).unwrap(),
    );
}

#[test]
fn part_a_registry_keeps_only_a_nodes_latest_incarnation() {
    let mut registry = Registry::default();
    open(&mut registry, end(2, 5));
    open(&mut registry, end(1, 6));
    expect(
        "receivers on different nodes are both registered",
        vec![end(1, 6), end(2, 5)],
        receivers(&registry),
    );
    open(&mut registry, end(2, 9));
    expect(
        "a receiver of a newer incarnation replaces those of older ones",
        vec![end(1, 6), end(2, 9)],
        receivers(&registry),
    );
    open(&mut registry, end(2, 5));
    expect(
        "a delayed `Open` from an older incarnation is ignored",
        vec![end(1, 6), end(2, 9)],
        receivers(&registry),
    );
    registry.apply(Command::Evict { node: NodeId(2), life: 5 });
    expect_value(
        "evicting an older incarnation removes nothing",
        "receivers:",
        2,
        receivers(&registry).len(),
    );
    registry.apply(Command::Evict { node: NodeId(2), life: 9 });
    expect("evicting the current incarnation removes its receiver", vec![end(1, 6)], receivers(&registry));
    let copy = Registry::restore(&registry.snapshot()).unwrap();
    expect("a snapshot preserves the whole registry", registry, copy);

    let mut registry = Registry::default();
    let second = End { number: 2, ..end(1, 5) };
    let logs = End { number: 3, ..end(1, 5) };
    for (channel, end) in [("jobs", end(1, 5)), ("jobs", second), ("logs", logs)] {
        let before = registry.changes();
        registry.apply(Command::Open { channel: channel.to_string(), end, capacity: end.number + 10 });
        let rule = "registering a receiver increases `changes`";
        expect_that(rule, &format!("more than {before}"), registry.changes() > before, registry.changes());
    }
    let rule = "receivers of one incarnation are all kept, each with its capacity";
    expect(rule, vec![(end(1, 5), 11), (second, 12)], registry.receivers("jobs").collect());
    open(&mut registry, end(1, 6));
    expect(
        "a newer incarnation replaces the receivers on all channels",
        None,
        registry.receivers("logs").next(),
    );
    registry.apply(Command::Evict { node: NodeId(1), life: 6 });
    open(&mut registry, end(1, 5));
    expect("the latest incarnation is remembered after its receivers are gone", vec![], receivers(&registry));
}

/// Returns the nodes that are chosen for up to `messages` messages, given each receiver's free space. No
/// receipts arrive meanwhile.
fn chosen(spread: Spread, rooms: &[(End, u32)], messages: usize) -> Vec<u32> {
    let mut sender = Sender::new("jobs".to_string(), Sending { spread, ..Sending::default() });
    let mut open: Vec<(End, Space)> =
        rooms.iter().map(|(end, room)| (*end, Space { room: *room, flying: 0 })).collect();
    let next = |_| {
        let end = sender.choose(&open)?;
        sender.last = Some(end);
        open.iter_mut().find(|(other, _)| *other == end)?.1.flying += 1;
        Some(end.node.0)
    };
    (0..messages).map_while(next).collect()
}

#[test]
fn part_a_round_robin_rotates_and_skips_full_receivers() {
    let rooms = [(end(1, 1), 9), (end(2, 1), 2), (end(3, 1), 9)];
    expect_value(
        "round robin rotates through the receivers that have free space (here: 9, 2 and 9 messages)",
        "chosen nodes",
        vec![1, 2, 3, 1, 2, 3, 1, 3, 1],
        chosen(Spread::RoundRobin, &rooms, 9),
    );
    expect_value(
        "a receiver without free space is never chosen",
        "chosen nodes",
        Vec::<u32>::new(),
        chosen(Spread::RoundRobin, &[(end(1, 1), 0)], 1),
    );
    let second = End { number: 2, ..end(3, 1) };
    let open = [end(1, 1), end(3, 1), second].map(|end| (end, Space { room: 4, flying: 0 }));
    for (last, next) in [(end(2, 1), end(3, 1)), (end(3, 1), second), (end(4, 1), end(1, 1))] {
        let mut sender = Sender::new("jobs".to_string(), Sending::default());
        sender.last = Some(last);
        expect(
            format!("round robin continues after {last:?}, even if that is gone"),
            Some(next),
            sender.choose(&open),
        );
    }
}

#[test]
fn part_a_least_loaded_picks_the_receiver_with_most_free_space() {
    let rooms = [(end(1, 1), 1), (end(2, 1), 4), (end(3, 1), 2)];
    expect_value(
        "the receiver with the most free space is chosen, with ties in round-robin order (here: 1, 4 and 2 messages)",
        "chosen nodes",
        vec![2, 2, 3, 2, 3, 1, 2],
        chosen(Spread::LeastLoaded, &rooms, 9),
    );
}

#[test]
fn part_a_registry_is_reconciled_after_a_false_eviction() {
    let mut node = TestNode::receiving(3);
    node.call(Call::OpenReceiver { receiver: 8, channel: "jobs".to_string(), capacity: 3 });
    expect("a node's second receiver is registered too", vec![Event::Open(8)], node.events());
    node.change(Command::Evict { node: ME, life: node.life });
    node.wait(Duration::from_secs(1));
    expect_value(
        "a node that was evicted by mistake registers its receivers again",
        "registered receivers:",
        2,
        node.node().registry().receivers("jobs").count(),
    );
    let log_length = |node: &TestNode| node.node().member().status().last.index;
    let before = log_length(&node);
    node.wait(Duration::from_secs(10));
    expect_value(
        "nothing is submitted while the registry is correct",
        "log entries:",
        before,
        log_length(&node),
    );

    let registered =
        |node: &TestNode| -> Vec<(End, u32)> { node.node().registry().receivers("jobs").collect() };
    let own = |node: &TestNode, number| End { node: ME, life: node.life, number };
    node.call(Call::CloseReceiver(RECEIVER));
    node.wait(Duration::from_secs(1));
    expect("only the closed receiver is deregistered", vec![(own(&node, 8), 3)], registered(&node));
    node.restart(Call::OpenReceiver { receiver: 8, channel: "jobs".to_string(), capacity: 5 });
    let rule = "a receiver is registered although an earlier incarnation used its number";
    expect(rule, vec![(own(&node, 8), 5)], registered(&node));
    node.restart(sender(1, 1, Guarantee::AtMostOnce));
    expect("a restarted node deregisters its earlier incarnation's receivers", vec![], registered(&node));
}

#[test]
fn part_a_receivers_are_registered_though_the_leader_dies() {
    setup::run(&Campaign::new(this_test!()).seeds(50), &|trial| {
        let roles = Roles { nodes: 5, founders: 5, senders: 0, receivers: 5, ..Roles::default() };
        let test_case = TestCase::fault_free(roles);
        let mut sim = test_case.begin(trial);
        let leader = |sim: &Sim<Node>| {
            sim.nodes().find(|node| sim.process(*node).is_some_and(|node| node.peer().member().leads()))
        };
        sim.run_until(Duration::from_secs(5), |sim| leader(sim).is_some());
        let dead = leader(&sim).expect("five nodes elect a leader");
        sim.crash(dead, DiskOutcome::Keep);
        sim.must_reach(
            "the receivers of the four surviving nodes are registered",
            Duration::from_secs(5),
            |sim| {
                let has_all = |node: NodeId| {
                    sim.process(node).is_none_or(|node| {
                        node.peer().registry().receivers("jobs").filter(|(end, _)| end.node != dead).count()
                            == 4
                    })
                };
                sim.nodes().all(has_all)
            },
        );
        sim
    });
    setup::run(&Campaign::new(this_test!()).seeds(100), &|trial| convergence::silent_storm(trial, 0));
}
