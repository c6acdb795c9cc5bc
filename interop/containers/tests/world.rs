//! Tests runs with `--on docker`: an experiment's faults are applied to the containers, and a run cleans up
//! its resources however it ends.
//!
//! `cargo test -p containers --test world -- --include-ignored`

use serde_json::Value;
use simnet::test_kit::{Program, cargo_build};
use simnet::trace::{Kind, Trace};
use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::process::{Command, Stdio};
use tempfile::TempDir;

/// Returns the command that runs `experiment` in containers, with its temporary files under `dir`.
fn run(dir: &TempDir, experiment: &str) -> Command {
    let name = dir.path().file_name().unwrap();
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name).with_extension("toml");
    fs::write(&path, experiment).unwrap();
    let mut command = Command::new(cargo_build(&["-p", "lab-paxos", "--bin", "paxos"]));
    command.args(["run", "--on", "docker", "--json", "--experiment"]).arg(path);
    command.env("TMPDIR", dir.path()).stdin(Stdio::null());
    command
}

/// Starts a run that continues until it is stopped. Returns once its nodes are running or, if `faults` is not
/// empty, once a node is paused.
fn start_endless_run(dir: &TempDir, faults: &str) -> Program {
    // The delay exceeds the time limit, so no message is ever sent and the run cannot finish.
    let mut command = run(dir, &format!("limit = \"300s\"\n{faults}"));
    let run = Program::start(command.args(["--delay", "400000"]));
    run.stderr.wait_for(if faults.is_empty() { "nodes running over" } else { "paused" });
    run
}

/// Counts the containers, networks and images of each run, keyed by the run's directory.
fn resources() -> BTreeMap<String, usize> {
    let docker = |arguments: &[&str]| {
        let output = Command::new("docker").args(arguments).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let filter = ["--filter", "label=simnet.run"];
    let label = "{{.Label \"simnet.run\"}}";
    let mut run_dirs = docker(&[&["ps", "--all", "--format", label], &filter[..]].concat());
    run_dirs += &docker(&[&["network", "ls", "--format", label], &filter[..]].concat());
    let images = docker(&[&["images", "--all", "--quiet"], &filter[..]].concat());
    for image in images.lines() {
        let label = "{{index .Config.Labels \"simnet.run\"}}";
        let output =
            Command::new("docker").args(["image", "inspect", "--format", label, image]).output().unwrap();
        // Another test's run may have finished and removed its image since the images were listed.
        let is_gone = !docker(&["images", "--all", "--quiet"]).contains(image);
        assert!(output.status.success() || is_gone, "{}", String::from_utf8_lossy(&output.stderr));
        run_dirs += &String::from_utf8(output.stdout).unwrap();
    }
    let mut resources = BTreeMap::new();
    for dir in run_dirs.lines() {
        *resources.entry(dir.to_string()).or_default() += 1;
    }
    resources
}

/// Counts the containers, networks and images of all runs whose files are under `dir`.
fn resources_under(dir: &Path) -> usize {
    resources().iter().filter(|(run, _)| Path::new(run).starts_with(dir)).map(|(_, count)| count).sum()
}

fn is_empty(dir: &TempDir) -> bool {
    fs::read_dir(dir.path()).unwrap().next().is_none()
}

#[test]
#[ignore = "needs a Docker engine; run: cargo test -p containers -- --ignored"]
fn faults_of_an_experiment_reach_the_containers() {
    let dir = tempfile::tempdir().unwrap();
    let experiment = r#"
limit = "60s"
[[faults]]
at = "0s"
duration = "4s"
fault = "partition"
sides = [["p1", "a1"], ["p2", "a2", "a3"]]
[[faults]]
at = "0s"
duration = "4s"
fault = "isolate"
node = "c1"
[[faults]]
at = "0s"
duration = "3s"
fault = "pause"
node = "l1"
[[faults]]
at = "1s"
duration = "1s"
fault = "crash"
node = "a1"
[[faults]]
at = "1s"
fault = "replay"
messages = 3
"#;
    let recorded = tempfile::NamedTempFile::new().unwrap();
    // Delay the messages so that the protocol is still running when the faults are injected.
    let mut command = run(&dir, experiment);
    command.args(["--delay", "1500", "--trace"]).arg(recorded.path());
    let output = command.output().unwrap();
    let log = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{log}");
    assert!(log.contains("skipping faults[4]: the docker world does not support `replay`"), "{log}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(
        (&report["world"], &report["outcome"]["decided"]),
        (&"docker".into(), &true.into()),
        "{report}"
    );
    assert_eq!(report["faults"], serde_json::json!({"crash": 1, "isolate": 1, "partition": 1, "pause": 1}));

    // While a fault was active, no message sent during it crossed the partition or reached or left the
    // isolated node.
    let trace = Trace::read(&fs::read(recorded.path()).unwrap()[..]).unwrap();
    let during = |fault: &str| {
        let mut matching = trace.events.iter().filter(|event| event.name.as_deref() == Some(fault));
        let mut at = |kind: Kind| {
            matching.find(|event| event.kind == kind).unwrap_or_else(|| panic!("{fault}: no {kind:?}")).at
        };
        at(Kind::Partition)..at(Kind::Heal)
    };
    let partition = during("partition");
    let isolate = during("isolate");
    let sent = trace.events.iter().filter(|event| event.kind == Kind::Send);
    let sent: BTreeMap<Option<u64>, u64> = sent.map(|event| (event.id, event.at)).collect();
    let side = |node: &str| ["p1 a1", "p2 a2 a3"].iter().position(|side| side.contains(node));
    let mut delivered = 0;
    for event in trace.events.iter().filter(|event| event.kind == Kind::Deliver) {
        let (Some(to), Some(from)) = (event.node.as_deref(), event.peer.as_deref()) else { continue };
        let is_within = |fault: &Range<u64>| fault.contains(&sent[&event.id]) && fault.contains(&event.at);
        if is_within(&partition) {
            delivered += 1;
            assert!(side(from).is_none() || side(to).is_none() || side(from) == side(to), "{event:?}");
        }
        assert!(!is_within(&isolate) || from == to || (from != "c1" && to != "c1"), "{event:?}");
    }
    assert!(delivered > 0, "no message was delivered within a side during the partition");
    assert_eq!(resources_under(dir.path()), 0);
    assert!(is_empty(&dir));
}

#[test]
#[ignore = "needs a Docker engine; run: cargo test -p containers -- --ignored"]
fn interrupted_run_leaves_nothing_behind() {
    let dir = tempfile::tempdir().unwrap();
    let mut endless = start_endless_run(&dir, "");
    assert_eq!(resources_under(dir.path()), 10, "expected 8 containers, 1 network and 1 image");
    endless.signal("INT");
    endless.expect_exit(130);
    assert_eq!(resources_under(dir.path()), 0);
    assert!(is_empty(&dir));
}

#[test]
#[ignore = "needs a Docker engine; run: cargo test -p containers -- --ignored"]
fn next_run_cleans_up_only_the_killed_drivers_resources() {
    let killed = tempfile::tempdir().unwrap();
    let running = tempfile::tempdir().unwrap();
    // Pause a node, because a paused container does not exit when the process that started it is killed, and
    // so is left behind.
    let pause = "[[faults]]\nat = \"0s\"\nfault = \"pause\"\nnode = \"a1\"\n";
    let mut dead = start_endless_run(&killed, pause);
    let mut other = start_endless_run(&running, "");
    dead.child.stop();
    assert_ne!(resources_under(killed.path()), 0);
    let next = run(&killed, "limit = \"60s\"").output().unwrap();
    assert_eq!(next.status.code(), Some(0), "{}", String::from_utf8_lossy(&next.stderr));
    assert_eq!(resources_under(killed.path()), 0);
    assert!(is_empty(&killed));
    assert_eq!(resources_under(running.path()), 10, "the concurrent run must keep its resources");
    other.signal("TERM");
    other.expect_exit(130);
    assert_eq!(resources_under(running.path()), 0);
}

#[test]
#[ignore = "builds lab 07's program; run: cargo test -p containers -- --ignored"]
fn missing_docker_engine_error_suggests_a_fix() {
    let dir = tempfile::tempdir().unwrap();
    let cases = [
        ("PATH", "/nowhere", "`docker` was not found; next: install Docker Engine"),
        ("DOCKER_HOST", "unix:///nowhere.sock", "cannot connect to the Docker engine"),
    ];
    for (variable, value, expected) in cases {
        let output = run(&dir, "").env(variable, value).output().unwrap();
        let log = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{log}");
        assert_eq!(log.lines().count(), 1, "{log}");
        assert!(log.contains(expected) && log.contains("--on local"), "{log}");
        assert!(is_empty(&dir));
    }
}
