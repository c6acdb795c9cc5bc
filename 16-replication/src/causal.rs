// solution: file — Part E: the causal store
//! A replica of a causally consistent store, which answers without contacting another replica.
//!
//! The provided code sends each [`Update`] to all other replicas. It arrives at least once, but possibly
//! late, several times, and in any order. A client may use another replica for each operation, and sends its
//! session's [`Token`] along. No node crashes.
//!
//! The store must have these properties:
//!
//! - **Causal consistency.** The history of all sessions is causally consistent, as the handout defines it.
//! - **Convergence.** Replicas that have received all updates return the same value for each key.
//! - **Availability.** A replica serves a session at once if the session is new, or has used no other
//!   replica. It also serves the session once it has received every update that existed when the session's
//!   previous operation completed.
//! - **Visibility.** A replica applies an update at the latest when it has received it and all updates that
//!   were created before it. A new session then reads that write, or one that has won against it.
//! - **Bounded metadata.** With N replicas, an `Update` or `Token` has at most 64 + 32 × N bytes in the
//!   `postcard` encoding, where a number takes at most 10 bytes.

use crate::history::{Key, Value};
use crate::message::{Tag, Version};
use crate::version_vector::VersionVector;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a session remembers between its operations. A new session has the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Token {
    /// The updates that the session may have observed or created.
    seen: VersionVector,
}

/// What a replica sends to the others about one write.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Update {
    key: Key,
    /// The tag consists of a Lamport timestamp and the origin.
    version: Version,
    /// The replica that executed the write.
    origin: usize,
    /// The updates that the origin had applied before this one.
    dependencies: VersionVector,
}

/// The state of one replica.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct CausalReplica {
    me: usize,
    versions: BTreeMap<Key, Version>,
    applied: VersionVector,
    /// The highest timestamp of any applied update.
    lamport_clock: u64,
    /// The updates that have arrived before their dependencies.
    held: Vec<Update>,
}

impl CausalReplica {
    /// Creates the replica with the index `me`. The indices of the `replicas` replicas count from 0.
    pub fn new(me: usize, _replicas: usize) -> Self {
        CausalReplica {
            me,
            versions: BTreeMap::new(),
            applied: VersionVector::default(),
            lamport_clock: 0,
            held: Vec::new(),
        }
    }

    /// Returns the value of `key`, which is 0 before its first write, and updates the session's `token`.
    ///
    /// Returns `None` if the session must wait. The provided code then discards any change to `token`, and
    /// calls again after each update that arrives.
    pub fn read(&self, key: Key, token: &mut Token) -> Option<Value> {
        if !self.applied.includes(&token.seen) {
            return None;
        }
        token.seen.merge(&self.applied);
        Some(self.versions.get(&key).copied().unwrap_or_default().value)
    }

    /// Executes a write, updates the session's `token`, and returns the update for the other replicas. This
    /// replica does not receive its own update.
    ///
    /// Returns `None` if the session must wait, as [`read`](Self::read) does. The write then has no effect.
    pub fn write(&mut self, key: Key, value: Value, token: &mut Token) -> Option<Update> {
        if !self.applied.includes(&token.seen) {
            return None;
        }
        let tag = Tag(self.lamport_clock + 1, self.me as u64);
        let dependencies = self.applied.clone();
        let update = Update { key, version: Version { tag, value }, origin: self.me, dependencies };
        self.apply(&update);
        token.seen.merge(&self.applied);
        Some(update)
    }

    /// Handles an update of another replica. It may be a duplicate, or arrive before updates that it depends
    /// on.
    pub fn receive(&mut self, update: Update) {
        // The entry for the origin in the dependencies counts the origin's earlier updates.
        let is_applied = self.applied.get(update.origin) > update.dependencies.get(update.origin);
        if is_applied || self.held.contains(&update) {
            return;
        }
        self.held.push(update);

        while let Some(index) = self.held.iter().position(|held| self.applied.includes(&held.dependencies)) {
            let ready = self.held.remove(index);
            self.apply(&ready);
        }
    }

    fn apply(&mut self, update: &Update) {
        self.applied.increment(update.origin);
        self.lamport_clock = self.lamport_clock.max(update.version.tag.0);

        let current = self.versions.entry(update.key).or_default();
        if update.version.tag > current.tag {
            *current = update.version;
        }
    }
}
