//! Tests that `cargo course check` accepts a valid course and reports each kind of mistake.

use crate::fixture::Fixture;

/// Applies `breaks` to a valid course, and asserts that `check` fails and prints each of `texts`.
#[track_caller]
fn expect_findings(breaks: impl FnOnce(&Fixture), texts: &[&str]) {
    let course = Fixture::new();
    breaks(&course);
    course.course(&["check"]).expect(1, texts);
}

#[test]
fn valid_course_has_no_findings() {
    Fixture::new()
        .course(&["check"])
        .expect(0, &["checked 1 lab with 3 graded tests and 1 wrong solution: no problems found\n"]);
}

#[test]
fn incomplete_lab_gets_findings_for_all_missing_files() {
    expect_findings(
        |course| course.write("02-next/src/lib.rs", "fn x() {}\n"),
        &[
            "02-next/lab.toml:1\n  found     no such file",
            "02-next/README.md:1",
            "02-next/Cargo.toml:1",
            "02-next/src/lib.rs:1\n  found     `fn x() {}`\n  expected  a first line `//! …`",
            "members without \"02-next\"",
        ],
    );
}

#[test]
fn recorded_times_must_list_exactly_the_graded_tests() {
    let course = Fixture::new();
    let file = "01-counter/times.json";
    let times = r#"{"part_a_begins_at_zero": 1, "part_a_counts_every_step": 1, "part_b_undo_is_exact": 2}"#;
    course.write(file, times);
    course.course(&["check"]).expect(0, &["no problems found"]);

    course.replace(file, "part_b_undo_is_exact", "part_b_removed");
    course.course(&["check"]).expect(
        1,
        &[
            "no time for `part_b_undo_is_exact`",
            "a time for `part_b_removed`, which is not a graded test",
            "cargo course check --parts 01 --times",
            ": 2 problems\n",
        ],
    );

    course.write(file, &times.replace('2', "2.5"));
    course.course(&["check"]).expect(1, &["01-counter/times.json:1", "`2.5`", ": 1 problem\n"]);
}

#[test]
fn page_must_name_only_existing_tests() {
    let course = Fixture::new();
    let page = "01-counter/APPENDIX.md";
    course.write(page, "# Appendix\n\n`cargo test --test part_b_undo` runs\n`part_b_undo_is_exact`.\n");
    course.course(&["check"]).expect(0, &["no problems found"]);

    course.replace(page, "part_b_undo_is_exact", "part_b_undo_was_exact");
    let finding = "APPENDIX.md:4\n  found     `part_b_undo_was_exact`; did you mean `part_b_undo_is_exact`?";
    course.course(&["check"]).expect(1, &[finding, ": 1 problem\n"]);
}

#[test]
fn docker_image_must_include_every_lab() {
    expect_findings(
        |course| course.write("docker/programs/src/main.rs", "programs! {\n}\n"),
        &["docker/programs/src/main.rs:1\n  found     programs! without 01-counter/src/main.rs"],
    );
}

#[test]
fn students_pages_must_mark_what_only_the_repository_has() {
    expect_findings(
        |course| {
            course.write(".ci/deep", "");
            let page = "Instructors run `.ci/deep`.\n\nRun `.ci/deep`.\n\n```\ncargo course bugs 01\n```\n";
            course.write("01-counter/APPENDIX.md", page);
        },
        &[
            "01-counter/APPENDIX.md:3\n  found     `.ci/deep`, which a starter does not have",
            "01-counter/APPENDIX.md:6\n  found     `cargo course bugs`",
            ": 2 problems\n",
        ],
    );
}

#[test]
fn lab_toml_must_match_the_directory_and_the_tests() {
    let sheet = "01-counter/lab.toml";
    expect_findings(
        |c| c.replace(sheet, "points = 3", "pionts = 3"),
        &["01-counter/lab.toml:37", "unknown field `pionts`"],
    );
    expect_findings(
        |c| c.replace(sheet, "number = 1", "number = 2"),
        &["01-counter/lab.toml:1\n  found     number = 2"],
    );
    expect_findings(|c| c.replace(sheet, "\"sim\"", "\"moon\""), &["the world \"moon\""]);
    expect_findings(
        |c| c.replace(sheet, "id = \"b\"", "id = \"c\""),
        &["id = \"b\": parts are a, b, c, … in order"],
    );
    expect_findings(
        |c| c.replace(sheet, "part_b_undo_is_exact", "part_b_undo_was_exact"),
        &[
            "the graded test `part_b_undo_was_exact`",
            "01-counter/tests/part_b_undo.rs:6\n  found     the test `part_b_undo_is_exact`",
        ],
    );
    expect_findings(
        |c| c.replace(sheet, "file = \"part_b_undo\"", "file = \"part_b_do\""),
        &["file = \"part_b_do\" for the test"],
    );
    expect_findings(
        |c| c.replace("01-counter/tests/part_b_undo.rs", "#[test]", "#[test]\n#[ignore]"),
        &[
            "01-counter/tests/part_b_undo.rs:7\n  found     the graded test `part_b_undo_is_exact` is marked #[ignore]",
        ],
    );
    expect_findings(|c| c.replace(sheet, "\"green\"", "\"red\""), &["no test with starter = \"green\""]);
    let with_task =
        |task: &str| format!("proves = \"Each step counts once, whatever the seed.\"\ntask = \"{task}\"");
    for task in ["Part A: count a stop", "Part B: take a step back"] {
        expect_findings(
            |c| c.replace(sheet, "proves = \"Each step counts once, whatever the seed.\"", &with_task(task)),
            &[&format!("01-counter/lab.toml:22\n  found     task = \"{task}\" on part_a_counts_every_step")],
        );
    }
}

#[test]
fn readme_table_must_match_lab_toml() {
    let course = Fixture::new();
    let check = |row: &str| {
        let head = "| lab | about | parts | graded tests | hours |\n|---|---|---|---|---|";
        course.write("README.md", &format!("{head}\n{row}\n"));
        course.course(&["check"])
    };
    let row = |numbers: &str| format!("| [01-counter](01-counter/README.md) | it counts | {numbers} |");
    check(&row("2 | 3 | 1.5")).expect(0, &["no problems found"]);
    for wrong in ["12 | 3 | 1.5", "2 | 4 | 1.5", "2 | 3 | 2"] {
        check(&row(wrong)).expect(1, &["README.md:3\n", "expected  a row that ends with `| 2 | 3 | 1.5 |`"]);
    }
    check("| [02-tally](02-tally/README.md) | it counts | 2 | 3 | 1.5 |")
        .expect(1, &["a table of labs without 01-counter"]);
}

#[test]
fn solution_regions_must_be_valid_and_in_student_files() {
    let counter = "01-counter/src/counter.rs";
    expect_findings(
        |c| c.replace(counter, "begin — Part A", "begin - Part A"),
        &["01-counter/src/counter.rs:15", "with an em dash"],
    );
    expect_findings(
        |c| c.replace(counter, "begin — Part A", "begin — Part D"),
        &["found     \"Part D: count a step\""],
    );
    expect_findings(
        |c| {
            c.write("01-counter/src/lib.rs", "//! A counter.\n\npub mod counter;\n\nfn x() {\n    // solution: begin — Part A: x\n    // solution: end\n}\n")
        },
        &["01-counter/src/lib.rs:6\n  found     a region in a file that a student may not change"],
    );
    expect_findings(
        |c| c.replace("01-counter/lab.toml", "[\"src/counter.rs\"]", "[\"src/counter.rs\", \"src/lib.rs\"]"),
        &["01-counter/src/lib.rs:1\n  found     a student file without a region"],
    );
}

#[test]
fn every_task_must_have_a_valid_hint() {
    let hints = "01-counter/hints.toml";
    expect_findings(
        |c| c.replace(hints, "Part B: take a step back", "Part B: take a step"),
        &[
            "01-counter/hints.toml:1\n  found     no hint for \"Part B: take a step back\"",
            "01-counter/hints.toml:7\n  found     a hint for \"Part B: take a step\"; did you mean `Part B: take a step back`?",
        ],
    );
    expect_findings(
        |c| c.replace(hints, "\"There may be none.\"", "\"\""),
        &["a step of 0 characters\n  expected  1 to 300"],
    );
    expect_findings(
        |c| c.replace(hints, "\"There may be none.\", ", ""),
        &["01-counter/hints.toml:8", "invalid length 2"],
    );
    expect_findings(
        |c| {
            c.replace(
                hints,
                "[\"Part B: take a step back\"]",
                "[\"Part B: take a step back\", \"a step weighs\", \"part_a_x\"]",
            )
        },
        &[
            "a hint for \"a step weighs\"\n  expected  the first words of an invariant",
            "a hint for \"part_a_x\"\n  expected  a graded test",
        ],
    );
    // Invariant prefixes and test names are also valid keys.
    let course = Fixture::new();
    course.replace(
        hints,
        "[\"Part B: take a step back\"]",
        "[\"Part B: take a step back\", \"a step counts\", \"part_b_undo_is_exact\"]",
    );
    course.course(&["check"]).expect(0, &["no problems found"]);
}

#[test]
fn wrong_solutions_have_headers_and_apply() {
    let patch = "01-counter/bugs/c1.patch";
    expect_findings(
        |c| c.replace(patch, "Rule:", "Rules:"),
        &["01-counter/bugs/c1.patch:6\n  found     `Rules: a step counts once`"],
    );
    expect_findings(
        |c| c.replace(patch, "part_b_undo_is_exact", "part_b_undo_is_exactly"),
        &[
            "01-counter/bugs/c1.patch:5\n  found     `part_b_undo_is_exactly`; did you mean `part_b_undo_is_exact`?",
        ],
    );
    expect_findings(
        |c| c.replace("01-counter/src/counter.rs", "self.steps += 1;", "self.steps += 0 + 1;"),
        &["01-counter/bugs/c1.patch:8\n  found     error: patch failed: 01-counter/src/counter.rs:13"],
    );
    expect_findings(
        |c| c.replace(patch, "01-counter/src/counter.rs", "01-counter/tests/part_a_counting.rs"),
        &["a change to 01-counter/tests/part_a_counting.rs"],
    );
}

#[test]
fn package_file_name_and_handout_conventions_are_checked() {
    let manifest = "01-counter/Cargo.toml";
    expect_findings(|c| c.replace(manifest, "lab-counter", "counter-lab"), &["[package] name: counter-lab"]);
    expect_findings(
        |c| c.replace(manifest, "[lib]\nname = \"counter\"", "[lib]\nname = \"kounter\""),
        &["01-counter/Cargo.toml:6\n  found     [lib] name: kounter"],
    );
    expect_findings(
        |c| c.replace(manifest, "simnet.workspace = true", "course = { path = \"../course\" }"),
        &[
            "01-counter/Cargo.toml:14\n  found     the dependency `course`\n  expected  only these workspace packages: simnet",
        ],
    );
    expect_findings(
        |c| {
            c.replace(
                "course/Cargo.toml",
                "simnet.workspace = true",
                "lab-counter = { path = \"../01-counter\" }",
            )
        },
        &["course/Cargo.toml:7\n  found     the dependency `lab-counter`"],
    );
    expect_findings(
        |c| {
            c.replace("Cargo.toml", "\"peers\"]", "\"peers\", \"simnet/core\"]");
            let manifest = "[package]\nname = \"simnet-core\"\n[dependencies]\nlab-counter = \"0.1\"\n";
            c.write("simnet/core/Cargo.toml", manifest);
        },
        &["simnet/core/Cargo.toml:4\n  found     the dependency `lab-counter`"],
    );
    expect_findings(
        |c| c.write("01-counter/src/utils.rs", "//! x\n"),
        &["01-counter/src/utils.rs:1\n  found     the name `utils`"],
    );
    expect_findings(
        |c| c.write("01-counter/src/cluster.rs", "//! x\n\nimpl Setup for Roles {}\n"),
        &["01-counter/src/cluster.rs:3\n  found     `impl Setup for Roles {}`"],
    );
    expect_findings(
        |c| c.replace("01-counter/README.md", "## Invariants\n", ""),
        &["no heading with \"invariants\""],
    );
    for mark in ["<<<<<<< HEAD", ">>>>>>> theirs"] {
        expect_findings(
            |c| c.replace("01-counter/README.md", "## Invariants\n", &format!("{mark}\n## Invariants\n")),
            &[&format!(
                "01-counter/README.md:4\n  found     `{mark}`\n  expected  no merge conflict markers"
            )],
        );
    }
    expect_findings(
        |c| c.replace("01-counter/lab.toml", "worlds =", "picture = \"experiments/gone.toml\"\nworlds ="),
        &["01-counter/lab.toml:6\n  found     \"experiments/gone.toml\", which does not exist"],
    );
    expect_findings(
        |c| c.write("01-counter/experiments/default.toml", "seed =\n"),
        &["01-counter/experiments/default.toml:1"],
    );
}

/// Returns a course whose handout states its figures. Part A has 2 tests, of which 1 passes in a starter.
fn course_with_figures() -> Fixture {
    let course = Fixture::new();
    course.split_handout();
    let readme = "01-counter/README.md";
    course.replace(
        readme,
        "| page | topic |\n|---|---|",
        "| page | hours | topic | points |\n|---|---|---|---|",
    );
    course.replace(readme, "| counting |", "| 0.5 | counting | 3 |");
    course.replace(readme, "| undoing |", "| 1 | undoing | 3 |");
    course.replace(readme, "| questions |", "| | questions | |\n| total | 1.5 | | 6 |");
    course.replace(
        readme,
        "## First minute",
        "## First minute\n\nThen **1 of the 3 tests passes, and 2 fail.**",
    );
    course.replace("01-counter/part-a.md", "\n---\n", "\nThe part has 2 tests.\n\n---\n");
    course.replace("01-counter/part-a.md", "# Part A: Counting", "# Part A: Counting (0.5 hours)");
    course
}

#[test]
fn each_figure_of_a_handout_is_compared_with_lab_toml() {
    course_with_figures().course(&["check"]).expect(0, &["no problems found"]);
    for (file, right, wrong, found) in [
        ("README.md", "counting | 3", "counting | 4", "`4` as the points of Part A\n  expected  3,"),
        ("README.md", "| 1 | undoing", "| 2 | undoing", "`2` as the hours of Part B\n  expected  1,"),
        ("README.md", "| | 6 |", "| | 7 |", "`7` as the points of the whole lab"),
        ("README.md", "[Part B]", "[Undoing]", "a table without Part B"),
        ("README.md", "and 2 fail", "and 3 fail", "expected  `**1 of 3 tests passes, and 2 fail**`"),
        ("README.md", "tests passes", "tests is green", "no sentence on the tests that pass"),
        ("part-a.md", "(0.5 hours)", "(1 hour)", "`1` as the hours of Part A"),
        ("part-a.md", "The part has 2 tests", "The 3 tests", "3 tests for Part A"),
    ] {
        let course = course_with_figures();
        course.replace(&format!("01-counter/{file}"), right, wrong);
        course.course(&["check", "01"]).expect(1, &[&format!("01-counter/{file}:"), found, ": 1 problem\n"]);
    }
}

#[test]
fn check_of_one_lab_ignores_the_others() {
    let course = Fixture::new();
    course.write("02-next/src/lib.rs", "fn x() {}\n");
    course.course(&["check", "counter"]).expect(0, &["checked 1 lab with 3 graded tests"]);
    course.course(&["check", "02"]).expect(1, &["02-next/lab.toml:1"]);
    course.course(&["check", "09"]).expect_usage_error(&["09"]);
}
