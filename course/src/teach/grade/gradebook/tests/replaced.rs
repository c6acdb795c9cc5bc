//! Tests returning to an assignment after another one was graded into the same directory.

use super::*;

const ANNA: &str = "leeanna_1001_5_a.zip";
const BEN: &str = "boben_1003_6_a.zip";

impl Results {
    fn select(&mut self, lab: &str) {
        self.selection.lab.folder = Folder::read(Path::new(lab)).unwrap();
    }

    fn path(&self, path: &str) -> PathBuf {
        self.folder.path().join(path)
    }

    /// Grades another lab, and selects the first one again.
    fn grade_another_lab(&mut self) {
        self.select("02-y");
        self.grade(&[(ANNA, 1)], None, None).unwrap();
        self.select("01-x");
    }
}

/// Returns results in which Anna has 4 points from the tests, and 2 manual points.
fn first_week() -> Results {
    let results = Results::new();
    let manual = Some("student,design/4\nalee,2\n");
    let flags = Flags { roster: Some(CANVAS), assignment: Some("Paxos"), manual, overwrite: false };
    results.run(&[(ANNA, 4)], flags).unwrap();
    results
}

#[test]
fn reports_return_unchanged_even_without_the_summary() {
    let mut results = first_week();
    let before = tree::read_dir(results.folder.path(), "students").unwrap();
    fs::write(results.path("results.json"), "{").unwrap();

    results.grade_another_lab();
    results.grade(&[], None, None).unwrap();

    assert_eq!(tree::read_dir(results.folder.path(), "students").unwrap(), before);
}

#[test]
fn interrupted_move_is_completed() {
    let results = first_week();
    files::write(&results.path("moving.json"), r#"{"set_aside": "01"}"#).unwrap();
    files::create_dir(&results.path("replaced/01")).unwrap();
    fs::rename(results.path("results.json"), results.path("replaced/01/results.json")).unwrap();

    super::super::replaced::finish_move(results.folder.path()).unwrap();
    results.grade(&[(BEN, 3)], None, None).unwrap();

    assert!(results.read("grades.csv").contains("boben_1003,01-x,3,"));
    assert!(results.read("canvas.csv").ends_with("\"Lee, Anna\",1001,,6\n"));
}

#[test]
fn scores_that_an_earlier_release_set_aside_are_recovered() {
    let cases = [
        (ANNA, CANVAS),
        ("alee", CANVAS),
        ("zed_9999_5_a.zip", CANVAS),
        ("Red 1_13_assignsubmission_file", MOODLE),
    ];
    for (upload, roster) in cases {
        let mut results = Results::new();
        results.grade(&[(upload, 4)], Some(roster), None).unwrap();
        let marks = format!("students/{}/marks.json", super::upload(upload).student);
        let before = [results.read("grades.csv"), results.read(&marks)];
        results.grade_another_lab();
        tree::remove(&results.path("replaced/01/students")).unwrap();

        results.grade(&[], None, None).unwrap();

        assert_eq!([results.read("grades.csv"), results.read(&marks)], before, "{upload}");
    }
}

#[test]
fn lost_test_results_lower_a_grade_only_on_request() {
    let results = first_week();
    tree::remove(&results.path("students")).unwrap();

    let warnings = results.grade(&[], None, None).unwrap().join("\n");
    assert!(warnings.contains("the exported grade would fall"), "{warnings}");
    assert!(!results.read("canvas.csv").contains("1001"));

    let warnings = results.run(&[], Flags { overwrite: true, ..Flags::default() }).unwrap().join("\n");
    assert!(warnings.contains("lowers the grade of Lee, Anna_1001 from 6 to 2"), "{warnings}");
}

#[test]
fn uploads_for_another_column_do_not_replace_results() {
    let results = first_week();
    let roster =
        "Student,ID,Section,Paxos (77),Retake (78)\nPoints Possible,,,10,10\n\"Lee, Anna\",1001,A,6,\n";

    let error = results.grade(&[(ANNA, 1)], Some(roster), Some("Retake")).unwrap_err().to_string();

    assert!(error.contains("use another --out"), "{error}");
    assert!(results.read("canvas.csv").contains("1001,,6\n"));
}

#[test]
fn title_without_a_roster_changes_only_without_uploads() {
    let results = Results::new();
    results.grade(&[(ANNA, 4)], None, Some("Week 1")).unwrap();

    assert!(results.grade(&[(BEN, 1)], None, Some("Week 2")).is_err());
    results.grade(&[], None, Some("Week 2")).unwrap();
    results.grade(&[(BEN, 1)], None, Some("Week 2")).unwrap();
}

#[test]
fn title_of_several_selections_selects_none() {
    let mut results = first_week();
    results.select("03-z");
    results.grade(&[(ANNA, 1)], None, Some("Raft")).unwrap();
    // Only an earlier release can give two selections the same title.
    files::write(&results.path("results.json"), results.read("results.json").replace("Raft", "Paxos"))
        .unwrap();
    results.grade_another_lab();

    let error = super::super::titles::selection_of(results.folder.path(), "Paxos").unwrap_err();

    assert!(error.to_string().contains("as 01 and as 03"), "{error}");
}

#[test]
fn lower_total_is_named_without_a_platform() {
    let results = Results::new();
    results.grade(&[("anna", 4)], None, None).unwrap();

    let warnings = results.grade(&[("anna", 3)], None, None).unwrap();

    assert_eq!(warnings, ["grades.csv lowers the total of anna from 4 to 3"]);
}
