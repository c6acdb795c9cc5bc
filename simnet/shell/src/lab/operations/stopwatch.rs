//! Writes the rows of requests for which the lab specifies the events that start and stop them.

use super::log::{Kind, Log, Row, RowId, Status};
use simnet_core::monitor::MonitorEvent;
use simnet_core::{NodeId, TraceHash};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;

/// The kind of all requests if none has completed, because only a completion has a name.
const UNNAMED: &str = "request";

/// A function that sees every event of a run, and starts or stops the [`Stopwatch`]. See
/// [`Setup::LATENCIES`](crate::lab::Setup::LATENCIES).
pub type Latencies<P> = fn(&MonitorEvent<'_, P>, &mut Stopwatch);

/// Times many concurrent requests. Each request is identified by a key, which must be unique within the run, except
/// that a restarted node may reuse its keys. If each client numbers its own requests, the key must therefore include
/// the client.
#[derive(Debug, Default)]
pub struct Stopwatch {
    /// The completions. The other requests get their rows at the end, when the kinds are known.
    pub(super) log: Log,
    /// The index of the node at which the current event happens.
    pub(super) node: u32,
    /// The requests, in the order in which they started.
    requests: Vec<Request>,
    /// The index in `requests` for the hash of each key.
    index_of: BTreeMap<u64, usize>,
    /// The requests that have neither completed nor been abandoned, each with the node at which it started.
    pending: BTreeSet<(NodeId, usize)>,
    stopped: BTreeSet<Completion>,
    excluded: BTreeSet<NodeId>,
    /// The length of `requests` at each node's latest crash.
    before_crash: BTreeMap<NodeId, usize>,
}

#[derive(Clone, Copy, Debug)]
struct Request {
    node: NodeId,
    start_us: u64,
    abandoned_us: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Completion {
    request: usize,
    kind: Kind,
    node: NodeId,
}

impl Request {
    /// Adds a pending row for this request.
    fn add_to(self, log: &mut Log, kind: Kind, receiver: Option<NodeId>) -> RowId {
        let Request { node, start_us, .. } = self;
        log.add(Row {
            kind,
            status: Status::Pending,
            node,
            receiver,
            start_us,
            end_us: start_us,
            latency_us: 0,
        })
    }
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

    /// Records that no node waits for the request `key` any longer. Unless it still completes, it has failed.
    pub fn abandon(&mut self, key: impl Hash) {
        if let Some(&index) = self.index_of.get(&hash_of(key)) {
            self.abandon_at(index);
        }
    }

    /// Like [`start`](Self::start), but `key` refers to a new request even if an earlier one had that key.
    #[doc(hidden)]
    pub fn start_anew(&mut self, key: impl Hash) {
        let key = hash_of(key);
        self.index_of.remove(&key);
        self.start_hashed(key);
    }

    /// Ignores all later completions at `node`.
    #[doc(hidden)]
    pub fn exclude(&mut self, node: NodeId) {
        self.excluded.insert(node);
    }

    /// Abandons the requests of a node that has crashed.
    pub(super) fn crash(&mut self, node: NodeId) {
        while let Some(index) = self.oldest_pending(node) {
            self.abandon_at(index);
        }
        self.before_crash.insert(node, self.requests.len());
    }

    fn oldest_pending(&self, node: NodeId) -> Option<usize> {
        let &(_, index) = self.pending.range((node, 0)..=(node, usize::MAX)).next()?;
        Some(index)
    }

    fn abandon_at(&mut self, index: usize) {
        let request = &mut self.requests[index];
        request.abandoned_us.get_or_insert(self.log.now_us);
        self.pending.remove(&(request.node, index));
    }

    fn start_hashed(&mut self, key: u64) {
        let node = NodeId(self.node);
        let first_since_crash = self.before_crash.get(&node).copied().unwrap_or(0);
        if let Some(&known) = self.index_of.get(&key)
            && (self.requests[known].node != node || known >= first_since_crash)
        {
            return;
        }
        self.index_of.insert(key, self.requests.len());
        self.pending.insert((node, self.requests.len()));
        self.requests.push(Request { node, start_us: self.log.now_us, abandoned_us: None });
    }

    fn stop_hashed(&mut self, name: &'static str, node: NodeId, key: u64) {
        let Some(&index) = self.index_of.get(&key) else { return };
        if self.excluded.contains(&node) {
            return;
        }
        let kind = self.log.kind(name);
        if self.stopped.insert(Completion { request: index, kind, node }) {
            let request = self.requests[index];
            self.pending.remove(&(request.node, index));
            let row = request.add_to(&mut self.log, kind, Some(node));
            self.log.set(row, Status::Ok);
        }
    }

    /// Returns the rows of all requests. If a request has stopped under several names, the name that sorts first is a
    /// main kind, and the others are secondary.
    pub(super) fn finish(self) -> Log {
        let mut log = self.log;
        let stopped: Vec<Completion> = self.stopped.into_iter().collect();
        for of_request in stopped.chunk_by(|a, b| a.request == b.request) {
            let kinds = of_request.iter().map(|completion| completion.kind);
            let main = kinds.clone().min_by_key(|kind| &log.info(*kind).name);
            for kind in kinds.filter(|kind| Some(*kind) != main) {
                log.info_mut(kind).is_secondary = true;
            }
        }

        let mut is_complete = vec![false; self.requests.len()];
        for completion in stopped.iter().filter(|completion| !log.info(completion.kind).is_secondary) {
            is_complete[completion.request] = true;
        }

        let first_name = log.kinds.iter().map(|kind| kind.name.clone()).min();
        let kind = log.kind(first_name.as_deref().unwrap_or(UNNAMED));
        let is_one_way = log.owed().any(|row| row.receiver != Some(row.node));
        for (request, _) in self.requests.into_iter().zip(is_complete).filter(|(_, is_complete)| !is_complete)
        {
            let row = request.add_to(&mut log, kind, if is_one_way { None } else { Some(request.node) });
            if let Some(abandoned_us) = request.abandoned_us {
                log.now_us = abandoned_us;
                log.set(row, Status::Failed);
            }
        }
        log
    }
}

fn hash_of(key: impl Hash) -> u64 {
    let mut hash = TraceHash::default();
    key.hash(&mut hash);
    hash.value()
}
