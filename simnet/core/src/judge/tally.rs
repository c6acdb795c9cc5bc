//! Counters for a run: messages and bytes by name and by pair of nodes, and faults by kind.

use super::pair_counts::PairCounts;
use crate::node::NodeId;
use crate::node::pairs::{MAX_DENSE_NODES, Pairs};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::AddAssign;

/// A number of messages and their total size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count {
    /// The number of messages sent, whether or not they were delivered.
    pub count: u64,
    /// Their total size in the wire encoding (postcard), or 0 if the run did not count bytes.
    pub bytes: u64,
}

impl AddAssign for Count {
    fn add_assign(&mut self, other: Count) {
        self.count += other.count;
        self.bytes += other.bytes;
    }
}

/// The message and fault counters of a run.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    nodes: usize,
    names: Vec<&'static str>,
    /// For each name, the messages sent by each pair.
    sent: Vec<Pairs<Count>>,
    /// Counters that are used instead of the fields `sent` and `newest` in a large cluster, where a table of
    /// all node pairs would be too slow.
    pair_counts: PairCounts,
    /// The highest message id delivered for each pair. A lower id that arrives later counts as reordered.
    newest: Pairs<u64>,
    /// The number of messages delivered to their receivers.
    pub delivered: u64,
    /// The number of messages dropped for any reason.
    pub dropped: u64,
    faults: BTreeMap<&'static str, u64>,
}

impl PartialEq for Tally {
    fn eq(&self, other: &Self) -> bool {
        self.nodes == other.nodes
            && self.delivered == other.delivered
            && self.dropped == other.dropped
            && self.faults == other.faults
            && self.by_pair() == other.by_pair()
    }
}

impl Eq for Tally {}

impl Tally {
    #[doc(hidden)]
    pub fn new(nodes: usize) -> Self {
        Tally { nodes, newest: Pairs::new(nodes), ..Tally::default() }
    }

    /// Creates a tally that has only totals. It attributes all messages to the first node.
    #[cfg(feature = "async")]
    pub(crate) fn of_totals(
        messages: &BTreeMap<&'static str, Count>,
        faults: BTreeMap<&'static str, u64>,
        delivered: u64,
    ) -> Self {
        let mut tally = Tally { faults, delivered, ..Tally::new(1) };
        for (name, count) in messages {
            let index = tally.name_index(name);
            *tally.sent[index].at(NodeId(0), NodeId(0)) = *count;
        }
        tally
    }

    #[inline]
    #[doc(hidden)]
    pub fn sent(&mut self, from: NodeId, to: NodeId, name: &'static str, bytes: u64) {
        // Message names are a few string constants, so comparing addresses almost always finds the name.
        let known = self.names.iter().position(|known| std::ptr::eq(*known, name));
        let index = known.unwrap_or_else(|| self.name_index(name));
        if self.nodes <= MAX_DENSE_NODES {
            *self.sent[index].at(from, to) += Count { count: 1, bytes };
        } else {
            self.pair_counts.sent(from, to, index, bytes);
        }
    }

    /// Records that a message, or a duplicate of one, is in flight.
    #[inline]
    pub(crate) fn enqueued(&mut self, from: NodeId, to: NodeId) {
        if self.nodes > MAX_DENSE_NODES {
            self.pair_counts.enqueued(from, to);
        }
    }

    /// Prepares for the redelivery of old messages, which are not counted as in flight.
    #[doc(hidden)]
    pub fn allow_redelivery(&mut self) {
        self.pair_counts.allow_redelivery();
    }

    /// Records that a message in flight was dropped at its receiver.
    pub(crate) fn dropped_at_receiver(&mut self, from: NodeId, to: NodeId) {
        if self.nodes > MAX_DENSE_NODES {
            self.pair_counts.arrived(from, to, None);
        }
    }

    /// Counts message `id` as delivered, and as reordered if a newer message was delivered first.
    #[inline]
    pub(crate) fn arrived(&mut self, from: NodeId, to: NodeId, id: u64) {
        self.delivered += 1;
        let overtaken = if self.nodes > MAX_DENSE_NODES {
            self.pair_counts.arrived(from, to, Some(id))
        } else {
            let newest = self.newest.at(from, to);
            let is_older = id < *newest;
            *newest = id.max(*newest);
            is_older
        };
        if overtaken {
            self.fault("reorder");
        }
    }

    /// Returns the index of `name`, after adding it if it is new.
    #[cold]
    fn name_index(&mut self, name: &'static str) -> usize {
        if let Some(known) = self.names.iter().position(|known| *known == name) {
            return known;
        }
        self.names.push(name);
        self.sent.push(Pairs::new(self.nodes));
        self.names.len() - 1
    }

    #[doc(hidden)]
    pub fn fault(&mut self, kind: &'static str) {
        *self.faults.entry(kind).or_default() += 1;
    }

    /// Returns the sent messages by name, summed over all nodes.
    pub fn by_name(&self) -> BTreeMap<&'static str, Count> {
        let mut table = BTreeMap::new();
        for (number, (name, pairs)) in self.names.iter().zip(&self.sent).enumerate() {
            let total: &mut Count = table.entry(*name).or_default();
            for count in pairs.values() {
                *total += *count;
            }
            *total += self.pair_counts.total(number);
        }
        table
    }

    /// Returns the sent messages by sender, receiver and name. Entries with a count of 0 are omitted.
    pub fn by_pair(&self) -> BTreeMap<(NodeId, NodeId, &'static str), Count> {
        self.by_pair_limited(usize::MAX).unwrap_or_default()
    }

    /// Returns the sent messages by sender, receiver and name, or `None` if there are more than `max_entries`
    /// entries. A cluster of thousands of nodes can have millions.
    pub(crate) fn by_pair_limited(
        &self,
        max_entries: usize,
    ) -> Option<BTreeMap<(NodeId, NodeId, &'static str), Count>> {
        let mut table = BTreeMap::new();
        for (name, pairs) in self.names.iter().zip(&self.sent) {
            for ((from, to), count) in pairs.iter().filter(|(_, count)| count.count > 0) {
                table.insert((from, to, *name), *count);
            }
        }
        for ((from, to, name), count) in self.pair_counts.by_pair(max_entries)? {
            table.insert((from, to, self.names[name as usize]), count);
        }
        if table.len() <= max_entries { Some(table) } else { None }
    }

    /// Returns the number of entries in [`Tally::by_pair`].
    pub fn pairs(&self) -> usize {
        self.by_pair().len()
    }

    /// Returns the total of all sent messages.
    pub fn messages(&self) -> Count {
        let mut total = Count::default();
        for count in self.by_name().into_values() {
            total += count;
        }
        total
    }

    /// Returns how often each kind of fault took effect, such as a dropped message or a crash. Kinds that
    /// never did are absent.
    pub fn faults(&self) -> &BTreeMap<&'static str, u64> {
        &self.faults
    }
}
