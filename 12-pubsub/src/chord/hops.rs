//! How many steps a lookup takes: large rings, built as they are after a long calm.

use super::id::Id;
use super::message::{Contact, Message, Output};
use super::node::{Node, Settings};
use simnet::{Cluster, NodeId, Sim};
use std::sync::Arc;

/// A ring of so many nodes, `n1`, `n2`, …, which know their neighbours, and no fingers yet; and an outsider that asks them.
pub fn ring(nodes: u32, settings: Settings) -> Cluster<Node> {
    let contact = |node: u32| Contact { id: Id::of(&format!("n{}", node + 1)), node: NodeId(node), life: 0 };
    let mut ring: Vec<Contact> = (0..nodes).map(contact).collect();
    ring.sort();
    let mut places = vec![0; ring.len()];
    for (place, contact) in ring.iter().enumerate() {
        places[contact.node.index()] = place;
    }
    let ring: Arc<[Contact]> = ring.into();
    let mut cluster = Cluster::new();
    for place in places {
        let ring = ring.clone();
        cluster.node(format!("n{}", cluster.names().len() + 1), move || {
            let after = |step: usize| ring[(place + step) % ring.len()];
            let successors = (1..=settings.successors.min(ring.len())).map(after).collect();
            Node::settled(ring[place], after(ring.len() - 1), successors, settings)
        });
    }
    cluster.outsider("program");
    cluster
}

/// Lets the nodes in turn look up so many keys, and returns the number of hops of each lookup that ends.
pub fn measure(sim: &mut Sim<Node>, nodes: u32, keys: u32) -> Vec<u32> {
    let before = sim.outputs().len();
    for key in 0..keys {
        sim.inject(NodeId(nodes), NodeId(key % nodes), Message::Get(Id::of(&format!("key {key}"))));
    }
    sim.run_for(Settings::default().period * 5);
    let found = sim.outputs()[before..].iter().filter_map(|told| match told.output {
        Output::Found { hops, .. } => Some(hops),
        _ => None,
    });
    found.collect()
}
