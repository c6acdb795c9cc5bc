//! Finds the faults of the machine that make a build or a test fail, so that they are not blamed on a student.

use std::fmt;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

/// The space without which no test is started.
const MIN_BYTES: u64 = 64 << 10;

/// More space than the tests of any lab need.
const AMPLE_BYTES: u64 = 64 << 20;

/// The words with which the compiler and the linker report a killed process or an exhausted machine.
const MACHINE_FAULTS: [&str; 15] = [
    "SIGKILL",
    "SIGTERM",
    "SIGBUS",
    "signal 7",
    "signal 9",
    "signal 15",
    ": Killed",
    ": Terminated",
    "No space left on device",
    "Disk quota exceeded",
    "Read-only file system",
    "Input/output error",
    "Too many open files",
    "Cannot allocate memory",
    "Resource temporarily unavailable",
];

/// A reason why nothing can be scored.
#[derive(Debug)]
pub enum Fault {
    /// The temporary directory is full, missing or read-only.
    TempDir(io::Error),
    /// This build directory is full, or over its quota.
    BuildDir(PathBuf, io::Error),
    /// A step of the build was killed or has lacked a resource, as this line of its error says.
    Build(String),
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::TempDir(error) => write!(
                f,
                "cannot write to the temporary directory {}: {error}; next: set TMPDIR to a directory with free space",
                std::env::temp_dir().display()
            ),
            Fault::BuildDir(path, error) => write!(
                f,
                "cannot write to the build directory {}: {error}; next: free some space, or move it as docs/machines.md shows",
                path.display()
            ),
            Fault::Build(line) => {
                write!(
                    f,
                    "a fault of the machine prevents the build: {line}; next: check its memory, disks and limits, and try again"
                )
            }
        }
    }
}

impl std::error::Error for Fault {}

/// Fails unless the temporary directory accepts a small file.
pub fn check_temp_dir() -> Result<(), Fault> {
    write_file(&std::env::temp_dir(), MIN_BYTES).map_err(Fault::TempDir)
}

/// Like [`check_temp_dir`], after a build or a test has failed with `output`. If that ran out of space, it may have
/// deleted its files since, so a small file proves nothing.
pub fn check_temp_dir_after(output: &str) -> Result<(), Fault> {
    let has_lacked_space = output.contains("No space left on device") || output.contains("quota exceeded");
    let bytes = if has_lacked_space { AMPLE_BYTES } else { MIN_BYTES };
    write_file(&std::env::temp_dir(), bytes).map_err(Fault::TempDir)
}

/// Fails if the machine, and not the code, has made a build in `build_dir` fail with these `errors`.
pub fn check_failed_build(build_dir: &Path, errors: &str) -> Result<(), Fault> {
    check_temp_dir_after(errors)?;
    if has_location(errors) {
        return Ok(());
    }
    let Some(line) = machine_fault_in(errors) else { return Ok(()) };

    // The compiler deletes its incomplete files, so a small file proves nothing.
    if let Err(error) = write_file(build_dir, AMPLE_BYTES)
        && matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
    {
        return Err(Fault::BuildDir(build_dir.to_owned(), error));
    }

    // Cargo quotes the compiler's whole command line before its status.
    let cause = line.rsplit("` ").next().unwrap_or(line);
    Err(Fault::Build(console::strip_ansi_codes(cause).into_owned()))
}

/// Whether one of the compiler's `errors` points to a source file. The code has then caused it, whatever text it quotes.
pub fn has_location(errors: &str) -> bool {
    errors.contains("--> ")
}

fn write_file(directory: &Path, bytes: u64) -> io::Result<()> {
    let mut file = tempfile::tempfile_in(directory)?;
    io::copy(&mut io::repeat(1).take(bytes), &mut file)?;
    Ok(())
}

/// Returns the first line of the compiler's `output` that reports a killed process or an exhausted machine.
pub fn machine_fault_in(output: &str) -> Option<&str> {
    output.lines().map(str::trim).find(|line| MACHINE_FAULTS.iter().any(|fault| line.contains(fault)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn only_an_error_without_a_location_is_a_fault() {
        let build_dir = tempfile::tempdir().unwrap();
        let error = "error: could not spawn a thread: Resource temporarily unavailable\n";

        let unlocated = check_failed_build(build_dir.path(), error);
        let located = check_failed_build(build_dir.path(), &format!("{error} --> src/lib.rs:1:1\n"));

        assert_matches!(unlocated, Err(Fault::Build(_)));
        assert!(located.is_ok(), "{located:?}");
    }
}
