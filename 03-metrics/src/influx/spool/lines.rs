//! Reads, counts and copies the lines of a spool, in blocks of bounded size. Provided code.

use super::*;

impl Spool {
    pub(super) fn bytes(&mut self, from: u64, max_len: usize) -> std::io::Result<Vec<u8>> {
        let left = usize::try_from(self.file.length().saturating_sub(from)).unwrap_or(usize::MAX);
        let mut bytes = vec![0; left.min(max_len)];
        let file = self.file.file();
        file.seek(SeekFrom::Start(from))?;
        file.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    /// Returns the offset after the line that starts at `from`, however long it is.
    pub(super) fn end_of_line(&mut self, from: u64) -> Result<u64, SinkError> {
        let mut at = from - self.base;
        loop {
            let bytes = self.bytes(at, MOST_BYTES).map_err(|why| self.file.failed("read", why))?;
            assert!(!bytes.is_empty(), "the spool does not end with a newline: {self:?}");
            if let Some(length) = batch_length(&bytes, 1) {
                return Ok(self.base + at + length as u64);
            }
            at += bytes.len() as u64;
        }
    }

    /// Counts the lines from offset `from` to the end.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn lines_after(&mut self, from: u64) -> Result<u64, SinkError> {
        let mut at = from - self.base;
        let mut lines = 0;
        while at < self.file.length() {
            let bytes = self.bytes(at, MOST_BYTES).map_err(|why| self.file.failed("read", why))?;
            lines += bytes.iter().filter(|byte| **byte == b'\n').count() as u64;
            at += bytes.len() as u64;
        }
        Ok(lines)
    }

    /// Appends the byte range `from..to` of the spool file to `file`, in blocks of bounded size.
    pub(super) fn copy(&mut self, from: u64, to: u64, file: &mut FileSink) -> Result<(), SinkError> {
        let mut at = from;
        while at < to {
            let max_len = usize::try_from(to - at).unwrap_or(usize::MAX).min(MOST_BYTES);
            let bytes = self.bytes(at, max_len).map_err(|why| self.file.failed("read", why))?;
            at += bytes.len() as u64;
            file.append_bytes(&bytes)?;
        }
        Ok(())
    }

    /// Copies the line between the offsets `from` and `to` to the dead-letter file, after a comment with
    /// `reason`.
    ///
    /// # Errors
    /// Fails if the dead-letter file cannot be written, in which case it is unchanged.
    pub fn put_aside(&mut self, from: u64, to: u64, reason: &str) -> Result<(), SinkError> {
        let path = self.rejected_path();
        let mut file = FileSink::append(&path)?;
        let before = file.length();
        let reason = simnet::text::sanitize(reason).replace('\n', " ");

        let mut put = file.append_bytes(format!("# {reason}\n").as_bytes());
        if put.is_ok() {
            put = self.copy(from - self.base, to - self.base, &mut file);
        }
        if put.is_err() {
            file.cut_to(before);
            if before == 0 {
                let _ = fs::remove_file(&path);
            }
        }
        put
    }
}
