//! The list of a cluster's members, as the commands read it.

use anyhow::{Context, bail};
use simnet::local::peers::{Host, PeerList};

/// Where the members are.
#[derive(clap::Args, Clone, Debug)]
pub struct Members {
    /// The cluster: m1=HOST:PORT,m2=HOST:PORT,… or a file with this list, members to come included. Clients use the port after each
    #[arg(
        long,
        value_name = "LIST|FILE",
        env = "RAFT_MEMBERS",
        default_value = "m1=127.0.0.1:7101,m2=127.0.0.1:7103,m3=127.0.0.1:7105"
    )]
    pub members: String,
}

impl Members {
    /// So many members on this machine, from this port on. Each takes two ports.
    pub fn here(count: u16, port: u16) -> Self {
        let hosts = (0..count).map(|place| format!("m{}=127.0.0.1:{}", place + 1, port + 2 * place));
        Members { members: hosts.collect::<Vec<_>>().join(",") }
    }

    /// The members' hosts, by id.
    ///
    /// # Errors
    /// When the list is no list of `m1`, `m2`, ….
    pub fn hosts(&self) -> anyhow::Result<Vec<Host>> {
        let list = PeerList::read(&self.members).map_err(anyhow::Error::msg)?;
        let count = list.names().count();
        let names = (1..=count).map(|number| format!("m{number}"));
        let hosts = names.map(|name| {
            let host = list.host(&name).cloned();
            let host = host.with_context(|| {
                format!("the members must be m1–m{count}, and `{name}` is not in the list")
            })?;
            if host.port == u16::MAX {
                bail!("the port of {name} must be 1–65534: clients use the one after it");
            }
            Ok(host)
        });
        hosts.collect()
    }

    /// Where the members listen for clients, by id.
    ///
    /// # Errors
    /// As [`hosts`](Members::hosts).
    pub fn hosts_for_clients(&self) -> anyhow::Result<Vec<Host>> {
        Ok(self.hosts()?.into_iter().map(|host| Host { port: host.port + 1, ..host }).collect())
    }
}
