//! Reads what a run needs to know about an entry before it changes anything, and decides whether its stored result is
//! still valid.

use super::download::upload::Upload;
use super::gradebook::admission::Entry;
use super::gradebook::earlier_uploads::EarlierUploads;
use super::gradebook::stored;
use super::hashing::digest;
use super::platform::account::Attachment;
use super::scores::not_graded::NotGraded;
use super::scores::origin::Origin;
use super::scores::score::{Doubt, FORMAT, SubmissionScore};
use super::scores::upload_check::{LastSeen, UploadCheck};
use super::submission::doubts::{Doubts, INNER_ARCHIVE_RULE};
use super::submission::submissions::{self, Submission};
use crate::tree::Tree;
use crate::workspace::selection::Selection;
use anyhow::Result;

/// An upload that this run grades.
pub struct Arrival<'a> {
    /// The student and the files.
    pub upload: Upload,
    /// The student's stored result, even if it does not count.
    pub earlier: Option<SubmissionScore>,
    attachment: Option<Attachment>,
    origin: Origin,
    /// The check of the new result, which holds nothing back yet.
    check: UploadCheck,
    /// What the download is compared with, unless the student is new.
    last_seen: Option<LastSeen>,
    selection: &'a Selection,
    /// The starter's files, as they were handed out.
    given: &'a Tree,
}

/// An upload as it is graded.
pub struct Contents {
    /// The files, with all remarks and doubts.
    pub submission: Submission,
    /// A hash of everything that determines the result.
    pub digest: String,
    design: Option<String>,
}

impl<'a> Arrival<'a> {
    /// Reads the uploads of `entry` and its earlier result. `given` has the starter's files.
    pub fn new(entry: &Entry, selection: &'a Selection, given: &'a Tree) -> Self {
        let origin = origin_of(&entry.upload, selection, given);
        let downloaded = match &entry.downloaded {
            Some(upload) if entry.is_override => Some(origin_of(upload, selection, given)),
            Some(_) => Some(origin.clone()),
            None => None,
        };
        let mut check = UploadCheck { is_override: entry.is_override, downloaded, ..UploadCheck::default() };

        let own_dir = entry.earlier_dir.as_ref();
        let has_own_result = own_dir.is_some_and(|dir| dir.join("marks.json").exists());
        let dir = if has_own_result { own_dir } else { entry.group_dir.as_ref().or(own_dir) };

        let mut earlier = None;
        let mut last_seen = None;
        if let Some(dir) = dir {
            earlier = stored::result_in(dir, selection);
            check.released_points = earlier.as_ref().and_then(SubmissionScore::released_points);
            if let Some(earlier_check) = earlier.as_ref().and_then(|earlier| earlier.upload_check.as_ref()) {
                last_seen = Some(earlier_check.last_seen());
                check.downloaded = check.downloaded.or_else(|| earlier_check.downloaded.clone());
            } else if let (Some(upload), Some(downloaded)) = (&entry.downloaded, &check.downloaded) {
                let uploads = EarlierUploads::read(dir, earlier.as_ref());
                last_seen = uploads.last_seen(upload, downloaded, earlier.as_ref());
            }
        }
        // An interrupted run may have replaced the group's result, but not have graded this upload.
        if !has_own_result
            && let Some(waiting) = own_dir.and_then(|dir| stored::waiting_check(dir))
            && waiting.held_against.is_some()
        {
            last_seen = waiting.held_against;
            check.released_points = waiting.released_points;
        }

        let upload = entry.upload.clone();
        let attachment = entry.attachment.clone();
        Arrival { upload, earlier, attachment, origin, check, last_seen, selection, given }
    }

    /// Returns the record that the upload has no score, for this `reason`.
    pub fn not_graded(&self, reason: String) -> NotGraded {
        let check = UploadCheck { held_against: self.last_seen.clone(), ..self.check.clone() };
        NotGraded { upload_check: Some(check), ..NotGraded::new(&self.upload, self.selection, reason) }
    }

    /// Reads the upload for a run that has this `setup_digest`. Fails if the machine could not read a file.
    pub fn read(&self, setup_digest: &str) -> Result<Contents> {
        let (mut submission, design) =
            submissions::read_for_grading(&self.upload, self.selection, self.given)?;
        submission.note_missing_files(self.selection);

        let mut hash = digest(&(setup_digest, &self.upload.account, &submission.notes, &submission.files));
        if submission.doubts.are_lifted_by_full_score {
            // These doubts may become remarks of the result.
            hash = digest(&(hash, &submission.doubts.reasons));
        }
        Ok(Contents { submission, digest: hash, design })
    }

    /// Returns the result that the upload gets without running a test, if its stored one is still valid.
    pub fn current_result(&self, setup_digest: &str) -> Option<SubmissionScore> {
        let mut score = self.earlier.clone()?;
        // The grading itself reports an upload that cannot be read.
        let contents = self.read(setup_digest).ok()?;
        if score.digest != contents.digest || score.student != self.upload.student || score.format != FORMAT {
            return None;
        }
        self.complete(&mut score, contents);
        Some(score)
    }

    /// Adds to the `score` of these `contents` where they came from, and any reason to hold it back.
    pub fn complete(&self, score: &mut SubmissionScore, contents: Contents) {
        score.origin = Some(self.origin.clone());
        score.attachment.clone_from(&self.attachment);
        score.design = contents.design;
        record_doubts(score, &contents.submission, self.is_accepted(&contents.submission));

        let mut check = self.check.clone();
        if let Some(last_seen) = &self.last_seen
            && check.fails(last_seen, score.points)
        {
            check.held_against = Some(last_seen.clone());
        } else if score.open_doubts().is_none() {
            check.released_points = None;
        }
        score.upload_check = Some(check);
    }

    /// Whether the instructor has accepted the earlier result, and it had the same doubt about the same files.
    fn is_accepted(&self, submission: &Submission) -> bool {
        let Some(doubt) = self.earlier.as_ref().and_then(|score| score.doubt.as_ref()) else { return false };
        if !doubt.is_accepted {
            return false;
        }
        // The acceptance may be from a release that read no inner archive.
        doubt.digest == doubt_digest(submission)
            || doubt.digest
                == doubt_digest(&submissions::read_without_inner_archives(
                    &self.upload,
                    self.selection,
                    self.given,
                ))
    }
}

/// Returns what identifies the latest attempt of `upload`.
fn origin_of(upload: &Upload, selection: &Selection, given: &Tree) -> Origin {
    let attempt = upload.attempts().pop().expect("an upload has a file");
    let contents = submissions::hash_of_contents(&attempt, &selection.lab, given);
    Origin { attachment_id: attempt.latest_attachment_id(), contents }
}

/// Stores the doubts about `submission` in its `score`. If the score has full points, stray files and another
/// edition are only remarks, because no other code could have earned more.
fn record_doubts(score: &mut SubmissionScore, submission: &Submission, is_accepted: bool) {
    let Doubts { reasons, are_lifted_by_full_score, edition } = &submission.doubts;
    score.doubt = None;
    if *are_lifted_by_full_score && score.points == score.possible && !is_accepted {
        for reason in reasons {
            if !score.notes.contains(reason) {
                score.notes.push(reason.clone());
            }
        }
    } else if !reasons.is_empty() {
        score.doubt = Some(Doubt {
            reasons: reasons.clone(),
            edition: *edition,
            digest: doubt_digest(submission),
            is_accepted,
        });
    }
}

/// Returns the [`Doubt::digest`] of `submission`.
fn doubt_digest(submission: &Submission) -> String {
    let reasons = submission.doubts.reasons.iter().map(|reason| reason.trim_end_matches(INNER_ARCHIVE_RULE));
    digest(&(reasons.collect::<Vec<_>>(), &submission.files))
}
