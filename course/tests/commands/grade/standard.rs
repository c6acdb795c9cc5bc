//! Tests that the scores of an export come from one version of the lab and from the same seeds.

use super::{Class, FILE, require_sandbox};
use std::fs;

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn shared_title_is_refused_and_a_changed_one_is_named() {
    require_sandbox();
    let class = Class::new();
    class.submit(&format!("ada/{FILE}"), &class.course.read(FILE));
    class.grade(&["--lab", "1:a-a", "--assignment", "Week 1"]).expect(0, &[]);

    let shared = class.grade(&["--lab", "1:b-b", "--assignment", "Week 1"]);
    let changed =
        class.course.course(&["grade", "--assignment", "Week 2", "--out", &class.path("results")]).stderr;

    shared.expect_usage_error(&["`Week 1` was also graded as lab 01:a-a"]);
    assert!(changed.contains("01:a-a were for `Week 1`, and are now exported for `Week 2`"), "{changed}");
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn two_graders_merge_their_halves_of_a_class() {
    require_sandbox();
    let [first, second] = [Class::new(), Class::new()];
    let roster = first.path("export.csv");
    fs::write(&roster, "Student,ID,Section,Lab 1 (71)\nPoints Possible,,,6\nada,1001,S,\nben,1002,S,\n")
        .unwrap();
    let flags = ["--lab", "1", "--roster", &roster, "--assignment", "Lab 1"];
    for (grader, upload) in [(&first, "ada_1001_51_counter.rs"), (&second, "ben_1002_52_counter.rs")] {
        grader.submit(upload, &grader.course.read(FILE));
        grader.grade(&flags).expect(0, &[]);
    }

    let mut copy = std::process::Command::new("cp");
    copy.args(["-r", &second.path("results/students/."), &first.path("results/students/")]);
    crate::fixture::output_of(&mut copy).expect(0, &[]);
    first.course.course(&[&["grade", "--out", &first.path("results")], &flags[..]].concat()).expect(0, &[]);

    assert!(first.result("canvas.csv").ends_with("ada,1001,,6\nben,1002,,6\n"));
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn results_are_left_out_after_a_test_a_weight_or_the_seeds_change() {
    require_sandbox();
    let class = Class::new();
    let wrong = class.changed("self.steps = secret_of_the_solution;", "self.steps = 7;");
    class.submit("ada_1001_51_counter.rs", &wrong);
    class.submit("ben_1002_52_counter.rs", &wrong);
    class.grade(&["--lab", "1"]).expect(0, &[]);
    let [ada, results, seeds, manual] =
        ["class/ada_1001_51_counter.rs", "results", "seeds.txt", "manual.csv"].map(|name| class.path(name));
    let regrade_ada = ["grade", &ada, "--lab", "1", "--out", &results];

    let test = "01-counter/tests/part_b_undo.rs";
    class.course.replace("01-counter/README.md", "## Questions", "Read this.\n\n## Questions");
    class.course.write("01-counter/puzzles/new.toml", "");
    class.course.replace(test, "#[test]", "// A comment changes no score.\n#[test]");
    class.course.course(&regrade_ada).expect(0, &[]);

    class.course.replace(test, "got == 0", "got <= 7");
    let regraded = class.course.course(&regrade_ada);
    assert!(
        regraded.expect(3, &["outdated"]).stderr.contains("not exported: ben_1002;"),
        "{}",
        regraded.stderr
    );
    assert!(class.result("canvas.csv").ends_with("Possible,,,6\nada,1001,,6\n"));
    assert!(!fs::exists(class.path("results/students/ben_1002/gradescope.json")).unwrap());
    class.grade(&["--lab", "1"]).expect(0, &[]);
    assert!(class.result("canvas.csv").ends_with("ada,1001,,6\nben,1002,,6\n"));

    fs::write(&seeds, "4000\n").unwrap();
    class.course.course(&[&regrade_ada[..], &["--seeds", &seeds]].concat()).expect(3, &["--seeds"]);
    class.grade(&["--lab", "1", "--seeds", &seeds]).expect(0, &[]);
    fs::write(&manual, "student,late\nada,-1\n").unwrap();
    let update = ["grade", "--manual", &manual, "--out", &results];
    class.course.course(&update).expect(0, &[]);

    class.course.replace("01-counter/lab.toml", "points = 3", "points = 4");
    class.course.course(&update).expect(3, &["outdated"]);
    assert!(class.result("canvas.csv").ends_with("Possible,,,7\n"));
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
    fs::remove_file(class.path("class/ben_1002_52_counter.rs")).unwrap();
    fs::write(class.path("manual.csv"), "student,late\nada,-1\n").unwrap();
    let update = ["grade", "--manual", &class.path("manual.csv"), "--out", &class.path("results")];

    class.course.write("NOTES.md", "Results stay valid after this commit.");
    class.course.commit();
    assert!(class.grade(&["--lab", "1"]).expect(0, &[]).stderr.contains("Cached ada"));

    class.course.replace("01-counter/lab.toml", "points = 3", "points = 4");
    let errors = class.course.course(&update).expect(3, &[]).stderr.clone();
    assert!(errors.contains("regrade") && errors.contains(&format!("(commit {commit})")), "{errors}");
    assert!(class.result("students/ben_1002/index.html").contains("6 of 6 points"));

    class.course.replace("01-counter/lab.toml", "points = 4", "points = 3");
    class.course.write("simnet/src/lib.rs", "pub const NEW: u8 = 1;\n");
    class.grade(&["--lab", "1"]).expect(3, &[]);
    class.course.write("simnet/src/lib.rs", "");
    class.course.course(&update).expect(3, &[]);
    assert!(class.result("canvas.csv").ends_with("Possible,,,6\nben,1002,,6\n"));
    assert!(class.result("students/ben_1002/classroom50.json").contains("\"score\": 6"));
}
