//! A replica's stable storage, and its restart from it. Provided code.
//!
//! | Stored as | Contents | Written |
//! |---|---|---|
//! | record `view` | the view, last normal view and configuration | before any message of the view |
//! | record `source-view` | the view of an adopted log, if `log_on_disk` | before that log |
//! | record `starts` | the number of restarts, unless `log_on_disk` | before a recovery |
//! | records `lives`, `first-epoch` | see [`first_start`](crate::first_start) | before the first message |
//! | record `committed` | see [`contradiction`](crate::contradiction) | by a server, after it has executed operations |
//! | checkpoint and log | the log, if `log_on_disk` | before a Prepare or PrepareOk |
//!
//! Each entry in the storage's log is a [`Log`] suffix, which replaces everything after its start. Each
//! request is therefore written only once, however long the log is. A checkpoint replaces all entries.
//!
//! A replica writes its log before its view. In the opposite order, a crash between the two would label an
//! old log with the new view, and that log could win the next view change.
//!
//! A crash can therefore leave the new log with the old view. The replica must not resume in that view,
//! because it would append the old primary's requests to another view's log. So it first records the view
//! from which the log comes, and after a crash it joins the change to that view. The log of a later epoch is
//! first written together with that epoch's checkpoint, which has the configuration.

use crate::checkpoint::Checkpoint;
use crate::log::Log;
use crate::node::Ctx;
use crate::replica::{Replica, Status};
use crate::view::{Configuration, View};
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::collections::BTreeMap;
use std::sync::Arc;

const VIEW: &str = "view";
const SOURCE_VIEW: &str = "source-view";
const STARTS: &str = "starts";
/// The storage keys under which older releases kept the checkpoint and the log. Their data is migrated at
/// startup.
const OLD_CHECKPOINT: &str = "checkpoint";
const OLD_LOG: &str = "log";

/// What a replica stores on disk about its view: the current view, the last normal view and the
/// configuration.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct ViewRecord {
    view: View,
    last_normal: View,
    configuration: Configuration,
}

/// How much of the log is on disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct OnDisk {
    /// The log is on disk up to this op-number.
    pub op: u64,
    /// The op-number of the checkpoint on disk, or 0.
    checkpoint: u64,
}

impl<S: StateMachine> Replica<S> {
    /// Starts the replica, for the first time or after a crash.
    pub fn start(&mut self, ctx: &mut Ctx<'_, S>) {
        let record = ctx.storage().read::<ViewRecord>(VIEW);
        let source_view = ctx.storage().read(SOURCE_VIEW).unwrap_or_default();
        let nonce = ctx.storage().read::<u64>(STARTS).unwrap_or(0) + 1;
        self.read_incarnations(record.is_some(), ctx);
        self.read_commit(ctx);
        if self.settings.log_on_disk {
            self.read_log(ctx);
        }
        ctx.storage().release();

        let Some(record) = record else {
            if self.log.op_number() > 0 {
                // A log without a stored view means that the replica crashed while it was receiving its
                // initial state. Discard that log.
                self.log = Log::default();
                self.on_disk = OnDisk::default();
                ctx.storage().checkpoint(&self.log);
            }
            self.start_with_empty_disk(ctx);
            return;
        };
        self.view = record.view;
        self.last_normal = record.last_normal;
        self.configuration = record.configuration;
        if self.settings.log_on_disk {
            self.resume(source_view, ctx);
            return;
        }

        let mut storage = ctx.storage();
        storage.write(STARTS, &nonce);
        storage.sync();
        if self.configuration.has(self.me) {
            self.recover(nonce, ctx);
        } else {
            // A replica outside the group cannot recover until a reconfiguration adds it.
            self.status = Status::Recovering { nonce, responses: BTreeMap::new() };
        }
    }

    /// Writes and syncs the view, so that no crash can take this replica back to an earlier one.
    pub(crate) fn persist_view(&self, ctx: &mut Ctx<'_, S>) {
        if self.is_too_early(self.view) || self.is_passing_through() {
            return; // The replica will not participate in this epoch.
        }
        let view = self.view;
        let last_normal = self.last_normal;
        let mut storage = ctx.storage();
        storage.write(VIEW, &ViewRecord { view, last_normal, configuration: self.configuration.clone() });
        storage.sync();
    }

    /// Records the view of a log that is about to be adopted, if that view is later than this replica's. The
    /// record is synced together with the log.
    pub(crate) fn persist_source_view(&self, ctx: &mut Ctx<'_, S>) {
        if self.settings.log_on_disk
            && let Some(source) = self.source_view
            && source > self.view
        {
            ctx.storage().write(SOURCE_VIEW, &source);
        }
    }

    /// Returns whether this replica is executing the log of a later epoch, and has not reached that epoch yet.
    fn is_passing_through(&self) -> bool {
        self.source_view.is_some_and(|source| source.epoch > self.view.epoch)
    }

    /// Writes and syncs the new part of the log. Does nothing unless `log_on_disk` is set.
    pub(crate) fn persist_log(&mut self, ctx: &mut Ctx<'_, S>) {
        if !self.settings.log_on_disk || self.is_passing_through() {
            return;
        }
        let mut storage = ctx.storage();
        match self.log.checkpoint() {
            Some(checkpoint) if checkpoint.op != self.on_disk.checkpoint => {
                storage.checkpoint(&Log::from_checkpoint(checkpoint.clone(), &self.log));
                self.on_disk.checkpoint = checkpoint.op;
            }
            _ => storage.append(&self.log.after(self.on_disk.op)),
        }
        storage.sync();
        self.on_disk.op = self.log.op_number();
    }

    /// Reads the log from storage, and migrates the legacy format.
    fn read_log(&mut self, ctx: &mut Ctx<'_, S>) {
        let mut storage = ctx.storage();
        if let Some(log) = storage.last_checkpoint() {
            self.log = log;
        } else if let Some(log) = storage.read::<Log<S>>(OLD_LOG) {
            // The legacy log may be older than the checkpoint, so use only its entries after the checkpoint.
            self.log = match storage.read::<Arc<Checkpoint<S>>>(OLD_CHECKPOINT) {
                Some(checkpoint) => Log::from_checkpoint(checkpoint, &log),
                None => log,
            };
            storage.checkpoint(&self.log);
            storage.write(OLD_CHECKPOINT, &());
            storage.write(OLD_LOG, &());
        }

        for newer in storage.log::<Log<S>>() {
            self.log.replace_by(newer);
        }
        let checkpoint = self.log.checkpoint().map_or(0, |checkpoint| checkpoint.op);
        self.on_disk = OnDisk { op: self.log.op_number(), checkpoint };
    }

    /// Resumes after a crash with the log that was read from disk. No recovery protocol is needed, so to the
    /// other replicas the crash looks like a pause, except that a [careful](Replica::careful) primary starts a
    /// view change. `source_view` is the view of the last adopted log.
    fn resume(&mut self, source_view: View, ctx: &mut Ctx<'_, S>) {
        if let Some(checkpoint) = self.log.checkpoint().cloned() {
            self.restore(&checkpoint);
            if checkpoint.epoch > self.view {
                // The replica crashed after it checkpointed a reconfiguration, but before it stored the new
                // epoch's view. Start from view 0 of that epoch, and drop the log after the checkpoint,
                // because its view is unknown.
                self.view = checkpoint.epoch;
                self.last_normal = checkpoint.epoch;
                self.configuration = checkpoint.configuration.clone();
                self.on_disk.op = checkpoint.op;
                self.log = Log::from_checkpoint(checkpoint, &Log::default());
                self.persist_log(ctx);
            }
        }
        if source_view.epoch == self.view.epoch {
            self.view = self.view.max(source_view);
        }

        if !self.configuration.has(self.me) {
            self.status = Status::Outside;
            if self.view.epoch > 0 {
                self.starting = self.configuration.replicas().iter().copied().collect();
                self.hand_over(ctx);
            }
        } else if self.last_normal != self.view {
            self.begin_view_change(self.view, ctx);
        } else if self.is_primary() && !self.listed.is_empty() {
            // The disk may be an older copy. A primary that resumed with it would assign op-numbers that the
            // backups already have to other requests. A view change gives it the backups' longer log instead.
            self.begin_view_change(self.view.next(), ctx);
        } else {
            self.enter(self.view, ctx);
        }
    }
}
