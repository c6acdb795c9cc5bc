//! The functions of `tokio::fs` that add, change and remove the names of files.

use super::disk::{change, create, require_space, timestamp};
use super::on_disk;
use super::paths::{Resolved, checked_bytes, fail, os_string};
use super::tree::{Body, Change, Entry, EntryChange, Ino, Tree};
use crate::program::current_node::NodeState;
use std::io::Result;
use std::path::{Path, PathBuf};

/// Removes the entry `from` of `ino`, and adds the entry `to`.
pub(super) fn relink(current: &mut NodeState, ino: Ino, from: Option<Entry>, to: Option<Entry>) {
    change(current, Change::Entry(EntryChange { ino, from, to, is_creation: false }));
}

/// Renames a file or directory, replacing a file or empty directory at `to`.
///
/// # Errors
/// Fails if `from` does not exist, or if `to` is inside `from`, is of the other type, or is a directory that
/// is not empty.
pub async fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<()> {
    let from = from.as_ref();
    let to = to.as_ref();
    on_disk(|current| {
        let from = current.disk.resolve(from, false)?;
        let to = match from.ino {
            Some(_) => current.disk.resolve_new(to, false, timestamp(current))?,
            None => current.disk.resolve(to, false)?,
        };
        let ino = check_rename(&current.disk.tree, &from, &to)?;
        if to.ino != Some(ino) {
            relink(current, ino, from.entry(), to.entry());
        }
        Ok(())
    })
    .await
}

/// Returns the inode to rename. The checks are in the same order as in Linux.
fn check_rename(tree: &Tree, from: &Resolved, to: &Resolved) -> Result<Ino> {
    if from.entry().is_none() || to.entry().is_none() {
        return fail(libc::EBUSY);
    }
    let ino = from.existing(tree)?;
    let is_directory = tree.is_directory(ino);
    if to.has_slash && !is_directory {
        return fail(libc::ENOTDIR);
    }
    if to.is_inside(ino) {
        return fail(libc::EINVAL);
    }

    let Some(replaced) = to.ino else { return Ok(ino) };
    if from.is_inside(replaced) {
        return fail(libc::ENOTEMPTY);
    }
    if replaced == ino {
        return Ok(ino);
    }

    // A directory can replace only an empty directory, and a file cannot replace a directory.
    match tree.entries(replaced) {
        None if is_directory => fail(libc::ENOTDIR),
        Some(_) if !is_directory => fail(libc::EISDIR),
        Some(entries) if !entries.is_empty() => fail(libc::ENOTEMPTY),
        _ => Ok(ino),
    }
}

/// Removes the name of a file or symbolic link. Open handles to the file remain usable.
///
/// # Errors
/// Fails if `path` does not exist or is a directory.
pub async fn remove_file(path: impl AsRef<Path>) -> Result<()> {
    let path = path.as_ref();
    on_disk(|current| unlink(current, path)).await
}

pub(super) fn unlink(current: &mut NodeState, path: &Path) -> Result<()> {
    let found = current.disk.resolve(path, false)?;
    let ino = found.existing(&current.disk.tree)?;
    if current.disk.tree.is_directory(ino) {
        return fail(libc::EISDIR);
    }
    relink(current, ino, found.entry(), None);
    Ok(())
}

/// Returns the directory entry for a new link at `path`.
fn link_entry(current: &mut NodeState, path: &Path) -> Result<Entry> {
    let found = current.disk.resolve_new(path, false, timestamp(current))?;
    let entry = found.vacant_entry()?;
    if found.has_slash { fail(libc::ENOENT) } else { Ok(entry) }
}

/// Makes `link` another name of the file `original`.
///
/// # Errors
/// Fails if `original` does not exist or is a directory, or if `link` exists.
pub async fn hard_link(original: impl AsRef<Path>, link: impl AsRef<Path>) -> Result<()> {
    let original = original.as_ref();
    let link = link.as_ref();
    on_disk(|current| {
        let ino = current.disk.find(original, false)?;
        let entry = link_entry(current, link)?;
        if current.disk.tree.is_directory(ino) {
            return fail(libc::EPERM);
        }
        require_space(current)?;
        relink(current, ino, None, Some(entry));
        Ok(())
    })
    .await
}

/// Creates a symbolic link to `original`, which need not exist.
///
/// # Errors
/// Fails if `link` exists.
pub async fn symlink(original: impl AsRef<Path>, link: impl AsRef<Path>) -> Result<()> {
    let original = original.as_ref();
    let link = link.as_ref();
    on_disk(|current| {
        let target = checked_bytes(original)?.to_vec();
        let entry = link_entry(current, link)?;
        create(current, entry, Body::Symlink(target), 0o777).map(drop)
    })
    .await
}

/// Returns the target of a symbolic link.
///
/// # Errors
/// Fails if `path` is not a symbolic link.
pub async fn read_link(path: impl AsRef<Path>) -> Result<PathBuf> {
    let path = path.as_ref();
    on_disk(|current| match &current.disk.tree.inode(current.disk.find(path, false)?).body {
        Body::Symlink(target) => Ok(os_string(target).into()),
        _ => fail(libc::EINVAL),
    })
    .await
}

/// Returns the absolute form of `path`, without `.`, `..` and symbolic links.
///
/// # Errors
/// Fails if `path` does not exist.
pub async fn canonicalize(path: impl AsRef<Path>) -> Result<PathBuf> {
    let path = path.as_ref();
    on_disk(|current| {
        let found = current.disk.resolve(path, true)?;
        found.existing(&current.disk.tree)?;
        Ok(found.canonical())
    })
    .await
}
