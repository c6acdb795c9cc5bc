//! Part C: Lamport's distributed mutual exclusion algorithm (Lamport 1978, "Ordering the Events Totally").
//! Provided code.
//!
//! Several processes share one resource without a coordinator. Each keeps a queue of requests that is sorted
//! by Lamport timestamp (the total order `⇒`), so all processes agree on which request is next. The paper's
//! conditions I to III (mutual exclusion, grants in request order, and liveness) are the invariants C4, C5
//! and C7 in [`rules`].
//!
//! | module | contents |
//! |---|---|
//! | [`process`] | the five rules of the algorithm |
//! | [`rules`] | a monitor for the invariants |
//! | [`setup`] | cluster parameters, faults and the liveness goal |

pub mod process;
pub mod rules;
pub mod setup;

pub use process::{Message, Mutex, Output, Pace, Timer, View};
pub use rules::Exclusion;
