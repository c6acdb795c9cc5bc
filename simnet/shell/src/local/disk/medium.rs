//! The medium of a storage file: the few operations that it needs of a file system, and a medium in memory that a test can crash at any byte.

use std::io;

/// A folder with one journal in it, and sometimes the journal's successor.
///
/// Nothing is durable before a sync: bytes before [`sync`](Medium::sync) or [`sync_next`](Medium::sync_next), and the successor's taking
/// over before [`sync_folder`](Medium::sync_folder).
pub trait Medium {
    /// The whole journal, or `None` when there is none yet.
    ///
    /// # Errors
    /// Returns the error of the file system, here and below.
    fn read(&mut self) -> io::Result<Option<Vec<u8>>>;
    /// Adds bytes at the end of the journal.
    ///
    /// # Errors
    /// As above. Some of the bytes may have been added.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Adds bytes at the end that need no sync of their own: that of the next entry includes them. Until then they survive a kill, but no power
    /// failure.
    ///
    /// # Errors
    /// As above.
    fn mark(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.append(bytes)
    }
    /// Cuts the journal off after `length` bytes.
    ///
    /// # Errors
    /// As above.
    fn truncate(&mut self, length: u64) -> io::Result<()>;
    /// Makes the journal's bytes durable.
    ///
    /// # Errors
    /// As above. It is then unknown which bytes are durable, and a second attempt does not help (Rebello et al., *Can Applications Recover from fsync
    /// Failures?*, 2020).
    fn sync(&mut self) -> io::Result<()>;
    /// Writes the successor: a new file with these bytes. A successor that an earlier crash left is overwritten.
    ///
    /// # Errors
    /// As above.
    fn write_next(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Writes the successor piece by piece, so that memory need not hold it as a whole.
    ///
    /// # Errors
    /// As above.
    fn write_next_in_pieces(&mut self, pieces: &mut dyn Iterator<Item = Vec<u8>>) -> io::Result<()> {
        self.write_next(&pieces.flatten().collect::<Vec<u8>>())
    }
    /// Makes the successor's bytes durable.
    ///
    /// # Errors
    /// As above.
    fn sync_next(&mut self) -> io::Result<()>;
    /// The successor takes the journal's place and name.
    ///
    /// # Errors
    /// As above.
    fn replace(&mut self) -> io::Result<()>;
    /// Makes the replacement durable.
    ///
    /// # Errors
    /// As above.
    fn sync_folder(&mut self) -> io::Result<()>;
    /// Keeps a few bytes beside the journal, in the place of those kept before. They survive a kill. A power failure may bring back older ones.
    ///
    /// # Errors
    /// As above.
    fn keep_mark(&mut self, _mark: &[u8]) -> io::Result<()> {
        Ok(())
    }
    /// The bytes kept last; none in a new folder.
    ///
    /// # Errors
    /// As above.
    fn kept_mark(&mut self) -> io::Result<Vec<u8>> {
        Ok(Vec::new())
    }
    /// Remembers, durably, that the folder has a journal, and the number that ties the two together.
    ///
    /// # Errors
    /// As above.
    fn keep_number(&mut self, _number: [u8; 8]) -> io::Result<()> {
        Ok(())
    }
    /// The number kept last. `None` when the folder has never had a journal, as far as it knows.
    ///
    /// # Errors
    /// As above.
    fn kept_number(&mut self) -> io::Result<Option<[u8; 8]>> {
        Ok(None)
    }
    /// A number that no other folder has.
    fn new_number(&mut self) -> [u8; 8] {
        [1; 8]
    }
    /// The journal's name, for messages.
    fn name(&self) -> String;
}

/// A medium in memory, which lists the possible results of a crash.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    files: Vec<File>,
    /// The file that has the journal's name; first the durable one, then each change since the folder was synced.
    journal: Vec<Option<usize>>,
    next: Option<usize>,
    /// The marks kept beside the journal, oldest first: a power failure may bring back any.
    marks: Vec<Vec<u8>>,
    number: Option<[u8; 8]>,
    /// How many more operations succeed; the next one fails.
    pub operations_left: Option<u32>,
}

/// A file: its durable bytes, and each change since it was synced.
#[derive(Clone, Debug, Default)]
struct File {
    durable: Vec<u8>,
    changes: Vec<Change>,
}

#[derive(Clone, Debug)]
enum Change {
    Append(Vec<u8>),
    Truncate(usize),
}

impl Change {
    fn apply(&self, bytes: &mut Vec<u8>) {
        match self {
            Change::Append(more) => bytes.extend_from_slice(more),
            Change::Truncate(length) => bytes.truncate(*length),
        }
    }
}

/// The smallest piece that a torn write of [`Memory`] may lose within a write while a later one is there.
const SECTOR: usize = 8;

impl File {
    fn current(&self) -> Vec<u8> {
        let mut bytes = self.durable.clone();
        self.changes.iter().for_each(|change| change.apply(&mut bytes));
        bytes
    }

    fn sync(&mut self) {
        self.changes.drain(..).for_each(|change| change.apply(&mut self.durable));
    }

    /// All possible results of a crash for this file: changes up to any point, the last one cut at any byte, or whole but for a hole.
    fn after_crash(&self) -> Vec<Vec<u8>> {
        let mut bytes = self.durable.clone();
        let mut left = vec![bytes.clone()];
        for change in &self.changes {
            if let Change::Append(more) = change {
                for cut in 1..more.len() {
                    left.push([&bytes[..], &more[..cut]].concat());
                }
                left.extend(holed(&bytes, more));
            }
            change.apply(&mut bytes);
            left.push(bytes.clone());
        }
        left
    }
}

/// A disk writes sectors in any order: the file may have grown, and a run of its new sectors may still be zeros.
fn holed(bytes: &[u8], more: &[u8]) -> Vec<Vec<u8>> {
    let mut left = Vec::new();
    for begin in (0..more.len()).step_by(SECTOR) {
        for end in (begin..more.len()).step_by(SECTOR).map(|last| more.len().min(last + SECTOR)) {
            let mut holed = more.to_vec();
            holed[begin..end].fill(0);
            left.push([bytes, &holed].concat());
        }
    }
    left
}

impl Memory {
    /// A medium on which these bytes are durable.
    pub fn holding(journal: Option<Vec<u8>>) -> Self {
        let file = journal.map(|durable| File { durable, changes: Vec::new() });
        Memory {
            journal: vec![file.is_some().then_some(0)],
            files: Vec::from_iter(file),
            ..Memory::default()
        }
    }

    /// The same folder after a crash that left this journal, one of [`after_crash`](Memory::after_crash), and the mark kept so many marks ago.
    pub fn holding_beside(&self, journal: Option<Vec<u8>>, marks_ago: usize) -> Self {
        let left = self.marks.len().saturating_sub(marks_ago);
        Memory { marks: self.marks[..left].to_vec(), number: self.number, ..Memory::holding(journal) }
    }

    /// All possible results of a crash for the journal, each once.
    pub fn after_crash(&self) -> Vec<Option<Vec<u8>>> {
        let mut left: Vec<Option<Vec<u8>>> = Vec::new();
        for named in &self.journal {
            match named {
                None => left.push(None),
                Some(file) => left.extend(self.files[*file].after_crash().into_iter().map(Some)),
            }
        }
        left.sort();
        left.dedup();
        left
    }

    fn operate(&mut self) -> io::Result<()> {
        match &mut self.operations_left {
            Some(0) => Err(io::Error::new(io::ErrorKind::StorageFull, "no space left on the device")),
            Some(left) => {
                *left -= 1;
                Ok(())
            }
            None => Ok(()),
        }
    }

    fn file(&mut self) -> &mut File {
        let file = self.journal.last().copied().flatten().expect("there is a journal");
        &mut self.files[file]
    }
}

impl Medium for Memory {
    fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        if self.journal.is_empty() {
            self.journal.push(None);
        }
        Ok(self.journal.last().copied().flatten().map(|file| self.files[file].current()))
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        if let Err(full) = self.operate() {
            // A disk that fills up keeps the bytes that still fit.
            self.file().changes.push(Change::Append(bytes[..bytes.len() / 2].to_vec()));
            return Err(full);
        }
        self.file().changes.push(Change::Append(bytes.to_vec()));
        Ok(())
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.operate()?;
        self.file().changes.push(Change::Truncate(length as usize));
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.operate()?;
        self.file().sync();
        Ok(())
    }

    fn write_next(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.operate()?;
        self.files.push(File { durable: Vec::new(), changes: vec![Change::Append(bytes.to_vec())] });
        self.next = Some(self.files.len() - 1);
        Ok(())
    }

    fn sync_next(&mut self) -> io::Result<()> {
        self.operate()?;
        self.files[self.next.expect("the successor was written")].sync();
        Ok(())
    }

    fn replace(&mut self) -> io::Result<()> {
        self.operate()?;
        self.journal.push(self.next.take());
        Ok(())
    }

    fn sync_folder(&mut self) -> io::Result<()> {
        self.operate()?;
        self.journal.drain(..self.journal.len() - 1);
        Ok(())
    }

    fn keep_mark(&mut self, mark: &[u8]) -> io::Result<()> {
        self.operate()?;
        self.marks.push(mark.to_vec());
        Ok(())
    }

    fn kept_mark(&mut self) -> io::Result<Vec<u8>> {
        Ok(self.marks.last().cloned().unwrap_or_default())
    }

    fn keep_number(&mut self, number: [u8; 8]) -> io::Result<()> {
        self.operate()?;
        self.number = Some(number);
        Ok(())
    }

    fn kept_number(&mut self) -> io::Result<Option<[u8; 8]>> {
        Ok(self.number)
    }

    fn name(&self) -> String {
        "journal in memory".to_string()
    }
}
