//! Stable storage: named records, an append-only log and a checkpoint. Writes are durable once they are
//! synced.

#[doc(hidden)]
pub use super::background_checkpoint::BackgroundCheckpoint;
use super::background_checkpoint::Handoff;
use crate::node::context::{Effect, EffectOf};
use crate::node::encoding;
use crate::node::process::Process;
use crate::node::random::{Random, RandomSource};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;

/// One write to storage, with its data encoded by postcard.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Write {
    /// Sets the value of a named record.
    Record {
        /// The key under which the value is stored.
        name: Cow<'static, str>,
        /// The encoded value, which replaces any earlier one.
        #[serde(with = "serde_bytes")]
        value: Vec<u8>,
    },
    /// Appends an entry to the log.
    Append {
        /// The encoded log entry.
        #[serde(with = "serde_bytes")]
        entry: Vec<u8>,
    },
    /// Replaces the previous checkpoint and clears the log.
    Checkpoint {
        /// The encoded state that the checkpoint captures.
        #[serde(with = "serde_bytes")]
        state: Vec<u8>,
    },
}

impl Write {
    /// Returns the label of this write in traces: the name of the record, `log` or `checkpoint`.
    pub fn target(&self) -> &str {
        match self {
            Write::Record { name, .. } => name,
            Write::Append { .. } => "log",
            Write::Checkpoint { .. } => "checkpoint",
        }
    }

    /// Returns the size of the encoded data, in bytes.
    pub fn size(&self) -> usize {
        match self {
            Write::Record { value: bytes, .. }
            | Write::Append { entry: bytes }
            | Write::Checkpoint { state: bytes } => bytes.len(),
        }
    }
}

/// The records, checkpoint and log that one node has stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Contents {
    records: BTreeMap<Cow<'static, str>, Vec<u8>>,
    checkpoint: Option<Vec<u8>>,
    log: Vec<Vec<u8>>,
    /// If a damaged entry was dropped from the log, the entries that follow it. `log` holds those before it.
    after_damage: Option<Vec<Vec<u8>>>,
    /// Whether [`Storage::release`] was called, so that storage reads as empty until the next start.
    released: bool,
    handoff: Handoff,
}

impl Contents {
    /// Updates the contents with `write`.
    pub fn apply(&mut self, write: Write) {
        match write {
            Write::Record { name, value } => {
                self.records.insert(name, value);
            }
            Write::Append { entry } => self.newest_entries().push(entry),
            Write::Checkpoint { state } => {
                self.checkpoint = Some(state);
                self.log.clear();
                self.after_damage = None;
            }
        }
    }

    /// Returns the entries after the gap in a damaged log, or the whole log if it has no gap.
    fn newest_entries(&mut self) -> &mut Vec<Vec<u8>> {
        match &mut self.after_damage {
            Some(entries) => entries,
            None => &mut self.log,
        }
    }

    /// Marks a gap in the log where a damaged entry was dropped. Later entries are appended after the gap.
    #[doc(hidden)]
    pub fn skip_damaged(&mut self) {
        self.after_damage.get_or_insert_default();
    }

    /// Returns whether the log has a gap where a damaged entry was dropped.
    #[doc(hidden)]
    pub fn is_damaged(&self) -> bool {
        self.after_damage.is_some()
    }

    /// Returns the shortest sequence of writes that recreates these contents, for compaction: the records,
    /// the checkpoint, then the log.
    pub fn as_writes(&self) -> impl Iterator<Item = Write> {
        let records = self
            .records
            .iter()
            .map(|(name, value)| Write::Record { name: name.clone(), value: value.clone() });
        let checkpoint = self.checkpoint.iter().map(|state| Write::Checkpoint { state: state.clone() });
        let log = self.log.iter().map(|entry| Write::Append { entry: entry.clone() });
        records.chain(checkpoint).chain(log)
    }

    /// Returns the encoded value of the record `name`, if it exists.
    #[doc(hidden)]
    pub fn record(&self, name: &str) -> Option<&[u8]> {
        self.records.get(name).map(Vec::as_slice)
    }

    /// Returns the total size of the encoded data, in bytes.
    #[doc(hidden)]
    pub fn size(&self) -> usize {
        let parts = self.records.values().chain(&self.checkpoint).chain(&self.log);
        parts.map(Vec::len).sum()
    }

    /// Returns whether there is a checkpoint or a log entry.
    #[doc(hidden)]
    pub fn has_log(&self) -> bool {
        self.checkpoint.is_some() || !self.log.is_empty() || self.after_damage.is_some()
    }

    /// Declares that the runtime calls [`take_background_checkpoint`](Self::take_background_checkpoint)
    /// before each commit.
    #[doc(hidden)]
    pub fn enable_background_checkpoints(&mut self) {
        self.handoff.is_enabled = true;
    }

    /// Takes the checkpoint that belongs to the latest [marker](BackgroundCheckpoint::MARKER).
    #[doc(hidden)]
    pub fn take_background_checkpoint(&mut self) -> Option<BackgroundCheckpoint> {
        self.handoff.pending.take().map(|checkpoint| *checkpoint)
    }

    /// Returns whether there are no records, no checkpoint and no log entries.
    pub fn is_empty(&self) -> bool {
        self.records.is_empty() && self.checkpoint.is_none() && self.log.is_empty()
    }
}

/// A handle to a node's stable storage, returned by [`Context::storage`](crate::Context::storage).
///
/// Storage is the only state that survives a crash. It holds three kinds of data:
///
/// - **Named records**, such as the current term: [`write`](Self::write) and [`read`](Self::read).
/// - An append-only **log**: [`append`](Self::append) and [`log`](Self::log).
/// - A **checkpoint**, which is a snapshot that replaces the log so far: [`checkpoint`](Self::checkpoint) and
///   [`last_checkpoint`](Self::last_checkpoint).
///
/// A process can read its own writes immediately, but a crash may lose them until it calls
/// [`sync`](Self::sync), the equivalent of `fsync`. Before you send a message that depends on a write, sync
/// it: **write, sync, then send**. [`DiskOutcome`] lists what a crash can do to storage.
///
/// # Example
///
/// This process never grants the same ticket number twice, even if it crashes:
///
/// ```
/// # use serde::{Deserialize, Serialize};
/// # use simnet::{Context, Message, NodeId, Process};
/// # #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
/// # enum Ticket { Request, Grant(u64) }
/// # impl Message for Ticket { fn name(&self) -> &'static str { "Ticket" } }
/// #[derive(Clone, PartialEq, Eq, Hash)]
/// struct Dispenser { last: u64 }
///
/// impl Process for Dispenser {
///     type Message = Ticket;
///     type Timer = ();
///     type Output = ();
///
///     fn start(&mut self, ctx: &mut Context<'_, Self>) {
///         self.last = ctx.storage().read("last").unwrap_or(0);
///     }
///
///     fn receive(&mut self, from: NodeId, message: Ticket, ctx: &mut Context<'_, Self>) {
///         if message == Ticket::Request {
///             self.last += 1;
///             ctx.storage().write("last", &self.last);
///             ctx.storage().sync();
///             // The reply leaves the node only after the sync has completed.
///             ctx.send(from, Ticket::Grant(self.last));
///         }
///     }
/// }
/// ```
pub struct Storage<'a, P: Process> {
    contents: &'a mut Contents,
    effects: &'a mut Vec<EffectOf<P>>,
}

impl<'a, P: Process> Storage<'a, P> {
    pub(crate) fn new(contents: &'a mut Contents, effects: &'a mut Vec<EffectOf<P>>) -> Self {
        Storage { contents, effects }
    }

    /// Returns the value of the record `name`, or `None` if it was never written or was lost in a crash.
    ///
    /// # Panics
    /// Panics if the stored bytes cannot be decoded as a `T`. Read a record as the type that was written.
    pub fn read<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        let bytes = self.contents.records.get(name)?;
        Some(decode(bytes, || format!("record `{name}`")))
    }

    /// Sets the record `name` to `value`. The write is not durable until the next [`sync`](Storage::sync).
    ///
    /// The write is atomic: a crash leaves either the old value or the new one.
    ///
    /// # Panics
    /// Panics if `value` cannot be serialized.
    pub fn write<T: Serialize>(&mut self, name: &'static str, value: &T) {
        self.record(Write::Record { name: Cow::Borrowed(name), value: encode(value) });
    }

    /// Appends `entry` to the log. The write is not durable until the next [`sync`](Storage::sync).
    ///
    /// A crash keeps a prefix of the unsynced entries, which may be empty.
    ///
    /// # Panics
    /// Panics if `entry` cannot be serialized.
    pub fn append<T: Serialize>(&mut self, entry: &T) {
        self.record(Write::Append { entry: encode(entry) });
    }

    /// Returns the entries appended since the last checkpoint, oldest first.
    ///
    /// # Panics
    /// Panics if an entry cannot be decoded as a `T`.
    pub fn log<T: DeserializeOwned>(&self) -> Vec<T> {
        let entries = self.contents.log.iter().enumerate();
        entries.map(|(index, bytes)| decode(bytes, || format!("log entry {index}"))).collect()
    }

    /// Returns the entries that follow a damaged entry, or `None` if the log is intact.
    ///
    /// The damaged entry itself is gone, and [`log`](Storage::log) returns the entries before it. The
    /// checkpoint may be missing too. Only a process that sets [`Process::REPAIRS_LOG`] can encounter damage.
    /// Such a process must do two things:
    ///
    /// - Together with every entry, it must rewrite each record that it cannot afford to lose, because the
    ///   damaged entry may have held the latest value.
    /// - After it finds damage, it must write a checkpoint before its first sync, to replace the damaged log.
    ///
    /// # Panics
    /// Panics if an entry cannot be decoded as a `T`.
    pub fn log_after_damage<T: DeserializeOwned>(&self) -> Option<Vec<T>> {
        let mut entries = Vec::new();
        for (index, bytes) in self.contents.after_damage.as_ref()?.iter().enumerate() {
            entries.push(decode(bytes, || format!("entry {index} after the damaged one")));
        }
        Some(entries)
    }

    /// Stores `state` as the checkpoint and clears the log. The write is not durable until the next
    /// [`sync`](Storage::sync).
    ///
    /// The write is atomic: a crash leaves either the old checkpoint with its log, or the new checkpoint.
    ///
    /// # Panics
    /// Panics if `state` cannot be serialized.
    pub fn checkpoint<T: Serialize>(&mut self, state: &T) {
        self.record(Write::Checkpoint { state: encode(state) });
    }

    /// Replaces the log with an equivalent checkpoint, without delaying the process or its later syncs.
    ///
    /// The checkpoint is the tuple of `before`, the bytes of `shared` and `after`. Recovering from it must
    /// be equivalent to recovering from the current checkpoint and log, because a sync does not wait for it:
    /// after a crash, storage may hold the earlier checkpoint with all entries instead.
    ///
    /// A service with real files starts to write it at the next [`sync`](Storage::sync), on another thread,
    /// if the process has called [`release`](Storage::release). In all other cases, this method does the same
    /// as [`checkpoint`](Storage::checkpoint).
    ///
    /// # Panics
    /// Panics if `before` or `after` cannot be serialized.
    pub fn checkpoint_in_background(
        &mut self,
        before: &impl Serialize,
        shared: Arc<dyn AsRef<[u8]> + Send + Sync>,
        after: &impl Serialize,
    ) {
        // postcard encodes a byte string as its length, followed by the bytes.
        let before = encode(&(before, (*shared).as_ref().len()));
        let checkpoint = BackgroundCheckpoint { before, shared, after: encode(after) };
        if self.contents.released && self.contents.handoff.is_enabled {
            self.contents.handoff.pending = Some(Box::new(checkpoint));
            self.write(BackgroundCheckpoint::MARKER, &());
        } else {
            self.record(Write::Checkpoint { state: checkpoint.assemble() });
        }
    }

    /// Returns the latest checkpoint, if there is one. The [log](Storage::log) holds the entries appended
    /// after it.
    ///
    /// # Panics
    /// Panics if the checkpoint cannot be decoded as a `T`.
    pub fn last_checkpoint<T: DeserializeOwned>(&self) -> Option<T> {
        let bytes = self.contents.checkpoint.as_ref()?;
        Some(decode(bytes, || "the checkpoint".to_string()))
    }

    /// Frees the in-memory copy of the stored data. The data on disk is not affected.
    ///
    /// Call this after recovery if the process keeps everything that it needs in its own state, so that a run
    /// with real files does not hold the data in memory twice. Until the next restart, storage reads as
    /// empty, although writes still go to disk.
    pub fn release(&mut self) {
        let handoff = std::mem::take(&mut self.contents.handoff);
        *self.contents = Contents { released: true, handoff, ..Contents::default() };
    }

    /// Makes all earlier writes durable.
    ///
    /// This call does not block. Instead, later messages and outputs are held back until the sync has
    /// completed: see the [system model](Process#storage).
    pub fn sync(&mut self) {
        self.effects.push(Effect::Sync);
    }

    fn record(&mut self, write: Write) {
        if !self.contents.released {
            self.contents.apply(write.clone());
        }
        self.effects.push(Effect::Write(Box::new(write)));
    }
}

fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    encoding::to_vec(value).unwrap_or_else(|error| panic!("could not encode a write to storage: {error}"))
}

fn decode<T: DeserializeOwned>(bytes: &[u8], what: impl Fn() -> String) -> T {
    encoding::from_bytes(bytes).unwrap_or_else(|error| {
        panic!(
            "{} in storage is not a {}: {error}; read it as the type it was written as",
            what(),
            std::any::type_name::<T>()
        )
    })
}

/// What a crash does to a node's storage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskOutcome {
    /// All writes survive, synced or not, like writes to a plain file when only the process is killed.
    Keep,
    /// All unsynced writes are lost, as in a power failure.
    #[default]
    LoseUnsynced,
    /// A torn write: a prefix of the unsynced writes survives, and recovery discards the partly written next
    /// one.
    TearLastWrite,
    /// A bit flips in synced data. Recovery detects the checksum mismatch, and the node does not restart
    /// unless it [repairs its log](Process::REPAIRS_LOG).
    FlipBit,
    /// All data is lost, as when the disk is replaced. The node cannot distinguish this from its first start.
    Wipe,
    /// The journal, the file that holds all synced data, is missing from the data directory. Recovery detects
    /// this, and the node does not restart.
    Missing,
    /// The journal is truncated or replaced by an older copy. Recovery detects this, and the node does not
    /// restart.
    #[serde(alias = "truncated")]
    Shortened,
    /// The journal is swapped with another node's. Recovery detects this, and the node does not restart.
    #[serde(alias = "swapped")]
    Exchanged,
    /// The whole data directory is restored from a recent backup, so the log loses a random number of synced
    /// entries at its end. The records and the checkpoint are kept. Recovery cannot detect this.
    Stale,
}

impl fmt::Display for DiskOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DiskOutcome::Keep => "all writes kept",
            DiskOutcome::LoseUnsynced => "unsynced writes lost",
            DiskOutcome::TearLastWrite => "last write torn",
            DiskOutcome::FlipBit => "a synced bit flipped",
            DiskOutcome::Wipe => "disk wiped",
            DiskOutcome::Missing => "journal missing",
            DiskOutcome::Shortened => "journal shortened",
            DiskOutcome::Exchanged => "journal exchanged",
            DiskOutcome::Stale => "backup restored",
        })
    }
}

/// A simulated disk, which tracks both what the process can read and what would survive a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Disk {
    /// What the process reads: the result of all writes, synced or not.
    pub contents: Contents,
    durable: Contents,
    /// Writes in `contents` that are not in `durable`, oldest first.
    unsynced: VecDeque<Write>,
    /// The total number of writes so far.
    written: u64,
    /// Whether the disk is full, so that the next write fails.
    pub full: bool,
    /// The index, in the run's list of faults, of the fault that filled the disk.
    pub full_by: usize,
    /// Whether synced data has been corrupted or lost.
    pub damaged: bool,
    /// Whether the damage affects the whole journal instead of one entry, so that it cannot be repaired.
    journal_lost: bool,
}

/// A position in the sequence of writes. A sync makes all writes up to its sync point durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyncPoint(u64);

impl Disk {
    /// Records `write` as unsynced. It does not update [`Disk::contents`].
    pub fn write(&mut self, write: Write) {
        self.unsynced.push_back(write);
        self.written += 1;
    }

    /// Returns the point up to which a sync that starts now makes writes durable.
    pub fn sync_point(&self) -> SyncPoint {
        SyncPoint(self.written)
    }

    /// Completes a sync, making all writes up to `point` durable.
    pub fn synced(&mut self, point: SyncPoint) {
        for _ in self.durable_writes()..point.0 {
            let write = self.unsynced.pop_front().expect("a sync point is never past the last write");
            self.durable.apply(write);
        }
    }

    /// Returns the number of writes so far that are no longer waiting for a sync.
    fn durable_writes(&self) -> u64 {
        self.written - self.unsynced.len() as u64
    }

    /// Returns the synced data.
    pub(crate) fn durable(&self) -> &Contents {
        &self.durable
    }

    /// Returns the size of the synced data, in bytes.
    pub(crate) fn synced_bytes(&self) -> usize {
        self.durable.size()
    }

    /// Returns whether a crash now could lose a write.
    pub fn has_unsynced(&self) -> bool {
        !self.unsynced.is_empty()
    }

    /// Returns the number of writes that a crash now could lose.
    pub fn unsynced_writes(&self) -> usize {
        self.unsynced.len()
    }

    /// Makes the oldest `writes` unsynced writes durable, to model a crash that happens to keep them.
    pub fn keep_unsynced(&mut self, writes: usize) {
        self.synced(SyncPoint(self.durable_writes() + writes as u64));
    }

    /// Resets the write counter, so that the model checker treats disks with equal contents as the same
    /// state.
    pub fn forget_counts(&mut self) {
        self.written = self.unsynced.len() as u64;
    }

    /// Drops one random log entry, or the checkpoint, from a damaged disk, so that a process that [repairs
    /// its log](Process::REPAIRS_LOG) can restart without it.
    ///
    /// The last entry is never chosen. A disk with only one entry stays damaged, because no later entry shows
    /// how long the log was.
    pub fn lose_damaged(&mut self, random: &mut Random) {
        if !self.damaged || self.journal_lost {
            return;
        }
        if self.durable.after_damage.is_some() {
            // The log already lacks an entry because of earlier, unrepaired damage, so do not drop a second
            // one.
            self.damaged = false;
            return;
        }

        // The candidates are the checkpoint, if any, and then the log entries, without the last of all these.
        let has_checkpoint = self.durable.checkpoint.is_some();
        let candidates = (usize::from(has_checkpoint) + self.durable.log.len()).saturating_sub(1);
        if candidates == 0 {
            return;
        }

        let index = random.below(candidates as u64) as usize;
        if has_checkpoint && index == 0 {
            self.durable.checkpoint = None;
            self.durable.after_damage = Some(std::mem::take(&mut self.durable.log));
        } else {
            let log_index = index - usize::from(has_checkpoint);
            self.durable.after_damage = Some(self.durable.log.split_off(log_index + 1));
            self.durable.log.pop();
        }
        self.contents = self.durable.clone();
        self.damaged = false;
    }

    /// Applies a crash with the given outcome. Returns whether the outcome had anything to act on: unsynced
    /// writes to keep or lose, or stored data to damage or wipe.
    pub fn crash(&mut self, outcome: DiskOutcome, random: &mut Random) -> bool {
        let unsynced = std::mem::take(&mut self.unsynced);
        let had_unsynced = !unsynced.is_empty();
        let had_effect = match outcome {
            DiskOutcome::Keep => {
                for write in unsynced {
                    self.durable.apply(write);
                }
                had_unsynced
            }
            DiskOutcome::LoseUnsynced => had_unsynced,
            DiskOutcome::TearLastWrite => {
                // At least one write is lost: the torn one.
                let intact = random.below(unsynced.len() as u64) as usize;
                for write in unsynced.into_iter().take(intact) {
                    self.durable.apply(write);
                }
                had_unsynced
            }
            DiskOutcome::FlipBit => {
                if !self.durable.is_empty() {
                    self.damaged = true;
                }
                self.damaged
            }
            DiskOutcome::Missing | DiskOutcome::Shortened | DiskOutcome::Exchanged => {
                if !self.durable.is_empty() {
                    self.journal_lost = true;
                }
                if self.journal_lost {
                    self.damaged = true;
                }
                self.journal_lost
            }
            DiskOutcome::Stale => {
                let log = self.durable.newest_entries();
                let had_entries = !log.is_empty();
                let kept = random.below(log.len() as u64) as usize;
                log.truncate(kept);
                had_entries
            }
            DiskOutcome::Wipe => {
                let had_any = had_unsynced || !self.durable.is_empty();
                self.durable = Contents::default();
                had_any
            }
        };
        self.contents = self.durable.clone();
        had_effect
    }
}
