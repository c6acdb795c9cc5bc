//! Reads a student's archive without unpacking it: the wanted files are read into memory, each within a limit, and no entry is ever written to the
//! path in its name.

use anyhow::{Context, Result, bail};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::File;
use std::io::{BufReader, Read};
use std::path::Path;

/// The longest file that is accepted.
pub const LONGEST: u64 = 1 << 20;

/// The most that a packed tar may hold, all files together: it can only be read from its beginning.
const LONGEST_TAR: u64 = 1 << 30;

/// The most entries that are read.
pub const MOST_ENTRIES: usize = 200_000;

/// Says whether the file at a path is read.
type Wanted<'a> = &'a dyn Fn(&str) -> bool;

/// The result of a search.
#[derive(Default)]
pub struct Found {
    /// The wanted files, by their paths.
    pub files: BTreeMap<String, Vec<u8>>,
    /// Skipped files, and why.
    pub notes: Vec<String>,
}

impl Found {
    /// Adds a file of this length, unless it is too long or there already.
    pub fn take(&mut self, path: String, length: u64, reader: impl Read) -> Result<()> {
        let mut bytes = Vec::new();
        // The length stated in an archive may be false.
        reader.take(LONGEST + 1).read_to_end(&mut bytes).with_context(|| format!("{path} cannot be read"))?;
        if length > LONGEST || bytes.len() as u64 > LONGEST {
            self.notes.push(format!("{path} is longer than {} MB and was not taken", LONGEST >> 20));
            return Ok(());
        }
        match self.files.entry(path) {
            Entry::Vacant(place) => drop(place.insert(bytes)),
            Entry::Occupied(first) => {
                self.notes.push(format!("{} is there more than once; the first was taken", first.key()));
            }
        }
        Ok(())
    }

    /// Adds an entry of an archive, if it is wanted. Only an ordinary file has a length.
    fn entry(&mut self, name: &str, length: Option<u64>, reader: impl Read, wanted: Wanted) -> Result<()> {
        match (lawful(name), length) {
            (None, _) => self
                .notes
                .push(format!("`{}` leads out of the archive and was not taken", name.escape_debug())),
            (Some(path), _) if !wanted(&path) => {}
            (Some(path), Some(length)) => self.take(path, length, reader)?,
            (Some(path), None) => self.is_link(&path),
        }
        Ok(())
    }

    /// Records that a wanted path is no ordinary file.
    pub fn is_link(&mut self, path: &str) {
        self.notes.push(format!("{path} is a link or no ordinary file, and was not taken"));
    }
}

/// The endings of archives that are not read.
const FOREIGN: [&str; 9] = [".rar", ".7z", ".tar.xz", ".txz", ".tar.bz2", ".tbz2", ".tar.zst", ".gz", ".xz"];

/// The ending of an archive that is not read.
pub fn foreign(name: &str) -> Option<&'static str> {
    let lower = name.to_ascii_lowercase();
    FOREIGN.into_iter().find(|end| lower.ends_with(end) && !is_archive(name))
}

/// Whether a file is an archive that can be read.
pub fn is_archive(name: &str) -> bool {
    stem(name).is_some()
}

/// The name of an archive without its ending.
pub fn stem(name: &str) -> Option<&str> {
    let lower = name.to_ascii_lowercase();
    let end = [".zip", ".tar.gz", ".tgz", ".tar"].into_iter().find(|end| lower.ends_with(end))?;
    name.get(..name.len() - end.len())
}

/// Reads the wanted files of an archive.
pub fn read(path: &Path, wanted: Wanted) -> Result<Found> {
    let file = File::open(path)?;
    let name = path.to_string_lossy().to_ascii_lowercase();
    if name.ends_with(".zip") {
        zip(file, wanted)
    } else if name.ends_with(".tar") {
        tar(BufReader::new(file), wanted)
    } else {
        tar(flate2::read::GzDecoder::new(BufReader::new(file)), wanted)
    }
}

/// The path of an entry with `/` between its parts; none when it points outside of the archive.
fn lawful(path: &str) -> Option<String> {
    let path = path.replace('\\', "/");
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty() && *part != ".").collect();
    let escapes =
        path.starts_with('/') || parts.iter().any(|part| *part == ".." || part.contains([':', '\0']));
    (!escapes).then(|| parts.join("/"))
}

fn zip(file: File, wanted: Wanted) -> Result<Found> {
    let mut archive =
        zip::ZipArchive::new(BufReader::new(file)).context("it is no zip archive, or a broken one")?;
    if archive.len() > MOST_ENTRIES {
        bail!("it has {} entries, expected at most {MOST_ENTRIES}", archive.len());
    }
    let mut found = Found::default();
    for index in 0..archive.len() {
        match archive.by_index(index) {
            Ok(entry) if entry.is_dir() => {}
            Ok(entry) => {
                let (name, length) = (entry.name().to_owned(), entry.is_file().then(|| entry.size()));
                found.entry(&name, length, entry, wanted)?;
            }
            Err(error) => found.notes.push(format!("entry {} cannot be read: {error}", index + 1)),
        }
    }
    Ok(found)
}

fn tar(reader: impl Read, wanted: Wanted) -> Result<Found> {
    let mut archive = tar::Archive::new(reader.take(LONGEST_TAR));
    let mut found = Found::default();
    for (count, entry) in archive.entries()?.enumerate() {
        let entry = entry.with_context(|| {
            format!(
                "it is no tar archive, or a broken one, or its files have more than {} GB (next: pack it without target/)",
                LONGEST_TAR >> 30
            )
        })?;
        if count >= MOST_ENTRIES {
            bail!("it has more than {MOST_ENTRIES} entries");
        }
        let kind = entry.header().entry_type();
        if !kind.is_dir() {
            let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            found.entry(&name, kind.is_file().then(|| entry.size()), entry, wanted)?;
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_that_lead_out_are_refused() {
        assert_eq!(lawful("./a//b.rs").as_deref(), Some("a/b.rs"));
        assert_eq!(lawful("a\\b.rs").as_deref(), Some("a/b.rs"));
        for path in ["/a", "../a", "a/../../b", "..\\a", "C:\\a", "\\a"] {
            assert_eq!(lawful(path), None, "{path}");
        }
    }

    #[test]
    fn archives_are_known_by_their_endings() {
        assert_eq!(stem("a.b.tar.gz"), Some("a.b"));
        assert_eq!(stem("A.ZIP"), Some("A"));
        assert_eq!(stem("a.rar"), None);
    }
}
