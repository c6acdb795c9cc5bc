//! **Manual points**: the points and comments that an instructor adds to the results of the tests.

mod headings;
mod parse;

use super::score::SubmissionScore;
use crate::teach::grade::platform::account::StudentKey;
use crate::teach::grade::platform::points::Points;
use crate::teach::grade::platform::roster::{Roster, simplified};
use crate::teach::grade::scores::score::{Item, ManualScore};
use anyhow::{Context, Result, bail, ensure};
use parse::Sheet;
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
    students: Vec<Entry>,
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
        let mut manual = ManualPoints { items: sheet.items, students: Vec::new() };

        let mut problems = Vec::new();
        for row in &sheet.rows {
            if let Err(problem) = manual.add(row, class, roster) {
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

    fn add(&mut self, row: &parse::Row, class: &[SubmissionScore], roster: Option<&Roster>) -> Result<()> {
        for student in find_students(&row.names, class, roster)? {
            let index = self.index_of(student).unwrap_or(self.students.len());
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
        for entry in &mut self.students {
            if class.iter().any(|row| row.key() == entry.key) {
                continue;
            }
            let found = find_students(std::slice::from_ref(&entry.student), class, roster);
            let Ok([row]) = found.as_deref() else {
                bail!(
                    "the saved manual points of {} no longer match one student; next: pass a corrected file to --manual",
                    entry.student
                );
            };
            entry.key = row.key();
        }
        Ok(())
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

    /// Returns, by column, the students who have an entry here, but none in `new`. A column that raises the maximum
    /// counts even if it is empty.
    pub fn dropped_by(&self, new: &ManualPoints) -> BTreeMap<&str, Vec<&str>> {
        let mut dropped: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for entry in &self.students {
            let new_score = match new.students.iter().find(|other| other.key == entry.key) {
                Some(other) => other.score.clone(),
                None if new.is_empty() => ManualScore::default(),
                None => new.blank_score(),
            };

            for item in &entry.score.items {
                let new_item =
                    new_score.items.iter().find(|other| other.name.eq_ignore_ascii_case(&item.name));
                let is_dropped = match new_item {
                    Some(new_item) => item.points.is_some() && new_item.points.is_none(),
                    None => item.points.is_some() || item.possible.is_some(),
                };
                if is_dropped {
                    dropped.entry(&item.name).or_default().push(&entry.student);
                }
            }
            if !entry.score.comment.is_empty() && new_score.comment.is_empty() {
                dropped.entry("comment").or_default().push(&entry.student);
            }
        }
        dropped
    }

    fn index_of(&self, row: &SubmissionScore) -> Option<usize> {
        let key = row.key();
        self.students.iter().position(|entry| entry.key == key)
    }

    fn blank_score(&self) -> ManualScore {
        ManualScore { items: self.items.clone(), comment: String::new() }
    }
}

/// Returns the student, or all members of the group, that the cells `names` of one row identify.
fn find_students<'a>(
    names: &[String],
    class: &'a [SubmissionScore],
    roster: Option<&Roster>,
) -> Result<Vec<&'a SubmissionScore>> {
    let quoted = names.join("`, `");
    let mut found: Option<Vec<&SubmissionScore>> = None;
    for name in names {
        let matching = rows_named(name, class, roster);
        match &mut found {
            _ if matching.is_empty() => {}
            Some(found) => found.retain(|row| matching.iter().any(|other| other.key() == row.key())),
            None => found = Some(matching),
        }
    }
    let Some(found) = found else {
        bail!("`{quoted}` matches no student; next: use the `student` or the `id` from grades.csv");
    };
    ensure!(!found.is_empty(), "`{quoted}` are different students");

    let is_group = roster.is_some_and(|roster| names.iter().any(|name| roster.is_group(name)));
    if found.len() > 1 && !is_group {
        let students: Vec<&str> = found.iter().map(|row| &*row.student).collect();
        bail!("`{quoted}` matches several students; next: use one of {}", students.join(", "));
    }
    Ok(found)
}

/// Returns the rows that `name` may refer to. A row's own name is preferred over an ID, and that over the names,
/// logins and groups of the students.
fn rows_named<'a>(
    name: &str,
    class: &'a [SubmissionScore],
    roster: Option<&Roster>,
) -> Vec<&'a SubmissionScore> {
    let exact: Vec<&SubmissionScore> = class.iter().filter(|row| row.student == name).collect();
    if !exact.is_empty() {
        return exact;
    }
    let simple = simplified(name);
    if simple.is_empty() {
        return Vec::new();
    }
    let by_id: Vec<&SubmissionScore> = class.iter().filter(|row| row.has_id(name)).collect();
    if !by_id.is_empty() {
        return by_id;
    }
    class.iter().filter(|row| has_name(row, &simple, roster)).collect()
}

/// Whether the student in `row` has the simplified name `name`, in the results or on the roster.
fn has_name(row: &SubmissionScore, name: &str, roster: Option<&Roster>) -> bool {
    let account = row.account.as_ref();
    if simplified(&row.student) == name || account.is_some_and(|account| simplified(&account.name) == name) {
        return true;
    }
    let Some(roster) = roster else { return false };
    roster.owners(&row.student, account).iter().any(|member| member.is_known_as(name))
}
