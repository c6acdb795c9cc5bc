//! Persists a node's id, closest contacts and values across restarts. Provided code.
//!
//! Each value is appended to a log and synced before the store is acknowledged, so the cost of a store does
//! not depend on the number of stored values. When the log outgrows the last checkpoint, a new checkpoint of
//! all values replaces it.

use crate::contact::{Address, Contact};
use crate::id::Id;
use crate::message::{Message, Timer};
use crate::node::Ctx;
use crate::peer::{Peer, Settings};
use crate::value::Value;
use crate::values::Kept;
use serde::{Deserialize, Serialize};
use simnet::Time;
use std::collections::BTreeMap;
use std::time::Duration;

// The keys of the storage records.
const ID: &str = "id";
const NEIGHBORS: &str = "neighbours";
const MACHINE: &str = "machine";
// The legacy format stores all values in these two records. `recover` migrates them to a checkpoint.
const VALUES: &str = "values";
const PUBLISHED: &str = "published";

/// The log is never compacted while it is smaller than this.
const MIN_COMPACTION_BYTES: usize = 1 << 20;

/// Estimates the size of a saved value, including its key, expiration time and length prefixes.
fn bytes(value: &Value) -> usize {
    const OVERHEAD_BYTES: usize = 40;
    value.size() + OVERHEAD_BYTES
}

/// A log record, which sets the value of one key.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Entry {
    /// A value that this node stores, either as one of the key's k replicas or as a cached copy.
    Kept(Id, Kept),
    /// A value of which this node is the original publisher.
    Published(Id, Value),
}

impl Entry {
    fn bytes(&self) -> usize {
        match self {
            Entry::Kept(_, Kept { value, .. }) | Entry::Published(_, value) => bytes(value),
        }
    }
}

/// The stored values as they are on disk. This includes expired values, so there can be more than the
/// [limit](crate::values::MOST) of a running node.
type Saved = BTreeMap<Id, Kept>;

/// A snapshot of the stored values and of the values that this node has published.
type Checkpoint = (Saved, BTreeMap<Id, Value>);

/// The host's boot id and uptime. Setting the wall clock does not affect the uptime, so a restarted node can
/// compare the two to detect that the clock was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Machine {
    /// A unique id of this boot.
    pub start: Id,
    /// The host's uptime when the node was created.
    pub up: Duration,
}

/// The id of one boot of the host, and the time at which the host booted, in microseconds on the node's wall
/// clock.
type Boot = (Id, i64);

/// In-memory bookkeeping about what has been written to storage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Disk {
    pub(crate) machine: Option<Machine>,
    /// The host's boot id and boot time, if known. Comparing this boot time with the one computed after a
    /// restart shows how far the wall clock has jumped.
    boot: Option<Boot>,
    /// The estimated size of the log, in bytes.
    log_bytes: usize,
    /// The estimated size of the last checkpoint, in bytes. The log is not compacted until it outgrows this
    /// size.
    checkpoint_bytes: usize,
    /// Whether the node's id is on disk.
    has_saved_id: bool,
    /// Whether the routing table had contacts at the last save.
    has_neighbours: bool,
    /// Whether [`Timer::Save`] is running.
    is_save_scheduled: bool,
}

impl Disk {
    /// Records the host's boot time, and returns how many microseconds the wall clock has jumped since the boot
    /// time `before` was saved. All saved expiration times must be shifted by this amount. After a reboot a
    /// jump cannot be detected, so the result is 0.
    fn update_boot_time(&mut self, now: Time, before: Option<Boot>) -> i64 {
        /// The smallest difference that counts as a clock jump, in microseconds. Smaller differences are
        /// noise: the clock and the uptime are read at different instants, and the clock is continually
        /// adjusted.
        const TOLERANCE_US: i64 = 1_000_000;
        self.boot = self.machine.map(|Machine { start, up }| (start, now.0 as i64 - up.as_micros() as i64));
        let Some((boot_id, booted_us)) = self.boot else { return 0 };
        let Some((saved_boot_id, saved_booted_us)) = before else { return 0 };
        if boot_id != saved_boot_id {
            return 0;
        }

        let jump_us = booted_us - saved_booted_us;
        if jump_us.abs() < TOLERANCE_US {
            self.boot = before;
            return 0;
        }
        jump_us
    }
}

impl Peer {
    /// Schedules a save of the id and the closest contacts: after one request timeout if no contacts are
    /// saved yet, and otherwise after 1/6 of the refresh interval. A running timer is not restarted, because
    /// in a busy network it would then never fire.
    pub(crate) fn save_later(&mut self, ctx: &mut Ctx<'_>) {
        if self.disk.is_save_scheduled {
            return;
        }
        self.disk.is_save_scheduled = true;
        let Settings { patience, refresh, .. } = self.settings;
        let delay = if self.disk.has_neighbours { refresh / 6 } else { patience };
        ctx.set_timer(Timer::Save, delay);
    }

    /// Saves the id and, if there are any, the k closest contacts.
    pub(crate) fn save(&mut self, ctx: &mut Ctx<'_>) {
        let neighbours = self.table.closest(self.id, self.id);
        self.disk.has_saved_id = true;
        self.disk.has_neighbours = !neighbours.is_empty();
        self.disk.is_save_scheduled = false;
        let mut storage = ctx.storage();
        storage.write(ID, &self.id);
        // An empty table must not overwrite the saved contacts: the network may only be down temporarily.
        if !neighbours.is_empty() {
            storage.write(NEIGHBORS, &neighbours);
        }
        if let Some(boot) = &self.disk.boot {
            storage.write(MACHINE, boot);
        }
        storage.sync();
    }

    /// Saves the node's id and closest contacts, and replies to `program` (the code that embeds this node)
    /// once they are durable. That code requests a save at startup, to learn when the node is ready, and at
    /// shutdown.
    pub(crate) fn save_now(&mut self, program: Address, rpc: Id, ctx: &mut Ctx<'_>) {
        self.save(ctx);
        self.send(program, Message::Done { rpc, value: None, copies: 0, steps: Vec::new() }, ctx);
    }

    /// Persists the value that is stored under `key`.
    pub(crate) fn save_value(&mut self, key: Id, ctx: &mut Ctx<'_>) {
        if let Some(kept) = self.values.get(key, ctx.now()) {
            self.log(&Entry::Kept(key, kept.clone()), ctx);
        }
    }

    /// Persists the value that this node has published under `key`, unless the node is in client mode.
    pub(crate) fn save_published(&mut self, key: Id, ctx: &mut Ctx<'_>) {
        if self.is_client() {
            return;
        }
        if let Some(value) = self.published.get(&key) {
            self.log(&Entry::Published(key, value.clone()), ctx);
        }
    }

    /// Makes `entry` durable: appends it to the log, or writes a checkpoint if the log has grown too large.
    /// The node's id is saved first, unless it is already on disk.
    fn log(&mut self, entry: &Entry, ctx: &mut Ctx<'_>) {
        if !self.disk.has_saved_id {
            self.save(ctx);
        }
        self.disk.log_bytes += entry.bytes();
        if self.disk.log_bytes > self.disk.checkpoint_bytes.max(MIN_COMPACTION_BYTES) {
            self.checkpoint(ctx);
        } else {
            ctx.storage().append(entry);
        }
        ctx.storage().sync();
    }

    /// Replaces the log with a snapshot of the current values. The next checkpoint is due only when the log
    /// has grown to this size, which bounds the write amplification.
    fn checkpoint(&mut self, ctx: &mut Ctx<'_>) {
        ctx.storage().checkpoint(&(&self.values, &self.published));
        self.disk.log_bytes = 0;
        self.disk.checkpoint_bytes = self.checkpoint_size();
    }

    /// Estimates the size of a checkpoint of the current values, in bytes.
    fn checkpoint_size(&self) -> usize {
        let kept = self.values.iter().map(|(_, kept)| &kept.value);
        kept.chain(self.published.values()).map(bytes).sum()
    }

    /// Restores the saved state after a restart, and restarts the timers of its values.
    pub(crate) fn recover(&mut self, ctx: &mut Ctx<'_>) {
        let now = ctx.now();
        let mut storage = ctx.storage();
        if let Some(id) = storage.read(ID) {
            self.rename(id);
            self.disk.has_saved_id = true;
        }
        let neighbours: Vec<Contact> = storage.read(NEIGHBORS).unwrap_or_default();
        let before: Option<Boot> = storage.read(MACHINE);

        let (mut values, mut published): Checkpoint = storage.last_checkpoint().unwrap_or_default();
        let old_values: Saved = storage.read(VALUES).unwrap_or_default();
        let old_published: BTreeMap<Id, Value> = storage.read(PUBLISHED).unwrap_or_default();
        let is_legacy = !old_values.is_empty() || !old_published.is_empty();
        if !old_values.is_empty() {
            values = old_values;
        }
        if !old_published.is_empty() {
            published = old_published;
        }

        for entry in storage.log::<Entry>() {
            self.disk.log_bytes += entry.bytes();
            match entry {
                Entry::Kept(key, kept) => {
                    values.insert(key, kept);
                }
                Entry::Published(key, value) => {
                    published.insert(key, value);
                }
            }
        }
        storage.release();

        // The saved contacts serve as additional bootstrap nodes, in case the configured ones are gone.
        self.neighbours = neighbours.into_iter().map(|neighbour| neighbour.address).collect();
        self.neighbours.retain(|address| !self.seeds.contains(address));

        let clock_jump_us = self.disk.update_boot_time(now, before);
        self.restore_values(values, now, clock_jump_us, ctx);
        self.restore_published(published, ctx);
        self.disk.checkpoint_bytes = self.checkpoint_size();

        // Rewrite the saved state if it has the legacy format, or refers to another boot time.
        let boot_changed = self.disk.has_saved_id && self.disk.boot != before;
        if !is_legacy && !boot_changed {
            return;
        }
        self.checkpoint(ctx);
        let mut storage = ctx.storage();
        if is_legacy {
            storage.write(VALUES, &Saved::new());
            storage.write(PUBLISHED, &BTreeMap::<Id, Value>::new());
        }
        if let Some(boot) = &self.disk.boot {
            storage.write(MACHINE, boot);
        }
        storage.sync();
    }

    /// Stores the saved values that have not expired, and starts their timers. Each expiration time is first
    /// shifted by `clock_jump_us`.
    fn restore_values(&mut self, values: Saved, now: Time, clock_jump_us: i64, ctx: &mut Ctx<'_>) {
        for (key, kept) in values {
            let expires_us = kept.expires.0.saturating_add_signed(clock_jump_us);
            let lives = Duration::from_micros(expires_us.saturating_sub(now.0)).min(self.settings.lifetime);
            if lives.is_zero() {
                continue;
            }
            let is_stored = self.values.store(key, kept.value, now + lives);
            if is_stored {
                self.restored.insert(key, now + lives);
                ctx.set_timer(Timer::Expire(key), lives);
                self.replicate_later(key, ctx);
            }
        }
    }

    /// Makes this node the original publisher of the saved values again, and schedules their renewal.
    fn restore_published(&mut self, published: BTreeMap<Id, Value>, ctx: &mut Ctx<'_>) {
        for key in published.keys() {
            // The values may have expired while the node was down, so republish them soon. Spread them out,
            // because a burst of datagrams would be dropped.
            let soon = self.settings.patience + Duration::from_millis(10) * published.len() as u32;
            let after = ctx.random_duration(self.settings.patience..soon);
            ctx.set_timer(Timer::Publish(*key), after);
        }
        self.published = published;
    }
}
