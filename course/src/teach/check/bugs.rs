//! Checks the wrong solutions (patches that plant a bug): each must have a valid header, name existing tests
//! and still apply, and every task must have one. Also checks the correct variants and the equivalent mutants.

use super::fix::RepairedPatch;
use super::{Checked, Linter, test_names};
use crate::teach::bugs::bug::{self, Bug};
use crate::teach::bugs::variant::{self, Variant};
use crate::teach::bugs::{patch, repair};
use crate::teach::mutants::{self, equivalent};
use crate::teach::starter::regions::SyntaxError;
use crate::teach::starter::{hint_data, whole_file};
use crate::tree;
use crate::workspace::tasks::Task;
use anyhow::Result;
use course_run::lab::{Lab, Practical};
use course_run::show;
use course_run::workspace::Workspace;
use simnet::lab::result::table;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The directories outside the labs whose patches the slow suites of CI apply to the whole workspace.
const OTHER_PATCHES: [&str; 2] = ["simnet/mutants", "solutions/designs/patches"];

/// A patch of a slow suite whose paths are relative to its own directory.
const CAPSTONE_PATCH: &str = "solutions/capstone/mistakes.patch";

/// The remedy for a patch that `--fix` cannot repair.
const BY_HAND: &str = "make the change by hand, regenerate the diff with `git diff`, and keep the header";

/// Lists the wrong solutions that only tests of later parts catch, unless a `Later:` line explains why.
///
/// A student with such a bug would pass its part, and then look for the bug in the wrong place.
pub fn caught_late(labs: &[Lab]) -> String {
    let mut report = String::new();
    for lab in labs {
        let tasks = hint_data::tasks(lab);
        let Ok(bugs) = bug::all(&lab.folder.path) else { continue };
        let whole_files = whole_file::files(&lab.with_practical());
        let mut late = Vec::new();
        for bug in bugs {
            if is_caught_late(lab, &tasks, &bug, &hint_data::tasks_of(lab, &bug, &whole_files)) {
                late.push(bug.id);
            }
        }
        if late.is_empty() {
            continue;
        }

        let text = format!(
            "{}: caught only in a later part: {}; next: name a test of the task's own part in `Caught-by:`, or give the reason in `Later:`",
            lab.folder.name,
            late.join(", ")
        );
        report.push_str(&show::wrap(&text, 2, table::width()));
    }
    report
}

/// Returns whether `bug` has no `Later:` line, although all its tests are in later parts than the tasks that it
/// changes, which have the titles `changed_titles`.
fn is_caught_late(lab: &Lab, tasks: &[Task], bug: &Bug, changed_titles: &[String]) -> bool {
    let changed_tasks = tasks.iter().filter(|task| changed_titles.contains(&task.task));
    let Some(last_task_part) = changed_tasks.map(|task| &task.part).max() else { return false };

    let named_tests = lab.tests().filter(|(_, test)| bug.caught_by.contains(&test.name));
    let Some(first_test_part) = named_tests.map(|(part, _)| &part.id).min() else { return false };

    bug.later.is_none() && first_test_part > last_task_part
}

/// Checks that at least one wrong solution plants a bug in each task, which shows that the tests would notice
/// a mistake there.
fn check_tasks(linter: &mut Linter, lab: &Lab) {
    // An invalid header is reported separately.
    let Ok(bugs) = bug::all(&lab.folder.path) else { return };
    let whole_files = whole_file::files(&lab.with_practical());
    let changed: BTreeSet<String> =
        bugs.iter().flat_map(|bug| hint_data::tasks_of(lab, bug, &whole_files)).collect();
    let expected = format!(
        "a patch in {} that introduces a bug into it, and a test that catches the bug",
        lab.file("bugs")
    );
    for Task { task, file, .. } in
        hint_data::tasks(lab).into_iter().filter(|task| !changed.contains(&task.task))
    {
        let mut file = linter.file(lab.file(&file));
        let line = file.line(|line| line.ends_with(&format!(" — {task}")));
        let found = format!("the task \"{task}\", which no wrong solution changes");
        file.at_line(
            line,
            &found,
            &expected,
            "add a wrong solution (see docs/teaching/authoring.md, \"Wrong solutions\")",
        );
    }
}

/// Returns the total number of wrong solutions in `labs`.
pub fn count(labs: &[Lab]) -> Result<usize> {
    labs.iter().map(|lab| Ok(bug::paths(&lab.folder.path)?.len())).sum()
}

/// Checks the header and the diff of each wrong solution and variant of `lab`, and its equivalent mutants.
pub fn check(linter: &mut Linter, lab: &Lab) -> Result<()> {
    // Requiring a wrong solution per task is opt-in: a course enables it by setting `untested` to the list of
    // exempt labs.
    let exempt: Option<Vec<String>> =
        linter.workspace.metadata("course-check", "untested").and_then(|labs| labs.try_into().ok());
    if exempt.is_some_and(|labs| !labs.contains(&lab.folder.name)) {
        check_tasks(linter, lab);
    }

    check_patches(linter, lab)?;
    check_model_checker_lines(linter, lab);
    check_equivalent_mutants(linter, lab);
    Ok(())
}

/// Checks each wrong solution and variant of `lab` by itself.
pub fn check_patches(linter: &mut Linter, lab: &Lab) -> Result<()> {
    let workspace = linter.workspace;
    let mut seen: BTreeMap<String, String> = BTreeMap::new();
    for path in bug::paths(&lab.folder.path)? {
        let mut file = linter.file(bug::in_workspace(lab, &path));
        let Some(bug) = parsed(Bug::parse(&file.text, &path), &mut file) else { continue };
        check_id(&mut file, "Bug", &bug.id, &mut seen);
        check_bug(&mut file, lab, &bug);
        if check_applies(&mut file, &path, workspace) {
            linter.repaired.push(RepairedPatch { lab: lab.short(), id: bug.id });
        }
    }

    for path in tree::listed(&lab.folder.path.join(variant::DIR), "patch")? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let mut file = linter.file(lab.file(&format!("{}/{name}", variant::DIR)));
        let Some(variant) = parsed(Variant::parse(&file.text, &path), &mut file) else { continue };
        check_id(&mut file, "Variant", &variant.id, &mut seen);
        check_variant(&mut file, lab, &variant);
        if check_applies(&mut file, &path, workspace) {
            linter.repaired.push(RepairedPatch { lab: lab.short(), id: variant.id });
        }
    }
    Ok(())
}

/// Checks that the patches in [`OTHER_PATCHES`] and the [`CAPSTONE_PATCH`] apply.
pub fn check_other_patches(linter: &mut Linter) -> Result<()> {
    let workspace = linter.workspace;
    for dir in OTHER_PATCHES {
        for path in tree::listed(&workspace.root.join(dir), "patch")? {
            let name = format!("{dir}/{}", path.file_name().unwrap_or_default().display());
            let mut file = linter.file(name);
            if !patch::changed_files(&file.text).is_empty() {
                check_applies(&mut file, &path, workspace);
            }
        }
    }

    let path = workspace.root.join(CAPSTONE_PATCH);
    if path.is_file()
        && let Some(package) = path.parent()
        && let Err(error) = patch::apply(&path, package, true)
    {
        linter.file(CAPSTONE_PATCH).at_line(
            1,
            &format!("{error:#}"),
            "a diff that applies to its package",
            BY_HAND,
        );
    }
    Ok(())
}

/// Checks that either all wrong solutions of `lab` or none have a line `Check:`, because `bugs --check` needs it in each.
fn check_model_checker_lines(linter: &mut Linter, lab: &Lab) {
    // An invalid header is reported separately.
    let Ok(bugs) = bug::all(&lab.folder.path) else { return };
    if bugs.iter().all(|bug| bug.check.is_none()) {
        return;
    }
    let expected = format!(
        "the arguments with which `{} check` finds the bug, or `no, ` and the reason why it cannot, as in the lab's other patches",
        lab.sheet.topic
    );
    for bug in bugs.iter().filter(|bug| bug.check.is_none()) {
        let next = format!("add the line; then: cargo course bugs {} --check --only {}", lab.short(), bug.id);
        linter.file(bug::in_workspace(lab, &bug.path)).at_line(
            1,
            "a header without `Check:`",
            &expected,
            &next,
        );
    }
}

/// Checks that a wrong solution names existing tests, and changes only the sources of its package.
fn check_bug(file: &mut Checked, lab: &Lab, bug: &Bug) {
    let practical = lab.only_practical().filter(|_| bug.is_in_practical(lab));
    let (tested, expected) = match &practical {
        Some(practical) => (practical, "a test of the practical"),
        None => (lab, "a graded test of the lab"),
    };
    let tests: Vec<&str> = tested.graded().map(|test| test.name.as_str()).collect();
    let caught_by = file.line(|line| line.starts_with("Caught-by:"));
    for test in bug.caught_by.iter().filter(|test| !tests.contains(&test.as_str())) {
        test_names::report_unknown(file, caught_by, test, &tests, expected);
    }

    let diff = file.line(|line| line.starts_with("diff --git"));
    let source_dir = match &lab.sheet.practical {
        Some(Practical { package, .. }) if practical.is_some() => lab.file(&format!("{package}/")),
        _ => lab.file("src/"),
    };
    for changed in bug.files.iter().filter(|changed| !changed.starts_with(&source_dir)) {
        let expected =
            "changes only under the lab's src/ directory, or only in the package of its [practical]";
        let next = "regenerate the diff with `git diff`, and keep the header";
        file.at_line(diff, &format!("a change to {changed}"), expected, next);
    }
}

/// Checks that a variant changes only the files of the reference solution.
fn check_variant(file: &mut Checked, lab: &Lab, variant: &Variant) {
    let diff = file.line(|line| line.starts_with("diff --git"));
    // A lab and its practical have separate tests, so a variant belongs to one of them.
    let practical = if variant.is_in_practical(lab) { lab.practical_package() } else { None };
    let package = practical.as_ref().unwrap_or(lab);
    let solution: Vec<String> =
        whole_file::solution_files(package).iter().map(|file| package.file(file)).collect();
    for changed in variant.files.iter().filter(|changed| !solution.contains(changed)) {
        let expected = "changes only to the files in `student_files`, or only to those of the practical";
        file.at_line(diff, &format!("a change to {changed}"), expected, "remove this change from the diff");
    }
}

/// Returns a parsed patch, or reports the error in its header.
fn parsed<T>(result: Result<T, SyntaxError>, file: &mut Checked) -> Option<T> {
    let next = "correct it (see docs/teaching/authoring.md, \"Wrong solutions\")";
    match result {
        Ok(patch) => Some(patch),
        Err(SyntaxError { line, found, expected }) => {
            file.at_line(line, &found, &expected, next);
            None
        }
    }
}

/// Checks that `id`, the value of `key`, is not in `seen`, which maps identifiers to their files.
fn check_id(file: &mut Checked, key: &str, id: &str, seen: &mut BTreeMap<String, String>) {
    if let Some(other) = seen.insert(id.to_owned(), file.name.clone()) {
        let line = file.line(|line| line.starts_with(key));
        let found = format!("`{key}: {id}`, which {other} also uses");
        file.at_line(line, &found, "a unique identifier", "choose another identifier");
    }
}

/// Checks that the patch at `path` applies. Returns whether it does not, and `--fix` can repair it.
fn check_applies(file: &mut Checked, path: &Path, workspace: &Workspace) -> bool {
    let Err(error) = patch::apply(path, &workspace.root, true) else { return false };
    let expected = "a diff that applies to the current reference solution";
    match repair::merged_diff(workspace, path, &file.text) {
        Ok(diff) => {
            let start = patch::start_of_diff(&file.text);
            file.correct(start..file.text.len(), &diff, &format!("{error:#}"), expected);
            file.is_utf8
        }
        Err(reason) => {
            let line = file.line(|line| line.starts_with("diff --git"));
            file.at_line(line, &format!("{error:#}\nit cannot be repaired: {reason:#}"), expected, BY_HAND);
            false
        }
    }
}

/// Checks that every mutant in `equivalent.toml` is still generated.
fn check_equivalent_mutants(linter: &mut Linter, lab: &Lab) {
    let mut file = linter.file(lab.file(equivalent::FILE));
    match mutants::unknown_equivalents(lab) {
        Ok(names) => {
            let next = format!("remove it, then: cargo course bugs {} --generated", lab.short());
            for name in names {
                let line = file.line(|line| line.contains(&name));
                file.at_line(
                    line,
                    &format!("\"{name}\""),
                    "a mutant of the current reference solution",
                    &next,
                );
            }
        }
        Err(error) => {
            let next = "correct it (see docs/teaching/authoring.md, \"Generated mutants\")";
            file.at_line(1, &format!("{error:#}"), "a list of mutants with reasons", next);
        }
    }
}
