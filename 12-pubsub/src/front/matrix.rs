//! `pubsub matrix`: each directory with each way and each contract, under the same load, as a table and as figures.
//!
//! The table is one study of the course's tool: `cargo course run 12 --experiment 12-pubsub/experiments/matrix.toml --csv matrix.csv`.

use super::figures;
use super::hops::Hops;
use anyhow::{Context, Result, ensure};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

/// The experiment of the table, from the root of the course.
pub(super) const MATRIX: &str = "12-pubsub/experiments/matrix.toml";

/// One run of a study: its row of the table, by the names of the columns.
pub(super) struct Row(BTreeMap<String, String>);

impl Row {
    /// Whether these keys of the experiment have these values.
    pub fn has(&self, values: &[(&str, &str)]) -> bool {
        values.iter().all(|(key, value)| self.0.get(*key).is_some_and(|own| own == value))
    }

    /// A measure. The tool leaves the cell of a count empty where the run has none.
    pub fn number(&self, measure: &str) -> u64 {
        self.0.get(measure).and_then(|cell| cell.parse().ok()).unwrap_or(0)
    }
}

/// The studies of the course's tool.
pub(super) struct Studies {
    /// The root of the course.
    pub root: PathBuf,
    /// The folder for their tables.
    out: PathBuf,
    seeds: u64,
}

impl Studies {
    /// Runs an experiment's sweeps with this program, keeps the table in the file `name`, and returns its rows.
    pub fn run(&self, experiment: &str, name: &str) -> Result<Vec<Row>> {
        let table = self.out.join(name);
        // The tool would keep the rows of an earlier program.
        if table.exists() {
            fs::remove_file(&table).with_context(|| unwritable(&self.out))?;
        }
        let arguments =
            ["course", "run", "12", "--experiment", experiment, "--runs", &self.seeds.to_string()];
        let mut tool = Command::new(env::var_os("CARGO").unwrap_or("cargo".into()));
        tool.current_dir(&self.root).env("COURSE_PROGRAM", env::current_exe()?).stderr(Stdio::inherit());
        let ended = tool.args(arguments).arg("--csv").arg(&table).output();
        let ended =
            ended.context("cargo could not be started; `pubsub matrix` needs it for `cargo course run`")?;
        let (command, said) = (arguments.join(" "), String::from_utf8_lossy(&ended.stdout));
        ensure!(ended.status.success(), "`cargo {command}` ended with {}\n{said}", ended.status);
        let rows: Result<Vec<Row>, _> =
            csv::Reader::from_path(&table)?.deserialize().map(|row| row.map(Row)).collect();
        Ok(rows?)
    }
}

/// The checkout of the course around the current folder, or around this program.
fn root() -> Result<PathBuf> {
    let places = [env::current_dir()?, env::current_exe()?];
    let root = places.iter().flat_map(|place| place.ancestors()).find(|root| root.join(MATRIX).is_file());
    root.map(Path::to_path_buf)
        .context("`pubsub matrix` calls `cargo course run`: cd to a checkout of the course")
}

/// The error for a folder that takes no files.
pub fn unwritable(out: &Path) -> String {
    format!("{} cannot be written; name another folder with --out", out.display())
}

/// Runs all combinations with so many seeds each, counts hops in networks of so many `nodes`, and writes tables and figures into the folder `out`.
/// Returns the names of the files.
///
/// # Errors
/// When a rule was broken, or a file cannot be written.
pub fn write(out: &Path, seeds: u64, nodes: &BTreeSet<u32>) -> Result<Vec<String>> {
    let root = root()?;
    fs::create_dir_all(out).with_context(|| unwritable(out))?;
    let studies = Studies { root, out: std::path::absolute(out)?, seeds };
    let rows = studies.run(MATRIX, "matrix.csv")?;
    let hops = nodes.iter().flat_map(|nodes| [Hops::of_chord(*nodes), Hops::of_kademlia(*nodes)]);
    let hops: Vec<Hops> = hops.collect::<Result<_>>()?;
    let mut files =
        vec![("hops.csv", format!("{}{}", Hops::HEAD, hops.iter().map(Hops::row).collect::<String>()))];
    for (name, chart) in figures::all(&studies, &rows, &hops)? {
        files.push((name, chart.draw().map_err(anyhow::Error::msg)?));
    }
    for (name, text) in &files {
        fs::write(out.join(name), text).with_context(|| unwritable(out))?;
    }
    let names = ["matrix.csv"].into_iter().chain(figures::TABLES).chain(files.iter().map(|(name, _)| *name));
    Ok(names.map(str::to_string).collect())
}
