//! The `multipaxos` command line. Provided code.

use simnet::lab::NoCommands;
use std::process::ExitCode;

pub(crate) fn main() -> ExitCode {
    multipaxos::shell().main(|command: NoCommands| match command {})
}
