//! The messages of a large cluster, by pair of nodes.
//!
//! Thousands of nodes have millions of pairs. A table of them exceeds every cache, so that finding a pair's counter takes longer than the event that sends
//! the message. So each message gets an entry at the end of a list, and the entries of a pair are added up when they are asked for, or fill the memory.
//! And a table has the pairs with a message on its way, which are few.

#![allow(
    clippy::disallowed_types,
    reason = "the map is hashed alike in every run, and never read in its order"
)]

use super::tally::Count;
use crate::hash::TraceHash;
use crate::node::NodeId;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasherDefault;

/// A list of so many entries, of 24 bytes each, is added up.
const MANY: usize = 1 << 20;
/// It is added up again when it has grown so many times.
const GROWTH: usize = 4;

/// Messages of one name from one node to another.
#[derive(Clone, Copy, Debug)]
struct Sent {
    /// Sender, reader, and the number of the name.
    key: (NodeId, NodeId, u32),
    count: u32,
    bytes: u64,
}

/// The messages of one pair.
#[derive(Clone, Copy, Debug, Default)]
struct Flying {
    /// How many are on their way.
    count: u32,
    /// The newest that has arrived.
    newest: u64,
}

/// The messages sent in a large cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Crowd {
    /// For each name, all messages.
    totals: Vec<Count>,
    list: Vec<Sent>,
    /// How many entries the list had when it was last added up.
    added_up: usize,
    /// The pairs with messages on their way.
    flying: HashMap<u64, Flying, BuildHasherDefault<TraceHash>>,
    /// A message may arrive again, so no pair is forgotten.
    may_repeat: bool,
}

fn pair(from: NodeId, to: NodeId) -> u64 {
    u64::from(from.0) << 32 | u64::from(to.0)
}

impl Crowd {
    /// Counts a message of the name with this number.
    #[inline]
    pub fn sent(&mut self, from: NodeId, to: NodeId, name: usize, bytes: u64) {
        if self.totals.len() <= name {
            self.totals.resize(name + 1, Count::default());
        }
        self.totals[name] += Count { count: 1, bytes };
        self.list.push(Sent { key: (from, to, name as u32), count: 1, bytes });
        if self.list.len() >= MANY.max(GROWTH * self.added_up) {
            self.add_up();
        }
    }

    /// A message, or a copy, is on its way.
    #[inline]
    pub fn flies(&mut self, from: NodeId, to: NodeId) {
        self.flying.entry(pair(from, to)).or_default().count += 1;
    }

    /// From now on messages may arrive that are not on their way: old ones, again.
    pub fn may_repeat(&mut self) {
        self.may_repeat = true;
    }

    /// A message has arrived, or was lost at its reader's end (no `id`). Returns whether a newer one had overtaken it.
    #[inline]
    pub fn arrived(&mut self, from: NodeId, to: NodeId, id: Option<u64>) -> bool {
        let mut entry = match self.flying.entry(pair(from, to)) {
            Entry::Occupied(entry) => entry,
            Entry::Vacant(entry) if self.may_repeat => entry.insert_entry(Flying::default()),
            Entry::Vacant(_) => return false, // A node's message to itself.
        };
        let flying = entry.get_mut();
        let overtaken = id.is_some_and(|id| id < flying.newest);
        flying.newest = flying.newest.max(id.unwrap_or_default());
        flying.count = flying.count.saturating_sub(1);
        // A later message overtakes none that has arrived.
        if flying.count == 0 && !self.may_repeat {
            entry.remove();
        }
        overtaken
    }

    /// All messages of the name with this number.
    pub fn total(&self, name: usize) -> Count {
        self.totals.get(name).copied().unwrap_or_default()
    }

    /// Makes one entry of those that have the same key.
    #[cold]
    fn add_up(&mut self) {
        self.list.sort_unstable_by_key(|sent| sent.key);
        self.list.dedup_by(|sent, before| {
            // An entry that is full stays, and another one follows it.
            let count = before.count.checked_add(sent.count).filter(|_| before.key == sent.key);
            if let Some(count) = count {
                (before.count, before.bytes) = (count, before.bytes + sent.bytes);
            }
            count.is_some()
        });
        self.added_up = self.list.len();
    }

    /// The messages by sender, reader and number of the name; `None` when there are more than `most` of these.
    pub fn by_pair(&self, most: usize) -> Option<BTreeMap<(NodeId, NodeId, u32), Count>> {
        let mut table: BTreeMap<_, Count> = BTreeMap::new();
        for sent in &self.list {
            *table.entry(sent.key).or_default() += Count { count: sent.count.into(), bytes: sent.bytes };
            if table.len() > most {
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
    fn messages_are_counted_by_pair_before_and_after_they_are_added_up() {
        let mut crowd = Crowd::default();
        let mut expected: BTreeMap<_, Count> = BTreeMap::new();
        for message in 0..10_000_u32 {
            let (from, to, name) = (NodeId(message % 70), NodeId(message % 3), message % 2);
            crowd.sent(from, to, name as usize, message.into());
            *expected.entry((from, to, name)).or_default() += Count { count: 1, bytes: message.into() };
            if message % 4_000 == 0 {
                crowd.add_up();
            }
        }
        assert_eq!(crowd.by_pair(usize::MAX), Some(expected.clone()));
        crowd.add_up();
        assert_eq!(crowd.list.len(), expected.len());
        assert_eq!(crowd.by_pair(expected.len()), Some(expected.clone()));
        assert_eq!(crowd.by_pair(expected.len() - 1), None);
        assert_eq!(crowd.total(0).count + crowd.total(1).count, 10_000);
    }

    #[test]
    fn message_is_overtaken_by_a_newer_one_of_its_pair_only() {
        let mut crowd = Crowd::default();
        let (a, b) = (NodeId(1), NodeId(2));
        for (from, to) in [(a, b), (a, b), (a, b), (b, a)] {
            crowd.flies(from, to);
        }
        assert!(!crowd.arrived(a, b, Some(2)));
        assert!(!crowd.arrived(b, a, Some(1)));
        assert!(!crowd.arrived(a, b, None), "what is lost is not overtaken");
        assert!(crowd.arrived(a, b, Some(0)));
        assert!(crowd.flying.is_empty(), "no message is on its way");
        crowd.may_repeat();
        assert!(!crowd.arrived(a, b, Some(2)));
        assert!(crowd.arrived(a, b, Some(1)));
    }

    #[test]
    fn no_message_is_lost_when_a_counter_is_full() {
        let mut crowd = Crowd::default();
        for _ in 0..3 {
            crowd.sent(NodeId(1), NodeId(2), 0, 5);
        }
        crowd.list[0].count = u32::MAX;
        crowd.add_up();
        let sums = crowd.by_pair(usize::MAX).expect("all pairs are asked for");
        assert_eq!(sums[&(NodeId(1), NodeId(2), 0)], Count { count: u64::from(u32::MAX) + 2, bytes: 15 });
    }
}
