//! Reads and writes CSV text in the dialects that spreadsheets and pandas save.

use anyhow::{Result, bail};

/// A row of a CSV file.
#[derive(Debug, Default)]
pub struct Record {
    /// The 1-based line on which it starts.
    pub line: u64,
    /// The cells, without the quotation marks around them.
    pub cells: Vec<String>,
    /// The index of the first cell that opens with a quotation mark, but does not end with the matching one.
    open_quote: Option<usize>,
}

impl Record {
    /// Returns the line on which the cell with this index starts.
    pub fn line_of(&self, cell: usize) -> u64 {
        self.line + line_breaks(&self.cells[..cell])
    }

    /// Fails if a cell opens with a quotation mark, and never closes it or closes it in its middle.
    pub fn check_quotes(&self) -> Result<()> {
        let Some(cell) = self.open_quote else { return Ok(()) };
        let line = self.line_of(cell);
        bail!(
            "line {line}: a cell opens with a quotation mark, but does not end with one; next: put quotation marks \
             around the whole cell, and double those within it"
        )
    }
}

/// Splits `text` into records. A cell whose quotation mark is never closed ends on its own line, so that the other rows stay
/// intact and a caller can try several separators. For new input, it must then call [`Record::check_quotes`].
pub fn records(text: &str, separator: char) -> Vec<Record> {
    let mut records = Vec::new();
    let mut rest = text;
    let mut line = 1;
    while !rest.is_empty() {
        let mut record = Record { line, ..Record::default() };
        loop {
            let (cell, length) = match read_cell(rest, separator) {
                Ok(read) => read,
                Err(length) => {
                    record.open_quote.get_or_insert(record.cells.len());
                    (rest[..length].to_owned(), length)
                }
            };
            record.cells.push(cell);
            rest = &rest[length..];
            match rest.strip_prefix(separator) {
                Some(after) => rest = after,
                None => break,
            }
        }
        line += 1 + line_breaks(&record.cells);
        records.push(record);
        rest = rest.trim_prefix('\r');
        rest = rest.trim_prefix('\n');
    }
    records
}

fn line_breaks(cells: &[String]) -> u64 {
    cells.iter().map(|cell| cell.matches('\n').count() as u64).sum()
}

/// Returns the cell at the start of `text`, and its length there. If its quotation marks are wrong, the error has the
/// length to skip.
fn read_cell(text: &str, separator: char) -> Result<(String, usize), usize> {
    let end_after =
        |start: usize| text[start..].find([separator, '\n', '\r']).map_or(text.len(), |at| start + at);
    let Some(quoted) = text.trim_start_matches(' ').strip_prefix('"') else {
        let end = end_after(0);
        return Ok((text[..end].to_owned(), end));
    };

    let start = text.len() - quoted.len();
    let mut position = start;
    while let Some(offset) = text[position..].find('"') {
        position += offset + 1;
        if text[position..].starts_with('"') {
            position += 1;
            continue;
        }
        let contents = &text[start..position - 1];
        let end = end_after(position);
        if text[position..end].trim().is_empty() {
            return Ok((contents.replace("\"\"", "\""), end));
        }
        // A quotation mark at the start of a later row's cell does not close this one.
        if !contents.contains('\n') || !contents.ends_with([separator, '\n', ' ']) {
            return Err(end);
        }
        break;
    }
    Err(end_after(start))
}

/// Splits `text` into rows of cells. The separator may be a comma, a semicolon or a tab. Empty rows, comment lines
/// and empty cells at the end of a row are dropped.
pub fn rows(text: &str) -> Result<Vec<Vec<String>>> {
    let records = filled_records(text);
    records.iter().try_for_each(Record::check_quotes)?;
    Ok(records.into_iter().map(|record| record.cells).collect())
}

/// Like [`rows`], for a file that the tool has saved. A cell with a wrong quotation mark is taken as it was typed.
pub fn saved_rows(text: &str) -> Vec<Vec<String>> {
    filled_records(text).into_iter().map(|record| record.cells).collect()
}

/// Formats a cell so that it is read as exactly `text`, even if that is a formula.
pub fn quoted(text: &str) -> String {
    if text.contains([',', '"', '\n', '\r']) {
        format!("\"{}\"", text.replace('"', "\"\""))
    } else {
        text.to_owned()
    }
}

/// Returns whether `text` separates its cells with semicolons, as spreadsheets do where numbers have a decimal comma.
pub fn has_semicolons(text: &str) -> bool {
    guess_separator(without_separator_line(text)) == b';'
}

/// Removes a first line such as `sep=;`, which Excel accepts.
fn without_separator_line(text: &str) -> &str {
    match text.find('\n') {
        Some(end) if text.starts_with("sep=") => &text[end..],
        _ => text,
    }
}

fn filled_records(text: &str) -> Vec<Record> {
    let text = without_separator_line(text);
    let mut filled = Vec::new();
    for mut record in records(text, guess_separator(text).into()) {
        while record.cells.last().is_some_and(|cell| cell.trim().is_empty()) {
            record.cells.pop();
        }
        if record.cells.first().is_some_and(|cell| !cell.starts_with('#')) {
            filled.push(record);
        }
    }
    filled
}

/// Returns the separator that occurs most often in the first row, outside quotes.
fn guess_separator(text: &str) -> u8 {
    let first =
        text.lines().find(|line| !line.trim().is_empty() && !line.starts_with('#')).unwrap_or_default();
    // The pieces between quotation marks are alternately outside and inside quotes.
    let unquoted: String = first.split('"').step_by(2).collect();
    b"\t;,"
        .iter()
        .copied()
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
    fn quoted_cells_arrive_as_typed() {
        let text = "a, \"b, \"\"c\"\"\" ,5\" disk\r\n\"two\nlines\",\"\",x\n\nlast";
        let expected: [&[&str]; 3] = [&["a", "b, \"c\"", "5\" disk"], &["two\nlines", "", "x"], &["last"]];
        assert_eq!(rows(text).unwrap(), expected);
        assert_eq!(records(text, ',').iter().map(|record| record.line).collect::<Vec<_>>(), [1, 2, 4, 5]);
    }

    #[test]
    fn wrong_quotation_mark_is_refused_with_its_line() {
        for rest in
            ["\"open\nb,c\n", "\"open\nb,\"c\"\n", "\"open\nb,\"c\n", "\"half\" done\n", "\"open\"\"", "\""]
        {
            let error = rows(&format!("name,\"two\nlines\"\na,{rest}")).unwrap_err().to_string();
            assert!(error.starts_with("line 3: "), "{rest}: {error}");
        }
    }

    #[test]
    fn line_of_a_wrong_cell_counts_the_line_breaks_in_its_row() {
        assert!(rows("\"two\nlines\",\"open").unwrap_err().to_string().starts_with("line 2: "));
    }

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
