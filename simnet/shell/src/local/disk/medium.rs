//! The file system operations that storage needs, and an in-memory implementation that tests can crash at any
//! byte.

use std::io;

/// A directory that holds one journal and, during compaction, its **successor**: the file that will replace
/// it.
///
/// Nothing is durable until it is synced: the journal by [`sync`](Medium::sync), the successor by
/// [`sync_next`](Medium::sync_next), and the rename by [`sync_folder`](Medium::sync_folder).
pub trait Medium {
    /// Reads the whole journal, or returns `None` if there is none yet.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn read(&mut self) -> io::Result<Option<Vec<u8>>>;
    /// Appends bytes to the journal.
    ///
    /// # Errors
    /// Returns any I/O error. Some of the bytes may have been appended.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Appends bytes that will be synced together with the next entry. Until then, they survive a killed
    /// process but not a power failure.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn mark(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.append(bytes)
    }
    /// Truncates the journal to `length` bytes.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn truncate(&mut self, length: u64) -> io::Result<()>;
    /// Makes the journal's bytes durable.
    ///
    /// # Errors
    /// Returns any I/O error. It is then unknown which bytes are durable, and retrying does not help (Rebello
    /// et al., *Can Applications Recover from fsync Failures?*, 2020).
    fn sync(&mut self) -> io::Result<()>;
    /// Writes `bytes` to the successor (the file that will replace the journal after compaction), overwriting
    /// any successor left by a crash.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn write_next(&mut self, bytes: &[u8]) -> io::Result<()>;
    /// Writes the successor (the compacted journal) piece by piece, so that it need not be held in memory at
    /// once.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn write_next_in_pieces(&mut self, pieces: &mut dyn Iterator<Item = Vec<u8>>) -> io::Result<()> {
        self.write_next(&pieces.flatten().collect::<Vec<u8>>())
    }
    /// Makes the bytes of the successor (the compacted journal) durable.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn sync_next(&mut self) -> io::Result<()>;
    /// Atomically renames the successor (the compacted journal) over the current journal.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn replace(&mut self) -> io::Result<()>;
    /// Syncs the directory, which makes the rename durable.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn sync_folder(&mut self) -> io::Result<()>;
    /// Overwrites the sync marker, which records how far the journal is synced. The new marker survives a
    /// killed process, but a power failure may restore an older one.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn keep_mark(&mut self, _mark: &[u8]) -> io::Result<()> {
        Ok(())
    }
    /// Reads the sync marker, which records how far the journal is synced. It is empty in a new directory.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn kept_mark(&mut self) -> io::Result<Vec<u8>> {
        Ok(Vec::new())
    }
    /// Durably stores the directory ID, which records that a journal exists and ties that journal to this
    /// directory.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn keep_number(&mut self, _number: [u8; 8]) -> io::Result<()> {
        Ok(())
    }
    /// Reads the directory ID, or returns `None` if the directory has no record of ever holding a journal.
    ///
    /// # Errors
    /// Returns any I/O error.
    fn kept_number(&mut self) -> io::Result<Option<[u8; 8]>> {
        Ok(None)
    }
    /// Keeps a durable copy of the journal, which is damaged and about to be replaced. An earlier copy is never
    /// overwritten.
    ///
    /// # Errors
    /// Returns any I/O error except a lack of space, which only causes a warning.
    fn keep_damaged_copy(&mut self) -> io::Result<()> {
        Ok(())
    }
    /// Generates a unique directory ID.
    fn new_number(&mut self) -> [u8; 8] {
        [1; 8]
    }
    /// Returns the journal's name, for error messages.
    fn name(&self) -> String;
}

/// An in-memory medium that can enumerate every state that a crash could leave.
#[derive(Clone, Debug, Default)]
pub struct Memory {
    files: Vec<File>,
    /// The indices in `files` that the journal's name may refer to after a crash: first the durable one, then
    /// one for each rename since the directory was last synced.
    journal: Vec<Option<usize>>,
    next: Option<usize>,
    /// Every sync marker written, oldest first. A power failure may restore any of them.
    marks: Vec<Vec<u8>>,
    number: Option<[u8; 8]>,
    /// The number of operations that will succeed before the disk reports that it is full; `None` means no
    /// limit.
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

/// The sector size of [`Memory`], in bytes. A torn write may lose a sector while keeping later ones.
const SECTOR: usize = 8;

impl File {
    fn current(&self) -> Vec<u8> {
        let mut bytes = self.durable.clone();
        for change in self.changes.iter() {
            change.apply(&mut bytes);
        }
        bytes
    }

    fn sync(&mut self) {
        for change in self.changes.drain(..) {
            change.apply(&mut self.durable);
        }
    }

    /// Returns every state that a crash could leave: any prefix of the changes, with the last append cut at
    /// any byte or missing a range of sectors.
    fn after_crash(&self) -> Vec<Vec<u8>> {
        let mut bytes = self.durable.clone();
        let mut left = vec![bytes.clone()];
        for change in &self.changes {
            if let Change::Append(more) = change {
                for cut in 1..more.len() {
                    left.push([&bytes[..], &more[..cut]].concat());
                }
                left.extend(with_hole(&bytes, more));
            }
            change.apply(&mut bytes);
            left.push(bytes.clone());
        }
        left
    }
}

/// Returns `bytes` followed by `more`, once for each range of sectors in `more` zeroed. A disk may write
/// sectors in any order.
fn with_hole(bytes: &[u8], more: &[u8]) -> Vec<Vec<u8>> {
    let mut left = Vec::new();
    for begin in (0..more.len()).step_by(SECTOR) {
        for end in (begin..more.len()).step_by(SECTOR).map(|last| more.len().min(last + SECTOR)) {
            let mut with_hole = more.to_vec();
            with_hole[begin..end].fill(0);
            left.push([bytes, &with_hole].concat());
        }
    }
    left
}

impl Memory {
    /// Creates a medium whose durable journal is `journal`.
    pub fn holding(journal: Option<Vec<u8>>) -> Self {
        match journal {
            Some(durable) => {
                let file = File { durable, changes: Vec::new() };
                Memory { journal: vec![Some(0)], files: vec![file], ..Memory::default() }
            }
            None => Memory { journal: vec![None], files: Vec::new(), ..Memory::default() },
        }
    }

    /// Returns this directory after a crash that left `journal` (one of [`after_crash`](Memory::after_crash))
    /// and lost the last `marks_ago` sync markers.
    pub fn holding_beside(&self, journal: Option<Vec<u8>>, marks_ago: usize) -> Self {
        let left = self.marks.len().saturating_sub(marks_ago);
        Memory { marks: self.marks[..left].to_vec(), number: self.number, ..Memory::holding(journal) }
    }

    /// Returns every distinct journal that a crash could leave.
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

    fn count_operation(&mut self) -> io::Result<()> {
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
        if let Err(full) = self.count_operation() {
            // A disk that fills up keeps the bytes that still fit.
            self.file().changes.push(Change::Append(bytes[..bytes.len() / 2].to_vec()));
            return Err(full);
        }
        self.file().changes.push(Change::Append(bytes.to_vec()));
        Ok(())
    }

    fn truncate(&mut self, length: u64) -> io::Result<()> {
        self.count_operation()?;
        self.file().changes.push(Change::Truncate(length as usize));
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.count_operation()?;
        self.file().sync();
        Ok(())
    }

    fn write_next(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.count_operation()?;
        self.files.push(File { durable: Vec::new(), changes: vec![Change::Append(bytes.to_vec())] });
        self.next = Some(self.files.len() - 1);
        Ok(())
    }

    fn sync_next(&mut self) -> io::Result<()> {
        self.count_operation()?;
        self.files[self.next.expect("the successor was written")].sync();
        Ok(())
    }

    fn replace(&mut self) -> io::Result<()> {
        self.count_operation()?;
        self.journal.push(self.next.take());
        Ok(())
    }

    fn sync_folder(&mut self) -> io::Result<()> {
        self.count_operation()?;
        self.journal.drain(..self.journal.len() - 1);
        Ok(())
    }

    fn keep_mark(&mut self, mark: &[u8]) -> io::Result<()> {
        self.count_operation()?;
        self.marks.push(mark.to_vec());
        Ok(())
    }

    fn kept_mark(&mut self) -> io::Result<Vec<u8>> {
        Ok(self.marks.last().cloned().unwrap_or_default())
    }

    fn keep_number(&mut self, number: [u8; 8]) -> io::Result<()> {
        self.count_operation()?;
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
