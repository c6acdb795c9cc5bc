//! Reads the user's files, and cuts their text into splits. Provided code.

use crate::code::Piece;
use anyhow::{Context, Result, bail};
use simnet::text::{self, NotText};
use std::borrow::Cow;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The maximum size of all files together, in bytes. The store holds the input and the output in memory.
const MAX_INPUT_BYTES: u64 = 250_000_000;
/// The maximum length of a line, in bytes. A split consists of whole lines, and must fit into one message.
const MAX_LINE_BYTES: usize = 1_000_000;
/// A small input is cut into about this many splits, so that every worker has several map tasks.
const MIN_SPLITS: usize = 16;

/// The input of one map task.
#[derive(Default)]
pub struct Split {
    /// Whole lines, each of which ends with `\n`.
    pub text: String,
    pub pieces: Vec<Piece>,
}

impl Split {
    /// Appends the line with the number `number` of a file.
    fn push(&mut self, file_number: usize, number: usize, line: &str) {
        let start = self.text.len();
        self.text.push_str(line);
        match self.pieces.last_mut() {
            Some(piece) if piece.file_number == file_number => piece.bytes.end = self.text.len(),
            _ => self.pieces.push(Piece { file_number, first_line: number, bytes: start..self.text.len() }),
        }
    }
}

/// Reads all `files` as UTF-8, and cuts them into at least one split.
pub fn read(files: &[PathBuf]) -> Result<Vec<Split>> {
    let mut total_bytes = 0;
    for path in files {
        let metadata = fs::metadata(path).with_context(|| format!("could not read {}", path.display()))?;
        if metadata.is_dir() {
            bail!("{0} is a directory; next: name its files, as in {0}/*.txt", path.display());
        }
        total_bytes += metadata.len();
    }
    if total_bytes > MAX_INPUT_BYTES {
        bail!(
            "the input has {total_bytes} bytes, but the limit is {MAX_INPUT_BYTES}; next: use fewer files at once"
        );
    }

    let mut texts = Vec::new();
    // A pipe has no size in advance, and decoding can make a text longer.
    let mut bytes_left = MAX_INPUT_BYTES;
    for path in files {
        let Some(text) = read_file(path, bytes_left)? else {
            bail!(
                "with {}, the input as UTF-8 exceeds the limit of {MAX_INPUT_BYTES} bytes; \
                next: use less text at once",
                path.display()
            );
        };
        bytes_left -= text.len() as u64;
        texts.push(normalize_lines(&text, path)?);
    }
    Ok(cut(texts))
}

/// Decodes at most `max_bytes` of a file. Returns `None` if it has more.
///
/// Invalid text is an error, because replacing its bytes would make different words equal.
fn read_file(path: &Path, max_bytes: u64) -> Result<Option<String>> {
    let mut bytes = Vec::new();
    let read = text::open(path)?.take(max_bytes + 1).read_to_end(&mut bytes);
    read.with_context(|| format!("could not read {}", path.display()))?;
    if bytes.len() as u64 > max_bytes {
        return Ok(None);
    }

    let text = String::from_utf8(bytes).map_err(NotText::from);
    Ok(Some(text.with_context(|| format!("could not read {}", path.display()))?))
}

/// Ends each line of the file `path` with LF. In `text`, they may end with LF, CRLF or CR.
fn normalize_lines(text: &str, path: &Path) -> Result<String> {
    let mut input = String::with_capacity(text.len() + 1);
    let text = if text.contains('\r') {
        text.replace("\r\n", "\n").replace('\r', "\n").into()
    } else {
        Cow::from(text)
    };
    for (number, line) in (1..).zip(text.lines()) {
        if line.len() > MAX_LINE_BYTES {
            bail!(
                "line {number} of {} has {} bytes, but the limit is {MAX_LINE_BYTES}; \
                next: break it into shorter lines",
                path.display(),
                line.len()
            );
        }
        input.push_str(line);
        input.push('\n');
    }
    Ok(input)
}

/// Cuts the texts of the files into at least one split. Each has whole lines, and at most about 1 MB.
fn cut(texts: Vec<String>) -> Vec<Split> {
    let total_bytes: usize = texts.iter().map(String::len).sum();
    let max_bytes = total_bytes.div_ceil(MIN_SPLITS).min(MAX_LINE_BYTES);
    let mut splits = Vec::new();
    let mut current = Split::default();
    for (file_number, text) in texts.into_iter().enumerate() {
        for (number, line) in (1..).zip(text.split_inclusive('\n')) {
            if !current.text.is_empty() && current.text.len() + line.len() > max_bytes {
                splits.push(std::mem::take(&mut current));
            }
            current.push(file_number, number, line);
        }
    }
    splits.push(current);
    splits
}
