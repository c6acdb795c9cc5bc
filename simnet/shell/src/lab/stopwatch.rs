//! Measures latencies that cannot be derived from outputs. The lab specifies which events start and stop each
//! measurement.

use super::times::Samples;
use simnet_core::monitor::MonitorEvent;
use simnet_core::{NodeId, TraceHash};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;

/// A function that sees every event of a run, and starts or stops the [`Stopwatch`]. See
/// [`Setup::LATENCIES`](super::Setup::LATENCIES).
pub type Latencies<P> = fn(&MonitorEvent<'_, P>, &mut Stopwatch);

/// Times many concurrent requests. Each request is identified by a key, which must be unique within the run.
#[derive(Debug, Default)]
pub struct Stopwatch {
    pub(super) now_us: u64,
    /// Requests that start before this time are not sampled.
    pub(super) warmup_us: u64,
    /// The start time of each request, by the hash of its key.
    started_us: BTreeMap<u64, u64>,
    stopped: BTreeSet<(&'static str, NodeId, u64)>,
    pub(super) samples_us: Samples,
}

impl Stopwatch {
    /// Records the start of the request `key`. A retry does not reset the start time.
    pub fn start(&mut self, key: impl Hash) {
        self.start_hashed(hash_of(key));
    }

    /// Records that the request `key` completed at `node`, as a sample of the latency `name`. Only the first
    /// completion at each node counts, and a request that was never started is ignored.
    pub fn stop(&mut self, name: &'static str, node: NodeId, key: impl Hash) {
        self.stop_hashed(name, node, hash_of(key));
    }

    fn start_hashed(&mut self, key: u64) {
        self.started_us.entry(key).or_insert(self.now_us);
    }

    fn stop_hashed(&mut self, name: &'static str, node: NodeId, key: u64) {
        let Some(started_us) = self.started_us.get(&key) else { return };
        if *started_us < self.warmup_us {
            return;
        }
        let is_first_completion = self.stopped.insert((name, node, key));
        if is_first_completion {
            let samples_us = self.samples_us.entry(name.to_string()).or_default();
            samples_us.push((node, self.now_us.saturating_sub(*started_us)));
        }
    }
}

fn hash_of(key: impl Hash) -> u64 {
    let mut hash = TraceHash::default();
    key.hash(&mut hash);
    hash.value()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latency_runs_from_the_first_request_to_the_first_answer_at_each_node() {
        let mut watch = Stopwatch::default();
        for (now_us, node, key) in
            [(1, None, 7), (2, None, 7), (5, Some(0), 7), (6, Some(0), 7), (8, Some(0), 9), (9, Some(1), 7)]
        {
            watch.now_us = now_us;
            match node {
                None => watch.start(key),
                Some(node) => watch.stop("read", NodeId(node), key),
            }
        }
        assert_eq!(watch.samples_us["read"], [(NodeId(0), 4), (NodeId(1), 8)]);
    }
}
