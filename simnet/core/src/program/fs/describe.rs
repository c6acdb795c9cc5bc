//! Names the operations on files for a trace.

use super::tree::{Change, Entry, EntryChange, Ino, InodeChange, ROOT, Tree};
use crate::text::plural;

/// Describes a change that has just been applied to `tree`, unless the program has not asked for it.
pub(super) fn change(tree: &Tree, change: &Change) -> Option<String> {
    match change {
        Change::Allocate { .. } => None,
        Change::Entry(change) => entry_change(tree, change),
        Change::Inode(ino, change) => Some(inode_change(&path(tree, *ino), change)),
    }
}

fn entry_change(tree: &Tree, change: &EntryChange) -> Option<String> {
    let from = change.from.as_ref().map(|entry| entry_path(tree, entry));
    let to = change.to.as_ref().map(|entry| entry_path(tree, entry));
    match (from, to) {
        (Some(from), Some(to)) => Some(format!("rename {from} to {to}")),
        (Some(from), None) => Some(format!("remove {from}")),
        (None, Some(to)) if !change.is_creation => Some(format!("link {to}")),
        (None, Some(to)) if !tree.is_preexisting(change.ino) => Some(format!("create {to}")),
        (None, _) => None,
    }
}

fn inode_change(path: &str, change: &InodeChange) -> String {
    match change {
        InodeChange::Write { at, bytes } => format!("write {path}: {} at {at}", plural(bytes.len(), "byte")),
        InodeChange::Resize(length) => format!("resize {path} to {}", plural(*length, "byte")),
        InodeChange::Mode(mode) => format!("chmod {path} {mode:o}"),
        InodeChange::Times { .. } => format!("set times of {path}"),
    }
}

/// Returns a path of `ino`, relative to the root.
pub(super) fn path(tree: &Tree, ino: Ino) -> String {
    if ino == ROOT {
        return ".".to_owned();
    }
    let mut directories = vec![ROOT];
    while let Some(directory) = directories.pop() {
        for (name, &child) in tree.entries(directory).into_iter().flatten() {
            if child == ino {
                return entry_path(tree, &Entry { directory, name: name.clone() });
            }
            directories.push(child);
        }
    }
    "a removed file".to_owned()
}

fn entry_path(tree: &Tree, entry: &Entry) -> String {
    let name = String::from_utf8_lossy(&entry.name);
    if entry.directory == ROOT {
        name.into_owned()
    } else {
        format!("{}/{name}", path(tree, entry.directory))
    }
}
