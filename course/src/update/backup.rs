//! Keeps the versions of files that `reset` or an update replaces.

use crate::tree::{self, File};
use anyhow::Result;
use course_run::workspace::{Workspace, files};

/// The directory that holds the backups. It is hidden, so grading ignores it.
pub const FOLDER: &str = ".replaced";

/// The directory for the backups of an update without checksums. Most of those files have no changes, so they stay out
/// of the source tree.
pub const UNVERIFIED_FOLDER: &str = "target/replaced";

/// Saves `file` under the first number that has no backup of `path`, and returns the backup's path.
pub fn save(workspace: &Workspace, path: &str, file: &File) -> Result<String> {
    save_in(FOLDER, workspace, path, file)
}

/// Like [`save`], in `folder`.
pub fn save_in(folder: &str, workspace: &Workspace, path: &str, file: &File) -> Result<String> {
    // This works whatever the workspace's own `.gitignore` says.
    files::write(&workspace.root.join(folder).join(".gitignore"), "*\n")?;

    let mut candidates = (1..).map(|number| format!("{folder}/{number}/{path}"));
    let backup =
        candidates.find(|backup| !workspace.root.join(backup).exists()).expect("the numbers do not end");
    tree::write_file(&workspace.root.join(&backup), file)?;
    Ok(backup)
}
