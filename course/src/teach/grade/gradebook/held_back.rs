//! Keeps the scores of doubtful uploads out of the class's files, until the instructor accepts them.

use super::super::results::{self, upload_history::UploadHistory};
use super::Gradebook;
use crate::teach::grade::platform::account::{StudentKey, normalized};
use crate::teach::grade::scores::score::SubmissionScore;
use crate::teach::grade::submission::doubts::{EQUALS_SUPERSEDED, UNKNOWN_ORDER};
use anyhow::{Result, bail};
use simnet::text::{quoted, warn};

impl Gradebook<'_> {
    /// Returns the uploads of the `students`, who are given by the name or the ID of their row. Fails unless each has
    /// exactly one.
    pub fn uploads_of(&self, students: &[String]) -> Result<Vec<StudentKey>> {
        let mut keys = Vec::new();
        for student in students {
            let mut matching: Vec<&StudentKey> = Vec::new();
            for (key, score) in &self.scores {
                if self.is_upload_of(score, student) {
                    matching.push(key);
                }
            }
            match matching[..] {
                [key] => keys.push(key.clone()),
                [] => {
                    let names = self.scores.values().map(|score| score.student.as_str());
                    bail!(
                        "--accept names `{student}`, who has no submission; expected a student as in the table{}",
                        simnet::nearest::hint(student, names)
                    )
                }
                _ => bail!(
                    "--accept names `{student}`, who has several submissions; next: name the upload instead"
                ),
            }
        }
        Ok(keys)
    }

    fn is_upload_of(&self, score: &SubmissionScore, student: &str) -> bool {
        let is_student = |name: &str| normalized(name) == normalized(student);
        if is_student(&score.student) || score.has_id(student) {
            return true;
        }
        let Some(roster) = &self.roster else { return false };
        let owners = roster.owners(&score.student, score.account.as_ref());
        owners.iter().any(|member| is_student(&member.account.label()) || is_student(&member.account.id))
    }

    /// Records that the scores of these uploads are exported as they are.
    pub fn accept(&mut self, uploads: &[StudentKey]) -> Result<()> {
        for (_, score) in self.scores.iter_mut().filter(|(key, _)| uploads.contains(key)) {
            let Some(doubt) = &mut score.doubt else {
                warn(format_args!("warning: {} is not held back, so --accept has no effect", score.student));
                continue;
            };
            doubt.is_accepted = true;

            let dir = results::student_dir(self.out, &score.student);
            if let Some(origin) = &score.origin
                && doubt.reasons.iter().any(|reason| is_about_order(reason))
            {
                let mut history = UploadHistory::read(&dir);
                history.record(origin, &[]);
                history.write(&dir)?;
            }
            results::student(&dir, self.selection, score)?;
        }
        Ok(())
    }
}

/// Returns the error about a `row` that is held back for this `reason`.
pub fn error(row: &SubmissionScore, reason: &str) -> String {
    let lab = row.submit_argument();
    let better_upload = if is_about_order(reason) {
        "the student's latest upload alone".to_owned()
    } else {
        format!("the archive that `cargo course submit {lab}` writes for the student")
    };
    let error = format!(
        "{} is {reason}; next: grade {better_upload}, or export the upload's {} of {} points with --accept {}",
        row.student,
        row.points,
        row.possible,
        quoted(&row.student)
    );
    // The reason quotes the names of the student's files.
    error.replace(char::is_control, " ")
}

/// Whether the `reasons` of a doubt say that the upload may not be the student's latest.
fn is_about_order(reasons: &str) -> bool {
    reasons.contains(EQUALS_SUPERSEDED) || reasons.contains(UNKNOWN_ORDER)
}
