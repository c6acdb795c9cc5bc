//! Part B: when an entry is committed, and what clients hear of it.

mod alone;

use alone::*;
use raft::Pace;
use raft::config::Config;
use raft::message::{Ask, Message, Reply};
use raft::store::Response;
use simnet::NodeId;
use simnet::rule::expect;

#[test]
fn part_b_service_is_given() {
    use raft::store::{Command, Expected, Item, Op, Response, Store};
    use simnet::StateMachine;
    let mut store = Store::default();
    let cas = |expected, value: &str| {
        Command::new(Op::Cas { key: "k".to_string(), expected, value: value.to_string(), lease: None })
    };
    expect(
        "an absent key is written",
        Response::Written { version: 1, token: 0 },
        store.apply(cas(Expected::Absent, "a")),
    );
    let item = Item { value: "a".to_string(), version: 1, token: 0, lease: None };
    expect("and not again", Response::Differs(Some(item)), store.apply(cas(Expected::Absent, "b")));
}

#[test]
fn part_b_majority_decides_how_far_the_log_is_safe() {
    for (reached, safe) in
        [(vec![5], 5), (vec![5, 3], 3), (vec![5, 3, 4], 4), (vec![5, 0, 4, 4], 4), (vec![9, 1, 2, 3, 8], 3)]
    {
        let config = Config::of((0..reached.len() as u32).map(NodeId));
        let rule = format!("the voters have {reached:?}: a majority has all up to");
        expect(rule, safe, config.reached_by_majority(|voter| reached[voter.index()]));
    }
}

#[test]
fn part_b_client_is_answered_when_a_majority_has_its_command() {
    let mut leader = leader(raft::Pace::default());
    expect("not before the others have it", vec![], told(&ask(&mut leader, 7, Ask::Open)));
    let sent = leader.receive(NodeId(2), has(1, 0, 2));
    expect("two of three have it", vec![(7, Reply::Opened { session: 2 })], told(&sent));
}

/// The paper's Figure 8: the entry of term 2 is on a majority, and a leader of term 3 may still replace it.
#[test]
fn part_b_entry_of_an_earlier_term_is_not_committed_by_counting() {
    let (mut leader, _) = successor(5, &[1, 2], 3);
    expect("its own entry is the third", at(3, 3), status(&leader).last);
    leader.receive(NodeId(1), has(3, 0, 2));
    leader.receive(NodeId(2), has(3, 0, 2));
    expect(
        "three of five have the entry of term 2: that does not commit it (§5.4.2)",
        0,
        status(&leader).commit,
    );
    leader.receive(NodeId(1), has(3, 0, 3));
    leader.receive(NodeId(2), has(3, 0, 3));
    expect("the entry of term 3 commits all before it", 3, status(&leader).commit);
}

#[test]
fn part_b_follower_commits_only_what_the_leader_has_confirmed() {
    let mut member = member(3);
    member.receive(NodeId(1), entries(1, at(0, 0), &[1, 1, 1], 0));
    // The second and third entry may be another leader's: this heartbeat only says that the first fits.
    member.receive(NodeId(2), entries(2, at(1, 1), &[], 3));
    expect("the leader's commit index is 3, its message reaches up to 1 (§5.3)", 1, status(&member).commit);
}

#[test]
fn part_b_clients_are_sent_to_the_leader() {
    let mut member = member(3);
    let sent = ask(&mut member, 1, Ask::Open);
    expect("nobody leads yet", vec![(1, Reply::NotLeader { leader: None })], told(&sent));
    member.receive(NodeId(2), entries(1, at(0, 0), &[], 0));
    let sent = ask(&mut member, 2, Ask::Open);
    expect("the leader is known", vec![(2, Reply::NotLeader { leader: Some(NodeId(2)) })], told(&sent));
}

#[test]
fn part_b_deposed_leader_sends_its_clients_on() {
    let mut leader = leader(raft::Pace::default());
    ask(&mut leader, 7, Ask::Open);
    let sent = leader.receive(NodeId(2), entries(4, at(1, 1), &[4], 0));
    expect(
        "its entry may still be committed, so it does not say that it failed",
        vec![(7, Reply::NotLeader { leader: None })],
        told(&sent),
    );
    let refused = leader.receive(NodeId(2), Message::TimeoutNow { term: 3 });
    expect("a leader of the past can hand over nothing", 0, refused.len());
}

#[test]
fn part_b_log_that_lacks_entries_gets_no_vote() {
    let mut member = member(3);
    member.receive(NodeId(1), entries(2, at(0, 0), &[1, 2], 0));
    time_out(&mut member);
    for (last, granted) in [(at(1, 7), false), (at(2, 1), false), (at(2, 2), true)] {
        let term = 10 * last.term + last.index;
        let sent = member.receive(NodeId(2), asks_for_vote(term, last));
        expect(
            format!("own log ends at 2 of term 2, the candidate's at {} of term {}", last.index, last.term),
            Some((term, granted)),
            voted(&sent),
        );
    }
}

#[test]
fn part_b_member_that_hears_the_leader_elects_no_other() {
    let mut member = member(3);
    member.receive(NodeId(1), entries(1, at(0, 0), &[1], 0));
    let sent = member.receive(NodeId(2), asks_for_vote(9, at(8, 8)));
    expect("a candidate that has lost the leader disturbs nobody (thesis §4.2.3)", None, voted(&sent));
    expect("its term does not count either", 1, status(&member).term);
}

#[test]
fn part_b_command_that_comes_twice_is_carried_out_once() {
    let mut leader = with_a_write(Pace::default());
    ask(&mut leader, 3, put(2, 1, "color", "red"));
    let sent = leader.receive(NodeId(1), has(1, 0, 4));
    expect(
        "its first response comes again",
        vec![(3, Reply::Done(Response::Written { version: 1, token: 0 }))],
        told(&sent),
    );
    ask(&mut leader, 4, put(2, 5, "color", "blue"));
    ask(&mut leader, 5, put(2, 1, "color", "red"));
    let sent = leader.receive(NodeId(1), has(1, 0, 6));
    expect(
        "a command that its client has given up changes nothing",
        vec![(4, Reply::Done(Response::Written { version: 2, token: 0 }))],
        told(&sent),
    );
    ask(&mut leader, 6, put(99, 1, "color", "green"));
    let sent = leader.receive(NodeId(1), has(1, 0, 7));
    expect("without a session nobody knows whether a command is new", vec![(6, Reply::Expired)], told(&sent));
}
