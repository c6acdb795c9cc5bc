//! The output of a job with its own functions: one line for each key, with a tab and the key's result. Provided code.

use super::input::Split;
use crate::code::FileJob;
use crate::functions::{Functions, KeyValue};
use anyhow::{Result, bail};
use simnet::text;
use std::collections::BTreeMap;

fn key_of(line: &str) -> &str {
    line.split('\t').next().unwrap_or(line)
}

/// Returns the lines of the job's output files, sorted by key. Fails if a key has several.
pub fn merge(files: &[String]) -> Result<Vec<&str>> {
    let mut lines: Vec<&str> = files.iter().flat_map(|file| file.lines()).collect();
    lines.sort_by_key(|line| key_of(line));
    if let Some([repeated, _]) = lines.array_windows().find(|[first, second]| key_of(first) == key_of(second))
    {
        bail!(
            "the key `{}` has several results, so nothing was saved; \
            next: check that `partition` returns the same result in every process",
            text::truncate(key_of(repeated), 80)
        );
    }
    Ok(lines)
}

/// Runs `functions` in this process, without a coordinator or workers, and returns the lines in order.
pub fn run_sequentially(functions: Box<dyn Functions>, files: Vec<String>, splits: &[Split]) -> Vec<String> {
    let job = FileJob { functions, files, pieces: splits.iter().map(|split| split.pieces.clone()).collect() };
    let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (number, split) in splits.iter().enumerate() {
        for KeyValue { key, value } in job.map(number, &split.text) {
            groups.entry(key).or_default().push(value);
        }
    }

    let mut lines = Vec::new();
    for (key, values) in groups {
        let values: Vec<&str> = values.iter().map(String::as_str).collect();
        lines.push(job.reduce(&key, &values));
    }
    lines
}
