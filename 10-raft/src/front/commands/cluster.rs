//! The `--members` flag, which lists the addresses of a cluster. Provided code.

use anyhow::bail;
use simnet::local::peers::{Host, PeerList};

/// The addresses of a cluster's members.
#[derive(clap::Args, Clone, Debug)]
pub struct Members {
    /// The members, including future ones, as m1=HOST:PORT,m2=HOST:PORT,… or a file with that list. Clients
    /// connect to PORT + 1
    #[arg(
        long,
        value_name = "LIST|FILE",
        env = "RAFT_MEMBERS",
        default_value = "m1=127.0.0.1:7101,m2=127.0.0.1:7103,m3=127.0.0.1:7105"
    )]
    pub members: String,
}

impl Members {
    /// Lists `count` members on this machine, starting at `port`. Each member uses two ports.
    pub fn local(count: u16, port: u16) -> Self {
        let hosts = (0..count).map(|index| format!("m{}=127.0.0.1:{}", index + 1, port + 2 * index));
        Members { members: hosts.collect::<Vec<_>>().join(",") }
    }

    /// Returns the members' peer addresses, indexed by node id.
    ///
    /// # Errors
    /// Fails if the list is malformed, or its names are not `m1`, `m2`, and so on.
    pub fn hosts(&self) -> anyhow::Result<Vec<Host>> {
        let list = PeerList::read(&self.members).map_err(anyhow::Error::msg)?;
        let count = list.names().count();
        let mut hosts = Vec::new();
        for number in 1..=count {
            let name = format!("m{number}");
            let Some(host) = list.host(&name) else {
                bail!("the member list lacks `{name}`: the members must be named m1–m{count}");
            };
            if host.port == u16::MAX {
                bail!("the port of {name} must be 1–65534, because clients connect to the next port");
            }
            hosts.push(host.clone());
        }
        Ok(hosts)
    }

    /// Returns the members' client addresses, indexed by node id.
    ///
    /// # Errors
    /// Fails in the same cases as [`hosts`](Members::hosts).
    pub fn hosts_for_clients(&self) -> anyhow::Result<Vec<Host>> {
        Ok(self.hosts()?.into_iter().map(|host| Host { port: host.port + 1, ..host }).collect())
    }
}
