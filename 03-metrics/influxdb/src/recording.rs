//! Reads the file that `metrics subscribe --file` writes, also while it grows. Provided code.
//!
//! This parser knows only the subscriber's lines. Using your parser of Part A would make this package compile
//! the whole lab and the simulator.

use crate::delivery::{Delivery, PIPELINE};
use anyhow::{Context, Result, bail, ensure};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek};
use std::path::{Path, PathBuf};

/// The maximum length of a line, in bytes.
const MAX_LINE_BYTES: usize = 1 << 20;

/// A subscriber's file, and the position up to which it has been read.
pub struct Recording {
    path: PathBuf,
    reader: BufReader<File>,
    /// The start of a line that the subscriber has not finished writing.
    partial_line: Vec<u8>,
    lines_read: u64,
}

impl Recording {
    /// Opens the file at its beginning.
    ///
    /// # Errors
    /// Fails if the file cannot be opened.
    pub fn open(path: &Path) -> Result<Self> {
        let file = File::open(path).with_context(|| {
            format!("could not open {}, which `metrics subscribe --file` must have created", path.display())
        })?;
        let reader = BufReader::new(file);
        Ok(Recording { path: path.to_path_buf(), reader, partial_line: Vec::new(), lines_read: 0 })
    }

    /// Returns the deliveries whose lines were completed since the last call. Other measurements are skipped.
    ///
    /// # Errors
    /// Fails if the file cannot be read, has become shorter, or has an invalid delivery.
    pub fn read_new(&mut self) -> Result<Vec<Delivery>> {
        self.read_lines().with_context(|| format!("could not read {}", self.path.display()))
    }

    fn read_lines(&mut self) -> Result<Vec<Delivery>> {
        let length = self.reader.get_ref().metadata()?.len();
        ensure!(
            length >= self.reader.stream_position()?,
            "a new run has replaced the file; next: start this command after the subscriber prints `joined`"
        );

        let mut deliveries = Vec::new();
        loop {
            let number = self.lines_read + 1;
            let room = MAX_LINE_BYTES - self.partial_line.len();
            ensure!(room > 0, "line {number} is longer than {MAX_LINE_BYTES} bytes");
            let bytes_read =
                self.reader.by_ref().take(room as u64).read_until(b'\n', &mut self.partial_line)?;
            if bytes_read == 0 {
                return Ok(deliveries);
            }

            if let Some(line) = self.partial_line.strip_suffix(b"\n") {
                let delivery = parse(&String::from_utf8_lossy(line))
                    .with_context(|| format!("line {number} is not from `metrics subscribe`"))?;
                deliveries.extend(delivery);
                self.partial_line.clear();
                self.lines_read = number;
            }
        }
    }
}

/// Parses a line such as `delivery,publisher=p,topic=t latency_ns=84000i,seq=1i 1556813561098000000`. Returns
/// `None` for a line of another measurement.
fn parse(line: &str) -> Result<Option<Delivery>> {
    let words = split_words(line);
    let [measurement, pairs @ .., timestamp] = &words[..] else { return Ok(None) };
    if measurement != PIPELINE {
        return Ok(None);
    }

    let mut values = BTreeMap::new();
    for pair in pairs {
        let Some((key, value)) = pair.split_once('=') else { bail!("expected KEY=VALUE, got `{pair}`") };
        values.insert(key, value);
    }
    Ok(Some(Delivery {
        topic: values.get("topic").context("it has no tag `topic`")?.to_string(),
        publisher: values.get("publisher").context("it has no tag `publisher`")?.to_string(),
        seq: integer(&values, "seq")?,
        latency_ns: integer(&values, "latency_ns")?,
        sent_ns: timestamp.parse().context("it has no timestamp")?,
    }))
}

fn integer(values: &BTreeMap<&str, &str>, key: &str) -> Result<i64> {
    let number = values.get(key).and_then(|value| value.strip_suffix('i')?.parse().ok());
    number.with_context(|| format!("it has no integer field `{key}`"))
}

/// Splits a line at its unescaped commas and spaces, and removes the escapes.
fn split_words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut chars = line.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\\' => word.push(chars.next_if(|next| matches!(next, ',' | ' ' | '=' | '\\')).unwrap_or('\\')),
            ',' | ' ' => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    words.push(word);
    words
}
