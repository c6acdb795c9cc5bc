//! Tests that `score` gives the output of a real `cargo test` the same points as `cargo course test`.

use crate::fixture::{self, CommandOutput, Fixture, shell};
use simnet::test_kit::Program;
use std::fs::{self, File};
use std::process::Command;

const FILE: &str = "01-counter/src/counter.rs";
/// The flags of the documented pipe.
const GRADED: [&str; 3] = ["--no-fail-fast", "--test", "part_*"];
const PIPE: &str = "cargo test --no-fail-fast -p lab-counter --test 'part_*' | cargo course score 01";
const SUBMIT: &str = "cargo course submit 01";

/// Runs `cargo test` with `flags` on the lab, and passes its stdout to `score` with `arguments`.
fn score(course: &Fixture, flags: &[&str], arguments: &[&str]) -> CommandOutput {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(course.root()).envs(crate::fixture::OWN_TARGET);
    cargo.args(["test", "--offline", "--package", "lab-counter"]).args(flags);
    course.write("output.txt", &fixture::output_of(&mut cargo).stdout);

    let mut score = fixture::command(course.root(), &["score"]);
    fixture::output_of(score.args(arguments).stdin(File::open(course.path("output.txt")).unwrap()))
}

/// Returns the part and the points in each row with a subtotal.
fn subtotals(output: &CommandOutput) -> Vec<String> {
    let rows = output.stdout.lines().filter_map(|line| line.trim_start().strip_prefix("Subtotal of "));
    rows.map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn plain_cargo_test_gets_the_same_points_and_tests_that_did_not_run_fail() {
    let course = Fixture::new();
    score(&course, &["--no-fail-fast"], &[]).expect(0, &["Lab 01", "6/6"]).expect_narrow();
    score(&course, &["--quiet"], &["1"]).expect_usage_error(&["without --quiet"]);

    course.replace(FILE, "self.steps += 1;", "");
    course.course(&["test", "1"]).expect(1, &["4/6"]);
    let complete = score(&course, &["--no-fail-fast"], &["1"]);
    assert!(!complete.expect(1, &["4/6", "FAIL"]).stdout.contains("not run"), "{}", complete.stdout);
    assert_eq!(subtotals(&complete), ["Part A 1/3", "Part B 3/3"]);
    let one_part = score(&course, &["--no-fail-fast"], &["1:b-b"]);
    assert!(subtotals(one_part.expect(0, &["Part B", "3/3"])).is_empty(), "{}", one_part.stdout);
    score(&course, &[], &["1"])
        .expect(1, &["1/6", "1 test did not run, and counted as failed", "without --no-fail-fast"])
        .expect_narrow();

    course.write(FILE, "not Rust");
    score(&course, &["--no-fail-fast"], &["1"]).expect(1, &["0/6", "3 tests did not run", "a failed build"]);
    score(&course, &["--no-fail-fast"], &[]).expect_usage_error(&["no result of a graded test"]);
}

/// Asserts the exit status, and that the last paragraph names `cause` and ends with `command`.
#[track_caller]
fn expect_cause(output: &CommandOutput, status: i32, cause: &str, command: &str) {
    let last = output.expect(status, &[]).expect_narrow().stdout.trim_end().rsplit("\n\n").next().unwrap();
    assert!(last.replace('\n', " ").contains(cause) && last.ends_with(command), "{}", output.stdout);
}

/// Returns a starter that has the reference solution.
fn solved_starter() -> Fixture {
    let course = Fixture::new();
    let starter = course.starter();
    starter.write(FILE, &course.read(FILE));
    starter
}

#[test]
fn dead_test_program_is_named() {
    let starter = solved_starter();
    let solution = starter.read(FILE);

    for death in ["std::process::exit(0);", "if self.steps < 9 { self.step(); }"] {
        starter.write(FILE, &solution.replace("self.steps += 1;", death));

        expect_cause(
            &score(&starter, &GRADED, &["1:a"]),
            3,
            "test program of 01-counter/tests/part_a",
            "submit 01:a-a",
        );
    }
}

#[test]
fn own_test_file_is_named_only_if_it_is_the_cause() {
    const OWN: &str = "01-counter/tests/part_b_mine.rs";
    let starter = solved_starter();
    starter.write(OWN, "#[test]\nfn mine() {}\n");
    score(&starter, &GRADED, &["1"]).expect(0, &["6/6"]);

    starter.write(OWN, "#[test]\nfn part_b_undo_is_exact() { panic!() }\n");
    expect_cause(
        &score(&starter, &GRADED, &["1"]),
        3,
        &format!("{OWN} have the names of graded tests"),
        SUBMIT,
    );

    let solution = starter.read(FILE);
    starter.write(OWN, "#[test]\nfn part_b_undo_is_exact() {}\n");
    starter.replace(FILE, "self.steps = secret_of_the_solution;", "std::process::exit(0);");
    expect_cause(&score(&starter, &GRADED, &["1:b-b"]), 3, OWN, "submit 01:b-b");
    starter.write(FILE, &solution);

    starter.write(OWN, "not Rust");
    expect_cause(&score(&starter, &GRADED, &["1"]), 3, &format!("Cargo also builds {OWN}"), SUBMIT);

    starter.write(FILE, "not Rust");
    let failed_build = score(&starter, &GRADED, &["1"]);
    expect_cause(&failed_build, 1, "a failed build", SUBMIT);
    assert!(!failed_build.stdout.contains(OWN), "{}", failed_build.stdout);
}

#[test]
fn endless_test_and_filter_are_named() {
    let starter = solved_starter();
    let slow = "running 1 test\ntest part_b_undo_is_exact has been running for over 60 seconds\n";
    starter.write("stopped.txt", slow);
    let mut command = fixture::command(starter.root(), &["score", "01"]);

    let stopped = fixture::output_of(command.stdin(File::open(starter.path("stopped.txt")).unwrap()));
    let filtered = score(&starter, &["--no-fail-fast", "undo"], &["1"]);

    expect_cause(&stopped, 3, "part_b_undo_is_exact did not end", SUBMIT);
    assert!(stopped.stderr.contains(SUBMIT), "{}", stopped.stderr);
    expect_cause(&filtered, 1, "a filter", PIPE);
}

#[test]
fn a_test_that_this_platform_skips_earns_its_points() {
    score(&crate::fairness::course(), &["--no-fail-fast", "--test", "part_b_undo"], &["1:b-b"])
        .expect(0, &["3/3", "skipped"]);
}

#[test]
fn slow_test_is_reported_before_the_input_ends() {
    let course = Fixture::new();
    let mut score = Program::start(&mut fixture::command(course.root(), &["score", "01"]));

    score.write_line("running 1 test\ntest part_b_undo_is_exact has been running for over 60 seconds");

    let warning = score.stderr.wait_for("part_b_undo_is_exact");
    assert!(warning.contains("cargo course test 01"), "{warning}");
}

/// Each way replaces the solution with a wrong one that was written before the build.
#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn file_with_an_old_date_is_compiled() {
    for arrival in ["mv wrong/counter.rs src", "cp -p wrong/counter.rs src", "rm -r src; mv wrong src"] {
        let course = Fixture::new();
        shell(&course.path("01-counter"), "cp -R src wrong").expect(0, &[]);
        course.replace("01-counter/wrong/counter.rs", "self.steps += 1;", "");
        score(&course, &GRADED, &["1"]).expect(0, &["6/6"]);

        shell(&course.path("01-counter"), arrival).expect(0, &[]);

        course.course(&["test", "1"]).expect(1, &["4/6"]);
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn only_an_old_date_causes_a_warning() {
    let course = Fixture::new();
    course.course(&["test", "1"]).expect(0, &["6/6"]);
    shell(course.root(), &format!("cp -p {FILE} earlier.rs")).expect(0, &[]);

    course.replace(FILE, "self.steps += 1;", "");
    score(&course, &GRADED, &["1"]).expect(1, &["4/6"]);
    course.write("01-counter/src/.counter.rs.swp", "");
    let again = course.course(&["test", "1"]);
    assert!(!again.stderr.contains("Compiling"), "{}", again.stderr);

    fs::rename(course.path("earlier.rs"), course.path(FILE)).unwrap();
    expect_cause(&score(&course, &GRADED, &["1"]), 3, "a file with an old date", PIPE);
    score(&course, &GRADED, &["1"]).expect(0, &["6/6"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn results_of_other_sources_are_marked() {
    const NOTE: &str = "the sources of 01 have changed";
    let tested = Fixture::new();
    tested.course(&["test", "1"]).expect(0, &["6/6"]);
    let moved = Fixture::empty();
    fs::rename(tested.root(), moved.root()).unwrap();
    for swap_file in [".counter.rs.swo", "#counter.rs#", ".#counter.rs", "4913"] {
        moved.write(&format!("01-counter/src/{swap_file}"), "unsaved");
    }
    let notes = || ["progress", "next"].map(|command| moved.course(&[command]).stdout.matches(NOTE).count());
    assert_eq!(notes(), [0, 0]);

    moved.replace(FILE, "self.steps += 1;", "");

    assert_eq!(notes(), [1, 1]);
}
