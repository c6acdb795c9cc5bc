//! Decides which reports may be returned through Canvas or Moodle, and to whom.
//!
//! A platform shows the feedback on a group's upload to every member. There is therefore one report per upload, and it
//! has only what is the same for all members.

use super::{GROUP_HINT, Gradebook};
use crate::teach::grade::platform::account::{Account, Platform};
use crate::teach::grade::results::reports_archive::Report;
use crate::teach::grade::scores::score::{FIRST_FORMAT_WITH_ATTACHMENT, SubmissionScore};
use course_run::show;

/// The remark in a group's report that lacks the manual points.
const NO_MANUAL_POINTS: &str =
    "this report has only the points of the tests; your grade may also include manual points";

/// The reports of a class.
#[derive(Default)]
pub struct Feedback<'a> {
    /// The reports that can be returned.
    pub reports: Vec<Report>,
    /// The rows whose report cannot be returned in full, although they have a score.
    pub problems: Vec<(Problem, &'a SubmissionScore)>,
}

/// The reason why a report cannot be returned in full.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Problem {
    /// The stored result does not record the Canvas attachment.
    EarlierRelease,
    /// No download has named a file or a folder of this student.
    NotInDownload,
    /// The report is returned without the manual points, because others would see them.
    ManualPointsOfOneMember,
}

impl Problem {
    /// Returns the start of a warning about the rows with this problem.
    pub fn explanation(self) -> &'static str {
        match self {
            Problem::EarlierRelease => {
                "left out of canvas-reports.zip until you grade the download again, because an earlier release did not store Canvas's file IDs"
            }
            Problem::NotInDownload => {
                "left out of the archive of reports, because no download from Canvas or Moodle had a file of the student; send students/NAME/index.html yourself"
            }
            Problem::ManualPointsOfOneMember => {
                "the archive's report has no manual points or comment, because the whole group would see them; those are in students/NAME/index.html"
            }
        }
    }
}

impl Gradebook<'_> {
    /// Returns the reports on those of `rows` that have a score. A student who submitted nothing has a report only if
    /// the instructor has entered something for them.
    pub fn feedback<'r>(&self, rows: &'r [SubmissionScore]) -> Feedback<'r> {
        let mut feedback = Feedback::default();
        if !rows.iter().any(|row| platform_account(row).is_some()) {
            return feedback;
        }

        let with_report = rows.iter().filter(|row| {
            let has_manual_points = row.manual.as_ref().is_some_and(|manual| !manual.is_empty());
            row.not_graded.is_none() && (!row.tests.is_empty() || has_manual_points)
        });
        for (upload, members) in show::grouped(with_report.map(|row| (row.upload_name(), row))) {
            // The stored score lacks the roster's remarks, which may name other students.
            let score = self.score_of(upload).unwrap_or(members[0]);
            let mut report = match self.addressed_report(score, members[0]) {
                Ok(report) => report,
                Err(problem) => {
                    feedback.problems.extend(members.iter().map(|row| (problem, *row)));
                    continue;
                }
            };

            if self.have_same_manual_points(score, &members) {
                report.score.manual = members[0].manual.clone();
            } else if members.iter().any(|row| row.manual.is_some()) {
                report.score.manual = None;
                report.score.notes.insert(0, NO_MANUAL_POINTS.to_owned());
                feedback.problems.extend(members.iter().map(|row| (Problem::ManualPointsOfOneMember, *row)));
            }
            feedback.reports.push(report);
        }
        feedback
    }

    /// Returns the report on `score`, which counts for `row`, with the address under which a platform accepts it.
    fn addressed_report(&self, score: &SubmissionScore, row: &SubmissionScore) -> Result<Report, Problem> {
        let is_upload = !score.tests.is_empty();
        let account = match platform_account(score) {
            Some(account) if is_upload => account,
            // In a group assignment, Moodle would take a participant's ID for that of a group.
            _ if self.roster.as_ref().is_some_and(|roster| roster.has_groups()) => {
                return Err(Problem::NotInDownload);
            }
            _ => platform_account(row).ok_or(Problem::NotInDownload)?,
        };

        let attachment = score.attachment.clone();
        if account.platform == Platform::Canvas && attachment.is_none() {
            let is_old = score.format < FIRST_FORMAT_WITH_ATTACHMENT && platform_account(score).is_some();
            return Err(if is_upload && is_old { Problem::EarlierRelease } else { Problem::NotInDownload });
        }
        Ok(Report { account: account.clone(), attachment, score: score.clone() })
    }

    /// Whether `members` are all who will see the report on `score`, and have the same manual points and comment.
    fn have_same_manual_points(&self, score: &SubmissionScore, members: &[&SubmissionScore]) -> bool {
        if let Some(roster) = &self.roster
            && roster.owners(&score.student, score.account.as_ref()).len() > members.len()
        {
            return false;
        }
        members.iter().all(|row| row.manual == members[0].manual && !row.has_note(GROUP_HINT))
    }
}

/// Returns the account in `score`, if it has an ID in Canvas or Moodle.
fn platform_account(score: &SubmissionScore) -> Option<&Account> {
    score.account.as_ref().filter(|account| account.platform != Platform::Other && !account.id.is_empty())
}
