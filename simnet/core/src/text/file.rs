//! Reads a text file as saved by any editor, spreadsheet or system.
//!
//! Accepted are UTF-8 with and without a byte-order mark, UTF-16, and the line ends of all systems. For a file that is no text the error names its
//! format. Lines may be blank, and the last one may lack its line break: the parser of the format decides whether to allow that.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

/// The longest file that [`read`] takes into memory, in bytes.
pub const LONGEST: u64 = 64 << 20;
/// How much of a file is read to detect its format.
const HEAD: u64 = 4096;

/// A file that could not be read as text.
#[derive(Debug, thiserror::Error)]
#[error("could not read {}: {why}", path.display())]
pub struct TextError {
    /// The file.
    pub path: PathBuf,
    /// The reason.
    pub why: NotText,
}

/// Why something is not read as text.
#[derive(Debug, thiserror::Error)]
pub enum NotText {
    /// The system has refused to read it.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// A compressed file.
    #[error("it is compressed ({format}), expected text; next: unpack it with `{unpack}`")]
    Compressed {
        /// The format.
        format: &'static str,
        /// The program that unpacks it.
        unpack: &'static str,
    },
    /// It is of a format that is no text.
    #[error("it is {0}, expected text")]
    Binary(&'static str),
    /// An unknown encoding, or none.
    #[error("line {line} has the byte 0x{byte:02x}, which is not UTF-8; next: save the file as UTF-8")]
    NotUtf8 {
        /// The line, from 1.
        line: usize,
        /// The first byte that does not fit.
        byte: u8,
    },
    /// More than [`LONGEST`].
    #[error("it has more than {} MiB, expected a file that somebody has written", LONGEST >> 20)]
    TooLong,
}

/// Reads a whole file. Its lines end with `\n`, whatever their original ends, and a byte-order mark is removed.
///
/// # Errors
/// When it cannot be read, is no text, or has more than [`LONGEST`] bytes.
pub fn read(path: impl AsRef<Path>) -> Result<String, TextError> {
    let path = path.as_ref();
    let whole = || {
        let mut bytes = Vec::new();
        decode(File::open(path)?)?.take(LONGEST + 1).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > LONGEST {
            return Err(NotText::TooLong);
        }
        if bytes.contains(&0) {
            return Err(NotText::Binary("a binary file"));
        }
        let text = String::from_utf8(bytes).map_err(|error| not_utf8(&error))?;
        Ok(if text.contains('\r') { text.replace("\r\n", "\n") } else { text })
    };
    whole().map_err(|why| TextError { path: path.to_path_buf(), why })
}

/// Opens a file to read it piece by piece, as UTF-8 without a byte-order mark.
///
/// Lines may still end with `\r\n`, which [`BufRead::lines`] takes off. Whether all bytes are UTF-8 shows only as they are read.
///
/// # Errors
/// When it cannot be read, or its beginning is no text.
pub fn open(path: impl AsRef<Path>) -> Result<Box<dyn BufRead>, TextError> {
    let path = path.as_ref();
    let opened = File::open(path).map_err(NotText::Io).and_then(decode);
    opened.map_err(|why| TextError { path: path.to_path_buf(), why })
}

/// As [`open`], from anything that has bytes.
///
/// # Errors
/// As [`open`].
pub fn decode<'a>(mut from: impl Read + 'a) -> Result<Box<dyn BufRead + 'a>, NotText> {
    let mut head = Vec::new();
    from.by_ref().take(HEAD).read_to_end(&mut head)?;
    let (utf16, mark) = encoding(&head)?;
    head.drain(..mark);
    let bytes = io::Cursor::new(head).chain(from);
    let mut text: Box<dyn BufRead + 'a> = match utf16 {
        None => Box::new(BufReader::new(bytes)),
        Some(unit) => {
            Box::new(BufReader::new(Utf16 { from: bytes, unit, high: None, left: VecDeque::new() }))
        }
    };
    let begins = text.fill_buf()?;
    // Before 2001, Macs ended lines with `\r` alone; some spreadsheets still offer it.
    // (The last byte may be half of `\r\n`.)
    let (_, before) = begins.split_last().unwrap_or((&0, &[]));
    if before.contains(&b'\r') && !begins.contains(&b'\n') {
        text = Box::new(BufReader::new(OldMac(text)));
    }
    Ok(text)
}

fn not_utf8(error: &std::string::FromUtf8Error) -> NotText {
    let (bytes, at) = (error.as_bytes(), error.utf8_error().valid_up_to());
    let line = 1 + bytes[..at].iter().filter(|byte| **byte == b'\n').count();
    NotText::NotUtf8 { line, byte: bytes[at] }
}

/// How two bytes make a number.
type Unit = fn([u8; 2]) -> u16;

/// The encoding of a file that begins so, UTF-16 with this unit or else UTF-8, and the length of its byte-order mark.
fn encoding(head: &[u8]) -> Result<(Option<Unit>, usize), NotText> {
    let (little, big): (Unit, Unit) = (u16::from_le_bytes, u16::from_be_bytes);
    match head {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
            return Err(NotText::Binary("text in UTF-32, which is not read; next: save it as UTF-8"));
        }
        [0xef, 0xbb, 0xbf, ..] => return Ok((None, 3)),
        [0xff, 0xfe, ..] => return Ok((Some(little), 2)),
        [0xfe, 0xff, ..] => return Ok((Some(big), 2)),
        // Without a mark, but each second byte is 0, as in Latin letters.
        [1..=255, 0, 1..=255, 0, ..] => return Ok((Some(little), 0)),
        [0, 1..=255, 0, 1..=255, ..] => return Ok((Some(big), 0)),
        _ => {}
    }
    if let Some((_, format, unpack)) = PACKED.iter().find(|(begins, ..)| head.starts_with(begins)) {
        return Err(NotText::Compressed { format, unpack });
    }
    if let Some((_, what)) = OTHERS.iter().find(|(begins, _)| head.starts_with(begins)) {
        return Err(NotText::Binary(what));
    }
    if !head.is_empty() && head.iter().all(|byte| *byte == 0) {
        return Err(NotText::Binary("zeros from its beginning on, as a crash may leave a file"));
    }
    // Here and there a 0 is damage, which the reader of the lines names.
    if 4 * head.iter().filter(|byte| **byte == 0).count() > head.len() {
        return Err(NotText::Binary("a binary file"));
    }
    Ok((None, 0))
}

/// The first bytes of compressed files, their formats, and the programs that unpack them.
const PACKED: [(&[u8], &str, &str); 6] = [
    (b"\x1f\x8b", "gzip", "gunzip"),
    (b"\x28\xb5\x2f\xfd", "zstd", "unzstd"),
    (b"\xfd7zXZ\0", "xz", "unxz"),
    (b"BZh", "bzip2", "bunzip2"),
    (b"PK\x03\x04", "zip; spreadsheets and documents are zip files, too", "unzip"),
    (b"\x04\x22\x4d\x18", "lz4", "unlz4"),
];

/// The first bytes of other files that people mistake for text.
const OTHERS: [(&[u8], &str); 5] = [
    (b"\x7fELF", "a program"),
    (b"%PDF-", "a PDF document"),
    (b"\x89PNG", "a picture"),
    (b"SQLite format 3\0", "an SQLite database"),
    (b"PAR1", "a Parquet file"),
];

/// UTF-16 as UTF-8. Halves of characters that stand alone become U+FFFD.
struct Utf16<R> {
    from: R,
    unit: Unit,
    /// The first half of a character whose second is still to come.
    high: Option<u16>,
    /// UTF-8 that has not been read yet.
    left: VecDeque<u8>,
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        while self.left.is_empty() {
            let mut bytes = Vec::with_capacity(HEAD as usize);
            self.from.by_ref().take(HEAD).read_to_end(&mut bytes)?;
            if bytes.is_empty() && self.high.is_none() {
                return Ok(0);
            }
            let is_end = bytes.len() < HEAD as usize;
            let pairs = bytes.chunks(2).map(|pair| (self.unit)([pair[0], pair.get(1).copied().unwrap_or(0)]));
            let mut units: Vec<u16> = self.high.take().into_iter().chain(pairs).collect();
            if !is_end && units.last().is_some_and(|unit| (0xd800..0xdc00).contains(unit)) {
                self.high = units.pop();
            }
            self.left = String::from_utf16_lossy(&units).into_bytes().into();
        }
        self.left.read(to)
    }
}

/// Text whose lines end with `\r` alone.
struct OldMac<R>(R);

impl<R: Read> Read for OldMac<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(to)?;
        to[..length].iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "[Räume]\n\nhall = \"𝄞\"\nattic = 1";

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    fn read_bytes(bytes: &[u8]) -> Result<String, TextError> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("scene.toml");
        std::fs::write(&path, bytes).unwrap();
        read(&path)
    }

    #[test]
    fn one_text_in_all_encodings_and_line_ends_is_one_text() {
        let marked = format!("\u{feff}{TEXT}");
        for (how, bytes) in [
            ("as it is", TEXT.as_bytes().to_vec()),
            ("byte-order mark", marked.as_bytes().to_vec()),
            ("UTF-16, little end first", utf16(&marked, u16::to_le_bytes)),
            ("UTF-16, big end first", utf16(&marked, u16::to_be_bytes)),
            ("UTF-16 without a mark", utf16(TEXT, u16::to_le_bytes)),
            ("UTF-16 without a mark, big end first", utf16(TEXT, u16::to_be_bytes)),
            ("Windows", TEXT.replace('\n', "\r\n").into_bytes()),
            ("old Macs", TEXT.replace('\n', "\r").into_bytes()),
            ("old Macs in UTF-16", utf16(&marked.replace('\n', "\r"), u16::to_be_bytes)),
            ("Windows in UTF-16", utf16(&marked.replace('\n', "\r\n"), u16::to_le_bytes)),
        ] {
            assert_eq!(read_bytes(&bytes).unwrap(), TEXT, "{how}");
        }
    }

    #[test]
    fn long_utf16_keeps_characters_of_two_halves_together() {
        // An odd beginning: the halves of some character stand on both sides of each border.
        let text = format!("a{}", "𝄞".repeat(20_000));
        let marked = format!("\u{feff}{text}");
        assert_eq!(read_bytes(&utf16(&marked, u16::to_le_bytes)).unwrap(), text);
    }

    #[test]
    fn files_that_are_no_text_are_named() {
        for (bytes, expected) in [
            (
                &b"\x1f\x8b\x08\0\0\0\0\0"[..],
                "it is compressed (gzip), expected text; next: unpack it with `gunzip`",
            ),
            (b"PK\x03\x04\x14\0", "it is compressed (zip; "),
            (&[0; 64], "it is zeros from its beginning on"),
            (b"\x10\0\0\0\x0c\0", "it is a binary file"),
            (b"\xff\xfe\0\0a\0\0\0", "it is text in UTF-32"),
            (b"one\ntw\xf6\n", "line 2 has the byte 0xf6, which is not UTF-8; next: save the file as UTF-8"),
        ] {
            let error = read_bytes(bytes).unwrap_err().to_string();
            assert!(error.contains("scene.toml") && error.contains(expected), "{error}");
        }
    }

    #[test]
    fn a_line_end_at_the_end_is_a_line_end() {
        assert_eq!(read_bytes(b"one\rtwo\r").unwrap(), "one\ntwo\n");
        // Its first `\r` is the last byte of the part that is checked.
        let long = format!("{}\r\ntwo\r\n", "x".repeat(HEAD as usize - 1));
        assert_eq!(read_bytes(long.as_bytes()).unwrap(), long.replace("\r\n", "\n"));
    }

    #[test]
    fn an_empty_file_is_an_empty_text() {
        assert_eq!(read_bytes(b"").unwrap(), "");
        assert_eq!(read_bytes("\u{feff}".as_bytes()).unwrap(), "");
    }
}
