//! Checks that the `kademlia` program correctly implements the subcommands that every lab's program has.

use kademlia::setup::Roles;
use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, assert_outage, simulate, under_faults};

#[test]
fn program_passes_the_shared_conformance_checks() {
    simnet::lab::conformance::check::<Roles>(
        "05-kademlia",
        env!("CARGO_BIN_EXE_kademlia"),
        env!("CARGO_TARGET_TMPDIR"),
    );
}

#[test]
fn measured_put_takes_three_round_trips_and_a_get_one() {
    // Each of the 4 nodes knows all others. A put is the client's request, one round of `FindNode`, and `Store`.
    // Every node then has the value, and answers a get itself: 6 of the workload, and 3 of the final audit.
    let roles = "limit = '1m'\nroles = { nodes = 4, values = 3, lookups = 6, within = '10s' }";
    let report = simulate(env!("CARGO_BIN_EXE_kademlia"), &format!("{roles}{FIVE_MS}"));
    assert_latencies(
        &report,
        &[
            "Get to Done: 9 samples, median 10ms, longest 10ms",
            "Put or Get to Done: 12 samples, median 10ms, longest 30ms",
            "Put to Done: 3 samples, median 30ms, longest 30ms",
        ],
    );
    let measures = serde_json::json!({
        "stored": 3, "copies": 4.0, "lookups": 6, "found": 6, "found_percent": 100.0, "hops": 1.0, "max_hops": 1,
    });
    assert_eq!(report.outcome["measures"], measures);
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_kademlia");
    let roles = "limit = '1m'\nroles = { nodes = 6, values = 10, lookups = 40 }";
    under_faults(program, roles, &["n2", "n3", "client"], &["n4", "client"], 300..1_500, |run| {
        for request in ["Put", "Get"] {
            let sent = run.report.messages.get(request).map_or(0, |sent| sent.count);
            assert_eq!(run.count_if(|row| row.kind.starts_with(request)), sent, "{request}");
        }
        let stored = run.count_if(|row| row.kind == "Put to Done" && row.outcome == "ok");
        assert_eq!(run.report.outcome["measures"]["stored"], stored);
        if run.crashes("client") == 0 {
            let last_failure_us =
                run.rows.iter().filter(|row| row.outcome == "failed").filter_map(|row| row.end_us).max();
            assert_eq!(last_failure_us, run.report.times.last_us.get("Unanswered").copied());
        }
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // The client sends a request every 20 ms for 10 s, and is cut off for 5 s of them.
    let workload_ms = 10_000;
    let interval_ms = 20;
    let values = 3;
    let lookups = workload_ms / interval_ms - values;
    let roles = format!(
        "limit = '1m'\nroles = {{ nodes = 4, values = {values}, lookups = {lookups}, within = '{workload_ms}ms' }}"
    );

    // Messages are sent and delivered at multiples of 5 ms. The offset keeps the outage's edges between those.
    let offset_ms = 2;
    let start_ms = 3_000 + offset_ms;
    let outage_ms = start_ms..start_ms + 5_000;

    assert_outage(env!("CARGO_BIN_EXE_kademlia"), &roles, "client", outage_ms, interval_ms);
}
