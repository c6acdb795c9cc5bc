//! The `shards` program: a sharded store for Redis clients, and its tools. Provided code.

use std::process::ExitCode;

pub(crate) fn main() -> ExitCode {
    shards::shell().main(shards::front::commands::execute)
}
