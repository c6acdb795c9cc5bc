//! Tests what the stand-in adds to the simulation: the interception layer, fresh processes and `#[tokio::test]`.

mod blocking;
mod clocks;
mod entropy;
mod escapes;
mod fresh_processes;
mod real_tokio;
mod replay;
mod tokio_tests;
mod wakers;

use simnet::program::{Ends, Program, Programs};
use simnet::{Sim, Trial};
use std::process::Command;
use std::time::Duration;

/// Runs `main` on a node called `alone` for 100 s, without faults.
fn run_alone<F>(trial: &Trial, main: impl Fn() -> F + Send + Sync + 'static) -> Sim<Program>
where
    F: Future<Output: Ends> + 'static,
{
    let mut programs = Programs::new();
    programs.node("alone", main);
    let mut sim = trial.sim(programs.cluster());
    sim.run_for(Duration::from_secs(100));
    sim
}

/// Returns the outputs that have the type `T`.
fn outputs<T: Clone + 'static>(sim: &Sim<Program>) -> Vec<T> {
    sim.outputs().iter().filter_map(|record| record.output.get()).collect()
}

/// The result of running one test in another process.
struct TestRun {
    has_passed: bool,
    /// The standard output, followed by the standard error.
    printed: String,
}

/// Runs the test `name` of this program, which may be an ignored one, with additional environment variables.
fn run_test(name: &str, environment: &[(&str, &str)]) -> TestRun {
    let mut command = Command::new(std::env::current_exe().expect("the test's program"));
    command.args([name, "--exact", "--include-ignored"]).envs(environment.iter().copied());
    let output = command.output().expect("the program starts");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(printed.contains("running 1 test"), "no test is called {name}: {printed}");
    TestRun { has_passed: output.status.success(), printed }
}
