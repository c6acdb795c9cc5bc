//! `raft serve`: one member for clients on real sockets.

use super::cluster::Members;
use anyhow::{Context, bail};
use raft::front::gateway;
use raft::node::Notice;
use raft::store::Store;
use raft::{Config, Member, Node, Output, Pace};
use simnet::local::child::serve_among;
use simnet::local::gateway::Gateway;
use simnet::local::node::Options;
use simnet::local::peers::Host;
use simnet::local::transport::TransportKind;
use simnet::text::warn;
use simnet::trace::Name;
use simnet::{Delay, NodeId, Observe, StateMachine};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio::net::TcpListener;

/// The bytes of a snapshot that go in one message: each part waits for the answer to the one before, and a state may have hundreds of megabytes.
const PART: usize = 1 << 20;

/// One member of a cluster for clients that are programs of their own.
#[derive(clap::Args, Clone, Debug)]
pub struct Serve {
    /// The member: m1, m2, …
    name: String,
    #[command(flatten)]
    members: Members,
    /// The folder for the log; without one, the member forgets everything when it ends
    #[arg(long, value_name = "FOLDER")]
    data: Option<PathBuf>,
    #[command(flatten)]
    how: How,
}

impl Serve {
    /// Serves until it is told to end.
    ///
    /// # Errors
    /// When the list, the ports or the data cannot be used.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let hosts = self.members.hosts()?;
        let node = |member: Member<Store>, _| Node::Member(Box::new(member));
        let notice = |output: &Output<Store>| match output {
            Output::Noticed(notice) => Some(*notice),
            _ => None,
        };
        self.how.serve(&self.name, &hosts, self.data, node, gateway::open, notice)
    }
}

/// How a member is run, whatever its service.
#[derive(clap::Args, Clone, Debug)]
pub struct How {
    /// The first so many of the list are the members at the beginning [default: all]
    #[arg(long)]
    founders: Option<u32>,
    /// Without a leader for so many milliseconds, or up to twice as many, a member begins an election
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(10..=600_000))]
    election: u64,
    /// The time between two heartbeats, in milliseconds
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=300_000))]
    heartbeat: u64,
    /// Begin a cluster anew with this member alone, and with all that it has. Only for a cluster that has lost its majority for good: what
    /// the others had committed and this one lacks is lost
    #[arg(long)]
    force_new_cluster: bool,
}

impl How {
    /// Runs the member `name` of `hosts` until it is told to end. `node` makes the process of a member, given the node that stands for its clients;
    /// `open` opens their gateway, and `notice` finds the member's news for its operator among the outputs.
    ///
    /// # Errors
    /// When the list, the ports or the data cannot be used.
    pub fn serve<S: StateMachine, P: Observe>(
        self,
        name: &str,
        hosts: &[Host],
        data: Option<PathBuf>,
        node: impl FnOnce(Member<S>, NodeId) -> P,
        open: impl FnOnce(TcpListener, NodeId) -> Gateway<P::Message>,
        notice: impl Fn(&P::Output) -> Option<Notice>,
    ) -> anyhow::Result<ExitCode> {
        let nodes = hosts.len() as u32;
        let founders = self.founders.unwrap_or(nodes);
        if founders == 0 || founders > nodes {
            bail!("--founders must be 1–{nodes}, the number of members in the list, got {founders}");
        }
        if self.election < 2 * self.heartbeat {
            bail!(
                "--election must be at least twice --heartbeat, got {} and {}",
                self.election,
                self.heartbeat
            );
        }
        let pace = Pace {
            election: Duration::from_millis(self.election),
            heartbeat: Duration::from_millis(self.heartbeat),
            part: PART,
            ..Pace::default()
        };
        let mut names: Vec<Name> = (1..=nodes).map(|number| format!("m{number}").into()).collect();
        let me = names.iter().position(|member| **member == *name).map(|place| NodeId(place as u32));
        let me = me.with_context(|| format!("the member must be one of m1–m{nodes}, got `{name}`"))?;
        // The node that stands for the clients comes last.
        let clients = NodeId(nodes);
        names.push("clients".into());
        let own = &hosts[me.index()];
        let listen = own.address().unwrap_or_else(|| SocketAddr::from((Ipv4Addr::UNSPECIFIED, own.port)));
        let for_clients = SocketAddr::new(listen.ip(), listen.port() + 1);
        let options = Options {
            lab: "10-raft".to_string(),
            run_text: format!("{name} of {nodes} members"),
            run: u64::from(nodes) << 32 | u64::from(founders),
            transport: TransportKind::Tcp,
            wire: Default::default(),
            seed: u64::from(std::process::id()),
            names,
            me,
            epoch_us: 0,
            data,
            traces: None,
            delay: Delay::NONE,
            halt_after: None,
            tell_of: None,
        };
        let open = async || {
            let listener = TcpListener::bind(for_clients).await.map_err(|error| {
                io::Error::new(
                    error.kind(),
                    format!("could not listen for clients on {for_clients}: {error}"),
                )
            })?;
            Ok(Some(open(listener, clients)))
        };
        let member = Member::new(Config::of((0..founders).map(NodeId)), nodes, pace).asking_first();
        let process = node(if self.force_new_cluster { member.alone_from_now_on() } else { member }, clients);
        // The node that stands for the clients needs no address: the member's own host fills its place in the list.
        let hosts: Vec<_> = hosts.iter().chain([own]).cloned().collect();
        let tell = |output: &P::Output| {
            match notice(output) {
                Some(Notice::Serves) => warn(format_args!("{name} serves clients on {for_clients}")),
                Some(notice) => warn(format_args!("{name} {notice}")),
                None => {}
            }
            false
        };
        serve_among(process, options, (listen, &hosts), open, tell, None)
            .map_err(|error| anyhow::anyhow!("{name}: {error}"))?;
        Ok(ExitCode::SUCCESS)
    }
}
