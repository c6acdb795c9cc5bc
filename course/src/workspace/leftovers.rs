//! Finds the lines that silence the warnings of an unimplemented task, but remain after it was implemented.

use crate::workspace::tasks;
use course_run::lab::Lab;

/// The comment that ends each of those lines in a starter.
pub const NOTE: &str = "// Delete this line when you write the task.";

/// The first line of a starter's file in which code follows a `todo!`.
pub const ALLOW_UNREACHABLE: &str =
    "#![allow(unreachable_code)] // Delete this line when you have written all tasks in this file.\n";

/// Returns a warning for each such line that hides a task's unused variables.
pub fn warnings(lab: &Lab) -> Vec<String> {
    let tasks = tasks::listed(lab);
    let mut warnings = Vec::new();
    for file in &lab.sheet.student_files {
        let text = lab.read(file).unwrap_or_default();
        let path = lab.file(file);
        for (number, line) in (1..).zip(text.lines()) {
            if !line.ends_with(NOTE) || !line.trim_start().starts_with("let _") {
                continue;
            }
            let Some(task) = tasks::at(lab, &tasks, &path, number) else { continue };
            // The handout's placeholder for a later task still needs the line.
            let may_be_placeholder = lab.sheet.until.contains_key(&task.task);
            if task.location(lab).written && !may_be_placeholder {
                warnings.push(format!(
                    "warning: delete this line, because it hides the compiler's warnings about unused variables\n --> {path}:{number}\n"
                ));
            }
        }
    }
    warnings
}
