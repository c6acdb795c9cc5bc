//! Tests `cargo course bugs`, which reports the tests that catch each wrong solution and verifies the patch
//! headers.

use crate::fixture::{Fixture, patch};

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn a_bug_is_caught_by_the_tests_that_its_header_names() {
    let course = Fixture::new();
    let result = course.course(&["bugs", "01"]);
    result.expect(
        0,
        &[
            "C1   a step counts twice",
            "     a step counts once\n     * part_a_counts_every_step ",
            "    2\n     an undone step leaves no trace\n     * part_b_undo_is_exact ",
            "tests of provided code, which pass in the starter and need no wrong solution:\n  part_a_begins_at_zero",
            "1 of 1 wrong solution caught",
        ],
    )
    .expect_narrow();
    assert!(!result.stdout.contains("caught no wrong solution"), "{}", result.stdout);
    assert!(
        course.read("01-counter/src/counter.rs").contains("self.steps += 1;"),
        "the original sources must not be modified"
    );

    let result = course.course(&["bugs", "01", "--only", "c1", "--json"]);
    let matrix = &result.expect(0, &[]).stdout;
    assert!(
        matrix.contains(r#""bug":"C1","title":"a step counts twice","ok":true,"problem":null,"seeds":2"#),
        "{matrix}"
    );
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn named_flag_runs_only_the_tests_in_the_patch_header() {
    let course = Fixture::new();
    course.write("01-counter/bugs/c1.patch", &patch("C1", "part_a_counts_every_step"));
    let result = course.course(&["bugs", "01", "--named"]);
    result.expect(0, &["     * part_a_counts_every_step ", "1 of 1 wrong solution caught"]);
    for not_asked in ["part_b_undo_is_exact", "tests of provided code"] {
        assert!(!result.stdout.contains(not_asked), "{}", result.stdout);
    }

    // The next test of the same file would catch the bug.
    course.write("01-counter/bugs/c1.patch", &patch("C1", "part_a_begins_at_zero"));
    course.course(&["bugs", "01", "--named"]).expect(1, &["UNEXPECTED: survived: no test failed"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn tests_can_run_the_lab_binary() {
    let course = Fixture::new();
    let path = "01-counter/tests/part_a_counting.rs";
    let text = course.read(path);
    let starting = "\n#[test]\nfn the_program_is_there() {\n    assert!(std::path::Path::new(env!(\"CARGO_BIN_EXE_counter\")).exists());\n}\n";
    course.write(path, &format!("{text}{starting}"));
    course.course(&["bugs", "01", "--named"]).expect(0, &["1 of 1 wrong solution caught"]);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn test_that_catches_nothing_is_listed() {
    let course = Fixture::new();
    let spared = patch("C1", "part_a_counts_every_step")
        .replace("+        self.steps += 2;", "+        self.steps += if self.steps == 0 { 1 } else { 2 };");
    course.write("01-counter/bugs/c1.patch", &spared);
    course.course(&["bugs", "01"]).expect(
        0,
        &["\ntests that caught no wrong solution:\n  part_b_undo_is_exact\n\ntests of provided code"],
    );
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn surviving_or_invalid_wrong_solutions_are_errors() {
    let course = Fixture::new();
    let good = patch("C1", "part_a_counts_every_step");
    for (name, text) in [
        ("c2", good.replace("C1", "C2").replace("Caught-by: ", "Caught-by: part_a_begins_at_zero, ")),
        (
            "c3",
            good.replace("C1", "C3").replace("+        self.steps += 2;", "+        self.steps += 1; // no"),
        ),
        ("c4", good.replace("C1", "C4").replace("-        self.steps += 1;", "-        self.steps += 7;")),
        ("c5", good.replace("C1", "C5").replace("+= 2;", "+= two;")),
        ("c6", good.replace("C1", "C6").replace("Rule: a step counts once", "Rule: an unknown invariant")),
        ("c10", good.replace("C1", "C10").replace("+        self.steps += 2;", "+        self.steps += 3;")),
    ] {
        course.write(&format!("01-counter/bugs/{name}.patch"), &text);
    }
    let result = course.course(&["bugs", "01", "--jobs", "2"]);
    result.expect(
        1,
        &[
            "UNEXPECTED: tests in `Caught-by` passed: part_a_begins_at_zero",
            "UNEXPECTED: survived: no test failed",
            "UNEXPECTED: the patch does not apply",
            "UNEXPECTED: does not compile",
            "UNEXPECTED: no test in `Caught-by` failed with \"an unknown invariant\"",
            "2 of 7 wrong solutions caught",
        ],
    );
    let position =
        |bug: &str| result.stdout.find(&format!("\n{bug:<4} ")).unwrap_or_else(|| panic!("no {bug}"));
    assert!(position("C1") < position("C2") && position("C6") < position("C10"), "{}", result.stdout);
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn only_patches_of_bodies_that_compile_share_a_build() {
    let course = Fixture::new();
    let with_step = |id: &str, code: &str| {
        let text = patch(id, "part_a_counts_every_step").replace("self.steps += 2;", code);
        course.write(&format!("01-counter/bugs/{}.patch", id.to_lowercase()), &text);
    };
    with_step("C2", "self.add_two() } fn add_two(&mut self) -> u64 { self.steps += 2;");
    with_step("C3", "self.steps += two;");
    with_step("C4", "self.steps += 3;");

    let result = course.course(&["bugs", "01", "--named"]);

    result.expect(1, &["3 of 4 wrong solutions caught"]);
    for progress in ["with 2 wrong solutions in one build", "C3 UNEXPECTED: does not compile"] {
        assert!(result.stderr.contains(progress), "{}", result.stderr);
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn wrong_solution_that_hangs_is_an_error() {
    let course = Fixture::new();
    let hangs =
        patch("C1", "part_a_counts_every_step").replace("self.steps += 2;", "loop { std::thread::park() }");
    course.write("01-counter/bugs/c1.patch", &hangs);
    course.course(&["bugs", "01", "--limit", "1"]).expect(1, &["UNEXPECTED: timed out after 1.0 s: part_a_"]);
}

/// Returns a variant in which a step runs `code`.
fn variant(id: &str, code: &str) -> String {
    let diff = patch("", "").split_once("\n\n").unwrap().1.replace("self.steps += 2;", code);
    format!("Variant: {id}\nTitle: another way to count\nRight: It adds 1.\n\n{diff}")
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn correct_variants_must_pass_every_test() {
    let course = Fixture::new();
    course.write("01-counter/variants/a1.patch", &variant("A1", "self.steps = 1 + self.steps;"));
    course.write("01-counter/variants/a2.patch", &variant("A2", "self.steps += 2;"));
    course.course(&["bugs", "01", "--named"]).expect(
        1,
        &[
            "A1   another way to count\n     a correct variant, which passed every test\n",
            "UNEXPECTED: a correct variant loses points:\n       part_a_counts_every_step: a step counts once\n",
            "1 of 1 wrong solution caught as expected, 1 of 2 correct variants accepted, in ",
        ],
    );
    course
        .course(&["bugs", "01", "--only", "a1", "--json"])
        .expect(0, &[r#"[{"bug":"A1","#, r#""variant":true}]"#]);
}

#[test]
fn invalid_variants_are_reported_by_check() {
    let course = Fixture::new();
    let valid = variant("A1", "self.steps = 1 + self.steps;");
    for (text, status, finding) in [
        (valid.clone(), 0, "no problems found"),
        (valid.replace("Right: It adds 1.\n", ""), 1, "a header without `Right: …`"),
        (valid.replace("A1", "C1"), 1, "`Variant: C1`, which 01-counter/bugs/c1.patch also uses"),
        (valid.replace("src/counter.rs", "src/lib.rs"), 1, "a change to 01-counter/src/lib.rs"),
        (valid.replace("+= 1;", "+= 7;"), 1, "a diff that applies to the current reference solution"),
    ] {
        course.write("01-counter/variants/a1.patch", &text);
        course.course(&["check"]).expect(status, &[finding]);
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn failing_reference_solution_aborts_the_run() {
    let course = Fixture::new();
    course.replace("01-counter/src/counter.rs", "saturating_sub(1)", "saturating_sub(2) + 1");
    course.course(&["bugs", "01"]).expect_usage_error(&[
        "the reference solution fails its tests",
        "part_b_undo_is_exact: an undone step leaves no trace",
    ]);
}

#[cfg(unix)]
#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn crashing_test_is_reported_as_crashed() {
    let course = Fixture::new();
    assert!(!course.course(&["bugs", "01"]).expect(0, &[]).stdout.contains("CRASHED"));
    let aborts = patch("C1", "part_a_counts_every_step")
        .replace("Rule: a step counts once\n", "")
        .replace("self.steps += 2;", "std::process::abort();");
    course.write("01-counter/bugs/c1.patch", &aborts);
    let remark = "\n   CRASHED, killed by a signal: part_a_counts_every_step, part_b_undo_is_exact\n";
    let result = course.course(&["bugs", "01"]);
    result.expect(0, &[remark, "1 of 1 wrong solution caught"]);
    assert!(result.stderr.contains(remark), "{}", result.stderr);
    course.course(&["bugs", "01", "--json"]).expect(0, &[r#""crashed":true"#]);
}

#[cfg(unix)]
#[test]
fn sigterm_also_stops_the_build() {
    use crate::watch::{HANGS, assert_gone, connected};
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    let course = Fixture::new();
    course.write("01-counter/build.rs", &format!("fn main() {HANGS}"));
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mut bugs = crate::fixture::command(course.root(), &["bugs", "01"]);
    bugs.env("TEST_PORT", listener.local_addr().unwrap().port().to_string());
    let mut bugs = bugs.process_group(0).stderr(Stdio::null()).spawn().unwrap();
    let building = connected(&listener);
    // Signal the whole process group repeatedly, because `timeout` also sends the signal more than once.
    let signals = format!("for _ in $(seq 20000); do kill -TERM -{} || break; done", bugs.id());
    Command::new("sh").args(["-c", &signals]).status().unwrap();
    assert_eq!(bugs.wait().unwrap().code(), Some(130));
    assert_gone(building);
}

#[test]
fn check_flag_refuses_a_selection_of_only_variants() {
    let course = Fixture::new();
    course.write("01-counter/variants/a1.patch", &variant("A1", "self.steps = 1 + self.steps;"));
    let result = course.course(&["bugs", "01", "--check", "--only", "A1"]);
    result.expect_usage_error(&["--check applies only to wrong solutions"]);
}

/// Adds a fake `check` subcommand to the lab's binary. It finds a miscounted step only if `--steps` is at
/// least 2.
const CHECKS: &str = r#"    if arguments[0] == "check" {
        let steps: usize = after("--steps").unwrap().parse().unwrap();
        let mut counter = Counter::default();
        let sum = (0..steps).map(|_| counter.step()).last();
        println!("asked about {steps} steps");
        std::process::exit(if steps >= 2 && sum != Some(steps as u64) { 1 } else { 0 });
    }
    if after("--on")"#;

fn with_check(bounds: &str) -> Fixture {
    let course = Fixture::new();
    course.replace("01-counter/src/main.rs", r#"    if after("--on")"#, CHECKS);
    let checked = |id: &str, check: &str| {
        patch(id, "part_a_counts_every_step").replace("Rule:", &format!("Check: {check}\nRule:"))
    };
    course.write("01-counter/bugs/c1.patch", &checked("C1", bounds));
    course.write("01-counter/bugs/c2.patch", &checked("C2", "--steps 3"));
    course.write("01-counter/bugs/c3.patch", &checked("C3", "no, it needs a clock"));
    course
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn check_flag_model_checks_every_wrong_solution_and_the_reference() {
    let course = with_check("--steps 2");
    let check = |more: &[&str]| course.course(&[&["bugs", "01", "--check"], more].concat());
    let result = check(&["--jobs", "2"]);
    result.expect(
        0,
        &[
            "-    the solution\n     no schedule violates an invariant (",
            "C1   a step counts twice\n     found (",
            "       --steps 3\n",
            "C3   a step counts twice\n     not found: it needs a clock\n",
            "5 of 5 results as expected, in ",
        ],
    );
    assert!(course.path("target/bugs/ws-1").is_dir(), "the second job has its own copy of the workspace");
    let result = check(&["--only", "c1,c3", "--json"]);
    let answers = result.expect(0, &[]).stdout.lines().last().unwrap();
    for part in [
        r#"[{"bug":null,"title":"the solution","ok":true,"problem":null,"arguments":["--steps","2"],"not_found":null,"#,
        r#"{"bug":"C1","title":"a step counts twice","ok":true,"problem":null,"arguments":["--steps","2"],"#,
        r#"{"bug":"C3","title":"a step counts twice","ok":true,"problem":null,"arguments":[],"not_found":"it needs a clock","#,
    ] {
        assert!(answers.contains(part), "expected {part} in {answers}");
    }
}

#[test]
#[ignore = "slow; `.ci/run tool` runs it"]
fn bounds_too_small_to_find_the_bug_are_an_error() {
    let course = with_check("--steps 1");
    course.course(&["bugs", "01", "--check", "--only", "c1"]).expect(
        1,
        &[
            "C1   a step counts twice\n     UNEXPECTED: exit status 0, expected 1; last line of output: asked about 1 steps",
            "1 of 2 results",
        ],
    );
    course.write("01-counter/bugs/c4.patch", &patch("C4", "part_a_counts_every_step"));
    course.course(&["bugs", "01", "--check"]).expect_usage_error(&["c4.patch has no `Check:`"]);
}
