//! Remembers which of a student's uploads is the latest, and which ones a later upload has **superseded**.
//!
//! ```text
//! students/NAME/uploads/superseded-50002-9f3c1a7e5b2d8c40   Canvas's attachment ID, and a hash of the contents
//! students/NAME/uploads/latest-none-41d0c6b2e87a9f35        a file that came by email
//! students/NAME/uploads/unordered-50009-7b20e5d1c4a8f963    an upload that may be earlier or later than the latest one
//! ```
//!
//! Each upload is an empty file, so that copying one grader's directory over another's joins their histories.

use crate::teach::grade::download::upload::name_of;
use crate::teach::grade::scores::origin::Origin;
use crate::teach::grade::scores::score::SubmissionScore;
use anyhow::Result;
use course_run::workspace::files;
use std::collections::BTreeSet;
use std::path::Path;

const DIR: &str = "uploads";
const LATEST: &str = "latest";
const SUPERSEDED: &str = "superseded";
const UNORDERED: &str = "unordered";

/// What a file's name has in place of a missing ID or hash.
const NONE: &str = "none";

/// The uploads of one student that `grade` has been given.
#[derive(Clone, Debug, Default)]
pub struct UploadHistory {
    /// There are several only after a merge.
    latest: BTreeSet<Origin>,
    superseded: BTreeSet<Origin>,
    /// The uploads that wait for the instructor to choose between them and the latest one.
    unordered: BTreeSet<Origin>,
}

impl UploadHistory {
    /// Reads the history in a student's directory. If there is none, the attachment in `marks.json` is the latest upload.
    pub fn read(student_dir: &Path) -> Self {
        let mut history = UploadHistory::default();
        for path in files::entries(&student_dir.join(DIR)) {
            let name = name_of(&path);
            let [state, id, hash] = name.split('-').collect::<Vec<_>>()[..] else { continue };
            let contents = if hash == NONE { None } else { Some(hash.to_owned()) };
            let origin = Origin { attachment_id: id.parse().ok(), contents };
            if state == LATEST {
                history.latest.insert(origin);
            } else if state == SUPERSEDED {
                history.superseded.insert(origin);
            } else if state == UNORDERED {
                history.unordered.insert(origin);
            }
        }
        history.latest.retain(|origin| !history.superseded.contains(origin));
        history
            .unordered
            .retain(|origin| !history.superseded.contains(origin) && !history.latest.contains(origin));

        if !student_dir.join(DIR).exists()
            && let Some(score) = files::read_json::<SubmissionScore>(&student_dir.join("marks.json"))
            && let Some(attachment) = score.attachment
        {
            history.latest.insert(Origin { attachment_id: Some(attachment.id), contents: None });
        }
        history
    }

    /// Makes the history in a student's directory equal to this one.
    pub fn write(&self, student_dir: &Path) -> Result<()> {
        let dir = student_dir.join(DIR);
        let latest = self.latest.iter().map(|origin| dir.join(file_name(LATEST, origin)));
        let superseded = self.superseded.iter().map(|origin| dir.join(file_name(SUPERSEDED, origin)));
        let unordered = self.unordered.iter().map(|origin| dir.join(file_name(UNORDERED, origin)));
        let paths: Vec<_> = latest.chain(superseded).chain(unordered).collect();

        for path in paths.iter().filter(|path| !path.exists()) {
            files::write(path, "")?;
        }
        for path in files::entries(&dir).iter().filter(|path| !paths.contains(path)) {
            super::remove(path)?;
        }
        Ok(())
    }

    /// Whether a later upload has superseded the one to which Canvas has given this ID.
    pub fn has_superseded_attachment(&self, id: u64) -> bool {
        let has_id = |origin: &Origin| origin.attachment_id == Some(id);
        self.latest.iter().chain(&self.superseded).any(|origin| origin.attachment_id > Some(id))
            || (self.superseded.iter().any(has_id) && !self.latest.iter().any(has_id))
    }

    /// Whether the code of `upload` is not the latest, and the upload is a superseded one or, without an ID, equals one.
    pub fn has_superseded(&self, upload: &Origin) -> bool {
        if self.is_latest_code(upload) {
            return false;
        }
        match upload.attachment_id {
            Some(id) => self.has_superseded_attachment(id),
            None => self.superseded.iter().any(|origin| origin.has_same_contents(upload)),
        }
    }

    /// Whether nothing shows if `upload`, which came with these `earlier` ones, is later than the latest known upload.
    pub fn is_unordered(&self, upload: &Origin, earlier: &[Origin]) -> bool {
        let known_id =
            self.latest.iter().chain(&self.superseded).filter_map(|origin| origin.attachment_id).max();
        match (upload.attachment_id, known_id) {
            // This is the first download, and a file that came by email was graded before it.
            (Some(_), None) => !self.latest.is_empty() && !self.is_latest_code(upload),
            // A known file that came by email lies beside a new upload from Canvas.
            (None, _) => {
                let is_new =
                    |origin: &Origin| origin.attachment_id > known_id && !origin.has_same_contents(upload);
                self.is_latest_code(upload) && earlier.iter().any(is_new)
            }
            _ => false,
        }
    }

    /// Like [`Self::is_unordered`], for a student of Moodle, whose uploads have no IDs. `is_first_download` is set if
    /// only emailed files have been graded for them.
    pub fn is_unordered_in_moodle(
        &self,
        upload: &Origin,
        earlier: &[Origin],
        is_first_download: bool,
    ) -> bool {
        if self.is_latest_code(upload) {
            let is_known = |origin: &Origin| self.latest.contains(origin) || self.superseded.contains(origin);
            return earlier.iter().any(|origin| origin.contents.is_some() && !is_known(origin));
        }
        !self.latest.is_empty() && (is_first_download || self.unordered.contains(upload))
    }

    /// Whether `upload` is the emailed file, and the instructor has yet to choose between it and another upload.
    pub fn awaits_choice(&self, upload: &Origin) -> bool {
        upload.attachment_id.is_none() && self.is_latest_code(upload) && !self.unordered.is_empty()
    }

    /// Remembers `uploads`, so that they are superseded if the instructor chooses the emailed file.
    pub fn record_unordered(&mut self, uploads: Vec<Origin>) {
        let is_new = |origin: &Origin| !self.latest.contains(origin) && !self.superseded.contains(origin);
        self.unordered.extend(uploads.into_iter().filter(is_new));
    }

    /// Makes `upload` the latest one, which supersedes all others, including the `earlier` ones that came with it.
    pub fn record(&mut self, upload: &Origin, earlier: &[Origin]) {
        // Without an ID, only new code shows that an upload is a later one.
        let is_new =
            upload.attachment_id.is_some() || (upload.contents.is_some() && !self.is_latest_code(upload));
        if is_new {
            self.superseded.append(&mut self.latest);
            self.superseded.remove(upload);
            self.latest.insert(upload.clone());
        }
        if !self.latest.is_empty() {
            self.superseded.extend(earlier.iter().filter(|origin| !self.latest.contains(origin)).cloned());
        }
        if self.is_latest_code(upload) {
            let unordered = std::mem::take(&mut self.unordered);
            // Among uploads from Canvas, the IDs decide.
            if upload.attachment_id.is_none() {
                self.superseded.extend(unordered.difference(&self.latest).cloned());
            }
        }
    }

    /// Whether the latest upload has the code of `upload`. Of several, the one with the highest ID counts.
    fn is_latest_code(&self, upload: &Origin) -> bool {
        let mut latest = self.latest.iter();
        latest.any(|origin| {
            origin.has_same_contents(upload)
                && !origin.attachment_id.is_some_and(|id| self.has_superseded_attachment(id))
        })
    }
}

fn file_name(state: &str, origin: &Origin) -> String {
    let id = origin.attachment_id.map_or(NONE.to_owned(), |id| id.to_string());
    // The hash may come from a `marks.json` that was tampered with.
    let hash = super::single_component(origin.contents.as_deref().unwrap_or(NONE));
    format!("{state}-{id}-{hash}")
}
