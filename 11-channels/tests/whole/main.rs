//! The ungraded simulation and command-line tests. They form one binary, so that it is linked only once.

#[path = "../harness/mod.rs"]
mod harness;

mod applications;
mod joining;
mod limits;
mod other_version;
mod overload;
mod program;
mod registrar;
mod service;
