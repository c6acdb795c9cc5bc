//! Reading and writing whole frames on a blocking stream.
//!
//! A `read` returns whatever bytes are available, which may be fewer than requested (a **short read**). A
//! `write` may accept only some of the bytes (a **short write**). A signal can interrupt either call
//! before it transfers anything (`EINTR`). None of these is a failure, so the functions here loop until they
//! are done.

use crate::frame::{self, HEADER, TooLong};
use std::io::{self, ErrorKind, Read, Write};
use thiserror::Error;

/// The reasons why reading a frame can fail.
#[derive(Debug, Error)]
pub enum StreamError {
    /// The stream ended inside a frame, for example because the peer crashed.
    #[error("the stream ended after {got} of {expected} bytes of a frame")]
    CutOff {
        /// The number of bytes of the frame that were received, including the header.
        got: usize,
        /// The size of the header if that is incomplete, and otherwise the size of the header plus the
        /// payload.
        expected: usize,
    },
    /// The header announces a payload above the limit.
    #[error(transparent)]
    TooLong(#[from] TooLong),
    /// The operating system reported an error.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Reads until `buffer` is full or the stream ends, and returns the number of bytes read.
///
/// The stream has ended when `read` returns `Ok(0)`. That is not an error: the result is then less than
/// `buffer.len()`. It never reads once the buffer is full, and an empty buffer is full from the start.
///
/// # Errors
/// Returns any error from `read` except `ErrorKind::Interrupted`, which is retried.
pub fn read_full(from: &mut impl Read, buffer: &mut [u8]) -> io::Result<usize> {
    // solution: begin — Part A: read until the buffer is full
    let mut got = 0;
    while got < buffer.len() {
        match from.read(&mut buffer[got..]) {
            Ok(0) => break,
            Ok(count) => got += count,
            // A signal arrived before any bytes were transferred, so it is safe to retry.
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(got)
    // solution: end
}

/// Writes all of `bytes`, even if each `write` accepts only some of them. Writing an empty slice succeeds.
///
/// # Errors
/// Returns any error from `write` except `ErrorKind::Interrupted`, which is retried. Returns
/// `ErrorKind::WriteZero` if `write` returns `Ok(0)`.
pub fn write_full(to: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    // solution: begin — Part A: write the whole buffer
    let mut remaining = bytes;
    while !remaining.is_empty() {
        match to.write(remaining) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(count) => remaining = &remaining[count..],
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
    // solution: end
}

/// Reads one frame and returns its payload, which may be empty, or `None` if the stream ends before the frame's
/// first byte. It never reads beyond the end of the frame.
///
/// # Errors
/// - `CutOff` if the stream ends inside the frame. Both counts include the header: after 2 bytes of a header,
///   they are `got: 2, expected: 4`, and after 2 bytes of a 9-byte payload, `got: 6, expected: 13`.
/// - `TooLong` if the payload exceeds `limit`. This is checked before allocating, because otherwise 4 bytes
///   from a peer could make the program allocate 4 GiB.
/// - `Io` if [`read_full`] would fail, whether in the header or in the payload.
pub fn read_frame(from: &mut impl Read, limit: usize) -> Result<Option<Vec<u8>>, StreamError> {
    // solution: begin — Part A: read one frame
    let mut header = [0; HEADER];
    match read_full(from, &mut header)? {
        0 => return Ok(None),
        HEADER => {}
        got => return Err(StreamError::CutOff { got, expected: HEADER }),
    }
    let mut payload = vec![0; frame::announced(header, limit)?];
    let got = read_full(from, &mut payload)?;
    if got < payload.len() {
        return Err(StreamError::CutOff { got: HEADER + got, expected: HEADER + payload.len() });
    }
    Ok(Some(payload))
    // solution: end
}

/// Writes one frame from a single buffer. If the header and the payload were written separately, the payload
/// could be delayed until the header is acknowledged (Nagle's algorithm, RFC 896).
///
/// # Errors
/// Returns any error from [`write_full`].
pub fn write_frame(to: &mut impl Write, payload: &[u8]) -> io::Result<()> {
    let mut bytes = Vec::with_capacity(HEADER + payload.len());
    frame::encode(payload, &mut bytes);
    write_full(to, &bytes)
}
