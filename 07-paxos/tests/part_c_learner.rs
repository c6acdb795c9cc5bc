//! Part C: the learner, and competing proposers.

mod formatting;

use formatting::describe;
use paxos::learner::Learner;
use paxos::proposer::Proposer;
use paxos::rules::coverage_goal;
use paxos::setup::{self, Storms};
use paxos::{Ballot, Message, Node, Output, Proposal, Timeouts, Timer, Value};
use simnet::solo::Sent;
use simnet::{Campaign, NodeId, Solo, this_test};
use std::panic::{AssertUnwindSafe, catch_unwind};

const ME: NodeId = NodeId(9);
const A: [NodeId; 5] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4), NodeId(5)];
const P1: NodeId = NodeId(0);
const CLIENT: NodeId = NodeId(10);

const RETRY: &str = "a rejected proposer starts a new ballot after its backoff";

fn learner(acceptors: usize) -> Solo<Node> {
    Solo::start(ME, move || Node::Learner(Learner::new(vec![P1], acceptors, Timeouts::default()))).0
}

fn accepted(round: u64, value: &str) -> Message {
    Message::Accepted(Proposal { ballot: Ballot { round, proposer: P1 }, value: Value::from(value) })
}

#[track_caller]
fn expect_learned(rule: &str, solo: &mut Solo<Node>, expected: &[&str]) {
    let expected: Vec<Output> = expected.iter().map(|value| Output::Learned(Value::from(*value))).collect();
    let got = solo.take_outputs();
    assert!(got == expected, "rule broken: {rule}\n  expected: outputs {expected:?}\n  got: outputs {got:?}");
}

#[test]
fn part_c_learns_from_a_majority() {
    let mut solo = learner(3);
    solo.receive(A[0], accepted(1, "red"));
    expect_learned("(3) 1 of 3 acceptors is not a majority", &mut solo, &[]);
    solo.receive(A[2], accepted(1, "red"));
    expect_learned("a value is learned when 2 of 3 acceptors have accepted its ballot", &mut solo, &["red"]);
    solo.receive(A[1], accepted(1, "red"));
    expect_learned("a learner outputs the value only once", &mut solo, &[]);

    let mut solo = learner(1);
    solo.receive(A[0], accepted(1, "red"));
    expect_learned("the only acceptor is a majority", &mut solo, &["red"]);

    let mut solo = learner(1);
    solo.receive(A[0], accepted(1, ""));
    expect_learned("the empty value is learned like any other", &mut solo, &[""]);
    solo.receive(P1, Message::Chosen { value: Value::from("") });
    expect_learned("a learner outputs the value only once", &mut solo, &[]);
}

#[test]
fn part_c_counts_each_acceptor_once() {
    let mut solo = learner(5);
    for _ in 0..5 {
        solo.receive(A[0], accepted(1, "red"));
    }
    expect_learned("(3) 5 copies of one acceptor's Accepted are not a majority", &mut solo, &[]);
    solo.receive(A[1], accepted(1, "red"));
    expect_learned("(3) 2 of 5 acceptors are not a majority", &mut solo, &[]);
    solo.receive(A[2], accepted(1, "red"));
    expect_learned("a value is learned when 3 of 5 acceptors have accepted its ballot", &mut solo, &["red"]);

    let mut solo = learner(4);
    solo.receive(A[0], accepted(1, "red"));
    solo.receive(A[1], accepted(1, "red"));
    expect_learned("(3) 2 of 4 acceptors are not a majority", &mut solo, &[]);
}

#[test]
fn part_c_counts_each_ballot_by_itself() {
    let mut solo = learner(3);
    // One acceptor accepts red and another blue, so nothing is chosen yet.
    solo.receive(A[0], accepted(1, "red"));
    solo.receive(A[1], accepted(2, "blue"));
    expect_learned("(3) votes in different ballots are counted separately", &mut solo, &[]);
    solo.receive(A[2], accepted(2, "blue"));
    expect_learned("a value is learned when 2 of 3 acceptors have accepted its ballot", &mut solo, &["blue"]);

    // The ballots of two proposers differ even if they have the same round.
    let mut solo = learner(3);
    let rival = Proposal { ballot: Ballot { round: 1, proposer: NodeId(7) }, value: Value::from("blue") };
    solo.receive(A[0], accepted(1, "red"));
    solo.receive(A[1], Message::Accepted(rival));
    expect_learned(
        "(3) votes for two proposers' ballots of the same round are counted separately",
        &mut solo,
        &[],
    );

    // A vote still counts after its acceptor has voted in a higher ballot.
    let mut solo = learner(3);
    solo.receive(A[0], accepted(1, "red"));
    solo.receive(A[0], accepted(2, "red"));
    solo.receive(A[1], accepted(1, "red"));
    expect_learned(
        "a value is learned when a delayed vote completes the majority of its ballot",
        &mut solo,
        &["red"],
    );
}

#[test]
fn part_c_does_not_add_up_one_value_over_two_ballots() {
    let mut solo = learner(3);
    // a1 accepts red in round 1, a2 red in round 3, and a3 blue in round 2. No ballot has a majority, and a
    // later ballot with promises from a1 and a3 would propose blue.
    solo.receive(A[0], accepted(1, "red"));
    solo.receive(A[1], accepted(3, "red"));
    solo.receive(A[2], accepted(2, "blue"));
    expect_learned("(3) a value is chosen only if a majority accepted it in the same ballot", &mut solo, &[]);
}

#[test]
fn part_c_believes_a_proposer_that_knows() {
    let mut solo = learner(3);
    solo.receive(P1, Message::Chosen { value: Value::from("red") });
    expect_learned("a learner learns the value in a proposer's Chosen", &mut solo, &["red"]);
    solo.receive(A[0], accepted(1, "red"));
    solo.receive(A[1], accepted(1, "red"));
    expect_learned("a learner outputs the value only once", &mut solo, &[]);
    let conflict = Message::Chosen { value: Value::from("blue") };
    assert!(
        catch_unwind(AssertUnwindSafe(|| solo.receive(P1, conflict))).is_err(),
        "rule broken: a learner panics if it learns a second value\n  expected: a panic at blue, because red was learned\n  got: no panic"
    );
}

/// Returns a proposer that has just sent its first `Prepare`s, and their ballot.
fn proposer_in_phase_1() -> (Solo<Node>, Ballot) {
    let (mut solo, _) =
        Solo::start(P1, || Node::Proposer(Proposer::new(A[..3].to_vec(), Timeouts::default())));
    let sent = solo.receive(CLIENT, Message::Request { value: Value::from("red") });
    let ballot = sent.iter().find_map(|sent| match sent.message {
        Message::Prepare { ballot } => Some(ballot),
        _ => None,
    });
    (
        solo,
        ballot.expect(
            "rule broken: a request starts a ballot (Part B)\n  expected: Prepares\n  got: no Prepare",
        ),
    )
}

fn has_accept(sent: &[Sent<Message>]) -> bool {
    sent.iter().any(|sent| matches!(sent.message, Message::Accept(_)))
}

/// Fires the backoff timer, which must start a ballot. Returns that ballot.
#[track_caller]
fn next_ballot(solo: &mut Solo<Node>) -> Ballot {
    let sent = fire_backoff_timer(solo);
    let ballot = sent.iter().find_map(|sent| match sent.message {
        Message::Prepare { ballot } => Some(ballot),
        _ => None,
    });
    let Some(ballot) = ballot else {
        panic!(
            "rule broken: {RETRY}\n  expected: Prepares when Timer::BackOff fires\n  got: {}",
            describe(&sent)
        )
    };
    ballot
}

/// Checks that the ballot after a rejection is not the `rejected` one.
#[track_caller]
fn expect_new_ballot(rejected: Ballot, next: Ballot) {
    assert!(
        next != rejected,
        "rule broken: (7) a ballot is never reused\n  expected: a ballot other than the rejected {rejected}\n  got: {next}"
    );
}

/// Fires the timers of a proposer that is backing off, up to `Timer::BackOff`. Returns the messages that it
/// sends then.
#[track_caller]
fn fire_backoff_timer(solo: &mut Solo<Node>) -> Vec<Sent<Message>> {
    let (timers, min): (Vec<_>, _) = (solo.timers().collect(), Timeouts::default().back_off);
    assert!(
        timers.iter().any(|(timer, delay)| **timer == Timer::BackOff && *delay >= min),
        "rule broken: {RETRY}\n  expected: Timer::BackOff is set to at least {min:?}\n  got: the timers {timers:?}"
    );
    for _ in 0..1_000 {
        match solo.fire_next_timer() {
            Some((Timer::BackOff, sent)) => return sent,
            Some((timer, sent)) => assert!(
                sent.is_empty(),
                "rule broken: an abandoned ballot is not retransmitted\n  expected: no messages when the timer {timer:?} fires\n  got: {}",
                describe(&sent)
            ),
            None => break,
        }
    }
    panic!("rule broken: {RETRY}\n  expected: Timer::BackOff fires\n  got: it was canceled or postponed")
}

/// Acceptors reject a proposer's first two ballots, because they have promised higher ones to a rival.
#[test]
fn part_c_begins_a_higher_ballot_after_a_lost_duel() {
    let (mut solo, ballot) = proposer_in_phase_1();

    // The first ballot is rejected in phase 1. The rival is several rounds ahead, and has a higher ID than P1.
    let rival = NodeId(7);
    let promised = Ballot { round: 6, proposer: rival };
    let sent = solo.receive(A[0], Message::Nack { ballot, promised });
    assert!(
        sent.is_empty(),
        "rule broken: a rejected proposer backs off before it tries again\n  expected: no messages in response to a Nack\n  got: {}",
        describe(&sent)
    );

    let next = next_ballot(&mut solo);
    assert!(
        next.proposer == P1,
        "rule broken: (7) a ballot belongs to one proposer\n  expected: a ballot with the proposer's own ID, {P1}\n  got: ballot {next}"
    );
    assert!(
        next > promised,
        "rule broken: the next ballot is above the promised one\n  expected: a ballot above {promised}\n  got: ballot {next}"
    );

    // That ballot is rejected too, this time in phase 2.
    for acceptor in [A[0], A[1]] {
        solo.receive(acceptor, Message::Promise { ballot: next, accepted: None });
    }
    let rival_lead_in_rounds = 1_000;
    let promised = Ballot { round: next.round + rival_lead_in_rounds, ..promised };
    solo.receive(A[2], Message::Nack { ballot: next, promised });

    let last = next_ballot(&mut solo);
    assert!(
        last > promised,
        "rule broken: every Nack, in either phase, raises the next ballot above the promised one\n  expected: a ballot above {promised}\n  got: ballot {last}"
    );

    // The Accepts of the rejected ballot were lost, and the third ballot succeeds.
    solo.receive(A[0], Message::Promise { ballot: last, accepted: None });
    let sent = solo.receive(A[1], Message::Promise { ballot: last, accepted: None });
    let red = Proposal { ballot: last, value: Value::from("red") };
    let accept = Message::Accept(red.clone());
    assert!(
        sent.iter().any(|sent| matches!(&sent.message, Message::Accept(proposal) if proposal.ballot == last)),
        "rule broken: phase 2a: a majority of promises starts phase 2 of the new ballot\n  expected: {accept:?}\n  got: {}",
        describe(&sent)
    );
    assert!(
        sent.iter().any(|sent| sent.message == accept),
        "rule broken: a rejected proposer keeps its client's value\n  expected: {accept:?}\n  got: {}",
        describe(&sent)
    );

    // 2 of 3 acceptors accept red, so the client that requested it must get its answer.
    solo.receive(A[0], Message::Accepted(red.clone()));
    let sent = solo.receive(A[1], Message::Accepted(red.clone()));
    let chosen = Message::Chosen { value: red.value };
    assert!(
        sent.iter().any(|sent| sent.to == CLIENT && sent.message == chosen),
        "rule broken: a rejected proposer keeps its waiting clients\n  expected: {chosen:?} → {CLIENT}\n  got: {}",
        describe(&sent)
    );

    check_rival_in_same_round(rival);
}

/// A rival starts the same round as the proposer, and wins because it has the higher ID.
fn check_rival_in_same_round(rival: NodeId) {
    // The Nack arrives in phase 1 if no acceptor has promised, and in phase 2 if 2 of 3 have.
    for promising_acceptors in [&A[..0], &A[..2]] {
        let (mut solo, ballot) = proposer_in_phase_1();
        for acceptor in promising_acceptors {
            solo.receive(*acceptor, Message::Promise { ballot, accepted: None });
        }

        let promised = Ballot { proposer: rival, ..ballot };
        solo.receive(A[2], Message::Nack { ballot, promised });

        let next = next_ballot(&mut solo);
        assert!(
            next > promised,
            "rule broken: the next ballot is above a promised one of the same round\n  expected: a ballot above {promised}\n  got: ballot {next}"
        );
    }
}

#[test]
fn part_c_ignores_a_nack_of_a_ballot_that_is_over() {
    let (mut solo, first) = proposer_in_phase_1();
    let promised = Ballot { round: 6, proposer: NodeId(7) };
    solo.receive(A[0], Message::Nack { ballot: first, promised });
    let second = next_ballot(&mut solo);
    expect_new_ballot(first, second);
    // The client repeats its request, so the checks below do not depend on whether the proposer has kept it.
    solo.receive(CLIENT, Message::Request { value: Value::from("red") });

    // A delayed Nack of the first ballot must not affect the second, even if its promise is above both.
    let above_both = Ballot { round: second.round + 1, ..promised };
    solo.receive(A[1], Message::Nack { ballot: first, promised });
    solo.receive(A[0], Message::Nack { ballot: first, promised: above_both });
    solo.receive(A[1], Message::Promise { ballot: second, accepted: None });
    let sent = solo.receive(A[2], Message::Promise { ballot: second, accepted: None });
    assert!(
        has_accept(&sent),
        "rule broken: a late Nack does not end a newer ballot\n  expected: Accepts for ballot {second}\n  got: {}",
        describe(&sent)
    );

    // Duplicates of both Nacks arrive in phase 2, before the votes.
    solo.receive(A[1], Message::Nack { ballot: first, promised });
    solo.receive(A[0], Message::Nack { ballot: first, promised: above_both });
    let red = Proposal { ballot: second, value: Value::from("red") };
    solo.receive(A[1], Message::Accepted(red.clone()));
    let sent = solo.receive(A[2], Message::Accepted(red));
    assert!(
        sent.iter().any(|sent| matches!(sent.message, Message::Chosen { .. })),
        "rule broken: a late Nack does not end a newer ballot\n  expected: a Chosen after 2 of 3 acceptors have accepted ballot {second}\n  got: {}",
        describe(&sent)
    );

    // A Nack from the minority does not undo the decision either.
    solo.receive(A[0], Message::Nack { ballot: second, promised: above_both });
    let sent = solo.receive(CLIENT, Message::Request { value: Value::from("red") });
    assert!(
        sent.iter().any(|sent| matches!(sent.message, Message::Chosen { .. })),
        "rule broken: a Nack is ignored once the value is chosen\n  expected: a Chosen in response to a Request\n  got: {}",
        describe(&sent)
    );
}

/// A proposer has the 3 acceptors `A[..3]`. One of them refuses its first ballot, so it starts a second one,
/// for which it must collect new promises.
#[test]
fn part_c_goes_through_phase_1_again_after_a_lost_duel() {
    let (mut solo, first) = proposer_in_phase_1();
    for acceptor in [A[0], A[1]] {
        solo.receive(acceptor, Message::Promise { ballot: first, accepted: None });
    }

    // The first ballot is in phase 2 when a3 refuses it, because a3 has promised a higher ballot of a rival.
    // The rival's round 6 and ID 7 are arbitrary.
    let promised = Ballot { round: 6, proposer: NodeId(7) };
    let sent = solo.receive(A[2], Message::Nack { ballot: first, promised });
    assert!(
        !has_accept(&sent),
        "rule broken: (8) each ballot starts with phase 1\n  expected: no Accept in response to a Nack\n  got: {}",
        describe(&sent)
    );
    assert!(
        sent.is_empty(),
        "rule broken: a rejected proposer backs off before it tries again\n  expected: no messages in response to a Nack\n  got: {}",
        describe(&sent)
    );

    // The backoff ends, and the second ballot starts.
    let sent = fire_backoff_timer(&mut solo);
    assert!(
        !has_accept(&sent),
        "rule broken: (8) each ballot starts with phase 1\n  expected: Prepares\n  got: {}",
        describe(&sent)
    );
    for sent in &sent {
        if let Message::Prepare { ballot } = sent.message {
            expect_new_ballot(first, ballot);
        }
    }

    // Delayed promises for the first ballot do not count for the second, even if all 3 acceptors send them.
    for acceptor in &A[..3] {
        let late = solo.receive(*acceptor, Message::Promise { ballot: first, accepted: None });
        assert!(
            !has_accept(&late),
            "rule broken: (8) a promise counts for its own ballot only\n  expected: no Accept after a Promise for the abandoned ballot {first}\n  got: {}",
            describe(&late)
        );
    }

    // A promise that arrived during the first ballot does not count for the second either.
    let (mut solo, first) = proposer_in_phase_1();
    solo.receive(A[0], Message::Promise { ballot: first, accepted: None });
    solo.receive(A[2], Message::Nack { ballot: first, promised });
    let second = next_ballot(&mut solo);
    let sent = solo.receive(A[1], Message::Promise { ballot: second, accepted: None });
    assert!(
        !has_accept(&sent),
        "rule broken: (8) a new ballot discards the promises of earlier ones\n  expected: no Accept after 1 of 3 acceptors has promised ballot {second}\n  got: {}",
        describe(&sent)
    );
}

/// Each seed generates a cluster and a storm with network faults, pauses and wrong clocks, but no crashes.
/// The simulator checks invariants 1 to 10, and does not require a decision.
#[test]
fn part_c_keeps_all_invariants_in_any_weather() {
    Campaign::new(this_test!())
        .seeds(4_000)
        // At least one run must reach each of these coverage goals.
        .reaching(&[
            coverage_goal::ADOPTED,  // A proposer proposes a value that a promise reported.
            coverage_goal::CONFLICT, // The promises for one ballot report different values.
            coverage_goal::PREPARE_REFUSED,
            coverage_goal::ACCEPT_REFUSED,
            coverage_goal::CHOSEN_AGAIN, // A majority accepts the chosen value in a second ballot.
            coverage_goal::LATE_PROMISE, // A Promise arrives after its proposer has started a higher ballot.
        ])
        // Each of these faults must take effect in at least one run.
        .firing(&[
            "partition",
            "one_way",   // Drops messages in one direction only.
            "isolate",   // Drops all messages to and from one node.
            "deaf",      // Drops messages as they arrive at a node.
            "mute",      // Drops messages as they leave a node.
            "filter",    // Drops messages of one kind, such as Promise.
            "slow",      // Adds latency to some links.
            "bandwidth", // Limits some links, so that messages queue up.
            "replay",    // Delivers old messages again.
            "pause",     // Suspends a node, which keeps its state.
            "clock",     // Offsets a node's clock, and changes its rate.
        ])
        .run(|trial| setup::test_case(trial.seed, Storms::WithoutCrashes).check_safety(trial));
}
