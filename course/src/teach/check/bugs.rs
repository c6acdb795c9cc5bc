//! Checks the wrong solutions: their headers are valid, their tests exist, their diffs apply, and each task of a student has one.

use super::Linter;
use crate::lab::Lab;
use crate::tasks::Task;
use crate::teach::bug::{self, Bug};
use crate::teach::lists;
use crate::teach::regions::Fault;
use crate::{show, table};
use anyhow::Result;
use simnet::nearest;
use std::collections::{BTreeMap, BTreeSet};

/// Lists the wrong solutions whose headers name tests of later parts only, and no reason. A student would finish the part with such a mistake, and
/// look for it in the next.
pub fn caught_late(labs: &[Lab]) -> String {
    let of = |lab: &Lab| {
        let tasks = lists::tasks(lab);
        let is_late = |bug: &Bug| {
            let changed = lists::tasks_of(lab, bug);
            let made = tasks.iter().filter(|task| changed.contains(&task.task)).map(|task| &task.part).max();
            let named = lab.tests().filter(|(_, test)| bug.caught_by.contains(&test.name));
            bug.later.is_none() && made.is_some() && named.map(|(part, _)| &part.id).min() > made
        };
        let late: Vec<String> =
            bug::all(&lab.folder.path).ok()?.into_iter().filter(is_late).map(|bug| bug.id).collect();
        let text = format!(
            "{}: caught only in a later part: {}; next: name a test of the task's own part in `Caught-by:`, or the reason in `Later:`",
            lab.folder.name,
            late.join(", ")
        );
        (!late.is_empty()).then(|| show::wrap(&text, 2, table::width()))
    };
    labs.iter().filter_map(of).collect()
}

/// Each task has a wrong solution: without one, nothing shows that a test would notice a mistake in it.
fn check_tasks(linter: &mut Linter, lab: &Lab) {
    // A header that cannot be read is a finding of its own.
    let Ok(bugs) = bug::all(&lab.folder.path) else { return };
    let changed: BTreeSet<String> = bugs.iter().flat_map(|bug| lists::tasks_of(lab, bug)).collect();
    let expected =
        format!("a patch in {} with a mistake in it, and a test that fails then", lab.file("bugs"));
    for Task { task, file, .. } in lists::tasks(lab).into_iter().filter(|task| !changed.contains(&task.task))
    {
        let mut file = linter.file(lab.file(&file));
        let line = file.line(|line| line.ends_with(&format!("begin — {task}")));
        let read = format!("the task \"{task}\", which no wrong solution changes");
        file.at_line(line, &read, &expected, "write both (course/TEACHING.md, \"Wrong solutions\")");
    }
}

/// How many wrong solutions these labs have.
pub fn count(labs: &[Lab]) -> Result<usize> {
    labs.iter().map(|lab| Ok(bug::paths(&lab.folder.path)?.len())).sum()
}

/// Checks the wrong solutions of a lab.
pub fn check(linter: &mut Linter, lab: &Lab) -> Result<()> {
    let workspace = linter.workspace;
    // A course asks for this rule by the list `untested`, which names the labs that are exempt.
    let exempt: Option<Vec<String>> =
        workspace.says("course-check", "untested").and_then(|labs| labs.try_into().ok());
    if exempt.is_some_and(|labs| !labs.contains(&lab.folder.name)) {
        check_tasks(linter, lab);
    }
    let mut seen: BTreeMap<String, String> = BTreeMap::new();
    for path in bug::paths(&lab.folder.path)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let mut file = linter.file(lab.file(&format!("bugs/{name}")));
        let bug = match Bug::parse(&file.text, &path) {
            Ok(bug) => bug,
            Err(Fault { line, read, expected }) => {
                file.at_line(line, &read, &expected, "correct it (course/TEACHING.md, \"Wrong solutions\")");
                continue;
            }
        };
        let [id, caught_by, diff] =
            ["Bug:", "Caught-by:", "diff --git"].map(|key| file.line(|line| line.starts_with(key)));
        if let Some(other) = seen.insert(bug.id.clone(), file.name.clone()) {
            let read = format!("`Bug: {}`, as {other} has it", bug.id);
            file.at_line(id, &read, "a short name of its own", "choose another");
        }
        let package = bug.inner_package().filter(|package| package.starts_with(&lab.file("")));
        let (tests, expected) = match package {
            Some(package) => (
                super::graded::names_in(&workspace.root.join(package))?,
                format!("a test in {package}/tests"),
            ),
            None => {
                (lab.graded().map(|test| test.name.clone()).collect(), "a graded test of the lab".to_owned())
            }
        };
        for test in bug.caught_by.iter().filter(|test| !tests.contains(test)) {
            let near = nearest::hint(test, tests.iter().map(String::as_str));
            file.at_line(caught_by, &format!("`{test}`{near}"), &expected, "correct the name");
        }
        let inside = format!("{}/src/", package.unwrap_or(&lab.folder.name));
        for changed in bug.files.iter().filter(|changed| !changed.starts_with(&inside)) {
            let expected = "changes below src/ of its lab only: a wrong solution is a solution";
            let next = "make the patch anew: git diff > the patch, with the header before it";
            file.at_line(diff, &format!("a change of {changed}"), expected, next);
        }
        if let Err(error) = bug.apply(&workspace.root, true) {
            let next = "make the change by hand, then: git diff > the patch, with the header before it";
            file.at_line(diff, &format!("{error:#}"), "a diff that applies to the present solution", next);
        }
    }
    Ok(())
}
