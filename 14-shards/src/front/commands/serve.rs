//! `shards serve`: runs one member or gateway on real sockets. Provided code.

use super::cluster::{ClusterArgs, NODES, find, is_gateway, name};
use crate::front::admin::{MAX_GATEWAYS, MAX_GROUP, NUMBERING, unlisted};
use crate::front::first_start::{awaits_member, no_leader};
use crate::front::identity::Request;
use crate::front::node::{Message, Node, Output};
use crate::front::{connections, gateway};
use crate::placement::GroupId;
use anyhow::{Context, bail};
use raft::front::disk_watch;
use raft::front::supervisor::exit_with_supervisor;
use simnet::lab::fresh_seed;
use simnet::local::address::{listen_address, port_advice};
use simnet::local::child::serve_member;
use simnet::local::cluster::Membership;
use simnet::local::gateway::Gateway;
use simnet::local::node::{NodeError, Options};
use simnet::local::peers::PeerList;
use simnet::local::transport::TransportKind;
use simnet::text::warn;
use simnet::{Delay, NodeId};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio::net::TcpListener;

/// The node id that stands for all external clients.
const CLIENTS: NodeId = NodeId(NODES);

/// The arguments of `shards serve`.
#[derive(clap::Args, Clone, Debug)]
pub struct Serve {
    /// The node: gateway1 to gateway3, or a member such as g2m1. Group 0 is the directory
    name: String,
    /// The nodes of a store on several hosts, as gateway1=HOST:PORT,g0m1=HOST:PORT,… or a file with that list
    /// [default: those of `shards up`]
    #[arg(long, value_name = "LIST|FILE")]
    nodes: Option<String>,
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Serve {
    /// Creates the process that this command runs. `seed` must be random.
    ///
    /// The storms in `tests/whole/` call this too, so that they simulate the program's own settings.
    ///
    /// # Errors
    /// Fails if a flag is invalid.
    #[doc(hidden)]
    pub fn node(&self, seed: u64) -> anyhow::Result<Node> {
        let me = find(&self.name)?;
        let pace = self.cluster.timeouts.pace()?;
        if !is_gateway(me) {
            let members = NUMBERING.members(NUMBERING.group(me));
            let pace = raft::Pace { listed_nodes: Some(members.clone().count() as u32), ..pace };
            let member = raft::Member::new(raft::Config::of(members.clone()), NODES, pace);
            let member = member.among(members).asking_first().with_deletions(Request::needs_no_space);
            return Ok(Node::Member(Box::new(member)));
        }

        let list = self.peer_list()?;
        let listed = (0..=MAX_GROUP).map(GroupId).filter(|group| is_listed(&list, *group)).collect();
        let mut gateway =
            gateway::Gateway::new(self.cluster.layout(), listed, CLIENTS, self.command_timeout(), seed);
        gateway.set_election_timeout(pace.election);
        Ok(Node::Gateway(Box::new(gateway)))
    }

    fn peer_list(&self) -> anyhow::Result<PeerList> {
        match &self.nodes {
            Some(list) => PeerList::read(list).map_err(anyhow::Error::msg),
            None => Ok(self.cluster.local_nodes()),
        }
    }

    /// Runs the node until the process receives a termination signal.
    pub(super) fn run(self) -> anyhow::Result<()> {
        exit_with_supervisor()?;
        let me = find(&self.name)?;
        let node = self.node(fresh_seed())?;
        let list = self.peer_list()?;

        // Reject a name that no node can have.
        for listed in list.names() {
            find(listed)?;
        }
        let own_host = list.host(&self.name).with_context(|| format!("--nodes lacks {}", self.name))?;
        check_peers(&list, NUMBERING.group(me))?;
        self.cluster.check_groups(&self.name)?;

        let program = self.cluster.program();
        let membership = if is_gateway(me) {
            Membership::new(&program, [me])
        } else {
            Membership::new(&program, NUMBERING.members(NUMBERING.group(me)))
        };
        let options = self.options(me);
        // Every node needs an address, so this node's own is the placeholder for those that are not listed.
        let hosts: Vec<_> =
            options.names.iter().map(|name| list.host(name).unwrap_or(own_host).clone()).collect();
        let listen = listen_address(&own_host.to_string())?;

        let open = async || self.open_clients(me).await.map(Some);
        let print = |output: &Output| {
            self.print(output, &list);
            // No output ends the node.
            false
        };
        match serve_member(node, options, membership, (listen, &hosts), open, print, None) {
            Ok(_) => Ok(()),
            Err(NodeError::Io(error)) => {
                let flag = if self.nodes.is_some() { "--nodes" } else { "--port" };
                bail!("{}: {error}{}", self.name, port_advice(&error, flag))
            }
            Err(error) => bail!("{}: {error}", self.name),
        }
    }

    fn command_timeout(&self) -> Duration {
        Duration::from_secs(self.cluster.command_timeout)
    }

    fn redis_address(&self) -> SocketAddr {
        SocketAddr::new(self.cluster.listen, self.cluster.port)
    }

    /// Returns the data directory of a member, or `None` for a gateway.
    fn data_directory(&self, me: NodeId) -> Option<PathBuf> {
        if is_gateway(me) { None } else { Some(self.cluster.data.join(&self.name)) }
    }

    fn options(&self, me: NodeId) -> Options {
        let names = (0..NODES).map(|node| name(NodeId(node)).into()).chain(["clients".into()]);
        Options {
            lab: "14-shards".to_string(),
            run_text: self.cluster.program(),
            // Nodes with different run ids refuse each other's connections.
            run: self.cluster.groups.into(),
            transport: TransportKind::Tcp,
            wire: Default::default(),
            seed: fresh_seed(),
            names: names.collect(),
            me,
            epoch_us: 0,
            data: self.data_directory(me),
            traces: None,
            delay: Delay::NONE,
            halt_after: None,
            watched_message: None,
        }
    }

    /// Opens the source of the messages from [`CLIENTS`]: a gateway's Redis port, or the task that watches a
    /// member's disk.
    async fn open_clients(&self, me: NodeId) -> io::Result<Gateway<Message>> {
        if let Some(directory) = self.data_directory(me) {
            let (gateway, sender) = Gateway::new(CLIENTS, |_| {});
            let report = |is_full| Message::Raft(raft::Message::DiskSpace { is_full });
            tokio::spawn(disk_watch::watch(directory, sender, report));
            return Ok(gateway);
        }

        let address = self.redis_address();
        match TcpListener::bind(address).await {
            Ok(listener) => Ok(connections::open(listener, CLIENTS)),
            Err(error) => {
                let advice = port_advice(&error, "--port");
                Err(io::Error::other(format!("could not listen on {address}: {error}{advice}")))
            }
        }
    }

    /// Prints an output of the node for the operator.
    fn print(&self, output: &Output, list: &PeerList) {
        let name = &self.name;
        match output {
            Output::Ready => warn(format_args!("{name} serves Redis clients on {}", self.redis_address())),
            Output::Needs(group) if !is_listed(list, *group) => warn(format_args!("{}", unlisted(*group))),
            Output::Needs(_) => {}
            Output::NoLeader(group) => {
                warn(format_args!("{name}: {}", no_leader(*group, self.command_timeout())))
            }
            Output::AwaitsMember(member) => warn(format_args!("{name}: {}", awaits_member(*member))),
            Output::Mismatch(mismatch) => warn(format_args!("{name}: {mismatch}")),
            Output::Noticed(notice) => warn(format_args!("{name} {}", notice.describe(super::cluster::name))),
        }
    }
}

/// Checks that `list` has all members of `group`, and a gateway.
fn check_peers(list: &PeerList, group: GroupId) -> anyhow::Result<()> {
    if !is_listed(list, group) {
        bail!("--nodes must list all of g{0}m1, g{0}m2 and g{0}m3", group.0);
    }
    if (0..MAX_GATEWAYS).all(|node| list.host(&name(NodeId(node))).is_none()) {
        bail!("--nodes must list every gateway, because members send their replies there");
    }
    Ok(())
}

/// Returns whether `list` has the addresses of all members of `group`.
fn is_listed(list: &PeerList, group: GroupId) -> bool {
    NUMBERING.members(group).all(|node| list.host(&name(node)).is_some())
}
