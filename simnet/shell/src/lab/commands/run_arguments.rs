//! The flags of the `run` command.

use super::duration_flag::whole_millis;
use crate::local::run::kubernetes::{Resources, Target};
use crate::local::wire::transport::TransportKind;
use simnet_core::WorldKind;
use simnet_core::campaign::parse_seed;
use std::path::PathBuf;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Where to run: sim, local, docker, mininet or kubernetes
    #[arg(long, value_name = "WORLD", default_value = "sim")]
    pub on: WorldKind,
    /// The protocol [default: the experiment's, or else the lab's first]
    #[arg(long)]
    pub protocol: Option<String>,
    /// The experiment file, which sets roles, network, faults and limit (TOML or JSON)
    #[arg(long, value_name = "FILE")]
    pub experiment: Option<PathBuf>,
    /// The seed: a 64-bit number, decimal or 0x… [default: the experiment's, or else 7]
    #[arg(long, value_parser = parse_seed, allow_hyphen_values = true)]
    pub seed: Option<u64>,
    /// Write the trace of the run to this file
    #[arg(long, value_name = "FILE")]
    pub trace: Option<PathBuf>,
    /// Write the run's requests and deliveries to this file, as CSV
    #[arg(long, value_name = "FILE")]
    pub operations: Option<PathBuf>,
    /// Print the report as one JSON object on the last line
    #[arg(long)]
    pub json: bool,
    /// The transport: tcp, udp, zmq or datagram [default: the one that the protocol is designed for]. In the
    /// simulator, it sets the maximum message size
    #[arg(long)]
    pub transport: Option<TransportKind>,
    /// With real sockets: delay each message by a random time of up to this many milliseconds, such as 50 or 2s
    #[arg(short, long, default_value_t = 0, value_name = "MS", value_parser = whole_millis::<u64>(..))]
    pub delay: u64,
    /// With real sockets: repeat the run with consecutive seeds, and exit with the highest status
    #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    pub iterations: u64,
    /// With real sockets: SIGKILL each node after its first message of this type has been delivered, then
    /// restart it from its data directory
    #[arg(long, value_name = "MESSAGE")]
    pub kill_after: Option<String>,
    /// With --kill-after: restart on an empty data directory. The node loses its state, which the invariants
    /// should detect
    #[arg(long, requires = "kill_after")]
    pub wipe: bool,
    /// On Mininet: also run a shell command on a host until the run ends, as in 'h2 ping h4'. Repeat the flag for
    /// more commands
    #[arg(long, value_name = "'HOST COMMAND'")]
    pub exec: Vec<String>,
    /// On Kubernetes: the container image with this program, as built by `docker/build` [default: course]
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// On Kubernetes: the requests and limits of each pod, as in requests.cpu=100m,limits.memory=128Mi
    #[arg(long, value_name = "KEY=QUANTITY,…")]
    pub resources: Option<Resources>,
    /// Internal: the Kubernetes context and namespace that `cargo course run` has announced
    #[arg(long, hide = true)]
    pub target: Option<Target>,
    /// Internal: the checksum of the sources from which the image must have been built
    #[arg(long, hide = true)]
    pub sources: Option<String>,
    /// Internal: add the requests and faults over time to the report, for `cargo course run --timeline`
    #[arg(long, hide = true)]
    pub time_series: bool,
}
