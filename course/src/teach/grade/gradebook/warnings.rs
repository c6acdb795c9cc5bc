//! Lists what an instructor should check before importing the scores.

use super::feedback::Feedback;
use super::importable::LeftOut;
use super::{
    EARLIER_RELEASE, GROUP_HINT, Gradebook, NOT_ON_ROSTER, OUTDATED, UNSOLVED_IMPORTS, held_back, replaced,
};
use crate::teach::grade::platform::account::Platform;
use crate::teach::grade::scores::score::{
    FIRST_FORMAT_WITH_REPLACED, HELD_BACK, ManualScore, SubmissionScore,
};
use crate::teach::grade::scores::standard::OTHER_VERSION;
use anyhow::Result;
use course_run::show;

/// The maximum number of students that a warning names.
const MAX_EXAMPLES: usize = 5;

impl Gradebook<'_> {
    /// Returns what the instructor should check before importing `rows`.
    pub fn warnings(&self, rows: &[SubmissionScore]) -> Result<Vec<String>> {
        let uses_platform = rows
            .iter()
            .filter_map(|row| row.account.as_ref())
            .any(|account| account.platform != Platform::Other);
        let mut warnings = Vec::new();
        warnings.extend(about(
            rows.iter().filter(|row| uses_platform && !self.has_platform_id(row)),
            "left out of canvas.csv and moodle.csv, because the student's ID is unknown",
        ));
        warnings.extend(about(rows.iter().filter(|row| row.has_note(NOT_ON_ROSTER)), NOT_ON_ROSTER));
        warnings.extend(about(
            rows.iter().filter(|row| row.has_note(GROUP_HINT)),
            &format!("not named after the student; {GROUP_HINT}"),
        ));
        warnings.extend(about(
            rows.iter().filter(|row| lacks_manual_points(row)),
            "manual points are missing, and count as 0",
        ));
        warnings.extend(about(
            rows.iter().filter(|row| row.not_graded.is_none() && row.total() > row.total_possible()),
            "the total exceeds the maximum, which only a heading such as `design/20` raises",
        ));
        warnings.extend(about(
            rows.iter().filter(|row| self.had_other_limits(row)),
            "kept from a run with another --limit, --total or --memory, which no test exceeded",
        ));
        for column in &self.manual.other_comments {
            warnings.push(format!(
                "the column `{column}` of the manual points is published as a comment, which the student can read; if it is private, delete it and pass the file again"
            ));
        }
        warnings.extend(self.export_warnings(rows, Platform::Canvas, "canvas.csv")?);
        warnings.extend(self.export_warnings(rows, Platform::Moodle, "moodle.csv")?);
        for row in rows.iter().filter(|row| row.not_graded.is_none() && !self.has_platform_id(row)) {
            if let Some(earlier) = self.earlier_totals.get(&row.student)
                && row.total() < *earlier
            {
                warnings.push(format!(
                    "grades.csv lowers the total of {} from {earlier} to {}",
                    row.student,
                    row.total()
                ));
            }
        }
        warnings.extend(self.about_earlier_release());
        Ok(warnings)
    }

    /// Warns if an error will suggest returning to a release that deletes the results which are set aside.
    fn about_earlier_release(&self) -> Option<String> {
        let class = self.class_facts();
        let is_from_earlier_release = self.scores.values().any(|score| {
            score.format < FIRST_FORMAT_WITH_REPLACED && self.other_standard(score, class).is_some()
        });
        if !is_from_earlier_release || replaced::dirs(self.out).is_empty() {
            return None;
        }
        Some(format!(
            "an earlier release of the course can delete the results in {}/replaced; before you return to one, move each directory out of there, and use it as that assignment's --out",
            self.out.display()
        ))
    }

    fn export_warnings(
        &self,
        rows: &[SubmissionScore],
        platform: Platform,
        file: &str,
    ) -> Result<Vec<String>> {
        let export = self.export(rows, platform)?;
        let mut warnings = Vec::new();
        for (reason, rows) in show::grouped(export.left_out.iter().map(|(row, reason)| (*reason, *row))) {
            // The summary below the table already lists the submissions that were not graded.
            if reason != LeftOut::NotGraded {
                let problem = format!("left out of {file}, because {}", reason.explanation());
                warnings.extend(about(rows.into_iter(), &problem));
            }
        }
        for score in &export.scores {
            if let Some(previous) = score.lowered_from {
                warnings.push(format!(
                    "{file} lowers the grade of {} from {previous} to {}",
                    score.row.student, score.points
                ));
            }
        }
        if !export.scores.is_empty() && !self.knows_current_grades(platform)? {
            warnings.push(match platform {
                Platform::Moodle => format!(
                    "{file} replaces any grade that was entered in Moodle before the student's score last changed here; to keep those, pass a new grading worksheet to --roster"
                ),
                _ => format!(
                    "{file} replaces any grade that its students now have in Canvas; to keep those that you entered, pass a new grade export to --roster, with --assignment"
                ),
            });
        }
        Ok(warnings)
    }

    fn had_other_limits(&self, row: &SubmissionScore) -> bool {
        let Some(standard) = &row.standard else { return false };
        row.not_graded.is_none() && standard.limits != self.standard.limits
    }

    fn has_platform_id(&self, row: &SubmissionScore) -> bool {
        self.importable(row, Platform::Canvas).is_some() || self.importable(row, Platform::Moodle).is_some()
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
    let mut failed = Vec::new();
    let mut outdated = Vec::new();
    let mut errors = Vec::new();
    for row in rows {
        match &row.not_graded {
            Some(reason) if reason.starts_with(OUTDATED) => {
                outdated.push(((reason, way_back(row, reason)), &*row.student))
            }
            Some(reason) if reason.starts_with(HELD_BACK) => errors.push(held_back::error(row, reason)),
            Some(_) => failed.push(&*row.student),
            None => {}
        }
    }

    if let Some(problem) = naming(&failed, "not graded, and so not exported") {
        errors.push(format!(
            "{problem}; next: remove the cause in the remark, and grade these submissions again"
        ));
    }
    for ((reason, way_back), students) in show::grouped(outdated.into_iter()) {
        errors.push(format!(
            "{reason}, and so not exported: {}; next: before you import, either regrade the whole class with one set of flags, which include any earlier --seeds, or {way_back}; to drop a row, delete students/NAME/",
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
        return "repeat the last grading with the flags that graded them".to_owned();
    }
    let commit = match &row.commit {
        Some(commit) => format!(" (commit {})", commit.replace("-dirty", ", with uncommitted changes")),
        None => String::new(),
    };
    format!("return to the version of the course that graded them{commit} and repeat this command there")
}

/// Describes a problem that `rows` have. Returns `None` if there are no such rows.
fn about<'a>(rows: impl Iterator<Item = &'a SubmissionScore>, problem: &str) -> Option<String> {
    naming(&rows.map(|row| &*row.student).collect::<Vec<_>>(), problem)
}

/// Describes a problem that `students` have. Returns `None` if there are no such students.
pub fn naming(students: &[&str], problem: &str) -> Option<String> {
    if students.is_empty() {
        return None;
    }
    let examples = students[..students.len().min(MAX_EXAMPLES)].join(", ");
    Some(format!("{problem}: {}, such as {examples}", show::count(students.len(), "row")))
}

fn lacks_manual_points(row: &SubmissionScore) -> bool {
    !row.tests.is_empty() && row.manual.as_ref().is_some_and(ManualScore::is_incomplete)
}
