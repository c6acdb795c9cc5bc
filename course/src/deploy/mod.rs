//! `cargo course manifest`: the nodes of an experiment in a cluster of containers.

mod compose;
mod kubernetes;
mod yaml;

use crate::workspace::{Workspace, files};
use crate::{lab, nodes, show};
use anyhow::{Result, bail};
use simnet::lab::{Listed, NodeList, experiment};
use simnet::text::warn;
use std::path::PathBuf;

/// The port of each node: it has an address of its own.
const PORT: u16 = 5555;

/// More containers than this overload a usual machine.
const MOST_ON_A_MACHINE: usize = 250;

/// The command line of `manifest`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos`
    lab: String,
    /// The orchestrator of the containers
    #[arg(long, value_enum)]
    to: To,
    /// An experiment file: its roles count [default: experiments/default.toml of the lab, when there is one]
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// The image with the labs' programs, as `docker/build` makes it
    #[arg(long, value_name = "IMAGE", default_value = "course")]
    image: String,
    /// Instead of the nodes, a campaign of so many seeds, a shard a pod
    #[arg(long, value_name = "SEEDS", requires = "shards", value_parser = clap::value_parser!(u64).range(1..))]
    campaign: Option<u64>,
    /// How many shards the campaign has
    #[arg(long, value_name = "N", requires = "campaign", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    shards: Option<u32>,
    /// Write this file [default: standard output]
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum To {
    /// Docker Compose, on one machine
    Compose,
    /// `docker stack deploy`, on a swarm
    Swarm,
    /// `kubectl apply`, Kubernetes 1.29 or later
    Kubernetes,
}

/// The nodes of an experiment, and how each is started.
struct Cluster {
    /// The lab's topic: the name of the cluster and of its program.
    name: String,
    image: String,
    list: NodeList,
    /// The experiment's roles, as JSON.
    roles: Option<String>,
}

impl Cluster {
    /// The arguments of a node that the cluster calls `name`; `host` returns the address of each node.
    fn arguments(&self, name: &str, node: &Listed, host: impl Fn(&Listed) -> String) -> Vec<String> {
        let peers: Vec<String> =
            self.list.nodes.iter().map(|node| format!("{}={}:{PORT}", node.name, host(node))).collect();
        let mut arguments = vec!["node".to_owned(), name.to_owned(), "--peers".to_owned(), peers.join(",")];
        let more = [("--protocol", self.list.protocol.clone()), ("--roles", self.roles.clone())];
        let data = ("--data", node.remembers.then(|| "/data".to_owned()));
        for (flag, value) in more.into_iter().chain([data]) {
            arguments.extend(value.into_iter().flat_map(|value| [flag.to_owned(), value]));
        }
        arguments
    }

    /// Whether a node accepts connections on its port, so that it can be probed.
    fn takes_connections(&self) -> bool {
        ["tcp", "zmq"].contains(&&*self.list.transport)
    }

    fn protocol(&self) -> &'static str {
        if self.takes_connections() { "TCP" } else { "UDP" }
    }
}

/// Writes the manifest.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let lab = lab::find(workspace, &args.lab)?;
    let name = lab.folder.topic.clone();
    let text = if let (Some(seeds), Some(shards)) = (args.campaign, args.shards) {
        if args.to != To::Kubernetes {
            bail!(
                "--campaign needs --to kubernetes, whose jobs number their pods; elsewhere start `{name} simulate --shard` yourself"
            );
        }
        kubernetes::campaign(&name, &args.image, seeds, shards)
    } else {
        let file = lab.experiment(args.experiment.as_deref()).map(std::path::absolute).transpose()?;
        let list = nodes::list(workspace, &lab, file.as_deref())?;
        let experiment: serde_json::Map<String, serde_json::Value> =
            file.as_deref().map(experiment::read).transpose()?.unwrap_or_default();
        let left_out = ["weather", "topology", "placement", "faults", "sync", "limit", "measure", "hold"];
        let left_out: Vec<&str> = left_out.into_iter().filter(|key| experiment.contains_key(*key)).collect();
        if !left_out.is_empty() {
            warn(format_args!(
                "left out: {}, since a cluster runs the nodes and no more",
                left_out.join(", ")
            ));
        }
        if list.nodes.len() > MOST_ON_A_MACHINE && args.to == To::Compose {
            warn(format_args!(
                "{} containers on one machine: it may lack the memory and the addresses; lower the numbers of [roles] in a file for --experiment",
                list.nodes.len()
            ));
        }
        let roles = experiment.get("roles").map(ToString::to_string);
        let cluster = Cluster { name, image: args.image.clone(), list, roles };
        match args.to {
            To::Compose => compose::compose(&cluster),
            To::Swarm => compose::swarm(&cluster),
            To::Kubernetes => kubernetes::nodes(&cluster),
        }
    };
    match &args.out {
        None => show::out(&text),
        Some(file) => files::write(file, text)?,
    }
    Ok(0)
}
