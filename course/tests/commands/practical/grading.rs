//! `grade` for a practical that has a build script, or whose tests need software that the sandbox lacks.

#![cfg(target_os = "linux")]

use super::points::{TESTS_FILE, course, submit};
use super::{CODE_FILE, INSTALLED, SCHEMA_FILE, TODO};
use crate::fixture::{self, CommandOutput, Fixture};

fn grade(course: &Fixture, flags: &[&str]) -> CommandOutput {
    course.course(&[&["grade", "class", "--lab", "01:practical", "--out", "results"], flags].concat())
}

#[track_caller]
fn expect_points(course: &Fixture, student: &str, points: u32) {
    let grades = course.read("results/grades.csv");
    assert!(grades.contains(&format!("\n{student},01-counter/tool,{points},")), "{grades}");
}

#[test]
fn no_sandbox_is_required_exactly_if_a_test_with_points_needs_it() {
    grade(&course(3), &[]).expect_usage_error(&["full control of the machine", "disposable", "--no-sandbox"]);

    grade(&course(0), &["--no-sandbox"]).expect_usage_error(&["--no-sandbox is refused"]);
    course(3)
        .course(&["grade", "class", "--lab", "01", "--no-sandbox", "--out", "results"])
        .expect_usage_error(&["--no-sandbox is refused"]);
}

#[test]
fn flatc_2_is_refused() {
    let course = course(3);
    let sheet = course.read("01-counter/lab.toml").replace("needs.tool", "needs.flatc");
    course.write("01-counter/lab.toml", &sheet.replace("[\"tool\"]", "[\"flatc\"]"));
    course.write(&format!("class/ada/{CODE_FILE}"), "");
    course.write("bin/flatc", "");
    fixture::write_script(&course.path("bin/flatc"), "#!/bin/sh\necho flatc version 2.0.8\n");
    let path = format!("{}:{}", course.path("bin").display(), std::env::var("PATH").unwrap());

    let mut grade =
        fixture::command(course.root(), &["grade", "class", "--lab", "01:practical", "--out", "results"]);

    fixture::output_of(grade.env("PATH", path)).expect_usage_error(&["forge its points", "conda-forge"]);
    assert!(!course.path("results").exists());
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn missing_software_means_not_graded_until_it_is_installed() {
    let course = course(3);
    let starter = course.starter();
    starter.replace(CODE_FILE, TODO, "count * 2");
    submit(&course, &starter, "01:practical", "half").expect(0, &["Install the tool", "was not scored"]);
    starter.write(INSTALLED, "");
    starter.write(SCHEMA_FILE, &course.read(SCHEMA_FILE));
    submit(&course, &starter, "01:practical", "solved").expect(0, &["earns 8 of 8"]);
    starter.replace(CODE_FILE, "count * 2", "count * 2 } fn unfinished( {");
    submit(&course, &starter, "01:practical", "broken").expect(0, &["earns 3 of 8"]);

    grade(&course, &["--no-sandbox"]).expect(3, &["not graded: the tests need tool"]);

    course.write(INSTALLED, "");
    grade(&course, &["--no-sandbox"]).expect(0, &["3 submissions", "without a sandbox"]);
    for (student, points) in [("half", 5), ("solved", 8), ("broken", 3)] {
        expect_points(&course, student, points);
    }

    course.write("manual.csv", "student,late\nsolved,-1\n");
    course.course(&["grade", "--manual", "manual.csv", "--out", "results"]).expect(0, &["without grading"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn failure_that_the_reference_solution_shares_costs_no_points() {
    let course = course(3);
    course.write(INSTALLED, "");
    course.replace(TESTS_FILE, "\"doubled: ulong\"", "\"a working tool\"");
    course.write(&format!("class/ada/{CODE_FILE}"), &course.read(CODE_FILE));

    grade(&course, &["--no-sandbox"]).expect(3, &["not graded: the reference solution fails"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn hung_submission_is_stopped_and_cleaned_up_before_the_next_one() {
    let course = course(3);
    course.write(INSTALLED, "");
    let container = course.path("container");
    // Like the reaper of lab 07, this process survives the test, and then needs a moment to remove what it has created.
    let hang = format!(
        r#"use std::os::unix::process::CommandExt;
        let mut reaper = std::process::Command::new("sh");
        reaper.args(["-c", "touch $0; cat; sleep 3; rm -f $0", {container:?}]);
        let _reaper = reaper.process_group(0).stdin(std::process::Stdio::piped()).spawn();
        loop {{ std::thread::park() }}"#
    );
    let check = format!("assert!(!std::path::Path::new({container:?}).exists()); count * 2");
    for (student, body) in [("first", hang), ("second", check)] {
        course.write(
            &format!("class/{student}/{CODE_FILE}"),
            &course.read(CODE_FILE).replace("count * 2", &body),
        );
        course.write(&format!("class/{student}/{SCHEMA_FILE}"), &course.read(SCHEMA_FILE));
    }

    grade(&course, &["--no-sandbox", "--limit", "2", "--jobs", "2"]).expect(0, &["1 test exceeded a limit"]);

    expect_points(&course, "first", 3);
    expect_points(&course, "second", 8);
}

/// Generates the factor from the student's schema, and checks that it runs in the sandbox whenever it is graded.
const BUILD_SCRIPT: &str = r#"
fn main() {
    let schema = std::fs::read_to_string("count.fbs").unwrap();
    if schema.contains("include") {
        println!("cargo::error=count.fbs is refused");
    }
    let out_dir = std::env::var("OUT_DIR").unwrap();
    assert!(out_dir.contains("/target/") || out_dir.contains("/submit/") || !std::path::Path::new("/bin/sh").exists());
    std::fs::write(out_dir + "/factor.rs", if schema.contains("doubled") { "2" } else { "0" }).unwrap();
}
"#;

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn only_the_courses_build_script_runs_and_it_reads_the_students_schema() {
    crate::grade::require_sandbox();
    let course = course(0);
    course.write("01-counter/tool/build.rs", BUILD_SCRIPT);
    course.replace(CODE_FILE, "count * 2", "count * include!(concat!(env!(\"OUT_DIR\"), \"/factor.rs\"))");
    let starter = course.starter();
    starter.write(CODE_FILE, &course.read(CODE_FILE));
    starter.write(SCHEMA_FILE, "table Count { doubled: ulong; }\n");
    submit(&course, &starter, "01:practical", "solved").expect(0, &["earns 5 of 5"]);
    starter.write(SCHEMA_FILE, "include \"doubled.fbs\";\n");
    submit(&course, &starter, "01:practical", "refused").expect(0, &["earns 0 of 5", "count.fbs is refused"]);
    course.write(&format!("class/script/{CODE_FILE}"), &course.read(CODE_FILE));
    course.write("class/script/01-counter/tool/build.rs", &BUILD_SCRIPT.replace("\"0\"", "\"2\""));

    grade(&course, &[]).expect(0, &["does not compile: count.fbs"]);

    for (student, points) in [("solved", 5), ("refused", 0), ("script", 0)] {
        expect_points(&course, student, points);
    }
}
