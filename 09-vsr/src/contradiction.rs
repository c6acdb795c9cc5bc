//! Keeping committed operations that a new view lacks. Provided code.
//!
//! A view change preserves committed operations only if no replica forgets its log. One that is restored from a backup
//! does, and it can then start a view together with a replica that lags. A third replica that joined this view would
//! have executed other operations than its primary, and may have the only copy of acknowledged writes. A server therefore
//! compares the logs that it receives with its committed operations, and [stops](stop_contradicted) at a difference.
//! A simulated replica does none of this, so that the monitors report the broken invariant.
//!
//! The paper's messages leave out the operations that the receiver already has. Servers include some of them, so that
//! there is something to compare.

use crate::log::Log;
use crate::message::{Message, Request};
use crate::node::Ctx;
use crate::replica::Replica;
use crate::view::View;
use simnet::local::cluster::stop_contradicted;
use simnet::{NodeId, StateMachine, Time};
use std::borrow::Cow;
use std::time::Duration;

/// The storage record that holds [`Committed::op`] and [`Committed::view`].
const COMMITTED: &str = "committed";
/// The shortest time between two syncs that are only for that record. It usually shares the sync of the next request.
const SYNC_INTERVAL: Duration = Duration::from_secs(1);

/// The operations that a server has executed. It stores this, because after a restart, its commit-number is that of its
/// checkpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Committed {
    /// The op-number of the last one.
    op: u64,
    /// The server's view when it executed that operation. The log of every later view must have all of them.
    view: View,
    /// Whether the server has restarted with such operations, and has not compared them with another log since.
    is_uncompared: bool,
    /// Whether the record has changed since it was last synced for its own sake.
    needs_sync: bool,
    /// The earliest time of the next such sync.
    next_sync: Time,
}

impl<S: StateMachine> Replica<S> {
    /// Reads from storage which operations a server has executed before a restart.
    pub(crate) fn read_commit(&mut self, ctx: &mut Ctx<'_, S>) {
        if let Some(committed) = &mut self.committed {
            (committed.op, committed.view) = ctx.storage().read(COMMITTED).unwrap_or_default();
            committed.is_uncompared = committed.op > 0;
        }
    }

    /// Writes a server's commit-number if it has advanced.
    pub(crate) fn store_commit(&mut self, ctx: &mut Ctx<'_, S>) {
        let Some(committed) = &mut self.committed else { return };
        // After a restart, the record must not vouch for an operation that was replaced only in memory.
        let op = self.commit.min(self.on_disk.op);
        if op > committed.op {
            committed.op = op;
            committed.view = self.view;
            committed.needs_sync = true;
            ctx.storage().write(COMMITTED, &(op, self.view));
        }
        if committed.needs_sync && ctx.steady() >= committed.next_sync {
            ctx.storage().sync();
            committed.needs_sync = false;
            committed.next_sync = ctx.steady() + SYNC_INTERVAL;
        }
    }

    /// Stops a server if `message` shows that the log of its view, or of a later one, differs from the committed operations.
    pub(crate) fn check_for_contradiction(&mut self, message: &Message<S>) {
        if self.committed.is_none() {
            return;
        }
        match message {
            Message::Prepare { view, op, requests, .. } if *view >= self.view => {
                self.check_requests(*view, op.saturating_sub(requests.len() as u64), requests);
            }
            Message::StartView { view, log, .. } | Message::NewState { view, log, changing: false, .. }
                if *view >= self.view =>
            {
                self.check_log(*view, log);
                if let Some(committed) = &mut self.committed
                    && std::mem::take(&mut committed.is_uncompared)
                {
                    // A reply without new operations would leave the request outstanding.
                    self.fetching = false;
                }
            }
            Message::NewState { view, log, .. } if *view >= self.view => self.check_common_part(*view, log),
            _ => {}
        }
    }

    /// Returns the message that a server handles in place of `message`, so that logs get compared:
    ///
    /// - A `GetState` also asks for some earlier operations.
    /// - A restarted backup fetches its primary's log before it continues its own, because the others may have started
    ///   the same view again with other operations. Until then, each `Prepare` or `Commit` is only a heartbeat.
    pub(crate) fn with_comparison(
        &mut self,
        from: NodeId,
        message: Message<S>,
        ctx: &mut Ctx<'_, S>,
    ) -> Message<S> {
        let Some(committed) = &self.committed else { return message };
        match message {
            Message::GetState { view, op } if op >= self.log.start() => {
                Message::GetState { view, op: self.log.end(op, self.settings.batch).start() }
            }
            Message::Prepare { view, .. } | Message::Commit { view, .. }
                if committed.is_uncompared && view == self.view && self.is_normal() =>
            {
                if !self.fetching {
                    ctx.send(from, Message::GetState { view, op: committed.op });
                    self.expect_state(ctx);
                }
                Message::Commit { view, commit: self.commit }
            }
            _ => message,
        }
    }

    /// Returns the suffix for which this replica must have all earlier operations, given the `log` and the `commit` of
    /// a view change message. A server that has nothing to compare with `log` fetches its first operation as if it were
    /// missing, and the reply overlaps its own log.
    pub(crate) fn required_suffix<'a>(&self, log: &'a Log<S>, commit: u64) -> Cow<'a, Log<S>> {
        let is_adjacent = self.commit > 0 && log.start() == self.commit && log.checkpoint().is_none();
        if self.committed.is_some() && is_adjacent && commit > self.commit {
            Cow::Owned(log.after(self.commit + 1))
        } else {
            Cow::Borrowed(log)
        }
    }

    /// Stops a server unless `log`, which ends where that of `view` does, can have all committed operations.
    pub(crate) fn check_log(&self, view: View, log: &Log<S>) {
        let Some(committed) = &self.committed else { return };
        // A message of the same view may have been sent before these operations were committed.
        if view > committed.view && log.op_number() < committed.op {
            stop_contradicted(format_args!(
                "its operations up to op {} are committed, but the log of view {view} ends at op {}",
                committed.op,
                log.op_number()
            ));
        }
        self.check_common_part(view, log);
    }

    /// Compares the committed operations with those that `log` or its checkpoint has too.
    fn check_common_part(&self, view: View, log: &Log<S>) {
        self.check_requests(view, log.start(), log.requests_after(log.start()));
        let Some(checkpoint) = log.checkpoint() else { return };
        // A full table may have evicted a client whose request was executed.
        if checkpoint.clients.is_full() {
            return;
        }
        for op in self.log.start() + 1..=self.last_committed().min(checkpoint.op) {
            if let Some(own) = self.log.get(op)
                && checkpoint.clients.latest_executed(own.client).is_none_or(|number| number < own.number)
            {
                self.stop_at(view, op);
            }
        }
    }

    /// Compares the committed operations with `requests`, which follow the op-number `start` in `view`.
    fn check_requests(&self, view: View, start: u64, requests: &[Request<S>]) {
        for (op, request) in (start + 1..=self.last_committed()).zip(requests) {
            if self.log.get(op).is_some_and(|own| own != request) {
                self.stop_at(view, op);
            }
        }
    }

    fn last_committed(&self) -> u64 {
        self.committed.as_ref().map_or(0, |committed| committed.op)
    }

    fn stop_at(&self, view: View, op: u64) -> ! {
        stop_contradicted(format_args!(
            "its operations up to op {} are committed, but the log of view {view} differs at op {op}",
            self.last_committed()
        ))
    }
}
