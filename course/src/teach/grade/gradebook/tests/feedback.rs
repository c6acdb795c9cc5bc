//! Tests the archives in which reports go back to Canvas and Moodle.

use super::*;
use crate::teach::grade::download::archive;
use std::io::{Cursor, Read};

fn unzipped(bytes: Vec<u8>) -> BTreeMap<String, Vec<u8>> {
    let mut archive = zip::ZipArchive::new(Cursor::new(bytes)).unwrap();
    let mut entries = BTreeMap::new();
    for index in 0..archive.len() {
        let mut entry = archive.by_index(index).unwrap();
        let mut bytes = Vec::new();
        entry.read_to_end(&mut bytes).unwrap();
        entries.insert(entry.name().unwrap().into_owned(), bytes);
    }
    entries
}

impl Results {
    /// Writes the archives from the stored results. Returns the warnings, and what is printed about the archives.
    fn return_reports(&self) -> (String, String) {
        let out = self.folder.path();
        let mut book = Gradebook::open(out, &self.selection, &[], None, None).unwrap();
        book.load_manual_points(&[]).unwrap();
        let rows = book.rows();
        class_files::class(out, &book, &rows).unwrap();
        let feedback = book.feedback(&rows);
        let advice = results::reports_archive::write(out, &self.selection, &feedback.reports).unwrap();
        (warnings::about_feedback(&feedback).join("\n"), advice)
    }

    fn entries(&self, archive: &str) -> BTreeMap<String, Vec<u8>> {
        unzipped(fs::read(self.folder.path().join(archive)).unwrap())
    }

    fn names(&self, archive: &str) -> Vec<String> {
        self.entries(archive).into_keys().collect()
    }

    fn page(&self, archive: &str, name: &str) -> String {
        let mut bytes = self.entries(archive).remove(name).unwrap();
        if name.ends_with(".zip") {
            bytes = unzipped(bytes).remove("report.html").unwrap();
        }
        String::from_utf8(bytes).unwrap()
    }
}

const FOR_CANVAS: &str = "canvas-reports.zip";
const FOR_MOODLE: &str = "moodle-reports.zip";

#[test]
fn canvas_finds_the_student_and_the_file_in_the_first_two_numbers() {
    let results = Results::new();
    let uploads = [
        ("leeanna_LATE_1001_51_07_2026.zip", 1),
        ("team_3_1002_52_code.tar.gz", 2),
        ("7_1003_53_link.rs", 3),
        ("LATE_anon_Ab3xZ_54_code.ZIP", 4),
        ("cy_1005_text.html", 0),
    ];
    results.grade(&uploads, None, None).unwrap();

    let (warnings, advice) = results.return_reports();

    let names = [
        "anon_Ab3xZ_54_report.zip",
        "leeanna_1001_51_report.zip",
        "student_1003_53_report.html",
        "team_1002_52_report.tar.gz",
    ];
    assert_eq!(results.names(FOR_CANVAS), names);
    assert!(warnings.ends_with(": cy_1005"), "{warnings}");
    assert!(advice.contains("has 4 reports") && !advice.contains("deadline"), "{advice}");
    assert!(!results.folder.path().join(FOR_MOODLE).exists());

    // Each report has the type of the file whose name Canvas gives it.
    assert_eq!(results.page(FOR_CANVAS, names[1]), results.read("students/leeanna_1001/index.html"));
    assert!(results.page(FOR_CANVAS, names[2]).starts_with("<!-- This is your report."));
    let download = results.folder.path().join("code.tar.gz");
    fs::write(&download, &results.entries(FOR_CANVAS)[names[3]]).unwrap();
    let page = &archive::read(&download, &|_| true).unwrap().files["report.html"];
    assert!(String::from_utf8_lossy(page).contains("2 of 6 points"));
}

#[test]
fn report_is_attached_to_an_archive_of_the_latest_download() {
    let mut all = upload("ada_1001_5_old.zip");
    let mut latest = upload("ada_1001_7_code.zip");
    latest.files.extend(upload("ada_1001_8_report.pdf").files);
    all.append(latest);
    all.append(upload("by-mail.zip"));
    assert_eq!(all.attachment().unwrap().id, 7);

    let mut loose = upload("ada_1001_9_log.rs");
    loose.files.extend(upload("ada_1001_10_report.pdf").files);
    all.append(loose);
    assert_eq!(all.attachment().unwrap().id, 9);
}

#[test]
fn moodle_finds_the_participant_after_the_first_underscore() {
    let results = Results::new();
    let roster = MOODLE.replace(",Group,", ",Cohort,");
    let manual = "student,comment\n11,Well done\nCy Do,Please come to see me\n";
    let flags = Flags { roster: Some(&roster), manual: &[manual], ..Flags::default() };
    results.add_override("Ben Bo.zip");
    results.run(&[("Anna_2_Lee_11_assignsubmission_file", 6)], flags).unwrap();

    assert_eq!(results.return_reports().0, "");

    let names = ["Anna 2 Lee_11", "Ben Bo_12", "Cy Do_13"]
        .map(|id| format!("{id}_assignsubmission_file_/report.html"));
    assert_eq!(results.names(FOR_MOODLE), names);
    let page = results.page(FOR_MOODLE, &names[0]);
    assert!(page.contains("Well done") && !page.contains("see me") && !page.contains("Ben"), "{page}");
}

#[test]
fn group_gets_one_report_without_what_concerns_only_one_member() {
    let results = Results::new();
    let name = "Red 1_13_assignsubmission_file_/report.html";
    let run = |manual| {
        let flags = Flags { roster: Some(MOODLE), manual: &[manual], ..Flags::default() };
        results.run(&[("Red 1_13_assignsubmission_file", 4)], flags).unwrap();
        results.return_reports().0
    };

    assert_eq!(run("student,design/4,comment\nRed_1,3,Clear\n"), "");
    assert_eq!(results.names(FOR_MOODLE), [name]);
    assert!(results.page(FOR_MOODLE, name).contains("7 of 10 points"));

    // Cy's participant ID equals the ID of the other group.
    let warnings = run("student,design/4,comment\n11,3,\n12,1,You were absent\n13,0,Where is your work?\n");
    assert!(warnings.contains("the whole group would see them") && warnings.contains("Cy Do"), "{warnings}");
    assert_eq!(results.names(FOR_MOODLE), [name]);
    let page = results.page(FOR_MOODLE, name);
    assert!(page.contains("4 of 6 points") && !page.contains("absent") && !page.contains("Where"), "{page}");
}

#[test]
fn result_that_is_held_back_or_outdated_has_no_report() {
    let results = Results::new();
    results.grade(&[("ada_1001_5_a.zip", 1), ("ben_1002_6_a.zip", 2)], None, None).unwrap();
    results.edit_marks("ada_1001", |marks| {
        marks["doubt"] = serde_json::json!({ "reasons": ["damaged"], "digest": "", "accepted": false });
    });
    results.return_reports();
    assert_eq!(results.names(FOR_CANVAS), ["ben_1002_6_report.zip"]);

    let other = Standard { first_seed: 7, ..Standard::default() };
    results.edit_marks("ben_1002", |marks| marks["standard"] = serde_json::json!(other));
    assert_eq!(results.return_reports(), (String::new(), String::new()));
    assert!(!results.folder.path().join(FOR_CANVAS).exists());
}

#[test]
fn earlier_results_suffice_for_moodle_but_not_for_canvas() {
    let results = Results::new();
    results.grade(&[("ada_1001_5_a.zip", 1), ("Ben_12_assignsubmission_file", 2)], None, None).unwrap();
    for student in ["ada_1001", "Ben_12"] {
        results.edit_marks(student, |marks| {
            marks.as_object_mut().unwrap().remove("attachment");
            marks["format"] = 4.into();
            marks["first_seed"] = 77.into();
        });
    }

    let (warnings, advice) = results.return_reports();

    assert!(warnings.contains("grade the download again") && warnings.ends_with("ada_1001"), "{warnings}");
    assert!(advice.contains("only after the last deadline") && !advice.contains(FOR_CANVAS), "{advice}");
    assert!(results.page(FOR_MOODLE, "Ben_12_assignsubmission_file_/report.html").contains("SEED=77"));
}
