//! Recognizes kinds of uploaded files by their names.

use crate::scoring::external;
use crate::workspace::SECOND_VERSION_SUFFIX;
use course_run::lab;

/// The directories that never contain a student's own code.
pub(crate) const IGNORED_DIRS: [&str; 7] =
    ["target", ".git", "node_modules", "__MACOSX", ".idea", "__pycache__", ".venv"];

/// The files that operating systems create in directories.
const OS_METADATA_FILES: [&str; 3] = ["desktop.ini", "Thumbs.db", "Icon\r"];

/// Whether a file or directory with this name is hidden, or was created by a tool and not by a student.
pub fn is_os_metadata(name: &str) -> bool {
    name.starts_with('.') || IGNORED_DIRS.contains(&name) || OS_METADATA_FILES.contains(&name)
}

/// Whether `path` may be Rust code that an editor has saved under another extension, such as `src/log.rs.txt`.
pub fn is_misnamed_source(path: &str) -> bool {
    let lowercase = path.to_lowercase();
    path.split('/').any(|part| part == "src")
        && !path.ends_with(".rs")
        && !is_external(path)
        && [".rs", ".txt"].iter().any(|extension| lowercase.ends_with(extension))
}

/// Whether `path` may show the edition of other files, as a `lab.toml` does, and what an update saves after a conflict.
pub fn is_edition_file(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    (name == lab::MANIFEST || name.ends_with(SECOND_VERSION_SUFFIX)) && !is_external(path)
}

/// Whether `path` is in a directory of external programs, of any lab, and is not hidden there.
pub fn is_external(path: &str) -> bool {
    let mut rest = path.split('/').skip_while(|part| *part != external::DIR).skip(1).peekable();
    rest.peek().is_some() && !rest.any(is_os_metadata)
}
