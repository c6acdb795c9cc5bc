//! Checks that the source files which students do not edit say so.

use super::Linter;
use crate::teach::starter::regions;
use crate::tree;
use anyhow::Result;
use course_run::lab::Lab;

/// The sentence that marks a provided file.
const MARK: &str = "Provided code.";

/// Checks the sources of a lab and of its practical. A lab with a one-page handout need not mark its files.
pub fn check(linter: &mut Linter, lab: &Lab) -> Result<()> {
    if lab.pages().len() == 1 {
        return Ok(());
    }

    let lab = lab.with_practical();
    let mut directories = vec!["src".to_owned()];
    directories.extend(lab.sheet.practical.iter().map(|practical| format!("{}/src", practical.package)));
    for directory in directories.iter().filter(|directory| lab.folder.path.join(directory).is_dir()) {
        for (path, text) in tree::sources(&tree::read_dir(&lab.folder.path, directory)?) {
            let is_generated = text.lines().next().is_some_and(|line| line.contains("@generated"));
            if lab.sheet.student_files.contains(path) || regions::is_omitted(text) || is_generated {
                continue;
            }
            if !opening_comment(text).contains(MARK) {
                linter.file(lab.file(path)).at_line(
                    1,
                    "a provided file that does not say so",
                    &format!("`{MARK}` in the opening `//!` comment"),
                    "add the sentence, or list the file in `student_files` of lab.toml",
                );
            }
        }
    }
    Ok(())
}

/// Returns the `//!` comment at the start of a source file, joined into one line.
fn opening_comment(text: &str) -> String {
    let lines: Vec<&str> = text.lines().map_while(|line| line.strip_prefix("//!")).map(str::trim).collect();
    lines.join(" ")
}
