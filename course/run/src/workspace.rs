//! Locates the course's Cargo workspace.

pub mod files;

use anyhow::{Context, Result, bail};
use simnet::text::quoted;
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The workspace that a command works on.
pub struct Workspace {
    /// The absolute path of the directory that contains the workspace's `Cargo.toml`.
    pub root: PathBuf,
}

impl Workspace {
    /// Finds the workspace. Tries `COURSE_ROOT`, then the current directory and its ancestors, and finally
    /// the checkout from which `cargo course` was built.
    pub fn find() -> Result<Self> {
        if let Some(named) = env::var_os("COURSE_ROOT") {
            let root = PathBuf::from(named);
            if !is_workspace(&root) {
                bail!(
                    "COURSE_ROOT={} is not a directory whose Cargo.toml has a [workspace] table; next: correct it, or unset COURSE_ROOT",
                    root.display()
                );
            }
            return Self::at(&root);
        }
        let current_dir = env::current_dir().context("cannot determine the current directory")?;
        // `cargo run` sets this variable, which locates the checkout if the user passed --manifest-path from
        // outside it.
        let started = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
        if let Some(root) = current_dir
            .ancestors()
            .chain(started.iter().flat_map(|start| start.ancestors()))
            .find(|folder| is_course(folder))
        {
            return Self::at(root);
        }
        bail!(
            "{} is not in a checkout of the course; next: cd to one, or set COURSE_ROOT",
            current_dir.display()
        )
    }

    /// Returns the workspace whose root directory is `root`.
    pub fn at(root: &Path) -> Result<Self> {
        let root = root.canonicalize().with_context(|| format!("cannot read {}", root.display()))?;
        Ok(Workspace { root })
    }

    /// Treats the current directory as the workspace, for commands that do not need a checkout.
    pub fn elsewhere() -> Result<Self> {
        Self::at(Path::new("."))
    }

    /// Returns whether the root is a course checkout or a starter, as opposed to an unrelated directory.
    pub fn has_sources(&self) -> bool {
        is_course(&self.root)
    }

    /// Returns whether the manifest sets `starter = true` in `[workspace.metadata.course]`.
    pub fn is_starter(&self) -> bool {
        self.metadata("course", "starter").and_then(|value| value.as_bool()) == Some(true)
    }

    /// Returns the labs that students are assigned, if this is a starter (a student's workspace) that also
    /// includes other labs only as dependencies. Otherwise, the list is empty.
    pub fn assigned_labs(&self) -> Vec<String> {
        self.metadata("course", "labs").and_then(|labs| labs.try_into().ok()).unwrap_or_default()
    }

    /// Reads `key` from `[workspace.metadata.<table>]` in the workspace manifest.
    pub fn metadata(&self, table: &str, key: &str) -> Option<toml::Value> {
        let text = files::read(&self.root.join("Cargo.toml")).ok()?;
        let manifest = text.parse::<toml::Table>().ok()?;
        manifest.get("workspace")?.get("metadata")?.get(table)?.get(key).cloned()
    }

    /// Returns the environment variable that passes the current commit to a run, for its trace header. The
    /// commit has the suffix `-dirty` if there are uncommitted changes. Returns `None` outside a git
    /// repository.
    pub fn commit_variable(&self) -> Option<(&'static str, String)> {
        let mut git = Command::new("git");
        git.current_dir(&self.root).args(["describe", "--always", "--dirty", "--abbrev=12", "--exclude=*"]);
        let output = git.output().ok().filter(|output| output.status.success())?;
        Some(("COURSE_COMMIT", String::from_utf8(output.stdout).ok()?.trim().to_owned()))
    }

    /// Returns the directory for the tool's generated files, which git ignores. Cargo may build
    /// [elsewhere](crate::cargo::layout::Layout).
    pub fn target(&self) -> PathBuf {
        self.root.join("target")
    }

    /// Formats `path` for display, relative to the current directory if it is inside it.
    pub fn shown(&self, path: &Path) -> String {
        let current_dir =
            env::current_dir().and_then(|current_dir| current_dir.canonicalize()).unwrap_or_default();
        path.trim_prefix(&current_dir).display().to_string()
    }

    /// Formats `path` for display, and quotes it for use in a shell command.
    pub fn quoted_path(&self, path: &Path) -> String {
        quoted(&self.shown(path)).into_owned()
    }
}

fn is_course(folder: &Path) -> bool {
    is_workspace(folder) && folder.join("course").is_dir()
}

pub(crate) fn is_workspace(folder: &Path) -> bool {
    files::read(&folder.join("Cargo.toml"))
        .is_ok_and(|text| text.lines().any(|line| line.trim() == "[workspace]"))
}
