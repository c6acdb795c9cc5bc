//! Tests whose upload an override replaces, and that the download must be the whole class.

use super::*;

const ANNA: &str = "leeanna_1001_5_a.zip";
const BEN: &str = "boben_1003_6_a.zip";
const GROUPS: &str =
    "name,canvas_user_id,login_id,group_name\nAda,1001,ada1,Red\nBen,1002,ben2,Red\nCy,1003,cy3,Blue\n";

impl Results {
    pub fn add_override(&self, file: &str) {
        files::write(&self.path("override").join(file), "").unwrap();
    }

    fn remove_overrides(&self) {
        tree::remove(&self.path("override")).unwrap();
    }
}

#[test]
fn override_is_found_under_each_name_of_its_student() {
    let with_roster = ["bbo.zip", "Ben Bo.tar.gz", "1003/a.rs", "Bo, Ben_1003.zip", "bbo.rs"]
        .map(|file| (file, Some(CANVAS)));
    let without_roster =
        ["boben_1003.zip", "boben.zip", "1003.zip", "boben_1003_9_b.zip"].map(|file| (file, None));
    for (file, roster) in with_roster.into_iter().chain(without_roster) {
        let results = Results::new();
        results.add_override(file);

        results.grade(&[(ANNA, 1), (BEN, 2)], roster, None).unwrap();

        assert_eq!(results.totals()[..2], ["boben_1003: 5", "leeanna_1001: 1"], "{file}");
    }
}

#[test]
fn override_that_fits_no_student_or_shares_one_is_refused() {
    for (files, roster, cause) in [
        (&["bbo.zip"][..], None, "does not match exactly one"),
        (&["bob.zip"], Some(CANVAS), "does not match exactly one"),
        (&["leeanna.zip"], None, "does not match exactly one"),
        (&["zed_9999_7_a.zip"], Some(CANVAS), "does not match exactly one"),
        (&["bbo.pdf"], Some(CANVAS), "is not an upload"),
        (&["bbo.rar"], Some(CANVAS), "is not an upload"),
        (&["bbo.zip", "1003.zip"], Some(CANVAS), "for the same student"),
        (&["bbo.zip", "bbo (1).zip"], Some(CANVAS), "for the same student"),
        (&["boben_1003_8_a.zip", "boben_1003_9_a-1.zip"], Some(CANVAS), "for the same student"),
        (&["Red.zip", "ben2.zip"], Some(GROUPS), "for the same student"),
    ] {
        let results = Results::new();
        for file in files {
            results.add_override(file);
        }

        let error =
            results.grade(&[(ANNA, 1), ("leeanna_1004_7_a.zip", 1), (BEN, 2)], roster, None).unwrap_err();

        assert!(error.to_string().contains(cause), "{files:?}: {error}");
        assert!(!results.path("students").exists());
    }
}

#[test]
fn override_counts_for_the_group_or_the_member_that_it_names() {
    let results = Results::new();
    for (file, totals) in [
        ("Red.zip", ["Ada_1001: 5", "Ben_1002: 5", "Cy_1003: 0"]),
        ("red_1001.zip", ["Ada_1001: 5", "Ben_1002: 5", "Cy_1003: 0"]),
        ("ada_1001_9_b.zip", ["ada_1001: 5", "Ben_1002: 2", "Cy_1003: 0"]),
        ("ben2.zip", ["Ada_1001: 2", "ben2: 5", "Cy_1003: 0"]),
    ] {
        results.add_override(file);
        results.grade(&[("red_1001_5_a.zip", 2)], Some(GROUPS), None).unwrap();
        assert_eq!(results.totals(), totals, "{file}");

        results.remove_overrides();
        results.grade(&[("red_1001_5_a.zip", 2)], None, None).unwrap();
        assert_eq!(results.totals(), ["Ada_1001: 2", "Ben_1002: 2", "Cy_1003: 0"], "{file}");
    }
}

#[test]
fn another_member_may_submit_for_the_group() {
    let results = Results::new();
    results.grade(&[("red_1001_5_a.zip", 2)], Some(GROUPS), None).unwrap();
    results.download.take();

    results.grade(&[("red_1002_9_a.zip", 6)], None, None).unwrap();

    assert_eq!(results.totals(), ["Ada_1001: 6", "Ben_1002: 6", "Cy_1003: 0"]);
    assert!(!results.path("students/red_1001").exists());
}

#[test]
fn member_with_an_own_upload_beside_the_groups_is_not_graded() {
    let results = Results::new();

    results.grade(&[("Red", 2), ("ben2", 6)], Some(GROUPS), None).unwrap();

    assert_eq!(results.totals(), ["Ada_1001: 2", "Cy_1003: 0"]);
    assert!(results.read("grades.csv").contains("both Red and ben2 are uploads"));
}

#[test]
fn download_must_have_each_student_who_has_a_result_and_no_override() {
    let results = Results::new();
    results.grade(&[(ANNA, 1), (BEN, 2)], Some(CANVAS), None).unwrap();
    results.download.take();

    let error = results.grade(&[(ANNA, 6)], None, None).unwrap_err().to_string();
    assert!(error.contains("nothing was changed: boben_1003;"), "{error}");
    let error = results.grade(&[("alee", 6), ("bbo", 6)], None, None).unwrap_err().to_string();
    assert!(error.contains("alee is not from the platform's download"), "{error}");
    assert_eq!(results.totals()[..2], ["boben_1003: 2", "leeanna_1001: 1"]);

    results.add_override("bbo.zip");
    results.grade(&[(ANNA, 6)], None, None).unwrap();
    assert_eq!(results.totals()[..2], ["boben_1003: 5", "leeanna_1001: 6"]);
}

#[test]
fn namesake_does_not_stand_in_for_a_lacking_student() {
    let results = Results::new();
    results.grade(&[(ANNA, 1), ("leeanna_1002_6_a.zip", 2)], Some("Anna Lee\n"), None).unwrap();
    results.download.take();

    let error = results.grade(&[(ANNA, 1)], None, None).unwrap_err().to_string();

    assert!(error.contains("leeanna_1002"), "{error}");
}

#[test]
fn deleted_override_of_an_absent_student_restores_the_zero_unless_a_grade_was_entered() {
    for (shown, is_exported) in [("", true), ("8.33", true), ("7", false)] {
        let results = Results::new();
        results.add_override("bbo.zip");
        results.grade(&[(ANNA, 1)], Some(CANVAS), Some("Paxos")).unwrap();
        assert!(results.read("canvas.csv").contains("1003,,8.33\n"));
        let roster = CANVAS.replace("bbo,A,", &format!("bbo,A,{shown}"));

        results.remove_overrides();

        for _ in 0..2 {
            results.grade(&[(ANNA, 1)], Some(&roster), None).unwrap();
            assert_eq!(results.read("canvas.csv").contains("1003,,0\n"), is_exported, "{shown}");
        }
    }
}

#[test]
fn deleted_override_gives_no_zero_without_the_download() {
    let results = Results::new();
    results.add_override("bbo.zip");
    results.grade(&[(ANNA, 1)], Some(CANVAS), Some("Paxos")).unwrap();
    results.download.take();

    results.remove_overrides();
    results.grade(&[], Some(CANVAS), None).unwrap();

    assert!(!results.read("canvas.csv").contains("1003,"), "{}", results.read("canvas.csv"));
}
