//! `--points`: converts the logs of operations of runs to InfluxDB's line protocol, with one point per row.

use super::log_files::{Labels, Runs};
use anyhow::Result;
use course_run::sweep;
use serde::Deserialize;
use simnet::lab::operations::csv::unprotect;
use simnet::text;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead, Write};
use std::path::Path;

/// One row of a log of operations.
#[derive(Deserialize)]
struct Operation {
    kind: String,
    node: String,
    receiver: String,
    start_us: u64,
    end_us: Option<u64>,
    latency_us: Option<u64>,
    outcome: String,
}

/// Returns the tags `run` that occur in the file at `path`.
pub fn tags(path: &Path) -> io::Result<BTreeSet<String>> {
    let mut runs = BTreeSet::new();
    for line in lines(path)? {
        runs.extend(run_of(&line?).map(str::to_owned));
    }
    Ok(runs)
}

/// Formats the tags that all points of a `run` of `subject` have.
pub fn run_tags(subject: &str, run: &str, labels: &Labels) -> String {
    let mut tags = BTreeMap::new();
    for (key, value) in &labels.swept {
        tags.insert(sweep::standard_key(key), value.clone());
    }
    tags.insert("run".to_owned(), run.to_owned());
    tags.insert("seed".to_owned(), labels.seed.to_string());
    tags.insert("subject".to_owned(), subject.to_owned());
    tags.insert("world".to_owned(), labels.world.clone());
    tags.iter().map(|(key, value)| tag(key, value)).collect()
}

/// Writes the `log` of a run that has lasted `duration_us`, dated so that it ends at `now_us`.
pub fn write_run(
    to: &mut dyn Write,
    log: &Path,
    run_tags: &str,
    duration_us: u64,
    now_us: u64,
) -> Result<()> {
    let mut last_ns = 0;
    for operation in csv::Reader::from_path(log)?.deserialize() {
        last_ns = time_after(last_ns, &operation?);
    }
    let start_ns = (now_us * 1_000).saturating_sub(last_ns.max(duration_us.saturating_mul(1_000)));

    let mut elapsed_ns = 0;
    for operation in csv::Reader::from_path(log)?.deserialize() {
        let operation = operation?;
        elapsed_ns = time_after(elapsed_ns, &operation);
        write_point(to, &operation, run_tags, start_ns + elapsed_ns)?;
    }
    Ok(())
}

fn lines(path: &Path) -> io::Result<impl Iterator<Item = io::Result<Vec<u8>>>> {
    Ok(text::open_records(path).map_err(io::Error::other)?.split(b'\n'))
}

/// Returns the tag `run` of a line. No other tag can imitate it, because an `=` in a value is escaped.
fn run_of(line: &[u8]) -> Option<&str> {
    let (_, rest) = str::from_utf8(line).ok()?.split_once(",run=")?;
    Some(rest.split_once(',')?.0)
}

/// Writes the lines of `runs` in the file at `from`, and adds the tags of newly swept keys.
pub fn copy_runs(from: &Path, to: &mut dyn Write, runs: &Runs) -> io::Result<()> {
    for line in lines(from)? {
        let line = line?;
        let Some(labels) = run_of(&line).and_then(|run| runs.get(run)) else { continue };
        let mut line = String::from_utf8_lossy(&line).into_owned();
        for (key, value) in &labels.swept {
            let key = sweep::standard_key(key);
            if !line.contains(&format!(",{}=", escaped(&key))) {
                line = line.replacen(",run=", &format!("{},run=", tag(&key, value)), 1);
            }
        }
        writeln!(to, "{line}")?;
    }
    Ok(())
}

/// Returns the time of a point within its run. It is later than the previous one, because InfluxDB keeps only one of
/// the points that have equal tags and times.
fn time_after(previous_ns: u64, operation: &Operation) -> u64 {
    operation.start_us.saturating_mul(1_000).max(previous_ns.saturating_add(1))
}

fn write_point(to: &mut dyn Write, operation: &Operation, run_tags: &str, time_ns: u64) -> io::Result<()> {
    let Operation { kind, node, receiver, start_us, end_us, latency_us, outcome } = operation;
    let cells = [("kind", kind), ("node", node), ("outcome", outcome), ("receiver", receiver)];
    let tags = cells.map(|(key, cell)| tag(key, &unprotect(cell)));
    write!(to, "operation{}{run_tags} ", tags.concat())?;
    if let Some(latency_us) = latency_us {
        write!(to, "latency_ns={}i,", latency_us.saturating_mul(1_000))?;
    }
    write!(to, "start_us={start_us}i")?;
    if let Some(end_us) = end_us {
        write!(to, ",end_us={end_us}i")?;
    }
    writeln!(to, " {time_ns}")
}

/// Returns `,key=value`, or nothing for an empty value, which the protocol does not allow.
fn tag(key: &str, value: &str) -> String {
    if value.is_empty() { String::new() } else { format!(",{}={}", escaped(key), escaped(value)) }
}

/// Escapes a tag's key or value. Servers disagree about backslashes and control characters, so those are percent-encoded.
fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        match character {
            ',' | '=' | ' ' => escaped.extend(['\\', character]),
            '\\' | '\0'..='\x1f' => escaped.push_str(&format!("%{:02X}", u32::from(character))),
            _ => escaped.push(character),
        }
    }
    escaped
}
