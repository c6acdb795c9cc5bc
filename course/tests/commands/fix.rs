//! Tests that `check --fix` writes calculated figures and repairs patches, and nothing else.

use crate::fixture::{self, Fixture};
use std::fs;

const README: &str = "01-counter/README.md";
const SOLUTION: &str = "01-counter/src/counter.rs";
const PATCH: &str = "01-counter/bugs/c1.patch";

/// The line of the solution that [`PATCH`] changes in Part A.
const STEP: &str = "        self.steps += 1;\n";

const FIGURES: &str = "\
| page | points | hours | solution |
|---|---|---|---|
| Part A | 3 | 0.5 | 2 lines |
| Part B | 3 | 1 | 2 lines |
| total | 6 | 1.5 | 4 lines |

**1 of 3 tests passes, and 2 fail**, which is expected.
";

const LAB_ROW: &str = "| [01-counter](01-counter/README.md) | counting | 2 | 3 | 1.5 |\n";

const PATHS: &str = r#"
version = 3

[[path]]
name = "all"
title = "Everything"

[[path.stage]]
steps = [{ parts = ["01"], topic = "counting" }]
"#;

fn committed_course() -> Fixture {
    let course = Fixture::new();
    course.commit();
    course
}

fn insert_above_step(course: &Fixture, line: &str) {
    course.replace(SOLUTION, STEP, &format!("        {line}\n{STEP}"));
}

/// Returns the solution with [`PATCH`] applied.
fn wrong_solution(course: &Fixture) -> String {
    let script = format!("git apply {PATCH} && cat {SOLUTION} && git apply --reverse {PATCH}");
    fixture::shell(course.root(), &script).expect(0, &[]).stdout.clone()
}

#[test]
fn figures_are_written_once_and_only_on_request() {
    for line_ending in ["\n", "\r\n"] {
        let course = Fixture::new();
        let right = (course.read(README) + FIGURES).replace('\n', line_ending);
        let wrong =
            right.replace("| 3 | 0.5 | 2 lines", "| 12 | 2 | 1 line").replace("6 | 1.5 | 4", " | 9 | 3");
        let wrong = wrong.replace("1 of 3 tests passes, and 2", "2 of 10 tests pass, and 8");
        course.write(README, &wrong);
        course.write("README.md", &LAB_ROW.replace("| 3 |", "| 10 |"));
        let sheet = course.read("01-counter/lab.toml");

        course.course(&["check", "01"]).expect(1, &["cargo course check 01 --fix", "8 problems"]);
        assert_eq!(course.read(README), wrong);

        course
            .course(&["check", "01", "--fix"])
            .expect(0, &["changed 01-counter/README.md\nchanged README.md\n"]);
        assert_eq!(course.read(README), right);
        assert_eq!(course.read("README.md"), LAB_ROW);
        assert_eq!(course.read("01-counter/lab.toml"), sheet);
        assert!(!course.course(&["check", "--fix"]).expect(0, &[]).stdout.contains("changed"));
    }
}

#[test]
fn missing_rows_and_sentences_are_not_written() {
    let course = Fixture::new();
    let readme = course.read(README) + "| page | points |\n|---|---|\n| Part A | 3 |\n";
    let row = "| [01-counter](01-counter/README.md) | counting | easy | 3 |\n";
    course.write(README, &readme);
    course.write("README.md", row);

    let output = course.course(&["check", "--fix"]);

    output.expect(1, &["a table without Part B", "no sentence on the tests", "correct the table"]);
    assert!(!output.stdout.contains("--fix"), "{}", output.stdout);
    assert_eq!([course.read(README), course.read("README.md")], [&readme, row]);
}

#[test]
fn text_beside_the_figures_is_kept() {
    let course = Fixture::new();
    let table =
        "| page | topic | points |\n|---|---|---|\n| Part A | `a \\| b` | 3 |\n| Part B | more | 3 |\n";
    let right = course.read(README) + table + "\n**1 of 3 tests passes, and 2 fail**\n";
    course.write(README, &right.replace("b` | 3", "b` | 4"));

    course.course(&["check", "01", "--fix"]).expect(0, &["changed 01-counter/README.md"]);

    assert_eq!(course.read(README), right);
}

#[test]
fn named_lab_also_updates_the_tables_of_paths() {
    let course = Fixture::new();
    course.write("paths.toml", PATHS);
    let steps = "| Step of `all` | Lab | Topic | Hours |\n|---|---|---|---|\n| 1 | 01 | counting | 1.5 |\n| **Total** | | | **1.5** |\n";
    let comparison = "| Path | Topics | Weeks | Hours | Lines to write |\n|---|---|---|---|---|\n| `all` | counting | 1 | 1.5 | 0 |\n";
    let page = format!("Before.\n\n{steps}\nBetween.\n\n{comparison}\nAfter.\n");
    course.write("INSTRUCTORS.md", &page);
    course.course(&["check"]).expect(0, &[]);
    course.replace("01-counter/lab.toml", "hours = 0.5", "hours = 2");

    course.course(&["check", "01", "--fix"]).expect(0, &["changed INSTRUCTORS.md"]);

    assert_eq!(course.read("INSTRUCTORS.md"), page.replace("1.5", "3"));
}

#[test]
fn patch_follows_edits_whether_or_not_they_are_committed() {
    for commits_edits in [false, true] {
        let course = committed_course();
        let original = course.read(PATCH);
        let header = original.split("diff --git").next().unwrap();

        for line in ["// A first remark.", "// A second remark."] {
            insert_above_step(&course, line);
            if commits_edits {
                fixture::commit_all(course.root());
            }
            let broken = course.read(PATCH);
            course.course(&["check"]).expect(1, &["cargo course check --fix"]);
            assert_eq!(course.read(PATCH), broken);

            let output = course.course(&["check", "01", "--fix"]);

            assert!(output.expect(0, &[PATCH]).stdout.ends_with("cargo course bugs 01 --only C1\n"));
            assert!(course.read(PATCH).starts_with(header));
            let expected =
                course.read(SOLUTION).replace("+= 1", "+= 2").replace("solution;", "solution + 1;");
            assert_eq!(wrong_solution(&course), expected);
        }
    }
}

#[test]
fn conflict_is_named_and_left_alone() {
    let course = committed_course();
    let patch = course.read(PATCH);
    course.replace(SOLUTION, STEP, "        self.steps = self.steps + 1;\n");

    let output = course.course(&["check", "01", "--fix"]);

    output.expect(1, &[PATCH, "a conflict in 01-counter/src/counter.rs"]);
    assert!(!output.stdout.contains("--fix") && !output.stdout.contains("--only"), "{}", output.stdout);
    assert_eq!(course.read(PATCH), patch);
}

#[test]
fn patch_without_a_history_is_left_alone() {
    let course = Fixture::new();
    let patch = course.read(PATCH);
    insert_above_step(&course, "// A remark.");

    course.course(&["check", "--fix"]).expect(1, &[PATCH, "no git history"]);
    course.commit();
    course.course(&["check", "--fix"]).expect(1, &[PATCH, "applies to no commit"]);

    assert_eq!(course.read(PATCH), patch);
}

#[test]
fn patch_that_adds_a_file_is_repaired() {
    let course = committed_course();
    let added = "diff --git a/01-counter/src/own.rs b/01-counter/src/own.rs\nnew file mode 100644\n--- /dev/null\n+++ b/01-counter/src/own.rs\n@@ -0,0 +1 @@\n+// Added.\n";
    course.write(PATCH, &(course.read(PATCH) + added));
    insert_above_step(&course, "// A remark.");

    course.course(&["check", "--fix"]).expect(0, &[PATCH]);

    assert!(!fs::exists(course.path("01-counter/src/own.rs")).unwrap());
    fixture::shell(course.root(), &format!("git apply {PATCH} && cat 01-counter/src/own.rs"))
        .expect(0, &["// Added."]);
}

#[test]
fn either_all_patches_or_none_name_their_model_check() {
    let course = Fixture::new();
    let other = fixture::patch("C2", "part_a_counts_every_step");
    course.write("01-counter/bugs/c2.patch", &other.replace("Rule:", "Check: --steps 2\nRule:"));

    course.course(&["check", "01"]).expect(1, &[PATCH, "a header without `Check:`", "1 problem"]);
}
