//! The commands `run`, `node` and `nodes` for a lab whose nodes are ordinary async programs, which open their own
//! sockets and read real clocks.
//!
//! Such a lab implements [`Programs`], and adds [`Command`] to its command line. It then runs from an experiment
//! file in `local`, `docker` and `mininet`, and `cargo course manifest` can deploy it. It has no simulation and
//! no traces, because its nodes are not [processes](simnet_core::Process).

mod arrivals;
mod node;
mod run;

#[doc(hidden)]
pub use arrivals::operations_csv;

use super::experiment::node_list::{NodeInfo, NodeList};
use super::experiment::{self, File, shown};
use super::operations::Cadence;
use anyhow::{Result, anyhow};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use simnet_core::Count;
use simnet_core::monitor::Violation;
use simnet_core::report::print_line;
use simnet_core::topology::Link;
use simnet_core::trace::Name;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// The only transport of these labs.
const TRANSPORT: &str = "zmq";

/// Describes one server and its clients. The implementing type is the `[roles]` table of an experiment file.
///
/// Each `timeout` applies to every single wait of a node.
pub trait Programs: Default + Serialize + DeserializeOwned {
    /// The lab's directory name.
    const LAB: &'static str;
    /// The name of the server's node.
    const SERVER: &'static str;

    /// The server's sockets. They stay open until its node is stopped, so that queued messages are delivered.
    type Server;
    /// What one client has observed.
    type Observed: Serialize + DeserializeOwned;

    /// Reads an experiment file, or returns the default experiment.
    ///
    /// # Errors
    /// Fails if the file is unreadable or invalid.
    fn read(path: Option<&Path>) -> Result<File<Self>> {
        match path {
            Some(path) => experiment::read_file(path),
            None => Ok(File::default()),
        }
    }

    /// Validates the parameters.
    ///
    /// # Errors
    /// The message should name the parameter, its range and its value.
    fn check(&self) -> Result<(), String>;

    /// Returns the names of the clients' nodes.
    fn clients(&self) -> Vec<Name>;

    /// Opens the server's sockets at the ZeroMQ `endpoint`, and returns them with the endpoint that was bound.
    fn bind(&self, endpoint: &str, timeout: Duration)
    -> impl Future<Output = Result<(Self::Server, String)>>;

    /// Runs the server's workload.
    fn serve(&self, server: &mut Self::Server, timeout: Duration) -> impl Future<Output = Result<()>>;

    /// Runs one client against the server at the ZeroMQ `endpoint`.
    fn observe(&self, endpoint: &str, timeout: Duration) -> impl Future<Output = Result<Self::Observed>>;

    /// Computes the result of the `clients` that have finished.
    fn summarize(&self, clients: &[Client<Self::Observed>]) -> Summary;

    /// Returns how many messages a client has missed before each of its [arrivals](Summary::arrivals), and then how
    /// many after the last one. Missing entries count as 0.
    fn missed_messages(&self, observed: &Self::Observed) -> Vec<u64> {
        let _ = observed;
        Vec::new()
    }

    /// Returns the schedule of the server, if it is fixed, so that a run that falls behind it gets a note.
    #[doc(hidden)]
    fn requested_cadence(&self) -> Option<Cadence> {
        None
    }

    /// Stores what the clients of a complete run have observed. The default stores nothing.
    ///
    /// # Errors
    /// Fails if the data cannot be stored.
    fn store(&self, world: &str, seed: u64, clients: &[Client<Self::Observed>]) -> Result<()> {
        let _ = (world, seed, clients);
        Ok(())
    }
}

/// A client that has finished.
#[derive(Debug)]
#[non_exhaustive]
pub struct Client<O> {
    /// The name of its node.
    pub name: Name,
    /// The emulated links from the server to it, or `None` if the run has no topology.
    pub path: Option<Vec<Link>>,
    /// What it has observed.
    pub observed: O,
}

impl<O> Client<O> {
    /// Creates a client, so that a test can summarize known observations.
    #[doc(hidden)]
    pub fn new(name: &str, path: Option<Vec<Link>>, observed: O) -> Self {
        Client { name: name.into(), path, observed }
    }
}

/// The lab's part of a run's report.
#[derive(Debug, Default)]
pub struct Summary {
    /// The lab's own results. Their numbers are measures of a study.
    pub outcome: Map<String, Value>,
    /// The invariants that were violated.
    pub violations: Vec<Violation>,
    /// The messages that were sent, by type.
    pub messages: BTreeMap<&'static str, Count>,
    /// The messages that arrived, which the report summarizes as `Received latency`.
    pub arrivals: Vec<Arrival>,
}

/// The arrival of one message at a client.
#[derive(Clone, Copy, Debug)]
pub struct Arrival {
    /// The client's index in the argument of [`Programs::summarize`].
    pub client: usize,
    /// The send time, in nanoseconds since the Unix epoch.
    pub sent_ns: i64,
    /// The one-way latency. The report counts a negative one as 0.
    pub latency_ns: i64,
}

/// The commands that run experiments.
#[derive(clap::Subcommand)]
#[non_exhaustive]
#[allow(clippy::large_enum_variant, reason = "only one value is ever created")]
pub enum Command {
    /// Run one experiment in one world, and print a JSON report.
    Run(run::Arguments),
    /// Run one node of an experiment that spans terminals, containers or machines.
    Node(node::Arguments),
    /// List the nodes of an experiment.
    Nodes {
        /// The experiment file
        #[arg(long, value_name = "FILE")]
        experiment: Option<PathBuf>,
        /// Print the list as a single line of JSON
        #[arg(long)]
        json: bool,
    },
}

impl Command {
    /// Executes the command for the lab `P`, and returns its exit status.
    ///
    /// # Errors
    /// Fails if the arguments or the experiment are invalid, or a node fails.
    pub fn execute<P: Programs>(&self) -> Result<ExitCode> {
        match self {
            Command::Run(arguments) => run::run::<P>(arguments),
            Command::Node(arguments) => node::node::<P>(arguments),
            Command::Nodes { experiment, json } => list_nodes::<P>(experiment.as_deref(), *json),
        }
    }
}

/// Reads an experiment, and validates its roles.
fn read_checked<P: Programs>(path: Option<&Path>) -> Result<File<P>> {
    let file = P::read(path)?;
    file.roles.check().map_err(|error| anyhow!("{}: {error}", shown(path)))?;
    Ok(file)
}

/// Returns the names of all nodes, indexed by node ID. The server is the first.
fn names<P: Programs>(roles: &P) -> Vec<Name> {
    let mut names = vec![Name::from(P::SERVER)];
    names.extend(roles.clients());
    names
}

fn list_nodes<P: Programs>(path: Option<&Path>, as_one_line: bool) -> Result<ExitCode> {
    let roles = read_checked::<P>(path)?.roles;
    let mut nodes = Vec::new();
    for name in names(&roles) {
        nodes.push(NodeInfo { is_client: &*name != P::SERVER, remembers: false, name });
    }
    let roles = serde_json::to_value(roles)?;
    let list = NodeList::new(TRANSPORT.to_string(), nodes, roles);
    print_json(&serde_json::to_value(list)?, as_one_line)?;
    Ok(ExitCode::SUCCESS)
}

fn print_json(value: &Value, as_one_line: bool) -> Result<()> {
    print_line(if as_one_line { value.to_string() } else { format!("{value:#}") })?;
    Ok(())
}
