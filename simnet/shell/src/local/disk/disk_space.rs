//! Keeps a service readable when its disk fills up.
//!
//! A node stops if it cannot append to its journal, and a replicated service must write even to elect a
//! leader. So a service should refuse its clients' writes while the disk [is nearly full](is_nearly_full).
//! Another program can still use up the remaining space. For that case, the service [keeps a
//! reserve](keep_reserve): a file that shrinks whenever the journal has no other space to grow into.

use std::fs::{self, File};
use std::io;
use std::path::Path;

/// The name of the reserve file in a data directory.
const RESERVE: &str = "reserve";
/// The size of a complete reserve, in bytes.
const RESERVE_BYTES: u64 = 1 << 20;
/// How many bytes of the reserve are freed at a time. The rest stays out of reach of other programs.
const RESERVE_STEP_BYTES: u64 = 16 << 10;
/// The part of the reserve that a compaction may not use, so that the journal can still grow if it fails.
const JOURNAL_RESERVE_BYTES: u64 = 256 << 10;

/// Returns whether the free space for the data directory `directory` is less than the size of its journal
/// plus 1 MiB. A compaction may need that much. Returns `false` if the free space is unknown.
pub fn is_nearly_full(directory: &Path) -> bool {
    // Count the output of a compaction in progress as free, because it is about to replace the journal.
    let needed =
        (size_of(directory, "journal") + RESERVE_BYTES).saturating_sub(size_of(directory, "journal.next"));
    free_bytes(directory).is_some_and(|free| free < needed)
}

/// Creates the reserve in the data directory `directory` if it fits. Refills a reserve that has been used,
/// unless the disk is nearly full, because a compaction may then need the space that was taken from it.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn keep_reserve(directory: &Path) -> io::Result<()> {
    let path = directory.join(RESERVE);
    let should_write = match fs::metadata(&path) {
        Ok(file) => file.len() < RESERVE_BYTES && !is_nearly_full(directory),
        Err(_) => free_bytes(directory).is_none_or(|free| free >= RESERVE_BYTES),
    };
    if should_write { fs::write(path, vec![0xFF; RESERVE_BYTES as usize]) } else { Ok(()) }
}

/// Returns whether a copy of the journal fits without making the disk [nearly full](is_nearly_full).
pub(super) fn fits_copy_of_journal(directory: &Path) -> bool {
    let needed = 2 * size_of(directory, "journal") + RESERVE_BYTES;
    free_bytes(directory).is_none_or(|free| free >= needed)
}

pub(super) fn is_lack_of_space(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Shrinks the reserve if `error` reports a lack of space. Returns whether it freed any.
pub(crate) fn free_some_reserve(directory: &Path, error: &io::Error) -> bool {
    let size = size_of(directory, RESERVE);
    if !is_lack_of_space(error) || size == 0 {
        return false;
    }
    shrink_reserve(directory, size.saturating_sub(RESERVE_STEP_BYTES))
}

/// Returns whether a compaction can write `bytes` bytes. Shrinks the reserve if that makes it possible.
pub(super) fn make_space_for_compaction(directory: &Path, bytes: u64) -> bool {
    let missing = free_bytes(directory).map_or(0, |free| bytes.saturating_sub(free));
    let left = size_of(directory, RESERVE).saturating_sub(missing.next_multiple_of(RESERVE_STEP_BYTES));
    if missing == 0 {
        return true;
    }
    if left < JOURNAL_RESERVE_BYTES {
        return false;
    }
    shrink_reserve(directory, left)
}

/// Truncates the reserve to `bytes` bytes, and returns whether that succeeded.
fn shrink_reserve(directory: &Path, bytes: u64) -> bool {
    File::options().write(true).open(directory.join(RESERVE)).and_then(|file| file.set_len(bytes)).is_ok()
}

/// Returns the free space on the file system of `directory` in bytes, or `None` if it is unknown.
#[cfg_attr(not(unix), allow(unused_variables))]
fn free_bytes(directory: &Path) -> Option<u64> {
    cfg_select! {
        unix => rustix::fs::statvfs(directory).ok().map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize)),
        _ => None,
    }
}

/// Returns the size of a file in bytes, or 0 if it does not exist.
fn size_of(directory: &Path, name: &str) -> u64 {
    fs::metadata(directory.join(name)).map_or(0, |file| file.len())
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn nearly_full_disk_gets_a_reserve_but_no_refill() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = temporary.path();
        // The journal is sparse, so it exceeds the free space without using any.
        let length = free_bytes(directory).unwrap() + (100 << 30);
        File::create(directory.join("journal")).unwrap().set_len(length).unwrap();
        assert!(is_nearly_full(directory));
        keep_reserve(directory).unwrap();
        assert_eq!(size_of(directory, RESERVE), RESERVE_BYTES);

        assert!(shrink_reserve(directory, 0));
        keep_reserve(directory).unwrap();
        assert_eq!(size_of(directory, RESERVE), 0);
        fs::remove_file(directory.join("journal")).unwrap();
        keep_reserve(directory).unwrap();
        assert_eq!(size_of(directory, RESERVE), RESERVE_BYTES);
    }
}
