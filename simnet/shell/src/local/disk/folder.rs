//! A [`Medium`] on the file system: one node's data directory, locked against other processes.

use super::disk_space;
use super::medium::Medium;
use super::preallocated_file::{PreallocatedFile, read_all, write_at};
use crate::local::console::warn;
use simnet_core::checksum::crc32c;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::{Path, PathBuf};

/// The data directory of one node.
///
/// | file | contents |
/// |---|---|
/// | `journal` | all data |
/// | `journal.mark` | the journal's [sync marker](super::journal::mark) |
/// | `lock` | locked by the owning process; holds the directory ID and its checksum once a journal exists |
/// | `journal.next` | the output file of the next compaction; exists while the directory is open |
/// | `journal.damaged`, `journal.damaged.2`, … | the journal as it was before each repair; a node never reads, replaces or deletes these |
/// | `cluster.json` | the [cluster](crate::local::cluster) of a manually started node |
/// | `starts.json` | the histories of this directory and of the peers' ones, which reveal an old copy |
/// | `contradicted` | why the node has stopped to keep its committed entries, if it has |
/// | `reserve` | [disk space](super::disk_space) for the journal when the disk is full; optional |
///
/// The sync marker is in a separate file so that it can reveal a journal that was truncated or replaced by an
/// older copy. It does not need to be synced.
///
/// Once open, the directory needs no further file descriptors, so clients may use up the process's limit. For
/// this reason, a replaced journal is reused as the output file of the next compaction.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// A handle to the directory itself, used to sync renames.
    directory: File,
    journal: Option<PreallocatedFile>,
    next: Option<PreallocatedFile>,
    /// The journal that the last compaction replaced. It is named `journal.old` until the new one is durable.
    old: Option<PreallocatedFile>,
    mark: File,
    /// Locked until this value is dropped. The OS also releases the lock if the process is killed.
    lock: File,
}

pub(crate) const JOURNAL: &str = "journal";
pub(crate) const MARK: &str = "journal.mark";
pub(crate) const LOCK: &str = "lock";
pub(crate) const NEXT: &str = "journal.next";
const DAMAGED: &str = "journal.damaged";
const OLD: &str = "journal.old";

impl Drop for Folder {
    /// Trims the preallocated space, so that a clean shutdown leaves only the written bytes.
    fn drop(&mut self) {
        if let Some(journal) = &mut self.journal {
            let _ = journal.close();
        }
        let _ = fs::remove_file(self.path.join(NEXT));
        // Closing the file is not enough. A child process that another thread is starting has a copy of the
        // descriptor until it executes its program, and that copy would keep the lock.
        let _ = self.lock.unlock();
    }
}

impl Folder {
    /// Opens and locks the directory at `path`, creating it if necessary.
    ///
    /// # Errors
    /// Fails if another process holds the lock, or on an I/O error.
    pub fn take(path: &Path) -> io::Result<Self> {
        let shown = path.display();
        let with_context = |what: &str, error: io::Error| directory_error(path, what, &error);
        create_data_directory(path)?;

        let open = |name| {
            OpenOptions::new().create(true).truncate(false).read(true).write(true).open(path.join(name))
        };
        let lock = open(LOCK).map_err(|error| with_context("lock", error))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => io::Error::new(
                io::ErrorKind::WouldBlock,
                format!("the data directory {shown} is locked by another process; next: stop that process, or use another directory"),
            ),
            TryLockError::Error(error) => with_context("lock", error),
        })?;

        let mark = open(MARK).map_err(|error| with_context("write to", error))?;
        let directory = File::open(path).map_err(|error| with_context("read", error))?;
        let mut folder =
            Folder { path: path.to_owned(), directory, journal: None, next: None, old: None, mark, lock };
        // If the previous process was killed, `journal.old` may still be a hard link to the journal.
        remove(&folder.path.join(OLD)).map_err(|error| with_context("write to", error))?;
        folder.next = Some(folder.open_next().map_err(|error| with_context("write to", error))?);
        Ok(folder)
    }

    fn open_next(&self) -> io::Result<PreallocatedFile> {
        let path = self.path.join(NEXT);
        remove(&path)?;
        let file = OpenOptions::new().create_new(true).read(true).write(true).open(&path)?;
        PreallocatedFile::open(file)
    }

    /// Returns the path of the directory.
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Takes the output file of the next compaction, so that the caller can fill it.
    pub(super) fn take_next(&mut self) -> io::Result<PreallocatedFile> {
        match self.next.take() {
            Some(file) => Ok(file),
            None => self.open_next(),
        }
    }

    /// Returns the file from [`Folder::take_next`].
    pub(super) fn put_next(&mut self, next: PreallocatedFile) {
        self.next = Some(next);
    }

    /// Returns the first name for a copy of a damaged journal that no file has.
    fn unused_copy_path(&self) -> io::Result<PathBuf> {
        let mut path = self.path.join(DAMAGED);
        let mut number = 1_u64;
        while path.try_exists()? {
            number += 1;
            path.set_file_name(format!("{DAMAGED}.{number}"));
        }
        Ok(path)
    }

    /// Copies the journal to `copy`. The file gets that name only once it is whole and durable.
    fn copy_journal(&mut self, copy: &Path) -> io::Result<()> {
        if !disk_space::fits_copy_of_journal(&self.path) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let bytes = self.journal()?.read()?;
        self.write_next_in_pieces(&mut [bytes].into_iter())?;
        self.sync_next()?;

        self.next = None;
        fs::rename(self.path.join(NEXT), copy)?;
        self.sync_folder()
    }

    fn journal(&mut self) -> io::Result<&mut PreallocatedFile> {
        self.journal
            .as_mut()
            .ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "there is no journal yet"))
    }
}

/// Returns the number of the copy of a damaged journal that has the file name `name`, or `None` for any other file.
pub(crate) fn copy_number(name: &str) -> Option<u64> {
    match name.strip_prefix(DAMAGED)? {
        "" => Some(1),
        suffix => suffix.strip_prefix('.')?.parse().ok(),
    }
}

/// Creates the data directory `path` durably, unless it exists.
///
/// # Errors
/// Fails with a message for the operator.
pub fn create_data_directory(path: &Path) -> io::Result<()> {
    create_dir_durably(path).map_err(|error| directory_error(path, "create", &error))
}

/// Describes the `error` of the action `what` on the data directory `path`.
fn directory_error(path: &Path, what: &str, error: &io::Error) -> io::Error {
    let advice = match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => {
            "; next: choose a directory that you can write to, as with --data DIR"
        }
        _ => "",
    };
    let shown = path.display();
    io::Error::new(error.kind(), format!("could not {what} the data directory {shown}: {error}{advice}"))
}

/// Creates a directory and its parents durably. If a power failure removed one, the next start would look
/// like a first start.
pub(crate) fn create_dir_durably(path: &Path) -> io::Result<()> {
    let is_new = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
    let new = path.ancestors().take_while(is_new).count();
    fs::create_dir_all(path)?;
    for parent in path.ancestors().skip(1).take(new) {
        File::open(if parent.as_os_str().is_empty() { Path::new(".") } else { parent })?.sync_all()?;
    }
    Ok(())
}

impl Medium for Folder {
    fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        if let Some(journal) = &self.journal {
            return journal.read().map(Some);
        }
        let file = match OpenOptions::new().read(true).write(true).open(self.path.join(JOURNAL)) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let journal = self.journal.insert(PreallocatedFile::open(file)?);
        journal.read().map(Some)
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.journal()?.append(bytes);
        Ok(())
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.journal()?.truncate(length)
    }

    fn sync(&mut self) -> io::Result<()> {
        // Unlike a failed sync, a failed write can safely be repeated.
        while let Err(error) = self.journal()?.write() {
            if !disk_space::free_some_reserve(&self.path, &error) {
                return Err(error);
            }
        }
        self.journal()?.sync()
    }

    fn write_next(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_next_in_pieces(&mut [bytes.to_vec()].into_iter())
    }

    fn write_next_in_pieces(&mut self, pieces: &mut dyn Iterator<Item = Vec<u8>>) -> io::Result<()> {
        let mut next = self.take_next()?;
        let filled = next.fill(pieces);
        if filled.is_err() {
            // Free the disk space, which the journal may need.
            next.truncate(0)?;
        }
        self.next = Some(next);
        filled
    }

    fn sync_next(&mut self) -> io::Result<()> {
        let next = self.next.as_mut().ok_or(io::ErrorKind::NotFound)?;
        let synced = next.sync();
        if synced.is_err() {
            let _ = next.truncate(0);
        }
        synced
    }

    fn replace(&mut self) -> io::Result<()> {
        let journal = self.path.join(JOURNAL);
        let next = self.path.join(NEXT);
        let old = self.path.join(OLD);
        let _ = remove(&old);
        // A hard link keeps the old file for reuse. On file systems without hard links, the next compaction
        // opens a new file.
        let is_kept = self.journal.is_some() && fs::hard_link(&journal, &old).is_ok();
        fs::rename(next, journal)?;
        let replaced = std::mem::replace(&mut self.journal, self.next.take());
        self.old = if is_kept { replaced } else { None };
        Ok(())
    }

    fn sync_folder(&mut self) -> io::Result<()> {
        self.directory.sync_all()?;
        // The rename is durable, so the old journal is no longer needed, even after a power failure.
        if let Some(mut old) = self.old.take()
            && fs::rename(self.path.join(OLD), self.path.join(NEXT)).is_ok()
        {
            let is_emptied = old.truncate(0).is_ok();
            self.next = if is_emptied { Some(old) } else { None };
        } else if self.next.is_none() {
            // No replaced journal can be reused, as at startup or after creating the first journal. Open the output
            // file for the next compaction.
            self.next = self.open_next().ok();
        }
        Ok(())
    }

    fn keep_mark(&mut self, mark: &[u8]) -> io::Result<()> {
        write_at(&self.mark, 0, mark)
    }

    fn kept_mark(&mut self) -> io::Result<Vec<u8>> {
        read_all(&self.mark)
    }

    fn keep_number(&mut self, number: [u8; 8]) -> io::Result<()> {
        write_at(&self.lock, 0, &[&number[..], &crc32c(&[&number]).to_le_bytes()].concat())?;
        self.lock.sync_all()
    }

    fn kept_number(&mut self) -> io::Result<Option<[u8; 8]>> {
        let kept = read_all(&self.lock)?;
        if kept.is_empty() {
            return Ok(None);
        }
        if let Some((id, checksum)) = kept.split_first_chunk::<8>()
            && *checksum == crc32c(&[&id[..]]).to_le_bytes()
        {
            return Ok(Some(*id));
        }
        // An ID with a bad checksum was torn by a power failure. It still proves that a journal existed,
        // because the journal is created first, so return the all-zero ID instead of `None`.
        Ok(Some([0; 8]))
    }

    fn keep_damaged_copy(&mut self) -> io::Result<()> {
        let copy = self.unused_copy_path()?;
        let shown = copy.display();
        match self.copy_journal(&copy) {
            Ok(()) => warn(format_args!(
                "kept a copy of the damaged journal in {shown}; next: delete it once the cluster has all of its data"
            )),
            // The journal may have the only copy of some entries, which the repair would discard.
            Err(error) if disk_space::is_lack_of_space(&error) => {
                return Err(io::Error::other(format!(
                    "the journal is damaged, and the disk has too little space to keep it as {shown} before the repair; next: free twice the journal's size plus 1 MiB, or move the directory to another disk and start on an empty one"
                )));
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    #[allow(clippy::disallowed_methods, reason = "directory IDs must be unique")]
    fn new_number(&mut self) -> [u8; 8] {
        RandomState::new().hash_one(&self.path).to_le_bytes()
    }

    fn name(&self) -> String {
        self.path.join(JOURNAL).display().to_string()
    }
}

/// Removes a file, ignoring the error if it does not exist.
fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropping_releases_the_lock_even_if_its_descriptor_has_been_copied() {
        let directory = tempfile::tempdir().unwrap();
        let folder = Folder::take(directory.path()).unwrap();
        let _inherited = folder.lock.try_clone().unwrap();
        drop(folder);
        Folder::take(directory.path()).unwrap();
    }
}
