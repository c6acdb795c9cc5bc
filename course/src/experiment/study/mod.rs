//! Studies: `cargo course run` with `--runs`, `--sweep`, `--csv`, `--plot`, `--cdf`, `--compare` or several `--topo`.
//! A study runs one experiment with many seeds and parameter values, and summarizes the results.

mod cdf;
mod combinations;
mod confidence;
mod line_protocol;
mod log_files;
pub(crate) mod notes;
pub(crate) mod omitted;
mod operations_csv;
mod options;
pub(crate) mod overload;
mod placement;
mod plot;
mod points;
mod progress;
mod quantities;
mod runs;
mod saved;
mod scripts;
pub mod single;
pub(crate) mod style;
mod table;
mod timeline;
mod timeouts;
mod versions;

pub use points::{Point, Points, Quartiles};

use crate::experiment::compare;
use anyhow::{Result, bail};
use combinations::Combination;
use course_run::kubernetes;
use course_run::run::{Args, Request};
use course_run::study::MAX_RUNS;
use course_run::subject::{self, Subject};
use course_run::sweep::{self, Sweep};
use course_run::workspace::Workspace;
use log_files::LogFiles;
use options::{check_expected, measure_with_flags, requested_sweeps};
use saved::has_operations;
use scripts::Scripts;
use simnet::WorldKind;
use simnet::lab::experiment::Claims;
use simnet::lab::experiment::timeouts::TIMEOUT_FACTOR;
use simnet::lab::measure::Measure;
use simnet::text::warn;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use table::{Row, Table};
use versions::Binary;

/// A study (an experiment repeated over several seeds and parameter values) that is ready to run: its
/// parameters are validated, and the lab's binary is built.
pub struct Study<'a> {
    /// The arguments of `cargo course run`.
    pub args: &'a Args,
    /// The checkout that contains the lab.
    pub workspace: &'a Workspace,
    /// The lab or system that is run.
    pub subject: &'a dyn Subject,
    /// The experiment file, if there is one.
    file: Option<&'a Path>,
    /// The number of runs per combination.
    pub runs: u32,
    /// The seed of each combination's first run. Later runs use consecutive seeds.
    pub seed: u64,
    /// The metrics to report and the bounds that they must meet: the `[measure]` and `[hold]` tables of the
    /// experiment file.
    pub claims: &'a Claims,
    /// The experiment's `[measure]` table, with the flags applied.
    measure: Measure,
    /// The git commit of the sources, or an empty string outside a repository.
    commit: String,
    program: PathBuf,
    /// The version of `program`, unless the subject is a system.
    binary: Option<Binary>,
    sweeps: Vec<Sweep>,
    combinations: Vec<Combination>,
    /// The notes on the sweeps that are known before any run.
    notes: Vec<String>,
    /// The further flags of the runs on Kubernetes.
    kubernetes: Vec<String>,
}

/// What the runs that a study has performed leave behind, apart from their rows.
#[derive(Default)]
struct Performed<'a> {
    /// The runs for `--timeline`.
    to_draw: Vec<timeline::Named>,
    /// The run of a system that an error has cut short, which ends the study.
    failed: Option<timeline::Named>,
    log_files: Option<LogFiles<'a>>,
    /// The invariants whose violation has been printed.
    violated: BTreeSet<String>,
    /// The versions of a system's files that the runs have used.
    used_scripts: scripts::Used,
}

/// Runs the experiment for every seed and parameter combination, and prints the results. Returns the worst
/// exit status of all runs, or 1 if a metric violates a bound in the experiment's `[hold]` table.
pub fn run(request: &Request) -> Result<u8> {
    let &Request { args, workspace, ref subject, seed, ref claims, .. } = request;
    let subject = subject.as_ref();
    if args.shows_one_run() {
        bail!(
            "--page, --svg and --links apply to a single run and cannot be used in a study; next: remove them"
        );
    }
    let flags = &args.study;
    let runs = flags.runs.unwrap_or(claims.measure.runs);
    if !(1..=MAX_RUNS).contains(&runs) {
        bail!("measure.runs must be 1–{MAX_RUNS}, got {runs}");
    }
    if flags.confidence && runs < confidence::MIN_RUNS {
        bail!(
            "--confidence needs at least {0} runs, because fewer have no 95% interval, got {runs}; next: pass --runs {0}",
            confidence::MIN_RUNS
        );
    }

    let sweeps = requested_sweeps(args, claims)?;
    let measure = measure_with_flags(args, claims);
    if let Some(path) = &flags.plot {
        plot::check(args, &sweeps, &measure, path)?;
    }
    if let Some(path) = &flags.cdf {
        style::check_path("--cdf", path)?;
    }
    if let Some(path) = &flags.timeline {
        timeline::check(path, sweeps.iter().map(|sweep| sweep.values.len()).product())?;
    }
    check_expected(&measure)?;
    let mut performed = Performed { log_files: LogFiles::of_study(args, &sweeps)?, ..Performed::default() };

    let program = subject.program(workspace, args.profile)?;
    let folder = tempfile::tempdir()?;
    let mut notes = Vec::new();
    let Table { mut rows, headings } = flags.csv.as_deref().map(table::read).transpose()?.unwrap_or_default();
    let combinations =
        combinations::all(request, &program, &sweeps, &measure, &rows, folder.path(), &mut notes)?;
    let worlds: Vec<&WorldKind> = combinations.iter().map(|combination| &combination.world).collect();
    let kubernetes = kubernetes::prepare(args, workspace, subject, &worlds)?;
    let commit = workspace.commit_variable().map(|(_, commit)| commit).unwrap_or_default();
    let binary = if subject.system_file().is_none() { Some(Binary::read(&program)?) } else { None };
    let study = Study {
        args,
        workspace,
        subject,
        file: request.file.as_deref(),
        runs,
        seed,
        claims,
        measure,
        commit,
        program,
        binary,
        sweeps,
        combinations,
        notes,
        kubernetes,
    };

    study.check_saved_rows(&mut rows)?;
    let file = table::CsvWriter::at(flags.csv.as_deref(), headings);
    if let Some(status) = study.run_missing(&mut rows, file, &mut performed)? {
        notes::warn_without_report(&study.notes, &rows);
        if let (Some(path), Some(failed)) = (&flags.timeline, performed.failed) {
            let caption = timeline::caption(&failed.outcome);
            timeline::plot(request, &[failed], caption, path)?;
        }
        return Ok(status);
    }

    if let Some(files) = &mut performed.log_files {
        files.remove_others()?;
    }

    let points = Points::new(&study, &rows);
    let verdicts = match &args.compare {
        Some(worlds) if points.all.len() == 2 => compare::report(worlds, &points)?,
        _ => points.report()?,
    };
    let written = write_figures(request, &points, &rows, &performed);
    args.print(&verdicts.unmet);
    written?;
    Ok(if verdicts.held() { points.status() } else { 1 })
}

/// Writes the requested figures, and prints the paths of the study's files.
fn write_figures(request: &Request, points: &Points<'_>, rows: &[Row], performed: &Performed) -> Result<()> {
    let &Request { args, workspace, .. } = request;
    let flags = &args.study;
    if let Some(path) = &flags.plot {
        args.print(&format!("{}plot: {}\n", plot::plot(points, path)?, workspace.shown(path)));
    }
    if let Some(path) = &flags.cdf {
        args.print(&format!("{}CDF: {}\n", cdf::plot(points, path)?, workspace.shown(path)));
    }
    if let Some(path) = &flags.timeline {
        let mut caption = Vec::from_iter(overload::caption(points));
        caption.extend(notes::caption(&notes::of(points)));
        timeline::plot(request, &performed.to_draw, caption, path)?;
    }
    if let Some(files) = &performed.log_files {
        for file in &files.all {
            args.print(&format!("{}: {}\n", file.contents(), workspace.shown(file.path)));
        }
        if !rows.iter().any(has_operations) {
            warn("warning: no run has requests or deliveries to write");
        }
    }
    if let Some(path) = &flags.csv {
        args.print(&format!("runs: {}\n", workspace.shown(path)));
    }
    Ok(())
}

impl Study<'_> {
    /// Returns the seeds that each combination runs with.
    fn seeds(&self) -> impl Iterator<Item = u64> {
        (0..self.runs).map(|run| self.seed.wrapping_add(run.into()))
    }

    /// Returns the timeout factor of all runs, or `None` if it is swept.
    pub fn timeout_factor(&self) -> Option<u32> {
        if options::is_swept(&self.sweeps, TIMEOUT_FACTOR) {
            return None;
        }
        Some(sweep::value(&self.combinations.first()?.parameters, TIMEOUT_FACTOR).parse().unwrap_or(1))
    }

    /// Returns the part of a heading that names a timeout factor above 1.
    pub fn timeout_factor_text(&self) -> String {
        match self.timeout_factor() {
            Some(factor @ 2..) => format!(", timeout factor {factor}"),
            _ => String::new(),
        }
    }

    /// Returns what the ranges beside the medians are.
    pub fn spread_name(&self) -> &'static str {
        if self.args.study.confidence { "95% confidence intervals" } else { "interquartile ranges" }
    }

    /// Returns a canonical key as the user wrote it.
    fn written<'a>(&'a self, key: &'a str) -> &'a str {
        sweep::written(&self.sweeps, key)
    }

    /// Formats swept values as in `roles.members=3 network.loss=5%`.
    fn assignments(&self, swept: &[(String, String)]) -> String {
        let all: Vec<String> =
            swept.iter().map(|(key, value)| format!("{}={value}", self.written(key))).collect();
        all.join(" ")
    }

    fn scripts(&self, system: &Path, parameters: &[(String, String)]) -> Scripts {
        Scripts::find(system, parameters, &subject::built_programs(self.workspace, self.args.profile))
    }

    /// Returns the metrics that the user has selected: those of `--measure`, or else the first of `measure.only`.
    fn selected(&self) -> &[String] {
        if self.args.study.measure.is_empty() {
            self.measure.only.get(..1).unwrap_or_default()
        } else {
            &self.args.study.measure
        }
    }

    /// Returns the measures that the flags and the experiment name.
    fn named_measures(&self) -> impl Iterator<Item = &String> + Clone {
        self.args.study.measure.iter().chain(&self.measure.only).chain(self.claims.hold.keys())
    }

    /// Returns whether `--timeline` shows the runs with `seed`. A row does not hold what it needs.
    fn is_drawn(&self, seed: u64) -> bool {
        self.args.study.timeline.is_some() && seed == self.seed
    }
}
