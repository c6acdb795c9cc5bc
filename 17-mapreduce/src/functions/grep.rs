//! Distributed grep (§2.3). Provided code.

use super::{Functions, Input, KeyValue};

/// Finds the lines that contain `pattern`. The key of a line is its file and number, such as `a.txt:000012`.
pub(crate) struct Grep {
    pub pattern: String,
}

impl Functions for Grep {
    fn map(&self, input: &Input<'_>) -> Vec<KeyValue> {
        let mut matches = Vec::new();
        for (number, line) in (input.first_line..).zip(input.text.lines()) {
            if line.contains(&self.pattern) {
                // The output is sorted as text, so the zeros keep line 2 before line 10.
                matches.push(KeyValue { key: format!("{}:{number:06}", input.file), value: line.to_owned() });
            }
        }
        matches
    }

    fn reduce(&self, _key: &str, lines: &[&str]) -> String {
        lines[0].to_owned()
    }
}
