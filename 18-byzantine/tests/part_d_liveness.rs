//! Part D: the liveness of Simplex.

mod script;

use byzantine::message::Message;
use byzantine::rules::coverage_goal;
use byzantine::setup::Protocol;
use byzantine::statement::{Statement, View};
use script::{
    FORMS, Form, SIZES, Script, TICK, TIMEOUT, finalize, histories, is_safe, propose, sign, skip, vote,
};
use simnet::{Campaign, this_test};

/// Checks that the replica has broadcast a proposal for `view`, and that each of its proposals is safe.
#[track_caller]
fn expect_safe_proposal(script: &Script, history: &[Statement], view: View) -> Statement {
    let rule = "a leader proposes a value that is safe with the parent that it names";
    let mut proposal = None;
    for statement in script.signed() {
        let Statement::Propose { value, parent, .. } = statement else { continue };
        if statement.view() != view {
            continue;
        }
        if !is_safe(history, view, value, parent) || (parent == 0 && value != script.input()) {
            let expected = format!(
                "a safe value, given certificates for {history:?}; with parent 0, the input {}",
                script.input()
            );
            script.fail(rule, &expected, &statement.to_string());
        }
        proposal = Some(statement);
    }
    let Some(proposal) = proposal else { script.fail(rule, &format!("a proposal for view {view}"), "none") };
    script.expect_signed(rule, proposal);
    proposal
}

#[test]
fn part_d_leader_proposes_a_safe_value() {
    for history in histories(3) {
        let mut script = Script::simplex(4);
        script.certificates(&history);
        let proposal = expect_safe_proposal(&script, &history, 4);
        if let Statement::Propose { value, .. } = proposal {
            script.expect_signed("a leader votes for its own proposal", vote(4, value));
        }

        // Its next turn is view 8.
        let mut history = history;
        history.extend((4..8).map(skip));
        script.certificates(&history[3..]);
        expect_safe_proposal(&script, &history, 8);
    }

    // A certificate for a later view has arrived early, and cannot be the parent.
    for history in histories(3) {
        let mut script = Script::simplex(4);
        script.certificates(&history[..2]);
        script.certificates(&[vote(6, 'C'), history[2]]);
        if script.view() == Some(4) {
            expect_safe_proposal(&script, &history, 4);
        }
    }
}

/// Returns all orders of `messages`.
fn permutations(messages: &[Message]) -> Vec<Vec<Message>> {
    let Some((last, others)) = messages.split_last() else { return vec![Vec::new()] };
    let mut orders = Vec::new();
    for shorter in permutations(others) {
        for position in 0..=shorter.len() {
            let mut order = shorter.clone();
            order.insert(position, last.clone());
            orders.push(order);
        }
    }
    orders
}

fn single(signer: u32, statement: Statement) -> Message {
    Message::Single(sign(signer, statement))
}

fn certificate(statement: Statement) -> Message {
    Message::Certificate((1..=3).map(|signer| sign(signer, statement)).collect())
}

/// Checks that r4 signs `expected` after it has received `messages` in any order.
#[track_caller]
fn expect_in_any_order(messages: &[Message], expected: Statement) {
    for order in permutations(messages) {
        let mut script = Script::simplex(4);
        for message in order {
            script.deliver(message);
        }
        script.expect_signed(
            "a rule applies as soon as its condition holds, in any order of arrival",
            expected,
        );
    }
}

#[test]
fn part_d_messages_may_arrive_in_any_order() {
    let skip_1 = certificate(skip(1));
    let skip_2 = certificate(skip(2));
    let vote_1 = certificate(vote(1, 'A'));
    let vote_2 = certificate(vote(2, 'B'));
    let new_in_2 = single(2, propose(2, 'B', 0));

    // Messages for later views arrive early.
    expect_in_any_order(&[skip_1.clone(), new_in_2.clone()], vote(2, 'B'));
    expect_in_any_order(&[skip_1.clone(), skip_2.clone(), single(3, propose(3, 'C', 0))], vote(3, 'C'));
    expect_in_any_order(&[skip_1.clone(), vote_2.clone()], finalize(2, 'B'));
    let votes = [single(1, vote(2, 'B')), single(2, vote(2, 'B'))];
    expect_in_any_order(&[&votes[..], &[skip_1.clone(), new_in_2.clone()]].concat(), finalize(2, 'B'));

    // A view has two certificates, and the proposal needs the one that arrives late.
    expect_in_any_order(&[skip_1.clone(), vote_1.clone(), new_in_2.clone()], vote(2, 'B'));
    expect_in_any_order(&[skip_1.clone(), vote_1.clone(), single(2, propose(2, 'A', 1))], vote(2, 'A'));
    let both_twice = [skip_1, vote_1.clone(), skip_2, vote_2, single(3, propose(3, 'A', 1))];
    expect_in_any_order(&both_twice, vote(3, 'A'));
    let skips = [single(1, skip(1)), single(2, skip(1)), single(3, skip(1))];
    expect_in_any_order(&[&skips[..], &[vote_1, new_in_2]].concat(), vote(2, 'B'));

    // The leader equivocates before its view starts.
    let mut script = Script::simplex(4);
    script.proposal(2, 'A', 0);
    script.proposal(2, 'B', 0);
    script.certificate(skip(1));
    if !script.signed().contains(&vote(2, 'B')) {
        script.expect_signed("a replica votes for one of the leader's safe proposals", vote(2, 'A'));
    }

    // Messages arrive 37 views early, and r1 then signs statements for views that are even further ahead.
    let mut script = Script::simplex(4);
    script.proposal(38, 'B', 0);
    script.single(2, vote(38, 'B'));
    script.single(3, vote(38, 'B'));
    for view in (41..2_000).step_by(20).chain([View::MAX - 2]) {
        script.single(1, propose(view, 'Z', 0));
        script.single(1, vote(view, 'Z'));
    }
    script.expect_view("one replica's statements for later views do not end a view", 1);
    script.certificates(&Vec::from_iter((1..38).map(skip)));
    script.expect_signed("a replica keeps the messages of later views, however far ahead", finalize(38, 'B'));
}

#[test]
fn part_d_certificate_counts_despite_an_equivocator() {
    let rule = "a certificate counts even if one of its signers has also signed something else";
    for n in SIZES {
        let mut script = Script::simplex(n);
        script.proposal(1, 'B', 0);
        script.proposal(1, 'A', 0);
        script.single(1, vote(1, 'B'));
        script.certificate(vote(1, 'A'));
        script.expect_signed(rule, finalize(1, 'A'));

        script.single(1, finalize(2, 'A'));
        script.certificate(skip(2));
        script.expect_view(rule, 3);

        script.single(1, skip(1));
        script.single(1, finalize(1, 'B'));
        script.certificate(finalize(1, 'A'));
        script.expect_output(rule, Some('A'));
    }
}

#[test]
fn part_d_certificates_are_forwarded_at_once() {
    let rule = "a replica broadcasts a certificate when it leaves a view or decides because of it";
    for n in SIZES {
        for form in FORMS {
            let mut script = Script::simplex(n);
            script.form = form;
            for statement in [skip(1), vote(2, 'A'), finalize(2, 'A')] {
                script.certificate(statement);
                script.expect_certificate(rule, statement);
            }
        }
    }
}

/// Checks that `view`, whose timer has just started, times out neither early nor late. `ending` returns the statement
/// whose certificate has ended an earlier view.
fn expect_timeout(script: &mut Script, view: View, ending: fn(View) -> Statement) {
    script.wait(view * TIMEOUT - TICK);
    script.expect_not_signed("view v lasts at least v times the first timeout", skip(view));

    // No message may restart the timer, or a faulty replica could prolong the view forever.
    for (round, new_value) in (1..=4).zip('W'..) {
        for value in ['A', new_value] {
            script.single(1, vote(view, value));
            if script.committee.leader(view) != script.me {
                script.proposal(view, value, if ending(1) == skip(1) { 0 } else { view - 1 });
            }
        }
        script.single(1, skip(view));
        script.single(1, skip(view + 100 * round));
        if view > 1 {
            script.certificate(ending(view - 1));
        }
        if view > round {
            script.certificates(&[vote(view - round, 'A'), skip(view - round)]);
        }
        script.wait(view * TIMEOUT / 4);
    }
    script.wait(TICK);
    script.expect_signed("view v lasts at most 2v times the first timeout", skip(view));
}

#[test]
fn part_d_timeouts_grow_with_the_view() {
    let endings: [fn(View) -> Statement; 2] = [skip, |view| vote(view, 'A')];
    for view in [1, 2, 3, 7, 12] {
        for ending in endings {
            // The replica does not restart, or it restarts in the previous view, or in this one.
            for restart_view in [None, Some(view - 1), Some(view)] {
                let mut script = Script::simplex(4);
                for current in 1..=view {
                    // The timer of view 1 is about to fire when the replica leaves that view or restarts.
                    let restarts = restart_view == Some(current);
                    if restarts || (current == 1 && view > 1) {
                        script.wait(TIMEOUT - TICK);
                    }
                    if restarts {
                        script.restart();
                    }
                    if current < view {
                        script.certificate(ending(current));
                    }
                }
                expect_timeout(&mut script, view, ending);
            }
        }
    }
}

#[track_caller]
fn expect_retransmitted(script: &mut Script, statements: &[Statement]) {
    for _ in 0..2 {
        script.lose_messages();
        script.wait(TICK);
        for &statement in statements {
            let rule = "every tick retransmits the replica's Finals, and what it has signed in its view";
            script.expect_signed(rule, statement);
        }
    }
}

#[test]
fn part_d_statements_are_retransmitted() {
    let history = [vote(1, 'A'), vote(2, 'A'), skip(3)];
    for restarts in [false, true] {
        let mut script = Script::simplex(4);
        script.certificates(&history);
        let proposal = expect_safe_proposal(&script, &history, 4);
        let mut statements = vec![finalize(1, 'A'), finalize(2, 'A'), proposal, vote(4, 'A')];
        expect_retransmitted(&mut script, &statements);

        script.time_out(4);
        statements.push(skip(4));
        if restarts {
            // With this certificate, a leader that has not stored its proposal may choose another parent.
            script.certificate(vote(3, 'A'));
            script.restart();
        }
        expect_retransmitted(&mut script, &statements);
    }

    // The leader may base its proposal on a late certificate, which it need not store. Wherever it crashes, it keeps a
    // proposal that it has sent.
    for effects in 0.. {
        let mut script = Script::simplex(4);
        script.certificates(&[skip(1), vote(1, 'A'), skip(2)]);
        let has_crashed_early = script.crash_during(effects, |script| script.certificate(skip(3)));
        script.certificates(&[skip(3), vote(2, 'A')]);
        let statements = Vec::from_iter(script.signed().into_iter().filter(|signed| signed.view() == 4));
        expect_retransmitted(&mut script, &statements);
        script.restart();
        expect_retransmitted(&mut script, &statements);
        if !has_crashed_early {
            break;
        }
    }
}

/// Restarts a replica in every stage of two views.
fn resume_in_every_stage(form: Form) {
    let mut script = Script::simplex(4);
    script.form = form;
    script.certificates(&[vote(1, 'A'), skip(2)]);
    script.restart();
    script.expect_view("a replica restarts in the view that it had reached", 3);
    script.proposal(3, 'A', 1);
    script.expect_signed("a restarted replica still has its certificates", vote(3, 'A'));

    script.restart();
    script.singles(2, vote(3, 'A'));
    script.expect_signed("a replica's own Vote still counts after a restart", finalize(3, 'A'));

    script.restart();
    script.time_out(4);
    script.expect_signed("a restarted replica sets the timer of its view", skip(4));
    script.restart();
    script.singles(2, skip(4));
    script.expect_view("a replica's own Skip still counts after a restart", 5);
    script.singles(2, finalize(1, 'A'));
    script.expect_output("a replica's own Final still counts after a restart", Some('A'));
}

/// A replica that has signed Final can never sign Skip, so the others may need its certificate.
fn crash_while_signing_final(form: Form) {
    for effects in 0.. {
        let mut script = Script::simplex(4);
        script.form = form;
        let has_crashed_early = script.crash_during(effects, |script| script.certificate(vote(1, 'A')));
        script.time_out(1);
        if !script.signed().contains(&skip(1)) {
            script.expect_view("after a crash, a replica has either left its view or can skip it", 2);
        }
        if !has_crashed_early {
            break;
        }
    }
}

#[test]
fn part_d_restarted_replica_resumes() {
    for form in FORMS {
        resume_in_every_stage(form);
        crash_while_signing_final(form);
    }

    // A certificate that has arrived early is durable once the replica has used it.
    for history in histories(2) {
        let mut script = Script::simplex(4);
        script.certificates(&[history[1], history[0]]);
        script.restart();
        script.expect_view("a replica restarts in the view that it had reached", 3);
    }
}

#[test]
fn part_d_lagging_replica_catches_up() {
    let rule = "a replica that has missed everything catches up with another within 10 ticks";
    let short = vec![vote(1, 'A'), skip(2), vote(3, 'A'), skip(4), skip(5)];
    let long = Vec::from_iter([vote(1, 'A')].into_iter().chain((2..=26).map(skip)));
    for (history, form) in FORMS.map(|form| (&short, form)).into_iter().chain([(&long, Form::Certificate)]) {
        // r6 leads the view after the history, and r7 can learn of that only from r6.
        let view = history.len() as View + 1;
        for restarts in [false, true] {
            let mut script = Script::new(Protocol::Simplex, 7, &[6, 7]);
            script.form = form;
            script.separate(6, 7);
            script.certificates(history);
            if restarts {
                script.restart();
            }
            script.wait(5 * TICK);

            script.heal();
            script.wait(10 * TICK);
            script.me = 7;
            script.expect_view(rule, view);
            script.expect_signed(rule, vote(view, 'A'));
        }
    }

    // View 5 has both kinds of certificate, and the proposal of r6 needs one of them.
    for last in [[vote(5, 'A'), skip(5)], [skip(5), vote(5, 'A')]] {
        let mut script = Script::new(Protocol::Simplex, 7, &[6, 7]);
        script.separate(6, 7);
        script.certificates(&[vote(1, 'A'), skip(2), skip(3), skip(4)]);
        script.certificates(&last);

        script.heal();
        script.wait(10 * TICK);
        script.me = 7;
        script.expect_signed(rule, vote(6, 'A'));
    }
}

#[test]
fn part_d_decided_replica_passes_the_decision_to_a_lagging_one() {
    for (view, restarts) in [(1, false), (5, false), (1, true)] {
        for form in FORMS {
            let mut script = Script::new(Protocol::Simplex, 7, &[6, 7]);
            script.form = form;
            script.separate(6, 7);
            script.certificate(finalize(view, 'A'));
            if restarts {
                script.restart();
            }
            // A crash may have cost the replica its decision. If it still has that, it must also have the proof.
            if script.output().is_none() {
                script.certificate(finalize(view, 'A'));
            }
            script.wait(3 * TIMEOUT);

            script.heal();
            script.wait(10 * TICK);
            script.me = 7;
            script.expect_output("a replica learns the decision of another within 10 ticks", Some('A'));
        }
    }
}

#[test]
fn part_d_decides_after_any_storm() {
    Campaign::new(this_test!())
        .seeds(800)
        .reaching(&[coverage_goal::EQUIVOCATION, coverage_goal::COUNTERFEIT, coverage_goal::LATER_VOTE])
        .firing(&["drop", "duplicate", "partition", "crash", "disk_unsynced_lost", "clock"])
        .run(|trial| byzantine::storm(Protocol::Simplex, trial));
}
