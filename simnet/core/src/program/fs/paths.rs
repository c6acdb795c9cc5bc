//! Path resolution, with the rules and errors of Linux (see `path_resolution(7)`).

use super::disk::Disk;
use super::tree::{Body, Entry, FileName, Ino, ROOT, Timestamp, Tree};
use std::ffi::OsString;
use std::io::{Error, ErrorKind, Result};
use std::path::{Path, PathBuf};

/// The maximum number of symbolic links that one resolution follows.
const MAX_SYMLINKS: u32 = 40;
/// The maximum length of a file name, in bytes.
const MAX_NAME_LEN: usize = 255;
/// The maximum length of a path, in bytes.
const MAX_PATH_LEN: usize = 4_095;

/// Fails with the operating system's error `code`.
pub(super) fn fail<T>(code: i32) -> Result<T> {
    Err(Error::from_raw_os_error(code))
}

pub(super) fn os_string(bytes: &[u8]) -> OsString {
    cfg_select! {
        unix => std::os::unix::ffi::OsStringExt::from_vec(bytes.to_vec()),
        _ => String::from_utf8_lossy(bytes).into_owned().into(),
    }
}

/// Returns the bytes of `path`, or the error with which any system call rejects it.
pub(super) fn checked_bytes(path: &Path) -> Result<&[u8]> {
    match path.as_os_str().as_encoded_bytes() {
        bytes if bytes.contains(&0) => {
            Err(Error::new(ErrorKind::InvalidInput, "file name contained an unexpected NUL byte"))
        }
        [] => fail(libc::ENOENT),
        bytes if bytes.len() > MAX_PATH_LEN => fail(libc::ENAMETOOLONG),
        bytes => Ok(bytes),
    }
}

/// What a path refers to. All components but the last exist.
#[derive(Debug, Default)]
pub(super) struct Resolved {
    /// The directories that lead to the last component, without the root.
    parents: Vec<(FileName, Ino)>,
    /// The last component, which is empty for the root.
    pub name: FileName,
    /// The inode of the last component, if it exists.
    pub ino: Option<Ino>,
    /// Whether the path ends with a slash, and so must refer to a directory.
    pub has_slash: bool,
}

impl Resolved {
    fn directory(&self) -> Ino {
        self.parents.last().map_or(ROOT, |(_, ino)| *ino)
    }

    /// Returns the directory entry, or `None` if the last component is `.`, `..` or the root.
    pub fn entry(&self) -> Option<Entry> {
        match &self.name[..] {
            b"" | b"." | b".." => None,
            _ => Some(Entry { directory: self.directory(), name: self.name.clone() }),
        }
    }

    /// Returns the entry for a new file, or fails if the name is taken.
    pub fn vacant_entry(&self) -> Result<Entry> {
        match self.entry() {
            Some(entry) if self.ino.is_none() => Ok(entry),
            _ => fail(libc::EEXIST),
        }
    }

    /// Returns the inode, or fails if it does not exist or is not the directory that the path asks for.
    pub fn existing(&self, tree: &Tree) -> Result<Ino> {
        match self.ino {
            None => fail(libc::ENOENT),
            Some(ino) if self.has_slash && !tree.is_directory(ino) => fail(libc::ENOTDIR),
            Some(ino) => Ok(ino),
        }
    }

    /// Returns whether the path leads through the directory `ino`.
    pub fn is_inside(&self, ino: Ino) -> bool {
        self.parents.iter().any(|(_, parent)| *parent == ino)
    }

    /// Returns the absolute path without `.`, `..` and symbolic links.
    pub fn canonical(&self) -> PathBuf {
        let mut path = PathBuf::from("/");
        for (name, _) in &self.parents {
            path.push(os_string(name));
        }
        if self.entry().is_some() {
            path.push(os_string(&self.name));
        }
        path
    }
}

/// Why a resolution stopped early.
enum Stop {
    /// A directory before the last component does not exist.
    Missing(Entry),
    Failed(i32),
}

/// Resolves `path` from the root. A symbolic link in the last component is followed only if `follows`.
fn walk(tree: &Tree, path: &[u8], follows: bool) -> std::result::Result<Resolved, Stop> {
    fn components(path: &[u8]) -> impl Iterator<Item = &[u8]> {
        path.rsplit(|byte| *byte == b'/').filter(|name| !name.is_empty())
    }

    let mut found = Resolved { has_slash: path.ends_with(b"/"), ..Resolved::default() };
    // The remaining components, with the next one last.
    let mut remaining: Vec<&[u8]> = components(path).collect();
    let mut symlinks = 0;
    while let Some(name) = remaining.pop() {
        if let b"." | b".." = name {
            if name == b".." {
                found.parents.pop();
            }
            found.name = name.to_vec();
            continue;
        }
        if name.len() > MAX_NAME_LEN {
            return Err(Stop::Failed(libc::ENAMETOOLONG));
        }

        let directory = found.directory();
        let is_last = remaining.is_empty();
        let ino = tree.entries(directory).and_then(|entries| entries.get(name)).copied();
        match ino.map(|ino| (ino, &tree.inode(ino).body)) {
            Some((_, Body::Symlink(target))) if follows || !is_last => {
                symlinks += 1;
                if symlinks > MAX_SYMLINKS {
                    return Err(Stop::Failed(libc::ELOOP));
                }
                if target.starts_with(b"/") {
                    found.parents.clear();
                }
                found.has_slash |= is_last && target.ends_with(b"/");
                remaining.extend(components(target));
            }
            _ if is_last => return Ok(Resolved { name: name.to_vec(), ino, ..found }),
            Some((ino, Body::Directory { .. })) => found.parents.push((name.to_vec(), ino)),
            Some(_) => return Err(Stop::Failed(libc::ENOTDIR)),
            None => return Err(Stop::Missing(Entry { directory, name: name.to_vec() })),
        }
    }
    Ok(Resolved { ino: Some(found.directory()), ..found })
}

impl Disk {
    /// Resolves `path`. A symbolic link in the last component is followed only if `follows`.
    pub(super) fn resolve(&self, path: &Path, follows: bool) -> Result<Resolved> {
        match walk(&self.tree, checked_bytes(path)?, follows) {
            Ok(found) => Ok(found),
            Err(Stop::Missing(_)) => fail(libc::ENOENT),
            Err(Stop::Failed(code)) => fail(code),
        }
    }

    /// Returns the inode at `path`. A trailing slash makes even `follows == false` follow a symbolic link.
    pub(super) fn find(&self, path: &Path, follows: bool) -> Result<Ino> {
        let follows = follows || checked_bytes(path)?.ends_with(b"/");
        self.resolve(path, follows)?.existing(&self.tree)
    }

    /// Resolves the path of something to create. Missing directories are assumed to belong to the machine and
    /// are staged, unless the program has removed them or created their parent, or the test has listed all
    /// directories.
    pub(super) fn resolve_new(&mut self, path: &Path, follows: bool, now: Timestamp) -> Result<Resolved> {
        while let Err(Stop::Missing(entry)) = walk(&self.tree, checked_bytes(path)?, follows)
            && !self.has_known_directories
            && self.tree.may_preexist(&entry)
        {
            self.stage_creation(entry, Body::directory(true), 0o777, now);
        }
        self.resolve(path, follows)
    }
}
