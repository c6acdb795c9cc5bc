//! Finds the builds that Cargo takes for up to date, although they are of other code.
//!
//! Cargo identifies a package by its path within the workspace, and compares only modification times. After `mv` or
//! `cp`, a test therefore keeps the paths that it has read with `env!`. And two workspaces with one build directory
//! get each other's labs. A file that arrives with an old date, as from `unzip`, is not compiled.

use super::known_sources::{FileTimes, KnownSources};
use super::layout::{DEV, Layout, RELEASE, Unit};
use crate::lab::{Folder, Lab, primer};
use crate::workspace::files;
use serde::{Deserialize, Serialize};
use simnet::text::warn;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The file in a build directory that holds its [`LastUse`].
const LAST_USE_FILE: &str = "course-workspace.json";

/// The workspace that the tool has last built in a directory.
#[derive(PartialEq, Serialize, Deserialize)]
struct LastUse {
    root: PathBuf,
    /// Where the build directory was then. It is elsewhere now if it has been moved or copied.
    build: PathBuf,
}

/// Makes Cargo rebuild the stale units of the workspace at `root`, and returns the names of their packages.
pub fn invalidate(root: &Path, target: Option<&Path>) -> Vec<String> {
    invalidate_in(&Layout::of(root, target), root, target)
}

/// Like [`invalidate`], given the `layout` of the other arguments.
pub(super) fn invalidate_in(layout: &Layout, root: &Path, target: Option<&Path>) -> Vec<String> {
    let has_labs = layout.members.values().any(|member| has_student_code(member));
    let is_taken_over = has_labs && take_over(root, layout);

    let units: Vec<Unit> = [DEV, RELEASE].iter().flat_map(|profile| layout.units(profile)).collect();
    // The tool passes a `target` for its own copies of a workspace, whose files it dates on purpose.
    let backdated = if target.is_none() { backdated_packages(&units, root, layout) } else { BTreeSet::new() };

    let mut packages = Vec::new();
    for unit in units {
        let mut is_stale = backdated.contains(&unit.package);
        if let Some(member) = layout.members.get(&unit.package) {
            let is_foreign = is_taken_over && has_student_code(member);
            is_stale = is_stale || is_foreign || has_stale_path(&unit, member, layout);
        }
        if is_stale && unit.invalidate() {
            packages.push(unit.package);
        }
    }
    packages
}

fn has_student_code(member: &Path) -> bool {
    Folder::read(member).is_some() || member.ends_with(primer::NAME)
}

/// Returns the student's packages that have a unit with a [backdated source](has_backdated_source).
fn backdated_packages(units: &[Unit], root: &Path, layout: &Layout) -> BTreeSet<String> {
    // A practical is a workspace inside its lab. Its build script can read a student's file, such as a schema.
    let enclosing_lab = root.parent().and_then(Folder::read).and_then(|folder| Lab::load(folder).ok());
    let mut script_inputs = Vec::new();
    if let Some(lab) = &enclosing_lab {
        let files = lab.sheet.practical.iter().flat_map(|practical| &practical.files);
        script_inputs
            .extend(files.filter(|file| !file.ends_with(".rs")).map(|file| lab.folder.path.join(file)));
    }

    let mut known = KnownSources::read(&layout.build);
    let mut packages = BTreeSet::new();
    for unit in units {
        let sources = match layout.members.get(&unit.package) {
            Some(_) if enclosing_lab.is_some() => [unit.sources(), script_inputs.clone()].concat(),
            Some(member) if has_student_code(member) => unit.sources(),
            None if enclosing_lab.is_some() && unit.package.starts_with("lab-") => unit.sources(),
            _ => continue,
        };
        if has_backdated_source(unit, &sources, root, &mut known) {
            packages.insert(unit.package.clone());
        }
    }
    known.write();
    packages
}

/// Whether one of the `sources` of `unit` has arrived since it was compiled, although all have dates from before. After
/// an ordinary edit, Cargo rebuilds the unit anyway.
fn has_backdated_source(unit: &Unit, sources: &[PathBuf], root: &Path, known: &mut KnownSources) -> bool {
    let Some(compiled) = unit.list_of_inputs().and_then(|list| FileTimes::of(&list)) else { return false };

    let mut has_arrived = false;
    for source in sources {
        let source = root.join(source);
        let file = FileTimes::of(&source).filter(|file| file.modified <= compiled.modified);
        let Some(file) = file else { return false };
        if known.is_unchanged_since(&source, compiled.modified) {
            continue;
        }

        has_arrived |= file.changed > compiled.modified;
        // Moving a directory changes only its own status. A new entry, such as a swap file, sets both of its times.
        let directories = source.ancestors().skip(1).take_while(|directory| !root.starts_with(directory));
        for directory in directories.filter_map(FileTimes::of) {
            has_arrived |= directory.changed > compiled.modified.max(directory.modified);
        }
    }
    has_arrived
}

/// Records that `root` uses the build directory now, and returns whether another workspace has used it last.
fn take_over(root: &Path, layout: &Layout) -> bool {
    let file = layout.build.join(LAST_USE_FILE);
    let current = LastUse { root: root.to_owned(), build: layout.canonical_build() };
    let last = files::read_json::<LastUse>(&file);
    if last.as_ref() == Some(&current) {
        return false;
    }
    // Cargo itself reports a directory that cannot be written.
    let _ = files::write(&file, serde_json::to_string(&current).unwrap_or_default());

    let Some(last) = last else { return false };
    let is_shared = last.build == current.build;
    if is_shared && last.root.exists() {
        warn_about_sharing(root, &last.root, &current.build);
    }
    is_shared
}

/// Warns that the workspaces `first` and `second` have the same directory `build`.
pub fn warn_about_sharing(first: &Path, second: &Path, build: &Path) {
    warn(format_args!(
        "warning: {} and {} are both built in {}, so Cargo can run one's code in place of the other's; \
         next: unset CARGO_TARGET_DIR, or give each its own `build.target-dir` and `build.build-dir`",
        first.display(),
        second.display(),
        build.display()
    ));
}

/// Whether `unit`, whose package is in the directory `member`, was compiled with a path that Cargo no longer passes.
fn has_stale_path(unit: &Unit, member: &Path, layout: &Layout) -> bool {
    // Starters reuse this library. It uses its path only as the last place to look for Mininet's driver.
    if unit.package == "simnet-shell" && unit.is_dependency() {
        return false;
    }
    unit.compiled_variables().iter().any(|(name, value)| {
        let path = Path::new(value);
        match name.as_str() {
            "CARGO_MANIFEST_DIR" => path != member,
            "CARGO_TARGET_TMPDIR" => !path.starts_with(&layout.build),
            // `cargo check` passes a placeholder, which is not an absolute path.
            _ if name.starts_with("CARGO_BIN_EXE_") => {
                path.is_absolute() && !path.starts_with(&layout.target)
            }
            _ => false,
        }
    })
}
