//! Tests how manual points are matched with students, added up and kept.

use super::*;

const ANNA: &str = "leeanna_1001_5_a.zip";

fn with_manual(manual: &str) -> Flags<'_> {
    Flags { manual: Some(manual), ..Flags::default() }
}

#[test]
fn manual_points_count_in_every_total_and_survive_a_regrade() {
    let results = Results::new();
    let manual = "student,design/4,late,comment\nalee,2.5,,Clear\n1001,,-1,One day late\nBen Bo,2,-9,\n";
    let flags = Flags { roster: Some(CANVAS), assignment: Some("Paxos"), ..with_manual(manual) };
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

    results.run(&[], with_manual("student,design,late,comment\n1001,,,\n1003,,,\n")).unwrap();
    results.run(&[], with_manual("student,points\n")).unwrap();
    assert!(results.read("students/leenew_1001/index.html").contains("6 of 6 points"));
}

#[test]
fn wrong_rows_are_all_listed_and_change_nothing() {
    let results = Results::new();
    results
        .run(&[(ANNA, 4), ("leeanna_1002_6_a.zip", 4)], with_manual("id,points\n1001,1\n1001,-2\n"))
        .unwrap();
    let before = results.read("grades.csv");
    assert!(before.contains(",-1,3,6,"), "{before}");

    let manual =
        "student,id,design/4\nnobody,,1\nleeanna,,1\nleeanna,1001,1\n,1001,2\n,1002,5\nleeanna_1001,1002,1\n";
    let error = results.run(&[], with_manual(manual)).unwrap_err().to_string();
    for problem in [
        "line 2: `nobody` matches no student",
        "line 3: `leeanna` matches several students",
        "line 5: an earlier row already has points for `design`",
        "line 6: `design` has 5 points, but its maximum is 4",
        "line 7: `leeanna_1001`, `1002` are different students",
    ] {
        assert!(error.contains(problem), "{problem}\n{error}");
    }
    assert!(!error.contains("line 4"), "{error}");
    results.run(&[], Flags::default()).unwrap();
    assert_eq!(results.read("grades.csv"), before);
}

#[test]
fn a_group_shares_points_and_each_member_can_have_more() {
    let results = Results::new();
    let manual = "student,design/2,interview/2\nRed 1,2,\nb@example.org,,1\n";
    let flags = Flags { roster: Some(MOODLE), ..with_manual(manual) };
    let warnings = results.run(&[("Red 1_13_assignsubmission_file", 3)], flags).unwrap();
    let text = results.read("moodle.csv");
    assert!(text.contains("a@example.org,50,100") && text.contains("b@example.org,60,100"), "{text}");
    assert_eq!(warnings, ["manual points are missing, and count as 0: 1 row, such as Anna Lee_11"]);
    assert!(results.read("students/Ben Bo_12/index.html").contains("6 of 10 points"));
}

#[test]
fn manual_points_follow_a_student_who_gets_an_id_from_a_new_roster() {
    let results = Results::new();
    results.run(&[("bbo", 3)], with_manual("student,late\nbbo,-3\n")).unwrap();
    results.grade(&[], Some(CANVAS), Some("Paxos")).unwrap();
    assert!(results.read("grades.csv").contains("1003,\"Bo, Ben\",,-3,0,6,"));
}

#[test]
fn manual_points_apply_again_after_other_results_have_replaced_theirs() {
    let mut results = Results::new();
    let manual = "student,design/4\nalee,2\nbbo,1\n";
    let flags = Flags { roster: Some(CANVAS), assignment: Some("Paxos"), ..with_manual(manual) };
    results.run(&[(ANNA, 4)], flags).unwrap();

    for _ in 0..2 {
        results.selection.lab.folder = Folder::read(Path::new("02-y")).unwrap();
        results.run(&[(ANNA, 4)], Flags::default()).unwrap();
        assert!(results.read("canvas.csv").ends_with("leeanna,1001,,4\n"));
        assert!(results.read("replaced/01/saved-manual.json").contains("design"));

        results.selection.lab.folder = Folder::read(Path::new("01-x")).unwrap();
        results.run(&[(ANNA, 4)], Flags::default()).unwrap();
        let scores = "Paxos (77)\nPoints Possible,,,10\n\"Bo, Ben\",1003,,1\n\"Lee, Anna\",1001,,6\n";
        assert!(results.read("canvas.csv").ends_with(scores), "{}", results.read("canvas.csv"));
    }
}

#[test]
fn columns_that_are_probably_not_points_are_rejected() {
    let results = Results::new();
    results.run(&[(ANNA, 4), ("boben_1003_6_a.zip", 5)], with_manual("id,bonus\n1001,6\n")).unwrap();
    for (manual, cause) in [
        ("id,bonus,Student Number\n1001,1,20260001\n", "name the column `Student Number/MAX`"),
        ("id,bonus\n1001,8.5\n", "more than twice the maximum"),
        ("id,points\n1001,4\n1003,5\n", "would count twice"),
    ] {
        let error = format!("{:#}", results.run(&[], with_manual(manual)).unwrap_err());
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn file_that_omits_saved_points_is_refused() {
    let results = Results::new();
    let manual = "id,design/4,late,comment\n1001,2,,Clear\n1003,1,,\n";
    results.run(&[(ANNA, 4), ("boben_1003_6_a.zip", 5)], with_manual(manual)).unwrap();
    let before = results.read("saved-manual.json");

    for (manual, omitted) in [
        ("id,late,comment\n1001,-1,Clear\n1003,,\n", "of:\n  the column `design`\nnext"),
        ("id,design/4\n1001,2\n1003,1\n", "of:\n  the column `comment`\nnext"),
        ("id,design/4,comment\n1001,2,Clear\n", "of:\n  the student boben_1003\nnext"),
    ] {
        let error = format!("{:#}", results.run(&[], with_manual(manual)).unwrap_err());

        assert!(error.contains(omitted) && error.contains("leave the cell empty"), "{error}");
        assert_eq!(results.read("saved-manual.json"), before);
    }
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
        let error = format!("{:#}", results.run(&[], with_manual(manual)).unwrap_err());
        assert!(error.contains("is a part of the comment"), "{manual}: {error}");
    }
    results.run(&[], with_manual("id,comment\n1001,\"Good\nleeanna, see me\nbut, not today\"\n")).unwrap();
    results.run(&[], with_manual("id,design/4,comment\n1001,2,\"Rubric:\nSafety, 2, clear\"\n")).unwrap();
}

#[test]
fn student_without_a_row_of_manual_points_is_not_exported() {
    let results = Results::new();

    results.run(&[(ANNA, 4), ("boben_1003_6_a.zip", 5)], with_manual("id,design/4\n1001,2\n")).unwrap();

    assert!(results.read("canvas.csv").ends_with("Possible,,,10\nleeanna,1001,,6\n"));
}

#[test]
fn only_a_grade_that_a_new_roster_shows_can_be_lowered() {
    for (shown, expected_warnings) in [("", 0), ("10", 1)] {
        let results = Results::new();
        results.grade(&[("leeanna_1001_5_a.zip", 6)], Some(CANVAS), Some("Paxos")).unwrap();
        let roster = CANVAS.replace("alee,A,", &format!("alee,B,{shown}"));

        let flags = Flags { roster: Some(&roster), manual: Some("id,late\n1001,-3\n"), ..Flags::default() };
        let warnings = results.run(&[], flags).unwrap().concat();

        assert_eq!(warnings.matches("lowers the grade").count(), expected_warnings, "{warnings}");
    }
}
