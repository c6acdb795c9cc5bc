//! Tests that an upload which has been superseded does not replace its successor.

use super::{Class, FILE, require_sandbox};
use crate::fixture::{self, CommandOutput};
use std::fs::{self, File};

const GRADES: &str =
    "Student,ID,SIS Login ID,Section,Lab 1 (71)\nPoints Possible,,,,60\nAda,1001,ada1,S,\nBen,1002,ben2,S,\n";
const GROUPS: &str = "name,canvas_user_id,group_name\nAda,1001,Team_101\nBen,1002,Team_101\n";
const WORKSHEET: &str = "Identifier,Full name,Email address,Grade,Maximum Grade\nParticipant 4002,Ben Bo,bbo@example.edu,,60.00\n";

impl Class {
    /// Saves a solution that earns 6 points at `path`, which is beside the class's directory.
    fn save_right(&self, path: &str) {
        self.save(path, &self.course.read(FILE));
    }

    /// Saves a solution that earns 1 point.
    fn save_wrong(&self, path: &str) {
        self.save(path, &self.solution_with_body("0"));
    }

    fn save(&self, path: &str, text: &str) {
        let path = self.folder.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn grade_into(&self, results: &str, path: &str, flags: &[&str]) -> CommandOutput {
        let arguments = ["grade", &self.path(path), "--lab", "1", "--out", &self.path(results)];
        self.course.course(&[&arguments, flags].concat())
    }

    fn regrade(&self, path: &str) -> CommandOutput {
        self.grade_into("results", path, &[])
    }

    /// Grades the directory `download` with this roster.
    fn grade_download(&self, roster: &str) {
        fs::write(self.path("export.csv"), roster).unwrap();
        let flags = ["--roster", &self.path("export.csv"), "--assignment", "Lab 1"];
        self.grade_into("results", "download", &flags).expect(0, &[]);
    }

    fn canvas_reports(&self) -> Vec<String> {
        let archive =
            zip::ZipArchive::new(File::open(self.path("results/canvas-reports.zip")).unwrap()).unwrap();
        archive.file_names().map(|name| name.unwrap().into_owned()).collect()
    }

    #[track_caller]
    fn expect_export(&self, last_rows: &str) {
        let export = self.result("canvas.csv");
        assert!(export.ends_with(last_rows), "{export}");
    }
}

/// Returns a graded class from Canvas, in which Ada has 60 points and Ben has 10.
fn graded_class() -> Class {
    require_sandbox();
    let class = Class::new();
    class.save_right("download/ada_1001_51_counter.rs");
    class.save_wrong("download/ben_1002_52_counter.rs");
    class.grade_download(GRADES);
    class
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn attachment_ids_order_the_uploads() {
    let class = graded_class();
    class.save_right("later/ben_1002_59_counter.rs");
    class.regrade("later").expect(0, &[]);

    assert!(class.regrade("download").expect(0, &[]).stderr.contains("Skipped ben_1002"));
    class.expect_export("Ada,1001,,60\nBen,1002,,60\n");
    assert_eq!(class.canvas_reports(), ["ada_1001_51_report.html", "ben_1002_59_report.html"]);

    // Other seeds make Ben's result outdated, which is no reason to grade his earlier upload.
    fs::write(class.path("seeds"), "7").unwrap();
    class.grade_into("results", "download", &["--seeds", &class.path("seeds")]).expect(3, &["outdated"]);
    class.expect_export("Ada,1001,,60\n");

    // Ben goes back to his first version.
    class.save_wrong("download/ben_1002_60_counter.rs");
    class.regrade("download").expect(0, &[]);
    class.expect_export("Ben,1002,,10\n");
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn emailed_file_joins_the_row_and_outlasts_the_download() {
    let class = graded_class();
    class.save_right(&format!("ben2/{FILE}"));

    for path in ["ben2", "download"] {
        class.regrade(path).expect(0, &[]);

        class.expect_points(&[("ada_1001", 6), ("ben_1002", 6)]);
        assert_eq!(class.canvas_reports(), ["ada_1001_51_report.html", "ben_1002_52_report.html"]);
    }
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn known_email_does_not_hide_a_new_upload() {
    let class = graded_class();
    class.save(&format!("download/ben2/{FILE}"), &class.solution_with_body("7"));
    class.regrade("download").expect(0, &[]);

    class.save_right("download/ben_1002_59_counter.rs");
    class.regrade("download").expect(3, &["held back"]);

    class.regrade("download/ben_1002_59_counter.rs").expect(0, &[]);
    class.expect_export("Ben,1002,,60\n");
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn choice_of_the_email_outlasts_the_next_download() {
    let class = graded_class();
    class.save_right(&format!("download/ben2/{FILE}"));
    class.regrade("download").expect(0, &[]);
    for directory in ["download", "fresh"] {
        class.save(&format!("{directory}/ben_1002_59_counter.rs"), &class.solution_with_body("7"));
    }
    class.regrade("download").expect(3, &["held back"]);
    // Among other emailed files, it decides nothing.
    for student in ["ada1", "ben2"] {
        class.save_right(&format!("emails/{student}/{FILE}"));
    }
    class.regrade("emails").expect(3, &["held back"]);

    for path in ["download/ben2", "fresh", "download"] {
        class.regrade(path).expect(0, &[]);
        class.expect_export("Ben,1002,,60\n");
    }
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn upload_from_moodle_and_an_email_have_no_order() {
    require_sandbox();
    let class = Class::new();
    let upload = "Ben Bo_4002_assignsubmission_file_/counter.rs";
    class.save_right(&format!("download/bbo/{FILE}"));
    fs::write(class.path("export.csv"), WORKSHEET).unwrap();
    class.grade_into("results", "download", &["--roster", &class.path("export.csv")]).expect(0, &[]);

    class.save_wrong(&format!("moodle/{upload}"));
    for _ in 0..2 {
        class.regrade("moodle").expect(3, &["held back", "either may be the later one"]);
    }
    class.regrade("download").expect(0, &[]);
    class.regrade("moodle").expect(3, &["held back", "superseded"]);

    // The emailed file does not hide a new upload, which the instructor then chooses.
    for directory in ["download", "moodle"] {
        class.save(&format!("{directory}/{upload}"), &class.solution_with_body("7"));
    }
    class.regrade("download").expect(3, &["held back", "either may be the later one"]);
    class.grade_into("results", "moodle", &["--accept", "4002"]).expect(0, &[]);
    class.regrade("moodle").expect(0, &[]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn upload_from_moodle_without_code_does_not_hold_back_an_email() {
    require_sandbox();
    let class = Class::new();
    class.save("download/Ben Bo_4002_assignsubmission_file_/slides.pdf", "%PDF-1.7");
    fs::write(class.path("export.csv"), WORKSHEET).unwrap();
    class.grade_into("results", "download", &["--roster", &class.path("export.csv")]).expect(3, &[]);
    class.save_right(&format!("download/bbo/{FILE}"));

    for path in ["download/bbo", "download"] {
        class.regrade(path).expect(0, &[]);
    }
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn first_download_after_an_email_is_held_back() {
    require_sandbox();
    let class = Class::new();
    class.save_right(&format!("download/ben2/{FILE}"));
    class.grade_download(GRADES);
    class.save_wrong("canvas/ben_1002_52_counter.rs");

    class.regrade("canvas").expect(3, &["held back"]);
    class.save_wrong("download/ben_1002_52_counter.rs");
    class.regrade("download").expect(3, &["held back"]);

    class.regrade("download/ben2").expect(0, &[]);
    class.expect_export("Ben,1002,,60\n");
    assert_eq!(class.canvas_reports(), ["ben_1002_52_report.html"]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn newer_result_of_a_group_does_not_hide_a_members_email() {
    require_sandbox();
    let class = Class::new();
    class.save_wrong("download/team_101_1001_5001_counter.rs");
    class.grade_download(GROUPS);
    class.save_right(&format!("email/Ben/{FILE}"));
    class.regrade("email").expect(0, &[]);
    // As after a regrade or a merge, the group's result is now the newer one.
    let marks = class.result("students/Ben/marks.json").replace("\"datetime\": \"20", "\"datetime\": \"19");
    class.save("results/students/Ben/marks.json", &marks);

    class.regrade("download").expect(3, &["not graded"]);
    // Beside the download, the emailed file decides nothing.
    class.save_right(&format!("download/Ben/{FILE}"));
    class.regrade("download").expect(3, &["not graded"]);
    // Nor does it among other emailed files.
    for student in ["Ada", "Ben"] {
        class.save_right(&format!("emails/{student}/{FILE}"));
    }
    class.regrade("emails").expect(3, &["not graded"]);

    class.regrade("email").expect(0, &[]);
    class.expect_export("Ada,1001,,6\nBen,1002,,6\n");
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn later_roster_returns_the_report_on_an_email() {
    require_sandbox();
    let class = Class::new();
    class.save_wrong("download/ben_1002_52_counter.rs");
    class.save_right(&format!("email/ben2/{FILE}"));
    class.regrade("download").expect(0, &[]);
    class.regrade("email").expect(0, &[]);

    class.grade_download(GRADES);

    class.expect_export("Ben,1002,,60\n");
    assert_eq!(class.canvas_reports(), ["Ben_1002_52_report.html"]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn later_upload_by_another_member_counts_for_the_group() {
    require_sandbox();
    let class = Class::new();
    class.save_wrong("download/team_101_1001_5001_counter.rs");
    class.regrade("download").expect_usage_error(&["`team` with the ID 101", "group export"]);
    class.grade_download(GROUPS);
    class.save_right("later/team_101_1002_5009_counter.rs");

    for path in ["later", "download"] {
        class.regrade(path).expect(0, &[]);

        class.expect_export("Ada,1001,,6\nBen,1002,,6\n");
        assert_eq!(class.canvas_reports(), ["team_1002_5009_report.html"]);
    }
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn superseded_upload_without_an_id_is_held_back() {
    require_sandbox();
    let class = Class::new();
    class.save_wrong(&format!("first/ben/{FILE}"));
    class.save_right(&format!("second/ben/{FILE}"));
    class.regrade("first").expect(0, &[]);
    class.regrade("second").expect(0, &[]);

    for _ in 0..2 {
        class.regrade("first").expect(3, &["held back", "superseded"]);
    }
    class.regrade("second").expect(0, &[]);
    class.expect_points(&[("ben", 6)]);

    // Once Ben's return to the first version is accepted, the second is the superseded one.
    class.grade_into("results", "first", &["--accept", "ben"]).expect(0, &[]);
    class.regrade("first").expect(0, &[]);
    class.expect_points(&[("ben", 1)]);
    class.regrade("second").expect(3, &["held back"]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn merge_carries_the_history() {
    let class = graded_class();
    class.save_right("later/ben_1002_59_counter.rs");
    class.grade_into("newer", "later", &[]).expect(0, &[]);
    class.grade_into("older", "download", &[]).expect(0, &[]);
    let merge = |other: &str| {
        fixture::shell(class.folder.path(), &format!("cp -r {other}/students/. results/students/"))
            .expect(0, &[]);
    };

    merge("newer");
    class.regrade("download").expect(0, &[]);
    class.expect_export("Ben,1002,,60\n");

    merge("older");
    class.regrade("download").expect(3, &["superseded"]);
    class.expect_export("Ada,1001,,60\n");
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn result_without_a_history_is_ordered_by_its_attachment() {
    let class = graded_class();
    class.save_right("later/ben_1002_59_counter.rs");
    class.regrade("later").expect(0, &[]);
    fs::remove_dir_all(class.path("results/students/ben_1002/uploads")).unwrap();

    class.regrade("download").expect(0, &[]);

    class.expect_export("Ben,1002,,60\n");
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn submission_that_only_the_index_lists_is_not_graded() {
    require_sandbox();
    let class = Class::new();
    let index =
        "submission_1:\n  :submitters:\n  - :name: Ada\nsubmission_2:\n  :submitters:\n  - :name: Ben\n";
    class.submit("submission_metadata.yml", index);
    class.save_right(&format!("class/submission_1/{FILE}"));
    fs::write(class.path("export.csv"), GRADES).unwrap();

    class.grade(&["--roster", &class.path("export.csv"), "--assignment", "Lab 1"]).expect(3, &["is missing"]);

    class.expect_export("Ada,1001,,60\n");
}

#[test]
fn upload_that_is_named_after_the_lab_is_refused() {
    let class = Class::new();
    class.submit("01-counter.zip", "");

    class.grade(&["--lab", "1"]).expect_usage_error(&["01-counter.zip is named after a lab"]);

    assert!(!fs::exists(class.path("results")).unwrap());
}
