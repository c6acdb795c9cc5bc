//! Part C: logical clocks (Leslie Lamport, *Time, Clocks, and the Ordering of Events in a Distributed
//! System*, CACM 1978). Provided code.
//!
//! The events of one process are ordered, and a message is sent before it is received. The
//! **happened-before** relation, `a → b`, is the transitive closure of these two orders. Two events are
//! **concurrent** if neither happened before the other, regardless of wall-clock time.
//!
//! | module | contents |
//! |---|---|
//! | [`lamport`] | Lamport clocks, and the total order `⇒` that extends `→` |
//! | [`vector`] | vector clocks, which capture `→` exactly |
//! | [`gossip`] | a workload that generates events |
//! | [`rules`] | a monitor that compares the clocks with the definition of `→` |
//! | [`setup`] | cluster parameters, faults and the liveness goal |

pub mod gossip;
pub mod lamport;
pub mod rules;
pub mod setup;
pub mod vector;

pub use gossip::{Event, Gossip, Message, Stamps};
pub use lamport::{LamportClock, Stamp};
pub use rules::ClockConditions;
pub use vector::VectorClock;
