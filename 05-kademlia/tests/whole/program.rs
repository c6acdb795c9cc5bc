//! Checks that the `kademlia` program correctly implements the subcommands that every lab's program has.

use kademlia::setup::Roles;
use simnet::lab::hand_calculation::{
    FIVE_MS, Logged, assert_latencies, assert_outage, simulate, under_faults,
};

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
            "Attempt to Done: 6 samples, median 10ms, longest 10ms",
            "Audit to Done: 3 samples, median 10ms, longest 10ms",
            "Get to Done: 6 samples, median 10ms, longest 10ms",
            "Put or Get to Done: 9 samples, median 10ms, longest 30ms",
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
        let measures = &run.report.outcome["measures"];
        let count = |kind: &str| run.count_if(|row| row.kind == kind);
        assert_eq!(measures["found"], run.count_if(|row| row.kind == "Get to Done" && row.outcome == "ok"));
        // A restarted client begins its workload again.
        if run.has_finished && run.crashes("client") == 0 {
            assert_eq!([count("Put to Done"), count("Get to Done")], [10, 40], "a retry is no new row");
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

#[test]
fn retried_lookup_includes_its_wait() {
    // The client's requests are lost for 500 ms, and it retries after 2 s. An answered one takes 10 ms.
    let experiment = "limit = '1m'\nroles = { nodes = 4, values = 1, lookups = 9, within = '10s' }\n\
        faults = [{ fault = 'filter', message = 'Get', at = '3s', duration = '500ms' }]";

    let times = simulate(env!("CARGO_BIN_EXE_kademlia"), &format!("{experiment}{FIVE_MS}")).times;

    let lookups = times.latencies["Get to Done"];
    assert_eq!((lookups.count, lookups.longest_us, times.operations.unwrap().failed), (9, 2_010_000, 0));
    assert_eq!(
        (times.latencies["Attempt to Done"].longest_us, times.omitted["Attempt to Done"]),
        (10_000, 1)
    );
}

#[test]
fn lookup_that_misses_a_stored_value_has_failed() {
    // Only one node has the value. Any other asks it in vain, because all of its `Found` replies are lost.
    let experiment = "limit = '20s'\nroles = { nodes = 6, k = 1, alpha = 1, values = 1, lookups = 20, within = '5s' }\n\
        faults = [{ fault = 'filter', message = 'Found', at = '0s' }]";

    let run = Logged::of(env!("CARGO_BIN_EXE_kademlia"), &format!("{experiment}{FIVE_MS}"), false);

    let found = run.report.outcome["measures"]["found"].as_u64().unwrap();
    assert!(found < 20, "the fault should hide the value from some lookups");
    assert_eq!(run.report.times.operations.unwrap().failed, 20 - found);
}

#[test]
fn timeout_below_the_round_trip_causes_no_flood() {
    // A round trip takes at least 120 ms, so every request times out.
    let experiment = "limit = '60s'\nroles = { nodes = 12, patience = '100ms' }\n\
        topology = { kind = 'linear', delay = '20ms' }";

    let run = Logged::of(env!("CARGO_BIN_EXE_kademlia"), experiment, false);

    let pings = run.report.messages["Ping"].count;
    assert!(pings < 12 * 11 * 60, "{pings} pings are more than one per pair of nodes and second");
}
