//! Tests that neither a missed coverage goal nor a test that the platform cannot run costs points.

use crate::fixture::{Fixture, course_in, output_of};
use std::fs;
use std::path::PathBuf;
use std::process::Command;

const PART_B: &str = "01-counter/tests/part_b_undo.rs";

/// Returns a course in which Part B's test cannot run on any platform, and a test of Part A fails unless
/// coverage goals are optional.
pub fn course() -> Fixture {
    let course = Fixture::new();
    course.write(".cargo/config.toml", "[alias]\ncourse = \"run --package course-run --\"\n");
    course.replace(PART_B, "#[test]", "#[test]\n#[cfg_attr(all(), ignore = \"needs Plan 9\")]");
    course.replace(PART_B, "got == 0", "got == 9");
    course.replace(
        "01-counter/tests/part_a_counting.rs",
        "fn part_a_begins_at_zero() {",
        "fn part_a_begins_at_zero() {\n    assert_eq!(std::env::var(\"SIMNET_COVERAGE\").as_deref(), Ok(\"optional\"));\n    \
         eprintln!(\"partly skipped on this machine: it has no abacus\");",
    );
    course
}

/// Generates a starter with all solutions in `parent`.
fn solved_starter(course: &Fixture, parent: &tempfile::TempDir) -> PathBuf {
    let starter = parent.path().join("student");
    course.course(&["starter", starter.to_str().unwrap(), "--solved", "01"]).expect(0, &[]);
    starter
}

#[test]
fn test_and_next_give_full_points() {
    let course = course();
    let note = "part_b_undo_is_exact was skipped on this platform, which costs no points here: needs Plan 9";
    let partly = "part_a_begins_at_zero was partly skipped on this machine: it has no abacus";
    course.course(&["test", "01"]).expect(0, &["3/3  skipped", note, partly, "all 6 points"]);
    course.course(&["next", "01"]).expect(0, &["all 6 points"]);
    course.course(&["check"]).expect(0, &[]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn plain_cargo_test_passes_in_a_starter_which_has_no_patches() {
    let course = course();
    let parent = tempfile::tempdir().unwrap();
    course.write("01-counter/variants/a1.patch", "not for students\n");
    let starter = solved_starter(&course, &parent);
    for dir in ["01-counter/variants", "01-counter/bugs", ".given/01-counter/variants"] {
        assert!(!starter.join(dir).exists(), "the starter contains {dir}");
    }
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(&starter).envs(crate::fixture::OWN_TARGET).env_remove("SIMNET_COVERAGE");
    output_of(cargo.args(["test", "--offline", "--test", "part_a_counting"])).expect(0, &["2 passed"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn ignore_attribute_that_a_student_adds_earns_nothing() {
    let course = Fixture::new();
    let parent = tempfile::tempdir().unwrap();
    let starter = solved_starter(&course, &parent);
    let ignored =
        course.read(PART_B).replace("#[test]", "#[test]\n#[cfg_attr(all(), ignore = \"needs Plan 9\")]");
    fs::write(starter.join(PART_B), ignored).unwrap();
    course_in(&starter, &["test", "01"]).expect(1, &["the test is marked #[ignore]", "3/6"]);
}
