//! Reads and applies patch files, which consist of `Key: value` lines, a blank line and the output of
//! `git diff`. Wrong solutions and correct variants are stored in this format.

use crate::teach::starter::regions::SyntaxError;
use crate::tree::{self, Tree};
use anyhow::{Context, Result, bail, ensure};
use course_run::lab::Lab;
use course_run::workspace::files;
use std::collections::BTreeMap;
use std::path::Path;

/// The header of a patch.
pub struct Header<'a> {
    values: BTreeMap<&'a str, String>,
    /// The 1-based line at which a missing key is reported.
    last_line: usize,
}

impl<'a> Header<'a> {
    /// Parses the lines before the diff. Each must start with one of `keys`, or be indented to continue the
    /// previous line.
    pub fn parse(text: &'a str, keys: &[&str]) -> Result<Self, SyntaxError> {
        let mut values: BTreeMap<&str, String> = BTreeMap::new();
        let mut last_key: Option<&str> = None;
        let diff_at = text.lines().position(|line| line.starts_with("diff --git "));
        for (number, line) in (1..).zip(text.lines().take(diff_at.unwrap_or(usize::MAX))) {
            if line.trim().is_empty() {
                last_key = None;
            } else if line.starts_with([' ', '\t']) {
                let Some(key) = last_key else {
                    let found = format!("`{}`", line.trim());
                    return Err(SyntaxError::new(number, found, "a `Key: value` line before it"));
                };
                let value = values.entry(key).or_default();
                value.push(' ');
                value.push_str(line.trim());
            } else {
                let Some((key, value)) = line.split_once(':').filter(|(key, _)| keys.contains(key)) else {
                    let keys: Vec<String> = keys.iter().map(|key| format!("`{key}: …`")).collect();
                    let expected = format!("one of: {}, then a blank line and `diff --git`", keys.join(", "));
                    return Err(SyntaxError::new(number, format!("`{line}`"), &expected));
                };
                if values.insert(key, value.trim().to_owned()).is_some() {
                    return Err(SyntaxError::new(
                        number,
                        format!("a second `{key}:`"),
                        "each key at most once",
                    ));
                }
                last_key = Some(key);
            }
        }

        let Some(diff_at) = diff_at else {
            let expected = "the output of `git diff` after the header";
            return Err(SyntaxError::new(text.lines().count().max(1), "no `diff --git` line", expected));
        };
        Ok(Header { values, last_line: diff_at.max(1) })
    }

    /// Returns the value of `key`, unless it is missing or empty.
    pub fn optional(&self, key: &str) -> Option<String> {
        self.values.get(key).filter(|value| !value.trim().is_empty()).cloned()
    }

    /// Returns the value of `key`. Fails if it is missing or empty.
    pub fn required(&self, key: &str) -> Result<String, SyntaxError> {
        self.optional(key).ok_or_else(|| {
            SyntaxError::new(
                self.last_line,
                format!("a header without `{key}: …`"),
                "this key before the diff",
            )
        })
    }
}

/// Returns the sorted paths of the files that a patch changes, relative to the workspace.
pub fn changed_files(text: &str) -> Vec<String> {
    let mut files: Vec<String> = text
        .lines()
        .filter_map(|line| line.strip_prefix("--- a/").or_else(|| line.strip_prefix("+++ b/")))
        .map(|file| file.split('\t').next().unwrap_or(file).to_owned())
        .collect();
    files.sort();
    files.dedup();
    files
}

/// Returns the position at which the header of a patch ends.
pub fn start_of_diff(text: &str) -> usize {
    text.split_inclusive('\n').take_while(|line| !line.starts_with("diff --git ")).map(str::len).sum()
}

/// Parses every patch in `dir`. A missing directory counts as empty.
pub fn read_all<T>(dir: &Path, parse: fn(&str, &Path) -> Result<T, SyntaxError>) -> Result<Vec<T>> {
    let mut patches = Vec::new();
    for path in tree::listed(dir, "patch")? {
        match parse(&files::read(&path)?, &path) {
            Ok(patch) => patches.push(patch),
            Err(SyntaxError { line, found, expected }) => {
                bail!("{}:{line}: found {found}, expected {expected}", path.display());
            }
        }
    }
    Ok(patches)
}

/// Returns a key that sorts identifiers in natural order, so that `S10` follows `S9`.
pub fn natural_order(id: &str) -> (String, u64, String) {
    let prefix: String = id.chars().take_while(|c| !c.is_ascii_digit()).collect();
    let number = id[prefix.len()..].parse().unwrap_or(u64::MAX);
    (prefix, number, id.to_owned())
}

/// Returns the contents that the patch at `path` gives to the `files` that it changes, without modifying the workspace
/// at `root`. A file that it deletes is left out.
pub fn patched<'a>(path: &Path, files: &'a [String], root: &Path) -> Result<BTreeMap<&'a str, String>> {
    patched_tree(path, files, &tree::read_existing(root, files.iter().map(String::as_str))?)
}

/// Like [`patched`], but applies the patch to the files in `base`.
pub fn patched_tree<'a>(path: &Path, files: &'a [String], base: &Tree) -> Result<BTreeMap<&'a str, String>> {
    let scratch = tempfile::tempdir()?;
    tree::set_mode(scratch.path(), 0o700)?;
    tree::write(scratch.path(), base)?;
    apply(path, scratch.path(), false).with_context(|| format!("{} does not apply", path.display()))?;

    let mut patched = BTreeMap::new();
    for file in files.iter().filter(|file| scratch.path().join(file).exists()) {
        patched.insert(file.as_str(), std::fs::read_to_string(scratch.path().join(file))?);
    }
    Ok(patched)
}

/// Applies the patch at `path` to the workspace at `root`. With `dry_run`, only checks that it would apply.
pub fn apply(path: &Path, root: &Path, dry_run: bool) -> Result<()> {
    let mut git = crate::workspace::git::with_defaults();
    git.current_dir(root).args(["apply", "--whitespace=nowarn"]);
    if dry_run {
        git.arg("--check");
    }
    git.arg(path);

    // Inside a repository, `git apply` silently skips files outside the current directory. A scratch copy
    // under `target/` is not part of the enclosing repository, so git must not discover that repository.
    for variable in ["GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_PREFIX"] {
        git.env_remove(variable);
    }
    if let Some(parent) = root.parent() {
        git.env("GIT_CEILING_DIRECTORIES", parent);
    }

    let output =
        git.output().context("cannot run `git`, which is needed to apply patches; next: install git")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}

/// Returns whether one of the `changed` files, which are relative to the workspace, is in the practical of `lab`.
pub fn is_in_practical(changed: &[String], lab: &Lab) -> bool {
    let mut files = changed.iter().filter_map(|path| path.strip_prefix(&lab.file("")));
    files.any(|file| lab.is_in_practical(file))
}
