//! Sets file permissions for `--in-container`, where submissions share the container's file system.
//!
//! The compiler runs as an unprivileged user, and `include_str!` in a student's file can read any file that
//! this user can. Only root may therefore read the directories with solutions, seeds, other submissions and
//! results.

use crate::tree::{mode, set_mode};
use anyhow::{Context, Result, bail};
use course_run::workspace::files;
use std::path::{Path, PathBuf};

/// Removes all group and other permissions from `paths`.
pub fn make_private<'a>(paths: impl Iterator<Item = &'a Path>) -> Result<()> {
    for path in paths {
        let mode = mode(path)?;
        if mode & 0o077 != 0 {
            set_mode(path, mode & 0o700).with_context(|| {
                format!("submissions could read {0}; next: chmod go= {0}", path.display())
            })?;
        }
    }
    Ok(())
}

/// Creates a world-readable directory, and returns its absolute path.
pub fn create_public_dir(path: &Path) -> Result<PathBuf> {
    files::create_dir(path)?;
    let path = path.canonicalize()?;
    set_mode(&path, 0o755)?;
    // The files that the tool creates in it must be world-readable too.
    #[cfg(unix)]
    rustix::process::umask(rustix::fs::Mode::WGRP | rustix::fs::Mode::WOTH);
    ensure_accessible(&path, "choose another directory with --in-container=DIR")?;
    Ok(path)
}

/// Fails unless every user can traverse `path` and all of its ancestors. `next` is the advice for the error
/// message.
pub fn ensure_accessible(path: &Path, next: &str) -> Result<()> {
    for dir in path.ancestors() {
        if mode(dir)? & 0o001 == 0 {
            bail!(
                "submissions run as an unprivileged user who cannot access {}, because {} is not world-executable; next: {next}",
                path.display(),
                dir.display()
            );
        }
    }
    Ok(())
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn toolchain_under_a_private_directory_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let (home, tool) = (dir.path().join("home"), dir.path().join("home/rust"));
        files::create_dir(&tool).unwrap();
        set_mode(&tool, 0o755).unwrap();
        make_private([home.as_path()].into_iter()).unwrap();
        assert_eq!(mode(&home).unwrap(), 0o700);
        let error = ensure_accessible(&tool, "move it").unwrap_err().to_string();
        assert!(error.contains("home is not world-executable; next: move it"), "{error}");
    }
}
