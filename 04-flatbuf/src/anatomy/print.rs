//! Formats an annotated buffer as a hex dump. Provided code.

use super::{Anatomy, Span};

/// The number of bytes in one line of the dump.
const BYTES_PER_LINE: usize = 8;
/// The maximum number of lines printed for one annotated range of bytes. For the rest of the range, only the
/// number of bytes is printed.
const MAX_LINES: usize = 8;

/// Returns the lines of the hex dump. Bytes outside every span are labeled "padding" if they are all zero,
/// and "unreferenced bytes" otherwise. In a malformed buffer they are labeled "not read", because they may
/// belong to a value that could not be read.
pub fn lines(bytes: &[u8], anatomy: &Anatomy) -> Vec<String> {
    let mut lines = Vec::new();
    let mut reached = 0;
    for span in &anatomy.spans {
        if span.at > reached {
            gap(bytes, anatomy, reached, span.at, &mut lines);
        }
        let suffix = if span.at < reached { " (overlaps)" } else { "" };
        show(bytes, span, suffix, &mut lines);
        reached = reached.max(span.at.saturating_add(span.length));
    }
    if reached < bytes.len() {
        gap(bytes, anatomy, reached, bytes.len(), &mut lines);
    }
    lines
}

/// Appends the lines for the bytes `from..to`, which no span covers.
fn gap(bytes: &[u8], anatomy: &Anatomy, from: usize, to: usize, lines: &mut Vec<String>) {
    let is_padding = bytes[from..to.min(bytes.len())].iter().all(|byte| *byte == 0);
    let text = if !anatomy.trouble.is_empty() {
        "not read"
    } else if is_padding {
        "padding"
    } else {
        "unreferenced bytes"
    };
    show(bytes, &Span { at: from, length: to - from, text: text.to_string() }, "", lines);
}

/// Appends the lines for `span`. The first one ends with the annotation and `suffix`.
fn show(bytes: &[u8], span: &Span, suffix: &str, lines: &mut Vec<String>) {
    let end = span.at.saturating_add(span.length).min(bytes.len());
    let shown = bytes.get(span.at..end).unwrap_or_default();
    for (number, part) in shown.chunks(BYTES_PER_LINE).enumerate() {
        let at = span.at + number * BYTES_PER_LINE;
        if number == MAX_LINES {
            lines.push(format!("{at:>6}  … {} more bytes", end - at));
            return;
        }
        let hex: Vec<String> = part.iter().map(|byte| format!("{byte:02x}")).collect();
        let text = if number == 0 { format!("{}{suffix}", span.text) } else { String::new() };
        lines.push(format!("{at:>6}  {:<23}  {text}", hex.join(" ")).trim_end().to_string());
    }
}
