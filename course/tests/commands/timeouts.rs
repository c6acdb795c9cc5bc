//! Tests the timeout factor, and what a chosen network keeps of a default experiment, with real labs.

use crate::shapes::{course, report};
use crate::studies::Files;
use serde_json::{Value, json};
use std::fs;

/// One switch with links of 50 ms. A round trip takes 200 ms, and lab 07's timers are meant for 30 ms.
const SLOW: &str = "topology.delay = '50ms'\n";
const SLOW_FACTOR: u32 = 7;

#[test]
fn timers_and_limit_follow_the_network() {
    let files = Files::new();
    let slow = files.experiment(SLOW);

    let run = report("run 07 --experiment", &[&slow]);

    assert_eq!(run["timeout_factor"], SLOW_FACTOR);
    let scaled = json!({
        "limit": "70s", "roles.ask": "1.4s", "roles.back_off": "140ms", "roles.resend": "280ms", "roles.retry": "1.75s",
    });
    assert_eq!(run["scaled_keys"], scaled);
    course("run 07 --no-diagram --experiment", &[&slow])
        .expect(0, &["timeout factor", "roles.resend = 280ms"]);
}

#[test]
fn fast_network_changes_nothing() {
    let run = report("run 07 --experiment", &[&Files::new().experiment("topology.delay = '5ms'")]);

    assert_eq!((&run["timeout_factor"], &run["scaled_keys"]), (&json!(1), &json!({})));
}

#[test]
fn stated_timer_prevents_the_default_factor_but_not_a_stated_one() {
    let files = Files::new();
    let timer = format!("{SLOW}limit = '9s'\nroles.resend = '300ms'\n");

    let unscaled = report("run 07 --experiment", &[&files.experiment(&timer)]);
    let confirmed =
        report("run 07 --experiment", &[&files.experiment(&format!("{timer}timeout_factor = 1"))]);
    let doubled = report("run 07 --experiment", &[&files.experiment(&format!("{timer}timeout_factor = 2"))]);

    assert_eq!(unscaled["timeout_factor"], 1);
    assert!(unscaled["notes"][0].as_str().unwrap().contains("sets roles.resend"), "{}", unscaled["notes"]);
    assert_eq!((&confirmed["notes"], &confirmed["trace_hash"]), (&json!([]), &unscaled["trace_hash"]));
    assert_eq!(doubled["scaled_keys"]["roles.resend"], "600ms");
    assert_eq!(doubled["scaled_keys"].get("limit"), None);
}

#[test]
fn invalid_factor_is_refused() {
    let files = Files::new();
    for factor in ["0", "-1", "1.5", "'3'", "100001"] {
        let file = files.experiment(&format!("timeout_factor = {factor}"));
        course("run 07 --experiment", &[&file]).expect_usage_error(&["a whole number from 1 to 100000"]);
    }
}

#[test]
fn study_has_the_factor_of_its_slowest_combination() {
    let files = Files::new();
    let arguments = ["--experiment", &files.experiment(""), "--csv", &files.path("runs.csv")];

    let study = course("run 07 --sweep topology.delay=1ms,50ms", &arguments);

    study.expect(0, &["timeout factor 7"]);
    assert_eq!(files.column("timeout_factor").unwrap(), ["7", "7"]);
}

#[test]
fn resumed_study_keeps_its_factor() {
    let files = Files::new();
    let csv = ["--csv", &files.path("runs.csv")];
    course("run 07 --sweep topology.delay=1ms,50ms", &csv).expect(0, &[]);

    let fewer = report("run 07 --sweep topology.delay=1ms,2ms", &csv);
    let slower = course("run 07 --sweep topology.delay=1ms,100ms", &csv);

    assert_eq!(fewer["timeout_factor"], SLOW_FACTOR);
    slower.expect_usage_error(&["topology.delay=100ms needs the timeout factor 14", "have 7"]);
    assert_eq!(files.column("timeout_factor").unwrap(), ["7", "7", "7"]);
}

#[test]
fn study_without_a_factor_resumes_with_its_own_network_and_timers() {
    // These rows have the default experiment's loss and timers, and no factor.
    let files = Files::new();
    let csv = ["--csv", &files.path("runs.csv")];
    let default =
        fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../07-paxos/experiments/default.toml"));
    let named = files.experiment(default.unwrap().split("[[faults]]").next().unwrap());
    course("run 07 --sweep topology.delay=1ms,20ms --experiment", &[&named, csv[0], csv[1]]).expect(0, &[]);

    let resumed = course("run 07 --sweep topology.delay=1ms,20ms --runs 2", &csv);

    assert!(resumed.expect(0, &[]).stderr.contains("2 of 4 runs are already"), "{}", resumed.stderr);
    assert_eq!(files.column("timeout_factor"), None);
    assert_eq!(files.column("weather.loss").unwrap(), ["5%"; 4]);
}

#[test]
fn swept_timer_is_not_scaled() {
    let study = report("run 07 --link tc,delay=50ms --sweep roles.resend=300ms,400ms", &[]);

    assert_eq!(study["timeout_factor"], 1);
}

#[test]
fn chosen_network_has_neither_the_default_loss_nor_its_timers() {
    let files = Files::new();

    let single = report("run 07 --link tc,delay=50ms", &[]);
    course("run 07 --link tc,delay=50ms --csv", &[&files.path("runs.csv")]).expect(0, &[]);
    course("topo 07 -t single --delay 50ms --out", &[&files.path("net")])
        .expect(0, &["the timeout factor is 7"]);

    assert_eq!(single["scaled_keys"]["roles.resend"], "280ms");
    for fault in ["drop", "duplicate"] {
        assert_eq!(
            single["faults"].get(fault).and_then(Value::as_u64).unwrap_or(0),
            0,
            "{}",
            single["faults"]
        );
    }
    assert_eq!([files.column("weather.loss"), files.column("roles.resend")], [None, None]);
    let generated = fs::read_to_string(files.path("net/experiment.toml")).unwrap();
    assert!(!generated.contains("loss") && !generated.contains("resend"), "{generated}");
}

#[test]
fn timer_from_a_flag_keeps_the_default_experiments_others() {
    let files = Files::new();

    let topo = course("topo 07 -t single --delay 50ms --role retry=2s --out", &[&files.path("net")]);

    topo.expect(0, &["the timeout factor is 1"]);
    let generated = fs::read_to_string(files.path("net/experiment.toml")).unwrap();
    assert!(generated.contains("retry = \"2s\"") && generated.contains("resend"), "{generated}");
}

#[test]
fn manifest_passes_the_scaled_timers_to_its_nodes() {
    let files = Files::new();

    let manifest =
        course("manifest 07 --to compose --experiment", &[&files.experiment("timeout_factor = 3")]);

    manifest.expect(0, &["120ms"]);
}

#[test]
fn unfinished_study_names_the_limit() {
    let files = Files::new();

    let study = course("run 07 --runs 1 --experiment", &[&files.experiment("limit = '1ms'")]);

    study.expect(3, &["not reached", "`limit`"]);
}

#[test]
fn table_shows_samples_that_were_lost_before_the_join() {
    // The publisher has sent all of its 20 samples before the subscriber has found it.
    let files = Files::new();
    let roles =
        "roles = { publishers = 1, contract = 'none', directory = 'chord', every = '1ms', begins = '0s' }";
    let file = files.experiment(roles);

    let table = course("run 12 --runs 1 --measure p50 --experiment", &[&file]);

    let row =
        table.expect(0, &["failed", "roles.begins"]).stdout.lines().find(|line| line.contains("1 of 1"));
    assert_eq!(Vec::from_iter(row.unwrap().split_whitespace()), ["1", "of", "1", "not", "reached", "20"]);
}

#[test]
fn swept_factor_scales_the_labs_own_timers() {
    let files = Files::new();

    course("run 07 --link tc,delay=50ms --sweep timeout_factor=1,7 --csv", &[&files.path("runs.csv")])
        .expect(0, &[]);

    assert_eq!(files.column("timeout_factor").unwrap(), ["1", "7"]);
    assert_eq!(files.column("roles.resend"), None);
}

#[test]
fn sweep_of_a_role_that_another_overrides_is_refused() {
    let files = Files::new();
    let file = files.experiment("roles.load = { rate = 5, seconds = 1 }");

    let study = course("run 14 --sweep roles.transactions=1,2 --experiment", &[&file]);

    study.expect_usage_error(&["roles.transactions cannot be swept", "roles.load takes precedence"]);
}
