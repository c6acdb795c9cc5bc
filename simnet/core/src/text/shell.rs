//! Commands that are printed to be pasted.

use std::borrow::Cow;
use std::ffi::OsStr;
use std::fmt::Write;

/// Quotes a word of a command so that a POSIX shell reads it as one word, whatever it contains: `trace.jsonl`, `'my trace.jsonl'`.
///
/// Control characters and bytes that are no text are written `$'\n'`, which bash, zsh, ksh and POSIX of 2024 read, so that a terminal shows them.
pub fn quoted<'a, W: AsRef<OsStr> + ?Sized>(word: &'a W) -> Cow<'a, str> {
    let word = word.as_ref();
    let bytes = word.as_encoded_bytes();
    match word.to_str() {
        Some(text) if super::clean(text) != text || text.contains('\n') => escaped(bytes).into(),
        None => escaped(bytes).into(),
        Some(text) if !text.is_empty() && text.chars().all(is_plain) => text.into(),
        // Within single quotes every character is literal, except the single quote.
        Some(text) => format!("'{}'", text.replace('\'', r"'\''")).into(),
    }
}

/// Whether a character has no special meaning to a shell, wherever it stands.
fn is_plain(letter: char) -> bool {
    letter.is_alphanumeric() || "_@%+=:,./-".contains(letter)
}

fn escaped(bytes: &[u8]) -> String {
    let mut word = String::from("$'");
    for byte in bytes {
        match byte {
            b'\'' | b'\\' => word.extend(['\\', char::from(*byte)]),
            b' '..=b'~' => word.push(char::from(*byte)),
            // Three digits always: the next character may be a digit.
            _ => write!(word, "\\{byte:03o}").expect("a string takes everything"),
        }
    }
    word.push('\'');
    word
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn a_shell_reads_each_word_back_as_it_was() {
        let words = [
            "a.txt",
            "my run $(date).jsonl",
            "it's",
            "",
            "~",
            "*",
            "a\"b\\",
            "tür",
            "a;b",
            "#a",
            "a\tb\n1",
            "a\u{202e}b",
        ];
        for word in words {
            let command = format!("printf %s {}", quoted(word));
            let said = Command::new("bash").args(["-c", &command]).output().unwrap().stdout;
            assert_eq!(String::from_utf8(said).unwrap(), word, "{command}");
            assert!(!command.contains(char::is_control), "{command:?}");
        }
    }

    #[test]
    fn plain_words_stay_as_they_are() {
        assert_eq!(quoted("target/course/runs/07-paxos-7.jsonl"), "target/course/runs/07-paxos-7.jsonl");
        assert_eq!(quoted("Lab work"), "'Lab work'");
    }
}
