//! `raft serve`: runs one member, which serves clients on real sockets. Provided code.

use super::cluster::Members;
use anyhow::bail;
use raft::front::startup::{Startup, describe_failure};
use raft::front::supervisor::exit_with_supervisor;
use raft::front::timeouts::Timeouts;
use raft::front::{disk_watch, gateway};
use raft::node::Notice;
use raft::store::{Command, Op, Store};
use raft::{Member, Message, Node, Output};
use simnet::local::address::{listen_address, port_advice};
use simnet::local::child::serve_member;
use simnet::local::gateway::Gateway;
use simnet::local::node::{NodeError, Options};
use simnet::local::peers::Host;
use simnet::local::transport::TransportKind;
use simnet::text::warn;
use simnet::trace::Name;
use simnet::{Delay, NodeId, Observe, StateMachine};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use tokio::net::TcpListener;
use tokio::sync::mpsc;

/// The name of this service in a data directory.
pub const PROGRAM: &str = "10-raft raft";

/// Run one member of the key-value store.
#[derive(clap::Args, Clone, Debug)]
pub struct Serve {
    /// The name of the member: m1, m2, …
    name: String,
    #[command(flatten)]
    members: Members,
    /// The data directory [default: raft-NAME-PORT, such as raft-m1-7101]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Keep the data in memory instead, so that the member loses it when it exits
    #[arg(long, conflicts_with = "data")]
    in_memory: bool,
    #[command(flatten)]
    member_args: MemberArgs,
}

impl Serve {
    /// Serves clients until the process receives a termination signal.
    ///
    /// # Errors
    /// Fails if the member list, a port or the data directory cannot be used.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let hosts = self.members.hosts()?;
        let data = self.data_directory(&hosts)?;
        let node = |member: Member<Store>, _| {
            Node::Member(Box::new(member.with_deletions(is_deletion).with_admission_control()))
        };
        let service = ServiceHooks {
            program: PROGRAM,
            notice: notice_of,
            disk_space: |is_full| Message::DiskSpace { is_full },
        };
        self.member_args.serve(&self.name, &hosts, data, node, gateway::open, service)
    }

    /// Returns the data directory, or `None` if the member keeps its data in memory.
    fn data_directory(&self, hosts: &[Host]) -> anyhow::Result<Option<PathBuf>> {
        if self.in_memory {
            return Ok(None);
        }
        let port = hosts[find_member(&self.name, hosts)?.index()].port;
        let default = PathBuf::from(format!("raft-{}-{port}", self.name));
        Ok(Some(self.data.clone().unwrap_or(default)))
    }
}

/// Returns the ID of the member `name`, or fails if `hosts` does not have that member.
fn find_member(name: &str, hosts: &[Host]) -> anyhow::Result<NodeId> {
    let count = hosts.len() as u32;
    match (0..count).find(|index| name == format!("m{}", index + 1)) {
        Some(index) => Ok(NodeId(index)),
        None => bail!("the member must be one of m1–m{count}, got `{name}`"),
    }
}

fn is_deletion(command: &Command) -> bool {
    matches!(command.op, Op::Delete { .. } | Op::RemoveTable)
}

/// Returns the notice for the operator, if `output` is one.
fn notice_of(output: &Output<Store>) -> Option<Notice> {
    match output {
        Output::Noticed(notice) => Some(*notice),
        _ => None,
    }
}

/// What a member needs to know about the process `P` of a replicated service.
pub struct ServiceHooks<P: Observe> {
    /// The name that a data directory records, so that another service cannot use it.
    pub program: &'static str,
    /// Extracts a notice for the operator from an output.
    pub notice: fn(&P::Output) -> Option<Notice>,
    /// Creates the message that tells the process whether its disk is nearly full.
    pub disk_space: fn(bool) -> P::Message,
}

/// The flags of a member that apply to any replicated service.
#[derive(clap::Args, Clone, Debug)]
pub struct MemberArgs {
    /// How many members at the start of the list form the initial cluster [default: all]
    #[arg(long, value_name = "N")]
    initial_members: Option<u32>,
    #[command(flatten)]
    timeouts: Timeouts,
    /// Make this member the only voter, keeping its data. Use this only if a majority is permanently lost:
    /// committed writes that this member lacks are discarded. Choose the member whose last entry has the highest
    /// term, and among those the highest index; `raft inspect` prints it
    #[arg(long, requires = "name")]
    force_new_cluster: bool,
}

impl MemberArgs {
    /// Runs the member `name` of `hosts` until the process receives a termination signal.
    ///
    /// `node` wraps the member in a process, given the node that represents its clients. `open` opens the
    /// client gateway, and returns a sender for further messages from that node.
    ///
    /// # Errors
    /// Fails if a flag is out of range, or a port or the data directory cannot be used.
    pub fn serve<S: StateMachine, P: Observe>(
        self,
        name: &str,
        hosts: &[Host],
        data: Option<PathBuf>,
        node: impl FnOnce(Member<S>, NodeId) -> P,
        open: impl FnOnce(TcpListener, NodeId) -> (Gateway<P::Message>, mpsc::Sender<P::Message>),
        ServiceHooks { program, notice, disk_space }: ServiceHooks<P>,
    ) -> anyhow::Result<ExitCode>
    where
        P::Message: Send,
    {
        exit_with_supervisor()?;
        let nodes = hosts.len() as u32;
        let initial_count = self.initial_members.unwrap_or(nodes);
        if initial_count == 0 || initial_count > nodes {
            bail!("--initial-members must be 1–{nodes} (the length of the member list), got {initial_count}");
        }
        let pace = self.timeouts.pace()?;

        let me = find_member(name, hosts)?;
        let mut names: Vec<Name> = (1..=nodes).map(|number| format!("m{number}").into()).collect();
        // All external clients share one node id, which is the next one after the last member's.
        let clients = NodeId(nodes);
        names.push("clients".into());

        let own = &hosts[me.index()];
        let listen = listen_address(&own.to_string())?;
        let for_clients = SocketAddr::new(listen.ip(), listen.port() + 1);
        let options = Options {
            lab: "10-raft".to_string(),
            run_text: format!("{name} of {nodes} members"),
            run: u64::from(nodes) << 32 | u64::from(initial_count),
            transport: TransportKind::Tcp,
            wire: Default::default(),
            seed: simnet::lab::fresh_seed(),
            names,
            me,
            epoch_us: 0,
            data: data.clone(),
            traces: None,
            delay: Delay::NONE,
            halt_after: None,
            watched_message: None,
        };

        let startup =
            Startup { program, nodes, initial_count, pace, force_new_cluster: self.force_new_cluster };
        if let Some(directory) = &data {
            startup.warn_of_kept_copy(directory);
        }

        let open_gateway = async || {
            let listener = TcpListener::bind(for_clients).await.map_err(|error| {
                io::Error::new(
                    error.kind(),
                    format!("could not listen for clients on {for_clients}: {error}"),
                )
            })?;
            let (gateway, sender) = open(listener, clients);
            if let Some(directory) = data {
                tokio::spawn(disk_watch::watch(directory, sender, disk_space));
            }
            Ok(Some(gateway))
        };

        let (member, membership) = startup.create_member();
        let process = node(member.reporting_last_entry(), clients);

        // The node id that stands for the external clients needs no address, so this member's own host serves
        // as a placeholder.
        let hosts: Vec<_> = hosts.iter().chain([own]).cloned().collect();
        let storage = match &options.data {
            Some(directory) => format!("its data is in {}", directory.display()),
            None => "its data is in memory only".to_string(),
        };
        let print_notice = |output: &P::Output| {
            match notice(output) {
                Some(Notice::Serves) => {
                    warn(format_args!("{name} serves clients on {for_clients}; {storage}"))
                }
                Some(notice) => warn(format_args!("{name} {notice}")),
                None => {}
            }
            // No output ends the member.
            false
        };
        match serve_member(process, options, membership, (listen, &hosts), open_gateway, print_notice, None) {
            Ok(_) => Ok(ExitCode::SUCCESS),
            Err(NodeError::Io(error)) => {
                bail!(
                    "{name}: {error}{}",
                    port_advice(&error, "--members, or --port of `up` or `coordination`")
                )
            }
            Err(error) => bail!("{name}: {}", describe_failure(&error)),
        }
    }
}
