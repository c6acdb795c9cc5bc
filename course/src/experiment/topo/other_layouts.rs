//! Explains a CSV file that is neither a matrix nor a list of three columns.

use super::heading::names_delay;
use super::matrix::{cell, latency};

/// Returns what is wrong with `rows`, which have been refused, if they have one of the usual other layouts. There must
/// be at least two rows.
pub fn explain(rows: &[Vec<String>]) -> Option<String> {
    let header = &rows[0];
    let body = &rows[1..];
    if header.len() < body[0].len() && (1..body[0].len()).all(|column| is_text(&body[0], column)) {
        return Some(format!(
            "the first row, `{}`, is shorter than the header below it; next: if it is a title, delete it, or start it with #",
            header.join(",")
        ));
    }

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
    latency(&cell(row, column)).is_none()
}
