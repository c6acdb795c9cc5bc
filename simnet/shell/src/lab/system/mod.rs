//! Runs experiments on a **system file**, whose nodes are arbitrary commands. It serves the `course` tool, and is not
//! a stable interface.
//!
//! [`Command`] has the interface of a lab's binary, so studies and figures treat a system as they treat a lab.
//!
//! | process | files |
//! |---|---|
//! | the driver | `file.rs` lists the nodes, `run.rs` runs them, and `observer.rs` follows them; `line.rs`, `rows.rs` and `topic.rs` turn their lines into a log, `values.rs` into their own measures, and `terms.rs` their probes into leaderships |
//! | a wrapper for each node | `wrapper.rs` runs the program and its probes, each in a `group.rs`, and `output.rs` reads what it prints; `pipefail.rs` adapts a probe's pipelines |

mod file;
mod group;
#[cfg(test)]
mod laws;
mod line;
mod observer;
mod output;
mod pipefail;
mod protocol;
mod rows;
mod run;
mod terms;
mod topic;
mod values;
mod wrapper;

use crate::lab::experiment::node_list::{NodeInfo, NodeList};
use anyhow::Result;
use file::System;
use simnet_core::report::print_line;
use std::path::PathBuf;
use std::process::ExitCode;

/// The name of the subcommand under which the current program offers [`Command`].
pub const SUBCOMMAND: &str = "system";

/// A system file, and what to do with it.
#[derive(clap::Args)]
pub struct Command {
    /// The system file
    file: PathBuf,
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Run one experiment, and print a JSON report
    Run(run::Arguments),
    /// Run the wrapper of one node
    Node {
        /// The node's commands and variables, as JSON
        spec: String,
    },
    /// List the nodes of an experiment, without starting any
    Nodes {
        #[arg(long)]
        experiment: Option<PathBuf>,
        #[arg(long, required = true)]
        json: bool,
    },
}

impl Command {
    /// Executes the command, and returns its exit status.
    ///
    /// # Errors
    /// Fails if a file is invalid, or a node cannot run.
    pub fn execute(&self) -> Result<ExitCode> {
        match &self.action {
            Action::Run(arguments) => return run::run(&self.file, arguments),
            Action::Node { spec } => wrapper::run(&serde_json::from_str(spec)?)?,
            Action::Nodes { experiment, .. } => list_nodes(System::read(&self.file, experiment.as_deref())?)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn list_nodes(system: System) -> Result<()> {
    let mut nodes = Vec::new();
    for node in &system.nodes {
        nodes.push(NodeInfo {
            name: node.name.clone(),
            remembers: true,
            is_client: system.entry(node).client,
        });
    }
    let list = NodeList::new(String::new(), nodes, system.roles.into());
    Ok(print_line(serde_json::to_string(&list)?)?)
}
