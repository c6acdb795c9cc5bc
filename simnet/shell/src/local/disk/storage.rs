//! Durable storage: a [`journal`] on a [`Medium`].
//!
//! Once [`FileStorage::commit`] has returned successfully, its writes survive any crash. A failed commit is
//! atomic: either all of its writes survive, or none do.

mod background;

use self::background::Rewrite;
pub(crate) use self::background::SharedStorage;
use super::journal::{self, Damage, Entries, Gap, InvalidEntry, OWNER, Owner, Recovered, Tag};
use super::medium::Medium;
use simnet_core::NodeId;
use simnet_core::storage::{Contents, Write};
use std::borrow::Cow;
use std::io;
use std::iter;

/// Why storage cannot be used. Each message names the file.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// A file system operation failed.
    #[error("could not {what} {file}: {source}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The path of the journal.
        file: String,
        /// The underlying error. The raw identifier stops `thiserror` from also reporting it as the cause,
        /// because the message already includes it.
        r#source: io::Error,
    },
    /// Synced data has changed, or is gone.
    #[error(
        "{file} is damaged {damage}. The node will not start, because it may have lost acknowledged writes; {ADVICE}"
    )]
    Damaged {
        /// The path of the journal.
        file: String,
        /// The location and kind of the damage.
        damage: Damage,
    },
    /// An earlier write failed, so the storage accepts no more.
    #[error("an earlier write to {file} failed, so its contents are unknown; next: restart the node")]
    Failed {
        /// The path of the journal.
        file: String,
    },
    /// The directory once held a journal, which is missing.
    #[error(
        "{file} is missing, but its directory once held a journal. The node will not start, because it may have lost acknowledged writes; {ADVICE}"
    )]
    Missing {
        /// The path of the journal.
        file: String,
    },
    /// The journal belongs to another node or another directory.
    #[error("{file} belongs to {found}, not to {expected}; {ADVICE}")]
    Foreign {
        /// The path of the journal.
        file: String,
        /// The node that wrote the journal.
        found: String,
        /// The node that tried to open it.
        expected: String,
    },
}

/// The suggested action when the journal is unusable.
const ADVICE: &str = "next: restore this node's own files. If they are lost, move the directory aside and use an empty one: a replica recovers its data from its peers, \
    while a standalone server must start empty or from a backup of the whole directory. A Paxos acceptor must never \
    rejoin its cluster with an empty directory";

/// The contents of storage when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opened {
    /// The records, checkpoint and log that the process starts with.
    pub contents: Contents,
    /// The number of writes that the contents reflect.
    pub written: u64,
    /// The length in bytes of the torn write that was discarded, if any.
    pub torn: usize,
}

/// A journal is compacted once it exceeds both this many bytes and [`COMPACTION_RATIO`] times the size of its
/// live data.
const MIN_COMPACTION_BYTES: usize = 64 << 10;
const COMPACTION_RATIO: usize = 4;
/// The approximate size of one entry in a compacted journal, in bytes.
const COMPACTED_ENTRY_BYTES: usize = 1 << 20;

/// Options for opening a journal.
struct OpenOptions<'a> {
    compact_from: usize,
    /// Whether to tolerate one damaged entry.
    repairs: bool,
    owner: Option<(NodeId, &'a str)>,
}

/// The storage of one node, on a medium.
#[derive(Debug)]
pub struct FileStorage<M> {
    medium: M,
    /// The current records. The checkpoint and log may be large, so they are kept only in the journal.
    records: Contents,
    /// The combined size of the checkpoint and log, in bytes.
    log_bytes: usize,
    generation: u64,
    /// The length of the journal, in bytes.
    length: usize,
    written: u64,
    compact_from: usize,
    compact_at: usize,
    /// The damaged journal entry that was tolerated on opening, if any. It is cleared when a checkpoint
    /// replaces the journal.
    damage: Option<Damage>,
    /// Whether the last entry is synced, but the `S` entry that records this fact has not been appended yet.
    is_unmarked: bool,
    /// The compaction that another thread is writing, if any.
    rewrite: Option<Rewrite>,
    failed: bool,
}

impl<M: Medium> FileStorage<M> {
    /// Opens the journal on `medium`, creating it if necessary, and returns its contents.
    ///
    /// # Errors
    /// Fails on an I/O error, or if synced data is damaged or missing.
    pub fn open(medium: M) -> Result<(Self, Opened), StorageError> {
        Self::open_compacting(medium, MIN_COMPACTION_BYTES)
    }

    /// Opens the journal even if one log entry is damaged, for a process that [repairs its
    /// log](simnet_core::Process::REPAIRS_LOG).
    ///
    /// # Errors
    /// Fails like [`FileStorage::open`] for any other damage.
    pub fn open_around_damage(medium: M) -> Result<(Self, Opened), StorageError> {
        Self::open_with(
            medium,
            OpenOptions { compact_from: MIN_COMPACTION_BYTES, repairs: true, owner: None },
        )
    }

    /// Opens the journal of node `me`, called `name`, and claims it if it has no owner. If `repairs` is set,
    /// tolerates damage like [`FileStorage::open_around_damage`].
    ///
    /// # Errors
    /// Fails like [`FileStorage::open`], or if the journal belongs to another node or directory.
    pub fn open_for(
        medium: M,
        me: NodeId,
        name: &str,
        repairs: bool,
    ) -> Result<(Self, Opened), StorageError> {
        Self::open_with(
            medium,
            OpenOptions { compact_from: MIN_COMPACTION_BYTES, repairs, owner: Some((me, name)) },
        )
    }

    /// Opens the journal, with `compact_from` bytes as the minimum size for compaction.
    ///
    /// # Errors
    /// Fails like [`FileStorage::open`].
    pub fn open_compacting(medium: M, compact_from: usize) -> Result<(Self, Opened), StorageError> {
        Self::open_with(medium, OpenOptions { compact_from, repairs: false, owner: None })
    }

    fn open_with(medium: M, options: OpenOptions<'_>) -> Result<(Self, Opened), StorageError> {
        let compact_from = options.compact_from;
        let mut storage = FileStorage {
            medium,
            records: Contents::default(),
            log_bytes: 0,
            generation: 0,
            length: 0,
            written: 0,
            compact_from,
            compact_at: compact_from,
            damage: None,
            is_unmarked: false,
            rewrite: None,
            failed: false,
        };

        let found = storage.medium.read();
        let found = storage.io("read", found)?;
        let mark = storage.medium.kept_mark();
        let directory_id = storage.medium.kept_number();
        let mark = storage.io("read the sync marker of", mark)?;
        let directory_id = storage.io("read the directory ID of", directory_id)?;

        let Some(bytes) = found else {
            if directory_id.is_some() || !mark.is_empty() {
                return Err(StorageError::Missing { file: storage.medium.name() });
            }
            let directory_id = storage.set_owner(options.owner, None);
            if let Err(error) = storage.replace([].into_iter()) {
                storage.failed = true;
                return Err(error);
            }
            storage.store_directory_id(directory_id)?;
            return Ok((storage, Opened::default()));
        };

        let (found, gap) = match journal::recover_marked(&bytes, &mark) {
            Ok((_, Some(gap))) if !options.repairs => return Err(storage.damaged(gap.damage)),
            Ok(found) => found,
            Err(damage) => {
                // A mismatch with the sync marker may mean that the journal was swapped for another node's.
                // In that case, report the wrong owner instead of damage.
                let is_marked = matches!(damage, Damage::End { .. } | Damage::Older { .. });
                if is_marked && let Some(owner) = options.owner {
                    storage.check_owner_of_damaged(&bytes, owner, directory_id)?;
                }
                return Err(storage.damaged(damage));
            }
        };
        let length = bytes.len();
        drop(bytes);

        let torn = found.torn;
        let contents = storage.restore(found, gap, length, options.owner, directory_id)?;
        let opened = Opened { contents, written: storage.written, torn };
        Ok((storage, opened))
    }

    /// Checks the owner of the damaged journal `bytes`, if its owner record can still be read.
    fn check_owner_of_damaged(
        &mut self,
        bytes: &[u8],
        owner: (NodeId, &str),
        directory_id: Option<[u8; 8]>,
    ) -> Result<(), StorageError> {
        let Ok((found, _)) = journal::recover_around_damage(bytes) else { return Ok(()) };
        for write in found.writes.iter().filter(|write| is_owner(write)) {
            self.track(write);
        }
        if self.owner().is_some() {
            self.check_owner(owner, directory_id)?;
        }
        Ok(())
    }

    /// Applies the recovered writes and syncs the journal. An entry that a killed process left unsynced is
    /// readable, but the node must not rely on it until it is durable.
    fn restore(
        &mut self,
        found: Recovered,
        gap: Option<Gap>,
        length: usize,
        owner: Option<(NodeId, &str)>,
        directory_id: Option<[u8; 8]>,
    ) -> Result<Contents, StorageError> {
        let mut contents = Contents::default();
        for (position, write) in found.writes.into_iter().enumerate() {
            if gap.as_ref().is_some_and(|gap| gap.before == position) {
                contents.skip_damaged();
            }
            self.track(&write);
            if !is_owner(&write) {
                contents.apply(write);
            }
        }
        self.generation = found.generation;
        self.length = found.length;
        self.written = found.written;

        let recorded_owner = self.owner();
        if let Some(owner) = owner
            && (recorded_owner.is_some() || gap.is_none())
        {
            self.check_owner(owner, directory_id)?;
        }

        let directory_id = directory_id.filter(|directory_id| *directory_id != UNOWNED_DIRECTORY_ID);
        if let Some(gap) = gap {
            // Leave the journal unchanged until the process has written a checkpoint to replace it.
            self.sync_recovered()?;
            self.damage = Some(gap.damage);
            if recorded_owner.is_none() && directory_id.is_some() {
                // The record that names the journal's owner was lost with the damaged entry, so recreate it.
                self.set_owner(owner, directory_id);
            }
            return Ok(contents);
        }

        if found.length < length {
            let cut = self.medium.truncate(found.length as u64);
            self.io("truncate", cut)?;
        }

        let directory_id = match recorded_owner {
            Some(recorded_owner) => recorded_owner.folder,
            None => {
                let directory_id = self.set_owner(owner, directory_id);
                let record: Vec<Write> = self.records.as_writes().filter(is_owner).collect();
                if !record.is_empty() {
                    // Store the owner record in a `Base` entry, so that it does not count as one of the
                    // process's writes.
                    self.append(Tag::Base, &record)?;
                }
                directory_id
            }
        };

        self.sync_recovered()?;
        self.is_unmarked = true;
        self.mark()?;
        self.store_directory_id(directory_id)?;
        Ok(contents)
    }

    /// Syncs the recovered journal and its directory. The previous process may have been killed between
    /// replacing the journal and syncing the directory, in which case a power failure could still restore the
    /// old journal.
    fn sync_recovered(&mut self) -> Result<(), StorageError> {
        let synced = self.medium.sync();
        self.io("sync", synced)?;
        let synced = self.medium.sync_folder();
        self.io("sync the directory of", synced)
    }

    /// Sets the owner record in memory, and returns the directory ID: `directory_id`, or a new one. The
    /// caller must write the record in the journal's next entry.
    fn set_owner(&mut self, owner: Option<(NodeId, &str)>, directory_id: Option<[u8; 8]>) -> [u8; 8] {
        let Some((node, name)) = owner else { return UNOWNED_DIRECTORY_ID };
        let folder = directory_id.unwrap_or_else(|| self.medium.new_number());
        let owner = Owner { folder, node: node.0, name: name.to_string() };
        let value = postcard::to_vec(&owner).expect("an owner is plain data");
        self.records.apply(Write::Record { name: OWNER.into(), value });
        folder
    }

    /// Stores the directory ID, which records that a journal exists. The journal must already be durable.
    fn store_directory_id(&mut self, directory_id: [u8; 8]) -> Result<(), StorageError> {
        let kept = self.medium.kept_number();
        if self.io("read the directory ID of", kept)? != Some(directory_id) {
            let kept = self.medium.keep_number(directory_id);
            self.io("write the directory ID of", kept)?;
        }
        Ok(())
    }

    /// Decodes the journal's owner record, if it has one.
    fn owner(&self) -> Option<Owner> {
        self.records.record(OWNER).and_then(|recorded_owner| postcard::from_bytes(recorded_owner).ok())
    }

    /// Returns the name of the node that wrote the journal, if the journal records it.
    pub(crate) fn owner_name(&self) -> Option<String> {
        self.owner().map(|owner| owner.name)
    }

    /// Fails unless the journal belongs to node `me` and to the directory with ID `directory_id`.
    fn check_owner(
        &self,
        (me, name): (NodeId, &str),
        directory_id: Option<[u8; 8]>,
    ) -> Result<(), StorageError> {
        let directory_id = directory_id.filter(|directory_id| *directory_id != UNOWNED_DIRECTORY_ID);
        let (found, expected) = match self.owner() {
            // A node's ID depends on the other nodes in the peer list.
            Some(owner) if owner.node != me.0 && owner.name == name => {
                (format!("{name} of a cluster with other nodes"), format!("{name} of this cluster"))
            }
            Some(owner) if owner.node != me.0 => (owner.name, name.to_string()),
            Some(Owner { folder, .. }) if directory_id.is_none_or(|directory_id| directory_id == folder) => {
                return Ok(());
            }
            None if directory_id.is_none() => return Ok(()),
            Some(_) => (format!("{name} in another directory"), format!("{name} in this one")),
            None => ("an unidentified node".to_string(), name.to_string()),
        };
        Err(StorageError::Foreign { file: self.medium.name(), found, expected })
    }

    fn damaged(&self, damage: Damage) -> StorageError {
        StorageError::Damaged { file: self.medium.name(), damage }
    }

    /// Returns the damage that was tolerated on opening, until a checkpoint replaces the journal.
    pub fn damage(&self) -> Option<&Damage> {
        self.damage.as_ref()
    }

    /// Updates the in-memory records and sizes for `write`.
    fn track(&mut self, write: &Write) {
        match write {
            Write::Record { .. } => self.records.apply(write.clone()),
            Write::Append { entry } => self.log_bytes += entry.len(),
            Write::Checkpoint { state } => self.log_bytes = state.len(),
        }
    }

    /// Makes `writes` durable with one sync. The commit is atomic: after a failure or a crash, either all of
    /// the writes survive or none do. Pass several writes at once for group commit.
    ///
    /// # Errors
    /// Fails on an I/O error. All later writes then fail too, so the node must stop.
    pub fn commit(&mut self, writes: Vec<Write>) -> Result<(), StorageError> {
        self.commit_unmarked(writes)?;
        self.mark()
    }

    /// Makes `writes` durable with one sync, but leaves it to a later [`FileStorage::mark`] to record on disk
    /// that they are synced. Until then, damage to these writes is indistinguishable from a torn write.
    ///
    /// # Errors
    /// Fails like [`FileStorage::commit`].
    pub fn commit_unmarked(&mut self, writes: Vec<Write>) -> Result<(), StorageError> {
        if self.failed {
            return Err(StorageError::Failed { file: self.medium.name() });
        }
        if writes.is_empty() {
            return Ok(());
        }

        self.written += writes.len() as u64;
        for write in writes.iter() {
            self.track(write);
        }

        let mut compaction_error = None;
        if let Some(last) = writes.iter().rposition(|write| matches!(write, Write::Checkpoint { .. })) {
            if self.damage.is_some() {
                // The repair discards intact entries, which no other node may have.
                let copied = self.medium.keep_damaged_copy();
                self.io("keep a copy of the damaged", copied)?;
            }
            // A checkpoint supersedes the old log, so write a new journal that holds only the current
            // records, the checkpoint and the writes after it.
            match self.replace(writes[last..].iter().map(Cow::Borrowed)) {
                Ok(()) => {
                    self.damage = None;
                    return Ok(());
                }
                // The old journal cannot take the writes instead.
                Err(error) if self.failed || self.damage.is_some() => {
                    self.failed = true;
                    return Err(error);
                }
                Err(error) => compaction_error = Some(error),
            }
        }

        if let Some(damage) = &self.damage {
            return Err(self.damaged(damage.clone()));
        }
        self.append(Tag::Writes, &writes)?;
        let synced = self.medium.sync();
        self.io("sync", synced)?;
        self.is_unmarked = true;

        match self.rewrite.take() {
            Some(rewrite) => self.rewrite = rewrite.followed_by(writes),
            // Free the writes before a compaction needs the memory.
            None => drop(writes),
        }
        match compaction_error {
            Some(error) => self.postpone_compaction(&error),
            None if self.length > self.compact_at && self.rewrite.is_none() => self.compact()?,
            None => {}
        }
        Ok(())
    }

    /// Rewrites the journal if most of it is obsolete. If that fails, the node keeps using the old journal.
    fn compact(&mut self) -> Result<(), StorageError> {
        self.compact_at = self.compact_from.max(COMPACTION_RATIO * (self.log_bytes + self.records.size()));
        if self.length <= self.compact_at {
            return Ok(());
        }
        let bytes = if self.log_bytes == 0 { Ok(None) } else { self.medium.read() };
        let bytes = match self.with_context("read", bytes) {
            Ok(bytes) => bytes.unwrap_or_default(),
            Err(error) => {
                self.postpone_compaction(&error);
                return Ok(());
            }
        };
        let log = log_of(&bytes, self.generation, self.length).map_err(|damage| self.damaged(damage))?;
        match self.replace(log.map(Cow::Owned)) {
            Err(error) if !self.failed => {
                self.postpone_compaction(&error);
                Ok(())
            }
            done => done,
        }
    }

    /// Postpones a failed compaction until the journal has grown by at least 25%.
    fn postpone_compaction(&mut self, error: &StorageError) {
        self.compact_at = self.length + (self.length / 4).max(self.compact_from);
        crate::local::console::warn(format_args!(
            "{error}; keeping the old journal, and retrying the compaction later"
        ));
    }

    /// Returns whether committing `bytes` bytes may compact a large journal, which is too slow to do on the
    /// event loop.
    pub fn may_take_long(&self, bytes: usize) -> bool {
        bytes.max(self.length) > COMPACTED_ENTRY_BYTES && self.length + bytes > self.compact_at
    }

    /// Appends an `S` entry and updates the sync marker, to record that the last entry is synced. Neither is
    /// synced itself. The call is unnecessary if another entry follows, because that implies the same.
    ///
    /// # Errors
    /// Fails like [`FileStorage::commit`].
    pub fn mark(&mut self) -> Result<(), StorageError> {
        if self.failed {
            return Err(StorageError::Failed { file: self.medium.name() });
        }
        if self.is_unmarked {
            self.is_unmarked = false;
            let position = self.length;
            self.append(Tag::Synced, &[])?;
            self.keep_mark(position);
        }
        Ok(())
    }

    /// Writes the sync marker, which records that the journal is synced up to offset `position`. Errors are
    /// ignored, because the previous marker is stale but safe.
    fn keep_mark(&mut self, position: usize) {
        let _ = self.medium.keep_mark(&journal::mark(self.generation, position));
    }

    fn append(&mut self, tag: Tag, writes: &[Write]) -> Result<(), StorageError> {
        let bytes = journal::entry(self.generation, self.length, tag, writes);
        let appended = if tag == Tag::Synced { self.medium.mark(&bytes) } else { self.medium.append(&bytes) };
        self.io("append to", appended)?;
        self.length += bytes.len();
        Ok(())
    }

    /// Atomically replaces the journal with one that holds the records and the checkpoint and entries in
    /// `log`. A crash at any point leaves one of the two journals intact. After an error, the old journal
    /// remains usable unless `self.failed` is set.
    fn replace<'a>(&mut self, log: impl Iterator<Item = Cow<'a, Write>>) -> Result<(), StorageError> {
        self.rewrite = None;
        let is_first_journal = self.length == 0;
        let generation = if is_first_journal { self.generation } else { self.generation + 1 };
        let mut length = 0;
        let log = log.filter(|write| !matches!(**write, Write::Record { .. }));
        let writes = self.records.as_writes().map(Cow::Owned).chain(log);
        let mut pieces = compacted(generation, self.written, writes).inspect(|piece| length += piece.len());
        let written = self.medium.write_next_in_pieces(&mut pieces);
        drop(pieces);
        self.with_context("write a compacted copy of", written)?;
        self.switch_to_next(generation, length)
    }

    /// Syncs the compacted copy, which has this `generation` and `length`, and makes it the journal.
    fn switch_to_next(&mut self, generation: u64, length: usize) -> Result<(), StorageError> {
        // If one of these two steps fails, the old journal is intact and the storage remains usable.
        let synced = self.medium.sync_next();
        self.with_context("sync the compacted copy of", synced)?;
        let replaced = self.medium.replace();
        self.with_context("replace", replaced)?;

        // Until the directory is synced, a power failure could restore the old journal and lose entries
        // appended to the new one. An error here therefore marks the storage as failed.
        let synced = self.medium.sync_folder();
        self.io("sync the directory of", synced)?;

        self.generation = generation;
        self.length = length;
        self.is_unmarked = false;
        self.compact_at = self.compact_from.max(COMPACTION_RATIO * length);
        self.keep_mark(length - journal::SYNC_ENTRY_LEN);
        Ok(())
    }

    /// Adds context to the error of an operation whose failure leaves the journal intact.
    fn with_context<T>(&self, what: &'static str, result: io::Result<T>) -> Result<T, StorageError> {
        result.map_err(|source| StorageError::Io { what, file: self.medium.name(), source })
    }

    /// Adds context to the error of an operation, and marks the storage as failed if there is one.
    fn io<T>(&mut self, what: &'static str, result: io::Result<T>) -> Result<T, StorageError> {
        if result.is_err() {
            self.failed = true;
        }
        self.with_context(what, result)
    }

    /// Returns the underlying medium, so that tests can inspect it.
    pub fn medium(&self) -> &M {
        &self.medium
    }
}

/// The ID of a directory whose journal has no owner.
const UNOWNED_DIRECTORY_ID: [u8; 8] = [0; 8];

fn is_owner(write: &Write) -> bool {
    matches!(write, Write::Record { name, .. } if name == OWNER)
}

/// Encodes a journal that holds exactly `writes`, yielding the header and then one entry at a time.
fn compacted<'a>(
    generation: u64,
    written: u64,
    mut writes: impl Iterator<Item = Cow<'a, Write>>,
) -> impl Iterator<Item = Vec<u8>> {
    let mut length = 0;
    let mut is_over = false;
    iter::from_fn(move || {
        if is_over {
            return None;
        }
        if length == 0 {
            let header = journal::head(generation, written);
            length = header.len();
            return Some(header);
        }

        let mut piece = Vec::new();
        let mut size = 0;
        while size < COMPACTED_ENTRY_BYTES
            && let Some(write) = writes.next()
        {
            size += 1 + write.size();
            piece.push(write);
        }

        // After the last write, an `S` entry ends the journal.
        is_over = piece.is_empty();
        let tag = if is_over { Tag::Synced } else { Tag::Base };
        let bytes = journal::entry_of(generation, length, tag, &piece);
        length += bytes.len();
        Some(bytes)
    })
}

/// Returns the last checkpoint in a journal of `length` bytes, and the writes after it. Entries are decoded
/// one at a time to save memory.
fn log_of(bytes: &[u8], generation: u64, length: usize) -> Result<impl Iterator<Item = Write>, Damage> {
    let mut entries = Entries::of(bytes, generation);
    let mut writes_seen = 0;
    let mut checkpoint_index = 0;
    let mut reason = "the file ends";
    for entry in &mut entries {
        match entry {
            Ok((_, writes)) => {
                let last = writes.iter().rposition(|write| matches!(write, Write::Checkpoint { .. }));
                if let Some(last) = last {
                    checkpoint_index = writes_seen + last;
                }
                writes_seen += writes.len();
            }
            Err(InvalidEntry::Damaged(damage)) => return Err(damage),
            Err(InvalidEntry::Last(why)) => {
                reason = why;
                break;
            }
        }
    }
    if !bytes.is_empty() && entries.at() < length {
        return Err(Damage::End { offset: entries.at(), reason, synced: length as u64 });
    }
    let writes = Entries::of(bytes, generation).map_while(Result::ok).flat_map(|(_, writes)| writes);
    Ok(writes.skip(checkpoint_index))
}
