// solution: file — Part E: totally available transactions
//! Read committed transactions without coordination (Bailis et al., 2013, §5.1.1).
//!
//! A node executes a transaction on its own copy, and then gossips its final writes under one timestamp.
//! Each key is a last-writer-wins register, so all nodes order the writes of all keys by that timestamp.

use crate::broadcast::replicator::{Gossip, Replicator};
use crate::node::{Context, Node, Sender};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;

/// A Lamport timestamp. The index of the node breaks ties, so no two transactions have the same one.
type Timestamp = (u64, usize);

/// The function of a micro-operation.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub enum Function {
    /// Reads a register.
    #[serde(rename = "r")]
    Read,
    /// Overwrites a register.
    #[serde(rename = "w")]
    Write,
}

/// The effect of a committed transaction: its last write to each key.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Commit {
    timestamp: Timestamp,
    writes: Vec<(i64, Option<i64>)>,
}

/// The request of clients, and the messages between nodes.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Body {
    /// Asks to execute a transaction.
    Txn {
        /// The micro-operations, each with its function, key and value.
        txn: Vec<(Function, i64, Option<i64>)>,
    },
    /// A message from another node.
    #[serde(untagged)]
    Gossip(Gossip<Commit>),
}

/// A node of the `txn-rw-register` workload.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct TransactionNode {
    replicator: Replicator<Commit>,
    /// The highest counter in any timestamp that this node has seen.
    clock: u64,
    registers: BTreeMap<i64, (Timestamp, Option<i64>)>,
}

impl TransactionNode {
    /// Executes a transaction, and fills in the values of its reads.
    fn execute(&mut self, txn: &mut [(Function, i64, Option<i64>)], ctx: &mut Context) {
        let mut buffer = BTreeMap::new();
        for (function, key, value) in txn.iter_mut() {
            match function {
                Function::Write => {
                    buffer.insert(*key, *value);
                }
                Function::Read => {
                    *value = match buffer.get(key) {
                        Some(written) => *written,
                        None => self.committed(*key),
                    };
                }
            }
        }

        if !buffer.is_empty() {
            let commit = Commit { timestamp: (self.clock + 1, ctx.index()), writes: Vec::from_iter(buffer) };
            self.apply(&commit);
            self.replicator.publish(commit, ctx);
        }
    }

    /// Returns the committed value of `key`, or `None` if it has never been written.
    fn committed(&self, key: i64) -> Option<i64> {
        let (_, value) = self.registers.get(&key)?;
        *value
    }

    /// Advances the Lamport clock, and stores each write unless its register has a later one.
    fn apply(&mut self, Commit { timestamp, writes }: &Commit) {
        self.clock = self.clock.max(timestamp.0);
        for &(key, value) in writes {
            if self.registers.get(&key).is_none_or(|(current, _)| current < timestamp) {
                self.registers.insert(key, (*timestamp, value));
            }
        }
    }
}

impl Node for TransactionNode {
    type Body = Body;

    fn new(ctx: &mut Context) -> Self {
        TransactionNode { replicator: Replicator::new(ctx), clock: 0, registers: BTreeMap::new() }
    }

    fn receive(&mut self, from: &Sender, body: Body, ctx: &mut Context) {
        match body {
            Body::Txn { mut txn } => {
                self.execute(&mut txn, ctx);
                ctx.reply(from, json!({"type": "txn_ok", "txn": txn}));
            }
            Body::Gossip(gossip) => {
                for commit in self.replicator.receive(from, gossip, ctx) {
                    self.apply(&commit);
                }
            }
        }
    }

    fn timer(&mut self, name: &'static str, ctx: &mut Context) {
        self.replicator.timer(name, ctx);
    }
}
