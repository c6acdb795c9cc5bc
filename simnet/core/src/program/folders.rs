//! The part of `tokio::fs` that makes, lists and removes folders.

use super::disk::{Change, Disk, text_of};
use super::fs::{Metadata, change, metadata, on_disk};
use std::ffi::OsString;
use std::io::{Error, ErrorKind, Result};
use std::path::{Path, PathBuf};

fn must_be_folder(disk: &Disk, path: &str) -> Result<()> {
    match disk.find(path) {
        Some(_) => Err(ErrorKind::NotADirectory.into()),
        None if disk.is_folder(path) => Ok(()),
        None => Err(Error::new(ErrorKind::NotFound, format!("there is no folder `{path}`"))),
    }
}

/// Makes a folder.
///
/// # Errors
/// When a file or folder has this name.
pub async fn create_dir(path: impl AsRef<Path>) -> Result<()> {
    create(text_of(path.as_ref()), true).await
}

/// Makes a folder and those above it, unless they are there.
///
/// # Errors
/// When a file has this name.
pub async fn create_dir_all(path: impl AsRef<Path>) -> Result<()> {
    create(text_of(path.as_ref()), false).await
}

async fn create(path: String, must_be_new: bool) -> Result<()> {
    on_disk(|here| {
        let exists = here.disk.is_folder(&path);
        if here.disk.find(&path).is_some() || exists && must_be_new {
            return Err(ErrorKind::AlreadyExists.into());
        }
        if !exists {
            change(here, Change::Folder { path });
        }
        Ok(())
    })
    .await
}

/// Removes an empty folder.
///
/// # Errors
/// When it is missing, or not empty.
pub async fn remove_dir(path: impl AsRef<Path>) -> Result<()> {
    remove(text_of(path.as_ref()), true).await
}

/// Removes a folder with all that lies in it.
///
/// # Errors
/// When it is missing.
pub async fn remove_dir_all(path: impl AsRef<Path>) -> Result<()> {
    remove(text_of(path.as_ref()), false).await
}

async fn remove(path: String, must_be_empty: bool) -> Result<()> {
    on_disk(|here| {
        must_be_folder(&here.disk, &path)?;
        let below: Vec<String> = here.disk.below(&path).map(|(whole, _)| whole.to_owned()).collect();
        if must_be_empty && !below.is_empty() {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }
        below.into_iter().chain([path]).for_each(|path| change(here, Change::Unlink { path }));
        Ok(())
    })
    .await
}

/// Lists a folder. The seed decides the order, since a real file system promises none.
///
/// # Errors
/// When it is missing.
pub async fn read_dir(path: impl AsRef<Path>) -> Result<ReadDir> {
    let folder = path.as_ref().to_owned();
    on_disk(|here| {
        let path = text_of(&folder);
        must_be_folder(&here.disk, &path)?;
        let names = here.disk.below(&path).filter(|(_, rest)| !rest.contains('/'));
        let mut entries: Vec<_> = names.map(|(_, name)| DirEntry(folder.join(name))).collect();
        here.random.shuffle(&mut entries);
        Ok(ReadDir(entries))
    })
    .await
}

/// The entries of a folder.
#[derive(Debug)]
pub struct ReadDir(Vec<DirEntry>);

impl ReadDir {
    /// The next entry, or `None` after the last.
    pub async fn next_entry(&mut self) -> Result<Option<DirEntry>> {
        Ok(self.0.pop())
    }
}

/// A file or folder in a folder.
#[derive(Debug)]
pub struct DirEntry(PathBuf);

impl DirEntry {
    /// The listed folder's path, with this entry's name.
    pub fn path(&self) -> PathBuf {
        self.0.clone()
    }

    /// Its name.
    pub fn file_name(&self) -> OsString {
        self.0.file_name().unwrap_or_default().to_owned()
    }

    /// Its length and kind.
    pub async fn metadata(&self) -> Result<Metadata> {
        metadata(&self.0).await
    }

    /// Its kind.
    pub async fn file_type(&self) -> Result<Metadata> {
        self.metadata().await
    }
}
