//! Tests the files for import against the states that a grade book can be in.

use super::*;

/// Returns a Canvas grade export in which student 1001 has the first of `grades`, 1002 the second, and so on.
fn canvas_export(grades: &[&str]) -> String {
    let mut text =
        "Student,ID,Section,Quiz (76),Paxos (77)\n,,,,Manual Posting\n    Points Possible,,,5.00,12.00\n"
            .to_owned();
    for (id, grade) in (1001..).zip(grades) {
        text += &format!("Ada,{id},A,4.00,{grade}\n");
    }
    text
}

/// Returns a Moodle worksheet with one participant. `submitted` is the time of the submission.
fn worksheet(grade: &str, submitted: &str) -> String {
    format!(
        "Identifier,Full name,Email address,Grade,Maximum Grade,Last modified (submission),Last modified (grade)\n\
         Participant 11,Ada,a@example.org,{grade},12.00,{submitted},-\n"
    )
}

fn with_roster(roster: &str) -> Flags<'_> {
    Flags { roster: Some(roster), assignment: Some("Paxos"), ..Flags::default() }
}

impl Results {
    /// Returns the rows of `canvas.csv` as `ID=score`.
    fn canvas_scores(&self) -> Vec<String> {
        let text = self.read("canvas.csv");
        text.lines().skip(2).map(|row| row.replace("Ada,", "").replace(",,", "=")).collect()
    }

    fn moodle_rows(&self) -> Vec<String> {
        self.read("moodle.csv").lines().skip(1).map(str::to_owned).collect()
    }
}

const ADA: &str = "ada_1001_5_a.zip";
const MOODLE_ADA: &str = "Ada_11_assignsubmission_file";

#[test]
fn an_absent_student_gets_a_zero_only_in_an_empty_cell() {
    let results = Results::new();
    let roster = canvas_export(&["", "", "9.50", "EX", "N/A", "B+"]);
    let warnings =
        results.all_warnings(&[(ADA, 3)], Flags { overwrite: true, ..with_roster(&roster) }).unwrap();
    assert_eq!(results.canvas_scores(), ["1001=6", "1002=0"]);
    assert_eq!(warnings.len(), 2, "{warnings:?}");

    // The saved roster may be out of date.
    let warnings = results.all_warnings(&[(ADA, 4)], Flags::default()).unwrap();
    assert_eq!(results.canvas_scores(), ["1001=8"]);
    assert!(
        warnings.iter().any(|warning| warning.starts_with("canvas.csv replaces any grade")),
        "{warnings:?}"
    );
}

#[test]
fn own_list_gives_no_zero_beside_an_unmatched_upload_from_a_platform() {
    let results = Results::new();

    results.grade(&[("leeanna_1001_5_a.zip", 3)], Some("Ana Lee\n"), None).unwrap();

    assert_eq!(results.totals(), ["leeanna_1001: 3"]);
}

#[test]
fn own_list_gives_a_zero_only_if_it_is_given_and_has_every_upload() {
    let results = Results::new();
    let list = Some("anna\nben\n");
    results.grade(&[("anna", 3)], list, None).unwrap();
    assert_eq!(results.totals(), ["anna: 3", "ben: 0"]);

    results.grade(&[], None, None).unwrap();
    assert_eq!(results.totals(), ["anna: 3"]);
    assert!(results.read("grades.csv").contains("only with a --roster that is given in this run"));

    results.grade(&[("benn", 5)], list, None).unwrap();
    assert_eq!(results.totals(), ["anna: 3", "benn: 5"]);
    assert!(results.read("grades.csv").contains("may be the student's"));
}

#[test]
fn an_entered_grade_is_replaced_only_on_request_and_an_excuse_never() {
    for (grade, after_overwrite) in [("11.00", 1), ("0.00", 1), ("complete", 1), ("EX", 0), ("N/A", 0)] {
        let results = Results::new();
        let roster = canvas_export(&[grade]);
        let warnings = results.run(&[(ADA, 3)], with_roster(&roster)).unwrap();
        assert_eq!(results.canvas_scores(), [""; 0], "{grade}");
        assert!(warnings[0].starts_with("not exported"), "{warnings:?}");

        let warnings = results.run(&[], Flags { overwrite: true, ..with_roster(&roster) }).unwrap();
        let named = format!("--overwrite replaces the grade {grade} of ada_1001 with 6");
        assert_eq!(warnings.contains(&named), after_overwrite == 1, "{warnings:?}");
        assert_eq!(results.canvas_scores().len(), after_overwrite, "{grade}");
    }
}

#[test]
fn a_regrade_replaces_the_imported_scores_but_not_an_adjusted_one() {
    for has_history in [true, false] {
        let results = Results::new();
        let others = ["ada_1002_6_a.zip", "ada_1003_7_a.zip"];
        results.run(&[(ADA, 3), (others[0], 3)], with_roster(&canvas_export(&["", "", ""]))).unwrap();
        if !has_history {
            fs::remove_file(results.folder.path().join(history::FILE)).unwrap();
        }

        let roster = canvas_export(&["6.00", "7.00", "0.00"]);
        results.run(&[(ADA, 4), (others[0], 4), (others[1], 1)], with_roster(&roster)).unwrap();
        assert_eq!(results.canvas_scores(), ["1001=8", "1003=2"]);
        // The instructor has not imported the second file yet.
        results.run(&[(ADA, 5)], with_roster(&roster)).unwrap();
        assert_eq!(results.canvas_scores(), ["1001=10", "1003=2"]);
    }
}

#[test]
fn moodle_keeps_entered_grades_and_submissions_that_were_not_downloaded() {
    for (grade, submitted, uploads) in
        [("9.00", "-", &[][..]), ("", "1 June 2026", &[]), ("9.00", "1 June 2026", &[(MOODLE_ADA, 3)])]
    {
        let results = Results::new();
        let warnings = results.run(uploads, with_roster(&worksheet(grade, submitted))).unwrap();
        assert_eq!(results.moodle_rows(), [""; 0], "{grade} {submitted}");
        assert!(warnings[0].starts_with("not exported"), "{warnings:?}");
    }
}

#[test]
fn moodle_gets_no_numbers_for_an_assignment_with_a_scale() {
    let results = Results::new();
    let roster = worksheet("", "-").replace("Maximum Grade", "Scale").replace("12.00", "\"1\n2\n3\"");
    let warnings = results.run(&[(MOODLE_ADA, 3)], with_roster(&roster)).unwrap();
    assert_eq!(results.moodle_rows(), [""; 0]);
    assert!(warnings[0].contains("with a scale"), "{warnings:?}");
}

#[test]
fn the_time_in_the_moodle_file_advances_only_with_the_score() {
    let results = Results::new();
    results.run(&[(MOODLE_ADA, 3)], with_roster(&worksheet("", "-"))).unwrap();
    results.run(&[], Flags { manual: &["id,comment\n11,Good\n"], ..Flags::default() }).unwrap();
    assert_eq!(results.moodle_rows(), [format!("Participant 11,Ada,a@example.org,6,12,{TIME},Good")]);

    // Moodle would skip a grade above the maximum, and one that is older than the last import.
    results.run(&[], Flags { manual: &["id,bonus,comment\n11,5,\n"], ..Flags::default() }).unwrap();
    let row = &results.moodle_rows()[0];
    assert!(row.contains(",12,12,") && !row.contains(TIME), "{row}");
}

#[test]
fn a_moodle_row_without_an_address_never_follows_one_with_an_address() {
    let results = Results::new();
    let uploads = [(MOODLE_ADA, 3), ("Zoe_12_assignsubmission_file", 6)];
    results.run(&uploads, with_roster(&worksheet("", "-"))).unwrap();
    assert!(results.moodle_rows()[0].starts_with("Participant 12,Zoe,,"));
}

#[test]
fn every_student_who_is_left_out_has_a_reason() {
    let results = Results::new();
    let uploads: Vec<String> = (1001..1008).map(|id| format!("ada_{id}_5{id}_a.zip")).collect();
    let points: Vec<(&str, u32)> = uploads.iter().map(|file| (file.as_str(), 6)).collect();

    let warnings = results.run(&points, with_roster(&canvas_export(&["0.00"; 7]))).unwrap();

    assert_eq!(warnings[0].matches("ada_100").count(), 7, "{warnings:?}");
    for file in ["grades.csv", "table.txt"] {
        assert_eq!(results.read(file).matches("not exported").count(), 7, "{file}");
    }
}

#[test]
fn file_for_import_needs_the_roster_and_leaves_its_scores_in_the_history() {
    let results = Results::new();
    // A release without a history wrote this file without a roster.
    files::write(&results.path("canvas.csv"), "Student,ID,Section,X\nPoints Possible,,,6\nada,1001,,3\n")
        .unwrap();

    let warnings = results.all_warnings(&[(ADA, 4)], Flags::default()).unwrap();

    assert!(!results.path("canvas.csv").exists() && warnings[0].contains("--roster"), "{warnings:?}");
    results.run(&[], with_roster(&canvas_export(&["3.00"]))).unwrap();
    assert_eq!(results.canvas_scores(), ["1001=8"]);
}

const TEAM: &str = "team1_1001_5_a.zip";
const GROUP_EXPORT: &str = "name,canvas_user_id,login_id,group_name\n\
    Ada,1001,,Team 1\nAda,1002,,Team 1\nAda,1003,,Team 1\nAda,1004,,\n";

#[test]
fn a_canvas_grade_export_keeps_the_groups_of_an_earlier_group_export() {
    let results = Results::new();
    results.run(&[(TEAM, 3)], with_roster(GROUP_EXPORT)).unwrap();
    results.run(&[], with_roster(&canvas_export(&["", "", "11.00", ""]))).unwrap();
    assert_eq!(results.canvas_scores(), ["1001=6", "1002=6", "1004=0"]);

    results.run(&[(TEAM, 4)], with_roster(&canvas_export(&["6.00", "6.00", "11.00", "0.00"]))).unwrap();
    assert_eq!(results.canvas_scores(), ["1001=8", "1002=8", "1004=0"]);
    results.run(&[(TEAM, 5)], Flags::default()).unwrap();
    assert_eq!(results.canvas_scores(), ["1001=10", "1002=10"]);
}

#[test]
fn a_canvas_group_export_keeps_the_grades_of_an_earlier_grade_export() {
    let results = Results::new();
    results.run(&[(TEAM, 3)], with_roster(&canvas_export(&["", "", "11.00", ""]))).unwrap();
    assert_eq!(results.canvas_scores(), ["1001=6"]);

    for flags in [with_roster(GROUP_EXPORT), Flags::default()] {
        let warnings = results.all_warnings(&[], flags).unwrap();
        assert_eq!(results.canvas_scores(), ["1001=6", "1002=6"]);
        assert!(warnings.last().unwrap().starts_with("canvas.csv replaces any grade"), "{warnings:?}");
    }
}

#[test]
fn manual_points_without_a_new_worksheet_get_a_warning() {
    let results = Results::new();
    let warnings = results.all_warnings(&[(MOODLE_ADA, 3)], with_roster(&worksheet("", "-"))).unwrap();
    assert_eq!(warnings, [""; 0]);

    let manual = &["id,bonus\n11,1\n"];
    let warnings = results.all_warnings(&[], Flags { manual, ..Flags::default() }).unwrap();
    assert!(warnings[0].starts_with("moodle.csv replaces any grade"), "{warnings:?}");

    results.run(&[], Flags { manual, ..with_roster(&worksheet("9.00", "-")) }).unwrap();
    assert_eq!(results.moodle_rows(), [""; 0]);
}

#[test]
fn an_entered_zero_is_kept_although_a_zero_was_exported_earlier() {
    let results = Results::new();
    results.run(&[], with_roster(&canvas_export(&[""]))).unwrap();
    assert_eq!(results.canvas_scores(), ["1001=0"]);
    let roster = canvas_export(&["0.00"]);
    for _ in 0..2 {
        results.run(&[(ADA, 3)], with_roster(&roster)).unwrap();
        assert_eq!(results.canvas_scores(), ["1001=6"]);
    }

    // The instructor imports the 6, enters a 0, and downloads a roster that has the same text as the last one.
    let download = fs::File::options().write(true).open(results.folder.path().join("export.csv")).unwrap();
    let later = download.metadata().unwrap().modified().unwrap() + std::time::Duration::from_mins(1);
    download.set_modified(later).unwrap();
    for flags in [with_roster(&roster), Flags::default()] {
        let warnings = results.run(&[(ADA, 3)], flags).unwrap();
        assert_eq!(results.canvas_scores(), [""; 0]);
        assert!(warnings[0].contains("may have been entered"), "{warnings:?}");
    }
}

#[test]
fn an_earlier_score_counts_as_entered_once_a_roster_has_shown_a_later_one() {
    let results = Results::new();
    results.run(&[(ADA, 3)], with_roster(&canvas_export(&[""]))).unwrap();
    results.run(&[(ADA, 4)], Flags::default()).unwrap();
    for (grade, expected) in [("6.00", &["1001=8"][..]), ("8.00", &["1001=8"]), ("6.00", &[])] {
        results.run(&[], with_roster(&canvas_export(&[grade]))).unwrap();
        assert_eq!(results.canvas_scores(), expected, "{grade}");
    }
}
