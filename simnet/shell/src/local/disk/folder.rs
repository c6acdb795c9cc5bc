//! A [`Medium`] on the file system: the folder of one node, locked against a second process.

use super::growing::{Growing, whole, write_at};
use super::medium::Medium;
use simnet_core::checksum::crc32c;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::path::{Path, PathBuf};

/// The data folder of one node.
///
/// | file | |
/// |---|---|
/// | `journal` | all data |
/// | `journal.mark` | the [mark](super::journal::mark) of the journal |
/// | `lock` | locked by the process that has the folder. As soon as the folder has a journal, it has a number, and its checksum |
/// | `journal.next` | while a process has the folder: the file for the next compaction |
///
/// The mark has a file of its own, so that it shows a journal that was shortened or replaced by an older one. It needs no sync.
///
/// After the start, the folder needs no more descriptors: clients may take all that the process may have. A replaced journal becomes the file for the
/// next compaction.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    /// The folder itself, to sync the names in it.
    names: File,
    journal: Option<Growing>,
    next: Option<Growing>,
    /// The journal before the last compaction, which is `journal.old` until the new one is durable.
    old: Option<Growing>,
    mark: File,
    /// Locked as long as this lives; the system releases it when the process ends, even by a kill.
    lock: File,
}

const JOURNAL: &str = "journal";
const NEXT: &str = "journal.next";
const OLD: &str = "journal.old";

impl Drop for Folder {
    /// After an orderly end, the journal has the bytes written, and no others.
    fn drop(&mut self) {
        let _ = self.journal.as_mut().map(Growing::close);
        let _ = fs::remove_file(self.path.join(NEXT));
    }
}

impl Folder {
    /// Opens and locks the folder at `path`, and makes it when it is absent.
    ///
    /// # Errors
    /// When another process has it, or the file system refuses.
    pub fn take(path: &Path) -> io::Result<Self> {
        let shown = path.display();
        let named = |what: &str, error: io::Error| {
            io::Error::new(error.kind(), format!("could not {what} the data folder {shown}: {error}"))
        };
        make(path).map_err(|error| named("make", error))?;
        let open = |name| {
            OpenOptions::new().create(true).truncate(false).read(true).write(true).open(path.join(name))
        };
        let lock = open("lock").map_err(|error| named("lock", error))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => io::Error::new(
                io::ErrorKind::WouldBlock,
                format!("the data folder {shown} belongs to a process that is running: stop that one, or name another folder"),
            ),
            TryLockError::Error(error) => named("lock", error),
        })?;
        let mark = open("journal.mark").map_err(|error| named("write to", error))?;
        let names = File::open(path).map_err(|error| named("read", error))?;
        let mut folder =
            Folder { path: path.to_owned(), names, journal: None, next: None, old: None, mark, lock };
        // It may be another name of the journal, if the last process was killed.
        remove(&folder.path.join(OLD)).map_err(|error| named("write to", error))?;
        folder.next = Some(folder.open_next().map_err(|error| named("write to", error))?);
        Ok(folder)
    }

    fn open_next(&self) -> io::Result<Growing> {
        let path = self.path.join(NEXT);
        remove(&path)?;
        let file = OpenOptions::new().create_new(true).read(true).write(true).open(&path)?;
        Growing::open(file)
    }

    fn journal(&mut self) -> io::Result<&mut Growing> {
        self.journal
            .as_mut()
            .ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "there is no journal yet"))
    }
}

/// Makes a folder and those above it, so that a power failure takes none of them away: an absent folder would look like a first start.
fn make(path: &Path) -> io::Result<()> {
    let is_new = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
    let new = path.ancestors().take_while(is_new).count();
    fs::create_dir_all(path)?;
    for above in path.ancestors().skip(1).take(new) {
        File::open(if above.as_os_str().is_empty() { Path::new(".") } else { above })?.sync_all()?;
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
        self.journal.insert(Growing::open(file)?).read().map(Some)
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.journal()?.append(bytes)
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.journal()?.cut(length)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.journal()?.sync()
    }

    fn write_next(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_next_in_pieces(&mut [bytes.to_vec()].into_iter())
    }

    fn write_next_in_pieces(&mut self, pieces: &mut dyn Iterator<Item = Vec<u8>>) -> io::Result<()> {
        let mut next = match self.next.take() {
            Some(next) => next,
            None => self.open_next()?,
        };
        let filled = next.fill(pieces);
        if filled.is_err() {
            // The journal may need the room.
            next.cut(0)?;
        }
        self.next = Some(next);
        filled
    }

    fn sync_next(&mut self) -> io::Result<()> {
        let next = self.next.as_mut().ok_or(io::ErrorKind::NotFound)?;
        next.sync().inspect_err(|_| _ = next.cut(0))
    }

    fn replace(&mut self) -> io::Result<()> {
        let (journal, next, old) = (self.path.join(JOURNAL), self.path.join(NEXT), self.path.join(OLD));
        let _ = remove(&old);
        // A second name keeps the old file. Some file systems have none: then the next compaction opens a new file.
        let is_kept = self.journal.is_some() && fs::hard_link(&journal, &old).is_ok();
        fs::rename(next, journal)?;
        self.old = std::mem::replace(&mut self.journal, self.next.take()).filter(|_| is_kept);
        Ok(())
    }

    fn sync_folder(&mut self) -> io::Result<()> {
        self.names.sync_all()?;
        // Only now is the old journal needed no more, even if the power fails.
        let is_free = |_: &Growing| fs::rename(self.path.join(OLD), self.path.join(NEXT)).is_ok();
        self.next = match self.old.take().filter(is_free) {
            Some(mut old) => old.cut(0).is_ok().then_some(old),
            // The first journal has replaced none. At the start, the file is there already.
            None => self.next.take().or_else(|| self.open_next().ok()),
        };
        Ok(())
    }

    fn keep_mark(&mut self, mark: &[u8]) -> io::Result<()> {
        write_at(&self.mark, 0, mark)
    }

    fn kept_mark(&mut self) -> io::Result<Vec<u8>> {
        whole(&self.mark)
    }

    fn keep_number(&mut self, number: [u8; 8]) -> io::Result<()> {
        write_at(&self.lock, 0, &[&number[..], &crc32c(&[&number]).to_le_bytes()].concat())?;
        self.lock.sync_all()
    }

    fn kept_number(&mut self) -> io::Result<Option<[u8; 8]>> {
        let kept = whole(&self.lock)?;
        let number = kept.first_chunk().filter(|number| kept[8..] == crc32c(&[&number[..]]).to_le_bytes());
        // If the power failed while it was written, the journal was there already.
        Ok((!kept.is_empty()).then(|| number.copied().unwrap_or_default()))
    }

    #[allow(clippy::disallowed_methods, reason = "no two folders may have one number")]
    fn new_number(&mut self) -> [u8; 8] {
        RandomState::new().hash_one(&self.path).to_le_bytes()
    }

    fn name(&self) -> String {
        self.path.join(JOURNAL).display().to_string()
    }
}

/// Removes a file that may be absent.
fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
