//! Tests that an export has the right student and the right scale, or is refused.

use super::*;

const DATES: &str = r#""1. Oktober 2026, 00:00","30. Oktober 2026, 23:59","#;

/// Returns a German worksheet with these `headings` between the status and the grade, and each participant's `cells`.
fn german_worksheet(headings: &str, cells: [&str; 3]) -> String {
    let mut text =
        format!("ID,Name,E-Mail,Status,{headings},Bewertung,Bestwertung,Änderbar,Abgabe,Bewertet\n");
    for ((id, name), cells) in [(5, "Anna Berg"), (6, "Ben Dorn"), (7, "Cem Eich")].into_iter().zip(cells) {
        text += &format!("Teilnehmer/in{id},{name},{id}@example.org,Offen,{cells},,\"100,00\",Ja,-,-\n");
    }
    text
}

/// Returns the grades in `moodle.csv`, in the order of the participants' IDs.
fn moodle_grades(results: &Results) -> Vec<String> {
    let text = results.read("moodle.csv");
    let mut rows: Vec<&str> = text.lines().skip(1).collect();
    rows.sort();
    rows.iter().map(|row| row.split(',').nth(3).unwrap().to_owned()).collect()
}

#[test]
fn translated_worksheet_gives_a_groups_score_to_its_members() {
    let with_dates = ["Blau", "Rot", "Rot"].map(|group| format!("{DATES},{group}"));
    for (headings, cells) in [
        ("Gruppe", ["Blau", "Rot", "Rot"]),
        ("Gruppe,Bewerter", ["Blau,Tina", "Rot,Tina", "Rot,Tom"]),
        ("Gruppe,Bewerter", ["Blau,", "Rot,", "Rot,"]),
        ("Beginn,Fällig,Ende,Gruppe", with_dates.each_ref().map(String::as_str)),
    ] {
        for upload in ["Rot_5_assignsubmission_file", "Rot"] {
            let results = Results::new();

            results.grade(&[(upload, 3)], Some(&german_worksheet(headings, cells)), None).unwrap();
            results.grade(&[], Some(&german_worksheet(headings, cells)), None).unwrap();

            assert_eq!(moodle_grades(&results), ["0", "50", "50"], "{upload} with {cells:?}");
        }
    }
}

#[test]
fn markers_and_dates_are_not_groups() {
    let dates = format!("{DATES}\"2. November 2026, 12:00\"");
    for (headings, cells) in [("Bewerter", "Anna Berg"), ("Beginn,Fällig,Ende", &dates)] {
        for upload in
            ["Anna Berg_5_assignsubmission_file", "Teilnehmerin_5_assignsubmission_file", "Anna Berg"]
        {
            let results = Results::new();

            results.grade(&[(upload, 3)], Some(&german_worksheet(headings, [cells; 3])), None).unwrap();

            assert_eq!(moodle_grades(&results), ["50", "0", "0"], "{upload} with {headings}");
        }
    }
}

#[test]
fn group_that_the_worksheet_does_not_identify_is_refused() {
    for (headings, cells, cause) in [
        ("Bewerter", ["Tina"; 3], "has the ID of Anna Berg"),
        ("Gruppe,Bewerter", ["Rot,Blau", "Rot,Rot", "Blau,Rot"], "both have the names"),
    ] {
        let worksheet = german_worksheet(headings, cells);

        let error = Results::new().grade(&[("Rot_5_assignsubmission_file", 3)], Some(&worksheet), None);

        assert!(error.unwrap_err().to_string().contains(cause), "{cause}");
    }
}

#[test]
fn roster_without_the_maximum_is_refused() {
    for (roster, cause) in [
        (CANVAS.replace("    Points Possible,,,,10.00\n", ""), "Points Possible"),
        (CANVAS.replace("10.00", ""), "Points Possible"),
        (MOODLE.replace("100.00", ""), "no readable maximum"),
    ] {
        let results = Results::new();

        let error = results.grade(&[("Anna Lee", 6)], Some(&roster), Some("Paxos")).unwrap_err();

        assert!(error.to_string().contains(cause), "{error}");
        assert!(!results.folder.path().join("students").exists());
    }
}

#[test]
fn saved_roster_without_the_maximum_exports_nothing() {
    let results = Results::new();
    results.grade(&[("leeanna_1001_5_a.zip", 6)], Some(CANVAS), Some("Paxos")).unwrap();
    files::write(&results.folder.path().join("saved-roster.csv"), CANVAS.replace("10.00", "")).unwrap();

    let warnings = results.grade(&[], None, None).unwrap();

    assert!(warnings.concat().contains("lacks the assignment's maximum"), "{warnings:?}");
    assert!(!results.read("canvas.csv").contains("1001"));
}

#[test]
fn unmatched_result_keeps_absent_students_from_getting_zero() {
    let results = Results::new();
    results.grade(&[("alee", 6), ("bob", 6)], None, None).unwrap();

    let warnings = results.grade(&[], Some(CANVAS), Some("Paxos")).unwrap();

    assert!(warnings.concat().contains("may be the student's"), "{warnings:?}");
    assert!(results.read("canvas.csv").ends_with("Possible,,,10\n\"Lee, Anna\",1001,,10\n"));
}
