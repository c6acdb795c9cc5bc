//! Gives the files of a command under `sudo` to the invoking user, so that a command without `sudo` can replace them.

use std::os::unix::fs::{MetadataExt, lchown};
use std::path::{Path, PathBuf, absolute};
use std::{env, fs};

const ROOT: u32 = 0;

/// The outputs of a command, which change their owner when this value is dropped.
pub struct Outputs {
    user: u32,
    group: u32,
    paths: Vec<PathBuf>,
}

impl Outputs {
    /// Returns the outputs of a command that writes `files` and into the directory `runs`, or `None` without `sudo`.
    pub fn under_sudo<'a>(runs: &Path, files: impl Iterator<Item = &'a Path>) -> Option<Self> {
        let mut outputs = Outputs::empty()?;
        outputs.paths.push(first_created(runs));

        // Ctrl-C runs no destructor, so the directories that every run needs change their owner at once.
        let _ = fs::create_dir_all(runs.join(".locks"));
        outputs.give_to_user(&outputs.paths[0]);

        for file in files.filter_map(|file| absolute(file).ok()) {
            // What has been root's before, such as /dev/null, stays so.
            if !file.symlink_metadata().is_ok_and(|known| known.uid() == ROOT || known.is_dir()) {
                outputs.paths.push(first_created(&file));
            }
        }
        Some(outputs)
    }

    /// Returns the outputs of a command that writes into `directories`, or `None` without `sudo`. A directory that
    /// belongs to somebody else, such as /tmp, is left as it is.
    pub fn in_directories(directories: &[&Path]) -> Option<Self> {
        let mut outputs = Outputs::empty()?;
        for directory in directories.iter().filter_map(|directory| absolute(directory).ok()) {
            // The parent counts too, because an interrupted command leaves its new directory to root.
            let mut with_parent = directory.ancestors().take(2).filter_map(|path| path.metadata().ok());
            let is_users = with_parent.any(|metadata| metadata.uid() == outputs.user);
            if is_users || !directory.exists() {
                outputs.paths.push(first_created(&directory));
            }
        }
        Some(outputs)
    }

    fn empty() -> Option<Self> {
        let user = env::var("SUDO_UID").ok()?.parse().ok()?;
        let group = env::var("SUDO_GID").ok()?.parse().ok()?;
        Some(Outputs { user, group, paths: Vec::new() })
    }

    /// Changes the owner of root's files at and below `path`. It does not follow links.
    fn give_to_user(&self, path: &Path) {
        let Ok(metadata) = path.symlink_metadata() else { return };
        if metadata.is_dir() {
            for entry in fs::read_dir(path).into_iter().flatten().flatten() {
                self.give_to_user(&entry.path());
            }
        }
        if metadata.uid() == ROOT && (metadata.is_dir() || metadata.nlink() == 1) {
            // Some file systems have no owners.
            let _ = lchown(path, Some(self.user), Some(self.group));
        }
    }
}

impl Drop for Outputs {
    fn drop(&mut self) {
        for path in &self.paths {
            self.give_to_user(path);
        }
    }
}

/// Returns the topmost directory that writing `path` has to create, or else `path` itself.
fn first_created(path: &Path) -> PathBuf {
    path.ancestors().take_while(|ancestor| !ancestor.exists()).last().unwrap_or(path).to_owned()
}
