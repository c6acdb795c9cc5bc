//! A file that grows at its end, into room that was written beforehand.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};

/// So many zeros are written behind the file's bytes when it has no room left: a sync is faster by a third or more when it overwrites bytes on the
/// disk than when it needs new blocks.
static ROOM: [u8; 256 << 10] = [0; 256 << 10];

/// A file that is appended to, and its bytes that wait for the next sync.
#[derive(Debug)]
pub(super) struct Growing {
    file: File,
    /// The length of the file, with the room behind its bytes.
    length: u64,
    /// How many bytes the file has got.
    written: u64,
    /// The bytes that follow these.
    waiting: Vec<u8>,
}

impl Growing {
    /// Goes on behind all bytes of `file`.
    pub(super) fn open(file: File) -> io::Result<Self> {
        let length = file.metadata()?.len();
        Ok(Growing { file, length, written: length, waiting: Vec::new() })
    }

    /// Adds bytes at the end. The file gets them with the next [`Growing::sync`].
    pub(super) fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let end = self.written + (self.waiting.len() + bytes.len()) as u64;
        if end > self.length {
            write_at(&self.file, end, &ROOM)?;
            self.length = end + ROOM.len() as u64;
        }
        self.waiting.extend_from_slice(bytes);
        Ok(())
    }

    /// Makes all bytes durable.
    pub(super) fn sync(&mut self) -> io::Result<()> {
        self.write()?;
        self.file.sync_data()
    }

    fn write(&mut self) -> io::Result<()> {
        write_at(&self.file, self.written, &self.waiting)?;
        self.written += self.waiting.len() as u64;
        self.waiting.clear();
        // A large write gives its memory back.
        self.waiting.shrink_to(ROOM.len());
        Ok(())
    }

    /// Cuts the file off after `end` bytes, which it has got.
    pub(super) fn cut(&mut self, end: u64) -> io::Result<()> {
        self.file.set_len(end)?;
        (self.length, self.written) = (end, end);
        self.waiting.clear();
        Ok(())
    }

    /// Replaces all bytes of the file.
    pub(super) fn fill(&mut self, pieces: &mut dyn Iterator<Item = Vec<u8>>) -> io::Result<()> {
        self.cut(0)?;
        for piece in pieces {
            write_at(&self.file, self.written, &piece)?;
            self.written += piece.len() as u64;
        }
        self.length = self.written;
        Ok(())
    }

    /// Writes what no sync has written, and gives up the room behind it.
    pub(super) fn close(&mut self) -> io::Result<()> {
        self.write()?;
        if self.length > self.written { self.cut(self.written) } else { Ok(()) }
    }

    /// All bytes of the file and the room behind them, also those that no sync has written.
    pub(super) fn read(&self) -> io::Result<Vec<u8>> {
        let mut bytes = whole(&self.file)?;
        let (from, end) = (self.written as usize, self.written as usize + self.waiting.len());
        bytes.resize(bytes.len().max(end), 0);
        bytes[from..end].copy_from_slice(&self.waiting);
        Ok(bytes)
    }
}

/// All bytes of a file.
pub(super) fn whole(mut file: &File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(0))?;
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Writes these bytes at this place of the file.
#[cfg(unix)]
pub(super) fn write_at(file: &File, at: u64, bytes: &[u8]) -> io::Result<()> {
    std::os::unix::fs::FileExt::write_all_at(file, bytes, at)
}

#[cfg(not(unix))]
pub(super) fn write_at(mut file: &File, at: u64, bytes: &[u8]) -> io::Result<()> {
    file.seek(SeekFrom::Start(at))?;
    io::Write::write_all(&mut file, bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_has_all_synced_bytes_and_zeros_behind_them() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        std::fs::write(&path, b"head").unwrap();
        let mut file = Growing::open(File::options().read(true).write(true).open(&path).unwrap()).unwrap();
        let mut expected = b"head".to_vec();
        for (number, length) in [1, 4091, 4096, 3, 600_000, 0, 8192, 77].into_iter().enumerate() {
            let more = vec![number as u8 + 1; length];
            expected.extend(&more);
            file.append(&more).unwrap();
            file.sync().unwrap();
            let found = std::fs::read(&path).unwrap();
            let (bytes, room) = found.split_at(expected.len());
            assert!(bytes == expected, "after {length} bytes more");
            assert!(room.iter().all(|byte| *byte == 0));
        }
        file.append(b"unsynced").unwrap();
        expected.extend(b"unsynced");
        assert!(file.read().unwrap().starts_with(&expected));
        file.close().unwrap();
        assert!(std::fs::read(&path).unwrap() == expected);
        file.cut(5000).unwrap();
        file.append(b"end").unwrap();
        file.sync().unwrap();
        file.close().unwrap();
        assert!(std::fs::read(&path).unwrap() == [&expected[..5000], b"end"].concat());
    }
}
