//! Stores the most recent result of each graded test under `target/course/`.

use crate::scoring::external;
use crate::scoring::failure::Failure;
use crate::scoring::graded::{Graded, Verdict};
use crate::workspace::solved::Solved;
use crate::workspace::{own_parts, skipped};
use anyhow::{Context, Result};
use course_run::lab::{Lab, Part, Test};
use course_run::workspace::{Workspace, files};
use serde::{Deserialize, Serialize};
use simnet::TraceHash;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::Hasher;
use std::path::PathBuf;

/// The start of a [`fingerprint`]. A saved hash without it is of version 1, which depends on absolute paths.
const FINGERPRINT_VERSION: &str = "v2:";

/// The saved test results of one lab, accumulated over all runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LabResults {
    /// The name of the lab's directory.
    pub lab: String,
    /// Whether each test earned its points in its most recent run. Tests that never ran are absent.
    pub tests: BTreeMap<String, bool>,
    /// The package that did not build in the most recent attempt to run tests, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    unbuilt: Option<Package>,
    /// A hash of the lab's sources at the time of the most recent run.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub code: String,
    /// The tests that have run since the sources last changed. All other results are from older code.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub current: BTreeSet<String>,
    /// The first test that failed in the most recent run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub red: Option<FailedTest>,
    /// The output of the first failing test of each part, by test name. Running other parts does not clear
    /// it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    failures: BTreeMap<String, Failure>,
    /// The tests of the practical that could not run last time, each with the names of its unmet needs.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    unmet: BTreeMap<String, Vec<String>>,
}

/// A graded test that failed in its most recent run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedTest {
    /// The name of the test function.
    pub test: String,
    /// The test's parsed output.
    pub failure: Failure,
}

impl FailedTest {
    /// Returns the first test that failed or timed out, if any.
    pub fn first(tests: &[Graded]) -> Option<Self> {
        tests.iter().find_map(|graded| {
            Some(FailedTest { test: graded.name.clone(), failure: graded.verdict.failure()? })
        })
    }
}

/// One of the Cargo packages of a lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Package {
    Lab,
    Practical,
}

/// Returns the lab to work on: the most recently tested unfinished lab, or else the first unfinished one.
/// Assigned labs are preferred over labs that the workspace includes only as dependencies. A lab that was handed out
/// solved counts only once it has been tested. An unfinished practical counts until another lab is tested.
pub fn current_lab<'a>(workspace: &Workspace, labs: &'a [Lab]) -> Option<&'a Lab> {
    let latest = labs.iter().max_by_key(|lab| last_tested(workspace, lab))?;
    if LabResults::read(workspace, latest)
        .is_some_and(|results| results.open_practical(workspace, latest).is_some())
    {
        return Some(latest);
    }

    let solved = Solved::read(workspace);
    let mut unfinished = Vec::new();
    for lab in labs {
        let is_finished = match LabResults::read(workspace, lab) {
            Some(results) => results.is_finished(&results.parts_to_work_on(workspace, lab)),
            None => solved.has_whole_lab(lab) || skipped::remove_from(workspace, lab).sheet.parts.is_empty(),
        };
        if !is_finished {
            unfinished.push(lab);
        }
    }

    let most_recent = *unfinished.iter().max_by_key(|lab| last_tested(workspace, lab))?;
    if last_tested(workspace, most_recent).is_some() {
        return Some(most_recent);
    }
    let assigned_labs = workspace.assigned_labs();
    let first_assigned = unfinished.iter().find(|lab| assigned_labs.contains(&lab.folder.name));
    first_assigned.or(unfinished.first()).copied()
}

/// Returns when the results of `lab` were last saved, or `None` if its tests never ran.
#[allow(clippy::disallowed_types, reason = "the modification time of a file is a `SystemTime`")]
pub fn last_tested(workspace: &Workspace, lab: &Lab) -> Option<std::time::SystemTime> {
    fs::metadata(path(workspace, lab)).ok()?.modified().ok()
}

fn path(workspace: &Workspace, lab: &Lab) -> PathBuf {
    workspace.target().join("course").join(format!("{}.json", lab.folder.name))
}

/// Hashes the contents of a lab's Rust sources and external programs, and their paths within the lab.
fn fingerprint(lab: &Lab) -> String {
    let mut hash = TraceHash::default();
    for directory in ["src", external::DIR] {
        let absolute = lab.folder.path.join(directory);
        for file in files::list_recursive(&absolute).unwrap_or_default() {
            let is_hidden = file.split('/').any(|name| name.starts_with('.'));
            if !is_hidden && (file.ends_with(".rs") || directory == external::DIR) {
                hash.write(format!("{directory}/{file}").as_bytes());
                hash.write(&fs::read(absolute.join(file)).unwrap_or_default());
            }
        }
    }
    format!("{FINGERPRINT_VERSION}{:016x}", hash.finish())
}

impl LabResults {
    /// Reads a lab's saved results. Returns `None` if its tests never ran or the file cannot be read.
    pub fn read(workspace: &Workspace, lab: &Lab) -> Option<Self> {
        files::read_json(&path(workspace, lab))
    }

    /// Merges the results in `ran` into the saved results, and writes them back.
    pub fn update(workspace: &Workspace, lab: &Lab, ran: &[Graded]) -> Result<Self> {
        let mut results = Self::read(workspace, lab).unwrap_or_default();
        results.lab = lab.folder.name.clone();
        let code = fingerprint(lab);
        if results.code != code {
            results.code = code;
            results.current = BTreeSet::new();
        }
        for graded in ran {
            // The test has earned no points in this run, so an earlier pass must not count either.
            if graded.verdict == Verdict::NotRun {
                results.tests.remove(&graded.name);
                results.current.remove(&graded.name);
                continue;
            }
            if let Verdict::Unmet(needs) = &graded.verdict {
                results.unmet.insert(graded.name.clone(), needs.clone());
                results.tests.remove(&graded.name);
                results.failures.remove(&graded.name);
                continue;
            }
            results.unmet.remove(&graded.name);
            results.current.insert(graded.name.clone());
            results.tests.insert(graded.name.clone(), graded.verdict.earns_points());
            match graded.verdict.failure() {
                Some(failure) => results.failures.insert(graded.name.clone(), failure),
                None => results.failures.remove(&graded.name),
            };
        }
        results.red = FailedTest::first(ran);
        results.unbuilt = None;
        results.prune(&lab.with_practical());
        results.write(workspace, lab)?;

        for part in &lab.with_practical().sheet.parts {
            if part.tests.iter().all(|test| results.has_passed(test)) {
                skipped::remove(workspace, lab, part)?;
            }
        }
        Ok(results)
    }

    /// Records that the lab, or its `part`, does not build, so that no command presents an earlier failure as the
    /// current one.
    pub fn record_compile_error(workspace: &Workspace, lab: &Lab, part: Option<&Part>) -> Result<()> {
        let Some(mut results) = Self::read(workspace, lab) else { return Ok(()) };
        let is_practical = part.is_some_and(Part::is_practical);
        results.unbuilt = Some(if is_practical { Package::Practical } else { Package::Lab });
        results.write(workspace, lab)
    }

    /// Returns whether the code that `test` needs did not build in the most recent attempt.
    pub fn is_unbuilt(&self, test: &Test) -> bool {
        match self.unbuilt {
            Some(Package::Lab) => true,
            Some(Package::Practical) => test.package.is_some(),
            None => false,
        }
    }

    fn write(&self, workspace: &Workspace, lab: &Lab) -> Result<()> {
        files::write(&path(workspace, lab), serde_json::to_string_pretty(self)? + "\n")
            .context("could not save the test results")
    }

    /// Drops the entries that no command will read again.
    fn prune(&mut self, lab: &Lab) {
        // Output can be large, so keep only the failures that `cargo course next` could show.
        let mut shown: BTreeSet<&String> = BTreeSet::new();
        for part in &lab.sheet.parts {
            if let Some(first_failing) = part.tests.iter().find(|test| self.can_be_worked_on(test)) {
                shown.insert(&first_failing.name);
            }
        }
        self.failures.retain(|name, _| shown.contains(name));

        // Drop the results of tests that were removed from the lab.
        self.tests.retain(|name, _| lab.graded().any(|test| test.name == *name));
        self.unmet.retain(|name, _| lab.graded().any(|test| test.name == *name));
    }

    /// Returns the saved output of a test that failed in its most recent run.
    pub fn last_failure(&self, test: &str) -> Option<&Failure> {
        if let Some(failure) = self.failures.get(test) {
            return Some(failure);
        }
        // Files written by older versions of the tool lack `failures`, and store only one failure, in `red`.
        match &self.red {
            Some(red) if red.test == test => Some(&red.failure),
            _ => None,
        }
    }

    /// Returns whether a test passed in its most recent run.
    pub fn has_passed(&self, test: &Test) -> bool {
        self.tests.get(&test.name) == Some(&true)
    }

    /// Returns whether a test of the part with the letter `part` failed in its most recent run.
    pub fn has_failure_in(&self, part: &str) -> bool {
        let prefix = format!("part_{part}_");
        self.tests.iter().any(|(name, has_passed)| name.starts_with(&prefix) && !has_passed)
    }

    /// Returns whether any test of `lab` has a result.
    pub fn has_tested(&self, lab: &Lab) -> bool {
        lab.graded().any(|test| self.tests.contains_key(&test.name) || self.unmet.contains_key(&test.name))
    }

    /// Returns whether a test still has to pass. That includes a test with an unmet need, so a student who cannot install
    /// the software skips the practical.
    pub fn is_open(&self, test: &Test) -> bool {
        !self.has_passed(test)
    }

    /// Returns whether a test is [open](Self::is_open), and not known to lack any software.
    pub fn can_be_worked_on(&self, test: &Test) -> bool {
        self.is_open(test) && self.unmet_needs(test).is_empty()
    }

    /// Returns the names of the needs that kept a test from running last time.
    pub fn unmet_needs(&self, test: &Test) -> &[String] {
        self.unmet.get(&test.name).map_or(&[], Vec::as_slice)
    }

    /// Returns whether every test of the lab's own package has run since its sources last changed.
    pub fn is_current(&self, lab: &Lab) -> bool {
        lab.graded().all(|test| test.package.is_some() || self.current.contains(&test.name))
    }

    /// Returns whether the lab's sources differ from those of the most recent run.
    pub fn is_of_other_code(&self, lab: &Lab) -> bool {
        self.code.starts_with(FINGERPRINT_VERSION) && self.code != fingerprint(lab)
    }

    /// Returns whether the student has changed their code since `test` last ran.
    pub fn is_stale(&self, workspace: &Workspace, lab: &Lab, test: &Test) -> bool {
        if test.package.is_none() {
            return !self.current.contains(&test.name) || self.code != fingerprint(lab);
        }
        // The fingerprint does not cover the practical.
        let tested = last_tested(workspace, lab);
        let mut files = lab.sheet.student_files.iter().map(|file| fs::metadata(lab.folder.path.join(file)));
        files.any(|metadata| metadata.and_then(|metadata| metadata.modified()).ok() > tested)
    }

    /// Returns `lab` without its skipped parts, and [without those that came solved](Self::without_untested_solved).
    pub fn parts_to_work_on(&self, workspace: &Workspace, lab: &Lab) -> Lab {
        skipped::remove_from(workspace, &self.without_untested_solved(workspace, lab))
    }

    /// Removes the parts of `lab` that came solved and have no results, if the student has gone on to its practical.
    pub fn without_untested_solved(&self, workspace: &Workspace, lab: &Lab) -> Lab {
        let mut rest = lab.clone();
        if lab.only_practical().is_some_and(|practical| self.has_tested(&practical)) {
            let own = own_parts::of(workspace, lab);
            let is_tested = |part: &Part| part.tests.iter().any(|test| self.tests.contains_key(&test.name));
            rest.sheet.parts.retain(|part| own.part(&part.id).is_ok() || is_tested(part));
        }
        rest
    }

    /// Returns the lab's practical if it is the only part that has [open](Self::is_open) tests and is not skipped.
    pub fn open_practical(&self, workspace: &Workspace, lab: &Lab) -> Option<Part> {
        let rest = self.parts_to_work_on(workspace, &lab.with_practical());
        self.next_part(&rest).filter(|part| part.is_practical()).cloned()
    }

    /// Returns the first part with an [open](Self::is_open) test, or `None` if the lab is finished.
    pub fn next_part<'a>(&self, lab: &'a Lab) -> Option<&'a Part> {
        lab.sheet.parts.iter().find(|part| part.tests.iter().any(|test| self.is_open(test)))
    }

    /// Returns whether every test of `lab` passes, including those without points.
    pub fn is_finished(&self, lab: &Lab) -> bool {
        self.next_part(lab).is_none()
    }

    /// Describes how much of `lab` is done, as in `12 of 37` or `all`.
    pub fn describe_points(&self, lab: &Lab) -> String {
        let points = self.points(lab);
        if self.is_finished(lab) {
            "all".to_owned()
        } else if points == lab.points() {
            format!("{points} of {points}, but not all tests pass")
        } else {
            format!("{points} of {}", lab.points())
        }
    }

    /// Returns the total points of the passing tests.
    pub fn points(&self, lab: &Lab) -> u32 {
        let tests = lab.scored_parts().flat_map(|part| &part.tests);
        tests.filter(|test| self.has_passed(test)).map(|test| test.points).sum()
    }
}
