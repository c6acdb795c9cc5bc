//! Tests the `messages` program: the command-line conventions of all labs for each protocol, and this lab's
//! own commands.

use messages::{ben_or, clocks, commit, link, mutex, snapshot};
use serde_json::Value;
use simnet::lab::conformance;
use simnet::lab::hand_calculation::{
    FIVE_MS, Logged, assert_latencies, assert_outage, simulate, under_faults,
};
use simnet::test_kit::run_locally;
use std::path::PathBuf;
use std::process::{Command, Output};

macro_rules! conform {
    ($($test:ident: $roles:ty,)*) => {
        $(
            #[test]
            fn $test() {
                let program = env!("CARGO_BIN_EXE_messages");
                let scratch = env!("CARGO_TARGET_TMPDIR");
                conformance::check::<$roles>("02-messages", program, scratch);
            }
        )*
    };
}

conform! {
    link_passes_cli_conformance: link::setup::Roles,
    clocks_passes_cli_conformance: clocks::setup::Roles,
    mutex_passes_cli_conformance: mutex::setup::Roles,
    bank_passes_cli_conformance: snapshot::setup::BankRoles,
    termination_passes_cli_conformance: snapshot::setup::DiffusingRoles,
    commit_passes_cli_conformance: commit::Roles,
    ben_or_passes_cli_conformance: ben_or::Roles,
}

fn messages(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_messages"))
        .args(arguments)
        .output()
        .expect("the binary was built with this test")
}

/// Delays that are injected on real sockets must not reorder the channels of protocols that assume FIFO
/// order.
#[test]
fn injected_delay_preserves_fifo_order() {
    for protocol in ["clocks", "mutex", "bank", "termination"] {
        let mut run = Command::new(env!("CARGO_BIN_EXE_messages"));
        let output = run_locally(run.args(["run", "--protocol", protocol, "--delay", "30", "--json"]), "");
        assert_eq!(output.status.code(), Some(0), "{protocol}: {output:?}");
    }
}

#[test]
fn experiment_file_selects_the_protocol() {
    let file = |name: &str, text: &str| {
        let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        std::fs::write(&path, text).expect("Cargo creates the temporary directory");
        path.display().to_string()
    };
    let three = file("three.json", r#"{"title":"three","protocol":"link","roles":{"messages":3}}"#);
    let output = messages(&["run", "--on", "sim", "--experiment", &three, "--json"]);
    let text = String::from_utf8_lossy(&output.stdout);
    let report: Value =
        serde_json::from_str(text.lines().last().unwrap_or_default()).expect("the last line is JSON");
    assert_eq!(report["outcome"]["delivered"], 3, "{output:?}");

    for (name, text, expected) in [
        (
            "paxos.toml",
            "protocol = \"paxos\"",
            "protocol must be one of: link clocks mutex bank termination commit ben-or, got `paxos`",
        ),
        ("number.toml", "protocol = 3", "protocol must be a string, got 3"),
        ("none.toml", "[roles]\nmessages = 0", "messages must be 1–1000000, got 0"),
    ] {
        let path = file(name, text);
        let output = messages(&["run", "--experiment", &path]);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{stderr}");
        assert!(stderr.contains(expected) && stderr.contains(&path), "expected `{expected}` in {stderr}");
    }
}

#[test]
fn invalid_parameters_are_usage_errors() {
    for (arguments, expected) in [
        (&["check", "--protocol", "mutex", "--crashes", "1"][..], "--crashes must be 0 for `mutex`, got 1"),
        (&["check", "--protocol", "link", "--roles", "3"], "--roles must be a JSON object such as"),
        (
            &["rounds", "--processes", "18446744073709551615"],
            "--processes must be 2–30, got 18446744073709551615",
        ),
        (
            &["check", "--protocol", "link", "--roles", r#"{"numbers":4294967295,"window":4294967294}"#],
            "window must be 1–100000, got 4294967294",
        ),
        (
            &["check", "--protocol", "link", "--roles", r#"{"messages":1000000,"longest_message":1000000}"#],
            "must fit into 67108864 bytes, got 1000000 messages of up to 1000000 bytes",
        ),
        (
            &["check", "--protocol", "clocks", "--roles", r#"{"processes":100,"actions":10000}"#],
            "actions for each of 100 processes must be 0–20, got 10000",
        ),
        (&["link", "send", "0.0.0.0:7"], "127.0.0.1:7"),
    ] {
        let output = messages(arguments);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {stderr}");
        assert!(stderr.contains(expected), "{arguments:?}: expected `{expected}` in {stderr}");
    }
}

#[test]
fn oversized_window_violates_exactly_once_delivery() {
    let output = messages(&["check", "--protocol", "link", "--roles", r#"{"window":3}"#]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(text.contains("rule broken: (B1)"), "{text}");
}

#[test]
fn measured_lock_passes_on_with_one_message_per_holder() {
    // All 3 processes request at once. The others' requests, after 5 ms, suffice for the first, and each further
    // process waits for one `Release`.
    let roles = "protocol = 'mutex'\nroles = { processes = 3, wishes = 1, think = '0ms', hold = '0ms' }";
    let report = simulate(env!("CARGO_BIN_EXE_messages"), &format!("{roles}{FIVE_MS}"));
    assert_latencies(&report, &["Requested to Granted: 3 samples, median 10ms, longest 15ms"]);
}

#[test]
fn measured_commit_takes_three_messages() {
    let report = simulate(env!("CARGO_BIN_EXE_messages"), &format!("protocol = 'commit'{FIVE_MS}"));
    assert_latencies(&report, &[]);
    assert_eq!(report.times.last_us["commit"], 15_000);
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_messages");
    let roles = "protocol = 'mutex'\nroles = { processes = 3, wishes = 20 }";
    under_faults(program, roles, &["p1", "p2", "p3"], &[], 10..300, |run| {
        assert_eq!(run.report.outcome["granted"], run.count("ok"));
        assert!(run.count("failed") <= run.crashes("c"), "only the crash of its client fails a request");
        assert!(!run.has_finished || run.count("pending") == 0, "a finished run has no pending request");
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // The lock passes on every 5 ms, and at most 3 requests are granted without p1.
    let roles = "protocol = 'mutex'\nroles = { processes = 3, wishes = 20, think = '0ms', hold = '0ms' }";
    assert_outage(env!("CARGO_BIN_EXE_messages"), roles, "p1", 102..1_102, 15);
}

#[test]
fn network_table_keeps_fifo_unless_it_says_otherwise() {
    let passes = |seed: u64, fifo: &str| {
        let experiment = format!("protocol = 'bank'\nseed = {seed}\n[network]\ndelay = '1ms..20ms'\n{fifo}");
        Logged::of(env!("CARGO_BIN_EXE_messages"), &experiment, false).has_finished
    };

    assert!((1..=10).all(|seed| passes(seed, "")));
    assert!((1..=10).any(|seed| !passes(seed, "fifo = false")));
}
