//! Part B: message delivery and flow control.
//!
//! In the tests with a `TestNode`, the test plays a second node. `node.deliver(life, attempt, watermark, text)` sends an
//! attempt from that node to the receiver, and returns the receipt. `receipt(answer, room)` is the expected one, where
//! `room` is the free space in messages.

mod harness;

use channels::message::{Answer, Call, End, Event, Guarantee, Message, Outcome, Spread};
use channels::node::Node;
use channels::setup::{self, Roles};
use channels::user::Output;
use harness::*;
use simnet::delay::Micros;
use simnet::lab::TestCase;
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, NodeId, Sim, Trial, this_test};
use std::collections::BTreeMap;
use std::time::Duration;

/// The incarnation number of the node that the test plays. Its value does not matter.
const OTHER_LIFE: u64 = 5;
/// The watermark of a sender that may still retransmit every attempt, from number 1 on.
const NONE_SETTLED: u64 = 1;
/// The number of the sender that a test opens on the node under test.
const SENDER: u32 = 1;
/// The capacity of that sender, in messages.
const SENDER_CAPACITY: u32 = 2;
const MIB: usize = 1 << 20;

/// Returns how many jobs each node receives in a fault-free run, counted from when all receivers are
/// registered.
fn shares(roles: Roles) -> BTreeMap<NodeId, u32> {
    let receivers = roles.receivers as usize;
    let test_case = TestCase::fault_free(roles);
    let seed = 1;
    let records_trace = false;
    let mut sim = test_case.begin(&Trial::new(seed, records_trace));

    let registered =
        |sim: &Sim<Node>| sim.process(NodeId(0)).map(|node| node.peer().registry().receivers("jobs").count());
    sim.run_until(Duration::from_secs(5), |sim| registered(sim) == Some(receivers));

    let before = sim.outputs().len();
    expect_that(
        "every job gets an outcome",
        "within 10 s",
        test_case.run(&mut sim),
        format_args!("{}", sim.stall_report()),
    );

    let mut shares = BTreeMap::new();
    for timed in sim.outputs()[before..].iter().filter(|timed| matches!(timed.output, Output::Received(_))) {
        *shares.entry(timed.node).or_default() += 1;
    }
    shares
}

/// Returns the parameters for one sender and four receivers. The sender sends one job per millisecond, and a job takes
/// one millisecond, so the receivers have time to spare.
fn busy(spread: Spread) -> Roles {
    let every = Micros(1_000);
    let roles = Roles { nodes: 5, founders: 5, receivers: 4, jobs: 1_000, buffer: 16, ..Roles::default() };
    Roles { every, takes: every, spread, ..roles }
}

#[test]
fn part_b_equal_receivers_get_equal_shares() {
    // Four equally fast receivers share 1,000 jobs in turn.
    let shares = shares(busy(Spread::RoundRobin));

    let most = shares.values().max();
    let least = shares.values().min();
    let is_fair = shares.len() == 4 && most.map(|most| most * 10) <= least.map(|least| least * 11);
    expect_that(
        "with round robin, the largest share is at most 1.1 times the smallest",
        "about 250 jobs for each of 4 nodes",
        is_fair,
        &shares,
    );
}

#[test]
fn part_b_receiver_that_was_busy_once_gets_messages_again() {
    // Each receiver reports less free space after its first job. A sender that relied on that report forever would
    // avoid the receiver from then on.
    let shares = shares(busy(Spread::LeastLoaded));

    let is_used = shares.len() == 4 && shares.values().all(|share| *share >= 100);
    expect_that(
        "with the least-loaded policy, equally fast receivers all get work",
        "at least 100 of 1,000 jobs for each of 4 nodes",
        is_used,
        &shares,
    );
}

#[test]
fn part_b_messages_reach_receivers_on_the_leader_on_followers_and_on_the_sender() {
    // Each of the three nodes both sends and receives, and one of them is the Raft leader.
    let roles = Roles {
        senders: 3,
        receivers: 3,
        jobs: 20,
        every: Micros(10_000),
        takes: Micros(0),
        ..Roles::default()
    };
    let campaign = Campaign::new(this_test!()).seeds(20);
    setup::run(&campaign, &|trial| {
        let test_case = TestCase::fault_free(roles.clone());
        let mut sim = test_case.begin(trial);
        let leads = |sim: &Sim<Node>| {
            sim.nodes().any(|node| sim.process(node).is_some_and(|node: &Node| node.peer().member().leads()))
        };
        sim.run_until(Duration::from_secs(5), leads);

        // Each of the 3 senders sends 20 jobs.
        sim.must_reach(
            "all 60 jobs get an outcome within 1 s of the first election",
            Duration::from_secs(1),
            test_case.when_done(),
        );
        let nodes = sim.nodes().filter(|node| {
            sim.outputs()
                .iter()
                .any(|timed| timed.node == *node && matches!(timed.output, Output::Received(_)))
        });
        expect_value("every node receives some jobs", "receiving nodes:", 3, nodes.count());
        sim
    });
}

#[test]
fn part_b_full_buffer_refuses_and_later_sends_a_window_update() {
    // Attempts 1, 2 and 3 arrive at a buffer for 2 messages.
    let mut node = TestNode::receiving(2);
    expect(
        "a receipt reports the remaining free space",
        receipt(Answer::Taken, 1),
        node.deliver(OTHER_LIFE, 1, NONE_SETTLED, "a"),
    );
    expect(
        "the message that fills the buffer is accepted",
        receipt(Answer::Taken, 0),
        node.deliver(OTHER_LIFE, 2, NONE_SETTLED, "b"),
    );
    expect(
        "an attempt that does not fit is refused",
        receipt(Answer::Full, 0),
        node.deliver(OTHER_LIFE, 3, NONE_SETTLED, "c"),
    );
    expect(
        "only the accepted messages are offered to the user",
        vec!["a".to_string(), "b".to_string()],
        node.received(),
    );

    // The user takes one message, so the refused one fits when it returns as attempt 4.
    node.call(Call::Took { receiver: RECEIVER, count: 1 });
    let end = End { node: ME, life: node.life, number: RECEIVER };
    let sent = node.sent();
    let has_room = sent.contains(&Message::Room { end, room: 1 });
    expect_that(
        "a waiting sender gets a window update when half of the buffer is free",
        "Room with room: 1",
        has_room,
        sent,
    );
    expect(
        "a new attempt is accepted once there is space",
        receipt(Answer::Taken, 0),
        node.deliver(OTHER_LIFE, 4, NONE_SETTLED, "c"),
    );

    // A buffer for 4 messages is filled, and then emptied one message at a time.
    let mut node = TestNode::receiving(4);
    for attempt in 1..=4 {
        let _ = node.deliver(OTHER_LIFE, attempt, NONE_SETTLED, "a");
    }
    let updates = [(); 4].map(|()| {
        node.call(Call::Took { receiver: RECEIVER, count: 1 });
        node.sent().iter().filter(|message| matches!(message, Message::Room { .. })).count()
    });
    let rule = "a waiting sender gets one window update, when half of the buffer is free";
    expect_value(rule, "updates after each of 4 messages is taken:", [0, 1, 0, 0], updates);
}

#[test]
fn part_b_receive_buffer_is_also_limited_in_bytes() {
    // The buffer has space for 1,000 messages, but by default only for 16 MiB. Each attempt is its own watermark,
    // because all earlier ones have been answered.
    let mut node = TestNode::receiving(1_000);
    let long = "x".repeat(MIB);
    let answers: Vec<_> =
        (1..=17).filter_map(|attempt| node.deliver(OTHER_LIFE, attempt, attempt, &long)).collect();
    expect_value(
        "a buffer of 16 MiB accepts 16 messages of 1 MiB",
        "accepted messages:",
        16,
        answers.iter().filter(|receipt| receipt.answer == Answer::Taken).count(),
    );
    expect("the 17th message of 1 MiB is refused", receipt(Answer::Full, 0), answers.last().copied());

    // Discard what the node has sent so far. The user then takes 8 of the 16 messages, which frees 8 MiB.
    node.sent();
    node.call(Call::Took { receiver: RECEIVER, count: 8 });
    let end = End { node: ME, life: node.life, number: RECEIVER };
    let sent = node.sent();
    let has_room = sent.contains(&Message::Room { end, room: 8 });
    expect_that(
        "a window update estimates the free space from the average message size",
        "Room with room: 8",
        has_room,
        sent,
    );
}

#[test]
fn part_b_backpressure_limits_messages_to_both_buffer_sizes() {
    // A node sends 6 messages to its own receiver, whose buffer holds 3 and whose user takes none.
    let mut node = TestNode::receiving(3);
    node.call(sender(SENDER, SENDER_CAPACITY, Guarantee::AtMostOnce));
    for tag in 1..=6 {
        node.call(send(SENDER, tag));
    }

    let outcomes: Vec<(u64, Outcome)> = node
        .events()
        .into_iter()
        .filter_map(|event| match event {
            Event::Settled { tag, fate, .. } => Some((tag, fate)),
            _ => None,
        })
        .collect();
    // Messages 1 to 3 are in the receiver's buffer, and 4 and 5 are in the sender's.
    let expected =
        vec![(1, Outcome::Delivered), (2, Outcome::Delivered), (3, Outcome::Delivered), (6, Outcome::Full)];
    expect_value(
        "buffers of 2 and 3 hold 5 messages, and the sixth is refused",
        "(tag, outcome):",
        expected,
        outcomes,
    );
}

#[test]
fn part_b_leaving_node_is_deregistered_and_refuses_messages() {
    // A node sends one message to its own receiver, and then leaves while that message is still buffered.
    let mut node = TestNode::receiving(3);
    node.call(sender(SENDER, SENDER_CAPACITY, Guarantee::AtMostOnce));
    let tag = 1;
    node.call(send(SENDER, tag));
    // Discard the events so far.
    node.events();
    node.call(Call::Leave);

    expect("a node leaves within 30 ms", vec![Event::Left], node.events());
    expect_value(
        "a node that has left is deregistered",
        "registered receivers:",
        0,
        node.node().registry().receivers("jobs").count(),
    );
    expect(
        "an attempt for a closed receiver gets `Closed`",
        receipt(Answer::Closed, 0),
        node.deliver(OTHER_LIFE, 1, NONE_SETTLED, "late"),
    );
}
