//! The parameters of a cluster, which are the `[roles]` table of an experiment file. Provided code.

use crate::config::{Committee, Config};
use crate::forger::Forger;
use crate::node::{Node, Role};
use crate::replica::Replica;
use crate::setup::Protocol;
use crate::signature::{Key, ReplicaId};
use crate::statement::Value;
use serde::{Deserialize, Serialize};
use simnet::delay::Micros;
use simnet::lab::in_range;
use simnet::{Cluster, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// With twins, a cluster of this size has fewer than 26 nodes, so each can have a letter as its input.
const MAX_REPLICAS: u64 = 13;
const DEFAULT_FORGERIES: u32 = 100;
/// A forger needs minutes to send this many statements, so in a test it never stops.
pub(crate) const MAX_FORGERIES: u32 = 100_000;
const DEFAULT_TIMEOUT: Micros = Micros(100_000);

/// What the faulty replicas do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Behavior {
    /// Two nodes run the protocol with the same key and different inputs.
    Twins,
    Forger,
    Silent,
}

/// The parameters of a cluster. `docs/roles.md` describes each key.
///
/// A key that does not apply to every cluster is an `Option`, so that [`Roles::check`] can reject it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Roles {
    pub(crate) replicas: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) tolerate: Option<u32>,
    pub(crate) faulty: BTreeSet<ReplicaId>,
    pub(crate) behavior: Behavior,
    /// For some faulty nodes, the names of the nodes that they leave out of their broadcasts.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) omit: BTreeMap<String, Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) forgeries: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) junk: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) timeout: Option<Micros>,
    pub(crate) allow_fork: bool,
}

impl Default for Roles {
    fn default() -> Self {
        Roles {
            replicas: 4,
            tolerate: None,
            faulty: BTreeSet::from([1]),
            behavior: Behavior::Twins,
            omit: BTreeMap::new(),
            forgeries: None,
            junk: None,
            timeout: None,
            allow_fork: false,
        }
    }
}

/// A node of the cluster.
pub(crate) struct Member {
    pub(crate) node: NodeId,
    /// The replica whose key the node holds.
    pub(crate) replica: ReplicaId,
    /// `r2` for a correct replica. The name of a faulty one shows its behavior.
    pub(crate) name: String,
    pub(crate) is_faulty: bool,
}

/// Returns the input of `node`: `'A'` for the first node of the cluster, `'B'` for the second, and so on.
pub(crate) fn input_of(node: NodeId) -> Value {
    Value::from(b'A' + node.0 as u8)
}

impl Roles {
    /// Returns the committee. By default, it tolerates as many faults as its size allows.
    pub(crate) fn committee(&self) -> Committee {
        let f = self.tolerate.unwrap_or(self.replicas.saturating_sub(1) / 3);
        Committee { n: self.replicas as usize, f: f as usize }
    }

    pub(crate) fn timeout(&self) -> Micros {
        self.timeout.unwrap_or(DEFAULT_TIMEOUT)
    }

    /// Lists the nodes in the order of their replicas, so twins are adjacent.
    pub(crate) fn members(&self) -> Vec<Member> {
        let mut members = Vec::new();
        for replica in self.committee().replicas() {
            let is_faulty = self.faulty.contains(&replica);
            let names = match self.behavior {
                _ if !is_faulty => vec![format!("r{replica}")],
                Behavior::Twins => vec![format!("twin{replica}a"), format!("twin{replica}b")],
                Behavior::Forger => vec![format!("forger{replica}")],
                Behavior::Silent => vec![format!("silent{replica}")],
            };
            for name in names {
                members.push(Member { node: NodeId(members.len() as u32), replica, name, is_faulty });
            }
        }
        members
    }

    pub(crate) fn correct_nodes(&self) -> Vec<NodeId> {
        self.members().iter().filter(|member| !member.is_faulty).map(|member| member.node).collect()
    }

    /// Checks that every number is in its range, and that every key applies to this cluster.
    pub(crate) fn check(&self, protocol: Protocol) -> Result<(), String> {
        let replicas = u64::from(self.replicas);
        in_range(&[("replicas", replicas, 2..=MAX_REPLICAS)])?;
        // With a quorum of one, a replica could pass through any number of views in one handler.
        in_range(&[
            ("tolerate", self.committee().f as u64, 0..=replicas - 2),
            ("the number of faulty replicas", self.faulty.len() as u64, 0..=replicas - 1),
            ("forgeries", self.forgeries.unwrap_or(DEFAULT_FORGERIES).into(), 1..=MAX_FORGERIES.into()),
            ("timeout (in µs)", self.timeout().0, 1_000..=3_600_000_000),
        ])?;
        for &replica in &self.faulty {
            in_range(&[("each entry of faulty", replica.into(), 1..=replicas)])?;
        }

        if self.timeout.is_some() && protocol != Protocol::Simplex {
            return Err(
                "`timeout` applies only to the protocol `simplex`; next: remove it from [roles]".into()
            );
        }
        for (key, is_set) in [("forgeries", self.forgeries.is_some()), ("junk", self.junk.is_some())] {
            if is_set && self.behavior != Behavior::Forger {
                return Err(format!(
                    "`{key}` applies only to the behavior `forger`; next: remove it from [roles]"
                ));
            }
        }
        self.check_omit()
    }

    fn check_omit(&self) -> Result<(), String> {
        let members = self.members();
        let names: Vec<&str> = members.iter().map(|member| member.name.as_str()).collect();
        for (sender, receivers) in &self.omit {
            for name in std::iter::once(sender).chain(receivers) {
                if !names.contains(&name.as_str()) {
                    return Err(format!("`omit` names `{name}`, but the nodes are {}", names.join(", ")));
                }
            }
            if members.iter().any(|member| member.name == *sender && !member.is_faulty) {
                return Err(format!(
                    "`omit` has the key `{sender}`, but a correct replica sends to all; next: use a `one_way` fault"
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn cluster(&self, protocol: Protocol) -> Cluster<Node> {
        let members = self.members();
        let mut cluster = Cluster::new();
        for member in &members {
            let me = member.node;
            let config = Config {
                committee: self.committee(),
                key: Key::issue(member.replica),
                peers: self.peers_of(member, &members),
                input: input_of(me),
                timeout: self.timeout().into(),
            };
            let roles = self.clone();
            cluster.node(member.name.as_str(), move || roles.node(protocol, config.clone()));
        }
        cluster
    }

    /// Returns the nodes to which `sender` broadcasts.
    fn peers_of(&self, sender: &Member, members: &[Member]) -> Vec<NodeId> {
        let mut peers = Vec::new();
        for receiver in members {
            let is_omitted = self.omit.get(&sender.name).is_some_and(|names| names.contains(&receiver.name));
            // Forgers already share their keys, so they have nothing to send to each other.
            let are_forgers = self.behavior == Behavior::Forger && sender.is_faulty && receiver.is_faulty;
            if receiver.replica != sender.replica && !is_omitted && !are_forgers {
                peers.push(receiver.node);
            }
        }
        peers
    }

    fn node(&self, protocol: Protocol, config: Config) -> Node {
        let is_faulty = self.faulty.contains(&config.key.owner());
        Node(match self.behavior {
            Behavior::Silent if is_faulty => Role::Silent,
            Behavior::Forger if is_faulty => {
                let keys = self.faulty.iter().copied().map(Key::issue).collect();
                let forgeries = self.forgeries.unwrap_or(DEFAULT_FORGERIES);
                let forger = Forger::new(protocol, config.committee, keys, config.peers, forgeries);
                Role::Forger(Box::new(forger.with_junk(self.junk == Some(true))))
            }
            _ => Role::Replica(Box::new(Replica::new(protocol, config))),
        })
    }
}
