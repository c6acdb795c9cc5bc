//! The changes that `reset`, `test --given` or an update makes to a student's workspace.
//!
//! **Invariant:** these commands change the student's files only through [`Plan::apply`], which first makes a [`backup`].

use super::backup::{self, Backup};
use crate::tree::{self, File, Tree, same_contents, with_unix_line_endings};
use crate::workspace::ROOT_MANIFEST;
use crate::workspace::given::{self, checksums};
use anyhow::{Context, Result, bail};
use course_run::workspace::{Workspace, files};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The file that exists while an update is being written, and so after one has failed or was interrupted. Git
/// ignores it, so it also remains after the update was undone with Git.
pub const UPDATE_MARKER: &str = "target/course/unfinished-update";

/// Returns whether an update of `workspace` has begun to change files, and has not finished.
pub fn has_unfinished_update(workspace: &Workspace) -> bool {
    workspace.root.join(UPDATE_MARKER).exists()
}

/// A workspace with changes that are not on disk yet. All paths are relative to its root.
pub struct Plan<'a> {
    /// The workspace as it is on disk.
    pub workspace: &'a Workspace,
    /// The new version of each file, or `None` to remove it.
    changes: BTreeMap<String, Option<File>>,
    /// Whether the changes are an update, which leaves the [`UPDATE_MARKER`] unless it finishes.
    pub is_update: bool,
}

/// The order of the changes. Whatever records that an update has happened comes late, so that repeating a failed update
/// completes it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// `FILE.mine` and `FILE.new` exist before `FILE` changes.
    SecondVersions,
    Files,
    /// It lists the labs and the solved parts.
    RootManifest,
    /// They are the base of the next merge.
    Copies,
    Checksums,
}

impl Phase {
    fn of(path: &str) -> Self {
        match given::real_path(path) {
            Some(checksums::FILE) => Phase::Checksums,
            Some(_) => Phase::Copies,
            None if path == ROOT_MANIFEST => Phase::RootManifest,
            None if path.ends_with(".mine") || path.ends_with(super::SECOND_VERSION_SUFFIX) => {
                Phase::SecondVersions
            }
            None => Phase::Files,
        }
    }
}

impl<'a> Plan<'a> {
    /// Returns a plan without changes.
    pub fn new(workspace: &'a Workspace) -> Self {
        Plan { workspace, changes: BTreeMap::new(), is_update: false }
    }

    /// Returns the file that will be at `path`, if there is one.
    pub fn read(&self, path: &str) -> Result<Option<File>> {
        match self.changes.get(path) {
            Some(planned) => Ok(planned.clone()),
            None => self.read_from_disk(path),
        }
    }

    /// Returns the copies that will be in `.given/`, with Unix line endings, by the paths of their real files.
    pub fn given(&self) -> Result<Tree> {
        let directory = self.workspace.root.join(given::FOLDER);
        let on_disk = if directory.is_dir() { files::list_recursive(&directory)? } else { Vec::new() };
        let planned = self.changes.keys().filter_map(|path| given::real_path(path));

        let mut copies = Tree::new();
        for path in on_disk.iter().map(String::as_str).chain(planned) {
            if let Some(copy) = self.read(&given::copy_path(path))? {
                copies.insert(path.to_owned(), with_unix_line_endings(copy));
            }
        }
        copies.remove(checksums::FILE);
        Ok(copies)
    }

    /// Plans to create or overwrite the file at `path`.
    pub fn write(&mut self, path: &str, file: File) {
        self.changes.insert(path.to_owned(), Some(file));
    }

    /// Plans to remove the file at `path`, if there is one.
    pub fn remove(&mut self, path: &str) {
        self.changes.insert(path.to_owned(), None);
    }

    /// Makes the backup, if any file needs one, and then the changes.
    pub fn apply(self) -> Result<Option<Backup>> {
        let mut changed_paths = Vec::new();
        let mut replaced = Tree::new();
        for (path, new) in &self.changes {
            let old = self.read_from_disk(path)?;
            if !same_contents(old.as_ref(), new.as_ref()) {
                changed_paths.push(path);
                replaced.extend(old.map(|old| (path.clone(), old)));
            }
        }
        let backup = backup::save(self.workspace, replaced)
            .context("nothing was changed, because the backup of your files has failed")?;

        // An interrupted command has left its temporary file next to one that still has to change.
        let directories: BTreeSet<&Path> =
            changed_paths.iter().filter_map(|path| Path::new(path).parent()).collect();
        for directory in directories {
            files::remove_unfinished_writes(&self.workspace.root.join(directory));
        }

        // Within a phase, removals come first, because a file can take the place of a directory.
        changed_paths.sort_by_key(|path| (Phase::of(path), self.changes[*path].is_some()));
        if let Err(error) = self.change_all(&changed_paths) {
            let note = backup.map(|backup| backup.to_string()).unwrap_or_default();
            bail!("{error:#}\n{note}next: remove the cause, and repeat this command to complete it");
        }
        Ok(backup)
    }

    fn change_all(&self, paths: &[&String]) -> Result<()> {
        if self.is_update {
            files::write(&self.workspace.root.join(UPDATE_MARKER), "")?;
        }
        for path in paths {
            match &self.changes[*path] {
                Some(file) => tree::write_file(&self.workspace.root.join(path), file)?,
                None => self.remove_from_disk(path)?,
            }
        }
        if self.is_update {
            self.remove_from_disk(UPDATE_MARKER)?;
        }
        Ok(())
    }

    fn read_from_disk(&self, path: &str) -> Result<Option<File>> {
        Ok(tree::read_existing(&self.workspace.root, [path])?.remove(path))
    }

    fn remove_from_disk(&self, path: &str) -> Result<()> {
        let absolute = self.workspace.root.join(path);
        fs::remove_file(&absolute).with_context(|| format!("cannot remove {}", absolute.display()))?;
        for parent in Path::new(path).ancestors().skip(1) {
            // This removes only an empty directory.
            if fs::remove_dir(self.workspace.root.join(parent)).is_err() {
                break;
            }
        }
        Ok(())
    }
}
