//! The core of `cargo course`: it finds a lab, builds it, runs it once and displays the run. The `course`
//! package builds all other commands on top of this crate.

pub mod cargo;
pub mod default_experiment;
pub mod evidence;
pub mod failures;
pub mod kubernetes;
pub mod lab;
pub mod limits;
pub mod link_defaults;
pub mod links;
pub mod measures;
pub mod network;
pub mod picture;
pub mod prints;
pub mod program;
pub mod run;
pub mod running;
pub mod seed;
pub mod shape;
pub mod show;
pub mod spacetime;
pub mod study;
pub mod subject;
#[cfg(unix)]
pub mod sudo;
pub mod sweep;
pub mod workspace;

// This dependency only selects features, and Cargo would otherwise report it as unused.
use workspace_hack as _;

use simnet::text::warn;
use std::process::ExitCode;

/// Converts a command's result to an exit code. An error is printed to stderr and gives status 2.
pub fn ended(done: anyhow::Result<u8>) -> ExitCode {
    match done {
        Ok(status) => ExitCode::from(status),
        Err(error) => {
            warn(format_args!("error: {error:#}"));
            ExitCode::from(2)
        }
    }
}
