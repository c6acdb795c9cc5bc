//! Counters: messages and bytes by name and by pair of nodes, and the effects of each kind of fault.

use super::crowd::Crowd;
use crate::node::NodeId;
use crate::pairs::{NEAR, Pairs};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::AddAssign;

/// How many, and how many bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count {
    /// Messages sent.
    pub count: u64,
    /// Their bytes, as the live transports encode them (postcard); 0 when the run did not count bytes.
    pub bytes: u64,
}

impl AddAssign for Count {
    fn add_assign(&mut self, other: Count) {
        self.count += other.count;
        self.bytes += other.bytes;
    }
}

/// The counters of a run.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    nodes: usize,
    names: Vec<&'static str>,
    /// For each name, the messages sent by each pair.
    sent: Vec<Pairs<Count>>,
    /// The same for a large cluster.
    crowd: Crowd,
    /// For each pair, the newest message that has arrived: an older one after it was overtaken.
    newest: Pairs<u64>,
    /// Messages handed to their readers.
    pub delivered: u64,
    /// Messages lost, by whatever cause.
    pub dropped: u64,
    faults: BTreeMap<&'static str, u64>,
}

impl PartialEq for Tally {
    fn eq(&self, other: &Self) -> bool {
        let counts = |tally: &Self| (tally.nodes, tally.delivered, tally.dropped);
        counts(self) == counts(other) && self.faults == other.faults && self.by_pair() == other.by_pair()
    }
}

impl Eq for Tally {}

impl Tally {
    #[doc(hidden)]
    pub fn new(nodes: usize) -> Self {
        Tally { nodes, newest: Pairs::new(nodes), ..Tally::default() }
    }

    #[inline]
    #[doc(hidden)]
    pub fn sent(&mut self, from: NodeId, to: NodeId, name: &'static str, bytes: u64) {
        // A message type has few names, each one constant: its address identifies it, nearly always.
        let known = self.names.iter().position(|known| std::ptr::eq(*known, name));
        let name = known.unwrap_or_else(|| self.number_of(name));
        if self.nodes <= NEAR {
            *self.sent[name].at(from, to) += Count { count: 1, bytes };
        } else {
            self.crowd.sent(from, to, name, bytes);
        }
    }

    /// A message, or a copy, is on its way.
    #[inline]
    pub(crate) fn flies(&mut self, from: NodeId, to: NodeId) {
        if self.nodes > NEAR {
            self.crowd.flies(from, to);
        }
    }

    /// From now on messages may arrive that are not on their way: old ones, again.
    #[doc(hidden)]
    pub fn may_repeat(&mut self) {
        self.crowd.may_repeat();
    }

    /// A message on its way was lost at its reader's end.
    pub(crate) fn ended(&mut self, from: NodeId, to: NodeId) {
        if self.nodes > NEAR {
            self.crowd.arrived(from, to, None);
        }
    }

    /// Counts the message `id` as handed to its reader.
    #[inline]
    pub(crate) fn arrived(&mut self, from: NodeId, to: NodeId, id: u64) {
        self.delivered += 1;
        let overtaken = if self.nodes > NEAR {
            self.crowd.arrived(from, to, Some(id))
        } else {
            let newest = self.newest.at(from, to);
            let before = *newest;
            *newest = before.max(id);
            id < before
        };
        if overtaken {
            self.fault("reorder");
        }
    }

    #[cold]
    fn number_of(&mut self, name: &'static str) -> usize {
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

    /// Messages sent, by name.
    pub fn by_name(&self) -> BTreeMap<&'static str, Count> {
        let mut table = BTreeMap::new();
        for (number, (name, pairs)) in self.names.iter().zip(&self.sent).enumerate() {
            let total: &mut Count = table.entry(*name).or_default();
            pairs.values().for_each(|count| *total += *count);
            *total += self.crowd.total(number);
        }
        table
    }

    /// Messages sent, by sender, reader and name; pairs without messages are left out.
    pub fn by_pair(&self) -> BTreeMap<(NodeId, NodeId, &'static str), Count> {
        self.by_few_pairs(usize::MAX).unwrap_or_default()
    }

    /// The same, unless there are more than `most` entries: millions, where thousands of nodes all talk to each other.
    pub(crate) fn by_few_pairs(
        &self,
        most: usize,
    ) -> Option<BTreeMap<(NodeId, NodeId, &'static str), Count>> {
        let mut table = BTreeMap::new();
        for (name, pairs) in self.names.iter().zip(&self.sent) {
            for ((from, to), count) in pairs.iter().filter(|(_, count)| count.count > 0) {
                table.insert((from, to, *name), *count);
            }
        }
        for ((from, to, name), count) in self.crowd.by_pair(most)? {
            table.insert((from, to, self.names[name as usize]), count);
        }
        Some(table).filter(|table| table.len() <= most)
    }

    /// How many entries [`Tally::by_pair`] has.
    pub fn pairs(&self) -> usize {
        self.by_pair().len()
    }

    /// All messages sent.
    pub fn messages(&self) -> Count {
        let mut total = Count::default();
        self.by_name().into_values().for_each(|count| total += count);
        total
    }

    /// How often each kind of fault took effect: a message lost, a node crashed. A kind that is absent never did.
    pub fn faults(&self) -> &BTreeMap<&'static str, u64> {
        &self.faults
    }
}
