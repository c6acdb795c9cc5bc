//! Tests of the `gossip` binary and of the provided code. They are not graded.

mod harness;

use gossip::setup::Roles;
use serde_json::{Value, json};
use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, assert_outage, simulate, under_faults};
use simnet::lab::{conformance, scenarios};
use simnet::test_kit::Program;
use simtest::{Mode, ProgramOptions};
use std::process::{Command, Output};

const GOSSIP: &str = env!("CARGO_BIN_EXE_gossip");

#[test]
fn program_passes_the_conformance_test() {
    conformance::check::<Roles>("15-gossip", GOSSIP, env!("CARGO_TARGET_TMPDIR"));
}

#[test]
fn saved_scenarios_hold() {
    scenarios::check(GOSSIP);
}

/// Runs `gossip test` with `flags`, and with `commands` as the commands file.
fn test_with(commands: &str, flags: &str) -> (Option<i32>, String) {
    let directory = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(GOSSIP, directory.path().join("node")).unwrap();
    let file = directory.path().join("commands.toml");
    std::fs::write(&file, commands).unwrap();
    let mut command = Command::new(GOSSIP);
    command
        .env("GOSSIP_COMMANDS", file)
        .arg("test")
        .args(flags.split(' '))
        .arg("--store")
        .arg(directory.path());
    let Output { status, stdout, stderr } = command.output().unwrap();
    (status.code(), String::from_utf8([stdout, stderr].concat()).unwrap())
}

#[test]
fn node_has_the_same_run_in_process_and_through_the_step_protocol() {
    let options = "-w broadcast --time-limit 3 --nemesis storm --nemesis-interval 1".parse().unwrap();
    let program = ProgramOptions::new(GOSSIP, ["serve", "broadcast"], Mode::Steps, GOSSIP);
    let child = simtest::test_program(&options, &program).unwrap();
    let in_process = simtest::test_in_process(&options, || gossip::RustNode::new(gossip::Service::Broadcast));
    child.assert_valid();
    assert_eq!(child.json["trace_hash"], in_process.json["trace_hash"]);
}

#[test]
fn a_broken_rule_counts_even_if_the_seed_passes_when_it_runs_again() {
    let run = |workload: &str| {
        let options = format!("-w {workload} --time-limit 1 --shrink-time 0").parse().unwrap();
        simtest::test_in_process(&options, || gossip::RustNode::new(gossip::Service::Echo))
    };
    // The echo node cannot serve another workload.
    assert_eq!(harness::explain_if_broken(run("g-set"), || run("echo")).exit_status(), 1);
    assert_eq!(harness::explain_if_broken(run("echo"), || run("g-set")).exit_status(), 0);
}

#[test]
fn node_runs_its_timers_in_real_time() {
    let mut node = Program::start(Command::new(GOSSIP).args(["serve", "g-set"]));
    let init = json!({"type": "init", "msg_id": 7, "node_id": "n0", "node_ids": ["n0", "n1"]});
    let add = json!({"type": "add", "msg_id": 8, "element": 1});
    for body in [init, add] {
        node.write_line(&json!({"src": "c1", "dest": "n0", "body": body}).to_string());
    }
    let mut sent =
        std::iter::repeat_with(|| serde_json::from_str::<Value>(&node.stdout.next_line()).unwrap());
    assert_eq!(sent.next().unwrap()["body"], json!({"type": "init_ok", "in_reply_to": 7}));
    assert!(sent.any(|message| message["dest"] == "n1"), "the node should gossip without further input");
    node.with_input("").expect_exit(0);
}

#[test]
fn commands_file_selects_the_program_of_each_workload() {
    let commands = "echo = 'node serve echo'\ng-set = 'node serve echo'";
    assert_eq!(test_with(commands, "-w echo --time-limit 2").0, Some(0));
    let (status, output) = test_with(commands, "-w g-set --time-limit 2 --shrink-time 0");
    assert!(status == Some(1) && output.contains("unknown variant"), "{status:?} {output}");
}

#[test]
fn invalid_commands_are_explained() {
    for (commands, workload, expected) in [
        ("brodcast = 'node'", "echo", "`broadcast`"),
        ("echo = ['node']", "echo", "must have lines such as"),
        ("echo = ''", "echo", "the command for echo is empty"),
        ("echo = 'no-such-interpreter node'", "echo", "no-such-interpreter"),
        ("", "kafka", "kafka has no Rust node"),
    ] {
        let (status, output) = test_with(commands, &format!("-w {workload}"));
        assert!(status == Some(2) && output.contains(expected), "{commands}: {status:?} {output}");
    }
}

#[test]
fn measured_request_takes_one_round_trip_because_a_node_replies_before_it_gossips() {
    let report = simulate(
        env!("CARGO_BIN_EXE_gossip"),
        &format!("roles = {{ workload = 'broadcast', nodes = 3 }}{FIVE_MS}"),
    );
    let count = &report.outcome["ok"];
    assert_latencies(&report, &[&format!("request: {count} samples, median 10ms, longest 10ms")]);
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_gossip");
    let roles = "limit = '1m'\nroles = { workload = 'echo', nodes = 3 }";
    under_faults(program, roles, &["n0", "n1"], &["n2"], 100..900, |run| {
        assert_eq!(run.report.outcome["ok"], run.count("ok"));
        assert_eq!(run.report.outcome["operations"], run.rows.len());
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // The client sends a request every 10 ms on average, which takes 10 ms.
    let roles = "roles = { workload = 'echo', nodes = 1, rate = 100, duration = '2s' }";
    assert_outage(env!("CARGO_BIN_EXE_gossip"), roles, "n0", 502..1_302, 30);
}
