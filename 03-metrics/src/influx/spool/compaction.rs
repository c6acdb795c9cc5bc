//! Reclaims the space of lines that no longer need to be sent. Provided code.

use super::*;

/// The file is compacted (rewritten without the lines that no longer need to be sent) only once those lines
/// occupy this many bytes.
const COMPACTION_THRESHOLD_BYTES: u64 = 16 << 20;

impl Spool {
    /// Records in the checkpoint file that the lines before `offset` need not be sent again, and reclaims
    /// their space when that is worthwhile.
    ///
    /// # Errors
    /// Fails if a file cannot be written. Some lines may then be sent again, but none is lost.
    pub fn settle(&mut self, offset: u64) -> Result<(), SinkError> {
        assert!(
            (self.settled()..=self.end()).contains(&offset),
            "cannot settle up to {offset}, which is outside the unsettled range of {self:?}"
        );
        if offset == self.settled() {
            return Ok(());
        }
        let mark = offset - self.base;
        let length = self.file.length();
        if self.read_only {
            self.mark = mark;
        } else if mark == length {
            // Reset the checkpoint to offset 0 before truncating the spool, so that a crash in between
            // resends lines instead of skipping them.
            self.write_mark(0)?;
            self.file.clear()?;
            self.base = offset;
        } else {
            self.write_mark(mark)?;
            let rest = length - mark;
            if mark >= COMPACTION_THRESHOLD_BYTES && mark >= rest && rest <= self.max_copy_bytes {
                // A failed compaction leaves the spool and its checkpoint unchanged, so it is not an error.
                match self.compact(mark) {
                    Ok(()) => self.max_copy_bytes = u64::MAX,
                    Err(_) => self.max_copy_bytes = rest / 2,
                }
            }
        }
        Ok(())
    }

    /// Replaces the spool file with a copy of the lines after byte offset `mark`. On an error, the copy is
    /// deleted.
    fn compact(&mut self, mark: u64) -> Result<(), SinkError> {
        let path = with_suffix(&self.path, "new");
        match self.replace_with_copy(mark, &path) {
            Ok(file) => {
                self.file = file;
                self.base += mark;
                Ok(())
            }
            Err(why) => {
                let _ = fs::remove_file(&path);
                self.write_mark(mark)?;
                Err(why)
            }
        }
    }

    /// Copies the lines from `mark` on to a new file at `path`, renames it to the spool's path, and returns it.
    fn replace_with_copy(&mut self, mark: u64, path: &Path) -> Result<FileSink, SinkError> {
        let mut file = FileSink::create(path)?;
        self.copy(mark, self.file.length(), &mut file)?;
        // Reset the checkpoint to offset 0 before the copy replaces the spool, so that a crash in between
        // resends lines instead of skipping them.
        self.write_mark(0)?;
        fs::rename(path, &self.path).map_err(|why| self.file.failed("replace", why))?;
        Ok(file)
    }
}
