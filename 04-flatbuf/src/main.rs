//! The `flatbuf` command-line program. Provided code.

mod commands;

use clap::{Parser, Subcommand};
use commands::experiment::Roles;
use commands::{compatible, publish, read, show, subscribe, write};
use simnet::lab::programs;
use simnet::report::USAGE_ERROR;
use simnet::text::{check_stdout, warn};
use std::process::ExitCode;

/// Publish and subscribe to FlatBuffers over ZeroMQ, and inspect buffers and schemas.
#[derive(Parser)]
#[command(name = "flatbuf", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Publish a series of samples, followed by the END marker.
    Publish(publish::Arguments),
    /// Receive samples until the END marker, and report missed samples and latencies.
    Subscribe(subscribe::Arguments),
    /// Print an annotated hex dump of a buffer.
    Show(show::Arguments),
    /// Verify a `Topic` or `Station.Message` buffer, and print its contents or why it is rejected.
    Read(read::Arguments),
    /// Serialize one sample to a file.
    Write(write::Arguments),
    /// Check whether a new version of a schema is compatible with the old one.
    Compatible(compatible::Arguments),
    #[command(flatten)]
    Experiment(Box<programs::Command>),
}

pub(crate) fn main() -> ExitCode {
    simnet::local::todo::exit_at_todo();
    let done = match Arguments::parse().command {
        Command::Publish(arguments) => publish::publish(&arguments),
        Command::Subscribe(arguments) => subscribe::subscribe(&arguments),
        Command::Show(arguments) => show::show(&arguments),
        Command::Read(arguments) => read::read(&arguments),
        Command::Write(arguments) => write::write(&arguments),
        Command::Compatible(arguments) => compatible::compatible(&arguments),
        Command::Experiment(command) => command.execute::<Roles>(),
    };
    let done = done.and_then(|status| {
        check_stdout()?;
        Ok(status)
    });
    done.unwrap_or_else(|error| {
        warn(format_args!("error: {error:#}"));
        ExitCode::from(USAGE_ERROR)
    })
}
