//! Traces of runs, and their space-time diagrams for the terminal and the browser.
//!
//! **Invariant:** recording does not change a run.

pub mod diagram;
pub mod labels;
pub mod page;
pub mod record;
pub mod trace;
pub(crate) mod world_kind;
