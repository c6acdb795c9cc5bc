//! `kademlia`: a distributed hash table from the command line. Provided code.

#[path = "front/commands.rs"]
mod commands;

use std::process::ExitCode;

pub(crate) fn main() -> ExitCode {
    kademlia::shell().main(commands::execute)
}
