//! Output and shutdown settings that all programs share. Provided code.

use simnet::text;
use std::io::IsTerminal;
use std::time::Duration;

/// How long an exiting program waits for its queued messages to be sent.
pub const LINGER: Duration = Duration::from_secs(5);

/// The maximum length of a printed line, in characters.
const MAX_LINE_CHARS: usize = 1000;

/// Prints exactly one line, even if it contains a peer's text with line breaks.
pub fn print_line(line: &str) {
    text::print_line(text::truncate(line, MAX_LINE_CHARS));
}

/// Prints advice to stderr, if that is a terminal.
pub fn suggest(advice: &str) {
    if std::io::stderr().is_terminal() {
        text::warn(advice);
    }
}
