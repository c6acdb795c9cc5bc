//! Finds the students that a row of manual points, or `--accept`, names.

use crate::spreadsheet;
use crate::teach::grade::platform::account::{StudentKey, normalized};
use crate::teach::grade::platform::roster::{Roster, simplified};
use crate::teach::grade::scores::score::SubmissionScore;
use anyhow::{Result, bail, ensure};
use std::collections::{BTreeMap, BTreeSet};

/// The positions of the rows to which each text refers.
type Positions = BTreeMap<String, BTreeSet<usize>>;

/// The rows of a class, by everything that can identify them.
pub struct Class<'a> {
    /// One row per student.
    pub rows: &'a [SubmissionScore],
    roster: Option<&'a Roster>,
    by_student: Positions,
    /// The members of each group, by the name of its upload.
    by_upload: Positions,
    by_id: Positions,
    /// The keys are the simplified names, logins and groups, in the results or on the roster.
    by_name: Positions,
}

impl<'a> Class<'a> {
    /// Indexes the `rows`, which were joined with this `roster`.
    pub fn new(rows: &'a [SubmissionScore], roster: Option<&'a Roster>) -> Self {
        let [mut by_student, mut by_upload, mut by_id, mut by_name]: [Positions; 4] = Default::default();
        for (position, row) in rows.iter().enumerate() {
            by_student.entry(normalized(&row.student)).or_default().insert(position);
            if row.upload_name() != row.student {
                by_upload.entry(normalized(row.upload_name())).or_default().insert(position);
            }

            let mut names = vec![simplified(&row.student)];
            if let Some(account) = &row.account {
                by_id.entry(normalized(&account.id)).or_default().insert(position);
                names.push(simplified(&account.name));
            }
            if let Some(roster) = roster {
                for member in roster.owners(&row.student, row.account.as_ref()) {
                    names.extend(member.known_names());
                }
            }
            for name in names {
                by_name.entry(name).or_default().insert(position);
            }
        }
        Class { rows, roster, by_student, by_upload, by_id, by_name }
    }

    /// Returns each simplified name, login, ID and group, with the key of a row that has it.
    pub fn names(&self) -> BTreeMap<String, StudentKey> {
        let mut names = BTreeMap::new();
        for (name, positions) in self.by_name.iter().chain(&self.by_id).chain(&self.by_upload) {
            names.extend(positions.first().map(|position| (simplified(name), self.rows[*position].key())));
        }
        names
    }

    /// Whether `name` is that of a group or of its upload.
    pub fn is_group(&self, name: &str) -> bool {
        self.by_upload.contains_key(&normalized(name))
            || self.roster.is_some_and(|roster| roster.is_group(name))
    }

    /// Returns the student, or all members of the group, that the cells `names` of one row identify.
    pub fn find(&self, names: &[String]) -> Result<Vec<&'a SubmissionScore>> {
        let quoted = names.join("`, `");
        let mut found: Option<Vec<&SubmissionScore>> = None;
        for name in names {
            let matching: Vec<&SubmissionScore> =
                self.named(name).into_iter().map(|row| &self.rows[row]).collect();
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

        if found.len() > 1 && !names.iter().any(|name| self.is_group(name)) {
            let students: Vec<&str> = found.iter().map(|row| &*row.student).collect();
            bail!("`{quoted}` matches several students; next: use one of {}", students.join(", "));
        }
        Ok(found)
    }

    /// Returns the positions of the rows that any of `names` may refer to.
    pub fn all_named(&self, names: &[String]) -> BTreeSet<usize> {
        names.iter().flat_map(|name| self.named(name)).collect()
    }

    /// Returns the rows that `name` may refer to. The name of a row or an upload is preferred over an ID, and that over the names,
    /// logins and groups of the students.
    fn named(&self, name: &str) -> BTreeSet<usize> {
        let name = &normalized(name);
        if let Some(exact) = self.by_student.get(name).or(self.by_upload.get(name)) {
            return exact.clone();
        }
        let simple = simplified(name);
        if simple.is_empty() {
            return BTreeSet::new();
        }

        let mut with_id = self.by_id.get(name).cloned().unwrap_or_default();
        // A spreadsheet may have reformatted the ID.
        if let Some(id) = spreadsheet::whole_number(name) {
            with_id.extend(self.by_id.get(&id.to_string()).into_iter().flatten());
        }
        if with_id.is_empty() { self.by_name.get(&simple).cloned().unwrap_or_default() } else { with_id }
    }
}
