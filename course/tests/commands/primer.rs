//! The Rust primer, in the commands of students and of instructors.

use crate::fixture::{CommandOutput, Fixture, course_in, output_of};
use course_run::workspace::files;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use tempfile::TempDir;

const EXERCISE: &str = "primer/src/doubling.rs";
const TODO: &str = "todo!(\"Chapter doubling: double a number\")";

fn course() -> Fixture {
    let course = Fixture::new();
    course.add_primer();
    course
}

/// A starter in a temporary directory.
struct Starter {
    directory: TempDir,
}

impl Starter {
    fn of(course: &Fixture, flags: &[&str]) -> Self {
        let starter = Starter { directory: tempfile::tempdir().unwrap() };
        starter.generate(course, flags);
        starter
    }

    fn generate(&self, course: &Fixture, flags: &[&str]) -> CommandOutput {
        let output = course.course(&[&["starter", self.root().to_str().unwrap()], flags].concat());
        output.expect(0, &[]);
        output
    }

    fn root(&self) -> PathBuf {
        self.directory.path().join("my-labs")
    }

    fn read(&self, path: &str) -> String {
        files::read(&self.root().join(path)).unwrap()
    }

    #[track_caller]
    fn replace(&self, path: &str, from: &str, to: &str) {
        let text = self.read(path);
        assert!(text.contains(from), "no {from:?} in:\n{text}");
        fs::write(self.root().join(path), text.replace(from, to)).unwrap();
    }

    fn course(&self, arguments: &[&str]) -> CommandOutput {
        course_in(&self.root(), arguments)
    }
}

#[test]
fn check_accepts_the_primer_and_rejects_an_unknown_chapter() {
    let course = course();
    course.course(&["check"]).expect(0, &["checked 1 lab with 3 graded tests", "no problems found"]);

    course.replace("01-counter/lab.toml", "\"halving\"", "\"halfing\"");
    let found = "the unknown chapter \"halfing\" in Part B";
    course.course(&["check"]).expect(1, &["01-counter/lab.toml:31", found, "one of: doubling, halving"]);
}

#[test]
fn check_finds_mistakes_in_the_primer() {
    for (file, from, to, finding) in [
        ("src/doubling.rs", "    // solution: end\n", "", "a begin marker without an end marker"),
        (
            "src/doubling.rs",
            "Chapter doubling",
            "Chapter halving",
            "a chapter in primer.toml with this `file`",
        ),
        ("hints.toml", "double a number", "triple it", "no hint for \"Chapter doubling: double a number\""),
        ("tests/exercises.rs", "halving_works", "halving_is_exact", "the test `halving_works`"),
        ("tests/exercises.rs", "halving_works", "halving_is_exact", "which primer/primer.toml does not list"),
        ("tests/exercises.rs", "#[test]", "#[test]\n#[ignore]", "without #[ignore]"),
        (
            "primer.toml",
            "halving: halve a",
            "doubling: double a",
            "no test for \"Chapter halving: halve a number\"",
        ),
        ("primer.toml", "hours", "huors", "unknown field `huors`"),
        ("halving.md", "# Halving", "# Dividing", "no page for Chapter halving"),
    ] {
        let course = course();
        course.replace(&format!("primer/{file}"), from, to);
        let output = course.course(&["check"]);
        output.expect(1, &[finding]);
        assert!(!output.stdout.contains("unknown chapter"), "{}", output.stdout);
    }
}

#[test]
fn starter_of_one_lab_has_the_primer_without_its_solutions() {
    let starter = Starter::of(&course(), &["--lab", "01"]);
    let exercise = starter.read(EXERCISE);
    assert!(exercise.contains(TODO) && !exercise.contains("number * 2"), "{exercise}");

    let readme = starter.read("README.md");
    assert!(readme.contains("chapters 1 to 11, 13 and 19 of [the Rust book]"), "{readme}");
    assert!(readme.contains("[primer](primer/README.md)"), "{readme}");

    let labs = starter.course(&["labs"]);
    assert!(!labs.expect(0, &["01-counter"]).stdout.contains("primer"), "{}", labs.stdout);
    starter.course(&["run", "primer"]).expect_usage_error(&["the primer is not one"]);
}

#[test]
fn next_offers_a_chapter_only_for_a_part_that_is_left_to_write() {
    let course = course();
    let offer = "Part A of lab 01 needs the Rust in the primer's chapter \"Doubling\"";
    let texts = [
        offer,
        "primer/doubling.md",
        "start it: cargo course watch 01",
        "skip it: type s",
        "write: count a step",
    ];
    Starter::of(&course, &[]).course(&["next"]).expect(0, &texts).expect_narrow();

    for next in [course.course(&["next"]), Starter::of(&course, &["--solved", "01:a"]).course(&["next"])] {
        assert!(!next.expect(0, &[]).stdout.contains(offer), "{}", next.stdout);
    }
}

#[test]
fn chapter_that_was_skipped_with_an_older_tool_stays_skipped() {
    let starter = Starter::of(&course(), &[]);
    files::write(&starter.root().join("target/course/skipped-chapters.json"), "[\"doubling\"]\n").unwrap();
    let next = starter.course(&["next"]);
    assert!(!next.expect(0, &["write: count a step"]).stdout.contains("Doubling"), "{}", next.stdout);
}

#[test]
fn next_and_hint_show_an_exercise() {
    let starter = Starter::of(&course(), &[]);
    let texts = ["Rust primer\n", "write: double a number", "Twice as many.", "watch primer --part doubling"];
    starter.course(&["next", "primer", "--hint"]).expect(0, &texts).expect_narrow();
    starter.course(&["hint", "primer"]).expect(0, &["Twice as many."]);
    starter.course(&["hint", "halve"]).expect(0, &["primer/src/halving.rs", "Half as many."]);
}

#[test]
fn damaged_manifest_of_the_primer_blocks_no_lab() {
    let starter = Starter::of(&course(), &[]);
    starter.replace("primer/primer.toml", "hours", "huors");
    starter.course(&["next"]).expect(0, &["write: count a step"]);
    starter.course(&["hint", "step"]).expect(0, &["A step is one more."]);
    starter.course(&["test", "primer"]).expect_usage_error(&["primer/primer.toml", "unknown field `huors`"]);
}

#[test]
fn update_adds_the_primer_and_later_keeps_the_students_exercises() {
    let course = Fixture::new();
    let starter = Starter::of(&course, &[]);
    starter.course(&["test", "primer"]).expect_usage_error(&["this workspace has no primer"]);

    course.add_primer();
    starter.generate(&course, &["--update"]).expect(0, &["  primer  Rust primer\n"]);
    assert!(starter.read("Cargo.toml").contains("\"primer\""));

    // Both change the same line, and only in a student's file does the student's version win.
    starter.replace(EXERCISE, "Doubles a number.", "My own words.");
    course.replace(EXERCISE, "Doubles a number.", "Returns twice a number.");
    starter.generate(&course, &["--update"]).expect(0, &["doubling.rs: conflict; your file is unchanged"]);
    assert!(starter.read(EXERCISE).contains("My own words."));
}

#[test]
fn students_book_has_the_primer_without_its_solutions() {
    let course = course();
    course.write("README.md", "# The course\n\nSee the [primer](primer/README.md).\n");
    let out = tempfile::tempdir().unwrap();
    course.course(&["book", "--out", out.path().to_str().unwrap()]).expect(0, &[]);

    let chapter = files::read(&out.path().join("primer-doubling.html")).unwrap();
    assert!(chapter.contains("Rust primer, Doubling (30 minutes)"), "{chapter}");
    let mut everything = String::new();
    for file in files::list_recursive(out.path()).unwrap() {
        everything.push_str(&files::read(&out.path().join(file)).unwrap_or_default());
    }
    assert!(everything.contains("Chapter doubling: double a number"), "the exercise's source is missing");
    assert!(!everything.contains("number * "), "the book has the solution");
}

#[test]
fn package_for_a_hosted_autograder_has_no_primer() {
    let course = course();
    let out = tempfile::tempdir().unwrap();
    let arguments =
        ["grade", "--lab", "01", "--package", "classroom50", "--out", out.path().to_str().unwrap()];
    course.course(&arguments).expect(0, &[]);

    assert!(!out.path().join("given/primer").exists());
    let manifest = files::read(&out.path().join("given/Cargo.toml")).unwrap();
    assert!(!manifest.contains("primer"), "{manifest}");
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn test_runs_the_exercises_and_warns_about_no_change() {
    let starter = Starter::of(&course(), &[]);
    let next = "next: read primer/doubling.md, then: cargo course watch primer --part doubling";
    let output = starter.course(&["test", "primer"]);
    output.expect(1, &["Chapter halving: Halving", "to do", "0 of 2 tests passed", "no points", next]);
    output.expect_narrow();

    starter.replace(EXERCISE, TODO, "number * 3");
    starter.course(&["test", "primer/"]).expect(1, &["FAIL A number is doubled.", "left: 9"]);

    starter.replace(EXERCISE, "number * 3", "number + number");
    starter.replace("primer/tests/exercises.rs", "double(3), 6", "double(4), 8");
    let chapter = starter.course(&["test", "primer", "--part", "doubling"]);
    chapter.expect(0, &["1 of 1 test passed", "Chapter doubling is done"]);
    for output in [chapter, starter.course(&["test", "01"])] {
        assert!(!output.stdout.contains("grading discards"), "{}", output.stdout);
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn primer_that_does_not_compile_blocks_no_lab() {
    let starter = Starter::of(&course(), &["--solved", "01"]);
    starter.replace(EXERCISE, TODO, "this is not Rust");
    starter.course(&["test", "primer"]).expect(1, &["primer does not build"]);

    starter.course(&["test", "01"]).expect(0, &["6/6"]);
    starter.course(&["autograde", "01"]).expect(0, &[]);
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["check", "--offline"]).current_dir(starter.root()).envs(crate::fixture::OWN_TARGET);
    output_of(&mut cargo).expect(0, &[]);
}
