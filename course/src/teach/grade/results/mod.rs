//! Writes and reads each student's result and report, in the directory of results.
//!
//! ```text
//! RESULTS/students/NAME/   index.html (the student's report), marks.json,
//!                          gradescope.json, classroom50.json, github-output.txt;
//!                          not-graded.json, which takes precedence unless marks.json is newer
//! ```

mod classroom50;
mod github;
mod gradescope;
pub(crate) mod junit;
pub mod links;
pub(crate) mod page;
pub mod reports_archive;

use super::scores::not_graded::{self, NotGraded};
use super::scores::score::{SubmissionScore, TestScore};
use crate::workspace::selection::Selection;
use anyhow::{Context, Result};
use course_run::workspace::files;
use serde::Serialize;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The page about the class, which only the instructor gets.
pub const CLASS_PAGE: &str = "class.html";

/// The directory that has a subdirectory for each student.
pub const STUDENTS: &str = "students";

/// The directory in which the instructor puts the files that replace uploads.
pub const OVERRIDES: &str = "override";

/// The files in the directory of a graded student, besides `marks.json`.
const REPORT_FILES: [&str; 4] = ["index.html", "gradescope.json", "classroom50.json", "github-output.txt"];

/// Writes the files of one student that show manual points.
pub(crate) fn report(dir: &Path, selection: &Selection, score: &SubmissionScore) -> Result<()> {
    files::write(&dir.join("index.html"), page::text(selection, score))?;
    json(&dir.join("gradescope.json"), &gradescope::value(score))
}

/// Records that a student has no score. The files of an earlier result stay, but no longer count.
pub fn not_graded(dir: &Path, record: &NotGraded) -> Result<()> {
    let mut record = record.clone();
    // The earlier result may come from a machine whose clock is ahead, and must not pass for a newer one.
    if let Some(earlier) = files::read_json::<SubmissionScore>(&dir.join("marks.json")) {
        record.datetime = record.datetime.max(earlier.datetime);
    }
    json(&dir.join(not_graded::FILE), &record)
}

/// Removes a student's reports, because they show a score that no longer counts. `marks.json` stays, and they can
/// be written again from it.
pub fn remove_reports(dir: &Path) -> Result<()> {
    for file in REPORT_FILES {
        remove(&dir.join(file))?;
    }
    Ok(())
}

/// Returns the directory for a student's results. The path cannot escape `out`, whatever `name` a stored result has.
pub fn student_dir(out: &Path, name: &str) -> PathBuf {
    out.join(STUDENTS).join(single_component(name))
}

/// Returns `name` if it is a file's name, and otherwise one that is derived from it.
pub fn single_component(name: &str) -> String {
    match name {
        "" | "." | ".." => format!("_{name}"),
        _ => name.replace(std::path::is_separator, "_"),
    }
}

/// Turns a name from the roster, which may contain any character, into a single file name.
pub fn directory_name(student: &str) -> String {
    student.replace('/', "_").trim_start_matches('.').to_owned()
}

/// Writes one student's results. `marks.json` is written last, so that its presence shows that the other
/// files are complete.
pub fn student(dir: &Path, selection: &Selection, score: &SubmissionScore) -> Result<()> {
    let lab = &selection.lab;
    report(dir, selection, score)?;
    files::write(&dir.join("classroom50.json"), pretty_json(&classroom50::value(score))?)?;
    files::write(&dir.join("github-output.txt"), github::text(lab, score)?)?;
    json(&dir.join("marks.json"), score)?;
    remove(&dir.join(not_graded::FILE))
}

/// Writes `value` as JSON, atomically.
pub fn json(path: &Path, value: &impl Serialize) -> Result<()> {
    files::write(path, pretty_json(value)?)
}

/// Renames a file or a directory.
pub fn rename(from: &Path, to: &Path) -> Result<()> {
    fs::rename(from, to).with_context(|| format!("cannot move {} to {}", from.display(), to.display()))
}

/// Removes a file if it exists.
pub fn remove(path: &Path) -> Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("cannot remove {}", path.display())),
    }
}

/// Returns the text that a platform shows for a test: what it checks, followed by its output if it failed.
fn test_message(test: &TestScore) -> String {
    if test.passed() {
        return test.proves.clone();
    }
    format!("This test checks: {}\n\n{}", test.proves, test.text_for_student())
}

pub(crate) fn pretty_json(value: &impl Serialize) -> Result<String> {
    Ok(serde_json::to_string_pretty(value)? + "\n")
}
