//! Checks the points, hours, numbers of tests and sizes that a handout states against its `lab.toml` and its solution.

use super::fix::range_of;
use super::lab_table::format_hours;
use super::{Checked, Linter, pages, sizes};
use course_run::lab::{Lab, Part, StarterResult};
use course_run::show;

/// The text before the number of tests in a sentence of a part's page.
const TEST_COUNT_PREFIXES: [&str; 2] = ["The part has ", "The "];

/// The characters between the words and numbers of a sentence.
const SEPARATORS: [char; 3] = [' ', ',', '.'];

/// Checks a lab's README, the page of each part, and the sizes on any page.
pub fn check(linter: &mut Linter, lab: &Lab) {
    let mut readme = linter.file(lab.file("README.md"));
    let text = readme.text.clone();
    let table = Table::all(&text).into_iter().find(Table::has_figures);
    if let Some(table) = &table {
        check_table(&mut readme, table, lab);
    }
    check_starter_counts(&mut readme, lab, table.is_some());

    for part in &lab.sheet.parts {
        if let Some(page) = pages::page_of(lab, part) {
            check_part_page(&mut linter.file(page), part);
        }
    }

    // Other checks report a missing file and malformed markers.
    if sizes::are_known(lab) {
        for page in lab.pages() {
            check_sizes(&mut linter.file(lab.file(&page)), lab);
        }
    }
}

/// A table of a page.
struct Table<'a> {
    /// The text of the whole page, of which each cell is a slice.
    page: &'a str,
    header: Row<'a>,
    rows: Vec<Row<'a>>,
}

struct Row<'a> {
    /// The 1-based line number.
    line: usize,
    /// The cells, with their padding.
    cells: Vec<&'a str>,
}

impl<'a> Table<'a> {
    fn all(page: &'a str) -> Vec<Self> {
        let mut tables = Vec::new();
        let mut lines = (1..).zip(page.lines()).map(|(line, text)| Row::parse(line, text));
        while let Some(header) = lines.find_map(|row| row) {
            tables.push(Table { page, header, rows: lines.by_ref().map_while(|row| row).collect() });
        }
        tables
    }

    fn column(&self, heading: &str) -> Option<usize> {
        self.header.cells.iter().position(|cell| cell.trim() == heading)
    }

    fn has_figures(&self) -> bool {
        self.column("points").is_some() || self.column("hours").is_some()
    }

    /// Checks that `row` has `value` in the column `index`. The cell is `what` the `source` determines.
    fn check_cell(&self, file: &mut Checked, row: &Row, index: usize, value: &str, what: &str, source: &str) {
        let expected = format!("{value}, as in {source}");
        match row.cells.get(index) {
            Some(cell) if cell.trim() == value => {}
            Some(_) if row.cells.len() != self.header.cells.len() => {
                let found = format!("a row of {} cells with {what}", row.cells.len());
                file.at_line(row.line, &found, "as many cells as the header has", "correct the row");
            }
            Some(cell) => {
                let found = format!("`{}` as {what}", cell.trim());
                file.correct(range_of(self.page, cell), &format!(" {value} "), &found, &expected);
            }
            None => file.at_line(row.line, &format!("no cell for {what}"), &expected, "add the cell"),
        }
    }
}

impl<'a> Row<'a> {
    fn parse(line: usize, text: &'a str) -> Option<Self> {
        let text = text.trim().strip_prefix('|')?.trim_end_matches('|');
        let mut cells = Vec::new();
        let mut start = 0;
        for (index, _) in text.match_indices('|') {
            // An escaped bar is a part of its cell.
            if !text[..index].ends_with('\\') {
                cells.push(&text[start..index]);
                start = index + 1;
            }
        }
        cells.push(&text[start..]);
        Some(Row { line, cells })
    }

    /// Returns whether the first cell is `[Part A](…)`, `Part A` or `A`, for the part A.
    fn is_of(&self, part: &Part) -> bool {
        let label = self.cells[0].trim().trim_start_matches('[').split("](").next().unwrap_or_default();
        label.trim_start_matches("Part ").eq_ignore_ascii_case(&part.id)
    }

    fn is_total(&self) -> bool {
        self.cells.iter().take(2).any(|cell| matches!(cell.trim(), "total" | "all"))
    }

    /// Returns the position of the first cell that is a size, such as `35 lines`.
    fn size_column(&self) -> Option<usize> {
        self.cells.iter().position(|cell| match cell.trim().split_once(' ') {
            Some((number, "line" | "lines")) => number.parse::<usize>().is_ok(),
            _ => false,
        })
    }
}

fn check_table(readme: &mut Checked, table: &Table, lab: &Lab) {
    for part in &lab.sheet.parts {
        match table.rows.iter().find(|row| row.is_of(part)) {
            Some(row) => check_row(readme, table, row, &part.name(), part.points(), part.hours),
            None => readme.at_line(
                table.header.line,
                &format!("a table without {}", part.name()),
                "a row with the points and hours of each part",
                "add the row",
            ),
        }
    }
    if let Some(row) = table.rows.iter().find(|row| row.is_total()) {
        check_row(readme, table, row, "the whole lab", lab.points(), lab.hours());
    }
}

/// Checks the points and hours in the `row` that describes `subject`.
fn check_row(readme: &mut Checked, table: &Table, row: &Row, subject: &str, points: u32, hours: f64) {
    for (column, value) in [("points", points.to_string()), ("hours", format_hours(hours))] {
        if let Some(index) = table.column(column) {
            table.check_cell(readme, row, index, &value, &format!("the {column} of {subject}"), "lab.toml");
        }
    }
}

/// Checks each table in which a part's row has the size of its reference solution.
fn check_sizes(page: &mut Checked, lab: &Lab) {
    let text = page.text.clone();
    for table in Table::all(&text) {
        let mut of_parts = table.rows.iter().filter(|row| lab.sheet.parts.iter().any(|part| row.is_of(part)));
        let Some(index) = of_parts.find_map(Row::size_column) else { continue };

        let mut total = 0;
        for part in &lab.sheet.parts {
            let lines = sizes::lines_of_part(lab, part);
            total += lines;
            if let Some(row) = table.rows.iter().find(|row| row.is_of(part)) {
                let what = format!("the size of {}", part.name());
                table.check_cell(page, row, index, &show::count(lines, "line"), &what, "the solution");
            }
        }
        if let Some(row) = table.rows.iter().find(|row| row.is_total() && row.size_column() == Some(index)) {
            let what = "the size of the whole lab";
            table.check_cell(page, row, index, &show::count(total, "line"), what, "the solution");
        }
    }
}

/// Checks the sentence that says how many tests pass in a starter. A README with a table must have one.
fn check_starter_counts(readme: &mut Checked, lab: &Lab, is_required: bool) {
    let all = lab.graded().count();
    let passing = lab.graded().filter(|test| test.starter == StarterResult::Green).count();
    let counts = [passing, all, all - passing];
    let verb = if passing == 1 { "passes" } else { "pass" };
    let sentence = format!("`**{passing} of {all} tests {verb}, and {} fail**`", all - passing);

    let text = readme.text.clone();
    let mut is_stated = false;
    for (line, line_text) in (1..).zip(text.lines()) {
        for bold in line_text.split("**").skip(1).step_by(2).filter(|bold| bold.contains(" tests pass")) {
            is_stated = true;
            let stated: Vec<usize> = bold.split(SEPARATORS).filter_map(|word| word.parse().ok()).collect();
            // The number of failing tests may be left out.
            if stated == counts || stated == counts[..2] {
                continue;
            }

            let found = format!("`**{bold}**`");
            let expected = format!("{sentence}, as in lab.toml");
            if matches!(stated.len(), 2 | 3) {
                readme.correct(range_of(&text, bold), &with_counts(bold, counts, verb), &found, &expected);
            } else {
                readme.at_line(line, &found, &expected, "correct the sentence");
            }
        }
    }
    if is_required && !is_stated {
        let next = "add it under `## First minute`";
        readme.at_line(1, "no sentence on the tests that pass in a starter", &sentence, next);
    }
}

/// Returns `sentence` with `counts` in place of its numbers, and `verb` in place of its form of "pass".
fn with_counts(sentence: &str, counts: [usize; 3], verb: &str) -> String {
    let mut counts = counts.into_iter();
    let mut corrected = String::new();
    for piece in sentence.split_inclusive(SEPARATORS) {
        let word = piece.trim_end_matches(SEPARATORS);
        if word.parse::<usize>().is_ok()
            && let Some(count) = counts.next()
        {
            corrected.push_str(&count.to_string());
        } else if matches!(word, "pass" | "passes") {
            corrected.push_str(verb);
        } else {
            corrected.push_str(word);
        }
        corrected.push_str(&piece[word.len()..]);
    }
    corrected
}

/// Checks the hours in the title of a part's page, and the number of tests if the page states it.
fn check_part_page(page: &mut Checked, part: &Part) {
    let text = page.text.clone();
    let title = text.lines().next().unwrap_or_default().trim_end();
    let hours = format_hours(part.hours);
    if let Some((_, estimate)) = title.rsplit_once(" (")
        && let Some((stated, "hour)" | "hours)")) = estimate.split_once(' ')
        && stated != hours
    {
        let corrected = if hours == "1" { "1 hour)".to_owned() } else { format!("{hours} hours)") };
        let found = format!("`{stated}` as the hours of {}", part.name());
        page.correct(range_of(&text, estimate), &corrected, &found, &format!("{hours}, as in lab.toml"));
    }

    let count = part.tests.len();
    for line in text.lines() {
        if let Some((stated, phrase)) = stated_test_count(line)
            && stated != count
        {
            let found = format!("{stated} tests for {}", part.name());
            let expected = format!("{count}, as in lab.toml");
            page.correct(range_of(&text, phrase), &show::count(count, "test"), &found, &expected);
        }
    }
}

/// Returns N and the phrase "N tests", if `line` starts with "The part has N tests" or "The N tests".
fn stated_test_count(line: &str) -> Option<(usize, &str)> {
    let rest = TEST_COUNT_PREFIXES.iter().find_map(|prefix| line.strip_prefix(prefix))?;
    let (number, words) = rest.split_once(' ')?;
    let after = words.strip_prefix(if number == "1" { "test" } else { "tests" })?;
    // "The 2 tests of `closest`" counts only some of the part's tests.
    if after.starts_with(char::is_alphanumeric) || after.starts_with(" of `") || after.starts_with(" for `") {
        return None;
    }
    Some((number.parse().ok()?, &rest[..rest.len() - after.len()]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_count_of_the_whole_part_is_stated() {
        assert_eq!(stated_test_count("The 12 tests take a second."), Some((12, "12 tests")));
        assert_eq!(stated_test_count("The part has 1 test."), Some((1, "1 test")));
        assert_eq!(stated_test_count("The 44 test datagrams come from Python."), None);
        assert_eq!(stated_test_count("The 2 tests of `closest` use one table."), None);
    }
}
