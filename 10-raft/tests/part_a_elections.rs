//! Part A: terms, polls and votes.

mod alone;

use alone::*;
use raft::config::Config;
use raft::message::{Appended, Message, Poll};
use simnet::rule::{expect, expect_that};
use simnet::{NodeId, Solo};
use std::collections::BTreeSet;

#[test]
fn part_a_later_term_outweighs_a_longer_log() {
    expect(
        "the log whose last entry has the later term is more up-to-date (§5.4.1)",
        true,
        at(2, 1) > at(1, 9),
    );
    expect("with equal terms, the longer log is more up-to-date (§5.4.1)", true, at(2, 4) > at(2, 3));
}

#[test]
fn part_a_majority_is_more_than_half_of_the_voters() {
    for (voters, enough) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)] {
        let mut config = Config::of((0..voters).map(NodeId));
        config.learners.insert(NodeId(8));
        for votes in 0..=voters {
            // A learner's vote counts for nothing.
            let nodes: BTreeSet<NodeId> = (0..votes).map(NodeId).chain([NodeId(8)]).collect();
            let rule = format!("{votes} of {voters} votes and a learner's");
            expect(rule, votes >= enough, config.has_majority(&nodes));
        }
    }
}

#[test]
fn part_a_members_wait_for_different_times() {
    let waits: BTreeSet<_> = (0..20)
        .map(|seed| {
            let make = || {
                raft::Node::Member(Box::new(raft::Member::new(
                    Config::of([NodeId(0), NodeId(1)]),
                    9,
                    raft::Pace::default(),
                )))
            };
            let (member, _) = Solo::<raft::Node<raft::store::Store>>::start_with(seed, NodeId(0), make);
            member.alarms().map(|(_, wait)| wait).next().expect("it waits for a leader")
        })
        .collect();
    let rule = "a member waits for a random time between the election timeout and twice that (§5.2)";
    expect_that(rule, "more than ten waits of twenty differ", waits.len() > 10, &waits);
    let fits = waits.iter().all(|wait| (ELECTION..2 * ELECTION).contains(wait));
    expect_that(rule, "150 to 300 ms", fits, &waits);
}

#[test]
fn part_a_candidate_asks_whether_it_would_win_before_it_raises_its_term() {
    let mut member = member(3);
    let sent = time_out(&mut member);
    let poll = Message::RequestVote { term: 1, last: at(0, 0), poll: Poll::Pre };
    let got: Vec<_> = sent.into_iter().map(|sent| (sent.to.0, sent.message)).collect();
    expect(
        "each other voter is asked, for the next term (thesis §9.6)",
        vec![(1, poll.clone()), (2, poll)],
        got,
    );
    expect("a poll changes no term", 0, status(&member).term);
}

#[test]
fn part_a_majority_of_the_votes_makes_a_leader() {
    let (_, sent) = elected(5, raft::Pace::default());
    let told: BTreeSet<u32> = sent.iter().map(|sent| sent.to.0).collect();
    expect("the others hear of it at once", BTreeSet::from([1, 2, 3, 4]), told);
}

#[test]
fn part_a_each_voter_counts_once() {
    let mut member = impatient(5);
    member.receive(NodeId(1), vote(1, Poll::Pre));
    member.receive(NodeId(1), vote(1, Poll::Pre));
    expect("two of five would vote for it, one said so twice", "pre-candidate in term 0", &*role(&member));
    member.receive(NodeId(2), vote(1, Poll::Pre));
    expect("three of five would: the election begins", "candidate in term 1", &*role(&member));
    member.receive(NodeId(3), vote(1, Poll::Real));
    member.receive(NodeId(3), vote(1, Poll::Real));
    expect("two of five votes make no leader", "candidate in term 1", &*role(&member));
}

#[test]
fn part_a_member_votes_once_a_term() {
    let mut member = impatient(3);
    let first = member.receive(NodeId(1), asks_for_vote(4, at(0, 0)));
    expect("the first candidate of a term gets the vote", Some((4, true)), voted(&first));
    let second = member.receive(NodeId(2), asks_for_vote(4, at(0, 0)));
    expect("the second candidate of the term does not", Some((4, false)), voted(&second));
    let again = member.receive(NodeId(1), asks_for_vote(4, at(0, 0)));
    expect("the first answer may be lost: the same candidate gets it again", Some((4, true)), voted(&again));
    let next = member.receive(NodeId(2), asks_for_vote(5, at(0, 0)));
    expect("a later term has a vote of its own", Some((5, true)), voted(&next));

    let mut candidate = impatient(3);
    candidate.receive(NodeId(1), vote(1, Poll::Pre));
    let rival = candidate.receive(NodeId(2), asks_for_vote(1, at(0, 0)));
    expect("a candidate has voted for itself", Some((1, false)), voted(&rival));
}

#[test]
fn part_a_votes_of_an_earlier_election_do_not_count() {
    let mut member = impatient(3);
    member.receive(NodeId(1), vote(1, Poll::Pre));
    // Nobody answers in term 1, and the next poll is for term 2.
    time_out(&mut member);
    member.receive(NodeId(1), vote(2, Poll::Pre));
    expect("the second election is for term 2", "candidate in term 2", &*role(&member));
    member.receive(NodeId(1), vote(1, Poll::Real));
    member.receive(NodeId(1), vote(2, Poll::Pre));
    expect("neither an old vote nor a poll makes a leader", false, leads(&member));
    member.receive(NodeId(1), vote(2, Poll::Real));
    expect("a vote for term 2 does", true, leads(&member));
}

#[test]
fn part_a_higher_term_in_an_answer_ends_the_lead() {
    let (mut leader, _) = elected(3, raft::Pace::default());
    let result = Appended::Conflicts { prev: 0, hint: at(0, 0) };
    leader.receive(NodeId(2), Message::Appended { term: 7, round: 0, result });
    let rule = "there is a later term, so somebody else may lead (§5.1)";
    expect(rule, "follower in term 7", &*role(&leader));
}

/// A member that has led term 2, and hears no leader now. Its log has one entry, of that term.
fn former_leader() -> Alone {
    let mut member = impatient(3);
    member.receive(NodeId(1), vote(1, Poll::Pre));
    time_out(&mut member);
    member.receive(NodeId(1), vote(2, Poll::Pre));
    member.receive(NodeId(1), vote(2, Poll::Real));
    expect("a majority of the votes makes a leader (§5.2)", "leader in term 2", &*role(&member));
    let result = Appended::Conflicts { prev: 0, hint: at(0, 0) };
    member.receive(NodeId(2), Message::Appended { term: 3, round: 0, result });
    expect("a later term ends the lead (§5.1)", "follower in term 3", &*role(&member));
    time_out(&mut member);
    member
}

#[test]
fn part_a_vote_needs_a_log_that_is_up_to_date() {
    for (last, granted) in [(at(0, 0), false), (at(1, 7), false), (at(2, 1), true), (at(3, 1), true)] {
        let sent = former_leader().receive(NodeId(2), asks_for_vote(4, last));
        let rule = format!(
            "own log ends at 1 of term 2, the candidate's at {} of term {} (§5.4.1)",
            last.index, last.term
        );
        expect(rule, Some((4, granted)), voted(&sent));
    }
}

#[test]
fn part_a_refused_candidate_keeps_nobody_from_standing() {
    let mut member = former_leader();
    let wait = |member: &Alone| member.alarms().map(|(_, wait)| wait).next();
    let before = wait(&member);
    member.receive(NodeId(2), asks_for_vote(4, at(1, 9)));
    expect("only a vote that is granted restarts the election timeout (Figure 2)", before, wait(&member));
    member.receive(NodeId(2), asks_for_vote(5, at(2, 2)));
    expect_that(
        "a granted vote restarts the election timeout",
        "another wait",
        before != wait(&member),
        wait(&member),
    );
}

#[test]
fn part_a_candidate_does_not_depose_a_new_leader() {
    let (mut leader, _) = elected(3, raft::Pace::default());
    let sent = leader.receive(NodeId(2), asks_for_vote(9, at(8, 8)));
    expect("while `hears_leader` holds, a candidate gets no answer (thesis §4.2.3)", None, voted(&sent));
    expect("the candidate's term does not count either", "leader in term 1", &*role(&leader));
}
