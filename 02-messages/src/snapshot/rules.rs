//! The invariants of snapshots and termination detection. Provided code.

use super::bank::Bank;
use super::computation::{Computation, Global, SnapshotId};
use super::diffusing::Diffusing;
use super::node::{Message, Node, Output};
use super::recording::Part;
use crate::clocks::VectorClock;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Observe, Time, Violation};
use std::collections::BTreeMap;

/// A snapshot that includes an event also includes its causes. For example, it never includes the receipt of
/// a message without its send.
pub const CONSISTENT: &str =
    "(D1) the cut is consistent: every event that happened before a recorded event is also recorded";
/// A channel's recorded state holds exactly the messages that were in flight when the snapshot was taken.
pub const CHANNELS: &str = "(D2) a channel's state is the messages sent before the sender recorded and received after the receiver recorded";
/// A complete snapshot contains exactly one recorded state per process.
pub const ONCE: &str =
    "(D3) every process records its state once per snapshot, and the snapshot contains that state";
/// A snapshot of the bank conserves money. This follows from a consistent cut (D1) and correct channel states
/// (D2).
pub const ADDS_UP: &str = "(D4) every snapshot of the bank adds up to the total amount of money";
/// The liveness property of the snapshot algorithm.
pub const COMPLETED: &str = "(D5) every snapshot that is started completes";
/// The safety property of termination detection.
pub const NO_FALSE_CLAIM: &str = "(D6) termination is announced only if the computation has terminated";
/// The liveness property of termination detection.
pub const CLAIMED: &str = "(D7) once the computation has terminated, the initiator announces it";

/// Coverage goals that the monitors record. A test can require that its seeds reach them.
pub mod coverage_goal {
    /// A message was in flight across the cut.
    pub const IN_CHANNEL: &str = "a snapshot records a message in a channel";
    /// One message may belong to the channel states of several snapshots.
    pub const CONCURRENT: &str = "a process records two snapshots at once";
    /// The system was not in the recorded state at any single instant.
    pub const NEVER_WAS: &str = "a snapshot shows a state that never occurred";
    /// All processes are passive, but the computation has not terminated.
    pub const ONLY_CHANNELS: &str = "a snapshot finds work only in channels";
    /// The computation terminated after the processes recorded their states, but before the snapshot
    /// completed.
    pub const TOO_EARLY: &str = "a snapshot completes after termination without showing it";
}

/// The state, vector clock and message counts of one process at the moment when it recorded its state for a
/// snapshot, taken from its [`Output::Recorded`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Cut<S> {
    state: S,
    clock: VectorClock,
    sent: BTreeMap<NodeId, u64>,
    received: BTreeMap<NodeId, u64>,
}

/// A monitor that checks the snapshots of any computation: the cut is consistent (D1), the channel states are
/// correct (D2), and each process records its state once (D3).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Cuts<C: Computation> {
    /// All application messages in send order, by sender and receiver.
    sent: BTreeMap<(NodeId, NodeId), Vec<C::Message>>,
    cuts: BTreeMap<(SnapshotId, NodeId), Cut<C::State>>,
    /// For each process, the positions of its send and receive events in the actual global order of the run.
    basic: BTreeMap<NodeId, Vec<u64>>,
    events: u64,
}

impl<C: Computation> Default for Cuts<C> {
    fn default() -> Self {
        Cuts { sent: BTreeMap::new(), cuts: BTreeMap::new(), basic: BTreeMap::new(), events: 0 }
    }
}

fn name(node: NodeId) -> String {
    format!("p{}", node.0 + 1)
}

impl<C: Computation> Cuts<C> {
    /// Iterates over the processes that have recorded their state for `snapshot`.
    fn of(&self, snapshot: SnapshotId) -> impl Iterator<Item = (NodeId, &Cut<C::State>)> {
        let cuts = self.cuts.range((snapshot, NodeId(0))..=(snapshot, NodeId(u32::MAX)));
        cuts.map(|((_, node), cut)| (*node, cut))
    }

    /// Stores the state that `node` has recorded, and checks that it is the node's first for `snapshot` (D3) and
    /// consistent with those of the other processes (D1).
    fn recorded(&mut self, snapshot: SnapshotId, node: NodeId, cut: Cut<C::State>) -> Result<(), Violation> {
        if self.cuts.contains_key(&(snapshot, node)) {
            let expected = format!("{} records its state once for snapshot {snapshot}", name(node));
            return Err(Violation::new(ONCE, expected, "it records its state a second time"));
        }
        for (other, theirs) in self.of(snapshot) {
            Self::check_dependency(snapshot, node, &cut.clock, other, &theirs.clock)?;
            Self::check_dependency(snapshot, other, &theirs.clock, node, &cut.clock)?;
        }
        self.cuts.insert((snapshot, node), cut);
        Ok(())
    }

    /// Checks that the state that `node` recorded at `clock` depends only on events that `source` has recorded.
    fn check_dependency(
        snapshot: SnapshotId,
        node: NodeId,
        clock: &VectorClock,
        source: NodeId,
        source_clock: &VectorClock,
    ) -> Result<(), Violation> {
        let depends_on = clock.of(source);
        let recorded_events = source_clock.of(source);
        if depends_on <= recorded_events {
            return Ok(());
        }

        let node = name(node);
        let source = name(source);
        let expected = format!(
            "in snapshot {snapshot}, the state of {node} depends only on recorded events of {source} (count: {recorded_events})"
        );
        let got = format!("the state of {node} depends on event {depends_on} of {source}");
        Err(Violation::new(CONSISTENT, expected, got))
    }

    /// Numbers the send and receive events of the handler that `node` has just run, using one counter for all
    /// processes, so that `occurred` can compare a snapshot with the actual order of events.
    fn handled(&mut self, node: NodeId, process: &Node<C>) {
        let (sent, received) = process.counts();
        let basic = self.basic.entry(node).or_default();
        while (basic.len() as u64) < sent + received {
            basic.push(self.events);
            self.events += 1;
        }
    }

    /// Returns whether there was an instant in the run at which all processes were in the states that
    /// `snapshot` recorded.
    fn occurred(&self, snapshot: SnapshotId) -> bool {
        // In the global order of events, that instant must follow every recorded event and precede all others.
        let mut earliest = 0;
        let mut latest = u64::MAX;
        for (node, cut) in self.of(snapshot) {
            let Some(basic) = self.basic.get(&node) else { continue };
            let recorded = cut.clock.of(node) as usize;
            if recorded > 0
                && let Some(last_recorded) = basic.get(recorded - 1)
            {
                earliest = earliest.max(last_recorded + 1);
            }
            if let Some(first_unrecorded) = basic.get(recorded) {
                latest = latest.min(*first_unrecorded);
            }
        }
        earliest <= latest
    }

    /// Checks that a complete snapshot has exactly one correct part per process.
    fn completed(
        &self,
        snapshot: SnapshotId,
        global: &Global<C>,
        processes: usize,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let parts = global.parts.len();
        let recorded = self.of(snapshot).count();
        if parts != processes || recorded != processes {
            let expected = format!("snapshot {snapshot} has one part per process (processes: {processes})");
            let got = format!("parts: {parts}, processes that recorded: {recorded}");
            return Err(Violation::new(ONCE, expected, got));
        }

        for (receiver, part) in &global.parts {
            self.check_part(snapshot, *receiver, part, coverage)?;
        }
        if !self.occurred(snapshot) {
            coverage.reach(coverage_goal::NEVER_WAS);
        }
        Ok(())
    }

    /// Checks that `part` has the state that `receiver` recorded, and the messages that were in its channels.
    fn check_part(
        &self,
        snapshot: SnapshotId,
        receiver: NodeId,
        part: &Part<C>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let cut = match self.cuts.get(&(snapshot, receiver)) {
            Some(cut) if cut.state == part.state => cut,
            _ => {
                let expected =
                    format!("in snapshot {snapshot}, the state that {} has recorded", name(receiver));
                return Err(Violation::new(ONCE, expected, format!("the different state {:?}", part.state)));
            }
        };

        for (sender, theirs) in self.of(snapshot) {
            if sender == receiver {
                continue;
            }
            let sent = theirs.sent.get(&receiver).copied().unwrap_or(0) as usize;
            let received = cut.received.get(&sender).copied().unwrap_or(0) as usize;
            let all = self.sent.get(&(sender, receiver)).map(Vec::as_slice).unwrap_or_default();
            let in_flight = &all[received.min(sent)..sent];

            let channel = part.channels.iter().find(|channel| channel.from == sender);
            let recorded = channel.map(|channel| channel.messages.as_slice()).unwrap_or_default();
            if recorded != in_flight {
                let from = name(sender);
                let to = name(receiver);
                let expected =
                    format!("in snapshot {snapshot}, the channel from {from} to {to} holds {in_flight:?}");
                let got = format!("the recorded channel holds {recorded:?}");
                return Err(Violation::new(CHANNELS, expected, got));
            }
            if !recorded.is_empty() {
                coverage.reach(coverage_goal::IN_CHANNEL);
            }
        }
        Ok(())
    }
}

impl<C: Computation> Monitor<Node<C>> for Cuts<C> {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node<C>>,
        nodes: &dyn Nodes<Node<C>>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Handled { node } => {
                if let Some(process) = nodes.process(*node) {
                    self.handled(*node, process);
                }
                Ok(())
            }
            MonitorEvent::Sent { from, to, message: Message::Basic { message, .. } } => {
                self.sent.entry((*from, *to)).or_default().push(message.clone());
                Ok(())
            }
            MonitorEvent::Output {
                node,
                output: Output::Recorded { snapshot, state, clock, sent, received },
            } => {
                let cut = Cut {
                    state: state.clone(),
                    clock: clock.clone(),
                    sent: sent.clone(),
                    received: received.clone(),
                };
                if nodes.process(*node).is_some_and(|process| process.view().recording.len() > 1) {
                    coverage.reach(coverage_goal::CONCURRENT);
                }
                self.recorded(*snapshot, *node, cut)
            }
            MonitorEvent::Output { output: Output::Completed { snapshot, global }, .. } => {
                self.completed(*snapshot, global, nodes.count(), coverage)
            }
            _ => Ok(()),
        }
    }
}

/// A monitor for the bank, which checks that every snapshot conserves money (D4), in addition to the
/// invariants of [`Cuts`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Money {
    cuts: Cuts<Bank>,
    /// The sum of the initial balances, which transfers never change.
    total: u64,
}

impl Money {
    /// Creates a monitor for a bank whose initial balances add up to `total`.
    pub fn new(total: u64) -> Self {
        Money { cuts: Cuts::default(), total }
    }
}

impl Monitor<Node<Bank>> for Money {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, Node<Bank>>,
        nodes: &dyn Nodes<Node<Bank>>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        if let MonitorEvent::Output { output: Output::Completed { snapshot, global }, .. } = event {
            let in_branches: u64 = global.states().sum();
            let in_flight: u64 = global.in_channels().map(|transfer| transfer.0).sum();
            if in_branches + in_flight != self.total {
                let expected = format!("snapshot {snapshot} adds up to {}", self.total);
                let got = format!("{in_branches} in the branches and {in_flight} in flight");
                return Err(Violation::new(ADDS_UP, expected, got));
            }
        }
        self.cuts.check(at, event, nodes, coverage)
    }
}

/// A monitor for a diffusing computation, which checks that termination is never announced too early (D6), in
/// addition to the invariants of [`Cuts`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Termination {
    cuts: Cuts<Diffusing>,
}

impl Monitor<Node<Diffusing>> for Termination {
    fn check(
        &mut self,
        at: Time,
        event: &MonitorEvent<'_, Node<Diffusing>>,
        nodes: &dyn Nodes<Node<Diffusing>>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match event {
            MonitorEvent::Output { output: Output::Completed { global, .. }, .. } => {
                let is_any_active = global.states().any(|work| *work > 0);
                let has_work_in_channels = global.in_channels().next().is_some();
                if !is_any_active && has_work_in_channels {
                    coverage.reach(coverage_goal::ONLY_CHANNELS);
                }
                if (is_any_active || has_work_in_channels) && unfinished(nodes).is_none() {
                    coverage.reach(coverage_goal::TOO_EARLY);
                }
            }
            MonitorEvent::Output { output: Output::Terminated(snapshot), .. } => {
                if let Some(got) = unfinished(nodes) {
                    let expected = format!(
                        "no announcement after snapshot {snapshot}, because the computation is still running"
                    );
                    return Err(Violation::new(NO_FALSE_CLAIM, expected, got));
                }
            }
            _ => {}
        }
        self.cuts.check(at, event, nodes, coverage)
    }
}

/// Explains why the computation has not terminated, or returns `None` if it has. This inspects all processes
/// at one instant, which only a simulator can do.
fn unfinished(nodes: &dyn Nodes<Node<Diffusing>>) -> Option<String> {
    let mut sent = 0;
    let mut received = 0;
    for node in (0..nodes.count() as u32).map(NodeId) {
        let Some(view) = nodes.process(node).map(Observe::view) else { continue };
        if view.state > 0 {
            return Some(format!("{} is still active (work units: {})", name(node), view.state));
        }
        sent += view.sent;
        received += view.received;
    }
    // `received` can also exceed `sent`, if the network duplicates a message or a process miscounts.
    if sent != received {
        return Some(format!("work is still in flight (messages sent: {sent}, received: {received})"));
    }
    None
}
