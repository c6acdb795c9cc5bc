//! Checks the files that a student writes: their regions are valid, in these files only, and of existing parts, and
//! the sheet's tests name tasks that exist.

use super::Linter;
use crate::lab::{Lab, Part, Test};
use crate::teach::regions::{self, Fault, Region};
use crate::teach::tree;
use anyhow::Result;
use simnet::nearest;
use std::collections::BTreeSet;

/// Checks the students' files of a lab.
pub fn check(linter: &mut Linter, lab: &Lab) -> Result<()> {
    let sheet = lab.file("lab.toml");
    let mut tasks = BTreeSet::new();
    for (path, text) in tree::sources(&tree::read_folder(&linter.workspace.root, &lab.folder.name)?) {
        let mut file = linter.file(path);
        let own = &path[lab.folder.name.len() + 1..];
        let is_among = |files: &[String]| files.iter().any(|file| file == own);
        let regions = match regions::read(text) {
            Ok(regions) => regions,
            Err(faults) => {
                for Fault { line, read, expected } in faults {
                    file.at_line(line, &read, &expected, "correct it (course/TEACHING.md, \"Regions\")");
                }
                continue;
            }
        };
        if is_among(&lab.sheet.student_files) && regions.is_empty() {
            let expected = "at least one `// solution: begin — Part …` … `// solution: end`";
            let next = format!("mark what the student writes, or take it out of student_files of {sheet}");
            file.at_line(1, "a file of the student's without a region", expected, &next);
        }
        for Region { begin, part, task, .. } in regions {
            if !is_among(&lab.sheet.student_files) {
                let read = "a region in a file that a student may not change";
                let next = format!("add \"{own}\" to student_files of {sheet}, or take the markers away");
                file.at_line(begin, read, "regions in student_files only", &next);
            } else if !lab.sheet.parts.iter().any(|one| one.id == part && is_among(&one.files)) {
                let expected = "a part of lab.toml that has this file among its `files`";
                file.at_line(
                    begin,
                    &format!("\"{task}\""),
                    expected,
                    "correct the letter, or the part's files",
                );
            }
            tasks.insert(task);
        }
    }
    let (mut sheet, next) = (linter.file(sheet), "correct it, or take the line out");
    for task in lab.sheet.until.keys().filter(|task| !tasks.contains(*task)) {
        sheet.at_line(
            1,
            &format!("\"{task}\" in [until]"),
            "the task of a region, as its begin has it",
            next,
        );
    }
    for (part, Test { name, task, .. }) in lab.tests() {
        if let Some(task) = task.as_ref().filter(|task| !is_of(part, task, &tasks)) {
            let near = nearest::hint(task, tasks.iter().map(String::as_str));
            let expected =
                "a task of the test's part or of an earlier one, as the begin of its region has it";
            sheet.at(name, &format!("task = \"{task}\" at {name}{near}"), expected, next);
        }
    }
    Ok(())
}

/// Whether a task exists, and is written by the end of this part.
fn is_of(part: &Part, task: &str, tasks: &BTreeSet<String>) -> bool {
    let letter = task.strip_prefix("Part ").and_then(|rest| rest.get(..1)).map(str::to_lowercase);
    tasks.contains(task) && letter.is_some_and(|letter| letter <= part.id)
}
