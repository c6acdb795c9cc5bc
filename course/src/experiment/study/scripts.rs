//! Records which scripts a run of a system has used, so that a resumed study notices an edit.
//!
//! The scripts are the files that the system file names, those that they name or import, and so on.

use super::table::Row;
use super::versions;
use anyhow::{Result, ensure};
use course_run::sweep;
use simnet::TraceHash;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::{Hash, Hasher};
use std::path::{Path, PathBuf};

/// The CSV column that holds a run's files, each as `PATH=CHECKSUM`.
pub const COLUMN: &str = "run scripts";
const SEPARATOR: &str = " // ";
const EXTENSIONS: [&str; 8] = ["sh", "bash", "py", "js", "rb", "pl", "lua", "awk"];
/// A larger file is no script. Unless it is a program, it is identified by its size and time.
const MAX_READ_BYTES: u64 = 1 << 20;
const MAX_FILES: usize = 200;

/// The files that a system may use, as they were at one time.
pub struct Scripts {
    /// The directory of the system file.
    directory: PathBuf,
    files: BTreeMap<PathBuf, Version>,
}

struct Version {
    checksum: String,
    /// The file's size and time of modification.
    stamp: String,
    is_script: bool,
}

impl Scripts {
    /// Finds the files that `system` or the values of `parameters` name, also among the built `programs`.
    pub fn find(system: &Path, parameters: &[(String, String)], programs: &Path) -> Self {
        let directory = system.with_file_name("");
        let mut unread = vec![system.to_owned()];
        for (_, value) in parameters.iter().filter(|(key, _)| key.starts_with("roles.")) {
            unread.extend(named_files(value, &[&directory]));
        }

        let mut files = BTreeMap::new();
        while let Some(path) = unread.pop() {
            if files.contains_key(&path) || files.len() == MAX_FILES {
                continue;
            }
            let text = String::from_utf8(contents(&path).unwrap_or_default()).unwrap_or_default();
            let has_extension = EXTENSIONS.iter().any(|known| path.extension() == Some(known.as_ref()));
            let is_script = path == system || has_extension || text.starts_with("#!");
            if is_script {
                unread.extend(named_files(&text, &[&directory, &path.with_file_name(""), programs]));
            }
            files.insert(path.clone(), Version { checksum: checksum(&path), stamp: stamp(&path), is_script });
        }
        Scripts { directory, files }
    }

    /// Returns the cell for a run that began when the files were found. It omits the files that the run has written,
    /// except scripts, because an edit looks the same.
    pub fn cell(&self) -> (String, String) {
        let mut entries = Vec::new();
        for (path, version) in &self.files {
            if version.is_script || version.stamp == stamp(path) {
                let name = path.trim_prefix(&self.directory);
                entries.push(format!("{}={}", name.display(), version.checksum));
            }
        }
        (COLUMN.to_owned(), entries.join(SEPARATOR))
    }
}

/// The checksum of each file that the runs of one command have used, by its name.
#[derive(Default)]
pub struct Used(BTreeMap<String, String>);

impl Used {
    /// Adds the files in a run's `cell`. Fails if an earlier run has used another version of one.
    pub fn add(&mut self, cell: &str) -> Result<()> {
        for (name, checksum) in cell.split(SEPARATOR).filter_map(|entry| entry.rsplit_once('=')) {
            let first = self.0.entry(name.to_owned()).or_insert_with(|| checksum.to_owned());
            ensure!(
                first == checksum,
                "{name} has changed during the study; next: repeat the command with a new file for --csv, and edit nothing until it ends"
            );
        }
        Ok(())
    }
}

/// Returns the names of the files of `system` that have changed since the run of one of `rows`.
pub fn changed<'a>(system: &Path, rows: &'a [Row]) -> BTreeSet<&'a str> {
    let entries: BTreeSet<&str> =
        rows.iter().flat_map(|row| sweep::value(&row.others, COLUMN).split(SEPARATOR)).collect();
    let mut names = BTreeSet::new();
    for (name, saved) in entries.into_iter().filter_map(|entry| entry.rsplit_once('=')) {
        let path = system.with_file_name(name);
        // A file from an earlier release identifies a large program by its stamp.
        if checksum(&path) != saved && hash_of_stamp(&path) != saved {
            names.insert(name);
        }
    }
    names
}

/// Returns the files in `directories` that a word or a quoted string of `text` names.
fn named_files(text: &str, directories: &[&Path]) -> Vec<PathBuf> {
    let mut words = BTreeSet::new();
    for line in text.lines().filter(|line| !line.trim_start().starts_with('#')) {
        words.extend(line.split(|c: char| !c.is_alphanumeric() && !"._-+/".contains(c)));
        words.extend(line.split(['"', '\'']));
    }

    // A word may name a directory for `cd`, or a package from which another word is imported.
    let mut directories: BTreeSet<PathBuf> =
        directories.iter().map(|directory| directory.to_path_buf()).collect();
    for parent in directories.clone() {
        for word in words.iter().filter(|word| word.contains(char::is_alphanumeric)) {
            let named = [parent.join(word), parent.join(word.trim_start_matches('.').replace('.', "/"))];
            directories.extend(named.into_iter().filter(|directory| directory.is_dir()));
        }
    }
    words.extend(["__init__", "__main__"]);

    let mut files = Vec::new();
    for word in words {
        let module = word.trim_start_matches('.').replace('.', "/");
        // In `$HERE/client.sh`, the first component is unknown.
        let (_, relative) = word.split_once('/').unwrap_or_default();
        for name in [word, relative, &format!("{module}.py"), &format!("{word}.sh"), &format!("{word}.js")] {
            files.extend(directories.iter().map(|directory| directory.join(name)));
        }
    }
    // The files of /proc, which change by themselves, have the size 0.
    files.retain(|file| file.metadata().is_ok_and(|known| known.is_file() && known.len() > 0));
    files.retain(|file| !file.starts_with("/dev") && !file.starts_with("/sys"));
    // One file may have many paths, such as `lib/../lib/a.sh`.
    files.iter().filter_map(|file| file.canonicalize().ok()).collect()
}

fn contents(path: &Path) -> Option<Vec<u8>> {
    let metadata = path.metadata().ok()?;
    if metadata.is_file() && metadata.len() <= MAX_READ_BYTES { fs::read(path).ok() } else { None }
}

/// Returns the size of a file and the time of its last change.
pub fn stamp(path: &Path) -> String {
    format!("{:?}", path.metadata().ok().map(|known| (known.len(), known.modified().ok())))
}

fn hash_of_stamp(path: &Path) -> String {
    let mut hash = TraceHash::default();
    stamp(path).hash(&mut hash);
    hash.to_string()
}

fn checksum(path: &Path) -> String {
    if let Some(bytes) = contents(path) {
        let mut hash = TraceHash::default();
        hash.write(&bytes);
        return hash.to_string();
    }
    // A build may rewrite a program without changing it.
    if is_executable(path)
        && let Ok(checksum) = versions::checksum(path)
    {
        return checksum;
    }
    hash_of_stamp(path)
}

#[cfg(unix)]
fn is_executable(path: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    path.metadata().is_ok_and(|known| known.mode() & 0o111 != 0)
}

/// System files run only on Unix.
#[cfg(not(unix))]
fn is_executable(_: &Path) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_of_one_command_use_one_version_of_each_file() {
        let mut used = Used::default();
        used.add("system.toml=1 // client.sh=2").unwrap();
        used.add("system.toml=1 // other.sh=3").unwrap();

        let error = used.add("system.toml=1 // client.sh=4").unwrap_err().to_string();

        assert!(error.starts_with("client.sh has changed during the study"), "{error}");
    }
}
