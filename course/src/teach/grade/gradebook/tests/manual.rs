//! Tests how manual points are matched with students, added up and kept.

use super::*;

const ANNA: &str = "leeanna_1001_5_a.zip";

const BEN: &str = "boben_1003_6_a.zip";

fn with_sheets<'a>(manual: &'a [&'a str]) -> Flags<'a> {
    Flags { manual, ..Flags::default() }
}

/// Returns results with Canvas's roster, in which Anna has 4 points from the tests, and Ben has 5.
fn graded_class() -> Results {
    let results = Results::new();
    results.grade(&[(ANNA, 4), (BEN, 5)], Some(CANVAS), Some("Paxos")).unwrap();
    results
}

impl Results {
    /// Returns the error of a run with these `sheets`, and asserts that it has changed no points.
    #[track_caller]
    fn refusal(&self, sheets: &[&str]) -> String {
        let before = [self.read(saved::MANUAL_POINTS), self.read("grades.csv")];
        let error = self.run(&[], with_sheets(sheets)).unwrap_err();
        assert_eq!([self.read(saved::MANUAL_POINTS), self.read("grades.csv")], before);
        format!("{error:#}")
    }
}

#[test]
fn manual_points_count_in_every_total_and_survive_a_regrade() {
    let results = Results::new();
    let manual =
        "student,design/4,late,comment,feedback\nalee,2.5,,Clear,\n1001,,-1,,One day late\nBen Bo,2,-9,,\n";
    let flags =
        Flags { roster: Some(CANVAS), assignment: Some("Paxos"), manual: &[manual], overwrite: false };
    results.run(&[(ANNA, 4)], flags).unwrap();
    assert!(results.read("canvas.csv").contains("\"Bo, Ben\",1003,,0\n\"Lee, Anna\",1001,,5.5\n"));
    assert!(results.read("students/Bo, Ben_1003/index.html").contains("0 of 10 points"));

    results.run(&[("leenew_1001_9_a.zip", 6)], Flags::default()).unwrap();
    let grades = results.read("grades.csv");
    assert!(grades.contains("leenew_1001,01-x,6,6,6,"), "{grades}");
    assert!(
        grades.contains(",1.5,7.5,10,\"Clear\nOne day late\"\n") && grades.contains(",-7,0,10,\n"),
        "{grades}"
    );
    assert!(results.read("students/leenew_1001/index.html").contains("7.5 of 10 points"));
    assert!(results.read("students/leenew_1001/gradescope.json").contains("\"score\": 7.5"));
    assert!(results.read("results.json").contains("\"total\": 7.5"));
}

#[test]
fn wrong_rows_are_all_listed_and_change_nothing() {
    let results = Results::new();
    results.grade(&[(ANNA, 4), ("leeanna_1002_6_a.zip", 4)], None, None).unwrap();

    let error = results.refusal(&[
        "student,id,design/4\nnobody,,1\nleeanna,,1\nleeanna,1001,1\n,1001,2\nleeanna_1001,1002,1\n",
    ]);

    for problem in [
        "line 2: `nobody` matches no student",
        "line 3: `leeanna` matches several students",
        "line 5: line 4 of",
        "line 6: `leeanna_1001`, `1002` are different students",
    ] {
        assert!(error.contains(problem), "{problem}\n{error}");
    }
    assert!(!error.contains("line 4:"), "{error}");
}

#[test]
fn sheets_are_joined_and_only_differing_values_conflict() {
    let results = graded_class();
    let first = "id,design/4,late,comment\n1001,2,-1,Clear\n1003,,,\n";
    let second = "student,Design/4,late\nalee,,-1\nbbo,3,\n";

    results.run(&[], with_sheets(&[first, second])).unwrap();

    assert_eq!(results.totals(), ["boben_1003: 8", "leeanna_1001: 5", "Müller, Jörg_1002: 0"]);
    for (third, cause) in [
        ("id,design/4\n1001,3\n", "another value for leeanna_1001 in the column `design`"),
        ("id,comment\n1001,Unclear\n", "another value for leeanna_1001 in the column `comment`"),
        ("id,design/5\n1002,3\n", "another maximum"),
    ] {
        let error = results.refusal(&[first, second, third]);
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn sheets_that_lack_a_saved_number_are_refused() {
    let results = graded_class();
    results.run(&[], with_sheets(&["id,design/4,late\n1001,2,-1\n1003,1,\n"])).unwrap();

    for (sheet, lacking) in [
        ("id,late\n1001,-1\n", "`design/4` of boben_1003, leeanna_1001\nnext"),
        ("id,design/4,late\n1001,2,-1\n1003,,\n", "`design/4` of boben_1003\nnext"),
        ("id,design/4,late\n1001,2,\n1003,1,\n", "`late` of leeanna_1001\nnext"),
    ] {
        let error = results.refusal(&[sheet]);
        assert!(error.contains(lacking) && error.contains("write 0") && error.contains("rename"), "{error}");
    }
}

#[test]
fn column_is_dropped_by_making_it_private() {
    let results = graded_class();
    results.run(&[], with_sheets(&["id,design/4,late\n1001,2,-1\n1003,1,\n"])).unwrap();

    let error = results.refusal(&["id,private design/4,report/6\n1001,,3\n1003,,2\n"]);
    assert!(error.contains("changed:\n  the column `late` of leeanna_1001\nnext"), "{error}");
    results.refusal(&["id,design/4,private late\n1001,2,3 days\n1003,1,\n"]);
    results.refusal(&["id,private design,late\n1001,A note,-1\n"]);
    results.refusal(&["id,design/4,private design/4,late\n1001,2,,-1\n"]);

    results.run(&[], with_sheets(&["id,private design/4,report/6,late\n1001,,3,-1\n1003,,2,\n"])).unwrap();
    assert_eq!(results.totals()[..2], ["boben_1003: 7", "leeanna_1001: 6"]);
}

#[test]
fn sheets_without_a_column_for_the_saved_comments_are_refused() {
    for removal in ["id,late,feedback\n1001,-1,\n", "id,late,private comment\n1001,-1,Clear\n"] {
        let results = graded_class();
        results.run(&[], with_sheets(&["id,late,comment\n1001,-1,Clear\n"])).unwrap();

        let error = results.refusal(&["id,late\n1001,-1\n"]);
        assert!(error.contains("the column `comment` of leeanna_1001"), "{error}");

        results.run(&[], with_sheets(&[removal])).unwrap();
        assert!(!results.read("grades.csv").contains("Clear"), "{removal}");
    }
}

#[test]
fn run_without_sheets_is_refused_if_the_saved_points_are_gone() {
    let results = graded_class();
    let sheet = "id,late\n1001,-1\n";
    results.run(&[], with_sheets(&[sheet])).unwrap();
    fs::remove_file(results.path(saved::MANUAL_POINTS)).unwrap();

    let error = results.grade(&[], None, None).unwrap_err().to_string();

    assert!(error.contains("damaged or missing"), "{error}");
    results.run(&[], with_sheets(&[sheet])).unwrap();
    assert_eq!(results.totals()[1], "leeanna_1001: 3");
}

#[test]
fn student_who_is_not_marked_has_no_total_in_any_file() {
    for sheet in ["id,design/4\n1001,2\n", "id,design/4,late\n1001,2,\n1002,,\n1003,,-1\n"] {
        let results = graded_class();

        results.run(&[], Flags { roster: Some(CANVAS), manual: &[sheet], ..Flags::default() }).unwrap();

        assert_eq!(results.totals(), ["leeanna_1001: 6", "Müller, Jörg_1002: 0"]);
        assert!(
            results.read("canvas.csv").ends_with(",10\n\"Lee, Anna\",1001,,6\n\"Müller, Jörg\",1002,,0\n")
        );
        assert!(results.read("students/boben_1003/index.html").contains("</b>: not marked yet"));
        let json = |file| serde_json::from_str::<Value>(&results.read(file)).unwrap();
        assert!(json("students/boben_1003/gradescope.json")["score"].is_null());
        assert!(json("results.json")["students"][0]["total"].is_null());
    }
}

#[test]
fn sheet_may_still_name_a_student_who_has_left() {
    let results = graded_class();
    let without_others = CANVAS.split("\"Müller").next().unwrap();
    let sheet = "student,design/4\nalee,2\njm,\nbbo,1\n";
    tree::remove(&results.path("students/boben_1003")).unwrap();

    for _ in 0..2 {
        results
            .run(&[], Flags { roster: Some(without_others), manual: &[sheet], ..Flags::default() })
            .unwrap();
        assert_eq!(results.totals(), ["leeanna_1001: 6"]);
    }
    assert!(results.refusal(&[&sheet.replace("bbo", "bob")]).contains("`bob` matches no student"));
}

#[test]
fn saved_points_outlast_a_deleted_result() {
    let results = Results::new();
    results.run(&[("ada", 4), ("ben", 5)], with_sheets(&["student,late\nben,-2\n"])).unwrap();
    tree::remove(&results.path("students/ben")).unwrap();

    let warnings = results.grade(&[], None, None).unwrap();
    results.grade(&[("ben", 6)], None, None).unwrap();

    assert_eq!(warnings, ["the saved manual points belong to no row: ben"]);
    assert_eq!(results.totals(), ["ada: 4", "ben: 4"]);
}

#[test]
fn points_of_a_groups_row_go_to_its_members() {
    let results = Results::new();
    let sheet = "student,late\nRed 1_13,-1\n";
    results.run(&[("Red 1_13_assignsubmission_file", 3)], with_sheets(&[sheet])).unwrap();

    for manual in [&[][..], &[sheet]] {
        results.run(&[], Flags { roster: Some(MOODLE), manual, ..Flags::default() }).unwrap();
        assert_eq!(results.totals(), ["Anna Lee_11: 2", "Ben Bo_12: 2", "Cy Do_13: 0"]);
    }
}

#[test]
fn points_of_an_earlier_release_count_under_any_name_and_an_empty_cell_is_zero() {
    let results = graded_class();
    let items = |points: &str| {
        format!(
            r#"[{{"name": "design", "points": null, "possible": 4}}, {{"name": "Deductions", "points": {points}, "possible": null}}]"#
        )
    };
    let entry = format!(
        r#"{{"student": "boben_1003", "key": ["canvas", "1003"], "score": {{"items": {}, "comment": ""}}}}"#,
        items("-2")
    );
    let saved = format!(r#"{{"items": {}, "students": [{entry}]}}"#, items("null"));
    files::write(&results.path(saved::MANUAL_POINTS), saved).unwrap();

    for _ in 0..2 {
        results.grade(&[], None, None).unwrap();
        assert_eq!(results.totals(), ["boben_1003: 3", "Müller, Jörg_1002: 0"]);
    }
}

#[test]
fn a_group_shares_points_and_each_member_can_have_more() {
    let results = Results::new();
    let manual = "student,design/2,interview/2\nRed 1,2,\nb@example.org,,1\n";
    let flags = Flags { roster: Some(MOODLE), manual: &[manual], ..Flags::default() };
    let warnings = results.run(&[("Red 1_13_assignsubmission_file", 3)], flags).unwrap();
    let text = results.read("moodle.csv");
    assert!(!text.contains("a@example.org") && text.contains("b@example.org,60,100"), "{text}");
    assert_eq!(warnings, ["not exported: not marked yet in the manual points: Anna Lee_11"]);
    assert!(results.read("students/Ben Bo_12/index.html").contains("6 of 10 points"));
}

#[test]
fn manual_points_follow_a_student_who_gets_an_id_from_a_new_roster() {
    let results = Results::new();
    results.run(&[("bbo", 3)], with_sheets(&["student,late\nbbo,-3\n"])).unwrap();
    results.grade(&[], Some(CANVAS), Some("Paxos")).unwrap();
    assert!(results.read("grades.csv").contains("1003,\"Bo, Ben\",,-3,0,6,"));
}

#[test]
fn comment_with_another_row_is_refused() {
    let results = Results::new();
    results.run(&[(ANNA, 4), ("boben_1003_6_a.zip", 5)], Flags::default()).unwrap();

    for manual in [
        "id,design/4,comment\n1001,2,\"Good\n1003,1,Copied\"\n",
        "id;comment\r\n1001;\"Good\r\nboben;Copied\"\r\n",
        "id,comment\n1001,\"Good\n\"\"Bo, Ben\"\",Copied\"\n",
        "comment,id\n\"Copied,1003\nGood\",1001\n",
        "id,design/4,comment\n1001,2,\"Good\n1001,1,Copied\"\n",
    ] {
        let error = format!("{:#}", results.run(&[], with_sheets(&[manual])).unwrap_err());
        assert!(error.contains("is a part of the comment"), "{manual}: {error}");
    }
    results.run(&[], with_sheets(&["id,comment\n1001,\"Good\nleeanna, see me\nbut, not today\"\n"])).unwrap();
    results.run(&[], with_sheets(&["id,design/4,comment\n1001,2,\"Rubric:\nSafety, 2, clear\"\n"])).unwrap();
}

#[test]
fn only_a_grade_that_a_new_roster_shows_can_be_lowered() {
    for (shown, expected_warnings) in [("", 0), ("10", 1)] {
        let results = Results::new();
        results.grade(&[("leeanna_1001_5_a.zip", 6)], Some(CANVAS), Some("Paxos")).unwrap();
        let roster = CANVAS.replace("alee,A,", &format!("alee,B,{shown}"));

        let flags = Flags { roster: Some(&roster), manual: &["id,late\n1001,-3\n"], ..Flags::default() };
        let warnings = results.run(&[], flags).unwrap().concat();

        assert_eq!(warnings.matches("lowers the grade").count(), expected_warnings, "{warnings}");
    }
}
