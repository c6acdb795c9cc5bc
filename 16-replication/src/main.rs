//! The `replication` command line. Provided code.

use simnet::lab::NoCommands;
use std::process::ExitCode;

pub(crate) fn main() -> ExitCode {
    replication::shell().main(|command: NoCommands| match command {})
}
