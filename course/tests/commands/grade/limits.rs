//! Tests the limits on a submission's time, memory and threads.
//!
//! Each submission can reach only one limit, because limits would race otherwise. In a virtual machine, for example,
//! the page faults for 500 MB can take more than a second of CPU time.

use super::{Class, FILE, require_sandbox};

/// Asserts that the results of `student` contain `expected`.
#[track_caller]
fn expect_in_marks(class: &Class, student: &str, expected: &str) {
    let marks = class.result(&format!("students/{student}/marks.json"));
    assert!(marks.contains(expected), "the results lack {expected:?}:\n{marks}");
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn time_limits_are_enforced() {
    require_sandbox();
    let class = Class::new();
    for (name, statements) in [
        ("loops", "loop { std::hint::black_box(0); }"),
        ("prints", r#"let line = "x".repeat(40_000); loop { println!("{line}"); }"#),
        ("calls-itself", "if self.steps < u64::MAX { self.step() + 1 } else { 0 }"),
        ("sleeps", "std::thread::sleep(std::time::Duration::from_secs(60)); std::process::exit(0)"),
    ] {
        class.submit(&format!("{name}/{FILE}"), &class.solution_with_body(statements));
    }

    class.grade(&["--lab", "1", "--limit", "1"]).expect(0, &["4 submissions"]);
    class.expect_one_point_each();
    expect_in_marks(&class, "loops", "used more than 1 s of CPU time");
    expect_in_marks(&class, "prints", " MB, which takes time");
    expect_in_marks(&class, "sleeps", "timed out after 4 s");
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn memory_is_limited_and_long_output_gets_a_remark() {
    require_sandbox();
    let class = Class::new();
    // This takes only 300 MB, so that a broken limit cannot take down the test machine. It keeps them, so that it
    // does not matter when the grader measures.
    let takes_memory =
        "let _kept = std::hint::black_box(vec![1_u8; 300 << 20]); loop { std::thread::park() }";
    class.submit(&format!("takes-memory/{FILE}"), &class.solution_with_body(takes_memory));
    let talks = "for _ in 0..15_000 { println!(\"{}\", \"talk \".repeat(200)); } 0";
    class.submit(&format!("talks/{FILE}"), &class.solution_with_body(talks));

    class.grade(&["--lab", "1", "--limit", "60", "--memory", "200"]).expect(0, &["2 submissions"]);
    class.expect_one_point_each();
    expect_in_marks(&class, "takes-memory", "used more than 200 MB of memory");
    assert!(class.result("table.txt").contains("MB of debug output"), "{}", class.result("table.txt"));
}

#[test]
#[ignore = "needs Linux namespaces; `.ci/run tool` runs it"]
fn threads_are_limited() {
    require_sandbox();
    let class = Class::new();
    // This stops at 2,000 threads, so that a broken limit cannot take down the test machine.
    let statements = "let mut started = 0; \
         for _ in 0..2_000 { \
             let spawned = std::thread::Builder::new().spawn(|| loop { std::thread::park() }); \
             if spawned.is_ok() { started += 1; } \
         } \
         panic!(\"{started} threads, limited: {}\", (400..600).contains(&started))";
    class.submit(&format!("starts-threads/{FILE}"), &class.solution_with_body(statements));

    // The allocator can reserve 64 MB for each thread, which must not use up the address space first.
    class.grade(&["--lab", "1", "--limit", "60", "--memory", "200000"]).expect(0, &["1 submission"]);
    class.expect_one_point_each();
    expect_in_marks(&class, "starts-threads", "threads, limited: true");
}
