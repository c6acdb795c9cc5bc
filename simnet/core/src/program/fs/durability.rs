//! Tracks which changes each sync covers, and decides what a power failure does to the others.
//!
//! The model follows Pillai et al., *All File Systems Are Not Created Equal* (OSDI 2014). The contents of
//! files and the entries of directories reach the disk independently, and a rename is atomic.

use super::tree::{Change, EntryChange, Ino, InodeChange, Timestamp, Tree};
use crate::node::random::{Random, RandomSource};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The unit in which the parts of a long write reach the disk, in bytes.
const SECTOR_SIZE: usize = 512;

/// A change that no sync has covered yet.
#[derive(Debug, Serialize, Deserialize)]
struct Unsynced<T> {
    /// The position of the change among all changes of the file system.
    number: u64,
    time: Timestamp,
    change: T,
}

/// The durable state of a file system, and the changes that lead from it to the visible state.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Durability {
    /// Whether only the guarantees of POSIX hold, as opposed to those that ext4 and XFS add.
    pub is_strict: bool,
    durable: Tree,
    /// The unsynced changes to directories, oldest first.
    entries: Vec<Unsynced<EntryChange>>,
    /// The unsynced changes to each inode, oldest first.
    inodes: BTreeMap<Ino, Vec<Unsynced<InodeChange>>>,
    /// The number of changes so far.
    pub changes: u64,
    /// Whether a failed sync has left data that is visible but will never be durable.
    pub has_dropped_writes: bool,
}

impl Durability {
    pub fn new(durable: Tree, is_strict: bool) -> Self {
        Durability {
            is_strict,
            durable,
            entries: Vec::new(),
            inodes: BTreeMap::new(),
            changes: 0,
            has_dropped_writes: false,
        }
    }

    /// Returns the number of unsynced changes.
    pub fn unsynced(&self) -> usize {
        self.entries.len() + self.inodes.values().map(Vec::len).sum::<usize>()
    }

    /// Returns the approximate number of bytes that a checkpoint needs for this state.
    pub fn size(&self) -> usize {
        let bytes = self.inodes.values().flatten().map(|unsynced| match &unsynced.change {
            InodeChange::Write { bytes, .. } => bytes.len(),
            _ => 0,
        });
        self.durable.size() + bytes.sum::<usize>()
    }

    /// Adds a change that the program has just made.
    pub fn add(&mut self, change: &Change, time: Timestamp) {
        self.changes += 1;
        let number = self.changes;
        match change {
            Change::Allocate { .. } => self.durable.apply(change, time),
            Change::Entry(change) => {
                self.entries.push(Unsynced { number, time, change: change.clone() });
                if change.is_creation && self.durable.is_preexisting(change.ino) {
                    self.persist_entries(|unsynced| unsynced.number == number);
                }
            }
            Change::Inode(ino, change) => {
                self.inodes.entry(*ino).or_default().push(Unsynced { number, time, change: change.clone() });
            }
        }
    }

    /// Completes a sync of `ino` that began after change number `last`.
    pub fn sync(&mut self, ino: Ino, last: u64) {
        for Unsynced { change, time, .. } in self.take_inode_changes(ino, last) {
            self.durable.change_inode(ino, &change, time);
        }
        let is_strict = self.is_strict;
        self.persist_entries(|Unsynced { number, change, .. }| {
            // Unlike POSIX, ext4 and XFS also make the name of a new file durable when that file is synced.
            let is_own_name = !is_strict && change.is_creation && change.ino == ino;
            let is_in_synced_directory = change.entries().any(|entry| entry.directory == ino);
            *number <= last && (is_own_name || is_in_synced_directory)
        });
    }

    /// Handles a failed sync of the writes to `ino` after change number `after`. Linux marks their pages as
    /// clean, so a later sync does not write them.
    pub fn fail_sync(&mut self, ino: Ino, after: u64) {
        if let Some(changes) = self.inodes.get_mut(&ino) {
            changes.retain(|unsynced| {
                unsynced.number <= after || !matches!(unsynced.change, InodeChange::Write { .. })
            });
            self.has_dropped_writes = true;
        }
    }

    /// Removes and returns the unsynced changes to `ino`, up to and including change number `last`.
    fn take_inode_changes(&mut self, ino: Ino, last: u64) -> Vec<Unsynced<InodeChange>> {
        let mut changes = self.inodes.remove(&ino).unwrap_or_default();
        let later = changes.split_off(changes.partition_point(|unsynced| unsynced.number <= last));
        if !later.is_empty() {
            self.inodes.insert(ino, later);
        }
        changes
    }

    /// Makes the selected changes to directories durable, together with the earlier changes that they depend
    /// on, so that the result is a consistent tree.
    fn persist_entries(&mut self, mut is_selected: impl FnMut(&Unsynced<EntryChange>) -> bool) {
        // The entries that later durable changes modify, and the directories that those need to be reachable.
        let mut entries = BTreeSet::new();
        let mut directories = BTreeSet::new();
        // Moving or removing a directory depends on all earlier changes, which may have emptied or moved it.
        let mut needs_all = false;
        let mut numbers = BTreeSet::new();
        for unsynced in self.entries.iter().rev() {
            let change = &unsynced.change;
            let is_ancestor = directories.contains(&change.ino);
            let is_dependency =
                needs_all || is_ancestor || change.entries().any(|entry| entries.contains(entry));
            if !is_dependency && !is_selected(unsynced) {
                continue;
            }

            numbers.insert(unsynced.number);
            entries.extend(change.entries());
            let removes_name = change.from.is_some();
            if removes_name && self.durable.is_directory(change.ino) {
                needs_all = true;
            }
            let needs_reachable_parent = !self.is_strict || is_ancestor || removes_name;
            if needs_reachable_parent && let Some(to) = &change.to {
                directories.insert(to.directory);
            }
        }

        for unsynced in self.entries.extract_if(.., |unsynced| numbers.contains(&unsynced.number)) {
            self.durable.change_entries(&unsynced.change, unsynced.time);
        }
    }

    /// Makes a random part of the unsynced changes durable, as a power failure may.
    pub fn persist_some(&mut self, random: &mut Random) {
        if self.is_strict {
            self.persist_entries(|_| random.below(2) == 0);
        } else {
            // A journaling file system commits changes to directories in order.
            let kept = random.below(self.entries.len() as u64 + 1) as usize;
            let first_lost = self.entries.get(kept).map_or(u64::MAX, |unsynced| unsynced.number);
            self.persist_entries(|unsynced| unsynced.number < first_lost);
        }

        for (ino, changes) in std::mem::take(&mut self.inodes) {
            // Often the older changes have all been written, and only the most recent ones are at risk.
            let intact = if random.below(2) == 0 { random.below(changes.len() as u64) as usize } else { 0 };
            for (index, Unsynced { change, time, .. }) in changes.into_iter().enumerate() {
                let parts =
                    if index < intact { vec![change] } else { self.surviving_parts(ino, change, random) };
                for part in parts {
                    self.durable.change_inode(ino, &part, time);
                }
            }
        }
    }

    /// Returns all, none or, for a write, some parts of `change`.
    fn surviving_parts(&self, ino: Ino, change: InodeChange, random: &mut Random) -> Vec<InodeChange> {
        // In 1 of 4 cases the change survives whole, and in 2 of 4 a write is torn. Otherwise it is lost.
        let (at, bytes) = match (random.below(4), change) {
            (0, change) => return vec![change],
            (1 | 2, InodeChange::Write { at, bytes }) if self.durable.contains(ino) => (at, bytes),
            _ => return Vec::new(),
        };
        let end = at + bytes.len();
        let part = |start: usize, end: usize| InodeChange::Write {
            at: start,
            bytes: bytes[start - at..end - at].to_vec(),
        };

        // A torn write keeps either a random subset of its sectors, or a prefix.
        let sectors = at / SECTOR_SIZE..end.div_ceil(SECTOR_SIZE);
        let mut parts = Vec::new();
        if sectors.len() > 1 && random.below(2) == 0 {
            for sector in sectors {
                let start = sector * SECTOR_SIZE;
                if random.below(2) == 0 {
                    parts.push(part(start.max(at), end.min(start + SECTOR_SIZE)));
                }
            }
        } else {
            let prefix_len = random.below(bytes.len() as u64) as usize;
            parts.push(part(at, at + prefix_len));
        }

        // The new length can reach the disk without the data, which leaves zeros.
        if end > self.durable.contents(ino).len() && random.below(2) == 0 {
            parts.push(InodeChange::Resize(end));
        }
        parts
    }

    /// Returns the state that is on the disk.
    pub fn durable(&self) -> &Tree {
        &self.durable
    }

    /// Frees the inodes that neither `visible` nor any state after a crash can contain.
    pub fn free_unlinked(&mut self, visible: &Tree) {
        let named: BTreeSet<Ino> = self.entries.iter().map(|unsynced| unsynced.change.ino).collect();
        self.durable.free_unlinked(|ino| visible.contains(ino) || named.contains(&ino));
        self.inodes.retain(|ino, _| self.durable.contains(*ino));
    }
}
