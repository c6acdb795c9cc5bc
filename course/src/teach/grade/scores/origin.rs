//! The **origin** of a result: which of a student's uploads has earned it.

use serde::{Deserialize, Serialize};

/// What distinguishes one upload of a student from the others. It is stored in `marks.json`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Origin {
    /// The highest ID that Canvas has given to one of the files, if they came from there.
    pub attachment_id: Option<u64>,
    /// A hash of the code and the design document, if the upload has any.
    pub contents: Option<String>,
}

impl Origin {
    /// Whether both uploads have code, and it is the same.
    pub fn has_same_contents(&self, other: &Origin) -> bool {
        self.contents.is_some() && self.contents == other.contents
    }
}
