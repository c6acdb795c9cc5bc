//! Part D: at-least-once and exactly-once delivery.

mod harness;

use channels::message::{Answer, Call, End, Event, Guarantee, Id, Message, Outcome, Parcel};
use channels::registry::{Claim, Command, Registry, Response};
use channels::rules::coverage_goal;
use channels::setup::{self, Roles, storm, storm_of};
use harness::*;
use simnet::delay::Micros;
use simnet::lab::TestCase;
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, NodeId, StateMachine, this_test};
use std::time::Duration;

fn end(node: u32) -> End {
    End { node: NodeId(node), life: 1, number: 1 }
}

fn claim(registry: &mut Registry, life: u64, number: u64, settled: u64, by: u32) -> bool {
    claim_again(registry, (life, number), settled, by, 1)
}

fn claim_again(
    registry: &mut Registry,
    (life, number): (u64, u64),
    settled: u64,
    by: u32,
    attempt: u64,
) -> bool {
    let claim = Claim { id: Id { node: NodeId(0), life, number }, settled, by: end(by), attempt };
    match registry.apply(Command::Claim(vec![claim])) {
        Response::Claimed(owned) => owned == [true],
        Response::Done => panic!("a claim must get `Response::Claimed`"),
    }
}

#[test]
fn part_d_only_the_first_claim_for_a_message_is_granted() {
    let mut registry = Registry::default();
    expect_value(
        "the first claim for a message is granted",
        "granted:",
        true,
        claim(&mut registry, 5, 7, 1, 1),
    );
    expect_value("a second receiver's claim is refused", "granted:", false, claim(&mut registry, 5, 7, 1, 2));
    expect_value(
        "a repeated claim for the same attempt is granted again",
        "granted:",
        true,
        claim(&mut registry, 5, 7, 1, 1),
    );
    expect_value(
        "the same receiver's claim for a different attempt is refused",
        "granted:",
        false,
        claim_again(&mut registry, (5, 7), 1, 1, 2),
    );
    expect_value(
        "the first claim for another message is granted",
        "granted:",
        true,
        claim(&mut registry, 5, 8, 8, 2),
    );
    expect_value(
        "a claim below the highest watermark is refused",
        "granted:",
        false,
        claim(&mut registry, 5, 7, 1, 2),
    );
    expect_value(
        "a newer incarnation of the sender resets its claims",
        "granted:",
        true,
        claim(&mut registry, 9, 7, 1, 2),
    );
    expect_value(
        "a claim for an older incarnation's message is refused",
        "granted:",
        false,
        claim(&mut registry, 5, 8, 1, 3),
    );
    claim(&mut registry, 5, 100, 100, 3);
    expect_value(
        "an older incarnation cannot move the watermark",
        "granted:",
        true,
        claim(&mut registry, 9, 8, 1, 1),
    );
    expect_value(
        "a claim below its own watermark is refused",
        "granted:",
        false,
        claim(&mut registry, 9, 9, 10, 1),
    );
    expect_value(
        "a refused claim raises the watermark too",
        "granted:",
        false,
        claim(&mut registry, 9, 9, 1, 1),
    );
    expect_value("a claim at the watermark is granted", "granted:", true, claim(&mut registry, 9, 10, 10, 1));
    expect_value("the owner at the watermark is kept", "granted:", false, claim(&mut registry, 9, 10, 10, 2));
    for number in 11..1_000 {
        let _ = claim(&mut registry, 9, number, number, 1);
    }
    let bytes = registry.snapshot().len();
    expect_that(
        "the owners below the watermark are discarded",
        "a snapshot of under 100 bytes",
        bytes < 100,
        bytes,
    );
}

#[test]
fn part_d_message_of_a_silent_receiver_goes_to_another() {
    for guarantee in [Guarantee::AtLeastOnce, Guarantee::ExactlyOnce] {
        for has_restarted in [false, true] {
            let mut node = TestNode::new();
            node.change(Command::Open { channel: "jobs".to_string(), end: end(1), capacity: 9 });
            node.call(sender(1, 9, guarantee));
            node.call(send(1, 1));
            node.call(Call::OpenReceiver { receiver: RECEIVER, channel: "jobs".to_string(), capacity: 9 });
            node.events();
            if has_restarted {
                let life = node.life;
                let attempt = waiting_attempt(1);
                node.receive(Message::Receipt { life, attempt, answer: Answer::Forgotten, room: 0 });
            }
            node.wait(Duration::from_millis(1_500));
            let cause = if has_restarted { "answers `Forgotten`" } else { "is suspected" };
            let rule =
                format!("an {guarantee:?} message goes to another receiver if its receiver's node {cause}");
            let events = node.events();
            let is_offered = matches!(events[..], [Event::Message { .. }]);
            expect_that(
                rule,
                "the other receiver gets the message, which has no outcome yet",
                is_offered,
                events,
            );
        }
    }
}

#[test]
fn part_d_message_in_the_buffer_of_a_dead_receiver_goes_to_another() {
    let mut node = TestNode::new();
    node.change(Command::Open { channel: "jobs".to_string(), end: end(1), capacity: 9 });
    node.call(sender(1, 9, Guarantee::AtLeastOnce));
    node.call(send(1, 1));
    let life = node.life;
    node.receive(Message::Receipt { life, attempt: waiting_attempt(1), answer: Answer::Pending, room: 8 });
    expect("a pending message has no outcome yet", Vec::new(), node.events());
    node.call(Call::OpenReceiver { receiver: RECEIVER, channel: "jobs".to_string(), capacity: 9 });
    node.events();
    node.wait(Duration::from_millis(1_500));
    expect(
        "a message that was pending at a failed node goes to another receiver",
        vec!["1".to_string()],
        node.received(),
    );
}

#[test]
fn part_d_receiver_whose_user_takes_its_time_stays() {
    setup::run(&Campaign::new(this_test!()).seeds(20), &|trial| {
        // The last of the four jobs stays buffered for 12 s, which is 12 times the failure detector's
        // timeout.
        let guarantee = Guarantee::AtLeastOnce;
        let roles = Roles { receivers: 1, jobs: 4, takes: Micros(4_000_000), guarantee, ..Roles::default() };
        let test_case = TestCase::fault_free(roles);
        let mut sim = test_case.begin(trial);
        sim.must_reach(
            "(5) Progress: every message gets an outcome",
            Duration::from_secs(30),
            test_case.when_done(),
        );
        expect_value(
            "a node that answers pings is not evicted",
            "eviction requests:",
            0,
            sim.coverage().count(coverage_goal::EVICTED),
        );
        sim
    });
}

#[test]
fn part_d_exactly_once_delivery_needs_a_granted_claim() {
    let mut node = TestNode::receiving(1);
    let id = Id { node: OTHER, life: 5, number: 1 };
    node.change(Command::Claim(vec![Claim { id, settled: 1, by: end(1), attempt: 1 }]));
    let to = End { node: ME, life: node.life, number: RECEIVER };
    for (attempt, number, last, expected) in [
        (waiting_attempt(1), 1, Answer::Elsewhere, Vec::new()),
        (waiting_attempt(2), 2, Answer::Taken, vec!["job".to_string()]),
    ] {
        let parcel = Parcel { number, claim: Some(1), body: "job".into() };
        let mut sent = node.receive(Message::Deliver { to, life: 5, attempt, settled: 1, parcel });
        node.call(Call::Took { receiver: RECEIVER, count: 1 });
        sent.extend(node.sent());
        let mut answers: Vec<Answer> = sent
            .iter()
            .filter_map(|message| match message {
                Message::Receipt { answer, .. } => Some(*answer),
                _ => None,
            })
            .collect();
        // Receipts can be reordered.
        answers.sort_by_key(|answer| *answer != Answer::Pending);
        expect(
            "an exactly-once message gets `Pending`, and then an answer that depends on its claim",
            vec![Answer::Pending, last],
            answers,
        );
        expect(
            "only a message whose claim is granted reaches the user (message 1 is already claimed)",
            expected,
            node.received(),
        );
    }
}

#[test]
fn part_d_closed_sender_still_delivers_its_buffered_messages() {
    let mut node = TestNode::new();
    node.call(sender(1, 9, Guarantee::AtMostOnce));
    node.call(send(1, 1));
    node.call(Call::CloseSender(1));
    node.call(send(1, 2));
    expect(
        "a closed sender refuses new messages",
        vec![Event::Settled { sender: 1, tag: 2, fate: Outcome::Closed }],
        node.events(),
    );
    node.call(Call::OpenReceiver { receiver: RECEIVER, channel: "jobs".to_string(), capacity: 9 });
    expect("a closed sender still delivers its buffered messages", vec!["1".to_string()], node.received());
    expect_that(
        "a closed sender is removed after its last message",
        "no senders",
        node.node().senders().count() == 0,
        node.node().senders().count(),
    );
}

#[test]
fn part_d_each_guarantee_holds_in_any_storm() {
    let campaign =
        Campaign::new(this_test!()).seeds(500).reaching(&[coverage_goal::TWICE, coverage_goal::EVICTED]);
    setup::run(&campaign, &|trial| {
        let guarantee =
            if trial.seed.is_multiple_of(2) { Guarantee::ExactlyOnce } else { Guarantee::AtLeastOnce };
        storm_of(trial, |roles| Roles { guarantee, ..roles }, true)
    });
}

#[test]
fn part_d_every_message_has_a_fate_after_any_storm() {
    let campaign = Campaign::new(this_test!()).seeds(1_000).firing(&["crash", "pause", "partition"]);
    setup::run(&campaign, &storm);
    setup::run(&Campaign::new(this_test!()).seeds(200), &|trial| convergence::silent_storm(trial, 2));
}
