//! The exercises of `bytes.md`.

/// The size of an image, in pixels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// The number of columns.
    pub width: u32,
    /// The number of rows.
    pub height: u32,
}

/// Returns the first 10 bytes of a GIF file: the text `GIF89a`, then the width and the height, each as a
/// little-endian `u16`. Returns `None` if either does not fit in a `u16`.
pub fn gif_header(size: Size) -> Option<Vec<u8>> {
    // solution: begin — Chapter bytes: write a GIF header
    let width = u16::try_from(size.width).ok()?;
    let height = u16::try_from(size.height).ok()?;
    let mut header = b"GIF89a".to_vec();
    header.extend_from_slice(&width.to_le_bytes());
    header.extend_from_slice(&height.to_le_bytes());
    Some(header)
    // solution: end
}

/// Reads the size of a PNG image. Bytes `16..20` of the file are the width, and bytes `20..24` are the height, each
/// as a big-endian `u32`. Returns `None` if the file is too short.
pub fn png_size(file: &[u8]) -> Option<Size> {
    // solution: begin — Chapter bytes: read the size of a PNG image
    let width: [u8; 4] = file.get(16..20)?.try_into().ok()?;
    let height: [u8; 4] = file.get(20..24)?.try_into().ok()?;
    let width = u32::from_be_bytes(width);
    let height = u32::from_be_bytes(height);
    Some(Size { width, height })
    // solution: end
}

/// The reason why a file is not UTF-8 text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextError {
    /// The file starts with `FF FE` or `FE FF`, which mark UTF-16.
    Utf16,
    /// The file has other bytes that are not valid UTF-8.
    Invalid,
}

/// Returns the text of a UTF-8 file. If the file starts with the byte order mark `EF BB BF`, the text starts after
/// it. The variants of [`TextError`] say when each is returned.
pub fn text_of(file: &[u8]) -> Result<&str, TextError> {
    // solution: begin — Chapter bytes: decode a text file
    let body = match file {
        [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] => return Err(TextError::Utf16),
        [0xEF, 0xBB, 0xBF, rest @ ..] => rest,
        _ => file,
    };
    str::from_utf8(body).map_err(|_| TextError::Invalid)
    // solution: end
}
