//! Recipes: coordination primitives that clients build from znodes, sessions and watches (ZooKeeper paper,
//! §2.4). Provided code.
//!
//! The server knows nothing about locks or barriers. A recipe is a convention among clients about which
//! znodes to create and watch.

pub mod barrier;
pub mod group;
pub mod lock;
pub mod original;
pub mod queue;
