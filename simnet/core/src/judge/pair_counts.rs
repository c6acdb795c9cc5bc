//! Per-pair message counts for large clusters.
//!
//! Thousands of nodes form millions of pairs. A table of that size exceeds every CPU cache, so looking up a
//! counter would take longer than the event that sends the message. Instead, each message is appended to a
//! list, which is aggregated when it is queried or grows too large. A separate map tracks only the few pairs
//! that have messages in flight.

#![allow(clippy::disallowed_types, reason = "the hasher is deterministic, and the map is never iterated")]

use super::tally::Count;
use crate::node::NodeId;
use crate::node::hash::TraceHash;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasherDefault;

/// The list of sent messages is first compacted (entries with the same key are merged) at this length. An
/// entry takes 24 bytes.
const COMPACTION_THRESHOLD: usize = 1 << 20;
/// The list of sent messages is compacted again when it has grown by this factor since the last compaction.
const COMPACTION_GROWTH_FACTOR: usize = 4;

/// The number and total size of the messages with one name that one node sent to another.
#[derive(Clone, Copy, Debug)]
struct Sent {
    /// The sender, the receiver, and the index of the message name.
    key: (NodeId, NodeId, u32),
    count: u32,
    bytes: u64,
}

/// The state that detects reordering from one sender to one receiver.
#[derive(Clone, Copy, Debug, Default)]
struct InFlight {
    /// The number of messages in flight.
    count: u32,
    /// The highest message id delivered so far.
    newest: u64,
}

/// Message counters whose cost per message does not depend on the number of nodes.
#[derive(Clone, Debug, Default)]
pub(super) struct PairCounts {
    /// The totals over all pairs, indexed by message name.
    totals: Vec<Count>,
    list: Vec<Sent>,
    /// The length of `list` after the last compaction.
    compacted_len: usize,
    /// The pairs that have messages in flight.
    in_flight: HashMap<u64, InFlight, BuildHasherDefault<TraceHash>>,
    /// Whether old messages may be delivered again. If so, no entry is removed from `in_flight`.
    allow_redelivery: bool,
}

fn pair_key(from: NodeId, to: NodeId) -> u64 {
    u64::from(from.0) << 32 | u64::from(to.0)
}

impl PairCounts {
    /// Counts a sent message. `name` is the index of its name.
    #[inline]
    pub fn sent(&mut self, from: NodeId, to: NodeId, name: usize, bytes: u64) {
        if self.totals.len() <= name {
            self.totals.resize(name + 1, Count::default());
        }
        self.totals[name] += Count { count: 1, bytes };
        self.list.push(Sent { key: (from, to, name as u32), count: 1, bytes });
        if self.list.len() >= COMPACTION_THRESHOLD.max(COMPACTION_GROWTH_FACTOR * self.compacted_len) {
            self.compact();
        }
    }

    /// Records that a message, or a duplicate of one, is in flight.
    #[inline]
    pub fn enqueued(&mut self, from: NodeId, to: NodeId) {
        self.in_flight.entry(pair_key(from, to)).or_default().count += 1;
    }

    /// Prepares for the redelivery of old messages, which are not counted as in flight.
    pub fn allow_redelivery(&mut self) {
        self.allow_redelivery = true;
    }

    /// Records that message `id` was delivered, or, if `id` is `None`, that a message was dropped at its
    /// receiver. Returns whether a newer message of the same pair was delivered first.
    #[inline]
    pub fn arrived(&mut self, from: NodeId, to: NodeId, id: Option<u64>) -> bool {
        let mut entry = match self.in_flight.entry(pair_key(from, to)) {
            Entry::Occupied(entry) => entry,
            Entry::Vacant(entry) if self.allow_redelivery => entry.insert_entry(InFlight::default()),
            Entry::Vacant(_) => return false, // A node's message to itself.
        };
        let in_flight = entry.get_mut();
        let mut overtaken = false;
        if let Some(id) = id {
            overtaken = id < in_flight.newest;
            in_flight.newest = in_flight.newest.max(id);
        }
        in_flight.count = in_flight.count.saturating_sub(1);
        // With nothing in flight between these nodes, no later message can arrive out of order relative to
        // the delivered ones, so the entry is no longer needed.
        if in_flight.count == 0 && !self.allow_redelivery {
            entry.remove();
        }
        overtaken
    }

    /// Returns the total over all pairs for the message name with index `name`.
    pub fn total(&self, name: usize) -> Count {
        self.totals.get(name).copied().unwrap_or_default()
    }

    /// Merges the entries that have the same key.
    #[cold]
    fn compact(&mut self) {
        self.list.sort_unstable_by_key(|sent| sent.key);
        // `dedup_by` removes `sent` if the closure returns true. `kept` is the entry that precedes it.
        self.list.dedup_by(|sent, kept| {
            if kept.key != sent.key {
                return false;
            }
            // If the sum would overflow, keep both entries.
            let Some(count) = kept.count.checked_add(sent.count) else { return false };
            kept.count = count;
            kept.bytes += sent.bytes;
            true
        });
        self.compacted_len = self.list.len();
    }

    /// Returns the counts by sender, receiver and name index, or `None` if there are more than `max_entries`.
    pub fn by_pair(&self, max_entries: usize) -> Option<BTreeMap<(NodeId, NodeId, u32), Count>> {
        let mut table: BTreeMap<_, Count> = BTreeMap::new();
        for sent in &self.list {
            *table.entry(sent.key).or_default() += Count { count: sent.count.into(), bytes: sent.bytes };
            if table.len() > max_entries {
                return None;
            }
        }
        Some(table)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compaction_preserves_the_counts() {
        let mut pair_counts = PairCounts::default();
        let mut expected: BTreeMap<_, Count> = BTreeMap::new();
        for message in 0..10_000_u32 {
            let from = NodeId(message % 70);
            let to = NodeId(message % 3);
            let name = message % 2;
            pair_counts.sent(from, to, name as usize, message.into());
            *expected.entry((from, to, name)).or_default() += Count { count: 1, bytes: message.into() };
            if message % 4_000 == 0 {
                pair_counts.compact();
            }
        }
        assert_eq!(pair_counts.by_pair(usize::MAX), Some(expected.clone()));
        pair_counts.compact();
        assert_eq!(pair_counts.list.len(), expected.len());
        assert_eq!(pair_counts.by_pair(expected.len()), Some(expected.clone()));
        assert_eq!(pair_counts.by_pair(expected.len() - 1), None);
        assert_eq!(pair_counts.total(0).count + pair_counts.total(1).count, 10_000);
    }

    #[test]
    fn reordering_is_detected_per_pair() {
        let mut pair_counts = PairCounts::default();
        let a = NodeId(1);
        let b = NodeId(2);
        for (from, to) in [(a, b), (a, b), (a, b), (b, a)] {
            pair_counts.enqueued(from, to);
        }
        assert!(!pair_counts.arrived(a, b, Some(2)));
        assert!(!pair_counts.arrived(b, a, Some(1)));
        assert!(!pair_counts.arrived(a, b, None), "a dropped message does not count as reordered");
        assert!(pair_counts.arrived(a, b, Some(0)));
        assert!(pair_counts.in_flight.is_empty(), "no message is in flight");
        pair_counts.allow_redelivery();
        assert!(!pair_counts.arrived(a, b, Some(2)));
        assert!(pair_counts.arrived(a, b, Some(1)));
    }

    #[test]
    fn compaction_does_not_overflow_a_counter() {
        let mut pair_counts = PairCounts::default();
        for _ in 0..3 {
            pair_counts.sent(NodeId(1), NodeId(2), 0, 5);
        }
        pair_counts.list[0].count = u32::MAX;
        pair_counts.compact();
        let sums = pair_counts.by_pair(usize::MAX).expect("there is no limit on entries");
        assert_eq!(sums[&(NodeId(1), NodeId(2), 0)], Count { count: u64::from(u32::MAX) + 2, bytes: 15 });
    }
}
