//! The `metrics` program, which measures latencies and stores them as time series. Provided code.

mod commands;

use clap::{Parser, Subcommand};
use commands::experiment::Roles;
use commands::{publish, report, send, serve_check, subscribe};
use simnet::lab::programs;
use simnet::report::{USAGE_ERROR, print_error};
use simnet::text;
use std::process::ExitCode;

/// Measure message latencies, store them as time series, and report percentiles.
#[derive(Parser)]
#[command(name = "metrics", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Publish messages that carry their send time.
    Publish(publish::Arguments),
    /// Receive messages, and record the one-way latency of each.
    Subscribe(subscribe::Arguments),
    /// Print percentiles and rates from files or a database, and draw charts.
    Report(report::Arguments),
    /// Check a database's address, clock, token and bucket, without writing any points.
    ServeCheck(serve_check::Arguments),
    /// Send a leftover spool or a line protocol file to a database.
    Send(send::Arguments),
    #[command(flatten)]
    Experiment(programs::Command),
}

pub(crate) fn main() -> ExitCode {
    simnet::local::todo::exit_at_todo();
    let done = match Arguments::parse().command {
        Command::Publish(arguments) => publish::publish(&arguments),
        Command::Subscribe(arguments) => subscribe::subscribe(&arguments),
        Command::Report(arguments) => report::report(&arguments),
        Command::ServeCheck(arguments) => serve_check::serve_check(&arguments),
        Command::Send(arguments) => send::send(&arguments),
        Command::Experiment(command) => command.execute::<Roles>(),
    };
    let done = text::check_stdout().map_err(anyhow::Error::from).and(done);
    done.unwrap_or_else(|error| {
        print_error(format_args!("{error:#}"));
        ExitCode::from(USAGE_ERROR)
    })
}
