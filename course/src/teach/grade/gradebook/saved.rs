//! The files in the results from which later runs take the roster and the manual points.

use super::super::results;
use crate::teach::grade::platform::roster::Roster;
use anyhow::Result;
use course_run::workspace::files;
use std::path::Path;

/// The manual points, which later runs use unless they are given others.
pub const MANUAL_POINTS: &str = "saved-manual.json";

/// The copy of the roster, which later runs use unless they are given another roster.
const ROSTER: &str = "saved-roster.csv";

/// The copy of the earlier Canvas export that supplies the groups or the grades which the roster lacks.
const SUPPLEMENT: &str = "saved-supplement.csv";

/// Returns the `given` roster, or else the one that is saved in `dir`. It is supplemented from an earlier roster in
/// `dir`, if that has the groups or the grades that it lacks.
pub fn read_roster(dir: &Path, given: Option<Roster>) -> Result<Option<Roster>> {
    let mut roster = match given {
        Some(roster) => roster,
        None if dir.join(ROSTER).is_file() => Roster::read_saved(&dir.join(ROSTER))?,
        None => return Ok(None),
    };
    for name in [ROSTER, SUPPLEMENT] {
        let path = dir.join(name);
        if roster.needs_supplement() && path.is_file() {
            roster.supplement_with(Roster::read_saved(&path)?);
        }
    }
    Ok(Some(roster))
}

/// Saves `roster` and its supplement in `out`, in place of the earlier ones.
pub fn write_roster(out: &Path, roster: Option<&Roster>) -> Result<()> {
    // The supplement may be the earlier roster, so it is saved before that is replaced.
    match roster.and_then(|roster| roster.supplement.as_ref()) {
        Some(text) => files::write(&out.join(SUPPLEMENT), text)?,
        None => results::remove(&out.join(SUPPLEMENT))?,
    }
    match roster {
        Some(roster) => files::write(&out.join(ROSTER), &roster.text),
        None => results::remove(&out.join(ROSTER)),
    }
}
