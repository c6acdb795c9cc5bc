//! Joins the results of the uploads with the roster and the manual points, into one row per student.

use super::{
    GROUP_HINT, Gradebook, IGNORED_SUBMISSION, NOT_ON_ROSTER, OUTDATED, SUBMITTED_AS, is_from_platform,
};
use crate::teach::grade::platform::account::{Account, Platform};
use crate::teach::grade::platform::roster::{Member, Roster, is_named_after, simplified};
use crate::teach::grade::scores::score::{HELD_BACK, SubmissionScore};
use std::collections::BTreeMap;

/// The remark for a student on the roster who has no submission.
const NOT_SUBMITTED: &str = "nothing was submitted";

impl Gradebook<'_> {
    /// Returns one row per student, sorted by name.
    pub fn rows(&self) -> Vec<SubmissionScore> {
        let mut rows = match &self.roster {
            Some(roster) => self.joined_with(roster),
            None => self.scores.values().map(own_row).collect(),
        };
        let class = self.class_facts();
        for row in &mut rows {
            if let Some(difference) = self.other_standard(row, class) {
                row.not_graded = Some(format!("{OUTDATED}, because it was graded with {difference}"));
                row.possible = self.selection.lab.points();
            } else if let Some(reasons) = row.held_back() {
                row.not_graded.get_or_insert(format!("{HELD_BACK}: {reasons}"));
            }
            row.manual = self.manual.score_of(row);
        }
        rows.sort_by_cached_key(|row| row.student.to_lowercase());
        self.explain_left_out(&mut rows);
        rows
    }

    fn joined_with(&self, roster: &Roster) -> Vec<SubmissionScore> {
        let mut rows = Vec::new();
        let mut by_member: BTreeMap<usize, Vec<&SubmissionScore>> = BTreeMap::new();
        for score in self.scores.values() {
            let owners = roster.owners(&score.student, score.account.as_ref());
            if owners.is_empty() {
                let mut row = own_row(score);
                row.notes.insert(0, NOT_ON_ROSTER.to_owned());
                rows.push(row);
            }
            for member in owners {
                by_member.entry(member.position).or_default().push(score);
            }
        }

        for member in &roster.members {
            let mut scores = by_member.remove(&member.position).unwrap_or_default();
            // The result that counts comes last. One without a score may be that one, so it takes precedence.
            scores.sort_by_key(|score| {
                let is_held_back = score.held_back().is_some();
                (
                    score.not_graded.is_some(),
                    score.is_override(),
                    is_held_back,
                    &score.datetime,
                    !is_from_platform(score),
                )
            });
            let Some(chosen) = scores.pop() else {
                rows.push(self.absent_row(member));
                continue;
            };

            let mut row = row_of(member, chosen, roster);
            for other in scores {
                let other_row = row_of(member, other, roster);
                if are_namesakes(&other_row, &row) {
                    rows.push(other_row);
                } else if replaces(chosen, other) {
                    row.notes.insert(0, format!("{IGNORED_SUBMISSION}, {}", other.student));
                } else {
                    let mut names = [&chosen.student, &other.student];
                    names.sort();
                    row.not_graded.get_or_insert(format!(
                        "both {} and {} are uploads of this student; put the one that counts into override/",
                        names[0], names[1]
                    ));
                }
            }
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
}

fn own_row(score: &SubmissionScore) -> SubmissionScore {
    SubmissionScore { upload: Some(score.student.clone()), ..score.clone() }
}

/// Whether `chosen` counts for a student in place of `other`. An override does. Among the results of an earlier release,
/// so does the one that was graded last, unless it came from a platform and the other by email.
fn replaces(chosen: &SubmissionScore, other: &SubmissionScore) -> bool {
    let are_earlier = chosen.is_from_earlier_release() && other.is_from_earlier_release();
    let is_same_code = match (&chosen.origin, &other.origin) {
        (Some(one), Some(another)) => one.has_same_contents(another),
        _ => false,
    };
    chosen.is_override()
        || is_same_code
        || (are_earlier && (is_from_platform(other) || !is_from_platform(chosen)))
}

/// Whether a platform knows as two students those for whom an instructor's list has one entry.
fn are_namesakes(one: &SubmissionScore, other: &SubmissionScore) -> bool {
    match (&one.account, &other.account) {
        (Some(one), Some(other)) => one.platform == other.platform && one.id != other.id,
        _ => false,
    }
}

/// Returns the row of `member`, who has submitted the upload that earned `score`, alone or in a group.
fn row_of(member: &Member, score: &SubmissionScore, roster: &Roster) -> SubmissionScore {
    let mut row = own_row(score);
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
