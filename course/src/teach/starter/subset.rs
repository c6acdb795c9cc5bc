//! Copies the subset of the workspace that is needed to build some labs.

use crate::prebuilt::WORKSPACE_HACK;
use crate::teach::starter::{manifest, unused_dependencies};
use crate::tree::{self, Tree};
use anyhow::Result;
use course_run::lab::{self, Folder};
use course_run::workspace::Workspace;

/// The top-level files that every copy of the workspace includes, if they exist.
const ROOT_FILES: [&str; 10] = [
    manifest::CARGO_CONFIG,
    manifest::ROOT,
    ".gitattributes",
    ".gitignore",
    "Cargo.lock",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "clippy.toml",
    "rustfmt.toml",
    "rust-toolchain.toml",
];

/// The Cargo settings that are tuned for the repository's own test suite. Copies of the workspace omit them.
const REPOSITORY_CONFIG_KEYS: [&str; 1] = ["env.RUST_TEST_THREADS"];

/// Reads `labs`, the labs that they depend on, `simnet` and the top-level files into a buildable workspace.
///
/// The `course` tool is included if `include_tool` is set.
pub fn read(workspace: &Workspace, labs: &[Folder], include_tool: bool) -> Result<Tree> {
    let mut tree = read_with_repository_settings(workspace, labs, include_tool)?;
    let all_labs = lab::with_imports(workspace, labs)?;
    manifest::edit(&mut tree, manifest::ROOT, |root| manifest::build_labs_incrementally(root, &all_labs))?;
    manifest::remove_keys(&mut tree, manifest::CARGO_CONFIG, &REPOSITORY_CONFIG_KEYS)?;
    Ok(tree)
}

/// Like [`read`], but keeps the repository's build settings, so that the copy can reuse its builds.
pub fn read_with_repository_settings(
    workspace: &Workspace,
    labs: &[Folder],
    include_tool: bool,
) -> Result<Tree> {
    let mut members = vec!["simnet".to_owned()];
    members.extend(lab::with_imports(workspace, labs)?.into_iter().map(|lab| lab.name));
    if include_tool {
        members.push("course".to_owned());
    }
    if workspace.root.join(WORKSPACE_HACK).is_dir() {
        members.push(WORKSPACE_HACK.to_owned());
    }
    let mut tree = Tree::new();
    for member in &members {
        tree.extend(tree::read_dir(&workspace.root, member)?);
    }
    tree.extend(tree::read_existing(&workspace.root, ROOT_FILES)?);
    manifest::edit(&mut tree, manifest::ROOT, |root| manifest::set_members(root, &members))?;
    unused_dependencies::remove(&mut tree)?;
    Ok(tree)
}
