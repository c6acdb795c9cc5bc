//! Reads CSV text in the dialects that spreadsheets and pandas save.

use anyhow::Result;

/// Splits `text` into rows of cells. The separator may be a comma, a semicolon or a tab. Empty rows, comment lines
/// and empty cells at the end of a row are dropped.
pub fn rows(text: &str) -> Result<Vec<Vec<String>>> {
    // Excel accepts a first line such as `sep=;`.
    let text = match text.split_once('\n') {
        Some((first, rest)) if first.starts_with("sep=") => rest,
        _ => text,
    };
    let mut reader = csv::ReaderBuilder::new();
    reader.has_headers(false).flexible(true).comment(Some(b'#')).delimiter(guess_separator(text));

    let mut rows = Vec::new();
    for record in reader.from_reader(text.as_bytes()).records() {
        let mut row: Vec<String> = record?.iter().map(str::to_owned).collect();
        while row.last().is_some_and(|cell| cell.trim().is_empty()) {
            row.pop();
        }
        if !row.is_empty() {
            rows.push(row);
        }
    }
    Ok(rows)
}

/// Returns the separator that occurs most often in the first row, outside quotes.
fn guess_separator(text: &str) -> u8 {
    let first =
        text.lines().find(|line| !line.trim().is_empty() && !line.starts_with('#')).unwrap_or_default();
    // The pieces between quotation marks are alternately outside and inside quotes.
    let unquoted: String = first.split('"').step_by(2).collect();
    [b'\t', b';', b',']
        .into_iter()
        .max_by_key(|separator| unquoted.matches(char::from(*separator)).count())
        .unwrap_or(b',')
}

/// Parses a finite number that has a decimal point or a decimal comma.
pub fn number(cell: &str) -> Option<f64> {
    let number: f64 = cell.trim().replace(',', ".").parse().ok()?;
    if number.is_finite() { Some(number) } else { None }
}

/// Parses a cell that held a whole number, which a spreadsheet may have rewritten as `1234.0`, `1,234` or `1.234E+03`.
pub fn whole_number(cell: &str) -> Option<u64> {
    let cell = cell.trim();
    let groups: Vec<&str> = cell.split([',', '.', ' ', '\'', '\u{a0}', '\u{202f}']).collect();
    let is_grouped_by_thousands =
        groups[0].len() <= 3 && !cell.starts_with('0') && groups[1..].iter().all(|group| group.len() == 3);
    if (groups.len() == 1 || is_grouped_by_thousands)
        && let Ok(exact) = groups.concat().parse::<u64>()
    {
        return Some(exact);
    }

    let value = number(cell)?;
    if value >= 0.0 && value.fract() == 0.0 { Some(value as u64) } else { None }
}

/// Returns whether `cell` is `value`, possibly as a spreadsheet has rewritten it: `5%` as `5.00%` or `0.05`, `3` as
/// `3.0`, and `true` as `TRUE`.
#[allow(clippy::float_arithmetic, reason = "the numbers are only compared")]
pub fn is_same(cell: &str, value: &str) -> bool {
    let is_same_boolean = ["true", "false"].contains(&value) && cell.trim().eq_ignore_ascii_case(value);
    let is_same_integer = value.parse::<u64>().is_ok_and(|value| whole_number(cell) == Some(value));
    if cell.trim() == value || is_same_boolean || is_same_integer {
        return true;
    }

    match (quantity(cell), quantity(value)) {
        (Some(a), Some(b)) => (a - b).abs() <= 1e-12 * a.abs(),
        _ => false,
    }
}

/// Parses a number or a percentage, so that `0.05` and `5%` give the same result.
#[allow(clippy::float_arithmetic, reason = "the numbers are only compared")]
fn quantity(text: &str) -> Option<f64> {
    match text.trim().strip_suffix('%') {
        Some(percent) => Some(number(percent)? / 100.0),
        None => number(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rewritten_values_are_recognized() {
        for cell in ["1234", "1234.0", "1,234", "1.234", "1234,0", "1.234E+03", " 1 234 "] {
            assert_eq!(whole_number(cell), Some(1234), "{cell}");
        }
        assert_eq!(["1.5", "0.125", "-1", "a", ""].map(whole_number), [None; 5]);
        for (cell, value) in
            [("5.00%", "5%"), ("0.05", "5%"), ("0,5 %", "0.5%"), ("3.0", "3"), ("TRUE", "true")]
        {
            assert!(is_same(cell, value), "{cell}");
        }
        assert!(!is_same("5", "5%") && !is_same("Chord", "chord") && !is_same("", "0"));
    }
}
