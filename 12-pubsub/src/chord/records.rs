//! Records: L nodes keep each of them, the successors of its key.
//!
//! So L - 1 of them may crash at a time. The others give copies to the nodes that take their places.

use super::id::Id;
use super::message::{Contact, Item, Question};
use super::node::{Ctx, Node, Why};
use simnet::Time;
use std::collections::{BTreeMap, BTreeSet};

/// How many records go in one message.
const BATCH: usize = 32;

/// A record that a node keeps.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Kept {
    version: u64,
    /// When its life ends.
    until: Time,
    value: String,
}

/// The records that a node keeps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Records {
    /// By key and name.
    kept: BTreeMap<(Id, String), Kept>,
    /// The neighbours that have their copies, and the predecessor at that time.
    shared: (Option<Contact>, BTreeSet<Contact>),
}

impl Records {
    /// Keeps a record, unless there is a newer one of that key and name. The same version may come again: then it lives until the later of both ends.
    pub(super) fn keep(&mut self, item: Item, now: Time) {
        // solution: begin — Part A: keep the newest record
        let Item { key, name, version, value, lives } = item;
        let new = Kept { version, until: now + lives, value };
        let place = (key, name);
        let is_newer = |old: &Kept| (old.version, old.until) < (new.version, new.until);
        if self.kept.get(&place).is_none_or(is_newer) {
            self.kept.insert(place, new);
        }
        // solution: end
    }

    /// Forgets the records whose lives are over.
    pub(super) fn expire(&mut self, now: Time) {
        self.kept.retain(|_, kept| now < kept.until);
    }

    /// The records under this key.
    pub fn of(&self, key: Id, now: Time) -> Vec<Item> {
        self.all(now).into_iter().filter(|item| item.key == key).collect()
    }

    /// All records whose lives are not over at `now`, as they travel to other nodes. Clocks of two nodes need not agree, so an [`Item`] has no time at which
    /// it ends, but the rest of its life.
    fn all(&self, now: Time) -> Vec<Item> {
        if self.is_empty() {
            return Vec::new();
        }
        // solution: begin — Part A: list the records that live
        let living = self.kept.iter().filter(|(_, kept)| now < kept.until);
        let items = living.map(|((key, name), Kept { version, until, value })| Item {
            key: *key,
            name: name.clone(),
            version: *version,
            value: value.clone(),
            lives: *until - now,
        });
        items.collect()
        // solution: end
    }

    /// How many records there are.
    pub fn len(&self) -> usize {
        self.kept.len()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.kept.is_empty()
    }

    /// A neighbour has not taken its copies.
    pub(super) fn not_shared(&mut self, neighbour: Contact) {
        self.shared.1.remove(&neighbour);
    }
}

impl Node {
    /// Stores a record, for the search of this number. Its `keepers` are the successors of its key, L of them. [`Node::request`] asks one of them to
    /// [keep](Question::Keep) the record, for the purpose [`Why::Record`].
    pub(super) fn store(&mut self, search: u64, item: Item, keepers: &[Contact], ctx: &mut Ctx<'_>) {
        // solution: begin — Part A: store a record
        for keeper in keepers {
            self.request(*keeper, Why::Record(search), Question::Keep(vec![item.clone()]), ctx);
        }
        // solution: end
    }

    /// Whether `neighbour`, which is new, needs a copy of a record with this key that this node keeps. A successor needs those that belong to this node. The
    /// predecessor needs all others: they belong to it, or to nodes before it.
    pub(super) fn needs_copy(&self, neighbour: Contact, key: Id) -> bool {
        let predecessor = self.predecessor.map_or(self.me.id, |predecessor| predecessor.id);
        let (is_before, is_after) =
            (self.predecessor == Some(neighbour), self.successors.contains(&neighbour));
        // solution: begin — Part A: keep L copies
        let is_mine = key.belongs_to(self.me.id, predecessor);
        is_after && is_mine || is_before && !is_mine
        // solution: end
    }

    /// After each event: gives `neighbours` the copies that they [need](Node::needs_copy), at most `BATCH` in a request, for the purpose [`Why::Copy`].
    ///
    /// `records.shared` remembers the last call, so each neighbour gets its copies once. With another predecessor other records belong to this node: then all
    /// neighbours count as new.
    pub(super) fn share(&mut self, ctx: &mut Ctx<'_>) {
        // With this node, L nodes have what belongs to it.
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
        let has = if *predecessor == self.predecessor { shared.clone() } else { BTreeSet::new() };
        self.records.shared = (self.predecessor, neighbours.clone());
        let items = self.records.all(ctx.steady());
        for neighbour in neighbours.into_iter().filter(|neighbour| !has.contains(neighbour)) {
            let due: Vec<&Item> = items.iter().filter(|item| self.needs_copy(neighbour, item.key)).collect();
            for batch in due.chunks(BATCH) {
                let items = batch.iter().map(|item| (*item).clone()).collect();
                self.request(neighbour, Why::Copy, Question::Keep(items), ctx);
            }
        }
        // solution: end
    }
}
