//! Runs a `#[tokio::test]` function as the only program of a simulation, once for each of several seeds.

use super::faults::{FaultSet, ProgramFault};
use super::{Ends, Program, Programs, current_node, locked, output, system_calls, with_kernel};
use crate::campaign::{Campaign, TestId, Trial};
use crate::judge::monitor::Violation;
use crate::judge::panics;
use crate::judge::report::wall_clock;
use crate::sim::Sim;
use serde::Serialize;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

const SEEDS: u64 = 16;
/// The environment variable that lists the faults that a seed may enable.
const FAULTS_VARIABLE: &str = "SIMNET_FAULTS";
/// The faults that occur on a healthy machine, in a process that does not crash.
const DEFAULT_FAULTS: [ProgramFault; 2] = [ProgramFault::ShortIo, ProgramFault::TaskOrder];
/// The simulated time within which a test must finish: 10 years.
const TIMEOUT: Duration = Duration::from_hours(10 * 365 * 24);
/// The number of events after which a test counts as stuck, although a periodic timer keeps it busy.
const MAX_EVENTS: u64 = 2_000_000;
/// For how many milliseconds simulated time follows real time while a real thread is running.
const MAX_REAL_MS: u32 = 10_000;
const MILLISECOND: Duration = Duration::from_millis(1);

/// The output of a test function that has returned.
#[derive(Clone, Debug, Serialize)]
struct Returned;

/// Runs the body of a `#[tokio::test]`. Each seed has a fresh process, because the test was written to run once per
/// process, and may for example install a global logger.
///
/// # Panics
/// Panics if the test fails or does not finish with some seed.
pub fn run_tokio_test<F: Future<Output: Ends> + 'static>(id: TestId, body: fn() -> F) {
    let candidates = faults_from_environment();
    let command = match std::env::var(FAULTS_VARIABLE) {
        Ok(_) => format!("{FAULTS_VARIABLE}={} cargo test", candidates.to_string().replace(' ', "")),
        Err(_) => "cargo test".to_owned(),
    };
    // With one thread, the output of the seeds is not interleaved.
    let campaign = Campaign::new(id).seeds(SEEDS).threads(1).repeated_by(&command);
    campaign.verdict_only().in_fresh_processes().run(|trial| run_seed(trial, candidates, body));
}

fn faults_from_environment() -> FaultSet {
    let Ok(list) = std::env::var(FAULTS_VARIABLE) else { return DEFAULT_FAULTS.into_iter().collect() };
    let mut faults = FaultSet::default();
    for name in list.split(',').map(str::trim).filter(|name| !name.is_empty()) {
        let Some(fault) = ProgramFault::ALL.iter().find(|fault| fault.kind() == name) else {
            let all: FaultSet = ProgramFault::ALL.iter().copied().collect();
            panic!(
                "unknown fault `{name}` in {FAULTS_VARIABLE}: expected a list, which may be empty, of {all}"
            );
        };
        faults = faults.with(*fault);
    }
    faults
}

fn run_seed<F: Future<Output: Ends> + 'static>(
    trial: &Trial,
    candidates: FaultSet,
    body: fn() -> F,
) -> Sim<Program> {
    let faults = candidates.sample(trial.seed);
    let mut programs = Programs::new();
    locked(&programs.settings).allows_caught_panics = true;
    programs.node("test", move || report_end(body()));

    let mut sim = trial.sim(&with_kernel(programs.cluster, faults));
    run_to_end(&mut sim);
    // The campaign runs a failing seed several times, but records it only once.
    if trial.record && sim.violation().is_some() && !faults.is_empty() {
        eprintln!("seed {} has the program faults {faults}; `{FAULTS_VARIABLE}=` turns them off", trial.seed);
    }
    sim
}

/// Runs the test's future, and outputs [`Returned`] or reports its panic as a violation.
async fn report_end(body: impl Future<Output: Ends>) {
    let mut body = pin!(async { body.await.end() });
    let result = poll_fn(|context| match catch_unwind(AssertUnwindSafe(|| body.as_mut().poll(context))) {
        Ok(poll) => poll.map(Ok),
        Err(panic) => Poll::Ready(Err(panics::message(&*panic))),
    });
    match result.await {
        Ok(()) => output(Returned),
        Err(message) => current_node::with(|current| {
            current.violation.get_or_insert(message);
        }),
    }
}

fn has_returned(sim: &Sim<Program>) -> bool {
    sim.outputs().iter().any(|record| record.output.get::<Returned>().is_some())
}

/// Runs until the test function has returned, and reports a violation if it does not.
#[allow(clippy::disallowed_methods, reason = "a real thread needs real time")]
fn run_to_end(sim: &mut Sim<Program>) {
    let mut real_ms = 0;
    // The real time that has been slept, but not yet simulated. A sleep takes longer than requested.
    let mut slept = Duration::ZERO;
    while sim.violation().is_none() && !has_returned(sim) {
        if system_calls::has_real_threads() && real_ms < MAX_REAL_MS {
            // Let simulated time follow real time, so that the real thread can keep up.
            if slept < MILLISECOND {
                let before = wall_clock();
                std::thread::sleep(MILLISECOND);
                slept += wall_clock() - before;
            }
            sim.run_until(MILLISECOND, has_returned);
            slept = slept.saturating_sub(MILLISECOND);
            real_ms += 1;
            continue;
        }

        let stopped_early = sim.run_until(TIMEOUT, |sim| {
            let must_wait = system_calls::has_real_threads() && real_ms < MAX_REAL_MS;
            has_returned(sim) || must_wait || sim.events() >= MAX_EVENTS
        });
        let is_stuck = !stopped_early || sim.events() >= MAX_EVENTS;
        if sim.violation().is_none() && !has_returned(sim) && is_stuck {
            let got = format!("it has not after {} events: {}", sim.events(), sim.waits().join("; "));
            sim.violate(Violation::new("the test finishes", "the test function returns", got));
        }
    }
}
