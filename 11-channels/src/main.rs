//! The `channels` program, which runs the lab's protocol in any world. Provided code.

use simnet::lab::NoCommands;
use std::process::ExitCode;

pub(crate) fn main() -> ExitCode {
    channels::shell().main(|command: NoCommands| match command {})
}
