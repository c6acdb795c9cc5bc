//! The simulated `tokio::fs`, with the results and errors of Linux. A crash may lose unsynced changes: see
//! [Files](super#files) in the guide.

mod describe;
mod directories;
pub(super) mod disk;
mod durability;
mod file;
mod links;
mod metadata;
mod open_options;
mod paths;
#[cfg(unix)]
pub(super) mod socket_files;
mod tree;

pub use directories::{
    DirBuilder, DirEntry, ReadDir, create_dir, create_dir_all, read_dir, remove_dir, remove_dir_all,
};
pub use file::File;
pub use links::{canonicalize, hard_link, read_link, remove_file, rename, symlink};
#[cfg(unix)]
pub use metadata::set_permissions;
pub use metadata::{FileTimes, FileType, Metadata, metadata, symlink_metadata, try_exists};
pub use open_options::OpenOptions;

use super::current_node::{self, NodeState};
use std::io::{Error, ErrorKind, Result};
use std::path::Path;
use tree::{Change, Ino, InodeChange};

/// Yields to other tasks, then accesses the disk. tokio performs file operations on another thread, so the
/// simulation must allow the same races between tasks.
async fn on_disk<T>(f: impl FnOnce(&mut NodeState) -> T) -> T {
    super::task::yield_now().await;
    current_node::with(|current| {
        let result = f(current);
        // An operation that fails may still have added directories that are assumed to exist.
        disk::log_staged(current);
        result
    })
}

/// Returns the contents of the regular file `ino`.
fn read_inode(current: &mut NodeState, ino: Ino) -> Result<Vec<u8>> {
    if current.disk.tree.is_directory(ino) {
        return paths::fail(libc::EISDIR);
    }
    disk::maybe_fail(current, "read")?;
    Ok(current.disk.tree.contents(ino).to_vec())
}

/// Opens `path` as [`File::create`] does.
fn create_or_truncate(current: &mut NodeState, path: &Path) -> Result<Ino> {
    OpenOptions::new().write(true).create(true).truncate(true).open_inode(current, path)
}

/// Reads the entire contents of a file.
///
/// # Errors
/// Fails if the file does not exist.
pub async fn read(path: impl AsRef<Path>) -> Result<Vec<u8>> {
    let path = path.as_ref();
    on_disk(|current| read_inode(current, current.disk.find(path, true)?)).await
}

/// Reads the entire contents of a file into a string.
///
/// # Errors
/// Fails if the file does not exist or is not valid UTF-8.
pub async fn read_to_string(path: impl AsRef<Path>) -> Result<String> {
    String::from_utf8(read(path).await?).map_err(|error| Error::new(ErrorKind::InvalidData, error))
}

/// Creates a file with these contents, or replaces the contents of an existing file. This is not atomic, and
/// does not sync.
///
/// # Errors
/// Fails if `path` is a directory.
pub async fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> Result<()> {
    let path = path.as_ref();
    let contents = contents.as_ref();
    on_disk(|current| {
        let ino = create_or_truncate(current, path)?;
        file::write_at(current, ino, &mut 0, contents.to_vec())
    })
    .await
}

/// Copies the contents and permissions of a file, and returns the number of bytes copied.
///
/// # Errors
/// Fails if `from` is not a regular file, or `to` is a directory.
pub async fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> Result<u64> {
    let source = File::open(from.as_ref()).await?;
    let to = to.as_ref();
    let metadata = source.metadata().await?;
    if !metadata.is_file() {
        let text = "the source path is neither a regular file nor a symlink to a regular file";
        return Err(Error::new(ErrorKind::InvalidInput, text));
    }
    on_disk(|current| {
        let ino = create_or_truncate(current, to)?;
        let mode = current.disk.tree.inode(metadata.ino()).mode;
        if current.disk.tree.inode(ino).mode != mode {
            disk::change(current, Change::Inode(ino, InodeChange::Mode(mode)));
        }
        let bytes = read_inode(current, metadata.ino())?;
        let mut position = 0;
        file::write_at(current, ino, &mut position, bytes)?;
        Ok(position)
    })
    .await
}
