//! The proposer, which runs ballots (*Paxos Made Simple* §2.2, phases 1a and 2a; §2.4 covers progress).
//!
//! Proposers may crash, and several may compete. Paxos stays safe as long as each of them never uses a ballot
//! twice, and proposes in phase 2 the value that it found in phase 1, if there is one.

use crate::ballot::{Ballot, Proposal, Value};
use crate::message::{Message, Timeouts, Timer};
use crate::node::Ctx;
use crate::quorum::majority;
use simnet::NodeId;
use simnet::checked::Rename;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The storage key of the proposer's round.
const ROUND: &str = "round";

/// The proposer's progress in its current ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename)]
pub(crate) enum Phase {
    /// No ballot is in progress.
    Idle,
    /// Phase 1: the proposer waits for promises from a majority.
    Preparing {
        ballot: Ballot,
        /// The acceptors that have promised, each with the accepted proposal that it reported.
        promises: BTreeMap<NodeId, Option<Proposal>>,
    },
    /// Phase 2: the proposer waits for a majority to accept. `accepted` holds the acceptors that have.
    Accepting { proposal: Proposal, accepted: BTreeSet<NodeId> },
    /// The ballot was rejected, and the proposer waits before it starts the next one.
    BackingOff,
    /// The proposer knows that `value` was chosen.
    Done { value: Value },
}

/// The state of one proposer. Only `round` has to survive a crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename)]
pub struct Proposer {
    acceptors: Arc<[NodeId]>,
    timeouts: Timeouts,
    /// The highest round that this proposer has used or seen in a `Nack`.
    pub(crate) round: u64,
    /// The first client's value, which is proposed if phase 1 finds no accepted proposal.
    pub(crate) value: Option<Value>,
    /// The clients that are waiting for a `Chosen`.
    clients: BTreeSet<NodeId>,
    pub(crate) phase: Phase,
    /// The number of this proposer's ballots that were rejected. Each one lengthens the backoff.
    rejections: u32,
}

impl Proposer {
    /// Creates an idle proposer for a cluster with the given acceptors.
    pub fn new(acceptors: Vec<NodeId>, timeouts: Timeouts) -> Self {
        Proposer {
            acceptors: acceptors.into(),
            timeouts,
            round: 0,
            value: None,
            clients: BTreeSet::new(),
            phase: Phase::Idle,
            rejections: 0,
        }
    }

    /// Runs at every start of the node, and recovers the round if one was stored before a crash.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        if let Some(round) = ctx.storage().read(ROUND) {
            self.recover(round);
        }
    }

    /// Handles a `Request` from `client`. Replies at once if the decision is known, and otherwise makes sure
    /// that a ballot is in progress.
    pub fn request(&mut self, client: NodeId, value: Value, ctx: &mut Ctx<'_>) {
        if let Phase::Done { value } = &self.phase {
            ctx.send(client, Message::Chosen { value: value.clone() });
            return;
        }
        self.clients.insert(client);
        // Keep the first value. Later clients receive whichever value is chosen.
        self.value.get_or_insert(value);
        if self.phase == Phase::Idle {
            self.begin_ballot(ctx);
        }
    }

    /// Handles an `Ask` from `learner` (§2.3).
    ///
    /// A proposer that knows the decision replies with `Chosen`. An idle proposer runs a ballot to find it
    /// out, even if it has no value of its own. In all other phases, no reply is needed, because the learner
    /// will ask again. An `Ask` never interrupts a ballot, and neither ends nor restarts a backoff.
    ///
    /// A ballot that an `Ask` starts is persisted, retransmitted, retried and completed like any other.
    pub fn ask(&mut self, learner: NodeId, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: answer a learner that asks
        match &self.phase {
            Phase::Done { value } => ctx.send(learner, Message::Chosen { value: value.clone() }),
            Phase::Idle => self.begin_ballot(ctx),
            Phase::Preparing { .. } | Phase::Accepting { .. } | Phase::BackingOff => {}
        }
        // solution: end
    }

    /// Starts phase 1a with a ballot that has this proposer's ID and a round above `self.round`.
    ///
    /// Sends a `Prepare` to every acceptor, and sets [`Timer::Resend`] to `timeouts.resend`. Promises of
    /// earlier ballots are discarded. From Part D on, the new round must be durable before any `Prepare` is
    /// sent.
    fn begin_ballot(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: begin a ballot
        self.round += 1;
        self.persist(ctx);
        let ballot = Ballot { round: self.round, proposer: ctx.me() };
        self.phase = Phase::Preparing { ballot, promises: BTreeMap::new() };
        ctx.broadcast(&self.acceptors, Message::Prepare { ballot });
        ctx.set_timer(Timer::Resend, self.timeouts.resend);
        // solution: end
    }

    /// Handles a `Promise` from the acceptor `from`, which reports the proposal that it has `accepted`.
    ///
    /// A promise counts only during phase 1 of the same ballot, and only once per acceptor. Any other promise
    /// is ignored, even one for a ballot that this proposer never used. Phase 2 starts as soon as a majority
    /// has promised.
    pub fn promise(&mut self, from: NodeId, ballot: Ballot, accepted: Option<Proposal>, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: count a Promise
        let Phase::Preparing { ballot: current, promises } = &mut self.phase else { return };
        if ballot != *current {
            return; // A delayed promise for an abandoned ballot.
        }
        promises.insert(from, accepted);
        if promises.len() >= majority(self.acceptors.len()) {
            self.propose(ctx);
        }
        // solution: end
    }

    /// Starts phase 2a, once a majority has promised.
    ///
    /// The proposed value is that of the reported proposal with the highest ballot, or `self.value` if none
    /// was reported (the paper's P2c). Sends an `Accept` to every acceptor, and keeps [`Timer::Resend`]
    /// running.
    ///
    /// Only the order of the reported ballots matters. Every report counts, even if its ballot has this
    /// proposer's own ID, or a round that no proposer used, such as 0.
    ///
    /// From Part E on, a ballot that a learner triggered may have no value to propose. The proposer then
    /// becomes idle, so that a later `Request` or `Ask` starts a new ballot.
    fn propose(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: choose the value that may be proposed
        let Phase::Preparing { ballot, promises } = &self.phase else { return };
        let highest = promises.values().flatten().max_by_key(|proposal| proposal.ballot);
        let value = match highest {
            Some(proposal) => Some(proposal.value.clone()),
            None => self.value.clone(),
        };
        let Some(value) = value else {
            // There is no value to propose: a learner's `Ask` started this ballot, no client has sent a
            // value, and no promise reported one.
            self.phase = Phase::Idle;
            return ctx.cancel_timer(Timer::Resend);
        };

        let proposal = Proposal { ballot: *ballot, value };
        self.phase = Phase::Accepting { proposal: proposal.clone(), accepted: BTreeSet::new() };
        ctx.broadcast(&self.acceptors, Message::Accept(proposal));
        ctx.set_timer(Timer::Resend, self.timeouts.resend);
        // solution: end
    }

    /// Handles an `Accepted` from the acceptor `from`.
    ///
    /// A vote counts only during phase 2 of the same ballot, and only once per acceptor. A vote for any other
    /// ballot is ignored, even one that this proposer never used. The value is chosen as soon as a majority
    /// has accepted. No `Chosen` is sent before that.
    pub fn accepted(&mut self, from: NodeId, proposal: Proposal, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: count an Accepted
        let Phase::Accepting { proposal: current, accepted } = &mut self.phase else { return };
        if proposal.ballot != current.ballot {
            return;
        }
        accepted.insert(from);
        if accepted.len() >= majority(self.acceptors.len()) {
            self.chosen(proposal.value, ctx);
        }
        // solution: end
    }

    /// Records that `value` was chosen by entering `Phase::Done`. Sends a `Chosen` to each waiting client,
    /// and stops retransmitting.
    fn chosen(&mut self, value: Value, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: announce the chosen value
        ctx.cancel_timer(Timer::Resend);
        for client in std::mem::take(&mut self.clients) {
            ctx.send(client, Message::Chosen { value: value.clone() });
        }
        self.phase = Phase::Done { value };
        // solution: end
    }

    /// Handles a `Nack` of `ballot` from an acceptor that has promised the higher ballot `promised`.
    ///
    /// The phase changes only if `ballot` is in progress, in phase 1 or 2. In that case the proposer
    /// abandons the ballot without sending anything, counts the rejection, and backs off: [`Timer::BackOff`]
    /// is set to the result of `backoff`, and the ballot is no longer retransmitted. The proposer's next
    /// ballot must be higher than `promised`. It keeps its value and its waiting clients for that ballot.
    pub fn nack(&mut self, ballot: Ballot, promised: Ballot, ctx: &mut Ctx<'_>) {
        // solution: begin — Part C: handle a Nack
        if self.current_ballot() != Some(ballot) {
            return; // A delayed Nack for an abandoned ballot.
        }
        self.round = self.round.max(promised.round);
        self.phase = Phase::BackingOff;
        self.rejections += 1;
        let backoff = self.backoff(ctx);
        ctx.cancel_timer(Timer::Resend);
        ctx.set_timer(Timer::BackOff, backoff);
        // solution: end
    }

    /// Returns how long to wait after a rejected ballot, which is at least `timeouts.back_off`.
    /// Until Part E, return `self.timeouts.back_off`, and expect a warning that `ctx` is unused.
    ///
    /// With equal delays, two proposers can preempt each other forever (§2.4). The delay must therefore be
    /// random, and its range must grow with `rejections`, so that one proposer eventually has time to finish.
    /// The range must stop growing at about 64 times `timeouts.back_off`.
    fn backoff(&self, ctx: &mut Ctx<'_>) -> Duration {
        // solution: begin — Part E: compute the backoff
        let max = self.timeouts.back_off * (1 << self.rejections.min(6));
        ctx.random_duration(self.timeouts.back_off..max)
        // solution: end
    }

    /// Handles [`Timer::BackOff`]. If the proposer is still backing off, it starts a new ballot from phase 1.
    pub fn back_off_is_over(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part C: retry after the backoff
        if self.phase == Phase::BackingOff {
            self.begin_ballot(ctx);
        }
        // solution: end
    }

    /// Handles [`Timer::Resend`] by retransmitting the current phase's `Prepare` or `Accept`.
    ///
    /// The message has the same ballot and value as before. It is sent only to the acceptors that have not
    /// replied in this phase, and the timer is set again. Outside phases 1 and 2, nothing happens.
    pub fn resend(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: retransmit the current phase
        let (message, replied): (_, BTreeSet<NodeId>) = match &self.phase {
            Phase::Preparing { ballot, promises } => {
                (Message::Prepare { ballot: *ballot }, promises.keys().copied().collect())
            }
            Phase::Accepting { proposal, accepted } => (Message::Accept(proposal.clone()), accepted.clone()),
            Phase::Idle | Phase::BackingOff | Phase::Done { .. } => return,
        };
        let pending: Vec<NodeId> =
            self.acceptors.iter().copied().filter(|node| !replied.contains(node)).collect();
        ctx.broadcast(&pending, message);
        ctx.set_timer(Timer::Resend, self.timeouts.resend);
        // solution: end
    }

    /// Returns the ballot in progress, or `None` outside phases 1 and 2.
    pub(crate) fn current_ballot(&self) -> Option<Ballot> {
        match &self.phase {
            Phase::Preparing { ballot, .. } => Some(*ballot),
            Phase::Accepting { proposal, .. } => Some(proposal.ballot),
            Phase::Idle | Phase::BackingOff | Phase::Done { .. } => None,
        }
    }

    /// Writes `round` as a `u64` under the key `ROUND`, and syncs the storage. Messages that are sent after
    /// this call leave the node only once the sync has completed.
    fn persist(&self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: make the round durable
        let mut storage = ctx.storage();
        storage.write(ROUND, &self.round);
        storage.sync();
        // solution: end
    }

    /// Restores the round that `start` read from storage. Every later ballot must be higher than all those
    /// used before the crash. The value and the clients need not be restored, because clients retry.
    fn recover(&mut self, round: u64) {
        // solution: begin — Part D: recover the proposer's round
        self.round = round;
        // solution: end
    }
}
