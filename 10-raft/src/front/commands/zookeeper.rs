//! `raft coordination`: lab 06's service by several members, for ZooKeeper's clients.

use super::cluster::Members;
use super::serve::How;
use super::up::run_all;
use coordination::front::gateway;
use coordination::front::serve::Service;
use raft::ensemble::{Message, Node, Output, Replica};
use simnet::lab::{block_on, fresh_seed};
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

/// ZooKeeper's service by several members, for zkCli.sh, kazoo, …
#[derive(clap::Args, Clone, Debug)]
pub struct Coordination {
    /// Run this member alone, as on a host of its own: m1, m2, … Without a name, all members run on this machine
    name: Option<String>,
    /// The ensemble, when it is spread over hosts: m1=HOST:PORT,m2=HOST:PORT,… or a file with this list. Clients use the port after each
    #[arg(long, value_name = "LIST|FILE", requires = "name")]
    members: Option<String>,
    /// How many members the ensemble has on this machine
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=99))]
    count: u16,
    /// The first port on this machine; each member takes two, the second for clients
    #[arg(long, default_value_t = 2180, value_parser = clap::value_parser!(u16).range(1..=65_000))]
    port: u16,
    /// The folder for the members' data: each has one of its name in it
    #[arg(long, value_name = "FOLDER", default_value = "ensemble-data")]
    data: PathBuf,
    #[command(flatten)]
    service: Service,
    #[command(flatten)]
    how: How,
}

impl Coordination {
    /// Serves until it is told to end.
    ///
    /// # Errors
    /// When the list, the ports or the data cannot be used.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        let Some(name) = &self.name else {
            let ports = (0..self.count).map(|place| self.port + 2 * place + 1);
            let hosts: Vec<String> = ports.map(|port| format!("127.0.0.1:{port}")).collect();
            let hint = format!("clients connect to {}", hosts.join(","));
            // Each member is run by the same command, with its name.
            let arguments = |name: &str| {
                let words = ["coordination", name].map(OsString::from);
                words.into_iter().chain(std::env::args_os().skip(2)).collect()
            };
            return block_on(run_all(self.count, &self.data, &arguments, &hint));
        };
        let hosts = match self.members {
            Some(members) => Members { members }.hosts()?,
            None => Members::here(self.count, self.port).hosts()?,
        };
        let settings = self.service.settings(fresh_seed());
        let node = |member, clients| Node::Member(Box::new(Replica::new(member, clients, settings)));
        let read = |message| match message {
            Message::Words(message) => Some(message),
            Message::Log(_) => None,
        };
        let open = |listener, clients| gateway::open(listener, clients, self.service.max_connections, read).0;
        let notice = |output: &Output| match output {
            Output::Noticed(notice) => Some(*notice),
            Output::Client(_) => None,
        };
        self.how.serve(name, &hosts, Some(self.data.join(name)), node, open, notice)
    }
}
