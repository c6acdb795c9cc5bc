//! Checks the solution regions of a lab: they must be well formed, appear only in student files, and belong
//! to existing parts. Tasks that `lab.toml` refers to must exist.

use super::{Checked, Linter};
use crate::teach::starter::regions::{self, Region, SyntaxError};
use crate::teach::starter::strays::{self, Marker, Untracked};
use crate::teach::starter::whole_file;
use crate::tree;
use anyhow::Result;
use course_run::lab::{Lab, Part, Test};
use simnet::nearest;
use std::collections::BTreeSet;

/// Checks the solution regions (the marked code that students must write) in every source file of `lab`.
pub fn check(linter: &mut Linter, lab: &Lab) -> Result<()> {
    let sheet = lab.manifest_file();
    let mut tasks = BTreeSet::new();
    let whole_files = whole_file::files(lab);
    let ignored = Untracked::ignored(linter.workspace);
    let mut files = tree::read_dir(&linter.workspace.root, &lab.folder.name)?;
    files.retain(|path, _| !ignored.contains(path) || lab.student_paths().any(|own| own == *path));
    for (path, text) in tree::task_sources(&files, lab) {
        let mut file = linter.file(path);
        let relative_path = &path[lab.folder.name.len() + 1..];
        let is_listed_in = |files: &[String]| files.iter().any(|file| file == relative_path);
        let regions = match regions::read(text) {
            Ok(regions) => regions,
            Err(syntax_errors) => {
                for SyntaxError { line, found, expected } in syntax_errors {
                    file.at_line(
                        line,
                        &found,
                        &expected,
                        "correct it (see docs/teaching/authoring.md, \"Regions\")",
                    );
                }
                continue;
            }
        };

        // A practical may have files that students generate.
        let is_in_practical = lab.is_in_practical(relative_path);
        if is_listed_in(&lab.sheet.student_files) && regions.is_empty() && !is_in_practical {
            let expected = "at least one `// solution: begin — Part …` … `// solution: end`";
            let next = format!(
                "mark the code that students write, or remove the file from student_files in {sheet}"
            );
            file.at_line(1, "a student file without a region", expected, &next);
        }
        if regions::is_omitted(text) && !whole_files.contains_key(relative_path) {
            let expected = "a submodule of a file that starts with `// solution: file — Part …`";
            file.at_line(1, "an omitted file outside any whole-file task", expected, "move the file");
        }
        for region in regions.iter().filter(|region| region.is_whole_file()) {
            check_stub(&mut file, lab, relative_path, region);
        }

        for Region { begin, part, task, .. } in regions {
            if !is_listed_in(&lab.sheet.student_files) {
                let found = "a region in a file that a student may not change";
                let key = if is_in_practical { "`files` of [practical]" } else { "student_files" };
                let next = format!("add \"{relative_path}\" to {key} in {sheet}, or remove the markers");
                file.at_line(begin, found, &format!("regions in {key} only"), &next);
            } else if !lab.sheet.parts.iter().any(|listed| listed.id == part && is_listed_in(&listed.files)) {
                let (expected, next) = if lab.is_primer() {
                    ("a chapter in primer.toml with this `file`", "correct the chapter's ID, or its `file`")
                } else {
                    (
                        "a part in lab.toml that lists this file in its `files`",
                        "correct the part's letter, or its `files`",
                    )
                };
                file.at_line(begin, &format!("\"{task}\""), expected, next);
            }
            tasks.insert(task);
        }
    }

    check_task_references(&mut linter.file(sheet), lab, &tasks);
    check_stray_markers(linter, lab, &ignored)
}

/// Reports each marker that would reach students, unless its line already has a finding.
fn check_stray_markers(linter: &mut Linter, lab: &Lab, ignored: &Untracked) -> Result<()> {
    for Marker { path, line } in strays::markers(linter.workspace, lab, ignored)? {
        if !linter.findings.iter().any(|finding| finding.file == path && finding.line == line) {
            let found = "a solution marker in a file that students would get as it is";
            linter.file(path).at_line(line, found, "markers in student files only", strays::REMEDY);
        }
    }
    Ok(())
}

/// Checks that the whole-file task `region` has a stub that contains its `todo!`.
fn check_stub(file: &mut Checked, lab: &Lab, relative_path: &str, region: &Region) {
    let todo = regions::todo_call(region);
    if !whole_file::stub(lab, relative_path).is_ok_and(|stub| stub.contains(&todo)) {
        let stub = lab.file(&format!("{}/{relative_path}", whole_file::STUB_DIR));
        let found = "a whole-file task without a valid stub";
        let expected = format!("`{todo}` in {stub}");
        file.at_line(
            1,
            found,
            &expected,
            "write the stub (see docs/teaching/authoring.md, \"Whole-file tasks\")",
        );
    }
}

/// Checks the task titles in `lab.toml` against `tasks`, the titles of the lab's regions.
fn check_task_references(sheet: &mut Checked, lab: &Lab, tasks: &BTreeSet<String>) {
    let next = "correct or remove the line";
    for task in lab.sheet.until.keys().filter(|task| !tasks.contains(*task)) {
        sheet.at_line(
            1,
            &format!("\"{task}\" in [until]"),
            "a task title, exactly as in the region's begin marker",
            next,
        );
    }

    for (former, current) in &lab.sheet.former_titles {
        if tasks.contains(former) {
            let found = format!("\"{former}\" in [former_titles], although a region still has that title");
            let next = format!("rename the region to \"{current}\", or remove the line");
            sheet.at(former, &found, "a title that no region has", &next);
        } else if !tasks.contains(current) {
            let suggestion = nearest::hint(current, tasks.iter().map(String::as_str));
            let found = format!("\"{current}\" as a current title in [former_titles]{suggestion}");
            sheet.at(former, &found, "a task title, exactly as in the region's begin marker", next);
        }
    }

    for (part, Test { name, task, .. }) in lab.tests() {
        if let Some(task) = task
            && !is_task_up_to(part, task, tasks)
        {
            let suggestion = nearest::hint(task, tasks.iter().map(String::as_str));
            let expected =
                "a task of the test's part or an earlier part, exactly as in the region's begin marker";
            sheet.at(name, &format!("task = \"{task}\" on {name}{suggestion}"), expected, next);
        }
    }
}

/// Whether `task` exists and belongs to `part` or an earlier part.
fn is_task_up_to(part: &Part, task: &str, tasks: &BTreeSet<String>) -> bool {
    tasks.contains(task) && regions::part_of_task(task).is_some_and(|id| id <= part.id)
}
