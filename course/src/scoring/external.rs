//! External programs: solutions in other languages, for labs whose tests judge only what clients observe.
//!
//! A lab accepts them if its `lab.toml` has `external_limit`. A student puts the programs into the lab's
//! `external/` directory, and selects them in `external/commands.toml`, which the lab's tests read.

use course_run::lab::Lab;
use simnet::text;
use std::io::BufRead;

/// The directory of the programs, relative to the lab's directory.
pub const DIR: &str = "external";

/// The file that selects programs, relative to the lab's directory.
pub const COMMANDS: &str = "external/commands.toml";

/// Returns whether `file`, relative to the directory of `lab`, can be a part of an external program.
pub fn contains(lab: &Lab, file: &str) -> bool {
    let inside = file.strip_prefix(DIR).is_some_and(|rest| rest.starts_with('/'));
    lab.sheet.external_limit.is_some() && inside && !file.contains("/__pycache__/")
}

/// Returns whether a commands file has anything but comments. A file that is not text counts as a selection, so
/// that it reaches the lab's tests, which report it.
pub fn selects_a_program(commands: &[u8]) -> bool {
    let Ok(text) = text::decode(commands) else { return true };
    for line in text.split(b'\n') {
        let Ok(line) = line else { return true };
        let line = line.trim_ascii();
        if !line.is_empty() && !line.starts_with(b"#") {
            return true;
        }
    }
    false
}

/// Returns the time limit of each test in seconds, if this copy of `lab` selects an external program.
pub fn limit(lab: &Lab) -> Option<u64> {
    let limit = lab.sheet.external_limit?;
    let commands = lab.read(COMMANDS)?;
    if selects_a_program(commands.as_bytes()) { Some(limit) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selection_does_not_depend_on_the_encoding() {
        for (commands, selects) in [("# none\r\n\r\n", false), ("# mine\r\necho = \"a\"\r\n", true)] {
            let marked = format!("\u{feff}{commands}");
            let utf16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();

            for bytes in [commands.as_bytes(), marked.as_bytes(), &utf16] {
                assert_eq!(selects_a_program(bytes), selects, "{bytes:?}");
            }
        }
    }

    #[test]
    fn file_that_is_not_text_counts_as_a_selection() {
        let gzip = b"\x1f\x8b\x08\x00";
        let unpaired_surrogate = b"\xff\xfe#\0\n\0\x00\xd8#\0";

        assert!(selects_a_program(gzip));
        assert!(selects_a_program(unpaired_surrogate));
    }
}
