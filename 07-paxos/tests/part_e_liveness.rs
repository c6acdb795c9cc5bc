//! Part E: liveness. A value is eventually chosen, and every learner and client learns it.

mod formatting;

use formatting::describe;
use paxos::learner::Learner;
use paxos::proposer::Proposer;
use paxos::rules::situation;
use paxos::setup::{self, LIVENESS};
use paxos::{Ballot, Message, Node, Proposal, Roles, Timeouts, Timer, Value};
use simnet::fault::{Fault, Plan};
use simnet::lab::TestCase;
use simnet::solo::Sent;
use simnet::{Campaign, Chance, Delay, NodeId, Solo, this_test};
use std::collections::BTreeSet;
use std::time::Duration;

// The nodes in the tests of a single proposer or learner.
const PROPOSERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];
const ACCEPTOR: NodeId = NodeId(3);
const LEARNER: NodeId = NodeId(4);
const CLIENT: NodeId = NodeId(5);

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Returns a proposer for which one acceptor is a majority.
fn proposer(seed: u64) -> Solo<Node> {
    Solo::start_with(seed, PROPOSERS[0], || {
        Node::Proposer(Proposer::new(vec![ACCEPTOR], Timeouts::default()))
    })
    .0
}

/// Returns the ballot of the first `Prepare` in `sent`, which `rule` requires.
#[track_caller]
fn expect_prepare(rule: &str, sent: &[Sent<Message>]) -> Ballot {
    let ballot = sent.iter().find_map(|sent| match sent.message {
        Message::Prepare { ballot } => Some(ballot),
        _ => None,
    });
    ballot.unwrap_or_else(|| panic!("rule broken: {rule}\n  expected: a Prepare\n  got: {}", describe(sent)))
}

/// Rejects 70 ballots of one proposer, and returns its backoff after each rejection.
fn backoffs(seed: u64) -> Vec<Duration> {
    let mut solo = proposer(seed);
    let mut sent = solo.receive(CLIENT, Message::Request { value: Value::from("red") });
    let reject = |_| {
        let ballot = expect_prepare("a rejected proposer starts a new ballot after its backoff", &sent);
        solo.receive(
            ACCEPTOR,
            Message::Nack { ballot, promised: Ballot { proposer: PROPOSERS[1], ..ballot } },
        );
        let backoff = solo.timers().find(|(timer, _)| **timer == Timer::BackOff).map(|(_, delay)| delay);
        let mut reactions = (0..1_000).map_while(|_| solo.fire_next_timer());
        sent =
            reactions.find(|(timer, _)| *timer == Timer::BackOff).map(|(_, sent)| sent).unwrap_or_default();
        backoff.unwrap_or_default()
    };
    (0..70).map(reject).collect()
}

/// Checks that the backoff is random, grows with the rejections, and stays within its bounds.
fn check_backoff() {
    let runs: Vec<Vec<Duration>> = (0..20).map(backoffs).collect();
    let after = |rejections: usize| runs.iter().map(|run| run[rejections - 1]).collect::<BTreeSet<_>>();
    let early = after(1);
    let late = after(70);
    let min = Timeouts::default().back_off;
    assert!(
        after(5).len() > 1,
        "rule broken: the backoff is random\n  expected: different delays for 20 seeds\n  got: {:?} after 5 rejections",
        after(5)
    );
    assert!(
        late.last() > early.last().map(|max| *max * 3 / 2).as_ref(),
        "rule broken: the range of the backoff grows with the rejections\n  expected: clearly longer delays after 70 rejections than after 1\n  got: at most {:?} and {:?}",
        late.last().unwrap(),
        early.last().unwrap()
    );
    // The upper bound is generous, because the task does not prescribe the exact limit.
    for delay in runs.iter().flatten() {
        assert!(
            (min..=min * 1_024).contains(delay),
            "rule broken: the backoff stays within its bounds\n  expected: from {min:?} to about 64 times that\n  got: {delay:?}"
        );
    }
}

/// Checks whom a learner asks, how often, and when it stops.
fn check_polling() {
    let learner = |proposers: &'static [NodeId]| {
        Solo::start(LEARNER, || Node::Learner(Learner::new(proposers.to_vec(), 1, Timeouts::default()))).0
    };
    let poll = |solo: &mut Solo<Node>| solo.fire_next_timer().map(|(_, sent)| sent).unwrap_or_default();
    let expect_no_ask = |rule: &str, sent: Vec<Sent<Message>>| {
        let has_asked = sent.iter().any(|sent| sent.message == Message::Ask);
        assert!(!has_asked, "rule broken: {rule}\n  expected: no Ask\n  got: {}", describe(&sent));
    };
    let mut solo = learner(&PROPOSERS);
    for _ in 0..2 {
        let sent: Vec<_> = PROPOSERS.iter().flat_map(|_| poll(&mut solo)).collect();
        let is_asked =
            |proposer: &NodeId| sent.iter().any(|sent| sent.to == *proposer && sent.message == Message::Ask);
        assert!(
            PROPOSERS.iter().all(is_asked),
            "rule broken: a learner cycles through all proposers\n  expected: an Ask to each of {PROPOSERS:?} within 3 timeouts\n  got: {}",
            describe(&sent)
        );
        let (timers, interval): (Vec<_>, _) = (solo.timers().collect(), Timeouts::default().ask);
        assert!(
            timers.contains(&(&Timer::Ask, interval)),
            "rule broken: a learner asks at regular intervals\n  expected: Timer::Ask is set to {interval:?}\n  got: the timers {timers:?}"
        );
    }
    solo.receive(PROPOSERS[0], Message::Chosen { value: Value::from("red") });
    expect_no_ask("a learner stops asking once it has learned the value", poll(&mut solo));
    expect_no_ask("a learner without proposers does nothing", poll(&mut learner(&[])));

    // The learner has 1 of the 2 votes that it needs, and the others are lost.
    let (mut solo, _) =
        Solo::start(LEARNER, || Node::Learner(Learner::new(PROPOSERS.to_vec(), 3, Timeouts::default())));
    let ballot = Ballot { round: 1, proposer: PROPOSERS[0] };
    solo.receive(ACCEPTOR, Message::Accepted(Proposal { ballot, value: Value::from("red") }));
    let sent = poll(&mut solo);
    assert!(
        sent.iter().any(|sent| sent.message == Message::Ask),
        "rule broken: a learner asks until it has learned the value, even if it has some votes\n  expected: an Ask\n  got: {}",
        describe(&sent)
    );
}

/// Checks how a proposer answers an `Ask` in each phase.
fn check_answers() {
    let mut solo = proposer(0);
    // Nothing is chosen yet, so the learner asks twice in vain.
    for _ in 0..2 {
        let sent = solo.receive(LEARNER, Message::Ask);
        let ballot =
            expect_prepare("an idle proposer starts a ballot for a learner, each time that it asks", &sent);
        solo.receive(ACCEPTOR, Message::Promise { ballot, accepted: None });
    }
    let sent = solo.receive(CLIENT, Message::Request { value: Value::from("red") });
    let ballot = expect_prepare(
        "a proposer that found nothing to propose is idle, so a request starts a ballot",
        &sent,
    );
    let red = Proposal { ballot, value: Value::from("red") };
    let mut sent = Vec::new();
    for reply in [Message::Promise { ballot, accepted: None }, Message::Accepted(red.clone())] {
        solo.receive(LEARNER, Message::Ask);
        sent = solo.receive(ACCEPTOR, reply);
    }
    let chosen = Message::Chosen { value: red.value };
    assert!(
        sent.iter().any(|sent| sent.message == chosen),
        "rule broken: an Ask does not interrupt a ballot\n  expected: {chosen:?} after both phases of ballot {ballot}\n  got: {}",
        describe(&sent)
    );
    let sent = solo.receive(LEARNER, Message::Ask);
    assert!(
        sent.iter().any(|sent| sent.to == LEARNER && sent.message == chosen),
        "rule broken: a proposer that knows the decision replies to an Ask\n  expected: {chosen:?} → {LEARNER}\n  got: {}",
        describe(&sent)
    );
}

/// Each proposer is close to one half of the acceptors and far from the other, and a majority needs both
/// halves. A proposer's `Prepare` therefore reaches its near half before its rival's `Accept` does. Link
/// delays are constant, so with equal backoffs the two preempt each other forever.
#[test]
fn part_e_two_proposers_end_their_duel() {
    let timeouts = Timeouts {
        resend: ms(200),
        back_off: ms(5),
        ask: Duration::from_secs(3600),
        retry: Duration::from_secs(3600),
    };
    for (acceptors, left, right) in [(2, &["a1"][..], &["a2"][..]), (4, &["a1", "a2"], &["a3", "a4"])] {
        let mut test_case = TestCase::fault_free(Roles::new(2, acceptors, 1, &["red", "blue"], timeouts));
        test_case.storm.weather.delay = Delay::fixed(ms(1));
        for (proposer, far) in [("p1", right), ("p2", left)] {
            let far: Vec<_> = far.iter().map(|name| (*name).into()).collect();
            let there = Fault::Slow { from: vec![proposer.into()], to: far.clone(), by: ms(9).into() };
            let back = Fault::Slow { from: far, to: vec![proposer.into()], by: ms(9).into() };
            test_case.storm.plan = test_case.storm.plan.at(ms(0), there).at(ms(0), back);
        }
        let waiting = [test_case.setup.learners(), test_case.setup.clients()].concat();
        Campaign::new(this_test!()).seeds(100).firing(&["slow"]).run(|trial| {
            let mut sim = test_case.begin(trial);
            let rule =
                "dueling proposers eventually decide, because randomized backoff lets one of them finish";
            sim.must_reach(rule, Duration::from_secs(20), |sim| setup::all_know(sim, &waiting));
            sim
        });
    }
    check_backoff();
}

#[test]
fn part_e_one_acceptor_is_a_majority_of_one() {
    let test_case = TestCase::fault_free(Roles::new(1, 1, 1, &["red"], Timeouts::default()));
    let waiting = [test_case.setup.learners(), test_case.setup.clients()].concat();
    Campaign::new(this_test!()).seeds(100).run(|trial| {
        let mut sim = test_case.begin(trial);
        sim.must_reach("a cluster of one acceptor decides", ms(100), |sim| setup::all_know(sim, &waiting));
        sim
    });
}

#[test]
fn part_e_a_minority_never_decides() {
    for (acceptors, minority) in [(3, vec!["a1"]), (5, vec!["a1", "a2"]), (4, vec!["a1", "a2"])] {
        let mut test_case =
            TestCase::fault_free(Roles::new(2, acceptors, 1, &["red", "blue"], Timeouts::default()));
        // Put all proposers, learners and clients on a side that has at most half of the acceptors.
        let others: Vec<_> = (1..=acceptors).map(|number| format!("a{number}")).collect();
        let rest = others
            .iter()
            .filter(|name| !minority.contains(&name.as_str()))
            .map(|name| name.as_str().into())
            .collect();
        let mut side: Vec<_> = ["p1", "p2", "l1", "c1", "c2"].map(Into::into).to_vec();
        side.extend(minority.iter().map(|name| (*name).into()));
        let partition = Fault::Partition { sides: vec![side, rest] };
        test_case.storm.plan = Plan::new().during(ms(0), Duration::from_secs(5), partition);
        let waiting = [test_case.setup.learners(), test_case.setup.clients()].concat();
        Campaign::new(this_test!()).seeds(20).firing(&["partition"]).run(|trial| {
            let mut sim = test_case.begin(trial);
            sim.run_for(Duration::from_secs(5));
            if !sim.outputs().iter().all(|output| matches!(output.output, paxos::Output::Asked(_))) {
                let outputs: Vec<String> = sim
                    .outputs()
                    .iter()
                    .map(|output| format!("{} output {:?}", sim.name(output.node), output.output))
                    .collect();
                let got = outputs.join(", ");
                let rule = "no value is chosen without a majority of the acceptors";
                sim.violate(simnet::Violation::new(
                    rule,
                    "no Learned or Answered output during the partition",
                    got,
                ));
            }
            // Once the partition heals, every learner and client must learn the value.
            sim.must_reach(LIVENESS, Duration::from_secs(5), |sim| setup::all_know(sim, &waiting));
            sim
        });
    }
}

/// All early `Promise`s are lost, and no other proposer or client retry starts a new ballot. Only
/// retransmission can make progress.
#[test]
fn part_e_a_lost_promise_is_asked_for_again() {
    let timeouts = Timeouts { retry: Duration::from_secs(3600), ..Timeouts::default() };
    let mut test_case = TestCase::fault_free(Roles::new(1, 3, 1, &["red"], timeouts));
    let lost = Fault::Filter { message: "Promise".into(), from: vec![], to: vec![], chance: Chance::ALWAYS };
    test_case.storm.plan = Plan::new().during(ms(0), ms(60), lost);
    let waiting = [test_case.setup.learners(), test_case.setup.clients()].concat();
    Campaign::new(this_test!()).seeds(50).firing(&["filter"]).run(|trial| {
        let mut sim = test_case.begin(trial);
        let rule = "after a lost Promise, the Prepare is retransmitted and answered again";
        sim.must_reach(rule, Duration::from_secs(1), |sim| setup::all_know(sim, &waiting));
        sim
    });
}

/// A learner is isolated while the value is chosen. No node retransmits to learners, so it has to ask.
#[test]
fn part_e_a_learner_that_missed_everything_catches_up() {
    let mut test_case = TestCase::fault_free(Roles::new(1, 3, 2, &["red"], Timeouts::default()));
    test_case.storm.plan =
        Plan::new().during(ms(0), Duration::from_secs(2), Fault::Isolate { node: "l2".into() });
    let waiting = test_case.setup.learners();
    Campaign::new(this_test!()).seeds(50).firing(&["isolate"]).reaching(&[situation::TOLD]).run(|trial| {
        let mut sim = test_case.begin(trial);
        let rule = "an isolated learner learns the chosen value once it is reconnected";
        sim.must_reach(rule, Duration::from_secs(4), |sim| setup::all_know(sim, &waiting));
        sim
    });
    check_polling();
}

/// Every node that learned the value crashes. A learner's `Ask` must make a proposer recover it from the
/// acceptors.
#[test]
fn part_e_a_value_is_found_again_when_only_acceptors_remember() {
    let mut test_case = TestCase::fault_free(Roles::new(2, 3, 1, &["red"], Timeouts::default()));
    let mut plan = Plan::new();
    for node in ["p1", "p2", "l1"] {
        let crash = Fault::Crash { node: node.into(), disk: simnet::DiskOutcome::LoseUnsynced };
        plan = plan.during(Duration::from_secs(1), ms(50), crash);
    }
    // The client stays down, so no request starts a ballot.
    plan =
        plan.at(Duration::from_secs(1), Fault::Crash { node: "c1".into(), disk: simnet::DiskOutcome::Keep });
    test_case.storm.plan = plan;
    let waiting = test_case.setup.learners();
    Campaign::new(this_test!()).seeds(50).firing(&["crash"]).run(|trial| {
        let mut sim = test_case.begin(trial);
        sim.run_for(ms(1_100));
        let rule = "a learner's Ask makes a proposer recover the chosen value from the acceptors";
        sim.must_reach(rule, Duration::from_secs(4), |sim| setup::all_know(sim, &waiting));
        sim
    });
    check_answers();
}

#[test]
fn part_e_decides_after_any_storm() {
    Campaign::new(this_test!())
        .seeds(4_000)
        .reaching(&[situation::TOLD, situation::ADOPTED, situation::ACCEPTOR_RESTART_ACCEPTED])
        .firing(&["crash", "partition", "pause", "replay", "disk_bit_flipped", "disk_wiped"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}
