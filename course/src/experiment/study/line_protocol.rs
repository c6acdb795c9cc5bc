//! `--points`: converts the logs of operations of runs to InfluxDB's line protocol, with one point per row.

use anyhow::{Context, Result, ensure};
use course_run::run::{Args, check_output_path};
use course_run::sweep;
use serde::Deserialize;
use simnet::lab::operations::csv::unprotect;
use simnet::lab::result::outcome::Outcome;
use simnet::local::node::unix_us;
use simnet::text;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufWriter, Write};
use std::path::{Path, PathBuf, absolute};
use tempfile::TempDir;

/// The column of a study's CSV file that holds the tag `run` of a row's points.
pub const COLUMN: &str = "run tag";

/// The swept keys and values of some runs, by their tag `run`.
pub type Runs = BTreeMap<String, Vec<(String, String)>>;

/// The file of `--points`.
pub struct PointsFile<'a> {
    pub path: &'a Path,
    /// Where each run has to save its log of operations.
    pub log: PathBuf,
    /// The runs whose points stay in the file, or `None` once the others have been removed.
    kept: Option<Runs>,
    _directory: TempDir,
}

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

impl<'a> PointsFile<'a> {
    /// Returns the file that `args` ask for. Its contents stay unchanged until a run is added or the others are removed.
    pub fn requested(args: &'a Args) -> Result<Option<Self>> {
        let Some(path) = &args.points else { return Ok(None) };
        check_output_path("--points", path)?;
        let uses = args.output_files().filter(|file| absolute(file).ok() == absolute(path).ok()).count();
        ensure!(uses == 1, "--points and another flag both name {}; next: choose two files", path.display());
        for file in [path].into_iter().chain(&args.operations) {
            ensure!(
                file.is_file() || !file.exists(),
                "with --points, {} must be a regular file",
                file.display()
            );
        }
        open_to_append(path).with_context(|| format!("cannot write {}", path.display()))?;

        let directory = tempfile::tempdir()?;
        let log = args.operations.clone().unwrap_or(directory.path().join("operations.csv"));
        Ok(Some(PointsFile { path, log, kept: Some(Runs::new()), _directory: directory }))
    }

    /// Returns the tags `run` that occur in the file.
    pub fn runs(&self) -> Result<BTreeSet<String>> {
        let mut runs = BTreeSet::new();
        for line in lines(self.path)? {
            let line = line.with_context(|| format!("cannot read {}", self.path.display()))?;
            runs.extend(run_of(&line).map(str::to_owned));
        }
        Ok(runs)
    }

    /// Keeps the points of `runs` when the first run is added. All others are removed then.
    pub fn keep(&mut self, runs: Runs) {
        self.kept = Some(runs);
    }

    /// Removes the earlier points that are not to be kept, unless that has happened.
    pub fn remove_others(&mut self) -> Result<()> {
        let Some(kept) = self.kept.take() else { return Ok(()) };
        retain(self.path, &kept).with_context(|| format!("cannot rewrite {}", self.path.display()))
    }

    /// Adds the points of the run of `subject` that has just ended, and returns their tag `run`.
    pub fn add(&mut self, subject: &str, outcome: &Outcome, swept: &[(String, String)]) -> Result<String> {
        let now_us = unix_us();
        // The letter keeps a spreadsheet from rounding it.
        let run = format!("r{now_us}");
        let mut tags = BTreeMap::new();
        for (key, value) in swept {
            tags.insert(sweep::standard_key(key), value.clone());
        }
        tags.insert("run".to_owned(), run.clone());
        tags.insert("seed".to_owned(), outcome.seed.to_string());
        tags.insert("subject".to_owned(), subject.to_owned());
        tags.insert("world".to_owned(), outcome.world.clone());

        let tags: String = tags.iter().map(|(key, value)| tag(key, value)).collect();
        self.append(&tags, outcome.virtual_us, now_us)
            .with_context(|| format!("cannot write the points to {}", self.path.display()))?;
        Ok(run)
    }

    /// Appends the log of a run that has lasted `duration_us`, dated so that it ends at `now_us`.
    fn append(&mut self, run_tags: &str, duration_us: u64, now_us: u64) -> Result<()> {
        let mut last_ns = 0;
        for operation in csv::Reader::from_path(&self.log)?.deserialize() {
            last_ns = time_after(last_ns, &operation?);
        }
        let start_ns = (now_us * 1_000).saturating_sub(last_ns.max(duration_us.saturating_mul(1_000)));

        self.remove_others()?;
        let file = open_to_append(self.path)?;
        let old_length = file.metadata()?.len();
        let written = self.write_points(&file, run_tags, start_ns);
        if written.is_err() {
            // A partial line would damage the next point too.
            let _ = file.set_len(old_length);
        }
        written
    }

    fn write_points(&self, file: &File, run_tags: &str, start_ns: u64) -> Result<()> {
        let mut file = BufWriter::new(file);
        let mut elapsed_ns = 0;
        for operation in csv::Reader::from_path(&self.log)?.deserialize() {
            let operation = operation?;
            elapsed_ns = time_after(elapsed_ns, &operation);
            write_point(&mut file, &operation, run_tags, start_ns + elapsed_ns)?;
        }
        Ok(file.flush()?)
    }
}

fn open_to_append(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
}

fn lines(path: &Path) -> io::Result<impl Iterator<Item = io::Result<Vec<u8>>>> {
    Ok(text::open_records(path).map_err(io::Error::other)?.split(b'\n'))
}

/// Returns the tag `run` of a line. No other tag can imitate it, because an `=` in a value is escaped.
fn run_of(line: &[u8]) -> Option<&str> {
    let (_, rest) = str::from_utf8(line).ok()?.split_once(",run=")?;
    Some(rest.split_once(',')?.0)
}

/// Removes all lines but those of `runs` from the file at `path`, and adds the tags of newly swept keys.
fn retain(path: &Path, runs: &Runs) -> io::Result<()> {
    // Read a copy, because a file that cannot be replaced is overwritten in place.
    let copy = tempfile::NamedTempFile::new()?;
    std::fs::copy(path, &copy)?;
    text::write(&path.canonicalize()?, |file| {
        for line in lines(copy.path())? {
            let line = line?;
            let Some(swept) = run_of(&line).and_then(|run| runs.get(run)) else { continue };
            let mut line = String::from_utf8_lossy(&line).into_owned();
            for (key, value) in swept {
                let key = sweep::standard_key(key);
                if !line.contains(&format!(",{}=", escaped(&key))) {
                    line = line.replacen(",run=", &format!("{},run=", tag(&key, value)), 1);
                }
            }
            writeln!(file, "{line}")?;
        }
        Ok(())
    })
}

/// Returns the time of a point within its run. It is later than the previous one, because InfluxDB keeps only one of
/// the points that have equal tags and times.
fn time_after(previous_ns: u64, operation: &Operation) -> u64 {
    operation.start_us.saturating_mul(1_000).max(previous_ns.saturating_add(1))
}

fn write_point(to: &mut impl Write, operation: &Operation, run_tags: &str, time_ns: u64) -> io::Result<()> {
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
