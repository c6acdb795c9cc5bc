//! The parameters of a run, and the replicas' settings and the clients' workloads that follow from them. Provided code.

use crate::message::Operation;
use crate::replica::Settings;
use crate::store::{Command, Store};
use crate::view::Configuration;
use serde::{Deserialize, Serialize};
use simnet::NodeId;
use simnet::delay::Micros;
use simnet::lab::Setup;
use simnet::text::plural;
use simnet::trace::Name;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// The configuration of a cluster and its workload, which is the `[roles]` table of an experiment file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Roles {
    /// The size of the initial group, whose replicas are named `r1`, `r2`, …
    pub replicas: u32,
    /// The number of additional replicas, which are idle until a reconfiguration adds them.
    pub spares: u32,
    /// The replicas of a new group, by number (1 for `r1`). Client `c1` requests a reconfiguration to this
    /// group halfway through its workload. If empty, there is no reconfiguration.
    pub regroup: Vec<u32>,
    /// The number of clients, which are named `c1`, `c2`, …
    pub clients: u32,
    /// The number of requests per client.
    pub requests: u32,
    /// The number of distinct keys in the workload.
    pub keys: u32,
    /// The size in bytes to which values are padded.
    pub value_bytes: u32,
    /// The interval between the primary's heartbeats.
    pub heartbeat: Micros,
    /// How long a backup waits for a message from the primary before it starts a view change.
    pub view_change: Micros,
    /// The retransmission timeout of a replica.
    pub resend: Micros,
    /// The retransmission timeout of a client.
    pub retry: Micros,
    /// The number of operations between two checkpoints.
    pub checkpoint: u64,
    /// The total size of executed requests, in bytes, after which a checkpoint is taken early.
    pub checkpoint_bytes: u32,
    /// The maximum message size in bytes, if it should be lower than the transport's.
    pub longest_message: Option<u32>,
    /// Whether replicas store their logs on disk, in addition to their views.
    pub log_on_disk: bool,
    /// Whether a replica with an empty disk asks the others if it has run before and lost its data; see
    /// [`first_start`](crate::first_start).
    pub careful: bool,
    /// How long a replica with an empty disk waits for the remaining peers to report whether it has run
    /// before, once a majority has replied.
    pub first_start: Micros,
    /// The address on which this node serves external clients, which are represented by an extra last node.
    #[serde(skip)]
    pub serves: Option<SocketAddr>,
}

impl Default for Roles {
    /// Returns a cluster of 3 replicas and 2 clients.
    fn default() -> Self {
        let settings = Settings::default();
        Roles {
            replicas: 3,
            spares: 0,
            regroup: Vec::new(),
            clients: 2,
            requests: 10,
            keys: 2,
            value_bytes: 0,
            heartbeat: settings.heartbeat.into(),
            view_change: settings.view_change.into(),
            resend: settings.resend.into(),
            retry: Micros(100_000),
            checkpoint: settings.checkpoint,
            checkpoint_bytes: settings.checkpoint_bytes as u32,
            longest_message: None,
            log_on_disk: settings.log_on_disk,
            careful: false,
            first_start: settings.first_start.into(),
            serves: None,
        }
    }
}

impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Roles { replicas, clients, requests, .. } = self;
        let replicas = plural(replicas, "replica");
        let clients = plural(clients, "client");
        write!(f, "{replicas}, {clients} with {} each", plural(requests, "request"))?;
        f.write_str(if self.log_on_disk { ", logs on disk" } else { ", views on disk" })?;
        if !self.regroup.is_empty() {
            let names: Vec<String> = self.regroup.iter().map(|number| format!("r{number}")).collect();
            write!(f, ", reconfiguring to {}", names.join(" "))?;
        }
        Ok(())
    }
}

impl Roles {
    /// Returns the configuration of `vsr server`: `servers` replicas, of which the first `initial_members` form the
    /// initial group. This node serves external clients on `address`.
    pub fn for_server(servers: u32, initial_members: u32, address: SocketAddr) -> Self {
        Roles {
            replicas: initial_members,
            spares: servers.saturating_sub(initial_members),
            clients: 0,
            heartbeat: Duration::from_millis(50).into(),
            view_change: Duration::from_millis(400).into(),
            resend: Duration::from_millis(200).into(),
            checkpoint: 200,
            longest_message: Some(1 << 20),
            log_on_disk: true,
            careful: true,
            first_start: Duration::from_secs(2).into(),
            serves: Some(address),
            ..Roles::default()
        }
    }

    /// Returns the IDs of all replicas, including the spares.
    pub fn replicas(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.replicas + self.spares).map(NodeId)
    }

    /// Returns the initial configuration.
    pub fn group(&self) -> Configuration {
        Configuration::new((0..self.replicas).map(NodeId))
    }

    /// Returns the configuration at the end of the workload.
    pub(crate) fn last_group(&self) -> Configuration {
        if self.regroup.is_empty() {
            return self.group();
        }
        Configuration::new(self.regroup.iter().map(|number| NodeId(number.saturating_sub(1))))
    }

    /// Returns the settings that all replicas use.
    pub fn settings(&self) -> Settings {
        let settings = Settings::default();
        let longest_message = self.longest_message.map_or(settings.longest_message, |bytes| bytes as usize);
        Settings {
            heartbeat: self.heartbeat.into(),
            view_change: self.view_change.into(),
            resend: self.resend.into(),
            batch: settings.batch.min(longest_message / 2),
            longest_message,
            checkpoint: self.checkpoint,
            checkpoint_bytes: self.checkpoint_bytes as usize,
            log_on_disk: self.log_on_disk,
            first_start: self.first_start.into(),
        }
    }

    /// Returns a client's operations, which alternate between writes and reads. Client 1 also requests the
    /// reconfiguration.
    pub(super) fn work(&self, client: u32) -> Vec<Operation<Store>> {
        let mut work = Vec::new();
        for number in 1..=self.requests {
            work.push(Operation::Command(self.command(client, number)));
        }
        if client == 1 && !self.regroup.is_empty() {
            work.insert(work.len() / 2, Operation::Reconfigure(self.last_group()));
        }
        work
    }

    /// Returns the command that `client` sends as its request `number`. Every write has a unique value.
    fn command(&self, client: u32, number: u32) -> Command {
        // A client reads a key, writes it, and moves to the next key. Each client starts at a different step.
        let step = number + client;
        let key = format!("k{}", step / 2 % self.keys.max(1));
        if step.is_multiple_of(2) {
            return Command::Get { key };
        }
        let mut value = format!("c{client}.{number}");
        let padding = (self.value_bytes as usize).saturating_sub(value.len());
        value.push_str(&".".repeat(padding));
        Command::Set { key, value }
    }

    /// Returns the number of failures that both the initial and the final group tolerate.
    pub(super) fn failures(&self) -> usize {
        self.group().failures().min(self.last_group().failures())
    }

    pub(crate) fn names(&self) -> Vec<Name> {
        self.cluster().names().cloned().collect()
    }
}
