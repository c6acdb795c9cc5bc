//! The **subject** of an experiment: a lab, or a system file whose nodes are arbitrary commands.

use crate::cargo::layout::{self, Layout};
use crate::lab::{self, Lab};
use crate::program::{self, Profile};
use crate::workspace::{Workspace, is_workspace};
use anyhow::{Context, Result, ensure};
use simnet::WorldKind;
use simnet::text::{quoted, warn};
use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

/// What `run` needs to know about its subject.
pub trait Subject {
    /// Returns the name in reports and file names, such as `07-paxos`.
    fn name(&self) -> &str;
    /// Returns the argument of `run` that selects the subject, such as `07`.
    fn argument(&self) -> String;
    /// Returns the name in captions, such as `Lab 07`.
    fn label(&self) -> String;
    /// Returns the heading of a report.
    fn heading(&self) -> String;
    /// Returns the supported worlds, the default first.
    fn worlds(&self) -> &[WorldKind];
    /// Returns the `requested` experiment file, or else the default one, if there is one.
    fn experiment_file(&self, requested: Option<&Path>) -> Option<PathBuf>;
    /// Returns the experiment that replaces a default one which is too large for real processes, if there is one.
    fn real_experiment(&self) -> Option<PathBuf> {
        None
    }
    /// Returns an experiment that is small enough to draw, if there is one.
    fn small_experiment(&self) -> Option<PathBuf> {
        None
    }
    /// Adds to the JSON report of a run what only the tool knows.
    fn complete_report(&self, line: &str) -> Result<String> {
        Ok(line.to_owned())
    }
    /// Returns the program that performs the runs, after building it if necessary.
    fn program(&self, workspace: &Workspace, profile: Profile) -> Result<PathBuf>;
    /// Returns a command for `program`, to which the caller adds `run` or `nodes`.
    fn command(&self, program: &Path) -> Command;
    /// Returns the path of the system file, or `None` for a lab.
    fn system_file(&self) -> Option<&Path>;
}

/// Returns whether the `argument` of `run` names a system file instead of a lab.
pub fn is_system(argument: &str) -> bool {
    argument.to_lowercase().ends_with(".toml")
}

/// Finds the subject that `argument` names. A system's nodes can run the programs that were built with `profile`.
pub fn find(workspace: &Workspace, argument: &str, profile: Profile) -> Result<Box<dyn Subject>> {
    if !is_system(argument) {
        return Ok(Box::new(lab::find(workspace, argument)?));
    }
    ensure!(cfg!(unix), "a system file needs Linux or macOS; next: use WSL");
    let path = Path::new(argument)
        .canonicalize()
        .with_context(|| format!("cannot read the system file {argument}"))?;
    let name = path.trim_prefix(&workspace.root).display().to_string();

    let programs = built_programs(workspace, profile);
    let warning = other_workspace_warning(workspace, &path, &programs);
    // A run that cannot start has no report with this warning.
    if let Some(warning) = &warning {
        warn(format_args!("warning: {warning}"));
    }

    let mut directories = vec![programs.clone()];
    directories.extend(env::split_paths(&env::var_os("PATH").unwrap_or_default()));
    // `sudo --preserve-env` keeps this variable, but still replaces the PATH.
    if let Some(environment) = env::var_os("VIRTUAL_ENV") {
        let programs = Path::new(&environment).join("bin");
        if programs.is_absolute() && !directories.contains(&programs) {
            directories.insert(1, programs);
        }
    }
    let search_path = env::join_paths(directories)?;
    Ok(Box::new(System {
        argument: argument.to_owned(),
        name,
        path,
        root: workspace.root.clone(),
        programs,
        search_path,
        warning,
    }))
}

/// Returns a warning if the system file at `path` lies in another workspace, whose programs the user may expect.
fn other_workspace_warning(workspace: &Workspace, path: &Path, programs: &Path) -> Option<String> {
    let other = path.ancestors().find(|directory| is_workspace(directory))?;
    if other == workspace.root {
        return None;
    }
    Some(format!(
        "the system file lies in the workspace {}, but its programs come from {}; \
         next: to run that workspace's programs, without a sandbox, repeat the command there",
        other.display(),
        programs.display()
    ))
}

/// Returns the directory of the programs that Cargo has built with `profile`.
pub fn built_programs(workspace: &Workspace, profile: Profile) -> PathBuf {
    let subdirectory = if profile == Profile::Release { layout::RELEASE } else { layout::DEV };
    Layout::of(&workspace.root, None).target.join(subdirectory)
}

impl Subject for Lab {
    fn name(&self) -> &str {
        &self.folder.name
    }

    fn argument(&self) -> String {
        self.short()
    }

    fn label(&self) -> String {
        format!("Lab {}", self.short())
    }

    fn heading(&self) -> String {
        self.title()
    }

    fn worlds(&self) -> &[WorldKind] {
        &self.sheet.worlds
    }

    fn experiment_file(&self, requested: Option<&Path>) -> Option<PathBuf> {
        self.experiment(requested)
    }

    fn real_experiment(&self) -> Option<PathBuf> {
        let real = self.folder.path.join("experiments/real.toml");
        if real.is_file() { Some(real) } else { None }
    }

    fn small_experiment(&self) -> Option<PathBuf> {
        Some(self.folder.path.join(self.sheet.picture.as_ref()?))
    }

    fn program(&self, workspace: &Workspace, profile: Profile) -> Result<PathBuf> {
        program::build(workspace, self, profile)
    }

    fn command(&self, program: &Path) -> Command {
        Command::new(program)
    }

    fn system_file(&self) -> Option<&Path> {
        None
    }
}

/// A system file. The tool's hidden command `system` runs it.
struct System {
    argument: String,
    /// The path, relative to `root` if the file is in the workspace.
    name: String,
    path: PathBuf,
    root: PathBuf,
    /// The first directory of `search_path`.
    programs: PathBuf,
    /// The nodes' `PATH`.
    search_path: OsString,
    warning: Option<String>,
}

impl Subject for System {
    fn name(&self) -> &str {
        &self.name
    }

    fn argument(&self) -> String {
        quoted(&self.argument).into_owned()
    }

    fn label(&self) -> String {
        format!("System {}", self.path.file_name().unwrap_or_default().display())
    }

    fn heading(&self) -> String {
        self.label()
    }

    fn worlds(&self) -> &[WorldKind] {
        &[WorldKind::Local, WorldKind::Mininet]
    }

    fn experiment_file(&self, requested: Option<&Path>) -> Option<PathBuf> {
        requested.map(Path::to_owned)
    }

    fn complete_report(&self, line: &str) -> Result<String> {
        let mut report: serde_json::Value = serde_json::from_str(line)?;
        report["outcome"]["programs"] = self.programs.display().to_string().into();
        if let (Some(warning), Some(notes)) = (&self.warning, report["notes"].as_array_mut()) {
            notes.push(warning.as_str().into());
        }
        Ok(report.to_string())
    }

    fn program(&self, _workspace: &Workspace, _profile: Profile) -> Result<PathBuf> {
        env::current_exe().context("cannot determine the path of this executable")
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.args(["system", &self.name]).current_dir(&self.root).env("PATH", &self.search_path);
        command
    }

    fn system_file(&self) -> Option<&Path> {
        Some(&self.path)
    }
}
