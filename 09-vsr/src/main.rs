//! The `vsr` command line. Provided code.

#[path = "front/client.rs"]
mod client;
#[path = "front/commands.rs"]
mod commands;

use std::process::ExitCode;

/// The subcommands that this lab adds to the shared command line.
#[derive(clap::Subcommand)]
enum StoreCommand {
    /// Run one server of a replicated key-value store: vsr server -members A:1,B:1,C:1 -id 0
    Server(commands::RawArgs),
    /// Read GET, SET and GROUP commands from stdin: vsr client -members A:1,B:1,C:1
    Client(commands::RawArgs),
}

pub(crate) fn main() -> ExitCode {
    vsr::shell().main(|command| match command {
        StoreCommand::Server(args) => commands::serve(args),
        StoreCommand::Client(args) => client::ask(args),
    })
}
