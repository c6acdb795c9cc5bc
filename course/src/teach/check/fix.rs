//! `cargo course check --fix`: writes the corrections that the checks have calculated.

use super::{Linter, bugs, figures, lab_table, paths, sizes};
use crate::teach::bugs::{patch, repair};
use anyhow::Result;
use course_run::lab::{self, Folder, Lab};
use course_run::show;
use course_run::workspace::{Workspace, files};
use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;

/// The text that belongs in a part of a file.
pub struct Correction {
    /// The path, relative to the workspace root.
    pub file: String,
    /// The bytes that are replaced. No two corrections of a file overlap.
    pub range: Range<usize>,
    pub text: String,
}

/// A wrong solution or a variant whose diff a [`Correction`] replaces.
pub struct RepairedPatch {
    /// The lab's number, such as `05`.
    pub lab: String,
    pub id: String,
}

/// Corrects the pages and the patches of the labs in `folders`, and the tables of the paths, and prints the files that have
/// changed. Returns the lines that say how to test the repaired patches.
pub fn run(
    workspace: &Workspace,
    folders: &[Folder],
    is_whole_course: bool,
    command: &str,
) -> Result<String> {
    let mut linter = Linter::new(workspace, command);
    // The check that follows reports a lab that cannot be loaded.
    for lab in folders.iter().filter_map(|folder| Lab::load(folder.clone()).ok()) {
        lab_table::check(&mut linter, &lab);
        figures::check(&mut linter, &lab);
        bugs::check_patches(&mut linter, &lab)?;
    }
    if is_whole_course {
        bugs::check_other_patches(&mut linter)?;
    }
    // A file with malformed markers would count as 0 lines in the tables of the paths.
    if let Ok(labs) = lab::all(workspace)
        && labs.iter().all(sizes::are_known)
    {
        paths::check(&mut linter, &labs);
    }

    let mut by_file: BTreeMap<&str, Vec<&Correction>> = BTreeMap::new();
    for correction in &linter.corrections {
        by_file.entry(&correction.file).or_default().push(correction);
    }
    for (file, corrections) in by_file {
        let path = workspace.root.join(file);
        let text = corrected(fs::read_to_string(&path)?, corrections);
        files::write(&path, &text)?;
        if file.ends_with(".patch") {
            repair::store_bases(workspace, &patch::changed_files(&text));
        }
        show::out(&format!("changed {file}\n"));
    }

    let mut next = String::new();
    for (lab, patches) in show::grouped(linter.repaired.iter().map(|patch| (&patch.lab, patch))) {
        let ids: Vec<&str> = patches.iter().map(|patch| patch.id.as_str()).collect();
        next.push_str(&format!(
            "next, to test {}: cargo course bugs {lab} --only {}\n",
            if ids.len() == 1 {
                "the repaired patch".to_owned()
            } else {
                format!("the {} repaired patches", ids.len())
            },
            ids.join(",")
        ));
    }
    Ok(next)
}

fn corrected(mut text: String, mut corrections: Vec<&Correction>) -> String {
    // Replacing the later ranges first keeps the earlier ones valid.
    corrections.sort_by_key(|correction| correction.range.start);
    corrections.dedup_by_key(|correction| correction.range.start);
    for correction in corrections.into_iter().rev() {
        text.replace_range(correction.range.clone(), &correction.text);
    }
    text
}

/// Returns the position in `text` of `part`, which must be a slice of it.
pub fn range_of(text: &str, part: &str) -> Range<usize> {
    let start = part.as_ptr().addr() - text.as_ptr().addr();
    start..start + part.len()
}
