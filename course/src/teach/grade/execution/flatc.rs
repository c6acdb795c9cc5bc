//! Makes flatc available in the sandbox. It is the only other program that the sandbox offers to a practical.
//!
//! flatc may be installed in a private home directory, and may find its libraries through its own path, which the
//! dynamic loader reads from `/proc`. So each slot gets a copy of it, and of the libraries that are not the system's.

use super::libraries;
use super::slot::BUILT;
use crate::tree::{self, File, Tree};
use anyhow::{Context, Result, ensure};
use course_run::lab::Lab;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The name of the program, and of the need in `lab.toml` with which a test asks for it.
pub const NAME: &str = "flatc";

/// The directory for the copies, within that of the compiled submission.
const DIR: &str = "tools";

/// The first bytes of a compiled Linux program.
const ELF_MAGIC: &[u8] = b"\x7fELF";

/// The version of flatc whose code needs the runtime `flatbuffers` 2. Safe Rust can read any memory through that runtime,
/// including the secret with which a test proves that it has passed.
const UNSOUND_VERSION: &str = "flatc version 2.";

/// The name under which lab 04's practical depends on that runtime, whichever flatc is installed.
const UNSOUND_RUNTIME: &str = "flatbuffers_2=";

/// The name of the current runtime.
const RUNTIME: &str = "flatbuffers=";

/// Fails if the tests of `lab` need flatc, and a submission could forge its points with the installed one.
pub fn ensure_sound(lab: &Lab) -> Result<()> {
    if !is_needed(lab) {
        return Ok(());
    }
    // Without flatc, the submissions are not graded.
    let Ok(output) = Command::new(NAME).arg("--version").output() else { return Ok(()) };
    let version = String::from_utf8_lossy(&output.stdout);
    ensure!(
        !version.starts_with(UNSOUND_VERSION),
        "{} needs the crate flatbuffers 2, with which safe code can forge its points; next: put flatc 25 first on the PATH, from `conda install -c conda-forge flatbuffers=25` or https://github.com/google/flatbuffers/releases; students can keep flatc 2",
        version.trim()
    );
    Ok(())
}

/// Takes the `value` of one `--extern` among rustc's `arguments`. If that is the unsound runtime, returns a value that
/// gives its name to the current one, so that a submission which uses the name still compiles.
pub fn without_unsound_runtime(value: String, arguments: &[String]) -> String {
    match arguments.iter().find_map(|argument| argument.strip_prefix(RUNTIME)) {
        Some(path) if value.starts_with(UNSOUND_RUNTIME) => format!("{UNSOUND_RUNTIME}{path}"),
        _ => value,
    }
}

fn is_needed(lab: &Lab) -> bool {
    lab.graded().flat_map(|test| &test.needs).any(|need| need == NAME)
}

/// An installed flatc.
#[derive(Hash)]
pub struct Flatc {
    /// The program and its own libraries, by their paths in [`DIR`].
    files: Tree,
    /// The dynamic loader, and the libraries in the directory of the C library. They keep their paths.
    pub system_libraries: BTreeSet<PathBuf>,
}

impl Flatc {
    /// Returns the flatc on the `PATH`, or `None` if no graded test of `lab` needs it.
    pub fn needed_by(lab: &Lab) -> Result<Option<Self>> {
        if !is_needed(lab) {
            return Ok(None);
        }
        let program = which::which(NAME).ok().context("flatc is not on the PATH")?;
        Self::read(&program.canonicalize()?).map(Some)
    }

    fn read(program: &Path) -> Result<Self> {
        let file = tree::read_file(program)?;
        ensure!(
            file.bytes.starts_with(ELF_MAGIC),
            "{} is a script, which the sandbox cannot run; next: put the directory of the real flatc first on the PATH",
            program.display()
        );
        let mut flatc = Flatc { files: Tree::new(), system_libraries: BTreeSet::new() };
        flatc.files.insert(format!("bin/{NAME}"), File { executable: true, ..file });

        let all = libraries::of(program)?;
        let c_library = all.iter().find(|path| file_name(path).starts_with("libc.so"));
        let system_dir = c_library.and_then(|path| path.parent());
        for library in &all {
            let name = file_name(library);
            if name.starts_with("ld") || library.parent() == system_dir {
                flatc.system_libraries.insert(library.clone());
            } else {
                flatc.files.insert(format!("lib/{name}"), tree::read_file(library)?);
            }
        }
        Ok(flatc)
    }

    /// Writes the copies into `built`, the host's directory for the compiled submission.
    pub fn copy_to(&self, built: &Path) -> Result<()> {
        tree::write_public(&built.join(DIR), &self.files)
    }

    /// Returns the environment variables with which a program in the sandbox finds the copies.
    pub fn variables() -> [(String, String); 2] {
        [
            ("PATH".to_owned(), format!("{BUILT}/{DIR}/bin")),
            ("LD_LIBRARY_PATH".to_owned(), format!("{BUILT}/{DIR}/lib")),
        ]
    }
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}
