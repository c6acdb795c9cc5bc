//! Sets the file permissions that decide what the sandbox's user can read, if the tool runs as root.
//!
//! That user must be able to read the build, whatever the instructor's umask is. With `--in-container`, submissions also
//! share the container's file system, and `include_str!` in a student's file can read any file that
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

/// Calls `build` with the umask 022, and then restores the user's, which applies to the results. No other thread may write
/// a file meanwhile.
pub fn with_public_umask<T>(build: impl FnOnce() -> T) -> T {
    #[cfg(unix)]
    let of_user = rustix::process::umask(rustix::fs::Mode::WGRP | rustix::fs::Mode::WOTH);
    let result = build();
    #[cfg(unix)]
    rustix::process::umask(of_user);
    result
}

/// Returns whether every user can read all libraries that Cargo has built in the directory `build`.
pub fn has_public_libraries(build: &Path) -> bool {
    let allows = |path: &Path, bits: u32| mode(path).is_ok_and(|mode| mode & bits == bits);
    if !allows(build, 0o005) {
        return false;
    }
    for path in files::entries(build) {
        let extension = path.extension().unwrap_or_default().to_string_lossy();
        let is_public = if path.is_dir() && !path.is_symlink() {
            // The compiler keeps its caches private, and a submission's build does not use them.
            path.ends_with("incremental") || has_public_libraries(&path)
        } else {
            !["rlib", "rmeta", "so", "a"].contains(&&*extension) || allows(&path, 0o004)
        };
        if !is_public {
            return false;
        }
    }
    true
}

/// Creates a world-readable directory, and returns its absolute path.
pub fn create_public_dir(path: &Path) -> Result<PathBuf> {
    files::create_dir(path)?;
    let path = path.canonicalize()?;
    set_mode(&path, 0o755)?;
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
    fn private_library_is_found_at_any_depth() {
        let dir = tempfile::tempdir().unwrap();
        let library = dir.path().join("debug/liba.rlib");
        files::write(&library, "").unwrap();
        let paths = [dir.path(), library.parent().unwrap(), &library];
        for path in paths {
            set_mode(path, 0o755).unwrap();
        }
        assert!(has_public_libraries(dir.path()));

        for path in paths {
            set_mode(path, 0o750).unwrap();
            assert!(!has_public_libraries(dir.path()), "{}", path.display());
            set_mode(path, 0o755).unwrap();
        }
    }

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
