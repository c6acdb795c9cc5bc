//! Output and shutdown settings that all programs share. Provided code.

use simnet::text;
use std::time::Duration;

/// How long an exiting program waits for its queued messages to be sent.
pub const LINGER: Duration = Duration::from_secs(5);

/// The maximum length of a printed line, in characters.
const MAX_LINE_CHARS: usize = 1000;

/// Prints exactly one line, even if it contains a peer's text with line breaks.
pub fn print_line(line: &str) {
    text::print_line(text::truncate(line, MAX_LINE_CHARS));
}
