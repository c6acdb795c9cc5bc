//! Opening and creating files.

use super::disk::{change, create, timestamp};
use super::paths::fail;
use super::tree::{Body, Change, Ino, InodeChange};
use super::{File, on_disk};
use crate::program::current_node::NodeState;
use std::io::{Error, ErrorKind, Result};
use std::path::Path;

/// Options that control how a file is opened, as in [`std::fs::OpenOptions`].
#[derive(Clone, Debug, Default)]
pub struct OpenOptions {
    pub(super) read: bool,
    write: bool,
    pub(super) append: bool,
    truncate: bool,
    create: bool,
    create_new: bool,
    mode: Option<u32>,
    /// Whether each write is followed by a sync, as with `O_SYNC`.
    pub(super) syncs_writes: bool,
    /// Whether the last component may not be a symbolic link, as with `O_NOFOLLOW`.
    rejects_symlink: bool,
    /// Whether the path must be a directory, as with `O_DIRECTORY`.
    requires_directory: bool,
}

macro_rules! options {
    ($($option:ident: $doc:literal),*) => {$(
        #[doc = $doc]
        pub fn $option(&mut self, $option: bool) -> &mut Self {
            self.$option = $option;
            self
        }
    )*};
}

impl OpenOptions {
    /// Creates a set of options that are all `false`.
    pub fn new() -> Self {
        Self::default()
    }

    options! {
        read: "Sets whether the file can be read.",
        write: "Sets whether the file can be written.",
        append: "Sets whether every write appends to the end of the file.",
        truncate: "Sets whether an existing file is truncated to length 0.",
        create: "Sets whether a missing file is created.",
        create_new: "Sets whether to create the file and fail if it already exists."
    }

    /// Sets the permissions of a new file. The default is `0o666`, and the umask is `0o022`.
    pub fn mode(&mut self, mode: u32) -> &mut Self {
        self.mode = Some(mode);
        self
    }

    /// Sets flags of `open(2)`. `O_SYNC`, `O_DSYNC`, `O_NOFOLLOW` and `O_DIRECTORY` take effect, and all
    /// others are ignored.
    #[cfg(unix)]
    pub fn custom_flags(&mut self, flags: i32) -> &mut Self {
        self.syncs_writes = flags & (libc::O_SYNC | libc::O_DSYNC) != 0;
        self.rejects_symlink = flags & libc::O_NOFOLLOW != 0;
        self.requires_directory = flags & libc::O_DIRECTORY != 0;
        self
    }

    pub(super) fn writes(&self) -> bool {
        self.write || self.append
    }

    /// Opens the file at `path` with these options.
    ///
    /// # Errors
    /// Fails if the options are invalid, the file does not exist and is not to be created, or it exists
    /// despite `create_new`.
    pub async fn open(&self, path: impl AsRef<Path>) -> Result<File> {
        let path = path.as_ref();
        let invalid = |text| Err(Error::new(ErrorKind::InvalidInput, text));
        if !self.writes() && (self.create || self.create_new || self.truncate || !self.read) {
            return invalid(
                "set `read`, `write` or `append`; `create` and `truncate` require `write` or `append`",
            );
        }
        if self.append && self.truncate && !self.create_new {
            return invalid("`append` and `truncate` cannot be combined");
        }
        on_disk(|current| {
            let ino = self.open_inode(current, path)?;
            Ok(File::new(ino, current.disk.open(ino), self.clone()))
        })
        .await
    }

    /// Finds or creates the inode, and truncates it if that was requested.
    pub(super) fn open_inode(&self, current: &mut NodeState, path: &Path) -> Result<Ino> {
        let follows = !self.rejects_symlink;
        let ino = if self.create || self.create_new {
            let now = timestamp(current);
            let mut found = current.disk.resolve_new(path, false, now)?;
            if follows && !self.create_new && !found.has_slash {
                found = current.disk.resolve_new(path, true, now)?;
            }
            if found.has_slash && found.entry().is_some() {
                return fail(libc::EISDIR);
            }
            match found.ino {
                Some(ino) if !self.create_new => ino,
                _ => {
                    // With `create_new`, this fails if the file exists.
                    let entry = found.vacant_entry()?;
                    return create(current, entry, Body::File(Vec::new()), self.mode.unwrap_or(0o666));
                }
            }
        } else {
            current.disk.find(path, follows)?
        };

        match current.disk.tree.inode(ino).body {
            Body::Directory { .. } if self.writes() => return fail(libc::EISDIR),
            Body::Directory { .. } => {}
            _ if self.requires_directory => return fail(libc::ENOTDIR),
            Body::Symlink(_) => return fail(libc::ELOOP),
            Body::Socket => return fail(libc::ENXIO),
            Body::File(_) if self.truncate => change(current, Change::Inode(ino, InodeChange::Resize(0))),
            Body::File(_) => {}
        }
        Ok(ino)
    }
}
