//! Normal operation, and state transfer within a view.

use super::Ctx;
use super::log::Checkpoint;
use super::message::{Body, Request, Timer};
use super::mistake::Mistake;
use super::replica::Replica;
use super::service::Lookup;
use simnet::NodeId;
use std::time::Duration;

pub const COMMIT_INTERVAL: Duration = Duration::from_millis(50);

impl Replica {
    pub(super) fn on_request(&mut self, request: Request, ctx: &mut Ctx<'_>) {
        if !self.is_primary() {
            return;
        }
        match self.service.look_up(&request) {
            Lookup::New => self.prepare(request, ctx),
            Lookup::Latest(result) if !Mistake::RetryNotAnswered.is_planted() => {
                self.send(request.client, Body::Reply { number: request.number, result }, ctx);
            }
            Lookup::Latest(_) | Lookup::Outdated => {}
        }
    }

    fn prepare(&mut self, request: Request, ctx: &mut Ctx<'_>) {
        self.log.append(request.clone(), ctx);
        if !Mistake::LeaderDoesNotSync.is_planted() {
            ctx.storage().sync();
        }
        if !Mistake::WaitsForHeartbeat.is_planted() {
            self.broadcast(Body::Prepare { op: self.log.op(), request, commit: self.commit }, ctx);
        }
        if !Mistake::SingleServerWaits.is_planted() {
            self.commit_acknowledged(ctx);
        }
    }

    pub(super) fn on_prepare_ok(&mut self, from: NodeId, op: u64, ctx: &mut Ctx<'_>) {
        if self.is_primary() {
            let acknowledged = self.acknowledged.entry(from).or_default();
            *acknowledged = op.max(*acknowledged);
            self.commit_acknowledged(ctx);
        }
    }

    /// Executes the operations that a quorum has, which includes the primary.
    pub(super) fn commit_acknowledged(&mut self, ctx: &mut Ctx<'_>) {
        let mut ops: Vec<u64> = self.acknowledged.values().copied().collect();
        ops.push(self.log.op());
        ops.sort_unstable();
        if let Some(position) = ops.len().checked_sub(self.quorum()) {
            self.execute_up_to(ops[position], ctx);
        }
    }

    /// Sends the heartbeat. The backups' answers replace every lost `Prepare` and `PrepareOk`.
    pub(super) fn send_commit(&mut self, ctx: &mut Ctx<'_>) {
        if self.is_primary() {
            self.broadcast(Body::Commit { op: self.log.op(), commit: self.commit }, ctx);
            ctx.set_timer(Timer::Commit, COMMIT_INTERVAL);
        }
    }

    pub(super) fn on_prepare(&mut self, op: u64, request: Request, commit: u64, ctx: &mut Ctx<'_>) {
        self.postpone_view_change(ctx);
        if op > self.log.op() + 1 {
            self.send(self.primary(), Body::GetState { op: self.log.op() }, ctx);
        } else {
            self.accept(op, vec![request], ctx);
        }
        self.execute_up_to(commit, ctx);
    }

    pub(super) fn on_commit(&mut self, op: u64, commit: u64, ctx: &mut Ctx<'_>) {
        self.postpone_view_change(ctx);
        if op > self.log.op() {
            self.send(self.primary(), Body::GetState { op: self.log.op() }, ctx);
        } else if op > commit {
            self.acknowledge(ctx);
        }
        if !Mistake::HeartbeatAnnouncesNothing.is_planted() {
            self.execute_up_to(commit, ctx);
        }
    }

    /// Appends those of `requests` that continue the log, and acknowledges the log. They are numbered from `first`.
    fn accept(&mut self, first: u64, requests: Vec<Request>, ctx: &mut Ctx<'_>) {
        for (op, request) in (first..).zip(requests) {
            if op == self.log.op() + 1 {
                self.log.append(request, ctx);
            }
        }
        if Mistake::EntriesNotSynced.is_planted() {
            self.acknowledge(ctx);
        } else if Mistake::AckBeforeSync.is_planted() {
            self.acknowledge(ctx);
            ctx.storage().sync();
        } else {
            ctx.storage().sync();
            self.acknowledge(ctx);
        }
    }

    pub(super) fn acknowledge(&self, ctx: &mut Ctx<'_>) {
        self.send(self.primary(), Body::PrepareOk { op: self.log.op() }, ctx);
    }

    pub(super) fn on_get_state(&self, from: NodeId, op: u64, ctx: &mut Ctx<'_>) {
        let compacted = self.log.checkpoint.op;
        let checkpoint = if op < compacted { Some(self.log.checkpoint.clone()) } else { None };
        let requests = self.log.after(op).to_vec();
        self.send(from, Body::NewState { checkpoint, first: op.max(compacted) + 1, requests }, ctx);
    }

    pub(super) fn on_new_state(
        &mut self,
        checkpoint: Option<Checkpoint>,
        first: u64,
        requests: Vec<Request>,
        ctx: &mut Ctx<'_>,
    ) {
        if let Some(checkpoint) = checkpoint
            && (checkpoint.op > self.commit || Mistake::InstallsOldSnapshot.is_planted())
        {
            if Mistake::SnapshotDiscardsLog.is_planted() {
                self.log.requests.clear();
            }
            self.log.set_checkpoint(checkpoint);
            self.log.store(ctx);
            self.restore_checkpoint();
        }
        self.accept(first, requests, ctx);
    }
}
