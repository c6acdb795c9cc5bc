//! Decides which uploads of a run are graded, and whose earlier result each one replaces.

use super::{Gradebook, WAITING, are_different};
use crate::teach::grade::download::upload::{Upload, UploadedFile};
use crate::teach::grade::platform::account::{Account, Platform, StudentKey};
use crate::teach::grade::platform::roster::Roster;
use crate::teach::grade::results::{self, upload_history::UploadHistory};
use crate::teach::grade::scores::not_graded::NotGraded;
use crate::teach::grade::scores::score::SubmissionScore;
use anyhow::{Result, bail};
use simnet::text::warn;
use std::collections::BTreeMap;

/// The keys of the stored results, by the positions on the roster of the students for whom they count.
type KeysByOwners = BTreeMap<Vec<usize>, Vec<StudentKey>>;

impl Gradebook<'_> {
    /// Merges the uploads of the same student, joins each with that student's earlier result, and drops those that Canvas's
    /// attachment IDs show to be superseded. Fails if the roster does not fit the uploads. It writes nothing.
    pub(super) fn admit(&mut self, is_new_roster: bool) -> Result<()> {
        let mut keys_by_owners = KeysByOwners::new();
        if let Some(roster) = &self.roster {
            self.uploads = merged_by_owner(std::mem::take(&mut self.uploads), roster);
            self.ensure_roster_fits_uploads(roster, is_new_roster)?;
            for (key, score) in &self.scores {
                let owners = owners_of(roster, &score.student, score.account.as_ref());
                keys_by_owners.entry(owners).or_default().push(key.clone());
            }
        }

        for mut upload in std::mem::take(&mut self.uploads) {
            let earlier = self.key_of_earlier_result(&upload, &keys_by_owners);
            if let Some(key) = &earlier
                && self.is_superseded(&upload, key, &keys_by_owners)
            {
                let row = &self.scores[key].student;
                warn(format_args!(
                    "{:>12} {}: a later upload has superseded this one; to go back to it, delete students/{row}/",
                    "Skipped", upload.student
                ));
                continue;
            }

            if let Some(score) = earlier.and_then(|key| self.scores.remove(&key)) {
                if upload.account.is_none() && score.key() != upload.key() {
                    upload.student.clone_from(&score.student);
                    upload.account.clone_from(&score.account);
                }
                self.scores.insert(upload.key(), score);
            }
            let waiting = NotGraded::new(&upload, self.selection, WAITING.to_owned());
            self.scores.entry(upload.key()).or_insert(waiting.into_row(self.selection));
            self.uploads.push(upload);
        }
        Ok(())
    }

    /// Returns the uploads that earlier runs were given for the result with this `key`.
    pub fn upload_history(&self, key: &StudentKey) -> UploadHistory {
        match self.scores.get(key) {
            Some(score) => UploadHistory::read(&results::student_dir(&self.saved_dir, &score.student)),
            None => UploadHistory::default(),
        }
    }

    /// Whether the result with this `key` belongs to no platform's account yet.
    pub fn has_only_emailed(&self, key: &StudentKey) -> bool {
        self.scores.get(key).is_some_and(|score| score.account.is_none())
    }

    fn key_of_earlier_result(&self, upload: &Upload, keys_by_owners: &KeysByOwners) -> Option<StudentKey> {
        // A Gradescope submission that was graded without its index has a row that is named after its directory.
        let directories = upload.files.iter().filter(|file| file.name.starts_with("submission_"));
        let mut keys = [upload.key()].into_iter().chain(directories.map(|file| (None, file.name.clone())));
        if let Some(key) = keys.find(|key| self.scores.contains_key(key)) {
            return Some(key);
        }

        // The report can be returned only through a result that has a platform's account.
        let others = self.results_of_same_owners(upload, keys_by_owners).into_iter();
        let (key, _) = others.max_by_key(|(_, score)| (score.account.is_some(), &score.datetime))?;
        Some(key.clone())
    }

    /// Returns the results that count for exactly the students who get the score of `upload`.
    fn results_of_same_owners(
        &self,
        upload: &Upload,
        keys_by_owners: &KeysByOwners,
    ) -> Vec<(&StudentKey, &SubmissionScore)> {
        let Some(roster) = &self.roster else { return Vec::new() };
        let owners = owners_of(roster, &upload.student, upload.account.as_ref());
        let keys = keys_by_owners.get(&owners).into_iter().flatten();
        let mut found: Vec<_> = keys.filter_map(|key| self.scores.get_key_value(key)).collect();

        // An instructor's list may have one entry for two students of the same name. A group's ID in Canvas is that of any member.
        let accounts: Vec<&Account> =
            found.iter().flat_map(|(_, score)| &score.account).chain(&upload.account).collect();
        let has_namesakes = accounts.iter().any(|account| are_different(Some(account), Some(accounts[0])));
        if owners.is_empty() || (owners.len() == 1 && has_namesakes) {
            found.clear();
        }
        found
    }

    /// Whether `upload` came from Canvas, and a later one has replaced it. `key` is that of its student's result.
    fn is_superseded(&self, upload: &Upload, key: &StudentKey, keys_by_owners: &KeysByOwners) -> bool {
        let Some(id) = upload.latest_attachment_id() else { return false };
        if self.upload_history(key).has_superseded_attachment(id) {
            return true;
        }

        // After a merge or an upgrade, a file that came by email may have a result of its own.
        let own = &self.scores[key];
        own.attachment.is_some()
            && own.attachment == upload.attachment()
            && self.results_of_same_owners(upload, keys_by_owners).iter().any(|(_, other)| {
                other.account.is_none() && other.datetime >= own.datetime && other.not_graded.is_none()
            })
    }

    /// Fails if the roster is that of another class, or if an upload would miss its student, who would then get a wrong score.
    fn ensure_roster_fits_uploads(&self, roster: &Roster, is_new_roster: bool) -> Result<()> {
        let mut unmatched = Vec::from_iter(&self.uploads);
        unmatched.retain(|upload| roster.owners(&upload.student, upload.account.as_ref()).is_empty());
        let are_all_unmatched = unmatched.len() == self.uploads.len();
        if is_new_roster && are_all_unmatched && unmatched.len() > 1 {
            bail!(
                "none of the {} submissions, such as {}, belongs to a student on the roster; next: use the roster of the same course and assignment, or omit --roster",
                unmatched.len(),
                unmatched[0].student
            );
        }

        let has_download = self.has_platform_uploads();
        for upload in unmatched {
            match &upload.account {
                None if (has_download || are_all_unmatched) && !self.scores.contains_key(&upload.key()) => {
                    bail!(
                        "{} does not match exactly one student on the roster; next: name it after the student's login or ID, or pass a --roster that lists the student, or move it away if it is no submission",
                        upload.files[0].name
                    )
                }
                Some(account) if account.platform == Platform::Moodle && !roster.has_groups() => {
                    if let Some(member) = roster.member(account) {
                        bail!(
                            "the upload {} has the ID of {}, but another name; next: pass this assignment's current grading worksheet to --roster, with its column of groups if it has one; if the student's name has changed, download the submissions again",
                            upload.student,
                            member.account.name
                        );
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Returns the positions on the roster of the students who get the score of an upload.
fn owners_of(roster: &Roster, student: &str, account: Option<&Account>) -> Vec<usize> {
    roster.owners(student, account).iter().map(|member| member.position).collect()
}

/// Merges the uploads that have the same owners. Files that did not come from a platform count as later attempts.
fn merged_by_owner(mut uploads: Vec<Upload>, roster: &Roster) -> Vec<Upload> {
    uploads.sort_by_cached_key(|upload| {
        let modified =
            |file: &UploadedFile| file.path.metadata().and_then(|metadata| metadata.modified()).ok();
        (
            upload.account.is_none(),
            upload.latest_attachment_id(),
            upload.files.iter().filter_map(modified).max(),
        )
    });

    let mut by_owners: BTreeMap<Vec<usize>, Vec<Upload>> = BTreeMap::new();
    for upload in uploads {
        let owners = owners_of(roster, &upload.student, upload.account.as_ref());
        let same_owners = by_owners.entry(owners.clone()).or_default();
        if !owners.is_empty()
            && let [earlier] = same_owners.as_mut_slice()
            && !are_different(earlier.account.as_ref(), upload.account.as_ref())
        {
            earlier.append(upload);
        } else if owners.len() > 1
            && let [earlier] = same_owners.as_mut_slice()
            && earlier.latest_attachment_id().is_some()
            && earlier.latest_attachment_id() < upload.latest_attachment_id()
        {
            // Another member of the group has submitted again.
            *earlier = upload;
        } else {
            same_owners.push(upload);
        }
    }

    let mut merged: Vec<Upload> = by_owners.into_values().flatten().collect();
    merged.sort_by(|one, other| one.student.cmp(&other.student));
    merged
}
