//! Chooses the test files to build next, and builds them.

use super::state::RunState;
use super::{EarlyReport, TestRun};
use crate::scoring::machine;
use anyhow::Result;
use course_run::cargo::{Build, Built, layout};
use course_run::lab::Test;
use simnet::text::warn;
use std::collections::BTreeSet;

/// How many files an [`EarlyReport`] builds one at a time: the one that has failed last, and the one that fails next if the
/// student has fixed that. Cargo builds the others in parallel.
const MAX_SEPARATE_BUILDS: usize = 2;

impl<'a> TestRun<'a> {
    /// Removes the tests to build next from the unbuilt ones, which must not be empty. They belong to one package.
    pub(super) fn next_batch(&self, state: &mut RunState<'a>) -> Vec<&'a Test> {
        let may_build_one = state.builds < MAX_SEPARATE_BUILDS && state.progress().reported.is_none();
        if let Some(EarlyReport { before, .. }) = self.early_report
            && may_build_one
            && let Some(&open) = state.unbuilt.iter().find(|test| !before.has_passed(test))
        {
            return state
                .unbuilt
                .extract_if(.., |test| test.package == open.package && test.file == open.file)
                .collect();
        }
        let first = state.unbuilt[0];
        state.unbuilt.extract_if(.., |test| test.package == first.package).collect()
    }

    /// Builds test files of the practical's `package`, or of the lab's own package if that is `None`.
    pub(super) fn build(
        &self,
        package: Option<&str>,
        files: &BTreeSet<&str>,
        state: &RunState,
    ) -> Result<Built> {
        let verbose = self.shows_progress(state);
        let built = self.run_cargo(package, files, verbose)?;
        if built.ok || machine::has_location(&built.errors) {
            return Ok(built);
        }

        let mut errors = built.errors.clone();
        if verbose {
            // Cargo's own errors, such as that the compiler was killed, went straight to the terminal.
            let repeated = self.run_cargo(package, files, false)?;
            if repeated.ok {
                return Ok(repeated);
            }
            if machine::has_location(&repeated.errors) {
                warn(&repeated.errors);
                return Ok(repeated);
            }
            errors = repeated.errors;
        }
        machine::check_failed_build(&layout::Layout::of(self.root, self.target).build, &errors)?;
        Ok(built)
    }

    fn run_cargo(&self, package: Option<&str>, files: &BTreeSet<&str>, verbose: bool) -> Result<Built> {
        let build = Build { root: self.root, target: self.target, verbose };
        match package {
            Some(package) => build.tests_in(&self.lab.file(package), files),
            None => build.tests_with_flags(self.lab, files, self.cargo_flags),
        }
    }
}
