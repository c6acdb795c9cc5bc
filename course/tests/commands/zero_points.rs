//! Tests the graded tests that carry no points: they cost nothing, but a part is done only if they pass.

use crate::fixture::Fixture;

const MANIFEST: &str = "01-counter/lab.toml";

#[test]
fn only_a_test_that_passes_in_the_starter_may_have_no_points() {
    let course = Fixture::new();

    course.replace(MANIFEST, "points = 1", "points = 0");
    course.course(&["check"]).expect(0, &[]);

    course.replace(MANIFEST, "points = 2", "points = 0");
    course
        .course(&["check"])
        .expect(1, &["`part_a_counts_every_step` with points = 0", "Part A without points"]);
}

#[test]
fn lab_is_not_done_while_a_test_without_points_fails() {
    let course = Fixture::new();
    course.replace(MANIFEST, "points = 1", "points = 0");
    course.replace("01-counter/tests/part_a_counting.rs", "default().steps(), 0)", "default().steps(), 7)");

    course.course(&["test", "01"]).expect(1, &["0/0  FAIL", "5/5"]);

    course.course(&["labs"]).expect(0, &["5 of 5, but not all tests pass", "continue with lab 01, Part A"]);
    course.course(&["next"]).expect(0, &["part_a_begins_at_zero (Part A, no points)"]);
}
