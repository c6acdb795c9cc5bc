//! The acceptor, which stores the state of Paxos (*Paxos Made Simple* §2.2, phases 1b and 2b).
//!
//! Paxos is safe only if every acceptor meets two obligations, even across crashes: it rejects every ballot
//! below the highest one that it has promised, and it reports its latest accepted proposal in every
//! `Promise`.

use crate::ballot::{Ballot, Proposal};
use crate::message::Message;
use crate::node::Ctx;
use simnet::NodeId;
use simnet::checked::Rename;
use std::sync::Arc;

/// The storage keys of the acceptor's two fields.
const PROMISED: &str = "promised";
const ACCEPTED: &str = "accepted";

/// The state of one acceptor. An acceptor only replies to messages, and never sets a timer.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename)]
pub struct Acceptor {
    /// The nodes that receive a copy of every `Accepted`.
    learners: Arc<[NodeId]>,
    /// The highest ballot that this acceptor has promised or accepted. `None` compares below every ballot.
    pub(crate) promised: Option<Ballot>,
    /// The accepted proposal with the highest ballot.
    pub(crate) accepted: Option<Proposal>,
}

impl Acceptor {
    /// Creates an acceptor that has promised nothing, and that reports accepted proposals to `learners`.
    pub fn new(learners: Vec<NodeId>) -> Self {
        Acceptor { learners: learners.into(), promised: None, accepted: None }
    }

    /// Runs at every start of the node, and recovers any state that was stored before a crash.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        let promised: Option<Ballot> = ctx.storage().read(PROMISED);
        let accepted: Option<Proposal> = ctx.storage().read(ACCEPTED);
        if promised.is_some() || accepted.is_some() {
            self.recover(promised, accepted);
        }
    }

    /// Handles a `Prepare` from the proposer `from` (phase 1b).
    ///
    /// A ballot below the promised one is refused, and changes nothing. Any other ballot, including an equal
    /// one, becomes the promised ballot. The reply is then a `Promise` to `from`, which reports the
    /// accepted proposal, if any, with the ballot in which it was accepted.
    ///
    /// From Part D on, the new promise must be durable before the reply is sent.
    pub fn prepare(&mut self, from: NodeId, ballot: Ballot, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: answer a Prepare
        if self.is_below_promise(ballot) {
            self.refuse(from, ballot, ctx);
            return;
        }
        // An equal ballot is promised again, because the first Promise may have been lost.
        self.promised = Some(ballot);
        self.persist(ctx);
        ctx.send(from, Message::Promise { ballot, accepted: self.accepted.clone() });
        // solution: end
        self.assert_invariants();
    }

    /// Handles an `Accept` from the proposer `from` (phase 2b).
    ///
    /// A proposal whose ballot is below the promised one is refused, and changes nothing. Any other proposal
    /// is accepted, even if it is a duplicate or its `Prepare` never arrived, and its ballot becomes the
    /// promised ballot. An `Accepted` is then sent to `from` and to each learner.
    ///
    /// From Part D on, both fields must be durable before any of these messages is sent.
    pub fn accept(&mut self, from: NodeId, proposal: Proposal, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: answer an Accept
        if self.is_below_promise(proposal.ballot) {
            self.refuse(from, proposal.ballot, ctx);
            return;
        }
        // Accepting implies promising. Otherwise a delayed lower ballot could overwrite this proposal.
        self.promised = Some(proposal.ballot);
        self.accepted = Some(proposal.clone());
        self.persist(ctx);
        ctx.send(from, Message::Accepted(proposal.clone()));
        ctx.broadcast(&self.learners, Message::Accepted(proposal));
        // solution: end
        self.assert_invariants();
    }

    /// Returns whether this acceptor has promised a ballot strictly higher than `ballot`.
    ///
    /// Ballots are compared by round and then by proposer. Before the first promise, the result is `false`.
    fn is_below_promise(&self, ballot: Ballot) -> bool {
        // solution: begin — Part A: compare a ballot with the promise
        self.promised.is_some_and(|promised| ballot < promised)
        // solution: end
    }

    /// Sends `from` a `Nack` with the refused `ballot` and the promised ballot, so that the proposer can
    /// choose a high enough ballot next time. It is called only if `ballot` is below the promise.
    fn refuse(&self, from: NodeId, ballot: Ballot, ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: refuse a ballot
        if let Some(promised) = self.promised {
            ctx.send(from, Message::Nack { ballot, promised });
        }
        // solution: end
    }

    /// Writes `promised` and `accepted` to stable storage, and syncs it. Invariant 5 must still hold after a
    /// crash that keeps the first write and loses the second.
    ///
    /// [`start`](Self::start) reads a `Ballot` under the key `PROMISED` and a `Proposal` under `ACCEPTED`,
    /// not `Option`s, so a field that is `None` is not written. Messages that are sent after this call leave
    /// the node only once the sync has completed.
    fn persist(&self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part D: make the acceptor's memory durable
        let mut storage = ctx.storage();
        if let Some(promised) = &self.promised {
            storage.write(PROMISED, promised);
        }
        if let Some(accepted) = &self.accepted {
            storage.write(ACCEPTED, accepted);
        }
        storage.sync();
        // solution: end
    }

    /// Restores the state that `start` read from storage, so that the acceptor replies exactly as it would
    /// have without the crash. The promised ballot may be higher than the accepted one.
    fn recover(&mut self, promised: Option<Ballot>, accepted: Option<Proposal>) {
        // solution: begin — Part D: recover the acceptor's state
        self.promised = promised;
        self.accepted = accepted;
        // solution: end
        self.assert_invariants();
    }

    /// Checks invariant 5: the accepted ballot is never above the promised one.
    fn assert_invariants(&self) {
        let accepted = self.accepted.as_ref().map(|proposal| proposal.ballot);
        assert!(
            accepted <= self.promised,
            "(5) an acceptor's accepted ballot is never above its promised one: accepted {accepted:?}, promised {:?}",
            self.promised
        );
    }
}
