//! Leader election (paper §5.2, §5.4.1) with PreVote (thesis §9.6).
//!
//! A partitioned member would otherwise increment its term at every timeout, and force the leader to step
//! down when the partition heals. With PreVote, it first asks whether it would win. Members that have
//! recently received a message from the leader ignore the request.

use crate::log::Position;
use crate::member::{Member, Role};
use crate::message::{Appended, Message, Poll};
use crate::node::{Ctx, Timer};
use simnet::{NodeId, StateMachine};
use std::collections::BTreeSet;

impl<S: StateMachine> Member<S> {
    /// Restarts [`Timer::Election`] with a new random duration, at least `pace.election` and less than twice
    /// that. Randomized timeouts make split votes rare (§5.2). Ten possible durations, as in etcd, are enough for that.
    pub(crate) fn await_leader(&mut self, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part A: restart the election timer
        let min_timeout = self.pace.election;
        let wait = ctx.random_duration(min_timeout..2 * min_timeout);
        ctx.set_timer(Timer::Election, wait);
        // solution: end
    }

    /// Handles the election timeout by starting a PreVote round, if this member is allowed to lead.
    pub(crate) fn election_is_due(&mut self, ctx: &mut Ctx<'_, S>) {
        if self.leads() {
            return;
        }
        if self.may_lead(ctx.me()) {
            // The model checker uses a timeout of 0. No member then has a recent leader, so PreVote would
            // only add states.
            let poll = if self.pace.election.is_zero() { Poll::Real } else { Poll::Pre };
            self.campaign(poll, ctx);
        } else {
            self.leader = None;
            self.await_leader(ctx);
        }
    }

    /// Starts a PreVote round (`Poll::Pre`) or an election (`Poll::Real` or `Poll::Transfer`).
    ///
    /// The member forgets the leader, becomes a [`Role::Candidate`] that holds its own vote, and restarts its
    /// election timer. It sends a `RequestVote` for the next term, with this `poll` and the last position
    /// of its log, to every other voter. A sole voter wins without any reply; see
    /// [`count_votes`](Self::count_votes).
    ///
    /// An election also moves to the next term and records the member's vote for itself, and saves both
    /// before the requests are sent. PreVote changes neither the term nor the vote.
    pub(crate) fn campaign(&mut self, poll: Poll, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part A: become a candidate
        self.leader = None;
        let term = self.term + 1;
        if poll != Poll::Pre {
            // Only a real election changes persistent state.
            self.term = term;
            self.vote = Some(ctx.me());
            self.save_vote(ctx);
        }
        self.role = Role::Candidate { poll, votes: BTreeSet::from([ctx.me()]) };
        self.await_leader(ctx);
        let voters: Vec<NodeId> = self.log.config().voters.iter().copied().collect();
        ctx.broadcast(&voters, Message::RequestVote { term, last: self.log.last(), poll });
        self.count_votes(ctx);
        // solution: end
    }

    /// Handles `RequestVote` from the candidate `from`, whose log ends at `last` (§5.2, §5.4.1).
    ///
    /// While [`has_recent_leader`](Self::has_recent_leader) is true, the member neither grants the request
    /// nor adopts its term, and need not reply, unless `poll` is `Poll::Transfer`. Otherwise it replies with
    /// a `Vote` that has the same `poll`. The reply carries the requested term if the vote is granted, and
    /// the member's own term if not.
    ///
    /// Every grant requires that the candidate's log is at least as up-to-date as this member's. In addition:
    ///
    /// - A pre-vote is granted only for a term above the member's own. It changes no state.
    /// - For a real vote, the member first adopts a higher term, even if it then refuses. It grants the vote
    ///   only in its current term, and only if it has not voted for a different candidate, so a repeated
    ///   request is granted again. Granting saves the vote before the reply is sent, and restarts the
    ///   election timer. Refusing does not restart the timer.
    ///
    /// The member's configuration plays no part, because it may be out of date. The member answers in the same way if
    /// it considers itself or the candidate a learner, or no member at all. The candidate decides which votes count.
    pub(crate) fn asked_to_vote(
        &mut self,
        from: NodeId,
        term: u64,
        last: Position,
        poll: Poll,
        ctx: &mut Ctx<'_, S>,
    ) {
        // solution: begin — Part A: grant a vote, or refuse it
        if poll != Poll::Transfer && self.has_recent_leader(ctx) {
            // Ignore the candidate's term too, because adopting it would depose a working leader (thesis
            // §4.2.3).
            return;
        }
        if poll != Poll::Pre {
            self.adopt(term, ctx);
        }
        let may_grant = match poll {
            Poll::Pre => term > self.term,
            _ => term == self.term && self.vote.is_none_or(|vote| vote == from),
        };
        let granted = may_grant && last >= self.log.last();
        if granted && poll != Poll::Pre {
            self.vote = Some(from);
            self.save_vote(ctx);
            self.await_leader(ctx);
        }
        let term = if granted { term } else { self.term };
        ctx.send(from, Message::Vote { term, poll, granted });
        // solution: end
    }

    /// Handles a `Vote` from the member `from`.
    ///
    /// A refusal carries the voter's term, which the member adopts if it is higher. A grant counts only while
    /// the member is a candidate with the same `poll`, and only for the term that it is asking for: the next
    /// term in PreVote, and the current term otherwise. The term of a grant is never adopted. Each voter
    /// counts once, a learner does not count, and a majority takes effect immediately; see [`count_votes`](Self::count_votes).
    pub(crate) fn voted(&mut self, from: NodeId, term: u64, poll: Poll, granted: bool, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part A: count a vote
        if !granted {
            self.adopt(term, ctx);
            return;
        }
        let asked_for = if poll == Poll::Pre { self.term + 1 } else { self.term };
        match &mut self.role {
            Role::Candidate { poll: current, votes } if *current == poll && term == asked_for => {
                votes.insert(from);
                self.count_votes(ctx);
            }
            // The vote is for an earlier round, or the election is over.
            _ => {}
        }
        // solution: end
    }

    /// If the candidate has a majority, moves on from PreVote to the election, or from the election to
    /// leadership.
    fn count_votes(&mut self, ctx: &mut Ctx<'_, S>) {
        let Role::Candidate { poll, votes } = &self.role else { return };
        if self.log.config().has_majority(votes) {
            match poll {
                Poll::Pre => self.campaign(Poll::Real, ctx),
                Poll::Real | Poll::Transfer => self.lead(ctx),
            }
        }
    }

    /// Returns whether the member has had contact with a leader within the minimum election timeout. This
    /// also holds for a leader that is in contact with a majority, and for a member that has just started.
    fn has_recent_leader(&self, ctx: &Ctx<'_, S>) -> bool {
        ctx.now() < self.heard + self.pace.election
    }

    /// Adopts `term` if it is higher than the current term (§5.1), and does nothing otherwise.
    ///
    /// In the new term, the member has no vote and no known leader. It saves its term and vote before it
    /// sends anything to another member, and becomes a follower with [`step_down`](Self::step_down).
    pub(crate) fn adopt(&mut self, term: u64, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part A: adopt a higher term
        if term > self.term {
            self.term = term;
            self.vote = None;
            self.leader = None;
            self.save_vote(ctx);
            self.step_down(ctx);
        }
        // solution: end
    }

    /// Becomes a follower. A leader also restarts its election timer and redirects its waiting clients, which
    /// must retry with the same serial because their commands may still commit.
    pub(crate) fn step_down(&mut self, ctx: &mut Ctx<'_, S>) {
        if let Role::Leader(lead) = std::mem::replace(&mut self.role, Role::Follower) {
            self.leader = None;
            ctx.cancel_timer(Timer::Heartbeat);
            self.await_leader(ctx);
            lead.send_clients_on(ctx);
        }
    }

    /// Checks the term of a message from a leader, and returns whether to process the message.
    ///
    /// For a current leader, the member becomes its follower and restarts the election timer. A stale leader
    /// gets a rejection with the current term.
    pub(crate) fn follow(&mut self, leader: NodeId, term: u64, round: u64, ctx: &mut Ctx<'_, S>) -> bool {
        if term < self.term {
            let result = Appended::Conflicts { prev: 0, hint: Position::default() };
            ctx.send(leader, Message::Appended { term: self.term, round, result });
            return false;
        }
        self.adopt(term, ctx);
        assert!(
            !self.leads(),
            "(1) Election Safety: both {leader} and this member are leaders of term {term}"
        );
        self.role = Role::Follower;
        self.leader = Some(leader);
        self.heard = ctx.now();
        self.await_leader(ctx);
        true
    }
}
