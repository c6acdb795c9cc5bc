//! Traces every read to the writes that it returned, and finds the anomalies that need no cycle.

use super::{Anomaly, AnomalyKind, Model, Outcome, Transaction};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// Locates a write: the index of its transaction in the history, and its index among that one's accesses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WriteId {
    pub(super) transaction: usize,
    pub(super) access: usize,
}

/// A read by a committed transaction, without that transaction's own writes.
pub(super) struct ExternalRead {
    pub(super) reader: usize,
    /// The writes that the read returned, oldest first. A register has at most one.
    pub(super) writes: Vec<WriteId>,
}

/// All accesses to one key.
#[derive(Default)]
pub(super) struct Key {
    pub(super) is_list: bool,
    /// The writes of each transaction, in program order.
    pub(super) writes: BTreeMap<usize, Vec<WriteId>>,
    pub(super) reads: Vec<ExternalRead>,
}

impl Key {
    /// Returns the read that returned the most elements, which defines the version order of a list.
    pub(super) fn longest_read(&self) -> Option<&ExternalRead> {
        self.reads.iter().max_by_key(|read| read.writes.len())
    }

    /// Returns the writes of `transaction` that its read at `position` must return: all earlier appends to a list,
    /// or the latest earlier write to a register.
    fn visible_own_writes(&self, transaction: usize, position: usize) -> &[WriteId] {
        let Some(writes) = self.writes.get(&transaction) else { return &[] };
        let end = writes.partition_point(|write| write.access < position);
        let start = if self.is_list { 0 } else { end.saturating_sub(1) };
        &writes[start..end]
    }

    /// Returns the last write of `transaction` to this key, which is the version that it installs.
    pub(super) fn final_write(&self, transaction: usize) -> Option<WriteId> {
        self.writes.get(&transaction)?.last().copied()
    }
}

/// Groups the accesses of `history` by key, and checks each read of a committed transaction.
pub(super) fn check<K: Ord + Display, V: Ord + Display>(
    history: &[Transaction<K, V>],
    model: Model,
) -> Result<Vec<Key>, Anomaly> {
    let mut checker = Checker { history, model, keys: BTreeMap::new(), writes: BTreeMap::new() };
    checker.index_writes()?;
    for (reader, transaction) in history.iter().enumerate() {
        if transaction.committed_at().is_some() {
            for access in 0..transaction.accesses.len() {
                checker.add_read(reader, access)?;
            }
        }
    }
    for (name, key) in checker.keys.iter().filter(|(_, key)| key.is_list) {
        checker.check_version_order(name, key)?;
    }
    Ok(checker.keys.into_values().collect())
}

struct Checker<'h, K, V> {
    history: &'h [Transaction<K, V>],
    model: Model,
    keys: BTreeMap<&'h K, Key>,
    writes: BTreeMap<(&'h K, &'h V), WriteId>,
}

impl<'h, K: Ord + Display, V: Ord + Display> Checker<'h, K, V> {
    fn fail<T>(&self, kind: AnomalyKind, involved: &[usize], summary: String) -> Result<T, Anomaly> {
        Err(Anomaly::direct(self.history, self.model, kind, involved, summary))
    }

    fn value(&self, write: WriteId) -> &'h V {
        self.history[write.transaction].accesses[write.access].written().expect("a WriteId locates a write")
    }

    /// Fills `keys` and `writes`. Fails if a key is both a list and a register, or if a value is written to it twice.
    fn index_writes(&mut self) -> Result<(), Anomaly> {
        for (index, transaction) in self.history.iter().enumerate() {
            for (position, access) in transaction.accesses.iter().enumerate() {
                // Reads count only if their transaction has committed.
                if access.written().is_none() && transaction.committed_at().is_none() {
                    continue;
                }
                let name = access.key();
                let is_list = access.is_list();
                let key = self.keys.entry(name).or_insert_with(|| Key { is_list, ..Key::default() });
                if key.is_list != is_list {
                    let summary = format!("the workload uses {name} both as a list and as a register");
                    return self.fail(AnomalyKind::MixedKey, &[index], summary);
                }
                let Some(value) = access.written() else { continue };
                let write = WriteId { transaction: index, access: position };
                key.writes.entry(index).or_default().push(write);
                if let Some(first) = self.writes.insert((name, value), write) {
                    let summary =
                        format!("the workload writes {value} to {name} twice; values must be unique");
                    return self.fail(AnomalyKind::DuplicateWrite, &[first.transaction, index], summary);
                }
            }
        }
        Ok(())
    }

    /// Checks and records access number `position` of transaction `reader`, if it is a read.
    fn add_read(&mut self, reader: usize, position: usize) -> Result<(), Anomaly> {
        let access = &self.history[reader].accesses[position];
        let Some(values) = access.returned() else { return Ok(()) };
        let name = access.key();
        let reader_name = &self.history[reader].name;
        let key = &self.keys[name];
        let mut writes = self.writes_of_values(reader, name, values)?;

        let own = key.visible_own_writes(reader, position);
        if !writes.ends_with(own) {
            let summary =
                format!("a read of {name} by {reader_name} does not reflect its own earlier writes");
            return self.fail(AnomalyKind::Internal, &[reader], summary);
        }
        if !key.is_list && !own.is_empty() {
            // The register has returned the reader's own write, which reveals nothing about other transactions.
            return Ok(());
        }

        writes.truncate(writes.len() - own.len());
        if let Some(&future) = writes.iter().find(|write| write.transaction == reader) {
            let summary = format!("{reader_name} read {} from {name} before writing it", self.value(future));
            return self.fail(AnomalyKind::Internal, &[reader], summary);
        }

        if self.model.allows_dirty_reads() {
            // A write that may have been rolled back has no position in the version order.
            writes.retain(|write| self.history[write.transaction].committed_at().is_some());
        } else {
            self.check_committed(reader, name, &writes)?;
        }

        if self.model.requires_snapshots()
            && let Some(previous) = key.reads.last()
            && previous.reader == reader
            && previous.writes != writes
        {
            let summary =
                format!("{reader_name} read two different versions of {name} (non-repeatable read)");
            return self.fail(AnomalyKind::Internal, &[reader], summary);
        }

        self.keys.get_mut(name).expect("the key is indexed").reads.push(ExternalRead { reader, writes });
        Ok(())
    }

    /// Returns the write of each of the `values` that `reader` read from the key `name`.
    fn writes_of_values(&self, reader: usize, name: &'h K, values: &'h [V]) -> Result<Vec<WriteId>, Anomaly> {
        let reader_name = &self.history[reader].name;
        let mut seen = BTreeSet::new();
        let mut writes = Vec::new();
        for value in values {
            let Some(&write) = self.writes.get(&(name, value)) else {
                let summary = format!("{reader_name} read {value} from {name}, but no transaction wrote it");
                return self.fail(AnomalyKind::GarbageRead, &[reader], summary);
            };
            if !seen.insert(write) {
                let summary = format!("{reader_name} read a list {name} that contains {value} twice");
                return self.fail(AnomalyKind::DuplicateElement, &[write.transaction, reader], summary);
            }
            writes.push(write);
        }
        Ok(writes)
    }

    /// Checks a read for G1a and G1b.
    fn check_committed(&self, reader: usize, name: &K, writes: &[WriteId]) -> Result<(), Anomaly> {
        let aborted = writes.iter().find(|write| self.history[write.transaction].outcome == Outcome::Aborted);
        let (kind, write, reason) = if let Some(&write) = aborted {
            (AnomalyKind::G1a, write, "aborted")
        } else if let Some(&last) = writes.last()
            && self.keys[name].final_write(last.transaction) != Some(last)
        {
            (AnomalyKind::G1b, last, "wrote to that key again before it ended")
        } else {
            return Ok(());
        };

        let reader_name = &self.history[reader].name;
        let writer = &self.history[write.transaction].name;
        let summary = format!("{reader_name} read {} from {name}, but {writer} {reason}", self.value(write));
        self.fail(kind, &[write.transaction, reader], summary)
    }

    /// Checks that every read of a list is a prefix of the longest, and that the longest shows the appends of
    /// each transaction in program order.
    fn check_version_order(&self, name: &K, key: &Key) -> Result<(), Anomaly> {
        let Some(longest) = key.longest_read() else { return Ok(()) };
        let longest_name = &self.history[longest.reader].name;
        for read in &key.reads {
            if let Some((&one, &other)) = read.writes.iter().zip(&longest.writes).find(|(a, b)| a != b) {
                let reader = &self.history[read.reader].name;
                let one = self.value(one);
                let other = self.value(other);
                let summary = format!(
                    "two reads of {name} diverge: {reader} read {one} where {longest_name} read {other}"
                );
                return self.fail(AnomalyKind::IncompatibleOrder, &[read.reader, longest.reader], summary);
            }
        }

        let mut appends_seen = BTreeMap::<usize, usize>::new();
        for &write in &longest.writes {
            let count = appends_seen.entry(write.transaction).or_default();
            let expected = key.writes[&write.transaction][*count];
            *count += 1;
            if write != expected {
                let writer = &self.history[write.transaction].name;
                let first = self.value(expected);
                let second = self.value(write);
                let summary = format!(
                    "{writer} appended {first} to {name} before {second}, but {longest_name} read {second} \
                     without {first} before it"
                );
                return self.fail(
                    AnomalyKind::IncompatibleOrder,
                    &[write.transaction, longest.reader],
                    summary,
                );
            }
        }
        Ok(())
    }
}
