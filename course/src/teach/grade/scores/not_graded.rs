//! Records the submissions that have no score, because the machine failed or the run was interrupted.
//!
//! The record keeps a later run from listing the student as absent, or from exporting the result of an earlier
//! upload. It is never used in place of grading.

use super::score::SubmissionScore;
use super::timestamp;
use super::upload_check::UploadCheck;
use crate::teach::grade::download::upload::Upload;
use crate::teach::grade::platform::account::Account;
use crate::workspace::selection::Selection;
use serde::{Deserialize, Serialize};

/// The name of the record in the student's directory.
pub const FILE: &str = "not-graded.json";

/// A submission without a score.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct NotGraded {
    /// The name of the student's row.
    pub student: String,
    /// The student's account on a learning platform, if it is known.
    pub account: Option<Account>,
    /// The lab or the parts, in the form that `--lab` accepts.
    pub selection: String,
    /// What prevented grading.
    pub reason: String,
    /// When that happened, in ISO 8601 format.
    pub datetime: String,
    /// Where the upload came from, and what its result will be compared with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload_check: Option<UploadCheck>,
}

impl NotGraded {
    /// Records that `upload` has no score as of now.
    pub fn new(upload: &Upload, selection: &Selection, reason: String) -> Self {
        NotGraded {
            student: upload.student.clone(),
            account: upload.account.clone(),
            selection: selection.argument(),
            reason,
            datetime: timestamp::now(),
            upload_check: None,
        }
    }

    /// Returns the student's row in the gradebook.
    pub fn into_row(self, selection: &Selection) -> SubmissionScore {
        SubmissionScore {
            student: self.student,
            account: self.account,
            lab: selection.lab.folder.name.clone(),
            possible: selection.lab.points(),
            datetime: self.datetime,
            upload_check: self.upload_check,
            not_graded: Some(self.reason),
            ..SubmissionScore::default()
        }
    }
}
