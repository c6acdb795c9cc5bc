//! File system helpers whose errors include the path.

use anyhow::{Context, Result};
use serde::de::DeserializeOwned;
use std::fs::{self, File, TryLockError};
use std::io::Write;
use std::ops::Deref;
use std::path::{Path, PathBuf};

/// Reads a text file in any encoding that [`simnet::text`] accepts, with `\n` line endings.
pub fn read(path: &Path) -> Result<String> {
    simnet::text::read(path)
        .map_err(|error| error.why)
        .with_context(|| format!("cannot read {}", path.display()))
}

/// Parses a JSON file that the tool has written. Returns `None` if the file is missing, unreadable or invalid.
pub fn read_json<T: DeserializeOwned>(path: &Path) -> Option<T> {
    // The results of a large class can be larger than `read` allows.
    if !path.is_file() {
        return None;
    }
    serde_json::from_str(&std::io::read_to_string(simnet::text::open(path).ok()?).ok()?).ok()
}

/// Writes a file, creating its parent directories if necessary.
pub fn write(path: &Path, bytes: impl AsRef<[u8]>) -> Result<()> {
    simnet::text::write(path, |to| to.write_all(bytes.as_ref()))
        .with_context(|| format!("cannot write {}", path.display()))
}

/// Removes the temporary files that a killed [`write()`] has left in `folder`. No other program may be writing there.
pub fn remove_unfinished_writes(folder: &Path) {
    for path in entries(folder) {
        if is_unfinished_write(&path.file_name().unwrap_or_default().to_string_lossy()) {
            // A file that stays does no harm.
            let _ = fs::remove_file(path);
        }
    }
}

/// Whether `name` has the form `.PROCESS-NUMBER.tmp`, which [`write()`] gives to its temporary file.
fn is_unfinished_write(name: &str) -> bool {
    let Some(numbers) = name.strip_circumfix('.', ".tmp") else {
        return false;
    };
    let Some((process, number)) = numbers.split_once('-') else { return false };
    process.parse::<u32>().is_ok() && number.parse::<u64>().is_ok()
}

/// Creates a directory and all its missing parents.
pub fn create_dir(folder: &Path) -> Result<()> {
    fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))
}

/// Prepares `path` for another process to write. Creates the parent directory, and removes any stale file so
/// that it is not mistaken for the new output.
pub fn prepare_output_path(path: &Path) -> Result<()> {
    let _ = fs::remove_file(path);
    create_dir(path.parent().unwrap_or(path))
}

/// An output path that no simultaneous run uses. The reservation ends when this value is dropped or the process
/// exits.
pub struct Reserved {
    path: PathBuf,
    lock: File,
}

impl Drop for Reserved {
    fn drop(&mut self) {
        // Closing the file is not enough. A child process that another thread is starting has a copy of the
        // descriptor until it executes its program, and that copy would keep the lock.
        let _ = self.lock.unlock();
    }
}

impl Deref for Reserved {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

/// Reserves `path`, which may be relative to `root`. If another run has reserved it, reserves the first free one
/// of `name.2.ext`, `name.3.ext` and so on.
pub fn reserve(root: &Path, path: &Path) -> Result<Reserved> {
    let locks = root.join(path).with_file_name(".locks");
    create_dir(&locks)?;
    let extension = path.extension().unwrap_or_default().display();
    let mut candidate = path.to_owned();
    let mut number = 1;
    loop {
        let lock_path = locks.join(candidate.file_name().unwrap_or_default());
        // A run under `sudo` may have left a file that others can only read, which suffices for a lock.
        let lock = File::create(&lock_path).or_else(|error| File::open(&lock_path).map_err(|_| error));
        let lock = lock.with_context(|| format!("cannot create {}", lock_path.display()))?;
        // A file system without locks must not prevent the run, so other errors are ignored.
        if !matches!(lock.try_lock(), Err(TryLockError::WouldBlock)) {
            return Ok(Reserved { path: candidate, lock });
        }
        number += 1;
        candidate = path.with_extension(format!("{number}.{extension}"));
    }
}

/// Returns the sorted paths of the entries of `folder`. There are none if it cannot be read.
pub fn entries(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// Whether a build, an editor, Windows, macOS or an interrupted [`write()`] has left a file or directory of this name.
fn is_incidental(name: &str) -> bool {
    const OF_TOOLS: [&str; 4] = ["target", ".git", "__pycache__", "node_modules"];
    const OF_SYSTEMS: [&str; 8] = [
        ".AppleDouble",
        ".DS_Store",
        ".localized",
        "__MACOSX",
        "Icon\r",
        "Thumbs.db",
        "ehthumbs.db",
        "desktop.ini",
    ];
    const SUFFIXES: [&str; 6] = ["~", "#", ".orig", ".rej", ".swo", ".swp"];

    OF_TOOLS.contains(&name)
        || OF_SYSTEMS.iter().any(|known| known.eq_ignore_ascii_case(name))
        || SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
        || name.starts_with("._")
        || (name.starts_with('.') && name.ends_with(".tmp"))
}

/// Whether `name` in `folder` is an extra stream of a Windows file, which WSL stores beside it as `FILE:STREAM`.
fn is_windows_stream(folder: &Path, name: &str) -> bool {
    // Windows sees the colon as U+F03A.
    const COLONS: [char; 2] = [':', '\u{f03a}'];
    let without_type = name.strip_suffix("$DATA").and_then(|rest| rest.strip_suffix(COLONS));
    match without_type.unwrap_or(name).rsplit_once(COLONS) {
        // Every downloaded file has this stream, which stays when the file is removed.
        Some((_, "Zone.Identifier")) => true,
        // Dropbox and macOS also add streams to directories.
        Some((file, stream)) if stream.starts_with("com.") || stream.starts_with("AFP_") => {
            folder.join(file).exists()
        }
        Some((file, _)) => folder.join(file).is_file(),
        None => false,
    }
}

/// Lists the files under `folder` recursively, as sorted relative paths with `/` separators. Skips symlinks, build
/// artifacts, editor backups and the files that Windows and macOS add.
pub fn list_recursive(folder: &Path) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))? {
        let entry = entry?;
        let Ok(name) = entry.file_name().into_string() else { continue };
        if is_incidental(&name) || is_windows_stream(folder, &name) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            found.extend(list_recursive(&entry.path())?.iter().map(|file| format!("{name}/{file}")));
        } else if entry.file_type()?.is_file() {
            found.push(name);
        }
    }
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(unix)]
    fn only_streams_are_skipped_for_a_colon() {
        let root = tempfile::tempdir().unwrap();
        let files = [":notes", "a.rs", "run-12:30.csv"];
        let streams = [
            "a.rs:Zone.Identifier:$DATA",
            "a.rs:thumbnail",
            "run-12:com.dropbox.attrs",
            "removed.rs\u{f03a}Zone.Identifier",
            "run-12:30.csv:Zone.Identifier",
        ];
        fs::create_dir(root.path().join("run-12")).unwrap();
        for name in files.iter().chain(&streams) {
            fs::write(root.path().join(name), "").unwrap();
        }

        assert_eq!(list_recursive(root.path()).unwrap(), files);
    }

    #[test]
    fn simultaneous_runs_get_different_paths_and_a_later_run_reuses_the_first() {
        let root = tempfile::tempdir().unwrap();
        let reserve = || reserve(root.path(), Path::new("runs/07-sim-7.jsonl")).unwrap();
        let all = [reserve(), reserve(), reserve()];
        let paths = all.each_ref().map(|path| path.to_str().unwrap());
        assert_eq!(paths, ["runs/07-sim-7.jsonl", "runs/07-sim-7.2.jsonl", "runs/07-sim-7.3.jsonl"]);
        drop(all);
        assert_eq!(&*reserve(), Path::new("runs/07-sim-7.jsonl"));
    }

    #[test]
    fn a_copy_of_the_descriptor_does_not_prolong_a_reservation() {
        let root = tempfile::tempdir().unwrap();
        let path = Path::new("runs/07-sim-7.jsonl");
        let first = reserve(root.path(), path).unwrap();
        // A forked child has such a copy until it executes its program.
        let _copy = first.lock.try_clone().unwrap();

        drop(first);

        assert_eq!(&*reserve(root.path(), path).unwrap(), path);
    }

    #[test]
    fn files_saved_on_windows_are_read_like_any_other() {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("hints.toml");
        let text = "\u{feff}a = 1\r\n";
        for bytes in [text.into(), text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()] {
            fs::write(&path, bytes).unwrap();
            assert_eq!(read(&path).unwrap(), "a = 1\n");
        }
    }
}
