//! The view change (§4.2), which replaces a failed primary without losing a committed operation.

use crate::log::Log;
use crate::message::Message;
use crate::node::{Ctx, Timer};
use crate::replica::{Knowledge, Replica, Status};
use crate::view::View;
use simnet::{NodeId, StateMachine};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A pessimistic estimate of how fast a replica writes a checkpoint.
const CHECKPOINT_BYTES_PER_MS: usize = 50_000;

impl<S: StateMachine> Replica<S> {
    /// Moves to `view` with the status `ViewChange`, so that the old primary is ignored from now on.
    ///
    /// The view is persisted before `StartViewChange` is broadcast. `last_normal` does not change, because
    /// this view may never start. The status begins empty, because the messages of a failed view change say nothing
    /// about this one. `view` may be the replica's current view, if it resumes a view change after a crash.
    pub(crate) fn begin_view_change(&mut self, view: View, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part B: begin a view change
        self.view = view;
        self.status = Status::ViewChange { started: BTreeSet::new(), known: BTreeMap::new() };
        // Store the new view before announcing it, so that a crash cannot take this replica back to the old
        // one.
        self.persist_view(ctx);
        self.broadcast(Message::StartViewChange { view }, ctx);
        // solution: end
        self.fruitless += 1;
        ctx.cancel_timer(Timer::Heartbeat);
        ctx.set_timer(Timer::Resend, self.settings.resend);
        ctx.set_timer(Timer::ViewChange, self.patience());
        self.send_do_view_change(ctx);
    }

    /// Returns the view change timeout.
    ///
    /// It doubles with each view change that executes no operation, up to a factor of 64, so that some view
    /// eventually lasts long enough on a slow network. It also grows with the state, because a primary sends
    /// no heartbeats while it takes a checkpoint.
    pub(crate) fn patience(&self) -> Duration {
        let checkpoint = Duration::from_millis((self.state_size / CHECKPOINT_BYTES_PER_MS) as u64);
        let backoff = 1 << self.fruitless.min(6);
        (self.settings.view_change + checkpoint) * backoff
    }

    /// Handles a `StartViewChange`.
    ///
    /// A replica joins the change to a later view immediately, without waiting for its own timeout. While it
    /// is changing to exactly `view`, it records `from` in `started`, which may complete the quorum for its
    /// `DoViewChange`. A message for an earlier view, or for one that has started, is ignored.
    pub(crate) fn start_view_change(&mut self, from: NodeId, view: View, ctx: &mut Ctx<'_, S>) {
        if matches!(self.status, Status::Recovering { .. } | Status::Outside) {
            return; // This replica has no log to contribute.
        }
        // solution: begin — Part B: join a view change
        if view > self.view {
            self.begin_view_change(view, ctx);
        }
        if view == self.view
            && let Status::ViewChange { started, .. } = &mut self.status
        {
            let is_new = started.insert(from);
            if is_new {
                self.send_do_view_change(ctx);
            }
        }
        // solution: end
    }

    /// Sends a `DoViewChange` to the new primary if at least a quorum, including this replica, has joined the
    /// view change. It does so on every call, because retransmission relies on it.
    ///
    /// The message has `last_normal`, [`end_of_log`](Self::end_of_log) and the commit-number, and goes
    /// through [`send`](Self::send). If this replica is the new primary, it handles the contents directly
    /// instead.
    fn send_do_view_change(&mut self, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part B: send a DoViewChange
        let Status::ViewChange { started, .. } = &self.status else { return };
        if started.len() + 1 < self.configuration.quorum() {
            return;
        }

        let view = self.view;
        let primary = self.configuration.primary(view);
        let last_normal = self.last_normal;
        let log = self.end_of_log();
        let commit = self.commit;
        if primary == self.me {
            self.do_view_change(self.me, view, (last_normal, log, commit), ctx);
        } else {
            self.send(primary, Message::DoViewChange { view, last_normal, log, commit }, ctx);
        }
        // solution: end
    }

    /// Handles a `DoViewChange` at the primary of `view`.
    ///
    /// The replica first joins the view change if `view` is later than its own. The message counts only while
    /// it is changing to exactly `view`, and once per sender. The view starts as soon as `known` has a quorum
    /// that includes this replica.
    pub(crate) fn do_view_change(
        &mut self,
        from: NodeId,
        view: View,
        knowledge: Knowledge<S>,
        ctx: &mut Ctx<'_, S>,
    ) {
        if matches!(self.status, Status::Recovering { .. } | Status::Outside) {
            return;
        }
        // solution: begin — Part B: handle a DoViewChange
        if view > self.view {
            self.begin_view_change(view, ctx);
        }
        let Status::ViewChange { known, .. } = &mut self.status else { return };
        if view != self.view {
            return;
        }
        known.insert(from, knowledge);
        if known.len() >= self.configuration.quorum() && known.contains_key(&self.me) {
            let known = std::mem::take(known);
            self.start_as_primary(known, ctx);
        }
        // solution: end
    }

    /// Starts the view as its primary, given the `DoViewChange` messages of a quorum.
    ///
    /// The view's log is the one with the latest last normal view and, among those, the highest op-number.
    /// Its commit-number is the highest in *any* message. The primary adopts the log, enters the view,
    /// broadcasts `StartView` with [`end_of_log`](Self::end_of_log), and executes the committed operations.
    /// The log must be on disk before the view, as for a backup in [`start_view`](Self::start_view).
    fn start_as_primary(&mut self, known: BTreeMap<NodeId, Knowledge<S>>, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part B: begin the view with the best log
        let commit = known.values().map(|(_, _, commit)| *commit).max().unwrap_or(0);
        let best = known.into_values().max_by_key(|(last_normal, log, _)| (*last_normal, log.op_number()));
        let Some((_, log, _)) = best else { return };

        self.adopt(log, ctx);
        self.enter(self.view, ctx);
        self.broadcast(Message::StartView { view: self.view, log: self.end_of_log(), commit }, ctx);
        self.execute_up_to(commit, ctx);
        // solution: end
    }

    /// Handles a `StartView` from the new primary.
    ///
    /// It is ignored if `view` is earlier than this replica's, or if the replica is already normal in `view`.
    /// Otherwise the replica adopts `log`, enters the view, sends a `PrepareOk` for the whole log, and
    /// executes up to `commit`.
    ///
    /// `adopt` and `enter` each write to disk, and must be called in that order. Otherwise a crash between
    /// them would leave an old log with a new `last_normal`, which could win the next view change.
    pub(crate) fn start_view(
        &mut self,
        from: NodeId,
        view: View,
        log: Log<S>,
        commit: u64,
        ctx: &mut Ctx<'_, S>,
    ) {
        if matches!(self.status, Status::Recovering { .. } | Status::Outside) {
            return;
        }
        // solution: begin — Part B: handle a StartView
        if view < self.view || (view == self.view && self.is_normal()) {
            return; // A duplicate would remove requests that arrived since the view started.
        }
        self.adopt(log, ctx);
        self.enter(view, ctx);
        // Acknowledge the whole log, because its uncommitted requests need a quorum in the new view.
        ctx.send(from, Message::PrepareOk { view, op: self.log.op_number() });
        self.execute_up_to(commit, ctx);
        // solution: end
    }

    /// Returns the suffix of the log that view change messages contain (§5.3). A receiver that lacks earlier
    /// operations fetches them.
    pub(crate) fn end_of_log(&self) -> Log<S> {
        self.log.end(self.commit, self.settings.batch)
    }

    /// Returns whether this replica has all operations before the suffix `log`.
    ///
    /// Two logs from the same view agree on their common prefix, so the whole log counts if `last_normal`,
    /// the suffix's view, equals this replica's. Otherwise only committed operations are known to agree.
    fn has_what_precedes(&self, log: &Log<S>, last_normal: Option<View>) -> bool {
        let known = if last_normal == Some(self.last_normal) { self.log.op_number() } else { self.commit };
        log.start() <= known || log.checkpoint().is_some()
    }

    /// Fetches the missing operations from the sender if the suffix in a `DoViewChange` or `StartView` would
    /// leave a gap, unless the message is old or this replica has no log. Returns whether it is fetching them,
    /// in which case the caller must drop the message.
    pub(crate) fn fetches_what_precedes(
        &mut self,
        from: NodeId,
        view: View,
        log: &Log<S>,
        last_normal: Option<View>,
        ctx: &mut Ctx<'_, S>,
    ) -> bool {
        let is_old = view < self.view || (view == self.view && self.is_normal());
        let has_no_log = matches!(self.status, Status::Recovering { .. } | Status::Outside);
        if is_old || has_no_log || self.has_what_precedes(log, last_normal) {
            return false;
        }

        let is_do_view_change = last_normal.is_some();
        if is_do_view_change && view > self.view {
            self.begin_view_change(view, ctx);
        }
        self.fetch_state(from, view, ctx);
        true
    }

    /// At a new primary that lacks earlier operations, fills that gap with `log`, the committed operations
    /// that it has fetched from another replica. The primary's own requests after them are kept.
    pub(crate) fn fill_log(&mut self, mut log: Log<S>, commit: u64, ctx: &mut Ctx<'_, S>) {
        if log.op_number() <= self.commit || !self.has_what_precedes(&log, None) {
            return; // The reply is stale.
        }
        for request in self.log.requests_after(log.op_number()) {
            log.push(request.clone());
        }
        self.adopt(log, ctx);
        self.execute_up_to(commit, ctx);
        self.fetching = false;
        self.send_do_view_change(ctx);
    }

    /// Retransmits the messages of a view change that has not completed.
    pub(crate) fn resend_view_change(&mut self, ctx: &mut Ctx<'_, S>) {
        self.broadcast(Message::StartViewChange { view: self.view }, ctx);
        ctx.set_timer(Timer::Resend, self.settings.resend);
        self.send_do_view_change(ctx);
    }
}
