//! Infers the edges of the dependency graph from the reads and writes of each key.

use super::graph::{Dependency, Edge, Graph, Interval};
use super::reads::{Key, WriteId};
use super::{Model, Transaction};
use std::collections::{BTreeMap, BTreeSet};

/// Bounds the edges that [`add_concurrent_writes`] adds for one version, so that the graph stays linear in size.
const MAX_CONCURRENT_WRITES: usize = 64;

/// Builds the graph of the transactions that took effect: those that committed, and those with an unknown
/// outcome whose writes were read.
pub(super) fn infer<K, V>(history: &[Transaction<K, V>], keys: &[Key], model: Model) -> Graph {
    let intervals: Vec<Interval> = history
        .iter()
        .map(|each| Interval { invoked: each.invoked, committed: each.committed_at() })
        .collect();
    let mut took_effect: Vec<bool> = intervals.iter().map(|interval| interval.committed.is_some()).collect();
    for write in keys.iter().flat_map(|key| &key.reads).flat_map(|read| &read.writes) {
        took_effect[write.transaction] = true;
    }

    let mut graph = Graph::new(history.len());
    for key in keys {
        let writers = key.writes.keys().filter(|&&writer| took_effect[writer]);
        let versions: Vec<WriteId> = writers.filter_map(|&writer| key.final_write(writer)).collect();
        if key.is_list {
            add_list(&mut graph, key, &versions);
        } else {
            add_register(&mut graph, key, &versions, model);
            if model.respects_real_time() {
                add_stale_register_reads(&mut graph, key, &versions, &intervals);
                add_concurrent_writes(&mut graph, key, &intervals);
            }
        }
        for read in &key.reads {
            if let Some(&write) = read.writes.last() {
                graph.add(Edge { to: read.reader, ..edge(write.transaction, Dependency::WriteRead, write) });
            }
        }
        if graph.lost_update.is_none() {
            graph.lost_update = lost_update(key);
        }
    }

    if model.respects_real_time() {
        graph.add_real_time(&intervals);
    }
    graph
}

/// Returns an edge from the transaction `from` to the transaction of `write`.
fn edge(from: usize, dependency: Dependency, write: WriteId) -> Edge {
    Edge { from, to: write.transaction, dependency, write: Some(write), real_time: false }
}

/// Adds the `ww` and `rw` edges of a list. `versions` has the final append of each transaction.
fn add_list(graph: &mut Graph, key: &Key, versions: &[WriteId]) {
    let order: &[WriteId] = match key.longest_read() {
        Some(read) => &read.writes,
        None => &[],
    };
    // An append that was never read follows all that were, because a list only grows at its end.
    let observed: BTreeSet<&WriteId> = order.iter().collect();
    let unobserved: Vec<WriteId> =
        versions.iter().filter(|write| !observed.contains(write)).copied().collect();

    // The appends that may directly follow the first `length` elements.
    let following = |length: usize| match order.get(length) {
        Some(next) => std::slice::from_ref(next),
        None => unobserved.as_slice(),
    };
    for (index, write) in order.iter().enumerate() {
        for &next in following(index + 1) {
            graph.add(edge(write.transaction, Dependency::WriteWrite, next));
        }
    }
    for read in &key.reads {
        for &next in following(read.writes.len()) {
            graph.add(edge(read.reader, Dependency::ReadWrite, next));
        }
    }
}

/// Adds the `ww` and `rw` edges of a register. `versions` has the final write of each transaction.
fn add_register(graph: &mut Graph, key: &Key, versions: &[WriteId], model: Model) {
    // The versions that are known to follow the version of each writer.
    let mut successors = BTreeMap::<usize, Vec<WriteId>>::new();
    for read in &key.reads {
        if let (Some(previous), Some(next)) = (read.writes.last(), key.final_write(read.reader)) {
            graph.add(edge(previous.transaction, Dependency::WriteWrite, next));
            // Two successors are already a lost update. More would only make the graph quadratic.
            let known = successors.entry(previous.transaction).or_default();
            if known.len() < 2 && !known.contains(&next) {
                known.push(next);
            }
        }
    }

    if !model.requires_snapshots() {
        return;
    }
    for read in &key.reads {
        let following = match read.writes.last() {
            Some(write) => successors.get(&write.transaction).map(Vec::as_slice).unwrap_or_default(),
            // Every version follows the initial state.
            None => versions,
        };
        for &next in following {
            graph.add(edge(read.reader, Dependency::ReadWrite, next));
        }
    }
}

/// Adds an `rw` edge from each reader of a register to the writers that were invoked after the version that
/// it read had been committed.
///
/// A writer that was invoked after one of those had committed needs no edge, because a real-time edge leads
/// on to it. So the number of edges per read depends on the concurrency, not on the number of writes.
fn add_stale_register_reads(graph: &mut Graph, key: &Key, versions: &[WriteId], intervals: &[Interval]) {
    let mut versions = versions.to_vec();
    versions.sort_by_key(|version| intervals[version.transaction].invoked);
    for read in &key.reads {
        let Some(write) = read.writes.last() else { continue };
        let Some(committed) = intervals[write.transaction].committed else { continue };
        let first = versions.partition_point(|version| intervals[version.transaction].invoked <= committed);
        let mut earliest_commit = u64::MAX;
        for &next in &versions[first..] {
            let Interval { invoked: next_invoked, committed: next_committed } = intervals[next.transaction];
            if next_invoked > earliest_commit {
                break;
            }
            graph.add(Edge { real_time: true, ..edge(read.reader, Dependency::ReadWrite, next) });
            if let Some(next_committed) = next_committed {
                earliest_commit = earliest_commit.min(next_committed.max(next_invoked));
            }
        }
    }
}

/// Orders concurrent writes to a register: a version follows every write that had committed when one of its
/// readers was invoked.
fn add_concurrent_writes(graph: &mut Graph, key: &Key, intervals: &[Interval]) {
    let mut last_readers = BTreeMap::new();
    for read in &key.reads {
        let Some(&version) = read.writes.last() else { continue };
        let last = last_readers.entry(version).or_insert(read.reader);
        if intervals[read.reader].invoked > intervals[*last].invoked {
            *last = read.reader;
        }
    }

    let mut commits = BTreeSet::new();
    for &writer in key.writes.keys() {
        if let Interval { invoked, committed: Some(committed) } = intervals[writer] {
            commits.insert((committed.max(invoked), writer));
        }
    }

    for (version, reader) in last_readers {
        let written = intervals[version.transaction];
        for &(committed, other) in commits.range((written.invoked, 0)..).take(MAX_CONCURRENT_WRITES) {
            if committed >= intervals[reader].invoked {
                break;
            }
            // A later write makes the read stale, which `add_stale_register_reads` explains better.
            let is_concurrent = written.committed.is_none_or(|end| intervals[other].invoked <= end);
            if is_concurrent {
                graph.add(Edge {
                    real_time: true,
                    ..edge(other, Dependency::Overwritten { reader }, version)
                });
            }
        }
    }
}

/// Finds two transactions that read the same version of the key and both wrote to it. They form a G-single
/// cycle in either order of their writes, even if no read reveals that order.
fn lost_update(key: &Key) -> Option<[Edge; 2]> {
    // For each version that was read, the write of the first of its readers that has updated the key.
    let mut first_updates = BTreeMap::new();
    for read in &key.reads {
        let Some(second) = key.final_write(read.reader) else { continue };
        let version_read = read.writes.last();
        let first = *first_updates.entry(version_read).or_insert(second);
        if first != second {
            return Some([
                edge(first.transaction, Dependency::UnorderedWrites, second),
                edge(second.transaction, Dependency::ReadWrite, first),
            ]);
        }
    }
    None
}
