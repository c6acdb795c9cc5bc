//! Recovers the results that an earlier release has moved to `replaced/SELECTION/`. It kept their `results.json`, but not `students/`.

use super::super::results;
use super::{GROUP_HINT, IGNORED_SUBMISSION, NOT_ON_ROSTER, SUBMITTED_AS, saved, stored};
use crate::teach::grade::download::upload::Upload;
use crate::teach::grade::platform::account::{Account, StudentKey};
use crate::teach::grade::platform::roster::Roster;
use crate::teach::grade::scores::not_graded::NotGraded;
use crate::teach::grade::scores::score::SubmissionScore;
use crate::tree;
use crate::workspace::selection::Selection;
use anyhow::Result;
use course_run::workspace::files;
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Why a submission that `results.json` lists without a valid score still has none.
const NOT_KEPT: &str = "the result was not kept when another assignment was graded";

/// Rebuilds `students/` in the results `dir`, if they lack both that and the table, as only such results do.
pub fn rebuild_students(dir: &Path, selection: &Selection) -> Result<()> {
    if dir.join(results::STUDENTS).exists() || dir.join("table.txt").exists() {
        return Ok(());
    }
    let Some(results) = files::read_json::<Value>(&dir.join("results.json")) else { return Ok(()) };

    // The directory appears only once it is complete.
    let partial = dir.join("students.new");
    tree::remove(&partial)?;
    files::create_dir(&partial)?;
    for score in scores(&results, saved::read_roster(dir, None)?.as_ref()).into_values() {
        let folder = partial.join(results::single_component(&score.student));
        match score.not_graded {
            None => results::student(&folder, selection, &score)?,
            Some(reason) => {
                let upload = Upload::named(&score.student, score.account.as_ref());
                let record =
                    NotGraded { datetime: score.datetime, ..NotGraded::new(&upload, selection, reason) };
                results::not_graded(&folder, &record)?;
            }
        }
    }
    results::rename(&partial, &dir.join(results::STUDENTS))
}

fn scores(results: &Value, roster: Option<&Roster>) -> BTreeMap<StudentKey, SubmissionScore> {
    let mut scores = BTreeMap::new();
    let mut names = BTreeSet::new();
    for row in stored::all_rows(results) {
        let row = match SubmissionScore::deserialize(row) {
            Ok(absent) if absent.tests.is_empty() => continue,
            Ok(row) => row,
            Err(_) => SubmissionScore {
                student: row["student"].as_str().unwrap_or_default().to_owned(),
                account: Account::deserialize(&row["account"]).ok(),
                datetime: row["datetime"].as_str().unwrap_or_default().to_owned(),
                not_graded: Some(NOT_KEPT.to_owned()),
                ..SubmissionScore::default()
            },
        };
        let score = score_of_upload(row, roster);
        if names.insert(score.student.clone()) {
            scores.entry(score.key()).or_insert(score);
        }
    }
    scores
}

/// Removes from a student's `row` what the roster and the manual points have added to the upload's score.
fn score_of_upload(mut row: SubmissionScore, roster: Option<&Roster>) -> SubmissionScore {
    if let (Some(roster), Some(member)) = (roster, row.account.clone()) {
        let group = row.notes.iter().find_map(|note| note.strip_prefix(SUBMITTED_AS));
        let upload = group.unwrap_or(&row.student).to_owned();
        for account in [account_in(&upload, &member), None] {
            let owners = roster.owners(&upload, account.as_ref());
            let is_plausible = account.is_some() || upload != member.label();
            if is_plausible && owners.iter().any(|owner| owner.account.label() == member.label()) {
                row.student = upload;
                row.account = account;
                break;
            }
        }
    }

    row.student = results::directory_name(&row.student);
    row.manual = None;
    row.notes.retain(|note| !is_from_roster(note));
    row
}

/// Returns the account that has the [label](Account::label) `upload` on the platform of `member`.
fn account_in(upload: &str, member: &Account) -> Option<Account> {
    let (name, id) = upload.rsplit_once('_')?;
    Some(Account { name: name.to_owned(), id: id.to_owned(), ..member.clone() })
}

fn is_from_roster(note: &str) -> bool {
    note.starts_with(SUBMITTED_AS)
        || note.starts_with(IGNORED_SUBMISSION)
        || note.ends_with(NOT_ON_ROSTER)
        || note.ends_with(GROUP_HINT)
}
