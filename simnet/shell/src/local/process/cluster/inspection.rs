//! Reads the data directory of a stopped node without changing it, and copies its intact part.

use super::contradiction;
use super::record::{self, Record};
use crate::local::disk::folder::{JOURNAL, LOCK, MARK, NEXT, copy_number, create_dir_durably};
use crate::local::disk::journal::{self, IntactPrefix};
use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The contents of a data directory. No node can start on the directory while this value exists.
#[derive(Debug)]
pub struct Inspection {
    /// What the journal holds before and after its first damage.
    pub journal: IntactPrefix,
    directory: PathBuf,
    journal_bytes: Vec<u8>,
    record: io::Result<Option<Record>>,
    lock: Option<File>,
}

impl Inspection {
    /// Reads `directory`, which needs no write permission.
    ///
    /// # Errors
    /// Fails if a node is using the directory, or if its journal is missing or cannot be read.
    pub fn read(directory: &Path) -> io::Result<Self> {
        let shown = directory.display();
        let lock = File::open(directory.join(LOCK)).ok();
        if let Some(Err(TryLockError::WouldBlock)) = lock.as_ref().map(File::try_lock_shared) {
            return Err(io::Error::other(format!(
                "the data directory {shown} is locked by another process; next: stop that process"
            )));
        }

        let Some(journal_bytes) = read_if_present(&directory.join(JOURNAL))? else {
            return Err(io::Error::other(format!(
                "{shown} has no file `{JOURNAL}`; next: name the data directory of one member"
            )));
        };
        let mark = read_if_present(&directory.join(MARK))?.unwrap_or_default();
        Ok(Inspection {
            journal: journal::intact_prefix(&journal_bytes, &mark),
            directory: directory.to_owned(),
            journal_bytes,
            record: Record::read(directory),
            lock,
        })
    }

    /// Returns the file names of the copies that a node has kept in `directory`, one before each repair of its journal.
    ///
    /// # Errors
    /// Fails if the directory cannot be listed.
    pub fn kept_copies(directory: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(directory).map_err(|error| read_error(directory, &error))? {
            let name = entry?.file_name().to_string_lossy().into_owned();
            if copy_number(&name).is_some() {
                names.push(name);
            }
        }
        names.sort_by_key(|name| copy_number(name));
        Ok(names)
    }

    /// Reads the [kept copy](Self::kept_copies) `name` in place of the journal.
    ///
    /// # Errors
    /// Fails if the copy cannot be read.
    pub fn read_kept_copy(&self, name: &str) -> io::Result<Self> {
        let path = self.directory.join(name);
        let journal_bytes = fs::read(&path).map_err(|error| read_error(&path, &error))?;
        Ok(Inspection {
            // The sync marker describes the repaired journal.
            journal: journal::intact_prefix(&journal_bytes, &[]),
            directory: self.directory.clone(),
            journal_bytes,
            record: Record::read(&self.directory),
            lock: self.lock.as_ref().map(File::try_clone).transpose()?,
        })
    }

    /// Returns the program that wrote the directory, if that is recorded.
    pub fn program(&self) -> Option<&str> {
        match &self.record {
            Ok(Some(record)) => Some(&record.program),
            _ => None,
        }
    }

    /// Describes the member and its cluster, in lines of the form `name: value`.
    pub fn describe_cluster(&self) -> String {
        let record = match &self.record {
            Ok(Some(record)) => record,
            Ok(None) => return format!("cluster: unknown, because there is no {}", record::FILE),
            Err(error) => return format!("cluster: {error}"),
        };
        let tokens = record.identity.tokens.iter().map(|(name, token)| format!("{name}={token:016x}"));
        format!(
            "member: {} of `{}`\ncluster: {} (initial members: {})\ncluster identity: {}",
            record.member,
            record.program,
            record.members.join(" "),
            record.initial_members.join(" "),
            Vec::from_iter(tokens).join(" ")
        )
    }

    /// Returns why the directory is marked as [contradicted](super#when-committed-entries-are-contradicted), if it is.
    ///
    /// # Errors
    /// Fails if the mark cannot be read.
    pub fn contradiction(&self) -> io::Result<Option<String>> {
        contradiction::read(&self.directory)
    }

    /// Creates the data directory `copy`, whose journal ends before the first damage.
    ///
    /// # Errors
    /// Fails if `copy` exists or is inside the inspected directory, or on an I/O error.
    pub fn copy_intact_prefix(&self, copy: &Path) -> io::Result<()> {
        if copy.exists() {
            return Err(io::Error::other("it already exists; next: name a new directory"));
        }
        let copy = std::path::absolute(copy)?;
        let existing_parent = copy.ancestors().find_map(|parent| parent.canonicalize().ok());
        if existing_parent.unwrap_or_default().starts_with(self.directory.canonicalize()?) {
            return Err(io::Error::other("it is inside the original; next: name a directory outside of it"));
        }

        // A node refuses a directory that has an ID in its lock file but no journal, so the journal comes last.
        // The sync marker is left out, because it describes the whole journal.
        create_dir_durably(&copy)?;
        for name in [LOCK, record::FILE, contradiction::FILE] {
            if let Some(bytes) = read_if_present(&self.directory.join(name))? {
                write_new(&copy.join(name), &bytes)?;
            }
        }
        write_new(&copy.join(NEXT), &self.journal_bytes[..self.journal.length])?;
        fs::rename(copy.join(NEXT), copy.join(JOURNAL))?;
        File::open(&copy)?.sync_all()
    }
}

fn read_if_present(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(read_error(path, &error)),
    }
}

fn read_error(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("could not read {}: {error}", path.display()))
}

fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::create_new(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}
