//! Reads a line protocol file, and skips malformed lines and an incomplete (torn) last line.

use crate::file::whole_lines;
use crate::line::{self, MAX_LINE_BYTES, Precision};
use crate::point::Point;
use simnet::text;
use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, Read};
use std::path::Path;

/// How many malformed lines are kept as examples in [`Reading::first_bad`].
const MAX_EXAMPLES: usize = 5;
/// How many characters of a malformed line are shown.
const EXCERPT_CHARS: usize = 60;

/// A line that could not be read as a point.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bad {
    /// The line number, starting at 1.
    pub line: u64,
    /// The start of the line.
    pub text: String,
    /// The error message.
    pub why: String,
}

impl fmt::Display for Bad {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {} in `{}`", self.line, self.why, self.text)
    }
}

/// The line counts of a file, and examples of the lines that were skipped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// The number of valid points.
    pub points: u64,
    /// The number of comments and blank lines.
    pub comments: u64,
    /// The number of malformed lines, excluding a torn last line.
    pub bad: u64,
    /// The first few malformed lines.
    pub first_bad: Vec<Bad>,
    /// The last line, if it has no newline and looks incomplete, because its writer crashed or is still
    /// writing. It is skipped, because its last number may be truncated.
    pub torn: Option<Bad>,
}

impl Reading {
    /// Returns the number of malformed and torn lines.
    pub fn left_out(&self) -> u64 {
        self.bad + u64::from(self.torn.is_some())
    }

    /// Returns warnings for the user: the first few malformed lines, their total, and the torn line.
    pub fn says(&self) -> Vec<String> {
        let mut says: Vec<String> = self.first_bad.iter().map(ToString::to_string).collect();
        if self.bad > self.first_bad.len() as u64 {
            says.push(format!("skipped {} malformed lines in total", self.bad));
        }
        if let Some(torn) = &self.torn {
            says.push(format!("{torn}; its writer crashed or is still running"));
        }
        says
    }
}

/// Passes each point of the file at `path` to `each`; see [`read_lines`].
///
/// # Errors
/// Fails if the file cannot be read or is not text. Malformed lines are counted, and are not errors.
pub fn read(path: impl AsRef<Path>, precision: Precision, each: impl FnMut(Point)) -> io::Result<Reading> {
    read_from(File::open(path)?, precision, each)
}

/// Passes each point in the line protocol bytes of `from` to `each`. [`read`] does the same for a file.
///
/// # Errors
/// Fails if the source cannot be read or is not text.
pub fn read_from(from: impl Read, precision: Precision, mut each: impl FnMut(Point)) -> io::Result<Reading> {
    read_lines(from, precision, |_, point| each(point))
}

/// Passes each point to `each`, together with the bytes of its line. Only one line is in memory at a time.
///
/// Each line, as parsed by `parse_line`, is handled by the first row that matches:
///
/// | line | effect |
/// |---|---|
/// | has no `\n`, was read in full, and fails `looks_complete` | stored in `torn`, and not counted |
/// | a point | counted in `points` and passed to `each`; its timestamp becomes `last_ns` |
/// | a comment or blank | counted in `comments` |
/// | an error | counted in `bad`; the first `MAX_EXAMPLES` are stored in `first_bad` |
///
/// A line that is too long to read in full (`length > bytes.len()`) is malformed, not torn. A [`Bad`] holds
/// the line number, the `excerpt` of the line, and the error of `parse_line`. For a torn line, `why` is a text
/// such as "skipped an incomplete last line". Reading always continues with the next line.
///
/// # Errors
/// Fails if the source cannot be read or is not text.
pub fn read_lines(
    from: impl Read,
    precision: Precision,
    mut each: impl FnMut(&[u8], Point),
) -> io::Result<Reading> {
    let mut from = text::decode(from).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))?;
    let mut reading = Reading::default();
    let mut bytes = Vec::new();
    // The timestamp of the previous point, which `looks_complete` needs.
    let mut last_ns: Option<i64> = None;
    for number in 1.. {
        let length = read_line(&mut from, &mut bytes)?;
        if bytes.is_empty() {
            break;
        }
        // solution: begin — Part C: handle one line of a file
        let point = parse_line(&bytes, length, precision);
        let is_unterminated = whole_lines(&bytes).is_none() && length == bytes.len() as u64;
        if is_unterminated && !looks_complete(&point, last_ns) {
            let why = "skipped an incomplete last line".to_string();
            reading.torn = Some(Bad { line: number, text: excerpt(&bytes), why });
            continue;
        }
        match point {
            Ok(Some(point)) => {
                reading.points += 1;
                last_ns = point.time_ns();
                each(&bytes, point);
            }
            Ok(None) => reading.comments += 1,
            Err(why) => {
                reading.bad += 1;
                if reading.first_bad.len() < MAX_EXAMPLES {
                    reading.first_bad.push(Bad { line: number, text: excerpt(&bytes), why });
                }
            }
        }
        // solution: end
    }
    Ok(reading)
}

/// Guesses whether a last line without a newline is complete. Editors often omit only the newline, whereas a
/// crash leaves a timestamp that is missing or has fewer digits than the previous one.
fn looks_complete(point: &Result<Option<Point>, String>, before_ns: Option<i64>) -> bool {
    match point {
        Ok(Some(point)) => digits(point.time_ns()) >= digits(before_ns),
        Ok(None) => true,
        Err(_) => false,
    }
}

/// Returns the number of decimal digits in a timestamp, or 0 if there is no timestamp.
fn digits(time_ns: Option<i64>) -> u32 {
    match time_ns {
        Some(time_ns) => time_ns.unsigned_abs().checked_ilog10().unwrap_or(0) + 1,
        None => 0,
    }
}

/// Reads the next line, including its newline, into `bytes`, and returns its full length (0 at the end of the
/// input). Only the start of an overlong line is kept, so the length can exceed `bytes.len()`.
fn read_line(from: &mut impl BufRead, bytes: &mut Vec<u8>) -> io::Result<u64> {
    bytes.clear();
    // The 2 extra bytes leave room for a final `\r\n`.
    let limit = MAX_LINE_BYTES as u64 + 2;
    let mut length = from.by_ref().take(limit).read_until(b'\n', bytes)? as u64;
    // Skip the rest of an overlong line in blocks, so that it cannot exhaust memory.
    let mut rest = Vec::new();
    while length >= limit && whole_lines(bytes).is_none() && whole_lines(&rest).is_none() {
        rest.clear();
        match from.by_ref().take(limit).read_until(b'\n', &mut rest)? {
            0 => break,
            more => length += more as u64,
        }
    }
    Ok(length)
}

/// Parses the result of `read_line`. Returns `None` for a comment or a blank line.
fn parse_line(bytes: &[u8], length: u64, precision: Precision) -> Result<Option<Point>, String> {
    if length > bytes.len() as u64 {
        return Err(format!("the line has {length} bytes, and the limit is {MAX_LINE_BYTES}"));
    }
    let text =
        str::from_utf8(bytes).map_err(|error| format!("at byte {}: not UTF-8", error.valid_up_to() + 1))?;
    line::parse_in(text, precision).map_err(|error| error.to_string())
}

/// Returns the start of a line, without its line break, for a warning.
fn excerpt(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(4 * EXCERPT_CHARS)]);
    text::truncate(text.trim_end_matches(['\n', '\r']), EXCERPT_CHARS + 1)
}
