//! A replica's state, its recovery, and the dispatch of its messages.

use super::log::{Checkpoint, Log};
use super::message::{Body, Message, Timer};
use super::mistake::Mistake;
use super::service::Service;
use super::view_change::Report;
use super::{Ctx, primary};
use judge::{Config, Digest, Slot, Status};
use simnet::NodeId;
use std::collections::BTreeMap;
use std::time::Duration;

/// The record that holds the view number.
const VIEW: &str = "view";
const VIEW_CHANGE_TIMEOUT: Duration = Duration::from_millis(200);

#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Replica {
    pub(super) me: NodeId,
    pub(super) config: Config,
    pub(super) view: u64,
    pub(super) log: Log,
    /// The number of executed operations.
    pub(super) commit: u64,
    pub(super) service: Service,
    /// At the primary, the last operation that each backup has acknowledged in this view.
    pub(super) acknowledged: BTreeMap<NodeId, u64>,
    /// At the primary of a view that has not started, the logs that the other replicas have sent.
    pub(super) reports: Vec<Report>,
}

impl Replica {
    pub(super) fn new(me: NodeId, config: Config) -> Self {
        Replica {
            me,
            config,
            view: 0,
            log: Log::default(),
            commit: 0,
            service: Service::default(),
            acknowledged: BTreeMap::new(),
            reports: Vec::new(),
        }
    }

    /// Continues in the stored view. A primary can do so too, because it has synced all that it has sent.
    pub(super) fn start(&mut self, ctx: &mut Ctx<'_>) {
        self.log = Log::load(ctx);
        self.view = ctx.storage().read(VIEW).unwrap_or(0);
        self.restore_checkpoint();
        if Mistake::NoTimerAfterRecovery.is_planted() && (self.view > 0 || self.log.op() > 0) {
            return;
        }
        if self.is_primary() {
            self.send_commit(ctx);
            self.commit_acknowledged(ctx);
        } else {
            self.postpone_view_change(ctx);
        }
    }

    pub(super) fn receive(&mut self, from: NodeId, message: Message, ctx: &mut Ctx<'_>) {
        let Message { view, body } = message;
        let is_current = match body {
            Body::Request(_) => true,
            Body::PrepareOk { .. } if Mistake::OldAckCounts.is_planted() => true,
            Body::DoViewChange(_) if Mistake::OldVoteCounts.is_planted() => true,
            _ => view >= self.view,
        };
        if !is_current {
            return;
        }
        if view > self.view && !matches!(body, Body::Request(_)) {
            self.enter_view(view, ctx);
        }

        match body {
            Body::Request(request) => self.on_request(request, ctx),
            Body::Prepare { .. } | Body::Commit { .. } | Body::NewState { .. } if !self.is_normal() => {
                self.send(from, Body::GetView, ctx);
            }
            Body::Prepare { op, request, commit } => self.on_prepare(op, request, commit, ctx),
            Body::PrepareOk { op } => self.on_prepare_ok(from, op, ctx),
            Body::Commit { op, commit } => self.on_commit(op, commit, ctx),
            Body::GetState { op } => self.on_get_state(from, op, ctx),
            Body::NewState { checkpoint, first, requests } => {
                self.on_new_state(checkpoint, first, requests, ctx)
            }
            Body::DoViewChange(log) => self.on_do_view_change(Report { from, log }, ctx),
            Body::GetView => self.send(from, Body::StartView(self.log.clone()), ctx),
            Body::StartView(log) => self.on_start_view(log, ctx),
            Body::StartViewChange | Body::Reply { .. } => {}
        }
    }

    pub(super) fn store_view(&self, ctx: &mut Ctx<'_>) {
        ctx.storage().write(VIEW, &self.view);
        if !Mistake::EpochNotSynced.is_planted() {
            ctx.storage().sync();
        }
    }

    pub(super) fn postpone_view_change(&self, ctx: &mut Ctx<'_>) {
        ctx.set_timer(Timer::ViewChange, VIEW_CHANGE_TIMEOUT);
    }

    pub(super) fn restore_checkpoint(&mut self) {
        self.commit = self.log.checkpoint.op;
        self.service = self.log.checkpoint.service.clone();
    }

    /// Executes the operations up to `commit` that the log has, and takes a checkpoint if one is due.
    pub(super) fn execute_up_to(&mut self, commit: u64, ctx: &mut Ctx<'_>) {
        while self.commit < commit
            && let Some(request) = self.log.after(self.commit).first()
        {
            self.commit += 1;
            if let Some(result) = self.service.execute(request)
                && self.is_primary()
            {
                self.send(request.client, Body::Reply { number: request.number, result }, ctx);
            }
        }

        if self.commit >= self.log.checkpoint.op + self.config.snapshot_every {
            self.log
                .set_checkpoint(Checkpoint { op: self.commit, service: self.service.copy_for_checkpoint() });
            if !Mistake::CompactsOnlyInMemory.is_planted() {
                self.log.store(ctx);
            }
        }
    }

    pub(super) fn is_normal(&self) -> bool {
        self.log.last_normal == self.view
    }

    pub(super) fn is_primary(&self) -> bool {
        self.is_normal() && self.primary() == self.me
    }

    pub(super) fn primary(&self) -> NodeId {
        primary(&self.config, self.view)
    }

    pub(super) fn quorum(&self) -> usize {
        let replicas = self.config.servers.len();
        if Mistake::HalfIsMajority.is_planted() { replicas.div_ceil(2) } else { replicas / 2 + 1 }
    }

    pub(super) fn send(&self, to: NodeId, body: Body, ctx: &mut Ctx<'_>) {
        ctx.send(to, Message { view: self.view, body });
    }

    pub(super) fn broadcast(&self, body: Body, ctx: &mut Ctx<'_>) {
        let message = Message { view: self.view, body };
        if Mistake::HashOrder.is_planted() {
            ctx.broadcast(&crate::in_hash_order(self.config.servers.iter().copied()), message);
        } else {
            ctx.broadcast(&self.config.servers, message);
        }
    }

    pub(super) fn status(&self) -> Status<'_> {
        Status {
            epoch: self.view,
            leads: self.is_primary().then_some(self.view),
            applied: self.commit,
            last_slot: self.log.op(),
            store: &self.service.store,
        }
    }

    pub(super) fn slot(&self, op: u64) -> Slot {
        if op <= self.log.checkpoint.op {
            return Slot::Compacted;
        }
        match self.log.after(op - 1).first() {
            None => Slot::Empty,
            Some(request) if op <= self.commit => Slot::Decided(Digest::of(request)),
            Some(request) => Slot::Accepted { epoch: self.log.last_normal, value: Digest::of(request) },
        }
    }
}
