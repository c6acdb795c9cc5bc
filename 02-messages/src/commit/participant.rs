//! A participant of two-phase commit (Bernstein, Hadzilacos and Goodman §7.4).
//!
//! A participant may abort on its own until it votes. After a Yes vote it must wait for the decision, because
//! the coordinator may already have committed.

use super::message::{Decision, Entry, Message, Output, Pace, Timer, Vote};
use super::node::Ctx;
use simnet::NodeId;

/// A participant's progress through the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum State {
    /// Has not voted yet, and may still abort on its own.
    Working,
    /// Has voted Yes and is in doubt about the decision. The book calls this state *uncertain*.
    Prepared,
    /// Knows the decision.
    Decided(Decision),
}

/// One participant of one transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Participant {
    coordinator: NodeId,
    /// The other participants, which this one asks for the decision when it has voted Yes and is still
    /// waiting (cooperative termination). Empty if it may ask only the coordinator.
    peers: Vec<NodeId>,
    /// The vote that this participant casts, unless it has aborted before it is asked.
    vote: Vote,
    timeouts: Pace,
    pub(crate) state: State,
}

impl Participant {
    /// Creates a participant that is going to vote `vote`.
    pub fn new(coordinator: NodeId, peers: Vec<NodeId>, vote: Vote, timeouts: Pace) -> Self {
        Participant { coordinator, peers, vote, timeouts, state: State::Working }
    }

    /// Waits for `VoteReq` if the log is empty, and otherwise recovers from the last log entry.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        let log: Vec<Entry> = ctx.storage().log();
        match log.last() {
            None => ctx.set_timer(Timer::GiveUp, self.timeouts.give_up),
            Some(entry) => self.recover(*entry, ctx),
        }
    }

    /// Handles a `VoteReq`, which may be a retransmission, by sending a vote to the coordinator.
    ///
    /// - Before a first Yes is sent, [`Entry::Yes`] must be synced to the log. The participant is then
    ///   prepared, and the `Ask` timer, set to `timeouts.ask`, replaces the `GiveUp` timer.
    /// - Before a first No is sent, the participant decides to abort.
    /// - A prepared participant repeats its Yes. A participant that has aborted answers No, regardless of
    ///   `vote`. A participant that has committed need not answer, and must not answer No.
    pub fn vote_req(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: vote
        match (self.state, self.vote) {
            (State::Working, Vote::Yes) => {
                // The coordinator may commit because of this vote, so the vote must survive a crash.
                ctx.storage().append(&Entry::Yes);
                ctx.storage().sync();
                self.state = State::Prepared;
                ctx.send(self.coordinator, Message::Yes);
                ctx.cancel_timer(Timer::GiveUp);
                ctx.set_timer(Timer::Ask, self.timeouts.ask);
            }
            (State::Working, Vote::No) => {
                self.decide(Decision::Abort, ctx);
                ctx.send(self.coordinator, Message::No);
            }
            (State::Prepared, _) => ctx.send(self.coordinator, Message::Yes),
            (State::Decided(Decision::Abort), _) => ctx.send(self.coordinator, Message::No),
            (State::Decided(Decision::Commit), _) => {} // The request is a delayed duplicate.
        }
        // solution: end
    }

    /// Handles a decision from the coordinator or a peer, and adopts it unless this participant has already
    /// decided.
    ///
    /// Every commit message, including a duplicate, is answered with an `Ack` to the coordinator once the
    /// commit is synced, because an earlier `Ack` may have been lost. An abort gets no reply.
    pub fn decided(&mut self, decision: Decision, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: handle a decision
        match self.state {
            State::Decided(_) => {}
            State::Working | State::Prepared => self.decide(decision, ctx),
        }
        if decision == Decision::Commit {
            ctx.send(self.coordinator, Message::Ack);
        }
        // solution: end
    }

    /// Makes `decision` final: syncs [`Entry::Decided`] to the log, and then outputs the decision. Sends
    /// nothing, and leaves no timer set.
    fn decide(&mut self, decision: Decision, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: log and output the decision
        ctx.storage().append(&Entry::Decided(decision));
        ctx.storage().sync();
        self.state = State::Decided(decision);
        ctx.cancel_timer(Timer::GiveUp);
        ctx.cancel_timer(Timer::Ask);
        ctx.output(Output(decision));
        // solution: end
    }

    /// Handles the `GiveUp` timer. A participant that has not voted decides to abort, durably and without
    /// sending anything. In any other state, the timer has no effect.
    pub fn give_up(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: stop waiting for the coordinator
        if self.state == State::Working {
            self.decide(Decision::Abort, ctx);
        }
        // solution: end
    }

    /// Handles the `Ask` timer. A prepared participant sends `DecisionReq` to the coordinator and then to
    /// each of `peers` in order, and sets the timer to `timeouts.ask` again. It must not decide, however long
    /// it has waited.
    pub fn ask(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: request the decision when in doubt
        if self.state == State::Prepared {
            ctx.send(self.coordinator, Message::DecisionReq);
            ctx.broadcast(&self.peers, Message::DecisionReq);
            ctx.set_timer(Timer::Ask, self.timeouts.ask);
        }
        // solution: end
    }

    /// Handles a `DecisionReq` from another participant (the cooperative termination protocol of §7.4).
    ///
    /// A participant that knows the decision sends it to `from`. One that has not voted first decides to
    /// abort, and then does the same. One that is in doubt sends nothing.
    pub fn asked(&mut self, from: NodeId, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: answer another participant's DecisionReq
        if self.state == State::Working {
            self.decide(Decision::Abort, ctx);
        }
        if let State::Decided(decision) = self.state {
            ctx.send(from, Message::Decided(decision));
        }
        // solution: end
    }

    /// Restores the state from the last log `entry` after a crash.
    ///
    /// A logged decision is output again, and no timer is set. After a logged Yes, the participant is in
    /// doubt and sets the `Ask` timer to at most `timeouts.ask`, because timers do not survive a crash.
    fn recover(&mut self, entry: Entry, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: recover a participant from its log
        if let Entry::Decided(decision) = entry {
            self.state = State::Decided(decision);
            ctx.output(Output(decision));
        } else {
            self.state = State::Prepared;
            ctx.set_timer(Timer::Ask, self.timeouts.ask);
        }
        // solution: end
    }
}
