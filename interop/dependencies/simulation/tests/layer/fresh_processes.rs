//! `Campaign::in_fresh_processes` gives every run the initial value of every `static`.

use crate::{run_alone, run_test};
use futures_util::future::ready;
use simnet::program::{Program, Programs, output};
use simnet::{Campaign, Sim, Trial, this_test};
use std::panic::catch_unwind;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio_stream::{StreamExt, StreamMap};

#[test]
fn a_static_repeats_only_in_fresh_processes() {
    static RUNS: AtomicU64 = AtomicU64::new(0);
    let run = |trial: &Trial| run_alone(trial, async || output(RUNS.fetch_add(1, Relaxed)));

    let panic =
        catch_unwind(|| Campaign::new(this_test!()).seeds(3).must_repeat(run)).expect_err("a difference");
    let message = panic.downcast_ref::<String>().expect("a message");
    assert!(message.starts_with("rule broken: the same seed produces the same run"), "{message}");

    Campaign::new(this_test!()).seeds(3).in_fresh_processes().must_repeat(run);
}

/// Outputs the choices of `futures::select!` and `StreamMap`, and the order in which a `watch` wakes its receivers.
async fn choices_from_counters() {
    let mut streams = StreamMap::from_iter((0..5).map(|key| (key, tokio_stream::iter(0..4))));
    while let Some((key, _)) = streams.next().await {
        output(key);
        output(futures_util::select! { first = ready(1) => first, second = ready(2) => second });
    }

    let (sender, receiver) = watch::channel(());
    for number in 0..10 {
        let mut receiver = receiver.clone();
        tokio::spawn(async move { receiver.changed().await.map(|()| output(number)) });
    }
    yield_now().await;
    sender.send_replace(());
    yield_now().await;
}

#[test]
fn choices_that_are_seeded_from_a_counter_repeat() {
    let campaign = Campaign::new(this_test!()).seeds(3).in_fresh_processes();
    campaign.must_repeat(|trial| run_alone(trial, choices_from_counters));
}

/// A storm that fails if the receiver gets a datagram twice.
fn duplicates(trial: &Trial) -> Sim<Program> {
    let mut programs = Programs::new();
    programs.node("receiver", async || {
        let socket = UdpSocket::bind("0.0.0.0:9").await.expect("a port");
        let mut previous = None;
        let mut byte = [0];
        while socket.recv(&mut byte).await.is_ok() {
            assert!(previous != Some(byte), "a datagram arrives once: {byte:?} arrived twice");
            previous = Some(byte);
        }
    });
    programs.node("sender", async || {
        let socket = UdpSocket::bind("0.0.0.0:0").await.expect("a port");
        for number in 0..20 {
            _ = socket.send_to(&[number], "receiver:9").await;
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    });
    let mut sim = programs.in_a_storm(Duration::from_secs(1), trial);
    sim.run_for(Duration::from_secs(1));
    sim
}

#[test]
fn the_report_equals_that_of_a_campaign_in_this_process() {
    let here = Campaign::new(this_test!()).seeds(20).explore(duplicates);
    // Each fresh process also executes this assertion, with the report that it gets from its parent.
    assert!(!here.failures.is_empty());
    let fresh = Campaign::new(this_test!()).seeds(20).in_fresh_processes().explore(duplicates);
    assert_eq!(format!("{fresh:?}"), format!("{here:?}"));
}

#[test]
#[ignore = "another test runs it and reads its failure"]
fn fails() {
    Campaign::new(this_test!()).seeds(8).in_fresh_processes().run(duplicates);
}

/// Returns the rest of the first line that starts with `label`.
fn field<'a>(report: &'a str, label: &str) -> &'a str {
    let value = report.lines().find_map(|line| line.trim_start().strip_prefix(label));
    value.unwrap_or_else(|| panic!("no line starts with `{label}`: {report}"))
}

#[test]
fn a_failure_is_shrunk_and_its_seed_and_scenario_replay() {
    let name = "fresh_processes::fails";
    let first = run_test(name, &[]).printed;
    assert!(first.contains("A shorter run"), "{first}");

    let seed = field(&first, "replay: SIMNET_SEED=").split(' ').next().expect("a seed");
    let replayed = run_test(name, &[("SIMNET_SEED", seed)]).printed;
    assert_eq!(field(&replayed, "got: "), field(&first, "got: "));

    let played = run_test(name, &[("SIMNET_SCENARIO", field(&first, "scenario: "))]).printed;
    assert_eq!(field(&played, "rule broken: "), "a datagram arrives once");
}

#[test]
fn a_run_that_ends_its_process_fails_only_its_seed() {
    let report = Campaign::new(this_test!()).seeds(3).in_fresh_processes().explore(|trial| {
        if trial.seed == 1 {
            println!("the last words");
            std::process::exit(7);
        }
        run_alone(trial, async || ())
    });
    let [failure] = &report.failures[..] else { panic!("{report:?}") };
    assert_eq!((failure.seed, failure.violation.rule.as_str()), (1, "a run does not end its process"));
    assert!(failure.violation.got.contains("status: 7"), "{}", failure.violation);
    assert!(failure.violation.got.contains("the last words"), "{}", failure.violation);
}

#[test]
fn a_test_that_does_not_reach_its_campaign_again_is_reported() {
    if std::env::var_os("SIMNET_FRESH_PROCESS").is_some() {
        return;
    }
    let campaign = Campaign::new(this_test!()).seeds(1).in_fresh_processes();
    let report = campaign.explore(|trial| run_alone(trial, async || ()));
    assert_eq!(report.failures[0].violation.rule, "a fresh process reaches the campaign");
}
