//! Tests your tests: each function in `src/scenarios.rs` must pass on the correct deployment, and fail on a wrong one.

use anyhow::Result;
use paxos_containers::{Deployment, Flaw, scenarios};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::time::timeout;

/// How long one run of a scenario may take.
const RUN_LIMIT: Duration = Duration::from_secs(120);

/// Runs `scenario` on `deployment`. Panics if one of its assertions fails.
fn run(scenario: &impl AsyncFn(&Deployment) -> Result<()>, deployment: &Deployment) -> Result<()> {
    let result = Runtime::new()?.block_on(async { timeout(RUN_LIMIT, scenario(deployment)).await });
    result.unwrap_or_else(|_| anyhow::bail!("it did not end within {RUN_LIMIT:?}"))
}

/// Asserts that `scenario` passes on the correct deployment, and fails an assertion on the one with `flaw`.
fn assert_detects(scenario: impl AsyncFn(&Deployment) -> Result<()>, flaw: Flaw) {
    let correct = Deployment::new(None).unwrap();
    if let Err(error) = run(&scenario, &correct) {
        panic!("your test returned an error on the correct deployment: {error:#}");
    }

    let wrong = Deployment::new(Some(flaw)).unwrap();
    match catch_unwind(AssertUnwindSafe(|| run(&scenario, &wrong))) {
        Ok(Ok(())) => {
            panic!("your test passes on the wrong deployment {flaw:?}, where an assertion must fail")
        }
        Ok(Err(error)) => {
            panic!("your test returned an error on {flaw:?}, where an assertion must fail: {error:#}")
        }
        Err(_failed_assertion) => {}
    }
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_crash_test_detects_an_unreachable_acceptor() {
    assert_detects(scenarios::survives_a_crash, Flaw::AcceptorOnLoopback);
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_pause_test_detects_an_outdated_peer_list() {
    assert_detects(scenarios::waits_for_a_majority, Flaw::OutdatedPeerList);
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_restart_test_detects_state_in_memory() {
    assert_detects(scenarios::remembers_after_a_restart, Flaw::AcceptorsWithoutDataFlag);
}

#[test]
#[ignore = "needs a Docker engine and the image; run: docker/build 07"]
fn practical_replacement_test_detects_missing_volumes() {
    assert_detects(scenarios::remembers_after_a_replacement, Flaw::AcceptorsWithoutVolumes);
}
