//! `pubsub matrix`, which runs every combination of directory, delivery path and QoS profile under the same
//! load, and writes tables and figures. Provided code.
//!
//! The main table comes from `cargo course run 12 --experiment 12-pubsub/experiments/matrix.toml --csv
//! matrix.csv`.

use super::figures;
use super::hops::Hops;
use anyhow::{Context, Result, ensure};
use simnet::report::USAGE_ERROR;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

/// The path of the main experiment, relative to the repository's root.
pub(super) const MATRIX: &str = "12-pubsub/experiments/matrix.toml";

/// The results of one run in a parameter sweep: a CSV row, keyed by column name.
pub(super) struct Row(BTreeMap<String, String>);

impl Row {
    /// Returns whether the row has all of these values in the given columns.
    pub fn has(&self, values: &[(&str, &str)]) -> bool {
        values.iter().all(|(key, value)| self.0.get(*key).is_some_and(|own| own == value))
    }

    /// Returns the value of a metric. An empty cell means a count of 0.
    pub fn number(&self, measure: &str) -> u64 {
        self.0.get(measure).and_then(|cell| cell.parse().ok()).unwrap_or(0)
    }
}

/// Runs studies (experiments repeated over seeds and parameter values) with `cargo course run`.
pub(super) struct Studies {
    /// The repository's root.
    pub root: PathBuf,
    /// The output directory for the tables.
    out: PathBuf,
    seeds: u64,
}

impl Studies {
    /// Runs the sweeps of `experiment` with this executable, writes the table to the file `name`, and returns
    /// its rows.
    pub fn run(&self, experiment: &str, name: &str) -> Result<Vec<Row>> {
        let table = self.out.join(name);
        // Remove the old CSV file, or `cargo course run` would resume from it and keep the rows of an earlier
        // build.
        if table.exists() {
            fs::remove_file(&table).with_context(|| unwritable(&self.out))?;
        }
        let arguments =
            ["course", "run", "12", "--experiment", experiment, "--runs", &self.seeds.to_string()];
        let mut tool = Command::new(env::var_os("CARGO").unwrap_or("cargo".into()));
        tool.current_dir(&self.root).env("COURSE_PROGRAM", env::current_exe()?).stderr(Stdio::inherit());
        let output = tool.args(arguments).arg("--csv").arg(&table).output();
        let output =
            output.context("cannot start cargo, which `pubsub matrix` needs for `cargo course run`")?;
        if output.status.code() == Some(USAGE_ERROR.into()) {
            // The tool has printed the reason, such as a task that is not implemented.
            std::process::exit(USAGE_ERROR.into());
        }
        let command = arguments.join(" ");
        let stdout = String::from_utf8_lossy(&output.stdout);
        ensure!(output.status.success(), "`cargo {command}` failed with {}\n{stdout}", output.status);

        let mut rows = Vec::new();
        for cells in csv::Reader::from_path(&table)?.deserialize() {
            rows.push(Row(cells?));
        }
        Ok(rows)
    }
}

/// Finds the checkout of the course that contains the current directory or this executable.
fn root() -> Result<PathBuf> {
    let starts = [env::current_dir()?, env::current_exe()?];
    let root = starts.iter().flat_map(|start| start.ancestors()).find(|root| root.join(MATRIX).is_file());
    root.map(Path::to_path_buf)
        .context("`pubsub matrix` needs `cargo course run`; next: change to a checkout of the course")
}

/// Returns the error message for an output directory that cannot be written.
pub fn unwritable(out: &Path) -> String {
    format!("cannot write to {}; next: choose another directory with --out", out.display())
}

/// Runs every combination with `seeds` seeds, measures lookups at each network size in `nodes`, and writes
/// the tables and figures into the directory `out`. Returns the names of the files.
///
/// # Errors
/// Fails if a run violates an invariant, or if a file cannot be written.
pub fn write(out: &Path, seeds: u64, nodes: &BTreeSet<u32>) -> Result<Vec<String>> {
    let root = root()?;
    fs::create_dir_all(out).with_context(|| unwritable(out))?;
    let studies = Studies { root, out: std::path::absolute(out)?, seeds };
    let rows = studies.run(MATRIX, "matrix.csv")?;

    let mut hops = Vec::new();
    for &count in nodes {
        for measured in [Hops::of_chord(count), Hops::of_kademlia(count)] {
            hops.push(measured?);
        }
    }
    let hop_rows: String = hops.iter().map(Hops::row).collect();

    let mut files = vec![("hops.csv", format!("{}{hop_rows}", Hops::HEAD))];
    for (name, chart) in figures::all(&studies, &rows, &hops)? {
        files.push((name, chart.draw().map_err(anyhow::Error::msg)?));
    }
    for (name, text) in &files {
        fs::write(out.join(name), text).with_context(|| unwritable(out))?;
    }

    let names = ["matrix.csv"].into_iter().chain(figures::TABLES).chain(files.iter().map(|(name, _)| *name));
    Ok(names.map(str::to_string).collect())
}
