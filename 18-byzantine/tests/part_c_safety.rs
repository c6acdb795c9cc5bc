//! Part C: the safety of Simplex.
//!
//! Many steps have no assertion after them, because the monitor checks the voting rules after every step.

mod script;

use byzantine::message::Message;
use byzantine::rules::coverage_goal;
use byzantine::setup::{Protocol, SimplexSetup};
use byzantine::signature::{ReplicaId, Signed};
use byzantine::statement::{Statement, View};
use script::{FORMS, SIZES, Script, TICK, TIMEOUT, finalize, histories, is_safe, propose, sign, skip, vote};
use simnet::lab::TestCase;
use simnet::{Campaign, this_test};

const MUST_VOTE: &str = "a replica votes for the leader's proposal if its value is safe";

#[test]
fn part_c_correct_leader_decides_in_the_first_view() {
    for n in SIZES {
        let running: Vec<ReplicaId> = (1..=n - (n - 1) / 3).collect();
        let mut script = Script::new(Protocol::Simplex, n, &running);
        script.expect_signed("the leader of view 1 proposes its input", propose(1, 'A', 0));
        for replica in running {
            script.me = replica;
            script.expect_output("n − f replicas with a correct leader decide without a timeout", Some('A'));
        }
    }
}

#[test]
fn part_c_votes_once_and_only_for_the_leader() {
    for view in 1..=3 {
        let mut script = Script::simplex(4);
        script.certificates(&Vec::from_iter((1..view).map(skip)));
        let leader = script.committee.leader(view);
        let other = leader % 3 + 1;

        script.single(other, propose(view, 'X', 0));
        script.relay(leader, Message::Single(sign(other, propose(view, 'X', 0))));
        script.deliver(Message::Single(Signed::counterfeit(leader, propose(view, 'Y', 0))));
        script.single(leader, propose(view + 4, 'Z', 0));

        script.relay(other, Message::Single(sign(leader, propose(view, 'B', 0))));
        script.expect_signed(MUST_VOTE, vote(view, 'B'));
        script.proposal(view, 'A', 0);
        script.proposal(view, 'C', 0);
        script.wait(2 * TICK);
    }
}

#[test]
fn part_c_votes_exactly_for_safe_values() {
    for view in 1..=4 {
        for history in histories(view - 1) {
            for value in ['A', 'B'] {
                for parent in 0..=view {
                    let mut script = Script::simplex(5);
                    script.certificates(&history);
                    script.expect_view("a certificate for its view takes a replica to the next view", view);
                    script.proposal(view, value, parent);
                    if is_safe(&history, view, value, parent) {
                        script.expect_signed(MUST_VOTE, vote(view, value));
                    }
                }
            }
        }
    }

    // The parent has a certificate for the value, but it is not an earlier view.
    for parent in [3, View::MAX] {
        let mut script = Script::simplex(4);
        script.certificates(&[vote(1, 'A'), vote(3, 'B')]);
        script.proposal(2, 'B', parent);
    }

    // The replica has skipped view 1 itself, but it has no certificate for that.
    let mut script = Script::simplex(4);
    script.time_out(1);
    script.certificate(vote(1, 'A'));
    script.proposal(2, 'B', 0);
}

#[test]
fn part_c_final_needs_a_quorum_of_votes() {
    let rule = "a certificate of Votes makes a replica sign Final and enter the next view";
    for n in SIZES {
        for own_vote in [None, Some('B')] {
            let mut script = Script::simplex(n);
            if let Some(value) = own_vote {
                script.proposal(1, value, 0);
            }
            script.worthless_singles(vote(1, 'A'));
            script.singles(script.too_few(), vote(1, 'A'));
            script.single(n - 1, vote(2, 'A'));
            script.expect_not_signed("Final needs a quorum of distinct, genuine Votes", finalize(1, 'A'));
            script.singles(script.enough(), vote(1, 'A'));
            script.expect_signed(rule, finalize(1, 'A'));
            script.expect_view(rule, 2);

            script.certificate(vote(1, 'B'));
        }

        // The replica's own Vote completes the quorum. A faulty leader can propose any value.
        for value in ['A', 'é'] {
            let mut script = Script::simplex(n);
            script.proposal(1, value, 0);
            script.singles(script.enough() - 1, vote(1, value));
            script.expect_signed(rule, finalize(1, value));
        }
    }
}

#[test]
fn part_c_view_ends_only_with_a_certificate() {
    for n in SIZES {
        let mut script = Script::simplex(n);
        script.worthless_singles(skip(1));
        script.singles(script.too_few(), skip(1));
        script.expect_view("a view ends only with a quorum of distinct, genuine Skips", 1);
        script.singles(script.enough(), skip(1));
        script.expect_view("a quorum of Skips ends a view", 2);

        script.proposal(2, 'A', 0);
        script.wait(TIMEOUT - TICK);
        script.expect_not_signed("a replica signs Skip only when its view times out", skip(2));
        script.time_out(2);
        script.expect_signed("a replica signs Skip when its view times out, even if it has voted", skip(2));
        script.expect_view("a replica stays in a view that has timed out", 2);
        script.singles(script.enough() - 1, skip(2));
        script.expect_view("a quorum of Skips, including the replica's own, ends a view", 3);
    }
}

#[test]
fn part_c_never_signs_both_final_and_skip() {
    for view in 1..=2 {
        let earlier = Vec::from_iter((1..view).map(skip));

        let mut script = Script::simplex(4);
        script.certificates(&earlier);
        script.time_out(view);
        script.expect_signed("a replica signs Skip when its view times out", skip(view));
        script.certificate(vote(view, 'A'));
        script.expect_view("a certificate of Votes also ends a view that the replica has skipped", view + 1);
        script.wait(2 * TICK);

        let mut script = Script::simplex(4);
        script.certificates(&earlier);
        script.certificate(vote(view, 'A'));
        script.expect_signed("a certificate of Votes makes a replica sign Final", finalize(view, 'A'));
        script.certificate(skip(view));
        script.time_out(view + 1);
    }
}

#[test]
fn part_c_decision_needs_a_quorum_of_finals() {
    let too_few = "a decision needs a quorum of distinct, genuine Finals for one view and value";
    let enough = "a certificate of Finals decides, whichever view the replica is in";
    for n in SIZES {
        for view in [1, 2, 9] {
            let mut script = Script::simplex(n);
            script.certificate(skip(1));
            script.worthless_singles(finalize(view, 'A'));
            script.singles(script.too_few(), finalize(view, 'A'));
            script.single(n - 1, finalize(view + 1, 'A'));
            script.expect_output(too_few, None);
            script.singles(script.enough(), finalize(view, 'A'));
            script.expect_output(enough, Some('A'));

            let mut script = Script::simplex(n);
            script.certificate(finalize(view, 'B'));
            script.expect_output(enough, Some('B'));
            script.certificates(&[finalize(1, 'A'), finalize(10, 'C')]);
        }

        let mut script = Script::simplex(n);
        script.certificate(vote(1, 'A'));
        script.singles(script.enough() - 1, finalize(1, 'A'));
        script.expect_output("a quorum of Finals, including the replica's own, decides", Some('A'));
    }
}

#[test]
fn part_c_invalid_messages_have_no_effect() {
    let rule = "an invalid certificate has no effect";
    for n in SIZES {
        let mut script = Script::simplex(n);
        script.deliver(Message::Certificate(Vec::new()));
        for statement in [vote(1, 'A'), skip(1), finalize(1, 'A')] {
            let genuine = script.signatures(script.too_few(), statement);
            let paddings = [genuine[0], Signed::counterfeit(n - 1, statement), sign(n - 1, vote(9, 'A'))];
            script.deliver(Message::Certificate(genuine.clone()));
            for padding in paddings {
                script.deliver(Message::Certificate([&genuine[..], &[padding, padding]].concat()));
                script.deliver(Message::Certificate([&[padding], &genuine[..]].concat()));
            }
            // These name the same signers as the valid certificates below.
            let counterfeit = |signed: &Signed| Signed::counterfeit(signed.signer(), statement);
            let quorum = script.signatures(script.enough(), statement);
            script.deliver(Message::Certificate(quorum.iter().map(counterfeit).collect()));
            script.expect_output(rule, None);
            script.expect_view(rule, 1);
        }

        let last = View::MAX;
        let unusual =
            [skip(0), skip(last), vote(0, 'A'), vote(last, 'A'), finalize(last, 'A'), propose(0, 'B', 0)];
        for statement in unusual {
            script.single(1, statement);
        }
        let last_of_another = if script.committee.leader(last) == script.me { last - 1 } else { last };
        script.proposal(last_of_another, 'B', last);
        script.single(1, Statement::Ready { value: 'B' });

        script.proposal(1, 'A', 0);
        script.expect_signed(MUST_VOTE, vote(1, 'A'));
        let rule = "an invalid certificate does not hide a later, valid one";
        script.certificate(vote(1, 'A'));
        script.expect_view(rule, 2);
        script.certificate(finalize(1, 'A'));
        script.expect_output(rule, Some('A'));
    }

    // A list with a genuine quorum may be accepted, but its other entries prove nothing, also after a restart.
    let rule = "only the genuine signatures of a certificate count";
    for form in FORMS {
        for (statement, parent) in [(vote(1, 'A'), 1), (skip(1), 0)] {
            for restarts in [false, true] {
                let mut script = Script::simplex(5);
                script.form = form;
                script.certificate(statement);
                if restarts {
                    script.restart();
                    script.certificate(statement);
                }
                script.single(2, finalize(1, 'Z'));
                script.single(1, skip(2));
                script.expect_output(rule, None);
                script.expect_view(rule, 2);

                script.proposal(2, 'A', parent);
                script.expect_signed(MUST_VOTE, vote(2, 'A'));
                script.certificate(finalize(2, 'A'));
                script.expect_output(rule, Some('A'));
            }
        }
    }
}

/// Steps that make a replica sign something in `view`, or that tempt it to sign something else.
type Steps = fn(&mut Script, View);

#[test]
fn part_c_rules_hold_across_a_crash_at_any_point() {
    let vote_a: Steps = |script, view| script.proposal(view, 'A', 0);
    let vote_b: Steps = |script, view| script.proposal(view, 'B', 0);
    let final_a: Steps = |script, view| script.certificate(vote(view, 'A'));
    let final_b: Steps = |script, view| script.certificate(vote(view, 'B'));
    let time_out: Steps = Script::time_out;
    let cases = [(vote_a, vote_b), (final_b, final_a), (final_a, time_out), (time_out, final_a)];

    for view in 1..=2 {
        let earlier = Vec::from_iter((1..view).map(skip));
        for (before, after) in cases {
            for effects in 0.. {
                let mut script = Script::simplex(4);
                script.certificates(&earlier);
                let has_crashed_early = script.crash_during(effects, |script| before(script, view));
                // Recovery itself must not lose anything.
                if effects % 2 == 1 || !has_crashed_early {
                    script.restart();
                }
                script.certificates(&earlier);
                after(&mut script, view);
                if !has_crashed_early {
                    break;
                }
            }
        }
    }

    // A statement for a later view must not replace those for earlier views on the disk.
    for (before, after) in cases {
        let mut script = Script::simplex(4);
        before(&mut script, 1);
        script.certificates(&[skip(1), vote(1, 'A')]);
        script.proposal(2, 'A', 0);
        script.time_out(2);
        script.restart();
        after(&mut script, 1);
    }
}

#[test]
fn part_c_safe_in_any_storm() {
    Campaign::new(this_test!())
        .seeds(400)
        .reaching(&[coverage_goal::EQUIVOCATION, coverage_goal::COUNTERFEIT, coverage_goal::LATER_VOTE])
        .firing(&["drop", "duplicate", "partition", "crash", "disk_unsynced_lost"])
        .run(|trial| TestCase::<SimplexSetup>::from_seed(trial.seed).check_safety(trial));
}

#[test]
fn part_c_search_finds_no_violation() {
    byzantine::search(Protocol::Simplex, this_test!(), 400_000);
}
