//! Part B: log replication and repair.
//!
//! The member under test is node 0, and the test plays the other members. `at(2, 3)` is the position in term
//! 2 at index 3, which the handout writes as `2.3`. As in the handout's figures, a list of entries such as
//! `[1, 1, 2]` gives the term of each entry.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them. `reaching_often(n, …)` asks for
//! each goal `n` times, summed over all seeds.
//!
//! The fault `clock` shifts a node's physical clock and changes the speed of its timers.
//!
//! `roles.swarm()` lists the kinds of faults that a storm may inject.

mod harness;

use harness::*;
use raft::Pace;
use raft::config::Config;
use raft::log::{Entry, Log, Payload, Position};
use raft::message::{Appended, Ask, Message};
use raft::reads::Reading;
use raft::rules::{LED, coverage_goal};
use raft::setup::{self, Roles, storm_of};
use raft::store::Store;
use simnet::lab::{Setup, TestCase};
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::{Campaign, DiskOutcome, Fault, NodeId, Random, RandomSource, random::Purpose, this_test};
use std::time::Duration;

fn log(terms: &[u64]) -> Log<Store> {
    let mut log = Log::new(START, Config::default());
    for term in terms.iter() {
        log.push(Entry { term: *term, payload: Payload::Noop });
    }
    log
}

/// Returns the position of the entry at `index` in a log whose entries have these `terms`.
fn position(terms: &[u64], index: u64) -> Position {
    if index == 0 { START } else { at(terms[index as usize - 1], index) }
}

/// The model of `last_possible_match`, for a log with these `terms` that is compacted up to the index `base`.
fn last_possible_match(terms: &[u64], base: u64, other: Position) -> Position {
    if other.index < base {
        return at(0, other.index);
    }
    let mut entries = (base..=terms.len() as u64).map(|index| position(terms, index));
    entries
        .rfind(|entry| entry.index <= other.index && entry.term <= other.term)
        .unwrap_or(position(terms, base))
}

/// Checks the result in a follower's reply. `rule` is the reason to accept or to reject the message.
#[track_caller]
fn expect_result(rule: &str, expected: Appended, sent: &[Sent<RaftMessage>]) {
    let got = appended(sent);
    let rule = match (expected, got) {
        (Appended::Conflicts { .. }, Some(Appended::Conflicts { .. })) => {
            format!(
                "a rejection has the index of `prev`, and the last possible match as its hint, when {rule}"
            )
        }
        (Appended::Matches(_), Some(Appended::Matches(_))) => {
            format!("an acknowledgment has the last index that the message has verified, when {rule}")
        }
        _ => rule.to_string(),
    };
    expect(rule, Some(expected), got);
}

#[test]
fn part_b_provided_log_reports_its_last_position() {
    expect("`last` returns the last entry's term and index", at(3, 4), log(&[1, 1, 2, 3]).last());
    expect("an empty log ends at index 0 in term 0", START, log(&[]).last());
}

/// A member with an empty log wins an election, and sends one entry to nodes 1 and 2.
#[test]
fn part_b_new_leader_sends_a_no_op_entry() {
    let (_, sent) = elected(Voters(3), Pace::default());
    for follower in [1, 2] {
        expect(
            "a new leader sends its no-op entry to each follower",
            vec![Batch { prev: START, entries: 1 }],
            batches_to(&sent, NodeId(follower)),
        );
    }
}

/// Node 1, the leader of term 1, sends a follower entries that follow or overlap its log.
#[test]
fn part_b_follower_appends_entries_after_the_consistency_check() {
    let mut member = member(Voters(3));
    let sent = member.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1, 1], commit: 0 }.into());
    expect(
        "a follower acknowledges the index of the message's last entry",
        Some(Appended::Matches(2)),
        appended(&sent),
    );

    let sent = member.receive(NodeId(1), Append { term: 1, prev: at(1, 2), entries: &[1], commit: 0 }.into());
    expect(
        "a follower accepts entries that follow its last entry",
        Some(Appended::Matches(3)),
        appended(&sent),
    );
    expect_last("accepted entries are appended to the log", at(1, 3), &member);

    // This message has the entries 2 to 4, of which only the last is new.
    let sent =
        member.receive(NodeId(1), Append { term: 1, prev: at(1, 1), entries: &[1, 1, 1], commit: 0 }.into());
    let rule = "a follower appends only the entries that it lacks";
    expect(rule, Some(Appended::Matches(4)), appended(&sent));
    expect_last(rule, at(1, 4), &member);

    // The leader of term 2 sends a heartbeat that passes the consistency check, and one that fails it.
    let conflict = Appended::Conflicts { prev: 5, hint: at(1, 4) };
    for (prev, result, rule) in [
        (at(1, 4), Appended::Matches(4), "a heartbeat that passes the consistency check is acknowledged"),
        (at(1, 5), conflict, "a heartbeat that fails the consistency check is rejected"),
    ] {
        let heartbeat = Message::AppendEntries { term: 2, round: 7, prev, entries: Vec::new(), commit: 0 };
        let sent = member.receive(NodeId(2), heartbeat);

        expect_result(
            &format!("{rule} (here: prev {prev:?}, for a log that ends at index 4)"),
            result,
            &sent,
        );
        let is_answered =
            sent.iter().any(|sent| sent.to == NodeId(2) && matches!(sent.message, Message::Appended { .. }));
        expect_that("a follower replies to the leader", "an Appended to node 2", is_answered, &sent);
        let reply = Message::Appended { term: 2, round: 7, result };
        expect_requests("a reply has the follower's term and the request's round", &sent, &reply, To(&[2]));
    }

    // This follower keeps only one committed entry, and receives messages that begin in its compacted log.
    let mut member = member_with(Voters(3), Pace { keep: 1, ..Pace::default() });
    member.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1, 1, 1, 1], commit: 4 }.into());
    // Compaction has discarded entries 1 to 3.
    let rule = "compacted entries count as matching";
    let sent = member.receive(NodeId(1), Append { term: 1, prev: at(1, 1), entries: &[1], commit: 4 }.into());
    let holds = matches!(appended(&sent), Some(Appended::Matches(2..=4)));
    let expected =
        "Matches(2) to Matches(4), for a message that ends at index 2 when 4 entries are committed";
    expect_that(rule, expected, holds, appended(&sent));

    let sent = member
        .receive(NodeId(1), Append { term: 1, prev: at(1, 1), entries: &[1, 1, 1, 1], commit: 4 }.into());
    expect(rule, Some(Appended::Matches(5)), appended(&sent));
    expect_last(rule, at(1, 5), &member);
}

/// A follower receives messages that fail the consistency check, first because its log is too short, and then
/// because its entry at `prev` has another term.
#[test]
fn part_b_entries_after_a_gap_are_refused() {
    let mut member = member(Voters(3));
    member.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1], commit: 0 }.into());
    let sent = member.receive(NodeId(1), Append { term: 1, prev: at(1, 5), entries: &[1], commit: 0 }.into());
    let refusal = Appended::Conflicts { prev: 5, hint: at(1, 1) };
    expect_result("a follower that lacks `prev` rejects the message", refusal, &sent);

    // The follower's log becomes `[1, 2, 2]`, but the leader of term 3 has an entry of term 1 at index 3.
    member.receive(NodeId(1), Append { term: 2, prev: at(1, 1), entries: &[2, 2], commit: 0 }.into());
    let sent = member.receive(NodeId(2), Append { term: 3, prev: at(1, 3), entries: &[3], commit: 0 }.into());
    let refusal = Appended::Conflicts { prev: 3, hint: at(1, 1) };
    expect_result("a follower whose entry at `prev` has another term rejects the message", refusal, &sent);
    expect_last("a rejected message does not change the log", at(2, 3), &member);
}

/// A follower, and a model of its log.
struct Follower {
    member: TestMember,
    /// The term of each entry that the member must have, including the compacted ones.
    terms: Vec<u64>,
}

impl Follower {
    /// Delivers AppendEntries with entries of the terms `new`, and checks the reply, the log and the commit index.
    fn check_append(&mut self, term: u64, prev: Position, new: &[u64], commit: u64) {
        let before = status(&self.member);
        let here = format!(
            "(here: prev {prev:?}, entries of the terms {new:?} and commit index {commit}, for a log with the terms {:?} and its base at index {})",
            self.terms, before.snapshot
        );
        let sent = self.member.receive(NodeId(1), Append { term, prev, entries: new, commit }.into());

        let is_consistent =
            prev.index <= self.terms.len() as u64 && position(&self.terms, prev.index) == prev;
        let mut expected_commit = before.commit;
        let mut expected = Appended::Conflicts {
            prev: prev.index,
            hint: last_possible_match(&self.terms, before.snapshot, prev),
        };
        if is_consistent {
            let start = prev.index as usize;
            if !self.terms[start..].starts_with(new) {
                self.terms.truncate(start);
                self.terms.extend(new);
            }
            let matched = prev.index + new.len() as u64;
            expected = Appended::Matches(matched);
            expected_commit = before.commit.max(commit.min(matched));
        }

        // A follower may answer a message that ends in its compacted entries with any committed index.
        let is_committed = |index| index >= prev.index + new.len() as u64 && index <= before.commit;
        let is_harmless = prev.index < before.snapshot
            && matches!(appended(&sent), Some(Appended::Matches(index)) if is_committed(index));
        if !is_harmless {
            let rule = if is_consistent {
                "a message that passes the consistency check is acknowledged"
            } else {
                "a message that fails the consistency check is rejected"
            };
            expect_result(&format!("{rule} {here}"), expected, &sent);
        }

        let rule = if is_consistent {
            "a follower keeps its entries up to the first conflict, and appends the rest"
        } else {
            "a rejected message does not change the log"
        };
        self.expect_log(&format!("{rule} {here}"));
        let rule =
            format!("a follower commits what the leader has committed and the message has verified {here}");
        expect_commit(rule, expected_commit, &self.member);
    }

    #[track_caller]
    fn expect_log(&self, rule: &str) {
        expect_last(rule, position(&self.terms, self.terms.len() as u64), &self.member);
    }
}

/// Several leaders in turn send random ranges of their logs to a follower, which sometimes crashes. Half of the followers
/// compact their logs.
fn check_follower_follows_its_model() {
    for seed in 0..100 {
        let random = &mut Random::new(seed, Purpose::Workload);
        let keep = *random.pick(&[1, Pace::default().keep]);
        let mut follower =
            Follower { member: member_with(Voters(3), Pace { keep, ..Pace::default() }), terms: Vec::new() };
        let mut terms = Vec::new();
        let mut commit = 0;

        for term in [2, 4, 6, 8] {
            // The new leader has all committed entries, and perhaps some from a leader that the follower has missed.
            terms.truncate((commit + random.below(3)) as usize);
            terms.extend(vec![term - 1; random.below(3) as usize]);
            terms.extend(vec![term; 1 + random.below(3) as usize]);
            let last = terms.len() as u64;
            commit = last.min(commit + random.below(3));

            for _ in 0..6 {
                let prev = random.below(last + 1);
                let end = last.min(prev + random.below(5));
                let delayed_commit = commit.saturating_sub(random.below(2));
                follower.check_append(
                    term,
                    position(&terms, prev),
                    &terms[prev as usize..end as usize],
                    delayed_commit,
                );
                if random.below(4) == 0 {
                    follower.member.crash_and_restart(DiskOutcome::LoseUnsynced);
                    follower
                        .expect_log("a follower saves and syncs its entries, so that they survive a crash");
                }
            }
        }
    }
}

/// A follower has 3 uncommitted entries of term 1. The leader of term 3 has a different entry at index 2.
#[test]
fn part_b_follower_replaces_conflicting_entries() {
    let mut member = member(Voters(3));
    member.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1, 1, 1], commit: 0 }.into());
    let sent = member.receive(NodeId(2), Append { term: 3, prev: at(1, 1), entries: &[3], commit: 0 }.into());
    expect_durable("entries are written and synced before they are acknowledged", &sent);
    expect(
        "a follower accepts an entry that conflicts with its own at index 2",
        Some(Appended::Matches(2)),
        appended(&sent),
    );
    expect_last("a conflict deletes the entry and all that follow it (§5.3)", at(3, 2), &member);

    // As in the paper's Figure 8 (e), the next leader brings back an entry of an earlier term.
    member.receive(NodeId(1), Append { term: 4, prev: at(1, 1), entries: &[2], commit: 0 }.into());
    expect_last("an entry also conflicts with one of a lower term", at(2, 2), &member);

    check_follower_follows_its_model();
}

/// A follower has 3 entries when an earlier message with only the first of them arrives.
#[test]
fn part_b_delayed_append_entries_does_not_truncate_the_log() {
    let mut member = member(Voters(3));
    member.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1, 1, 1], commit: 0 }.into());

    member.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1], commit: 0 }.into());
    expect_last("a delayed message without a conflicting entry does not truncate the log", at(1, 3), &member);

    // Entries 2 and 3 may conflict with the log of the next leader.
    for (prev, terms) in [(START, &[1][..]), (at(1, 1), &[])] {
        let sent = member.receive(NodeId(2), Append { term: 2, prev, entries: terms, commit: 0 }.into());
        let rule =
            "a follower acknowledges only the entries that the message has verified, not its whole log";
        expect(rule, Some(Appended::Matches(1)), appended(&sent));
        expect_last("a message without a conflicting entry does not truncate the log", at(1, 3), &member);
    }
}

/// A follower of node 1 in term 5 receives entries from node 2, the deposed leader of term 4.
#[test]
fn part_b_append_entries_from_an_earlier_term_is_rejected() {
    let mut member = member(Voters(3));
    member.receive(NodeId(1), Append { term: 5, prev: START, entries: &[5], commit: 0 }.into());
    let sent = member.receive(NodeId(2), Append { term: 4, prev: START, entries: &[4, 4], commit: 0 }.into());
    let is_rejected = sent
        .iter()
        .any(|sent| sent.to == NodeId(2) && matches!(sent.message, Message::Appended { term: 5, .. }));
    expect_that(
        "AppendEntries from an earlier term is rejected",
        "an Appended with term 5 to node 2",
        is_rejected,
        &sent,
    );
    expect_last("AppendEntries from an earlier term does not change the log", at(5, 1), &member);
}

/// Compares `last_possible_match` with its model, for every base and every position in and around a short log.
fn check_every_possible_match() {
    for terms in [&[][..], &[2], &[1, 1, 2, 4, 4]] {
        for base in 0..=terms.len() as u64 {
            let mut log = log(terms);
            log.compact(base);
            for term in 0..=5 {
                for index in 0..=7 {
                    let other = at(term, index);
                    let rule = format!(
                        "the last possible match has neither a higher index nor a higher term (here: for {other:?}, in a log with the terms {terms:?} and its base at index {base})"
                    );
                    expect(rule, last_possible_match(terms, base, other), log.last_possible_match(other));
                }
            }
        }
    }
}

#[test]
fn part_b_fast_backtracking_skips_a_term_at_a_time() {
    // After index 3, each log has 10 entries of a term that the other log lacks.
    let follower = log(&[[1; 3].as_slice(), &[2; 10]].concat());
    let leader = log(&[[1; 3].as_slice(), &[3; 10]].concat());
    let hint = follower.last_possible_match(leader.last());
    expect(
        "in a log that ends with term 2, the last possible match for index 13 in term 3 is its last entry",
        at(2, 13),
        hint,
    );
    expect(
        "the last possible match for index 13 in term 2 skips all entries of term 3",
        at(1, 3),
        leader.last_possible_match(hint),
    );

    let mut compacted = log(&[1, 2, 2, 3, 3]);
    compacted.compact(3);
    for (other, expected, rule) in [
        (at(3, 4), at(3, 4), "the search starts at the given index"),
        (at(4, 9), at(3, 5), "the search starts at the end of the log if the given index is beyond it"),
        (at(1, 5), at(2, 3), "the search stops at the base of a compacted log, whatever its term"),
        (at(2, 2), at(0, 2), "an index before the base is returned with term 0"),
    ] {
        expect(format!("{rule} (here: {other:?})"), expected, compacted.last_possible_match(other));
    }

    check_every_possible_match();
}

/// A follower's rejection of the message whose `prev` has the index `prev`.
struct Rejection {
    term: u64,
    prev: u64,
    hint: Position,
}

impl From<Rejection> for RaftMessage {
    fn from(Rejection { term, prev, hint }: Rejection) -> Self {
        Message::Appended { term, round: 0, result: Appended::Conflicts { prev, hint } }
    }
}

/// The leader streams entries 2 to 4 to node 1, which acknowledges index 2 and then rejects two messages.
fn check_rejections_while_streaming() {
    let mut leader = leader(Pace::default());
    for tag in 1..=3 {
        let _ = ask(&mut leader, Tag(tag), Ask::Open);
    }
    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 2 }.into());
    let sent = leader.receive(NodeId(1), Rejection { term: 1, prev: 2, hint: START }.into());
    expect("a rejection at or below matchIndex is stale", vec![], batches_to(&sent, NodeId(1)));

    let sent = leader.receive(NodeId(1), Rejection { term: 1, prev: 3, hint: START }.into());
    let rule = "a rejection above matchIndex starts a probe, which never goes back beyond matchIndex";
    expect(rule, vec![Batch { prev: at(1, 2), entries: 2 }], batches_to(&sent, NodeId(1)));

    let sent = ask(&mut leader, Tag(4), Ask::Open);
    expect("no further entries are sent while a probe is unanswered", vec![], batches_to(&sent, NodeId(1)));
}

/// Returns a leader with 3 entries that has compacted its log, and is sending node 2 the snapshot that ends at index 2.
fn leader_with_a_snapshot() -> TestMember {
    let mut leader = leader(Pace { keep: 1, ..Pace::default() });
    for index in [2, 3] {
        ask(&mut leader, Tag(index), Ask::Open);
        leader.receive(NodeId(1), Ack { term: 1, round: 0, index }.into());
    }
    leader.fire_next_timer();
    leader
}

/// Node 2 sends stale replies while it is receiving a snapshot, and then acknowledges the snapshot.
fn check_replies_during_a_snapshot_transfer() {
    let mut leader = leader_with_a_snapshot();
    let stale_replies: [RaftMessage; 3] = [
        Rejection { term: 1, prev: 0, hint: START }.into(),
        Rejection { term: 1, prev: 3, hint: at(1, 2) }.into(),
        Ack { term: 1, round: 0, index: 1 }.into(),
    ];
    for stale in stale_replies {
        let rule = format!("{stale:?} neither ends nor restarts the transfer of a snapshot up to index 2");
        let sent = leader.receive(NodeId(2), stale);
        expect_that(rule, "no message to node 2", sent.iter().all(|sent| sent.to != NodeId(2)), &sent);
    }
    let sent = leader.receive(NodeId(2), Ack { term: 1, round: 0, index: 2 }.into());
    let rule = "the leader continues with entries once the follower has the snapshot";
    expect(rule, vec![Batch { prev: at(1, 2), entries: 1 }], batches_to(&sent, NodeId(2)));

    let mut leader = leader_with_a_snapshot();
    leader.receive(NodeId(2), Ack { term: 1, round: 0, index: 3 }.into());
    let sent = ask(&mut leader, Tag(4), Ask::Open);
    let rule = "an acknowledgment beyond the snapshot also ends its transfer";
    expect(rule, vec![Batch { prev: at(1, 3), entries: 1 }], batches_to(&sent, NodeId(2)));
}

/// The leader streams entries 2 to 5 to node 1, which has acknowledged index 1.
fn check_probe_starts_after_the_hint() {
    let mut leader = leader(Pace::default());
    for tag in 2..=5 {
        ask(&mut leader, Tag(tag), Ask::Open);
    }

    let sent = leader.receive(NodeId(1), Rejection { term: 1, prev: 4, hint: at(1, 3) }.into());
    expect(
        "a rejection while streaming starts a probe after the hint",
        vec![Batch { prev: at(1, 3), entries: 2 }],
        batches_to(&sent, NodeId(1)),
    );

    let sent = leader.receive(NodeId(1), Rejection { term: 1, prev: 2, hint: at(1, 1) }.into());
    expect(
        "while probing, a delayed rejection of a lower index is stale too",
        vec![],
        batches_to(&sent, NodeId(1)),
    );
}

/// The new leader of term 3 has the log `[1, 1, 2]` and its no-op entry. Its followers reject its probes, and
/// it uses their hints to choose the next probe.
#[test]
fn part_b_leader_backtracks_until_the_logs_match() {
    let (mut leader, sent) = successor(Voters(3), &[1, 1, 2], Term(3));
    expect(
        "a new leader first probes with its no-op entry, after index 3",
        vec![Batch { prev: at(2, 3), entries: 1 }],
        batches_to(&sent, NodeId(1)),
    );

    let sent = leader.receive(NodeId(1), Rejection { term: 3, prev: 3, hint: at(1, 2) }.into());
    expect(
        "after a rejection with a hint at index 2, the leader probes after index 2",
        vec![Batch { prev: at(1, 2), entries: 2 }],
        batches_to(&sent, NodeId(1)),
    );

    let again = leader.receive(NodeId(1), Rejection { term: 3, prev: 3, hint: at(1, 2) }.into());
    expect("a duplicate rejection is ignored", vec![], batches_to(&again, NodeId(1)));

    let sent = leader.receive(NodeId(1), Rejection { term: 3, prev: 2, hint: START }.into());
    expect(
        "after a rejection with a hint at index 0, the leader sends its whole log",
        vec![Batch { prev: START, entries: 4 }],
        batches_to(&sent, NodeId(1)),
    );

    // Node 2 has not replied yet.
    let (_, beat) = leader.fire_next_timer().expect("a leader has a heartbeat timer");
    expect(
        "an unanswered probe is repeated with the next heartbeat",
        vec![Batch { prev: at(2, 3), entries: 1 }],
        batches_to(&beat, NodeId(2)),
    );

    let sent = leader.receive(NodeId(2), Rejection { term: 3, prev: 3, hint: at(3, 4) }.into());
    expect(
        "the next probe starts before the rejected one, whatever the hint",
        vec![Batch { prev: at(1, 2), entries: 2 }],
        batches_to(&sent, NodeId(2)),
    );

    check_rejections_while_streaming();
    check_replies_during_a_snapshot_transfer();
    check_probe_starts_after_the_hint();
}

/// The leader has 12 entries and sends one per message. Node 1 has acknowledged index 1, so 2 to 5 are in flight.
fn check_acknowledgments_move_the_window() {
    let mut leader = leader(Pace { batch: 1, ..Pace::default() });
    for tag in 2..=12 {
        ask(&mut leader, Tag(tag), Ask::Open);
    }
    let after = |indexes: &[u64]| {
        Vec::from_iter(indexes.iter().map(|index| Batch { prev: at(1, *index), entries: 1 }))
    };

    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 3 }.into());
    expect(
        "an acknowledgment of 2 messages makes room for 2 new ones",
        after(&[5, 6]),
        batches_to(&sent, NodeId(1)),
    );

    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 2 }.into());
    expect(
        "a delayed acknowledgment neither frees the window nor repeats entries",
        vec![],
        batches_to(&sent, NodeId(1)),
    );

    for index in [3, 2] {
        leader.receive(NodeId(1), Rejection { term: 1, prev: 5, hint: at(1, 3) }.into());
        let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index }.into());
        let rule = format!(
            "any acknowledgment turns a probe into an empty stream after matchIndex 3 (here: Matches({index}))"
        );
        expect(rule, after(&[3, 4, 5, 6]), batches_to(&sent, NodeId(1)));
    }
}

/// Node 1 has acknowledged the no-op entry, so the leader pipelines further entries to it, up to the size of
/// its window.
#[test]
fn part_b_leader_pipelines_and_batches_entries() {
    let mut leader = leader(Pace::default());

    // Ten requests arrive. The test counts the AppendEntries that each of them causes.
    let sent: Vec<usize> =
        (1..=10).map(|tag| batches_to(&ask(&mut leader, Tag(tag), Ask::Open), NodeId(1)).len()).collect();
    let window = sent.iter().take_while(|messages| **messages == 1).count();
    expect_that(
        "after a successful probe, the leader pipelines a limited number of messages",
        "each of the first 2 to 9 of 10 requests causes one AppendEntries",
        (2..10).contains(&window),
        format_args!("AppendEntries per request: {sent:?}"),
    );

    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 2 }.into());
    let batches = batches_to(&sent, NodeId(1));
    expect_value(
        "an acknowledgment frees the window, and the waiting entries are sent as one batch",
        "entries per message",
        vec![10 - window],
        batches.iter().map(|batch| batch.entries).collect(),
    );

    // This leader's log ends with its no-op entry at index 4, and node 1 acknowledges only index 2.
    let (mut leader, _) = successor(Voters(3), &[1, 1, 2], Term(3));
    let sent = leader.receive(NodeId(1), Ack { term: 3, round: 0, index: 2 }.into());
    let rule = "after a probe, the stream continues right after matchIndex";
    expect(rule, vec![Batch { prev: at(1, 2), entries: 2 }], batches_to(&sent, NodeId(1)));

    // After the leader has gone back, an acknowledgment arrives for more than it has sent since.
    let mut leader = harness::leader(Pace { batch: 1, ..Pace::default() });
    for tag in 1..=9 {
        let _ = ask(&mut leader, Tag(tag), Ask::Open);
    }
    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 5 }.into());
    leader.receive(NodeId(1), Rejection { term: 1, prev: 6, hint: at(1, 5) }.into());
    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 5 }.into());
    ask(&mut leader, Tag(10), Ask::Open);
    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 10 }.into());
    expect(
        "nextIndex stays above matchIndex",
        vec![Batch { prev: at(1, 10), entries: 1 }],
        batches_to(&sent, NodeId(1)),
    );

    check_acknowledgments_move_the_window();
}

/// The leader is isolated just as a lagging member returns. That member's clock runs twice as fast, so it
/// always times out first, but it cannot win. Each `must_reach` checks invariant 9: a leader is elected
/// within 10 election timeouts.
#[test]
fn part_b_cluster_is_led_again_soon() {
    let campaign = Campaign::new(this_test!()).seeds(100).firing(&["isolate", "clock"]);
    setup::run(&campaign, &|trial| {
        let roles =
            Roles { members: 3, work: trial.seed, reading: Reading::Log, volatile: true, ..Roles::default() };
        let timeout = Duration::from(roles.election);
        let mut sim = TestCase::fault_free(roles).begin(trial);
        sim.must_reach(LED, 10 * timeout, |sim| setup::leader(sim).is_some());
        let Some(first) = setup::leader(&sim) else { return sim };
        let name = |node: NodeId| format!("m{}", node.0 + 1).into();
        let lagging = NodeId((first.0 + 1) % 3);

        // The clock gains a million parts per million, so it runs at twice the normal speed.
        sim.begin(Fault::Clock { node: name(lagging), ahead_us: 0, drift_ppm: 1_000_000 });
        let isolation = sim.begin(Fault::Isolate { node: name(lagging) });
        sim.run_for(2 * timeout);

        sim.begin(Fault::Isolate { node: name(first) });
        sim.end(isolation);
        sim.must_reach(LED, 10 * timeout, |sim| setup::leader(sim).is_some_and(|next| next != first));
        sim
    });
}

/// Runs clusters of 3 or 5 members through storms of network faults. The monitor checks the safety invariants
/// 1 to 6 in every run, and that every request is answered after the faults (invariant 7). `work` seeds the
/// clients' commands, and `volatile` disables `save_vote`.
#[test]
fn part_b_logs_become_equal_whatever_the_network_does() {
    // The coverage goals are rival candidates, overwritten entries, long but outdated logs, and Figure 8.
    let campaign = Campaign::new(this_test!())
        .seeds(500)
        .reaching(&[coverage_goal::RIVALS])
        .reaching_often(50, &[coverage_goal::REPLACED, coverage_goal::LONGER])
        .reaching_often(10, &[coverage_goal::FIGURE_8]);
    setup::run(&campaign, &|trial| {
        let random = &mut Random::new(trial.seed, Purpose::Workload);
        let roles = Roles {
            members: 3 + 2 * random.below(2) as u32,
            work: trial.seed,
            reading: Reading::Log,
            batch: *random.pick(&[1, 256]),
            // Members do not crash before Part C.
            volatile: true,
            ..Roles::default()
        };
        storm_of(&roles.swarm(), roles, trial)
    });

    // In a silent storm, the logs must converge without another request (invariant 10).
    setup::run(&Campaign::new(this_test!()).seeds(200), &|trial| {
        let roles =
            Roles { clients: 1, work: trial.seed, reading: Reading::Log, volatile: true, ..Roles::default() };
        setup::silent_storm(roles, trial)
    });
}
