//! The `sockets` binary. Provided code.

mod commands;

use commands::{client, compare, serve, stream};
use std::process::ExitCode;

/// The subcommands that are specific to this lab.
#[derive(clap::Subcommand)]
enum Command {
    /// Run a server that computes factorials over TCP or counts bytes over UDP
    Serve(serve::Arguments),
    /// Send requests to a server and report the round-trip times
    Client(client::Arguments),
    /// Compare how long the four concurrency models take to serve slow clients
    Compare(compare::Arguments),
    /// Measure the throughput of small messages with and without batching
    Stream(stream::Arguments),
}

pub(crate) fn main() -> ExitCode {
    sockets::shell().main(|command| match command {
        Command::Serve(arguments) => serve::serve(&arguments),
        Command::Client(arguments) => client::ask(&arguments),
        Command::Compare(arguments) => compare::compare(&arguments),
        Command::Stream(arguments) => stream::stream(&arguments),
    })
}
