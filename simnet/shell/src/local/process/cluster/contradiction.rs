//! Stops a member whose committed entries the leader's log lacks, and keeps it from starting again.
//!
//! That happens if a majority has elected a leader with the help of an old copy of a directory, which no reachable
//! member could detect. This member may then have the only copy of acknowledged writes.

use super::record::replace_file_using_reserve;
use simnet_core::monitor::Violation;
use std::fmt::Display;
use std::path::Path;
use std::{fs, io};

/// The file that marks the directory. It holds the evidence, as a sentence.
pub(super) const FILE: &str = "contradicted";
/// The [rule](Violation::rule) by which a node recognizes the end of its process.
const RULE: &str = "no leader contradicts a committed entry";

/// Ends the running handler of a server's process, and discards its effects. The node marks its data directory, and stops.
/// `evidence` completes a sentence that begins with "because".
///
/// A simulation reports this like a failed assertion.
pub fn stop_contradicted(evidence: impl Display) -> ! {
    // Unlike `panic!`, this prints nothing, and the node's error is all that the operator sees.
    std::panic::resume_unwind(Box::new(format!("{RULE}: {evidence}")))
}

/// Marks `directory` if `violation` comes from [`stop_contradicted`], and returns the error with which to stop.
pub(super) fn mark(directory: &Path, violation: &Violation) -> Option<io::Error> {
    if violation.rule != RULE {
        return None;
    }
    let evidence = violation.got.trim_prefix(RULE).trim_prefix(": ");
    let evidence = evidence.rsplit_once(", on ").map_or(evidence, |(evidence, _node)| evidence);
    let error = refusal(directory, evidence);
    match replace_file_using_reserve(directory, FILE, evidence) {
        Ok(()) => Some(error),
        Err(cause) => Some(io::Error::other(format!("{error}. Do not start this member again: {cause}"))),
    }
}

/// Returns the evidence with which `directory` is marked, if it is.
pub(super) fn read(directory: &Path) -> io::Result<Option<String>> {
    let path = directory.join(FILE);
    match fs::read(&path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(bytes.trim_ascii()).into_owned())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => {
            Err(io::Error::new(error.kind(), format!("could not read {}: {error}", path.display())))
        }
    }
}

/// Fails if `directory` is marked.
pub(super) fn check(directory: &Path) -> io::Result<()> {
    match read(directory)? {
        Some(evidence) => Err(refusal(directory, &evidence)),
        None => Ok(()),
    }
}

/// Removes the mark of `directory`, from which a new cluster has been forced.
pub(super) fn clear(directory: &Path) -> io::Result<()> {
    match fs::remove_file(directory.join(FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn refusal(directory: &Path, evidence: &str) -> io::Error {
    io::Error::other(format!(
        "the data directory {} is contradicted, because {evidence}. It may have the only copy of acknowledged writes, as when another member was restored from a backup, so this member takes no part; next: stop all members, copy their directories, and follow \"A contradicted directory\" in the lab's appendix, or else in lab 10's, which keeps these writes with --force-new-cluster",
        directory.display()
    ))
}
