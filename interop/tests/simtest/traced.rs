//! Runs a node in each language's runtime under the tracer.
//!
//! Every node in `runtimes/` waits 50 ms before it replies, and builds its ids from clocks and random numbers.

use crate::{executable, report};
use std::path::PathBuf;
use std::process::Command;

/// Asserts that the program's timers run in virtual time, and that a seed reproduces its ids.
#[track_caller]
fn assert_deterministic(program: &str) {
    let flags =
        format!("-w unique-ids --mode traced --node-count 2 --time-limit 1 --rate 20 --bin {program}");
    let [first, second] = [(); 2].map(|()| report(0, &flags));
    assert_eq!(first["trace_hash"], second["trace_hash"], "two runs of one seed differ");
    let latency = first["outcome"]["latency_us"]["median"].as_u64().expect("the report has latencies");
    assert!((49_000..53_000).contains(&latency), "expected a latency of 50 ms, got {latency} µs");
}

/// Runs a compiler in `runtimes/`, with `flag` followed by the output path, which it returns.
fn compile(compiler: &[&str], flag: &str, source: &str) -> String {
    let output = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(format!("simtest-{}", compiler[0]));
    let mut command = Command::new(compiler[0]);
    command.args(&compiler[1..]).arg(flag).arg(&output).arg(source);
    let status = command.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/simtest/runtimes")).status();
    assert!(status.expect("the compiler is installed").success(), "{command:?} failed");
    output.display().to_string()
}

#[test]
#[ignore = "needs python3"]
fn python_threads() {
    assert_deterministic("python3 ../runtimes/threads.py");
}

#[test]
#[ignore = "needs python3"]
fn python_asyncio() {
    assert_deterministic("python3 ../runtimes/event_loop.py");
}

#[test]
#[ignore = "needs python3"]
fn python_polling_loop() {
    assert_deterministic("python3 ../runtimes/polling.py");
}

#[test]
#[ignore = "needs node"]
fn node_js() {
    assert_deterministic("node ../runtimes/node.js");
}

#[test]
#[ignore = "needs ruby"]
fn ruby() {
    assert_deterministic("ruby ../runtimes/node.rb");
}

#[test]
#[ignore = "needs a JDK"]
fn java() {
    assert_deterministic(&format!("java -- -cp {} Node", compile(&["javac"], "-d", "Node.java")));
}

#[test]
#[ignore = "builds simtest's example"]
fn tokio() {
    assert_deterministic(&executable(&["--example", "tokio_node"]).display().to_string());
}

#[test]
#[ignore = "needs go"]
fn deep_go() {
    assert_deterministic(&compile(&["go", "build"], "-o", "node.go"));
}
