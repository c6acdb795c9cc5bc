//! The invariants of single-decree Paxos, and the monitor that checks them. Provided code.
//!
//! The invariants are numbered as in the handout. The monitor tracks the messages that nodes have *sent*,
//! because other nodes rely on such a message even if its sender crashes and forgets it.

use crate::ballot::{Ballot, Proposal, Value};
use crate::message::{Message, Output};
use crate::node::{Node, View};
use crate::recovery;
use simnet::checked::Rename;
use simnet::text::plural;
use simnet::{Coverage, Monitor, MonitorEvent, NodeId, Nodes, Observe, Time, Violation};
use std::collections::{BTreeMap, BTreeSet};

/// Validity, which rules out a protocol that always chooses a fixed value.
pub const PROPOSED: &str = "(1) only a value that a client requested is chosen";
/// Agreement, the central safety property of consensus.
pub const AGREEMENT: &str = "(2) at most one value is chosen";
/// No learner, proposer or client reports a value before a majority has accepted it in one ballot.
pub const LEARNED: &str = "(3) only a chosen value is learned";
/// Acceptors keep their promises (the paper's P1a).
pub const PROMISE: &str = "(4) an acceptor rejects every ballot below its promise, even after a crash";
/// Accepting a ballot also promises it.
pub const ACCEPTED_BELOW: &str = "(5) an acceptor's accepted ballot is never above its promised one";
/// A ballot identifies a proposal, so votes can be counted by ballot.
pub const ONE_VALUE: &str = "(6) a ballot has at most one value";
/// The invariant that ballots are unique, so that a ballot cannot be given a second value.
pub const ONE_USE: &str = "(7) a ballot belongs to one proposer, and is never reused, even after a crash";
/// The constraint on proposers from which the paper derives agreement (§2.2).
pub const P2C: &str = "(8) P2c: a proposal needs promises from a majority, and has the value of the highest proposal that they report";
/// The invariant that acceptors report their votes correctly. Proposers rely on these reports to pick a safe
/// value (the paper's P2c).
pub const MEMORY: &str =
    "(9) an acceptor remembers and reports its highest accepted proposal, even after a crash";

/// Coverage goals: situations that a test over many seeds can require at least one seed to reach.
pub mod coverage_goal {
    /// A proposer proposes a value that was reported in phase 1.
    pub const ADOPTED: &str = "a proposer adopts a previously accepted value";
    /// Phase 1 reports several proposals with different values.
    pub const CONFLICT: &str = "promises report different values";
    /// An acceptor refuses a ballot for which no `Accept` has been sent yet.
    pub const PREPARE_REFUSED: &str = "a Prepare below the promise is refused";
    /// An acceptor refuses a ballot that has reached phase 2.
    pub const ACCEPT_REFUSED: &str = "an Accept below the promise is refused";
    /// The chosen value is accepted by a majority in a second ballot.
    pub const CHOSEN_AGAIN: &str = "a value is chosen in two ballots";
    /// A `Promise` arrives after its proposer has moved to a higher ballot.
    pub const LATE_PROMISE: &str = "a Promise for an older ballot arrives";
    /// An acceptor has to recover a promise.
    pub const ACCEPTOR_RESTART: &str = "an acceptor restarts after a promise";
    /// An acceptor has to recover an accepted proposal.
    pub const ACCEPTOR_RESTART_ACCEPTED: &str = "an acceptor restarts after accepting a proposal";
    /// A proposer has to recover its round.
    pub const PROPOSER_RESTART: &str = "a proposer restarts after starting a ballot";
    /// A learner that has not learned the value receives a `Chosen`.
    pub const TOLD: &str = "a learner learns the value by asking a proposer";
}

/// What an acceptor is committed to by the messages that it has sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Rename)]
struct Commitment {
    /// The highest ballot in any `Promise` or `Accepted` that it has sent.
    promised: Option<Ballot>,
    /// The highest-numbered proposal in any `Promise` or `Accepted` that it has sent.
    accepted: Option<Proposal>,
}

/// The first use of a ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename)]
struct BallotStart {
    proposer: NodeId,
    /// The number of times that the proposer had crashed by then.
    incarnation: u32,
}

/// The chosen value.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename)]
struct Decision {
    value: Value,
    /// All ballots in which a majority accepted the value.
    ballots: BTreeSet<Ballot>,
}

/// A monitor that checks the safety invariants of Paxos (numbers 1 to 9, defined above) throughout one run.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename)]
pub struct Invariants {
    acceptors: BTreeSet<NodeId>,
    requested_values: BTreeSet<Value>,
    commitments: BTreeMap<NodeId, Commitment>,
    /// For each ballot that is still in phase 1, the promises that its proposer has received.
    promises: BTreeMap<Ballot, BTreeMap<NodeId, Option<Proposal>>>,
    /// The ballots for which a `Prepare` has been sent.
    started: BTreeMap<Ballot, BallotStart>,
    /// The highest ballot that each proposer has started.
    highest: BTreeMap<NodeId, Ballot>,
    /// The number of times that each proposer has crashed since its first ballot.
    incarnations: BTreeMap<NodeId, u32>,
    /// The value that was proposed in each ballot.
    proposed: BTreeMap<Ballot, Value>,
    /// For each proposal, the acceptors that have accepted it.
    votes: BTreeMap<(Ballot, Value), BTreeSet<NodeId>>,
    chosen: Option<Decision>,
}

impl Invariants {
    /// Creates a monitor for a cluster with the given acceptors, whose clients request `values`.
    pub fn new(acceptors: &[NodeId], values: &[Value]) -> Self {
        Invariants {
            acceptors: acceptors.iter().copied().collect(),
            requested_values: values.iter().cloned().collect(),
            commitments: BTreeMap::new(),
            promises: BTreeMap::new(),
            started: BTreeMap::new(),
            highest: BTreeMap::new(),
            incarnations: BTreeMap::new(),
            proposed: BTreeMap::new(),
            votes: BTreeMap::new(),
            chosen: None,
        }
    }

    /// Returns the quorum size without calling the student's `majority`, which may be wrong.
    fn majority(&self) -> usize {
        self.acceptors.len() / 2 + 1
    }

    /// Adds a requested value to those that may be chosen. This is needed because tests can inject requests
    /// for values that no configured client has.
    fn record_request(&mut self, value: &Value) {
        self.requested_values.insert(value.clone());
    }

    /// Checks invariant 7 (a ballot has one proposer and is never reused) when `from` sends a `Prepare`.
    pub fn prepare(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        nodes: &dyn Nodes<Node>,
    ) -> Result<(), Violation> {
        let name = nodes.name(from);
        let incarnation = self.incarnations.get(&from).copied().unwrap_or(0);
        if let Some(start) = self.started.get(&ballot) {
            if start.proposer != from {
                let expected = format!("ballot {ballot} is used only by {}", nodes.name(start.proposer));
                return Err(Violation::new(ONE_USE, expected, format!("{name} also sends Prepare {ballot}")));
            }
            if start.incarnation != incarnation {
                recovery::exit_if_unimplemented(from, nodes);
                let expected =
                    format!("{name} starts a ballot above {ballot}, which it used before it crashed");
                let got = format!("{name} sends Prepare {ballot} again");
                return Err(Violation::new(ONE_USE, expected, got));
            }
            return Ok(()); // A retransmission.
        }

        if let Some(highest) = self.highest.get(&from)
            && *highest > ballot
        {
            if incarnation > 0 {
                recovery::exit_if_unimplemented(from, nodes);
            }
            let expected = format!("{name} starts a ballot above {highest}, its highest so far");
            return Err(Violation::new(ONE_USE, expected, format!("{name} sends Prepare {ballot}")));
        }
        self.started.insert(ballot, BallotStart { proposer: from, incarnation });
        self.highest.insert(from, ballot);
        Ok(())
    }

    /// Checks invariants 4 (an acceptor keeps its promises) and 9 (it reports its highest accepted proposal)
    /// when `from` sends a `Promise`.
    fn promise(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        report: Option<&Proposal>,
        name: &str,
    ) -> Result<(), Violation> {
        let commitment = self.commitments.entry(from).or_default();
        if let Some(promised) = commitment.promised
            && ballot < promised
        {
            let expected = format!("{name} rejects ballot {ballot}, because it has promised {promised}");
            return Err(Violation::new(PROMISE, expected, format!("{name} sends Promise {ballot}")));
        }
        commitment.promised = Some(ballot);

        if let Some(accepted) = &commitment.accepted
            && report.is_none_or(|report| report.ballot < accepted.ballot)
        {
            let expected = format!("{name} reports {accepted} or a higher proposal");
            let got = format!("its Promise for ballot {ballot} reports {}", or_nothing(report));
            return Err(Violation::new(MEMORY, expected, got));
        }
        if let Some(report) = report
            && self.proposed.get(&report.ballot) != Some(&report.value)
        {
            let expected = format!("{name} reports a proposal that some proposer sent");
            let got = format!("its Promise for ballot {ballot} reports {report}, which was never proposed");
            return Err(Violation::new(MEMORY, expected, got));
        }

        // The report is the first evidence of a vote if the acceptor crashed before it sent `Accepted`.
        commitment.accepted = report.cloned();
        Ok(())
    }

    /// Checks invariants 6 (a ballot has at most one value) and 8 (the promises of a majority justify that
    /// value) when a proposer sends an `Accept`.
    fn propose(&mut self, proposal: &Proposal, name: &str, coverage: &mut Coverage) -> Result<(), Violation> {
        if let Some(value) = self.proposed.get(&proposal.ballot) {
            if *value != proposal.value {
                let expected = format!("ballot {} has only the value {value}", proposal.ballot);
                return Err(Violation::new(ONE_VALUE, expected, format!("{name} sends Accept {proposal}")));
            }
            return Ok(());
        }

        let no_promises = BTreeMap::new();
        let reports = self.promises.get(&proposal.ballot).unwrap_or(&no_promises);
        if !justified(reports, &proposal.value, self.majority()) {
            let reports: Vec<String> = reports.values().map(|report| or_nothing(report.as_ref())).collect();
            let expected = format!(
                "{} for ballot {}, and an Accept with the value of the highest proposal reported",
                plural(self.majority(), "promise"),
                proposal.ballot
            );
            let got = format!(
                "{name} sends Accept {proposal} after {}; reported: [{}]",
                plural(reports.len(), "promise"),
                reports.join("; ")
            );
            return Err(Violation::new(P2C, expected, got));
        }

        let found: BTreeSet<&Value> = reports.values().flatten().map(|report| &report.value).collect();
        if found.contains(&proposal.value) {
            coverage.reach(coverage_goal::ADOPTED);
        }
        if found.len() > 1 {
            coverage.reach(coverage_goal::CONFLICT);
        }

        self.proposed.insert(proposal.ballot, proposal.value.clone());
        self.promises.remove(&proposal.ballot);
        Ok(())
    }

    /// Records the vote when `from` sends an `Accepted`. Once the proposal has a majority, checks invariants
    /// 1 (validity) and 2 (agreement).
    fn accepted(
        &mut self,
        from: NodeId,
        proposal: &Proposal,
        name: &str,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        // If the run continues after an illegal vote, that vote counts towards a majority like any other.
        if let Err(violation) = self.check_vote(from, proposal, name)
            && !violation.is_ignored()
        {
            return Err(violation);
        }

        let votes = self.votes.entry((proposal.ballot, proposal.value.clone())).or_default();
        votes.insert(from);
        if votes.len() >= self.majority() {
            self.choose(proposal, coverage)?;
        }
        Ok(())
    }

    /// Checks invariants 4 (an acceptor keeps its promises) and 6 (a ballot has at most one value) when `from`
    /// sends an `Accepted`.
    fn check_vote(&mut self, from: NodeId, proposal: &Proposal, name: &str) -> Result<(), Violation> {
        let commitment = self.commitments.entry(from).or_default();
        // Repeating the latest vote is harmless, even after a higher promise, because it accepts nothing new.
        let is_new = commitment.accepted.as_ref() != Some(proposal);
        if let Some(promised) = commitment.promised
            && is_new
            && proposal.ballot < promised
        {
            let expected =
                format!("{name} rejects ballot {}, because it has promised {promised}", proposal.ballot);
            return Err(Violation::new(PROMISE, expected, format!("{name} accepts {proposal}")));
        }
        commitment.promised = commitment.promised.max(Some(proposal.ballot));
        if commitment.accepted.as_ref().is_none_or(|accepted| accepted.ballot < proposal.ballot) {
            commitment.accepted = Some(proposal.clone());
        }

        if let Some(value) = self.proposed.get(&proposal.ballot)
            && *value != proposal.value
        {
            let expected = format!("ballot {} has only the value {value}", proposal.ballot);
            return Err(Violation::new(ONE_VALUE, expected, format!("{name} has accepted {proposal}")));
        }
        Ok(())
    }

    /// Checks invariants 1 (only a requested value is chosen) and 2 (at most one value is chosen) when a
    /// majority has accepted `proposal`.
    fn choose(&mut self, proposal: &Proposal, coverage: &mut Coverage) -> Result<(), Violation> {
        if !self.requested_values.contains(&proposal.value) {
            let expected = "a value that a client requested".to_string();
            return Err(Violation::new(PROPOSED, expected, format!("{proposal} is chosen")));
        }

        let Some(Decision { value, ballots }) = &mut self.chosen else {
            let ballots = BTreeSet::from([proposal.ballot]);
            self.chosen = Some(Decision { value: proposal.value.clone(), ballots });
            return Ok(());
        };
        if *value != proposal.value {
            let first = ballots.first().expect("a chosen value has at least one ballot");
            let expected = format!("{value}, chosen at ballot {first}, is the only chosen value");
            return Err(Violation::new(AGREEMENT, expected, format!("{proposal} is chosen too")));
        }
        let is_new_ballot = ballots.insert(proposal.ballot);
        if is_new_ballot {
            coverage.reach(coverage_goal::CHOSEN_AGAIN);
        }
        Ok(())
    }

    /// Checks invariant 3 (only a chosen value is learned) when the node `name` reports `value` as chosen.
    fn learned(&self, value: &Value, name: &str) -> Result<(), Violation> {
        let expected = match &self.chosen {
            Some(chosen) if chosen.value == *value => return Ok(()),
            Some(chosen) => format!("{name} reports the chosen value, {}", chosen.value),
            None => format!("{name} reports no value, because no ballot has a majority yet"),
        };
        Err(Violation::new(LEARNED, expected, format!("{name} reports {value} as chosen")))
    }

    /// Checks an acceptor's in-memory state: it has forgotten neither a promise (invariant 4) nor an accepted
    /// proposal (9), and its accepted ballot is not above its promised one (5).
    fn check_state(&self, node: NodeId, nodes: &dyn Nodes<Node>, restarted: bool) -> Result<(), Violation> {
        let Some(process) = nodes.process(node) else { return Ok(()) };
        let View::Acceptor { promised, accepted } = process.view() else { return Ok(()) };
        let name = nodes.name(node);

        // In the comparisons below, `None` is lower than every ballot.
        let accepted_ballot = accepted.as_ref().map(|proposal| proposal.ballot);
        if accepted_ballot > promised {
            let expected = format!("{name} has promised at least the ballot that it accepted");
            let got = format!(
                "{name} has promised {}, and accepted {}",
                or_nothing(promised.as_ref()),
                or_nothing(accepted.as_ref())
            );
            return Err(Violation::new(ACCEPTED_BELOW, expected, got));
        }

        let Some(commitment) = self.commitments.get(&node) else { return Ok(()) };
        let when = if restarted { "after its restart, " } else { "" };
        if promised < commitment.promised {
            // `restarted` is not set yet when the start handler is checked.
            if promised.is_none() {
                recovery::exit_if_unimplemented(node, nodes);
            }
            let expected = format!(
                "{name} remembers its promise of ballot {}",
                or_nothing(commitment.promised.as_ref())
            );
            let got = format!("{when}{name} has promised {}", or_nothing(promised.as_ref()));
            return Err(Violation::new(PROMISE, expected, got));
        }
        if accepted_ballot < commitment.accepted.as_ref().map(|proposal| proposal.ballot) {
            let expected =
                format!("{name} remembers that it accepted {}", or_nothing(commitment.accepted.as_ref()));
            let got = format!("{when}{name} has accepted {}", or_nothing(accepted.as_ref()));
            return Err(Violation::new(MEMORY, expected, got));
        }
        Ok(())
    }

    /// Checks a message that `from` sends.
    fn check_sent(
        &mut self,
        from: NodeId,
        message: &Message,
        nodes: &dyn Nodes<Node>,
        coverage: &mut Coverage,
    ) -> Result<(), Violation> {
        let name = nodes.name(from);
        match message {
            Message::Request { value } => self.record_request(value),
            Message::Prepare { ballot } => self.prepare(from, *ballot, nodes)?,
            Message::Promise { ballot, accepted } => self.promise(from, *ballot, accepted.as_ref(), name)?,
            Message::Accept(proposal) => self.propose(proposal, name, coverage)?,
            Message::Accepted(proposal) => self.accepted(from, proposal, name, coverage)?,
            Message::Nack { ballot, .. } => {
                if self.proposed.contains_key(ballot) {
                    coverage.reach(coverage_goal::ACCEPT_REFUSED);
                } else {
                    coverage.reach(coverage_goal::PREPARE_REFUSED);
                }
            }
            // The sender of a Chosen claims to have learned the value.
            Message::Chosen { value } => self.learned(value, name)?,
            Message::Ask => {}
        }
        Ok(())
    }

    /// Records a message from `from` that is about to be handled by `receiver`.
    fn record_delivery(
        &mut self,
        from: NodeId,
        receiver: Option<&Node>,
        message: &Message,
        coverage: &mut Coverage,
    ) {
        let view = receiver.map(Observe::view);
        match message {
            Message::Promise { ballot, accepted } => {
                if let Some(View::Proposer { ballot: Some(current), .. }) = view
                    && current > *ballot
                {
                    coverage.reach(coverage_goal::LATE_PROMISE);
                }
                // Record the promise only while its ballot is in phase 1. Promises are used to check the
                // ballot's value, so later ones do not matter.
                if self.acceptors.contains(&from) && !self.proposed.contains_key(ballot) {
                    let promises = self.promises.entry(*ballot).or_default();
                    promises.entry(from).or_insert_with(|| accepted.clone());
                }
            }
            Message::Chosen { .. } if view == Some(View::Learner { learned: None }) => {
                coverage.reach(coverage_goal::TOLD);
            }
            _ => {}
        }
    }
}

/// Returns whether the paper's rule P2c allows proposing `value`: some majority of the promises either
/// reports no proposal, or has `value` in its highest-numbered proposal.
fn justified(reports: &BTreeMap<NodeId, Option<Proposal>>, value: &Value, majority: usize) -> bool {
    if count_up_to(reports, None) >= majority {
        return true;
    }
    let mut with_value = reports.values().flatten().filter(|report| report.value == *value);
    with_value.any(|report| count_up_to(reports, Some(report.ballot)) >= majority)
}

/// Returns the number of promises that report no proposal with a ballot above `highest`. `None` compares
/// below every ballot, so a promise that reports nothing always counts.
fn count_up_to(reports: &BTreeMap<NodeId, Option<Proposal>>, highest: Option<Ballot>) -> usize {
    let ballots = reports.values().map(|report| report.as_ref().map(|proposal| proposal.ballot));
    ballots.filter(|ballot| *ballot <= highest).count()
}

/// Formats an optional ballot or proposal, with `nothing` for `None`.
pub(crate) fn or_nothing(item: Option<&impl ToString>) -> String {
    match item {
        Some(item) => item.to_string(),
        None => "nothing".to_string(),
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
            MonitorEvent::Sent { from, message, .. } => self.check_sent(from, message, nodes, coverage),
            MonitorEvent::Delivered { from, to, message } => {
                self.record_delivery(from, nodes.process(to), message, coverage);
                Ok(())
            }
            MonitorEvent::Output { node, output } => match output {
                Output::Asked(value) => {
                    self.record_request(value);
                    Ok(())
                }
                Output::Answered(value) | Output::Learned(value) => self.learned(value, nodes.name(node)),
            },
            MonitorEvent::Handled { node } => self.check_state(node, nodes, false),
            MonitorEvent::Crashed { node } => {
                // Count the proposer's crashes, because the same Prepare is a retransmission before a crash,
                // but an illegally reused ballot after one.
                if self.highest.contains_key(&node) {
                    *self.incarnations.entry(node).or_default() += 1;
                }
                Ok(())
            }
            MonitorEvent::Restarted { node } => {
                if let Some(commitment) = self.commitments.get(&node) {
                    coverage.reach(coverage_goal::ACCEPTOR_RESTART);
                    if commitment.accepted.is_some() {
                        coverage.reach(coverage_goal::ACCEPTOR_RESTART_ACCEPTED);
                    }
                }
                if self.highest.contains_key(&node) {
                    coverage.reach(coverage_goal::PROPOSER_RESTART);
                }
                self.check_state(node, nodes, true)
            }
        }
    }
}
