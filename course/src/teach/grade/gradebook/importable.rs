//! Decides which scores may be imported into Canvas or Moodle.
//!
//! An import replaces the grade of every student in the file, and in Canvas an empty cell erases the grade. The only
//! way to leave a grade alone is therefore to leave the student out.

use super::history::History;
use super::{GROUP_HINT, Gradebook, NOT_ON_ROSTER};
use crate::teach::grade::hashing::digest;
use crate::teach::grade::platform::account::{Account, Platform};
use crate::teach::grade::platform::points::Points;
use crate::teach::grade::platform::roster::Member;
use crate::teach::grade::scores::score::SubmissionScore;
use crate::teach::grade::scores::timestamp;
use anyhow::{Result, ensure};
use simnet::text::warn;

/// The scores for one platform.
pub struct Export<'a> {
    /// The assignment's maximum score, to which the scores are scaled.
    pub max: Points,
    /// The students whose grade the import sets.
    pub scores: Vec<ExportedScore<'a>>,
    /// The students who have an ID on this platform, but whose grade must not change.
    pub left_out: Vec<(&'a SubmissionScore, LeftOut)>,
}

/// One row of a file for import.
pub struct ExportedScore<'a> {
    /// The student's row in the gradebook.
    pub row: &'a SubmissionScore,
    /// The student's account on the platform.
    pub account: &'a Account,
    /// The total, scaled to the assignment.
    pub points: Points,
    /// Since when the student has had this score. Moodle keeps a grade that was changed there after this time.
    pub since: String,
    /// The higher grade that this score replaces, if there is one.
    pub lowered_from: Option<Points>,
}

/// The reason why an import must not change a student's grade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeftOut {
    /// The submission has no score yet.
    NotGraded,
    /// Canvas shows `EX` for an excused student, or `N/A` for one who does not have this assignment.
    Exempt,
    /// The student's submission was graded, but the platform has a grade that the instructor may have entered.
    Entered,
    /// The student submitted nothing, and the platform has a grade.
    AbsentWithGrade,
    /// The student submitted nothing, and no current roster shows that the grade is empty.
    AbsentUnchecked,
    /// The student submitted nothing, but may belong to a group whose upload names another member.
    AbsentOrInGroup,
    /// The student submitted nothing, but an upload that matches no student on the roster may be theirs.
    AbsentOrUnmatched,
    /// The student has no test results, but a higher score was exported, so the results may have been lost.
    AbsentWithHigherExport,
    /// Moodle lists a submission that was not among the graded ones.
    NotDownloaded,
    /// The Moodle assignment is graded with a scale, and would take a number for one of its labels.
    Scale,
    /// The saved roster has the assignment's grades, but not its maximum.
    UnknownMaximum,
    /// The manual points raise the maximum, and their file has no row for the student.
    NoManualRow,
}

impl LeftOut {
    /// Completes the sentence "left out of the file, because …".
    pub fn explanation(self) -> &'static str {
        match self {
            LeftOut::NotGraded => "the submission was not graded",
            LeftOut::Exempt => "the student is excused or does not have this assignment",
            LeftOut::Entered => {
                "the roster shows a grade that may have been entered there (--overwrite replaces it)"
            }
            LeftOut::AbsentWithGrade => "nothing was submitted, but the roster shows a grade",
            LeftOut::AbsentUnchecked => {
                "nothing was submitted, and 0 is exported only if a --roster given in this run shows no grade for the assignment"
            }
            LeftOut::AbsentOrInGroup => {
                "nothing was submitted, but the student may belong to a group, and the roster has no groups"
            }
            LeftOut::AbsentOrUnmatched => {
                "nothing was submitted, but an upload that is not on the roster may be the student's (correct its name or the roster, or delete its directory in students/)"
            }
            LeftOut::UnknownMaximum => {
                "the saved roster lacks the assignment's maximum (pass a new one to --roster)"
            }
            LeftOut::NoManualRow => {
                "the file of manual points has no row for the student (add one, and pass it to --manual)"
            }
            LeftOut::AbsentWithHigherExport => {
                "there are no test results, and the exported grade would fall (grade the student's submission again, or enter the lower grade on the platform if it is right)"
            }
            LeftOut::NotDownloaded => "the roster shows a submission that was not in the download",
            LeftOut::Scale => "the assignment is graded with a scale instead of points",
        }
    }
}

impl Gradebook<'_> {
    /// Returns the scores in `rows` that may be imported into `platform`, and the reasons for leaving out the others.
    pub fn export<'r>(&self, rows: &'r [SubmissionScore], platform: Platform) -> Result<Export<'r>> {
        let (column, max) = self.column(platform)?;
        let unscaled = rows.first().map_or(Points::ZERO, SubmissionScore::total_possible);
        let mut export = Export { max: max.unwrap_or(unscaled), scores: Vec::new(), left_out: Vec::new() };
        let has_unknown_groups = self.roster.as_ref().is_some_and(|roster| !roster.has_groups())
            && rows.iter().any(|row| row.has_note(GROUP_HINT));
        let has_unmatched_upload = rows.iter().any(may_be_of_absent_student);
        let lacks_maximum = self.lacks_maximum(platform)?;
        let first_graded = rows.iter().map(|row| &row.datetime).filter(|time| !time.is_empty()).min();

        for row in rows {
            let Some(account) = self.importable(row, platform) else { continue };
            let mut points = export.max.share(row.total(), row.total_possible());
            // Moodle would silently skip a grade above the maximum.
            if platform == Platform::Moodle {
                points = points.min(export.max);
            }

            let current = self.member(account).and_then(|member| member.cell(&column));
            let shown = current.and_then(Points::parse_signed);
            let exported = self.history.latest(account).map(|(points, _)| points);
            let since = match self.obstacle(row, account, current, points) {
                None | Some(LeftOut::Entered) if lacks_maximum => {
                    export.left_out.push((row, LeftOut::UnknownMaximum));
                    continue;
                }
                None if has_unmatched_upload && row.tests.is_empty() => {
                    export.left_out.push((row, LeftOut::AbsentOrUnmatched));
                    continue;
                }
                None if has_unknown_groups && row.tests.is_empty() => {
                    export.left_out.push((row, LeftOut::AbsentOrInGroup));
                    continue;
                }
                None if row.tests.is_empty() && shown.max(exported) > Some(points) && !self.overwrite => {
                    export.left_out.push((row, LeftOut::AbsentWithHigherExport));
                    continue;
                }
                None => self.since(row, account, points, first_graded),
                Some(LeftOut::Entered) if self.overwrite => timestamp::now(),
                Some(reason) => {
                    export.left_out.push((row, reason));
                    continue;
                }
            };

            // A saved roster may show a grade that an import has replaced since.
            let previous = if self.is_new_download && current.is_some() {
                shown
            } else if self.has_new_grades || self.overwrite {
                shown.max(exported)
            } else {
                exported
            };
            let lowered_from = previous.filter(|previous| *previous > points);
            export.scores.push(ExportedScore { row, account, points, since, lowered_from });
        }
        Ok(export)
    }

    /// Returns the history of exported scores, including those of `rows`.
    pub fn history_with(&self, rows: &[SubmissionScore]) -> Result<History> {
        let mut history = self.history.clone();
        for platform in [Platform::Canvas, Platform::Moodle] {
            for score in self.export(rows, platform)?.scores {
                history.record(platform, &score.account.id, score.points, score.since);
            }
        }
        Ok(history)
    }

    /// Compares the history with the grades on a newly downloaded roster. Repeating a command with the same download
    /// changes nothing, because that download cannot show the effect of a later import.
    pub(super) fn forget_replaced_scores(&mut self) -> Result<()> {
        let Some(roster) = &self.roster else { return Ok(()) };
        let download = digest(&(&roster.text, roster.modified));
        if !self.knows_current_grades(roster.platform())? || self.history.download == download {
            return Ok(());
        }

        let (column, _) = self.column(roster.platform())?;
        for member in &roster.members {
            let grade = member.cell(&column).and_then(Points::parse_signed);
            self.history.forget_replaced(&member.account, grade);
        }
        self.history.download = download;
        self.is_new_download = true;
        Ok(())
    }

    /// Whether a roster that was given in this run shows the grades that `platform` has for the assignment.
    pub(super) fn knows_current_grades(&self, platform: Platform) -> Result<bool> {
        let (column, _) = self.column(platform)?;
        let Some(roster) = &self.roster else { return Ok(false) };
        let has_column = roster.members.iter().any(|member| member.cell(&column).is_some());
        Ok(self.has_new_grades && roster.platform() == platform && has_column)
    }

    /// Warns if a Canvas roster lacks the assignment. If the roster or the title `is_new`, it fails if the roster has the
    /// assignment's grades, but not the maximum to which the scores must be scaled.
    pub(super) fn check_maximum(&self, is_new: bool) -> Result<()> {
        let (title, max) = self.canvas_column()?;
        let is_from_canvas = self.roster.as_ref().is_some_and(|roster| roster.platform() == Platform::Canvas);
        if is_from_canvas && max.is_none() && !self.lacks_maximum(Platform::Canvas)? {
            warn(format_args!(
                "warning: the roster has no assignment `{title}`, so the scores in canvas.csv are not scaled; to scale them, pass the grade export to --roster, with --assignment"
            ));
        }
        if !is_new {
            return Ok(());
        }

        ensure!(
            !self.lacks_maximum(Platform::Canvas)?,
            "the roster's row \"Points Possible\" is missing or has no number above 0 for `{title}`, so the scores cannot be scaled; next: give the assignment its points in Canvas, and pass an unedited grade export to --roster"
        );
        ensure!(
            !self.lacks_maximum(Platform::Moodle)?,
            "the roster has no readable maximum grade, so the scores cannot be scaled; next: give the assignment its points in Moodle, and pass an unedited grading worksheet to --roster"
        );
        Ok(())
    }

    fn lacks_maximum(&self, platform: Platform) -> Result<bool> {
        let Some(roster) = &self.roster else { return Ok(false) };
        let (column, max) = self.column(platform)?;
        let has_points = match platform {
            Platform::Canvas => roster.assignments.iter().any(|(header, _)| *header == column),
            _ => roster.worksheet.as_ref().is_some_and(|worksheet| !worksheet.uses_scale),
        };
        Ok(has_points && max.is_none())
    }

    /// Returns the roster's entry for `account`.
    pub fn member(&self, account: &Account) -> Option<&Member> {
        self.roster.as_ref()?.member(account)
    }

    /// Returns the heading of the assignment's grades on `platform`, and its maximum score if the roster has it.
    fn column(&self, platform: Platform) -> Result<(String, Option<Points>)> {
        if platform == Platform::Canvas {
            return self.canvas_column();
        }
        let worksheet = self.worksheet();
        Ok((worksheet.grade, worksheet.max_grade))
    }

    /// Returns why `points` must not be exported, if there is a reason. `current` is the grade that the roster shows,
    /// or `None` if it does not show this student's grade.
    fn obstacle(
        &self,
        row: &SubmissionScore,
        account: &Account,
        current: Option<&str>,
        points: Points,
    ) -> Option<LeftOut> {
        if row.not_graded.is_some() {
            return Some(LeftOut::NotGraded);
        }
        if account.platform == Platform::Moodle && self.worksheet().uses_scale {
            return Some(LeftOut::Scale);
        }
        let grade = match current {
            Some("" | "-") | None => None,
            grade => grade,
        };
        if grade.is_some_and(|grade| ["ex", "excused", "n/a"].contains(&&*grade.to_lowercase())) {
            return Some(LeftOut::Exempt);
        }
        if row.tests.is_empty() && self.has_submitted_to_moodle(account) {
            return Some(LeftOut::NotDownloaded);
        }

        if !row.tests.is_empty() && self.manual.lacks_row_for(row) {
            return Some(LeftOut::NoManualRow);
        }

        let has_score = !row.tests.is_empty() || row.manual_points().is_some();
        let Some(grade) = grade else {
            let is_known_to_be_empty = self.has_new_grades && current.is_some();
            return if has_score || is_known_to_be_empty { None } else { Some(LeftOut::AbsentUnchecked) };
        };
        match Points::parse_signed(grade) {
            Some(grade) if grade == points && (has_score || self.has_new_grades) => None,
            _ if !has_score => Some(LeftOut::AbsentWithGrade),
            Some(grade) if self.history.contains(account, grade) => None,
            _ => Some(LeftOut::Entered),
        }
    }

    /// Whether Moodle's worksheet gives a time for this student's submission.
    fn has_submitted_to_moodle(&self, account: &Account) -> bool {
        let Some(member) = self.member(account) else { return false };
        let time = member.cell(&self.worksheet().submitted).unwrap_or_default();
        time.contains(char::is_numeric)
    }

    /// Returns the time since which the student in `row` has had `points`. A regrade that gives the same score does
    /// not change it, so that Moodle keeps a grade that the instructor has adjusted. A student who submitted
    /// nothing has had the score since the class was `first_graded`.
    fn since(
        &self,
        row: &SubmissionScore,
        account: &Account,
        points: Points,
        first_graded: Option<&String>,
    ) -> String {
        match self.history.latest(account) {
            Some((latest, since)) if latest == points => since.to_owned(),
            Some(_) => timestamp::now(),
            None if !row.datetime.is_empty() => row.datetime.clone(),
            None => first_graded.cloned().unwrap_or_else(timestamp::now),
        }
    }
}

/// Whether `row` has an upload or a submitter that the roster lacks, and whose ID does not prove it to be another student.
fn may_be_of_absent_student(row: &SubmissionScore) -> bool {
    let has_platform_id = row.account.as_ref().is_some_and(|account| account.platform != Platform::Other);
    let is_on_roster = row.upload.is_some();
    row.has_note(NOT_ON_ROSTER) && (is_on_roster || !has_platform_id)
}
