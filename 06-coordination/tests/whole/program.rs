//! Checks that the program supports the commands and flags that all labs share.

use coordination::setup::Roles;
use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, assert_outage, simulate, under_faults};

#[test]
fn program_conforms_to_the_shared_command_line() {
    let program = env!("CARGO_BIN_EXE_coordination");
    let scratch = env!("CARGO_TARGET_TMPDIR");
    simnet::lab::conformance::check::<Roles>("06-coordination", program, scratch);
}

#[test]
fn measured_request_takes_one_round_trip_although_clients_use_the_same_xids() {
    let roles = "roles = { sessions = 0, barrier = 0, writers = 3, rounds = 10 }";
    let report = simulate(env!("CARGO_BIN_EXE_coordination"), &format!("{roles}{FIVE_MS}"));
    let count = report.times.latencies["Ask to Answer"].count;
    // Each of the 30 acquisitions creates a znode, lists its siblings and deletes it.
    assert!(count >= 90, "only {count} requests were timed");
    assert_latencies(&report, &[&format!("Ask to Answer: {count} samples, median 10ms, longest 10ms")]);
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_coordination");
    let roles = "limit = '1m'\nroles = { sessions = 0, barrier = 0, writers = 3, rounds = 20 }";
    under_faults(program, roles, &["server", "w1", "w2"], &["server", "w3"], 50..2_000, |run| {
        // A request's message is named after its operation, in lower case.
        let requests = run.report.messages.iter().filter(|(name, _)| name.starts_with(char::is_lowercase));
        let of_programs = requests.filter(|(name, _)| !["ping", "setWatches"].contains(&name.as_str()));
        assert_eq!(of_programs.map(|(_, sent)| sent.count).sum::<u64>(), run.rows.len() as u64);
        assert!(
            !run.has_finished || run.count("pending") == 0,
            "a lost request fails when its client reconnects"
        );
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // A writer holds the lock for a moment between its requests.
    let roles = "roles = { sessions = 0, barrier = 0, writers = 1, rounds = 20 }";
    assert_outage(env!("CARGO_BIN_EXE_coordination"), roles, "server", 102..1_102, 50);
}
