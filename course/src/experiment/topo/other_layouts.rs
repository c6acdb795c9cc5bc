//! Explains a CSV file that is neither a matrix nor a list of three columns.

use super::heading::names_delay;
use super::matrix::{cell, is_name};
use crate::spreadsheet;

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
        "the header seems to be below the row `{}`; next: if that row is a title, delete it, or start it with #",
        first.join(",")
    ))
}

/// Returns a remedy if `rows`, which have been refused, are a list with too many columns. There must be at least two rows.
pub fn explain_wide_list(rows: &[Vec<String>]) -> Option<String> {
    let header = &rows[0];
    let body = &rows[1..];
    if header.len() > 3 && is_list(header, body) {
        let [from, to, latency] = likely_columns(header, &body[0]).map(|column| cell(header, column));
        return Some(format!(
            "this list has {} columns, but must have 3: from, to and latency; next: keep only those, which seem to be \
             `{from}`, `{to}` and `{latency}`",
            header.len()
        ));
    }
    None
}

/// Returns whether the rows differ from those of a matrix, which have a site's name and then only latencies.
fn is_list(header: &[String], body: &[Vec<String>]) -> bool {
    let has_column_of_text = (1..header.len()).any(|column| body.iter().all(|row| is_text(row, column)));
    let has_numbered_sites =
        (0..header.len()).all(|column| is_text(header, column)) && !body.iter().any(|row| is_text(row, 0));
    has_column_of_text || (has_numbered_sites && header.len() != body.len())
}

/// Guesses the columns of a list that hold the two sites and the latency, from its header and its first row.
fn likely_columns(header: &[String], row: &[String]) -> [usize; 3] {
    // A date starts with a digit.
    let mut names = (0..header.len()).filter(|column| cell(row, *column).starts_with(char::is_alphabetic));
    let (from, to) = match (names.next(), names.next()) {
        (Some(from), Some(to)) => (from, to),
        _ => (0, 1),
    };

    let mut numbers = (to + 1..header.len()).filter(|column| !is_text(row, *column));
    let named = (0..header.len()).find(|column| names_delay(&header[*column]));
    [from, to, named.or(numbers.next()).unwrap_or(header.len() - 1)]
}

fn is_text(row: &[String], column: usize) -> bool {
    is_name(&cell(row, column))
}
