//! Undoes the edits in `.given/` before an update, which would otherwise take a student's code for the course's.

use super::backup;
use crate::testing::given::FOLDER;
use crate::testing::given::checksums::Checksums;
use crate::tree::{self, Tree};
use anyhow::{Context, Result};
use course_run::show;
use course_run::workspace::Workspace;
use std::fs;

/// Backs up and names each changed copy in the `existing` workspace.
///
/// The copy is restored if the real file or the `new` starter still has the original. Otherwise it is removed, so that
/// the merge has no base for that file.
pub fn undo(existing: &Workspace, new: &Tree) -> Result<()> {
    let Some(checksums) = Checksums::read(existing) else { return Ok(()) };
    let changed = checksums.changed_copies(existing);
    if !changed.is_empty() {
        show::out(&format!("\nwarning: these copies had changed, and this update restores {FOLDER}/:\n"));
    }

    for path in &changed {
        let copy = existing.root.join(FOLDER).join(path);
        show::out(&format!("  {FOLDER}/{path}\n"));
        if copy.is_file() {
            let backup = backup::save(existing, path, &tree::read_file(&copy)?)?;
            fs::remove_file(&copy).with_context(|| format!("cannot remove {}", copy.display()))?;
            show::out(&format!(
                "    saved as {backup}\n    move any work of yours to the real file, {path}\n"
            ));
        }

        let real = tree::read_existing(&existing.root, [path.as_str()])?;
        let mut versions = new.get(path).into_iter().chain(real.get(path));
        if let Some(original) = versions.find(|file| checksums.is_original(path, &file.bytes)) {
            tree::write_file(&copy, original)?;
        }
    }
    Ok(())
}
