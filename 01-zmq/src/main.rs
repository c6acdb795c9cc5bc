//! The `zmq` program, which runs each of ZeroMQ's messaging patterns from the command line. Provided code.

mod commands;

use clap::Subcommand;
use commands::{
    broker, hello, joiner, middleware, monitor, pipeline, pirate, proxy, sensors, tiers, weather,
};
use simnet::lab::block_on;
use simnet::text::check_stdout;
use std::process::ExitCode;

/// The subcommands that are specific to this lab.
#[derive(Subcommand)]
enum LabCommand {
    /// Request-reply with REQ and REP (Part A).
    #[command(subcommand)]
    Hello(hello::Role),
    /// Publish-subscribe with XPUB and SUB (Part A).
    #[command(subcommand)]
    Weather(weather::Role),
    /// Publish-subscribe through an XSUB/XPUB proxy (Part B).
    #[command(subcommand)]
    Proxy(proxy::Role),
    /// Several publishers, and one subscriber that polls several sockets (Part B).
    #[command(subcommand)]
    Sensors(sensors::Role),
    /// A parallel pipeline with PUSH and PULL (Part C).
    #[command(subcommand)]
    Pipeline(pipeline::Role),
    /// Print the connection events of a socket (Part A).
    Monitor(monitor::Arguments),
    /// A multi-tier service with ROUTER and DEALER (Part D).
    #[command(subcommand)]
    Tiers(tiers::Role),
    /// A request-reply broker with many requests in flight (Part D).
    #[command(subcommand)]
    Broker(broker::Role),
    /// Retries and heartbeats against a server that crashes (Part D).
    #[command(subcommand)]
    Pirate(pirate::Role),
    /// The slow joiner problem, and the handshake that solves it (Part E).
    #[command(subcommand)]
    Joiner(joiner::Role),
    /// A publish-subscribe middleware with a discovery service (Part F).
    #[command(subcommand)]
    Middleware(middleware::Program),
}

pub(crate) fn main() -> ExitCode {
    zmq::shell().main(|command: LabCommand| {
        let status = block_on(run(command))?;
        check_stdout()?;
        Ok(status)
    })
}

/// Runs a subcommand. Only `pipeline` and `middleware` choose their own exit status.
async fn run(command: LabCommand) -> anyhow::Result<ExitCode> {
    match command {
        LabCommand::Hello(role) => hello::hello(role).await?,
        LabCommand::Weather(role) => weather::weather(role).await?,
        LabCommand::Proxy(role) => proxy::proxy(role).await?,
        LabCommand::Sensors(role) => sensors::sensors(role).await?,
        LabCommand::Pipeline(role) => return pipeline::pipeline(role).await,
        LabCommand::Monitor(arguments) => monitor::monitor(&arguments).await?,
        LabCommand::Tiers(role) => tiers::tiers(role).await?,
        LabCommand::Broker(role) => broker::broker(role).await?,
        LabCommand::Pirate(role) => pirate::pirate(role).await?,
        LabCommand::Joiner(role) => joiner::joiner(role).await?,
        LabCommand::Middleware(program) => return middleware::middleware(program).await,
    }
    Ok(ExitCode::SUCCESS)
}
