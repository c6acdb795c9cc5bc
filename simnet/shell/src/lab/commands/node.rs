//! The `node` command, which runs one node of a cluster in its own OS process. It is started either manually
//! or by `run`.

use super::duration_flag::{whole_millis, whole_seconds};
use super::shell::{Protocol, Shell};
use super::startup::Startup;
use crate::lab::execution::erased_setup::{ErasedSetup, erased};
use crate::lab::execution::scaling::{Scaled, scale};
use crate::lab::experiment::ignored_keys::Keys;
use crate::lab::experiment::{self, shown};
use crate::lab::protocol::setup::Setup;
use crate::local::process::child::{Ended, is_watched};
use crate::local::process::node::{NodeError, Options, cluster_id};
use crate::local::process::peers::{Host, PeerList};
use crate::local::wire::address::{listen_address, with_port_advice};
use crate::local::wire::fault_injector::WireFaults;
use crate::local::wire::transport::TransportKind;
use anyhow::{Context, bail};
use simnet_core::NodeId;
use simnet_core::campaign::parse_seed;
use simnet_core::delay::Delay;
use simnet_core::random::Chance;
use simnet_core::report::{INVARIANT_VIOLATED, UNDECIDED, print_error, wall_clock};
use simnet_core::text::warn;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The name of the node to run, such as a2
    #[arg(required_unless_present = "options")]
    name: Option<String>,
    /// The cluster: a comma-separated list of NAME=HOST:PORT, or a file that contains the list
    #[arg(long, value_name = "LIST|FILE", required_unless_present = "options")]
    peers: Option<String>,
    /// The address to listen on. A host name other than localhost means all interfaces [default: this node's entry in
    /// --peers]
    #[arg(long, value_name = "HOST:PORT", value_parser = listen_address)]
    listen: Option<SocketAddr>,
    /// The protocol to run [default: the experiment's, or else the lab's first]
    #[arg(long)]
    protocol: Option<String>,
    /// Read the [roles] table and the timeout factor from this experiment file
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// Override parameters in [roles], as JSON: {"resend":"100ms"}
    #[arg(long, value_name = "JSON")]
    roles: Option<String>,
    #[command(flatten)]
    node_args: NodeArgs,
    /// Internal: the options passed by `run`. All other flags except --protocol and --roles are then ignored
    #[arg(long, hide = true, requires = "roles")]
    options: Option<Options>,
}

/// The command-line flags of a manually started node.
#[derive(Clone, Debug, clap::Args)]
pub struct NodeArgs {
    /// Exit after this many whole seconds, such as 3 or 2m. A client that has not received its answer exits with status 3
    #[arg(short, long, value_name = "SECONDS", value_parser = whole_seconds(..))]
    pub timeout: Option<u64>,
    /// Run a client this many times, each time with fresh state. The answers must agree
    #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub iterations: u32,
    /// Delay each message by a random time of up to this many milliseconds, such as 50 or 2s
    #[arg(short, long, default_value_t = 0, value_name = "MS", value_parser = whole_millis::<u64>(..))]
    pub delay: u64,
    /// The transport: tcp, udp, zmq or datagram [default: the one that the protocol is designed for]
    #[arg(long)]
    pub transport: Option<TransportKind>,
    /// Drop this fraction of outgoing datagrams (udp and datagram transports only)
    #[arg(long, default_value = "0%")]
    pub loss: Chance,
    /// The data directory. Without it, the node loses its state when it exits
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// The directory to write the trace to
    #[arg(long, value_name = "DIR")]
    pub trace: Option<PathBuf>,
    /// The seed for the node's random number generator. A node that restarts with the same number repeats its choices
    #[arg(long, value_parser = parse_node_seed, default_value = "random", allow_hyphen_values = true)]
    pub seed: u64,
}

/// Parses a number, or `random` for a seed that differs with every start.
fn parse_node_seed(text: &str) -> Result<u64, String> {
    if text == "random" { Ok(crate::lab::commands::custom_commands::fresh_seed()) } else { parse_seed(text) }
}

/// Runs one node until it exits.
pub(crate) fn node(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let protocol =
        super::shell::protocol_of(shell, arguments.protocol.as_deref(), arguments.experiment.as_deref())?;
    if let (Some(options), Some(roles)) = (&arguments.options, &arguments.roles) {
        crate::local::process::todo::report_to_parent();
        crate::local::process::experiment_node::mark_as_experiment_node();
        let setup = serde_json::from_str(roles).and_then(|json| (protocol.from_json)(&json));
        let played = setup.context("the roles are malformed")?.play(options);
        return status(&options.names[options.me.index()], played.map(|()| Ended::Told), false);
    }

    let (Some(name), Some(peers)) = (&arguments.name, &arguments.peers) else {
        bail!("a node name and --peers are required; see --help");
    };
    let mut peers = PeerList::read(peers).map_err(anyhow::Error::msg)?;
    if let Some(listen) = arguments.listen {
        // A node does not need its own public address, so `--peers` may omit it. In that case, add the listen
        // address as its entry.
        peers.add(name, Host { name: listen.ip().to_string(), port: listen.port() });
    }

    let setup = manual_setup(protocol, arguments, &peers)?;
    let cluster = setup.roster();
    let names: Vec<&str> = cluster.names.iter().map(|name| &**name).collect();
    let hosts = peers.by_id(&names).map_err(anyhow::Error::msg)?;
    let unknown_node = || format!("the node must be one of: {}, got `{name}`", names.join(" "));
    let me = cluster.find(name).with_context(unknown_node)?;

    let listen = match arguments.listen {
        Some(listen) => listen,
        None => listen_address(&hosts[me.index()].to_string())?,
    };
    let port_flag = if arguments.listen.is_some() { "--listen" } else { "--peers" };
    serve((shell.lab, protocol.name, protocol.transport), &*setup, me, (listen, &hosts), &arguments.node_args)
        .map_err(|error| with_port_advice(error, port_flag))
}

/// Returns the roles of a manually started node. Its timers are those that `run` would use with the same experiment.
fn manual_setup(
    protocol: &Protocol,
    arguments: &Arguments,
    peers: &PeerList,
) -> anyhow::Result<Box<dyn ErasedSetup>> {
    let path = arguments.experiment.as_deref();
    let file = experiment::shared(path)?;
    let setup =
        (protocol.read)(path)?.with_changes(arguments.roles.as_deref())?.sized(&|kind| peers.count(kind));
    setup.check().map_err(anyhow::Error::msg)?;

    let mut keys = Keys::read(path)?;
    if let Some(changes) = &arguments.roles {
        keys.add_roles(changes)?;
    }
    let round_trip = protocol
        .longest_round_trip(file, &*setup)
        .map_err(anyhow::Error::msg)
        .with_context(|| shown(path))?;
    let Scaled { setup, note, .. } = scale(setup, &keys, round_trip).with_context(|| shown(path))?;
    if let Some(note) = note {
        warn(format_args!("warning: {note}"));
    }
    Ok(setup)
}

/// Runs node `me` of `setup` until it exits. The node listens on `listen`, and `hosts` gives the address of
/// every node, indexed by ID. Peers that were started with a different node list reject its messages.
///
/// If stdout and stderr are both terminals, a node without a gateway describes its messages on stderr.
///
/// # Errors
/// Fails if the node cannot start or its storage fails.
pub fn run_node<S: Setup>(
    lab: &str,
    setup: &S,
    me: NodeId,
    listen: SocketAddr,
    hosts: &[Host],
    arguments: &NodeArgs,
) -> anyhow::Result<ExitCode> {
    serve((lab, S::PROTOCOL, S::TRANSPORT), &*erased(setup.clone()), me, (listen, hosts), arguments)
}

fn serve(
    (lab, protocol, transport): (&str, &str, TransportKind),
    setup: &dyn ErasedSetup,
    me: NodeId,
    hosts: (SocketAddr, &[Host]),
    arguments: &NodeArgs,
) -> anyhow::Result<ExitCode> {
    let names = setup.roster().names.clone();
    let name = names[me.index()].clone();
    let is_client = setup.clients().contains(&me);
    let iterations = if is_client { arguments.iterations } else { 1 };
    if iterations != arguments.iterations {
        warn(format_args!("warning: ignoring --iterations, because {name} is not a client"));
    }
    let transport = arguments.transport.unwrap_or(transport);
    if arguments.loss != Chance::NEVER && !transport.has_datagrams() {
        warn(format_args!("warning: ignoring --loss, because the transport {transport} sends no datagrams"));
    }

    let options = Options {
        lab: lab.to_string(),
        run_text: setup.description(),
        run: cluster_id(protocol, &names),
        transport,
        wire: WireFaults { drop: arguments.loss, ..WireFaults::NONE },
        seed: arguments.seed,
        names,
        me,
        // Manually started nodes have no common start time, so they count from the Unix epoch. This also
        // ensures that time increases across restarts.
        epoch_us: 0,
        data: arguments.data.clone(),
        traces: arguments.trace.clone(),
        delay: delay(arguments.delay),
        halt_after: None,
        watched_message: None,
    };

    let mut within = arguments.timeout.map(Duration::from_secs);
    let (_, all_hosts) = hosts;
    if let Some(startup) = Startup::of(setup, &options, all_hosts) {
        let started = wall_clock();
        // Leave the node at least half of its time.
        if !startup.wait(within.unwrap_or(Duration::MAX) / 2)? {
            return Ok(ExitCode::SUCCESS);
        }
        within = within.map(|within| within.saturating_sub(wall_clock() - started));
    }

    let mut ended = Ok(Ended::Done);
    for _ in 0..iterations {
        ended = setup
            .serve(&options, hosts, within)
            .context("this node represents external clients, so it has no process to run")?;
        if !matches!(ended, Ok(Ended::Done)) {
            break;
        }
    }
    status(&name, ended, is_client)
}

fn status(name: &str, ended: Result<Ended, NodeError>, is_client: bool) -> anyhow::Result<ExitCode> {
    match ended {
        Ok(Ended::TimedOut) if is_client => {
            // The narration has its own last sentence.
            if !is_watched() {
                warn(format_args!(
                    "{name} has not finished within its --timeout; next: check that the other nodes are running"
                ));
            }
            Ok(ExitCode::from(UNDECIDED))
        }
        Ok(_) => Ok(ExitCode::SUCCESS),
        Err(NodeError::Broken(violation)) => {
            print_error(format_args!("{name}: {violation}"));
            Ok(ExitCode::from(INVARIANT_VIOLATED))
        }
        Err(NodeError::Io(error)) => Err(error).context(name.to_string()),
        Err(error) => bail!("{name}: {error}"),
    }
}

/// Returns a delay that is uniformly distributed between 0 and `max_ms` milliseconds.
pub fn delay(max_ms: u64) -> Delay {
    match max_ms {
        0 => Delay::NONE,
        max => Delay::uniform(Duration::ZERO, Duration::from_millis(max)),
    }
}
