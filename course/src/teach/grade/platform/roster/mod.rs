//! The **roster**: the list of all students of a class, and how submissions are matched to it.

mod encoding;
mod group_column;
mod hosted;
mod index;
pub mod parse;

use super::account::{Account, Platform, normalized};
use super::points::Points;
use anyhow::{Context, Result, bail};
pub use encoding::read_text;
use index::Index;
use std::collections::BTreeMap;
use std::path::Path;

/// The students of a class, and what their platform needs in order to import scores.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Roster {
    /// The students, each once, in the order of the file.
    pub members: Vec<Member>,
    /// The header and the maximum score of each assignment in a Canvas grade export.
    pub assignments: Vec<(String, Option<Points>)>,
    /// The column names and the maximum grade, if the roster is a Moodle grading worksheet.
    pub worksheet: Option<Worksheet>,
    /// The contents of the file.
    pub text: String,
    /// When the file was last modified, which distinguishes two downloads with the same contents.
    #[allow(clippy::disallowed_types, reason = "this is the time of a file, and no clock is read")]
    pub modified: Option<std::time::SystemTime>,
    /// The contents of the earlier export from which the groups or the grades were taken.
    pub supplement: Option<String>,
    /// The text with which the names of the class's uploads start, such as `cs-paxos-`. It may be empty.
    prefix: String,
    /// The headings of a translated Moodle worksheet under which the groups may be.
    possible_group_columns: Vec<String>,
    index: Index,
}

/// One student on a roster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The student's index in [`Roster::members`].
    pub position: usize,
    /// The student's platform, ID and name.
    pub account: Account,
    /// The ID as the roster spells it, such as `Participant 2002`.
    pub identifier: String,
    /// The email address, or an empty string.
    pub email: String,
    /// The name of the student's group, or an empty string.
    pub group: String,
    /// The names, logins and IDs by which an upload may be named.
    aliases: Vec<String>,
    /// The student's row, keyed by the lowercase heading of each column.
    cells: BTreeMap<String, String>,
}

impl Member {
    /// Returns the student's cell in the column with this heading, or `None` if the roster has no such column.
    pub fn cell(&self, heading: &str) -> Option<&str> {
        self.cells.get(&heading.to_lowercase()).map(String::as_str)
    }

    /// Whether a cell of the student's row equals `text`, apart from its case.
    fn has_cell(&self, text: &str) -> bool {
        self.cells.values().any(|cell| normalized(cell).eq_ignore_ascii_case(&normalized(text)))
    }

    /// Whether a platform may give this `name` to the student's own upload.
    pub fn may_be_called(&self, name: &str) -> bool {
        self.account.name.is_empty()
            || self.aliases.contains(&simplified(name))
            || is_named_after(name, &self.account.name)
            || self.is_anonymous_name(name)
    }

    /// Whether `name` is the word that replaces the student's name in Moodle's anonymous grading.
    fn is_anonymous_name(&self, name: &str) -> bool {
        let word = self.identifier.trim_end_matches(|character: char| character.is_ascii_digit());
        self.account.platform == Platform::Moodle && simplified(word) == simplified(name)
    }

    /// Returns the [`simplified`] names that refer to this student or to the student's group.
    pub fn known_names(&self) -> Vec<String> {
        let mut names = self.aliases.clone();
        names.extend([
            simplified(&self.account.label()),
            simplified(&self.identifier),
            simplified(&self.group),
        ]);
        names
    }
}

/// The properties of a Moodle grading worksheet. Moodle expects the column names in the user's language.
#[derive(Clone, Debug, PartialEq)]
pub struct Worksheet {
    /// The name of the column `Identifier`.
    pub identifier: String,
    /// The name of the column `Grade`.
    pub grade: String,
    /// The name of the column `Last modified (grade)`.
    pub modified: String,
    /// The assignment's maximum grade.
    pub max_grade: Option<Points>,
    /// The name of the column `Last modified (submission)`.
    pub submitted: String,
    /// Whether the assignment is graded with a scale of labels instead of points.
    pub uses_scale: bool,
}

impl Default for Worksheet {
    fn default() -> Self {
        Worksheet {
            identifier: "Identifier".to_owned(),
            grade: "Grade".to_owned(),
            modified: "Last modified (grade)".to_owned(),
            max_grade: None,
            submitted: "Last modified (submission)".to_owned(),
            uses_scale: false,
        }
    }
}

/// Reduces a name to its lowercase letters and digits, as Canvas does in file names.
pub fn simplified(name: &str) -> String {
    normalized(name)
        .chars()
        .filter(|character| character.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

/// Whether the name of an upload contains a word of a student's name. Initials do not count.
pub fn is_named_after(upload: &str, student: &str) -> bool {
    let upload = simplified(upload);
    let is_initial = |word: &String| word.len() < 2;
    upload == simplified(student)
        || student.split([' ', ',']).map(simplified).any(|word| !is_initial(&word) && upload.contains(&word))
}

impl Roster {
    /// Reads a roster, whichever spreadsheet saved it.
    pub fn read(path: &Path) -> Result<Self> {
        Self::read_with(path, parse::roster)
    }

    /// Reads the copy of a roster in the results, which a release with fewer checks may have accepted.
    pub fn read_saved(path: &Path) -> Result<Self> {
        Self::read_with(path, parse::saved_roster)
    }

    fn read_with(path: &Path, parse: fn(&str) -> Result<Self>) -> Result<Self> {
        let text = read_text(path).context("the roster must be a CSV file")?;
        let mut roster =
            parse(&text).with_context(|| format!("cannot use {} as a roster", path.display()))?;
        roster.modified = path.metadata().and_then(|metadata| metadata.modified()).ok();
        Ok(roster)
    }

    /// Whether this is a Canvas export that has not been supplemented. Canvas's grade export has no groups, and its
    /// group export has no grades.
    pub fn needs_supplement(&self) -> bool {
        let is_complete = self.has_groups() && !self.assignments.is_empty();
        self.platform() == Platform::Canvas && self.supplement.is_none() && !is_complete
    }

    /// Adds the grades of an `earlier` Canvas export to a group export, or its groups to a grade export. Students are
    /// matched by their ID. It does nothing if `earlier` lacks the same information.
    pub fn supplement_with(&mut self, earlier: Roster) {
        let needs_grades = self.assignments.is_empty();
        let is_useful = if needs_grades { !earlier.assignments.is_empty() } else { earlier.has_groups() };
        if earlier.platform() != Platform::Canvas || !is_useful {
            return;
        }

        for old in earlier.members {
            let Some(&position) = self.index.with_id(&old.account.id).first() else { continue };
            let member = &mut self.members[position];
            if needs_grades {
                member.cells.extend(old.cells);
            } else {
                member.group = old.group;
            }
        }
        if needs_grades {
            self.assignments = earlier.assignments;
        }
        self.supplement = Some(earlier.text);
        self.index = Index::of(&self.members);
    }

    /// Returns the platform that exported the roster.
    pub fn platform(&self) -> Platform {
        self.members.first().map_or(Platform::Other, |member| member.account.platform)
    }

    /// Whether the roster assigns students to groups.
    pub fn has_groups(&self) -> bool {
        self.index.has_groups()
    }

    /// Whether a group has this name.
    pub fn is_group(&self, name: &str) -> bool {
        !self.index.in_group(&simplified(name)).is_empty()
    }

    /// Returns the student who has exactly this platform and ID.
    pub fn member(&self, account: &Account) -> Option<&Member> {
        let with_id = self.members_at(self.index.with_id(&account.id));
        with_id.into_iter().find(|member| member.account.platform == account.platform)
    }

    /// Returns the students who get the score of an upload: one student, all members of a group, or nobody.
    pub fn owners(&self, student: &str, account: Option<&Account>) -> Vec<&Member> {
        if let Some(account) = account
            && !account.submitters.is_empty()
        {
            let found: Vec<&Member> =
                account.submitters.iter().filter_map(|submitter| self.find_submitter(submitter)).collect();
            return if found.is_empty() { self.owners_by_name_or_id(student, None) } else { found };
        }

        let found = self.owners_by_name_or_id(student, account);
        if found.is_empty() && account.is_none() {
            return self.owners_by_name_or_id(&self.without_prefix(student), None);
        }
        found
    }

    fn owners_by_name_or_id(&self, student: &str, account: Option<&Account>) -> Vec<&Member> {
        let name = match account {
            Some(account) => simplified(&account.name),
            None => simplified(student),
        };

        // A group's ID in Moodle may equal the ID of an unrelated participant, so groups are matched first.
        let group = self.members_at(self.index.in_group(&name));
        if !group.is_empty() {
            return group;
        }

        if let Some(account) = account
            && account.platform == self.platform()
        {
            let mut found = self.members_at(self.index.with_id(&account.id));
            // In a group assignment, an ID counts only with the student's name, as older Moodle versions write it.
            if account.platform == Platform::Moodle && self.has_groups() {
                found.retain(|member| {
                    let own_name = simplified(&member.account.name);
                    !own_name.is_empty() && name.contains(&own_name)
                });
            } else if account.platform == Platform::Moodle {
                found.retain(|member| member.may_be_called(&account.name));
            }
            return found;
        }

        let mut found = Vec::new();
        if let Some(account) = account
            && account.platform == Platform::Canvas
        {
            found = self.members_at(self.index.with_id(&account.id));
        }
        if found.is_empty() {
            found = self.members_at(self.index.with_alias(&name));
        }
        // "Anna Lee" and "Lee Anna" have the same aliases, but only one of them has exactly this name.
        // The same holds for the logins `ann-a` and `anna`.
        if found.len() > 1 && account.is_none() {
            found.retain(|member| simplified(&member.account.name) == name || member.has_cell(student));
        }
        // Never guess between students of the same name.
        if found.len() == 1 { found } else { Vec::new() }
    }

    fn members_at(&self, positions: &[usize]) -> Vec<&Member> {
        positions.iter().map(|position| &self.members[*position]).collect()
    }

    /// Returns the header and the maximum score of the Canvas assignment with this title, or `None` if the roster
    /// lists no assignments. Fails unless exactly one assignment matches.
    pub fn assignment(&self, title: &str) -> Result<Option<&(String, Option<Points>)>> {
        if self.assignments.is_empty() {
            return Ok(None);
        }
        let found: Vec<_> = self.assignments.iter().filter(|(header, _)| has_title(header, title)).collect();
        if let [assignment] = found[..] {
            return Ok(Some(assignment));
        }

        let headers: Vec<&str> = self.assignments.iter().map(|(header, _)| header.as_str()).collect();
        bail!(
            "the roster has {} assignments named `{title}`; next: pass one of these to --assignment: {}",
            found.len(),
            headers.join(", ")
        )
    }
}

/// Whether an assignment's `header`, such as `Lab 7 (4711)`, equals `title` with or without the ID. An ID is a number.
pub fn has_title(header: &str, title: &str) -> bool {
    let header = normalized(header);
    let title = &normalized(title);
    if header.eq_ignore_ascii_case(title) {
        return true;
    }
    match header.strip_suffix(')').and_then(|rest| rest.rsplit_once(" (")) {
        Some((name, id)) => id.parse::<u64>().is_ok() && name.eq_ignore_ascii_case(title),
        None => false,
    }
}
