//! Writes the files of a whole class from its gradebook.
//!
//! ```text
//! RESULTS/table.txt        the summary table that `grade` prints
//! RESULTS/class.html       what the class got wrong, and the distribution of points
//! RESULTS/grades.csv       one row per student
//! RESULTS/canvas.csv       for import into Canvas, if the roster is from there
//! RESULTS/moodle.csv       for import into Moodle, if the roster is from there
//! RESULTS/*-reports.zip    the students' reports, for upload to Canvas or Moodle
//! RESULTS/blank-sheet.csv  a sheet of manual points to start from, which is written only once
//! RESULTS/tests.csv        one row per student and test
//! RESULTS/results.json     all scores and test output
//! RESULTS/junit.xml        for tools that display JUnit reports
//! RESULTS/exported.json    the scores that have been in canvas.csv or moodle.csv
//! ```

pub(crate) mod csv;
pub(crate) mod page;
pub(crate) mod platforms;
pub(crate) mod table;

use crate::teach::grade::gradebook::importable::Export;
use crate::teach::grade::gradebook::{Gradebook, history};
use crate::teach::grade::platform::account::Platform;
use crate::teach::grade::results::{
    self, CLASS_PAGE, directory_name, junit, pretty_json, remove, remove_reports, report, reports_archive,
    student, student_dir,
};
use crate::teach::grade::scores::score::SubmissionScore;
use anyhow::Result;
use course_run::show;
use course_run::workspace::files;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;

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

    // The archives and the page are written when a run ends. One that is interrupted must not leave those of earlier scores.
    reports_archive::remove(out)?;
    remove(&out.join(CLASS_PAGE))?;
    // The history comes first, so that it has every score that can be imported.
    let export = book.export(rows);
    let history = book.history_with(export.as_ref());
    if !history.is_empty() {
        results::json(&out.join(history::FILE), &history)?;
    }
    files::write(&out.join("table.txt"), table::text(lab, all))?;
    files::write(&out.join("grades.csv"), csv::grades(lab, all, export.is_none()))?;
    write_export(out, book, export)?;
    files::write(&out.join("tests.csv"), csv::tests(&graded))?;
    files::write(&out.join("results.json"), pretty_json(&results)?)?;
    files::write(&out.join("junit.xml"), junit::text(&graded))
}

/// Writes the file for the platform of `export`, and removes any other, because it would be stale.
fn write_export(out: &Path, book: &Gradebook, export: Option<Export<'_>>) -> Result<()> {
    let canvas = out.join(Export::CANVAS_FILE);
    let moodle = out.join(Export::MOODLE_FILE);
    match export {
        Some(export) if export.platform == Platform::Canvas => {
            files::write(&canvas, platforms::canvas(&export))?;
            remove(&moodle)
        }
        Some(export) => {
            files::write(&moodle, platforms::moodle(book, export))?;
            remove(&canvas)
        }
        None => {
            remove(&canvas)?;
            remove(&moodle)
        }
    }
}

/// Writes the blank sheet of manual points to `out`, unless it exists, because the instructor may have filled it in.
pub fn blank_sheet(out: &Path, rows: &[SubmissionScore]) -> Result<()> {
    let path = out.join("blank-sheet.csv");
    if path.exists() { Ok(()) } else { files::write(&path, csv::blank_sheet(rows)) }
}

fn graded_row(row: &SubmissionScore) -> Value {
    let mut value = json!(row);
    if let Some(reason) = row.left_out {
        value["not_exported"] = json!(reason);
    }
    value["total"] = json!(row.total());
    value["total_possible"] = json!(row.total_possible());
    value
}

fn not_graded_row(row: &SubmissionScore) -> Value {
    json!({
        "student": row.student,
        "account": row.account,
        "reason": row.not_graded,
        "datetime": row.datetime,
        "manual": row.manual,
    })
}

/// Rewrites the students' reports with their manual points, and removes those whose score does not count.
///
/// A member of a group and a student who submitted nothing have no upload of their own. They get a report only if the
/// instructor has entered something for them.
pub fn reports(out: &Path, book: &Gradebook, rows: &[SubmissionScore]) -> Result<()> {
    for student in book.uploads_without_report() {
        remove_reports(&student_dir(out, student))?;
    }

    let by_upload = BTreeMap::from_iter(show::grouped(rows.iter().map(|row| (row.upload_name(), row))));
    for score in book.current_scores() {
        // The result did not count, but the change has been undone.
        let dir = student_dir(out, &score.student);
        if dir.join("marks.json").exists() && !dir.join("index.html").exists() {
            student(&dir, book.selection, score)?;
        }

        // The report of a group has the manual points only if they are those of every member.
        let Some(members) = by_upload.get(score.student.as_str()) else { continue };
        let is_common = members.iter().all(|member| member.manual == members[0].manual);
        let manual = if is_common { members[0].manual.clone() } else { None };
        report(&dir, book.selection, &SubmissionScore { manual, ..score.clone() })?;
    }

    for row in rows.iter().filter(|row| row.not_graded.is_none() && book.score_of(&row.student).is_none()) {
        let dir = student_dir(out, &directory_name(&row.student));
        let had_report = dir.join("index.html").exists() && !dir.join("marks.json").exists();
        if had_report || row.manual.as_ref().is_some_and(|manual| !manual.is_empty()) {
            report(&dir, book.selection, row)?;
        }
    }
    Ok(())
}
