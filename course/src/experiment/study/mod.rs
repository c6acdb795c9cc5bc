//! Studies: `cargo course run` with `--runs`, `--sweep`, `--csv`, `--plot`, `--cdf`, `--compare` or several `--topo`.
//! A study runs one experiment with many seeds and parameter values, and summarizes the results.

mod cdf;
mod combinations;
mod line_protocol;
pub(crate) mod notes;
pub(crate) mod omitted;
pub(crate) mod overload;
mod placement;
mod plot;
mod points;
mod scripts;
pub mod single;
pub(crate) mod style;
mod table;
mod timeline;
mod versions;

pub use points::{Point, Points, Quartiles};

use crate::experiment::compare;
use crate::spreadsheet;
use anyhow::{Result, bail};
use combinations::Combination;
use course_run::program::{Ended, Run};
use course_run::run::{self, Args, Request};
use course_run::study::MAX_RUNS;
use course_run::subject::{self, Subject};
use course_run::sweep::{self, Sweep, TOPOLOGY, WORLD};
use course_run::workspace::{Workspace, files};
use course_run::{kubernetes, links, measures, shape};
use line_protocol::PointsFile;
use scripts::Scripts;
use simnet::WorldKind;
use simnet::delay::Micros;
use simnet::lab::experiment::Claims;
use simnet::lab::measure::{Measure, Unit};
use simnet::lab::result::{outcome, terminal};
use simnet::report::{INVARIANT_VIOLATED, USAGE_ERROR, wall_clock};
use simnet::text::warn;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::stderr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use table::{FINISHED, Index, Row, Table, UNKNOWN};
use versions::Binary;

/// The CSV column that holds the directory with the logs and files of a system's run.
const DIRECTORY_COLUMN: &str = "run directory";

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
    points_file: Option<PointsFile<'a>>,
    /// The invariants whose violation has been printed.
    violated: BTreeSet<String>,
    /// The versions of a system's files that the runs have used.
    used_scripts: scripts::Used,
}

/// A run that a study has to perform.
struct Missing<'a> {
    seed: u64,
    combination: &'a Combination,
    /// The position of the row that the run replaces, if it has one.
    saved: Option<usize>,
}

/// Runs the experiment for every seed and parameter combination, and prints the results. Returns the worst
/// exit status of all runs, or 1 if a metric violates a bound in the experiment's `[hold]` table.
pub fn run(request: &Request) -> Result<u8> {
    let &Request { args, workspace, ref subject, seed, ref claims, .. } = request;
    let subject = subject.as_ref();
    if args.shows_one_run() || args.operations.is_some() {
        bail!(
            "--operations, --page, --svg and --links apply to a single run and cannot be used in a study; next: remove them, and save the operations with --points"
        );
    }
    let flags = &args.study;
    let runs = flags.runs.unwrap_or(claims.measure.runs);
    if !(1..=MAX_RUNS).contains(&runs) {
        bail!("measure.runs must be 1–{MAX_RUNS}, got {runs}");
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
    let mut performed = Performed { points_file: PointsFile::requested(args)?, ..Performed::default() };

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

    if let Some(file) = &mut performed.points_file {
        file.remove_others()?;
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
    if let Some(path) = &args.points {
        args.print(&format!("points: {}\n", workspace.shown(path)));
        if !rows.iter().any(has_operations) {
            warn("warning: no run has requests or deliveries to write");
        }
    }
    if let Some(path) = &flags.csv {
        args.print(&format!("runs: {}\n", workspace.shown(path)));
    }
    Ok(())
}

/// Checks that `measure.expected` holds values, and that it is clear which measure they belong to.
fn check_expected(measure: &Measure) -> Result<()> {
    if !measure.expected.is_empty() && (measure.only.is_empty() || measure.predicted.is_some()) {
        bail!(
            "measure.expected needs measure.only, whose first entry it describes, and excludes measure.predicted"
        );
    }
    for (key, value) in &measure.expected {
        if Unit::read(value).is_none() {
            bail!(
                "measure.expected.{key} must be a number or a duration, such as \"2.5\" or \"35ms\", got `{value}`"
            );
        }
    }
    Ok(())
}

/// Returns the sweeps of `--sweep`, of the experiment file, of `--topo` and of `--compare`, in that order.
fn requested_sweeps(args: &Args, claims: &Claims) -> Result<Vec<Sweep>> {
    let mut sweeps = args.study.sweep.clone();
    for sweep in &claims.measure.sweep {
        let sweep: Sweep = sweep.parse().map_err(|error| anyhow::anyhow!("measure.sweep: {error}"))?;
        // The command line overrides the experiment file.
        let is_overridden = match &*sweep.key {
            WORLD => args.on.is_some() || args.compare.is_some(),
            sweep::TRANSPORT => args.transport.is_some(),
            key if args.link.as_ref().is_some_and(|link| link.sets(key)) => true,
            key => !args.topo.is_empty() && changes_shape(key),
        };
        if !is_overridden && args.study.sweep.iter().all(|given| given.key != sweep.key) {
            sweeps.push(sweep);
        }
    }
    for sweep in &args.study.sweep {
        let setting = sweep.key.strip_prefix("topology.").unwrap_or_default();
        let conflicting =
            args.topo.iter().find(|shape| sweep.key == TOPOLOGY || shape.keys.contains_key(setting));
        if let Some(shape) = conflicting {
            bail!(
                "--sweep {} would replace --topo {shape}; next: give one --topo for each shape",
                sweep.written
            );
        }
    }
    if let Some(link) = &args.link
        && let Some(sweep) = sweeps.iter().find(|sweep| sweep.key == TOPOLOGY || link.sets(&sweep.key))
    {
        bail!(
            "the sweep of {} would replace --link {link}; next: set each key in only one of them",
            sweep.written
        );
    }
    if !args.topo.is_empty() {
        sweeps.push(Sweep::of_shapes(&args.topo)?);
    }
    if let Some(worlds) = &args.compare {
        sweeps.push(Sweep { key: WORLD.to_owned(), written: WORLD.to_owned(), values: worlds.to_vec() });
    }

    for (index, sweep) in sweeps.iter().enumerate() {
        if sweeps[..index].iter().any(|earlier| earlier.key == sweep.key) {
            bail!("{} is swept more than once; next: list all of its values in one sweep", sweep.written);
        }
    }
    Ok(sweeps)
}

/// Returns whether a sweep of the canonical `key` sets something that `--topo` replaces.
fn changes_shape(key: &str) -> bool {
    let mut parts = key.split('.');
    parts.next() == Some(TOPOLOGY) && parts.next().is_none_or(shape::is_shape_key)
}

/// Returns the experiment's `[measure]` table, with the flags applied.
fn measure_with_flags(args: &Args, claims: &Claims) -> Measure {
    let flags = &args.study;
    let mut measure = claims.measure.clone();
    if let Some(warmup_us) = flags.warmup {
        measure.warmup = Micros(warmup_us);
    }
    measure.quantiles = flags.cdf.is_some();
    measure.x_label = flags.x_label.clone().or(measure.x_label);
    measure.y_label = flags.y_label.clone().or(measure.y_label);
    measure.x_scale = flags.x_scale.unwrap_or(measure.x_scale);
    measure.y_scale = flags.y_scale.unwrap_or(measure.y_scale);
    measure
}

impl Study<'_> {
    /// Returns the seeds that each combination runs with.
    fn seeds(&self) -> impl Iterator<Item = u64> {
        (0..self.runs).map(|run| self.seed.wrapping_add(run.into()))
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

    /// Restores the parameters of the `rows` that are already in the CSV file. Fails if they or the program
    /// differ from the study's.
    fn check_saved_rows(&self, rows: &mut [Row]) -> Result<()> {
        let Some(path) = &self.args.study.csv else { return Ok(()) };
        let mut values: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (key, value) in self.combinations.iter().flat_map(|combination| &combination.parameters) {
            values.entry(key).or_default().insert(value);
        }

        for row in rows.iter_mut() {
            restore_parameters(row, &values);
            self.check_parameters(row, values.keys().copied(), path)?;
        }
        versions::check(self, rows, path)
    }

    /// Checks that `row`, which was read from `path`, differs from this study only in the values of swept keys.
    /// `study_keys` are the parameters that any combination has.
    fn check_parameters<'k>(
        &self,
        row: &'k Row,
        study_keys: impl Iterator<Item = &'k str>,
        path: &Path,
    ) -> Result<()> {
        for key in study_keys.chain(row.parameters.iter().map(|(key, _)| key.as_str())) {
            let in_file = row.parameter(key);
            let is_swept = self.sweeps.iter().any(|sweep| sweep.key == *key);
            let in_study = match self.combinations.first() {
                Some(combination) => sweep::value(&combination.parameters, key),
                None => "",
            };
            let is_compatible = if is_swept { !in_file.is_empty() } else { in_file == in_study };
            if is_compatible || self.is_part_of_value(key) {
                continue;
            }

            let file = self.workspace.shown(path);
            let in_file = describe_value(in_file);
            let in_study = if is_swept { "other values" } else { describe_value(in_study) };
            bail!(
                "{file} has runs with different parameters: {key} is {in_file} in the file, but {in_study} in this study; next: pass another file to --csv"
            );
        }
        Ok(())
    }

    /// Returns whether the parameter `key` belongs to a swept table or to a shape, each of which has its own keys.
    fn is_part_of_value(&self, key: &str) -> bool {
        (!self.args.topo.is_empty() && changes_shape(key))
            || self.sweeps.iter().any(|sweep| sweep.sets_part(key))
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

    /// Returns the runs for which `rows` has no complete row, or only one that is not `is_usable`.
    fn missing_runs(&self, rows: &[Row], is_usable: impl Fn(&Row) -> bool) -> Vec<Missing<'_>> {
        let index = Index::of(rows);
        let mut missing = Vec::new();
        for seed in self.seeds() {
            for combination in &self.combinations {
                let saved = index.position(&combination.parameters, seed);
                let is_done = saved.is_some_and(|row| self.is_complete(&rows[row]) && is_usable(&rows[row]));
                if !is_done || self.is_drawn(seed) {
                    missing.push(Missing { seed, combination, saved });
                }
            }
        }
        missing
    }

    /// Like [`Self::missing_runs`], but also returns the runs whose points `file` lacks. The file keeps the points of
    /// the rows that will not be replaced.
    fn missing_points(&self, rows: &[Row], file: &mut PointsFile) -> Result<Vec<Missing<'_>>> {
        let stored = file.runs()?;
        let run_of = |row: &Row| sweep::value(&row.others, line_protocol::COLUMN).to_owned();
        let has_points = |row: &Row| !has_operations(row) || stored.contains(&run_of(row));
        let missing = self.missing_runs(rows, has_points);
        let repeated = missing.len() - self.missing_runs(rows, |_| true).len();
        if repeated > 0 {
            warn(format_args!(
                "warning: repeating {repeated} of the saved runs and replacing their rows, because {} lacks their points",
                self.workspace.shown(file.path)
            ));
        }

        let replaced: BTreeSet<usize> = missing.iter().filter_map(|run| run.saved).collect();
        let mut kept = line_protocol::Runs::new();
        for (_, row) in rows.iter().enumerate().filter(|(position, _)| !replaced.contains(position)) {
            let swept = self.sweeps.iter().map(|sweep| (sweep.key.clone(), self.swept_value(row, sweep)));
            kept.insert(run_of(row), swept.collect());
        }
        file.keep(kept);
        Ok(missing)
    }

    /// Returns the value of `sweep` in a saved `row`. A shape is saved as several parameters.
    fn swept_value(&self, row: &Row, sweep: &Sweep) -> String {
        if !sweep.has_shapes() {
            return row.parameter(&sweep.key).to_owned();
        }
        let mut unswept = row.parameters.clone();
        unswept.retain(|(key, _)| self.sweeps.iter().all(|other| other.key != *key));
        let Some(saved) = shape::Shape::of_parameters(&unswept) else { return String::new() };
        self.args.topo.iter().find(|given| given.keys == saved.keys).unwrap_or(&saved).to_string()
    }

    /// Returns the measures that the flags and the experiment name.
    fn named_measures(&self) -> impl Iterator<Item = &String> + Clone {
        self.args.study.measure.iter().chain(&self.measure.only).chain(self.claims.hold.keys())
    }

    /// Returns whether `--timeline` shows the runs with `seed`. A row does not hold what it needs.
    fn is_drawn(&self, seed: u64) -> bool {
        self.args.study.timeline.is_some() && seed == self.seed
    }

    /// Returns whether `row` has the latency distribution that `--cdf` needs, and any link counter or measure of
    /// failures that the study names. The file of an earlier release may lack those.
    fn is_complete(&self, row: &Row) -> bool {
        let mut named = self.named_measures();
        let lacks_failures = row.measure("silence").is_some() && row.measure("failed").is_none();
        if lacks_failures
            && named.clone().any(|name| {
                ["failed", "pending", "gap"].contains(&&**name) || name.ends_with(measures::OMITTED)
            })
        {
            return false;
        }
        if named.clone().any(|name| row.lacks_outage(name)) {
            return false;
        }
        let has_links = !matches!(
            row.parameter(WORLD).into(),
            WorldKind::Local | WorldKind::Docker | WorldKind::Kubernetes
        );
        if has_links && !row.has_counters() && named.any(|name| measures::is_counter(name)) {
            return false;
        }
        !self.measure.quantiles || !cdf::lacks_distribution(row, self.selected())
    }

    /// Performs the runs that `rows` lacks, covering all combinations for one seed before the next seed.
    /// Returns an exit status if a run was rejected or interrupted.
    fn run_missing(
        &self,
        rows: &mut Vec<Row>,
        mut file: table::CsvWriter<'_>,
        performed: &mut Performed,
    ) -> Result<Option<u8>> {
        let missing = match &mut performed.points_file {
            Some(file) => self.missing_points(rows, file)?,
            None => self.missing_runs(rows, |_| true),
        };
        let total = self.runs as usize * self.combinations.len();
        if missing.len() < total {
            warn(format_args!("{} of {total} runs are already in the CSV file", total - missing.len()));
        }

        let progress = Progress { started: wall_clock(), all: missing.len() };
        // This is a closure so that the finished runs are saved below, even after an early return.
        let run_all = || {
            for (done, Missing { seed, combination, saved }) in missing.into_iter().enumerate() {
                if done == 1 || done == self.combinations.len() {
                    Points::new(self, rows).check_units()?;
                }
                // Once every combination has run with the first seed, warn if the requested metric is
                // missing, because its name may be misspelled. This is not an error, because a later seed may
                // still produce it.
                if done == self.combinations.len()
                    && let Err(error) = Points::new(self, rows).selected()
                {
                    warn(format_args!("\nwarning, after the first run of each combination: {error}"));
                }
                progress.print(done, &self.assignments(&combination.swept), seed);
                let row = match self.once(combination, seed, performed)? {
                    Ok(row) => row,
                    Err(status) => return Ok(Some(status)),
                };
                if let Some(position) = saved {
                    rows[position].replace_with(row);
                    file.changed(rows)?;
                } else {
                    rows.push(row);
                    file.added(rows)?;
                }
            }
            Ok(None)
        };
        let ended = run_all();
        progress.end();
        file.flush(rows)?;
        ended
    }

    /// Performs one run. The inner result is its row, or its exit status if it produced no report.
    fn once(
        &self,
        combination: &Combination,
        seed: u64,
        performed: &mut Performed,
    ) -> Result<Result<Row, u8>> {
        let Combination { world, transport, experiment, .. } = combination;
        let transport = transport.as_deref();
        // Record traces only if nothing other than `world` is swept, because the traces of a large sweep
        // would fill the disk.
        let records_traces = self
            .sweeps
            .iter()
            .all(|sweep| sweep.key == WORLD || (sweep.has_shapes() && sweep.values.len() == 1));
        let trace = if records_traces {
            let path = run::path(self.subject, world, transport, seed, "jsonl");
            Some(files::reserve(&self.workspace.root, &path)?)
        } else {
            None
        };

        let scripts = self.subject.system_file().map(|system| self.scripts(system, &combination.parameters));
        // Any run of a system may be cut short, and is then drawn.
        let may_be_drawn = scripts.is_some() && self.args.study.timeline.is_some();
        let run = Run {
            world,
            transport,
            seed,
            experiment: Some(experiment),
            exec: &self.args.exec,
            kubernetes: &self.kubernetes,
            trace: trace.as_deref(),
            time_series: self.is_drawn(seed) || may_be_drawn,
            operations: performed.points_file.as_ref().map(|file| file.log.as_path()),
            is_in_study: true,
            quiet: true,
        };
        let (status, line) = match run.of(self.workspace, self.subject, &self.program)? {
            Ended::Reported { status, line } => (status, line),
            Ended::Refused { status, said } => {
                if status == USAGE_ERROR {
                    warn(format_args!(
                        "\nerror: {}",
                        sweep::explain_error(
                            &said,
                            self.file,
                            &sweep::as_written(&self.sweeps, &combination.swept),
                            &[]
                        )
                    ));
                }
                return Ok(Err(status));
            }
        };

        let outcome = outcome::parse(&line)?;
        let mut references = Vec::from_iter(self.binary.as_ref().map(Binary::cell).transpose()?);
        if let Some(file) = &mut performed.points_file {
            let run = file.add(self.subject.name(), &outcome, &combination.swept)?;
            references.push((line_protocol::COLUMN.to_owned(), run));
        }
        if let Some(scripts) = scripts {
            let directory = outcome.outcome["logs"].as_str().unwrap_or_default();
            let cell = scripts.cell();
            performed.used_scripts.add(&cell.1)?;
            references.extend([(DIRECTORY_COLUMN.to_owned(), directory.to_owned()), cell]);
        }
        if status == USAGE_ERROR {
            performed.failed = Some(self.named(combination, outcome));
            return Ok(Err(status));
        }

        let mut row = self.evaluate(combination, seed, status, &line, performed)?;
        row.others.extend(references);
        Ok(Ok(row))
    }

    /// Labels a run for `--timeline`.
    fn named(&self, combination: &Combination, outcome: outcome::Outcome) -> timeline::Named {
        let varied = combination.swept.iter().filter(|(key, _)| key != WORLD);
        let values = style::legend(varied.map(|(key, value)| (&**key, &**value)), self);
        timeline::Named { values, outcome }
    }

    /// Prints the violation of a run whose report is `line`, and returns its row.
    fn evaluate(
        &self,
        combination: &Combination,
        seed: u64,
        status: u8,
        line: &str,
        performed: &mut Performed,
    ) -> Result<Row> {
        let mut outcome = outcome::parse(line)?;
        let result = if measures::is_only_unverified(&outcome) {
            UNKNOWN
        } else if status == 0 && self.subject.system_file().is_some() {
            FINISHED
        } else {
            outcome::status(status)
        };
        if let Some(invariant) = &outcome.unknown {
            outcome.notes.push(format!("could not be verified: {invariant}"));
        }
        if status == 0 || result == UNKNOWN {
            measures::check_warmup(self.measure.warmup, &outcome)?;
        } else if status == INVARIANT_VIOLATED {
            let rule = outcome.violations.first().map(|violation| violation.rule.clone()).unwrap_or_default();
            outcome.notes.push(format!("an invariant was violated: {rule}; this concerns seed {seed}"));
            if performed.violated.insert(rule.clone()) {
                self.report_violation(combination, seed, &rule)?;
            }
        }
        if self.is_drawn(seed) {
            performed.to_draw.push(self.named(combination, outcome.clone()));
        }

        let mut others = cdf::cells(&outcome.times, self.selected());
        others.extend(notes::cell(&outcome.notes));
        if let Some(host) = &outcome.host {
            others.extend(overload::cells(host));
        }
        Ok(Row {
            parameters: combination.parameters.clone(),
            seed,
            commit: self.commit.clone(),
            result: result.to_owned(),
            measures: measures::with_counters(&outcome, &links::counts(line)?),
            others,
            saved_cells: Vec::new(),
        })
    }

    /// Prints a run's violation and the command that reproduces it, and saves the experiment file that the
    /// command needs.
    fn report_violation(&self, combination: &Combination, seed: u64, rule: &str) -> Result<()> {
        let mut replay =
            format!("cargo course run {} --on {} --seed {seed}", self.subject.argument(), combination.world);
        if let Some(transport) = &combination.transport {
            replay.push_str(&format!(" --transport {transport}"));
        }
        if let Some(image) = &self.args.image
            && combination.world == WorldKind::Kubernetes
        {
            replay.push_str(&format!(" --image {}", simnet::text::quoted(image)));
        }
        if let Some(resources) = &self.args.resources
            && combination.world == WorldKind::Kubernetes
        {
            replay.push_str(&format!(" --resources {resources}"));
        }

        // The file name includes the combination's index, because several combinations may fail with the same
        // seed.
        let ending =
            format!("experiment-{}", combination.experiment.file_name().unwrap_or_default().display());
        let kept = self.workspace.root.join(run::path(
            self.subject,
            &combination.world,
            combination.transport.as_deref(),
            seed,
            &ending,
        ));
        files::write(&kept, fs::read(&combination.experiment)?)?;
        replay.push_str(&format!(" --experiment {}", self.workspace.quoted_path(&kept)));
        warn(format_args!("\nrule broken: {rule}\n  replay: {replay}"));
        Ok(())
    }
}

/// Undoes what a spreadsheet may have done to the parameters of `row`, such as saving `5%` as `0.05`. `values` has
/// those of the study.
fn restore_parameters(row: &mut Row, values: &BTreeMap<&str, BTreeSet<&str>>) {
    for (key, cell) in &mut row.parameters {
        if let Some(values) = values.get(key.as_str())
            && !values.contains(cell.as_str())
            && let Some(value) = values.iter().find(|value| spreadsheet::is_same(cell, value))
        {
            *cell = (*value).to_owned();
        }
    }
}

fn has_operations(row: &Row) -> bool {
    row.measure("failed").or(row.measure("silence")).is_some()
}

fn describe_value(value: &str) -> &str {
    if value.is_empty() { "its default" } else { value }
}

/// Moves a terminal's cursor to the start of its line, and erases that line.
const CLEAR_LINE: &str = "\r\x1b[2K";
/// The maximum number of progress lines, if they cannot overwrite each other.
const MAX_PROGRESS_LINES: usize = 20;

/// Prints how many of the planned runs have finished, and the estimated remaining time, to standard error.
struct Progress {
    started: Duration,
    all: usize,
}

impl Progress {
    fn print(&self, done: usize, swept: &str, seed: u64) {
        let took_us = wall_clock().saturating_sub(self.started).as_micros();
        // There is no estimate until one run has finished.
        let left_us = (took_us * (self.all - done) as u128).checked_div(done as u128);
        let left_seconds = left_us.map(|us| us / 1_000_000 + 1);
        let left = match left_seconds {
            None => String::new(),
            Some(seconds @ ..120) => format!(", about {seconds} s left"),
            Some(seconds) => format!(", about {} min left", seconds.div_ceil(60)),
        };
        let what = format!("{swept} seed {seed}");
        let line = format!("{done} of {} runs{left}; {}", self.all, what.trim_start());
        if terminal::supports_ansi(&stderr()) {
            let line: String = line.chars().take(terminal::width() - 1).collect();
            eprint!("{CLEAR_LINE}{line}");
        } else if done.is_multiple_of(self.all.div_ceil(MAX_PROGRESS_LINES)) {
            eprintln!("{line}");
        }
    }

    fn end(&self) {
        if self.all > 0 {
            Self::clear_line();
        }
    }

    /// Erases the progress line, if it is one that the next line would overwrite.
    fn clear_line() {
        if terminal::supports_ansi(&stderr()) {
            eprint!("{CLEAR_LINE}");
        }
    }
}
