//! The inodes of a file system, and the changes that can be applied to them.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// An inode number, which identifies a file independently of its names.
pub(super) type Ino = u64;
/// The name of a directory entry.
pub(super) type FileName = Vec<u8>;
/// A file's timestamp, in nanoseconds since the Unix epoch.
pub(super) type Timestamp = i128;

/// The root directory, which is also the working directory.
pub(super) const ROOT: Ino = 1;
/// The permission bits that a new file or directory never has.
pub(super) const UMASK: u32 = 0o022;
/// The timestamp at which every run starts: 1 January 2025.
pub(super) const START: Timestamp = 1_735_689_600_000_000_000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Body {
    File(#[serde(with = "serde_bytes")] Vec<u8>),
    Directory {
        entries: BTreeMap<FileName, Ino>,
        /// Whether the directory belongs to the machine, as opposed to having been created by the program.
        is_preexisting: bool,
    },
    Symlink(Vec<u8>),
    /// The name of a Unix socket.
    Socket,
}

impl Body {
    pub fn directory(is_preexisting: bool) -> Self {
        Body::Directory { entries: BTreeMap::new(), is_preexisting }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Inode {
    pub body: Body,
    pub mode: u32,
    /// The number of directory entries that refer to this inode.
    pub links: u64,
    pub created: Timestamp,
    pub modified: Timestamp,
    pub accessed: Timestamp,
}

impl Inode {
    fn new(body: Body, mode: u32, now: Timestamp) -> Self {
        Inode { body, mode, links: 0, created: now, modified: now, accessed: now }
    }
}

/// A name in a directory.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Entry {
    pub directory: Ino,
    pub name: FileName,
}

/// An atomic change to directories.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct EntryChange {
    pub ino: Ino,
    /// The entry of `ino` that is removed, if any. A rename has both `from` and `to`.
    pub from: Option<Entry>,
    /// The entry that refers to `ino` afterwards, if any.
    pub to: Option<Entry>,
    /// Whether `to` is the first name of a new inode.
    pub is_creation: bool,
}

impl EntryChange {
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.from.iter().chain(&self.to)
    }
}

/// A change to the contents or attributes of one inode.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum InodeChange {
    /// Writes `bytes` at the offset `at`, extending the file if necessary.
    Write {
        at: usize,
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
    /// Truncates a file or extends it with zeros.
    Resize(usize),
    Mode(u32),
    Times {
        accessed: Option<Timestamp>,
        modified: Option<Timestamp>,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Change {
    /// Allocates an inode that has no name yet.
    Allocate {
        ino: Ino,
        body: Body,
        mode: u32,
    },
    Entry(EntryChange),
    Inode(Ino, InodeChange),
}

/// All inodes of a file system.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Tree {
    inodes: BTreeMap<Ino, Inode>,
    last_ino: Ino,
    /// The directories that the program has removed or renamed, and that are therefore not assumed to exist.
    removed: BTreeSet<Entry>,
}

impl Default for Tree {
    fn default() -> Self {
        let root = Inode { links: 1, ..Inode::new(Body::directory(true), 0o777 & !UMASK, START) };
        Tree { inodes: BTreeMap::from([(ROOT, root)]), last_ino: ROOT, removed: BTreeSet::new() }
    }
}

impl Tree {
    /// Returns the inode of a directory entry or an open file.
    pub fn inode(&self, ino: Ino) -> &Inode {
        self.inodes.get(&ino).expect("a file is used only by the program that opened it")
    }

    pub fn contains(&self, ino: Ino) -> bool {
        self.inodes.contains_key(&ino)
    }

    pub fn unused_ino(&self) -> Ino {
        self.last_ino + 1
    }

    /// Returns the entries of `ino`, or `None` if it is not a directory.
    pub fn entries(&self, ino: Ino) -> Option<&BTreeMap<FileName, Ino>> {
        match &self.inodes.get(&ino)?.body {
            Body::Directory { entries, .. } => Some(entries),
            _ => None,
        }
    }

    pub fn is_directory(&self, ino: Ino) -> bool {
        self.entries(ino).is_some()
    }

    /// Returns whether the machine may have a directory `entry` that the program has not used yet.
    pub fn may_preexist(&self, entry: &Entry) -> bool {
        self.is_preexisting(entry.directory) && !self.removed.contains(entry)
    }

    pub fn is_preexisting(&self, ino: Ino) -> bool {
        matches!(
            self.inodes.get(&ino),
            Some(Inode { body: Body::Directory { is_preexisting: true, .. }, .. })
        )
    }

    /// Returns the contents of a regular file, or nothing for any other inode.
    pub fn contents(&self, ino: Ino) -> &[u8] {
        match &self.inode(ino).body {
            Body::File(bytes) => bytes,
            _ => &[],
        }
    }

    /// Returns the total length of all files, in bytes.
    pub fn size(&self) -> usize {
        self.inodes.keys().map(|ino| self.contents(*ino).len()).sum()
    }

    pub fn apply(&mut self, change: &Change, now: Timestamp) {
        match change {
            Change::Allocate { ino, body, mode } => {
                self.inodes.insert(*ino, Inode::new(body.clone(), *mode, now));
                self.last_ino = self.last_ino.max(*ino);
            }
            Change::Entry(change) => self.change_entries(change, now),
            Change::Inode(ino, change) => self.change_inode(*ino, change, now),
        }
    }

    pub fn change_entries(&mut self, change: &EntryChange, now: Timestamp) {
        if let Some(from) = &change.from {
            self.set_entry(from, None, now);
            if self.is_directory(change.ino) && self.is_preexisting(from.directory) {
                self.removed.insert(from.clone());
            }
        }
        if let Some(to) = &change.to {
            self.set_entry(to, Some(change.ino), now);
        }
    }

    /// Makes `entry` refer to `ino`, or removes it if that is `None`, and updates the inodes' link counts.
    fn set_entry(&mut self, entry: &Entry, ino: Option<Ino>, now: Timestamp) {
        let Some(Inode { body: Body::Directory { entries, .. }, modified, .. }) =
            self.inodes.get_mut(&entry.directory)
        else {
            return;
        };
        *modified = now;
        let old = match ino {
            Some(ino) => entries.insert(entry.name.clone(), ino),
            None => entries.remove(&entry.name),
        };

        if let Some(ino) = ino
            && let Some(linked) = self.inodes.get_mut(&ino)
        {
            linked.links = linked.links.saturating_add(1);
        }
        if let Some(old) = old
            && let Some(unlinked) = self.inodes.get_mut(&old)
        {
            unlinked.links = unlinked.links.saturating_sub(1);
        }
    }

    /// Applies `change`, unless the inode has been freed.
    pub fn change_inode(&mut self, ino: Ino, change: &InodeChange, now: Timestamp) {
        let Some(inode) = self.inodes.get_mut(&ino) else { return };
        match (change, &mut inode.body) {
            (InodeChange::Write { at, bytes }, Body::File(contents)) => {
                let end = at + bytes.len();
                contents.resize(end.max(contents.len()), 0);
                contents[*at..end].copy_from_slice(bytes);
                inode.modified = now;
            }
            (InodeChange::Resize(length), Body::File(contents)) => {
                contents.resize(*length, 0);
                inode.modified = now;
            }
            (InodeChange::Write { .. } | InodeChange::Resize(_), _) => {}
            (InodeChange::Mode(mode), _) => inode.mode = *mode,
            (InodeChange::Times { accessed, modified }, _) => {
                inode.accessed = accessed.unwrap_or(inode.accessed);
                inode.modified = modified.unwrap_or(inode.modified);
            }
        }
    }

    /// Frees the inodes that have no name, except those for which `is_used` returns true.
    pub fn free_unlinked(&mut self, is_used: impl Fn(Ino) -> bool) {
        self.inodes.retain(|ino, inode| inode.links > 0 || is_used(*ino));
    }
}
