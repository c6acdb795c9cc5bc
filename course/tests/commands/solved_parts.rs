//! Tests that no command counts the parts that were handed out solved.

use crate::fixture::{Fixture, course_in};
use std::fs;
use tempfile::TempDir;

const PATHS: &str = r#"
[[path]]
name = "weekly"
title = "Weekly"

[[path.stage]]
steps = [{ parts = ["01:a-a"], topic = "counting" }, { parts = ["01:b-b"], topic = "undoing" }]
"#;

fn starter(course: &Fixture, flags: &[&str]) -> TempDir {
    let starter = tempfile::tempdir().unwrap();
    course.course(&[&["starter", starter.path().to_str().unwrap()], flags].concat()).expect(0, &[]);
    starter
}

fn write_part_a(starter: &TempDir) {
    let file = starter.path().join("01-counter/src/counter.rs");
    let code = fs::read_to_string(&file).unwrap();
    fs::write(file, code.replace("todo!(\"Part A: count a step\")", "self.steps += 1; self.steps")).unwrap();
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn untouched_workspace_earns_nothing_for_a_solved_part() {
    let course = Fixture::new();
    course.split_handout();
    let starter = starter(&course, &["--solved", "01:a"]);
    let root = starter.path();
    let note = "Handed out solved, and so not part of your grade: Part A.";

    course_in(root, &["test", "01"]).expect(1, &["-  ok", note]);
    course_in(root, &["submit", "01"]).expect(0, &["earns 0 of 3 points", note]);
    course_in(root, &["labs"]).expect(0, &["0 of 3; A handed out solved"]);
    course_in(root, &["progress"]).expect(0, &["all              [....................]    0/3 "]);
    course_in(root, &["next"]).expect(0, &["0/3 points   tests: B 0/1"]);

    course_in(root, &["book"]).expect(0, &[]);
    for (part, is_solved) in [("a", true), ("b", false)] {
        let page = fs::read_to_string(root.join(format!("target/book/01-counter-part-{part}.html"))).unwrap();
        assert_eq!(page.contains("This part is handed out solved."), is_solved, "{page}");
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn submit_shows_the_points_of_each_step() {
    let course = Fixture::new();
    course.write("paths.toml", PATHS);
    let starter = starter(&course, &["--path", "weekly"]);
    write_part_a(&starter);

    let steps = "  step 1, lab 01 (Part A): 3 of 3 points\n  step 2, lab 01 (Part B): 0 of 3 points\n";
    course_in(starter.path(), &["submit", "01"]).expect(0, &[steps]);
    course_in(starter.path(), &["submit", "01:a-a"]).expect(0, &["The archive earns 3 of 3 points."]);
}

#[test]
fn refusal_of_a_past_solution_names_the_way_to_catch_up() {
    let course = Fixture::new();
    course.write("paths.toml", PATHS);
    let starter = starter(&course, &["--path", "weekly"]);

    let update =
        course.course(&["starter", starter.path().to_str().unwrap(), "--update", "--solved", "01:a"]);

    update.expect_usage_error(&["\"Help a student who missed a week\" in docs/teaching/term.md"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn end_of_a_partly_assigned_lab_names_the_missing_part() {
    let course = Fixture::new();
    course.write("paths.toml", &PATHS.replace(r#", { parts = ["01:b-b"], topic = "undoing" }"#, ""));
    let starter = starter(&course, &["--path", "weekly"]);
    write_part_a(&starter);

    let output = course_in(starter.path(), &["test", "01", "--part", "a"]);

    output.expect(0, &["once Part B of lab 01"]);
    assert!(!output.stdout.contains("replay"), "{}", output.stdout);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn end_of_a_lab_demands_no_lab_that_it_only_imports() {
    // The graded tests show what a simulation needs, but not what a program in another world needs.
    for (world, may_need_import) in [("sim", false), ("local", true)] {
        let course = Fixture::new();
        course.second_lab();
        let manifest = course.read("01-counter/Cargo.toml") + "lab-tally = { path = \"../02-tally\" }\n";
        course.write("01-counter/Cargo.toml", &manifest);
        course.replace("01-counter/lab.toml", "[\"sim\"]", &format!("[\"{world}\"]"));
        let starter = starter(&course, &["--lab", "01"]);
        let counter = "01-counter/src/counter.rs";
        fs::write(starter.path().join(counter), course.read(counter)).unwrap();

        let output = course_in(starter.path(), &["test", "01"]);

        output.expect(0, &["  run it: cargo course run 01\n"]);
        assert_eq!(
            output.stdout.contains("an unwritten task of lab 02"),
            may_need_import,
            "{}",
            output.stdout
        );
    }
}

#[test]
fn similar_names_the_compared_parts_that_a_path_hands_out() {
    let course = Fixture::new();
    let stage = "solved = ['01:a']\nsteps = [{ parts = ['01:b-b'], topic = 'undoing' }]";
    course.write(
        "paths.toml",
        &format!("{PATHS}[[path]]\nname = 'late'\ntitle = 'Late'\n[[path.stage]]\n{stage}\n"),
    );
    course.write("class/ada/01-counter/src/counter.rs", &course.read("01-counter/src/counter.rs"));

    let whole = course.course(&["similar", "class", "--lab", "01"]).stderr;
    let assigned = course.course(&["similar", "class", "--lab", "01:b-b"]);

    assert!(whole.contains("  `late`: Part A\n") && !whole.contains("weekly"), "{whole}");
    assert!(!assigned.expect(0, &[]).stderr.contains("`late`"), "{}", assigned.stderr);
}
