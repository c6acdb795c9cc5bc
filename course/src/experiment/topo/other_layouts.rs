//! Explains a CSV file that is neither a matrix nor a list of three columns.

use super::heading::names_delay;
use super::matrix::{cell, is_name};
use crate::spreadsheet;

/// The number of columns that an error names.
const MAX_LISTED_COLUMNS: usize = 30;

/// Returns a remedy if `text`, which has been refused, starts with a title that has several cells.
pub fn explain_title(text: &str) -> Option<String> {
    // Each line is split by itself, because a title need not have the table's separator.
    let mut lines = text.lines().filter(|line| !line.starts_with("sep=")).flat_map(spreadsheet::saved_rows);
    let first = lines.next()?;
    let second = lines.next()?;

    let has_only_names = (1..second.len()).all(|column| is_text(&second, column));
    let is_header = second.len() > first.len() || cell(&second, 0).is_empty() || names_delay(second.last()?);
    if second.len() < 3 || !has_only_names || !is_header {
        return None;
    }
    Some(format!(
        "the header seems to be below the row `{}`; next: if that row is a title, delete it or start it with #, and add --one-way if it says that the delays are one-way",
        first.join(",")
    ))
}

/// Returns a remedy if `rows`, which have been refused, are a list with too many columns. There must be at least two rows.
pub fn explain_wide_list(rows: &[Vec<String>]) -> Option<String> {
    let header = &rows[0];
    let body = &rows[1..];
    if header.len() <= 3 || !is_list(header, body) {
        return None;
    }

    // A wrong guess would be followed, and would give a network in which a tier or a date is a site.
    let mut names: Vec<String> =
        (0..header.len()).map(|column| format!("`{}`", cell(header, column))).collect();
    let mut last = names.pop()?;
    if names.len() > MAX_LISTED_COLUMNS {
        names.truncate(MAX_LISTED_COLUMNS);
        last = "others".to_owned();
    }
    Some(format!(
        "this list has {} columns, but must have 3; they are {} and {last}; next: keep only the two sites and the \
         latency, in that order",
        header.len(),
        names.join(", ")
    ))
}

/// Returns whether the rows differ from those of a matrix, which have a site's name and then only latencies.
fn is_list(header: &[String], body: &[Vec<String>]) -> bool {
    let has_column_of_text = (1..header.len()).any(|column| body.iter().all(|row| is_text(row, column)));
    let has_numbered_sites =
        (0..header.len()).all(|column| is_text(header, column)) && !body.iter().any(|row| is_text(row, 0));
    has_column_of_text || (has_numbered_sites && header.len() != body.len())
}

fn is_text(row: &[String], column: usize) -> bool {
    is_name(&cell(row, column))
}
