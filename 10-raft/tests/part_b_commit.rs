//! Part B: the commit rule, replies to clients, and client sessions.
//!
//! The member under test is node 0, and the test plays the other members. `at(2, 3)` is the position in term
//! 2 at index 3, which the handout writes as `2.3`. As in the handout's figures, a list of entries such as
//! `[1, 1, 2]` gives the term of each entry.

mod harness;

use harness::*;
use raft::Pace;
use raft::config::Config;
use raft::log::Payload;
use raft::message::{Ask, Message, Reply};
use raft::sessions::{MOST_SESSIONS, Serial, Sessions};
use raft::store::{Command, Expected, Item, Op, Response, Store};
use simnet::random::Purpose;
use simnet::rule::{expect, expect_that};
use simnet::{NodeId, Random, RandomSource, StateMachine};

/// Shows the provided store that the members replicate. A `token` is 0 unless the key has a lease, which
/// these tests do not use.
#[test]
fn part_b_provided_store_implements_compare_and_set() {
    let mut store = Store::default();
    let cas = |expected, value: &str| {
        Command::new(Op::Cas { key: "k".to_string(), expected, value: value.to_string(), lease: None })
    };
    expect(
        "a compare-and-set that expects an absent key writes it",
        Response::Written { version: 1, token: 0 },
        store.apply(cas(Expected::Absent, "a")),
    );
    let item = Item { value: "a".to_string(), version: 1, token: 0, lease: None };
    expect(
        "the same compare-and-set fails once the key exists",
        Response::Differs(Some(item)),
        store.apply(cas(Expected::Absent, "b")),
    );
}

/// Checks every combination of the values 0 to 2 for 1 to 5 voters, which includes ties. The voters are nodes 1, 3, 5, ….
fn check_every_combination_of_values() {
    for voters in 1..=5 {
        let config = Config::of((0..voters).map(|voter| NodeId(2 * voter + 1)));
        for combination in 0..3_u32.pow(voters) {
            let values: Vec<u32> = (0..voters).map(|voter| combination / 3_u32.pow(voter) % 3).collect();
            let is_on_majority =
                |value: &u32| values.iter().filter(|other| *other >= value).count() > values.len() / 2;

            let got = config.reached_by_majority(|voter| values[voter.index() / 2]);

            let rule = format!("the result is the highest value that a majority of {values:?} has reached");
            expect_value(rule, "value", (0..3).rfind(is_on_majority), Some(got));
        }
    }
}

#[test]
fn part_b_highest_index_on_a_majority_counts_only_voters() {
    for (reached, safe) in
        [(vec![5], 5), (vec![5, 3], 3), (vec![5, 3, 4], 4), (vec![5, 0, 4, 4], 4), (vec![9, 1, 2, 3, 8], 3)]
    {
        let config = Config::of((0..reached.len() as u32).map(NodeId));
        let rule =
            format!("the result is the highest index on a majority of voters that have reached {reached:?}");
        expect_value(rule, "index", safe, config.reached_by_majority(|voter| reached[voter.index()]));
    }
    let got = config(&[0, 1, 2], Learners(&[3, 4])).reached_by_majority(|node| [9, 2, 1, 9, 9][node.index()]);
    expect_value(
        "learners do not count: the voters have reached 9, 2 and 1, and 2 learners 9",
        "index",
        2,
        got,
    );
    expect_value(
        "without voters, the result is the default",
        "index",
        0,
        config(&[], Learners(&[3])).reached_by_majority(|_| 9),
    );

    check_every_combination_of_values();
}

/// A client asks the leader of term 1 to open a session. The leader's no-op entry has index 1, so the request
/// gets index 2, which is also the session's id.
#[test]
fn part_b_client_is_answered_when_a_majority_has_its_command() {
    let mut leader = leader(raft::Pace::default());
    expect(
        "a client gets no reply while only the leader has its entry",
        vec![],
        replies_in(&ask(&mut leader, Tag(7), Ask::Open)),
    );

    let sent = leader.receive(NodeId(2), Ack { term: 1, round: 0, index: 2 }.into());
    expect(
        "a client gets its reply once 2 of 3 members have its entry",
        vec![reply(Tag(7), Reply::Opened { session: 2 })],
        replies_in(&sent),
    );

    // Nodes 1 and 2 of five acknowledge index 2. In between, an older acknowledgment of node 1 arrives.
    let (mut leader, _) = elected(Voters(5), Pace::default());
    ask(&mut leader, Tag(7), Ask::Open);
    for (node, index) in [(1, 2), (1, 1), (2, 2)] {
        leader.receive(NodeId(node), Ack { term: 1, round: 0, index }.into());
    }
    expect_commit("a delayed acknowledgment does not lower the follower's matchIndex", 2, &leader);

    // Four requests get the indexes 2 to 5, and node 1 acknowledges all but the last.
    let mut leader = harness::leader(Pace::default());
    for tag in 2..=5 {
        ask(&mut leader, Tag(tag), Ask::Open);
    }
    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 4 }.into());
    expect_commit("the leader commits all that a majority has, even if its own log is longer", 4, &leader);

    let (mut sole_voter, _) = elected(Voters(1), Pace::default());
    let sent = ask(&mut sole_voter, Tag(7), Ask::Open);
    expect(
        "a sole voter is a majority",
        vec![reply(Tag(7), Reply::Opened { session: 2 })],
        replies_in(&sent),
    );
}

/// The paper's Figure 8 (c): the entry of term 2 is on a majority, but a later leader could still overwrite
/// it.
#[test]
fn part_b_entry_of_an_earlier_term_is_not_committed_by_counting() {
    // The leader of term 3 has inherited one entry of term 1 and one of term 2.
    let (mut leader, _) = successor(Voters(5), &[1, 2], Term(3));
    expect_last("the new leader appends its no-op entry at index 3", at(3, 3), &leader);

    leader.receive(NodeId(1), Ack { term: 3, round: 0, index: 2 }.into());
    leader.receive(NodeId(2), Ack { term: 3, round: 0, index: 2 }.into());
    expect_commit(
        "an entry of an earlier term is not committed by counting replicas, even on 3 of 5 members (§5.4.2)",
        0,
        &leader,
    );

    leader.receive(NodeId(1), Ack { term: 3, round: 0, index: 3 }.into());
    leader.receive(NodeId(2), Ack { term: 3, round: 0, index: 3 }.into());
    expect_commit("committing an entry of the current term also commits all earlier entries", 3, &leader);

    // As a follower, this leader has committed entries 1 to 3, and has discarded 1 and 2 from its log. It
    // inherits the uncommitted entries 4 and 5.
    let mut leader = member_with(Voters(3), Pace { keep: 1, ..Pace::default() });
    leader.receive(NodeId(2), Append { term: 1, prev: START, entries: &[1, 1, 1, 1, 1], commit: 3 }.into());
    elect(&mut leader, Voters(3), Term(2));
    for index in [1, 4, 5] {
        leader.receive(NodeId(1), Ack { term: 2, round: 0, index }.into());
        let rule =
            format!("a majority for index {index}, from an earlier term, does not change the commit index");
        expect_commit(rule, 3, &leader);
    }
    leader.receive(NodeId(1), Ack { term: 2, round: 0, index: 6 }.into());
    expect_commit("committing the no-op entry also commits the inherited entries", 6, &leader);
}

/// A follower has 3 uncommitted entries of term 1 when node 2, the leader of term 2, announces its commit
/// index.
#[test]
fn part_b_follower_commits_only_what_the_leader_has_confirmed() {
    let mut member = member(Voters(3));
    member.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1, 1, 1], commit: 0 }.into());
    // This heartbeat confirms the follower's log only up to index 1. Entries 2 and 3 may conflict with the
    // new leader's log.
    member.receive(NodeId(2), Append { term: 2, prev: at(1, 1), entries: &[], commit: 3 }.into());
    expect_commit(
        "a follower commits only up to the last index that the message verifies (§5.3)",
        1,
        &member,
    );

    member.receive(NodeId(2), Append { term: 2, prev: at(2, 3), entries: &[], commit: 3 }.into());
    expect_commit("a rejected message commits nothing", 1, &member);

    member.receive(NodeId(2), Append { term: 2, prev: at(1, 1), entries: &[2, 2], commit: 2 }.into());
    expect_commit("a follower commits only up to the leader's commit index", 2, &member);

    member.receive(NodeId(2), Append { term: 2, prev: at(1, 1), entries: &[], commit: 1 }.into());
    expect_commit("a delayed message does not lower the commit index", 2, &member);
}

/// A client contacts a follower before and after the follower's first heartbeat from node 2.
#[test]
fn part_b_follower_redirects_clients_to_the_leader() {
    let mut member = member(Voters(3));
    let sent = ask(&mut member, Tag(1), Ask::Open);
    expect(
        "a member without a leader replies NotLeader",
        vec![reply(Tag(1), Reply::NotLeader { leader: None })],
        replies_in(&sent),
    );

    member.receive(NodeId(2), Append { term: 1, prev: START, entries: &[], commit: 0 }.into());
    let sent = ask(&mut member, Tag(2), Ask::Open);
    expect(
        "a follower redirects clients to its leader",
        vec![reply(Tag(2), Reply::NotLeader { leader: Some(NodeId(2)) })],
        replies_in(&sent),
    );
}

/// A client's request is uncommitted at the leader of term 1 when an entry from the leader of term 4
/// replaces it.
#[test]
fn part_b_deposed_leader_tells_waiting_clients_to_retry() {
    let mut leader = leader(raft::Pace::default());
    ask(&mut leader, Tag(7), Ask::Open);

    let sent = leader.receive(NodeId(2), Append { term: 4, prev: at(1, 1), entries: &[4], commit: 0 }.into());
    expect(
        "a deposed leader tells its waiting clients to retry, because their entries may still commit",
        vec![reply(Tag(7), Reply::NotLeader { leader: None })],
        replies_in(&sent),
    );

    let sent = leader.receive(NodeId(2), Message::TimeoutNow { term: 3 });
    expect_that("TimeoutNow from an earlier term is ignored", "no messages", sent.is_empty(), &sent);
}

/// A member has replicated a log that ends at `2.2`, and has timed out since. Three candidates' logs end at
/// `last`.
#[test]
fn part_b_candidate_with_an_outdated_log_gets_no_vote() {
    let mut member = member(Voters(3));
    member.receive(NodeId(1), Append { term: 2, prev: START, entries: &[1, 2], commit: 0 }.into());
    time_out(&mut member);

    for (last, granted) in [(at(1, 7), false), (at(2, 1), false), (at(2, 2), true)] {
        // Each request has a higher term than the previous one, so only the log decides.
        let term = 10 * last.term + last.index;
        let sent = member.receive(NodeId(2), request_vote(Term(term), last));
        expect(
            format!(
                "election restriction (§5.4.1): the voter's log ends at index 2 in term 2, and the candidate's at index {} in term {}",
                last.index, last.term
            ),
            Some(VoteReply { term, granted }),
            vote_in(&sent),
        );
    }
}

/// A follower has just received an entry from its leader when node 2 asks for its vote with a higher term
/// and a newer log.
#[test]
fn part_b_follower_with_a_recent_leader_ignores_request_vote() {
    let mut member = member(Voters(3));
    member.receive(NodeId(1), Append { term: 1, prev: START, entries: &[1], commit: 0 }.into());
    let sent = member.receive(NodeId(2), request_vote(Term(9), at(8, 8)));
    expect_no_grant("a member with a recent leader grants no vote (thesis §4.2.3)", &sent);
    expect_value(
        "a member with a recent leader does not adopt a candidate's term",
        "term",
        1,
        status(&member).term,
    );
}

/// Checks that a new, a duplicate and an outdated command all protect their session from eviction.
fn check_every_command_renews_its_session() {
    let command = |session, number| {
        let command = Command::new(Op::Get { key: "k".to_string() });
        Payload::Command { serial: Serial { session, number }, command }
    };
    // Sessions 1 to 4 execute their command 2. Then the table fills up, and only session 4 stays idle.
    let mut log = vec![Payload::Open; 4];
    log.extend((1..=4).map(|session| command(session, 2)));
    log.extend(vec![Payload::Open; MOST_SESSIONS - 4]);
    log.extend([command(1, 3), command(2, 2), command(3, 1), Payload::Open]);
    log.extend((1..=4).map(|session| command(session, 9)));
    let mut sessions = Sessions::<Store>::default();
    let replies: Vec<_> = (1..).zip(&log).map(|(index, payload)| sessions.apply(index, payload)).collect();
    let expired = (1..).zip(&replies[log.len() - 4..]).filter(|(_, reply)| **reply == Some(Reply::Expired));
    expect_value(
        "every command sets its session's `last_used`, so a full table evicts the idle session",
        "evicted sessions",
        vec![4],
        expired.map(|(session, _)| session).collect(),
    );
}

/// Applies random new, duplicate and outdated commands of sessions 1 and 2, and compares the replies with a model. Session
/// 3 is not open.
fn check_sessions_follow_their_model() {
    for seed in 0..30 {
        let random = &mut Random::new(seed, Purpose::Workload);
        let mut sessions = Sessions::<Store>::default();
        sessions.apply(1, &Payload::Open);
        sessions.apply(2, &Payload::Open);
        let mut store = Store::default();
        let mut numbers = [0_u64; 3];
        let mut replies = [None, None];

        for index in 3..30 {
            let slot = random.below(3) as usize;
            let latest = numbers[slot];
            let serial = Serial {
                session: slot as u64 + 1,
                number: (latest + random.below(5)).saturating_sub(2).max(1),
            };
            // Every third command of a client is a read.
            let key = "k".to_string();
            let op = if serial.number.is_multiple_of(3) {
                Op::Get { key }
            } else {
                Op::Put { key, value: format!("{serial:?}"), lease: None }
            };
            let command = Command::new(op);

            let (rule, expected) = if serial.session == 3 {
                ("a command for an unknown session is refused", Some(Reply::Expired))
            } else if serial.number < latest {
                ("a command below its session's latest number gets no reply", None)
            } else if serial.number == latest {
                ("a duplicate gets the response to its session's latest command", replies[slot].clone())
            } else {
                numbers[slot] = serial.number;
                replies[slot] = Some(Reply::Done(store.apply(command.clone())));
                ("a command above its session's latest number gets its own response", replies[slot].clone())
            };
            let here = format!("(here: {serial:?}, after number {latest})");

            let got = sessions.apply(index, &Payload::Command { serial, command });

            expect(format!("{rule} {here}"), expected, got);
            let rule =
                format!("exactly the commands above their open session's latest number are executed {here}");
            expect(rule, &store, sessions.service());
        }
    }
}

/// A compare-and-set fails with a value of more than 32 MiB, so that its response is too large to be stored.
fn check_discarded_response_is_not_recomputed() {
    let command =
        |number, op| Payload::Command { serial: Serial { session: 1, number }, command: Command::new(op) };
    let key = "k".to_string();
    let write = command(1, Op::Put { key: key.clone(), value: "v".repeat(33 << 20), lease: None });
    let swap = command(2, Op::Cas { key, expected: Expected::Absent, value: "w".to_string(), lease: None });
    let mut sessions = Sessions::<Store>::default();
    for (index, payload) in [(1, &Payload::Open), (2, &write), (3, &swap)] {
        sessions.apply(index, payload);
    }

    let reply = sessions.apply(4, &swap);

    let rule = "a duplicate whose response was discarded is not executed again, and its result is `None`";
    let expected = "the reply Expired, which `apply` makes of `None`";
    expect_that(rule, expected, reply == Some(Reply::Expired), format_args!("another reply"));
}

/// The leader has committed 3 entries, of which the last is command 1 of session 2. The client then retries
/// that command. Each request gets the next index, and commits when node 1 acknowledges it.
#[test]
fn part_b_duplicate_command_is_executed_once() {
    let mut leader = leader_with_a_write(Pace::default());

    ask(&mut leader, Tag(3), put(Serial { session: 2, number: 1 }, "color", "red"));
    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 4 }.into());
    expect(
        "a duplicate command gets the stored response, and is not executed again",
        vec![reply(Tag(3), Reply::Done(Response::Written { version: 1, token: 0 }))],
        replies_in(&sent),
    );

    // The client skips to command 5, and then a delayed copy of command 1 arrives.
    ask(&mut leader, Tag(4), put(Serial { session: 2, number: 5 }, "color", "blue"));
    ask(&mut leader, Tag(5), put(Serial { session: 2, number: 1 }, "color", "red"));
    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 5 }.into());
    expect(
        "a command is executed even if its number skips others",
        vec![reply(Tag(4), Reply::Done(Response::Written { version: 2, token: 0 }))],
        replies_in(&sent),
    );

    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 6 }.into());
    expect("a copy of command 1 that follows command 5 gets no reply", vec![], replies_in(&sent));

    // No entry has opened session 99.
    ask(&mut leader, Tag(6), put(Serial { session: 99, number: 1 }, "color", "green"));
    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 7 }.into());
    expect(
        "a command for an unknown session is refused",
        vec![reply(Tag(6), Reply::Expired)],
        replies_in(&sent),
    );

    check_every_command_renews_its_session();
    check_sessions_follow_their_model();
    check_discarded_response_is_not_recomputed();
}
