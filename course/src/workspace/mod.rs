//! What a student's workspace contains, and safe changes to it.
//!
//! Code belongs here if it needs neither a build nor a test's result: the tasks, the parts that are assigned, solved or
//! skipped, the command lines that name them, the files as they were handed out, and their backups.
//! [`course_run::workspace`] finds the workspace's directory.

pub mod backup;
pub mod command_line;
pub mod git;
pub mod given;
pub mod leftovers;
pub mod modules;
pub mod own_parts;
pub mod paths;
pub mod plan;
pub mod route;
#[allow(dead_code, reason = "only the instructor commands use some methods")]
pub mod selection;
pub mod skipped;
pub mod solved;
pub mod tasks;

use std::collections::BTreeMap;

/// The workspace's manifest, which also lists the student's own packages.
pub const ROOT_MANIFEST: &str = "Cargo.toml";

/// The lock file is never merged, because Cargo regenerates it for the packages in the starter.
pub const LOCK_FILE: &str = "Cargo.lock";

/// The file of a starter that names the commit of the course from which it was generated.
///
/// It changes with every fix, so git merges it by keeping the lines of both sides. After a rebase, any of them can be
/// the latest.
pub const COMMIT_FILE: &str = ".course-commit";

/// A student's files, keyed by their path within the lab.
pub type Files = BTreeMap<String, Vec<u8>>;

/// The end of the name of a [`second_version`].
pub const SECOND_VERSION_SUFFIX: &str = ".new";

/// Returns the path at which an update saves the course's version of the student file at `path` after a conflict.
pub fn second_version(path: &str) -> String {
    format!("{path}{SECOND_VERSION_SUFFIX}")
}

/// Whether a program writes the file at `path`, so that it has no copy in `.given/`, no merge and no backup.
pub fn is_generated(path: &str) -> bool {
    path == LOCK_FILE || path == COMMIT_FILE
}
