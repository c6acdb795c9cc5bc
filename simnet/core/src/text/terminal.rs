//! Lines on a terminal, and untrusted text in them.

use std::borrow::Cow;
use std::fmt::Display;
use std::io::{self, ErrorKind, Write};
use std::sync::OnceLock;

/// The first error of printing a line.
static UNSAID: OnceLock<io::Error> = OnceLock::new();

/// Prints a line, [`clean`].
///
/// A closed pipe (`| head -1`) is no error, where `println!` would panic. Any other failure, such as a full disk, does not stop the program in the
/// middle of its work: [`all_said`] reports it at the end.
pub fn say(line: impl Display) {
    let mut out = io::stdout().lock();
    let said = writeln!(out, "{}", clean(&line.to_string())).and_then(|()| out.flush());
    if let Err(why) = said
        && why.kind() != ErrorKind::BrokenPipe
    {
        UNSAID.get_or_init(|| why);
    }
}

/// Prints a line on standard error, [`clean`]. Where that is closed, the exit status still reports the error.
///
/// It is one write, so that lines of several programs on one terminal stay apart.
pub fn warn(line: impl Display) {
    let _ = io::stderr().write_all(format!("{}\n", clean(&line.to_string())).as_bytes());
}

/// Whether all lines of [`say`] could be printed.
///
/// # Errors
/// The first failure.
pub fn all_said() -> io::Result<()> {
    match UNSAID.get() {
        None => Ok(()),
        Some(why) => Err(io::Error::new(why.kind(), format!("could not write to standard output: {why}"))),
    }
}

/// Text without terminal control: U+FFFD replaces control characters and marks that turn or hide text. Line breaks stay, tabs become blanks.
pub fn clean(text: &str) -> Cow<'_, str> {
    if !text.contains(|letter| letter != '\n' && steers(letter)) {
        return text.into();
    }
    let shown = |letter| match letter {
        '\n' => '\n',
        '\t' => ' ',
        _ if steers(letter) => char::REPLACEMENT_CHARACTER,
        _ => letter,
    };
    text.chars().map(shown).collect::<String>().into()
}

/// Text as one [`clean`] line of at most `most` characters; `…` marks a cut.
pub fn short(text: &str, most: usize) -> String {
    // The part beyond the cut is not scanned: it may be long.
    let is_cut = text.chars().nth(most).is_some();
    let kept: String = text.chars().take(if is_cut { most.saturating_sub(1) } else { most }).collect();
    clean(&kept).replace('\n', " ") + if is_cut && most > 0 { "…" } else { "" }
}

/// Whether a character controls the terminal or the layout of text, instead of being shown.
pub(crate) fn steers(letter: char) -> bool {
    letter.is_control()
        || matches!(letter,
            // Marks that turn the direction of text.
            '\u{061c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
            // Line breaks of their own.
            | '\u{2028}' | '\u{2029}'
            // Characters without a width. The joiners U+200C and U+200D stay: scripts and emoji need them.
            | '\u{00ad}' | '\u{200b}' | '\u{2060}'..='\u{2064}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}'
            | '\u{e0000}'..='\u{e007f}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_strangers_steers_no_terminal() {
        assert_eq!(clean("two\nlines, größer 👩‍🚀"), "two\nlines, größer 👩‍🚀");
        assert_eq!(
            clean("\u{1b}[31mred\t\u{202e}txt.exe\u{9b}\r"),
            "\u{fffd}[31mred \u{fffd}txt.exe\u{fffd}\u{fffd}"
        );
    }

    #[test]
    fn long_names_are_cut_in_columns() {
        assert_eq!(short("attic", 5), "attic");
        assert_eq!(short("cellar\nroom", 8), "cellar …");
        assert_eq!(short("cellar", 5), "cell…");
        assert_eq!(short("ä\u{7}", 2), "ä\u{fffd}");
        assert_eq!((short("cellar", 1), short("cellar", 0)), ("…".into(), String::new()));
    }
}
