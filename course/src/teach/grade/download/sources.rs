//! Reads the Rust files, external programs and design documents in all directories, archives and single files that one student
//! submitted.
//!
//! An **inner archive**, such as `07-paxos.zip` zipped together with a report, is read if it is the only one and the
//! outer archive has no file of the lab. The two share the limits of 200,000 entries and 256 MB, and an archive within
//! the inner one is never read.

use super::archive::{self, Found, MAX_ENTRIES};
use super::design::{self, Document};
use super::upload::{Upload, UploadedFile, name_of};
use crate::scoring::{external, own_files};
use crate::teach::grade::download::file_kinds::{
    IGNORED_DIRS, is_edition_file, is_external, is_misnamed_source, is_os_metadata,
};
use crate::teach::grade::download::upload;
use crate::teach::grade::platform::account;
use crate::workspace::given::{self, checksums};
use anyhow::{Context, Result, bail};
use course_run::lab::{Folder, primer};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

/// The files in which Moodle and Canvas store what a student typed into the submission form.
const FORM_FILES: [&str; 3] = ["onlinetext.html", "text.html", "link.html"];

/// The maximum directory depth that is searched.
const MAX_DEPTH: usize = 16;

/// The maximum number of archives that are read from one directory.
const MAX_ARCHIVES: usize = 20;

/// The maximum number of single files, other than Rust files, that are compared with the lab's files.
const MAX_OTHER_TEXTS: usize = 50;

/// Archives whose modification times are closer than this were uploaded or copied together.
const MIN_AGE_DIFFERENCE: Duration = Duration::from_secs(2);

/// How files were submitted. Among files that were submitted together, a later variant takes precedence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// The files are in a `.zip` or a tar archive.
    Archive,
    /// The files were uploaded one by one, without their directories.
    SingleFiles,
    /// The files are in subdirectories of the student's directory.
    Directory,
}

/// Rust files that were submitted as a unit.
pub struct Source {
    /// The name of the archive or directory. It is empty for single files.
    pub name: String,
    /// How the files were submitted.
    pub kind: Kind,
    /// The files, keyed by their path in the archive or directory.
    pub found: Found,
    /// Why the upload could not be read at all.
    pub error: Option<String>,
    attempt: usize,
    /// What shows when an archive was uploaded.
    age: Option<Age>,
}

impl Source {
    /// Whether the two sources were submitted together.
    pub fn is_same_attempt(&self, other: &Source) -> bool {
        self.attempt == other.attempt
    }

    /// Whether the precedence itself puts this source before `other`, which follows it in [`Contents::sources`].
    /// Otherwise their order is arbitrary.
    pub fn is_known_to_precede(&self, other: &Source) -> bool {
        let (Some(own), Some(others)) = (&self.age, &other.age) else { return true };
        let is_same_upload = own.stem == others.stem && own.number == others.number;
        // `anna.zip` and `anna.tar.gz` count as two attempts, although their names do not order them.
        let is_later_attempt = self.attempt != other.attempt && (!is_same_upload || self.name == other.name);
        is_later_attempt
            || own.file_id != others.file_id
            || (own.stem == others.stem && own.number > others.number)
            || own.modified >= others.modified + MIN_AGE_DIFFERENCE
    }
}

/// The evidence of when a file was uploaded.
#[derive(Clone)]
struct Age {
    /// Canvas's ID of the file.
    file_id: Option<u64>,
    /// The name without its extension and without `number`.
    stem: String,
    /// The number of a repeated upload, or 0.
    number: u32,
    /// The modification time, since 1970.
    modified: Duration,
}

impl Age {
    fn of(file: &UploadedFile) -> Self {
        let stem = archive::stem(&file.name).or_else(|| file.name.split('.').next()).unwrap_or_default();
        let (stem, number) = upload::repeated(stem);
        let modified = file.path.symlink_metadata().and_then(|metadata| metadata.modified());
        let readings = account::readings(&name_of(&file.path));
        let reading = readings.iter().find(|reading| reading.original == file.name).or(readings.first());
        Age {
            file_id: reading.and_then(|reading| reading.file_id),
            stem: stem.to_owned(),
            number,
            modified: modified.unwrap_or(UNIX_EPOCH).duration_since(UNIX_EPOCH).unwrap_or_default(),
        }
    }
}

/// The contents of one student's upload.
#[derive(Default)]
pub struct Contents {
    /// The units of Rust files, starting with the one that takes precedence.
    pub sources: Vec<Source>,
    /// The names of the uploaded files that are neither Rust files nor archives.
    pub other_files: Vec<String>,
    /// One message for each file that could not be read.
    pub errors: Vec<String>,
    /// One of `errors` that is due to the machine and not to the upload.
    pub machine_fault: Option<String>,
    /// The design documents. Among those that were submitted together, a newer one comes first.
    pub documents: Vec<Document>,
    /// The paths in the lab of the student files, some of which may not be Rust.
    student_files: Vec<String>,
}

/// Reads everything in `upload`, for a lab with these `student_files`. A file that cannot be read does not hide the
/// others.
pub fn read(upload: &Upload, student_files: &[String]) -> Contents {
    let mut contents = Contents { student_files: student_files.to_vec(), ..Contents::default() };
    for files in upload.files.chunk_by(|one, other| one.attempt == other.attempt) {
        let mut single_files = Found::default();
        // Of two files with the same name, the first one is kept, so start with the newest.
        for file in files.iter().rev() {
            contents.add(file, &mut single_files);
        }
        contents.push("", Kind::SingleFiles, single_files, files[0].attempt, None);
    }
    contents.sources.sort_by_key(|source| std::cmp::Reverse((source.attempt, source.kind)));

    let is_form = |name: &String| FORM_FILES.contains(&&**name);
    if contents.sources.iter().all(|source| source.kind == Kind::SingleFiles && source.found.files.is_empty())
        && !contents.other_files.is_empty()
        && contents.other_files.iter().all(is_form)
    {
        let error = "the upload contains only text typed into the submission form";
        let newest = upload.files.last().expect("the text is in a file");
        contents.push_error(newest, error.to_owned());
    }
    contents
}

impl Contents {
    /// Reads the archive within each archive that has exactly one, unless the outer one `has_lab_file`. The inner
    /// archive gets the outer one's precedence.
    pub fn open_inner_archives(&mut self, has_lab_file: impl Fn(&Source) -> bool) {
        for mut outer in std::mem::take(&mut self.sources) {
            if !outer.found.has_one_inner_archive() || has_lab_file(&outer) {
                self.sources.push(outer);
                continue;
            }

            let read = archive::read_inner(&outer.found, &|path| is_wanted(path, &self.student_files));
            let inner = outer.found.inner_archive.take().unwrap_or_default();
            let name = format!("{}/{inner}", outer.name);
            let attempt = outer.attempt;
            let age = outer.age.clone();
            // The outer archive's other code is not graded, but may raise a doubt.
            if !outer.found.is_empty() {
                self.sources.push(outer);
            }
            match read {
                Ok(mut found) => {
                    found.notes.insert(0, format!("read the inner archive {name}"));
                    self.push(&name, Kind::Archive, found, attempt, age);
                }
                Err(error) => {
                    let message = self.describe_error(&name, &error);
                    self.push_unreadable(name, message, attempt, age);
                }
            }
        }
    }

    fn push(&mut self, name: &str, kind: Kind, mut found: Found, attempt: usize, age: Option<Age>) {
        for (path, bytes) in std::mem::take(&mut found.documents) {
            self.documents.push(Document { path, bytes, attempt, is_archived: kind == Kind::Archive });
        }
        if kind == Kind::Archive || !found.is_empty() {
            self.sources.push(Source { name: name.to_owned(), kind, found, error: None, attempt, age });
        }
    }

    /// Records a file that cannot be read. It has the precedence of an archive.
    fn push_error(&mut self, file: &UploadedFile, message: String) {
        self.push_unreadable(file.name.clone(), message, file.attempt, Some(Age::of(file)));
    }

    fn push_unreadable(&mut self, name: String, message: String, attempt: usize, age: Option<Age>) {
        self.errors.push(message.clone());
        let found = Found::default();
        self.sources.push(Source { name, kind: Kind::Archive, found, error: Some(message), attempt, age });
    }

    /// Returns the message about a file that cannot be read, and records it if the fault is the machine's.
    fn describe_error(&mut self, name: &str, error: &anyhow::Error) -> String {
        let message = format!("cannot read {name}: {error:#}");
        if error.chain().filter_map(|cause| cause.downcast_ref()).any(archive::is_machine_fault) {
            self.machine_fault = Some(message.clone());
        }
        message
    }

    fn add(&mut self, file: &UploadedFile, single_files: &mut Found) {
        if let Err(error) = self.try_add(file, single_files) {
            let message = self.describe_error(&file.name, &error);
            self.push_error(file, message);
        }
    }

    fn try_add(&mut self, file: &UploadedFile, single_files: &mut Found) -> Result<()> {
        let UploadedFile { path, name, attempt } = file;
        let metadata = path.symlink_metadata()?;
        if metadata.is_symlink() {
            bail!("the upload is a symlink, and symlinks are not followed; next: replace it with its target");
        } else if metadata.is_dir() {
            self.add_directory(file, single_files)?;
        } else if !metadata.is_file() {
            single_files.note_skipped_link(name);
        } else if archive::is_archive(name) {
            let found = archive::read(path, &|path| is_wanted(path, &self.student_files))?;
            self.push(name, Kind::Archive, found, *attempt, Some(Age::of(file)));
        } else if let Some(extension) = archive::unsupported_extension(name) {
            self.push_error(
                file,
                format!("{} is a {extension} archive, which is not supported", name_of(path)),
            );
        } else if is_wanted_alone(name, &self.student_files) {
            let reader = File::open(path)?;
            single_files.take(name.clone(), reader.metadata()?.len(), reader)?;
        } else if archive::read(path, &|path| is_wanted(path, &[])).is_ok_and(|found| !found.files.is_empty())
        {
            self.push_error(
                file,
                format!("{name} is an archive, but its name does not end in .zip or .tar.gz"),
            );
        } else {
            self.other_files.push(name.clone());
            // The file may be code under another name. Since it is not graded, an error costs nothing.
            if metadata.len() <= own_files::max_bytes(false)
                && single_files.other_texts.len() < MAX_OTHER_TEXTS
                && let Ok(text) = fs::read_to_string(path)
            {
                single_files.other_texts.insert(name.clone(), text.into_bytes());
            }
        }
        Ok(())
    }

    fn add_directory(&mut self, folder: &UploadedFile, single_files: &mut Found) -> Result<()> {
        let mut walk = Walk { student_files: self.student_files.clone(), ..Walk::default() };
        walk.folder(&folder.path, "", 0)?;
        // Next to source directories, files such as `Cargo.toml` are expected and not worth a remark.
        if !walk.found.files.is_empty() {
            walk.top_level.retain(|path| is_wanted_alone(&name_of(path), &self.student_files));
        }
        self.push(&folder.name, Kind::Directory, walk.found, folder.attempt, None);

        walk.archives.sort_by_key(|path| std::cmp::Reverse(upload::upload_order(path)));
        if walk.archives.len() > MAX_ARCHIVES {
            self.errors.push(format!(
                "only the newest {MAX_ARCHIVES} of {} archives were read",
                walk.archives.len()
            ));
        }
        for path in walk.archives.into_iter().take(MAX_ARCHIVES).chain(walk.top_level) {
            let name = path.strip_prefix(&folder.path)?.to_string_lossy().into_owned();
            self.add(&UploadedFile { path, name, attempt: folder.attempt }, single_files);
        }
        Ok(())
    }
}

/// Whether `path` is a Rust file, or has the name of one of the `student_files`.
fn is_source(path: &str, student_files: &[String]) -> bool {
    path.ends_with(".rs") || upload::namesake(path, student_files).is_some()
}

/// Whether a file with this `name` is read even if it was uploaded without its directory.
fn is_wanted_alone(name: &str, student_files: &[String]) -> bool {
    is_source(name, student_files) || design::is_document(name) || is_edition_file(name)
}

/// Whether `path` may be a student's work: a source file that is not a test or a part of the framework or the primer, a
/// part of an external program, or a design document. The checksums of `.given/` are wanted too, and so is what
/// shows the edition.
fn is_wanted(path: &str, student_files: &[String]) -> bool {
    let parts: Vec<&str> = path.split('/').collect();
    if parts.ends_with(&[given::FOLDER, checksums::FILE]) {
        return !parts.iter().any(|part| IGNORED_DIRS.contains(part));
    }

    // Only the components below the lab matter, because the workspace's directory can have any name.
    let lab = parts.iter().rposition(|part| Folder::read(Path::new(part)).is_some());
    let inside = match lab {
        Some(lab) => &parts[lab + 1..],
        None => &parts[..],
    };
    (is_wanted_alone(path, student_files) || is_misnamed_source(path) || is_external(path))
        // macOS adds a `._NAME` for each file, and editors keep their locks in hidden files.
        && !parts.last().is_some_and(|name| name.starts_with('.'))
        && !parts.iter().any(|part| IGNORED_DIRS.contains(part))
        && !inside
            .iter()
            .take_while(|part| !["src", external::DIR].contains(part))
            .any(|part| ["simnet", "tests", primer::NAME].contains(part))
}

/// The state of a recursive directory walk, which never follows symlinks.
#[derive(Default)]
struct Walk {
    student_files: Vec<String>,
    seen: usize,
    /// The Rust files in subdirectories.
    found: Found,
    /// The supported archives at any depth, and the others that are not in a subdirectory.
    archives: Vec<PathBuf>,
    /// The other regular files that are not in a subdirectory.
    top_level: Vec<PathBuf>,
}

impl Walk {
    fn folder(&mut self, folder: &Path, inside: &str, depth: usize) -> Result<()> {
        let mut entries: Vec<_> = fs::read_dir(folder)
            .with_context(|| format!("cannot read {}", folder.display()))?
            .collect::<std::io::Result<_>>()?;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            self.seen += 1;
            if self.seen > MAX_ENTRIES {
                bail!("the upload has more than {MAX_ENTRIES} files");
            }
            let Some(name) = entry.file_name().to_str().map(str::to_owned) else { continue };
            let path = format!("{inside}{name}");
            let kind = entry.file_type()?;
            let is_archive =
                archive::is_archive(&name) || (depth == 0 && archive::unsupported_extension(&name).is_some());
            if kind.is_dir() {
                if !IGNORED_DIRS.contains(&name.as_str()) && depth < MAX_DEPTH {
                    self.folder(&entry.path(), &format!("{path}/"), depth + 1)?;
                }
            } else if kind.is_file() && is_archive && !is_os_metadata(&name) {
                self.archives.push(entry.path());
            } else if kind.is_file() && depth == 0 {
                if !is_os_metadata(&name) {
                    self.top_level.push(entry.path());
                }
                // A `lab.toml` applies both to the single files beside it and to those in subdirectories.
                if is_edition_file(&name) {
                    self.take(path, &entry.path())?;
                }
            } else if is_wanted(&path, &self.student_files) {
                if kind.is_file() {
                    self.take(path, &entry.path())?;
                } else {
                    self.found.note_skipped_link(&path);
                }
            }
        }
        Ok(())
    }

    /// Adds the file at `location`, which has this `path` in the upload.
    fn take(&mut self, path: String, location: &Path) -> Result<()> {
        let file = File::open(location).with_context(|| format!("cannot read {path}"))?;
        let length = file.metadata()?.len();
        self.found.take(path, length, file)
    }
}

#[cfg(test)]
mod tests {

    fn is_wanted(path: &str) -> bool {
        super::is_wanted(path, &["schema/new.fbs".to_owned()])
    }

    #[test]
    fn student_file_need_not_be_rust() {
        for path in ["04-flatbuf/flatc/schema/new.fbs", "new.fbs", "new (1).fbs"] {
            assert!(is_wanted(path), "{path}");
        }
        for path in ["schema/old.fbs", "target/new.fbs", "new.json"] {
            assert!(!is_wanted(path), "{path}");
        }
    }

    #[test]
    fn student_code_is_found_under_any_parent_directory() {
        for path in
            ["course/07-paxos/src/a.rs", "a.rs", "simnet/07-paxos/src/b/c.rs", ".given/07-paxos/src/a.rs"]
        {
            assert!(is_wanted(path), "{path}");
        }
        assert!(is_wanted("15-gossip/external/lib/a.py") && is_wanted("external/commands.toml"));
        for path in ["external/__pycache__/a.pyc", "external/.DS_Store", "15-gossip/a.py", "x/external"] {
            assert!(!is_wanted(path), "{path}");
        }
        assert!(is_wanted("primer/07-paxos/src/a.rs") && is_wanted("07-paxos/src/primer/a.rs"));
        for path in ["primer/src/a.rs", "my-labs/primer/src/a.rs", "07-paxos/primer/src/a.rs"] {
            assert!(!is_wanted(path), "{path}");
        }
        for path in ["simnet/src/a.rs", "07-paxos/tests/a.rs", "x/target/a.rs", "a.txt"] {
            assert!(!is_wanted(path), "{path}");
        }
    }
}
