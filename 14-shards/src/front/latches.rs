//! Makes a gateway's transactions that write the same key run one after another, like TiKV's latches. Provided code.
//!
//! If n transactions write one key at once, one commits and all others start again, so each commit wastes
//! n - 1 attempts. Queueing them avoids that. Correctness does not depend on it.

use super::ConnectionId;
use crate::bytes::Key;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The queue of connections for each key. A connection joins all of its queues at once, so the queues agree on
/// the order, and there is no deadlock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Latches(BTreeMap<Key, VecDeque<ConnectionId>>);

impl Latches {
    pub fn enqueue(&mut self, connection: ConnectionId, keys: &BTreeSet<Key>) {
        for key in keys {
            self.0.entry(key.clone()).or_default().push_back(connection);
        }
    }

    /// Returns the queue of `key`. The first connection holds the latch.
    pub fn queue(&self, key: &Key) -> impl Iterator<Item = ConnectionId> {
        self.0.get(key).into_iter().flatten().copied()
    }

    /// Returns the connection that holds the latch of `key`.
    pub fn holder(&self, key: &Key) -> Option<ConnectionId> {
        self.queue(key).next()
    }

    pub fn holds_all(&self, connection: ConnectionId, keys: &BTreeSet<Key>) -> bool {
        keys.iter().all(|key| self.holder(key) == Some(connection))
    }

    /// Removes `connection` from the queues of `keys`, and returns the connections that are now first in them.
    pub fn release(&mut self, connection: ConnectionId, keys: &BTreeSet<Key>) -> Vec<ConnectionId> {
        let mut holders = Vec::new();
        for key in keys {
            let Some(queue) = self.0.get_mut(key) else { continue };
            let Some(position) = queue.iter().position(|other| *other == connection) else { continue };
            queue.remove(position);
            match queue.front() {
                Some(holder) => holders.push(*holder),
                None => {
                    self.0.remove(key);
                }
            }
        }
        holders
    }
}
