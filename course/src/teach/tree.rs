//! Files in memory: a folder read whole, changed, and written elsewhere.

use crate::workspace::files;
use anyhow::{Context, Result};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// The files of a folder by their paths in it, with `/` between the names.
pub type Tree = BTreeMap<String, File>;

/// A file.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct File {
    /// Its content.
    pub bytes: Vec<u8>,
    /// Whether it may be run.
    pub executable: bool,
}

impl From<String> for File {
    fn from(text: String) -> Self {
        File { bytes: text.into_bytes(), executable: false }
    }
}

impl File {
    /// Its text; `None` when it is not text.
    pub fn text(&self) -> Option<&str> {
        std::str::from_utf8(&self.bytes).ok()
    }
}

/// The text of a file of a tree.
pub fn text<'a>(tree: &'a Tree, path: &str) -> Result<&'a str> {
    tree.get(path).and_then(File::text).with_context(|| format!("{path} is not there, or is no text"))
}

/// The Rust files of a tree, each with its text.
pub fn sources(tree: &Tree) -> impl Iterator<Item = (&String, &str)> {
    tree.iter()
        .filter(|(path, _)| path.ends_with(".rs"))
        .map(|(path, file)| (path, file.text().unwrap_or_default()))
}

/// The files of a folder with this extension, in the order of their names; none without the folder.
pub fn listed(folder: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(folder).with_context(|| format!("{} cannot be read", folder.display()))?;
    let mut found: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    found.retain(|path| path.is_file() && path.extension().is_some_and(|own| own == extension));
    found.sort();
    Ok(found)
}

/// Reads one file.
pub fn read_file(path: &Path) -> Result<File> {
    let bytes = fs::read(path).with_context(|| format!("{} cannot be read", path.display()))?;
    Ok(File { bytes, executable: mode(path)? & 0o100 != 0 })
}

/// Reads the folder `name` of `root` with all that is [below](files::below) it. The paths begin with its name.
pub fn read_folder(root: &Path, name: &str) -> Result<Tree> {
    let paths = files::below(&root.join(name))?.into_iter().map(|file| format!("{name}/{file}"));
    paths.map(|path| Ok((path.clone(), read_file(&root.join(path))?))).collect()
}

/// Makes the folder `root` hold `tree` and nothing else, except its `target`. A file that has the right bytes already is left alone, so that cargo
/// does not build it again.
pub fn write(root: &Path, tree: &Tree) -> Result<()> {
    files::make(root)?;
    remove_others(root, "", tree)?;
    for (name, file) in tree {
        write_file(&root.join(name), file)?;
    }
    Ok(())
}

/// Writes one file, unless it has the right content already.
pub fn write_file(path: &Path, file: &File) -> Result<()> {
    if fs::read(path).is_ok_and(|bytes| bytes == file.bytes) {
        return Ok(());
    }
    files::write(path, &file.bytes)?;
    if file.executable {
        set_mode(path, 0o755)?;
    }
    Ok(())
}

/// Removes a folder with all that is in it, if it is there.
pub fn remove(folder: &Path) -> Result<()> {
    if !folder.exists() {
        return Ok(());
    }
    fs::remove_dir_all(folder).with_context(|| format!("{} cannot be emptied", folder.display()))
}

fn remove_others(root: &Path, inside: &str, tree: &Tree) -> Result<()> {
    for entry in fs::read_dir(root.join(inside))? {
        let entry = entry?;
        let Some(own) = entry.file_name().to_str().map(str::to_owned) else { continue };
        let path = if inside.is_empty() { own.clone() } else { format!("{inside}/{own}") };
        if entry.file_type()?.is_dir() {
            if path == "target" {
                continue;
            }
            let below = format!("{path}/");
            if tree.range(below.clone()..).next().is_some_and(|(name, _)| name.starts_with(&below)) {
                remove_others(root, &path, tree)?;
            } else {
                fs::remove_dir_all(entry.path())?;
            }
        } else if !tree.contains_key(&path) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// The permissions of a file or a folder, as Unix has them.
#[cfg(unix)]
pub fn mode(path: &Path) -> Result<u32> {
    let data = fs::metadata(path).with_context(|| format!("{} cannot be read", path.display()))?;
    Ok(std::os::unix::fs::PermissionsExt::mode(&data.permissions()) & 0o7777)
}

/// Sets them.
#[cfg(unix)]
pub fn set_mode(path: &Path, mode: u32) -> Result<()> {
    fs::set_permissions(path, std::os::unix::fs::PermissionsExt::from_mode(mode))
        .with_context(|| format!("the permissions of {} cannot be changed", path.display()))
}

/// Elsewhere there are none.
#[cfg(not(unix))]
pub fn mode(_: &Path) -> Result<u32> {
    Ok(0)
}

/// Elsewhere there are none.
#[cfg(not(unix))]
pub fn set_mode(_: &Path, _: u32) -> Result<()> {
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> File {
        File::from(text.to_owned())
    }

    #[test]
    fn a_tree_is_written_and_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let tree = Tree::from([("a/b/c.rs".to_owned(), file("c")), ("a/d.rs".to_owned(), file("d"))]);
        write(folder.path(), &tree).unwrap();
        fs::create_dir(folder.path().join("a/target")).unwrap();
        fs::write(folder.path().join("a/target/x"), "made").unwrap();
        fs::write(folder.path().join("a/d.rs~"), "left").unwrap();
        fs::write(folder.path().join("a/#d.rs#"), "left").unwrap();
        assert_eq!(read_folder(folder.path(), "a").unwrap(), tree);
    }

    #[test]
    fn what_is_not_in_the_tree_goes_and_what_is_right_stays() {
        let folder = tempfile::tempdir().unwrap();
        let old = Tree::from([
            ("same".to_owned(), file("1")),
            ("gone/x".to_owned(), file("2")),
            ("kept/old".to_owned(), file("3")),
            ("target/x".to_owned(), file("4")),
        ]);
        write(folder.path(), &old).unwrap();
        let before = fs::metadata(folder.path().join("same")).unwrap().modified().unwrap();
        let new = Tree::from([("same".to_owned(), file("1")), ("kept/new".to_owned(), file("5"))]);
        write(folder.path(), &new).unwrap();
        assert!(!folder.path().join("gone").exists());
        assert!(!folder.path().join("kept/old").exists());
        assert!(folder.path().join("target/x").exists());
        assert_eq!(fs::read(folder.path().join("kept/new")).unwrap(), b"5");
        assert_eq!(fs::metadata(folder.path().join("same")).unwrap().modified().unwrap(), before);
    }
}
