//! Parses a sheet: a CSV file of manual points, whichever spreadsheet saved it.
//!
//! ```text
//! student,design/20,late,comment
//! leeanna_1001,17.5,-5,The safety argument omits the second majority.
//! ```

use crate::teach::grade::platform::points::Points;
use crate::teach::grade::platform::roster::parse::{self as roster, EMAIL_COLUMNS, ID_COLUMNS, NAME_COLUMNS};
use crate::teach::grade::platform::roster::{read_text, simplified};
use crate::teach::grade::scores::score::Item;
use anyhow::{Context, Result, bail, ensure};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The lowercase headings of the columns that hold comments.
pub const COMMENT_COLUMNS: [&str; 2] = ["comment", "feedback"];

/// The column whose points leave the maximum unchanged.
pub(super) const BONUS: &str = "bonus";

/// The column of penalties, which are never positive.
pub(super) const LATE: &str = "late";

/// The start of the heading of a column that is ignored.
pub const PRIVATE: &str = "private";

/// The contents of a file of manual points.
pub struct Sheet {
    /// The columns of points.
    pub items: Vec<Item>,
    /// The headings of all columns.
    pub headings: Vec<String>,
    /// The rows below the header.
    pub rows: Vec<Row>,
    /// The lines of comments that have the form of a row.
    pub quoted_rows: Vec<QuotedRow>,
}

/// A line within a comment that would be a row, if the comment's quotation marks were closed before it.
pub struct QuotedRow {
    /// The 1-based line.
    pub line: u64,
    /// The line of the row that has the comment.
    pub within: u64,
    /// The cells that would identify the student.
    pub names: Vec<String>,
    /// The cells that identify the student of the row that has the comment.
    pub own_names: Vec<String>,
    /// Whether the line has a cell for each column, and valid points in those of points, which are not all empty.
    pub has_points: bool,
}

/// One row of the file.
pub struct Row {
    /// The 1-based line.
    pub line: u64,
    /// The cells that identify the student. There is at least one, unless the row is empty.
    pub names: Vec<String>,
    /// The points for each of the sheet's items.
    pub points: Vec<Option<Points>>,
    /// The comments that are not empty, by their column.
    pub comments: BTreeMap<&'static str, String>,
}

impl Row {
    /// Whether the row has neither points nor a comment.
    pub fn is_empty(&self) -> bool {
        self.points.iter().all(Option::is_none) && self.comments.is_empty()
    }
}

/// The meaning of a column.
enum Column {
    Student,
    Comment(&'static str),
    Points(Item),
    Private,
    /// The column has no heading, and so must be empty.
    Unnamed,
}

impl Sheet {
    /// Reads and parses the file at `path`.
    pub fn read(path: &Path) -> Result<Self> {
        Self::parse(&read_text(path)?)
    }

    fn parse(text: &str) -> Result<Self> {
        let (table, separator) = from_header(text)?.context(
            "no header was recognized; expected a column `student`, `id`, `name` or `email`, and columns such as `design/20`, `late` and `comment`",
        )?;
        let header = &table[0];
        let columns: Vec<Column> = header.cells.iter().map(|cell| column(cell)).collect::<Result<_>>()?;

        let mut items: Vec<Item> = Vec::new();
        let mut names = BTreeSet::new();
        for column in &columns {
            let name = match column {
                Column::Points(item) => {
                    items.push(item.clone());
                    item.name.as_str()
                }
                Column::Comment(heading) => heading,
                Column::Student | Column::Private | Column::Unnamed => continue,
            };
            ensure!(names.insert(name.to_lowercase()), "two columns are named `{name}`");
        }

        let mut rows = Vec::new();
        let mut quoted_rows = Vec::new();
        // Files that were pasted together repeat the header.
        for row in table.iter().filter(|row| row.cells != header.cells) {
            let parsed = parse_row(row, &columns).with_context(|| format!("line {}", row.line))?;
            quoted_rows.extend(rows_within_comments(row, &parsed.names, &columns, separator));
            rows.push(parsed);
        }

        Ok(Sheet { items, headings: header.cells.clone(), rows, quoted_rows })
    }
}

/// Returns the header and the rows below it, and the separator. The right one is that which yields a header.
fn from_header(text: &str) -> Result<Option<(Vec<roster::Row>, char)>> {
    let is_header = |row: &roster::Row| {
        let headings = row.cells.iter().filter(|cell| !cell.is_empty());
        headings.count() > 1 && row.cells.iter().any(|cell| identifies_student(cell))
    };
    for separator in roster::SEPARATORS {
        let mut rows = roster::rows(text, separator);
        if let Some(header) = rows.iter().position(is_header) {
            roster::check_quotes(&rows)?;
            return Ok(Some((rows.split_off(header), separator)));
        }
    }
    Ok(None)
}

fn identifies_student(heading: &str) -> bool {
    let heading = simplified(heading);
    NAME_COLUMNS.iter().chain(&ID_COLUMNS).chain(&EMAIL_COLUMNS).any(|known| *known == heading)
}

fn column(heading: &str) -> Result<Column> {
    let lowercase = heading.to_lowercase();
    if heading.is_empty() {
        return Ok(Column::Unnamed);
    }
    if lowercase.starts_with(PRIVATE) {
        return Ok(Column::Private);
    }
    if identifies_student(heading) {
        return Ok(Column::Student);
    }
    if let Some(known) = COMMENT_COLUMNS.into_iter().find(|known| *known == lowercase) {
        return Ok(Column::Comment(known));
    }
    if lowercase == BONUS || lowercase == LATE {
        return Ok(Column::Points(Item { name: heading.to_owned(), points: None, possible: None }));
    }
    if let Some((name, max)) = heading.rsplit_once('/')
        && !name.trim().is_empty()
        && let Some(max) = Points::parse(max.trim())
    {
        return Ok(Column::Points(Item { name: name.trim().to_owned(), points: None, possible: Some(max) }));
    }
    bail!(
        "the column `{heading}` is unknown; expected a name with a maximum such as `design/20`, `{BONUS}`, `{LATE}`, `comment` or `feedback`; \
         next: rename the column, or call it `{PRIVATE} {heading}` to have it ignored"
    )
}

fn parse_row(cells: &roster::Row, columns: &[Column]) -> Result<Row> {
    let mut row = Row { line: cells.line, names: Vec::new(), points: Vec::new(), comments: BTreeMap::new() };
    for index in 0..columns.len().max(cells.cells.len()) {
        let cell = cells.get(index);
        match columns.get(index).unwrap_or(&Column::Unnamed) {
            Column::Points(item) => row.points.push(parse_points(cell, item)?),
            Column::Comment(heading) => {
                row.comments.insert(heading, cells.as_typed(index).to_owned());
            }
            Column::Private => {}
            _ if cell.is_empty() => {}
            Column::Student => {
                cells.check_single_line(index)?;
                row.names.push(cell.to_owned());
            }
            Column::Unnamed => {
                bail!(
                    "`{cell}` is in a column without a heading; next: put quotes around a cell that contains the separator"
                )
            }
        }
    }
    row.comments.retain(|_, comment| !comment.is_empty());
    ensure!(!row.names.is_empty() || row.is_empty(), "the row names no student");
    Ok(row)
}

/// Returns the lines that contain the separator, in the cells of `row` that have several lines. Only a comment may.
fn rows_within_comments(
    row: &roster::Row,
    own_names: &[String],
    columns: &[Column],
    separator: char,
) -> Vec<QuotedRow> {
    let mut found = Vec::new();
    for index in (0..columns.len()).filter(|index| row.lines(*index).len() > 1) {
        for (position, (line, text)) in row.lines(index).into_iter().enumerate() {
            let Some(cells) = roster::rows(text, separator).pop() else { continue };
            if cells.cells.len() < 2 {
                continue;
            }

            // The first line would be the end of a row, from the comment's column on.
            let first_column = if position == 0 { index } else { 0 };
            let mut names = Vec::new();
            let mut points = Vec::new();
            for (column, cell) in columns[first_column..].iter().zip(&cells.cells) {
                match column {
                    _ if cell.is_empty() => {}
                    Column::Student => names.push(cell.clone()),
                    Column::Points(_) => points.push(Points::parse_signed(cell)),
                    Column::Comment(_) | Column::Private | Column::Unnamed => {}
                }
            }
            let is_complete = cells.cells.len() >= columns.len();
            let has_points = is_complete && !points.is_empty() && points.iter().all(Option::is_some);
            found.push(QuotedRow {
                line,
                within: row.line,
                names,
                own_names: own_names.to_vec(),
                has_points,
            });
        }
    }
    found
}

fn parse_points(cell: &str, item: &Item) -> Result<Option<Points>> {
    if cell.is_empty() {
        return Ok(None);
    }
    let column = &item.name;
    let points = Points::parse_signed(cell).with_context(|| {
        format!("`{cell}` in the column `{column}` is not a number of points; expected a number such as 17.5 or -5, and text in a column `comment`")
    })?;
    ensure!(
        !item.is_named(LATE) || points <= Points::ZERO,
        "`{cell}` in the column `{column}` would raise the score; next: write a penalty as -{points}, in points and not in days"
    );
    if let Some(possible) = item.possible {
        ensure!(points <= possible, "`{column}` has {points} points, but its maximum is {possible}");
    }
    Ok(Some(points))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_read_as_typed_and_as_a_spreadsheet_saves_it() {
        let typed = "student,design/20,late,comment\nanna,17.5,-5,\"Clear, short; \"\"good\"\"\"\n";
        let saved = "sep=;\nLab 13;;;\n\nStudent; design / 20 ;late;Comment;\nanna;17,50;−5;\"Clear, short; \"\"good\"\"\";\n;;;\n";
        for text in [typed, saved] {
            let Sheet { items, rows, .. } = Sheet::parse(text).unwrap();
            assert_eq!((&*items[0].name, items[0].possible), ("design", Some(20.into())));
            assert_eq!((&*items[1].name, items[1].possible), ("late", None));
            assert_eq!(rows.len(), 1);
            assert_eq!(rows[0].points, ["17.5", "-5"].map(Points::parse_signed));
            assert_eq!(rows[0].comments["comment"], "Clear, short; \"good\"");
        }
    }

    #[test]
    fn comments_arrive_as_typed() {
        for (cell, comment) in [
            ("=> see line 5", "=> see line 5"),
            ("'=' is not '=='", "'=' is not '=='"),
            ("'Tis fine", "'Tis fine"),
            ("\"\"\"Safe\"\" is not \"\"live\"\"\"", "\"Safe\" is not \"live\""),
            ("'-1 for style' was harsh", "'-1 for style' was harsh"),
            ("=\"a\" and \"b\"", "=\"a\" and \"b\""),
            ("\"Two\nlines\"", "Two\nlines"),
        ] {
            let sheet = Sheet::parse(&format!("student,comment\nada,{cell}\n")).unwrap();
            assert_eq!(sheet.rows[0].comments["comment"], comment);
        }
    }

    #[test]
    fn lines_of_a_comment_that_have_the_form_of_a_row_are_listed() {
        let text = "late;student;comment\n0;cy;Fine\n-1;ada;\"Late\nbut good\n-2;bob;copied\"\n";
        let found = Sheet::parse(text).unwrap().quoted_rows;
        assert_eq!(found.len(), 1);
        assert_eq!((found[0].line, found[0].within), (5, 3));
        assert_eq!(found[0].names, ["bob"]);
    }

    #[test]
    fn private_columns_are_ignored() {
        let text = "student,Private total/8,bonus,private_notes\nanna,7,1,Copied?\n,7,,The average\n";

        let Sheet { items, rows, .. } = Sheet::parse(text).unwrap();

        assert_eq!(Vec::from_iter(items.iter().map(|item| &item.name)), ["bonus"]);
        assert!(rows[0].comments.is_empty() && rows[1].is_empty());
    }

    #[test]
    fn every_other_column_is_refused() {
        for heading in
            ["points", "Total points", "slip days", "Design (20)", "design/x", "/5", "Notes", "late days"]
        {
            let error = Sheet::parse(&format!("student,{heading}\n")).err().expect(heading).to_string();

            assert!(error.contains(&format!("`private {heading}`")), "{heading}: {error}");
        }
    }

    #[test]
    fn doubtful_files_are_rejected_with_the_cause() {
        for (text, cause) in [
            ("", "no header"),
            ("anna,5\n", "no header"),
            ("student,late,comment\nada,-1,\"Late, but good\nbob,-5,Copied\n", "line 2: a cell opens"),
            ("student;comment\nada;Fine\nbob;\"Good\" work\n", "line 3: a cell opens"),
            ("student,\"comment\nada,Fine\n", "line 1: a cell opens"),
            ("student,late\n\"ada,-1\nbob\",-2\n", "line 2: a name or an ID continues"),
            ("student,design/20\nanna,good\n", "line 2: `good` in the column `design`"),
            ("student,design/20\nanna,17,5\n", "`5` is in a column without a heading"),
            ("student,design/20\nanna,21\n", "its maximum is 20"),
            ("student,late\nanna,-10%\n", "`-10%`"),
            ("student,Late\nanna,5\n", "write a penalty as -5"),
            ("student,design/2,Design/3\n", "two columns"),
            ("student,comment,comment\n", "two columns"),
            ("student,design/20\n,5\n", "names no student"),
        ] {
            let error = format!("{:#}", Sheet::parse(text).err().expect(text));
            assert!(error.contains(cause), "{text}: {error}");
        }
    }
}
