//! The log of requests, indexed by op-number (§4). A checkpoint can replace a prefix of it (§5.1). Provided code.

use crate::checkpoint::Checkpoint;
use crate::message::{Operation, Request, how_many_fit};
use serde::{Deserialize, Serialize};
use simnet::StateMachine;
use std::sync::Arc;

/// A log, or a suffix of one. Op-numbers start at 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Log<S: StateMachine> {
    /// The op-number just before the first entry of `requests`.
    start: u64,
    requests: Vec<Request<S>>,
    /// The latest checkpoint. A suffix for another replica includes it only if that replica needs requests
    /// that have been compacted.
    checkpoint: Option<Arc<Checkpoint<S>>>,
}

impl<S: StateMachine> Log<S> {
    /// Creates a log from `checkpoint` and the requests of `log` that follow it.
    pub fn from_checkpoint(checkpoint: Arc<Checkpoint<S>>, log: &Log<S>) -> Self {
        let requests = log.requests_after(checkpoint.op).to_vec();
        Log { start: checkpoint.op, requests, checkpoint: Some(checkpoint) }
    }

    /// Returns the op-number just before the first stored request, which is 0 for a complete log.
    pub fn start(&self) -> u64 {
        self.start
    }

    /// Returns the *op-number* of the last request, or [`start`](Self::start) if no request is stored.
    pub fn op_number(&self) -> u64 {
        self.start + self.requests.len() as u64
    }

    /// Returns the latest checkpoint, if there is one.
    pub fn checkpoint(&self) -> Option<&Arc<Checkpoint<S>>> {
        self.checkpoint.as_ref()
    }

    /// Returns the request with op-number `op`, unless it was compacted or is beyond the end.
    pub fn get(&self, op: u64) -> Option<&Request<S>> {
        let index = op.checked_sub(self.start + 1)?;
        self.requests.get(usize::try_from(index).ok()?)
    }

    /// Returns the stored requests whose op-numbers are above `op`.
    pub fn requests_after(&self, op: u64) -> &[Request<S>] {
        &self.requests[self.index(op)..]
    }

    /// Returns whether the last stored request is a reconfiguration.
    pub(crate) fn ends_with_reconfiguration(&self) -> bool {
        self.requests.last().is_some_and(|request| matches!(request.operation, Operation::Reconfigure(_)))
    }

    /// Appends a request, which gets the next op-number.
    pub fn push(&mut self, request: Request<S>) {
        self.requests.push(request);
    }

    /// Returns the suffix after `op`, for a replica that has all requests up to `op`. If part of that suffix
    /// was compacted, returns the whole log with its checkpoint.
    pub fn after(&self, op: u64) -> Log<S> {
        if op < self.start {
            return self.clone();
        }
        Log { start: op, requests: self.requests_after(op).to_vec(), checkpoint: None }
    }

    /// Returns a suffix for a replica that may be slightly behind: all requests after `commit`, and as many
    /// earlier ones as fit in `bytes`, but at least one.
    pub fn end(&self, commit: u64, bytes: usize) -> Log<S> {
        let committed = &self.requests[..self.index(commit)];
        let included = how_many_fit(committed.iter().rev(), bytes);
        let omitted = committed.len() - included;
        self.after(self.start + omitted as u64)
    }

    /// Returns this log without the requests after `op`.
    pub fn up_to(mut self, op: u64) -> Log<S> {
        self.requests.truncate(self.index(op));
        self
    }

    /// Replaces everything after `newer.start()` with the requests of `newer`.
    ///
    /// # Panics
    ///
    /// Panics if that would leave a gap.
    pub fn replace_by(&mut self, newer: Log<S>) {
        let last = self.op_number();
        assert!(
            newer.start <= last,
            "gap in the log: the new suffix starts after op {}, but the log ends at op {last}",
            newer.start
        );
        self.requests.truncate(self.index(newer.start));
        // Skip the requests of `newer` that this log has already compacted.
        let known = self.op_number() - newer.start;
        self.requests.extend(newer.requests.into_iter().skip(known as usize));
    }

    /// Stores `checkpoint`, and drops the requests up to and including `op`.
    pub fn compact(&mut self, checkpoint: Arc<Checkpoint<S>>, op: u64) {
        let dropped = self.index(op);
        self.requests.drain(..dropped);
        self.start += dropped as u64;
        self.checkpoint = Some(checkpoint);
    }

    /// Returns the index in `requests` of the first request after `op`, clamped to the valid range.
    fn index(&self, op: u64) -> usize {
        (op.saturating_sub(self.start) as usize).min(self.requests.len())
    }
}
