//! Splits the standard input of `pubsub publish` into lines, reading no further ahead than one buffer. Provided code.

use anyhow::{Context, bail};
use pubsub::service::client::{Bytes, MAX_PAYLOAD_BYTES};
use simnet::text;
use std::io::{self, BufRead, Cursor, Read};
use tokio::sync::mpsc;

/// The byte-order marks of UTF-8, UTF-16LE and UTF-16BE.
const BOMS: [&[u8]; 3] = [b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"];

/// The length of the longest valid line with its CRLF, in bytes.
const MAX_LINE_LENGTH: usize = MAX_PAYLOAD_BYTES + 2;

/// Sends each line of standard input to `lines` as soon as it is complete, without its LF or CRLF.
///
/// Input that starts with a byte-order mark is converted to UTF-8. Any other input is passed on byte for byte.
pub fn read_lines(lines: &mpsc::Sender<Bytes>) -> anyhow::Result<()> {
    let mut input = open_stdin().context("cannot read standard input")?;
    for number in 1_u64.. {
        let mut line = read_line(&mut input).with_context(|| {
            format!(
                "cannot read line {number} of standard input, so it and all later lines were not published"
            )
        })?;
        if line.is_empty() {
            break;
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

/// Opens standard input, which is decoded as text only if it starts with a byte-order mark.
fn open_stdin() -> anyhow::Result<Box<dyn BufRead>> {
    let mut stdin = io::stdin().lock();
    let start = read_start(&mut stdin)?;
    let is_text = BOMS.contains(&&start[..]);
    let input = Cursor::new(start).chain(stdin);
    if is_text { Ok(text::decode(input)?) } else { Ok(Box::new(input)) }
}

/// Reads bytes until they are a byte-order mark, or cannot become one.
fn read_start(input: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let is_partial_bom = |start: &[u8]| BOMS.iter().any(|bom| bom.starts_with(start) && *bom != start);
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
fn read_line(input: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    input.take(MAX_LINE_LENGTH as u64).read_until(b'\n', &mut line)?;
    Ok(line)
}
