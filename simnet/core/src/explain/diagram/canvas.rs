//! A line of terminal output, as a row of styled characters.

/// The color or weight of a character. It only reinforces the text, so diagrams are readable without color.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Style {
    /// The terminal's default color.
    Plain,
    /// Background information, such as times and lifelines.
    Dim,
    /// Node names and event markers.
    Bold,
    /// Outputs of processes.
    Output,
    /// Notes that processes add to the trace.
    Note,
    /// Network and host faults.
    Fault,
    /// Lost messages, crashes and violations.
    Bad,
}

impl Style {
    /// Returns the ANSI escape sequence that selects this style.
    fn code(self) -> &'static str {
        match self {
            Style::Plain => "",
            Style::Dim => "\x1b[2m",
            Style::Bold => "\x1b[1m",
            Style::Output => "\x1b[1;32m",
            Style::Note => "\x1b[36m",
            Style::Fault => "\x1b[35m",
            Style::Bad => "\x1b[1;31m",
        }
    }
}

/// A line with a maximum width. Characters drawn beyond it are discarded.
#[derive(Clone, Debug)]
pub(super) struct Line {
    cells: Vec<(char, Style)>,
    width: usize,
}

impl Line {
    /// Creates an empty line of at most `width` columns.
    pub(super) fn new(width: usize) -> Self {
        Line { cells: Vec::new(), width }
    }

    /// Draws one character at column `x`.
    pub(super) fn put(&mut self, x: usize, character: char, style: Style) {
        if x >= self.width {
            return;
        }
        if self.cells.len() <= x {
            self.cells.resize(x + 1, (' ', Style::Plain));
        }
        self.cells[x] = (character, style);
    }

    /// Draws `text` starting at column `x`.
    pub(super) fn text(&mut self, x: usize, text: &str, style: Style) {
        for (offset, character) in text.chars().enumerate() {
            self.put(x + offset, character, style);
        }
    }

    /// Fills the columns `x..end` with one character.
    pub(super) fn fill(&mut self, x: usize, end: usize, character: char, style: Style) {
        for column in x..end.min(self.width) {
            self.put(column, character, style);
        }
    }

    /// Appends the line and a newline to `to`, without trailing spaces.
    pub(super) fn print(&self, color: bool, to: &mut String) {
        let end = self.cells.iter().rposition(|&(character, _)| character != ' ').map_or(0, |last| last + 1);
        let mut current = Style::Plain;
        for &(character, style) in &self.cells[..end] {
            // A space looks the same in every style, so it needs no escape sequence.
            if color && style != current && character != ' ' {
                if current != Style::Plain {
                    to.push_str("\x1b[0m");
                }
                to.push_str(style.code());
                current = style;
            }
            to.push(character);
        }
        if current != Style::Plain {
            to.push_str("\x1b[0m");
        }
        to.push('\n');
    }
}
