//! The one red test that a student should turn green next, with everything that helps, on one screen.

use crate::failure::{Failure, HUNG};
use crate::graded::{Graded, Verdict};
use crate::hints::{self, Hints, STEPS, Section};
use crate::lab::{Lab, Part, Test};
use crate::mistakes::{self, Mistake};
use crate::standing::Standing;
use crate::tasks::{self, Task};
use crate::{picture, show, table};
use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use std::path::Path;

/// How many lines a picture of a run has, about.
const PICTURE: usize = 24;

/// How many lines of a failure without a picture are shown.
const TEXT: usize = 12;

/// A graded test that was red in its last run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Red {
    /// The test's name.
    pub test: String,
    /// Its output.
    pub failure: Failure,
}

impl Red {
    /// The first red test among those that ran; `None` when all are green.
    pub fn first(tests: &[Graded]) -> Option<Self> {
        tests.iter().find_map(|graded| {
            let failure = match &graded.verdict {
                Verdict::Failed(failure) => failure.clone(),
                Verdict::Hung => Failure::read(HUNG),
                Verdict::Passed | Verdict::NotRun => return None,
            };
            Some(Red { test: graded.name.clone(), failure })
        })
    }
}

/// A red test with its lab.
pub struct View<'a> {
    /// The lab.
    pub lab: &'a Lab,
    /// Its part.
    pub part: &'a Part,
    /// The test.
    pub test: &'a Test,
    /// Its output; `None` when it has not run yet.
    pub failure: Option<&'a Failure>,
    /// The task to look at.
    pub task: Option<Task>,
    hints: Hints,
    mistakes: Vec<Mistake>,
}

impl<'a> View<'a> {
    /// Collects the facts about a red test.
    pub fn of(lab: &'a Lab, test: &str, failure: Option<&'a Failure>, standing: &Standing) -> Result<Self> {
        let (part, test) = lab.tests().find(|(_, one)| one.name == test).with_context(|| {
            format!(
                "{}/lab.toml has no test `{test}` any more; next: cargo course test {}",
                lab.folder.name,
                lab.short()
            )
        })?;
        let hints = hints::read(lab)?;
        let tasks = tasks::all(lab);
        let named = |words: &str| tasks.iter().find(|task| task.task == words);
        let is_written = |words: &str| named(words).is_none_or(|task| task.place(lab).written);
        let unwritten = || tasks.iter().find(|task| task.part == part.id && !task.place(lab).written);
        let mut mistakes = Vec::new();
        // The lab's sheet names the task of most tests.
        let subject = test.task.as_deref().and_then(named);
        let of_rule = failure.and_then(|failure| hints.of_rule(failure.rule.as_ref()?));
        // An assertion of a known rule fails where the rule is watched, and not where it is broken.
        let panicked = failure.filter(|_| of_rule.is_none()).and_then(|failure| {
            let (file, line) = failure.place.as_ref()?.rsplit_once(':')?;
            tasks::at(lab, &tasks, file, line.parse().ok()?)
        });
        let task = match failure {
            Some(Failure { unwritten: Some(task), .. }) => named(task),
            // The part is still unwritten, so its rules cannot hold yet.
            Some(_) if panicked.is_none() && tasks::is_untouched(lab, part) => {
                subject.filter(|task| !is_written(&task.task)).or_else(unwritten)
            }
            Some(failure) => {
                let all = mistakes::all(lab);
                mistakes =
                    mistakes::behind(&all, &test.name, failure, is_written).into_iter().cloned().collect();
                let hint = of_rule.or_else(|| hints.of_name(&test.name)).and_then(|hint| hint.task.as_ref());
                // A test proceeds from one unwritten task to the next: so the task written last is the first suspect.
                let last = standing.stopped.get(&test.name);
                let suspects = || mistakes.iter().flat_map(|mistake| &mistake.tasks);
                let suspect = suspects().find(|task| Some(*task) == last);
                // The test has run to its end without a `todo!`: so an unwritten task is not to blame.
                let guessed = suspect.into_iter().chain(suspects()).chain(hint).chain(last);
                let mut guessed = guessed.filter(|task| is_written(task));
                let known = panicked.or(subject);
                let task = known.or_else(|| guessed.find_map(|task| named(task))).or_else(|| {
                    // The only one that is written.
                    let own = |task: &&Task| task.part == part.id && task.place(lab).written;
                    let mut written = tasks.iter().filter(own);
                    written.next().filter(|_| written.next().is_none())
                });
                if let Some(task) = known {
                    mistakes::keep_those_in(&mut mistakes, &task.task, failure);
                }
                task
            }
            None => unwritten(),
        };
        let task = task.cloned();
        Ok(View { lab, part, test, failure, task, hints, mistakes })
    }

    /// The screen, with this many steps of the hint.
    pub fn page(&self, steps: usize) -> String {
        let width = table::width();
        let points = show::count(self.test.points as usize, "point");
        let mut page = format!("{}  {}, {points}\n", self.test.name, self.part.name());
        page.push_str(&show::wrap(&format!("A pass proves: {}", self.test.proves), 2, width));
        page.push('\n');
        page.extend(self.failure.filter(|failure| failure.unwritten.is_none()).map(said));
        page.push_str(&self.place());
        for (number, step) in (1..).zip(self.steps().iter().take(steps)) {
            page.push_str(&format!("\nhint {number} of {STEPS}\n"));
            page.extend(step.lines().map(|line| show::wrap(line, 2, width)));
        }
        page
    }

    /// The place of the task, and the section to read.
    fn place(&self) -> String {
        let mut out = String::new();
        match (&self.task, self.failure) {
            (Some(task), _) => {
                let place = task.place(self.lab);
                let line = place.line.map(|line| format!(":{line}")).unwrap_or_default();
                let verb = if place.written { "look at" } else { "write" };
                out.push_str(&format!(
                    "{verb}: {}\n  {}{line}, in `{}`\n",
                    task.words(),
                    place.file,
                    place.function
                ));
                if !place.doc.is_empty() {
                    out.push_str(&show::wrap(&place.doc, 2, table::width()));
                }
            }
            (None, Some(Failure { unwritten: Some(task), place, .. })) => {
                out.push_str(&format!("write: {task}\n  {}\n", place.clone().unwrap_or_default()));
            }
            (None, _) => {
                let files = self.part.files.iter().map(|file| format!("  {}/{file}\n", self.lab.folder.name));
                out.push_str(&format!("look at:\n{}", files.collect::<String>()));
            }
        }
        out.push_str(&format!("test: {}\n", self.lab.file_of(self.test)));
        if let Some(section) = Section::of(self.lab, self.part) {
            out.push_str(&format!("read: {}\n", section.place()));
        }
        out
    }

    /// The steps of the hint, or of the handout's own questions. Known mistakes that break the same rule are added.
    pub fn steps(&self) -> [String; STEPS] {
        // A rule's hint speaks of the run that breaks it. A test of one task has no such run, so there the task's own hint says more.
        let is_of_rule =
            self.test.task.is_none() && self.task.as_ref().is_none_or(|task| task.place(self.lab).written);
        let rule = self.failure.and_then(|failure| failure.rule.as_deref()).filter(|_| is_of_rule);
        let hint = self.hints.find(rule, &self.test.name, self.task.as_ref().map(|task| &*task.task));
        let [idea, look, nearly] = hint.map_or_else(|| self.steps_of_handout(), |hint| hint.steps.clone());
        if self.mistakes.is_empty() {
            return [idea, look, nearly];
        }
        let told =
            |words: fn(&Mistake) -> &str| self.mistakes.iter().map(words).collect::<Vec<_>>().join("\n");
        let look = format!("Is it this, which breaks the same rule?\n{}", told(|mistake| &mistake.title));
        [idea, look, format!("{}\n{nearly}", told(|mistake| &mistake.wrong))]
    }

    /// Steps made of the lab's own texts, for a task without a hint of its own.
    fn steps_of_handout(&self) -> [String; STEPS] {
        let View { lab, part, test, task, .. } = self;
        let section = Section::of(lab, part);
        let row = |task: &Task| Some(format!("{}: {}.", task.words(), section.as_ref()?.row(task.words())?));
        let idea =
            task.as_ref().and_then(row).unwrap_or_else(|| format!("What a pass proves: {}", test.proves));
        let look = match &section {
            Some(section) if section.questions().is_empty() => format!("Read {}.", section.place()),
            Some(section) => format!("Think of these:\n- {}", section.questions().join("\n- ")),
            None => format!("Read {}, {}.", lab.file("README.md"), part.name()),
        };
        [idea, look, format!("The test plays it step by step: {}, `{}`.", lab.file_of(test), test.name)]
    }
}

/// The content of a failure: the rule, and the shortest run that breaks it, drawn.
fn said(failure: &Failure) -> String {
    let shown = |line: &str| format!("{}\n", line.trim_end());
    let is_path = |line: &str| {
        ["trace: ", "shortened: ", "scenario: "].iter().any(|path| line.trim_start().starts_with(path))
    };
    let Some(trace) = failure.shortest_trace().and_then(|path| picture::read(Path::new(path)).ok()) else {
        return failure.rule_first(TEXT).iter().map(|line| shown(line)).collect::<String>() + "\n";
    };
    // The box of the picture repeats the rule; the lines here have the facts about the seed and the command.
    let facts: String = failure.rule_lines().into_iter().filter(|line| !is_path(line)).map(shown).collect();
    format!("{facts}\n{}\n", picture::draw(&trace, &picture::Size::lines(PICTURE)))
}
