//! Detects a run in which two-phase commit blocks (Bernstein, Hadzilacos and Goodman §7.3; Skeen,
//! *Nonblocking Commit Protocols*, 1981). Provided code.
//!
//! A protocol is *nonblocking* if the running nodes can always decide, even if other nodes decided and then
//! crashed. This monitor states that property, so that the model checker can find a counterexample for
//! two-phase commit.

use super::message::{Decision, Message, Output};
use super::node::Node;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Observe, Time, Violation};
use std::collections::BTreeSet;

/// The property that two-phase commit violates.
pub const NONBLOCKING: &str =
    "(nonblocking) running participants can decide among themselves while the coordinator is down";

/// A monitor that reports a violation once the protocol is blocked: all participants are in doubt (they voted
/// Yes and do not know the decision), and have queried each other since the coordinator crashed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Blocking {
    coordinator: NodeId,
    participants: Vec<NodeId>,
    /// If set, only runs in which the coordinator made this decision count as blocked.
    after: Option<Decision>,
    /// The coordinator's decision before it crashed.
    decided: Option<Decision>,
    /// Whether the coordinator has crashed and has handled no event since.
    down: bool,
    /// Whether the coordinator is running its start handler. The model checker restarts a node in the same
    /// step in which it crashes.
    restarting: bool,
    /// The (sender, receiver) pairs of the `DecisionReq` messages since the crash. A participant in doubt
    /// does not answer them.
    asked: BTreeSet<(NodeId, NodeId)>,
}

impl Blocking {
    /// Creates a monitor for a transaction among these nodes.
    pub fn new(coordinator: NodeId, participants: &[NodeId]) -> Self {
        Blocking {
            coordinator,
            participants: participants.to_vec(),
            after: None,
            decided: None,
            down: false,
            restarting: false,
            asked: BTreeSet::new(),
        }
    }

    /// Restricts the search to runs in which the coordinator output `decision` before it crashed.
    pub fn after(mut self, decision: Decision) -> Self {
        self.after = Some(decision);
        self
    }

    /// Returns whether every participant is in doubt, and has asked every other one for the decision.
    fn is_blocked(&self, nodes: &dyn Nodes<Node>) -> bool {
        let in_doubt = |node: &NodeId| nodes.process(*node).is_some_and(|node| node.view().is_in_doubt());
        let pairs = self.participants.len() * (self.participants.len() - 1);
        self.asked.len() == pairs && self.participants.iter().all(in_doubt)
    }
}

impl Monitor<Node> for Blocking {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        _marks: &mut Coverage,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Output { node, output: Output(decision) }
                if node == self.coordinator && !self.restarting =>
            {
                self.decided = Some(*decision);
            }
            MonitorEvent::Crashed { node } if node == self.coordinator => {
                // If the search requires a particular decision, a crash without that decision does not count.
                self.down = self.after.is_none() || self.after == self.decided;
                self.restarting = true;
                self.asked.clear();
            }
            MonitorEvent::Restarted { node } if node == self.coordinator => self.restarting = false,
            MonitorEvent::Handled { node } if node == self.coordinator && !self.restarting => {
                self.down = false
            }
            MonitorEvent::Sent { from, to, message: Message::DecisionReq }
                if to != self.coordinator && self.down =>
            {
                self.asked.insert((from, to));
                if self.is_blocked(nodes) {
                    let decided = match self.decided {
                        Some(decision) => decision.to_string(),
                        None => "nothing".to_string(),
                    };
                    let got = format!("all participants are in doubt; the coordinator had decided {decided}");
                    let expected = "at least one participant can decide";
                    return Err(Violation::new(NONBLOCKING, expected, got));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
