//! Tests of the `pubsub` program: the commands that all labs share, and its own.

use pubsub::Roles;
use serde_json::{Value, json};
use simnet::lab::conformance;
use simnet::lab::hand_calculation::{FIVE_MS, Logged, assert_outage, simulate, under_faults};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

#[test]
fn program_passes_the_conformance_test() {
    conformance::check::<Roles>("12-pubsub", env!("CARGO_BIN_EXE_pubsub"), env!("CARGO_TARGET_TMPDIR"));
}

#[test]
fn matrix_command_writes_a_csv_row_per_run_and_seven_figures() {
    let out = Path::new(env!("CARGO_TARGET_TMPDIR")).join("matrix");
    let _ = std::fs::remove_dir_all(&out);
    let mut command = Command::new(env!("CARGO_BIN_EXE_pubsub"));
    let output = command
        .args(["matrix", "--seeds", "1", "--nodes", "20", "--out"])
        .arg(&out)
        .output()
        .expect("pubsub should start");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let table = std::fs::read_to_string(out.join("matrix.csv")).expect("the table should exist");
    let rows: Vec<BTreeMap<String, String>> = csv::Reader::from_reader(table.as_bytes())
        .deserialize()
        .map(|row| row.expect("the row should be valid CSV"))
        .collect();
    assert_eq!(rows.len(), 36, "a row for each directory, way and contract:\n{table}");
    for row in &rows {
        assert_eq!(
            [&row["published"], &row["twice"]],
            ["450", "0"],
            "every run publishes 450 samples and duplicates none: {row:?}"
        );
        assert!(
            row["roles.contract"] == "none" || row["missed"] == "0",
            "a reliable run misses no sample: {row:?}"
        );
    }
    let costs: BTreeSet<&String> = rows.iter().step_by(3).map(|row| &row["messages"]).collect();
    assert_eq!(costs.len(), 12, "each directory and delivery path has a distinct message count:\n{table}");
    let names = String::from_utf8_lossy(&output.stdout);
    let figures: Vec<&str> = names.lines().filter(|name| name.ends_with(".svg")).collect();
    assert_eq!(figures.len(), 7, "{names}");
    for figure in figures {
        let text = std::fs::read_to_string(figure).expect("the figure should exist");
        assert!(text.contains("</svg>") && !text.contains("NaN"), "{figure}");
    }
}

#[test]
fn hosts_command_maps_each_node_to_a_mininet_host() {
    let out = Path::new(env!("CARGO_TARGET_TMPDIR")).join("hosts");
    let mut command = Command::new(env!("CARGO_BIN_EXE_pubsub"));
    let output = command.args(["hosts", "--out"]).arg(&out).output().expect("pubsub should start");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let read = |name: &str| std::fs::read_to_string(out.join(name)).expect("the file should exist");
    let dht: Value = serde_json::from_str(&read("dht.json")).expect("dht.json should be valid JSON");
    // The expected Chord ID is the output of `printf d1:10.0.0.6:5555 | sha256sum | head -c 12`.
    let hash = 0x767326cc9733_u64;
    let node = json!({"id": "d1", "hash": hash, "IP": "10.0.0.6", "port": 5555, "host": "h6"});
    assert_eq!(dht, json!({"dht": [node]}));
    assert!(read("peers").starts_with("pub1=10.0.0.1:5555\npub2=10.0.0.2:5555\n"), "{}", read("peers"));
    let commands = read("mnexperiment.txt");
    assert!(commands.lines().all(|line| line.starts_with('h') && line.ends_with('&')), "{commands}");
    let program = simnet::text::quoted(env!("CARGO_BIN_EXE_pubsub"));
    assert!(commands.contains(&format!("h6 {program} node d1 --peers ")), "{commands}");
}

#[test]
fn measured_sample_takes_one_message_directly_and_two_through_a_broker() {
    // 2 publishers send 10 samples each to 3 subscribers, which have subscribed by then.
    let roles = "[roles]\nsubscribers = 3\nsamples = 10\ncontract = 'none'\nbegins = '2s'";
    for (way, ms) in [("direct", 5), ("broker", 10)] {
        let report = simulate(env!("CARGO_BIN_EXE_pubsub"), &format!("{roles}\nway = '{way}'{FIVE_MS}"));
        let latency = report.times.latencies["Published to Heard"];
        assert_eq!([latency.count, latency.p50_us, latency.longest_us], [60, 1_000 * ms, 1_000 * ms]);
        assert!(!report.times.latencies.contains_key("Retained to Heard"));
        for key in ["p50_us", "p90_us", "p99_us", "max_us"] {
            assert_eq!(report.outcome[key], 1_000 * ms, "{key}");
        }
        // Without a failure, the longest gap is the interval between two samples.
        assert_eq!(report.outcome["takeover_us"], 20_000);
    }
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_pubsub");
    let roles = "roles = { publishers = 3, subscribers = 3, topics = 2, samples = 80, begins = '500ms' }";
    under_faults(
        program,
        roles,
        &["leader", "pub1", "sub1", "sub2"],
        &["b1", "b2", "sub3", "pub1"],
        600..1_500,
        |run| {
            let outcome = &run.report.outcome;
            let count = |outcome: &str| run.count_if(|row| row.kind != "discovery" && row.outcome == outcome);
            assert_eq!(outcome["heard"], count("ok"));
            assert!(!run.has_finished || count("pending") == 0, "a finished run has no pending delivery");
            // A restarted subscriber counts samples again, and no subscriber counts the last ones of a crashed publisher.
            if run.crashes("sub") + run.crashes("pub") == 0 {
                assert_eq!(outcome["missed"], count("failed"));
                assert_eq!(outcome["shadowed"], count("skipped"));
            }
        },
    );
}

#[test]
fn measured_outage_has_its_known_length() {
    // The publisher sends every 20 ms.
    let roles = "roles = { publishers = 1, subscribers = 3, samples = 100, way = 'direct', contract = 'none', lease = '3s' }";
    assert_outage(env!("CARGO_BIN_EXE_pubsub"), roles, "pub1", 502..1_502, 20);
}

#[test]
fn every_directory_delivers_every_sample_on_a_slow_line() {
    for directory in ["central", "chord", "kademlia", "coordination"] {
        let roles = format!("roles = {{ directory = '{directory}', contract = 'none' }}");
        let experiment = format!("{roles}\ntopology = {{ kind = 'linear', delay = '20ms' }}");

        let report = simulate(env!("CARGO_BIN_EXE_pubsub"), &experiment);

        // Each of the 2 publishers sends 20 samples, and no history could replace a lost one.
        let counts = report.times.operations.unwrap();
        assert_eq!([counts.ok, counts.failed, counts.pending, counts.skipped], [40, 0, 0, 0], "{directory}");
    }
}

#[test]
fn run_without_a_delivery_has_no_latency() {
    let roles =
        "roles = { publishers = 1, contract = 'none', directory = 'chord', every = '1ms', begins = '0s' }";

    let report = simulate(env!("CARGO_BIN_EXE_pubsub"), roles);

    for key in ["p50_us", "p90_us", "p99_us", "max_us", "takeover_us"] {
        assert_eq!(report.outcome[key], Value::Null, "{key}");
    }
    assert_eq!(report.times.operations.unwrap().failed, 20);
}

#[test]
fn default_start_waits_for_the_discovery_unless_a_fault_is_timed_against_it() {
    let first_sample_us = |experiment: &str| {
        let rows = Logged::of(env!("CARGO_BIN_EXE_pubsub"), experiment, true).rows;
        rows.iter().find(|row| row.kind != "discovery").unwrap().start_us
    };
    let fault = "faults = [{ fault = 'crash', node = 'b1', at = '200ms' }]";

    // A lease is 300 ms, and the first sample follows 20 ms after the start.
    assert_eq!([first_sample_us(""), first_sample_us(fault)], [5 * 300_000 + 20_000, 20_000]);
}

#[test]
fn discovery_of_a_late_subscriber_takes_one_round_trip_or_two_with_a_broker() {
    let roles = "[roles]\nsubscribers = 2\ncontract = 'history'\nlate = '2s'\nbegins = '3s'";
    for (way, ms) in [("direct", 10), ("multicast", 10), ("broker", 20)] {
        let report = simulate(env!("CARGO_BIN_EXE_pubsub"), &format!("{roles}\nway = '{way}'{FIVE_MS}"));

        assert_eq!(report.times.latencies["discovery of sub2"].longest_us, 1_000 * ms, "{way}");
    }
}

#[test]
fn latency_of_samples_excludes_the_wait_for_the_discovery() {
    // The samples begin at once, and the second subscriber starts after 10 of the 100.
    let roles =
        "[roles]\nsubscribers = 2\npublishers = 1\nsamples = 100\ncontract = 'history'\nlate = '200ms'";
    for directory in ["central", "chord", "kademlia", "coordination"] {
        for (way, ms) in [("direct", 5), ("broker", 10)] {
            let experiment = format!("{roles}\ndirectory = '{directory}'\nway = '{way}'{FIVE_MS}");

            let report = simulate(env!("CARGO_BIN_EXE_pubsub"), &experiment);

            let latencies = &report.times.latencies;
            let [live, retained] = ["Published to Heard", "Retained to Heard"].map(|name| latencies[name]);
            assert_eq!([live.p50_us, live.longest_us], [1_000 * ms; 2], "{experiment}");
            assert_eq!(report.outcome["max_us"], 1_000 * ms, "{experiment}");
            assert!(retained.longest_us > 100_000, "{experiment}");
            assert_eq!(report.outcome["heard"], live.count + retained.count, "{experiment}");
        }
    }
}

#[test]
fn discovery_waits_for_every_running_publisher() {
    let discovery_ms = |fault: &str| {
        let roles = "roles = { way = 'direct', contract = 'history', begins = '2s' }";
        let faults = format!("faults = [{{ node = 'pub2', at = '0s', {fault} }}]");
        let report = simulate(env!("CARGO_BIN_EXE_pubsub"), &format!("{roles}\n{faults}{FIVE_MS}"));
        report.times.latencies["discovery"].longest_us / 1_000
    };

    assert!(discovery_ms("fault = 'isolate', duration = '1s'") > 1_000);
    assert!(discovery_ms("fault = 'crash', duration = '1s'") < 100);
}
