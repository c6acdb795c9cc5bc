//! Generates unique timestamps without a lock.

use std::sync::atomic::{AtomicI64, Ordering};

/// A source of strictly increasing timestamps.
///
/// InfluxDB identifies a point by its measurement, tags and timestamp. If a program records two points of one
/// series within a single clock tick, the second overwrites the first. Unique timestamps prevent that.
#[derive(Debug)]
pub struct Stamps {
    last: AtomicI64,
}

impl Default for Stamps {
    fn default() -> Self {
        Stamps { last: AtomicI64::new(i64::MIN) }
    }
}

impl Stamps {
    /// Returns `now_ns` if it is later than every timestamp returned so far, and otherwise the latest of
    /// those plus 1 ns.
    ///
    /// This must also hold for concurrent calls: no two return the same value, and as long as `now_ns` does
    /// not advance, the returned values are consecutive, without gaps.
    pub fn next(&self, now_ns: i64) -> i64 {
        // solution: begin — Part B: issue strictly increasing timestamps
        let after = |last: i64| now_ns.max(last.saturating_add(1));
        let previous = self.last.update(Ordering::Relaxed, Ordering::Relaxed, after);
        after(previous)
        // solution: end
    }
}
