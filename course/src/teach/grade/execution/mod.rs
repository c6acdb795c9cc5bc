//! Compiles one submission, and runs its graded tests.

mod build_script;
pub(crate) mod compile;
pub(crate) mod flatc;
pub(crate) mod grader;
pub(crate) mod harness;
mod libraries;
pub(crate) mod plan;
pub(crate) mod seeds;
pub(crate) mod setup;
mod shared_build;
pub(crate) mod slot;
pub(crate) mod time_limits;
pub(crate) mod unsandboxed;
pub(crate) mod worker;
