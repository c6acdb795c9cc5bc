//! A ZooKeeper-compatible coordination service: a tree of small data nodes, called znodes, that distributed
//! programs use to coordinate. Provided code.
//!
//! Each write request becomes a [transaction](tree::Transaction), which the [server] logs and applies before
//! it replies. A client's session survives reconnections, and its ephemeral znodes are deleted when it ends.
//! Watches notify clients of changes. From these primitives, clients build [recipes] such as locks, barriers
//! and queues.
//!
//! | module | contents |
//! |---|---|
//! | [`tree`] | the state machine: znodes, versions, sessions |
//! | [`znode`], [`path`], [`acl`] | the znode map, path syntax, access control |
//! | [`watches`] | the table of watches, and the events that they trigger |
//! | [`server`] | connections, session expiration, the log and snapshots |
//! | [`zk`] | the client API that recipes use |
//! | [`recipes`], [`store`] | locks, barriers, queues, groups; a storage service that a lock protects |
//! | [`client`], [`workload`] | the simulated client, and the programs that it runs |
//! | [`request`], [`message`], [`error`] | requests, replies and errors |
//! | [`node`], [`rules`], [`setup`] | the process type, the invariants, and the test clusters |
//! | [`front`] | ZooKeeper's wire protocol, the client for real servers, and the command line |
//!
//! # Example
//!
//! This is `examples/lead.rs`. `examples/watch.rs` sets a znode, or watches it.
//!
#![cfg_attr(all(doc, not(doctest)), doc = concat!("```\n", include_str!("../examples/lead.rs"), "```"))]

#[cfg(not(unix))]
compile_error!(
    "lab 06, which labs 10 to 12 and 14 import, needs the system calls of Unix; next: on Windows, work inside WSL (https://learn.microsoft.com/windows/wsl/install)"
);

pub mod acl;
pub mod client;
pub mod error;
pub mod front;
mod labels;
pub mod message;
pub mod node;
mod operations;
pub mod path;
pub mod recipes;
pub mod request;
pub mod rules;
pub mod server;
pub mod setup;
pub mod store;
pub mod tree;
pub mod watches;
pub mod workload;
pub mod zk;
pub mod znode;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use message::Message;

/// Simulates one run with random faults (a storm) for the trial's seed, followed by a fault-free phase.
/// Instantiating the simulator here means that it is compiled once, rather than separately for the program
/// and each test.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<node::Node> {
    simnet::lab::TestCase::<setup::Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Returns the command-line interface with the subcommands that all labs share. It is `#[inline]` so that its
/// code is generated with the binary, which grading does not build.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("06-coordination", "coordination", "A ZooKeeper-compatible coordination service")
        .protocol::<setup::Roles>()
}
