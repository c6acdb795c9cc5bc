//! A practical as an assignment with points, in `test`, `score`, `submit` and `grade`.

use super::{CODE_FILE, INSTALLED, SCHEMA_FILE, TODO, course_with_practical};
use crate::fixture::{self, CommandOutput, Fixture};
use std::fs::File;
use std::process::Command;

const SHEET: &str = "01-counter/lab.toml";
pub(super) const TESTS_FILE: &str = "01-counter/tool/tests/counts.rs";
const PIPE: &str = "cargo test --no-fail-fast --manifest-path 01-counter/tool/Cargo.toml -- --include-ignored \
                    | cargo course score 01:practical";

/// Returns a course whose practical has 5 points for its test without needs, and `points_with_need` for the other.
pub(super) fn course(points_with_need: u32) -> Fixture {
    let course = course_with_practical();
    course.replace(SHEET, "proves = \"A count is doubled", "points = 5\nproves = \"A count is doubled");
    course.replace(SHEET, "needs = [\"tool\"]", &format!("needs = [\"tool\"]\npoints = {points_with_need}"));
    course
}

/// Passes the output of the practical's `cargo test` to `score`. `flags` are for the test harness.
fn pipe(workspace: &Fixture, flags: &[&str]) -> CommandOutput {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(workspace.root()).envs(fixture::OWN_TARGET);
    cargo.args(["test", "--no-fail-fast", "--manifest-path", "01-counter/tool/Cargo.toml", "--"]).args(flags);
    workspace.write("output.txt", &fixture::output_of(&mut cargo).stdout);

    let mut score = fixture::command(workspace.root(), &["score", "01:practical"]);
    fixture::output_of(score.stdin(File::open(workspace.path("output.txt")).unwrap()))
}

/// Asserts that the pipe and `test` both have this exit status, and print `texts`.
#[track_caller]
fn expect_both(workspace: &Fixture, status: i32, texts: &[&str]) {
    pipe(workspace, &["--include-ignored"]).expect(status, texts);
    workspace.course(&["test", "01", "--part", "practical"]).expect(status, texts);
}

#[test]
fn pipe_and_test_give_the_same_points() {
    let course = course(3);
    let starter = course.starter();
    starter.write(INSTALLED, "");
    expect_both(&starter, 1, &["0/8"]);

    starter.replace(CODE_FILE, TODO, "count * 2");
    expect_both(&starter, 1, &["5/8"]);

    starter.write(SCHEMA_FILE, &course.read(SCHEMA_FILE));
    expect_both(&starter, 0, &["8/8"]);
    starter.course(&["progress"]).expect(0, &["0/6", "Practical 2/2"]);
}

#[test]
fn test_with_points_that_cannot_run_means_not_graded() {
    let starter = course(3).starter();

    expect_both(&starter, 3, &["not graded", "Install the tool from its makers."]);

    starter.write(INSTALLED, "");
    let ignored = pipe(&starter, &[]);
    ignored.expect(3, &["not graded: tests with points were ignored"]);
    assert!(
        ignored.stdout.trim_end().ends_with(PIPE) && !ignored.stdout.contains("0/8"),
        "{}",
        ignored.stdout
    );
}

#[test]
fn test_without_points_that_cannot_run_leaves_its_task_unchecked() {
    let starter = course(0).starter();
    starter.replace(CODE_FILE, TODO, "count * 2");

    expect_both(&starter, 0, &["5/5", "unchecked: \"Practical: add a field\""]);
}

#[test]
fn edited_tests_get_a_warning() {
    let starter = course(0).starter();
    starter.replace(TESTS_FILE, "assert_eq!(tool::double(3), 6);", "");

    expect_both(&starter, 0, &["grading discards these changes", TESTS_FILE]);
    starter.course(&["test", "01", "--part", "practical", "--given"]).expect(1, &["0/5"]);

    starter.replace(SHEET, "points = 5", "points = 50");
    expect_both(&starter, 1, &["grading discards these changes", SHEET]);
}

#[test]
fn check_of_a_need_is_quoted() {
    let course = course(3);
    course.replace(SHEET, "[\"test\", \"-e\", \"installed\"]", "[\"sh\", \"-c\", \"test -e installed\"]");

    course.course(&["test", "01", "--part", "practical"]).expect(3, &["`sh -c 'test -e installed'` fails"]);
}

#[test]
fn changed_schema_gets_a_warning_and_is_restored() {
    let course = course(0);
    let old_schema = "01-counter/tool/schema/old.fbs";
    course.write(old_schema, "table Count {}\n");
    course.replace(TESTS_FILE, "assert_eq!", "let _ = include_str!(\"../schema/old.fbs\");\n    assert_eq!");
    let starter = course.starter();
    starter.write(old_schema, "table Count { doubled: ulong; }\n");

    expect_both(&starter, 1, &["grading discards these changes", old_schema]);

    starter.course(&["test", "01", "--part", "practical", "--given"]).expect(1, &[]);
    assert_eq!(starter.read(old_schema), "table Count {}\n");
}

#[test]
fn changed_lock_file_gets_a_warning() {
    let course = course(0);
    let lock_file = "01-counter/tool/Cargo.lock";
    let starter = course.starter();
    starter.write(lock_file, &starter.read(lock_file).replace("version = 4", "version = 3"));

    expect_both(&starter, 1, &["grading discards these changes", lock_file]);
}

#[test]
fn finished_practical_shows_its_points_and_leads_to_no_solved_part() {
    let course = course(3);
    let starter = Fixture::empty();
    course.course(&["starter", starter.root().to_str().unwrap(), "--solved", "01"]).expect(0, &[]);
    starter.write(CODE_FILE, &course.read(CODE_FILE));
    starter.write(SCHEMA_FILE, &course.read(SCHEMA_FILE));

    starter.course(&["test", "01", "--part", "practical"]).expect(3, &[]);
    starter.course(&["labs"]).expect(0, &["5 of 8 points; 1 test not run"]);

    starter.write(INSTALLED, "");
    for command in [&["test", "01", "--part", "practical"][..], &["next"], &["next", "01"]] {
        let output = starter.course(command);
        assert!(!output.expect(0, &[]).stdout.contains("Part A"), "{}", output.stdout);
    }
}

#[test]
fn starter_takes_the_practical_of_a_submission() {
    let course = course(3);
    let student = course.starter();
    student.replace(CODE_FILE, TODO, "count + count");
    student.write(SCHEMA_FILE, "table Mine {}\n");

    for lab in ["01", "01:practical"] {
        let copy = Fixture::empty();
        let [out, submission] = [&copy, &student].map(|directory| directory.root().to_str().unwrap());
        course.course(&["starter", out, "--lab", lab, "--submission", submission]).expect(0, &[]);

        assert!(copy.read(CODE_FILE).contains("count + count"));
        assert_eq!(copy.read(SCHEMA_FILE), "table Mine {}\n");
    }
}

#[test]
fn similar_compares_practicals() {
    let course = course(3);
    // Any long text of Rust is enough.
    let code = include_str!("points.rs");
    for student in ["anna", "ben"] {
        course.write(&format!("class/{student}/{CODE_FILE}"), code);
    }

    course.course(&["similar", "class", "--lab", "01:practical"]).expect(0, &["anna", "ben", "100 %"]);
}

#[test]
fn other_commands_refuse_a_practical() {
    let course = course(0);
    let refusal = ["`01:practical` cannot be selected here"];

    course
        .course(&["grade", "--package", "github", "--lab", "01:practical", "--out", "package"])
        .expect_usage_error(&refusal);
    course
        .course(&["class", "class", "--lab", "01:practical"])
        .expect_usage_error(&["does not take a practical"]);
    course.starter().course(&["autograde", "01:practical"]).expect_usage_error(&refusal);
}

/// Saves the archive of `submit selection` as `student`'s upload in the course's `class/`, and returns the output.
#[cfg(target_os = "linux")]
pub(super) fn submit(course: &Fixture, starter: &Fixture, selection: &str, student: &str) -> CommandOutput {
    let output = starter.course(&["submit", selection]);
    let name = if selection == "01" { "01-counter.zip" } else { "01-counter-practical.zip" };
    let directory = course.path(&format!("class/{student}"));
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::copy(starter.path(&format!("target/submit/{name}")), directory.join(name)).unwrap();
    output
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow; `.ci/run tool` runs it"]
fn submit_and_grade_agree_and_keep_the_lab_apart() {
    crate::grade::require_sandbox();
    let course = course(0);
    let starter = course.starter();
    starter.replace(TESTS_FILE, "assert_eq!(tool::double(3), 6);", "");
    submit(&course, &starter, "01:practical", "cheater").expect(0, &["earns 0 of 5 points", TESTS_FILE]);

    starter.replace(CODE_FILE, TODO, "count * 2 }\n/// Does not compile.\npub fn broken() { missing()");
    submit(&course, &starter, "01:practical", "both").expect(0, &["earns 5 of 5 points", "broken"]);
    let grade = |flags: &[&str]| course.course(&[&["grade", "class", "--out", "results"], flags].concat());
    grade(&["--lab", "01:practical", "--assignment", "Tool"]).expect(0, &[]);
    grade(&[]).expect(0, &["of lab 01:practical graded"]);

    starter.write("01-counter/src/counter.rs", &course.read("01-counter/src/counter.rs"));
    let left_out = format!("this score leaves out:\n  {CODE_FILE}");
    submit(&course, &starter, "01", "both").expect(0, &["earns 6 of 6", &left_out, "submit 01:practical"]);

    grade(&["--assignment", "Tool"]).expect(0, &["2 submissions of lab 01:practical graded"]);
    let grades = course.read("results/grades.csv");
    assert!(
        grades.contains("both,01-counter/tool,5,5") && grades.contains("cheater,01-counter/tool,0,5"),
        "{grades}"
    );
    assert!(grades.contains("not written, and without points: Practical: add a field"), "{grades}");
    assert!(course.read("results/students/both/index.html").contains("Tasks without points"));

    std::fs::remove_dir_all(course.path("class/cheater")).unwrap();
    course.course(&["grade", "class", "--out", "lab"]).expect(0, &["of lab 01 graded"]);
    let grades = course.read("lab/grades.csv");
    assert!(grades.contains("both,01-counter,6,6"), "{grades}");
}
