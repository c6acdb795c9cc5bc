//! The folder of one run: made for it, locked by the program that drives it, removed at its end. The next run removes the folders of killed drivers,
//! and nothing else.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io;
use std::path::Path;
use tempfile::TempDir;

/// How the names of all these folders begin.
const PREFIX: &str = "simnet-";
/// The file that the driver locks. The system lets the lock go when the driver ends, however it ends.
const LOCK: &str = "driver";

/// The folder of a run that is being driven. Dropped, it is removed.
#[derive(Debug)]
pub struct RunFolder {
    folder: TempDir,
    _lock: File,
}

impl RunFolder {
    /// Makes a folder for a run of this lab among the system's temporary files, and removes those of drivers that were killed.
    ///
    /// # Errors
    /// When the file system refuses.
    pub fn make(lab: &str) -> io::Result<Self> {
        RunFolder::make_in(&std::env::temp_dir(), lab)
    }

    fn make_in(parent: &Path, lab: &str) -> io::Result<Self> {
        remove_abandoned(parent);
        let folder = tempfile::Builder::new().prefix(&format!("{PREFIX}{lab}-")).tempdir_in(parent)?;
        // The lock is taken before the file gets its name, so that no other process sees it unlocked while the driver lives.
        let unnamed = folder.path().join("driver.new");
        let lock = File::create(&unnamed)?;
        lock.lock()?;
        fs::rename(unnamed, folder.path().join(LOCK))?;
        Ok(RunFolder { folder, _lock: lock })
    }

    /// Its path.
    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Removes the folder.
    ///
    /// # Errors
    /// When a part of it cannot be removed.
    pub fn remove(self) -> io::Result<()> {
        self.folder.close()
    }
}

/// Whether the driver of the run with this folder has ended, so that the run's resources may be removed.
pub fn is_abandoned(folder: &Path) -> bool {
    match OpenOptions::new().write(true).open(folder.join(LOCK)) {
        Ok(lock) => !matches!(lock.try_lock(), Err(TryLockError::WouldBlock)),
        // A folder without the file is just being made, or just being removed by its driver.
        Err(error) => error.kind() == io::ErrorKind::NotFound && !folder.exists(),
    }
}

/// Removes the folders of killed drivers. Those that cannot be removed, such as another user's, stay for the next run.
fn remove_abandoned(parent: &Path) {
    let Ok(entries) = fs::read_dir(parent) else { return };
    let ours = entries.flatten().filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX));
    for folder in
        ours.map(|entry| entry.path()).filter(|folder| folder.join(LOCK).is_file() && is_abandoned(folder))
    {
        let _ = fs::remove_dir_all(folder);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_run_removes_only_what_a_killed_driver_left() {
        let parent = tempfile::tempdir().unwrap();
        let folder = |name: &str| {
            let path = parent.path().join(name);
            fs::create_dir_all(path.join("data/a1")).unwrap();
            path
        };
        let running = RunFolder::make_in(parent.path(), "07-paxos").unwrap();
        let killed = folder("simnet-07-paxos-killed");
        fs::write(killed.join(LOCK), "").unwrap();
        let being_made = folder("simnet-07-paxos-new");
        let foreign = folder("thesis");
        fs::write(foreign.join(LOCK), "").unwrap();

        assert!(is_abandoned(&killed) && is_abandoned(&parent.path().join("simnet-removed")));
        assert!(!is_abandoned(running.path()) && !is_abandoned(&being_made));
        let next = RunFolder::make_in(parent.path(), "02-messages").unwrap();
        assert!(!killed.exists());
        assert!(running.path().exists() && being_made.exists() && foreign.exists());
        let path = next.path().to_owned();
        next.remove().unwrap();
        assert!(!path.exists());
    }
}
