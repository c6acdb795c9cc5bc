//! Tests the command line that all labs share. This test is not graded.

use multipaxos::design::Node;
use multipaxos::setup::Lab;
use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, assert_outage, simulate, under_faults};

#[test]
fn command_line_conforms() {
    let program = env!("CARGO_BIN_EXE_multipaxos");
    let scratch = env!("CARGO_TARGET_TMPDIR");
    simnet::lab::conformance::check::<Lab<Node>>("13-multipaxos", program, scratch);
}

#[test]
fn measured_command_takes_two_round_trips_with_a_stable_leader() {
    // One is from the client to the leader, and one is phase 2.
    let experiment = "roles = { clients = 3, requests = 50 }\nmeasure = { warmup = '1s' }";
    let report = simulate(env!("CARGO_BIN_EXE_multipaxos"), &format!("{experiment}{FIVE_MS}"));
    let count = report.times.latencies["Asked to Answered"].count;
    assert!(count >= 45, "only {count} commands were timed");
    assert_latencies(&report, &[&format!("Asked to Answered: {count} samples, median 20ms, longest 20ms")]);
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_multipaxos");
    let roles = "roles = { clients = 3, requests = 30 }";
    under_faults(program, roles, &["leader", "s1", "c1"], &["leader", "c2"], 300..1_000, |run| {
        assert_eq!(run.report.outcome["answered"], run.count("ok"));
        assert!(run.count("failed") <= run.crashes("c"), "only the crash of its client fails a request");
        assert!(!run.has_finished || run.count("pending") == 0, "a finished run has no pending request");
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // A client starts a command every 30 ms.
    let roles = "roles = { clients = 1, requests = 60 }";
    assert_outage(env!("CARGO_BIN_EXE_multipaxos"), roles, "c1", 1_002..2_002, 30);
}
