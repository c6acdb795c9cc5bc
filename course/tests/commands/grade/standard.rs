//! Tests that the scores of an export come from one version of the lab and from the same seeds.

use super::{Class, FILE, require_sandbox};
use std::fs;

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn results_are_left_out_after_a_test_or_a_weight_changes() {
    require_sandbox();
    let class = Class::new();
    class.submit(
        &format!("ada/{FILE}"),
        &class.changed("self.steps = secret_of_the_solution;", "self.steps = 7;"),
    );
    class.grade(&[]).expect(0, &[]);
    let update = ["grade", "--out", &class.path("results")];

    let test = "01-counter/tests/part_b_undo.rs";
    class.course.replace("01-counter/README.md", "## Questions", "Read this.\n\n## Questions");
    class.course.write("01-counter/puzzles/new.toml", "");
    class.course.replace(test, "#[test]", "// A comment changes no score.\n#[test]");
    class.course.course(&update).expect(0, &[]);

    class.course.replace(test, "got == 0", "got <= 7");
    class.course.course(&update).expect(3, &["outdated"]);
    class.grade(&[]).expect(0, &[]);
    assert_eq!(class.totals(), ["ada: 6"]);

    class.course.replace("01-counter/lab.toml", "points = 3", "points = 4");
    class.course.course(&update).expect(3, &["outdated"]);
    assert_eq!(class.totals(), [""; 0]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn results_remember_the_selection_the_seeds_and_the_limits() {
    require_sandbox();
    let class = Class::new();
    class.course.second_lab();
    class.submit(&format!("ada/{FILE}"), &class.solution_with_body("0"));
    class.submit("ada/02-tally/src/tally.rs", &class.course.read("02-tally/src/tally.rs"));
    class.save("seeds.txt", "4000\n");
    let flags = [
        "--lab",
        "1:a-a",
        "--seeds",
        &class.path("seeds.txt"),
        "--limit",
        "50",
        "--total",
        "500",
        "--memory",
        "900",
    ];
    class.grade(&flags).expect(0, &[]);
    let standard = || {
        serde_json::from_str::<serde_json::Value>(&class.result("students/ada/marks.json")).unwrap()["standard"].take()
    };
    let first = standard();

    class.submit(&format!("ada/{FILE}"), &class.course.read(FILE));
    class.grade(&[]).expect(0, &[]);

    assert_eq!(class.totals(), ["ada: 3"]);
    assert_eq!(standard(), first);
    assert_eq!(first["first_seed"], 4000);

    fs::remove_dir_all(class.path("class/ada/01-counter")).unwrap();
    class.grade(&[]).expect_usage_error(&["lab 01:a-a, not 02"]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn gradescope_shows_the_secret_seed_only_after_the_grades_are_published() {
    require_sandbox();
    let class = Class::new();
    class.submit(
        &format!("ada/{FILE}"),
        &class.solution_with_body("panic!(\"{:?}\", std::env::var(\"SIMNET_FIRST_SEED\"))"),
    );
    fs::write(class.path("seeds.txt"), "918273\n").unwrap();
    class.grade(&["--seeds", &class.path("seeds.txt")]).expect(0, &[]);

    let mut result: serde_json::Value =
        serde_json::from_str(&class.result("students/ada/gradescope.json")).unwrap();
    let withheld = result["tests"].as_array_mut().unwrap().pop().unwrap();
    assert_eq!(withheld["visibility"], "after_published");
    assert!(withheld.to_string().contains("918273"), "{withheld}");
    assert!(!result.to_string().contains("918273"), "{result}");
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn outdated_results_count_again_in_the_commit_that_graded_them() {
    require_sandbox();
    let class = Class::new();
    let commit = class.course.commit();
    class.submit("ada_1001_51_counter.rs", &class.course.read(FILE));
    class.submit("ben_1002_52_counter.rs", &class.course.read(FILE));
    class.grade(&["--lab", "1"]).expect(0, &[]);
    fs::write(class.path("manual.csv"), "student,late\nada,-1\n").unwrap();
    let update = ["grade", "--manual", &class.path("manual.csv"), "--out", &class.path("results")];

    class.course.write("NOTES.md", "Results stay valid after this commit.");
    class.course.commit();
    assert!(class.grade(&["--lab", "1"]).expect(0, &[]).stderr.contains("Cached ada"));

    class.course.replace("01-counter/lab.toml", "points = 3", "points = 4");
    let errors = class.course.course(&update).expect(3, &[]).stderr.clone();
    assert!(
        errors.contains("with the submissions") && errors.contains(&format!("(commit {commit})")),
        "{errors}"
    );
    assert!(class.result("students/ben_1002/index.html").contains("6 of 6 points"));

    class.course.replace("01-counter/lab.toml", "points = 4", "points = 3");
    class.course.course(&update).expect(0, &[]);
    assert_eq!(class.totals(), ["ada_1001: 5", "ben_1002: 6"]);

    // A change of the framework outdates nothing until a result has it.
    class.course.write("simnet/src/lib.rs", "pub const NEW: u8 = 1;\n");
    class.course.course(&update).expect(0, &[]);
}
