//! Tests that the rules of grading judge the student's own code, and that `cargo course test` shows them.

use super::{Class, FILE, require_sandbox};
use crate::fixture::{CommandOutput, course_in};
use std::fs;
use std::path::PathBuf;

const LIB: &str = "01-counter/src/lib.rs";

fn starter(class: &Class) -> PathBuf {
    class.course.course(&["starter", &class.path("student")]).expect(0, &[]);
    PathBuf::from(class.path("student"))
}

/// Runs `cargo course test` in the [`starter`], with a correct solution that also runs `statements`.
fn test_with(class: &Class, statements: &str, flags: &[&str]) -> CommandOutput {
    let student = PathBuf::from(class.path("student"));
    fs::write(student.join(FILE), class.solution_with_prefix(statements)).unwrap();
    course_in(&student, &[&["test", "01"], flags].concat())
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn provided_file_of_an_earlier_starter_gets_no_remark() {
    require_sandbox();
    let class = Class::new();
    let old = class.course.read(LIB) + "\n/// A limit.\npub const LIMIT: u8 = 1;\n";
    class.course.write(LIB, &old);
    class.course.commit();
    let handed_out = fs::read_to_string(starter(&class).join(LIB)).unwrap();
    class.course.replace(LIB, "u8 = 1", "u8 = 2");

    class.submit(&format!("ada/{FILE}"), &class.solution_with_prefix("crate::own::f(); // Not unsafe."));
    class.submit("ada/01-counter/src/own.rs", "pub fn f() { assert_eq!(crate::LIMIT, 2); }\n");
    class.submit(
        &format!("ada/{LIB}"),
        &handed_out.replace("pub mod counter;\n", "pub mod counter;\nmod own;\n"),
    );
    class.submit(&format!("ben/{FILE}"), &class.course.read(FILE));
    class.submit(&format!("ben/{LIB}"), &handed_out.replace("u8 = 1", "u8 = 3"));
    class.grade(&[]).expect(0, &[]);
    class.expect_points(&[("ada", 6), ("ben", 6)]);
    assert!(!class.result("students/ada/marks.json").contains("provided code"));
    assert!(class.result("students/ben/marks.json").contains("provided code"));
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn test_reports_unsafe_code_and_files_that_grading_would_not_use() {
    let class = Class::new();
    let student = starter(&class);
    test_with(&class, "unsafe {}", &[]).expect(1, &["counter.rs:", "uses `unsafe`"]);

    fs::write(student.join("01-counter/src/table.txt"), "").unwrap();
    let framework = student.join("simnet/src/lib.rs");
    fs::write(&framework, fs::read_to_string(&framework).unwrap() + "\npub fn mine() {}\n").unwrap();
    test_with(&class, "let _unsafe = include_str!(\"table.txt\");", &[])
        .expect(0, &["  simnet/src/lib.rs\n", "  01-counter/src/table.txt\n"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn test_that_was_not_run_after_a_timeout_loses_its_earlier_points() {
    let class = Class::new();
    let student = starter(&class);
    test_with(&class, "", &[]).expect(0, &["all 6 points"]);
    test_with(&class, "while self.steps < 9 { std::thread::park() }", &["--limit", "1"])
        .expect(1, &["0/3  not run"]);
    let saved = fs::read_to_string(student.join("target/course/01-counter.json")).unwrap();
    assert!(!saved.contains("\"part_b_undo_is_exact\": true"), "{saved}");
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn primer_in_a_submission_is_ignored() {
    require_sandbox();
    let class = Class::new();
    class.course.add_primer();
    for (student, lab_file) in [("ada", FILE), ("ben", "counter.rs")] {
        class.submit(&format!("{student}/{lab_file}"), &class.course.read(FILE));
        class.submit(&format!("{student}/primer/src/lib.rs"), "this is not Rust");
        class.submit(&format!("{student}/primer/src/counter.rs"), "this is not Rust");
    }

    class.grade(&[]).expect(0, &[]);
    class.expect_points(&[("ada", 6), ("ben", 6)]);
    assert!(!class.result("results.json").contains("primer"), "{}", class.result("results.json"));
}
