//! The command line that all labs share, and this lab's experiment files.

use serde_json::Value;
use shards::setup::Roles;
use simnet::handout::read_pages;
use simnet::lab::hand_calculation::{FIVE_MS, assert_latencies, assert_outage, simulate, under_faults};
use std::process::Command;

const PROGRAM: &str = env!("CARGO_BIN_EXE_shards");

#[test]
fn binary_passes_the_conformance_suite() {
    simnet::lab::conformance::check::<Roles>("14-shards", PROGRAM, env!("CARGO_TARGET_TMPDIR"));
}

/// Runs an experiment file, and returns the exit status and the report.
fn run(experiment: &str) -> (Option<i32>, Value) {
    let path = format!("{}/experiments/{experiment}.toml", env!("CARGO_MANIFEST_DIR"));
    let output = Command::new(PROGRAM).args(["run", "--json", "--experiment", &path]).output();
    let output = output.expect("the program should start");
    (output.status.code(), serde_json::from_slice(&output.stdout).expect("the report should be JSON"))
}

#[test]
fn experiments_of_the_handout_finish() {
    for experiment in ["default", "explore", "transfer", "no-write-skew"] {
        let (status, report) = run(experiment);
        assert_eq!(status, Some(0), "{experiment}: {report}");
    }
}

#[test]
fn handout_shows_the_cycle_that_the_write_skew_experiment_prints() {
    let (status, report) = run("write-skew");
    assert_eq!(status, Some(1), "{report}");
    let cycle = report["violations"][0]["got"].as_str().expect("the violation should describe the history");
    assert!(cycle.contains("G2"), "{cycle}");
    let pages = read_pages(env!("CARGO_MANIFEST_DIR")).expect("the handout should be readable");
    for line in cycle.lines() {
        assert!(pages.iter().any(|page| page.text.contains(line.trim())), "the handout lacks `{line}`");
    }
}

#[test]
fn measured_transaction_takes_five_round_trips() {
    // They are for the start timestamp, the read, the prewrite, the commit timestamp and the decision.
    let roles =
        "roles = { groups = 1, shards = 1, clients = 3, transactions = 10, fresh_keys = 1, keys = 9 }";
    let report = simulate(env!("CARGO_BIN_EXE_shards"), &format!("{roles}{FIVE_MS}"));
    assert_latencies(&report, &["transaction: 30 samples, median 50ms, longest 50ms"]);
    assert_eq!(report.notes, ["ignoring roles.keys, because roles.fresh_keys takes precedence"]);
}

#[test]
fn measured_commit_rate_is_that_of_the_clients() {
    // Each of 5 clients commits once per 50 ms.
    let roles = "roles = { groups = 1, shards = 1, clients = 5, transactions = 40, fresh_keys = 1 }";
    let report = simulate(env!("CARGO_BIN_EXE_shards"), &format!("{roles}{FIVE_MS}"));
    assert_eq!(report.outcome["commits per second"], 100);
    assert_eq!(report.times.throughput.and_then(|rate| rate.thousandths_per_second()), Some(100_000));
}

#[test]
fn only_a_load_below_its_rate_is_noted() {
    let roles = "roles = { clients = 1, movers = 1, collectors = 1, load = { rate = 10, seconds = 2 } }";
    let healthy = simulate(PROGRAM, &format!("{roles}{FIVE_MS}"));
    assert!(healthy.notes.is_empty(), "{:?}", healthy.notes);

    // The pause stretches the 2 s of the load to about 5 s.
    let pause = "faults = [{ fault = 'pause', node = 'c1', at = '1s', duration = '3s' }]";
    let paused = simulate(PROGRAM, &format!("{pause}\n{roles}{FIVE_MS}"));
    let expected = "the workload ran at less than 50% of its requested rate, which is once every 100ms";
    assert!(paused.notes.iter().any(|note| note == expected), "{:?}", paused.notes);
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_shards");
    let roles = "limit = '1m'\nroles = { clients = 3, transactions = 10 }";
    under_faults(program, roles, &["g1", "dir", "c1"], &["g2", "c2"], 50..800, |run| {
        assert_eq!(run.report.outcome["committed"], run.count("ok"));
        let reported: u64 =
            ["aborted", "unknown"].iter().map(|key| run.report.outcome[*key].as_u64().unwrap()).sum();
        assert!(
            (reported..=reported + run.crashes("c")).contains(&run.count("failed")),
            "{reported} failures were reported"
        );
        assert!(!run.has_finished || run.count("pending") == 0, "a finished run has no pending transaction");
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // A transaction takes 5 round trips.
    let roles = "roles = { groups = 1, shards = 1, clients = 1, transactions = 10, fresh_keys = 1 }";
    assert_outage(env!("CARGO_BIN_EXE_shards"), roles, "g1", 202..1_202, 50);
}
