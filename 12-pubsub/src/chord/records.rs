//! Replication: each record is stored on the first L nodes at or after its key, where L is the length of a
//! successor list.
//!
//! A record therefore survives L - 1 simultaneous crashes. The surviving replicas then copy it to the nodes
//! that replace the dead ones.

use super::id::Id;
use super::message::{Contact, Item, Question};
use super::node::{Ctx, Node, Why};
use simnet::Time;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of records in one request.
const BATCH: usize = 32;

/// A record in a node's local store.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct StoredRecord {
    version: u64,
    /// The expiry time, on this node's monotonic clock.
    until: Time,
    value: String,
}

/// The records that a node stores.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Records {
    /// The records by key and name.
    kept: BTreeMap<(Id, String), StoredRecord>,
    /// The predecessor at the last call of [`Node::share`], and the neighbors that have been sent copies of
    /// the records that they must replicate.
    shared: (Option<Contact>, BTreeSet<Contact>),
}

impl Records {
    /// Stores `item` until its TTL has passed, unless a higher version with the same key and name is stored.
    ///
    /// If the same version is stored already, the later expiry time applies. An `item` that expires later is
    /// a renewal, and replaces the value too: a leading broker renews its record under one version while the
    /// load in it changes.
    pub(super) fn keep(&mut self, item: Item, now: Time) {
        // solution: begin — Part A: keep the newest record
        let Item { key, name, version, value, lives } = item;
        let new = StoredRecord { version, until: now + lives, value };
        let slot = (key, name);
        let is_newer = match self.kept.get(&slot) {
            Some(old) => (old.version, old.until) < (new.version, new.until),
            None => true,
        };
        if is_newer {
            self.kept.insert(slot, new);
        }
        // solution: end
    }

    /// Removes the records that have expired.
    pub(super) fn expire(&mut self, now: Time) {
        self.kept.retain(|_, kept| now < kept.until);
    }

    /// Returns the unexpired records under `key`.
    pub fn of(&self, key: Id, now: Time) -> Vec<Item> {
        self.all(now).into_iter().filter(|item| item.key == key).collect()
    }

    /// Returns all unexpired records. A record has expired from the instant `until` on.
    ///
    /// The clocks of two nodes need not agree, so each [`Item`] carries the TTL that remains at `now`, and
    /// not an expiry time.
    fn all(&self, now: Time) -> Vec<Item> {
        if self.is_empty() {
            return Vec::new();
        }
        // solution: begin — Part A: list the unexpired records
        let mut items = Vec::new();
        for ((key, name), kept) in &self.kept {
            if now < kept.until {
                items.push(Item {
                    key: *key,
                    name: name.clone(),
                    version: kept.version,
                    value: kept.value.clone(),
                    lives: kept.until - now,
                });
            }
        }
        items
        // solution: end
    }

    /// Returns the number of stored records, including expired ones that have not been removed yet.
    pub fn len(&self) -> usize {
        self.kept.len()
    }

    /// Returns whether no record is stored.
    pub fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    /// Notes that `neighbour` did not acknowledge the record copies that were sent to it, so that they are
    /// sent again.
    pub(super) fn not_shared(&mut self, neighbour: Contact) {
        let (_, up_to_date) = &mut self.shared;
        up_to_date.remove(&neighbour);
    }
}

impl Node {
    /// Sends `item` to each of `keepers`, the replicas of its key, in a [`Question::Keep`]
    /// [request](Node::request). The purpose is [`Why::Record`] with the ID `search`. This node may be one of
    /// the replicas, and then sends itself a request too.
    pub(super) fn store(&mut self, search: u64, item: Item, keepers: &[Contact], ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: store a record
        for replica in keepers {
            self.request(*replica, Why::Record(search), Question::Keep(vec![item.clone()]), ctx);
        }
        // solution: end
    }

    /// Returns whether the new `neighbour` needs a copy of this node's records under `key`.
    ///
    /// A successor needs the keys that this node owns. The predecessor needs all other keys, because it or an
    /// earlier node owns them. In a small ring, a neighbor can be both.
    pub(super) fn needs_copy(&self, neighbour: Contact, key: Id) -> bool {
        let predecessor = self.predecessor.map_or(self.me.id, |predecessor| predecessor.id);
        let is_before = self.predecessor == Some(neighbour);
        let is_after = self.successors.contains(&neighbour);
        // solution: begin — Part A: decide whether a neighbor needs a copy
        let is_mine = key.belongs_to(self.me.id, predecessor);
        (is_after && is_mine) || (is_before && !is_mine)
        // solution: end
    }

    /// Restores the replication factor after the neighbors have changed. It is called after every event.
    ///
    /// Each new node in `neighbours` is sent all records that it [needs](Node::needs_copy), in
    /// [`Question::Keep`] requests of at most `BATCH` records with the purpose [`Why::Copy`]. A neighbor is
    /// sent its copies only once, and `records.shared` tracks which of the current ones have been, so a
    /// former neighbor that returns is new again. When the predecessor changes, so does the range of keys
    /// that this node owns, and all neighbors count as new. A new incarnation of a neighbor has lost its
    /// records, and is new too.
    pub(super) fn share(&mut self, ctx: &mut Ctx<'_>) {
        // With a replication factor of L, the keys that this node owns are stored on itself and its first L -
        // 1 successors.
        let after = self.successors.iter().take(self.settings.successors - 1);
        let neighbours: BTreeSet<Contact> =
            after.chain(&self.predecessor).copied().filter(|node| *node != self.me).collect();
        if self.records.is_empty() {
            self.records.shared = (self.predecessor, neighbours);
            return;
        }
        // solution: begin — Part A: give new neighbours their copies
        let (predecessor, shared) = &self.records.shared;
        if *predecessor == self.predecessor && *shared == neighbours {
            return;
        }
        let up_to_date = if *predecessor == self.predecessor { shared.clone() } else { BTreeSet::new() };
        self.records.shared = (self.predecessor, neighbours.clone());

        let items = self.records.all(ctx.steady());
        for &neighbour in neighbours.difference(&up_to_date) {
            let needed: Vec<Item> =
                items.iter().filter(|item| self.needs_copy(neighbour, item.key)).cloned().collect();
            for batch in needed.chunks(BATCH) {
                self.request(neighbour, Why::Copy, Question::Keep(batch.to_vec()), ctx);
            }
        }
        // solution: end
    }
}
