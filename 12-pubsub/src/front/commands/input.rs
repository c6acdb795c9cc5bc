//! Splits the standard input of `pubsub publish` into lines, reading no further ahead than one buffer. Provided code.

use anyhow::{Context, bail};
use pubsub::service::client::{Bytes, MAX_PAYLOAD_BYTES};
use std::io::{self, BufRead, Cursor, Read};
use tokio::sync::mpsc;

const UTF8_BOM: &[u8] = b"\xef\xbb\xbf";
const UTF16_LE_BOM: &[u8] = b"\xff\xfe";
const UTF16_BE_BOM: &[u8] = b"\xfe\xff";

/// The length of the longest valid line with its CRLF, in bytes or UTF-16 code units.
const MAX_LINE_LENGTH: usize = MAX_PAYLOAD_BYTES + 2;

/// Sends each line of standard input to `lines` as soon as it is complete, without its LF or CRLF.
///
/// Input that starts with a byte-order mark is converted to UTF-8. Any other input is passed on byte for byte.
pub fn read_lines(lines: &mpsc::Sender<Bytes>) -> anyhow::Result<()> {
    let mut stdin = io::stdin().lock();
    let start = read_start(&mut stdin).context("cannot read standard input")?;
    let is_bom = [UTF8_BOM, UTF16_LE_BOM, UTF16_BE_BOM].contains(&&start[..]);
    // Unless they are a byte-order mark, the bytes that have been read belong to the first line.
    let already_read: &[u8] = if is_bom { &[] } else { &start };
    let mut input = Cursor::new(already_read).chain(stdin);
    for number in 1_u64.. {
        let line = match &start[..] {
            UTF16_LE_BOM => read_utf16_line(&mut input, u16::from_le_bytes),
            UTF16_BE_BOM => read_utf16_line(&mut input, u16::from_be_bytes),
            _ => read_raw_line(&mut input),
        };
        let mut line = line.with_context(|| {
            format!(
                "cannot read line {number} of standard input, so it and all later lines were not published"
            )
        })?;
        if line.is_empty() {
            break;
        }
        // The byte-order mark of little-endian UTF-32 is that of UTF-16, followed by a zero code unit.
        if number == 1 && start == UTF16_LE_BOM && line[0] == 0 {
            bail!("standard input is UTF-32, which is not supported; next: convert it to UTF-8");
        }
        if line.ends_with(b"\r\n") {
            line.truncate(line.len() - 2);
        } else if line.ends_with(b"\n") {
            line.pop();
        }
        if line.len() > MAX_PAYLOAD_BYTES {
            bail!(
                "line {number} is longer than the limit of {MAX_PAYLOAD_BYTES} bytes (1 MiB), so it and all later lines were not published; next: split it"
            );
        }
        if lines.blocking_send(line.into()).is_err() {
            break;
        }
    }
    Ok(())
}

/// Reads bytes until they are a byte-order mark, or cannot become one.
fn read_start(input: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let is_partial_bom = |start: &[u8]| {
        [UTF8_BOM, UTF16_LE_BOM, UTF16_BE_BOM].iter().any(|bom| bom.starts_with(start) && *bom != start)
    };
    let mut start = Vec::new();
    while is_partial_bom(&start) {
        let bytes_read = input.take(1).read_to_end(&mut start)?;
        if bytes_read == 0 {
            break;
        }
    }
    Ok(start)
}

/// Reads a line with its terminator. The result is empty at the end of the input, and truncated, but still
/// above the limit, if the line is too long.
fn read_raw_line(input: &mut impl BufRead) -> anyhow::Result<Vec<u8>> {
    let mut line = Vec::new();
    input.take(MAX_LINE_LENGTH as u64).read_until(b'\n', &mut line)?;
    Ok(line)
}

/// Like [`read_raw_line`], but converts the line from UTF-16 to UTF-8. Fails if it is not valid UTF-16.
fn read_utf16_line(input: &mut impl BufRead, to_unit: fn([u8; 2]) -> u16) -> anyhow::Result<Vec<u8>> {
    const INVALID: &str = "the input starts with a UTF-16 byte-order mark, but this line is not valid UTF-16";
    let mut units = Vec::new();
    let mut bytes = input.bytes();
    while units.last() != Some(&u16::from(b'\n'))
        && let Some(first) = bytes.next()
    {
        let first = first?;
        let second = bytes.next().context(INVALID)??;
        units.push(to_unit([first, second]));
        if units.len() > MAX_LINE_LENGTH {
            // The caller rejects this line, which may have been truncated within a surrogate pair.
            return Ok(String::from_utf16_lossy(&units).into_bytes());
        }
    }
    Ok(String::from_utf16(&units).ok().context(INVALID)?.into_bytes())
}
