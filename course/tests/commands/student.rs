//! A student's day: the ladder, a red test, its replay, the run of the program.

use crate::fixture;
use crate::fixture::{Fixture, Said, course_in};
use std::path::PathBuf;
use tempfile::TempDir;

/// A starter of the small course.
struct Starter {
    _place: TempDir,
    root: PathBuf,
}

impl Starter {
    fn new() -> Self {
        Self::of(&Fixture::new())
    }

    fn of(course: &Fixture) -> Self {
        let place = tempfile::tempdir().unwrap();
        let root = place.path().join("my-labs");
        course.course(&["starter", root.to_str().unwrap()]).expect(0, &[]);
        Starter { _place: place, root }
    }

    fn course(&self, arguments: &[&str]) -> Said {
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
fn next_says_what_to_write_and_hints_when_asked() {
    let student = Starter::new();
    let said = student.course(&["next"]);
    said.expect(
        0,
        &[
            "Lab 01: A counter\n[....................] 0/6 points   A 0/2  B 0/1\nto come: 1 lab\n",
            "read 01-counter/README.md as far as its first part, then write:\n\npart_a_counts_every_step",
            "write: count a step\n  01-counter/src/counter.rs:15, in `step`\n",
            "next: cargo course watch 01\nhint: cargo course next 01 --hint=1\n",
        ],
    )
    .expect_narrow();
    assert!(!said.stdout.contains("hint 1 of 3"), "{}", said.stdout);
    student.course(&["next", "1", "--hint=2"]).expect(
        0,
        &["hint 1 of 3\n  A step is one more.\n\nhint 2 of 3\n  The field is `steps`.\n", "--hint=3\n"],
    );

    // A red test is shown as it was last seen, until its code has changed.
    student.replace(COUNTER, COUNT, "self.steps += 2; self.steps");
    student.course(&["test", "01"]).expect(1, &["FAIL"]);
    student.course(&["next", "--hint=3"]).expect(
        0,
        &[
            "rule broken: a step counts once\n",
            "look at: count a step",
            "  a step counts twice\n",
            "  A step is added two times.\n",
        ],
    );
    student.replace(COUNTER, "self.steps += 2", "self.steps += 1");
    student.course(&["test", "01"]).expect(1, &["to do"]);
    student.course(&["next"]).expect(
        0,
        &["\nbegun: lab 01, 3 of 6 points\n\n", "part_b_undo_is_exact", "write: take a step back"],
    );
    student.replace(COUNTER, "todo!(\"Part B: take a step back\")", "self.steps -= 1");
    student.course(&["test", "01"]).expect(0, &["6/6"]);
    student.course(&["next"]).expect(0, &["every lab is done"]);
    student.course(&["next", "01"]).expect(0, &["\ndone: lab 01\n\n", "all 6 points"]);
}

#[test]
fn failing_test_points_to_its_own_task() {
    let course = Fixture::new();
    std::fs::remove_dir_all(course.path("01-counter/bugs")).unwrap();
    let proves = "proves = \"Each step counts once, whatever the seed.\"";
    let task = format!("{proves}\ntask = \"Part A: count a step\"");
    course.replace("01-counter/lab.toml", proves, &task);
    // The rule has a hint that speaks of a task which is not written yet.
    let hints = course.read("01-counter/hints.toml");
    let of_rule = "[[hint]]\nfor = [\"a step counts once\"]\ntask = \"Part B: take a step back\"\nsteps = [\"x\", \"y\", \"z\"]\n";
    course.write("01-counter/hints.toml", &format!("{hints}\n{of_rule}"));
    let student = Starter::of(&course);
    student.replace(COUNTER, COUNT, "self.steps += 2; self.steps");
    student.course(&["test", "01"]).expect(1, &["rule broken: a step counts once"]);
    let own = "look at: count a step\n  01-counter/src/counter.rs:14, in `step`\n";
    student.course(&["next", "--hint"]).expect(0, &[own, "hint 1 of 3\n  A step is one more.\n"]);
    // Without that line in the sheet it is still no unwritten task that is to blame.
    student.replace("01-counter/lab.toml", &task, proves);
    student.course(&["next", "--hint"]).expect(0, &[own, "hint 1 of 3\n  x\n"]);
}

#[test]
fn panic_in_a_students_function_points_there() {
    let student = Starter::new();
    // Another type has a function of the same name, further down.
    let other = "}\n\n/// Steps twice.\npub struct Twice;\n\nimpl Twice {\n    /// Is right.\n    pub fn step(&self) {}\n}\n";
    let text = std::fs::read_to_string(student.root.join(COUNTER)).unwrap();
    let (above, _) = text.rsplit_once('}').unwrap();
    std::fs::write(student.root.join(COUNTER), format!("{above}{other}")).unwrap();
    student.replace(COUNTER, COUNT, "let steps: Vec<u64> = Vec::new(); steps[self.steps as usize]");
    let said = "panicked at 01-counter/src/counter.rs:15\n";
    student.course(&["test", "01"]).expect(1, &[said]);
    student.course(&["next"]).expect(
        0,
        &[
            said,
            "index out of bounds: the len is 0 but the index is 0\n",
            "look at: count a step\n  01-counter/src/counter.rs:14, in `step`\n  Counts a step and gives the sum.\n",
        ],
    );
}

#[test]
fn proptest_is_told_to_keep_no_failing_cases() {
    let course = Fixture::new();
    let asks = "assert!(std::env::var_os(\"PROPTEST_DISABLE_FAILURE_PERSISTENCE\").is_some());\n    let got";
    course.replace("01-counter/tests/part_b_undo.rs", "let got", asks);
    course.course(&["test", "01", "--part", "b"]).expect(0, &["3/3"]);
}

#[test]
fn ladder_goes_on_with_the_part_under_way() {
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
        .expect(0, &["Part A is written; whether it is right, its tests say\nnext: cargo course watch 01\n"]);
    student.course(&["test", "01", "--part", "a"]).expect(0, &["3/3"]);
    for command in ["labs", "progress"] {
        let said = student.course(&[command]);
        said.expect(0, &["next: go on with lab 01, Part B (Undoing): cargo course next 01\n"])
            .expect_narrow();
    }
}

#[test]
fn endless_loop_ends_with_the_time_that_tests_have() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "loop { std::thread::park() }");
    let said = student.course(&["test", "01", "--part", "a", "--limit", "1"]);
    assert!(said.stderr.contains("Testing part_a_counting, for "), "{}", said.stderr);
    said
        .expect(
            1,
            &[
                "FAIL part_a_counts_every_step",
                "  it had not ended when its time was up, so it was stopped\n  Does a loop in your code never end?",
                "1/3",
            ],
        )
        .expect_narrow();
}

#[test]
fn tests_after_an_endless_loop_are_not_run_and_not_red() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "loop { std::thread::park() }");
    let said = student.course(&["test", "01", "--limit", "1"]);
    said.expect(1, &["0/3  not run", "1 test was not run: that follows once the test above ends\n", "1/6"]);
    assert_eq!(said.stdout.matches("FAIL part_").count(), 1, "{}", said.stdout);
}

/// Without the limit, the system promises that much to a program that does not use it.
#[cfg(target_os = "linux")]
#[test]
fn test_that_collects_for_ever_ends_before_the_memory_does() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "std::hint::black_box(Vec::<u64>::with_capacity(1 << 30)).len() as u64");
    student.course(&["test", "01", "--part", "a"]).expect(
        1,
        &[
            "FAIL part_a_counts_every_step",
            "more memory than it may have: does a loop collect for ever?",
            "1/3",
        ],
    );
}

#[test]
fn crash_in_one_test_leaves_the_others_their_points() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "std::process::abort()");
    student.course(&["test", "01", "--part", "a"]).expect(
        1,
        &["FAIL part_a_counts_every_step", "the test program ended (", ") before this test did", "1/3"],
    );
}

#[test]
fn part_that_is_not_begun_is_to_do_and_not_wrong() {
    let student = Starter::new();
    student.replace(COUNTER, COUNT, "self.steps += 1; self.steps");
    // The test of Part B fails before it comes to a `todo!`.
    let breaks = "assert!(counter.steps() == 9, \"rule broken: nine steps\");\n    let got";
    student.replace("01-counter/tests/part_b_undo.rs", "let got", breaks);
    let said = student.course(&["test", "01"]);
    said.expect(1, &["part_b_undo_is_exact", "0/3  to do"]);
    assert!(!said.stdout.contains("FAIL"), "{}", said.stdout);
    student.course(&["next"]).expect(0, &["rule broken: nine steps\n", "write: take a step back\n"]);
    // Once it is begun, the same failure is one.
    student.replace(COUNTER, "todo!(\"Part B: take a step back\")", "self.steps -= 1");
    student.course(&["test", "01"]).expect(1, &["0/3  FAIL", "FAIL part_b_undo_is_exact"]);
}

#[test]
fn tests_give_points_and_the_ladder_shows_them() {
    let course = Fixture::new();
    course
        .course(&["labs"])
        .expect(0, &["01-counter", "A counter", "1.5", "not begun", "next: read 01-counter/README.md"]);
    course
        .course(&["test", "1", "--part", "A"])
        .expect(
            0,
            &[
                "part_a_counts_every_step",
                "2/2",
                "3/3",
                "next: Part B (Undoing), open 01-counter/src/counter.rs",
            ],
        )
        .expect_narrow();
    course.course(&["labs"]).expect(0, &["3 of 6"]);
    course
        .course(&["test", "counter", "--seeds", "3"])
        .expect(0, &["6/6", "all 6 points; next: cargo course run 01"]);
    course.course(&["labs"]).expect(0, &["all"]).expect_narrow();
    // Results of earlier code prove nothing about this one.
    course.replace("01-counter/src/counter.rs", "self.steps += 1;", "self.steps += 1; // one");
    course.course(&["test", "01", "--part", "a"]).expect(
        0,
        &["next: all tests again, since some of them ran with earlier code: cargo course test 01"],
    );
}

#[test]
fn a_failure_names_the_rule_first_and_replays() {
    let course = Fixture::new();
    course.replace("01-counter/src/counter.rs", "self.steps += 1;", "self.steps += 2;");
    let said = course.course(&["test", "01-counter"]);
    said.expect(
        1,
        &[
            "FAIL part_a_counts_every_step (01-counter/tests/part_a_counting.rs)\n  A pass proves: Each step counts once, \
             whatever the seed.\n  rule broken: a step counts once\n    expected: 1\n    got: 2\n    seed: 1 (tried 2 of 20)\n",
            "1/6",
            "next: Part A (Counting)",
        ],
    );
    assert!(!said.stdout.contains("RUST_BACKTRACE"), "{}", said.stdout);
    course.course(&["replay", "01", "--test", "part_a_counts_every_step", "--seed", "0x2"]).expect(
        1,
        &[
            "with seed 2: the rule is still broken",
            "got: 4",
            "tried 1 of 1",
            "01-counter: a test",
            "1 node, 1 event\ntrace: ",
            "01-counter-part_a_counts_every_step-2.jsonl\npage: ",
            "01-counter-part_a_counts_every_step-2.html\n",
        ],
    );
    course
        .course(&["replay", "01", "--test", "part_a_counts_every_step", "--seed", "0"])
        .expect(0, &["with seed 0: ok, no rule is broken"]);
}

#[test]
fn the_first_failure_with_a_picture_is_shown_whole() {
    let course = Fixture::new();
    let long = |rule: &str, page: &str, lines: u32, of: &str| {
        let picture: String = (1..=lines).map(|line| format!("{of} {line}\\n")).collect();
        format!("panic!(\"rule broken: {rule}\\n  expected: e\\n  got: g\\n    more\\n{page}\\n{picture}\");")
    };
    // The first has much to say, and no picture; the last two have one.
    course.replace(
        "01-counter/tests/part_a_counting.rs",
        "assert_eq!(Counter::default().steps(), 0);",
        &long("wordy", "", 30, "word"),
    );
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
    let said = course.course(&["test", "01"]);
    said.expect(
        1,
        &[
            "rule broken: wordy",
            "  word 3\n  … and 27 more lines",
            "  first picture 60\n",
            "  second picture 1\n",
        ],
    );
    assert!(!said.stdout.contains("second picture 9"), "{}", said.stdout);
}

#[test]
fn a_program_that_is_built_already_is_not_built_again() {
    let course = Fixture::new();
    let run = |program: &str| course.course_with_program(program, &["run", "1"]);
    run("no/such/program")
        .expect_wrong_use(&["COURSE_PROGRAM names no/such/program, expected a program that is built"]);
    run("/bin/true").expect_wrong_use(&["printed nothing, expected a JSON object on its last line"]);
}

#[test]
fn a_run_knows_the_commit_it_is_of() {
    let course = Fixture::new();
    course.replace(
        "01-counter/src/main.rs",
        "println!(\"some talk before\");",
        "eprintln!(\"commit {:?}\", std::env::var(\"COURSE_COMMIT\"));",
    );
    // The temporary folder lies in no repository.
    let said = course.course(&["run", "1"]);
    assert!(said.expect(0, &[]).stderr.contains("commit Err(NotPresent)"), "{}", said.stderr);
    course.commit();
    let commit = |said: &fixture::Said| {
        let (_, after) = said.stderr.split_once("commit Ok(\"").unwrap_or_else(|| panic!("{}", said.stderr));
        after.split('"').next().unwrap().to_owned()
    };
    let clean = commit(&course.course(&["run", "1"]));
    assert!(clean.len() == 12 && clean.bytes().all(|byte| byte.is_ascii_hexdigit()), "{clean}");
    course.replace("01-counter/README.md", "# A counter", "# The counter");
    assert_eq!(commit(&course.course(&["run", "1"])), format!("{clean}-dirty"));
}

#[test]
fn runs_of_two_worlds_and_transports_are_kept_and_repeated_apart() {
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
    // The transport that nobody asked for is in what the lab reports.
    course.replace(
        "01-counter/src/main.rs",
        r#""lab":"01-counter","world""#,
        r#""transport":"tcp","lab":"01-counter","world""#,
    );
    run(&["--on", "local"]).expect(0, &[&kept("01-counter-local-5")]);
    assert!(page("01-counter-local-5").contains("cargo course run 01 --on local --transport tcp --seed 5"));
    // A world is a word; what is none leaves no file elsewhere.
    run(&["--on", "../../local"]).expect(0, &[&kept("01-counter-______local-5")]);
}

#[test]
fn who_sent_how_much_to_whom_is_printed_when_asked_for_and_after_the_picture() {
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
    let place =
        |text: &str| asked.stdout.find(text).unwrap_or_else(|| panic!("no {text:?} in\n{}", asked.stdout));
    assert!(place("trace hash") < place("01-counter: a run"), "{}", asked.stdout);
    assert!(place("01-counter: a run") < place("from"), "{}", asked.stdout);
    assert!(place("from") < place("\ntrace: "), "{}", asked.stdout);
    run(&["--links", "--no-diagram"]).expect(0, &["from", "Step"]);
}

#[test]
fn what_is_unknown_is_said_so() {
    let course = Fixture::new();
    course.replace(
        "01-counter/src/main.rs",
        r#""waits":["c"#,
        r#""unknown":"(1) an order (gave up)","waits":["c"#,
    );
    course.course(&["run", "1", "--seed", "99"]).expect(
        3,
        &["undecided within its bound", "\nunknown, neither held nor broken: (1) an order (gave up)\n"],
    );
}

#[test]
fn what_does_not_build_is_said_so() {
    let course = Fixture::new();
    course.replace("01-counter/src/counter.rs", "self.steps += 1;", "self.steps += \"1\";");
    let said = course.course(&["test", "01"]);
    said.expect(1, &["01-counter does not build, so no test ran"]);
    assert!(said.stderr.contains("error[E0277]"), "{}", said.stderr);
}

/// As after `cargo install`, in a folder without the course.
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
        fixture::said_by(command.env_remove("COURSE_ROOT").env_remove("CARGO_MANIFEST_DIR"))
    };
    installed(&["replay", "sent by a friend.jsonl"])
        .expect(0, &["01-counter: a run", "1 node, 1 event", "page: sent by a friend.html"]);
    installed(&["labs"]).expect_wrong_use(&["is not in a checkout of the course"]);
}

#[test]
fn a_run_prints_a_table_a_picture_and_the_trace() {
    let course = Fixture::new();
    let said = course.course(&["run", "01-counter"]);
    said.expect(
        0,
        &[
            "Lab 01: A counter, world sim, seed 5: held",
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
    assert!(!said.stdout.contains("crash"), "a fault that never fired is not shown:\n{}", said.stdout);
    course.course(&["replay", "target/course/runs/01-counter-sim-5.jsonl"]).expect(
        0,
        &["01-counter: a run", "seed 5", "1 node, 1 event", "page: target/course/runs/01-counter-sim-5.html"],
    );

    let said = course.course(&["run", "1", "--json", "--seed", "0xFFFFFFFFFFFFFFFF"]);
    let line = said.expect(0, &[]).stdout.lines().last().unwrap();
    assert!(
        line.starts_with("{\"lab\":\"01-counter\"") && line.contains("\"seed\":18446744073709551615"),
        "{line}"
    );
    assert!(!said.stdout.contains("page:"), "nobody asked for one:\n{}", said.stdout);
    // A page beside the trace, or where it is asked for, beside the JSON line too.
    course
        .course(&["run", "1", "--no-diagram", "--page"])
        .expect(0, &["\npage: target/course/runs/01-counter-sim-5.html\n"]);
    // Options may stand before the lab, and the page's name is never taken from it.
    course
        .course(&["run", "--profile", "dev", "--no-diagram", "--page", "1"])
        .expect(0, &["\npage: target/course/runs/01-counter-sim-5.html\n"]);
    let said = course.course(&["run", "--page=out/here.html", "1", "--profile", "dev", "--json"]);
    assert!(said.expect(0, &[]).stdout.trim_end().ends_with('}'), "{}", said.stdout);
    assert!(said.stderr.contains("page: out/here.html"), "{}", said.stderr);
    let page = course.read("out/here.html");
    assert!(page.contains("cargo course run 01 --on sim --seed 5") && page.contains("No rule was broken"));
    // The lab's own status comes through.
    course.course(&["run", "1", "--seed", "99"]).expect(
        3,
        &["undecided within its bound", "\nwho waits for what\n  c waits for a step (no alarm set)\n"],
    );
    course.course(&["run", "1", "--on", "moon"]).expect_wrong_use(&["this lab runs on: sim"]);
}
