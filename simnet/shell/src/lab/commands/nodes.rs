//! The `nodes` command, which lists the nodes of an experiment and the resources that they need. Deployment
//! scripts use the list to start nodes in containers or on hosts.

use super::shell::{Shell, protocol_of};
use crate::lab::experiment::node_list::{NodeInfo, NodeList};
use crate::lab::experiment::{self, shown};
use anyhow::anyhow;
use simnet_core::NodeId;
use simnet_core::report::print_line;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The protocol [default: the experiment's, or else the lab's first]
    #[arg(long)]
    protocol: Option<String>,
    /// The experiment file
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// Print the list as a single line of JSON
    #[arg(long)]
    json: bool,
}

/// Prints the [`NodeList`] as JSON.
pub(crate) fn nodes(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let path = arguments.experiment.as_deref();
    let protocol = protocol_of(shell, arguments.protocol.as_deref(), path)?;
    // Validate the whole experiment file, although only its `[roles]` table is used.
    experiment::shared(path)?;
    let setup = (protocol.read)(path)?;
    setup.check().map_err(|error| anyhow!("{}: {error}", shown(path)))?;

    let clients = setup.clients();
    let disks = setup.bounds().may_crash;
    let mut nodes = Vec::new();
    for (node, name) in (0..).map(NodeId).zip(&setup.roster().names) {
        nodes.push(NodeInfo {
            name: name.clone(),
            remembers: disks.contains(&node),
            is_client: clients.contains(&node),
        });
    }
    let list = NodeList {
        protocol: if shell.protocols.len() > 1 { Some(protocol.name.to_string()) } else { None },
        transport: protocol.transport.to_string(),
        nodes,
        roles: setup.json()?,
    };

    let text =
        if arguments.json { serde_json::to_string(&list)? } else { serde_json::to_string_pretty(&list)? };
    print_line(text)?;
    Ok(ExitCode::SUCCESS)
}
