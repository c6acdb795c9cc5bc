//! Tests that `score` gives the output of a real `cargo test` the same points as `cargo course test`.

use crate::fixture::{self, CommandOutput, Fixture};
use std::fs::File;
use std::process::Command;

/// Runs `cargo test` with `flags` on the lab, and passes its stdout to `score` with `arguments`.
fn score(course: &Fixture, flags: &[&str], arguments: &[&str]) -> CommandOutput {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(course.root()).envs(crate::fixture::OWN_TARGET);
    cargo.args(["test", "--offline", "--package", "lab-counter"]).args(flags);
    course.write("output.txt", &fixture::output_of(&mut cargo).stdout);

    let mut score = fixture::command(course.root(), &["score"]);
    fixture::output_of(score.args(arguments).stdin(File::open(course.path("output.txt")).unwrap()))
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn plain_cargo_test_gets_the_same_points_and_tests_that_did_not_run_fail() {
    let course = Fixture::new();
    let file = "01-counter/src/counter.rs";
    score(&course, &["--no-fail-fast"], &[]).expect(0, &["Lab 01", "6/6"]).expect_narrow();
    score(&course, &["--quiet"], &["1"]).expect_usage_error(&["without --quiet"]);

    course.replace(file, "self.steps += 1;", "");
    course.course(&["test", "1"]).expect(1, &["4/6"]);
    let complete = score(&course, &["--no-fail-fast"], &["1"]);
    assert!(!complete.expect(1, &["4/6", "FAIL"]).stdout.contains("not run"), "{}", complete.stdout);
    score(&course, &["--no-fail-fast"], &["1:b-b"]).expect(0, &["Part B", "3/3"]);
    score(&course, &[], &["1"])
        .expect(1, &["1/6", "1 test did not run, and counted as failed"])
        .expect_narrow();

    course.write(file, "not Rust");
    score(&course, &["--no-fail-fast"], &["1"]).expect(1, &["0/6", "3 tests did not run"]);
    score(&course, &["--no-fail-fast"], &[]).expect_usage_error(&["no result of a graded test"]);
}

#[test]
fn a_test_that_this_platform_skips_earns_its_points() {
    score(&crate::fairness::course(), &["--no-fail-fast", "--test", "part_b_undo"], &["1:b-b"])
        .expect(0, &["3/3", "skipped"]);
}
