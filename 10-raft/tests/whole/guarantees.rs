//! Tests of the service's guarantees: size limits, leases on keys, membership changes, and recovery from
//! wiped disks.

use crate::harness::*;
use raft::config::Config;
use simnet::test_kit::size;

use raft::member::Member;
use raft::message::{Appended, Ask, Change, Poll, Refusal, Reply};
use raft::node::{Node, Notice, Output};
use raft::rules::coverage_goal;
use raft::sessions::Serial;
use raft::setup::{self, storm_on_emptied_disks};
use raft::store::Store;
use raft::store::{Command, Lease, Op, Response};
use raft::{Pace, Timer};
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::{Campaign, DiskOutcome, NodeId, Solo, this_test};
use std::cell::Cell;
use std::rc::Rc;

/// Returns a leader with session 2 open, a batch limit of 1,000 bytes, and up-to-date followers.
fn leader_with_small_batches() -> TestMember {
    let mut leader = leader_with_a_write(Pace { bytes: 1_000, command: 5_000, ..Pace::default() });
    leader.receive(NodeId(2), Ack { term: 1, round: 0, index: 3 }.into());
    leader
}

/// Writes a value of `bytes` bytes, and returns the resulting AppendEntries to node 2.
fn write(leader: &mut TestMember, number: u64, bytes: usize) -> Vec<Batch> {
    batches_to(
        &ask(leader, Tag(number), put(Serial { session: 2, number }, "k", &"v".repeat(bytes))),
        NodeId(2),
    )
}

#[test]
fn batches_are_limited_in_bytes() {
    let mut leader = leader_with_small_batches();
    let sent: Vec<usize> = (2..40).map(|number| write(&mut leader, number, 300).len()).collect();
    expect_value("the window limits the messages in flight", "messages:", 4, sent.iter().sum());
    let sent = leader.receive(NodeId(2), Ack { term: 1, round: 0, index: 4 }.into());
    expect(
        "three entries of 300 bytes fit into a batch of 1,000 bytes",
        vec![Batch { prev: at(1, 7), entries: 3 }],
        batches_to(&sent, NodeId(2)),
    );
}

#[test]
fn oversized_entry_is_sent_alone() {
    let mut leader = leader_with_small_batches();
    expect(
        "an oversized entry is sent immediately",
        vec![Batch { prev: at(1, 3), entries: 1 }],
        write(&mut leader, 2, 4_500),
    );
    expect("an oversized entry fills the window", Vec::new(), write(&mut leader, 3, 10));
    let sent = leader.receive(NodeId(2), Ack { term: 1, round: 0, index: 4 }.into());
    expect(
        "the next entry is sent once the oversized one is acknowledged",
        vec![Batch { prev: at(1, 4), entries: 1 }],
        batches_to(&sent, NodeId(2)),
    );
}

#[test]
fn leader_does_not_resend_an_oversized_entry_with_each_heartbeat() {
    let mut leader = leader_with_a_write(Pace { bytes: 1_000, ..Pace::default() });
    write(&mut leader, 2, 4_500);
    // Node 2 has never replied, because the first messages to it were lost.
    let lost = RaftMessage::Appended { term: 1, round: 0, result: Appended::Lost(3) };
    expect(
        "the first probe contains the oversized entry",
        vec![Batch { prev: at(1, 3), entries: 1 }],
        batches_to(&leader.receive(NodeId(2), lost), NodeId(2)),
    );
    let (_, beat) = leader.fire_next_timer().expect("a leader has a heartbeat timer");
    expect(
        "the heartbeat omits the oversized entry",
        vec![Batch { prev: at(1, 3), entries: 0 }],
        batches_to(&beat, NodeId(2)),
    );
    let sent = leader.receive(NodeId(2), Ack { term: 1, round: 1, index: 3 }.into());
    expect(
        "the entry is resent once a reply shows that it was lost",
        vec![Batch { prev: at(1, 3), entries: 1 }],
        batches_to(&sent, NodeId(2)),
    );
}

#[test]
fn oversized_command_is_refused_with_the_limit() {
    let mut leader = leader_with_small_batches();
    let sent =
        replies_in(&ask(&mut leader, Tag(9), put(Serial { session: 2, number: 2 }, "k", &"v".repeat(5_000))));
    let states_limit =
        matches!(sent[..], [ClientReply { tag: 9, reply: Reply::TooLong { bytes: 5_001.., most: 5_000 } }]);
    expect_that("an oversized command is refused", "TooLong with a limit of 5000", states_limit, &sent);
    expect_value("a refused command is not appended", "last index", 3, status(&leader).last.index);
}

/// Requests a lease of 2 s on the key `lock` for `holder`, commits the command, and returns the response.
fn lease(leader: &mut TestMember, number: u64, holder: &str) -> Response {
    let lease = Some(Lease { holder: holder.to_string(), lasts_ms: 2_000 });
    let op = Op::Put { key: "lock".to_string(), value: holder.to_string(), lease };
    let serial = Serial { session: 2, number };
    ask(leader, Tag(number), Ask::Do { serial, command: Command::new(op) });
    let last = status(leader).last.index;
    match &replies_in(&leader.receive(NodeId(1), Ack { term: 1, round: 0, index: last }.into()))[..] {
        [ClientReply { reply: Reply::Done(response), .. }] => response.clone(),
        other => panic!("expected one response, got {other:?}"),
    }
}

/// Advances time by `beats` heartbeats of 30 ms, each of which a majority acknowledges.
fn advance(leader: &mut TestMember, beats: u32) {
    for _ in 0..beats {
        leader.fire_next_timer();
        let last = status(leader).last.index;
        leader.receive(NodeId(1), Ack { term: 1, round: 0, index: last }.into());
    }
}

#[test]
fn key_lease_expires_after_its_duration() {
    let mut leader = leader_with_a_write(Pace::default());
    // The store takes its time from commands, here from a leader whose clock was an hour ahead.
    let hour_ms = 3_600_000;
    let mut store = Store::default();
    use simnet::StateMachine;
    store
        .apply(Command { at_ms: hour_ms, ..Command::new(Op::Delete { key: "x".to_string(), holder: None }) });
    expect("the store's time is that of its latest command", Some(hour_ms), store.latest_ms());
    let response = lease(&mut leader, 2, "ann");
    expect_that(
        "a free key can be leased",
        "Written",
        matches!(response, Response::Written { .. }),
        &response,
    );
    advance(&mut leader, 60);
    let response = lease(&mut leader, 3, "bob");
    let is_refused = matches!(response, Response::Leased { for_ms: 150..=250, .. });
    expect_that("a lease of 2 s still holds after 1.8 s", "Leased for about 200 ms", is_refused, &response);
    advance(&mut leader, 7);
    let response = lease(&mut leader, 4, "bob");
    expect_that(
        "a lease of 2 s has expired after 2 s",
        "Written",
        matches!(response, Response::Written { .. }),
        &response,
    );
}

#[test]
fn idle_leader_state_does_not_grow() {
    let mut leader = leader_with_a_write(Pace::default());
    let size = |leader: &TestMember| format!("{:?}", leader.process()).len();
    advance(&mut leader, 100);
    let before = size(&leader);
    advance(&mut leader, 1_000);
    let after = size(&leader);
    let expected = format!("a debug representation of less than {before} + 100 bytes");
    expect_that("1,000 heartbeats only increase counters", &expected, after < before + 100, after);
}

/// Sends `request`, lets only node `alive` acknowledge heartbeats, and returns the reply.
fn change_with_one_follower(
    leader: &mut TestMember,
    request: Ask<Store>,
    alive: u32,
) -> Option<Reply<Store>> {
    let mut sent = ask(leader, Tag(9), request);
    let mut all_replies = Vec::new();
    for _ in 0..8 {
        let rounds = sent.iter().filter_map(|sent| match sent.message {
            RaftMessage::AppendEntries { round, .. } => Some(round),
            _ => None,
        });
        let round = rounds.max().unwrap_or_default();
        all_replies.extend(replies_in(&sent));
        let last = status(leader).last.index;
        all_replies
            .extend(replies_in(&leader.receive(NodeId(alive), Ack { term: 1, round, index: last }.into())));
        sent = leader.fire_next_timer().map(|(_, sent)| sent).unwrap_or_default();
    }
    all_replies.pop().map(|last| last.reply)
}

#[test]
fn change_that_leaves_no_reachable_majority_is_refused() {
    let mut leader = leader(Pace::default());
    let remove = |node| Ask::Change(Change::Remove(NodeId(node)));
    let silent = Reply::Refused(Refusal::Silent([NodeId(2)].into()));
    expect(
        "m2 cannot be removed while m3 is unreachable",
        Some(silent),
        change_with_one_follower(&mut leader, remove(1), 1),
    );
    expect(
        "the unreachable m3 can be removed",
        Some(Reply::Changed),
        change_with_one_follower(&mut leader, remove(2), 1),
    );
    expect_value("the removal has taken effect", "voters:", 2, status(&leader).config.voters.len());
}

#[test]
fn unreachable_learner_is_promoted_only_by_force() {
    let mut leader = leader(Pace::default());
    let learn = Ask::Change(Change::Learn(NodeId(5)));
    expect(
        "adding a learner needs no reachability check",
        Some(Reply::Changed),
        change_with_one_follower(&mut leader, learn, 1),
    );
    leader.receive(NodeId(5), Ack { term: 1, round: 0, index: 2 }.into());
    let promote = Change::Promote(NodeId(5));
    let silent = Reply::Refused(Refusal::Silent([NodeId(2), NodeId(5)].into()));
    expect(
        "a learner that has caught up but is unreachable is not promoted",
        Some(silent),
        change_with_one_follower(&mut leader, Ask::Change(promote), 1),
    );
    ask(&mut leader, Tag(3), Ask::ForceChange(promote));
    expect_value(
        "a forced promotion skips the check",
        "node 5 is a voter:",
        true,
        status(&leader).config.voters.contains(&NodeId(5)),
    );
}

/// Starts node 0 of three with an empty disk. It asks the others for data before it participates.
fn joining_member() -> (Solo<Node<Store>>, Vec<Sent<RaftMessage>>) {
    Solo::start(NodeId(0), || {
        let initial_config = Config::of((0..3).map(NodeId));
        Node::Member(Box::new(Member::new(initial_config, 3, Pace::default()).asking_first()))
    })
}

/// Returns the tag of the last `Inquiry` (the question whether other nodes have data) in `sent`.
fn tag(sent: &[Sent<RaftMessage>]) -> u64 {
    let mut tags = sent.iter().filter_map(|sent| match sent.message {
        RaftMessage::Inquiry { tag } => Some(tag),
        _ => None,
    });
    tags.next_back().expect("a member with an empty disk sends inquiries")
}

fn reply_to_inquiry(member: &mut Solo<Node<Store>>, from: u32, tag: u64, has_data: bool) {
    member.receive(NodeId(from), RaftMessage::Standing { tag, has_data });
}

#[test]
fn new_cluster_starts_when_no_member_has_data() {
    let (mut member, sent) = joining_member();
    reply_to_inquiry(&mut member, 1, tag(&sent), false);
    expect(
        "a member does not vote while an initial member has not replied",
        None,
        vote_in(&member.receive(NodeId(1), request_vote(Term(1), START))),
    );
    reply_to_inquiry(&mut member, 2, tag(&sent), false);
    while member.timers().any(|(timer, _)| *timer == Timer::Heartbeat) {
        member.fire_next_timer();
    }
    member.fire_next_timer();
    let vote = member.receive(NodeId(1), request_vote(Term(1), START));
    expect("a member votes once all have reported empty disks", granted(Term(1)), vote_in(&vote));
    let sent = member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_value("a member of a new cluster sends no inquiry after a restart", "messages:", 0, sent.len());
}

#[test]
fn unresponsive_initial_member_only_delays_a_new_cluster() {
    let (mut member, sent) = joining_member();
    reply_to_inquiry(&mut member, 1, tag(&sent), false);
    for _ in 0..200 {
        member.fire_next_timer();
    }
    let polls = |sent: &[Sent<RaftMessage>]| {
        sent.iter().any(|sent| matches!(sent.message, RaftMessage::RequestVote { poll: Poll::Pre, .. }))
    };
    let runs_for_election = (0..3).any(|_| member.fire_next_timer().is_some_and(|(_, sent)| polls(&sent)));
    expect_value(
        "a majority eventually starts without the third member",
        "sends PreVote:",
        true,
        runs_for_election,
    );
}

#[test]
fn rejoining_member_starts_no_new_cluster_after_a_crash() {
    let (mut member, sent) = joining_member();
    reply_to_inquiry(&mut member, 1, tag(&sent), true);
    let sent = member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_value("a member that knows of existing data sends no more inquiries", "messages:", 0, sent.len());
    let notices = vec![Output::Noticed(Notice::Returns); 2];
    expect("each start reports why the member is waiting", notices, member.take_outputs());
    for _ in 0..200 {
        member.fire_next_timer();
    }
    let sent = member.receive(NodeId(1), request_vote(Term(1), START));
    expect("a rejoining member does not vote, however long it waits", None, vote_in(&sent));
    let sent = member.receive(NodeId(1), Append { term: 3, prev: START, entries: &[1], commit: 0 }.into());
    let renews = sent.iter().any(|sent| matches!(sent.message, RaftMessage::Renew { .. }));
    expect_value("a rejoining member asks the leader to readmit it", "sends Renew:", true, renews);
}

#[test]
fn readmitted_member_votes_only_for_logs_with_the_readmission_entry() {
    let (mut member, sent) = joining_member();
    reply_to_inquiry(&mut member, 1, tag(&sent), true);
    for last in [START, at(9, 99)] {
        let sent = member.receive(NodeId(1), request_vote(Term(9), last));
        expect("a member that has lost its disk does not vote before it is readmitted", None, vote_in(&sent));
    }
    let sent = member.receive(NodeId(2), Append { term: 3, prev: START, entries: &[1], commit: 0 }.into());
    expect("a member acknowledges no entries before it is readmitted", None, appended(&sent));
    let renew = sent.iter().find_map(|sent| match sent.message {
        RaftMessage::Renew { tag } => Some(tag),
        _ => None,
    });
    let renew = renew.expect("the member asks the leader to readmit it");
    member.receive(NodeId(2), RaftMessage::Renewed { tag: renew + 1, at: at(3, 1) });
    let sent = member.receive(NodeId(2), Append { term: 3, prev: START, entries: &[1], commit: 0 }.into());
    expect("a readmission for another incarnation is ignored", None, appended(&sent));
    member.receive(NodeId(2), RaftMessage::Renewed { tag: renew, at: at(3, 7) });
    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    member.fire_next_timer();
    let sent = member.receive(NodeId(1), request_vote(Term(5), at(3, 6)));
    expect("a log without the readmission entry gets no vote, even after a crash", None, vote_in(&sent));
    let sent = member.receive(NodeId(1), request_vote(Term(5), at(3, 7)));
    expect("a log with the readmission entry gets the vote", granted(Term(5)), vote_in(&sent));
    let sent =
        member.receive(NodeId(1), Append { term: 5, prev: START, entries: &[1, 1, 3], commit: 0 }.into());
    expect("a readmitted member accepts entries", Some(Appended::Matches(3)), appended(&sent));
}

#[test]
fn leader_readmits_a_member_after_committing_a_new_entry() {
    let mut leader = leader(Pace::default());
    let sent = leader.receive(NodeId(2), RaftMessage::Renew { tag: 5 });
    expect(
        "the leader first replicates a new entry",
        vec![Batch { prev: at(1, 1), entries: 1 }],
        batches_to(&sent, NodeId(1)),
    );
    let again = leader.receive(NodeId(2), RaftMessage::Renew { tag: 5 });
    expect("a duplicate request appends no second entry", vec![], batches_to(&again, NodeId(1)));
    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 2 }.into());
    let renewed = sent.iter().any(|sent| sent.message == RaftMessage::Renewed { tag: 5, at: at(1, 2) });
    expect_value("the member is readmitted once the entry is committed", "sends Renewed:", true, renewed);
}

#[test]
fn force_new_cluster_takes_effect_once() {
    let make = || {
        let initial_config = Config::of((0..3).map(NodeId));
        Node::Member(Box::new(Member::<Store>::new(initial_config, 3, Pace::default()).alone_from_now_on()))
    };
    let (mut member, _) = Solo::start(NodeId(0), make);
    let term = |member: &Solo<Node<Store>>| match member.process() {
        Node::Member(member) => member.status().term,
        Node::Client(_) => panic!("the node under test is a member"),
    };
    expect_value("forcing a new cluster starts a new term", "term", 1, term(&member));
    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_value("a restart with the same flag starts no new term", "term", 1, term(&member));
    let is_reported = member.take_outputs().contains(&Output::Noticed(Notice::AlreadyAlone));
    expect("and its operator is is_reported", true, is_reported);
}

/// A member, a switch for its `--force-new-cluster` flag, and the messages that it sent at its first start.
type Forced = (Solo<Node<Store>>, Rc<Cell<bool>>, Vec<Sent<RaftMessage>>);

/// Starts a member with an empty disk. At each start, it has `--force-new-cluster` if the returned switch is
/// on.
fn forced() -> Forced {
    let switch = Rc::new(Cell::new(true));
    let is_on = switch.clone();
    let (member, sent) = Solo::start(NodeId(0), move || {
        let member = Member::new(Config::of((0..3).map(NodeId)), 3, Pace::default()).asking_first();
        Node::Member(Box::new(if is_on.get() { member.alone_from_now_on() } else { member }))
    });
    (member, switch, sent)
}

fn voters(member: &Solo<Node<Store>>) -> usize {
    match member.process() {
        Node::Member(member) => member.status().config.voters.len(),
        Node::Client(_) => panic!("the node under test is a member"),
    }
}

/// Takes the member through rejoining: it learns that others have data, is readmitted, and receives an entry.
fn rejoin(member: &mut Solo<Node<Store>>, tag: u64) {
    reply_to_inquiry(member, 1, tag, true);
    member.receive(NodeId(2), RaftMessage::Renewed { tag, at: at(3, 1) });
    let sent = member.receive(NodeId(2), Append { term: 3, prev: START, entries: &[3], commit: 1 }.into());
    expect("a readmitted member accepts entries", Some(Appended::Matches(1)), appended(&sent));
}

#[test]
fn force_new_cluster_is_ignored_on_an_empty_disk() {
    let (mut member, _, sent) = forced();
    expect_value("a member without a log keeps its configuration", "voters:", 3, voters(&member));
    let is_reported = member.take_outputs().contains(&Output::Noticed(Notice::NothingToBeginWith));
    expect_value("the ignored flag is reported", "notice sent:", true, is_reported);
    rejoin(&mut member, tag(&sent));
    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_value(
        "the flag is still ignored at the next start, although there is a log",
        "voters:",
        3,
        voters(&member),
    );
}

#[test]
fn force_new_cluster_works_again_after_a_start_without_it() {
    let (mut member, switch, sent) = forced();
    rejoin(&mut member, tag(&sent));
    switch.set(false);
    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    switch.set(true);
    member.crash_and_restart(DiskOutcome::LoseUnsynced);
    expect_value("the member becomes the only voter", "voters:", 1, voters(&member));
}

#[test]
fn wiping_the_disks_of_a_minority_loses_no_data() {
    let campaign = Campaign::new(this_test!())
        .seeds(size(120, 600))
        .reaching(&[
            coverage_goal::EMPTIED,
            coverage_goal::RENEWED,
            coverage_goal::RESTARTED,
            coverage_goal::SNAPSHOT,
        ])
        .firing(&["disk_wiped", "crash", "partition"]);
    setup::run(&campaign, &storm_on_emptied_disks);
}
