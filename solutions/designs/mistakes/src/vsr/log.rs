//! The log, with the view that it belongs to.

use super::Ctx;
use super::message::Request;
use super::mistake::Mistake;
use super::service::Service;
use serde::{Deserialize, Serialize};

/// The record in which [`Mistake::ViewStoredBeforeLog`] keeps the last normal view.
const LAST_NORMAL: &str = "last-normal";

/// The service after the operations up to `op`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Checkpoint {
    pub op: u64,
    pub service: Service,
}

/// A prefix of the primary's log in the view `last_normal`. Storage holds a whole `Log`, followed by the
/// requests that have been appended since.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Log {
    pub last_normal: u64,
    pub checkpoint: Checkpoint,
    pub requests: Vec<Request>,
}

impl Log {
    pub fn load(ctx: &mut Ctx<'_>) -> Log {
        let storage = ctx.storage();
        let mut log: Log = storage.last_checkpoint().unwrap_or_default();
        log.requests.extend(storage.log::<Request>());
        if Mistake::ViewStoredBeforeLog.is_planted() {
            log.last_normal = storage.read(LAST_NORMAL).unwrap_or(0);
        }
        log
    }

    /// Replaces the stored log in one write, and syncs it.
    pub fn store(&self, ctx: &mut Ctx<'_>) {
        if Mistake::LogOnlyInMemory.is_planted() {
            return;
        }
        let mut storage = ctx.storage();
        if Mistake::ViewStoredBeforeLog.is_planted() {
            storage.write(LAST_NORMAL, &self.last_normal);
        }
        storage.checkpoint(self);
        storage.sync();
    }

    /// Appends `request`, in memory and in storage. The caller must sync.
    pub fn append(&mut self, request: Request, ctx: &mut Ctx<'_>) {
        if !Mistake::LogOnlyInMemory.is_planted() {
            ctx.storage().append(&request);
        }
        self.requests.push(request);
    }

    /// Returns the number of the last operation.
    pub fn op(&self) -> u64 {
        self.checkpoint.op + self.requests.len() as u64
    }

    /// Returns the requests after `op` that the checkpoint has not replaced.
    pub fn after(&self, op: u64) -> &[Request] {
        let skipped = op.saturating_sub(self.checkpoint.op) as usize;
        self.requests.get(skipped..).unwrap_or_default()
    }

    /// Replaces the requests that `checkpoint` covers, in memory.
    pub fn set_checkpoint(&mut self, checkpoint: Checkpoint) {
        self.requests = self.after(checkpoint.op).to_vec();
        self.checkpoint = checkpoint;
    }
}
