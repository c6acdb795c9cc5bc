//! Compares each upload of a run with the student's earlier ones.

use super::download::upload::Upload;
use super::gradebook::Gradebook;
use super::platform::account::Platform;
use super::results::upload_history::UploadHistory;
use super::scores::origin::Origin;
use super::submission::doubts::{EQUALS_SUPERSEDED, UNKNOWN_ORDER};
use super::submission::submissions::{self, Submission};
use crate::tree::Tree;
use crate::workspace::selection::Selection;
use anyhow::Result;

/// An upload that this run grades.
pub struct Arrival {
    /// The student and the files.
    pub upload: Upload,
    /// What identifies the upload's latest attempt.
    pub origin: Origin,
    /// The student's history, with this upload unless there is a `doubt`.
    pub history: UploadHistory,
    /// Why this may not be the student's latest upload.
    doubt: Option<&'static str>,
}

impl Arrival {
    /// Reads `upload` and its student's history, and changes nothing. `given` has the starter's files.
    pub fn new(upload: &Upload, book: &Gradebook, given: &Tree) -> Self {
        let mut attempts = Vec::new();
        for attempt in upload.attempts() {
            let contents = submissions::hash_of_contents(&attempt, &book.selection.lab, given);
            attempts.push(Origin { attachment_id: attempt.latest_attachment_id(), contents });
        }
        let origin = attempts.pop().expect("an upload has a file");

        let mut history = book.upload_history(&upload.key());
        let is_unordered = if upload.key().0 == Some(Platform::Moodle) {
            history.is_unordered_in_moodle(&origin, &attempts, book.has_only_emailed(&upload.key()))
        } else {
            history.is_unordered(&origin, &attempts)
        };

        let mut doubt = None;
        if history.has_superseded(&origin) {
            doubt = Some(EQUALS_SUPERSEDED);
        } else if is_unordered || (history.awaits_choice(&origin) && book.uploads.len() > 1) {
            doubt = Some(UNKNOWN_ORDER);
            attempts.push(origin.clone());
            history.record_unordered(attempts);
        } else {
            history.record(&origin, &attempts);
        }
        Arrival { upload: upload.clone(), origin, history, doubt }
    }

    /// Returns the submission with all remarks and doubts, and the text of its design document. Fails if the machine
    /// could not read a file.
    pub fn read(&self, selection: &Selection, given: &Tree) -> Result<(Submission, Option<String>)> {
        let (mut submission, design) = submissions::read_for_grading(&self.upload, selection, given)?;
        submission.note_missing_files(selection);
        if let Some(doubt) = self.doubt {
            submission.doubts.reasons.push(doubt.to_owned());
            submission.doubts.are_only_strays = false;
        }
        Ok((submission, design))
    }
}
