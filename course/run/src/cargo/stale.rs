//! Finds the builds that Cargo takes for up to date, although they belong to another directory.
//!
//! Cargo identifies a package by its path within the workspace, and compares only modification times. After `mv` or
//! `cp`, a test therefore keeps the paths that it has read with `env!`. And two workspaces with one build directory
//! get each other's labs.

use super::layout::{DEV, Layout, RELEASE, Unit};
use crate::lab::{Folder, primer};
use crate::workspace::files;
use serde::{Deserialize, Serialize};
use simnet::text::warn;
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
    let layout = Layout::of(root, target);
    let has_labs = layout.members.values().any(|member| has_student_code(member));
    let is_taken_over = has_labs && take_over(root, &layout);

    let mut packages = Vec::new();
    for unit in [DEV, RELEASE].iter().flat_map(|profile| layout.units(profile)) {
        let Some(member) = layout.members.get(&unit.package) else { continue };
        let is_foreign = is_taken_over && has_student_code(member);
        if (is_foreign || has_stale_path(&unit, member, &layout)) && unit.invalidate() {
            packages.push(unit.package);
        }
    }
    packages
}

fn has_student_code(member: &Path) -> bool {
    Folder::read(member).is_some() || member.ends_with(primer::NAME)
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
