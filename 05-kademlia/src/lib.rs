//! Lab 05: Kademlia, a distributed hash table. Provided code.
//!
//! Petar Maymounkov and David Mazières, *Kademlia: A Peer-to-Peer Information System Based on the XOR
//! Metric*, 2002. Thousands of nodes store key-value pairs without a coordinator. Each node knows only O(log
//! n) others, and can find any value in O(log n) hops.
//!
//! - [`id`]: nodes and keys share one id space, in which distance is XOR.
//! - [`bucket`], [`table`]: a node keeps k contacts per distance range, and prefers long-lived ones.
//! - [`lookup`]: an iterative lookup queries ever closer nodes until it has found the k closest.
//! - [`upkeep`]: a node joins by looking up its own id, and refreshes buckets that were idle for an hour.
//! - [`values`], [`answer`], [`search`]: a value is stored on the k nodes closest to its key. One of them
//!   republishes it every hour. It expires after 24 hours unless its original publisher renews it.
//!
//! [`peer`] combines these into a node, [`client`] generates a workload, and [`rules`] checks the invariants.
//! [`front::dht`] runs a node on a real network, and [`front::discovery`] uses it to let lab 01's subscribers
//! find publishers by topic.
//!
//! # Example
//!
//! This is `examples/put_get.rs`.
//!
#![cfg_attr(all(doc, not(doctest)), doc = concat!("```\n", include_str!("../examples/put_get.rs"), "```"))]

pub mod answer;
pub mod bucket;
pub mod client;
pub mod contact;
pub mod disk;
pub mod front;
pub mod id;
mod labels;
pub mod lookup;
pub mod message;
pub mod node;
mod operations;
pub mod peer;
pub mod picture;
mod poll;
pub mod rules;
pub mod search;
pub mod setup;
pub mod table;
pub mod upkeep;
pub mod value;
pub mod values;
pub mod wire;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

pub use contact::{Address, Contact};
pub use id::Id;
pub use message::Message;
pub use node::Node;
pub use peer::{Peer, Settings};
pub use value::Value;

/// Runs one storm (a simulation with random faults), followed by a fault-free phase. The function is in the
/// library so that the generic simulator is compiled once, instead of in the binary and in each test.
pub fn storm(trial: &simnet::Trial) -> simnet::Sim<node::Node> {
    simnet::lab::TestCase::<setup::Roles>::from_seed(trial.seed).check_safety_and_liveness(trial)
}

/// Returns the subcommands that every lab's program has, such as `run`. It is `#[inline]` so that its code is
/// generated only for the binary, which grading does not build.
#[inline]
pub fn shell() -> simnet::lab::Shell {
    simnet::lab::Shell::new("05-kademlia", "kademlia", "A distributed hash table").protocol::<setup::Roles>()
}
