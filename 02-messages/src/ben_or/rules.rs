//! The invariants of Ben-Or's algorithm: the three safety properties of consensus, and the lemmas that prove
//! them (Aguilera and Toueg 2012, §4). Provided code.
//!
//! The monitor keeps its own record of the messages that each process has sent and received, so it does not
//! depend on the process's bookkeeping.

use super::message::{Bit, Message, Output};
use super::process::BenOr;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Time, Violation};
use std::collections::BTreeMap;

/// The main safety property of consensus.
pub const AGREEMENT: &str = "(BO1) agreement: no two processes decide different values";
/// Rules out the trivial algorithm that always decides a constant.
pub const VALIDITY: &str = "(BO2) validity: the decided value is some process's initial value";
/// Rules out repeated decisions and conflicting messages within one round.
pub const INTEGRITY: &str =
    "(BO3) integrity: a process decides once, and sends the same value to all processes";
/// A lemma that holds because two values cannot both have a majority.
pub const ONE_PROPOSAL: &str = "(BO4) at most one value is proposed in a round";
/// The lemma that extends agreement from one round to all later rounds.
pub const LOCKED: &str = "(BO5) once a value is decided, only that value is reported in later rounds";
/// Requires each step to be backed by enough received messages. This check detects most bugs before they
/// violate agreement.
pub const COUNTED: &str =
    "(BO6) every report, proposal and decision is justified by messages from at least n - f processes";
/// The liveness property, which holds with probability 1.
pub const TERMINATION: &str =
    "(BO7) termination: if at most f processes crash and no message is lost, all others decide";

/// Coverage goals that the monitor records. A test can require that its seeds reach them.
pub mod coverage_goal {
    /// None of the proposals that a process received had a value, so it chose its next preference at random.
    pub const FLIPPED: &str = "a process flips its coin";
    /// Between 1 and *f* of the received proposals had a value: enough to adopt it, but too few to decide it.
    pub const ADOPTED: &str = "a process adopts a proposal without deciding";
    /// Only some processes received *f* + 1 proposals in the round of the first decision.
    pub const NOT_TOGETHER: &str = "processes decide in different rounds";
    /// The sender is ahead of the receiver, which must store the message.
    pub const AHEAD: &str = "a process receives a message for a future round";
    /// The sender is behind the receiver, which must ignore the message.
    pub const BEHIND: &str = "a process receives a message for a past round";
    /// The run did not finish in the minimum of 2 rounds.
    pub const THIRD_ROUND: &str = "a process begins a third round";
    /// The coin flips left the processes with different preferences.
    pub const SPLIT: &str = "both values are reported in a round after the first";
}

/// The monitor's record of the messages of one phase: either all reports or all proposals. A value of `None`
/// stands for a proposal without a value, and never occurs in a report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Phase {
    /// The value that each process has sent, by round and sender.
    sent: BTreeMap<(u32, NodeId), Option<Bit>>,
    /// The values that each process has received, including its own, by round, receiver and sender.
    received: BTreeMap<(u32, NodeId, NodeId), Option<Bit>>,
}

impl Phase {
    fn send(&mut self, round: u32, from: NodeId, value: Option<Bit>) {
        self.sent.insert((round, from), value);
        self.received.insert((round, from, from), value);
    }

    /// Returns the values that `receiver` has received in `round`.
    fn received_by(&self, round: u32, receiver: NodeId) -> Vec<Option<Bit>> {
        let values = self.received.range((round, receiver, NodeId(0))..=(round, receiver, NodeId(u32::MAX)));
        values.map(|(_, value)| *value).collect()
    }

    /// Finds the first message in rounds `first..=last` with the opposite of `bit`, and returns its round,
    /// sender and value.
    fn find_opposite(&self, first: u32, last: u32, bit: Bit) -> Option<(u32, NodeId, Bit)> {
        for (&(round, from), &value) in self.sent.range((first, NodeId(0))..=(last, NodeId(u32::MAX))) {
            if let Some(value) = value
                && value != bit
            {
                return Some((round, from, value));
            }
        }
        None
    }
}

/// A monitor that checks the safety of Ben-Or's algorithm: agreement, validity, integrity and the lemmas of
/// the proof (invariants BO1 to BO6).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Invariants {
    initial: BTreeMap<NodeId, Bit>,
    faulty: usize,
    reports: Phase,
    proposals: Phase,
    decided: BTreeMap<NodeId, Output>,
}

impl Invariants {
    /// Creates a monitor for processes with these initial values, of which up to `faulty` may crash.
    pub fn new(initial: BTreeMap<NodeId, Bit>, faulty: usize) -> Self {
        Invariants { initial, faulty, ..Invariants::default() }
    }

    fn process_count(&self) -> usize {
        self.initial.len()
    }

    /// Returns *n* − *f*, the number of messages that complete a phase.
    fn quorum_size(&self) -> usize {
        self.process_count() - self.faulty
    }

    /// Checks a report as it is sent: all its copies carry the same value (BO3), it does not contradict a
    /// decision of an earlier round (BO5), and the proposals that its sender received justify it (BO6).
    fn report(
        &mut self,
        from: NodeId,
        round: u32,
        value: Bit,
        name: &str,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match self.reports.sent.get(&(round, from)).copied().flatten() {
            Some(before) if before == value => return Ok(()),
            Some(before) => {
                let expected = format!("{name} reports {before} to all processes in round {round}");
                return Err(Violation::new(INTEGRITY, expected, format!("{name} reports {value}")));
            }
            None => {}
        }

        if round > 1 {
            self.follows_from_proposals(from, round, value, name, coverage)?;
        } else if self.initial.get(&from) != Some(&value) || round == 0 {
            let expected = format!("{name} reports its initial value in round 1");
            let got = format!("{name} reports {value} in round {round}");
            return Err(Violation::new(COUNTED, expected, got));
        }

        let earliest = self.decided.values().min_by_key(|decided| decided.round);
        if let Some(decided) = earliest
            && decided.round < round
            && decided.value != value
        {
            let expected = format!("{}, which was decided in round {}", decided.value, decided.round);
            return Err(Violation::new(LOCKED, expected, format!("{name} reports {value} in round {round}")));
        }

        if round == 3 {
            coverage.reach(coverage_goal::THIRD_ROUND);
        }
        if round > 1 && self.reports.find_opposite(round, round, value).is_some() {
            coverage.reach(coverage_goal::SPLIT);
        }
        self.reports.send(round, from, Some(value));
        Ok(())
    }

    /// Checks that a report is justified (invariant BO6): it must repeat a value proposed to the sender in
    /// the previous round, if there was one.
    ///
    /// A process that has received more than *n* − *f* proposals may have used any *n* − *f* of them.
    fn follows_from_proposals(
        &self,
        from: NodeId,
        round: u32,
        value: Bit,
        name: &str,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let values = self.proposals.received_by(round - 1, from);
        if values.len() < self.quorum_size() {
            let expected =
                format!("{name} waits for {} proposals of round {}", self.quorum_size(), round - 1);
            let got = format!("{name} begins round {round} after receiving only {}", values.len());
            return Err(Violation::new(COUNTED, expected, got));
        }

        let proposing = values.iter().flatten().count();
        if proposing == 0 {
            coverage.reach(coverage_goal::FLIPPED);
            return Ok(());
        }
        if proposing <= self.faulty {
            coverage.reach(coverage_goal::ADOPTED);
        }

        // If the proposals without a value form a quorum, the process may have used only those, and flipped.
        let could_miss_all = values.len() - proposing >= self.quorum_size();
        if !could_miss_all && !values.contains(&Some(value)) {
            let expected = format!(
                "{name} adopts the value in {proposing} of the {} proposals it received",
                values.len()
            );
            let got = format!("{name} reports {value} in round {round}");
            return Err(Violation::new(COUNTED, expected, got));
        }
        Ok(())
    }

    /// Checks a proposal as it is sent: all its copies carry the same value (BO3), no other value is proposed
    /// in the round (BO4), and the reports that its sender received justify it (BO6).
    fn propose(&mut self, from: NodeId, round: u32, value: Option<Bit>, name: &str) -> Result<(), Violation> {
        match self.proposals.sent.get(&(round, from)) {
            Some(before) if *before == value => return Ok(()),
            Some(before) => {
                let expected = format!("{name} proposes {} to all processes in round {round}", show(*before));
                return Err(Violation::new(INTEGRITY, expected, format!("{name} proposes {}", show(value))));
            }
            None => {}
        }

        let values = self.reports.received_by(round, from);
        if values.len() < self.quorum_size() {
            let expected = format!("{name} waits for {} reports of round {round}", self.quorum_size());
            let got = format!("{name} proposes after receiving only {}", values.len());
            return Err(Violation::new(COUNTED, expected, got));
        }

        match value {
            Some(bit) => self.check_proposed_value(round, bit, &values, name)?,
            None => self.check_empty_proposal(round, &values, name)?,
        }
        self.proposals.send(round, from, value);
        Ok(())
    }

    /// Checks that no other value was proposed in `round`, and that more than half of all processes reported `bit`.
    fn check_proposed_value(
        &self,
        round: u32,
        bit: Bit,
        reports: &[Option<Bit>],
        name: &str,
    ) -> Result<(), Violation> {
        if let Some((_, proposer, _)) = self.proposals.find_opposite(round, round, bit) {
            let proposer = process_name(proposer);
            let expected = format!("no value, or the value that {proposer} proposed in round {round}");
            return Err(Violation::new(ONE_PROPOSAL, expected, format!("{name} proposes {bit}")));
        }

        let processes = self.process_count();
        let reporting = occurrences(reports, bit);
        if 2 * reporting <= processes {
            let expected = format!(
                "{name} proposes {bit} only if more than half of all {processes} processes report it"
            );
            let got = format!("{name} proposes {bit} with {reporting} of {processes} reports");
            return Err(Violation::new(COUNTED, expected, got));
        }
        Ok(())
    }

    /// Checks that a process that proposes no value has a quorum of `reports` in which no value has a majority.
    fn check_empty_proposal(&self, round: u32, reports: &[Option<Bit>], name: &str) -> Result<(), Violation> {
        let processes = self.process_count();
        // A process may ignore any reports beyond a quorum.
        let spare = reports.len() - self.quorum_size();
        for bit in [Bit::Zero, Bit::One] {
            let reporting = occurrences(reports, bit);
            if 2 * reporting.saturating_sub(spare) > processes {
                let expected = format!(
                    "{name} proposes {bit}, which {reporting} of {processes} processes reported to it"
                );
                let got = format!("{name} proposes no value in round {round}");
                return Err(Violation::new(COUNTED, expected, got));
            }
        }
        Ok(())
    }

    /// Checks a process's decision for agreement (BO1), validity (BO2) and integrity (BO3). No later round
    /// may report the other value (BO5), and the received proposals must justify the decision (BO6).
    fn decide(
        &mut self,
        node: NodeId,
        output: Output,
        name: &str,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let Output { value, round } = output;
        let got = format!("{name} decides {value} in round {round}");
        if let Some(before) = self.decided.get(&node) {
            let expected = format!(
                "no second decision: {name} already decided {} in round {}",
                before.value, before.round
            );
            return Err(Violation::new(INTEGRITY, expected, got));
        }
        if !self.initial.values().any(|initial| *initial == value) {
            let expected = "the initial value of some process";
            return Err(Violation::new(VALIDITY, expected, format!("{name} decides {value}")));
        }
        if let Some((other, decided)) = self.decided.iter().find(|(_, decided)| decided.value != value) {
            let other = process_name(*other);
            let expected = format!("{}, which {other} decided in round {}", decided.value, decided.round);
            return Err(Violation::new(AGREEMENT, expected, got));
        }

        let proposals = self.proposals.received_by(round, node);
        let proposing = occurrences(&proposals, value);
        if proposing <= self.faulty {
            let expected = format!(
                "{name} decides {value} only with at least {} proposals for it in round {round}",
                self.faulty + 1
            );
            return Err(Violation::new(COUNTED, expected, format!("{got} (proposals for it: {proposing})")));
        }
        if let Some((later, other, reported)) = self.reports.find_opposite(round + 1, u32::MAX, value) {
            let expected = format!("{value} in every report after round {round}, in which {name} decides it");
            let got = format!("{} reported {reported} in round {later}", process_name(other));
            return Err(Violation::new(LOCKED, expected, got));
        }

        if self.decided.values().any(|decided| decided.round != round) {
            coverage.reach(coverage_goal::NOT_TOGETHER);
        }
        self.decided.insert(node, output);
        Ok(())
    }
}

fn process_name(node: NodeId) -> String {
    format!("p{}", node.0 + 1)
}

fn show(value: Option<Bit>) -> String {
    match value {
        Some(bit) => bit.to_string(),
        None => "no value".to_string(),
    }
}

/// Returns how many of `values` are `bit`.
fn occurrences(values: &[Option<Bit>], bit: Bit) -> usize {
    values.iter().filter(|value| **value == Some(bit)).count()
}

impl Monitor<BenOr> for Invariants {
    fn check(
        &mut self,
        _at: Time,
        event: &MonitorEvent<'_, BenOr>,
        nodes: &dyn Nodes<BenOr>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        match *event {
            MonitorEvent::Sent { from, message: Message::Report { round, value }, .. } => {
                self.report(from, *round, *value, nodes.name(from), coverage)
            }
            MonitorEvent::Sent { from, message: Message::Proposal { round, value }, .. } => {
                self.propose(from, *round, *value, nodes.name(from))
            }
            MonitorEvent::Delivered { from, to, message } => {
                let (phase, round, value) = match *message {
                    Message::Report { round, value } => (&mut self.reports, round, Some(value)),
                    Message::Proposal { round, value } => (&mut self.proposals, round, value),
                };
                phase.received.insert((round, to, from), value);
                match nodes.process(to) {
                    Some(process) if round > process.round => coverage.reach(coverage_goal::AHEAD),
                    Some(process) if round < process.round => coverage.reach(coverage_goal::BEHIND),
                    _ => {}
                }
                Ok(())
            }
            MonitorEvent::Output { node, output } => self.decide(node, *output, nodes.name(node), coverage),
            MonitorEvent::Handled { .. } | MonitorEvent::Crashed { .. } | MonitorEvent::Restarted { .. } => {
                Ok(())
            }
        }
    }
}
