//! Services that stay available during network partitions: gossip broadcast, CRDTs and transactions. Provided code.
//!
//! Nodes exchange Maelstrom's JSON messages, and the tests judge only what clients observe. You design the
//! state and the messages yourself, and may write a node in Rust or in any other language.
//!
//! | module | contents |
//! |---|---|
//! | [`node`] | the library that a Rust node is written against |
//! | [`echo`] | a complete example |
//! | [`broadcast`] | your solution to Parts A to C |
//! | [`crdt`] | your solution to Part D |
//! | [`transactions`] | your solution to Part E |
//! | [`runner`] | runs a test on the Rust node, or on the program that `external/commands.toml` selects |
//! | [`stdio`] | runs a Rust node on stdin and stdout, for `simtest` and Maelstrom |
//! | [`setup`] | runs the Rust nodes as real processes, in containers and on Mininet |

pub mod broadcast;
pub mod crdt;
mod driver;
pub mod echo;
pub mod node;
pub mod runner;
pub mod setup;
pub mod stdio;
pub mod transactions;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use driver::{RustNode, Service};

/// Runs a storm (a simulation with random faults) on the Rust node of a random service, followed by a
/// fault-free phase. This non-generic function lets the program and the tests share one compiled simulation.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<simtest::Node<RustNode>> {
    simnet::lab::TestCase::<setup::Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Returns the lab's command line. It is `#[inline]` so that it is compiled only with the binary.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("15-gossip", "gossip", "Gossip, CRDTs and totally available transactions")
        .protocol::<setup::Roles>()
}
