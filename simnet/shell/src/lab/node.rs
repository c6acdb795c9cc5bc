//! `node`: one node of a cluster as a process of its own, started by a person or by `run`.

use super::experiment;
use super::roles::{Roles, erased};
use super::setup::Setup;
use super::shell::Shell;
use crate::local::child::Ended;
use crate::local::fault_injector::BadWire;
use crate::local::node::{NodeError, Options};
use crate::local::peers::{Host, PeerList};
use crate::local::transport::TransportKind;
use anyhow::{Context, bail};
use simnet_core::campaign::parse_seed;
use simnet_core::delay::Delay;
use simnet_core::random::Chance;
use simnet_core::report::{BROKEN, UNDECIDED, complain};
use simnet_core::trace::Name;
use simnet_core::{NodeId, TraceHash};
use std::hash::Hasher;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The node: a name of the cluster, such as a2
    #[arg(required_unless_present = "options")]
    name: Option<String>,
    /// The cluster: NAME=HOST:PORT for each node, separated by commas, or a file that has this list
    #[arg(long, value_name = "LIST|FILE", required_unless_present = "options")]
    peers: Option<String>,
    /// The address to bind [default: the node's own entry of --peers; all addresses of the machine where that is a host name]
    #[arg(long, value_name = "ADDRESS:PORT")]
    listen: Option<SocketAddr>,
    /// The protocol
    #[arg(long)]
    protocol: Option<String>,
    /// Take the roles of this experiment file
    #[arg(long, value_name = "FILE")]
    experiment: Option<PathBuf>,
    /// Change these roles, as JSON: {"resend":"100ms"}
    #[arg(long, value_name = "JSON")]
    roles: Option<String>,
    #[command(flatten)]
    by_hand: ByHand,
    /// `run` has started it, with these options: all others but --roles do not count
    #[arg(long, hide = true, requires = "roles")]
    options: Option<Options>,
}

/// The flags of a node that is started by hand.
#[derive(Clone, Debug, clap::Args)]
pub struct ByHand {
    /// End after so many seconds; a client without an answer exits with status 3
    #[arg(short, long, value_name = "SECONDS")]
    pub timeout: Option<u64>,
    /// Let a client ask so often, each time as a new process would: the answers must agree
    #[arg(short, long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub iterations: u32,
    /// Delay each message by a random time, in milliseconds at most
    #[arg(short, long, default_value_t = 0, value_name = "MS")]
    pub delay: u64,
    /// The transport: tcp, udp, zmq or datagram [default: the one that the protocol rests on]
    #[arg(long)]
    pub transport: Option<TransportKind>,
    /// Lose this share of the datagrams that the node sends, with the transports udp and datagram
    #[arg(long, default_value = "0%")]
    pub loss: Chance,
    /// The folder that survives a crash; without one, the node forgets everything when it ends
    #[arg(long, value_name = "FOLDER")]
    pub data: Option<PathBuf>,
    /// The folder for the trace
    #[arg(long, value_name = "FOLDER")]
    pub trace: Option<PathBuf>,
    /// The seed of the node's random choices
    #[arg(long, value_parser = parse_seed, default_value = "7", allow_hyphen_values = true)]
    pub seed: u64,
}

/// Runs one node to its end.
pub(super) fn node(shell: &Shell, arguments: &Arguments) -> anyhow::Result<ExitCode> {
    let protocol =
        super::run::protocol_of(shell, arguments.protocol.as_deref(), arguments.experiment.as_deref())?;
    if let (Some(options), Some(roles)) = (&arguments.options, &arguments.roles) {
        let setup = serde_json::from_str(roles).and_then(|json| (protocol.from_json)(&json));
        let played = setup.context("the roles are malformed")?.play(options);
        return status(&options.names[options.me.index()], played.map(|()| Ended::Told), false);
    }
    let (Some(name), Some(peers)) = (&arguments.name, &arguments.peers) else {
        bail!("a node must have a name and --peers; see --help");
    };
    let mut peers = PeerList::read(peers).map_err(anyhow::Error::msg)?;
    if let Some(listen) = arguments.listen {
        // The other nodes know this node's address; here the address to bind replaces it.
        peers.add(name, Host { name: listen.ip().to_string(), port: listen.port() });
    }
    // A mistake in the rest of the file is refused, too.
    experiment::shared(arguments.experiment.as_deref())?;
    let roles = (protocol.read)(arguments.experiment.as_deref())?;
    let setup = roles.with_changes(arguments.roles.as_deref())?.sized(&|kind| peers.count(kind));
    setup.check().map_err(anyhow::Error::msg)?;
    let cluster = setup.roster();
    let names: Vec<&str> = cluster.names.iter().map(|name| &**name).collect();
    let hosts = peers.by_id(&names).map_err(anyhow::Error::msg)?;
    let wrong = || format!("the node must be one of: {}, got `{name}`", names.join(" "));
    let me = cluster.find(name).with_context(wrong)?;
    // A name may resolve to another machine's side of a tunnel or a bridge: then the node binds all addresses of its machine.
    let own = &hosts[me.index()];
    let listen = arguments.listen.or_else(|| own.address());
    let listen = listen.unwrap_or_else(|| SocketAddr::from((Ipv4Addr::UNSPECIFIED, own.port)));
    serve((shell.lab, protocol.name, protocol.transport), &*setup, me, (listen, &hosts), &arguments.by_hand)
}

/// Runs the node `me` of `setup` on `listen`, among nodes on `hosts`, to its end. Nodes with another list of the cluster refuse it.
///
/// # Errors
/// When it cannot start, or its storage fails.
pub fn by_hand<S: Setup>(
    lab: &str,
    setup: &S,
    me: NodeId,
    listen: SocketAddr,
    hosts: &[Host],
    arguments: &ByHand,
) -> anyhow::Result<ExitCode> {
    serve((lab, S::PROTOCOL, S::TRANSPORT), &*erased(setup.clone()), me, (listen, hosts), arguments)
}

fn serve(
    (lab, protocol, transport): (&str, &str, TransportKind),
    setup: &dyn Roles,
    me: NodeId,
    hosts: (SocketAddr, &[Host]),
    arguments: &ByHand,
) -> anyhow::Result<ExitCode> {
    let names = setup.roster().names.clone();
    let name = names[me.index()].clone();
    let is_client = setup.clients().contains(&me);
    if arguments.iterations > 1 && !is_client {
        bail!("--iterations is for clients, and {name} runs until it is ended: leave it out");
    }
    let options = Options {
        lab: lab.to_string(),
        run_text: setup.words(),
        run: cluster_id(protocol, &names),
        transport: arguments.transport.unwrap_or(transport),
        wire: BadWire { drop: arguments.loss, ..BadWire::NONE },
        seed: arguments.seed,
        names,
        me,
        // The nodes share no start time, so they use the epoch of all clocks; each start needs a later time than the one before.
        epoch_us: 0,
        data: arguments.data.clone(),
        traces: arguments.trace.clone(),
        delay: delay(arguments.delay),
        halt_after: None,
        tell_of: None,
    };
    let within = arguments.timeout.map(Duration::from_secs);
    let mut ended = Ok(Ended::Done);
    for _ in 0..arguments.iterations {
        ended = setup
            .serve(&options, hosts, within)
            .context("this node has no process: programs outside the cluster play it")?;
        if !matches!(ended, Ok(Ended::Done)) {
            break;
        }
    }
    status(&name, ended, is_client)
}

fn status(name: &str, ended: Result<Ended, NodeError>, is_client: bool) -> anyhow::Result<ExitCode> {
    match ended {
        Ok(Ended::TimedOut) if is_client => Ok(ExitCode::from(UNDECIDED)),
        Ok(_) => Ok(ExitCode::SUCCESS),
        Err(NodeError::Broken(violation)) => {
            complain(format_args!("{name}: {violation}"));
            Ok(ExitCode::from(BROKEN))
        }
        Err(error) => bail!("{name}: {error}"),
    }
}

/// The id of a cluster that was started by hand: the same for the same protocol and nodes only.
fn cluster_id(protocol: &str, names: &[Name]) -> u64 {
    let mut hash = TraceHash::default();
    hash.write(protocol.as_bytes());
    names.iter().for_each(|name| hash.write(format!(" {name}").as_bytes()));
    hash.finish()
}

/// A random delay of `most_ms` milliseconds at most.
pub fn delay(most_ms: u64) -> Delay {
    match most_ms {
        0 => Delay::NONE,
        most => Delay::uniform(Duration::ZERO, Duration::from_millis(most)),
    }
}
