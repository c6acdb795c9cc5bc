//! The checker for regularity. Provided code.
//!
//! A read is **stale** if some write started after the returned one had ended, and ended before the read
//! started. A history is regular if no read is stale, and each read returns a write that had started before
//! the read ended.

use super::{Anomaly, Writes, ends_before};
use crate::history::{Key, Kind, Operation};
use std::collections::BTreeMap;

pub(super) fn check(writes: &Writes<'_>) -> Result<(), Anomaly> {
    let completed = CompletedWrites::of(writes.history);
    for read in reads(writes.history) {
        let source = writes.source_of(read)?.map(|index| writes.history[index]);
        if let Some(source) = source
            && ends_before(read, &source)
        {
            let reason = vec![format!("{read} ends before {source} starts.")];
            return Err(Anomaly { operations: vec![*read, source], reason });
        }

        if let Some(newer) = completed.overwriting(source.as_ref(), read) {
            let mut operations = vec![newer, *read];
            let overwritten = match source {
                Some(source) => {
                    operations.push(source);
                    source.to_string()
                }
                None => "the initial value".to_owned(),
            };
            let reason =
                vec![format!("{read} is stale: {newer} had overwritten {overwritten} before it started.")];
            return Err(Anomaly { operations, reason });
        }
    }
    Ok(())
}

/// Returns the number of stale reads in the history of a run.
pub(crate) fn count_stale_reads(history: &[Operation]) -> usize {
    let writes = Writes::of(history).expect("workloads write distinct values");
    let completed = CompletedWrites::of(history);
    let mut count = 0;
    for read in reads(history) {
        if let Ok(source) = writes.source_of(read)
            && completed.overwriting(source.map(|index| &history[index]), read).is_some()
        {
            count += 1;
        }
    }
    count
}

fn reads(history: &[Operation]) -> impl Iterator<Item = &Operation> {
    history.iter().filter(|operation| operation.kind == Kind::Read)
}

/// The completed writes of each key, sorted by their ends. A write is omitted if one that ended before it
/// started after it, so the writes are sorted by their starts too.
struct CompletedWrites(BTreeMap<Key, Vec<Operation>>);

impl CompletedWrites {
    fn of(history: &[Operation]) -> Self {
        let mut writes = history.to_vec();
        writes.retain(|operation| operation.kind == Kind::Write && operation.end.is_some());
        writes.sort_by_key(|write| write.end);

        let mut by_key: BTreeMap<Key, Vec<Operation>> = BTreeMap::new();
        for write in writes {
            let kept = by_key.entry(write.key).or_default();
            if kept.last().is_none_or(|last| last.start < write.start) {
                kept.push(write);
            }
        }
        CompletedWrites(by_key)
    }

    /// Returns a write that lies entirely between `source` and `read`. `None` as the source is the initial
    /// value.
    fn overwriting(&self, source: Option<&Operation>, read: &Operation) -> Option<Operation> {
        let writes = self.0.get(&read.key)?;
        let ended_before_read = writes.partition_point(|write| ends_before(write, read));
        let latest = writes[..ended_before_read].last()?;
        match source {
            Some(source) if !ends_before(source, latest) => None,
            _ => Some(*latest),
        }
    }
}
