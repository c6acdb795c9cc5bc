//! The broker's request queue. No I/O.
//!
//! # Properties for Part D
//!
//! 1. **An accepted request is not lost**, although a DEALER cannot send while it has no peer. Each one is handed
//!    out for sending once, with its frames unchanged, and in the order of arrival.
//! 2. **Overload is visible.** The broker accepts no request beyond its limit, and the caller learns of each one that
//!    it does not accept. Otherwise a client would wait for a request that no longer exists.
//! 3. **No server works in vain.** The broker accepts every request that it has room for, unless no reply could be
//!    routed back to its client.

use crate::bounded::queue::{Full, Queue};
use crate::envelope::{Envelope, Frames, NoEnvelope};
use thiserror::Error;

/// Why the broker rejected a request.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Refused {
    /// The request has no envelope (return addresses and an empty delimiter frame), so no reply could reach
    /// its client.
    #[error(transparent)]
    NoEnvelope(#[from] NoEnvelope),
    /// The queue was full. The caller should have checked [`Flow::has_room`].
    #[error("the queue is full ({limit} requests); stop reading until a server takes one")]
    Full {
        /// The capacity of the queue.
        limit: usize,
    },
}

/// The requests that are waiting for a server, and the number of connected servers.
#[derive(Debug, Clone)]
pub struct Flow {
    waiting: Queue<Frames>,
    servers: usize,
}

impl Flow {
    /// Creates a queue for at most `limit` requests, with no servers.
    pub fn new(limit: usize) -> Self {
        Flow { waiting: Queue::new(limit), servers: 0 }
    }

    /// Returns whether the queue can accept another request.
    pub fn has_room(&self) -> bool {
        self.waiting.has_room()
    }

    /// Returns the number of queued requests.
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Returns the number of connected servers.
    pub fn servers(&self) -> usize {
        self.servers
    }

    /// Handles a request, given as the ROUTER received it, with properties 1 to 3. It may use [`Envelope`].
    ///
    /// # Errors
    /// Returns the reason why the request was not accepted.
    pub fn request(&mut self, frames: Frames) -> Result<(), Refused> {
        // solution: begin — Part D: queue a request in the broker
        let request = Envelope::open(frames)?.seal();
        self.waiting.push(request).map_err(|Full { limit, .. }| Refused::Full { limit })
        // solution: end
    }

    /// Hands out the request that the broker's DEALER should send now, if any, with property 1.
    pub fn to_send(&mut self) -> Option<Frames> {
        // solution: begin — Part D: dequeue a request if a server is connected
        if self.servers == 0 { None } else { self.waiting.pop() }
        // solution: end
    }

    /// Puts a request that could not be sent back at the front of the queue.
    pub fn give_back(&mut self, request: Frames) {
        self.waiting.give_back(request);
    }

    /// Records that a server has connected.
    pub fn joined(&mut self) {
        self.servers += 1;
    }

    /// Records that a server has disconnected.
    pub fn left(&mut self) {
        self.servers = self.servers.saturating_sub(1);
    }
}
