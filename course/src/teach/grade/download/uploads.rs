//! Groups the files of a class by student. The input is a directory or a `.zip`, either in the layout of a
//! platform's download, or with one directory or archive per student.

use super::file_kinds::is_os_metadata;
use super::identify::{KnownClass, platform_names};
use super::{archive, submitters};
use crate::teach::grade::download::upload::{Upload, UploadedFile, name_of, numbered, upload_order};
use crate::teach::grade::platform::account::{self, DownloadName, Platform, StudentKey, normalized};
use anyhow::{Context, Result, bail};
use course_run::lab::Folder;
use simnet::text::warn;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// The uploads of a class.
#[derive(Default)]
pub struct Download {
    /// One upload per student, sorted by name.
    pub uploads: Vec<Upload>,
    /// The submissions that the download's index lists, but whose files it lacks.
    pub missing: Vec<Upload>,
    /// The names of the files that may belong to another account than that of their upload.
    pub ambiguous: Vec<String>,
    /// The names of the uploads that lie beside those of a platform, but did not come from there.
    pub added: Vec<String>,
    /// The names of the files that are no uploads, such as a roster.
    pub ignored: Vec<String>,
    /// The private directories into which `.zip` downloads were extracted. Dropping them deletes the files.
    _extracted: Vec<TempDir>,
}

/// Returns one upload per student in `path`.
///
/// Symlinks and unsupported archives are included, so that the results table explains why they earned no
/// points.
pub fn all(path: &Path, known: &KnownClass) -> Result<Download> {
    let mut extracted = Vec::new();
    // The instructor chose this path, so it is safe to follow if it is a symlink.
    let real = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let has_platform_name = account::parse(&name_of(&real))
        .is_some_and(|name| real.is_file() || name.account.platform == Platform::Moodle);
    let entries =
        if has_platform_name && real.exists() { vec![real] } else { open(path, known, &mut extracted)? };
    if is_work_of_one_student(&entries, known) {
        bail!(
            "{} contains the work of one student, not a class; next: name it after the student, as in anna.zip, put it into a directory, and grade that; if the class is already graded, put it into override/ in the results instead, and grade the whole class again",
            path.display()
        );
    }

    let (mut downloads, others): (Vec<PathBuf>, Vec<PathBuf>) =
        entries.into_iter().partition(|entry| is_download(entry));
    downloads.sort_by_key(|download| upload_order(download));
    let mut listings = Vec::new();
    for download in downloads {
        listings.push(open(&download, known, &mut extracted)?);
    }
    listings.push(others);

    let download = grouped(listings, known)?;
    for file in &download.ignored {
        warn(format_args!("ignored {file}: not a directory or an archive"));
    }
    if download.uploads.is_empty() {
        bail!(
            "{} contains no submissions; expected one directory, .zip or .tar.gz per student",
            path.display()
        );
    }
    Ok(Download { _extracted: extracted, ..download })
}

/// Returns one upload per student among the entries of `dir`, which need not exist.
pub fn in_dir(dir: &Path, known: &KnownClass) -> Result<Download> {
    if !dir.exists() {
        return Ok(Download::default());
    }
    let entries =
        list(dir).with_context(|| format!("cannot read {}; expected a directory", dir.display()))?;
    grouped(vec![entries], known)
}

/// Whether `entries` are the top of a student's workspace or lab. A class's directory may contain a copy of the
/// lab too, but then it also contains the uploads of students.
fn is_work_of_one_student(entries: &[PathBuf], known: &KnownClass) -> bool {
    let is_lab = |path: &PathBuf| known.labs.contains(&name_of(path));
    let is_upload = |path: &PathBuf| {
        account::parse(&name_of(path)).is_some() || list(path).is_ok_and(|inside| inside.iter().any(is_lab))
    };
    entries.iter().any(|entry| is_lab(entry) || entry.ends_with("src")) && !entries.iter().any(is_upload)
}

/// Whether `entries` include a lab's directory, `src`, or a Rust file without a platform's prefix.
fn has_sources(entries: &[PathBuf], known: &KnownClass) -> bool {
    entries.iter().map(|entry| name_of(entry)).any(|name| {
        known.labs.contains(&name)
            || name == "src"
            || (name.ends_with(".rs") && account::parse(&name).is_none())
    })
}

/// Returns the entries that may be a student's upload, which excludes files such as a roster.
fn possible_uploads(entries: &[PathBuf]) -> Vec<&PathBuf> {
    let is_upload = |name: &str| {
        name.ends_with(".rs")
            || archive::is_archive(name)
            || archive::unsupported_extension(name).is_some()
            || account::parse(name).is_some()
    };
    entries.iter().filter(|entry| !entry.is_file() || is_upload(&name_of(entry))).collect()
}

/// Returns the entries of a directory or a `.zip`, which is extracted into a new element of `extracted`.
fn open(path: &Path, known: &KnownClass, extracted: &mut Vec<TempDir>) -> Result<Vec<PathBuf>> {
    let name = name_of(path);
    let is_zip = path.is_file() && archive::is_zip(&name);
    let mut entries = if is_zip {
        let folder = archive::extract(path).with_context(|| format!("cannot extract {}", path.display()))?;
        let entries = list(folder.path())?;
        extracted.push(folder);
        entries
    } else {
        list(path).with_context(|| {
            format!(
                "cannot read {}; expected a directory with one subdirectory or archive per student, or a .zip of such a directory",
                path.display()
            )
        })?
    };

    // Zipping a directory puts the directory itself into the archive, possibly with its parents.
    while let [only] = possible_uploads(&entries)[..]
        && only.is_dir()
        && !only.is_symlink()
        && !entries.iter().any(|entry| entry.ends_with(submitters::GRADESCOPE_INDEX))
        && (is_zip
            || name_of(only).eq_ignore_ascii_case("submissions")
            || account::is_class_export(&name_of(only)))
    {
        let inside = list(only)?;
        let is_student = is_student_dir(only, &inside, known);
        if is_student && archive::stem(&name) != Some(&name_of(only)) && !is_download(only) {
            break;
        }
        entries = inside;
    }
    Ok(entries)
}

/// Whether `dir`, which has these entries, looks like the directory of one student and not that of a class.
fn is_student_dir(dir: &Path, entries: &[PathBuf], known: &KnownClass) -> bool {
    if has_sources(entries, known) || has_sources(&[dir.to_owned()], known) {
        return true;
    }
    let name = name_of(dir);
    if account::parse(&name).is_some() || known.rows.contains(&normalized(&name)) {
        return true;
    }
    possible_uploads(entries).len() <= 1 && !entries.iter().any(|entry| entry.is_dir())
}

fn list(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut paths =
        fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    paths.retain(|path| !is_os_metadata(&name_of(path)));
    paths.sort();
    Ok(paths)
}

/// Whether `path` is a platform's download for a whole class, zipped or extracted, and not one student's work.
fn is_download(path: &Path) -> bool {
    let name = name_of(path);
    if path.is_symlink() || account::parse(&name).is_some() {
        return false;
    }
    let names: Vec<String> = if path.is_dir() {
        list(path).unwrap_or_default().iter().map(|entry| name_of(entry)).collect()
    } else {
        archive::top_level_names(path).into_iter().filter(|name| !is_os_metadata(name)).collect()
    };
    let wraps_export =
        name.starts_with("submissions") && names.iter().any(|name| account::is_class_export(name));
    if wraps_export || (account::is_class_export(&name) && !names.is_empty()) {
        return true;
    }

    let parsed: Vec<DownloadName> = names.iter().filter_map(|name| account::parse(name)).collect();
    let students: BTreeSet<&str> = parsed.iter().map(|name| &*name.account.id).collect();
    if 2 * parsed.len() <= names.len() || names.iter().any(|name| is_source_dir(Path::new(name))) {
        return false;
    }

    // A student's own file may look like one of Canvas's, so a download of only one student counts only if it
    // has the name that Canvas gives it.
    students.len() > 1
        || name.to_lowercase().contains("submissions")
        || parsed[0].account.platform == Platform::Moodle
}

/// Whether `path` is named like a directory at the top of a student's work.
fn is_source_dir(path: &Path) -> bool {
    Folder::read(path).is_some() || path.ends_with("src")
}

/// A file or directory that a platform has named.
struct PlatformFile {
    /// The position of its download, which is higher for a later one.
    download: usize,
    name: DownloadName,
    path: PathBuf,
}

impl PlatformFile {
    fn key(&self) -> StudentKey {
        account::key(&self.name.account.label(), Some(&self.name.account))
    }
}

/// Groups the entries of several downloads, oldest first, by student.
fn grouped(listings: Vec<Vec<PathBuf>>, known: &KnownClass) -> Result<Download> {
    // A download may be present both zipped and extracted, so an entry replaces an earlier one of the same name.
    let mut entries: BTreeMap<String, (usize, PathBuf)> = BTreeMap::new();
    let mut parsed = BTreeMap::new();
    let mut known = known.clone();
    let mut indexed = BTreeMap::new();
    let mut missing = Vec::new();
    let mut ambiguous = Vec::new();
    for (download, mut paths) in listings.into_iter().enumerate() {
        for upload in submitters::take_uploads(&mut paths)? {
            if upload.files.is_empty() {
                missing.push(upload);
            } else {
                indexed.insert(upload.key(), upload);
            }
        }
        let names = platform_names(&paths, &known);
        for (file, name) in &names {
            if !known.is_ambiguous(file) {
                known.add_account(&name.account);
            }
        }
        ambiguous.extend(names.keys().filter(|file| known.is_ambiguous(file)).cloned());
        parsed.extend(names);
        entries.extend(paths.into_iter().map(|path| (name_of(&path), (download, path))));
    }

    let mut from_platform = Vec::new();
    let mut ignored = Vec::new();
    let mut named: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    for (file, (download, path)) in entries {
        if let Some(name) = parsed.remove(&file) {
            from_platform.push(PlatformFile { download, name, path });
        } else if path.is_dir() || path.is_symlink() {
            named.entry(file).or_default().push(path);
        } else if let Some(stem) = archive::stem(&file) {
            named.entry(stem.to_owned()).or_default().push(path);
        } else if file.ends_with(".rs") || archive::unsupported_extension(&file).is_some() {
            named.entry(file).or_default().push(path);
        } else {
            ignored.push(file);
        }
    }

    let mut added = Vec::new();
    for path in named.values().flatten() {
        // The index of Gradescope or Classroom 50 need not list every directory of the download.
        if !from_platform.is_empty() || (!indexed.is_empty() && !path.is_dir()) {
            added.push(name_of(path));
        }
    }

    let mut uploads = grouped_by_account(from_platform);
    uploads.extend(indexed.into_values());
    let positions: BTreeMap<String, usize> = uploads
        .iter()
        .enumerate()
        .rev()
        .map(|(position, upload)| (normalized(&upload.student), position))
        .collect();
    for (student, paths) in with_repeated_uploads_merged(named) {
        let upload = upload_without_account(student, paths);
        // For `similar` and `interview`, an instructor copies the overrides beside the download.
        match positions.get(&normalized(&upload.student)) {
            Some(&earlier) => {
                added.push(upload.files[0].name.clone());
                uploads[earlier].append(upload);
            }
            None => uploads.push(upload),
        }
    }
    uploads.sort_by(|one, other| one.student.cmp(&other.student));
    Ok(Download { uploads, missing, ambiguous, added, ignored, ..Download::default() })
}

/// Returns one upload per student, with the name and the account of the student's newest file.
fn grouped_by_account(mut from_platform: Vec<PlatformFile>) -> Vec<Upload> {
    order_by_file_id(&mut from_platform);
    from_platform.sort_by_cached_key(|file| (file.download, file.name.file_id, upload_order(&file.path)));

    let mut uploads: BTreeMap<StudentKey, Upload> = BTreeMap::new();
    for PlatformFile { download, name, path } in from_platform {
        let DownloadName { account, original, .. } = name;
        let key = account::key(&account.label(), Some(&account));
        let mut files = uploads.remove(&key).map(|upload| upload.files).unwrap_or_default();
        files.push(UploadedFile { path, name: original, attempt: download });
        uploads.insert(key, Upload { student: account.label(), account: Some(account), files });
    }
    uploads.into_values().collect()
}

/// Renumbers the downloads of each student by Canvas's file IDs, because their names and times may be misleading.
fn order_by_file_id(files: &mut [PlatformFile]) {
    let mut highest_ids: BTreeMap<StudentKey, BTreeMap<usize, Option<u64>>> = BTreeMap::new();
    for file in files.iter() {
        let highest = highest_ids.entry(file.key()).or_default().entry(file.download).or_default();
        *highest = file.name.file_id.max(*highest);
    }

    for file in files {
        let of_student = &highest_ids[&file.key()];
        if of_student.values().all(Option::is_some) {
            let own = of_student[&file.download];
            file.download = of_student.values().filter(|id| **id < own).count();
        }
    }
}

/// Returns an upload in which each of `paths` is a separate attempt.
fn upload_without_account(student: String, mut paths: Vec<PathBuf>) -> Upload {
    paths.sort_by_key(|path| upload_order(path));
    let mut files = Vec::new();
    for (attempt, path) in paths.into_iter().enumerate() {
        files.push(UploadedFile { name: name_of(&path), path, attempt });
    }
    Upload { student, account: None, files }
}

/// Treats `anna (1)` as a repeated upload of `anna` if that exists too. Otherwise the number may be a team's.
/// Names that differ only in their Unicode normal form are merged too.
fn with_repeated_uploads_merged(named: BTreeMap<String, Vec<PathBuf>>) -> BTreeMap<String, Vec<PathBuf>> {
    let spellings: BTreeMap<String, &String> = named.keys().map(|name| (normalized(name), name)).collect();
    let mut students: BTreeMap<String, Vec<PathBuf>> = BTreeMap::new();
    for (name, paths) in &named {
        let (first, _) = numbered(name);
        let student = *spellings.get(&normalized(first)).unwrap_or(&spellings[&normalized(name)]);
        students.entry(student.to_owned()).or_default().extend(paths.iter().cloned());
    }
    students
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tree::{self, File, Tree};

    const CANVAS: [&str; 6] = [
        "ada_LATE_1001_50001_code.zip",
        "ada_LATE_1001_50002_log-1.rs",
        "ada_1002_50003_report.pdf",
        "ben_1003_text.html",
        "cy_1004_50004_code/log.rs",
        "__MACOSX/._ada_1002_50003_report.pdf",
    ];
    const MOODLE: [&str; 5] = [
        "Ada A_11_assignsubmission_file/code.zip",
        "Ada A_11_assignsubmission_onlinetext/onlinetext.html",
        "Ada A_12_assignsubmission_file_/log.rs",
        "Ben B_13_assignsubmission_file_log.rs",
        "Ben B_13_assignsubmission_file_report.pdf",
    ];

    fn empty_files(prefix: &str, paths: &[&str]) -> Tree {
        paths.iter().map(|path| (format!("{prefix}{path}"), File::from(String::new()))).collect()
    }

    fn course() -> KnownClass {
        KnownClass::new(vec!["07-paxos".to_owned()])
    }

    /// Returns each student in `path` with the number of uploaded files, as in `anna: 2`.
    fn students_of(path: &Path, known: &KnownClass) -> Vec<String> {
        let uploads = all(path, known).unwrap().uploads;
        uploads.iter().map(|upload| format!("{}: {}", upload.student, upload.files.len())).collect()
    }

    fn students(path: &Path) -> Vec<String> {
        students_of(path, &course())
    }

    /// Returns the students in a directory with these archives, each of which contains the same Rust file.
    fn students_in_archives(names: &[&str], known: &KnownClass) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        for name in names {
            tree::write_zip(&folder.path().join(format!("{name}.zip")), &empty_files("", &["src/a.rs"]))
                .unwrap();
        }
        students_of(folder.path(), known)
    }

    #[test]
    fn names_that_only_resemble_a_platforms_are_never_merged() {
        for names in [
            &["lab_7_1001_anna", "lab_7_1002_ben"][..],
            &["lab_7_1001_anna"],
            &["anna_2026_10_30", "ben_2026_11_02"],
            &["anna_6824_10_lab", "ben_6824_11_lab"],
            &["cs_6824_1001_anna", "cs_6824_1002_ben"],
        ] {
            let expected: Vec<String> = names.iter().map(|name| format!("{name}: 1")).collect();
            assert_eq!(students_in_archives(names, &course()), expected);
        }
    }

    #[test]
    fn classmates_and_earlier_results_decide_doubtful_canvas_names() {
        let names = ["ada_1001_5_old", "ada_1001_6_new", "ben_1002_7_code"];
        assert_eq!(students_in_archives(&names, &course()), ["ada_1001: 2", "ben_1002: 1"]);
        let out = tempfile::tempdir().unwrap();
        let results = r#"{"students": [{"student": "cs_6824_1001_anna", "datetime": "2026-06-01T14:32:01Z"},
            {"student": "Lee, Ada_7", "account": {"platform": "canvas", "id": "7", "name": "Lee, Ada", "late": false}}]}"#;
        fs::write(out.path().join("results.json"), results).unwrap();
        let known = course().with_students(out.path(), None);
        assert_eq!(students_in_archives(&["leeada_7_5_old", "leeada_7_6_new"], &known), ["leeada_7: 2"]);
        assert_eq!(students_in_archives(&["lab_7_1001_anna"], &known), ["lab_7_1001_anna: 1"]);
        assert_eq!(students_in_archives(&["cs_6824_1003_cy"], &known), ["cs_6824_1003_cy: 1"]);
    }

    #[test]
    fn a_zipped_class_directory_is_unwrapped_but_a_students_directory_is_not() {
        let folder = tempfile::tempdir().unwrap();
        let zip = folder.path().join("lab7.zip");
        for (files, expected) in [
            (&["submissions/anna/src/a.rs", "submissions/ben/a.rs"][..], &["anna: 1", "ben: 1"][..]),
            (&["a/b/01-anna/src/a.rs", "a/b/02-ben.zip", "roster.csv"], &["01-anna: 1", "02-ben: 1"]),
            (&["anna/07-paxos/src/a.rs", "anna/simnet/a.rs"], &["anna: 1"]),
            (&["anna/a.rs", "anna/b.rs"], &["anna: 1"]),
            (&["anna/code.zip", "anna/report.pdf"], &["anna: 1"]),
        ] {
            tree::write_zip(&zip, &empty_files("", files)).unwrap();
            assert_eq!(students(&zip), expected, "{files:?}");
        }
    }

    #[test]
    fn file_ids_order_the_downloads() {
        let folder = tempfile::tempdir().unwrap();
        let files = ["submissions/ada_1001_9_new.zip", "submissions (1)/ada_1001_5_old.zip"];
        tree::write(folder.path(), &empty_files("", &files)).unwrap();

        let uploads = all(folder.path(), &course()).unwrap().uploads;

        assert_eq!(uploads[0].attachment().unwrap().name, "new.zip");
    }

    #[test]
    fn only_the_roster_tells_a_groups_number_from_an_id() {
        const GROUPS: &str = "name,canvas_user_id,group_name\nAda,1001,Team_101\nBen,101,Red\n";
        const GRADES: &str = "Student,ID,Section\nAda,1001,A\nBen,101,A\nCy,12,A\n";
        for (file, roster, expected) in [
            ("team_101_1001_50001_a.zip", Some(GROUPS), Some("team_101_1001")),
            ("red_101_1001_50001_a.zip", Some(GROUPS), Some("red_101")),
            ("team_101_1001_50001_a.zip", Some(GRADES), None),
            ("team_101_1001_50001_a.zip", None, None),
            ("team_3_1001_50001_a.zip", None, Some("team_3_1001")),
            ("ada_1001_50001_2026_a.zip", Some(GRADES), Some("ada_1001")),
            ("ada_1001_50001_2026_a.zip", Some("ada\n"), Some("ada_1001")),
            ("cy_12_1001_7_a.zip", Some(GRADES), Some("cy_12")),
        ] {
            let folder = tempfile::tempdir().unwrap();
            tree::write(folder.path(), &empty_files("", &[file, "dee_1004_50004_a.zip"])).unwrap();
            let roster =
                roster.map(|text| crate::teach::grade::platform::roster::parse::roster(text).unwrap());

            let download =
                all(folder.path(), &course().with_students(folder.path(), roster.as_ref())).unwrap();

            let upload = download.uploads.iter().find(|upload| upload.student != "dee_1004").unwrap();
            let found = if download.ambiguous.is_empty() { Some(upload.student.as_str()) } else { None };
            assert_eq!(found, expected, "{file}");
            assert!(upload.attachment().is_some(), "{file}");
        }
    }

    #[test]
    fn repeat_number_is_split_from_the_name() {
        assert_eq!(numbered("anna (12)"), ("anna", 12));
        assert_eq!(numbered("anna(1)"), ("anna", 1));
        for name in ["anna", "(1)", "anna (b)", "anna ()"] {
            assert_eq!(numbered(name), (name, 0));
        }
    }

    #[test]
    fn a_download_gives_the_same_students_whether_zipped_or_extracted() {
        for (files, expected) in [
            (&CANVAS[..], &["ada_1001: 2", "ada_1002: 1", "ben_1003: 1", "cy_1004: 1"][..]),
            (&MOODLE, &["Ada A_11: 2", "Ada A_12: 1", "Ben B_13: 2"]),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let (class, zip) = (folder.path().join("class"), folder.path().join("class/submissions.zip"));
            tree::write(&class, &empty_files("", files)).unwrap();
            assert_eq!(students(&class), expected, "extracted");
            tree::write_zip(&zip, &empty_files("", files)).unwrap();
            assert_eq!(students(&zip), expected, "zipped");
            assert_eq!(students(&class), expected, "both in one directory");
            tree::write_zip(&zip, &empty_files("Lab 7/", files)).unwrap();
            assert_eq!(students(&zip), expected, "zipped again with its directory");
        }
    }

    #[test]
    fn uploads_without_a_platform_are_grouped_by_name() {
        let folder = tempfile::tempdir().unwrap();
        let files = [
            "anna.zip",
            "anna (1).zip",
            "team (1)/a",
            "team (2)/a",
            "lab_7_2026_bo.zip",
            "lab_7_2026_cy.zip",
        ];
        tree::write(folder.path(), &empty_files("", &files)).unwrap();
        let expected = ["anna: 2", "lab_7_2026_bo: 1", "lab_7_2026_cy: 1", "team (1): 1", "team (2): 1"];
        assert_eq!(students(folder.path()), expected);
    }

    #[test]
    fn the_archive_of_one_student_is_not_mistaken_for_a_class() {
        let folder = tempfile::tempdir().unwrap();
        let zip = |name: &str| {
            tree::write_zip(&folder.path().join(name), &empty_files("", &["07-paxos/src/a.rs"])).unwrap();
            folder.path().join(name)
        };
        assert_eq!(students(&zip("ada_1001_50001_code.zip")), ["ada_1001: 1"]);
        let error = all(&zip("ada.zip"), &course()).err().unwrap().to_string();
        assert!(error.contains("the work of one student"), "{error}");
    }
}
