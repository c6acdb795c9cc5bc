//! What the terminal shows: its width, and whether it understands control sequences.

use std::env::{var, var_os};
use std::io::{IsTerminal, stdout};

/// The width of text where there is no terminal.
const WIDTH: usize = 100;

/// How many letters a line of standard output has room for. `COLUMNS` counts more than the terminal's own word.
pub fn width() -> usize {
    let told = || var("COLUMNS").ok()?.parse().ok().filter(|width| *width > 0);
    let has = || stdout().is_terminal().then(|| console::Term::stdout().size_checked()).flatten();
    told().or_else(|| has().map(|(_, columns)| usize::from(columns))).unwrap_or(WIDTH)
}

/// Whether a terminal obeys control sequences: a `dumb` one, such as Emacs' shell, shows them as letters.
pub fn obeys(output: &impl IsTerminal) -> bool {
    output.is_terminal() && var_os("TERM").is_none_or(|term| term != "dumb")
}

/// Whether colours are wanted there: as <https://no-color.org> and cargo's `CARGO_TERM_COLOR` say.
pub fn has_colour(output: &impl IsTerminal) -> bool {
    let is_unwanted = var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    match var("CARGO_TERM_COLOR").as_deref() {
        Ok("never") => false,
        _ => obeys(output) && !is_unwanted,
    }
}
