//! The invariants (the paper's Figure 3, and others) and the monitor that checks them. Provided code.
//!
//! The monitor checks messages when they are sent, because a vote or an acknowledgment binds its sender even
//! after a crash.

mod persistence;

use crate::client::Task;
use crate::log::{Entry, Payload, Position};
use crate::member::Member;
use crate::message::{Appended, Ask, Change, Message, Poll, Reply};
use crate::node::{Node, Output};
use crate::reads::Reading;
use crate::store::{Command, Expected, Op, Response, Store};
use persistence::Persistence;
use simnet::lab::{Call, history_of};
use simnet::linearizability::{self, Specification};
use simnet::sim::TimedOutput;
use simnet::{
    Coverage, Judgement, Monitor, MonitorEvent, NodeId, Nodes, StateMachine, Time, TraceHash, Violation,
};
use std::hash::{Hash, Hasher};

/// Election Safety (paper §5.2).
pub const ONE_LEADER: &str = "(1) Election Safety: a term has at most one leader";
/// Log Matching (paper §5.3).
pub const MATCHING: &str =
    "(2) Log Matching: logs that have an entry with the same index and term are identical up to that entry";
/// Leader Completeness (paper §5.4).
pub const COMPLETE: &str = "(3) Leader Completeness: a leader has all committed entries";
/// State Machine Safety (paper §5.4.3).
pub const SAME_ORDER: &str = "(4) State Machine Safety: all members apply the same entries in the same order";
/// One vote per term, on which Election Safety depends.
pub const ONE_VOTE: &str =
    "(5) One vote per term: a member votes for at most one candidate in a term, even if it crashes";
/// Linearizability of the clients' history.
pub const LINEARIZABLE: &str =
    "(6) Linearizability: each command takes effect exactly once, between its request and its reply";
/// The liveness invariant for requests: clients eventually get their replies.
pub const GOAL: &str = "(7) Progress: once faults stop and a majority is running, every request is answered";

/// The safety of lease reads (thesis §6.4.1).
pub const LEASED: &str =
    "(8) Lease safety: while a leader serves reads from its lease, no later leader exists";
/// The liveness invariant for elections: the cluster soon has a leader again.
pub const LED: &str =
    "(9) Timely election: once faults stop, a leader is elected within 10 election timeouts";
/// The liveness invariant for log repair: lagging and conflicting logs eventually match the leader's.
pub const EQUAL: &str =
    "(10) Convergence: once every request is answered, the members' logs become identical";
/// Persistence (paper Figure 2). The monitor checks it without waiting for a crash, and only in the simulation.
pub const DURABLE: &str = "(11) Persistence: a member syncs its term, its vote and its entries before it sends a message that relies on them";

/// The coverage goals that the monitor recognizes. A campaign fails if its seeds never reach a goal that it
/// requires.
pub mod coverage_goal {
    /// Two candidates request votes in the same term, which can lead to a split vote.
    pub const RIVALS: &str = "two candidates run in the same term";
    /// A follower truncates its log because it conflicts with the leader's.
    pub const REPLACED: &str = "a follower's entries are overwritten";
    /// A candidate's log is at least as long as the voter's, but ends in an earlier term.
    pub const LONGER: &str = "a candidate's log is long enough but ends in an earlier term";
    /// A later leader overwrites an uncommitted entry that a majority has stored, as in the paper's Figure 8
    /// (d).
    pub const FIGURE_8: &str = "an entry that is on a majority is overwritten";
    /// An entry is committed by a leader of a later term.
    pub const INHERITED: &str = "an entry of an earlier term is committed";
    /// A lagging follower receives the last chunk of a snapshot.
    pub const SNAPSHOT: &str = "a follower receives a snapshot";
    /// The follower's log has an entry of a different term at the snapshot's last index.
    pub const ELSEWHERE: &str = "a snapshot conflicts with the follower's log";
    /// A client's command is committed twice.
    pub const TWICE: &str = "a command is in the log twice";
    /// A member restarts and recovers a nonempty log.
    pub const RESTARTED: &str = "a member restarts with its log";
    /// A member restarts after its disk was wiped.
    pub const EMPTIED: &str = "a member restarts with an empty disk";
    /// The leader readmits a member whose disk was wiped.
    pub const RENEWED: &str = "a member is readmitted after losing its disk";
    /// A configuration entry is committed.
    pub const MEMBERS: &str = "a membership change is committed";
    /// A new leader has to complete a membership change that its predecessor may not have committed.
    pub const CHANGE_INHERITED: &str = "a leader is elected with a configuration that is not committed";
    /// A member returns to an earlier configuration.
    pub const CHANGE_UNDONE: &str = "a configuration entry is overwritten";
    /// A follower learns of a membership change only from a snapshot.
    pub const CHANGE_IN_SNAPSHOT: &str = "a snapshot has a configuration that the follower lacks";
    /// A member wins an election with a configuration whose entry is no longer in its log.
    pub const CHANGE_COMPACTED: &str = "a leader is elected with a configuration from its snapshot";
    /// A member receives a request to promote a node that is not running.
    pub const ABSENT: &str = "a client asks to promote a node that is down";
    /// A leader serves a lease read less than 20% of an election timeout before the next leader's first
    /// message.
    pub const EDGE: &str = "a lease read is served just before the next leader is elected";
    /// A member receives TimeoutNow.
    pub const TRANSFER: &str = "a leader transfers its leadership";
}

/// The fingerprint of an entry that a leader has sent, for checking Log Matching.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct SentEntry {
    hash: u64,
    /// The term of the entry before it.
    before: u64,
}

/// A committed entry. It has the default value if the entry was compacted before the monitor saw it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Committed {
    term: u64,
    /// The term in which the entry was first applied.
    by: u64,
    is_config: bool,
}

/// A map stored as a sorted vector. New keys are usually near the end, so this is as fast as a `BTreeMap`,
/// and it compiles faster.
type Sorted<K, V> = Vec<(K, V)>;

/// Returns the value of `key`, inserting `new` if there is none.
fn get_or_insert<K: Ord, V>(list: &mut Sorted<K, V>, key: K, new: V) -> &mut V {
    let slot = list.partition_point(|(other, _)| *other < key);
    if list.get(slot).is_none_or(|(other, _)| *other != key) {
        list.insert(slot, (key, new));
    }
    &mut list[slot].1
}

/// Returns the member on `node`, or `None` if the node is down or is a client.
fn member_on(nodes: &dyn Nodes<Node<Store>>, node: NodeId) -> Option<&Member<Store>> {
    nodes.process(node)?.member()
}

/// Returns the term in which `node` is the leader, or `None` if it is not one.
fn leader_term(nodes: &dyn Nodes<Node<Store>>, node: NodeId) -> Option<u64> {
    let member = member_on(nodes, node)?;
    if member.leads() { Some(member.term) } else { None }
}

/// Returns the first index at which `entries`, which follow `prev`, conflict with the log of `member`.
fn first_conflict(member: &Member<Store>, prev: Position, entries: &[Entry<Store>]) -> Option<u64> {
    for (index, entry) in (prev.index + 1..).zip(entries) {
        if let Some(term) = member.log.term_at(index)
            && term != entry.term
        {
            return Some(index);
        }
    }
    None
}

/// A read request that has been delivered to a member that uses leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct DeliveredRead {
    member: NodeId,
    client: NodeId,
    tag: u64,
}

/// The monitor that checks the invariants during one run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rules {
    leaders: Sorted<u64, NodeId>,
    candidates: Sorted<u64, NodeId>,
    votes: Sorted<(u64, NodeId), NodeId>,
    known: Sorted<Position, SentEntry>,
    /// The committed entries, starting at index 1.
    committed: Vec<Committed>,
    /// The last entry that each member has applied.
    applied: Sorted<NodeId, u64>,
    /// The index at which each command was first committed, by session and sequence number.
    serials: Sorted<u64, Sorted<u64, u64>>,
    /// The read that was just delivered. A reply to it before the next delivery comes from a lease.
    read: Option<DeliveredRead>,
    /// When a read was last served from a lease.
    leased: Time,
    log_ends: LogEnds,
    persistence: Persistence,
}

/// The last entry that each member's log had while the member was running.
#[derive(Clone, Debug, Default)]
struct LogEnds(Sorted<NodeId, Position>);

/// Only a coverage goal depends on the ends of the logs, so the model checker must not distinguish states by them.
impl PartialEq for LogEnds {
    fn eq(&self, _other: &Self) -> bool {
        true
    }
}

impl Eq for LogEnds {}

impl Hash for LogEnds {
    fn hash<H: Hasher>(&self, _state: &mut H) {}
}

impl Rules {
    /// Records the coverage goals that a delivered message reaches, and remembers the message if it is a
    /// read.
    fn on_delivery(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<Store>,
        nodes: &dyn Nodes<Node<Store>>,
        coverage: &mut Coverage,
    ) {
        self.read = None;
        let Some(member) = member_on(nodes, to) else { return };
        match message {
            Message::RequestVote { last, poll: Poll::Real, .. } => {
                let own = member.log.last();
                if *last < own && last.index >= own.index {
                    coverage.reach(coverage_goal::LONGER);
                }
            }
            Message::AppendEntries { term, prev, entries, .. } if *term >= member.term => {
                if let Some(index) = first_conflict(member, *prev, entries) {
                    coverage.reach(coverage_goal::REPLACED);
                    if index <= member.log.config_index() {
                        coverage.reach(coverage_goal::CHANGE_UNDONE);
                    }
                    if self.is_on_majority(member, index, nodes) {
                        coverage.reach(coverage_goal::FIGURE_8);
                    }
                }
            }
            Message::InstallSnapshot { done: true, last, .. } => {
                coverage.reach(coverage_goal::SNAPSHOT);
                if self.has_committed_config(member.log.last().index, last.index) {
                    coverage.reach(coverage_goal::CHANGE_IN_SNAPSHOT);
                }
                if last.index > member.commit
                    && member.log.term_at(last.index).is_some_and(|term| term != last.term)
                {
                    coverage.reach(coverage_goal::ELSEWHERE);
                }
            }
            Message::Renewed { .. } => coverage.reach(coverage_goal::RENEWED),
            Message::TimeoutNow { .. } => coverage.reach(coverage_goal::TRANSFER),
            Message::Request { ask: Ask::Change(Change::Promote(node)), .. }
                if nodes.process(*node).is_none() =>
            {
                coverage.reach(coverage_goal::ABSENT);
            }
            Message::Request { tag, ask: Ask::Do { command, .. } }
                if member.pace.reading == Reading::Lease && Store::is_read(command) =>
            {
                self.read = Some(DeliveredRead { member: to, client: from, tag: *tag });
            }
            _ => {}
        }
    }

    /// Returns whether a majority of the voters has the entry that `member` has at `index`. A voter that is down
    /// counts if it had the entry when it crashed, like S1 in the paper's Figure 8 (d).
    fn is_on_majority(&self, member: &Member<Store>, index: u64, nodes: &dyn Nodes<Node<Store>>) -> bool {
        let voters = &member.log.config().voters;
        let mut copies = 0;
        for voter in voters {
            let term = match member_on(nodes, *voter) {
                Some(running) => running.log.term_at(index),
                None => self.term_before_crash(*voter, index),
            };
            if term == member.log.term_at(index) {
                copies += 1;
            }
        }
        copies > voters.len() / 2
    }

    /// Returns the term of the entry that `node` had at `index` when it crashed, if that is known. By Log
    /// Matching, the last entry of a log determines all earlier ones.
    fn term_before_crash(&self, node: NodeId, index: u64) -> Option<u64> {
        let (_, mut entry) = *self.log_ends.0.iter().find(|(other, _)| *other == node)?;
        while entry.index > index {
            let slot = self.known.binary_search_by_key(&entry, |(position, _)| *position).ok()?;
            let (_, sent) = self.known[slot];
            entry = Position { term: sent.before, index: entry.index - 1 };
        }
        if entry.index == index { Some(entry.term) } else { None }
    }

    /// Returns whether a configuration entry is committed at an index above `after` and at most `last`.
    fn has_committed_config(&self, after: u64, last: u64) -> bool {
        self.committed.iter().take(last as usize).skip(after as usize).any(|entry| entry.is_config)
    }

    /// Checks lease safety when `leader` answers a read immediately.
    fn check_lease(
        &mut self,
        at: Time,
        leader: NodeId,
        nodes: &dyn Nodes<Node<Store>>,
    ) -> Result<(), Violation> {
        self.leased = at;
        let Some(term) = leader_term(nodes, leader) else { return Ok(()) };
        for other in (0..nodes.count() as u32).map(NodeId) {
            if let Some(other_term) = leader_term(nodes, other)
                && other_term > term
            {
                let expected = format!(
                    "no leader after term {term} while {} serves reads from its lease",
                    nodes.name(leader)
                );
                let got = format!("{} is the leader of term {other_term}", nodes.name(other));
                return Err(Violation::new(LEASED, expected, got));
            }
        }
        Ok(())
    }

    /// Checks Election Safety, and checks Leader Completeness at a leader's first message in its term.
    fn check_leader(
        &mut self,
        at: Time,
        leader: NodeId,
        term: u64,
        nodes: &dyn Nodes<Node<Store>>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let known_terms = self.leaders.len();
        let first = *get_or_insert(&mut self.leaders, term, leader);
        if first != leader {
            let expected = format!("{} is the only leader of term {term}", nodes.name(first));
            let got = format!("{} is also a leader of term {term}", nodes.name(leader));
            return Err(Violation::new(ONE_LEADER, expected, got));
        }
        let is_new_term = self.leaders.len() > known_terms;
        if !is_new_term {
            // This leader was checked at its first message.
            return Ok(());
        }

        let Some(member) = member_on(nodes, leader) else { return Ok(()) };
        if self.leased > Time::ZERO && at < self.leased + member.pace.election / 5 {
            coverage.reach(coverage_goal::EDGE);
        }
        if member.term != term || !member.leads() {
            // The message was held back by a sync, and the member has stepped down since.
            return Ok(());
        }
        let base = member.log.base().index;
        let config = member.log.config_index();
        if config > self.committed.len() as u64 {
            coverage.reach(coverage_goal::CHANGE_INHERITED);
        } else if config <= base && self.has_committed_config(0, base) {
            coverage.reach(coverage_goal::CHANGE_COMPACTED);
        }
        self.check_completeness(member, nodes.name(leader))
    }

    /// Checks that a new leader has every entry that was committed in an earlier term, unless it has compacted it.
    fn check_completeness(&self, member: &Member<Store>, name: &str) -> Result<(), Violation> {
        let term = member.term;
        let compacted = member.log.base().index as usize;
        for (index, committed) in (1..).zip(&self.committed).skip(compacted) {
            let term_in_log = member.log.term_at(index);
            // The term is 0 if the entry was compacted before the monitor saw it.
            let is_known = committed.term > 0;
            if committed.by < term && is_known && term_in_log != Some(committed.term) {
                let expected = format!(
                    "{name}, the leader of term {term}, has the entry at index {index} from term {}, which was committed in term {}",
                    committed.term, committed.by
                );
                let got = match term_in_log {
                    Some(term) => format!("its entry at index {index} is from term {term}"),
                    None => format!("its log ends at index {}", member.log.last().index),
                };
                return Err(Violation::new(COMPLETE, expected, got));
            }
        }
        Ok(())
    }

    /// Checks Log Matching when a leader sends entries.
    fn check_entries(&mut self, prev: Position, entries: &[Entry<Store>]) -> Result<(), Violation> {
        let mut previous_term = prev.term;
        for (index, entry) in (prev.index + 1..).zip(entries) {
            let mut hash = TraceHash::default();
            entry.payload.hash(&mut hash);
            let new = SentEntry { hash: hash.finish(), before: previous_term };
            let old = *get_or_insert(&mut self.known, Position { term: entry.term, index }, new);
            if old != new {
                let expected = format!(
                    "every copy of the entry at index {index} from term {} has the same payload and predecessor",
                    entry.term
                );
                let got = if old.before == new.before {
                    format!("a copy with a different payload: {:?}", entry.payload)
                } else {
                    format!(
                        "one copy follows an entry from term {}, and another follows one from term {}",
                        old.before, new.before
                    )
                };
                return Err(Violation::new(MATCHING, expected, got));
            }
            previous_term = entry.term;
        }
        Ok(())
    }

    /// Checks that `voter` has not voted for another candidate in `term`.
    fn check_vote(
        &mut self,
        voter: NodeId,
        term: u64,
        candidate: NodeId,
        nodes: &dyn Nodes<Node<Store>>,
    ) -> Result<(), Violation> {
        let first = *get_or_insert(&mut self.votes, (term, voter), candidate);
        if first != candidate {
            let expected =
                format!("{} votes only for {} in term {term}", nodes.name(voter), nodes.name(first));
            let got =
                format!("{} also votes for {} in term {term}", nodes.name(voter), nodes.name(candidate));
            return Err(Violation::new(ONE_VOTE, expected, got));
        }
        Ok(())
    }

    /// Checks State Machine Safety for the entries that `node` has applied since the last check, and records where
    /// its log ends.
    fn check_applied(
        &mut self,
        node: NodeId,
        nodes: &dyn Nodes<Node<Store>>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let Some(member) = member_on(nodes, node) else { return Ok(()) };
        *get_or_insert(&mut self.log_ends.0, node, Position::default()) = member.log.last();
        let applied = get_or_insert(&mut self.applied, node, 0);
        for index in *applied + 1..=member.commit {
            // Entries that arrived in a snapshot are not in the log.
            let Some(term) = member.log.term_at(index) else { continue };
            let slot = index as usize - 1;
            if self.committed.len() <= slot {
                self.committed.resize(slot + 1, Committed::default());
            }
            let committed = &mut self.committed[slot];
            if committed.term == term {
                continue;
            }
            if committed.term > 0 {
                let expected = format!(
                    "{} applies the committed entry at index {index}, which is from term {}",
                    nodes.name(node),
                    committed.term
                );
                let got = format!("it applies an entry from term {term} at that index");
                return Err(Violation::new(SAME_ORDER, expected, got));
            }

            // This is the first time that the monitor sees an entry applied at this index.
            let payload = member.log.get(index).map(|entry| &entry.payload);
            let is_config = matches!(payload, Some(Payload::Config(_)));
            *committed = Committed { term, by: member.term, is_config };
            match payload {
                Some(Payload::Config(_)) => coverage.reach(coverage_goal::MEMBERS),
                Some(Payload::Command { serial, .. }) => {
                    let session = get_or_insert(&mut self.serials, serial.session, Vec::new());
                    let first_index = *get_or_insert(session, serial.number, index);
                    if first_index != index {
                        coverage.reach(coverage_goal::TWICE);
                    }
                }
                _ => {}
            }
            if term < member.term {
                coverage.reach(coverage_goal::INHERITED);
            }
        }
        *applied = member.commit;
        Ok(())
    }
}

impl Monitor<Node<Store>> for Rules {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, Node<Store>>,
        nodes: &dyn Nodes<Node<Store>>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Sent { from, to, message: Message::Reply { tag, reply: Reply::Done(_) } }
                if self.read == Some(DeliveredRead { member: *from, client: *to, tag: *tag }) =>
            {
                self.check_lease(at, *from, nodes)
            }
            MonitorEvent::Sent { from, to, message } => match message {
                Message::AppendEntries { term, prev, entries, .. } => {
                    self.check_leader(at, *from, *term, nodes, coverage)?;
                    self.check_entries(*prev, entries)
                }
                Message::RequestVote { term, poll: Poll::Real | Poll::Transfer, .. } => {
                    let first_candidate = *get_or_insert(&mut self.candidates, *term, *from);
                    if first_candidate != *from {
                        coverage.reach(coverage_goal::RIVALS);
                    }
                    self.check_vote(*from, *term, *from, nodes)?;
                    self.persistence.check_vote(at, *from, *term, *from, nodes)
                }
                Message::Vote { term, poll: Poll::Real | Poll::Transfer, granted: true } => {
                    self.check_vote(*from, *term, *to, nodes)?;
                    self.persistence.check_vote(at, *from, *term, *to, nodes)
                }
                Message::Appended { term, result: Appended::Matches(index), .. } if from != to => {
                    self.persistence.check_acknowledgment(at, *from, *to, *term, *index, nodes)
                }
                _ => Ok(()),
            },
            MonitorEvent::Delivered { from, to, message } => {
                self.on_delivery(*from, *to, message, nodes, coverage);
                Ok(())
            }
            MonitorEvent::Handled { node } => self.check_applied(*node, nodes, coverage),
            MonitorEvent::Restarted { node } => {
                let Some(member) = member_on(nodes, *node) else { return Ok(()) };
                if member.log.last().index > 0 {
                    coverage.reach(coverage_goal::RESTARTED);
                }
                if member.deployment.joining.is_some() {
                    // The member has lost its disk and rejoins as if it were new, so forget its earlier
                    // votes. Election Safety and Leader Completeness are still checked.
                    self.votes.retain(|((_, voter), _)| voter != node);
                    coverage.reach(coverage_goal::EMPTIED);
                }
                // A restarted member applies all entries after its snapshot again.
                *get_or_insert(&mut self.applied, *node, 0) = 0;
                self.check_applied(*node, nodes, coverage)
            }
            MonitorEvent::Output { .. } | MonitorEvent::Crashed { .. } => Ok(()),
        }
    }
}

/// The sequential specification of the store: each key is an independent register.
struct Register;

/// The result of an operation, as a client observes it.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Seen {
    Value(Option<String>),
    Written,
    Differs,
}

impl Specification for Register {
    type State = Option<String>;
    type Op = Op;
    type Ret = Seen;
    type Key = String;

    fn initial(&self) -> Option<String> {
        None
    }

    fn apply(&self, state: &mut Option<String>, op: &Op) -> Seen {
        let (value, condition_holds) = match op {
            Op::Put { value, .. } => (value, true),
            Op::Cas { expected: Expected::Absent, value, .. } => (value, state.is_none()),
            Op::Cas { expected: Expected::Value(old), value, .. } => (value, state.as_ref() == Some(old)),
            Op::Cas { value, .. } => (value, false),
            _ => return Seen::Value(state.clone()),
        };
        if !condition_holds {
            return Seen::Differs;
        }
        *state = Some(value.clone());
        Seen::Written
    }

    fn observes(&self, op: &Op, ret: &Seen) -> bool {
        matches!(op, Op::Get { .. }) || *ret == Seen::Differs
    }

    fn key(&self, op: &Op) -> Option<String> {
        match op {
            Op::Get { key } | Op::Put { key, .. } | Op::Cas { key, .. } => Some(key.clone()),
            _ => None,
        }
    }
}

/// The step limit of the linearizability check. The course's runs need a few hundred steps.
const MAX_LINEARIZABILITY_STEPS: u64 = 2_000_000;

/// Checks at the end of a run that the clients' history is linearizable.
pub fn judge(clients: &[NodeId], outputs: &[TimedOutput<Output<Store>>]) -> Judgement {
    let history = history_of(clients, outputs, call_of);
    let expected = "a sequential order of the requests that explains all replies";
    linearizability::check(&Register, &history, MAX_LINEARIZABILITY_STEPS).judge(LINEARIZABLE, expected)
}

/// Returns the request or the reply that a client's output adds to the history, if any.
fn call_of(output: &Output<Store>) -> Option<Call<Op, Seen>> {
    match output {
        Output::Asked(Task::Do(Command { op, .. })) => Some(Call::Asked(op.clone())),
        Output::Answered(Reply::Done(response)) => {
            let seen = match response {
                Response::Written { .. } => Seen::Written,
                Response::Differs(_) => Seen::Differs,
                Response::Item(item) => Seen::Value(item.as_ref().map(|item| item.value.clone())),
                _ => return None,
            };
            Some(Call::Answered(seen))
        }
        _ => None,
    }
}
