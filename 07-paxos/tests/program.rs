//! Tests of the `paxos` binary: the command line that all labs share, and this lab's additions.

use paxos::Roles;
use serde_json::Value;
use simnet::lab::conformance;
use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, assert_outage, simulate, under_faults};
use simnet::test_kit::run_locally;
use simnet::trace::{Kind, Trace};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const TRANSPORTS: [&str; 4] = ["tcp", "udp", "zmq", "datagram"];

#[test]
fn binary_passes_the_conformance_suite() {
    conformance::check::<Roles>("07-paxos", env!("CARGO_BIN_EXE_paxos"), env!("CARGO_TARGET_TMPDIR"));
}

fn paxos(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_paxos"))
        .args(arguments)
        .output()
        .expect("failed to run the paxos binary")
}

/// Runs `paxos run --json`, checks its exit status, and returns the report on each line of its output.
fn reports(arguments: &[&str], status: i32) -> Vec<Value> {
    parse_reports(&paxos(&[&["run", "--json"], arguments].concat()), arguments, status)
}

/// Like [`reports`], but runs real processes.
fn local_reports(arguments: &[&str], status: i32) -> Vec<Value> {
    let mut run = Command::new(env!("CARGO_BIN_EXE_paxos"));
    parse_reports(&run_locally(run.args(["run", "--json"]).args(arguments), ""), arguments, status)
}

fn parse_reports(output: &Output, arguments: &[&str], status: i32) -> Vec<Value> {
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(status), "{arguments:?} printed\n{stderr}");
    let lines = String::from_utf8_lossy(&output.stdout);
    lines.lines().map(|line| serde_json::from_str(line).expect("each line is a report")).collect()
}

fn assert_decided(report: &Value) {
    assert_eq!(report["violations"], serde_json::json!([]), "{report}");
    let value = &report["outcome"]["value"];
    assert!(value == "red" || value == "blue", "{report}");
    for role in ["learners", "clients"] {
        let known = report["outcome"][role].as_object().expect("an object");
        assert!(!known.is_empty() && known.values().all(|known| known == value), "{report}");
    }
}

/// Returns the path of one of this lab's experiment files.
fn experiment(name: &str) -> String {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("experiments").join(name).display().to_string()
}

/// Writes a temporary file, and returns its path.
fn file(name: &str, text: &str) -> String {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    std::fs::write(&path, text).expect("failed to write a temporary file");
    path.display().to_string()
}

#[test]
fn default_and_dueling_proposers_experiments_choose_a_value() {
    for name in ["default.toml", "duel.toml"] {
        for seed in ["1", "2", "3", "7"] {
            let report = &reports(&["--experiment", &experiment(name), "--seed", seed], 0)[0];
            assert_eq!(report["outcome"]["decided"], true, "{name}, seed {seed}");
        }
    }
}

#[test]
fn duel_experiment_causes_rejected_ballots() {
    let report = &reports(&["--experiment", &experiment("duel.toml")], 0)[0];
    // Without the slow links, each proposer would finish in one ballot.
    assert!(report["messages"]["Nack"]["count"].as_u64() >= Some(2), "{report}");
    assert!(report["faults"]["slow"].as_u64() >= Some(8), "{report}");
    assert!(report.get("waits").is_none(), "a finished run must list no waiting nodes: {report}");
}

#[test]
fn run_without_a_majority_is_undecided_and_lists_waiting_nodes() {
    let text = r#"{"faults":[{"at":"0us","fault":"crash","node":"a1"},{"at":"0us","fault":"crash","node":"a2"}],"limit":"1s"}"#;
    let report = &reports(&["--experiment", &file("minority.json", text)], 3)[0];
    assert_eq!((&report["outcome"]["decided"], &report["virtual_us"]), (&false.into(), &1_000_000.into()));
    let waits: Vec<&str> =
        report["waits"].as_array().unwrap().iter().map(|line| line.as_str().unwrap()).collect();
    assert!(waits[0].starts_with("p1 waits for a majority of promises for ballot "), "{waits:?}");
    assert!(waits[0].contains(", has a3 (Resend in "), "{waits:?}");
    assert_eq!(waits[2], "a1 is down (no timer set)");
    assert!(waits[4].starts_with("a3 waits for a Prepare or Accept; promised "), "{waits:?}");
    assert!(waits[6].starts_with("c1 waits for a Chosen from a proposer (Retry in "), "{waits:?}");
}

#[test]
fn paxos_decides_over_every_transport() {
    for transport in TRANSPORTS {
        let report = &local_reports(&["--transport", transport], 0)[0];
        assert_decided(report);
        assert_eq!((&report["transport"], &report["wire"]["refusals"]), (&transport.into(), &0.into()));
        assert!(report["wire"]["mischief"]["dropped"].is_u64(), "a JSON key never changes: {report}");
    }
}

#[test]
fn promises_survive_a_kill_between_the_phases() {
    for transport in TRANSPORTS {
        let arguments = ["--transport", transport, "--kill-after", "Promise", "-i", "3"];
        for report in local_reports(&arguments, 0) {
            assert_decided(&report);
            // Every acceptor is killed before it accepts, so a decision implies that a majority was killed.
            assert!(report["faults"]["crash"].as_u64() >= Some(2), "{report}");
        }
    }
}

#[test]
fn accepted_proposals_survive_a_kill() {
    for report in local_reports(&["--kill-after", "Accepted", "-i", "3"], 0) {
        assert_decided(&report);
        // The run may end before the second acceptor is killed.
        assert!(report["faults"]["crash"].as_u64() >= Some(1), "{report}");
    }
}

/// Shows that the invariants are also checked in runs with real processes.
#[test]
fn wiping_an_acceptors_disk_is_reported_as_a_broken_promise() {
    let report = &local_reports(&["--kill-after", "Promise", "--wipe"], 1)[0];
    let rule = report["violations"][0]["rule"].as_str().unwrap();
    assert!(rule.starts_with("(4) an acceptor rejects every ballot below its promise"), "{report}");
}

#[test]
fn invalid_arguments_are_usage_errors() {
    let none = file("none.toml", "[roles]\nacceptors = 0\n");
    for (arguments, expected) in [
        (&["run", "--experiment", &none][..], "none.toml: acceptors must be 1–100, got 0"),
        (&["run", "--on", "local", "--transport", "pigeon"], "tcp udp zmq datagram"),
        (&["acceptor", "-n", "4"], "--number must be 1–3, got 4"),
        (
            &["acceptor", "-p", "65535"],
            "--port must be 1–65528 to leave a port for each of the 8 nodes, got 65535",
        ),
        (&["node", "a9", "--peers", "p1=x:1,a1=x:2,c1=x:3"], "the node must be one of: p1 a1 c1, got `a9`"),
        (
            &["node", "a1", "--peers", "p1=x:1,a1=x:2,a3=x:3,c1=x:4"],
            "the peer list contains `a3`, but the cluster's nodes are p1 a1 a2 c1",
        ),
        (&["check", "--acceptors", "50"], "at most 30 nodes"),
        (&["check", "--duplicates", "some"], "some"),
    ] {
        let output = paxos(arguments);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {stderr}");
        assert!(stderr.contains(expected), "{arguments:?}: expected `{expected}` in {stderr}");
    }
}

#[test]
fn measured_decision_takes_six_messages() {
    // Request, Prepare, Promise, Accept, Accepted and Chosen. A learner needs only the first 5.
    let roles = "roles = { proposers = 1, values = ['a', 'b', 'c'] }";
    let report = simulate(env!("CARGO_BIN_EXE_paxos"), &format!("{roles}{FIVE_MS}"));
    assert_latencies(&report, &["Asked to Answered: 3 samples, median 30ms, longest 30ms"]);
    assert_eq!(report.times.last_us["Learned"], 25_000);
}

#[test]
fn report_of_real_processes_lists_what_they_ignore() {
    let experiment = "sync = '1ms'\nfaults = [{ fault = 'replay', messages = 3, at = '1ms' }]";
    let output = run_locally(Command::new(env!("CARGO_BIN_EXE_paxos")).args(["run", "--json"]), experiment);
    let notes = [
        "ignoring sync, because the local world uses real disks",
        "skipping faults[0]: the local world does not support `replay` (at 1ms: replay 3 old messages)",
    ];
    // A busy machine can add further notes.
    assert_eq!(parse_reports(&output, &[], 0)[0]["notes"].as_array().unwrap()[..2], notes);
}

#[test]
fn partition_of_real_processes_holds_back_the_decision() {
    let experiment = r#"
        [[faults]]
        fault = "partition"
        sides = [["p1..p2"], ["a1..a3"]]
        at = "0ms"
        duration = "300ms"
    "#;
    for transport in TRANSPORTS {
        let arguments = ["run", "--json", "--transport", transport];
        let output = run_locally(Command::new(env!("CARGO_BIN_EXE_paxos")).args(arguments), experiment);

        let report = &parse_reports(&output, &arguments, 0)[0];
        assert_decided(report);
        assert!(report["times"]["last_us"]["Learned"].as_u64() >= Some(300_000), "{report}");
    }
}

#[test]
fn fault_on_the_leader_is_refused_because_this_lab_has_none() {
    let experiment = file("no-leader.toml", "faults = [{ fault = 'crash', node = 'leader', at = '1ms' }]");
    let output = paxos(&["run", "--experiment", &experiment]);
    assert_eq!(output.status.code(), Some(2));
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("this lab does not report a leader"),
        "{output:?}"
    );
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_paxos");
    let roles = "roles = { values = ['a', 'b', 'c'] }";
    under_faults(program, roles, &["a1", "p1", "c1"], &["a2", "c2"], 1..60, |run| {
        for (client, answer) in run.report.outcome["clients"].as_object().unwrap() {
            let answers = run.count_if(|row| row.receiver == *client && row.outcome == "ok");
            assert!(
                answers >= u64::from(!answer.is_null()) && answers <= 1 + run.crashes(client),
                "{client}: {answers}"
            );
        }
        assert!(run.count("failed") <= run.crashes("c"), "only the crash of its client fails a request");
        assert!(!run.has_finished || run.count("pending") == 0, "a finished run has no pending request");
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // A decision takes 6 messages.
    let roles = "roles = { proposers = 1 }";
    assert_outage(env!("CARGO_BIN_EXE_paxos"), roles, "p1", 2..1_002, 30);
}

#[test]
fn crash_and_pause_at_time_0_precede_the_first_message() {
    for fault in ["crash", "pause"] {
        let trace = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{fault}-at-0.jsonl"));
        let mut run = Command::new(env!("CARGO_BIN_EXE_paxos"));
        run.args(["run", "--trace"]).arg(&trace);

        let output =
            run_locally(&mut run, &format!("faults = [{{ fault = '{fault}', node = 'a1', at = '0s' }}]"));

        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let events = Trace::read(&std::fs::read(&trace).unwrap()[..]).unwrap().events;
        let injected = events.iter().find(|event| matches!(event.kind, Kind::Crash | Kind::Pause)).unwrap();
        assert_eq!(injected.at, 0, "the time of the {fault}");
    }
}
