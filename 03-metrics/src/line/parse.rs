//! Parses a line of line protocol into a point.

use super::escape::unescape;
use super::write::{at_most, undamaged};
use super::{
    Element, KEY_SEPARATOR_BYTES, LineError, MAX_KEY_BYTES, MAX_LINE_BYTES, MAX_TEXT_BYTES, Precision, number,
};
use crate::point::{Point, Value};

/// Parses a line whose timestamp is in nanoseconds; see [`parse_in`].
///
/// # Errors
/// Fails if the line is malformed.
pub fn parse(line: &str) -> Result<Option<Point>, LineError> {
    parse_in(line, Precision::Nanoseconds)
}

/// Parses a line whose timestamp has the given precision. Returns `None` for a comment or a blank line.
///
/// ```text
/// measurement[,key=value]... key=value[,key=value]... [timestamp]
/// ```
///
/// The three sections are separated by one or more spaces. Leading and trailing spaces and a final line break
/// are ignored. Neither tags nor fields need be sorted, and reserved names such as `_field` are accepted.
///
/// # Errors
/// - `Malformed`, with the position (from 1) of the first unexpected byte, or of the start of an invalid
///   value or timestamp. The methods of `Cursor` report these positions.
/// - `Empty` for an empty name or tag value, which includes a missing field after a comma.
/// - `Twice`, with the element and the key, if a tag key or a field key is repeated, even with the same
///   value.
/// - `TooLong` if the line, a string, or the index key of any field exceeds its limit; see [`MAX_KEY_BYTES`].
/// - `Time` if the timestamp is out of range, and `Control` for a control character in the measurement.
pub fn parse_in(line: &str, precision: Precision) -> Result<Option<Point>, LineError> {
    let line = line.trim_suffix('\n');
    let line = line.trim_suffix('\r');
    at_most(MAX_LINE_BYTES, line.len(), Element::Line)?;
    let mut cursor = Cursor { line, at: 0 };
    cursor.skip_spaces();
    if cursor.rest().is_empty() || cursor.rest().starts_with('#') {
        return Ok(None);
    }
    if let Some(at) = line.find('\n') {
        return Err(LineError::Malformed { at: at + 1, got: "a line break".into(), expected: "one line" });
    }
    let begin = cursor.at;
    let mut point = Point::new(cursor.name(Element::Measurement)?);
    // solution: begin — Part A: read a line
    while cursor.eat(',') {
        let key = cursor.name(Element::TagKey)?;
        cursor.expect('=', "`=` and the tag's value")?;
        let value = cursor.text(Element::TagValue)?;
        if point.tag_value(&key).is_some() {
            return Err(LineError::Twice(Element::TagKey, key));
        }
        point = point.tag(key, value);
    }
    let series = cursor.at - begin;

    cursor.expect(' ', "`,` and a tag, or a space and the fields")?;
    cursor.skip_spaces();
    loop {
        let begin = cursor.at;
        let key = cursor.name(Element::FieldKey)?;
        at_most(MAX_KEY_BYTES, series + KEY_SEPARATOR_BYTES + cursor.at - begin, Element::SeriesKey)?;
        cursor.expect('=', "`=` and the field's value")?;
        let value = cursor.value()?;
        if point.field_value(&key).is_some() {
            return Err(LineError::Twice(Element::FieldKey, key));
        }
        point = point.field(key, value);
        if !cursor.eat(',') {
            break;
        }
    }

    if cursor.eat(' ') {
        cursor.skip_spaces();
        if !cursor.rest().is_empty() {
            let time = cursor.time()?;
            point = point.at(precision.to_ns(time)?);
        }
    }
    // solution: end
    cursor.expect_end()?;
    Ok(Some(point))
}

/// A line, and the byte offset up to which it has been parsed.
struct Cursor<'a> {
    line: &'a str,
    at: usize,
}

impl Cursor<'_> {
    fn rest(&self) -> &str {
        &self.line[self.at..]
    }

    /// Consumes the next character if it is `wanted`, and returns whether it was.
    fn eat(&mut self, wanted: char) -> bool {
        let found = self.rest().starts_with(wanted);
        if found {
            self.at += wanted.len_utf8();
        }
        found
    }

    /// Consumes any spaces.
    fn skip_spaces(&mut self) {
        self.at = self.line.len() - self.rest().trim_start_matches(' ').len();
    }

    /// Consumes `wanted`, or returns a syntax error that describes what was `expected`.
    fn expect(&mut self, wanted: char, expected: &'static str) -> Result<(), LineError> {
        if self.eat(wanted) { Ok(()) } else { Err(self.malformed(expected)) }
    }

    /// Returns a syntax error at the current position.
    fn malformed(&self, expected: &'static str) -> LineError {
        let got = match self.rest().chars().next() {
            None => "the end of the line".to_string(),
            Some(_) => format!("`{}`", self.rest().chars().take(20).collect::<String>().escape_debug()),
        };
        LineError::Malformed { at: self.at + 1, got, expected }
    }

    /// Consumes and unescapes an unquoted element, which must not be empty.
    fn text(&mut self, element: Element) -> Result<String, LineError> {
        let (text, length) = unescape(self.rest(), element);
        if text.is_empty() {
            return Err(LineError::Empty(element));
        }
        self.at += length;
        Ok(text)
    }

    /// Consumes a measurement or a key. Reserved names are accepted, because the database's own exports
    /// contain them.
    fn name(&mut self, element: Element) -> Result<String, LineError> {
        let name = self.text(element)?;
        undamaged(&name, element)?;
        Ok(name)
    }

    /// Consumes a field value.
    ///
    /// A value that starts with `"` is a string, which extends to the next unescaped `"` and may be empty.
    /// Any other value extends to the next comma, space or the end of the line, and must satisfy
    /// [`number::parse`].
    ///
    /// A missing closing quote is `Malformed` at the end of the line, and an invalid value at its first byte.
    /// A string of more than [`MAX_TEXT_BYTES`] bytes after unescaping is `TooLong`.
    fn value(&mut self) -> Result<Value, LineError> {
        // solution: begin — Part A: read the value of a field
        if self.eat('"') {
            let (text, length) = unescape(self.rest(), Element::Text);
            at_most(MAX_TEXT_BYTES, text.len(), Element::Text)?;
            self.at += length;
            self.expect('"', "a closing `\"`")?;
            return Ok(Value::Text(text));
        }
        let length = self.rest().find([',', ' ']).unwrap_or(self.rest().len());
        let Some(value) = number::parse(&self.rest()[..length]) else {
            return Err(self.malformed("a value: 1.5, 3i, 3u, true or \"text\""));
        };
        self.at += length;
        Ok(value)
        // solution: end
    }

    /// Consumes a timestamp (an optional `-` and digits), without converting its unit.
    fn time(&mut self) -> Result<i64, LineError> {
        let expected = "an integer timestamp";
        let length = self.rest().find(' ').unwrap_or(self.rest().len());
        let text = &self.rest()[..length];
        let digits = text.trim_prefix('-');
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(self.malformed(expected));
        }
        let time = text.parse().map_err(|_| LineError::Time(text.to_string(), Precision::Nanoseconds))?;
        self.at += length;
        Ok(time)
    }

    /// Checks that only spaces remain.
    fn expect_end(&mut self) -> Result<(), LineError> {
        self.skip_spaces();
        if self.rest().is_empty() { Ok(()) } else { Err(self.malformed("the end of the line")) }
    }
}
