//! Tests of `flatbuf run` in Docker and on Mininet, and of its measures. A busy machine only raises latencies, so the tests check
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

/// The program's own code for an experiment, so that a test can give it known timestamps.
#[path = "../src/commands/experiment.rs"]
mod experiment;

/// These replace the modules that `experiment` needs only to run a node.
mod latencies {
    pub const MAX_LATENCIES: usize = 0;
}
mod terminal {
    pub fn now() -> u64 {
        unreachable!("no node runs in this process")
    }
}

#[test]
fn known_timestamps_give_the_percentiles_of_all_subscribers_together() {
    use serde_json::json;
    use simnet::lab::programs::{Client, Programs};

    // The first subscriber has the latencies from 1 to 50 µs, and the second those from 51 to 100 µs.
    let client = |name, first_us: i64| {
        let timings: Vec<Value> =
            (first_us..first_us + 50).map(|us| json!({"sent_ns": 7, "latency_ns": us * 1_000})).collect();
        let observed =
            json!({"received": 50, "missed": 0, "sample_bytes": 50 * 76, "end_bytes": 9, "timings": timings});
        Client::new(name, None, serde_json::from_value(observed).unwrap())
    };
    let roles: experiment::Roles = serde_json::from_value(json!({"samples": 50})).unwrap();
    let summary = roles.summarize(&[client("s1", 1), client("s2", 51)]);

    let expected = json!({
        "samples": 50, "received": 100, "missed": 0, "sample_bytes": 76,
        "latency_p50_us": 50, "latency_p90_us": 90, "latency_p99_us": 99, "latency_max_us": 100,
    });
    assert_eq!(Value::Object(summary.outcome), expected);
    assert_eq!((summary.arrivals[50].client, summary.arrivals[50].latency_ns), (1, 51_000));
}

#[test]
fn missed_samples_are_failed_rows_between_their_neighbors() {
    use serde_json::json;
    use simnet::lab::programs::{Client, operations_csv};

    // Sample n of 4 is sent at n ms. Only 1 and 3 arrive, after 100 µs.
    let timings = [(1, 0), (3, 1)]
        .map(|(n, missed)| json!({"sent_ns": n * 1_000_000, "latency_ns": 100_000, "missed": missed}));
    let observed =
        json!({"received": 2, "missed": 2, "sample_bytes": 2 * 76, "end_bytes": 9, "timings": timings});
    let client = Client::new("s1", None, serde_json::from_value(observed).unwrap());
    let roles: experiment::Roles = serde_json::from_value(json!({"samples": 4, "subscribers": 1})).unwrap();

    let csv = operations_csv(&roles, &[client]);
    let rows: Vec<&str> =
        csv.lines().filter_map(|row| row.strip_prefix("Received latency,publisher,s1,")).collect();
    assert_eq!(rows, ["1000,1100,100,ok", "2000,3100,,failed", "3000,3100,100,ok", "4000,5100,,failed"]);
}
