//! Part C: persistence and snapshots.
//!
//! The member under test is node 0, and the test plays the other members. `at(2, 3)` is the position in term
//! 2 at index 3, which the handout writes as `2.3`. As in the handout's figures, a list of entries such as
//! `[1, 1, 2]` gives the term of each entry.
//!
//! With `keep: 1`, a member takes a snapshot up to its commit index whenever its log has 2 committed entries,
//! and keeps only the last of them in the log. The leader from `leader_with_a_write` commits entries 1 to 3
//! one at a time. It has begun to send its snapshot up to index 2 to node 2 before it commits entry 3, so
//! node 2 receives that snapshot and then entry 3. `part` is the size of a snapshot's chunks, in bytes.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them. `reaching_often(n, …)` asks for
//! each goal `n` times, summed over all seeds.
//!
//! The fault `crash_amid` crashes a node partway through a handler. `disk_torn` is a crash that keeps only a
//! part of the unsynced writes.
//!
//! `roles.swarm()` lists the kinds of faults that a storm may inject. `Roles::draw` chooses a random cluster
//! and workload, in which `spares` is the number of nodes that can join later.

mod harness;

use harness::*;
use raft::Pace;
use raft::log::{Entry, Payload};
use raft::message::{Appended, Message, Poll};
use raft::reads::Reading;
use raft::rules::coverage_goal;
use raft::sessions::Serial;
use raft::setup::{self, Roles, storm_of};
use raft::store::{Command, Op};
use simnet::lab::Setup;
use simnet::random::Purpose;
use simnet::rule::{expect, expect_that};
use simnet::{Campaign, DiskOutcome, NodeId, Random, this_test};

/// Checks that a member in each role keeps what it has learned from a message of term 7.
fn check_every_change_survives_a_crash() {
    let request = |last, poll| Message::RequestVote { term: 7, last, poll };
    for (message, is_granted) in [
        (request(at(6, 9), Poll::Real), true),
        (request(at(6, 9), Poll::Transfer), true),
        (request(START, Poll::Real), false),
        (Message::Vote { term: 7, poll: Poll::Pre, granted: false }, false),
    ] {
        let mut follower = member(Voters(3));
        follower.receive(NodeId(2), Append { term: 1, prev: START, entries: &[1], commit: 0 }.into());
        let mut candidate = member(Voters(3));
        candidate.receive(NodeId(2), Append { term: 1, prev: START, entries: &[1], commit: 0 }.into());
        candidate.receive(NodeId(2), Message::TimeoutNow { term: 1 });

        for mut member in [follower, candidate, leader(Pace::default())] {
            let here = format!("(here: {message:?} to a {})", role(&member));
            member.advance(ELECTION);
            let sent = member.receive(NodeId(1), message.clone());
            expect_durable(&format!("a member syncs its term and its vote before it replies {here}"), &sent);

            member.crash_and_restart(DiskOutcome::LoseUnsynced);
            let rule = format!("a term that the member has adopted survives a crash {here}");
            expect_value(rule, "term", 7, status(&member).term);

            time_out(&mut member);
            let sent = member.receive(NodeId(2), request(at(6, 9), Poll::Real));
            let (rule, expected) = if is_granted {
                ("a vote survives a crash", refused(Term(7)))
            } else {
                (
                    "a member that has granted no vote in its term can still vote after a crash",
                    granted(Term(7)),
                )
            };
            expect_value(format!("{rule} {here}"), "reply to another candidate:", expected, vote_in(&sent));
        }
    }
}

/// A member crashes and loses its unsynced writes after each change of its term or its vote. After each
/// restart its election timer fires, because a member that has just started ignores candidates.
#[test]
fn part_c_vote_is_durable_before_it_is_sent() {
    let mut member = pre_candidate(Voters(3));
    let sent = member.receive(NodeId(1), request_vote(Term(4), START));
    expect_durable("a vote is written and synced before it is sent", &sent);

    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    time_out(&mut member);
    let sent = member.receive(NodeId(2), request_vote(Term(4), START));
    expect(
        "a member remembers its vote after a crash, and refuses another candidate of that term",
        refused(Term(4)),
        vote_in(&sent),
    );

    // A heartbeat moves the member to term 5, in which it has not voted.
    let sent = member.receive(NodeId(1), Append { term: 5, prev: START, entries: &[], commit: 0 }.into());
    expect_durable("a higher term is synced before the member replies in it", &sent);

    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_value("a term that the member has adopted survives a crash", "term", 5, status(&member).term);

    time_out(&mut member);
    let sent = member.receive(NodeId(2), request_vote(Term(5), START));
    expect("the vote of an earlier term is not stored with the new term", granted(Term(5)), vote_in(&sent));

    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    time_out(&mut member);
    let sent = member.receive(NodeId(1), request_vote(Term(5), START));
    expect(
        "a vote survives a crash even if the member was already in its term",
        refused(Term(5)),
        vote_in(&sent),
    );

    // One pre-vote makes this member a candidate in term 1.
    let mut candidate = pre_candidate(Voters(3));
    let sent = candidate.receive(NodeId(1), vote(Term(1), Poll::Pre));
    expect_durable("a candidate syncs its term and its own vote before it sends RequestVote", &sent);

    candidate.crash_and_restart(DiskOutcome::LoseUnsynced);
    time_out(&mut candidate);
    let sent = candidate.receive(NodeId(2), request_vote(Term(1), START));
    expect("a candidate remembers its vote for itself after a crash", refused(Term(1)), vote_in(&sent));

    // TimeoutNow makes it a candidate in term 2.
    let sent = candidate.receive(NodeId(1), Message::TimeoutNow { term: 1 });
    expect_durable("a candidate in a leadership transfer syncs its term and its own vote too", &sent);

    candidate.crash_and_restart(DiskOutcome::LoseUnsynced);
    time_out(&mut candidate);
    let sent = candidate.receive(NodeId(2), request_vote(Term(2), START));
    let rule = "a candidate in a leadership transfer remembers its vote for itself after a crash";
    expect(rule, refused(Term(2)), vote_in(&sent));

    check_every_change_survives_a_crash();
}

/// A follower has the log `[1, 2]`. The leaders of terms 3 and 4 each replace its entries from index 2 on,
/// and it crashes after each replacement.
#[test]
fn part_c_entries_are_durable_before_they_are_acknowledged() {
    let mut member = member(Voters(3));
    let sent = member.receive(NodeId(1), Append { term: 2, prev: START, entries: &[1, 2], commit: 0 }.into());
    expect_durable("entries are written and synced before they are acknowledged", &sent);

    member.receive(NodeId(2), Append { term: 3, prev: at(1, 1), entries: &[3, 3], commit: 0 }.into());
    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_last("the log survives a crash, including entries that replaced others", at(3, 3), &member);

    member.receive(NodeId(1), Append { term: 4, prev: at(1, 1), entries: &[4], commit: 0 }.into());
    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_last("a new entry survives a crash even if it has made the log shorter", at(4, 2), &member);
}

/// A member that would grant its vote restarts with all of its data, and is asked for the vote at once.
#[test]
fn part_c_restarted_member_ignores_candidates_for_one_timeout() {
    let mut member = pre_candidate(Voters(3));
    member.crash_and_restart(DiskOutcome::Keep);
    let sent = member.receive(NodeId(1), request_vote(Term(4), START));
    expect_no_grant(
        "a restarted member grants no vote for one election timeout, because a lease may depend on it",
        &sent,
    );
}

const COMMITS_SNAPSHOT: &str = "installing a snapshot commits the entries that it covers";
const FOLLOWS_COMMIT: &str = "after a snapshot, a follower commits what the leader has committed";

/// A limit far above the number of messages that any of the snapshots below needs.
const MAX_ROUND_TRIPS: usize = 1_000;

/// Relays messages between `leader` and `member`, which plays node 2, until neither has more to send. Returns
/// the number of InstallSnapshot messages.
fn catch_up(leader: &mut TestMember, member: &mut TestMember) -> usize {
    let mut chunks = 0;
    let (_, mut sent) = leader.fire_next_timer().expect("a leader has a heartbeat timer");
    for _ in 0..MAX_ROUND_TRIPS {
        let Some(next) = sent.into_iter().find(|sent| sent.to == NodeId(2)) else { return chunks };
        chunks += usize::from(matches!(next.message, Message::InstallSnapshot { .. }));
        let answers = member.receive(NodeId(0), next.message.clone());
        if let Message::InstallSnapshot { last, .. } = next.message
            && let Some(Appended::Matches(_)) = appended(&answers)
        {
            let commit = status(member).commit;
            let expected = format!("a commit index of at least {}", last.index);
            expect_that(
                COMMITS_SNAPSHOT,
                &expected,
                commit >= last.index,
                format_args!("commit index {commit}"),
            );
        }
        let answer = answers
            .into_iter()
            .find(|sent| sent.to == NodeId(0))
            .expect("a follower must reply to every message from the leader");
        sent = leader.receive(NodeId(2), answer.message);
    }
    panic!(
        "rule broken: a follower catches up with a short log\n  expected: at most {MAX_ROUND_TRIPS} round trips\n  got: the leader still sends {sent:?}"
    );
}

/// A commit index.
struct Commit(u64);

/// A follower with an empty log needs entries that the leader has compacted, so it receives the snapshot.
#[test]
fn part_c_lagging_member_gets_a_snapshot_in_chunks() {
    let mut leader = leader_with_a_write(Pace { keep: 1, part: 10, ..Pace::default() });
    expect_value("compaction keeps one committed entry", "log base at index", 2, status(&leader).snapshot);

    let mut member = member(Voters(3));
    let chunks = catch_up(&mut leader, &mut member);
    expect_that(
        "a snapshot is sent in chunks of 10 bytes",
        "more than 1 chunk",
        chunks > 1,
        format_args!("chunks: {chunks}"),
    );
    expect(
        "after the snapshot and the entries that follow it, the follower's store equals the leader's",
        store(&leader),
        store(&member),
    );

    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_commit("a member restarts from its snapshot, which ends at index 2", 2, &member);
    expect_value("the entry after a snapshot survives a crash", "last index", 3, status(&member).last.index);

    // This follower installs the snapshot and becomes the leader. Node 2 then reports an empty log.
    let mut leader = leader_with_a_write(Pace { keep: 1, ..Pace::default() });
    let mut member = harness::member(Voters(3));
    catch_up(&mut leader, &mut member);
    elect(&mut member, Voters(3), Term(2));
    let result = Appended::Conflicts { prev: 3, hint: START };
    let sent = member.receive(NodeId(2), Message::Appended { term: 2, round: 0, result });
    let holds = sent
        .iter()
        .any(|sent| matches!(sent.message, Message::InstallSnapshot { last, .. } if last == at(1, 2)));
    let rule = "a member that has installed a snapshot sends it on when it is the leader";
    expect_that(rule, "an InstallSnapshot that ends at index 2", holds, &sent);
}

/// A follower has committed 5 entries when it receives the leader's snapshot up to index 2.
#[test]
fn part_c_old_snapshot_changes_nothing() {
    let mut leader = leader_with_a_write(Pace { keep: 1, part: 1_000, ..Pace::default() });
    let mut member = member(Voters(3));
    member.receive(NodeId(0), Append { term: 1, prev: START, entries: &[1, 1, 1, 1, 1], commit: 5 }.into());

    catch_up(&mut leader, &mut member);

    expect_last("a snapshot that ends before the commit index does not change the log", at(1, 5), &member);
    expect_commit("an old snapshot does not lower the commit index", 5, &member);
}

/// Builds the AppendEntries of term 3 for a whole log with these `terms`. In term 2, index 2 opens a session, and index 3
/// writes a key.
fn log_with_a_write(terms: &[u64], Commit(commit): Commit) -> RaftMessage {
    let mut entries = Vec::new();
    for (index, &term) in (1..).zip(terms) {
        let payload = match (term, index) {
            (2, 2) => Payload::Open,
            (2, 3) => {
                let op = Op::Put { key: "color".to_string(), value: "red".to_string(), lease: None };
                Payload::Command { serial: Serial { session: 2, number: 1 }, command: Command::new(op) }
            }
            _ => Payload::Noop,
        };
        entries.push(Entry { term, payload });
    }
    Message::AppendEntries { term: 3, round: 0, prev: START, entries, commit }
}

/// Elects `member` in `term`, and returns the snapshot that it sends to a follower with an empty log.
fn snapshot_of(member: &mut TestMember, Term(term): Term) -> RaftMessage {
    let prev = status(member).last.index;
    elect(member, Voters(3), Term(term));
    let result = Appended::Conflicts { prev, hint: START };
    let sent = member.receive(NodeId(2), Message::Appended { term, round: 0, result });
    let snapshot = sent.into_iter().find(|sent| matches!(sent.message, Message::InstallSnapshot { .. }));
    snapshot.expect("a leader sends its snapshot to a follower with an empty log").message
}

/// Installs a snapshot that ends at index 3 in term 2 at followers whose logs are shorter, matching or conflicting.
fn check_snapshot_on_every_kind_of_log() {
    let pace = Pace { keep: 1, ..Pace::default() };
    let mut leader = member_with(Voters(3), pace);
    leader.receive(NodeId(1), log_with_a_write(&[2, 2, 2], Commit(3)));
    let snapshot = snapshot_of(&mut leader, Term(4));

    // A follower that has committed 2 entries has an older snapshot of its own.
    for (terms, commit, last) in [
        (&[2][..], 0, at(2, 3)),
        (&[2, 2], 2, at(2, 3)),
        (&[2, 2, 2], 0, at(2, 3)),
        (&[2, 2, 2, 2], 2, at(2, 4)),
        (&[2, 2, 2, 3, 3], 1, at(3, 5)),
        (&[1, 1, 1], 0, at(2, 3)),
        (&[2, 2, 3, 3], 2, at(2, 3)),
    ] {
        let here = format!("(here: a snapshot up to index 3 in term 2, for a log with the terms {terms:?})");
        let mut member = member_with(Voters(3), pace);
        member.receive(NodeId(1), log_with_a_write(terms, Commit(commit)));

        let sent = member.receive(NodeId(0), snapshot.clone());

        expect_durable("a snapshot is synced before it is acknowledged", &sent);
        let rule = if terms.get(2) == Some(&2) {
            "entries that follow a matching snapshot are kept"
        } else {
            "a log that lacks the snapshot's last entry is discarded"
        };
        expect_last(format!("{rule} {here}"), last, &member);
        expect_commit(format!("{COMMITS_SNAPSHOT} {here}"), 3, &member);
        expect_value(
            format!("the log starts after the snapshot {here}"),
            "base at index",
            3,
            status(&member).snapshot,
        );
        expect(format!("the snapshot replaces the state machine {here}"), store(&leader), store(&member));

        let sent_on = snapshot_of(&mut member, Term(5));
        let holds = matches!(sent_on, Message::InstallSnapshot { last, .. } if last == at(2, 3));
        expect_that(
            format!("the snapshot replaces `image` {here}"),
            "a later leader sends it on",
            holds,
            sent_on,
        );

        member.crash_and_restart(DiskOutcome::LoseUnsynced);
        let rule = format!("a member restarts from its snapshot {here}");
        expect_commit(&rule, 3, &member);
        expect(&rule, store(&leader), store(&member));
        let rule =
            format!("the log after a snapshot, with the member's no-op entry, survives a crash {here}");
        expect_last(rule, at(5, last.index + 1), &member);
    }
}

/// A follower has 5 uncommitted entries when it receives a snapshot up to index 2 that matches them. It then
/// learns the leader's commit index, 3, which a crash resets to the end of the snapshot.
#[test]
fn part_c_snapshot_keeps_the_entries_that_follow_it() {
    let mut leader = leader_with_a_write(Pace { keep: 1, part: 1_000, ..Pace::default() });
    let mut member = member(Voters(3));
    member.receive(NodeId(0), Append { term: 1, prev: START, entries: &[1, 1, 1, 1, 1], commit: 0 }.into());

    catch_up(&mut leader, &mut member);
    expect_last("entries that follow a matching snapshot are kept (§7)", at(1, 5), &member);
    expect_commit(FOLLOWS_COMMIT, 3, &member);
    expect_value(
        "the entries that a snapshot covers are discarded",
        "log base at index",
        2,
        status(&member).snapshot,
    );

    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_commit("a member restarts from its snapshot, which ends at index 2", 2, &member);
    expect_last("the entries that follow a snapshot survive a crash", at(1, 5), &member);

    check_snapshot_on_every_kind_of_log();
}

/// Checks which configuration a follower uses after it has installed a snapshot with a membership change.
fn check_snapshot_brings_its_configuration() {
    let committed = config(&[0, 1, 2], Learners(&[5]));
    let other = config(&[0, 1, 2], Learners(&[6]));
    let log = vec![Payload::Noop, Payload::Config(committed.clone()), Payload::Noop];
    let mut leader = member_with(Voters(3), Pace { keep: 1, ..Pace::default() });
    leader
        .receive(NodeId(1), AppendPayloads { term: 2, prev: START, payloads: log.clone(), commit: 3 }.into());
    let snapshot = snapshot_of(&mut leader, Term(3));

    let longer = [log, vec![Payload::Config(other.clone())]].concat();
    for (term, log, expected, rule) in [
        (1, vec![], &committed, "a follower with a short log gets its configuration from the snapshot"),
        (1, longer.clone(), &committed, "a configuration in a conflicting log is replaced by the snapshot's"),
        (2, longer, &other, "a configuration that follows a matching snapshot stays in effect"),
    ] {
        let mut member = member(Voters(3));
        member.receive(NodeId(1), AppendPayloads { term, prev: START, payloads: log, commit: 0 }.into());
        let sent = member.receive(NodeId(0), snapshot.clone());
        expect_durable("a snapshot is synced before it is acknowledged", &sent);
        expect(rule, expected, &status(&member).config);
        expect_commit(COMMITS_SNAPSHOT, 3, &member);

        member.crash_and_restart(DiskOutcome::LoseUnsynced);
        expect(format!("{rule}, even after a crash"), expected, &status(&member).config);

        // The leader of term 4 has another entry at index 4, where the longest log has its uncommitted configuration.
        member.receive(NodeId(2), Append { term: 4, prev: at(2, 3), entries: &[4], commit: 3 }.into());
        expect_last("a new leader's entry replaces those after the snapshot", at(4, 4), &member);
        let rule = "the snapshot's configuration is in effect again once a later one is replaced";
        expect(rule, &committed, &status(&member).config);
    }
}

/// A follower has 5 entries of term 0 when it receives a snapshot whose last entry is `1.2`. It ends up with
/// only the snapshot and the leader's entry 3.
#[test]
fn part_c_snapshot_replaces_a_conflicting_log() {
    let mut leader = leader_with_a_write(Pace { keep: 1, part: 1_000, ..Pace::default() });
    let mut member = member(Voters(3));
    // No other member has these entries. A real cluster has no leader in term 0, but the test needs a term
    // below the leader's term 1.
    member.receive(NodeId(1), Append { term: 0, prev: START, entries: &[0, 0, 0, 0, 0], commit: 0 }.into());

    catch_up(&mut leader, &mut member);
    expect_last("a log that conflicts with the snapshot's last entry is discarded (§7)", at(1, 3), &member);
    expect_commit(FOLLOWS_COMMIT, 3, &member);

    check_snapshot_brings_its_configuration();
}

/// Runs random clusters with a fixed membership through storms in which members also crash, partway through a
/// handler too, and lose or tear their unsynced writes. The monitor checks the safety invariants 1 to 6,
/// progress (7) and persistence (11).
#[test]
fn part_c_members_crash_in_any_storm() {
    // The goal `INHERITED` is the commit of an entry of an earlier term, `TWICE` a command that is in the log
    // twice, and `RESTARTED` a member that restarts with its log.
    let campaign = Campaign::new(this_test!())
        .seeds(1_000)
        .reaching(&[coverage_goal::INHERITED, coverage_goal::TWICE, coverage_goal::RESTARTED])
        .reaching_often(
            10,
            &[
                coverage_goal::REPLACED,
                coverage_goal::LONGER,
                coverage_goal::FIGURE_8,
                // A snapshot conflicts with the follower's log.
                coverage_goal::ELSEWHERE,
            ],
        )
        .firing(&["crash", "crash_amid", "disk_unsynced_lost", "disk_torn"]);
    setup::run(&campaign, &|trial| {
        let random = &mut Random::new(trial.seed, Purpose::Workload);
        let roles = Roles { changes: 0, spares: 0, reading: Reading::Log, ..Roles::draw(random) };
        storm_of(&roles.swarm(), roles, trial)
    });

    // In a silent storm, the logs must converge without another request (invariant 10).
    setup::run(&Campaign::new(this_test!()).seeds(300), &|trial| {
        let random = &mut Random::new(trial.seed, Purpose::Workload);
        let roles = Roles { changes: 0, spares: 0, reading: Reading::Log, ..Roles::draw(random) };
        setup::silent_storm(roles, trial)
    });
}
