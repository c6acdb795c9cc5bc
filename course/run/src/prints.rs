//! Separates the JSON report of a lab's binary from what its handlers print on the same stdout.

use simnet::lab::result::outcome;
use std::collections::VecDeque;
use std::io::{self, BufRead, Read};

/// How much is kept of the start of a run's or a test's prints.
pub const HEAD_BYTES: usize = 64 << 10;

/// How much is kept of their end.
pub const TAIL_BYTES: usize = 1 << 20;

/// How much of the end of a line is searched for a report. A loop with `print!` makes an endless line.
const MAX_REPORT_BYTES: usize = 256 << 20;

/// Reads `stdout` to its end, and passes the prints to `show`, without their last line break.
///
/// Returns the report or, if there is no valid one, the last line that is not blank.
pub(crate) fn read_report(mut stdout: impl BufRead, show: impl FnMut(&str)) -> io::Result<Option<String>> {
    let mut prints = Prints { show, shown_bytes: 0, omitted_bytes: 0, tail: VecDeque::new() };
    let mut report = None;
    let mut last_line = None;
    let mut line = Vec::new();
    loop {
        let length = stdout.by_ref().take(MAX_REPORT_BYTES as u64).read_until(b'\n', &mut line)?;
        if length == MAX_REPORT_BYTES && !line.ends_with(b"\n") {
            let end = line.split_off(line.len() - length);
            prints.push(&line);
            line = end;
            continue;
        }
        if line.is_empty() {
            break;
        }

        let text = String::from_utf8_lossy(&line);
        match split_off_object(&text) {
            Some((printed, object)) if object.contains("\"lab\"") && outcome::parse(object).is_ok() => {
                prints.push(printed.as_bytes());
                report = Some(object.to_owned());
            }
            _ if text.trim().is_empty() => prints.push(&line),
            _ => {
                prints.push(&line);
                last_line = Some(text.trim_end().to_owned());
            }
        }
        line.clear();
    }

    prints.finish();
    Ok(report.or(last_line))
}

/// Splits a `line` that ends in a JSON object into the text that a `print!` has left before it, and that object.
pub fn split_off_object(line: &str) -> Option<(&str, &str)> {
    let line = line.trim_end();
    if !line.ends_with('}') {
        return None;
    }

    // The printed text can have any braces and quotes, so the search starts at the end.
    let mut depth = 0_usize;
    let mut is_in_string = false;
    for (index, byte) in line.bytes().enumerate().rev() {
        match byte {
            b'"' => {
                let backslashes = index - line[..index].trim_end_matches('\\').len();
                if backslashes.is_multiple_of(2) {
                    is_in_string = !is_in_string;
                }
            }
            b'}' if !is_in_string => depth += 1,
            b'{' if !is_in_string => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return Some(line.split_at(index));
        }
    }
    None
}

/// Shows the first prints at once, because the run may never end, and keeps the last ones for later.
struct Prints<F> {
    show: F,
    shown_bytes: usize,
    omitted_bytes: usize,
    tail: VecDeque<u8>,
}

impl<F: FnMut(&str)> Prints<F> {
    fn push(&mut self, line: &[u8]) {
        let mut rest = line;
        if self.shown_bytes < HEAD_BYTES {
            // Only a line that exceeds the limit by itself is divided.
            let head;
            (head, rest) = line.split_at(line.len().min(HEAD_BYTES));
            self.shown_bytes += head.len();
            self.show_bytes(head);
        }

        self.tail.extend(rest);
        let excess = self.tail.len().saturating_sub(TAIL_BYTES);
        self.tail.drain(..excess);
        self.omitted_bytes += excess;
    }

    fn finish(mut self) {
        if self.omitted_bytes > 0 {
            (self.show)(&format!("… {} bytes of output omitted …", self.omitted_bytes));
        }
        let tail = Vec::from(std::mem::take(&mut self.tail));
        self.show_bytes(&tail);
    }

    fn show_bytes(&mut self, bytes: &[u8]) {
        if !bytes.is_empty() {
            (self.show)(&String::from_utf8_lossy(bytes.trim_suffix(b"\n")));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn object_is_found_after_any_print() {
        let object = r#"{"a":{"b":"}\"{{\\"}}"#;
        for printed in ["", "é", "{\"", "\\", "Ballot { round: 1 }"] {
            assert_eq!(split_off_object(&format!("{printed}{object}\n")), Some((printed, object)));
        }
        assert_eq!(split_off_object("}}"), None);
    }
}
