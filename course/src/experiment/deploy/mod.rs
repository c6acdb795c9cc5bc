//! `cargo course manifest`: generates the files that deploy an experiment's nodes as containers.

mod compose;
mod kubernetes;
mod yaml;

use crate::experiment::nodes;
use anyhow::{Result, bail};
use course_run::lab::{self, Lab};
use course_run::run::MAX_REAL_NODES;
use course_run::show;
use course_run::subject::Subject;
use course_run::workspace::{Workspace, files};
use serde_json::{Map, Value};
use simnet::WorldKind;
use simnet::lab::{NodeInfo, NodeList, experiment};
use simnet::local::kubernetes::Resources;
use simnet::text::warn;
use std::path::{PathBuf, absolute};

/// The port that every node listens on. Each container has its own IP address.
const PORT: u16 = 5555;
/// The next step for a user whose manifest has too many nodes.
const FEWER_NODES: &str = "pass an --experiment file with smaller [roles]";

/// The arguments of `manifest`.
#[derive(clap::Args)]
pub struct Args {
    /// The lab: `7`, `07-paxos` or `paxos`
    lab: String,
    /// The container orchestrator
    #[arg(long, value_enum)]
    to: Orchestrator,
    /// The experiment file to take the roles from [default: the lab's experiments/default.toml, or its real.toml if
    /// the default is too large for real processes]
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// The container image with the lab binaries, as built by `docker/build`
    #[arg(long, value_name = "IMAGE", default_value = "course")]
    image: String,
    /// On Kubernetes: the requests and limits of each pod, as in requests.cpu=100m,limits.memory=128Mi
    #[arg(long, value_name = "KEY=QUANTITY,…")]
    resources: Option<Resources>,
    /// Instead of the nodes, deploy a campaign with this many seeds, one shard per pod
    #[arg(long, value_name = "SEEDS", requires = "shards", value_parser = clap::value_parser!(u64).range(1..))]
    campaign: Option<u64>,
    /// The number of shards to split the campaign into
    #[arg(long, value_name = "N", requires = "campaign", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    shards: Option<u32>,
    /// The output file [default: standard output]
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Orchestrator {
    /// Docker Compose, on one machine
    Compose,
    /// Docker Swarm, for `docker stack deploy`
    Swarm,
    /// Kubernetes 1.29 or later, for `kubectl apply`
    Kubernetes,
}

/// The nodes of an experiment, and the settings needed to start them.
struct Cluster {
    /// The lab's short name, such as `paxos`, which names both the cluster and the binary.
    name: String,
    image: String,
    resources: Resources,
    list: NodeList,
    /// The experiment's `[roles]` table (such as the number of acceptors), as JSON.
    roles: Option<String>,
}

impl Cluster {
    /// Returns the command-line arguments that start `node` as `name`. `host` gives each peer's host name.
    fn arguments(&self, name: &str, node: &NodeInfo, host: impl Fn(&NodeInfo) -> String) -> Vec<String> {
        let peers: Vec<String> =
            self.list.nodes.iter().map(|node| format!("{}={}:{PORT}", node.name, host(node))).collect();
        let mut arguments = vec!["node".to_owned(), name.to_owned(), "--peers".to_owned(), peers.join(",")];
        if let Some(protocol) = &self.list.protocol {
            arguments.extend(["--protocol".to_owned(), protocol.clone()]);
        }
        if let Some(roles) = &self.roles {
            arguments.extend(["--roles".to_owned(), roles.clone()]);
        }
        if node.remembers {
            arguments.extend(["--data".to_owned(), "/data".to_owned()]);
        }
        arguments
    }

    /// Returns whether the transport runs over TCP, in which case a health check can connect to a node.
    fn uses_tcp(&self) -> bool {
        ["tcp", "zmq"].contains(&&*self.list.transport)
    }

    fn protocol(&self) -> &'static str {
        if self.uses_tcp() { "TCP" } else { "UDP" }
    }
}

/// Writes the manifest to `--out`, or to standard output.
pub fn run(args: &Args, workspace: &Workspace) -> Result<u8> {
    let lab = lab::find(workspace, &args.lab)?;
    let name = lab.folder.topic.clone();
    if args.resources.is_some() && args.to != Orchestrator::Kubernetes {
        bail!("--resources applies only to --to kubernetes; next: remove it");
    }
    let resources = args.resources.clone().unwrap_or_default();
    let text = if let (Some(seeds), Some(shards)) = (args.campaign, args.shards) {
        if args.to != Orchestrator::Kubernetes {
            bail!(
                "--campaign needs --to kubernetes, because it uses an indexed Job; on other systems, run `{name} simulate --shard` yourself"
            );
        }
        if !lab.sheet.worlds.contains(&WorldKind::Sim) {
            bail!(
                "--campaign needs a simulation, and lab {0} has none; next: cargo course manifest {0} --to kubernetes",
                lab.short()
            );
        }
        kubernetes::campaign(&name, &args.image, &resources, seeds, shards)
    } else {
        let (file, list) = choose_experiment(args, workspace, &lab)?;
        let experiment: Map<String, Value> = match file.as_deref() {
            Some(file) => experiment::read(file)?,
            None => Map::new(),
        };
        warn_of_ignored_keys(&experiment);
        if list.nodes.len() > MAX_REAL_NODES && args.to != Orchestrator::Kubernetes {
            warn(format_args!(
                "{} containers may exhaust one machine's memory and IP addresses; next: {FEWER_NODES}",
                list.nodes.len()
            ));
        }
        // The nodes do not get the experiment, so they cannot scale their timers themselves.
        let roles = if list.timeouts.factor > 1 {
            Some(list.roles.clone())
        } else {
            roles_of(&experiment, &list.roles)
        };
        let roles = roles.map(|roles| roles.to_string());
        let cluster = Cluster { name, image: args.image.clone(), resources, list, roles };
        match args.to {
            Orchestrator::Compose => compose::compose(&cluster),
            Orchestrator::Swarm => compose::swarm(&cluster),
            Orchestrator::Kubernetes => kubernetes::nodes(&cluster),
        }
    };
    match &args.out {
        None => show::out(&text),
        Some(file) => files::write(file, text)?,
    }
    Ok(0)
}

/// Returns the experiment to deploy, and its nodes. As in `run`, the lab's smaller experiment replaces a default that is
/// too large for real processes.
fn choose_experiment(args: &Args, workspace: &Workspace, lab: &Lab) -> Result<(Option<PathBuf>, NodeList)> {
    let file = lab.experiment(args.experiment.as_deref()).map(absolute).transpose()?;
    let list = nodes::list(workspace, lab, file.as_deref())?;
    if args.experiment.is_none()
        && list.nodes.len() > MAX_REAL_NODES
        && let Some(real) = lab.real_experiment()
    {
        warn(format_args!(
            "using --experiment {}, because the default experiment has {} nodes, too many for real processes",
            workspace.quoted_path(&real),
            list.nodes.len()
        ));
        let list = nodes::list(workspace, lab, Some(&real))?;
        return Ok((Some(real), list));
    }
    Ok((file, list))
}

/// Returns the `[roles]` table of `experiment`, with the roles that it sets at the top level, as lab 03 allows.
/// `effective` holds all roles, as the lab has read them.
fn roles_of(experiment: &Map<String, Value>, effective: &Value) -> Option<Value> {
    let mut roles = experiment.get("roles").cloned();
    for key in experiment.keys() {
        if let Some(value) = effective.get(key) {
            roles.get_or_insert_default()[key] = value.clone();
        }
    }
    roles
}

/// Warns if `experiment` has keys that a manifest cannot express.
fn warn_of_ignored_keys(experiment: &Map<String, Value>) {
    let unsupported =
        ["network", "weather", "topology", "placement", "faults", "sync", "limit", "measure", "hold"];
    let ignored: Vec<&str> = unsupported.into_iter().filter(|key| experiment.contains_key(*key)).collect();
    if !ignored.is_empty() {
        warn(format_args!("ignored: {}, because a manifest only starts the nodes", ignored.join(", ")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn roles_include_those_at_the_top_level() {
        let effective = json!({"size": 9, "subscribers": 2, "messages": 100});
        let roles = |experiment: Value| roles_of(experiment.as_object().unwrap(), &effective);
        assert_eq!(roles(json!({"title": "x"})), None);
        assert_eq!(roles(json!({"size": 9})), Some(json!({"size": 9})));
        let both = json!({"size": 9, "roles": {"subscribers": 2}});
        assert_eq!(roles(both), Some(json!({"size": 9, "subscribers": 2})));
    }
}
