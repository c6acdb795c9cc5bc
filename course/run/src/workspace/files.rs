//! Files and folders, with errors that name them.

use anyhow::{Context, Result};
use serde::de::DeserializeOwned;
use std::fs;
use std::io::Write;
use std::path::Path;

/// The text of a file, byte for byte.
pub fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).with_context(|| format!("{} cannot be read", path.display()))
}

/// The value in a file of JSON. An unreadable file counts as none.
pub fn read_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_str(&read(path).ok()?).ok()
}

/// Writes a file, in folders that are made for it.
pub fn write(path: &Path, bytes: impl AsRef<[u8]>) -> Result<()> {
    simnet::text::write(path, |to| to.write_all(bytes.as_ref()))
        .with_context(|| format!("{} cannot be written", path.display()))
}

/// Makes a folder, with those above it.
pub fn make(folder: &Path) -> Result<()> {
    fs::create_dir_all(folder).with_context(|| format!("{} cannot be made", folder.display()))
}

/// Makes room for a file that another program writes: an old one must not be mistaken for it.
pub fn make_room(path: &Path) -> Result<()> {
    let _ = fs::remove_file(path);
    make(path.parent().unwrap_or(path))
}

/// The files below a folder, by their paths in it, with `/` between the names. Links, build results and files that editors leave behind do not count.
pub fn below(folder: &Path) -> Result<Vec<String>> {
    let made = ["target", ".git", "__pycache__", "node_modules", ".DS_Store"];
    let left = ["~", "#", ".orig", ".rej", ".swp"];
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| format!("{} cannot be read", folder.display()))? {
        let entry = entry?;
        let Ok(name) = entry.file_name().into_string() else { continue };
        if made.contains(&&*name) || left.iter().any(|end| name.ends_with(end)) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            found.extend(below(&entry.path())?.iter().map(|file| format!("{name}/{file}")));
        } else if entry.file_type()?.is_file() {
            found.push(name);
        }
    }
    Ok(found)
}
