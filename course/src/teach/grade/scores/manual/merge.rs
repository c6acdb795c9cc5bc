//! Joins the sheets of one command. Each student has one cell per column, which any number of rows may fill with the
//! same value.

use super::class::Class;
use super::parse::{COMMENT_COLUMNS, PRIVATE, QuotedRow, Row, Sheet};
use crate::spreadsheet;
use crate::teach::grade::platform::account::StudentKey;
use crate::teach::grade::platform::points::Points;
use crate::teach::grade::platform::roster::simplified;
use crate::teach::grade::scores::score::{Item, ManualScore, SubmissionScore};
use anyhow::{Context, Result, ensure};
use simnet::text::warn;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::slice;

/// The contents of all sheets.
#[derive(Default)]
pub struct Merge {
    /// The columns of points, in the order in which the sheets first have them.
    pub items: Vec<Item>,
    /// The simplified headings of all columns.
    headings: BTreeSet<String>,
    points: Cells<Points>,
    comments: Cells<String>,
}

/// The filled cells, by their student and the lowercase name of their column.
type Cells<T> = BTreeMap<(StudentKey, String), Cell<T>>;

struct Cell<T> {
    value: T,
    /// The sheet and the line that have filled the cell.
    place: String,
}

impl Merge {
    /// Reads the sheets at `paths`. The error lists every wrong row of the first sheet that has one.
    ///
    /// A row that matches no student is skipped if it is empty, or if it has one of the `former_names`, which are the
    /// simplified names of the students who have left.
    pub fn of(paths: &[PathBuf], class: &Class<'_>, former_names: &BTreeSet<String>) -> Result<Self> {
        let mut merge = Merge::default();
        for path in paths {
            merge
                .add_sheet(path, class, former_names)
                .with_context(|| format!("cannot use {} as manual points", path.display()))?;
        }
        Ok(merge)
    }

    /// Returns what the sheets have for the student in `row`.
    pub fn score_of(&self, row: &SubmissionScore) -> ManualScore {
        let mut items = self.items.clone();
        for item in &mut items {
            item.points = self.points.get(&(row.key(), item.name.to_lowercase())).map(|cell| cell.value);
        }

        let mut comments = Vec::new();
        for column in COMMENT_COLUMNS {
            comments
                .extend(self.comments.get(&(row.key(), column.to_owned())).map(|cell| cell.value.as_str()));
        }
        comments.dedup();
        ManualScore { items, comment: comments.join("\n") }
    }

    /// Whether a sheet has a column for comments, even an empty one.
    pub fn has_comment_column(&self) -> bool {
        COMMENT_COLUMNS.iter().any(|column| self.headings.contains(*column))
    }

    /// Whether a sheet has the column with this `heading` as a private one.
    pub fn has_private(&self, heading: &str) -> bool {
        self.headings.contains(&simplified(&format!("{PRIVATE} {heading}")))
    }

    fn add_sheet(&mut self, path: &Path, class: &Class<'_>, former_names: &BTreeSet<String>) -> Result<()> {
        let sheet = Sheet::read(path)?;
        self.headings.extend(sheet.headings.iter().map(|heading| simplified(heading)));
        for item in &sheet.items {
            match self.items.iter().find(|known| known.is_named(&item.name)) {
                Some(known) => ensure!(
                    known.possible == item.possible,
                    "the column `{}` has another maximum in an earlier sheet; next: use the same heading in both",
                    item.name
                ),
                None => self.items.push(item.clone()),
            }
        }

        let mut problems = Vec::new();
        for quoted in &sheet.quoted_rows {
            if let Some(name) = swallowed_student(quoted, class) {
                problems.push(format!(
                    "  line {}: this row for `{name}` is a part of the comment in the row on line {}, whose student would see it; next: correct that comment's quotation marks, or reword the line",
                    quoted.line, quoted.within
                ));
            }
        }
        for row in sheet.rows.iter().filter(|row| !row.is_empty()) {
            let place = format!("line {} of {}", row.line, path.display());
            if class.all_named(&row.names).is_empty()
                && row.names.iter().any(|name| is_among(name, former_names))
            {
                warn(format_args!("warning: skipped {place}, because {} has left the class", row.names[0]));
            } else if let Err(problem) = self.add_row(row, &sheet.items, &place, class) {
                problems.push(format!("  line {}: {problem}", row.line));
            }
        }
        ensure!(problems.is_empty(), "it has these errors:\n{}", problems.join("\n"));
        Ok(())
    }

    /// Adds a `row` of a sheet that has these `items`.
    fn add_row(&mut self, row: &Row, items: &[Item], place: &str, class: &Class<'_>) -> Result<()> {
        for student in class.find(&row.names)? {
            for (item, points) in items.iter().zip(&row.points) {
                if let Some(points) = points {
                    fill(&mut self.points, student, &item.name, points, place)?;
                }
            }
            for (column, comment) in &row.comments {
                fill(&mut self.comments, student, column, comment, place)?;
            }
        }
        Ok(())
    }
}

/// Fills the cell of `student` in `column`. Fails if it already has another value.
fn fill<T: Clone + PartialEq>(
    cells: &mut Cells<T>,
    student: &SubmissionScore,
    column: &str,
    value: &T,
    place: &str,
) -> Result<()> {
    let new = Cell { value: value.clone(), place: place.to_owned() };
    let cell = cells.entry((student.key(), column.to_lowercase())).or_insert(new);
    ensure!(
        cell.value == *value,
        "{} has another value for {} in the column `{column}`; next: make the two equal, or empty one",
        cell.place,
        student.student
    );
    Ok(())
}

/// Whether `name`, which may be an ID that a spreadsheet has reformatted, is among the `former_names`.
fn is_among(name: &str, former_names: &BTreeSet<String>) -> bool {
    let name = match spreadsheet::whole_number(name) {
        Some(id) if former_names.contains(&id.to_string()) => id.to_string(),
        _ => simplified(name),
    };
    former_names.contains(&name)
}

/// Returns the name in a line of a comment, if the line is a row: it names another student, or its own with points.
fn swallowed_student<'a>(quoted: &'a QuotedRow, class: &Class<'_>) -> Option<&'a String> {
    let allowed = if quoted.has_points { BTreeSet::new() } else { class.all_named(&quoted.own_names) };
    quoted.names.iter().find(|name| !class.all_named(slice::from_ref(name)).is_subset(&allowed))
}
