//! Part D: linearizable reads and membership changes.
//!
//! The member under test is node 0, and the test plays the other members. `at(2, 3)` is the position in term
//! 2 at index 3, which the handout writes as `2.3`. `leader` returns the leader of term 1 among the nodes 0
//! to 2, whose no-op entry at index 1 is committed.
//!
//! `reaching` and `firing` inject nothing. They name the coverage goals and the faults that must occur in
//! some run of the reference solution. Your solution passes without them. `reaching_often(n, …)` asks for
//! each goal `n` times, summed over all seeds.
//!
//! The fault `one_way` drops the messages in one direction. `replay` delivers old messages again. `clock`
//! shifts a node's physical clock and changes the speed of its timers. `crash_amid` crashes a node partway
//! through a handler.

mod harness;

use harness::*;
use raft::Pace;
use raft::config::Config;
use raft::log::Payload;
use raft::message::{Appended, Ask, Change, Message, Poll, Refusal, Reply};
use raft::reads::Reading;
use raft::rules::coverage_goal;
use raft::setup::{self, storm, storm_on_leases, storm_on_membership};
use raft::store::Response;
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::{Campaign, NodeId, this_test};
use std::time::Duration;

fn reading(reading: Reading) -> Pace {
    Pace { reading, ..Pace::default() }
}

/// Returns the latest heartbeat round in `sent`.
fn round(sent: &[Sent<RaftMessage>]) -> u64 {
    let rounds = sent.iter().filter_map(|sent| match sent.message {
        Message::AppendEntries { round, .. } => Some(round),
        _ => None,
    });
    rounds.max().expect("the leader must start a heartbeat round")
}

/// Returns the tags of the requests that `sent` answers, in ascending order.
fn answered(sent: &[Sent<RaftMessage>]) -> Vec<u64> {
    let mut tags: Vec<u64> = replies_in(sent).iter().map(|reply| reply.tag).collect();
    tags.sort_unstable();
    tags
}

/// Checks that reads which arrive during a round wait for the next one, and share it.
fn check_reads_share_the_next_round() {
    let mut leader = leader_with_a_write(reading(Reading::Index));
    let first = round(&ask(&mut leader, Tag(1), get("color")));
    ask(&mut leader, Tag(2), get("color"));
    ask(&mut leader, Tag(3), get("shape"));
    let sent = leader.receive(NodeId(1), Ack { term: 1, round: first, index: 3 }.into());
    expect_value(
        "a round confirms only the reads that arrived before it",
        "answered",
        vec![1],
        answered(&sent),
    );
    let is_red =
        matches!(&replies_in(&sent)[0].reply, Reply::Done(Response::Item(Some(item))) if item.value == "red");
    expect_that("a read returns the latest committed write", "the value `red`", is_red, replies_in(&sent));
    let holds =
        sent.iter().any(|sent| matches!(sent.message, Message::AppendEntries { round, .. } if round > first));
    expect_that(
        "the leader starts the round that the remaining reads need",
        "a new heartbeat round",
        holds,
        &sent,
    );

    let (_, beat) = leader.fire_next_timer().expect("a leader has a heartbeat timer");
    let sent = leader.receive(NodeId(2), Ack { term: 1, round: round(&beat), index: 3 }.into());
    expect_value(
        "a later round confirms all waiting reads, once each",
        "answered",
        vec![2, 3],
        answered(&sent),
    );
    let absent = reply(Tag(3), Reply::Done(Response::Item(None)));
    let holds = replies_in(&sent).contains(&absent);
    expect_that(
        "each read gets the result of its own command",
        &format!("{absent:?}"),
        holds,
        replies_in(&sent),
    );
}

/// Checks that neither a learner nor a leader that is being removed helps to confirm a read or a lease.
fn check_only_voters_confirm_reads() {
    for mode in [Reading::Index, Reading::Lease] {
        for (new, too_few, enough) in
            [(config(&[0, 1, 2], Learners(&[5])), 5, 1), (config(&[1, 2], Learners(&[])), 1, 2)]
        {
            let mut leader = leader(reading(mode));
            let is_voter = new.voters.contains(&NodeId(0));
            let change = if is_voter { Change::Learn(NodeId(5)) } else { Change::Remove(NodeId(0)) };
            ask(&mut leader, Tag(9), Ask::ForceChange(change));
            let rule = format!("only a majority of the voters confirms a read or a lease (here: {new:?})");
            let started = round(&ask(&mut leader, Tag(1), get("color")));
            let mut sent = leader.receive(NodeId(too_few), Ack { term: 1, round: started, index: 1 }.into());
            sent.extend(ask(&mut leader, Tag(2), get("color")));
            expect_value(&rule, "answered", vec![], answered(&sent));

            let sent = leader.receive(NodeId(enough), Ack { term: 1, round: started, index: 1 }.into());
            let rule =
                format!("a read is answered once a majority of the voters has confirmed it (here: {new:?})");
            expect_that(&rule, "a reply to read 1", answered(&sent).contains(&1), answered(&sent));
        }
    }
}

/// Checks the size of the majority for 1 to 5 voters, while the leader has an uncommitted entry.
fn check_reads_need_a_majority_of_any_size() {
    for (voters, enough) in [(1, 1), (2, 2), (4, 3), (5, 3)] {
        let (mut leader, _) = elected(Voters(voters), reading(Reading::Index));
        for node in 1..voters {
            leader.receive(NodeId(node), Ack { term: 1, round: 0, index: 1 }.into());
        }
        ask(&mut leader, Tag(9), Ask::Open);
        let rule = format!(
            "a read is answered once {enough} of {voters} voters, including the leader, have confirmed it"
        );

        let mut sent = ask(&mut leader, Tag(1), get("color"));
        let request = sent.clone();
        for node in 1..enough {
            expect_value(
                format!("a read waits until a majority has confirmed it ({node} of {voters} voters have)"),
                "answered",
                vec![],
                answered(&sent),
            );

            sent = leader
                .receive(NodeId(voters - node), Ack { term: 1, round: round(&request), index: 1 }.into());
        }
        expect_value(&rule, "answered", vec![1], answered(&sent));
    }
}

/// A read arrives at the leader, which starts a heartbeat round. Node 1 first acknowledges the previous
/// round, and then this one.
#[test]
fn part_d_read_index_waits_for_a_majority_to_confirm_the_leader() {
    let mut leader = leader(reading(Reading::Index));
    let sent = ask(&mut leader, Tag(1), get("color"));
    let started = round(&sent);
    expect(
        "a read is not answered before the leader has confirmed its leadership (thesis §6.4)",
        vec![],
        replies_in(&sent),
    );

    let late = leader.receive(NodeId(1), Ack { term: 1, round: started - 1, index: 1 }.into());
    expect("a reply to a round that started before the read does not confirm it", vec![], replies_in(&late));

    let sent = leader.receive(NodeId(1), Ack { term: 1, round: started, index: 1 }.into());
    let absent = Reply::Done(Response::Item(None));
    expect(
        "a read is answered once a majority has acknowledged its round",
        vec![reply(Tag(1), absent)],
        replies_in(&sent),
    );

    check_reads_share_the_next_round();
    check_only_voters_confirm_reads();
    check_reads_need_a_majority_of_any_size();
}

/// Returns the new leader of term 2, which has committed its 4 inherited entries, but not its no-op entry at index 5. The
/// first entry is the configuration `config`.
fn successor_with(config: Config, pace: Pace) -> TestMember {
    let mut leader = member_with(Voters(3), pace);
    let log = vec![Payload::Config(config), Payload::Noop, Payload::Noop, Payload::Noop];
    leader.receive(NodeId(1), AppendPayloads { term: 1, prev: START, payloads: log, commit: 4 }.into());
    elect(&mut leader, Voters(3), Term(2));
    leader
}

/// A majority confirms a new leader's round before it has the leader's no-op entry.
#[test]
fn part_d_new_leader_serves_no_read_until_its_no_op_commits() {
    for mode in [Reading::Index, Reading::Lease] {
        let (mut leader, _) = elected(Voters(3), reading(mode));
        let started = round(&ask(&mut leader, Tag(1), get("color")));
        // The follower acknowledges the round, but does not have the no-op entry. No message of the leader
        // has had index 9 as its `prev`, so the rejection is stale and only its round counts.
        let result = Appended::Conflicts { prev: 9, hint: START };
        let mut sent = leader.receive(NodeId(1), Message::Appended { term: 1, round: started, result });
        sent.extend(ask(&mut leader, Tag(2), get("color")));
        expect("a new leader answers no read before its no-op entry is committed", vec![], replies_in(&sent));

        let sent = leader.receive(NodeId(1), Ack { term: 1, round: started, index: 1 }.into());
        let rule = "a waiting read is answered once the no-op entry is committed";
        expect_that(rule, "a reply to read 1", answered(&sent).contains(&1), answered(&sent));
    }

    for mode in [Reading::Index, Reading::Lease] {
        // This leader's no-op entry has index 5, and node 1 acknowledges only the inherited entries.
        let mut leader = successor_with(config(&[0, 1, 2], Learners(&[])), reading(mode));
        let started = round(&ask(&mut leader, Tag(1), get("color")));
        let mut sent = leader.receive(NodeId(1), Ack { term: 2, round: started, index: 4 }.into());
        sent.extend(ask(&mut leader, Tag(2), get("color")));
        let rule = "a new leader waits for its no-op entry even if all of its earlier entries are committed";
        expect(rule, vec![], replies_in(&sent));
    }
}

/// Checks the longest lease for several election timeouts, when the reply to a round arrives after the next round has started.
fn check_lease_counts_from_the_start_of_its_round() {
    for election in [Duration::from_millis(40), ELECTION, Duration::from_secs(2)] {
        let mut leader = leader(Pace { election, heartbeat: election / 2, ..reading(Reading::Lease) });
        let (_, beat) = leader.fire_next_timer().expect("a leader has a heartbeat timer");
        leader.fire_next_timer();
        leader.receive(NodeId(1), Ack { term: 1, round: round(&beat), index: 1 }.into());

        leader.advance(election * 4 / 10 + Duration::from_micros(1));

        let rule = format!(
            "a lease ends at most 9/10 of `pace.election` after its round was sent (here: {election:?})"
        );
        expect_value(rule, "answered", vec![], answered(&ask(&mut leader, Tag(1), get("color"))));
    }
}

/// Checks a leader that has committed a write, and has a further entry in flight.
fn check_lease_needs_a_confirmed_round() {
    let mut leader = leader_with_a_write(reading(Reading::Lease));
    ask(&mut leader, Tag(9), Ask::Open);

    let sent = ask(&mut leader, Tag(1), get("color"));
    expect_value("a leader has no lease until a round is confirmed", "answered", vec![], answered(&sent));

    leader.receive(NodeId(1), Ack { term: 1, round: round(&sent), index: 3 }.into());
    let sent = ask(&mut leader, Tag(2), get("color"));
    expect_value(
        "a lease does not depend on the entries after the no-op entry",
        "answered",
        vec![2],
        answered(&sent),
    );
}

/// A majority acknowledges a heartbeat round. A read arrives right afterward, or when the next heartbeat is
/// due.
#[test]
fn part_d_lease_allows_immediate_reads_until_it_expires() {
    // The next heartbeat is due just after the longest safe lease.
    let pace = |mode| Pace { heartbeat: Duration::from_millis(137), ..reading(mode) };
    for (mode, expected) in [(Reading::Lease, vec![1]), (Reading::Index, vec![])] {
        let mut leader = leader(pace(mode));
        let (_, beat) = leader.fire_next_timer().expect("a leader has a heartbeat timer");
        leader.receive(NodeId(1), Ack { term: 1, round: round(&beat), index: 1 }.into());
        let rule =
            format!("right after a confirmed round, only Reading::Lease answers at once (here: {mode:?})");
        expect_value(rule, "answered", expected, answered(&ask(&mut leader, Tag(1), get("color"))));
    }

    let mut leader = leader(pace(Reading::Lease));
    let (_, beat) = leader.fire_next_timer().expect("a leader has a heartbeat timer");
    leader.receive(NodeId(1), Ack { term: 1, round: round(&beat), index: 1 }.into());

    // This advances the clock to the next heartbeat, which no follower acknowledges.
    leader.fire_next_timer();
    let rule = "a lease lasts at most 9/10 of the election timeout of 150 ms, so it has expired after 137 ms";
    let sent = ask(&mut leader, Tag(1), get("color"));
    expect_value(rule, "answered", vec![], answered(&sent));

    leader.receive(NodeId(2), Ack { term: 1, round: round(&sent), index: 1 }.into());
    let sent = ask(&mut leader, Tag(2), get("color"));
    expect_value("each confirmed round renews the lease", "answered", vec![2], answered(&sent));

    check_lease_counts_from_the_start_of_its_round();
    check_lease_needs_a_confirmed_round();
}

/// Partitions five successive leaders, each with a client that keeps reading, while the clocks drift by up to
/// 5%. The monitor checks lease safety (invariant 8) and linearizability (6).
#[test]
fn part_d_lease_holds_whatever_the_clocks_do_within_their_bounds() {
    // The goal `EDGE` is a lease read just before the next leader is elected.
    let campaign = Campaign::new(this_test!())
        .seeds(200)
        .reaching_often(50, &[coverage_goal::EDGE])
        .firing(&["partition"]);
    setup::run(&campaign, &storm_on_leases);
}

/// A leader with a lease begins to transfer its leadership to node 1. A later read gets no immediate reply,
/// although node 2 keeps acknowledging the heartbeats.
#[test]
fn part_d_leadership_transfer_ends_the_lease() {
    let mut leader = leader(reading(Reading::Lease));
    let (_, beat) = leader.fire_next_timer().expect("a leader has a heartbeat timer");
    leader.receive(NodeId(1), Ack { term: 1, round: round(&beat), index: 1 }.into());
    let sent = ask(&mut leader, Tag(1), Ask::Transfer(NodeId(1)));
    let hands_over = sent
        .iter()
        .any(|sent| sent.to == NodeId(1) && matches!(sent.message, Message::TimeoutNow { term: 1 }));
    expect_that(
        "a transfer to an up-to-date follower starts immediately",
        "TimeoutNow to node 1",
        hands_over,
        &sent,
    );

    // The target never starts its election, so the leader aborts the transfer after an election timeout of
    // 150 ms. 8 heartbeats take 240 ms.
    for _ in 0..8 {
        let (_, beat) = leader.fire_next_timer().expect("a leader has a heartbeat timer");
        leader.receive(NodeId(2), Ack { term: 1, round: round(&beat), index: 1 }.into());
    }
    expect_value(
        "a leader that has sent TimeoutNow has no lease for the rest of its term",
        "replies:",
        0,
        replies_in(&ask(&mut leader, Tag(3), get("color"))).len(),
    );
}

/// A follower receives TimeoutNow from its leader, node 1. Another follower of that leader then receives the
/// resulting request for its vote.
#[test]
fn part_d_timeout_now_starts_an_election_without_pre_vote() {
    let mut member = member(Voters(3));
    member.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1], commit: 0 }.into());
    let sent = member.receive(NodeId(1), Message::TimeoutNow { term: 1 });
    let ask = Message::RequestVote { term: 2, last: at(1, 1), poll: Poll::Transfer };
    expect_requests("TimeoutNow starts an election immediately, without PreVote", &sent, &ask, To(&[1, 2]));
    expect("a transfer election moves to the next term", "candidate in term 2", &*role(&member));

    let mut voter = harness::member(Voters(3));
    voter.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1], commit: 0 }.into());
    expect(
        "a member votes in a transfer election even if it has a recent leader",
        granted(Term(2)),
        vote_in(&voter.receive(NodeId(2), ask)),
    );
}

/// Requests a membership change, and returns the immediate replies.
fn change(leader: &mut TestMember, Tag(tag): Tag, change: Change) -> Vec<ClientReply> {
    replies_in(&ask(leader, Tag(tag), Ask::Change(change)))
}

/// Checks that both temporary refusals come first for every change, even for one that is invalid or has no effect.
fn check_every_change_waits() {
    let mut too_early = successor_with(config(&[0, 1, 2], Learners(&[5])), Pace::default());
    let mut under_way = successor_with(config(&[0, 1, 2], Learners(&[5])), Pace::default());
    under_way.receive(NodeId(1), Ack { term: 2, round: 0, index: 5 }.into());
    change(&mut under_way, Tag(1), Change::Learn(NodeId(6)));
    ask(&mut under_way, Tag(2), Ask::Open);

    for (leader, refusal) in [(&mut too_early, Refusal::TooEarly), (&mut under_way, Refusal::UnderWay)] {
        for node in [0, 1, 5, 6, 7, 9].map(NodeId) {
            for wanted in [Change::Learn(node), Change::Promote(node), Change::Remove(node)] {
                let rule = format!(
                    "{refusal:?} applies to every change (here: {wanted:?}, in {:?})",
                    status(leader).config
                );
                expect(
                    rule,
                    vec![reply(Tag(3), Reply::Refused(refusal.clone()))],
                    change(leader, Tag(3), wanted),
                );
            }
        }
    }
}

/// A new leader gets membership changes before its no-op entry (index 1) is committed, and while an earlier
/// change (index 2) is uncommitted.
#[test]
fn part_d_members_change_one_at_a_time() {
    let (mut leader, _) = elected(Voters(3), Pace::default());
    let early = change(&mut leader, Tag(1), Change::Remove(NodeId(2)));
    expect(
        "a leader refuses membership changes until its no-op entry is committed",
        vec![reply(Tag(1), Reply::Refused(Refusal::TooEarly))],
        early,
    );
    expect(
        "TooEarly takes precedence over the refusals that depend on the change",
        vec![reply(Tag(1), Reply::Refused(Refusal::TooEarly))],
        change(&mut leader, Tag(1), Change::Promote(NodeId(5))),
    );

    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 1 }.into());
    expect(
        "a valid change gets no reply until it is committed",
        vec![],
        change(&mut leader, Tag(2), Change::Learn(NodeId(5))),
    );

    let second = change(&mut leader, Tag(3), Change::Remove(NodeId(2)));
    expect(
        "a change is refused while the previous one is uncommitted",
        vec![reply(Tag(3), Reply::Refused(Refusal::UnderWay))],
        second,
    );

    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 2 }.into());
    expect(
        "a change is acknowledged once it is committed",
        vec![reply(Tag(2), Reply::Changed)],
        replies_in(&sent),
    );

    // This leader has inherited an uncommitted entry that adds the learner 5.
    let mut leader = member(Voters(3));
    let payloads = vec![Payload::Config(config(&[0, 1, 2], Learners(&[5])))];
    leader.receive(NodeId(1), AppendPayloads { term: 1, prev: START, payloads, commit: 0 }.into());
    elect(&mut leader, Voters(3), Term(2));
    expect(
        "a new leader refuses changes with UnderWay while its predecessor's change is uncommitted",
        vec![reply(Tag(1), Reply::Refused(Refusal::UnderWay))],
        change(&mut leader, Tag(1), Change::Learn(NodeId(6))),
    );

    check_every_change_waits();
}

/// Node 0 has missed its promotion at index 2, and the leader, node 1, has failed. Node 2 needs its vote.
fn check_learner_answers_a_candidate() {
    let mut learner = member_of(config(&[1, 2], Learners(&[])), Pace::default());
    let payloads = vec![Payload::Config(config(&[1, 2], Learners(&[0])))];
    learner.receive(NodeId(1), AppendPayloads { term: 1, prev: START, payloads, commit: 1 }.into());
    time_out(&mut learner);

    for poll in [Poll::Pre, Poll::Real] {
        let sent = learner.receive(NodeId(2), Message::RequestVote { term: 2, last: at(1, 2), poll });
        let rule = "a learner grants its vote in `asked_to_vote`, because it may have been promoted without knowing it";
        expect_requests(rule, &sent, &vote(Term(2), poll), To(&[2]));
    }
}

/// The leader adds node 5 as a learner at index 2, and promotes it at index 3. The acknowledgments of node 5
/// count only for the second entry.
#[test]
fn part_d_learner_is_promoted_only_after_it_has_caught_up() {
    let mut leader = leader(Pace::default());
    change(&mut leader, Tag(1), Change::Learn(NodeId(5)));

    leader.receive(NodeId(5), Ack { term: 1, round: 0, index: 2 }.into());
    expect_commit("a learner does not count toward a majority", 1, &leader);

    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 2 }.into());
    let started = round(&ask(&mut leader, Tag(2), Ask::Change(Change::Promote(NodeId(5)))));
    // The leader first checks that the new voters are reachable.
    for node in [5, 1] {
        leader.receive(NodeId(node), Ack { term: 1, round: started, index: 2 }.into());
    }
    let rule = "a promotion turns the learner into a voter, and takes effect before it is committed";
    expect(rule, config(&[0, 1, 2, 5], Learners(&[])), status(&leader).config);

    leader.receive(NodeId(5), Ack { term: 1, round: 0, index: 3 }.into());
    expect_commit("after the promotion, 2 of 4 voters are not a majority", 2, &leader);

    leader.receive(NodeId(2), Ack { term: 1, round: 0, index: 3 }.into());
    expect_commit("after the promotion, 3 of 4 voters are a majority", 3, &leader);

    // The leader commits 5 entries, of which the learner lacks 3 or 2.
    for (matched, is_behind) in [(2, true), (3, false)] {
        let mut leader = harness::leader(Pace { batch: 2, ..Pace::default() });
        change(&mut leader, Tag(1), Change::Learn(NodeId(5)));
        for tag in 2..=4 {
            let _ = ask(&mut leader, Tag(tag), Ask::Open);
        }
        leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 5 }.into());
        leader.receive(NodeId(5), Ack { term: 1, round: 0, index: matched }.into());
        let rule = format!(
            "a learner is behind if it lacks more than `pace.batch` committed entries (here: batch 2, commit index 5, matchIndex {matched})"
        );
        let expected = if is_behind { vec![reply(Tag(5), Reply::Refused(Refusal::Behind))] } else { vec![] };
        expect(rule, expected, change(&mut leader, Tag(5), Change::Promote(NodeId(5))));
    }

    check_learner_answers_a_candidate();
}

/// Returns a leader with the commit index 5, whose log ends at index 8, and which sends batches of 2 entries. Its learners
/// are nodes 5, 6 and 7, with the matchIndex 8, 3 and 2.
fn leader_with_learners() -> TestMember {
    let mut leader =
        successor_with(config(&[0, 1, 2], Learners(&[5, 6, 7])), Pace { batch: 2, ..Pace::default() });
    leader.receive(NodeId(1), Ack { term: 2, round: 0, index: 5 }.into());
    for tag in 6..=8 {
        ask(&mut leader, Tag(tag), Ask::Open);
    }
    for (learner, matched) in [(5, 8), (6, 3), (7, 2)] {
        leader.receive(NodeId(learner), Ack { term: 2, round: 0, index: matched }.into());
    }
    leader
}

/// Checks the result of each change. `ForceChange` skips the provided check that the new voters are reachable.
fn check_each_change_affects_only_its_node() {
    let unchanged = config(&[0, 1, 2], Learners(&[5, 6, 7]));
    for (wanted, expected, answer) in [
        (Change::Learn(NodeId(4)), config(&[0, 1, 2], Learners(&[4, 5, 6, 7])), None),
        (Change::Promote(NodeId(5)), config(&[0, 1, 2, 5], Learners(&[6, 7])), None),
        (Change::Promote(NodeId(6)), config(&[0, 1, 2, 6], Learners(&[5, 7])), None),
        (Change::Remove(NodeId(2)), config(&[0, 1], Learners(&[5, 6, 7])), None),
        (Change::Remove(NodeId(6)), config(&[0, 1, 2], Learners(&[5, 7])), None),
        (Change::Promote(NodeId(7)), unchanged.clone(), Some(Reply::Refused(Refusal::Behind))),
        (Change::Promote(NodeId(9)), unchanged.clone(), Some(Reply::Refused(Refusal::NoLearner))),
        (Change::Learn(NodeId(12)), unchanged.clone(), Some(Reply::Refused(Refusal::Unknown))),
        (Change::Promote(NodeId(0)), unchanged.clone(), Some(Reply::Changed)),
        (Change::Learn(NodeId(0)), unchanged.clone(), Some(Reply::Changed)),
        (Change::Remove(NodeId(9)), unchanged.clone(), Some(Reply::Changed)),
    ] {
        let mut leader = leader_with_learners();

        let sent = ask(&mut leader, Tag(1), Ask::ForceChange(wanted));

        let here = format!(
            "(here: {wanted:?}, with commit index 5, `pace.batch` 2, and the learners 5, 6 and 7 at matchIndex 8, 3 and 2)"
        );
        let (reply_rule, config_rule) = match &answer {
            None => (
                "a valid change gets no reply until it is committed",
                "a valid change affects exactly its own node",
            ),
            Some(Reply::Refused(_)) => {
                ("an invalid change is refused with its reason", "a refused change has no effect")
            }
            Some(_) => {
                ("a change that is already in effect succeeds at once", "a repeated change has no effect")
            }
        };
        let replies = Vec::from_iter(answer.map(|answer| reply(Tag(1), answer)));
        expect(format!("{reply_rule} {here}"), replies, replies_in(&sent));
        expect(format!("{config_rule} {here}"), expected, status(&leader).config);
    }
}

/// The leader gets changes that are invalid or have no effect. It knows the addresses of the nodes 0 to 8.
#[test]
fn part_d_invalid_membership_changes_are_refused() {
    let mut leader = leader(Pace::default());
    for (wanted, refusal) in
        [(Change::Learn(NodeId(9)), Refusal::Unknown), (Change::Promote(NodeId(5)), Refusal::NoLearner)]
    {
        let got = change(&mut leader, Tag(1), wanted);
        expect(
            format!("the invalid change {wanted:?} is refused"),
            vec![reply(Tag(1), Reply::Refused(refusal))],
            got,
        );
    }

    // Node 5 becomes a learner, but never replies.
    change(&mut leader, Tag(2), Change::Learn(NodeId(5)));
    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 2 }.into());
    let got = change(&mut leader, Tag(3), Change::Promote(NodeId(5)));
    expect(
        "a learner with matchIndex 0 cannot be promoted",
        vec![reply(Tag(3), Reply::Refused(Refusal::Behind))],
        got,
    );

    for wanted in [
        Change::Learn(NodeId(1)),
        Change::Learn(NodeId(5)),
        Change::Promote(NodeId(1)),
        Change::Remove(NodeId(7)),
    ] {
        let rule =
            format!("{wanted:?} changes nothing in {:?}, so it needs no entry", status(&leader).config);
        expect(rule, vec![reply(Tag(4), Reply::Changed)], change(&mut leader, Tag(4), wanted));
    }

    let mut sole_voter = member(Voters(1));
    time_out(&mut sole_voter);
    sole_voter.receive(NodeId(0), Ack { term: 1, round: 0, index: 1 }.into());
    let got = change(&mut sole_voter, Tag(1), Change::Remove(NodeId(0)));
    expect("the last voter cannot be removed", vec![reply(Tag(1), Reply::Refused(Refusal::LastVoter))], got);

    change(&mut sole_voter, Tag(2), Change::Learn(NodeId(8)));
    expect(
        "the last node of the address list can become a learner",
        config(&[0], Learners(&[8])),
        status(&sole_voter).config,
    );

    let got = change(&mut sole_voter, Tag(3), Change::Remove(NodeId(0)));
    expect(
        "a learner does not replace the last voter",
        vec![reply(Tag(3), Reply::Refused(Refusal::LastVoter))],
        got,
    );

    change(&mut sole_voter, Tag(3), Change::Remove(NodeId(8)));
    expect("a sole voter can remove a learner", config(&[0], Learners(&[])), status(&sole_voter).config);

    let (mut leader, _) = elected(Voters(2), Pace::default());
    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 1 }.into());
    ask(&mut leader, Tag(1), Ask::ForceChange(Change::Remove(NodeId(1))));
    expect("one of two voters can be removed", config(&[0], Learners(&[])), status(&leader).config);

    check_each_change_affects_only_its_node();
}

/// The leader removes itself at index 2. The new voters are nodes 1 and 2, so both must acknowledge that
/// entry.
#[test]
fn part_d_removed_leader_steps_down_once_the_change_commits() {
    let mut leader = leader(Pace::default());
    let started = round(&ask(&mut leader, Tag(1), Ask::Change(Change::Remove(NodeId(0)))));

    // The leader first checks that the new voters are reachable.
    for node in [1, 2] {
        leader.receive(NodeId(node), Ack { term: 1, round: started, index: 1 }.into());
    }

    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 2 }.into());
    expect_leader(
        "a removed leader stays until the change commits, and does not count its own copy",
        true,
        &leader,
    );

    leader.receive(NodeId(2), Ack { term: 1, round: 0, index: 2 }.into());
    expect_leader("a removed leader steps down once the change is committed (thesis §4.2.2)", false, &leader);
}

/// Runs storms with 4 to 15 membership changes or leadership transfers, and frequent snapshots. The monitor
/// checks the invariants of the handout, above all that a term has one leader (1) and that no committed entry
/// is lost (3).
#[test]
fn part_d_members_and_leaders_change_in_any_storm() {
    // The goal `MEMBERS` is a committed membership change, and `ABSENT` a request to promote a node that is
    // down. `src/rules.rs` describes all goals.
    let reached =
        [coverage_goal::MEMBERS, coverage_goal::TRANSFER, coverage_goal::SNAPSHOT, coverage_goal::ABSENT];
    let combined = [
        // A leader is elected with an uncommitted configuration.
        coverage_goal::CHANGE_INHERITED,
        // A configuration entry is overwritten.
        coverage_goal::CHANGE_UNDONE,
        // A snapshot has a configuration that the follower lacks.
        coverage_goal::CHANGE_IN_SNAPSHOT,
        // A leader is elected with a configuration from its snapshot.
        coverage_goal::CHANGE_COMPACTED,
    ];
    let campaign =
        Campaign::new(this_test!()).seeds(1_000).reaching_often(100, &reached).reaching_often(50, &combined);

    setup::run(&campaign, &storm_on_membership);
}

/// Runs storms that combine all features and faults. The monitor checks the safety invariants throughout, and
/// that every request is answered once the faults stop (invariant 7).
#[test]
fn part_d_every_request_is_answered_after_any_storm() {
    // The goal `INHERITED` is the commit of an entry of an earlier term, `TWICE` a command that is in the log
    // twice, and `RESTARTED` a member that restarts with its log. `MEMBERS` is a committed membership change.
    let campaign = Campaign::new(this_test!())
        .seeds(750)
        .reaching(&[
            coverage_goal::RIVALS,
            coverage_goal::REPLACED,
            coverage_goal::INHERITED,
            coverage_goal::SNAPSHOT,
            coverage_goal::TWICE,
            coverage_goal::RESTARTED,
            coverage_goal::MEMBERS,
            coverage_goal::TRANSFER,
        ])
        .firing(&["crash", "crash_amid", "clock", "partition", "one_way", "pause", "replay"]);

    setup::run(&campaign, &storm);
}
