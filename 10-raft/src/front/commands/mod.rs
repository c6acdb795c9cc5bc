//! The subcommands that are specific to this lab. Provided code.

mod cluster;
mod inspect;
mod load;
mod serve;
mod shell;
mod up;
mod zookeeper;

use std::process::ExitCode;

/// The subcommands that are specific to this lab.
#[derive(clap::Subcommand)]
pub enum LabCommand {
    /// Start a local cluster, with one process per member
    Up(up::Up),
    /// Run one member of the key-value store on real sockets
    Serve(serve::Serve),
    /// Run a replicated ZooKeeper-compatible service
    Coordination(zookeeper::Coordination),
    /// Read and write keys in a running cluster, or change its membership
    Shell(shell::Shell),
    /// Measure the write throughput and latency of a running cluster
    Load(load::Load),
    /// Print the cluster, the last entry and any damage of a stopped member, without changing its directory
    Inspect(inspect::Inspect),
}

/// Runs a subcommand.
pub fn execute(subcommand: LabCommand) -> anyhow::Result<ExitCode> {
    match subcommand {
        LabCommand::Up(up) => up.run(),
        LabCommand::Serve(serve) => serve.run(),
        LabCommand::Coordination(coordination) => coordination.run(),
        LabCommand::Shell(shell) => shell.run(),
        LabCommand::Load(load) => load.run(),
        LabCommand::Inspect(inspect) => inspect.run(),
    }
}
