//! The functions of `tokio::fs` that create, list and remove directories.

use super::disk::{self, timestamp};
use super::links::{relink, unlink};
use super::paths::{fail, os_string};
use super::tree::{Body, Entry, Ino};
use super::{FileType, Metadata, on_disk, symlink_metadata};
use crate::program::current_node::NodeState;
use std::ffi::OsString;
use std::io::{ErrorKind, Result};
use std::path::{Path, PathBuf};
use std::task::{Context, Poll};

/// Options for creating a directory.
#[derive(Debug, Default)]
pub struct DirBuilder {
    recursive: bool,
    mode: Option<u32>,
}

impl DirBuilder {
    /// Creates options that are not recursive.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets whether missing parents are created, and an existing directory is accepted.
    pub fn recursive(&mut self, recursive: bool) -> &mut Self {
        self.recursive = recursive;
        self
    }

    /// Sets the permissions of new directories. The default is `0o777`, and the umask is `0o022`.
    pub fn mode(&mut self, mode: u32) -> &mut Self {
        self.mode = Some(mode);
        self
    }

    /// Creates the directory at `path`.
    ///
    /// # Errors
    /// Fails as [`create_dir`] does, or as [`create_dir_all`] does if the options are recursive.
    pub async fn create(&self, path: impl AsRef<Path>) -> Result<()> {
        let path = path.as_ref();
        on_disk(
            |current| {
                if self.recursive { self.create_all(current, path) } else { self.create_one(current, path) }
            },
        )
        .await
    }

    fn create_one(&self, current: &mut NodeState, path: &Path) -> Result<()> {
        let entry = current.disk.resolve_new(path, false, timestamp(current))?.vacant_entry()?;
        disk::create(current, entry, Body::directory(false), self.mode.unwrap_or(0o777)).map(drop)
    }

    /// Creates `path` and its missing parents. An error is ignored if `path` is a directory afterwards.
    fn create_all(&self, current: &mut NodeState, path: &Path) -> Result<()> {
        if path.as_os_str().is_empty() {
            return Ok(());
        }
        let mut result = self.create_one(current, path);
        let lacks_parent = result.as_ref().is_err_and(|error| error.kind() == ErrorKind::NotFound);
        if lacks_parent && let Some(parent) = path.parent() {
            self.create_all(current, parent)?;
            result = self.create_one(current, path);
        }
        let is_directory = current.disk.find(path, true).is_ok_and(|ino| current.disk.tree.is_directory(ino));
        if is_directory { Ok(()) } else { result }
    }
}

/// Creates a directory.
///
/// # Errors
/// Fails if a file or directory already exists at `path`.
pub async fn create_dir(path: impl AsRef<Path>) -> Result<()> {
    DirBuilder::new().create(path).await
}

/// Creates a directory and any missing parents. Succeeds if the directory already exists.
///
/// # Errors
/// Fails if `path` or one of its parents is a file.
pub async fn create_dir_all(path: impl AsRef<Path>) -> Result<()> {
    DirBuilder::new().recursive(true).create(path).await
}

/// Removes an empty directory.
///
/// # Errors
/// Fails if the directory does not exist or is not empty.
pub async fn remove_dir(path: impl AsRef<Path>) -> Result<()> {
    let path = path.as_ref();
    on_disk(|current| remove_empty(current, path)).await
}

fn remove_empty(current: &mut NodeState, path: &Path) -> Result<()> {
    let found = current.disk.resolve(path, false)?;
    let ino = found.existing(&current.disk.tree)?;
    match (&found.name[..], current.disk.tree.entries(ino)) {
        // Only the root has an empty name.
        (b"", _) => fail(libc::EBUSY),
        (b".", _) => fail(libc::EINVAL),
        (_, None) => fail(libc::ENOTDIR),
        (name, Some(entries)) if name == b".." || !entries.is_empty() => fail(libc::ENOTEMPTY),
        _ => {
            relink(current, ino, found.entry(), None);
            Ok(())
        }
    }
}

/// Removes a directory and all of its contents. Symbolic links are removed, not followed.
///
/// # Errors
/// Fails if the directory does not exist.
pub async fn remove_dir_all(path: impl AsRef<Path>) -> Result<()> {
    let path = path.as_ref();
    on_disk(|current| {
        let ino = current.disk.find(path, false)?;
        if let Body::Symlink(_) = current.disk.tree.inode(ino).body {
            return unlink(current, path);
        }
        remove_contents(current, ino);
        match remove_empty(current, path) {
            // The path no longer resolves if it led through the contents.
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            result => result,
        }
    })
    .await
}

fn remove_contents(current: &mut NodeState, directory: Ino) {
    for (name, ino) in current.disk.tree.entries(directory).cloned().unwrap_or_default() {
        remove_contents(current, ino);
        relink(current, ino, Some(Entry { directory, name }), None);
    }
}

/// Lists a directory. The order depends on the seed, because a real file system guarantees no order.
///
/// # Errors
/// Fails if the directory does not exist.
pub async fn read_dir(path: impl AsRef<Path>) -> Result<ReadDir> {
    let path = path.as_ref();
    on_disk(|current| {
        let tree = &current.disk.tree;
        let Some(entries) = tree.entries(current.disk.find(path, true)?) else { return fail(libc::ENOTDIR) };
        let mut entries: Vec<DirEntry> = entries
            .iter()
            .map(|(name, &ino)| DirEntry {
                path: path.join(os_string(name)),
                ino,
                file_type: Metadata::of(tree, ino).file_type(),
            })
            .collect();
        current.random.shuffle(&mut entries);
        Ok(ReadDir(entries))
    })
    .await
}

/// The entries of a directory, as they were when [`read_dir`] was called.
#[derive(Debug)]
pub struct ReadDir(Vec<DirEntry>);

impl ReadDir {
    /// Returns the next entry, or `None` if there are no more.
    pub async fn next_entry(&mut self) -> Result<Option<DirEntry>> {
        Ok(self.0.pop())
    }

    /// Polls for the next entry, which is always ready.
    pub fn poll_next_entry(&mut self, _: &mut Context<'_>) -> Poll<Result<Option<DirEntry>>> {
        Poll::Ready(Ok(self.0.pop()))
    }
}

/// A file, subdirectory or symbolic link returned by [`ReadDir::next_entry`].
#[derive(Debug)]
pub struct DirEntry {
    path: PathBuf,
    ino: Ino,
    file_type: FileType,
}

impl DirEntry {
    /// Returns the path passed to [`read_dir`], joined with this entry's name.
    pub fn path(&self) -> PathBuf {
        self.path.clone()
    }

    /// Returns the last component of the entry's path.
    pub fn file_name(&self) -> OsString {
        self.path.file_name().unwrap_or_default().to_owned()
    }

    /// Returns the entry's inode number.
    pub fn ino(&self) -> u64 {
        self.ino
    }

    /// Returns the entry's current attributes, without following a symbolic link.
    pub async fn metadata(&self) -> Result<Metadata> {
        symlink_metadata(&self.path).await
    }

    /// Returns the type that the entry had when the directory was listed.
    pub async fn file_type(&self) -> Result<FileType> {
        Ok(on_disk(|_| self.file_type).await)
    }
}
