//! `shards up`: runs a whole store on this machine, with one process per node. Provided code.

use super::cluster::{ClusterArgs, DEFAULT_PORT, find, name};
use crate::front::admin::NUMBERING;
use crate::front::node::Output;
use crate::placement::GroupId;
use anyhow::bail;
use raft::front::supervisor::{ChildEvent, Supervisor};
use raft::node::Notice;
use simnet::NodeId;
use simnet::lab::block_on;
use simnet::local::child::Signals;
use simnet::text::warn;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};

const GATEWAY: NodeId = NodeId(0);

/// The arguments of `shards up`.
#[derive(clap::Args, Clone, Debug)]
pub struct Up {
    #[command(flatten)]
    cluster: ClusterArgs,
}

impl Up {
    /// Runs the nodes until a termination signal arrives.
    pub(super) fn run(self) -> anyhow::Result<()> {
        // Check the flags before any node starts.
        self.cluster.timeouts.pace()?;
        self.cluster.check_groups("g0m1")?;
        block_on(async {
            let mut signals = Signals::listen()?;
            let mut nodes = Supervisor::default();
            let result = tokio::select! {
                biased;
                () = signals.arrive() => Ok(()),
                result = self.supervise(&mut nodes) => result,
            };
            nodes.stop().await.and(result)
        })
    }

    /// Starts the gateway and the directory, and then each group that the gateway needs. Only the directory
    /// knows which groups have been added and removed since the store was created.
    async fn supervise(&self, nodes: &mut Supervisor) -> anyhow::Result<()> {
        start(GATEWAY, nodes)?;
        start_group(GroupId::DIRECTORY, nodes)?;
        let mut started = BTreeSet::from([GroupId::DIRECTORY]);
        // The groups that have lost a member during the start. A group cannot elect a leader after losing two.
        let mut degraded = BTreeSet::new();
        // The new groups that have reported a missing reply. They cannot start without all of their members.
        let mut waiting = BTreeSet::new();
        let mut is_ready = false;
        while let Some((name, event)) = nodes.next().await? {
            match event {
                ChildEvent::Output(Output::Needs(group)) if !started.contains(&group) => {
                    started.insert(group);
                    start_group(group, nodes)?;
                }
                ChildEvent::Output(Output::Ready) => {
                    is_ready = true;
                    self.print_usage();
                }
                ChildEvent::Output(Output::Mismatch(mismatch)) if !is_ready => {
                    bail!("the store did not start: {mismatch}");
                }
                ChildEvent::Output(Output::Noticed(Notice::AwaitsReply(node))) => {
                    waiting.insert(NUMBERING.group(node));
                }
                ChildEvent::Exited { status, arguments } => {
                    let node = find(&name)?;
                    if !is_ready {
                        let group = NUMBERING.group(node);
                        if node == GATEWAY || degraded.contains(&group) {
                            bail!(
                                "the store did not start, because {name} exited; next: see its error above"
                            );
                        }
                        degraded.insert(group);
                    }
                    warn(format_args!("{name} exited ({status}); restart it with: shards {arguments}"));
                }
                _ => {}
            }
            if !is_ready && let Some(group) = waiting.intersection(&degraded).next() {
                bail!(
                    "the store did not start, because a member of the new group {} exited; next: see its error above",
                    group.0
                );
            }
        }
        bail!("all nodes have exited")
    }

    fn print_usage(&self) {
        let address = self.cluster.local_address();
        let is_default = address == SocketAddr::from((Ipv4Addr::LOCALHOST, DEFAULT_PORT));
        let flag = if is_default { String::new() } else { format!(" --gateway {address}") };
        warn(format_args!(
            "ready; stop with Ctrl-C. In another terminal, try:\n  \
             redis-cli -h {0} -p {1} set greeting hello\n  \
             redis-benchmark -h {0} -p {1} -q -n 10000 -t set,get,incr,mset\n  \
             shards placement{flag}\n  \
             shards add-group{flag}",
            address.ip(),
            address.port()
        ));
    }
}

fn start_group(group: GroupId, nodes: &mut Supervisor) -> anyhow::Result<()> {
    for member in NUMBERING.members(group) {
        start(member, nodes)?;
    }
    Ok(())
}

/// Starts `shards serve` for a node, with the flags of this command.
fn start(node: NodeId, nodes: &mut Supervisor) -> anyhow::Result<()> {
    let name = name(node);
    let mut arguments = vec![OsString::from("serve"), OsString::from(&name)];
    // The first two arguments are the program and `up`.
    arguments.extend(std::env::args_os().skip(2));
    let process = nodes.start(&name, arguments)?;
    warn(format_args!("{name} is process {process}"));
    Ok(())
}
