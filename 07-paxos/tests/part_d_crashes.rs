//! Part D: crashes and stable storage.

mod formatting;

use formatting::describe;
use paxos::acceptor::Acceptor;
use paxos::proposer::Proposer;
use paxos::rules::coverage_goal;
use paxos::setup::{self, Storms};
use paxos::{Ballot, Message, Node, Proposal, Roles, Timeouts, Value, View};
use simnet::fault::Fault;
use simnet::lab::TestCase;
use simnet::solo::Sent;
use simnet::{Campaign, Chance, Delay, DiskOutcome, NodeId, Observe, Solo, this_test};
use std::time::Duration;

const P1: NodeId = NodeId(0);
const P2: NodeId = NodeId(1);
const ME: NodeId = NodeId(2);

/// An `ask` interval that is longer than any run, so that learners never poll and Part E is not needed.
const NEVER_ASK: Duration = Duration::from_secs(3600);

fn ballot(round: u64, proposer: NodeId) -> Ballot {
    Ballot { round, proposer }
}

fn or_nothing(item: Option<impl ToString>) -> String {
    item.map_or_else(|| "nothing".to_owned(), |item| item.to_string())
}

fn describe_acceptor(promised: Option<Ballot>, accepted: Option<Proposal>) -> String {
    format!("promised {}, accepted {}", or_nothing(promised), or_nothing(accepted))
}

fn acceptor() -> Solo<Node> {
    Solo::start(ME, || Node::Acceptor(Acceptor::new(vec![NodeId(3)]))).0
}

/// Returns the ballot of the first `Prepare` in `sent`.
fn prepared(sent: &[Sent<Message>]) -> Option<Ballot> {
    sent.iter().find_map(|sent| match sent.message {
        Message::Prepare { ballot } => Some(ballot),
        _ => None,
    })
}

/// Asserts that an acceptor has replied, and that every write was synced before that.
#[track_caller]
fn expect_durable_reply(rule: &str, sent: &[Sent<Message>]) {
    assert!(
        !sent.is_empty(),
        "rule broken: every Prepare and Accept gets a reply\n  expected: a reply after the sync\n  got: no messages"
    );
    expect_durable(rule, sent);
}

/// Asserts that a proposer has sent a `Prepare`, and that every write was synced before that.
#[track_caller]
fn expect_durable_prepare(sent: &[Sent<Message>]) {
    assert!(
        prepared(sent).is_some(),
        "rule broken: a proposer with a waiting client starts a ballot\n  expected: a Prepare after the sync\n  got: {}",
        describe(sent)
    );
    expect_durable("(7) a round is durable before its Prepare is sent", sent);
}

/// Checks both fields of an acceptor that has restarted.
#[track_caller]
fn expect_recovered(acceptor: &Solo<Node>, promise: Ballot, vote: &Proposal) {
    let View::Acceptor { promised, accepted } = acceptor.process().view() else {
        panic!("the node is an acceptor")
    };
    let got = describe_acceptor(promised, accepted.clone());
    assert!(
        promised == Some(promise),
        "rule broken: (4) the latest promise survives a crash\n  expected: promised {promise}\n  got: {got}"
    );
    assert!(
        accepted.as_ref() == Some(vote),
        "rule broken: (9) the latest vote survives a crash, whatever its value\n  expected: accepted {vote}\n  got: {got}"
    );
}

/// Asserts that every write was synced before the messages were sent.
#[track_caller]
fn expect_durable(rule: &str, sent: &[Sent<Message>]) {
    for sent in sent {
        assert!(
            sent.durable,
            "rule broken: {rule}\n  expected: write, sync, then send\n  got: {:?} was sent before the sync",
            sent.message
        );
    }
}

#[test]
fn part_d_acceptor_promise_survives_a_crash() {
    let mut acceptor = acceptor();
    let sent = acceptor.receive(P2, Message::Prepare { ballot: ballot(5, P2) });
    expect_durable_reply("(4) a promise is durable before it is sent", &sent);
    acceptor.crash_and_restart(DiskOutcome::LoseUnsynced);
    let sent = acceptor.receive(P1, Message::Prepare { ballot: ballot(4, P1) });
    let refused = sent.iter().any(|sent| matches!(sent.message, Message::Nack { .. }));
    assert!(
        refused,
        "rule broken: (4) a promise survives a crash\n  expected: a Nack of ballot 4.0, because 5.1 was promised\n  got: {}",
        describe(&sent)
    );
    // Accepting a ballot also promises it, and that promise must be durable too.
    acceptor.receive(P2, Message::Accept(Proposal { ballot: ballot(7, P2), value: Value::from("red") }));
    acceptor.crash_and_restart(DiskOutcome::LoseUnsynced);
    let sent = acceptor.receive(P1, Message::Prepare { ballot: ballot(6, P1) });
    assert!(
        sent.iter().any(|sent| matches!(sent.message, Message::Nack { .. })),
        "rule broken: (4) a promise survives a crash\n  expected: a Nack of ballot 6.0, because 7.1 was accepted\n  got: {}",
        describe(&sent)
    );

    // A promise that replaces an earlier one must be durable too, whichever part of the ballot has changed.
    let same_round = (ballot(1, P1), ballot(1, P2));
    let same_proposer = (ballot(1, P1), ballot(3, P1));
    let lower_id = (ballot(1, P2), ballot(2, P1));
    for (lower, higher) in [same_round, same_proposer, lower_id] {
        check_raised_promise(lower, higher);
    }
}

/// An acceptor promises `lower` and then `higher`, each by a `Prepare` or an `Accept`. After a crash, it must
/// refuse `lower`.
fn check_raised_promise(lower: Ballot, higher: Ballot) {
    let messages = |ballot: Ballot| {
        [Message::Prepare { ballot }, Message::Accept(Proposal { ballot, value: Value::from("red") })]
    };

    for first in messages(lower) {
        for second in messages(higher) {
            let mut acceptor = acceptor();
            acceptor.receive(lower.proposer, first.clone());
            let sent = acceptor.receive(higher.proposer, second.clone());
            expect_durable_reply("(4) a promise is durable before it is sent", &sent);

            acceptor.crash_and_restart(DiskOutcome::LoseUnsynced);
            let sent = acceptor.receive(lower.proposer, Message::Prepare { ballot: lower });

            let nack = Message::Nack { ballot: lower, promised: higher };
            assert!(
                sent.iter().any(|sent| sent.message == nack),
                "rule broken: (4) the latest promise survives a crash\n  expected: {nack:?} after {first:?}, {second:?} and a crash\n  got: {}",
                describe(&sent)
            );
        }
    }
}

/// An acceptor accepts red, crashes and loses its unsynced writes. Its next `Promise` must still report red.
#[test]
fn part_d_remembers_what_it_has_accepted_over_a_crash() {
    let mut acceptor = acceptor();
    let red = Proposal { ballot: ballot(1, P1), value: Value::from("red") };
    let sent = acceptor.receive(P1, Message::Accept(red.clone()));
    expect_durable_reply("(9) a vote is durable before it is sent", &sent);

    acceptor.crash_and_restart(DiskOutcome::LoseUnsynced);
    let sent = acceptor.receive(P2, Message::Prepare { ballot: ballot(2, P2) });
    let expected = Message::Promise { ballot: ballot(2, P2), accepted: Some(red.clone()) };
    assert!(
        sent.iter().any(|sent| sent.message == expected),
        "rule broken: (9) an acceptor remembers and reports its highest accepted proposal\n  expected: {expected:?}\n  got: {}",
        describe(&sent)
    );

    // Both fields must be recovered: the promise of ballot 2.1, and red, which was accepted in ballot 1.0.
    acceptor.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_recovered(&acceptor, ballot(2, P2), &red);

    // The vote is overwritten three times: in the promised ballot, with the empty value, and with the same value.
    for (round, value) in [(2, "blue"), (3, ""), (4, "")] {
        let vote = Proposal { ballot: ballot(round, P2), value: Value::from(value) };
        let sent = acceptor.receive(P2, Message::Accept(vote.clone()));
        expect_durable_reply("(9) a vote is durable before it is sent", &sent);
        acceptor.crash_and_restart(DiskOutcome::LoseUnsynced);

        expect_recovered(&acceptor, vote.ballot, &vote);
    }

    // An acceptor receives an Accept without its Prepare, and crashes between its two writes. The cluster
    // has 1 proposer, 3 acceptors and 1 learner. The simulator checks the invariants, here above all (5): after
    // the restart, the accepted ballot is not above the promised one.
    let test_case = TestCase::fault_free(Roles::new(1, 3, 1, &["red"], Timeouts::default()));
    let a1 = test_case.setup.acceptors()[0];
    Campaign::new(this_test!()).seeds(5).firing(&["crash_amid"]).run(|trial| {
        let mut sim = test_case.begin(trial);
        // Drop every Prepare to a1. An empty `from` means any sender.
        let to = vec!["a1".into()];
        sim.begin(Fault::Filter { message: "Prepare".into(), from: vec![], to, chance: Chance::ALWAYS });
        // a1 crashes after 1 effect, which is its first write, and the disk keeps that write.
        sim.begin(Fault::CrashAmid { node: "a1".into(), effects: 1, disk: DiskOutcome::Keep });

        // 100 ms are enough for the Accept to arrive, because it is the fourth message of at most 10 ms each.
        sim.run_for(Duration::from_millis(100));

        sim.restart(a1);
        sim.run_for(Duration::from_millis(100));
        sim
    });
}

#[test]
fn part_d_acceptor_with_empty_storage_starts_without_a_promise() {
    let mut acceptor = acceptor();
    acceptor.crash_and_restart(DiskOutcome::LoseUnsynced);
    let View::Acceptor { promised, accepted } = acceptor.process().view() else {
        panic!("the node is an acceptor")
    };
    assert!(
        promised.is_none() && accepted.is_none(),
        "rule broken: an acceptor with empty storage starts with no state\n  expected: promised nothing, accepted nothing\n  got: {}",
        describe_acceptor(promised, accepted)
    );
}

/// A proposer receives a request and crashes, 5 times in a row. Each incarnation must start a higher ballot
/// than all earlier ones.
#[test]
fn part_d_restarted_proposer_never_reuses_a_ballot() {
    const ACCEPTORS: [NodeId; 3] = [NodeId(3), NodeId(4), NodeId(5)];
    const CLIENT: NodeId = NodeId(9);
    const RIVAL_LEAD_IN_ROUNDS: u64 = 1_000;
    const MAX_TIMER_FIRINGS: usize = 1_000;
    let make = || Node::Proposer(Proposer::new(ACCEPTORS.to_vec(), Timeouts::default()));
    let (mut proposer, _) = Solo::start(P1, make);
    let mut last = None;

    for incarnation in 1..=5 {
        let sent = proposer.receive(CLIENT, Message::Request { value: Value::from("red") });
        expect_durable_prepare(&sent);
        let started = prepared(&sent);
        assert!(
            started > last,
            "rule broken: (7) a ballot is never reused, even after a crash\n  expected: a Prepare above the previous ballot ({})\n  got: {} in incarnation {incarnation}",
            or_nothing(last),
            or_nothing(started)
        );
        last = started;

        // In every other incarnation, a rejection makes the proposer skip rounds before it crashes.
        if incarnation % 2 == 0
            && let Some(rejected) = started
        {
            let promised = ballot(rejected.round + RIVAL_LEAD_IN_ROUNDS, P2);
            proposer.receive(ACCEPTORS[0], Message::Nack { ballot: rejected, promised });

            // Fire timers until the backoff ends, and the proposer sends the Prepares of its next ballot.
            let mut reactions = (0..MAX_TIMER_FIRINGS).map_while(|_| proposer.fire_next_timer());
            let sent = reactions.find(|(_, sent)| !sent.is_empty()).map(|(_, sent)| sent).unwrap_or_default();
            expect_durable_prepare(&sent);
            last = last.max(prepared(&sent));
        }

        proposer.crash_and_restart(DiskOutcome::LoseUnsynced);
    }
}

/// A scripted schedule that random faults rarely produce. Only acceptor a1 accepts proposer p1's value "red".
/// Then p1 restarts and receives a request for "blue". If it reuses its ballot, a2 and a3 report no accepted
/// proposal, so the ballot gets a second value. The simulator checks every message for that, with invariants 6
/// (a ballot has at most one value) and 7 (a ballot is never reused).
#[test]
fn part_d_a_restarted_proposer_does_not_put_a_second_value_into_its_ballot() {
    // 1 proposer, 3 acceptors, 1 learner, and a client that requests red.
    let roles = Roles::new(1, 3, 1, &["red"], Timeouts { ask: NEVER_ASK, ..Timeouts::default() });
    let test_case = TestCase::fault_free(roles.clone());
    let p1 = roles.proposers()[0];
    let acceptors = roles.acceptors();
    let client = roles.clients()[0];

    Campaign::new(this_test!()).seeds(20).firing(&["filter", "crash", "isolate"]).run(|trial| {
        let mut sim = test_case.begin(trial);
        let filter = |to: &[&str]| Fault::Filter {
            message: "Accept".into(),
            // An empty list means any sender.
            from: vec![],
            to: to.iter().map(|name| (*name).into()).collect(),
            chance: Chance::ALWAYS,
        };

        // Drop the Accepts to a2 and a3, so that only a1 accepts red.
        sim.begin(filter(&["a2", "a3"]));
        let a1_has_accepted = sim.run_until(Duration::from_millis(100), |sim| {
            matches!(
                sim.process(acceptors[0]).map(Observe::view),
                Some(View::Acceptor { accepted: Some(_), .. })
            )
        });
        assert!(
            a1_has_accepted || sim.violation().is_some(),
            "a1 must accept red within 100 ms, because no other proposer competes"
        );

        // Crash p1 and the client that wanted red, and isolate a1.
        sim.crash(client, DiskOutcome::Keep);
        sim.crash(p1, DiskOutcome::LoseUnsynced);
        sim.heal();
        sim.begin(Fault::Isolate { node: "a1".into() });

        // The restarted p1 is asked for blue. 200 ms are enough for a whole ballot with a2 and a3.
        sim.restart(p1);
        sim.inject(client, p1, Message::Request { value: Value::from("blue") });
        sim.run_for(Duration::from_millis(200));

        // Reconnect a1, which has accepted red.
        sim.heal();
        sim.run_for(Duration::from_millis(200));
        sim
    });
}

/// Crashes nodes in the middle of their handlers, with slow syncs, to catch a reply that is sent before it is
/// durable. The simulator checks that a restarted node keeps to every message that it sent before the crash.
#[test]
fn part_d_says_nothing_that_a_crash_can_take_back() {
    // The crashes come in 4 waves. In each wave, every acceptor and proposer gets a window of time. The node
    // crashes once it has executed a given number of effects (such as writes, syncs and sends) in its window,
    // and restarts when the window ends.
    const FIRST_WINDOW_MS: u64 = 5;
    // Each node's window opens this long after that of the previous node. The five windows of a wave overlap,
    // so several nodes can be down at once.
    const NODE_OFFSET_MS: u64 = 13;
    // This is 30 ms longer than a window, so a node runs for at least that long before it can crash again.
    const WAVE_INTERVAL_MS: u64 = 90;
    const WINDOW: Duration = Duration::from_millis(60);
    // The number differs for each wave, so that the crashes interrupt the handlers at different points. No
    // number stands for a particular effect: that depends on the messages that the node receives in its
    // window.
    const EFFECTS_BEFORE_CRASH: [u32; 4] = [1, 2, 3, 5];

    // 2 proposers, 3 acceptors, 1 learner, and a client for each value.
    let roles = Roles::new(2, 3, 1, &["red", "blue"], Timeouts { ask: NEVER_ASK, ..Timeouts::default() });
    let mut test_case = TestCase::fault_free(roles);
    // The last window ends at 5 + 4 × 13 + 3 × 90 + 60 = 387 ms.
    test_case.length = Duration::from_millis(400);
    // A sync takes 2 to 8 ms, so a crash can happen while one is in progress.
    test_case.storm.sync_delay = Delay::Uniform { min_us: 2_000, max_us: 8_000 };
    for (index, node) in ["a1", "a2", "a3", "p1", "p2"].into_iter().enumerate() {
        for (wave, effects) in EFFECTS_BEFORE_CRASH.into_iter().enumerate() {
            let wave_start_ms = FIRST_WINDOW_MS + WAVE_INTERVAL_MS * wave as u64;
            let at = Duration::from_millis(wave_start_ms + NODE_OFFSET_MS * index as u64);
            let fault = Fault::CrashAmid { node: node.into(), effects, disk: DiskOutcome::LoseUnsynced };
            test_case.storm.plan = test_case.storm.plan.during(at, WINDOW, fault);
        }
    }

    // Each fault in `firing` and each coverage goal in `reaching` must occur in at least one run.
    Campaign::new(this_test!())
        .seeds(500)
        .firing(&["crash_amid", "disk_unsynced_lost"])
        .reaching(&[coverage_goal::ACCEPTOR_RESTART, coverage_goal::PROPOSER_RESTART])
        .run(|trial| test_case.check_safety(trial));
}

/// Each seed generates a cluster and a storm with network faults, crashes and disk faults. The simulator
/// checks invariants 1 to 10, and does not require a decision.
#[test]
fn part_d_keeps_all_invariants_through_crashes() {
    Campaign::new(this_test!())
        .seeds(4_000)
        // At least one run must reach each of these coverage goals, which `src/rules.rs` describes.
        .reaching(&[
            coverage_goal::ACCEPTOR_RESTART,
            coverage_goal::ACCEPTOR_RESTART_ACCEPTED,
            coverage_goal::PROPOSER_RESTART,
            coverage_goal::ADOPTED,
            coverage_goal::CHOSEN_AGAIN,
        ])
        // Each of these faults must take effect in at least one run.
        .firing(&[
            "crash",
            "crash_amid",         // A crash in the middle of a handler.
            "disk_kept",          // All writes survive the crash, synced or not.
            "disk_unsynced_lost", // Only the synced writes survive.
            "disk_torn",          // The earlier unsynced writes may survive, but not the last.
            "disk_bit_flipped",   // The node detects the damage, and does not restart.
            "disk_wiped",         // All data is lost. A wiped acceptor never restarts.
            "disk_full",          // The next write stops the node, until there is space again.
        ])
        .run(|trial| setup::test_case(trial.seed, Storms::WithCrashes).check_safety(trial));
}
