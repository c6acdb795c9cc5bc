//! Tests of `metrics run` and `metrics node` in each world. A busy machine only raises latencies, so the tests
//! check counts and lower bounds.

use metrics::line::Precision;
use metrics::{Point, Value, reader};
use serde_json::{Value as Json, json};
use simnet::test_kit::{Program, TIMEOUT, reserve_ports};
use std::fs;
use std::process::{Command, Output};
use tempfile::TempDir;

/// Two subscribers, whose deliveries are stored in `run.lp`.
const ROLES: &str = "[roles]\nsubscribers = 2\nmessages = 20\nfile = \"run.lp\"\n";

fn metrics() -> Command {
    Command::new(env!("CARGO_BIN_EXE_metrics"))
}

/// Runs `experiment` with `dir` as the working directory.
fn run(dir: &TempDir, world: &str, experiment: &str) -> Output {
    fs::write(dir.path().join("experiment.toml"), experiment).unwrap();
    let arguments = ["run", "--on", world, "--experiment", "experiment.toml", "--json"];
    metrics().args(arguments).current_dir(dir.path()).output().unwrap()
}

fn report(output: &Output, status: i32) -> Json {
    assert_eq!(output.status.code(), Some(status), "{output:?}");
    serde_json::from_slice(&output.stdout).expect("the report should be JSON")
}

fn stored_points(dir: &TempDir) -> Vec<Point> {
    let mut points = Vec::new();
    reader::read(dir.path().join("run.lp"), Precision::default(), |point| points.push(point)).unwrap();
    points
}

fn integer(point: &Point, field: &str) -> i64 {
    match point.field_value(field) {
        Some(Value::Integer(number)) => *number,
        _ => panic!("no integer field `{field}` in {point:?}"),
    }
}

fn check_that_every_delivery_is_stored(world: &str) {
    let dir = TempDir::new().unwrap();
    let report = report(&run(&dir, world, ROLES), 0);
    assert_eq!(report["world"], world);
    assert_eq!(report["times"]["latencies"]["Received latency of sub2"]["count"], 20, "{report}");
    assert_eq!(stored_points(&dir).len(), 40);
}

#[test]
fn local_run_stores_every_delivery() {
    check_that_every_delivery_is_stored("local");
}

#[test]
#[ignore = "needs Docker; run: cargo test -p lab-metrics --test worlds docker -- --ignored"]
fn docker_run_stores_every_delivery() {
    check_that_every_delivery_is_stored("docker");
}

#[test]
#[ignore = "needs Mininet; run: cargo test -p lab-metrics --test worlds mininet -- --ignored"]
fn mininet_latency_includes_the_delay_of_the_path() {
    let network = r#"
        [topology]
        kind = "linear"
        delay = "10ms"
        [placement]
        hosts = { h1 = ["pub1"], h2 = ["sub1"], h3 = ["sub2"] }
    "#;
    let dir = TempDir::new().unwrap();
    let report = report(&run(&dir, "mininet", &[ROLES, network].concat()), 0);
    assert_eq!(report["outcome"]["sub1"], json!({"hops": 3, "path_delay_us": 30_000}));
    assert_eq!(report["outcome"]["sub2"], json!({"hops": 4, "path_delay_us": 40_000}));

    let points = stored_points(&dir);
    assert_eq!(points.len(), 40);
    for point in points {
        let hops = if point.tag_value("subscriber") == Some("sub1") { 3 } else { 4 };
        let latency_ns = integer(&point, "latency_ns");
        // Without netem, a link's timer counts whole milliseconds, so its delay is more than 9 ms.
        assert!(latency_ns > hops * 9_000_000, "a message was too fast for {hops} links of 10 ms: {point:?}");
        assert_eq!(integer(&point, "excess_ns"), latency_ns - hops * 10_000_000);
    }
}

#[test]
#[ignore = "needs Mininet and 4 minutes; run: .ci/deep system-faults"]
fn long_partition_loses_no_message() {
    // The messages fill the buffers during the partition, so that the subscriber also looks stalled.
    let experiment = r#"
        limit = "400s"
        roles = { subscribers = 1, messages = 700, every = "100ms", size = 20000, file = "run.lp" }
        faults = [{ fault = "partition", sides = [["pub1"], ["sub1"]], at = "10s", duration = "120s" }]
    "#;
    let dir = TempDir::new().unwrap();

    report(&run(&dir, "mininet", experiment), 0);

    let points = stored_points(&dir);
    assert_eq!(points.len(), 700);
    let longest_ns = points.iter().map(|point| integer(point, "latency_ns")).max().unwrap();
    assert!(longest_ns > 100_000_000_000, "the partition delayed a message by only {longest_ns} ns");
}

#[test]
fn runs_append_to_the_file() {
    let dir = TempDir::new().unwrap();
    report(&run(&dir, "local", ROLES), 0);
    report(&run(&dir, "local", ROLES), 0);
    assert_eq!(stored_points(&dir).len(), 80);
}

#[test]
fn top_level_keys_override_the_roles() {
    let experiment = format!("messages = 3\ntopics = [\"light\"]\nsize = 100\n{ROLES}");
    let report = report(&run(&TempDir::new().unwrap(), "local", &experiment), 0);
    assert_eq!(report["outcome"]["light"]["count"], 6, "{report}");
    assert_eq!(report["messages"]["Sample"], json!({"count": 6, "bytes": 600}));
}

#[test]
fn run_that_reaches_its_limit_is_undecided_and_stores_nothing() {
    let dir = TempDir::new().unwrap();
    let report = report(&run(&dir, "local", &format!("limit = \"100ms\"\n{ROLES}every = \"1h\"")), 3);
    assert_eq!(report["waits"], json!(["sub1: the last message of pub1", "sub2: the last message of pub1"]));
    assert!(!dir.path().join("run.lp").exists());
}

#[test]
fn invalid_experiments_are_rejected_in_one_line() {
    for (experiment, expected) in [
        ("faults = [{ fault = \"crash\", node = \"sub1\", at = \"1s\" }]", "cannot rejoin a run"),
        ("roles.subscribers = 0", "subscribers must be 1–100, got 0"),
        ("roles.subscribers = 2\nmessages = 500001", "got 500001 × 2"),
        ("roles.topics = [\"join/x\"]", "a topic must not be empty or start with `join/`"),
    ] {
        let output = run(&TempDir::new().unwrap(), "local", experiment);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{experiment}: {stderr}");
        assert!(stderr.contains(expected) && stderr.lines().count() == 1, "{experiment}: {stderr}");
    }
}

#[test]
fn manually_started_subscriber_prints_its_result() {
    let peers = format!("pub1=127.0.0.1:{}", reserve_ports(1));
    let timeout = format!("{}s", TIMEOUT.as_secs());
    let flags = ["--peers", &peers, "--roles", r#"{"messages":6}"#, "--timeout", &timeout];
    let mut publisher = Program::start(metrics().args(["node", "pub1"]).args(flags));

    let subscriber = metrics().args(["node", "sub1"]).args(flags).output().unwrap();
    assert_eq!(report(&subscriber, 0)["output"]["humidity"]["count"], 3);
    publisher.signal("TERM");
    publisher.expect_exit(0);
}

/// The program's own code for an experiment, so that a test can give it known timestamps.
#[path = "../src/commands/experiment.rs"]
mod experiment;

/// Replaces the module that `experiment` needs only to run a node.
mod subscribe {
    pub fn offset(_: metrics::clock::service::Answer, _: bool) -> metrics::clock::offset::Offset {
        unreachable!("no node runs in this process")
    }
}

#[test]
fn known_timestamps_give_the_percentiles_and_the_excess_over_the_path_delay() {
    use simnet::lab::programs::{Client, Programs};

    // The path has 2 links of 1 ms. Message n of 100 is sent at n ms, and takes 2 ms plus n µs.
    let topology: simnet::topology::Topology =
        serde_json::from_value(json!({"hosts": 2, "delay": "1ms"})).unwrap();
    let path = topology.graph(2).unwrap().links;
    let delivery = |n: i64| json!({"topic": "wind", "number": n, "sent_ns": n * 1_000_000, "latency_ns": 2_000_000 + n * 1_000});
    let deliveries: Vec<Json> = (1..=100).map(delivery).collect();
    let observed = json!({"deliveries": deliveries, "is_same_clock": true, "error_ns": 0});
    let client = Client::new("sub1", Some(path), serde_json::from_value(observed).unwrap());

    let roles: experiment::Roles = serde_json::from_value(json!({"messages": 100})).unwrap();
    let summary = roles.summarize(&[client]);
    for (key, ns) in
        [("p50_ns", 2_050_000), ("p90_ns", 2_090_000), ("p99_ns", 2_099_000), ("max_ns", 2_100_000)]
    {
        assert_eq!(summary.outcome["wind"][key].as_f64(), Some(f64::from(ns)), "{key}");
    }
    assert_eq!(summary.outcome["sub1"], json!({"hops": 2, "path_delay_us": 2_000}));
    assert_eq!(summary.outcome["excess_us"], 50);
    assert_eq!((summary.arrivals[6].sent_ns, summary.arrivals[6].latency_ns), (7_000_000, 2_007_000));
    assert_eq!(summary.violations, []);
}

#[test]
fn lost_messages_are_failed_rows_between_their_neighbors() {
    use simnet::lab::programs::{Client, operations_csv};

    // Message n of 6 is sent at n ms. Only 2 and 5 arrive at sub1, after 100 µs, and sub2 does not finish.
    let deliveries = [2, 5]
        .map(|n| json!({"topic": "wind", "number": n, "sent_ns": n * 1_000_000, "latency_ns": 100_000}));
    let observed = json!({"deliveries": deliveries, "is_same_clock": true, "error_ns": 0});
    let client = Client::new("sub1", None, serde_json::from_value(observed).unwrap());
    let roles: experiment::Roles = serde_json::from_value(json!({"messages": 6, "subscribers": 2})).unwrap();

    let csv = operations_csv(&roles, &[client]);
    let rows: Vec<&str> =
        csv.lines().filter_map(|row| row.strip_prefix("Received latency,pub1,sub1,")).collect();
    let expected = [
        "1000,2100,,failed",
        "2000,2100,100,ok",
        "3000,5100,,failed",
        "4000,5100,,failed",
        "5000,5100,100,ok",
        "6000,7100,,failed",
    ];
    assert_eq!(rows, expected);
    assert_eq!(csv.lines().filter(|row| row.contains("sub2") && row.ends_with("pending")).count(), 6);
}
