//! Storage that survives its process: a [`journal`] on a [`Medium`].
//!
//! It keeps one rule: once [`FileStorage::commit`] has returned, its writes survive any crash. The writes of a failed commit survive as a whole, or
//! not at all.

use super::journal::{self, Bad, Damage, Entries, Gap, OWNER, Owner, Recovered, Tag};
use super::medium::Medium;
use simnet_core::NodeId;
use simnet_core::storage::{Contents, Write};
use std::borrow::Cow;
use std::io;
use std::iter;

/// Why storage cannot be used. Each message names the file.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The file system refuses.
    #[error("could not {what} {file}: {source}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The journal.
        file: String,
        /// The error of the file system. The message has it, so it is not told as the reason once more.
        r#source: io::Error,
    },
    /// Synced data has changed, or is gone.
    #[error(
        "{file} is damaged {damage}. A node that forgets what it has promised breaks the promise, so it does not start. {ADVICE}"
    )]
    Damaged {
        /// The journal.
        file: String,
        /// Where and how.
        damage: Damage,
    },
    /// A write has failed before.
    #[error(
        "an earlier write to {file} failed: what is on the disk is not known until the node starts again"
    )]
    Failed {
        /// The journal.
        file: String,
    },
    /// The folder has had a journal, and has none.
    #[error(
        "{file} is missing, though the folder has had one. A node that forgets what it has promised breaks the promise, so it does not start. {ADVICE}"
    )]
    Missing {
        /// The journal.
        file: String,
    },
    /// The journal is that of another node, or of another folder.
    #[error("{file} is the journal of {found}, expected that of {expected}. {ADVICE}")]
    Foreign {
        /// The journal.
        file: String,
        /// The node that wrote it.
        found: String,
        /// This node.
        expected: String,
    },
}

/// The way on without the journal.
const ADVICE: &str = "Bring the node's own files back. If they are lost, empty the folder: a node of a group gets its data from the others; \
    a server that is alone begins anew, or with a copy of the whole folder";

/// The contents of storage when it was opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opened {
    /// The contents for the process.
    pub contents: Contents,
    /// How many writes they include.
    pub written: u64,
    /// How many bytes of a write that was never synced were discarded.
    pub torn: usize,
}

/// A journal is compacted when its bytes are more than this, and more than [`GROWTH`] times those that still count.
const COMPACT_FROM: usize = 64 << 10;
const GROWTH: usize = 4;
/// About how many bytes go into one entry of a compacted journal.
const PIECE: usize = 1 << 20;

/// How a journal is opened.
struct Opening<'a> {
    compact_from: usize,
    /// Whether one entry may be damaged.
    repairs: bool,
    owner: Option<(NodeId, &'a str)>,
}

/// The storage of one node, on a medium.
#[derive(Debug)]
pub struct FileStorage<M> {
    medium: M,
    /// The records. Checkpoint and log may be large: they stand in the journal alone.
    records: Contents,
    /// How many bytes checkpoint and log have.
    large: usize,
    generation: u64,
    /// The journal's bytes.
    length: usize,
    written: u64,
    compact_from: usize,
    compact_at: usize,
    /// The damaged entry, until a checkpoint replaces the journal.
    damage: Option<Damage>,
    /// Whether the last entry is synced, and nothing behind it says so yet.
    is_unmarked: bool,
    failed: bool,
}

impl<M: Medium> FileStorage<M> {
    /// Opens the journal on `medium`, or begins one, and returns its contents.
    ///
    /// # Errors
    /// When the medium refuses, or synced data is damaged or missing.
    pub fn open(medium: M) -> Result<(Self, Opened), StorageError> {
        Self::open_compacting(medium, COMPACT_FROM)
    }

    /// Opens the journal also when one entry of the process' log is damaged, for a process that [repairs its log](simnet_core::Process::REPAIRS_LOG).
    ///
    /// # Errors
    /// As [`FileStorage::open`], when more is damaged.
    pub fn open_around_damage(medium: M) -> Result<(Self, Opened), StorageError> {
        Self::begin(medium, Opening { compact_from: COMPACT_FROM, repairs: true, owner: None })
    }

    /// Opens the journal of the node `me` with this name; a journal without an owner becomes its own. `repairs` as for
    /// [`FileStorage::open_around_damage`].
    ///
    /// # Errors
    /// As [`FileStorage::open`], and when the journal is that of another node or of another folder.
    pub fn open_for(
        medium: M,
        me: NodeId,
        name: &str,
        repairs: bool,
    ) -> Result<(Self, Opened), StorageError> {
        Self::begin(medium, Opening { compact_from: COMPACT_FROM, repairs, owner: Some((me, name)) })
    }

    /// Opens the journal, which is compacted from so many bytes on.
    ///
    /// # Errors
    /// As [`FileStorage::open`].
    pub fn open_compacting(medium: M, compact_from: usize) -> Result<(Self, Opened), StorageError> {
        Self::begin(medium, Opening { compact_from, repairs: false, owner: None })
    }

    fn begin(medium: M, opening: Opening<'_>) -> Result<(Self, Opened), StorageError> {
        let compact_from = opening.compact_from;
        let mut storage = FileStorage {
            medium,
            records: Contents::default(),
            large: 0,
            generation: 0,
            length: 0,
            written: 0,
            compact_from,
            compact_at: compact_from,
            damage: None,
            is_unmarked: false,
            failed: false,
        };
        let found = storage.medium.read();
        let found = storage.io("read", found)?;
        let (mark, number) = (storage.medium.kept_mark(), storage.medium.kept_number());
        let (mark, number) =
            (storage.io("read the mark of", mark)?, storage.io("read the number of", number)?);
        let Some(bytes) = found else {
            if number.is_some() || !mark.is_empty() {
                return Err(StorageError::Missing { file: storage.medium.name() });
            }
            let number = storage.own(opening.owner, None);
            storage.replace([].into_iter()).inspect_err(|_| storage.failed = true)?;
            storage.remember(number)?;
            return Ok((storage, Opened::default()));
        };
        let (found, gap) = match journal::recover_marked(&bytes, &mark) {
            Ok((_, Some(gap))) if !opening.repairs => return Err(storage.damaged(gap.damage)),
            Ok(found) => found,
            Err(damage) => {
                // The mark may be that of another journal, which this one has replaced.
                let is_marked = matches!(damage, Damage::End { .. } | Damage::Older { .. });
                if let Some(owner) = opening.owner.filter(|_| is_marked)
                    && let Ok((found, _)) = journal::recover_around_damage(&bytes)
                {
                    found.writes.iter().filter(|write| is_owner(write)).for_each(|write| storage.note(write));
                    if storage.owner().is_some() {
                        storage.check_owner(owner, number)?;
                    }
                }
                return Err(storage.damaged(damage));
            }
        };
        let length = bytes.len();
        drop(bytes);
        let torn = found.torn;
        let contents = storage.take_up(found, gap, length, opening.owner, number)?;
        let opened = Opened { contents, written: storage.written, torn };
        Ok((storage, opened))
    }

    /// Reads the journal and makes it durable: an entry that a killed process left unsynced may be read, but the node must not rely on it before it
    /// is durable.
    fn take_up(
        &mut self,
        found: Recovered,
        gap: Option<Gap>,
        length: usize,
        owner: Option<(NodeId, &str)>,
        number: Option<[u8; 8]>,
    ) -> Result<Contents, StorageError> {
        let mut contents = Contents::default();
        for (place, write) in found.writes.into_iter().enumerate() {
            if gap.as_ref().is_some_and(|gap| gap.before == place) {
                contents.skip_damaged();
            }
            self.note(&write);
            if !is_owner(&write) {
                contents.apply(write);
            }
        }
        (self.generation, self.length, self.written) = (found.generation, found.length, found.written);
        let wrote = self.owner();
        if let Some(owner) = owner
            && (wrote.is_some() || gap.is_none())
        {
            self.check_owner(owner, number)?;
        }
        let number = number.filter(|number| *number != UNOWNED);
        if let Some(gap) = gap {
            // The journal stays as it is until the process has written what replaces it.
            self.sync_found()?;
            self.damage = Some(gap.damage);
            if wrote.is_none() && number.is_some() {
                // The damaged entry had the owner.
                self.own(owner, number);
            }
            return Ok(contents);
        }
        if found.length < length {
            let cut = self.medium.truncate(found.length as u64);
            self.io("cut off the end of", cut)?;
        }
        let number = match wrote {
            Some(wrote) => wrote.folder,
            None => {
                let number = self.own(owner, number);
                let record: Vec<Write> = self.records.as_writes().filter(is_owner).collect();
                if !record.is_empty() {
                    // In a piece of the contents, it does not count as a write of the process.
                    self.append(Tag::Base, &record)?;
                }
                number
            }
        };
        self.sync_found()?;
        self.is_unmarked = true;
        self.mark()?;
        self.remember(number)?;
        Ok(contents)
    }

    /// Makes the journal that was found durable, and its name: a process may have been killed after it had replaced the journal, and before it had
    /// synced the folder. Then a power failure could still bring the old one back.
    fn sync_found(&mut self) -> Result<(), StorageError> {
        let synced = self.medium.sync();
        self.io("sync", synced)?;
        let synced = self.medium.sync_folder();
        self.io("sync the folder of", synced)
    }

    /// Makes `owner` that of the journal, in the folder with this number or a new one, which it returns. The journal's next entry has to say so.
    fn own(&mut self, owner: Option<(NodeId, &str)>, number: Option<[u8; 8]>) -> [u8; 8] {
        let Some((node, name)) = owner else { return UNOWNED };
        let folder = number.unwrap_or_else(|| self.medium.new_number());
        let owner = Owner { folder, node: node.0, name: name.to_string() };
        let value = postcard::to_allocvec(&owner).expect("an owner is plain data");
        self.records.apply(Write::Record { name: OWNER.into(), value });
        folder
    }

    /// Remembers beside the journal, which has to be durable, that it is there.
    fn remember(&mut self, number: [u8; 8]) -> Result<(), StorageError> {
        let kept = self.medium.kept_number();
        if self.io("read the number of", kept)? != Some(number) {
            let kept = self.medium.keep_number(number);
            self.io("keep the number of", kept)?;
        }
        Ok(())
    }

    /// The node that wrote the journal, as its record says.
    fn owner(&self) -> Option<Owner> {
        self.records.record(OWNER).and_then(|wrote| postcard::from_bytes(wrote).ok())
    }

    /// Refuses the journal when it is not that of this node in the folder of this number.
    fn check_owner(&self, (me, name): (NodeId, &str), number: Option<[u8; 8]>) -> Result<(), StorageError> {
        let number = number.filter(|number| *number != UNOWNED);
        let (found, expected) = match self.owner() {
            Some(wrote) if wrote.node != me.0 => (wrote.name, name.to_string()),
            Some(Owner { folder, .. }) if number.is_none_or(|number| number == folder) => return Ok(()),
            None if number.is_none() => return Ok(()),
            Some(_) => (format!("{name} in another folder"), format!("{name} in this one")),
            None => ("a node that it does not name".to_string(), name.to_string()),
        };
        Err(StorageError::Foreign { file: self.medium.name(), found, expected })
    }

    fn damaged(&self, damage: Damage) -> StorageError {
        StorageError::Damaged { file: self.medium.name(), damage }
    }

    /// The damage without which the storage was opened, until a checkpoint has replaced the journal.
    pub fn damage(&self) -> Option<&Damage> {
        self.damage.as_ref()
    }

    /// Updates the records and sizes kept beside the journal.
    fn note(&mut self, write: &Write) {
        match write {
            Write::Record { .. } => self.records.apply(write.clone()),
            Write::Append { entry } => self.large += entry.len(),
            Write::Checkpoint { state } => self.large = state.len(),
        }
    }

    /// Makes `writes` durable, all of them or, when it fails or the node crashes, all or none. Syncs are grouped by giving it several at once.
    ///
    /// # Errors
    /// When the medium refuses. Nothing can be written from then on: the node has to stop.
    pub fn commit(&mut self, writes: Vec<Write>) -> Result<(), StorageError> {
        self.commit_unmarked(writes)?;
        self.mark()
    }

    /// [`FileStorage::commit`] without the mark behind the writes that says so: [`FileStorage::mark`] adds it when there is time. Until then, damage
    /// to these writes looks like a write that was never synced.
    ///
    /// # Errors
    /// As `commit`.
    pub fn commit_unmarked(&mut self, writes: Vec<Write>) -> Result<(), StorageError> {
        if self.failed {
            return Err(StorageError::Failed { file: self.medium.name() });
        }
        if writes.is_empty() {
            return Ok(());
        }
        self.written += writes.len() as u64;
        writes.iter().for_each(|write| self.note(write));
        let mut unreplaced = None;
        if let Some(last) = writes.iter().rposition(|write| matches!(write, Write::Checkpoint { .. })) {
            // The new journal needs only the records of the old one.
            match self.replace(writes[last..].iter().map(Cow::Borrowed)) {
                Ok(()) => {
                    self.damage = None;
                    return Ok(());
                }
                Err(error) if self.failed || self.damage.is_some() => {
                    self.failed = true;
                    return Err(error);
                }
                Err(error) => unreplaced = Some(error),
            }
        }
        if let Some(damage) = &self.damage {
            return Err(self.damaged(damage.clone()));
        }
        self.append(Tag::Writes, &writes)?;
        let synced = self.medium.sync();
        self.io("sync", synced)?;
        self.is_unmarked = true;
        match unreplaced {
            Some(error) => self.put_off(&error),
            None if self.length > self.compact_at => self.compact()?,
            None => {}
        }
        Ok(())
    }

    /// Rewrites the journal, if most of it is obsolete. When that fails, the node goes on with the old one.
    fn compact(&mut self) -> Result<(), StorageError> {
        self.compact_at = self.compact_from.max(GROWTH * (self.large + self.records.size()));
        if self.length <= self.compact_at {
            return Ok(());
        }
        let bytes = if self.large == 0 { Ok(None) } else { self.medium.read() };
        let bytes = match self.attempt("read", bytes) {
            Ok(bytes) => bytes.unwrap_or_default(),
            Err(error) => {
                self.put_off(&error);
                return Ok(());
            }
        };
        let log = log_of(&bytes, self.generation, self.length).map_err(|damage| self.damaged(damage))?;
        match self.replace(log.map(Cow::Owned)) {
            Err(error) if !self.failed => {
                self.put_off(&error);
                Ok(())
            }
            done => done,
        }
    }

    /// Goes on with a journal that could not be replaced, until it has grown by a quarter.
    fn put_off(&mut self, error: &StorageError) {
        self.compact_at = self.length + (self.length / 4).max(self.compact_from);
        simnet_core::text::warn(format_args!(
            "{error}; the node goes on with the old one, and tries again later"
        ));
    }

    /// Whether a commit of so many bytes may rewrite a large journal, which takes long: a node should not wait for it.
    pub fn may_take_long(&self, bytes: usize) -> bool {
        bytes.max(self.length) > PIECE && self.length + bytes > self.compact_at
    }

    /// Adds the mark that says that the last entry is synced. The mark itself is not; and where an entry follows, that entry says it as well.
    ///
    /// # Errors
    /// As [`FileStorage::commit`].
    pub fn mark(&mut self) -> Result<(), StorageError> {
        if self.failed {
            return Err(StorageError::Failed { file: self.medium.name() });
        }
        if std::mem::take(&mut self.is_unmarked) {
            let place = self.length;
            self.append(Tag::Synced, &[])?;
            self.keep_mark(place);
        }
        Ok(())
    }

    /// Keeps the mark of the last `S`, at `place`. An older one, which stays when this fails, says less, and nothing wrong.
    fn keep_mark(&mut self, place: usize) {
        let _ = self.medium.keep_mark(&journal::mark(self.generation, place));
    }

    fn append(&mut self, tag: Tag, writes: &[Write]) -> Result<(), StorageError> {
        let bytes = journal::entry(self.generation, self.length, tag, writes);
        let appended = if tag == Tag::Synced { self.medium.mark(&bytes) } else { self.medium.append(&bytes) };
        self.io("append to", appended)?;
        self.length += bytes.len();
        Ok(())
    }

    /// Replaces the journal by a new one with the records, and with this checkpoint and log. The old one stays whole until then: a crash at any point
    /// leaves one of the two, and so does a failure, unless it says that the storage has failed.
    fn replace<'a>(&mut self, log: impl Iterator<Item = Cow<'a, Write>>) -> Result<(), StorageError> {
        let (generation, mut length) = (self.generation + u64::from(self.length > 0), 0);
        let log = log.filter(|write| !matches!(**write, Write::Record { .. }));
        let writes = self.records.as_writes().map(Cow::Owned).chain(log);
        let mut pieces = compacted(generation, self.written, writes).inspect(|piece| length += piece.len());
        let written = self.medium.write_next_in_pieces(&mut pieces);
        drop(pieces);
        self.attempt("write the successor of", written)?;
        let synced = self.medium.sync_next();
        self.attempt("sync the successor of", synced)?;
        let replaced = self.medium.replace();
        self.attempt("replace", replaced)?;
        // Before this, a power failure could bring the old journal back, without the entries appended to the new one.
        let synced = self.medium.sync_folder();
        self.io("sync the folder of", synced)?;
        (self.generation, self.length) = (generation, length);
        self.is_unmarked = false;
        self.compact_at = self.compact_from.max(GROWTH * length);
        self.keep_mark(length - journal::MARK);
        Ok(())
    }

    /// For an operation whose failure leaves the journal as it is.
    fn attempt<T>(&self, what: &'static str, result: io::Result<T>) -> Result<T, StorageError> {
        result.map_err(|source| StorageError::Io { what, file: self.medium.name(), source })
    }

    fn io<T>(&mut self, what: &'static str, result: io::Result<T>) -> Result<T, StorageError> {
        self.failed |= result.is_err();
        self.attempt(what, result)
    }

    /// The medium.
    pub fn medium(&self) -> &M {
        &self.medium
    }
}

/// The number of a folder whose journal has no owner.
const UNOWNED: [u8; 8] = [0; 8];

fn is_owner(write: &Write) -> bool {
    matches!(write, Write::Record { name, .. } if name == OWNER)
}

/// A journal with exactly these writes, in pieces.
fn compacted<'a>(
    generation: u64,
    written: u64,
    mut writes: impl Iterator<Item = Cow<'a, Write>>,
) -> impl Iterator<Item = Vec<u8>> {
    let (mut length, mut is_over) = (0, false);
    iter::from_fn(move || {
        if is_over {
            return None;
        }
        let mut bytes = journal::head(generation, written);
        if length > 0 {
            let (mut piece, mut size) = (Vec::new(), 0);
            while size < PIECE
                && let Some(write) = writes.next()
            {
                size += 1 + write.size();
                piece.push(write);
            }
            is_over = piece.is_empty();
            let tag = if is_over { Tag::Synced } else { Tag::Base };
            bytes = journal::entry_of(generation, length, tag, &piece);
        }
        length += bytes.len();
        Some(bytes)
    })
}

/// The last checkpoint of a journal of `length` bytes, and the log behind it. Only one entry at a time is in memory twice.
fn log_of(bytes: &[u8], generation: u64, length: usize) -> Result<impl Iterator<Item = Write>, Damage> {
    let (mut entries, mut count, mut from) = (Entries::of(bytes, generation), 0, 0);
    let mut reason = "it ends there";
    for entry in &mut entries {
        match entry {
            Ok((_, writes)) => {
                let last = writes.iter().rposition(|write| matches!(write, Write::Checkpoint { .. }));
                from = last.map_or(from, |last| count + last);
                count += writes.len();
            }
            Err(Bad::Damaged(damage)) => return Err(damage),
            Err(Bad::Last(why)) => {
                reason = why;
                break;
            }
        }
    }
    if !bytes.is_empty() && entries.at() < length {
        return Err(Damage::End { offset: entries.at(), reason, synced: length as u64 });
    }
    let writes = Entries::of(bytes, generation).map_while(Result::ok).flat_map(|(_, writes)| writes);
    Ok(writes.skip(from))
}
