//! Finds the course: the folder that holds the workspace's `Cargo.toml`.

pub mod files;

use anyhow::{Context, Result, bail};
use simnet::text::quoted;
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The workspace that a command works on.
pub struct Workspace {
    /// The folder of the workspace's `Cargo.toml`, absolute.
    pub root: PathBuf,
}

impl Workspace {
    /// Finds the workspace: the one that `COURSE_ROOT` names, else the nearest one above the current folder, else the one that `cargo course` was
    /// started from.
    pub fn find() -> Result<Self> {
        if let Some(named) = env::var_os("COURSE_ROOT") {
            let root = PathBuf::from(named);
            if !is_workspace(&root) {
                bail!(
                    "read COURSE_ROOT={}, expected a folder whose Cargo.toml has a [workspace]; correct it, or: unset COURSE_ROOT",
                    root.display()
                );
            }
            return Self::at(&root);
        }
        let here = env::current_dir().context("the current folder cannot be read")?;
        // `cargo run` sets the package's folder, which helps after a call with --manifest-path from elsewhere.
        let started = env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
        if let Some(root) = here
            .ancestors()
            .chain(started.iter().flat_map(|start| start.ancestors()))
            .find(|folder| is_course(folder))
        {
            return Self::at(root);
        }
        bail!("{} is not in a checkout of the course; cd to one, or name it in COURSE_ROOT", here.display())
    }

    /// The workspace at a known place.
    pub fn at(root: &Path) -> Result<Self> {
        let root = root.canonicalize().with_context(|| format!("{} cannot be read", root.display()))?;
        Ok(Workspace { root })
    }

    /// The current folder, for commands that work outside of any checkout.
    pub fn elsewhere() -> Result<Self> {
        Self::at(Path::new("."))
    }

    /// Whether this is a checkout of the course, or a starter.
    pub fn has_sources(&self) -> bool {
        is_course(&self.root)
    }

    /// Whether this is a starter, as its manifest says: `[workspace.metadata.course]`, `starter = true`.
    pub fn is_starter(&self) -> bool {
        self.says("course", "starter").and_then(|says| says.as_bool()) == Some(true)
    }

    /// The labs of a starter that are to be done, where it has others only because these import them; else none.
    pub fn to_do(&self) -> Vec<String> {
        self.says("course", "labs").and_then(|labs| labs.try_into().ok()).unwrap_or_default()
    }

    /// A value of `[workspace.metadata.TABLE]`.
    pub fn says(&self, table: &str, key: &str) -> Option<toml::Value> {
        let text = std::fs::read_to_string(self.root.join("Cargo.toml")).ok()?;
        let manifest = text.parse::<toml::Table>().ok()?;
        manifest.get("workspace")?.get("metadata")?.get(table)?.get(key).cloned()
    }

    /// The variable that passes the commit to a run, for the header of its trace, with `-dirty` where files differ from it; none outside of git.
    pub fn commit_variable(&self) -> Option<(&'static str, String)> {
        let mut git = Command::new("git");
        git.current_dir(&self.root).args(["describe", "--always", "--dirty", "--abbrev=12", "--exclude=*"]);
        let told = git.output().ok().filter(|told| told.status.success())?;
        Some(("COURSE_COMMIT", String::from_utf8(told.stdout).ok()?.trim().to_owned()))
    }

    /// The folder for the tool's own files, which git ignores.
    pub fn target(&self) -> PathBuf {
        self.root.join("target")
    }

    /// A path as a person at the prompt would type it: relative when it lies below the current folder.
    pub fn shown(&self, path: &Path) -> String {
        let here = env::current_dir().and_then(|here| here.canonicalize()).unwrap_or_default();
        path.strip_prefix(&here).unwrap_or(path).display().to_string()
    }

    /// The same path as a word of a command to be pasted.
    pub fn word(&self, path: &Path) -> String {
        quoted(&self.shown(path)).into_owned()
    }
}

fn is_course(folder: &Path) -> bool {
    is_workspace(folder) && folder.join("course").is_dir()
}

fn is_workspace(folder: &Path) -> bool {
    std::fs::read_to_string(folder.join("Cargo.toml"))
        .is_ok_and(|text| text.lines().any(|line| line.trim() == "[workspace]"))
}
