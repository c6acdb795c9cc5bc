//! **Manual points**: the points and comments that an instructor adds to the results of the tests.

mod class;
mod headings;
mod parse;

use super::score::SubmissionScore;
use crate::teach::grade::platform::account::StudentKey;
use crate::teach::grade::platform::points::Points;
use crate::teach::grade::platform::roster::Roster;
use crate::teach::grade::scores::score::{Item, ManualScore};
use anyhow::{Context, Result, bail, ensure};
use class::Class;
use parse::{QuotedRow, Sheet};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The column that may be filled in several rows of one student, which are then added up.
const REPEATABLE_COLUMN: &str = "points";

/// The manual points of a class. They are saved in the results, so that a regrade keeps them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ManualPoints {
    /// The columns of the file, without points.
    items: Vec<Item>,
    /// The headings such as `notes` under which an earlier release has accepted comments.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_comments: Vec<String>,
    students: Vec<Entry>,
    /// Whether the file that was just read has a column of comments.
    #[serde(skip)]
    has_comments: bool,
    /// The index in `students` of each key. For saved points, [`rematch`](Self::rematch) fills it.
    #[serde(skip)]
    positions: BTreeMap<StudentKey, usize>,
}

/// The manual points of the student with this row.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    student: String,
    key: StudentKey,
    score: ManualScore,
}

impl ManualScore {
    /// Adds one row of the file.
    fn add(&mut self, row: &parse::Row) -> Result<()> {
        for (item, points) in self.items.iter_mut().zip(&row.points) {
            let Some(points) = *points else { continue };
            ensure!(
                item.points.is_none() || item.name.eq_ignore_ascii_case(REPEATABLE_COLUMN),
                "an earlier row already has points for `{}`; next: keep only one of the two",
                item.name
            );
            let sum = item.points.unwrap_or(Points::ZERO) + points;
            if let Some(possible) = item.possible {
                ensure!(sum <= possible, "`{}` has {sum} points, but its maximum is {possible}", item.name);
            }
            item.points = Some(sum);
        }
        for comment in &row.comments {
            if !self.comment.is_empty() {
                self.comment.push('\n');
            }
            self.comment.push_str(comment);
        }
        Ok(())
    }
}

impl ManualPoints {
    /// Reads a CSV file, and matches its rows with the rows of the class. The error lists every wrong row.
    pub fn read(path: &Path, class: &[SubmissionScore], roster: Option<&Roster>) -> Result<Self> {
        let context = || format!("cannot use {} as manual points", path.display());
        let sheet = Sheet::read(path).with_context(context)?;
        let mut manual =
            ManualPoints { items: sheet.items, has_comments: sheet.has_comments, ..ManualPoints::default() };
        let names = Class::new(class, roster);

        let mut problems = Vec::new();
        for quoted in &sheet.quoted_rows {
            if let Some(name) = swallowed_student(quoted, &names) {
                problems.push(format!(
                    "  line {}: this row for `{name}` is a part of the comment in the row on line {}, whose student would see it; next: correct that comment's quotation marks, or reword the line",
                    quoted.line, quoted.within
                ));
            }
        }
        for row in &sheet.rows {
            if let Err(problem) = manual.add(row, &names) {
                problems.push(format!("  line {}: {problem}", row.line));
            }
        }
        ensure!(problems.is_empty(), "{}:\n{}", context(), problems.join("\n"));
        manual.ensure_plausible_totals(class).with_context(context)?;
        manual.ensure_tests_count_once(class).with_context(context)?;
        Ok(manual)
    }

    /// Fails if a student's total is more than twice the maximum. A submission that has no score yet counts with all
    /// points of the tests, so that the file is rejected before anything is graded.
    fn ensure_plausible_totals(&self, class: &[SubmissionScore]) -> Result<()> {
        for row in class {
            let Some(score) = self.score_of(row) else { continue };
            let tests = if row.not_graded.is_some() { row.possible } else { row.points };
            let total = Points::from(tests) + score.points().unwrap_or(Points::ZERO);
            let possible = Points::from(row.possible) + score.possible();
            let bonuses = score.items.iter().filter(|item| item.possible.is_none());
            if total > possible + possible
                && let Some(Item { name, .. }) = bonuses.max_by_key(|item| item.points)
            {
                bail!(
                    "with the column `{name}`, {} would get up to {total} of {possible} points, which is more than twice the maximum; next: name the column `{name}/MAX` if it holds points out of MAX, `id` if it identifies the student, or `comment` if it is a note",
                    row.student
                );
            }
        }
        Ok(())
    }

    /// Fails if a column without a maximum has exactly the points of the tests, and too many values for a coincidence.
    fn ensure_tests_count_once(&self, class: &[SubmissionScore]) -> Result<()> {
        for (column, item) in self.items.iter().enumerate() {
            let mut values = BTreeSet::new();
            let mut is_copy = item.possible.is_none() && !item.name.eq_ignore_ascii_case("bonus");
            for row in class {
                if let Some(index) = self.index_of(row)
                    && let Some(points) = self.students[index].score.items[column].points
                {
                    values.insert(points);
                    is_copy &= points == Points::from(row.points);
                }
            }
            values.remove(&Points::ZERO);
            ensure!(
                !is_copy || values.len() < 2,
                "the column `{0}` repeats every student's points from the tests, which would count twice; next: delete it, or name it `{0}/MAX` if it holds other points",
                item.name
            );
        }
        Ok(())
    }

    fn add(&mut self, row: &parse::Row, class: &Class<'_>) -> Result<()> {
        for student in class.find(&row.names)? {
            let index = *self.positions.entry(student.key()).or_insert(self.students.len());
            if index == self.students.len() {
                let score = self.blank_score();
                self.students.push(Entry { student: student.student.clone(), key: student.key(), score });
            }
            self.students[index].score.add(row)?;
        }
        Ok(())
    }

    /// Matches saved points with the rows of the class again, because a new upload or a new roster can change
    /// a student's name or ID. Fails if a student is no longer in the class.
    pub fn rematch(&mut self, class: &[SubmissionScore], roster: Option<&Roster>) -> Result<()> {
        if let Some(student) = self.remove_unmatched(class, roster).first() {
            bail!(
                "the saved manual points of {student} no longer match one student; next: pass a corrected file to --manual"
            );
        }
        Ok(())
    }

    /// Like [`rematch`](Self::rematch), but removes the students who are no longer in the class, and returns their names.
    pub fn remove_unmatched(&mut self, class: &[SubmissionScore], roster: Option<&Roster>) -> Vec<String> {
        let keys: BTreeSet<StudentKey> = class.iter().map(SubmissionScore::key).collect();
        let class = Class::new(class, roster);
        let mut unmatched = Vec::new();
        self.positions.clear();
        for mut entry in std::mem::take(&mut self.students) {
            if !keys.contains(&entry.key) {
                let found = class.find(std::slice::from_ref(&entry.student));
                let Ok([row]) = found.as_deref() else {
                    unmatched.push(entry.student);
                    continue;
                };
                entry.key = row.key();
            }
            self.positions.entry(entry.key.clone()).or_insert(self.students.len());
            self.students.push(entry);
        }
        unmatched
    }

    /// Returns the manual points of the student in `row`, or `None` if the class has no manual points.
    pub fn score_of(&self, row: &SubmissionScore) -> Option<ManualScore> {
        match self.index_of(row) {
            Some(index) => Some(self.students[index].score.clone()),
            None if self.is_empty() => None,
            None => Some(self.blank_score()),
        }
    }

    /// Whether no student has an entry.
    pub fn is_empty(&self) -> bool {
        self.students.is_empty()
    }

    /// Whether a column raises the maximum, and the student in `row` has no entry.
    pub fn lacks_row_for(&self, row: &SubmissionScore) -> bool {
        self.index_of(row).is_none() && self.score_of(row).is_some_and(|score| score.is_incomplete())
    }

    /// Fails if this file omits a column or a student for which points or a comment are `saved`.
    pub fn ensure_covers(&self, saved: &ManualPoints) -> Result<()> {
        let mut columns = BTreeSet::new();
        let mut students = Vec::new();
        for entry in saved.students.iter().filter(|entry| !entry.score.is_empty()) {
            if !self.positions.contains_key(&entry.key) {
                students.push(entry.student.as_str());
            }
            for item in entry.score.items.iter().filter(|item| item.points.is_some()) {
                if find_item(&self.items, &item.name).is_none() {
                    columns.insert(item.name.as_str());
                }
            }
            if !entry.score.comment.is_empty() && !self.has_comments {
                columns.insert("comment");
            }
        }

        let mut omitted = String::new();
        for column in columns {
            omitted.push_str(&format!("  the column `{column}`\n"));
        }
        for student in students {
            omitted.push_str(&format!("  the student {student}\n"));
        }
        ensure!(
            omitted.is_empty(),
            "it replaces all saved points and comments, but omits those of:\n{omitted}next: pass one file with all columns and students. To clear something on purpose, keep its row and its column, and leave the cell empty; a later file may then omit them"
        );
        Ok(())
    }

    /// Returns, by column, the students who have points or a comment here, but an empty cell in `new`.
    pub fn cleared_by(&self, new: &ManualPoints) -> BTreeMap<&str, Vec<&str>> {
        let mut cleared: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for entry in &self.students {
            let Some(&position) = new.positions.get(&entry.key) else { continue };
            let new_score = &new.students[position].score;
            for item in entry.score.items.iter().filter(|item| item.points.is_some()) {
                if find_item(&new_score.items, &item.name).is_some_and(|item| item.points.is_none()) {
                    cleared.entry(&item.name).or_default().push(&entry.student);
                }
            }
            if !entry.score.comment.is_empty() && new_score.comment.is_empty() {
                cleared.entry("comment").or_default().push(&entry.student);
            }
        }
        cleared
    }

    fn index_of(&self, row: &SubmissionScore) -> Option<usize> {
        self.positions.get(&row.key()).copied()
    }

    fn blank_score(&self) -> ManualScore {
        ManualScore { items: self.items.clone(), comment: String::new() }
    }
}

fn find_item<'a>(items: &'a [Item], name: &str) -> Option<&'a Item> {
    items.iter().find(|item| item.name.eq_ignore_ascii_case(name))
}

/// Returns the name in a line of a comment, if the line is a row: it names another student, or its own with points.
fn swallowed_student<'a>(quoted: &'a QuotedRow, class: &Class<'_>) -> Option<&'a String> {
    let allowed = if quoted.has_points { BTreeSet::new() } else { class.all_named(&quoted.own_names) };
    quoted.names.iter().find(|name| !class.all_named(std::slice::from_ref(name)).is_subset(&allowed))
}
