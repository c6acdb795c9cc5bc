//! Keeps the versions of files that `reset` or an update replaces.

use crate::tree::{self, File};
use anyhow::Result;
use course_run::workspace::{Workspace, files};

/// The directory that holds the backups. It is hidden, so grading ignores it.
pub const FOLDER: &str = ".replaced";

/// Saves `file` under the first number that has no backup of `path`, and returns the backup's path.
pub fn save(workspace: &Workspace, path: &str, file: &File) -> Result<String> {
    // This works whatever the workspace's own `.gitignore` says.
    files::write(&workspace.root.join(FOLDER).join(".gitignore"), "*\n")?;

    let mut candidates = (1..).map(|number| format!("{FOLDER}/{number}/{path}"));
    let backup =
        candidates.find(|backup| !workspace.root.join(backup).exists()).expect("the numbers do not end");
    tree::write_file(&workspace.root.join(&backup), file)?;
    Ok(backup)
}
