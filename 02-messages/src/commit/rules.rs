//! The invariants of two-phase commit. Provided code.
//!
//! AC1 to AC5 are the conditions on an *atomic commitment protocol* from Bernstein, Hadzilacos and Goodman,
//! §7.3. E6 to E8 are lemmas about this implementation. The monitor tracks the messages that have left each
//! node, because other nodes may act on them even if the sender crashes and forgets them.

use super::message::{Decision, Message, Output};
use super::node::{Node, View};
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Observe, Time, Violation};

/// No node commits while another aborts.
pub const AGREEMENT: &str = "(AC1) all nodes that decide reach the same decision";
/// A decision is final once it has been output or sent.
pub const FINAL: &str = "(AC2) a decision is never reversed, even after a crash";
/// Every participant can veto the transaction.
pub const UNANIMOUS: &str = "(AC3) commit is decided only if all participants have voted Yes";
/// Rules out the trivial protocol that always aborts.
pub const NONTRIVIAL: &str = "(AC4) if all participants vote Yes and nothing fails, the decision is commit";
/// The liveness property. It allows blocking while a node is down.
pub const PROGRESS: &str = "(AC5) once all failures are repaired, all nodes decide";
/// A participant in doubt must learn the decision from another node.
pub const IN_DOUBT: &str = "(E6) a participant that has voted Yes never decides on its own";
/// A participant's vote survives a crash, because the participant logs it first.
pub const MEMORY: &str = "(E7) a participant never forgets a Yes vote, and never votes both ways";
/// A restarted coordinator never runs the vote again, because its log shows that the transaction has begun.
pub const ONCE: &str =
    "(E8) a transaction starts only once: after a crash, it is aborted unless the log records a commit";

/// Coverage goals that the monitor records. A test can require that its seeds reach them.
pub mod coverage_goal {
    /// A participant crashed between its vote and the decision.
    pub const RESTART_IN_DOUBT: &str = "a participant restarts in doubt";
    /// The coordinator crashed without a commit record in its log.
    pub const PRESUMED_ABORT: &str = "a coordinator restarts and presumes abort";
    /// The coordinator crashed after it had decided to commit.
    pub const COMMITTED_RESTART: &str = "a coordinator restarts after it has committed";
    /// A participant obtained the decision from a peer instead of the coordinator (cooperative termination).
    pub const TOLD_BY_PEER: &str = "a participant in doubt learns the decision from another participant";
    /// A participant aborted without ever voting Yes.
    pub const ABORTED_ALONE: &str = "a participant aborts before it has voted";
    /// The coordinator has to answer a vote with its decision.
    pub const LATE_YES: &str = "a Yes arrives after the abort";
    /// The coordinator received a Yes from every participant.
    pub const COMMITTED: &str = "a transaction commits";
    /// The coordinator timed out or crashed before it could commit.
    pub const YES_IN_VAIN: &str = "all have voted Yes, and the coordinator aborts";
}

/// The monitor's record of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Record {
    /// Whether the node has sent a Yes.
    yes: bool,
    /// Whether the node has sent a No.
    no: bool,
    /// Whether the node's Yes reached the coordinator before the coordinator's first crash. Later votes must
    /// not count.
    counted: bool,
    /// The decision that the node has output or sent, in any incarnation.
    decided: Option<Decision>,
    /// The decision that the node has output or sent in its current incarnation.
    decided_since_start: Option<Decision>,
    /// Whether the node has received each decision, indexed by [`Decision`]. A crash does not reset this,
    /// because the node may have logged the decision.
    received_decision: [bool; 2],
}

/// A monitor that checks the safety of two-phase commit: decisions agree, are final, and commit only after
/// unanimous Yes votes (AC1 to AC3), and nodes honor their votes and logs (E6 to E8).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Invariants {
    coordinator: NodeId,
    participants: Vec<NodeId>,
    /// One record per node, indexed by node ID.
    records: Vec<Record>,
    /// Whether the coordinator has sent a `VoteReq`.
    begun: bool,
    /// Whether the coordinator has crashed after sending a `VoteReq`, so that it must not request votes
    /// again.
    crashed_after_begin: bool,
}

impl Invariants {
    /// Creates a monitor for one transaction. The IDs of the nodes must be consecutive, starting at 0.
    pub fn new(coordinator: NodeId, participants: &[NodeId]) -> Self {
        let records = vec![Record::default(); participants.len() + 1];
        Invariants {
            coordinator,
            participants: participants.to_vec(),
            records,
            begun: false,
            crashed_after_begin: false,
        }
    }

    /// Returns the name that `node` has in diagrams.
    fn name(&self, node: NodeId) -> String {
        match self.participants.iter().position(|participant| *participant == node) {
            Some(index) => format!("p{}", index + 1),
            None => "c".to_string(),
        }
    }

    /// Returns the names of the participants whose record does not satisfy `has`.
    fn participants_without(&self, has: fn(&Record) -> bool) -> Vec<String> {
        let missing = self.participants.iter().filter(|node| !has(&self.records[node.index()]));
        missing.map(|node| self.name(*node)).collect()
    }

    /// Checks a decision that a node outputs or sends. It must match all earlier decisions (AC1, AC2), be
    /// justified by the votes (AC3, E8), and not be made alone by a participant that voted Yes (E6).
    fn decides(
        &mut self,
        node: NodeId,
        decision: Decision,
        name: &str,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let Record { yes: voted_yes, decided, received_decision, .. } = self.records[node.index()];
        self.records[node.index()].decided_since_start = Some(decision);
        if let Some(before) = decided {
            if before == decision {
                return Ok(());
            }
            let expected = format!("{name} keeps its earlier decision, {before}");
            return Err(Violation::new(FINAL, expected, format!("{name} decides {decision}")));
        }

        let missing = self.participants_without(|record| record.yes);
        if decision == Decision::Commit && !missing.is_empty() {
            let expected = format!("Yes votes from all {} participants", self.participants.len());
            let got = format!("{name} commits without a Yes from {}", missing.join(" "));
            return Err(Violation::new(UNANIMOUS, expected, got));
        }

        if voted_yes && !received_decision[decision as usize] {
            let expected = format!("{name} has voted Yes and waits until it receives the decision");
            let how = if received_decision.contains(&true) {
                " after receiving the opposite"
            } else {
                " on its own"
            };
            return Err(Violation::new(IN_DOUBT, expected, format!("{name} decides {decision}{how}")));
        }

        let commits_after_crash =
            node == self.coordinator && self.crashed_after_begin && decision == Decision::Commit;
        if commits_after_crash && let Some(late) = self.participants_without(|record| record.counted).first()
        {
            let expected = format!("abort, because {name} crashed before it received the Yes from {late}");
            return Err(Violation::new(ONCE, expected, format!("{name} decides commit")));
        }

        for (other, record) in (0..).map(NodeId).zip(&self.records) {
            if let Some(first) = record.decided
                && first != decision
            {
                let expected = format!("{first}, which {} has decided", self.name(other));
                return Err(Violation::new(AGREEMENT, expected, format!("{name} decides {decision}")));
            }
        }

        self.records[node.index()].decided = Some(decision);
        match (node == self.coordinator, decision) {
            (true, Decision::Commit) => coverage.reach(coverage_goal::COMMITTED),
            (true, Decision::Abort) if missing.is_empty() => coverage.reach(coverage_goal::YES_IN_VAIN),
            (false, Decision::Abort) if !voted_yes => coverage.reach(coverage_goal::ABORTED_ALONE),
            _ => {}
        }
        Ok(())
    }

    /// Checks that a participant never votes both ways (invariant E7).
    ///
    /// A participant that voted Yes and then learned of an abort may repeat its Yes after a restart, because
    /// the crash may have erased its knowledge of the abort.
    fn votes(&mut self, node: NodeId, yes: bool, name: &str) -> Result<(), Violation> {
        let record = &mut self.records[node.index()];
        let has_aborted = record.decided == Some(Decision::Abort);
        let aborted_since_start = record.decided_since_start == Some(Decision::Abort);
        let aborted_without_yes = has_aborted && !record.yes;
        let must_vote_no = record.no || aborted_since_start || aborted_without_yes;
        if yes && must_vote_no {
            let expected = format!("{name} votes No, because it has aborted");
            return Err(Violation::new(MEMORY, expected, format!("{name} votes Yes")));
        }
        if !yes && record.yes && !has_aborted {
            let expected = format!("{name} repeats its earlier Yes");
            return Err(Violation::new(MEMORY, expected, format!("{name} votes No")));
        }

        if yes {
            record.yes = true;
        } else {
            record.no = true;
        }
        Ok(())
    }

    /// Checks a message as it leaves its sender.
    fn sent(
        &mut self,
        from: NodeId,
        message: &Message,
        name: &str,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match message {
            Message::VoteReq if self.crashed_after_begin => {
                let expected =
                    format!("{name} requests no more votes, because it crashed after requesting them");
                Err(Violation::new(ONCE, expected, "a VoteReq after the restart"))
            }
            Message::VoteReq => {
                self.begun = true;
                Ok(())
            }
            Message::Yes => self.votes(from, true, name),
            Message::No => self.votes(from, false, name),
            Message::Decided(decision) => self.decides(from, *decision, name, coverage),
            // Only a commit is acknowledged.
            Message::Ack => self.decides(from, Decision::Commit, name, coverage),
            Message::DecisionReq => Ok(()),
        }
    }

    /// Checks that a restarted node has not reversed its decision (AC2), forgotten its Yes vote (E7) or
    /// started the transaction again (E8). The node may not have sent anything yet, so this inspects its
    /// [`View`].
    fn restarted(
        &self,
        node: NodeId,
        view: View,
        name: &str,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let decision = view.decision();
        let record = self.records[node.index()];
        let got = || format!("{name} restarted without a decision");
        if decision.is_none() && record.decided == Some(Decision::Commit) {
            return Err(Violation::new(FINAL, format!("{name} recovers its commit from the log"), got()));
        }
        match view {
            View::Participant { in_doubt, .. } => {
                if record.yes && !in_doubt && decision.is_none() {
                    let expected = format!("{name} recovers its Yes vote from the log");
                    let got = format!("{name} restarted as if it had never voted");
                    return Err(Violation::new(MEMORY, expected, got));
                }
                if in_doubt {
                    coverage.reach(coverage_goal::RESTART_IN_DOUBT);
                }
            }
            View::Coordinator { .. } => match decision {
                Some(Decision::Commit) => coverage.reach(coverage_goal::COMMITTED_RESTART),
                Some(Decision::Abort) => coverage.reach(coverage_goal::PRESUMED_ABORT),
                None if self.crashed_after_begin => {
                    let expected = format!("{name} recovers a commit from the log, or else presumes abort");
                    return Err(Violation::new(ONCE, expected, got()));
                }
                None => {}
            },
        }
        Ok(())
    }

    /// Records a decision or a Yes vote as it is delivered.
    fn delivered(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message,
        view: Option<View>,
        coverage: &mut Coverage,
    ) {
        match message {
            Message::Decided(decision) => {
                self.records[to.index()].received_decision[*decision as usize] = true;
                if view.is_some_and(|view| view.is_in_doubt()) && from != self.coordinator {
                    coverage.reach(coverage_goal::TOLD_BY_PEER);
                }
            }
            Message::Yes if to == self.coordinator => {
                if !self.crashed_after_begin {
                    self.records[from.index()].counted = true;
                }
                if self.records[to.index()].decided_since_start == Some(Decision::Abort) {
                    coverage.reach(coverage_goal::LATE_YES);
                }
            }
            _ => {}
        }
    }
}

impl Monitor<Node> for Invariants {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, Node>,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Sent { from, message, .. } => self.sent(from, message, nodes.name(from), coverage),
            MonitorEvent::Delivered { from, to, message } => {
                let view = nodes.process(to).map(Observe::view);
                self.delivered(from, to, message, view, coverage);
                Ok(())
            }
            MonitorEvent::Output { node, output: Output(decision) } => {
                self.decides(node, *decision, nodes.name(node), coverage)
            }
            MonitorEvent::Crashed { node } => {
                if self.begun && node == self.coordinator {
                    self.crashed_after_begin = true;
                }
                self.records[node.index()].decided_since_start = None;
                Ok(())
            }
            MonitorEvent::Restarted { node } => match nodes.process(node).map(Observe::view) {
                Some(view) => self.restarted(node, view, nodes.name(node), coverage),
                // The node crashed again during its start handler.
                None => Ok(()),
            },
            MonitorEvent::Handled { .. } => Ok(()),
        }
    }
}
