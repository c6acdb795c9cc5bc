//! The files that collect the logs of operations of runs: that of `--points`, and in a study that of `--operations`.
//!
//! Each run gets a **run tag**, which its lines in these files have, and so has its row in the study's CSV file. A resumed
//! study keeps the lines whose tag is in a row that it does not replace.

use super::line_protocol;
use super::operations_csv::Columns;
use anyhow::{Context, Result, ensure};
use course_run::run::{Args, check_output_path};
use course_run::sweep::Sweep;
use simnet::lab::result::outcome::Outcome;
use simnet::local::node::unix_us;
use simnet::text;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf, absolute};
use tempfile::TempDir;

/// The column of the run tag.
pub const TAG_COLUMN: &str = "run tag";

/// What distinguishes a run from the others of its study.
pub struct Labels {
    pub world: String,
    pub seed: u64,
    /// The swept keys, with their values in this run.
    pub swept: Vec<(String, String)>,
}

/// The labels of some runs, by their tags.
pub type Runs = BTreeMap<String, Labels>;

/// The files that the flags ask for. Their contents stay unchanged until a run is added or the others are removed.
pub struct LogFiles<'a> {
    pub all: Vec<LogFile<'a>>,
    /// Where each run has to save its log of operations.
    pub log: PathBuf,
    /// The runs whose lines stay in the files, or `None` once the others have been removed.
    kept: Option<Runs>,
    _directory: TempDir,
}

/// One of the [`LogFiles`].
pub struct LogFile<'a> {
    pub path: &'a Path,
    format: Format,
}

enum Format {
    LineProtocol,
    Csv(Columns),
}

impl<'a> LogFiles<'a> {
    /// Returns the file of `--points`. The run itself writes that of `--operations`.
    pub fn of_single_run(args: &'a Args) -> Result<Option<Self>> {
        let Some(mut files) = Self::new(args, None)? else { return Ok(None) };
        if let Some(path) = &args.operations {
            check_regular("--points", path)?;
            files.log.clone_from(path);
        }
        Ok(Some(files))
    }

    /// Returns the files of `--points` and `--operations`.
    pub fn of_study(args: &'a Args, sweeps: &[Sweep]) -> Result<Option<Self>> {
        let csv = args
            .operations
            .as_deref()
            .map(|path| LogFile { path, format: Format::Csv(Columns::new(sweeps)) });
        Self::new(args, csv)
    }

    fn new(args: &'a Args, csv: Option<LogFile<'a>>) -> Result<Option<Self>> {
        let points = args.points.as_deref().map(|path| LogFile { path, format: Format::LineProtocol });
        let all: Vec<LogFile> = points.into_iter().chain(csv).collect();
        if all.is_empty() {
            return Ok(None);
        }
        for file in &all {
            file.check(args)?;
        }

        let directory = tempfile::tempdir()?;
        let log = directory.path().join("operations.csv");
        Ok(Some(LogFiles { all, log, kept: Some(Runs::new()), _directory: directory }))
    }

    /// Keeps the lines of `runs` when the first run is added. All others are removed then.
    pub fn keep(&mut self, runs: Runs) {
        self.kept = Some(runs);
    }

    /// Removes the earlier lines that are not to be kept, unless that has happened.
    pub fn remove_others(&mut self) -> Result<()> {
        let Some(kept) = self.kept.take() else { return Ok(()) };
        for file in &mut self.all {
            file.retain(&kept).with_context(|| format!("cannot rewrite {}", file.path.display()))?;
        }
        Ok(())
    }

    /// Adds the log of the run of `subject` that has just ended, and returns its tag.
    pub fn add(&mut self, subject: &str, outcome: &Outcome, swept: &[(String, String)]) -> Result<String> {
        let now_us = unix_us();
        // The letter keeps a spreadsheet from rounding it.
        let tag = format!("r{now_us}");
        let labels = Labels { world: outcome.world.clone(), seed: outcome.seed, swept: swept.to_vec() };

        self.remove_others()?;
        for LogFile { path, format } in &self.all {
            let written = append(path, |to| match format {
                Format::LineProtocol => {
                    let tags = line_protocol::run_tags(subject, &tag, &labels);
                    line_protocol::write_run(to, &self.log, &tags, outcome.virtual_us, now_us)
                }
                Format::Csv(columns) => columns.write_run(to, &self.log, &tag, &labels),
            });
            written.with_context(|| format!("cannot write the operations to {}", path.display()))?;
        }
        Ok(tag)
    }
}

impl LogFile<'_> {
    /// Returns what the file holds, which is also the name of its flag.
    pub fn contents(&self) -> &'static str {
        match self.format {
            Format::LineProtocol => "points",
            Format::Csv(_) => "operations",
        }
    }

    /// Returns the run tags that occur in the file.
    pub fn tags(&self) -> Result<BTreeSet<String>> {
        let tags = match self.format {
            Format::LineProtocol => line_protocol::tags(self.path),
            Format::Csv(_) => Columns::tags(self.path),
        };
        tags.with_context(|| format!("cannot read {}", self.path.display()))
    }

    fn check(&self, args: &Args) -> Result<()> {
        let path = self.path;
        let flag = format!("--{}", self.contents());
        check_output_path(&flag, path)?;
        let uses = args.output_files().filter(|file| absolute(file).ok() == absolute(path).ok()).count();
        ensure!(uses == 1, "{flag} and another flag both name {}; next: choose two files", path.display());
        check_regular(&flag, path)?;
        open_to_append(path).map(drop).with_context(|| format!("cannot write {}", path.display()))
    }

    /// Removes all lines but those of `runs`, and labels those with the keys that are swept now.
    fn retain(&mut self, runs: &Runs) -> io::Result<()> {
        // Read a copy, because a file that cannot be replaced is overwritten in place.
        let copy = tempfile::NamedTempFile::new()?;
        if !runs.is_empty() {
            std::fs::copy(self.path, &copy)?;
        }
        text::write(self.path.canonicalize()?, |to| match &mut self.format {
            Format::LineProtocol => line_protocol::copy_runs(copy.path(), to, runs),
            Format::Csv(columns) => columns.copy_runs(copy.path(), to, runs),
        })
    }
}

/// Fails if `path` is a pipe or a device, which `flag` could not read back.
fn check_regular(flag: &str, path: &Path) -> Result<()> {
    ensure!(path.is_file() || !path.exists(), "with {flag}, {} must be a regular file", path.display());
    Ok(())
}

fn open_to_append(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).open(path)
}

/// Appends all that `write` writes to the file at `path`, or none of it, because a partial line would damage the next one.
fn append(path: &Path, write: impl FnOnce(&mut dyn Write) -> Result<()>) -> Result<()> {
    let file = open_to_append(path)?;
    let old_length = file.metadata()?.len();
    let mut to = BufWriter::new(&file);
    let written = write(&mut to).and_then(|()| Ok(to.flush()?));
    drop(to);
    if written.is_err() {
        let _ = file.set_len(old_length);
    }
    written
}
