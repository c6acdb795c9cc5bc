//! The log: a file with one JSON entry per line, and a copy in memory.

use crate::message::{Epoch, Record};
use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

/// The maximum number of records in one message.
const MAX_BATCH: usize = 256;

/// A line of the file.
#[derive(Serialize, Deserialize)]
enum Entry {
    Epoch(Epoch),
    Record(Record),
}

/// A broker's durable state. Each method syncs its changes before it returns.
pub struct Log {
    file: File,
    records: Vec<Record>,
    /// The number of each publisher's latest record. It is derived from the records, so it survives a restart and
    /// a failover.
    latest: HashMap<String, u64>,
    epoch: Epoch,
}

impl Log {
    /// Opens the log in `directory`, or creates an empty one.
    pub fn open(directory: &Path) -> Result<Self> {
        fs::create_dir_all(directory)?;
        let path = directory.join("log");
        let file = File::options().create(true).append(true).open(&path)?;
        // A new file is durable only once its directory is.
        File::open(directory)?.sync_all()?;

        // A crash may have left part of a line, whose record was never acknowledged.
        let mut bytes = fs::read(&path)?;
        while bytes.last().is_some_and(|byte| *byte != b'\n') {
            bytes.pop();
        }
        file.set_len(bytes.len() as u64)?;
        // It may also have left whole lines that were never synced, and a retry of those is about to be acknowledged.
        file.sync_data()?;

        let mut log = Log { file, records: Vec::new(), latest: HashMap::new(), epoch: 0 };
        for entry in serde_json::Deserializer::from_slice(&bytes).into_iter() {
            log.apply(entry.with_context(|| format!("{} is damaged", path.display()))?);
        }
        Ok(log)
    }

    /// Returns the number of records.
    pub fn len(&self) -> usize {
        self.records.len()
    }

    /// Returns the epoch of the latest leader that this broker has been or has followed.
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Returns a batch of the records that follow the first `offset`.
    pub fn read(&self, offset: usize) -> Vec<Record> {
        self.records.iter().skip(offset).take(MAX_BATCH).cloned().collect()
    }

    /// Appends those of `records` that the log does not have yet.
    pub fn append(&mut self, records: Vec<Record>) -> Result<()> {
        for record in records {
            let latest = self.latest.get(&record.publisher).copied().unwrap_or(0);
            if record.number > latest {
                self.write(Entry::Record(record))?;
            }
        }
        Ok(self.file.sync_data()?)
    }

    /// Records that `epoch` has begun.
    pub fn set_epoch(&mut self, epoch: Epoch) -> Result<()> {
        self.write(Entry::Epoch(epoch))?;
        Ok(self.file.sync_data()?)
    }

    /// Deletes all records, and records that `epoch` has begun.
    pub fn reset(&mut self, epoch: Epoch) -> Result<()> {
        self.file.set_len(0)?;
        self.records.clear();
        self.latest.clear();
        self.set_epoch(epoch)
    }

    fn write(&mut self, entry: Entry) -> Result<()> {
        let line = serde_json::to_string(&entry)? + "\n";
        self.file.write_all(line.as_bytes())?;
        self.apply(entry);
        Ok(())
    }

    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Epoch(epoch) => self.epoch = epoch,
            Entry::Record(record) => {
                self.latest.insert(record.publisher.clone(), record.number);
                self.records.push(record);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(number: u64) -> Record {
        Record { publisher: "ada".to_owned(), number, text: format!("line {number}") }
    }

    /// No experiment causes this, because a killed process completes its `write`.
    #[test]
    fn partial_last_line_is_dropped() {
        let directory = tempfile::tempdir().unwrap();
        let mut log = Log::open(directory.path()).unwrap();
        log.append(vec![record(1)]).unwrap();
        log.file.write_all(b"{\"Record\":{\"publ").unwrap();

        let mut log = Log::open(directory.path()).unwrap();
        log.append(vec![record(1), record(2)]).unwrap();

        assert_eq!(Log::open(directory.path()).unwrap().read(0), [record(1), record(2)]);
    }
}
