//! `zmq`: the patterns of ZeroMQ from the command line.

mod commands;

use clap::Subcommand;
use commands::{
    broker, hello, joiner, middleware, monitor, pipeline, pirate, proxy, sensors, tiers, weather,
};
use simnet::lab::block_on;
use simnet::text::all_said;
use std::process::ExitCode;

/// The commands that only this lab has.
#[derive(Subcommand)]
enum Own {
    /// Request and reply: `server`, `client`.
    #[command(subcommand)]
    Hello(hello::Role),
    /// Publish and subscribe: `publisher`, `subscriber`.
    #[command(subcommand)]
    Weather(weather::Role),
    /// Many to many through one address: `proxy`, `publisher`, `subscriber`; with `--inspect` and `--poller`.
    #[command(subcommand)]
    Proxy(proxy::Role),
    /// Several publishers, one subscriber with up-calls: `publisher`, `subscriber`.
    #[command(subcommand)]
    Sensors(sensors::Role),
    /// Ventilator, worker, sink: `source`, `worker`, `sink`.
    #[command(subcommand)]
    Pipeline(pipeline::Role),
    /// Show what happens to a socket.
    Monitor(monitor::Arguments),
    /// A chain of tiers: `server`, `client`.
    #[command(subcommand)]
    Tiers(tiers::Role),
    /// Requests through a broker, many in flight: `broker`, `server`, `client`.
    #[command(subcommand)]
    Broker(broker::Role),
    /// A client that survives its server, and a server that dies: `server`, `client`.
    #[command(subcommand)]
    Pirate(pirate::Role),
    /// Show the slow joiner losing, and the confirmed subscription that does not.
    #[command(subcommand)]
    Joiner(joiner::Role),
    /// Discovery, publishers, subscribers and broker: `discovery`, `publisher`, `subscriber`, `broker`.
    #[command(subcommand)]
    Middleware(middleware::Program),
}

pub(crate) fn main() -> ExitCode {
    zmq::shell().main(|own: Own| {
        let status = block_on(run(own))?;
        all_said()?;
        Ok(status)
    })
}

/// Runs a command. Only two have a status of their own.
async fn run(own: Own) -> anyhow::Result<ExitCode> {
    match own {
        Own::Hello(role) => hello::hello(role).await?,
        Own::Weather(role) => weather::weather(role).await?,
        Own::Proxy(role) => proxy::proxy(role).await?,
        Own::Sensors(role) => sensors::sensors(role).await?,
        Own::Pipeline(role) => return pipeline::pipeline(role).await,
        Own::Monitor(arguments) => monitor::monitor(&arguments).await?,
        Own::Tiers(role) => tiers::tiers(role).await?,
        Own::Broker(role) => broker::broker(role).await?,
        Own::Pirate(role) => pirate::pirate(role).await?,
        Own::Joiner(role) => joiner::joiner(role).await?,
        Own::Middleware(program) => return middleware::middleware(program).await,
    }
    Ok(ExitCode::SUCCESS)
}
