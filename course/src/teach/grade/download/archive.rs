//! Reads files from a student's archive without extracting it, and extracts a platform's download.
//!
//! The wanted files of a student's archive are read into memory, each up to a size limit. None of its entries is
//! ever written to the path in its name; an archive within it is copied to a temporary file without a name.

use super::design;
use super::file_kinds::{is_edition_file, is_external, is_misnamed_source, is_os_metadata};
use crate::scoring::own_files;
use crate::tree::Tree;
use anyhow::{Context, Result, bail, ensure};
use course_run::workspace::files;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read, Seek};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};
use tempfile::TempDir;

/// The maximum total size of the files that are taken from one archive or directory.
const MAX_TOTAL_BYTES: u64 = 256 << 20;

/// The maximum uncompressed size of a tar archive. The limit covers all entries, because tar can only be read
/// sequentially.
const MAX_TAR_BYTES: u64 = 1 << 30;

/// The maximum extracted size of the download of a whole class.
const MAX_DOWNLOAD_BYTES: u64 = 16 << 30;

/// The maximum number of entries in an archive or a directory.
pub const MAX_ENTRIES: usize = 200_000;

/// A predicate that selects the paths to read.
type Wanted<'a> = &'a dyn Fn(&str) -> bool;

/// The files collected from an upload.
#[derive(Default)]
pub struct Found {
    /// The contents of the wanted files, keyed by path.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The contents of the design documents, keyed by path. They are not among `files`.
    pub documents: BTreeMap<String, Vec<u8>>,
    /// The files that [show the edition](is_edition_file) of others, keyed by path. They are not among `files`.
    pub edition_files: BTreeMap<String, Vec<u8>>,
    /// The text files that may be code under another name, keyed by path. They are never graded.
    pub other_texts: BTreeMap<String, Vec<u8>>,
    /// One message for each file that was skipped, with the reason.
    pub notes: Vec<String>,
    /// The wanted files that could not be read.
    pub skipped: Vec<Skipped>,
    /// The path of an archive within this archive, if there is one.
    pub inner_archive: Option<String>,
    /// The number of archives within this archive, in any format.
    inner_archives: usize,
    /// The location of this archive on disk.
    archive: PathBuf,
    entries: usize,
    total_bytes: u64,
}

/// A wanted file that could not be read.
pub struct Skipped {
    /// The path in the archive or directory.
    pub path: String,
    /// A message that names the file and the cause.
    pub reason: String,
}

impl Found {
    /// Whether there is neither code nor a note.
    pub fn is_empty(&self) -> bool {
        self.files.is_empty() && self.other_texts.is_empty() && self.notes.is_empty()
    }

    /// Whether this archive contains exactly one other, which has a supported format.
    pub fn has_one_inner_archive(&self) -> bool {
        self.inner_archive.is_some() && self.inner_archives == 1
    }

    /// Counts further entries, and fails if there are too many.
    fn count_entries(&mut self, more: usize) -> Result<()> {
        self.entries += more;
        ensure!(self.entries <= MAX_ENTRIES, "the archive has more than {MAX_ENTRIES} entries");
        Ok(())
    }

    /// Adds a file, or a note if the file is too large or its path has already been added.
    pub fn take(&mut self, path: String, length: u64, reader: impl Read) -> Result<()> {
        let max = own_files::max_bytes(is_external(&path));
        let mut bytes = Vec::new();
        // The length declared in an archive cannot be trusted, so limit the read itself.
        reader.take(max + 1).read_to_end(&mut bytes).with_context(|| format!("cannot read {path}"))?;
        if length > max || bytes.len() as u64 > max {
            self.skip(&path, format!("{path} is larger than {} MB and was ignored", max >> 20));
            return Ok(());
        }

        self.total_bytes += bytes.len() as u64;
        if self.total_bytes > MAX_TOTAL_BYTES {
            bail!("the submitted code is larger than {} MB in total", MAX_TOTAL_BYTES >> 20);
        }

        let is_document = design::is_document(&path) && !is_external(&path);
        let files = if is_document {
            &mut self.documents
        } else if is_edition_file(&path) {
            &mut self.edition_files
        } else if is_misnamed_source(&path) {
            &mut self.other_texts
        } else {
            &mut self.files
        };
        match files.entry(path) {
            Entry::Vacant(slot) => {
                slot.insert(bytes);
            }
            Entry::Occupied(first) => {
                self.notes.push(format!("{} appears more than once; the first copy was used", first.key()));
            }
        }
        Ok(())
    }

    /// Adds an archive entry if it is wanted. `length` is `None` for anything but a regular file.
    fn entry(&mut self, name: &str, length: Option<u64>, reader: impl Read, wanted: Wanted) -> Result<()> {
        let Some(path) = normalized_path(name) else {
            let reason = format!("`{}` points outside the archive and was ignored", name.escape_debug());
            if wanted(name) {
                self.skip(name, reason);
            } else {
                self.notes.push(reason);
            }
            return Ok(());
        };
        if !wanted(&path) {
            if path.split('/').any(is_os_metadata) {
                return Ok(());
            }
            if is_archive(&path) {
                self.inner_archives += 1;
                self.inner_archive = Some(path);
            } else if unsupported_extension(&path).is_some() {
                self.inner_archives += 1;
            }
            return Ok(());
        }

        let Some(length) = length else {
            self.note_skipped_link(&path);
            return Ok(());
        };
        let Some(first) = self.files.remove(&path) else { return self.take(path, length, reader) };
        self.take(path.clone(), length, reader)?;
        if self.files.insert(path.clone(), first.clone()) != Some(first) {
            self.skip(&path, format!("{path} appears more than once; the first copy was used"));
        }
        Ok(())
    }

    /// Records that the wanted file at `path` was not read. A file that is never graded gets only a note.
    fn skip(&mut self, path: &str, reason: String) {
        if !design::is_document(path) && !is_edition_file(path) {
            self.skipped.push(Skipped { path: path.to_owned(), reason: reason.clone() });
        }
        self.notes.push(reason);
    }

    /// Notes that a wanted path was skipped because it is not a regular file.
    pub fn note_skipped_link(&mut self, path: &str) {
        self.skip(path, format!("{path} is a link or a special file and was ignored"));
    }
}

/// Whether the operating system could not read an upload. A damaged archive causes other errors, or an invalid seek.
pub fn is_machine_fault(error: &io::Error) -> bool {
    error.raw_os_error().is_some()
        && !matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::InvalidFilename)
}

/// The extensions of unsupported archive formats.
const UNSUPPORTED_EXTENSIONS: [&str; 9] =
    [".rar", ".7z", ".tar.xz", ".txz", ".tar.bz2", ".tbz2", ".tar.zst", ".gz", ".xz"];

/// Returns the extension of `name` if it denotes an unsupported archive format.
pub fn unsupported_extension(name: &str) -> Option<&'static str> {
    let lower = name.to_ascii_lowercase();
    UNSUPPORTED_EXTENSIONS.into_iter().find(|end| lower.ends_with(end) && !is_archive(name))
}

/// Whether `name` has the extension of a supported archive format.
pub fn is_archive(name: &str) -> bool {
    stem(name).is_some()
}

/// Returns `name` without its extension, or `None` if it is not a supported archive.
pub fn stem(name: &str) -> Option<&str> {
    let lower = name.to_ascii_lowercase();
    let end = [".zip", ".tar.gz", ".tgz", ".tar"].into_iter().find(|end| lower.ends_with(end))?;
    name.get(..name.len() - end.len())
}

/// An open archive.
enum Archive {
    Zip(zip::ZipArchive<BufReader<File>>),
    Tar(tar::Archive<io::Take<Box<dyn Read>>>),
}

impl Archive {
    /// Opens a `.zip`, `.tar` or gzipped tar archive, whichever its first bytes show it to be.
    fn open(mut file: File, name: &str) -> Result<Self> {
        let mut start = Vec::new();
        file.rewind()?;
        (&mut file).take(4).read_to_end(&mut start)?;
        file.rewind()?;

        let reader: Box<dyn Read> = if start.starts_with(b"\x1f\x8b") {
            Box::new(flate2::read::GzDecoder::new(BufReader::new(file)))
        } else if start == b"PK\x03\x04" || is_zip(name) {
            return Ok(Archive::Zip(open_zip(file)?));
        } else {
            ensure!(!start.is_empty(), "the file is empty");
            Box::new(BufReader::new(file))
        };
        Ok(Archive::Tar(tar::Archive::new(reader.take(MAX_TAR_BYTES))))
    }

    /// Adds the wanted files to `found`.
    fn read(self, found: Found, wanted: Wanted) -> Result<Found> {
        match self {
            Archive::Zip(archive) => zip(archive, found, wanted),
            Archive::Tar(archive) => tar(archive, found, wanted),
        }
    }

    /// Copies at most `max_bytes` of the entry at `path` to `to`, and returns their number.
    fn copy_entry(self, path: &str, max_bytes: u64, to: &mut File) -> Result<u64> {
        let is_entry = |name: &str| normalized_path(name).as_deref() == Some(path);
        match self {
            Archive::Zip(mut archive) => {
                let index = archive.file_names().position(|name| name.is_ok_and(|name| is_entry(&name)));
                if let Some(index) = index {
                    return Ok(io::copy(&mut archive.by_index(index)?.take(max_bytes), to)?);
                }
            }
            Archive::Tar(mut archive) => {
                for entry in archive.entries()? {
                    let entry = entry?;
                    if is_entry(&String::from_utf8_lossy(&entry.path_bytes())) {
                        return Ok(io::copy(&mut entry.take(max_bytes), to)?);
                    }
                }
            }
        }
        bail!("the outer archive has changed while it was read")
    }
}

/// Reads the wanted files from the archive at `path`.
pub fn read(path: &Path, wanted: Wanted) -> Result<Found> {
    let found = Found { archive: path.to_owned(), ..Found::default() };
    Archive::open(File::open(path)?, &path.to_string_lossy())?.read(found, wanted)
}

/// Reads the wanted files from the [`Found::inner_archive`] of `outer`. The two share the limits on the number of
/// entries and on the total size, towards which the inner archive itself counts.
pub fn read_inner(outer: &Found, wanted: Wanted) -> Result<Found> {
    let path = outer.inner_archive.as_deref().context("there is no inner archive")?;
    let mut copy = tempfile::tempfile()?;
    let archive = Archive::open(File::open(&outer.archive)?, &outer.archive.to_string_lossy())?;
    let total_bytes = outer.total_bytes + archive.copy_entry(path, MAX_TOTAL_BYTES + 1, &mut copy)?;
    ensure!(total_bytes <= MAX_TOTAL_BYTES, "it is larger than {} MB", MAX_TOTAL_BYTES >> 20);

    let found = Found { entries: outer.entries, total_bytes, ..Found::default() };
    Archive::open(copy, path)?.read(found, wanted)
}

/// Whether `name` has the extension `.zip`.
pub fn is_zip(name: &str) -> bool {
    name.to_ascii_lowercase().ends_with(".zip")
}

/// Returns the names at the top level of a `.zip`. The result is empty if `path` is any other file.
pub fn top_level_names(path: &Path) -> BTreeSet<String> {
    if !path.is_file() || !is_zip(&path.to_string_lossy()) {
        return BTreeSet::new();
    }
    let Ok(file) = File::open(path) else { return BTreeSet::new() };
    let Ok(archive) = zip::ZipArchive::new(BufReader::new(file)) else { return BTreeSet::new() };
    let mut names = BTreeSet::new();
    for name in archive.file_names().flatten() {
        names.extend(name.split(['/', '\\']).next().map(str::to_owned));
    }
    names
}

/// Extracts the regular files of a class's `.zip` into a temporary directory that only this user can read.
pub fn extract(path: &Path) -> Result<TempDir> {
    let mut archive = open_zip(File::open(path)?)?;
    let folder = tempfile::tempdir()?;
    crate::tree::set_mode(folder.path(), 0o700)?;
    let mut bytes_left = MAX_DOWNLOAD_BYTES;
    for index in 0..archive.len() {
        let entry = archive.by_index(index)?;
        let name = entry.name()?.into_owned();
        // A colon is harmless here, and may be a part of a group's name.
        let Some(inside) = normalized_path(&name.replace(':', " ")) else {
            bail!("the entry `{}` points outside the archive", name.escape_debug());
        };

        let to = folder.path().join(inside);
        if entry.is_dir() || name.ends_with('\\') {
            files::create_dir(&to)?;
            continue;
        }
        files::create_dir(to.parent().unwrap_or(&to))?;

        // The times only serve to order repeated uploads, and MS-DOS timestamps sort correctly as numbers.
        let time = entry
            .last_modified()
            .map_or(0, |time| u64::from(time.datepart()) << 16 | u64::from(time.timepart()));
        // A symlink becomes a regular file that contains the link's target.
        let mut file = File::create(&to).with_context(|| format!("cannot create {name}"))?;
        bytes_left -= io::copy(&mut entry.take(bytes_left), &mut file)
            .with_context(|| format!("cannot write {}", to.display()))?;
        if bytes_left == 0 {
            bail!("the contents exceed {} GB; next: extract the archive yourself", MAX_DOWNLOAD_BYTES >> 30);
        }
        file.set_modified(UNIX_EPOCH + Duration::from_secs(time))?;
    }
    Ok(folder)
}

/// Normalizes the path of an entry to use `/` separators. Returns `None` if the path points outside the
/// archive.
fn normalized_path(path: &str) -> Option<String> {
    let path = path.replace('\\', "/");
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty() && *part != ".").collect();
    let escapes =
        path.starts_with('/') || parts.iter().any(|part| *part == ".." || part.contains([':', '\0']));
    if escapes { None } else { Some(parts.join("/")) }
}

fn open_zip(file: File) -> Result<zip::ZipArchive<BufReader<File>>> {
    let archive = zip::ZipArchive::new(BufReader::new(file)).context("not a valid zip archive")?;
    if archive.len() > MAX_ENTRIES {
        bail!("the archive has {} entries, but the limit is {MAX_ENTRIES}", archive.len());
    }
    Ok(archive)
}

fn zip(mut archive: zip::ZipArchive<BufReader<File>>, mut found: Found, wanted: Wanted) -> Result<Found> {
    found.count_entries(archive.len())?;
    for index in 0..archive.len() {
        let path = archive.name_for_index(index).transpose()?.unwrap_or_default().replace('\\', "/");
        match archive.by_index(index) {
            Ok(entry) if entry.is_dir() => {}
            Ok(entry) => {
                let name = entry.name()?.into_owned();
                let length = if entry.is_file() { Some(entry.size()) } else { None };
                found.entry(&name, length, entry, wanted)?;
            }
            Err(zip::result::ZipError::Io(error)) if is_machine_fault(&error) => return Err(error.into()),
            Err(error) if wanted(&path) => found.skip(&path, format!("cannot read {path}: {error}")),
            Err(error) => found.notes.push(format!("cannot read {path}: {error}")),
        }
    }
    Ok(found)
}

fn tar(mut archive: tar::Archive<io::Take<impl Read>>, mut found: Found, wanted: Wanted) -> Result<Found> {
    for entry in archive.entries()? {
        let entry = entry.with_context(|| {
            format!(
                "not a valid tar archive, or larger than {} GB when extracted (next: create the archive without target/)",
                MAX_TAR_BYTES >> 30
            )
        })?;
        found.count_entries(1)?;
        let kind = entry.header().entry_type();
        if !kind.is_dir() {
            let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            let length = if kind.is_file() { Some(entry.size()) } else { None };
            found.entry(&name, length, entry, wanted)?;
        }
    }
    // If the limit falls between two entries, the archive seems to end there.
    ensure!(archive.into_inner().limit() > 0, "larger than {} GB when extracted", MAX_TAR_BYTES >> 30);
    Ok(found)
}

/// Returns the bytes of a gzipped tar archive of `files`.
pub fn tar_gz(files: &Tree) -> Result<Vec<u8>> {
    let packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    let mut archive = tar::Builder::new(packed);
    for (name, file) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(file.bytes.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, name, file.bytes.as_slice())?;
    }
    Ok(archive.into_inner()?.finish()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_outside_the_archive_are_rejected() {
        assert_eq!(normalized_path("./a//b.rs").as_deref(), Some("a/b.rs"));
        assert_eq!(normalized_path("a\\b.rs").as_deref(), Some("a/b.rs"));
        for path in ["/a", "../a", "a/../../b", "..\\a", "C:\\a", "\\a"] {
            assert_eq!(normalized_path(path), None, "{path}");
        }
    }

    #[test]
    fn archives_are_recognized_by_extension() {
        assert_eq!(stem("a.b.tar.gz"), Some("a.b"));
        assert_eq!(stem("A.ZIP"), Some("A"));
        assert_eq!(stem("a.rar"), None);
    }
}
