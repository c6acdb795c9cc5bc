//! Writes the scores of a class in several formats.
//!
//! ```text
//! RESULTS/table.txt        the summary table that `grade` prints
//! RESULTS/grades.csv       one row per student
//! RESULTS/canvas.csv       for import into Canvas, if any student has a Canvas ID
//! RESULTS/moodle.csv       for import into Moodle, if any student has a Moodle ID
//! RESULTS/*-reports.zip    the students' reports, for upload to Canvas or Moodle
//! RESULTS/tests.csv        one row per student and test
//! RESULTS/results.json     all scores and test output
//! RESULTS/junit.xml        for tools that display JUnit reports
//! RESULTS/exported.json    the scores that have been in canvas.csv or moodle.csv
//! RESULTS/students/NAME/   index.html (the student's report), marks.json,
//!                          gradescope.json, classroom50.json, github-output.txt;
//!                          or only not-graded.json
//! ```

mod classroom50;
mod csv;
mod github;
mod gradescope;
mod junit;
mod page;
mod platforms;
pub mod reports_archive;
pub mod table;

use super::gradebook::{Gradebook, history};
use super::not_graded::{self, NotGraded};
use super::score::{SubmissionScore, TestScore};
use crate::learn::selection::Selection;
use anyhow::{Context, Result};
use serde::Serialize;
use serde_json::{Value, json};
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// The files with the scores of the whole class.
pub const CLASS_FILES: [&str; 7] =
    ["canvas.csv", "moodle.csv", "table.txt", "grades.csv", "tests.csv", "junit.xml", "results.json"];

/// The directory that has a subdirectory for each student.
pub const STUDENTS: &str = "students";

/// The files in the directory of a graded student.
const STUDENT_FILES: [&str; 5] =
    ["marks.json", "index.html", "gradescope.json", "classroom50.json", "github-output.txt"];

/// Writes the files that cover the whole class to `out`.
pub fn class(out: &Path, book: &Gradebook, rows: &[SubmissionScore]) -> Result<()> {
    let lab = &book.selection.lab;
    let all = &rows.iter().collect::<Vec<_>>();
    let (graded, not_graded): (Vec<_>, Vec<_>) = rows.iter().partition(|row| row.not_graded.is_none());
    let results = json!({
        "lab": lab.folder.name,
        "title": lab.sheet.title,
        "possible": lab.points(),
        "selection": book.selection.argument(),
        "assignment": book.assignment,
        "standard": book.standard,
        "students": graded.iter().copied().map(graded_row).collect::<Vec<_>>(),
        "not_graded": not_graded.iter().copied().map(not_graded_row).collect::<Vec<_>>(),
    });

    // The archives are written when a run ends. One that is interrupted must not leave those of earlier scores.
    reports_archive::remove(out)?;
    // The history comes first, so that it has every score that can be imported.
    let history = book.history_with(rows)?;
    json_or_remove(&out.join(history::FILE), &history, history.is_empty())?;
    write_atomically(&out.join("table.txt"), table::text(lab, all))?;
    write_atomically(&out.join("grades.csv"), csv::grades(lab, all))?;
    for (file, text) in
        [("canvas.csv", platforms::canvas(book, rows)?), ("moodle.csv", platforms::moodle(book, rows)?)]
    {
        if let Some(text) = text {
            write_atomically(&out.join(file), &text)?;
        }
    }
    write_atomically(&out.join("tests.csv"), csv::tests(&graded))?;
    write_atomically(&out.join("results.json"), pretty_json(&results)?)?;
    write_atomically(&out.join("junit.xml"), junit::text(&graded))
}

fn graded_row(row: &SubmissionScore) -> Value {
    let mut value = json!(row);
    value["total"] = json!(row.total());
    value["total_possible"] = json!(row.total_possible());
    value
}

fn not_graded_row(row: &SubmissionScore) -> Value {
    json!({ "student": row.student, "account": row.account, "reason": row.not_graded, "datetime": row.datetime })
}

/// Rewrites the students' reports with their manual points, and removes the outdated ones once the class has a newer
/// result.
///
/// A member of a group and a student who submitted nothing have no upload of their own. They get a report only if the
/// instructor has entered something for them.
pub fn reports(out: &Path, book: &Gradebook, rows: &[SubmissionScore]) -> Result<()> {
    for student in book.superseded_uploads() {
        for file in STUDENT_FILES.into_iter().filter(|file| *file != "marks.json") {
            remove(&student_dir(out, student).join(file))?;
        }
    }

    for score in book.current_scores() {
        // The result was outdated, but the change has been undone.
        let dir = student_dir(out, &score.student);
        if dir.join("marks.json").exists() && !dir.join("index.html").exists() {
            student(&dir, book.selection, score)?;
        }
    }

    for row in rows.iter().filter(|row| row.not_graded.is_none()) {
        if let Some(score) = book.score_of_upload(&row.student) {
            let score = SubmissionScore { manual: row.manual.clone(), ..score.clone() };
            report(&student_dir(out, &row.student), book.selection, &score)?;
            continue;
        }
        let dir = student_dir(out, &directory_name(&row.student));
        let had_report = dir.join("index.html").exists() && !dir.join("marks.json").exists();
        if had_report || row.manual.as_ref().is_some_and(|manual| !manual.is_empty()) {
            report(&dir, book.selection, row)?;
        }
    }
    Ok(())
}

/// Writes the files of one student that show manual points.
fn report(dir: &Path, selection: &Selection, score: &SubmissionScore) -> Result<()> {
    write_atomically(&dir.join("index.html"), page::text(selection, score))?;
    json(&dir.join("gradescope.json"), &gradescope::value(score))
}

/// Replaces a student's results, which are out of date, with the record of a failed attempt.
pub fn not_graded(dir: &Path, record: &NotGraded) -> Result<()> {
    for file in STUDENT_FILES {
        remove(&dir.join(file))?;
    }
    json(&dir.join(not_graded::FILE), record)
}

/// Returns the directory for a student's results. `name` is a single file name, so the path cannot escape
/// `out`.
pub fn student_dir(out: &Path, name: &str) -> PathBuf {
    out.join(STUDENTS).join(name)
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
    write_atomically(&dir.join("classroom50.json"), pretty_json(&classroom50::value(score))?)?;
    write_atomically(&dir.join("github-output.txt"), github::text(lab, score)?)?;
    json(&dir.join("marks.json"), score)?;
    remove(&dir.join(not_graded::FILE))
}

/// Writes `value` as JSON, atomically.
pub fn json(path: &Path, value: &impl Serialize) -> Result<()> {
    write_atomically(path, pretty_json(value)?)
}

/// Writes `value` as JSON or, if it `is_empty`, removes the file.
pub fn json_or_remove(path: &Path, value: &impl Serialize, is_empty: bool) -> Result<()> {
    if is_empty { remove(path) } else { json(path, value) }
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
    format!("This test checks: {}\n\n{}", test.proves, test.text)
}

fn pretty_json(value: &impl Serialize) -> Result<String> {
    Ok(serde_json::to_string_pretty(value)? + "\n")
}

/// Writes a file atomically, by renaming a temporary file.
fn write_atomically(path: &Path, contents: impl AsRef<[u8]>) -> Result<()> {
    let write = || {
        fs::create_dir_all(path.parent().unwrap_or(path))?;
        let temporary = path.with_extension("new");
        fs::write(&temporary, &contents)?;
        fs::rename(&temporary, path)
    };
    write().with_context(|| format!("cannot write {}", path.display()))
}
