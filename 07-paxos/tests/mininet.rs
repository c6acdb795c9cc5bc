//! Tests of Paxos on simulated and emulated topologies, whose links delay packets, lose them or fail. Each
//! Mininet network has its own namespaces, and is removed when its test ends.
#![cfg(target_os = "linux")]

use serde_json::Value;
use simnet::test_kit::Program;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// The start of every experiment file: one client and one proposer, with a generous time limit.
const ROLES: &str = r#"
limit = "60s"
[roles]
proposers = 1
values = ["red"]
"#;

/// A link delay that makes the client's first request arrive well after a fault scheduled at 0 ms has begun.
const FAR_CLIENT: &str = r#"delay = "500ms""#;

fn file(name: &str, text: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::write(&path, text).expect("failed to write a temporary file");
    path
}

fn paxos(world: &str, name: &str, experiment: &str, more: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_paxos"));
    command
        .args(["run", "--on", world, "--json", "--experiment"])
        .arg(file(&format!("{name}.toml"), experiment));
    command.args(more).stdin(Stdio::null());
    command
}

/// The JSON report and the trace events of a successful run.
struct Run {
    report: Value,
    events: Vec<Value>,
}

impl Run {
    fn of(world: &str, name: &str, experiment: &str, more: &[&str]) -> Self {
        let trace = file(&format!("{name}-{world}.jsonl"), "");
        let more = [more, &["--trace", trace.to_str().expect("the path is UTF-8")]].concat();
        let output = paxos(world, name, experiment, &more).output().expect("failed to run the paxos binary");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(0), "{stderr}");
        let report = serde_json::from_slice(&output.stdout).expect("the report is one line of JSON");
        let lines = fs::read_to_string(trace).expect("the run writes a trace");
        let events = lines.lines().skip(1).map(|line| serde_json::from_str(line).expect("an event is JSON"));
        Run { report, events: events.collect() }
    }

    /// Returns the time at which `node` first output the decision, in microseconds.
    fn decided_at(&self, node: &str) -> u64 {
        let is_decision = |event: &&Value| {
            let body = event["body"].to_string();
            event["kind"] == "output" && event["node"] == node && !body.contains("Asked")
        };
        self.events.iter().find(is_decision).expect("the node outputs the decision")["at"]
            .as_u64()
            .expect("`at` is a number")
    }

    /// Returns the time of the first event of the given kind, in microseconds.
    fn first(&self, kind: &str) -> u64 {
        let found = self.events.iter().find(|event| event["kind"] == kind);
        found.expect("the trace has such an event")["at"].as_u64().expect("`at` is a number")
    }
}

#[test]
fn simulated_latency_is_the_sum_of_link_delays() {
    // Request, Prepare, Promise, Accept, Accepted and Chosen each cross two links of 5 ms.
    let experiment = format!("{ROLES}\n[topology]\ndelay = \"5ms\"");
    assert_eq!(Run::of("sim", "delays", &experiment, &["--transport", "datagram"]).decided_at("c1"), 60_000);
    // Over TCP, all but Accept and Accepted first open a connection, which adds a round trip of 20 ms.
    assert_eq!(Run::of("sim", "delays", &experiment, &[]).decided_at("c1"), 140_000);
}

#[test]
fn link_failure_that_drops_no_packet_is_reported() {
    let cut = "[[topology.cuts]]\nlink = \"h6-s1\"\nat = \"1us\"\nduration = \"1us\"";
    let experiment = format!(
        "{ROLES}\n[topology]\nhosts = 6\ndelay = \"5ms\"\n{cut}\n[placement]\nhosts = {{ h1 = [\"*\"] }}"
    );
    let output = paxos("sim", "idle-cut", &experiment, &[]).output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stdout).contains("nothing lost on h6-s1"));
}

#[test]
fn invalid_topology_error_names_the_file_and_key() {
    let experiment = format!("{ROLES}\n[topology]\nkind = \"linear\"\nhosts = 0");
    for world in ["sim", "mininet"] {
        let output = paxos(world, &format!("wrong-{world}"), &experiment, &[]).output().unwrap();
        assert_eq!(output.status.code(), Some(2));
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(stderr.contains(".toml: topology.hosts must be 1–10000, got 0"), "{stderr}");
    }
}

#[test]
#[ignore = "needs Mininet, and root or user namespaces; run: cargo test -p lab-paxos --test mininet -- --include-ignored"]
fn linear_topology_latency_is_at_least_the_link_delays() {
    // A message between the proposer and an acceptor crosses 5 links: h1-s1, 3 between switches, and s4-h4.
    let topology = "[topology]\nkind = \"linear\"\nhosts = 4\ndelay = \"4ms\"\nloss = \"1%\"";
    let placement = "[placement.hosts]\nh1 = [\"c1\", \"p1\"]\nh4 = [\"a*\"]";
    let run = Run::of("mininet", "line", &format!("{ROLES}\n{topology}\n{placement}"), &[]);
    assert_eq!(run.report["outcome"]["value"], "red");
    assert!(run.decided_at("c1") >= 4 * 5 * 4_000, "{} us", run.decided_at("c1"));
}

#[test]
#[ignore = "needs Mininet, and root or user namespaces; run: cargo test -p lab-paxos --test mininet -- --include-ignored"]
fn tree_topology_decides_after_a_failed_link_recovers() {
    let topology = "[topology]\nkind = \"tree\"\ndepth = 2\nfanout = 2\ndelay = \"1ms\"\nloss = \"1%\"";
    let far = format!("[[topology.links]]\nlink = \"h2-s2\"\n{FAR_CLIENT}");
    let cut = "[[topology.cuts]]\nlink = \"s1-s2\"\nat = \"0ms\"\nduration = \"2s\"";
    let placement = "[placement.hosts]\nh1 = [\"p1\", \"a1\"]\nh2 = [\"c1\"]\nh3 = [\"a2\"]\nh4 = [\"a3\"]";
    let experiment = format!("{ROLES}\n{topology}\n{far}\n{cut}\n{placement}");
    for transport in ["tcp", "datagram"] {
        let run = Run::of("mininet", transport, &experiment, &["--transport", transport]);
        assert_eq!(
            (&run.report["outcome"]["value"], &run.report["faults"]["link_down"]),
            (&"red".into(), &1.into())
        );
        assert!(run.decided_at("c1") > run.first("heal"), "{transport}");
    }
}

#[test]
#[ignore = "needs Mininet, and root or user namespaces; run: cargo test -p lab-paxos --test mininet -- --include-ignored"]
fn partition_separates_nodes_on_the_same_host() {
    let sides = "sides = [[\"p1\", \"a1\"], [\"a2\", \"a3\"]]";
    let partition = format!("[[faults]]\nat = \"0ms\"\nduration = \"2s\"\nfault = \"partition\"\n{sides}");
    let far = format!("[[topology.links]]\nlink = \"h2-s1\"\n{FAR_CLIENT}");
    let placement = "[placement.hosts]\nh1 = [\"p1\", \"a*\", \"l1\"]\nh2 = [\"c1\"]";
    let experiment = format!("{ROLES}\n[topology]\nhosts = 2\n{far}\n{partition}\n{placement}");
    let run = Run::of("mininet", "partition", &experiment, &[]);
    assert!(run.decided_at("c1") > run.first("heal"));
}

#[test]
#[ignore = "needs Mininet, and root or user namespaces; run: cargo test -p lab-paxos --test mininet -- --include-ignored"]
fn killing_the_driver_stops_all_its_processes() {
    let cut = "[[topology.cuts]]\nlink = \"h1-s1\"\nat = \"0ms\"";
    let placement = "[placement.hosts]\nh1 = [\"c1\"]\nh2 = [\"p1\", \"a*\", \"l1\"]";
    let experiment = format!("{ROLES}\n[topology]\nhosts = 2\n{FAR_CLIENT}\n{cut}\n{placement}");
    let mut driver = Program::start(&mut paxos("mininet", "killed", &experiment, &[]));
    driver.stderr.wait_for("nodes run");
    driver.child.stop();
    // The `paxos` process, the emulated hosts and the nodes all inherit this pipe, so it closes when the last
    // of them exits.
    let rest = driver.stderr.rest().join("\n");
    assert!(!rest.contains("limit"), "the run continued until its time limit: {rest}");
}
