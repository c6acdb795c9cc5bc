//! The `nodes` command, which lists the nodes of an experiment and the resources that they need. Deployment
//! scripts use the list to start nodes in containers or on hosts.

use super::shell::{Shell, protocol_of};
use crate::lab::execution::scaling::{Scaled, scale};
use crate::lab::experiment::ignored_keys::Keys;
use crate::lab::experiment::node_list::{NodeInfo, NodeList};
use crate::lab::experiment::{self, shown};
use anyhow::{Context, anyhow};
use simnet_core::NodeId;
use simnet_core::delay::Micros;
use simnet_core::report::print_line;
use std::collections::BTreeMap;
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
    let file = experiment::shared(path)?;
    let setup = (protocol.read)(path)?;
    setup.check().map_err(|error| anyhow!("{}: {error}", shown(path)))?;
    // An invalid placement is no error here, because a study needs the nodes to remove the pins of absent ones.
    let round_trip = protocol.longest_round_trip(file, &*setup).unwrap_or(Micros(0));
    let Scaled { setup, timeouts, .. } =
        scale(setup, &Keys::read(path)?, round_trip).with_context(|| shown(path))?;

    let mut overridden_roles = BTreeMap::new();
    if let Some((overriding, overridden)) = setup.overridden_keys() {
        overridden_roles.extend(overridden.iter().map(|key| (key.to_string(), overriding.to_string())));
    }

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
        overridden_roles,
        timeouts,
    };

    let text =
        if arguments.json { serde_json::to_string(&list)? } else { serde_json::to_string_pretty(&list)? };
    print_line(text)?;
    Ok(ExitCode::SUCCESS)
}
