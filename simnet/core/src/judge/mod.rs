//! Judging a run: the rules watched, clients' histories, counters, its report; tests of one node alone.

pub mod calls;
mod crowd;
pub mod history;
pub mod linearizability;
pub mod monitor;
pub mod panics;
pub(crate) mod patience;
pub mod report;
pub mod rule;
pub mod solo;
pub mod tally;
