//! Splitting a shard into pages of bounded size. Provided code.

use crate::bytes::{Key, Value};
use crate::message::{Cursor, Page};
use crate::shard::Shard;

/// An upper bound on the encoded size of a row, apart from its keys and its value.
const ROW_OVERHEAD_BYTES: usize = 24;
/// The size of the rows that one `Delete` frees.
const DISCARD_BYTES: u32 = 256 << 10;

/// Counts the bytes of a page that is being filled.
struct PageSize {
    bytes: usize,
    max_bytes: usize,
}

impl PageSize {
    /// Counts a row and returns `true`, unless the page has already reached its size. The first row always fits.
    fn try_add(&mut self, key_bytes: usize, value: &Option<Value>) -> bool {
        if self.bytes > 0 && self.bytes >= self.max_bytes {
            return false;
        }
        self.bytes += ROW_OVERHEAD_BYTES + key_bytes + value.as_deref().unwrap_or_default().len();
        true
    }
}

impl Shard {
    /// Returns the page that starts at `from`. It ends with the row that brings its size to `max_bytes`, or
    /// with the shard's last row. An empty shard has one page without rows.
    pub fn page(&self, from: Cursor, max_bytes: u32) -> Page {
        let Shard { fence, safe_point, .. } = *self;
        let mut page =
            Page { from, next: None, versions: vec![], locks: vec![], decisions: vec![], fence, safe_point };
        let mut size = PageSize { bytes: 0, max_bytes: max_bytes as usize };

        // At the end of each table, the cursor moves to the start of the next one.
        let mut cursor = page.from.clone();
        if cursor == Cursor::Start {
            cursor = Cursor::Version(Key::default(), 0);
        }
        if let Cursor::Version(first_key, commit_ts) = cursor {
            for (key, version) in self.versions.iter_from(first_key, commit_ts) {
                if !size.try_add(key.len(), &version.value) {
                    return Page { next: Some(Cursor::Version(key, version.commit_ts)), ..page };
                }
                page.versions.push((key, version));
            }
            cursor = Cursor::Lock(Key::default());
        }
        if let Cursor::Lock(first_key) = cursor {
            for (key, lock) in self.locks.iter_from(first_key) {
                if !size.try_add(key.len() + lock.holder.primary.len(), &lock.value) {
                    return Page { next: Some(Cursor::Lock(key)), ..page };
                }
                page.locks.push((key, lock));
            }
            cursor = Cursor::Decision(0);
        }
        if let Cursor::Decision(first_ts) = cursor {
            for (start_ts, decision) in self.decisions.range(first_ts..) {
                if !size.try_add(0, &None) {
                    return Page { next: Some(Cursor::Decision(*start_ts)), ..page };
                }
                page.decisions.push((*start_ts, *decision));
            }
        }
        page
    }

    /// Discards the first rows of a shard that is too large to free in one step, and returns `true`. Leaves a
    /// smaller shard as it is, and returns `false`.
    pub(crate) fn discard_page(&mut self) -> bool {
        let page = self.page(Cursor::Start, DISCARD_BYTES);
        if page.next.is_none() {
            return false;
        }
        for (key, version) in &page.versions {
            self.versions.remove(key, version.commit_ts);
        }
        for (_, lock) in &page.locks {
            self.locks.take(lock.holder.start_ts);
        }
        for (start_ts, _) in &page.decisions {
            self.decisions.remove(start_ts);
        }
        true
    }
}
