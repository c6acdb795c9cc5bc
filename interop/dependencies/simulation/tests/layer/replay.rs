//! A campaign promises a replay only if the seed also fails in a new process.

use crate::{run_alone, run_test};
use simnet::program::Program;
use simnet::{Campaign, Sim, Trial, this_test};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// Whether an earlier run in this process has filled a cache. Each ignored test runs in a process of its own.
static IS_CACHED: AtomicBool = AtomicBool::new(false);

fn fails_if_cached(trial: &Trial) -> Sim<Program> {
    run_alone(trial, async || assert!(!IS_CACHED.swap(true, Relaxed), "the cache is empty: it is not"))
}

/// Returns what the ignored test `name` prints when it fails.
fn report_of(name: &str) -> String {
    let run = run_test(&format!("replay::{name}"), &[("SIMNET_KEPT", "0")]);
    assert!(!run.has_passed, "{}", run.printed);
    run.printed
}

fn assert_replays(name: &str, seed: &str) {
    let report = report_of(name);
    assert!(report.contains(&format!("replay: SIMNET_SEED={seed} ")), "{report}");
    assert!(!run_test(&format!("replay::{name}"), &[("SIMNET_SEED", seed), ("SIMNET_KEPT", "0")]).has_passed);
}

#[test]
#[ignore = "another test runs it and reads its failure"]
fn needs_an_earlier_seed() {
    Campaign::new(this_test!()).seeds(2).threads(1).run(fails_if_cached);
}

#[test]
fn a_failure_that_needs_an_earlier_seed_has_no_replay_command() {
    let report = report_of("needs_an_earlier_seed");
    assert!(report.contains("violated no invariant in a new process"), "{report}");
    assert!(report.contains("in_fresh_processes") && !report.contains("SIMNET_SEED="), "{report}");
}

#[test]
#[ignore = "another test runs it and reads its failure"]
fn needs_an_earlier_campaign() {
    Campaign::new(this_test!()).seeds(1).run(fails_if_cached);
    Campaign::new(this_test!()).seeds(1).run(fails_if_cached);
}

#[test]
fn the_new_process_runs_earlier_campaigns_as_the_replay_command_does() {
    assert_replays("needs_an_earlier_campaign", "0");
}

#[test]
#[ignore = "another test runs it and reads its failure"]
fn fails_with_other_values() {
    Campaign::new(this_test!()).seeds(2).threads(1).run(|trial| {
        let seed = trial.seed;
        run_alone(trial, move || async move {
            let was_cached = IS_CACHED.swap(true, Relaxed);
            assert!(seed == 0, "the seed is 0: it is {seed}, and was_cached is {was_cached}");
        })
    });
}

#[test]
fn a_replay_that_fails_with_other_values_is_offered_as_such() {
    assert_replays("fails_with_other_values", "1");
    let report = report_of("fails_with_other_values");
    assert!(report.contains("not shrunk: in a new process"), "{report}");
}

#[test]
#[ignore = "another test runs it and reads its failure"]
fn sets_up_only_once() {
    assert!(std::env::var_os("SIMNET_FRESH_PROCESS").is_none(), "the port is in use");
    Campaign::new(this_test!()).seeds(2).threads(1).run(fails_if_cached);
}

#[test]
fn a_replay_that_could_not_be_tried_is_not_promised() {
    let report = report_of("sets_up_only_once");
    assert!(report.contains("rule broken: the cache is empty"), "{report}");
    assert!(report.contains("may not repeat: a new process") && !report.contains("  replay: "), "{report}");
}
