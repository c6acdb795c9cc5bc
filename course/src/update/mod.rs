//! `cargo course starter --update`: merges a newer starter into a student's workspace, keeping the student's code.
//!
//! The course's repository generates the newer starter from the reference solution. A student takes it
//! [from a clone](from_clone) of the instructor's starter. Both use the same [`merge`].

pub mod backup;
pub mod changed_copies;
mod changed_parts;
pub mod from_clone;
pub mod git;
mod hand_edits;
pub mod merge;
pub mod own_packages;
pub mod own_settings;
mod solving;

use crate::learn::solved::Solved;
use crate::testing::given::{self, checksums};
use crate::tree::{self, Tree};
use anyhow::{Result, bail};
use course_run::cargo;
use course_run::lab::Lab;
use course_run::workspace::{Workspace, files};
use merge::Merge;
use std::path::Path;
use std::process::Command;

/// The latest version of the table that describes a starter in its manifest. Version 1 is not stated there.
pub const STARTER_VERSION: i64 = 2;

/// The file of a starter that names the commit of the course from which it was generated.
pub const COMMIT_FILE: &str = ".course-commit";

/// What stands for the commit of a course that is not a git repository.
pub const UNKNOWN_COMMIT: &str = "unknown";

/// The starter to which a workspace is updated.
pub struct NewStarter {
    /// All files, without `.given/`.
    pub files: Tree,
    /// The labs and the primer.
    pub labs: Vec<Lab>,
    /// The parts that come with their solutions.
    pub solved: Solved,
}

/// Fails with the advice `next` if the `existing` workspace is from a later release than this tool.
pub fn ensure_known_version(existing: &Workspace, next: &str) -> Result<()> {
    if let Some(toml::Value::Integer(version)) = existing.metadata("course", "version")
        && version > STARTER_VERSION
    {
        bail!(
            "{} is a starter of version {version}, but this tool writes version {STARTER_VERSION}; next: {next}",
            existing.root.display()
        );
    }
    Ok(())
}

/// Updates the `existing` workspace, which the user has named `out`, and returns a summary of the changes.
pub fn apply(new: NewStarter, existing: &Workspace, out: &Path) -> Result<String> {
    let NewStarter { files, labs, solved } = new;
    let old_commit = recorded_commit(existing);
    let mut summary = String::new();
    for lab in labs.iter().filter(|lab| !existing.root.join(&lab.folder.name).is_dir()) {
        if summary.is_empty() {
            summary = format!("\nadded to {}:\n", out.display());
        }
        summary.push_str(&format!("  {}  {}\n", lab.folder.name, lab.sheet.title));
    }

    summary.push_str(&Merge::of(existing, &labs, &files, &solved)?.write(existing)?);
    summary.push_str(&changed_parts::summary(&labs, &merge::read_given(existing)?, &files));
    summary.push_str(&format!(
        "\nthe course's commit: was {old_commit}, is now {}\n",
        recorded_commit(existing)
    ));
    tree::write(&existing.root.join(given::FOLDER), &checksums::with_copies_of(&files))?;
    prune_lock(&existing.root);
    Ok(summary)
}

fn recorded_commit(workspace: &Workspace) -> String {
    let text = files::read(&workspace.root.join(COMMIT_FILE)).unwrap_or_default();
    text.lines().next().unwrap_or(UNKNOWN_COMMIT).to_owned()
}

/// Removes unused packages from `Cargo.lock`, so that `--locked` builds work.
///
/// Errors are ignored, because the first build also updates the lock file.
pub fn prune_lock(out: &Path) {
    let arguments = ["update", "--workspace", "--offline", "--quiet"];
    let _ = Command::new(cargo::program()).current_dir(out).args(arguments).output();
}
