//! Functions of all programs at a terminal: they print lines.

use simnet::text;
use std::time::Duration;

/// How long sent messages may take to leave.
pub const LINGER: Duration = Duration::from_secs(5);

/// The longest line, in characters.
const LONGEST: usize = 1000;

/// Prints one line, even if a peer's text in it has line breaks.
pub fn say(line: &str) {
    text::say(text::short(line, LONGEST));
}
