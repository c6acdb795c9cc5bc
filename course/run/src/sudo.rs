//! Gives the files of a command under `sudo` to the invoking user, so that a command without `sudo` can replace them.

use crate::cargo::layout::Layout;
use crate::workspace::Workspace;
use std::collections::BTreeSet;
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
    /// Returns the outputs of a command that builds in `workspace`, and writes `files` and into the directory `runs`.
    /// Returns `None` without `sudo`.
    pub fn under_sudo<'a>(
        workspace: &Workspace,
        runs: &Path,
        files: impl Iterator<Item = &'a Path>,
    ) -> Option<Self> {
        let mut outputs = Outputs::of_build(workspace, None)?;
        outputs.paths.insert(0, first_created(runs));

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

    /// Returns the outputs of a command that builds in `workspace` and writes into the directory `out`, or `None`
    /// without `sudo`. An existing directory counts only if it or its parent belongs to the user, unlike /tmp.
    pub fn of_build(workspace: &Workspace, out: Option<&Path>) -> Option<Self> {
        let mut outputs = Outputs::empty()?;
        let out = out.and_then(|out| absolute(out).ok());
        let mut directories = BTreeSet::from_iter(out.clone());
        if workspace.has_sources() {
            let Layout { target, build, .. } = Layout::of(&workspace.root, None);
            directories.extend([workspace.target(), target, build]);
            // Cargo downloads missing crates there.
            directories.extend(env::var_os("CARGO_HOME").map(|home| Path::new(&home).join("registry")));
        }

        for directory in directories {
            // The parent counts too, because an interrupted command leaves its new directory to root.
            let mut with_parent = directory.ancestors().take(2).filter_map(|path| path.metadata().ok());
            let is_users = with_parent.any(|metadata| metadata.uid() == outputs.user);
            let is_new_out = !directory.exists() && out.as_ref() == Some(&directory);
            if is_users || is_new_out {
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
