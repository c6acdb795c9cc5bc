//! Tests that an upload of another edition of a lab gets full points or is held back.

use super::{Class, FILE, require_sandbox};
use crate::fixture::Fixture;
use std::fs;

const MANIFEST: &str = "01-counter/lab.toml";

/// Returns a class whose student file has a provided line that calls the framework, and a workspace with a solution.
fn class_and_solved_workspace() -> (Class, Fixture) {
    let class = Class::new();
    class.course.write("simnet/src/lib.rs", "pub fn old_name(steps: u64) -> u64 { steps }\n");
    class.course.replace(FILE, "{ self.steps }", "{ simnet::old_name(self.steps) }");

    let student = class.course.starter();
    student.replace(FILE, "todo!(\"Part A: count a step\")", "self.steps += 1; self.steps");
    student.replace(FILE, "todo!(\"Part B: take a step back\")", "self.steps -= 1");
    (class, student)
}

/// Renames the function that the provided line calls, and raises the edition.
fn release_second_edition(course: &Fixture) {
    for file in ["simnet/src/lib.rs", FILE] {
        course.replace(file, "old_name", "new_name");
    }
    course.replace(MANIFEST, "worlds =", "edition = 2\nworlds =");
}

/// Uploads the archive that `submit` writes in the workspace of Ada.
fn upload_archive(class: &Class, ada: &Fixture) {
    ada.course(&["submit", "01"]).expect(0, &[MANIFEST, "earns 6 of 6"]);
    fs::create_dir_all(class.path("class")).unwrap();
    fs::copy(ada.path("target/submit/01-counter.zip"), class.path("class/ada.zip")).unwrap();
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn old_upload_is_held_back_until_the_workspace_is_updated() {
    require_sandbox();
    let (class, ada) = class_and_solved_workspace();
    upload_archive(&class, &ada);
    release_second_edition(&class.course);

    let held_back = class.grade(&[]);

    held_back.expect(3, &["exported to grades.csv: 0 of 1"]);
    for text in ["ada is held back: the upload has edition 1", "this sentence: Update your workspace"] {
        assert!(held_back.stderr.contains(text), "{}", held_back.stderr);
    }
    let hosted: serde_json::Value =
        serde_json::from_str(&class.result("students/ada/gradescope.json")).unwrap();
    let lines = Vec::from_iter(hosted["output"].as_str().unwrap().lines());
    assert!(lines[0].contains("Update your workspace"), "{lines:?}");
    assert_eq!(lines[1], format!("01-counter: {} of 6 points", hosted["score"]));

    class.course.update(&ada).expect(0, &["merged with your changes"]);
    upload_archive(&class, &ada);

    class.grade(&[]).expect(0, &[]);
    class.expect_points(&[("ada", 6)]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn only_a_partial_score_of_another_edition_is_held_back() {
    require_sandbox();
    let class = Class::new();
    class.course.replace(MANIFEST, "worlds =", "edition = 2\nworlds =");
    let wrong = class.changed("self.steps = secret_of_the_solution;", "self.steps = 7;");
    class.submit(&format!("old-and-right/{FILE}"), &class.course.read(FILE));
    for (student, edition) in [("current", 2), ("newer", 3)] {
        class.submit(&format!("{student}/{FILE}"), &wrong);
        class.submit(&format!("{student}/{MANIFEST}"), &format!("edition = {edition}"));
    }

    let graded = class.grade(&[]);

    graded.expect(3, &["exported to grades.csv: 2 of 3"]);
    assert_eq!(class.totals(), ["current: 3", "old-and-right: 6"]);
    assert!(graded.stderr.contains("edition 2 is graded; next: update this course"), "{}", graded.stderr);

    class.grade(&["--accept", "newer"]).expect(0, &[]);
    class.expect_points(&[("current", 3), ("newer", 3), ("old-and-right", 6)]);
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn synthetic_class_has_the_current_edition() {
    require_sandbox();
    let class = Class::new();
    class.course.replace(MANIFEST, "worlds =", "edition = 2\nworlds =");

    class.course.course(&["class", &class.path("class"), "--lab", "01", "--size", "4"]).expect(0, &[]);

    class.grade(&[]).expect(0, &["exported to grades.csv: 4 of 4"]);
}

#[test]
fn edition_0_is_refused() {
    let course = Fixture::new();
    course.replace(MANIFEST, "worlds =", "edition = 0\nworlds =");

    course.course(&["test", "01"]).expect_usage_error(&["lab.toml", "nonzero"]);
}
