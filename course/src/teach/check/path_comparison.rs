//! Checks the figures in the tables that compare paths: weeks, hours, and the size of the students' code.
//!
//! A page without such a table passes.

use super::Linter;
use super::fix::range_of;
use super::lab_table::format_hours;
use super::sizes::lines_of_part;
use crate::workspace::paths::{CoursePath, FILE, Paths};
use crate::workspace::route::Route;
use anyhow::Result;
use course_run::workspace::Workspace;

/// The pages that may compare paths.
const PAGES: [&str; 3] = ["README.md", "INSTRUCTORS.md", "docs/start.md"];

/// The start of a table's header row.
const HEADER_START: &str = "| Path | Topics |";

/// The end of a table's header row, which names the fields of [`Figures`].
const HEADER_END: &str = "| Weeks | Hours | Lines to write |";

/// Checks each table on [`PAGES`] against `paths` and the reference solutions.
pub fn check(linter: &mut Linter, paths: &Paths) -> Result<()> {
    let workspace = linter.workspace;
    for page in PAGES {
        let mut page = linter.file(page);
        let text = page.text.clone();
        // The number of cells in a row whose last ones are known to be the figures.
        let mut columns = None;
        for row in rows(&text) {
            if row.text.starts_with(HEADER_START) {
                columns = Some(row.cells().len());
                if !row.text.ends_with(HEADER_END) {
                    let expected = format!("a header that ends with `{HEADER_END}`");
                    page.at_line(row.line, &format!("`{}`", row.text), &expected, "correct the table");
                    columns = None;
                }
                continue;
            }

            let name = row.path_name();
            let Ok(path) = paths.find(name) else {
                let found = format!("a row for the path `{name}`, which {FILE} does not define");
                page.at_line(row.line, &found, "rows for existing paths only", "remove the row");
                continue;
            };
            let correct = row.with_figures(&Figures::of(workspace, path)?);
            if row.text != correct {
                let found = format!("outdated figures for the path `{name}`");
                let expected = format!("this row, from {FILE} and the labs:\n{correct}");
                if columns == Some(row.cells().len()) {
                    page.correct(range_of(&text, row.text), &correct, &found, &expected);
                } else {
                    page.at_line(row.line, &found, &expected, "give the row a cell for each column");
                }
            }
        }
    }
    Ok(())
}

/// A row of a table that compares paths.
struct Row<'a> {
    /// The 1-based line number.
    line: usize,
    text: &'a str,
}

/// Returns the header and the paths' rows of each table in `markdown` that compares paths.
fn rows(markdown: &str) -> Vec<Row<'_>> {
    let mut rows = Vec::new();
    let mut is_in_table = false;
    for (line, text) in (1..).zip(markdown.lines()) {
        if text.starts_with(HEADER_START) {
            is_in_table = true;
        } else if !text.starts_with('|') {
            is_in_table = false;
        }

        let is_separator = text.chars().all(|c| "|-: ".contains(c));
        if is_in_table && !is_separator {
            rows.push(Row { line, text: text.trim_end() });
        }
    }
    rows
}

impl Row<'_> {
    fn cells(&self) -> Vec<&str> {
        self.text.trim_matches('|').split('|').map(str::trim).collect()
    }

    /// Returns the code span in the first cell, or the whole cell if it has none.
    fn path_name(&self) -> &str {
        let first_cell = self.cells()[0];
        first_cell.split('`').nth(1).unwrap_or(first_cell)
    }

    /// Returns the row's text with `figures` in its last cells.
    fn with_figures(&self, figures: &Figures) -> String {
        let numbers =
            [figures.weeks.to_string(), format_hours(figures.hours), format_lines(figures.lines_to_write)];
        let cells = self.cells();
        let text_cells = cells.len().saturating_sub(numbers.len()).max(1);
        format!("| {} | {} |", cells[..text_cells].join(" | "), numbers.join(" | "))
    }
}

/// The size of a path, over all of its stages.
struct Figures {
    /// The number of steps, each of which takes a week.
    weeks: usize,
    hours: f64,
    /// The reference solution's lines of code in the assigned parts and practicals.
    lines_to_write: usize,
}

impl Figures {
    fn of(workspace: &Workspace, path: &CoursePath) -> Result<Self> {
        let route = Route::new(workspace, path, path.stages.len())?;
        let mut lines_to_write = 0;
        for assignment in &route.assignments {
            for part in &assignment.lab().sheet.parts {
                lines_to_write += lines_of_part(assignment.lab(), part);
            }
        }

        Ok(Figures {
            weeks: path.stages.iter().map(|stage| stage.steps.len()).sum(),
            hours: route.assignments.iter().map(|assignment| assignment.lab().hours()).sum(),
            lines_to_write,
        })
    }
}

/// Formats a number of lines, as in `1,600`. It is rounded to hundreds, so that few edits of a solution change it.
fn format_lines(lines: usize) -> String {
    let rounded = (lines + 50) / 100 * 100;
    if rounded < 1_000 { rounded.to_string() } else { format!("{},{:03}", rounded / 1_000, rounded % 1_000) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_tables_are_ignored() {
        let page = "| Path | Topics | Weeks |\n|---|---|---|\n| `term` (recommended) | RPC | 14 |\n\n| `tokio` | async |\n";

        let rows = rows(page);

        let lines: Vec<usize> = rows.iter().map(|row| row.line).collect();
        assert_eq!(lines, [1, 3]);
        assert_eq!(rows[1].path_name(), "term");
    }

    #[test]
    fn corrected_row_keeps_its_text() {
        let figures = Figures { weeks: 14, hours: 94.5, lines_to_write: 1_950 };
        let outdated = Row { line: 1, text: "| `term` | RPC | 13 | 90 | 100 |" };
        let only_name = Row { line: 1, text: "| `term` |" };

        assert_eq!(outdated.with_figures(&figures), "| `term` | RPC | 14 | 94.5 | 2,000 |");
        assert_eq!(only_name.with_figures(&figures), "| `term` | 14 | 94.5 | 2,000 |");
    }
}
