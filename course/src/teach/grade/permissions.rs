//! File permissions, where a submission shares the file system of a container.
//!
//! The compiler runs there as a user without rights, and `include_str!` in a student's file reads any file that this user can read. So only root may
//! read the folders with solutions, seeds, other submissions and results.

use crate::teach::tree::{mode, set_mode};
use crate::workspace::files;
use anyhow::{Context, Result, bail};
use std::path::{Path, PathBuf};

/// Removes the permissions on files and folders for all but their owner.
pub fn keep_from_others<'a>(paths: impl Iterator<Item = &'a Path>) -> Result<()> {
    for path in paths {
        let mode = mode(path)?;
        if mode & 0o077 != 0 {
            set_mode(path, mode & 0o700).with_context(|| {
                format!("students' programs could read {0}; next: chmod go= {0}", path.display())
            })?;
        }
    }
    Ok(())
}

/// Makes a folder that every user can reach, and returns its absolute path.
pub fn open_folder(path: &Path) -> Result<PathBuf> {
    files::make(path)?;
    let path = path.canonicalize()?;
    set_mode(&path, 0o755)?;
    // The files that the tool writes into it must be readable, too.
    #[cfg(unix)]
    rustix::process::umask(rustix::fs::Mode::WGRP | rustix::fs::Mode::WOTH);
    expect_open(&path, "choose another folder with --in-container=FOLDER")?;
    Ok(path)
}

/// Refuses a folder that some users cannot reach.
pub fn expect_open(path: &Path, next: &str) -> Result<()> {
    for folder in path.ancestors() {
        if mode(folder)? & 0o001 == 0 {
            bail!(
                "students' programs run as a user who cannot get to {}, because {} is shut; next: {next}",
                path.display(),
                folder.display()
            );
        }
    }
    Ok(())
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn solutions_are_shut_and_a_compiler_behind_a_shut_folder_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let (home, tool) = (folder.path().join("home"), folder.path().join("home/rust"));
        files::make(&tool).unwrap();
        set_mode(folder.path(), 0o755).unwrap();
        assert_eq!(open_folder(&tool).unwrap(), tool.canonicalize().unwrap());
        keep_from_others([home.as_path()].into_iter()).unwrap();
        assert_eq!(mode(&home).unwrap(), 0o700);
        let error = expect_open(&tool, "move it").unwrap_err().to_string();
        assert!(error.contains("home is shut; next: move it"), "{error}");
    }
}
