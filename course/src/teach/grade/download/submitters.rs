//! Reads who submitted each directory from the index in a download of Gradescope or Classroom 50.
//!
//! ```text
//! Gradescope     submission_4711/    submission_metadata.yml has the name, number and address of each submitter
//! Classroom 50   cs-paxos-alee/      scores.csv has the name and address for each GitHub username
//! ```

use super::upload::{Upload, UploadedFile, name_of};
use crate::teach::grade::platform::account::{Account, Platform, Submitter};
use crate::teach::grade::platform::roster::Roster;
use anyhow::{Context, Result};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The index of Gradescope's export.
pub const GRADESCOPE_INDEX: &str = "submission_metadata.yml";

/// The index that `gh teacher download` writes next to the clones.
const CLASSROOM50_INDEX: &str = "scores.csv";

/// The maximum number of characters of the names, and of the IDs, in the name of a row's directory.
const MAX_LABEL_CHARS: usize = 40;

/// An entry of [`GRADESCOPE_INDEX`], whose keys are Ruby symbols.
#[derive(Deserialize)]
struct GradescopeSubmission {
    #[serde(rename = ":submitters", alias = "submitters", default)]
    submitters: Vec<GradescopeSubmitter>,
}

#[derive(Deserialize)]
struct GradescopeSubmitter {
    #[serde(rename = ":name", alias = "name")]
    name: Option<String>,
    #[serde(rename = ":sid", alias = "sid")]
    id: Option<String>,
    #[serde(rename = ":email", alias = "email")]
    email: Option<String>,
}

impl From<GradescopeSubmitter> for Submitter {
    fn from(GradescopeSubmitter { name, id, email }: GradescopeSubmitter) -> Self {
        Submitter {
            name: name.unwrap_or_default(),
            id: id.unwrap_or_default(),
            email: email.unwrap_or_default(),
        }
    }
}

/// Removes an index and the directories that it describes from `listing`, and returns their uploads. An upload has
/// no files if its directory is missing.
pub fn take_uploads(listing: &mut Vec<PathBuf>) -> Result<Vec<Upload>> {
    if let Some(index) = take(listing, GRADESCOPE_INDEX) {
        return from_gradescope(&index, listing).with_context(|| {
            format!(
                "cannot read {GRADESCOPE_INDEX}; expected the file from Gradescope's \"Export Submissions\""
            )
        });
    }
    // An instructor's own file may have this name, so another format is not an error.
    if let Some(index) = listing.iter().find(|path| path.ends_with(CLASSROOM50_INDEX))
        && let Ok(students) = Roster::read(index)
        && students.members.iter().all(|member| member.cell("username").is_some())
    {
        take(listing, CLASSROOM50_INDEX);
        return Ok(from_classroom50(students, listing));
    }
    Ok(Vec::new())
}

fn from_gradescope(index: &Path, listing: &mut Vec<PathBuf>) -> Result<Vec<Upload>> {
    // Gradescope joins one YAML document per submission, and leaves some of their markers in the file.
    let text = simnet::text::read(index)?;
    let lines: Vec<&str> =
        text.lines().map(|line| if matches!(line.trim_end(), "---" | "...") { "" } else { line }).collect();
    let submissions: BTreeMap<String, GradescopeSubmission> = serde_yaml_ng::from_str(&lines.join("\n"))?;

    let mut uploads = Vec::new();
    for (dir, submission) in submissions {
        let submitters: Vec<Submitter> = submission.submitters.into_iter().map(Submitter::from).collect();
        if submitters.is_empty() {
            continue;
        }
        let account = gradescope_account(submitters, &dir);
        let student = format!("{}_{}", as_file_name(&account.name), as_file_name(&account.id));
        match take(listing, &dir) {
            Some(path) => uploads.push(upload(student, account, path)),
            None => uploads.push(Upload { student, account: Some(account), files: Vec::new() }),
        }
    }
    Ok(uploads)
}

/// Returns an account that stays the same when these students submit again. It falls back on the submission's `dir`.
fn gradescope_account(mut submitters: Vec<Submitter>, dir: &str) -> Account {
    submitters.sort_by(|one, other| one.name.cmp(&other.name));
    let mut names = Vec::new();
    let mut ids = Vec::new();
    for Submitter { name, id, email } in &submitters {
        names.push(name.as_str());
        // Students may type their own number, so only the address is certain to be unique.
        ids.push([email.as_str(), id].into_iter().find(|id| !id.is_empty()).unwrap_or(dir));
    }
    Account { platform: Platform::Other, id: ids.join("+"), name: names.join(" + "), late: false, submitters }
}

fn from_classroom50(mut students: Roster, listing: &mut Vec<PathBuf>) -> Vec<Upload> {
    let clones = listing.iter().filter(|path| path.is_dir()).map(|path| name_of(path)).collect();
    students.find_common_prefix(&clones);

    let mut uploads = Vec::new();
    for clone in clones {
        let username = students.without_prefix(&clone);
        if let Some(member) =
            students.members.iter().find(|member| member.account.id.eq_ignore_ascii_case(&username))
            && let Some(path) = take(listing, &clone)
        {
            let name = member.account.name.clone();
            let submitter = Submitter { name, id: username, email: member.email.clone() };
            // Without an ID, the row is identified by the clone's name, as it is if the index is missing.
            let account =
                Account { id: String::new(), submitters: vec![submitter], ..member.account.clone() };
            uploads.push(upload(clone, account, path));
        }
    }
    uploads
}

/// Removes and returns the entry with this name.
fn take(listing: &mut Vec<PathBuf>, name: &str) -> Option<PathBuf> {
    let position = listing.iter().position(|path| name_of(path) == name)?;
    Some(listing.remove(position))
}

fn upload(student: String, account: Account, path: PathBuf) -> Upload {
    let files = vec![UploadedFile { name: name_of(&path), path, attempt: 0 }];
    Upload { student, account: Some(account), files }
}

/// Shortens a text that a student has chosen, and removes what a file name cannot contain.
fn as_file_name(text: &str) -> String {
    let allowed =
        text.trim_start_matches('.').chars().filter(|c| !c.is_control() && !matches!(c, '/' | '\\'));
    allowed.take(MAX_LABEL_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_in_windows_1252_is_refused() {
        let download = tempfile::tempdir().unwrap();
        let index = download.path().join(GRADESCOPE_INDEX);
        std::fs::write(&index, b"submission_1:\n  :submitters:\n  - :name: Zo\xeb\n").unwrap();

        let Err(error) = take_uploads(&mut vec![index]) else { panic!("the index was accepted") };

        let message = format!("{error:#}");
        assert!(message.contains(GRADESCOPE_INDEX) && message.contains("UTF-8"), "{message}");
    }
}
