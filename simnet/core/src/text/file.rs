//! Reads text files, whichever editor, spreadsheet or operating system saved them.
//!
//! A byte-order mark selects UTF-8 or UTF-16, and a file without one must be UTF-8. Lines may end with LF, CRLF
//! or CR. If a file is not text, the error names its format. Blank lines and a missing final newline are left for
//! the caller's parser to accept or reject.

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::string::FromUtf8Error;

/// The maximum size of a file that [`read`] loads into memory, in bytes.
pub const MAX_FILE_BYTES: u64 = 64 << 20;
/// The number of bytes that are examined to detect a file's format.
const PROBE_BYTES: usize = 4096;

/// A file that could not be read as text.
#[derive(Debug, thiserror::Error)]
#[error("could not read {}: {why}", path.display())]
pub struct TextError {
    /// The path of the file, as the caller gave it.
    pub path: PathBuf,
    /// Why the file was rejected.
    pub why: NotText,
}

/// The reason why input could not be read as text.
#[derive(Debug, thiserror::Error)]
pub enum NotText {
    /// The operating system reported an error.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The input is compressed.
    #[error("it is compressed ({format}), but it must be text; next: unpack it with `{unpack}`")]
    Compressed {
        /// The name of the compression format, such as `gzip`.
        format: &'static str,
        /// The command that decompresses it, such as `gunzip`.
        unpack: &'static str,
    },
    /// The input is in the described binary format.
    #[error("it is {0}, but it must be text")]
    Binary(&'static str),
    /// The input contains invalid UTF-8.
    #[error("line {line} has the byte 0x{byte:02x}, which is not UTF-8; next: save the file as UTF-8")]
    NotUtf8 {
        /// The line number, starting at 1.
        line: usize,
        /// The first invalid byte.
        byte: u8,
    },
    /// The input is larger than [`MAX_FILE_BYTES`].
    #[error("it is larger than the limit of {} MiB; next: check that this is the right file", MAX_FILE_BYTES >> 20)]
    TooLong,
}

/// Reads a whole file, converting line endings to `\n` and removing any byte-order mark.
///
/// # Errors
/// Fails if the file cannot be read, is not text, or is larger than [`MAX_FILE_BYTES`].
pub fn read(path: impl AsRef<Path>) -> Result<String, TextError> {
    let path = path.as_ref();
    read_text(path).map_err(|why| TextError { path: path.to_path_buf(), why })
}

/// Implements [`read`], with an error that does not name the file.
fn read_text(path: &Path) -> Result<String, NotText> {
    let mut bytes = Vec::new();
    decode(File::open(path)?)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(NotText::TooLong);
    }
    if bytes.contains(&0) {
        return Err(NotText::Binary("a binary file"));
    }
    let text = String::from_utf8(bytes)?;
    Ok(if text.contains('\r') { text.replace("\r\n", "\n") } else { text })
}

/// Opens a file for streaming, as UTF-8 without a byte-order mark.
///
/// Lines may still end with `\r\n`, which [`BufRead::lines`] strips. Invalid UTF-8 is detected only when it
/// is read.
///
/// # Errors
/// Fails if the file cannot be read, or if its first bytes are not text.
pub fn open(path: impl AsRef<Path>) -> Result<Box<dyn BufRead>, TextError> {
    let path = path.as_ref();
    let opened = File::open(path).map_err(NotText::Io).and_then(decode);
    opened.map_err(|why| TextError { path: path.to_path_buf(), why })
}

/// Like [`open`], for a file of records such as a trace. Reading fails at a line of over [`MAX_FILE_BYTES`], so that a
/// file of another kind is not loaded as one line.
#[doc(hidden)]
pub fn open_records(path: impl AsRef<Path>) -> Result<Box<dyn BufRead>, TextError> {
    Ok(Box::new(BufReader::new(LineLimit { from: open(path)?, line_bytes: 0 })))
}

/// Like [`open`], but decodes any reader. It waits only for the first line, so the reader may be a pipe that stays
/// open.
///
/// # Errors
/// Fails if reading fails, or if the first bytes are not text.
pub fn decode<'a>(mut from: impl Read + 'a) -> Result<Box<dyn BufRead + 'a>, NotText> {
    let mut probe = read_probe(&mut from)?;
    if probe.is_empty() {
        return Ok(Box::new(io::empty()));
    }
    let (encoding, bom_length) = encoding(&probe)?;
    probe.drain(..bom_length);

    let bytes = BufReader::new(io::Cursor::new(probe).chain(from));
    let mut text: Box<dyn BufRead + 'a> = if encoding == UTF_8 {
        Box::new(bytes)
    } else {
        let state = DecoderState::Active(encoding.new_decoder_without_bom_handling());
        Box::new(BufReader::new(Utf16 { from: bytes, state, pending: VecDeque::new() }))
    };

    let start = text.fill_buf()?;
    // Classic Mac OS ended lines with a lone `\r`, and some spreadsheets still offer that format. Ignore the
    // last byte, because it may be the first half of `\r\n`.
    let (_, before) = start.split_last().unwrap_or((&0, &[]));
    if before.contains(&b'\r') && !start.contains(&b'\n') {
        text = Box::new(BufReader::new(CrToLf(text)));
    }
    Ok(text)
}

/// Reads the first line, or [`PROBE_BYTES`] of it, and whatever has arrived together with it.
fn read_probe(from: impl Read) -> io::Result<Vec<u8>> {
    let mut from = BufReader::with_capacity(PROBE_BYTES, from);
    let mut probe = Vec::new();
    from.by_ref().take(PROBE_BYTES as u64).read_until(b'\n', &mut probe)?;
    probe.extend_from_slice(from.buffer());
    Ok(probe)
}

/// Returns the lines of standard input, decoded like a file and without their line endings.
///
/// Each line is returned as soon as it has arrived, so this also suits interactive programs. The iterator
/// yields an error if reading fails or the input is not text.
pub fn stdin_lines() -> impl Iterator<Item = io::Result<String>> {
    lines_as_they_arrive(io::stdin())
}

/// Returns the lines of `from`, or a single error if it is not text. Nothing is read until the first line is
/// requested.
fn lines_as_they_arrive<'a>(from: impl Read + 'a) -> impl Iterator<Item = io::Result<String>> + 'a {
    std::iter::once_with(move || decode(from)).flat_map(|opened| {
        let (text, error) = match opened {
            Ok(text) => (Some(text), None),
            Err(NotText::Io(error)) => (None, Some(Err(error))),
            Err(why) => (None, Some(Err(io::Error::new(io::ErrorKind::InvalidData, why)))),
        };
        text.into_iter().flat_map(BufRead::lines).chain(error)
    })
}

impl From<FromUtf8Error> for NotText {
    fn from(error: FromUtf8Error) -> Self {
        let bytes = error.as_bytes();
        let at = error.utf8_error().valid_up_to();
        let line = 1 + bytes[..at].iter().filter(|byte| **byte == b'\n').count();
        NotText::NotUtf8 { line, byte: bytes[at] }
    }
}

/// Returns the encoding of a file that starts with `probe`, and the length of its byte-order mark.
fn encoding(probe: &[u8]) -> Result<(&'static Encoding, usize), NotText> {
    // The first of these marks begins with that of UTF-16.
    if let [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] = probe {
        return Err(NotText::Binary("encoded as UTF-32 (save it as UTF-8)"));
    }
    if let Some(marked) = Encoding::for_bom(probe) {
        return Ok(marked);
    }

    if let Some((_, format, unpack)) = COMPRESSED_FORMATS.iter().find(|(start, ..)| probe.starts_with(start))
    {
        return Err(NotText::Compressed { format, unpack });
    }
    if let Some((_, what)) = BINARY_FORMATS.iter().find(|(start, _)| probe.starts_with(start)) {
        return Err(NotText::Binary(what));
    }
    if probe.iter().all(|byte| *byte == 0) {
        return Err(NotText::Binary("filled with zero bytes at the start (possibly after a crash)"));
    }
    // Treat the file as binary only if more than 25% of the examined bytes are zero. Fewer indicate a damaged
    // text file, which the caller's parser reports with a line number.
    if 4 * probe.iter().filter(|byte| **byte == 0).count() > probe.len() {
        return Err(NotText::Binary(
            "a binary file, or UTF-16 without a byte-order mark (save that as UTF-8)",
        ));
    }
    Ok((UTF_8, 0))
}

/// The magic bytes, name and decompression command of each known compression format.
const COMPRESSED_FORMATS: [(&[u8], &str, &str); 6] = [
    (b"\x1f\x8b", "gzip", "gunzip"),
    (b"\x28\xb5\x2f\xfd", "zstd", "unzstd"),
    (b"\xfd7zXZ\0", "xz", "unxz"),
    (b"BZh", "bzip2", "bunzip2"),
    (b"PK\x03\x04", "zip; spreadsheets and documents are zip files, too", "unzip"),
    (b"\x04\x22\x4d\x18", "lz4", "unlz4"),
];

/// The magic bytes and description of other formats that users may pass by mistake.
const BINARY_FORMATS: [(&[u8], &str); 5] = [
    (b"\x7fELF", "an executable"),
    (b"%PDF-", "a PDF document"),
    (b"\x89PNG", "a PNG image"),
    (b"SQLite format 3\0", "an SQLite database"),
    (b"PAR1", "a Parquet file"),
];

/// A reader that converts UTF-16 to UTF-8. It returns the text before an unpaired surrogate or a final odd byte,
/// then an error, and then nothing more.
struct Utf16<R> {
    from: R,
    state: DecoderState,
    /// Converted bytes that have not been returned yet.
    pending: VecDeque<u8>,
}

enum DecoderState {
    Active(Decoder),
    /// The input is invalid after the pending bytes.
    Malformed,
    Ended,
}

impl<R: BufRead> Read for Utf16<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        while self.pending.is_empty() {
            let decoder = match &mut self.state {
                DecoderState::Active(decoder) => decoder,
                DecoderState::Malformed => {
                    self.state = DecoderState::Ended;
                    let why = "it is not valid UTF-16; next: save the file as UTF-8";
                    return Err(io::Error::new(io::ErrorKind::InvalidData, why));
                }
                DecoderState::Ended => return Ok(0),
            };

            let bytes = self.from.fill_buf()?;
            let is_last = bytes.is_empty();
            let mut utf8 = [0; PROBE_BYTES];
            let (result, read, written) =
                decoder.decode_to_utf8_without_replacement(bytes, &mut utf8, is_last);
            self.from.consume(read);
            self.pending.extend(&utf8[..written]);
            match result {
                DecoderResult::Malformed(..) => self.state = DecoderState::Malformed,
                DecoderResult::InputEmpty if is_last => self.state = DecoderState::Ended,
                DecoderResult::InputEmpty | DecoderResult::OutputFull => {}
            }
        }
        self.pending.read(to)
    }
}

/// A reader that fails once a line is longer than [`MAX_FILE_BYTES`].
struct LineLimit<R> {
    from: R,
    /// The number of bytes since the last line ending.
    line_bytes: u64,
}

impl<R: Read> Read for LineLimit<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let length = self.from.read(to)?;
        match to[..length].iter().rev().position(|byte| *byte == b'\n') {
            Some(after_ending) => self.line_bytes = after_ending as u64,
            None => self.line_bytes += length as u64,
        }
        if self.line_bytes > MAX_FILE_BYTES {
            let why = format!(
                "a line is longer than the limit of {} MiB; next: check that this is the right file",
                MAX_FILE_BYTES >> 20
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, why));
        }
        Ok(length)
    }
}

/// A reader that converts classic Mac OS line endings (`\r`) to `\n`.
struct CrToLf<R>(R);

impl<R: Read> Read for CrToLf<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(to)?;
        for byte in to[..length].iter_mut().filter(|byte| **byte == b'\r') {
            *byte = b'\n';
        }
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
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("input.toml");
        std::fs::write(&path, bytes).unwrap();
        read(&path)
    }

    #[test]
    fn all_encodings_and_line_endings_decode_to_the_same_text() {
        let with_bom = format!("\u{feff}{TEXT}");
        for (how, bytes) in [
            ("plain UTF-8", TEXT.as_bytes().to_vec()),
            ("byte-order mark", with_bom.as_bytes().to_vec()),
            ("UTF-16, little-endian", utf16(&with_bom, u16::to_le_bytes)),
            ("UTF-16, big-endian", utf16(&with_bom, u16::to_be_bytes)),
            ("Windows", TEXT.replace('\n', "\r\n").into_bytes()),
            ("old Macs", TEXT.replace('\n', "\r").into_bytes()),
            ("old Macs in UTF-16", utf16(&with_bom.replace('\n', "\r"), u16::to_be_bytes)),
            ("Windows in UTF-16", utf16(&with_bom.replace('\n', "\r\n"), u16::to_le_bytes)),
        ] {
            assert_eq!(read_bytes(&bytes).unwrap(), TEXT, "{how}");
        }
    }

    #[test]
    fn endless_line_is_refused() {
        let mut reader =
            BufReader::new(LineLimit { from: b"first\n".chain(io::repeat(b'x')), line_bytes: 0 }).lines();

        assert_eq!(reader.next().unwrap().unwrap(), "first");
        assert!(reader.next().unwrap().unwrap_err().to_string().contains("longer than the limit of 64 MiB"));
    }

    /// A pipe that delivers `.0` in reads of at most `.1` bytes, and whose writer then stays silent.
    struct OpenPipe<'a>(&'a [u8], usize);

    impl Read for OpenPipe<'_> {
        fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
            assert!(!self.0.is_empty(), "this read would block");
            let length = to.len().min(self.1);
            self.0.read(&mut to[..length])
        }
    }

    #[test]
    fn lines_of_a_pipe_are_decoded_without_waiting_for_more_input() {
        let text = "\u{feff}a 𝄞\r\nb\r\n";
        for bytes in [text.into(), utf16(text, u16::to_le_bytes), utf16(text, u16::to_be_bytes)] {
            for chunk in [1, 3, 100] {
                let lines = lines_as_they_arrive(OpenPipe(&bytes, chunk)).take(2).map(Result::unwrap);
                assert_eq!(lines.collect::<Vec<_>>(), ["a 𝄞", "b"], "{bytes:?} in reads of {chunk} bytes");
            }
        }
        assert_eq!(lines_as_they_arrive(OpenPipe(b"\n", 1)).next().unwrap().unwrap(), "");
        assert!(lines_as_they_arrive(io::empty()).next().is_none());
        let error = lines_as_they_arrive(&b"\x1f\x8b\x08"[..]).next().unwrap().unwrap_err();
        assert!(error.to_string().contains("gzip"), "{error}");
    }

    #[test]
    fn lines_before_invalid_utf16_are_returned() {
        let unpaired_surrogate = vec![0x00, 0xd8];
        let before = utf16("\u{feff}one\n", u16::to_le_bytes);
        let after = utf16("two\n", u16::to_le_bytes);
        let bytes = [before, unpaired_surrogate, after].concat();

        let mut lines = lines_as_they_arrive(&bytes[..]);

        assert_eq!(lines.next().unwrap().unwrap(), "one");
        assert!(lines.next().unwrap().unwrap_err().to_string().contains("not valid UTF-16"));
        assert!(lines.next().is_none());
    }

    #[test]
    fn surrogate_pairs_survive_chunk_boundaries() {
        // The leading "a" misaligns the surrogate pairs, so that they may straddle chunk boundaries.
        let text = format!("a{}", "𝄞".repeat(20_000));
        let with_bom = format!("\u{feff}{text}");
        assert_eq!(read_bytes(&utf16(&with_bom, u16::to_le_bytes)).unwrap(), text);
    }

    #[test]
    fn errors_name_the_format_of_a_non_text_file() {
        for (bytes, expected) in [
            (
                &b"\x1f\x8b\x08\0\0\0\0\0"[..],
                "it is compressed (gzip), but it must be text; next: unpack it with `gunzip`",
            ),
            (b"PK\x03\x04\x14\0", "it is compressed (zip; "),
            (&[0; 64], "it is filled with zero bytes"),
            (b"\x10\0\0\0\x0c\0", "it is a binary file"),
            (b"o\0n\0e\0", "UTF-16 without a byte-order mark"),
            (b"\xff\xfeo\0n", "it is not valid UTF-16"),
            (b"\xff\xfe\0\0a\0\0\0", "it is encoded as UTF-32"),
            (b"one\ntw\xf6\n", "line 2 has the byte 0xf6, which is not UTF-8; next: save the file as UTF-8"),
        ] {
            let error = read_bytes(bytes).unwrap_err().to_string();
            assert!(error.contains("input.toml") && error.contains(expected), "{error}");
        }
    }

    #[test]
    fn a_crlf_split_by_format_detection_is_read_as_one_newline() {
        assert_eq!(read_bytes(b"one\rtwo\r").unwrap(), "one\ntwo\n");
        // The first `\r` is the last byte that format detection examines.
        let long = format!("{}\r\ntwo\r\n", "x".repeat(PROBE_BYTES - 1));
        assert_eq!(read_bytes(long.as_bytes()).unwrap(), long.replace("\r\n", "\n"));
    }

    #[test]
    fn an_empty_file_reads_as_an_empty_string() {
        assert_eq!(read_bytes(b"").unwrap(), "");
        assert_eq!(read_bytes("\u{feff}".as_bytes()).unwrap(), "");
    }
}
