//! An open-design lab: a specification of a replicated log, and a judge that tests any protocol against it.
//! Provided code.
//!
//! The protocol is in [`design`], and every message, timer and stored record in it is the student's choice.
//! The rest of this crate is generic over the [`Design`] trait. It sees the commands and responses of the
//! clients, and the [`Status`] and [`Slot`]s that the servers report, but it never interprets a message.
//!
//! # Modules, in reading order
//!
//! | Module | Contents |
//! |---|---|
//! | [`interface`] | the trait that a design implements |
//! | [`store`] | the key-value store that the servers replicate |
//! | [`design`] | the protocol |
//! | [`rules`] | the invariants, and the monitor that checks them |
//! | [`node`] | the wrapper that submits commands to a design and records what it reports |
//! | [`workload`] | the commands that clients submit |
//! | [`setup`] | cluster parameters, and runs with random faults |
//! | [`harness`] | the operations from which the graded tests are written |
//! | [`nemesis`] | faults that are injected at the worst moments |
//! | [`search`] | the adversarial search for safety violations |
//! | [`costs`] | efficiency measurements and their budgets |

mod anomaly;
pub mod costs;
pub mod design;
pub mod harness;
pub mod interface;
mod labels;
pub mod nemesis;
pub mod node;
pub mod rules;
pub mod search;
pub mod setup;
pub mod store;
pub mod workload;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use interface::{Config, Design, Digest, Slot, Status};
pub use store::{Command, Response, Store};

/// Simulates one run with random faults (a storm) for the trial's seed, followed by a fault-free phase.
///
/// This function is not generic, so the simulation is compiled once, for both the binary and the tests.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<node::Observed<design::Node>> {
    simnet::lab::TestCase::<setup::Lab<design::Node>>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Runs the search of the graded tests on [`design`]. Like [`storm`], it is not generic, so that the search is
/// compiled once.
#[doc(hidden)]
pub fn search_design(test: simnet::campaign::TestId, scope: search::Scope, events: u64) {
    search::search::<design::Node>(test, scope, events);
}

/// Returns the command line that all labs share.
///
/// It is `#[inline]` so that it is compiled with the binary, which grading does not need to build.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("13-multipaxos", "multipaxos", "A replicated log of your own design")
        .protocol::<setup::Lab<design::Node>>()
        .with_search::<setup::Lab<design::Node>>()
}
