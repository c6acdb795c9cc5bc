//! The primary's queue of requests for the next `Prepare` (§6.2). Provided code.

use crate::message::{Request, how_many_fit};
use simnet::StateMachine;

/// The maximum number of requests in one `Prepare`.
const MAX_REQUESTS: usize = 1_000;
/// The queue size in bytes at which the primary stops admitting requests. Their clients retransmit them.
const MAX_BYTES: usize = 16 << 20;

/// A FIFO queue of requests that tracks its size in bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Waiting<S: StateMachine> {
    requests: Vec<Request<S>>,
    /// The total serialized size of `requests`.
    bytes: usize,
}

impl<S: StateMachine> Waiting<S> {
    /// Appends a request, even if the queue is full.
    pub fn push(&mut self, request: Request<S>) {
        self.bytes += request.size();
        self.requests.push(request);
    }

    /// Removes and returns the first request, and as many of the following ones as fit in `bytes` with it.
    pub fn next_batch(&mut self, bytes: usize) -> Vec<Request<S>> {
        let count = how_many_fit(self.requests.iter().take(MAX_REQUESTS), bytes);
        let batch: Vec<Request<S>> = self.requests.drain(..count).collect();
        self.bytes -= batch.iter().map(Request::size).sum::<usize>();
        batch
    }

    /// Returns whether the queue has no requests.
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// Returns the most recently queued request.
    pub fn last(&self) -> Option<&Request<S>> {
        self.requests.last()
    }

    /// Returns whether the queue is below its size limit.
    pub fn has_room(&self) -> bool {
        self.bytes < MAX_BYTES
    }

    /// Returns the total serialized size of the requests.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Drops all queued requests.
    pub fn clear(&mut self) {
        *self = Waiting::default();
    }
}
