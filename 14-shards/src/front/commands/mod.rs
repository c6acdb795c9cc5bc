//! The subcommands that are specific to this lab. Provided code.

mod administer;
mod cluster;
mod serve;
mod up;

use std::process::ExitCode;

/// A subcommand that is specific to this lab.
#[derive(Debug, clap::Subcommand)]
#[non_exhaustive]
pub enum LabCommand {
    /// Start a store for Redis clients on this machine, with one process per node
    Up(up::Up),
    /// Run one node of a store: a member of a Raft group, or a gateway for Redis clients
    Serve(serve::Serve),
    /// Show the groups of a running store, with their leaders and shards
    Placement(administer::Target),
    /// Add a group to a running store, and wait until it has its share of the shards
    AddGroup {
        /// The group's number [default: the first that has never been used]
        group: Option<u32>,
        #[command(flatten)]
        #[allow(missing_docs, reason = "clap would show a doc comment as help")]
        target: administer::Target,
    },
    /// Remove a group from a running store, and wait until its shards have moved to the other groups
    RemoveGroup {
        /// The group's number
        group: u32,
        #[command(flatten)]
        #[allow(missing_docs, reason = "clap would show a doc comment as help")]
        target: administer::Removal,
    },
}

/// Runs a subcommand.
///
/// # Errors
/// Fails if a flag, a port or the data directory cannot be used, or if the store refuses a change.
pub fn execute(command: LabCommand) -> anyhow::Result<ExitCode> {
    match command {
        LabCommand::Up(up) => up.run(),
        LabCommand::Serve(serve) => serve.run(),
        LabCommand::Placement(target) => target.run("PLACEMENT"),
        LabCommand::AddGroup { group: None, target } => target.run("ADD"),
        LabCommand::AddGroup { group: Some(group), target } => target.run(&format!("ADD {group}")),
        LabCommand::RemoveGroup { group, target } => target.run(group),
    }?;
    Ok(ExitCode::SUCCESS)
}
