//! `cargo course run` with `--runs`, `--sweep`, `--csv`, `--plot` or `--compare`: many runs of one experiment, and what they show together.

mod cells;
mod effect;
mod plot;
mod points;
mod table;

pub use points::{Middle, Point, Points};

use crate::lab::Lab;
use crate::program::{self, Ended, Run};
use crate::run::{self, Args, Request};
use crate::workspace::{Workspace, files};
use crate::{compare, measures, outcome, terminal};
use anyhow::{Result, bail};
use cells::Cell;
use course_run::study::MOST_RUNS;
use course_run::sweep::{self, Sweep, WORLD};
use simnet::lab::experiment::Claims;
use simnet::report::wall_clock;
use simnet::text::warn;
use std::fs;
use std::io::stderr;
use std::path::PathBuf;
use std::time::Duration;
use table::{HELD, Row};

/// A study, ready to run.
pub struct Study<'a> {
    /// The command line.
    pub args: &'a Args,
    /// The workspace.
    pub workspace: &'a Workspace,
    /// The lab.
    pub lab: &'a Lab,
    /// How many runs each combination has.
    pub runs: u32,
    /// The first seed.
    pub seed: u64,
    /// The experiment's measures, and their bounds.
    pub claims: &'a Claims,
    program: PathBuf,
    sweeps: Vec<Sweep>,
    cells: Vec<Cell>,
}

/// Runs the study, and reports it. The status is the worst of all runs; 1 when a bound of `[hold]` does not hold.
pub fn run(request: &Request) -> Result<u8> {
    let &Request { args, workspace, ref lab, seed, ref claims, .. } = request;
    if args.shows_one_run() {
        bail!("--page, --svg and --links show one run, and this is a study of many: leave them out");
    }
    let flags = &args.study;
    let runs = flags.runs.unwrap_or(claims.measure.runs);
    if !(1..=MOST_RUNS).contains(&runs) {
        bail!("measure.runs must be 1–{MOST_RUNS}, got {runs}");
    }
    let mut sweeps = flags.sweep.clone();
    for sweep in &claims.measure.sweep {
        let sweep: Sweep = sweep.parse().map_err(|error| anyhow::anyhow!("measure.sweep: {error}"))?;
        // The command line goes before the file.
        let is_named = match &*sweep.key {
            WORLD => args.on.is_some() || args.compare.is_some(),
            sweep::TRANSPORT => args.transport.is_some(),
            _ => false,
        };
        if !is_named && flags.sweep.iter().all(|given| given.key != sweep.key) {
            sweeps.push(sweep);
        }
    }
    if let Some(worlds) = &args.compare {
        sweeps.push(Sweep { key: WORLD.to_owned(), values: worlds.to_vec() });
    }
    if let Some(twice) =
        sweeps.iter().enumerate().find(|(at, one)| sweeps[..*at].iter().any(|other| other.key == one.key))
    {
        bail!("{} must be swept once; give all its values there", twice.1.key);
    }
    if let Some(path) = &flags.plot {
        plot::check(args, &sweeps, path)?;
    }
    let program = program::build(workspace, lab, args.profile)?;
    let folder = tempfile::tempdir()?;
    let cells = cells::all(args, lab, &program, &sweeps, folder.path())?;
    let study = Study { args, workspace, lab, runs, seed, claims, program, sweeps, cells };
    let mut rows = study.known()?;
    if let Some(status) = study.play(&mut rows)? {
        return Ok(status);
    }
    let points = Points::new(&study, &rows);
    let held = match &args.compare {
        Some(worlds) if points.all.len() == 2 => compare::report(worlds, &points)?,
        _ => points.report()?,
    };
    if let Some(path) = &flags.plot {
        args.tell(&format!("{}plot: {}\n", plot::plot(&points, path)?, workspace.shown(path)));
    }
    if let Some(path) = &flags.csv {
        args.tell(&format!("runs: {}\n", workspace.shown(path)));
    }
    Ok(if held { points.status() } else { 1 })
}

impl Study<'_> {
    /// The seeds of each combination.
    fn seeds(&self) -> impl Iterator<Item = u64> {
        (0..self.runs).map(|run| self.seed.wrapping_add(run.into()))
    }

    /// The runs that the file has already.
    fn known(&self) -> Result<Vec<Row>> {
        let Some(path) = &self.args.study.csv else { return Ok(Vec::new()) };
        let rows = table::read(path)?;
        let file = self.workspace.shown(path);
        let here = |key: &str| self.cells.first().map_or("", |cell| sweep::value(&cell.parameters, key));
        let shown = |value: &str| if value.is_empty() { "its default".to_owned() } else { value.to_owned() };
        for row in &rows {
            let own = self.cells.iter().flat_map(|cell| &cell.parameters).chain(&row.parameters);
            for (key, _) in own {
                let (there, is_swept) =
                    (row.parameter(key), self.sweeps.iter().any(|sweep| sweep.key == *key));
                if if is_swept { there.is_empty() } else { there != here(key) } {
                    let other = if is_swept { "other values".to_owned() } else { shown(here(key)) };
                    bail!(
                        "{file} has runs with other parameters: {key} is {} there, and {other} here; name another file with --csv",
                        shown(there)
                    );
                }
            }
        }
        let modified = |path| fs::metadata(path).and_then(|data| data.modified()).ok();
        if !rows.is_empty() && modified(path).is_some_and(|file| modified(&self.program) > Some(file)) {
            warn(format_args!("the lab's program is newer than {file}: delete the file to run all again"));
        }
        Ok(rows)
    }

    /// Runs what is missing: all combinations under the first seed, then under the next. Returns a status when a run was refused or interrupted.
    fn play(&self, rows: &mut Vec<Row>) -> Result<Option<u8>> {
        let all = self.seeds().flat_map(|seed| self.cells.iter().map(move |cell| (seed, cell)));
        let missing: Vec<(u64, &Cell)> =
            all.filter(|(seed, cell)| !rows.iter().any(|row| cell.has(*seed, row))).collect();
        let total = self.runs as usize * self.cells.len();
        if missing.len() < total {
            warn(format_args!("{} of {total} runs are there already", total - missing.len()));
        }
        let commit = self.workspace.commit_variable().map(|(_, commit)| commit).unwrap_or_default();
        let progress = Progress { begun: wall_clock(), all: missing.len() };
        let mut file = table::Kept::at(self.args.study.csv.as_deref());
        let play = || {
            for (done, (seed, cell)) in missing.into_iter().enumerate() {
                // A name with a typing error must not show only after hours. A later seed may still bring the measure.
                if done == self.cells.len()
                    && let Err(error) = Points::new(self, rows).measure()
                {
                    warn(format_args!("\nwarning, after the first run of each combination: {error}"));
                }
                progress.tell(done, cell, seed);
                match self.once(cell, seed, &commit)? {
                    Ok(row) => rows.push(row),
                    Err(status) => return Ok(Some(status)),
                }
                file.added(rows)?;
            }
            Ok(None)
        };
        let ended = play();
        progress.end();
        file.flush(rows)?;
        ended
    }

    /// One run, or the status of one that has no report.
    fn once(&self, cell: &Cell, seed: u64, commit: &str) -> Result<Result<Row, u8>> {
        let Cell { world, transport, experiment, .. } = cell;
        let transport = transport.as_deref();
        // Many traces would fill the disk.
        let is_alone = self.cells.iter().all(|cell| cell.swept.iter().all(|(key, _)| key == WORLD));
        let trace = is_alone.then(|| run::path(self.lab, world, transport, seed, "jsonl"));
        let run = Run {
            world,
            transport,
            seed,
            experiment: Some(experiment),
            trace: trace.as_deref(),
            quiet: true,
        };
        let (status, line) = match run.of(self.workspace, self.lab, &self.program)? {
            Ended::Reported { status, line } => (status, line),
            Ended::Refused { status, said } => {
                if status == 2 {
                    let file = self.lab.experiment(self.args.experiment.as_deref());
                    warn(format_args!("\nerror: {}", sweep::explained(&said, file.as_deref(), &cell.swept)));
                }
                return Ok(Err(status));
            }
        };
        let outcome = outcome::parse(&line)?;
        if status == 1 {
            self.keep(cell, seed, &outcome)?;
        }
        Ok(Ok(Row {
            parameters: cell.parameters.clone(),
            seed,
            commit: commit.to_owned(),
            result: if status == 0 { HELD } else { outcome::status(status) }.to_owned(),
            measures: measures::of(&outcome),
        }))
    }

    /// Names the rule that a run has broken, and the command that repeats it, with its experiment.
    fn keep(&self, cell: &Cell, seed: u64, outcome: &outcome::Outcome) -> Result<()> {
        let rule = outcome.violations.first().map_or("", |violation| &violation.rule);
        let mut again = format!("cargo course run {} --on {} --seed {seed}", self.lab.short(), cell.world);
        again.extend(cell.transport.iter().map(|transport| format!(" --transport {transport}")));
        // The file's name is the number of the combination: several may break a rule under one seed.
        let ending = format!("experiment-{}", cell.experiment.file_name().unwrap_or_default().display());
        let kept = self.workspace.root.join(run::path(
            self.lab,
            &cell.world,
            cell.transport.as_deref(),
            seed,
            &ending,
        ));
        files::write(&kept, fs::read(&cell.experiment)?)?;
        again.push_str(&format!(" --experiment {}", self.workspace.word(&kept)));
        warn(format_args!("\nrule broken: {rule}\n  again: {again}"));
        Ok(())
    }
}

/// How far a study has come, on standard error.
struct Progress {
    begun: Duration,
    all: usize,
}

impl Progress {
    fn tell(&self, done: usize, cell: &Cell, seed: u64) {
        let took_us = wall_clock().saturating_sub(self.begun).as_micros();
        let left = match (took_us * (self.all - done) as u128)
            .checked_div(done as u128)
            .map(|us| us / 1_000_000 + 1)
        {
            None => String::new(),
            Some(seconds @ ..120) => format!(", about {seconds} s left"),
            Some(seconds) => format!(", about {} min left", seconds.div_ceil(60)),
        };
        let what = cell.swept.iter().map(|(key, value)| format!(" {key}={value}")).collect::<String>();
        let line = format!("{done} of {} runs{left};{what} seed {seed}", self.all);
        if terminal::obeys(&stderr()) {
            let line: String = line.chars().take(terminal::width() - 1).collect();
            eprint!("\r\x1b[2K{line}");
        } else if done.is_multiple_of(self.all.div_ceil(20)) {
            eprintln!("{line}");
        }
    }

    fn end(&self) {
        if self.all > 0 && terminal::obeys(&stderr()) {
            eprint!("\r\x1b[2K");
        }
    }
}
