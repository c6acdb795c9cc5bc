//! Finds the files of a starter that the user's git would ignore, so that no published starter lacks them.
//!
//! A global ignore file with a line such as `core` or `*.png` is enough for that, and `git add .` says nothing.

use crate::tree::Tree;
use crate::workspace::given::{self, checksums};
use course_run::show;
use course_run::workspace::files;
use simnet::text::quoted;
use std::collections::BTreeSet;
use std::io::{Seek, Write};
use std::path::Path;
use std::process::Command;

/// Returns a paragraph with the command that adds those of the `written` files in `out`, and of their copies, that git
/// would ignore. It is empty if there are none, or if git is not installed.
pub fn warning(out: &Path, written: &Tree) -> String {
    let mut paths = BTreeSet::from([given::copy_path(checksums::FILE)]);
    for path in written.keys() {
        paths.extend([path.clone(), given::copy_path(path)]);
    }
    paths.retain(|path| out.join(path).is_file());
    let Ok(out) = std::path::absolute(out) else { return String::new() };
    let ignored = ignored_among(&paths, &out).unwrap_or_default();
    if ignored.is_empty() {
        return String::new();
    }

    let arguments: Vec<_> = with_whole_directories(&ignored, &out).into_iter().map(quoted).collect();
    format!(
        "\nwarning: your git settings ignore {} that the workspace needs, so `git add .` leaves them out.\n\
         Before you commit, and after any `git init`, add them with:\n  git -C {} add --force -- {}\n",
        show::count(ignored.len(), "file"),
        quoted(&out),
        arguments.join(" ")
    )
}

/// Returns those of `paths` that git ignores in `out`, or would ignore after a `git init` there.
fn ignored_among(paths: &BTreeSet<String>, out: &Path) -> Option<BTreeSet<String>> {
    let mut git = Command::new("git");
    git.current_dir(out);
    // The repository is inside `out`, because a user's settings can depend on its place.
    let scratch = tempfile::tempdir_in(out).ok()?;
    if !is_in_repository(out) {
        Command::new("git").args(["init", "--quiet"]).arg(scratch.path()).output().ok()?;
        git.arg("--git-dir").arg(scratch.path().join(".git")).args(["--work-tree", "."]);
    }

    let mut list = tempfile::tempfile().ok()?;
    list.write_all(Vec::from_iter(paths.iter().cloned()).join("\0").as_bytes()).ok()?;
    list.rewind().ok()?;
    let output = git.args(["check-ignore", "-z", "--stdin"]).stdin(list).output().ok()?;
    Some(String::from_utf8_lossy(&output.stdout).split_terminator('\0').map(str::to_owned).collect())
}

/// Returns whether `out` is a repository, or a directory of one that does not ignore it as a whole.
fn is_in_repository(out: &Path) -> bool {
    const NOT_IGNORED: i32 = 1;

    if out.join(".git").exists() {
        return true;
    }
    let check = Command::new("git").args(["check-ignore", "."]).current_dir(out).output();
    check.is_ok_and(|output| output.status.code() == Some(NOT_IGNORED))
}

/// Shortens the list `ignored` by naming each directory in `out` that has only such files.
fn with_whole_directories<'a>(ignored: &'a BTreeSet<String>, out: &Path) -> BTreeSet<&'a Path> {
    let mut shortened: BTreeSet<&Path> = BTreeSet::new();
    for file in ignored.iter().map(Path::new) {
        if file.ancestors().any(|ancestor| shortened.contains(ancestor)) {
            continue;
        }
        let covered = file.ancestors().take_while(|path| has_only(ignored, path, out));
        shortened.insert(covered.last().unwrap_or(file));
    }
    shortened
}

/// Returns whether `path` in `out` is one of the `listed` files, or a directory that has no others.
fn has_only(listed: &BTreeSet<String>, path: &Path, out: &Path) -> bool {
    let on_disk = out.join(path);
    if on_disk.is_symlink() || !on_disk.is_dir() {
        return listed.contains(&*path.to_string_lossy());
    }
    let entries = files::entries(&on_disk);
    let mut names = entries.iter().filter_map(|entry| entry.file_name());
    path != Path::new("") && names.all(|name| has_only(listed, &path.join(name), out))
}
