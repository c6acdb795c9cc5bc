// solution: file — Part C: the Simplex replica
//! Single-shot Simplex (Chan and Pass, 2023), with crash recovery and retransmission.
//!
//! To *sign* a statement means to sign it with `config.key`, and to broadcast it to `config.peers`. A replica
//! *has a certificate* for a statement once it has the signatures of a quorum on it, either as `Single`s or in
//! a `Certificate` that `certified` accepts. Its own signatures count as if it had received them. Of one signer's
//! `Single`s of the same kind and view, it may count all or only the first.
//!
//! A value x is **safe** in view v with the parent p if p < v, the replica has a certificate for `Skip(w)` for
//! every w with p < w < v, and either p = 0 or it has a certificate for `Vote(p,x)`.
//!
//! # What a replica may do (Part C)
//!
//! These **voting rules** hold whatever it receives, even if more than f replicas are faulty. They also hold
//! across crashes, which may happen between any two calls to `ctx`.
//!
//! - It signs at most one `Vote` per view. `Vote(v,x)` needs a proposal of x that the leader of v has signed
//!   for v, and x must be safe in v with some parent.
//! - It signs at most one `Final` per view. `Final(v,x)` needs a certificate for `Vote(v,x)`.
//! - It never signs both `Final` and `Skip` for one view.
//! - It decides on x only with a certificate for `Final(v,x)`. Only a crash may make it forget its decision.
//!
//! # What a replica must do until it decides (Part C)
//!
//! 1. It starts in view 1. When it enters a view, it sets the view's timer, and the leader signs a proposal. In
//!    Part C, the timeout may always be `config.timeout`, and the proposal `config.input` with the parent 0.
//! 2. It votes for the leader's proposal for its view, if the value is safe with the proposal's parent. If it has
//!    several proposals of the leader, it may consider only one, such as the first. It need not vote in a view that
//!    it has skipped or left.
//! 3. With a certificate for `Vote(v,x)` in view v, it signs `Final(v,x)` unless it has signed `Skip(v)`, and in
//!    either case enters view v + 1. It does not matter whether it has voted, or for which value.
//! 4. When its view times out, and not before, it signs `Skip` if the voting rules allow it. It stays in the view.
//! 5. With a certificate for `Skip(v)` in view v, it enters view v + 1. It need not sign `Final(v,x)` then or later,
//!    even if it also has a certificate for `Vote(v,x)`.
//! 6. With a certificate for `Final(v,x)`, it decides on x, whichever view it is in.
//!
//! It never panics on a message. A signature that does not verify, a list that `certified` rejects, and a proposal
//! of a replica that is not the leader have no effect.
//!
//! # What else a replica must do (Part D)
//!
//! - **Proposals.** A leader's value is safe with the parent that it names. With the parent 0, it is
//!   `config.input`.
//! - **Any order.** The replica keeps the proposals, signatures and certificates of earlier and later views, and
//!   applies a rule as soon as its condition holds. A certificate counts even if some of its signers have also
//!   signed something else.
//! - **Forwarding.** It broadcasts a certificate at the latest when it leaves a view or decides because of it.
//! - **Timeouts.** View v times out between v and 2v times `config.timeout` after the replica has entered it.
//! - **Retransmission.** Until it decides, every tick broadcasts its `Final`s again, and what it has signed in its
//!   current view.
//! - **Catching up.** A replica that has missed everything reaches the decision of another correct replica, or its
//!   view if it has none, within 10 ticks, even if it can reach only that one. It can then vote for that replica's
//!   proposal, unless a crash has cost that replica a certificate that the proposal needs.
//! - **Finals.** Wherever it crashes, it never restarts in a view for which it has signed `Final`, because it could
//!   not skip that view. So the certificate must be durable no later than the `Final`.
//! - **Restarts.** A restarted replica is in the view that it had reached, whose timeout starts again with the same
//!   bounds. It still has its own signatures, including proposals, and the certificates that had made it leave a
//!   view. It may have lost all other messages, and its decision.

use crate::config::Config;
use crate::message::{Message, Timer};
use crate::node::Ctx;
use crate::quorum::{certified, quorum_size};
use crate::signature::Signed;
use crate::statement::{Statement, Value, View};
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use std::collections::{BTreeMap, BTreeSet};

/// The state of one replica.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Simplex {
    config: Config,
    /// The lowest view for which the replica has no certificate.
    view: View,
    /// The statements that this replica has signed. They are durable.
    signed: BTreeSet<Statement>,
    /// The certificates that this replica has. They are durable.
    certificates: BTreeMap<Statement, Vec<Signed>>,
    /// The single signatures on each statement.
    tallies: BTreeMap<Statement, BTreeSet<Signed>>,
    /// The leader's first proposal for each view.
    proposals: BTreeMap<View, Proposal>,
    decision: Option<Value>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Proposal {
    value: Value,
    parent: View,
}

/// An entry of the log on disk.
#[derive(Serialize, Deserialize)]
enum Entry {
    Signed(Statement),
    Certificate(Statement, Vec<Signed>),
}

impl Simplex {
    /// Creates a replica that has received nothing. After a crash, the provided code calls this again.
    pub fn new(config: Config) -> Self {
        Simplex {
            config,
            view: 1,
            signed: BTreeSet::new(),
            certificates: BTreeMap::new(),
            tallies: BTreeMap::new(),
            proposals: BTreeMap::new(),
            decision: None,
        }
    }

    /// Called before any other handler, at the first start and after every crash. No timeout is set.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        for entry in ctx.storage().log() {
            match entry {
                Entry::Signed(statement) => {
                    self.signed.insert(statement);
                }
                Entry::Certificate(statement, signatures) => {
                    self.certificates.insert(statement, signatures);
                }
            }
        }
        for statement in self.signed.clone() {
            self.count(self.config.key.sign(statement), ctx);
        }

        self.enter(1, ctx);
        self.advance(ctx);
    }

    /// Handles a message from the address `from`, which need not be that of its signer.
    pub fn receive(&mut self, _from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        if self.decision.is_some() {
            return;
        }
        match message {
            Message::Single(signed) => {
                if signed.verify() {
                    self.count(signed, ctx);
                }
            }
            Message::Certificate(signatures) => {
                if let Some(statement) = certified(self.config.committee, &signatures) {
                    self.keep(statement, signatures, ctx);
                }
            }
        }
        self.advance(ctx);
    }

    /// Called when the timer `Timer::Timeout(view)` fires. The replica may have left that view.
    pub fn on_timeout(&mut self, view: View, ctx: &mut Ctx<'_>) {
        // A replica leaves a view when it signs `Final`, so it has not signed one for its current view.
        if self.decision.is_none() && view == self.view {
            self.sign(Statement::Skip { view }, ctx);
            self.advance(ctx);
        }
    }

    /// Called every 50 ms, because the network may lose messages.
    pub fn tick(&mut self, ctx: &mut Ctx<'_>) {
        for (statement, signatures) in &self.certificates {
            if self.decision.is_none() || matches!(statement, Statement::Final { .. }) {
                ctx.broadcast(&self.config.peers, Message::Certificate(signatures.clone()));
            }
        }
        if self.decision.is_some() {
            return;
        }
        for &statement in &self.signed {
            if statement.view() == self.view || matches!(statement, Statement::Final { .. }) {
                ctx.broadcast(&self.config.peers, Message::Single(self.config.key.sign(statement)));
            }
        }
    }

    /// Returns the view that the replica is in. After a decision, any view that it has been in will do.
    pub fn view(&self) -> View {
        self.view
    }

    /// Returns the decided value, if there is one. The provided code calls this after every handler.
    pub fn decision(&self) -> Option<Value> {
        self.decision
    }

    /// Records a single signature that verifies.
    fn count(&mut self, signed: Signed, ctx: &mut Ctx<'_>) {
        let statement = signed.statement();
        if let Statement::Propose { view, value, parent } = statement {
            if signed.signer() == self.config.committee.leader(view) {
                self.proposals.entry(view).or_insert(Proposal { value, parent });
            }
            return;
        }

        let tally = self.tallies.entry(statement).or_default();
        tally.insert(signed);
        if tally.len() >= quorum_size(self.config.committee) {
            let signatures = tally.iter().copied().collect();
            self.keep(statement, signatures, ctx);
        }
    }

    /// Stores and forwards a certificate, unless the replica already has one for `statement`.
    fn keep(&mut self, statement: Statement, signatures: Vec<Signed>, ctx: &mut Ctx<'_>) {
        if self.certificates.contains_key(&statement) {
            return;
        }
        ctx.storage().append(&Entry::Certificate(statement, signatures.clone()));
        ctx.storage().sync();
        ctx.broadcast(&self.config.peers, Message::Certificate(signatures.clone()));
        self.certificates.insert(statement, signatures);
    }

    /// Signs `statement` unless it is signed already, and makes it durable before it is sent.
    fn sign(&mut self, statement: Statement, ctx: &mut Ctx<'_>) {
        let is_new = self.signed.insert(statement);
        if !is_new {
            return;
        }
        let signed = self.config.key.sign(statement);
        ctx.storage().append(&Entry::Signed(statement));
        ctx.storage().sync();
        ctx.broadcast(&self.config.peers, Message::Single(signed));
        self.count(signed, ctx);
    }

    /// Applies the rules until the replica has decided, or must wait in its view.
    fn advance(&mut self, ctx: &mut Ctx<'_>) {
        loop {
            self.decision = self.final_value();
            if self.decision.is_some() {
                ctx.cancel_timer(Timer::Timeout(self.view));
                return;
            }

            self.vote(ctx);
            if let Some(value) = self.certified_value(self.view) {
                self.finalize(value, ctx);
            } else if !self.is_skipped(self.view) {
                return;
            }
            ctx.cancel_timer(Timer::Timeout(self.view));
            self.enter(self.view + 1, ctx);
        }
    }

    fn enter(&mut self, view: View, ctx: &mut Ctx<'_>) {
        self.view = view;
        ctx.set_timer(Timer::Timeout(view), self.config.timeout * view);

        let is_leader = self.config.committee.leader(view) == self.config.key.owner();
        if is_leader && !self.proposals.contains_key(&view) {
            let Proposal { value, parent } = self.choose_proposal();
            self.sign(Statement::Propose { view, value, parent }, ctx);
        }
    }

    /// Returns the value of the latest view that has a certificate of votes, or the input if there is none.
    fn choose_proposal(&self) -> Proposal {
        for parent in (1..self.view).rev() {
            if let Some(value) = self.certified_value(parent) {
                return Proposal { value, parent };
            }
        }
        Proposal { value: self.config.input, parent: 0 }
    }

    fn vote(&mut self, ctx: &mut Ctx<'_>) {
        let view = self.view;
        let Some(&proposal) = self.proposals.get(&view) else { return };
        let has_voted = self.signed_in(view).any(|statement| matches!(statement, Statement::Vote { .. }));
        if !has_voted && self.is_safe(proposal) {
            self.sign(Statement::Vote { view, value: proposal.value }, ctx);
        }
    }

    /// Returns whether the certificates show that no earlier view can decide on another value.
    fn is_safe(&self, Proposal { value, parent }: Proposal) -> bool {
        if parent >= self.view {
            return false;
        }
        if parent > 0 && !self.certificates.contains_key(&Statement::Vote { view: parent, value }) {
            return false;
        }
        (parent + 1..self.view).all(|view| self.is_skipped(view))
    }

    fn finalize(&mut self, value: Value, ctx: &mut Ctx<'_>) {
        let view = self.view;
        let has_skipped = self.signed.contains(&Statement::Skip { view });
        let has_finalized =
            self.signed_in(view).any(|statement| matches!(statement, Statement::Final { .. }));
        if !has_skipped && !has_finalized {
            self.sign(Statement::Final { view, value }, ctx);
        }
    }

    fn signed_in(&self, view: View) -> impl Iterator<Item = &Statement> {
        self.signed.iter().filter(move |statement| statement.view() == view)
    }

    fn is_skipped(&self, view: View) -> bool {
        self.certificates.contains_key(&Statement::Skip { view })
    }

    /// Returns the value that has a certificate of votes in `view`.
    fn certified_value(&self, view: View) -> Option<Value> {
        self.certificates.keys().find_map(|statement| match *statement {
            Statement::Vote { value, .. } if statement.view() == view => Some(value),
            _ => None,
        })
    }

    /// Returns the value that has a certificate of `Final`s in any view.
    fn final_value(&self) -> Option<Value> {
        self.certificates.keys().find_map(|statement| match *statement {
            Statement::Final { value, .. } => Some(value),
            _ => None,
        })
    }
}
