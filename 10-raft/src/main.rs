//! The `raft` program: a replicated key-value store and its tools. Provided code.

#[path = "front/commands/mod.rs"]
mod commands;

use std::process::ExitCode;

pub(crate) fn main() -> ExitCode {
    raft::shell().main(commands::execute)
}
