//! Keeps the scores of a class across runs of `grade`, and joins them with the roster into one row per student.

mod admission;
pub mod feedback;
mod held_back;
pub mod history;
mod importable;
mod recovered;
pub mod replaced;
mod saved;
mod stored;
pub mod titles;
pub mod warnings;

use super::download::upload::Upload;
use super::platform::account::{Account, Platform, StudentKey};
use super::platform::points::Points;
use super::platform::roster::{Member, Roster, Worksheet, is_named_after, simplified};
use super::results;
use super::scores::manual::ManualPoints;
use super::scores::not_graded::NotGraded;
use super::scores::score::{FIRST_FORMAT_WITH_SOLVED_IMPORTS, HELD_BACK, SubmissionScore};
use super::scores::standard::Standard;
use crate::workspace::selection::Selection;
use anyhow::{Context, Result};
use course_run::workspace::files;
use history::History;
pub use saved::read_roster;
use serde_json::Value;
use simnet::text::warn;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
pub use stored::stored_selection;

/// Why a submission has no score while it waits to be graded. It remains visible if the run is interrupted.
const WAITING: &str = "the run ended before this submission was graded";

/// Why a submission that only the download's index has is not graded.
const MISSING: &str = "the download's index lists this submission, but its directory is missing";

/// The start of the reason why a result of another standard has no score.
const OUTDATED: &str = "outdated";

/// What a result without a standard was graded with.
const EARLIER_RELEASE: &str = "an earlier release of the course";

/// What a result was graded with if it may have lost points to an imported lab.
const UNSOLVED_IMPORTS: &str = "a release that could use the unsolved code of an earlier lab";

/// The remark for a student on the roster who has no submission.
const NOT_SUBMITTED: &str = "nothing was submitted";

/// The remark for a submission that matches no student on the roster.
const NOT_ON_ROSTER: &str = "not on the roster";

/// The start of the remark that names the upload of a student's group.
const SUBMITTED_AS: &str = "submitted as ";

/// The start of the remark about a submission that a later one has replaced.
const IGNORED_SUBMISSION: &str = "ignored another submission";

/// The advice for a Canvas upload whose name is not its student's.
const GROUP_HINT: &str = "if a group submitted it, use Canvas's group export as the roster";

/// The scores of one lab in one results directory.
pub struct Gradebook<'a> {
    out: &'a Path,
    /// The parts that are graded.
    pub selection: &'a Selection,
    /// The students of the class, if the instructor has listed them.
    pub roster: Option<Roster>,
    /// The title of the assignment in Canvas, if the instructor has given one.
    pub assignment: Option<String>,
    /// The directory that had the results of this selection when the run began.
    pub saved_dir: PathBuf,
    /// Whether the files for import replace the grades that the instructor has entered on the platform.
    pub overwrite: bool,
    /// The standard that a result must have in order to count.
    pub standard: Standard,
    /// Whether the lab depends on other labs.
    pub imports_labs: bool,
    /// Whether the roster's grades were given in this run, and so are assumed to be the platform's current ones.
    has_new_grades: bool,
    /// Whether no earlier run was given this download of the grades, so that it shows the effect of every import.
    is_new_download: bool,
    /// The scores that earlier runs exported.
    history: History,
    /// The total of each row after the last run, by its name.
    earlier_totals: BTreeMap<String, Points>,
    manual: ManualPoints,
    /// The score of each upload, including those of earlier runs.
    scores: BTreeMap<StudentKey, SubmissionScore>,
    /// The uploads of this run, one per student.
    pub uploads: Vec<Upload>,
}

/// What decides whether a score is outdated, apart from the score itself and the standard.
#[derive(Clone, Copy)]
struct ClassFacts {
    /// Whether any score records its standard.
    has_standard: bool,
    /// Whether a submission has exceeded the current limits. One that passed under other limits might exceed them too.
    has_exceeded_limit: bool,
}

impl<'a> Gradebook<'a> {
    /// Reads the earlier results in `out`, without changing any, and [admits](Self::admit) the `uploads`.
    /// Fails if the roster does not fit the uploads or the assignment.
    pub fn open(
        out: &'a Path,
        selection: &'a Selection,
        mut uploads: Vec<Upload>,
        roster: Option<Roster>,
        assignment: Option<String>,
    ) -> Result<Self> {
        let saved_dir = replaced::locate(out, &selection.argument());
        // An earlier release did not set aside the table either, and its directory may have been moved to `out`.
        if saved_dir != out || !out.join("table.txt").exists() {
            recovered::rebuild_students(out, &saved_dir, selection)?;
        }
        let earlier: Value = files::read_json(&saved_dir.join("results.json")).unwrap_or_default();
        let saved_assignment = earlier["assignment"].as_str();
        let has_results = stored_selection(&saved_dir).is_some();
        stored::restore_accounts(&saved_dir, &mut uploads);

        let is_new_roster = roster.is_some();
        let has_new_grades = roster
            .as_ref()
            .is_some_and(|roster| roster.worksheet.is_some() || !roster.assignments.is_empty());
        let scores = stored::scores(&saved_dir, selection, &earlier);
        let mut roster = saved::read_roster(&saved_dir, roster)?;
        if let Some(roster) = &mut roster {
            let keys = scores.keys().cloned().chain(uploads.iter().map(Upload::key));
            let without_id = keys.filter(|(platform, _)| platform.is_none()).map(|(_, name)| name).collect();
            let mut accounts: Vec<&Account> = scores.values().flat_map(|score| &score.account).collect();
            accounts.extend(uploads.iter().flat_map(|upload| &upload.account));
            roster.find_groups(&accounts, &without_id)?;
            roster.find_common_prefix(&without_id);
        }
        let has_new_column = is_new_roster || assignment.is_some();

        let mut book = Gradebook {
            out,
            selection,
            roster,
            assignment: assignment.or(saved_assignment.map(str::to_owned)),
            overwrite: false,
            standard: Standard::default(),
            imports_labs: false,
            has_new_grades,
            is_new_download: false,
            history: if has_results { History::read(&saved_dir) } else { History::default() },
            saved_dir,
            earlier_totals: stored::totals(&earlier),
            manual: ManualPoints::default(),
            scores,
            uploads,
        };

        book.check_maximum(has_new_column)?;
        book.check_title(saved_assignment)?;
        book.admit(is_new_roster)?;
        book.forget_replaced_scores()?;
        Ok(book)
    }

    /// Adds the manual points in `file`, or else those that an earlier run saved. Fails if some of them belong to no
    /// student, or if `file` omits saved ones. It writes nothing.
    pub fn load_manual_points(&mut self, file: Option<&Path>) -> Result<()> {
        let path = self.saved_dir.join(saved::MANUAL_POINTS);
        let mut saved = Some(ManualPoints::default());
        if path.exists() {
            saved = files::read_json(&path);
        }
        let class = self.rows();

        let Some(file) = file else {
            self.manual = saved.with_context(|| {
                format!("{} is damaged; next: pass the file to --manual again", path.display())
            })?;
            return self.manual.rematch(&class, self.roster.as_ref());
        };
        self.manual = ManualPoints::read(file, &class, self.roster.as_ref())?;
        let mut saved = saved.unwrap_or_default();
        let former_students = saved.remove_unmatched(&class, self.roster.as_ref());
        self.manual
            .ensure_covers(&saved)
            .with_context(|| format!("cannot use {} as manual points", file.display()))?;

        let former_students: Vec<&str> = former_students.iter().map(String::as_str).collect();
        let mut changes = Vec::from_iter(warnings::naming(
            &former_students,
            "dropped the manual points of students who have no row any more",
        ));
        for (column, students) in saved.cleared_by(&self.manual) {
            changes.extend(warnings::naming(
                &students,
                &format!("empty cells have cleared the column `{column}`"),
            ));
        }
        for change in changes {
            warn(format_args!("warning: {change}"));
        }
        Ok(())
    }

    /// Sets aside the results of another selection, moves those of each student whose name has changed, records which
    /// students wait for their first score, and saves the roster and the manual points.
    pub fn prepare_results(&self) -> Result<()> {
        if self.saved_dir != self.out {
            if let Some(other) = stored_selection(self.out) {
                warn(format_args!(
                    "warning: moving the results of lab {other} to {}; they return when you grade lab {other} again",
                    replaced::dir(self.out, &other).display()
                ));
            }
            replaced::switch_to(self.out, &self.selection.argument())?;
        }

        // The last run may have been killed while it wrote a file.
        files::remove_unfinished_writes(self.out);
        for dir in files::entries(&self.out.join(results::STUDENTS)) {
            files::remove_unfinished_writes(&dir);
        }

        for upload in &self.uploads {
            let Some(earlier) = self.scores.get(&upload.key()) else { continue };
            let from = results::student_dir(self.out, &earlier.student);
            let to = results::student_dir(self.out, &upload.student);
            if from.is_dir() && !to.exists() {
                replaced::rename(&from, &to)?;
            }
            if earlier.not_graded.is_some() {
                let record = NotGraded::new(upload, self.selection, WAITING.to_owned());
                results::not_graded(&to, &record)?;
            }
        }

        saved::write_roster(self.out, self.roster.as_ref())?;
        results::json_or_remove(&self.out.join(saved::MANUAL_POINTS), &self.manual, self.manual.is_empty())
    }

    /// Records that `upload` has no score until it is graded. The files of the student's earlier result stay.
    pub fn mark_waiting(&mut self, upload: &Upload) -> Result<()> {
        self.mark(upload, WAITING)
    }

    /// Records that the files of `upload` are missing, unless it has a result, so that its student does not count as absent.
    pub fn mark_missing(&mut self, upload: &Upload) -> Result<()> {
        if self.scores.contains_key(&upload.key()) { Ok(()) } else { self.mark(upload, MISSING) }
    }

    fn mark(&mut self, upload: &Upload, reason: &str) -> Result<()> {
        let record = NotGraded::new(upload, self.selection, reason.to_owned());
        results::not_graded(&results::student_dir(self.out, &upload.student), &record)?;
        self.insert(record.into_row(self.selection));
        Ok(())
    }

    /// Adds a score, which replaces the student's earlier one.
    pub fn insert(&mut self, score: SubmissionScore) {
        self.scores.insert(score.key(), score);
    }

    /// Whether any upload of the class has come from Canvas or Moodle.
    pub fn has_platform_uploads(&self) -> bool {
        self.scores.keys().any(is_from_platform)
            || self.uploads.iter().any(|upload| is_from_platform(&upload.key()))
    }

    /// Returns the number of this run's uploads that have a score.
    pub fn graded_uploads(&self) -> usize {
        let scores = self.uploads.iter().filter_map(|upload| self.scores.get(&upload.key()));
        scores.filter(|score| score.not_graded.is_none()).count()
    }

    /// Returns the score of each upload by its name, without the roster's remarks for the instructor.
    pub fn scores_by_upload(&self) -> BTreeMap<&str, &SubmissionScore> {
        // Of two scores with the same name, the first counts.
        self.scores.values().rev().map(|score| (score.student.as_str(), score)).collect()
    }

    /// Returns the name of the upload that has earned the score in `row`. For a member of a group, it is the group's.
    pub fn upload_name<'r>(&'r self, row: &'r SubmissionScore) -> &'r str {
        match row.upload.as_ref().and_then(|key| self.scores.get(key)) {
            Some(score) => &score.student,
            None => &row.student,
        }
    }

    /// Returns the stored scores that are not outdated.
    pub fn current_scores(&self) -> impl Iterator<Item = &SubmissionScore> {
        let class = self.class_facts();
        self.scores
            .values()
            .filter(move |score| score.not_graded.is_none() && self.other_standard(score, class).is_none())
    }

    /// For a run that grades nothing, adopts the flags of the last run. It also adopts that run's version of the
    /// dependencies, unless a result has the current one.
    pub fn keep_last_standard(&mut self) {
        let Some(mut last) = stored::stored_standard(&self.saved_dir) else { return };
        let mut standards = self.scores.values().filter_map(|score| score.standard.as_ref());
        if standards.any(|standard| standard.dependencies == self.standard.dependencies) {
            last.dependencies.clone_from(&self.standard.dependencies);
        }
        last.lab.clone_from(&self.standard.lab);
        self.standard = last;
    }

    /// Returns the names of the uploads whose stored results are outdated, unless all results are.
    pub fn outdated_uploads(&self) -> Vec<&str> {
        if self.current_scores().next().is_none() {
            return Vec::new();
        }
        let class = self.class_facts();
        let outdated = self.scores.values().filter(|score| self.other_standard(score, class).is_some());
        outdated.map(|score| &*score.student).collect()
    }

    /// Returns the properties of the Moodle worksheet that is the roster, or else those of an English one.
    pub fn worksheet(&self) -> Worksheet {
        self.roster.as_ref().and_then(|roster| roster.worksheet.clone()).unwrap_or_default()
    }

    /// Returns the header of the assignment's column in Canvas, and its maximum score if the roster has it.
    pub fn canvas_column(&self) -> Result<(String, Option<Points>)> {
        let title = self.assignment.clone().unwrap_or_else(|| self.selection.title());
        let Some(roster) = &self.roster else { return Ok((title, None)) };
        match roster.assignment(&title) {
            Ok(Some(column)) => Ok(column.clone()),
            Err(error) if self.assignment.is_some() => Err(error),
            // Canvas asks which assignment an unknown column belongs to.
            _ => Ok((title, None)),
        }
    }

    /// Returns one row per student, sorted by name.
    pub fn rows(&self) -> Vec<SubmissionScore> {
        let mut rows = match &self.roster {
            Some(roster) => self.joined_with(roster),
            None => self.scores.values().cloned().collect(),
        };
        let class = self.class_facts();
        for row in &mut rows {
            if let Some(difference) = self.other_standard(row, class) {
                row.not_graded = Some(format!("{OUTDATED}, because it was graded with {difference}"));
                row.possible = self.selection.lab.points();
            } else if let Some(reasons) = row.open_doubts() {
                row.not_graded = Some(format!("{HELD_BACK}: {reasons}"));
            }
            row.manual = self.manual.score_of(row);
        }
        rows.sort_by_cached_key(|row| row.student.to_lowercase());
        rows
    }

    /// Completes the phrase "graded with …" if the score in `row` is outdated.
    fn other_standard(&self, row: &SubmissionScore, class: ClassFacts) -> Option<&'static str> {
        if row.tests.is_empty() || row.not_graded.is_some() {
            return None;
        }
        if self.imports_labs && row.format < FIRST_FORMAT_WITH_SOLVED_IMPORTS && row.points < row.possible {
            return Some(UNSOLVED_IMPORTS);
        }
        match &row.standard {
            Some(standard) => {
                standard.difference(&self.standard, row.has_exceeded_limit() || class.has_exceeded_limit)
            }
            None if class.has_standard => Some(EARLIER_RELEASE),
            None => None,
        }
    }

    fn class_facts(&self) -> ClassFacts {
        let mut current =
            self.scores.values().filter(|score| score.standard.as_ref() == Some(&self.standard));
        ClassFacts {
            has_standard: self.scores.values().any(|score| score.standard.is_some()),
            has_exceeded_limit: current.any(SubmissionScore::has_exceeded_limit),
        }
    }

    fn joined_with(&self, roster: &Roster) -> Vec<SubmissionScore> {
        let mut rows = Vec::new();
        let mut by_member: BTreeMap<usize, Vec<SubmissionScore>> = BTreeMap::new();
        for score in self.scores.values() {
            let owners = roster.owners(&score.student, score.account.as_ref());
            if owners.is_empty() {
                let mut row = score.clone();
                row.notes.insert(0, NOT_ON_ROSTER.to_owned());
                rows.push(row);
            }
            for member in owners {
                by_member.entry(member.position).or_default().push(row_of(member, score, roster));
            }
        }

        for member in &roster.members {
            let mut scores = by_member.remove(&member.position).unwrap_or_default();
            // A doubtful upload may be the one that counts, so it holds the row back unless another has full points.
            let has_full_points =
                scores.iter().any(|score| score.points == score.possible && score.open_doubts().is_none());
            scores.sort_by_key(|score| {
                let is_held_back = score.open_doubts().is_some();
                (
                    is_held_back != has_full_points,
                    score.datetime.clone(),
                    !score.upload.as_ref().is_some_and(is_from_platform),
                    score.not_graded.is_some(),
                    score.points,
                )
            });
            let Some(mut row) = scores.pop() else {
                rows.push(self.absent_row(member));
                continue;
            };

            if let Some(other) = scores.iter().find(|other| may_be_later(other, &row)) {
                row.not_graded = Some(format!(
                    "{0} did not come from the platform, and may be the later upload; grade it alone if it is, and otherwise delete students/{0}/",
                    other.student
                ));
            }

            let mut notes = Vec::new();
            for other in scores {
                // An instructor's list may have one entry for two students of the same name.
                if are_different(other.account.as_ref(), row.account.as_ref()) {
                    rows.push(other);
                } else {
                    notes.push(ignored_note(&other));
                }
            }
            notes.append(&mut row.notes);
            row.notes = notes;
            rows.push(row);
        }
        rows
    }

    /// Returns the row of a student who submitted nothing.
    fn absent_row(&self, member: &Member) -> SubmissionScore {
        SubmissionScore {
            student: member.account.label(),
            account: Some(member.account.clone()),
            lab: self.selection.lab.folder.name.clone(),
            possible: self.selection.lab.points(),
            notes: vec![NOT_SUBMITTED.to_owned()],
            ..SubmissionScore::default()
        }
    }

    /// Returns the account under which the score in `row` can be imported into `platform`, if there is one.
    pub fn importable<'r>(&self, row: &'r SubmissionScore, platform: Platform) -> Option<&'r Account> {
        let account = row.account.as_ref()?;
        if account.platform != platform || account.id.parse::<u64>().is_err() {
            return None;
        }
        // The ID of an unknown group must not be mistaken for that of a participant.
        if platform == Platform::Moodle
            && let Some(roster) = &self.roster
            && (roster.has_groups() || roster.member(account).is_some())
            && roster.owners(&row.student, Some(account)).is_empty()
        {
            return None;
        }
        Some(account)
    }
}

/// Whether `other` came by email and may be later than the upload of `row`, which came from a platform and was graded
/// after it. The time of grading shows nothing after a regrade or a merge.
fn may_be_later(other: &SubmissionScore, row: &SubmissionScore) -> bool {
    let is_same_code = match (&other.origin, &row.origin) {
        (Some(one), Some(another)) => one.has_same_contents(another),
        _ => false,
    };
    matches!(other.upload, Some((None, _)))
        && row.upload.as_ref().is_some_and(is_from_platform)
        && row.not_graded.is_none()
        && row.open_doubts().is_none()
        && other.open_doubts().is_none()
        && !is_same_code
}

/// Whether `key` is that of an upload from Canvas or Moodle.
fn is_from_platform(key: &StudentKey) -> bool {
    matches!(key.0, Some(Platform::Canvas | Platform::Moodle))
}

/// Returns the remark about a submission that a later one of the same student has replaced.
fn ignored_note(other: &SubmissionScore) -> String {
    if other.not_graded.is_some() {
        return format!("{IGNORED_SUBMISSION}, {}, which was not graded", other.student);
    }
    format!("{IGNORED_SUBMISSION}, {} with {} points", other.student, other.points)
}

/// Whether a platform knows these accounts as two students.
fn are_different(one: Option<&Account>, other: Option<&Account>) -> bool {
    match (one, other) {
        (Some(one), Some(other)) => one.platform == other.platform && one.id != other.id,
        _ => false,
    }
}

/// Returns the row of `member`, who has submitted the upload that earned `score`, alone or in a group.
fn row_of(member: &Member, score: &SubmissionScore, roster: &Roster) -> SubmissionScore {
    let mut row = SubmissionScore { upload: Some(score.key()), ..score.clone() };
    let name = match &score.account {
        Some(account) => simplified(&account.name),
        None => simplified(&score.student),
    };
    let submitters = score.account.as_ref().map(|account| &account.submitters[..]).unwrap_or_default();
    for submitter in submitters {
        if submitters.len() > 1 && roster.find_submitter(submitter).is_none() {
            row.notes.insert(0, format!("{} is {NOT_ON_ROSTER}", submitter.name));
        }
    }

    let group = simplified(&member.group);
    let is_named_after_group = group == name || group == simplified(&roster.without_prefix(&score.student));
    let is_group = submitters.len() > 1 || (!group.is_empty() && is_named_after_group);
    if is_group {
        row.student = member.account.label();
        row.notes.insert(0, format!("{SUBMITTED_AS}{}", score.student));
    } else if score.account.as_ref().is_some_and(|account| account.platform == Platform::Canvas)
        && member.account.platform == Platform::Canvas
        && !is_named_after(&name, &member.account.name)
    {
        row.notes.insert(0, format!("the upload is not named after {}; {GROUP_HINT}", member.account.name));
    }
    // An instructor's own list does not replace the ID that a platform needs for the import.
    let has_platform_id = score.account.as_ref().is_some_and(|account| account.platform != Platform::Other);
    if is_group || !has_platform_id || member.account.platform != Platform::Other {
        let late = score.account.as_ref().is_some_and(|account| account.late);
        row.account = Some(Account { late, ..member.account.clone() });
    }
    row
}

#[cfg(test)]
mod tests;
