//! The programs that have failed in the run of a system file. They come last in its report, where a user looks first.

use anyhow::Result;
use serde::Deserialize;

/// The key `failures` of a JSON report. Each failure is a summary, followed by lines with the program's output.
#[derive(Default, Deserialize)]
pub struct Failures {
    #[serde(default)]
    failures: Vec<String>,
}

impl Failures {
    /// Reads the failures from the JSON report `line`.
    pub fn of(line: &str) -> Result<Self> {
        Ok(serde_json::from_str(line)?)
    }

    /// Returns whether no program has failed.
    pub fn is_empty(&self) -> bool {
        self.failures.is_empty()
    }

    /// Returns whether `note` is the form of a failure that fits on one line.
    pub fn include(&self, note: &str) -> bool {
        let mut summaries = self.failures.iter().filter_map(|failure| failure.lines().next());
        summaries.any(|summary| note.starts_with(summary))
    }

    /// Formats the failures, each after an empty line.
    pub fn text(&self) -> String {
        self.failures.iter().map(|failure| format!("\n{failure}\n")).collect()
    }
}
