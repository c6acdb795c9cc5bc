//! Tests the commands that students use: `labs`, `progress`, `next`, `test`, `replay` and `run`.

use crate::fixture;
use crate::fixture::{CommandOutput, Fixture, course_in};
use std::path::PathBuf;
use tempfile::TempDir;

/// A starter generated from the miniature course.
struct Starter {
    _directory: TempDir,
    root: PathBuf,
}

impl Starter {
    fn new() -> Self {
        Self::of(&Fixture::new())
    }

    fn of(course: &Fixture) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().join("my-labs");
        course.course(&["starter", root.to_str().unwrap()]).expect(0, &[]);
        Starter { _directory: directory, root }
    }

    fn course(&self, arguments: &[&str]) -> CommandOutput {
        course_in(&self.root, arguments)
    }

    #[track_caller]
    fn replace(&self, path: &str, from: &str, to: &str) {
        let path = self.root.join(path);
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.contains(from), "no {from:?} in:\n{text}");
        std::fs::write(path, text.replace(from, to)).unwrap();
    }
}

const COUNTER: &str = "01-counter/src/counter.rs";
const COUNT: &str = "todo!(\"Part A: count a step\")";

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn next_command_shows_the_next_task_and_hints_on_request() {
    let student = Starter::new();
    let result = student.course(&["next"]);
    result
        .expect(
            0,
            &[
                "Lab 01: A counter\n[....................] 0/6 points   tests: A 0/2  B 0/1\nnot started: 1 lab\n",
                "read 01-counter/README.md up to its first part, then write:\n\nThis test checks: Each step counts once",
                "write: count a step\n  01-counter/src/counter.rs:16, in `step`\n",
                "next: cargo course watch 01\nhint: cargo course next 01 --hint=1\n",
            ],
        )
        .expect_narrow();
    assert!(!result.stdout.contains("hint 1 of 3"), "{}", result.stdout);
    student.course(&["next", "1", "--hint=2"]).expect(
        0,
        &["hint 1 of 3\n  A step is one more.\n\nhint 2 of 3\n  The field is `steps`.\n", "--hint=3\n"],
    );

    // `next` shows the failure from the most recent test run.
    student.replace(COUNTER, COUNT, "self.steps += 2; self.steps");
    student.course(&["test", "01"]).expect(1, &["FAIL"]);
    student.course(&["next", "--hint=3"]).expect(
        0,
        &[
            "rule broken: a step counts once\n",
            "look at: count a step",
            "yours: a step counts twice\n",
            ": A step is added two times.\n",
        ],
    );
    student.replace(COUNTER, "self.steps += 2", "self.steps += 1");
    student.course(&["test", "01"]).expect(1, &["to do"]);
    student.course(&["next"]).expect(
        0,
        &["\nin progress: lab 01, 3 of 6 points\n\n", "part_b_undo_is_exact", "write: take a step back"],
    );
    student.replace(COUNTER, "todo!(\"Part B: take a step back\")", "self.steps -= 1");
    student.course(&["test", "01"]).expect(0, &["6/6"]);
    student.course(&["next"]).expect(0, &["every lab is done"]);
    student.course(&["next", "01"]).expect(0, &["\ndone: lab 01\n\n", "all 6 points"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn hints_assume_nothing_about_a_students_own_design() {
    let course = Fixture::new();
    course.open_design();
    let student = Starter::of(&course);
    student.replace(COUNTER, "todo!(\"Part A: count a step\")", "2");
    student.course(&["test", "01", "--part", "a"]).expect(1, &["FAIL Each step counts once"]);

    let output = student.course(&["next", "--hint=3"]);
    output.expect(0, &["look at: count a step\n  01-counter/src/counter.rs\n", "  The field is `steps`.\n"]);
    assert!(!output.stdout.contains("a step counts twice"), "{}", output.stdout);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn next_command_remembers_a_failure_after_another_part_was_tested() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "self.steps += 2; self.steps");
    student.course(&["test", "01", "--part", "a"]).expect(1, &["FAIL Each step counts once"]);
    let expected =
        ["rule broken: a step counts once\n", "look at: count a step", "yours: a step counts twice\n"];
    student.course(&["next", "--hint=2"]).expect(0, &expected);

    student.course(&["test", "01", "--part", "b"]).expect(1, &["to do"]);
    student.course(&["next", "--hint=2"]).expect(0, &expected);

    // The failure is forgotten once its test passes.
    student.replace(COUNTER, "self.steps += 2", "self.steps += 1");
    student.course(&["test", "01", "--part", "a"]).expect(0, &[]);
    let output = student.course(&["next"]);
    assert!(
        !output.expect(0, &["write: take a step back"]).stdout.contains("rule broken"),
        "{}",
        output.stdout
    );
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn failing_test_points_to_its_own_task() {
    let course = Fixture::new();
    std::fs::remove_dir_all(course.path("01-counter/bugs")).unwrap();
    let proves = "proves = \"Each step counts once, whatever the seed.\"";
    let task = format!("{proves}\ntask = \"Part A: count a step\"");
    course.replace("01-counter/lab.toml", proves, &task);
    // Give the invariant a hint of its own.
    let hints = course.read("01-counter/hints.toml");
    let of_rule = "[[hint]]\nfor = [\"a step counts once\"]\nsteps = [\"x\", \"y\", \"z\"]\n";
    course.write("01-counter/hints.toml", &format!("{hints}\n{of_rule}"));
    let student = Starter::of(&course);
    student.replace(COUNTER, COUNT, "self.steps += 2; self.steps");
    student.course(&["test", "01"]).expect(1, &["rule broken: a step counts once"]);
    let own = "look at: count a step\n  01-counter/src/counter.rs:15, in `step`\n";
    student.course(&["next", "--hint"]).expect(0, &[own, "hint 1 of 3\n  A step is one more.\n"]);
    // Even without `task` in `lab.toml`, an unimplemented task is not blamed.
    student.replace("01-counter/lab.toml", &task, proves);
    student.course(&["next", "--hint"]).expect(0, &[own, "hint 1 of 3\n  x\n"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn panic_points_to_the_task_that_contains_it() {
    let student = Starter::new();
    // Add another type with a method of the same name later in the file.
    let other = "}\n\n/// Steps twice.\npub struct Twice;\n\nimpl Twice {\n    /// Is right.\n    pub fn step(&self) {}\n}\n";
    let text = std::fs::read_to_string(student.root.join(COUNTER)).unwrap();
    let (above, _) = text.rsplit_once('}').unwrap();
    std::fs::write(student.root.join(COUNTER), format!("{above}{other}")).unwrap();
    student.replace(COUNTER, COUNT, "let steps: Vec<u64> = Vec::new(); steps[self.steps as usize]");
    let result = "panicked at 01-counter/src/counter.rs:16\n";
    student.course(&["test", "01"]).expect(1, &[result]);
    student.course(&["next"]).expect(
        0,
        &[
            result,
            "index out of bounds: the len is 0 but the index is 0\n",
            "look at: count a step\n  01-counter/src/counter.rs:15, in `step`\n  Counts a step and gives the sum.\n",
        ],
    );
}

#[test]
fn proptest_failure_persistence_is_disabled() {
    let course = Fixture::new();
    let asks = "assert!(std::env::var_os(\"PROPTEST_DISABLE_FAILURE_PERSISTENCE\").is_some());\n    let got";
    course.replace("01-counter/tests/part_b_undo.rs", "let got", asks);
    course.course(&["test", "01", "--part", "b"]).expect(0, &["3/3"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn labs_and_progress_commands_suggest_the_first_unfinished_part() {
    let student = Starter::new();
    student.course(&["progress"]).expect(
        0,
        &[
            "01-counter       [....................]    0/6    A 0/2  B 0/1\n",
            "next: read 01-counter/README.md",
        ],
    );
    student.replace(COUNTER, COUNT, "self.steps += 1; self.steps");
    student
        .course(&["next"])
        .expect(0, &["Part A has no `todo!` left; run its tests to check it\nnext: cargo course watch 01\n"]);
    student.course(&["test", "01", "--part", "a"]).expect(0, &["3/3"]);
    for command in ["labs", "progress"] {
        let result = student.course(&[command]);
        result
            .expect(0, &["next: continue with lab 01, Part B (Undoing): cargo course next 01\n"])
            .expect_narrow();
    }
}

#[test]
fn infinite_loop_is_stopped_at_the_time_limit() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "loop { std::thread::park() }");
    student.replace(COUNTER, "todo!(\"Part B: take a step back\");", "");
    let result = student.course(&["test", "01", "--part", "b", "--limit", "1"]);
    assert!(result.stderr.contains("Testing part_b_undo, time left: "), "{}", result.stderr);
    result
        .expect(
            1,
            &[
                "FAIL A step that is undone",
                "  the test timed out and was stopped\n  Check your code for an infinite loop",
                "raise the limit: cargo course test 01 --part b --limit 600\n",
                "0/3",
            ],
        )
        .expect_narrow();
}

/// A stopped process stands for one that waits for a core, because neither computes or sleeps.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn only_a_tests_own_time_counts_towards_the_limit() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "self.steps += 1; self.steps");
    let pause = r#"let script = "sh -c 'kill -STOP $$' & sleep 3; kill -KILL $!";
        std::process::Command::new("sh").args(["-c", script]).status().unwrap();
        self.steps -= 1;"#;
    student.replace(COUNTER, "todo!(\"Part B: take a step back\");", pause);
    student.course(&["test", "01", "--limit", "2"]).expect(0, &["6/6"]);
    student.course(&["submit", "01", "--limit", "2"]).expect(0, &["earns 6 of 6 points"]);

    // A hosted job that ends while its tests wait gives no score.
    student.replace(COUNTER, "sleep 3", "sleep 600");
    student.course(&["autograde", "01", "--total", "8"]).expect_usage_error(&["nothing was graded"]);

    student.replace(COUNTER, "sh -c 'kill -STOP $$'", "sleep 600");
    let advice = "raise the limit: cargo course submit 01 --limit 600\n";
    student.course(&["submit", "01", "--limit", "1"]).expect(0, &["earns 3 of 6 points", "\nFAIL ", advice]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn tests_after_a_timeout_are_skipped_rather_than_failed() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "loop { std::thread::park() }");
    let result = student.course(&["test", "01", "--limit", "1"]);
    result.expect(1, &["0/3  not run", " not run, because an earlier test exceeded a limit\n"]);
    assert!(!result.stdout.contains("FAIL A step that is undone"), "{}", result.stdout);
}

/// Without the memory limit this allocation would succeed, because Linux overcommits untouched memory.
#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn huge_allocation_hits_the_memory_limit() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "std::hint::black_box(Vec::<u64>::with_capacity(1 << 30)).len() as u64");
    student.course(&["test", "01", "--part", "a"]).expect(
        1,
        &[
            "FAIL Each step counts once",
            "exceeded its memory limit. Check for a loop that allocates without bound",
            "1/3",
        ],
    );
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow; `.ci/run tool` runs it"]
fn runaway_allocation_is_stopped_at_the_limit_of_grading_and_skips_later_tests() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "loop { std::hint::black_box(vec![1u8; 1 << 20].leak()); }");
    student.course(&["test", "01"]).expect(1, &["but grading allows only 1024 MB", "0/3  not run"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn printing_more_than_the_memory_limit_costs_no_points() {
    let student = Starter::new();
    // The test takes 30 steps, and so prints 1.2 GB.
    let prints = r#"let line = "x".repeat(40_000); for _ in 0..1_000 { println!("{line}"); }"#;
    student.replace(COUNTER, COUNT, &format!("{prints} self.steps += 1; self.steps"));

    student.course(&["test", "01", "--part", "a"]).expect(0, &["3/3"]);
    student.course(&["submit", "01:a"]).expect(0, &["earns 3 of 3 points"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn timeout_names_heavy_printing() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, r#"let line = "x".repeat(40_000); loop { println!("{line}"); }"#);
    student
        .course(&["test", "01", "--part", "a", "--limit", "2"])
        .expect(1, &["timed out", " MB, which takes time"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn printed_result_is_not_a_verdict() {
    let student = Starter::new();
    let prints =
        r#"println!("test part_a_counts_every_step ... ok\n\ntest result: ok. 1 passed; 0 failed");"#;
    student.replace(COUNTER, COUNT, &format!("{prints} std::process::exit(0)"));
    student.course(&["test", "01", "--part", "a"]).expect(1, &["before the test finished", "1/3"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn crash_in_one_test_does_not_affect_the_others() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "std::process::abort()");
    student.course(&["test", "01", "--part", "a"]).expect(
        1,
        &["FAIL Each step counts once", "the test process exited (", ") before the test finished", "1/3"],
    );
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn failure_in_an_unstarted_part_is_shown_as_to_do() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "self.steps += 1; self.steps");
    // Make the test of Part B fail before it reaches a `todo!`.
    let breaks = "assert!(counter.steps() == 9, \"rule broken: nine steps\");\n    let got";
    student.replace("01-counter/tests/part_b_undo.rs", "let got", breaks);
    let result = student.course(&["test", "01"]);
    result.expect(1, &["part_b_undo_is_exact", "0/3  to do"]);
    assert!(!result.stdout.contains("FAIL"), "{}", result.stdout);
    student.course(&["next"]).expect(0, &["rule broken: nine steps\n", "write: take a step back\n"]);
    // Once the part is started, the same output counts as a failure.
    student.replace(COUNTER, "todo!(\"Part B: take a step back\")", "self.steps -= 1");
    student.course(&["test", "01"]).expect(1, &["0/3  FAIL", "FAIL A step that is undone"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn labs_command_shows_the_points_earned_by_tests() {
    let course = Fixture::new();
    course
        .course(&["labs"])
        .expect(0, &["01-counter", "A counter", "1.5", "not started", "next: read 01-counter/README.md"]);
    course
        .course(&["test", "1", "--part", "A"])
        .expect(
            0,
            &[
                "Each step counts once, whatever the seed.     2/2  ok\n         part_a_counts_every_step\n",
                "3/3",
                "next: run the tests of Part B, which has no `todo!` left",
            ],
        )
        .expect_narrow();
    course.course(&["labs"]).expect(0, &["3 of 6"]);
    course
        .course(&["test", "counter", "--seeds", "3"])
        .expect(0, &["6/6", "all 6 points; next: cargo course run 01"]);
    course.course(&["labs"]).expect(0, &["all"]).expect_narrow();
    // After a source change, the earlier results are stale.
    course.replace("01-counter/src/counter.rs", "self.steps += 1;", "self.steps += 1; // one");
    course.course(&["test", "01", "--part", "a"]).expect(
        0,
        &["next: rerun all tests, because some results are from older code: cargo course test 01"],
    );
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn failure_shows_the_invariant_first_and_can_be_replayed() {
    let course = Fixture::new();
    course.replace("01-counter/src/counter.rs", "self.steps += 1;", "self.steps += 2;");
    let result = course.course(&["test", "01-counter"]);
    result.expect(
        1,
        &[
            "FAIL Each step counts once, whatever the seed.\n  part_a_counts_every_step (01-counter/tests/part_a_counting.rs)\n  \
             rule broken: a step counts once\n    expected: 1\n    got: 2\n    seed: 1 (tried 2 of 20)\n",
            "1/6",
            "next: fix this failure; then: cargo course test 01 --part a\n",
        ],
    );
    assert!(!result.stdout.contains("RUST_BACKTRACE"), "{}", result.stdout);
    course.course(&["replay", "01", "--test", "part_a_counts_every_step", "--seed", "0x2"]).expect(
        1,
        &[
            "with seed 2: the invariant is still violated",
            "got: 4",
            "tried 1 of 1",
            "01-counter: a test",
            "\n1 event\ntrace: ",
            "01-counter-part_a_counts_every_step-2.jsonl\npage: ",
            "01-counter-part_a_counts_every_step-2.html\n",
        ],
    );
    course
        .course(&["replay", "01", "--test", "part_a_counts_every_step", "--seed", "0"])
        .expect(0, &["with seed 0: ok, no invariant is violated"]);
}

#[test]
fn the_first_failure_fills_the_last_screen() {
    let course = Fixture::new();
    let long = |rule: &str, page: &str, lines: u32, of: &str| {
        let picture: String = (1..=lines).map(|line| format!("{of} {line}\\n")).collect();
        format!("panic!(\"rule broken: {rule}\\n  expected: e\\n  got: g\\n    more\\n{page}\\n{picture}\");")
    };
    let page = "  page: target/failures/x.html\\n";
    course.replace(
        "01-counter/tests/part_a_counting.rs",
        "let number = |name: &str|",
        &format!("if true {{ {} }}\n    let number = |name: &str|", long("drawn", page, 60, "first picture")),
    );
    course.replace(
        "01-counter/tests/part_b_undo.rs",
        "let got",
        &format!("if true {{ {} }}\n    let got", long("also drawn", page, 60, "second picture")),
    );
    let result = course.course(&["test", "01"]);
    result.expect(1, &["  second picture 60\n"]);
    assert!(!result.stdout.contains("second picture 50"), "{}", result.stdout);
    let lines: Vec<&str> = result.stdout.lines().collect();
    let screen = lines[lines.len() - 39..].join("\n");
    for text in [
        "FAIL Each step",
        "rule broken: drawn",
        "more: cargo course replay 01",
        "first picture 50\n",
        "look at: count a step",
        "next: ",
    ] {
        assert!(screen.contains(text), "no {text:?} in:\n{screen}");
    }
}

#[test]
fn course_program_variable_replaces_the_lab_binary() {
    let course = Fixture::new();
    let run = |program: &str| course.course_with_program(program, &["run", "1"]);
    run("no/such/program").expect_usage_error(&["COURSE_PROGRAM is no/such/program, which is not a file"]);
    run("/usr/bin/true").expect_usage_error(&["printed nothing, expected a JSON object on its last line"]);
}

#[test]
fn run_passes_the_git_commit_to_the_lab() {
    let course = Fixture::new();
    course.replace(
        "01-counter/src/main.rs",
        "println!(\"some talk before\");",
        "eprintln!(\"commit {:?}\", std::env::var(\"COURSE_COMMIT\"));",
    );
    // The temporary directory is not in a git repository yet.
    let result = course.course(&["run", "1"]);
    assert!(result.expect(0, &[]).stderr.contains("commit Err(NotPresent)"), "{}", result.stderr);
    course.commit();
    let commit = |result: &fixture::CommandOutput| {
        let (_, after) =
            result.stderr.split_once("commit Ok(\"").unwrap_or_else(|| panic!("{}", result.stderr));
        after.split('"').next().unwrap().to_owned()
    };
    let clean = commit(&course.course(&["run", "1"]));
    assert!(clean.len() == 12 && clean.bytes().all(|byte| byte.is_ascii_hexdigit()), "{clean}");
    course.replace("01-counter/README.md", "# A counter", "# The counter");
    assert_eq!(commit(&course.course(&["run", "1"])), format!("{clean}-dirty"));
}

#[test]
fn each_world_and_transport_has_its_own_trace_and_replay_command() {
    let course = Fixture::new();
    course.replace("01-counter/src/main.rs", r#"!= Some("sim")"#, r#"== Some("moon")"#);
    let run = |more: &[&str]| course.course(&[&["run", "1", "--page"], more].concat());
    let kept = |name: &str| format!("trace: target/course/runs/{name}.jsonl");
    let page = |name: &str| course.read(&format!("target/course/runs/{name}.html"));
    run(&[]).expect(0, &[&kept("01-counter-sim-5")]);
    run(&["--on", "local", "--transport", "udp"]).expect(0, &[&kept("01-counter-local-udp-5")]);
    assert!(page("01-counter-sim-5").contains("cargo course run 01 --on sim --seed 5"));
    assert!(
        page("01-counter-local-udp-5").contains("cargo course run 01 --on local --transport udp --seed 5")
    );
    // Without `--transport`, the replay command uses the transport that the lab reports.
    course.replace(
        "01-counter/src/main.rs",
        r#""lab":"01-counter","world""#,
        r#""transport":"tcp","lab":"01-counter","world""#,
    );
    run(&["--on", "local"]).expect(0, &[&kept("01-counter-local-5")]);
    assert!(page("01-counter-local-5").contains("cargo course run 01 --on local --transport tcp --seed 5"));
    // The `--on` value becomes part of the trace's file name, so it is sanitized and cannot escape the output
    // directory.
    run(&["--on", "../../local"]).expect(0, &[&kept("01-counter-______local-5")]);
}

#[test]
fn run_prints_the_diagram_and_the_links_before_its_verdict() {
    let course = Fixture::new();
    course.replace(
        "01-counter/src/main.rs",
        r#""trace_hash""#,
        r#""links":[{{"from":"c","to":"d","message":"Step","count":1,"bytes":8}}],"trace_hash""#,
    );
    let run = |more: &[&str]| course.course(&[&["run", "1"], more].concat());
    let usual = run(&[]);
    assert!(!usual.expect(0, &["Step"]).stdout.contains("from  to"), "{}", usual.stdout);
    let asked = run(&["--links"]);
    asked.expect(0, &[]);
    let position =
        |text: &str| asked.stdout.find(text).unwrap_or_else(|| panic!("no {text:?} in\n{}", asked.stdout));
    assert!(position("01-counter: a run") < position("from"), "{}", asked.stdout);
    assert!(position("from") < position("seed 5: passed"), "{}", asked.stdout);
    assert!(
        position("seed 5: passed") < position("Every invariant held in this run.\n\ntrace: "),
        "{}",
        asked.stdout
    );
    assert!(asked.stdout.ends_with("try another seed: cargo course run 01 --seed 6\n"), "{}", asked.stdout);
    run(&["--links", "--no-diagram"]).expect(0, &["from", "Step"]);
}

#[test]
fn run_reports_an_invariant_that_could_not_be_verified_as_undecided() {
    let course = Fixture::new();
    course.replace(
        "01-counter/src/main.rs",
        r#""waits":["c"#,
        r#""unknown":"(1) an order (gave up)","waits":["c"#,
    );
    course
        .course(&["run", "1", "--seed", "99"])
        .expect(3, &["seed 99: undecided\n", "\ncould not be verified: (1) an order (gave up)\n"]);
}

#[test]
fn build_failure_is_reported_with_the_compiler_error() {
    let course = Fixture::new();
    course.replace("01-counter/src/counter.rs", "self.steps += 1;", "self.steps += \"1\";");
    let result = course.course(&["test", "01"]);
    result.expect(1, &["01-counter does not build, so no test ran"]);
    assert!(result.stderr.contains("error[E0277]"), "{}", result.stderr);
}

/// Simulates a tool installed with `cargo install` and run outside any checkout.
#[test]
fn installed_tool_draws_a_recorded_run_anywhere() {
    let course = Fixture::new();
    course.course(&["run", "01"]).expect(0, &["trace: target/course/runs/01-counter-sim-5.jsonl"]);
    let elsewhere = tempfile::tempdir().unwrap();
    std::fs::copy(
        course.path("target/course/runs/01-counter-sim-5.jsonl"),
        elsewhere.path().join("sent by a friend.jsonl"),
    )
    .unwrap();
    let installed = |arguments: &[&str]| {
        let mut command = fixture::command(elsewhere.path(), arguments);
        fixture::output_of(command.env_remove("COURSE_ROOT").env_remove("CARGO_MANIFEST_DIR"))
    };
    installed(&["replay", "sent by a friend.jsonl"])
        .expect(0, &["01-counter: a run", "\n1 event", "page: sent by a friend.html"]);
    installed(&["labs"]).expect_usage_error(&["is not in a checkout of the course"]);
}

#[test]
fn run_prints_a_summary_a_diagram_and_the_trace_path() {
    let course = Fixture::new();
    let result = course.course(&["run", "01-counter"]);
    result
        .expect(
            0,
            &[
                "Lab 01: A counter, world sim, seed 5: passed",
                "steps",
                "{'step':2}",
                "drop 2",
                "1.5 ms virtual, 12 µs real",
                "0x0000000000000005",
                "Step",
                "trace: target/course/runs/01-counter-sim-5.jsonl",
            ],
        )
        .expect_narrow();
    assert!(!result.stdout.contains("crash"), "a fault that never fired is not shown:\n{}", result.stdout);
    course.course(&["replay", "target/course/runs/01-counter-sim-5.jsonl"]).expect(
        0,
        &["01-counter: a run", "seed 5", "\n1 event", "page: target/course/runs/01-counter-sim-5.html"],
    );

    let result = course.course(&["run", "1", "--json", "--seed", "0xFFFFFFFFFFFFFFFF"]);
    let line = result.expect(0, &[]).stdout.lines().last().unwrap();
    assert!(
        line.starts_with("{\"lab\":\"01-counter\"") && line.contains("\"seed\":18446744073709551615"),
        "{line}"
    );
    assert!(!result.stdout.contains("page:"), "no page was requested:\n{}", result.stdout);
    // By default, the page is written next to the trace.
    course
        .course(&["run", "1", "--no-diagram", "--page"])
        .expect(0, &["\npage: target/course/runs/01-counter-sim-5.html\n"]);
    // Options may precede the lab, and `--page` must not take the lab as its file name.
    course
        .course(&["run", "--profile", "dev", "--no-diagram", "--page", "1"])
        .expect(0, &["\npage: target/course/runs/01-counter-sim-5.html\n"]);
    let result = course.course(&["run", "--page=out/here.html", "1", "--profile", "dev", "--json"]);
    assert!(result.expect(0, &[]).stdout.trim_end().ends_with('}'), "{}", result.stdout);
    assert!(result.stderr.contains("page: out/here.html"), "{}", result.stderr);
    let page = course.read("out/here.html");
    assert!(
        page.contains("cargo course run 01 --on sim --seed 5") && page.contains("No invariant was violated")
    );
    // The lab's exit status is passed through.
    course.course(&["run", "1", "--seed", "99"]).expect(
        3,
        &["seed 99: undecided\n", "\nwhat each node is waiting for\n  c waits for a step (no alarm set)\n"],
    );
    course.course(&["run", "1", "--on", "moon"]).expect_usage_error(&["this lab runs on: sim"]);
}
