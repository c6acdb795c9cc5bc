//! The results of testing generated mutants, as text and as JSON.

use super::equivalent;
use course_run::lab::Lab;
use course_run::show;
use serde::Serialize;

/// What the graded tests did with a mutant.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// A test failed.
    Caught,
    /// A test exceeded its time limit or its memory limit.
    Hung,
    /// Every test passed, and `equivalent.toml` explains why.
    Equivalent,
    /// Every test passed.
    Survived,
    /// The mutant does not compile.
    Invalid,
}

/// A mutant and its outcome.
#[derive(Serialize)]
pub struct Trial {
    pub id: String,
    /// The name for `equivalent.toml`.
    pub name: String,
    /// The path of the changed file, relative to the workspace.
    pub file: String,
    pub line: usize,
    pub function: String,
    pub change: String,
    pub outcome: Outcome,
    /// The test that failed or hung.
    pub test: Option<String>,
    /// The number of tests whose run the mutant could have changed.
    pub reached_by: usize,
    /// Whether the mutant is in a whole-file task, where it may survive without a reason.
    #[serde(skip)]
    pub is_open_design: bool,
}

/// The results of one run.
#[derive(Serialize)]
pub struct Report {
    pub mutants: Vec<Trial>,
    /// The names in `equivalent.toml` whose mutant no longer exists or does not survive.
    pub stale: Vec<String>,
}

impl Report {
    fn with(&self, outcome: Outcome) -> impl Iterator<Item = &Trial> {
        self.mutants.iter().filter(move |trial| trial.outcome == outcome)
    }

    /// Returns whether `equivalent.toml` lists exactly the mutants that survived. Those of whole-file tasks
    /// are optional, because the tests of an open design must accept other choices than the reference solution's.
    pub fn is_ok(&self) -> bool {
        self.stale.is_empty() && self.with(Outcome::Survived).all(|trial| trial.is_open_design)
    }

    /// Lists the mutants that need attention, followed by the totals.
    pub fn text(&self, lab: &Lab) -> String {
        let file = lab.file(equivalent::FILE);
        let count = |outcome| self.with(outcome).count();
        [
            format!("\n{}\n\n", lab.title()),
            section(
                "hung (unless the mutant loops inside one call, the test should fail instead)",
                self.with(Outcome::Hung).map(describe).collect(),
            ),
            section(
                &format!("survived (add a test, or give a reason in {file})"),
                self.with(Outcome::Survived).filter(|trial| !trial.is_open_design).map(describe).collect(),
            ),
            section(
                "survived in a whole-file task (add a test if the mutant breaks the specification)",
                self.with(Outcome::Survived).filter(|trial| trial.is_open_design).map(describe).collect(),
            ),
            section(
                &format!("stale (no such mutant survives, so remove it from {file})"),
                self.stale.iter().map(|name| format!("  {name}\n")).collect(),
            ),
            format!(
                "{}: {} caught, {} hung, {} equivalent, {} survived ({} more did not compile)\n",
                show::count(self.mutants.len() - count(Outcome::Invalid), "mutant"),
                count(Outcome::Caught),
                count(Outcome::Hung),
                count(Outcome::Equivalent),
                count(Outcome::Survived),
                count(Outcome::Invalid),
            ),
        ]
        .concat()
    }
}

/// Formats a mutant with its location and the tests that ran it.
fn describe(trial: &Trial) -> String {
    let tests = match (&trial.test, trial.reached_by) {
        (Some(test), _) => format!("in {test}"),
        (None, 0) => "reached by no test".to_owned(),
        (None, tests) => format!("reached by {}", show::count(tests, "test")),
    };
    format!("  {} {}:{}, {tests}\n    {}\n", trial.id, trial.file, trial.line, trial.name)
}

/// Puts `title` above `lines`. A section without lines is empty.
fn section(title: &str, lines: String) -> String {
    if lines.is_empty() { lines } else { format!("{title}:\n{lines}\n") }
}
