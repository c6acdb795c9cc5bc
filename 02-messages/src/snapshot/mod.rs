//! Part D: distributed snapshots (K. Mani Chandy and Leslie Lamport, *Distributed Snapshots: Determining
//! Global States of Distributed Systems*, TOCS 1985). Provided code.
//!
//! No process can pause a distributed computation to read all states at one instant. Instead, markers that
//! travel on the same FIFO channels as the application messages define a consistent cut: if the snapshot
//! includes an event, it also includes that event's causes. The recorded state may never have occurred.
//! However, it is reachable from the state in which the snapshot started, and the state in which the snapshot
//! finished is reachable from it.
//!
//! | module | contents |
//! |---|---|
//! | [`computation`] | the interface to the underlying computation |
//! | [`recording`] | the local snapshot of one process |
//! | [`node`] | the marker rules |
//! | [`bank`] | a computation that conserves a total |
//! | [`diffusing`] | a computation whose termination is detected with snapshots |
//! | [`rules`] | monitors for the invariants |
//! | [`setup`] | cluster parameters, faults and the liveness goals |

pub mod bank;
pub mod computation;
pub mod diffusing;
pub mod node;
pub mod recording;
pub mod rules;
pub mod setup;

pub use bank::{Bank, Transfer};
pub use computation::{Computation, Global, SnapshotId};
pub use diffusing::{Diffusing, Work};
pub use node::{Message, Node, Output, Plan, Timer};
pub use recording::{Channel, Part, Recording};
pub use rules::{Cuts, Money, Termination};
