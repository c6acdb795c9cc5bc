//! Reads and writes the checkpoint file. Provided code.

use super::*;

impl Spool {
    /// Returns whether `path` has been used as a spool, that is, whether it has a checkpoint file.
    pub fn is_used(path: impl AsRef<Path>) -> bool {
        with_suffix(path.as_ref(), "mark").exists()
    }

    /// Returns whether `path` can be used as a spool: it has a checkpoint file, or it is empty.
    pub fn is_one(path: impl AsRef<Path>) -> bool {
        let path = path.as_ref();
        with_suffix(path, "mark").exists() || fs::metadata(path).is_ok_and(|file| file.len() == 0)
    }

    fn mark_path(&self) -> PathBuf {
        with_suffix(&self.path, "mark")
    }

    pub(super) fn read_mark(&mut self) -> Result<u64, SinkError> {
        let path = self.mark_path();
        let name = path.display().to_string();
        let malformed = |got: &str, expected| SinkError::Malformed {
            path: name.clone(),
            got: format!("`{}`", got.escape_debug()),
            expected,
            advice: "next: write 0 into it to send the whole spool again",
        };
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(why) if why.kind() == std::io::ErrorKind::NotFound => return Ok(0),
            Err(why) => return Err(SinkError::File { doing: "read", path: name, why }),
        };
        // A power failure can leave the checkpoint file empty. Sending all lines again is safe.
        if text.is_empty() {
            return Ok(0);
        }

        let mark: u64 = text.trim_end().parse().map_err(|_| malformed(&text, "a number of bytes"))?;
        if mark > self.file.length() {
            return Err(malformed(&text, "an offset within the spool"));
        }
        if mark > 0 {
            let before = self.bytes(mark - 1, 1).map_err(|why| self.file.failed("read", why))?;
            if whole_lines(&before).is_none() {
                return Err(malformed(&text, "the offset of a line boundary"));
            }
        }
        Ok(mark)
    }

    pub(super) fn write_mark(&mut self, mark: u64) -> Result<(), SinkError> {
        let path = self.mark_path();
        let is_new = !path.exists();
        let written = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .and_then(|mut file| file.write_all(format!("{mark:020}\n").as_bytes()));
        if let Err(why) = written {
            if is_new {
                let _ = fs::remove_file(&path);
            }
            return Err(SinkError::File { doing: "write", path: path.display().to_string(), why });
        }
        self.mark = mark;
        Ok(())
    }
}
