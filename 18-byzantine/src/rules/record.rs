//! Checks the voting rules for one correct replica, against the signatures that it has received. Provided code.

use super::{JUSTIFIED, NO_CONFLICT, NO_FORGERY, OUTPUT, coverage_goal};
use crate::config::{Committee, SENDER};
use crate::message::Output;
use crate::notation;
use crate::signature::{ReplicaId, Signed};
use crate::statement::{Statement, Value, View};
use simnet::{Coverage, Violation};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

/// The signatures that one correct replica has received or made.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Record {
    committee: Committee,
    me: ReplicaId,
    input: Value,
    /// The signers of each statement, by view. `me` is among them once it has sent its signature.
    signers: BTreeMap<View, BTreeMap<Statement, BTreeSet<ReplicaId>>>,
    /// The counterfeits that it has received. A violation lists those that the replica may have counted.
    counterfeits: BTreeSet<Signed>,
}

/// The result of checking a voting rule. An error describes what the replica lacks.
type Justification = Result<(), String>;

impl Record {
    pub(super) fn new(committee: Committee, me: ReplicaId, input: Value) -> Self {
        Record { committee, me, input, signers: BTreeMap::new(), counterfeits: BTreeSet::new() }
    }

    /// Records a signature that the replica receives.
    pub(super) fn receive(&mut self, signed: Signed, coverage: &mut Coverage) {
        if !signed.verify() {
            coverage.reach(coverage_goal::COUNTERFEIT);
            self.counterfeits.insert(signed);
        } else if !self.has(signed.signer(), signed.statement()) {
            if self.conflict_with(signed.signer(), signed.statement()).is_some() {
                coverage.reach(coverage_goal::EQUIVOCATION);
            }
            self.insert(signed);
        }
    }

    /// Checks and records a signature that the replica sends (invariants 2, 3 and 5).
    pub(super) fn send(&mut self, signed: Signed, coverage: &mut Coverage) -> Result<(), Violation> {
        let statement = signed.statement();
        if !signed.verify() || self.has(signed.signer(), statement) {
            return Ok(());
        }
        if signed.signer() != self.me {
            let got = format!("r{} sends {signed:?}, which it has never received", self.me);
            return Err(Violation::new(NO_FORGERY, "a signature that it has received, or its own", got));
        }

        let got = format!("r{} signs {statement}", self.me);
        if let Some(earlier) = self.conflict_with(self.me, statement) {
            return Err(Violation::new(
                NO_CONFLICT,
                format!("nothing that conflicts with its {earlier}"),
                got,
            ));
        }
        if let Err(missing) = self.justify(statement) {
            return Err(Violation::new(JUSTIFIED, missing, got));
        }

        if matches!(statement, Statement::Vote { view: 2.., .. }) {
            coverage.reach(coverage_goal::LATER_VOTE);
        }
        self.insert(signed);
        Ok(())
    }

    /// Checks that the replica has the signatures that `output` needs (invariant 4).
    pub(super) fn check_output(&self, output: Output) -> Result<(), Violation> {
        let justification = match output {
            Output::Delivered(value) => self.require(2 * self.committee.f + 1, Statement::Ready { value }),
            Output::Decided(value) => self.justify_decision(value),
        };
        let got = format!("r{} outputs {}", self.me, output.value());
        justification.map_err(|missing| Violation::new(OUTPUT, missing, got))
    }

    fn justify(&self, statement: Statement) -> Justification {
        match statement {
            Statement::Propose { .. } | Statement::Skip { .. } => Ok(()),
            Statement::Initial { value } if self.me == SENDER && value == self.input => Ok(()),
            Statement::Initial { .. } => {
                Err(format!("an Initial only from r{SENDER}, and only for its input"))
            }
            Statement::Echo { value } => self.justify_echo(value),
            Statement::Ready { value } => self.justify_ready(value),
            Statement::Vote { view, value } => {
                self.require_proposal(view, value)?;
                self.require_safe(view, value)
            }
            Statement::Final { view, value } => self.require_quorum(Statement::Vote { view, value }),
        }
    }

    fn justify_echo(&self, value: Value) -> Justification {
        let initial = Statement::Initial { value };
        let is_own_input = self.me == SENDER && value == self.input;
        if is_own_input || self.has(SENDER, initial) {
            return Ok(());
        }
        let counterfeits = describe_counterfeits(&self.counterfeits_on(initial));
        Err(format!("{initial} by the sender, r{SENDER}{counterfeits}"))
    }

    fn justify_ready(&self, value: Value) -> Justification {
        let ready = Statement::Ready { value };
        if self.signers_of(ready).count() > self.committee.f {
            return Ok(());
        }
        self.require_quorum(Statement::Echo { value }).map_err(|missing| {
            format!("{missing}; or {}", self.describe_shortfall(self.committee.f + 1, ready))
        })
    }

    fn justify_decision(&self, value: Value) -> Justification {
        let mut views = BTreeSet::from_iter(self.signers.keys().copied());
        views.extend(self.counterfeits.iter().map(|signed| signed.statement().view()));
        let finals = Vec::from_iter(views.into_iter().map(|view| Statement::Final { view, value }));
        if finals.iter().any(|statement| self.require_quorum(*statement).is_ok()) {
            return Ok(());
        }

        let entries = |statement: &Statement| self.count(*statement) + self.counterfeits_on(*statement).len();
        match finals.into_iter().max_by_key(entries) {
            Some(best) => self.require_quorum(best),
            None => Err(format!("a quorum of Finals for {value}, but it has received nothing")),
        }
    }

    fn require_proposal(&self, view: View, value: Value) -> Justification {
        let leader = self.committee.leader(view);
        let is_proposal = |statement: Statement| {
            matches!(statement, Statement::Propose { value: proposed, .. } if proposed == value)
                && statement.view() == view
        };
        // A leader may send its vote before its proposal.
        if leader == self.me || self.statements_by(leader, view).any(is_proposal) {
            return Ok(());
        }

        let counterfeits = self.counterfeits.iter().copied().filter(|signed| is_proposal(signed.statement()));
        let counterfeits = describe_counterfeits(&Vec::from_iter(counterfeits));
        Err(format!("a proposal of {value} for view {view} by its leader, r{leader}{counterfeits}"))
    }

    /// Requires that every earlier view is skipped, back to one in which a quorum has voted for `value`.
    fn require_safe(&self, view: View, value: Value) -> Justification {
        for earlier in (1..view).rev() {
            let Err(missing_votes) = self.require_quorum(Statement::Vote { view: earlier, value }) else {
                return Ok(());
            };
            if let Err(missing_skips) = self.require_quorum(Statement::Skip { view: earlier }) {
                return Err(format!("{missing_votes}; or {missing_skips}"));
            }
        }
        Ok(())
    }

    /// Uses the smallest size that a solution may choose for its quorums.
    fn require_quorum(&self, statement: Statement) -> Justification {
        let Committee { n, f } = self.committee;
        self.require(usize::min((n + f) / 2 + 1, n - f), statement)
    }

    fn require(&self, needed: usize, statement: Statement) -> Justification {
        if self.count(statement) >= needed { Ok(()) } else { Err(self.describe_shortfall(needed, statement)) }
    }

    /// Counts the signers of `statement`. The replica may have made its own signature without sending it, as
    /// when it has crashed in between, so it counts unless it has sent a conflicting one.
    fn count(&self, statement: Statement) -> usize {
        let others = self.signers_of(statement).filter(|signer| *signer != self.me).count();
        let may_have_signed = self.conflict_with(self.me, statement).is_none();
        others + usize::from(may_have_signed)
    }

    fn describe_shortfall(&self, needed: usize, statement: Statement) -> String {
        let signers: Vec<String> = self.signers_of(statement).map(|signer| format!("r{signer}")).collect();
        let signers = if signers.is_empty() { "none".to_owned() } else { signers.join(",") };
        let counterfeits = describe_counterfeits(&self.counterfeits_on(statement));
        format!("{statement} by {needed} replicas (it has {signers}){counterfeits}")
    }

    fn counterfeits_on(&self, statement: Statement) -> Vec<Signed> {
        let range =
            Signed::counterfeit(ReplicaId::MIN, statement)..=Signed::counterfeit(ReplicaId::MAX, statement);
        self.counterfeits.range(range).copied().collect()
    }

    /// Returns a recorded statement of `signer` that conflicts with `new`.
    fn conflict_with(&self, signer: ReplicaId, new: Statement) -> Option<Statement> {
        self.statements_by(signer, new.view()).find(|old| match (old, new) {
            (Statement::Propose { .. }, _) => false,
            (Statement::Final { .. }, Statement::Skip { .. }) => true,
            (Statement::Skip { .. }, Statement::Final { .. }) => true,
            _ => *old != new && discriminant(old) == discriminant(&new),
        })
    }

    fn insert(&mut self, signed: Signed) {
        let of_view = self.signers.entry(signed.statement().view()).or_default();
        of_view.entry(signed.statement()).or_default().insert(signed.signer());
    }

    fn has(&self, signer: ReplicaId, statement: Statement) -> bool {
        self.signers_of(statement).any(|other| other == signer)
    }

    fn signers_of(&self, statement: Statement) -> impl Iterator<Item = ReplicaId> {
        let signers = self.signers.get(&statement.view()).and_then(|of_view| of_view.get(&statement));
        signers.into_iter().flatten().copied()
    }

    fn statements_by(&self, signer: ReplicaId, view: View) -> impl Iterator<Item = Statement> {
        let of_view = self.signers.get(&view).into_iter().flatten();
        of_view.filter(move |(_, signers)| signers.contains(&signer)).map(|(statement, _)| *statement)
    }
}

/// Continues the description of what a replica lacks. The result is empty if there are no counterfeits.
fn describe_counterfeits(counterfeits: &[Signed]) -> String {
    if counterfeits.is_empty() {
        return String::new();
    }
    format!(", but not the counterfeit {}, which does not verify", notation::format(counterfeits))
}
