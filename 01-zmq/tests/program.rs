//! Tests of the `zmq` command: the conformance test that all labs share, and the middleware's own checks of a
//! run.

use simnet::lab::hand_calculation::{
    FIVE_MS, Logged, assert_latencies, assert_outage, simulate, under_faults,
};
use simnet::lab::{Setup, conformance};
use simnet::monitor::Judgement;
use simnet::sim::TimedOutput;
use simnet::{NodeId, Time};
use std::process::Command;
use std::time::Duration;
use zmq::middleware::config::Dissemination;
use zmq::middleware::message::{Asked, from_bytes};
use zmq::middleware::setup::Roles;
use zmq::middleware::turn::Output;

#[test]
fn middleware_passes_the_conformance_test() {
    conformance::check::<Roles>("01-zmq", env!("CARGO_BIN_EXE_zmq"), env!("CARGO_TARGET_TMPDIR"));
}

#[test]
fn missed_sample_is_a_violation_only_on_a_lossless_timely_network() {
    let missed = Output::Heard { received: 4, missed: 1 };
    let reported = [TimedOutput { at: Time::ZERO, node: NodeId(3), output: missed }];
    // A subscriber waits 4 × 60 ms for a missing sample.
    let direct = Roles::default();
    let broker = Roles { dissemination: Dissemination::Broker, ..Roles::default() };
    for (roles, longest_ms, is_broken) in [
        (&direct, Some(239), true),
        (&direct, Some(240), false),
        (&broker, Some(119), true),
        (&broker, Some(120), false),
        (&direct, None, false),
    ] {
        let judged = roles.judge_with_delay(longest_ms.map(Duration::from_millis), &reported);
        assert_eq!(matches!(judged, Judgement::Broken(_)), is_broken, "{roles}, {longest_ms:?}: {judged:?}");
    }
}

#[test]
fn error_for_a_long_unknown_field_is_short() {
    let request = format!("{{\"{}\":1}}", "é".repeat(1000));
    let why = from_bytes::<Asked>("a request", request.as_bytes()).unwrap_err();
    assert!(why.len() < 300 && why.contains("expected a request"), "{why}");
}

#[test]
fn simulation_refuses_too_many_samples() {
    let experiment = format!("{}/many.toml", env!("CARGO_TARGET_TMPDIR"));
    let roles = "limit = \"100ms\"\n[roles]\npublisher_topics = 9\niterations = 1000000\n";
    std::fs::write(&experiment, roles).expect("the temporary directory should be writable");
    for (world, expected) in [("sim", "publishers × publisher_topics"), ("local", "5 nodes run")] {
        let mut zmq = Command::new(env!("CARGO_BIN_EXE_zmq"));
        let output = zmq.args(["run", "--on", world, "--experiment", &experiment]).output();
        let output = output.expect("the binary was built with this test");
        let stderr = String::from_utf8_lossy(&output.stderr);
        // How far the local run gets within its limit depends on the machine, so only its start is checked.
        assert!(world == "local" || output.status.code() == Some(2), "{world}: {stderr}");
        assert!(stderr.contains(expected), "{world}: {stderr}");
    }
}

#[test]
fn measured_sample_takes_one_message_directly_and_two_through_the_broker() {
    // 2 publishers send 2 samples of each of the 9 topics to 3 subscribers.
    let roles = "[roles]\nsubscribers = 3\npublisher_topics = 9\nsubscriber_topics = 9\niterations = 2";
    for (dissemination, ms) in [("Direct", 5), ("Broker", 10)] {
        let report = simulate(
            env!("CARGO_BIN_EXE_zmq"),
            &format!("{roles}\ndissemination = '{dissemination}'{FIVE_MS}"),
        );
        assert_latencies(
            &report,
            &[&format!("Received latency: 108 samples, median {ms}ms, longest {ms}ms")],
        );
        let sentence =
            format!("12 samples: p50 {ms}.000 ms, p90 {ms}.000 ms, p99 {ms}.000 ms, max {ms}.000 ms");
        assert_eq!(report.outcome["latency"]["humidity"], sentence);
        assert_eq!(report.outcome["measures"]["humidity"]["p99_us"], 1_000 * ms);
    }
}

#[test]
fn operations_add_up_under_faults() {
    let program = env!("CARGO_BIN_EXE_zmq");
    let roles = "roles = { subscribers = 3, dissemination = 'Broker', iterations = 40 }";
    under_faults(program, roles, &["b", "pub1", "sub1", "sub2"], &["sub3", "pub2"], 300..900, |run| {
        let outcome = &run.report.outcome;
        let topics = outcome["measures"].as_object().unwrap().values();
        assert_eq!(topics.map(|topic| topic["count"].as_u64().unwrap()).sum::<u64>(), run.count("ok"));

        // A restart resets a subscriber's counters.
        for (name, heard) in
            outcome["heard"].as_object().unwrap().iter().filter(|(name, _)| run.crashes(name) == 0)
        {
            let count = |outcome| run.count_if(|row| row.receiver == *name && row.outcome == outcome);
            assert_eq!(
                *heard,
                serde_json::json!({"received": count("ok"), "missed": count("failed")}),
                "{name}"
            );
        }
    });
}

#[test]
fn measured_outage_has_its_known_length() {
    // A publisher sends every 20 ms.
    let roles = "roles = { dissemination = 'Broker', iterations = 100 }";
    assert_outage(env!("CARGO_BIN_EXE_zmq"), roles, "b", 502..1_502, 20);
}

#[test]
fn samples_behind_a_loss_keep_their_start_and_their_latency() {
    let experiment = "faults = [{ fault = 'isolate', node = 'b', at = '2s', duration = '2s' }]\n\
        topology = { delay = '2ms' }\n[roles]\npublishers = 1\nsubscribers = 1\ndissemination = 'Broker'\n\
        publisher_topics = 1\nsubscriber_topics = 9\niterations = 250";
    let run = Logged::of(env!("CARGO_BIN_EXE_zmq"), experiment, false);

    assert_eq!((run.count("ok"), run.count("failed")), (150, 100));
    assert!(
        run.rows.array_windows().all(|[first, second]| second.start_us - first.start_us == 20_000),
        "{:?}",
        run.rows
    );
    assert_eq!(run.count_if(|row| row.latency_us == Some(8_000)), 150);
    // The subscriber delivers nothing from the first loss until it gives up, after the last sample.
    let first_loss = run.rows.iter().find(|row| row.outcome == "failed").unwrap();
    assert_eq!(run.report.times.silences_us[0], (first_loss.start_us, run.rows[249].end_us.unwrap()));
    assert!(run.report.notes[0].starts_with("faults[0] (`isolate`) loses messages in the simulation"));
}
