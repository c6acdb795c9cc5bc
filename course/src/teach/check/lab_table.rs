//! Checks that the tables of labs match the labs. A lab's row may be in the top-level README or in `docs/labs.md`.
//!
//! A course without such a table passes.

use super::Linter;
use super::fix::range_of;
use course_run::lab::{Folder, Lab};
use std::ops::Range;
use std::path::Path;

/// The pages that may have a table of labs.
const PAGES: [&str; 2] = ["README.md", "docs/labs.md"];

/// A row of a table, such as `| [07-paxos](07-paxos/README.md) | … | 5 | 42 | 13 |`.
struct Row {
    /// The page that has the row.
    page: &'static str,
    /// The 1-based line number.
    line: usize,
    /// The name of the lab's directory.
    lab: String,
    text: String,
    /// The position on the page of the last three cells with their bars, unless one of them has other text than a number.
    figures: Option<Range<usize>>,
}

/// Returns the rows on all of [`PAGES`], in that order.
fn all_rows(linter: &mut Linter) -> Vec<Row> {
    let mut rows = Vec::new();
    for page in PAGES {
        rows.extend(parse_rows(page, &linter.file(page).text));
    }
    rows
}

fn parse_rows(page: &'static str, markdown: &str) -> Vec<Row> {
    let mut rows = Vec::new();
    for (line, text) in (1..).zip(markdown.lines()) {
        if let Some(link) = text.strip_prefix("| [")
            && let Some((link_text, _)) = link.split_once("](")
            && let Some(folder) = Folder::read(Path::new(link_text))
        {
            let figures = figures_in(text).map(|figures| range_of(markdown, figures));
            rows.push(Row { page, line, lab: folder.name, text: text.to_owned(), figures });
        }
    }
    rows
}

/// Returns the end of `row` that has its last three cells, if each of them is a number or is empty.
fn figures_in(row: &str) -> Option<&str> {
    let (start, _) = row.rmatch_indices('|').nth(3)?;
    let figures = row[start..].trim_end();
    if figures.chars().all(|c| c.is_ascii_digit() || "|. ".contains(c)) { Some(figures) } else { None }
}

/// Formats hours with at most two decimals, and without trailing zeros.
pub fn format_hours(hours: f64) -> String {
    format!("{hours:.2}").trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Reports each row that names a lab which does not exist.
pub fn check_stale_rows(linter: &mut Linter, labs: &[Folder]) {
    for row in all_rows(linter) {
        if labs.iter().all(|lab| lab.name != row.lab) {
            let found = format!("a row for {}, which does not exist", row.lab);
            linter.file(row.page).at_line(row.line, &found, "rows for existing labs only", "remove the row");
        }
    }
}

/// Checks that `lab` has a row, and that each of its rows ends with its numbers of parts, graded tests and hours.
pub fn check(linter: &mut Linter, lab: &Lab) {
    let hours = format_hours(lab.hours());
    let ending = format!("| {} | {} | {hours} |", lab.sheet.parts.len(), lab.graded().count());
    let expected = format!(
        "a row that ends with `{ending}`: the parts, graded tests and hours in {}",
        lab.file("lab.toml")
    );

    let rows = all_rows(linter);
    for Problem { row, found } in problems(&rows, &lab.folder.name, &ending) {
        let mut page = linter.file(row.page);
        match &row.figures {
            Some(range) if row.lab == lab.folder.name => {
                page.correct(range.clone(), &ending, &found, &expected)
            }
            _ => page.at_line(row.line, &found, &expected, "correct the table"),
        }
    }
}

/// A wrong or missing row.
struct Problem<'a> {
    /// The row at which it is reported.
    row: &'a Row,
    found: String,
}

/// Returns each row of `lab` that lacks `ending`. A lab without any row is reported at the last row of all, after
/// which a new lab belongs.
fn problems<'a>(rows: &'a [Row], lab: &str, ending: &str) -> Vec<Problem<'a>> {
    let Some(last_row) = rows.last() else { return Vec::new() };
    if rows.iter().all(|row| row.lab != lab) {
        return vec![Problem { row: last_row, found: format!("a table of labs without {lab}") }];
    }

    let mut problems = Vec::new();
    for row in rows {
        if row.lab == lab && !row.text.trim_end().ends_with(ending) {
            problems.push(Problem { row, found: format!("`{}`", row.text) });
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    const RIGHT_ROW: &str = "| [07-paxos](07-paxos/README.md) | consensus | 5 | 45 | 13 |\n";
    const WRONG_ROW: &str = "| [07-paxos](07-paxos/README.md) | consensus | 5 | 44 | 13 |\n";
    const OTHER_ROW: &str = "| [10-raft](10-raft/README.md) | Raft | 4 | 54 | 14 |\n";

    /// Returns the places of lab 07's problems, given the texts of the two pages.
    fn places(readme: &str, labs_page: &str) -> Vec<String> {
        let mut rows = parse_rows(PAGES[0], readme);
        rows.extend(parse_rows(PAGES[1], labs_page));

        let problems = problems(&rows, "07-paxos", "| 5 | 45 | 13 |");
        problems.iter().map(|problem| format!("{}:{}", problem.row.page, problem.row.line)).collect()
    }

    #[test]
    fn row_may_be_on_either_page() {
        assert!(places(RIGHT_ROW, OTHER_ROW).is_empty());
        assert!(places(OTHER_ROW, RIGHT_ROW).is_empty());
    }

    #[test]
    fn wrong_row_is_reported_on_its_page() {
        assert_eq!(places(WRONG_ROW, OTHER_ROW), ["README.md:1"]);
        assert_eq!(places(RIGHT_ROW, &format!("{OTHER_ROW}{WRONG_ROW}")), ["docs/labs.md:2"]);
    }

    #[test]
    fn missing_row_is_reported_unless_there_is_no_table() {
        assert_eq!(places(OTHER_ROW, OTHER_ROW), ["docs/labs.md:1"]);
        assert!(places("# The course\n", "").is_empty());
    }
}
