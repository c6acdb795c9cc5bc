//! Tests that a starter contains no solutions, builds without warnings, fails the right tests, and can be
//! updated.

use crate::fixture::{Fixture, course_in};
use std::fs;
use std::path::Path;

/// Appends the path and contents of every file under `folder` to `into`.
fn read_recursively(folder: &Path, into: &mut String) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        into.push_str(&format!("{}\n", path.display()));
        if path.is_dir() {
            read_recursively(&path, into);
        } else {
            into.push_str(&String::from_utf8_lossy(&fs::read(&path).unwrap()));
        }
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn starter_replaces_solutions_with_todos() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course.course(&["starter", out.to_str().unwrap()]).expect(0, &["01-counter", "cargo course test 01"]);

    let mut text = String::new();
    read_recursively(&out, &mut text);
    for secret in [
        "secret_of_the_solution",
        "solution: begin",
        ".patch",
        "INSTRUCTORS",
        "not for students",
        "peers",
        ".git/",
        "a step counts twice",
        "grading",
        "debug-assertions",
    ] {
        assert!(!text.contains(secret), "the starter contains {secret:?}");
    }
    assert!(text.contains("//! In a starter there is nothing."));
    let counter = fs::read_to_string(out.join("01-counter/src/counter.rs")).unwrap();
    assert!(counter.contains("        todo!(\"Part A: count a step\")\n    }"), "{counter}");
    assert!(
        counter.contains("        todo!(\"Part B: take a step back\");\n        self.steps\n"),
        "{counter}"
    );

    let result = course_in(&out, &["test", "01"]);
    result.expect(
        1,
        &[
            "to do",
            "Tasks to implement next, with the number of tests that each one blocks:\n  Part A: count a step\n      01-counter/src/counter.rs:16   2 tests\n",
            "1/6",
            "next: Part A (Counting), open 01-counter/src/counter.rs; then: cargo course test 01 --part a",
        ],
    )
    .expect_narrow();
    assert!(!result.stderr.contains("warning"), "{}", result.stderr);
    assert!(!result.stdout.contains("FAIL"), "{}", result.stdout);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn whole_file_task_is_replaced_by_its_stub_unless_it_is_solved() {
    let course = Fixture::new();
    course.open_design();
    let directory = tempfile::tempdir().unwrap();
    let [unsolved, solved] = ["unsolved", "solved"].map(|name| directory.path().join(name));

    course.course(&["starter", unsolved.to_str().unwrap()]).expect(0, &[]);
    let mut text = String::new();
    read_recursively(&unsolved, &mut text);
    for secret in ["secret_of_the_solution", "secret_module", "// solution:", "01-counter/starter"] {
        assert!(!text.contains(secret), "the starter contains {secret:?}");
    }
    course_in(&unsolved, &["test", "01"])
        .expect(1, &["Part A: count a step\n      01-counter/src/counter.rs:9"]);

    course.course(&["starter", solved.to_str().unwrap(), "--solved", "01"]).expect(0, &[]);
    course_in(&solved, &["test", "01"]).expect(0, &["6/6"]);

    course.write("01-counter/starter/src/counter.rs", "//! No task.\n");
    course.write("01-counter/src/stray.rs", "// solution: omit\n//! Not a submodule of the task.\n");
    course.course(&["check"]).expect(1, &["without a valid stub", "outside any whole-file task"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn subtasks_of_a_whole_file_task_keep_their_parts() {
    let course = Fixture::new();
    course.open_design_with_subtasks();
    course.course(&["check", "--parts"]).expect(0, &["no problems found"]);
    let directory = tempfile::tempdir().unwrap();
    let [unsolved, solved] = ["unsolved", "solved"].map(|name| directory.path().join(name));

    course.course(&["starter", unsolved.to_str().unwrap()]).expect(0, &[]);
    let stub = fs::read_to_string(unsolved.join("01-counter/src/counter.rs")).unwrap();
    assert_eq!(stub, course.read("01-counter/starter/src/counter.rs"));

    course.course(&["starter", solved.to_str().unwrap(), "--solved", "01:a"]).expect(0, &[]);
    let code = fs::read_to_string(solved.join("01-counter/src/counter.rs")).unwrap();
    assert!(code.contains("self.steps += 1;"), "{code}");
    assert!(code.contains("todo!(\"Part B: take a step back\")"), "{code}");
    assert!(!code.contains("solution"), "{code}");
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn update_keeps_a_started_file_that_has_become_a_whole_file_task() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    let [started, untouched] = ["started", "untouched"].map(|name| directory.path().join(name));
    let file = "01-counter/src/counter.rs";
    for out in [&started, &untouched] {
        course.course(&["starter", out.to_str().unwrap()]).expect(0, &[]);
    }
    // The stub has the same lines around this `todo!`, so a merge would succeed, and remove the field `steps`.
    let handed_out = fs::read_to_string(started.join(file)).unwrap();
    let own = handed_out.replace("todo!(\"Part A: count a step\")", "self.steps += 1; self.steps");
    fs::write(started.join(file), &own).unwrap();

    course.open_design_with_subtasks();
    let stub = course.read("01-counter/starter/src/counter.rs");
    course.course(&["starter", untouched.to_str().unwrap(), "--update"]).expect(0, &[]);
    assert_eq!(fs::read_to_string(untouched.join(file)).unwrap(), stub);
    course.course(&["starter", started.to_str().unwrap(), "--update"]).expect(0, &["now a whole-file task"]);
    assert_eq!(fs::read_to_string(started.join(file)).unwrap(), own);
    assert_eq!(fs::read_to_string(started.join(format!("{file}.new"))).unwrap(), stub);

    course_in(&started, &["test", "01"]).expect(1, &["Part B: take a step back"]);
    course_in(&started, &["next", "01", "--hint=3"]).expect(0, &["in `undo`", "`saturating_sub`."]);
}

/// The instructor files are the code that generates starters and grades submissions, the wrong solutions, and
/// the simulator's mutation-testing patches.
#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn starter_of_the_real_course_has_no_instructor_files() {
    let course = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course_in(course, &["starter", out.to_str().unwrap(), "--lab", "07"]).expect(0, &["07-paxos"]);
    let mut text = String::new();
    read_recursively(&out, &mut text);
    let paths: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix(out.to_str()?)).collect();
    assert!(paths.contains(&"/course/src/teach.rs") && paths.contains(&"/simnet/src/lib.rs"), "{paths:?}");
    assert!(paths.contains(&"/docs/commands.md") && paths.contains(&"/docs/debugging.md"), "{paths:?}");
    for folder in
        ["/bugs", "/mutants", "/src/teach/", "/course/tests", "/run/tests", "/docs/teaching", "/simnet/tests"]
    {
        assert!(!paths.iter().any(|path| path.contains(folder)), "the starter has {folder}");
    }
    let mut patches = String::new();
    read_recursively(&course.join("07-paxos/bugs"), &mut patches);
    let titles: Vec<&str> = patches.lines().filter_map(|line| line.strip_prefix("Title: ")).collect();
    assert!(!titles.is_empty());
    for title in titles {
        assert!(!text.contains(title), "the starter reveals the mistake {title:?}");
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn starter_warns_about_an_unused_result() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course.course(&["starter", out.to_str().unwrap()]).expect(0, &[]);
    let path = out.join("01-counter/src/counter.rs");
    let counter = fs::read_to_string(&path).unwrap();
    let ignores = "std::fs::remove_file(\"none\"); self.steps += 1; self.steps";
    fs::write(path, counter.replace("todo!(\"Part A: count a step\")", ignores)).unwrap();
    let result = course_in(&out, &["test", "01", "--part", "a"]);
    assert!(result.stderr.contains("warning: unused `Result` that must be used"), "{}", result.stderr);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn starter_has_no_warning_until_the_students_code_ignores_a_parameter() {
    let course = Fixture::new();
    let file = "01-counter/src/counter.rs";
    course.replace(file, "fn undo(&mut self)", "fn undo(&mut self, ballot: u64)");
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course.course(&["starter", out.to_str().unwrap()]).expect(0, &[]);
    let test_with = |code: &str| {
        fs::write(out.join(file), code).unwrap();
        let result = course_in(&out, &["test", "01", "--part", "a"]);
        result.stderr + &result.stdout
    };

    let new = fs::read_to_string(out.join(file)).unwrap();
    let output = test_with(&new);
    assert!(output.contains("1/3") && !output.contains("warning"), "{output}");

    let written = new.replace("todo!(\"Part B: take a step back\")", "self.steps -= 1");
    let output = test_with(&written);
    assert!(output.contains("warning: delete this line") && output.contains("counter.rs:21\n"), "{output}");

    let output = test_with(&written.replace("let _ = &ballot;", ""));
    assert!(output.contains("warning: unused variable: `ballot`"), "{output}");
}

#[test]
fn update_of_a_starter_that_allowed_all_warnings_keeps_a_finished_task_as_it_is() {
    let course = Fixture::new();
    let file = "01-counter/src/counter.rs";
    course.replace(file, "fn step(&mut self)", "fn step(&mut self, ballot: u64)");
    course.replace(file, "fn undo(&mut self)", "fn undo(&mut self, steps: u64)");
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course.course(&["starter", out.to_str().unwrap()]).expect(0, &[]);
    let todo = "todo!(\"Part A: count a step\")";
    let current = fs::read_to_string(out.join(file)).unwrap();
    assert!(current.contains("let _ = &ballot;") && current.contains("let _ = &steps;"), "{current}");

    let old: String =
        current.split_inclusive('\n').filter(|line| !line.contains("// Delete this line")).collect();
    fs::write(out.join(".given").join(file), &old).unwrap();
    fs::remove_file(out.join(".given/.checksums")).unwrap();
    fs::write(out.join(file), old.replace(todo, "self.steps + 1")).unwrap();
    course.course(&["starter", out.to_str().unwrap(), "--update"]).expect(0, &["merged with your changes"]);

    let expected: String = current.split_inclusive('\n').filter(|line| !line.contains("&ballot")).collect();
    assert_eq!(fs::read_to_string(out.join(file)).unwrap(), expected.replace(todo, "self.steps + 1"));
}

#[test]
fn fix_to_the_doc_comment_of_a_finished_task_merges_without_a_conflict() {
    let file = "01-counter/src/counter.rs";
    let signature = "    pub fn undo(";
    let course = Fixture::new();
    let student = course.starter();
    let own: String = student
        .read(file)
        .split_inclusive('\n')
        .filter(|line| !line.contains("// Delete this line"))
        .collect();
    let own = own.replace("todo!(\"Part B: take a step back\")", "self.steps -= 1");
    student.write(file, &own);

    let fixed = format!("    /// It never goes below 0.\n{signature}");
    course.replace(file, signature, &fixed);
    course.update(&student).expect(0, &["merged with your changes"]);

    assert_eq!(student.read(file), own.replace(signature, &fixed));
}

#[test]
fn first_command_in_a_starter_builds_the_tool_with_progress_output() {
    let course = Fixture::new();
    course.write(".cargo/config.toml", include_str!("../../../.cargo/config.toml"));
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course.course(&["starter", out.to_str().unwrap()]).expect(0, &[]);
    let mut cargo = std::process::Command::new(env!("CARGO"));
    let cargo = cargo.current_dir(out).args(["course", "labs"]).env("CARGO_NET_OFFLINE", "true");
    let result = cargo.envs(crate::fixture::OWN_TARGET).output().unwrap();
    let result = String::from_utf8_lossy(&result.stderr);
    assert!(result.contains("Compiling course v"), "{result}");
}

#[test]
fn file_missing_from_a_submission_keeps_its_todos() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    let theirs = directory.path().join("handed in");
    let out = directory.path().join("to grade");
    let folder = theirs.join("01-counter/src");
    fs::create_dir_all(&folder).unwrap();
    let words = |out: &Path| {
        [out.to_str().unwrap(), "--lab", "01", "--submission", theirs.to_str().unwrap()].map(str::to_owned)
    };
    let graded = |out: &Path| {
        let words = words(out);
        course.course(&[&["starter"], &words.each_ref().map(String::as_str)[..]].concat())
    };
    let cd = format!("  cd '{}'\n", out.display());
    graded(&out)
        .expect(0, &["not submitted, so its tasks are unimplemented: 01-counter/src/counter.rs", &cd]);
    let counter = || fs::read_to_string(out.join("01-counter/src/counter.rs")).unwrap();
    assert!(counter().contains("todo!(\"Part A: count a step\")"));

    fs::write(folder.join("counter.rs"), "// mine\n").unwrap();
    fs::write(folder.join("lib.rs"), "// not to be changed\n").unwrap();
    fs::remove_dir_all(&out).unwrap();
    let result = graded(&out);
    assert!(!result.stdout.contains("not submitted"), "{}", result.stdout);
    assert_eq!(counter(), "// mine\n");
    assert!(!fs::read_to_string(out.join("01-counter/src/lib.rs")).unwrap().contains("not to be changed"));
    let nowhere = directory.path().join("another");
    let strange = ["starter", nowhere.to_str().unwrap(), "--lab", "01", "--submission", "simnet"];
    course
        .course(&strange)
        .expect_usage_error(&["simnet has no directory 01-counter; expected a student's workspace"]);
}

#[test]
fn instructor_commands_are_rejected_in_a_starter() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course.course(&["starter", out.to_str().unwrap()]).expect(0, &[]);
    for arguments in
        [&["check"][..], &["check", "--starter"], &["bugs", "01"], &["starter"], &["help", "grade"]]
    {
        let command = arguments.iter().find(|word| **word != "help").unwrap();
        course_in(&out, arguments).expect_usage_error(&[
            &format!("`cargo course {command}` is an instructor command: it needs the course repository"),
            "next: cargo course next",
        ]);
    }
    course_in(&out, &["labs"]).expect(0, &["01-counter"]);
}

#[test]
fn existing_files_are_not_overwritten() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("mine"), "work").unwrap();
    course.course(&["starter", directory.path().to_str().unwrap()]).expect_usage_error(&["is not empty"]);
    course.course(&["starter", "simnet/out"]).expect_usage_error(&["is inside the course repository"]);
}

#[test]
fn solution_region_in_a_provided_file_is_rejected() {
    let course = Fixture::new();
    course.replace("01-counter/lab.toml", "student_files = [\"src/counter.rs\"]", "student_files = []");
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("out");
    course
        .course(&["starter", out.to_str().unwrap()])
        .expect_usage_error(&["01-counter/src/counter.rs has a solution region but is not in student_files"]);
    assert!(!out.exists());
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn check_verifies_which_tests_fail_in_the_starter() {
    let course = Fixture::new();
    course.course(&["check", "--starter"]).expect(0, &["and the starter: no problems found"]);
    // Swap the expected result of every test.
    let sheet = course.read("01-counter/lab.toml");
    course.write(
        "01-counter/lab.toml",
        &sheet.replace("\"green\"", "\"RED\"").replace("\"red\"", "\"green\"").replace("\"RED\"", "\"red\""),
    );
    // Call a deprecated function outside a solution region, so that the starter builds with a warning.
    course.replace(
        "01-counter/src/counter.rs",
        "        // solution: begin — Part B: take a step back\n        let",
        "        let _ = unused();\n        // solution: begin — Part B: take a step back\n        let",
    );
    course.replace(
        "01-counter/src/counter.rs",
        "impl Counter {",
        "#[must_use]\n#[deprecated]\nfn unused() {}\n\nimpl Counter {",
    );
    course.write("01-counter/bugs/c1.patch", "");
    fs::remove_file(course.path("01-counter/bugs/c1.patch")).unwrap();
    course.course(&["check", "--starter"]).expect(
        1,
        &[
            "`part_a_begins_at_zero` passes\n  expected  a test that fails in a fresh starter",
            "`part_b_undo_is_exact` fails: Part A: count a step\n  expected  a test that passes in a fresh starter",
            "the starter builds with 1 warning",
            "01-counter/lab.toml:15\n",
        ],
    );
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn real_starter_has_the_capstone_and_simtest_only_with_the_labs_for_them() {
    let course = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    let folder = out.to_str().unwrap();

    course_in(course, &["starter", folder, "--lab", "01"]).expect(0, &[]);
    assert!(!out.join("capstone").exists() && !out.join("simnet/simtest").exists());

    course_in(course, &["starter", folder, "--add", "06", "--add", "15"]).expect(0, &[]);
    assert!(out.join("capstone/judge.sh").is_file() && out.join("simnet/simtest/Cargo.toml").is_file());
    assert!(fs::read_to_string(out.join("README.md")).unwrap().contains("(capstone/README.md)"));
    assert!(!out.join("solutions").exists(), "the starter has the capstone's solution");
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn adding_a_lab_preserves_student_code() {
    let course = Fixture::new();
    course.second_lab();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    let folder = out.to_str().unwrap();
    course
        .course(&["starter", folder, "--add", "02"])
        .expect_usage_error(&["is not a starter; next: create one"]);
    course.course(&["starter", folder, "--lab", "01"]).expect(0, &[]);
    let own = out.join("01-counter/src/counter.rs");
    let written = fs::read_to_string(&own).unwrap().replace("todo!(\"Part A: count a step\")", "7");
    fs::write(&own, &written).unwrap();
    course
        .course(&["starter", folder, "--add", "2"])
        .expect(0, &["02-tally  A tally", "cargo course watch 02"]);
    assert_eq!(fs::read_to_string(&own).unwrap(), written);
    course_in(&out, &["test", "02", "--part", "a"]).expect(1, &["Part A: count a step", "1/3"]);
    course_in(&out, &["labs"]).expect(0, &["01-counter", "02-tally"]);
    course.course(&["starter", folder, "--add", "2"]).expect_usage_error(&["already includes 02-tally"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn solved_parts_include_the_reference_solution() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course
        .course(&["starter", out.to_str().unwrap(), "--solved", "01:a"])
        .expect(0, &["cargo course test 01"]);
    let counter = fs::read_to_string(out.join("01-counter/src/counter.rs")).unwrap();
    assert!(!counter.contains("Part A") && !counter.contains("solution:"), "{counter}");
    assert!(counter.contains("        todo!(\"Part B: take a step back\");\n"), "{counter}");
    course_in(&out, &["test", "01", "--part", "a"]).expect(0, &[]);
    course_in(&out, &["test", "01", "--part", "b"]).expect(1, &["Part B: take a step back"]);

    let nowhere = directory.path().join("nowhere");
    let nowhere = nowhere.to_str().unwrap();
    let result = course.course(&["starter", nowhere, "--solved", "01:x"]);
    result.expect_usage_error(&["01-counter has no part `x`; expected one of a, b"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn solved_part_passes_although_it_calls_a_task_of_a_later_part() {
    let course = Fixture::new();
    course.replace(
        "01-counter/src/counter.rs",
        "self.steps += 1;",
        "Counter::default().undo();\n        self.steps += 1;",
    );
    course.replace(
        "01-counter/lab.toml",
        "worlds =",
        "until = { \"Part B: take a step back\" = \"\" }\nworlds =",
    );
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    let starter = |solved: &str| course.course(&["starter", out.to_str().unwrap(), "--solved", solved]);
    starter("01:b-b").expect_usage_error(&["skips the first part", "use `01:b`"]);
    starter("01:a-a").expect(0, &[]);
    course_in(&out, &["test", "01", "--part", "a"]).expect(0, &["3/3"]);
    course_in(&out, &["next"]).expect(0, &["take a step back"]);
    assert!(
        !fs::read_to_string(out.join("01-counter/src/counter.rs"))
            .unwrap()
            .contains("secret_of_the_solution")
    );
}

#[test]
fn update_merges_fixes_and_preserves_student_code() {
    let course = Fixture::new();
    course.second_lab();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    let folder = out.to_str().unwrap();
    let read = |path: &str| fs::read_to_string(out.join(path)).unwrap();
    let change = |path: &str, from: &str, to: &str| {
        let text = read(path);
        assert!(text.contains(from), "{path} has no {from:?}");
        fs::write(out.join(path), text.replace(from, to)).unwrap();
    };
    course.course(&["starter", folder, "--lab", "01", "--lab", "02", "--solved", "02"]).expect(0, &[]);
    course.course(&["starter", "--update", folder]).expect(0, &["all provided files are up to date"]);

    // The student implements a task, adds a module, and edits a provided file of the other lab.
    change("01-counter/src/counter.rs", "todo!(\"Part A: count a step\")", "self.steps += 1; self.steps");
    change("01-counter/src/lib.rs", "pub mod counter;\n", "pub mod counter;\npub mod mine;\n");
    fs::write(out.join("01-counter/src/mine.rs"), "//! Mine.\n").unwrap();
    change("02-tally/src/main.rs", "fn main() {\n", "fn main() {\n    // mine\n");
    // The instructor fixes a test, a task's doc comment, and the same line of that provided file.
    course.replace("01-counter/tests/part_b_undo.rs", "//! Part B.", "//! Part B, fixed.");
    course.replace("01-counter/src/counter.rs", "/// Takes a step back.", "/// Takes one step back.");
    course.replace("02-tally/src/main.rs", "fn main() {\n", "fn main() {\n    // fixed\n");
    course.course(&["starter", folder, "--update"]).expect(
        0,
        &[
            "updated 3 files",
            "01-counter/src/counter.rs: updated and merged with your changes",
            "02-tally/src/main.rs: conflict; the file was updated, and your version is 02-tally/src/main.rs.mine",
        ],
    );
    assert!(read("01-counter/tests/part_b_undo.rs").starts_with("//! Part B, fixed."));
    let counter = read("01-counter/src/counter.rs");
    assert!(
        counter.contains("self.steps += 1; self.steps") && counter.contains("Takes one step back"),
        "{counter}"
    );
    assert!(read("01-counter/src/lib.rs").contains("pub mod mine;"));
    assert!(
        read("02-tally/src/main.rs").contains("// fixed")
            && read("02-tally/src/main.rs.mine").contains("// mine")
    );
    assert!(!read("02-tally/src/tally.rs").contains("todo!"), "a solved lab must stay solved");

    // If both have changed the same task, the student's version is kept.
    course.replace("01-counter/src/counter.rs", "Part A: count a step", "Part A: count one step");
    let repaired = "01-counter/src/counter.rs: conflict; your file is unchanged, and the updated version is";
    course.course(&["starter", folder, "--update"]).expect(0, &[repaired]);
    assert!(read("01-counter/src/counter.rs").contains("self.steps += 1; self.steps"));
    assert!(read("01-counter/src/counter.rs.new").contains("Part A: count one step"));
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn test_command_warns_about_changes_that_grading_discards() {
    let course = Fixture::new();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course.course(&["starter", out.to_str().unwrap(), "--solved", "01"]).expect(0, &[]);
    let lib = out.join("01-counter/src/lib.rs");
    let given = fs::read_to_string(&lib).unwrap();
    fs::write(&lib, given.replace("pub mod counter;\n", "pub mod counter;\npub mod mine;\n")).unwrap();
    fs::write(out.join("01-counter/src/mine.rs"), "//! Mine.\n").unwrap();
    let result = course_in(&out, &["test", "01"]);
    result.expect(0, &["all tests pass"]);
    assert!(!result.stdout.contains("warning"), "{}", result.stdout);
    let test = out.join("01-counter/tests/part_b_undo.rs");
    let text = fs::read_to_string(&test).unwrap().replace("got == 0", "got < 9");
    fs::write(&test, text).unwrap();
    let warning = "warning: grading discards these changes";
    course_in(&out, &["test", "01"])
        .expect(0, &[warning, "  01-counter/tests/part_b_undo.rs:"])
        .expect_narrow();
}

#[test]
fn starter_without_original_copies_is_updated_without_data_loss() {
    let course = Fixture::new();
    course.second_lab();
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    let graded = directory.path().join("graded");
    let folder = out.to_str().unwrap();
    let read = |path: &str| fs::read_to_string(out.join(path)).unwrap();
    course.course(&["starter", folder, "--lab", "01"]).expect(0, &[]);
    course
        .course(&["starter", folder, "--update", "--solved", "02"])
        .expect_usage_error(&["not in this starter"]);
    fs::remove_dir_all(out.join(".given")).unwrap();
    let given = read("01-counter/src/lib.rs");
    for file in
        ["01-counter/src/lib.rs", "01-counter/src/counter.rs", "01-counter/src/mine.rs", "simnet/src/gone.rs"]
    {
        fs::write(out.join(file), "fn mine() {}\n").unwrap();
    }
    course.course(&["starter", folder, "--add", "02"]).expect(0, &["02-tally", ".replaced/1/ has backups"]);
    for file in [".replaced/1/01-counter/src/lib.rs", "01-counter/src/counter.rs", "01-counter/src/mine.rs"] {
        assert_eq!(read(file), "fn mine() {}\n", "{file}");
    }
    assert_eq!(read("01-counter/src/lib.rs"), given);
    assert!(!out.join("simnet/src/gone.rs").exists() && read("02-tally/src/tally.rs").contains("todo!"));

    course
        .course(&["starter", graded.to_str().unwrap(), "--lab", "01", "--submission", folder])
        .expect(0, &[]);
    assert!(
        graded.join("01-counter/src/mine.rs").exists(),
        "a student's new file is included, as in grading"
    );
}

#[test]
fn update_takes_windows_line_endings_for_no_change() {
    let course = Fixture::new();
    course.write("01-counter/run", "#!/bin/sh\n");
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().join("my-labs");
    course.course(&["starter", out.to_str().unwrap()]).expect(0, &[]);
    let counter = out.join("01-counter/src/counter.rs");
    let solved = fs::read_to_string(&counter).unwrap().replace("todo!(\"Part A: count a step\")", "41 + 1");
    fs::write(&counter, solved).unwrap();
    for file in course_run::workspace::files::list_recursive(&out).unwrap() {
        let text = fs::read_to_string(out.join(&file)).unwrap();
        fs::write(out.join(file), text.replace('\n', "\r\n")).unwrap();
    }
    course.replace("01-counter/src/counter.rs", "//! The counter.", "//! The new counter.");

    course.course(&["starter", out.to_str().unwrap(), "--update"]).expect(0, &["updated 2 files"]);

    let merged = fs::read_to_string(&counter).unwrap();
    assert!(merged.contains("The new counter") && merged.contains("41 + 1"), "{merged}");
    assert_eq!(fs::read_to_string(out.join("01-counter/run")).unwrap(), "#!/bin/sh\n");
}

#[test]
fn starter_gets_the_git_attributes_and_the_instructors_advice_for_assistants() {
    let course = Fixture::new();
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let template = "course/src/teach/starter/agents_template.md";
    for file in [".gitattributes", template] {
        course.write(file, &fs::read_to_string(repository.join(file)).unwrap());
    }
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().to_str().unwrap();
    let read = |file: &str| fs::read_to_string(directory.path().join(file)).unwrap();

    course.course(&["starter", out]).expect(0, &[]);
    assert!(read(".gitattributes").contains("eol=lf") && read("AGENTS.md").contains("hint"));
    assert!(!repository.join("AGENTS.md").exists());

    course.write(template, "Our own policy.\n");
    course.course(&["starter", out, "--update"]).expect(0, &[]);
    assert_eq!(read("AGENTS.md"), "Our own policy.\n");
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn check_of_one_starter_builds_only_that_lab() {
    let course = Fixture::new();
    course.second_lab();
    for file in ["02-tally/src/lib.rs", "course/src/main.rs"] {
        course.write(file, "this does not compile");
    }
    course.course(&["check", "01", "--starter"]).expect(0, &["and the starter: no problems found"]);

    course.replace("01-counter/lab.toml", "\"green\"", "\"red\"");
    course.course(&["check", "01", "--starter"]).expect(1, &["`part_a_begins_at_zero` passes"]);
}
