//! The gossip workload that all simulators run: nodes forward messages (rumors) forever, so the number in
//! flight stays constant.
//!
//! `madsim-bench` compiles this same file.

use serde::{Deserialize, Serialize};

/// A 24-byte gossip message, which nodes forward to each other forever.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Rumor {
    /// The node that created the rumor.
    pub from: u64,
    /// The rumor's index among those that its creator started with.
    pub seq: u64,
    /// The number of times that the rumor has been forwarded.
    pub payload: u64,
}

impl Rumor {
    /// Returns the rumor to forward after receiving this one.
    pub fn forwarded(self) -> Self {
        Rumor { payload: self.payload.wrapping_add(1), ..self }
    }
}

/// Chooses the destinations of a node's messages, round-robin over the other nodes.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Destinations {
    me: u32,
    nodes: u32,
    turn: u32,
}

impl Destinations {
    /// Creates the sequence of destinations for node `me` in a cluster of `nodes` nodes.
    pub fn new(me: u32, nodes: u32) -> Self {
        Destinations { me, nodes, turn: 0 }
    }

    /// Returns the destination of the next message.
    pub fn next_node(&mut self) -> u32 {
        self.turn = if self.turn + 1 >= self.nodes { 1 } else { self.turn + 1 };
        (self.me + self.turn) % self.nodes
    }

    /// Returns this node's share of the `in_flight` initial rumors.
    pub fn first_rumors(&self, in_flight: u64) -> impl Iterator<Item = Rumor> + use<> {
        let me = u64::from(self.me);
        let nodes = u64::from(self.nodes);
        let share = in_flight / nodes + u64::from(me < in_flight % nodes);
        (0..share).map(move |seq| Rumor { from: me, seq, payload: seq })
    }
}
