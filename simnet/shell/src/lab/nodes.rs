//! `nodes`: the nodes of an experiment, and the resources that each needs. Scripts that start nodes by hand, in a container or on a host, read it.

use super::experiment;
use super::run::{protocol_of, shown};
use super::shell::Shell;
use anyhow::anyhow;
use serde::{Deserialize, Serialize};
use simnet_core::NodeId;
use simnet_core::report::say;
use simnet_core::trace::Name;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The protocol [default: the experiment's, else the first]
    #[arg(long)]
    protocol: Option<String>,
    /// The experiment file
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// Print them as one JSON object on the last line
    #[arg(long)]
    json: bool,
}

/// The nodes of an experiment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeList {
    /// The protocol, in a lab with several: `node` needs it too.
    pub protocol: Option<String>,
    /// The transport, unless `--transport` names another.
    pub transport: String,
    /// The nodes, by id.
    pub nodes: Vec<Listed>,
}

/// A node, and the resources that it needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Listed {
    /// Its name.
    pub name: Name,
    /// Whether it keeps its state on a disk, which must outlive a crash.
    pub remembers: bool,
    /// Whether it sends a request, and ends with the answer.
    pub is_client: bool,
}

/// Prints the nodes.
pub(super) fn nodes(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let path = arguments.experiment.as_deref();
    let protocol = protocol_of(shell, arguments.protocol.as_deref(), path)?;
    // A mistake in the rest of the file is refused, too.
    experiment::shared(path)?;
    let setup = (protocol.read)(path)?;
    setup.check().map_err(|error| anyhow!("{}: {error}", shown(path)))?;
    let (clients, disks) = (setup.clients(), setup.bounds().may_crash);
    let listed = |(node, name): (NodeId, &Name)| Listed {
        name: name.clone(),
        remembers: disks.contains(&node),
        is_client: clients.contains(&node),
    };
    let list = NodeList {
        protocol: (shell.protocols.len() > 1).then(|| protocol.name.to_string()),
        transport: protocol.transport.to_string(),
        nodes: (0..).map(NodeId).zip(&setup.roster().names).map(listed).collect(),
    };
    let text =
        if arguments.json { serde_json::to_string(&list)? } else { serde_json::to_string_pretty(&list)? };
    say(text)?;
    Ok(ExitCode::SUCCESS)
}
