//! A sink that appends line protocol to a file, and recovers from a torn last line (one that a crash left
//! incomplete).

use crate::line;
use crate::point::Point;
use crate::sink::{Delivered, Sink, SinkError, Taken};
use std::fs::{File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::time::Duration;

/// The block size for scanning backward to the last newline, in bytes.
const BLOCK_BYTES: usize = 64 * 1024;

/// Writes points to a file, one per line, with timestamps in nanoseconds. Batches are not buffered, so a
/// crash of the program leaves complete lines and at most one torn line at the end.
///
/// The file is locked while it is open, so that two programs cannot interleave their lines.
#[derive(Debug)]
pub struct FileSink {
    file: File,
    path: String,
    /// The length of the file up to the end of its last complete line.
    complete_len: u64,
    written: u64,
    cut: u64,
}

impl FileSink {
    /// Creates the file, or truncates it if it exists.
    ///
    /// # Errors
    /// Fails if the file cannot be opened, or if another program has locked it.
    pub fn create(path: impl AsRef<Path>) -> Result<Self, SinkError> {
        let mut sink = FileSink::append(path)?;
        sink.file.set_len(0).map_err(|why| sink.failed("truncate", why))?;
        sink.complete_len = 0;
        sink.cut = 0;
        Ok(sink)
    }

    /// Opens or creates the file for appending. An incomplete (torn) last line is removed first, and
    /// [`FileSink::cut`] returns its length.
    ///
    /// # Errors
    /// Fails if the file cannot be opened, or if another program has locked it.
    pub fn append(path: impl AsRef<Path>) -> Result<Self, SinkError> {
        let sink = FileSink::open(path, OpenOptions::new().read(true).append(true).create(true))?;
        if sink.cut > 0 {
            sink.file.set_len(sink.complete_len).map_err(|why| sink.failed("truncate", why))?;
        }
        Ok(sink)
    }

    /// Checks that a file can be written, and creates it if it does not exist. Its content is not changed.
    ///
    /// # Errors
    /// Fails if the file cannot be opened, or if another program has locked it.
    pub fn check(path: impl AsRef<Path>) -> Result<(), SinkError> {
        FileSink::open(path, OpenOptions::new().read(true).append(true).create(true))?;
        Ok(())
    }

    /// Opens and locks an existing file for reading only.
    pub(crate) fn read(path: impl AsRef<Path>) -> Result<Self, SinkError> {
        FileSink::open(path, OpenOptions::new().read(true))
    }

    fn open(path: impl AsRef<Path>, options: &OpenOptions) -> Result<Self, SinkError> {
        let name = path.as_ref().display().to_string();
        let failed = |doing, why| SinkError::File { doing, path: name.clone(), why };
        let mut file = options.open(path.as_ref()).map_err(|why| failed("open", why))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(SinkError::InUse(name)),
            Err(TryLockError::Error(why)) => return Err(failed("lock", why)),
        }
        let (complete_len, length) = end_of_whole_lines(&mut file).map_err(|why| failed("read", why))?;
        Ok(FileSink { file, path: name, complete_len, written: 0, cut: length - complete_len })
    }

    /// Returns the length in bytes of the torn last line that was removed when the file was opened.
    pub fn cut(&self) -> u64 {
        self.cut
    }

    /// Returns the length in bytes of the file's complete lines.
    pub(crate) fn length(&self) -> u64 {
        self.complete_len
    }

    /// Returns the underlying file, for reading.
    pub(crate) fn file(&mut self) -> &mut File {
        &mut self.file
    }

    /// Deletes all lines.
    pub(crate) fn clear(&mut self) -> Result<(), SinkError> {
        self.file.set_len(0).map_err(|why| self.failed("truncate", why))?;
        self.complete_len = 0;
        Ok(())
    }

    /// Truncates the file to `length` bytes. This is best effort: errors are ignored.
    pub(crate) fn cut_to(&mut self, length: u64) {
        if self.file.set_len(length).is_ok() {
            self.complete_len = length;
        }
    }

    /// Appends complete lines. If the write fails, the file is truncated to its previous length.
    pub(crate) fn append_lines(&mut self, lines: &str) -> Result<(), SinkError> {
        assert!(lines.is_empty() || lines.ends_with('\n'), "the text must end with a newline");
        self.append_bytes(lines.as_bytes())
    }

    /// Appends bytes. If the write fails, the file is truncated to its previous length.
    pub(crate) fn append_bytes(&mut self, bytes: &[u8]) -> Result<(), SinkError> {
        if let Err(why) = self.file.write_all(bytes) {
            // A partial line would merge with the next line that is appended, and corrupt it.
            let _ = self.file.set_len(self.complete_len);
            return Err(self.failed("write", why));
        }
        self.complete_len += bytes.len() as u64;
        Ok(())
    }

    pub(crate) fn failed(&self, doing: &'static str, why: io::Error) -> SinkError {
        SinkError::File { doing, path: self.path.clone(), why }
    }
}

impl Drop for FileSink {
    fn drop(&mut self) {
        // Closing the file is not enough. A child process that another thread is starting has a copy of the
        // descriptor until it executes its program, and that copy would keep the lock.
        let _ = self.file.unlock();
    }
}

/// Encodes `points` in order with [`line::write()`], each followed by `\n`.
///
/// Encoded points are counted in [`Taken::taken`]. A point that cannot be encoded is skipped and counted in
/// [`Taken::refused`], and does not affect the others.
pub(crate) fn lines_of(points: &[Point]) -> (String, Taken) {
    let mut lines = String::new();
    let mut taken = Taken::default();
    // solution: begin — Part C: encode points as lines
    for point in points {
        match line::write(point) {
            Ok(line) => {
                lines.push_str(&line);
                lines.push('\n');
                taken.taken += 1;
            }
            Err(_) => taken.refused += 1,
        }
    }
    // solution: end
    (lines, taken)
}

/// Returns the offset after the last complete line, and the length of the file. They differ if the last line
/// is torn, for example by a crash or a full disk.
pub(crate) fn end_of_whole_lines(file: &mut File) -> io::Result<(u64, u64)> {
    let length = file.seek(SeekFrom::End(0))?;
    let mut end = length;
    let mut block = vec![0; BLOCK_BYTES];
    while end > 0 {
        let begin = end.saturating_sub(BLOCK_BYTES as u64);
        file.seek(SeekFrom::Start(begin))?;
        let read = &mut block[..usize::try_from(end - begin).expect("at most a block")];
        file.read_exact(read)?;
        if let Some(at) = whole_lines(read) {
            return Ok((begin + at as u64, length));
        }
        end = begin;
    }
    Ok((0, length))
}

/// Returns the length of the longest prefix of `bytes` that ends with `\n`, or `None` if there is no `\n`.
/// The bytes need not be UTF-8, because a crash or a block boundary can split a character.
pub fn whole_lines(bytes: &[u8]) -> Option<usize> {
    // solution: begin — Part C: find the end of the last complete line
    bytes.iter().rposition(|byte| *byte == b'\n').map(|at| at + 1)
    // solution: end
}

impl Sink for FileSink {
    fn write(&mut self, points: &[Point]) -> Result<Taken, SinkError> {
        let (lines, taken) = lines_of(points);
        self.append_lines(&lines)?;
        self.written += taken.taken;
        Ok(taken)
    }

    fn flush(&mut self) -> Result<(), SinkError> {
        // There is nothing to flush, because `write` does not buffer.
        Ok(())
    }

    fn close(&mut self, _timeout: Duration) -> Result<Delivered, SinkError> {
        // Sync, so that the lines also survive a power failure.
        if let Err(why) = self.file.sync_all()
            && !is_unsupported(&why)
        {
            return Err(self.failed("sync", why));
        }
        Ok(Delivered { written: self.written, ..Delivered::default() })
    }
}

/// Returns whether a sync has failed only because the file cannot be synced, as on some network shares.
fn is_unsupported(error: &io::Error) -> bool {
    // `ENOTTY` and `ENOTSUP` of macOS have no `ErrorKind`.
    matches!(error.raw_os_error(), Some(25 | 45))
        || matches!(error.kind(), io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /dev/null cannot be synced")]
    fn file_that_cannot_be_synced_is_no_failure() {
        assert!(is_unsupported(&File::open("/dev/null").unwrap().sync_all().unwrap_err()));
        assert!(!is_unsupported(&io::ErrorKind::StorageFull.into()));
    }

    #[test]
    fn dropping_releases_the_lock_even_if_its_descriptor_has_been_copied() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("points");
        let sink = FileSink::append(&path).unwrap();
        let _inherited = sink.file.try_clone().unwrap();
        drop(sink);
        FileSink::append(&path).unwrap();
    }
}
