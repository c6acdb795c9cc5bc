//! Part E: liveness. A value is eventually chosen, and every learner and client learns it.

mod formatting;

use formatting::describe;
use paxos::learner::Learner;
use paxos::proposer::Proposer;
use paxos::rules::coverage_goal;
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
const OTHER_ACCEPTOR: NodeId = NodeId(6);

/// A timeout that is longer than any run, so that its timer never fires.
const NEVER: Duration = Duration::from_secs(3600);
/// The number of ballots that `backoffs` rejects. It is high enough that a backoff without a limit overflows
/// or exceeds its bounds.
const REJECTIONS: usize = 70;

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Returns a proposer for which one acceptor is a majority.
fn proposer(seed: u64, timeouts: Timeouts) -> Solo<Node> {
    Solo::start_with(seed, PROPOSERS[0], move || Node::Proposer(Proposer::new(vec![ACCEPTOR], timeouts))).0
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

/// Asserts that `sent` contains `message` for the node `to`, which `rule` requires.
#[track_caller]
fn expect_sent(rule: &str, sent: &[Sent<Message>], to: NodeId, message: &Message) {
    assert!(
        sent.iter().any(|sent| sent.to == to && sent.message == *message),
        "rule broken: {rule}\n  expected: {message:?} → {to}\n  got: {}",
        describe(sent)
    );
}

/// Fires a node's timers up to `timer`. Returns the messages that it sends then, or none if `timer` never fires.
fn fire_until(solo: &mut Solo<Node>, timer: Timer) -> Vec<Sent<Message>> {
    const MAX_TIMER_FIRINGS: usize = 1_000;
    for _ in 0..MAX_TIMER_FIRINGS {
        let Some((fired, sent)) = solo.fire_next_timer() else { break };
        if fired == timer {
            return sent;
        }
    }
    Vec::new()
}

/// Returns the time until `Timer::BackOff` fires, if it is set.
fn remaining_backoff(solo: &Solo<Node>) -> Option<Duration> {
    solo.timers().find(|(timer, _)| **timer == Timer::BackOff).map(|(_, delay)| delay)
}

/// The phase in which a ballot is rejected.
#[derive(Clone, Copy, Debug, PartialEq)]
enum RejectedIn {
    Phase1,
    Phase2,
}

/// Rejects `REJECTIONS` ballots of one proposer, and returns its backoff after each rejection.
fn backoffs(seed: u64, timeouts: Timeouts, phase: RejectedIn) -> Vec<Duration> {
    let mut solo = proposer(seed, timeouts);
    let mut sent = solo.receive(CLIENT, Message::Request { value: Value::from("red") });

    let mut delays = Vec::new();
    for _ in 0..REJECTIONS {
        let ballot = expect_prepare("a rejected proposer starts a new ballot after its backoff", &sent);
        if phase == RejectedIn::Phase2 {
            solo.receive(ACCEPTOR, Message::Promise { ballot, accepted: None });
        }

        // The acceptor has promised the same round to a proposer with a higher ID.
        let promised = Ballot { proposer: PROPOSERS[1], ..ballot };
        solo.receive(ACCEPTOR, Message::Nack { ballot, promised });
        delays.push(remaining_backoff(&solo).unwrap_or_default());

        sent = fire_until(&mut solo, Timer::BackOff);
    }
    delays
}

/// Checks that the backoff is random, grows with the rejections, and stays within its bounds.
fn check_backoff(timeouts: Timeouts, phase: RejectedIn) {
    // There is one run for each of 20 seeds. `after(n)` is the sorted set of their backoffs after rejection n.
    let runs: Vec<Vec<Duration>> = (0..20).map(|seed| backoffs(seed, timeouts, phase)).collect();
    let after = |rejections: usize| runs.iter().map(|run| run[rejections - 1]).collect::<BTreeSet<_>>();
    let early = after(1);
    let late = after(REJECTIONS);
    let min = timeouts.back_off;

    // The backoffs must differ between seeds after 5 rejections. The first range may be too narrow for that.
    assert!(
        after(5).len() > 1,
        "rule broken: the backoff is random\n  expected: different delays for 20 seeds\n  got: {:?} after 5 rejections",
        after(5)
    );

    // The longest late backoff must be more than 1.5 times the longest early one.
    assert!(
        late.last() > early.last().map(|max| *max * 3 / 2).as_ref(),
        "rule broken: the range of the backoff grows with the rejections\n  expected: clearly longer delays after 70 rejections than after 1\n  got: at most {:?} and {:?}, with back_off = {min:?} and rejections in {phase:?}",
        late.last().unwrap(),
        early.last().unwrap()
    );

    // The task's limit is about 64 times the minimum. It is not exact, so the test allows 16 × 64 = 1,024 times.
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
        const ACCEPTOR_COUNT: usize = 1;
        Solo::start(LEARNER, || {
            Node::Learner(Learner::new(proposers.to_vec(), ACCEPTOR_COUNT, Timeouts::default()))
        })
        .0
    };
    let poll = |solo: &mut Solo<Node>| solo.fire_next_timer().map(|(_, sent)| sent).unwrap_or_default();
    let expect_no_ask = |rule: &str, sent: Vec<Sent<Message>>| {
        let has_asked = sent.iter().any(|sent| sent.message == Message::Ask);
        assert!(!has_asked, "rule broken: {rule}\n  expected: no Ask\n  got: {}", describe(&sent));
    };

    // No proposer replies. The learner must ask all 3 within 3 timeouts, and again within the next 3.
    let mut solo = learner(&PROPOSERS);
    for _cycle in 0..2 {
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

    // A proposer replies with the chosen value.
    solo.receive(PROPOSERS[0], Message::Chosen { value: Value::from("red") });
    expect_no_ask("a learner stops asking once it has learned the value", poll(&mut solo));

    expect_no_ask("a learner without proposers does nothing", poll(&mut learner(&[])));

    // With 3 acceptors, a learner needs 2 votes. It receives 1, and the others are delayed.
    let (mut solo, _) =
        Solo::start(LEARNER, || Node::Learner(Learner::new(PROPOSERS.to_vec(), 3, Timeouts::default())));
    let ballot = Ballot { round: 1, proposer: PROPOSERS[0] };
    let vote = Message::Accepted(Proposal { ballot, value: Value::from("red") });
    solo.receive(ACCEPTOR, vote.clone());
    let sent = poll(&mut solo);
    assert!(
        sent.iter().any(|sent| sent.message == Message::Ask),
        "rule broken: a learner asks until it has learned the value, even if it has some votes\n  expected: an Ask\n  got: {}",
        describe(&sent)
    );

    // No proposer replies, but the second vote arrives.
    solo.receive(OTHER_ACCEPTOR, vote);
    let outputs = solo.take_outputs();
    assert!(
        outputs == [paxos::Output::Learned(Value::from("red"))],
        "rule broken: a learner keeps its votes when it asks\n  expected: red is learned from one vote before the Ask and one after it\n  got: outputs {outputs:?}"
    );
}

/// Checks how a proposer answers an `Ask` in each phase.
fn check_answers() {
    let seed = 0;
    let mut solo = proposer(seed, Timeouts::default());

    // Nothing is chosen yet, so the learner asks twice in vain.
    for rule in [
        "an idle proposer starts a ballot for a learner",
        "a proposer that found nothing to propose is idle, so the next Ask starts a ballot",
    ] {
        let ballot = expect_prepare(rule, &solo.receive(LEARNER, Message::Ask));
        solo.receive(ACCEPTOR, Message::Promise { ballot, accepted: None });
    }

    // A client requests red.
    let sent = solo.receive(CLIENT, Message::Request { value: Value::from("red") });
    let ballot = expect_prepare(
        "a proposer that found nothing to propose is idle, so a request starts a ballot",
        &sent,
    );

    // The learner asks once in each phase, just before the acceptor's reply. The ballot must still complete.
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

    // The learner asks after the decision.
    let sent = solo.receive(LEARNER, Message::Ask);
    expect_sent("a proposer that knows the decision replies to an Ask", &sent, LEARNER, &chosen);
}

/// A learner's `Ask` starts a ballot at a proposer that has no value and no clients. The proposer must still
/// retransmit, back off, retry, and record the decision.
fn check_ballot_without_clients() {
    const START: &str = "an idle proposer starts a ballot for a learner";
    const RESEND: &str = "a ballot without clients is retransmitted like any other";
    let seed = 0;
    let mut solo = proposer(seed, Timeouts::default());

    // The first Prepare is lost.
    let first = expect_prepare(START, &solo.receive(LEARNER, Message::Ask));
    let sent = fire_until(&mut solo, Timer::Resend);
    expect_sent(RESEND, &sent, ACCEPTOR, &Message::Prepare { ballot: first });

    // The acceptor refuses the retransmission, because it has accepted red in a rival's ballot.
    let rival_ballot = Ballot { proposer: PROPOSERS[1], ..first };
    solo.receive(ACCEPTOR, Message::Nack { ballot: first, promised: rival_ballot });
    let Some(backoff) = remaining_backoff(&solo) else {
        panic!(
            "rule broken: a rejected proposer backs off even if it has no value\n  expected: Timer::BackOff is set\n  got: the timers {:?}",
            solo.timers().collect::<Vec<_>>()
        )
    };

    // The learner asks again during the backoff.
    let sent = solo.receive(LEARNER, Message::Ask);
    let has_prepared = sent.iter().any(|sent| matches!(sent.message, Message::Prepare { .. }));
    let remaining = remaining_backoff(&solo);
    assert!(
        !has_prepared && remaining == Some(backoff),
        "rule broken: an Ask neither ends nor restarts a backoff\n  expected: no Prepare, and a remaining backoff of {backoff:?}\n  got: {}, and a remaining backoff of {remaining:?}",
        describe(&sent)
    );

    // The next ballot finds red, and its first Accept is lost.
    let sent = fire_until(&mut solo, Timer::BackOff);
    let second = expect_prepare("a proposer retries after its backoff even if it has no clients", &sent);
    let report = Proposal { ballot: rival_ballot, value: Value::from("red") };
    solo.receive(ACCEPTOR, Message::Promise { ballot: second, accepted: Some(report) });
    let red = Proposal { ballot: second, value: Value::from("red") };
    let sent = fire_until(&mut solo, Timer::Resend);
    expect_sent(RESEND, &sent, ACCEPTOR, &Message::Accept(red.clone()));

    // The acceptor accepts the retransmission, but its message to the learner is lost.
    solo.receive(ACCEPTOR, Message::Accepted(red.clone()));
    let sent = solo.receive(LEARNER, Message::Ask);
    let chosen = Message::Chosen { value: red.value };
    expect_sent("a proposer records the decision even if it has no clients", &sent, LEARNER, &chosen);
}

/// A proposer starts a ballot for a learner and crashes, 3 times in a row. It must never reuse a ballot.
fn check_crash_without_clients() {
    const RULE: &str = "(7) a ballot that an Ask starts is durable like any other";
    let seed = 0;
    let mut solo = proposer(seed, Timeouts::default());
    let mut used_ballots = Vec::new();

    for _ in 0..3 {
        let sent = solo.receive(LEARNER, Message::Ask);
        let ballot = expect_prepare("an idle proposer starts a ballot for a learner", &sent);
        assert!(
            sent.iter().all(|sent| sent.durable),
            "rule broken: {RULE}\n  expected: write, sync, then send\n  got: the Prepare of ballot {ballot} was sent before the sync"
        );
        assert!(
            used_ballots.iter().all(|used: &Ballot| *used < ballot),
            "rule broken: {RULE}\n  expected: a ballot above {used_ballots:?}, which were used before the crash\n  got: ballot {ballot}"
        );

        used_ballots.push(ballot);
        solo.crash_and_restart(simnet::DiskOutcome::LoseUnsynced);
    }
}

/// Each proposer is close to one half of the acceptors and far from the other, and a majority needs both
/// halves. A proposer's `Prepare` therefore reaches its near half before its rival's `Accept` does. Link
/// delays are constant, so with equal backoffs the two preempt each other forever.
#[test]
fn part_e_two_proposers_end_their_duel() {
    // A message takes 1 ms to a near acceptor, and 1 + 9 = 10 ms to a far one.
    let near_delay = ms(1);
    let extra_far_delay = ms(9);
    // `resend` is far above the longest round trip of 20 ms, and no learner or client sends anything after the
    // first requests. Only the backoff can therefore end the duel.
    let timeouts = Timeouts { resend: ms(200), back_off: ms(5), ask: NEVER, retry: NEVER };

    // There are 2 proposers and 1 learner. The `left` acceptors are near p1, and the `right` ones near p2.
    for (acceptors, left, right) in [(2, &["a1"][..], &["a2"][..]), (4, &["a1", "a2"], &["a3", "a4"])] {
        let mut test_case = TestCase::fault_free(Roles::new(2, acceptors, 1, &["red", "blue"], timeouts));
        test_case.storm.weather.delay = Delay::fixed(near_delay);
        for (proposer, far) in [("p1", right), ("p2", left)] {
            let far: Vec<_> = far.iter().map(|name| (*name).into()).collect();
            let there =
                Fault::Slow { from: vec![proposer.into()], to: far.clone(), by: extra_far_delay.into() };
            let back = Fault::Slow { from: far, to: vec![proposer.into()], by: extra_far_delay.into() };
            test_case.storm.plan = test_case.storm.plan.at(ms(0), there).at(ms(0), back);
        }
        let waiting = [test_case.setup.learners(), test_case.setup.clients()].concat();

        Campaign::new(this_test!()).seeds(100).firing(&["slow"]).run(|trial| {
            let mut sim = test_case.begin(trial);
            let rule =
                "dueling proposers eventually decide, because randomized backoff lets one of them finish";
            // A ballot takes two round trips, or 40 ms, so 20 s are the time of 500 ballots.
            sim.must_reach(rule, Duration::from_secs(20), |sim| setup::all_know(sim, &waiting));
            sim
        });
    }

    // The backoff must grow in whichever phase the ballots are rejected.
    check_backoff(Timeouts::default(), RejectedIn::Phase1);
    check_backoff(Timeouts::default(), RejectedIn::Phase2);

    // Its range must follow the setting. These timeouts suit a network that is 50 times slower.
    let slow_timeouts = Timeouts { resend: ms(2_000), back_off: ms(1_000), ..Timeouts::default() };
    check_backoff(slow_timeouts, RejectedIn::Phase1);
}

/// The smallest cluster has 1 proposer, 1 acceptor and 1 learner. A client requests red, and nothing fails.
#[test]
fn part_e_one_acceptor_is_a_majority_of_one() {
    let test_case = TestCase::fault_free(Roles::new(1, 1, 1, &["red"], Timeouts::default()));
    let waiting = [test_case.setup.learners(), test_case.setup.clients()].concat();

    Campaign::new(this_test!()).seeds(100).run(|trial| {
        let mut sim = test_case.begin(trial);
        // A decision takes 6 sequential messages of at most 10 ms each, so 100 ms leave a margin.
        sim.must_reach("a cluster of one acceptor decides", ms(100), |sim| setup::all_know(sim, &waiting));
        sim
    });
}

/// A partition separates 2 proposers, 1 learner and 2 clients from every majority of the acceptors. Nothing
/// may be decided until it heals.
#[test]
fn part_e_a_minority_never_decides() {
    let partition_length = Duration::from_secs(5);
    let time_to_decide = Duration::from_secs(5);

    // The proposers can reach 1 of 3, 2 of 5, or 2 of 4 acceptors.
    for (acceptors, minority) in [(3, vec!["a1"]), (5, vec!["a1", "a2"]), (4, vec!["a1", "a2"])] {
        let mut test_case =
            TestCase::fault_free(Roles::new(2, acceptors, 1, &["red", "blue"], Timeouts::default()));
        // Put all proposers, learners and clients on a side that has at most half of the acceptors.
        let all_acceptors: Vec<_> = (1..=acceptors).map(|number| format!("a{number}")).collect();
        let unreachable_acceptors = all_acceptors
            .iter()
            .filter(|name| !minority.contains(&name.as_str()))
            .map(|name| name.as_str().into())
            .collect();
        let mut proposers_side: Vec<_> = ["p1", "p2", "l1", "c1", "c2"].map(Into::into).to_vec();
        proposers_side.extend(minority.iter().map(|name| (*name).into()));
        let partition = Fault::Partition { sides: vec![proposers_side, unreachable_acceptors] };
        test_case.storm.plan = Plan::new().during(ms(0), partition_length, partition);
        let waiting = [test_case.setup.learners(), test_case.setup.clients()].concat();

        Campaign::new(this_test!()).seeds(20).firing(&["partition"]).run(|trial| {
            let mut sim = test_case.begin(trial);
            sim.run_for(partition_length);

            // A client outputs `Asked` when it starts. Any other output reports a decision.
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
            sim.must_reach(LIVENESS, time_to_decide, |sim| setup::all_know(sim, &waiting));
            sim
        });
    }
}

/// All early `Promise`s are lost, and no other proposer or client retry starts a new ballot. Only
/// retransmission can make progress.
#[test]
fn part_e_a_lost_promise_is_asked_for_again() {
    // 1 proposer, 3 acceptors, 1 learner, and a client that sends its request only once.
    let timeouts = Timeouts { retry: NEVER, ..Timeouts::default() };
    let mut test_case = TestCase::fault_free(Roles::new(1, 3, 1, &["red"], timeouts));
    // Empty `from` and `to` lists mean all nodes. The loss lasts 60 ms, which is longer than the resend timeout
    // of 40 ms, so the replies to the first retransmission are normally lost too.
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
    // 1 proposer, 3 acceptors and 2 learners. l2 is isolated for the first 2 s, and has 2 s more to catch up.
    let mut test_case = TestCase::fault_free(Roles::new(1, 3, 2, &["red"], Timeouts::default()));
    test_case.storm.plan =
        Plan::new().during(ms(0), Duration::from_secs(2), Fault::Isolate { node: "l2".into() });
    let waiting = test_case.setup.learners();

    // In at least one run, a learner must learn the value from a proposer's Chosen (`coverage_goal::TOLD`).
    Campaign::new(this_test!()).seeds(50).firing(&["isolate"]).reaching(&[coverage_goal::TOLD]).run(
        |trial| {
            let mut sim = test_case.begin(trial);
            let rule = "an isolated learner learns the chosen value once it is reconnected";
            sim.must_reach(rule, Duration::from_secs(4), |sim| setup::all_know(sim, &waiting));
            sim
        },
    );

    check_polling();
}

/// Every node that learned the value crashes. A learner's `Ask` must make a proposer recover it from the
/// acceptors.
#[test]
fn part_e_a_value_is_found_again_when_only_acceptors_remember() {
    // Without faults, red is chosen long before the crash.
    let crash_time = Duration::from_secs(1);
    let downtime = ms(50);
    let after_restart = crash_time + downtime + ms(50);

    // There are 2 proposers, 3 acceptors and 1 learner. A crash that is planned with `during` ends in a restart.
    let mut test_case = TestCase::fault_free(Roles::new(2, 3, 1, &["red"], Timeouts::default()));
    let mut plan = Plan::new();
    for node in ["p1", "p2", "l1"] {
        let crash = Fault::Crash { node: node.into(), disk: simnet::DiskOutcome::LoseUnsynced };
        plan = plan.during(crash_time, downtime, crash);
    }
    // A fault that is planned with `at` never ends. The client stays down, so no request starts a ballot, and
    // what happens to its disk does not matter.
    plan = plan.at(crash_time, Fault::Crash { node: "c1".into(), disk: simnet::DiskOutcome::Keep });
    test_case.storm.plan = plan;
    let waiting = test_case.setup.learners();

    Campaign::new(this_test!()).seeds(50).firing(&["crash"]).run(|trial| {
        let mut sim = test_case.begin(trial);
        sim.run_for(after_restart);

        let rule = "a learner's Ask makes a proposer recover the chosen value from the acceptors";
        sim.must_reach(rule, Duration::from_secs(4), |sim| setup::all_know(sim, &waiting));
        sim
    });

    check_answers();
    check_ballot_without_clients();
    check_crash_without_clients();
}

/// Each seed generates a cluster and a storm with network faults, crashes and disk faults. Then the faults
/// stop, and at least one proposer and a majority of the acceptors are up. Every learner and client must learn
/// the value within 20 times the sum of `ask`, `resend`, `retry` and the longest backoff.
#[test]
fn part_e_decides_after_any_storm() {
    Campaign::new(this_test!())
        .seeds(4_000)
        // In at least one run each, a learner learns the value by asking, a proposer adopts a reported value,
        // and an acceptor restarts after a vote.
        .reaching(&[coverage_goal::TOLD, coverage_goal::ADOPTED, coverage_goal::ACCEPTOR_RESTART_ACCEPTED])
        // Each of these faults must take effect in at least one run. "replay" delivers old messages again.
        .firing(&["crash", "partition", "pause", "replay", "disk_bit_flipped", "disk_wiped"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}
