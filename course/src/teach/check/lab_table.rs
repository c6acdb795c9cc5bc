//! Checks that the table of labs in the top-level README matches the labs.
//!
//! A README without such a table passes.

use super::Linter;
use course_run::lab::{Folder, Lab};
use std::path::Path;

/// A row of the table, such as `| [07-paxos](07-paxos/README.md) | … | 5 | 42 | 13 |`.
struct Row {
    /// The 1-based line number.
    line: usize,
    /// The name of the lab's directory.
    lab: String,
    text: String,
}

fn rows(readme: &str) -> Vec<Row> {
    let mut rows = Vec::new();
    for (line, text) in (1..).zip(readme.lines()) {
        if let Some(link) = text.strip_prefix("| [")
            && let Some((link_text, _)) = link.split_once("](")
            && let Some(folder) = Folder::read(Path::new(link_text))
        {
            rows.push(Row { line, lab: folder.name, text: text.to_owned() });
        }
    }
    rows
}

/// Formats hours with at most two decimals, and without trailing zeros.
pub fn format_hours(hours: f64) -> String {
    format!("{hours:.2}").trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Reports each row that names a lab which does not exist.
pub fn check_stale_rows(linter: &mut Linter, labs: &[Folder]) {
    let mut readme = linter.file("README.md");
    for row in rows(&readme.text).iter().filter(|row| labs.iter().all(|lab| lab.name != row.lab)) {
        let found = format!("a row for {}, which does not exist", row.lab);
        readme.at_line(row.line, &found, "rows for existing labs only", "remove the row");
    }
}

/// Checks that `lab` has a row, and that the row ends with its numbers of parts, graded tests and hours.
pub fn check(linter: &mut Linter, lab: &Lab) {
    let mut readme = linter.file("README.md");
    let rows = rows(&readme.text);
    let Some(first_row) = rows.first() else { return };
    let hours = format_hours(lab.hours());
    let ending = format!("| {} | {} | {hours} |", lab.sheet.parts.len(), lab.graded().count());
    let (line, found) = match rows.iter().find(|row| row.lab == lab.folder.name) {
        Some(row) if row.text.trim_end().ends_with(&ending) => return,
        Some(row) => (row.line, format!("`{}`", row.text)),
        None => (first_row.line, format!("a table of labs without {}", lab.folder.name)),
    };
    let expected = format!(
        "a row that ends with `{ending}`: the parts, graded tests and hours in {}",
        lab.file("lab.toml")
    );
    readme.at_line(line, &found, &expected, "correct the table");
}
