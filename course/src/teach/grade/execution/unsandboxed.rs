//! Grades a practical whose tests need Docker, which no sandbox can contain. This is `--no-sandbox`.
//!
//! Each submission is copied into one clean starter, and scored there as `cargo course submit` scores it. So Cargo builds
//! the dependencies only once. A submission's code runs with all the permissions of the user.

use super::grader::{MAX_OUTPUT_BYTES, skip_debug_output};
use super::slot::secret;
use super::{compile, flatc};
use crate::prebuilt;
use crate::scoring::checkout::{self, Checkout, PRACTICAL_LIMIT, Settings};
use crate::scoring::graded::{self, Graded};
use crate::scoring::needs;
use crate::scoring::partial_build::{BrokenFile, truncated};
use crate::teach::bugs;
use crate::teach::grade::isolation::leftovers;
use crate::teach::grade::scores::score::{FORMAT, SubmissionScore, TestScore, Verdict};
use crate::teach::grade::scores::standard::LimitFlags;
use crate::teach::grade::submission::submissions::Submission;
use crate::teach::starter::whole_file;
use crate::tree::{self, File, Tree};
use crate::workspace::Files;
use anyhow::{Result, bail};
use course_run::lab::{Folder, Lab, Part, Test};
use course_run::limits::Clock;
use course_run::workspace::Workspace;
use simnet::text::warn;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

/// The default time for all tests of one submission. It suffices for two tests that hang, besides the others.
const DEFAULT_TOTAL: Duration = Duration::from_mins(15);

/// Returns a need of the graded tests of `lab` that the sandbox cannot meet, if there is one.
pub fn need_outside_sandbox(lab: &Lab) -> Option<&String> {
    lab.graded().flat_map(|test| &test.needs).find(|need| *need != flatc::NAME)
}

/// Grades one submission at a time, without isolating it.
pub struct Unsandboxed<'a> {
    flags: LimitFlags,
    /// The lab in the course's repository, where the needs are checked.
    whole_lab: Lab,
    /// The practical's package in the course's repository.
    package: &'a Lab,
    starter: &'a Tree,
    /// The working directory, which has the copies of the starter and Cargo's target directory.
    base: PathBuf,
    /// Keeps other commands out of the working directory.
    _lock: fs::File,
}

/// What a run of the tests has found.
struct Run {
    broken: Vec<BrokenFile>,
    results: Vec<Graded>,
}

impl<'a> Unsandboxed<'a> {
    /// Builds the `starter` of the practical's `package`.
    pub fn new(
        workspace: &Workspace,
        package: &'a Lab,
        starter: &'a Tree,
        flags: LimitFlags,
    ) -> Result<Self> {
        let folder = workspace.target().join("grade");
        let lock = bugs::lock(&folder, "grade")?;
        // The directory gets copies of the submissions. Some file systems have no permissions.
        let _ = tree::set_mode(&folder, 0o700);
        let base = folder.join(format!("{}-unsandboxed", package.folder.file_stem()));
        let whole_lab = Lab::load(package.folder.of_lab())?;
        let grader = Unsandboxed { flags, whole_lab, package, starter, base, _lock: lock };

        warn(format_args!(
            "{:>12} the starter of {} (the first build takes a few minutes)",
            "Building", package.folder.name
        ));
        let scratch = grader.write_copy(&Files::new())?;
        prebuilt::fill_for(package, workspace, &scratch.root, &grader.base.join("target"));
        grader.checkout(&scratch, &grader.package_in(&scratch))?.build()?;
        Ok(grader)
    }

    /// Compiles and tests a submission. As in the sandbox, an error is a fault of the machine.
    pub fn grade(&self, submission: &Submission) -> Result<SubmissionScore> {
        let clock = Clock::start();
        // Docker may have stopped, and an earlier submission may have replaced the image.
        needs::provide(&self.whole_lab)?;
        let Run { broken, results } = self.run(&submission.files, None)?;

        let mut tests = Vec::new();
        for ((part, test), result) in self.package.tests().zip(&results) {
            tests.push(self.test_score(part, test, result));
        }
        let with_scores = self.package.graded().zip(&tests);
        let mut failed =
            with_scores.filter(|(_, score)| matches!(score.verdict, Verdict::Failed | Verdict::Stopped));
        if let Some((test, _)) = failed.find(|(test, _)| !test.needs.is_empty()) {
            self.ensure_reference_passes(test)?;
        }

        Ok(SubmissionScore {
            format: FORMAT,
            student: submission.name.clone(),
            lab: self.package.folder.name.clone(),
            points: tests.iter().map(|test| test.points).sum(),
            possible: self.package.points(),
            notes: submission.notes.clone(),
            broken,
            tests,
            millis: clock.elapsed().as_millis() as u64,
            ..SubmissionScore::default()
        })
    }

    /// Fails unless the reference solution passes `test`. Otherwise a broken Docker engine would cost points.
    fn ensure_reference_passes(&self, test: &Test) -> Result<()> {
        let run = self.run(&whole_file::solved_files(self.package)?, Some(test))?;
        for result in run.results {
            if !result.verdict.earns_points() {
                let failure = result.verdict.failure().unwrap_or_default();
                bail!(
                    "the reference solution fails {} on this machine too: {}",
                    test.name,
                    failure.headline()
                );
            }
        }
        Ok(())
    }

    /// Runs all graded tests or `only` one with these student `files`, and waits until they have left no process.
    fn run(&self, files: &Files, only: Option<&Test>) -> Result<Run> {
        let scratch = self.write_copy(files)?;
        let mut package = self.package_in(&scratch);
        if let Some(only) = only {
            package.sheet.parts[0].tests.retain(|test| test.name == only.name);
        }
        let mut checkout = self.checkout(&scratch, &package)?;
        checkout.build_limit = Some(Duration::from_millis(compile::LIMITS.wall_ms));
        let broken = checkout.build()?;

        let marker = secret()?;
        let settings = Settings {
            limit: Some(self.flags.limit.map_or(PRACTICAL_LIMIT, Duration::from_secs)),
            total: self.total(),
            command: None,
            prints_failures: false,
            memory_mb: self.flags.memory,
            variables: vec![(leftovers::MARKER_VAR, marker.clone())],
        };
        let results = checkout::run_tests(&checkout, &settings, Clock::start());
        // The reaper of a test that was stopped is still removing its containers.
        leftovers::wait_for(&marker);
        Ok(Run { broken, results: results? })
    }

    fn total(&self) -> Duration {
        self.flags.total.map_or(DEFAULT_TOTAL, Duration::from_secs)
    }

    /// Writes a copy of the starter with the student's `files`, and another one without them.
    fn write_copy(&self, files: &Files) -> Result<Workspace> {
        tree::write(&self.base.join("given"), self.starter)?;

        let mut copy = self.starter.clone();
        for (file, bytes) in files {
            copy.insert(self.package.file(file), File { bytes: bytes.clone(), executable: false });
        }
        let scratch = Workspace { root: self.base.join("workspace") };
        tree::write(&scratch.root, &copy)?;
        Ok(scratch)
    }

    fn package_in(&self, scratch: &Workspace) -> Lab {
        let path = scratch.root.join(&self.package.folder.name);
        Lab { folder: Folder { path, ..self.package.folder.clone() }, ..self.package.clone() }
    }

    fn checkout<'c>(&self, scratch: &'c Workspace, package: &'c Lab) -> Result<Checkout<'c>> {
        let originals = self.base.join("given").join(&package.folder.name);
        let mut checkout = Checkout::read(scratch, package, originals)?;
        checkout.target = Some(self.base.join("target"));
        Ok(checkout)
    }

    fn test_score(&self, part: &Part, test: &Test, result: &Graded) -> TestScore {
        let verdict = match &result.verdict {
            graded::Verdict::Passed | graded::Verdict::Skipped(_) => Verdict::Passed,
            graded::Verdict::Failed(failure) if failure.unwritten.is_some() => Verdict::Unwritten,
            graded::Verdict::Failed(_) => Verdict::Failed,
            graded::Verdict::Hung(_) => Verdict::Stopped,
            graded::Verdict::NotRun | graded::Verdict::Unmet(_) => {
                let seconds = self.total().as_secs();
                let summary =
                    format!("not run: the submission's tests had used up their total of {seconds} s");
                return TestScore::none(part, test, Verdict::NotRun, summary);
            }
        };

        let mut score = TestScore::none(part, test, verdict, String::new());
        score.millis = result.took.as_millis() as u64;
        match result.verdict.failure() {
            Some(failure) => {
                score.summary = failure.headline().to_owned();
                score.text = truncated(
                    skip_debug_output(&failure.text_with_place(), MAX_OUTPUT_BYTES),
                    MAX_OUTPUT_BYTES,
                );
            }
            None => score.points = test.points,
        }
        score
    }
}
