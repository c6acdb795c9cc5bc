//! Tests of a member whose disk has corrupted a log entry. Until it has the entry again, it must act as if
//! others rely on it.

use crate::harness::*;
use raft::message::{Appended, Poll};
use simnet::rule::expect;
use simnet::{DiskOutcome, NodeId};

/// Fires the election timer, and returns whether the member starts a PreVote round.
fn runs_for_election(member: &mut TestMember) -> bool {
    time_out(member)
        .iter()
        .any(|sent| matches!(sent.message, RaftMessage::RequestVote { poll: Poll::Pre, .. }))
}

#[test]
fn member_with_a_corrupted_entry_restricts_its_votes_until_repaired() {
    let mut member = member(Voters(3));
    member.receive(NodeId(1), Append { term: 2, prev: START, entries: &[1, 1, 2, 2, 2], commit: 0 }.into());
    member.crash_and_restart(DiskOutcome::FlipBit);
    expect_last("a member with a corrupted entry discards the log after its snapshot", START, &member);
    expect_value(
        "a member that has lost entries does not run for election",
        "sends PreVote:",
        false,
        runs_for_election(&mut member),
    );
    // The member must still know after another restart where its log ended before the corruption.
    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_value(
        "a member that has lost log entries still starts no election after another crash",
        "sends PreVote:",
        false,
        runs_for_election(&mut member),
    );
    let sent = member.receive(NodeId(2), request_vote(Term(4), at(2, 4)));
    expect(
        "a log that ends before the lost one gets no vote, because it may lack acknowledged entries",
        None,
        vote_in(&sent),
    );
    let sent = member.receive(NodeId(2), request_vote(Term(4), at(2, 5)));
    expect("a log that is as up-to-date as the lost one gets the vote", granted(Term(4)), vote_in(&sent));

    let sent = member.receive(NodeId(2), Append { term: 4, prev: at(2, 5), entries: &[4], commit: 0 }.into());
    expect("the member reports the loss to the leader", Some(Appended::Lost(0)), appended(&sent));
    let sent = member
        .receive(NodeId(2), Append { term: 4, prev: START, entries: &[1, 1, 2, 2, 2, 4], commit: 0 }.into());
    expect("the member accepts the resent entries", Some(Appended::Matches(6)), appended(&sent));
    expect_value(
        "a repaired member runs for election again",
        "sends PreVote:",
        true,
        runs_for_election(&mut member),
    );
}

#[test]
fn leader_sends_lost_entries_again() {
    let mut leader = leader_with_a_write(raft::Pace::default());
    let lost = RaftMessage::Appended { term: 1, round: 0, result: Appended::Lost(0) };
    let sent = leader.receive(NodeId(1), lost);
    expect(
        "the leader resends its log from the reported index",
        vec![Batch { prev: START, entries: 3 }],
        batches_to(&sent, NodeId(1)),
    );
}
