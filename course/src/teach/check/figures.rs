//! Checks the points, hours and numbers of tests that a handout states against its `lab.toml`.

use super::lab_table::format_hours;
use super::{Checked, Linter, pages};
use course_run::lab::{Lab, Part, StarterResult};

/// The text before the number of tests in a sentence of a part's page.
const TEST_COUNT_PREFIXES: [&str; 2] = ["The part has ", "The "];

/// Checks a lab's README and the page of each part.
pub fn check(linter: &mut Linter, lab: &Lab) {
    let mut readme = linter.file(lab.file("README.md"));
    let table = Table::find(&readme.text);
    if let Some(table) = &table {
        check_table(&mut readme, table, lab);
    }
    check_starter_counts(&mut readme, lab, table.is_some());

    for part in &lab.sheet.parts {
        if let Some(page) = pages::page_of(lab, part) {
            check_part_page(&mut linter.file(page), part);
        }
    }
}

/// The table of a README that has a column for points or for hours.
struct Table {
    header: Row,
    rows: Vec<Row>,
}

struct Row {
    /// The 1-based line number.
    line: usize,
    cells: Vec<String>,
}

impl Table {
    fn find(readme: &str) -> Option<Self> {
        let mut rows = (1..).zip(readme.lines()).map(|(line, text)| Row::parse(line, text));
        let has_figures = |row: &Row| row.cells.iter().any(|cell| cell == "points" || cell == "hours");
        let header = rows.by_ref().flatten().find(has_figures)?;
        Some(Table { header, rows: rows.map_while(|row| row).collect() })
    }
}

impl Row {
    fn parse(line: usize, text: &str) -> Option<Self> {
        let cells = text.trim().strip_prefix('|')?.trim_end_matches('|').split('|');
        Some(Row { line, cells: cells.map(|cell| cell.trim().to_owned()).collect() })
    }

    /// Returns whether the first cell is `[Part A](…)`, `Part A` or `A`, for the part A.
    fn is_of(&self, part: &Part) -> bool {
        let label = self.cells[0].trim_start_matches('[').split("](").next().unwrap_or_default();
        label.trim_start_matches("Part ").eq_ignore_ascii_case(&part.id)
    }

    fn is_total(&self) -> bool {
        self.cells.iter().take(2).any(|cell| cell == "total" || cell == "all")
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
    for (column, expected) in [("points", points.to_string()), ("hours", format_hours(hours))] {
        let Some(index) = table.header.cells.iter().position(|heading| heading == column) else { continue };
        let stated = row.cells.get(index).map_or("", String::as_str);
        if stated != expected {
            report(readme, row.line, &format!("`{stated}` as the {column} of {subject}"), &expected);
        }
    }
}

/// Checks the sentence that says how many tests pass in a starter. A README with a table must have one.
fn check_starter_counts(readme: &mut Checked, lab: &Lab, is_required: bool) {
    let all = lab.graded().count();
    let passing = lab.graded().filter(|test| test.starter == StarterResult::Green).count();
    let counts = [passing, all, all - passing];
    let verb = if passing == 1 { "passes" } else { "pass" };
    let sentence = format!("**{passing} of {all} tests {verb}, and {} fail**", all - passing);

    let text = readme.text.clone();
    let mut is_stated = false;
    for (line, text) in (1..).zip(text.lines()) {
        for bold in text.split("**").skip(1).step_by(2).filter(|bold| bold.contains(" tests pass")) {
            is_stated = true;
            let stated: Vec<usize> =
                bold.split([' ', ',', '.']).filter_map(|word| word.parse().ok()).collect();
            // The number of failing tests may be left out.
            if stated != counts && stated != counts[..2] {
                report(readme, line, &format!("`**{bold}**`"), &format!("`{sentence}`"));
            }
        }
    }
    if is_required && !is_stated {
        let next = "add it under `## First minute`";
        readme.at_line(1, "no sentence on the tests that pass in a starter", &format!("`{sentence}`"), next);
    }
}

/// Checks the hours in the title of a part's page, and the number of tests if the page states it.
fn check_part_page(page: &mut Checked, part: &Part) {
    let text = page.text.clone();
    let title = text.lines().next().unwrap_or_default().trim_end();
    if let Some((_, estimate)) = title.rsplit_once(" (")
        && let Some((stated, "hour)" | "hours)")) = estimate.split_once(' ')
        && stated != format_hours(part.hours)
    {
        report(page, 1, &format!("`{stated}` as the hours of {}", part.name()), &format_hours(part.hours));
    }

    for (line, text) in (1..).zip(text.lines()) {
        if let Some(stated) = stated_test_count(text)
            && stated != part.tests.len()
        {
            report(page, line, &format!("{stated} tests for {}", part.name()), &part.tests.len().to_string());
        }
    }
}

/// Returns N if `line` starts with "The part has N tests" or "The N tests".
fn stated_test_count(line: &str) -> Option<usize> {
    let rest = TEST_COUNT_PREFIXES.iter().find_map(|prefix| line.strip_prefix(prefix))?;
    let (number, rest) = rest.split_once(' ')?;
    if rest.starts_with("test") { number.parse().ok() } else { None }
}

fn report(file: &mut Checked, line: usize, found: &str, expected: &str) {
    file.at_line(line, found, &format!("{expected}, as in lab.toml"), "correct the page, or lab.toml");
}
