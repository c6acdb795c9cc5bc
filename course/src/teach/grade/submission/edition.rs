//! Finds the files of an upload that were written for another [edition](course_run::lab::Manifest::edition) of the lab.
//!
//! Grading takes a student file whole. Its provided lines may not compile in another edition, which would cost points
//! although the student's own code is right.
//!
//! A file has the edition of the nearest `lab.toml` above it in the same archive or directory. It has the first edition
//! if there is none, or if an update could not merge it.

use super::versions::Version;
use crate::teach::grade::download::archive::Found;
use crate::workspace::second_version;
use course_run::lab::{self, FIRST_EDITION, Lab};
use serde::{Deserialize, Serialize};
use std::num::NonZeroU32;
use std::path::Path;

/// How the edition of an upload differs from the course's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OtherEdition {
    /// The student has to update their workspace.
    Older,
    /// The instructor has to update the course that grades.
    Newer,
}

/// Compares the edition of `version`, which is among the `found` files, with that of `lab`. If they differ, returns how,
/// and a message.
pub fn compare(version: &Version, found: &Found, lab: &Lab) -> Option<(OtherEdition, String)> {
    let path = &version.path;
    let conflict = second_version(path);
    let (edition, origin) = if found.edition_files.contains_key(&conflict) {
        (FIRST_EDITION, format!("an update has left {conflict} unmerged, so the upload counts as"))
    } else if let Some(edition) = nearest_manifest(path, found).and_then(edition_in) {
        (edition, "the upload has".to_owned())
    } else {
        (FIRST_EDITION, format!("no {} gives the edition of {path}, so the upload counts as", lab::MANIFEST))
    };

    let current = lab.sheet.edition;
    if edition == current {
        return None;
    }
    let other = if edition < current { OtherEdition::Older } else { OtherEdition::Newer };
    Some((other, format!("{origin} edition {edition} of the lab, but edition {current} is graded")))
}

fn nearest_manifest<'a>(path: &str, found: &'a Found) -> Option<&'a [u8]> {
    for directory in Path::new(path).ancestors().skip(1) {
        if let Some(bytes) = found.edition_files.get(directory.join(lab::MANIFEST).to_str()?) {
            return Some(bytes);
        }
    }
    None
}

/// Reads only the edition of a `manifest`, because that of another release may have keys that this one would reject.
fn edition_in(manifest: &[u8]) -> Option<NonZeroU32> {
    let table: toml::Table = String::from_utf8_lossy(manifest).parse().ok()?;
    match table.get("edition") {
        Some(value) => value.clone().try_into().ok(),
        None => Some(FIRST_EDITION),
    }
}
