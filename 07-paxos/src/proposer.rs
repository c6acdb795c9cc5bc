//! The proposer, which runs ballots (*Paxos Made Simple* §2.2, phases 1a and 2a; §2.4 covers progress).
//!
//! [`Message`] says what each message means. The tests of a part need no property of a later part.
//!
//! # Properties for Part B
//!
//! 1. **A ballot has one owner and one value.** No ballot is used twice or by two proposers, and all of its `Accept`s are
//!    equal, because acceptors and learners identify a proposal by its ballot alone.
//! 2. **A proposal is safe.** It never differs from a value that a lower ballot has chosen or may still choose (the
//!    paper's P2c). If the reports allow any value, it has that of the first client.
//! 3. **Evidence is sound.** The network duplicates, delays and reorders replies. None of that may make the proposer count
//!    a majority that does not exist.
//! 4. **Any majority is enough.** The other acceptors may be down, and the majority may differ between the phases. Every
//!    acceptor is therefore asked, and the proposer continues as soon as it safely can.
//! 5. **Loss only delays.** An acceptor that owes a reply is asked again until the phase is over. One that has replied
//!    in this phase is not asked again, because that would only add load.
//! 6. **Every client receives the chosen value** as soon as the proposer's current ballot has chosen it, and never earlier,
//!    whichever value it has requested. From then on, the proposer only replies.
//!
//! # Properties for Part C
//!
//! 7. **A rejected proposer yields.** One refusal ends a ballot. The proposer then sends nothing during a backoff, so that
//!    its rival can finish.
//! 8. **It then tries again** without being asked, and so that the same promise cannot refuse it twice. Properties 1 to 6
//!    still hold. A reply that concerns a ballot that is over does not harm a later one.
//!
//! # Property for Part D
//!
//! 9. **Ballots rise across crashes**, wherever the proposer crashes, or property 1 would fail. Nothing else has to
//!    survive, because clients retry.
//!
//! # Properties for Part E
//!
//! 10. **Duels end**, even if both rivals run this code, and all delays are constant and longer than the shortest
//!     backoff. A long outage still does not delay the recovery without bound.
//! 11. **A learner that keeps asking finds out**, even if only the acceptors remember the value and no client is left.
//!     The proposer never invents a value for that.
//! 12. **Asking does no harm.** Learners ask at any time, so an `Ask` disturbs neither this proposer's ballot nor its
//!     backoff. If a ballot finds nothing to propose, the next `Request` or `Ask` starts another at once.
//!
//! # Choices that the tests fix
//!
//! - A proposer's rounds start at 1. The tests use ballots of round 0, of any proposer, as old ones.
//! - The proposer asks again every `timeouts.resend`, on [`Timer::Resend`].
//! - A backoff ends on [`Timer::BackOff`], and lasts at least `timeouts.back_off`. From Part E on, it is random, and its
//!   range grows with every rejected ballot, up to about 64 times that minimum.
//! - A timer that is no longer needed may be canceled, or may fire without an effect.
//! - A proposer that knows the value replies to an `Ask` with `Chosen`. Otherwise it does not reply.
//! - Storage holds the round as a `u64` under `ROUND`.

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
    /// The highest round that this proposer has used, or that has rejected one of its ballots.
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

    /// Handles an `Ask` from `learner` (§2.3), with properties 11 and 12.
    pub fn ask(&mut self, learner: NodeId, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: answer a learner that asks
        match &self.phase {
            Phase::Done { value } => ctx.send(learner, Message::Chosen { value: value.clone() }),
            Phase::Idle => self.begin_ballot(ctx),
            Phase::Preparing { .. } | Phase::Accepting { .. } | Phase::BackingOff => {}
        }
        // solution: end
    }

    /// Starts phase 1a of a new ballot, with properties 1, 4 and 5, and from Part D on 9.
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

    /// Handles a `Promise` from the acceptor `from`, which reports the proposal that it has `accepted`, with properties 3
    /// and 4.
    ///
    /// It may use [`majority`] and `propose`.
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

    /// Starts phase 2a once phase 1 has enough promises, with properties 1, 2, 4 and 5, and from Part E on 11 and 12.
    ///
    /// Until Part E, only a `Request` starts a ballot, so the proposer has a value.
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

    /// Handles an `Accepted` from the acceptor `from`, with properties 3, 4 and 6.
    ///
    /// It may use [`majority`] and `chosen`.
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

    /// Acts on proof that `value` was chosen, with property 6. [`request`](Self::request) answers later clients.
    fn chosen(&mut self, value: Value, ctx: &mut Ctx<'_>) {
        // solution: begin — Part B: announce the chosen value
        ctx.cancel_timer(Timer::Resend);
        for client in std::mem::take(&mut self.clients) {
            ctx.send(client, Message::Chosen { value: value.clone() });
        }
        self.phase = Phase::Done { value };
        // solution: end
    }

    /// Handles a `Nack` of `ballot` from an acceptor that has promised the higher ballot `promised`, with properties 7
    /// and 8.
    ///
    /// It may use `current_ballot` and `backoff`, which needs `rejections`.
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

    /// Returns how long to wait after a rejected ballot, with property 10 (§2.4).
    ///
    /// Until Part E, return `self.timeouts.back_off`, and expect a warning that `ctx` is unused.
    fn backoff(&self, ctx: &mut Ctx<'_>) -> Duration {
        // solution: begin — Part E: compute the backoff
        let max = self.timeouts.back_off * (1 << self.rejections.min(6));
        ctx.random_duration(self.timeouts.back_off..max)
        // solution: end
    }

    /// Handles [`Timer::BackOff`], with property 8.
    pub fn back_off_is_over(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part C: retry after the backoff
        if self.phase == Phase::BackingOff {
            self.begin_ballot(ctx);
        }
        // solution: end
    }

    /// Handles [`Timer::Resend`], with properties 1 and 5.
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

    /// Makes durable what property 9 needs. No provided code calls this.
    ///
    /// Messages that are sent after a sync leave the node only once the sync has completed.
    fn persist(&self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: make the round durable
        let mut storage = ctx.storage();
        storage.write(ROUND, &self.round);
        storage.sync();
        // solution: end
    }

    /// Takes over the round that [`start`](Self::start) has read from storage, so that property 9 holds.
    fn recover(&mut self, round: u64) {
        // solution: begin — Part D: recover the proposer's round
        self.round = round;
        // solution: end
    }
}
