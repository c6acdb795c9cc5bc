//! State transfer (§5.2): a replica that is behind fetches the missing operations from another.

use crate::log::Log;
use crate::message::Message;
use crate::node::{Ctx, Timer};
use crate::replica::{Replica, Status};
use crate::view::View;
use simnet::{NodeId, StateMachine};

impl<S: StateMachine> Replica<S> {
    /// Sends `from` one `GetState` for the log of `view`, unless one is already outstanding.
    ///
    /// The message's `op` is the point up to which this log is known to match. That is the end of the log if
    /// the replica has normal status in `view`, and otherwise the commit-number. The log must not change: the
    /// paper truncates it here, but a view change may need those entries if the reply never arrives.
    pub(crate) fn fetch_state(&mut self, from: NodeId, view: View, ctx: &mut Ctx<'_, S>) {
        if self.fetching {
            return;
        }
        self.expect_state(ctx);
        // solution: begin — Part C: send a GetState
        let is_same_view = view == self.view && self.is_normal();
        let op = if is_same_view { self.log.op_number() } else { self.commit };
        ctx.send(from, Message::GetState { view, op });
        // solution: end
    }

    /// Marks a `GetState` as outstanding. The timeout backs off, because a large state takes long to send.
    pub(crate) fn expect_state(&mut self, ctx: &mut Ctx<'_, S>) {
        self.fetching = true;
        let backoff = 1 << self.fetched_in_vain.min(6);
        ctx.set_timer(Timer::Fetch, self.settings.resend * backoff);
    }

    /// Handles a `GetState` for the operations of `view` after `op`.
    ///
    /// The provided code answers a replica from an earlier epoch, and a new primary during its view change.
    /// Otherwise, only a replica with normal status in exactly `view` replies. It sends a `NewState` through
    /// [`send`](Self::send), with its whole log after `op`, its commit-number, and `changing` unset. It does so
    /// even if no operation follows `op`.
    pub(crate) fn get_state(&mut self, from: NodeId, view: View, op: u64, ctx: &mut Ctx<'_, S>) {
        if view.epoch < self.view.epoch {
            self.bring_into_epoch(from, op, ctx);
            return;
        }
        let is_from_primary = view == self.view && from == self.configuration.primary(view);
        if is_from_primary && matches!(self.status, Status::ViewChange { .. }) {
            // Send only committed operations, because the view change may replace the others.
            let log = self.log.after(op).up_to(self.commit);
            let commit = self.commit;
            self.send(from, Message::NewState { view, log, commit, changing: true }, ctx);
            return;
        }
        // solution: begin — Part C: answer a GetState
        if !self.is_normal() || view != self.view {
            return;
        }
        let log = self.log.after(op);
        let commit = self.commit;
        self.send(from, Message::NewState { view, log, commit, changing: false }, ctx);
        // solution: end
    }

    /// Handles a `NewState`. The provided code deals with later epochs, views that have not started, and a
    /// replica that is recovering or outside the group. In the remaining cases, the message is ignored if:
    ///
    /// - `view` is earlier than this replica's;
    /// - the replica has normal status in `view`, and `log` does not extend its own; or
    /// - `log` has no checkpoint, and starts after the point up to which this replica's log is known to match
    ///   (see [`fetch_state`](Self::fetch_state)).
    ///
    /// Otherwise the replica adopts `log`, then enters `view` unless it is already normal there, clears
    /// `fetching`, and executes up to `commit`. As in [`start_view`](Self::start_view), the log must be on
    /// disk before the view.
    ///
    /// The replica may acknowledge the log to the primary of `view`, which need not be `from`. That saves
    /// waiting for the primary's next retransmission.
    pub(crate) fn new_state(
        &mut self,
        from: NodeId,
        view: View,
        log: Log<S>,
        commit: u64,
        changing: bool,
        ctx: &mut Ctx<'_, S>,
    ) {
        self.fetched_in_vain = 0;
        if view.epoch > self.view.epoch {
            return self.join_epoch(from, view, log, commit, changing, ctx);
        }
        if changing && view == self.view && matches!(self.status, Status::ViewChange { .. }) {
            return self.fill_log(log, commit, ctx);
        }
        if changing || matches!(self.status, Status::Recovering { .. } | Status::Outside) {
            return;
        }
        // solution: begin — Part C: handle a NewState
        let is_same_view = view == self.view && self.is_normal();
        if view < self.view || (is_same_view && log.op_number() <= self.log.op_number()) {
            return; // The reply is stale.
        }
        let known = if is_same_view { self.log.op_number() } else { self.commit };
        if log.start() > known && log.checkpoint().is_none() {
            return; // A reply to a GetState from before a crash.
        }
        self.adopt(log, ctx);
        if !is_same_view {
            self.enter(view, ctx);
        }
        self.fetching = false;
        ctx.send(self.configuration.primary(view), Message::PrepareOk { view, op: self.log.op_number() });
        self.execute_up_to(commit, ctx);
        // solution: end
    }
}
