//! The invariants of Viewstamped Replication, and the monitor that checks them. Provided code.
//!
//! The invariants are numbered as in the handout.

use crate::log::Log;
use crate::message::{ClientId, Message, Request};
use crate::node::Node;
use crate::replica::{Replica, Status};
use crate::view::View;
use simnet::text::plural;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, StateMachine, Time, Violation};
use std::collections::BTreeMap;
use std::fmt;

/// Agreement on the order of operations, which keeps the replicas' states identical.
pub const ORDER: &str = "(1) all replicas execute the same requests in the same order";
/// At-most-once execution, which the client table provides.
pub const ONCE: &str = "(2) a request is executed at most once, even if it is retransmitted";
/// The invariant that the primary waits for a quorum before it commits, so that the operation survives a view
/// change.
pub const QUORUM: &str = "(3) an operation is committed only when a quorum has logged it in the same view";
/// The correctness condition of the view change.
pub const SURVIVES: &str = "(4) every view starts with all committed operations";
/// A view and an op-number together identify a request.
pub const PRIMARY: &str = "(5) a view has one primary, which assigns each op-number once";
/// Joining a view change is a promise to ignore earlier primaries.
pub const PROMISE: &str =
    "(6) a replica that has joined a view never participates in an earlier one, even after a crash";

/// Coverage goals: situations that a test over many seeds can require at least one seed to reach.
pub mod coverage_goal {
    /// A new primary sends `StartView`.
    pub const VIEW: &str = "a view change completes";
    /// A view change has to preserve operations that may have been committed.
    pub const TAIL: &str = "a view starts with operations that are not known to be committed";
    /// A replica receives a `NewState` with operations that it has not executed.
    pub const TRANSFER: &str = "a replica catches up by state transfer";
    /// A `Prepare` has more than one request.
    pub const BATCH: &str = "several requests share a Prepare";
    /// A duplicate request must be answered from the client table.
    pub const AGAIN: &str = "a request is retransmitted after it was executed";
    /// A replica that lost its log returns to normal status.
    pub const RECOVERED: &str = "a replica recovers from the others";
    /// A replica whose disk was wiped returns to normal status.
    pub const RETURNED: &str = "a replica that has lost its disk rejoins in a new epoch";
    /// A state transfer needs a checkpoint, because the sender has compacted its log.
    pub const CHECKPOINT: &str = "a replica catches up from a checkpoint";
    /// A replica confirms with `EpochStarted` that it has the state after a reconfiguration.
    pub const EPOCH: &str = "a replica starts in a new epoch";
    /// Two view changes complete without any progress between them.
    pub const AGAIN_TAKEN: &str = "a view change follows a view that committed nothing";
    /// Two logs have different requests with the same op-number when a view starts.
    pub const RIVALS: &str = "a view starts while another replica has a conflicting log";
    /// A state transfer overwrites uncommitted requests.
    pub const ONTO_ANOTHER: &str = "a state transfer conflicts with the receiver's log";
    /// A view change happens during a recovery.
    pub const OLD_ANSWERS: &str = "a recovering replica has responses from several views";
    /// A joining replica fetches its state after a view change, from a replica whose commit-number is behind.
    pub const LATE_JOIN: &str =
        "a replica joins an epoch whose current view started with unconfirmed commits";
    /// A view change interrupts a reconfiguration, which the new primary has to complete.
    pub const INTERRUPTED: &str = "a view starts with a reconfiguration that is not known to be committed";
    /// A joining replica receives its state from a replica that is in a view change.
    pub const JOINS_VIEW_CHANGE: &str = "a replica joins an epoch during a view change";
    /// A replica that has not executed the reconfiguration receives `Recovery` from one that has.
    pub const RECOVERY_AHEAD: &str = "a replica recovers in an epoch that another member has not reached";
}

/// Identifies a request by its client-id and request-number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct RequestId {
    client: ClientId,
    number: u64,
}

impl RequestId {
    fn of<S: StateMachine>(request: &Request<S>) -> Self {
        RequestId { client: request.client, number: request.number }
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "request {} of client {}", self.number, self.client.0)
    }
}

/// A replica's state after the last event that it handled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct ReplicaState {
    commit: u64,
    view: View,
    recovering: bool,
}

/// A monitor that checks the safety invariants of the protocol (numbers 1 to 6, defined above) throughout one
/// run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Rules {
    /// The request that was executed at each op-number.
    order: BTreeMap<u64, RequestId>,
    /// The op-number at which each request was executed, which is the inverse of `order`.
    executed: BTreeMap<RequestId, u64>,
    seen: BTreeMap<NodeId, ReplicaState>,
    /// The highest commit-number of any replica.
    committed: u64,
    /// For each view, the highest op-number that was first committed in it.
    committed_in: BTreeMap<View, u64>,
    /// The highest op-number that any message has reported as committed.
    reported: u64,
    /// The quorum size of each epoch.
    quorums: BTreeMap<u32, usize>,
    /// The highest op-number that each replica has acknowledged in each view.
    acknowledged: BTreeMap<(View, NodeId), u64>,
    /// The request that the primary of each view has assigned to each op-number.
    prepared: BTreeMap<(View, u64), RequestId>,
    /// The latest view that each replica has joined.
    joined: BTreeMap<NodeId, View>,
    /// The latest view for which a `StartView` was sent.
    latest_started: View,
}

/// Returns whether two logs have different requests at some op-number above `op`.
fn conflict<S: StateMachine>(one: &Log<S>, other: &Log<S>, op: u64) -> bool {
    let from = op.max(one.start()).max(other.start());
    let mut pairs = one.requests_after(from).iter().zip(other.requests_after(from));
    pairs.any(|(one, other)| RequestId::of(one) != RequestId::of(other))
}

impl Rules {
    /// Checks the operations that a replica executed while handling an event, for invariants 1 (all replicas
    /// use the same order), 2 (each request is executed at most once) and 3 (a quorum has logged it).
    fn handled<S: StateMachine>(
        &mut self,
        node: NodeId,
        name: &str,
        replica: &Replica<S>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let recovering = matches!(replica.status, Status::Recovering { .. });
        let now = ReplicaState { commit: replica.commit, view: replica.view, recovering };
        let before = self.seen.get(&node).cloned().unwrap_or_default();
        if before == now {
            return Ok(());
        }

        if before.recovering && replica.is_normal() {
            coverage.reach(coverage_goal::RECOVERED);
        }
        if replica.first_epoch > before.view.epoch && replica.is_normal() && !replica.is_too_early(now.view) {
            coverage.reach(coverage_goal::RETURNED);
        }

        self.quorums.entry(now.view.epoch).or_insert_with(|| replica.configuration.quorum());
        for op in before.commit + 1..=now.commit {
            // Operations that came with a checkpoint are not in the log.
            if let Some(request) = replica.log.get(op) {
                self.check_execution(name, op, RequestId::of(request))?;
            }
        }
        if now.commit > self.committed {
            // The first replica to commit an operation is the primary of its view.
            if let Err(violation) = self.check_quorum(node, name, before.view, now.commit)
                && !violation.is_ignored()
            {
                return Err(violation);
            }
            self.committed = now.commit;
            self.committed_in.insert(before.view, now.commit);
        }
        self.seen.insert(node, now);
        Ok(())
    }

    /// Checks invariants 1 (all replicas use the same order) and 2 (each request is executed at most once) when a
    /// replica executes `request` as operation `op`.
    fn check_execution(&mut self, name: &str, op: u64, request: RequestId) -> Result<(), Violation> {
        let first = *self.order.entry(op).or_insert(request);
        if first != request {
            let expected = format!("{name} executes {first} as operation {op}, like the other replicas");
            return Err(Violation::new(ORDER, expected, format!("{name} executes {request}")));
        }

        let first_op = *self.executed.entry(request).or_insert(op);
        if first_op != op {
            let expected = format!("{request} is executed only as operation {first_op}");
            return Err(Violation::new(ONCE, expected, format!("{name} also executes it as operation {op}")));
        }
        Ok(())
    }

    /// Checks invariant 3 (a quorum has logged the operation) when the `primary` of `view` commits `op`.
    fn check_quorum(&self, primary: NodeId, name: &str, view: View, op: u64) -> Result<(), Violation> {
        let mut logged = 1; // The primary counts itself.
        for (&(acknowledged_in, backup), &acknowledged) in &self.acknowledged {
            if acknowledged_in == view && backup != primary && acknowledged >= op {
                logged += 1;
            }
        }

        let quorum = self.quorums.get(&view.epoch).copied().unwrap_or(1);
        if logged >= quorum || self.has_group_of_one() {
            return Ok(());
        }
        let expected = format!("{name} commits operation {op} once {quorum} replicas have logged it");
        let got =
            format!("it committed with only {} in view {view}, counting itself", plural(logged, "replica"));
        Err(Violation::new(QUORUM, expected, got))
    }

    /// Checks a message from the replica `from` for invariants 4 (a view starts with all committed
    /// operations), 5 (an op-number is assigned once per view) and 6 (a replica never returns to an earlier
    /// view).
    fn sent<'a, S: StateMachine>(
        &mut self,
        from: NodeId,
        name: &str,
        message: &Message<S>,
        replicas: impl Iterator<Item = &'a Replica<S>>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        self.check_promise(from, name, message)?;
        self.reported = self.reported.max(self.commit_reported_by(message));

        match message {
            Message::PrepareOk { view, op } => {
                let acknowledged = self.acknowledged.entry((*view, from)).or_default();
                *acknowledged = (*acknowledged).max(*op);
            }
            Message::Prepare { view, op, requests, .. } => {
                if requests.len() > 1 {
                    coverage.reach(coverage_goal::BATCH);
                }
                let first_op = op + 1 - requests.len() as u64;
                for (op, request) in (first_op..).zip(requests) {
                    self.check_assignment(name, *view, op, RequestId::of(request))?;
                }
            }
            Message::StartView { view, log, commit } => {
                self.record_view_start(*view, log, *commit, replicas, coverage);
                self.check_view_start(name, *view, log)?;
            }
            Message::EpochStarted { .. } => coverage.reach(coverage_goal::EPOCH),
            _ => {}
        }
        Ok(())
    }

    /// Checks invariant 6 (a replica never returns to an earlier view), and records the views that `from` joins.
    fn check_promise<S: StateMachine>(
        &mut self,
        from: NodeId,
        name: &str,
        message: &Message<S>,
    ) -> Result<(), Violation> {
        let joined = self.joined.get(&from).copied().unwrap_or_default();
        match message {
            Message::StartViewChange { view } | Message::DoViewChange { view, .. } => {
                self.joined.insert(from, joined.max(*view));
            }
            Message::PrepareOk { view, .. }
            | Message::Prepare { view, .. }
            | Message::Commit { view, .. }
                if *view < joined =>
            {
                let expected =
                    format!("{name}, which has joined view {joined}, sends nothing for earlier ones");
                return Err(Violation::new(PROMISE, expected, format!("{name} sends {message:?}")));
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the highest op-number that `message` reports as committed, or 0.
    fn commit_reported_by<S: StateMachine>(&self, message: &Message<S>) -> u64 {
        match *message {
            Message::Prepare { commit, .. }
            | Message::Commit { commit, .. }
            | Message::StartView { commit, .. }
            | Message::NewState { commit, .. }
            | Message::RecoveryResponse { state: Some((_, commit)), .. } => commit,
            Message::Reply { client, number, .. } => {
                self.executed.get(&RequestId { client, number }).copied().unwrap_or(0)
            }
            _ => 0,
        }
    }

    /// Records that `view` starts with `log`, and which coverage goals that reaches.
    fn record_view_start<'a, S: StateMachine>(
        &mut self,
        view: View,
        log: &Log<S>,
        commit: u64,
        mut replicas: impl Iterator<Item = &'a Replica<S>>,
        coverage: &mut Coverage,
    ) {
        coverage.reach(coverage_goal::VIEW);
        if log.op_number() > commit {
            coverage.reach(coverage_goal::TAIL);
            if log.ends_with_reconfiguration() {
                coverage.reach(coverage_goal::INTERRUPTED);
            }
        }

        let previous = self.latest_started;
        if view <= previous {
            return;
        }
        self.latest_started = view;
        if previous.number > 0 && !self.committed_in.contains_key(&previous) {
            coverage.reach(coverage_goal::AGAIN_TAKEN);
        }
        if replicas.any(|other| conflict(log, &other.log, other.commit)) {
            coverage.reach(coverage_goal::RIVALS);
        }
    }

    /// Checks invariant 5 (each op-number is assigned once per view) when a primary assigns the op-number
    /// `op` to a request.
    fn check_assignment(
        &mut self,
        name: &str,
        view: View,
        op: u64,
        request: RequestId,
    ) -> Result<(), Violation> {
        let first = *self.prepared.entry((view, op)).or_insert(request);
        if first == request {
            return Ok(());
        }
        let expected = format!("operation {op} of view {view} is {first}");
        Err(Violation::new(PRIMARY, expected, format!("{name} assigns that op-number to {request}")))
    }

    /// Checks invariants 4 (a view starts with all committed operations) and 5 (each op-number is assigned
    /// once per view) when `view` starts with `log`.
    fn check_view_start<S: StateMachine>(
        &mut self,
        name: &str,
        view: View,
        log: &Log<S>,
    ) -> Result<(), Violation> {
        // Consider only earlier views, because a slow primary may start its view after later ones have
        // committed.
        let committed = self.committed_before(view);
        if log.op_number() < committed {
            let expected =
                format!("{name} starts view {view} with the committed operations, up to op {committed}");
            let got = format!("its log ends at op {}", log.op_number());
            return Err(Violation::new(SURVIVES, expected, got));
        }

        for op in log.start() + 1..=log.op_number() {
            let Some(request) = log.get(op).map(RequestId::of) else { continue };
            if let Some(first) = self.order.get(&op)
                && op <= committed
                && *first != request
            {
                let expected =
                    format!("{name} starts view {view} with {first} as operation {op}, which is committed");
                return Err(Violation::new(SURVIVES, expected, format!("its operation {op} is {request}")));
            }
            self.check_assignment(name, view, op, request)?;
        }
        Ok(())
    }

    /// Returns the highest op-number that was committed in a view before `view`, or 0.
    fn committed_before(&self, view: View) -> u64 {
        self.committed_in.range(..view).map(|(_, op)| *op).max().unwrap_or(0)
    }

    /// Returns whether some epoch has a single replica.
    fn has_group_of_one(&self) -> bool {
        self.quorums.values().any(|quorum| *quorum == 1)
    }

    /// Forgets the operations that no message has reported as committed. In a group of one, the replica
    /// executes a request before it is synced and replies afterward, so a crash may legitimately lose such
    /// operations.
    fn forget_unreported(&mut self) {
        let reported = self.reported;
        self.order.retain(|op, _| *op <= reported);
        self.executed.retain(|_, op| *op <= reported);
        self.prepared.retain(|(_, op), _| *op <= reported);
        self.committed = self.committed.min(reported);
        for op in self.committed_in.values_mut() {
            *op = reported.min(*op);
        }
    }

    /// Records the coverage goals that are reached when `replica` is about to handle `message`.
    fn delivered<S: StateMachine>(
        &self,
        replica: &Replica<S>,
        message: &Message<S>,
        coverage: &mut Coverage,
    ) {
        match message {
            Message::Request { request, .. } if self.executed.contains_key(&RequestId::of(request)) => {
                coverage.reach(coverage_goal::AGAIN);
            }
            Message::GetState { view, .. } if view.epoch < replica.view.epoch => {
                let has_unconfirmed_commits = self.committed_before(replica.view) > replica.commit;
                if replica.is_normal() && has_unconfirmed_commits {
                    coverage.reach(coverage_goal::LATE_JOIN);
                }
            }
            Message::Recovery { view, .. } if view.epoch > replica.view.epoch => {
                coverage.reach(coverage_goal::RECOVERY_AHEAD);
            }
            Message::NewState { view, log, changing, .. } if log.op_number() > replica.commit => {
                coverage.reach(coverage_goal::TRANSFER);
                if *changing && view.epoch > replica.view.epoch {
                    coverage.reach(coverage_goal::JOINS_VIEW_CHANGE);
                }
                if conflict(log, &replica.log, replica.commit) {
                    coverage.reach(coverage_goal::ONTO_ANOTHER);
                }
                if log.start() > replica.commit && log.checkpoint().is_some() {
                    coverage.reach(coverage_goal::CHECKPOINT);
                }
            }
            Message::RecoveryResponse { view, nonce, .. } => {
                if let Status::Recovering { nonce: current, responses } = &replica.status
                    && nonce == current
                    && responses.values().any(|(other, _)| other != view)
                {
                    coverage.reach(coverage_goal::OLD_ANSWERS);
                }
            }
            _ => {}
        }
    }
}

impl<S: StateMachine> Monitor<Node<S>> for Rules {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node<S>>,
        nodes: &dyn Nodes<Node<S>>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Handled { node } | MonitorEvent::Restarted { node } => {
                let Some(Node::Replica(replica)) = nodes.process(*node) else { return Ok(()) };
                self.handled(*node, nodes.name(*node), replica, coverage)
            }
            MonitorEvent::Sent { from, message, .. } => {
                let replicas =
                    (0..nodes.count() as u32).filter_map(|node| nodes.process(NodeId(node))?.replica());
                self.sent(*from, nodes.name(*from), message, replicas, coverage)
            }
            MonitorEvent::Delivered { to, message, .. } => {
                if let Some(Node::Replica(replica)) = nodes.process(*to) {
                    self.delivered(replica, message, coverage);
                }
                Ok(())
            }
            // A restarted replica executes the operations after its checkpoint again.
            MonitorEvent::Crashed { node } => {
                self.seen.remove(node);
                if self.has_group_of_one() {
                    self.forget_unreported();
                }
                Ok(())
            }
            MonitorEvent::Output { .. } => Ok(()),
        }
    }
}
