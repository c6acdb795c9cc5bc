//! The one comparison of a run with earlier ones: whether a student's new upload in the download needs `--accept`.
//!
//! Suppose that Ben has 60 points, and the instructor passes last week's download, in which he has 10. His upload
//! differs from the one that was last seen, and earns less, so he is held back. His result keeps what it was compared
//! with, so that a repeated run makes the same comparison.

use super::origin::Origin;
use serde::{Deserialize, Serialize};

/// Where the upload of a result came from, and what it was compared with. It is stored in `marks.json`,
/// and in the record of an upload that is not graded yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadCheck {
    /// Whether the graded upload is an override.
    #[serde(rename = "override")]
    pub is_override: bool,
    /// The student's upload in the last download that had one.
    pub downloaded: Option<Origin>,
    /// If the result is held back, the points of the last one that was not.
    pub released_points: Option<u32>,
    /// What `downloaded` was compared with, for as long as that holds the result back. Without a result, it is
    /// what the result will be compared with.
    pub held_against: Option<LastSeen>,
}

/// What earlier runs have recorded about a student's upload in the download.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastSeen {
    /// The upload that the download had, or `None` if it had none or an unknown one.
    pub upload: Option<Origin>,
    /// The upload that an earlier release has graded, if it may be later than that of the download.
    pub graded: Option<EarlierUpload>,
}

/// The upload of a result before format 10.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EarlierUpload {
    /// The result is for this upload.
    Known(Origin),
    /// A result before format 9 does not say which upload it is for.
    Unknown,
}

impl UploadCheck {
    /// Returns what the next run compares the download with.
    pub fn last_seen(&self) -> LastSeen {
        match &self.held_against {
            Some(last_seen) => last_seen.clone(),
            None => LastSeen { upload: self.downloaded.clone(), graded: None },
        }
    }

    /// Whether a result with `points` must be held back, given what was `last_seen`.
    pub fn fails(&self, last_seen: &LastSeen, points: u32) -> bool {
        let Some(downloaded) = &self.downloaded else { return false };
        let has_changed = last_seen.upload.as_ref() != Some(downloaded);
        if self.is_override {
            return has_changed;
        }

        let is_lower = Some(points) < self.released_points;
        match &last_seen.graded {
            None => has_changed && is_lower,
            Some(EarlierUpload::Known(graded)) => {
                let is_as_late =
                    graded.attachment_id.is_some() && downloaded.attachment_id >= graded.attachment_id;
                !downloaded.has_same_contents(graded) && (is_lower || !is_as_late)
            }
            Some(EarlierUpload::Unknown) => self.released_points.is_some_and(|released| released != points),
        }
    }

    /// Returns why the result is held back, or `None` if it is not.
    pub fn reason(&self) -> Option<String> {
        let reason = match (&self.held_against.as_ref()?.graded, self.released_points) {
            _ if self.is_override => {
                "the upload in the download has changed, and the student has an override".to_owned()
            }
            (None, Some(points)) => {
                format!(
                    "the upload in the download has changed, and earns less than the earlier {points} points"
                )
            }
            (_, Some(points)) => {
                format!(
                    "an earlier release gave {points} points to an upload that may be later than the download's"
                )
            }
            (_, None) => "an earlier release had an upload that may be later than the download's".to_owned(),
        };
        Some(reason)
    }
}
