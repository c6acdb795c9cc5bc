//! The learner, which finds out which value was chosen (*Paxos Made Simple* §2.3).
//!
//! # Properties for Part C
//!
//! 1. **Only a chosen value is learned**, however the network duplicates, delays and reorders the acceptors' votes.
//! 2. **It is learned as soon as the messages so far prove it.** A vote may never be sent again, so none may be wasted.
//!    A proposer's `Chosen` is also proof.
//! 3. **It is reported once**, as [`Output::Learned`], because the application acts on each output.
//! 4. **A contradiction is not hidden.** The learner panics at proof of a second value, which means that another node is
//!    wrong.
//!
//! # Properties for Part E
//!
//! 5. **A learner that has missed everything catches up**, even after a restart, as long as any one proposer is running.
//! 6. **Asking ends** once the value is learned, so that a cluster that has decided becomes silent.
//!
//! # Choices that the tests fix
//!
//! - The field `learned` holds the learned value.
//! - A learner sends one `Ask` every `timeouts.ask`, on [`Timer::Ask`]. Among n proposers, each is asked within any n such
//!   intervals. There may be no proposer at all.

use crate::ballot::{Ballot, Proposal, Value};
use crate::message::{Message, Output, Timeouts, Timer};
use crate::node::Ctx;
use crate::quorum::majority;
use simnet::NodeId;
use simnet::checked::Rename;
use std::collections::{BTreeMap, BTreeSet};

/// The state of one learner. It uses no stable storage, because it can ask a proposer after a crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Rename)]
pub struct Learner {
    proposers: Vec<NodeId>,
    /// The total number of acceptors in the cluster.
    acceptors: usize,
    timeouts: Timeouts,
    /// For each ballot, the acceptors that have accepted its proposal.
    votes: BTreeMap<Ballot, BTreeSet<NodeId>>,
    pub(crate) learned: Option<Value>,
    /// The index in `proposers` of the proposer to ask next.
    next_proposer: usize,
}

impl Learner {
    /// Creates a learner for a cluster with `acceptors` acceptors. It polls `proposers` if it learns nothing.
    pub fn new(proposers: Vec<NodeId>, acceptors: usize, timeouts: Timeouts) -> Self {
        Learner { proposers, acceptors, timeouts, votes: BTreeMap::new(), learned: None, next_proposer: 0 }
    }

    /// Runs at every start of the node, and schedules the first call of [`ask`](Self::ask).
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::Ask, self.timeouts.ask);
    }

    /// Handles an `Accepted` from the acceptor `from`, with properties 1 and 2.
    ///
    /// It may use [`majority`] and [`learn`](Self::learn).
    pub fn accepted(&mut self, from: NodeId, proposal: Proposal, ctx: &mut Ctx<'_>) {
        // solution: begin — Part C: count an acceptance
        let votes = self.votes.entry(proposal.ballot).or_default();
        votes.insert(from);
        if votes.len() >= majority(self.acceptors) {
            self.learn(proposal.value, ctx);
        }
        // solution: end
    }

    /// Handles proof that `value` was chosen, such as a proposer's `Chosen`, with properties 2 to 4.
    ///
    /// # Panics
    ///
    /// Panics as property 4 demands.
    pub fn learn(&mut self, value: Value, ctx: &mut Ctx<'_>) {
        // solution: begin — Part C: learn the chosen value, once
        if let Some(learned) = &self.learned {
            assert!(*learned == value, "(2) at most one value is chosen: learned {learned}, then {value}");
            return;
        }
        self.learned = Some(value.clone());
        ctx.cancel_timer(Timer::Ask);
        ctx.output(Output::Learned(value));
        // solution: end
    }

    /// Handles [`Timer::Ask`], with properties 5 and 6.
    pub fn ask(&mut self, ctx: &mut Ctx<'_>) {
        // solution: begin — Part E: ask what has been chosen
        if self.learned.is_some() || self.proposers.is_empty() {
            return;
        }
        ctx.send(self.proposers[self.next_proposer], Message::Ask);
        self.next_proposer = (self.next_proposer + 1) % self.proposers.len();
        ctx.set_timer(Timer::Ask, self.timeouts.ask);
        // solution: end
    }
}
