//! A lab's practical, in the commands of students and of instructors.

mod grading;
mod points;

use crate::fixture::{CommandOutput, Fixture, course_in};
use std::fs;
use tempfile::TempDir;

const CODE_FILE: &str = "01-counter/tool/src/lib.rs";
const SCHEMA_FILE: &str = "01-counter/tool/count.fbs";
const TODO: &str = "todo!(\"Practical: double a count\")";

/// The need `tool` is met while this file exists in the workspace root.
const INSTALLED: &str = "installed";

const TABLE: &str = r#"
[practical]
title = "A real tool"
hours = 2
package = "tool"
files = ["tool/src/lib.rs", "tool/count.fbs"]

[practical.needs.tool]
check = ["test", "-e", "installed"]
install = "Install the tool from its makers."

[[practical.test]]
name = "practical_count_is_doubled"
file = "counts"
proves = "A count is doubled."
task = "Practical: double a count"

[[practical.test]]
name = "practical_schema_has_the_field"
file = "counts"
proves = "The schema has the new field."
task = "Practical: add a field"
needs = ["tool"]
"#;

const CODE: &str = "\
//! The practical.

/// Doubles a count.
pub fn double(count: u64) -> u64 {
    // solution: begin — Practical: double a count
    count * 2
    // solution: end
}
";

const SCHEMA: &str = "\
table Count {
  // solution: begin — Practical: add a field
  doubled: ulong;
  // solution: end
}
";

const TESTS: &str = r#"//! The tests of the practical.

#[test]
fn practical_count_is_doubled() {
    assert_eq!(tool::double(3), 6);
}

#[test]
#[ignore = "needs the tool"]
fn practical_schema_has_the_field() {
    assert!(std::fs::read_to_string("count.fbs").unwrap().contains("doubled: ulong"), "the field is missing");
}
"#;

const HINTS: &str = r#"
[[hint]]
for = ["Practical: double a count"]
steps = ["Twice as many.", "2", "3"]

[[hint]]
for = ["Practical: add a field"]
steps = ["A field has a type.", "2", "3"]
"#;

const PATHS: &str = r#"
[[path]]
name = "all"
title = "Everything"

[[path.stage]]
steps = [{ parts = ["01", "01:practical"], topic = "counting" }, { parts = ["02"], topic = "tallying" }]
"#;

fn append(course: &Fixture, path: &str, text: &str) {
    course.write(path, &(course.read(path) + text));
}

/// Adds a wrong solution that `test` catches. It replaces the 1-based `line` of `file` with `wrong`.
fn add_bug(course: &Fixture, id: &str, test: &str, file: &str, line: usize, wrong: &str) {
    let text = course.read(file);
    let lines: Vec<&str> = text.lines().collect();
    let [before, right, after] = lines[line - 2..=line] else { panic!("{file} has no line {line}") };
    let patch = format!(
        "Bug: {id}\nTitle: mistake {id}\nWrong: It is wrong.\nCaught-by: {test}\n\n\
         diff --git a/{file} b/{file}\n--- a/{file}\n+++ b/{file}\n\
         @@ -{0},3 +{0},3 @@\n {before}\n-{right}\n+{wrong}\n {after}\n",
        line - 1
    );
    course.write(&format!("01-counter/bugs/{}.patch", id.to_lowercase()), &patch);
}

pub fn add_practical(course: &Fixture) {
    append(course, "01-counter/lab.toml", TABLE);
    append(course, "01-counter/hints.toml", HINTS);
    append(course, "01-counter/README.md", "## Practical: A real tool\n");
    course.write(
        "01-counter/tool/Cargo.toml",
        "[package]\nname = \"tool\"\nversion = \"0.1.0\"\nedition = \"2024\"\n\n[workspace]\n",
    );
    course.write(
        "01-counter/tool/Cargo.lock",
        "version = 4\n\n[[package]]\nname = \"tool\"\nversion = \"0.1.0\"\n",
    );
    course.write(CODE_FILE, CODE);
    course.write(SCHEMA_FILE, SCHEMA);
    course.write("01-counter/tool/tests/counts.rs", TESTS);
    add_bug(course, "P1", "practical_count_is_doubled", CODE_FILE, 6, "    count + 2");
    add_bug(course, "P2", "practical_schema_has_the_field", SCHEMA_FILE, 3, "  doubled: bool;");
}

pub fn course_with_practical() -> Fixture {
    let course = Fixture::new();
    add_practical(&course);
    course
}

/// A student's workspace.
struct Starter(TempDir);

impl Starter {
    fn new(course: &Fixture, flags: &[&str]) -> Self {
        let starter = Starter(tempfile::tempdir().unwrap());
        starter.generate(course, flags).expect(0, &[]);
        starter
    }

    /// Runs `starter` in `course`, with this workspace as the output directory.
    fn generate(&self, course: &Fixture, flags: &[&str]) -> CommandOutput {
        course.course(&[&["starter", self.0.path().to_str().unwrap()], flags].concat())
    }

    fn course(&self, arguments: &[&str]) -> CommandOutput {
        course_in(self.0.path(), arguments)
    }

    fn test_practical(&self) -> CommandOutput {
        self.course(&["test", "01", "--part", "practical"])
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.0.path().join(path)).unwrap()
    }

    fn write(&self, path: &str, text: &str) {
        fs::write(self.0.path().join(path), text).unwrap();
    }

    #[track_caller]
    fn replace(&self, path: &str, from: &str, to: &str) {
        let text = self.read(path);
        assert!(text.contains(from), "{path} has no {from:?}:\n{text}");
        self.write(path, &text.replace(from, to));
    }
}

#[test]
fn test_with_an_unmet_need_is_neither_passed_nor_failed() {
    let course = course_with_practical();
    let test = || course.course(&["test", "01", "--part", "practical"]);
    let advice = "not run: 1 test that needs tool, because `test -e installed` fails\n  Install the tool from its makers.";
    test().expect(3, &["1 of 2 tests passed", advice]).expect_narrow();
    course.course(&["labs"]).expect(0, &["01:practical", "1 of 2 tests; 1 not run"]);

    course.write(INSTALLED, "");
    let output = test();
    output.expect(0, &["2 of 2 tests passed"]);
    assert!(!output.stdout.contains("not run"), "{}", output.stdout);

    // A result from the time when the tool was installed does not count any longer.
    course.replace("01-counter/lab.toml", "[\"test\", ", "[\"no-such-program\", ");
    test().expect(3, &["`no-such-program -e installed` fails"]);
    course.course(&["labs"]).expect(0, &["1 of 2 tests; 1 not run"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn graded_tests_do_not_build_the_practical_and_then_lead_to_it() {
    let course = course_with_practical();
    course.course(&["test", "01"]).expect(0, &["6/6", "all 6 points; next: the practical (A real tool)"]);
    assert!(!course.path("01-counter/tool/target").exists());
    course.course(&["labs"]).expect(0, &["cargo course watch 01 --part practical"]);
    course.course(&["next"]).expect(0, &["Practical 0/2", "next: cargo course watch 01 --part practical"]);

    course.course(&["test", "01", "--part", "practical"]).expect(3, &["watch 01 --part practical"]);
    course.course(&["test", "01"]).expect(0, &["all 6 points; next: the practical"]);
    course.course(&["next", "01"]).expect(0, &["Practical 1/2", "Install the tool"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn student_on_a_path_is_led_through_the_practical() {
    let course = Fixture::new();
    course.second_lab();
    add_practical(&course);
    course.write("paths.toml", PATHS);
    let starter = Starter::new(&course, &["--path", "all"]);
    starter.write("01-counter/src/counter.rs", &course.read("01-counter/src/counter.rs"));

    starter.course(&["test", "01"]).expect(0, &["Practical"]);
    let task = ["(Lab 01: A counter, Practical)", "write: double a count", CODE_FILE, "Twice as many."];
    starter.course(&["next", "--hint"]).expect(0, &task);
    starter.test_practical().expect(1, &["to do", "Practical: double a count", CODE_FILE]);

    starter.replace(CODE_FILE, TODO, "count + 2");
    starter
        .test_practical()
        .expect(1, &["FAIL A count is doubled.", "panicked at 01-counter/tool/tests/counts.rs"]);
    starter.course(&["next", "--hint=2"]).expect(0, &["look at: double a count", "mistake P1"]);

    // The practical stays while the tool is missing.
    starter.replace(CODE_FILE, "count + 2", "count * 2");
    starter.test_practical().expect(3, &["next: cargo course watch 01 --part practical"]);
    starter.course(&["next"]).expect(0, &["Install the tool", "The practical is not done", "skip: type s"]);

    starter.write(INSTALLED, "");
    starter.test_practical().expect(1, &["the field is missing"]);
    starter
        .course(&["next", "--hint"])
        .expect(0, &["write: add a field", "count.fbs:2\n", "A field has a type."]);
}

#[test]
fn starter_has_no_solution_of_the_practical_even_if_the_lab_is_solved() {
    let course = course_with_practical();
    let starter = Starter::new(&course, &["--solved", "01"]);
    assert!(starter.read(CODE_FILE).contains(TODO) && !starter.read(CODE_FILE).contains("count * 2"));
    assert_eq!(
        starter.read(SCHEMA_FILE),
        "table Count {\n  // todo!(\"Practical: add a field\") // Delete this line when you write the task.\n}\n"
    );

    let solved = starter.generate(&course, &["--update", "--solved", "01:practical"]);
    solved.expect_usage_error(&["`01:practical` cannot be selected here"]);
    course.replace("01-counter/lab.toml", ", \"tool/count.fbs\"]", "]");
    starter.generate(&course, &["--update"]).expect_usage_error(&["count.fbs has a solution region"]);
}

#[test]
fn schema_can_be_a_whole_file_task_whose_failures_show_once_it_is_edited() {
    let course = course_with_practical();
    let stub = "// todo!(\"Practical: add a field\")\ntable Count {}\n";
    course
        .write(SCHEMA_FILE, "// solution: file — Practical: add a field\ntable Count { doubled: ulong; }\n");
    course.write("01-counter/starter/tool/count.fbs", stub);
    let starter = Starter::new(&course, &[]);
    assert_eq!(starter.read(SCHEMA_FILE), stub);

    starter.write(INSTALLED, "");
    assert!(!starter.test_practical().expect(1, &["to do"]).stdout.contains("FAIL"));
    starter.replace(SCHEMA_FILE, "{}", "{ doubled: bool; }");
    starter.test_practical().expect(1, &["FAIL The schema has the new field."]);
}

#[test]
fn update_delivers_a_practical_and_keeps_the_edits_in_it() {
    let course = Fixture::new();
    let starter = Starter::new(&course, &[]);
    let update = || starter.generate(&course, &["--update"]);
    add_practical(&course);
    update().expect(0, &[]);
    starter.replace(CODE_FILE, TODO, "count + count");

    course.replace(CODE_FILE, "//! The practical.", "//! A better description.");
    update().expect(0, &["tool/src/lib.rs: updated and merged with your changes"]);
    course.replace(CODE_FILE, "Practical: double a count", "Practical: double it");
    update().expect(0, &["tool/src/lib.rs: conflict; your file is unchanged"]);
    assert!(starter.read(CODE_FILE).contains("count + count"));
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn edits_in_the_practical_do_not_affect_the_score() {
    let course = course_with_practical();
    let starter = Starter::new(&course, &["--solved", "01"]);
    starter.replace(CODE_FILE, TODO, "this does not compile");
    starter.replace("01-counter/tool/tests/counts.rs", "double(3)", "double(4)");

    let output = starter.course(&["test", "01"]);
    assert!(!output.expect(0, &["6/6"]).stdout.contains("warning"), "{}", output.stdout);
    starter.course(&["test", "01", "--given"]).expect(0, &["6/6"]);
    assert!(starter.read(CODE_FILE).contains("this does not compile"));
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn wrong_solutions_run_against_the_practical_unless_a_need_is_unmet() {
    let course = course_with_practical();
    let bugs = || course.course(&["bugs", "01", "--only", "P1,P2"]);
    bugs()
        .expect(3, &["* practical_count_is_doubled", "not run: 1 wrong solution that needs tool", "1 of 2"]);

    // The scratch copy does not have this file.
    course.write(INSTALLED, "");
    bugs().expect(0, &["2 of 2 wrong solutions caught"]);

    add_bug(&course, "P1", "practical_count_is_doubled", CODE_FILE, 6, "    count + 3");
    bugs().expect(1, &["survived"]);
}

#[test]
fn check_finds_what_a_practical_lacks() {
    let sheet = "01-counter/lab.toml";
    let tests = "01-counter/tool/tests/counts.rs";
    let course = course_with_practical();
    append(&course, "Cargo.toml", "\n[workspace.metadata.course-check]\nuntested = []\n");
    course.course(&["check"]).expect(0, &["3 graded tests and 3 wrong solutions: no problems found"]);

    for (path, from, to, finding) in [
        (sheet, "needs = [\"tool\"]", "needs = [\"tol\"]", "a test needs `tol`, which is not defined"),
        (sheet, "needs = [\"tool\"]", "", "marked #[ignore] but has no `needs`"),
        (sheet, "[\"test\", \"-e\", \"installed\"]", "[]", "an empty `check`"),
        (sheet, "count_is_doubled", "count_is_halved", "a #[test] with this name"),
        (sheet, "task = \"Practical: add", "task = \"Practical: drop", "task = \"Practical: drop a field\""),
        (sheet, ", \"tool/count.fbs\"]", "]", "to `files` of [practical]"),
        (tests, "#[ignore = \"needs the tool\"]", "", "has `needs` but is not marked #[ignore]"),
        (tests, "count_is_doubled", "count_is_halved", "which lab.toml does not list"),
        ("01-counter/tool/Cargo.toml", "[workspace]", "", "its own [workspace]"),
        ("01-counter/README.md", "## Practical", "## More", "no section for the practical"),
        (
            "01-counter/hints.toml",
            "Practical: add a field",
            "practical_x",
            "no hint for \"Practical: add a field\"",
        ),
        (
            "01-counter/bugs/p1.patch",
            "practical_count_is_doubled",
            "part_b_undo_is_exact",
            "a test of the practical",
        ),
    ] {
        let original = course.read(path);
        course.replace(path, from, to);
        course.course(&["check"]).expect(1, &[finding]);
        course.write(path, &original);
    }

    fs::remove_file(course.path("01-counter/bugs/p2.patch")).unwrap();
    course.course(&["check"]).expect(1, &["\"Practical: add a field\", which no wrong solution changes"]);
}
