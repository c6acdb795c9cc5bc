//! Decides which file names really come from a learning platform.
//!
//! `lab_7_1001_anna.zip` and `lab_7_1002_ben.zip` have the form of two Canvas files of the user with ID 7. Merging
//! two students would lose a score, so a doubtful name counts as a student of its own.

use super::upload::{Upload, UploadedFile, name_of, numbered};
use super::{archive, sources};
use crate::teach::grade::platform::account::{self, Account, DownloadName, Platform, StudentKey};
use crate::teach::grade::platform::roster::{Roster, is_named_after, simplified};
use course_run::workspace::files;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// A Canvas ID with at most this many digits is more likely to be the number of a lab or a month.
const MAX_SHORT_ID_DIGITS: usize = 2;

/// What is known about a class before its uploads are read.
#[derive(Clone, Default)]
pub struct KnownClass {
    /// The names of the course's lab directories, such as `07-paxos`.
    pub labs: Vec<String>,
    /// The names of the accounts on the roster and in earlier results, by their platform and ID.
    names: BTreeMap<(Platform, String), Vec<String>>,
    /// The [normalized](account::normalized) names of the rows in earlier results.
    pub rows: Vec<String>,
    /// The roster of this run or of an earlier one.
    roster: Option<Roster>,
    /// The false Canvas accounts in the names of those rows, such as `lab_7` in `lab_7_1001_anna`.
    false_accounts: BTreeSet<String>,
}

impl KnownClass {
    /// Describes a class of which only the course's labs are known.
    pub fn new(labs: Vec<String>) -> Self {
        KnownClass { labs, ..KnownClass::default() }
    }

    /// Adds the students in the results directory `out` and on the roster.
    pub fn with_students(mut self, out: &Path, roster: Option<&Roster>) -> Self {
        for member in roster.iter().flat_map(|roster| &roster.members) {
            self.add_account(&member.account);
        }
        self.roster = roster.cloned();

        let results: Value = files::read_json(&out.join("results.json")).unwrap_or_default();
        for row in ["students", "not_graded"].iter().filter_map(|key| results[key].as_array()).flatten() {
            let student = row["student"].as_str().unwrap_or_default();
            self.rows.push(account::normalized(student));
            if let Ok(account) = serde_json::from_value(row["account"].clone()) {
                self.add_account(&account);
            }
            // A result without a time is named after its upload even if that came from a platform.
            let has_time = row["datetime"].as_str().is_some_and(|time| !time.is_empty());
            if has_time && let Some(name) = account::parse(student) {
                self.false_accounts.insert(name.account.label());
            }
        }
        self
    }

    /// Adds the account of a student who is certainly in the class.
    pub fn add_account(&mut self, account: &Account) {
        self.names.entry((account.platform, account.id.clone())).or_default().push(account.name.clone());
    }

    /// Returns the one of a file's `readings` that names a known group or student.
    fn choose<'r>(&self, readings: &'r [DownloadName]) -> Option<&'r DownloadName> {
        let Some(roster) = &self.roster else {
            return readings.iter().find(|reading| self.confirms(&reading.account));
        };

        let mut of_student = None;
        for reading in readings {
            let account = &reading.account;
            let owners = roster.owners(&account.label(), Some(account));
            if roster.is_group(&account.name) {
                let is_member = owners.iter().any(|owner| owner.account.id == account.id);
                if is_member || roster.platform() != Platform::Canvas {
                    return Some(reading);
                }
            } else if owners.iter().any(|owner| owner.may_be_called(&account.name)) {
                of_student = of_student.or(Some(reading));
            }
        }
        of_student
    }

    /// Whether the platform's `file` may belong to two accounts, and nothing shows which one is right.
    pub fn is_ambiguous(&self, file: &str) -> bool {
        let readings = account::readings(file);
        let [first, second] = &readings[..] else { return false };
        // The longer name comes first only if it ends in a number that is too short for an ID.
        let has_group_number = first.account.name.len() > second.account.name.len();
        !has_group_number && self.choose(&readings).is_none()
    }

    /// Whether a known student has the ID of `account` and a matching name.
    fn confirms(&self, account: &Account) -> bool {
        let names = self.names.get(&(account.platform, account.id.clone()));
        names.into_iter().flatten().any(|name| is_named_after(&account.name, name))
    }
}

/// An entry of a listing, and its parsed name.
struct Entry<'a> {
    path: &'a Path,
    name: DownloadName,
}

/// Parses the names in one directory or `.zip` that come from a platform. The keys are the file names.
pub fn platform_names(listing: &[PathBuf], known: &KnownClass) -> BTreeMap<String, DownloadName> {
    let mut by_id: BTreeMap<StudentKey, Vec<Entry>> = BTreeMap::new();
    for path in listing {
        let readings = account::readings(&name_of(path));
        if let Some(name) = known.choose(&readings).or(readings.first()).cloned() {
            let key = account::key(&name.account.label(), Some(&name.account));
            by_id.entry(key).or_default().push(Entry { path, name });
        }
    }
    by_id.retain(|_, entries| is_consistent(entries));

    let canvas_names: BTreeSet<String> = by_id
        .values()
        .map(|entries| &entries[0].name.account)
        .filter(|account| account.platform == Platform::Canvas)
        .map(|account| simplified(&account.name))
        .collect();
    let classmates = canvas_names.len().saturating_sub(1);

    by_id
        .into_values()
        .filter(|entries| is_plausible(entries, classmates, known))
        .flatten()
        .map(|entry| (name_of(entry.path), entry.name))
        .collect()
}

/// Whether entries with the same user ID have the same student's name, and each file ID belongs to one file.
fn is_consistent(entries: &[Entry]) -> bool {
    entries.iter().all(|one| entries.iter().all(|other| !are_in_conflict(&one.name, &other.name)))
}

/// Whether two file names have different students' names, or the same file ID for different files.
fn are_in_conflict(one: &DownloadName, other: &DownloadName) -> bool {
    if simplified(&one.account.name) != simplified(&other.account.name) {
        return true;
    }
    one.file_id.is_some() && one.file_id == other.file_id && stem(one) != stem(other)
}

/// Whether there is enough evidence that entries with the same user ID are one student's. `classmates` is the
/// number of other Canvas names in the listing, which a prefix that the whole class shares does not have.
fn is_plausible(entries: &[Entry], classmates: usize, known: &KnownClass) -> bool {
    let account = &entries[0].name.account;
    let is_unmistakable = |entry: &Entry| entry.name.account.late || entry.name.file_id.is_none();
    let is_known =
        known.confirms(account) || known.roster.as_ref().is_some_and(|roster| roster.is_group(&account.name));
    if entries.iter().any(is_unmistakable) || account.id.starts_with("anon_") || is_known {
        return true;
    }
    let files = entries.iter().map(|entry| stem(&entry.name)).collect::<BTreeSet<_>>().len();
    if known.false_accounts.contains(&account.label()) {
        false
    } else if account.id.len() <= MAX_SHORT_ID_DIGITS {
        classmates >= files
    } else {
        2 * classmates >= files || files == 1 || !has_competing_code(entries)
    }
}

/// Whether two differently named archives or directories contain a Rust file of the same name, as the
/// submissions of two students would.
fn has_competing_code(entries: &[Entry]) -> bool {
    let mut owners: BTreeMap<String, &str> = BTreeMap::new();
    for Entry { path, name } in entries {
        let files = vec![UploadedFile { path: path.to_path_buf(), name: name.original.clone(), attempt: 0 }];
        let sources = sources::read(&Upload { student: String::new(), account: None, files }, &[]).sources;
        let is_loose_file = path.is_file() && !archive::is_archive(&name.original);
        if is_loose_file {
            continue;
        }

        for file in sources.iter().flat_map(|source| source.found.files.keys()) {
            let first_owner = *owners.entry(name_of(Path::new(file))).or_insert(stem(name));
            if first_owner != stem(name) {
                return true;
            }
        }
    }
    false
}

/// Returns the student's name for a file without its archive extension and the number of a repeated upload, so
/// that `code.zip`, `code-1.zip` and `code (1).zip` all give `code`.
fn stem(name: &DownloadName) -> &str {
    let (stem, _) = numbered(archive::stem(&name.original).unwrap_or(&name.original));
    match stem.rsplit_once('-') {
        Some((original, number)) if number.len() == 1 && number.parse::<u8>().is_ok() => original,
        _ => stem,
    }
}
