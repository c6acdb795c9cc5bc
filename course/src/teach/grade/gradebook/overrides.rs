//! **Overrides**: the files in `RESULTS/override/`, each of which replaces the upload of one row, student or group.

use super::identity::Identity;
use super::{Gradebook, NOT_THE_GRADED_ONE};
use crate::teach::grade::download::archive;
use crate::teach::grade::download::identify::KnownClass;
use crate::teach::grade::download::upload::{Upload, name_of};
use crate::teach::grade::download::uploads;
use crate::teach::grade::platform::roster::simplified;
use crate::teach::grade::results::OVERRIDES;
use crate::teach::grade::scores::not_graded::NotGraded;
use crate::teach::grade::scores::score::SubmissionScore;
use crate::teach::grade::scores::upload_check::UploadCheck;
use crate::teach::grade::submission::submissions;
use crate::tree::Tree;
use anyhow::{Result, bail, ensure};
use std::collections::BTreeSet;
use std::path::Path;

/// An override, and whose upload it replaces.
pub struct Override {
    /// The files, under the name that they have in `override/`.
    pub upload: Upload,
    /// The row, the student or the group.
    pub identity: Identity,
}

/// Reads the overrides in the results `out`. Fails if a file there is not an upload, or if a name has two.
pub fn read(out: &Path, known: &KnownClass) -> Result<Vec<Upload>> {
    let dir = out.join(OVERRIDES);
    let mut found = uploads::in_dir(&dir, known)?;
    let first_files = found.uploads.iter().filter_map(|upload| upload.files.first());
    let unsupported = first_files
        .map(|file| name_of(&file.path))
        .find(|name| archive::unsupported_extension(name).is_some());
    if let Some(file) = found.ignored.first().or(unsupported.as_ref()) {
        bail!(
            "{} is not an upload; expected a directory, .zip or .tar.gz that is named after its student",
            dir.join(file).display()
        );
    }

    for upload in &mut found.uploads {
        // A platform's download may have several files of one upload, but only one archive, and no name twice.
        let archives = upload.files.iter().filter(|file| archive::is_archive(&file.name)).count();
        let names = BTreeSet::from_iter(upload.files.iter().map(|file| &file.name));
        if upload.attempts().len() > 1 || archives > 1 || names.len() < upload.files.len() {
            bail!("{}", two_overrides(&[upload]));
        }
        if let Some(stem) = upload.student.strip_suffix(".rs") {
            upload.student = stem.to_owned();
        }
    }
    Ok(found.uploads)
}

fn two_overrides(uploads: &[&Upload]) -> String {
    let files: Vec<String> =
        uploads.iter().flat_map(|upload| &upload.files).map(|file| name_of(&file.path)).collect();
    format!(
        "{OVERRIDES}/ has {} for the same student; next: keep only the one that counts",
        files.join(" and ")
    )
}

impl Gradebook<'_> {
    /// Finds whose upload each of `overrides` replaces. The rows are the `download` and the stored results. Fails unless
    /// each override fits exactly one row, student or group, and no student has two.
    pub(super) fn identify_overrides(
        &self,
        overrides: Vec<Upload>,
        download: &[Upload],
    ) -> Result<Vec<Override>> {
        let mut rows = Vec::new();
        if !overrides.is_empty() {
            let stored =
                self.scores.values().map(|score| Upload::named(&score.student, score.account.as_ref()));
            for row in download.iter().cloned().chain(stored) {
                rows.push((self.identify(&row), row));
            }
        }

        let mut identified: Vec<Override> = Vec::new();
        for upload in overrides {
            let Some(identity) = self.identify_override(&upload, &rows) else {
                bail!(
                    "{OVERRIDES}/{} does not match exactly one row, or one student or group of the roster; next: name it after the student's row in grades.csv, or pass a --roster that has their login",
                    name_of(&upload.files[0].path)
                );
            };
            for other in &identified {
                ensure!(!other.identity.overlaps(&identity), two_overrides(&[&other.upload, &upload]));
            }
            identified.push(Override { upload, identity });
        }
        Ok(identified)
    }

    fn identify_override(&self, upload: &Upload, rows: &[(Identity, Upload)]) -> Option<Identity> {
        let own = self.identify(upload);
        if let Some((row, _)) = rows.iter().find(|(row, _)| row.name == own.name) {
            return Some(row.clone());
        }

        let mut matching = Vec::new();
        for (row, row_upload) in rows {
            let is_called_so =
                row.owners.is_empty() && own.owners.is_empty() && is_called(row_upload, &upload.student);
            if row.is_same(&own) || is_called_so {
                matching.push(row);
            }
        }
        match matching[..] {
            [] if own.owners.is_empty() => None,
            [] => Some(own),
            [first, ..] if matching.iter().all(|row| row.is_same(first)) => Some(first.clone()),
            _ => None,
        }
    }

    /// For a run without the submissions, takes the score from each student whose override is not the graded one.
    /// Returns a record for each override whose student has no result. `given` has the starter's files.
    pub fn compare_overrides(&mut self, overrides: Vec<Upload>, given: &Tree) -> Result<Vec<NotGraded>> {
        let mut overrides = self.identify_overrides(overrides, &[])?;
        self.drop_results_without_upload(&overrides);
        let mut stored = Vec::from_iter(self.scores.values_mut());
        // Of two results of one student, that of the override comes first.
        stored.sort_by_key(|score| !score.is_override());

        for score in stored {
            let identity = Identity::new(&score.student, score.account.as_ref(), self.roster.as_ref());
            let is_current = match overrides.iter().position(|found| found.identity.is_same(&identity)) {
                Some(position) => {
                    let upload = overrides.remove(position).upload;
                    is_result_of(score, submissions::hash_of_contents(&upload, &self.selection.lab, given))
                }
                None => !score.is_override(),
            };
            if !is_current {
                score.not_graded.get_or_insert(NOT_THE_GRADED_ONE.to_owned());
            }
        }

        let mut records = Vec::new();
        for Override { upload, .. } in overrides {
            let mut record = NotGraded::new(&upload, self.selection, NOT_THE_GRADED_ONE.to_owned());
            record.upload_check = Some(UploadCheck { is_override: true, ..UploadCheck::default() });
            self.insert(record.clone().into_row(self.selection));
            records.push(record);
        }
        Ok(records)
    }

    /// Drops the record of each override that was deleted before it was graded, if it was its student's only upload. A
    /// graded result stays, because only the download can show that the student has submitted nothing else.
    fn drop_results_without_upload(&mut self, overrides: &[Override]) {
        let dropped = self.scores.extract_if(.., |_, score| {
            let identity = Identity::new(&score.student, score.account.as_ref(), self.roster.as_ref());
            score.is_only_override()
                && score.tests.is_empty()
                && !overrides.iter().any(|found| found.identity.is_same(&identity))
        });
        for (name, _) in dropped {
            self.obsolete_dirs.push(self.dirs[&name].clone());
        }
    }
}

/// Whether `name` is that of `row`, or the name or the ID in its account.
fn is_called(row: &Upload, name: &str) -> bool {
    let mut names = vec![&row.student];
    if let Some(account) = &row.account {
        names.extend([&account.name, &account.id]);
    }
    let name = simplified(name);
    !name.is_empty() && names.into_iter().any(|own| simplified(own) == name)
}

/// Whether `score` is the result of an override with these `contents`.
fn is_result_of(score: &SubmissionScore, contents: Option<String>) -> bool {
    let Some(origin) = &score.origin else { return false };
    origin.contents == contents && (contents.is_some() || score.is_override())
}
