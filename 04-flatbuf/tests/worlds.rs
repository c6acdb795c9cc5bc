//! Tests of `flatbuf run` in Docker and on Mininet. A busy machine only raises latencies, so the tests check
//! counts and lower bounds.

use serde_json::Value;
use simnet::test_kit::TIMEOUT;
use std::process::Command;

/// Returns the report of a successful run.
fn run(world: &str, experiment: &str) -> Value {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("limit = \"{}s\"\n{experiment}", TIMEOUT.as_secs())).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_flatbuf"));
    let output = command.args(["run", "--on", world, "--experiment"]).arg(file.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    serde_json::from_slice(&output.stdout).expect("the report should be JSON")
}

#[test]
#[ignore = "needs Docker; run: cargo test -p lab-flatbuf --test worlds docker -- --ignored"]
fn docker_subscribers_receive_every_sample() {
    let report = run("docker", "");
    assert_eq!(report["world"], "docker");
    assert_eq!(report["outcome"]["received"], 400, "{report}");
}

#[test]
#[ignore = "needs Mininet; run: cargo test -p lab-flatbuf --test worlds mininet -- --ignored"]
fn mininet_latency_includes_the_transmission_delay() {
    let experiment = r#"
        roles = { subscribers = 1, samples = 3, length = 10000 }
        topology.links = [{ link = "h2-s1", rate = "2mbit" }]
    "#;
    let outcome = &run("mininet", experiment)["outcome"];
    assert_eq!(outcome["received"], 3, "{outcome}");

    // A byte takes 4 µs. An idle link may send its first 1,600 bytes without delay.
    let bytes = outcome["sample_bytes"].as_u64().unwrap();
    assert!(bytes > 40_000, "{outcome}");
    assert!(outcome["latency_p50_us"].as_u64().unwrap() >= (bytes - 1600) * 4, "{outcome}");
}
