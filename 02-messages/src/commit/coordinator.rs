//! The coordinator of two-phase commit with presumed abort (Bernstein, Hadzilacos and Goodman §7.4).
//!
//! The transaction is committed if and only if the coordinator's log contains a commit record. Messages to
//! several participants are sent in the order of `participants`. A duplicate of a message that the
//! coordinator has already handled adds nothing to the log.

use super::message::{Decision, Entry, Message, Output, Pace, Timer};
use super::node::Ctx;
use simnet::NodeId;
use std::collections::BTreeSet;

/// The coordinator's progress through the protocol.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Phase {
    /// The transaction has not started.
    Idle,
    /// Waiting for votes. `yes` holds the participants that have voted Yes.
    Voting { yes: BTreeSet<NodeId> },
    /// Decided to commit. `acks` holds the participants that have acknowledged the decision.
    Committed { acks: BTreeSet<NodeId> },
    /// Decided to abort.
    Aborted,
}

/// The coordinator of one transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Coordinator {
    participants: Vec<NodeId>,
    timeouts: Pace,
    pub(crate) phase: Phase,
}

impl Coordinator {
    /// Creates a coordinator for a transaction among `participants`.
    pub fn new(participants: Vec<NodeId>, timeouts: Pace) -> Self {
        Coordinator { participants, timeouts, phase: Phase::Idle }
    }

    /// Starts the transaction if the log is empty, and otherwise recovers from the log.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        let log: Vec<Entry> = ctx.storage().log();
        if log.is_empty() { self.begin(ctx) } else { self.recover(&log, ctx) }
    }

    /// Starts phase 1 by sending `VoteReq` to every participant.
    ///
    /// [`Entry::Begin`] must be synced to the log before anything is sent. Sets the `Resend` and `GiveUp`
    /// timers to their timeouts in `timeouts`.
    fn begin(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: ask for votes
        // Without this record, a restarted coordinator could run the vote again and decide differently.
        ctx.storage().append(&Entry::Begin);
        ctx.storage().sync();
        self.phase = Phase::Voting { yes: BTreeSet::new() };
        ctx.broadcast(&self.participants, Message::VoteReq);
        ctx.set_timer(Timer::Resend, self.timeouts.resend);
        ctx.set_timer(Timer::GiveUp, self.timeouts.give_up);
        // solution: end
    }

    /// Handles a Yes vote, and commits once every participant has voted Yes. Repeated votes count once.
    ///
    /// A Yes that arrives after the decision is answered with the decision, because its sender is in doubt.
    pub fn yes(&mut self, from: NodeId, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: count a Yes
        let Phase::Voting { yes } = &mut self.phase else {
            self.answer(from, ctx);
            return;
        };
        yes.insert(from);
        if yes.len() == self.participants.len() {
            self.commit(ctx);
        }
        // solution: end
    }

    /// Handles a No vote by aborting. A No that arrives after the decision has no effect and gets no reply.
    /// That includes a No after a commit, although no correct participant sends one.
    pub fn no(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: handle a No
        if matches!(self.phase, Phase::Voting { .. }) {
            self.abort(ctx);
        }
        // solution: end
    }

    /// Handles the `GiveUp` timer by aborting, unless the coordinator has already decided.
    pub fn give_up(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: stop waiting for votes
        if matches!(self.phase, Phase::Voting { .. }) {
            self.abort(ctx);
        }
        // solution: end
    }

    /// Decides to commit: outputs the decision once, and sends it to every participant.
    ///
    /// [`Entry::Decided`] must be synced to the log before the output and the messages. Afterward, only the
    /// `Resend` timer is set, with a full timeout.
    fn commit(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: decide to commit
        ctx.storage().append(&Entry::Decided(Decision::Commit));
        ctx.storage().sync();
        self.phase = Phase::Committed { acks: BTreeSet::new() };
        ctx.output(Output(Decision::Commit));
        ctx.broadcast(&self.participants, Message::Decided(Decision::Commit));
        ctx.cancel_timer(Timer::GiveUp);
        ctx.set_timer(Timer::Resend, self.timeouts.resend);
        // solution: end
    }

    /// Decides to abort: outputs the decision once, sends it to every participant, and leaves no timer set.
    ///
    /// With presumed abort, a missing commit record means abort, so no log entry and no acknowledgments are
    /// needed.
    fn abort(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: decide to abort
        self.phase = Phase::Aborted;
        ctx.output(Output(Decision::Abort));
        ctx.broadcast(&self.participants, Message::Decided(Decision::Abort));
        ctx.cancel_timer(Timer::GiveUp);
        ctx.cancel_timer(Timer::Resend);
        // solution: end
    }

    /// Sends the decision to `from`, a participant in doubt. Sends nothing if there is no decision yet.
    ///
    /// The reply may be lost, so it does not count as an acknowledgment by `from`.
    pub fn answer(&mut self, from: NodeId, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: answer a participant in doubt
        if let Some(decision) = self.decision() {
            ctx.send(from, Message::Decided(decision));
        }
        // solution: end
    }

    /// Handles an acknowledgment of the commit, without replying. Repeated acknowledgments count once.
    ///
    /// Once every participant has acknowledged, appends [`Entry::End`], which needs no sync, and leaves no
    /// timer set. A duplicate that arrives after that must not append `End` again.
    pub fn ack(&mut self, from: NodeId, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: count an acknowledgement
        let Phase::Committed { acks } = &mut self.phase else { return };
        let is_new = acks.insert(from);
        if is_new && acks.len() == self.participants.len() {
            ctx.storage().append(&Entry::End);
            ctx.cancel_timer(Timer::Resend);
        }
        // solution: end
    }

    /// Handles the `Resend` timer by retransmitting to exactly those participants that have not answered:
    /// `VoteReq` while voting, and the decision after a commit.
    ///
    /// Sets the timer to `timeouts.resend` again as long as an answer is missing, and leaves the `GiveUp`
    /// timer running. Does nothing after an abort.
    pub fn resend(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: retransmit to participants that have not answered
        let (message, answered) = match &self.phase {
            Phase::Voting { yes } => (Message::VoteReq, yes),
            Phase::Committed { acks } => (Message::Decided(Decision::Commit), acks),
            Phase::Idle | Phase::Aborted => return,
        };
        let unanswered: Vec<NodeId> =
            self.participants.iter().copied().filter(|node| !answered.contains(node)).collect();
        ctx.broadcast(&unanswered, message);
        if !unanswered.is_empty() {
            ctx.set_timer(Timer::Resend, self.timeouts.resend);
        }
        // solution: end
    }

    /// Restores the phase from a non-empty `log` after a crash, and outputs the decision. Never asks for
    /// votes again.
    ///
    /// Without a commit record, the transaction is aborted. With a commit record but no [`Entry::End`], all
    /// acknowledgments count as missing, and the `Resend` timer is set to at most `timeouts.resend`. With
    /// `End`, the transaction is committed, all acknowledgments count as received, and no timer is set.
    fn recover(&mut self, log: &[Entry], ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: recover the coordinator from its log
        if log.contains(&Entry::End) {
            self.phase = Phase::Committed { acks: self.participants.iter().copied().collect() };
        } else if log.contains(&Entry::Decided(Decision::Commit)) {
            self.phase = Phase::Committed { acks: BTreeSet::new() };
            ctx.set_timer(Timer::Resend, self.timeouts.resend);
        } else {
            self.phase = Phase::Aborted;
        }
        if let Some(decision) = self.decision() {
            ctx.output(Output(decision));
        }
        // solution: end
    }

    /// Returns the decision, or `None` if the coordinator has not decided yet.
    pub(crate) fn decision(&self) -> Option<Decision> {
        match self.phase {
            Phase::Idle | Phase::Voting { .. } => None,
            Phase::Committed { .. } => Some(Decision::Commit),
            Phase::Aborted => Some(Decision::Abort),
        }
    }

    /// Returns the participants whose vote or acknowledgment is still missing.
    pub(crate) fn waits_for(&self) -> Vec<NodeId> {
        let answered = match &self.phase {
            Phase::Voting { yes } => yes,
            Phase::Committed { acks } => acks,
            Phase::Idle | Phase::Aborted => return Vec::new(),
        };
        self.participants.iter().copied().filter(|node| !answered.contains(node)).collect()
    }
}
