//! The ungraded tests. They form one binary, so that they are linked once and run in parallel.

mod commands;
mod details;
mod group;
#[path = "../../src/losses.rs"]
mod losses;
mod program;

// `losses` imports these from the root of its crate.
use mcast::{Output, Tsi};
