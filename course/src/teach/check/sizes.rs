//! Counts the lines of a lab's reference solution.

use crate::teach::starter::regions::{self, Region};
use crate::teach::starter::whole_file;
use course_run::lab::{Lab, Part};

/// Whether each file of the reference solution exists and has valid markers, so that its lines can be counted.
pub fn are_known(lab: &Lab) -> bool {
    let files = whole_file::solution_files(lab);
    files.iter().all(|file| lab.read(file).is_some_and(|text| regions::read(&text).is_ok()))
}

/// Counts the reference solution's lines of code in the tasks of `part`.
pub fn lines_of_part(lab: &Lab, part: &Part) -> usize {
    let whole_files = whole_file::files(lab);
    let mut lines = 0;
    for file in whole_file::solution_files(lab) {
        // Other checks report a missing file.
        let text = lab.read(&file).unwrap_or_default();
        lines += lines_in_file(&text, whole_files.get(&file), &part.id);
    }
    lines
}

/// Counts the lines of `text` that belong to a task of the part `part_id`, without comments and blank lines.
///
/// `whole_file` is the whole-file task that the file belongs to, if any. It has every line that is outside a subtask.
fn lines_in_file(text: &str, whole_file: Option<&Region>, part_id: &str) -> usize {
    // Other checks report malformed markers.
    let regions = regions::read(text).unwrap_or_default();
    let mut lines = 0;
    for (number, line) in (1_usize..).zip(text.lines()) {
        let code = line.trim();
        if code.is_empty() || code.starts_with("//") {
            continue;
        }

        let innermost = regions.iter().rfind(|region| (region.begin..region.end).contains(&number));
        if let Some(task) = innermost.or(whole_file)
            && task.part == part_id
        {
            lines += 1;
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file with a task of Part B. It has two lines of code in the task, and three outside it.
    const SOURCE: &str = "\
fn answer() -> u32 {
    let provided = 1;
    // solution: begin — Part B: add one
    // A comment.
    let sum = provided + 1;

    sum
    // solution: end
}
";

    #[test]
    fn only_code_in_tasks_counts() {
        assert_eq!(lines_in_file(SOURCE, None, "b"), 2);
        assert_eq!(lines_in_file(SOURCE, None, "a"), 0);
    }

    #[test]
    fn whole_file_task_includes_its_modules() {
        let root = format!("// solution: file — Part A: design it\n{SOURCE}");
        let module = "// solution: omit\nstruct Leader;\nstruct Follower;\n";
        let task = regions::read(&root).unwrap().remove(0);

        assert_eq!(lines_in_file(&root, Some(&task), "a"), 3);
        assert_eq!(lines_in_file(&root, Some(&task), "b"), 2);
        assert_eq!(lines_in_file(module, Some(&task), "a"), 2);
        assert_eq!(lines_in_file(module, Some(&task), "b"), 0);
    }
}
