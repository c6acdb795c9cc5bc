//! Runs the graded tests of lab 13 on lab 10's Raft.

// Lab 13's tests import `multipaxos::design`. This alias makes that path refer to the design in this crate.
extern crate self as multipaxos;

#[path = "../common/mod.rs"]
pub mod common;
pub mod design;

pub use judge::*;
