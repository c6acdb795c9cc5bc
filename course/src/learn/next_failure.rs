//! Shows the next failing test on one screen, with its diagram, the task to look at, and hints.

use crate::debug::replay;
use crate::lab::{Lab, Part, Test};
use crate::learn::diagnosis::TaskFinder;
use crate::learn::hint;
use crate::learn::hints::{self, Hints, STEPS, Section};
use crate::learn::mistakes::Mistake;
use crate::learn::tasks::{self, Task};
use crate::testing::failure::Failure;
use crate::testing::graded::Graded;
use crate::testing::hang;
use crate::testing::results::LabResults;
use crate::testing::screen::{self, Room};
use crate::{show, table};
use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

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

/// Everything that is shown about one failing test.
pub struct View<'a> {
    /// The lab that the test belongs to.
    pub lab: &'a Lab,
    /// The part that the test belongs to.
    pub part: &'a Part,
    /// The test's entry in `lab.toml`.
    pub test: &'a Test,
    /// The test's output, or `None` if it has not run yet.
    pub failure: Option<&'a Failure>,
    /// The task that most likely causes the failure, if one can be determined.
    pub task: Option<Task>,
    /// Other tasks in which a mistake can cause the same failure.
    other_tasks: Vec<Task>,
    hints: Hints,
    mistakes: Vec<Mistake>,
}

impl<'a> View<'a> {
    /// Determines the task and the known mistakes that most likely explain the failure of `test`.
    pub fn of(lab: &'a Lab, test: &str, failure: Option<&'a Failure>, results: &LabResults) -> Result<Self> {
        let (part, test) = lab.tests().find(|(_, listed)| listed.name == test).with_context(|| {
            format!(
                "{}/lab.toml no longer lists the test `{test}`; next: cargo course test {}",
                lab.folder.name,
                lab.short()
            )
        })?;
        let hints = hints::read(lab)?;
        let tasks = tasks::all(lab);
        let finder = TaskFinder { lab, part, test, tasks: &tasks, results };
        let diagnosis = finder.diagnose(failure, &hints);
        let other_tasks = match (failure, diagnosis.task) {
            (Some(failure), Some(task)) => finder.other_causes(failure, task),
            _ => Vec::new(),
        };
        Ok(View {
            lab,
            part,
            test,
            failure,
            task: diagnosis.task.cloned(),
            other_tasks,
            hints,
            mistakes: diagnosis.mistakes,
        })
    }

    /// Renders the screen, including the first `steps` steps of the hint. It leaves room for `surrounding`, the text
    /// that the caller shows with it.
    pub fn page(&self, steps: usize, surrounding: &str) -> String {
        let width = table::width();
        let points = match self.test.points {
            0 => "no points".to_owned(),
            points => show::count(points as usize, "point"),
        };
        let mut page = show::wrap(&format!("This test checks: {}", self.test.proves), 0, width);
        page.push_str(&show::wrap(&format!("{} ({}, {points})", self.test.name, self.part.name()), 2, width));
        page.push('\n');

        let mut advice = String::new();
        if let Some(failure) = self.failure {
            advice.push_str(&hang::usual_causes(self.lab, self.test, failure));
        }
        advice.push_str(&self.locations());
        for (number, step) in (1..).zip(self.steps().iter().take(steps)) {
            advice.push_str(&hint::format_step(number, step));
        }
        if let Some(failure) = self.failure
            && failure.unwritten.is_none()
        {
            let room = Room::besides(&format!("{surrounding}{page}\n{advice}"));
            page.push_str(&screen::render(failure, Some(&replay::command(self.lab, self.test)), room));
            page.push('\n');
        }
        page + &advice
    }

    /// Formats the locations of the task, the test and the handout section.
    fn locations(&self) -> String {
        let mut out = String::new();
        // Nothing links the violation of a whole cluster to one task.
        let is_guess = self.test.task.is_none()
            && self.failure.is_some_and(|failure| failure.drawn && failure.unwritten.is_none());
        let doubt = if is_guess { " (a guess; the cause may be elsewhere)" } else { "" };
        match (&self.task, self.failure) {
            (Some(task), _) if task.is_whole_file && task.location(self.lab).written => {
                // Nothing is known about the functions of the student's own design.
                let file = self.lab.file(&task.file);
                let place = file.strip_suffix("mod.rs").unwrap_or(&file);
                out.push_str(&format!("look at: {}\n  {place}\n", task.short_title()));
            }
            (Some(task), _) => {
                let location = task.location(self.lab);
                let line = location.line.map(|line| format!(":{line}")).unwrap_or_default();
                let verb = if location.written { "look at" } else { "write" };
                out.push_str(&format!("{verb}: {}{doubt}\n  {}{line}", task.short_title(), location.file));
                // A task in a schema is in no function.
                if !location.function.is_empty() {
                    out.push_str(&format!(", in `{}`", location.function));
                }
                out.push('\n');
                if !location.doc.is_empty() && !is_guess {
                    out.push_str(&show::wrap(&location.doc, 2, table::width()));
                }
            }
            (None, Some(Failure { unwritten: Some(task), place, .. })) => {
                out.push_str(&format!("write: {task}\n  {}\n", place.clone().unwrap_or_default()));
            }
            (None, _) => {
                let files = self.part.files.iter().map(|file| format!("  {}/{file}\n", self.lab.folder.name));
                out.push_str(&format!("look at{doubt}:\n{}", files.collect::<String>()));
            }
        }
        for task in &self.other_tasks {
            let line = format!("or at: {}, {}", task.short_title(), task.place(self.lab));
            out.push_str(&show::wrap(&line, 0, table::width()));
        }
        if let Some(task) = self.other_tasks.first() {
            out.push_str(&format!("  each has hints too, as in: {}\n", hint::command(self.lab, task)));
        }
        out.push_str(&format!("test: {}\n", self.lab.file_of(self.test)));
        if let Some(section) = Section::of(self.lab, self.part) {
            out.push_str(&format!("read: {}\n", section.location()));
        }
        out
    }

    /// Returns the steps of the best hint, extended with any known mistakes that match the failure.
    pub fn steps(&self) -> [String; STEPS] {
        // The hint for an invariant explains how to read the simulated run that violates it. Use it only for
        // end-to-end tests, because a test of a single task has no such run.
        let is_of_rule =
            self.test.task.is_none() && self.task.as_ref().is_none_or(|task| task.location(self.lab).written);
        let rule = match self.failure {
            Some(failure) if is_of_rule => failure.rule.as_deref(),
            _ => None,
        };
        let hint = self.hints.find(rule, &self.test.name, self.task.as_ref().map(|task| &*task.task));
        let [idea, look, answer] = match hint {
            Some(hint) => hint.steps.clone(),
            None => self.steps_of_handout(),
        };
        if self.mistakes.is_empty() {
            return [idea, look, answer];
        }

        let titles: Vec<&str> = self.mistakes.iter().map(|mistake| mistake.title.as_str()).collect();
        let explanations: Vec<&str> = self.mistakes.iter().map(|mistake| mistake.wrong.as_str()).collect();
        let look = format!("{look}\nThese known mistakes can cause such a failure:\n{}", titles.join("\n"));
        let answer = format!("{}\n{answer}", explanations.join("\n"));
        [idea, look, answer]
    }

    /// Builds a fallback hint from the handout and `lab.toml`, for a task that has no entry in `hints.toml`.
    fn steps_of_handout(&self) -> [String; STEPS] {
        let View { lab, part, test, task, .. } = self;
        let section = Section::of(lab, part);
        let idea = if let Some(task) = task
            && let Some(section) = &section
            && let Some(row) = section.row(task.short_title())
        {
            format!("{}: {row}.", task.short_title())
        } else {
            format!("This test checks: {}", test.proves)
        };
        let look = match &section {
            Some(section) if section.bullet_points().is_empty() => format!("Read {}.", section.location()),
            Some(section) => format!("Consider these points:\n- {}", section.bullet_points().join("\n- ")),
            None => format!("Read {}, {}.", lab.file("README.md"), part.name()),
        };
        [
            idea,
            look,
            format!(
                "The test shows the expected behavior step by step: {}, `{}`.",
                lab.file_of(test),
                test.name
            ),
        ]
    }
}
