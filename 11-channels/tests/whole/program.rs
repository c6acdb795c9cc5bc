//! Checks that the `channels` program conforms to the command line that all labs share.

use channels::setup::Roles;
use simnet::lab::conformance;
use simnet::lab::hand_calculation::{
    FIVE_MS, Logged, assert_latencies, assert_outage, simulate, under_faults,
};

#[test]
fn program_passes_the_conformance_test() {
    conformance::check::<Roles>("11-channels", env!("CARGO_BIN_EXE_channels"), env!("CARGO_TARGET_TMPDIR"));
}

#[test]
fn measured_job_arrives_after_one_message_and_is_settled_after_two() {
    // The warm-up excludes the jobs that wait for the registry.
    let experiment =
        "roles = { nodes = 4, senders = 2, receivers = 2, jobs = 30 }\nmeasure = { warmup = '1s' }";
    let report = simulate(env!("CARGO_BIN_EXE_channels"), &format!("{experiment}{FIVE_MS}"));
    let count = report.times.latencies["Sent to Received"].count;
    assert!(count >= 20, "only {count} jobs were timed");
    let received = format!("Sent to Received: {count} samples, median 5ms, longest 5ms");
    let settled = format!("Sent to Settled: {count} samples, median 10ms, longest 10ms");
    assert_latencies(&report, &[&received, &settled]);
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_channels");
    let roles = "roles = { nodes = 4, senders = 2, receivers = 2, jobs = 30 }";
    under_faults(program, roles, &["n1", "n3", "n4"], &["n2", "n4"], 400..2_000, |run| {
        let jobs: Vec<_> = run.rows.iter().filter(|row| row.kind == "Sent to Received").collect();
        assert_eq!(run.report.outcome["sent"], jobs.len());
        assert_eq!(run.report.outcome["received"], jobs.iter().filter(|job| job.outcome == "ok").count());
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // The sender sends every 50 ms.
    let roles = "roles = { receivers = 1, jobs = 40 }";
    assert_outage(env!("CARGO_BIN_EXE_channels"), roles, "n1", 1_002..1_802, 50);
}

#[test]
fn job_with_an_unknown_outcome_is_not_settled_successfully() {
    // The only receiver is cut off for good, so its sender never learns the outcome of the jobs that it sends next.
    let experiment =
        "roles = { receivers = 1, jobs = 30 }\nfaults = [{ fault = 'isolate', node = 'n3', at = '1s' }]";

    let run = Logged::of(env!("CARGO_BIN_EXE_channels"), &format!("{experiment}{FIVE_MS}"), false);

    let count = |kind: &str, outcome: &str| run.count_if(|row| row.kind == kind && row.outcome == outcome);
    assert!(count("Sent to Settled", "failed") > 0, "{:?}", run.report.outcome);
    assert!(count("Sent to Settled", "ok") <= count("Sent to Received", "ok"));
}
