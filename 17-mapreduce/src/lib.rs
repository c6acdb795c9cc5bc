//! MapReduce (Dean and Ghemawat, 2004): a batch job that recovers from failures by executing tasks again.
//! Provided code.
//!
//! # Files, in reading order
//!
//! | File | Contents |
//! |---|---|
//! | [`model`] | the programming model, partitioning and grouping |
//! | [`applications`] | word count and the inverted index |
//! | `job.rs` | the parameters of a job |
//! | `machine.rs` | the part of a worker that executes tasks |
//! | `store.rs` | the file system that holds the input and the output |
//! | `design/` | the coordinator, the worker and their messages |
//! | `node.rs` | all roles as one [`Process`](simnet::Process) |
//! | `rules.rs` | the invariants |
//! | `roles.rs`, `setup.rs` | the configuration of runs |
//! | [`functions`] | jobs with keys and values of their own, such as grep |
//! | `code.rs`, `runner/` | running a job on real files |

pub mod applications;
mod background;
mod code;
mod design;
mod encoding;
pub mod functions;
mod job;
mod machine;
pub mod model;
mod node;
mod region;
mod roles;
mod rules;
#[doc(hidden)]
pub mod runner;
mod setup;
mod store;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use job::Task;
pub use node::{Node, Output};
pub use roles::Roles;

use simnet::adversary::Adversary;
use simnet::campaign::TestId;
use simnet::lab::{Setup, Shell, TestCase};
use simnet::random::Purpose;
use simnet::{Random, Sim, Trial};

/// Simulates one job with random faults (a storm), followed by a fault-free phase in which it must end.
///
/// This function is not generic, so the simulation is compiled once, for both the binary and the tests.
pub fn storm(trial: &Trial) -> Sim<Node> {
    TestCase::<Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Runs the adversarial search, with a budget of `events` events.
///
/// # Panics
/// Panics with a shrunk counterexample if it finds one.
pub fn search(test: TestId, events: u64) {
    Adversary::new(test)
        .events(events)
        .run(|seed| Roles::draw_for_search(&mut Random::new(seed, Purpose::Swarm)).target());
}

/// Returns the command line that all labs share.
///
/// It is `#[inline]` so that it is compiled with the binary, which grading does not need to build.
#[inline]
pub fn shell() -> Shell {
    Shell::new("17-mapreduce", "mapreduce", "MapReduce: recovery by recomputation")
        .protocol::<Roles>()
        .with_search::<Roles>()
}
