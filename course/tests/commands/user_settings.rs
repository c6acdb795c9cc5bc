//! A user's umask, lint flags and git settings change no result.

#![cfg(target_os = "linux")]

use crate::fixture::{self, CommandOutput, Fixture};
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

const FILE: &str = "01-counter/src/counter.rs";

/// Runs the tool in `workspace`, after the shell commands in `settings`.
fn with_settings(workspace: &Fixture, settings: &str, arguments: &[&str]) -> CommandOutput {
    let tool = fixture::command(workspace.root(), arguments);
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{settings}; exec \"$0\" \"$@\"")]).arg(tool.get_program()).args(arguments);
    for (name, value) in tool.get_envs() {
        match value {
            Some(value) => shell.env(name, value),
            None => shell.env_remove(name),
        };
    }
    fixture::output_of(shell.current_dir(workspace.root()))
}

/// Returns a course whose `class/` has a correct submission with a warning, and one with unsafe code.
fn course_with_class() -> Fixture {
    let course = Fixture::new();
    let solution = course.read(FILE);
    course.write(&format!("class/ada/{FILE}"), &format!("{solution}\nmod helper;\n"));
    course.write("class/ada/01-counter/src/counter/helper.rs", "fn helper() { let unused = 1; }\n");
    course.write(&format!("class/eve/{FILE}"), &format!("{solution}\nunsafe impl Send for Counter {{}}\n"));
    course
}

/// Grades the class into `out`, and checks its points.
#[track_caller]
fn expect_usual_points(course: &Fixture, settings: &str, out: &str) {
    with_settings(course, settings, &["grade", "class", "--lab", "01", "--out", out]).expect(0, &[]);

    let grades = course.read(&format!("{out}/grades.csv"));
    let [_, ada, eve] = Vec::from_iter(grades.lines())[..] else { panic!("{grades}") };
    assert!(ada.starts_with("ada,01-counter,6,6") && !ada.contains("does not compile"), "{settings}: {ada}");
    assert!(eve.contains("does not compile"), "{settings}: {eve}");
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn umask_and_lint_flags_change_no_grade() {
    crate::grade::require_sandbox();
    let course = course_with_class();

    expect_usual_points(&course, "umask 077; export RUSTFLAGS='-D warnings' CLICOLOR_FORCE=1", "private");
    expect_usual_points(&course, "umask 022; export RUSTFLAGS='--cap-lints allow -C linker=cc'", "public");

    for (file, mode) in [("private/students/ada/marks.json", 0o600), ("public/grades.csv", 0o644)] {
        assert_eq!(course.path(file).metadata().unwrap().permissions().mode() & 0o777, mode, "{file}");
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn build_that_an_earlier_run_has_left_private_is_replaced() {
    crate::grade::require_sandbox();
    let course = course_with_class();
    expect_usual_points(&course, "umask 022", "first");

    fixture::shell(course.root(), "chmod -R go= target/grade").expect(0, &[]);

    expect_usual_points(&course, "umask 027", "second");
}

#[test]
fn submit_ignores_lint_flags() {
    let course = Fixture::new();
    let starter = course.starter();
    starter.write(FILE, &format!("{}\nfn helper() {{ let unused = 1; }}\n", course.read(FILE)));

    let output = with_settings(&starter, "export RUSTFLAGS='-D warnings'", &["submit", "01"]);

    assert!(!output.expect(0, &["earns 6 of 6"]).stdout.contains("does not compile"), "{}", output.stdout);
}

#[test]
fn starter_names_exactly_the_files_that_git_would_ignore() {
    let course = Fixture::new();
    let starter = Fixture::empty();
    let home = Fixture::empty();
    home.write("ignore", "tests\nlab.toml\n");
    home.write("config", &format!("[core]\nexcludesFile = {}\n", home.path("ignore").display()));
    let settings = format!("export GIT_CONFIG_GLOBAL={}", home.path("config").display());
    let generate = |flags: &[&str]| {
        let arguments = [&["starter", starter.root().to_str().unwrap()], flags].concat();
        with_settings(&course, &settings, &arguments).expect(0, &[]).stdout.clone()
    };
    let left_out_after = |output: &str| {
        let command = output.lines().last().unwrap();
        let script =
            format!("{settings}; git init -q && git add . && {command} && git ls-files --others -x target");
        fixture::shell(starter.root(), &script).expect(0, &[]).stdout.clone()
    };

    assert_eq!(left_out_after(&generate(&[])), "");
    assert!(!generate(&["--update"]).contains("git add ."), "git tracks all files now");

    course.write("01-counter/tests/new data.txt", "1\n");
    starter.write("01-counter/tests/private.txt", "1\n");
    assert_eq!(left_out_after(&generate(&["--update"])), "01-counter/tests/private.txt\n");
}

#[test]
fn starter_inside_another_repository_follows_its_ignore_file() {
    let course = Fixture::new();
    let repository = Fixture::empty();
    repository.write(".gitignore", "lab.toml\n/drafts\n");
    fixture::shell(repository.root(), "git init -q").expect(0, &[]);
    let generate =
        |directory: &str| course.course(&["starter", repository.path(directory).to_str().unwrap()]);

    let published = generate("labs");
    let command = published.expect(0, &["your git settings ignore"]).stdout.lines().last().unwrap();
    let script = format!("git add . && {command} && git ls-files --others -x target");
    assert_eq!(fixture::shell(repository.root(), &script).expect(0, &[]).stdout, "");

    let draft = generate("drafts");
    assert!(!draft.expect(0, &[]).stdout.contains("your git settings"), "{}", draft.stdout);
}

/// Passes `output` to `score`.
fn score(workspace: &Fixture, output: &str, variables: &[(&str, &str)]) -> CommandOutput {
    workspace.write("output.txt", output);
    let mut score = fixture::command(workspace.root(), &["score", "01"]);
    score.envs(variables.iter().copied());
    fixture::output_of(score.stdin(File::open(workspace.path("output.txt")).unwrap()))
}

#[test]
fn output_of_nextest_gets_no_points() {
    let output = "    Starting 3 tests across 2 binaries\n        FAIL [   0.004s] lab-counter::part_a x\n\
                  running 1 test\ntest part_b_undo_is_exact ... FAILED\n";

    score(&Fixture::new(), output, &[]).expect_usage_error(&["not the output of `cargo test`"]);
}

#[test]
fn quiet_output_is_blamed_on_its_variable() {
    let output =
        "running 1 test\n.\ntest result: ok. 1 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out\n";

    score(&Fixture::new(), output, &[("CARGO_TERM_QUIET", "true")])
        .expect_usage_error(&["unset CARGO_TERM_QUIET"]);
}

#[test]
fn chmod_is_not_taken_for_a_new_file() {
    let course = Fixture::new();
    course.course(&["test", "01"]).expect(0, &[]);

    fs::set_permissions(course.path(FILE), Permissions::from_mode(0o600)).unwrap();

    let output = score(
        &course,
        "running 1 test\ntest part_b_undo_is_exact ... ok\n\n\
        test result: ok. 1 passed; 0 failed; 0 ignored; 0 measured; 0 filtered out\n",
        &[],
    );
    assert!(!output.expect(1, &[]).stdout.contains("other code"), "{}", output.stdout);
}
