//! Seeds a new build directory with the crates that the workspace has already built.

use course_run::cargo::layout::{DEV, Layout};
use course_run::lab::Lab;
use course_run::workspace::{Workspace, files};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::Path;

/// The directory and package name of the crate that unifies the features of third-party dependencies.
pub const WORKSPACE_HACK: &str = "workspace-hack";

/// Copies the workspace's `dev` builds of third-party crates and of the framework to the directory `build`, unless that
/// already has such builds. They are for the subset of the workspace at `root`. No build of a lab is copied, because it
/// contains the solution.
///
/// This saves minutes of build time. Cargo still builds any crate that is missing or was built with different
/// settings. Files are copied rather than linked, so that a student's code cannot modify the workspace's
/// files through them.
pub fn fill_with_framework(workspace: &Workspace, root: &Path, build: &Path) {
    if build.join(DEV).exists() {
        return;
    }
    for directory in ["simnet", "course/run", WORKSPACE_HACK] {
        copy_modification_times(&workspace.root.join(directory), &root.join(directory));
    }
    fill_with(workspace, root, build, |package| is_third_party(package) || is_framework(package));
}

/// Like [`fill_with_framework`], for the Cargo workspace that has the package of `lab`. A practical has its own.
pub fn fill_for(lab: &Lab, workspace: &Workspace, root: &Path, build: &Path) {
    let original = Workspace { root: lab.folder.cargo_workspace(&workspace.root) };
    fill_with_framework(&original, &lab.folder.cargo_workspace(root), build);
}

/// Like [`fill_with_framework`], but also copies the labs, for the unmodified copy of the workspace at `root`.
pub fn fill_with_own_packages(workspace: &Workspace, root: &Path, build: &Path) {
    copy_modification_times(&workspace.root, root);
    fill_with(workspace, root, build, |_| true);
}

fn is_third_party(package: &toml::Value) -> bool {
    package.get("source").is_some()
}

fn is_framework(package: &toml::Value) -> bool {
    let name = package.get("name").and_then(toml::Value::as_str).unwrap_or_default();
    name.starts_with("simnet") || ["simtest", "course-run", WORKSPACE_HACK].contains(&name)
}

/// Gives each file in `copy` that equals its counterpart in `original` the same modification time, so that Cargo
/// rebuilds only what has changed.
fn copy_modification_times(original: &Path, copy: &Path) {
    for file in files::list_recursive(copy).unwrap_or_default() {
        let from = original.join(&file);
        let to = copy.join(&file);
        if fs::read(&from).ok() == fs::read(&to).ok() {
            // After an error the file keeps its newer time, which only causes a rebuild.
            let _ = copy_modification_time(&from, &to);
        }
    }
}

/// Copies the builds of the packages whose entry in the `Cargo.lock` of `root` matches `filter`.
fn fill_with(workspace: &Workspace, root: &Path, build: &Path, filter: fn(&toml::Value) -> bool) {
    if build.join(DEV).exists() {
        return;
    }

    let lock = fs::read_to_string(root.join("Cargo.lock")).unwrap_or_default();
    if copy_units(&Layout::of(&workspace.root, None), build, &package_names(&lock, filter)).is_err() {
        // The copy is only an optimization, so discard it if it is incomplete.
        let _ = fs::remove_dir_all(build.join(DEV));
    }
}

fn copy_units(from: &Layout, build: &Path, packages: &BTreeSet<String>) -> anyhow::Result<()> {
    for unit in from.units(DEV) {
        if !packages.contains(&unit.package) || !unit.is_dependency() {
            continue;
        }
        copy_dir(&unit.directory, &build.join(unit.directory.strip_prefix(&from.build)?))?;
    }
    Ok(())
}

/// Returns the names of the packages in a `Cargo.lock` that match `filter`.
fn package_names(lock: &str, filter: fn(&toml::Value) -> bool) -> BTreeSet<String> {
    let lock: toml::Table = lock.parse().unwrap_or_default();
    let packages = lock.get("package").and_then(toml::Value::as_array).into_iter().flatten();
    packages
        .filter(|package| filter(package))
        .filter_map(|package| package.get("name")?.as_str())
        .map(str::to_owned)
        .collect()
}

/// Recursively copies a directory, preserving modification times.
pub fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let to = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_dir(&entry.path(), &to)?;
        } else {
            copy_file(&entry.path(), &to)?;
        }
    }
    Ok(())
}

/// Copies a file and its modification time, because Cargo rebuilds output that is older than its inputs.
///
/// The copy's permissions follow the current umask, and not the one under which the original was built.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    let mut original = File::open(from)?;
    let mut options = File::options();
    #[cfg(unix)]
    {
        use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
        let is_executable = original.metadata()?.mode() & 0o100 != 0;
        options.mode(if is_executable { 0o777 } else { 0o666 });
    }
    io::copy(&mut original, &mut options.write(true).create(true).truncate(true).open(to)?)?;
    copy_modification_time(from, to)
}

fn copy_modification_time(from: &Path, to: &Path) -> io::Result<()> {
    File::open(to)?.set_modified(fs::metadata(from)?.modified()?)
}
