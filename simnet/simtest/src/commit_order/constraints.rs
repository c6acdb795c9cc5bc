//! Reduces a history to what constrains the order of its commits: which transaction has read whose write.

use simnet::transactions::{Access, Outcome, Transaction};
use std::collections::{BTreeMap, BTreeSet};

/// The state of a key after a transaction has written it. Keys and transactions are numbered from 0.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    pub(super) key: usize,
    /// `None` for the initial state.
    pub(super) writer: Option<usize>,
}

/// What one transaction needs and changes.
#[derive(Default)]
pub(super) struct Footprint {
    /// The versions that its snapshot must have.
    pub(super) reads: BTreeSet<Version>,
    pub(super) written_keys: BTreeSet<usize>,
    pub(super) invoked: u64,
    /// See [`deadline`].
    pub(super) deadline: u64,
    /// Whether it has committed, or one of its writes was read. Leaving out any other one never rules out an order.
    pub(super) took_effect: bool,
}

impl Footprint {
    pub(super) fn reads_key(&self, key: usize) -> bool {
        let next = self.reads.range(Version { key, writer: None }..).next();
        next.is_some_and(|version| version.key == key)
    }
}

pub(super) struct Constraints {
    /// In the order of their invocations.
    pub(super) transactions: Vec<Footprint>,
    pub(super) key_count: usize,
    readers: BTreeMap<Version, usize>,
}

/// Returns the time by which `transaction` has committed, if it commits at all.
pub(super) fn deadline<K, V>(transaction: &Transaction<K, V>) -> u64 {
    match transaction.outcome {
        Outcome::Committed { at } => at.max(transaction.invoked),
        Outcome::Aborted | Outcome::Unknown => u64::MAX,
    }
}

/// The numbers of the keys that are written, and the writer of each of their values.
struct Index<'a, K, V> {
    keys: BTreeMap<&'a K, usize>,
    writers: BTreeMap<(usize, &'a V), usize>,
}

impl Constraints {
    /// Collects the constraints of a history, or of a part of one. Values whose writer is missing are ignored, so
    /// that every part of a correct history is correct.
    pub(super) fn of<K: Ord, V: Ord>(history: &[&Transaction<K, V>]) -> Self {
        let mut history = history.to_vec();
        history.sort_by_key(|transaction| transaction.invoked);
        let mut index = Index { keys: BTreeMap::new(), writers: BTreeMap::new() };
        let mut constraints =
            Constraints { transactions: Vec::new(), key_count: 0, readers: BTreeMap::new() };
        for transaction in &history {
            constraints.add_transaction(transaction, &mut index);
        }
        constraints.key_count = index.keys.len();

        for (reader, transaction) in history.iter().enumerate() {
            if matches!(transaction.outcome, Outcome::Committed { .. }) {
                constraints.transactions[reader].took_effect = true;
                for access in &transaction.accesses {
                    constraints.add_read(reader, access, &index);
                }
            }
        }
        constraints
    }

    /// Returns the number of transactions whose snapshots must have `version`.
    pub(super) fn readers(&self, version: Version) -> usize {
        self.readers.get(&version).copied().unwrap_or(0)
    }

    /// Adds a transaction without its reads.
    fn add_transaction<'a, K: Ord, V: Ord>(
        &mut self,
        transaction: &'a Transaction<K, V>,
        index: &mut Index<'a, K, V>,
    ) {
        let mut footprint = Footprint {
            invoked: transaction.invoked,
            deadline: deadline(transaction),
            ..Footprint::default()
        };
        for access in &transaction.accesses {
            if let Access::Write { key, value } | Access::Append { key, value } = access {
                let unused = index.keys.len();
                let key = *index.keys.entry(key).or_insert(unused);
                index.writers.insert((key, value), self.transactions.len());
                footprint.written_keys.insert(key);
            }
        }
        self.transactions.push(footprint);
    }

    /// Adds the constraints of `access`, if it is a read.
    fn add_read<K: Ord, V: Ord>(&mut self, reader: usize, access: &Access<K, V>, index: &Index<'_, K, V>) {
        let (Access::Read { key, .. } | Access::ReadList { key, .. }) = access else { return };
        let Some(&key) = index.keys.get(key) else { return };
        let mut version = Version { key, writer: None };
        match access {
            Access::Read { value: Some(value), .. } => {
                let Some(&writer) = index.writers.get(&(key, value)) else { return };
                version.writer = Some(writer);
            }
            Access::ReadList { values, .. } => {
                // Each transaction has appended to the list that the previous one had left.
                for &writer in values.iter().filter_map(|value| index.writers.get(&(key, value))) {
                    self.require(writer, version);
                    version.writer = Some(writer);
                }
            }
            _ => {}
        }
        self.require(reader, version);
    }

    /// Requires that the snapshot of `reader` has `version`, unless that is its own write.
    fn require(&mut self, reader: usize, version: Version) {
        if version.writer != Some(reader) && self.transactions[reader].reads.insert(version) {
            *self.readers.entry(version).or_default() += 1;
        }
        if let Some(writer) = version.writer {
            self.transactions[writer].took_effect = true;
        }
    }
}
