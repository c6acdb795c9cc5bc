//! Remembers the scores that were exported, to tell them apart from grades that an instructor has entered.
//!
//! A roster does not show who set a grade, so one that equals an exported score counts as the tool's. There are two
//! exceptions: an earlier score that reappears after a roster has shown a later grade, and a 0 on a roster that was
//! downloaded after another score had replaced that 0 in the file.

use crate::spreadsheet;
use crate::teach::grade::platform::account::{Account, Platform};
use crate::teach::grade::platform::points::Points;
use course_run::workspace::files;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The name of the history in the results.
pub const FILE: &str = "exported.json";

/// The scores that have been in `canvas.csv` or `moodle.csv`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct History {
    /// They are sorted by platform and ID.
    students: Vec<Entry>,
    /// A hash of the last download of the platform's grades that was compared with these scores.
    #[serde(default)]
    pub download: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Entry {
    platform: Platform,
    id: String,
    /// The exported scores that the platform may still have, oldest first.
    scores: Vec<Points>,
    /// Since when the student has had the last of these scores.
    since: String,
    /// Whether the last exported result was that of an override, and the student had no other upload.
    #[serde(default)]
    only_override: bool,
}

impl History {
    /// Reads the history in the results directory `out`. If there is none, the files for import take its place.
    pub fn read(out: &Path) -> Self {
        if let Some(mut history) = files::read_json::<History>(&out.join(FILE)) {
            history.students.sort_by_cached_key(|entry| (entry.platform, entry.id.clone()));
            return history;
        }
        let mut history = History::default();
        for row in csv_rows(&out.join("canvas.csv")) {
            if let [_name, id, _section, score] = &row[..]
                && !id.is_empty()
                && let Some(points) = Points::parse_signed(score)
            {
                history.record(Platform::Canvas, id, points, String::new());
            }
        }
        for row in csv_rows(&out.join("moodle.csv")) {
            if let [participant, _name, _email, score, _max, since, ..] = &row[..]
                && let Some(points) = Points::parse_signed(score)
            {
                let id = participant.trim_start_matches(|character: char| !character.is_ascii_digit());
                history.record(Platform::Moodle, id, points, since.clone());
            }
        }
        history
    }

    /// Adds an exported score.
    pub fn record(&mut self, platform: Platform, id: &str, points: Points, since: String) {
        match self.search(platform, id) {
            Ok(position) => {
                let entry = &mut self.students[position];
                entry.scores.retain(|earlier| *earlier != points);
                entry.scores.push(points);
                entry.since = since;
            }
            Err(position) => {
                let entry =
                    Entry { platform, id: id.to_owned(), scores: vec![points], since, only_override: false };
                self.students.insert(position, entry);
            }
        }
    }

    /// Records whether the result that was just exported for this student was `only_override`.
    pub fn record_source(&mut self, account: &Account, only_override: bool) {
        if let Ok(position) = self.search(account.platform, &account.id) {
            self.students[position].only_override = only_override;
        }
    }

    /// Whether the last result that was exported for this student came from an override, without any other upload.
    pub fn had_only_override(&self, account: &Account) -> bool {
        self.entry(account).is_some_and(|entry| entry.only_override)
    }

    /// Forgets the scores that a later export has replaced, given that the platform now shows `grade` for the student.
    /// If such a score appears there later, the instructor has entered it.
    pub fn forget_replaced(&mut self, account: &Account, grade: Option<Points>) {
        let Ok(position) = self.search(account.platform, &account.id) else { return };
        let entry = &mut self.students[position];
        let Some(latest) = entry.scores.pop() else { return };
        // The instructor may not have imported the latest file yet, so the score that the platform shows is kept.
        // A 0 is not, because it is also the grade that an instructor is most likely to enter.
        let shown = entry.scores.iter().position(|score| Some(*score) == grade);
        entry.scores.drain(..shown.unwrap_or(entry.scores.len()));
        entry.scores.retain(|score| *score != Points::ZERO);
        entry.scores.push(latest);
    }

    /// Whether `points` was exported for this student, and has not been forgotten.
    pub fn contains(&self, account: &Account, points: Points) -> bool {
        self.entry(account).is_some_and(|entry| entry.scores.contains(&points))
    }

    /// Returns the score that was last exported for this student, and since when the student has had it.
    pub fn latest(&self, account: &Account) -> Option<(Points, &str)> {
        let entry = self.entry(account)?;
        Some((*entry.scores.last()?, &entry.since))
    }

    /// Whether no score has been exported.
    pub fn is_empty(&self) -> bool {
        self.students.is_empty()
    }

    fn entry(&self, account: &Account) -> Option<&Entry> {
        Some(&self.students[self.search(account.platform, &account.id).ok()?])
    }

    /// Returns the position of a student's entry, or else the position at which it belongs.
    fn search(&self, platform: Platform, id: &str) -> Result<usize, usize> {
        self.students.binary_search_by(|entry| (entry.platform, entry.id.as_str()).cmp(&(platform, id)))
    }
}

/// Returns the rows of a CSV file, or none if it cannot be read.
fn csv_rows(path: &Path) -> Vec<Vec<String>> {
    files::read(path).map(|text| spreadsheet::saved_rows(&text)).unwrap_or_default()
}
