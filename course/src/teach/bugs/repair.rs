//! Repairs a patch that an edit of the reference solution has broken.
//!
//! The patch is applied to its **base**, the latest version of its files to which it applies with all of its context. The
//! result is then merged with the edits that were made since, and a new diff is taken.

use super::{merge, patch};
use crate::tree::{self, File, Tree};
use crate::workspace::git::{self, git, git_bytes};
use anyhow::{Context, Result, bail, ensure};
use course_run::workspace::Workspace;
use std::collections::BTreeMap;
use std::path::Path;

/// Returns the diff that makes the change of the patch at `path`, which has this `text`, in the current files. The error
/// says why there is none. It writes nothing to the workspace.
pub fn merged_diff(workspace: &Workspace, path: &Path, text: &str) -> Result<String> {
    let files = patch::changed_files(text);
    let current = tree::read_existing(&workspace.root, files.iter().map(String::as_str))?;
    let Base { files: base, patched } = find_base(workspace, path, text, &files)?;

    let mut before = Tree::new();
    let mut after = Tree::new();
    for file in &files {
        let [old, edited] = [&base, &current].map(|tree| tree.get(file).and_then(File::text));
        let merged = match (old, edited, patched.get(file.as_str())) {
            (_, _, patched) if old == edited => patched.cloned(),
            (Some(old), Some(edited), Some(patched)) => Some(
                merge::three_way(old, edited, patched).with_context(|| format!("a conflict in {file}"))?,
            ),
            _ => bail!("a conflict in {file}, which the edit or the patch adds or removes"),
        };
        before.extend(edited.map(|text| (file.clone(), File::from(text.to_owned()))));
        after.extend(merged.map(|text| (file.clone(), File::from(text))));
    }
    ensure!(before != after, "the solution itself now has the patch's change");
    git::diff(&before, &after, &[])
}

/// Adds the current versions of `files` to git's objects, where the next repair finds them if they are never committed.
pub fn store_bases(workspace: &Workspace, files: &[String]) {
    for file in files {
        // A file that the patch adds does not exist.
        let _ = git(workspace, &["hash-object", "-w", "--no-filters", "--", file]);
    }
}

/// The files to which a patch applies.
struct Base<'a> {
    files: Tree,
    /// What the patch makes of them.
    patched: BTreeMap<&'a str, String>,
}

fn find_base<'a>(workspace: &Workspace, path: &Path, text: &str, files: &'a [String]) -> Result<Base<'a>> {
    let mut arguments = vec!["log", "--format=%H", "--no-show-signature", "--"];
    arguments.extend(files.iter().map(String::as_str));
    let commits = git(workspace, &arguments).context("the course has no git history")?;

    let in_commits = commits
        .lines()
        .map(|commit| files.iter().map(|file| (file.as_str(), format!("{commit}:{file}"))).collect());
    for objects in in_commits.chain([recorded_objects(text)]) {
        let mut base = Tree::new();
        for (file, object) in objects {
            if let Some(bytes) = git_bytes(workspace, &["cat-file", "blob", &object]) {
                base.insert(file.to_owned(), File { bytes, executable: false });
            }
        }
        if let Ok(patched) = patch::patched_tree(path, files, &base) {
            return Ok(Base { files: base, patched });
        }
    }

    let hint = if git::is_shallow(workspace) { "; `git fetch --unshallow` gets the rest" } else { "" };
    bail!("it applies to no commit in the git history{hint}")
}

/// Returns git's name for the version of each file from which the diff in `text` was taken, as its lines `index` record it.
fn recorded_objects(text: &str) -> Vec<(&str, String)> {
    let mut objects = Vec::new();
    for (line, next) in text.lines().zip(text.lines().skip(1)) {
        if let Some((object, _)) = line.strip_prefix("index ").and_then(|rest| rest.split_once(".."))
            && let Some(file) = next.strip_prefix("--- a/")
        {
            objects.push((file, object.to_owned()));
        }
    }
    objects
}
