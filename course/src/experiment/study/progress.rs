//! The progress line of a study.

use simnet::lab::result::terminal;
use simnet::report::wall_clock;
use std::io::stderr;
use std::time::Duration;

/// Moves a terminal's cursor to the start of its line, and erases that line.
const CLEAR_LINE: &str = "\r\x1b[2K";

/// The maximum number of progress lines, if they cannot overwrite each other.
const MAX_PROGRESS_LINES: usize = 20;

/// Prints how many of the planned runs have finished, and the estimated remaining time, to standard error.
pub(super) struct Progress {
    pub started: Duration,
    pub all: usize,
}

impl Progress {
    pub(super) fn print(&self, done: usize, swept: &str, seed: u64) {
        let took_us = wall_clock().saturating_sub(self.started).as_micros();
        // There is no estimate until one run has finished.
        let left_us = (took_us * (self.all - done) as u128).checked_div(done as u128);
        let left_seconds = left_us.map(|us| us / 1_000_000 + 1);
        let left = match left_seconds {
            None => String::new(),
            Some(seconds @ ..120) => format!(", about {seconds} s left"),
            Some(seconds) => format!(", about {} min left", seconds.div_ceil(60)),
        };
        let what = format!("{swept} seed {seed}");
        let line = format!("{done} of {} runs{left}; {}", self.all, what.trim_start());
        if terminal::supports_ansi(&stderr()) {
            let line: String = line.chars().take(terminal::width() - 1).collect();
            eprint!("{CLEAR_LINE}{line}");
        } else if done.is_multiple_of(self.all.div_ceil(MAX_PROGRESS_LINES)) {
            eprintln!("{line}");
        }
    }

    pub(super) fn end(&self) {
        if self.all > 0 {
            Self::clear_line();
        }
    }

    /// Erases the progress line, if it is one that the next line would overwrite.
    fn clear_line() {
        if terminal::supports_ansi(&stderr()) {
            eprint!("{CLEAR_LINE}");
        }
    }
}
