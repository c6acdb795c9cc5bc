//! Tests runs on results that are incomplete, that an earlier release wrote, or that have another title.

use super::*;

const ANNA: &str = "leeanna_1001_5_a.zip";
const BEN: &str = "boben_1003_6_a.zip";

/// Returns results in which Anna has 4 points from the tests, and 2 manual points.
fn first_week() -> Results {
    let results = Results::new();
    let manual = &["student,design/4\nalee,2\n"];
    let flags = Flags { roster: Some(CANVAS), assignment: Some("Paxos"), manual, overwrite: false };
    results.run(&[(ANNA, 4)], flags).unwrap();
    results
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
        let results = Results::new();
        results.grade(&[(upload, 4)], Some(roster), None).unwrap();
        let marks = format!("students/{}/marks.json", super::upload(upload).student);
        let before = [results.read("grades.csv"), results.read(&marks)];
        tree::remove(&results.path("students")).unwrap();
        fs::remove_file(results.path("table.txt")).unwrap();

        results.grade(&[], Some(roster), None).unwrap();

        assert_eq!([results.read("grades.csv"), results.read(&marks)], before, "{upload}");
    }
}

#[test]
fn emailed_result_of_an_earlier_release_counts_until_the_download_is_graded() {
    let results = Results::new();
    results.grade(&[(BEN, 2)], Some(CANVAS), None).unwrap();
    results.edit_marks("boben_1003", |marks| marks["upload_check"] = Value::Null);
    let emailed = SubmissionScore { upload_check: None, ..results.score(&upload("bbo"), 6) };
    results::student(&results.path("students/bbo"), &results.selection, &emailed).unwrap();

    results.grade(&[], None, None).unwrap();
    assert!(results.read("canvas.csv").ends_with("1003,,6\n"));

    results.grade(&[(BEN, 2)], None, None).unwrap();
    assert!(!results.read("canvas.csv").contains("1003"));

    results.add_override("bbo.zip");
    results.grade(&[(BEN, 2)], None, None).unwrap();
    assert!(results.read("canvas.csv").ends_with("1003,,5\n"));
    assert!(!results.path("students/bbo").exists());
}

#[test]
fn emailed_result_without_a_roster_never_becomes_a_second_row() {
    let results = Results::new();
    results.grade(&[(BEN, 2)], None, None).unwrap();
    let emailed = SubmissionScore { upload_check: None, ..results.score(&upload("bbo"), 6) };
    results::student(&results.path("students/bbo"), &results.selection, &emailed).unwrap();
    results.add_override("bbo.zip");

    let error = results.grade(&[(BEN, 2)], None, None).unwrap_err().to_string();
    assert!(error.contains("match no student, so nothing was changed: bbo;"), "{error}");

    fs::rename(results.path("override/bbo.zip"), results.path("override/boben_1003.zip")).unwrap();
    tree::remove(&results.path("students/bbo")).unwrap();
    results.grade(&[(BEN, 2)], None, None).unwrap();
    assert_eq!(results.totals(), ["boben_1003: 5"]);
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
        "Student,ID,Section,Paxos (77),Paxos (2) (78)\nPoints Possible,,,10,10\n\"Lee, Anna\",1001,A,6,\n";

    let error = results.grade(&[(ANNA, 1)], Some(roster), Some("Paxos (2)")).unwrap_err().to_string();

    assert!(error.contains("use another --out"), "{error}");
    assert!(results.read("canvas.csv").contains("1001,,6\n"));
    results.grade(&[(ANNA, 4)], Some(roster), Some("Paxos (77)")).unwrap();
}

#[test]
fn title_changes_only_without_uploads() {
    let results = Results::new();
    results.grade(&[(ANNA, 4)], None, Some("Week 1")).unwrap();

    assert!(results.grade(&[(BEN, 1)], None, Some("Week 2")).is_err());
    results.grade(&[], None, Some("Week 2")).unwrap();
    results.grade(&[(BEN, 1)], None, Some("Week 2")).unwrap();
}

#[test]
fn lower_total_is_named_without_a_platform() {
    let results = Results::new();
    results.grade(&[("anna", 4)], None, None).unwrap();

    let warnings =
        results.run(&[], Flags { manual: &["student,late\nanna,-1\n"], ..Flags::default() }).unwrap();

    assert_eq!(warnings, ["grades.csv lowers the total of anna from 4 to 3"]);
}
