//! One student's uploaded files, and the order that their names imply.

use crate::teach::grade::download::archive;
use crate::teach::grade::platform::account::{self, Account, Attachment, DownloadName, StudentKey};
use std::path::{Path, PathBuf};

/// Everything that one student submitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upload {
    /// A name that is unique in the class: the label of `account`, or else the name of the upload.
    pub student: String,
    /// The student's account, if the files come from a learning platform.
    pub account: Option<Account>,
    /// The directories, archives and other files, oldest first.
    pub files: Vec<UploadedFile>,
}

/// A directory or file that a student submitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UploadedFile {
    /// The location on disk.
    pub path: PathBuf,
    /// The name that the student gave it, without a platform's prefix.
    pub name: String,
    /// Files that were submitted together have the same number, and later files a higher one.
    pub attempt: usize,
}

impl Upload {
    /// Returns an upload without files, which only identifies a student.
    pub fn named(student: &str, account: Option<&Account>) -> Self {
        Upload { student: student.to_owned(), account: account.cloned(), files: Vec::new() }
    }

    /// Returns what distinguishes this student from all others.
    pub fn key(&self) -> StudentKey {
        account::key(&self.student, self.account.as_ref())
    }

    /// Returns the file to which Canvas should attach the report, if any file comes from Canvas. It is from the latest
    /// download, because Canvas accepts only a file of the current submission, and is an archive or else source code if possible,
    /// because the report gets its name.
    pub fn attachment(&self) -> Option<Attachment> {
        let mut candidates = Vec::new();
        for file in &self.files {
            if let Some(attachment) = self.as_attachment(file) {
                candidates.push((file.attempt, attachment));
            }
        }
        candidates.sort_by_key(|(attempt, file)| {
            (*attempt, archive::is_archive(&file.name), is_text(&file.name), file.id)
        });
        candidates.pop().map(|(_, attachment)| attachment)
    }

    /// Returns the highest ID that Canvas has given to a file of the latest attempt, if that came from Canvas.
    pub fn latest_attachment_id(&self) -> Option<u64> {
        let latest = self.attempts().pop()?;
        latest.files.iter().filter_map(|file| Some(self.as_attachment(file)?.id)).max()
    }

    fn as_attachment(&self, file: &UploadedFile) -> Option<Attachment> {
        for DownloadName { account, file_id, original } in account::readings(&name_of(&file.path)) {
            if self.key() == account::key(&account.label(), Some(&account)) {
                return Some(Attachment { id: file_id?, name: original });
            }
        }
        None
    }

    /// Returns an upload for each set of files that were submitted together, oldest first.
    pub fn attempts(&self) -> Vec<Upload> {
        let attempts = self.files.chunk_by(|one, other| one.attempt == other.attempt);
        attempts.map(|files| Upload { files: files.to_vec(), ..self.clone() }).collect()
    }

    /// Adds the files of another upload of the same student, as later attempts.
    pub fn append(&mut self, later: Upload) {
        let first = self.files.last().map_or(0, |file| file.attempt + 1);
        self.files.extend(
            later.files.into_iter().map(|file| UploadedFile { attempt: first + file.attempt, ..file }),
        );
    }
}

/// Whether a file with this name opens as text, unlike a PDF.
fn is_text(name: &str) -> bool {
    let name = name.to_lowercase();
    [".rs", ".txt", ".md", ".toml", ".html"].iter().any(|extension| name.ends_with(extension))
}

/// Splits off the number that a repeated upload or download gets: `a (1)` gives `("a", 1)`, and `a` gives
/// `("a", 0)`.
pub fn numbered(name: &str) -> (&str, u32) {
    if let Some(rest) = name.strip_suffix(')')
        && let Some((stem, digits)) = rest.rsplit_once('(')
        && !stem.trim_end().is_empty()
        && digits.bytes().all(|byte| byte.is_ascii_digit())
        && let Ok(number) = digits.parse()
    {
        return (stem.trim_end(), number);
    }
    (name, 0)
}

/// Like [`numbered`], but also splits off the number that Canvas appends, as in `a-1`.
pub fn repeated(name: &str) -> (&str, u32) {
    let (stem, number) = numbered(name);
    if number == 0
        && let Some((original, digits)) = stem.rsplit_once('-')
        && let Ok(canvas_number) = digits.parse()
    {
        return (original, canvas_number);
    }
    (stem, number)
}

/// Returns the one of `files` that has the name of the uploaded `path`, and the number of that upload, as [`repeated`]
/// finds it.
pub fn namesake<'a>(path: &str, files: &'a [String]) -> Option<(&'a String, u32)> {
    let (stem, extension) = path.rsplit('/').next()?.rsplit_once('.')?;
    let (stem, number) = repeated(stem);
    let name = format!("{stem}.{extension}");
    let file = files.iter().find(|file| file.rsplit('/').next() == Some(&name))?;
    Some((file, number))
}

/// Returns a sort key that orders repeated uploads by the number in their name, then by modification time, and
/// then by name, in which `code-1.zip` follows `code.zip`.
pub fn upload_order(path: &Path) -> impl Ord + use<> {
    let name = name_of(path);
    let (stem, number) = numbered(archive::stem(&name).unwrap_or(&name));
    (number, path.metadata().and_then(|metadata| metadata.modified()).ok(), stem.to_owned(), name.clone())
}

/// Returns the last component of `path` as a string.
pub fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}
