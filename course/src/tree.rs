//! An in-memory directory tree, which can be read from disk, edited, and written elsewhere.

use anyhow::{Context, Result};
use course_run::lab::Lab;
use course_run::workspace::files;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{Cursor, Write};
use std::path::{Path, PathBuf};

/// Maps relative paths, with `/` as the separator, to files.
pub type Tree = BTreeMap<String, File>;

/// A regular file in a [`Tree`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct File {
    /// The contents, which need not be text.
    pub bytes: Vec<u8>,
    /// Whether the owner's execute permission is set.
    pub executable: bool,
}

impl From<String> for File {
    fn from(text: String) -> Self {
        File { bytes: text.into_bytes(), executable: false }
    }
}

impl File {
    /// Returns the contents as text, or `None` if they are not UTF-8.
    pub fn text(&self) -> Option<&str> {
        std::str::from_utf8(&self.bytes).ok()
    }
}

/// Returns the text of the file at `path`. Fails if the file is missing or is not UTF-8.
pub fn text<'a>(tree: &'a Tree, path: &str) -> Result<&'a str> {
    tree.get(path).and_then(File::text).with_context(|| format!("{path} is missing or is not UTF-8 text"))
}

/// Iterates over the paths and text of all Rust files.
pub fn sources(tree: &Tree) -> impl Iterator<Item = (&String, &str)> {
    tree.iter()
        .filter(|(path, _)| path.ends_with(".rs"))
        .map(|(path, file)| (path, file.text().unwrap_or_default()))
}

/// Iterates over the paths and text of the files of `lab` in which solution markers count: its Rust files, and all
/// text files of its practical.
pub fn task_sources<'a>(tree: &'a Tree, lab: &'a Lab) -> impl Iterator<Item = (&'a String, &'a str)> {
    tree.iter().filter_map(|(path, file)| {
        let in_lab = path.strip_prefix(&lab.file(""))?;
        if in_lab.ends_with(".rs") || lab.is_in_practical(in_lab) { Some((path, file.text()?)) } else { None }
    })
}

/// Returns the sorted paths of the files in `dir` that have `extension`. A missing directory counts as empty.
pub fn listed(dir: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    if !dir.is_dir() {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(dir).with_context(|| format!("cannot read {}", dir.display()))?;
    let mut found: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    found.retain(|path| path.is_file() && path.extension().is_some_and(|entry_name| entry_name == extension));
    found.sort();
    Ok(found)
}

/// Reads a file's contents and its execute permission.
pub fn read_file(path: &Path) -> Result<File> {
    let bytes = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(File { bytes, executable: mode(path)? & 0o100 != 0 })
}

/// Reads those of `paths`, relative to `root`, that exist.
pub fn read_existing<'a>(root: &Path, paths: impl IntoIterator<Item = &'a str>) -> Result<Tree> {
    let existing = paths.into_iter().filter(|path| root.join(path).is_file());
    existing.map(|path| Ok((path.to_owned(), read_file(&root.join(path))?))).collect()
}

/// Recursively reads the directory `name` in `root`, except build output and editor backups. The returned
/// paths start with `name`.
pub fn read_dir(root: &Path, name: &str) -> Result<Tree> {
    let mut tree = Tree::new();
    for relative_path in files::list_recursive(&root.join(name))? {
        let path = format!("{name}/{relative_path}");
        let file = read_file(&root.join(&path))?;
        tree.insert(path, file);
    }
    Ok(tree)
}

/// Makes `root` contain exactly the files in `tree`, apart from its `target` directory.
///
/// Unchanged files are not rewritten, so that Cargo does not rebuild them.
pub fn write(root: &Path, tree: &Tree) -> Result<()> {
    files::create_dir(root)?;
    remove_extra_files(root, "", tree)?;
    for (name, file) in tree {
        write_file(&root.join(name), file)?;
    }
    Ok(())
}

/// Like [`write()`], but every user can read `root` and its contents, whatever the umask is.
pub fn write_public(root: &Path, tree: &Tree) -> Result<()> {
    write(root, tree)?;
    let mut directories = BTreeSet::from([Path::new("")]);
    for (name, file) in tree {
        set_mode(&root.join(name), if file.executable { 0o755 } else { 0o644 })?;
        directories.extend(Path::new(name).ancestors().skip(1));
    }
    for directory in directories {
        set_mode(&root.join(directory), 0o755)?;
    }
    Ok(())
}

/// Writes a file, unless it already has the same contents.
pub fn write_file(path: &Path, file: &File) -> Result<()> {
    if fs::read(path).is_ok_and(|bytes| bytes == file.bytes) {
        return Ok(());
    }
    let written = simnet::text::write(path, |to| {
        #[cfg(unix)]
        if file.executable {
            to.get_ref().set_permissions(std::os::unix::fs::PermissionsExt::from_mode(0o755))?;
        }
        to.write_all(&file.bytes)
    });
    written.with_context(|| format!("cannot write {}", path.display()))
}

/// Writes `files` to a zip archive, preserving their execute permissions.
pub fn write_zip(path: &Path, files: &Tree) -> Result<()> {
    let archive = zipped(files)?;
    Ok(simnet::text::write(path, |to| to.write_all(&archive))?)
}

/// Returns the bytes of a zip archive of `files`.
pub fn zipped(files: &Tree) -> Result<Vec<u8>> {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let options = zip::write::SimpleFileOptions::default();
    for (name, file) in files {
        archive.start_file(
            name.as_str(),
            options.unix_permissions(if file.executable { 0o755 } else { 0o644 }),
        )?;
        archive.write_all(&file.bytes)?;
    }
    Ok(archive.finish()?.into_inner())
}

/// Resolves a path that is relative to `page`. Returns `None` if the result is outside the workspace.
pub fn resolve(page: &str, relative: &str) -> Option<String> {
    let mut components: Vec<&str> = page.split('/').collect();
    components.pop();
    for component in relative.split('/') {
        match component {
            "" | "." => {}
            ".." => {
                components.pop()?;
            }
            name => components.push(name),
        }
    }
    Some(components.join("/"))
}

/// Recursively removes a directory, if it exists.
pub fn remove(dir: &Path) -> Result<()> {
    if !dir.exists() {
        return Ok(());
    }
    fs::remove_dir_all(dir).with_context(|| format!("cannot remove {}", dir.display()))
}

/// Removes everything under the subdirectory `prefix` of `root` that is not in `tree`.
fn remove_extra_files(root: &Path, prefix: &str, tree: &Tree) -> Result<()> {
    for entry in fs::read_dir(root.join(prefix))? {
        let entry = entry?;
        let Some(entry_name) = entry.file_name().to_str().map(str::to_owned) else { continue };
        let path = if prefix.is_empty() { entry_name.clone() } else { format!("{prefix}/{entry_name}") };
        if entry.file_type()?.is_dir() {
            if path == "target" {
                continue;
            }
            let below = format!("{path}/");
            if tree.range(below.clone()..).next().is_some_and(|(name, _)| name.starts_with(&below)) {
                remove_extra_files(root, &path, tree)?;
            } else {
                fs::remove_dir_all(entry.path())?;
            }
        } else if !tree.contains_key(&path) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Returns the Unix permission bits of a file or directory.
#[cfg(unix)]
pub fn mode(path: &Path) -> Result<u32> {
    let metadata = fs::metadata(path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(std::os::unix::fs::PermissionsExt::mode(&metadata.permissions()) & 0o7777)
}

/// Sets the Unix permission bits of a file or directory.
#[cfg(unix)]
pub fn set_mode(path: &Path, mode: u32) -> Result<()> {
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode))
        .with_context(|| format!("cannot change the permissions of {}", path.display()))
}

/// Returns 0, because this platform has no Unix permissions.
#[cfg(not(unix))]
pub fn mode(_: &Path) -> Result<u32> {
    Ok(0)
}

/// Does nothing, because this platform has no Unix permissions.
#[cfg(not(unix))]
pub fn set_mode(_: &Path, _: u32) -> Result<()> {
    Ok(())
}

/// Replaces each CRLF in a text file with LF. Like Git, it takes a file with a zero byte for binary.
pub fn with_unix_line_endings(file: File) -> File {
    match file.text() {
        Some(text) if !text.contains('\0') => File { bytes: text.replace("\r\n", "\n").into_bytes(), ..file },
        _ => file,
    }
}

/// Returns whether two files have the same bytes, or are both missing.
pub fn same_contents(a: Option<&File>, b: Option<&File>) -> bool {
    a.map(|file| &file.bytes) == b.map(|file| &file.bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> File {
        File::from(text.to_owned())
    }

    #[test]
    fn tree_round_trips_and_ignores_build_output_and_backups() {
        let dir = tempfile::tempdir().unwrap();
        let tree = Tree::from([("a/b/c.rs".to_owned(), file("c")), ("a/d.rs".to_owned(), file("d"))]);
        write(dir.path(), &tree).unwrap();
        fs::create_dir(dir.path().join("a/target")).unwrap();
        fs::write(dir.path().join("a/target/x"), "made").unwrap();
        fs::write(dir.path().join("a/d.rs~"), "left").unwrap();
        fs::write(dir.path().join("a/#d.rs#"), "left").unwrap();
        assert_eq!(read_dir(dir.path(), "a").unwrap(), tree);
    }

    #[test]
    fn write_removes_extra_files_and_leaves_unchanged_files_alone() {
        let dir = tempfile::tempdir().unwrap();
        let old = Tree::from([
            ("same".to_owned(), file("1")),
            ("gone/x".to_owned(), file("2")),
            ("kept/old".to_owned(), file("3")),
            ("target/x".to_owned(), file("4")),
        ]);
        write(dir.path(), &old).unwrap();
        let before = fs::metadata(dir.path().join("same")).unwrap().modified().unwrap();
        let new = Tree::from([("same".to_owned(), file("1")), ("kept/new".to_owned(), file("5"))]);
        write(dir.path(), &new).unwrap();
        assert!(!dir.path().join("gone").exists());
        assert!(!dir.path().join("kept/old").exists());
        assert!(dir.path().join("target/x").exists());
        assert_eq!(fs::read(dir.path().join("kept/new")).unwrap(), b"5");
        assert_eq!(fs::metadata(dir.path().join("same")).unwrap().modified().unwrap(), before);
    }
}
