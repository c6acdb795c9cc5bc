//! A member's persistent state: its term, vote, log and snapshot (paper Figure 2).
//!
//! A member writes and syncs this state before it sends a message that depends on it. Votes and
//! acknowledgments that are sent after a sync are held back until the sync completes. A leader's entries and
//! replies to clients do not need to wait.

use crate::compaction::encode_in_place;
use crate::config::Config;
use crate::log::{Entry, Log, Payload, Position};
use crate::member::Member;
use crate::node::Ctx;
use crate::sessions::Sessions;
use serde::{Deserialize, Serialize};
use serde_bytes::Bytes;
use simnet::{NodeId, StateMachine};
use std::sync::Arc;

/// The storage record that holds the current term and the vote.
const VOTE: &str = "vote";
/// The name of the storage record that holds [`Member::lost`]: where the log ended before the disk lost part
/// of it.
const LOST: &str = "lost";
/// The storage record that holds whether the last start had `--force-new-cluster`.
const FORCED_NEW_CLUSTER: &str = "alone";

/// A snapshot of the state machine, the sessions and the configuration (paper §7).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Image {
    /// The last included entry: the snapshot reflects the log up to and including this position.
    pub last: Position,
    /// The encoded configuration, sessions and state machine.
    #[serde(with = "serde_bytes")]
    pub bytes: Vec<u8>,
}

/// The contents of a storage checkpoint: the log's base, the configuration at the base, the snapshot, and the
/// log's entries. The entries may overlap the snapshot, because some are kept for lagging followers.
type Saved<S> = (Position, Config, Image, Vec<Entry<S>>);

/// What recovery found on the disk, apart from the Raft state.
pub(crate) struct Recovered {
    /// Whether the disk had no data from this cluster.
    pub is_empty: bool,
    /// Whether the previous start had `--force-new-cluster`, even if the flag was ignored.
    pub was_alone: bool,
}

impl<S: StateMachine> Member<S> {
    /// Writes the pair `(term, vote)` as the single record [`VOTE`], and syncs it.
    ///
    /// Call this after changing either value and before sending any message, so that a member cannot vote
    /// twice in one term after a crash. It does nothing for a volatile member, as used in Parts A and B.
    pub(crate) fn save_vote(&self, ctx: &mut Ctx<'_, S>) {
        if self.is_volatile {
            return;
        }
        // solution: begin — Part C: make the vote durable
        let mut storage = ctx.storage();
        storage.write(VOTE, &(self.term, self.vote));
        storage.sync();
        // solution: end
    }

    /// Appends `entries` to the log, in memory and in storage. They become durable with the next sync.
    ///
    /// Storage is append-only. An entry is overwritten by appending another one with the same index.
    pub(crate) fn save_entries(&mut self, entries: Vec<Entry<S>>, ctx: &mut Ctx<'_, S>) {
        for entry in entries {
            ctx.storage().append(&(self.log.last().index + 1, &entry));
            self.log.push(entry);
        }
        // Repeat the vote record, so that the vote survives corruption in an earlier part of the journal.
        ctx.storage().write(VOTE, &(self.term, self.vote));
        if self.lost > Position::default() {
            self.save_lost(ctx);
        }
    }

    /// Writes `self.lost`, the position at which the log ended before the disk lost part of it. It becomes
    /// durable with the next sync.
    pub(crate) fn save_lost(&self, ctx: &mut Ctx<'_, S>) {
        ctx.storage().write(LOST, &self.lost);
    }

    /// Writes whether this start has `--force-new-cluster`. It becomes durable with the next sync.
    pub(crate) fn save_alone(&self, ctx: &mut Ctx<'_, S>) {
        ctx.storage().write(FORCED_NEW_CLUSTER, &self.is_alone);
    }

    /// Writes `self.image` and the current log atomically, and syncs them. After a crash, storage holds
    /// either both new versions or both old ones.
    pub(crate) fn save_image(&self, ctx: &mut Ctx<'_, S>) {
        let base = self.log.base();
        let (_, base_config) = self.log.config_at(base.index);
        let entries = self.log.from(base.index + 1, usize::MAX);
        let mut storage = ctx.storage();
        storage.checkpoint(&(base, base_config, &*self.image, entries));
        storage.sync();
    }

    /// Restores the persistent state from storage when the member starts.
    pub(crate) fn recover(&mut self, ctx: &mut Ctx<'_, S>) -> Recovered {
        let mut storage = ctx.storage();
        let lost = storage.read(LOST);
        let was_alone = storage.read(FORCED_NEW_CLUSTER);
        let vote = storage.read::<(u64, Option<NodeId>)>(VOTE);
        if let Some((term, vote)) = vote {
            self.term = term;
            self.vote = vote;
        }

        if let Some((base, base_config, image, entries)) = storage.last_checkpoint::<Saved<S>>() {
            self.log = Log::new(base, base_config);
            for entry in entries {
                self.log.push(entry);
            }
            self.image = Arc::new(image);
        }
        for (index, entry) in storage.log::<(u64, Entry<S>)>() {
            // A rewritten index replaces the earlier entry at that index and all entries after it.
            self.log.truncate(index);
            self.log.push(entry);
        }

        let is_empty = vote.is_none() && lost.is_none() && self.log.last().index == 0;
        self.lost = lost.unwrap_or_default();
        let after_damage = storage.log_after_damage::<(u64, Entry<S>)>();
        storage.release();

        if self.image.last.index > 0 {
            match open(&self.image.bytes) {
                Ok((_config, service)) => self.service = service,
                Err(error) => panic!("cannot decode the stored snapshot: {error}"),
            }
            self.commit = self.image.last.index;
        }
        if let Some(entries) = after_damage {
            self.discard_damaged_log(&entries, ctx);
        }
        Recovered { is_empty, was_alone: was_alone.unwrap_or(false) }
    }

    /// Handles a damaged entry in the stored log. `after_damage` has the intact entries that follow it, with their
    /// indexes.
    fn discard_damaged_log(&mut self, after_damage: &[(u64, Entry<S>)], ctx: &mut Ctx<'_, S>) {
        let Some((last_index, last_entry)) = after_damage.last() else { return };
        let mut config = self.log.config();
        for (_, entry) in after_damage {
            if let Payload::Config(newer) = &entry.payload {
                config = newer;
            }
        }
        let has_other_voters = config.voters.iter().any(|voter| *voter != ctx.me());
        // Panicking during startup leaves the disk unchanged.
        assert!(
            has_other_voters && !self.is_alone,
            "a log entry on disk is damaged, and no other member can resend it; next: restore a backup or, if the program `raft` or `Replicated` wrote it, keep the entries before it with `raft inspect DIR --salvage COPY`"
        );

        // The damaged entry may have overwritten earlier ones, so discard everything after the snapshot.
        // The leader will resend it.
        self.log.truncate(self.commit + 1);
        self.lost = self.lost.max(Position { term: last_entry.term, index: *last_index });
        self.save_lost(ctx);
        self.save_image(ctx);
    }
}

/// Encodes a configuration and a state machine as the bytes of an [`Image`].
pub(crate) fn seal<S: StateMachine>(config: &Config, service: &Sessions<S>) -> Vec<u8> {
    encode_in_place(config, service.snapshot())
}

/// Decodes the bytes of an [`Image`] into the configuration and the state machine with its sessions.
pub(crate) fn open<S: StateMachine>(bytes: &[u8]) -> Result<(Config, Sessions<S>), String> {
    let (config, service): (Config, &Bytes) = simnet::encoding::from_bytes(bytes)
        .map_err(|error| format!("invalid configuration in the snapshot: {error}"))?;
    Ok((config, Sessions::restore(service)?))
}
