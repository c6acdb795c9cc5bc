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
use crate::signature::{ReplicaId, Signed};
use crate::statement::{Statement, Value, View};
use simnet::NodeId;

/// The state of one replica. Add your own fields and types, with the same `derive`s.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Simplex {
    config: Config,
}

impl Simplex {
    /// Creates a replica that has received nothing. After a crash, the provided code calls this again.
    pub fn new(config: Config) -> Self {
        Simplex { config }
    }

    /// Called before any other handler, at the first start and after every crash. No timeout is set.
    pub fn start(&mut self, ctx: &mut Ctx<'_>) {
        todo!("Part C: the Simplex replica")
    }

    /// Handles a message from the address `from`, which need not be that of its signer.
    pub fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        todo!("Part C: the Simplex replica")
    }

    /// Called when the timer `Timer::Timeout(view)` fires. The replica may have left that view.
    pub fn on_timeout(&mut self, view: View, ctx: &mut Ctx<'_>) {
        todo!("Part C: the Simplex replica")
    }

    /// Called every 50 ms, because the network may lose messages. It may do nothing until Part D.
    pub fn tick(&mut self, ctx: &mut Ctx<'_>) {
        todo!("Part C: the Simplex replica")
    }

    /// Returns the view that the replica is in. After a decision, any view that it has been in will do.
    pub fn view(&self) -> View {
        todo!("Part C: the Simplex replica")
    }

    /// Returns the decided value, if there is one. The provided code calls this after every handler.
    pub fn decision(&self) -> Option<Value> {
        todo!("Part C: the Simplex replica")
    }
}
