//! A stub for the instructor commands. In a starter, this file replaces the `teach` module.
//!
//! **Invariant:** only `lib.rs` names `teach`, and only the items that this stub provides.

use crate::feedback::mistakes::Mistake;
use crate::update::from_clone;
use crate::workspace::tasks::Task;
use anyhow::Result;
use course_run::lab::Lab;
use course_run::workspace::Workspace;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

/// The instructor subcommands, of which a starter has only the update from a clone.
#[derive(clap::Subcommand)]
pub enum Command {
    /// In a fresh clone of your instructor's starter: upgrade your own workspace to it, keeping your code
    Starter {
        /// Your own workspace, such as ../my-labs
        workspace: PathBuf,
        /// Merge this clone's files into the workspace
        #[arg(long, required = true)]
        update: bool,
    },
}

impl Command {
    /// Runs the subcommand in the starter `clone`, and returns its exit status.
    pub fn run(&self, clone: &Workspace) -> Result<u8> {
        let Command::Starter { workspace, .. } = self;
        // A starter has no Rust parser, with which to add the lines that silence the warnings of tasks. Only a
        // workspace that lacks those lines would need one.
        from_clone::run(workspace, clone, str::to_owned)
    }
}

/// Always returns `None`, because only grading runs the tool as a helper process.
pub fn called() -> Option<ExitCode> {
    None
}

/// Returns no tasks. A starter reads them from each lab's `tasks.json` instead.
pub fn tasks(_: &Lab) -> Vec<Task> {
    Vec::new()
}

/// Returns no mistakes. A starter reads them from each lab's `mistakes.rot13` instead.
pub fn mistakes(_: &Lab) -> Vec<Mistake> {
    Vec::new()
}

/// Always returns `false`, because a starter has no files for instructors.
pub fn is_for_instructors(_: &str) -> bool {
    false
}

/// Always succeeds, because a starter has no reference solution.
pub fn refuse_stray_solutions(_: &Workspace) -> Result<()> {
    Ok(())
}

/// Omits nothing, because a starter has no files for instructors.
pub fn omit_ignored(_: &Workspace, _: &mut BTreeSet<String>) -> Result<()> {
    Ok(())
}

/// Returns `text` unchanged, because a starter has no solution regions.
pub fn without_solutions(_: &str, text: String) -> Result<String> {
    Ok(text)
}
