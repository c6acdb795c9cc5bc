//! Reads what a result before format 10 shows about its upload, so that the download does not revert a later one.
//!
//! Format 9 has the upload's origin, and an empty file for each upload that the student has had:
//!
//! ```text
//! students/NAME/uploads/superseded-50002-9f3c1a7e5b2d8c40   Canvas's attachment ID, and a hash of the contents
//! students/NAME/uploads/latest-none-41d0c6b2e87a9f35        a file that came by email
//! ```

use crate::teach::grade::download::upload::{Upload, name_of};
use crate::teach::grade::scores::origin::Origin;
use crate::teach::grade::scores::score::SubmissionScore;
use crate::teach::grade::scores::upload_check::{EarlierUpload, LastSeen};
use course_run::workspace::files;
use std::path::Path;

/// The uploads of one student that an earlier release was given.
pub struct EarlierUploads {
    /// The upload that counted, if that is known.
    latest: Option<Origin>,
    /// The uploads that did not count.
    others: Vec<Origin>,
    /// Whether the directory has a list of uploads, so that `others` is complete.
    is_listed: bool,
}

impl EarlierUploads {
    /// Reads the uploads in a student's directory, which has this `result`.
    pub fn read(dir: &Path, result: Option<&SubmissionScore>) -> Self {
        let mut latest = Vec::new();
        let mut others = Vec::new();
        for path in files::entries(&dir.join("uploads")) {
            let name = name_of(&path);
            let [state, id, hash] = name.split('-').collect::<Vec<_>>()[..] else { continue };
            let contents = if hash == "none" { None } else { Some(hash.to_owned()) };
            let list = if state == "latest" { &mut latest } else { &mut others };
            list.push(Origin { attachment_id: id.parse().ok(), contents });
        }

        // The lists of two graders may have been merged.
        let latest = latest.into_iter().filter(|origin| !others.contains(origin)).max();
        let is_listed = latest.is_some();
        EarlierUploads { latest: latest.or_else(|| result?.origin.clone()), others, is_listed }
    }

    /// Whether `result` is for an upload that a later one had superseded.
    pub fn has_superseded(&self, result: &SubmissionScore) -> bool {
        let (Some(origin), Some(latest)) = (&result.origin, &self.latest) else { return false };
        self.others.contains(origin) && !origin.has_same_contents(latest)
    }

    /// Returns what to compare the download's `upload` with, which has the origin `downloaded`. Returns `None` if
    /// nothing is known, or if it is the upload that has counted so far.
    pub fn last_seen(
        self,
        upload: &Upload,
        downloaded: &Origin,
        result: Option<&SubmissionScore>,
    ) -> Option<LastSeen> {
        let attachment_id = upload.attachment().map(|file| file.id);
        let graded_id = result.and_then(|result| result.attachment.as_ref()).map(|file| file.id);
        let listed_id =
            self.latest.iter().chain(&self.others).filter_map(|origin| origin.attachment_id).max();
        let highest_id = graded_id.max(listed_id);
        let was_seen = match (attachment_id, highest_id) {
            (Some(id), Some(highest_id)) => id <= highest_id,
            _ => !self.is_listed || self.others.iter().any(|other| other.contents == downloaded.contents),
        };
        let was_only_emailed =
            upload.key().0.is_some() && result.is_some_and(|result| result.account.is_none());

        let graded = match self.latest {
            Some(latest) if latest == *downloaded || latest.has_same_contents(downloaded) => return None,
            Some(latest) if was_seen || was_only_emailed || downloaded.attachment_id.is_some() => {
                Some(EarlierUpload::Known(latest))
            }
            None if result.is_none() => return None,
            None if attachment_id < highest_id => {
                Some(EarlierUpload::Known(Origin { attachment_id: highest_id, contents: None }))
            }
            None if was_seen => Some(EarlierUpload::Unknown),
            // An upload that the earlier release never saw is the later one.
            _ => None,
        };
        Some(LastSeen { upload: if was_seen { Some(downloaded.clone()) } else { None }, graded })
    }
}
