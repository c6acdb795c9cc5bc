//! The files of a node. They are in memory, and each change is an entry of the node's log: so a crash decides the fate of changes that were not synced.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Error, ErrorKind, Result};
use std::path::{Component, Path};
use std::task::Waker;

/// The number of a file. It stays when the file gets another name.
pub(super) type FileId = u64;

/// One change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Change {
    /// A name means this file. An unknown file is empty.
    Link { path: String, file: FileId },
    /// A name means a folder.
    Folder { path: String },
    /// A name means nothing any more.
    Unlink { path: String },
    /// A file or folder has another name.
    Rename { from: String, to: String },
    /// Bytes are written at a place of a file.
    Write {
        file: FileId,
        at: u64,
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
    /// A file is cut, or filled up with zeros.
    Resize { file: FileId, length: u64 },
}

/// After so many bytes of changes the log begins anew, when that makes it much shorter.
const LONG_LOG: usize = 1 << 20;

/// All files.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Disk {
    names: BTreeMap<String, FileId>,
    files: BTreeMap<FileId, Vec<u8>>,
    folders: BTreeSet<String>,
    files_made: u64,
    /// How many bytes were logged since the last checkpoint.
    #[serde(skip)]
    logged: usize,
    #[serde(skip)]
    pub syncs: Syncs,
}

/// The syncs that programs wait for, by their number.
#[derive(Debug, Default)]
pub(super) struct Syncs {
    pub begun: u64,
    pub ended: u64,
    pub waiting: BTreeMap<u64, Waker>,
}

impl Syncs {
    /// All syncs up to this one have ended.
    pub fn ended(&mut self, number: u64, woken: &mut Vec<Waker>) {
        self.ended = self.ended.max(number);
        while let Some(entry) = self.waiting.first_entry().filter(|entry| *entry.key() <= number) {
            woken.push(entry.remove());
        }
    }
}

/// A path as text, from the root on: `./data/log` and `data/log` are one file.
pub(super) fn text_of(path: &Path) -> String {
    let mut parts = Vec::new();
    for part in path.components() {
        match part {
            Component::Normal(part) => parts.push(part.to_string_lossy()),
            Component::ParentDir => _ = parts.pop(),
            _ => {}
        }
    }
    parts.join("/")
}

impl Disk {
    /// The files that a log of changes leads to.
    pub fn restored(checkpoint: Option<Disk>, log: Vec<Change>) -> Self {
        let mut disk = checkpoint.unwrap_or_default();
        log.iter().for_each(|change| disk.apply(change));
        // A crash removes files without a name.
        let named: Vec<FileId> = disk.names.values().copied().collect();
        disk.files.retain(|file, _| named.contains(file));
        disk
    }

    /// Carries out a change.
    pub fn apply(&mut self, change: &Change) {
        match change {
            Change::Link { path, file } => {
                self.name(path.clone(), Some(*file));
                self.files.entry(*file).or_default();
                self.files_made = self.files_made.max(*file);
            }
            Change::Folder { path } => self.name(path.clone(), None),
            Change::Unlink { path } => _ = self.unname(path),
            Change::Rename { from, to } => {
                let below = self.below(from).map(|(whole, rest)| (whole.to_owned(), format!("{to}/{rest}")));
                for (from, to) in below.chain([(from.clone(), to.clone())]).collect::<Vec<_>>() {
                    let file = self.unname(&from);
                    self.name(to, file);
                }
            }
            Change::Write { file, at, bytes } => {
                let contents = self.files.entry(*file).or_default();
                let (start, end) = (*at as usize, *at as usize + bytes.len());
                if contents.len() < end {
                    contents.resize(end, 0);
                }
                contents[start..end].copy_from_slice(bytes);
                self.logged += bytes.len();
            }
            Change::Resize { file, length } => {
                self.files.entry(*file).or_default().resize(*length as usize, 0);
            }
        }
    }

    /// Gives a name to a file, or else to a folder, and makes the folders above it.
    fn name(&mut self, path: String, file: Option<FileId>) {
        self.folders.extend(path.match_indices('/').map(|(end, _)| path[..end].to_owned()));
        match file {
            Some(file) => _ = self.names.insert(path, file),
            None => _ = self.folders.insert(path),
        }
    }

    /// Removes a name, and returns its file.
    fn unname(&mut self, path: &str) -> Option<FileId> {
        self.folders.remove(path);
        self.names.remove(path)
    }

    /// Whether the log should begin anew, from the files as they are. It then does.
    pub fn log_is_too_long(&mut self) -> bool {
        let is_long =
            self.logged > LONG_LOG && self.logged > 4 * self.files.values().map(Vec::len).sum::<usize>();
        if is_long {
            self.logged = 0;
        }
        is_long
    }

    /// A number for a new file.
    pub fn new_file(&self) -> FileId {
        self.files_made + 1
    }

    /// The file of this name.
    pub fn find(&self, path: &str) -> Option<FileId> {
        self.names.get(path).copied()
    }

    /// The same, with an error that names the path.
    pub fn must_find(&self, path: &str) -> Result<FileId> {
        self.find(path).ok_or_else(|| Error::new(ErrorKind::NotFound, format!("there is no file `{path}`")))
    }

    /// Whether this is a folder's name.
    pub fn is_folder(&self, path: &str) -> bool {
        path.is_empty() || self.folders.contains(path)
    }

    /// The names below a folder, each whole and from that folder on. A folder comes after its contents.
    pub fn below<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.names.keys().chain(self.folders.iter().rev()).filter_map(move |name| {
            let rest = name.strip_prefix(path)?;
            Some((name.as_str(), if path.is_empty() { rest } else { rest.strip_prefix('/')? }))
        })
    }

    /// The bytes of a file.
    pub fn contents(&self, file: FileId) -> &[u8] {
        self.files.get(&file).map_or(&[], Vec::as_slice)
    }
}
