//! Decides what a run grades for each student, and which stored result that replaces. It writes nothing.

use super::identity::Identity;
use super::overrides::Override;
use super::{Gradebook, WAITING, is_from_platform};
use crate::teach::grade::download::upload::{Upload, name_of};
use crate::teach::grade::download::uploads::Download;
use crate::teach::grade::platform::account::{Attachment, Platform, normalized};
use crate::teach::grade::platform::roster::Roster;
use crate::teach::grade::results::{OVERRIDES, STUDENTS};
use crate::teach::grade::scores::not_graded::NotGraded;
use crate::teach::grade::scores::score::SubmissionScore;
use anyhow::{Result, bail, ensure};
use std::path::PathBuf;

/// What a run grades for one student or group.
pub struct Entry {
    /// The override or else the upload in the download, under the name of its row. It has no files if only the
    /// download's index lists it.
    pub upload: Upload,
    /// Whether `upload` is an override.
    pub is_override: bool,
    /// The upload that the download has for the student, or for their group.
    pub downloaded: Option<Upload>,
    /// The file to which Canvas attaches the report.
    pub attachment: Option<Attachment>,
    /// The directory of the student's own earlier result, which this entry takes over.
    pub earlier_dir: Option<PathBuf>,
    /// The directory of an earlier result from the download that has counted for the student, such as their group's.
    pub group_dir: Option<PathBuf>,
    identity: Identity,
}

/// A result of an earlier run.
struct Stored {
    identity: Identity,
    score: SubmissionScore,
    dir: PathBuf,
}

impl Gradebook<'_> {
    /// Makes the uploads of `download`, with the `overrides` in their place, the [entries](Self::entries) of this run.
    /// Fails if they are not the whole class, or do not fit the roster.
    pub fn admit(&mut self, download: &Download, overrides: Vec<Upload>) -> Result<()> {
        self.ensure_nothing_is_added(download)?;
        let mut stored = Vec::new();
        for (name, score) in &self.scores {
            let identity = Identity::new(&score.student, score.account.as_ref(), self.roster.as_ref());
            stored.push(Stored { identity, score: score.clone(), dir: self.dirs[name].clone() });
        }

        let uploads = [&download.uploads[..], &download.missing[..]].concat();
        let mut entries = self.one_per_student(&uploads)?;
        ensure_results_have_students(&entries, &stored)?;
        for found in self.identify_overrides(overrides, &uploads)? {
            apply(found, &mut entries, &stored);
        }
        let others = join_with_results(&mut entries, stored);
        ensure_whole_class(&entries, &others)?;
        if let Some(roster) = &self.roster {
            self.ensure_roster_fits(roster, &download.uploads)?;
        }

        self.scores.clear();
        let overridden =
            Vec::from_iter(entries.iter().filter(|entry| entry.is_override).map(|entry| &entry.identity));
        for other in others {
            // An earlier release may have graded a later upload, for which the instructor has yet to add an override.
            if other.score.is_from_earlier_release() && !other.identity.is_covered_by(&overridden) {
                self.insert(other.score);
            } else {
                self.obsolete_dirs.push(other.dir);
            }
        }
        for entry in &entries {
            self.insert(
                NotGraded::new(&entry.upload, self.selection, WAITING.to_owned()).into_row(self.selection),
            );
        }
        entries.sort_by(|one, other| one.upload.student.cmp(&other.upload.student));
        self.entries = entries;
        Ok(())
    }

    /// Returns whose `upload` is.
    pub(super) fn identify(&self, upload: &Upload) -> Identity {
        Identity::new(&upload.student, upload.account.as_ref(), self.roster.as_ref())
    }

    /// Fails if a class that submits through a platform has an upload that did not come from there.
    fn ensure_nothing_is_added(&self, download: &Download) -> Result<()> {
        let mut earlier =
            self.scores.values().filter(|score| !score.is_override() && !score.tests.is_empty());
        let mut added = download.added.first().cloned();
        if earlier.any(is_from_platform)
            && let Some(upload) = download.uploads.iter().find(|upload| upload.account.is_none())
        {
            added = Some(name_of(&upload.files[0].path));
        }
        if let Some(file) = added {
            bail!(
                "{file} is not from the platform's download; next: move it to {}, or away if it is no submission, and grade the whole download",
                self.out.join(OVERRIDES).display()
            );
        }
        Ok(())
    }

    /// Returns an entry for each student or group. Fails if one has two uploads, unless Canvas's IDs show the later one.
    fn one_per_student(&self, uploads: &[Upload]) -> Result<Vec<Entry>> {
        let mut entries: Vec<Entry> = Vec::new();
        for upload in uploads {
            let entry = Entry {
                upload: upload.clone(),
                is_override: false,
                downloaded: if upload.files.is_empty() { None } else { Some(upload.clone()) },
                attachment: upload.attachment(),
                earlier_dir: None,
                group_dir: None,
                identity: self.identify(upload),
            };
            let Some(other) = entries.iter_mut().find(|other| other.identity.is_same(&entry.identity)) else {
                entries.push(entry);
                continue;
            };

            // Another member of a group may have submitted again.
            match (other.upload.latest_attachment_id(), upload.latest_attachment_id()) {
                (Some(other_id), Some(id)) if other_id < id => *other = entry,
                (Some(_), Some(_)) => {}
                _ => bail!(
                    "{} and {} are uploads of the same student; next: move the one that counts to {}",
                    other.upload.student,
                    upload.student,
                    self.out.join(OVERRIDES).display()
                ),
            }
        }
        Ok(entries)
    }

    /// Fails if the roster is that of another class, or if an upload would miss its student, who would then get a wrong score.
    fn ensure_roster_fits(&self, roster: &Roster, uploads: &[Upload]) -> Result<()> {
        let mut unmatched = Vec::from_iter(uploads);
        unmatched.retain(|upload| self.identify(upload).owners.is_empty());
        let are_all_unmatched = unmatched.len() == uploads.len();
        if self.is_new_roster && are_all_unmatched && unmatched.len() > 1 {
            bail!(
                "none of the {} submissions, such as {}, belongs to a student on the roster; next: use the roster of the same course and assignment, or omit --roster",
                unmatched.len(),
                unmatched[0].student
            );
        }

        for upload in unmatched {
            match &upload.account {
                None if are_all_unmatched && !self.scores.contains_key(&normalized(&upload.student)) => {
                    bail!(
                        "{} does not match exactly one student on the roster; next: name it after the student's login or ID, or pass a --roster that lists the student",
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

/// Puts an override in the place of its student's entry, or adds one. The row keeps its name and its account, so that
/// the report is returned through the platform, unless the override is a later upload from Canvas.
fn apply(Override { mut upload, identity }: Override, entries: &mut Vec<Entry>, stored: &[Stored]) {
    let mut downloaded = None;
    let mut row = None;
    if let Some(position) = entries.iter().position(|entry| entry.identity.is_same(&identity)) {
        let replaced = entries.remove(position);
        downloaded = replaced.downloaded;
        row = Some((replaced.upload, replaced.attachment));
    } else {
        if let Some(group) = entries.iter().find(|group| group.identity.overlaps(&identity)) {
            downloaded.clone_from(&group.downloaded);
        }
        if let Some(Stored { score, .. }) = stored.iter().find(|stored| stored.identity.is_same(&identity)) {
            row = Some((Upload::named(&score.student, score.account.as_ref()), score.attachment.clone()));
        }
    }

    let mut attachment = upload.attachment();
    if let Some((mut row, row_attachment)) = row
        && attachment.as_ref().map(|file| file.id) <= row_attachment.as_ref().map(|file| file.id)
    {
        if let (Some(row_account), Some(account)) = (&mut row.account, &upload.account) {
            row_account.late = account.late;
        }
        upload.student = row.student;
        upload.account = row.account;
        attachment = row_attachment;
    }
    entries.push(Entry {
        upload,
        is_override: true,
        downloaded,
        attachment,
        earlier_dir: None,
        group_dir: None,
        identity,
    });
}

/// Finds the earlier result of each entry. Returns the stored results that no entry replaces.
fn join_with_results(entries: &mut [Entry], mut stored: Vec<Stored>) -> Vec<Stored> {
    for entry in entries.iter_mut() {
        let group = stored
            .iter()
            .find(|other| other.identity.overlaps(&entry.identity) && !other.score.is_override());
        entry.group_dir = group.map(|group| group.dir.clone());
    }

    for entry in entries {
        let name = normalized(&entry.upload.student);
        let own = stored.iter().enumerate().filter(|(_, other)| is_result_of(entry, other));
        let best = own.max_by_key(|(_, own)| {
            (own.identity.name == name, own.score.account.is_some(), &own.score.datetime)
        });
        if let Some((position, _)) = best {
            let earlier = stored.remove(position);
            entry.earlier_dir = Some(earlier.dir.clone());
            // An index that lists a graded student, but lacks their files, is not the whole class.
            let had_upload = earlier.dir.join("marks.json").exists() && !earlier.score.is_only_override();
            if entry.upload.files.is_empty() && had_upload {
                stored.push(earlier);
            }
        }
    }
    stored
}

fn is_result_of(entry: &Entry, stored: &Stored) -> bool {
    // A Gradescope submission that was graded without its index has a row that is named after its directory.
    let name = &stored.score.student;
    let has_same_dir =
        name.starts_with("submission_") && entry.upload.files.iter().any(|file| file.name == *name);
    has_same_dir || stored.identity.is_same(&entry.identity)
}

/// Fails if the `entries` come from a platform, and a stored result may be that of any of their students. An earlier
/// release gave an emailed file a row of its own.
fn ensure_results_have_students(entries: &[Entry], stored: &[Stored]) -> Result<()> {
    if entries.iter().any(|entry| entry.upload.account.is_none()) {
        return Ok(());
    }
    let mut unknown = Vec::new();
    for result in stored {
        let has_student = result.score.account.is_some() || !result.identity.owners.is_empty();
        if !has_student
            && !result.score.is_override()
            && !entries.iter().any(|entry| is_result_of(entry, result))
        {
            unknown.push(name_of(&result.dir));
        }
    }
    ensure!(
        unknown.is_empty(),
        "these results did not come from the platform and match no student, so nothing was changed: {}; next: put each one's upload into {OVERRIDES}/ in the results. \
         Then either pass a --roster that has its name, or name it after the student's row from the platform and delete its directory in {STUDENTS}/",
        unknown.join(", ")
    );
    Ok(())
}

/// Fails unless the `entries` have an upload for each student of the `other` stored results, if a download had one.
fn ensure_whole_class(entries: &[Entry], others: &[Stored]) -> Result<()> {
    let with_files = entries.iter().filter(|entry| !entry.upload.files.is_empty());
    let present = Vec::from_iter(with_files.map(|entry| &entry.identity));
    let lacking = others
        .iter()
        .filter(|other| !other.score.is_only_override() && !other.identity.is_covered_by(&present));
    let lacking = Vec::from_iter(lacking.map(|other| name_of(&other.dir)));
    ensure!(
        lacking.is_empty(),
        "the submissions lack students who have a result, so nothing was changed: {}; next: pass the uploads of the whole class, \
         and put a later or an emailed file into {OVERRIDES}/ in the results. If a student has left, or has no upload any more, delete their directory in {STUDENTS}/",
        lacking.join(", ")
    );
    Ok(())
}
