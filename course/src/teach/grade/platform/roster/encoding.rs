//! Reads a file that a spreadsheet has saved in UTF-8, UTF-16 or Windows-1252.

use anyhow::{Context, Result};
use encoding_rs::WINDOWS_1252;
use simnet::text::{self, MAX_FILE_BYTES, NotText, TextError, warn};
use std::io::Read;
use std::path::Path;

/// Like [`text::read`], but takes a file that is not Unicode for Windows-1252. It reads only once, so `path` may be a pipe.
pub fn read_text(path: &Path) -> Result<String> {
    let refused = |why| TextError { path: path.to_owned(), why };
    let mut bytes = Vec::new();
    let mut input = text::open(path)?.take(MAX_FILE_BYTES + 1);
    input.read_to_end(&mut bytes).with_context(|| format!("could not read {}", path.display()))?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(refused(NotText::TooLong).into());
    }
    if bytes.contains(&0) {
        return Err(refused(NotText::Binary("a binary file")).into());
    }

    let text = String::from_utf8(bytes).unwrap_or_else(|error| {
        warn(format_args!(
            "warning: {} is not UTF-8, so it was read as Latin-1 (Windows-1252)",
            path.display()
        ));
        let (text, _) = WINDOWS_1252.decode_without_bom_handling(error.as_bytes());
        text.into_owned()
    });
    Ok(text.replace("\r\n", "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_encoding_gives_the_typed_text() {
        let typed = "Šimon O’Neil,–5\n“Zoë” …€Ÿ\n";
        let windows = b"\x8aimon O\x92Neil,\x965\r\n\x93Zo\xeb\x94 \x85\x80\x9f\r\n".to_vec();
        let utf16 = format!("\u{feff}{typed}").encode_utf16().flat_map(u16::to_le_bytes).collect();

        for bytes in [typed.into(), windows, utf16] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, bytes).unwrap();
            assert_eq!(read_text(file.path()).unwrap(), typed);
        }
    }
}
