//! Writing snapshots without stalling the member. Provided code.
//!
//! A handler blocks the member's event loop, so a slow snapshot delays heartbeats and can cost a leader its
//! term. Only encoding the state machine has to happen in the handler. A real member copies, checksums and
//! writes the result on another thread, and meanwhile appends new entries to its old journal.

use crate::disk::Image;
use crate::member::Member;
use crate::node::Ctx;
use serde::Serialize;
use simnet::StateMachine;

impl AsRef<[u8]> for Image {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl<S: StateMachine> Member<S> {
    /// Starts to write `self.image` and the current log, in the format of `save_image`.
    ///
    /// No sync waits for the write. That is safe only for a snapshot of the member's own log, which recovery
    /// can compute again, and not for one that the leader has sent.
    ///
    /// # Panics
    /// Panics for a leader's snapshot whose last entry the log did not have. A simulation writes at once, so
    /// no crash there would reveal that mistake.
    pub(crate) fn save_image_in_background(&self, ctx: &mut Ctx<'_, S>) {
        assert!(
            !self.lacks_incoming_entries,
            "the leader's snapshot up to index {} is saved in the background, so a real member would \
             acknowledge it before it is on disk; call `save_image` instead",
            self.image.last.index
        );
        let base = self.log.base();
        let (_, base_config) = self.log.config_at(base.index);
        let entries = self.log.from(base.index + 1, usize::MAX);
        let mut storage = ctx.storage();
        storage.checkpoint_in_background(&(base, base_config, self.image.last), self.image.clone(), &entries);
        storage.sync();
    }
}

/// Encodes the pair of `header` and the byte string `bytes`. It reuses the buffer of `bytes`, because
/// allocating a second large buffer takes several times as long as moving its contents.
pub(crate) fn encode_in_place(header: &impl Serialize, mut bytes: Vec<u8>) -> Vec<u8> {
    // postcard encodes a byte string as its length, followed by the bytes.
    let prefix = postcard::to_vec(&(header, bytes.len())).expect("a snapshot is serializable");
    bytes.splice(..0, prefix);
    bytes
}
