//! Runs git, and queries the repository of a workspace.

use crate::tree::{self, File, Tree};
use anyhow::{Context, Result, ensure};
use course_run::workspace::Workspace;
use std::env;
use std::io::Write;
use std::process::Command;
use tempfile::{NamedTempFile, TempPath};

/// Returns a git command for files outside any repository. Its result does not depend on the user's language or
/// settings, such as `core.autocrlf`.
pub fn with_defaults() -> Command {
    let mut git = Command::new("git");
    git.env("LC_ALL", "C").env("GIT_CONFIG_NOSYSTEM", "1");
    for variable in ["HOME", "XDG_CONFIG_HOME", "GIT_CONFIG_GLOBAL", "GIT_CONFIG_COUNT"] {
        git.env_remove(variable);
    }
    git
}

/// Runs git in `workspace`, and returns its output. Returns `None` if it fails, or if the workspace is not the root of a
/// repository.
pub fn git_bytes(workspace: &Workspace, arguments: &[&str]) -> Option<Vec<u8>> {
    if !workspace.root.join(".git").exists() {
        return None;
    }
    let output = Command::new("git").current_dir(&workspace.root).args(arguments).output().ok()?;
    if output.status.success() { Some(output.stdout) } else { None }
}

/// Like [`git_bytes`], but returns text without its final line break.
pub fn git(workspace: &Workspace, arguments: &[&str]) -> Option<String> {
    Some(String::from_utf8_lossy(&git_bytes(workspace, arguments)?).trim_end().to_owned())
}

/// Whether `workspace` was cloned without its whole history.
pub fn is_shallow(workspace: &Workspace) -> bool {
    git(workspace, &["rev-parse", "--is-shallow-repository"]).as_deref() == Some("true")
}

/// Runs a three-way merge with `git merge-file` and its `flags`. Returns `None` if there is a conflict or git is
/// not installed.
pub fn merge_file(local: &File, base: &File, new: &File, flags: &[&str]) -> Result<Option<Vec<u8>>> {
    // `git merge-file` takes the local version, the base, and the other version, in that order.
    let versions = [private_copy(local)?, private_copy(base)?, private_copy(new)?];
    let mut git = with_defaults();
    git.current_dir(env::temp_dir()).args(["merge-file", "--stdout", "--quiet"]).args(flags).args(&versions);
    match git.output() {
        Ok(output) if output.status.success() => Ok(Some(output.stdout)),
        _ => Ok(None),
    }
}

/// Returns what `git diff` with these `flags` prints in a repository whose files have changed from `before` to `after`.
#[allow(dead_code, reason = "only instructors' commands use it")]
pub fn diff(before: &Tree, after: &Tree, flags: &[&str]) -> Result<String> {
    let scratch = tempfile::tempdir()?;
    tree::set_mode(scratch.path(), 0o700)?;
    tree::write(&scratch.path().join("a"), before)?;
    tree::write(&scratch.path().join("b"), after)?;

    let mut git = with_defaults();
    git.current_dir(scratch.path()).args([
        "diff",
        "--no-index",
        "--no-prefix",
        "--no-ext-diff",
        "--no-renames",
        "--abbrev=12",
    ]);
    let output =
        git.env_remove("GIT_DIFF_OPTS").args(flags).args(["a", "b"]).output().context("cannot run `git`")?;
    // The status is 1 if the files differ.
    ensure!(
        matches!(output.status.code(), Some(0 | 1)),
        "{}",
        String::from_utf8_lossy(&output.stderr).trim()
    );

    // For an added or a removed file, git names the same directory twice.
    let mut diff = String::from_utf8(output.stdout)?;
    for path in before.keys().chain(after.keys()) {
        for dir in ["a", "b"] {
            diff = diff.replace(
                &format!("diff --git {dir}/{path} {dir}/{path}\n"),
                &format!("diff --git a/{path} b/{path}\n"),
            );
        }
    }
    Ok(diff)
}

/// Writes `file` to a temporary file that only this user can read.
fn private_copy(file: &File) -> Result<TempPath> {
    let failure = || format!("cannot write to the temporary directory {}", env::temp_dir().display());
    let mut copy = NamedTempFile::new().with_context(failure)?;
    copy.write_all(&file.bytes).with_context(failure)?;
    Ok(copy.into_temp_path())
}
