//! Counts the traffic on each link of a simulated network.

use super::Graph;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The traffic in one direction of a link.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LinkCount {
    /// The bytes that were transmitted, including the packets' headers.
    pub bytes: u64,
    /// The packets that were dropped because the link's queue was full.
    pub drops: u64,
}

/// The counters of one direction of a link. They are atomic only so that a hub stays `Send`.
#[derive(Debug, Default)]
struct Counter {
    bytes: AtomicU64,
    drops: AtomicU64,
}

/// The counters of all links. Clones share them, so that a report can read what the simulation's hub has counted.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct LinkCounters(Arc<[[Counter; 2]]>);

impl LinkCounters {
    pub(super) fn new(graph: &Graph) -> Self {
        LinkCounters(graph.links.iter().map(|_| Default::default()).collect())
    }

    pub(super) fn count_bytes(&self, link: usize, enters: usize, bytes: u64) {
        self.0[link][enters].bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(super) fn count_drops(&self, link: usize, enters: usize, packets: u64) {
        self.0[link][enters].drops.fetch_add(packets, Ordering::Relaxed);
    }

    /// Returns the counts of each direction of the links of `graph`, under names such as `s1>s2`.
    pub fn read(&self, graph: &Graph) -> BTreeMap<String, LinkCount> {
        let mut counts = BTreeMap::new();
        for (link, directions) in graph.links.iter().zip(self.0.iter()) {
            for (enters, counter) in directions.iter().enumerate() {
                let name = format!("{}>{}", link.ends[enters], link.ends[1 - enters]);
                let bytes = counter.bytes.load(Ordering::Relaxed);
                let drops = counter.drops.load(Ordering::Relaxed);
                counts.insert(name, LinkCount { bytes, drops });
            }
        }
        counts
    }
}
