//! The `paxos` command line. Provided code.

mod role;

use paxos::Roles;
use std::process::ExitCode;

/// The lab's directory name.
const LAB: &str = "07-paxos";

/// The subcommands that this lab adds to the shared command line.
#[derive(clap::Subcommand)]
enum RoleCommand {
    /// Run a proposer, which tries to get a client's value chosen
    Proposer(role::Arguments),
    /// Run an acceptor, which votes on proposals; with --data, its votes survive a crash
    Acceptor(role::Arguments),
    /// Run a learner, which prints the chosen value
    Learner(role::Arguments),
    /// Run a client, which requests a value and prints the one that was chosen
    Client(role::Arguments),
}

pub(crate) fn main() -> ExitCode {
    paxos::shell().main(|command| match command {
        RoleCommand::Proposer(arguments) => role::run(Roles::proposers, &arguments),
        RoleCommand::Acceptor(arguments) => role::run(Roles::acceptors, &arguments),
        RoleCommand::Learner(arguments) => role::run(Roles::learners, &arguments),
        RoleCommand::Client(arguments) => role::run(Roles::clients, &arguments),
    })
}
