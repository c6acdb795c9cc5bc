//! Identifies a student from the name that Canvas or Moodle gives to a downloaded file.
//!
//! ```text
//! Canvas   leeanna_1001_50001_code.zip                 name, user ID, file ID, the file's own name
//!          leeanna_LATE_1001_text.html                 a late submission, typed into the form
//!          anon_Ab3xZ_50001_code.zip                   anonymous grading
//! Moodle   Anna Lee_2002_assignsubmission_file/        name, participant ID; older versions append `_`
//!          Anna Lee_2002_assignsubmission_file_a.zip   a download without folders
//! ```
//!
//! In a group assignment, the name is the group's. Canvas then gives the ID of one member, and Moodle the ID
//! of the group. Older Moodle versions repeat the files for each member instead.
//!
//! A Canvas name can have two **readings**. `team_101_1001_50001_code.zip` is either `code.zip` of the group
//! `Team_101`, or `50001_code.zip` of the user 101.

use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization;

/// The system that assigned a student's ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Platform {
    /// The ID is a Canvas user ID, or starts with `anon_` in anonymous grading.
    Canvas,
    /// The ID is a participant ID, which is valid for only one assignment.
    Moodle,
    /// The ID, which may be empty, comes from Gradescope or from the instructor's own list of students.
    Other,
}

/// A student or a group, as a learning platform knows them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Account {
    /// The system in which `id` is valid.
    pub platform: Platform,
    /// The ID without any prefix, such as `1001`. It is empty for Moodle's default group.
    pub id: String,
    /// The name, which may be empty in anonymous grading and need not be unique.
    pub name: String,
    /// Whether Canvas marked the submission as late.
    pub late: bool,
    /// The students to whom Gradescope or Classroom 50 attributes the upload.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub submitters: Vec<Submitter>,
}

/// A student, as the index of a download describes them. Any field may be empty.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Submitter {
    /// The full name.
    pub name: String,
    /// The student number in Gradescope, or the GitHub username.
    pub id: String,
    /// The email address.
    pub email: String,
}

impl Account {
    /// Returns a name that is unique in the class, such as `leeanna_1001`.
    pub fn label(&self) -> String {
        [&*self.name, &*self.id].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("_")
    }
}

/// A file of a submission in Canvas. Canvas accepts an uploaded report only if it names such a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// Canvas's ID of the file.
    pub id: u64,
    /// The name under which the student uploaded it.
    pub name: String,
}

/// What distinguishes one student from another: the platform's ID if there is one, or else the name.
pub type StudentKey = (Option<Platform>, String);

/// Returns the form in which names are compared, which is the same for all four Unicode normal forms. For example,
/// macOS may store `ë` in a file name as `e` and a combining accent.
pub fn normalized(name: &str) -> String {
    name.nfkc().collect()
}

/// Returns the key of the student with this name and account.
pub fn key(student: &str, account: Option<&Account>) -> StudentKey {
    match account {
        Some(account) if !account.id.is_empty() => (Some(account.platform), normalized(&account.id)),
        _ => (None, normalized(student)),
    }
}

/// The parsed name of a file or directory in a platform's download.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DownloadName {
    /// The student or group that submitted the file.
    pub account: Account,
    /// Canvas's ID of the file, which is higher for a later upload.
    pub file_id: Option<u64>,
    /// The name under which the student uploaded the file. For a Moodle folder, it is the folder's name.
    pub original: String,
}

/// Parses a name from a Canvas or Moodle download, and returns the first of its [`readings`].
pub fn parse(name: &str) -> Option<DownloadName> {
    readings(name).into_iter().next()
}

/// Returns each way to read a name from a Canvas or Moodle download. There is none for any other name.
pub fn readings(name: &str) -> Vec<DownloadName> {
    if is_class_export(name) {
        return Vec::new();
    }
    match moodle(name) {
        Some(reading) => vec![reading],
        None => canvas(name),
    }
}

/// Whether Gradescope or Classroom 50 gives this name to the download of a class, as in `assignment_4711_export` and
/// `cs-paxos_submissions_2026_10_30_T_14_32_05`.
pub fn is_class_export(name: &str) -> bool {
    match name.split('_').collect::<Vec<_>>().as_slice() {
        ["assignment", id, rest] => is_id(id) && rest.starts_with("export"),
        [_, "submissions", time @ ..] => is_date(time),
        _ => false,
    }
}

/// Whether `text` is a database ID. A number with a leading zero, as in `lab_07`, is not.
fn is_id(text: &str) -> bool {
    !text.is_empty() && !text.starts_with('0') && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether `parts` start with a year, a month and a day, as in `2026_10_30.zip`.
fn is_date(parts: &[&str]) -> bool {
    let number = |part: &str| part.split('.').next()?.parse::<u32>().ok();
    let [year, month, day, ..] = parts else { return false };
    matches!([year, month, day].map(|part| number(part)), [Some(2000..2100), Some(1..=12), Some(1..=31)])
}

fn moodle(file: &str) -> Option<DownloadName> {
    let (prefix, rest) = file.split_once("_assignsubmission_")?;
    let (name, id) = match prefix.rsplit_once('_') {
        Some((name, id)) if is_id(id) => (name, id),
        _ => (prefix, ""),
    };
    // The name becomes a directory name in the results.
    if prefix.trim_matches('.').is_empty() {
        return None;
    }

    let original = match rest.split_once('_') {
        Some((_plugin, original)) if !original.is_empty() => original,
        _ => file,
    };
    Some(DownloadName {
        account: Account {
            platform: Platform::Moodle,
            id: id.to_owned(),
            name: name.to_owned(),
            late: false,
            submitters: Vec::new(),
        },
        file_id: None,
        original: original.to_owned(),
    })
}

fn canvas(file: &str) -> Vec<DownloadName> {
    let parts: Vec<&str> = file.split('_').collect();
    let anon_at = if parts[0].eq_ignore_ascii_case("late") { 1 } else { 0 };
    if parts.get(anon_at) == Some(&"anon") && precedes_file(&parts, anon_at + 1) {
        let id = format!("anon_{}", parts[anon_at + 1]);
        return vec![canvas_reading(&parts[..anon_at], id, &parts[anon_at + 2..])];
    }

    let positions = student_id_positions(&parts).into_iter();
    positions.map(|at| canvas_reading(&parts[..at], parts[at].to_owned(), &parts[at + 1..])).collect()
}

/// Reads a Canvas file name that has `name_parts` before the student's `id`, and `file_parts` after it.
fn canvas_reading(mut name_parts: &[&str], id: String, file_parts: &[&str]) -> DownloadName {
    let late = ends_with_late_marker(name_parts);
    if late {
        name_parts = &name_parts[..name_parts.len() - 1];
    }
    let name = name_parts.join("_");

    let file_id: Option<u64> = file_parts[0].parse().ok();
    let original_at = if file_id.is_some() { 1 } else { 0 };
    let original = file_parts[original_at..].join("_");
    let account = Account { platform: Platform::Canvas, id, name, late, submitters: Vec::new() };
    DownloadName { account, file_id, original }
}

/// Returns the positions that the student's ID may have among the parts of a Canvas file name.
fn student_id_positions(parts: &[&str]) -> Vec<usize> {
    let is_student_id = |at: usize| is_id(parts[at]) && precedes_file(parts, at);
    let Some(at) = (1..parts.len()).find(|at| is_student_id(*at)) else { return Vec::new() };
    if is_date(&parts[at..]) {
        return Vec::new();
    }

    // Canvas removes the underscores around a number within a name, so only a name's last part can be a number.
    if parts[at - 1] == "LATE" || !is_student_id(at + 1) {
        return vec![at];
    }
    // In `team_3_1001_50001_code.zip`, the short number is a part of the group's name unless a roster says otherwise.
    let is_group_number = parts[at].len() <= 2 && parts[at + 1].len() > 2;
    if is_group_number { vec![at + 1, at] } else { vec![at, at + 1] }
}

/// Whether `parts[at]` is followed by a file ID and a file name, or by the page with a typed text or URL.
fn precedes_file(parts: &[&str], at: usize) -> bool {
    match parts.get(at + 1..) {
        Some(["text.html" | "link.html"]) => true,
        Some([file_id, _, ..]) => is_id(file_id),
        _ => false,
    }
}

/// Whether the parts before a student's ID end with Canvas's marker of a late submission.
fn ends_with_late_marker(parts: &[&str]) -> bool {
    match parts {
        [] => false,
        // A student's name may itself be "late", but then it is in lowercase and comes first.
        [only] => *only == "LATE",
        [.., last] => last.eq_ignore_ascii_case("late"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canvas_names_give_the_student_and_the_original_file_name() {
        for (file, label, late, original) in [
            ("leeanna_1001_50001_my_lab-1.zip", "leeanna_1001", false, "my_lab-1.zip"),
            ("leeanna_LATE_1001_50001_2026_7_a.zip", "leeanna_1001", true, "2026_7_a.zip"),
            ("lee--anna_late_12_345_log.rs", "lee--anna_12", true, "log.rs"),
            ("late_1001_50001_log.rs", "late_1001", false, "log.rs"),
            ("leeanna_1001_text.html", "leeanna_1001", false, "text.html"),
            ("müllerjörg_LATE_1001_link.html", "müllerjörg_1001", true, "link.html"),
            ("anon_Ab3xZ_50001_a.zip", "anon_Ab3xZ", false, "a.zip"),
            ("LATE_anon_12345_text.html", "anon_12345", true, "text.html"),
            ("7_1001_50001_a.zip", "7_1001", false, "a.zip"),
            ("team_3_1001_50001_a.zip", "team_3_1001", false, "a.zip"),
        ] {
            let name = parse(file).expect(file);
            assert_eq!((&*name.account.label(), name.account.late, &*name.original), (label, late, original));
        }
        assert_eq!(parse("team_3_1001_50001_a.zip").unwrap().account.id, "1001");
    }

    #[test]
    fn moodle_names_give_the_participant_in_every_layout() {
        for (file, id, original) in [
            ("Anna Lee_2002_assignsubmission_file", "2002", None),
            ("Anna Lee_2002_assignsubmission_file_", "2002", None),
            ("Anna Lee_2002_assignsubmission_file_my_1_2_log.rs", "2002", Some("my_1_2_log.rs")),
            ("Participant_2002_assignsubmission_onlinetext_onlinetext.html", "2002", Some("onlinetext.html")),
            ("Team 1-Anna Lee_2002_assignsubmission_file_", "2002", None),
            ("Default group_assignsubmission_file", "", None),
        ] {
            let name = parse(file).expect(file);
            assert_eq!((&*name.account.id, &*name.original), (id, original.unwrap_or(file)));
        }
    }

    #[test]
    fn other_names_are_not_parsed() {
        for file in [
            "anna.zip",
            "lee_7_log.rs",
            "lab_07_2026_anna.zip",
            "anna_2026_10_30.zip",
            "team_1_2",
            "anon",
            ".._assignsubmission_file",
        ] {
            assert_eq!(parse(file), None, "{file}");
        }
    }
}
