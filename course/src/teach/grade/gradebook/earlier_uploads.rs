//! Reads what a result before format 10 shows about its upload, so that the download does not revert a later one.
//!
//! Format 9 has the upload's origin, and an empty file for each upload that the student has had:
//!
//! ```text
//! students/NAME/uploads/superseded-50002-9f3c1a7e5b2d8c40   Canvas's attachment ID, and a hash of the contents
//! students/NAME/uploads/latest-none-41d0c6b2e87a9f35        a file that came by email
//! ```

use super::admission::Entry;
use crate::teach::grade::download::upload::name_of;
use crate::teach::grade::scores::origin::Origin;
use crate::teach::grade::scores::score::SubmissionScore;
use crate::teach::grade::scores::upload_check::LastSeen;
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

    /// Returns what to compare the upload in the download with. That upload belongs to `entry`, and has the origin
    /// `downloaded`. Returns `None` if nothing is known, or if the override takes the place of the earlier `result`.
    pub fn last_seen(
        self,
        entry: &Entry,
        downloaded: &Origin,
        result: Option<&SubmissionScore>,
    ) -> Option<LastSeen> {
        let upload = entry.downloaded.as_ref()?;
        let attachment_id = upload.attachment().map(|file| file.id);
        let graded_id = result.and_then(|result| result.attachment.as_ref()).map(|file| file.id);
        let highest_id = graded_id.max(self.latest.as_ref().and_then(|latest| latest.attachment_id));
        let is_new_in_canvas = highest_id.is_some() && attachment_id > highest_id;

        if self
            .latest
            .as_ref()
            .is_some_and(|latest| latest == downloaded || latest.has_same_contents(downloaded))
        {
            return None;
        }
        if entry.is_override {
            return if is_new_in_canvas { Some(LastSeen::Upload(self.latest)) } else { None };
        }
        let Some(latest) = self.latest else {
            result?;
            return Some(match highest_id {
                _ if is_new_in_canvas => LastSeen::Upload(None),
                Some(_) if attachment_id < highest_id => {
                    LastSeen::Later(Origin { attachment_id: highest_id, contents: None })
                }
                _ => LastSeen::Unknown,
            });
        };

        // Without an ID, only an upload that the earlier release never saw is known to be later.
        let was_only_emailed =
            upload.key().0.is_some() && result.is_some_and(|result| result.account.is_none());
        let was_seen =
            !self.is_listed || self.others.iter().any(|other| other.contents == downloaded.contents);
        if downloaded.attachment_id.is_some() || was_only_emailed || was_seen {
            Some(LastSeen::Later(latest))
        } else {
            Some(LastSeen::Upload(Some(latest)))
        }
    }
}
