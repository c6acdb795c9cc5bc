//! Decides which stored results are still valid, and which uploads have to be graded.

use super::arrival::Arrival;
use super::download::upload::Upload;
use super::gradebook::Gradebook;
use super::hashing::digest;
use super::results;
use super::scores::score::{Doubt, FORMAT, SubmissionScore};
use super::submission::doubts::{Doubts, INNER_ARCHIVE_RULE};
use super::submission::submissions::Submission;
use crate::tree::Tree;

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

/// Whether the stored result of `arrival` can be exported as it is. `given` has the starter's files.
pub fn is_current(arrival: &Arrival, book: &Gradebook, given: &Tree, setup_digest: &str) -> bool {
    let upload = &arrival.upload;
    let Some(mut stored) = results::stored_score(&book.saved_dir, &upload.student) else { return false };
    // The grading itself reports an upload that cannot be read.
    let Ok((submission, _)) = arrival.read(book.selection, given) else { return false };

    // The same files may have arrived with a new reason to hold them back.
    let doubt = stored.doubt.clone();
    let is_accepted = doubt.as_ref().is_some_and(|doubt| doubt.is_accepted);
    record_doubts(&mut stored, &submission, is_accepted);
    is_reusable(&stored, upload, &result_digest(setup_digest, upload, &submission)) && stored.doubt == doubt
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
