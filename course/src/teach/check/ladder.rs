//! Checks that the table of labs in the course's README agrees with their sheets.

use super::Linter;
use crate::lab::{Folder, Lab};
use std::path::Path;

/// The lab of a row, `| [07-paxos](07-paxos/README.md) | …`.
fn lab_of(line: &str) -> Option<Folder> {
    Folder::read(Path::new(line.strip_prefix("| [")?.split_once("](")?.0))
}

/// Checks the row of a lab, where the README has such a table. A row ends with the parts, the graded tests and the hours.
pub fn check(linter: &mut Linter, lab: &Lab) {
    let mut file = linter.file("README.md");
    let rows: Vec<_> = (1..)
        .zip(file.text.lines())
        .filter_map(|(number, line)| Some((number, lab_of(line)?, line)))
        .collect();
    let Some(&(first, ..)) = rows.first() else { return };
    let hours = format!("{:.2}", lab.hours());
    let hours = hours.trim_end_matches('0').trim_end_matches('.');
    let end = format!("| {} | {} | {hours} |", lab.sheet.parts.len(), lab.graded().count());
    let (number, read) = match rows.iter().find(|(_, folder, _)| folder.name == lab.folder.name) {
        Some((_, _, line)) if line.trim_end().ends_with(&end) => return,
        Some((number, _, line)) => (*number, format!("`{line}`")),
        None => (first, format!("a table of labs without {}", lab.folder.name)),
    };
    let expected = format!(
        "a row that ends with `{end}`: the parts, graded tests and hours of {}",
        lab.file("lab.toml")
    );
    file.at_line(number, &read, &expected, "correct the table");
}
