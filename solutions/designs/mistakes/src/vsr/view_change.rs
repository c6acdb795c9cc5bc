//! The view change.

use super::Ctx;
use super::log::Log;
use super::message::{Body, Timer};
use super::mistake::Mistake;
use super::normal::COMMIT_INTERVAL;
use super::replica::Replica;
use simnet::NodeId;

/// The log that a replica has sent in a `DoViewChange`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Report {
    pub from: NodeId,
    pub log: Log,
}

impl Replica {
    pub(super) fn start_next_view(&mut self, ctx: &mut Ctx<'_>) {
        self.enter_view(self.view + 1, ctx);
        self.broadcast(Body::StartViewChange, ctx);
    }

    /// Leaves the current view for good, and reports the log to the primary of `view`.
    pub(super) fn enter_view(&mut self, view: u64, ctx: &mut Ctx<'_>) {
        self.view = view;
        self.store_view(ctx);
        self.acknowledged.clear();
        self.reports.clear();
        self.postpone_view_change(ctx);
        if self.primary() != self.me {
            self.send(self.primary(), Body::DoViewChange(self.log.clone()), ctx);
        }
    }

    pub(super) fn on_do_view_change(&mut self, report: Report, ctx: &mut Ctx<'_>) {
        if self.is_normal() || self.primary() != self.me {
            return;
        }
        let is_duplicate = self.reports.iter().any(|known| known.from == report.from);
        if !is_duplicate || Mistake::DuplicateVoteCounts.is_planted() {
            self.reports.push(report);
        }
        if self.reports.len() + 1 < self.quorum() {
            return;
        }

        self.adopt(self.best_log().clone(), ctx);
        self.reports.clear();
        self.broadcast(Body::StartView(self.log.clone()), ctx);
        ctx.cancel_timer(Timer::ViewChange);
        ctx.set_timer(Timer::Commit, COMMIT_INTERVAL);
    }

    /// Returns the longest log of the latest normal view, among the reported logs and this replica's own.
    fn best_log(&self) -> &Log {
        if Mistake::FirstReportWins.is_planted() {
            return &self.reports[0].log;
        }
        let mut best = &self.log;
        if Mistake::KeepsOwnLog.is_planted() {
            return best;
        }
        for Report { log, .. } in &self.reports {
            if (log.last_normal, log.op()) > (best.last_normal, best.op()) {
                best = log;
            }
        }
        best
    }

    pub(super) fn on_start_view(&mut self, log: Log, ctx: &mut Ctx<'_>) {
        // A duplicate must not remove the requests that have arrived since the view started.
        if !self.is_normal() {
            self.adopt(log, ctx);
            self.acknowledge(ctx);
            self.postpone_view_change(ctx);
        }
    }

    /// Makes `log` the log of the current view, and so changes the status to normal.
    fn adopt(&mut self, mut log: Log, ctx: &mut Ctx<'_>) {
        if log.checkpoint.op < self.log.checkpoint.op {
            log.set_checkpoint(self.log.checkpoint.clone());
        }
        log.last_normal = self.view;
        self.log = log;
        self.log.store(ctx);
        if self.commit < self.log.checkpoint.op {
            self.restore_checkpoint();
        }
    }
}
