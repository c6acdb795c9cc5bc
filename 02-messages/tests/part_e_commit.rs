//! Part E, first half: two-phase commit.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them.
//!
//! The fault `filter` drops messages of one type. `deaf` drops messages as they arrive at one node. `replay`
//! delivers old messages again. `crash_amid` crashes a node partway through a handler. `disk_torn` is a crash
//! that keeps only a part of the unsynced writes. `disk_full` stops a node at its next write and restarts it
//! later.

mod assertions;

use assertions::{addressed, expect_no_timers, expect_timers, expect_verified, expect_with, list, require};
use messages::commit::blocking::{Blocking, NONBLOCKING};
use messages::commit::coordinator::Coordinator;
use messages::commit::message::{Entry, Message, Pace, Timer};
use messages::commit::participant::Participant;
use messages::commit::rules::{IN_DOUBT, NONTRIVIAL, PROGRESS, coverage_goal};
use messages::commit::setup::COORDINATOR;
use messages::commit::{Decision, Node, Output, Roles, Vote};
use simnet::checked::Question;
use simnet::fault::{Fault, Plan};
use simnet::lab::{Bounds, Setup, TestCase};
use simnet::random::Purpose;
use simnet::rule::expect;
use simnet::solo::Sent;
use simnet::storage::Contents;
use simnet::trace::{Kind, Trace};
use simnet::{Campaign, Context, DiskOutcome, NodeId, Observe, Process, Random, Sim, Solo, Time, this_test};
use std::time::Duration;

const P: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const COMMIT: Message = Message::Decided(Decision::Commit);
const ABORT: Message = Message::Decided(Decision::Abort);

const fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Returns timeouts with which the coordinator retransmits twice before it gives up.
fn pace() -> Pace {
    Pace { resend: ms(40), give_up: ms(100), ask: ms(60) }
}

/// Starts a coordinator of 3 participants, and returns it with the messages that it sends first.
fn coordinator() -> (Solo<Node>, Vec<Sent<Message>>) {
    Solo::start(COORDINATOR, || Node::Coordinator(Coordinator::new(P.to_vec(), pace())))
}

/// Returns a coordinator that has committed, and has received no acknowledgment.
fn committed() -> Solo<Node> {
    let (mut solo, _) = coordinator();
    for from in P {
        solo.receive(from, Message::Yes);
    }
    solo.take_outputs();
    solo
}

/// Starts `p1`, one of 3 participants.
fn participant(vote: Vote) -> Solo<Node> {
    let peers = vec![P[1], P[2]];
    Solo::start(P[0], move || Node::Participant(Participant::new(COORDINATOR, peers.clone(), vote, pace()))).0
}

/// Returns a participant that has voted Yes.
fn prepared() -> Solo<Node> {
    let mut solo = participant(Vote::Yes);
    solo.receive(COORDINATOR, Message::VoteReq);
    solo
}

fn describe(sent: &[(NodeId, Message)]) -> String {
    let name = |node: NodeId| if node == COORDINATOR { "c".to_string() } else { format!("p{}", node.0) };
    list(sent.iter().map(|(to, message)| format!("{message:?} to {}", name(*to))), "no message")
}

#[track_caller]
fn expect_sent(rule: &str, sent: &[Sent<Message>], expected: &[(NodeId, Message)]) {
    expect_with(rule, expected, &addressed(sent), |sent| describe(sent));
}

/// Checks the decisions that the node has output since the previous check.
#[track_caller]
fn expect_decisions(rule: &str, solo: &mut Solo<Node>, expected: &[Decision]) {
    let got: Vec<Decision> = solo.take_outputs().into_iter().map(|Output(decision)| decision).collect();
    expect_with(rule, expected, &got, |decisions| format!("outputs: {}", list(*decisions, "none")));
}

#[track_caller]
fn expect_durable(rule: &str, sent: &[Sent<Message>]) {
    assert!(!sent.is_empty(), "rule broken: {rule}\n  expected: a message\n  got: no message");
    for sent in sent {
        assert!(
            sent.durable,
            "rule broken: {rule}\n  expected: append, sync, then send\n  got: {:?} is sent before the log is synced",
            sent.message
        );
    }
}

/// Fires the earliest timer, and panics if none is set.
#[track_caller]
fn fire_timer(rule: &str, solo: &mut Solo<Node>) -> (Timer, Vec<Sent<Message>>) {
    let reaction = solo.fire_next_timer();
    reaction
        .unwrap_or_else(|| panic!("rule broken: {rule}\n  expected: a timer is set\n  got: no timer is set"))
}

/// Checks that `timer` is set, and fires within `timeout`.
#[track_caller]
fn expect_timer_within(rule: &str, solo: &Solo<Node>, timer: Timer, timeout: Duration) {
    let is_set = solo.timers().any(|(set, after)| *set == timer && after <= timeout);
    let got = list(solo.timers().map(|(set, after)| format!("timer {set:?} in {after:?}")), "no timer");
    require(rule, is_set, format!("timer {timer:?} in at most {timeout:?}"), got);
}

/// Returns the log of a new coordinator that has received `messages`, each given with its sender.
fn log_after(messages: &[(NodeId, Message)]) -> Vec<Entry> {
    log_after_starts(&[messages])
}

/// Starts a coordinator once for each list of messages in `starts`, and delivers that list to it. The restarts
/// lose no writes. Returns the final log.
fn log_after_starts(starts: &[&[(NodeId, Message)]]) -> Vec<Entry> {
    let mut random = Random::new(0, Purpose::Workload);
    let mut contents = Contents::default();
    let mut effects = Vec::new();
    let mut ctx: Context<'_, Node> =
        Context::new(COORDINATOR, Time::ZERO, &mut random, &mut contents, &mut effects);

    for messages in starts {
        let mut node = Node::Coordinator(Coordinator::new(P.to_vec(), pace()));
        node.start(&mut ctx);
        for (from, message) in *messages {
            node.receive(*from, *message, &mut ctx);
        }
    }
    ctx.storage().log()
}

/// Returns the messages that the coordinator receives in a transaction that commits.
fn votes_and_acks() -> Vec<(NodeId, Message)> {
    [to(&P, Message::Yes), to(&P, Message::Ack)].concat()
}

/// Checks that a duplicate adds nothing to the log of a coordinator that has finished.
///
/// The model checks call this first, because they would time out on a log that can grow without bound.
#[track_caller]
fn expect_duplicates_are_not_logged() {
    let votes_with_a_no = vec![(P[0], Message::Yes), (P[1], Message::No), (P[2], Message::Yes)];
    for messages in [votes_and_acks(), votes_with_a_no] {
        let before = log_after(&messages);
        for (from, duplicate) in &messages {
            let mut repeated = messages.clone();
            repeated.push((*from, *duplicate));

            let rule = format!("a duplicate {duplicate:?} adds nothing to the coordinator's log");
            expect_with(rule, &before, &log_after(&repeated), |log| format!("log: {log:?}"));
        }
    }
}

/// Returns one copy of `message` for each of `nodes`.
fn to(nodes: &[NodeId], message: Message) -> Vec<(NodeId, Message)> {
    nodes.iter().map(|node| (*node, message)).collect()
}

/// A new participant sends nothing, and sets a timer so that it does not wait forever.
#[test]
fn part_e_new_participant_sends_nothing_and_sets_a_timer() {
    let make = || Node::Participant(Participant::new(COORDINATOR, vec![P[1]], Vote::Yes, pace()));
    let (solo, sent) = Solo::start(P[0], make);
    expect_sent("a participant sends nothing before it receives VoteReq", &sent, &[]);
    let timers: Vec<&Timer> = solo.timers().map(|(timer, _)| timer).collect();
    expect_with("a participant does not wait forever for VoteReq", vec![&Timer::GiveUp], timers, |timers| {
        format!("timers set: {timers:?}")
    });
}

/// The coordinator syncs its Begin record, and then sends VoteReq to every participant.
#[test]
fn part_e_coordinator_syncs_begin_and_requests_all_votes() {
    let (solo, sent) = coordinator();
    expect_sent("phase 1 sends VoteReq to every participant", &sent, &to(&P, Message::VoteReq));
    expect_durable("(E8) the Begin record is durable before VoteReq is sent", &sent);

    let timers = [(Timer::Resend, pace().resend), (Timer::GiveUp, pace().give_up)];
    expect_timers("phase 1 sets the Resend and GiveUp timers", &solo, &timers);
}

/// A participant syncs its Yes before sending it, and repeats it if VoteReq arrives again.
#[test]
fn part_e_participant_syncs_its_yes_vote_before_sending_it() {
    let mut solo = participant(Vote::Yes);
    let sent = solo.receive(COORDINATOR, Message::VoteReq);
    expect_sent("a participant that can commit votes Yes", &sent, &[(COORDINATOR, Message::Yes)]);
    expect_durable("(E7) a Yes vote is durable before it is sent", &sent);
    let again = solo.receive(COORDINATOR, Message::VoteReq);
    expect_sent(
        "a repeated VoteReq is answered again, because the Yes may have been lost",
        &again,
        &[(COORDINATOR, Message::Yes)],
    );
    expect_decisions("(E6) a Yes vote is not a decision", &mut solo, &[]);

    expect_timers("after a Yes vote, the Ask timer replaces GiveUp", &solo, &[(Timer::Ask, pace().ask)]);

    solo.receive(COORDINATOR, COMMIT);
    let sent = addressed(&solo.receive(COORDINATOR, Message::VoteReq));
    let rule = "(E7) a participant that has committed does not answer a delayed VoteReq with No";
    require(rule, !sent.contains(&(COORDINATOR, Message::No)), "any reply but No, or none", describe(&sent));
    expect_decisions("(AC2) a delayed VoteReq does not change a commit", &mut solo, &[Decision::Commit]);
    expect_no_timers("a participant that has committed has no timer, even after a delayed VoteReq", &solo);
}

/// A participant that votes No aborts, and outputs that decision once.
#[test]
fn part_e_participant_that_votes_no_aborts() {
    let mut solo = participant(Vote::No);
    for _ in 0..2 {
        let sent = solo.receive(COORDINATOR, Message::VoteReq);
        expect_sent(
            "a participant that cannot commit answers every VoteReq with No",
            &sent,
            &[(COORDINATOR, Message::No)],
        );
        expect_durable("a participant's abort is durable before it votes No", &sent);
    }
    expect_decisions(
        "a participant that votes No aborts, and outputs that once",
        &mut solo,
        &[Decision::Abort],
    );
    expect_no_timers("a participant that has aborted cancels its timers", &solo);
}

/// The coordinator needs a Yes from each distinct participant, and syncs its commit before sending it.
#[test]
fn part_e_coordinator_commits_once_all_participants_vote_yes() {
    let (mut solo, _) = coordinator();
    for from in [P[0], P[1], P[0], P[1]] {
        let sent = solo.receive(from, Message::Yes);
        expect_sent("(AC3) repeated votes from 2 of 3 participants are not enough to decide", &sent, &[]);
    }
    // The last vote arrives while the Resend timer is running.
    solo.advance(pace().resend / 2);
    let sent = solo.receive(P[2], Message::Yes);
    expect_sent("phase 2 sends the commit to every participant", &sent, &to(&P, COMMIT));
    expect_durable("(AC2) the commit record is durable before the decision is sent", &sent);
    expect_decisions("the coordinator outputs its decision", &mut solo, &[Decision::Commit]);
    expect_sent("(AC2) a No after the commit has no effect", &solo.receive(P[0], Message::No), &[]);

    let sent = solo.receive(P[1], Message::Yes);
    expect_sent("a Yes after the commit is answered with the decision", &sent, &[(P[1], COMMIT)]);
    expect_decisions("the coordinator outputs its decision once", &mut solo, &[]);
    expect_timers(
        "after a commit, only the Resend timer is set, with a full timeout",
        &solo,
        &[(Timer::Resend, pace().resend)],
    );

    let (mut solo, _) = coordinator();
    let sent = solo.receive(P[0], Message::DecisionReq);
    expect_sent("a coordinator that has not decided does not answer a DecisionReq", &sent, &[]);
}

/// After one No, the abort goes to every participant, and is also the reply to a late Yes.
#[test]
fn part_e_coordinator_aborts_after_one_no_vote() {
    let (mut solo, _) = coordinator();
    solo.receive(P[0], Message::Yes);
    let sent = solo.receive(P[1], Message::No);
    expect_sent("after a No, the abort is sent to every participant", &sent, &to(&P, ABORT));
    expect_decisions("the coordinator outputs its decision", &mut solo, &[Decision::Abort]);
    let sent = solo.receive(P[2], Message::Yes);
    expect_sent(
        "a late Yes is answered with the decision, because its sender is in doubt",
        &sent,
        &[(P[2], ABORT)],
    );
    expect_no_timers("a coordinator that has aborted cancels its timers", &solo);

    expect_sent("a No after the abort gets no reply", &solo.receive(P[0], Message::No), &[]);
    expect_decisions("the coordinator outputs its decision once", &mut solo, &[]);

    for yes_votes in [0, P.len() - 1] {
        let (mut solo, _) = coordinator();
        for from in &P[..yes_votes] {
            solo.receive(*from, Message::Yes);
        }
        let sent = solo.receive(P[yes_votes], Message::No);
        let rule = format!("a No after {yes_votes} Yes votes aborts the transaction");
        expect_sent(&rule, &sent, &to(&P, ABORT));
    }
}

/// VoteReq and Commit are retransmitted to exactly the participants that have not answered.
#[test]
fn part_e_coordinator_retransmits_only_to_silent_participants() {
    let (mut solo, _) = coordinator();
    solo.receive(P[1], Message::Yes);
    let (_, sent) = fire_timer("the coordinator retransmits while votes are missing", &mut solo);
    expect_sent(
        "VoteReq is retransmitted only to participants that have not voted",
        &sent,
        &to(&[P[0], P[2]], Message::VoteReq),
    );
    let timers = [(Timer::Resend, pace().resend), (Timer::GiveUp, pace().give_up - pace().resend)];
    expect_timers(
        "retransmitting VoteReq restarts the Resend timer, and GiveUp keeps running",
        &solo,
        &timers,
    );

    solo.receive(P[0], Message::Yes);
    solo.receive(P[2], Message::Yes);
    expect_sent("an acknowledgment gets no reply", &solo.receive(P[0], Message::Ack), &[]);
    solo.receive(P[0], Message::Ack);
    let (_, sent) = fire_timer("the coordinator retransmits while acknowledgments are missing", &mut solo);
    expect_sent(
        "the commit is retransmitted only to participants that have not acknowledged it",
        &sent,
        &to(&[P[1], P[2]], COMMIT),
    );
    let rule = "retransmitting the commit restarts the Resend timer";
    expect_timers(rule, &solo, &[(Timer::Resend, pace().resend)]);

    solo.receive(P[1], Message::Ack);
    let rule = "the coordinator retransmits a commit until the last participant has acknowledged it";
    let (_, sent) = fire_timer(rule, &mut solo);
    expect_sent(rule, &sent, &[(P[2], COMMIT)]);
    solo.receive(P[2], Message::Ack);
    expect_no_timers("the last acknowledgment stops the retransmissions", &solo);

    // The replies to these two messages may be lost, like the first commit.
    let mut solo = committed();
    solo.receive(P[0], Message::Yes);
    solo.receive(P[1], Message::DecisionReq);
    let rule = "neither a late Yes nor a DecisionReq counts as an acknowledgment";
    let (_, sent) = fire_timer(rule, &mut solo);
    expect_sent(rule, &sent, &to(&P, COMMIT));
}

/// The coordinator receives a Yes and then an Ack from each of 3 participants. It logs End at the last Ack,
/// and not again for a duplicate.
#[test]
fn part_e_coordinator_logs_end_once_after_the_last_ack() {
    let messages = votes_and_acks();
    let without_last_ack = &messages[..messages.len() - 1];

    for (received, acks, expected_ends) in [(without_last_ack, P.len() - 1, 0), (&messages[..], P.len(), 1)] {
        let log = log_after(received);
        let ends = log.iter().filter(|entry| **entry == Entry::End).count();
        require(
            "the coordinator logs End once, when every participant has acknowledged the commit",
            ends == expected_ends,
            format!("End records after {acks} of {} acknowledgments: {expected_ends}", P.len()),
            format!("log: {log:?}"),
        );
    }

    // No repeated vote or Ack may make the log longer, after a commit or after an abort.
    expect_duplicates_are_not_logged();

    // The coordinator restarts with End in its log, and then receives a delayed copy of every message.
    let log = log_after_starts(&[&messages[..], &messages[..]]);
    let ends = log.iter().filter(|entry| **entry == Entry::End).count();
    let rule = "a coordinator that restarts with an End record does not log End again";
    require(rule, ends == 1, "1 End record", format!("log: {log:?}"));
}

/// The coordinator aborts if votes are still missing at its timeout.
#[test]
fn part_e_coordinator_aborts_if_votes_time_out() {
    for yes_votes in 0..P.len() {
        let (mut solo, _) = coordinator();
        for from in &P[..yes_votes] {
            solo.receive(*from, Message::Yes);
        }

        // The Resend timer fires twice before GiveUp does.
        let mut last = Vec::new();
        for _ in 0..3 {
            let Some((_, sent)) = solo.fire_next_timer() else { break };
            last = sent;
        }

        let rule =
            format!("the coordinator aborts when the GiveUp timer fires (Yes votes: {yes_votes} of 3)");
        expect_sent(&rule, &last, &to(&P, ABORT));
        expect_decisions(&rule, &mut solo, &[Decision::Abort]);
        expect_no_timers("a coordinator that has aborted cancels its timers", &solo);
    }
}

/// A participant syncs a commit before each Ack, and does not acknowledge an abort.
#[test]
fn part_e_participant_syncs_a_commit_before_acknowledging_it() {
    let mut solo = prepared();
    for _ in 0..2 {
        let sent = solo.receive(COORDINATOR, COMMIT);
        expect_sent(
            "every Commit is acknowledged, because an earlier Ack may have been lost",
            &sent,
            &[(COORDINATOR, Message::Ack)],
        );
        expect_durable("(AC2) a commit is durable before it is acknowledged", &sent);
    }
    expect_decisions("a participant outputs its decision once", &mut solo, &[Decision::Commit]);
    expect_no_timers("a participant that has committed cancels its timers", &solo);

    let mut solo = prepared();
    expect_sent("with presumed abort, an Abort is not acknowledged", &solo.receive(COORDINATOR, ABORT), &[]);
    expect_decisions("a participant outputs its decision", &mut solo, &[Decision::Abort]);
    expect_no_timers("a participant that has decided cancels its timers", &solo);

    let rule = "a repeated Abort has no effect";
    expect_sent(rule, &solo.receive(COORDINATOR, ABORT), &[]);
    expect_decisions(rule, &mut solo, &[]);
    solo.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_decisions("an abort after a Yes vote is durable too", &mut solo, &[Decision::Abort]);

    let mut solo = participant(Vote::Yes);
    solo.receive(COORDINATOR, ABORT);
    let rule = "a participant adopts an abort that arrives before VoteReq";
    expect_decisions(rule, &mut solo, &[Decision::Abort]);
    expect_no_timers("a participant that aborts before it has voted cancels its timers", &solo);
    expect_sent(rule, &solo.receive(COORDINATOR, Message::VoteReq), &[(COORDINATOR, Message::No)]);
    solo.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_decisions("a logged abort is output again after a crash", &mut solo, &[Decision::Abort]);
    expect_no_timers("a participant that restarts with a decision sets no timer", &solo);
}

/// A participant in doubt asks for the decision at each of 30 timeouts, and never decides on its own.
#[test]
fn part_e_participant_in_doubt_asks_and_never_decides_alone() {
    let mut solo = prepared();
    for _ in 0..30 {
        let (_, sent) = fire_timer("a participant in doubt keeps asking for the decision", &mut solo);
        expect_sent(
            "a participant in doubt asks the coordinator and then its peers",
            &sent,
            &to(&[COORDINATOR, P[1], P[2]], Message::DecisionReq),
        );
        expect_decisions(IN_DOUBT, &mut solo, &[]);
    }
    expect_timers("a participant in doubt asks at a fixed interval", &solo, &[(Timer::Ask, pace().ask)]);

    let without_peers = || Node::Participant(Participant::new(COORDINATOR, Vec::new(), Vote::Yes, pace()));
    let (mut solo, _) = Solo::start(P[0], without_peers);
    solo.receive(COORDINATOR, Message::VoteReq);
    let rule = "a participant without peers keeps asking the coordinator";
    let (_, sent) = fire_timer(rule, &mut solo);
    expect_sent(rule, &sent, &[(COORDINATOR, Message::DecisionReq)]);
    expect_timers(rule, &solo, &[(Timer::Ask, pace().ask)]);
}

/// A participant that times out before voting aborts, and then votes No even after a crash.
#[test]
fn part_e_participant_aborts_if_it_times_out_before_voting() {
    let mut solo = participant(Vote::Yes);
    let (_, sent) = fire_timer("a participant does not wait forever for VoteReq", &mut solo);
    expect_sent("a participant that times out before voting sends nothing", &sent, &[]);
    expect_decisions("a participant that times out before voting aborts", &mut solo, &[Decision::Abort]);
    solo.crash_and_restart(DiskOutcome::LoseUnsynced);
    let sent = solo.receive(COORDINATOR, Message::VoteReq);
    expect_sent(
        "(E7) a participant that has aborted votes No, even after a crash",
        &sent,
        &[(COORDINATOR, Message::No)],
    );
}

/// A participant sends a peer the decision if it knows it or may still abort, and nothing if it is in doubt.
#[test]
fn part_e_participant_answers_peers_in_cooperative_termination() {
    for decision in [Decision::Commit, Decision::Abort] {
        let mut solo = prepared();
        solo.receive(COORDINATOR, Message::Decided(decision));
        let sent = solo.receive(P[1], Message::DecisionReq);
        expect_sent(
            "a participant that knows the decision answers a DecisionReq",
            &sent,
            &[(P[1], Message::Decided(decision))],
        );
    }
    let sent = prepared().receive(P[1], Message::DecisionReq);
    expect_sent("(E6) a participant in doubt does not answer a DecisionReq", &sent, &[]);
    let mut solo = participant(Vote::Yes);
    let sent = solo.receive(P[1], Message::DecisionReq);
    expect_sent("a participant that has not voted answers a DecisionReq with Abort", &sent, &[(P[1], ABORT)]);
    expect_decisions(
        "(E7) a participant that answers Abort must abort itself",
        &mut solo,
        &[Decision::Abort],
    );
    expect_durable("(E7) a participant's abort is durable before it answers Abort", &sent);
    let sent = solo.receive(COORDINATOR, Message::VoteReq);
    expect_sent("(E7) a participant that has aborted votes No", &sent, &[(COORDINATOR, Message::No)]);

    // A participant that would vote No is asked by both peers before it receives VoteReq.
    let mut solo = participant(Vote::No);
    for peer in [P[2], P[1]] {
        let sent = solo.receive(peer, Message::DecisionReq);
        expect_sent("every DecisionReq is answered to the peer that sent it", &sent, &[(peer, ABORT)]);
    }
    expect_decisions("a participant outputs its decision once", &mut solo, &[Decision::Abort]);
    expect_no_timers("a participant that has aborted cancels its timers", &solo);
}

/// A coordinator that restarts without a commit record aborts, and does not request votes again.
#[test]
fn part_e_restarted_coordinator_presumes_abort() {
    let (mut solo, _) = coordinator();
    solo.receive(P[0], Message::Yes);
    let sent = solo.crash_and_restart(DiskOutcome::LoseUnsynced);
    let requests_votes = sent.iter().any(|sent| sent.message == Message::VoteReq);
    let rule = "(E8) a restarted coordinator does not request votes again";
    require(rule, !requests_votes, "no VoteReq", describe(&addressed(&sent)));
    expect_decisions(
        "a coordinator that restarts without a commit record presumes abort",
        &mut solo,
        &[Decision::Abort],
    );
    for message in [Message::Yes, Message::DecisionReq] {
        expect_sent(
            "a restarted coordinator answers Yes and DecisionReq with its abort",
            &solo.receive(P[0], message),
            &[(P[0], ABORT)],
        );
    }

    let rule = "(E8) votes that arrive after a restart cannot commit the transaction";
    for from in P {
        expect_sent(rule, &solo.receive(from, Message::Yes), &[(from, ABORT)]);
    }
    expect_decisions(rule, &mut solo, &[]);

    solo.crash_and_restart(DiskOutcome::Keep);
    expect_decisions("(AC2) a second restart presumes abort again", &mut solo, &[Decision::Abort]);
}

/// A commit survives a crash, and is retransmitted until every participant has acknowledged it.
#[test]
fn part_e_coordinator_commit_survives_a_crash() {
    let mut solo = committed();
    solo.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_decisions("(AC2) a commit survives a crash, and is output again", &mut solo, &[Decision::Commit]);
    expect_sent(
        "a restarted coordinator answers DecisionReq with its commit",
        &solo.receive(P[0], Message::DecisionReq),
        &[(P[0], COMMIT)],
    );
    let rule = "a restarted coordinator resumes retransmitting its commit";
    expect_timer_within(rule, &solo, Timer::Resend, pace().resend);
    let (_, sent) = fire_timer(rule, &mut solo);
    expect_sent("a restarted coordinator resends the commit to every participant", &sent, &to(&P, COMMIT));
    for from in P.iter() {
        let _ = solo.receive(*from, Message::Ack);
    }
    expect_no_timers("the last acknowledgment stops the retransmissions", &solo);
    // The `End` record does not have to be synced, so this crash keeps unsynced writes.
    solo.crash_and_restart(DiskOutcome::Keep);
    expect_no_timers("a coordinator that restarts with an End record retransmits nothing", &solo);
    let rule = "a coordinator that restarts with an End record outputs its commit again";
    expect_decisions(rule, &mut solo, &[Decision::Commit]);
    expect_sent(
        "(AC2) a coordinator still answers with its commit after the End record",
        &solo.receive(P[0], Message::DecisionReq),
        &[(P[0], COMMIT)],
    );
}

/// A participant that has voted Yes is still in doubt after a crash, and asks for the decision.
#[test]
fn part_e_participant_yes_vote_survives_a_crash() {
    let mut solo = prepared();
    solo.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_decisions("(E6) a participant that restarts in doubt decides nothing", &mut solo, &[]);
    let rule = "a participant that restarts in doubt asks for the decision";
    expect_timer_within(rule, &solo, Timer::Ask, pace().ask);
    let (timer, sent) = fire_timer(rule, &mut solo);
    expect_with(
        "a participant that has voted Yes is still in doubt after a crash",
        Timer::Ask,
        timer,
        |timer| format!("timer {timer:?} fires"),
    );
    expect_sent(
        "a participant in doubt asks the coordinator and then its peers",
        &sent,
        &to(&[COORDINATOR, P[1], P[2]], Message::DecisionReq),
    );
    let sent = solo.receive(COORDINATOR, Message::VoteReq);
    expect_sent(
        "(E7) a participant that restarts in doubt repeats its Yes",
        &sent,
        &[(COORDINATOR, Message::Yes)],
    );

    let sent = solo.receive(P[1], COMMIT);
    expect_sent(
        "a commit learned from a peer is acknowledged to the coordinator",
        &sent,
        &[(COORDINATOR, Message::Ack)],
    );
    solo.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_decisions(
        "(AC2) a participant outputs its commit, and again after a restart",
        &mut solo,
        &[Decision::Commit; 2],
    );

    expect_no_timers("a participant that restarts with a decision sets no timer", &solo);
    let sent = solo.receive(P[2], Message::DecisionReq);
    expect_sent("a restarted participant answers a DecisionReq with its commit", &sent, &[(P[2], COMMIT)]);
    let sent = solo.receive(COORDINATOR, COMMIT);
    expect_sent(
        "a restarted participant acknowledges a repeated Commit",
        &sent,
        &[(COORDINATOR, Message::Ack)],
    );
    expect_decisions("a participant outputs its decision once per start", &mut solo, &[]);
}

/// AC4: without failures, 1, 2, 3 or 7 participants commit within 3 message delays, using 4 messages each,
/// for 100 seeds.
#[test]
fn part_e_commits_with_four_messages_a_participant() {
    for count in [1, 2, 3, 7] {
        let roles = Roles::voting(&vec![Vote::Yes; count]);
        Campaign::new(this_test!()).seeds(100).reaching(&[coverage_goal::COMMITTED]).run(|trial| {
            let test_case = TestCase::fault_free(roles.clone());
            let mut sim = test_case.begin(trial);
            // The last participant decides after 3 message delays of at most 10 ms each.
            sim.must_reach(NONTRIVIAL, ms(30), |sim| has_decided(sim, Decision::Commit) == count + 1);
            sim.run_for(Duration::from_secs(5));
            let sent = sim.tally().messages().count;
            if sent != 4 * count as u64 && sim.violation().is_none() {
                let rule = "without failures, each participant needs one VoteReq, Yes, Commit and Ack";
                sim.violate(simnet::Violation::new(
                    rule,
                    format!("{} messages", 4 * count),
                    format!("{sent} messages"),
                ));
            }
            sim
        });
    }
}

/// Returns how often `decision` has been output, by all nodes together.
fn has_decided(sim: &Sim<Node>, decision: Decision) -> usize {
    sim.outputs().iter().filter(|timed| timed.output == Output(decision)).count()
}

/// Every safety invariant holds in 4,000 storms with crashes, torn writes, lost writes and full disks.
#[test]
fn part_e_keeps_its_conditions_through_crashes() {
    Campaign::new(this_test!())
        .seeds(4_000)
        .reaching(&[
            coverage_goal::COMMITTED,
            // All participants have voted Yes, but the coordinator aborts.
            coverage_goal::YES_IN_VAIN,
            // A participant aborts before it has voted.
            coverage_goal::ABORTED_ALONE,
            coverage_goal::RESTART_IN_DOUBT,
            coverage_goal::PRESUMED_ABORT,
            coverage_goal::COMMITTED_RESTART,
            coverage_goal::TOLD_BY_PEER,
        ])
        .firing(&[
            "crash",
            "crash_amid",
            "disk_unsynced_lost",
            "disk_kept",
            "disk_torn",
            "disk_full",
            "partition",
        ])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety(trial));
}

/// AC5: after each of 4,000 storms, all nodes recover and decide within a time limit. It is 3 times the sum
/// of the 3 timeouts, plus 100 ms.
#[test]
fn part_e_all_decide_once_all_have_recovered() {
    Campaign::new(this_test!())
        .seeds(4_000)
        .reaching(&[
            coverage_goal::LATE_YES,
            coverage_goal::RESTART_IN_DOUBT,
            coverage_goal::COMMITTED_RESTART,
        ])
        .firing(&["crash", "crash_amid", "pause", "replay", "deaf"])
        .run(|trial| TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial));
}

/// No crash makes a node forget a vote or a decision that it has sent.
///
/// Crashes every node in the middle of its handlers, on slow disks. This exposes any message that is sent
/// before the sync it depends on.
#[test]
fn part_e_says_nothing_that_a_crash_can_take_back() {
    let mut test_case = TestCase::fault_free(Roles::voting(&[Vote::Yes; 3]));
    test_case.length = ms(600);
    test_case.storm.sync_delay = simnet::Delay::Uniform { min_us: 2_000, max_us: 8_000 };

    // Each node crashes 4 times, 40 ms apart, and 3 ms after the previous node. A crash waits until the node
    // has executed a number of further effects, such as writes, syncs and sends.
    let effects_before_crash = [1, 2, 3, 5];
    let downtime = ms(30);
    for (index, node) in ["c", "p1", "p2", "p3"].into_iter().enumerate() {
        for (step, effects) in (0..).zip(effects_before_crash) {
            let at = ms(2 + 3 * index as u64 + 40 * step);
            let fault = Fault::CrashAmid { node: node.into(), effects, disk: DiskOutcome::LoseUnsynced };
            test_case.storm.plan = test_case.storm.plan.during(at, downtime, fault);
        }
    }

    Campaign::new(this_test!())
        .seeds(500)
        .firing(&["crash_amid", "disk_unsynced_lost"])
        .reaching(&[coverage_goal::RESTART_IN_DOUBT, coverage_goal::PRESUMED_ABORT])
        .run(|trial| test_case.check_safety(trial));
}

/// AC1 to AC3 and E6 to E8 hold in every schedule with 2 participants and 2 crashes.
#[test]
fn part_e_atomic_commit_holds_in_every_schedule_with_two_crashes() {
    // The model checker would never finish if each duplicate made the log longer, so rule that out first.
    expect_duplicates_are_not_logged();

    for votes in [[Vote::Yes, Vote::Yes], [Vote::Yes, Vote::No]] {
        let roles = Roles::voting(&votes);
        let bounds = Bounds { crashes: 2, ..roles.bounds() };
        let answer = roles.question(&bounds).check("02-messages", &format!("{roles}; {bounds}"));
        expect_verified(&answer);
    }
}

/// Returns the events of `node` without their times, which is all that the node can observe of a run.
fn seen_by(trace: &Trace, node: &str) -> Vec<String> {
    let own = trace.events.iter().filter(|event| event.node.as_deref() == Some(node));
    let own = own.filter(|event| !matches!(event.kind, Kind::State | Kind::Violation));
    own.map(|event| format!("{:?} {:?} {:?}", event.kind, event.name, event.peer)).collect()
}

/// The model checker finds two runs in which all participants block, one after a commit and one after an
/// abort. The runs are indistinguishable to each participant, so no decision would be correct in both.
#[test]
fn part_e_two_phase_commit_has_runs_that_block() {
    // The model checker would never finish if each duplicate made the log longer, so rule that out first.
    expect_duplicates_are_not_logged();

    let roles = Roles::voting(&[Vote::Yes; 2]);
    let participants = roles.participants();
    let max_crashes = 1;
    let found = [Decision::Commit, Decision::Abort].map(|decision| {
        let blocking = Blocking::new(COORDINATOR, &participants).after(decision);
        let question = Question::new(&roles.cluster(), blocking).with_crashes(max_crashes, &[COORDINATOR]);
        let answer =
            question.check("02-messages", &format!("{roles}; the coordinator crashes after its {decision}"));
        let Some((violation, trace)) = answer.broken else {
            panic!(
                "rule broken: a participant that has voted Yes blocks, regardless of the coordinator's decision\n  \
                 expected: a schedule in which it blocks after the coordinator's {decision}\n  got: no such schedule in {} states",
                answer.unique_states
            )
        };
        expect("the model checker finds a blocked run, and no other violation", NONBLOCKING, violation.rule.as_str());
        trace
    });

    let [after_commit, after_abort] = &found;
    for node in ["p1", "p2"] {
        let mut commit = seen_by(after_commit, node);
        let mut abort = seen_by(after_abort, node);
        // Ignore the order of events, which depends only on which node was faster.
        commit.sort();
        abort.sort();
        let rule = "a participant in doubt observes the same events after a commit as after an abort";
        require(
            rule,
            abort == commit,
            format!("{node} observes {abort:?}, as after the abort"),
            format!("{commit:?} after the commit"),
        );
    }
}

/// Participants that are all in doubt wait until the coordinator restarts, and then adopt its decision.
#[test]
fn part_e_waits_for_the_coordinator_to_return() {
    let roles = Roles::voting(&[Vote::Yes; 3]);
    let participants_and_coordinator = 4;
    // By this time, all votes have been sent, and the coordinator's retransmission timeout of 40 ms has not
    // yet expired. The coordinator then stays down for a minute.
    let crash_at = ms(39);
    let downtime = Duration::from_secs(60);

    // All participants vote Yes. In the first case, the coordinator commits but every Commit is lost. In the
    // second, every Yes is lost.
    for (expected, lost_message) in [(Decision::Commit, "Commit"), (Decision::Abort, "Yes")] {
        let mut test_case = TestCase::fault_free(roles.clone());
        // Empty lists of senders and receivers select all nodes.
        let lost = Fault::Filter {
            message: lost_message.into(),
            from: vec![],
            to: vec![],
            chance: simnet::Chance::ALWAYS,
        };
        let crash = Fault::Crash { node: "c".into(), disk: DiskOutcome::LoseUnsynced };
        test_case.storm.plan = Plan::new().during(ms(0), crash_at, lost).during(crash_at, downtime, crash);

        Campaign::new(this_test!()).seeds(50).firing(&["filter", "crash"]).run(|trial| {
            let mut sim = test_case.begin(trial);
            sim.run_for(downtime);
            let waiting = roles.participants().iter().filter(|node| is_in_doubt(&sim, **node)).count();
            if waiting != 3 && sim.violation().is_none() {
                let rule = "while the coordinator is down, participants that have all voted Yes wait";
                sim.violate(simnet::Violation::new(
                    rule,
                    "participants in doubt: 3",
                    format!("participants in doubt: {waiting}"),
                ));
            }

            // The coordinator restarts shortly after, and then every node outputs its decision. The
            // coordinator may have output it before the crash too.
            sim.must_reach(PROGRESS, ms(300), |sim| {
                has_decided(sim, expected) >= participants_and_coordinator
            });
            sim
        });
    }
}

fn is_in_doubt(sim: &Sim<Node>, node: NodeId) -> bool {
    sim.process(node).is_some_and(|process| process.view().is_in_doubt())
}

/// The coordinator crashes permanently, but `p2` has received the commit, so the others can learn it from
/// `p2`.
#[test]
fn part_e_participants_end_it_among_themselves_when_one_knows() {
    let mut test_case = TestCase::fault_free(Roles::voting(&[Vote::Yes; 3]));
    let lost = Fault::Filter {
        message: "Commit".into(),
        from: vec!["c".into()],
        to: vec!["p1".into(), "p3".into()],
        chance: simnet::Chance::ALWAYS,
    };
    let crash = Fault::Crash { node: "c".into(), disk: DiskOutcome::LoseUnsynced };
    // The coordinator has committed by this time, and its Commit has reached only p2.
    let crash_at = ms(50);
    test_case.storm.plan = Plan::new().at(ms(0), lost).at(crash_at, crash);

    let participants_and_coordinator = 4;
    Campaign::new(this_test!())
        .seeds(100)
        .firing(&["filter", "crash"])
        .reaching(&[coverage_goal::TOLD_BY_PEER])
        .run(|trial| {
            let mut sim = test_case.begin(trial);
            let rule = "a participant in doubt decides if another running participant knows the decision";
            sim.must_reach(rule, ms(500), |sim| {
                has_decided(sim, Decision::Commit) == participants_and_coordinator
            });
            sim
        });
}
