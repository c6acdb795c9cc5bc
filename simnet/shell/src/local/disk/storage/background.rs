//! Compaction on another thread, while commits continue.
//!
//! The thread writes a new journal that holds a [`BackgroundCheckpoint`]. Meanwhile, commits go to the old
//! journal and are also kept in memory. The thread then locks the storage, appends those commits to the new
//! journal, and replaces the old one. The old journal is complete until that moment, so a compaction that
//! fails or is abandoned loses nothing.

use super::{FileStorage, StorageError, compacted};
use crate::local::console::warn;
use crate::local::disk::disk_space::make_space_for_compaction;
use crate::local::disk::folder::Folder;
use crate::local::disk::journal::{self, Tag};
use crate::local::disk::preallocated_file::PreallocatedFile;
use simnet_core::storage::{BackgroundCheckpoint, Write};
use std::borrow::Cow;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread::{self, JoinHandle};

/// A compaction is abandoned when the commits since its start exceed this many bytes.
const MAX_LATER_BYTES: usize = 256 << 20;
/// A compaction is skipped unless it shortens the journal by at least this many bytes.
const MIN_SAVED_BYTES: usize = 4 << 10;

/// A compaction in progress.
#[derive(Debug)]
pub(super) struct Rewrite {
    /// Shared with the compaction's [`Job`], which can thus tell whether it has been abandoned.
    token: Arc<()>,
    /// The writes that were committed after the checkpoint.
    later: Vec<Write>,
    later_bytes: usize,
}

impl Rewrite {
    /// Adds committed writes. Returns `None` if the compaction must be abandoned.
    pub(super) fn followed_by(mut self, writes: Vec<Write>) -> Option<Self> {
        self.later_bytes += writes.iter().map(Write::size).sum::<usize>();
        self.later.extend(writes);
        if self.later_bytes <= MAX_LATER_BYTES { Some(self) } else { None }
    }
}

/// Storage that the event loop, a commit thread and a compaction thread take turns to use.
#[derive(Debug)]
pub(crate) struct SharedStorage {
    storage: Arc<Mutex<FileStorage<Folder>>>,
    /// The compaction threads that may still run. There can be several, because an abandoned one is not interrupted.
    threads: Mutex<Vec<JoinHandle<()>>>,
}

impl SharedStorage {
    pub fn new(storage: FileStorage<Folder>) -> Self {
        SharedStorage { storage: Arc::new(Mutex::new(storage)), threads: Mutex::default() }
    }

    /// Closes the storage, and returns its compaction threads. The directory may stay locked until they have ended.
    pub fn close(self) -> Vec<JoinHandle<()>> {
        self.threads.into_inner().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until no other thread uses the storage.
    pub fn lock(&self) -> MutexGuard<'_, FileStorage<Folder>> {
        self.storage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the storage, unless another thread is using it.
    pub fn try_lock(&self) -> Option<MutexGuard<'_, FileStorage<Folder>>> {
        self.storage.try_lock().ok()
    }

    /// Returns whether committing `bytes` bytes may have to compact the journal or wait for a compaction.
    pub fn may_take_long(&self, bytes: usize) -> bool {
        self.try_lock().is_none_or(|storage| storage.rewrite.is_some() || storage.may_take_long(bytes))
    }

    /// Commits `writes` like [`FileStorage::commit_unmarked`], and then starts a thread that writes
    /// `checkpoint`. The last [marker](BackgroundCheckpoint::MARKER) in `writes` is its position.
    pub fn commit_unmarked(
        &self,
        writes: Vec<Write>,
        checkpoint: Option<BackgroundCheckpoint>,
    ) -> Result<(), StorageError> {
        let Some(job) = self.commit_and_plan(writes, checkpoint)? else { return Ok(()) };
        match thread::Builder::new().name("compaction".to_string()).spawn(|| job.run()) {
            Ok(thread) => {
                let mut threads = self.threads.lock().unwrap_or_else(PoisonError::into_inner);
                threads.retain(|earlier| !earlier.is_finished());
                threads.push(thread);
            }
            Err(error) => {
                self.lock().rewrite = None;
                warn(format_args!("could not start a thread to compact the journal: {error}"));
            }
        }
        Ok(())
    }

    /// Commits `writes`, and returns the job that writes `checkpoint` unless it is to be skipped.
    fn commit_and_plan(
        &self,
        mut writes: Vec<Write>,
        checkpoint: Option<BackgroundCheckpoint>,
    ) -> Result<Option<Job>, StorageError> {
        let is_marker = |write: &Write| write.target() == BackgroundCheckpoint::MARKER;
        let later = writes.iter().rposition(is_marker).map(|marker| writes[marker + 1..].to_vec());
        writes.retain(|write| !is_marker(write));
        let mut storage = self.lock();
        storage.commit_unmarked(writes)?;

        let (Some(checkpoint), Some(later)) = (checkpoint, later) else { return Ok(None) };
        let is_superseded = later.iter().any(|write| matches!(write, Write::Checkpoint { .. }));
        if is_superseded || !storage.should_compact_to(checkpoint.size() + storage.records.size()) {
            return Ok(None);
        }

        let file = match storage.medium.take_next() {
            Ok(file) => file,
            Err(error) => {
                storage.report(Err(error));
                return Ok(None);
            }
        };
        let job = Job {
            storage: Arc::downgrade(&self.storage),
            token: Arc::default(),
            file,
            generation: storage.generation + 1,
            written: storage.written - later.len() as u64,
            records: storage.records.as_writes().collect(),
            checkpoint,
        };
        storage.rewrite =
            Rewrite { token: job.token.clone(), later: Vec::new(), later_bytes: 0 }.followed_by(later);
        Ok(Some(job))
    }
}

impl FileStorage<Folder> {
    /// Returns whether to start a compaction whose result has about `bytes` bytes. Shrinks the disk
    /// reserve if the compaction needs the space.
    fn should_compact_to(&self, bytes: usize) -> bool {
        let needed = bytes + MIN_SAVED_BYTES;
        self.rewrite.is_none()
            && self.damage.is_none()
            && needed <= self.length
            && make_space_for_compaction(self.medium.path(), needed as u64)
    }

    /// Returns the length of the compacted copy. If it could not be written, postpones the compaction with a
    /// warning.
    fn report(&mut self, written: io::Result<usize>) -> Option<usize> {
        match self.with_context("write a compacted copy of", written) {
            Ok(length) => Some(length),
            Err(error) => {
                self.postpone_compaction(&error);
                None
            }
        }
    }
}

/// The work of a compaction thread.
struct Job {
    /// The storage may be closed while the job runs.
    storage: Weak<Mutex<FileStorage<Folder>>>,
    token: Arc<()>,
    /// The new journal.
    file: PreallocatedFile,
    generation: u64,
    /// The number of writes before the checkpoint.
    written: u64,
    records: Vec<Write>,
    checkpoint: BackgroundCheckpoint,
}

impl Job {
    /// Writes the new journal and switches to it, unless the compaction has been abandoned meanwhile.
    fn run(mut self) {
        let length = self.write_checkpoint();
        let Some(storage) = self.storage.upgrade() else { return };
        let mut storage = storage.lock().unwrap_or_else(PoisonError::into_inner);
        let is_current =
            storage.rewrite.as_ref().is_some_and(|rewrite| Arc::ptr_eq(&rewrite.token, &self.token));
        let rewrite = if is_current { storage.rewrite.take() } else { None };
        let rewrite = match rewrite {
            Some(rewrite) if !storage.failed => rewrite,
            _ => {
                drop(rewrite);
                drop(storage);
                let _ = self.file.truncate(0);
                return;
            }
        };

        let length = length.and_then(|length| self.write_later(length, &rewrite.later));
        if length.is_err() {
            // Free the disk space, which the journal may need.
            let _ = self.file.truncate(0);
        }
        storage.medium.put_next(self.file);

        let Some(length) = storage.report(length) else { return };
        match storage.switch_to_next(self.generation, length) {
            Ok(()) => storage.log_bytes = self.checkpoint.size() + rewrite.later_bytes,
            Err(error) if storage.failed => warn(error),
            Err(error) => storage.postpone_compaction(&error),
        }
    }

    /// Writes and syncs the records and the checkpoint. Returns the length of the file.
    fn write_checkpoint(&mut self) -> io::Result<usize> {
        let checkpoint = Write::Checkpoint { state: self.checkpoint.assemble() };
        let writes = self.records.drain(..).chain([checkpoint]).map(Cow::Owned);
        let mut length = 0;
        self.file.fill(
            &mut compacted(self.generation, self.written, writes).inspect(|piece| length += piece.len()),
        )?;
        self.file.sync()?;
        Ok(length)
    }

    /// Appends `later` to the file, which has `length` bytes. Returns the new length.
    fn write_later(&mut self, mut length: usize, later: &[Write]) -> io::Result<usize> {
        if !later.is_empty() {
            for (tag, writes) in [(Tag::Writes, later), (Tag::Synced, &[])] {
                let entry = journal::entry(self.generation, length, tag, writes);
                self.file.append(&entry);
                length += entry.len();
            }
        }
        self.file.write()?;
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::{Deserialize, Serialize};
    use simnet_core::context::{Context, Effect};
    use simnet_core::random::{Purpose, Random};
    use simnet_core::storage::Contents;
    use simnet_core::{Message, NodeId, Process, Time};
    use std::path::Path;

    /// A process that exists only to provide a `Context`.
    #[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
    struct Idle;

    impl Message for Idle {
        fn name(&self) -> &'static str {
            "Idle"
        }
    }

    impl Process for Idle {
        type Message = Idle;
        type Timer = ();
        type Output = ();

        fn receive(&mut self, _: NodeId, _: Idle, _: &mut Context<'_, Self>) {}
    }

    fn append(byte: u8) -> Write {
        Write::Append { entry: vec![byte; 10_000] }
    }

    /// The checkpoint that [`begin`] requests.
    fn checkpoint() -> Write {
        Write::Checkpoint { state: postcard::to_vec(&(7_u8, "state", 8_u8)).unwrap() }
    }

    /// Commits entries 1 and 2, with a background checkpoint between them whose job has not run yet.
    fn begin(directory: &Path) -> (SharedStorage, Job) {
        let mut contents = Contents::default();
        let mut effects = Vec::new();
        contents.enable_background_checkpoints();
        let mut random = Random::new(0, Purpose::Workload);
        let mut ctx = Context::<Idle>::new(NodeId(0), Time::ZERO, &mut random, &mut contents, &mut effects);
        ctx.storage().release();
        ctx.storage().checkpoint_in_background(&7_u8, Arc::new(b"state"), &8_u8);
        let Some(Effect::Write(marker)) = effects.pop() else { panic!("expected the marker") };
        let storage = SharedStorage::new(FileStorage::open(Folder::take(directory).unwrap()).unwrap().0);
        let job = storage
            .commit_and_plan(vec![append(1), *marker, append(2)], contents.take_background_checkpoint());
        (storage, job.unwrap().expect("the checkpoint is smaller than the journal"))
    }

    /// Closes the storage, and returns its contents and its count of writes after reopening it.
    fn reopen(storage: SharedStorage, directory: &Path) -> (Vec<Write>, u64) {
        drop(storage);
        let (_, opened) = FileStorage::open(Folder::take(directory).unwrap()).unwrap();
        (opened.contents.as_writes().collect(), opened.written)
    }

    #[test]
    fn commits_during_and_after_a_compaction_follow_its_checkpoint() {
        let directory = tempfile::tempdir().unwrap();
        let (storage, job) = begin(directory.path());
        storage.commit_unmarked(vec![append(3)], None).unwrap();
        job.run();
        storage.commit_unmarked(vec![append(4)], None).unwrap();
        assert!(
            reopen(storage, directory.path()) == (vec![checkpoint(), append(2), append(3), append(4)], 4)
        );
    }

    #[test]
    fn unfinished_compaction_leaves_the_whole_log() {
        let directory = tempfile::tempdir().unwrap();
        let (storage, mut job) = begin(directory.path());
        job.write_checkpoint().unwrap();
        storage.commit_unmarked(vec![append(3)], None).unwrap();
        assert!(reopen(storage, directory.path()) == (vec![append(1), append(2), append(3)], 3));
    }

    #[test]
    fn ordinary_checkpoint_supersedes_a_compaction_in_progress() {
        let directory = tempfile::tempdir().unwrap();
        let (storage, job) = begin(directory.path());
        let newer = Write::Checkpoint { state: b"newer".to_vec() };
        storage.commit_unmarked(vec![newer.clone(), append(3)], None).unwrap();
        job.run();
        assert!(reopen(storage, directory.path()) == (vec![newer, append(3)], 4));
    }
}
