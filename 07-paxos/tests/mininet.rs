//! Paxos on emulated hosts, with links that delay, lose and break. Each network lives in namespaces of its own, and ends with its test.
#![cfg(target_os = "linux")]

use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// One client asks one proposer; no timer goes off before the links would have let everything through.
const ROLES: &str = r#"
limit = "60s"
[roles]
proposers = 1
values = ["red"]
"#;

/// The client's host is so far away that its first request arrives long after a fault at 0 ms has begun.
const FAR_CLIENT: &str = r#"delay = "500ms""#;

fn file(name: &str, text: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::write(&path, text).expect("cargo made the folder");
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

/// What a run has reported, and when each node has told something last, in microseconds.
struct Run {
    report: Value,
    events: Vec<Value>,
}

impl Run {
    fn of(world: &str, name: &str, experiment: &str, more: &[&str]) -> Self {
        let trace = file(&format!("{name}-{world}.jsonl"), "");
        let more = [more, &["--trace", trace.to_str().expect("it is text")]].concat();
        let done =
            paxos(world, name, experiment, &more).output().expect("the binary was built with this test");
        let said = String::from_utf8_lossy(&done.stderr);
        assert_eq!(done.status.code(), Some(0), "{said}");
        let report = serde_json::from_slice(&done.stdout).expect("the report is one line of JSON");
        let lines = fs::read_to_string(trace).expect("the run has written it");
        let events = lines.lines().skip(1).map(|line| serde_json::from_str(line).expect("an event is JSON"));
        Run { report, events: events.collect() }
    }

    /// When a node has told the outside that a value was decided.
    fn knows_at(&self, node: &str) -> u64 {
        let is_told = |event: &&Value| {
            let body = event["body"].to_string();
            event["kind"] == "output" && event["node"] == node && !body.contains("Asked")
        };
        self.events.iter().find(is_told).expect("it knows")["at"].as_u64().expect("a time")
    }

    /// When the first event of this kind has happened.
    fn first(&self, kind: &str) -> u64 {
        let found = self.events.iter().find(|event| event["kind"] == kind);
        found.expect("it has happened")["at"].as_u64().expect("a time")
    }
}

#[test]
fn simulated_decision_takes_the_delays_of_its_links() {
    // Request, Prepare, Promise, Accept, Accepted and Chosen pass two links of 5 ms each.
    let experiment = format!("{ROLES}\n[topology]\ndelay = \"5ms\"");
    assert_eq!(Run::of("sim", "delays", &experiment, &["--transport", "datagram"]).knows_at("c1"), 60_000);
    // By TCP, all but Accept and Accepted first open a connection: a round trip of 20 ms.
    assert_eq!(Run::of("sim", "delays", &experiment, &[]).knows_at("c1"), 140_000);
}

#[test]
fn cut_that_loses_nothing_is_reported() {
    let cut = "[[topology.cuts]]\nlink = \"h6-s1\"\nat = \"1us\"\nlasts = \"1us\"";
    let experiment = format!(
        "{ROLES}\n[topology]\nhosts = 6\ndelay = \"5ms\"\n{cut}\n[placement]\nhosts = {{ h1 = [\"*\"] }}"
    );
    let done = paxos("sim", "idle-cut", &experiment, &[]).output().unwrap();
    assert_eq!(done.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&done.stdout).contains("nothing lost on h6-s1"));
}

#[test]
fn wrong_topology_is_refused_with_its_file_and_key() {
    let experiment = format!("{ROLES}\n[topology]\nkind = \"linear\"\nhosts = 0");
    for world in ["sim", "mininet"] {
        let done = paxos(world, &format!("wrong-{world}"), &experiment, &[]).output().unwrap();
        assert_eq!(done.status.code(), Some(2));
        let said = String::from_utf8_lossy(&done.stderr);
        assert!(said.contains(".toml: topology.hosts must be 1–10000, got 0"), "{said}");
    }
}

#[test]
#[ignore = "needs Mininet and root; run: sudo -E cargo test -p lab-paxos --test mininet -- --include-ignored"]
fn line_of_four_switches_decides_no_sooner_than_its_links_allow() {
    // Each message from the site of the client to that of the acceptors passes h1-s1, three links between switches, and s4-h4.
    let topology = "[topology]\nkind = \"linear\"\nhosts = 4\ndelay = \"4ms\"\nloss = \"1%\"";
    let placement = "[placement.hosts]\nh1 = [\"c1\", \"p1\"]\nh4 = [\"a*\"]";
    let run = Run::of("mininet", "line", &format!("{ROLES}\n{topology}\n{placement}"), &[]);
    assert_eq!(run.report["outcome"]["value"], "red");
    assert!(run.knows_at("c1") >= 4 * 5 * 4_000, "{} us", run.knows_at("c1"));
}

#[test]
#[ignore = "needs Mininet and root; run: sudo -E cargo test -p lab-paxos --test mininet -- --include-ignored"]
fn tree_with_a_cut_link_decides_after_the_link_is_back() {
    let topology = "[topology]\nkind = \"tree\"\ndepth = 2\nfanout = 2\ndelay = \"1ms\"\nloss = \"1%\"";
    let far = format!("[[topology.links]]\nlink = \"h2-s2\"\n{FAR_CLIENT}");
    let cut = "[[topology.cuts]]\nlink = \"s1-s2\"\nat = \"0ms\"\nlasts = \"2s\"";
    let placement = "[placement.hosts]\nh1 = [\"p1\", \"a1\"]\nh2 = [\"c1\"]\nh3 = [\"a2\"]\nh4 = [\"a3\"]";
    let experiment = format!("{ROLES}\n{topology}\n{far}\n{cut}\n{placement}");
    for transport in ["tcp", "datagram"] {
        let run = Run::of("mininet", transport, &experiment, &["--transport", transport]);
        assert_eq!(
            (&run.report["outcome"]["value"], &run.report["faults"]["link_down"]),
            (&"red".into(), &1.into())
        );
        assert!(run.knows_at("c1") > run.first("heal"), "{transport}");
    }
}

#[test]
#[ignore = "needs Mininet and root; run: sudo -E cargo test -p lab-paxos --test mininet -- --include-ignored"]
fn partition_separates_nodes_of_one_host() {
    let sides = "sides = [[\"p1\", \"a1\"], [\"a2\", \"a3\"]]";
    let partition = format!("[[faults]]\nat = \"0ms\"\nlasts = \"2s\"\nfault = \"partition\"\n{sides}");
    let far = format!("[[topology.links]]\nlink = \"h2-s1\"\n{FAR_CLIENT}");
    let placement = "[placement.hosts]\nh1 = [\"p1\", \"a*\", \"l1\"]\nh2 = [\"c1\"]";
    let experiment = format!("{ROLES}\n[topology]\nhosts = 2\n{far}\n{partition}\n{placement}");
    let run = Run::of("mininet", "partition", &experiment, &[]);
    assert!(run.knows_at("c1") > run.first("heal"));
}

#[test]
#[ignore = "needs Mininet and root; run: sudo -E cargo test -p lab-paxos --test mininet -- --include-ignored"]
fn killed_program_leaves_no_process() {
    let cut = "[[topology.cuts]]\nlink = \"h1-s1\"\nat = \"0ms\"";
    let placement = "[placement.hosts]\nh1 = [\"c1\"]\nh2 = [\"p1\", \"a*\", \"l1\"]";
    let experiment = format!("{ROLES}\n[topology]\nhosts = 2\n{FAR_CLIENT}\n{cut}\n{placement}");
    let mut child = paxos("mininet", "killed", &experiment, &[])
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut said = BufReader::new(child.stderr.take().expect("it is piped"));
    let mut line = String::new();
    while !line.contains("nodes run") {
        line.clear();
        assert!(said.read_line(&mut line).unwrap() > 0, "the run has ended before its nodes ran");
    }
    child.kill().unwrap();
    child.wait().unwrap();
    // Driver, hosts and nodes have inherited this pipe: it ends with the last of them.
    said.read_to_string(&mut line).unwrap();
    assert!(!line.contains("limit"), "the run went on to its limit: {line}");
}
