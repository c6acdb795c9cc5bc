//! Checks the wrong solutions: their headers are valid, their tests exist, their diffs apply, and each task of a student has one.

use crate::finding::Finding;
use crate::lab::Lab;
use crate::tasks::Task;
use crate::teach::bug::{self, Bug};
use crate::teach::lists;
use crate::workspace::Workspace;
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
fn check_tasks(lab: &Lab, findings: &mut Vec<Finding>) {
    // A header that cannot be read is a finding of its own.
    let Ok(bugs) = bug::all(&lab.folder.path) else { return };
    let changed: BTreeSet<String> = bugs.iter().flat_map(|bug| lists::tasks_of(lab, bug)).collect();
    let name = &lab.folder.name;
    for Task { task, file, .. } in lists::tasks(lab).into_iter().filter(|task| !changed.contains(&task.task))
    {
        let text = super::text(&lab.folder.path.join(&file)).unwrap_or_default();
        let line = text.lines().position(|line| line.ends_with(&format!("begin — {task}")));
        findings.push(Finding::new(
            format!("{name}/{file}"),
            line.map_or(1, |at| at + 1),
            format!("the task \"{task}\", which no wrong solution changes"),
            format!("a patch in {name}/bugs with a mistake in it, and a test that fails then"),
            "write both (course/TEACHING.md, \"Wrong solutions\")",
        ));
    }
}

/// How many wrong solutions these labs have.
pub fn count(labs: &[Lab]) -> Result<usize> {
    labs.iter().map(|lab| Ok(bug::paths(&lab.folder.path)?.len())).sum()
}

/// Checks the wrong solutions of a lab.
pub fn check(workspace: &Workspace, lab: &Lab, findings: &mut Vec<Finding>) -> Result<()> {
    if workspace.needs_wrong_solutions(&lab.folder.name) {
        check_tasks(lab, findings);
    }
    let mut seen: BTreeMap<String, String> = BTreeMap::new();
    for path in bug::paths(&lab.folder.path)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let file = format!("{}/bugs/{name}", lab.folder.name);
        let Some(text) = super::text(&path) else { continue };
        let bug = match Bug::parse(&text, &path) {
            Ok(bug) => bug,
            Err(fault) => {
                let (read, expected) =
                    fault.what.split_once(", expected ").unwrap_or((&fault.what, "a header"));
                findings.push(Finding::new(
                    &file,
                    fault.line,
                    read.trim_start_matches("read "),
                    expected,
                    "correct it (course/TEACHING.md, \"Wrong solutions\")",
                ));
                continue;
            }
        };
        let line = |key: &str| text.lines().position(|line| line.starts_with(key)).map_or(1, |at| at + 1);
        let mut find = |key: &str, read: String, expected: &str, next: &str| {
            findings.push(Finding::new(&file, line(key), read, expected, next));
        };
        if let Some(other) = seen.insert(bug.id.clone(), file.clone()) {
            find(
                "Bug:",
                format!("`Bug: {}`, as {other} has it", bug.id),
                "a short name of its own",
                "choose another",
            );
        }
        let package =
            bug.inner_package().filter(|package| package.starts_with(&format!("{}/", lab.folder.name)));
        let (tests, expected) = match package {
            Some(package) => {
                (super::graded::names_in(&workspace.root.join(package)), format!("a test in {package}/tests"))
            }
            None => (
                lab.tests().map(|(_, test)| test.name.clone()).collect(),
                "a graded test of the lab".to_owned(),
            ),
        };
        let names = || tests.iter().map(String::as_str);
        for test in &bug.caught_by {
            if !names().any(|name| name == test) {
                find(
                    "Caught-by:",
                    format!("`{test}`{}", nearest::hint(test, names())),
                    &expected,
                    "correct the name",
                );
            }
        }
        let inside = format!("{}/src/", package.unwrap_or(&lab.folder.name));
        for changed in bug.files.iter().filter(|changed| !changed.starts_with(&inside)) {
            find(
                "diff --git",
                format!("a change of {changed}"),
                "changes below src/ of its lab only: a wrong solution is a solution",
                "make the patch anew: git diff > the patch, with the header before it",
            );
        }
        if let Err(error) = bug.apply(&workspace.root, true) {
            find(
                "diff --git",
                format!("{error:#}"),
                "a diff that applies to the present solution",
                "make the change by hand, then: git diff > the patch, with the header before it",
            );
        }
    }
    Ok(())
}
