//! Runs the graded tests of a lab, and reports the result of each.

use crate::cargo::Build;
use crate::failure::Failure;
use crate::lab::{Lab, Test};
use crate::libtest::{self, Ended};
use crate::limits::{self, Clock, Done};
use crate::times::{self, Times};
use crate::workspace::Workspace;
use crate::{running, show};
use anyhow::{Context, Result};
use simnet::text::warn;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// The tests to run, where and how.
#[derive(Clone)]
pub struct Order<'a> {
    /// The workspace: the repository, or a copy of it.
    pub root: &'a Path,
    /// The lab.
    pub lab: &'a Lab,
    /// The names of the tests to run.
    pub tests: BTreeSet<&'a str>,
    /// The target folder, when it is not the workspace's own.
    pub target: Option<&'a Path>,
    /// Variables for the tests, such as `SIMNET_SEEDS`. When `alone`, all others of these are removed.
    pub variables: Vec<(&'a str, String)>,
    /// Whether to hide the variables of the user's own shell from the tests.
    pub alone: bool,
    /// How long the tests may take together.
    pub limit: Option<Duration>,
    /// Whether each test may also take no longer than a [multiple](times::MULTIPLE) of the solution's time. Not when `alone`.
    pub in_time: bool,
    /// Whether progress is shown as it comes.
    pub talk: bool,
}

/// The result of a test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It passed.
    Passed,
    /// It failed.
    Failed(Failure),
    /// It had not ended when the time was up.
    Hung,
    /// It was not begun: the time was up, or a test before it had hung.
    NotRun,
}

/// A graded test and its result.
#[derive(Clone, Debug)]
pub struct Graded {
    /// The test's name.
    pub name: String,
    /// Its result.
    pub verdict: Verdict,
    /// How long it took.
    #[allow(dead_code, reason = "only instructors' commands use it")]
    pub took: Duration,
}

/// The result of an order.
pub enum Report {
    /// It does not build; the messages of cargo and the compiler, when they were not shown as they came.
    NotBuilt(String),
    /// The tests ran.
    Ran {
        /// In the order of the lab's sheet.
        tests: Vec<Graded>,
        /// How long the tests took, the build apart.
        took: Duration,
    },
}

/// The variables that control which runs the tests explore.
const VARIABLES: [&str; 5] =
    ["SIMNET_SEEDS", "SIMNET_SEED", "SIMNET_TRACE", "SIMNET_SCENARIO", "SIMNET_KEPT"];

/// The variable that stops proptest from keeping failing cases. Without it, proptest complains in the middle of a failure that it finds no place for them.
pub const PROPTEST_KEEPS_NOTHING: (&str, &str) = ("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1");

impl<'a> Order<'a> {
    /// An order for all graded tests of a lab in the repository itself.
    pub fn all(root: &'a Path, lab: &'a Lab) -> Self {
        Order {
            root,
            lab,
            tests: lab.graded().map(|test| test.name.as_str()).collect(),
            target: None,
            variables: Vec::new(),
            alone: false,
            limit: None,
            in_time: true,
            talk: true,
        }
    }

    /// The same, with the commit recorded in the traces.
    pub fn of_commit(workspace: &'a Workspace, lab: &'a Lab) -> Self {
        let variables = workspace.commit_variable().into_iter().collect();
        Order { variables, ..Order::all(&workspace.root, lab) }
    }

    /// Builds and runs.
    pub fn run(&self) -> Result<Report> {
        let files: BTreeSet<&str> = self.wanted().map(|test| test.file.as_str()).collect();
        let built =
            Build { root: self.root, target: self.target, talk: self.talk }.tests(self.lab, &files, &[])?;
        if !built.ok {
            return Ok(Report::NotBuilt(built.errors));
        }
        let round = Round::begin(self.lab, false);
        let mut tests = Vec::new();
        for file in files {
            tests.extend(self.run_file(file, &built.program("test", file)?, &round)?);
        }
        tests.sort_by_key(|graded| self.wanted().position(|test| test.name == graded.name));
        Ok(Report::Ran { tests, took: round.clock.elapsed() })
    }

    /// The tests to run, in the order of the lab's sheet.
    pub fn wanted(&self) -> impl Iterator<Item = &'a Test> {
        self.lab.graded().filter(|test| self.tests.contains(test.name.as_str()))
    }

    /// Runs the tests of one program, and says so.
    fn run_file(&self, file: &str, program: &Path, round: &Round) -> Result<Vec<Graded>> {
        if self.talk {
            let left = self.limit.map(|limit| limit.saturating_sub(round.clock.elapsed()));
            let most = left.map(|left| format!(", for {} at most", limits::shown(left))).unwrap_or_default();
            warn(format_args!("{:>12} {file}{most}", "Testing"));
        }
        let clock = Clock::start();
        let graded =
            self.run_tests(program, self.wanted().filter(|test| test.file == file).collect(), round)?;
        if self.talk {
            let passed = graded.iter().filter(|test| test.verdict == Verdict::Passed).count();
            let took = limits::shown(clock.elapsed());
            warn(format_args!("{:>12} {file}: {passed} of {} in {took}", "Tested", graded.len()));
        }
        Ok(graded)
    }

    /// Runs the tests in a program that is built already, and has the files of tests as its modules.
    #[allow(dead_code, reason = "only instructors' commands use it")]
    pub fn run_modules(&self, program: &Path) -> Result<Vec<Graded>> {
        self.run_tests(program, self.wanted().collect(), &Round::begin(self.lab, true))
    }

    /// Runs tests, as many at one time as there are cores.
    fn run_tests(&self, program: &Path, tests: Vec<&Test>, round: &Round) -> Result<Vec<Graded>> {
        let cores = vec![(); thread::available_parallelism().map_or(1, usize::from)];
        running::side_by_side(&cores, &tests, |(), test| {
            let clock = Clock::start();
            let verdict = self.run_test(program, test, round)?;
            Ok(Graded { name: test.name.clone(), verdict, took: clock.elapsed() })
        })
    }

    /// Runs one test as cargo would, in its package's folder, and in a process of its own: so a crash or an endless loop takes no other test's result.
    fn run_test(&self, program: &Path, test: &Test, round: &Round) -> Result<Verdict> {
        let left = self.limit.map(|limit| limit.saturating_sub(round.clock.elapsed()));
        if left.is_some_and(|left| left.is_zero()) || (!self.alone && round.hung.load(Ordering::Relaxed)) {
            return Ok(Verdict::NotRun);
        }
        let own = times::limit(round.times.as_ref(), &test.name).filter(|_| self.in_time && !self.alone);
        // A test that waits in vain names the broken rule, unless it is stopped first.
        let own = own.map(|own| own + Duration::from_secs(self.lab.sheet.longest_wait.into()));
        let folder = self.root.join(&self.lab.folder.name);
        let called =
            if round.in_modules { format!("{}::{}", test.file, test.name) } else { test.name.clone() };
        let mut command = limits::with_little_memory(program);
        command
            .current_dir(&folder)
            .env("CARGO_MANIFEST_DIR", &folder)
            .env("CARGO_PKG_NAME", self.lab.package())
            // A backtrace does not help a student who reads which rule was broken.
            .env("RUST_BACKTRACE", "0")
            .env(PROPTEST_KEEPS_NOTHING.0, PROPTEST_KEEPS_NOTHING.1)
            .args(["--color", "never", "--exact", &called]);
        if self.alone {
            for variable in VARIABLES {
                command.env_remove(variable);
            }
            // Seeds that failed before are not tried first: the number of seeds that a test needs must not depend on earlier runs.
            command.env("SIMNET_KEPT", "0");
        }
        command.envs(self.variables.iter().map(|(name, value)| (name, value)));
        let done = limits::run(&mut command, left.into_iter().chain(own).min())
            .with_context(|| format!("the test program {} could not be started", program.display()))?;
        if done.status.is_none() {
            round.hung.store(true, Ordering::Relaxed);
        }
        Ok(verdict(test, &called, &done))
    }
}

/// The settings that all tests of an order share.
struct Round {
    clock: Clock,
    /// How long the solution takes.
    times: Option<Times>,
    /// Whether a test did not end in its time. Others would not either: they run when that is mended.
    hung: AtomicBool,
    /// Whether the program has each file of tests as a module.
    in_modules: bool,
}

impl Round {
    fn begin(lab: &Lab, in_modules: bool) -> Self {
        Round { clock: Clock::start(), times: times::read(lab), hung: AtomicBool::new(false), in_modules }
    }
}

/// The result of a test whose process has ended. `called` is its name in the program.
fn verdict(Test { file, name, .. }: &Test, called: &str, done: &Done) -> Verdict {
    let Some(status) = done.status else { return Verdict::Hung };
    let text = match libtest::read(&done.stdout).remove(called) {
        Some(Ended::Passed) => return Verdict::Passed,
        Some(Ended::Failed(text)) => text,
        Some(Ended::Ignored) => {
            "the test is marked #[ignore], so it did not run; next: take the mark away".to_owned()
        }
        None if libtest::is_whole(&done.stdout) => {
            format!(
                "tests/{file}.rs has no test `{name}`; next: restore that file, students do not change it"
            )
        }
        None => {
            let tail = show::tail(&done.stderr, 12);
            let said = if tail.is_empty() { tail } else { format!("; it said:\n{tail}") };
            let exits = if matches!(status.code(), Some(0 | 101)) {
                "\nDoes your code call `std::process::exit`? It ends the test too"
            } else if done.stderr.contains("memory allocation of") {
                "\nIt asked for more memory than it may have: does a loop collect for ever?"
            } else {
                ""
            };
            let text = format!("the test program ended ({status}) before this test did{exits}{said}");
            return Verdict::Failed(Failure::cut_off(status, &text));
        }
    };
    Verdict::Failed(Failure::read(&text))
}
