//! Prepares a line protocol file for upload, so that every line is a valid point with a nanosecond timestamp.
//! Provided code.

use super::spool::Spool;
use crate::clock::wall;
use crate::file::FileSink;
use crate::line::Precision;
use crate::multiline::read_lines;
use crate::point::Point;
use crate::reader::Reading;
use crate::sink::SinkError;
use crate::stamp::Stamps;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// The points of a file, ready to be sent. The file itself is never modified.
#[derive(Debug)]
pub struct Upload {
    lines: FileSink,
    file: PathBuf,
    /// The line counts of the file, and the lines that were skipped.
    pub reading: Reading,
    /// The number of points without a timestamp. Each gets a unique one near the current time, because the
    /// database would give them all the same timestamp and keep only the last of each series.
    pub untimed: u64,
    /// The earliest and latest timestamp in the file.
    pub times_ns: Option<(i64, i64)>,
}

impl Upload {
    /// Reads a file whose timestamps have the given precision.
    ///
    /// # Errors
    /// Fails if the file cannot be read, is not text, or is locked by another program.
    pub fn read(path: impl AsRef<Path>, precision: Precision) -> Result<Self, SinkError> {
        let path = path.as_ref();
        let original = FileSink::read(path)?;
        let stamps = Stamps::default();
        let now_ns = wall::now_ns();
        let mut untimed = 0;
        let mut times_ns = None::<(i64, i64)>;
        let mut lines = Lines::of(path).map_err(|why| SinkError::File {
            doing: "read",
            path: path.display().to_string(),
            why,
        })?;

        // The callback cannot return an error, so it stores the first one here.
        let mut write_result = Ok(());
        let add_line = |line: &[u8], point: Point| {
            let time_ns = if let Some(time_ns) = point.time_ns() {
                let (first, last) = times_ns.unwrap_or((time_ns, time_ns));
                times_ns = Some((first.min(time_ns), last.max(time_ns)));
                time_ns
            } else {
                untimed += 1;
                stamps.next(now_ns)
            };
            if write_result.is_ok() {
                write_result = lines.push(&with_timestamp(line, &point, time_ns));
            }
        };
        let reading = File::open(path)
            .and_then(|file| read_lines(file, precision, add_line))
            .map_err(|why| SinkError::Other(format!("could not read {}: {why}", path.display())))?;

        let copy = write_result.and_then(|()| lines.end(original.length())).map_err(|why| {
            SinkError::Other(format!(
                "could not write a temporary copy of the lines: {why}; next: set TMPDIR to a directory with free space"
            ))
        })?;
        let lines = match copy {
            Some(copy) => FileSink::read(copy.path())?,
            None => original,
        };
        Ok(Upload { lines, file: path.to_path_buf(), reading, untimed, times_ns })
    }

    /// Returns the lines to send as a read-only spool.
    pub(super) fn spool(self) -> Spool {
        read_only_spool(self.lines, self.file)
    }
}

/// Wraps an open file as a spool that is never modified. The dead-letter file is named after `path`.
pub(crate) fn read_only_spool(file: FileSink, path: PathBuf) -> Spool {
    Spool::of_lines(file, path)
}

/// Returns `line` with its timestamp set to `time_ns`, and with a single `\n` at the end.
fn with_timestamp(line: &[u8], point: &Point, time_ns: i64) -> Vec<u8> {
    let line = line.trim_ascii();
    let fields = match (point.time_ns(), line.iter().rposition(|byte| *byte == b' ')) {
        (Some(_), Some(space)) => line[..space].trim_ascii_end(),
        _ => line,
    };
    [fields, b" ", time_ns.to_string().as_bytes(), b"\n"].concat()
}

/// Collects the normalized lines, copy-on-write: a temporary file is created only once a line differs from
/// the original, so most files need no copy.
struct Lines {
    original: BufReader<File>,
    /// The length of the prefix that is identical to the original.
    identical_bytes: u64,
    path: PathBuf,
    copy: Option<BufWriter<NamedTempFile>>,
}

impl Lines {
    fn of(path: &Path) -> io::Result<Self> {
        let original = BufReader::new(File::open(path)?);
        Ok(Lines { original, identical_bytes: 0, path: path.to_path_buf(), copy: None })
    }

    fn push(&mut self, line: &[u8]) -> io::Result<()> {
        if self.copy.is_none() {
            let mut original_bytes = Vec::with_capacity(line.len());
            self.original.by_ref().take(line.len() as u64).read_to_end(&mut original_bytes)?;
            if original_bytes == line {
                self.identical_bytes += line.len() as u64;
                return Ok(());
            }
        }
        self.ensure_copy()?.write_all(line)
    }

    /// Returns the temporary copy, creating it from the identical prefix on first use.
    fn ensure_copy(&mut self) -> io::Result<&mut BufWriter<NamedTempFile>> {
        if self.copy.is_none() {
            let mut copy = BufWriter::new(NamedTempFile::new()?);
            io::copy(&mut File::open(&self.path)?.take(self.identical_bytes), &mut copy)?;
            self.copy = Some(copy);
        }
        Ok(self.copy.as_mut().expect("the copy was just created"))
    }

    /// Returns the temporary copy, or `None` if the lines are identical to the first `length` bytes of the
    /// original.
    fn end(mut self, length: u64) -> io::Result<Option<NamedTempFile>> {
        if self.identical_bytes != length {
            self.ensure_copy()?;
        }
        match self.copy {
            Some(writer) => Ok(Some(writer.into_inner()?)),
            None => Ok(None),
        }
    }
}
