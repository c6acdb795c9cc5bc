//! The state of one assignment: the stored results, the roster and the manual points.
//!
//! The rows of the class follow from these alone. Nothing is written before [`Gradebook::prepare_results`], so a wrong
//! input changes nothing.

pub mod admission;
pub mod earlier_uploads;
pub mod feedback;
mod held_back;
pub mod history;
mod identity;
pub mod importable;
pub mod overrides;
mod recovered;
mod rows;
pub mod saved;
pub mod stored;
pub mod warnings;

use super::download::upload::Upload;
use super::platform::account::{Account, Platform, normalized};
use super::platform::points::Points;
use super::platform::roster::{Roster, Worksheet, has_title};
use super::results;
use super::scores::manual::ManualPoints;
use super::scores::manual::class::Class;
use super::scores::not_graded::NotGraded;
use super::scores::score::{FIRST_FORMAT_WITH_SOLVED_IMPORTS, SubmissionScore};
use super::scores::standard::Standard;
use crate::tree;
use crate::workspace::selection::Selection;
use admission::Entry;
use anyhow::{Result, anyhow, ensure};
use course_run::workspace::files;
use history::History;
use importable::Column;
use serde_json::Value;
use simnet::text::warn;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Why a submission has no score while it waits to be graded. It remains visible if the run is interrupted.
pub const WAITING: &str = "the run ended before this submission was graded";

/// Why a result does not count in a run without the submissions.
const NOT_THE_GRADED_ONE: &str =
    "the student's override was added, changed or deleted after the last grading";

/// The start of the reason why a result of another standard has no score.
const OUTDATED: &str = "outdated";

/// What a result without a standard was graded with.
const EARLIER_RELEASE: &str = "an earlier release of the course";

/// What a result was graded with if it may have lost points to an imported lab.
const UNSOLVED_IMPORTS: &str = "a release that could use the unsolved code of an earlier lab";

/// The remark for a submission that matches no student on the roster.
const NOT_ON_ROSTER: &str = "not on the roster";

/// The start of the remark that names the upload of a student's group.
const SUBMITTED_AS: &str = "submitted as ";

/// The start of the remark about a submission that another has replaced.
const IGNORED_SUBMISSION: &str = "ignored another submission";

/// The advice for a Canvas upload whose name is not its student's.
const GROUP_HINT: &str = "if a group submitted it, use Canvas's group export as the roster";

/// The scores of one assignment in one results directory.
pub struct Gradebook<'a> {
    out: &'a Path,
    /// The parts that are graded.
    pub selection: &'a Selection,
    /// The students of the class, if the instructor has listed them.
    pub roster: Option<Roster>,
    /// The title of the assignment in Canvas, if the instructor has given one.
    pub assignment: Option<String>,
    /// The assignment's grades on the roster, if that comes from Canvas or Moodle.
    column: Option<Column>,
    /// Whether the files for import replace the grades that the instructor has entered on the platform.
    pub overwrite: bool,
    /// The standard that a result must have in order to count.
    pub standard: Standard,
    /// Whether the lab depends on other labs.
    pub imports_labs: bool,
    /// Whether the roster was given in this run.
    is_new_roster: bool,
    /// Whether the roster's grades were given in this run, and so are assumed to be the platform's current ones.
    has_new_grades: bool,
    /// Whether no earlier run was given this download of the grades, so that it shows the effect of every import.
    is_new_download: bool,
    /// The scores that earlier runs exported.
    history: History,
    /// The total of each row after the last run, by its name.
    earlier_totals: BTreeMap<String, Points>,
    /// Whether a row had manual points after the last run.
    had_manual_points: bool,
    manual: ManualPoints,
    /// The score of each upload, by its normalized name.
    scores: BTreeMap<String, SubmissionScore>,
    /// The directory of each result that was stored when the run began, by its key in `scores`.
    dirs: BTreeMap<String, PathBuf>,
    /// The directories of the stored results that no longer count for any student.
    obsolete_dirs: Vec<PathBuf>,
    /// What this run grades, sorted by name.
    pub entries: Vec<Entry>,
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
    /// Reads the results in `out`, with the `roster` and the title of the `assignment` that this run gives. The `uploads`
    /// of its download, if any, help to find the roster's groups. Fails if the roster or the title does not fit.
    pub fn open(
        out: &'a Path,
        selection: &'a Selection,
        uploads: &[Upload],
        roster: Option<Roster>,
        assignment: Option<String>,
    ) -> Result<Self> {
        recovered::rebuild_students(out, selection)?;
        let earlier: Value = files::read_json(&out.join("results.json")).unwrap_or_default();
        let saved_title = earlier["assignment"].as_str();
        let has_new_column = roster.is_some() || assignment.is_some();

        let mut book = Gradebook {
            out,
            selection,
            is_new_roster: roster.is_some(),
            has_new_grades: roster
                .as_ref()
                .is_some_and(|roster| roster.worksheet.is_some() || !roster.assignments.is_empty()),
            roster: saved::read_roster(out, roster)?,
            assignment: assignment.or(saved_title.map(str::to_owned)),
            column: None,
            overwrite: false,
            standard: Standard::default(),
            imports_labs: false,
            is_new_download: false,
            history: History::read(out),
            earlier_totals: stored::totals(&earlier),
            had_manual_points: stored::has_manual_points(&earlier),
            manual: ManualPoints::default(),
            scores: BTreeMap::new(),
            dirs: BTreeMap::new(),
            obsolete_dirs: Vec::new(),
            entries: Vec::new(),
        };
        for (dir, score) in stored::scores(out, selection, &earlier) {
            book.dirs.insert(normalized(&score.student), dir);
            book.insert(score);
        }

        book.fit_roster_to(uploads)?;
        book.column = book.find_column(has_new_column)?;
        book.check_title(saved_title, !uploads.is_empty())?;
        book.forget_replaced_scores();
        Ok(book)
    }

    /// Takes from the names of the `uploads` and of the stored results what the roster itself does not show.
    fn fit_roster_to(&mut self, uploads: &[Upload]) -> Result<()> {
        let Some(roster) = &mut self.roster else { return Ok(()) };
        let mut all = uploads.to_vec();
        for score in self.scores.values() {
            // The instructor has chosen the name of an override that has replaced no upload.
            if !score.is_only_override() {
                all.push(Upload::named(&score.student, score.account.as_ref()));
            }
        }

        let accounts: Vec<&Account> = all.iter().flat_map(|upload| &upload.account).collect();
        let keys = all.iter().map(Upload::key);
        let without_id: BTreeSet<String> =
            keys.filter(|(platform, _)| platform.is_none()).map(|(_, name)| name).collect();
        roster.find_groups(&accounts, &without_id)?;
        roster.find_common_prefix(&without_id);
        Ok(())
    }

    /// Fails if a run that `has_uploads` names another assignment than the `saved` one. Any other run renames it.
    fn check_title(&self, saved: Option<&str>, has_uploads: bool) -> Result<()> {
        let (Some(saved), Some(title)) = (saved, &self.assignment) else { return Ok(()) };
        // Only a grade export shows whether the number in `Lab 7 (2)` is Canvas's ID.
        let is_same = match &self.column {
            Some(column) if column.max.is_some() => has_title(&column.heading, saved),
            _ => false,
        };
        if is_same || saved.eq_ignore_ascii_case(title) {
            return Ok(());
        }
        ensure!(
            !has_uploads,
            "{} holds the results for `{saved}`, not `{title}`; next: use another --out or, if the title was wrong or has changed, first run this command without the submissions",
            self.out.display()
        );
        warn(format_args!("warning: the results were for `{saved}`, and are now exported for `{title}`"));
        Ok(())
    }

    /// Adds the manual points in `sheets`, or else those that an earlier run saved. Fails if a sheet is wrong, or if
    /// the sheets lack a saved number or column.
    pub fn load_manual_points(&mut self, sheets: &[PathBuf]) -> Result<()> {
        let path = self.out.join(saved::MANUAL_POINTS);
        let rows = self.rows();
        let class = Class::new(&rows, self.roster.as_ref());

        let mut manual = match files::read_json(&path) {
            Some(saved) => saved,
            None => {
                let is_lost = path.exists() || self.had_manual_points;
                ensure!(
                    !is_lost || !sheets.is_empty(),
                    "the manual points in {} are damaged or missing; next: pass all sheets to --manual again",
                    path.display()
                );
                ManualPoints::default()
            }
        };
        manual.match_with(&class).map_err(|error| {
            anyhow!("{error}; next: delete {}, and pass all sheets to --manual again", path.display())
        })?;
        if !sheets.is_empty() {
            let new = manual.replaced_by(sheets, &class)?;
            let cleared = rows
                .iter()
                .filter(|row| !manual.comment_on(row).is_empty() && new.comment_on(row).is_empty());
            if let Some(warning) = warnings::about(cleared, "the sheets have removed the saved comment") {
                warn(format_args!("warning: {warning}"));
            }
            manual = new;
        }
        self.manual = manual;
        Ok(())
    }

    /// Makes the first changes of a run. It saves the roster and the manual points, moves the results of each student
    /// whose name has changed, and removes the obsolete ones.
    pub fn prepare_results(&self) -> Result<()> {
        // The last run may have been killed while it wrote a file.
        files::remove_unfinished_writes(self.out);
        for dir in files::entries(&self.out.join(results::STUDENTS)) {
            files::remove_unfinished_writes(&dir);
        }
        files::create_dir(&self.out.join(results::OVERRIDES))?;
        saved::write_roster(self.out, self.roster.as_ref())?;
        results::json(&self.out.join(saved::MANUAL_POINTS), &self.manual)?;

        for dir in &self.obsolete_dirs {
            tree::remove(dir)?;
        }
        for entry in &self.entries {
            let Some(from) = &entry.earlier_dir else { continue };
            let to = results::student_dir(self.out, &entry.upload.student);
            if !to.exists() {
                results::rename(from, &to)?;
            } else if *from != to && from.join("marks.json").exists() {
                results::rename(&from.join("marks.json"), &to.join("marks.json"))?;
            }
        }
        Ok(())
    }

    /// Stores the `record` of an upload that has no score. The files of the student's earlier result stay.
    pub fn mark_not_graded(&mut self, record: NotGraded) -> Result<()> {
        results::not_graded(&results::student_dir(self.out, &record.student), &record)?;
        self.insert(record.into_row(self.selection));
        Ok(())
    }

    /// Adds a score, which replaces that of the upload with the same name.
    pub fn insert(&mut self, score: SubmissionScore) {
        self.scores.insert(normalized(&score.student), score);
    }

    /// Returns the number of this run's uploads that have a score.
    pub fn graded_uploads(&self) -> usize {
        let scores = self.entries.iter().filter_map(|entry| self.score_of(&entry.upload.student));
        scores.filter(|score| score.not_graded.is_none()).count()
    }

    /// Returns the score of the upload with this name, without the roster's remarks for the instructor.
    pub fn score_of(&self, upload: &str) -> Option<&SubmissionScore> {
        self.scores.get(&normalized(upload))
    }

    /// Returns the stored scores that are not outdated.
    pub fn current_scores(&self) -> impl Iterator<Item = &SubmissionScore> {
        let class = self.class_facts();
        self.scores
            .values()
            .filter(move |score| score.not_graded.is_none() && self.other_standard(score, class).is_none())
    }

    /// For a run that grades nothing, adopts the last run's version of the dependencies, unless a result has the current
    /// one.
    pub fn keep_last_dependencies(&mut self) {
        let mut standards = self.scores.values().filter_map(|score| score.standard.as_ref());
        if !standards.any(|standard| standard.dependencies == self.standard.dependencies)
            && let Some(last) = stored::stored_standard(self.out)
        {
            self.standard.dependencies = last.dependencies;
        }
    }

    /// Returns the names of the uploads whose reports show a score that does not count. If all results are outdated,
    /// their reports stay.
    pub fn uploads_without_report(&self) -> Vec<&str> {
        let has_current = self.current_scores().next().is_some();
        let class = self.class_facts();
        let mut names = Vec::new();
        for score in self.scores.values() {
            if score.not_graded.is_some() || (has_current && self.other_standard(score, class).is_some()) {
                names.push(score.student.as_str());
            }
        }
        names
    }

    /// Returns the properties of the Moodle worksheet that is the roster, or else those of an English one.
    pub fn worksheet(&self) -> Worksheet {
        self.roster.as_ref().and_then(|roster| roster.worksheet.clone()).unwrap_or_default()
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
}

/// Whether `score` has an ID in Canvas or Moodle.
fn is_from_platform(score: &SubmissionScore) -> bool {
    matches!(score.key().0, Some(Platform::Canvas | Platform::Moodle))
}

#[cfg(test)]
mod tests;
