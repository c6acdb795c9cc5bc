//! Measures the path length of lookups in large rings that have already stabilized. Provided code.

use super::id::Id;
use super::message::{Contact, Message, Output};
use super::node::{Node, Settings};
use simnet::{Cluster, NodeId, Sim};
use std::sync::Arc;

/// Builds a ring of `nodes` members, `n1`, `n2`, …, with correct neighbors and empty finger tables. One
/// additional node, which runs no process, is the sender of the lookup requests.
pub fn ring(nodes: u32, settings: Settings) -> Cluster<Node> {
    let contact = |node: u32| Contact { id: Id::of(&format!("n{}", node + 1)), node: NodeId(node), life: 0 };
    let mut ring: Vec<Contact> = (0..nodes).map(contact).collect();
    ring.sort();

    // The cluster needs the nodes in the order of their node IDs, which differs from their order on the ring.
    let mut positions = vec![0; ring.len()];
    for (position, contact) in ring.iter().enumerate() {
        positions[contact.node.index()] = position;
    }

    let ring: Arc<[Contact]> = ring.into();
    let mut cluster = Cluster::new();
    for position in positions {
        let ring = ring.clone();
        cluster.node(format!("n{}", cluster.names().len() + 1), move || {
            let after = |step: usize| ring[(position + step) % ring.len()];
            let successors = (1..=settings.successors.min(ring.len())).map(after).collect();
            let predecessor = after(ring.len() - 1);
            Node::settled(ring[position], predecessor, successors, settings)
        });
    }
    cluster.outsider("program");
    cluster
}

/// Looks up `keys` keys, starting at each node in turn, and returns the hop count of every lookup that
/// completes.
pub fn measure(sim: &mut Sim<Node>, nodes: u32, keys: u32) -> Vec<u32> {
    let earlier_outputs = sim.outputs().len();
    let sender = NodeId(nodes);
    for key in 0..keys {
        sim.inject(sender, NodeId(key % nodes), Message::Get(Id::of(&format!("key {key}"))));
    }
    sim.run_for(Settings::default().period * 5);

    let found = sim.outputs()[earlier_outputs..].iter().filter_map(|timed| match timed.output {
        Output::Found { hops, .. } => Some(hops),
        _ => None,
    });
    found.collect()
}
