//! `cargo course starter --update`: merges a newer starter into a student's workspace, keeping the student's code.
//!
//! The course's repository generates the newer starter from the reference solution. A student takes it
//! [from a clone](from_clone) of the instructor's starter. Both use the same [`merge`], and collect all changes in one [`Plan`].

pub mod changed_copies;
mod changed_parts;
pub mod from_clone;
mod hand_edits;
pub mod ignored;
pub mod merge;
pub mod own_code;
pub mod own_packages;
pub mod own_settings;
mod solving;

use crate::tree::Tree;
use crate::workspace::given;
use crate::workspace::given::checksums::{self, Checksums};
use crate::workspace::plan::Plan;
use crate::workspace::solved::Solved;
use crate::workspace::{COMMIT_FILE, is_generated};
use anyhow::{Result, bail};
use course_run::cargo;
use course_run::lab::Lab;
use course_run::workspace::Workspace;
use merge::Merge;
use std::path::Path;
use std::process::Command;

/// The latest version of the table that describes a starter in its manifest. Version 1 is not stated there.
pub const STARTER_VERSION: i64 = 2;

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
    /// Inserts the lines that keep the unimplemented tasks of a Rust file free of warnings, as the starter has them.
    pub silence_warnings: fn(&str) -> String,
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

/// Plans the update of a workspace, which the user has named `out`, and returns a summary of the changes.
pub fn plan_merge(plan: &mut Plan, new: &NewStarter, out: &Path) -> Result<String> {
    let base = plan.given()?;
    let old_commit = recorded_commit(plan)?;

    let mut summary = additions(plan.workspace, new, out);
    summary.push_str(&Merge::of(plan, &base, new)?.add_to(plan));
    summary.push_str(&changed_parts::summary(&new.labs, &base, &new.files));
    summary
        .push_str(&format!("\nthe course's commit: was {old_commit}, is now {}\n", recorded_commit(plan)?));

    for path in base.keys() {
        plan.remove(&given::copy_path(path));
    }
    for (path, copy) in checksums::with_copies_of(&new.files) {
        plan.write(&given::copy_path(&path), copy);
    }
    Ok(summary)
}

/// Writes a planned update to disk, and returns a paragraph about its backup. It is empty if there is none.
pub fn apply(mut plan: Plan) -> Result<String> {
    plan.is_update = true;
    let workspace = plan.workspace;
    let backup = plan.apply()?;
    prune_lock(&workspace.root);
    Ok(backup.map(|backup| format!("\n{backup}")).unwrap_or_default())
}

/// Lists what `new` hands out for the first time: each new lab in one line, and then the other files.
fn additions(existing: &Workspace, new: &NewStarter, out: &Path) -> String {
    let checksums = Checksums::read(existing);
    let is_new = |path: &str| match &checksums {
        Some(checksums) => !checksums.contains(path),
        None => !existing.root.join(path).exists(),
    };
    let mut paths: Vec<&String> =
        new.files.keys().filter(|path| is_new(path) && !is_generated(path)).collect();

    let mut lines = String::new();
    for lab in new.labs.iter().filter(|lab| is_new(&lab.file("Cargo.toml"))) {
        lines.push_str(&format!("  {}  {}\n", lab.folder.name, lab.sheet.title));
        paths.retain(|path| !path.starts_with(&lab.file("")));
    }
    for path in paths {
        lines.push_str(&format!("  {path}\n"));
    }
    if lines.is_empty() { lines } else { format!("\nadded to {}:\n{lines}", out.display()) }
}

fn recorded_commit(plan: &Plan) -> Result<String> {
    let file = plan.read(COMMIT_FILE)?;
    let text = file.as_ref().and_then(|file| file.text()).unwrap_or_default();
    let commits = Vec::from_iter(text.split_whitespace());
    Ok(if commits.is_empty() { UNKNOWN_COMMIT.to_owned() } else { commits.join(" or ") })
}

/// Removes unused packages from `Cargo.lock`, so that `--locked` builds work.
///
/// Errors are ignored, because the first build also updates the lock file.
pub fn prune_lock(out: &Path) {
    let arguments = ["update", "--workspace", "--offline", "--quiet"];
    let _ = Command::new(cargo::program()).current_dir(out).args(arguments).output();
}
