//! The requests that wait for the next Prepare (§6.2).

use crate::message::{Request, how_many_fit};
use simnet::StateMachine;

/// The most requests in one Prepare.
const MOST_REQUESTS: usize = 1_000;
/// A primary takes no further request while those that wait have more bytes: their clients repeat them.
const MOST_BYTES: usize = 16 << 20;

/// A queue of requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Waiting<S: StateMachine> {
    requests: Vec<Request<S>>,
    /// How many bytes they have.
    bytes: usize,
}

impl<S: StateMachine> Waiting<S> {
    /// Adds a request at the end.
    pub fn push(&mut self, request: Request<S>) {
        self.bytes += request.size();
        self.requests.push(request);
    }

    /// Takes out the requests of the next Prepare: the first, and all that fit into `bytes` with it.
    pub fn next_batch(&mut self, bytes: usize) -> Vec<Request<S>> {
        let count = how_many_fit(self.requests.iter().take(MOST_REQUESTS), bytes);
        let batch: Vec<Request<S>> = self.requests.drain(..count).collect();
        self.bytes -= batch.iter().map(Request::size).sum::<usize>();
        batch
    }

    /// Whether no request waits.
    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    /// The last of them.
    pub fn last(&self) -> Option<&Request<S>> {
        self.requests.last()
    }

    /// Whether the queue takes another request.
    pub fn has_room(&self) -> bool {
        self.bytes < MOST_BYTES
    }

    /// Forgets all of them.
    pub fn clear(&mut self) {
        *self = Waiting::default();
    }
}
