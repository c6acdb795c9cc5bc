//! **Manual points**: the points and comments that an instructor adds to the results of the tests.
//!
//! They come from one or more **sheets**. The sheets of one command replace the saved points as a whole. They
//! must have every saved number and column, unless they drop a column by making it private.

pub mod class;
mod merge;
mod parse;

use super::score::SubmissionScore;
use crate::teach::grade::platform::account::StudentKey;
use crate::teach::grade::platform::points::Points;
use crate::teach::grade::platform::roster::simplified;
use crate::teach::grade::scores::score::{Item, ManualScore};
use anyhow::{Result, ensure};
use class::Class;
use course_run::show;
use merge::Merge;
use parse::{COMMENT_COLUMNS, PRIVATE};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::slice;

/// The version of the saved points. In a file without one, an empty cell is 0.
const FORMAT: u32 = 1;

/// The manual points of a class. They are saved in the results, so that a later run needs no sheets.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ManualPoints {
    #[serde(default)]
    format: u32,
    /// The columns of the sheets, without points.
    items: Vec<Item>,
    /// The headings such as `notes` under which an earlier release has accepted comments.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_comments: Vec<String>,
    /// An entry stays if its student loses their row, because the row may return.
    students: Vec<Entry>,
    /// The key of everyone who has had a row, by their simplified names. It tells a student who has left from a misspelled one.
    #[serde(default)]
    known_names: BTreeMap<String, StudentKey>,
    /// The index in `students` of each row's key. [`match_with`](Self::match_with) fills it.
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

impl ManualPoints {
    /// Matches saved points with the rows of the class, because a new upload or a new roster can change a student's
    /// name or ID. Fails if the points of one student fit several rows, or those of two students the same row.
    pub fn match_with(&mut self, class: &Class<'_>) -> Result<()> {
        let by_key: BTreeMap<StudentKey, usize> =
            class.rows.iter().map(SubmissionScore::key).zip(0..).collect();
        self.positions.clear();
        for entry in std::mem::take(&mut self.students) {
            for name in [&entry.student, &entry.key.1] {
                self.known_names.entry(simplified(name)).or_insert(entry.key.clone());
            }

            // A group had one row before the roster showed its members.
            let is_group = class.is_group(&entry.student);
            let rows = match by_key.get(&entry.key) {
                Some(position) if !is_group => BTreeSet::from([*position]),
                _ => class.all_named(slice::from_ref(&entry.student)),
            };
            if rows.is_empty() {
                self.students.push(entry);
                continue;
            }

            for row in rows.iter().map(|position| &class.rows[*position]) {
                let is_unique = (rows.len() == 1 || is_group)
                    && self.entry_of(row).is_none_or(|other| other.score.is_empty());
                if !is_unique {
                    ensure!(
                        entry.score.is_empty(),
                        "the saved manual points of {} no longer match one student",
                        entry.student
                    );
                    continue;
                }
                let mut score = entry.score.clone();
                if self.format == 0 && !row.is_absent() {
                    for item in score.items.iter_mut().filter(|item| item.possible.is_some()) {
                        item.points.get_or_insert(Points::ZERO);
                    }
                }
                self.push(row, score);
            }
        }
        self.known_names.extend(class.names());
        self.format = FORMAT;
        Ok(())
    }

    /// Returns the points of `sheets`, which replace these. Fails if a sheet is wrong, if two cells conflict, or if the
    /// sheets together lack one of these numbers, or a column for these comments.
    pub fn replaced_by(&self, sheets: &[PathBuf], class: &Class<'_>) -> Result<Self> {
        let keys = BTreeSet::from_iter(class.rows.iter().map(SubmissionScore::key));
        let former = self.known_names.iter().filter(|(name, key)| !name.is_empty() && !keys.contains(key));
        let merge = Merge::of(sheets, class, &former.map(|(name, _)| name.clone()).collect())?;

        let mut new = ManualPoints {
            format: FORMAT,
            items: merge.items.clone(),
            known_names: self.known_names.clone(),
            ..ManualPoints::default()
        };
        for row in class.rows {
            let score = merge.score_of(row);
            if !score.is_empty() {
                new.push(row, score);
            }
        }
        new.students.extend(self.unmatched().cloned());

        let lacking = self.lacking_in(&merge, class);
        ensure!(
            lacking.is_empty(),
            "the sheets replace the saved manual points, but lack these, so nothing was changed:\n{lacking}\
             next: pass all sheets in one command, each with its own --manual. To take back points or a penalty, write 0 in the cell. \
             To drop or rename a column other than `late` and `bonus`, keep one whose heading is `{PRIVATE}` and the old heading, as in `{PRIVATE} design/20`"
        );
        Ok(new)
    }

    /// Returns a line for each column in which students have a value here that `merge` neither replaces nor drops.
    fn lacking_in(&self, merge: &Merge, class: &Class<'_>) -> String {
        let mut comment_columns = self.other_comments.iter().map(String::as_str).chain(COMMENT_COLUMNS);
        let replaces_comments =
            merge.has_comment_column() || comment_columns.any(|column| merge.has_private(column));

        let mut lacking = Vec::new();
        for row in class.rows {
            let Some(saved) = self.entry_of(row) else { continue };
            let new = merge.score_of(row);
            for item in saved.score.items.iter().filter(|item| item.points.is_some()) {
                let is_replaced = match new.items.iter().find(|new| new.is_named(&item.name)) {
                    Some(new) => new.points.is_some(),
                    // A note such as `private late` does not say that the penalties are withdrawn.
                    None if item.is_named(parse::LATE) || item.is_named(parse::BONUS) => {
                        item.points == Some(Points::ZERO)
                    }
                    None => merge.has_private(&item.heading()),
                };
                let is_implied = row.is_absent() && item.points == Some(Points::ZERO);
                if !is_replaced && !is_implied {
                    lacking.push((item.heading(), row.student.as_str()));
                }
            }
            if !saved.score.comment.is_empty() && !replaces_comments {
                lacking.push((COMMENT_COLUMNS[0].to_owned(), row.student.as_str()));
            }
        }

        let mut lines = String::new();
        for (column, students) in show::grouped(lacking.into_iter()) {
            lines.push_str(&format!("  the column `{column}` of {}\n", students.join(", ")));
        }
        lines
    }

    /// Returns the manual points of the student in `row`, or `None` if the class has no manual points.
    pub fn score_of(&self, row: &SubmissionScore) -> Option<ManualScore> {
        if self.items.is_empty() && self.students.is_empty() {
            return None;
        }
        let mut score = ManualScore { items: self.items.clone(), comment: String::new() };
        if let Some(entry) = self.entry_of(row) {
            score.comment.clone_from(&entry.score.comment);
            for item in &mut score.items {
                item.points = entry.score.points_in(&item.name);
            }
        }
        Some(score)
    }

    /// Returns the comment on the student in `row`, which may be empty.
    pub fn comment_on(&self, row: &SubmissionScore) -> &str {
        self.entry_of(row).map_or("", |entry| &entry.score.comment)
    }

    /// Returns the students who have points or a comment, but no row any more.
    pub fn former_students(&self) -> Vec<&str> {
        self.unmatched().map(|entry| entry.student.as_str()).collect()
    }

    fn push(&mut self, row: &SubmissionScore, score: ManualScore) {
        self.positions.insert(row.key(), self.students.len());
        self.students.push(Entry { student: row.student.clone(), key: row.key(), score });
    }

    fn unmatched(&self) -> impl Iterator<Item = &Entry> {
        self.students
            .iter()
            .filter(|entry| !self.positions.contains_key(&entry.key) && !entry.score.is_empty())
    }

    fn entry_of(&self, row: &SubmissionScore) -> Option<&Entry> {
        Some(&self.students[*self.positions.get(&row.key())?])
    }
}
