//! A harness that runs one member, node 0, in isolation. The test plays the other members and a client.
#![allow(dead_code, reason = "each test file uses only some of the helpers")]

use raft::config::Config;
use raft::log::{Entry, Payload, Position};
use raft::member::{Member, Pace};
use raft::message::{Appended, Ask, Message, Poll, Reply, Status};
use raft::node::View;
use raft::sessions::Serial;
use raft::store::{Command, Op, Response, Store};
use raft::{Node, Timer};
use simnet::rule::{expect, expect_that};
use simnet::solo::Sent;
use simnet::{DiskOutcome, NodeId, Observe, Solo};
use std::fmt::{Debug, Display};
use std::time::Duration;

pub type RaftMessage = Message<Store>;

/// The member under test. Messages that it sends to itself as leader are delivered immediately. When it is a
/// follower, a test may also use node 0 as its leader.
pub struct TestMember(Solo<Node<Store>>);

/// Returns whether this module is compiled for the tests of one of `parts`. Part A runs without replication,
/// and Parts A and B run without `save_vote`.
fn is_compiled_for(parts: &[&str]) -> bool {
    // The grader compiles all test files as modules of one binary, so look at the whole module path.
    parts.iter().any(|part| module_path!().split("::").any(|module| module.starts_with(part)))
}

impl TestMember {
    pub fn receive(&mut self, from: NodeId, message: RaftMessage) -> Vec<Sent<RaftMessage>> {
        let sent = self.0.receive(from, message);
        self.deliver_own_messages(sent)
    }

    /// Advances time to the next timer, fires it, and returns the messages that were sent.
    pub fn fire_next_timer(&mut self) -> Option<(Timer, Vec<Sent<RaftMessage>>)> {
        let (timer, sent) = self.0.fire_next_timer()?;
        Some((timer, self.deliver_own_messages(sent)))
    }

    /// Advances time without firing a timer.
    pub fn advance(&mut self, length: Duration) {
        self.0.advance(length);
    }

    pub fn crash_and_restart(&mut self, outcome: DiskOutcome) -> Vec<Sent<RaftMessage>> {
        let sent = self.0.crash_and_restart(outcome);
        self.deliver_own_messages(sent)
    }

    pub fn process(&self) -> &Node<Store> {
        self.0.process()
    }

    pub fn timers(&self) -> impl Iterator<Item = (&Timer, Duration)> {
        self.0.timers()
    }

    fn deliver_own_messages(&mut self, mut sent: Vec<Sent<RaftMessage>>) -> Vec<Sent<RaftMessage>> {
        while leads(self)
            && let Some(index) = sent.iter().position(|sent| sent.to == ME)
        {
            let own = sent.remove(index);
            if !is_compiled_for(&["part_a"]) {
                sent.extend(self.0.receive(ME, own.message));
            }
        }
        sent
    }
}

const ME: NodeId = NodeId(0);

/// The id of the client that the test plays.
pub const CLIENT: NodeId = NodeId(20);

/// The default minimum election timeout.
pub const ELECTION: Duration = Duration::from_millis(150);

/// The length of a member's address list: it knows the nodes 0 to 8.
pub const KNOWN_NODES: u32 = 9;

/// The position before the first entry, at which an empty log ends.
pub const START: Position = Position { term: 0, index: 0 };

/// The number of voters in a cluster, whose ids start at 0.
pub struct Voters(pub u32);

/// The ids of a configuration's learners.
pub struct Learners<'a>(pub &'a [u32]);

/// The term of a message or an election.
pub struct Term(pub u64);

/// The number by which a client matches a reply to its request.
pub struct Tag(pub u64);

/// Starts node 0 of a cluster with `voters` voters.
pub fn member(Voters(voters): Voters) -> TestMember {
    member_with(Voters(voters), Pace::default())
}

pub fn member_with(Voters(voters): Voters, pace: Pace) -> TestMember {
    member_of(Config::of((0..voters).map(NodeId)), pace)
}

/// Starts node 0 with the initial configuration `config`, which need not include it.
pub fn member_of(config: Config, pace: Pace) -> TestMember {
    let (member, sent) = Solo::start(ME, move || {
        let member = Member::new(config.clone(), KNOWN_NODES, pace);
        Node::Member(Box::new(if is_compiled_for(&["part_a", "part_b"]) {
            member.volatile()
        } else {
            member
        }))
    });
    expect("a member must not send messages when it starts", vec![], sent);
    TestMember(member)
}

/// Starts a member and fires its election timer, so that it is a pre-candidate without a recent leader.
pub fn pre_candidate(Voters(voters): Voters) -> TestMember {
    let mut member = member(Voters(voters));
    time_out(&mut member);
    member
}

/// Fires the election timer, and returns the messages that were sent.
pub fn time_out(member: &mut TestMember) -> Vec<Sent<RaftMessage>> {
    let (timer, sent) =
        member.fire_next_timer().expect("a follower or candidate must have its election timer set");
    expect("the next timer must be the election timer", Timer::Election, timer);
    sent
}

/// Returns the time until the election timer fires, if it is set.
pub fn election_timer(member: &TestMember) -> Option<Duration> {
    member.timers().find(|(timer, _)| **timer == Timer::Election).map(|(_, wait)| wait)
}

/// Elects a member in term 1. Returns it, with its no-op entry uncommitted, and the messages that it sent on
/// becoming leader.
pub fn elected(Voters(voters): Voters, pace: Pace) -> (TestMember, Vec<Sent<RaftMessage>>) {
    let mut member = member_with(Voters(voters), pace);
    let sent = elect(&mut member, Voters(voters), Term(1));
    (member, sent)
}

/// Makes one of `voters` voters win the election of `term`, which is its next term. Returns the messages that
/// it sent on becoming leader.
pub fn elect(member: &mut TestMember, Voters(voters): Voters, Term(term): Term) -> Vec<Sent<RaftMessage>> {
    let mut sent = time_out(member);
    for poll in [Poll::Pre, Poll::Real] {
        for voter in 1..=voters / 2 {
            sent = member.receive(NodeId(voter), vote(Term(term), poll));
        }
    }
    let rule = "a candidate with a majority of the votes becomes leader (§5.2)";
    expect(rule, format!("leader in term {term}"), role(member));
    sent
}

/// Elects a member in `term` after it has received entries with these `terms` from the previous leader.
/// Returns it and the messages that it sent on becoming leader.
pub fn successor(
    Voters(voters): Voters,
    terms: &[u64],
    Term(term): Term,
) -> (TestMember, Vec<Sent<RaftMessage>>) {
    let mut member = member(Voters(voters));
    member.receive(
        NodeId(voters - 1),
        Append { term: term - 1, prev: START, entries: terms, commit: 0 }.into(),
    );
    let sent = elect(&mut member, Voters(voters), Term(term));
    (member, sent)
}

/// Returns the leader of term 1 in a cluster of three, with its no-op entry committed.
pub fn leader(pace: Pace) -> TestMember {
    let (mut leader, _) = elected(Voters(3), pace);
    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 1 }.into());
    expect_commit("the no-op entry is committed once a majority has it", 1, &leader);
    leader
}

pub fn status(member: &TestMember) -> Status {
    match member.process() {
        Node::Member(member) => member.status(),
        Node::Client(_) => panic!("the node under test is a member"),
    }
}

/// Returns the member's replicated store.
pub fn store(member: &TestMember) -> Store {
    member.process().member().expect("the node under test is a member").service().clone()
}

/// Describes the member's role and term, as in "follower in term 2".
pub fn role(member: &TestMember) -> String {
    match member.process().view() {
        View::Member { role, term, .. } => format!("{role} in term {term}"),
        View::Client { .. } => panic!("the node under test is a member"),
    }
}

pub fn leads(member: &TestMember) -> bool {
    matches!(member.process(), Node::Member(member) if member.leads())
}

/// Like `expect`, but prints `label` before the expected and the actual value.
#[track_caller]
pub fn expect_value<T: Debug + PartialEq>(rule: impl Display, label: &str, expected: T, got: T) {
    expect_that(rule, &format!("{label} {expected:?}"), expected == got, format_args!("{label} {got:?}"));
}

/// Checks the member's commit index.
#[track_caller]
pub fn expect_commit(rule: impl Display, expected: u64, member: &TestMember) {
    expect_value(rule, "commit index", expected, status(member).commit);
}

/// Checks the position of the member's last log entry.
#[track_caller]
pub fn expect_last(rule: impl Display, expected: Position, member: &TestMember) {
    expect_value(rule, "last entry at", expected, status(member).last);
}

/// Checks whether the member is the leader, and prints its role if the check fails.
#[track_caller]
pub fn expect_leader(rule: impl Display, expected: bool, member: &TestMember) {
    let role_text = if expected { "leader" } else { "any role but leader" };
    expect_that(rule, role_text, leads(member) == expected, format_args!("{}", role(member)));
}

pub fn at(term: u64, index: u64) -> Position {
    Position { term, index }
}

pub fn vote(Term(term): Term, poll: Poll) -> RaftMessage {
    Message::Vote { term, poll, granted: true }
}

pub fn request_vote(Term(term): Term, last: Position) -> RaftMessage {
    Message::RequestVote { term, last, poll: Poll::Real }
}

/// The contents of a `Vote` message.
#[derive(Debug, PartialEq)]
pub struct VoteReply {
    pub term: u64,
    pub granted: bool,
}

pub fn granted(Term(term): Term) -> Option<VoteReply> {
    Some(VoteReply { term, granted: true })
}

pub fn refused(Term(term): Term) -> Option<VoteReply> {
    Some(VoteReply { term, granted: false })
}

/// Returns the first `Vote` in `sent`, if there is one.
pub fn vote_in(sent: &[Sent<RaftMessage>]) -> Option<VoteReply> {
    sent.iter().find_map(|sent| match sent.message {
        Message::Vote { term, granted, .. } => Some(VoteReply { term, granted }),
        _ => None,
    })
}

/// An AppendEntries from the leader of `term`, with no-op entries.
pub struct Append<'a> {
    pub term: u64,
    pub prev: Position,
    /// The term of each entry.
    pub entries: &'a [u64],
    pub commit: u64,
}

impl From<Append<'_>> for RaftMessage {
    fn from(Append { term, prev, entries, commit }: Append<'_>) -> Self {
        let entries = entries.iter().map(|term| Entry { term: *term, payload: Payload::Noop }).collect();
        Message::AppendEntries { term, round: 0, prev, entries, commit }
    }
}

/// An AppendEntries from the leader of `term`, with one entry of that term for each of `payloads`.
pub struct AppendPayloads {
    pub term: u64,
    pub prev: Position,
    pub payloads: Vec<Payload<Store>>,
    pub commit: u64,
}

impl From<AppendPayloads> for RaftMessage {
    fn from(AppendPayloads { term, prev, payloads, commit }: AppendPayloads) -> Self {
        let entries = payloads.into_iter().map(|payload| Entry { term, payload }).collect();
        Message::AppendEntries { term, round: 0, prev, entries, commit }
    }
}

pub fn config(voters: &[u32], Learners(learners): Learners<'_>) -> Config {
    let nodes = |nodes: &[u32]| nodes.iter().copied().map(NodeId).collect();
    Config { voters: nodes(voters), learners: nodes(learners) }
}

/// The ids of the nodes that must receive a message.
pub struct To<'a>(pub &'a [u32]);

/// Checks that `sent` has `request` for each of `voters`. Other messages and their order do not matter.
#[track_caller]
pub fn expect_requests(rule: &str, sent: &[Sent<RaftMessage>], request: &RaftMessage, To(voters): To<'_>) {
    let holds = voters.iter().all(|to| sent.iter().any(|sent| sent.to.0 == *to && sent.message == *request));
    expect_that(rule, &format!("{request:?} to each of the nodes {voters:?}"), holds, sent);
}

/// Checks that `sent` grants no vote. A refusal is as good as no reply.
#[track_caller]
pub fn expect_no_grant(rule: &str, sent: &[Sent<RaftMessage>]) {
    let grants = sent.iter().any(|sent| matches!(sent.message, Message::Vote { granted: true, .. }));
    expect_that(rule, "no Vote with `granted: true`", !grants, sent);
}

/// Checks that all writes were synced before the messages were sent.
#[track_caller]
pub fn expect_durable(rule: &str, sent: &[Sent<RaftMessage>]) {
    expect_that(rule, "every message has `durable: true`", sent.iter().all(|sent| sent.durable), sent);
}

/// A follower's reply that its log matches the leader's up to `index`.
pub struct Ack {
    pub term: u64,
    /// The heartbeat round that the reply confirms. It matters only in Part D.
    pub round: u64,
    pub index: u64,
}

impl From<Ack> for RaftMessage {
    fn from(Ack { term, round, index }: Ack) -> Self {
        Message::Appended { term, round, result: Appended::Matches(index) }
    }
}

/// Returns the result of the first `Appended` in `sent`, if there is one.
pub fn appended(sent: &[Sent<RaftMessage>]) -> Option<Appended> {
    sent.iter().find_map(|sent| match sent.message {
        Message::Appended { result, .. } => Some(result),
        _ => None,
    })
}

/// A summary of an AppendEntries: the position before its first entry (`prev`), and its number of entries.
#[derive(Debug, PartialEq)]
pub struct Batch {
    pub prev: Position,
    pub entries: usize,
}

/// Returns the AppendEntries messages in `sent` that are addressed to node `to`.
pub fn batches_to(sent: &[Sent<RaftMessage>], to: NodeId) -> Vec<Batch> {
    let batches = sent.iter().filter(|sent| sent.to == to).filter_map(|sent| match &sent.message {
        Message::AppendEntries { prev, entries, .. } => Some(Batch { prev: *prev, entries: entries.len() }),
        _ => None,
    });
    batches.collect()
}

/// Delivers a client's request to the member.
pub fn ask(member: &mut TestMember, Tag(tag): Tag, ask: Ask<Store>) -> Vec<Sent<RaftMessage>> {
    member.receive(CLIENT, Message::Request { tag, ask })
}

/// A reply to the client's request with this tag.
#[derive(Debug, PartialEq)]
pub struct ClientReply {
    pub tag: u64,
    pub reply: Reply<Store>,
}

pub fn reply(Tag(tag): Tag, reply: Reply<Store>) -> ClientReply {
    ClientReply { tag, reply }
}

/// Returns the replies in `sent` that are addressed to the client.
pub fn replies_in(sent: &[Sent<RaftMessage>]) -> Vec<ClientReply> {
    let replies = sent.iter().filter(|sent| sent.to == CLIENT).map(|sent| match &sent.message {
        Message::Reply { tag, reply } => ClientReply { tag: *tag, reply: reply.clone() },
        other => panic!("a client must receive only replies, but was sent {other:?}"),
    });
    replies.collect()
}

pub fn put(serial: Serial, key: &str, value: &str) -> Ask<Store> {
    let op = Op::Put { key: key.to_string(), value: value.to_string(), lease: None };
    Ask::Do { serial, command: Command::new(op) }
}

pub fn get(key: &str) -> Ask<Store> {
    let op = Op::Get { key: key.to_string() };
    Ask::Do { serial: Serial { session: 0, number: 0 }, command: Command::new(op) }
}

/// Returns a leader that has committed three entries: its no-op, the opening of client session 2, and that
/// session's first write.
pub fn leader_with_a_write(pace: Pace) -> TestMember {
    let mut leader = leader(pace);
    ask(&mut leader, Tag(1), Ask::Open);
    leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 2 }.into());
    ask(&mut leader, Tag(2), put(Serial { session: 2, number: 1 }, "color", "red"));
    let sent = leader.receive(NodeId(1), Ack { term: 1, round: 0, index: 3 }.into());
    let written = Reply::Done(Response::Written { version: 1, token: 0 });
    expect(
        "a write is executed once a majority has its entry",
        vec![reply(Tag(2), written)],
        replies_in(&sent),
    );
    leader
}
