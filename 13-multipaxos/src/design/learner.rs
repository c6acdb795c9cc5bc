// solution: omit
//! The learner: applying decided values in order, catching up, and log compaction.

use super::Ctx;
use super::leader::Role;
use super::message::{Ballot, Message, Snapshot, Value};
use super::server::Server;
use simnet::NodeId;

/// The maximum number of values in one `Decisions` message.
const MAX_BATCH: usize = 256;

impl Server {
    /// Applies the decided value of the next slot, and takes a snapshot if one is due.
    pub(super) fn apply(&mut self, value: Value, ctx: &mut Ctx<'_>) {
        if let Value::Request(request) = &value {
            self.state.apply(request);
        }
        self.decided.push(value);
        if self.decided.len() as u64 >= self.config.snapshot_every {
            self.compact(Snapshot { slot: self.applied(), state: self.state.clone() }, ctx);
        }
    }

    /// Applies the accepted values up to the slot `decided`, which the leader of `ballot` has announced.
    ///
    /// Only a value of that same ballot is certain to be the one that the leader decided. A value of an
    /// earlier ballot may have lost its slot.
    pub(super) fn learn_accepted(&mut self, ballot: Ballot, decided: u64, ctx: &mut Ctx<'_>) {
        while self.applied() < decided
            && let Some(proposal) = self.accepted.get(&(self.applied() + 1))
            && proposal.ballot == ballot
        {
            self.apply(proposal.value.clone(), ctx);
        }
    }

    pub(super) fn on_heartbeat(&mut self, from: NodeId, ballot: Ballot, decided: u64, ctx: &mut Ctx<'_>) {
        if !self.follow(from, ballot, ctx) {
            return;
        }
        self.learn_accepted(ballot, decided, ctx);
        if self.applied() < decided {
            ctx.send(from, Message::Fetch { applied: self.applied() });
        }
    }

    /// Sends a batch of the decided values after the slot `applied`, with the snapshot if it has replaced any.
    pub(super) fn on_fetch(&self, from: NodeId, applied: u64, ctx: &mut Ctx<'_>) {
        let known = applied.max(self.snapshot.slot);
        let values = self.decided.iter().skip((known - self.snapshot.slot) as usize).take(MAX_BATCH);
        let snapshot = self.snapshot_after(applied);
        let values = values.cloned().collect();
        ctx.send(from, Message::Decisions { snapshot, first: known + 1, values });
    }

    pub(super) fn on_decisions(
        &mut self,
        from: NodeId,
        snapshot: Option<Snapshot>,
        first: u64,
        values: Vec<Value>,
        ctx: &mut Ctx<'_>,
    ) {
        // A leader learns only from its own proposals. If it announced a slot that a later ballot has decided,
        // its followers would apply the value that it had proposed there instead.
        if matches!(self.role, Role::Leader(_)) {
            return;
        }
        let before = self.applied();
        let is_full_batch = values.len() == MAX_BATCH;
        if let Some(snapshot) = snapshot {
            self.install(snapshot, ctx);
        }
        for (slot, value) in (first..).zip(values) {
            if slot == self.applied() + 1 {
                self.apply(value, ctx);
            }
        }
        if is_full_batch && self.applied() > before {
            ctx.send(from, Message::Fetch { applied: self.applied() });
        }
    }

    /// Returns the snapshot if it has replaced any slot after `applied`.
    pub(super) fn snapshot_after(&self, applied: u64) -> Option<Snapshot> {
        if self.snapshot.slot > applied { Some(self.snapshot.clone()) } else { None }
    }

    /// Adopts another server's snapshot, unless this server has already applied all of its slots.
    pub(super) fn install(&mut self, snapshot: Snapshot, ctx: &mut Ctx<'_>) {
        if snapshot.slot > self.applied() {
            self.state = snapshot.state.clone();
            self.compact(snapshot, ctx);
        }
    }

    /// Replaces the slots that `snapshot` covers, in memory and on disk. The proposals after it are kept,
    /// because a leader may have counted them toward a majority.
    fn compact(&mut self, snapshot: Snapshot, ctx: &mut Ctx<'_>) {
        self.accepted = self.accepted.split_off(&(snapshot.slot + 1));
        self.decided.clear();
        self.snapshot = snapshot;
        ctx.storage().checkpoint(&(&self.snapshot, &self.accepted));
        ctx.storage().sync();
    }
}
