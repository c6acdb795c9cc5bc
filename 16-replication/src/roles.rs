//! The parameters of a cluster, which are the `[roles]` table of an experiment file. Provided code.

use crate::abd::AbdClient;
use crate::causal_server::CausalServer;
use crate::history::Key;
use crate::message::Request;
use crate::node::{Node, Role};
use crate::quorum::QuorumClient;
use crate::rules::Model;
use crate::session::{Backend, CausalClient, MAX_CLIENTS, Session, Settings};
use crate::setup::Protocol;
use crate::workload::{KEYS, Pattern, Script, Workload};
use serde::{Deserialize, Serialize};
use simnet::delay::Micros;
use simnet::lab::in_range;
use simnet::{Cluster, NodeId};
use std::collections::BTreeSet;
use std::time::Duration;

const MAX_REPLICAS: u64 = 99;
const MAX_OPERATIONS: u64 = 10_000;
const DEFAULT_CLIENTS: u32 = 3;
const DEFAULT_OPERATIONS: u32 = 4;
const DEFAULT_KEYS: u32 = 1;
const DEFAULT_THINK_TIME: Micros = Micros(5_000);

/// The parameters of a cluster. `docs/roles.md` describes each key.
///
/// A key that does not apply to every cluster is an `Option`, so that [`Roles::check`] can reject it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Roles {
    pub(crate) replicas: u32,
    pub(crate) retransmit: Micros,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) read_quorum: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) write_quorum: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) abandon_after: Option<Micros>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sticky: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) model: Option<Model>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) clients: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) operations: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) keys: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) workload: Option<Pattern>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) think_time: Option<Micros>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) scripts: Vec<Script>,
}

impl Default for Roles {
    fn default() -> Self {
        Roles {
            replicas: 3,
            retransmit: Micros(50_000),
            read_quorum: None,
            write_quorum: None,
            abandon_after: None,
            sticky: None,
            model: None,
            clients: None,
            operations: None,
            keys: None,
            workload: None,
            think_time: None,
            scripts: Vec::new(),
        }
    }
}

impl Roles {
    /// Returns R, which is a majority by default.
    pub(crate) fn read_quorum(&self) -> u32 {
        self.read_quorum.unwrap_or(self.replicas / 2 + 1)
    }

    /// Returns W, which is a majority by default.
    pub(crate) fn write_quorum(&self) -> u32 {
        self.write_quorum.unwrap_or(self.replicas / 2 + 1)
    }

    pub(crate) fn client_count(&self) -> u32 {
        if self.scripts.is_empty() {
            self.clients.unwrap_or(DEFAULT_CLIENTS)
        } else {
            self.scripts.len() as u32
        }
    }

    pub(crate) fn replica_ids(&self) -> Vec<NodeId> {
        (0..self.replicas).map(NodeId).collect()
    }

    pub(crate) fn client_ids(&self) -> Vec<NodeId> {
        (self.replicas..self.replicas + self.client_count()).map(NodeId).collect()
    }

    /// Returns the model that histories are checked against. By default, it is the one that `protocol`
    /// promises.
    pub(crate) fn model(&self, protocol: Protocol) -> Option<Model> {
        let promised = match protocol {
            Protocol::Quorum if self.read_quorum() + self.write_quorum() <= self.replicas => None,
            Protocol::Quorum => Some(Model::Regular),
            Protocol::Abd => Some(Model::Linearizable),
            Protocol::Causal => Some(Model::Causal),
        };
        self.model.or(promised)
    }

    /// Checks that every number is in its range, and that every key applies to this cluster.
    pub(crate) fn check(&self, protocol: Protocol) -> Result<(), String> {
        let replicas = u64::from(self.replicas);
        in_range(&[
            ("replicas", replicas, 1..=MAX_REPLICAS),
            ("read_quorum", self.read_quorum().into(), 1..=replicas),
            ("write_quorum", self.write_quorum().into(), 1..=replicas),
            ("clients", self.client_count().into(), 1..=MAX_CLIENTS),
            ("operations", self.operations.unwrap_or(DEFAULT_OPERATIONS).into(), 1..=MAX_OPERATIONS),
            ("keys", self.keys.unwrap_or(DEFAULT_KEYS).into(), 1..=KEYS.len() as u64),
            ("retransmit (in µs)", self.retransmit.0, 1_000..=3_600_000_000),
        ])?;

        if protocol != Protocol::Quorum {
            let keys =
                [("read_quorum", self.read_quorum.is_some()), ("write_quorum", self.write_quorum.is_some())];
            reject(&keys, "applies only to the protocol `quorum`")?;
        }
        if protocol == Protocol::Causal {
            reject(
                &[("abandon_after", self.abandon_after.is_some())],
                "does not apply to the protocol `causal`",
            )?;
        } else {
            reject(&[("sticky", self.sticky.is_some())], "applies only to the protocol `causal`")?;
        }
        self.check_scripts()
    }

    fn check_scripts(&self) -> Result<(), String> {
        if self.scripts.is_empty() {
            return Ok(());
        }
        let keys = [
            ("clients", self.clients.is_some()),
            ("operations", self.operations.is_some()),
            ("keys", self.keys.is_some()),
            ("workload", self.workload.is_some()),
            ("think_time", self.think_time.is_some()),
        ];
        reject(&keys, "cannot be combined with `scripts`")?;

        let mut written = BTreeSet::new();
        for request in self.scripts.iter().flat_map(Script::requests) {
            let Request::Write { key, value } = request else { continue };
            let is_new = written.insert((key, value));
            if !is_new {
                return Err(format!("the scripts have {request} twice; next: give each write its own value"));
            }
        }
        Ok(())
    }

    /// Builds the replicas `r1`, `r2`, … and the clients `c1`, `c2`, …
    pub(crate) fn cluster(&self, protocol: Protocol) -> Cluster<Node> {
        let mut cluster = Cluster::new();
        for me in self.replica_ids() {
            let name = format!("r{}", me.0 + 1);
            let roles = self.clone();
            match protocol {
                Protocol::Quorum | Protocol::Abd => cluster.node(name, Node::replica),
                Protocol::Causal => cluster.node(name, move || roles.causal_server(me)),
            };
        }
        for index in 0..self.client_count() as usize {
            let roles = self.clone();
            cluster.node(format!("c{}", index + 1), move || roles.client(protocol, index));
        }
        cluster
    }

    fn causal_server(&self, me: NodeId) -> Node {
        let server = CausalServer::new(me, &self.replica_ids(), &self.used_keys(), self.retransmit.into());
        Node(Role::CausalServer(Box::new(server)))
    }

    fn client(&self, protocol: Protocol, index: usize) -> Node {
        let replicas = self.replica_ids();
        let backend = match protocol {
            Protocol::Quorum => {
                let client =
                    QuorumClient::new(replicas, self.read_quorum() as usize, self.write_quorum() as usize);
                Backend::Quorum(client)
            }
            Protocol::Abd => Backend::Abd(AbdClient::new(replicas)),
            Protocol::Causal if self.sticky == Some(true) => {
                Backend::Causal(CausalClient::new(vec![replicas[index % replicas.len()]]))
            }
            Protocol::Causal => Backend::Causal(CausalClient::new(replicas)),
        };
        let settings = Settings {
            number: index as u64 + 1,
            workload: self.workload_of(index),
            retransmit: self.retransmit.into(),
            abandon_after: self.abandon_after.map(Duration::from),
        };
        Node(Role::Client(Box::new(Session::new(settings, backend))))
    }

    fn workload_of(&self, client: usize) -> Workload {
        match self.scripts.get(client) {
            Some(script) => Workload::Scripted(script.clone()),
            None => Workload::Generated {
                pattern: self.workload.unwrap_or(Pattern::Mixed),
                operations: self.operations.unwrap_or(DEFAULT_OPERATIONS).into(),
                keys: self.keys.unwrap_or(DEFAULT_KEYS) as usize,
                think_time: self.think_time.unwrap_or(DEFAULT_THINK_TIME).into(),
            },
        }
    }

    fn used_keys(&self) -> Vec<Key> {
        if self.scripts.is_empty() {
            return KEYS[..self.keys.unwrap_or(DEFAULT_KEYS) as usize].to_vec();
        }
        self.scripts.iter().flat_map(Script::requests).map(Request::key).collect()
    }
}

/// Returns an error for the first of `keys` that is set.
fn reject(keys: &[(&str, bool)], reason: &str) -> Result<(), String> {
    match keys.iter().find(|(_, is_set)| *is_set) {
        Some((key, _)) => Err(format!("`{key}` {reason}; next: remove it from [roles]")),
        None => Ok(()),
    }
}
