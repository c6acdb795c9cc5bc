//! Polling: a busy service looks at its sockets for a moment before it sleeps.
//!
//! A sleeping processor takes long to wake, above all in a virtual machine: about a tenth of a synced write, at each node that a request passes. So a
//! service whose last wait was short expects the next one to be short too, as Linux' `haltpoll` does. An idle service does not poll.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "this is the shell, and a test that stops tokio's clock must not poll for ever"
)]

use std::future::pending;
use std::time::{Duration, Instant};

/// A service polls for this long at most, and only after a wait that was no longer.
const WINDOW: Duration = Duration::from_micros(400);
/// A look that takes longer than this has lost the processor to another program. A sleeper would have been woken ahead of that program.
const LATE: Duration = Duration::from_millis(1);
/// After a late look the service does not poll for so many times as long as the look took, and for [`LONGEST_REST`] at most.
const REST: u32 = 50;
const LONGEST_REST: Duration = Duration::from_secs(1);

/// The waits of one service.
pub(super) struct Polling {
    /// When the present wait began.
    began: Instant,
    /// Whether the wait before it ended within [`WINDOW`].
    was_short: bool,
    /// The service does not poll before this.
    rests_until: Instant,
}

impl Polling {
    pub fn new() -> Self {
        let now = Instant::now();
        Polling { began: now, was_short: false, rests_until: now }
    }

    /// Begins a wait. The future keeps the runtime looking at its sockets for a moment, and never ends.
    pub fn begin(&mut self) -> impl Future<Output = ()> {
        let until = self.begin_at(Instant::now());
        async move {
            while Instant::now() < until {
                tokio::task::yield_now().await;
                // The program that is to answer may need this processor.
                let before = Instant::now();
                std::thread::yield_now();
                self.looked(before, Instant::now());
            }
            pending().await
        }
    }

    /// Ends the wait.
    pub fn end(&mut self) {
        self.end_at(Instant::now());
    }

    /// Returns when the polling of this wait ends.
    fn begin_at(&mut self, now: Instant) -> Instant {
        self.began = now;
        if self.was_short && now >= self.rests_until { now + WINDOW } else { now }
    }

    fn end_at(&mut self, now: Instant) {
        self.was_short = now - self.began <= WINDOW;
    }

    fn looked(&mut self, before: Instant, after: Instant) {
        if after - before > LATE {
            self.rests_until = after + LONGEST_REST.min((after - before) * REST);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Waits from one time to the other, in microseconds since `start`. Returns whether the service polls.
    fn polls(polling: &mut Polling, start: Instant, from_us: u64, to_us: u64) -> bool {
        let from = start + Duration::from_micros(from_us);
        let until = polling.begin_at(from);
        polling.end_at(start + Duration::from_micros(to_us));
        until > from
    }

    #[test]
    fn service_polls_only_after_a_short_wait() {
        let (mut polling, start) = (Polling::new(), Instant::now());
        assert!(!polls(&mut polling, start, 0, 100));
        assert!(polls(&mut polling, start, 200, 5_000));
        assert!(!polls(&mut polling, start, 5_000, 5_100));
    }

    #[test]
    fn service_rests_after_another_program_has_taken_its_processor() {
        let (mut polling, start) = (Polling::new(), Instant::now());
        polling.looked(start, start + Duration::from_millis(3));
        assert!(!polls(&mut polling, start, 3_000, 3_100));
        assert!(!polls(&mut polling, start, 152_900, 153_000));
        assert!(polls(&mut polling, start, 153_000, 153_100));
    }
}
