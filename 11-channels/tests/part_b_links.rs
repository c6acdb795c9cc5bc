//! Part B: retransmission, deduplication and failure detection.

mod harness;

use channels::link::{Admission, Flight, Incoming, Outgoing};
use channels::message::{Answer, Call, End, Event, Guarantee, Message, Outcome, Parcel};
use channels::node::Node;
use channels::registry::Command;
use channels::rules::coverage_goal;
use channels::setup::{self, Roles, storm_of};
use channels::user::Output;
use harness::*;
use simnet::delay::{Delay, Micros};
use simnet::fault::{Fault, Plan};
use simnet::lab::TestCase;
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, Chance, DiskOutcome, NetworkConditions, Sim, Time, Trial, this_test};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

#[test]
fn part_b_duplicate_attempt_gets_the_same_answer_without_effect() {
    let mut node = TestNode::receiving(2);
    expect("a new attempt is buffered", receipt(Answer::Taken, 1), node.deliver(5, 1, 1, "a"));
    expect(
        "a duplicate gets the same answer, and takes no buffer space",
        receipt(Answer::Taken, 1),
        node.deliver(5, 1, 1, "a"),
    );
    expect("a duplicate is not offered to the user", vec!["a".to_string()], node.received());
    node.deliver(5, 2, 1, "b");
    expect("an attempt that does not fit is refused", receipt(Answer::Full, 0), node.deliver(5, 3, 1, "c"));
    node.call(Call::Took { receiver: RECEIVER, count: 2 });
    node.sent();
    expect(
        "a refused attempt stays refused, because its sender may have tried another receiver",
        receipt(Answer::Full, 2),
        node.deliver(5, 3, 1, "c"),
    );
    expect("only accepted messages reach the user", vec!["b".to_string()], node.received());
    node.deliver(5, 9, 9, "d");
    expect("an attempt below the watermark gets no answer", None, node.deliver(5, 8, 8, "late"));
    expect("an attempt below the watermark does not reach the user", vec!["d".to_string()], node.received());

    let mut node = TestNode::new();
    expect(
        "an attempt for a receiver that is not open is refused",
        receipt(Answer::Closed, 0),
        node.deliver(5, 1, 1, "a"),
    );
    node.call(Call::OpenReceiver { receiver: RECEIVER, channel: "jobs".to_string(), capacity: 2 });
    expect("the answer `Closed` is stored too", receipt(Answer::Closed, 2), node.deliver(5, 1, 1, "a"));
}

/// Returns the last answer to each attempt in `sent`, by attempt number.
fn answers(sent: &[Message]) -> BTreeMap<u64, Answer> {
    let answers = sent.iter().filter_map(|message| match message {
        Message::Receipt { attempt, answer, .. } => Some((*attempt, *answer)),
        _ => None,
    });
    // Receipts can be reordered, so compare them as a map.
    answers.collect()
}

#[test]
fn part_b_message_is_delivered_when_its_user_has_taken_it() {
    let mut node = TestNode::receiving(3);
    let [first, second, third] = [1, 2, 3].map(waiting_attempt);
    for (attempt, room) in [(first, 2), (second, 1), (third, 0)] {
        expect(
            "a buffered message is pending if its sender waits for the user",
            receipt(Answer::Pending, room),
            node.deliver(5, attempt, attempt, "a"),
        );
    }
    let to = End { node: ME, life: node.life, number: RECEIVER };
    node.call(Call::Took { receiver: RECEIVER, count: 1 });
    expect_value(
        "the final answer is sent when the user takes the message",
        "answers by attempt",
        [(first, Answer::Taken)].into(),
        answers(&node.sent()),
    );
    let sent =
        node.receive(Message::Reminder { to, life: 5, attempts: vec![(first, false), (second, false)] });
    let expected = [(first, Answer::Taken), (second, Answer::Pending)].into();
    expect_value(
        "a reminder gets each attempt's current answer",
        "answers by attempt",
        expected,
        answers(&sent),
    );
    node.call(Call::CloseReceiver(RECEIVER));
    let expected = [(second, Answer::Closed), (third, Answer::Closed)].into();
    expect_value(
        "closing a receiver refuses its buffered messages",
        "answers by attempt",
        expected,
        answers(&node.sent()),
    );

    // Now test the sender's side of this exchange: the node under test sends, and the test answers.
    let (mut node, _) = sending(Guarantee::AtLeastOnce);
    node.call(send(1, 1));
    node.receive(Message::Receipt { life: node.life, attempt: first, answer: Answer::Pending, room: 8 });
    expect("a pending message has no outcome yet", Vec::new(), node.events());
    node.receive(Message::Receipt { life: node.life, attempt: first, answer: Answer::Taken, room: 9 });
    let delivered = Event::Settled { sender: 1, tag: 1, fate: Outcome::Delivered };
    expect("a message that the user has taken is delivered", vec![delivered], node.events());
}

#[test]
fn part_b_watermark_bounds_the_stored_answers() {
    let mut link = Incoming::default();
    for attempt in 1..=1_000 {
        // The sender still needs answers to its last 10 attempts.
        let settled = attempt.max(10) - 9;
        expect("an attempt without a stored answer is new", Admission::New, link.admit(5, attempt, settled));
        link.answer(5, attempt, Answer::Taken);
    }
    expect_value("answers below the watermark are discarded", "stored answers:", 10, link.remembered());
    expect("a duplicate below the highest watermark is late", Admission::Late, link.admit(5, 3, 1));
    expect(
        "a duplicate above the watermark gets its stored answer",
        Admission::Again(Answer::Taken),
        link.admit(5, 1_000, 1),
    );
    expect("the watermark never decreases", Admission::Late, link.admit(5, 990, 1));
    expect("the answer at the watermark is kept", Admission::Again(Answer::Taken), link.admit(5, 991, 991));

    let mut link = Outgoing::default();
    let to = End { node: OTHER, life: 1, number: 1 };
    let parcel = Parcel { number: 1, claim: None, body: "a".into() };
    let flight =
        Flight { to, sender: 1, tag: 1, parcel, since: Time::ZERO, sent: Time::ZERO, is_held: false };
    let [first, second, third] = [(); 3].map(|()| link.begin(flight.clone(), true));
    link.end(second);
    expect("a sender's watermark is its lowest unanswered attempt", first, link.settled());
    link.end(first);
    link.held.insert(first, flight);
    expect("attempts in `held` do not hold back the watermark", third, link.settled());
    link.end(third);
    expect("without unanswered attempts, the watermark follows the last one", third + 1, link.settled());
}

#[test]
fn part_b_new_sender_incarnation_resets_the_link() {
    let mut link = Incoming::default();
    link.admit(5, 1, 1);
    link.answer(5, 1, Answer::Taken);
    expect(
        "a newer incarnation resets the link, because it reuses attempt numbers",
        Admission::New,
        link.admit(8, 1, 1),
    );
    expect("an attempt from an older incarnation is late", Admission::Late, link.admit(5, 2, 1));
    link.admit(5, 100, 100);
    expect("an older incarnation cannot move the watermark", Admission::New, link.admit(8, 2, 1));
    link.admit(8, 50, 50);
    expect("a newer incarnation resets the watermark", Admission::New, link.admit(9, 1, 1));
}

#[test]
fn part_b_attempt_for_an_earlier_incarnation_gets_forgotten() {
    let mut node = TestNode::receiving(2);
    node.life -= 1;
    expect(
        "an attempt for an earlier incarnation gets `Forgotten`, because it may have been received",
        receipt(Answer::Forgotten, 0),
        node.deliver(5, 1, 1, "a"),
    );
    expect(
        "an attempt for an earlier incarnation is not offered to the user",
        Vec::<String>::new(),
        node.received(),
    );
    node.deliver(5, 9, 9, "b");
    node.life += 1;
    let rule = "an attempt for an earlier incarnation changes nothing in the link";
    expect(rule, receipt(Answer::Taken, 1), node.deliver(5, 1, 1, "a"));
}

/// Returns a node with an open sender, and the only registered receiver, which is on the second node.
fn sending(guarantee: Guarantee) -> (TestNode, End) {
    sending_to(9, guarantee)
}

/// Like `sending`, but the receiver has this capacity.
fn sending_to(capacity: u32, guarantee: Guarantee) -> (TestNode, End) {
    let mut node = TestNode::new();
    let end = End { node: OTHER, life: 1, number: 1 };
    node.change(Command::Open { channel: "jobs".to_string(), end, capacity });
    node.call(sender(1, 9, guarantee));
    (node, end)
}

/// A summary of a `Deliver` message.
#[derive(Debug, PartialEq)]
struct Attempt {
    number: u64,
    text: String,
}

/// Returns the delivery attempts in `sent`.
fn attempts(sent: &[Message]) -> Vec<Attempt> {
    let attempts = sent.iter().filter_map(|message| match message {
        Message::Deliver { attempt, parcel, .. } => {
            Some(Attempt { number: *attempt, text: parcel.body.text()?.to_string() })
        }
        _ => None,
    });
    attempts.collect()
}

/// Returns the texts of the messages that `sent` tries to deliver, however often each is transmitted.
fn texts(sent: &[Message]) -> BTreeSet<String> {
    attempts(sent).into_iter().map(|attempt| attempt.text).collect()
}

#[test]
fn part_b_sender_pipelines_messages_up_to_its_credit() {
    let (mut node, _) = sending(Guarantee::AtMostOnce);
    for tag in 1..=5 {
        node.call(send(1, tag));
    }
    let expected: Vec<_> =
        (1..=5).map(|tag| Attempt { number: at_most_once_attempt(tag), text: tag.to_string() }).collect();
    expect("a sender pipelines messages without waiting for receipts", expected, attempts(&node.sent()));
    for tag in 6..=10 {
        node.call(send(1, tag));
    }
    let full = vec![Event::Settled { sender: 1, tag: 10, fate: Outcome::Full }];
    expect("a sender's capacity of 9 includes the messages in flight", full, node.events());
    node.call(Call::CloseSender(1));
    for sender in [1, 2] {
        node.call(send(sender, 11));
        let closed = vec![Event::Settled { sender, tag: 11, fate: Outcome::Closed }];
        expect("a sender that is closing or was never opened reports `Closed`", closed, node.events());
    }

    let mut node = TestNode::new();
    node.call(sender(1, 9, Guarantee::AtMostOnce));
    for tag in 1..=2 {
        node.call(Call::Send { sender: 1, tag, body: vec![0; 9 << 20].into() });
    }
    let full = vec![Event::Settled { sender: 1, tag: 2, fate: Outcome::Full }];
    expect("a sender's buffer of 16 MiB holds only one message of 9 MiB", full, node.events());

    // The receiver has space for 2 messages, and its receipts determine when the others may follow.
    let (mut node, _) = sending_to(2, Guarantee::AtLeastOnce);
    for tag in 1..=5 {
        node.call(send(1, tag));
    }
    let mut sent = node.sent();
    for (rule, attempt, answer, room, total) in [
        ("the credit is the reported room minus the unanswered attempts", 1, Answer::Pending, 1, 2),
        ("`flying` decreases only for an attempt's first answer", 1, Answer::Taken, 2, 3),
        ("a receipt for an attempt that has ended gives no credit", 1, Answer::Taken, 9, 3),
        ("new credit is used at once", 2, Answer::Pending, 3, 5),
    ] {
        sent.extend(node.receive(Message::Receipt {
            life: node.life,
            attempt: waiting_attempt(attempt),
            answer,
            room,
        }));
        expect_value(rule, "messages sent so far:", total, texts(&sent).len());
    }
}

#[test]
fn part_b_message_is_sent_again_until_it_is_answered() {
    let (mut node, _) = sending(Guarantee::AtMostOnce);
    node.call(send(1, 1));
    node.wait(Duration::from_millis(500));
    let sent = attempts(&node.sent());
    expect_that(
        "an unanswered attempt is retransmitted after 200 and 400 ms",
        "the same attempt 3 times within 500 ms",
        sent.len() == 3 && sent.iter().all(|sent| sent.number == at_most_once_attempt(1)),
        &sent,
    );
    let receipt = Message::Receipt {
        life: node.life,
        attempt: at_most_once_attempt(1),
        answer: Answer::Taken,
        room: 8,
    };
    node.receive(receipt.clone());
    expect(
        "the answer `Taken` settles the message as delivered",
        vec![Event::Settled { sender: 1, tag: 1, fate: Outcome::Delivered }],
        node.events(),
    );
    node.receive(receipt);
    expect("a duplicate receipt is ignored", Vec::new(), node.events());
    node.wait(Duration::from_millis(500));
    expect("an answered attempt is not retransmitted", Vec::new(), attempts(&node.sent()));

    // Only the first of two attempts is answered.
    let (mut node, _) = sending(Guarantee::AtMostOnce);
    for tag in 1..=2 {
        node.call(send(1, tag));
    }
    let (life, [first, second]) = (node.life, [1, 2].map(at_most_once_attempt));
    node.receive(Message::Receipt { life, attempt: first, answer: Answer::Taken, room: 8 });
    let mut watermarks = Vec::new();
    for _ in 0..7 {
        node.wait(Duration::from_millis(470));
        watermarks.extend(node.receive(Message::Pong).iter().filter_map(|message| match message {
            Message::Deliver { settled, .. } => Some(*settled),
            _ => None,
        }));
    }
    let rule = "the interval between retransmissions doubles";
    expect_that(
        rule,
        "3 to 5 retransmissions within 3.5 s",
        (3..=5).contains(&watermarks.len()),
        watermarks.len(),
    );
    expect("a retransmission carries the current watermark", vec![second; watermarks.len()], watermarks);

    let unknown = vec![Event::Settled { sender: 1, tag: 1, fate: Outcome::Unknown }];
    for (answer, events, is_retried) in [
        (Answer::Full, vec![], true),
        (Answer::Closed, vec![], true),
        (Answer::Forgotten, unknown.clone(), false),
        (Answer::Elsewhere, unknown, false),
    ] {
        let (mut node, _) = sending(Guarantee::AtMostOnce);
        node.call(send(1, 1));
        let sent = node.receive(Message::Receipt { life: node.life, attempt: first, answer, room: 8 });
        let rule = format!("the answer {answer:?} is handled as the table says");
        expect_value(&rule, "events", events, node.events());
        let has_new_attempt = attempts(&sent).iter().any(|attempt| attempt.number != first);
        expect_value(&rule, "a new attempt starts:", is_retried, has_new_attempt);
    }
}

#[test]
fn part_b_silent_receiver_is_suspected_and_evicted() {
    let (mut node, _) = sending(Guarantee::AtMostOnce);
    node.call(send(1, 1));
    node.wait(Duration::from_millis(1_500));
    expect(
        "an at-most-once message to a suspected node has an unknown outcome",
        vec![Event::Settled { sender: 1, tag: 1, fate: Outcome::Unknown }],
        node.events(),
    );
    expect_value(
        "a suspected node is evicted from the registry",
        "registered receivers:",
        0,
        node.node().registry().receivers("jobs").count(),
    );
    node.sent();
    node.call(send(1, 2));
    expect("no new attempt goes to a suspected node", Vec::new(), attempts(&node.sent()));

    let (mut node, _) = sending(Guarantee::AtMostOnce);
    node.call(send(1, 1));
    for _ in 0..6 {
        node.wait(Duration::from_millis(500));
        node.receive(Message::Ping);
    }
    expect(
        "a node that sends any message is not suspected, even if a receipt is overdue",
        Vec::new(),
        node.events(),
    );

    // The receiver has been idle for longer than the timeout, and has space for only the first message.
    let (mut node, end) = sending_to(1, Guarantee::AtMostOnce);
    node.wait(Duration::from_secs(5));
    for tag in 1..=2 {
        node.call(send(1, tag));
    }
    node.wait(Duration::from_millis(800));
    expect("a node is not suspected before it has owed an answer for 1 s", Vec::new(), node.events());
    node.wait(Duration::from_millis(700));
    let rule = "a suspected node gets no new attempt while its eviction is in flight";
    expect_value(rule, "messages sent:", ["1".to_string()].into(), texts(&node.sent()));
    node.change(Command::Open { channel: "jobs".to_string(), end, capacity: 1 });
    node.wait(Duration::from_millis(500));
    let rule =
        "a receiver that registers again has its full credit, because its entry in `spaces` was removed";
    expect_value(rule, "messages sent:", ["2".to_string()].into(), texts(&node.sent()));
}

/// Starts a run with one sender and two receivers, in which `fault` occurs after 600 ms.
fn with_a_fault(trial: &Trial, fault: Fault) -> (Sim<Node>, TestCase<Roles>) {
    let roles = Roles { jobs: 100, every: Micros(20_000), buffer: 8, ..Roles::default() };
    let mut test_case = TestCase::fault_free(roles);
    test_case.storm.plan = Plan::new().at(Duration::from_millis(600), fault);
    (test_case.begin(trial), test_case)
}

/// Checks that the sender fails over to the other receiver, and loses only the messages that were in flight.
fn expect_failover(sim: &mut Sim<Node>, test_case: &TestCase<Roles>) {
    sim.must_reach("every job gets an outcome", Duration::from_secs(10), test_case.when_done());
    let received: Vec<_> =
        sim.outputs().iter().filter(|timed| matches!(timed.output, Output::Received(_))).collect();
    let longest = received.windows(2).map(|two| two[1].at - two[0].at).max();
    expect_that(
        "the sender fails over to the other receiver",
        "less than 3 s between two jobs",
        longest < Some(Duration::from_secs(3)),
        longest,
    );
    let unknown = sim
        .outputs()
        .iter()
        .filter(|timed| matches!(timed.output, Output::Settled(_, Outcome::Unknown)))
        .count();
    expect_that(
        "only the jobs in flight to the failed receiver have an unknown outcome",
        "1 to 8 of 100 jobs",
        (1..=8).contains(&unknown),
        format_args!("{unknown} jobs"),
    );
}

#[test]
fn part_b_sender_goes_on_when_a_receiver_dies() {
    setup::run(
        &Campaign::new(this_test!()).seeds(50).firing(&["crash"]).reaching(&[coverage_goal::EVICTED]),
        &|trial| {
            let fault = Fault::Crash { node: "n3".into(), disk: DiskOutcome::Keep };
            let (mut sim, test_case) = with_a_fault(trial, fault);
            expect_failover(&mut sim, &test_case);
            sim
        },
    );
}

#[test]
fn part_b_sender_goes_on_when_a_receiver_is_paused() {
    setup::run(
        &Campaign::new(this_test!()).seeds(50).firing(&["pause"]).reaching(&[coverage_goal::EVICTED]),
        &|trial| {
            let (mut sim, test_case) = with_a_fault(trial, Fault::Pause { node: "n3".into() });
            expect_failover(&mut sim, &test_case);
            sim
        },
    );
}

/// Checks that all jobs are delivered, and that no node is evicted.
fn expect_no_loss(sim: &mut Sim<Node>, test_case: &TestCase<Roles>) {
    sim.must_reach("every job gets an outcome", Duration::from_secs(20), test_case.when_done());
    let delivered =
        sim.outputs().iter().filter(|timed| matches!(timed.output, Output::Settled(_, Outcome::Delivered)));
    expect_value(
        "every job is delivered while all receivers are running",
        "delivered jobs:",
        100,
        delivered.count(),
    );
    expect_value(
        "no running node is evicted",
        "eviction requests:",
        0,
        sim.coverage().count(coverage_goal::EVICTED),
    );
}

#[test]
fn part_b_sender_that_was_paused_takes_nobody_for_dead() {
    setup::run(&Campaign::new(this_test!()).seeds(300).firing(&["pause"]), &|trial| {
        let (_, mut test_case) = with_a_fault(trial, Fault::Pause { node: "n1".into() });
        test_case.storm.plan.faults[0].lasts = Some(Micros(2_000_000));
        // With these delays, the sender is often paused while receipts are in flight, and its timer fires
        // before they are delivered.
        test_case.storm.weather.delay = Delay::Uniform { min_us: 20_000, max_us: 50_000 };
        test_case.setup.resend = Micros(100_000);
        let mut sim = test_case.begin(trial);
        expect_no_loss(&mut sim, &test_case);
        sim
    });
}

#[test]
fn part_b_lost_messages_cost_time_and_nothing_else() {
    setup::run(&Campaign::new(this_test!()).seeds(100).firing(&["drop"]), &|trial| {
        let (_, mut test_case) = with_a_fault(trial, Fault::Replay { messages: 30 });
        test_case.storm.weather =
            NetworkConditions { loss: Chance::percent(5), ..NetworkConditions::default() };
        let mut sim = test_case.begin(trial);
        expect_no_loss(&mut sim, &test_case);
        sim
    });
}

#[test]
fn part_b_message_is_taken_once_whatever_the_network_does() {
    let campaign = Campaign::new(this_test!()).seeds(500).reaching(&[
        coverage_goal::COPY,
        coverage_goal::FULL,
        coverage_goal::UNKNOWN,
        coverage_goal::FALSELY_EVICTED,
    ]);
    setup::run(&campaign, &|trial| {
        storm_of(trial, |roles| Roles { guarantee: Guarantee::AtMostOnce, ..roles }, false)
    });
}

#[test]
fn part_b_message_is_taken_once_though_nodes_crash() {
    let campaign = Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[
            coverage_goal::COPY,
            coverage_goal::FORGOTTEN,
            coverage_goal::UNKNOWN,
            coverage_goal::EVICTED,
        ])
        .firing(&["crash", "crash_amid"]);
    setup::run(&campaign, &|trial| {
        storm_of(trial, |roles| Roles { guarantee: Guarantee::AtMostOnce, ..roles }, true)
    });
}
