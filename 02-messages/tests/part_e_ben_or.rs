//! Part E, second half: Ben-Or's randomized consensus.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them.
//!
//! The fault `replay` delivers old messages again. `late` delivers the messages that a fault has blocked once
//! that fault ends. `crash_amid` crashes a node partway through a handler.
//!
//! The storms lose no messages: those that a partition blocks arrive after it heals.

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
use Message::{Proposal, Report};

/// The process under test.
const P1: NodeId = NodeId(0);
const P2: NodeId = NodeId(1);
const P3: NodeId = NodeId(2);
const P4: NodeId = NodeId(3);
const P5: NodeId = NodeId(4);

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// A cluster of `n` processes, of which `f` may crash.
#[derive(Clone, Copy)]
struct Size {
    n: u32,
    f: usize,
}

/// Starts `p1` with the initial value 0.
fn p1_preferring_zero(size: Size) -> (Solo<BenOr>, Vec<Sent<Message>>) {
    Solo::start(P1, move || BenOr::new((0..size.n).map(NodeId).collect(), size.f, Zero, Coin::Fair))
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
fn expect_broadcasts(rule: &str, sent: &[Sent<Message>], size: Size, messages: &[Message]) {
    let expected: Vec<(NodeId, Message)> =
        messages.iter().flat_map(|message| (1..size.n).map(|to| (NodeId(to), *message))).collect();
    expect_with(rule, expected, addressed(sent), |sent| describe(sent));
}

/// Delivers `messages`, each from its sender. Returns the response to the last one.
fn deliver(solo: &mut Solo<BenOr>, messages: &[(NodeId, Message)]) -> Vec<Sent<Message>> {
    let mut sent = Vec::new();
    for (from, message) in messages {
        sent = solo.receive(*from, *message);
    }
    sent
}

/// p1 has the initial value 0, and starts round 1 by reporting it to p2 and p3.
#[test]
fn part_e_ben_or_starts_by_broadcasting_its_initial_value() {
    let size = Size { n: 3, f: 1 };
    let (solo, sent) = p1_preferring_zero(size);

    expect_broadcasts(
        "round 1 starts with a report of the initial value",
        &sent,
        size,
        &[Report { round: 1, value: Zero }],
    );
    expect_round("a process's own report does not complete a phase when n = 3", &solo, 1);
}

/// p1 receives reports and proposals one by one. Each phase ends with exactly n - f messages, counting p1's
/// own, and p1 broadcasts nothing before that.
#[test]
fn part_e_ben_or_phase_waits_for_n_minus_f_messages() {
    let size = Size { n: 5, f: 2 };
    let (mut solo, _) = p1_preferring_zero(size);

    let sent = solo.receive(P2, Report { round: 1, value: Zero });
    expect_broadcasts("with n = 5 and f = 2, 2 reports do not complete the phase", &sent, size, &[]);

    let sent = solo.receive(P5, Report { round: 1, value: Zero });
    expect_broadcasts(
        "with n = 5 and f = 2, 3 reports complete the phase, counting the process's own",
        &sent,
        size,
        &[Proposal { round: 1, value: Some(Zero) }],
    );

    let sent = solo.receive(P2, Proposal { round: 1, value: None });
    expect_broadcasts("with n = 5 and f = 2, 2 proposals do not end the round", &sent, size, &[]);

    let sent = solo.receive(P3, Proposal { round: 1, value: None });
    expect_broadcasts(
        "with n = 5 and f = 2, 3 proposals end the round",
        &sent,
        size,
        &[Report { round: 2, value: Zero }],
    );

    // With f = 1, a majority is not enough.
    let size = Size { n: 5, f: 1 };
    let (mut solo, _) = p1_preferring_zero(size);

    let rule = "with n = 5 and f = 1, a phase ends after exactly 4 messages";

    let sent =
        deliver(&mut solo, &[(P2, Report { round: 1, value: Zero }), (P3, Report { round: 1, value: Zero })]);
    expect_broadcasts(rule, &sent, size, &[]);

    let sent = solo.receive(P4, Report { round: 1, value: Zero });
    expect_broadcasts(rule, &sent, size, &[Proposal { round: 1, value: Some(Zero) }]);

    let sent = deliver(
        &mut solo,
        &[(P2, Proposal { round: 1, value: Some(Zero) }), (P3, Proposal { round: 1, value: Some(Zero) })],
    );
    expect_broadcasts(rule, &sent, size, &[]);

    let sent = solo.receive(P4, Proposal { round: 1, value: None });
    expect_broadcasts(rule, &sent, size, &[Report { round: 2, value: Zero }]);
}

/// p1 has reported 0, and receives just enough reports to end phase 1. A proposal needs a majority of all n
/// processes, and not only of the received reports.
#[test]
fn part_e_ben_or_proposal_needs_a_majority_of_all_processes() {
    // 0 has a majority of the 3 received reports, but not of the 5 processes.
    let size = Size { n: 5, f: 2 };
    let (mut solo, _) = p1_preferring_zero(size);

    let sent =
        deliver(&mut solo, &[(P2, Report { round: 1, value: Zero }), (P3, Report { round: 1, value: One })]);
    expect_broadcasts(
        "(BO4) 2 equal reports are not a majority of 5 processes, even if only 3 have reported",
        &sent,
        size,
        &[Proposal { round: 1, value: None }],
    );

    // Exactly half is not a majority.
    let size = Size { n: 4, f: 1 };
    let (mut solo, _) = p1_preferring_zero(size);

    let sent =
        deliver(&mut solo, &[(P2, Report { round: 1, value: Zero }), (P3, Report { round: 1, value: One })]);
    expect_broadcasts(
        "(BO4) 2 equal reports are not a majority of 4 processes",
        &sent,
        size,
        &[Proposal { round: 1, value: None }],
    );

    let size = Size { n: 4, f: 1 };
    let (mut solo, _) = p1_preferring_zero(size);

    let sent =
        deliver(&mut solo, &[(P2, Report { round: 1, value: Zero }), (P3, Report { round: 1, value: Zero })]);
    expect_broadcasts(
        "3 equal reports are a majority of 4 processes",
        &sent,
        size,
        &[Proposal { round: 1, value: Some(Zero) }],
    );

    // The majority differs from the process's own preference.
    let size = Size { n: 5, f: 1 };
    let (mut solo, _) = p1_preferring_zero(size);

    let sent = deliver(
        &mut solo,
        &[
            (P2, Report { round: 1, value: One }),
            (P3, Report { round: 1, value: One }),
            (P4, Report { round: 1, value: One }),
        ],
    );
    expect_broadcasts(
        "a process proposes the majority value, even if it differs from its own preference",
        &sent,
        size,
        &[Proposal { round: 1, value: Some(One) }],
    );
}

/// p1 receives only reports of 0, so it proposes 0 itself. It decides 0 once it has f + 1 proposals for it,
/// counting its own.
#[test]
fn part_e_ben_or_decides_on_f_plus_one_proposals() {
    let size = Size { n: 5, f: 2 };
    let (mut solo, _) = p1_preferring_zero(size);

    deliver(&mut solo, &[(P2, Report { round: 1, value: Zero }), (P3, Report { round: 1, value: Zero })]);
    let sent = deliver(
        &mut solo,
        &[(P2, Proposal { round: 1, value: Some(Zero) }), (P3, Proposal { round: 1, value: Some(Zero) })],
    );

    expect_decisions(
        "with f = 2, 3 proposals for a value decide it",
        &mut solo,
        &[Output { value: Zero, round: 1 }],
    );
    expect_broadcasts(
        "a process reports its decided value in the next round",
        &sent,
        size,
        &[Report { round: 2, value: Zero }],
    );

    for (faulty, decisions) in [(2, vec![]), (1, vec![Output { value: Zero, round: 1 }])] {
        // The process and p2 propose 0, and the rest of the quorum proposes no value.
        let size = Size { n: 5, f: faulty };
        let (mut solo, _) = p1_preferring_zero(size);

        let reports = [P2, P3, P4].map(|from| (from, Report { round: 1, value: Zero }));
        let proposals = [
            (P2, Proposal { round: 1, value: Some(Zero) }),
            (P3, Proposal { round: 1, value: None }),
            (P4, Proposal { round: 1, value: None }),
        ];
        let others_in_quorum = size.n as usize - size.f - 1;

        deliver(&mut solo, &reports[..others_in_quorum]);
        deliver(&mut solo, &proposals[..others_in_quorum]);

        let rule = format!("(BO6) 2 proposals decide only if they are more than f, and f = {faulty}");
        expect_decisions(&rule, &mut solo, &decisions);
    }
}

/// p1 prefers 0, and receives a single proposal for 1. It adopts 1 as its preference, but does not decide.
#[test]
fn part_e_ben_or_adopts_a_single_proposal_without_deciding() {
    let size = Size { n: 5, f: 2 };
    let (mut solo, _) = p1_preferring_zero(size);

    // The process reports 0 and proposes no value. Only one other process proposes 1.
    deliver(&mut solo, &[(P2, Report { round: 1, value: One }), (P3, Report { round: 1, value: One })]);
    let sent = deliver(
        &mut solo,
        &[(P2, Proposal { round: 1, value: Some(One) }), (P3, Proposal { round: 1, value: None })],
    );

    expect_decisions("(BO6) with f = 2, a single proposal does not decide", &mut solo, &[]);
    expect_broadcasts(
        "(BO5) a single proposal is adopted, because another process may have decided its value",
        &sent,
        size,
        &[Report { round: 2, value: One }],
    );
}

/// Over 400 rounds without proposals, the coin is balanced, is independent between 2 seeds, and leads to no decision.
#[test]
fn part_e_ben_or_flips_a_fair_coin_without_proposals() {
    // `flips` ends each round without a proposed value, and collects the bit that p1 reports in the next one.
    let seeds = [0, 1];
    let [flips, others] = seeds.map(flips);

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
        Solo::start_with(seed, P1, move || BenOr::new(processes.clone(), 1, Zero, Coin::Fair));
    let mut flip = |round| {
        // p2 always reports the opposite value, so that neither value has a majority of the 3 processes.
        let opposite = if solo.process().view().preference == Zero { One } else { Zero };
        solo.receive(P2, Report { round, value: opposite });
        let sent = solo.receive(P3, Proposal { round, value: None });
        let Some(Report { value, .. }) = sent.last().map(|sent| sent.message) else {
            let got = describe(&addressed(&sent));
            panic!("rule broken: {COUNTED}\n  expected: a report for round {}\n  got: {got}", round + 1);
        };
        value
    };
    let flips = (1..=400).map(&mut flip).collect();
    expect_decisions("a coin flip is not a decision", &mut solo, &[]);
    flips
}

/// p1 needs messages from 2 other processes to end a phase. In both phases, 5 copies of a message from p2
/// count once.
#[test]
fn part_e_ben_or_counts_duplicate_messages_once() {
    let size = Size { n: 5, f: 2 };
    let (mut solo, _) = p1_preferring_zero(size);

    for _ in 0..5 {
        let sent = solo.receive(P2, Report { round: 1, value: Zero });
        expect_broadcasts("repeated reports from one process count once", &sent, size, &[]);
    }

    // A report from a second process ends phase 1.
    solo.receive(P3, Report { round: 1, value: Zero });
    for _ in 0..5 {
        let sent = solo.receive(P2, Proposal { round: 1, value: Some(Zero) });
        expect_broadcasts("repeated proposals from one process count once", &sent, size, &[]);
    }
    expect_decisions("repeated proposals from one process do not decide", &mut solo, &[]);
}

/// Messages for future rounds are stored until they are needed, and messages for past rounds have no effect.
#[test]
fn part_e_ben_or_stores_future_rounds_and_ignores_past_ones() {
    let size = Size { n: 3, f: 1 };
    let (mut solo, _) = p1_preferring_zero(size);

    // p2 has already finished both phases of rounds 1 and 2, and its first report is delayed.
    for message in [
        Proposal { round: 1, value: None },
        Report { round: 2, value: One },
        Proposal { round: 2, value: None },
    ] {
        let sent = solo.receive(P2, message);
        expect_broadcasts(
            "a message of a later phase or round does not end the current phase",
            &sent,
            size,
            &[],
        );
    }

    // With the delayed report, p1 proposes in round 1, runs all of round 2, and reports in round 3.
    let sent = solo.receive(P2, Report { round: 1, value: One });
    let receivers = 2;
    let broadcasts = 4;
    let rule = "the missing report completes every phase whose messages were stored";
    require(
        rule,
        sent.len() == receivers * broadcasts,
        "4 broadcasts to p2 and p3, ending with the report of round 3",
        describe(&addressed(&sent)),
    );
    expect_round("(BO6) the stored messages complete rounds 1 and 2", &solo, 3);

    let rule = "a message for a past round has no effect";

    let sent = solo.receive(P3, Report { round: 1, value: Zero });
    expect_broadcasts(rule, &sent, size, &[]);

    let sent = solo.receive(P3, Proposal { round: 2, value: None });
    expect_broadcasts(rule, &sent, size, &[]);
    expect_round(rule, &solo, 3);

    // p2 has finished 5 rounds together with p3, and its messages arrive in reverse order.
    let rounds_ahead = 5;
    let size = Size { n: 3, f: 1 };
    let (mut solo, _) = p1_preferring_zero(size);

    for round in (1..=rounds_ahead).rev() {
        solo.receive(P2, Proposal { round, value: None });
        solo.receive(P2, Report { round, value: One });
    }
    let rule = "messages are stored for every future round, and not only for the next one";
    expect_round(rule, &solo, rounds_ahead + 1);
}

/// p1 and p2 both report and propose 0, so p1 decides in round 1. It takes part in one more round, because p3
/// may still need its messages, and then halts.
#[test]
fn part_e_ben_or_runs_one_more_round_after_deciding() {
    let size = Size { n: 3, f: 1 };
    let (mut solo, _) = p1_preferring_zero(size);

    solo.receive(P2, Report { round: 1, value: Zero });
    let sent = solo.receive(P2, Proposal { round: 1, value: Some(Zero) });
    expect_broadcasts(
        "a process that has decided takes part in the next round",
        &sent,
        size,
        &[Report { round: 2, value: Zero }],
    );

    let sent = solo.receive(P2, Report { round: 2, value: Zero });
    expect_broadcasts(
        "a process that has decided also proposes in the next round",
        &sent,
        size,
        &[Proposal { round: 2, value: Some(Zero) }],
    );

    let sent = solo.receive(P2, Proposal { round: 2, value: Some(Zero) });
    expect_broadcasts("a process halts one round after its decision", &sent, size, &[]);
    expect_decisions("(BO3) a process decides once", &mut solo, &[Output { value: Zero, round: 1 }]);

    let rule = "a process that has halted ignores the messages of slower processes";
    for message in [
        Report { round: 2, value: Zero },
        Proposal { round: 2, value: Some(Zero) },
        Report { round: 3, value: Zero },
    ] {
        let sent = solo.receive(P3, message);
        expect_broadcasts(rule, &sent, size, &[]);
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
        // The first f processes crash at the start, and never restart.
        for node in ["p1", "p2", "p3"].into_iter().take(test_case.setup.faulty()) {
            let crash = Fault::Crash { node: node.into(), disk: simnet::DiskOutcome::Wipe };
            test_case.storm.plan = test_case.storm.plan.at(ms(0), crash);
        }
        let roles = test_case.setup.clone();

        // A round takes 2 message delays of at most 10 ms each.
        let one_round = ms(20);
        Campaign::new(this_test!()).seeds(100).run(|trial| {
            let mut sim = test_case.begin(trial);
            let rule = "(BO2) if all initial values are equal, that value is decided in round 1, even if f processes crash";
            sim.must_reach(rule, one_round, |sim| decided(sim) == count - roles.faulty());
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
                // Both values are reported in a round after the first.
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
            // Processes decide in different rounds.
            coverage_goal::NOT_TOGETHER,
            // A process receives a message for a future round, and one for a past round.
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
///
/// Three processes start with 0, 1 and 1. Some links are always slow, so that each process first receives a
/// report that differs from its own. None proposes a value, and each coin returns the initial value again.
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
///
/// As in the previous test, slow links hide the majority from each process. But once the coins give all
/// three the same preference, any two reports are a majority.
#[test]
fn part_e_with_a_coin_the_same_weather_does_not() {
    let test_case = standstill(Coin::Fair);
    let processes = 3;

    Campaign::new(this_test!()).seeds(500).firing(&["slow"]).reaching(&[coverage_goal::FLIPPED]).run(
        |trial| {
            let mut sim = test_case.begin(trial);
            sim.must_reach(TERMINATION, ms(500), |sim| decided(sim) == processes);
            sim
        },
    );
}

/// With a deterministic coin, the model checker finds a schedule in which a round changes nothing. Such a
/// round can repeat forever.
#[test]
fn part_e_ben_or_with_a_stuck_coin_has_a_round_without_progress() {
    // The process adopts 1 in round 1, and has to flip its coin in round 2.
    let size = Size { n: 3, f: 1 };
    let initial = Zero;
    let (mut solo, _) =
        Solo::start(P1, move || BenOr::new((0..size.n).map(NodeId).collect(), size.f, initial, Coin::Stuck));

    for message in [
        Report { round: 1, value: One },
        Proposal { round: 1, value: Some(One) },
        Report { round: 2, value: Zero },
    ] {
        solo.receive(P2, message);
    }
    let sent = solo.receive(P2, Proposal { round: 2, value: None });
    expect_broadcasts(
        "a stuck coin returns the initial value, not the preference",
        &sent,
        size,
        &[Report { round: 3, value: Zero }],
    );

    // The monitor `Standstill` reports a round after which all preferences are the initial ones again.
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
fn part_e_ben_or_invariants_hold_in_every_schedule() {
    let roles = Roles::small();
    let bounds = roles.bounds();
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    // At each coin flip, the model checker tries both results: one seed makes your coin return 0, and one 1.
    let coin_seeds = [Zero, One].map(seed_that_flips);
    let question = two_sided::question(&roles, coin_seeds);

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
