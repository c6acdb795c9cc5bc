//! Scores a lab in a student's checkout by the rules of `cargo course grade`, but without its sandbox.
//!
//! It compiles as much of the code as possible, and runs every test even after one has timed out. It edits the sources
//! while it runs, so the checkout must be disposable.

use crate::scoring::failure::{Cause, failure_heading};
use crate::scoring::graded::{Graded, PROPTEST_SEED, Report, TestRun, Verdict};
use crate::scoring::partial_build::{self, BrokenFile, Compile, CompileError};
use crate::scoring::times::{self, Allowance};
use crate::scoring::{external, lints, unsafe_code};
use crate::workspace::Files;
use anyhow::{Context, Result, bail, ensure};
use course_run::lab::{self, Lab};
use course_run::limits::{self, Clock};
use course_run::workspace::{Workspace, files};
use course_run::{cargo, show};
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

/// The reference solution's assumed time for a test that `times.json` does not list.
const DEFAULT_REFERENCE_TIME: Duration = Duration::from_secs(3);

/// If the tests miss the job's deadline, they lose points only if their elapsed time is at most this multiple of their
/// own time.
const MAX_SLOWDOWN: u32 = 2;

/// The maximum number of lines that are printed for a failed test.
const FAILURE_LINES: usize = 40;

/// The time limit for each test of a practical. It has no recorded times, and a test may wait for a library's timeout.
pub const PRACTICAL_LIMIT: Duration = Duration::from_mins(3);

/// How the tests are run.
pub struct Settings {
    /// The time limit for each test, if it is not derived from the reference solution's time.
    pub limit: Option<Duration>,
    /// The time for the build and all tests.
    pub total: Duration,
    /// The command that a timeout recommends with a higher `--limit`.
    pub command: Option<String>,
    /// Whether each failure is printed at once.
    pub prints_failures: bool,
    /// The memory limit of each test process.
    pub memory_mb: u64,
    /// Further environment variables for the tests.
    pub variables: Vec<(&'static str, String)>,
}

/// The time by which the results must be complete.
struct Deadline {
    clock: Clock,
    total: Duration,
    /// The elapsed time of all test runs so far, including the repeated ones.
    test_time: Duration,
    /// The own time of those runs.
    own_time: Duration,
}

impl Deadline {
    fn time_left(&self) -> Duration {
        self.total.saturating_sub(self.clock.elapsed())
    }
}

/// Builds the lab, and returns the result of each graded test. Fails if the machine has prevented a fair result.
pub fn build_and_test(checkout: &Checkout, settings: &Settings) -> Result<Vec<Graded>> {
    let clock = Clock::start();
    for broken in checkout.build()? {
        show::out(&format!("{}:\n{}\n\n", broken.describe_fallback(), broken.error));
    }
    if clock.elapsed() >= settings.total {
        bail!(
            "the build used up all {} s, so nothing was graded; next: run the job again, or on a faster runner",
            settings.total.as_secs()
        );
    }

    let results = run_tests(checkout, settings, clock)?;
    let not_run = results.iter().filter(|result| result.verdict == Verdict::NotRun).count();
    if not_run > 0 {
        show::out(&format!(
            "warning: the job's {} s were used up, so {} did not run and earned no points here\n",
            settings.total.as_secs(),
            show::count(not_run, "test")
        ));
    }
    Ok(results)
}

/// Runs the graded tests of a checkout that has been [built](Checkout::build), until `clock` reaches the total time.
pub fn run_tests(checkout: &Checkout, settings: &Settings, clock: Clock) -> Result<Vec<Graded>> {
    let mut deadline =
        Deadline { clock, total: settings.total, test_time: Duration::ZERO, own_time: Duration::ZERO };
    let limit = settings.limit.or(external::limit(checkout.lab).map(Duration::from_secs));
    let Checkout { workspace, lab, .. } = checkout;

    let times = times::read(lab);
    let mut results: Vec<Graded> = Vec::new();
    for test in lab.graded() {
        let has_hung = results.iter().any(|result| result.verdict.is_hung());
        let reference = times::reference(times.as_ref(), &test.name).unwrap_or(DEFAULT_REFERENCE_TIME);
        let measured = if has_hung {
            times::limit(reference, Allowance::Reduced)
        } else {
            times::limit_with_wait(lab, reference)
        };
        let mut run = TestRun {
            tests: BTreeSet::from([&*test.name]),
            target: checkout.target.as_deref(),
            cargo_flags: &checkout.cargo_flags,
            isolated: true,
            limit: Some(limit.unwrap_or(measured)),
            command: settings.command.clone(),
            memory_mb: settings.memory_mb,
            variables: settings.variables.clone(),
            verbose: false,
            ..TestRun::all(&workspace.root, lab)
        };
        run.variables.push((PROPTEST_SEED.0, PROPTEST_SEED.1.to_owned()));

        let tests = run_with_retry(&run, has_hung, &mut deadline)?;
        if tests.iter().any(was_killed) {
            bail!("{} was killed twice from outside, so nothing was graded; next: try again", test.name);
        }
        if settings.prints_failures {
            for failure in tests.iter().filter_map(|result| result.verdict.failure()) {
                let text = failure.rule_first(FAILURE_LINES).join("\n  ");
                show::out(&format!("{}  {text}\n\n", failure_heading(lab, test)));
            }
        }
        results.extend(tests);
    }

    let is_cut_off = results.iter().any(|result| result.verdict == Verdict::NotRun);
    if is_cut_off && deadline.own_time * MAX_SLOWDOWN < deadline.test_time {
        bail!(
            "the total of {} s was used up, mostly by waiting for a busy machine, so nothing was graded; next: grade again, or on a faster machine",
            settings.total.as_secs()
        );
    }
    Ok(results)
}

/// Runs a test, and repeats it once if the runner may have been short of memory, or may have stalled it. `has_hung` states whether
/// an earlier test has timed out, after which further timeouts are expected.
fn run_with_retry(run: &TestRun, has_hung: bool, deadline: &mut Deadline) -> Result<Vec<Graded>> {
    let tests = run_once(run, deadline)?;
    let is_first_timeout = !has_hung && tests.iter().any(|result| result.verdict.is_hung());
    if (is_first_timeout && !deadline.time_left().is_zero()) || tests.iter().any(was_killed) {
        return run_once(run, deadline);
    }
    Ok(tests)
}

fn run_once(run: &TestRun, deadline: &mut Deadline) -> Result<Vec<Graded>> {
    let left = deadline.time_left();
    if left.is_zero() {
        let names = run.selected().map(|test| test.name.clone());
        return Ok(names
            .map(|name| Graded { name, verdict: Verdict::NotRun, took: Duration::ZERO, skipped_check: None })
            .collect());
    }

    let run = TestRun { deadline: Some(left), ..run.clone() };
    match run.run()? {
        Report::Ran { tests, took, .. } => {
            deadline.test_time += took;
            deadline.own_time += tests.iter().map(|test| test.took).sum::<Duration>();
            Ok(tests)
        }
        Report::NotBuilt(errors) => bail!("{} no longer compiles:\n{errors}", run.lab.folder.name),
    }
}

/// Whether the out-of-memory killer or another process ended the test.
fn was_killed(result: &Graded) -> bool {
    let Verdict::Failed(failure) = &result.verdict else { return false };
    failure.cause == Cause::Killed
}

/// A lab in a student's checkout, which Cargo compiles in place.
pub struct Checkout<'a> {
    workspace: &'a Workspace,
    lab: &'a Lab,
    /// The directory with the lab's files as they were handed out.
    originals: PathBuf,
    /// The source files that the student has added or changed.
    pub submitted: Files,
    /// Cargo's target directory, if it is not the default one.
    pub target: Option<PathBuf>,
    /// The own time that each attempt to compile may take, if it is limited. A slower attempt counts as a compile error.
    pub build_limit: Option<Duration>,
    /// The flags of every build.
    cargo_flags: Vec<String>,
}

impl<'a> Checkout<'a> {
    /// Finds the files of `lab` that differ from those in the directory `originals`.
    pub fn read(workspace: &'a Workspace, lab: &'a Lab, originals: PathBuf) -> Result<Self> {
        // A student file that was deleted counts as unchanged.
        for file in lab.sheet.student_files.iter().filter(|file| !lab.folder.path.join(file).exists()) {
            files::write(&lab.folder.path.join(file), files::read(&originals.join(file))?)?;
        }

        let mut submitted = Files::new();
        for file in files::list_recursive(&lab.folder.path)? {
            let is_source = file.starts_with("src/") && file.ends_with(".rs");
            if is_source || lab.sheet.student_files.contains(&file) {
                let bytes =
                    fs::read(lab.folder.path.join(&file)).with_context(|| format!("cannot read {file}"))?;
                if fs::read(originals.join(&file)).ok().as_ref() != Some(&bytes) {
                    submitted.insert(file, bytes);
                }
            }
        }
        let cargo_flags =
            cargo::without_debug_info(&lab::with_imports(workspace, std::slice::from_ref(&lab.folder))?);
        Ok(Checkout { workspace, lab, originals, submitted, target: None, build_limit: None, cargo_flags })
    }

    /// Compiles as much of the submitted code as possible, and returns the files that had errors.
    pub fn build(&self) -> Result<Vec<BrokenFile>> {
        let forbids_unsafe = unsafe_code::is_forbidden(self.workspace, self.lab)?;
        partial_build::build(self.lab, self.submitted.clone(), forbids_unsafe, self)
    }

    /// Replaces each submitted file with its version in `sources` or, if it has none, with the starter's.
    pub fn write(&self, sources: &Files) -> Result<()> {
        for file in self.submitted.keys() {
            let path = self.lab.folder.path.join(file);
            let contents = match sources.get(file) {
                Some(bytes) => Some(bytes.clone()),
                None => fs::read(self.originals.join(file)).ok(),
            };
            match contents {
                Some(bytes) if fs::read(&path).is_ok_and(|current| current == bytes) => {}
                Some(bytes) => files::write(&path, bytes)?,
                None if path.exists() => fs::remove_file(path)?,
                None => {}
            }
        }
        Ok(())
    }
}

impl Compile for Checkout<'_> {
    fn is_in_starter(&self, file: &str) -> bool {
        self.originals.join(file).is_file()
    }

    fn compile(&self, sources: &Files, _: bool) -> Result<Vec<CompileError>> {
        self.write(sources)?;
        let root = &self.lab.folder.cargo_workspace(&self.workspace.root);
        let build = cargo::Build { root, target: self.target.as_deref(), verbose: false };
        let mut command = build.command();
        command
            .args(["test", "--no-run", "--quiet", "--message-format=json", "--package", &self.lab.package()])
            .args(self.lab.test_files().into_iter().flat_map(|file| ["--test", file]))
            .args(&self.cargo_flags)
            .arg("--color=never")
            .envs(lints::variables()?)
            .envs(lints::users_wrapper());
        let limits::Done { status, stdout, stderr, time } =
            limits::run(&mut command, self.build_limit).context("cannot start `cargo`")?;
        let Some(status) = status else {
            ensure!(!time.is_starved(), "the compiler did not finish, because the machine is busy");
            let limit = limits::format_duration(self.build_limit.unwrap_or_default());
            let text = format!("the compiler did not finish: timed out after {limit}");
            return Ok(vec![CompileError { files: Vec::new(), line: 0, text }]);
        };

        let diagnostics: Vec<String> = stdout.lines().filter_map(diagnostic_in).collect();
        let mut errors = partial_build::compile_errors(&diagnostics.join("\n"));
        // Cargo prints the errors of a build script as `error: PACKAGE@VERSION: MESSAGE`.
        let prefix = format!("error: {}@", self.lab.package());
        for line in stderr.lines().filter_map(|line| line.strip_prefix(&prefix)) {
            let (_version, message) = line.split_once(": ").unwrap_or_default();
            errors.push(CompileError::of_build_script(self.lab, message));
        }
        if errors.is_empty() && !status.success() {
            bail!("cargo failed with {status}:\n{}", stderr.trim());
        }
        partial_build::ensure_no_machine_fault(&errors)?;
        Ok(errors)
    }
}

/// Returns the rustc diagnostic in one line of Cargo's JSON output, if the line has one.
fn diagnostic_in(line: &str) -> Option<String> {
    let record: serde_json::Value = serde_json::from_str(line).ok()?;
    Some(record.get("message")?.to_string())
}
