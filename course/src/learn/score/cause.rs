//! Explains why the pipe may have given other points than grading would.
//!
//! Grading runs each test in its own process, with a time limit, and compiles as much as it can. Plain `cargo test` does
//! none of that. For example, one stack overflow ends the program of a whole test file, and the tests that had not
//! finished get no result. `score` cannot recover those points, so it names the one cause, and a command that can.

use super::transcript::{Binary, Verdict};
use crate::workspace::given;
use crate::workspace::selection::Selection;
use course_run::cargo::{Build, stale};
use course_run::lab::{self, Lab, Test};
use course_run::show;
use course_run::workspace::{Workspace, files};
use simnet::lab::result::table;
use simnet::text;
use std::collections::BTreeSet;

/// Why the points are, or may be, not those that grading gives.
pub enum Cause {
    /// Cargo has run tests that were compiled from other files.
    StaleBuild,
    /// These files of the student's have tests with the names of graded ones, and have run.
    CopiedTests(Vec<String>),
    /// The graded tests compile, but nothing has run, because Cargo also builds these files of the student's.
    BrokenOwnTests(Vec<String>),
    /// No test program has started.
    FailedBuild,
    /// Like `FailedBuild`, but provided files differ from the starter's.
    FailedBuildWithChanges,
    /// This test was still running when its program ended.
    EndlessTest(String),
    /// The programs of these test files have ended without a summary.
    DeadPrograms(Vec<String>),
    /// Cargo has stopped after the first file with a failure.
    FailFast,
    /// A filter has left tests out.
    Filter,
    /// Graded tests are marked `#[ignore]`.
    IgnoredTests,
    /// The command has not selected all graded tests.
    MissingTests,
    /// All tests have run, but with changes that grading discards.
    DiscardedChanges,
}

/// What is known about one selection's tests.
pub struct Evidence<'a> {
    pub workspace: &'a Workspace,
    pub selection: &'a Selection,
    /// All test programs in the input.
    pub binaries: &'a [Binary],
    /// The selected tests that have no result.
    pub missing: Vec<&'a Test>,
    /// Whether a selected test was ignored.
    pub has_ignored: bool,
    /// Whether the workspace has changes that grading discards.
    pub has_changes: bool,
}

/// Returns whether Cargo has taken a build of other code for that of `selection`. If so, its next command rebuilds it.
pub fn is_stale(workspace: &Workspace, selection: &Selection, stale_packages: &[String]) -> bool {
    if let Some(package) = selection.practical_package() {
        return !stale::invalidate(&package.folder.path, None).is_empty();
    }
    let own = vec![selection.lab.folder.clone()];
    let compiled = lab::with_imports(workspace, &own).unwrap_or(own);
    compiled.iter().any(|folder| stale_packages.contains(&folder.package()))
}

impl Evidence<'_> {
    /// Returns the cause of a difference from grading, if there may be one.
    pub fn cause(&self) -> Option<Cause> {
        let copies = self.copied_tests();
        if !copies.is_empty() {
            Some(Cause::CopiedTests(copies))
        } else if !self.missing.is_empty() {
            Some(self.cause_of_missing_results())
        } else if self.has_ignored {
            Some(Cause::IgnoredTests)
        } else if self.has_changes {
            Some(Cause::DiscardedChanges)
        } else {
            None
        }
    }

    fn cause_of_missing_results(&self) -> Cause {
        let dead: Vec<&Binary> = self.binaries.iter().filter(|binary| binary.has_died).collect();
        if let Some(test) = dead.iter().find_map(|binary| binary.endless_test()) {
            return Cause::EndlessTest(test.to_owned());
        }
        if !dead.is_empty() {
            return Cause::DeadPrograms(self.files_of_dead_programs(&dead));
        }

        let Some(last) =
            self.binaries.iter().rfind(|binary| binary.size.is_some() || !binary.tests.is_empty())
        else {
            return self.cause_of_failed_build();
        };
        if self.binaries.iter().any(|binary| binary.is_filtered) {
            Cause::Filter
        } else if last.has_failure()
            && self.binaries.iter().filter(|binary| binary.has_failure()).count() == 1
        {
            Cause::FailFast
        } else {
            Cause::MissingTests
        }
    }

    /// Returns the test files whose programs have died. A program that has named no test may be that of any file without
    /// all results, and Cargo runs the files in the order of their names.
    fn files_of_dead_programs(&self, dead: &[&Binary]) -> Vec<String> {
        let whole = self.whole_lab();
        let mut files = BTreeSet::new();
        for test in whole.graded() {
            if dead.iter().any(|binary| binary.tests.contains_key(&test.name)) {
                files.insert(whole.file_of(test));
            }
        }

        let mut others: BTreeSet<String> = self.missing.iter().map(|test| whole.file_of(test)).collect();
        others.retain(|file| !files.contains(file));
        let unnamed = dead.len().saturating_sub(files.len());
        files.extend(others.into_iter().take(unnamed));
        files.into_iter().collect()
    }

    /// Returns the lab with all parts that the pipe builds, whichever are selected.
    fn whole_lab(&self) -> Lab {
        let selected = &self.selection.lab;
        if self.selection.is_practical() {
            return selected.clone();
        }
        Lab::load(selected.folder.clone()).unwrap_or_else(|_| selected.clone())
    }

    fn cause_of_failed_build(&self) -> Cause {
        let mut own = self.other_test_files();
        own.retain(|file| self.is_built_by_pipe(file));
        // The compiler's errors are not in the input, so only another build shows whose they are.
        if !own.is_empty() && self.graded_tests_compile() {
            Cause::BrokenOwnTests(own)
        } else if self.has_changes {
            Cause::FailedBuildWithChanges
        } else {
            Cause::FailedBuild
        }
    }

    /// Returns the other test files that define a selected test, if that test may have run more than once.
    fn copied_tests(&self) -> Vec<String> {
        // A program that dies does not name its unfinished tests.
        let has_death = self.binaries.iter().any(|binary| binary.has_died);
        let mut repeated = Vec::new();
        for test in self.selection.lab.graded() {
            let runs = self.binaries.iter().filter(|binary| binary.tests.contains_key(&test.name)).count();
            if runs > 1 || (runs == 1 && has_death) {
                repeated.push(format!("fn {}(", test.name));
            }
        }
        let mut copies = self.other_test_files();
        copies.retain(|file| {
            let source = text::read(self.workspace.root.join(file)).unwrap_or_default();
            repeated.iter().any(|function| source.contains(function))
        });
        copies
    }

    /// Returns the crate roots in the tested package's `tests/` that have no graded test, by their paths in the workspace.
    fn other_test_files(&self) -> Vec<String> {
        let whole = self.whole_lab();
        let Some(first) = whole.graded().next() else { return Vec::new() };
        let graded: BTreeSet<String> = whole.graded().map(|test| whole.file_of(test)).collect();

        let directory = format!("{}/tests", whole.package_dir(first));
        let mut others = Vec::new();
        for file in files::list_recursive(&self.workspace.root.join(&directory)).unwrap_or_default() {
            let is_crate_root = match file.split_once('/') {
                Some((_, inner)) => inner == "main.rs",
                None => file.ends_with(".rs"),
            };
            let path = format!("{directory}/{file}");
            if is_crate_root && !graded.contains(&path) {
                others.push(path);
            }
        }
        others
    }

    /// Returns whether `file` is one of the student's that the [pipe](Selection::pipe) builds.
    fn is_built_by_pipe(&self, file: &str) -> bool {
        if !self.selection.is_practical() {
            return file.contains("/tests/part_");
        }
        self.workspace.is_starter() && !self.workspace.root.join(given::copy_path(file)).exists()
    }

    fn graded_tests_compile(&self) -> bool {
        let build = Build { root: &self.workspace.root, target: None, verbose: false };
        build
            .tests(&self.selection.package(), &self.whole_lab().test_files(), &[])
            .is_ok_and(|built| built.ok)
    }
}

impl Cause {
    /// Returns whether the points may not be those of the files in the workspace. Otherwise they are what the command
    /// that was run deserves.
    pub fn is_doubt(&self) -> bool {
        matches!(
            self,
            Cause::StaleBuild
                | Cause::CopiedTests(_)
                | Cause::BrokenOwnTests(_)
                | Cause::EndlessTest(_)
                | Cause::DeadPrograms(_)
        )
    }

    /// Formats the cause, and the command that gives the right points. `not_run` tests have counted as failed.
    pub fn describe(&self, workspace: &Workspace, selection: &Selection, not_run: usize) -> String {
        let lost = format!("{} did not run, and counted as failed", show::count(not_run, "test"));
        let reason = match self {
            Cause::StaleBuild => {
                "These may be the points of other code, because the tests were compiled in another \
                 directory, or before a file with an old date arrived. The next build replaces them."
                    .to_owned()
            }
            Cause::CopiedTests(files) => format!(
                "These points may be wrong, because tests in {} have the names of graded tests, and the output does \
                 not tell them apart.",
                files.join(", ")
            ),
            Cause::BrokenOwnTests(files) => format!(
                "{lost}. The graded tests compile, but Cargo also builds {}, and runs nothing after a compile error.",
                files.join(", ")
            ),
            Cause::FailedBuild => format!(
                "{lost}. No test program has started, so a failed build is the likely cause; look for a compiler error above. \
                 The output of another runner, such as nextest, cannot be scored."
            ),
            Cause::FailedBuildWithChanges => format!(
                "{lost}. No test program has started, so a failed build is the likely cause. The provided files that \
                 are listed above differ from the starter's, which can break the build."
            ),
            Cause::EndlessTest(name) => {
                format!(
                    "{lost}, because {name} did not end. `cargo test` has no time limit, so it never got past that test."
                )
            }
            Cause::DeadPrograms(files) => format!(
                "{lost}, because the test program of {} died, as after a stack overflow, a call of `exit` or a kill. All \
                 tests of a file share one process, so correct code may have lost points.",
                files.join(", ")
            ),
            Cause::FailFast => {
                format!(
                    "{lost}, because the output ends after the first file with a failure, as it does without --no-fail-fast."
                )
            }
            Cause::Filter => format!("{lost}, because a filter has left tests out."),
            Cause::IgnoredTests => format!("{lost}, because of an #[ignore]."),
            Cause::MissingTests => format!("{lost}, because the output has no such results."),
            Cause::DiscardedChanges => {
                "These points were earned with the changes that are listed above.".to_owned()
            }
        };
        let next = match self {
            Cause::StaleBuild | Cause::FailFast | Cause::Filter | Cause::MissingTests => {
                format!("for the right points, run\n  {}", selection.pipe())
            }
            _ if can_submit(workspace, selection) => {
                format!("for the right points, run\n  {}", isolating_command(workspace, selection))
            }
            Cause::EndlessTest(_) => {
                format!("end the loop or the wait in the code that it tests, and run\n  {}", selection.pipe())
            }
            Cause::DiscardedChanges | Cause::FailedBuildWithChanges => {
                format!("restore those files, and run\n  {}", selection.pipe())
            }
            _ => format!(
                "to run only the graded tests, each in its own process, use\n  {}",
                selection.test_command()
            ),
        };
        format!("\n{}next: {next}\n", show::wrap(&reason, 0, table::width()))
    }
}

fn can_submit(workspace: &Workspace, selection: &Selection) -> bool {
    workspace.is_starter() && selection.can_be_submitted()
}

/// Returns a command that runs each test of `selection` in its own process, and with a time limit. That is `submit`
/// where possible, because `test` skips the tests after one that has timed out.
pub fn isolating_command(workspace: &Workspace, selection: &Selection) -> String {
    if can_submit(workspace, selection) {
        format!("cargo course submit {}", selection.argument())
    } else {
        selection.test_command()
    }
}

impl Binary {
    fn has_failure(&self) -> bool {
        self.tests.values().any(|verdict| *verdict == Some(Verdict::Failed))
    }

    /// Returns a test that the harness has reported as slow, and that has no result.
    fn endless_test(&self) -> Option<&str> {
        self.slow_tests
            .iter()
            .map(String::as_str)
            .find(|name| !matches!(self.tests.get(*name), Some(Some(_))))
    }
}
