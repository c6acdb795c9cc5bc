//! Decides which stored results are still valid, and which uploads have to be graded.

use super::download::upload::Upload;
use super::gradebook::Gradebook;
use super::hashing::digest;
use super::results;
use super::scores::score::{Doubt, FORMAT, SubmissionScore};
use super::submission::doubts::{Doubts, INNER_ARCHIVE_RULE};
use super::submission::submissions::{self, Submission};
use crate::tree::Tree;
use simnet::text::warn;

/// Returns the hash of everything that determines the result of `submission`.
pub fn result_digest(setup_digest: &str, upload: &Upload, submission: &Submission) -> String {
    let of_files = digest(&(setup_digest, &upload.account, &submission.notes, &submission.files));
    if submission.doubts.are_only_strays {
        // These doubts may become remarks of the result.
        return digest(&(of_files, &submission.doubts.reasons));
    }
    of_files
}

/// Whether the `stored` result is that of `upload`, which has this [`result_digest`].
pub fn is_reusable(stored: &SubmissionScore, upload: &Upload, digest: &str) -> bool {
    stored.digest == digest && stored.student == upload.student && stored.format == FORMAT
}

/// Returns the uploads of `book` whose stored result cannot be exported as it is, and changes nothing. `given` has the
/// starter's files.
pub fn changed_uploads(book: &Gradebook, given: &Tree, setup_digest: &str) -> Vec<Upload> {
    let mut changed = Vec::new();
    for (number, upload) in (1..).zip(&book.uploads) {
        warn(format_args!("{:>12} {}, upload {number}/{}", "Reading", upload.student, book.uploads.len()));
        let mut is_current = false;
        // The grading itself reports an upload that cannot be read.
        if let Some(mut stored) = results::stored_score(&book.saved_dir, &upload.student)
            && let Ok((mut submission, _)) = submissions::read_for_grading(upload, book.selection, given)
        {
            submission.note_missing_files(book.selection);
            // The same files may have arrived with a new reason to hold them back.
            let doubt = stored.doubt.clone();
            let is_accepted = doubt.as_ref().is_some_and(|doubt| doubt.is_accepted);
            record_doubts(&mut stored, &submission, is_accepted);
            let digest = result_digest(setup_digest, upload, &submission);
            is_current = is_reusable(&stored, upload, &digest) && stored.doubt == doubt;
        }
        if !is_current {
            changed.push(upload.clone());
        }
    }
    changed
}

/// Stores the doubts about `submission` in its `score`. If the score has full points, stray files are only remarks,
/// because no other code could have earned more.
pub fn record_doubts(score: &mut SubmissionScore, submission: &Submission, is_accepted: bool) {
    let Doubts { reasons, are_only_strays } = &submission.doubts;
    score.doubt = None;
    if *are_only_strays && score.points == score.possible && !is_accepted {
        for reason in reasons {
            if !score.notes.contains(reason) {
                score.notes.push(reason.clone());
            }
        }
    } else if !reasons.is_empty() {
        score.doubt = Some(Doubt { reasons: reasons.clone(), digest: doubt_digest(submission), is_accepted });
    }
}

/// Returns the [`Doubt::digest`] of `submission`.
pub fn doubt_digest(submission: &Submission) -> String {
    let reasons = submission.doubts.reasons.iter().map(|reason| reason.trim_end_matches(INNER_ARCHIVE_RULE));
    digest(&(reasons.collect::<Vec<_>>(), &submission.files))
}
