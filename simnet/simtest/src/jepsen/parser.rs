//! Parses [EDN](https://github.com/edn-format/edn) and JSON, one value at a time.
//!
//! Commas are whitespace in EDN, so JSON differs from it only in `null`, and in the colon after a key. One
//! parser therefore reads both, and gives both the same limits and line numbers.

use super::{Datum, LineError};
use simnet::text::truncate;

/// Bounds the stack.
const MAX_DEPTH: usize = 100;
/// Bounds the memory, because a value takes at least 24 bytes, but only 2 in a file.
const MAX_VALUES: usize = 25_000_000;

pub(super) struct Parser<'a> {
    /// The text that has not been parsed yet.
    rest: &'a str,
    /// The line on which `rest` begins.
    pub(super) line: usize,
    /// The number of values that are being parsed, each inside the previous one.
    depth: usize,
    values: usize,
}

impl<'a> Parser<'a> {
    /// Creates a parser for `text`, which begins on line number `line`.
    pub(super) fn new(text: &'a str, line: usize) -> Self {
        Parser { rest: text, line, depth: 0, values: 0 }
    }

    pub(super) fn error(&self, message: impl Into<String>) -> LineError {
        LineError { line: self.line, message: message.into() }
    }

    /// Skips whitespace, comments and discarded values, and returns the byte that follows.
    pub(super) fn peek(&mut self) -> Result<Option<u8>, LineError> {
        loop {
            match self.rest.as_bytes() {
                [b'\n', ..] => {
                    self.line += 1;
                    self.take(1)
                }
                [b' ' | b'\t' | b'\r' | b',', ..] => self.take(1),
                [b';', ..] => self.take(self.rest.find('\n').unwrap_or(self.rest.len())),
                [b'#', b'_', ..] => {
                    self.take(2);
                    self.value()?;
                    continue;
                }
                bytes => return Ok(bytes.first().copied()),
            };
        }
    }

    /// Consumes and returns the next `length` bytes.
    pub(super) fn take(&mut self, length: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        taken
    }

    /// Returns whether a collection has another item. If not, consumes its closing bracket.
    pub(super) fn has_item(&mut self, close: u8, opened_on: usize) -> Result<bool, LineError> {
        let found = match self.peek()? {
            Some(byte) if byte == close => {
                self.take(1);
                return Ok(false);
            }
            Some(byte @ (b')' | b']' | b'}')) => format!("`{}`", char::from(byte)),
            Some(_) => return Ok(true),
            None => "the end of the file".to_string(),
        };
        let close = char::from(close);
        Err(self.error(format!("expected `{close}` to close the bracket on line {opened_on}, found {found}")))
    }

    /// Parses the next value.
    pub(super) fn value(&mut self) -> Result<Datum, LineError> {
        self.values += 1;
        if self.values > MAX_VALUES {
            return Err(
                self.error(format!("the file has more than {MAX_VALUES} values; check a shorter run"))
            );
        }
        if self.depth == MAX_DEPTH {
            return Err(self.error(format!("values are nested more than {MAX_DEPTH} levels deep")));
        }
        self.depth += 1;
        let value = self.nested_value();
        self.depth -= 1;
        value
    }

    fn nested_value(&mut self) -> Result<Datum, LineError> {
        match self.peek()? {
            None => Err(self.error("expected a value, found the end of the file")),
            Some(byte @ (b')' | b']' | b'}')) => {
                Err(self.error(format!("expected a value, found `{}`", char::from(byte))))
            }
            Some(b'[') => Ok(Datum::list(self.items(b']')?)),
            Some(b'(') => Ok(Datum::list(self.items(b')')?)),
            Some(b'{') => self.map(),
            Some(b'"') => self.string(),
            Some(b'#') if self.rest.starts_with("#{") => {
                self.take(1);
                let mut elements = self.items(b'}')?;
                elements.sort();
                Ok(Datum::list(elements))
            }
            // A tag, as in `#jepsen.history.Op{…}` or `#uuid "…"`, only names the type of the next value.
            Some(b'#') if !self.rest.starts_with("##") => {
                self.word();
                self.value()
            }
            Some(_) => Ok(scalar(self.word())),
        }
    }

    fn items(&mut self, close: u8) -> Result<Vec<Datum>, LineError> {
        let opened_on = self.line;
        self.take(1);
        let mut items = Vec::new();
        while self.has_item(close, opened_on)? {
            items.push(self.value()?);
        }
        Ok(items)
    }

    fn map(&mut self) -> Result<Datum, LineError> {
        let opened_on = self.line;
        self.take(1);
        let mut entries = Vec::new();
        while self.has_item(b'}', opened_on)? {
            // In an event, a `{` in place of a key most likely begins the next event.
            if self.depth == 1 && self.rest.starts_with('{') {
                return Err(
                    self.error(format!("expected `}}` to close the bracket on line {opened_on}, found `{{`"))
                );
            }
            let key = self.value()?;
            // This also turns the EDN `{"a" :b}` into `{"a" b}`, which keeps different values different.
            if matches!(key, Datum::String(_)) && self.peek()? == Some(b':') {
                self.take(1);
            }
            if !self.has_item(b'}', opened_on)? {
                return Err(self.error(format!("the key {} has no value", key.excerpt())));
            }
            entries.push((key, self.value()?));
        }

        entries.sort();
        for [(key, _), (next_key, _)] in entries.array_windows() {
            if key == next_key {
                return Err(self.error(format!("a map has the key {} twice", key.excerpt())));
            }
        }
        Ok(Datum::Map(entries.into()))
    }

    fn string(&mut self) -> Result<Datum, LineError> {
        let bytes = self.rest.as_bytes();
        let mut end = 1;
        loop {
            match bytes.get(end) {
                Some(b'"') => break,
                Some(b'\\') => end += 2,
                Some(_) => end += 1,
                None => return Err(self.error("a string begins here, but has no closing quote")),
            }
        }
        let quoted = self.take(end + 1);

        let text = if quoted.contains('\\') {
            // EDN has JSON's escapes, but also allows line breaks and tabs within a string.
            let json = quoted.replace('\n', "\\n").replace('\r', "\\r").replace('\t', "\\t");
            let unescaped: String = serde_json::from_str(&json).map_err(|_| {
                self.error(format!("the string {} has an invalid escape", truncate(quoted, 60)))
            })?;
            unescaped.into()
        } else {
            quoted[1..end].into()
        };
        self.line += quoted.matches('\n').count();
        Ok(Datum::String(text))
    }

    /// Consumes the text up to the next delimiter. The text must not begin with one.
    fn word(&mut self) -> &'a str {
        // The character literals `\(` and `\"` contain a delimiter.
        let is_character = matches!(self.rest.as_bytes(), [b'\\', second, ..] if *second != b'\n');
        let start = if is_character { 2 } else { 1 };
        let mut bytes = self.rest.bytes().skip(start);
        match bytes.position(is_delimiter) {
            Some(position) => self.take(start + position),
            None => self.take(self.rest.len()),
        }
    }
}

fn is_delimiter(byte: u8) -> bool {
    matches!(
        byte,
        b' ' | b'\t' | b'\r' | b'\n' | b',' | b';' | b'"' | b'(' | b')' | b'[' | b']' | b'{' | b'}'
    )
}

fn scalar(word: &str) -> Datum {
    if let Some(name) = word.strip_prefix(':') {
        return Datum::keyword(name);
    }
    if matches!(word, "nil" | "null") {
        return Datum::Nil;
    }
    // The suffix N marks an integer of arbitrary precision, which equals the same integer without it.
    match word.trim_suffix('N').parse() {
        Ok(integer) => Datum::Integer(integer),
        Err(_) => Datum::Literal(word.into()),
    }
}

impl std::str::FromStr for Datum {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut parser = Parser::new(text, 1);
        let value = parser.value().map_err(|error| error.message)?;
        match parser.peek() {
            Ok(None) => Ok(value),
            _ => Err("expected a single value; put a string in double quotes".to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> String {
        text.parse::<Datum>().unwrap().to_string()
    }

    #[test]
    fn edn_and_json_have_the_same_values() {
        let expected = r#"{"a" [1 nil true], "b" "é\n\"😀"}"#;
        assert_eq!(parsed(r#"{"b":"\u00e9\n\"\ud83d\ude00", "a" : [1,null,true]}"#), expected);
        assert_eq!(parsed("{\"a\" (1N nil #_ 5 true) ; a comment ]\n \"b\" \"é\n\\\"😀\"}"), expected);
    }

    #[test]
    fn everything_that_clojure_prints_is_read_without_rounding() {
        assert_eq!(parsed(r#"#jepsen.history.Op{:a #{2 1}, :b #uuid "f"}"#), r#"{:a [1 2], :b "f"}"#);
        assert_eq!(parsed(r#"#object[a.B 0x1f "b"]"#), r#"[a.B 0x1f "b"]"#);
        let scalars = r"[18446744073709551617 1.5 1/3 ##Inf \) \é é]";
        assert_eq!(parsed(scalars), scalars);
    }

    #[test]
    fn no_prefix_of_a_value_is_accepted() {
        let text = "{:é [\"ü\\\"\" \\ü #t #{1} #_ 2 (3)] \"k\":4}";
        assert!(text.parse::<Datum>().is_ok());
        for (end, _) in text.char_indices() {
            assert!(text[..end].parse::<Datum>().is_err(), "{}", &text[..end]);
        }
    }

    #[test]
    fn deep_nesting_is_an_error() {
        for opening in ["[", "#_", "#tag ", "{:a "] {
            let error = opening.repeat(100_000).parse::<Datum>().unwrap_err();
            assert_eq!(error, "values are nested more than 100 levels deep");
        }
    }
}
