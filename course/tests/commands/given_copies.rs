//! Tests that an edit in `.given/` is noticed, and loses no work.

use crate::fixture::{self, Fixture, shell};
use simnet::test_kit::Program;
use std::{fs, io};

const FILE: &str = "01-counter/src/counter.rs";
const COPY: &str = ".given/01-counter/src/counter.rs";
const TODO: &str = "todo!(\"Part A: count a step\")";
const OWN_CODE: &str = "self.steps += 1; self.steps";
const MODULE: &str = "01-counter/src/mine.rs";
const LIB: &str = "01-counter/src/lib.rs";

/// Writes `text` to the file at `path` and to its copy.
fn write_both(student: &Fixture, path: &str, text: &str) {
    student.write(path, text);
    student.write(&format!(".given/{path}"), text);
}

/// Returns a workspace in which the student has written a task and a module in `.given/`, and then copied both.
fn workspace_after_a_slip(course: &Fixture) -> Fixture {
    let student = course.starter();
    student.replace(COPY, TODO, OWN_CODE);
    student.replace(FILE, TODO, OWN_CODE);
    write_both(&student, MODULE, "// Mine.\n");
    student
}

#[test]
fn update_keeps_the_code_and_restores_the_copy() {
    let course = Fixture::new();
    let student = workspace_after_a_slip(&course);
    student.replace(COPY, "The counter.", "Only in the copy.");
    student.commit();

    course.update(&student).expect(0, &[COPY, ".replaced/1/ has backups of 1 file"]);

    assert!(student.read(FILE).contains(OWN_CODE));
    assert!(student.path(MODULE).exists());
    assert!(student.read(COPY).contains(TODO));
    assert!(student.read(&format!(".replaced/1/{COPY}")).contains("Only in the copy."));
    assert!(!student.path(&format!(".replaced/1/.given/{MODULE}")).exists(), "this copy equals its file");
    shell(student.root(), &format!("git check-ignore .replaced/1/{COPY}")).expect(0, &[]);
    assert!(!course.update(&student).stdout.contains("warning"));
}

#[test]
fn update_without_the_original_adds_a_second_version() {
    let course = Fixture::new();
    let student = workspace_after_a_slip(&course);
    course.replace(FILE, "The counter.", "The fixed counter.");

    course.update(&student).expect(0, &["your file is unchanged"]);

    assert!(student.read(FILE).contains(OWN_CODE));
    assert!(student.read(&format!("{FILE}.new")).contains("The fixed counter."));
}

#[test]
fn update_without_checksums_makes_numbered_backups() {
    let course = Fixture::new();
    let student = workspace_after_a_slip(&course);
    fs::remove_file(student.path(".given/.checksums")).unwrap();
    student.write(&format!(".replaced/1/{FILE}"), "earlier");

    let update = course.update(&student);

    update.expect(0, &["backups of 2 files"]);
    assert!(!update.stdout.contains("warning"), "{}", update.stdout);
    assert_eq!(student.read(&format!(".replaced/1/{FILE}")), "earlier");
    assert!(student.read(&format!(".replaced/2/{FILE}")).contains(OWN_CODE));
    assert_eq!(student.read(&format!(".replaced/2/{MODULE}")), "// Mine.\n");
}

#[test]
fn update_without_checksums_saves_additions_and_other_files() {
    let course = Fixture::new();
    let student = course.starter();
    fs::remove_file(student.path(".given/.checksums")).unwrap();
    let lib = format!("{}mod mine;\n", student.read(LIB));
    let files = [
        (LIB, lib.as_str()),
        ("01-counter/DESIGN.md", "My design.\n"),
        ("01-counter/external/mine.py", "# Mine.\n"),
    ];
    for (path, text) in files {
        write_both(&student, path, text);
    }

    course.update(&student).expect(0, &["backups of 3 files"]);

    for (path, text) in files {
        assert_eq!(student.read(&format!(".replaced/1/{path}")), text);
    }
}

#[test]
fn files_of_windows_and_macos_are_not_edits() {
    let course = Fixture::new();
    let student = course.starter();
    for name in [
        "lib.rs:Zone.Identifier",
        "._lib.rs",
        ".DS_Store",
        "thumbs.db",
        "lib.rs:com.dropbox.attrs",
        "desktop.ini",
    ] {
        student.write(&format!(".given/01-counter/src/{name}"), "metadata");
    }

    let update = course.update(&student);

    assert!(!update.expect(0, &[]).stdout.contains("warning"), "{}", update.stdout);
    assert!(!student.path(".replaced").exists());
}

#[test]
fn files_of_an_interrupted_update_and_of_proptest_are_not_committed() {
    let course = Fixture::new();
    course.write(".gitignore", include_str!("../../../.gitignore"));
    let student = course.starter();
    student.commit();
    let temporary = "01-counter/src/.4711-0.tmp";
    for file in [
        temporary,
        "01-counter/tests/part_b_undo.proptest-regressions",
        "01-counter/proptest-regressions/lib.txt",
    ] {
        student.write(file, "left behind");
        shell(student.root(), &format!("git check-ignore {file}")).expect(0, &[]);
    }
    course.replace(FILE, "The counter.", "The fixed counter.");

    course.update(&student).expect(0, &["updated 1 file"]);

    assert!(!student.path(temporary).exists());
}

#[test]
fn line_endings_are_no_change() {
    let course = Fixture::new();
    let student = course.starter();
    student.replace(COPY, "\n", "\r\n");
    student.replace(".given/.checksums", "\n", "\r\n");
    course.replace(FILE, "The counter.", "The fixed counter.");

    course.update(&student).expect(0, &["updated 1 file"]);

    assert!(!student.path(".replaced").exists());
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn printed_command_restores_a_committed_copy() {
    let student = Fixture::new().starter();
    student.commit();
    student.replace(COPY, TODO, OWN_CODE);
    student.commit();

    student.course(&["reset", FILE]).expect_usage_error(&["no longer the original"]);
    let test = student.course(&["test", "01"]);
    test.expect(1, &[&format!("the real file, {FILE}")]).expect_narrow();

    let (_, command) = test.stdout.split_once("restore the copy: ").unwrap();
    shell(student.root(), command).expect(0, &[]);
    assert!(!student.course(&["test", "01"]).stdout.contains(".given"));
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn submit_writes_an_unverified_archive() {
    let student = workspace_after_a_slip(&Fixture::new());
    write_both(&student, LIB, &format!("{}mod mine;\n", student.read(LIB)));

    student.course(&["submit", "01"]).expect(0, &["3 of 6 points", COPY, "unverified"]);

    let bytes = fs::read(student.path("target/submit/01-counter.zip")).unwrap();
    let mut archive = zip::ZipArchive::new(io::Cursor::new(bytes)).unwrap();
    for path in [FILE, LIB, MODULE] {
        let packed = io::read_to_string(archive.by_name(path).expect(path)).unwrap();
        assert_eq!(packed, student.read(path));
    }

    student.write(".given/01-counter/lab.toml", "damaged");
    student
        .course(&["submit", "01"])
        .expect(0, &["3 of 6 points", ".given/01-counter/lab.toml", "unverified"]);
    assert!(student.path("target/submit/01-counter.zip").is_file());
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn watch_notices_a_save_in_a_copy() {
    let student = Fixture::new().starter();
    let mut watch = Program::start(&mut fixture::command(student.root(), &["watch", "01"]));
    watch.stdout.wait_for("q: quit");

    student.replace(COPY, TODO, OWN_CODE);

    watch.stdout.wait_for(&format!("the real file, {FILE}"));
    watch.write_line("q");
    watch.wait_for_exit();
}
