//! Tests which of an instructor's files reach students, and that a starter names its commit.

use crate::fixture::{self, Fixture};
use std::fs;

const SOLUTION: &str = "01-counter/src/counter.rs";

/// The commands that write files for students, without their last argument, which is the output.
const PUBLISHING: [&str; 3] = ["starter", "book --out", "grade --package classroom50 --lab 01 --out"];

#[test]
fn copy_of_a_solution_is_refused() {
    let course = Fixture::new();
    let student = course.starter();
    let solution = course.read(SOLUTION);
    let utf16 = format!("\u{feff}{solution}").encode_utf16().flat_map(u16::to_le_bytes).collect();

    for (path, bytes) in [
        ("01-counter/src/counter.rs.bak", solution.clone().into_bytes()),
        ("01-counter/added.patch", solution.replace('\n', "\n+").into_bytes()),
        ("01-counter/removed.diff", solution.replace('\n', "\n-").into_bytes()),
        ("01-counter/windows.txt", utf16),
    ] {
        fs::write(course.path(path), bytes).unwrap();

        expect_refusals(&course, &PUBLISHING, path);
        course.update(&student).expect_usage_error(&[path]);
        course.course(&["check", "01"]).expect(1, &[path, "1 problem"]);
        course.course(&["book", "--solutions"]).expect(0, &[]);

        fs::rename(course.path(path), student.path(path)).unwrap();
        student.course(&["book"]).expect(0, &[]);
    }
}

#[test]
fn ignored_files_are_omitted() {
    let course = Fixture::new();
    let student = course.starter();
    course.write(".gitignore", "/target\n*.old\ndrafts/\n");
    course.replace("01-counter/README.md", "## Outcomes", "[notes](notes.old)\n## Outcomes");
    course.commit();
    let ignored = ["01-counter/notes.old", "01-counter/drafts/counter.rs"];
    for path in ignored {
        course.write(path, &course.read(SOLUTION));
    }
    course.write("private.txt", "");

    let update = course.update(&student);
    course.course(&["book"]).expect(0, &[]);

    update.expect(0, &[]);
    for path in ignored {
        assert!(!student.path(path).exists(), "{path}");
    }
    assert!(!course.path("target/book/01-counter/notes.old.html").exists());
}

/// Asserts that each command which publishes files is refused with this `cause`, and writes nothing.
#[track_caller]
fn expect_refusals(course: &Fixture, commands: &[&str], cause: &str) {
    fs::create_dir_all(course.path("target")).unwrap();
    for command in commands {
        let arguments: Vec<&str> = command.split(' ').chain(["target/out"]).collect();
        course.course(&arguments).expect_usage_error(&[cause]);
        assert!(!course.path("target/out").exists(), "{command}");
    }
}

#[test]
fn untracked_file_is_refused() {
    let course = Fixture::new();
    let student = course.starter();
    course.replace("01-counter/README.md", "## Outcomes", "[notes](<exam für 2027.txt>)\n## Outcomes");
    course.commit();
    let stray = "01-counter/exam für 2027.txt";
    course.write(stray, "42");

    expect_refusals(&course, &PUBLISHING, stray);
    course.update(&student).expect_usage_error(&[stray, "git add", ".gitignore", "move it"]);

    assert!(!student.path(stray).exists());
    assert!(course.course(&["check", "01"]).expect(0, &[]).stderr.contains(stray));
    course.course(&["book", "--solutions"]).expect(0, &[]);
    fixture::shell(course.root(), "git add 01-counter").expect(0, &[]);
    course.update(&student).expect(0, &[]);
}

#[test]
fn untracked_source_of_a_generated_file_is_refused() {
    for path in ["01-counter/bugs/exam.patch", "course/src/teach/starter/agents_template.md"] {
        let course = Fixture::new();
        course.commit();

        course.write(path, &fixture::patch("X1", "part_a_counts"));

        expect_refusals(&course, &["starter"], path);
    }
}

#[test]
fn untracked_file_in_a_submodule_is_refused() {
    let course = Fixture::new();
    course.write("01-counter/extra/data.txt", "");
    fixture::commit_all(&course.path("01-counter/extra"));
    course.commit();

    course.write("01-counter/extra/exam.txt", "");

    expect_refusals(&course, &["starter"], ":\n  01-counter/extra/exam.txt\nnext");
}

#[test]
fn nothing_is_published_if_git_fails() {
    let course = Fixture::new();
    course.commit();

    course.write(".git/index", "damaged");

    expect_refusals(&course, &PUBLISHING, "git cannot list");
    course.course(&["check", "01"]).expect(0, &[]);
}

#[test]
fn update_lists_its_additions_and_omits_copies_of_the_exam() {
    let course = Fixture::new();
    let student = course.starter();
    let exams = ["01-counter/exam.toml.bak", "01-counter/old/2026-exam.toml", "simnet/Copy of Exam.toml"];
    for path in exams.into_iter().chain(["01-counter/answers.txt"]) {
        course.write(path, "42");
    }
    course.second_lab();

    let update = course.course(&["starter", student.root().to_str().unwrap(), "--add", "02"]);

    update.expect(0, &[":\n  02-tally  A tally\n  01-counter/answers.txt\n\n"]);
    for path in exams {
        assert!(!student.path(path).exists(), "{path}");
    }
}

#[test]
fn omitted_target_of_a_link_is_named() {
    let course = Fixture::new();
    course.write("SYLLABUS.md", "# Dates\n");
    course.replace("01-counter/README.md", "## Outcomes", "[dates](../SYLLABUS.md#dates)\n## Outcomes");

    let update = course.update(&course.starter());

    assert!(update.stderr.contains("01-counter/README.md links to SYLLABUS.md"), "{}", update.stderr);
}

#[test]
fn update_prints_both_commits() {
    let course = Fixture::new();
    let student = course.starter();
    assert_eq!(student.read(".course-commit"), "unknown\n");
    let commit = course.commit();

    let update = course.update(&student);

    update.expect(0, &["all provided files are up to date", &format!("was unknown, is now {commit}\n")]);
    assert_eq!(student.read(".course-commit").trim(), commit);

    student.write(".course-commit", "");
    course.update(&student).expect(0, &[&format!("was unknown, is now {commit}\n")]);
}
