//! Part E, second half: Ben-Or's randomized consensus.

mod assertions;
mod two_sided;

use assertions::{addressed, expect_verified, expect_with, list, process_name, require};
use messages::ben_or::rules::{COUNTED, TERMINATION, coverage_goal};
use messages::ben_or::standstill::{PROGRESS, Standstill};
use messages::ben_or::{BenOr, Bit, Coin, Message, Output, Roles};
use simnet::checked::Question;
use simnet::fault::Fault;
use simnet::lab::{Setup, TestCase};
use simnet::rule::expect;
use simnet::solo::Sent;
use simnet::{Campaign, Delay, NodeId, Observe, Sim, Solo, Violation, this_test};
use std::time::Duration;

use Bit::{One, Zero};

const ME: NodeId = NodeId(0);

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn report(round: u32, value: Bit) -> Message {
    Message::Report { round, value }
}

fn proposal(round: u32, value: Option<Bit>) -> Message {
    Message::Proposal { round, value }
}

/// Starts `p1` with the initial value 0, in a cluster of `count` processes of which `faulty` may crash.
fn process(count: u32, faulty: usize) -> (Solo<BenOr>, Vec<Sent<Message>>) {
    Solo::start(ME, move || BenOr::new((0..count).map(NodeId).collect(), faulty, Zero, Coin::Fair))
}

/// Formats messages with their receivers, and merges the consecutive copies of a broadcast.
fn describe(sent: &[(NodeId, Message)]) -> String {
    let broadcasts = sent.chunk_by(|a, b| a.1 == b.1).map(|copies| {
        let receivers: Vec<String> = copies.iter().map(|(to, _)| process_name(*to)).collect();
        format!("{:?} to {}", copies[0].1, receivers.join(" "))
    });
    list(broadcasts, "no message")
}

#[track_caller]
fn expect_round(rule: &str, solo: &Solo<BenOr>, expected: u32) {
    expect_with(rule, expected, solo.process().view().round, |round| format!("p1 is in round {round}"));
}

#[track_caller]
fn expect_decisions(rule: &str, solo: &mut Solo<BenOr>, expected: &[Output]) {
    expect_with(rule, expected, &solo.take_outputs(), |outputs| {
        list(
            outputs.iter().map(|output| format!("decides {} in round {}", output.value, output.round)),
            "no decision",
        )
    });
}

/// Checks that `sent` consists of exactly one broadcast of each of `messages` to the other processes.
#[track_caller]
fn expect_broadcasts(rule: &str, sent: &[Sent<Message>], count: u32, messages: &[Message]) {
    let expected: Vec<(NodeId, Message)> =
        messages.iter().flat_map(|message| (1..count).map(|to| (NodeId(to), *message))).collect();
    expect_with(rule, expected, addressed(sent), |sent| describe(sent));
}

/// Delivers one message each from `p2`, `p3`, and so on. Returns the response to the last one.
fn deliver(solo: &mut Solo<BenOr>, messages: &[Message]) -> Vec<Sent<Message>> {
    let mut sent = Vec::new();
    for (from, message) in (1..).zip(messages) {
        sent = solo.receive(NodeId(from), *message);
    }
    sent
}

/// Round 1 starts with a broadcast of the initial value.
#[test]
fn part_e_begins_with_a_report_to_all() {
    let (solo, sent) = process(3, 1);
    expect_broadcasts("round 1 starts with a report of the initial value", &sent, 3, &[report(1, Zero)]);
    expect_round("a process's own report does not complete a phase when n = 3", &solo, 1);
}

/// Each phase ends with exactly n - f messages, counting the process's own.
#[test]
fn part_e_waits_for_all_but_f() {
    let (mut solo, _) = process(5, 2);
    expect_broadcasts(
        "with n = 5 and f = 2, 2 reports do not complete the phase",
        &solo.receive(NodeId(1), report(1, Zero)),
        5,
        &[],
    );
    let sent = solo.receive(NodeId(4), report(1, Zero));
    expect_broadcasts(
        "with n = 5 and f = 2, 3 reports complete the phase, counting the process's own",
        &sent,
        5,
        &[proposal(1, Some(Zero))],
    );
    expect_broadcasts(
        "with n = 5 and f = 2, 2 proposals do not end the round",
        &solo.receive(NodeId(1), proposal(1, None)),
        5,
        &[],
    );
    let sent = solo.receive(NodeId(2), proposal(1, None));
    expect_broadcasts("with n = 5 and f = 2, 3 proposals end the round", &sent, 5, &[report(2, Zero)]);

    // With f = 1, a majority is not enough.
    let (mut solo, _) = process(5, 1);
    let rule = "with n = 5 and f = 1, a phase ends after exactly 4 messages";
    expect_broadcasts(rule, &deliver(&mut solo, &[report(1, Zero); 2]), 5, &[]);
    expect_broadcasts(rule, &solo.receive(NodeId(3), report(1, Zero)), 5, &[proposal(1, Some(Zero))]);
    expect_broadcasts(rule, &deliver(&mut solo, &[proposal(1, Some(Zero)); 2]), 5, &[]);
    expect_broadcasts(rule, &solo.receive(NodeId(3), proposal(1, None)), 5, &[report(2, Zero)]);
}

/// A proposal needs a majority of all n processes, and not only of the received reports.
#[test]
fn part_e_proposes_only_what_more_than_half_of_all_report() {
    // 0 has a majority of the 3 received reports, but not of the 5 processes.
    let (mut solo, _) = process(5, 2);
    let sent = deliver(&mut solo, &[report(1, Zero), report(1, One)]);
    expect_broadcasts(
        "(BO4) 2 equal reports are not a majority of 5 processes, even if only 3 have reported",
        &sent,
        5,
        &[proposal(1, None)],
    );
    // Exactly half is not a majority.
    let (mut solo, _) = process(4, 1);
    let sent = deliver(&mut solo, &[report(1, Zero), report(1, One)]);
    expect_broadcasts(
        "(BO4) 2 equal reports are not a majority of 4 processes",
        &sent,
        4,
        &[proposal(1, None)],
    );
    let (mut solo, _) = process(4, 1);
    let sent = deliver(&mut solo, &[report(1, Zero), report(1, Zero)]);
    expect_broadcasts("3 equal reports are a majority of 4 processes", &sent, 4, &[proposal(1, Some(Zero))]);
    // The majority differs from the process's own preference.
    let (mut solo, _) = process(5, 1);
    let sent = deliver(&mut solo, &[report(1, One), report(1, One), report(1, One)]);
    expect_broadcasts(
        "a process proposes the majority value, even if it differs from its own preference",
        &sent,
        5,
        &[proposal(1, Some(One))],
    );
}

/// A process decides a value once it has f + 1 proposals for it.
#[test]
fn part_e_decides_when_more_than_f_propose() {
    let (mut solo, _) = process(5, 2);
    deliver(&mut solo, &[report(1, Zero), report(1, Zero)]);
    let sent = deliver(&mut solo, &[proposal(1, Some(Zero)), proposal(1, Some(Zero))]);
    expect_decisions(
        "with f = 2, 3 proposals for a value decide it",
        &mut solo,
        &[Output { value: Zero, round: 1 }],
    );
    expect_broadcasts("a process reports its decided value in the next round", &sent, 5, &[report(2, Zero)]);

    for (faulty, decisions) in [(2, &[][..]), (1, &[Output { value: Zero, round: 1 }])] {
        // The process and p2 propose 0, and the rest of the quorum proposes no value.
        let (mut solo, _) = process(5, faulty);
        deliver(&mut solo, &[report(1, Zero); 3][..4 - faulty]);
        deliver(&mut solo, &[proposal(1, Some(Zero)), proposal(1, None), proposal(1, None)][..4 - faulty]);
        let rule = format!("(BO6) 2 proposals decide only if they are more than f, and f = {faulty}");
        expect_decisions(&rule, &mut solo, decisions);
    }
}

/// A single proposal is adopted as the preference, but is not decided.
#[test]
fn part_e_adopts_what_a_single_process_proposes() {
    let (mut solo, _) = process(5, 2);
    // The process reports 0 and proposes no value. Only one other process proposes 1.
    deliver(&mut solo, &[report(1, One), report(1, One)]);
    let sent = deliver(&mut solo, &[proposal(1, Some(One)), proposal(1, None)]);
    expect_decisions("(BO6) with f = 2, a single proposal does not decide", &mut solo, &[]);
    expect_broadcasts(
        "(BO5) a single proposal is adopted, because another process may have decided its value",
        &sent,
        5,
        &[report(2, One)],
    );
}

/// Over 400 rounds without proposals, the coin is balanced, is independent between 2 seeds, and leads to no decision.
#[test]
fn part_e_flips_a_coin_when_nobody_proposes() {
    let [flips, others] = [0, 1].map(flips);
    // The mean of 400 fair flips is 200 and the standard deviation is 10, so this allows 5 standard
    // deviations.
    let about_half = "150 to 250 of 400 flips";
    let zeros = flips.iter().filter(|bit| **bit == Zero).count();
    let rule = "a fair coin returns each bit with probability 1/2";
    require(
        rule,
        (150..=250).contains(&zeros),
        format!("{about_half} are 0"),
        format!("flips that are 0: {zeros}"),
    );
    // The flips must also depend on the seed. A balanced but fixed sequence would let an adversarial
    // scheduler predict them and prevent a decision.
    let equal = flips.iter().zip(&others).filter(|(flip, other)| flip == other).count();
    let rule = "the coin is random: different seeds give independent flips";
    let expected = format!("{about_half} are equal for seeds 0 and 1");
    require(rule, (150..=250).contains(&equal), expected, format!("equal flips: {equal}"));
}

/// Returns the coin flips of a process in 400 rounds in which no value is proposed.
#[track_caller]
fn flips(seed: u64) -> Vec<Bit> {
    let processes: Vec<NodeId> = (0..3).map(NodeId).collect();
    let (mut solo, _) =
        Solo::start_with(seed, ME, move || BenOr::new(processes.clone(), 1, Zero, Coin::Fair));
    let mut flip = |round| {
        // p2 always reports the opposite value, so that neither value has a majority of the 3 processes.
        let opposite = if solo.process().view().preference == Zero { One } else { Zero };
        solo.receive(NodeId(1), report(round, opposite));
        let sent = solo.receive(NodeId(2), proposal(round, None));
        let Some(Message::Report { value, .. }) = sent.last().map(|sent| sent.message) else {
            let got = describe(&addressed(&sent));
            panic!("rule broken: {COUNTED}\n  expected: a report for round {}\n  got: {got}", round + 1);
        };
        value
    };
    let flips = (1..=400).map(&mut flip).collect();
    expect_decisions("a coin flip is not a decision", &mut solo, &[]);
    flips
}

/// In both phases, 5 copies of one message count once.
#[test]
fn part_e_counts_processes_not_messages() {
    let (mut solo, _) = process(5, 2);
    for _ in 0..5 {
        expect_broadcasts(
            "repeated reports from one process count once",
            &solo.receive(NodeId(1), report(1, Zero)),
            5,
            &[],
        );
    }
    solo.receive(NodeId(2), report(1, Zero));
    for _ in 0..5 {
        expect_broadcasts(
            "repeated proposals from one process count once",
            &solo.receive(NodeId(1), proposal(1, Some(Zero))),
            5,
            &[],
        );
    }
    expect_decisions("repeated proposals from one process do not decide", &mut solo, &[]);
}

/// Messages for future rounds are stored until they are needed, and messages for past rounds have no effect.
#[test]
fn part_e_keeps_what_comes_too_early_and_forgets_what_comes_too_late() {
    let (mut solo, _) = process(3, 1);
    // p2 has already finished both phases of rounds 1 and 2, and its first report is delayed.
    for message in [proposal(1, None), report(2, One), proposal(2, None)] {
        expect_broadcasts(
            "a message of a later phase or round does not end the current phase",
            &solo.receive(NodeId(1), message),
            3,
            &[],
        );
    }
    let sent = solo.receive(NodeId(1), report(1, One));
    let rule = "the missing report completes every phase whose messages were stored";
    require(
        rule,
        sent.len() == 2 * 4,
        "4 broadcasts to p2 and p3, ending with the report of round 3",
        describe(&addressed(&sent)),
    );
    expect_round("(BO6) the stored messages complete rounds 1 and 2", &solo, 3);

    let rule = "a message for a past round has no effect";
    expect_broadcasts(rule, &solo.receive(NodeId(2), report(1, Zero)), 3, &[]);
    expect_broadcasts(rule, &solo.receive(NodeId(2), proposal(2, None)), 3, &[]);
    expect_round(rule, &solo, 3);

    // p2 has finished 5 rounds together with p3, and its messages arrive in reverse order.
    let rounds_ahead = 5;
    let (mut solo, _) = process(3, 1);
    for round in (1..=rounds_ahead).rev() {
        solo.receive(NodeId(1), proposal(round, None));
        solo.receive(NodeId(1), report(round, One));
    }
    let rule = "messages are stored for every future round, and not only for the next one";
    expect_round(rule, &solo, rounds_ahead + 1);
}

/// A process that has decided takes part in one more round, and then halts.
#[test]
fn part_e_goes_one_more_round_for_the_others() {
    let (mut solo, _) = process(3, 1);
    solo.receive(NodeId(1), report(1, Zero));
    let sent = solo.receive(NodeId(1), proposal(1, Some(Zero)));
    expect_broadcasts(
        "a process that has decided takes part in the next round",
        &sent,
        3,
        &[report(2, Zero)],
    );
    let sent = solo.receive(NodeId(1), report(2, Zero));
    expect_broadcasts(
        "a process that has decided also proposes in the next round",
        &sent,
        3,
        &[proposal(2, Some(Zero))],
    );
    let sent = solo.receive(NodeId(1), proposal(2, Some(Zero)));
    expect_broadcasts("a process halts one round after its decision", &sent, 3, &[]);
    expect_decisions("(BO3) a process decides once", &mut solo, &[Output { value: Zero, round: 1 }]);

    let rule = "a process that has halted ignores the messages of slower processes";
    for message in [report(2, Zero), proposal(2, Some(Zero)), report(3, Zero)] {
        expect_broadcasts(rule, &solo.receive(NodeId(2), message), 3, &[]);
    }
    expect_decisions(rule, &mut solo, &[]);
}

/// Returns the number of processes that have decided.
fn decided(sim: &Sim<BenOr>) -> usize {
    sim.outputs().len()
}

/// Checks validity: if all initial values are equal, that value is decided, and no coin is needed.
#[test]
fn part_e_decides_in_the_first_round_when_all_begin_alike() {
    for (count, value) in [(2, Zero), (3, One), (4, One), (5, Zero), (7, One)] {
        let mut test_case = TestCase::fault_free(Roles::beginning_with(&vec![value; count]));
        for (_, node) in (0..test_case.setup.faulty()).zip(["p1", "p2", "p3"]) {
            let crash = Fault::Crash { node: node.into(), disk: simnet::DiskOutcome::Wipe };
            test_case.storm.plan = test_case.storm.plan.at(ms(0), crash);
        }
        let roles = test_case.setup.clone();
        Campaign::new(this_test!()).seeds(100).run(|trial| {
            let mut sim = test_case.begin(trial);
            let rule = "(BO2) if all initial values are equal, that value is decided in round 1, even if f processes crash";
            sim.must_reach(rule, ms(20), |sim| decided(sim) == count - roles.faulty());
            if let Some(timed) = sim.outputs().iter().find(|timed| timed.output != Output { value, round: 1 }) {
                let got = format!("{} decides {} in round {}", sim.name(timed.node), timed.output.value, timed.output.round);
                sim.violate(Violation::new(rule, format!("{value} in round 1"), got));
            }
            sim
        });
    }
}

/// A limit on the rounds for the seeds of this test. The algorithm itself has no such bound.
const MAX_ROUNDS: u32 = 40;

/// Without faults, 3 and 5 processes with mixed initial values decide within 40 rounds, for 2,000 seeds each.
#[test]
fn part_e_decides_with_probability_1() {
    for values in [&[Zero, One, One][..], &[Zero, One, Zero, One, One]] {
        let roles = Roles::beginning_with(values);
        let test_case = TestCase::fault_free(roles.clone());
        Campaign::new(this_test!())
            .seeds(2_000)
            .reaching(&[
                coverage_goal::FLIPPED,
                coverage_goal::ADOPTED,
                coverage_goal::THIRD_ROUND,
                coverage_goal::SPLIT,
            ])
            .run(|trial| {
                let mut sim = test_case.begin(trial);
                sim.must_reach(TERMINATION, roles.liveness_timeout(), |sim| decided(sim) == values.len());
                let rounds = sim.outputs().iter().map(|timed| timed.output.round).max().unwrap_or(0);
                if rounds > MAX_ROUNDS {
                    let rule = "without faults, all processes decide within a few rounds";
                    sim.violate(Violation::new(
                        rule,
                        format!("at most {MAX_ROUNDS} rounds"),
                        format!("{rounds} rounds"),
                    ));
                }
                sim
            });
    }
}

/// With up to f crashes, every invariant holds and every running process decides.
#[test]
fn part_e_all_that_are_up_decide_the_same_bit() {
    Campaign::new(this_test!())
        .seeds(4_000)
        .reaching(&[
            coverage_goal::FLIPPED,
            coverage_goal::ADOPTED,
            coverage_goal::NOT_TOGETHER,
            coverage_goal::AHEAD,
            coverage_goal::BEHIND,
            coverage_goal::THIRD_ROUND,
        ])
        .firing(&["crash", "crash_amid", "duplicate", "late", "partition", "pause", "slow", "replay"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}

/// Returns 3 processes on a lossless network in which some links are always slower than others.
fn standstill(coin: Coin) -> TestCase<Roles> {
    let mut test_case = TestCase::fault_free(Roles { coin, ..Roles::default() });
    test_case.storm.weather.delay = Delay::fixed(ms(1));
    // p1 and p2 receive each other's reports first, and p3 receives that of p1. Each process sees one 0 and
    // one 1, so none sees a majority.
    for (from, to) in [("p3", "p1"), ("p3", "p2"), ("p2", "p3")] {
        let slow = Fault::Slow { from: vec![from.into()], to: vec![to.into()], by: ms(9).into() };
        test_case.storm.plan = test_case.storm.plan.at(ms(0), slow);
    }
    test_case
}

/// With a stuck coin, a lossless network prevents a decision for 9,000 rounds.
#[test]
fn part_e_without_a_coin_some_weather_prevents_a_decision_for_ever() {
    let test_case = standstill(Coin::Stuck);
    Campaign::new(this_test!()).seeds(5).firing(&["slow"]).run(|trial| {
        let mut sim = test_case.begin(trial);
        sim.run_for(Duration::from_secs(20));
        let rounds: Vec<u32> = test_case
            .setup
            .processes()
            .iter()
            .filter_map(|node| Some(sim.process(*node)?.view().round))
            .collect();
        let standstill = sim.outputs().is_empty() && rounds.iter().all(|round| *round > 9_000);
        if !standstill && sim.violation().is_none() {
            let got = format!("decisions: {}, round of each process: {rounds:?}", sim.outputs().len());
            let rule = "without randomness, a fair network can keep all processes from deciding";
            sim.violate(Violation::new(rule, "no decision in 9,000 rounds", got));
        }
        sim
    });
}

/// With a fair coin, the same network allows a decision within 500 ms, for 500 seeds.
#[test]
fn part_e_with_a_coin_the_same_weather_does_not() {
    let test_case = standstill(Coin::Fair);
    Campaign::new(this_test!()).seeds(500).firing(&["slow"]).reaching(&[coverage_goal::FLIPPED]).run(
        |trial| {
            let mut sim = test_case.begin(trial);
            sim.must_reach(TERMINATION, ms(500), |sim| decided(sim) == 3);
            sim
        },
    );
}

/// With a deterministic coin, the model checker finds a schedule in which a round changes nothing. Such a
/// round can repeat forever.
#[test]
fn part_e_without_a_coin_some_round_changes_nothing() {
    // The process adopts 1 in round 1, and has to flip its coin in round 2.
    let (mut solo, _) = Solo::start(ME, || BenOr::new((0..3).map(NodeId).collect(), 1, Zero, Coin::Stuck));
    for message in [report(1, One), proposal(1, Some(One)), report(2, Zero)] {
        solo.receive(NodeId(1), message);
    }
    let sent = solo.receive(NodeId(1), proposal(2, None));
    expect_broadcasts(
        "a stuck coin returns the initial value, not the preference",
        &sent,
        3,
        &[report(3, Zero)],
    );
    let roles = Roles { coin: Coin::Stuck, ..Roles::default() };
    let question = Question::new(&roles.cluster(), Standstill::new(roles.initial()))
        .within(|process: &BenOr| process.view().round <= 2);
    let answer = question.check("02-messages", &format!("{roles}"));
    let Some((violation, _)) = answer.broken else {
        panic!(
            "rule broken: with a stuck coin, some round makes no progress\n  expected: a schedule with such a round\n  got: no such schedule in {} states",
            answer.unique_states
        )
    };
    expect(
        "the model checker finds a round without progress, and no other violation",
        PROGRESS,
        violation.rule.as_str(),
    );
}

/// BO1 to BO6 hold in every schedule of 2 rounds among 3 processes with mixed initial values.
#[test]
fn part_e_no_schedule_of_three_processes_breaks_a_lemma() {
    let roles = Roles::small();
    let bounds = roles.bounds();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let question = two_sided::question(&roles, [Zero, One].map(seed_that_flips));

    let answer = question.threads(threads).check("02-messages", &format!("{roles}; {bounds}"));

    expect_verified(&answer);
}

/// Returns a seed with which the first coin flip of `p1` is `bit`.
fn seed_that_flips(bit: Bit) -> u64 {
    // A fair coin returns the other bit for all of these seeds with probability 2^-32.
    let seeds = 32;
    for seed in 0..seeds {
        if flips(seed)[0] == bit {
            return seed;
        }
    }
    panic!(
        "rule broken: a fair coin returns each bit with probability 1/2\n  expected: a first flip of {bit} for some of {seeds} seeds\n  got: the other bit for every seed"
    );
}
