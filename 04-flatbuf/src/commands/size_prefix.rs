//! Buffers that start with their size, as `flatc --size-prefixed` writes them. Provided code.
//!
//! The writer counts the prefix when it aligns a value, so removing the prefix would misalign the values of 8 bytes.

use flatbuf::anatomy::{Anatomy, Span};

/// The size of the prefix, of the root offset, and of a file identifier.
const WORD_BYTES: usize = 4;

/// If `bytes` starts with the size of its rest, returns a plain buffer that has every value at the same position.
///
/// Try that buffer before `bytes`. Read as a root offset, a size points to the last word, which can pass for an empty table.
pub fn to_plain(bytes: &[u8]) -> Option<Vec<u8>> {
    let (size, rest) = bytes.split_first_chunk()?;
    if u32::from_le_bytes(*size) as usize != rest.len() {
        return None;
    }

    let (root_offset, body) = rest.split_first_chunk()?;
    let root_offset = u32::from_le_bytes(*root_offset).checked_add(WORD_BYTES as u32)?;
    // If the schema has no identifier, nothing reads this copy.
    let identifier = body.get(..WORD_BYTES)?;
    Some([&root_offset.to_le_bytes(), identifier, body].concat())
}

/// Makes the `anatomy` of a result of [`to_plain`] describe the original buffer, which has `length` bytes.
pub fn restore(anatomy: &mut Anatomy, length: usize) {
    for span in &mut anatomy.spans {
        if span.at < 2 * WORD_BYTES {
            span.at += WORD_BYTES;
        }
    }
    let text = format!("size prefix: {} bytes follow", length - WORD_BYTES);
    anatomy.spans.insert(0, Span { at: 0, length: WORD_BYTES, text });
}
