//! Compiles one submission, and runs its graded tests.

pub(crate) mod compile;
pub(crate) mod grader;
pub(crate) mod harness;
pub(crate) mod plan;
pub(crate) mod seeds;
pub(crate) mod setup;
mod shared_build;
pub(crate) mod slot;
pub(crate) mod time_limits;
