//! Checkpoints, which replace a prefix of the log with a snapshot of the state (§5.1).

use crate::client_table::ClientTable;
use crate::node::Ctx;
use crate::replica::Replica;
use crate::view::{Configuration, View};
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::sync::Arc;

/// Everything that a replica needs to continue after operation `op` without the log up to there.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Checkpoint<S: StateMachine> {
    /// The op-number of the last operation whose effect is included.
    pub op: u64,
    /// The [snapshot](StateMachine::snapshot) of the service.
    #[serde(with = "serde_bytes")]
    pub state: Vec<u8>,
    /// The client table. Without it, a retransmitted request would be executed again.
    pub clients: ClientTable<S>,
    /// The configuration after `op` was executed.
    pub configuration: Configuration,
    /// The first view (number 0) of the epoch in which `configuration` is in effect.
    pub epoch: View,
}

impl<S: StateMachine> Checkpoint<S> {
    /// Returns the serialized size in bytes.
    fn size(&self) -> usize {
        postcard::serialized_size(self).expect("a checkpoint can always be serialized")
    }
}

/// A state up to this size, in bytes, is checkpointed as often as the settings request. A larger one may be
/// checkpointed less often.
const SMALL_STATE_BYTES: usize = 64 << 10;

impl<S: StateMachine> Replica<S> {
    /// Returns whether enough operations or bytes have been executed since the last checkpoint.
    ///
    /// A checkpoint writes the whole state, so a large state is checkpointed only once the requests since the
    /// last checkpoint add up to half of its size. This keeps the amortized cost per request constant.
    pub(crate) fn is_checkpoint_due(&self) -> bool {
        let last = self.log.checkpoint().map_or(0, |checkpoint| checkpoint.op);
        let has_enough_operations = self.commit - last >= self.settings.checkpoint;
        let has_enough_bytes = self.since_checkpoint >= self.settings.checkpoint_bytes;
        let is_affordable = self.state_size <= SMALL_STATE_BYTES + 2 * self.since_checkpoint;
        (has_enough_operations || has_enough_bytes) && is_affordable
    }

    /// Takes a checkpoint of the state at `self.commit`, and compacts the log.
    ///
    /// The checkpoint's client table has only executed requests. The log keeps the requests after the
    /// *previous* checkpoint, so that a replica that is slightly behind can catch up without the whole state.
    /// For example, with a checkpoint every 10 operations, the one at 20 drops operations 1 to 10.
    ///
    /// The replica's own client table does not change. The checkpoint's `epoch` is view 0 of the current epoch, and never
    /// the current view: a replica that restarts from a checkpoint may take `epoch` as its last normal view.
    pub(crate) fn take_checkpoint(&mut self, ctx: &mut Ctx<'_, S>) {
        // solution: begin — Part E: take a checkpoint, and compact the log
        let mut clients = self.clients.clone();
        clients.restart([]);
        let checkpoint = Checkpoint {
            op: self.commit,
            state: self.state.snapshot(),
            clients,
            configuration: self.configuration.clone(),
            epoch: View { number: 0, ..self.view },
        };
        let before = self.log.checkpoint().map_or(0, |checkpoint| checkpoint.op);
        self.log.compact(Arc::new(checkpoint), before);
        // solution: end
        self.since_checkpoint = 0;
        self.state_size = self.log.checkpoint().map_or(0, |checkpoint| checkpoint.size());
        self.persist_log(ctx);
    }

    /// Replaces the service's state, the client table and the commit-number with those of `checkpoint`. The
    /// caller updates the log, the view and the configuration.
    ///
    /// # Panics
    ///
    /// Panics if the service cannot read its own snapshot.
    pub(crate) fn restore(&mut self, checkpoint: &Checkpoint<S>) {
        // solution: begin — Part E: restore a checkpoint
        self.state = S::restore(&checkpoint.state)
            .unwrap_or_else(|error| panic!("the service failed to restore its own snapshot: {error}"));
        self.clients = checkpoint.clients.clone();
        self.commit = checkpoint.op;
        // solution: end
        self.since_checkpoint = 0;
        self.state_size = checkpoint.size();
        self.clients.weigh();
    }
}
