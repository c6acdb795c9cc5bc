//! The spool: an on-disk queue of lines for the server, which survives server outages and restarts of this
//! program.
//!
//! A checkpoint file, `SPOOL.mark`, holds the **mark**: the number of bytes at the start of the spool that no
//! longer need to be sent. The file has a fixed length and is overwritten by a single write, which works even
//! on a full disk. So each line is sent at least once, whenever the program is killed. The checkpoint file
//! also distinguishes a spool, which is emptied, from an ordinary line protocol file, which is not.

use crate::file::{FileSink, whole_lines};
use crate::line::MAX_LINE_BYTES;
use crate::sink::SinkError;
use std::fs::{self, OpenOptions};
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

mod compaction;
mod lines;
mod mark;

/// The maximum size of a batch in bytes: one line of the maximum length, and its newline.
pub const MOST_BYTES: usize = MAX_LINE_BYTES + 1;

/// An open spool file. Offsets are logical: they keep increasing when the file is emptied or compacted.
#[derive(Debug)]
pub struct Spool {
    file: FileSink,
    path: PathBuf,
    /// The logical offset of the file's first byte.
    base: u64,
    /// The maximum length of the file.
    max_bytes: u64,
    /// The number of bytes at the start of the file whose lines no longer need to be sent.
    mark: u64,
    /// Whether this is a user's line protocol file that is being uploaded, and so must not be modified.
    read_only: bool,
    /// Compaction is attempted only if at most this many bytes must be copied. After a failed compaction, for
    /// example on a full disk, the limit is half of the length that could not be copied.
    max_copy_bytes: u64,
}

impl Spool {
    /// Opens or creates a spool that may grow to `max_bytes`. A torn last line is removed.
    ///
    /// # Errors
    /// Fails if the file cannot be opened, is locked by another program, or has an invalid checkpoint file.
    pub fn open(path: impl AsRef<Path>, max_bytes: u64) -> Result<Self, SinkError> {
        let path = path.as_ref().to_path_buf();
        let file = FileSink::append(&path)?;
        // Remove the partial copy that a crash during compaction may have left.
        let _ = fs::remove_file(with_suffix(&path, "new"));
        let mut spool =
            Spool { file, path, base: 0, max_bytes, mark: 0, read_only: false, max_copy_bytes: u64::MAX };
        let mark = spool.read_mark()?;
        spool.write_mark(mark)?;
        Ok(spool)
    }

    /// Wraps an open file as a read-only spool. The dead-letter file is named after `path`.
    pub(super) fn of_lines(file: FileSink, path: PathBuf) -> Self {
        Spool { file, path, base: 0, max_bytes: 0, mark: 0, read_only: true, max_copy_bytes: 0 }
    }

    /// Returns the offset before which no line needs to be sent.
    pub fn settled(&self) -> u64 {
        self.base + self.mark
    }

    /// Returns the offset after the last line.
    pub fn end(&self) -> u64 {
        self.base + self.file.length()
    }

    /// Appends `lines`, which must be complete lines, and returns true. If the file would then be longer than
    /// `max_bytes`, it appends nothing and returns false. An exact fit is allowed.
    ///
    /// # Errors
    /// Fails if the write fails, in which case the file is unchanged.
    pub fn append(&mut self, lines: &str) -> Result<bool, SinkError> {
        // solution: begin — Part E: append to the spool within its size limit
        if self.file.length() + lines.len() as u64 > self.max_bytes {
            return Ok(false);
        }
        self.file.append_lines(lines)?;
        Ok(true)
        // solution: end
    }

    /// Reads a batch of complete lines from offset `from`, and returns it with its end offset. The batch has
    /// at most `max_lines` lines (but at least one) and at most [`MOST_BYTES`] bytes.
    ///
    /// If the first line is longer than that, it is not loaded: the result has no bytes, and the offset of
    /// that line's end. This program never writes such a line.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn read(&mut self, from: u64, max_lines: usize) -> Result<(Vec<u8>, u64), SinkError> {
        assert!((self.base..self.end()).contains(&from), "offset {from} is outside {self:?}");
        let mut bytes =
            self.bytes(from - self.base, MOST_BYTES).map_err(|why| self.file.failed("read", why))?;
        let Some(length) = batch_length(&bytes, max_lines) else {
            return Ok((Vec::new(), self.end_of_line(from)?));
        };
        bytes.truncate(length);
        Ok((bytes, from + length as u64))
    }

    /// Returns the path of the dead-letter file, `SPOOL.rejected`.
    pub fn rejected_path(&self) -> PathBuf {
        with_suffix(&self.path, "rejected")
    }
}

/// Returns the length in bytes of the first `max_lines` complete lines of `bytes`, including their newlines,
/// or of all complete lines if there are fewer.
///
/// A `max_lines` of 0 counts as 1. Returns `None` if `bytes` contains no `\n`. The bytes need not be UTF-8.
pub fn batch_length(bytes: &[u8], max_lines: usize) -> Option<usize> {
    // solution: begin — Part E: find the length of the next batch
    let ends = bytes.iter().enumerate().filter(|(_, byte)| **byte == b'\n').map(|(at, _)| at + 1);
    ends.take(max_lines.max(1)).last()
    // solution: end
}

fn with_suffix(path: &Path, what: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".");
    name.push(what);
    name.into()
}
