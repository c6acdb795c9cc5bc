//! The flags that describe a store, and the names and addresses of its nodes. Provided code.

use crate::front::admin::{MAX_GATEWAYS, MAX_GROUP, NUMBERING};
use crate::placement::Layout;
use raft::front::timeouts::Timeouts;
use simnet::NodeId;
use simnet::lab::duration_flag;
use simnet::local::address::listen_ip;
use simnet::local::peers::{Host, PeerList};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;

pub(super) const DEFAULT_PORT: u16 = 6390;
/// The number of nodes that can exist. The next id stands for a node's external clients.
pub(super) const NODES: u32 = MAX_GATEWAYS + (1 + MAX_GROUP) * NUMBERING.group_size;
/// The number of shards, which is 2 per group when there are as many groups as possible.
const SHARDS: u32 = 2 * MAX_GROUP;
const PROGRAM_PREFIX: &str = "shards --groups ";

/// The flags that `up` and `serve` share.
#[derive(clap::Args, Clone, Debug)]
pub(super) struct ClusterArgs {
    /// The number of groups with which the store is, or was, created
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=i64::from(MAX_GROUP)))]
    pub groups: u32,
    /// The port for Redis clients. Nodes on this machine use some of the next 102 ports
    #[arg(long, default_value_t = DEFAULT_PORT, value_parser = clap::value_parser!(u16).range(1..=65_400))]
    pub port: u16,
    /// The address to listen on for Redis clients, who are not authenticated
    #[arg(long, value_name = "HOST", default_value_t = Ipv4Addr::LOCALHOST.into(), value_parser = listen_ip)]
    pub listen: IpAddr,
    /// The data directory, with one subdirectory per member
    #[arg(long, value_name = "DIR", default_value = "shards-data")]
    pub data: PathBuf,
    /// How long a command may wait for its turn, and how long it may then run, before it fails with TRYAGAIN.
    /// This is only for tests, because the memory limit counts a waiting request for just 10 s
    #[arg(long, hide = true, default_value_t = 10, value_parser = duration_flag::whole_seconds(1..=120))]
    pub command_timeout: u64,
    #[command(flatten)]
    pub timeouts: Timeouts,
}

impl ClusterArgs {
    pub fn layout(&self) -> Layout {
        Layout { shards: SHARDS, groups: self.groups }
    }

    /// Returns the name of the program that a data directory records, so that a different `--groups` is refused.
    pub fn program(&self) -> String {
        format!("{PROGRAM_PREFIX}{}", self.groups)
    }

    /// Checks that the data directory of `member` was not created with a different `--groups`. The member reports any
    /// other problem with the directory when it opens it.
    pub fn check_groups(&self, member: &str) -> anyhow::Result<()> {
        let directory = self.data.join(member);
        let record = std::fs::read(directory.join("cluster.json")).unwrap_or_default();
        let record: serde_json::Value = serde_json::from_slice(&record).unwrap_or_default();
        let Some(recorded) = record["program"].as_str() else { return Ok(()) };
        if let Some(groups) = recorded.strip_prefix(PROGRAM_PREFIX)
            && recorded != self.program()
        {
            anyhow::bail!(
                "the data directory {} belongs to a member of `{recorded}`, not to one of `{}`; next: pass \
                 --groups {groups}, which the store was created with, even if groups have been added or removed since",
                directory.display(),
                self.program()
            );
        }
        Ok(())
    }

    /// Returns the address at which a client on this machine reaches the gateway.
    pub fn local_address(&self) -> SocketAddr {
        let ip = if self.listen.is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { self.listen };
        SocketAddr::new(ip, self.port)
    }

    /// Returns the addresses of a store on this machine. Its nodes listen on a loopback address only.
    pub fn local_nodes(&self) -> PeerList {
        let ip = if self.listen.is_loopback() { self.listen } else { Ipv4Addr::LOCALHOST.into() };
        let mut list = PeerList::default();
        for (node, port) in (0..NODES).zip(self.port + 1..) {
            list.add(&name(NodeId(node)), Host { name: ip.to_string(), port });
        }
        list
    }
}

/// Returns the name of a node, such as `gateway1` or `g2m1`.
pub(super) fn name(node: NodeId) -> String {
    if is_gateway(node) { format!("gateway{}", node.0 + 1) } else { NUMBERING.name(node) }
}

pub(super) fn is_gateway(node: NodeId) -> bool {
    node.0 < MAX_GATEWAYS
}

/// Returns the node with the name `wanted`.
pub(super) fn find(wanted: &str) -> anyhow::Result<NodeId> {
    if let Some(node) = (0..NODES).map(NodeId).find(|node| name(*node) == wanted) {
        return Ok(node);
    }
    let members = format!("g0m1 to g{MAX_GROUP}m{} (group and member)", NUMBERING.group_size);
    anyhow::bail!("a node's name must be gateway1 to gateway{MAX_GATEWAYS}, or {members}, got `{wanted}`")
}
