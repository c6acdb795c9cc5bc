//! Tests how a student upgrades their own workspace from a clone of the instructor's starter.

use crate::fixture::{CommandOutput, Fixture, course_in};
use std::fs;
use std::path::PathBuf;
use tempfile::TempDir;

/// The shell has another home directory, in which rustup would find no toolchain.
const CARGO: &str = env!("CARGO");
const COUNTER: &str = "01-counter/src/counter.rs";
const TESTS: &str = "01-counter/tests/part_b_undo.rs";
const OWN_A: &str = "self.steps = self.steps.saturating_add(1); self.steps";
const OWN_B: &str = "self.steps -= self.steps.min(1)";

/// A course, and a directory with the instructor's repository `starter` and a student's clone of it, `my labs`.
struct Class {
    course: Fixture,
    directory: TempDir,
}

impl Class {
    /// Hands out lab 01 of `course`.
    fn new(course: Fixture) -> Self {
        let class = Class { course, directory: tempfile::tempdir().unwrap() };
        class.hand_out(&["--lab", "01"]);
        class.shell("git clone starter 'my labs'").expect(0, &[]);
        class
    }

    fn path(&self, path: &str) -> PathBuf {
        self.directory.path().join(path)
    }

    /// Runs `script` with git's default settings, until a command fails.
    fn shell(&self, script: &str) -> CommandOutput {
        crate::fixture::shell(self.directory.path(), script)
    }

    /// Generates or updates the instructor's starter, and commits it.
    fn hand_out(&self, flags: &[&str]) {
        self.course
            .course(&[&["starter", self.path("starter").to_str().unwrap()], flags].concat())
            .expect(0, &[]);
        self.shell("cd starter; git init; git add --all; git commit -m starter").expect(0, &[]);
    }

    fn own(&self, file: &str) -> String {
        fs::read_to_string(self.path("my labs").join(file)).unwrap()
    }

    /// Writes the student's `code` in place of a task's `todo!`, and commits it.
    fn solve(&self, task: &str, code: &str) {
        let todo = format!("todo!(\"{task}\")");
        assert!(self.own(COUNTER).contains(&todo), "{}", self.own(COUNTER));
        fs::write(self.path("my labs").join(COUNTER), self.own(COUNTER).replace(&todo, code)).unwrap();
        self.shell("cd 'my labs'; git commit -am work").expect(0, &[]);
    }

    /// Runs the update in a fresh clone, which is made with these flags.
    fn upgrade(&self, clone_flags: &str) -> CommandOutput {
        self.shell(&format!("rm -rf new; git clone {clone_flags} \"file://$PWD/starter\" new"))
            .expect(0, &[]);
        course_in(&self.path("new"), &["starter", "../my labs", "--update"])
    }

    /// Runs the commands that an update has printed, except those of Cargo.
    fn follow(&self, update: &CommandOutput) {
        let (_, commands) = update.stdout.split_once("\nnext:\n").expect("the update prints commands");
        self.shell(&format!("cd new; cargo() {{ :; }}\n{commands}")).expect(0, &[]);
    }

    /// Hands out a small fix, and asserts that the student can pull it.
    fn expect_pull_of_a_fix(&self) {
        self.course.replace(COUNTER, "//! The counter.", "//! The fixed counter.");
        self.hand_out(&["--update"]);
        self.shell("cd 'my labs'; git pull --no-edit ../starter; test -z \"$(git status --porcelain)\"")
            .expect(0, &[]);
        assert!(self.own(COUNTER).contains("The fixed counter"));
    }

    /// Renames the task of Part A, as a new release of the course might.
    fn rename_a_task(&self) {
        for file in [COUNTER, "01-counter/hints.toml"] {
            self.course.replace(file, "Part A: count a step", "Part A: count one step");
        }
        let titles = "\n[former_titles]\n\"Part A: count a step\" = \"Part A: count one step\"\n";
        self.course.write("01-counter/lab.toml", &(self.course.read("01-counter/lab.toml") + titles));
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn student_upgrades_from_a_clone_and_then_pulls_a_fix() {
    let class = Class::new(Fixture::new());
    class.solve("Part A: count a step", OWN_A);
    class.solve("Part B: take a step back", OWN_B);
    class.rename_a_task();
    class.course.second_lab();
    class.hand_out(&["--add", "02"]);

    class.shell("cd 'my labs'; git pull --no-rebase").expect(1, &["CONFLICT"]);
    class.upgrade("").expect_usage_error(&["in the middle of a git merge", "merge --abort"]);
    class.shell("cd 'my labs'; git merge --abort; cp -R . ../twin").expect(0, &[]);

    let update = class.upgrade("");
    update.expect(0, &["02-tally", "counter.rs: updated and merged with your changes"]);
    class.course.course(&["starter", class.path("twin").to_str().unwrap(), "--add", "02"]).expect(0, &[]);
    class.shell("diff -r -x .git -x target twin 'my labs'").expect(0, &[]);

    class.follow(&update);
    class.expect_pull_of_a_fix();
    assert!(class.own(COUNTER).contains(OWN_A) && class.own(COUNTER).contains(OWN_B));
    course_in(&class.path("my labs"), &["test", "01"]).expect(0, &["6/6"]);
}

#[test]
fn own_package_survives_each_kind_of_update() {
    let class = Class::new(Fixture::new());
    class
        .shell(&format!(
            "cd 'my labs'; '{CARGO}' new mine; git add --all; git commit -m mine; cp -R . ../twin"
        ))
        .expect(0, &[]);
    class.course.second_lab();
    class.hand_out(&["--add", "02"]);
    let twin = class.path("twin");

    let from_clone = class.upgrade("");
    let added = class.course.course(&["starter", twin.to_str().unwrap(), "--add", "02"]);
    let repeated = class.course.course(&["starter", twin.to_str().unwrap(), "--update"]);

    repeated.expect(0, &["all provided files are up to date"]);
    for (update, workspace) in [(from_clone, "my labs"), (added, "twin")] {
        assert!(!update.stdout.contains("conflict"), "{}", update.stdout);
        let packages =
            class.shell(&format!("cd '{workspace}'; '{CARGO}' metadata --no-deps --format-version 1"));
        packages.expect(0, &[r#""name":"mine""#, r#""name":"lab-tally""#]);
    }
}

/// The student and the course also change the same other line of the manifest.
#[test]
fn own_package_survives_a_conflict_in_the_manifest() {
    let class = Class::new(Fixture::new());
    class.shell(&format!("cd 'my labs'; '{CARGO}' new mine; echo '# Mine.' >>Cargo.toml")).expect(0, &[]);
    class
        .shell("cd 'my labs'; echo '# Handed out.' >>.given/Cargo.toml; rm .given/.checksums")
        .expect(0, &[]);
    let edited = class.own("Cargo.toml");

    let update = class.course.course(&["starter", class.path("my labs").to_str().unwrap(), "--update"]);

    update.expect(0, &["your version is Cargo.toml.mine"]);
    assert_eq!(class.own("Cargo.toml.mine"), edited);
    assert!(class.own("Cargo.toml").contains("\"mine\""));
}

#[test]
fn printed_commands_work_with_a_shallow_clone_and_a_history_of_ones_own() {
    let class = Class::new(Fixture::new());
    class.shell("cd 'my labs'; rm -rf .git; git init; git add --all; git commit -m template").expect(0, &[]);
    class.solve("Part A: count a step", OWN_A);
    class.rename_a_task();
    class.hand_out(&["--update"]);

    class.follow(class.upgrade("--depth 1").expect(0, &[]));
    class.follow(class.upgrade("").expect(0, &["all provided files are up to date"]));

    class.expect_pull_of_a_fix();
}

#[test]
fn upgrade_keeps_and_names_an_edited_page_that_has_moved() {
    let course = Fixture::new();
    course.split_handout();
    let class = Class::new(course);
    class.shell("cd 'my labs'; echo Mine >>01-counter/part-a.md; git commit -am notes").expect(0, &[]);
    class.course.move_pages();
    class.hand_out(&["--update"]);

    let update = class.upgrade("");
    class.follow(&update);

    let moved = "01-counter/handout/part-a.md";
    update.expect(0, &["01-counter/part-a.md: kept", moved]);
    assert!(class.own("01-counter/part-a.md").ends_with("Mine\n"));
    assert_eq!(class.own(moved), class.course.read(moved));
    assert!(!class.path("my labs/01-counter/part-b.md").exists(), "an unedited page should be removed");
    class.expect_pull_of_a_fix();
}

#[test]
fn upgrade_solves_only_the_tasks_that_the_student_has_not_written() {
    let class = Class::new(Fixture::new());
    class.solve("Part A: count a step", OWN_A);
    class.hand_out(&["--update", "--solved", "01"]);

    class
        .upgrade("")
        .expect(0, &["solutions were added, except where you have changed the lines", "rename it to FILE"]);

    let code = class.own(COUNTER);
    assert!(code.contains(OWN_A) && !code.contains("self.steps += 1;"), "{code}");
    assert!(code.contains("secret_of_the_solution"), "{code}");
}

#[test]
fn printed_commands_bring_what_the_instructor_has_changed_by_hand() {
    let class = Class::new(Fixture::new());
    class.shell("cd 'my labs'; echo mine >>.gitignore; git commit -am mine").expect(0, &[]);
    let edits = "echo Friday >DEADLINES; echo Welcome >>README.md; echo theirs >>.gitignore; rm LICENSE-MIT";
    class.shell(&format!("cd starter; {edits}")).expect(0, &[]);
    class.hand_out(&["--update"]);

    class.follow(class.upgrade("").expect(0, &["into yours:\n  .gitignore\n\n"]));

    assert!(class.own("README.md").ends_with("Welcome\n") && class.own(".gitignore").ends_with("mine\n"));
    assert!(!class.path("my labs/LICENSE-MIT").exists());
    class.shell("echo Monday >starter/DEADLINES").expect(0, &[]);
    class.expect_pull_of_a_fix();
    assert_eq!(class.own("DEADLINES"), "Monday\n");
}

/// Returns a class whose student has pulled several hand edits, which the instructor has then withdrawn.
fn class_with_withdrawn_edits() -> Class {
    let class = Class::new(Fixture::new());
    let edits = format!(
        "echo Friday >DEADLINES; echo Room >PLACES; rm LICENSE-MIT; echo '// Note' | tee -a {COUNTER} >>{TESTS}"
    );
    class.shell(&format!("cd starter; {edits}; git add --all; git commit -m edits")).expect(0, &[]);
    class.shell("cd 'my labs'; git pull; echo mine >>PLACES").expect(0, &[]);
    class.solve("Part A: count a step", OWN_A);
    class.shell("cd starter; git revert --no-edit HEAD").expect(0, &[]);
    class
}

#[test]
fn upgrade_removes_withdrawn_edits() {
    let class = class_with_withdrawn_edits();
    class.course.write(TESTS, &(class.course.read(TESTS) + "// New\n"));
    class.hand_out(&["--update"]);

    class.follow(class.upgrade("").expect(0, &["kept your versions", ":\n  PLACES\n\n"]));

    assert_eq!(class.own(TESTS), class.course.read(TESTS));
    assert!(class.own(COUNTER).contains(OWN_A) && !class.own(COUNTER).contains("// Note"));
    assert!(class.path("my labs/LICENSE-MIT").exists() && !class.path("my labs/DEADLINES").exists());
    assert_eq!(class.own("PLACES"), "Room\nmine\n");
    class.expect_pull_of_a_fix();
}

#[test]
fn upgrade_without_the_history_names_the_files_that_differ() {
    let class = class_with_withdrawn_edits();

    class.follow(
        class.upgrade("--depth 1").expect(0, &[COUNTER, TESTS, "  DEADLINES\n  LICENSE-MIT\n  PLACES\n"]),
    );
    assert_eq!(class.own("DEADLINES"), "Friday\n");

    class.follow(class.upgrade("").expect(0, &[&format!("into yours:\n  {COUNTER}\n")]));
    assert!(!class.path("my labs/DEADLINES").exists());
}

#[test]
fn update_says_what_it_does_to_grading() {
    let class = Class::new(Fixture::new());
    let starter = class.path("starter");
    let update = ["starter", starter.to_str().unwrap(), "--update", "--solved", "01:a"];

    class.course.replace(TESTS, "#[test]", "// A comment.\n#[test]");
    let harmless = class.course.course(&update).expect(0, &[]).stdout.clone();
    assert!(!harmless.contains("graded tests") && !harmless.contains("outdated"), "{harmless}");

    class.course.replace(TESTS, "got == 0", "got < 1");
    class
        .course
        .course(&update)
        .expect(0, &["in:\n  01-counter, Part B: tests\n\n", "assignments with Part B\n"]);
    class.course.replace("01-counter/lab.toml", "points = 2", "points = 5");
    class.course.course(&update).expect(0, &["Part A: points, from 3 to 6\n\n", "assignments with Part A\n"]);
    class.course.replace(COUNTER, "derive(Default)", "derive(Default, Debug)");
    class.course.course(&update).expect(0, &["lab 01: all parts, because code that they share"]);
    class.course.write("simnet/src/lib.rs", "pub const NEW: u8 = 1;\n");
    class.course.course(&update).expect(0, &["lab 01: all parts, because the code of simnet"]);
}

#[test]
fn upgrade_changes_nothing_if_it_runs_in_the_wrong_place() {
    let course = Fixture::new();
    course.second_lab();
    let class = Class::new(course);
    let update = |from: &str, to: &str| course_in(&class.path(from), &["starter", to, "--update"]);
    let pull = || class.shell("cd 'my labs'; git pull").expect(0, &[]).status;
    class.shell("git clone starter old; git clone starter old/inner").expect(0, &[]);

    update("my labs", ".").expect_usage_error(&["cannot be updated from itself", "fresh clone"]);
    update("old", "../missing").expect_usage_error(&["../missing is not a student's workspace"]);
    update("old/inner", "..").expect_usage_error(&["this clone is inside"]);

    class.rename_a_task();
    class.hand_out(&["--update"]);
    pull();
    update("old", "../my labs").expect_usage_error(&["already has a later starter"]);
    class.hand_out(&["--update", "--solved", "01:a"]);
    pull();
    update("old", "../my labs")
        .expect_usage_error(&["solution of Part A of 01-counter, which this starter lacks"]);
    class.shell("cd starter; git revert --no-edit HEAD").expect(0, &[]);
    class.hand_out(&["--add", "02"]);
    pull();
    update("old", "../my labs").expect_usage_error(&["the lab 02-tally, which this starter lacks"]);

    fs::remove_dir_all(class.path("old/.given")).unwrap();
    update("old", "../my labs").expect_usage_error(&[".given is missing"]);
    class.shell("cd 'my labs'; test -z \"$(git status --porcelain)\"").expect(0, &[]);
}

#[test]
fn starter_refuses_every_other_flag() {
    let class = Class::new(Fixture::new());
    for flags in [
        &[][..],
        &["--add", "01"],
        &["--stage=2"],
        &["--update", "--solved", "01"],
        &["--update", "--path", "tour"],
        &["--lab", "01", "--submission", "."],
    ] {
        course_in(&class.path("starter"), &[&["starter", "../my labs"], flags].concat())
            .expect_usage_error(&["accepts only `cargo course starter WORKSPACE --update`"]);
    }
}

#[test]
fn committed_slip_in_a_copy_does_not_stop_an_upgrade() {
    let class = Class::new(Fixture::new());
    class.solve("Part A: count a step", OWN_A);
    class.shell(&format!("cd 'my labs'; cp {COUNTER} .given/{COUNTER}; git commit -am slip")).expect(0, &[]);

    class.follow(class.upgrade("").expect(0, &["these copies had changed"]));

    class.expect_pull_of_a_fix();
    assert!(class.own(COUNTER).contains(OWN_A));
}
