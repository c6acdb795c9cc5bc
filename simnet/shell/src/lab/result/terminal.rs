//! Detects the terminal's size and its support for ANSI escape sequences.

use std::env::{var, var_os};
use std::io::{IsTerminal, stdout};

/// The line width to use if stdout is not a terminal.
const DEFAULT_WIDTH: usize = 100;
/// The height to use if stdout is not a terminal.
const DEFAULT_HEIGHT: usize = 40;

/// Returns the width of stdout in characters. The `COLUMNS` variable overrides the size that the terminal
/// reports.
pub fn width() -> usize {
    if let Ok(columns) = var("COLUMNS")
        && let Ok(width @ 1..) = columns.parse::<usize>()
    {
        return width;
    }
    if stdout().is_terminal()
        && let Some((_rows, columns)) = console::Term::stdout().size_checked()
    {
        return usize::from(columns);
    }
    DEFAULT_WIDTH
}

/// Returns the height of stdout in lines. The `LINES` variable overrides the size that the terminal reports.
pub fn height() -> usize {
    if let Ok(lines) = var("LINES")
        && let Ok(height @ 1..) = lines.parse::<usize>()
    {
        return height;
    }
    console::Term::stdout().size_checked().map_or(DEFAULT_HEIGHT, |(rows, _columns)| rows.into())
}

/// Returns whether `output` is a terminal that interprets ANSI escape sequences. A `dumb` terminal, such as
/// the Emacs shell, would print them literally.
pub fn supports_ansi(output: &impl IsTerminal) -> bool {
    output.is_terminal() && var_os("TERM").is_none_or(|term| term != "dumb")
}

/// Returns whether to use color on `output`, respecting <https://no-color.org> and `CARGO_TERM_COLOR`.
pub fn use_color(output: &impl IsTerminal) -> bool {
    let is_unwanted = var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    match var("CARGO_TERM_COLOR").as_deref() {
        Ok("never") => false,
        _ => supports_ansi(output) && !is_unwanted,
    }
}
