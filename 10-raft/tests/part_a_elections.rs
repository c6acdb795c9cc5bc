//! Part A: leader election with PreVote.
//!
//! The member under test is node 0, and the test plays the other members. `at(2, 3)` is the position in term
//! 2 at index 3, which the handout writes as `2.3`.

mod harness;

use harness::*;
use raft::Pace;
use raft::config::Config;
use raft::log::Position;
use raft::message::{Appended, Ask, Message, Poll};
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::{NodeId, Solo};
use std::collections::BTreeSet;
use std::time::Duration;

#[test]
fn part_a_log_positions_are_ordered_by_term_then_index() {
    expect(
        "the log whose last entry has the later term is more up-to-date (§5.4.1)",
        true,
        at(2, 1) > at(1, 9),
    );
    expect("with equal last terms, the longer log is more up-to-date (§5.4.1)", true, at(2, 4) > at(2, 3));
}

#[test]
fn part_a_majority_is_more_than_half_of_the_voters() {
    for (voters, enough) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)] {
        let mut config = Config::of((0..voters).map(NodeId));
        config.learners.insert(NodeId(8));
        for votes in 0..=voters {
            // Node 8 is a learner and node 7 is not a member, so their votes must not count.
            let nodes: BTreeSet<NodeId> = (0..votes).chain([7, 8]).map(NodeId).collect();
            let rule = format!(
                "a majority is more than half of the voters (here: {votes} of {voters}, plus a learner and a non-member)"
            );
            expect_value(rule, "has_majority returns", votes >= enough, config.has_majority(&nodes));
            let last_voters: BTreeSet<NodeId> = (voters - votes..voters).map(NodeId).collect();
            let rule = format!("any {enough} of {voters} voters are a majority (here: {last_voters:?})");
            expect_value(rule, "has_majority returns", votes >= enough, config.has_majority(&last_voters));
        }
    }
}

/// Checks 20 election timeouts that were chosen with the minimum `election`.
#[track_caller]
fn expect_random_timeouts(whose: &str, election: Duration, waits: &BTreeSet<Duration>) {
    let rule = format!("the election timeouts of {whose} are random (§5.2)");
    // A choice among 10 durations gives about 9 distinct ones.
    expect_that(&rule, "at least 4 distinct timeouts among 20", waits.len() >= 4, waits);

    let rule = format!("the election timeouts of {whose} range from `pace.election` to twice that (§5.2)");
    let fits = waits.iter().all(|wait| (election..2 * election).contains(wait));
    expect_that(
        &rule,
        &format!("all timeouts are at least {election:?} and below {:?}", 2 * election),
        fits,
        waits,
    );
}

/// For three minimum timeouts, collects the first election timeout of 20 members with different seeds, and
/// then 20 successive timeouts of one member.
#[test]
fn part_a_election_timeouts_are_randomized() {
    for election in [ELECTION, Duration::from_millis(40), Duration::from_secs(2)] {
        let pace = Pace { election, heartbeat: election / 5, ..Pace::default() };
        let mut waits = BTreeSet::new();
        for seed in 0..20 {
            let make = move || {
                let config = config(&[0, 1], Learners(&[]));
                raft::Node::Member(Box::new(raft::Member::new(config, KNOWN_NODES, pace)))
            };
            let (member, _) = Solo::<raft::Node<raft::store::Store>>::start_with(seed, NodeId(0), make);
            let (_, wait) =
                member.timers().next().expect("a member must set its election timer when it starts");
            waits.insert(wait);
        }
        expect_random_timeouts("different members", election, &waits);

        // A learner does not run for election, so provided code only restarts its timer.
        let mut learner = member_of(config(&[1], Learners(&[0])), pace);
        let mut waits = BTreeSet::new();
        for _ in 0..20 {
            time_out(&mut learner);
            waits.extend(election_timer(&learner));
        }
        expect_random_timeouts("one member", election, &waits);
    }
}

/// Builds a message from the leader of `term`. Provided code handles an empty snapshot, whereas AppendEntries would need
/// Part B.
fn heartbeat(Term(term): Term) -> RaftMessage {
    Message::InstallSnapshot { term, round: 0, last: START, offset: 0, bytes: Vec::new(), done: true }
}

/// Returns a follower of node 2 in term 1.
fn follower() -> TestMember {
    let mut member = member(Voters(3));
    member.receive(NodeId(2), heartbeat(Term(1)));
    member
}

/// Checks that the election timer has just been set. An older timer has less time left, once the test has advanced the
/// clock by [`ELECTION`].
#[track_caller]
fn expect_timer_is_restarted(rule: &str, member: &TestMember) {
    let wait = election_timer(member);
    let got = format_args!("it fires in {wait:?}");
    expect_that(
        rule,
        &format!("the election timer fires in {ELECTION:?} or more"),
        wait >= Some(ELECTION),
        got,
    );
}

/// Checks the `Vote` that `sent` has for node `to`. `rule` is the reason to grant or to refuse it, and `here` describes the
/// request.
#[track_caller]
fn expect_vote(rule: &str, here: &str, sent: &[Sent<RaftMessage>], to: u32, poll: Poll, expected: VoteReply) {
    let mut has_reply = false;
    let mut has_decision = false;
    let mut has_poll = false;
    for reply in sent {
        if reply.to == NodeId(to)
            && let Message::Vote { poll: reply_poll, granted, .. } = reply.message
        {
            has_reply = true;
            has_decision |= granted == expected.granted;
            has_poll |= reply_poll == poll;
        }
    }

    let reply = Message::Vote { term: expected.term, poll, granted: expected.granted };
    let wanted = format!("{reply:?} to node {to}");
    expect_that(format!("a request that is not ignored gets a Vote {here}"), &wanted, has_reply, sent);
    expect_that(format!("{rule} {here}"), &wanted, has_decision, sent);
    expect_that(format!("a Vote has the request's `poll` {here}"), &wanted, has_poll, sent);

    let term_rule = if expected.granted {
        "a grant has the requested term"
    } else if poll == Poll::Pre {
        "a refused pre-vote has the member's own term"
    } else {
        "a refusal has the higher of the member's term and the candidate's"
    };
    expect_requests(&format!("{term_rule} {here}"), sent, &reply, To(&[to]));
}

/// Checks how a voter answers PreVote requests.
fn check_pre_votes_change_nothing() {
    let mut member = former_leader();

    // The member, whose log ends at `2.1`, gives its real vote of term 3 to node 1.
    member.receive(NodeId(1), request_vote(Term(3), at(2, 1)));
    let state = |member: &TestMember| (role(member), member.timers().map(|(_, wait)| wait).next());
    let before = state(&member);

    for (term, last, granted, rule) in [
        (4, at(2, 1), true, "a pre-vote for a later term is granted to any candidate with an up-to-date log"),
        (3, at(2, 1), false, "a pre-vote needs a term above the member's own"),
        (9, at(1, 7), false, "election restriction (§5.4.1): a pre-vote needs an up-to-date log"),
    ] {
        let here = format!("(here: term {term} and {last:?}, for a voter in term 3 with {:?})", at(2, 1));
        for from in [1, 2] {
            let sent = member.receive(NodeId(from), Message::RequestVote { term, last, poll: Poll::Pre });
            let expected = VoteReply { term: if granted { term } else { 3 }, granted };
            expect_vote(rule, &here, &sent, from, Poll::Pre, expected);
        }
    }
    expect_value("answering PreVote changes no state", "role and election timer", before, state(&member));

    let sent = member.receive(NodeId(2), request_vote(Term(3), at(2, 1)));
    expect("a granted pre-vote does not replace the member's real vote", refused(Term(3)), vote_in(&sent));
}

/// Checks both kinds of election, at a follower of node 5 that has voted for it. The other voters are nodes 3 and 5.
fn check_election_starts_afresh() {
    for poll in [Poll::Real, Poll::Transfer] {
        let mut member = member_of(config(&[0, 3, 5], Learners(&[1])), Pace::default());
        member.advance(ELECTION);
        member.receive(NodeId(5), request_vote(Term(1), START));
        member.receive(NodeId(5), heartbeat(Term(1)));
        let trigger = if poll == Poll::Real {
            time_out(&mut member);
            vote(Term(2), Poll::Pre)
        } else {
            Message::TimeoutNow { term: 1 }
        };
        member.advance(ELECTION);

        let sent = member.receive(NodeId(5), trigger);

        let rule = format!("an election with Poll::{poll:?}");
        let request = Message::RequestVote { term: 2, last: START, poll };
        expect_requests(&format!("{rule} asks every other voter"), &sent, &request, To(&[3, 5]));
        expect(format!("{rule} moves to the next term"), "candidate in term 2", &*role(&member));
        expect_value(format!("{rule} forgets the leader"), "leader", None, status(&member).leader);
        expect_timer_is_restarted(&format!("{rule} restarts the election timer"), &member);

        let sent = member.receive(NodeId(5), request_vote(Term(2), START));
        expect(
            format!("{rule} replaces the old vote with the member's own"),
            refused(Term(2)),
            vote_in(&sent),
        );

        member.receive(NodeId(1), vote(Term(2), poll));
        expect_leader(format!("{rule} does not count the vote of a learner"), false, &member);

        member.receive(NodeId(3), vote(Term(2), poll));
        expect_leader(format!("{rule} is won with 2 of 3 votes, including the member's own"), true, &member);
    }
}

/// A member's election timer fires. It starts a PreVote round, which changes neither its term nor its vote,
/// and starts the election only with a majority of pre-votes.
#[test]
fn part_a_pre_vote_changes_neither_term_nor_vote() {
    let mut member = member(Voters(3));
    let sent = time_out(&mut member);
    let pre_vote = Message::RequestVote { term: 1, last: START, poll: Poll::Pre };
    let rule = "a pre-candidate sends a PreVote for the next term to every other voter (thesis §9.6)";
    expect_requests(rule, &sent, &pre_vote, To(&[1, 2]));
    expect_value("PreVote does not change the term", "term", 0, status(&member).term);

    // This pre-candidate is in term 3, and its only entry is from term 2. One pre-vote completes its
    // majority.
    let mut member = former_leader();
    let sent = member.receive(NodeId(1), vote(Term(4), Poll::Pre));
    let rule = "a candidate sends RequestVote with its new term and the position of its last entry";
    expect_requests(rule, &sent, &request_vote(Term(4), at(2, 1)), To(&[1, 2]));

    // This follower of node 2 times out, votes for node 1 in term 4, and times out again.
    let mut member = follower();
    time_out(&mut member);
    expect_value("a member that times out forgets its leader", "leader", None, status(&member).leader);

    member.receive(NodeId(1), request_vote(Term(4), START));
    time_out(&mut member);
    let sent = member.receive(NodeId(1), request_vote(Term(4), START));
    expect("starting a PreVote round does not change the member's vote", granted(Term(4)), vote_in(&sent));

    check_pre_votes_change_nothing();
    check_election_starts_afresh();
}

/// A member of five gets the votes of nodes 1 and 2, and a sole voter needs only its own.
#[test]
fn part_a_majority_of_the_votes_makes_a_leader() {
    let (_, sent) = elected(Voters(5), Pace::default());
    let receivers: BTreeSet<u32> = sent.iter().map(|sent| sent.to.0).collect();
    expect_value(
        "a new leader immediately contacts all other members",
        "receivers",
        BTreeSet::from([1, 2, 3, 4]),
        receivers,
    );

    let mut sole_voter = member(Voters(1));
    time_out(&mut sole_voter);
    expect("a sole voter wins without any reply", "leader in term 1", &*role(&sole_voter));
}

/// A member of five needs the votes of two others. It receives duplicates and refusals instead.
#[test]
fn part_a_each_voter_counts_once() {
    let mut member = pre_candidate(Voters(5));
    member.receive(NodeId(1), vote(Term(1), Poll::Pre));
    member.receive(NodeId(1), vote(Term(1), Poll::Pre));
    expect(
        "a duplicate pre-vote counts once, and 2 of 5 are not a majority",
        "pre-candidate in term 0",
        &*role(&member),
    );

    member.receive(NodeId(2), vote(Term(1), Poll::Pre));
    expect("pre-votes from 3 of 5 voters start the election", "candidate in term 1", &*role(&member));

    member.receive(NodeId(3), vote(Term(1), Poll::Real));
    member.receive(NodeId(3), vote(Term(1), Poll::Real));
    expect(
        "a duplicate vote counts once, and 2 of 5 are not a majority",
        "candidate in term 1",
        &*role(&member),
    );

    member.receive(NodeId(4), Message::Vote { term: 1, poll: Poll::Real, granted: false });
    expect("a refusal does not count as a vote", "candidate in term 1", &*role(&member));

    // The election of term 1 fails, and other voters support the next one.
    time_out(&mut member);
    member.receive(NodeId(1), vote(Term(2), Poll::Pre));
    expect(
        "a new PreVote round starts with only the member's own vote",
        "pre-candidate in term 1",
        &*role(&member),
    );

    member.receive(NodeId(2), vote(Term(2), Poll::Pre));
    member.receive(NodeId(4), vote(Term(2), Poll::Real));
    expect("a new election starts with only the member's own vote", "candidate in term 2", &*role(&member));

    member.receive(NodeId(3), Message::Vote { term: 2, poll: Poll::Real, granted: false });
    member.receive(NodeId(1), vote(Term(2), Poll::Real));
    expect("a refusal does not discard the votes so far", "leader in term 2", &*role(&member));
}

/// The states in which a member of three can receive a `RequestVote` or a `Vote`.
#[derive(Clone, Copy, Debug, PartialEq)]
enum State {
    Follower,
    FollowerWithRecentLeader,
    FollowerThatVotedForNode1,
    PreCandidate,
    PreCandidateThatVotedForNode1,
    Candidate,
    TransferCandidate,
    Leader,
    LeaderWithoutContact,
}

const STATES: [State; 9] = [
    State::Follower,
    State::FollowerWithRecentLeader,
    State::FollowerThatVotedForNode1,
    State::PreCandidate,
    State::PreCandidateThatVotedForNode1,
    State::Candidate,
    State::TransferCandidate,
    State::Leader,
    State::LeaderWithoutContact,
];
const POLLS: [Poll; 3] = [Poll::Pre, Poll::Real, Poll::Transfer];

/// Where the log of a member from [`member_in`] ends.
const LAST: Position = Position { term: 2, index: 3 };

/// Returns a member in `state`, which has led term 2. Unless it has a recent leader, less than [`ELECTION`] is left of its
/// election timer.
fn member_in(state: State) -> TestMember {
    let mut member = pre_candidate(Voters(3));
    member.receive(NodeId(1), vote(Term(1), Poll::Pre));
    elect(&mut member, Voters(3), Term(2));
    ask(&mut member, Tag(1), Ask::Open);
    ask(&mut member, Tag(2), Ask::Open);
    if state == State::Leader {
        return member;
    }

    if state != State::LeaderWithoutContact {
        member.receive(NodeId(2), heartbeat(Term(4)));
    }
    if state == State::FollowerWithRecentLeader {
        return member;
    }
    if matches!(state, State::FollowerThatVotedForNode1 | State::PreCandidateThatVotedForNode1) {
        member.advance(ELECTION);
        member.receive(NodeId(1), request_vote(Term(4), LAST));
    }
    if matches!(state, State::PreCandidate | State::PreCandidateThatVotedForNode1 | State::Candidate) {
        time_out(&mut member);
    }
    if state == State::Candidate {
        member.receive(NodeId(1), vote(Term(5), Poll::Pre));
    }
    if state == State::TransferCandidate {
        member.receive(NodeId(2), Message::TimeoutNow { term: 4 });
    }
    member.advance(ELECTION);
    member
}

/// Sends one `RequestVote` from node `from` to a member in `state`, and checks the reply and the member's new state.
fn check_request(state: State, from: u32, term: u64, last: Position, poll: Poll) {
    let mut member = member_in(state);
    let before = status(&member);
    let role_before = role(&member);
    let timer_before = election_timer(&member);
    let mut voted_for = match state {
        State::Follower | State::FollowerWithRecentLeader | State::PreCandidate => None,
        State::FollowerThatVotedForNode1 | State::PreCandidateThatVotedForNode1 => Some(1),
        State::Candidate | State::TransferCandidate | State::Leader | State::LeaderWithoutContact => Some(0),
    };
    let request = Message::RequestVote { term, last, poll };
    let here = format!(
        "(here: {request:?} from node {from}, to a {state:?} in term {} whose log ends at {LAST:?})",
        before.term
    );

    let sent = member.receive(NodeId(from), request);

    let is_ignored =
        poll != Poll::Transfer && matches!(state, State::FollowerWithRecentLeader | State::Leader);
    let is_real = poll != Poll::Pre && !is_ignored;
    let is_new_term = is_real && term > before.term;
    let own_term = if is_new_term { term } else { before.term };
    if is_new_term {
        voted_for = None;
    }
    let may_grant =
        if is_real { term == own_term && voted_for.is_none_or(|vote| vote == from) } else { term > own_term };
    let granted = !is_ignored && may_grant && last >= LAST;

    if is_ignored {
        expect_no_grant(&format!("a member with a recent leader grants no vote {here}"), &sent);
    } else {
        let rule = if granted {
            "a vote is granted if the term, the earlier vote and the log all allow it"
        } else if may_grant {
            "election restriction (§5.4.1): a vote needs an up-to-date log"
        } else if !is_real {
            "a pre-vote needs a term above the member's own"
        } else if term < own_term {
            "a request from an earlier term is refused"
        } else {
            "a member votes for only one candidate in a term"
        };
        let expected = VoteReply { term: if granted { term } else { own_term }, granted };
        expect_vote(rule, &here, &sent, from, poll, expected);
    }

    if is_new_term {
        let rule =
            format!("a real election of a higher term makes the member a follower in that term {here}");
        expect(rule, format!("follower in term {term}"), role(&member));
        let rule = format!("a member knows no leader in a term that it has just adopted {here}");
        expect_value(rule, "leader", None, status(&member).leader);
    }
    if granted && is_real {
        voted_for = Some(from);
        expect_timer_is_restarted(
            &format!("granting a real vote restarts the election timer {here}"),
            &member,
        );
    } else if !is_new_term {
        let rule = format!("a refusal or a pre-vote changes no state {here}");
        expect(&rule, role_before, role(&member));
        expect_value(&rule, "leader", before.leader, status(&member).leader);
        expect_value(&rule, "timer fires in", timer_before, election_timer(&member));
    }

    // The other node asks next, with a poll that no member ignores.
    let rival = 3 - from;
    let sent = member
        .receive(NodeId(rival), Message::RequestVote { term: own_term, last: LAST, poll: Poll::Transfer });
    let expected = VoteReply { term: own_term, granted: voted_for.is_none_or(|vote| vote == rival) };
    let rule =
        format!("only a real vote that was granted decides whether node {rival} gets the vote next {here}");
    expect(rule, Some(expected), vote_in(&sent));
}

/// Checks every kind of request in every state, from a candidate whose log is older, equal or newer.
fn check_every_request_in_every_state() {
    for state in STATES {
        let own_term = status(&member_in(state)).term;
        for term in [own_term - 1, own_term, own_term + 1, own_term + 3] {
            for last in [START, at(1, 7), at(2, 2), LAST, at(2, 4), at(3, 1)] {
                // A candidate has no entry of the term that it asks for.
                if last.term >= term {
                    continue;
                }
                for poll in POLLS {
                    check_request(state, 1, term, last, poll);
                    check_request(state, 2, term, last, poll);
                }
            }
        }
    }
}

/// Checks members whose configuration is out of date: node 1 may know that it and node 0 are both voters by now.
fn check_configuration_does_not_affect_the_answer() {
    for own in [
        config(&[1, 2], Learners(&[0])),
        config(&[1, 2], Learners(&[])),
        config(&[0, 2], Learners(&[1])),
        config(&[0, 2], Learners(&[])),
    ] {
        for poll in POLLS {
            let mut member = member_of(own.clone(), Pace::default());
            member.advance(ELECTION);

            let sent = member.receive(NodeId(1), Message::RequestVote { term: 4, last: at(3, 5), poll });

            let rule = format!(
                "a member answers a candidate whatever its own configuration says (here: node 0 with {own:?})"
            );
            expect_requests(&rule, &sent, &vote(Term(4), poll), To(&[1]));
        }
    }
}

/// Nodes 1 and 2 both ask for the member's vote. All logs are empty, so only the term and the earlier vote
/// decide.
#[test]
fn part_a_member_votes_once_a_term() {
    let mut member = pre_candidate(Voters(3));

    let first = member.receive(NodeId(1), request_vote(Term(4), START));
    expect("the first candidate of a term gets the vote", granted(Term(4)), vote_in(&first));

    let second = member.receive(NodeId(2), request_vote(Term(4), START));
    expect("a second candidate of the same term is refused", refused(Term(4)), vote_in(&second));

    let again = member.receive(NodeId(1), request_vote(Term(4), START));
    expect(
        "a repeated request is granted again, because the reply may have been lost",
        granted(Term(4)),
        vote_in(&again),
    );

    let next = member.receive(NodeId(2), request_vote(Term(5), START));
    expect("a member can vote again in a later term", granted(Term(5)), vote_in(&next));

    let stale = member.receive(NodeId(2), request_vote(Term(4), START));
    expect(
        "a request from an earlier term is refused with the current term",
        refused(Term(5)),
        vote_in(&stale),
    );

    // One pre-vote makes this member a candidate in term 1.
    let mut candidate = pre_candidate(Voters(3));
    candidate.receive(NodeId(1), vote(Term(1), Poll::Pre));
    let rival = candidate.receive(NodeId(2), request_vote(Term(1), START));
    expect(
        "a candidate has voted for itself, so it refuses a rival in the same term",
        refused(Term(1)),
        vote_in(&rival),
    );

    check_every_request_in_every_state();
    check_configuration_does_not_affect_the_answer();
}

/// Sends one `Vote` from node 2 to a member of three in `state`. A single grant that counts is a majority.
fn check_vote(state: State, term: u64, poll: Poll, granted: bool) {
    let mut member = member_in(state);
    let own_term = status(&member).term;
    let asked_for = match state {
        State::PreCandidate | State::PreCandidateThatVotedForNode1 => Some((own_term + 1, Poll::Pre)),
        State::Candidate => Some((own_term, Poll::Real)),
        State::TransferCandidate => Some((own_term, Poll::Transfer)),
        _ => None,
    };
    let counts = granted && asked_for == Some((term, poll));
    let is_adopted = !granted && term > own_term;
    let (rule, expected) = if counts && poll == Poll::Pre {
        ("a majority of pre-votes starts the election", format!("candidate in term {term}"))
    } else if counts {
        ("a majority of votes wins the election", format!("leader in term {term}"))
    } else if is_adopted {
        ("a member adopts the higher term of a refusal", format!("follower in term {term}"))
    } else if granted {
        ("a grant that is not for the round in progress changes nothing", role(&member))
    } else {
        ("a refusal without a higher term changes nothing", role(&member))
    };
    let message = Message::Vote { term, poll, granted };
    let here = format!("(here: {message:?} to a {state:?} in term {own_term})");

    member.receive(NodeId(2), message);

    expect(format!("{rule} {here}"), expected, role(&member));
    if is_adopted {
        // Node 1 asks next, with a poll that no member ignores.
        let sent = member.receive(NodeId(1), Message::RequestVote { term, last: LAST, poll: Poll::Transfer });
        let rule = format!("a member that adopts the term of a refusal can still vote in that term {here}");
        expect(rule, Some(VoteReply { term, granted: true }), vote_in(&sent));
    }
}

/// Checks every kind of `Vote` in every state.
fn check_every_vote_in_every_state() {
    for state in STATES {
        let own_term = status(&member_in(state)).term;
        for term in own_term - 1..=own_term + 2 {
            for poll in POLLS {
                for granted in [false, true] {
                    check_vote(state, term, poll, granted);
                }
            }
        }
    }
}

/// A member of three runs for term 1 and then for term 2. A single grant would complete its majority, but it
/// first receives grants that belong to other rounds.
#[test]
fn part_a_votes_of_an_earlier_election_do_not_count() {
    let mut member = pre_candidate(Voters(3));
    member.receive(NodeId(1), vote(Term(1), Poll::Pre));
    // The election of term 1 times out, so the next PreVote round is for term 2.
    time_out(&mut member);
    for (term, poll) in [(1, Poll::Pre), (1, Poll::Real), (7, Poll::Pre)] {
        member.receive(NodeId(1), vote(Term(term), poll));
        let is_adopted = status(&member).term == 7;
        expect_that("the term of a grant is never adopted", "term 1", !is_adopted, role(&member));
        let rule = format!(
            "another round's grant does not count in the PreVote round for term 2 ({:?})",
            vote(Term(term), poll)
        );
        expect(rule, "pre-candidate in term 1", &*role(&member));
    }
    member.receive(NodeId(1), vote(Term(2), Poll::Pre));
    expect("the second election is for term 2", "candidate in term 2", &*role(&member));

    member.receive(NodeId(1), vote(Term(1), Poll::Real));
    expect_leader("a vote from term 1 does not count in the election of term 2", false, &member);

    member.receive(NodeId(1), vote(Term(2), Poll::Pre));
    expect_leader("a pre-vote does not count in the election of term 2", false, &member);

    member.receive(NodeId(1), vote(Term(2), Poll::Real));
    expect_leader("a real vote for term 2 completes the majority", true, &member);

    check_every_vote_in_every_state();
}

/// A leader, a pre-candidate and a follower each receive a reply from term 7, which is above their own.
#[test]
fn part_a_higher_term_in_a_reply_makes_a_member_step_down() {
    let (mut leader, _) = elected(Voters(3), Pace::default());

    // Only the term of this rejection matters.
    let result = Appended::Conflicts { prev: 0, hint: START };
    leader.receive(NodeId(2), Message::Appended { term: 7, round: 0, result });
    let rule = "a leader that sees a higher term in a reply steps down (§5.1)";
    expect(rule, "follower in term 7", &*role(&leader));

    for poll in [Poll::Pre, Poll::Real] {
        let mut member = pre_candidate(Voters(3));
        member.receive(NodeId(1), Message::Vote { term: 7, poll, granted: false });
        expect("a candidate adopts the higher term of a refusal", "follower in term 7", &*role(&member));
    }

    let mut member = follower();
    member.receive(NodeId(1), Message::Appended { term: 7, round: 0, result });
    expect_value(
        "a member knows no leader in a term that it has just adopted",
        "leader",
        None,
        status(&member).leader,
    );
}

/// Returns a member in term 3 without a recent leader. Its log has one entry, from when it led term 2.
fn former_leader() -> TestMember {
    let mut member = pre_candidate(Voters(3));
    member.receive(NodeId(1), vote(Term(1), Poll::Pre));
    time_out(&mut member);
    member.receive(NodeId(1), vote(Term(2), Poll::Pre));
    member.receive(NodeId(1), vote(Term(2), Poll::Real));
    expect(
        "a candidate with a majority of the votes becomes leader (§5.2)",
        "leader in term 2",
        &*role(&member),
    );

    let result = Appended::Conflicts { prev: 0, hint: START };
    member.receive(NodeId(2), Message::Appended { term: 3, round: 0, result });
    expect("a leader that sees a higher term steps down (§5.1)", "follower in term 3", &*role(&member));

    time_out(&mut member);
    member
}

/// A follower in term 4, whose log ends at [`LAST`], gets a request for term 5 from candidates whose logs end
/// at `last`.
#[test]
fn part_a_vote_needs_a_log_that_is_up_to_date() {
    for (last, granted) in [
        (START, false),
        (at(1, 7), false),
        (at(2, 2), false),
        (LAST, true),
        (at(2, 4), true),
        (at(3, 2), true),
    ] {
        for poll in POLLS {
            let sent =
                member_in(State::Follower).receive(NodeId(2), Message::RequestVote { term: 5, last, poll });
            let rule = format!(
                "election restriction (§5.4.1): the voter's log ends at index 3 in term 2, and the candidate's at index {} in term {} (here: Poll::{poll:?})",
                last.index, last.term
            );
            expect_value(rule, "granted:", Some(granted), vote_in(&sent).map(|reply| reply.granted));
        }
    }
}

/// A member whose log ends at `2.1` refuses a candidate with an outdated log, and then votes for one with a
/// newer log.
#[test]
fn part_a_only_a_granted_vote_restarts_the_election_timer() {
    let mut member = former_leader();

    // Part of the timeout passes, so that a restart of the timer is visible.
    member.advance(ELECTION);
    let before = election_timer(&member);

    let sent = member.receive(NodeId(2), request_vote(Term(4), at(1, 9)));
    let is_granted = sent.iter().any(|sent| matches!(sent.message, Message::Vote { granted: true, .. }));
    let rule = "election restriction (§5.4.1): a vote needs an up-to-date log";
    expect_that(rule, "no vote for a log whose last term is lower than the voter's", !is_granted, &sent);
    let rule = "refusing a vote does not restart the election timer (Figure 2)";
    expect_value(rule, "timer fires in", before, election_timer(&member));

    let sent = member.receive(NodeId(2), request_vote(Term(5), at(2, 2)));
    let rule = "a member can vote again in a later term, for a candidate with an up-to-date log";
    expect_value(rule, "granted:", Some(true), vote_in(&sent).map(|reply| reply.granted));
    expect_timer_is_restarted("granting a vote restarts the election timer (Figure 2)", &member);
}

/// The leader of term 1 has just been elected when node 2 asks for its vote with a higher term and a newer
/// log. Leader stickiness makes it ignore every request except that of a leadership transfer.
#[test]
fn part_a_candidate_does_not_depose_a_new_leader() {
    let (mut leader, _) = elected(Voters(3), Pace::default());

    let sent = leader.receive(NodeId(2), request_vote(Term(9), at(8, 8)));
    let rule = "a member with a recent leader grants neither a vote nor a pre-vote (thesis §4.2.3)";
    expect_no_grant(rule, &sent);
    let request = |poll| Message::RequestVote { term: 9, last: at(8, 8), poll };
    expect_no_grant(rule, &leader.receive(NodeId(2), request(Poll::Pre)));
    expect(
        "a member with a recent leader does not adopt a candidate's term",
        "leader in term 1",
        &*role(&leader),
    );

    let sent = leader.receive(NodeId(2), request(Poll::Transfer));
    let rule = "a member votes in a leadership transfer even if it has a recent leader";
    expect_requests(rule, &sent, &vote(Term(9), Poll::Transfer), To(&[2]));
    let rival = Message::RequestVote { term: 9, last: at(8, 8), poll: Poll::Transfer };
    expect_no_grant(
        "a vote in a leadership transfer is the member's only vote of that term",
        &leader.receive(NodeId(1), rival),
    );

    // `has_recent_leader` is also true for a member that has just started, although it knows no leader.
    for poll in [Poll::Pre, Poll::Real] {
        let mut member = member(Voters(3));
        let rule = "a member that has just started ignores candidates, because `has_recent_leader` is true";
        expect_no_grant(rule, &member.receive(NodeId(2), request(poll)));
        expect(rule, "follower in term 0", &*role(&member));
    }
}
