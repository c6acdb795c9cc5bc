//! `dht.json`, the file in which Vanderbilt's CS 6381 lists the nodes of a Chord ring. Provided code.

use crate::chord::{self, Contact, Id, Item, Message, Settings};
use anyhow::{Context, bail};
use serde::{Deserialize, Serialize};
use simnet::{Cluster, NodeId, Sim};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

/// The maximum number of nodes in a file.
const MAX_NODES: usize = 1_000;

/// The contents of a `dht.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dht {
    #[serde(rename = "dht")]
    pub(super) nodes: Vec<Member>,
}

/// One node of the ring.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Member {
    #[serde(rename = "id")]
    pub name: String,
    /// The node's Chord ID.
    pub hash: u64,
    #[serde(rename = "IP")]
    pub ip: IpAddr,
    pub port: u16,
    /// The Mininet host that runs the node, such as `h3`.
    pub host: String,
}

impl Member {
    pub fn address(&self) -> SocketAddr {
        SocketAddr::new(self.ip, self.port)
    }
}

impl Dht {
    /// Reads a file, which may have a byte-order mark or CRLF, or be UTF-16.
    ///
    /// # Errors
    /// Fails if the file is malformed, or if two nodes have the same name, hash or address.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let text = simnet::text::read(path)?;
        Dht::parse(&text).with_context(|| path.display().to_string())
    }

    /// Parses and checks the text of a file.
    fn parse(text: &str) -> anyhow::Result<Self> {
        let dht: Dht = serde_json::from_str(text).context(
            r#"the file must have the form {"dht":[{"id":…,"hash":…,"IP":…,"port":…,"host":…},…]}"#,
        )?;
        dht.check()?;
        Ok(dht)
    }

    fn check(&self) -> anyhow::Result<()> {
        if !(1..=MAX_NODES).contains(&self.nodes.len()) {
            bail!("the ring must have 1 to {MAX_NODES} nodes, got {}", self.nodes.len());
        }
        let mut seen = BTreeMap::new();
        for node @ Member { name, hash, port, host, .. } in &self.nodes {
            if hash >> Id::BITS != 0 {
                bail!("the hash of {name} must have at most {} bits, got {hash}", Id::BITS);
            }
            if *port == 0 {
                bail!("the port of {name} must be 1 to 65535, got 0");
            }
            if host.is_empty() || !host.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)) {
                bail!("the host of {name} must be a name such as h3, got `{host}`");
            }
            for key in [format!("id {name}"), format!("hash {hash}"), format!("address {}", node.address())] {
                if let Some(other) = seen.insert(key.clone(), name) {
                    bail!("{other} and {name} have the same {key}");
                }
            }
        }
        Ok(())
    }

    /// Returns the number of nodes.
    pub fn node_count(&self) -> u32 {
        self.nodes.len() as u32
    }

    /// Simulates part A's Chord on the file's IDs until the finger tables are complete. Returns a line for
    /// each node with its fingers, in ring order, and a line for each of `topics` with its replicas.
    ///
    /// # Errors
    /// Fails if a node panics, for example in a task that is not solved yet.
    pub fn describe(&self, topics: &[String]) -> anyhow::Result<Vec<String>> {
        let mut ring: Vec<&Member> = self.nodes.iter().collect();
        ring.sort_by_key(|node| node.hash);
        let sim = simulate(&ring, topics);
        if let Some(violation) = sim.violation() {
            bail!("{violation}");
        }
        let running: Vec<&chord::Node> = sim.nodes().filter_map(|node| sim.process(node)).collect();

        let mut lines = Vec::new();
        let width = ring.iter().map(|node| node.name.chars().count()).max().unwrap_or(0);
        for (node, member) in running.iter().zip(&ring) {
            let mut fingers = node.fingers();
            fingers.insert(node.successor());
            let fingers = names_in_ring_order(&ring, fingers.into_iter().collect(), node.id().plus(1));
            lines.push(format!(
                "{:width$}  {}  {:21}  fingers: {fingers}",
                member.name,
                node.id(),
                member.address()
            ));
        }

        for topic in topics {
            let key = Id::of(topic);
            let replicas = running
                .iter()
                .filter(|node| !node.records().of(key, sim.now()).is_empty())
                .map(|node| node.contact())
                .collect();
            let replicas = names_in_ring_order(&ring, replicas, key);
            lines.push(format!("`{topic}` has the key {key}, and is stored on: {replicas}"));
        }
        Ok(lines)
    }
}

/// Simulates `ring`, which is sorted by hash, until its nodes have their fingers and store a record of each
/// topic.
fn simulate(ring: &[&Member], topics: &[String]) -> Sim<chord::Node> {
    let mut contacts = Vec::new();
    for (node, member) in (0..).zip(ring) {
        contacts.push(Contact { id: member.hash.into(), node: NodeId(node), life: 0 });
    }

    let settings = Settings::default();
    let mut cluster = Cluster::new();
    for (index, &me) in contacts.iter().enumerate() {
        let after = |step: usize| contacts[(index + step) % contacts.len()];
        let successors = (1..=settings.successors.min(contacts.len())).map(after).collect();
        let predecessor = after(contacts.len() - 1);
        let node = chord::Node::settled(me, predecessor, successors, settings);
        cluster.node(format!("n{index}"), move || node.clone());
    }
    let program = cluster.outsider("program");

    let mut sim = Sim::new(1, &cluster);
    // A node refreshes at least one finger per period.
    sim.run_for(settings.period * (Id::BITS + 1));
    for topic in topics {
        let item = Item {
            key: Id::of(topic),
            name: topic.clone(),
            version: 1,
            value: String::new(),
            lives: Duration::from_hours(1),
        };
        sim.inject(program, NodeId(0), Message::Put(item));
    }
    sim.run_for(settings.period * 5);
    sim
}

/// Lists the names of `nodes` in the order in which they follow `start` on the ring.
fn names_in_ring_order(ring: &[&Member], mut nodes: Vec<Contact>, start: Id) -> String {
    nodes.sort_by_key(|contact| contact.id);
    let before_start = nodes.partition_point(|contact| contact.id < start);
    nodes.rotate_left(before_start);
    let names: Vec<&str> = nodes.iter().map(|contact| ring[contact.node.index()].name.as_str()).collect();
    names.join(" ")
}
