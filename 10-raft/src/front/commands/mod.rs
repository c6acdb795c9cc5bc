//! The commands that only this lab has.

mod cluster;
mod load;
mod serve;
mod shell;
mod up;
mod zookeeper;

use std::process::ExitCode;

/// The commands that only this lab has.
#[derive(clap::Subcommand)]
pub enum Own {
    /// Start members on this machine, in one command
    Up(up::Up),
    /// Run one member for clients on real sockets
    Serve(serve::Serve),
    /// Keep ZooKeeper's service instead, for ZooKeeper's clients
    Coordination(zookeeper::Coordination),
    /// Talk to a cluster: read, write, change the members
    Shell(shell::Shell),
    /// Measure how many writes a second a cluster makes durable
    Load(load::Load),
}

/// Carries out a command.
pub fn carry_out(own: Own) -> anyhow::Result<ExitCode> {
    match own {
        Own::Up(up) => up.run(),
        Own::Serve(serve) => serve.run(),
        Own::Coordination(coordination) => coordination.run(),
        Own::Shell(shell) => shell.run(),
        Own::Load(load) => load.run(),
    }
}
