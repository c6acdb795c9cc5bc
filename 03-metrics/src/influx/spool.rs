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

/// The file is compacted (rewritten without the lines that no longer need to be sent) only once those lines
/// occupy this many bytes.
const COMPACTION_THRESHOLD_BYTES: u64 = 16 << 20;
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

    /// Returns whether `path` has been used as a spool, that is, whether it has a checkpoint file.
    pub fn is_used(path: impl AsRef<Path>) -> bool {
        with_suffix(path.as_ref(), "mark").exists()
    }

    /// Returns whether `path` can be used as a spool: it has a checkpoint file, or it is empty.
    pub fn is_one(path: impl AsRef<Path>) -> bool {
        let path = path.as_ref();
        with_suffix(path, "mark").exists() || fs::metadata(path).is_ok_and(|file| file.len() == 0)
    }

    fn mark_path(&self) -> PathBuf {
        with_suffix(&self.path, "mark")
    }

    fn read_mark(&mut self) -> Result<u64, SinkError> {
        let path = self.mark_path();
        let name = path.display().to_string();
        let malformed = |got: &str, expected| SinkError::Malformed {
            path: name.clone(),
            got: format!("`{}`", got.escape_debug()),
            expected,
            advice: "next: write 0 into it to send the whole spool again",
        };
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(why) if why.kind() == std::io::ErrorKind::NotFound => return Ok(0),
            Err(why) => return Err(SinkError::File { doing: "read", path: name, why }),
        };
        // A power failure can leave the checkpoint file empty. Sending all lines again is safe.
        if text.is_empty() {
            return Ok(0);
        }

        let mark: u64 = text.trim_end().parse().map_err(|_| malformed(&text, "a number of bytes"))?;
        if mark > self.file.length() {
            return Err(malformed(&text, "an offset within the spool"));
        }
        if mark > 0 {
            let before = self.bytes(mark - 1, 1).map_err(|why| self.file.failed("read", why))?;
            if whole_lines(&before).is_none() {
                return Err(malformed(&text, "the offset of a line boundary"));
            }
        }
        Ok(mark)
    }

    fn bytes(&mut self, from: u64, max_len: usize) -> std::io::Result<Vec<u8>> {
        let left = usize::try_from(self.file.length().saturating_sub(from)).unwrap_or(usize::MAX);
        let mut bytes = vec![0; left.min(max_len)];
        let file = self.file.file();
        file.seek(SeekFrom::Start(from))?;
        file.read_exact(&mut bytes)?;
        Ok(bytes)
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

    /// Returns the offset after the line that starts at `from`, however long it is.
    fn end_of_line(&mut self, from: u64) -> Result<u64, SinkError> {
        let mut at = from - self.base;
        loop {
            let bytes = self.bytes(at, MOST_BYTES).map_err(|why| self.file.failed("read", why))?;
            assert!(!bytes.is_empty(), "the spool does not end with a newline: {self:?}");
            if let Some(length) = batch_length(&bytes, 1) {
                return Ok(self.base + at + length as u64);
            }
            at += bytes.len() as u64;
        }
    }

    /// Counts the lines from offset `from` to the end.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn lines_after(&mut self, from: u64) -> Result<u64, SinkError> {
        let mut at = from - self.base;
        let mut lines = 0;
        while at < self.file.length() {
            let bytes = self.bytes(at, MOST_BYTES).map_err(|why| self.file.failed("read", why))?;
            lines += bytes.iter().filter(|byte| **byte == b'\n').count() as u64;
            at += bytes.len() as u64;
        }
        Ok(lines)
    }

    /// Records in the checkpoint file that the lines before `offset` need not be sent again, and reclaims
    /// their space when that is worthwhile.
    ///
    /// # Errors
    /// Fails if a file cannot be written. Some lines may then be sent again, but none is lost.
    pub fn settle(&mut self, offset: u64) -> Result<(), SinkError> {
        assert!(
            (self.settled()..=self.end()).contains(&offset),
            "cannot settle up to {offset}, which is outside the unsettled range of {self:?}"
        );
        if offset == self.settled() {
            return Ok(());
        }
        let mark = offset - self.base;
        let length = self.file.length();
        if self.read_only {
            self.mark = mark;
        } else if mark == length {
            // Reset the checkpoint to offset 0 before truncating the spool, so that a crash in between
            // resends lines instead of skipping them.
            self.write_mark(0)?;
            self.file.clear()?;
            self.base = offset;
        } else {
            self.write_mark(mark)?;
            let rest = length - mark;
            if mark >= COMPACTION_THRESHOLD_BYTES && mark >= rest && rest <= self.max_copy_bytes {
                // A failed compaction leaves the spool and its checkpoint unchanged, so it is not an error.
                match self.compact(mark) {
                    Ok(()) => self.max_copy_bytes = u64::MAX,
                    Err(_) => self.max_copy_bytes = rest / 2,
                }
            }
        }
        Ok(())
    }

    /// Replaces the spool file with a copy of the lines after byte offset `mark`. On an error, the copy is
    /// deleted.
    fn compact(&mut self, mark: u64) -> Result<(), SinkError> {
        let path = with_suffix(&self.path, "new");
        match self.replace_with_copy(mark, &path) {
            Ok(file) => {
                self.file = file;
                self.base += mark;
                Ok(())
            }
            Err(why) => {
                let _ = fs::remove_file(&path);
                self.write_mark(mark)?;
                Err(why)
            }
        }
    }

    /// Copies the lines from `mark` on to a new file at `path`, renames it to the spool's path, and returns it.
    fn replace_with_copy(&mut self, mark: u64, path: &Path) -> Result<FileSink, SinkError> {
        let mut file = FileSink::create(path)?;
        self.copy(mark, self.file.length(), &mut file)?;
        // Reset the checkpoint to offset 0 before the copy replaces the spool, so that a crash in between
        // resends lines instead of skipping them.
        self.write_mark(0)?;
        fs::rename(path, &self.path).map_err(|why| self.file.failed("replace", why))?;
        Ok(file)
    }

    /// Appends the byte range `from..to` of the spool file to `file`, in blocks of bounded size.
    fn copy(&mut self, from: u64, to: u64, file: &mut FileSink) -> Result<(), SinkError> {
        let mut at = from;
        while at < to {
            let max_len = usize::try_from(to - at).unwrap_or(usize::MAX).min(MOST_BYTES);
            let bytes = self.bytes(at, max_len).map_err(|why| self.file.failed("read", why))?;
            at += bytes.len() as u64;
            file.append_bytes(&bytes)?;
        }
        Ok(())
    }

    fn write_mark(&mut self, mark: u64) -> Result<(), SinkError> {
        let path = self.mark_path();
        let is_new = !path.exists();
        let written = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .and_then(|mut file| file.write_all(format!("{mark:020}\n").as_bytes()));
        if let Err(why) = written {
            if is_new {
                let _ = fs::remove_file(&path);
            }
            return Err(SinkError::File { doing: "write", path: path.display().to_string(), why });
        }
        self.mark = mark;
        Ok(())
    }

    /// Copies the line between the offsets `from` and `to` to the dead-letter file, after a comment with
    /// `reason`.
    ///
    /// # Errors
    /// Fails if the dead-letter file cannot be written, in which case it is unchanged.
    pub fn put_aside(&mut self, from: u64, to: u64, reason: &str) -> Result<(), SinkError> {
        let path = self.rejected_path();
        let mut file = FileSink::append(&path)?;
        let before = file.length();
        let reason = simnet::text::sanitize(reason).replace('\n', " ");

        let mut put = file.append_bytes(format!("# {reason}\n").as_bytes());
        if put.is_ok() {
            put = self.copy(from - self.base, to - self.base, &mut file);
        }
        if put.is_err() {
            file.cut_to(before);
            if before == 0 {
                let _ = fs::remove_file(&path);
            }
        }
        put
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
