//! The invariants of the store, numbered as in the handout, and the code that checks them. Provided code.

use crate::client::RequestId;
use crate::machine::Machine;
use crate::message::{Command, Decision, Epoch, MoveCommand, Response, ShardCommand, Timestamp};
use crate::migration::State;
use crate::node::{Message, Node, Output};
use crate::placement::{GroupId, Layout, ShardId};
use crate::replicated::rules::Applied;
use crate::shard::Shard;
use crate::transaction::{Isolation, Outcome};
use simnet::sim::TimedOutput;
use simnet::transactions::{self, Access, Model};
use simnet::{Coverage, Judgement, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::{BTreeMap, BTreeSet};

/// Two copies that both execute commands would diverge.
pub const ONE_SERVER: &str = "(1) at most one group serves a shard, and a group's epoch for it never falls";
/// A move may delete the source's copy only after the destination has all of it.
pub const NO_SHARD_LOST: &str = "(2) some group always holds a complete copy of each shard";
/// Atomic commitment.
pub const ONE_DECISION: &str =
    "(3) a transaction has one decision, and its locks are resolved with that decision";
/// The guarantee of Part C.
pub const SNAPSHOT_ISOLATION: &str =
    "(4) the clients' history satisfies snapshot isolation, in real-time order";
/// The guarantee from Part D on.
pub const STRICT_SERIALIZABILITY: &str = "(4) the clients' history is strictly serializable";
/// Liveness, which must hold in the fault-free phase.
pub const PROGRESS: &str =
    "(5) once faults stop, every running client commits its transactions and every move finishes";
/// Moves and garbage collection leave nothing behind.
pub const NO_GARBAGE: &str = "(6) an idle store ends up with one copy of each shard and, if a collector runs, \
                              with one version of each key and no locks or decisions";

/// Coverage goals: events that a test over many seeds can require at least one seed to reach.
pub mod coverage_goal {
    /// A client proposes to commit after another one has aborted its transaction.
    pub const WOUNDED: &str = "a proposal to commit loses to an abort";
    /// A client proposes to abort a transaction that has already committed.
    pub const LATE_WOUND: &str = "a proposal to abort loses to a commit";
    /// A client gives up after it has proposed to commit.
    pub const UNKNOWN: &str = "a transaction's outcome is unknown to its client";
    /// `Validate` gets `Conflict` or `Locked`.
    pub const INVALID_READ: &str = "validation finds a write to a key that was only read";
    /// A page contains a lock.
    pub const MOVED_LOCK: &str = "a lock moves with its shard";
    /// Two nodes send `Freeze` for the same move.
    pub const RIVAL_MOVERS: &str = "two movers work on the same move";
    /// A command gets `TooOld`.
    pub const FENCED: &str = "a fence rejects an old transaction";
}

/// The state of one group's copy of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Replica {
    epoch: Epoch,
    is_complete: bool,
    is_serving: bool,
}

/// A monitor that checks invariants 1 to 3 throughout a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Invariants {
    /// For each shard, the latest known state of each group's copy.
    copies: Vec<BTreeMap<GroupId, Replica>>,
    /// The groups that may have lost unsynced changes since their state was last observed.
    crashed: BTreeSet<GroupId>,
    /// The `Decide`, `Status` and `Validate` commands, by client and request.
    requests: BTreeMap<(NodeId, RequestId), ShardCommand>,
    decisions: BTreeMap<Timestamp, Decision>,
    /// The first mover that worked on each move.
    movers: BTreeMap<(ShardId, Epoch), NodeId>,
    /// How far the groups have got, if they are replicated with Raft.
    pub(crate) applied: Option<Applied>,
}

impl Invariants {
    /// Creates the monitor for a new cluster.
    pub fn new(layout: Layout) -> Self {
        let initial = Replica { epoch: 0, is_complete: true, is_serving: true };
        let copies =
            layout.all_shards().map(|shard| [(layout.initial_owner(shard), initial)].into()).collect();
        Invariants {
            copies,
            crashed: BTreeSet::new(),
            requests: BTreeMap::new(),
            decisions: BTreeMap::new(),
            movers: BTreeMap::new(),
            applied: None,
        }
    }

    /// Checks invariants 1 and 2, given the latest state of `group`.
    pub(crate) fn observe(&mut self, group: GroupId, machine: &Machine) -> Result<(), Violation> {
        let may_roll_back = self.crashed.remove(&group);
        if may_roll_back {
            for copies in &mut self.copies {
                copies.remove(&group);
            }
        }

        for (shard, slot) in machine.slots() {
            // A large copy that is being deleted in steps counts as complete until the last step.
            let is_complete = matches!(slot.state, State::Serving | State::Frozen);
            let new = Replica { epoch: slot.epoch, is_complete, is_serving: slot.state == State::Serving };
            let copies = &mut self.copies[shard.0 as usize];
            let old = copies.insert(group, new);
            if old == Some(new) {
                continue;
            }

            let got = format!("{group:?} now has {shard:?} as {:?} in epoch {}", slot.state, slot.epoch);
            if let Some(old) = old
                && old.epoch > new.epoch
            {
                return Err(Violation::new(ONE_SERVER, format!("an epoch of at least {}", old.epoch), got));
            }
            let rival = copies.iter().find(|(other, copy)| **other != group && copy.is_serving);
            if new.is_serving
                && let Some((rival, _)) = rival
            {
                return Err(Violation::new(ONE_SERVER, format!("only {rival:?} serves {shard:?}"), got));
            }
            if !copies.values().any(|copy| copy.is_complete) {
                let expected = format!("a group that has {shard:?} as Serving or Frozen");
                return Err(Violation::new(NO_SHARD_LOST, expected, format!("none, because {got}")));
            }
        }
        Ok(())
    }

    /// Checks invariant 3 for a command that `client` has sent.
    pub(crate) fn on_request(
        &mut self,
        client: NodeId,
        id: RequestId,
        command: &Command,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        use ShardCommand::{Decide, Resolve, Status, Validate};
        match command {
            Command::Shard(_, command @ (Decide { .. } | Status { .. } | Validate { .. })) => {
                self.requests.insert((client, id), command.clone());
            }
            Command::Shard(_, Resolve { start_ts, decision }) => {
                if *decision != Decision::Abort && !self.decisions.contains_key(start_ts) {
                    let expected = format!("the primary shard of transaction {start_ts} decides first");
                    return Err(Violation::new(ONE_DECISION, expected, format!("Resolve with {decision:?}")));
                }
                // A client may roll back its own transaction before the abort has been recorded.
                self.record_decision(*start_ts, *decision, "Resolve")?;
            }
            Command::Move(shard, epoch, MoveCommand::Freeze) => {
                let first_mover = *self.movers.entry((*shard, *epoch)).or_insert(client);
                if first_mover != client {
                    coverage.reach(coverage_goal::RIVAL_MOVERS);
                }
            }
            Command::Move(_, _, MoveCommand::Install(page)) if !page.locks.is_empty() => {
                coverage.reach(coverage_goal::MOVED_LOCK);
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks invariant 3 for a response that a group has sent to `client`.
    pub(crate) fn on_response(
        &mut self,
        client: NodeId,
        id: RequestId,
        response: &Response,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match (self.requests.get(&(client, id)), response) {
            (Some(&ShardCommand::Decide { start_ts, proposal }), &Response::Decided(decision)) => {
                if proposal != decision {
                    let goal = if decision == Decision::Abort {
                        coverage_goal::WOUNDED
                    } else {
                        coverage_goal::LATE_WOUND
                    };
                    coverage.reach(goal);
                }
                self.record_decision(start_ts, decision, "Decided")?;
            }
            (Some(&ShardCommand::Status { start_ts }), &Response::Decided(decision)) => {
                self.record_decision(start_ts, decision, "Decided")?;
            }
            (Some(ShardCommand::Validate { .. }), Response::Conflict | Response::Locked(_)) => {
                coverage.reach(coverage_goal::INVALID_READ);
            }
            (_, Response::TooOld) => coverage.reach(coverage_goal::FENCED),
            _ => {}
        }
        Ok(())
    }

    /// Records the decision in a message called `message`. Fails if an earlier message had a different one.
    fn record_decision(
        &mut self,
        start_ts: Timestamp,
        new: Decision,
        message: &str,
    ) -> Result<(), Violation> {
        let first = *self.decisions.entry(start_ts).or_insert(new);
        if first == new {
            return Ok(());
        }
        let expected = format!("{first:?} for transaction {start_ts}, as in an earlier message");
        Err(Violation::new(ONE_DECISION, expected, format!("{message} with {new:?}")))
    }
}

impl Monitor<Node> for Invariants {
    fn check(
        &mut self,
        _: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Sent { from, message: Message::Request(command, id), .. } => {
                self.on_request(from, *id, command, coverage)?;
            }
            MonitorEvent::Sent { to, message: Message::Reply(response, id), .. } => {
                self.on_response(to, *id, response, coverage)?;
            }
            MonitorEvent::Sent { from, to, message: Message::Raft(message) } => {
                self.on_batch(from, to, message, coverage)?;
            }
            MonitorEvent::Output { output: Output::Completed { outcome: Outcome::Unknown, .. }, .. } => {
                coverage.reach(coverage_goal::UNKNOWN);
            }
            // Without Raft, a node is a whole group, which may lose its unsynced changes in a crash.
            MonitorEvent::Crashed { node } if self.applied.is_none() => {
                self.crashed.insert(GroupId(node.0));
            }
            MonitorEvent::Handled { node } | MonitorEvent::Restarted { node } => match nodes.process(node) {
                Some(Node::Group(group)) => self.observe(GroupId(node.0), &group.machine)?,
                Some(Node::Member(member)) => {
                    if let Some(applied) = &mut self.applied
                        && let Some(group) = applied.advance(node, member)
                    {
                        self.observe(group, &member.service().0)?;
                    }
                }
                _ => {}
            },
            _ => {}
        }
        Ok(())
    }
}

/// Checks invariant 4 on the outputs of a run, by searching their dependency graph for forbidden cycles.
pub fn judge(outputs: &[TimedOutput<Output>], isolation: Isolation) -> Judgement {
    let mut history = Vec::new();
    let mut indexes = BTreeMap::new();
    for (position, timed) in (0..).zip(outputs) {
        match &timed.output {
            Output::Invoked { name, appends } => {
                indexes.insert(name, history.len());
                history.push(transactions::Transaction {
                    name: name.clone(),
                    accesses: appends.iter().map(|key| Access::Append { key, value: name }).collect(),
                    invoked: position,
                    outcome: transactions::Outcome::Unknown,
                });
            }
            Output::Completed { name, outcome, reads } => {
                let Some(&index) = indexes.get(name) else { continue };
                let transaction = &mut history[index];
                // A transaction reads before it appends.
                let reads =
                    reads.iter().map(|(key, list)| Access::ReadList { key, values: list.iter().collect() });
                transaction.accesses.splice(..0, reads);
                transaction.outcome = match outcome {
                    Outcome::Committed => transactions::Outcome::Committed { at: position },
                    Outcome::Unknown => transactions::Outcome::Unknown,
                    _ => transactions::Outcome::Aborted,
                };
            }
            Output::Finished => {}
        }
    }

    let (model, rule) = match isolation {
        Isolation::Snapshot => (Model::StrongSnapshotIsolation, SNAPSHOT_ISOLATION),
        Isolation::Serializable => (Model::StrictSerializable, STRICT_SERIALIZABILITY),
    };
    match transactions::check(&history, model) {
        Ok(()) => Judgement::Held,
        Err(anomaly) => Judgement::Broken(anomaly.violation(rule)),
    }
}

/// Returns whether a group satisfies invariant 6. `is_collected` states whether a garbage collector is
/// running.
pub fn has_no_garbage(machine: &Machine, is_collected: bool) -> bool {
    machine.slots().all(|(_, slot)| match slot.state {
        State::Serving => !is_collected || is_minimal(&slot.shard),
        State::Absent => slot.shard == Shard::default(),
        State::Installing(_) | State::Frozen => false,
    })
}

/// Returns whether a shard has one version of each key, and no tombstones, locks or decisions.
fn is_minimal(shard: &Shard) -> bool {
    let mut keys = BTreeSet::new();
    for (key, version) in shard.versions.iter() {
        let is_first_version = keys.insert(key);
        if !is_first_version || version.value.is_none() {
            return false;
        }
    }
    shard.decisions.is_empty() && shard.locks.oldest_holder().is_none()
}
