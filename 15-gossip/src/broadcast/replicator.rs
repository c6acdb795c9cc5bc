// solution: omit
//! Delivers items to all nodes in two ways, as Bimodal Multicast does (Birman et al., 1999).
//!
//! New items travel in batches along a spanning tree, which is fast and cheap, but unreliable. Periodic
//! push-pull anti-entropy with a random peer repairs whatever the tree has lost (Demers et al., 1987, §1.3).

use super::log::{Entry, Log};
use crate::node::{Context, Sender};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::hash::Hash;
use std::time::Duration;

/// The number of children of a node in the tree. With up to 33 nodes, every path has at most 2 hops.
const FANOUT: usize = 32;
/// How long a node collects items before it forwards them.
const BATCH_DELAY: Duration = Duration::from_millis(80);
const ANTI_ENTROPY_INTERVAL: Duration = Duration::from_millis(500);

const FLUSH: &str = "flush";
const ANTI_ENTROPY: &str = "anti-entropy";

/// A message between nodes.
#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Gossip<T> {
    /// Entries that the receiver may lack.
    Push { entries: Vec<Entry<T>> },
    /// Starts a round of anti-entropy with the sender's version vector.
    Digest { versions: Vec<u64> },
    /// Answers a digest that has revealed entries which the sender lacks.
    Pull { versions: Vec<u64> },
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Replicator<T> {
    log: Log<T>,
    /// For each neighbor in the tree, the entries of its next batch.
    batches: BTreeMap<String, Vec<Entry<T>>>,
}

impl<T: Clone + Eq + Hash + Serialize> Replicator<T> {
    pub(crate) fn new(ctx: &mut Context) -> Self {
        // A random phase keeps the nodes from starting their rounds in lockstep.
        let phase = ctx.random(ANTI_ENTROPY_INTERVAL.as_millis() as usize);
        ctx.set_timer(ANTI_ENTROPY, Duration::from_millis(phase as u64));

        let me = ctx.index();
        let nodes = ctx.nodes();
        let neighbors = (0..nodes.len()).filter(|&other| is_parent(me, other) || is_parent(other, me));
        let batches = neighbors.map(|neighbor| (nodes[neighbor].clone(), Vec::new())).collect();
        Replicator { log: Log::new(nodes.len()), batches }
    }

    /// Starts delivering `item` to the other nodes.
    pub(crate) fn publish(&mut self, item: T, ctx: &mut Context) {
        let entry = Entry(ctx.index(), self.log.versions()[ctx.index()], item);
        self.accept(&entry, None, ctx);
    }

    /// Handles a message from another node, and returns the items that are new to this node.
    pub(crate) fn receive(&mut self, from: &Sender, gossip: Gossip<T>, ctx: &mut Context) -> Vec<T> {
        let mut new_items = Vec::new();
        match gossip {
            Gossip::Push { entries } => {
                for entry in entries {
                    let is_new = self.accept(&entry, Some(&from.name), ctx);
                    if is_new {
                        let Entry(_, _, item) = entry;
                        new_items.push(item);
                    }
                }
            }
            Gossip::Digest { versions } => {
                push(&from.name, self.log.since(&versions), ctx);
                if self.log.is_behind(&versions) {
                    ctx.send(&from.name, Gossip::<T>::Pull { versions: self.log.versions().to_vec() });
                }
            }
            Gossip::Pull { versions } => push(&from.name, self.log.since(&versions), ctx),
        }
        new_items
    }

    /// Sends the batches, or starts a round of anti-entropy with a random peer if there is one.
    pub(crate) fn timer(&mut self, name: &str, ctx: &mut Context) {
        if name == FLUSH {
            for (neighbor, batch) in &mut self.batches {
                push(neighbor, std::mem::take(batch), ctx);
            }
            return;
        }

        let peers = ctx.peers();
        if let Some(peer) = peers.get(ctx.random(peers.len())) {
            ctx.send(peer, Gossip::<T>::Digest { versions: self.log.versions().to_vec() });
            ctx.set_timer(ANTI_ENTROPY, ANTI_ENTROPY_INTERVAL);
        }
    }

    /// Stores `entry` and, if it is new, queues it for every neighbor except `source`. Returns whether it is new.
    fn accept(&mut self, entry: &Entry<T>, source: Option<&String>, ctx: &mut Context) -> bool {
        if !self.log.insert(entry) {
            return false;
        }
        for (neighbor, batch) in &mut self.batches {
            if Some(neighbor) == source {
                continue;
            }
            batch.push(entry.clone());
            // Setting a pending timer again would postpone the batch for as long as entries keep arriving.
            if !ctx.has_timer(FLUSH) {
                ctx.set_timer(FLUSH, BATCH_DELAY);
            }
        }
        true
    }
}

/// Returns whether the node with the index `parent` is the parent of `child` in the spanning tree.
fn is_parent(parent: usize, child: usize) -> bool {
    child > 0 && (child - 1) / FANOUT == parent
}

fn push<T: Serialize>(to: &str, entries: Vec<Entry<T>>, ctx: &mut Context) {
    if !entries.is_empty() {
        ctx.send(to, Gossip::Push { entries });
    }
}
