//! Finds the tasks in which a mistake most likely causes the failure of a test.

use crate::lab::{Lab, Part, Test};
use crate::learn::calls;
use crate::learn::hints::Hints;
use crate::learn::mistakes::{self, Mistake};
use crate::learn::tasks::{self, Task};
use crate::testing::failure::Failure;
use crate::testing::results::LabResults;

/// The maximum number of tasks that are named besides the most likely one.
const MAX_OTHER_TASKS: usize = 3;

/// A shorter word in a violation could be the start of a module's name by chance.
const MIN_LABEL_LEN: usize = 4;

/// The most likely cause of a failure.
pub struct Diagnosis<'a> {
    /// The task to write or to look at, if one can be determined.
    pub task: Option<&'a Task>,
    /// The known mistakes that cause the same failure.
    pub mistakes: Vec<Mistake>,
}

/// What the saved results of a task's other tests say about it. The most suspicious comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    Failing,
    Untested,
    Passing,
}

/// Finds the task that a failing test points to.
pub struct TaskFinder<'a> {
    /// The lab that the test belongs to.
    pub lab: &'a Lab,
    /// The part that the test belongs to.
    pub part: &'a Part,
    /// The failing test.
    pub test: &'a Test,
    /// All tasks of the lab.
    pub tasks: &'a [Task],
    /// The saved results of the lab.
    pub results: &'a LabResults,
}

impl<'a> TaskFinder<'a> {
    /// Explains `failure`, which is `None` if the test has not run.
    pub fn diagnose(&self, failure: Option<&Failure>, hints: &Hints) -> Diagnosis<'a> {
        let Some(failure) = failure else {
            return Diagnosis { task: self.task_to_begin_with(), mistakes: Vec::new() };
        };
        if let Some(title) = &failure.unwritten {
            let mut task = self.named(title);
            // The test may reach another `todo!` of its part first, but every command names the same first task.
            if task.is_some_and(|task| task.part == self.part.id) && tasks::is_untouched(self.lab, self.part)
            {
                task = self.unwritten_subject().or(task);
            }
            return Diagnosis { task, mistakes: Vec::new() };
        }

        let hint_of_rule = failure.rule.as_ref().and_then(|rule| hints.of_rule(rule));
        // Blame the task that contains the panic, unless the failure is an invariant with its own hint. Such
        // a panic is in the code that checks the invariant, not in the faulty task.
        let panicked = if hint_of_rule.is_none() { self.containing_panic(failure) } else { None };

        // If the student has not started this part, the failure is expected. Point to an unimplemented task.
        if panicked.is_none() && tasks::is_untouched(self.lab, self.part) {
            return Diagnosis { task: self.task_to_begin_with(), mistakes: Vec::new() };
        }

        let all = mistakes::all(self.lab);
        let explaining = mistakes::explaining(&all, &self.test.name, failure, |title| self.is_written(title));
        let mut mistakes: Vec<Mistake> = explaining.into_iter().cloned().collect();
        if let Some(task) = panicked.or_else(|| self.named_by(failure)).or_else(|| self.subject_or_partner())
        {
            mistakes::retain_in_task(&mut mistakes, &task.task, failure);
            return Diagnosis { task: Some(task), mistakes };
        }

        // The mistakes of a whole-file task are not listed, so a similar invariant alone would blame the wrong task.
        if self.tasks.iter().any(|task| task.part == self.part.id && task.is_whole_file) {
            mistakes.retain(|mistake| mistake.tests.contains(&self.test.name));
        }
        let hint = hint_of_rule.or_else(|| hints.of_name(&self.test.name));
        let hinted = hint.and_then(|hint| hint.task.as_ref());
        let task = self.guess(&mistakes, hinted).or_else(|| self.only_written());
        Diagnosis { task, mistakes }
    }

    /// Returns the implemented tasks, other than `blamed`, that may cause the failure. A test usually runs the code of
    /// several tasks, and naming only one would keep a student from looking elsewhere.
    pub fn other_causes(&self, failure: &Failure, blamed: &Task) -> Vec<Task> {
        if failure.unwritten.is_some() || !self.is_written(&blamed.task) {
            return Vec::new();
        }

        let mut called = self.called();
        called.sort_by_key(|task| self.evidence(task));
        let failing = called.iter().take_while(|task| self.evidence(task) == Evidence::Failing).count();
        let all = mistakes::all(self.lab);
        let known = mistakes::suspected_tasks(&all, &self.test.name, failure);

        let mut suspects = self.in_named_module(failure);
        suspects.extend(self.subject());
        suspects.extend(&called[..failing]);
        suspects.extend(known.into_iter().filter_map(|title| self.named(title)));
        // The tasks of earlier parts have passed the tests of those parts.
        suspects.extend(called[failing..].iter().filter(|task| task.part == self.part.id));

        let mut others: Vec<Task> = Vec::new();
        for task in suspects {
            let is_new = task.task != blamed.task && others.iter().all(|other| other.task != task.task);
            if is_new && self.is_written(&task.task) {
                others.push(task.clone());
            }
        }
        others.truncate(MAX_OTHER_TASKS);
        others
    }

    /// Returns the task that `lab.toml` names for the test. Most tests have one.
    fn subject(&self) -> Option<&'a Task> {
        self.named(self.test.task.as_deref()?)
    }

    fn unwritten_subject(&self) -> Option<&'a Task> {
        self.subject().filter(|task| !self.is_written(&task.task))
    }

    fn task_to_begin_with(&self) -> Option<&'a Task> {
        self.unwritten_subject().or_else(|| self.first_unwritten())
    }

    /// Returns the written tasks of the part's module that the violation names, as `async: …` or `` `async` `` names
    /// `asynchronous.rs`. A test that runs several implementations labels its violations in this way.
    fn in_named_module(&self, failure: &Failure) -> Vec<&'a Task> {
        let lines = failure.rule_lines();
        let mut labels: Vec<&str> =
            lines.iter().flat_map(|line| line.split('`').skip(1).step_by(2)).collect();
        labels.extend(failure.rule.as_ref().and_then(|rule| rule.split_once(": ")).map(|(label, _)| label));
        labels.retain(|label| label.len() >= MIN_LABEL_LEN);

        let mut tasks = Vec::new();
        for task in self.tasks.iter().filter(|task| task.part == self.part.id) {
            let module = calls::module_of(&task.file);
            if labels.iter().any(|label| module.starts_with(label)) && self.is_written(&task.task) {
                tasks.push(task);
            }
        }
        tasks
    }

    /// Returns a task of the module that the violation names, unless the test's own task is there.
    fn named_by(&self, failure: &Failure) -> Option<&'a Task> {
        let named = self.in_named_module(failure);
        if self.subject().is_some_and(|subject| named.contains(&subject)) {
            None
        } else {
            named.first().copied()
        }
    }

    /// Returns the test's own task, unless that passes all its other tests and the test also runs a task that does not.
    fn subject_or_partner(&self) -> Option<&'a Task> {
        let subject = self.subject()?;
        if self.evidence(subject) != Evidence::Passing {
            return Some(subject);
        }
        let partner = self.called().into_iter().find(|task| self.evidence(task) == Evidence::Failing);
        Some(partner.unwrap_or(subject))
    }

    /// Returns the implemented tasks that the test calls.
    fn called(&self) -> Vec<&'a Task> {
        let mut called = calls::tasks_of(self.lab, self.test, self.tasks);
        called.retain(|task| self.is_written(&task.task));
        called
    }

    fn evidence(&self, task: &Task) -> Evidence {
        let mut outcomes = Vec::new();
        for test in self.lab.graded().filter(|test| test.name != self.test.name) {
            let is_own = test.task.as_ref().is_some_and(|title| task.has_title(title));
            // A test that stops at a `todo!` says nothing about the code before it.
            let is_blocked =
                self.results.stopped.get(&test.name).is_some_and(|title| !self.is_written(title));
            if !is_own || is_blocked {
                continue;
            }
            let is_current = self.results.current.contains(&test.name);
            let outcome = self.results.tests.get(&test.name).filter(|_| is_current);
            // That test may have failed because of the same mistake in the task of ours.
            let is_shared = outcome == Some(&false)
                && self.subject().is_some_and(|subject| {
                    subject != task && calls::tasks_of(self.lab, test, self.tasks).contains(&subject)
                });
            outcomes.push(if is_shared { None } else { outcome });
        }

        if outcomes.contains(&Some(&false)) {
            Evidence::Failing
        } else if outcomes.is_empty() || outcomes.contains(&None) {
            Evidence::Untested
        } else {
            Evidence::Passing
        }
    }

    /// Guesses the task from the known mistakes, the task of the hint, and the `todo!` at which the test last stopped.
    fn guess(&self, mistakes: &[Mistake], hinted: Option<&String>) -> Option<&'a Task> {
        let last_stop = self.results.stopped.get(&self.test.name).and_then(|title| self.named(title));
        let mut candidates: Vec<&String> = mistakes.iter().flat_map(|mistake| &mistake.tasks).collect();
        if let Some(task) = last_stop
            && candidates.contains(&&task.task)
        {
            // The student has implemented this task since, so it most likely contains the bug.
            candidates.insert(0, &task.task);
        }
        candidates.extend(hinted);
        candidates.extend(last_stop.map(|task| &task.task));

        // The test did not reach a `todo!`, so an unimplemented task cannot be the cause.
        candidates.retain(|title| self.is_written(title));
        candidates.into_iter().find_map(|title| self.named(title))
    }

    fn named(&self, title: &str) -> Option<&'a Task> {
        self.tasks.iter().find(|task| task.has_title(title))
    }

    fn is_written(&self, title: &str) -> bool {
        self.named(title).is_none_or(|task| task.location(self.lab).written)
    }

    fn containing_panic(&self, failure: &Failure) -> Option<&'a Task> {
        let (file, line) = failure.place.as_ref()?.rsplit_once(':')?;
        tasks::at(self.lab, self.tasks, file, line.parse().ok()?)
    }

    /// Returns the part's first task that is not implemented.
    fn first_unwritten(&self) -> Option<&'a Task> {
        self.tasks.iter().find(|task| task.part == self.part.id && !task.location(self.lab).written)
    }

    /// Returns the part's implemented task, if there is exactly one.
    fn only_written(&self) -> Option<&'a Task> {
        let own = self.tasks.iter().filter(|task| task.part == self.part.id);
        let written: Vec<&Task> = own.filter(|task| task.location(self.lab).written).collect();
        match written[..] {
            [only] => Some(only),
            _ => None,
        }
    }
}
