//! Lists what an instructor should check before importing the scores.

use super::feedback::Feedback;
use super::importable::Export;
use super::{
    EARLIER_RELEASE, GROUP_HINT, Gradebook, NOT_ON_ROSTER, NOT_THE_GRADED_ONE, OUTDATED, UNSOLVED_IMPORTS,
    WAITING, is_from_platform,
};
use crate::teach::grade::platform::account::Platform;
use crate::teach::grade::scores::score::{HELD_BACK, SubmissionScore};
use crate::teach::grade::scores::standard::OTHER_VERSION;
use crate::teach::grade::submission::edition::OtherEdition;
use course_run::show;
use simnet::text::quoted;

impl Gradebook<'_> {
    /// Returns what the instructor should check before importing `rows`.
    pub fn warnings(&self, rows: &[SubmissionScore]) -> Vec<String> {
        let mut warnings = Vec::new();
        warnings.extend(about(rows.iter().filter(|row| row.has_note(NOT_ON_ROSTER)), NOT_ON_ROSTER));
        warnings.extend(about(
            rows.iter().filter(|row| row.has_note(GROUP_HINT)),
            &format!("not named after the student; {GROUP_HINT}"),
        ));
        warnings.extend(about(
            rows.iter().filter(|row| row.total() > Some(row.total_possible())),
            "the total exceeds the maximum",
        ));
        warnings.extend(naming(&self.manual.former_students(), "the saved manual points belong to no row"));
        for column in &self.manual.other_comments {
            warnings.push(format!(
                "the column `{column}` of the manual points is published as a comment, which the student can read; if it is private, call it `private {column}` and pass the sheets again"
            ));
        }
        for (reason, rows) in show::grouped(rows.iter().filter_map(|row| Some((row.left_out?, row)))) {
            warnings.extend(about(rows.into_iter(), &format!("not exported: {reason}")));
        }

        match self.export(rows) {
            Some(export) => warnings.extend(self.export_warnings(&export)),
            None if rows.iter().any(is_from_platform) => warnings.push(
                "there is no canvas.csv or moodle.csv; to get one, pass that platform's export to --roster"
                    .to_owned(),
            ),
            None => {}
        }
        for row in rows.iter().filter(|row| self.importable(row).is_none()) {
            if let (Some(earlier), Some(total)) = (self.earlier_totals.get(&row.student), row.total())
                && total < *earlier
            {
                warnings.push(format!(
                    "grades.csv lowers the total of {} from {earlier} to {total}",
                    row.student
                ));
            }
        }
        warnings
    }

    fn export_warnings(&self, export: &Export<'_>) -> Vec<String> {
        let file = export.file();
        let mut warnings = Vec::new();
        for score in &export.scores {
            let student = &score.row.student;
            if let Some(grade) = score.overwritten {
                warnings.push(format!(
                    "--overwrite replaces the grade {grade} of {student} with {}",
                    score.points
                ));
            } else if let Some(previous) = score.lowered_from {
                warnings.push(format!(
                    "{file} lowers the grade of {student} from {previous} to {}",
                    score.points
                ));
            }
        }
        if !export.scores.is_empty() && !self.knows_current_grades() {
            warnings.push(match export.platform {
                Platform::Moodle => format!(
                    "{file} replaces any grade that was entered in Moodle before the student's score last changed here; to keep those, pass a new grading worksheet to --roster"
                ),
                _ => format!(
                    "{file} replaces any grade that its students now have in Canvas; to keep those that you entered, pass a new grade export to --roster, with --assignment"
                ),
            });
        }
        warnings
    }
}

/// Returns the warnings about the reports that cannot be returned in full.
pub fn about_feedback(feedback: &Feedback) -> Vec<String> {
    let by_problem = show::grouped(feedback.problems.iter().copied());
    by_problem
        .into_iter()
        .filter_map(|(problem, rows)| about(rows.into_iter(), problem.explanation()))
        .collect()
}

/// Returns the errors about those of `rows` that have no valid score.
pub fn missing_scores(rows: &[SubmissionScore]) -> Vec<String> {
    let mut waiting = Vec::new();
    let mut failed = Vec::new();
    let mut outdated = Vec::new();
    let mut errors = Vec::new();
    for row in rows {
        match &row.not_graded {
            Some(reason) if reason.starts_with(OUTDATED) => {
                outdated.push(((reason, way_back(row, reason)), &*row.student))
            }
            Some(reason) if reason.starts_with(HELD_BACK) => errors.push(held_back_error(row, reason)),
            Some(reason) if reason == WAITING || reason == NOT_THE_GRADED_ONE => waiting.push(&*row.student),
            Some(_) => failed.push(&*row.student),
            None => {}
        }
    }

    if let Some(problem) = naming(&waiting, "not graded yet, and so not exported") {
        errors.push(format!("{problem}; next: run `grade` with the submissions"));
    }
    if let Some(problem) = naming(&failed, "not graded, and so not exported") {
        errors.push(format!(
            "{problem}; next: remove the cause in the remark, and run `grade` with the submissions"
        ));
    }
    for ((reason, way_back), students) in show::grouped(outdated.into_iter()) {
        errors.push(format!(
            "{reason}, and so not exported: {}; next: before you import, either run `grade` with the submissions, or {way_back}",
            students.join(", ")
        ));
    }
    errors
}

/// Says how the result in `row`, which is outdated for this `reason`, gets a grade without a regrade.
fn way_back(row: &SubmissionScore, reason: &str) -> String {
    if reason.contains(UNSOLVED_IMPORTS) {
        return "enter the grades of these students by hand".to_owned();
    }
    if !reason.contains(OTHER_VERSION) && !reason.contains(EARLIER_RELEASE) {
        return "pass the flags that graded them".to_owned();
    }
    let commit = match &row.commit {
        Some(commit) => format!(" (commit {})", commit.replace("-dirty", ", with uncommitted changes")),
        None => String::new(),
    };
    format!("return to the version of the course that graded them{commit} and repeat this command there")
}

/// Describes a problem that `rows` have. Returns `None` if there are no such rows.
pub(super) fn about<'a>(rows: impl Iterator<Item = &'a SubmissionScore>, problem: &str) -> Option<String> {
    naming(&rows.map(|row| &*row.student).collect::<Vec<_>>(), problem)
}

/// Describes a problem that `students` have. Returns `None` if there are no such students.
fn naming(students: &[&str], problem: &str) -> Option<String> {
    if students.is_empty() {
        return None;
    }
    Some(format!("{problem}: {}", students.join(", ")))
}

/// Returns the error about a `row` that is held back for this `reason`.
fn held_back_error(row: &SubmissionScore, reason: &str) -> String {
    let accept = format!(
        "to export {} of {} points, add --accept {} to this command",
        row.points,
        row.possible,
        quoted(&row.student)
    );
    let next = match row.other_edition() {
        None => format!("{accept}. {}", other_upload_advice(row)),
        Some(OtherEdition::Older) => {
            format!("send the student this sentence: {} Otherwise, {accept}", row.advice_for_student())
        }
        Some(OtherEdition::Newer) => format!("update this course, and grade again. Otherwise, {accept}"),
    };
    // The reason quotes the names of the student's files.
    format!("{} is {reason}; next: {next}", row.student).replace(char::is_control, " ")
}

/// Says how to grade another upload in place of the one that is held back in `row`.
fn other_upload_advice(row: &SubmissionScore) -> String {
    let held_against = row.upload_check.as_ref().and_then(|check| check.held_against.as_ref());
    match held_against {
        None => format!(
            "Otherwise put the archive that `cargo course submit {}` writes for the student into override/",
            row.submit_argument()
        ),
        Some(_) if row.is_override() => {
            "If the new upload counts instead, delete the override before you accept".to_owned()
        }
        Some(last_seen) if last_seen.graded.is_some() && last_seen.upload.is_some() => {
            "Otherwise put the later upload into override/".to_owned()
        }
        Some(_) => {
            "If another upload counts instead, put it into override/, and also pass --accept".to_owned()
        }
    }
}
