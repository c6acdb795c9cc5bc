//! The checks that a lab's tests run against its binary.

pub mod conformance;
#[doc(hidden)]
pub mod hand_calculation;
pub mod scenarios;
