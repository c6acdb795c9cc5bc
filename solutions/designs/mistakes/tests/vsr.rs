//! Runs the graded tests of lab 13 on the small VSR design.

// Lab 13's tests import `multipaxos::design`. This alias makes that path refer to the design in this crate.
extern crate self as multipaxos;

#[path = "../../tests/common/graded.rs"]
mod graded;

pub use judge::*;
pub use mistakes::vsr as design;
