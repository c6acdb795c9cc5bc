//! FIFO channels on top of a network that reorders and duplicates. The algorithms of Parts C and D assume
//! FIFO channels.
//!
//! [`InOrder`] is a layer that wraps any process without changing it, and is itself a process. It numbers the
//! messages on each link and delivers them in sequence. Unlike the link of Part B, it does not retransmit, so
//! it cannot repair message loss.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use simnet::fault::Late;
use simnet::storage::Contents;
use simnet::swarm::Storm;
use simnet::{
    Cluster, Context, Coverage, Effect, EffectOf, Message, Monitor, MonitorEvent, Names, NodeId, Nodes,
    Observe, Process, RandomSource, Time, Violation,
};
use std::collections::BTreeMap;
use std::hash::Hash;
use std::ops::Range;
use std::time::Duration;

mod layer;
mod monitor;

pub use layer::carry;
pub use monitor::Carried;

/// A message with its sequence number.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Numbered<M> {
    /// The number of messages that were sent on the same link before this one.
    pub number: u64,
    /// The message of the wrapped process.
    pub message: M,
}

impl<M: Message> Message for Numbered<M>
where
    M: Serialize + DeserializeOwned,
{
    fn name(&self) -> &'static str {
        self.message.name()
    }
}

/// The receiving end of one FIFO channel.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Incoming<M> {
    /// The sequence number of the next message to deliver, starting at 0.
    next: u64,
    /// The messages that arrived out of order, by sequence number.
    early: BTreeMap<u64, M>,
}

impl<M> Default for Incoming<M> {
    fn default() -> Self {
        Incoming { next: 0, early: BTreeMap::new() }
    }
}

impl<M> Incoming<M> {
    /// Accepts the message with sequence number `number`, and returns all messages that have become
    /// deliverable, in order.
    ///
    /// A message is deliverable as soon as it and all earlier messages have arrived. Each message is returned
    /// exactly once, even if it arrives again before or after its delivery. A duplicate of a delivered message
    /// is not kept.
    pub fn arrived(&mut self, number: u64, message: M) -> Vec<M> {
        // solution: begin — Part C: deliver messages in FIFO order
        if number >= self.next {
            self.early.insert(number, message);
        }
        let mut ready = Vec::new();
        while let Some(message) = self.early.remove(&self.next) {
            self.next += 1;
            ready.push(message);
        }
        ready
        // solution: end
    }

    /// Returns the number of buffered messages that are waiting for an earlier one.
    pub fn waiting(&self) -> usize {
        self.early.len()
    }
}

/// Wraps a process and gives it FIFO channels. The layer has no stable storage, so the node must not crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct InOrder<P: Process> {
    process: P,
    /// The number of messages sent to each receiver.
    sent: BTreeMap<NodeId, u64>,
    incoming: BTreeMap<NodeId, Incoming<P::Message>>,
}

impl<P: Process> InOrder<P> {
    /// Wraps `process`.
    pub fn new(process: P) -> Self {
        InOrder { process, sent: BTreeMap::new(), incoming: BTreeMap::new() }
    }

    /// Returns the wrapped process.
    pub fn process(&self) -> &P {
        &self.process
    }
}

/// Restricts a storm (a run with random faults) to the faults that [`InOrder`] tolerates: messages may be
/// reordered, duplicated and delayed, but not lost. Messages that a partition blocks arrive in random order
/// after it heals.
pub fn nothing_lost(storm: &mut Storm) {
    storm.weather.loss = simnet::Chance::NEVER;
    for scheduled in &mut storm.plan.faults {
        scheduled.late = Late::Shuffled;
    }
}
