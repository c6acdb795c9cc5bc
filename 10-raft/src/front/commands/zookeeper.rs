//! `raft coordination`: replicates lab 06's service for ZooKeeper clients. Provided code.

use super::cluster::Members;
use super::serve::{MemberArgs, ServiceHooks};
use super::up::run_all;
use coordination::front::gateway;
use coordination::front::serve::Service;
use raft::ensemble::{Message, Node, Output, Replica};
use raft::node::Notice;
use simnet::lab::{block_on, fresh_seed};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

/// The name of this service in a data directory.
pub const PROGRAM: &str = "10-raft coordination";

/// Run a replicated ZooKeeper-compatible service, for clients such as zkCli.sh and kazoo.
#[derive(clap::Args, Clone, Debug)]
pub struct Coordination {
    /// Run only this member: m1, m2, … Without a name, all members run on this machine
    name: Option<String>,
    /// The members of an ensemble on several hosts, as m1=HOST:PORT,m2=HOST:PORT,… or a file with that list.
    /// Clients connect to PORT + 1
    #[arg(long, value_name = "LIST|FILE", requires = "name")]
    members: Option<String>,
    /// The number of members of a local ensemble
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    count: u16,
    /// The first port of a local ensemble; each member uses two, the second for clients
    #[arg(long, default_value_t = 2180, value_parser = clap::value_parser!(u16).range(1..=65_000))]
    port: u16,
    /// The data directory, with one subdirectory per member
    #[arg(long, value_name = "DIR", default_value = "ensemble-data")]
    data: PathBuf,
    #[command(flatten)]
    service: Service,
    #[command(flatten)]
    member_args: MemberArgs,
}

impl Coordination {
    /// Serves clients until the process receives a termination signal.
    ///
    /// # Errors
    /// Fails if the member list, a port or the data directory cannot be used.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let Some(name) = &self.name else { return self.run_local_ensemble() };
        let hosts = match self.members {
            Some(members) => Members { members }.hosts()?,
            None => Members::local(self.count, self.port).hosts()?,
        };

        let settings = self.service.settings(fresh_seed());
        let node = |member, clients| Node::Member(Box::new(Replica::new(member, clients, settings)));
        let open = |listener, clients| {
            gateway::open(listener, clients, self.service.max_connections, client_message)
        };
        let service = ServiceHooks {
            program: PROGRAM,
            notice: notice_of,
            disk_space: |is_full| Message::Log(raft::Message::DiskSpace { is_full }),
        };
        self.member_args.serve(name, &hosts, Some(self.data.join(name)), node, open, service)
    }

    /// Runs every member in a child process.
    fn run_local_ensemble(&self) -> anyhow::Result<ExitCode> {
        let ports = (0..self.count).map(|index| self.port + 2 * index + 1);
        let hosts: Vec<String> = ports.map(|port| format!("127.0.0.1:{port}")).collect();
        let hint = format!("clients connect to {}", hosts.join(","));
        block_on(run_all(self.count, &self.data, &child_arguments, &hint))
    }
}

/// Returns the arguments of the member `name`: this process's own arguments, plus the name.
fn child_arguments(name: &str) -> Vec<OsString> {
    let mut arguments = vec![OsString::from("coordination"), OsString::from(name)];
    arguments.extend(std::env::args_os().skip(2));
    arguments
}

/// Returns the message of the client protocol, if `message` is one.
fn client_message(message: Message) -> Option<coordination::message::Message> {
    match message {
        Message::Words(message) => Some(message),
        Message::Log(_) => None,
    }
}

/// Returns the notice for the operator, if `output` is one.
fn notice_of(output: &Output) -> Option<Notice> {
    match output {
        Output::Noticed(notice) => Some(*notice),
        Output::Client(_) => None,
    }
}
