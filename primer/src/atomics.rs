//! The exercises of `atomics.md`.

use std::sync::atomic::{AtomicU64, Ordering};

/// Statistics about the files that many threads download.
#[derive(Debug, Default)]
pub struct Downloads {
    /// The number of files, including the empty ones.
    pub files: AtomicU64,
    /// The number of files of 0 bytes.
    pub empty_files: AtomicU64,
    /// The sum of all sizes.
    pub total_bytes: AtomicU64,
    /// The size of the largest file.
    pub largest_bytes: AtomicU64,
}

impl Downloads {
    /// Updates the four fields for a file of `bytes` bytes. No update is lost if threads call this at the same time.
    pub fn record(&self, bytes: u64) {
        // solution: begin — Chapter atomics: count downloads
        self.files.fetch_add(1, Ordering::Relaxed);
        if bytes == 0 {
            self.empty_files.fetch_add(1, Ordering::Relaxed);
        }
        self.total_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.largest_bytes.fetch_max(bytes, Ordering::Relaxed);
        // solution: end
    }
}

/// Subtracts a fee from `balance`, and returns the new balance. The fee depends on the balance: it is
/// `fee(old_balance)`. If the fee is larger than the balance, this changes nothing and returns `None`.
///
/// Another thread may change the balance at any moment. Its change must not be lost, and the fee must then be
/// computed again.
pub fn charge(balance: &AtomicU64, fee: impl Fn(u64) -> u64) -> Option<u64> {
    // solution: begin — Chapter atomics: charge a fee with compare-and-swap
    let mut old = balance.load(Ordering::Relaxed);
    loop {
        let new = old.checked_sub(fee(old))?;
        match balance.compare_exchange(old, new, Ordering::Relaxed, Ordering::Relaxed) {
            Ok(_) => return Some(new),
            Err(actual) => old = actual,
        }
    }
    // solution: end
}
