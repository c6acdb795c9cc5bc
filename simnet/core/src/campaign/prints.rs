//! Marks what the reported run of a failure prints.
//!
//! A test's output has the prints of all seeds, and of every run that shrinking tries. `cargo course` shows only
//! what lies between these markers.

use std::io::{Write, stdout};

/// The line before the output of a reported run.
pub const BEGIN: &str = "──── prints of the failing run ────";
/// The line after that output. It follows the run's own text if that has not ended its line.
pub const END: &str = "──── end of its prints ────";

/// Calls `run`, and prints the markers around it if `is_reported`.
pub fn mark<T>(is_reported: bool, run: impl FnOnce() -> T) -> T {
    if !is_reported {
        return run();
    }
    print_marker(BEGIN);
    let result = run();
    print_marker(END);
    result
}

fn print_marker(marker: &str) {
    // Stdout holds back an unfinished line, which would otherwise appear on the wrong side of the marker.
    let _ = stdout().flush();
    eprintln!("{marker}");
}
