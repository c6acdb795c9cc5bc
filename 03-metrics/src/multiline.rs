//! Reads a line protocol file without taking the lines inside a string value for points. Provided code.
//!
//! This lab's format has no line break in a string, but other programs write one. [`reader`] judges each line by
//! itself, so it would find a point in the second of these lines:
//!
//! ```text
//! log text="the report says:
//! disk used=7
//! and nothing else" 1556813561098000000
//! ```

use crate::line::Precision;
use crate::point::Point;
use crate::reader::{self, Reading};
use simnet::text;
use std::io::{self, Read};

/// Works like [`reader::read_lines`], but every line that begins inside a string counts as malformed.
///
/// # Errors
/// Fails if the source cannot be read or is not text.
pub fn read_lines(
    from: impl Read,
    precision: Precision,
    each: impl FnMut(&[u8], Point),
) -> io::Result<Reading> {
    let source = text::decode(from).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))?;
    let mut filter = Filter {
        source,
        position: Position::Start,
        is_escaped: false,
        is_inner_line: false,
        has_dropped: false,
        inner_lines: 0,
    };
    let mut reading = reader::read_lines(&mut filter, precision, each)?;

    // The reader has counted the emptied lines as blank. It has not seen a last one without a line break.
    reading.comments = reading.comments.saturating_sub(filter.inner_lines);
    reading.bad += filter.inner_lines + u64::from(filter.has_dropped);
    Ok(reading)
}

/// The part of a line that a byte belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Position {
    /// The spaces before the measurement.
    Start,
    /// The measurement and the tags, in which a quotation mark has no meaning.
    Series,
    /// The spaces before the first field.
    Separator,
    FieldKey,
    /// The first byte of a field's value.
    ValueStart,
    /// A value that is no string, or what follows the end of a string.
    Value,
    Text,
    /// A timestamp or a comment.
    Rest,
}

/// Replaces each line of `source` that begins inside a string with a blank line, which keeps the line numbers.
struct Filter<R> {
    source: R,
    position: Position,
    /// Whether the previous byte was a backslash that escapes the next one.
    is_escaped: bool,
    /// Whether the current line began inside a string.
    is_inner_line: bool,
    /// Whether a byte of the current line has been dropped.
    has_dropped: bool,
    /// The number of lines that began inside a string, and have ended.
    inner_lines: u64,
}

impl<R> Filter<R> {
    /// Advances past `byte`, and returns whether the output has it.
    fn advance(&mut self, byte: u8) -> bool {
        let was_escaped = std::mem::take(&mut self.is_escaped);
        self.has_dropped = self.is_inner_line && byte != b'\n';
        if byte == b'\n' {
            self.inner_lines += u64::from(self.is_inner_line);
            self.is_inner_line = self.position == Position::Text;
            if !self.is_inner_line {
                self.position = Position::Start;
            }
            return true;
        }

        if !was_escaped {
            self.is_escaped = byte == b'\\';
            self.position = self.position.after(byte);
        }
        !self.has_dropped
    }
}

impl Position {
    /// Returns the position after `byte`, which is neither escaped nor a line break.
    fn after(self, byte: u8) -> Position {
        match (self, byte) {
            (Position::Start | Position::Separator, b' ') => self,
            (Position::Start, b'#') | (Position::Value | Position::ValueStart, b' ') => Position::Rest,
            (Position::Start, _) => Position::Series,
            (Position::Series, b' ') => Position::Separator,
            (Position::Separator, _) | (Position::Value, b',') => Position::FieldKey,
            (Position::FieldKey, b'=') => Position::ValueStart,
            (Position::ValueStart, b'"') => Position::Text,
            (Position::ValueStart, _) | (Position::Text, b'"') => Position::Value,
            _ => self,
        }
    }
}

impl<R: Read> Read for Filter<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let length = self.source.read(buffer)?;
            let mut kept = 0;
            for index in 0..length {
                if self.advance(buffer[index]) {
                    buffer[kept] = buffer[index];
                    kept += 1;
                }
            }
            if kept > 0 || length == 0 {
                return Ok(kept);
            }
        }
    }
}
